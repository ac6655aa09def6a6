/* Directories with the backup files of logs that are being fetched again (backup.c). */
#ifndef CHRONIK_SRC_STORAGE_TRUNCATE_BACKUP_H
#define CHRONIK_SRC_STORAGE_TRUNCATE_BACKUP_H

#include <chronik/storage/backup.h>

/* The offsets whose records are the same on every replica. Below, compaction may have left
 * different ones; above, they may not be committed. */
struct backup_range {
    int64_t from, to;
};

struct backup_range backup_range_of(const struct log *log);

/* Marks the directory of a log that will be fetched again. With NULL, removes the mark, which
 * leaves the directory to the operator. Blocking and durable; returns 0 or -errno. */
int backup_mark(const char *dir, const struct backup_range *range);

/* Returns true if the directory has a valid mark. Blocking. */
bool backup_is_marked(const char *dir);

/* Makes a directory of that topic, with copies of the batches that have records from `offset` on,
 * and of the transactions that span that offset. Blocking, and durable: 0 or -errno. */
int backup_copy(const char *dir, const char *to_dir, const struct uuid *topic_id, int64_t offset);

struct backup_links {
    const char *dir, *to_dir;
    const struct uuid *topic_id;
    int64_t start, end;

    /* Includes the transactions that span either bound, which may lower `start`. A segment that
     * cannot be linked is copied, if that leaves `spared_bytes` free. */
    bool is_only_copy;
    uint64_t spared_bytes;

    int64_t limit;      /* in: the log's end; out: the end of the linked segments */
    uint64_t bytes;     /* out: of those segments */
    uint64_t own_bytes; /* out: of those that the log no longer needs once it starts at `end` */
};

/* Like backup_copy(), with hard links to the segments that have records in [start, end). */
int backup_link(struct backup_links *links);

/* Returns the position after the valid batches below `offset` in the segment `*base`, and moves
 * `*base` to the offset at that position. Blocking. */
uint64_t backup_skip_below(const char *dir, int64_t *base, int64_t offset);

struct producers;

/* Returns the first offset of the oldest open transaction, or `offset`. Accepts NULL. */
int64_t backup_before_open_txns(const struct producers *producers, int64_t offset);

/* Copies as much of a file as can be read, from `position` on, and syncs the copy. Blocking. */
int backup_copy_file(const char *from_path, uint64_t position, const char *to_path);

/* Registers the marked directory `dir`, to which a log's files have moved. */
void backup_add(const struct log *log, const char *dir, const struct backup_range *range);

/* At a start, registers a LOG_DIR_STRAY directory if it has a mark. Blocking. */
void backup_load(struct store *store, const char *name);

/* Call after a checkpoint: removes the backup segments that the new logs have passed. */
void backup_trim(struct store *store);

void backup_release(struct store *store);

#endif
