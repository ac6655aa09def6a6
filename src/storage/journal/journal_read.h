/* Reading a journal back, blocking: for recovery (docs/develop/data-files.md; rules 18, 20 and 22
 * of docs/develop/durability.md).
 *
 * A chunk is valid up to the first LSN of the next begun chunk. The journal ends at the first group
 * that does not verify. That is a torn write, unless something proves that the group was durable:
 * then it is damage. Valid groups after a torn one were never reported durable, and are ignored. */
#ifndef CHRONIK_SRC_STORAGE_JOURNAL_JOURNAL_READ_H
#define CHRONIK_SRC_STORAGE_JOURNAL_JOURNAL_READ_H

#include "journal.h"

/* A chunk file as it is found. */
struct found_chunk {
    unsigned slot;
    uint64_t bytes;
    uint64_t read_bytes; /* up to the end of the last group that was read; 0: none was */
    bool begun;          /* it has a header, of this directory */
    struct journal_chunk_header header;
};

struct journal_reader {
    char *dir;
    struct found_chunk *chunks; /* the begun ones first, by number */
    size_t n_begun, n;
    uint64_t first_lsn; /* of the first group wanted */

    /* the current position */
    size_t chunk;
    struct file *file; /* of `chunk`; NULL: not open */
    uint64_t at;
    uint64_t next_lsn;
    size_t first_chunk, last_chunk; /* the chunks from which groups were read */
    bool any;
    bool salvage;   /* skip damage, and continue with what verifies */
    uint64_t bytes; /* of groups read in this pass */
    struct buf group;
    uint64_t lsn, group_at; /* of the group read last, which lies in `chunk` */
    const char *damage;     /* why the journal is known to be damaged, or NULL */
};

/* Finds the chunks in a directory; groups from `first_lsn` on are wanted. A missing directory is an
 * empty journal. 0, -ENOTSUP: a chunk is of a newer version, or another -errno. */
int journal_reader_open(struct journal_reader *reader, const char *dir,
                        const struct uuid *directory_id, uint64_t first_lsn);
void journal_reader_close(struct journal_reader *reader);

/* Goes back to the first group. */
void journal_reader_rewind(struct journal_reader *reader);

/* The records of the next group, valid until the next call: 1, or 0 at the end. Groups with one
 * flipped bit are corrected in memory. */
int journal_reader_next(struct journal_reader *reader, uint64_t *ret_lsn,
                        struct bytes *ret_records);

/* Call at the end of a pass. Returns the evidence that the journal is damaged, or NULL.
 * `durable_lsn`: what the checkpoint knows to have been durable. */
const char *journal_reader_verdict(struct journal_reader *reader, uint64_t durable_lsn);

/* Syncs the chunks from which groups were read. Without O_DIRECT they are rewritten first, since
 * the page cache may hold what the disk has lost. Also syncs the directory: the previous process
 * may have died before doing so for a new chunk that is written next. */
int journal_reader_sync(struct journal_reader *reader);

/* Truncates each chunk after its header and the groups that were read. Call after a whole pass that
 * has found no damage. */
int journal_reader_trim(struct journal_reader *reader);

#endif
