/* The table of what runs on internal topics. */
#include <chronik/coord/coord.h>

#include "coord/registry/registry.h"
#include "share_state/share_coordinator.h"

#include <chronik/coord/dead_letter.h>
#include <chronik/coord/group_survey.h>
#include <chronik/coord/groups.h>
#include <chronik/coord/kept_outcomes.h>
#include <chronik/coord/question.h>
#include <chronik/coord/registry_call.h>
#include <chronik/coord/share_fetch.h>
#include <chronik/coord/transactions.h>

static const struct coord_route GROUP_CALLS[] = {
    { &coord_partition_ends, group_survey_answer },
    { NULL, NULL },
};

static const struct coord_route TRANSACTION_CALLS[] = {
    { &coord_txn_ask, txn_answer_verify },
    { &coord_txn_end, txn_answer_end },
    { &coord_txn_outcome, kept_outcomes_answer },
    { NULL, NULL },
};

static const struct coord_route SHARE_CALLS[] = {
    { &coord_share_persist, share_persister_answer },
    { &coord_share_notify, share_persister_answer_notice },
    { &coord_dlq_append, dead_letters_asked },
    { NULL, NULL },
};

static const struct coord_route REGISTRY_CALLS[] = {
    { &coord_registry_rest, registry_answer },
    { &coord_registry_verify, registry_answer },
    { NULL, NULL },
};

const struct coord_machine coord_machines[COORD_KINDS] = {
    [COORD_GROUPS] = {
        .label = "kind=\"groups\"",
        .topic = &internal_topics[INTERNAL_OFFSETS],
        .calls = GROUP_CALLS,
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
        .calls = TRANSACTION_CALLS,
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
        .calls = SHARE_CALLS,
        .state_new = share_coordinator_new,
        .state_free = share_coordinator_free,
        .apply = share_coordinator_apply,
        .loaded = share_coordinator_loaded,
        .topic_deleted = share_coordinator_topic_deleted,
        .hash = share_coordinator_hash,
    },
    [COORD_REGISTRY] = {
        .label = "kind=\"registry\"",
        .topic = &registry_topic,
        .calls = REGISTRY_CALLS,
        .starts_asleep = true,
        .load_unit_bytes = 512,
        .state_new = registry_new,
        .state_free = registry_free,
        .refusal = registry_refusal,
        .parse = registry_parse,
        .apply = registry_apply,
        .loaded = registry_loaded,
        .hash = registry_hash,
    },
};

const struct coord_route *coord_route_of(int16_t key)
{
    for (int kind = 0; kind < COORD_KINDS; kind++) {
        for (const struct coord_route *r = coord_machines[kind].calls; r->api != NULL; r++) {
            if (r->api->key == key) {
                return r;
            }
        }
    }
    return NULL;
}
