/* The state of a node, and the table of its services. */
#include <chronik/replica/node_state.h>

enum {
    SERVES_ALL_READS = SERVES_READS | SERVES_FOLLOWER_READS,
    SERVES_ALL_METADATA = SERVES_PROMPT_METADATA | SERVES_RARE_METADATA,
    SERVES_CLIENTS = SERVES_LASTING_CONNECTIONS | SERVES_ALL_METADATA,
};

static const unsigned NODE_SERVICES[NODE_STATE_COUNT] = {
    [NODE_SERVING] = SERVES_ALL_READS | SERVES_CLIENTS | SERVES_FINAL_ANSWERS,
    [NODE_STOPPING] = SERVES_ALL_READS | SERVES_CLIENTS,
    [NODE_WITHOUT_QUORUM] = SERVES_ALL_READS | SERVES_CLIENTS,
    [NODE_LEASE_LATE] = SERVES_ALL_READS | SERVES_LASTING_CONNECTIONS,
    [NODE_NEWLY_ISOLATED] = SERVES_ALL_READS | SERVES_PROMPT_METADATA,
    [NODE_ISOLATED] = SERVES_ALL_READS | SERVES_ALL_METADATA,
    [NODE_NEWLY_OUTDATED] = SERVES_PROMPT_METADATA,
    [NODE_OUTDATED] = SERVES_ALL_METADATA,
};

enum node_state node_state_of(const struct node_facts *facts, bool has_lease)
{
    if (has_lease) {
        return facts->is_stopping ? NODE_STOPPING : NODE_SERVING;
    }
    bool is_new = facts->has_quorum_elsewhere &&
                  facts->n_ticks_without_lease < NODE_LEASE_LATE_TICKS + NODE_NEWLY_TICKS;
    if (facts->is_outdated) {
        return is_new ? NODE_NEWLY_OUTDATED : NODE_OUTDATED;
    }
    if (!facts->has_quorum_elsewhere) {
        return NODE_WITHOUT_QUORUM;
    }
    if (facts->n_ticks_without_lease < NODE_LEASE_LATE_TICKS) {
        return NODE_LEASE_LATE;
    }
    return is_new ? NODE_NEWLY_ISOLATED : NODE_ISOLATED;
}

bool node_state_serves(const struct node_facts *facts, bool has_lease, enum node_service service)
{
    unsigned withheld = facts->is_set_aside ? SERVES_FOLLOWER_READS : 0;
    return (NODE_SERVICES[node_state_of(facts, has_lease)] & ~withheld & service) != 0;
}
