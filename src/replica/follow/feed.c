/* The leader's side of a replication stream.
 *
 * The happy path: a fetch names a partition and an offset. From then on every append is read from
 * the log's memory and sent in the same turn, chunk after chunk, without waiting for the follower.
 * The follower reports its end and durable end; both go to the in-sync set (replica/isr.h), and
 * make room for further chunks.
 *
 * What can go wrong: the follower's log has diverged (the response says where, and its reports are
 * ignored until it has truncated: rule 13); a read fails (the follower gets the error and fetches
 * again later); the follower is slow (chunks in flight are bounded per partition, unsent bytes and
 * disk reads per feed, and the rest waits). */
#include "feed_internal.h"

/* ---- retention --------------------------------------------------------------------------------*/

bool feeds_may_delete(const struct replicas *r, const struct log *log)
{
    const struct partition *p = replicas_partition_of(r, log);
    return p != NULL && p->role == PARTITION_LEADER && replicas_may_delete(r) &&
           (!hidden_is_moving(p) || store_is_full(log_store(log)));
}

void feeds_deleted(struct replicas *r, const struct log *log)
{
    struct partition *p = replicas_partition_of(r, log);
    if (p != NULL) {
        partition_appended(p);
    }
}

/* ---- life cycle -------------------------------------------------------------------------------*/

size_t feed_partitions_max(const struct replicas *r)
{
    enum { PARTITION_UNITS = 3 };
    return max_u64(loop_budget(r->loop) / PARTITION_UNITS, 1);
}

/* Frees up to `n` entries of a closed feed, and with the last one the feed. */
static void feed_free_entries(struct feed *feed, size_t n)
{
    for (; n > 0 && feed->entries.n > 0; n--) {
        feed_remove(container_of(map_first(&feed->entries), struct feed_entry, node));
    }
    if (feed->entries.n > 0) {
        loop_defer(feed->replicas->loop, LOOP_NEXT, &feed->dismantle);
        return;
    }
    loop_task_cancel(&feed->dismantle);
    list_remove(&feed->closed);
    map_release(&feed->entries);
    free(feed);
}

static void feed_dismantle(struct loop_task *task)
{
    struct feed *feed = container_of(task, struct feed, dismantle);
    feed_free_entries(feed, feed_partitions_max(feed->replicas));
}

/* A link reports that it has drained only if its queue has been above NET_HIGH_WATER. */
static void feeds_divide_memory(struct replicas *r, unsigned n_feeds)
{
    uint64_t part = budget_bytes(r->memory_bytes, BUDGET_FEEDS) / max_u64(n_feeds, 1);
    r->n_feeds = n_feeds;
    r->feed_bytes = max_u64(min_u64(part / 2, FEED_UNSENT_MAX), NET_HIGH_WATER + 1);
}

struct feed *feed_new(struct replicas *replicas, int32_t follower, bool catches_up,
                      const struct feed_transport *transport, void *link)
{
    struct feed *feed = mem_zalloc(sizeof *feed);
    feeds_divide_memory(replicas, replicas->n_feeds + 1);
    feed->replicas = replicas;
    feed->follower = follower;
    feed->catches_up = feed->window.has_small_chunks = catches_up;
    feed->throttles = throttles_of_follower(replicas, follower);
    feed->broker_epoch = -1;
    feed->frame_bytes = FEED_FRAME_BYTES;
    feed->announce_ns = FEED_ANNOUNCE_MS * NS_PER_MS;
    feed->transport = transport;
    feed->link = link;
    map_init(&feed->entries);
    list_init(&feed->dirty);
    list_init(&feed->moved);
    list_init(&feed->held);
    loop_task_init(&feed->run, feed_run);
    loop_task_init(&feed->dismantle, feed_dismantle);
    timer_init(&feed->announce, replicas->loop, feed_announce);
    timer_init(&feed->pace_timer, replicas->loop, feed_pace_expired);
    return feed;
}

void feed_drained(struct feed *feed)
{
    feed_run_soon(feed);
}

uint64_t feed_waits_since_ns(const struct feed *feed)
{
    return feed != NULL && feed->in_flight > 0 ? feed->quiet_ns : 0;
}

void feed_free(struct feed *feed)
{
    if (feed == NULL) {
        return;
    }
    feeds_divide_memory(feed->replicas, feed->replicas->n_feeds - 1);
    feed->link = NULL;
    loop_task_cancel(&feed->run);
    timer_cancel(&feed->announce);
    timer_cancel(&feed->pace_timer);
    list_push_back(&feed->replicas->closed_feeds, &feed->closed);
    feed_dismantle(&feed->dismantle);
}

void feeds_release(struct replicas *r)
{
    list_each (it, &r->closed_feeds) {
        feed_free_entries(container_of(it, struct feed, closed), SIZE_MAX);
    }
}
