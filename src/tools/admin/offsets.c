/* Asks each leader once for all of its partitions. One that has just moved is looked up again. */
#include "offsets.h"
#include "polling.h"

#include <errno.h>

enum {
    OFFSETS_GIVEN_UP = -2, /* instead of a leader's id */
    OFFSETS_SIMPLE = 1,    /* versions of ListOffsets: the oldest; with committed records; with */
    OFFSETS_COMMITTED = 2, /* the newest record; with tiered storage */
    OFFSETS_NEWEST = 7,
    OFFSETS_TIERED = 9,
};

static const struct polling_rule OFFSETS_POLLING = { .pause_ms = 200, .n_pauses = 20 };

struct offsets_search {
    const struct topics *topics;
    int64_t time;
    bool is_committed;
    int64_t **found;
    int16_t **errors;           /* KAFKA_NONE: it is found */
    struct client_call **calls; /* of the last try, for each broker; NULL: it was not asked */
};

struct client_call *offsets_request(struct admin *admin, const struct topics *topics, int32_t node,
                                    int64_t time, bool is_committed, int16_t *const *errors)
{
    enum { CONSUMER = -1, DEBUGGING_CONSUMER = -2 };
    struct list_offsets_request request = {
        .replica_id = time == OFFSETS_LOG_END ? DEBUGGING_CONSUMER : CONSUMER,
        .isolation_level = is_committed,
        .topics = admin_items(admin, topics->n, list_offsets_request_topic),
        .timeout_ms = 10000,
    };
    time = time == OFFSETS_LOG_END ? OFFSETS_LATEST : time;
    for (size_t i = 0; i < topics->n; i++) {
        const struct metadata_response_topic *topic = topics->items[i].metadata;
        struct list_offsets_request_topic *to = &request.topics[request.n_topics];
        to->name = topic->name;
        to->partitions = admin_items(admin, topic->n_partitions, list_offsets_request_partition);
        for (int32_t p = 0; p < topic->n_partitions; p++) {
            if (topic->partitions[p].leader_id == node &&
                (errors == NULL || errors[i][p] != KAFKA_NONE)) {
                to->partitions[to->n_partitions++] = (struct list_offsets_request_partition){
                    .partition_index = topic->partitions[p].partition_index,
                    .current_leader_epoch = -1,
                    .timestamp = time,
                };
            }
        }
        request.n_topics += to->n_partitions > 0;
    }
    int16_t oldest = is_committed ? OFFSETS_COMMITTED : OFFSETS_SIMPLE;
    if (time <= OFFSETS_NEWEST_RECORD) {
        oldest = time == OFFSETS_NEWEST_RECORD ? OFFSETS_NEWEST : OFFSETS_TIERED;
    }
    return request.n_topics > 0 ? admin_begin(admin, &wire_list_offsets, oldest, node, &request)
                                : NULL;
}

static void offsets_take(const struct offsets_search *s,
                         const struct list_offsets_response *response)
{
    for (int32_t i = 0; i < response->n_topics; i++) {
        const struct topic *topic = topics_find(s->topics, response->topics[i].name);
        for (int32_t k = 0; topic != NULL && k < response->topics[i].n_partitions; k++) {
            const struct list_offsets_response_partition *p = &response->topics[i].partitions[k];
            size_t at = (size_t)(topic - s->topics->items);
            if (p->partition_index >= 0 && p->partition_index < topic->metadata->n_partitions) {
                s->errors[at][p->partition_index] = p->error;
                s->found[at][p->partition_index] = p->offset;
            }
        }
    }
}

/* Sends one request to each leader. Returns a transient error, or KAFKA_NONE if a retry would find
 * nothing more. */
static int16_t offsets_try(struct admin *admin, const struct offsets_search *s)
{
    int32_t n = s->topics->metadata->n_brokers;
    int16_t error = KAFKA_NONE;
    struct client_call **calls = s->calls;
    for (int32_t i = 0; i < n; i++) {
        calls[i] = offsets_request(admin, s->topics, s->topics->metadata->brokers[i].node_id,
                                   s->time, s->is_committed, s->errors);
    }
    admin_wait(admin);
    for (int32_t i = 0; i < n; i++) {
        if (calls[i] != NULL && calls[i]->error == 0) {
            offsets_take(s, calls[i]->response);
        }
    }
    for (size_t i = 0; i < s->topics->n; i++) {
        for (int32_t p = 0; p < s->topics->items[i].metadata->n_partitions; p++) {
            error = kafka_error_retriable(s->errors[i][p]) ? s->errors[i][p] : error;
        }
    }
    return error;
}

bool offsets_refresh_leaders(struct admin *admin, const struct topics *topics)
{
    struct topics now;
    if (!topics_read_all(admin, &now)) {
        return false;
    }
    for (size_t i = 0; i < topics->n; i++) {
        const struct topic *topic = topics_find(&now, text_of(topics->items[i].name));
        struct metadata_response_topic *old = topics->items[i].metadata;
        for (int32_t p = 0; topic != NULL && p < old->n_partitions; p++) {
            if (p < topic->metadata->n_partitions &&
                old->partitions[p].leader_id != OFFSETS_GIVEN_UP) {
                old->partitions[p].leader_id = topic->metadata->partitions[p].leader_id;
            }
        }
    }
    return true;
}

/* Returns the last call to the leader if that call got no response, or else NULL. */
static const struct client_call *offsets_failed_call(const struct offsets_search *s, int32_t leader)
{
    for (int32_t i = 0; i < s->topics->metadata->n_brokers; i++) {
        if (s->calls[i] != NULL && s->calls[i]->node == leader && s->calls[i]->error != 0) {
            return s->calls[i];
        }
    }
    return NULL;
}

/* Returns true if a retry has timed out after the time of all pauses. Otherwise a silent leader
 * would cost a whole timeout for each pause. */
static bool offsets_is_silent(const struct offsets_search *s, const struct polling *polling)
{
    uint64_t waited_ms = (loop_clock_ns(polling->admin->loop) - polling->since_ns) / NS_PER_MS;
    bool is_silent = false;
    for (int32_t i = 0; i < s->topics->metadata->n_brokers; i++) {
        is_silent |= s->calls[i] != NULL && s->calls[i]->error == -ETIMEDOUT;
    }
    return is_silent && polling->n_paused > 0 &&
           waited_ms >= (uint64_t)polling->rule.n_pauses * polling->rule.pause_ms;
}

/* Reports each partition once, however often it is looked up. */
static void offsets_report_missing(struct admin *admin, const struct offsets_search *s)
{
    for (size_t i = 0; i < s->topics->n; i++) {
        const struct topic *topic = &s->topics->items[i];
        for (int32_t p = 0; p < topic->metadata->n_partitions; p++) {
            if (s->errors[i][p] != KAFKA_NONE) {
                int32_t *leader = &topic->metadata->partitions[p].leader_id;
                const struct client_call *failed = offsets_failed_call(s, *leader);
                struct text cause = TEXT_NULL;
                if (failed != NULL) {
                    s->errors[i][p] = KAFKA_NETWORK_EXCEPTION;
                    cause = arena_printf(&admin->arena, "node %d: %s", *leader,
                                         client_call_error_text(failed));
                }
                s->found[i][p] = OFFSETS_UNKNOWN;
                *leader = OFFSETS_GIVEN_UP;
                admin_refused(admin, "partition",
                              arena_printf(&admin->arena, "%s-%d", topic->name, p), s->errors[i][p],
                              cause);
            }
        }
    }
}

int64_t **offsets_at(struct admin *admin, const struct topics *topics, int64_t time,
                     bool is_committed)
{
    struct offsets_search s = {
        .topics = topics,
        .time = time,
        .is_committed = is_committed,
        .found = arena_zalloc_array(&admin->arena, topics->n, sizeof(int64_t *)),
        .errors = arena_zalloc_array(&admin->arena, topics->n, sizeof(int16_t *)),
        .calls = arena_zalloc_array(&admin->arena, (size_t)topics->metadata->n_brokers,
                                    sizeof(struct client_call *)),
    };
    for (size_t i = 0; i < topics->n; i++) {
        size_t n = (size_t)topics->items[i].metadata->n_partitions;
        s.found[i] = arena_zalloc_array(&admin->arena, n, sizeof(int64_t));
        s.errors[i] = arena_zalloc_array(&admin->arena, n, sizeof(int16_t));
        for (size_t p = 0; p < n; p++) {
            bool is_lost = topics->items[i].metadata->partitions[p].leader_id == OFFSETS_GIVEN_UP;
            s.errors[i][p] = is_lost ? KAFKA_NONE : KAFKA_LEADER_NOT_AVAILABLE;
            s.found[i][p] = OFFSETS_UNKNOWN;
        }
    }
    struct polling polling = polling_begin(admin, OFFSETS_POLLING);
    while (offsets_try(admin, &s) != KAFKA_NONE && !offsets_is_silent(&s, &polling) &&
           polling_pause(&polling)) {
        offsets_refresh_leaders(admin, topics);
    }
    offsets_report_missing(admin, &s);
    return s.found;
}
