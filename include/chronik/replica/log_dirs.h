/* The replicas of a node with several log directories (KIP-858, KIP-113).
 *
 * The node chooses the directory of a new replica, and assigns the replica to it in the metadata.
 * From then on the metadata says which log is the replica's; a log of the same partition in another
 * directory is a duplicate, and is discarded. While a replica's directory is offline no other log
 * is made for it, until chronik.replica.replace.ms have passed and another node leads.
 *
 * A replica moves to another directory as a copy that follows its log. When the copy has caught up
 * the log is frozen, the copy made equal and durable, and the replica assigned to the copy's
 * directory. So at any crash the log that the metadata names is complete. */
#ifndef CHRONIK_REPLICA_LOG_DIRS_H
#define CHRONIK_REPLICA_LOG_DIRS_H

#include <chronik/base/map.h>
#include <chronik/base/diag.h>
#include <chronik/io/timer.h>
#include <chronik/meta/config.h>
#include <chronik/meta/image.h>
#include <chronik/replica/scan.h>
#include <chronik/storage/stores.h>

struct replicas;
struct partition;
struct log_move;

/* The search for replicas to move from the fullest disk to the emptiest. */
struct disk_balance {
    struct replica_scan scan;
    struct store *from, *to;
    uint64_t all, left; /* bytes to move; of them, those that are not planned yet */
    uint64_t smallest;  /* the least that is worth a move in this pass */
};

/* The replicas that have no log because of a twin (store_find_twin()). */
struct twins {
    struct list refused; /* of struct replica_dir */
    struct timer retry;
    struct diag_limit warnings;
};

/* A part of struct replicas. */
struct log_dirs {
    struct twins twins;
    bool several; /* else nothing below is used */
    bool running;
    struct timer tick;
    size_t turn;                 /* for stores_choose() */
    uint64_t hanging;            /* a mask of stores */
    uint64_t reported;           /* stores that an unanswered request has reported as hanging */
    unsigned n_offline;          /* in the metadata, at the last tick */
    uint64_t offline_since_ns;   /* when that number last rose */
    struct replica_scan replace; /* for the replicas of offline directories */
    bool has_unplaced;           /* a replica has no log, since an offline directory may have it */
    struct replica_scan place;   /* for those, when all directories are online */

    struct map preferred;   /* the requested directories of future replicas, oldest first */
    struct list unassigned; /* of struct replica_dir */
    struct loop_task update;
    bool asking, outdated; /* a request is in flight; there is more to say than it does */

    struct list moves;             /* of struct log_move; the first one is being copied */
    uint64_t drain_ns, balance_ns; /* no such moves are planned before */
    struct replica_scan drain;
    uint64_t drained; /* a mask of stores, for `drain` */
    struct disk_balance balance;
};

/* A part of struct partition. */
struct replica_dir {
    struct store *store;       /* of the log; NULL: its directory is not open */
    struct store *replacement; /* has an empty log to replace that of an offline directory */
    struct log_move *move;     /* NULL: none */
    int32_t moved_epoch;       /* the leader epoch that the last move began; 0: none */
    struct list link;          /* in `unassigned` while the metadata has to be changed */
    struct list twin_link;     /* in `twins.refused` while a twin has the directory's name */
    struct uuid twin_id;       /* the topic id of that twin */
};

void log_dirs_init(struct replicas *r);

/* Call before the first partition is made. */
void log_dirs_start(struct replicas *r);

/* Gives up moves, and sends no more requests. Call before the stores close. */
void log_dirs_stop(struct replicas *r);

/* Returns the log that counts for a partition's replica on `self`, or NULL. `self` and `state` may
 * be NULL if the metadata does not have them. */
struct log *log_dirs_find(const struct stores *stores, const struct image_broker *self,
                          const struct image_partition *state, const struct uuid *topic_id,
                          int32_t index);

/* Returns the store with that configured or absolute path, or NULL. */
struct store *log_dirs_by_path(const struct replicas *r, struct text path);

/* Returns true if the node has a log directory with that path, even if it is not open. */
bool log_dirs_has_path(const struct replicas *r, struct text path);

/* Returns true if that list of paths has the store's. */
bool log_dirs_is_listed(const struct replicas *r, enum broker_setting list,
                        const struct store *store);

/* Returns true if the directory gets no new replicas: it is cordoned (KIP-1066), or drained. */
bool log_dirs_is_cordoned(const struct replicas *r, const struct store *store);

/* Remembers the store for a partition that has no replica on this node yet, and need not exist.
 * Refuses the store as log_move_to() does. */
enum kafka_error log_dirs_prefer(struct replicas *r, struct text topic, int32_t index,
                                 struct store *store);

/* Call when a store has failed, or this broker has changed in the metadata. */
void log_dirs_changed(struct replicas *r);

/* Says whether the writes of store `i` hang. Its directory is offline meanwhile. */
void log_dirs_set_hanging(struct replicas *r, size_t i, bool hangs);

/* ---- moves ------------------------------------------------------------------------------------*/

/* Queues a move of the replica to `target`, in place of an earlier one; its own store cancels the
 * move. KAFKA_STORAGE_ERROR: either directory is offline. INVALID_REPLICA_ASSIGNMENT: the target is
 * cordoned. REPLICA_NOT_AVAILABLE: try again. */
enum kafka_error log_move_to(struct partition *p, struct store *target);

/* Returns the store to which the replica is moving, or NULL. `*ret_copy` is NULL while the move is
 * queued. */
struct store *log_move_target(const struct partition *p, const struct log **ret_copy);

#endif
