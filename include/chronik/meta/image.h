/* The cluster, as all nodes agree on it: brokers, topics, partitions, configs, users, access rules,
 * quotas, producer ids.
 *
 * The image is a replicated state machine. A Raft entry is a batch of commands
 * (src/meta/schema/command.api), and image_apply() applies one: total, deterministic, without I/O.
 * At equal Raft index the images of all nodes are equal, and so are their hashes. Nothing else
 * changes an image.
 *
 * The controller decides commands against one particular image (src/meta/controller/controller.h),
 * which the entry names as its `base`. On any other image the entry's commands are rejected as a
 * whole, and decided again. Each command also checks its own preconditions.
 *
 * A pointer into an image is valid until an entry changes that object, so a caller that waits keeps
 * ids. The order of iteration is the same on every node.
 *
 * Members have the names of their fields in src/meta/schema/fields.api, and are copied by these
 * names; docs/develop/metadata.md says how to add one. */
#ifndef CHRONIK_META_IMAGE_H
#define CHRONIK_META_IMAGE_H

#include <chronik/base/map.h>
#include <chronik/base/text.h>
#include <chronik/base/uuid.h>
#include <chronik/meta/acl.h>
#include <chronik/meta/quota.h>
#include <chronik/sasl/scram.h>
#include <chronik/wire/error.h>
#include <chronik/wire/topic_name.h>

enum {
    IMAGE_REPLICAS_MAX = 64,       /* of a partition */
    IMAGE_PARTITIONS_MAX = 200000, /* of a topic; below LEVEL_OF_SCALE also of the cluster */
    IMAGE_CLUSTER_PARTITIONS_MAX = 1500000, /* the highest chronik.partitions.max */
    /* The highest partition and leader epoch in an image, and in an adopted log. Each
     * leaves room for a million changes. */
    IMAGE_EPOCH_MAX = INT32_MAX - (1 << 20),
    IMAGE_EPOCH_ADOPTED_MAX = INT32_MAX - (2 << 20),
};

/* Kafka's numbers for config resource types. */
enum image_resource {
    IMAGE_TOPIC = 2,
    IMAGE_BROKER = 4, /* the name is the broker's id; "" is the default of all brokers */
    IMAGE_CLIENT_METRICS = 16,
    IMAGE_GROUP = 32,
    IMAGE_POLICY = 112, /* not Kafka's: the name is a prefix of topics (prefix_policy.h) */
    IMAGE_AGREED = -1,  /* not Kafka's: values that all nodes must share (agreed.h) */
};

/* Explicit settings, sorted by name; defaults are not included. */
struct image_config {
    char *name, *value;
};

struct image_configs {
    struct image_config *items;
    size_t n;
};

/* ---- brokers ----------------------------------------------------------------------------------*/

/* An endpoint's security protocol; the numbers are Apache Kafka's. */
enum image_security { IMAGE_PLAINTEXT, IMAGE_SSL, IMAGE_SASL_PLAINTEXT, IMAGE_SASL_SSL };

struct image_endpoint {
    char *listener, *host;
    uint16_t port;
    int16_t security; /* enum image_security */
};

struct image_directory {
    struct uuid id;
    bool known;      /* its topics have been adopted or rejected (docs/develop/architecture.md) */
    bool offline;    /* it has failed, hangs, or was missing at the start; so are its replicas */
    char *path;      /* at the broker's last registration; NULL if unknown, as below level 3 */
    char *mount;     /* mount point of its file system */
    int64_t bytes;   /* size of that file system */
    int64_t stamped; /* an index that its mark has reached (meta/history.h); 0: none is known */
};

struct image_broker {
    int32_t id;
    int64_t epoch;              /* Raft index of its registration */
    struct uuid incarnation;    /* new with each start of the process */
    struct uuid raft_directory; /* id of its Raft directory; changes when that is wiped */
    bool fenced;                /* does not serve: leads no partition, and is not elected */
    bool stopping;     /* in controlled shutdown: hands over its partitions, and is fenced next */
    int8_t impairment; /* enum impairment; only a restart or the controller ends it */
    char *rack;        /* NULL: none */
    struct image_endpoint *endpoints;
    struct image_directory *directories;
    unsigned n_endpoints, n_directories;
    /* Its address for other nodes; NULL for a voter that registered before level 2. */
    char *node_host;
    uint16_t node_port;
    /* 1: its clients are subject to ACLs; 0: they are not; -1: unknown, as below level 3. */
    int8_t authorizes;
    char *bucket; /* its chronik.remote; "": none; NULL: unknown, as below level 8 */
};

/* ---- topics -----------------------------------------------------------------------------------*/

/* Leader recovery state; the first two values are those of KIP-704. In an undecided partition no
 * replica is known to have all acknowledged records: it has no leader until each eligible replica
 * has reported its log end, or an operator decides. Older releases treat it as recovered. */
enum image_recovery { IMAGE_RECOVERED = 0, IMAGE_RECOVERING = 1, IMAGE_UNDECIDED = 2 };

/* The remote range of a partition: the bucket has the records [start, end), as the named manifest
 * lists them (docs/develop/tiered-storage.md). `start` is the partition's log start offset. Both
 * are -1 once tiering was turned off. */
struct image_remote {
    int64_t version; /* rises with each change */
    int64_t start, end;
    int64_t manifest; /* its number; 0 if and only if the range is empty */
    int32_t manifest_epoch, manifest_mark;
    int32_t last_epoch; /* of the record before `end`; -1 if the range is empty */
    int32_t n_segments; /* of the manifest, as are the next two */
    int64_t bytes;
    int64_t oldest_ms; /* the age of the first segment counts from then */
    bool on_hold;      /* the bucket does not match: replicas keep what they have */

    /* The segments with offsets in [kept_start, kept_end) are deleted, but stay in the bucket for a
     * grace period (replica/kept_range.h). It counts from `kept_first_ms` below `kept_middle`, and
     * from `kept_last_ms` above. All are 0 if nothing is kept. */
    int64_t kept_start, kept_middle, kept_end;
    int64_t kept_first_ms, kept_last_ms;
    int64_t kept_bytes; /* an estimate */
};

/* Accepts NULL. */
static inline bool image_remote_is_on(const struct image_remote *remote)
{
    return remote != NULL && remote->end >= 0;
}

struct image_partition {
    int32_t leader; /* -1: none */
    int32_t leader_epoch;
    int32_t epoch;       /* rises with every change (Kafka's partition epoch) */
    int32_t last_leader; /* the previous leader while there is none; otherwise -1 */
    /* Raft index at which this leader epoch began, or that of a later snapshot. */
    uint64_t led_since;
    /* Raft index since which `elr` has not been empty, so that nothing was committed; 0 if that
     * index precedes the snapshot from which the image was loaded. */
    int64_t elr_since;
    /* No completed unclean election began a later leader epoch than this. A snapshot below level 12
     * raises it to the leader epoch, so it may differ between nodes and is not hashed. */
    int32_t recovered_epoch;
    /* The last leader epoch in which the ISR had all replicas, before the latest change. */
    int32_t confirmed_epoch;
    /* The last leader epoch whose election trusted a disk, because the leader had restarted or was
     * not eligible; 0 if there is none. If that disk was an older copy, the log lacks committed
     * records from `disk_last_epoch` on (rule 14). */
    int32_t disk_epoch, disk_last_epoch;
    /* The ISR has truncated the leader epochs between these two, exclusively (rule 31). */
    int32_t void_after, void_before;
    uint8_t recovery; /* enum image_recovery */
    bool own_move;    /* the controller, not an operator, started the reassignment */
    uint8_t n_replicas, n_isr, n_elr, n_adding, n_removing;
    bool is_counted; /* private */
    /* These three are derived from the settings and the brokers (meta/leader_racks.h). */
    bool has_leader_racks : 1;
    bool has_better_rack : 1; /* an ISR member that stays is in a better rack than the leader */
    uint8_t preferred;        /* the index of the preferred leader in `replicas` */
    /* Broker ids, in one allocation; `replicas` ends with those in `removing`. `elr` holds the
     * eligible leader replicas (KIP-966), which left the in-sync set while it was below
     * min.insync.replicas. `adding` and `removing` describe a reassignment in progress. */
    int32_t *replicas, *isr, *elr, *adding, *removing;
    struct uuid *directories;      /* of each replica, or NULL: see image_replica_directory() */
    struct image_remote *remote;   /* NULL: it was never tiered */
    struct image_mirrored *mirror; /* NULL: it was never mirrored (meta/mirror.h) */
    struct image_hidden *hidden;   /* NULL: it never had hidden records (meta/hidden.h) */
};

static inline int32_t image_preferred_leader(const struct image_partition *p)
{
    return p->replicas[p->preferred];
}

/* Returns true if an epoch has only the step left that takes the leader away. The controller then
 * changes the partition no more. */
static inline bool image_epochs_are_exhausted(const struct image_partition *p)
{
    return p->epoch >= IMAGE_EPOCH_MAX - 1 || p->leader_epoch >= IMAGE_EPOCH_MAX - 1;
}

/* A cluster from which a topic was restored or mounted. The objects whose names have a leader epoch
 * below `below_epoch` are under its id, unless an earlier origin has them. */
struct image_origin {
    char *cluster_id;
    int32_t below_epoch;
    bool is_owned; /* this cluster has taken them over, and deletes them when they are due */
};

enum {
    IMAGE_ORIGINS_MAX = 256,       /* of a topic */
    IMAGE_EPOCH_MOUNTED = 1 << 30, /* the first leader epoch of a mounted topic */
};

struct image_topic {
    struct uuid id;
    char *name;
    bool internal;
    bool adopted;          /* adopted from a directory without its configs (meta/adoption.h) */
    bool by_default;       /* has the default replication factor, so it grows with the cluster */
    bool is_purging;       /* of a deleted topic: its objects are being deleted */
    bool is_mounted;       /* a read-only view of another cluster's topic */
    struct uuid remote_id; /* see image_remote_id() */
    struct image_origin *origins; /* by ascending `below_epoch` */
    int32_t n_origins;
    /* The end of each partition's records from the bucket, at the last restore of the cluster or
     * of the deleted topic. NULL without such a restore; later partitions have no entry. */
    int64_t *restored_ends;
    int32_t n_restored_ends;
    int32_t n_partitions;
    struct image_partition *partitions;
    struct image_configs configs;

    /* Zero unless the topic is or was mirrored (meta/mirror.h). */
    char *mirror; /* NULL once a stopped topic is detached from it */
    int8_t mirror_state, mirror_fault;
    struct uuid source_topic_id;       /* zero if the source has no ids */
    int32_t foreign_from, first_epoch; /* the leader epochs in between are the source's (R4) */

    /* See meta/kept.h. */
    int64_t deleted_ms;        /* of a deleted topic, by the controller's clock; 0: unknown */
    int8_t fate;               /* of a deleted topic: enum kept_fate */
    struct uuid restored_from; /* zero unless this topic is being restored */

    uint64_t known_since;    /* index of the entry or snapshot that brought it to this node */
    uint8_t fewest_replicas; /* that any of its partitions has had since then */

    /* Private. */
    struct map_node by_id, by_metric_name;
    uint64_t hash; /* of all but the partitions */
};

/* ---- users ------------------------------------------------------------------------------------*/

/* A user's salted password; there may be one for each SCRAM mechanism. */
struct image_credential {
    char *user;
    struct scram_credential scram;
};

/* ---- the cluster's own certificates -----------------------------------------------------------*/

/* A certificate authority, which signs the certificates of nodes (broker/cluster_ca.c). */
struct image_authority {
    struct bytes certificate; /* DER */
    struct bytes *keys;       /* its private key, sealed under each secret that opens it */
    int32_t n_keys;
};

/* The signing authority and its successor; and two seals while the cluster secret changes. */
enum { IMAGE_AUTHORITIES_MAX = 2, IMAGE_SEALS_MAX = 2 };

/* A delegation token: a password for programs that act on behalf of a user (api/tokens.h). Names
 * are user names; times are in ms since 1970. */
struct image_token {
    char *id, *owner, *requester;
    char **renewers; /* users that may renew it, besides the owner */
    int32_t n_renewers;
    int64_t issued_ms, max_ms, expires_ms;
    int64_t mark;
};

enum { IMAGE_TOKENS_MAX = 10000 };

/* ---- the image --------------------------------------------------------------------------------*/

struct image_feature {
    char *name;
    int16_t level;
};

/* Called for every change, right after it was made (for deletions: right before). NULL entries are
 * skipped. A new topic's partitions are not reported one by one. A removed broker is reported as
 * fenced, and can no longer be looked up. */
struct image_listener {
    void (*topic_created)(void *arg, const struct image_topic *topic);
    void (*topic_deleted)(void *arg, const struct image_topic *topic);
    void (*partition_changed)(void *arg, const struct image_topic *topic, int32_t partition);
    void (*configs_changed)(void *arg, enum image_resource type, struct text name);
    void (*broker_changed)(void *arg, const struct image_broker *broker);
    void (*features_changed)(void *arg);
    void (*user_changed)(void *arg, struct text user);
    void (*token_removed)(void *arg, struct text id);
    void (*authorities_changed)(void *arg);
    void (*quotas_changed)(void *arg);
    void (*mirrors_changed)(void *arg);
};

struct image;

struct image *image_new(void);
void image_free(struct image *image);

/* Sets the only listener, or NULL. The struct is kept by reference. */
void image_listen(struct image *image, const struct image_listener *listener, void *arg);

/* Index of the last applied entry. */
uint64_t image_index(const struct image *image);

/* "" before the cluster was formed. */
const char *image_cluster_id(const struct image *image);

/* Index of the last entry that changed what a backup must not lag behind in: topics, settings,
 * users, rules, quotas, tokens, authorities, or whether a partition has a manifest. It is not part
 * of the state, and is 0 after a snapshot. */
uint64_t image_revision(const struct image *image);

/* Index of the last entry that reassigned replicas or changed a broker's rack, or of a later
 * snapshot. It is not part of the state. */
uint64_t image_placement_index(const struct image *image);

/* No broker serves in a cluster that is IMAGE_RESTORING. */
enum image_restore_stage { IMAGE_NOT_RESTORED, IMAGE_RESTORING, IMAGE_RESTORED };
enum image_restore_stage image_restore_stage(const struct image *image);

/* Brokers, sorted by id. */
size_t image_broker_count(const struct image *image);
const struct image_broker *image_broker_at(const struct image *image, size_t i);
const struct image_broker *image_broker(const struct image *image, int32_t id);
const struct image_directory *image_directory(const struct image_broker *broker,
                                              const struct uuid *id);

/* Returns the log directory of a broker's replica. NULL: the replica is unassigned, because the
 * broker has several directories and has not yet said which one it has chosen. */
const struct image_directory *image_replica_directory(const struct image_broker *broker,
                                                      const struct image_partition *p);

/* Returns false if the replica's directory is offline. An unassigned replica may be in any of the
 * broker's directories, unless it is in sync. */
bool image_replica_is_online(const struct image_broker *broker, const struct image_partition *p);

/* image_reserved_for() returns the id that was assigned to the node with this log directory, which
 * has yet to register; -1 if none. image_reserves() returns true if the id is reserved, for such a
 * node or for a removed broker. */
int32_t image_reserved_for(const struct image *image, const struct uuid *directory);
bool image_reserves(const struct image *image, int32_t id);
/* Returns true if a broker with this id was removed permanently. The id is never reused. */
bool image_is_removed(const struct image *image, int32_t id);

/* Topics, sorted by name. image_topic_from() returns the number of names before `name`.
 * image_topic_after() returns the first topic after `name` (null: the first of all), or NULL; with
 * it a caller can iterate over many turns of the loop. */
size_t image_topic_count(const struct image *image);
size_t image_partition_count(const struct image *image); /* of all topics */
const struct image_topic *image_topic_at(const struct image *image, size_t i);
size_t image_topic_from(const struct image *image, struct text name);
const struct image_topic *image_topic_after(const struct image *image, struct text name);
const struct image_topic *image_topic(const struct image *image, struct text name);
const struct image_topic *image_topic_by_id(const struct image *image, const struct uuid *id);

/* Returns a topic whose name differs from `name` at most in '.' and '_', or NULL. */
const struct image_topic *image_colliding_topic(const struct image *image, struct text name);

/* Counts of partitions, which the image keeps up to date: those with a replica on a broker, with it
 * as their preferred leader, and with it as their leader (-1: those without one). */
size_t image_replica_count(const struct image *image, int32_t broker);
size_t image_preferred_count(const struct image *image, int32_t broker);
size_t image_leader_count(const struct image *image, int32_t broker);

/* Likewise: partitions whose replicas begin with these two, those that their preferred leader does
 * not lead, and those that are being reassigned; and replicas on brokers that were removed. */
size_t image_successor_count(const struct image *image, int32_t first, int32_t second);
size_t image_imbalance_count(const struct image *image);
size_t image_reassignment_count(const struct image *image);
size_t image_removed_replica_count(const struct image *image);

/* Returns true if this metadata has deleted the topic. It remembers at least IMAGE_TOMBSTONES_MIN
 * deletions; below LEVEL_OF_HISTORY only those since the snapshot that it was decoded from. From
 * LEVEL_OF_RECOVERY on it forgets none, up to IMAGE_TOMBSTONES_MAX, while a node or a log directory
 * is offline. */
enum { IMAGE_TOMBSTONES_MIN = 10000, IMAGE_TOMBSTONES_MAX = 200000 };
bool image_has_deleted(const struct image *image, const struct uuid *topic_id);

/* Deleted topics that may still have objects in the bucket, the oldest first. image_deleted_topic()
 * returns NULL if there is none with that id. */
size_t image_deleted_count(const struct image *image);
const struct image_topic *image_deleted_at(const struct image *image, size_t i);
const struct image_topic *image_deleted_topic(const struct image *image, const struct uuid *id);

/* Returns the id in the keys of a topic's objects. */
static inline const struct uuid *image_remote_id(const struct image_topic *topic)
{
    return uuid_is_zero(&topic->remote_id) ? &topic->id : &topic->remote_id;
}

/* Returns the cluster id in the key of a topic's object whose name has that leader epoch. */
const char *image_origin_of(const struct image *image, const struct image_topic *topic,
                            int32_t epoch);

/* Returns true if a partition has a remote range that is on. */
bool image_topic_is_copied(const struct image_topic *topic);

/* Returns the lowest leader epoch that this cluster gives to a topic that is not mounted. */
static inline int32_t image_first_epoch(const struct image_topic *topic)
{
    return topic->n_origins > 0 ? topic->origins[topic->n_origins - 1].below_epoch : 0;
}

/* NULL when there is no such topic or partition. */
const struct image_partition *image_partition(const struct image *image,
                                              const struct uuid *topic_id, int32_t partition);

/* Return the settings of a resource, NULL if none are set; and the value of one, null if it is not
 * set. */
const struct image_configs *image_configs(const struct image *image, enum image_resource type,
                                          struct text name);
struct text image_config(const struct image_configs *configs, struct text name);

/* The resources of a type other than IMAGE_TOPIC that have settings, sorted by name; NULL after the
 * last. */
size_t image_configs_count(const struct image *image, enum image_resource type);
const struct image_configs *image_configs_at(const struct image *image, enum image_resource type,
                                             size_t i, struct text *ret_name);

/* Credentials, sorted by user and mechanism. image_credential() returns NULL if there is none;
 * image_credential_from() returns the number of credentials before this user's. */
size_t image_credential_count(const struct image *image);
const struct image_credential *image_credential_at(const struct image *image, size_t i);
size_t image_credential_from(const struct image *image, struct text user);
const struct scram_credential *image_credential(const struct image *image, struct text user,
                                                enum sasl_mechanism mechanism);

/* Delegation tokens, sorted by id. image_token() returns NULL if there is none; image_token_from()
 * returns the number of tokens before this id. */
size_t image_token_count(const struct image *image);
const struct image_token *image_token_at(const struct image *image, size_t i);
const struct image_token *image_token(const struct image *image, struct text id);
size_t image_token_from(const struct image *image, struct text id);

/* The key from which fake credentials of unknown users are derived (scram_make_decoy()); empty
 * before the first user is created. */
struct bytes image_decoy_key(const struct image *image);

/* The ACLs, which apply where an authorizer is configured. */
const struct acl *image_acl(const struct image *image);

/* The cluster's certificate authorities, the signing one first. There are none below LEVEL_OF_KEYS,
 * or before a node has created one. The epoch rises with each change. */
unsigned image_authority_count(const struct image *image);
const struct image_authority *image_authority_at(const struct image *image, unsigned i);
int32_t image_authority_epoch(const struct image *image);

const struct quotas *image_quotas(const struct image *image);

/* The level of a feature, 0 if it is disabled; and the enabled features, sorted by name. */
int16_t image_feature(const struct image *image, struct text name);
size_t image_feature_count(const struct image *image);

/* The format level at which this cluster writes (meta/features.h). */
int16_t image_level(const struct image *image);
const struct image_feature *image_feature_at(const struct image *image, size_t i);

/* The lowest producer id that has not been allocated. */
int64_t image_next_producer_id(const struct image *image);

/* The replication factor, not counting replicas that a reassignment removes. */
static inline int32_t image_replication(const struct image_topic *topic)
{
    return topic->partitions[0].n_replicas - topic->partitions[0].n_removing;
}

static inline bool uuid_is_among(const struct uuid *id, const struct uuid *ids, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        if (uuid_equal(&ids[i], id)) {
            return true;
        }
    }
    return false;
}

static inline bool image_has(const int32_t *ids, unsigned n, int32_t id)
{
    for (unsigned i = 0; i < n; i++) {
        if (ids[i] == id) {
            return true;
        }
    }
    return false;
}

/* Returns true if the node is assigned a replica of this partition. */
static inline bool image_places(const struct image *image, const struct uuid *topic_id,
                                int32_t partition, int32_t node)
{
    const struct image_partition *p = image_partition(image, topic_id, partition);
    return p != NULL && image_has(p->replicas, p->n_replicas, node);
}

/* ---- the state machine ------------------------------------------------------------------------*/

/* The result of one command. */
struct apply_result {
    /* KAFKA_NONE if applied. NOT_CONTROLLER: decided on another image, so retry. Any error means
     * that nothing was changed. */
    enum kafka_error error;
    int64_t value; /* broker epoch, first producer id; else 0 */
};

/* Identifies a command: its result is reported under this id, and a duplicate changes nothing. A
 * process numbers its requests; `open` is the lowest number that it may still retry. */
struct command_id {
    int32_t node; /* -1: the controller itself */
    struct uuid incarnation;
    int64_t sequence, open;
};

/* Called for each command of an entry, in order. */
typedef void image_applied(void *arg, const struct command_id *id, struct apply_result result);

/* Called in order for each broker that registers in an entry, committed or not. Not called if the
 * entry cannot be decoded. */
typedef void image_registered(void *arg, int32_t broker, const struct uuid *raft_directory,
                              const struct uuid *log_directory);
void image_registrations(struct bytes entry, image_registered *registered, void *arg);

/* Applies the entry at `index`. Entries come in order; empty ones may be skipped. An entry that
 * cannot be decoded changes only the index and returns -EBADMSG, which means a bug or corruption
 * (every node sees the same). -ENOTSUP means that a newer version wrote it: this node must not
 * continue. */
int image_apply(struct image *image, uint64_t index, struct bytes entry, image_applied *applied,
                void *arg);

/* The base that an entry must name if it is decided on this image. */
uint64_t image_base(const struct image *image);

/* Returns true if the command was already applied, and gets its result. */
bool image_find_result(const struct image *image, const struct command_id *id,
                       struct apply_result *ret_result);

/* A hash of the whole state. Below LEVEL_OF_SCALE it costs as much as image_encode(). */
uint64_t image_hash(const struct image *image);

/* Append the whole state as bytes, and decode it. Decoding returns -EBADMSG for malformed bytes,
 * and -ENOTSUP for those of a newer version. */
void image_encode(const struct image *image, struct buf *to);
int image_decode(struct bytes from, struct image **ret_image);

/* image_encode() in steps. The result is the state at image_encoder_new(); the image may change or
 * be freed meanwhile. A step encodes about `len` bytes, and the last one returns true. */
enum { IMAGE_STEP_BYTES = 256 << 10 }; /* take a millisecond or two to encode, decode or apply */
struct image_encoder;
struct image_encoder *image_encoder_new(const struct image *image);
bool image_encoder_step(struct image_encoder *e, size_t len, struct buf *ret_encoded);
void image_encoder_free(struct image_encoder *e);

/* Reports the differences between two images to `listener`, as if they had been applied one by
 * one. */
void image_compare(const struct image *from, const struct image *to,
                   const struct image_listener *listener, void *arg);

#endif
