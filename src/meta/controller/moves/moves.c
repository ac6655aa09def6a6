/* Plans automatic reassignments; moves.h describes the priorities.
 *
 * Every partition is checked once for a replica that has to leave, one that can stay after all, or
 * missing replicas, unless the image's counts rule that out. Partitions that need a move are
 * sorted, and get their destinations in that order, as long as the brokers involved have capacity
 * for another copy. */
#include "moves.h"

#include "move_brokers.h"

#include <chronik/meta/leader_racks.h>
#include <chronik/meta/registry_record.h>

/* A partition that needs a move. */
struct need {
    const struct image_topic *topic;
    int32_t partition;
    enum move_reason reason;
    unsigned urgency; /* enum urgency; lower values come first */
    size_t order;     /* of discovery */
};

enum urgency { FREES_A_PLACE, CANNOT_ACKNOWLEDGE, ONE_IN_SYNC, ORDINARY, GROWS };

/* Of one urgency. Only a few moves begin at a time, so further needs are just counted. */
enum { NEEDS_MAX = 5000 };

struct planner {
    const struct controller *c;
    const struct elector *elector;
    struct config_layers layers;
    struct move_brokers brokers;
    struct need *needs;
    size_t n_needs, cap;
    size_t n_placeable[GROWS + 1]; /* needs that are sure to have a destination */
    size_t n_takers;               /* brokers that accept replicas */
    int32_t *leaving;              /* brokers with replicas that have to leave */
    unsigned n_leaving;
    struct moves *out;
};

/* ---- brokers ----------------------------------------------------------------------------------*/

/* Returns true if more than a third of the brokers, or a whole rack of several, is down: that
 * suggests a network failure, not a broken disk. */
static bool too_many_are_absent(const struct move_brokers *m)
{
    size_t absent = 0;
    for (size_t i = 0; i < m->n; i++) {
        size_t there = 0, n = 0;
        for (size_t k = 0; k < m->n; k++) {
            n += m->items[k].rack == m->items[i].rack;
            there += m->items[k].rack == m->items[i].rack && m->items[k].serves;
        }
        if (n > 1 && there == 0) {
            return true;
        }
        absent += !m->items[i].serves;
    }
    return absent * 3 > m->n;
}

static void note_absent(struct planner *p)
{
    const struct controller *c = p->c;
    p->out->too_many_absent = c->moves.n_overdue > 0 && too_many_are_absent(&p->brokers);
    for (size_t i = 0; i < c->moves.n_overdue && !p->out->too_many_absent; i++) {
        struct move_broker *broker = move_brokers_find(&p->brokers, c->moves.overdue[i]);
        if (broker != NULL && !broker->serves && broker->leave_reason == MOVE_NONE) {
            broker->leave_reason = MOVE_ABSENT;
        }
    }
}

static bool is_in_sync(const struct image_partition *now, int32_t id)
{
    return image_has(now->isr, now->n_isr, id);
}

static void note_replicas(struct planner *p)
{
    p->leaving = arena_alloc_array(p->elector->arena, p->brokers.n, sizeof *p->leaving);
    for (size_t i = 0; i < p->brokers.n; i++) {
        struct move_broker *broker = &p->brokers.items[i];
        broker->n_replicas = image_replica_count(p->c->image, broker->id);
        broker->n_preferred = image_preferred_count(p->c->image, broker->id);
        p->n_takers += broker->accepts_replicas;
        if (broker->leave_reason != MOVE_NONE && broker->n_replicas > 0) {
            p->leaving[p->n_leaving++] = broker->id;
        }
    }
}

/* A copy occupies two brokers: the leader and the new replica. */
static void note_copies(struct planner *p, const struct image_partition *now)
{
    struct move_broker *leader = move_brokers_find(&p->brokers, now->leader);
    for (unsigned i = 0; i < now->n_adding; i++) {
        struct move_broker *to = move_brokers_find(&p->brokers, now->adding[i]);
        if (!is_in_sync(now, now->adding[i]) && to != NULL) {
            to->busy++;
            if (leader != NULL) {
                leader->busy++;
            }
        }
    }
}

/* ---- needs ------------------------------------------------------------------------------------*/

/* Returns the replication factor that the topic would get today, if it has the default one and
 * the cluster has as many brokers; otherwise 0. */
static int32_t wanted_replicas(const struct planner *p, const struct image_topic *topic)
{
    if (!topic->by_default) {
        return 0;
    }
    struct text name = text_of(topic->name);
    const struct topic_spec *spec =
        text_is(name, registry_topic.name) ? &registry_topic : internal_topic(name);
    int32_t wanted = spec != NULL ? (int32_t)config_number(&p->layers, spec->replication)
                                  : p->c->default_replication;
    return (size_t)wanted <= p->brokers.n ? wanted : 0;
}

/* Returns a replica that the controller is moving away and that may stay after all; -1 if none.
 * Once all new replicas are in sync the move is not cancelled. */
static int32_t replica_to_keep(const struct planner *p, const struct image_partition *now)
{
    bool late = false;
    for (unsigned i = 0; i < now->n_adding; i++) {
        late = late || !is_in_sync(now, now->adding[i]);
    }
    for (unsigned i = 0; i < now->n_removing && now->own_move && late; i++) {
        const struct move_broker *broker = move_brokers_find(&p->brokers, now->removing[i]);
        if (broker != NULL && broker->serves && broker->leave_reason == MOVE_NONE) {
            return broker->id;
        }
    }
    return -1;
}

/* Returns the strongest reason why the partition needs a move; MOVE_NONE if it needs none. */
static enum move_reason reason_to_move(const struct planner *p, const struct image_partition *now,
                                       int32_t wanted)
{
    enum move_reason reason = MOVE_NONE;
    if (replica_to_keep(p, now) >= 0) {
        return MOVE_BACK;
    }
    for (unsigned i = 0; i < now->n_replicas; i++) {
        enum move_reason why = move_brokers_why_leave(&p->brokers, now->replicas[i]);
        if (why < reason && !image_has(now->removing, now->n_removing, now->replicas[i])) {
            reason = why;
        }
    }
    bool moves = now->n_adding + now->n_removing > 0;
    bool lacks = !moves && (int32_t)now->n_replicas < wanted;
    return reason == MOVE_NONE && lacks ? MOVE_GROWTH : reason;
}

static enum urgency urgency_of(const struct planner *p, const struct image_topic *topic,
                               int32_t partition, enum move_reason reason)
{
    const struct image_partition *now = &topic->partitions[partition];
    bool whole = now->n_isr + now->n_adding >= now->n_replicas;
    return reason == MOVE_BACK                                             ? FREES_A_PLACE
           : reason == MOVE_GROWTH                                         ? GROWS
           : !whole && !elector_acknowledges(p->elector, topic, partition) ? CANNOT_ACKNOWLEDGE
           : now->n_isr == 1 && now->n_replicas > now->n_adding + 1u       ? ONE_IN_SYNC
                                                                           : ORDINARY;
}

static void add_need(struct planner *p, const struct image_topic *topic, int32_t partition,
                     int32_t wanted)
{
    const struct image_partition *now = &topic->partitions[partition];
    enum move_reason reason = reason_to_move(p, now, wanted);
    if (reason == MOVE_NONE) {
        return;
    }
    if (now->leader < 0 && reason != MOVE_BACK) { /* there is nothing to copy from */
        p->out->n_stuck += reason != MOVE_GROWTH;
        return;
    }
    enum urgency urgency = urgency_of(p, topic, partition, reason);
    bool is_placeable = p->n_takers >= max_u64(now->n_replicas, (uint64_t)wanted);
    if (is_placeable && !topic->internal && p->n_placeable[urgency]++ >= NEEDS_MAX) {
        p->out->n_waiting++;
        return;
    }
    p->needs = mem_grow(p->needs, &p->cap, p->n_needs + 1, sizeof *p->needs);
    p->needs[p->n_needs] = (struct need){ .topic = topic,
                                          .partition = partition,
                                          .reason = reason,
                                          .urgency = urgency,
                                          .order = p->n_needs };
    p->n_needs++;
}

static bool may_need_move(const struct planner *p, const struct image_partition *now,
                          int32_t wanted)
{
    for (unsigned i = 0; i < p->n_leaving; i++) {
        if (image_has(now->replicas, now->n_replicas, p->leaving[i])) {
            return true;
        }
    }
    return now->n_adding > 0 || now->n_replicas < wanted;
}

static void find_needs(struct planner *p)
{
    const struct image *image = p->c->image;
    bool has_removed = image_removed_replica_count(image) > 0;
    bool is_settled = !has_removed && p->n_leaving == 0 && image_reassignment_count(image) == 0;
    for (size_t t = 0; t < image_topic_count(image); t++) {
        const struct image_topic *topic = image_topic_at(image, t);
        int32_t wanted = wanted_replicas(p, topic);
        if (is_settled && topic->fewest_replicas >= wanted) {
            continue;
        }
        for (int32_t i = 0; i < topic->n_partitions; i++) {
            if (topic->partitions[i].n_adding > 0) {
                note_copies(p, &topic->partitions[i]);
            }
            if (has_removed || may_need_move(p, &topic->partitions[i], wanted)) {
                add_need(p, topic, i, wanted);
            }
        }
    }
}

/* Small topics grow before large ones, since they are complete sooner. */
static int by_urgency(const void *a, const void *b)
{
    const struct need *x = a, *y = b;
    if (x->urgency != y->urgency) {
        return x->urgency < y->urgency ? -1 : 1;
    }
    if (x->topic->internal != y->topic->internal) {
        return x->topic->internal ? -1 : 1;
    }
    if (x->urgency == GROWS && x->topic->n_partitions != y->topic->n_partitions) {
        return x->topic->n_partitions < y->topic->n_partitions ? -1 : 1;
    }
    return x->order < y->order ? -1 : 1;
}

/* ---- destinations -----------------------------------------------------------------------------*/

/* The planned replicas of a partition. */
struct target {
    const struct image_partition *now;
    int32_t ids[IMAGE_REPLICAS_MAX];
    unsigned n;
};

static bool rack_is_taken(const struct planner *p, const struct target *t, unsigned place,
                          unsigned rack)
{
    for (unsigned i = 0; i < t->n; i++) {
        const struct move_broker *other =
            i != place ? move_brokers_find(&p->brokers, t->ids[i]) : NULL;
        if (other != NULL && other->rack == rack) {
            return true;
        }
    }
    return false;
}

/* Returns the broker for the replica at this position; NULL if none can take it. */
static struct move_broker *choose_broker(const struct planner *p, const struct target *t,
                                         struct text leader_racks, unsigned place)
{
    struct move_broker *best = NULL;
    unsigned best_rank = 0;
    for (size_t i = 0; i < p->brokers.n; i++) {
        struct move_broker *m = &p->brokers.items[i];
        if (!m->accepts_replicas || m->leave_reason != MOVE_NONE ||
            image_has(t->ids, t->n, m->id) ||
            image_has(t->now->replicas, t->now->n_replicas, m->id)) {
            continue;
        }
        unsigned rank = rack_is_taken(p, t, place, m->rack)
                            ? LEADER_RANK_UNLISTED + 1
                            : leader_racks_broker_rank(p->c->image, leader_racks, m->id);
        bool less =
            best != NULL && (place == t->now->preferred && m->n_preferred != best->n_preferred
                                 ? m->n_preferred < best->n_preferred
                                 : m->n_replicas < best->n_replicas);
        if (best == NULL || rank < best_rank || (rank == best_rank && less)) {
            best = m;
            best_rank = rank;
        }
    }
    return best;
}

/* A partition that cannot acknowledge writes does not wait behind those that can. */
static bool has_room(const struct move_broker *broker, const struct need *need)
{
    unsigned most = need->urgency <= CANNOT_ACKNOWLEDGE ? 2 * MOVES_AT_ONCE : MOVES_AT_ONCE;
    return broker == NULL || broker->busy < most;
}

enum verdict { BEGINS, WAITS_FOR_ROOM, NO_DESTINATION };

/* Assigns the position to a new broker. */
static enum verdict fill_place(struct planner *p, const struct need *need, struct target *t,
                               unsigned place)
{
    struct move_broker *leader = move_brokers_find(&p->brokers, t->now->leader);
    struct move_broker *to = choose_broker(p, t, leader_racks_of(p->c->image, need->topic), place);
    if (to == NULL || t->now->n_replicas == IMAGE_REPLICAS_MAX) {
        return NO_DESTINATION;
    }
    if (!has_room(to, need)) {
        return WAITS_FOR_ROOM;
    }
    t->ids[place] = to->id;
    t->n = place == t->n ? place + 1 : t->n;
    to->busy++;
    to->n_replicas++;
    to->n_preferred += place == t->now->preferred;
    if (leader != NULL) {
        leader->busy++;
    }
    return BEGINS;
}

/* Finds a successor for each replica that has to leave, as far as possible. */
static enum verdict replace_leaving(struct planner *p, const struct need *need, struct target *t)
{
    enum verdict all = NO_DESTINATION;
    for (unsigned i = 0; i < t->n; i++) {
        if (move_brokers_why_leave(&p->brokers, t->ids[i]) != MOVE_NONE) {
            enum verdict one = fill_place(p, need, t, i);
            all = one < all ? one : all;
        }
    }
    return all;
}

/* Grows from one replica straight to the full number: with two, both must be in sync, and every
 * restart would stop writes. */
static enum verdict add_missing(struct planner *p, const struct need *need, struct target *t)
{
    unsigned wanted = (unsigned)wanted_replicas(p, need->topic);
    size_t takers = 0;
    for (size_t i = 0; i < p->brokers.n; i++) {
        const struct move_broker *m = &p->brokers.items[i];
        takers += m->accepts_replicas && !image_has(t->now->replicas, t->now->n_replicas, m->id);
    }
    if (t->n + takers < wanted || wanted > IMAGE_REPLICAS_MAX) {
        return NO_DESTINATION;
    }
    while (t->n < wanted) {
        enum verdict one = fill_place(p, need, t, t->n);
        if (one != BEGINS) {
            return one;
        }
    }
    return BEGINS;
}

/* Keeps a departing replica in place of a new one that is not yet in sync. */
static enum verdict keep_replica(struct planner *p, struct target *t)
{
    int32_t id = replica_to_keep(p, t->now);
    for (unsigned i = 0; i < t->n; i++) {
        if (image_has(t->now->adding, t->now->n_adding, t->ids[i]) &&
            !is_in_sync(t->now, t->ids[i])) {
            t->ids[i] = id;
            return BEGINS;
        }
    }
    return NO_DESTINATION;
}

/* The leader's capacity is checked once for all copies of a partition. */
static enum verdict find_places(struct planner *p, const struct need *need, struct target *t)
{
    return need->reason == MOVE_BACK                                         ? keep_replica(p, t)
           : !has_room(move_brokers_find(&p->brokers, t->now->leader), need) ? WAITS_FOR_ROOM
           : need->reason == MOVE_GROWTH ? add_missing(p, need, t)
                                         : replace_leaving(p, need, t);
}

static void plan_next_move(struct planner *p, const struct need *need)
{
    struct arena *arena = p->elector->arena;
    struct moves *out = p->out;
    struct target t = { .now = &need->topic->partitions[need->partition] };
    for (unsigned i = 0; i < t.now->n_replicas; i++) {
        if (!image_has(t.now->removing, t.now->n_removing, t.now->replicas[i])) {
            t.ids[t.n++] = t.now->replicas[i];
        }
    }
    switch (find_places(p, need, &t)) {
    case BEGINS:
        out->next[out->n++] =
            (struct next_move){ .topic = need->topic,
                                .partition = need->partition,
                                .reason = need->reason,
                                .replicas = arena_dup(arena, t.ids, t.n * sizeof t.ids[0]),
                                .n = (int32_t)t.n };
        break;
    case WAITS_FOR_ROOM:
        out->n_waiting++;
        break;
    case NO_DESTINATION:
        out->n_stuck += need->reason != MOVE_GROWTH; /* a small cluster is no fault */
        break;
    }
}

/* ---- the plan ---------------------------------------------------------------------------------*/

void moves_plan(const struct controller *c, const struct elector *e, struct moves *ret_moves)
{
    struct planner p = { .c = c, .elector = e, .layers = controller_layers(c), .out = ret_moves };
    p.layers.n_brokers = 0; /* do not clamp replication factors to the number of brokers */
    *ret_moves = (struct moves){ 0 };
    move_brokers_init(&p.brokers, c->image, e->arena);
    note_absent(&p);
    note_replicas(&p);
    find_needs(&p);

    struct moves *out = p.out;
    out->empty = arena_zalloc_array(p.elector->arena, p.brokers.n, sizeof *out->empty);
    for (size_t i = 0; i < p.brokers.n; i++) {
        if (p.brokers.items[i].leave_reason == MOVE_DRAIN && p.brokers.items[i].n_replicas == 0) {
            out->empty[out->n_empty++] = p.brokers.items[i].id;
        }
    }

    if (p.n_needs > 0) {
        qsort(p.needs, p.n_needs, sizeof *p.needs, by_urgency);
    }
    ret_moves->next = arena_zalloc_array(e->arena, p.n_needs, sizeof *ret_moves->next);
    for (size_t i = 0; i < p.n_needs; i++) {
        plan_next_move(&p, &p.needs[i]);
    }
    free(p.needs);
}
