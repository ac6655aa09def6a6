/* The racks of a consumer group's members and of the replicas that they read. */
#include "group_racks.h"

#include <chronik/meta/features.h>

/* A drain completes many reassignments, which share a rebalance in each such interval. */
enum { RACKS_REFRESH_MS = 30000 };

struct group_racks_broker {
    int32_t id;
    unsigned rack;
};

static int group_racks_name_order(const void *a, const void *b)
{
    return text_compare(*(const struct text *)a, *(const struct text *)b);
}

static int group_racks_broker_order(const void *a, const void *b)
{
    const struct group_racks_broker *x = a, *y = b;
    return (x->id > y->id) - (x->id < y->id);
}

/* Returns 0 if the group ignores racks. */
static uint64_t group_racks_version(const struct consumer_group *group)
{
    if (group->n_with_rack == 0) {
        return 0;
    }
    const struct image *image = coord_image(group->core.groups->log);
    return image_level(image) >= LEVEL_OF_TEAMS ? image_placement_index(image) + 1 : 0;
}

void group_racks_init(struct group_racks *racks, struct consumer_group *group, struct arena *arena)
{
    *racks = (struct group_racks){ 0 };
    group->racks_version = group_racks_version(group);
    if (group->racks_version == 0) {
        return;
    }
    const struct image *image = coord_image(group->core.groups->log);
    size_t n = racks->n_brokers = image_broker_count(image);
    struct group_racks known = { .names = arena_alloc_array(arena, n + 1, sizeof *known.names) };
    bool *has_member = arena_zalloc_array(arena, n + 1, sizeof *has_member);
    for (size_t i = 0; i < n; i++) {
        known.names[known.n] = text_of(image_broker_at(image, i)->rack);
        known.n += known.names[known.n].len > 0;
    }
    known.n = (unsigned)topic_names_sort(known.names, known.n);
    map_each (node, &group->core.members) {
        const struct consumer_member *m = container_of(node, struct consumer_member, core.node);
        has_member[group_racks_number(&known, m->metadata.rack_id)] = true;
    }
    racks->names = arena_alloc_array(arena, ASSIGN_RACKS_MAX, sizeof *racks->names);
    for (unsigned i = 0; i < known.n && racks->n < ASSIGN_RACKS_MAX; i++) {
        if (has_member[i + 1]) {
            racks->names[racks->n++] = arena_text(arena, known.names[i]);
            racks->all |= assign_rack_bit(racks->n);
        }
    }
    racks->brokers = arena_alloc_array(arena, n, sizeof *racks->brokers);
    for (size_t i = 0; i < n; i++) {
        const struct image_broker *b = image_broker_at(image, i);
        racks->brokers[i] =
            (struct group_racks_broker){ b->id, group_racks_number(racks, text_of(b->rack)) };
    }
    loop_spend(group->core.groups->log->loop, (n + group->core.members.n) / 8);
}

unsigned group_racks_number(const struct group_racks *racks, struct text name)
{
    if (racks->n == 0) {
        return NO_RACK;
    }
    const struct text *found =
        bsearch(&name, racks->names, racks->n, sizeof name, group_racks_name_order);
    return found != NULL ? (unsigned)(found - racks->names) + 1 : NO_RACK;
}

uint64_t group_racks_of(const struct group_racks *racks, const struct image_partition *p)
{
    uint64_t set = 0;
    for (unsigned i = 0; i < p->n_replicas; i++) {
        const struct group_racks_broker key = { .id = p->replicas[i] };
        const struct group_racks_broker *broker =
            bsearch(&key, racks->brokers, racks->n_brokers, sizeof key, group_racks_broker_order);
        if (broker != NULL && !image_has(p->adding, p->n_adding, key.id)) {
            set |= assign_rack_bit(broker->rack);
        }
    }
    return set;
}

void group_racks_refresh(struct consumer_group *group)
{
    if (group->racks_version == group_racks_version(group) || epoch_group_is_due(&group->core)) {
        return;
    }
    uint64_t now_ns = loop_now_ns(group->core.groups->log->loop);
    if (now_ns >= group->racks_refresh_ns) {
        group->racks_refresh_ns = now_ns + ms_to_ns(RACKS_REFRESH_MS);
        assign_schedule(&group->core);
    }
}
