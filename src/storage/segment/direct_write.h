/* Direct appends. A large append is written durably into its segment first, and then a small
 * journal record makes it part of the log (docs/develop/durability.md, P1 to P6). Other appends are
 * journalled: written to the journal first, and to the segment later. */
#ifndef CHRONIK_SRC_STORAGE_SEGMENT_DIRECT_WRITE_H
#define CHRONIK_SRC_STORAGE_SEGMENT_DIRECT_WRITE_H

#include "storage/journal/journal.h"

#include <chronik/io/job.h>
#include <chronik/io/timer.h>

struct store;
struct log;

enum { DIRECT_MAX = 4 * 1024 * 1024 }; /* bytes; longer appends are journalled */

struct direct_writes {
    uint64_t bytes; /* written directly since the last checkpoint began; recovery rereads them */
    uint64_t draining_since_ns; /* a checkpoint waits for appends without a record; 0: none does */
    uint64_t pending_bytes;     /* of those appends */

    struct timer timeout;   /* while set, large appends wait for a checkpoint of their segment */
    bool has_waited;        /* that timer was set since the last checkpoint ended */
    bool awaits_checkpoint; /* an append waits for that, and for direct_resume() */

    bool yielded;       /* an append has yielded for another reason */
    uint64_t overtaken; /* bytes of small appends meanwhile, less those of large appends */

    uint64_t n_slow;                             /* journal writes in a row */
    uint64_t overloaded_ns, overloaded_until_ns; /* see direct_journal_wrote() */

    struct job grow;     /* touches the pages of `growth` */
    uint8_t *growth;     /* the next slab of the extension; NULL: the job is not running */
    uint64_t owed;       /* bytes of direct appends by which the tails have yet to grow */
    struct timer shrink; /* takes back the extension of the tails when direct appends have ended */
};

void direct_init(struct store *store);

/* Returns true if an append of `len` bytes should be retried after direct_resume(), because it or
 * earlier appends would be journalled, and small appends would wait behind them or find no room. */
bool direct_must_yield(struct log *log, uint64_t len);

/* Counts an admitted append, so that small appends cannot overtake large appends without limit. */
void direct_count_append(struct store *store, uint64_t len);

/* A journal write with batches has taken `ns`, and still counts as in flight. */
void direct_journal_wrote(struct store *store, uint64_t ns);

/* Returns true if an append of `len` bytes is to be written directly. After a direct append the
 * following ones are direct too, until all have their records. */
bool direct_accepts(struct log *log, uint64_t len);

/* Copies the batches, which end the last segment, into a slab. They have no record yet, so `lsn` is
 * LSN_NONE. Large ones get the block alignment that they will have in the file, and are preceded by
 * the start of their first block, so that they can be written without another copy. */
struct journal_position direct_put(struct log *log, struct bytes batches, bool as_leader);

/* Journals, with all their bytes, the entries that have no record yet. A direct write in flight for
 * them becomes an ordinary segment write. */
void direct_fall_back(struct log *log);

/* The same, if a direct write no longer pays. Otherwise one pause of the disk would keep a steady
 * load direct, because some append always arrives during a write. */
void direct_reconsider(struct log *log);

/* Journals the record for the entries up to `until`, which are durable at `run` except for `rest`.
 * Does nothing if they were journalled or truncated meanwhile. */
void direct_record(struct log *log, uint64_t until, const struct journal_run *run,
                   struct bytes rest);

/* Returns true if so much was written directly that a checkpoint is due. */
bool direct_needs_checkpoint(const struct store *store);

/* Call before a checkpoint begins. Gives every entry a record and returns true; or returns false if
 * some should be written directly first. Until then large appends yield. */
bool direct_drain(struct store *store);

/* Lets the appends proceed that waited for a checkpoint. */
void direct_checkpoint_ended(struct store *store);

/* Returns true, once, when appends that had to yield may be retried. */
bool direct_resume(struct store *store);

#endif
