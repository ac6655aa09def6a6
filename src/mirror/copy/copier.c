/* A mirrored partition that this node leads, for one leader epoch.
 *
 * Any change only wakes the copier. Its step derives from the metadata and the log what is due:
 * to fetch or to rest, to move the log start, to seal, to report. A report is repeated each second
 * until the metadata shows it. */
#include "internal.h"

#include <chronik/base/states.h>
#include <chronik/meta/features.h>

#include <inttypes.h>

enum {
    REPORTS_MAX = 2000, /* in a request */
    REPORT_TIMEOUT_S = 5,
    SILENCE_MS = 2 * FETCH_WAIT_MS, /* a source that is idle responds sooner */
    CAUGHT_UP_MIN_MS = 5000,        /* between a partition's reports that it has caught up */
    START_MIN_S = 10,               /* between a partition's reports of the source's log start */
};

/* Copying can be stopped or interrupted in every phase. */
#define COPY_INTERRUPTED (STATE(COPY_RESTING) | STATE(COPY_COMPARING))

/* Only a comparison leads to streaming (R1). */
static const struct state COPY_PHASES[] = {
    [COPY_RESTING] = { "resting", STATE(COPY_COMPARING) | STATE(COPY_WATCHING), .initial = true },
    [COPY_COMPARING] = { "comparing", .next = STATE(COPY_RESTING) | STATE(COPY_PROBING) |
                                              STATE(COPY_STREAMING) | STATE(COPY_RECEDING) },
    [COPY_PROBING] = { "probing", .next = COPY_INTERRUPTED | STATE(COPY_RECEDING) },
    [COPY_STREAMING] = { "streaming", .next = COPY_INTERRUPTED },
    [COPY_RECEDING] = { "receding", .next = COPY_INTERRUPTED | STATE(COPY_SCANNING) },
    [COPY_SCANNING] = { "scanning", .next = COPY_INTERRUPTED | STATE(COPY_RECEDING) },
    [COPY_WATCHING] = { "watching", .next = STATE(COPY_RESTING) },
};

void copier_enter(struct copier *c, enum copy_phase phase)
{
    unsigned state = c->phase;
    if (state != phase) {
        state_move(COPY_PHASES, &state, phase);
        c->phase = (uint8_t)state;
    }
}

const struct image_topic *copier_topic(const struct copier *c)
{
    return image_topic_by_id(meta_image(c->copiers->all->meta), &c->watch.partition->topic->id);
}

void copier_wake(struct copier *c)
{
    list_remove(&c->queue);
    list_push_back(&c->copiers->due, &c->queue);
    loop_defer(c->copiers->all->loop, LOOP_NEXT, &c->copiers->work);
}

void copier_fail(struct copier *c, enum mirror_fault fault, int64_t fork)
{
    const struct partition *p = c->watch.partition;
    diag_error(c->copiers->all->diag, DIAG_REPLICA,
               "a mirrored partition has failed, and keeps its records: %s; see chronikctl mirror "
               "status topic=%s partition=%" PRId32 " offset=%" PRId64,
               c->problem, p->topic->name, p->index, fork >= 0 ? fork : log_end(p->log));
    router_remove(c);
    c->fault = (uint8_t)fault;
    c->position = fork;
    c->n_bad = 0;
    copier_wake(c);
}

void copier_note_problem(struct copier *c, const char *problem)
{
    const struct image_partition *state = partition_metadata(c->watch.partition);
    bool has_failed =
        state != NULL && state->mirror != NULL && state->mirror->stage == MIRROR_STAGE_FAILED;
    if (c->fault == MIRROR_FAULT_NONE && !has_failed) {
        c->problem = problem;
    }
}

/* ---- the lag ----------------------------------------------------------------------------------*/

static void copier_set_goal(struct copier *c)
{
    c->goal = c->source_end;
    c->goal_stable_end = c->source_stable_end;
    c->goal_ns = c->heard_ns;
    c->goal_asked_ns = c->asked_ns;
}

/* Under load the high watermark is never at the source's end. So the lag in time is the age of the
 * last end that it has reached. */
static void copier_track_lag(struct copier *c)
{
    struct loop *loop = c->copiers->all->loop;
    int64_t committed = c->watch.partition->high_watermark;
    if (c->phase != COPY_STREAMING || !c->is_answered) {
        return;
    }
    c->heard_ns = max_u64(c->heard_ns, c->lane->heard_ns); /* a session omits what is unchanged */
    c->asked_ns = max_u64(c->asked_ns, c->lane->asked_ns);
    if (c->goal_ns == 0 || committed >= c->source_end) {
        copier_set_goal(c);
    }
    if (committed >= c->goal) {
        const struct partition *p = c->watch.partition;
        c->is_blocked = p->stable_end < min_i64(c->goal_stable_end, committed) &&
                        !log_is_searching_txns(p->log);
        c->has_caught_up = true;
        c->synced_ns = c->goal_ns;
        c->caught_up_ms = loop_wall_ms(loop) - describe_age_ms(c->copiers->all, c->goal_asked_ns);
        copier_set_goal(c);
    }
}

void copier_heard(struct copier *c, int64_t end, int64_t stable_end)
{
    copier_track_lag(c);
    c->source_end = end;
    c->source_stable_end = stable_end;
    c->heard_ns = lane_valid_ns(c->lane);
    c->asked_ns = c->lane->sent_ns;
    c->is_answered = true;
    copier_track_lag(c);
}

/* R12. Returns `was_partial` until the source has responded. Our own retention may be ahead, so our
 * log start alone proves nothing; and after skipped offsets, it stays below the missing records. */
static bool copier_is_partial(const struct copier *c, bool was_partial)
{
    bool lacks = c->named_start < log_start_offset(c->watch.partition->log) || c->skipped > 0;
    return c->named_start >= 0 ? c->named_start < c->highest_start && lacks : was_partial;
}

void copier_describe(struct copier *c, struct describe_mirrors_response_partition *to)
{
    const struct mirrors *all = c->copiers->all;
    copier_track_lag(c);
    to->bytes = c->bytes;
    to->bytes_per_s = c->bytes_per_s;
    to->problem = text_of(c->problem);
    to->is_refilling &= !c->has_caught_up;
    to->is_partial = to->stage == MIRROR_STAGE_COPYING && copier_is_partial(c, to->is_partial);
    if (c->heard_ns != 0) {
        bool lags = c->watch.partition->high_watermark < c->source_end;
        to->source_end = c->source_end;
        to->source_stable_end = c->source_stable_end;
        to->is_blocked = c->is_blocked && to->stage == MIRROR_STAGE_COPYING;
        to->silent_ms = describe_age_ms(all, c->heard_ns);
        to->behind_ms = lags ? describe_age_ms(all, c->synced_ns) : 0;
        if (to->stage == MIRROR_STAGE_COPYING && to->silent_ms > SILENCE_MS) {
            to->behind_ms = max_i64(to->behind_ms, to->silent_ms);
        }
    }
    if (to->stage == MIRROR_STAGE_STOPPED && to->source_end <= c->markers_end) {
        to->source_end = min_i64(to->source_end, to->mirrored_end);
    }
    /* Such an epoch shows that the source has failed back (R4): its new records are ours. */
    if (to->stage == MIRROR_STAGE_STOPPED &&
        c->source_epoch >= copier_topic(c)->first_epoch + MIRROR_EPOCH_GAP) {
        to->source_end = -1;
    }
}

/* ---- reports ----------------------------------------------------------------------------------*/

static bool report_event(struct meta_report_mirrored_request_report *report,
                         enum mirror_event event, int64_t value)
{
    report->event = (int8_t)event;
    report->value = value;
    return true;
}

/* R6. The log ends below the mirrored end, or lacks the seal, only after an unclean election. */
static bool copier_report_stop(const struct copier *c, const struct image_mirrored *m,
                               struct meta_report_mirrored_request_report *report)
{
    const struct partition *p = c->watch.partition;
    int64_t end = log_end(p->log);
    if (p->high_watermark < end || !mirrored_is_read_only(p)) {
        return false;
    }
    if (m->stage != MIRROR_STAGE_SEALING || end < m->mirrored_end) {
        /* The next leader must have no copies beyond this end. */
        return isr_has_converged(p) && report_event(report, MIRROR_EVENT_ENDED, end);
    }
    return c->sealed_end >= 0 && report_event(report, MIRROR_EVENT_SEALED, c->sealed_end);
}

static bool copier_report_fork(const struct copier *c, const struct image_mirrored *m, int64_t fork,
                               struct meta_report_mirrored_request_report *report)
{
    bool is_cuttable = mirrored_is_cuttable(c->watch.partition, fork);
    report->fault = is_cuttable ? MIRROR_FAULT_DIVERGED : MIRROR_FAULT_UNCUTTABLE;
    return report->fault != m->fault && report_event(report, MIRROR_EVENT_FAILED, fork);
}

/* Returns false if the metadata has all that this leader knows. */
static bool copier_report(const struct copier *c, const struct image_topic *topic,
                          struct meta_report_mirrored_request_report *report)
{
    const struct partition *p = c->watch.partition;
    const struct image_mirrored *m = topic->partitions[p->index].mirror;
    const struct log_config *config = &p->topic->config.log;
    *report = (struct meta_report_mirrored_request_report){ .topic_id = topic->id,
                                                            .partition = p->index,
                                                            .leader_epoch = c->leader_epoch };
    if (m->stage == MIRROR_STAGE_COPYING && c->skipped > m->skipped) {
        return report_event(report, MIRROR_EVENT_SKIPPED, c->skipped);
    }
    if (topic->mirror_state >= MIRROR_STOPPING) {
        return copier_report_stop(c, m, report);
    }
    if (m->stage == MIRROR_STAGE_WAITING && log_end(p->log) <= m->fork) {
        return p->high_watermark == log_end(p->log) && report_event(report, MIRROR_EVENT_JOINED, 0);
    }
    if (m->stage != MIRROR_STAGE_COPYING) {
        return m->fork >= 0 && copier_report_fork(c, m, m->fork, report);
    }
    if (c->fault == MIRROR_FAULT_DIVERGED) {
        return copier_report_fork(c, m, c->position, report);
    }
    if (c->fault != MIRROR_FAULT_NONE) {
        report->fault = (int8_t)c->fault;
        return report_event(report, MIRROR_EVENT_FAILED, -1);
    }
    if (c->is_stale && !m->is_stale) {
        return report_event(report, MIRROR_EVENT_STALE, 0);
    }
    if (m->is_refilling && c->has_caught_up) {
        return report_event(report, MIRROR_EVENT_REFILLED, 0);
    }
    const struct mirrors *all = c->copiers->all;
    bool has_starts = image_level(meta_image(all->meta)) >= LEVEL_OF_SOURCE_STARTS;
    if (has_starts && c->highest_start > m->source_start &&
        (c->start_reported_ns == 0 ||
         loop_now_ns(all->loop) >= c->start_reported_ns + START_MIN_S * NS_PER_S)) {
        return report_event(report, MIRROR_EVENT_STARTS, c->highest_start);
    }
    if (has_starts && c->highest_start <= m->source_start &&
        copier_is_partial(c, m->is_partial) != m->is_partial) {
        return report_event(report, MIRROR_EVENT_PARTIAL, !m->is_partial);
    }
    int64_t interval_ms = max_i64(config->delete_retention_ms / 4, CAUGHT_UP_MIN_MS);
    return config->compact && c->caught_up_ms - m->caught_up_ms > interval_ms &&
           report_event(report, MIRROR_EVENT_CAUGHT_UP, c->caught_up_ms);
}

static void copiers_reported(void *arg, enum kafka_error error, const void *response)
{
    struct copiers *copiers = arg;
    (void)error, (void)response;
    copiers->report = NULL;
    loop_defer(copiers->all->loop, LOOP_NEXT, &copiers->work);
}

static void copiers_report(struct copiers *copiers)
{
    struct meta_report_mirrored_request request = { 0 };
    struct list *it;
    request.reports = mem_alloc(REPORTS_MAX * sizeof *request.reports);
    while (request.n_reports < REPORTS_MAX && (it = list_pop_front(&copiers->reporting)) != NULL) {
        struct copier *c = container_of(it, struct copier, queue);
        struct meta_report_mirrored_request_report *report = &request.reports[request.n_reports];
        request.n_reports += copier_report(c, copier_topic(c), report);
        if (report->event == MIRROR_EVENT_STARTS) {
            c->start_reported_ns = loop_now_ns(copiers->all->loop);
        }
    }
    if (request.n_reports > 0) {
        uint64_t deadline_ns = loop_now_ns(copiers->all->loop) + REPORT_TIMEOUT_S * NS_PER_S;
        copiers->report = meta_report_mirrored(copiers->all->meta, &request, deadline_ns,
                                               copiers_reported, copiers);
    }
    free(request.reports);
}

/* ---- the step ---------------------------------------------------------------------------------*/

static void copier_free(struct copier *c)
{
    router_remove(c);
    seal_forget(c);
    intake_forget_recheck(c);
    if (c->watch.partition != NULL) {
        c->watch.partition->copier = NULL;
    }
    partition_watch_stop(&c->watch);
    list_remove(&c->queue);
    list_remove(&c->member);
    free(c);
}

/* Failed and stopped partitions watch the source's end: for the lag, and for late writes. */
static void copier_choose_phase(struct copier *c, const struct image_topic *topic,
                                const struct image_partition *state)
{
    int8_t stage = state->mirror->stage;
    bool copies = mirror_is_copying(topic, state) && c->fault == MIRROR_FAULT_NONE;
    bool watches = (stage == MIRROR_STAGE_FAILED || stage == MIRROR_STAGE_STOPPED) &&
                   topic->mirror_state != MIRROR_PAUSED && topic->mirror_fault == MIRROR_FAULT_NONE;
    struct mirror *m = mirrors_find(c->copiers->all, topic->mirror);
    if (c->router != NULL && c->router->mirror == m &&
        (c->phase == COPY_WATCHING ? watches : copies)) {
        return;
    }
    router_remove(c);
    copier_note_problem(c, NULL);
    if (m != NULL && (copies || watches)) {
        copier_enter(c, copies ? COPY_COMPARING : COPY_WATCHING);
        c->has_source_id = !uuid_is_zero(&topic->source_topic_id);
        c->key = c->has_source_id ? topic->source_topic_id : topic->id;
        router_add(m, c);
    }
}

static void copier_step(struct copier *c)
{
    struct partition *p = c->watch.partition;
    const struct image_topic *topic = copier_topic(c);
    const struct image_mirrored *m = topic->partitions[p->index].mirror;
    struct meta_report_mirrored_request_report report;
    if (p->role != PARTITION_LEADER) {
        return;
    }
    if (topic->mirror == NULL && !mirrored_is_read_only(p)) {
        copier_free(c);
        return;
    }
    copier_choose_phase(c, topic, &topic->partitions[p->index]);
    copier_track_lag(c);
    int64_t start = min_i64(c->source_start, p->high_watermark);
    if (c->phase == COPY_STREAMING && c->source_start > c->held_start &&
        start > log_start_offset(p->log)) {
        partition_delete_records(p, start);
    }
    if (c->phase == COPY_STREAMING) {
        c->highest_start = max_i64(c->highest_start, start);
    }
    if (m->stage == MIRROR_STAGE_SEALING) {
        seal_step(c, m);
    }
    if (copier_report(c, topic, &report) && list_empty(&c->queue)) {
        list_push_back(&c->copiers->reporting, &c->queue);
    }
}

static void copiers_work(struct loop_task *task)
{
    struct copiers *copiers = container_of(task, struct copiers, work);
    struct list *it;
    while ((it = list_pop_front(&copiers->due)) != NULL) {
        copier_step(container_of(it, struct copier, queue));
        if (!loop_spend(copiers->all->loop, 2)) {
            loop_defer(copiers->all->loop, LOOP_NEXT, task);
            break;
        }
    }
    if (copiers->report == NULL && !list_empty(&copiers->reporting)) {
        copiers_report(copiers);
    }
}

static void copiers_tick(struct timer *timer)
{
    struct copiers *copiers = container_of(timer, struct copiers, tick);
    list_each (it, &copiers->members) {
        struct copier *c = container_of(it, struct copier, member);
        c->bytes_per_s = (uint32_t)c->bytes - c->bytes_at_tick;
        c->bytes_at_tick = (uint32_t)c->bytes;
        copier_wake(c);
    }
    if (!list_empty(&copiers->members)) {
        timer_set_in(timer, NS_PER_S);
    }
}

/* ---- life cycle -------------------------------------------------------------------------------*/

static void copier_changed(struct partition_watch *watch)
{
    struct copier *c = container_of(watch, struct copier, watch);
    if (watch->partition == NULL) {
        copier_free(c);
        return;
    }
    if (watch->partition->role != PARTITION_LEADER) {
        router_remove(c);
    }
    copier_wake(c);
}

static struct copier *copier_new(struct copiers *copiers, struct partition *p,
                                 const struct image_mirrored *m)
{
    struct copier *c = mem_alloc(sizeof *c);
    *c = (struct copier){ .copiers = copiers,
                          .watch.changed = copier_changed,
                          .leader_epoch = p->leader_epoch,
                          .held_start = m->skipped > 0 ? -1 : 0,
                          .sealed_end = -1,
                          .skipped = m->skipped,
                          .named_start = -1,
                          .highest_start = m->stage == MIRROR_STAGE_WAITING ? 0 : m->source_start,
                          .synced_ns = loop_now_ns(copiers->all->loop),
                          .caught_up_ms =
                              min_i64(m->caught_up_ms, loop_wall_ms(copiers->all->loop)) };
    list_init(&c->queue);
    list_init(&c->link);
    list_push_back(&copiers->members, &c->member);
    partition_watch_start(p, &c->watch);
    if (!timer_is_set(&copiers->tick)) {
        timer_set_in(&copiers->tick, NS_PER_S);
    }
    return c;
}

void copiers_follow(struct copiers *copiers, struct partition *p)
{
    const struct image_partition *state = p->was_mirrored ? partition_metadata(p) : NULL;
    const struct image_mirrored *m = state != NULL ? state->mirror : NULL;
    bool leads = m != NULL && p->leader == p->replicas->node_id;
    if (p->copier != NULL && (!leads || p->copier->leader_epoch != p->leader_epoch ||
                              m->stage == MIRROR_STAGE_WAITING)) {
        copier_free(p->copier);
    }
    if (!leads) {
        return;
    }
    if (p->copier == NULL) {
        p->copier = copier_new(copiers, p, m);
    }
    if (m->stage != MIRROR_STAGE_COPYING) {
        p->copier->fault = MIRROR_FAULT_NONE;
    }
    if (m->stage != MIRROR_STAGE_SEALING) {
        seal_forget(p->copier);
    }
    copier_changed(&p->copier->watch);
}

static void copiers_visit(struct replica_scan *scan, struct partition *p)
{
    copiers_follow(container_of(scan, struct copiers, scan), p);
}

struct copiers *copiers_new(struct mirrors *all)
{
    struct copiers *copiers = mem_zalloc(sizeof *copiers);
    copiers->all = all;
    list_init(&copiers->members);
    list_init(&copiers->due);
    list_init(&copiers->reporting);
    loop_task_init(&copiers->work, copiers_work);
    timer_init(&copiers->tick, all->loop, copiers_tick);
    replica_scan_init(&copiers->scan, all->replicas, copiers_visit, NULL);
    replica_scan_start(&copiers->scan);
    return copiers;
}

void copiers_free(struct copiers *copiers)
{
    list_each (it, &copiers->members) {
        copier_free(container_of(it, struct copier, member));
    }
    if (copiers->report != NULL) {
        meta_cancel(copiers->all->meta, copiers->report);
    }
    replica_scan_stop(&copiers->scan);
    loop_task_cancel(&copiers->work);
    timer_cancel(&copiers->tick);
    free(copiers);
}
