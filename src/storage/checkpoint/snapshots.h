/* Producer snapshots, encoded while appends continue (snapshots.c). */
#ifndef CHRONIK_SRC_STORAGE_CHECKPOINT_SNAPSHOTS_H
#define CHRONIK_SRC_STORAGE_CHECKPOINT_SNAPSHOTS_H

#include <chronik/io/loop.h>
#include <chronik/storage/producers.h>

struct store;
struct log;

struct snapshots {
    struct list all; /* of struct snapshot, in the order in which they began */
    struct loop_task step;
};

/* A log's producer state at one offset: the contents of a snapshot and a window file. */
struct snapshot {
    struct list link;
    struct log *log; /* a reference */
    int64_t offset;
    struct producers_encoder encoder;
    bool complete;
    bool awaited; /* the running checkpoint refers to it */
};

void snapshots_init(struct store *store);
void snapshots_release(struct store *store);

/* Call when a segment begins at `offset`, the log's end. Begins a snapshot for the next checkpoint,
 * if enough was appended to justify its size. */
void snapshot_beside_segment(struct log *log, int64_t offset);

/* Returns that snapshot if it is complete, else NULL. The caller frees it. */
struct snapshot *snapshot_take(struct log *log);

/* Returns true if a checkpoint needs a snapshot of the current state. `clean`: at a clean stop. */
bool snapshot_is_due(const struct log *log, bool clean);

/* Begins a snapshot for the running checkpoint; checkpoint_take_snapshot() follows. */
void snapshot_await(struct log *log);

/* Encodes a snapshot in one go, for recovery. */
struct snapshot *snapshot_make(struct log *log);

void snapshot_free(struct snapshot *snapshot);

#endif
