/* The ballast: a file without content that holds the space for a start (rule 23).
 *
 * A start writes the journal's records into their segments, a new chunk, and metadata. The reserve
 * is merely free, so the metadata log or another program may have taken it. A start that is short
 * of space empties the ballast, and takes back half of what recovery has left; the rest follows
 * when there is room again (space.c). All functions block. */
#ifndef CHRONIK_SRC_STORAGE_BALLAST_H
#define CHRONIK_SRC_STORAGE_BALLAST_H

#include <stdint.h>

#define BALLAST_FILE "chronik-ballast"

/* Grows the ballast of a log directory to `wanted` bytes, by at most `room`, and returns its size.
 * After an error it is smaller. */
uint64_t ballast_grow(const char *dir, uint64_t wanted, uint64_t room);

/* Gives its space to the file system. 0, also if there is no ballast, or -errno. */
int ballast_drop(const char *dir);

#endif
