/* The checkpoint schedule, and what the last checkpoint covers (checkpoint.c). */
#ifndef CHRONIK_SRC_STORAGE_CHECKPOINT_CHECKPOINTS_H
#define CHRONIK_SRC_STORAGE_CHECKPOINT_CHECKPOINTS_H

#include "base.h"
#include "snapshots.h"

#include <chronik/io/timer.h>

struct store;
struct log;

struct checkpoint;
struct log;

struct checkpoints {
    struct checkpoint *running; /* NULL: none */
    struct timer timer;
    uint64_t timer_ns;                        /* the time for which it is set */
    uint64_t first_change_ns, last_change_ns; /* since the last checkpoint began; 0: no change */
    uint64_t lsn;       /* covered by the running checkpoint, or by the last one */
    uint64_t saved_lsn; /* covered by the last complete checkpoint */
    uint64_t next_ns;   /* earliest start of the next one, unless the journal fills up */
    bool wanted;
    uint32_t n_logs;         /* that the last one has encoded */
    unsigned n_postponed;    /* busy turns in which it was not started */
    bool requested_soon;     /* direct appends wait for a checkpoint that covers their segment */
    uint64_t replayed_bytes; /* appended to replayed logs since the last checkpoint began */
    uint64_t began_ns;       /* of the last checkpoint */
    struct list new_names;   /* of struct log: directories to be synced */
    bool new_dirs;           /* the store's own directory is to be synced */
    struct buf spare;        /* the memory of the last image: fresh pages cost more than encoding */
    struct snapshots snapshots;
    struct checkpoint_base base;
};

void checkpoint_init(struct store *store);

/* Begins a checkpoint now if possible; else it stays requested. */
void checkpoint_start(struct store *store);

/* Has a checkpoint begin as soon as possible; after the running one, if there is one. */
void checkpoint_request(struct store *store);

/* Has the next checkpoint sync the log's directory, in which a file was added or removed. */
void checkpoint_note_names(struct log *log);

/* Begins a checkpoint if one is due, and advances the running one. */
void checkpoint_work(struct store *store);

/* Frees the running checkpoint of a store that has stopped. */
void checkpoint_drop(struct store *store);

/* Hands a completed snapshot to the running checkpoint; NULL: the snapshot has become stale. */
void checkpoint_take_snapshot(struct store *store, struct snapshot *snapshot);

/* Returns true while a checkpoint is writing files. */
bool checkpoint_writing(const struct store *store);

#endif
