/* The outcomes of transactions that were open when one of their topics was deleted.
 *
 * The kept logs of that topic never get the marker, and the transactional id forgets the outcome
 * with its next transaction. From LEVEL_OF_CHECKED_RESTORES on, the coordinator therefore records
 * the outcome for a restore. Each partition of __transaction_state keeps the last
 * KEPT_OUTCOMES_MAX. */
#ifndef CHRONIK_COORD_KEPT_OUTCOMES_H
#define CHRONIK_COORD_KEPT_OUTCOMES_H

#include <chronik/coord/calls.h>
#include <chronik/replica/stray_copy.h>

struct coord;

enum { KEPT_OUTCOMES_MAX = 1000 };

/* Embedded by the caller until `done`. */
struct outcome_search {
    struct coord *coord;  /* in */
    struct uuid topic_id; /* in: of the deleted topic */
    int64_t producer_id;  /* in */
    void (*done)(struct outcome_search *search, enum stray_outcome outcome); /* in */

    /* Private. */
    struct coord_call call;
    int32_t shard;
    bool has_failed; /* a coordinator has not answered */
};

/* Asks the coordinators in turn, because a log does not know the transactional id. A coordinator
 * aborts the transaction if it is still ongoing, so that its producer cannot commit the other
 * partitions. `done` may be called before this returns. */
void kept_outcomes_search(struct outcome_search *search);

/* Answers that call (chronik/coord/calls.h). */
void kept_outcomes_answer(struct coord *coord, struct coord_asked *asked);

#endif
