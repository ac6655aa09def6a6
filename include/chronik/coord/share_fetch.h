/* ShareFetch and ShareAcknowledge at a partition's leader (KIP-932; docs/develop/share-groups.md).
 *
 * A share session is one member of a group on this node. It owns the locks on the records that the
 * member has acquired, and ends with the connection that opened it. A request takes these steps,
 * between which the loop may turn:
 *
 *     share_request_begin()
 *     share_request_add(), share_request_acknowledge(), share_request_forget()   for each partition
 *     share_request_run()    waits until the acknowledgements are committed, then acquires
 *     `done`                 the caller takes the results
 *     share_request_end()
 *
 * A session serves one request at a time. A request that loses its session to a newer one gets an
 * `error`, and its remaining steps do nothing. */
#ifndef CHRONIK_COORD_SHARE_FETCH_H
#define CHRONIK_COORD_SHARE_FETCH_H

#include <chronik/base/blob.h>
#include <chronik/base/slots.h>
#include <chronik/coord/share_state.h>

struct metrics;
struct share_entry;
struct share_session;

enum { SHARE_EPOCH_OPEN = 0, SHARE_EPOCH_CLOSE = -1 };

enum share_ack_type {
    SHARE_ACK_GAP, /* the offset has no record */
    SHARE_ACK_ACCEPT,
    SHARE_ACK_RELEASE,
    SHARE_ACK_REJECT,
    SHARE_ACK_RENEW,
};

/* Offsets `first` to `last`, with one type for all or one for each; as the client sent them. */
struct share_ack {
    int64_t first, last;
    const int8_t *types;
    int32_t n_types;
};

struct share_acks {
    const struct share_ack *items;
    size_t n;
    bool may_renew;
};

struct share_acquired {
    int64_t first, last;
    int16_t delivery_count;
};

/* One partition's part of the response; lives in the request's arena. */
struct share_result {
    struct share_result *next;
    struct uuid topic_id;
    int32_t partition;
    enum kafka_error error, ack_error;
    struct chain batches; /* batches of the log, or excerpts of them; the caller may take them */
    struct share_acquired *acquired;
    size_t n_acquired;

    /* Private. */
    struct share_request *request;
    struct share_entry *entry;
    struct list commit; /* in a list of the share partition, until its acknowledgements count */
    int64_t end;        /* the offset after `batches` */
    int64_t range_base; /* of the batch in which the last of `acquired` begins */
};

struct share_request {
    /* Set by the caller, which zeroes the rest. */
    struct arena *arena;
    struct text group_id, member_id;
    struct text user; /* may be null */
    int32_t epoch;
    struct list *sessions; /* those of the connection; NULL: it has closed */
    int64_t max_records;   /* 0: nothing is acquired */
    bool exact;            /* else a batch of the log is acquired to its end (KIP-1206) */
    int64_t batch_size;    /* records after which a range in `acquired` ends with its batch */
    uint64_t min_bytes, max_bytes, wait_ns;
    struct response_claim *claim; /* NULL: memory is not limited */
    /* Returns an error if the client may not read the topic. */
    enum kafka_error (*admits)(struct share_request *request, struct text topic);
    void (*done)(struct share_request *request); /* never called from inside these functions */

    /* The response. */
    enum kafka_error error;
    int32_t lock_duration_ms;
    struct share_result *results;
    size_t n_results;

    /* Private. */
    struct share_session *session;
    struct list refused; /* in the manager's list, if there was no room for the session */
    struct share_result **results_end;
    struct loop_task advance;
    struct timer timer;
    uint64_t deadline_ns;
    struct list ready;           /* struct share_entry: to be visited */
    struct share_entry *blocked; /* waits for a read from disk */
    size_t n_commits;            /* results that wait for one */
    int64_t n_records;
    uint64_t bytes;
    uint64_t pinned; /* bytes of the reads that the response refers to */
    bool running, full, expired;
    bool starved; /* the first ready entry waits for memory */
};

/* Finds, opens or closes the session by the epoch. Sets `error` to SHARE_SESSION_NOT_FOUND,
 * INVALID_SHARE_SESSION_EPOCH or SHARE_SESSION_LIMIT_REACHED if that fails. */
void share_request_begin(struct coord *coord, struct share_request *request);

/* Returns the partition's result; with `fetches`, the session reads the partition from now on.
 * Returns NULL if the request has an error: SHARE_SESSION_LIMIT_REACHED if there is no memory for
 * the partition, which ends the session. */
struct share_result *share_request_add(struct share_request *request, const struct uuid *topic_id,
                                       int32_t partition, bool fetches);

/* Applies all of the acknowledgements, or none and sets the result's `ack_error`. */
void share_request_acknowledge(struct share_result *result, const struct share_acks *acks);

/* The session no longer reads the partition. It keeps its locks. */
void share_request_forget(struct share_request *request, const struct uuid *topic_id,
                          int32_t partition);

/* Calls `visit` with the topics of about `n` partitions that the session reads. `*place` is a
 * cursor as in map_scan(), which returns to 0 after the last partition. */
void share_request_scan(const struct share_request *request, uint64_t *place, unsigned n,
                        void (*visit)(void *arg, const struct uuid *topic_id), void *arg);

/* `done` follows, also after an error. */
void share_request_run(struct share_request *request);

/* Ends the wait for records. */
void share_request_hurry(struct share_request *request);

/* Like share_request_hurry(), for a closed connection: drops `claim`, and acquires no more. */
void share_request_abandon(struct share_request *request);

/* Releases the batches that were not taken. Also allowed in place of share_request_run(). */
void share_request_end(struct share_request *request);

/* Ends the sessions of a connection, and releases their records. */
void share_sessions_close(struct list *sessions);

/* ---- figures ----------------------------------------------------------------------------------*/

/* The records of a share partition by state, and from ACCEPTED on, totals since it was loaded. */
enum share_count {
    SHARE_COUNT_WAITING,
    SHARE_COUNT_DELAYED,
    SHARE_COUNT_BACKING_OFF,
    SHARE_COUNT_ACQUIRED,
    SHARE_COUNT_ACCEPTED,
    SHARE_COUNT_RELEASED,
    SHARE_COUNT_ARCHIVED,
    SHARE_COUNT_DEAD_LETTERS,
    SHARE_COUNTS
};

/* Returns false unless this node has loaded the share partition as its leader. */
bool share_count(const struct coord *coord, const struct share_key *key,
                 int64_t counts[SHARE_COUNTS]);

/* ---- for struct coord -------------------------------------------------------------------------*/

struct share_manager *share_manager_new(struct coord *coord);

/* Returns the open sessions of each user, and the number of all. `manager` may be NULL. */
struct slots *share_manager_slots(struct share_manager *manager, uint64_t *ret_n_sessions);

/* Requests under way get SHARE_SESSION_NOT_FOUND. */
void share_manager_free(struct share_manager *manager);

/* Answers a call that brings dead letters. */
void dead_letters_asked(struct coord *coord, struct coord_asked *asked);

void share_metrics(struct coord *coord, struct metrics *metrics);

#endif
