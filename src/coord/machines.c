/* The table of what runs on internal topics. */
#include <chronik/coord/coord.h>

#include "share_state/share_coordinator.h"

#include <chronik/coord/groups.h>
#include <chronik/coord/transactions.h>

const struct coord_machine coord_machines[COORD_KINDS] = {
    [COORD_GROUPS] = {
        .label = "kind=\"groups\"",
        .topic = &internal_topics[INTERNAL_OFFSETS],
        .compresses = true,
        .state_new = groups_new,
        .state_free = groups_free,
        .apply = groups_apply,
        .loaded = groups_loaded,
        .topics_changed = groups_topics_changed,
        .topic_deleted = groups_topic_deleted,
        .hash = groups_hash,
    },
    [COORD_TRANSACTIONS] = {
        .label = "kind=\"transactions\"",
        .topic = &internal_topics[INTERNAL_TRANSACTIONS],
        .state_new = transactions_new,
        .state_free = transactions_free,
        .knows = transactions_know,
        .apply = transactions_apply,
        .loaded = transactions_loaded,
        .topic_deleted = transactions_topic_deleted,
        .hash = transactions_hash,
    },
    [COORD_SHARE] = {
        .label = "kind=\"share\"",
        .topic = &internal_topics[INTERNAL_SHARE_STATE],
        .state_new = share_coordinator_new,
        .state_free = share_coordinator_free,
        .apply = share_coordinator_apply,
        .loaded = share_coordinator_loaded,
        .topic_deleted = share_coordinator_topic_deleted,
        .hash = share_coordinator_hash,
    },
};
