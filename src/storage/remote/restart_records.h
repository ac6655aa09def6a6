/* The journal records of log_restart(). */
#ifndef CHRONIK_SRC_STORAGE_REMOTE_RESTART_RECORDS_H
#define CHRONIK_SRC_STORAGE_REMOTE_RESTART_RECORDS_H

#include "storage/internal.h"

/* Returns true if the journal takes `len` bytes of producers now; has it grow if it never would. */
bool restart_has_room(struct store *store, size_t len);

/* Journals the packed producers and the new log start, and returns the LSN of that. */
uint64_t restart_journal(struct log *log, int64_t offset, struct bytes producers);

/* In replay: adds a JOURNAL_PRODUCERS record to the pieces before it. */
void restart_add_piece(struct buf *pieces, const struct journal_record *record);

/* Returns true if the pieces are all the producers of this JOURNAL_LOG_START record. */
bool restart_is_whole(const struct buf *pieces, const struct journal_record *record);

#endif
