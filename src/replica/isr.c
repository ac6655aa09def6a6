/* In-sync sets: progress of followers, the committed end, proposals.
 *
 * The happy path: a follower's durable end arrives, the partition becomes dirty, the advance step
 * moves the high watermark. A follower that has caught up is put on the list of proposals, which
 * the flush step sends as one request; the metadata's change comes back through isr_follow().
 *
 * What can go wrong: a proposal is refused, because the metadata has moved on: it is forgotten, and
 * made again if it still holds. Its outcome is unknown (time-out): the maximal set stays until the
 * partition epoch moves on. So the leader keeps proposing, if only the current set: a replica that
 * was to join may have died, and would hold back the high watermark until then. */
#include "follower.h"

#include <chronik/meta/features.h>
#include <chronik/meta/impairment.h>
#include <chronik/meta/meta.h>

enum {
    BLOCKED_MS = 1000, /* a node that is set aside as full may have a little room again */
    PROPOSAL_TIMEOUT_MS = 2000,
    PROPOSALS_MAX = 1000,       /* partitions in a request */
    PROPOSALS_IN_FLIGHT = 3000, /* more would only time out in the controller's queue */
};

void isr_init(struct isr *isr)
{
    *isr = (struct isr){ 0 };
    list_init(&isr->link);
}

static void isr_free_followers(struct isr *isr)
{
    for (unsigned i = 0; i < isr->n_followers; i++) {
        trailing_end(&isr->followers[i]);
    }
    free(isr->followers);
}

void isr_release(struct isr *isr)
{
    list_remove(&isr->link);
    isr_free_followers(isr);
    isr_init(isr);
}

static struct follower *isr_find(const struct partition *p, int32_t broker)
{
    for (unsigned i = 0; i < p->isr.n_followers; i++) {
        if (p->isr.followers[i].broker == broker) {
            return &p->isr.followers[i];
        }
    }
    return NULL;
}

static uint64_t isr_setting_ns(const struct replicas *r, enum broker_setting setting)
{
    struct config_layers config = config_layers_of(meta_image(r->meta), r->node_id, r->file);
    return ms_to_ns(config_number(&config, setting));
}

uint64_t isr_lag_limit(const struct replicas *r)
{
    return isr_setting_ns(r, SETTING_REPLICA_LAG_TIME_MAX_MS);
}

unsigned isr_need(const struct partition *p)
{
    return (unsigned)topic_config_need(&p->topic->config, p->isr.n_followers + 1, p->isr.n_adding);
}

/* ---- following the metadata -------------------------------------------------------------------*/

bool isr_knows(const struct partition *p, int32_t broker)
{
    return isr_find(p, broker) != NULL;
}

bool isr_follower_has_fetched(const struct partition *p, int32_t broker)
{
    const struct follower *f = isr_find(p, broker);
    return f != NULL && f->broker_epoch != -1;
}

static bool knows_all(struct partition *p, const struct image_partition *state)
{
    unsigned n = 0;
    for (unsigned i = 0; i < state->n_replicas; i++) {
        bool self = state->replicas[i] == p->replicas->node_id;
        if (!self && isr_find(p, state->replicas[i]) == NULL) {
            return false;
        }
        n += !self;
    }
    return n == p->isr.n_followers;
}

static void isr_rebuild(struct partition *p, const struct image_partition *state, bool forget)
{
    struct isr *isr = &p->isr;
    struct follower *followers = mem_zalloc_array(state->n_replicas, sizeof *followers);
    bool has_missed_epoch = state->leader_epoch - 1 > isr->leader_epoch;
    unsigned n = 0;
    for (unsigned i = 0; i < state->n_replicas; i++) {
        int32_t broker = state->replicas[i];
        if (broker == p->replicas->node_id) {
            continue;
        }
        struct follower *known = isr_find(p, broker);
        followers[n] = known != NULL && !forget ? *known : follower_init(p, broker);
        if (known != NULL && !forget) {
            known->trailing = (struct trailing){ 0 }; /* the copy has taken it over */
        }
        if (known != NULL && known->in_isr) {
            /* Otherwise frequent epochs would keep a stalled follower in the ISR forever. */
            followers[n].caught_up_ns = known->caught_up_ns;
        }
        if (forget && !image_has(state->isr, state->n_isr, broker) &&
            follower_is_slow(p, state, &followers[n])) {
            follower_assume_trailing(p, &followers[n], has_missed_epoch ? NULL : known);
        }
        n++;
    }
    isr_free_followers(isr);
    isr->followers = followers;
    isr->n_followers = n;
    isr->leader_epoch = state->leader_epoch;
}

void isr_take_over(struct partition *p)
{
    check(p->role == PARTITION_BECOMING);
    p->isr.former_lease_end_ns = loop_now_ns(p->replicas->loop) +
                                 isr_setting_ns(p->replicas, SETTING_BROKER_SESSION_TIMEOUT_MS);
}

void isr_follow(struct partition *p, const struct image_partition *state, bool new_epoch)
{
    struct isr *isr = &p->isr;
    bool moved_on = state->epoch != isr->proposed_epoch;
    if (new_epoch || !knows_all(p, state)) {
        isr_rebuild(p, state, new_epoch);
    }
    if (new_epoch || moved_on) {
        isr->proposing = isr->unknown = false;
        list_remove(&isr->link);
    }
    isr->n_committed = state->n_isr;
    isr->n_adding = state->n_adding;
    for (unsigned i = 0; i < isr->n_followers; i++) {
        struct follower *f = &isr->followers[i];
        bool was_in_isr = f->in_isr;
        f->in_isr = image_has(state->isr, state->n_isr, f->broker);
        if (was_in_isr && !f->in_isr) {
            f->rejoin_end = log_end(p->log);
        }
        f->eligible = image_has(state->elr, state->n_elr, f->broker);
        f->proposed = f->proposed && isr->proposing;
        if (!f->in_isr && was_in_isr && follower_is_slow(p, state, f)) {
            trailing_begin(p, f);
        }
        follower_review_trailing(p, f);
    }
}

/* ---- the committed end ------------------------------------------------------------------------*/

bool isr_is_large_enough(const struct partition *p)
{
    return p->isr.n_committed >= isr_need(p);
}

bool isr_is_blocked(const struct partition *p)
{
    if (list_empty(&p->uncommitted) ||
        loop_now_ns(p->replicas->loop) < p->waiting_since_ns + BLOCKED_MS * NS_PER_MS) {
        return false;
    }
    const struct image *image = meta_image(p->replicas->meta);
    const struct image_partition *state = partition_metadata(p);
    for (unsigned i = 0; i < p->isr.n_followers && state != NULL; i++) {
        const struct follower *f = &p->isr.followers[i];
        const struct image_broker *broker = image_broker(image, f->broker);
        if (f->in_isr && f->durable_end <= p->high_watermark && broker != NULL &&
            impairment_is_shortage((enum impairment)broker->impairment) &&
            !impairment_is_spared(image, state, isr_need(p), broker)) {
            return true;
        }
    }
    return false;
}

bool isr_has_successors(const struct partition *p)
{
    if (p->role != PARTITION_LEADER || isr_is_large_enough(p)) {
        return false;
    }
    unsigned n_well = 0;
    bool has_eligible = false;
    for (unsigned i = 0; i < p->isr.n_followers; i++) {
        const struct follower *f = &p->isr.followers[i];
        const struct image_broker *broker = image_broker(meta_image(p->replicas->meta), f->broker);
        bool is_well = broker != NULL && !broker->fenced && !broker->stopping &&
                       broker->impairment == IMPAIRMENT_NONE;
        n_well += is_well;
        has_eligible |= is_well && f->eligible;
    }
    return has_eligible && n_well >= isr_need(p);
}

static bool may_join(const struct partition *p, const struct follower *f)
{
    return follower_has_caught_up(p, f) && !follower_is_spared(p, f);
}

/* Returns true if the follower is in the maximal set, or is about to be proposed. The latter keeps
 * the committed end from running away from a follower that has caught up. */
static bool counts(const struct partition *p, const struct follower *f)
{
    return f->in_isr || (p->isr.proposing && f->proposed) ||
           (!list_empty(&p->isr.link) && may_join(p, f));
}

bool isr_counts(const struct partition *p, int32_t broker)
{
    const struct follower *f = isr_find(p, broker);
    return f != NULL && (counts(p, f) || f->trailing.node != NULL);
}

bool isr_relies_on(const struct partition *p, int32_t broker)
{
    const struct follower *f = isr_find(p, broker);
    return f != NULL && (f->eligible || counts(p, f));
}

/* Returns how many leader epochs the metadata has to declare void before the records below `end`
 * are committed (rule 31). An older disk with such an epoch would win an election without them. */
static int32_t isr_void_epochs(const struct partition *p, int64_t end)
{
    if (end > p->epoch_start || end <= p->high_watermark ||
        image_level(meta_image(p->replicas->meta)) < LEVEL_OF_RECOVERY) {
        return 0;
    }
    const struct image_partition *state = partition_metadata(p);
    int32_t last = log_epoch_at(p->log, end - 1);
    if (state == NULL || state->void_before == p->leader_epoch || last < 0) {
        return 0;
    }
    return (int32_t)max_i64(p->leader_epoch - last - 1, 0);
}

/* Returns the number of void epochs to propose: 0 until the ISR has all inherited records. */
static int32_t isr_due_void_epochs(const struct partition *p)
{
    if (p->high_watermark >= p->epoch_start || p->role != PARTITION_LEADER) {
        return 0;
    }
    for (unsigned i = 0; i < p->isr.n_followers; i++) {
        if (p->isr.followers[i].in_isr && p->isr.followers[i].durable_end < p->epoch_start) {
            return 0;
        }
    }
    return isr_void_epochs(p, p->epoch_start);
}

static bool isr_awaits_void_epochs(const struct partition *p)
{
    return isr_due_void_epochs(p) > 0 && p->isr.n_committed > 1 && isr_is_large_enough(p);
}

int64_t isr_committed_end(const struct partition *p)
{
    int64_t end = log_durable_end(p->log);
    if (!isr_is_large_enough(p)) {
        return p->high_watermark;
    }
    for (unsigned i = 0; i < p->isr.n_followers; i++) {
        const struct follower *f = &p->isr.followers[i];
        if (counts(p, f)) {
            end = min_i64(end, f->durable_end);
        }
    }
    if (p->isr.n_committed > 1 && isr_void_epochs(p, end) > 0) {
        return p->high_watermark;
    }
    return max_i64(end, p->high_watermark);
}

int64_t isr_commit(struct partition *p)
{
    int64_t end = isr_committed_end(p);
    if (list_empty(&p->replicas->backlogs)) {
        return end;
    }
    struct follower *followers = p->isr.followers, *after = followers + p->isr.n_followers;
    for (struct follower *f = followers; f < after; f++) {
        follower_review_trailing(p, f);
        if (f->trailing.node != NULL) {
            end = trailing_limit(p, f, follower_is_spared(p, f), end);
        }
    }
    for (struct follower *f = followers; f < after; f++) {
        if (f->trailing.node != NULL) {
            trailing_commit(p, f, end);
        }
    }
    return end;
}

bool isr_has_converged(const struct partition *p)
{
    for (unsigned i = 0; i < p->isr.n_followers; i++) {
        const struct follower *f = &p->isr.followers[i];
        if ((f->eligible || counts(p, f)) && f->durable_end != log_end(p->log)) {
            return false;
        }
    }
    return true;
}

void isr_check_committed(const struct partition *p, int64_t end)
{
    check(p->role == PARTITION_LEADER && isr_is_large_enough(p));
    check(end <= log_durable_end(p->log));
    for (unsigned i = 0; i < p->isr.n_followers; i++) {
        const struct follower *f = &p->isr.followers[i];
        check(end <= f->durable_end || !(f->in_isr || (f->proposed && p->isr.proposing)));
    }
}

int64_t isr_log_start(const struct partition *p)
{
    int64_t start = log_start_is_durable(p->log) ? log_local_start(p->log) : p->low_watermark;
    if (!isr_is_large_enough(p)) { /* an eligible replica may lead next */
        return p->low_watermark;
    }
    for (unsigned i = 0; i < p->isr.n_followers; i++) {
        const struct follower *f = &p->isr.followers[i];
        start = counts(p, f) ? min_i64(start, f->log_start) : start;
    }
    return start;
}

/* ---- proposals --------------------------------------------------------------------------------*/

static void queue_proposal(struct partition *p)
{
    struct replicas *r = p->replicas;
    if ((!p->isr.proposing || p->isr.unknown) && list_empty(&p->isr.link)) {
        list_push_back(&r->proposer.queue, &p->isr.link);
        loop_defer(r->loop, LOOP_FLUSH, &r->proposer.send);
    }
}

/* A member that has not fetched in this epoch may be the former leader. Nothing is committed
 * without that member while it could still serve clients from its own state (rule 12). The
 * controller keeps such a member too, unless it runs release 1.1.0 or earlier. */
static bool may_still_lead(const struct partition *p, const struct follower *f, uint64_t now)
{
    return f->broker_epoch == -1 && now < p->isr.former_lease_end_ns;
}

static bool lags(const struct partition *p, const struct follower *f, uint64_t now, uint64_t limit)
{
    return f->in_isr && follower_lags(p, f, limit) && !may_still_lead(p, f, now);
}

/* Fills in the set to propose; returns false if no proposal is needed. */
static bool isr_choose(struct partition *p, struct meta_change_isr_request_member *members,
                       int32_t *ret_n, uint64_t now, uint64_t limit)
{
    const struct replicas *r = p->replicas;
    const struct image_broker *self = replicas_self(r);
    bool changed = p->isr.unknown || isr_awaits_void_epochs(p);
    members[0] = (struct meta_change_isr_request_member){
        .broker = r->node_id,
        .epoch = self ? self->epoch : -1,
    };
    *ret_n = 1;
    for (unsigned i = 0; i < p->isr.n_followers; i++) {
        struct follower *f = &p->isr.followers[i];
        bool member = f->in_isr ? !lags(p, f, now, limit) : may_join(p, f);
        changed = changed || member != f->in_isr;
        f->proposed = member || (p->isr.unknown && f->proposed);
        if (member) {
            members[(*ret_n)++] = (struct meta_change_isr_request_member){
                .broker = f->broker,
                .epoch = f->broker_epoch,
            };
        }
    }
    return changed;
}

/* Handles the response to a proposal that isr_follow() has not seen applied. No error then means
 * that the request was repeated and its first response was lost. */
static void isr_proposal_failed(struct partition *p, enum kafka_error error)
{
    p->replicas->stats.failed_updates += error != KAFKA_NONE;
    switch (error) {
    case KAFKA_REQUEST_TIMED_OUT:
        p->isr.unknown = true;
        queue_proposal(p);
        return;
    case KAFKA_INVALID_UPDATE_VERSION:
    case KAFKA_FENCED_LEADER_EPOCH: /* newer metadata is on its way to this node */
        return;
    default:
        p->isr.proposing = p->isr.unknown;
        loop_defer(p->replicas->loop, LOOP_ADVANCE, &p->advance); /* the maximal set has shrunk */
    }
}

/* A request in flight, kept to find its partitions when the response is only an error. */
struct proposal {
    struct replicas *replicas;
    struct meta_change_isr_request request;
    struct arena arena;
};

static void isr_answered(void *arg, enum kafka_error error, const void *response)
{
    struct proposal *proposal = arg;
    struct replicas *r = proposal->replicas;
    const struct meta_change_isr_response *answer = response;
    enum kafka_error whole = error != KAFKA_NONE ? error : (enum kafka_error)answer->error;

    for (int32_t i = 0; i < proposal->request.n_partitions; i++) {
        const struct meta_change_isr_request_partition *asked = &proposal->request.partitions[i];
        struct partition *p = replicas_partition(r, &asked->topic_id, asked->partition);
        bool ours = p != NULL && p->isr.proposing && p->leader_epoch == asked->leader_epoch &&
                    p->isr.proposed_epoch == asked->partition_epoch;
        if (ours) {
            isr_proposal_failed(p, whole != KAFKA_NONE || i >= answer->n_partitions
                                       ? whole
                                       : (enum kafka_error)answer->partitions[i].error);
        }
    }
    r->proposer.n_in_flight -= proposal->request.n_partitions;
    if (!list_empty(&r->proposer.queue)) {
        loop_defer(r->loop, LOOP_FLUSH, &r->proposer.send);
    }
    arena_release(&proposal->arena);
    free(proposal);
}

static void isr_add_partition(struct proposal *proposal, struct partition *p, uint64_t now,
                              uint64_t limit)
{
    struct meta_change_isr_request_partition *to =
        &proposal->request.partitions[proposal->request.n_partitions];
    struct meta_change_isr_request_member *members =
        arena_zalloc_array(&proposal->arena, p->isr.n_followers + 1, sizeof *members);
    int32_t *informed = arena_alloc_array(&proposal->arena, p->isr.n_followers, sizeof *informed);
    int32_t n;
    if (p->role != PARTITION_LEADER || !isr_choose(p, members, &n, now, limit)) {
        return;
    }
    *to = (struct meta_change_isr_request_partition){
        .topic_id = p->topic->id,
        .partition = p->index,
        .leader_epoch = p->leader_epoch,
        .partition_epoch = p->partition_epoch,
        .isr = members,
        .n_isr = n,
        .n_void_epochs = isr_due_void_epochs(p),
        .informed = informed,
    };
    for (unsigned i = 0; i < p->isr.n_followers; i++) {
        const struct follower *f = &p->isr.followers[i];
        if (f->in_isr && f->broker_epoch != -1 && lags(p, f, now, limit)) {
            informed[to->n_informed++] = f->broker;
        }
    }
    proposal->request.n_partitions++;
    check(!p->isr.proposing || p->isr.unknown); /* rule 9: one change at a time */
    p->isr.proposing = true;
    p->isr.proposed_epoch = p->partition_epoch;
}

static void isr_send_proposals(struct loop_task *task)
{
    struct replicas *r = container_of(task, struct replicas, proposer.send);
    if (r->proposer.n_in_flight >= PROPOSALS_IN_FLIGHT) {
        return;
    }
    const struct image_broker *self = replicas_self(r);
    struct proposal *proposal = mem_zalloc(sizeof *proposal);
    uint64_t now = loop_now_ns(r->loop), limit = isr_lag_limit(r);
    struct list *it;

    arena_init(&proposal->arena, 0);
    proposal->replicas = r;
    proposal->request.epoch = self ? self->epoch : -1;
    proposal->request.partitions =
        arena_zalloc_array(&proposal->arena, PROPOSALS_MAX, sizeof *proposal->request.partitions);
    while (proposal->request.n_partitions < PROPOSALS_MAX &&
           (it = list_pop_front(&r->proposer.queue)) != NULL) {
        isr_add_partition(proposal, container_of(it, struct partition, isr.link), now, limit);
    }
    if (!list_empty(&r->proposer.queue)) {
        loop_defer(r->loop, LOOP_FLUSH, &r->proposer.send);
    }
    if (proposal->request.n_partitions == 0) {
        arena_release(&proposal->arena);
        free(proposal);
        return;
    }
    r->proposer.n_in_flight += proposal->request.n_partitions;
    meta_change_isr(r->meta, &proposal->request, now + PROPOSAL_TIMEOUT_MS * NS_PER_MS,
                    isr_answered, proposal);
}

/* ---- progress ---------------------------------------------------------------------------------*/

void isr_follower_starts(struct partition *p, int32_t broker, int64_t broker_epoch, int64_t end)
{
    struct follower *f = isr_find(p, broker);
    if (f == NULL || end > log_end(p->log)) {
        return;
    }
    if (broker_epoch != f->broker_epoch) { /* restarted: its earlier reports may not hold */
        f->broker_epoch = broker_epoch;
        f->durable_end = -1;
        f->mark_end = INT64_MAX;
    }
    f->end = end;
    f->durable_end = min_i64(f->durable_end, end);
}

void isr_follower_skips(struct partition *p, int32_t broker)
{
    struct follower *f = isr_find(p, broker);
    if (f != NULL && f->trailing.node != NULL) {
        follower_end_trailing(p, f);
    }
}

void isr_progress(struct partition *p, int32_t broker, int64_t broker_epoch,
                  const struct isr_ends *ends)
{
    struct follower *f = isr_find(p, broker);
    if (f == NULL || f->broker_epoch != broker_epoch || ends->end > log_end(p->log) ||
        ends->durable_end > ends->end) {
        return;
    }
    if (f->trailing.node != NULL) {
        trailing_progress(p, f, ends->durable_end);
    }
    f->log_start = ends->log_start;
    f->recalled = ends->recalled;
    f->end = ends->end;
    f->durable_end = ends->durable_end;

    uint64_t now = loop_now_ns(p->replicas->loop);
    int64_t end = log_end(p->log);
    if (f->durable_end >= end) {
        f->caught_up_ns = now;
    } else if (f->durable_end >= f->mark_end) {
        f->caught_up_ns = max_u64(f->caught_up_ns, f->mark_ns);
    }
    if (f->durable_end >= f->mark_end || f->mark_end == INT64_MAX) {
        f->mark_end = end;
        f->mark_ns = now;
    }

    if (follower_consider(p, f) || isr_awaits_void_epochs(p)) {
        queue_proposal(p);
    }
    loop_defer(p->replicas->loop, LOOP_ADVANCE, &p->advance);
}

/* ---- for consumers ----------------------------------------------------------------------------*/

static bool is_in_rack(const struct partition *p, int32_t id, struct text rack)
{
    const struct image_broker *broker = image_broker(meta_image(p->replicas->meta), id);
    return broker != NULL && !broker->fenced && broker->impairment == IMPAIRMENT_NONE &&
           broker->rack != NULL && text_is(rack, broker->rack);
}

int32_t isr_preferred(const struct partition *p, struct text rack, int64_t offset)
{
    const struct follower *best = NULL;
    if (rack.len == 0 || is_in_rack(p, p->replicas->node_id, rack)) {
        return -1;
    }
    for (unsigned i = 0; i < p->isr.n_followers; i++) {
        const struct follower *f = &p->isr.followers[i];
        bool has = f->in_isr && f->end >= offset && f->log_start <= offset;
        if (has && is_in_rack(p, f->broker, rack) && (best == NULL || f->end > best->end)) {
            best = f;
        }
    }
    return best ? best->broker : -1;
}

/* ---- lagging followers ------------------------------------------------------------------------*/

static void isr_find_lagging(struct replica_scan *scan, struct partition *p)
{
    if (p->role != PARTITION_LEADER || p->log == NULL) {
        return;
    }
    uint64_t now = loop_now_ns(scan->replicas->loop), limit = scan->replicas->proposer.lag_ns;
    bool has_lagging = false;
    for (unsigned i = 0; i < p->isr.n_followers; i++) {
        struct follower *f = &p->isr.followers[i];
        if (f->durable_end >= log_end(p->log)) { /* an idle follower sends no reports */
            f->caught_up_ns = now;
        }
        has_lagging |= lags(p, f, now, limit);
    }
    if (has_lagging) {
        queue_proposal(p);
    } else {
        isr_consider(p);
    }
}

void isr_consider(struct partition *p)
{
    bool wants = p->isr.unknown || isr_awaits_void_epochs(p);
    for (unsigned i = 0; i < p->isr.n_followers; i++) {
        follower_review_trailing(p, &p->isr.followers[i]);
        wants |= follower_consider(p, &p->isr.followers[i]);
    }
    if (wants && p->role == PARTITION_LEADER) {
        queue_proposal(p);
    }
}

static void isr_find_joining(struct replica_scan *scan, struct partition *p)
{
    (void)scan;
    if (p->log == NULL) {
        return;
    }
    isr_consider(p);
    if (p->role == PARTITION_LEADER && log_damage(p->log) != NULL &&
        partition_metadata(p) != NULL) {
        partition_report_damage(p, partition_metadata(p)); /* an eligible replica may be back */
    }
}

void isr_broker_changed(struct replicas *r)
{
    replica_scan_start(&r->proposer.join_scan);
}

void isr_check_lag(struct replicas *r)
{
    r->proposer.lag_ns = isr_lag_limit(r);
    replica_scan_start(&r->proposer.lag_scan);
    timer_set_in(&r->proposer.lag_timer, r->proposer.lag_ns / 2);
}

static void isr_lag_is_due(struct timer *timer)
{
    isr_check_lag(container_of(timer, struct replicas, proposer.lag_timer));
}

static void isr_assumption_ends(struct timer *timer)
{
    replica_scan_start(&container_of(timer, struct isr_proposer, assumption_timer)->join_scan);
}

void isr_proposer_init(struct replicas *r)
{
    list_init(&r->proposer.queue);
    list_init(&r->backlogs);
    loop_task_init(&r->proposer.send, isr_send_proposals);
    replica_scan_init(&r->proposer.join_scan, r, isr_find_joining, NULL);
    replica_scan_init(&r->proposer.lag_scan, r, isr_find_lagging, NULL);
    timer_init(&r->proposer.lag_timer, r->loop, isr_lag_is_due);
    timer_init(&r->proposer.assumption_timer, r->loop, isr_assumption_ends);
}

void isr_proposer_stop(struct replicas *r)
{
    loop_task_cancel(&r->proposer.send);
    replica_scan_stop(&r->proposer.join_scan);
    replica_scan_stop(&r->proposer.lag_scan);
    timer_cancel(&r->proposer.lag_timer);
    timer_cancel(&r->proposer.assumption_timer);
}
