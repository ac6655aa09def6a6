/* Fetchers: a follower's streams to its leaders.
 *
 * A partition joins the stream to its leader, and sends one fetch with its position. From then on
 * the leader pushes records, and the fetcher reports the durable end. A partition that is far
 * behind moves to a second, paced stream. After an error it fetches again shortly, with the
 * current metadata. fetcher_receive.c handles the responses. */
#include "fetcher_internal.h"

#include <chronik/base/budget.h>
#include <chronik/meta/impairment.h>
#include <chronik/meta/meta.h>
#include <chronik/replica/fetcher_check.h>
#include <chronik/replica/progress.h>
#include <chronik/wire/codec.h>
#include <errno.h>

/* The part of a throttle's wait that is not reported. A leader paces itself, so the full wait would
 * add a round trip to each chunk. */
enum { THROTTLE_SLACK_MS = 250 };

static void fetcher_report(struct partition *p);

static void fetcher_retry(struct partition *p)
{
    if (list_empty(&p->following.held)) {
        fetcher_request(p);
    } else {
        fetcher_take_held(p);
    }
}

/* A partition that waits for room reports nevertheless, or its leader would suspect the link. */
static void following_retry(struct timer *timer)
{
    struct partition *p = container_of(timer, struct partition, following.retry);
    fetcher_retry(p);
    fetcher_report(p);
}

void following_init(struct following *following, struct loop *loop)
{
    *following =
        (struct following){ .leader_high_watermark = -1, .reported_durable = -1, .same_end = -1 };
    list_init(&following->link);
    list_init(&following->to_request);
    list_init(&following->progress);
    list_init(&following->held);
    timer_init(&following->retry, loop, following_retry);
}

static void following_move(struct following *following, struct list *to)
{
    list_remove(&following->link);
    list_push_back(to, &following->link);
}

/* ---- sending ----------------------------------------------------------------------------------*/

static void fetcher_defer(struct fetcher *fetcher)
{
    loop_defer(fetcher->replicas->loop, LOOP_FLUSH, &fetcher->task);
}

static void fetcher_wake(struct timer *timer)
{
    fetcher_defer(container_of(timer, struct fetcher, wake));
}

static void fetcher_resume(struct loop_task *task)
{
    fetcher_defer(container_of(task, struct fetcher, resume));
}

void fetcher_request_later(struct partition *p, unsigned ms)
{
    struct fetcher *fetcher = p->following.fetcher;
    p->following.streaming = false;
    fetcher_drop_held(p);
    timer_set_in(&p->following.retry, ms * NS_PER_MS);
    if (p->following.no_room) {
        following_move(&p->following, &fetcher->without_room);
    }
}

void fetcher_await_room(struct partition *p)
{
    check(p->following.streaming && !list_empty(&p->following.held));
    p->following.no_room = true;
    following_move(&p->following, &p->following.fetcher->without_room);
    if (!timer_is_set(&p->following.retry)) {
        timer_set_in(&p->following.retry, REPAIR_MS * NS_PER_MS);
    }
}

void fetcher_request(struct partition *p)
{
    struct fetcher *fetcher = p->following.fetcher;
    p->following.streaming = false;
    timer_cancel(&p->following.retry);
    p->following.no_room = p->following.was_current = p->following.may_trail = false;
    fetcher_drop_held(p);
    list_remove(&p->following.progress);
    if (fetcher == NULL || p->following.truncation != NULL || p->following.discard.op != NULL) {
        return;
    }
    log_read_backup_cancel(&p->following.backup);
    if (log_is_truncating(p->log)) { /* begun before the replica was removed and assigned back */
        fetcher_request_later(p, REPAIR_MS);
    } else if (list_empty(&p->following.to_request)) {
        list_push_back(&fetcher->to_request, &p->following.to_request);
        fetcher_defer(fetcher);
    }
}

static void fetcher_send(struct fetcher *fetcher, enum feed_frame kind, const struct wire_struct *s,
                         int16_t version, const void *message)
{
    const struct replicas *r = fetcher->replicas;
    struct chain frame = { 0 };
    uint8_t first = (uint8_t)kind;
    chain_put(&frame, &first, 1);
    wire_encode(s, version, true, message, &frame);
    r->transport->send(r->transport_arg, fetcher->leader, fetcher->kind, &frame);
}

static int64_t broker_epoch(const struct replicas *r)
{
    const struct image_broker *self = replicas_self(r);
    return self ? self->epoch : -1;
}

static size_t fetcher_count(const struct list *list, size_t max)
{
    size_t n = 0;
    for (const struct list *it = list->next; it != list && n < max; it = it->next) {
        n++;
    }
    return n;
}

uint64_t fetcher_max_bytes(const struct partition *p)
{
    return min_u64((uint64_t)p->replicas->fetch_max_bytes, store_append_max(log_store(p->log)));
}

/* Names at most `max` partitions. Those that have left come first, since they may have joined
 * again. */
static void fetcher_send_fetch(struct fetcher *fetcher, size_t max)
{
    const struct replicas *r = fetcher->replicas;
    struct fetch_request request = fetch_request_default;
    size_t n_forgotten = min_u64(fetcher->n_forgotten, max);
    size_t n = fetcher_count(&fetcher->to_request, max - n_forgotten);

    if (n == 0 && n_forgotten == 0) {
        return;
    }
    struct fetch_request_forgotten_topic *forgotten =
        mem_zalloc_array(n_forgotten, sizeof *forgotten);
    for (size_t i = 0; i < n_forgotten; i++) {
        struct forgotten_partition *from = &fetcher->forgotten[--fetcher->n_forgotten];
        forgotten[i] = fetch_request_forgotten_topic_default;
        forgotten[i].topic_id = from->topic_id;
        forgotten[i].partitions = &from->index;
        forgotten[i].n_partitions = 1;
    }
    struct fetch_request_topic *topics = mem_zalloc_array(n, sizeof *topics);
    struct fetch_request_partition *partitions = mem_zalloc_array(n, sizeof *partitions);
    fetcher->n_fetches++;
    for (size_t i = 0; i < n; i++) {
        struct list *it = list_pop_front(&fetcher->to_request);
        struct partition *p = container_of(it, struct partition, following.to_request);
        const struct following *f = &p->following;
        bool is_same = f->same_end == log_end(p->log) && f->same_for == p->leader_epoch;
        partitions[i] = fetch_request_partition_default;
        partitions[i].partition_index = p->index;
        partitions[i].current_leader_epoch = p->leader_epoch;
        partitions[i].fetch_offset = log_end(p->log);
        partitions[i].last_fetched_epoch = is_same ? f->same_epoch : log_last_epoch(p->log);
        partitions[i].log_start_offset = log_local_start(p->log);
        p->following.is_probing = store_writable(log_store(p->log)) == -ENOSPC;
        partitions[i].partition_max_bytes = f->is_probing ? 1 : (int32_t)fetcher_max_bytes(p);
        /* Every fetch is followed at once by a report of the durable end. */
        p->following.streaming = true;
        p->following.requested_in = fetcher->n_fetches;
        following_move(&p->following, &fetcher->partitions);
        list_push_back(&fetcher->progress, &p->following.progress);
        topics[i] = fetch_request_topic_default;
        topics[i].topic_id = p->topic->id;
        topics[i].partitions = &partitions[i];
        topics[i].n_partitions = 1;
    }
    request.replica_state.replica_id = r->node_id;
    request.replica_state.replica_epoch = broker_epoch(r);
    request.session_epoch = (int32_t)fetcher->n_fetches;
    request.max_wait_ms = r->fetch_wait_max_ms;
    request.max_bytes = (int32_t)min_u64((uint64_t)r->fetch_response_max_bytes,
                                         budget_bytes(r->memory_bytes, BUDGET_FETCHERS) / 2);
    request.topics = topics;
    request.n_topics = (int32_t)n;
    request.forgotten_topics = forgotten;
    request.n_forgotten_topics = (int32_t)n_forgotten;
    fetcher_send(fetcher, FEED_FETCH, wire_fetch.request, FEED_VERSION, &request);
    free(forgotten);
    free(topics);
    free(partitions);
}

/* A new log start is reported only once it is durable. */
static int64_t durable_start(const struct partition *p)
{
    return log_start_is_durable(p->log) ? log_local_start(p->log) : p->following.reported_start;
}

static int32_t fetcher_throttle_wait_ms(const struct fetcher *fetcher)
{
    uint64_t from_ns = loop_now_ns(fetcher->replicas->loop) + THROTTLE_SLACK_MS * NS_PER_MS;
    uint64_t wait_ns = max_u64(fetcher->throttled_until_ns, from_ns) - from_ns;
    return (int32_t)min_u64(wait_ns / NS_PER_MS, INT32_MAX);
}

static void fetcher_send_throttle(struct fetcher *fetcher)
{
    struct replica_progress_request request = replica_progress_request_default;
    request.broker_epoch = broker_epoch(fetcher->replicas);
    request.throttle_rate = (int64_t)fetcher->replicas->throttles.received.rate;
    request.throttle_wait_ms = fetcher_throttle_wait_ms(fetcher);
    fetcher->reports_throttle = false;
    fetcher_send(fetcher, FEED_PROGRESS, replica_replica_progress.request, 0, &request);
}

static void fetcher_send_progress(struct fetcher *fetcher)
{
    struct replica_progress_request request = replica_progress_request_default;
    size_t n = fetcher_count(&fetcher->progress, SIZE_MAX);
    const struct topic_replicas *previous = NULL;
    struct list *it;

    if (n == 0) {
        return;
    }
    struct replica_progress_request_topic *topics = mem_zalloc_array(n, sizeof *topics);
    struct replica_progress_request_partition *partitions = mem_zalloc_array(n, sizeof *partitions);
    for (size_t i = 0; (it = list_pop_front(&fetcher->progress)) != NULL; i++) {
        struct partition *p = container_of(it, struct partition, following.progress);
        p->following.reported_durable = log_durable_end(p->log);
        p->following.reported_start = durable_start(p);
        p->following.reported_recalled = remote_recalled_version(p->remote);
        check(p->role == PARTITION_FOLLOWER); /* rule 7 */
        partitions[i] = (struct replica_progress_request_partition){
            .partition = p->index,
            .leader_epoch = p->leader_epoch,
            .log_start = p->following.reported_start,
            .end = log_end(p->log),
            .durable_end = p->following.reported_durable,
            .recalled = p->following.reported_recalled,
            .suspect = p->remote != NULL ? remote_take_suspect(p->remote) : 0,
        };
        if (p->topic != previous) {
            topics[request.n_topics++] = (struct replica_progress_request_topic){
                .topic_id = p->topic->id,
                .partitions = &partitions[i],
            };
        }
        topics[request.n_topics - 1].n_partitions++;
        previous = p->topic;
    }
    request.broker_epoch = broker_epoch(fetcher->replicas);
    request.throttle_rate = (int64_t)fetcher->replicas->throttles.received.rate;
    request.topics = topics;
    fetcher_send(fetcher, FEED_PROGRESS, replica_replica_progress.request, 0, &request);
    free(topics);
    free(partitions);
}

static bool fetcher_has_to_fetch(const struct fetcher *fetcher)
{
    return fetcher->n_forgotten > 0 || !list_empty(&fetcher->to_request) ||
           !list_empty(&fetcher->stale);
}

static void fetcher_fetch_some(struct fetcher *fetcher)
{
    size_t max = feed_partitions_max(fetcher->replicas);
    for (size_t i = 0; i < max && !list_empty(&fetcher->stale); i++) {
        struct partition *p =
            container_of(list_first(&fetcher->stale), struct partition, following.link);
        following_move(&p->following, &fetcher->partitions);
        fetcher_request(p);
    }
    fetcher_send_fetch(fetcher, max);
    if (fetcher_has_to_fetch(fetcher)) {
        loop_defer(fetcher->replicas->loop, LOOP_NEXT, &fetcher->resume);
    }
}

/* The leader sends only a limited amount before progress is reported: a late report slows
 * it down. */
static void fetcher_flush(struct loop_task *task)
{
    struct fetcher *fetcher = container_of(task, struct fetcher, task);
    if (!fetcher->open) {
        return;
    }
    if (fetcher->reports_throttle) { /* before a fetch, which the leader serves at once */
        fetcher_send_throttle(fetcher);
    }
    if (fetcher_has_to_fetch(fetcher) && list_empty(&fetcher->resume.link)) {
        fetcher_fetch_some(fetcher);
    }
    bool is_throttled = fetcher->has_older_leader && fetcher->kind == FETCHER_CATCH_UP;
    uint64_t until_ns =
        max_u64(fetcher->paced_until_ns, is_throttled ? fetcher->throttled_until_ns : 0);
    if (loop_now_ns(fetcher->replicas->loop) >= until_ns) {
        fetcher_send_progress(fetcher);
    } else if (!list_empty(&fetcher->progress)) {
        timer_set_at(&fetcher->wake, until_ns);
    }
}

/* ---- following and leaving --------------------------------------------------------------------*/

static struct fetcher *fetcher_find(const struct replicas *r, int32_t leader,
                                    enum fetcher_kind kind)
{
    list_each (it, &r->fetchers) {
        struct fetcher *fetcher = container_of(it, struct fetcher, link);
        if (fetcher->leader == leader && fetcher->kind == kind) {
            return fetcher;
        }
    }
    return NULL;
}

static struct fetcher *fetcher_get(struct replicas *r, int32_t leader, enum fetcher_kind kind)
{
    struct fetcher *fetcher = fetcher_find(r, leader, kind);
    if (fetcher != NULL) {
        return fetcher;
    }
    fetcher = mem_zalloc(sizeof *fetcher);
    fetcher->replicas = r;
    fetcher->leader = leader;
    fetcher->kind = kind;
    list_init(&fetcher->stale);
    list_init(&fetcher->without_room);
    list_init(&fetcher->partitions);
    list_init(&fetcher->to_request);
    list_init(&fetcher->progress);
    loop_task_init(&fetcher->task, fetcher_flush);
    loop_task_init(&fetcher->resume, fetcher_resume);
    timer_init(&fetcher->wake, r->loop, fetcher_wake);
    list_push_back(&r->fetchers, &fetcher->link);
    r->transport->want(r->transport_arg, leader, kind, true);
    return fetcher;
}

static void fetcher_join(struct fetcher *fetcher, struct partition *p)
{
    p->following.fetcher = fetcher;
    p->following.behind_bytes = 0;
    p->following.seen_end = -1;
    list_push_back(&fetcher->partitions, &p->following.link);
    fetcher_request(p);
}

/* Removes the partition from its stream, on the leader too. */
static void fetcher_leave(struct partition *p)
{
    fetcher_cancel_truncation(p);
    struct fetcher *fetcher = p->following.fetcher;
    list_remove(&p->following.link);
    list_remove(&p->following.to_request);
    list_remove(&p->following.progress);
    timer_cancel(&p->following.retry);
    p->following.fetcher = NULL;
    p->following.streaming = false;
    log_read_backup_cancel(&p->following.backup);
    fetcher_drop_held(p);
    if (fetcher->open) {
        fetcher->forgotten = mem_grow(fetcher->forgotten, &fetcher->cap_forgotten,
                                      fetcher->n_forgotten + 1, sizeof *fetcher->forgotten);
        fetcher->forgotten[fetcher->n_forgotten++] =
            (struct forgotten_partition){ p->topic->id, p->index };
        fetcher_defer(fetcher);
    }
}

void fetcher_follow(struct partition *p)
{
    struct replicas *r = p->replicas;
    if (p->following.fetcher != NULL) {
        fetcher_leave(p);
    }
    if (r->transport != NULL && p->log != NULL) {
        fetcher_join(fetcher_get(r, p->leader, FETCHER_HOT), p);
    }
}

void fetcher_unfollow(struct partition *p)
{
    if (p->following.fetcher != NULL) {
        fetcher_leave(p);
    }
}

static void fetcher_report(struct partition *p)
{
    if (p->following.streaming && list_empty(&p->following.progress)) {
        list_push_back(&p->following.fetcher->progress, &p->following.progress);
        fetcher_defer(p->following.fetcher);
    }
}

void fetcher_durable_moved(struct partition *p)
{
    bool moved = log_durable_end(p->log) != p->following.reported_durable ||
                 durable_start(p) != p->following.reported_start ||
                 remote_recalled_version(p->remote) != p->following.reported_recalled ||
                 remote_has_suspect(p->remote);
    if (moved) {
        fetcher_report(p);
    }
}

/* Skips the partitions whose disk is still full: those retry on their own timers. A partition that
 * got some room and needs more goes behind those that got none. Returns true if any got room. */
static bool fetcher_resume_waiting(struct fetcher *fetcher)
{
    uint64_t before = fetcher->replicas->replicated_in;
    struct list waiting, served;
    list_init(&waiting);
    list_init(&served);
    list_splice_back(&waiting, &fetcher->without_room);
    while (!list_empty(&waiting)) {
        struct partition *p = container_of(list_first(&waiting), struct partition, following.link);
        struct following *f = &p->following;
        bool is_full = f->no_room && store_writable(log_store(p->log)) == -ENOSPC;
        int64_t end = f->no_room ? log_end(p->log) : 0;
        following_move(f, is_full ? &fetcher->without_room : &fetcher->partitions);
        if (f->no_room && !is_full) {
            fetcher_retry(p);
        }
        if (f->no_room && f->fetcher == fetcher && log_end(p->log) > end) {
            following_move(f, &served);
        }
    }
    list_splice_back(&fetcher->without_room, &served);
    return fetcher->replicas->replicated_in > before;
}

/* The first stream that gets room goes to the back, so that the leaders take turns. */
void fetchers_resume(struct replicas *r)
{
    struct list *first_served = NULL;
    list_each (it, &r->fetchers) {
        bool is_served = fetcher_resume_waiting(container_of(it, struct fetcher, link));
        first_served = first_served == NULL && is_served ? it : first_served;
    }
    if (first_served != NULL) {
        list_remove(first_served);
        list_push_back(&r->fetchers, first_served);
    }
}

void fetchers_release(struct replicas *r)
{
    struct list *it;
    while ((it = list_pop_front(&r->fetchers)) != NULL) {
        struct fetcher *fetcher = container_of(it, struct fetcher, link);
        check(list_empty(&fetcher->partitions) && list_empty(&fetcher->stale) &&
              list_empty(&fetcher->without_room));
        loop_task_cancel(&fetcher->resume);
        loop_task_cancel(&fetcher->task);
        timer_cancel(&fetcher->wake);
        free(fetcher->forgotten);
        free(fetcher);
    }
}

void fetchers_throttle_changed(struct replicas *r)
{
    list_each (it, &r->fetchers) {
        struct fetcher *fetcher = container_of(it, struct fetcher, link);
        fetcher->throttled_until_ns = 0;
        fetcher->reports_throttle = true;
        fetcher_defer(fetcher);
    }
}

static bool fetcher_is_writing(const struct fetcher *fetcher)
{
    list_each (it, &fetcher->partitions) {
        const struct log *log = container_of(it, struct partition, following.link)->log;
        if (log_durable_end(log) < log_end(log)) {
            return true;
        }
    }
    return false;
}

void fetcher_confirm_delay(struct replicas *r, int32_t leader, bool is_receiving)
{
    struct fetcher *fetcher = fetcher_find(r, leader, FETCHER_HOT);
    if (fetcher != NULL && (is_receiving || fetcher_is_writing(fetcher))) {
        fetcher->reports_throttle = true;
        fetcher_defer(fetcher);
    }
}

/* The stream waits until the throttle has covered all that the node has received so far, from any
 * leader. So the leaders take turns, and share the rate. */
static void fetcher_charge(struct fetcher *fetcher, uint64_t bytes)
{
    struct replicas *r = fetcher->replicas;
    throttle_charge(&r->throttles.received, loop_now_ns(r->loop), bytes);
    fetcher->throttled_until_ns = r->throttles.received.until_ns;
    if (fetcher_throttle_wait_ms(fetcher) > 0) {
        fetcher->reports_throttle = true;
        fetcher_defer(fetcher);
    }
}

static bool fetcher_is_on_slow_node(const struct replicas *r)
{
    const struct image_broker *self = replicas_self(r);
    return self != NULL && impairment_is_slowness((enum impairment)self->impairment);
}

/* An in-sync replica has all committed records, so it never moves. Neither does a replica that has
 * fallen behind while its node was set aside as slow: producers may wait for it (trailing.h). */
void fetcher_choose_stream(struct partition *p, size_t bytes, int64_t records)
{
    struct replicas *r = p->replicas;
    struct fetcher *fetcher = p->following.fetcher;
    bool behind = log_end(p->log) < p->following.leader_high_watermark;

    p->following.behind_bytes = behind ? p->following.behind_bytes + bytes : 0;
    p->following.was_current |= !behind;
    p->following.may_trail = behind && (p->following.may_trail ||
                                        (p->following.was_current && fetcher_is_on_slow_node(r)));
    bool is_far_behind = 2 * p->following.behind_bytes >= 3 * fetcher_max_bytes(p);
    if (fetcher->kind == FETCHER_CATCH_UP) {
        const struct copy_piece piece = { bytes, records, p->following.leader_high_watermark,
                                          &p->following.seen_end };
        throttle_pace_copy(&fetcher->paced_until_ns, p, &piece);
        if (fetcher->has_older_leader && throttle_limits_follower(p)) {
            fetcher_charge(fetcher, bytes);
        }
    }
    if (fetcher->kind == FETCHER_HOT && is_far_behind && !p->following.may_trail) {
        fetcher_leave(p);
        fetcher_join(fetcher_get(r, fetcher->leader, FETCHER_CATCH_UP), p);
    } else if (fetcher->kind == FETCHER_CATCH_UP && !behind) {
        fetcher_leave(p);
        fetcher_join(fetcher_get(r, fetcher->leader, FETCHER_HOT), p);
    }
}

/* ---- events of the transport ------------------------------------------------------------------*/

/* The caller releases the arena, also after a failure. */
static bool fetcher_decode(struct bytes frame, struct arena *arena, struct fetch_response *ret_in)
{
    arena_init(arena, frame.len * 16 + KIB(4));
    return frame.len > 0 && frame.data[0] == FEED_RECORDS &&
           wire_decode(wire_fetch.response, FEED_VERSION, true, bytes_part(frame, 1, frame.len - 1),
                       arena, ret_in, NULL)
                   .result == WIRE_OK;
}

bool fetcher_frame_is_intact(struct bytes frame)
{
    struct fetch_response in;
    struct arena arena;
    bool is_intact = fetcher_decode(frame, &arena, &in);
    for (int32_t t = 0; is_intact && t < in.n_topics; t++) {
        for (int32_t i = 0; is_intact && i < in.topics[t].n_partitions; i++) {
            is_intact = batches_continue(in.topics[t].partitions[i].records.view, 0, false);
        }
    }
    arena_release(&arena);
    return is_intact;
}

static void fetcher_take_frame(struct fetcher *fetcher, const struct fetch_response *in,
                               enum records_check known)
{
    fetcher->has_older_leader = in->throttle_ms == 0;
    if (in->throttle_ms > 0) {
        fetcher_charge(fetcher, (uint64_t)in->throttle_ms);
    }
    for (int32_t t = 0; t < in->n_topics; t++) {
        for (int32_t i = 0; i < in->topics[t].n_partitions; i++) {
            const struct fetch_response_partition *from = &in->topics[t].partitions[i];
            struct partition *p = replicas_partition(fetcher->replicas, &in->topics[t].topic_id,
                                                     from->partition_index);
            /* `session_id` is the number of the newest fetch that the leader had received. */
            if (p != NULL && p->following.fetcher == fetcher && p->following.streaming &&
                fetcher_full_number(fetcher, in->session_id) >= p->following.requested_in) {
                fetcher_take_or_hold(p, from, known);
            }
        }
    }
}

static int fetcher_receive_frame(struct fetcher *fetcher, struct bytes frame,
                                 enum records_check known)
{
    struct fetch_response in;
    struct arena arena;
    bool is_valid = fetcher_decode(frame, &arena, &in);
    if (is_valid && fetcher != NULL) {
        fetcher_take_frame(fetcher, &in, known);
    }
    arena_release(&arena);
    return is_valid ? 0 : -EBADMSG;
}

int fetcher_receive(struct replicas *r, int32_t leader, enum fetcher_kind kind, struct bytes frame)
{
    return fetcher_receive_frame(fetcher_find(r, leader, kind), frame, RECORDS_UNCHECKED);
}

int fetcher_receive_intact(struct replicas *r, int32_t leader, enum fetcher_kind kind,
                           struct bytes frame)
{
    return fetcher_receive_frame(fetcher_find(r, leader, kind), frame, RECORDS_INTACT);
}

void fetcher_opened(struct replicas *r, int32_t leader, enum fetcher_kind kind)
{
    struct fetcher *fetcher = fetcher_find(r, leader, kind);
    if (fetcher == NULL) {
        return;
    }
    fetcher->open = true;
    fetcher->reports_throttle = r->throttles.received.rate != 0;
    fetcher->n_forgotten = 0;
    list_each (it, &fetcher->without_room) {
        fetcher_drop_held(container_of(it, struct partition, following.link));
    }
    list_splice_back(&fetcher->stale, &fetcher->without_room);
    list_splice_back(&fetcher->stale, &fetcher->partitions);
    fetcher_defer(fetcher);
}

void fetcher_closed(struct replicas *r, int32_t leader, enum fetcher_kind kind)
{
    struct fetcher *fetcher = fetcher_find(r, leader, kind);
    if (fetcher != NULL) {
        fetcher->open = false;
    }
}
