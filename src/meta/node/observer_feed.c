/* A voter's feed to an observer: a snapshot of the image, then each entry as it is applied here.
 *
 * Recent entries are kept, so an observer whose link broke briefly resumes where it was, and so
 * does a voter that has just lost its vote. An observer that is new or further behind gets a
 * snapshot in chunks, then the entries applied meanwhile. A snapshot closes its clients'
 * connections (broker/fencing.c). All entries of a turn leave in one frame. Periodically the
 * image's hash is sent, since images at the same index must be equal.
 *
 * What can go wrong: an observer is slow, and the feed pauses until its link has drained. An
 * observer comes from another lineage, from before the metadata was recovered or lost: this image
 * lacks its registration and would make it delete its topics, so it is rejected. An observer is
 * ahead of this node, which is still catching up: it gets nothing, and switches to another
 * voter. */
#include "internal.h"

#include <errno.h>

enum {
    PIECE_BYTES = 256 << 10,     /* approximate size of a frame with a snapshot chunk or entries */
    FEED_QUEUED_BYTES = 1 << 20, /* the feed pauses above this many unsent bytes */
    FEED_KEEPALIVE_MS = 100,
    RECENT_ENTRIES_MAX = 8192,
    RECENT_BYTES_MAX = 16 << 20,
    RECENT_DIVISOR_FOR_VOTERS = 16, /* divides both limits while all nodes vote */
};

struct meta_feed {
    struct list link; /* in meta->feeds.list */
    struct meta *meta;
    int32_t node;
    const struct meta_feed_transport *transport;
    void *to;

    bool asked;         /* the observer has sent its position */
    bool answered;      /* a frame was sent to it since */
    uint64_t next;      /* index of the next entry to send; 0 if it needs a snapshot */
    uint64_t at_least;  /* the observer's own index; an older image is of no use to it */
    int64_t epoch;      /* the broker epoch that it claims; -1 if none, or once verified */
    struct blob *state; /* the snapshot being sent, or NULL */
    bool waits;         /* for the snapshot that is being encoded */
    uint64_t state_index;
    size_t sent; /* bytes of that snapshot */
    uint64_t checked;
};

/* ---- recent entries ---------------------------------------------------------------------------*/

static void recent_drop(struct recent_entries *h, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        h->bytes -= h->entries[i] != NULL ? h->entries[i]->len : 0;
        blob_unref(h->entries[i]);
    }
    h->n -= n;
    h->first += n;
    if (n > 0) {
        memmove(h->entries, h->entries + n, h->n * sizeof(struct blob *));
    }
}

void meta_feeds_note(struct meta *meta, uint64_t index, struct bytes entry)
{
    struct recent_entries *h = &meta->feeds.recent;
    bool has_observers = meta->peers.n > meta->peers.n_voters || !list_empty(&meta->feeds.list);
    size_t divisor = has_observers ? 1 : RECENT_DIVISOR_FOR_VOTERS;
    if (index != h->first + h->n) {
        recent_drop(h, h->n);
        h->first = index;
    }
    if (h->n >= RECENT_ENTRIES_MAX / divisor || h->bytes > RECENT_BYTES_MAX / divisor) {
        recent_drop(h, h->n / 2 + 1);
    }
    struct blob *blob = entry.len > 0 ? blob_new(entry.len) : NULL;
    if (blob != NULL) {
        memcpy(blob->data, entry.data, entry.len);
    }
    h->entries = mem_grow(h->entries, &h->cap, h->n + 1, sizeof blob);
    h->entries[h->n++] = blob;
    h->bytes += entry.len;
}

void meta_feeds_forget(struct meta *meta)
{
    recent_drop(&meta->feeds.recent, meta->feeds.recent.n);
}

static bool recent_has(const struct recent_entries *h, uint64_t index)
{
    return index >= h->first && index < h->first + h->n;
}

/* ---- sending ----------------------------------------------------------------------------------*/

static uint8_t *feed_begin_frame(struct chain *frame, enum feed_frame kind, uint64_t index,
                                 size_t head)
{
    uint8_t *to = chain_reserve(frame, head);
    to[0] = (uint8_t)kind;
    store_be64(to + 1, index);
    return to;
}

static void feed_send(struct meta_feed *feed, struct chain *frame)
{
    feed->answered = true;
    feed->transport->send(feed->to, frame);
}

static void feeds_send_keepalive(struct timer *timer)
{
    struct meta *meta = container_of(timer, struct meta, feeds.keepalive);
    list_each (it, &meta->feeds.list) {
        struct meta_feed *feed = container_of(it, struct meta_feed, link);
        if (feed->waits) {
            struct chain frame = { 0 };
            store_be64(feed_begin_frame(&frame, FEED_CHECK, UINT64_MAX, FEED_CHECK_BYTES) + 9, 0);
            feed_send(feed, &frame);
            timer_set_in(timer, FEED_KEEPALIVE_MS * NS_PER_MS);
        }
    }
}

static void feeds_snapshot_encoded(struct meta *meta, struct buf *encoded)
{
    struct blob *state = blob_adopt(encoded->data, encoded->len);
    list_each (it, &meta->feeds.list) {
        struct meta_feed *feed = container_of(it, struct meta_feed, link);
        if (feed->waits && meta->feeds.encoding_index >= feed->at_least) {
            feed->state = blob_ref(state);
            feed->state_index = meta->feeds.encoding_index;
        }
        feed->waits = false;
    }
    blob_unref(state);
    loop_defer(meta->loop, LOOP_ADVANCE, &meta->work);
}

/* Observers that join at the same time share one snapshot. */
static void begin_snapshot_transfer(struct meta_feed *feed)
{
    struct meta *meta = feed->meta;
    feed->sent = 0;
    list_each (it, &meta->feeds.list) {
        const struct meta_feed *other = container_of(it, struct meta_feed, link);
        if (other->state != NULL && other->state_index >= feed->at_least &&
            (other->state_index == image_index(meta->image) ||
             recent_has(&meta->feeds.recent, other->state_index + 1))) {
            feed->state = blob_ref(other->state);
            feed->state_index = other->state_index;
            return;
        }
    }
    feed->waits = true;
    if (meta->feeds.encoding.encoder == NULL) {
        struct buf state;
        meta->feeds.encoding_index = image_index(meta->image);
        if (snapshot_encode(&meta->feeds.encoding, meta, feeds_snapshot_encoded, &state)) {
            feeds_snapshot_encoded(meta, &state);
        }
    }
    if (feed->waits && !timer_is_set(&meta->feeds.keepalive)) {
        timer_set_in(&meta->feeds.keepalive, FEED_KEEPALIVE_MS * NS_PER_MS);
    }
}

static void end_snapshot_transfer(struct meta_feed *feed)
{
    blob_unref(feed->state);
    feed->state = NULL;
    feed->waits = false;
}

static void send_snapshot_chunk(struct meta_feed *feed)
{
    struct blob *state = feed->state;
    struct chain frame = { 0 };
    size_t len = min_u64(state->len - feed->sent, PIECE_BYTES);
    uint8_t *head = feed_begin_frame(&frame, FEED_PIECE, feed->state_index, FEED_PIECE_HEAD);
    store_be32(head + 9, (uint32_t)state->len);
    store_be32(head + 13, (uint32_t)feed->sent);
    chain_add(&frame, state, bytes_of(state->data + feed->sent, len));
    feed->sent += len;
    if (feed->sent == state->len) {
        feed->next = feed->state_index + 1;
        end_snapshot_transfer(feed);
    }
    feed_send(feed, &frame);
}

static void feed_send_entries(struct meta_feed *feed)
{
    const struct recent_entries *h = &feed->meta->feeds.recent;
    struct chain frame = { 0 };
    feed_begin_frame(&frame, FEED_ENTRIES, feed->next, FEED_HEAD);
    while (recent_has(h, feed->next) && frame.len < PIECE_BYTES) {
        struct blob *entry = h->entries[feed->next - h->first];
        store_be32(chain_reserve(&frame, 4), entry != NULL ? (uint32_t)entry->len : 0);
        if (entry != NULL) {
            chain_add(&frame, entry, bytes_of(entry->data, entry->len));
        }
        feed->next++;
    }
    feed_send(feed, &frame);
}

/* Returns true if the observer is registered in this image, or has yet to register. */
static bool observer_is_registered(const struct meta_feed *feed)
{
    const struct image *image = feed->meta->image;
    const struct image_broker *b = image_broker(image, feed->node);
    return feed->epoch < 0 ||
           (b != NULL ? b->epoch == feed->epoch : image_is_removed(image, feed->node));
}

static void observer_feed_pump(struct meta_feed *feed)
{
    const struct meta *meta = feed->meta;
    uint64_t applied = image_index(meta->image);
    if (!meta_runs(meta) || !feed->asked || applied == 0 || applied < feed->at_least) {
        return;
    }
    if (!observer_is_registered(feed)) {
        struct chain frame = { 0 };
        feed_begin_frame(&frame, FEED_FOLLOW, applied, FEED_HEAD);
        feed->asked = false;
        feed_send(feed, &frame);
        return;
    }
    feed->epoch = -1;
    while (!feed->waits && feed->transport->queued(feed->to) < FEED_QUEUED_BYTES &&
           (feed->next <= applied || !feed->answered)) {
        if (feed->state != NULL) {
            send_snapshot_chunk(feed);
        } else if (recent_has(&meta->feeds.recent, feed->next) || feed->next == applied + 1) {
            feed_send_entries(feed);
        } else {
            begin_snapshot_transfer(feed);
        }
    }
}

/* ---- hash checks ------------------------------------------------------------------------------*/

static void feeds_check(struct timer *timer)
{
    struct meta *meta = container_of(timer, struct meta, feeds.check);
    uint64_t applied = image_index(meta->image);
    list_each (it, &meta->feeds.list) {
        struct meta_feed *feed = container_of(it, struct meta_feed, link);
        if (feed->next == applied + 1 && feed->checked != applied) {
            struct chain frame = { 0 };
            uint8_t *head = feed_begin_frame(&frame, FEED_CHECK, applied, FEED_CHECK_BYTES);
            store_be64(head + 9, meta_image_hash(meta));
            feed->checked = applied;
            feed_send(feed, &frame);
        }
    }
}

void meta_feeds_work(struct meta *meta)
{
    bool unchecked = false;
    list_each (it, &meta->feeds.list) {
        struct meta_feed *feed = container_of(it, struct meta_feed, link);
        observer_feed_pump(feed);
        unchecked = unchecked || (feed->asked && feed->checked + 1 != feed->next);
    }
    if (unchecked && !timer_is_set(&meta->feeds.check)) {
        timer_set_in(&meta->feeds.check, meta->feeds.check_ns);
    }
}

/* ---- setup and teardown -----------------------------------------------------------------------*/

void meta_feeds_init(struct meta *meta)
{
    enum { CHECK_S = 10 };
    list_init(&meta->feeds.list);
    meta->feeds.check_ns = CHECK_S * NS_PER_S;
    timer_init(&meta->feeds.keepalive, meta->loop, feeds_send_keepalive);
    timer_init(&meta->feeds.check, meta->loop, feeds_check);
}

void meta_feeds_release(struct meta *meta)
{
    timer_cancel(&meta->feeds.check);
    meta_feeds_forget(meta);
    free(meta->feeds.recent.entries);
}

struct meta_feed *meta_feed_new(struct meta *meta, int32_t node,
                                const struct meta_feed_transport *transport, void *link)
{
    struct meta_feed *feed = mem_zalloc(sizeof *feed);
    *feed = (struct meta_feed){ .meta = meta, .node = node, .transport = transport, .to = link };
    list_push_back(&meta->feeds.list, &feed->link);
    return feed;
}

void meta_feed_free(struct meta_feed *feed)
{
    list_remove(&feed->link);
    end_snapshot_transfer(feed);
    free(feed);
}

void meta_feed_drained(struct meta_feed *feed)
{
    observer_feed_pump(feed);
}

int meta_feed_receive(struct meta_feed *feed, struct bytes frame)
{
    if (frame.len < FEED_FOLLOW_BYTES || frame.data[0] != FEED_FOLLOW) {
        return -EBADMSG;
    }
    end_snapshot_transfer(feed);
    feed->asked = true;
    feed->answered = false;
    feed->at_least = load_be64(frame.data + 2);
    feed->epoch = (int64_t)load_be64(frame.data + 10);
    feed->next = frame.data[1] != 0 || feed->epoch < 0 ? 0 : feed->at_least + 1;
    feed->checked = 0;
    loop_defer(feed->meta->loop, LOOP_ADVANCE, &feed->meta->work);
    return 0;
}
