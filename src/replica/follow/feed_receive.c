/* Frames from a follower: fetches, and reports of progress. */
#include "feed_internal.h"

#include <chronik/replica/remote.h>
#include <chronik/replica/progress.h>
#include <chronik/wire/api.h>
#include <chronik/wire/codec.h>
#include <errno.h>

enum {
    CHUNK_BYTES = 64 << 20, /* the most that a follower may request per partition and frame */
    /* Small chunks for partitions that are far behind, since the follower's journal has other
     * partitions to make durable meanwhile. */
    CATCH_UP_CHUNK = 256 << 10,
};

/* Starts sending from the requested offset, regardless of what was sent before. */
static void feed_begin(struct feed *feed, const struct uuid *topic_id,
                       const struct fetch_request_partition *from)
{
    struct feed_entry *entry = feed_find(feed, topic_id, from->partition_index);
    if (entry == NULL) {
        entry = feed_add(feed, topic_id, from->partition_index);
    }
    feed_forget_read(entry);
    feed_forget_chunks(entry);
    entry->wanted = true;
    entry->verified = false;
    entry->durable_end = -1;
    entry->reported.end = -1;
    entry->sent_high_watermark = -1; /* the follower may have lost or ignored it */
    entry->leader_epoch = from->current_leader_epoch;
    entry->last_epoch = from->last_fetched_epoch;
    entry->offset = from->fetch_offset;
    entry->fetched_start = from->log_start_offset;
    int64_t most = feed->catches_up ? CATCH_UP_CHUNK : CHUNK_BYTES;
    entry->max_bytes = (uint32_t)max_i64(min_i64(from->partition_max_bytes, most), 1);
    feed_mark_dirty(entry);
}

static int receive_fetch(struct feed *feed, struct bytes body)
{
    struct fetch_request in;
    struct arena arena;
    arena_init(&arena, body.len * 16 + KIB(4));
    if (wire_decode(wire_fetch.request, FEED_VERSION, true, body, &arena, &in, NULL).result !=
        WIRE_OK) {
        arena_release(&arena);
        return -EBADMSG;
    }
    feed->broker_epoch = in.replica_state.replica_epoch;
    feed->n_fetches = in.session_epoch;
    feed->room = (uint64_t)max_i64(in.max_bytes, 1);
    feed->frame_bytes = min_u64(min_u64(FEED_FRAME_BYTES, feed->replicas->feed_bytes), feed->room);
    feed->announce_ns = min_u64(FEED_ANNOUNCE_MS, (uint64_t)max_i64(in.max_wait_ms, 0)) * NS_PER_MS;
    for (int32_t t = 0; t < in.n_forgotten_topics; t++) {
        const struct fetch_request_forgotten_topic *topic = &in.forgotten_topics[t];
        for (int32_t i = 0; i < topic->n_partitions; i++) {
            struct feed_entry *entry = feed_find(feed, &topic->topic_id, topic->partitions[i]);
            if (entry != NULL) {
                feed_remove(entry);
            }
        }
    }
    for (int32_t t = 0; t < in.n_topics; t++) {
        for (int32_t i = 0; i < in.topics[t].n_partitions; i++) {
            feed_begin(feed, &in.topics[t].topic_id, &in.topics[t].partitions[i]);
        }
    }
    arena_release(&arena);
    return 0;
}

static void feed_note_progress(struct feed *feed, const struct uuid *topic_id, int64_t broker_epoch,
                               const struct replica_progress_request_partition *from)
{
    struct feed_entry *entry = feed_find(feed, topic_id, from->partition);
    enum kafka_error error;
    if (entry == NULL || !entry->wanted || entry->leader_epoch != from->leader_epoch ||
        broker_epoch != feed->broker_epoch) {
        return;
    }
    entry->log_start = from->log_start;
    entry->recalled = from->recalled;
    if (!entry->verified) { /* the report followed a fetch that is not verified yet */
        entry->durable_end = from->durable_end;
        return;
    }
    if (from->end > entry->offset) {
        return;
    }
    feed_note_written(entry, from->end);
    feed_release_held(feed);

    /* Kept also while the replica is not assigned: it may be assigned back, and the follower does
     * not repeat a report. */
    entry->reported =
        (struct isr_ends){ from->log_start, from->end, from->durable_end, from->recalled };
    struct partition *p = feed_find_partition(entry, &error);
    if (p != NULL) {
        isr_progress(p, feed->follower, broker_epoch, &entry->reported);
        if (from->suspect > 0 && p->remote != NULL) {
            remote_suspect(p->remote, from->suspect);
        }
        if (entry->offset < log_end(p->log)) {
            feed_mark_dirty(entry);
        }
    }
}

static int receive_progress(struct feed *feed, struct bytes body)
{
    struct replica_progress_request in;
    struct arena arena;
    arena_init(&arena, body.len * 16 + KIB(4));
    if (wire_decode(replica_replica_progress.request, 0, true, body, &arena, &in, NULL).result !=
        WIRE_OK) {
        arena_release(&arena);
        return -EBADMSG;
    }
    feed_throttle_report(feed, in.throttle_rate, in.throttle_wait_ms);
    for (int32_t t = 0; t < in.n_topics; t++) {
        for (int32_t i = 0; i < in.topics[t].n_partitions; i++) {
            feed_note_progress(feed, &in.topics[t].topic_id, in.broker_epoch,
                               &in.topics[t].partitions[i]);
        }
    }
    arena_release(&arena);
    return 0;
}

int feed_receive(struct feed *feed, struct bytes frame)
{
    if (frame.len == 0) {
        return -EBADMSG;
    }
    struct bytes body = bytes_part(frame, 1, frame.len - 1);
    feed->quiet_ns = loop_now_ns(feed->replicas->loop);
    switch (frame.data[0]) {
    case FEED_FETCH:
        return receive_fetch(feed, body);
    case FEED_PROGRESS:
        return receive_progress(feed, body);
    default:
        return -EBADMSG;
    }
}
