/* The backup that --restore names (private to src/broker/backup). */
#ifndef CHRONIK_SRC_BROKER_BACKUP_SOURCE_H
#define CHRONIK_SRC_BROKER_BACKUP_SOURCE_H

#include <chronik/broker/backup.h>

/* Starts the search, with the key of --restore-key and those of this node's secrets. Returns NULL,
 * after logging, if that file cannot be read. `own_id` may be "". */
struct backup_search *source_search(const struct options *options, struct diag *diag,
                                    struct bucket *bucket, const char *own_id, backup_found *found,
                                    void *arg);

/* Returns 0 if the result can be restored; otherwise the exit code, with the reason in `why`. */
int source_check(const struct options *options, const struct backup_result *result,
                 struct buf *why);

/* Returns the first leader epoch of a cluster that is restored from this image. */
int64_t source_next_epoch(const struct image *backup);

/* Appends one line on what the backup has. */
void source_describe(const struct backup *backup, int64_t now_ms, struct buf *to);

/* Logs what will differ from the old cluster: empty topics, and settings. */
void source_warn(const struct options *options, const struct backup_result *result,
                 struct diag *diag);

#endif
