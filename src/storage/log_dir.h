/* A log's directory; blocking (log_dir.c). */
#ifndef CHRONIK_SRC_STORAGE_LOG_DIR_H
#define CHRONIK_SRC_STORAGE_LOG_DIR_H

#include <chronik/base/uuid.h>

/* Creates a log's directory with its partition.metadata; neither is synced. An existing directory
 * is reused if it has the same topic id or was left half created; any other is first renamed to
 * `stray`. */
int log_dir_make(const char *path, const struct uuid *topic_id, const char *stray);

/* Like log_dir_make(), before a log's first segment is written: a directory with records is never
 * reused. Sets `*ret_set_aside` if there was one. */
int log_dir_make_new(const char *path, const struct uuid *topic_id, const char *stray,
                     bool *ret_set_aside);

/* Reads the topic id from partition.metadata; -ENOENT: there is no valid one. */
int log_dir_id(const char *path, struct uuid *ret_id);

/* Writes partition.metadata in place. The file is durable after log_dir_sync(). */
int log_dir_write_id(const char *path, const struct uuid *topic_id);

/* Writes partition.metadata durably if there is no valid one. */
int log_dir_restore_id(const char *path, const struct uuid *topic_id);

/* Syncs partition.metadata and the directory itself. */
int log_dir_sync(const char *path);

#endif
