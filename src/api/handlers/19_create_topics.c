/* CreateTopics (key 19). Each topic succeeds or fails on its own.
 *
 * The controller validates names, counts, assignments and configs. The response is sent when the
 * topics are in this node's metadata, or when the request times out (REQUEST_TIMED_OUT; they may
 * still be created). A duplicate name is refused, and answered once; of a duplicate config the last
 * value counts.
 *
 * Version notes: from 5 on the response has partitions, replication factor and every config with
 * its source (KIP-525), from 7 on the id (KIP-516). */
#include "changes.h"
#include "handlers.h"

#include <chronik/meta/features.h>
#include <chronik/meta/kept.h>
#include <chronik/meta/stray_restore.h>
#include <chronik/wire/api.h>

struct create_state {
    struct request *request;
    struct meta_create_topics_request ask;
    const struct create_topics_request_topic **from; /* source of each topic of `ask` */
    struct changes changes;
    struct create_topics_response_topic **to; /* result for each topic of `ask` */
    const uint8_t *repeats;                   /* enum api_repeat for each topic of the request */
    int32_t n_described;                      /* topics whose configs are in the reply */
};

/* ---- the response -----------------------------------------------------------------------------*/

/* Lists the topic's effective configs: the requested values on top of the broker's. */
static void fill_configs(struct request *request, const struct create_topics_request_topic *from,
                         struct create_topics_response_topic *to)
{
    struct image_configs own = { 0 };
    struct config_layers layers = api_config(request->api);
    size_t n;
    const struct config_def *defs = config_table(CONFIG_TOPIC, &n);

    for (int32_t i = 0; i < from->n_configs; i++) {
        config_set_put(&own, from->configs[i].name, from->configs[i].value);
    }
    layers.topic = &own;
    layers.n_replicas = to->replication_factor;
    to->configs = request_items(request, n, create_topics_response_config);
    for (size_t i = 0; i < n; i++) {
        struct config_description description;
        config_describe(&defs[i], &layers, &request->arena, &description);
        if (!defs[i].hidden || description.source == CONFIG_FROM_TOPIC) {
            struct create_topics_response_config *config = &to->configs[to->n_configs++];
            config->name = text_of(description.def->name);
            config->value = description.value;
            config->read_only = description.read_only;
            config->config_source = (int8_t)description.source;
            config->is_sensitive = description.sensitive;
        }
    }
    config_set_release(&own);
}

/* Adds the configs of the next topic, if it was created. Returns false after the last one. */
static bool describe_next_topic(struct request *request)
{
    struct create_state *state = request->state;
    if (state->n_described == state->ask.n_topics) {
        return false;
    }
    const struct create_topics_request_topic *from = state->from[state->n_described];
    struct create_topics_response_topic *to = state->to[state->n_described++];
    if (to->error != KAFKA_NONE) {
        return true;
    }
    if (permits(request, ACL_TOPIC, to->name, ACL_DESCRIBE_CONFIGS)) {
        fill_configs(request, from, to);
    } else { /* partition count and replication factor are withheld, too */
        to->topic_config_error = KAFKA_TOPIC_AUTHORIZATION_FAILED;
        to->num_partitions = to->replication_factor = -1;
        to->n_configs = 0;
    }
    loop_spend(request->api->loop, API_CONFIG_UNITS * (uint64_t)to->n_configs);
    return true;
}

static void create_topics_done(void *arg, enum kafka_error error, const void *response)
{
    struct create_state *state = arg;
    const struct meta_create_topics_response *out = response;
    api_throttle(state->request, error == KAFKA_NONE ? out->throttle_ms : 0);
    for (int32_t i = 0; i < state->ask.n_topics; i++) {
        struct create_topics_response_topic *to = state->to[i];
        API_PUT_RESULT(state->request, error, &out->topics[i], to);
        if (to->error == KAFKA_NONE) {
            to->topic_id = out->topics[i].id;
            to->num_partitions = out->topics[i].partitions;
            to->replication_factor = out->topics[i].replication;
        }
        if (to->error == KAFKA_NONE && !state->ask.validate_only) {
            changes_log_created(&state->changes, state->ask.topics[i].name, &out->topics[i]);
        }
    }
    changes_end(&state->changes);
    if (state->request->header.api_version >= 5) {
        api_while(state->request, describe_next_topic, request_reply);
    } else {
        request_reply(state->request);
    }
}

/* ---- the request ------------------------------------------------------------------------------*/

static void copy_assignments(struct request *request,
                             const struct create_topics_request_topic *from,
                             struct meta_create_topics_request_topic *to)
{
    to->assignments =
        request_items(request, (size_t)from->n_assignments, meta_create_topics_request_assignment);
    to->n_assignments = from->n_assignments;
    for (int32_t i = 0; i < from->n_assignments; i++) {
        to->assignments[i].partition = from->assignments[i].partition_index;
        to->assignments[i].replicas = from->assignments[i].broker_ids;
        to->assignments[i].n_replicas = from->assignments[i].n_broker_ids;
    }
}

static void copy_configs(struct request *request, const struct create_topics_request_topic *from,
                         struct meta_create_topics_request_topic *to)
{
    size_t n = (size_t)from->n_configs;
    struct text *names = request_alloc(request, n, sizeof *names);
    for (size_t i = 0; i < n; i++) {
        names[i] = from->configs[n - 1 - i].name;
    }
    const uint8_t *repeats = api_repeats(request, names, n);
    to->configs = request_items(request, n, meta_create_topics_request_config);
    for (size_t i = 0; i < n; i++) {
        struct text value = from->configs[n - 1 - i].value;
        /* Iterating backwards, the first occurrence of a name wins. A config without a value is
         * always passed on, to be refused. */
        if (repeats[i] != API_AGAIN || value.data == NULL) {
            struct meta_create_topics_request_config *config = &to->configs[to->n_configs++];
            config->name = names[i];
            config->value = value;
        }
    }
}

/* Checks the total number of partitions against the limit. Every topic counts as at least one. */
static bool create_topics_exceeds_limit(struct request *request)
{
    const struct create_topics_request *in = request->body;
    struct config_layers config = api_config(request->api);
    int64_t n = 0, by_default = config_number(&config, SETTING_NUM_PARTITIONS);
    for (int32_t i = 0; i < in->n_topics; i++) {
        const struct create_topics_request_topic *topic = &in->topics[i];
        n += topic->n_assignments > 0      ? topic->n_assignments
             : topic->num_partitions == -1 ? by_default
                                           : max_i64(1, topic->num_partitions);
    }
    return api_exceeds_batch_limit(request, n);
}

/* Creates one result per distinct name. */
static void create_topics_list_results(struct create_state *state)
{
    struct request *request = state->request;
    const struct create_topics_request *in = request->body;
    struct create_topics_response *out = request->reply;
    size_t n = (size_t)in->n_topics;
    state->repeats = API_REPEATS_BY(request, in->topics, n, name);
    out->topics = request_items(request, n, create_topics_response_topic);
    state->to = request_alloc(request, n, sizeof *state->to);
    for (size_t i = 0; i < n; i++) {
        if (state->repeats[i] != API_AGAIN) {
            state->to[i] = &out->topics[out->n_topics++];
            state->to[i]->name = in->topics[i].name;
            state->to[i]->error_message = TEXT_NULL;
        }
    }
}

static bool create_topics_reads_others(const struct create_topics_request_topic *topic)
{
    for (int32_t i = 0; i < topic->n_configs; i++) {
        if (text_is(topic->configs[i].name, MOUNT_CONFIG) ||
            (text_is(topic->configs[i].name, UNDELETE_CONFIG) &&
             !text_is(topic->configs[i].value, UNDELETE_LOGS))) {
            return true;
        }
    }
    return false;
}

/* Returns true for a restore that would delete the topic which has the name now. */
static bool create_topics_displaces(const struct create_topics_request_topic *topic)
{
    for (int32_t i = 0; i < topic->n_configs; i++) { /* copy_configs() drops repetitions */
        if (text_is(topic->configs[i].name, UNDELETE_CONFIG) &&
            topic->configs[i].value.len > UUID_TEXT_LEN) {
            return true;
        }
    }
    return false;
}

/* Returns true for the restore of a deleted topic that the client may read and delete, which needs
 * no right on the cluster. The cluster's topic policy does not judge a restore, so this restore
 * must keep the replication factor, and also the name if the policy restricts names. */
static bool create_topics_restores_own(struct request *request,
                                       const struct create_topics_request_topic *topic)
{
    const struct image *image = meta_image(request->api->meta);
    const struct config_layers config = api_config(request->api);
    struct uuid id;
    if (topic->n_configs != 1 || !text_is(topic->configs->name, UNDELETE_CONFIG)) {
        return false;
    }
    if (text_is(topic->configs->value, "true")) {
        return permits_kept(request, topic->name);
    }
    if (image_level(image) < LEVEL_OF_UNDOING ||
        !uuid_parse(text_head(topic->configs->value, UUID_TEXT_LEN), &id)) {
        return false;
    }
    const struct image_topic *deleted = image_kept_topic(image, &id);
    bool is_own = deleted != NULL && permits_kept(request, text_of(deleted->name)) &&
                  topic->replication_factor == -1 &&
                  (text_is(topic->name, deleted->name) ||
                   config_text(&config, SETTING_CHRONIK_TOPIC_POLICY_NAME_PATTERN).len == 0);
    for (int32_t i = 0; is_own && i < topic->n_assignments; i++) {
        is_own = topic->assignments[i].n_broker_ids == image_replication(deleted);
    }
    return is_own &&
           (!create_topics_displaces(topic) ||
            (permits_kept(request, topic->name) &&
             permits(request, ACL_TOPIC,
                     kept_free_displaced_name(image, &request->arena, topic->name), ACL_CREATE)));
}

/* Returns true for an administrator's restore of logs, whose topic has to fit those logs. */
static bool create_topics_restores_strays(struct request *request,
                                          const struct create_topics_request_topic *topic)
{
    for (int32_t i = 0; i < topic->n_configs; i++) {
        const struct create_topics_request_config *config = &topic->configs[i];
        if ((text_is(config->name, UNDELETE_CONFIG) && text_is(config->value, UNDELETE_LOGS)) ||
            (text_is(config->name, STRAY_GATE_CONFIG) && stray_gate_is_closed(config->value))) {
            return permits_cluster(request, ACL_ALTER);
        }
    }
    return false;
}

/* Adds the topics that the client may create to `ask`. */
static void create_topics_take(struct create_state *state)
{
    struct request *request = state->request;
    const struct create_topics_request *in = request->body;
    bool may_create_any = permits_cluster(request, ACL_CREATE);
    size_t n = (size_t)in->n_topics;
    state->ask.topics = request_items(request, n, meta_create_topics_request_topic);
    state->from = request_alloc(request, n, sizeof *state->from);
    for (size_t i = 0; i < n; i++) {
        struct text name = in->topics[i].name;
        const char *message = NULL;
        enum kafka_error refused =
            may_create_any ? KAFKA_NONE : authorize(request, ACL_TOPIC, name, ACL_CREATE);
        /* A mount can read any topic of the bucket, and a restore any deleted topic. */
        if (refused == KAFKA_NONE && create_topics_reads_others(&in->topics[i]) &&
            !create_topics_restores_own(request, &in->topics[i])) {
            refused = authorize_cluster(request, ACL_ALTER);
        }
        if (refused == KAFKA_NONE && create_topics_displaces(&in->topics[i])) {
            refused = delete_topics_check_name(request, name, &message);
        }
        if (refused == KAFKA_NONE && state->repeats[i] != API_ONCE) {
            refused = KAFKA_INVALID_REQUEST;
            message = "Duplicate topic name.";
        }
        if (refused == KAFKA_NONE) {
            int32_t at = state->ask.n_topics++;
            state->to[at] = state->to[i];
            state->from[at] = &in->topics[i];
            state->ask.topics[at].name = name;
            state->ask.topics[at].partitions = in->topics[i].num_partitions;
            state->ask.topics[at].replication = in->topics[i].replication_factor;
            state->ask.topics[at].skips_policy =
                create_topics_restores_strays(request, &in->topics[i]);
            copy_assignments(request, &in->topics[i], &state->ask.topics[at]);
            copy_configs(request, &in->topics[i], &state->ask.topics[at]);
        } else if (state->to[i] != NULL) {
            state->to[i]->error = (int16_t)refused;
            state->to[i]->error_message = text_of(message ? message : kafka_error_text(refused));
        }
    }
}

void handle_create_topics(struct request *request)
{
    const struct create_topics_request *in = request->body;
    struct create_state *state = request_alloc(request, 1, sizeof *state);
    size_t n = (size_t)in->n_topics;

    state->request = request;
    request->state = state;
    create_topics_list_results(state);
    if (n == 0 || create_topics_exceeds_limit(request)) {
        struct create_topics_response *out = request->reply;
        for (int32_t i = 0; i < out->n_topics; i++) {
            out->topics[i].error = KAFKA_POLICY_VIOLATION;
            out->topics[i].error_message = text_of(API_BATCH_MESSAGE);
        }
        request_reply(request);
        return;
    }
    changes_init(&state->changes, request);
    state->ask.validate_only = in->validate_only;
    API_ASK_AS(request, 6, &state->ask);
    create_topics_take(state);
    if (state->ask.n_topics == 0) {
        request_reply(request);
        return;
    }
    meta_create_topics(request->api->meta, &state->ask, api_deadline(request->api, in->timeout_ms),
                       create_topics_done, state);
}
