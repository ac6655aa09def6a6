/* The metadata of topics, with offsets and sizes from their leaders. */
#ifndef CHRONIK_TOOLS_ADMIN_TOPICS_H
#define CHRONIK_TOOLS_ADMIN_TOPICS_H

#include "names.h"
#include "rights.h"

struct partition_stats {
    int64_t start, end; /* offsets; -1: unknown, as there is no leader */
    int64_t size;       /* bytes of the leader's copy; -1 */
    int64_t since;      /* the first offset since the time of topics_find_time(); -1: none */
    int64_t hidden_size, hidden_end; /* of the leader's hidden records, after kept_space_read() */
};

struct topic {
    const char *name;
    struct metadata_response_topic *metadata;
    struct partition_stats *stats; /* of each partition */
    int64_t remote_size; /* bytes in the bucket; -1: it is not copied, or that is unknown */
};

/* Sorted by name; a topic's partitions are sorted, too. */
struct topics {
    const struct metadata_response *metadata;
    struct topic *items;
    size_t n;
};

/* Reads the named topics, and reports those that are missing or refused. Returns false if no broker
 * responds. */
bool topics_read(struct admin *admin, struct names names, struct topics *ret_topics);
bool topics_read_all(struct admin *admin, struct topics *ret_topics);

/* Returns NULL if there is no such topic. */
struct topic *topics_find(const struct topics *topics, struct text name);

/* Returns NULL if there is no such partition. */
struct partition_stats *topics_stats(const struct topics *topics, struct text name,
                                     int32_t partition);

/* Fills in the stats, with one request of each kind to each leader. */
void topics_measure(struct admin *admin, const struct topics *topics);

/* Fills in `remote_size`. Returns false if the cluster has no bucket, or does not tell. */
bool topics_measure_remote(struct admin *admin, const struct topics *topics);

/* Asks for the first record of each partition that is not older than that. */
void topics_find_time(struct admin *admin, const struct topics *topics, int64_t time_ms);

/* More about a partition's replicas. A member is NULL if the cluster is too old for it, or denies
 * it. */
struct partition_details {
    const struct describe_topic_partitions_response_partition
        *eligible; /* eligible leader replicas */
    const struct list_partition_reassignments_response_partition *move; /* n_replicas 0: none */
};

/* Returns an array for each topic; `page` is the number of partitions per request. */
struct partition_details **topics_read_details(struct admin *admin, const struct topics *topics,
                                               int32_t page);

enum { TOPICS_PAGE = 2000 }; /* as Kafka's tools do */

/* Sums over the partitions; -1 if one is unknown. */
int64_t topic_records(const struct topic *topic);
int64_t topic_size(const struct topic *topic);

/* The value of a setting for each of the topics; null: unknown. NULL: no broker responds. */
struct text *topics_setting(struct admin *admin, const struct topics *topics, const char *name);

/* Selects the partitions for a request to a node. */
typedef bool topics_pick(const struct topic *topic, const struct metadata_response_partition *p,
                         int32_t node, const void *arg);

/* Asks a node how large its replicas are, of the partitions that are picked. */
struct client_call *topics_request_log_dirs(struct admin *admin, const struct topics *topics,
                                            int32_t node, topics_pick *pick, const void *arg);

/* Parses "orders-3" or "orders/3", and returns false for other text. `*ret_rest` is the text after
 * a '=', or null. */
bool partition_read(const char *text, struct text *ret_topic, int32_t *ret_partition,
                    struct text *ret_rest);

/* The metadata without topics; NULL, after reporting it, if no broker responds. */
const struct metadata_response *topics_read_brokers(struct admin *admin);

static inline bool ids_have(const int32_t *ids, int32_t n, int32_t id)
{
    for (int32_t i = 0; i < n; i++) {
        if (ids[i] == id) {
            return true;
        }
    }
    return false;
}

#endif
