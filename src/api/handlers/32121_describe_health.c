/* DescribeHealth (key 32121, private): this node's faults and warnings. The broker makes
 * the checks (src/broker/admin/health.c).
 *
 * A node that is starting has no access rules yet. It tells only what it waits for, as /readyz does
 * without any login. Likewise, a client without the right learns that there is no controller. That
 * is all that `chronikctl status` wants of such a client, so the refusal is not audited.
 *
 * A hanging transaction shows only in a comparison between nodes (src/tools/admin/hanging.c), for
 * which there are two lists. ListTransactions cannot serve: it silently omits the ids of offline
 * partitions, and those that the client may not describe. */
#include "handlers.h"

#include <chronik/coord/group_survey.h>
#include <chronik/meta/topic_kind.h>
#include <chronik/storage/log_remote.h>
#include <chronik/storage/producers.h>
#include <chronik/storage/repair.h>
#include <chronik/wire/api.h>

enum { HEALTH_COPIES_MAX = 1000, HEALTH_GROUPS_MAX = 100, HEALTH_SURVEYED_MAX = 1000 };

struct health_listing {
    struct text topic;               /* being scanned; null: none yet */
    int32_t partition;               /* of that topic, or of __transaction_state */
    int32_t epoch;                   /* of the coordinator being scanned */
    uint64_t place;                  /* in that coordinator (map_scan()) */
    const struct partition *replica; /* whose producers are being visited */
};

/* Returns the array of `n` items with room for one more. Its capacity is a power of two. */
static void *health_grow_list(struct request *request, void *items, int32_t n, size_t size)
{
    if (n == 0) {
        return request_alloc(request, 1, size);
    }
    if ((n & (n - 1)) != 0) {
        return items;
    }
    return memcpy(request_alloc(request, 2 * (size_t)n, size), items, (size_t)n * size);
}

static void health_add_open(void *arg, const struct producer_state *state)
{
    struct request *request = arg;
    struct describe_health_response *out = request->reply;
    const struct health_listing *listing = request->state;
    if (state->txn_first_offset < 0 || api_reply_is_full(request)) {
        return;
    }
    bool may_name = permits(request, ACL_TOPIC, listing->topic, ACL_DESCRIBE);
    const struct partition *p = listing->replica;
    bool blocks = state->txn_first_offset <= p->stable_end && p->unstable_since_ns != 0;
    uint64_t blocked_ns = blocks ? loop_now_ns(request->api->loop) - p->unstable_since_ns : 0;
    out->open_txns =
        health_grow_list(request, out->open_txns, out->n_open_txns, sizeof *out->open_txns);
    out->open_txns[out->n_open_txns++] = (struct describe_health_response_open_txn){
        .topic = may_name ? listing->topic : text_of(""),
        .partition = listing->partition,
        .first_offset = state->txn_first_offset,
        .producer_id = state->producer_id,
        .producer_epoch = state->epoch,
        .coordinator_epoch = state->coordinator_epoch,
        .blocked_ms = (int64_t)(blocked_ns / NS_PER_MS),
    };
}

/* Takes one partition. A leader without a lease may have missed a marker. */
static bool health_list_open(struct request *request)
{
    enum { PRODUCERS_PER_UNIT = 64 };
    struct api *api = request->api;
    struct health_listing *listing = request->state;
    const struct topic_replicas *topic =
        listing->topic.data != NULL ? replicas_topic(api->replicas, listing->topic) : NULL;
    if (topic == NULL || listing->partition >= topic->n_partitions ||
        (topic->kind != TOPIC_KIND_ORDINARY && topic->kind != TOPIC_KIND_INTERNAL)) {
        const struct image_topic *next = image_topic_after(meta_image(api->meta), listing->topic);
        if (next != NULL) {
            listing->topic = arena_text(&request->arena, text_of(next->name));
            listing->partition = 0;
        }
        return next != NULL;
    }
    const struct partition *p = topic_partition(topic, listing->partition);
    if (p != NULL && p->log != NULL && p->role == PARTITION_LEADER &&
        p->stable_end < p->high_watermark && coord_is_sure(api->coord)) {
        listing->replica = p;
        producers_each(log_producers(p->log), health_add_open, request);
        loop_spend(api->loop,
                   (unsigned)(producers_count(log_producers(p->log)) / PRODUCERS_PER_UNIT));
    }
    listing->partition++;
    return true;
}

static void health_add_live(void *arg, const struct txn_listing *txn)
{
    struct request *request = arg;
    struct describe_health_response *out = request->reply;
    if (txn->n_places > 0) {
        out->live_producers = health_grow_list(request, out->live_producers, out->n_live_producers,
                                               sizeof *out->live_producers);
        out->live_producers[out->n_live_producers++] = txn->producer_id;
        out->live_timeouts_ms = health_grow_list(
            request, out->live_timeouts_ms, out->n_live_timeouts_ms, sizeof *out->live_timeouts_ms);
        out->live_timeouts_ms[out->n_live_timeouts_ms++] = txn->timeout_ms;
    }
}

/* Takes a few ids. A shard counts as listed if it was active from its first id to its last. */
static bool health_list_live(struct request *request)
{
    struct describe_health_response *out = request->reply;
    struct health_listing *listing = request->state;
    const struct coord *coord = request->api->coord;
    enum kafka_error error;
    if (listing->partition == out->shard_count) {
        return false;
    }
    const struct transactions *t =
        coord_state_at(coord, COORD_TRANSACTIONS, listing->partition, &error);
    if (t != NULL && coord_is_sure(coord) &&
        (listing->place == 0 || listing->epoch == transactions_log(t)->epoch)) {
        listing->epoch = transactions_log(t)->epoch;
        if (transactions_scan(t, &listing->place, health_add_live, request)) {
            return true;
        }
        out->listed_shards[out->n_listed_shards++] = listing->partition;
    }
    listing->place = 0;
    listing->partition++;
    return true;
}

static void health_list_transactions(struct request *request)
{
    const struct describe_health_request *in = request->body;
    struct describe_health_response *out = request->reply;
    const struct image_topic *states = image_topic(
        meta_image(request->api->meta), text_of(internal_topics[INTERNAL_TRANSACTIONS].name));
    out->shard_count = states != NULL ? states->n_partitions : 0;
    out->listed_shards =
        request_alloc(request, (size_t)out->shard_count, sizeof *out->listed_shards);
    request->state = request_alloc(request, 1, sizeof(struct health_listing));
    api_while(request, in->lists_open ? health_list_open : health_list_live, request_reply);
}

/* Returns the bytes of the visible segments that a log start of `offset` would remove. */
static int64_t health_size_below(const struct log *log, int64_t offset)
{
    return max_i64((int64_t)log_size_below(log, offset) - (int64_t)log_hidden_size(log), 0);
}

/* The manifest may not be in memory, so a tiered partition's records count as equally large. */
static void health_measure_expiry(const struct partition *p,
                                  const struct describe_health_request_replica *asked,
                                  struct describe_health_response_copy *copy)
{
    const struct image_remote *range = remote_range(p->remote);
    const struct log_limits limits = { .now_ms = loop_wall_ms(p->replicas->loop),
                                       .ms = asked->retention_ms,
                                       .bytes = asked->retention_bytes,
                                       .from = log_visible_start(p->log),
                                       .below = INT64_MAX };
    int64_t start = limits.from, n = max_i64(p->high_watermark - start, 0);
    copy->is_estimate = range != NULL && start < log_local_start(p->log);
    if (!copy->is_estimate) {
        int64_t end = log_expired_end(p->log, &limits);
        copy->expired_records = end - start;
        copy->expired_bytes = health_size_below(p->log, end);
        return;
    }
    double bytes = (double)range->bytes + (double)log_bytes_from(p->log, range->end);
    bytes *= (double)n / (double)max_i64(p->high_watermark - log_start_offset(p->log), 1);
    double excess = limits.bytes >= 0 && bytes > 0 ? 1 - (double)limits.bytes / bytes : 0;
    int64_t by_size = excess > 0 ? (int64_t)(excess * (double)n) : 0;
    copy->expired_records =
        min_i64(max_i64(max_i64(asked->trim_before, start) - start, by_size), n);
    copy->expired_bytes = (int64_t)(bytes * (double)copy->expired_records / (double)max_i64(n, 1));
}

/* Describes one log, and what broker/log_ends.c reports of it for an election. */
static bool health_list_copy(struct request *request)
{
    const struct describe_health_request *in = request->body;
    struct describe_health_response *out = request->reply;
    if (out->n_copies == min_i64(in->n_replicas, HEALTH_COPIES_MAX)) {
        return false;
    }
    const struct describe_health_request_replica *asked = &in->replicas[out->n_copies];
    struct describe_health_response_copy *copy = &out->copies[out->n_copies++];
    const struct image_topic *topic = image_topic(meta_image(request->api->meta), asked->topic);
    *copy = describe_health_response_copy_default;
    if (topic == NULL || asked->partition < 0 || asked->partition >= topic->n_partitions ||
        !permits(request, ACL_TOPIC, asked->topic, ACL_DESCRIBE)) {
        return true;
    }
    const struct replicas *replicas = request->api->replicas;
    const struct image_partition *state = &topic->partitions[asked->partition];
    const struct partition *p = replicas_partition(replicas, &topic->id, asked->partition);
    bool is_in_elr = image_has(state->elr, state->n_elr, replicas->node_id);
    copy->topic = asked->topic;
    copy->partition = asked->partition;
    copy->is_reported = is_in_elr && state->recovery != IMAGE_UNDECIDED;
    if (state->remote != NULL && state->remote->manifest > 0) {
        copy->remote_start = state->remote->start;
        copy->remote_end = state->remote->end;
    }
    if (p != NULL && p->log != NULL) {
        const struct store *store = log_store(p->log);
        if (permits_cluster(request, ACL_DESCRIBE)) {
            copy->path = arena_text(&request->arena, text_of(store_path(store)));
        }
        copy->start = log_local_start(p->log);
        copy->committed = p->high_watermark;
        copy->end = log_end(p->log);
        copy->epoch = log_last_epoch(p->log);
        if (asked->trim_before >= 0) {
            copy->trimmed_bytes = health_size_below(p->log, asked->trim_before);
        }
        if (asked->expires) {
            health_measure_expiry(p, asked, copy);
        }
        copy->is_damaged = log_damage(p->log) != NULL;
        copy->is_reported |= !copy->is_damaged && !store_recovery(store)->damaged;
    }
    copy->is_eligible = is_in_elr && copy->is_reported;
    return true;
}

/* ---- groups -----------------------------------------------------------------------------------*/

struct health_groups {
    struct group_survey survey; /* `names` are the groups to describe, even without a survey */
    struct request *request;
};

static void health_add_positions(struct request *request, const struct group_survey *survey,
                                 struct describe_health_response_rebalance *to)
{
    int64_t now_ms = loop_wall_ms(request->api->loop);
    const struct image_topic *topic = NULL;
    struct text name = TEXT_NULL; /* null: the client may not describe the topic */
    to->limit_ms = survey->limit_ms;
    for (size_t i = 0; i < survey->n_positions; i++) {
        const struct survey_position *p = &survey->positions[i];
        const struct progress_facts *f = &p->facts;
        if (f->committed >= 0 && f->committed == f->end) {
            continue;
        }
        if (p->topic != topic) {
            topic = p->topic;
            name = permits(request, ACL_TOPIC, text_of(topic->name), ACL_DESCRIBE)
                       ? request_text(request, topic->name)
                       : TEXT_NULL;
        }
        if (name.data == NULL) {
            continue;
        }
        to->positions =
            health_grow_list(request, to->positions, to->n_positions, sizeof *to->positions);
        to->positions[to->n_positions++] = (struct describe_health_response_position){
            .topic = name,
            .partition = p->partition,
            .unchanged_ms = p->moved_ms >= 0 ? max_i64(now_ms - p->moved_ms, 0) : -1,
            .committed = f->committed,
            .end = f->end,
            .records_end = f->records_end,
            .expiring_end = f->expiring_end,
            .waiting = f->waiting,
            .waited_ms = f->waited_ms,
            .highest = f->highest,
            .rewound_ms = f->rewound_ms,
            .rising_ms = f->rising_ms,
            .risen = f->risen,
            .arrived = f->arrived,
        };
    }
}

static bool health_list_group(struct request *request)
{
    const struct describe_health_request *in = request->body;
    struct describe_health_response *out = request->reply;
    struct group_survey *survey = &((struct health_groups *)request->state)->survey;
    enum kafka_error error;
    if ((size_t)out->n_rebalances == survey->n_names || api_reply_is_full(request)) {
        return false;
    }
    struct text id = survey->names[out->n_rebalances];
    struct describe_health_response_rebalance *to = &out->rebalances[out->n_rebalances++];
    struct groups *groups = api_groups(request, id, ACL_DESCRIBE, &error);
    if (groups == NULL) {
        return true;
    }
    groups_describe_history(groups, id, to);
    to->reason = arena_text(&request->arena, to->reason);
    to->departure = arena_text(&request->arena, to->departure);
    if (in->surveys) {
        group_survey_judge_named(survey, groups, id);
        health_add_positions(request, survey, to);
    }
    return true;
}

static void health_end_survey(struct request *request)
{
    group_survey_release(&((struct health_groups *)request->state)->survey);
    request_reply(request);
}

static void health_cancel_survey(struct request *request)
{
    if (request->conn == NULL) {
        health_end_survey(request);
    }
}

static void health_surveyed(struct group_survey *survey)
{
    struct request *request = container_of(survey, struct health_groups, survey)->request;
    request->cancel = NULL;
    api_while(request, health_list_group, health_end_survey);
}

static void health_describe_groups(struct request *request)
{
    const struct describe_health_request *in = request->body;
    struct describe_health_response *out = request->reply;
    struct health_groups *state = request->state = request_alloc(request, 1, sizeof *state);
    size_t n = (size_t)min_i64(in->n_groups, in->surveys ? HEALTH_SURVEYED_MAX : HEALTH_GROUPS_MAX);
    out->rebalances = request_items(request, n, describe_health_response_rebalance);
    state->request = request;
    state->survey = (struct group_survey){ .coord = request->api->coord,
                                           .scope = SURVEY_NAMED,
                                           .names = in->groups,
                                           .n_names = n,
                                           .ready = health_surveyed };
    if (in->surveys) {
        request->cancel = health_cancel_survey;
        group_survey_start(&state->survey);
    } else {
        api_while(request, health_list_group, request_reply);
    }
}

void handle_describe_health(struct request *request)
{
    const struct describe_health_request *in = request->body;
    struct describe_health_response *out = request->reply;
    struct api *api = request->api;
    if (api->ready && in->n_groups > 0) { /* needs no permission on the cluster */
        health_describe_groups(request);
        return;
    }
    if (api->ready && in->n_replicas > 0) { /* nor does this list */
        out->copies = request_alloc(request, (size_t)min_i64(in->n_replicas, HEALTH_COPIES_MAX),
                                    sizeof *out->copies);
        api_while(request, health_list_copy, request_reply);
        return;
    }
    if (api->ready && !permits_cluster(request, ACL_DESCRIBE)) {
        out->error = KAFKA_CLUSTER_AUTHORIZATION_FAILED;
    }
    /* Metrics name all topics and groups, so they need the same permissions as the node's log. */
    if (out->error == KAFKA_NONE && api->ready && in->pages) {
        out->error = (int16_t)authorize_cluster(request, ACL_DESCRIBE_CONFIGS);
    }
    if (out->error == KAFKA_NONE && api->ready && (in->lists_open || in->lists_live)) {
        health_list_transactions(request);
        return;
    }
    if (out->error == KAFKA_NONE) {
        api->describe_health(request);
        return;
    }
    if (meta_controller(api->meta) < 0) {
        out->waiting_for = text_of("a controller");
    }
    request_reply(request);
}
