/* Discards that keep a log's files (discard.c). */
#ifndef CHRONIK_SRC_STORAGE_TRUNCATE_DISCARDS_H
#define CHRONIK_SRC_STORAGE_TRUNCATE_DISCARDS_H

#include <chronik/base/list.h>
#include <chronik/io/loop.h>

struct log;
struct store;
struct stray_dir;

struct discards {
    struct list waiting;       /* of struct discard_op, until a checkpoint covers their log */
    unsigned n_running;        /* those that wait, and those whose directory is being renamed */
    unsigned n_jobs;           /* of those that wait */
    bool changed;              /* an operation has begun, or its job has ended */
    uint64_t checkpoints_seen; /* stats.checkpoints at the last pass */
};

/* Advances the operations that wait, and trims kept directories after each checkpoint. */
void discards_work(struct store *store);

/* Returns true if another log, which is being discarded, has the directory that this one will need.
 * That discard goes ahead of the others, and the store's `room` follows when it ends. */
bool discards_hold_name(const struct log *log);

/* Returns true if the log's files are being copied or set aside. It is not compacted meanwhile. */
bool discards_work_on(const struct log *log);

/* Returns true for a permanent stray of log_keep_range(). */
bool discard_is_kept_range(const struct stray_dir *dir);

/* Called when the cleaner has left a log, for which a copy may wait. */
void discards_wake(struct store *store);

/* Deletes the logs that wait for a grace period to begin, since that needs space. */
void discards_give_up_grace(struct store *store);

/* Returns true if files are being copied to that directory. */
bool discards_write_to(const struct store *store, const char *dir);

#endif
