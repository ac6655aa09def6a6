/* The stages of mirrored partitions, which follow the reports of their leaders.
 *
 *     waiting ──joined, cut──> copying ──ended──> sealing ──sealed──> stopped
 *                               │   ^               ^                    │
 *                        failed v   │ retry, cut    └────────ended───────┘
 *                               failed                (the seal was lost)
 *
 * Waiting and failed partitions may end too. A report that does not fit the stage or the leader
 * epoch is ignored: the leader repeats what the metadata does not show. */
#include "controller_mirror.h"

#include "meta/image/internal.h"

#include <chronik/meta/features.h>

struct command_set_mirrored_change mirror_partition_change(const struct image_topic *topic,
                                                           int32_t index)
{
    struct command_set_mirrored_change change = { .topic_id = topic->id, .partition = index },
                                       *to = &change;
    const struct image_mirrored *from = topic->partitions[index].mirror;
    MIRRORED_FIELDS(COPY_FIELD, NO_ARRAY)
    return change;
}

static void mirrored_set_copying(struct command_set_mirrored_change *m)
{
    m->stage = MIRROR_STAGE_COPYING;
    m->fault = MIRROR_FAULT_NONE;
    m->fork = m->mirrored_end = m->sealed_end = -1;
    m->own_epoch = m->sealed_epoch = 0;
}

/* Returns a change that keeps everything but the leader, which gets an epoch from the topic's first
 * one on. */
static struct command_change_partitions_change mirrored_election(const struct image_topic *topic,
                                                                 int32_t index, int32_t leader)
{
    return (struct command_change_partitions_change){
        .topic_id = topic->id,
        .partition = index,
        .leader_epoch = topic->partitions[index].leader_epoch,
        .partition_epoch = topic->partitions[index].epoch,
        .leader = leader,
        .min_leader_epoch = topic->first_epoch,
        .recovery = RECOVERY_STAYS,
        .own_move = MOVER_STAYS,
        .n_isr = -1,
        .n_elr = -1,
        .n_replicas = -1,
        .n_adding = -1,
        .n_removing = -1,
        .n_directories = -1,
    };
}

static void mirrored_add_election(struct decision *d,
                                  struct command_change_partitions_change *change)
{
    const struct command_change_partitions command = { .changes = change, .n_changes = 1 };
    decision_add_part(d, COMMAND_CHANGE_PARTITIONS, 0, &command);
}

static bool mirrored_can_elect(const struct image_partition *p)
{
    return p->leader >= 0 && p->epoch < IMAGE_EPOCH_ADOPTED_MAX &&
           p->leader_epoch < IMAGE_EPOCH_ADOPTED_MAX;
}

/* ---- by an operator ---------------------------------------------------------------------------*/

/* A cut is an unclean election of the same leader. Replicas see the commands of an entry one by
 * one, so the partition has no leader while the cut is set. */
const char *controller_cut_mirrored(struct decision *d, const struct image_topic *topic,
                                    int32_t index, int64_t offset)
{
    const struct image_partition *p = &topic->partitions[index];
    struct command_set_mirrored_change m = mirror_partition_change(topic, index);
    int32_t leader = p->leader;
    if (m.stage == MIRROR_STAGE_COPYING && m.cut >= 0 && m.cut == offset) {
        return NULL;
    }
    if (m.fault != MIRROR_FAULT_DIVERGED) {
        return m.fault == MIRROR_FAULT_NONE ? "it has not diverged" : mirror_fault_text(m.fault);
    }
    if (m.fork < 0 || m.fork != offset) {
        return "the logs are not known to part at that offset";
    }
    if (image_remote_is_on(p->remote) && p->remote->end > offset) {
        return mirror_fault_text(MIRROR_FAULT_UNCUTTABLE);
    }
    if (!mirrored_can_elect(p) || p->n_adding + p->n_removing > 0) {
        return "it has no leader, or is being reassigned";
    }
    struct command_change_partitions_change election = mirrored_election(topic, index, -1);
    election.min_leader_epoch = 0;
    mirrored_add_election(d, &election);

    mirrored_set_copying(&m);
    m.is_refilling = d->level >= LEVEL_OF_RECOPYING;
    m.cut = offset;
    m.cut_epoch = (int32_t)max_i64(p->leader_epoch + 2, topic->first_epoch);
    decision_add_part(d, COMMAND_SET_MIRRORED, 0,
                      &(struct command_set_mirrored){ .changes = &m, .n_changes = 1 });

    election = mirrored_election(topic, index, leader);
    election.leader_epoch++;
    election.partition_epoch++;
    election.recovery = IMAGE_RECOVERING;
    election.isr = &leader;
    election.n_isr = 1;
    election.n_elr = 0;
    mirrored_add_election(d, &election);
    return NULL;
}

void controller_retry_mirrored(struct decision *d, const struct image_topic *topic)
{
    for (int32_t i = 0; i < topic->n_partitions; i++) {
        struct command_set_mirrored_change m = mirror_partition_change(topic, i);
        if (m.stage == MIRROR_STAGE_FAILED) {
            mirrored_set_copying(&m);
            decision_add_part(d, COMMAND_SET_MIRRORED, 0,
                              &(struct command_set_mirrored){ .changes = &m, .n_changes = 1 });
        }
    }
}

void controller_undelete_mirrored(struct decision *d, const struct image_topic *deleted,
                                  struct uuid id)
{
    if (deleted->mirror_state == MIRROR_NONE || d->level < LEVEL_OF_MOVING_IN) {
        return;
    }
    const struct command_set_topic_mirror head = { .topic_id = id,
                                                   .mirror_state = MIRROR_STOPPED,
                                                   .stage = MIRROR_STAGE_STOPPED };
    struct command_set_mirrored ends = { .n_changes = deleted->n_partitions };
    ends.changes = arena_alloc_array(d->arena, (size_t)ends.n_changes, sizeof *ends.changes);
    for (int32_t i = 0; i < ends.n_changes; i++) {
        const struct image_remote *range = deleted->partitions[i].remote;
        int64_t end = range != NULL ? max_i64(range->end, 0) : 0;
        ends.changes[i] = (struct command_set_mirrored_change){
            .topic_id = id,
            .partition = i,
            .stage = MIRROR_STAGE_STOPPED,
            .cut = -1,
            .fork = -1,
            .mirrored_end = end,
            .sealed_end = end,
            .own_epoch = deleted->partitions[i].leader_epoch + 1,
            .first_end = end,
        };
    }
    decision_add(d, COMMAND_SET_TOPIC_MIRROR, -1, &head);
    decision_add(d, COMMAND_SET_MIRRORED, -1, &ends);
}

/* ---- by the leader ----------------------------------------------------------------------------*/

/* A later leader may lack the seal, whatever its end. The one that wrote it repeats a report. */
static void mirrored_end_at(const struct controller *c, struct command_set_mirrored_change *m,
                            int64_t end, int32_t epoch)
{
    if (m->stage < MIRROR_STAGE_SEALING) {
        m->mirrored_end = end;
        if (image_level(c->image) >= LEVEL_OF_MOVING_IN && epoch < INT32_MAX) {
            m->own_epoch = epoch + 1;
            m->first_end = end;
            m->caught_up_ms = max_i64(c->wall_ms, 0);
        }
    } else if (end < m->mirrored_end ||
               (m->stage == MIRROR_STAGE_STOPPED && epoch > m->sealed_epoch)) {
        m->mirrored_end = min_i64(m->mirrored_end, end);
    } else {
        return;
    }
    m->stage = MIRROR_STAGE_SEALING;
    m->sealed_end = -1;
}

static void mirrored_take_report(const struct controller *c, const struct image_topic *topic,
                                 const struct meta_report_mirrored_request_report *r,
                                 struct command_set_mirrored_change *m)
{
    bool stops = topic->mirror_state >= MIRROR_STOPPING;
    bool waits = m->stage == MIRROR_STAGE_WAITING && !stops;
    switch ((enum mirror_event)r->event) {
    case MIRROR_EVENT_FORKED:
        if (waits && r->value >= 0 && r->value != m->fork) {
            m->fork = r->value;
            m->fault = MIRROR_FAULT_NONE;
        }
        break;
    case MIRROR_EVENT_JOINED:
        if (waits && m->fork >= 0 && mirrored_can_elect(&topic->partitions[m->partition])) {
            mirrored_set_copying(m);
            m->source_start = 0; /* of an earlier mirror */
            m->is_partial = false;
        }
        break;
    case MIRROR_EVENT_FAILED:
        if (!stops && r->fault > MIRROR_FAULT_NONE && r->fault < MIRROR_FAULTS) {
            m->fault = r->fault;
            if (!waits) {
                m->stage = MIRROR_STAGE_FAILED;
                m->fork = max_i64(r->value, -1);
            }
        }
        break;
    case MIRROR_EVENT_ENDED:
        if (stops && r->value >= 0) {
            mirrored_end_at(c, m, r->value, r->leader_epoch);
        }
        break;
    case MIRROR_EVENT_SEALED:
        if (m->stage == MIRROR_STAGE_SEALING && r->value >= m->mirrored_end) {
            m->stage = MIRROR_STAGE_STOPPED;
            m->sealed_end = r->value;
            m->sealed_epoch = r->leader_epoch;
        }
        break;
    case MIRROR_EVENT_CAUGHT_UP:
        m->caught_up_ms = max_i64(r->value, 0);
        break;
    case MIRROR_EVENT_STALE:
        m->is_stale = true;
        break;
    case MIRROR_EVENT_SKIPPED:
        m->skipped = max_i64(m->skipped, r->value);
        break;
    case MIRROR_EVENT_REFILLED:
        m->is_refilling = false;
        break;
    case MIRROR_EVENT_STARTS:
        if (image_level(c->image) >= LEVEL_OF_SOURCE_STARTS) {
            m->source_start = max_i64(m->source_start, r->value);
        }
        break;
    case MIRROR_EVENT_PARTIAL:
        m->is_partial = r->value != 0 && image_level(c->image) >= LEVEL_OF_SOURCE_STARTS;
        break;
    }
}

static int mirrored_compare_partitions(const struct meta_report_mirrored_request_report *a,
                                       const struct meta_report_mirrored_request_report *b)
{
    int order = memcmp(&a->topic_id, &b->topic_id, sizeof a->topic_id);
    return order != 0 ? order : (a->partition > b->partition) - (a->partition < b->partition);
}

static int mirrored_compare_reports(const void *first, const void *second)
{
    const struct meta_report_mirrored_request_report *a = first, *b = second;
    int order = mirrored_compare_partitions(a, b);
    if (order == 0) {
        order = a->event - b->event;
    }
    return order != 0 ? order : (a->value > b->value) - (a->value < b->value);
}

/* Takes the reports of one partition. Returns true, with the change, if they make one. */
static bool mirrored_decide(const struct controller *c, struct decision *d,
                            const struct meta_report_mirrored_request_report *reports, size_t n,
                            struct command_set_mirrored_change *change)
{
    const struct image_topic *topic = image_topic_by_id(c->image, &reports->topic_id);
    const struct image_partition *p =
        image_partition(c->image, &reports->topic_id, reports->partition);
    if (p == NULL || p->mirror == NULL) {
        return false;
    }
    *change = mirror_partition_change(topic, reports->partition);
    for (size_t i = 0; i < n; i++) {
        bool may_report = d->id.node == p->leader || reports[i].event == MIRROR_EVENT_FORKED ||
                          (reports[i].event == MIRROR_EVENT_CAUGHT_UP &&
                           p->mirror->stage == MIRROR_STAGE_WAITING);
        if (may_report && reports[i].leader_epoch == p->leader_epoch) {
            mirrored_take_report(c, topic, &reports[i], change);
        }
    }
    bool has_joined =
        p->mirror->stage == MIRROR_STAGE_WAITING && change->stage != MIRROR_STAGE_WAITING;
    if (has_joined) {
        struct command_change_partitions_change election =
            mirrored_election(topic, reports->partition, p->leader);
        mirrored_add_election(d, &election);
    }
    const struct image_mirrored *a = p->mirror;
    const struct command_set_mirrored_change *b = change;
    return MIRRORED_FIELDS(FIELD_DIFFERS_OR, NO_ARRAY) false;
}

enum decide_result decide_report_mirrored(struct controller *c, const void *in, struct decision *d,
                                          void *out)
{
    const struct meta_report_mirrored_request *request = in;
    size_t n = (size_t)request->n_reports;
    (void)out;
    if (n == 0 || decision_is_duplicate(c, d, 0)) {
        return DECIDE_DONE;
    }
    struct meta_report_mirrored_request_report *reports =
        arena_dup(d->arena, request->reports, n * sizeof *reports);
    struct command_set_mirrored command = { .changes = arena_alloc_array(d->arena, n,
                                                                         sizeof *command.changes) };
    qsort(reports, n, sizeof *reports, mirrored_compare_reports);
    for (size_t first = 0, end = 0; first < n; first = end) {
        while (end < n && mirrored_compare_partitions(&reports[first], &reports[end]) == 0) {
            end++;
        }
        if (mirrored_decide(c, d, &reports[first], end - first,
                            &command.changes[command.n_changes])) {
            command.n_changes++;
        }
    }
    if (command.n_changes > 0) {
        decision_add_part(d, COMMAND_SET_MIRRORED, 0, &command);
    }
    return DECIDE_DONE;
}
