/* A partition's replica: leads or follows, and completes waiting requests.
 *
 * The happy path: partition_produce.c has appended a batch. When the journal's write has returned,
 * the log's listener marks the partition dirty; the advance step moves the high watermark and
 * answers every produce it has passed, and notifies the fetches that watch.
 *
 * A waiting produce's records are in the log, and the next leader may have them. So it does not
 * fail while there is no other leader: a client takes NOT_LEADER_OR_FOLLOWER for "not written", and
 * if it bumps its producer epoch meanwhile, it resends the records as new ones. */
#include "replica/dirs/internal.h"

#include <chronik/base/states.h>
#include <chronik/replica/mirrored.h>
#include <errno.h>
#include <inttypes.h>

enum {
    REPORT_S = 3600, /* the controller may be away for some time */
    ROLE_UNITS = 3,  /* of the turn's budget: a change of the metadata, with all that it wakes */
};

static const struct state PARTITION_STATES[] = {
    [PARTITION_OFFLINE] = {
        .name = "offline",
        .next = STATE(PARTITION_BECOMING) | STATE(PARTITION_FOLLOWER),
        .initial = true,
    },
    [PARTITION_BECOMING] = {
        .name = "becoming leader",
        .next = STATE(PARTITION_LEADER) | STATE(PARTITION_BECOMING) | STATE(PARTITION_FOLLOWER) |
                STATE(PARTITION_OFFLINE) | STATE(PARTITION_PENDING),
    },
    [PARTITION_LEADER] = {
        .name = "leader",
        .next = STATE(PARTITION_BECOMING) | STATE(PARTITION_FOLLOWER) | STATE(PARTITION_OFFLINE) |
                STATE(PARTITION_PENDING),
    },
    [PARTITION_FOLLOWER] = {
        .name = "follower",
        .next = STATE(PARTITION_BECOMING) | STATE(PARTITION_FOLLOWER) | STATE(PARTITION_OFFLINE) |
                STATE(PARTITION_PENDING),
    },
    [PARTITION_PENDING] = {
        .name = "pending",
        .next = STATE(PARTITION_BECOMING) | STATE(PARTITION_FOLLOWER) | STATE(PARTITION_OFFLINE) |
                STATE(PARTITION_PENDING),
    },
};

/* ---- completing requests ----------------------------------------------------------------------*/

static void partition_finish(struct produce *produce, enum kafka_error error)
{
    list_remove(&produce->link);
    produce->error = error;
    produce->done(produce);
}

/* Completes the produces that lie wholly below `end`; the lists are in offset order. */
static void acknowledge(struct list *waits, int64_t end)
{
    struct list *first;
    while ((first = list_first(waits)) != NULL) {
        struct produce *produce = container_of(first, struct produce, link);
        if (produce->last_offset >= end) {
            break;
        }
        partition_finish(produce, KAFKA_NONE);
    }
}

static void fail_all(struct list *waits, enum kafka_error error)
{
    struct list *first;
    while ((first = list_first(waits)) != NULL) {
        partition_finish(container_of(first, struct produce, link), error);
    }
}

static void fail_waits(struct partition *p, enum kafka_error error)
{
    fail_all(&p->committed_waits, error);
    fail_all(&p->durable_waits, error);
}

static void notify_watches(struct partition *p)
{
    list_each (it, &p->watches) {
        struct partition_watch *watch = container_of(it, struct partition_watch, link);
        watch->changed(watch);
    }
}

static void notify_clients(struct partition *p)
{
    list_each (it, &p->watches) {
        struct partition_watch *watch = container_of(it, struct partition_watch, link);
        if (!watch->of_follower) {
            watch->changed(watch);
        }
    }
}

static void notify_followers(struct partition *p)
{
    list_each (it, &p->watches) {
        struct partition_watch *watch = container_of(it, struct partition_watch, link);
        if (watch->of_follower) {
            watch->changed(watch);
        }
    }
}

/* ---- the advance step -------------------------------------------------------------------------*/

/* For a leader, what the in-sync set has; for a follower, the leader's high watermark as far as it
 * is durable here. */
static int64_t committed_end(struct partition *p)
{
    switch (p->role) {
    case PARTITION_LEADER:
        return isr_commit(p);
    case PARTITION_FOLLOWER:
        return min_i64(p->following.leader_high_watermark, log_durable_end(p->log));
    default:
        return p->high_watermark;
    }
}

/* A coordinator would have ended the transaction by now, so the operator has to. */
static void warn_of_hanging_transaction(struct partition *p)
{
    enum { LONG_S = 3600 };
    uint64_t now_ns = loop_now_ns(p->replicas->loop);
    if (p->stable_end == p->high_watermark || p->role != PARTITION_LEADER ||
        log_is_searching_txns(p->log)) {
        p->unstable_since_ns = 0;
    } else if (p->unstable_since_ns == 0) {
        p->unstable_since_ns = now_ns;
    } else if (now_ns >= max_u64(p->unstable_since_ns, p->warned_ns) + LONG_S * NS_PER_S) {
        p->warned_ns = now_ns;
        diag_warn(p->replicas->diag, DIAG_REPLICA,
                  "a hanging transaction hides later records from read_committed consumers: "
                  "docs/operate/transactions.md says how to end it topic=%s "
                  "partition=%" PRId32 " offset=%" PRId64 " end=%" PRId64,
                  p->topic->name, p->index, p->stable_end, p->high_watermark);
    }
}

/* Keeps the list from which the health check finds stalled leaders without a scan. */
static void track_uncommitted(struct partition *p, bool has_advanced)
{
    bool waits = p->high_watermark < log_end(p->log);
    if (has_advanced || !waits) {
        list_remove(&p->uncommitted);
    }
    if (waits && p->role == PARTITION_LEADER && list_empty(&p->uncommitted)) {
        p->waiting_since_ns = loop_now_ns(p->replicas->loop);
        list_push_back(&p->replicas->uncommitted, &p->uncommitted);
    }
}

/* The high watermark is at least the local start, whether or not the records below were committed.
 * The decided end mostly follows it, but may wait for a search of the log. */
static void move_high_watermark(struct partition *p)
{
    int64_t end = max_i64(committed_end(p), log_local_start(p->log));
    bool moved = end > p->high_watermark;
    if (moved) {
        if (p->isr.n_followers > 0 && end > log_local_start(p->log)) {
            isr_check_committed(p, end);
        }
        p->high_watermark = end;
        log_set_high_watermark(p->log, end);
    }
    track_uncommitted(p, moved);
    int64_t stable_end = log_decided_end(p->log, p->high_watermark);
    if (moved || stable_end != p->stable_end) {
        p->unstable_since_ns = stable_end != p->stable_end ? 0 : p->unstable_since_ns;
        p->stable_end = stable_end;
        notify_watches(p);
    }
    warn_of_hanging_transaction(p);
}

/* The low watermark follows the log start as far as the in-sync set has followed it. */
static void move_low_watermark(struct partition *p)
{
    int64_t start = log_start_offset(p->log);
    start = start > p->low_watermark ? min_i64(start, isr_log_start(p)) : start;
    if (start > p->low_watermark) {
        p->low_watermark = start;
        notify_watches(p);
    }
}

/* The epoch begins at the log's end, once no truncation, restore or restart can move that. */
static void begin_epoch(struct partition *p)
{
    if (log_is_truncating(p->log) || partition_restore_backup(p) ||
        (p->remote != NULL && !remote_may_lead(p->remote))) {
        p->epoch_start = INT64_MAX;
    } else if (mirrored_pending_cut(p) >= 0) {
        p->epoch_start = INT64_MAX;
        fail_waits(p, KAFKA_NOT_LEADER_OR_FOLLOWER); /* other records will get their offsets */
        mirrored_cut_start(p);
    } else {
        p->high_watermark = min_i64(p->high_watermark, log_end(p->log)); /* a cut inside a batch */
        log_begin_epoch(p->log, p->leader_epoch);
        p->epoch_start = log_end(p->log);
        p->epoch_start_ns = loop_now_ns(p->replicas->loop);
    }
}

static void partition_become_leader(struct partition *p)
{
    check(p->following.fetcher == NULL); /* rule 10: the tail is final */
    state_move(PARTITION_STATES, &p->role, PARTITION_LEADER);
    p->replicas->n_leaders++;
    hidden_follow(p, partition_metadata(p), false); /* its log may end below the hidden records */
    if (p->remote != NULL) {
        remote_wake(p->remote); /* before any request: the log start, lost markers */
    }
}

static void partition_advance(struct loop_task *task)
{
    struct partition *p = container_of(task, struct partition, advance);
    if (p->log == NULL) {
        return;
    }
    if (p->appended) {
        p->appended = false;
        notify_followers(p);
    }
    if (p->role == PARTITION_BECOMING && p->epoch_start == INT64_MAX) {
        begin_epoch(p);
    }
    if (p->role == PARTITION_BECOMING && log_durable_end(p->log) >= p->epoch_start) {
        partition_become_leader(p);
        isr_consider(p);
        notify_watches(p);
    }
    move_high_watermark(p);
    if (p->role == PARTITION_LEADER) {
        move_low_watermark(p);
        acknowledge(&p->durable_waits, log_durable_end(p->log));
        acknowledge(&p->committed_waits, p->high_watermark);
        if (!list_empty(&p->committed_waits) && isr_is_blocked(p)) {
            fail_all(&p->committed_waits, KAFKA_NOT_ENOUGH_REPLICAS_AFTER_APPEND);
        }
    } else if (p->role == PARTITION_FOLLOWER) {
        fetcher_durable_moved(p);
    }
}

void partition_appended(struct partition *p)
{
    p->appended = true;
    loop_defer(p->replicas->loop, LOOP_ADVANCE, &p->advance);
}

int partition_delete_records(struct partition *p, int64_t offset)
{
    if (remote_range(p->remote) != NULL) {
        remote_move_start(p->remote, offset);
        return 0;
    }
    int error = log_move_start(p->log, offset, NULL, NULL);
    partition_appended(p); /* followers get the log start as they get records */
    return error;
}

int64_t partition_deleted_end(const struct partition *p)
{
    return max_i64(p->low_watermark, log_hidden_end(p->log));
}

bool partition_needs_bucket(const struct partition *p)
{
    return !remote_allows_compaction(p->remote) ||
           log_start_offset(p->log) < log_local_start(p->log);
}

static void log_moved(void *arg)
{
    struct partition *p = arg;
    loop_defer(p->replicas->loop, LOOP_ADVANCE, &p->advance);
}

/* ---- life cycle -------------------------------------------------------------------------------*/

/* Compaction waits during a move: it could purge a tombstone whose key the copy already has. */
void partition_configure_log(struct partition *p)
{
    struct log_config config = p->topic->config.log;
    const struct log *copy;
    log_move_target(p, &copy);
    config.compact &=
        copy == NULL && remote_allows_compaction(p->remote) && !mirrored_may_be_cut(p);
    config.compact &= p->topic->kind != TOPIC_KIND_RESTORING;
    config.is_replayed = config.compact && topic_name_is_internal(text_of(p->topic->name));
    config.delete_old &= !mirrored_is_read_only(p);
    log_configure(p->log, &config);
}

static void open_log(struct partition *p)
{
    const struct topic_replicas *topic = p->topic;
    struct store *store = p->dir.store != NULL ? p->dir.store : replica_choose_store(p);
    if (store == NULL) {
        return;
    }
    p->dir.store = store;
    stray_claim(p->replicas, store, &topic->id, p->index);
    p->log = replica_log_in(p, store);
    if (p->log == NULL) {
        p->log =
            store_create(store, &topic->id, text_of(topic->name), p->index, &topic->config.log);
    }
    replica_note_twin(p);
    if (p->log != NULL) {
        check(log_store(p->log) == p->dir.store); /* rule 26 */
        partition_configure_log(p);
        log_listen(p->log, log_moved, p);
        p->high_watermark = log_high_watermark(p->log);
        p->opened_end = log_end(p->log);
        const struct image_partition *state = p->opened_end == 0 ? partition_metadata(p) : NULL;
        p->empty_epoch = state != NULL ? state->leader_epoch : -1;
    }
}

/* Stops all work on the log, which stays in its store. */
static void close_log(struct partition *p)
{
    log_move_release(p);
    if (p->remote != NULL) {
        remote_close_log(p->remote);
    }
    if (p->log != NULL) {
        hidden_close(p);
        log_discard_cancel(&p->following.discard);
        only_copy_reset(&p->only_copy);
        log_listen(p->log, NULL, NULL);
        p->forgotten = partition_aborted_forgotten(p) + 1;
    }
    fetcher_unfollow(p);
    following_release(&p->following);
    p->following.truncation = NULL;
    p->log = NULL;
}

struct partition *partition_new(struct replicas *replicas, struct topic_replicas *topic,
                                int32_t index)
{
    struct partition *p = mem_zalloc(sizeof *p);
    p->replicas = replicas;
    p->topic = topic;
    p->index = index;
    p->leader = p->leader_epoch = p->partition_epoch = -1;
    list_push_back(&replicas->partitions, &p->link);
    list_init(&p->pending);
    list_init(&p->uncommitted);
    list_init(&p->committed_waits);
    list_init(&p->durable_waits);
    list_init(&p->watches);
    list_init(&p->dir.link);
    list_init(&p->dir.twin_link);
    isr_init(&p->isr);
    only_copy_init(p);
    following_init(&p->following, replicas->loop);
    loop_task_init(&p->advance, partition_advance);
    state_start(PARTITION_STATES, &p->role, PARTITION_OFFLINE);

    open_log(p);
    replica_status_recount(p);
    replicas->n_partitions++;
    return p;
}

static void leave_role(struct partition *p, enum partition_role role)
{
    mirrored_cut_stop(p);
    if (role != PARTITION_BECOMING) {
        list_remove(&p->uncommitted);
    }
    if (p->role == PARTITION_LEADER) {
        p->replicas->n_leaders--;
    }
    if (p->role != PARTITION_OFFLINE || role != PARTITION_OFFLINE) {
        state_move(PARTITION_STATES, &p->role, role);
    }
}

void partition_free(struct partition *p, enum partition_end end)
{
    struct list *it;
    leave_role(p, PARTITION_OFFLINE);
    fail_waits(p, end == PARTITION_DELETED ? KAFKA_UNKNOWN_TOPIC_OR_PARTITION
                                           : KAFKA_NOT_LEADER_OR_FOLLOWER);
    while ((it = list_pop_front(&p->watches)) != NULL) {
        struct partition_watch *watch = container_of(it, struct partition_watch, link);
        watch->partition = NULL;
        watch->changed(watch);
    }
    close_log(p);
    if (p->remote != NULL) {
        remote_partition_free(p->remote);
    }
    list_remove(&p->dir.link);
    list_remove(&p->dir.twin_link);
    for (size_t i = 0; end == PARTITION_DELETED && i < p->replicas->stores->n; i++) {
        struct log *log = replica_log_in(p, p->replicas->stores->items[i]);
        if (log != NULL) {
            log_delete(log);
        }
    }
    isr_release(&p->isr);
    replica_status_end(p);
    loop_task_cancel(&p->advance);
    replica_scans_skip(p);
    list_remove(&p->link);
    list_remove(&p->pending);
    p->replicas->n_partitions--;
    free(p);
}

/* Changes to the log in the directory that the metadata names, if that is another one. */
static void follow_directory(struct partition *p, const struct image_partition *state)
{
    log_move_follow(p, state);
    struct store *assigned = replica_assigned_store(p, state);
    if (p->dir.store == NULL) {
        open_log(p);
    } else if (assigned != NULL && assigned != p->dir.store &&
               replica_log_in(p, assigned) != NULL) {
        leave_role(p, PARTITION_OFFLINE);
        close_log(p);
        p->dir.store = assigned;
        open_log(p);
    }
    replica_check_assignment(p, state);
}

/* `continues`: this replica has led the preceding epoch until now, as when any replica moves to
 * another directory. It wrote its tail itself, so it takes writes without a pause (rule 10). */
static void partition_lead(struct partition *p, const struct image_partition *state, bool new_epoch,
                           bool continues)
{
    bool leads = p->role == PARTITION_LEADER || p->role == PARTITION_BECOMING;
    if (new_epoch || !leads) {
        fetcher_unfollow(p);
        leave_role(p, PARTITION_BECOMING);
        begin_epoch(p);
        if (!continues) {
            isr_take_over(p);
        } else if (p->epoch_start != INT64_MAX) {
            partition_become_leader(p);
        }
    }
    isr_follow(p, state, new_epoch || !leads);
    isr_consider(p);
}

const struct image_partition *partition_metadata(const struct partition *p)
{
    return image_partition(meta_image(p->replicas->meta), &p->topic->id, p->index);
}

void partition_reopen(struct partition *p)
{
    const struct image_partition *state = partition_metadata(p);
    hidden_close(p);
    open_log(p);
    leave_role(p, PARTITION_OFFLINE);
    if (state != NULL) {
        partition_apply_metadata(p, state);
    }
}

/* The result comes with the metadata. */
static void partition_reported(void *arg, enum kafka_error error, const void *response)
{
    (void)arg, (void)error, (void)response;
}

/* The only copy of a partition has no successor. */
static bool partition_has_damage_to_report(const struct partition *p,
                                           const struct image_partition *state)
{
    bool is_only = state->leader == p->replicas->node_id && state->n_isr == 1 && state->n_elr == 0;
    return log_damage(p->log) != NULL && state->leader >= 0 && !is_only;
}

bool partition_is_yielding(const struct partition *p)
{
    const struct image_partition *state =
        p->log != NULL && log_damage(p->log) != NULL ? partition_metadata(p) : NULL;
    return (state != NULL && partition_has_damage_to_report(p, state)) ||
           log_dirs_may_count_as_offline(p->replicas, p->dir.store);
}

bool partition_is_sure(const struct partition *p)
{
    return replicas_serve(p->replicas, SERVES_FINAL_ANSWERS) && !partition_is_yielding(p);
}

void partition_report_damage(struct partition *p, const struct image_partition *state)
{
    struct replicas *r = p->replicas;
    const struct image_broker *self = replicas_self(r);
    if (!partition_has_damage_to_report(p, state) || p->following.discard.op != NULL ||
        self == NULL) {
        return;
    }
    const struct meta_report_damage_request request = { .epoch = self->epoch,
                                                        .topic_id = p->topic->id,
                                                        .partition = p->index,
                                                        .leader_epoch = state->leader_epoch };
    meta_report_damage(r->meta, &request, loop_now_ns(r->loop) + REPORT_S * NS_PER_S,
                       partition_reported, NULL);
}

int32_t partition_other_copy(const struct partition *p)
{
    const struct image_partition *state = partition_metadata(p);
    for (unsigned i = 0; state != NULL && i < state->n_replicas; i++) {
        const struct image_broker *b =
            image_broker(meta_image(p->replicas->meta), state->replicas[i]);
        if (b != NULL && b->id != p->replicas->node_id &&
            (b->fenced || !image_replica_is_online(b, state) ||
             image_has(state->isr, state->n_isr, b->id) ||
             image_has(state->elr, state->n_elr, b->id))) {
            return b->id;
        }
    }
    return -1;
}

static void partition_begin_to_follow(struct partition *p, const struct image_partition *state,
                                      bool new_epoch)
{
    bool follows = p->role == PARTITION_FOLLOWER;
    isr_release(&p->isr);
    if (state->leader < 0) {
        fetcher_unfollow(p);
        leave_role(p, PARTITION_OFFLINE);
    } else if (new_epoch || !follows) {
        p->following.leader_high_watermark = -1;
        leave_role(p, PARTITION_FOLLOWER);
        const char *damage = log_damage(p->log);
        if ((damage == NULL || !partition_refetch(p, DISCARD_REFETCH, damage)) &&
            !remote_is_skipping(p->remote)) {
            fetcher_follow(p);
        }
    }
}

/* Rules 1, 8 and 13: the role is the metadata's, and only it acknowledges or fetches. */
static void partition_check_role(const struct partition *p, const struct image_partition *state)
{
    if (p->role == PARTITION_LEADER || p->role == PARTITION_BECOMING) {
        check(state->leader == p->replicas->node_id);
        check(p->isr.n_committed == state->n_isr);
    } else if (state->leader >= 0) {
        check(list_empty(&p->committed_waits) && list_empty(&p->durable_waits));
    }
    check(p->role == PARTITION_FOLLOWER || p->following.fetcher == NULL);
}

/* Not a replica that is new or has just got its log, since requests for it follow at once; nor one
 * that producers wait for; nor one under a coordinator or tiering, which follow its role; nor one
 * that may have to keep records after an unclean election. */
static bool partition_may_wait(const struct partition *p)
{
    return p->role != PARTITION_OFFLINE && list_empty(&p->committed_waits) &&
           list_empty(&p->durable_waits) && p->topic->kind != TOPIC_KIND_INTERNAL &&
           p->remote == NULL && !p->recovering;
}

/* Does only what durability needs: a replica neither acknowledges nor fetches in an epoch that has
 * ended (rules 10 and 13), and a leader counts by the current in-sync set (rules 5 and 6). */
static void partition_defer_role(struct partition *p, const struct image_partition *state,
                                 bool new_epoch)
{
    struct replicas *r = p->replicas;
    if (new_epoch) {
        fetcher_unfollow(p);
        leave_role(p, PARTITION_PENDING);
        isr_release(&p->isr);
        notify_clients(p);
    } else if (p->role != PARTITION_FOLLOWER) {
        isr_follow(p, state, false);
    }
    if (list_empty(&p->pending)) {
        list_push_back(&r->pending, &p->pending);
    }
    loop_defer(r->loop, LOOP_NEXT, &r->take_roles);
    partition_check_role(p, state);
}

void partition_apply_metadata(struct partition *p, const struct image_partition *state)
{
    bool new_epoch = state->leader_epoch != p->leader_epoch;
    bool continues = p->role == PARTITION_LEADER && state->leader == p->leader &&
                     state->leader_epoch - 1 == p->leader_epoch &&
                     state->recovery != IMAGE_RECOVERING;

    p->leader = state->leader;
    p->leader_epoch = state->leader_epoch;
    p->partition_epoch = state->epoch;
    p->recovering = state->recovery == IMAGE_RECOVERING;
    p->was_mirrored = state->mirror != NULL;
    mirrored_follow(p, state);
    if (p->replicas->log_dirs.several) {
        follow_directory(p, state);
    }
    remote_follow(p, state);
    if (hidden_follow(p, state, new_epoch)) {
        notify_clients(p);
    }
    replica_status_update(p, state, new_epoch);
    if (p->log == NULL || store_is_offline(p->dir.store) ||
        !partition_keeps_log(p, state->leader == p->replicas->node_id, new_epoch)) {
        return;
    }
    if (p->was_mirrored) {
        partition_configure_log(p);
    }
    new_epoch |= p->role == PARTITION_PENDING;
    if (loop_is_spent(p->replicas->loop) && partition_may_wait(p) && !continues) {
        partition_defer_role(p, state, new_epoch);
        return;
    }
    loop_spend(p->replicas->loop, ROLE_UNITS);
    list_remove(&p->pending);
    if (state->leader == p->replicas->node_id) {
        partition_lead(p, state, new_epoch, continues);
    } else {
        partition_begin_to_follow(p, state, new_epoch);
    }
    if (state->leader >= 0 && state->leader != p->replicas->node_id) {
        fail_waits(p, KAFKA_NOT_LEADER_OR_FOLLOWER);
    }
    partition_check_role(p, state);
    if (new_epoch) {
        notify_watches(p);
    } else {
        notify_followers(p); /* the set of followers may have changed */
    }
    partition_report_damage(p, state);
    partition_resolve_backup(p, state);
    loop_defer(p->replicas->loop, LOOP_ADVANCE, &p->advance);
}

void partition_truncated(struct partition *p)
{
    /* Rule 6: a leader's high watermark never goes back. */
    check(p->role != PARTITION_LEADER || p->high_watermark <= log_end(p->log));
    log_move_truncated(p);
    if (p->was_mirrored) {
        partition_configure_log(p); /* compaction has waited for the cut */
    }
    p->high_watermark = min_i64(p->high_watermark, log_end(p->log));
    p->opened_end = min_i64(p->opened_end, log_end(p->log));
    loop_defer(p->replicas->loop, LOOP_ADVANCE, &p->advance);
}

void partition_fail(struct partition *p)
{
    leave_role(p, PARTITION_OFFLINE);
    list_remove(&p->pending);
    replica_status_fail(p);
    fetcher_unfollow(p);
    fail_waits(p, KAFKA_KAFKA_STORAGE_ERROR);
    notify_watches(p);
}

/* ---- client requests --------------------------------------------------------------------------*/

enum kafka_error partition_check_leader(const struct partition *p, int32_t client_epoch)
{
    if (client_epoch >= 0 && client_epoch != p->leader_epoch) {
        return client_epoch < p->leader_epoch ? KAFKA_FENCED_LEADER_EPOCH
                                              : KAFKA_UNKNOWN_LEADER_EPOCH;
    }
    if (p->log == NULL || (p->role == PARTITION_OFFLINE && p->leader == p->replicas->node_id)) {
        return KAFKA_KAFKA_STORAGE_ERROR;
    }
    bool serves = p->role == PARTITION_LEADER && p->topic->kind != TOPIC_KIND_RESTORING;
    return serves ? KAFKA_NONE : KAFKA_NOT_LEADER_OR_FOLLOWER;
}

enum kafka_error partition_check_replica(const struct partition *p, int32_t client_epoch)
{
    enum kafka_error error = partition_check_leader(p, client_epoch);
    bool serves = p->role == PARTITION_FOLLOWER && p->topic->kind != TOPIC_KIND_RESTORING;
    return error == KAFKA_NOT_LEADER_OR_FOLLOWER && serves ? KAFKA_NONE : error;
}

int64_t partition_stable_offset(const struct partition *p)
{
    int64_t start = min_i64(log_hidden_end(p->log), p->high_watermark);
    return max_i64(log_last_stable_offset(p->log, p->high_watermark), start);
}

int64_t partition_visible_end(const struct partition *p, bool committed)
{
    return committed ? log_decided_end(p->log, p->high_watermark) : p->high_watermark;
}

uint32_t partition_aborted_forgotten(const struct partition *p)
{
    return p->forgotten + log_aborted_forgotten(p->log);
}

bool partition_offsets_available(const struct partition *p, bool committed)
{
    return (p->role == PARTITION_FOLLOWER || p->high_watermark >= p->epoch_start) &&
           !(committed && log_is_searching_txns(p->log));
}

/* ---- watching ---------------------------------------------------------------------------------*/

void partition_watch_start(struct partition *p, struct partition_watch *watch)
{
    watch->partition = p;
    list_push_back(&p->watches, &watch->link);
}

void partition_watch_stop(struct partition_watch *watch)
{
    if (watch->partition != NULL) {
        watch->partition = NULL;
        list_remove(&watch->link);
    }
}
