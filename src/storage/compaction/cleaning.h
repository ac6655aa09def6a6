/* The file work of one compaction, done by jobs a slice at a time.
 *
 * The log's closed segments are read twice, in order: first the dirty part for its keys, then all
 * of them in groups. A group is as many segments as fit into one. Its output is written as
 * NNN.log.cleaned, synced, and renamed to .swap when complete; log_replace() installs it. */
#ifndef CHRONIK_SRC_STORAGE_COMPACTION_CLEANING_H
#define CHRONIK_SRC_STORAGE_COMPACTION_CLEANING_H

#include "compaction.h"
#include "storage/segment/scan.h"
#include "storage/internal.h"

struct cleaned_file {
    int64_t base, end; /* offsets; the end is where the next segment begins */
    uint64_t bytes;
    uint32_t n_index; /* entries of its larger index */
};

enum cleaning_phase {
    CLEANING_BEGIN,
    CLEANING_LEARN,
    CLEANING_WRITE,
    CLEANING_READY, /* a group is written: the caller takes `plan` and `out` */
    CLEANING_DONE,
};

struct cleaner;

struct cleaning {
    struct job job;
    struct cleaner *owner;

    /* in */
    char *dir;
    struct log_config config; /* of the log */
    uint64_t buffer_bytes;
    struct cleaned_file *files;
    size_t n_files;
    int64_t dirty;      /* the first offset not compacted yet */
    int64_t hidden_end; /* no group has segments from both sides of this offset */
    struct compaction compaction;

    /* out */
    enum cleaning_phase phase;
    int error;             /* of a file; -EBADMSG: a segment does not verify */
    bool reading;          /* the error came from the input, not the output */
    bool at_undecided_txn; /* stopped at a transaction whose outcome is not known */
    uint64_t moved;        /* bytes read and written in the last slice */
    double keys_used;      /* share of the key table that was used, 0 to 1; set when done */

    /* the group: files [from, to) */
    size_t from, to;
    struct segment *plan; /* the output segment */
    struct file *out;
    bool changed; /* the output differs from the input */
    bool extends; /* one more file fits into the group */

    /* the segment being read */
    size_t at; /* in `files` */
    struct file *in;
    struct scan scan;
    struct buf buffer; /* to be written */
    uint64_t written, unsynced;
};

/* Runs one slice. After CLEANING_READY, once the caller has taken the output, it continues with the
 * next group. */
void cleaning_run(struct job *job);

/* Removes the output of a group that was not installed. */
void cleaning_abort(struct job *job);

void cleaning_free(struct cleaning *cleaning);

#endif
