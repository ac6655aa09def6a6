/* The metadata of topics, with offsets and sizes from their leaders. */
#ifndef CHRONIK_TOOLS_ADMIN_TOPICS_H
#define CHRONIK_TOOLS_ADMIN_TOPICS_H

#include "tools/chronikctl/ctl.h"

struct partition_stats {
    int64_t start, end; /* offsets; -1: unknown, as there is no leader */
    int64_t size;       /* bytes of the leader's copy; -1 */
    int64_t since;      /* the first offset since the time of topics_find_time(); -1: none */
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

/* Reads the topics of the command line, expanding patterns; all topics if it names none. Failures
 * are reported. Returns false if no broker responds. */
bool topics_read(struct ctl *ctl, struct topics *ret_topics);

/* Reads all topics, whatever the command line names. */
bool topics_read_all(struct ctl *ctl, struct topics *ret_topics);

/* Returns NULL if there is no such topic. */
struct topic *topics_find(const struct topics *topics, struct text name);

/* Fills in the stats, with one request of each kind to each leader. */
void topics_measure(struct ctl *ctl, const struct topics *topics);

/* Fills in `remote_size`. Returns false if the cluster has no bucket, or does not tell. */
bool topics_measure_remote(struct ctl *ctl, const struct topics *topics);

/* Asks for the first record of each partition that is not older than that. */
void topics_find_time(struct ctl *ctl, const struct topics *topics, int64_t time_ms);

/* More about a partition's replicas. A member is NULL if the cluster is too old for it, or denies
 * it. */
struct partition_details {
    const struct describe_topic_partitions_response_partition
        *eligible; /* eligible leader replicas */
    const struct list_partition_reassignments_response_partition *move; /* n_replicas 0: none */
};

/* Returns an array for each topic; `page` is the number of partitions per request. */
struct partition_details **topics_read_details(struct ctl *ctl, const struct topics *topics,
                                               int32_t page);

enum { TOPICS_PAGE = 2000 }; /* as Kafka's tools do */

/* Sums over the partitions; -1 if one is unknown. */
int64_t topic_records(const struct topic *topic);
int64_t topic_size(const struct topic *topic);

/* The value of a setting for each of the topics; null: unknown. NULL: no broker responds. */
struct text *topics_setting(struct ctl *ctl, const struct topics *topics, const char *name);

/* settings.c: adds a table of the settings that differ from their default, of topics or groups. */
void settings_put_of(struct ctl *ctl, bool of_groups, const struct text *names, size_t n);

/* settings.c: the value of a group's setting; null if it has none, or after reporting a failure. */
struct text settings_group_value(struct ctl *ctl, struct text group, const char *name);

/* settings.c: min.insync.replicas as it is set, however few replicas the topic has; 0 after
 * reporting a failure. */
int64_t settings_min_isr(struct ctl *ctl, struct text topic);

/* topic_replicas.c: runs topic alter --replicas. */
void topic_alter_replicas(struct ctl *ctl);

/* Selects the partitions for a request to a node. */
typedef bool topics_pick(const struct topic *topic, const struct metadata_response_partition *p,
                         int32_t node, const void *arg);

/* Asks a node how large its replicas are, of the partitions that are picked. */
struct client_call *topics_request_log_dirs(struct ctl *ctl, const struct topics *topics,
                                            int32_t node, topics_pick *pick, const void *arg);

/* Parses "orders-3" or "orders/3", and returns false for other text. `*ret_rest` is the text after
 * a '=', or null. */
bool partition_read(const char *text, struct text *ret_topic, int32_t *ret_partition,
                    struct text *ret_rest);

/* Returns true if a --topic flag selects the topic, and with "orders:0,1" this partition of it, or
 * if there is no such flag. `partition` -1: any. */
bool topics_is_selected(const struct ctl *ctl, struct text name, int32_t partition);

/* The metadata without topics; NULL, after reporting it, if no broker responds. */
const struct metadata_response *topics_read_brokers(struct ctl *ctl);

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
