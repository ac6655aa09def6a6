/* A node's bundles (bundle_format.h), which keep the bucket about a minute behind however many
 * partitions wait for a flush.
 *
 *   bundle.c         writes them
 *   bundle_purge.c   deletes those that no restore needs */
#ifndef CHRONIK_SRC_REPLICA_REMOTE_LEADER_BUNDLE_H
#define CHRONIK_SRC_REPLICA_REMOTE_LEADER_BUNDLE_H

#include <chronik/storage/bundle_format.h>
#include "replica/remote/internal.h"

/* A partition with new records at the start of a round. It is looked up again in each turn. */
struct bundle_source {
    struct uuid topic_id;
    int32_t partition, epoch;
};

enum bundler_state { BUNDLER_IDLE, BUNDLER_WAITING, BUNDLER_READING, BUNDLER_SENDING };

struct bundler {
    enum bundler_state state;
    uint64_t round_ns; /* the start of the last round */
    uint64_t unit;     /* bytes at which a part is complete, and a bundle is sent */
    uint64_t reserved; /* bytes of the node's memory for uploads */
    struct bundle_source *sources;
    size_t n_sources, cap_sources, next;
    struct loop_task step;

    /* The part of sources[next]; `below` is 0 until it has begun. */
    struct remote_builder part;
    int64_t base, below;
    uint32_t n_forgotten; /* log_aborted_forgotten() at its start */
    struct log_read read;

    struct bundle_builder builder;
    struct bundle_name name;
    struct slice object;
    struct bucket_request req;
    struct remote_backoff backoff;
};

/* A listed bundle. */
struct known_bundle {
    char *name;
    bool is_garbage; /* the next sweep deletes it */
    bool was_damaged;
    bool has_witness;
    struct bundle_part witness; /* a part that no range covered */
};

struct bundle_purge {
    struct sweep sweep;
    struct known_bundle *known, *listed; /* of the last sweep, by name; of the running one */
    size_t n_known, n_listed, cap_listed;
    size_t next; /* of `known`, while their directories are read */
    struct bucket_request req;
    uint64_t busy_ns;  /* the delay counts from then; 0: the node does not purge */
    uint64_t index;    /* of the metadata at the last sweep */
    unsigned n_wanted; /* sweeps that are due even if the metadata stays as it is */
};

struct bundles {
    struct remote_storage *storage;
    char *prefix;
    struct bundler writer;
    struct bundle_purge purge;
};

/* bundle.c */
void bundles_tick(struct remote_storage *storage);
void bundles_stop(struct remote_storage *storage);

/* bundle_purge.c. bundle_is_covered() is the proof for OBJECT_BUNDLE_COVERED. */
bool bundle_is_covered(const struct bundles *bundles, struct text name);
void bundle_purge_tick(struct bundles *bundles);
void bundle_purge_release(struct bundles *bundles);

/* upload.c. Appends the batches to a segment, applies them to `table` unless that is NULL, and
 * releases them. */
void upload_add_batches(struct loop *loop, struct chain *batches, struct remote_builder *builder,
                        struct producers *table);

/* Returns the segment from `base` on, and fills in its entry except for the mark. */
struct slice upload_finish(const struct remote_leader *leader, int64_t base,
                           struct remote_builder *builder, struct remote_segment *segment);

/* Returns true while remote.copy.lag.ms and remote.copy.lag.bytes let the records wait. */
bool uploads_may_lag(const struct topic_config *topic, uint64_t age_ns, uint64_t bytes);

#endif
