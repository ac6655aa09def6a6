/* The queue of partitions that wait for a replication throttle. All feeds of a node share it.
 *
 * A partition whose follower is outside the ISR needs a grant for each chunk. The oldest waiting
 * partition whose throttles are all free gets the next grant. A grant is charged at once, so that
 * concurrent disk reads do not exceed the rate, and is corrected when the chunk's size is known.
 *
 * A chunk normally delays the next chunk. No chunk follows the last batch of a log, so a large last
 * batch is prepaid: it waits for its own time. Otherwise a move of few batches would be too fast.
 *
 * A waiting partition holds no resource of its feed, so it delays no other partition. */
#include "feed_internal.h"

#include <chronik/meta/image.h>

static struct throttle *feed_throttle_at(const struct feed *feed, unsigned which)
{
    return which == FEED_THROTTLE_LEADER     ? &feed->replicas->throttles.sent
           : which == FEED_THROTTLE_FOLLOWER ? &feed->throttles->received
                                             : &feed->throttles->moves;
}

/* Returns the set of throttles that apply to the entry now. */
static unsigned feed_throttles_of(struct feed_entry *entry, const struct partition *p)
{
    const struct feed *feed = entry->feed;
    const struct replicas *r = feed->replicas;
    unsigned limited = 0;
    for (unsigned i = 0; i < FEED_THROTTLES; i++) {
        limited |= (unsigned)(feed_throttle_at(feed, i)->rate != 0) << i;
    }
    if (limited == 0 || isr_counts(p, feed->follower)) {
        return 0;
    }
    if (entry->listed_version != r->throttles.version) {
        entry->listed_version = r->throttles.version;
        entry->listed = (unsigned)throttle_lists(p, THROTTLE_LEADER, r->node_id)
                            << FEED_THROTTLE_LEADER |
                        (unsigned)throttle_lists(p, THROTTLE_FOLLOWER, feed->follower)
                            << FEED_THROTTLE_FOLLOWER;
    }
    const struct image_partition *state = partition_metadata(p);
    bool moves = state != NULL && state->own_move &&
                 image_has(state->adding, state->n_adding, feed->follower);
    return limited & (entry->listed | (unsigned)moves << FEED_THROTTLE_MOVES);
}

static uint64_t feed_throttled_until_ns(const struct feed_entry *entry)
{
    uint64_t until_ns = 0;
    for (unsigned i = 0; i < FEED_THROTTLES; i++) {
        if ((entry->throttled >> i & 1) != 0) {
            until_ns = max_u64(until_ns, feed_throttle_at(entry->feed, i)->until_ns);
        }
    }
    return until_ns;
}

static uint64_t feed_chunk_bytes(const struct feed_entry *entry, uint64_t bytes)
{
    for (unsigned i = 0; i < FEED_THROTTLES; i++) {
        if ((entry->throttled >> i & 1) != 0) {
            bytes = throttle_chunk_bytes(feed_throttle_at(entry->feed, i), bytes);
        }
    }
    return bytes;
}

static void feed_grant(struct feed_entry *entry, uint64_t now_ns)
{
    if (entry->prepayment == FEED_PREPAYING) {
        entry->prepayment = FEED_PREPAID;
        return;
    }
    check(entry->granted == 0 && list_empty(&entry->waiting));
    uint64_t bytes = feed_chunk_bytes(entry, entry->max_bytes);
    for (unsigned i = 0; i < FEED_THROTTLES; i++) {
        if ((entry->throttled >> i & 1) != 0) {
            throttle_charge(feed_throttle_at(entry->feed, i), now_ns, bytes);
        }
    }
    entry->granted = (uint32_t)bytes;
}

void feeds_grant_soon(struct replicas *r)
{
    if (!list_empty(&r->throttles.waiting)) {
        loop_defer(r->loop, LOOP_NEXT, &r->throttles.grant);
    }
}

void feeds_grant(struct loop_task *task)
{
    struct replicas *r = container_of(task, struct replicas, throttles.grant);
    uint64_t now_ns = loop_now_ns(r->loop), next_ns = UINT64_MAX;
    size_t n_left = feed_partitions_max(r);
    list_each (it, &r->throttles.waiting) {
        struct feed_entry *entry = container_of(it, struct feed_entry, waiting);
        uint64_t until_ns = feed_throttled_until_ns(entry);
        bool is_outdated = entry->listed_version != r->throttles.version;
        if (!is_outdated && until_ns > now_ns) {
            next_ns = min_u64(next_ns, until_ns);
            continue;
        }
        list_remove(&entry->waiting);
        if (!is_outdated) {
            feed_grant(entry, now_ns);
        }
        list_remove(&entry->dirty); /* a held entry must use or return its grant too */
        feed_mark_dirty(entry);
        if (--n_left == 0) {
            feeds_grant_soon(r);
            return;
        }
    }
    if (next_ns != UINT64_MAX) {
        timer_set_at(&r->throttles.timer, next_ns);
    }
}

uint32_t feed_throttle_admit(struct feed_entry *entry, const struct partition *p)
{
    struct replicas *r = entry->feed->replicas;
    if (entry->prepayment == FEED_PREPAYING) {
        if (feed_throttles_of(entry, p) == entry->throttled) {
            if (list_empty(&entry->waiting)) {
                list_push_front(&r->throttles.waiting, &entry->waiting);
                feeds_grant_soon(r);
            }
            return 0;
        }
        feed_throttle_settle(entry, 0);
    }
    if (entry->granted > 0) {
        return entry->granted;
    }
    unsigned before = entry->throttled;
    entry->throttled = feed_throttles_of(entry, p);
    if (entry->throttled == 0) {
        list_remove(&entry->waiting);
        return entry->max_bytes;
    }
    uint64_t now_ns = loop_now_ns(r->loop);
    if (list_empty(&r->throttles.waiting) && feed_throttled_until_ns(entry) <= now_ns) {
        feed_grant(entry, now_ns);
    } else if (list_empty(&entry->waiting) || entry->throttled != before) {
        list_remove(&entry->waiting);
        list_push_back(&r->throttles.waiting, &entry->waiting);
        feeds_grant_soon(r);
    }
    return entry->granted;
}

static void feed_correct_grant(struct feed_entry *entry, uint64_t bytes)
{
    for (unsigned i = 0; i < FEED_THROTTLES; i++) {
        if ((entry->throttled >> i & 1) != 0) {
            throttle_correct(feed_throttle_at(entry->feed, i), entry->granted, bytes);
        }
    }
    feeds_grant_soon(entry->feed->replicas);
}

bool feed_throttle_prepay(struct feed_entry *entry, uint64_t bytes)
{
    check(entry->granted > 0 && entry->prepayment != FEED_PREPAYING);
    if (entry->prepayment == FEED_PREPAID || feed_chunk_bytes(entry, bytes) == bytes) {
        return false;
    }
    feed_correct_grant(entry, bytes);
    entry->granted = (uint32_t)bytes;
    entry->prepayment = FEED_PREPAYING;
    return true;
}

void feed_throttle_yield(struct feed_entry *entry)
{
    if (entry->prepayment == FEED_NOT_PREPAID) {
        feed_throttle_settle(entry, 0);
    }
}

void feed_throttle_settle(struct feed_entry *entry, uint64_t bytes)
{
    if (entry->granted > 0) {
        feed_correct_grant(entry, bytes);
        entry->granted = 0;
        entry->prepayment = FEED_NOT_PREPAID;
    }
}

void feed_throttle_report(struct feed *feed, int64_t rate, int64_t wait_ms)
{
    struct throttle *throttle = &feed->throttles->received;
    if ((uint64_t)rate == throttle->rate && wait_ms == 0) {
        return;
    }
    uint64_t now_ns = loop_now_ns(feed->replicas->loop);
    throttle_set_rate(throttle, now_ns, rate);
    if (throttle->rate != 0 && wait_ms > 0) {
        throttle->until_ns = max_u64(throttle->until_ns, now_ns + ms_to_ns(wait_ms));
    }
    feeds_grant_soon(feed->replicas);
}
