/* The journal's state, shared by its files. */
#ifndef CHRONIK_SRC_STORAGE_JOURNAL_INTERNAL_H
#define CHRONIK_SRC_STORAGE_JOURNAL_INTERNAL_H

#include <chronik/io/disk.h>
#include <chronik/io/job.h>
#include <chronik/io/timer.h>

#include "depth.h"
#include "journal.h"

/* A part of a slab that belongs to a group: whole blocks once the group is closed. */
struct piece {
    struct blob *blob; /* a reference */
    uint8_t *from;
    size_t len;
};

struct group {
    struct list link;
    uint64_t lsn;
    uint8_t *header; /* in the first piece */
    uint64_t len;    /* bytes of records so far */
    uint32_t n_records;
    uint32_t n_appends;   /* records that a client waits for */
    uint64_t arrivals_ns; /* the sum of their times, modulo 2^64 */
    struct piece *pieces;
    size_t n_pieces, cap_pieces;
    struct journal_mark *marks;
    size_t n_marks, cap_marks;

    /* while in flight */
    struct journal *journal;
    const struct journal_chunk *chunk;
    struct disk_request write;
    struct iovec *iov;
    size_t cap_iov;
    uint64_t began_ns;
    unsigned pending; /* as in its header */
    bool written;     /* the write has returned; earlier ones may not have */
};

struct chunk_maker; /* a chunk being made by jobs */

struct journal {
    struct loop *loop;
    struct slabs *slabs;
    const struct journal_events *events;
    void *arg;
    char *dir;
    struct uuid directory_id;
    uint64_t bytes_max, chunk_bytes, group_max;
    uint64_t version;

    /* collecting records */
    struct group *open;   /* NULL: nothing was added since the last one was closed */
    struct group *latest; /* the group that got the last record */
    struct list spares;   /* empty groups for reuse */
    unsigned n_spares;
    struct slab *slab; /* of the open group's last piece; NULL: that piece is complete */
    struct list queue; /* closed groups, oldest first */
    uint64_t queued;   /* bytes in `queue` */
    uint64_t next_lsn, durable_lsn;
    struct loop_task submit;

    /* writing */
    struct list in_flight; /* taken off the queue and not yet reported, oldest first */
    unsigned n_in_flight;
    uint64_t in_flight_bytes;
    struct depth_tuner tuner;
    unsigned fixed_depth; /* 0: the tuner's */
    bool failed, stopped;

    /* chunks */
    struct list used, free;          /* the free ones are all of `chunk_bytes` */
    uint64_t used_bytes, free_bytes; /* of whole files */
    uint64_t n_free;
    uint64_t at; /* where the next group goes in the current chunk */
    uint64_t next_number;
    unsigned next_slot;
    struct chunk_maker *maker;
    bool expedited;                  /* `maker` does not pause */
    struct timer first;              /* starts making the first spare chunk */
    struct journal_chunk *beginning; /* its header is being written */
    struct iovec header;             /* that header */
    struct disk_request header_write;
    uint64_t header_began_ns;
    uint64_t removing_bytes; /* of the chunk files that are being removed */
    bool no_space;           /* making the last chunk failed for lack of space */

    /* erasing (journal_erase.c) */
    uint64_t begun_ns; /* of the current chunk */
    struct {
        uint64_t age_ns;
        struct journal_chunk *chunk; /* a free chunk with a write in flight; or NULL */
        struct disk_request write;
        struct iovec zeros;
        uint64_t began_ns; /* of that write */
        struct timer pause;
    } eraser;

    struct journal_stats stats;
};

/* The chunk that groups are written to; NULL before the first. */
static inline struct journal_chunk *current_chunk(const struct journal *j)
{
    struct list *last = list_last(&j->used);
    return last ? container_of(last, struct journal_chunk, link) : NULL;
}

/* Returns true if a group or a chunk's header is being written. */
static inline bool journal_is_writing(const struct journal *j)
{
    return j->n_in_flight > 0 || j->beginning != NULL;
}

/* Closes the open group and puts it into the queue. */
void group_close(struct journal *j);
void group_free(struct group *group);

/* Fills in the header of a group in flight. Any thread may call it. */
void group_seal(struct group *group);

/* Keeps the group's arrays for the next group, or frees it. */
void group_recycle(struct journal *j, struct group *group);

/* Puts a chunk of the usual size into the free list. */
void journal_put_free(struct journal *j, struct journal_chunk *chunk);

/* Begins the next chunk, or has one made; the submit task runs again when it is ready. Nothing may
 * be in flight: a chunk's header proves all groups before it. */
void journal_next_chunk(struct journal *j);

/* Makes sure that a chunk is ready when the current one is full. */
void journal_prepare(struct journal *j);

/* Starts making a chunk in the background; none may be in the making. */
void journal_make(struct journal *j);

/* Lets the chunk that is being made, if any, proceed without pauses. */
void journal_expedite(struct journal *j);

void journal_eraser_init(struct journal *j);

/* Records what the current chunk holds. Call right before another chunk replaces it. */
void journal_leave_chunk(struct journal *j);

void journal_fail(struct journal *j, int error, const char *what);

/* Call when I/O has completed: notifies the owner if the journal is stopping. */
void journal_notify_idle(struct journal *j);

#endif
