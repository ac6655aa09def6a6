/* Room in the tails, in the journal, on the disk (space.c). */
#ifndef CHRONIK_SRC_STORAGE_SPACE_H
#define CHRONIK_SRC_STORAGE_SPACE_H

#include <chronik/io/file.h>
#include <chronik/io/loop.h>
#include <chronik/io/timer.h>

struct store;
struct log;

struct space_check;

/* A running total of the inodes that new segments may need, up to a journal record. */
struct inode_claims {
    uint64_t n, lsn;
};

/* These values rise when the store frees space, which only a later measurement shows. */
struct space_basis {
    uint64_t n_returns, journal_growth;
};

struct space {
    uint64_t inodes, free_inodes;
    struct inode_claims claimed;
    struct inode_claims settling; /* an earlier value of `claimed`, which awaits a checkpoint */
    uint64_t n_settled;           /* claims whose files existed when `free_inodes` was measured */
    bool full;      /* the reserve is reached, or a checkpoint failed for lack of space */
    bool want_room; /* an append of `want_bytes` was refused, and waits for `events->room` */
    uint64_t want_bytes;
    struct space_check *check;
    uint64_t checked_ns, total, available; /* bytes */
    uint64_t ballast;                      /* its size (ballast.h) */
    uint64_t taken;                        /* see room_take() */
    uint64_t n_returns;                    /* calls of room_return() */
    struct space_basis measured;           /* at the beginning of the last finished measurement */
    uint64_t full_at; /* the value of stats.append_bytes at which the reserve is reached */
    struct timer timer;
    uint64_t slabs_seen; /* slabs.opened when writer_free_memory() was last considered */
};

void room_init(struct store *store);
void room_set_measured(struct store *store, const struct disk_space *space);

/* Reserves inodes for the segment that the journal record `lsn` begins. */
void room_claim_inodes(struct store *store, uint64_t lsn);

/* Call when the store has opened: a disk that is full refuses the first append, too. */
void room_start(struct store *store);

/* Returns the size that the ballast should have. */
uint64_t room_ballast(const struct store *store);

/* Frees memory for appends that were refused, and calls `events->room` when they may be retried. */
void space_work(struct store *store);

/* Call after an append; measures free space when that is due. */
void room_appended(struct store *store);

/* Sets bytes aside for files that a job writes; returns false if they would reach the reserve. The
 * job compares the free space with room_kept(), since the last measurement may be old. */
bool room_take(struct store *store, uint64_t bytes);
void room_return(struct store *store, uint64_t bytes);

/* Returns the bytes that may be appended before the reserve is reached. The appends since the last
 * measurement count, and the next measurement starts if it is due. */
uint64_t room_left(struct store *store);

/* Returns true if the store has freed space that room_left() does not count yet. */
bool room_is_outdated(const struct store *store);

/* Returns the free bytes that are spoken for, including the reserve. */
uint64_t room_kept(const struct store *store);

/* As store_writable(), for an append of `len` bytes. */
int room_for(const struct store *store, uint64_t len);

/* Returns true if an urgent append fits. It may slightly exceed the tail budget and use the
 * journal's reserve; else consumer groups could not stabilise while producers take all room. */
bool room_for_urgent(const struct store *store, uint64_t len);

/* Returns true if the last measurement has left no room above the reserve. */
bool room_is_used_up(const struct store *store);

#endif
