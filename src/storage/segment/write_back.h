/* Write-back: the pace at which journalled bytes reach their segments on the disk.
 *
 * No client waits for this second copy, but journal writes wait behind it in the disk's queue. So
 * the store writes it back at the rate at which it arrives. A piece is `write_back_bytes`, and a
 * write has up to four pieces:
 *
 * - The backlog is the journalled bytes of all tails that are not in a segment. While it exceeds
 *   its allowance, the log that has waited longest is written.
 * - A write begins when less than a piece is in flight. Beside small appends, it goes to the disk a
 *   piece at a time. Write-back uses the whole disk window (disk_window.h) only if something waits
 *   for it, or if the backlog exceeds a quarter of the tails' memory.
 * - A write goes through the page cache to the disk. Only a write that is too short to be worth a
 *   disk operation leaves dirty pages, and the dirty bytes of the whole store are bounded.
 *
 * Write-back makes nothing durable. Checkpoints sync every written file (rule 21). */
#ifndef CHRONIK_SRC_STORAGE_SEGMENT_WRITE_BACK_H
#define CHRONIK_SRC_STORAGE_SEGMENT_WRITE_BACK_H

#include <chronik/io/job.h>

struct store;
struct segment;

enum { WRITE_BACK_DIRTY_PIECES = 32 }; /* the bound on dirty bytes */

struct write_back {
    uint64_t in_flight;    /* bytes of writes, without direct writes */
    uint64_t dirtying;     /* the part of `in_flight` that will stay dirty */
    struct job volume_job; /* writes back the whole file system */
    uint64_t volume_bytes; /* the dirty bytes that the job covers; 0: the job is not running */
};

/* Returns true if the backlog exceeds its allowance. */
bool write_back_is_behind(const struct store *store);

/* Returns true if another write may begin. */
bool write_back_may_begin(const struct store *store);

/* Returns the length of the next step of a write that has `len` bytes left. */
uint64_t write_back_step(const struct store *store, uint64_t len);

/* Counts a write of `len` bytes. Returns true if the write has to go through to the disk. */
bool write_back_begin(struct store *store, const struct segment *segment, uint64_t len);

/* Ends that write, after files_wrote() if it has succeeded. */
void write_back_end(struct store *store, uint64_t len, bool through);

#endif
