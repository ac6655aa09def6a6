/* Writing tails to segments: the queue (write_queue.c), and the writes (writer.c). */
#ifndef CHRONIK_SRC_STORAGE_SEGMENT_WRITER_H
#define CHRONIK_SRC_STORAGE_SEGMENT_WRITER_H

#include <chronik/base/list.h>
#include <chronik/io/job.h>
#include <chronik/io/loop.h>
#include <chronik/io/timer.h>

#include "sync_batch.h"
#include "write_back.h"

struct store;
struct log;

enum { WRITE_BYTES = 1024 * 1024 }; /* a log with this many unwritten bytes is ready */

/* The state of a log's unwritten entries. */
enum write_state {
    WRITE_NONE,      /* there are none */
    WRITE_AGING,     /* they may wait */
    WRITE_READY,     /* to be written as soon as possible */
    WRITE_GATHERING, /* the same, after the sync batch in flight */
    WRITE_PACED,     /* the same, when the pace of write-back allows it */
    WRITE_BUSY,      /* a write is in flight */
    WRITE_STUCK,     /* a write failed for lack of space; it will be repeated */
};

/* The logs with unwritten entries. */
struct writer {
    struct list aging, ready, gathering, paced, stuck; /* of struct log */
    struct list writing;                               /* of struct writing, the oldest first */
    unsigned n_writing;
    uint64_t n_waiting; /* logs in `aging` and `paced` */
    uint64_t n_active;  /* the recent peak of `n_waiting` */
    struct write_back back;
    struct job dirs_job; /* one job creates all directories, so that others find a thread */
    struct list dirs_waiting, dirs_in_job; /* of struct writing */
    unsigned n_flushing;                   /* logs with `flush_pending` */
    uint64_t step_ended_ns;                /* of the latest step of any write */
    struct sync_batch batch;               /* of short direct writes */
    bool held;                             /* start no write: the store has failed */
    struct loop_task submit;
    struct timer timer; /* for the oldest aging log */
    struct timer retry; /* for postponed logs that a checkpoint waits for */
};

/* Call when the log may have new unwritten entries. */
void writer_notify(struct log *log);

/* Call when entries have become durable; they are written soon if they are many or awaited. */
void writer_notify_durable(struct log *log);

/* Starts writing all unwritten entries. */
void writer_flush_all(struct store *store);

/* Starts writing the entries that pin the oldest slabs. */
void writer_free_memory(struct store *store);

/* Recomputes the log's state after its entries were dropped or a truncation has ended. */
void writer_requeue(struct log *log);

/* Writes that failed for lack of space are tried again. */
void writer_retry(struct store *store);

/* The running checkpoint no longer waits for this log's entries. */
void writer_flushed(struct log *log);

/* The longest times among the writes that direct appends wait for; 0 without such writes. */
struct writer_wait {
    uint64_t pending_ns; /* since a write began */
    uint64_t stalled_ns; /* since a write last advanced */
};

struct writer_wait writer_direct_wait(const struct store *store);

void writer_init(struct store *store);

/* ---- shared by write_queue.c and writer.c -----------------------------------------------------*/

/* Return true if the log has unwritten entries; direct ones; some that may be written now. */
bool writer_has_unwritten(const struct log *log);
bool writer_has_direct(const struct log *log);
bool writer_may_write(const struct log *log);

/* writer_move() sets the log's state; writer_age() sets it to WRITE_AGING, with a new deadline. */
void writer_move(struct log *log, enum write_state state);
void writer_age(struct log *log);

/* The log cannot be written now. It ages again, but only briefly if a checkpoint waits for it. */
void writer_postpone(struct log *log);

/* Starts a write. `alone`: no other log is written at the same time. */
void writer_start(struct log *log, bool alone);

#endif
