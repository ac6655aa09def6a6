/* Dispatches requests to their handlers, holds them until the broker is ready, and has the lookups
 * that handlers share. */
#include "long.h"

#include "api/audit/internal.h"

#include <chronik/api/send_away.h>
#include <chronik/meta/features.h>
#include <chronik/meta/site.h>
#include <chronik/coord/coord.h>
#include <strings.h>

enum {
    READY_TIMEOUT_S = 30, /* a request waits this long for the broker to be ready */
    LISTED_S = 10,        /* a broker that has left stays listed this long */
};

/* ---- dispatch ---------------------------------------------------------------------------------*/

static void api_begin(struct request *request)
{
    enum { REQUEST_COSTS = 10 }; /* units charged for any request */
    bool may = !request->api->authorizer.is_on || authorize_request(request);
    loop_spend(request->api->loop, REQUEST_COSTS);
    if (may && (!audit_may_concern(request) || audit_begin(request)) && !long_begin(request)) {
        request->entry->handle(request);
    }
}

/* Dequeues a waiting request, and lets the later requests of its connection start. */
static void waiting_remove(struct request *request)
{
    list_remove(&request->waiting);
    request->cancel = NULL;
    request_hold(request, false);
}

/* Called when the connection closes or the server stops. A ready broker still handles the request
 * if the connection is open, or the API is fire-and-forget. */
static void waiting_cancel(struct request *request)
{
    bool counts = request->conn != NULL || (request->entry->flags & API_FIRE_AND_FORGET) != 0;
    if (!request->api->ready || !counts) {
        waiting_remove(request);
        request_finish(request, REQUEST_CLOSE);
    }
}

/* Starts waiting requests in FIFO order, within the turn's budget. */
static void api_begin_waiting(struct loop_task *task)
{
    struct api *api = container_of(task, struct api, begin_waiting);
    for (struct list *it; !loop_is_spent(api->loop) && (it = list_first(&api->waiting)) != NULL;) {
        struct request *request = container_of(it, struct request, waiting);
        waiting_remove(request);
        request_work(request, api_begin);
    }
    if (!list_empty(&api->waiting)) {
        loop_defer(api->loop, LOOP_NEXT, task);
    }
}

void api_handle(struct request *request)
{
    struct api *api = request->api;
    api->requests[wire_key_slot(request->header.api_key)]
                 [request->header.api_version & (API_VERSIONS_MAX - 1)]++;
    bool is_served = api->ready || (request->entry->flags & API_ANYTIME) != 0;
    if (is_served && list_empty(&api->waiting) && !loop_is_spent(api->loop)) {
        api_begin(request);
        return;
    }
    request->cancel = waiting_cancel;
    request_hold(request, true);
    list_push_back(is_served ? &api->waiting : &api->early, &request->waiting);
    if (is_served) {
        loop_defer(api->loop, LOOP_NEXT, &api->begin_waiting);
    } else if (!timer_is_set(&api->ready_timer)) {
        timer_set_in(&api->ready_timer, READY_TIMEOUT_S * NS_PER_S);
    }
}

/* The protocol has no error for "not ready", so the connection is closed: every client then
 * retries, here or elsewhere. */
static void ready_timed_out(struct timer *timer)
{
    struct api *api = container_of(timer, struct api, ready_timer);
    uint64_t now = loop_now_ns(api->loop);
    list_each (it, &api->early) {
        struct request *request = container_of(it, struct request, waiting);
        if (request->received_ns + READY_TIMEOUT_S * NS_PER_S > now) {
            timer_set_at(timer, request->received_ns + READY_TIMEOUT_S * NS_PER_S);
            return;
        }
        waiting_cancel(request);
    }
}

void api_start(struct api *api)
{
    struct config_layers config = api_config(api);

    session_cache_init(
        &api->sessions, api->replicas, &api->coord->accounts.of[ACCOUNT_FETCH_SESSIONS],
        (uint64_t)config_number(&config, SETTING_MAX_INCREMENTAL_FETCH_SESSION_CACHE_SLOTS));
    api->fetch_bytes_max = (uint64_t)config_number(&config, SETTING_FETCH_MAX_BYTES);
    tokens_start(&api->tokens, api->meta);
    const struct image *image = meta_image(api->meta);
    for (size_t i = 0; i < image_broker_count(image); i++) {
        api_broker_changed(api, image_broker_at(image, i)); /* catching up announces no change */
    }
    api->ready = true;
    timer_cancel(&api->ready_timer);
    list_splice_back(&api->waiting, &api->early);
    loop_defer(api->loop, LOOP_NEXT, &api->begin_waiting);
}

const struct api_entry *api_find(int16_t key)
{
    for (unsigned i = 0; i < api_table_count; i++) {
        if (api_table[i].wire->key == key) {
            return &api_table[i];
        }
    }
    return NULL;
}

/* ---- setup and teardown -----------------------------------------------------------------------*/

static void api_resume_produce(struct loop_task *task)
{
    produce_resume_waiting(container_of(task, struct api, resume));
}

void api_init(struct api *api, struct loop *loop, struct diag *diag,
              const struct image_configs *file, uint64_t memory_bytes)
{
    *api = (struct api){ .loop = loop, .diag = diag, .node_id = -1, .file = file };
    const struct config_layers own = { .file = file };
    api->logins.delay_ns =
        ms_to_ns(config_number(&own, SETTING_CONNECTION_FAILED_AUTHENTICATION_DELAY_MS));
    tokens_init(&api->tokens, loop, file);
    authorizer_init(&api->authorizer, file);
    telemetry_init(&api->telemetry, loop);
    connections_init(&api->connections, loop, memory_bytes, api->telemetry.seed);
    turn_watch_init(&api->watch, loop, diag);
    loop_random(loop, api->logins.key, sizeof api->logins.key);
    list_init(&api->logins.waiting);
    memcpy(api->start_levels, diag->level, sizeof api->start_levels);
    list_init(&api->early);
    list_init(&api->waiting);
    loop_task_init(&api->begin_waiting, api_begin_waiting);
    audit_writer_init(api);
    turns_init(api);
    validation_queue_init(&api->validation);
    list_init(&api->no_room);
    list_init(&api->yields);
    loop_task_init(&api->resume, api_resume_produce);
    timer_init(&api->ready_timer, loop, ready_timed_out);
}

void api_release(struct api *api)
{
    timer_cancel(&api->ready_timer);
    tokens_release(&api->tokens);
    connections_release(&api->connections);
    reroute_release(&api->reroute);
    telemetry_release(&api->telemetry);
    free(api->verdicts);
    api->verdicts = NULL;
    validation_queue_release(&api->validation);
    loop_task_cancel(&api->begin_waiting);
    loop_task_cancel(&api->resume);
    list_splice_back(&api->waiting, &api->early);
    for (struct list *it; (it = list_pop_front(&api->waiting)) != NULL;) {
        struct request *request = container_of(it, struct request, waiting);
        waiting_remove(request);
        request_finish(request, REQUEST_CLOSE);
    }
    bool was_ready = api->ready;
    api->ready = false;
    turns_release(api);
    if (was_ready) {
        session_cache_release(&api->sessions);
    }
    codec_scratch_release(&api->scratch);
    free(api->brokers);
    free(api->errors);
}

/* ---- shared by handlers -----------------------------------------------------------------------*/

struct config_layers api_config(const struct api *api)
{
    return config_layers_of(meta_image(api->meta), api->node_id, api->file);
}

bool api_hides_broker(const struct api *api, const struct image_broker *broker)
{
    return api->copied_at > 0 && !site_has_registered_since(broker, api->copied_at);
}

const struct image_endpoint *api_endpoint(const struct api *api, const struct image_broker *broker,
                                          const char *listener)
{
    for (unsigned i = 0; i < broker->n_endpoints; i++) {
        if (strcasecmp(broker->endpoints[i].listener, listener) == 0) {
            return api_hides_broker(api, broker) ? NULL : &broker->endpoints[i];
        }
    }
    return NULL;
}

bool api_find_node(struct request *request, int32_t id, struct api_node *ret_node)
{
    const struct image_broker *broker = image_broker(meta_image(request->api->meta), id);
    const struct image_endpoint *at =
        broker ? api_endpoint(request->api, broker, request->listener) : NULL;
    if (at == NULL) {
        return false;
    }
    *ret_node = (struct api_node){ .host = request_text(request, at->host),
                                   .rack = request_text(request, broker->rack),
                                   .port = at->port };
    return true;
}

static struct api_broker *find_broker(const struct api *api, int32_t id)
{
    for (size_t i = 0; i < api->n_brokers; i++) {
        if (api->brokers[i].id == id) {
            return &api->brokers[i];
        }
    }
    return NULL;
}

/* Warns if a node that has just started serving differs from this one in having an authorizer. */
static void warn_authorizer_differs(struct api *api, const struct image_broker *broker)
{
    if (broker->authorizes == 0 && api->authorizer.is_on) {
        diag_warn(api->diag, DIAG_AUDIT,
                  "ACLs are not enforced on another node, where every client may do "
                  "everything; set authorizer.class.name there, too, and restart it node=%d",
                  (int)broker->id);
    } else if (broker->authorizes == 1 && !api->authorizer.is_on) {
        diag_warn(api->diag, DIAG_AUDIT,
                  "ACLs are enforced on another node, but here every client may do everything; "
                  "set authorizer.class.name here, too, and restart node=%d",
                  (int)broker->id);
    }
}

bool api_broker_changed(struct api *api, const struct image_broker *broker)
{
    struct api_broker *b = find_broker(api, broker->id);
    if (b == NULL) {
        api->brokers =
            mem_grow(api->brokers, &api->brokers_cap, api->n_brokers + 1, sizeof *api->brokers);
        b = &api->brokers[api->n_brokers++];
        *b = (struct api_broker){ .id = broker->id };
    }
    bool has_left = b->serves && broker->fenced;
    if (has_left) {
        b->left_ns = api->ready ? loop_now_ns(api->loop) : 0;
    }
    if (!b->serves && !broker->fenced) {
        warn_authorizer_differs(api, broker);
        reroute_remove_node(api, broker->id);
    }
    if (api->ready && broker->id != api->node_id && b->serves == broker->fenced) {
        diag_info(api->diag, DIAG_BROKER, "%s node=%d",
                  has_left ? "a node is offline, and its leaderships move to in-sync replicas"
                           : "a node is online",
                  (int)broker->id);
    }
    b->serves = !broker->fenced;
    return has_left && api->ready;
}

bool api_is_listed(const struct api *api, const struct image_broker *broker)
{
    if (!broker->fenced) {
        return true;
    }
    const struct api_broker *b = find_broker(api, broker->id);
    return b != NULL && b->left_ns > 0 && loop_now_ns(api->loop) - b->left_ns < LISTED_S * NS_PER_S;
}

static bool api_serves_client(const struct request *request, const struct image_broker *broker)
{
    return broker != NULL && !broker->fenced &&
           api_endpoint(request->api, broker, request->listener) != NULL;
}

int32_t api_controller(const struct request *request)
{
    const struct api *api = request->api;
    const struct image *image = meta_image(api->meta);
    const int32_t preferred[] = { meta_controller(api->meta), api->node_id };
    int32_t avoided = send_away_is_leaving(request) ? api->node_id : -1;
    for (size_t i = 0; i < countof(preferred); i++) {
        if (preferred[i] != avoided &&
            api_serves_client(request, image_broker(image, preferred[i]))) {
            return preferred[i];
        }
    }
    for (size_t i = 0; i < image_broker_count(image); i++) {
        const struct image_broker *b = image_broker_at(image, i);
        if (b->id != avoided && api_serves_client(request, b)) {
            return b->id;
        }
    }
    return api->node_id;
}

const struct image_topic *api_topic(const struct api *api, const struct uuid *id, struct text name,
                                    enum kafka_error *ret_error)
{
    const struct image *image = meta_image(api->meta);
    const struct image_topic *topic;
    if (id != NULL && !uuid_is_zero(id)) {
        topic = image_topic_by_id(image, id);
        *ret_error = topic ? KAFKA_NONE : KAFKA_UNKNOWN_TOPIC_ID;
    } else {
        topic = image_topic(image, name);
        *ret_error = topic ? KAFKA_NONE : KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    }
    return topic;
}

struct partition *api_partition(const struct topic_replicas *topic, int32_t index,
                                enum kafka_error *ret_error)
{
    struct partition *p = topic_partition(topic, index);
    *ret_error = p != NULL                                   ? KAFKA_NONE
                 : index >= 0 && index < topic->n_partitions ? KAFKA_NOT_LEADER_OR_FOLLOWER
                                                             : KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    return p;
}

void api_replicas(struct request *request, const struct image_partition *partition,
                  struct api_replicas *ret_sets)
{
    const struct image *image = meta_image(request->api->meta);
    size_t n = partition->n_replicas;
    struct api_replicas sets = {
        .replicas = request_alloc(request, n, sizeof(int32_t)),
        .isr = request_alloc(request, partition->n_isr, sizeof(int32_t)),
        .offline = request_alloc(request, n, sizeof(int32_t)),
        .n_replicas = partition->n_replicas,
        .n_isr = partition->n_isr,
    };
    memcpy(sets.replicas, partition->replicas, n * sizeof(int32_t));
    memcpy(sets.isr, partition->isr, partition->n_isr * sizeof(int32_t));
    /* With the feature disabled, Kafka never removes the last member from the ISR. */
    if (sets.n_isr == 0 && image_has(partition->elr, partition->n_elr, partition->last_leader) &&
        image_level(image) >= LEVEL_OF_MOVING_IN &&
        image_feature(image, text_of(ELR_FEATURE)) == 0) {
        sets.isr = arena_dup(&request->arena, &partition->last_leader, sizeof(int32_t));
        sets.n_isr = 1;
    }
    for (size_t i = 0; i < n; i++) {
        const struct image_broker *broker = image_broker(image, partition->replicas[i]);
        if (broker == NULL || broker->fenced || !image_replica_is_online(broker, partition)) {
            sets.offline[sets.n_offline++] = partition->replicas[i];
        }
    }
    *ret_sets = sets;
}

uint64_t api_deadline(const struct api *api, int32_t timeout_ms)
{
    int64_t ms = max_i64(1, min_i64(timeout_ms, 3600000));
    return loop_now_ns(api->loop) + (uint64_t)ms * NS_PER_MS;
}
