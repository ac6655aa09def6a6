/* chronikctl topic trim: records go before their time. */
#include "tools/chronikctl/commands/records/flags.h"
#include "tools/chronikctl/commands/storage/in_place.h"
#include "tools/chronikctl/commands/storage/kept_space.h"
#include "tools/admin/seek.h"
#include "tools/chronikctl/cli/position.h"
#include "tools/admin/requests.h"

#include <chronik/meta/acl.h>

/* Where to, of one partition: the last --before that is about it. "3=123" is about partition 3, and
 * others about all. Returns false if none is. */
static bool trim_read_target(const struct ctl *ctl, int32_t partition, struct seek_target *ret_to)
{
    bool is_there = false;
    for (size_t i = 0; i < ctl->args.n_flags; i++) {
        struct text where = text_of(ctl->args.flags[i].value);
        int64_t only = partition;
        if (ctl->args.flags[i].key != FLAG_BEFORE) {
            continue;
        }
        if (memchr(where.data, '=', where.len) != NULL) {
            text_to_i64(text_cut(&where, '='), &only);
        }
        is_there = (only == partition && where.data != NULL &&
                    seek_read_target(where, loop_wall_ms(ctl->admin.loop), ret_to)) ||
                   is_there;
    }
    return is_there;
}

/* Says what cannot be read. */
static bool trim_check_targets(struct ctl *ctl)
{
    for (size_t i = 0; i < ctl->args.n_flags; i++) {
        struct text where = text_of(ctl->args.flags[i].value), part = TEXT_NULL;
        struct seek_target to;
        int64_t n = 0;
        if (ctl->args.flags[i].key != FLAG_BEFORE) {
            continue;
        }
        if (memchr(where.data, '=', where.len) != NULL) {
            part = text_cut(&where, '=');
        }
        if ((part.data != NULL && (!text_to_i64(part, &n) || n < 0)) || where.data == NULL ||
            !seek_read_target(where, 0, &to) || to.kind == SEEK_SHIFT) {
            ctl_fail(
                ctl, CTL_USAGE,
                "--before %s: expected a time such as -7d, latest, an offset, or PARTITION=OFFSET",
                ctl->args.flags[i].value);
            return false;
        }
        seek_warn_of_seconds(ctl, where);
    }
    if (!args_has(&ctl->args, FLAG_BEFORE)) {
        ctl_fail(ctl, CTL_USAGE,
                 "the position is missing: --before -7d, latest, or PARTITION=OFFSET");
        return false;
    }
    return true;
}

/* Stores the new log start offsets, and reports failures. */
static void trim_read(struct ctl *ctl, const struct topics *topics,
                      const struct delete_records_response_topic *response)
{
    const struct topic *topic = topics_find(topics, response->name);
    for (int32_t i = 0; i < response->n_partitions; i++) {
        const struct delete_records_response_partition *p = &response->partitions[i];
        if (p->error != KAFKA_NONE) {
            ctl_refused(ctl, "partition",
                        arena_printf(&ctl->admin.arena, "%.*s-%d", TEXT_ARG(response->name),
                                     p->partition_index),
                        p->error, TEXT_NULL);
        } else if (topic != NULL && p->partition_index >= 0 &&
                   p->partition_index < topic->metadata->n_partitions) {
            topic->stats[p->partition_index].start = p->low_watermark;
        }
    }
}

static void trim_send(struct ctl *ctl, const struct topics *topics, const struct seek *seek,
                      int32_t node)
{
    struct admin_offset *offsets = ctl_items(ctl, seek->n, admin_offset);
    size_t n = 0;
    for (size_t i = 0; i < seek->n; i++) {
        const struct seek_item *item = &seek->items[i];
        if (item->topic->metadata->partitions[item->partition].leader_id != node ||
            item->then <= item->now) {
            continue;
        }
        offsets[n++] =
            (struct admin_offset){ text_of(item->topic->name), item->partition, item->then };
    }
    const struct delete_records_response *response =
        n > 0 ? admin_delete_records(&ctl->admin, node, offsets, n) : NULL;
    for (int32_t i = 0; response != NULL && i < response->n_topics; i++) {
        trim_read(ctl, topics, &response->topics[i]);
    }
}

/* Asks a node about the partitions that it leads, from item `from` on. Returns where the next
 * request begins. Apache Kafka and older releases do not tell the bytes. */
static size_t trim_measure_page(struct ctl *ctl, const struct seek *seek, int32_t node, size_t from,
                                int64_t *freed)
{
    enum { PER_REQUEST = 1000 }; /* a node describes no more */
    size_t asked[PER_REQUEST];
    struct describe_health_request request = {
        .replicas = ctl_items(ctl, PER_REQUEST, describe_health_request_replica),
    };
    for (; from < seek->n && request.n_replicas < PER_REQUEST; from++) {
        const struct seek_item *item = &seek->items[from];
        if (item->topic->metadata->partitions[item->partition].leader_id == node) {
            asked[request.n_replicas] = from;
            request.replicas[request.n_replicas++] = (struct describe_health_request_replica){
                .topic = text_of(item->topic->name),
                .partition = item->partition,
                .trim_before = item->then,
            };
        }
    }
    int32_t n_asked = request.n_replicas;
    if (n_asked == 0) {
        return from;
    }
    const struct describe_health_response *response =
        admin_try(&ctl->admin, admin_begin(&ctl->admin, &wire_describe_health, 0, node, &request));
    for (int32_t i = 0; response != NULL && i < response->n_copies && i < n_asked; i++) {
        freed[asked[i]] = response->copies[i].trimmed_bytes;
    }
    return from;
}

/* Returns the bytes that each item frees; -1: unknown. */
static const int64_t *trim_measure(struct ctl *ctl, const struct topics *topics,
                                   const struct seek *seek)
{
    int64_t *freed = arena_alloc_array(&ctl->admin.arena, seek->n, sizeof *freed);
    for (size_t i = 0; i < seek->n; i++) {
        freed[i] = -1;
    }
    for (int32_t i = 0; i < topics->metadata->n_brokers && admin_may_measure(&ctl->admin); i++) {
        for (size_t at = 0; at < seek->n;) {
            at = trim_measure_page(ctl, seek, topics->metadata->brokers[i].node_id, at, freed);
        }
    }
    return freed;
}

/* Adds a row for each partition, or with `only_done` for each that was trimmed. */
static void trim_put(struct ctl *ctl, const struct seek *seek, const int64_t *freed, bool only_done)
{
    for (size_t i = 0; i < seek->n; i++) {
        const struct seek_item *item = &seek->items[i];
        if (only_done && item->topic->stats[item->partition].start < item->then) {
            continue;
        }
        output_text(&ctl->output, text_of(item->topic->name));
        output_number(&ctl->output, item->partition);
        output_number(&ctl->output, item->now);
        output_number(&ctl->output, item->then);
        output_number(&ctl->output, item->then < 0 ? -1 : item->then - item->now);
        output_number(&ctl->output, freed[i]);
    }
}

void run_topic_trim(struct ctl *ctl)
{
    struct topics topics;
    struct seek seek;
    struct seek_target to;
    int32_t highest;
    if (!flags_partitions(ctl, &highest) || !trim_check_targets(ctl) ||
        !topics_read(&ctl->admin, ctl_names(ctl), &topics) || ctl->shell.code != CTL_OK ||
        !ctl_require_topics(ctl, &topics, ACL_DELETE, &wire_delete_records)) {
        return;
    }
    seek_init(&ctl->admin, &seek, &topics);
    for (size_t i = 0; i < topics.n; i++) {
        for (int32_t p = 0; p < topics.items[i].metadata->n_partitions; p++) {
            if ((highest < 0 ||
                 partition_is_listed(text_of(args_value(&ctl->args, FLAG_PARTITION)), p)) &&
                trim_read_target(ctl, p, &to)) {
                seek_add(&seek, &topics.items[i], p, to, -1);
            }
        }
    }
    seek_resolve(&ctl->admin, &topics, &seek);
    const int64_t *freed = trim_measure(ctl, &topics, &seek);
    int64_t *removed = arena_alloc_array(&ctl->admin.arena, topics.n + 1, sizeof *removed);
    memset(removed, -1, topics.n * sizeof *removed);
    for (size_t i = 0; i < seek.n; i++) {
        struct seek_item *item = &seek.items[i];
        int64_t *bytes = &removed[item->topic - topics.items];
        item->now = item->topic->stats[item->partition].start;
        *bytes = item->then > item->now ? max_i64(*bytes, 0) + max_i64(freed[i], 0) : *bytes;
    }
    if (!ctl_is_confirmed(ctl)) {
        trim_put(ctl, &seek, freed, false);
    }
    const struct remedy undo = kept_space_note_removal(ctl, &topics, removed, false);
    if (seek.n > 0 && ctl_confirm(ctl, "delete these records")) {
        for (int32_t i = 0; i < topics.metadata->n_brokers; i++) {
            trim_send(ctl, &topics, &seek, topics.metadata->brokers[i].node_id);
        }
        if (ctl_is_confirmed(ctl)) {
            trim_put(ctl, &seek, freed, true);
        }
        if (ctl->shell.code == CTL_OK) {
            in_place_note_undo(ctl, "", undo);
        }
    }
}
