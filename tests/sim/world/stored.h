/* The batches in the segments of a drive. */
#ifndef CHRONIK_TESTS_SIM_WORLD_STORED_H
#define CHRONIK_TESTS_SIM_WORLD_STORED_H

#include <chronik/wire/records.h>

#include "drive.h"

/* A batch in a file. */
struct stored_batch {
    const char *dir; /* of its partition */
    struct inode *file;
    uint64_t at;
    struct batch batch;
};

/* Calls `visit` for each whole batch of a partition's segments. */
void each_stored_batch(const struct name *dir,
                       void (*visit)(void *arg, const struct stored_batch *found), void *arg);

/* Calls `visit` for each whole batch in a journal's chunks, of whatever partition. */
void each_journalled_batch(const struct name *dir,
                           void (*visit)(void *arg, const struct stored_batch *found), void *arg);

/* The argument of choose_batch(), a `visit` that draws one batch. */
struct choice {
    struct stored_batch chosen;
    uint64_t n;
};

void choose_batch(void *arg, const struct stored_batch *found);

/* Flips a bit that the batch's CRC covers. */
void stored_batch_rot(const struct stored_batch *stored);

#endif
