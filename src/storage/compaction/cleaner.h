/* The log cleaner, which schedules compactions (cleaner.c). */
#ifndef CHRONIK_SRC_STORAGE_COMPACTION_CLEANER_H
#define CHRONIK_SRC_STORAGE_COMPACTION_CLEANER_H

#include <stdbool.h>

struct log;
struct store;
struct metrics;

void cleaner_metrics(struct store *store, const char *labels, struct metrics *metrics);

/* Returns true until a compaction of the log has ended, and has removed its partial output. */
bool cleaner_works_on(const struct log *log);

/* Starts another round for the replayed logs, whose segments may have waited for the checkpoint. */
void cleaner_checkpointed(struct store *store);

/* Aborts the current compaction, unless its job is running. */
void cleaner_stop(struct store *store);
void cleaner_free(struct store *store);

#endif
