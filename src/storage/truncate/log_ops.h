/* Log operations, which are journalled first and then change files: truncation, a new log start,
 * deletion, and replacement by a compacted segment (log_ops.c). */
#ifndef CHRONIK_SRC_STORAGE_TRUNCATE_LOG_OPS_H
#define CHRONIK_SRC_STORAGE_TRUNCATE_LOG_OPS_H

#include <chronik/base/list.h>
#include <chronik/io/loop.h>

struct store;
struct log;

struct file;
struct segment;

/* A wait for log operations. During a truncation the last segment's file may be shorter than its
 * state in memory says. */
struct log_op_wait {
    struct list link;
    void (*ready)(struct log_op_wait *wait);
};

/* Returns false if no truncation is in progress; else true, and `ready` follows. */
bool log_await_truncation(struct log *log, struct log_op_wait *wait);

/* Like log_await_truncation(), for any operation of the log; for callers that open its files by
 * name. */
bool log_await_ops(struct log *log, struct log_op_wait *wait);

/* Starts the file work of operations that are ready; fails them if the store is offline. */
void log_ops_work(struct store *store);

/* Returns true if a new log start has deleted segments whose files still exist. */
bool log_ops_free_segments(const struct store *store);

/* Visits the segments below a new log start that are not yet handed to remove_segment(). */
void log_ops_each_dropped(const struct store *store,
                          void (*visit)(void *arg, const struct log *log, int64_t base), void *arg);

/* The journal is durable up to `lsn`. */
void log_ops_durable(struct store *store, uint64_t lsn);

/* Replaces `n` closed segments from index `from` on, which are unchanged since the last checkpoint,
 * by a rewritten segment whose batches lie within their offsets. Takes over the segment and its
 * open file, which is synced and named LOG_FILE_SWAP. */
void log_replace(struct log *log, uint32_t from, uint32_t n, struct segment *segment,
                 struct file *file);

/* Like log_move_start(), and saves the packed producers as the snapshot at the offset. -EAGAIN also
 * while another operation is in progress, or the journal has no room. */
int log_move_start_with(struct log *log, int64_t offset, struct bytes producers);

/* Removes a log from the store; discard.c decides whether it may be. Its directory is deleted; or,
 * with `to_dir`, renamed to that, for which the files must hold the whole log. `done` follows when
 * that is durable. */
void log_op_delete(struct log *log, const char *to_dir, void (*done)(void *arg, int error),
                   void *arg);

/* Return true if: all operations up to `lsn` are complete; an operation is changing files; a
 * truncation is in progress; a log of this name is being deleted and still has its directory. */
bool log_ops_done(const struct store *store, uint64_t lsn);
bool log_ops_running(const struct store *store);
bool log_ops_truncating(const struct store *store);
bool log_ops_deleting(const struct store *store, const char *topic, int32_t partition);

/* Returns true while an operation of this log changes its files, or creates its directory. */
bool log_op_is_running(const struct log *log);

#endif
