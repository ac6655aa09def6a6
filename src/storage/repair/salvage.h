/* Walks a segment file that may be damaged anywhere, and divides it into the batches that a read
 * accepts and the ranges between them. Blocking. */
#ifndef CHRONIK_SRC_STORAGE_REPAIR_SALVAGE_H
#define CHRONIK_SRC_STORAGE_REPAIR_SALVAGE_H

#include <chronik/io/file.h>
#include <chronik/storage/epochs.h>
#include <chronik/storage/repair.h>

enum { SALVAGE_WINDOW = 1024 * 1024 }; /* bytes */

struct salvage {
    /* in */
    struct file *file;           /* NULL: it is missing */
    uint64_t limit;              /* the length that it should have */
    int64_t next, end;           /* the offsets that its remaining batches lie within */
    const struct epochs *epochs; /* of the log */

    uint64_t at; /* the walk is over at `limit` */
    int error;   /* of a read, other than -EIO; it voids all results */
    struct buf window;
    uint64_t window_at;
};

/* Returns true with the next batch, which is valid until the next call; or false with the next
 * unreadable range. */
bool salvage_next(struct salvage *s, struct batch *ret_batch, struct lost_range *ret_lost);

/* Returns bytes of the file, valid until the next call. Blocks that are missing, or that the disk
 * cannot read, are zeros. */
struct bytes salvage_read(struct salvage *s, uint64_t at, size_t len);

/* Closes the file, and zeroes the struct. */
void salvage_release(struct salvage *s);

#endif
