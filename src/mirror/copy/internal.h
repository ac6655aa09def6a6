/* The parts that copy records.
 *
 *   copier   one for each mirrored partition that this node leads: follows the metadata, reports
 *   router   one for each mirror: finds the source's leaders, and puts copiers into lanes
 *   lane     one connection to a source broker, with one request at a time
 *   intake   a lane's work on one partition of a response: check, compare, append
 *
 * A comparison holds only for the connection on which it was made (R1). So after any error or
 * change a copier leaves its lane, waits at the router, and compares again. */
#ifndef CHRONIK_SRC_MIRROR_COPY_INTERNAL_H
#define CHRONIK_SRC_MIRROR_COPY_INTERNAL_H

#include "batches.h"
#include "copy.h"

#include <chronik/replica/mirrored.h>
#include <chronik/replica/throttle.h>
#include <chronik/wire/api.h>
#include <chronik/wire/batch_compare.h>

enum {
    COPY_TIMEOUT_MS = 30000, /* of silence during a request to the source */
    FETCH_WAIT_MS = 500,
};

/* The copiers of a node. */
struct copiers {
    struct mirrors *all;
    struct list members;
    struct list due, reporting; /* those that wait for `work`, and for the next report */
    struct loop_task work;
    struct timer tick;
    struct replica_scan scan;
    struct meta_request *report; /* in flight */
    struct throttle quota;       /* mirror.replication.throttled.rate */
    uint64_t paced_until_ns;     /* the pace of the disks, for partitions that are far behind */
    uint64_t pace_rate;          /* bytes a second, when that was last charged */
    unsigned n_lanes;
};

/* What a copier asks the source for. */
enum copy_phase {
    COPY_RESTING,
    COPY_COMPARING, /* the log's last batch */
    COPY_PROBING,   /* whether it has the log's end, which is above its high watermark */
    COPY_STREAMING, /* what follows the log: the comparison holds */
    COPY_RECEDING,  /* the logs differ: ever earlier batches, until one is common */
    COPY_SCANNING,  /* the batches from there on, until one differs */
    COPY_WATCHING,  /* only its end, and whether records follow the mirrored end */
};

/* R10. What remains of a response with a hole, which was dropped to fetch the open transactions. */
struct txn_recheck {
    int64_t *markers; /* the offsets of its markers below `end`, in order */
    size_t n_markers;
    int64_t end;
    int64_t txns_from; /* the search is over for the transactions that begin below this offset */
    bool is_done;      /* the response lacked no marker of the transactions that were found */
    int64_t *gone;     /* the producer ids of the other transactions, until they are aborted */
    size_t n_gone, cap_gone;
};

struct copier {
    struct copiers *copiers;
    struct partition_watch watch; /* has the partition */
    struct list member;           /* in copiers->members */
    struct list queue;            /* in `due` or `reporting` */
    struct router *router;        /* NULL while it rests */
    struct lane *lane;            /* NULL: it waits at the router */
    struct map_node node;         /* in the lane */
    struct list link;             /* in router->waiting or lane->changed */
    struct uuid key;              /* the topic's id at the source, or else here */
    int32_t leader_epoch, source_epoch;

    uint8_t phase;      /* enum copy_phase */
    uint8_t fault;      /* enum mirror_fault, until the metadata has it */
    uint8_t n_failures; /* in a row, for the backoff */
    uint8_t n_bad;      /* invalid batches since the last append */
    bool has_source_id;
    bool is_answered;     /* in this lane */
    bool is_behind;       /* far, so that it takes the slow lane */
    bool is_out_of_range; /* the source's log start has to tell on which side */
    bool is_stale;        /* R8 */
    bool is_blocked;      /* at the last goal, the last stable offset was below the source's */
    bool has_caught_up;   /* in this leader epoch */
    bool has_late_writes; /* more than markers follow the mirrored end at the source */
    bool has_inspected;   /* what follows there, since its end was last taken */
    const char *problem;  /* static, or NULL */
    uint64_t retry_ns;

    int64_t position;   /* of the next fetch; with a fault, the fork or -1 */
    int64_t held_start; /* the log start follows the source's only above this; -1: not known yet */
    int64_t sealed_end; /* after this leader's seal; -1: none */
    struct source_mark last; /* the last batch that was appended or compared */
    struct seal_search *search;
    int64_t markers_end; /* from the mirrored end up to here the source has only markers */
    int64_t skipped;
    int64_t named_start;   /* the log start in the source's last response; -1: not known */
    int64_t highest_start; /* of those that this leader has followed (R12) */
    uint64_t start_reported_ns;

    int64_t source_start, source_end, source_stable_end;
    uint64_t heard_ns;       /* when those were valid */
    int64_t goal;            /* an earlier end of the source, which is not committed here yet */
    int64_t goal_stable_end; /* the source's last stable offset at that end */
    uint64_t goal_ns;        /* when that was valid; 0: no goal */
    uint64_t synced_ns;      /* all that the source had then is committed here */
    /* A response may be any time on its way, so R8 goes by the requests behind `heard_ns` and
     * `goal_ns`. */
    uint64_t asked_ns, goal_asked_ns;
    int64_t caught_up_ms;
    struct txn_recheck recheck;
    int64_t bytes;
    uint32_t bytes_at_tick, bytes_per_s; /* modulo 2^32 */
};

struct router {
    struct mirror *mirror;
    struct list waiting; /* of copiers */
    struct list lanes;
    struct throttle quota; /* throttled.rate */
    struct timer timer;
    uint64_t due_ns, asked_ns, refresh_ns;
    struct client *client;
    struct client_call call;
    struct arena names, arena; /* of the request, and of the response */
    bool is_asking;
};

struct intake {
    struct copier *copier; /* NULL: none is in progress */
    const struct fetch_response_partition *from;
    struct bytes rest;     /* the batches that are left */
    struct source_run run; /* those of them that have been checked */
    struct buf converted;  /* from an old format */
    int64_t began_at;      /* the position */
    int64_t appends_from;  /* the response shows the open transactions from here on */
    int64_t previous_end;  /* of the source, before this response */
    struct log_read read;
    struct intake_job *job;
};

enum lane_kind {
    LANE_LIVE,
    LANE_SLOW,    /* the source may have to read these partitions from a bucket */
    LANE_OFFSETS, /* ListOffsets */
};

struct lane {
    struct list link;
    struct router *router;
    int32_t broker;
    enum lane_kind kind;
    struct map copiers;  /* the one that got records last at the end */
    struct list changed; /* those whose position has not been sent */
    struct loop_task work;
    struct timer timer;
    uint64_t heard_ns;    /* when the last response that is done with was valid */
    uint64_t asked_ns;    /* when its request was sent */
    uint64_t received_ns; /* the current response */
    uint64_t sent_ns;     /* the last request */
    uint64_t paused_ns;   /* no request before this */
    uint64_t link_bytes;  /* the size of a response that the link carries in good time */

    struct client *client;
    struct client_call call;
    uint64_t connection_id;
    struct arena request, arena;
    int32_t session_id, session_epoch;
    bool uses_ids;
    bool needs_full; /* the next fetch names all partitions, and begins a new session */
    bool is_asking;

    const struct fetch_response *response; /* NULL: none is being worked on */
    int32_t at_topic, at_partition;
    struct intake intake;
};

/* ---- copier.c ---------------------------------------------------------------------------------*/

const struct image_topic *copier_topic(const struct copier *c);
void copier_wake(struct copier *c);

/* Moves the copier to a phase, which may be its current phase. */
void copier_enter(struct copier *c, enum copy_phase phase);

/* Takes note of the source's ends, from the current response of the copier's lane. */
void copier_heard(struct copier *c, int64_t end, int64_t stable_end);

/* Ends the copying, and has the fault reported. */
void copier_fail(struct copier *c, enum mirror_fault fault, int64_t fork);

/* Sets or clears a passing problem. A partition that has failed keeps the reason for that. */
void copier_note_problem(struct copier *c, const char *problem);

/* ---- seal.c -----------------------------------------------------------------------------------*/

/* Works towards `sealed_end`, in the stage of sealing. */
void seal_step(struct copier *c, const struct image_mirrored *m);
void seal_forget(struct copier *c);

/* ---- router.c ---------------------------------------------------------------------------------*/

void router_add(struct mirror *m, struct copier *c);
void router_remove(struct copier *c);

/* The copier leaves its lane, and gets one again after a delay, or after a backoff. */
void router_wait(struct copier *c, uint64_t delay_ns);
void router_retry(struct copier *c, const char *problem);

/* ---- lane.c, lane_request.c -------------------------------------------------------------------*/

/* Moves the copier to the lane to that broker that suits its state. */
void lane_join(struct copier *c, int32_t broker);
void lane_leave(struct copier *c);
void lane_wake(struct lane *lane);

/* Sets the position of the next fetch. Responses do not count for the copier until then. */
void lane_seek(struct copier *c, int64_t position);

/* Returns when the current response was valid. The source holds a fetch only for FETCH_WAIT_MS; any
 * further time has passed on the way, or while this process stood still. */
uint64_t lane_valid_ns(const struct lane *lane);

/* The lane must be empty. */
void lane_free(struct lane *lane);

/* Fill in `lane->call`. `max_bytes`: of the response's records. */
void lane_request_fetch(struct lane *lane, uint64_t max_bytes);
void lane_request_offsets(struct lane *lane);

/* ---- compare.c --------------------------------------------------------------------------------*/

/* Returns the position at which a copier goes on in a new lane. */
int64_t compare_restart(struct copier *c);

/* After OFFSET_OUT_OF_RANGE: the source's log starts at `start`. */
void compare_out_of_range(struct copier *c, int64_t start);

/* Takes the next step after a response, whose batches have been compared up to `next`. Returns true
 * if the rest of them may be appended. */
bool compare_conclude(struct copier *c, const struct fetch_response_partition *from,
                      const struct batch_comparison *result, int64_t next);

/* ---- intake.c ---------------------------------------------------------------------------------*/

void intake_begin(struct intake *in, struct copier *c, const struct fetch_response_partition *from);

/* Does a bounded piece of work. Returns false if it waits; the lane is woken then. */
bool intake_step(struct intake *in);

/* Harmless if none is in progress. */
void intake_end(struct intake *in);

/* Frees and clears `c->recheck`. */
void intake_forget_recheck(struct copier *c);

/* Describes an error of mirrored_append(). */
const char *intake_error_text(int error);

/* ---- substitutes.c ----------------------------------------------------------------------------*/

/* Like mirrored_append() of the intake's run, but first aborts the transactions in `recheck.gone`.
 * Returns -ERANGE below level 13, or if the source has a record or a needed marker at the offsets
 * of the substitutes. */
int substitutes_append(struct intake *in);

#endif
