/* The features of a cluster: what its nodes can do, agreed on for all of them (KIP-584). */
#ifndef CHRONIK_META_FEATURES_H
#define CHRONIK_META_FEATURES_H

#include <chronik/base/text.h>

/* The level at which a cluster writes what an older release could not read: commands, the image,
 * messages between nodes, files. A schema that has changed at level N has a version N, and is
 * written in the newest version up to the level that brought something (wire_version_at). Level 0
 * is all that the first release knew. */
#define LEVEL_FEATURE "chronik.version"
enum { LEVEL_MAX = 17 }; /* of this release */

/* From this level on voters grant leases, and the metadata has one min.insync.replicas for all
 * nodes. */
enum { LEVEL_OF_LEASES = 1, LEVEL_OF_MIN_ISR = 1 };

/* From this level on nodes can join a running cluster. */
enum { LEVEL_OF_JOINING = 2 };

/* From this level on replicas move by themselves: duties of brokers, topics that grow, brokers that
 * are removed. */
enum { LEVEL_OF_MOVES = 2 };

/* From this level on the cluster chooses its own voters, and a node that has lost its disk rejoins
 * under its id. */
enum { LEVEL_OF_VOTERS = 3 };

/* From this level on the metadata has users and their credentials. */
enum { LEVEL_OF_USERS = 3 };

/* From this level on the metadata has access rules. */
enum { LEVEL_OF_RULES = 3 };

/* From this level on the metadata has the cluster's own keys, quotas and delegation tokens, and
 * nodes talk to each other by TLS only. */
enum { LEVEL_OF_KEYS = 4 };

/* From this level on there are transactions. */
enum { LEVEL_OF_TRANSACTIONS = 4 };

/* Kafka's, from which clients see that a producer gets another epoch with each end of a transaction
 * (KIP-890). Raised with the level that brings transactions. */
#define TRANSACTION_FEATURE "transaction.version"
enum { TRANSACTION_MAX = 2 };

/* From this level on large appends may bypass the journal, which then only records their place. */
enum { LEVEL_OF_DIRECT_APPENDS = 4 };

/* From this level on every follower can truncate to what it knows to be committed: an older release
 * would go offline. */
enum { LEVEL_OF_TRUNCATE_TO_COMMITTED = 4 };

/* From this level on there are consumer and streams groups, and settings of groups. */
enum { LEVEL_OF_GROUPS = 5 };

/* Kafka's features for consumer groups (KIP-848) and streams groups (KIP-1071). */
#define GROUP_FEATURE   "group.version"
#define STREAMS_FEATURE "streams.version"

/* From this level on there are share groups (KIP-932). */
enum { LEVEL_OF_SHARE = 6 };

/* From this level on a node without metadata asks a voter that has dialled it for the list of
 * voters. It depends on the release at the other end of the link, not on the cluster's level. */
enum { LEVEL_OF_ASKING_FOR_VOTERS = 6 };

/* Kafka's feature for share groups, whose second level adds dead-letter queues (KIP-1191). */
#define SHARE_FEATURE "share.version"
enum { SHARE_VERSION_DLQ = 2 };

/* From this level on the journal may have several writes in flight. */
enum { LEVEL_OF_CONCURRENT_WRITES = 7 };

/* From this level on a node may have several log directories. */
enum { LEVEL_OF_DIRECTORIES = 7 };
#define SEVERAL_DIRECTORIES_NEED_LEVEL                                                             \
    "several log directories need " LEVEL_FEATURE " 7, since an older release could not take "     \
    "this node back: start with the first directory alone, and raise the level (chronikctl "       \
    "upgrade)"

/* From this level on topics may have records in remote storage. */
enum { LEVEL_OF_REMOTE_STORAGE = 8 };

/* From this level on the metadata remembers which topics it has deleted, and how far each log
 * directory has come (meta/history.h). */
enum { LEVEL_OF_HISTORY = 9 };

/* From this level on a cluster may have more than 200,000 partitions. */
enum { LEVEL_OF_SCALE = 10 };

/* From this level on there are mirrors of other clusters, and a schema registry. */
enum { LEVEL_OF_MIRRORS = 11, LEVEL_OF_REGISTRY = 11 };

/* From this level on the metadata has what is needed to undo deletions and to recover replicas. */
enum { LEVEL_OF_RECOVERY = 12 };

/* From this level on the promotion of a mirrored partition takes no offset, mirrors write
 * substitute markers, and a tiered topic that is restored after its deletion ignores the old
 * producer sequences. */
enum { LEVEL_OF_MOVING_IN = 13 };

/* From this level on every node keeps the audit trail, and knows ACLs for groups, topic policies,
 * the delays of share groups and preferred leader racks. */
enum { LEVEL_OF_TEAMS = 14 };

/* From this level on a node has a file of the credentials that follow its variables. */
enum { LEVEL_OF_LISTED_USERS = 15 };

/* From this level on the controller sets impaired nodes aside (meta/impairment.h). */
enum { LEVEL_OF_IMPAIRMENTS = 15 };

/* From this level on trims, a lowered retention and resets of offsets can be undone, and a restored
 * topic can displace another topic (meta/kept.h). */
enum { LEVEL_OF_UNDOING = 15 };

/* From this level on prefixes have topic policies, with budgets (meta/prefix_policy.h). */
enum { LEVEL_OF_BUDGETS = 15 };

/* From this level on a full ring of the audit trail drops the events of its largest holders. */
enum { LEVEL_OF_FAIR_TRAIL = 15 };

/* From this level on checkpoints leave the rows of closed segments to their base. */
enum { LEVEL_OF_SEGMENT_TABLE = 15 };

/* From this level on a node may ask a member for nothing but the list of voters, and a voter may
 * deposit its token with another voter. */
enum { LEVEL_OF_DISCOVERY = 15 };

/* From this level on transactional.id.expiration.ms can be changed at run time. */
enum { LEVEL_OF_ID_EXPIRY = 15 };

/* From this level on one order deletes a mirrored topic and has it copied again. */
enum { LEVEL_OF_RECOPYING = 15 };

/* From this level on the topics of an accepted bucket return (meta/bucket_record.h). */
enum { LEVEL_OF_LOST_TOPICS = 15 };

/* From this level on the coordinators' records name the principal that holds their memory. */
enum { LEVEL_OF_HOLDERS = 15 };

/* From this level on, a trim or a lowered retention hides records before they are deleted
 * (meta/hidden.h). */
enum { LEVEL_OF_HIDING = 16 };

/* From this level on, every restore that copies uses the state RESTORING, and the note of a kept
 * log lists its files. */
enum { LEVEL_OF_CHECKED_RESTORES = 16 };

/* From this level on, a node without the keys for OAuth tokens is set aside. */
enum { LEVEL_OF_MISSING_KEYS = 16 };

/* From this level on, kept data gives way above chronik.kept.disk.limit, a step of hidden records
 * keeps its first time, and a hold lasts for an hour. */
enum { LEVEL_OF_KEPT_LIMIT = 17 };

/* From this level on, the metadata has the highest log start offset of a mirror's source. */
enum { LEVEL_OF_SOURCE_STARTS = 17 };

/* From this level on, a committed offset can have the guard of a live reset. */
enum { LEVEL_OF_LIVE_RESETS = 17 };

/* Kafka's feature for eligible leader replicas (KIP-966). Elections use the ELR at either level;
 * level 0 only changes the ISR that clients see of a partition without a leader. */
#define ELR_FEATURE "eligible.leader.replicas.version"

/* With "true" as the only config of a topic, CreateTopics brings back the last deleted topic of
 * that name from the bucket. With the id of a deleted topic it begins a restore (kept.h), which
 * needs ALTER on the cluster. A second id, after a space, is that of the topic which has the name
 * now; the same metadata entry deletes that topic. */
#define UNDELETE_CONFIG "chronik.undelete"

/* With this as the only config of a topic, CreateTopics mounts a topic of another cluster; that
 * needs ALTER on the cluster. The value is "REMOTE-ID CLUSTER:BELOW-EPOCH,… URL": the topic's id in
 * the bucket, its origins with their ids as in keys, and the bucket. */
#define MOUNT_CONFIG "chronik.mount"

/* What the level adds, for the operator; NULL: a level of a newer release. */
const char *meta_level_adds(int16_t level);

struct meta_feature {
    const char *name;
    int16_t min, max; /* levels that this code can do; a new cluster begins with the highest */
    int16_t since;    /* level of LEVEL_FEATURE that it needs, and that raises it to `max` */
};

/* All of them. */
extern const struct meta_feature meta_features[];
extern const unsigned meta_feature_count;

/* NULL: there is no such feature. */
const struct meta_feature *meta_feature_find(struct text name);

#endif
