/* One replica of a partition on this node: a log, and the role that the metadata gives it.
 *
 * The metadata (chronik/meta/image.h) names the leader, its epoch and the in-sync replicas; this
 * struct follows it and never decides any of that. A leader appends what producers send, learns the
 * durable ends of the in-sync replicas, and moves the high watermark:
 *
 *     high watermark = the smallest durable end over the in-sync set
 *
 * (rule 6 of docs/develop/durability.md). Any change only queues the partition's advance task,
 * which recomputes the high watermark once a turn and completes waiting requests: produces in the
 * order of their offsets, fetches through their watches. */
#ifndef CHRONIK_REPLICA_PARTITION_H
#define CHRONIK_REPLICA_PARTITION_H

#include <chronik/io/loop.h>
#include <chronik/replica/only_copy.h>
#include <chronik/replica/fetcher.h>
#include <chronik/replica/isr.h>
#include <chronik/replica/log_dirs.h>
#include <chronik/replica/remote.h>
#include <chronik/replica/replica_status.h>
#include <chronik/replica/sequence_rule.h>
#include <chronik/storage/log.h>
#include <chronik/storage/producers.h>

struct copier;
struct replicas;
struct topic_replicas;
struct image_partition;

enum partition_role {
    PARTITION_OFFLINE,  /* no leader, or the log is missing, deleted or on a failed directory */
    PARTITION_BECOMING, /* leads, but its own tail is not durable yet: no writes (rule 10) */
    PARTITION_LEADER,
    PARTITION_FOLLOWER,
    PARTITION_PENDING, /* has left its role in the last epoch, and takes the next in a later turn */
};

struct partition {
    struct list link;    /* in replicas->partitions */
    struct list pending; /* in replicas->pending */
    struct replicas *replicas;
    struct topic_replicas *topic;
    int32_t index;
    unsigned role;       /* enum partition_role, moved along PARTITION_STATES */
    struct log *log;     /* NULL: the directory is offline */
    uint32_t forgotten;  /* partition_aborted_forgotten() when this log was opened */
    int64_t opened_end;  /* the lowest end of the log since then */
    int32_t empty_epoch; /* the leader epoch in which the log was opened, if it was empty; or -1 */
    struct replica_dir dir;
    struct remote_partition *remote; /* NULL unless it is tiered, was, or is to be */
    struct hiding *hiding;           /* NULL unless it has hidden records (hidden.h) */
    struct copier *copier;           /* the mirror layer's, while this node leads; or NULL */
    struct partition_cut *cut;       /* NULL unless a leader is cutting its log (mirrored.h) */
    int32_t synced_cut_epoch;        /* of the last cut after which it shared the ISR, or 0 */
    int32_t failback_epoch;          /* the leader epoch of the seal of the last failback, or 0 */
    uint64_t failback_ns;            /* when this replica learned of that seal, or 0 */

    int32_t leader; /* node id, -1: none */
    int32_t leader_epoch;
    int32_t partition_epoch; /* of the metadata this follows */
    bool recovering;   /* after an unclean election (KIP-704): committed records may be truncated */
    bool was_mirrored; /* or still is (mirrored.h) */
    struct isr isr;    /* of a leader */
    struct following following; /* of a follower */
    struct only_copy only_copy;
    struct replica_status status;
    int64_t epoch_start;     /* the log's end when this leader began (KIP-207) */
    uint64_t epoch_start_ns; /* the loop time at that moment */
    int64_t high_watermark;
    int64_t stable_end;         /* the log_decided_end() that watches were notified of */
    uint64_t unstable_since_ns; /* since when that is below the high watermark; 0: it is not */
    uint64_t warned_ns;         /* when that was last logged */
    struct list uncommitted;    /* in replicas->uncommitted */
    uint64_t waiting_since_ns;  /* since when the high watermark has waited in that list */
    int64_t low_watermark;      /* of a leader: the lowest durable log start of the in-sync set */

    struct loop_task advance;    /* queued while dirty */
    struct list committed_waits; /* acks=all: until the high watermark passes; in offset order */
    struct list durable_waits;   /* acks=1: until the leader's own durable end passes */
    struct list watches;         /* struct partition_watch: fetches that wait for a change */
    bool appended;               /* since the last advance step */
};

/* Creates the replica; the log is found or made in the store. Role and epochs come with
 * partition_apply_metadata(). */
struct partition *partition_new(struct replicas *replicas, struct topic_replicas *topic,
                                int32_t index);

/* Why a replica ends: the process stops; the partition has moved to other nodes; it is deleted. */
enum partition_end { PARTITION_STOPS, PARTITION_MOVED, PARTITION_DELETED };

/* Fails all waiting requests and frees the replica; deletes the log of a deleted partition. The
 * error is NOT_LEADER_OR_FOLLOWER, since the records may be committed elsewhere, or
 * UNKNOWN_TOPIC_OR_PARTITION for a deleted partition. */
void partition_free(struct partition *p, enum partition_end end);

/* Applies the partition's current metadata. If another node leads, waiting produces fail with
 * NOT_LEADER_OR_FOLLOWER. While no node leads, or this node leads in a new epoch, they keep
 * waiting, since their records are in the log.
 *
 * Epochs, the in-sync set and the loss of a role take effect in this call. Once the turn's budget
 * is spent, as when a node's death changes thousands of partitions, the rest may wait for a later
 * turn: beginning to lead or follow, and waking feeds. */
void partition_apply_metadata(struct partition *p, const struct image_partition *state);

/* Gives the log its topic's settings. */
void partition_configure_log(struct partition *p);

/* Returns the partition in the current metadata, or NULL. */
const struct image_partition *partition_metadata(const struct partition *p);

/* If the log is damaged and other replicas have its records, asks the controller for a new epoch
 * with another leader or in-sync set. In that epoch the log is fetched again. */
void partition_report_damage(struct partition *p, const struct image_partition *state);

/* Returns true if this node has asked the controller to replace this leader, whose log is damaged
 * or whose directory hangs. The replica leaves the ISR at once, and may learn of that late. */
bool partition_is_yielding(const struct partition *p);

/* Returns true if no successor can have committed anything. Otherwise a consumer that reads past
 * the end has probably read from a new leader: it gets NOT_LEADER_OR_FOLLOWER, since
 * OFFSET_OUT_OF_RANGE would reset its position. So does a producer whose sequence is ahead, since
 * OUT_OF_ORDER_SEQUENCE_NUMBER would be fatal to it. */
bool partition_is_sure(const struct partition *p);

/* Returns a node that may have what this replica cannot read: one that is in sync, eligible or
 * offline; or -1. Any other follower would be in sync if it had these batches. */
int32_t partition_other_copy(const struct partition *p);

/* The directory failed: nothing is served or acknowledged any more. */
void partition_fail(struct partition *p);

/* Checks that this replica leads in the client's leader epoch (-1: any). Returns KAFKA_NONE,
 * NOT_LEADER_OR_FOLLOWER, FENCED_LEADER_EPOCH, UNKNOWN_LEADER_EPOCH (KIP-320) or
 * KAFKA_STORAGE_ERROR. */
enum kafka_error partition_check_leader(const struct partition *p, int32_t client_epoch);

/* Like partition_check_leader(), but accepts a follower, too (KIP-392). */
enum kafka_error partition_check_replica(const struct partition *p, int32_t client_epoch);

/* Call when a truncation of the follower's log begins, and again when it ends. */
void partition_truncated(struct partition *p);

/* Discards a follower's log for that reason (chronik/storage/discard.h) and fetches it again; `why`
 * is for the log message. Returns false if the reason does not hold, or if the replica is in sync
 * or eligible, since an empty log must never be elected. */
bool partition_refetch(struct partition *p, enum discard_reason reason, const char *why);

/* Returns true if a returned disk has brought the record at `offset` along, which may therefore be
 * of another history (rule 14). */
bool partition_has_returned_with(const struct partition *p, int64_t offset);

/* Returns true if the log may predate an unclean election, and has not rejoined the ISR since. */
bool partition_may_have_missed_election(const struct partition *p);

/* Returns true if an election may have dropped committed records of this log from `offset` on
 * (rule 14). The high watermark cannot rule that out, because it is saved with a delay. */
bool partition_may_lose_committed(const struct partition *p, int64_t offset);

/* Opens the log again after a discard, and resumes the replica's role. */
void partition_reopen(struct partition *p);

/* Call when the metadata changes. Returns false if the log is being discarded; partition_reopen()
 * follows then. */
bool partition_keeps_log(struct partition *p, bool leads, bool new_epoch);

/* Returns true while a leader restores records from its backup files, because an unclean election
 * chose it during a refetch. Its epoch begins after them. */
bool partition_restore_backup(struct partition *p);

/* Removes the backup files once the log is complete, or leaves them to the operator. */
void partition_resolve_backup(struct partition *p, const struct image_partition *state);

/* Records were appended: followers get them in this turn. */
void partition_appended(struct partition *p);

/* Drops everything below `offset` on a leader (DeleteRecords), and notifies its followers. The
 * deletion is complete when `low_watermark` reaches the offset, which notifies the watches. Returns
 * 0 or -errno. */
int partition_delete_records(struct partition *p, int64_t offset);

/* Returns an offset below which no later leader of a clean election shows records. */
int64_t partition_deleted_end(const struct partition *p);

/* Returns true if the bucket has records that this disk may lack. */
bool partition_needs_bucket(const struct partition *p);

/* Returns the last stable offset that clients are told. As in Kafka, a transaction that has begun
 * below the log start offset holds it back only that far. */
int64_t partition_stable_offset(const struct partition *p);

/* Returns the end of what consumers may read: the high watermark, or with `committed`
 * (read_committed) log_decided_end(), which is at most the last stable offset. */
int64_t partition_visible_end(const struct partition *p, bool committed);

/* Like log_aborted_forgotten(), for readers that outlive a log: it also rises when another log
 * takes the place of this one, as in a move between directories. */
uint32_t partition_aborted_forgotten(const struct partition *p);

/* Returns true if ListOffsets(latest) may be answered: not before the high watermark has reached
 * the start of the leader's epoch, since offsets that a client has seen must not go back
 * (KIP-207). */
bool partition_offsets_available(const struct partition *p, bool committed);

/* ---- transactions -----------------------------------------------------------------------------*/

/* The coordinator's confirmation that this partition belongs to a producer's transaction, with the
 * partition's state when it was requested. It is void once the transaction may have ended here:
 * after a marker of the producer, a new leader epoch, or a re-creation of the topic. Zeroed: not
 * requested. */
struct txn_permit {
    bool given; /* set by the caller: the partition belongs to the transaction */
    struct uuid topic_id;
    int32_t leader_epoch;
    uint32_t n_markers;
};

/* Returns true if the producer may write transactionally: its transaction is open in this log, or
 * the permit is still valid. Otherwise initialises `*permit` for a request to the coordinator. */
bool partition_admits(struct partition *p, int64_t producer_id, int16_t epoch,
                      struct txn_permit *permit);

/* What ends a producer's transaction in a partition. */
struct txn_marker {
    int64_t producer_id;
    int16_t epoch;
    /* the epoch is above that of the data, so a transaction in this epoch is a later one, which the
     * marker must not end */
    bool raised;
    bool committed;
    int32_t coordinator_epoch;
};

/* ---- producing --------------------------------------------------------------------------------*/

/* One partition's part of a Produce request. Embedded by the handler; stays until `done`. */
struct produce {
    struct list link;                      /* in a waiting list of the partition */
    const struct batch *batch;             /* in: validated; its bytes are stamped in place */
    const struct text *user;               /* in: of the client; may be NULL */
    uint64_t since_ns;                     /* in: when the connection was accepted */
    int16_t acks;                          /* in: 0, 1, -1 */
    bool from_zero;                        /* in: sequences begin at 0 with each transaction */
    bool is_rewind;                        /* in: no earlier batch awaits a retry (rewinds.h) */
    enum client_family family;             /* in */
    bool follows_gap;                      /* out: the batch was refused for a possible gap */
    struct txn_permit permit;              /* in and out: of a batch in a transaction */
    void (*done)(struct produce *produce); /* in: called once, never from partition_produce() */
    void *arg;                             /* in */
    enum kafka_error error;                /* out */
    const char *message;                   /* out: static, or NULL */
    int64_t base_offset, last_offset;      /* out */
    int64_t log_append_ms;                 /* out: -1 with create time */
};

enum produce_outcome {
    PRODUCE_DONE,    /* refused, or acks=0: the result is final, `done` will not be called */
    PRODUCE_WAITS,   /* for durability, or for the in-sync set: `done` follows */
    PRODUCE_NO_ROOM, /* nothing was appended: retry when the store has room */
    PRODUCE_YIELDS,  /* like NO_ROOM, but smaller batches may be appended meanwhile */
    /* nothing was appended: retry with a permit from the transaction coordinator */
    PRODUCE_NEEDS_PERMIT,
};

/* Checks that this replica takes appends now. `committed`: the in-sync set has to be large
 * enough. */
enum kafka_error partition_check_append(const struct partition *p, bool committed);

/* Compares a client's batch with the leader's producer state. */
struct producer_match partition_match(struct partition *p, const struct batch *batch);

/* Appends the batch if this replica leads, the in-sync set is large enough, and the batch is no
 * duplicate. */
enum produce_outcome partition_produce(struct partition *p, struct produce *produce);

/* Appends a marker; `produce` waits until it is committed, as with acks=all. PRODUCE_DONE: nothing
 * was appended. KAFKA_NONE: a mirrored partition needs none; NOT_LEADER_OR_FOLLOWER,
 * NOT_ENOUGH_REPLICAS, KAFKA_STORAGE_ERROR: retry; INVALID_PRODUCER_EPOCH: the producer has a newer
 * epoch; TRANSACTION_COORDINATOR_FENCED. */
enum produce_outcome partition_end_txn(struct partition *p, const struct txn_marker *marker,
                                       struct produce *produce);

/* Appends a batch that the broker itself has built, as acks=all would: for coordinators, which keep
 * their state in a topic (chronik/coord) and watch the high watermark. Returns KAFKA_NONE and the
 * offset of its first record; NOT_LEADER_OR_FOLLOWER; NOT_ENOUGH_REPLICAS;
 * THROTTLING_QUOTA_EXCEEDED: the store has no room now; MESSAGE_TOO_LARGE; KAFKA_STORAGE_ERROR; for
 * a transactional batch, the result of standing_error(). */
enum kafka_error partition_append(struct partition *p, const struct batch *batch,
                                  int64_t *ret_base_offset);

/* Removes a waiting produce whose request has timed out. Returns its error: REQUEST_TIMED_OUT, or
 * NOT_ENOUGH_REPLICAS_AFTER_APPEND if the in-sync set has become too small (rule 8). */
enum kafka_error partition_produce_cancel(struct partition *p, struct produce *produce);

/* ---- watching ---------------------------------------------------------------------------------*/

/* Notifies a fetch of a change: a higher visible end, another leader or epoch, or the partition's
 * deletion (`partition` is NULL from then on). Called in the advance step. */
struct partition_watch {
    struct list link;
    struct partition *partition;
    bool of_follower; /* also notified of every append, since followers read up to the log's end */
    void (*changed)(struct partition_watch *watch);
};

void partition_watch_start(struct partition *p, struct partition_watch *watch);
void partition_watch_stop(struct partition_watch *watch);

#endif
