/* The internals of an image, shared by image.c (containers and lookups), image_apply.c (commands),
 * image_tally.c (sums), image_state.c and image_encoder.c (snapshots), and image_compare.c. */
#ifndef CHRONIK_SRC_META_IMAGE_INTERNAL_H
#define CHRONIK_SRC_META_IMAGE_INTERNAL_H

#include "layout.h"

#include <chronik/base/arena.h>
#include <chronik/base/list.h>
#include <chronik/meta/command.h>
#include <chronik/meta/config.h>
#include <chronik/meta/hidden.h>
#include <chronik/meta/image.h>
#include <chronik/meta/state.h>
#include <chronik/meta/kept.h>
#include <chronik/meta/mirror.h>
#include <chronik/meta/trail.h>

struct image_result {
    int64_t sequence;
    struct apply_result result;
};

/* A broker, and the results of its recent requests. */
struct broker_entry {
    struct image_broker broker;
    int64_t open;                 /* results are kept from this sequence number on */
    struct image_result *results; /* by sequence number */
    size_t n_results, results_cap;
};

/* A node id that is reserved for a node that has yet to register, or retired. */
struct reserved_id {
    int32_t id;
    struct uuid directory; /* of the node that it is reserved for; zero if it is retired */
};

/* The settings of a resource other than a topic. */
struct resource_entry {
    enum image_resource type;
    char *name;
    struct image_configs configs;
    struct topic_tally *tally; /* of an IMAGE_POLICY; otherwise NULL */
};

enum { DECOY_KEY = 32 }; /* bytes */

/* Counts by key. */
struct tally {
    struct tally_item *items; /* sorted */
    size_t n, cap;
};

struct image_sums {
    struct tally replicas, preferred, leaders; /* by broker */
    struct tally successors;                   /* by first and second replica */
    size_t n_imbalanced, n_reassigning;
    uint64_t hash;
};

struct image {
    uint64_t index, base, revision, placement_index;
    bool has_default_racks; /* image_default_leader_racks() is not empty */
    enum image_restore_stage restore_stage;
    char *cluster_id;
    int64_t next_producer_id;
    struct image_feature *features; /* by name */
    size_t n_features;
    struct broker_entry **brokers; /* by id */
    size_t n_brokers;
    struct reserved_id *reserved; /* by id */
    size_t n_reserved;
    struct image_topic **topics; /* by name */
    size_t n_topics, topics_cap, n_partitions;
    struct map topics_by_id, topics_by_metric_name;
    struct image_sums sums;       /* over `topics` */
    struct list *encoders;        /* unfinished ones; a pointer, since they join a const image */
    struct image_topic **deleted; /* with objects in the bucket; the oldest first */
    size_t n_deleted, deleted_cap;
    struct image_topic **kept; /* deleted topics without objects; the oldest first */
    size_t n_kept, kept_cap, kept_weight;
    struct map kept_by_id;   /* of `deleted` and `kept` */
    struct uuid *tombstones; /* ids of deleted topics; the oldest first */
    size_t n_tombstones, tombstones_cap;
    struct resource_entry *resources; /* by type and name */
    size_t n_resources;
    struct image_credential **credentials; /* by user and mechanism */
    size_t n_credentials, credentials_cap;
    struct image_token **tokens; /* by id */
    size_t n_tokens, tokens_cap;
    uint8_t decoy_key[DECOY_KEY];
    bool has_decoy_key;
    struct acl *acl;
    struct image_authority *authorities;
    unsigned n_authorities;
    int32_t authority_epoch;
    struct arena authorities_memory;
    struct quotas *quotas;
    struct image_mirror *mirrors; /* by name */
    size_t n_mirrors;
    struct trail trail;
    const struct image_listener *listener;
    void *listener_arg;
};

/* Calls one function of the listener, if it is set. */
#define NOTIFY(image, event, ...)                                                                  \
    do {                                                                                           \
        if ((image)->listener != NULL && (image)->listener->event != NULL) {                       \
            (image)->listener->event((image)->listener_arg, ##__VA_ARGS__);                        \
        }                                                                                          \
    } while (0)

/* Names are stored as sorted C strings, so one with a zero byte would sort differently when it is
 * read back. */
static inline bool image_name_fits(struct text name)
{
    return memchr(name.data ? name.data : "", '\0', name.len) == NULL;
}

/* Find a broker; and find or create one, which starts fenced. */
struct broker_entry *image_broker_entry(const struct image *image, int32_t id);
struct broker_entry *image_add_broker(struct image *image, int32_t id);

/* Reserve an id for the node with this directory, or retire it (zero); and release an id. */
void image_reserve_id(struct image *image, int32_t id, const struct uuid *directory);
void image_unreserve_id(struct image *image, int32_t id);

/* Removes a broker, and retires its id. */
void image_remove_broker(struct image *image, struct broker_entry *entry);

struct image_topic *image_find_topic(const struct image *image, const struct uuid *id);
struct image_topic *image_add_topic(struct image *image, const struct uuid *id, struct text name);

/* Every change of a partition, or of a topic's other fields, lies between two of these calls. A new
 * object gets only the second, a deleted one only the first. */
void image_partition_changing(struct image *image, struct image_topic *topic, int32_t index);
void image_partition_changed(struct image *image, struct image_topic *topic, int32_t index);
void image_topic_changing(struct image *image, struct image_topic *topic);
void image_topic_changed(struct image *image, struct image_topic *topic);
void image_sums_release(struct image_sums *sums);

/* Derives the preferred leaders again, after chronik.leader.racks or a broker's rack has changed.
 * `topic` NULL: of all topics. */
void image_leader_racks_changed(struct image *image, struct image_topic *topic);
struct text image_default_leader_racks(const struct image *image);

/* image_unlist_topic() takes a topic out of the live ones; image_keep_topic() then puts it into
 * `deleted` or `kept`, or frees it. image_remove_topic() does both. */
void image_unlist_topic(struct image *image, struct image_topic *topic);
void image_keep_topic(struct image *image, struct image_topic *topic);
void image_remove_topic(struct image *image, struct image_topic *topic);
void image_free_topic(struct image_topic *topic);

/* image_kept.c: the commands that delete, restore and drop topics. */
void image_delete_topic(struct image *image, struct image_topic *topic, int64_t now_ms);
bool image_may_restore(const struct image *image, const struct command_create_partitions *c);
void image_begin_restore(struct image *image, const struct image_topic *topic);
struct apply_result image_apply_fate(struct image *image, const struct command_purge_topic *c);

/* Takes a topic out of `deleted`, which may free it. */
void image_forget_objects(struct image *image, struct image_topic *deleted);

/* Exchanges the remote ranges and origins of two topics with equally many partitions. */
void image_swap_objects(struct image_topic *a, struct image_topic *b);

/* Forgets the oldest deletions if that is due. */
void image_trim_tombstones(struct image *image);

/* Records the deletion of a topic, for image_has_deleted(). */
void image_add_tombstone(struct image *image, const struct uuid *topic_id);

/* For an image that has lost entries. The first makes a partition undecided, and skips the leader
 * epochs that those entries may have used; the second skips such producer ids. The third does both
 * for a broker whose directories have seen the entries, and has it report their topics. */
void image_forget_leader(const struct image *image, struct image_partition *p);
void image_skip_producer_ids(struct image *image);
void image_skip_history_of(struct image *image, struct image_broker *b);

/* image_remote.c: the commands of tiered storage, and the validation of a remote range. */
struct apply_result image_apply_set_remote(struct image *image, const void *body);
struct apply_result image_apply_set_hidden(struct image *image, const void *body);
struct apply_result image_apply_purge_topic(struct image *image, const void *body);
struct apply_result image_apply_set_restore(struct image *image, const void *body);
bool image_remote_is_valid(const struct image_remote *remote);

/* Call when a topic becomes tiered. Its disks may drop records from then on, so an earlier proposal
 * to turn a range off must fail (rule T3). */
void image_void_proposals(struct image *image, struct image_topic *topic);

/* Validates the origins and the remote ranges with which a topic is created; and converts such a
 * range. */
bool image_origins_are_valid(const struct command_create_partitions *c);
struct image_remote image_first_remote(const struct command_create_partitions_remote *from);

/* Returns the deleted topic whose objects have that id, or NULL if they are being deleted.
 * image_undelete() moves its remote ranges and origins to a new topic with as many partitions. */
struct image_topic *image_find_undeletable(const struct image *image, const struct uuid *remote_id);
void image_undelete(struct image *image, struct image_topic *topic);

/* image_mirrors.c: the commands of mirrors, and the validation of their topics and partitions. */
struct apply_result image_apply_set_mirror(struct image *image, const void *body);
struct apply_result image_apply_remove_mirror(struct image *image, const void *body);
struct apply_result image_apply_change_mirror_lists(struct image *image, const void *body);
struct apply_result image_apply_set_topic_mirror(struct image *image, const void *body);
struct apply_result image_apply_set_mirrored(struct image *image, const void *body);
bool image_mirror_state_is_valid(struct text mirror, int8_t state, int32_t first_epoch);
bool image_mirrored_is_valid(const struct image_mirrored *m);

/* Returns the zeroed place for a new mirror; NULL if the image can have none of that name. */
struct image_mirror *image_add_mirror(struct image *image, struct text name);
void image_free_mirrors(struct image *image);

/* Makes a partition a mirrored one that has no ends and no fault yet. */
void image_begin_stage(struct image_partition *p, enum mirror_stage stage);

/* Call when a topic is deleted, so that its mirror does not create it again; and when a rule is
 * added or removed, which no mirror removes afterwards. */
void image_exclude_from_mirror(struct image *image, const struct image_topic *topic);
void image_disown_rule(struct image *image, const struct acl_rule *rule);

/* image_state.c: fill a snapshot's records with views into the image. The state is left without
 * `topics`, and a topic without `partitions`. `remote` and `mirror` are room for those parts. */
struct image_state;
struct partition_parts { /* the memory of a partition's optional structs */
    struct image_state_remote remote;
    struct image_state_mirrored mirror;
    struct image_state_hidden hidden;
};
void image_to_state(const struct image *image, struct arena *arena, struct image_state *to);
void image_topic_to_state(const struct image_topic *t, struct arena *arena,
                          struct image_state_topic *to);
void image_partition_to_state(const struct image_partition *from, struct partition_parts *parts,
                              struct image_state_partition *to);
struct image_hidden *image_hidden_from_state(const struct image_state_hidden *from);
void image_encode_without_topics(const struct image *image, struct buf *to);

/* Returns NULL if the record is invalid. */
struct image *image_from_state(const struct image_state *from);

/* image_encoder.c: an encoder of `prefix`, and then of `state` with the image's topics, and
 * with the events of `trail` unless that is NULL. */
struct image_encoder *image_encoder_of_state(const struct image *image,
                                             const struct image_state *state, int16_t version,
                                             struct bytes prefix, const struct trail *trail);

/* Appends a topic's head: its record up to the first partition. */
void image_encode_topic_head(const struct image_topic *topic, int16_t version, struct buf *to);

/* Have all encoders keep a partition or head that is about to change; and run them to their end. */
enum { TOPIC_HEAD = -1 };
void image_encoders_save(struct image *image, const struct image_topic *topic, int32_t index);
void image_encoders_finish(struct image *image);

/* For PARTITION_FIELDS and REMOTE_FIELDS: partitions are too many to look up their names in a
 * layout. */
#define COPY_FIELD(m)       to->m = from->m;
#define FIELD_DIFFERS_OR(m) a->m != b->m ||

/* Appends `n` partitions without replicas, and returns the first. */
struct image_partition *image_add_partitions(struct image *image, struct image_topic *topic,
                                             int32_t n);

/* A set of broker ids. */
struct id_list {
    const int32_t *ids;
    int32_t n;
};

/* A null array of a message gives an empty list. */
static inline struct id_list id_list_of(const int32_t *ids, int32_t n)
{
    return (struct id_list){ ids, n < 0 ? 0 : n };
}

/* The list in a change record; the current list if the record has null. */
static inline struct id_list id_list_or(const int32_t *ids, int32_t n, const int32_t *now,
                                        unsigned n_now)
{
    return n >= 0 ? id_list_of(ids, n) : id_list_of(now, (int32_t)n_now);
}

/* Sets all lists of a partition at once; the arguments may point into its current lists. */
void image_set_lists(struct image_partition *p, struct id_list replicas, struct id_list isr,
                     struct id_list elr, struct id_list adding, struct id_list removing);

/* `directories` NULL: unassigned. */
void image_set_directories(struct image_partition *p, const struct uuid *directories);

/* Returns the settings of a resource, creating them if necessary; NULL for an unknown topic. */
struct image_configs *image_own_configs(struct image *image, enum image_resource type,
                                        struct text name);
/* Removes a resource that has no settings left. */
void image_tidy_configs(struct image *image, enum image_resource type, struct text name);

/* Adds a topic to the tallies of its policies, or with `sign` -1 subtracts it. */
void image_policies_count(struct image *image, const struct image_topic *topic, int sign);
/* Returns a new tally of the topics with this prefix. The caller frees it. */
struct topic_tally *image_tally_prefix(const struct image *image, const char *prefix);

/* Set a credential; and remove one, which returns false if there is none. */
void image_put_credential(struct image *image, struct text user,
                          const struct scram_credential *credential);
bool image_drop_credential(struct image *image, struct text user, enum sasl_mechanism mechanism);

/* Fills a credential from the fields of a message. Returns false if they are invalid. */
bool image_read_credential(int8_t mechanism, int32_t rounds, struct bytes salt,
                           struct bytes stored_key, struct bytes server_key,
                           struct scram_credential *ret_credential);

void image_free_credentials(struct image *image);

/* Store a token, or remove one. They return false if it is invalid, or does not exist. */
bool image_put_token(struct image *image, const struct command_set_token *from);
bool image_drop_token(struct image *image, struct text id);
void image_free_tokens(struct image *image);

/* Only the first key is kept. */
void image_keep_decoy_key(struct image *image, struct bytes key);

/* Converts an authority of a command or a snapshot, whose fields have the same names. */
#define IMAGE_AUTHORITY_OF(from)                                                                   \
    ((struct image_authority){ (from)->certificate, (from)->keys, (from)->n_keys })

/* Replaces the authorities by copies. Returns false if there are too many, or one has no
 * certificate or key. */
bool image_put_authorities(struct image *image, const struct image_authority *from, int32_t n);

void image_put_feature(struct image *image, struct text name, int16_t level);

void image_put_result(struct broker_entry *entry, int64_t sequence, struct apply_result result);

#endif
