/* A log's backup: its old files, while it is fetched again (DISCARD_REFETCH, in discard.h).
 *
 * Its segments are removed as the new log passes them. The remaining ones supply records that the
 * leader is unable to read. Call from the loop's thread only. */
#ifndef CHRONIK_STORAGE_BACKUP_H
#define CHRONIK_STORAGE_BACKUP_H

#include <chronik/storage/log.h>

/* Returns the directory with backup files of an earlier log of this partition, or NULL. */
const char *log_backup_dir(const struct log *log);

/* A read from backup files, embedded by the caller until it is done or cancelled. */
struct backup_read {
    int64_t offset;     /* in: the first batch begins here, or holds the start of an empty log */
    bool or_later;      /* in: or is the next valid batch after `offset` */
    uint64_t max_bytes; /* in: whole batches up to this size, but at least one */
    /* in: below `epoch_end`, batches of this leader epoch qualify even if not known as committed */
    int32_t epoch;
    int64_t epoch_end;
    void (*done)(struct backup_read *read, int error); /* in */
    struct buf batches;                                /* out: verified; the caller releases them */
    void *op; /* private: NULL unless a read is in progress */
};

/* Returns -EINPROGRESS; `done` follows, with -ENOENT if there is no such batch or if other replicas
 * may hold different records at that offset. */
int log_read_backup(struct log *log, struct backup_read *read);
void log_read_backup_cancel(struct backup_read *read);

/* Removes the backup files, once the new log has all committed records. */
void log_drop_backup(struct log *log);

/* Leaves the backup files to the operator, after a decision for another history. */
void log_leave_backup(struct log *log);

#endif
