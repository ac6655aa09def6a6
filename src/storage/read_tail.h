/* Reads from the part of a log that is in memory. */
#ifndef CHRONIK_STORAGE_READ_TAIL_H
#define CHRONIK_STORAGE_READ_TAIL_H

#include <stdint.h>

struct log;
struct log_read;

enum { COPY_PIECE = 4 * 1024 }; /* a shorter piece of a result is always a copy */

/* Adds the tail's batches from `read->offset` up to `below` to the read, and sets `read->next`. */
void read_tail(struct log *log, struct log_read *read, int64_t below);

#endif
