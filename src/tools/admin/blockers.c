/* Asks the coordinators for their long transactions, and the leaders of those transactions'
 * partitions for the last stable offsets. Usually the first round finds nothing. */
#include "blockers.h"

#include "offsets.h"
#include "requests.h"

enum { BLOCKERS_OPEN_MS = 10000, BLOCKERS_DESCRIBED_MAX = 1000 /* for each coordinator */ };

struct blocked_partition {
    const struct describe_transactions_response_transaction_state *oldest; /* NULL: none */
    int64_t stable_offset;
};

struct blocker_search {
    struct admin *admin;
    const struct topics *topics;
    struct blocked_partition **by_topic; /* NULL for a topic without a long transaction */
};

static void blockers_mark(struct blocker_search *s,
                          const struct describe_transactions_response_transaction_state *txn)
{
    for (int32_t i = 0; i < txn->n_topics; i++) {
        const struct topic *topic = topics_find(s->topics, txn->topics[i].topic);
        if (topic == NULL) {
            continue;
        }
        struct blocked_partition **partitions = &s->by_topic[topic - s->topics->items];
        if (*partitions == NULL) {
            *partitions = admin_items(s->admin, topic->metadata->n_partitions, blocked_partition);
        }
        for (int32_t k = 0; k < txn->topics[i].n_partitions; k++) {
            int32_t index = txn->topics[i].partitions[k];
            if (index < 0 || index >= topic->metadata->n_partitions) {
                continue;
            }
            struct blocked_partition *p = &(*partitions)[index];
            if (p->oldest == NULL ||
                txn->transaction_start_time_ms < p->oldest->transaction_start_time_ms) {
                p->oldest = txn;
            }
        }
    }
}

static void blockers_describe(struct blocker_search *s, int32_t node,
                              const struct list_transactions_response *list)
{
    int32_t n = (int32_t)min_i64(list->n_transaction_states, BLOCKERS_DESCRIBED_MAX);
    const struct describe_transactions_request request = {
        .transactional_ids = admin_items(s->admin, n, text),
        .n_transactional_ids = n,
    };
    for (int32_t i = 0; i < n; i++) {
        request.transactional_ids[i] = list->transaction_states[i].transactional_id;
    }
    const struct describe_transactions_response *response =
        admin_try(s->admin, admin_begin(s->admin, &wire_describe_transactions, 0, node, &request));
    for (int32_t i = 0; response != NULL && i < response->n_transaction_states; i++) {
        blockers_mark(s, &response->transaction_states[i]);
    }
}

static void blockers_read_transactions(struct blocker_search *s)
{
    enum { DURATION_FILTER_VERSION = 1 };
    const struct metadata_response *cluster = s->topics->metadata;
    struct client_call **calls =
        arena_zalloc_array(&s->admin->arena, (size_t)cluster->n_brokers, sizeof *calls);
    struct text state = text_of("Ongoing");
    struct list_transactions_request request = list_transactions_request_default;
    request.state_filters = &state;
    request.n_state_filters = 1;
    request.duration_filter = BLOCKERS_OPEN_MS;
    for (int32_t i = 0; i < cluster->n_brokers; i++) {
        calls[i] = admin_begin(s->admin, &wire_list_transactions, DURATION_FILTER_VERSION,
                               cluster->brokers[i].node_id, &request);
    }
    for (int32_t i = 0; i < cluster->n_brokers; i++) {
        const struct list_transactions_response *list = admin_try(s->admin, calls[i]);
        if (list != NULL && list->n_transaction_states > 0) {
            blockers_describe(s, cluster->brokers[i].node_id, list);
        }
    }
}

static void blockers_read_stable_offsets(struct blocker_search *s)
{
    struct admin *admin = s->admin;
    struct topics marked = { .metadata = s->topics->metadata,
                             .items = admin_items(admin, s->topics->n, topic) };
    for (size_t i = 0; i < s->topics->n; i++) {
        if (s->by_topic[i] != NULL) {
            marked.items[marked.n++] = s->topics->items[i];
        }
    }
    admin->is_quiet = true;
    int64_t **offsets = offsets_at(admin, &marked, OFFSETS_LATEST, true);
    admin->is_quiet = false;
    for (size_t i = 0, next = 0; i < s->topics->n; i++) {
        if (s->by_topic[i] == NULL) {
            continue;
        }
        for (int32_t p = 0; p < s->topics->items[i].metadata->n_partitions; p++) {
            s->by_topic[i][p].stable_offset = offsets[next][p];
        }
        next++;
    }
}

/* Returns NULL unless a long transaction hides records from the group's position on. */
static const struct blocked_partition *blockers_partition_of(const struct blocker_search *s,
                                                             const struct group_commit *commit)
{
    int64_t end = groups_end(s->topics, commit);
    if (end < 0) {
        return NULL;
    }
    const struct blocked_partition *p =
        s->by_topic[topics_find(s->topics, commit->topic) - s->topics->items];
    p = p != NULL ? &p[commit->partition] : NULL;
    bool is_blocked = p != NULL && p->oldest != NULL && commit->offset >= 0 &&
                      commit->offset <= p->stable_offset && p->stable_offset < end;
    return is_blocked ? p : NULL;
}

struct blockers blockers_find(struct admin *admin, const struct topics *topics,
                              const struct groups *groups)
{
    struct blockers found = { .items = admin_items(admin, groups->n, blocker) };
    bool has_lag = false;
    for (size_t i = 0; i < groups->n && !has_lag; i++) {
        has_lag =
            positions_sum(groups->items[i].positions, groups->items[i].n_positions).at_least > 0;
    }
    if (!has_lag) {
        return found;
    }
    struct blocker_search s = {
        .admin = admin,
        .topics = topics,
        .by_topic =
            arena_zalloc_array(&admin->arena, topics->n, sizeof(struct blocked_partition *)),
    };
    blockers_read_transactions(&s);
    blockers_read_stable_offsets(&s);
    for (const struct group *group = groups->items; group < groups->items + groups->n; group++) {
        for (int32_t i = 0; i < group->n_commits; i++) {
            const struct blocked_partition *p = blockers_partition_of(&s, &group->commits[i]);
            if (p != NULL) {
                int64_t open_ms = loop_wall_ms(admin->loop) - p->oldest->transaction_start_time_ms;
                found.items[found.n++] =
                    (struct blocker){ group, &group->commits[i], p->oldest->transactional_id,
                                      max_i64(open_ms, 0), p->stable_offset };
                break;
            }
        }
    }
    return found;
}
