/* What a coordinator's state machine sees of the log that it lives in.
 *
 * Everything a coordinator promises is a record in a partition of an internal topic. A machine
 * *decides* (reads its state, may refuse), *appends* what it decided, and gets its own records
 * through the same apply function that replays the log on another node: so its state is a function
 * of the log alone. Clients are answered when the records are committed.
 *
 *     decide ─> coord_append() ─> log, then apply() ─> coord_wait() ─> committed: the answer
 *
 * An append that is refused changes nothing. One that is not committed in the end (another node
 * leads now) takes the whole state with it: it is loaded anew where the log is led. */
#ifndef CHRONIK_COORD_LOG_H
#define CHRONIK_COORD_LOG_H

#include <chronik/base/account.h>
#include <chronik/base/arena.h>
#include <chronik/base/diag.h>
#include <chronik/base/list.h>
#include <chronik/io/loop.h>
#include <chronik/meta/config.h>
#include <chronik/replica/trusted_clock.h>
#include <chronik/replica/partition.h>
#include <chronik/wire/error.h>
#include <chronik/wire/schema.h>

/* One record, as it is appended or as it was read. */
struct coord_record {
    int64_t offset;      /* in the log */
    int64_t producer_id; /* -1: none */
    int16_t producer_epoch;
    bool transactional; /* counts when its transaction is committed */
    bool control;       /* the marker that ends a transaction */
    struct bytes key;
    struct bytes value;    /* data NULL: a tombstone */
    const void *parsed;    /* by the machine's coord_parser; NULL: not yet */
    struct text principal; /* that holds the record's memory, from its header; may be null */
};

/* Does the slow part of applying a record, in a job. The result lies wholly in the arena, or is
 * NULL. */
typedef const void *coord_parser(struct arena *arena, const struct coord_record *record);

/* Records to be appended together. Views live in the batch's arena, or as long as the caller says.
 * Zero-initialised is empty and valid. */
struct coord_batch {
    struct arena arena;
    struct coord_record *records;
    size_t n, cap;
    size_t bytes; /* of all keys and values */
};

void coord_batch_release(struct coord_batch *batch);

/* Adds a record whose key and value are messages of <chronik/coord/record.h>, in these versions;
 * `value` NULL: a tombstone. */
void coord_batch_add(struct coord_batch *batch, const struct wire_api *key_type, const void *key,
                     const struct wire_api *value_type, int16_t version, const void *value);

/* Names the principal in all records that have a value and no principal yet. */
void coord_batch_attribute(struct coord_batch *batch, struct text principal);

/* The number that stands before a key and says what kind of record it is: Kafka's; before a value
 * it is the value's version. -1: too short. */
int32_t coord_record_kind(struct bytes bytes);

/* That number, and the message behind it. */
struct bytes coord_encode(struct arena *arena, int16_t number, const struct wire_api *type,
                          int16_t version, const void *message);

/* Decodes what follows that number, in the version given. False: damaged, or of a version that is
 * not known. */
bool coord_decode(const struct wire_api *type, int16_t version, struct bytes bytes,
                  struct arena *arena, void *out);

/* Waits until all that is appended so far is committed. Embedded; in a list only while it waits. */
struct coord_wait {
    struct list link;
    int64_t end;          /* private: committed when the high watermark is here */
    uint64_t deadline_ns; /* private */
    /* KAFKA_NONE; or NOT_COORDINATOR: another node leads now; COORDINATOR_NOT_AVAILABLE: not
     * committed within offsets.commit.timeout.ms or the node's lease, and it may yet be. */
    void (*done)(struct coord_wait *wait, enum kafka_error error);
};

/* What the coordinators of a node have done, and are doing. */
struct coord_work {
    uint64_t offset_commits, rebalances;
    uint64_t members, parked; /* of consumer and streams groups, and their parked heartbeats */
    uint64_t tracks;          /* histories of a group in a partition */
    struct diag_limit change_lines; /* log lines about joins, leaves and rebalances */
    struct group_monitor *monitor;  /* NULL unless the coordinators run */
};

struct coord_calls;
struct meta;
struct producer_ids;
struct share_persister;

struct coord_log {
    struct loop *loop;
    struct diag *diag;
    struct accounts *accounts; /* of the node: what its coordinators hold */
    struct coord_work *work;
    const struct coord_log_ops *ops;
    struct trusted_clock *trusted_clock; /* NULL: the wall clock is always right */
    int32_t epoch;                       /* of the log's leader, since the state was loaded */
    int64_t restored_end;      /* the records below it are those of a cluster before a restore */
    struct coord_calls *calls; /* to other nodes */
    struct meta *meta;         /* NULL: the log is in no partition */
    struct producer_ids *producer_ids;
    struct share_persister *persister;
};

struct coord_log_ops {
    enum kafka_error (*append)(struct coord_log *log, const struct coord_batch *batch);
    bool (*wait)(struct coord_log *log, struct coord_wait *wait);
    bool (*is_active)(struct coord_log *log);
    bool (*prune)(struct coord_log *log, int64_t offset, int64_t end);
    struct config_layers (*config)(struct coord_log *log);
    const struct image *(*image)(struct coord_log *log);
    bool (*admits)(struct coord_log *log, int64_t producer_id, int16_t epoch,
                   struct txn_permit *permit);
};

/* Appends and applies the records. Else nothing has changed and the error is NOT_COORDINATOR,
 * COORDINATOR_NOT_AVAILABLE (too few replicas, a full disk), THROTTLING_QUOTA_EXCEEDED (no room
 * until the store has caught up), UNKNOWN_SERVER_ERROR (too large to be kept) or
 * INVALID_PRODUCER_EPOCH. An empty batch does nothing. The records of a transaction are all of one
 * producer. */
static inline enum kafka_error coord_try_append(struct coord_log *log,
                                                const struct coord_batch *batch)
{
    return batch->n > 0 ? log->ops->append(log, batch) : KAFKA_NONE;
}

/* Like coord_try_append(), but every error is fit for a Kafka client. */
static inline enum kafka_error coord_append(struct coord_log *log, const struct coord_batch *batch)
{
    enum kafka_error error = coord_try_append(log, batch);
    return error == KAFKA_THROTTLING_QUOTA_EXCEEDED ? KAFKA_COORDINATOR_NOT_AVAILABLE : error;
}

/* Returns true if the state still serves; for work that continues in a later turn. */
static inline bool coord_is_active(struct coord_log *log)
{
    return log->ops->is_active(log);
}

/* Returns true if everything appended so far is committed. Otherwise `done` is called later. */
static inline bool coord_wait(struct coord_log *log, struct coord_wait *wait)
{
    return log->ops->wait(log, wait);
}

/* Stops waiting; harmless for a wait that only has list_init(). */
static inline void coord_wait_cancel(struct coord_wait *wait)
{
    list_remove(&wait->link);
}

/* Deletes the records below `offset`, which the committed ones up to `end` replace. Returns false
 * if that has failed, or if the log is copied to a bucket that lacks some of those so far. */
static inline bool coord_prune(struct coord_log *log, int64_t offset, int64_t end)
{
    return log->ops->prune(log, offset, end);
}

/* Like account_principal(), but returns null below the level at which records can name it. */
struct text coord_principal(struct coord_log *log, struct text user);

/* Counts and logs a refusal for lack of memory. Returns COORDINATOR_NOT_AVAILABLE, which clients
 * retry. */
enum kafka_error coord_refuse(struct coord_log *log, enum account_kind kind,
                              const struct account_refusal *refusal);

/* The clock for expiry, in ms since 1970. */
static inline int64_t coord_time_ms(struct coord_log *log)
{
    return log->trusted_clock != NULL ? trusted_clock_ms(log->trusted_clock)
                                      : loop_wall_ms(log->loop);
}

/* The broker's settings, and the cluster; valid until the metadata changes. */
static inline struct config_layers coord_config(struct coord_log *log)
{
    return log->ops->config(log);
}

/* Returns the highest offset of a partition that the log's record may refer to. After a restore the
 * partitions end where their copies did, and the offsets beyond are given to other records.
 * `topic` may be NULL. */
int64_t coord_offset_limit(const struct coord_log *log, int64_t record_offset,
                           const struct image_topic *topic, int32_t partition);

static inline const struct image *coord_image(struct coord_log *log)
{
    return log->ops->image(log);
}

/* Returns true if the producer may append transactional records; see partition_admits(). */
static inline bool coord_admits(struct coord_log *log, int64_t producer_id, int16_t epoch,
                                struct txn_permit *permit)
{
    return log->ops->admits(log, producer_id, epoch, permit);
}

#endif
