/* A connection to a broker.
 *
 * It begins with ApiVersions, a login if the client has one, and Metadata if it has a guard; calls
 * wait meanwhile. Then each call is sent at once, in the newest version that both sides support.
 * Responses come in the order of the requests, so the next frame belongs to the first call of the
 * queue, and is read straight into its arena.
 *
 * If the broker limits the session, a call near its end makes the connection log in again
 * (KIP-368). That call and later calls wait for the outstanding responses, and then for the login.
 *
 * A call that has waited OPEN_MS for the beginning leaves if another address may serve it. The
 * connection goes on, so a slow broker is ready when the call returns. A guarded client closes the
 * connection instead, because its owner reports the failure and retries.
 *
 * What can go wrong: the connection is refused; the beginning outlasts the client's timeout; the
 * peer does not speak Kafka's protocol; a response exceeds its arena's budget. Each of these ends
 * the connection, and client.c decides about its calls. */
#include "internal.h"

#include <chronik/io/kerberos.h>
#include <chronik/io/dial.h>
#include <chronik/io/job.h>
#include <chronik/sasl/oauth.h>
#include <chronik/wire/counter.h>
#include <chronik/wire/error.h>
#include <chronik/wire/frame.h>
#include <errno.h>

enum {
    OPEN_MS = 2000,
    GUARDED_OPEN_MS = 10000, /* the other cluster may be far away */
    KERBEROS_MS = 15000,     /* for a login; the library tries the next KDC after up to 10 s */
    OAUTH_MS = 15000,        /* for a login with a new token */
    SESSION_PERCENT = 75,    /* of a session's lifetime, after which it is renewed */
    HELLO_MAX = 262144,      /* bytes in memory of the response to ApiVersions */
    UPLOAD_BYTES = 16384,    /* the delivery of a larger request is watched */
    UPLOAD_POLL_MS = 100,
    STRINGS_MAX = 64 << 20, /* bytes of all strings of a request */
};

struct connection {
    struct node *node;
    uint64_t id;
    struct stream *stream;
    struct timer opening, turn, upload;
    uint64_t sent, delivered; /* bytes of requests; `delivered` as of the last poll */
    uint64_t progress_ns;     /* see connection_progress_ns() */
    struct list calls;        /* in the order of their requests */
    struct client_call hello; /* ApiVersions, then the login */
    struct arena arena;       /* of its responses */
    struct sasl_handshake_request handshake;
    struct sasl_authenticate_request message;
    struct client_login_state login_state;
    struct login_job *job;              /* uses `login_state` and `arena`; NULL: none */
    struct kerberos_exchange *kerberos; /* NULL: none, or its last token is sent */
    bool awaits_kerberos;               /* a step of it is in flight */
    struct oauth_request oauth;
    uint64_t renew_ns; /* when the session is due for renewal; 0: never */
    bool is_renewing;  /* new calls wait for a login */
    bool is_open;      /* the first login and checks are done */
    bool is_connected, is_dropped;
    bool has_problem; /* the node's `problem` is about this connection */
    int16_t min[WIRE_KEY_SLOTS],
        max[WIRE_KEY_SLOTS];      /* versions; max -1: the broker does not have it */
    int32_t correlation_id;       /* of the last request */
    uint8_t prefix[FRAME_PREFIX]; /* of the incoming frame */
    uint8_t *frame;               /* NULL: its prefix is not complete */
    size_t have, len;             /* bytes of prefix or frame */
};

/* One step of a login, off the loop. */
struct login_job {
    struct job job;
    struct connection *connection;
    struct client_login login; /* with a copy of the password */
    struct bytes answer;
    struct text message;
    enum client_login_step step;
    char password[];
};

static void connection_free(struct connection *c);
static bool connection_allows(void *owner, const struct net_address *address);

static const struct api_versions_request OLDEST_HELLO; /* without fields */

/* ---- sending ----------------------------------------------------------------------------------*/

/* Only the oldest request counts: the kernel of a hung broker still acknowledges later requests. */
static void connection_poll_upload(struct timer *timer)
{
    struct connection *c = container_of(timer, struct connection, upload);
    const struct list *first = list_first(&c->calls);
    uint64_t delivered = c->sent - min_u64(c->sent, stream_undelivered(c->stream));
    if (first != NULL && delivered > c->delivered &&
        c->delivered < container_of(first, struct client_call, link)->request_end) {
        c->progress_ns = loop_now_ns(c->node->client->loop);
    }
    c->delivered = max_u64(c->delivered, delivered);
    if (delivered < c->sent) {
        timer_set_in(timer, UPLOAD_POLL_MS * NS_PER_MS);
    }
}

uint64_t connection_progress_ns(const struct connection *c)
{
    return c->progress_ns;
}

static void connection_send(struct connection *c, struct client_call *call, int16_t version)
{
    c->correlation_id = wire_counter_next(c->correlation_id);
    const struct request_header header = {
        .api_key = call->api->key,
        .api_version = version,
        .correlation_id = c->correlation_id,
        .client_id = text_of(c->node->client->name),
    };
    struct chain out = { 0 };
    frame_put_request(&out, call->api, &header, call->request);
    c->sent += out.len;
    call->request_end = c->sent;
    if (c->is_open && out.len > UPLOAD_BYTES && !timer_is_set(&c->upload)) {
        timer_set_in(&c->upload, UPLOAD_POLL_MS * NS_PER_MS);
    }
    stream_send(c->stream, &out);
    chain_release(&out);
    call->version = version;
    call->correlation_id = header.correlation_id;
    call->connection_id = c->id;
    call->is_sent = true;
}

/* Returns the newest version that both sides support, or -1. */
static int16_t connection_version(const struct connection *c, const struct client_call *call)
{
    const struct wire_api *api = call->api;
    /* The callers do not read the fields of versions that are too old to be advertised. */
    int64_t oldest = max_i64(api->min_version, api->advertised_min);
    int16_t lowest =
        (int16_t)max_i64(max_i64(oldest, call->min_version), c->min[wire_key_slot(api->key)]);
    int16_t newest = call->max_version > 0 ? call->max_version : api->max_version;
    int16_t highest = (int16_t)min_i64(newest, c->max[wire_key_slot(api->key)]);
    return highest >= lowest ? highest : -1;
}

/* Checks the values that come from users and from brokers' responses, since the encoder treats an
 * invalid value as a bug. Returns -ENODATA for a null that the version does not allow, and
 * -ENAMETOOLONG unless each string fits its length field and all strings together fit `*room`. */
static int connection_check_values(const struct wire_struct *s, int16_t version, const char *body,
                                   size_t *room)
{
    int error = 0;
    for (unsigned k = 0; error == 0 && k < s->n_fields; k++) {
        const struct wire_field *f = &s->fields[k];
        uint8_t kind = f->kind == WIRE_ARRAY ? f->element : f->kind;
        int if_null = version >= f->nullable_since && version <= f->nullable_until ? 0 : -ENODATA;
        const char *items = body + f->offset;
        int32_t n = 1;
        if (version < f->since || version > f->until) {
            continue;
        }
        if (f->kind == WIRE_ARRAY) {
            memcpy(&n, body + f->count_offset, sizeof n);
            error = n < 0 ? if_null : 0;
        }
        if (f->kind == WIRE_ARRAY ||
            (kind == WIRE_STRUCT && f->nullable_since <= f->nullable_until)) {
            memcpy(&items, body + f->offset, sizeof items);
            n = items != NULL ? n : 0;
        }
        for (int32_t i = 0; error == 0 && i < n; i++) {
            if (kind == WIRE_STRUCT) {
                error =
                    connection_check_values(f->of, version, items + (size_t)i * f->of->size, room);
            } else if (kind == WIRE_BYTES) {
                error = ((const struct bytes *)(const void *)items)[i].data == NULL ? if_null : 0;
            } else if (kind == WIRE_STRING) {
                struct text text = ((const struct text *)(const void *)items)[i];
                if (text.len > min_u64(*room, INT16_MAX)) {
                    return -ENAMETOOLONG;
                }
                *room -= text.len;
                error = text.data == NULL ? if_null : 0;
            }
        }
    }
    return error;
}

static void connection_send_call(struct connection *c, struct client_call *call)
{
    int16_t version = connection_version(c, call);
    size_t room = STRINGS_MAX;
    int error = version < 0
                    ? -EPROTONOSUPPORT
                    : connection_check_values(call->api->request, version, call->request, &room);
    if (error != 0) {
        list_remove(&call->link);
        client_refuse(call, error);
    } else {
        connection_send(c, call, version);
    }
}

/* ---- the beginning ----------------------------------------------------------------------------*/

static void connection_set_problem(struct connection *c, const char *problem)
{
    free(c->node->known.problem);
    c->node->known.problem = mem_strdup(problem);
    c->has_problem = true;
}

static void connection_read_versions(struct connection *c,
                                     const struct api_versions_response *response)
{
    for (int32_t i = 0; i < response->n_api_keys; i++) {
        const struct api_versions_response_api_key *key = &response->api_keys[i];
        if (wire_api_find(key->api_key) != NULL) {
            c->min[wire_key_slot(key->api_key)] = key->min_version;
            c->max[wire_key_slot(key->api_key)] = key->max_version;
        }
    }
}

static void connection_set_ready(struct connection *c)
{
    c->is_open = true;
    c->is_renewing = false;
    free(c->node->known.problem);
    free(c->node->failure);
    c->node->known.problem = c->node->failure = NULL;
    timer_cancel(&c->opening);
    timer_cancel(&c->turn);
    list_each (it, &c->calls) {
        connection_send_call(c, container_of(it, struct client_call, link));
    }
}

/* Sends the next request of the connection's setup. */
static void connection_send_setup(struct connection *c, const struct wire_api *api,
                                  const void *request, int16_t version)
{
    c->hello.api = api;
    c->hello.request = request;
    list_push_front(&c->calls, &c->hello.link);
    connection_send(c, &c->hello, version);
}

static void connection_send_sasl(struct connection *c, struct text message)
{
    c->message.auth_bytes = bytes_of(message.data, message.len);
    connection_send_setup(c, &wire_sasl_authenticate, &c->message,
                          c->max[wire_key_slot(wire_sasl_authenticate.key)] > 0 ? 1 : 0);
}

static void connection_send_handshake(struct connection *c)
{
    arena_release(&c->arena);
    c->handshake.mechanism = text_of(sasl_mechanism_name(c->node->client->login.mechanism));
    connection_send_setup(c, &wire_sasl_handshake, &c->handshake, 1);
}

/* Begins the login of a renewal, unless responses are outstanding. */
static void connection_try_renewal(struct connection *c)
{
    const struct list *first = list_first(&c->calls);
    if (first == NULL || !container_of(first, struct client_call, link)->is_sent) {
        connection_send_handshake(c);
    }
}

static void connection_logged_in(struct connection *c)
{
    const struct client_call call = client_metadata_call(
        &c->arena, (struct client_metadata){ .min_version = CLIENT_METADATA_CLUSTER_ID });
    int16_t version = connection_version(c, &call);
    if (c->node->client->guard.cluster_id == NULL || c->is_renewing) {
        connection_set_ready(c);
    } else if (version < 0) {
        connection_drop(c, -EPROTONOSUPPORT);
    } else {
        connection_send_setup(c, call.api, call.request, version);
    }
}

static void connection_on_metadata(struct connection *c, const struct metadata_response *response)
{
    struct client *client = c->node->client;
    if (!text_is(response->cluster_id, client->guard.cluster_id)) {
        connection_drop(c, -EXDEV);
        return;
    }
    nodes_learn(client, response);
    arena_release(&c->arena);
    connection_set_ready(c);
}

static void connection_run_login(struct job *job)
{
    struct login_job *j = container_of(job, struct login_job, job);
    j->step = client_login_continue(&j->connection->login_state, &j->login, j->answer, &j->message);
    crypto_wipe(j->password, j->login.password.len);
}

static void connection_ran_login(struct job *job)
{
    struct login_job *j = container_of(job, struct login_job, job);
    struct connection *c = j->connection;
    c->job = NULL;
    if (c->stream == NULL) {
        connection_free(c);
    } else if (c->is_dropped || j->step == CLIENT_LOGIN_FAILED) {
        connection_drop(c, -EACCES);
    } else if (j->step == CLIENT_LOGIN_SEND) {
        connection_send_sasl(c, j->message);
    } else {
        connection_logged_in(c);
    }
    free(j);
}

static void connection_ran_kerberos(void *arg, const struct kerberos_result *result)
{
    struct connection *c = arg;
    c->awaits_kerberos = false;
    if (result->status == KERBEROS_FAILED) {
        char *problem = mem_sprintf("Kerberos: %.*s", TEXT_ARG(result->why));
        connection_set_problem(c, problem);
        free(problem);
        connection_drop(c, result->is_transient ? -ENOLINK : -ENOKEY);
        return;
    }
    if (result->status == KERBEROS_COMPLETE) {
        kerberos_exchange_close(c->kerberos);
        c->kerberos = NULL;
    }
    connection_send_sasl(c, text_part((const char *)result->token.data, result->token.len));
}

static void connection_step_kerberos(struct connection *c, struct bytes token)
{
    c->awaits_kerberos = true;
    kerberos_exchange_step(c->kerberos, token, connection_ran_kerberos, c);
}

static void connection_on_gssapi(struct connection *c,
                                 const struct sasl_authenticate_response *response)
{
    if (response->error != KAFKA_NONE) {
        kerberos_forget_tickets(c->node->client->login.kerberos);
        connection_set_problem(c,
                               "Kerberos: the broker refuses the ticket; its log has the reason");
        connection_drop(c, -ENOKEY);
    } else if (c->kerberos != NULL) {
        connection_step_kerberos(c, response->auth_bytes);
    } else {
        connection_logged_in(c);
    }
}

static bool connection_allows_endpoint(struct oauth_request *request,
                                       const struct net_address *address)
{
    return connection_allows(container_of(request, struct connection, oauth), address);
}

static void connection_on_token(struct oauth_request *request, int error, const char *problem)
{
    struct connection *c = container_of(request, struct connection, oauth);
    const struct buf *message = &request->oauth->message;
    if (error != 0) {
        connection_set_problem(c, problem);
        connection_drop(c, error);
    } else {
        connection_send_sasl(c, text_part((const char *)message->data, message->len));
    }
}

/* A broker refuses a token with an error, or with a challenge (RFC 7628). */
static void connection_on_bearer(struct connection *c,
                                 const struct sasl_authenticate_response *response)
{
    if (response->error != KAFKA_NONE || response->auth_bytes.len > 0) {
        c->oauth.oauth->renew_ns = 0;
        connection_set_problem(c, "OAuth: the broker refuses the token; its log has the reason");
        connection_drop(c, -ENOKEY);
    } else {
        connection_logged_in(c);
    }
}

static void connection_on_password(struct connection *c,
                                   const struct sasl_authenticate_response *said)
{
    const struct client *client = c->node->client;
    struct text password = client->login.password;
    if (said->error != KAFKA_NONE) {
        connection_drop(c, -EACCES);
        return;
    }
    c->job = mem_alloc(sizeof *c->job + password.len);
    *c->job =
        (struct login_job){ .connection = c, .login = client->login, .answer = said->auth_bytes };
    if (password.len > 0) {
        c->job->login.password.data = memcpy(c->job->password, password.data, password.len);
    }
    job_start_crypto(client->loop, &c->job->job, connection_run_login, connection_ran_login);
}

static void connection_on_sasl(struct connection *c,
                               const struct sasl_authenticate_response *response)
{
    const struct client *client = c->node->client;
    int64_t lifetime_ms = min_i64(response->session_lifetime_ms, INT32_MAX);
    c->renew_ns = lifetime_ms > 0
                      ? loop_now_ns(client->loop) + ms_to_ns(lifetime_ms * SESSION_PERCENT / 100)
                      : 0;
    if (client->login.kerberos != NULL) {
        connection_on_gssapi(c, response);
    } else if (client->login.oauth != NULL) {
        connection_on_bearer(c, response);
    } else {
        connection_on_password(c, response);
    }
}

/* Handles the response to a request of the connection's setup. */
static void connection_on_setup(struct connection *c)
{
    const struct client_login *login = &c->node->client->login;
    const struct sasl_handshake_response *agreed = c->hello.response;
    struct text message;
    if (c->hello.api == &wire_metadata) {
        connection_on_metadata(c, c->hello.response);
    } else if (c->hello.api == &wire_sasl_authenticate) {
        connection_on_sasl(c, c->hello.response);
    } else if (c->hello.api == &wire_sasl_handshake && agreed->error != KAFKA_NONE) {
        connection_drop(c, -EOPNOTSUPP);
    } else if (c->hello.api == &wire_sasl_handshake && login->kerberos != NULL) {
        timer_set_in(&c->opening, KERBEROS_MS * NS_PER_MS);
        c->kerberos =
            kerberos_exchange_open(c->node->client->loop, login->kerberos, c->node->known.host);
        connection_step_kerberos(c, bytes_of(NULL, 0));
    } else if (c->hello.api == &wire_sasl_handshake && login->oauth != NULL) {
        timer_set_in(&c->opening, OAUTH_MS * NS_PER_MS);
        c->oauth = (struct oauth_request){ .oauth = login->oauth,
                                           .loop = c->node->client->loop,
                                           .allows = connection_allows_endpoint,
                                           .done = connection_on_token };
        oauth_request_start(&c->oauth);
    } else if (c->hello.api == &wire_sasl_handshake) {
        client_login_begin(&c->login_state, login, c->node->client->loop, &message);
        connection_send_sasl(c, message);
    } else {
        connection_read_versions(c, c->hello.response);
        if (login->user.data == NULL) {
            connection_logged_in(c);
        } else {
            connection_send_handshake(c);
        }
    }
}

static void connection_send_api_versions(struct connection *c,
                                         const struct api_versions_request *hello)
{
    c->hello.request = hello;
    list_push_front(&c->calls, &c->hello.link);
    connection_send(c, &c->hello, hello == &OLDEST_HELLO ? 0 : 3);
}

/* ---- responses --------------------------------------------------------------------------------*/

static void connection_tell_guard(const struct connection *c, int error)
{
    const struct client_guard *guard = &c->node->client->guard;
    if (guard->on_contact != NULL) {
        guard->on_contact(guard->arg, &c->node->known, error);
    }
}

static void connection_on_response(struct connection *c, struct client_call *call,
                                   struct bytes frame)
{
    struct arena *arena = call->arena;
    const struct wire_api *api = call->api;
    int32_t correlation_id = 0;
    call->response = arena_alloc(arena, api->response->size);
    struct wire_error error = { .result = WIRE_TOO_LARGE };
    if (call->response != NULL) {
        error = frame_parse_response(frame, api, call->version, arena, &correlation_id,
                                     call->response, NULL);
    }
    if (error.result != WIRE_OK || correlation_id != call->correlation_id) {
        connection_drop(c, error.result == WIRE_TOO_LARGE ? -EMSGSIZE : -EPROTO);
        return;
    }
    list_remove(&call->link);
    c->node->known.has_answered = true;
    if (call == &c->hello) {
        connection_on_setup(c);
    } else {
        if (c->is_renewing) {
            connection_try_renewal(c);
        }
        call->from = c->node->known.id;
        connection_tell_guard(c, 0);
        client_on_response(call);
    }
}

static void connection_frame_arrived(struct connection *c)
{
    struct client_call *call = container_of(list_first(&c->calls), struct client_call, link);
    struct bytes frame = bytes_of(c->frame, c->len);
    c->frame = NULL;
    c->have = 0;
    /* Brokers before 2.4 reject our version of ApiVersions, with a response of version 0. */
    if (call == &c->hello && call->api == &wire_api_versions && call->version > 0 &&
        frame.len >= 6 && load_be16(frame.data + 4) == KAFKA_UNSUPPORTED_VERSION) {
        list_remove(&call->link);
        connection_send_api_versions(c, &OLDEST_HELLO);
    } else {
        connection_on_response(c, call, frame);
    }
}

/* Allocates the frame once its length has arrived. */
static void connection_begin_frame(struct connection *c)
{
    struct list *first = list_first(&c->calls);
    struct client_call *call = first ? container_of(first, struct client_call, link) : NULL;
    c->len = load_be32(c->prefix);
    if (call == NULL || !call->is_sent || c->len < sizeof(int32_t)) {
        connection_drop(c, -EPROTO);
        return;
    }
    if (call == &c->hello && memcmp(c->prefix, "HTTP", 4) == 0) {
        connection_set_problem(c, "it speaks HTTP; use a port for clients, not the HTTP port");
        connection_drop(c, -EPROTO);
        return;
    }
    c->have = 0;
    c->frame = arena_alloc(call->arena, c->len);
    if (c->frame == NULL) { /* in the first response, that was no length */
        connection_drop(c, call == &c->hello ? -EPROTO : -EMSGSIZE);
    }
}

static uint8_t *connection_room(struct stream *stream, size_t *ret_len)
{
    struct connection *c = stream_owner(stream);
    *ret_len = c->len - c->have;
    return c->frame != NULL ? c->frame + c->have : NULL;
}

static void connection_data(struct stream *stream, struct bytes data)
{
    struct connection *c = stream_owner(stream);
    if (c->is_open) {
        c->progress_ns = loop_now_ns(c->node->client->loop);
    }
    while (data.len > 0 && !c->is_dropped) {
        bool in_prefix = c->frame == NULL;
        uint8_t *to = in_prefix ? c->prefix : c->frame;
        size_t len = min_u64(data.len, (in_prefix ? FRAME_PREFIX : c->len) - c->have);
        if (data.data != to + c->have) {
            memcpy(to + c->have, data.data, len);
        }
        c->have += len;
        data = bytes_part(data, len, data.len - len);
        if (in_prefix && c->have == FRAME_PREFIX) {
            connection_begin_frame(c);
        } else if (!in_prefix && c->have == c->len) {
            connection_frame_arrived(c);
        }
    }
}

/* ---- life cycle -------------------------------------------------------------------------------*/

static void connection_opened(struct stream *stream)
{
    struct connection *c = stream_owner(stream);
    c->is_connected = c->node->known.has_accepted = true;
}

void connection_drop(struct connection *c, int error)
{
    struct list calls;
    if (c->is_dropped) {
        return;
    }
    if (c->awaits_kerberos && error != -ECANCELED) { /* the broker may have timed out first */
        connection_set_problem(c, "Kerberos: no ticket came in time; check that the KDC runs, and "
                                  "its address in krb5.conf");
        error = -ENOLINK;
    }
    if (c->oauth.post != NULL && error != -ECANCELED) {
        connection_set_problem(
            c, "OAuth: no token came in time; check sasl.oauthbearer.token.endpoint.url");
        error = -EREMOTEIO;
    }
    if (!c->has_problem && error != -ECANCELED && error != -ETIMEDOUT) {
        free(c->node->known.problem);
        c->node->known.problem = NULL;
    }
    oauth_request_cancel(&c->oauth);
    kerberos_exchange_close(c->kerberos);
    c->is_dropped = true;
    c->node->connection = NULL;
    c->node->known.error = error;
    if (!c->is_open && error != -ECANCELED) {
        nodes_note_failure(c->node);
    }
    timer_cancel(&c->opening);
    timer_cancel(&c->turn);
    timer_cancel(&c->upload);
    list_remove(&c->hello.link);
    stream_close(c->stream);
    if (!list_empty(&c->calls)) {
        connection_tell_guard(c, error);
    }
    if (!c->is_open && c->node->client->guard.cluster_id != NULL) {
        c->node->known.id = -1; /* it may have moved: the next call looks it up */
    }
    list_init(&calls);
    list_splice_back(&calls, &c->calls);
    for (struct list *link; (link = list_pop_front(&calls)) != NULL;) {
        client_on_disconnect(container_of(link, struct client_call, link), error);
    }
}

static void connection_closed(struct stream *stream, int error)
{
    struct connection *c = stream_owner(stream);
    if (stream_tls_problem(stream) != NULL) {
        connection_set_problem(c, stream_tls_problem(stream));
    }
    bool awaits_login = !list_empty(&c->hello.link) && (c->hello.api == &wire_sasl_handshake ||
                                                        c->hello.api == &wire_sasl_authenticate);
    if (!c->is_dropped && awaits_login && c->node->client->login.oauth != NULL) {
        connection_set_problem(c,
                               "OAuth: the broker disconnected without verifying the token; it "
                               "may lack the identity provider's keys, and its log has the reason");
    }
    /* A peer that closes the connection at the first request speaks another protocol. */
    bool has_answered = c->hello.api != &wire_api_versions || c->is_open;
    if (error == -EPIPE && !has_answered) { /* it had closed before that request arrived */
        error = 0;
    }
    if (!c->is_dropped && error == 0 && !has_answered && c->is_connected &&
        c->node->client->tls != NULL) {
        connection_set_problem(c, "it disconnects after the TLS handshake; a broker may refuse the "
                                  "name in our certificate, and its log has the reason");
    }
    connection_drop(c, error != 0 ? error : has_answered ? -ECONNRESET : -EPROTO);
    c->stream = NULL;
    if (c->job == NULL) {
        connection_free(c);
    }
}

static void connection_free(struct connection *c)
{
    struct client *client = c->node->client;
    scram_client_release(&c->login_state.scram);
    arena_release(&c->arena);
    free(c);
    client_drop_hold(client);
}

static bool connection_allows(void *owner, const struct net_address *address)
{
    const struct client_guard *guard = &((struct connection *)owner)->node->client->guard;
    return guard->allows == NULL || guard->allows(guard->arg, address);
}

/* Name servers may take their time: the calls have limits of their own. */
static void connection_on_open_timeout(struct timer *timer)
{
    struct connection *c = container_of(timer, struct connection, opening);
    if (stream_is_resolving(c->stream)) {
        timer_set_in(timer, OPEN_MS * NS_PER_MS);
    } else {
        connection_drop(c, -ETIMEDOUT);
    }
}

/* Another address would need the name servers, the KDC and the token endpoint too. */
static void connection_end_turn(struct timer *timer)
{
    struct connection *c = container_of(timer, struct connection, turn);
    struct list leaving;
    if (stream_is_resolving(c->stream) || c->awaits_kerberos || c->oauth.post != NULL) {
        timer_set_in(timer, OPEN_MS * NS_PER_MS);
        return;
    }
    list_init(&leaving);
    list_each (it, &c->calls) {
        if (it != &c->hello.link && client_may_leave(container_of(it, struct client_call, link))) {
            list_remove(it);
            list_push_back(&leaving, it);
        }
    }
    if (!list_empty(&leaving) || !c->is_connected) {
        c->node->known.error = -ETIMEDOUT;
        nodes_note_failure(c->node);
    }
    for (struct list *link; (link = list_pop_front(&leaving)) != NULL;) {
        client_on_silence(container_of(link, struct client_call, link));
    }
}

static struct connection *connection_open(struct node *node)
{
    static const struct stream_handler HANDLER = {
        .opened = connection_opened,
        .room = connection_room,
        .data = connection_data,
        .closed = connection_closed,
    };
    static const struct api_versions_request HELLO = {
        .client_software_name = { .data = "chronikctl", .len = sizeof "chronikctl" - 1 },
        .client_software_version = { .data = CHRONIK_VERSION, .len = sizeof CHRONIK_VERSION - 1 },
        .node_id = -1,
    };
    struct client *client = node->client;
    struct connection *c = mem_zalloc(sizeof *c);
    c->node = node;
    node->known.has_accepted = false;
    c->id = ++client->last_connection_id;
    c->hello.api = &wire_api_versions;
    c->hello.arena = &c->arena;
    memset(c->max, 0xff, sizeof c->max);
    list_init(&c->calls);
    list_init(&c->hello.link);
    arena_init(&c->arena, HELLO_MAX);
    timer_init(&c->opening, client->loop, connection_on_open_timeout);
    timer_init(&c->upload, client->loop, connection_poll_upload);
    timer_init(&c->turn, client->loop, connection_end_turn);
    uint64_t open_ns = client->timeout_ns;
    if (client->guard.cluster_id != NULL) { /* a call has the time to try another node */
        open_ns = min_u64(GUARDED_OPEN_MS * NS_PER_MS, client->timeout_ns / 2);
    }
    timer_set_in(&c->opening, open_ns);
    c->stream = stream_connect_if(client->loop, node->known.host, node->known.port, &HANDLER, c,
                                  connection_allows);
    if (client->login.origin != NULL) {
        stream_set_origin(c->stream, client->login.origin);
    }
    if (client->tls != NULL) {
        stream_secure(c->stream, client->tls);
    }
    client->n_holds++;
    connection_send_api_versions(c, &HELLO);
    return c;
}

void connection_enqueue(struct node *node, struct client_call *call)
{
    if (node->connection == NULL) {
        node->connection = connection_open(node);
    }
    struct connection *c = node->connection;
    call->connection = c;
    call->is_sent = false;
    list_push_back(&c->calls, &call->link);
    if (!c->is_open && node->client->guard.cluster_id == NULL && !timer_is_set(&c->turn)) {
        timer_set_in(&c->turn, OPEN_MS * NS_PER_MS);
    }
    if (!c->is_open || c->is_renewing) {
        return;
    }
    c->is_renewing = c->renew_ns != 0 && loop_now_ns(node->client->loop) >= c->renew_ns;
    if (c->is_renewing) {
        connection_try_renewal(c);
    } else {
        connection_send_call(c, call);
    }
}

const struct client_call *connection_oldest_call(struct connection *c, const char **ret_state)
{
    if (c == NULL) {
        return NULL;
    }
    const struct client_call *oldest = NULL;
    list_each (it, &c->calls) {
        if (it != &c->hello.link) {
            oldest = container_of(it, struct client_call, link);
            break;
        }
    }
    if (c->oauth.post != NULL) {
        *ret_state = "asking the OAuth endpoint for a token";
    } else if (oldest != NULL && oldest->is_sent) {
        *ret_state = "connected; no response yet to ";
    } else if (c->is_connected) {
        *ret_state =
            c->awaits_kerberos ? "asking the KDC for a ticket" : "connected; no response yet";
    } else {
        *ret_state = stream_is_resolving(c->stream) ? "looking up its name" : "connecting";
    }
    return oldest;
}
