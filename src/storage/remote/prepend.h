/* Records that are put back below the local start of a log (prepend.c). */
#ifndef CHRONIK_SRC_STORAGE_REMOTE_PREPEND_H
#define CHRONIK_SRC_STORAGE_REMOTE_PREPEND_H

#include <stdbool.h>

struct store;
struct log;

/* Advances the operations in progress, and ends them if the store stops. */
void prepends_work(struct store *store);

/* Call when a checkpoint has closed the journal's group. */
void prepends_announce(struct store *store);

/* Returns true while a job writes or removes segments below the log's first one. */
bool prepend_is_busy(const struct log *log);

#endif
