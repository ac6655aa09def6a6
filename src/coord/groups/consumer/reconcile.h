/* How a member moves from the partitions that it has to those that it is to have (KIP-848).
 *
 *      ┌──────────────────────> UNREVOKED ── the partitions are given up ──┐
 *      │ it has to give some up, and keeps its epoch                       │
 *      │                                                                   ▼
 *    STABLE <───────────────────────────────────────── the epoch is that of the target
 *      ▲                                                                   │
 *      └── they are free ────── UNRELEASED <── other members still have ───┘
 *                                              some of its partitions
 *
 * A partition belongs to one member at a time: what a member gives up is free when its heartbeat
 * comes without it, and the member gets a new epoch only then. (Kafka 4.4:
 * CurrentAssignmentBuilder) */
#ifndef CHRONIK_SRC_COORD_GROUPS_CONSUMER_RECONCILE_H
#define CHRONIK_SRC_COORD_GROUPS_CONSUMER_RECONCILE_H

#include "coord/groups/assign/assignment.h"

#include <chronik/wire/error.h>

/* As the log has them. */
enum member_state { MEMBER_STABLE, MEMBER_UNREVOKED, MEMBER_UNRELEASED };

struct member_position {
    int32_t epoch;
    int32_t previous_epoch; /* accepted from a member that has not got the last answer */
    enum member_state state;
    struct assignment assigned; /* partitions that the member may use */
    struct assignment revoking; /* that it has yet to give up */
};

/* Checks the epoch in a heartbeat. The previous epoch is accepted after a lost reply, if the member
 * says what it owns. KAFKA_NONE, FENCED_MEMBER_EPOCH. */
enum kafka_error position_check(const struct member_position *position, int32_t epoch,
                                const struct assignment *owned);

struct reconcile {
    const struct member_position *from;
    int32_t target_epoch;
    const struct assignment *target;
    const struct assignment *owned; /* what the member says it has; NULL: it does not say */
    bool resubscribed;              /* the member has changed its subscription */
    bool (*subscribes)(void *arg, const struct uuid *topic_id);
    /* Returns true if no other member has the partition, or has yet to give it up. */
    bool (*is_free)(void *arg, const struct assigned *partition);
    void *arg;
    struct arena *arena; /* of the new position */
};

/* The next step. Returns false if there is none: the member stays where it is. */
bool reconcile(const struct reconcile *in, struct member_position *ret_to);

#endif
