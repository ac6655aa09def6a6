/* The hidden records of a log (docs/develop/hidden-records.md).
 *
 * The owner of the log takes the offset from the metadata, and the store does not save it. Searches
 * by timestamp and retention begin at the visible start. Reads and compaction ignore it. */
#ifndef CHRONIK_STORAGE_LOG_HIDDEN_H
#define CHRONIK_STORAGE_LOG_HIDDEN_H

#include <chronik/storage/log.h>

/* Hides the records below `end` that are of the leader epoch `epoch` or of earlier epochs. */
void log_hide(struct log *log, int64_t end, int32_t epoch);

/* Returns the offset below which log_hide() applies to this log (rule H3). The offset may be below
 * the log's start. */
int64_t log_hidden_end(const struct log *log);

/* Returns the log start offset that clients see. */
int64_t log_visible_start(const struct log *log);

/* Return the bytes of the local segments that have only hidden records, and of the others. */
uint64_t log_hidden_size(const struct log *log);
uint64_t log_visible_size(const struct log *log);

/* Returns the lowest log start that deletes local segments of at least that size, or else the log's
 * end. */
int64_t log_start_freeing(const struct log *log, uint64_t bytes);

/* The sizes of hidden segments. */
struct hidden_bytes {
    uint64_t all;
    uint64_t unheld; /* the part that is released when the disk needs the space */
};

/* Replaces one log's part of the store's sum, for which the owner of the logs is responsible. */
void store_count_hidden(struct store *store, struct hidden_bytes before, struct hidden_bytes after);

#endif
