/* Feeding a follower: the leader's side of a replication stream.
 *
 * A follower opens one stream (a link of the channel PEER_FETCH) to each leader, and one more for
 * partitions that are far behind, so that catching up does not hold up the rest. Frames on it:
 *
 *   fetch    follower to leader: a Kafka Fetch request (version 18). It adds partitions,
 *            restarts them at an offset, or removes them. `session_epoch` counts up.
 *   progress follower to leader: the end and the durable end of partitions.
 *            Sent as soon as a durable end moves (rule 7 of docs/develop/durability.md).
 *            It also has the follower's throttle, which the leader enforces: the rate, and a wait
 *            if other leaders have used that rate.
 *   records  leader to follower: a Kafka Fetch response: batches, errors, high watermarks.
 *            `session_id` is the `session_epoch` of the newest fetch that the leader had received:
 *            the follower ignores responses that predate its last fetch of that partition.
 *            `snapshot_id.end_offset` says below which offset compaction has purged tombstones
 *            (log_purged_offset()): a replica with older records that ends there missed them.
 *            `throttle_ms` is the number of bytes that count against the follower's throttle, or -1
 *            for none. Older releases send 0; the follower then throttles by delaying its progress.
 *            A prepaid batch (feed_throttle.c) is counted in a frame before the batch is sent.
 *
 * After a fetch the leader sends every batch in the turn in which it was appended and before its
 * own write is durable, so that all replicas write at the same time. It does not wait for the
 * follower, as long as less than two chunks of the partition (of replica.fetch.max.bytes) are in
 * flight, or less on the whole stream than twice its rate times its round trip. An error ends this
 * until the follower fetches again. */
#ifndef CHRONIK_REPLICA_FEED_H
#define CHRONIK_REPLICA_FEED_H

#include <chronik/replica/replicas.h>

struct feed;

/* The first byte of every frame of a replication stream. */
enum feed_frame { FEED_FETCH = 1, FEED_PROGRESS, FEED_RECORDS };

enum { FEED_VERSION = 18 }; /* of Fetch */

/* Returns how many partitions a stream takes up, announces or drops in one turn. */
size_t feed_partitions_max(const struct replicas *replicas);

/* How a feed sends. `queued` returns the unsent bytes; a feed stops at its limit and continues when
 * feed_drained() is called. */
struct feed_transport {
    void (*send)(void *link, struct chain *frame);
    size_t (*queued)(void *link);
};

/* `catches_up`: the stream is for partitions that are far behind, and yields to clients. */
struct feed *feed_new(struct replicas *replicas, int32_t follower, bool catches_up,
                      const struct feed_transport *transport, void *link);

/* The link is not used after this call. A feed of many partitions is freed over several turns, or
 * by feeds_release(). */
void feed_free(struct feed *feed);
void feeds_release(struct replicas *replicas);

/* The link has room again. */
void feed_drained(struct feed *feed);

/* Returns the loop time since which records are in flight and the follower is silent, or 0. */
uint64_t feed_waits_since_ns(const struct feed *feed);

/* Handles a frame from the follower. Returns 0, or -EBADMSG: close the link. */
int feed_receive(struct feed *feed, struct bytes frame);

/* ---- retention and compaction -----------------------------------------------------------------*/

/* Returns true if retention may delete records of this log: only on a leader that is not suspended.
 * Followers take their log start from the leader, so one node with a wrong clock deletes nothing on
 * others. */
bool feeds_may_delete(const struct replicas *replicas, const struct log *log);

/* Call after retention has deleted records: followers get the new log start in this turn. */
void feeds_deleted(struct replicas *replicas, const struct log *log);

/* Returns the offset that a connected follower wants next in this leader epoch, even if its fetch
 * was refused; -1 if the follower has not fetched. `ret_start` gets the follower's local start. */
struct partition;
int64_t feeds_follower_offset(struct partition *p, int32_t follower, int64_t *ret_start);

/* Call before compaction: protects the tombstones that a follower has yet to read. */
void feeds_limit_purge(struct replicas *replicas);

#endif
