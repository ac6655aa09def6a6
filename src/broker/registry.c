/* The registry's listener: logs a request in, and passes it to the leader of _schemas, which has
 * the routes (src/coord/registry/routes.c). A long response comes in parts, each asked for when the
 * client has read the one before.
 *
 * What can go wrong: no leader answers in time, and the client gets 50004; if it has parts of the
 * response by then, its connection is closed. */
#include "audit.h"
#include "internal.h"

#include <chronik/base/base64.h>
#include <chronik/base/json.h>
#include <chronik/coord/registry_client.h>
#include <chronik/io/cidr.h>
#include <chronik/meta/features.h>
#include <chronik/meta/registry_record.h>
#include <stdio.h>
#include <strings.h>

#define REGISTRY_MEDIA_TYPE "application/vnd.schemaregistry.v1+json"

enum {
    REGISTRY_CONNECTIONS = 1000,
    REGISTRY_IDLE_S = 60,
    REGISTRY_COMPLAIN_S = 600,
    REGISTRY_NO_LEADER = 50004,
};

/* A request, until its response is complete. */
struct exchange {
    struct list link; /* in `waiting` */
    struct broker *broker;
    struct http_request *http;
    struct arena arena;
    struct buf credentials;
    struct auth_attempt attempt;
    struct timer delay; /* of a refused login */
    struct registry_rest_request rest;
    struct registry_query query;
    struct audit_wait audit;
    struct bytes held; /* the body of a response that waits for the audit trail */
};

static bool registry_word_is(struct text word, const char *expected)
{
    return word.len == strlen(expected) && strncasecmp(word.data, expected, word.len) == 0;
}

/* ---- responses --------------------------------------------------------------------------------*/

static struct http_reply registry_error_reply(unsigned status, unsigned code, struct text message)
{
    struct http_reply reply = { .status = status, .content_type = REGISTRY_MEDIA_TYPE };
    struct json_writer json = { .out = &reply.body };
    json_begin_object(&json, NULL);
    json_put_int(&json, "error_code", code);
    json_put_text(&json, "message", message);
    json_end_object(&json);
    return reply;
}

static void registry_format_refusal(struct http_reply *reply)
{
    struct buf line = reply->body;
    line.len--; /* its end */
    if (reply->status == 400) {
        buf_printf(
            &line,
            ": this is the schema registry's HTTP port; Kafka clients use one of `listeners`");
    }
    *reply =
        registry_error_reply(reply->status, reply->status, text_part((char *)line.data, line.len));
    buf_release(&line);
}

/* Without a reply the connection is closed. */
static void exchange_end(struct exchange *x, struct http_reply *reply)
{
    struct registry_listener *listener = &x->broker->registry;
    if (reply == NULL || reply->status >= 500) {
        listener->failures_total++;
    } else if (reply->status >= 400) {
        listener->refusals_total++;
    } else {
        listener->successes_total++;
    }
    if (reply != NULL) {
        http_respond(x->http, reply);
    } else {
        http_abort(x->http);
    }
    if (x->credentials.len > 0) {
        crypto_wipe(x->credentials.data, x->credentials.len);
    }
    list_remove(&x->link);
    timer_cancel(&x->delay);
    audit_wait_cancel(&x->audit);
    buf_release(&x->credentials);
    arena_release(&x->arena);
    free(x);
}

static void exchange_refuse(struct exchange *x, unsigned status, unsigned code, const char *message)
{
    static const char *const CHALLENGE[] = { "WWW-Authenticate", "Basic realm=\"schema registry\"",
                                             NULL };
    struct http_reply reply = registry_error_reply(status, code, text_of(message));
    reply.headers = status == 401 ? CHALLENGE : NULL;
    exchange_end(x, &reply);
}

/* ---- forwarding -------------------------------------------------------------------------------*/

static void exchange_continue(void *arg)
{
    struct exchange *x = arg;
    if (http_is_connected(x->http)) {
        registry_query_start(&x->broker->coord, &x->query);
    } else {
        exchange_end(x, NULL);
    }
}

static void exchange_audited(struct audit_wait *wait, bool is_committed)
{
    struct exchange *x = container_of(wait, struct exchange, audit);
    struct http_reply reply = { .status = 200, .content_type = REGISTRY_MEDIA_TYPE };
    if (is_committed) {
        buf_put(&reply.body, x->held.data, x->held.len);
    }
    exchange_end(x, is_committed ? &reply : NULL);
}

static void exchange_answered(struct registry_query *query, const void *answer)
{
    struct exchange *x = container_of(query, struct exchange, query);
    const struct registry_rest_response *response = answer;
    enum audit_response verdict =
        broker_audit_registry(x->broker, &x->http->peer, &x->rest, response);
    if (verdict == AUDIT_DO_NOT_RESPOND ||
        (x->rest.cursor.len > 0 && (response == NULL || response->status != 200))) {
        exchange_end(x, NULL);
        return;
    }
    if (response == NULL) {
        exchange_refuse(x, 500, REGISTRY_NO_LEADER,
                        "No leader of _schemas has answered in time; see chronikctl status");
        return;
    }
    if (verdict == AUDIT_RESPOND_LATER) { /* the response to a write has a single part */
        x->held = bytes_of(arena_dup(&x->arena, response->body.data, response->body.len),
                           response->body.len);
        audit_wait(&x->broker->api, &x->audit, AUDIT_WAIT_S, exchange_audited);
        return;
    }
    struct http_reply reply = { .status = (uint16_t)response->status,
                                .content_type = REGISTRY_MEDIA_TYPE };
    buf_put(&reply.body, response->body.data, response->body.len);
    if (response->cursor.len == 0) {
        exchange_end(x, &reply);
        return;
    }
    x->rest.cursor = bytes_of(arena_dup(&x->arena, response->cursor.data, response->cursor.len),
                              response->cursor.len);
    http_send_part(x->http, &reply, exchange_continue, x);
}

/* A web page can post other types to any address, or none, without the server's consent. */
static bool exchange_has_json(const struct http_request *http)
{
    static const char *const TYPES[] = { REGISTRY_MEDIA_TYPE, "application/vnd.schemaregistry+json",
                                         "application/json", "application/octet-stream" };
    struct text header = http_header(http, "Content-Type");
    if (header.len == 0) {
        return http_header(http, "Origin").data == NULL;
    }
    struct text type = text_trim(text_cut(&header, ';'));
    for (size_t i = 0; i < countof(TYPES); i++) {
        if (registry_word_is(type, TYPES[i])) {
            return true;
        }
    }
    return false;
}

static void exchange_forward(struct exchange *x, struct text user)
{
    const struct http_request *http = x->http;
    if (http->body.len > 0 && !exchange_has_json(http)) {
        exchange_refuse(x, 415, 415, "The Content-Type must be " REGISTRY_MEDIA_TYPE);
        return;
    }
    if (audit_is_congested(&x->broker->api) && strcmp(http->method, "GET") != 0) {
        exchange_refuse(x, 503, 503, "The audit trail cannot be written; see chronikctl status");
        return;
    }
    if (text_starts_with(text_of(http->path), "/associations")) { /* new clients ask this first */
        exchange_refuse(x, 404, 404, "Associations are not supported");
        return;
    }
    struct text groups = x->attempt.client.groups;
    if (groups.len > 0 && image_level(meta_image(x->broker->meta)) < LEVEL_OF_TEAMS) {
        exchange_refuse(x, 503, 503,
                        "Older nodes would ignore the ACLs of the token's groups: finish the "
                        "upgrade first (chronikctl upgrade)");
        return;
    }
    struct text target = text_of(http->path);
    if (http->query != NULL) {
        target = arena_printf(&x->arena, "%s?%s", http->path, http->query);
    }
    x->rest = (struct registry_rest_request){
        .method = text_of(strcmp(http->method, "HEAD") == 0 ? "GET" : http->method),
        .target = bytes_of(target.data, target.len),
        .body = http->body.len > 0 ? http->body : bytes_of("", 0),
        .cursor = bytes_of("", 0),
        .new_fields = http_header(http, "Confluent-Accept-Unknown-Properties").data != NULL ||
                      http_header(http, "Confluent-Client-Version").data != NULL,
        .user = arena_text(&x->arena, user),
        .groups = bytes_of(groups.data, groups.len),
        .address = text_of(net_format_ip(&http->peer, arena_alloc(&x->arena, NET_ADDRESS_TEXT))),
    };
    x->query = (struct registry_query){ .rest = &x->rest, .done = exchange_answered };
    list_push_back(&x->broker->registry.waiting, &x->link);
    registry_query_start(&x->broker->coord, &x->query);
}

/* ---- logins -----------------------------------------------------------------------------------*/

static void exchange_unauthorized(struct timer *timer)
{
    exchange_refuse(container_of(timer, struct exchange, delay), 401, 401, "Unauthorized");
}

static bool exchange_is_connected(const struct auth_attempt *attempt)
{
    return http_is_connected(container_of(attempt, struct exchange, attempt)->http);
}

static void exchange_checked(struct auth_attempt *attempt, enum auth_result result)
{
    struct exchange *x = container_of(attempt, struct exchange, attempt);
    struct logins *logins = &x->broker->api.logins;
    if (result == AUTH_ABANDONED || x->broker->registry.http == NULL) {
        exchange_end(x, NULL);
    } else if (result == AUTH_ACCEPTED) {
        auth_log_success(attempt);
        exchange_forward(x, attempt->client.user);
    } else if (result == AUTH_UNVERIFIED) {
        exchange_refuse(x, 503, 503,
                        "This node cannot verify the token now; see chronikctl status");
    } else {
        if (attempt->rules != NULL) {
            logins->refused_total++;
            auth_log_refusal(attempt);
        }
        list_push_back(&x->broker->registry.waiting, &x->link);
        timer_set_in(&x->delay, logins->delay_ns);
    }
}

static void exchange_log_in(struct exchange *x)
{
    const struct registry_listener *listener = &x->broker->registry;
    struct text value = http_header(x->http, "Authorization"), scheme = text_cut(&value, ' ');
    struct auth_attempt *attempt = &x->attempt;
    *attempt = (struct auth_attempt){
        .api = &x->broker->api,
        .arena = &x->arena,
        .is_connected = exchange_is_connected,
        .done = exchange_checked,
        .client = { text_of(""), &x->http->peer, listener->options->name, TEXT_NULL },
    };
    value = text_trim(value);
    if (listener->tokens != NULL && registry_word_is(scheme, "Bearer") && value.len > 0) {
        attempt->rules = listener->tokens;
        attempt->mechanism = SASL_OAUTHBEARER;
        auth_check_bearer(attempt, value);
        return;
    }
    if (listener->passwords != NULL && registry_word_is(scheme, "Basic") &&
        base64_decode(&x->credentials, value)) {
        struct text password = text_part((char *)x->credentials.data, x->credentials.len);
        struct text user = text_cut(&password, ':');
        if (user.len > 0 && password.len > 0) {
            attempt->rules = listener->passwords;
            attempt->mechanism = SASL_PLAIN;
            auth_check_password(attempt, user, password);
            return;
        }
    }
    exchange_checked(attempt, AUTH_REFUSED);
}

static void exchange_begin(void *arg, struct http_request *http)
{
    struct broker *broker = arg;
    struct exchange *x = mem_zalloc(sizeof *x);
    x->broker = broker;
    x->http = http;
    list_init(&x->link);
    timer_init(&x->delay, broker->loop, exchange_unauthorized);
    if (broker->state != BROKER_SERVING) {
        exchange_refuse(x, 503, REGISTRY_NO_LEADER, "This node is starting or stopping");
    } else if (image_level(meta_image(broker->meta)) < LEVEL_OF_REGISTRY) {
        exchange_refuse(x, 503, 503,
                        "The schema registry needs a higher " LEVEL_FEATURE ": upgrade all nodes, "
                        "then run chronikctl upgrade --yes");
    } else if (http->user != NULL && auth_needs_password(&broker->api, text_of(http->user))) {
        exchange_refuse(x, 403, 403, "Login failed: " AUTH_NEEDS_PASSWORD);
    } else if (http->user != NULL) {
        exchange_forward(x, text_of(http->user));
    } else if (broker->registry.options->borrows_logins) {
        exchange_log_in(x);
    } else {
        exchange_forward(x, text_of("ANONYMOUS"));
    }
}

/* ---- the topic --------------------------------------------------------------------------------*/

static void registry_policy_changed(void *arg, enum kafka_error error, const void *answer)
{
    struct broker *broker = arg;
    const struct meta_change_configs_response *response = answer;
    broker->registry.change = NULL;
    if (error == KAFKA_NONE && response->resources[0].error == KAFKA_NONE) {
        diag_warn(broker->diag, DIAG_BROKER,
                  "_schemas now has cleanup.policy=compact, since retention would delete schemas");
    } else if (error == KAFKA_NONE) {
        diag_error(
            broker->diag, DIAG_BROKER,
            "retention may delete schemas, and _schemas cannot get cleanup.policy=compact: %.*s",
            TEXT_ARG(response->resources[0].message));
        timer_set_in(&broker->registry.check, REGISTRY_COMPLAIN_S * NS_PER_S);
    }
}

static void registry_node_recorded(void *arg, enum kafka_error error, const void *answer)
{
    (void)error, (void)answer; /* the next check sees the outcome */
    ((struct broker *)arg)->registry.change = NULL;
}

static void registry_set_config(struct broker *broker, enum image_resource type,
                                const char *resource_name,
                                struct meta_change_configs_request_change change, meta_done *done)
{
    struct meta_change_configs_request_resource resource = {
        .type = (int8_t)type, .name = text_of(resource_name), .changes = &change, .n_changes = 1
    };
    const struct meta_change_configs_request request = { .resources = &resource, .n_resources = 1 };
    broker->registry.change =
        meta_change_configs(broker->meta, &request,
                            loop_now_ns(broker->loop) + REGISTRY_QUERY_S * NS_PER_S, done, broker);
}

/* The controller guards the topic once it knows of a listener. But another program may have created
 * the topic with the default policy. */
static void registry_check_metadata(struct timer *timer)
{
    struct broker *broker = container_of(timer, struct broker, registry.check);
    if (broker->state != BROKER_SERVING) {
        return;
    }
    const struct image *image = meta_image(broker->meta);
    const struct image_configs *nodes =
        image_configs(image, IMAGE_AGREED, text_of(REGISTRY_NODES_RESOURCE));
    char id[sizeof "-2147483648"];
    snprintf(id, sizeof id, "%d", (int)broker->node_id);
    bool listens = broker->registry.http != NULL;
    bool is_recorded = image_config(nodes, text_of(id)).data != NULL;
    if (!listens && !is_recorded) {
        return;
    }
    timer_set_in(timer, NS_PER_S);
    if (broker->registry.change != NULL || image_level(image) < LEVEL_OF_REGISTRY) {
        return;
    }
    const struct topic_replicas *topic =
        replicas_topic(&broker->replicas, text_of(registry_topic.name));
    if (listens != is_recorded) {
        const struct meta_change_configs_request_change change = { .name = text_of(id),
                                                                   .value = listens ? text_of("")
                                                                                    : TEXT_NULL };
        registry_set_config(broker, IMAGE_AGREED, REGISTRY_NODES_RESOURCE, change,
                            registry_node_recorded);
    } else if (topic != NULL && topic->config.log.delete_old &&
               topic_kind_allows(topic->kind, TOPIC_OP_WRITE)) {
        const struct meta_change_configs_request_change change = { .name =
                                                                       text_of("cleanup.policy"),
                                                                   .value = text_of("compact") };
        registry_set_config(broker, IMAGE_TOPIC, registry_topic.name, change,
                            registry_policy_changed);
    }
}

void registry_listener_start(struct broker *broker)
{
    timer_init(&broker->registry.check, broker->loop, registry_check_metadata);
    registry_check_metadata(&broker->registry.check);
}

/* ---- life cycle -------------------------------------------------------------------------------*/

static bool registry_listener_permits(void *arg, const struct registry_access *access)
{
    struct api *api = arg;
    struct net_address address = { 0 };
    const struct auth_client client = { access->user, &address, "REGISTRY", access->groups };
    struct cidr host;
    if (cidr_parse(access->address, &host)) {
        memcpy(address.ip, host.ip, sizeof address.ip);
    }
    if (access->is_shared &&
        auth_permits_any_producer(api, &client, access->name, access->operation)) {
        return true;
    }
    if (!access->logs_denial) {
        return auth_permits(api, &client, access->type, access->name, access->operation);
    }
    return auth_permits_or_logs(api, &client, "SchemaRegistry", access->type, access->name,
                                access->operation);
}

void registry_listener_open(struct broker *broker)
{
    static const char METRIC[] = "chronikd_registry_requests_total";
    static const char HELP[] = "Requests to the schema registry's listener.";
    struct registry_listener *listener = &broker->registry;
    unsigned last = broker->options->n_listeners - 1;
    const struct http_options options = {
        .handler = exchange_begin,
        .arg = broker,
        .max_body = REGISTRY_BODY_MAX,
        .memory_bytes = budget_bytes(broker_memory_bytes(broker), BUDGET_REGISTRY_HTTP),
        .max_connections = REGISTRY_CONNECTIONS,
        .request_s = REGISTRY_IDLE_S,
        .methods = "GET, HEAD, POST, PUT, DELETE",
        .format_refusal = registry_format_refusal,
    };

    broker->coord.registry_authorizer =
        (struct registry_authorizer){ registry_listener_permits, &broker->api };
    if (!broker->options->listeners[last].is_registry) {
        return;
    }
    for (const struct login_rules *r = broker->login_rules; r < broker->login_rules + last; r++) {
        if (listener->passwords == NULL && (r->mechanisms & SASL_BY_PASSWORD) != 0) {
            listener->passwords = r;
        }
        if (listener->tokens == NULL && r->issuer != NULL) {
            listener->tokens = r;
        }
    }
    listener->options = &broker->options->listeners[last];
    listener->http = http_server_new(broker->loop, &options);
    http_on_displacement(listener->http, admin_note_displaced);
    list_init(&listener->waiting);
    server_pass_to_http(broker->server, listener->options->name, listener->http);
    coord_wake(&broker->coord, COORD_REGISTRY);
    metrics_counter(&broker->metrics, METRIC, HELP, "status=\"2xx\"", &listener->successes_total);
    metrics_counter(&broker->metrics, METRIC, HELP, "status=\"4xx\"", &listener->refusals_total);
    metrics_counter(&broker->metrics, METRIC, HELP, "status=\"5xx\"", &listener->failures_total);
}

/* A request whose credentials are being checked ends with that check. */
void registry_listener_close(struct broker *broker)
{
    struct registry_listener *listener = &broker->registry;
    if (listener->change != NULL) {
        meta_cancel(broker->meta, listener->change);
        listener->change = NULL;
    }
    timer_cancel(&listener->check);
    if (listener->http == NULL) {
        return;
    }
    list_each (it, &listener->waiting) {
        struct exchange *x = container_of(it, struct exchange, link);
        if (x->query.rest != NULL) {
            registry_query_cancel(&x->query);
        }
        exchange_end(x, NULL);
    }
    http_close(listener->http);
    listener->http = NULL;
}
