/* Network threads: they take work on many bytes off a busy loop (num.network.threads).
 *
 * That is sending large responses, receiving large requests, their TLS, and the checksums of large
 * batches. The loop is the cheapest place for all of it, so work is handed over only while the loop
 * is busy for more than half of the time, with more than one client. A lone client, and a machine
 * without processors to spare, never pay for a hand-over. */
#ifndef CHRONIK_IO_OFFLOAD_H
#define CHRONIK_IO_OFFLOAD_H

#include <chronik/io/job.h>

enum { OFFLOAD_BYTES_MIN = 64 * 1024 }; /* less work costs less than its hand-over */

/* Sets the number of network threads, within those reserved (chronik/io/pool.h); initially 0.
 * With `always` they get all large work, however idle the loop is. */
void offload_configure(struct loop *loop, unsigned threads, bool always);

/* Returns true if work on `bytes` should go to a network thread now. `client` only tells one stream
 * from another; it is NULL for other work, which follows the streams. */
bool offload_is_due(struct loop *loop, const void *client, size_t bytes);

/* Like job_start(), on a network thread. The job must not block. */
void offload_start(struct loop *loop, struct job *job, void (*run)(struct job *job),
                   void (*done)(struct job *job));

struct offload_stats {
    unsigned threads;
    uint64_t busy_ns;                  /* of all threads */
    uint64_t loop_bytes, thread_bytes; /* sent and received on sockets */
};

const struct offload_stats *offload_stats(const struct loop *loop);

#endif
