/* The state of a serving node, and what the node does for clients in each state.
 *
 * The state is derived from a few facts whenever it is needed, so it has no transitions to get
 * wrong. The first two states have a lease. Only they append, coordinate and delete records
 * (replicas_hold_lease()). chronik/api/send_away.h has the answers of the other states. */
#ifndef CHRONIK_REPLICA_NODE_STATE_H
#define CHRONIK_REPLICA_NODE_STATE_H

#include <stdbool.h>

enum node_state {
    NODE_SERVING,
    NODE_STOPPING,       /* it has asked for successors, and may not know of them yet */
    NODE_WITHOUT_QUORUM, /* so many voters have exited that no successor can be elected */
    NODE_LEASE_LATE,     /* it soon has a new lease, or is isolated */
    NODE_NEWLY_ISOLATED, /* the first seconds of the next state */
    NODE_ISOLATED,       /* it has stayed without a lease, and may have been replaced */
    NODE_NEWLY_OUTDATED, /* the first seconds of the next state */
    NODE_OUTDATED,       /* it hears the controller, but cannot apply the metadata */
    NODE_STATE_COUNT,
};

enum node_service {
    /* Answers that are wrong if a successor has committed records, such as a group's offsets,
     * OFFSET_OUT_OF_RANGE and OUT_OF_ORDER_SEQUENCE_NUMBER. */
    SERVES_FINAL_ANSWERS = 1 << 0,
    SERVES_READS = 1 << 1, /* Fetch and ListOffsets; Metadata names this node as a leader */
    SERVES_FOLLOWER_READS = 1 << 2,      /* in no state while the node is set aside */
    SERVES_LASTING_CONNECTIONS = 1 << 3, /* otherwise clients are sent to other nodes */
    SERVES_PROMPT_METADATA = 1 << 4,     /* otherwise Metadata waits for the next state */
    SERVES_RARE_METADATA = 1 << 5,       /* also to clients that then ask no other node for long */
};

/* A tick is a third of a session. */
enum {
    NODE_LEASE_LATE_TICKS = 2,
    NODE_NEWLY_TICKS = 15, /* outlasts two refreshes of franz-go */
};

/* The broker keeps these facts current (src/broker/fencing.c). All are zero on a single node. */
struct node_facts {
    bool is_set_aside;
    bool is_stopping;
    bool is_outdated;
    bool has_quorum_elsewhere; /* the other voters that may be running are a majority */
    unsigned n_ticks_without_lease;
};

/* Both functions are pure. */
enum node_state node_state_of(const struct node_facts *facts, bool has_lease);
bool node_state_serves(const struct node_facts *facts, bool has_lease, enum node_service service);

#endif
