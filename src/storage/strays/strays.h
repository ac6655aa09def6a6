/* Stray directories: the store's list of them (stray_dirs.c), and their files (stray_files.c). */
#ifndef CHRONIK_SRC_STORAGE_STRAYS_STRAYS_H
#define CHRONIK_SRC_STORAGE_STRAYS_STRAYS_H

#include <chronik/io/job.h>
#include <chronik/storage/kafka_files.h>
#include <chronik/storage/stray_dirs.h>

struct stray_list {
    struct stray_dir *items;
    size_t n, cap;
};

struct stray_dirs {
    struct stray_list known; /* does not change during a scan, which reads it */
    struct stray_list found; /* by the scan in progress */
    struct job job;
    int error; /* of the job */
    bool scanning;
    bool outdated; /* another scan is needed */
};

/* Starts a scan if one is needed. */
void stray_dirs_work(struct store *store);
void stray_dirs_release(struct store *store);

/* Like log_dir_parse(), for the names of stray directories only. */
bool stray_name_parse(struct text name, struct log_dir_name *ret_name);

/* ---- blocking ---------------------------------------------------------------------------------*/

/* Records in a directory why it is kept, and what its name and segments do not tell. Succeeds
 * without doing so if the disk is full or the directory is missing. */
int stray_write_note(const char *path, struct text topic, int64_t start, const char *why);

/* Renames a partition's directory to `stray`, with a note. The new name is not synced. */
int stray_set_aside(const char *path, const char *stray, const char *why);

/* Returns the size of the segments in a directory, or -errno; -ENOENT only if that is missing. */
int64_t stray_measure(const char *path);

/* Completes `dir`, which has its path, from the files; as far as they can be read. */
void stray_describe(struct stray_dir *dir, const struct log_dir_name *name);

/* Does the work of stray_dir_read(). Batches that end below `start` are left out. */
int stray_read_batches(const char *path, int64_t start, struct stray_read *read);

#endif
