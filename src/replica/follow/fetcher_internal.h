/* Shared by the files of a fetcher. */
#ifndef CHRONIK_SRC_REPLICA_FOLLOW_FETCHER_INTERNAL_H
#define CHRONIK_SRC_REPLICA_FOLLOW_FETCHER_INTERNAL_H

#include <chronik/replica/feed.h>
#include <chronik/replica/throttle.h>
#include <chronik/wire/api.h>

/* Delays before a partition fetches again. */
enum {
    RETRY_MS = 20,    /* after an error that the next metadata may resolve */
    REPAIR_MS = 200,  /* after any other error */
    FULL_MS = 1000,   /* the disk is full: the fetch only learns the leader's log start */
    BROKEN_MS = 2000, /* the leader cannot read */
};

struct forgotten_partition {
    struct uuid topic_id;
    int32_t index;
};

struct fetcher {
    struct list link; /* in replicas->fetchers */
    struct replicas *replicas;
    int32_t leader;
    enum fetcher_kind kind;
    bool open;
    int64_t n_fetches; /* the number of the last fetch */
    /* Each partition is in one of these three. */
    struct list stale;        /* has not fetched since the stream was opened */
    struct list without_room; /* has found no room in its store */
    struct list partitions;
    struct list to_request, progress;
    struct loop_task task;   /* sends the queued fetches and progress reports */
    struct loop_task resume; /* queued after a full fetch: the next one waits for a later turn */
    struct timer wake;       /* sends delayed progress reports */
    uint64_t paced_until_ns; /* see throttle_pace_copy() */
    uint64_t throttled_until_ns; /* of the node's throttle, after this stream was last charged */
    bool reports_throttle;       /* a progress frame is due, even without partitions */
    bool has_older_leader;       /* the leader's release ignores the reported throttle */
    struct forgotten_partition *forgotten; /* the leader has yet to learn that they have left */
    size_t n_forgotten, cap_forgotten;
};

/* ---- streams (fetcher.c) ----------------------------------------------------------------------*/

/* Returns the number of a recent fetch. Frames carry only its low 32 bits. */
static inline int64_t fetcher_full_number(const struct fetcher *fetcher, int32_t low)
{
    return fetcher->n_fetches + (int32_t)((uint32_t)low - (uint32_t)fetcher->n_fetches);
}

/* Queues a new fetch, now or in `ms`; responses are ignored until it is sent. */
void fetcher_request(struct partition *p);
void fetcher_request_later(struct partition *p, unsigned ms);

/* Returns the size limit of a fetch: no more than can be appended in one piece. */
uint64_t fetcher_max_bytes(const struct partition *p);

/* Has fetcher_take_held() called when the store has room. The stream goes on meanwhile. */
void fetcher_await_room(struct partition *p);

/* Call after an append. Moves a partition that is far behind to the catch-up stream, and back when
 * it has caught up. */
void fetcher_choose_stream(struct partition *p, size_t bytes, int64_t records);

/* ---- responses (fetcher_receive.c) ------------------------------------------------------------*/

/* What is known about the records of a response. */
enum records_check {
    RECORDS_UNCHECKED,
    RECORDS_INTACT, /* they are whole batches with valid CRCs and rising offsets */
    RECORDS_FIT,    /* they also continue the log: the same response has found no room before */
};

/* Returns false if the store has no room for the records at present, and nothing has been done. */
bool fetcher_take_response(struct partition *p, const struct fetch_response_partition *from,
                           enum records_check known);

/* ---- waiting for room (fetcher_hold.c) --------------------------------------------------------*/

/* Takes the response, or holds a copy until it and all earlier responses can be taken. */
void fetcher_take_or_hold(struct partition *p, const struct fetch_response_partition *from,
                          enum records_check known);

/* Takes the held responses for which there is room. */
void fetcher_take_held(struct partition *p);

/* Frees the held responses. The partition has to fetch again. */
void fetcher_drop_held(struct partition *p);

/* ---- truncation (fetcher_truncate.c) ----------------------------------------------------------*/

/* Truncates the log to `offset`, then fetches again. */
void fetcher_truncate(struct partition *p, int64_t offset);

/* Like fetcher_truncate(), but protects records that may be committed. */
void fetcher_truncate_checked(struct partition *p, int64_t offset);

/* Truncates the log to where it agrees with the leader's, whose `epoch` ends at `end`. */
void fetcher_diverged(struct partition *p, int32_t epoch, int64_t end);

/* Abandons a truncation that still waits for the copy of the diverged records. */
void fetcher_cancel_truncation(struct partition *p);

#endif
