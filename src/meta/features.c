/* The table of features. */
#include <chronik/meta/features.h>

const struct meta_feature meta_features[] = {
    /* 4.4-IV2: tools read a cluster's release from it. From IV1 of 3.3 on, like Apache Kafka 4. */
    { "metadata.version", 7, 33, 0 },
    { "kraft.version", 0, 1, 0 },
    { LEVEL_FEATURE, 0, LEVEL_MAX, 0 },
    { TRANSACTION_FEATURE, 0, TRANSACTION_MAX, LEVEL_OF_TRANSACTIONS },
    { GROUP_FEATURE, 0, 1, LEVEL_OF_GROUPS },
    { STREAMS_FEATURE, 0, 1, LEVEL_OF_GROUPS },
    { SHARE_FEATURE, 0, SHARE_VERSION_DLQ, LEVEL_OF_SHARE },
    { ELR_FEATURE, 0, 1, LEVEL_OF_MOVING_IN },
};

const unsigned meta_feature_count = countof(meta_features);

const struct meta_feature *meta_feature_find(struct text name)
{
    for (unsigned i = 0; i < meta_feature_count; i++) {
        if (text_is(name, meta_features[i].name)) {
            return &meta_features[i];
        }
    }
    return NULL;
}

const char *meta_level_adds(int16_t level)
{
    static const char *const ADDS[LEVEL_MAX + 1] = {
        [0] = "",
        [1] = ("one min.insync.replicas for all nodes; no producer id in a directory that brings "
               "topics is given out again"),
        [2] = "nodes join a running cluster; brokers can be drained and removed, replicas of "
              "missing ones are made anew, topics grow with the cluster",
        [3] = "the cluster chooses the voters of its metadata, and replaces dead voters; a node "
              "whose disk was lost comes back under its id; users with passwords (SCRAM), and "
              "rules for what "
              "they may do",
        [4] = "links between nodes are always encrypted; listeners that speak TLS need no keys of "
              "your own; transactions; quotas of clients, "
              "delegation tokens; large batches are written to the disk "
              "once",
        [5] = "consumer groups and streams groups (group.protocol=consumer, streams); settings of "
              "groups",
        [6] = "share groups (queues), with dead-letter queues",
        [7] = "several log directories on a node; several journal writes in flight",
        [8] = "tiered storage: records in a bucket",
        [9] = "older copies of disks and buckets are recognized; deletions of topics are recorded",
        [10] = "more than 200,000 partitions",
        [11] = "mirrors of other clusters; a schema registry",
        [12] = "deleted topics can be restored without a bucket; topics can be protected",
        [13] = "a promoted topic has exactly the records and end offsets of its source",
        [14] = "audit trail, topic policies, group ACLs, share group delays, leader racks",
        [15] =
            "a full, slow or unreachable node is set aside, and its clients are served elsewhere",
        [16] = "a wrong retention or trim can be undone in place",
        [17] = "kept data gives way above chronik.kept.disk.limit; running groups can be reset",
    };
    return level >= 0 && level <= LEVEL_MAX ? ADDS[level] : NULL;
}
