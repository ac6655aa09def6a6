/* The partitions of a feed: their queues, and their chunks in flight. */
#include "feed_internal.h"

struct feed_key {
    const struct uuid *topic_id;
    int32_t index;
};

static bool feed_entry_is(const struct map_node *node, const void *arg)
{
    const struct feed_entry *entry = container_of(node, struct feed_entry, node);
    const struct feed_key *key = arg;
    return entry->index == key->index && uuid_equal(&entry->topic_id, key->topic_id);
}

static uint64_t feed_hash_key(const struct feed_key *key)
{
    return hash_bytes((uint64_t)key->index, key->topic_id->bytes, sizeof key->topic_id->bytes);
}

struct feed_entry *feed_find(const struct feed *feed, const struct uuid *topic_id, int32_t index)
{
    struct feed_key key = { topic_id, index };
    struct map_node *node = map_find(&feed->entries, feed_hash_key(&key), feed_entry_is, &key);
    return node ? container_of(node, struct feed_entry, node) : NULL;
}

void feed_run_soon(struct feed *feed)
{
    if (feed->link != NULL) {
        loop_defer(feed->replicas->loop, LOOP_ADVANCE, &feed->run);
    }
}

void feed_mark_dirty(struct feed_entry *entry)
{
    if (list_empty(&entry->dirty)) {
        list_push_back(&entry->feed->dirty, &entry->dirty);
    }
    feed_run_soon(entry->feed);
}

static void feed_partition_changed(struct partition_watch *watch)
{
    feed_mark_dirty(container_of(watch, struct feed_entry, watch));
}

struct feed_entry *feed_entry_of(struct list *link)
{
    struct partition_watch *watch = container_of(link, struct partition_watch, link);
    if (watch->changed != feed_partition_changed) {
        return NULL;
    }
    struct feed_entry *entry = container_of(watch, struct feed_entry, watch);
    return entry->feed->link != NULL ? entry : NULL;
}

void feed_forget_read(struct feed_entry *entry)
{
    log_read_cancel(&entry->read);
    chain_release(&entry->read.batches);
    entry->feed->n_reads -= entry->reading;
    entry->reading = entry->read_ready = false;
    feed_throttle_settle(entry, 0);
}

/* ---- held entries -----------------------------------------------------------------------------*/

void feed_hold(struct feed_entry *entry)
{
    list_remove(&entry->dirty);
    list_push_back(&entry->feed->held, &entry->dirty);
}

void feed_release_all(struct feed *feed)
{
    list_splice_back(&feed->dirty, &feed->held);
    feed_run_soon(feed);
}

void feed_release_held(struct feed *feed)
{
    if (!list_empty(&feed->held) && loop_now_ns(feed->replicas->loop) >= feed->paced_until_ns) {
        feed_release_all(feed);
    }
}

/* ---- chunks in flight -------------------------------------------------------------------------*/

void feed_note_sent(struct feed_entry *entry, int64_t next, uint64_t bytes)
{
    entry->chunks =
        mem_grow(entry->chunks, &entry->cap_chunks, entry->n_chunks + 1, sizeof *entry->chunks);
    entry->chunks[entry->n_chunks++] = (struct chunk){
        .next = next,
        .bytes = bytes,
        .sent_ns = loop_now_ns(entry->feed->replicas->loop),
        .in_flight = entry->feed->in_flight + bytes,
    };
    if (entry->feed->in_flight == 0) {
        entry->feed->quiet_ns = loop_now_ns(entry->feed->replicas->loop);
    }
    entry->in_flight += bytes;
    entry->feed->in_flight += bytes;
}

void feed_note_written(struct feed_entry *entry, int64_t end)
{
    size_t n = 0;
    for (; n < entry->n_chunks && entry->chunks[n].next <= end; n++) {
        entry->in_flight -= entry->chunks[n].bytes;
        entry->feed->in_flight -= entry->chunks[n].bytes;
    }
    if (n > 0) {
        const struct chunk *last = &entry->chunks[n - 1];
        feed_window_sample(&entry->feed->window, last->in_flight, last->sent_ns,
                           loop_now_ns(entry->feed->replicas->loop));
        entry->n_chunks -= n;
        memmove(entry->chunks, entry->chunks + n, entry->n_chunks * sizeof *entry->chunks);
    }
}

/* When the follower's room is used up, each partition keeps a small share, so that small records do
 * not wait for other partitions' large records. The feed's window overrides the room. */
uint32_t feed_allowance(const struct feed_entry *entry)
{
    const struct feed *feed = entry->feed;
    uint64_t window = feed_window_bytes(&feed->window, loop_now_ns(feed->replicas->loop));
    uint64_t room = max_u64(max_u64(feed->room, window), feed->in_flight) - feed->in_flight;
    uint64_t own_max = min_u64(2 * (uint64_t)entry->max_bytes, room > 0 ? UINT64_MAX : FEED_SHARE);
    if (entry->n_chunks >= CHUNKS + window / WINDOW_PER_CHUNK ||
        (entry->in_flight >= own_max && feed->in_flight >= window)) {
        return 0;
    }
    return (uint32_t)min_u64(entry->max_bytes, max_u64(room, FEED_SHARE));
}

void feed_forget_chunks(struct feed_entry *entry)
{
    entry->feed->in_flight -= entry->in_flight;
    entry->n_chunks = 0;
    entry->in_flight = 0;
    feed_release_held(entry->feed);
}

/* ---- adding and removing ----------------------------------------------------------------------*/

struct feed_entry *feed_add(struct feed *feed, const struct uuid *topic_id, int32_t index)
{
    struct feed_key key = { topic_id, index };
    struct feed_entry *entry = mem_zalloc(sizeof *entry);
    entry->feed = feed;
    entry->read.is_local = true;
    entry->topic_id = *topic_id;
    entry->index = index;
    entry->watch.changed = feed_partition_changed;
    entry->watch.of_follower = true;
    entry->sent_high_watermark = entry->durable_end = entry->seen_end = -1;
    list_init(&entry->dirty);
    list_init(&entry->moved);
    list_init(&entry->waiting);
    map_insert(&feed->entries, &entry->node, feed_hash_key(&key));
    return entry;
}

struct partition *feed_find_partition(struct feed_entry *entry, enum kafka_error *ret_error)
{
    struct partition *p = entry->watch.partition;
    if (p == NULL) {
        p = replicas_partition(entry->feed->replicas, &entry->topic_id, entry->index);
        if (p == NULL) {
            *ret_error = KAFKA_UNKNOWN_TOPIC_ID;
            return NULL;
        }
        partition_watch_start(p, &entry->watch);
    }
    if (entry->leader_epoch != p->leader_epoch) {
        *ret_error = entry->leader_epoch < p->leader_epoch ? KAFKA_FENCED_LEADER_EPOCH
                                                           : KAFKA_UNKNOWN_LEADER_EPOCH;
        return NULL;
    }
    if (p->role == PARTITION_PENDING) { /* the watch reports the new role */
        *ret_error = KAFKA_UNKNOWN_LEADER_EPOCH;
        return NULL;
    }
    /* A leader cannot compare logs before its epoch has begun in its own. */
    if (p->log == NULL || (p->role != PARTITION_LEADER && p->role != PARTITION_BECOMING) ||
        log_last_epoch(p->log) < p->leader_epoch) {
        *ret_error = KAFKA_NOT_LEADER_OR_FOLLOWER;
        return NULL;
    }
    if (!isr_knows(p, entry->feed->follower)) { /* a new replica that got the metadata first */
        *ret_error = KAFKA_UNKNOWN_LEADER_EPOCH;
        return NULL;
    }
    return p;
}

/* The follower has moved the partition to its other stream. Its reports on this stream may have
 * arrived after newer ones on that stream, so those are applied again. */
static void count_other_stream(struct partition *p, int32_t follower)
{
    list_each (it, &p->watches) {
        struct feed_entry *other = feed_entry_of(it);
        enum kafka_error error;
        if (other != NULL && other->feed->follower == follower && other->reported.end >= 0 &&
            feed_find_partition(other, &error) != NULL) {
            isr_progress(p, follower, other->feed->broker_epoch, &other->reported);
        }
    }
}

void feed_remove(struct feed_entry *entry)
{
    struct feed *feed = entry->feed;
    struct partition *p = entry->watch.partition;
    feed->in_flight -= entry->in_flight;
    feed_forget_read(entry);
    partition_watch_stop(&entry->watch);
    list_remove(&entry->dirty);
    list_remove(&entry->moved);
    list_remove(&entry->waiting);
    map_remove(&feed->entries, &entry->node);
    free(entry->chunks);
    free(entry);
    feed_release_held(feed);
    if (p != NULL) {
        count_other_stream(p, feed->follower);
    }
}
