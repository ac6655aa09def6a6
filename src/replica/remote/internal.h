/* What the parts of tiered storage share.
 *
 *   storage.c     the node: settings, the probe of the bucket, the tick
 *   owner.c       whether another cluster has taken the objects over
 *   stamp.c       whether the store is the bucket that the metadata knows
 *   discard.c     the gate for all deletions of objects
 *   findings.c    what is wrong, and the remedies
 *   partition.c   a partition: follows the metadata, drops local segments
 *   manifest_load.c   downloads manifests
 *   upload.c      a leader reads its log into remote segments, and uploads them
 *   commit.c      a leader writes manifests, applies retention, and proposes remote ranges
 *   reconcile.c   a leader looks for manifests that its metadata does not know
 *   audit.c       a leader compares the bucket with its manifest: garbage, and missing segments
 *   sweep.c       lists a prefix, and deletes what its owner chooses
 *   purge.c       deletes the objects of deleted topics
 *   cache.c       downloads, shared by the readers
 *   read.c        reads and aborted transactions below the local start
 *   find.c        searches by time
 *   restart.c     a replica skips to the end of the remote range
 *   recall.c      a replica brings records back to its disk
 *   mount.c       the leader of a mounted partition follows another cluster's manifests
 *
 * All work of a partition is done by its step, which reads the state and starts what is due. Events
 * only change the state and wake the step; the tick wakes it too, so nothing else needs a timer to
 * be retried. No pointer into a manifest is kept across turns. */
#ifndef CHRONIK_SRC_REPLICA_REMOTE_INTERNAL_H
#define CHRONIK_SRC_REPLICA_REMOTE_INTERNAL_H

#include <chronik/meta/bucket_record.h>
#include <chronik/meta/meta.h>
#include <chronik/replica/remote.h>
#include <chronik/replica/remote_discard.h>
#include <chronik/replica/remote_range.h>
#include <chronik/replica/replicas.h>
#include <chronik/storage/log_remote.h>
#include <chronik/storage/remote_format.h>
#include <errno.h>

/* ---- the node ---------------------------------------------------------------------------------*/

enum { UPLOADS_IN_MEMORY = 8 };

enum remote_traffic {
    REMOTE_COPY,
    REMOTE_FETCH,
    REMOTE_DELETE,
    REMOTE_LIST,
    REMOTE_STAMP,
    REMOTE_TRAFFIC_KINDS
};

struct remote_counters {
    uint64_t requests, bytes, errors;
};

/* The pause after failures, which doubles up to 30 ticks. Zeroed: none. */
struct remote_backoff {
    uint64_t until_ns;
    unsigned n_failures;
};

struct sweep;

struct sweep_deletion {
    struct bucket_request req;
    struct sweep *sweep;
};

/* Embedded in its owner, which sets the two callbacks and, to delete, the proof. */
struct sweep {
    /* Returns true if the object is to be deleted. `name` is its key after the prefix. */
    bool (*is_garbage)(struct sweep *sweep, struct text name);
    void (*done)(struct sweep *sweep, int error);
    struct object_proof proof;

    struct remote_storage *storage; /* NULL: no sweep is running */
    char **prefixes;                /* that have yet to be listed, from the last one on */
    size_t n_prefixes;
    char *token;
    uint64_t size;    /* of the object that `is_garbage` is called for */
    struct list link; /* in storage->waiting_sweeps */
    struct bucket_request list;
    unsigned n_pages;
    char **garbage; /* keys of the current page that have yet to be deleted */
    size_t n_garbage;
    struct sweep_deletion deletions[4];
};

/* A deleted topic of the metadata. */
struct purged_topic {
    struct uuid id;
    uint64_t seen_ns, next_ns; /* when this node first saw it; its next step */
    unsigned n_sweeps;         /* complete ones */
    bool is_empty;             /* the last of them found no object */
};

struct remote_purge {
    struct purged_topic *topics; /* in the metadata's order */
    size_t n_topics;
    struct sweep sweep;
    struct uuid sweeping;
    bool has_found;
    uint64_t origins_ns; /* when the origins are to be swept; 0: not planned; UINT64_MAX: done */
};

/* What the object CLUSTER/owner says, of this cluster or of an origin. */
struct remote_owner {
    struct list link; /* in storage->origins */
    struct remote_storage *storage;
    char *origin; /* NULL: this cluster */
    struct bucket_request req;
    struct remote_backoff backoff;
    uint64_t asked_ns, read_ns; /* when the last request was made, and the last with a result */
    bool is_wanted, was_read, is_foreign;
    char id[65]; /* the object's content, for messages */
};

/* The comparison of the store with the metadata. */
struct remote_stamp {
    struct bucket_view view;
    uint64_t round, concluded; /* the number of the last round, and of the last with a result */
    uint64_t concluded_ns, listed_ns; /* when that one began, and the last full one */
    int64_t compared_index;           /* of the stamp that it expected */
    uint64_t due_ns;
    bool wants_list;
    struct remote_backoff backoff;
    struct list commits; /* of struct remote_leader, waiting for a round */

    /* Of the running round: */
    bool is_running, is_full, is_for_write;
    uint64_t round_ns;
    struct history_mark expected;
    bool listed[HISTORY_MISSING + 1]; /* a stamp of that case */
    struct sweep list;
    struct bucket_request read;
    struct backup_search *search;

    /* On the controller: */
    struct history_mark next;
    struct bucket_request write;
    struct remote_backoff write_backoff;
    struct sweep cleanup;
    uint64_t written_ns;
};

struct remote_storage {
    struct replicas *replicas;
    struct loop *loop;
    struct bucket *bucket; /* NULL: there is none, or the node stops */
    bool accepts_writes;   /* the probe has succeeded */
    bool is_matched;       /* stamp_matches(), as of the last tick or round */
    bool may_write;        /* both, and no other cluster has taken the objects over */
    bool is_stopped;
    struct bucket_request probe;
    struct remote_backoff probe_backoff;
    struct remote_owner owner;
    struct list origins; /* of struct remote_owner */
    struct remote_stamp stamp;
    struct list waiting_sweeps; /* for an owner or a stamp */
    uint64_t n_writes;          /* at the last tick */
    uint64_t refused_ns;        /* since when probes or stamps cannot be written; 0: they can */
    char *failure;              /* of the last request that failed; or NULL */
    struct diag_limit complaints, findings;

    struct {
        uint64_t tick_ns, flush_ns, delete_delay_ns, undelete_ns, fetch_wait_ns, find_wait_ns;
        uint64_t segment_bytes, memory, copy_rate, fetch_rate;
        int64_t producer_ms;
    } config; /* read at each tick */

    struct list partitions; /* of struct remote_partition; a scan rotates it */
    size_t n_partitions, n_to_scan;
    struct timer tick;
    struct loop_task scan;
    int64_t retain_ms; /* of the last remote_storage_retain() */

    unsigned n_uploads;                    /* whose data is in memory */
    uint64_t upload_bytes;                 /* reserved for them */
    struct list upload_queue;              /* of struct remote_leader, waiting for that memory */
    uint64_t copy_ns, fetch_ns;            /* the rate limits have been used up to then */
    struct remote_leader *flush_candidate; /* with the oldest records that await a flush */
    uint64_t flush_ns;                     /* the next flush is due */

    /* Buffers of ended uploads: touching new memory costs more than the copy into it. */
    struct buf spares[UPLOADS_IN_MEMORY];
    size_t n_spares;
    uint64_t spare_ns; /* when the last one was kept */

    struct list proposals; /* of struct remote_leader */
    struct timer propose;
    uint64_t proposed_ns;

    unsigned n_audits, n_recalls, n_reconciles;
    struct list reconcile_queue; /* of struct remote_leader */
    struct list recall_queue;    /* of struct remote_partition */
    struct remote_purge purge;
    struct bundles *bundles; /* bundle.h; NULL before the probe */

    struct list blocks; /* of struct remote_block, the least recently used first */
    uint64_t block_bytes, manifest_bytes;

    struct {
        struct remote_counters of[REMOTE_TRAFFIC_KINDS];
        uint64_t bundles, bundle_bytes;
        uint64_t missing, repaired, restarts;
    } stats;
};

/* Returns the node's state, which it creates for a node without a bucket. */
struct remote_storage *remote_storage_of(struct replicas *r);

/* Counts a request, and logs its failure. Returns the result's error. */
int remote_note_result(struct remote_storage *storage, enum remote_traffic kind,
                       const struct bucket_result *result, uint64_t bytes);

/* Wakes every partition, some in each turn. */
void remote_wake_all(struct remote_storage *storage);

/* Returns true if every node names the same bucket. */
bool remote_buckets_agree(const struct remote_storage *storage);

/* Sets `is_matched` and `may_write`, and resumes what has waited for an owner or a stamp. */
void remote_review_access(struct remote_storage *storage);

/* Call with the result of a probe, or of the write of a stamp. */
void remote_note_write(struct remote_storage *storage, const struct bucket_result *result);

/* owner.c. owner_may_hold(): this cluster has taken the origin, and no other is known to have.
 * owner_permits_deletion() returns what object_discard() does. */
void owner_step(struct remote_storage *storage, bool has_written);
bool owner_may_hold(struct remote_storage *storage, const struct image_origin *origin);
int owner_permits_deletion(struct remote_storage *storage, const char *cluster_id,
                           uint64_t since_ns);
void owner_release(struct remote_storage *storage);

/* stamp.c. The store matches, or is held, or has yet to be compared or stamped. */
void stamp_step(struct remote_storage *storage);
void stamp_stop(struct remote_storage *storage);
bool stamp_matches(const struct remote_storage *storage);
bool stamp_holds_bucket(const struct remote_storage *storage);
bool stamp_permits_drop(const struct remote_storage *storage); /* of local records */
int stamp_permits_deletion(struct remote_storage *storage);
bool stamp_is_superseded(const struct remote_storage *storage, struct text name);

/* Returns 0 if a read since that time has found this cluster to be the owner; -EPERM if it is not;
 * -EAGAIN while the owner is being read. */
int owner_check(struct remote_owner *owner, uint64_t since_ns);

/* Returns true if the store has matched, and has been this cluster's, since the leader's manifest
 * was written. Otherwise stamp_wake_commits() wakes the step. */
bool stamp_confirms(struct remote_leader *leader);
void stamp_wake_commits(struct remote_storage *storage);

/* findings.c. Call when a hold of the bucket begins, changes or ends. */
void findings_log_relation(const struct remote_storage *storage);

void remote_back_off(const struct remote_storage *storage, struct remote_backoff *backoff);

static inline uint64_t remote_now(const struct remote_storage *storage)
{
    return loop_now_ns(storage->loop);
}

/* Charges bytes to a rate limit. Returns false, and charges nothing, while it is a second ahead. */
bool remote_take_rate(const struct remote_storage *storage, uint64_t *used_ns, uint64_t rate,
                      uint64_t bytes);

/* For requests to the controller whose result shows in the metadata. */
enum { REMOTE_PROPOSAL_MS = 2000 };
void remote_ignore_response(void *arg, enum kafka_error error, const void *response);

void remote_register_metrics(struct remote_storage *storage, struct metrics *metrics);

/* ---- a partition ------------------------------------------------------------------------------*/

/* A download of a manifest. */
struct manifest_load {
    struct bucket_request req;
    struct remote_partition *rp;
    struct remote_name name;
    struct manifest *manifest; /* NULL: not loaded */
    struct manifest *partial;  /* while its leaves are on their way; else NULL */
    struct leaf_load *leaves;
    size_t n_missing;
    size_t lost_leaf; /* of `partial`: the last one that the range needs and the bucket lacks */
    int leaf_error;   /* its error; 0: there is none */
    struct manifest *incomplete; /* of the last attempt, if it had such a leaf; else NULL */
    int error;                   /* of the last attempt */
    struct remote_backoff backoff;
    uint64_t used_ns;
};

enum remote_mode {
    REMOTE_OFF,
    REMOTE_TIERED,  /* the disks may drop what the bucket has */
    REMOTE_BACKUP,  /* a compacted or internal topic: the disks keep everything */
    REMOTE_MOUNTED, /* another cluster writes the objects */
};

struct remote_restart {
    bool is_wanted;
    int64_t offset;       /* of a follower: where its leader has it continue */
    struct buf producers; /* as of that offset */
    bool has_kept;        /* the records that it drops have been copied for the operator */
    struct discard copy;
};

struct remote_partition {
    struct list link;
    struct remote_storage *storage;
    struct partition *partition;
    struct loop_task step;
    struct uuid id; /* in its keys */
    char *prefix;   /* of the objects that this cluster writes */
    enum remote_mode mode;
    struct remote_counters traffic[REMOTE_TRAFFIC_KINDS];
    struct image_remote range; /* `version` 0 and `end` -1 if there is none */

    struct log *log; /* that the tier is attached to; NULL unless tiering is on */
    struct log_remote tier;
    struct manifest_load current; /* of the range */

    struct list blocks, reads, finds;
    uint64_t failing_since_ns; /* of downloads; 0: the last one has succeeded */

    bool is_behind; /* the bucket continues this leader's log, so appends would fork it */
    struct remote_restart restart;
    struct recall *recall;   /* NULL: none is in progress */
    struct list recall_link; /* in storage->recall_queue */
    struct remote_backoff recall_backoff;
    struct remote_leader *leader; /* NULL unless the metadata names this node */
};

static inline const struct image_topic *remote_topic(const struct remote_partition *rp)
{
    return image_topic_by_id(meta_image(rp->storage->replicas->meta), &rp->partition->topic->id);
}

/* Returns true if the leader is to upload new records. */
static inline bool remote_is_copied(const struct remote_partition *rp)
{
    return rp->mode == REMOTE_BACKUP ||
           (rp->mode == REMOTE_TIERED && !rp->partition->topic->config.tiering.copy_disabled);
}

/* Returns true if the disks are to have all records. */
static inline bool remote_keeps_all(const struct remote_partition *rp)
{
    const struct tiering_config *config = &rp->partition->topic->config.tiering;
    return rp->mode == REMOTE_BACKUP ||
           (rp->mode == REMOTE_OFF && (config->fetch_on_disable || !config->delete_on_disable));
}

/* Returns the key of an object, under the id of the cluster that wrote it. The caller frees it. */
char *remote_key_of(const struct remote_partition *rp, const struct remote_name *name);

/* Reads a part of that object. */
void remote_get(struct remote_partition *rp, struct bucket_request *req,
                const struct remote_name *name, uint64_t at, uint64_t len, bucket_done *done);

/* Like remote_note_result(), and counts for the partition too. */
int remote_count_result(struct remote_partition *rp, enum remote_traffic kind,
                        const struct bucket_result *result, uint64_t bytes);

/* Counts and logs a segment if the error says that it is missing or damaged. */
void remote_note_lost(struct remote_partition *rp, const struct remote_segment *segment, int error);

/* Like manifest_decode(), for the partition's manifest with that name. */
int manifest_decode_of(const struct remote_partition *rp, const struct remote_name *name,
                       struct bytes bytes, struct manifest **ret_manifest);

/* Returns the manifest with that name. Otherwise returns NULL and loads it, which wakes the step;
 * `load->error` is then that of the last attempt. */
const struct manifest *manifest_load_get(struct manifest_load *load, const struct remote_name *name,
                                         size_t n_segments_max);

/* Returns true if the store has answered, and has no usable manifest. */
static inline bool manifest_is_lost(const struct manifest_load *load)
{
    return load->error == -ENOENT || load->error == -EBADMSG || load->error == -ENOTSUP;
}

/* Replaces the loaded manifest, and takes over the new one. NULL also cancels a download. */
void manifest_load_set(struct manifest_load *load, struct manifest *manifest);

/* Like manifest_load_get(), for the range's manifest. The range must not be empty. */
const struct manifest *remote_manifest(struct remote_partition *rp);

/* The same for readers, which can do with a manifest that lacks leaves: the entries of those name
 * no readable segment. */
const struct manifest *remote_readable_manifest(struct remote_partition *rp);

/* Logs a line about the partition; such lines are limited. */
void remote_complain(struct remote_partition *rp, const char *fmt, ...)
    __attribute__((format(printf, 2, 3)));

/* ---- a leader ---------------------------------------------------------------------------------*/

enum upload_state { UPLOAD_READING, UPLOAD_SENDING, UPLOAD_STORED };

struct upload {
    struct list link;
    struct remote_leader *leader;
    enum upload_state state;
    struct remote_segment segment;
    int32_t last_epoch;
    struct buf producers; /* packed, as of its end */
    uint64_t reserved;    /* bytes of the node's memory for uploads */

    /* While it reads: */
    struct remote_builder builder;
    struct producers *table; /* NULL for a repair */
    int64_t below;
    uint32_t n_forgotten; /* log_aborted_forgotten() at its beginning */
    bool reads_files;     /* its last read was not served by the tail */
    struct log_read read;
    struct loop_task resume;

    /* While it sends: */
    struct slice object;
    size_t capacity; /* of its blob's memory, at least */
    struct bucket_request req;
    struct remote_backoff backoff;
};

enum commit_phase { COMMIT_IDLE, COMMIT_WRITING, COMMIT_CONFIRMING, COMMIT_PROPOSING };

/* The one change of the range that is in progress. */
struct commit {
    enum commit_phase phase;
    uint64_t since_ns;
    struct manifest *manifest; /* the new one; NULL: the range keeps its manifest, or has none */
    unsigned n_uploads;        /* the leading uploads that it lists */
    bool has_repair;
    bool has_new_leaves;       /* none is of the last manifest */
    struct image_remote range; /* while it is proposed */
    struct list link;          /* in storage->stamp.commits, or storage->proposals */
    uint64_t round;            /* of storage->stamp when the manifest was written */
    struct bucket_request req;
    struct remote_backoff backoff;
    uint64_t written_ns; /* the last manifest */
};

enum reconcile_state {
    RECONCILE_WAITING,
    RECONCILE_LISTING,
    RECONCILE_JUDGING, /* or adopting */
    RECONCILE_HELD,    /* until the next leader epoch */
    RECONCILE_DONE,
};

struct reconcile {
    enum reconcile_state state;
    bool is_for_loss; /* the range's manifest is missing */
    struct list link; /* in storage->reconcile_queue */
    struct sweep sweep;
    struct remote_backoff backoff;
    struct remote_name newest; /* base 0: there is no manifest */
    struct manifest_load load;
};

struct stray_objects {
    uint64_t n, bytes;
    int32_t epoch; /* of one of them */
};

struct audit {
    struct sweep sweep;
    uint64_t due_ns;
    struct remote_backoff backoff;

    /* Hashes of the garbage that the last sweep has left, sorted, and that the running one has. */
    struct buf marked, marking;
    bool has_swept;
    uint64_t n_garbage, garbage_bytes;          /* that the last sweep has left */
    struct stray_objects strays, listed_strays; /* of the last sweep, and of the running one */

    /* Of the running sweep: */
    struct image_remote before; /* the range at its start */
    bool has_left_garbage, has_seen_manifest;
    size_t n_seen_leaves;
    int64_t seen_end;   /* of the listed segments, up to the first one that was not listed */
    int64_t seen_again; /* the base of the next listed one; else INT64_MAX */

    int64_t check_from; /* segments from here on are read, to find missing ones; -1: none */
    int64_t damaged;    /* an offset of a segment that has to be uploaded again; -1: none */
    struct bucket_request check;
    struct remote_segment checked;

    /* The last segment that neither the bucket nor the disk has; its end is 0 if there is none. */
    struct remote_segment lost;
    int64_t lost_from; /* the base of the first such segment */
    struct remote_backoff lost_backoff;
};

struct mount {
    struct sweep sweep;
    struct remote_name newest;
    struct bucket_request req;
    uint64_t due_ns;
    uint64_t empty_round; /* of the stamps, when the source was first found empty; 0: it is not */
    unsigned n_idle;      /* lists without a newer manifest */
    char *owner;          /* the cluster that has taken the source over; NULL: none */
};

struct remote_leader {
    struct remote_partition *rp;
    int32_t epoch;

    struct list uploads; /* in the order of their offsets, until the range has them */
    unsigned n_uploads;
    struct upload *repair; /* replaces a segment of the manifest; or NULL */
    struct remote_backoff read_backoff;
    struct list queue_link; /* in storage->upload_queue */
    bool may_flush;
    bool needs_rewrite;
    bool was_backup;          /* at some time since the last rewrite began */
    bool is_rewriting;        /* the uploads begin at the log start, to replace all segments */
    int64_t purged_before;    /* log_purged_offset() when they did */
    int64_t compacted_before; /* log_compacted_offset() then */
    uint64_t stale_ns; /* since when the bucket has records that compaction has removed; or 0 */

    /* The range has all records that were committed at `copied_ns`; it will have those of `mark_ns`
     * when it reaches `mark`. */
    uint64_t copied_ns, mark_ns;
    int64_t mark;
    int64_t bundled_end; /* of its last part in a bundle */

    int64_t wanted_start;
    int64_t retained_ms;    /* the time of the last retention */
    uint64_t first_bytes;   /* of the manifest's first segment; 0: unknown */
    bool needs_manifest;    /* the current one lists deleted segments, or is missing */
    bool needs_leaves;      /* some of its leaves are missing */
    bool has_rewrite_base;  /* the rewrite continues reconcile_rewrite_base() */
    bool store_has_changed; /* its uploads and lists may be those of another store */
    struct commit commit;
    struct reconcile reconcile;
    struct audit audit;
    struct mount mount;
};

/* Returns true if the leader may write and delete objects, as far as rule T14 goes. */
static inline bool leader_is_reconciled(const struct remote_leader *leader)
{
    return leader->reconcile.state == RECONCILE_DONE && !leader->store_has_changed;
}

/* Returns true if the log begins above the range's end, or above 0 without a range so far, and the
 * cause is not known yet. */
static inline bool leader_is_in_gap(const struct remote_leader *leader)
{
    const struct remote_partition *rp = leader->rp;
    return (rp->log != NULL || rp->range.version == 0) &&
           log_local_start(rp->partition->log) > max_i64(rp->range.end, 0) &&
           leader->reconcile.state != RECONCILE_DONE;
}

/* upload.c. uploads_step() needs an attached log that leads. */
void uploads_step(struct remote_leader *leader);
void upload_begin_repair(struct remote_leader *leader, const struct remote_segment *segment);
void upload_free(struct upload *upload);

/* Frees the uploads that are still reading the log. */
void uploads_stop_reading(struct remote_leader *leader);

/* Returns true if the bucket may have records that compaction has removed, and a rewrite can remove
 * them. Needs an attached log. */
bool uploads_are_stale(const struct remote_leader *leader);

/* Frees all uploads, and ends a rewrite. */
void uploads_clear(struct remote_leader *leader);

/* commit.c */
void commit_propose(struct remote_leader *leader, struct image_remote range);
void commit_step(struct remote_leader *leader);
void commit_release(struct remote_leader *leader);
void commit_send_proposals(struct timer *timer);

/* Call when the range has changed. Returns false if that was not this leader's proposal. */
bool commit_applied(struct remote_leader *leader);

/* Writes a manifest with the segments of `base`, which may be NULL, and the first `n` uploads. */
void commit_write(struct remote_leader *leader, const struct manifest *base, unsigned n);

/* reconcile.c. reconcile_reset() has it begin again, and also releases it. */
void reconcile_step(struct remote_leader *leader);
void reconcile_finish(struct remote_leader *leader);
void reconcile_reset(struct remote_leader *leader);

/* Returns an older manifest with all that the disk lacks, if the range's is missing; else NULL. */
const struct manifest *reconcile_rewrite_base(const struct remote_leader *leader);

/* audit.c. audit_is_unnamed() is the proof for OBJECT_UNNAMED. */
bool audit_is_unnamed(struct remote_leader *leader, struct text text);
void audit_note_lost(struct remote_leader *leader, const struct remote_segment *segment);
void audit_init(struct remote_leader *leader);
void audit_step(struct remote_leader *leader);
void audit_release(struct remote_leader *leader);

/* Call when objects may have become garbage. */
void audit_soon(struct remote_leader *leader);

/* sweep.c. sweep_start() is sweep_add(), which takes over the prefix, and sweep_continue(). `done`
 * is not called from inside it, or after sweep_stop(). */
void sweep_start(struct sweep *sweep, struct remote_storage *storage, const char *prefix);
void sweep_add(struct sweep *sweep, struct remote_storage *storage, char *prefix);
void sweep_continue(struct sweep *sweep);
void sweep_stop(struct sweep *sweep);

/* Sweeps a partition, or with -1 a topic, under every cluster id whose objects this cluster owns;
 * its own id comes last. */
void sweep_start_topic(struct sweep *sweep, struct remote_storage *storage,
                       const struct image_topic *topic, int32_t partition);

/* mount.c */
void mount_step(struct remote_leader *leader);
void mount_release(struct remote_leader *leader);

/* recall.c. recall_step() needs an attached log. */
void recall_step(struct remote_partition *rp);
void recall_note_start(struct remote_partition *rp); /* call when the tier's start is set */
void recall_cancel(struct remote_partition *rp);

/* purge.c. purge_is_ours(): this node deletes what belongs to no leader. */
bool purge_is_ours(const struct replicas *r, const struct image *image);
void purge_tick(struct remote_storage *storage);
void purge_release(struct remote_storage *storage);

/* restart.c */
void restart_step(struct remote_partition *rp);
void restart_cancel(struct remote_partition *rp);
void restart_end_txns(struct remote_partition *rp); /* needs an attached log that leads */

/* ---- readers ----------------------------------------------------------------------------------*/

/* A download: the index of a segment, or some of its rows. */
struct remote_block {
    struct list link, of_partition;
    struct remote_partition *rp;
    struct remote_segment segment;
    bool is_index;
    struct blob *index_blob; /* a reference; NULL while an index is on its way */
    struct remote_index index;
    uint32_t first_row, end_row;
    int64_t base, end; /* offsets of the rows */
    uint64_t bytes;    /* charged to the node's memory */
    struct slice data;
    struct bucket_request req;
    int error;
    uint64_t used_ns;
    unsigned n_reads;
    uint64_t window; /* bytes to download ahead of its reader */
    bool is_spent;   /* it has been read to its end */
};

/* cache.c. These return 0 and a result that is valid until the caller returns to the loop;
 * -EINPROGRESS, and wake the step later; or -EIO. cache_rows() gives the block with the offset, or
 * after it if no replica had that record. */
int cache_manifest(struct remote_partition *rp, const struct manifest **ret_manifest);
int cache_index(struct remote_partition *rp, const struct remote_segment *segment,
                struct remote_block **ret_block);
int cache_rows(struct remote_partition *rp, int64_t offset, struct remote_block **ret_block);

/* Returns the block's batches from the row with the offset on. */
struct bytes cache_batches(const struct remote_block *block, int64_t offset);

void cache_read_ahead(struct remote_block *block);
void cache_expire(struct remote_storage *storage);
void cache_clear(struct remote_partition *rp);

/* read.c and find.c: the functions of struct log_remote. With an error, the `_resume` functions
 * fail all that waits; with 0 they try again. */
int remote_read(struct log_remote *tier, struct log_read *read);
struct aborted_txn *remote_add_aborted(struct log_remote *tier, int64_t from, int64_t to,
                                       struct aborted_txn *txns, size_t *n);
size_t remote_unique_aborted(struct aborted_txn *txns, size_t n); /* returns how many are left */
void remote_reads_resume(struct remote_partition *rp, int error);
int remote_find(struct log_remote *tier, struct log_find *find);
void remote_finds_resume(struct remote_partition *rp, int error);

#endif
