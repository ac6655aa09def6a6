/* The running fetch.
 *
 * A scan visits the dirty entries once, in as many turns of the loop as that takes: each is read as
 * far as the limits allow; one without anything to send leaves the dirty list until its partition
 * changes. Then the fetch is either done, or it waits for reads under way, for a change, or for its
 * time-out. What was read stays collected in the entries, so that a change costs one more read of
 * what is new.
 *
 * A read may end before the limits, as at the end of a segment. So an entry is read again until it
 * has no further records, or until a read is empty, which shows that the next batch does not fit.
 * A fetch that leaves records behind in this way does not wait for min_bytes.
 *
 * A read from the bucket may wait for memory that the same response holds. So it reserves no part
 * of the response, and is cancelled when the fetch has enough records. */
#include <chronik/replica/fetch.h>

#include <chronik/replica/mirrored.h>
#include <chronik/storage/log_remote.h>
#include <errno.h>

enum { ENTRY_UNITS = 3 }; /* for loop_spend(): one entry of a scan */

static void fetch_add_to_response(struct fetch *fetch, struct fetch_entry *entry)
{
    if (list_empty(&entry->reply)) {
        list_push_back(&fetch->session->replies, &entry->reply);
        fetch->n_replies++;
    }
}

/* Returns true for a follower whose log does not prove that an offset is out of range. */
static bool fetch_may_lack_records(const struct partition *p)
{
    return p != NULL && p->role == PARTITION_FOLLOWER &&
           (!p->status.in_sync || p->log == NULL || log_damage(p->log) != NULL);
}

static void fetch_refuse(struct fetch *fetch, struct fetch_entry *entry, enum kafka_error error)
{
    if (error == KAFKA_OFFSET_OUT_OF_RANGE && fetch_may_lack_records(entry->watch.partition)) {
        error = KAFKA_NOT_LEADER_OR_FOLLOWER;
    }
    entry->error = error;
    entry->told_high_watermark = -1; /* as the reply says: the next good one has it again */
    fetch->any_error = true;
    fetch_add_to_response(fetch, entry);
}

/* Finds the partition and watches its changes. Returns NULL after an error. */
static struct partition *fetch_find(struct fetch *fetch, struct fetch_entry *entry)
{
    struct replicas *r = fetch->replicas;
    struct topic_replicas *topic;
    if (entry->watch.partition != NULL) {
        return entry->watch.partition;
    }
    topic = entry->topic != NULL ? replicas_topic(r, text_of(entry->topic))
                                 : replicas_topic_by_id(r, &entry->topic_id);
    if (topic == NULL) {
        fetch_refuse(fetch, entry,
                     entry->topic != NULL ? KAFKA_UNKNOWN_TOPIC_OR_PARTITION
                                          : KAFKA_UNKNOWN_TOPIC_ID);
        return NULL;
    }
    struct partition *p = topic_partition(topic, entry->index);
    if (p == NULL) {
        fetch_refuse(fetch, entry,
                     entry->index < topic->n_partitions && entry->index >= 0
                         ? KAFKA_NOT_LEADER_OR_FOLLOWER
                         : KAFKA_UNKNOWN_TOPIC_OR_PARTITION);
        return NULL;
    }
    partition_watch_start(p, &entry->watch);
    chain_release(&entry->batches); /* of a topic that had the name before */
    entry->next = entry->offset;
    return p;
}

/* Checks that the client's position exists: the epoch that it has read last must be here, up to its
 * offset at least. Otherwise the reply says where the logs diverge (KIP-595). */
static enum kafka_error fetch_check_offset(const struct partition *p, struct fetch_entry *entry)
{
    int32_t last = entry->last_fetched_epoch, epoch = last;
    int64_t end = log_end(p->log);
    if (entry->offset < log_visible_start(p->log)) {
        return hidden_may_be_outdated(p) ? KAFKA_NOT_LEADER_OR_FOLLOWER : KAFKA_OFFSET_OUT_OF_RANGE;
    }
    /* The metadata may be older than a deletion of records in the bucket. */
    if (entry->offset < log_local_start(p->log) && p->role == PARTITION_FOLLOWER &&
        p->following.leader_high_watermark < 0) {
        return KAFKA_NOT_LEADER_OR_FOLLOWER;
    }
    if (last >= 0) {
        mirrored_epoch_end(p, last, &epoch, &end);
    }
    if (epoch == last && end >= entry->offset) {
        return KAFKA_NONE;
    }
    /* The leader may have the position. A client that takes this node for the leader would reset
     * its offset after OFFSET_OUT_OF_RANGE. */
    if (fetch_may_lack_records(p) || !partition_is_sure(p)) {
        return KAFKA_NOT_LEADER_OR_FOLLOWER;
    }
    if (epoch < 0) {
        return KAFKA_OFFSET_OUT_OF_RANGE;
    }
    entry->diverging_epoch = epoch;
    entry->diverging_end = end;
    return KAFKA_NONE;
}

/* Returns true if the client is sent to another replica; then the reply goes at once. */
static bool is_elsewhere(struct fetch *fetch, struct fetch_entry *entry, const struct partition *p)
{
    if (!fetch->replicas->rack_aware || !fetch->any_replica || p->role != PARTITION_LEADER) {
        return false;
    }
    entry->preferred = isr_preferred(p, fetch->rack, entry->offset);
    if (entry->preferred < 0) {
        return false;
    }
    fetch->any_error = true;
    fetch_add_to_response(fetch, entry);
    return true;
}

/* Returns the entry's partition if it can be read; else NULL, and the entry has its result. */
static struct partition *fetch_admit(struct fetch *fetch, struct fetch_entry *entry)
{
    enum kafka_error error = fetch->admits != NULL ? fetch->admits(fetch, entry) : KAFKA_NONE;
    if (error != KAFKA_NONE) { /* first, so as not to reveal whether the partition exists */
        fetch_refuse(fetch, entry, error);
        return NULL;
    }
    struct partition *p = fetch_find(fetch, entry);
    if (p == NULL) {
        return NULL;
    }
    error = fetch->any_replica ? partition_check_replica(p, entry->leader_epoch)
                               : partition_check_leader(p, entry->leader_epoch);
    if (error == KAFKA_NONE) {
        enum node_service read =
            p->role == PARTITION_FOLLOWER ? SERVES_FOLLOWER_READS : SERVES_READS;
        bool is_sent_away = fetch->is_refused || !replicas_serve(p->replicas, read);
        error = is_sent_away ? KAFKA_NOT_LEADER_OR_FOLLOWER : fetch_check_offset(p, entry);
    }
    if (error != KAFKA_NONE) {
        fetch_refuse(fetch, entry, error);
        return NULL;
    }
    if (entry->diverging_epoch >= 0) {
        fetch->any_error = true;
        fetch_add_to_response(fetch, entry);
        return NULL;
    }
    return is_elsewhere(fetch, entry, p) ? NULL : p;
}

/* Returns false while the aborted transactions among the batches, which a read_committed client
 * needs, are unknown. */
static bool is_sure(const struct fetch *fetch, const struct fetch_entry *entry)
{
    const struct partition *p = entry->watch.partition;
    return !fetch->committed || p == NULL || p->log == NULL ||
           log_knows_aborted(p->log, entry->next, &entry->read.batches);
}

/* Replaces the batches by a copy. A reference would keep a whole buffer of the store alive for as
 * long as the fetch waits, and only the batches count towards the memory of responses. */
static void fetch_copy_batches(struct chain *batches)
{
    struct chain copy = { 0 };
    chain_copy(batches, chain_reserve(&copy, batches->len));
    chain_release(batches);
    *batches = copy;
}

/* Takes the result of a read into the entry. */
static void fetch_collect(struct fetch *fetch, struct fetch_entry *entry, int error)
{
    if (error != 0) {
        chain_release(&entry->read.batches);
        if (error == -EAGAIN) { /* the next fetch finds what the bucket has sent by then */
            fetch->expired = true;
            return;
        }
        fetch_refuse(fetch, entry,
                     error == -ERANGE   ? KAFKA_OFFSET_OUT_OF_RANGE
                     : error == -ENOENT ? KAFKA_UNKNOWN_TOPIC_OR_PARTITION
                                        : KAFKA_KAFKA_STORAGE_ERROR);
        return;
    }
    if (!is_sure(fetch, entry)) {
        chain_release(&entry->read.batches);
        if (log_damage(entry->watch.partition->log) !=
            NULL) { /* this replica will never know them */
            fetch_refuse(fetch, entry, KAFKA_KAFKA_STORAGE_ERROR);
        }
        return;
    }
    if (entry->read.batches.len > 0) {
        fetch->bytes += entry->read.batches.len;
        response_claim_add(fetch->claim, entry->read.batches.len);
        entry->next = entry->read.next;
        fetch_add_to_response(fetch, entry);
        if (fetch->bytes < fetch->min_bytes) {
            fetch_copy_batches(&entry->read.batches);
        }
        chain_append(&entry->batches, &entry->read.batches);
    } else {
        fetch->full = true;
    }
    chain_release(&entry->read.batches);
}

static bool is_enough(const struct fetch *fetch)
{
    return fetch->any_error || fetch->expired ||
           (!fetch->starved && (fetch->bytes >= fetch->min_bytes || fetch->wait_ns == 0 ||
                                (fetch->full && fetch->bytes > 0)));
}

static void fetch_end_read(struct fetch *fetch, struct fetch_entry *entry)
{
    entry->fetch = NULL;
    fetch->reading--;
    if (entry->read.is_remote) {
        fetch->n_remote--;
    } else {
        fetch->asked -= entry->read.max_bytes;
    }
    response_memory_refund(&fetch->replicas->responses, entry->reserved);
}

/* Cancels the reads from the bucket if the fetch has enough records without them. */
static void fetch_leave_remote(struct fetch *fetch)
{
    if (fetch->bytes == 0 || !is_enough(fetch)) {
        return;
    }
    list_each (it, &fetch->session->dirty) {
        struct fetch_entry *entry = container_of(it, struct fetch_entry, dirty);
        const struct log_remote_op *op = entry->read.op;
        if (entry->fetch != NULL && entry->read.is_remote && !op->is_worth_waiting) {
            log_read_cancel(&entry->read);
            fetch_end_read(fetch, entry);
        }
    }
}

/* Returns true if the response still has room for the batches that the bucket has sent. */
static bool fetch_has_room(const struct fetch *fetch, const struct log_read *read)
{
    uint64_t used = fetch->bytes + fetch->asked, len = read->batches.len;
    return !response_memory_is_overdrawn(&fetch->replicas->responses) &&
           (used == 0 || (len <= read->max_bytes && used + len <= fetch->max_bytes));
}

static void fetch_read_done(struct log_read *read, int error)
{
    struct fetch_entry *entry = container_of(read, struct fetch_entry, read);
    struct fetch *fetch = entry->fetch;
    fetch_end_read(fetch, entry);
    if (error == 0 && read->is_remote && !fetch_has_room(fetch, read)) {
        error = -EAGAIN;
    }
    /* The limit lies inside a batch or a gap, so the same read would be empty again. */
    if (error == 0 && read->at_least_one && read->batches.len == 0) {
        entry->is_drained = true;
        fetch_add_to_response(fetch, entry);
    }
    fetch_collect(fetch, entry, error);
    if (read->is_remote) {
        fetch_leave_remote(fetch); /* before further reads end, whose batches may not fit */
    }
    fetch_wake(fetch);
}

/* Reads an entry while there is no memory for the fetch: only records that are in the
 * tail and fit into a small response. A response that is larger already, or that has only a part
 * of the entry's records, is sent as it is. */
static void fetch_read_small(struct fetch *fetch, struct fetch_entry *entry, uint64_t own)
{
    struct log *log = entry->watch.partition->log;
    struct log_read *read = &entry->read;
    uint64_t used = fetch->bytes + fetch->asked, most = min_u64(fetch->max_bytes, RESPONSE_SMALL);
    if (used > most || entry->batches.len > 0) {
        fetch->full = true;
        return;
    }
    read->max_bytes = min_u64(most - used, own);
    read->at_least_one = false;
    if (entry->next >= max_i64(log_memory_start(log), log_local_start(log))) {
        int error = log_read(log, read);
        check(error != -EINPROGRESS);
        if (error != 0 || read->batches.len > 0) {
            fetch_collect(fetch, entry, error);
            return;
        }
    }
    fetch->starved = true;
}

/* Reads as much of one entry as the limits leave. Returns false if it has nothing new. */
static bool read_entry(struct fetch *fetch, struct fetch_entry *entry)
{
    struct partition *p = fetch_admit(fetch, entry);
    if (p == NULL) {
        return true;
    }
    int64_t below = partition_visible_end(p, fetch->committed);
    if (entry->next >= below) {
        if (!fetch->committed || !log_is_searching_txns(p->log)) {
            return false;
        }
        log_resume_txn_search(p->log); /* the entry stays dirty, so each fetch retries */
        return true;
    }
    if (entry->is_drained && below == entry->read.below) {
        return true;
    }
    entry->is_drained = false;
    uint64_t used = fetch->bytes + fetch->asked;
    uint64_t allowed = response_claim_room(fetch->claim);
    uint64_t most = min_u64(allowed, fetch->max_bytes);
    uint64_t room = used < most ? most - used : 0;
    uint64_t had = entry->batches.len;
    uint64_t own = had < entry->max_bytes ? entry->max_bytes - had : 0;
    bool first = used == 0;

    if (had == 0) {
        entry->forgotten = partition_aborted_forgotten(p);
    }
    entry->read.offset = entry->next;
    entry->read.below = below;
    if (allowed == 0) {
        fetch_read_small(fetch, entry, own);
        return true;
    }
    if ((room == 0 || own == 0) && !first) {
        /* Otherwise the reads in progress either fill the response, or give room back. */
        fetch->full |= own == 0 || most < fetch->max_bytes;
        return true;
    }
    entry->read.max_bytes = min_u64(room, own);
    entry->read.at_least_one = first;
    entry->read.want_records = true;
    entry->read.done = fetch_read_done;
    int error = log_read(p->log, &entry->read);
    if (error == -EINPROGRESS) {
        entry->fetch = fetch;
        fetch->reading++;
        fetch->n_remote += entry->read.is_remote;
        fetch->asked += entry->read.is_remote ? 0 : entry->read.max_bytes;
        entry->reserved = response_memory_reserve(&fetch->replicas->responses, &entry->read,
                                                  p->topic->config.max_message_bytes);
        return true;
    }
    fetch_collect(fetch, entry, error);
    return true;
}

/* Returns true if an offset of the partition has changed since the last reply. */
static bool has_moved(const struct fetch_entry *entry)
{
    const struct partition *p = entry->watch.partition;
    return p != NULL && p->log != NULL &&
           (entry->told_high_watermark != p->high_watermark ||
            entry->told_stable_end != partition_stable_offset(p) ||
            entry->told_log_start != log_visible_start(p->log));
}

/* Continues the scan. Returns false if the rest of it is left to the next turn. */
static bool fetch_scan(struct fetch *fetch)
{
    struct loop *loop = fetch->replicas->loop;
    while (fetch->scan != NULL) {
        struct fetch_entry *entry = container_of(fetch->scan, struct fetch_entry, dirty);
        uint64_t before = fetch->bytes;
        fetch->scan = fetch->scan == fetch->last ? NULL : fetch->scan->next;
        bool is_open = entry->fetch == NULL && entry->error == KAFKA_NONE &&
                       entry->diverging_epoch < 0 && entry->preferred < 0;
        if (is_open && !read_entry(fetch, entry) && entry->batches.len == 0) {
            list_remove(&entry->dirty);
            if (has_moved(entry)) {
                fetch_add_to_response(fetch, entry);
            }
        }
        if (fetch->bytes > before && entry->next < entry->read.below && !is_enough(fetch)) {
            fetch->scan = &entry->dirty; /* no callback follows a read from memory */
        }
        if (fetch->scan != NULL && !loop_spend(loop, ENTRY_UNITS)) {
            loop_defer(loop, LOOP_NEXT, &fetch->resume);
            return false;
        }
    }
    return true;
}

/* Returns true if the transactions of the entry's batches are still known as they were at the read.
 * Aborted ones that compaction has removed since are off the list, and would pass for committed
 * ones; and a follower's log may have been truncated before the marker that had decided one. */
static bool fetch_is_still_decided(const struct fetch_entry *entry)
{
    const struct partition *p = entry->watch.partition;
    return p == NULL || p->log == NULL ||
           (partition_aborted_forgotten(p) == entry->forgotten &&
            entry->next <= partition_visible_end(p, true));
}

/* Drops the batches whose transactions were forgotten during the wait for min_bytes, as when their
 * block left the bucket's cache. Returns true if a last scan reads them again, without a wait.
 * Otherwise each of the client's fetches could lose the batches in the same way. */
static bool fetch_renew_batches(struct fetch *fetch)
{
    uint64_t before = fetch->bytes;
    if (!fetch->committed || fetch->min_bytes <= 1) {
        return false;
    }
    list_each (it, &fetch->session->replies) {
        struct fetch_entry *entry = container_of(it, struct fetch_entry, reply);
        if (entry->batches.len > 0 && !fetch_is_still_decided(entry)) {
            fetch->bytes -= entry->batches.len;
            chain_release(&entry->batches);
            entry->next = entry->offset;
            entry->is_drained = false;
        }
    }
    if (fetch->bytes == before) {
        return false;
    }
    fetch->min_bytes = 0;
    fetch->looked = false;
    fetch_wake(fetch);
    return true;
}

static void fetch_end_or_wait(struct fetch *fetch)
{
    response_claim_end_turn(fetch->claim);
    response_claim_detach(fetch->claim);
    if (fetch->n_remote > 0) {
        fetch_leave_remote(fetch);
    }
    if (fetch->reading > 0) {
        /* The wait also ends if each read leads to another read. */
        if (!fetch->starved && !is_enough(fetch) && !timer_is_set(&fetch->timer)) {
            timer_set_in(&fetch->timer, fetch->wait_ns);
        }
        return;
    }
    if (is_enough(fetch)) {
        if (fetch_renew_batches(fetch)) {
            return;
        }
        fetch->phase = FETCH_REPLYING;
        timer_cancel(&fetch->timer);
        loop_task_cancel(&fetch->look);
        fetch->done(fetch);
        return;
    }
    if (fetch->starved) {
        response_claim_wait(fetch->claim, &fetch->look);
    }
    if (!timer_is_set(&fetch->timer)) {
        timer_set_in(&fetch->timer, fetch->starved ? max_u64(fetch->wait_ns, RESPONSE_WAIT_MIN_NS)
                                                   : fetch->wait_ns);
    }
}

/* All dirty entries are scanned once, and again after each change while that was not enough. */
static void fetch_check(struct loop_task *task)
{
    struct fetch *fetch = container_of(task, struct fetch, look);
    if (fetch->scan != NULL) {
        fetch->rescan = true;
        return;
    }
    /* A fetch whose turn has come uses it, even if its wait has just ended. A slow bucket does not
     * delay the other entries. */
    bool reads_disk = fetch->reading > fetch->n_remote;
    if (!fetch->looked || (!reads_disk && (fetch->starved || !is_enough(fetch)))) {
        if (fetch->starved) {
            fetch->starved = false;
            response_claim_detach(fetch->claim); /* no turn may begin in the middle of a scan */
        }
        fetch->looked = true;
        fetch->scan = list_first(&fetch->session->dirty);
        fetch->last = list_last(&fetch->session->dirty);
    }
    if (fetch_scan(fetch)) {
        fetch_end_or_wait(fetch);
    }
}

static void fetch_resume(struct loop_task *task)
{
    struct fetch *fetch = container_of(task, struct fetch, resume);
    if (!fetch_scan(fetch)) {
        return;
    }
    if (fetch->rescan) {
        fetch->rescan = false;
        fetch_wake(fetch);
    }
    fetch_end_or_wait(fetch);
}

void fetch_wake(struct fetch *fetch)
{
    if (fetch->phase == FETCH_READING) {
        loop_defer(fetch->replicas->loop, LOOP_ADVANCE, &fetch->look);
    }
}

void fetch_answer_now(struct fetch *fetch)
{
    fetch->expired = true;
    fetch_wake(fetch);
}

void fetch_abandon(struct fetch *fetch)
{
    response_claim_detach(fetch->claim);
    fetch->claim = NULL;
    fetch->min_bytes = 0;
    fetch->starved = false;
    fetch->looked = true;
    fetch->scan = NULL;
    loop_task_cancel(&fetch->resume);
    fetch_answer_now(fetch);
}

static void fetch_timed_out(struct timer *timer)
{
    fetch_answer_now(container_of(timer, struct fetch, timer));
}

void fetch_prepare(struct fetch *fetch)
{
    struct fetch_session *session = fetch->session;
    check(session->running == NULL);
    session->running = fetch;
    session->used_ns = loop_now_ns(fetch->replicas->loop);
    timer_init(&fetch->timer, fetch->replicas->loop, fetch_timed_out);
    loop_task_init(&fetch->look, fetch_check);
    loop_task_init(&fetch->resume, fetch_resume);
}

void fetch_start(struct fetch *fetch)
{
    fetch->phase = FETCH_READING;
    fetch_wake(fetch);
}

/* ---- results ----------------------------------------------------------------------------------*/

size_t fetch_n_results(const struct fetch *fetch)
{
    return fetch->all_entries ? fetch->session->entries.n : fetch->n_replies;
}

static void fetch_reset_entry(struct fetch_session *session, struct fetch_entry *entry)
{
    list_remove(&entry->reply);
    entry->error = KAFKA_NONE;
    entry->is_drained = false;
    entry->diverging_epoch = entry->preferred = -1;
    entry->next = entry->offset;
    chain_release(&entry->batches);
    if (!list_empty(&entry->dirty)) { /* behind the entries that got nothing this time */
        list_remove(&entry->dirty);
        list_push_back(&session->dirty, &entry->dirty);
    }
}

struct fetch_entry *fetch_next_result(struct fetch *fetch)
{
    struct fetch_session *session = fetch->session;
    struct fetch_entry *entry = fetch->result;
    if (entry != NULL && !list_empty(&entry->reply)) {
        fetch_reset_entry(session, entry);
    }
    if (fetch->all_entries) {
        struct map_node *node =
            entry ? map_next(&session->entries, &entry->node) : map_first(&session->entries);
        entry = node ? container_of(node, struct fetch_entry, node) : NULL;
    } else {
        struct list *first = list_first(&session->replies);
        entry = first ? container_of(first, struct fetch_entry, reply) : NULL;
    }
    if (entry != NULL && fetch->committed && entry->batches.len > 0 &&
        !fetch_is_still_decided(entry)) {
        chain_release(&entry->batches); /* the client fetches them again */
        entry->next = entry->offset;
    }
    return fetch->result = entry;
}

void fetch_finish(struct fetch *fetch)
{
    struct fetch_session *session = fetch->session;
    session->running = NULL;
    if (session->id == 0 || !list_empty(&session->replies)) {
        session_close(session->cache, session);
    }
}
