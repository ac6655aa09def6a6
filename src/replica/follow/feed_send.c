/* A feed's responses: appended batches are read from memory in the same turn, and framed. */
#include "feed_internal.h"

#include <errno.h>

/* ---- frames -----------------------------------------------------------------------------------*/

static void feed_encode_last(struct feed_writer *w)
{
    if (w->has_last) {
        records_frame_add(&w->frame, &w->last_topic_id, &w->last);
    }
}

struct fetch_response_partition *feed_put(struct feed_writer *w, struct feed_entry *entry,
                                          enum kafka_error error)
{
    struct fetch_response_partition *out = &w->last;
    feed_encode_last(w);
    w->has_last = true;
    w->last_topic_id = entry->topic_id;
    *out = fetch_response_partition_default;
    out->partition_index = entry->index;
    out->error = (int16_t)error;
    out->high_watermark = out->last_stable_offset = -1;
    out->n_aborted_transactions = -1;
    out->records.chain = &w->last_records;
    return out;
}

void feed_put_state(const struct partition *p, struct feed_entry *entry,
                    struct fetch_response_partition *out)
{
    out->high_watermark = entry->sent_high_watermark = p->high_watermark;
    out->log_start_offset = entry->sent_log_start = log_start_offset(p->log);
    out->current_leader.leader_epoch = p->leader_epoch;
    out->snapshot_id.end_offset = log_purged_offset(p->log) > 0 ? log_purged_offset(p->log) : -1;
    list_remove(&entry->moved);
}

void feed_stop(struct feed_entry *entry)
{
    feed_forget_chunks(entry);
    feed_throttle_settle(entry, 0);
    list_remove(&entry->waiting);
    entry->wanted = entry->verified = false;
    entry->durable_end = -1;
    list_remove(&entry->dirty);
}

void feed_refuse(struct feed_writer *w, struct feed_entry *entry, enum kafka_error error)
{
    struct partition *p = entry->watch.partition;
    if (p != NULL && p->log != NULL && error == KAFKA_OFFSET_OUT_OF_RANGE &&
        entry->offset >= log_start_offset(p->log) && entry->offset < log_local_start(p->log)) {
        error = KAFKA_OFFSET_MOVED_TO_TIERED_STORAGE;
    }
    struct fetch_response_partition *out = feed_put(w, entry, error);
    if (p != NULL && p->log != NULL &&
        (error == KAFKA_OFFSET_OUT_OF_RANGE || error == KAFKA_OFFSET_MOVED_TO_TIERED_STORAGE)) {
        feed_put_state(p, entry, out);
    }
    if (p != NULL && p->log != NULL && error == KAFKA_OFFSET_MOVED_TO_TIERED_STORAGE) {
        struct buf producers = { 0 }; /* the seed takes the place of records */
        out->last_stable_offset = remote_seed(p->remote, &producers);
        chain_put(out->records.chain, producers.data, producers.len);
        w->bytes += producers.len;
        buf_release(&producers);
        isr_follower_skips(p, entry->feed->follower);
    }
    if (p != NULL && p->log != NULL && error == KAFKA_KAFKA_STORAGE_ERROR) {
        /* The epoch identifies the unreadable records, for a follower that has kept files. */
        log_epoch_end(p->log, log_epoch_at(p->log, entry->offset), &out->diverging_epoch.epoch,
                      &out->diverging_epoch.end_offset);
    }
    feed_stop(entry);
    if (p == NULL) {
        feed_remove(entry); /* keep no state for an unknown partition */
    }
}

/* Sends what was put into the frame, if anything, and begins the next frame. */
static void feed_flush(struct feed_writer *w)
{
    struct feed *feed = w->feed;
    if (w->has_last) {
        struct chain frame = { 0 };
        feed_encode_last(w);
        records_frame_end(&w->frame, w->throttled_bytes > 0 ? (int32_t)w->throttled_bytes : -1,
                          feed->n_fetches, &frame);
        feed->transport->send(feed->link, &frame);
        *w = (struct feed_writer){ .feed = feed };
    }
}

/* ---- reading ----------------------------------------------------------------------------------*/

static enum kafka_error error_of_read(int error)
{
    switch (error) {
    case 0:
        return KAFKA_NONE;
    case -ERANGE:
        return KAFKA_OFFSET_OUT_OF_RANGE;
    case -ENOENT:
        return KAFKA_UNKNOWN_TOPIC_ID;
    default:
        return KAFKA_KAFKA_STORAGE_ERROR;
    }
}

static void feed_read_done(struct log_read *read, int error)
{
    struct feed_entry *entry = container_of(read, struct feed_entry, read);
    struct feed *feed = entry->feed;
    entry->reading = false;
    entry->read_ready = true;
    entry->read_error = error;
    feed->n_reads--;
    feed_release_held(feed);
    feed_mark_dirty(entry);
}

/* The entry moves to the back of the queue, so that partitions take turns. */
static void send_read(struct feed_writer *w, const struct partition *p, struct feed_entry *entry)
{
    struct feed *feed = entry->feed;
    struct fetch_response_partition *out = feed_put(w, entry, KAFKA_NONE);
    uint64_t bytes = entry->read.batches.len;
    int64_t records = entry->read.next - entry->offset;
    feed_put_state(p, entry, out);
    entry->read_ready = false;
    if (entry->granted > 0) {
        if ((entry->throttled >> FEED_THROTTLE_FOLLOWER & 1) != 0 &&
            entry->prepayment != FEED_PREPAID) {
            w->throttled_bytes += bytes;
        }
        if (entry->read.next >= log_end(p->log) && feed_throttle_prepay(entry, bytes)) {
            chain_release(&entry->read.batches);
            return;
        }
        feed_throttle_settle(entry, bytes);
    }
    w->bytes += bytes;
    feed->replicas->replicated_out += bytes;
    chain_append(out->records.chain, &entry->read.batches);
    entry->offset = entry->read.next;
    feed_note_sent(entry, entry->offset, bytes);
    if (feed->catches_up) {
        const struct copy_piece piece = { bytes, records, log_end(p->log), &entry->seen_end };
        throttle_pace_copy(&feed->paced_until_ns, p, &piece);
    }
    list_remove(&entry->dirty);
    list_push_back(&feed->dirty, &entry->dirty);
}

/* Holds the entry and returns true if it has to wait for the pace, or for other disk reads. Their
 * results have to fit into the link's queue. */
static bool is_held(struct feed_entry *entry, const struct partition *p)
{
    struct feed *feed = entry->feed;
    if (loop_now_ns(feed->replicas->loop) < feed->paced_until_ns) {
        feed_hold(entry);
        timer_set_at(&feed->pace_timer, feed->paced_until_ns);
        return true;
    }
    uint64_t reads_max = feed->replicas->feed_bytes / MIB(1);
    if (feed->n_reads >= reads_max && entry->offset < log_memory_start(p->log)) {
        feed_hold(entry);
        return true;
    }
    return false;
}

static void feed_start_read(struct feed_writer *w, struct partition *p, struct feed_entry *entry,
                            uint32_t max_bytes)
{
    entry->read.offset = entry->offset;
    entry->read.below = INT64_MAX;
    entry->read.max_bytes = max_bytes;
    entry->read.at_least_one = true;
    entry->read.done = feed_read_done;
    entry->purged = log_purged_offset(p->log);
    int error = log_read(p->log, &entry->read);
    if (error == -EINPROGRESS) {
        entry->reading = true;
        entry->feed->n_reads++;
        list_remove(&entry->dirty);
    } else if (error != 0) {
        feed_refuse(w, entry, error_of_read(error));
    } else {
        send_read(w, p, entry);
    }
}

/* ---- each turn --------------------------------------------------------------------------------*/

/* No records to send: the follower gets high watermark and log start a little later. */
static void feed_idle(struct feed_entry *entry, const struct partition *p)
{
    struct feed *feed = entry->feed;
    bool changed = entry->sent_high_watermark != p->high_watermark ||
                   entry->sent_log_start != log_start_offset(p->log);
    list_remove(&entry->dirty);
    if (changed && list_empty(&entry->moved)) {
        list_push_back(&feed->moved, &entry->moved);
        if (!timer_is_set(&feed->announce)) {
            timer_set_in(&feed->announce, feed->announce_ns);
        }
    }
}

static void feed_send_next(struct feed_writer *w, struct partition *p, struct feed_entry *entry)
{
    uint32_t allowance = entry->offset < log_end(p->log) ? feed_allowance(entry) : 0;
    if (allowance > 0 && is_held(entry, p)) {
        feed_throttle_yield(entry);
        return;
    }
    uint32_t max_bytes = allowance > 0 ? feed_throttle_admit(entry, p) : 0;
    if (max_bytes > 0) {
        feed_start_read(w, p, entry, (uint32_t)min_u64(max_bytes, allowance));
    } else {
        feed_throttle_yield(entry);
        feed_idle(entry, p);
    }
}

/* Sends a dirty entry's new records or state, or takes the entry off the list. */
static void feed_serve(struct feed_writer *w, struct feed_entry *entry)
{
    enum kafka_error error = KAFKA_NONE;
    if (!entry->wanted || entry->reading) {
        list_remove(&entry->dirty);
        return;
    }
    struct partition *p = feed_find_partition(entry, &error);
    if (p == NULL && error == KAFKA_UNKNOWN_LEADER_EPOCH) {
        list_remove(&entry->dirty); /* until this node has the metadata, too */
    } else if (p == NULL) {
        feed_forget_read(entry);
        feed_refuse(w, entry, error);
    } else if (entry->read_ready && entry->read_error != 0) {
        entry->read_ready = false;
        feed_refuse(w, entry, error_of_read(entry->read_error));
    } else if (entry->read_ready && entry->purged != log_purged_offset(p->log)) {
        feed_forget_read(entry); /* a purge overlapped the read: read again */
    } else if (entry->read_ready) {
        send_read(w, p, entry);
    } else if (feed_verify(w, entry, p)) {
        feed_send_next(w, p, entry);
    }
}

void feed_run(struct loop_task *task)
{
    struct feed *feed = container_of(task, struct feed, run);
    struct feed_writer w = { .feed = feed };
    while (!list_empty(&feed->dirty) &&
           feed->transport->queued(feed->link) < feed->replicas->feed_bytes) {
        feed_serve(&w, container_of(list_first(&feed->dirty), struct feed_entry, dirty));
        if (w.bytes >= feed->frame_bytes) {
            feed_flush(&w);
        }
    }
    feed_flush(&w);
}

void feed_announce(struct timer *timer)
{
    struct feed *feed = container_of(timer, struct feed, announce);
    struct feed_writer w = { .feed = feed };
    struct list *it;
    for (size_t n = feed_partitions_max(feed->replicas);
         n > 0 && (it = list_pop_front(&feed->moved)) != NULL; n--) {
        struct feed_entry *entry = container_of(it, struct feed_entry, moved);
        enum kafka_error error;
        const struct partition *p = feed_find_partition(entry, &error);
        if (p != NULL && entry->verified) {
            feed_put_state(p, entry, feed_put(&w, entry, KAFKA_NONE));
        }
    }
    feed_flush(&w);
    if (!list_empty(&feed->moved)) {
        timer_set_in(timer, NS_PER_MS);
    }
}

void feed_pace_expired(struct timer *timer)
{
    feed_release_all(container_of(timer, struct feed, pace_timer));
}
