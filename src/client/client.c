/* Routes calls to nodes, and retries them.
 *
 * A call for any broker goes to the one that responded last, then to the others, until one is
 * reachable. A call for a certain node goes only there; the nodes are looked up when first needed.
 * A call with a subject goes to a certain node too, but asks lookup.c when that node is unknown,
 * denies the role, or cannot be reached.
 *
 * A call's timeout covers name resolution, connecting, other nodes, and waiting for a controller.
 * Once the request is sent, the call times out only if its connection has also made no progress for
 * that long. So a slow link delays a call, but does not fail it.
 *
 * Silence moves a call to another address, and fails the call only at its deadline. Until then, the
 * silent addresses take turns.
 *
 * A node that is starting accepts connections, but holds most requests. Until a node has served the
 * client, a read for any broker therefore divides its timeout among the bootstrap addresses.
 *
 * What can go wrong: every address refuses, which ends the call at once; the timeout; a
 * connection that breaks with the request in flight. The outcome of a change is then in doubt, so
 * only reads are sent again. */
#include "internal.h"

#include <chronik/wire/error.h>
#include <errno.h>

enum {
    PAUSE_MS = 100,          /* before a retry */
    DENIALS_MAX = 10,        /* of a node that the lookups keep naming as the coordinator */
    TURN_MIN_MS = 1000,      /* for a bootstrap address to begin its response */
    METADATA_MAX = 16 << 20, /* bytes in memory of the response that names the nodes */
};

/* Requests that may be sent twice. */
static const struct wire_api *const READS[] = {
    &wire_api_versions,
    &wire_consumer_group_describe,
    &wire_describe_access,
    &wire_describe_cluster,
    &wire_describe_configs,
    &wire_describe_connections,
    &wire_describe_events,
    &wire_describe_groups,
    &wire_describe_health,
    &wire_describe_log_dirs,
    &wire_describe_mirrors,
    &wire_describe_quorum,
    &wire_describe_strays,
    &wire_describe_remote,
    &wire_describe_topic_partitions,
    &wire_describe_usage,
    &wire_describe_user_scram_credentials,
    &wire_fetch,
    &wire_find_coordinator,
    &wire_list_config_resources,
    &wire_list_groups,
    &wire_list_offsets,
    &wire_list_partition_reassignments,
    &wire_metadata,
    &wire_offset_fetch,
    &wire_streams_group_describe,
};

static bool client_only_reads(const struct wire_api *api)
{
    for (size_t i = 0; i < countof(READS); i++) {
        if (READS[i] == api) {
            return true;
        }
    }
    return false;
}

/* ---- the end of a call ------------------------------------------------------------------------*/

static void client_end(struct client_call *call, int error)
{
    struct client *client = call->client;
    timer_cancel(&call->timer);
    call->error = error;
    call->is_in_doubt = error != 0 && call->is_sent && !client_only_reads(call->api);
    if (error != 0) {
        const char *cause = client_call_error_text(call);
        free(client->last_failure);
        client->last_failure =
            call->node >= 0 ? mem_sprintf("node %d: %s", call->node, cause) : mem_strdup(cause);
    }
    list_remove(&call->client_link);
    client->n_calls--;
    if (client->is_waiting && client->n_calls == 0) {
        loop_stop(client->loop);
    }
    if (call->done != NULL) {
        call->done(call);
    }
}

void client_refuse(struct client_call *call, int error)
{
    call->connection = NULL;
    call->pending_error = error;
    timer_set_in(&call->timer, 0);
}

/* ---- which node gets a call -------------------------------------------------------------------*/

static void client_route(struct client_call *call);

static void client_nodes_looked_up(struct client_call *lookup)
{
    struct client *client = lookup->client;
    struct list waiting;
    client->is_looking_up = false;
    client->n_holds++;
    if (lookup->error == 0) {
        nodes_learn(client, lookup->response);
    }
    list_init(&waiting);
    list_splice_back(&waiting, &client->waiting);
    for (struct list *link; (link = list_pop_front(&waiting)) != NULL;) {
        struct client_call *call = container_of(link, struct client_call, link);
        call->has_looked_up = true;
        if (lookup->error != 0) {
            client_end(call, lookup->error);
        } else {
            client_route(call);
        }
    }
    if (!client->is_looking_up) {
        arena_reset(&client->lookup_arena);
    }
    client_drop_hold(client);
}

/* Parks the call until the nodes of the cluster are known. */
static void client_look_up_nodes(struct client_call *call)
{
    struct client *client = call->client;
    list_push_back(&client->waiting, &call->link);
    if (!client->is_looking_up) {
        client->is_looking_up = true;
        client->lookup = client_metadata_call(&client->lookup_arena, (struct client_metadata){ 0 });
        client->lookup.done = client_nodes_looked_up;
        client_begin(client, &client->lookup);
    }
}

static bool client_may_move_on(const struct client_call *call)
{
    const struct client *client = call->client;
    return !client->is_served && client->guard.cluster_id == NULL && call->node == CLIENT_ANY &&
           call->n_tried < client->n_bootstrap && client_only_reads(call->api);
}

static void client_begin_turn(struct client_call *call)
{
    struct client *client = call->client;
    uint64_t end_ns = call->deadline_ns;
    if (client_may_move_on(call)) {
        uint64_t turn_ns =
            max_u64(client->timeout_ns / client->n_bootstrap, TURN_MIN_MS * NS_PER_MS);
        end_ns = min_u64(end_ns, loop_now_ns(client->loop) + turn_ns);
    }
    timer_set_at(&call->timer, end_ns);
}

/* Leaves a silent address, unless that would fail another call on the connection. */
static void client_end_turn(struct client_call *call)
{
    struct client *client = call->client;
    uint64_t silent_ns = connection_progress_ns(call->connection) + TURN_MIN_MS * NS_PER_MS;
    bool moves_on = call->is_sent && loop_now_ns(client->loop) >= silent_ns;
    list_each (it, &client->calls) {
        const struct client_call *other = container_of(it, struct client_call, client_link);
        moves_on = moves_on && (other->connection != call->connection || client_may_move_on(other));
    }
    if (moves_on) {
        connection_drop(call->connection, -ETIMEDOUT);
    } else {
        client_begin_turn(call);
    }
}

void client_pass_over(const struct client_call *call)
{
    call->client->preferred = (call->at + 1) % call->client->n_nodes;
}

void client_prefer(const struct client_call *call)
{
    call->client->preferred = call->at;
}

static void client_send_to(struct client_call *call, size_t at)
{
    call->at = at;
    call->n_tried++;
    client_begin_turn(call);
    connection_enqueue(call->client->nodes[at], call);
}

/* Ends a call that cannot reach its node, unless its subject may have another node by now. */
static void client_lose_node(struct client_call *call, int error)
{
    if (call->subject.kind == CLIENT_NO_SUBJECT || call->lost_error != 0 ||
        client_error_is_final(error)) {
        client_refuse(call, error);
    } else {
        call->lost_error = error;
        lookup_begin(call);
    }
}

static void client_route(struct client_call *call)
{
    struct client *client = call->client;
    if (client->is_ending) {
        client_refuse(call, -ECANCELED);
        return;
    }
    if (call->subject.kind != CLIENT_NO_SUBJECT &&
        (call->node < 0 || call->refusal != KAFKA_NONE)) {
        lookup_begin(call);
        return;
    }
    int32_t id = call->node == CLIENT_CONTROLLER ? client->controller : call->node;
    bool is_for_any =
        call->node == CLIENT_ANY || (call->node == CLIENT_CONTROLLER && !call->is_redirected);
    size_t at = client->preferred;
    if (call->n_tried > 0 && call->node < 0) { /* the others in turn */
        client_send_to(call, (call->at + 1) % client->n_nodes);
    } else if (is_for_any || (id >= 0 && nodes_find(client, id, &at) != NULL)) {
        client_send_to(call, at);
    } else if (!call->has_looked_up) {
        client_look_up_nodes(call);
    } else if (call->node == CLIENT_CONTROLLER) {
        client_send_to(call, at);
    } else {
        client_lose_node(call, -ENXIO);
    }
}

bool client_may_leave(const struct client_call *call)
{
    return loop_now_ns(call->client->loop) < call->deadline_ns &&
           (call->is_rerouted || call->subject.kind != CLIENT_NO_SUBJECT ||
            (call->node < 0 && call->client->n_nodes > 1));
}

void client_on_silence(struct client_call *call)
{
    check(call->client->guard.cluster_id == NULL);
    call->connection = NULL;
    call->silent_try = call->n_tried;
    if (call->is_rerouted) {
        client_refuse(call, -ETIMEDOUT);
    } else if (call->subject.kind != CLIENT_NO_SUBJECT) {
        call->lost_error = -ETIMEDOUT;
        lookup_begin(call);
    } else {
        client_route(call);
    }
}

void client_on_disconnect(struct client_call *call, int error)
{
    struct client *client = call->client;
    bool may_repeat = !call->is_sent || client_only_reads(call->api);
    uint64_t send_by_ns = call->is_sent ? UINT64_MAX : call->began_ns + client->timeout_ns;
    bool is_late = loop_now_ns(client->loop) >= min_u64(call->deadline_ns, send_by_ns);
    /* A connection that had been idle may have ended before the request got there. */
    bool is_stale = call->is_sent && error == -ECONNRESET && !call->is_resent;
    /* A silent address gets another turn after the others, unless one has refused for good. */
    size_t n_tries = client->n_nodes + (client_error_is_final(error) ? 0 : call->silent_try);
    call->connection = NULL;
    if (client->guard.cluster_id != NULL && call->at == client->preferred) {
        client_pass_over(call); /* or silent nodes use up each call */
    }
    if (client->is_ending) {
        client_refuse(call, -ECANCELED);
    } else if (may_repeat && !is_late && error == -ETIMEDOUT && client->guard.cluster_id == NULL) {
        client_on_silence(call);
    } else if (may_repeat && !is_late && call->node < 0 && call->n_tried < n_tries) {
        client_route(call);
    } else if (may_repeat && !is_late && is_stale) {
        call->is_resent = true;
        client_route(call);
    } else if (may_repeat && !is_late) {
        client_lose_node(call, error);
    } else {
        client_refuse(call, error);
    }
}

/* ---- responses --------------------------------------------------------------------------------*/

/* The first error of a response: its own, or that of the first thing in it. */
static int16_t client_first_error(const struct wire_struct *s, int16_t version, const void *body)
{
    for (unsigned i = 0; i < s->n_fields; i++) {
        const struct wire_field *f = &s->fields[i];
        const char *at = (const char *)body + f->offset;
        int16_t error = 0;
        if (version < f->since || version > f->until) {
            continue;
        }
        if (f->is_error && f->kind == WIRE_INT16) {
            memcpy(&error, at, sizeof error);
        } else if (f->kind == WIRE_ARRAY && f->element == WIRE_STRUCT) {
            int32_t n;
            const void *items;
            memcpy(&n, (const char *)body + f->count_offset, sizeof n);
            memcpy(&items, at, sizeof items);
            error = n > 0 ? client_first_error(f->of, version, items) : 0;
        }
        if (error != 0) {
            return error;
        }
    }
    return 0;
}

/* Returns true for a transient error, after which nothing was changed. */
static bool client_may_retry(int16_t error)
{
    return error == KAFKA_COORDINATOR_LOAD_IN_PROGRESS ||
           error == KAFKA_COORDINATOR_NOT_AVAILABLE || error == KAFKA_NOT_CONTROLLER;
}

/* Returns true if the error says that the node does not serve the call's subject. */
static bool client_is_misdirected(const struct client_call *call, int16_t error)
{
    if (call->subject.kind == CLIENT_PARTITION) {
        return error == KAFKA_NOT_LEADER_OR_FOLLOWER;
    }
    return call->subject.kind != CLIENT_NO_SUBJECT &&
           (error == KAFKA_NOT_COORDINATOR || error == KAFKA_COORDINATOR_NOT_AVAILABLE);
}

/* Callers put the names of topics into further requests, in which a name must not be null. */
static void client_name_topics(struct metadata_response *response)
{
    for (int32_t i = 0; i < response->n_topics; i++) {
        struct text *name = &response->topics[i].name;
        *name = name->data != NULL ? *name : text_of("");
    }
}

void client_on_response(struct client_call *call)
{
    struct client *client = call->client;
    int16_t error = client_first_error(call->api->response, call->version, call->response);
    uint64_t again_ns = loop_now_ns(client->loop) + PAUSE_MS * NS_PER_MS;
    client->preferred = call->node < 0 ? call->at : client->preferred;
    client->is_served |= call->api != &wire_api_versions && call->api != &wire_describe_health;
    call->connection = NULL;
    call->lost_error = 0;
    if (call->api == &wire_metadata) {
        client_name_topics(call->response);
    }
    if (client_is_misdirected(call, error)) {
        call->refusal = error;
        call->is_redirected = true;
    }
    if ((client_may_retry(error) || call->refusal != KAFKA_NONE) && !call->is_single_try &&
        again_ns < call->deadline_ns) {
        stall_retrying(client, call->began_ns, call->api->name, -1, error);
        call->n_tried = call->silent_try = 0;
        call->has_looked_up = false;
        if (error == KAFKA_NOT_CONTROLLER) {
            call->is_redirected = true;
            client->controller = -1; /* looked up again */
        }
        call->is_pausing = true;
        timer_set_at(&call->timer, again_ns);
    } else {
        client_end(call, 0);
    }
}

void client_on_lookup(struct client_call *call, struct lookup_result result)
{
    struct client *client = call->client;
    uint64_t now_ns = loop_now_ns(client->loop);
    bool is_first = call->node < 0;
    bool has_moved = result.node >= 0 && result.node != call->node;
    call->n_denials = has_moved ? 0 : call->n_denials + (call->refusal == KAFKA_NOT_COORDINATOR);
    bool is_silent = call->lost_error == -ETIMEDOUT && client->guard.cluster_id == NULL;
    /* A node that has responded gets the request again only if it may yet take the role. */
    bool repeats = call->lost_error == 0 && call->n_denials <= DENIALS_MAX &&
                   (result.node >= 0 || client_may_retry(call->refusal));
    if (is_first) {
        call->began_ns = now_ns;
        call->deadline_ns = now_ns + client->timeout_ns;
    }
    call->node = has_moved ? result.node : call->node;
    if (client->is_ending) {
        client_end(call, -ECANCELED);
    } else if (call->node < 0) {
        call->refusal = result.refusal;
        client_end(call, result.error != 0 ? result.error : -ENXIO);
    } else if (call->api != NULL && (is_first || now_ns < call->deadline_ns) &&
               (has_moved || is_silent || repeats)) {
        call->refusal = KAFKA_NONE;
        call->lost_error = is_silent ? 0 : call->lost_error;
        call->n_tried = call->silent_try = 0;
        call->is_sent = call->is_resent = call->has_looked_up = false;
        timer_set_at(&call->timer, call->deadline_ns);
        client_route(call);
    } else {
        client_end(call, call->lost_error);
    }
}

static void client_retry_or_expire(struct timer *timer)
{
    struct client_call *call = container_of(timer, struct client_call, timer);
    if (call->pending_error != 0) {
        client_end(call, call->pending_error);
    } else if (loop_now_ns(call->client->loop) < call->deadline_ns && call->connection != NULL) {
        client_end_turn(call);
    } else if (loop_now_ns(call->client->loop) < call->deadline_ns) { /* the end of a pause */
        call->is_pausing = false;
        timer_set_at(&call->timer, call->deadline_ns);
        client_route(call);
    } else if (call->is_pausing) { /* the timer was late */
        client_end(call, 0);
    } else if (call->connection != NULL) {
        uint64_t silent_ns =
            connection_progress_ns(call->connection) + (call->deadline_ns - call->began_ns);
        if (loop_now_ns(call->client->loop) < silent_ns) {
            timer_set_at(&call->timer, silent_ns);
        } else {
            connection_drop(call->connection, -ETIMEDOUT);
        }
    } else {
        list_remove(&call->link);
        client_end(call, -ETIMEDOUT);
    }
}

void client_begin(struct client *client, struct client_call *call)
{
    call->client = client;
    call->connection = NULL;
    call->pending_error = call->lost_error = 0;
    call->refusal = KAFKA_NONE;
    call->n_tried = call->silent_try = call->n_denials = 0;
    call->is_sent = call->is_resent = call->has_looked_up = call->is_redirected = false;
    call->is_single_try = call->is_pausing = false;
    call->began_ns = loop_now_ns(client->loop);
    call->deadline_ns = call->began_ns + client->timeout_ns;
    call->from = -1;
    list_init(&call->link);
    timer_init(&call->timer, client->loop, client_retry_or_expire);
    timer_set_at(&call->timer, call->deadline_ns);
    check(!client->is_closed);
    check(call->api != NULL || (call->subject.kind != CLIENT_NO_SUBJECT && call->node < 0));
    list_push_back(&client->calls, &call->client_link);
    client->n_calls++;
    stall_watch(client);
    client_route(call);
}

/* ---- life cycle -------------------------------------------------------------------------------*/

int client_new(struct loop *loop, const struct client_options *options, struct client **ret_client)
{
    struct client *client = mem_zalloc(sizeof *client);
    client->loop = loop;
    client->name = mem_strdup(options->name);
    client->timeout_ns = options->timeout_ms * NS_PER_MS;
    client->login = options->login;
    client->guard = options->guard;
    client->on_stall = options->on_stall;
    client->stall_arg = options->stall_arg;
    timer_init(&client->stall_timer, loop, stall_check);
    client->controller = -1;
    client->tls = options->tls != NULL ? tls_ref(options->tls) : NULL;
    list_init(&client->waiting);
    list_init(&client->calls);
    arena_init(&client->lookup_arena, METADATA_MAX);
    if (!nodes_parse(client, options->bootstrap)) {
        client_abort(client);
        return -EINVAL;
    }
    *ret_client = client;
    return 0;
}

struct client *client_clone(const struct client *like, unsigned timeout_ms)
{
    struct client *client = mem_zalloc(sizeof *client);
    client->loop = like->loop;
    client->name = mem_strdup(like->name);
    client->timeout_ns = timeout_ms * NS_PER_MS;
    client->login = like->login;
    client->guard = like->guard;
    client->on_stall = like->on_stall;
    client->stall_arg = like->stall_arg;
    timer_init(&client->stall_timer, client->loop, stall_check);
    client->controller = like->controller;
    client->is_served = like->is_served;
    client->tls = like->tls != NULL ? tls_ref(like->tls) : NULL;
    list_init(&client->waiting);
    list_init(&client->calls);
    arena_init(&client->lookup_arena, METADATA_MAX);
    nodes_copy(client, like);
    return client;
}

void client_wait(struct client *client)
{
    client->is_waiting = true;
    while (client->n_calls > 0) {
        loop_run(client->loop);
    }
    client->is_waiting = false;
}

static void client_disconnect(struct client *client)
{
    client->is_ending = true;
    client->on_stall = NULL;
    client->guard = (struct client_guard){ 0 };
    timer_cancel(&client->stall_timer);
    for (size_t i = 0; i < client->n_nodes; i++) {
        if (client->nodes[i]->connection != NULL) {
            connection_drop(client->nodes[i]->connection, -ECANCELED);
        }
    }
}

static void client_destroy(struct client *client)
{
    nodes_free(client);
    tls_unref(client->tls);
    arena_release(&client->lookup_arena);
    free(client->name);
    free(client->last_failure);
    free(client);
}

void client_drop_hold(struct client *client)
{
    check(client->n_holds > 0);
    if (--client->n_holds > 0) {
        return;
    }
    if (client->is_closed) {
        client_destroy(client);
    } else if (client->is_waiting) {
        loop_stop(client->loop);
    }
}

void client_free(struct client *client)
{
    client_disconnect(client);
    client->is_waiting = true;
    while (client->n_holds > 0 || client->n_calls > 0) {
        loop_run(client->loop);
    }
    client_destroy(client);
}

void client_abort(struct client *client)
{
    if (client == NULL) {
        return;
    }
    check(!client->is_closed && !client->is_waiting);
    for (struct list *link; (link = list_pop_front(&client->calls)) != NULL; client->n_calls--) {
        struct client_call *call = container_of(link, struct client_call, client_link);
        timer_cancel(&call->timer);
        list_remove(&call->link);
        lookup_discard(call);
    }
    client_disconnect(client);
    client->is_closed = true;
    if (client->n_holds == 0) {
        client_destroy(client);
    }
}

const struct client_node *client_node_at(const struct client *client, size_t i)
{
    return i < client->n_nodes ? &client->nodes[i]->known : NULL;
}

const char *client_login_problem(const struct client *client)
{
    for (size_t i = 0; i < client->n_nodes; i++) {
        const struct client_node *node = &client->nodes[i]->known;
        if (node->error == -ENOKEY && node->problem != NULL) {
            return node->problem;
        }
    }
    return client_error_text(-ENOKEY);
}

const char *client_last_failure(const struct client *client)
{
    return client->last_failure;
}

bool client_error_is_final(int error)
{
    return error == -EACCES || error == -ENOKEY || error == -EPROTONOSUPPORT ||
           error == -ENAMETOOLONG || error == -ENODATA;
}

const char *client_error_text(int error)
{
    switch (error) {
    case -EACCES:
        return "it refuses the login";
    case -EADDRNOTAVAIL:
        return "unknown host";
    case -EAGAIN:
        return "no name server answers";
    case -ECONNREFUSED:
        return "connection refused";
    case -ECONNRESET:
        return "connection lost";
    case -EMSGSIZE:
        return "the answer is too large";
    case -ENAMETOOLONG:
        return "a name or a setting exceeds 32,767 bytes, or all together exceed 64 MiB";
    case -ENODATA:
        return "the request needs a value that an earlier response has left out";
    case -ENOKEY:
        return "the Kerberos or OAuth login failed";
    case -EREMOTEIO:
        return "the OAuth token endpoint cannot be reached";
    case -ENOLINK:
        return "the Kerberos KDC cannot be reached";
    case -ENXIO:
        return "unknown node";
    case -EPROTO:
        return "it does not speak Kafka's protocol, or wants TLS";
    case -EOPNOTSUPP:
        return "it does not offer the mechanism of the login";
    case -EPROTONOSUPPORT:
        return "the broker is too old for this request";
    case -EXDEV:
        return "it belongs to another cluster";
    case -ETIMEDOUT:
        return "timed out";
    default:
        return strerror(-error);
    }
}

void client_set_timeout(struct client_call *call, uint64_t timeout_ns)
{
    check(call->subject.kind == CLIENT_NO_SUBJECT);
    if (call->pending_error == 0) {
        call->deadline_ns = call->began_ns + timeout_ns;
        timer_set_at(&call->timer, call->deadline_ns);
    }
}
