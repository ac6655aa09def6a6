/* The metrics of topics and of their partitions, written some partitions at a time.
 *
 * Twenty series for each of thousands of partitions would be megabytes with each scrape. So where a
 * node has more than a thousand, the healthy ones are summed into one series per topic, without the
 * label `partition`, and only unhealthy ones have series of their own. Sums and filters by topic
 * give the same results either way. */
#ifndef CHRONIK_REPLICA_TOPIC_METRICS_H
#define CHRONIK_REPLICA_TOPIC_METRICS_H

#include <chronik/base/bytes.h>
#include <chronik/replica/scan.h>

struct replicas;
struct topic_sums;

/* Client traffic of a topic on this node. */
struct topic_traffic {
    uint64_t records_in, bytes_in, bytes_out, bytes_rejected;
    uint64_t produce_requests, fetch_requests, failed_produce, failed_fetch;
    /* Loop times: since when the node knows the topic, its last append as a leader, and the last
     * fetch of a consumer; 0: none. */
    uint64_t since_ns, written_ns, read_ns;
};

struct topic_metrics {
    const struct replicas *replicas;
    bool each;        /* every partition has series of its own */
    unsigned singles; /* unhealthy partitions with series of their own so far */
    struct topic_cursor cursor;
    struct topic_sums *sums;      /* of the cursor's topic so far */
    bool is_complete;             /* all topics are written */
    struct buf *families;         /* the lines of each metric family */
    struct topic_traffic traffic; /* of all topics, including deleted ones */
    uint64_t late_ns;             /* a transaction open since this time is late */
    uint64_t stalled_ns;          /* the longest stall of a last stable offset */
    uint64_t n_late, n_producers, lag_max;
};

void topic_metrics_init(struct topic_metrics *page, const struct replicas *replicas, bool each);
void topic_metrics_release(struct topic_metrics *page);

/* Writes topics for about `limit_ns`. Returns true after the last one, and in later calls. */
bool topic_metrics_write(struct topic_metrics *page, uint64_t limit_ns);

/* Appends what was written. */
void topic_metrics_append(const struct topic_metrics *page, struct buf *out);

#endif
