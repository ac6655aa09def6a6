/* One fetch under way: reads what its session's dirty entries have, and waits where that is too
 * little.
 *
 * Done as soon as min_bytes are there, a size limit leaves records behind, an entry has an error,
 * or the wait is over; with everything collected by then. Reads from disk do not hold up the loop
 * or other entries. The first batch comes even when it is larger than every limit (KIP-74), but a
 * fetch may have to wait for memory (response_memory.h). A client in the rack of another replica
 * is sent there instead (KIP-392), where replica.selector.class says so. */
#ifndef CHRONIK_REPLICA_FETCH_H
#define CHRONIK_REPLICA_FETCH_H

#include <chronik/io/timer.h>
#include <chronik/replica/session.h>

enum fetch_phase {
    FETCH_PREPARING, /* the caller updates the session */
    FETCH_READING,
    FETCH_REPLYING, /* the caller takes the results */
};

struct fetch {
    struct replicas *replicas;
    struct fetch_session *session;
    struct response_claim *claim; /* NULL: memory is not limited. Kept until fetch_abandon() */
    uint64_t min_bytes, max_bytes;
    uint64_t wait_ns;
    bool committed;   /* isolation level read_committed */
    bool any_replica; /* the client may read from followers (Fetch version 11 and later) */
    bool all_entries; /* a full fetch: unchanged entries are results, too */
    bool is_refused;  /* every partition gets NOT_LEADER_OR_FOLLOWER */
    struct text rack; /* of the client; null: none. Kept until `done` */
    /* Returns an error if the client may not read the entry. NULL: it may read all. */
    enum kafka_error (*admits)(struct fetch *fetch, const struct fetch_entry *entry);
    void (*done)(struct fetch *fetch); /* called once, never from inside a function of this file */

    enum fetch_phase phase;
    struct timer timer;
    struct loop_task look;      /* queued when a dirty entry has to be looked at */
    struct loop_task resume;    /* goes on with a scan in the next turn */
    struct list *scan, *last;   /* the dirty entries that a scan has yet to visit; NULL: no scan */
    struct fetch_entry *result; /* the one that fetch_next_result() has returned last */
    size_t n_replies;           /* in session->replies */
    unsigned reading;           /* reads under way */
    unsigned n_remote;          /* those of them that wait for the bucket */
    uint64_t bytes;             /* collected */
    uint64_t asked;             /* bytes that reads from disk may bring */
    bool looked, any_error, expired;
    bool rescan;  /* an entry has changed during a scan */
    bool full;    /* the next batch of an entry exceeds the entry's or the response's limit */
    bool starved; /* the last scan has left records unread for lack of memory */
};

/* Reserves the session, which has no running fetch. The members above `phase` are set, all others
 * are zero. */
void fetch_prepare(struct fetch *fetch);

/* Starts to read. */
void fetch_start(struct fetch *fetch);

/* Notes that an entry of the session has become dirty. */
void fetch_wake(struct fetch *fetch);

/* Stops waiting for min_bytes: `done` follows with the records read so far. */
void fetch_answer_now(struct fetch *fetch);

/* Like fetch_answer_now(), when no reply will be sent: entries that were not read yet are
 * skipped. */
void fetch_abandon(struct fetch *fetch);

/* After `done`: the number of results. */
size_t fetch_n_results(const struct fetch *fetch);

/* After `done`: returns the next entry for the reply, or NULL. The caller takes its batches in the
 * same turn of the loop; the next call resets the entry. */
struct fetch_entry *fetch_next_result(struct fetch *fetch);

/* Frees the session for the next fetch. If results were not taken, or the session is not cached,
 * the session is closed. Also allowed in place of fetch_start(). */
void fetch_finish(struct fetch *fetch);

#endif
