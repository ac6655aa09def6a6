/* Proposes the changes of hidden records, and deletes the released records
 * (chronik/replica/hidden.h).
 *
 * Each proposal is derived from the metadata and the replica's wishes at the moment at which it is
 * sent. The controller's response is not used: a change of the metadata wakes the replica, and the
 * tick repeats a proposal that had no effect. A node has one request in flight. */
#include "hiding.h"

#include <chronik/meta/adoption.h>
#include <chronik/meta/features.h>
#include <chronik/meta/kept.h>
#include <chronik/meta/meta.h>
#include <chronik/replica/trusted_clock.h>
#include <chronik/storage/log_remote.h>
#include <errno.h>
#include <inttypes.h>

enum {
    HIDING_BATCH = 1000,       /* replicas in one turn, and in one request */
    HIDING_TICK_MAX = 2000,    /* replicas that one tick wakes */
    HIDING_SPANS = 4,          /* steps in one grace period */
    HIDING_RENEWAL_MS = 60000, /* a younger hold is not renewed */
    HIDING_TIMEOUT_S = 3,
    HIDING_IGNORED_S = 5, /* longer than a request that a failed controller leaves unanswered */
};

/* ---- the state --------------------------------------------------------------------------------*/

const struct image_hidden *hiding_metadata(const struct partition *p)
{
    return image_hidden_of(partition_metadata(p));
}

int64_t hiding_restorable_start(const struct partition *p)
{
    int64_t released = min_i64(hiding_metadata(p)->released, log_hidden_end(p->log));
    return max_i64(released, log_start_offset(p->log));
}

int64_t hiding_released(const struct hiding *h)
{
    const struct partition *p = h->partition;
    return max_i64(hiding_restorable_start(p), min_i64(h->release_to, log_hidden_end(p->log)));
}

static int64_t hiding_span_ms(struct partition *p)
{
    return max_i64(kept_records_ends_ms(p, 0) / HIDING_SPANS, 1);
}

/* A step that keeps its first time may have records from up to the end of its span. */
int64_t hiding_step_ends_ms(struct partition *p, const struct image_hidden *hidden, int32_t i)
{
    const struct stray_hold hold = { .target = hidden->holder, .renewed_ms = hidden->held_ms };
    int64_t since_ms = min_i64(hidden->since_ms[i], INT64_MAX / 4);
    if (hold.renewed_ms > 0 &&
        kept_hold_is_active(p->replicas, &hold, kept_records_ends_ms(p, 0))) {
        return GRACE_HELD;
    }
    if (image_level(meta_image(p->replicas->meta)) >= LEVEL_OF_KEPT_LIMIT) {
        int64_t span_ms = hiding_span_ms(p);
        since_ms += span_ms - 1 - since_ms % span_ms;
    }
    return kept_records_ends_ms(p, max_i64(since_ms, kept_hold_since_ms(p->replicas, &hold)));
}

bool hidden_is_held(struct partition *p)
{
    const struct image_hidden *hidden = hiding_metadata(p);
    return hidden->held_ms > 0 && hidden->n_steps > 0 &&
           hiding_step_ends_ms(p, hidden, 0) == GRACE_HELD;
}

bool hidden_may_be_outdated(const struct partition *p)
{
    return p->hiding != NULL && p->replicas->facts.has_quorum_elsewhere &&
           !replicas_hold_lease(p->replicas) &&
           log_visible_start(p->log) > log_start_offset(p->log);
}

bool hidden_is_moving(const struct partition *p)
{
    return p->hiding != NULL && p->hiding->move != HIDING_STAYS;
}

static struct hiding *hiding_of(struct partition *p)
{
    check(p->log != NULL);
    if (p->hiding == NULL) {
        struct hidden_logs *logs = &p->replicas->hidden_logs;
        p->hiding = mem_zalloc(sizeof *p->hiding);
        p->hiding->partition = p;
        p->hiding->store = log_store(p->log);
        list_init(&p->hiding->queue_link);
        list_push_back(&logs->all, &p->hiding->link);
        logs->n++;
    }
    return p->hiding;
}

void hidden_close(struct partition *p)
{
    struct hiding *h = p->hiding;
    if (h != NULL) {
        store_count_hidden(h->store, h->counted, (struct hidden_bytes){ 0 });
        list_remove(&h->link);
        list_remove(&h->queue_link);
        p->replicas->hidden_logs.n--;
        p->hiding = NULL;
        free(h);
    }
}

void hiding_wake(struct hiding *h)
{
    struct replicas *r = h->partition->replicas;
    list_remove(&h->queue_link);
    list_push_back(&r->hidden_logs.queue, &h->queue_link);
    loop_defer(r->loop, LOOP_ADVANCE, &r->hidden_logs.work);
}

/* ---- following the metadata -------------------------------------------------------------------*/

static void hiding_end_wishes(struct hiding *h, const struct image_hidden *hidden, bool new_epoch)
{
    int64_t end = log_hidden_end(h->partition->log);
    if (new_epoch || (h->move == HIDING_HIDES && end >= h->move_to) ||
        (h->move == HIDING_SHOWS && end <= max_i64(h->move_to, hidden->released))) {
        h->move = HIDING_STAYS;
    }
    if (new_epoch || hidden->released >= h->release_to || hidden_end(hidden) < h->release_to) {
        h->release_to = 0;
    }
    if (new_epoch || hidden->n_steps == 0 || hidden->held_ms >= h->hold.renewed_ms) {
        h->hold = (struct stray_hold){ 0 };
    }
}

/* Returns true if the log has hidden records, or if its leader has to lower the recorded end. */
static bool hiding_has_records(const struct partition *p, const struct image_hidden *hidden)
{
    return hidden->n_steps > 0 || hidden->released > log_start_offset(p->log);
}

bool hidden_follow(struct partition *p, const struct image_partition *state, bool new_epoch)
{
    const struct image_hidden *hidden = image_hidden_of(state);
    if (p->log == NULL) {
        return false;
    }
    int64_t before = log_hidden_end(p->log);
    log_hide(p->log, hidden_end(hidden), hidden->epoch);
    if (p->hiding != NULL || hiding_has_records(p, hidden)) {
        hiding_end_wishes(hiding_of(p), hidden, new_epoch);
        hiding_wake(p->hiding);
    }
    return log_hidden_end(p->log) != before;
}

/* ---- deciding ---------------------------------------------------------------------------------*/

/* A topic that is being restored needs the records in the bucket until its copy is complete. */
static bool hiding_may_delete(const struct partition *p)
{
    return p->topic->kind != TOPIC_KIND_RESTORING && replicas_may_delete(p->replicas);
}

static void hiding_release_due(struct partition *p, struct image_hidden *hidden)
{
    const struct replicas *r = p->replicas;
    while (hidden->n_steps > 0 && r->trusted_clock != NULL && hiding_may_delete(p) &&
           hiding_step_ends_ms(p, hidden, 0) <= trusted_clock_ms(r->trusted_clock)) {
        hidden_release(hidden, hidden->ends[0]);
    }
}

static void hiding_move(const struct hiding *h, struct image_hidden *hidden)
{
    struct partition *p = h->partition;
    hidden_lower(hidden, log_hidden_end(p->log)); /* rule H3 */
    for (int32_t i = 0; i < hidden->n_steps; i++) {
        if (hidden->since_ms[i] == 0) {
            hidden->since_ms[i] = kept_now_ms(p->replicas);
        }
    }
    if (h->move == HIDING_SHOWS) {
        hidden_lower(hidden, max_i64(h->move_to, hidden->released)); /* rule H4 */
    } else if (h->move == HIDING_HIDES) {
        check(h->move_to <= p->high_watermark); /* rule H1 */
        hidden_raise(hidden, h->move_to, h->move_ms, hiding_span_ms(p), kept_fresh_ms(p->replicas));
    }
    hidden_release(hidden, log_start_offset(p->log));
}

/* Returns false if the metadata needs no change. */
static bool hiding_decide(const struct hiding *h, struct image_hidden *ret_next)
{
    struct partition *p = h->partition;
    const struct image_hidden *now = hiding_metadata(p);
    *ret_next = *now;
    if (p->role == PARTITION_LEADER) {
        hiding_move(h, ret_next);
    }
    if (h->hold.renewed_ms > 0 && ret_next->n_steps > 0) {
        ret_next->holder = h->hold.target;
        ret_next->held_ms = h->hold.renewed_ms;
    } else if (h->release_to > ret_next->released && hidden_is_held(p)) {
        ret_next->held_ms = 0; /* or else each further release would make the writes wait */
    }
    hidden_release(ret_next, h->release_to);
    if (p->role == PARTITION_LEADER) {
        hiding_release_due(p, ret_next);
    }
    if (hidden_equal(ret_next, now)) {
        return false;
    }
    ret_next->version++;
    if (p->role == PARTITION_LEADER) {
        ret_next->epoch = p->leader_epoch;
    }
    check(hidden_is_valid(ret_next));
    check(p->role == PARTITION_LEADER || hidden_end(ret_next) == hidden_end(now)); /* rule H1 */
    return true;
}

/* ---- working ----------------------------------------------------------------------------------*/

/* A disk that has refused appends regains a little room when its unwritten records are written. */
static bool hiding_disk_is_full(struct store *store)
{
    struct store_space space;
    store_space(store, &space);
    uint64_t slack = min_u64(MIB(64), space.total / 50);
    return store_is_full(store) || (space.total > 0 && space.available < space.reserved + slack);
}

/* Any other replica could lead next, and show records that this leader has deleted by itself. */
static bool hiding_is_alone(const struct partition *p)
{
    return p->isr.n_followers == 0;
}

/* Notes whether a pending change goes on waiting, with a lease and without any new metadata. */
static void hiding_note_wait(struct hiding *h, bool has_change)
{
    const struct replicas *r = h->partition->replicas;
    uint64_t index = image_index(meta_image(r->meta));
    if (!has_change || !replicas_hold_lease(r)) {
        h->ignored.since_ns = 0;
    } else if (h->ignored.since_ns == 0 || h->ignored.index != index) {
        h->ignored.since_ns = loop_now_ns(r->loop);
        h->ignored.index = index;
    }
}

/* Returns true if the controller goes on renewing the lease, but commits nothing. The disks of the
 * voters are then probably full too. A lease ends at most a session after its request, so its end
 * proves that the controller has answered a request from after the wait. */
static bool hiding_is_ignored(const struct hiding *h)
{
    const struct replicas *r = h->partition->replicas;
    uint64_t due_ns = h->ignored.since_ns + HIDING_IGNORED_S * NS_PER_S;
    struct config_layers config = config_layers_of(meta_image(r->meta), r->node_id, r->file);
    uint64_t session_ns = ms_to_ns(config_number(&config, SETTING_BROKER_SESSION_TIMEOUT_MS));
    return h->ignored.since_ns > 0 && h->ignored.index == image_index(meta_image(r->meta)) &&
           loop_now_ns(r->loop) >= due_ns && r->lease_until_ns >= due_ns + session_ns;
}

/* Returns the log start that the replica may move to now. Full disks may keep the metadata from
 * changing, so a leader may carry out its own wishes, unless an undo is under way (rule H6). A
 * follower on a full disk takes no response while its appends wait for this very space, so it
 * cannot wait for its leader's log start. The start of a remote range moves later, when an undo may
 * have begun, so tiered partitions take neither shortcut. */
static int64_t hiding_deletable_end(const struct hiding *h)
{
    struct partition *p = h->partition;
    bool is_urgent = remote_range(p->remote) == NULL && hiding_disk_is_full(h->store);
    if (p->role != PARTITION_LEADER) {
        bool may_go_ahead = p->role == PARTITION_FOLLOWER && p->following.discard.op == NULL;
        return is_urgent && may_go_ahead ? min_i64(hiding_restorable_start(p), p->high_watermark)
                                         : 0;
    }
    if (!is_urgent || h->move == HIDING_SHOWS || !(hiding_is_alone(p) || hiding_is_ignored(h))) {
        return hiding_restorable_start(p);
    }
    bool skips_grace = h->move == HIDING_HIDES && hiding_is_ignored(h) && !hidden_is_held(p);
    return skips_grace ? h->move_to : hiding_released(h);
}

static void hiding_delete_released(const struct hiding *h)
{
    struct partition *p = h->partition;
    int64_t start = hiding_deletable_end(h);
    if (start <= log_start_offset(p->log) || start > p->high_watermark || !hiding_may_delete(p)) {
        return;
    }
    check(start <= log_visible_start(p->log) || hiding_is_ignored(h)); /* rules H4 and H6 */
    uint32_t left_out;
    if (start > log_visible_start(p->log) &&
        diag_allow(&p->replicas->hidden_logs.releases, loop_now_ns(p->replicas->loop),
                   10 * NS_PER_S, &left_out)) {
        diag_warn(p->replicas->diag, DIAG_STORE,
                  "the disk is full and the metadata cannot be changed, so records are deleted "
                  "without a grace period topic=%s partition=%" PRId32 " to=%" PRId64
                  " not_shown=%" PRIu32,
                  p->topic->name, p->index, start - 1, left_out);
    }
    if (p->role == PARTITION_LEADER) {
        partition_delete_records(p, start);
    } else {
        log_move_start(p->log, start, NULL, NULL);
    }
}

static void hiding_count(struct hiding *h)
{
    struct partition *p = h->partition;
    struct hidden_bytes bytes = { .all = log_hidden_size(p->log) };
    uint64_t released = log_size_below(p->log, hiding_released(h));
    bytes.unheld = hidden_is_held(p) ? min_u64(released, bytes.all) : bytes.all;
    check(h->store == log_store(p->log));
    store_count_hidden(h->store, h->counted, bytes);
    h->counted = bytes;
    if (released == 0) {
        h->stuck_ns = 0;
    } else if (h->stuck_ns == 0 || h->stuck_start != log_local_start(p->log)) {
        h->stuck_start = log_local_start(p->log);
        h->stuck_ns = loop_now_ns(p->replicas->loop);
    }
}

static void hiding_answered(void *arg, enum kafka_error error, const void *response)
{
    struct hidden_logs *logs = arg;
    (void)error, (void)response;
    logs->request = NULL;
    while (!list_empty(&logs->waiting)) {
        hiding_wake(container_of(list_first(&logs->waiting), struct hiding, queue_link));
    }
}

static void hiding_work(struct loop_task *task)
{
    struct replicas *r = container_of(task, struct replicas, hidden_logs.work);
    struct hidden_logs *logs = &r->hidden_logs;
    struct meta_set_hidden_request request = { 0 };
    struct arena arena = { 0 };
    size_t n_max = min_u64(logs->n, HIDING_BATCH);
    request.changes = arena_zalloc_array(&arena, n_max, sizeof *request.changes);
    for (size_t n = 0; n < n_max && !list_empty(&logs->queue); n++) {
        struct hiding *h = container_of(list_pop_front(&logs->queue), struct hiding, queue_link);
        struct partition *p = h->partition;
        struct image_hidden next;
        hiding_delete_released(h);
        hiding_count(h);
        bool has_change = hiding_decide(h, &next);
        hiding_note_wait(h, has_change);
        if (!has_change) {
            if (h->move == HIDING_STAYS && !hiding_has_records(p, &next)) {
                hidden_close(p);
            }
        } else if (logs->request != NULL) {
            list_push_back(&logs->waiting, &h->queue_link);
        } else {
            struct meta_set_hidden_request_change *change = &request.changes[request.n_changes++];
            const struct image_hidden *sent = arena_dup(&arena, &next, sizeof next);
            change->topic_id = p->topic->id;
            change->partition = p->index;
            change->leader_epoch = p->leader_epoch;
            HIDDEN_EXPORT(change, sent);
        }
        if (!loop_spend(r->loop, 1)) {
            break;
        }
    }
    if (request.n_changes > 0) {
        uint64_t deadline_ns = loop_now_ns(r->loop) + HIDING_TIMEOUT_S * NS_PER_S;
        logs->request = meta_set_hidden(r->meta, &request, deadline_ns, hiding_answered, logs);
    }
    if (!list_empty(&logs->queue)) {
        loop_defer(r->loop, LOOP_NEXT, task);
    }
    arena_release(&arena);
}

void hidden_logs_tick(struct replicas *r)
{
    struct hidden_logs *logs = &r->hidden_logs;
    for (size_t n = min_u64(logs->n, HIDING_TICK_MAX); n > 0; n--) {
        struct hiding *h = container_of(list_pop_front(&logs->all), struct hiding, link);
        list_push_back(&logs->all, &h->link);
        hiding_wake(h);
    }
}

void hidden_logs_each(const struct replicas *r, void (*visit)(void *arg, const struct partition *p),
                      void *arg)
{
    list_each (it, &r->hidden_logs.all) {
        const struct partition *p = container_of(it, struct hiding, link)->partition;
        if (hiding_restorable_start(p) < log_visible_start(p->log)) {
            visit(arg, p);
        }
    }
}

void hidden_logs_init(struct replicas *r)
{
    list_init(&r->hidden_logs.all);
    list_init(&r->hidden_logs.queue);
    list_init(&r->hidden_logs.waiting);
    loop_task_init(&r->hidden_logs.work, hiding_work);
}

void hidden_logs_release(struct replicas *r)
{
    struct hidden_logs *logs = &r->hidden_logs;
    check(logs->n == 0);
    loop_task_cancel(&logs->work);
    if (logs->request != NULL) {
        meta_cancel(r->meta, logs->request);
        logs->request = NULL;
    }
}

/* ---- wishes -----------------------------------------------------------------------------------*/

bool hidden_hide(struct partition *p, int64_t offset, int64_t since_ms)
{
    bool has_no_grace = kept_records_ends_ms(p, 0) == 0;
    bool is_urgent = hiding_disk_is_full(log_store(p->log)) && !partition_needs_bucket(p);
    bool deletes = hiding_is_alone(p) ? has_no_grace || is_urgent
                                      : has_no_grace && hiding_metadata(p)->n_steps == 0;
    if (deletes && !hidden_is_held(p)) {
        return false;
    }
    offset = min_i64(offset, p->high_watermark); /* a new leader's may lag behind the bucket */
    if (p->role == PARTITION_LEADER && offset > log_visible_start(p->log)) {
        struct hiding *h = hiding_of(p);
        h->move_to = h->move == HIDING_HIDES ? max_i64(h->move_to, offset) : offset;
        h->move_ms = max_i64(h->move_ms, since_ms);
        h->move = HIDING_HIDES;
        hiding_wake(h);
    }
    return true;
}

bool hidden_trim(struct partition *p, int64_t offset)
{
    bool is_hidden = hidden_hide(p, offset, kept_now_ms(p->replicas));
    if (is_hidden && p->hiding != NULL && p->hiding->move_to == offset) {
        p->hiding->trimmed_to = offset;
    }
    return is_hidden;
}

int hidden_show(struct partition *p, int64_t start, int64_t end)
{
    if (p->role != PARTITION_LEADER) {
        return -EPERM;
    }
    int64_t visible_start = log_visible_start(p->log);
    if (visible_start > end || (hidden_is_moving(p) && p->hiding->move == HIDING_HIDES)) {
        return -ESTALE;
    }
    if (visible_start <= max_i64(start, hiding_restorable_start(p))) {
        return 0;
    }
    struct hiding *h = hiding_of(p);
    if (h->move != HIDING_SHOWS || h->move_to != start) {
        h->move = HIDING_SHOWS;
        h->move_to = start;
        hiding_wake(h);
    }
    return -EINPROGRESS;
}

bool hidden_drop(struct partition *p, int64_t end)
{
    const struct image_hidden *hidden = hiding_metadata(p);
    end = min_i64(end, hidden_end(hidden));
    if (hidden->released < end && p->log != NULL && hiding_of(p)->release_to < end) {
        p->hiding->release_to = end;
        hiding_wake(p->hiding);
    }
    return hidden->released >= end;
}

/* The metadata has one hold, so two restores share a hold without a target. Another restore's young
 * hold counts too, or two restores could displace each other for ever. */
bool hidden_hold(struct partition *p, const struct uuid *target)
{
    const struct image_hidden *hidden = hiding_metadata(p);
    int64_t now_ms = kept_now_ms(p->replicas);
    bool is_held = hidden_is_held(p) && now_ms - hidden->held_ms < HIDING_RENEWAL_MS;
    bool is_shared =
        hidden_is_held(p) && !uuid_is_zero(&hidden->holder) && !uuid_equal(&hidden->holder, target);
    if (hidden->n_steps > 0 && p->log != NULL && (!is_held || is_shared) &&
        hiding_of(p)->hold.renewed_ms == 0) {
        p->hiding->hold = (struct stray_hold){ .target = is_shared ? UUID_ZERO : *target,
                                               .renewed_ms = max_i64(now_ms, hidden->held_ms + 1) };
        hiding_wake(p->hiding);
    }
    return is_held;
}
