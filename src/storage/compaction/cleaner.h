/* The log cleaner, which schedules compactions (cleaner.c). */
#ifndef CHRONIK_SRC_STORAGE_COMPACTION_CLEANER_H
#define CHRONIK_SRC_STORAGE_COMPACTION_CLEANER_H

struct store;
struct metrics;

void cleaner_metrics(struct store *store, const char *labels, struct metrics *metrics);

/* Aborts the current compaction and starts no other. */
void cleaner_stop(struct store *store);
void cleaner_free(struct store *store);

#endif
