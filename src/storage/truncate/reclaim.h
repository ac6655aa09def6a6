/* Frees the blocks of large removed files in steps.
 *
 * A file system that discards freed blocks stalls the disk meanwhile, for more than 100 ms after
 * the removal of a large segment. So a job opens such a file before it removes the name, and the
 * store then shortens the nameless file with pauses. After a crash, the file system frees the
 * rest. */
#ifndef CHRONIK_SRC_STORAGE_TRUNCATE_RECLAIM_H
#define CHRONIK_SRC_STORAGE_TRUNCATE_RECLAIM_H

#include <chronik/base/list.h>
#include <chronik/io/job.h>
#include <chronik/io/timer.h>

struct store;

/* A file that is about to lose its name, or has lost it. */
struct doomed_file;

struct reclaim {
    struct list files; /* of struct doomed_file; the first one is being shortened */
    unsigned n_files;
    struct job job;
    struct doomed_file *current; /* of the running job, or NULL */
    struct timer pause;
};

void reclaim_init(struct store *store);

/* Closes the remaining files, which frees them at once. */
void reclaim_release(struct store *store);

/* Returns the size above which a file that is removed now should be freed in steps. That is
 * UINT64_MAX if the space is needed soon, or too many files wait already. */
uint64_t reclaim_threshold(const struct store *store);

/* For jobs, before they remove or replace the file: opens it if it is longer than `threshold`.
 * Returns NULL otherwise, and after any error. `dir` is the directory of `path`. */
struct doomed_file *reclaim_open(const char *dir, const char *path, uint64_t threshold);

/* Takes over the file, or NULL. A file that still has a name, or that another descriptor or another
 * process still uses, is only closed. */
void reclaim_add(struct store *store, struct doomed_file *doomed);

#endif
