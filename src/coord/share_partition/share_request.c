/* One request of a share session: its acknowledgements, then its fetch.
 *
 * The fetch begins when the acknowledgements are committed, so that no record is locked while its
 * response cannot be sent. It visits the session's partitions one after the other, and waits for a
 * read from disk before it goes on: partitions in memory do not starve the others. A partition
 * without records queues the entry, and wakes its waiters in order. */
#include "manager.h"

enum {
    SHARE_VISIT_UNITS = 2,        /* for loop_spend() */
    SHARE_ITEMS_PER_UNIT = 8,     /* acknowledged offsets, or batches of a response */
    SHARE_DELAYED_PER_UNIT = 128, /* records in back-off that a visit passes over */
    SHARE_HOLD_DIVISOR = 10,      /* acquired records wait for min_bytes a tenth of their lock */
    SHARE_PINNED_MAX = 16 << 20,  /* bytes of reads for one response, unless it may be larger */
};

/* ---- results ----------------------------------------------------------------------------------*/

static struct share_result *share_entry_result(struct share_entry *entry)
{
    struct share_request *request = entry->session->request;
    if (entry->result == NULL) {
        struct share_result *result = arena_alloc(request->arena, sizeof *result);
        *result = (struct share_result){ .topic_id = entry->partition->key.topic_id,
                                         .partition = entry->partition->key.partition,
                                         .request = request,
                                         .entry = entry };
        list_init(&result->commit);
        *request->results_end = entry->result = result;
        request->results_end = &result->next;
        request->n_results++;
    }
    return entry->result;
}

/* Returns the partition if the client may read it and this node leads it. Without the lease another
 * node may lead, and have accepted the records that are available here. */
static struct partition *share_entry_admit(const struct share_entry *entry,
                                           enum kafka_error *ret_error)
{
    struct share_request *request = entry->session->request;
    const struct coord *coord = entry->session->manager->coord;
    const struct share_key *key = &entry->partition->key;
    const struct topic_replicas *topic = replicas_topic_by_id(coord->replicas, &key->topic_id);
    *ret_error =
        topic != NULL ? request->admits(request, text_of(topic->name)) : KAFKA_UNKNOWN_TOPIC_ID;
    if (*ret_error != KAFKA_NONE) {
        return NULL;
    }
    struct partition *p = topic_partition(topic, key->partition);
    if (key->partition < 0 || key->partition >= topic->n_partitions) {
        *ret_error = KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    } else if (p == NULL || !partition_is_sure(p)) {
        *ret_error = KAFKA_NOT_LEADER_OR_FOLLOWER;
    } else {
        *ret_error = partition_check_leader(p, -1);
    }
    return *ret_error == KAFKA_NONE ? p : NULL;
}

static void share_request_wake(struct share_request *request)
{
    if (request->running) {
        loop_defer(request->timer.loop, LOOP_ADVANCE, &request->advance);
    }
}

/* ---- acknowledging ----------------------------------------------------------------------------*/

void share_request_acknowledge(struct share_result *result, const struct share_acks *acks)
{
    struct share_entry *entry = result->entry;
    struct share_partition *sp = entry->partition;
    enum kafka_error error;
    if (share_entry_admit(entry, &error) != NULL) {
        int64_t n_held = sp->records.n_records[DELIVERY_ACQUIRED];
        uint64_t deadline_ns = sp->phase == SHARE_ACTIVE ? share_partition_lock(sp) : 0;
        error = in_flight_acknowledge(&sp->records, entry->session->owner, acks, deadline_ns);
        if (sp->records.n_records[DELIVERY_ACQUIRED] < n_held) { /* not just renewals */
            check(sp->records.dirty); /* a write follows, and answers the acknowledgement */
            result->request->n_commits += list_empty(&result->commit);
            list_remove(&result->commit);
            list_push_back(&sp->uncommitted, &result->commit);
            share_partition_changed(sp);
        }
        uint64_t n_items = sp->records.runs.n / 4;
        for (size_t i = 0; i < acks->n; i++) {
            n_items += (uint64_t)max_i64(acks->items[i].n_types, 0);
        }
        loop_spend(sp->manager->loop, n_items / SHARE_ITEMS_PER_UNIT);
    }
    result->ack_error = result->ack_error != KAFKA_NONE ? result->ack_error : error;
}

void share_result_committed(struct share_result *result, enum kafka_error error)
{
    result->ack_error = result->ack_error != KAFKA_NONE ? result->ack_error : error;
    check(result->request->n_commits > 0);
    if (--result->request->n_commits == 0) {
        share_request_wake(result->request);
    }
}

/* ---- acquiring --------------------------------------------------------------------------------*/

/* Lists the run's records that are in this batch. */
static void share_result_add_range(struct share_result *result, const struct run *run,
                                   const struct batch_span *batch)
{
    const struct share_request *request = result->request;
    size_t n = result->n_acquired;
    const struct share_acquired range = { max_i64(run->first, batch->first),
                                          min_i64(run->last, batch->last), run->count };
    struct share_acquired *last = n > 0 ? &result->acquired[n - 1] : NULL;
    if (n > 0 && last->last + 1 == range.first && last->delivery_count == run->count &&
        (request->exact || range.first - result->range_base < request->batch_size)) {
        last->last = range.last;
        return;
    }
    if ((n & (n - 1)) == 0) {
        struct share_acquired *grown =
            arena_alloc_array(request->arena, max_u64(2 * n, 1), sizeof range);
        result->acquired = n > 0 ? memcpy(grown, result->acquired, n * sizeof range) : grown;
    }
    result->acquired[result->n_acquired++] = range;
    result->range_base = batch->first;
}

/* Adjacent batches share a slice, and so an iovec. */
static void share_result_add_batch(struct share_result *result, struct slice batch)
{
    struct chain *chain = &result->batches;
    struct slice *last = chain->n > 0 ? &chain->slices[chain->n - 1] : NULL;
    if (last != NULL && last->blob == batch.blob &&
        last->bytes.data + last->bytes.len == batch.bytes.data) {
        last->bytes.len += batch.bytes.len;
        chain->len += batch.bytes.len;
    } else {
        chain_add(chain, batch.blob, batch.bytes);
    }
    result->request->bytes += batch.bytes.len;
}

/* Adds the acquired runs to the result, with the batches from `i` on that have records of them. */
static void share_result_add(struct share_result *result, const struct runs *acquired,
                             const struct share_partition *sp, size_t i)
{
    const struct read_ahead *ahead = &sp->ahead;
    const struct run *end = acquired->items + acquired->n;
    struct excerpts excerpts = { 0 };
    for (const struct run *run = acquired->items; run < end;) {
        const struct batch_span *batch = &ahead->spans[i];
        if (run->first <= batch->last) {
            share_result_add_range(result, run, batch);
            if (result->end <= batch->last) {
                struct bytes excerpt = { 0 };
                if (run->count > 1 && sp->records.rules.delays.backoff_ms > 0) {
                    excerpt =
                        excerpts_make(&excerpts, ahead->slices[i].bytes, run, (size_t)(end - run));
                }
                if (excerpt.len > 0) {
                    chain_put(&result->batches, excerpt.data, excerpt.len);
                    result->request->bytes += excerpt.len;
                } else {
                    share_result_add_batch(result, ahead->slices[i]);
                }
                result->end = batch->last + 1;
            }
        }
        if (run->last <= batch->last) {
            run++;
        } else {
            i++;
        }
    }
    excerpts_release(&excerpts, sp->manager->loop);
}

/* Acquires from the batches that were read, beginning with `first`, which has the offset `from`.
 * The first batch of a response may exceed max_bytes (KIP-74). */
static void share_entry_acquire(struct share_entry *entry, int64_t from, size_t first)
{
    struct share_request *request = entry->session->request;
    struct share_partition *sp = entry->partition;
    const struct read_ahead *ahead = &sp->ahead;
    size_t end = first;
    for (uint64_t bytes = request->bytes;
         end < ahead->n &&
         (end == first || ahead->spans[end].first - from < request->max_records) &&
         (bytes == 0 || bytes + ahead->slices[end].bytes.len <= request->max_bytes);
         end++) {
        bytes += ahead->slices[end].bytes.len;
    }
    struct acquisition acquisition = { .owner = entry->session->owner,
                                       .deadline_ns = share_partition_lock(sp),
                                       .n_records = request->n_records,
                                       .max_records = request->max_records,
                                       .exact = request->exact,
                                       .from = from,
                                       .batches = ahead->spans + first,
                                       .n_batches = end - first };
    struct runs acquired = { 0 };
    check(sp->phase == SHARE_ACTIVE && share_partition_log(sp) != NULL);
    check(request->n_commits == 0);
    in_flight_acquire(&sp->records, &acquisition, &acquired);
    if (acquired.n > 0) {
        uint64_t before = request->bytes;
        share_result_add(share_entry_result(entry), &acquired, sp, first);
        response_claim_add(request->claim, request->bytes - before);
        map_move_to_back(&entry->session->entries, &entry->node);
        request->pinned += ahead->read.batches.len;
    }
    /* A long range of aborted records is skipped by several requests. */
    bool is_late = acquired.n == 0 && loop_now_ns(sp->manager->loop) >= request->deadline_ns;
    request->n_records = acquisition.n_records;
    request->full = request->n_records >= request->max_records || acquisition.isolated ||
                    in_flight_next(&sp->records) == from || is_late ||
                    request->pinned >= max_u64(request->max_bytes, SHARE_PINNED_MAX);
    runs_release(&acquired);
    read_ahead_trim(sp);
    loop_spend(sp->manager->loop, (end - first) / SHARE_ITEMS_PER_UNIT +
                                      (uint64_t)sp->records.n_backing_off / SHARE_DELAYED_PER_UNIT);
}

/* Returns true if there is memory for the records from `next` on, and limits the response to that
 * memory. A small response from the tail needs none. */
static bool share_entry_has_memory(struct share_entry *entry, int64_t next, int64_t n_wanted)
{
    struct share_request *request = entry->session->request;
    struct share_partition *sp = entry->partition;
    uint64_t room = response_claim_room(request->claim);
    if (room == 0 && next >= log_memory_start(share_partition_log(sp))) {
        ptrdiff_t first = read_ahead_seek(sp, next, n_wanted);
        if (first >= 0 && sp->ahead.slices[first].bytes.len <= RESPONSE_SMALL) {
            room = RESPONSE_SMALL;
        } else if (first >= 0) {
            read_ahead_trim(sp);
        }
    }
    if (room > 0) {
        request->max_bytes = min_u64(request->max_bytes, room);
    }
    return room > 0;
}

/* Takes one step with an entry that is in no list: it fails, waits, or acquires and is ready for
 * another step. */
static void share_entry_visit(struct share_entry *entry)
{
    struct share_request *request = entry->session->request;
    struct share_partition *sp = entry->partition;
    enum kafka_error error;
    struct partition *p = share_entry_admit(entry, &error);
    if (p != NULL) {
        share_partition_load(sp, p);
        error = sp->error;
    }
    share_partition_changed(sp);
    if (error != KAFKA_NONE) {
        struct share_result *result = share_entry_result(entry);
        result->error = result->n_acquired == 0 ? error : KAFKA_NONE;
        request->expired = true;
        return;
    }
    int64_t next = entry->has_turn || list_empty(&sp->waiters) ? share_partition_next(sp) : -1;
    if (next >= 0 && entry->result != NULL && next < entry->result->end) {
        request->full = true; /* the batches of a response ascend */
        return;
    }
    int64_t n_wanted = request->max_records - request->n_records;
    if (next >= 0 && !share_entry_has_memory(entry, next, n_wanted)) {
        request->full = request->bytes > 0;
        request->starved = !request->full;
        entry->has_turn = true;
        list_push_front(&request->ready, &entry->link);
        return;
    }
    ptrdiff_t first = next >= 0 ? read_ahead_seek(sp, next, n_wanted) : -1;
    entry->has_turn = first >= 0;
    if (first >= 0) {
        share_entry_acquire(entry, next, (size_t)first);
        list_push_front(&request->ready, &entry->link);
    } else if (next >= 0 && sp->ahead.reading) {
        request->blocked = entry;
        list_push_back(&sp->readers, &entry->link);
    } else {
        if (sp->phase == SHARE_ACTIVE && in_flight_is_at_limit(&sp->records)) {
            request->min_bytes = 1; /* a wait for more would only delay the acknowledgements */
        }
        list_push_back(&sp->waiters, &entry->link);
    }
}

void share_entry_wake(struct share_entry *entry)
{
    struct share_request *request = entry->session->request;
    entry->has_turn = true;
    if (request->blocked == entry) {
        request->blocked = NULL;
        list_push_front(&request->ready, &entry->link);
    } else {
        list_push_back(&request->ready, &entry->link);
    }
    share_request_wake(request);
}

/* ---- the request ------------------------------------------------------------------------------*/

/* Takes the request out of its session and out of all queues. */
static void share_request_detach(struct share_request *request)
{
    struct share_session *session = request->session;
    list_remove(&request->refused);
    if (session == NULL) {
        return;
    }
    for (struct share_result *result = request->results; result != NULL; result = result->next) {
        list_remove(&result->commit);
        result->entry->result = NULL;
    }
    for (struct map_node *it = request->max_records > 0 ? map_first(&session->entries) : NULL;
         it != NULL; it = map_next(&session->entries, it)) {
        struct share_entry *entry = container_of(it, struct share_entry, node);
        list_remove(&entry->link);
        if (entry->has_turn) { /* passes it on */
            entry->has_turn = false;
            share_partition_changed(entry->partition);
        }
    }
    request->n_commits = 0;
    request->blocked = NULL;
    request->session = NULL;
    session->request = NULL;
    session->used_ns = loop_now_ns(session->manager->loop);
    if (request->epoch == SHARE_EPOCH_CLOSE && request->error == KAFKA_NONE) {
        share_session_close(session);
    }
}

void share_request_fail(struct share_request *request, enum kafka_error error)
{
    request->error = error;
    share_request_detach(request);
    share_request_wake(request);
}

/* The lease has ended while acquired records waited: another leader may have delivered them. */
static void share_request_withhold(struct share_request *request)
{
    for (struct share_result *result = request->results; result != NULL; result = result->next) {
        if (result->n_acquired > 0) {
            result->n_acquired = 0;
            result->error = KAFKA_NOT_LEADER_OR_FOLLOWER;
            chain_release(&result->batches);
        }
    }
}

static void share_request_advance(struct loop_task *task)
{
    struct share_request *request = container_of(task, struct share_request, advance);
    struct loop *loop = request->timer.loop;
    if (request->n_commits > 0) {
        return;
    }
    request->starved = false;
    response_claim_detach(request->claim);
    while (!request->full && !request->starved && request->blocked == NULL &&
           !list_empty(&request->ready)) {
        share_entry_visit(container_of(list_pop_front(&request->ready), struct share_entry, link));
        if (!loop_spend(loop, SHARE_VISIT_UNITS) && !request->starved) {
            loop_defer(loop, LOOP_NEXT, task);
            return;
        }
    }
    if (request->blocked != NULL) {
        return;
    }
    uint64_t now_ns = loop_now_ns(loop);
    response_claim_end_turn(request->claim);
    if (request->starved && !request->expired) {
        response_claim_wait(request->claim, task);
        if (!timer_is_set(&request->timer)) {
            timer_set_at(&request->timer,
                         max_u64(request->deadline_ns, now_ns + RESPONSE_WAIT_MIN_NS));
        }
        return;
    }
    /* A client that is refused a session is slowed down, as by Apache Kafka. */
    bool waits = request->session != NULL ? !request->full && request->bytes < request->min_bytes
                                          : request->error == KAFKA_SHARE_SESSION_LIMIT_REACHED;
    if (waits && !request->expired && now_ns < request->deadline_ns) {
        if (request->n_records > 0) {
            uint64_t hold_ns = ms_to_ns(request->lock_duration_ms) / SHARE_HOLD_DIVISOR;
            request->deadline_ns = min_u64(request->deadline_ns, now_ns + hold_ns);
        }
        timer_set_at(&request->timer, request->deadline_ns);
        return;
    }
    if (request->session != NULL && !coord_is_sure(request->session->manager->coord)) {
        share_request_withhold(request);
    }
    request->running = false;
    timer_cancel(&request->timer);
    loop_task_cancel(task);
    share_request_detach(request);
    request->done(request);
}

void share_request_hurry(struct share_request *request)
{
    request->expired = true;
    share_request_wake(request);
}

void share_request_abandon(struct share_request *request)
{
    response_claim_detach(request->claim);
    request->claim = NULL;
    request->full = true;
    share_request_hurry(request);
}

static void share_request_timed_out(struct timer *timer)
{
    share_request_hurry(container_of(timer, struct share_request, timer));
}

void share_request_begin(struct coord *coord, struct share_request *request)
{
    request->results_end = &request->results;
    request->deadline_ns = loop_now_ns(coord->loop) + request->wait_ns;
    request->min_bytes = max_u64(min_u64(request->min_bytes, request->max_bytes), 1);
    list_init(&request->refused);
    list_init(&request->ready);
    loop_task_init(&request->advance, share_request_advance);
    timer_init(&request->timer, coord->loop, share_request_timed_out);
    if (coord->shares == NULL) { /* the node stops */
        request->error = KAFKA_SHARE_SESSION_NOT_FOUND;
        return;
    }
    struct share_session *session = share_session_get(coord->shares, request);
    if (session == NULL) {
        return;
    }
    if (session->request != NULL) {
        share_request_fail(session->request, KAFKA_INVALID_SHARE_SESSION_EPOCH);
    }
    request->session = session;
    session->request = request;
    share_settings_refresh(&session->settings, coord, session->group_id);
    request->lock_duration_ms = session->settings.config.lock_duration_ms;
}

struct share_result *share_request_add(struct share_request *request, const struct uuid *topic_id,
                                       int32_t partition, bool fetches)
{
    struct share_session *session = request->session;
    if (session == NULL) {
        return NULL;
    }
    /* The memory that is reserved for known sessions is not for invented or forbidden names. */
    const struct share_manager *manager = session->manager;
    const struct topic_replicas *topic = replicas_topic_by_id(manager->coord->replicas, topic_id);
    bool adds = account_admits(manager->account, 1, false) ||
                (topic != NULL && partition >= 0 && partition < topic->n_partitions &&
                 request->admits(request, text_of(topic->name)) == KAFKA_NONE);
    struct share_entry *entry = share_session_entry(session, topic_id, partition, adds);
    if (entry == NULL) {
        share_request_fail(request, KAFKA_SHARE_SESSION_LIMIT_REACHED);
        share_session_close(session);
        return NULL;
    }
    entry->fetches |= fetches;
    return share_entry_result(entry);
}

void share_request_forget(struct share_request *request, const struct uuid *topic_id,
                          int32_t partition)
{
    struct share_entry *entry =
        request->session != NULL ? share_session_entry(request->session, topic_id, partition, false)
                                 : NULL;
    if (entry == NULL) {
        return;
    }
    entry->fetches = false;
    if (entry->result == NULL && entry->partition->records.n_records[DELIVERY_ACQUIRED] == 0) {
        share_entry_free(entry);
    }
}

void share_request_scan(const struct share_request *request, uint64_t *place, unsigned n,
                        void (*visit)(void *arg, const struct uuid *topic_id), void *arg)
{
    for (unsigned i = 0; request->session != NULL && i < n;) {
        struct map_node *node = map_scan(&request->session->entries, place);
        if (node == NULL) {
            *place = 0;
            return;
        }
        for (; node != NULL; node = node->chain, i++) {
            const struct share_entry *entry = container_of(node, struct share_entry, node);
            if (entry->fetches) {
                visit(arg, &entry->partition->key.topic_id);
            }
        }
    }
}

void share_request_run(struct share_request *request)
{
    struct share_session *session = request->session;
    request->full = request->max_records <= 0;
    if (session != NULL && !request->full) {
        map_each (it, &session->entries) {
            struct share_entry *entry = container_of(it, struct share_entry, node);
            if (entry->fetches) {
                list_push_back(&request->ready, &entry->link);
            }
        }
    }
    request->running = true;
    share_request_wake(request);
}

void share_request_end(struct share_request *request)
{
    share_request_detach(request);
    for (struct share_result *result = request->results; result != NULL; result = result->next) {
        chain_release(&result->batches);
    }
}
