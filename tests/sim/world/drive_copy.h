/* Copies of directories of a simulated drive, as cp -a makes them. */
#ifndef CHRONIK_TESTS_SIM_WORLD_DRIVE_COPY_H
#define CHRONIK_TESTS_SIM_WORLD_DRIVE_COPY_H

#include "drive.h"

struct copied {
    char *path;
    bool is_dir;
    struct content content;
};

struct drive_copy {
    struct copied *items; /* directories come before what is in them */
    size_t n, cap;
    const char *spared;
};

/* Of everything in a directory but `spared`. No file there is open. */
void drive_copy_take(struct drive_copy *copy, const struct drive *drive, const char *path,
                     const char *spared);

/* All that was copied is as it was, durably, and what is new is gone. */
void drive_copy_put_back(const struct drive_copy *copy, struct drive *drive);

void drive_copy_release(struct drive_copy *copy);

#endif
