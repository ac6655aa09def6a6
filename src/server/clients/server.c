/* The server: its listeners, changes of the metadata that concern connections, the orderly stop. */
#include "conn.h"

#include <chronik/api/api.h>
#include <chronik/io/process.h>

/* ---- listeners --------------------------------------------------------------------------------*/

int server_listen(struct server *server, const char *name, const char *host, uint16_t port,
                  struct tls *tls, const struct login_rules *rules, uint16_t *ret_port)
{
    struct server_listener *listener = mem_zalloc(sizeof *listener);
    int error =
        listener_open(server->loop, host, port, server_accepted, listener, &listener->listener);
    if (error != 0) {
        free(listener);
        return error;
    }
    listener->server = server;
    listener->name = mem_strdup(name);
    listener->rules = rules;
    listener->tls = tls != NULL ? tls_ref(tls) : NULL;
    metric_window_init(&listener->counts.opened, loop_now_ns(server->loop));
    metric_window_init(&listener->counts.closed, loop_now_ns(server->loop));
    if (tls != NULL && !tls_has_certificate(tls)) {
        listener_pause(listener->listener);
    }
    list_push_back(&server->listeners, &listener->link);
    *ret_port = listener_port(listener->listener);
    return 0;
}

void server_pass_to_http(struct server *server, const char *name, struct http_server *http)
{
    list_each (it, &server->listeners) {
        struct server_listener *listener = container_of(it, struct server_listener, link);
        if (strcmp(listener->name, name) == 0) {
            listener->http = http;
        }
    }
}

void server_renew_tls(struct server *server, const char *name, struct tls *tls)
{
    list_each (it, &server->listeners) {
        struct server_listener *listener = container_of(it, struct server_listener, link);
        if (listener->tls != NULL && strcmp(listener->name, name) == 0) {
            tls_unref(listener->tls);
            listener->tls = tls_ref(tls);
            server_listener_resume(listener);
        }
    }
}

bool listener_is_uncertified(const struct server_listener *listener)
{
    return listener->tls != NULL && !tls_has_certificate(listener->tls);
}

const char *server_uncertified(const struct server *server, bool *ret_all)
{
    const char *first = NULL;
    *ret_all = true;
    list_each (it, &server->listeners) {
        const struct server_listener *listener = container_of(it, struct server_listener, link);
        bool is_uncertified = listener_is_uncertified(listener);
        first = is_uncertified && first == NULL ? listener->name : first;
        *ret_all = *ret_all && is_uncertified;
    }
    return first;
}

int64_t server_certificate_expiry(const struct server *server, const char *name)
{
    list_each (it, &server->listeners) {
        const struct server_listener *listener = container_of(it, struct server_listener, link);
        if (listener->tls != NULL && strcmp(listener->name, name) == 0) {
            return tls_expiry(listener->tls);
        }
    }
    return 0;
}

uint16_t server_secure_port(const struct server *server)
{
    list_each (it, &server->listeners) {
        const struct server_listener *listener = container_of(it, struct server_listener, link);
        if (listener->tls != NULL && listener->listener != NULL && listener->http == NULL) {
            return listener_port(listener->listener);
        }
    }
    return 0;
}

/* ---- changes of settings and metadata ---------------------------------------------------------*/

void server_limit_connections(struct server *server, unsigned max, unsigned max_per_ip)
{
    uint64_t files = process_raise_file_limit() / 2; /* the rest is for the store */
    server->limited_by_files = files < max;
    server->limits.connections_max = server->limited_by_files ? (unsigned)files : max;
    server->limits.connections_per_ip_max = max_per_ip;
}

void server_user_changed(struct server *server, struct text user)
{
    const struct image *image = meta_image(server->api->meta);
    size_t at = image_credential_from(image, user);
    if (at < image_credential_count(image) && text_is(user, image_credential_at(image, at)->user)) {
        return;
    }
    list_each (it, &server->conns) {
        struct conn *conn = container_of(it, struct conn, link);
        if (login_relies_on(&conn->client.login, user)) {
            conn_stop(conn);
        }
    }
}

void server_send_away(struct server *server)
{
    list_each (it, &server->conns) {
        struct conn *conn = container_of(it, struct conn, link);
        const struct list *first = list_first(&conn->requests);
        const struct request *request =
            first != NULL ? container_of(first, struct request, link) : NULL;
        if (request != NULL && request->entry != NULL && (request->entry->flags & API_LED) != 0) {
            conn_send_away(conn);
        }
    }
}

void server_token_removed(struct server *server, struct text id)
{
    list_each (it, &server->conns) {
        struct conn *conn = container_of(it, struct conn, link);
        if (conn->client.login.token != NULL && text_is(id, conn->client.login.token)) {
            conn_stop(conn);
        }
    }
}

void server_quotas_changed(struct server *server)
{
    token_buckets_invalidate(&server->buckets, image_quotas(meta_image(server->api->meta)));
    list_each (it, &server->conns) {
        conn_unmute(container_of(it, struct conn, link));
    }
}

/* ---- start and stop ---------------------------------------------------------------------------*/

void server_finish_stop(struct server *server)
{
    timer_cancel(&server->stop_timer);
    server->stopped(server->stopped_arg);
}

static void server_grace_expired(struct timer *timer)
{
    struct server *server = container_of(timer, struct server, stop_timer);
    list_each (it, &server->conns) {
        conn_abort(container_of(it, struct conn, link));
    }
}

struct server *server_new(struct loop *loop, struct diag *diag, struct api *api,
                          struct response_memory *responses, const struct server_limits *limits)
{
    struct server *server = mem_zalloc(sizeof *server);
    server->loop = loop;
    server->diag = diag;
    server->api = api;
    server->limits = *limits;
    server_limit_connections(server, limits->connections_max, limits->connections_per_ip_max);
    list_init(&server->listeners);
    list_init(&server->conns);
    slots_init(&server->slots, "connection", conn_used_ns);
    list_init(&server->unauthenticated);
    list_init(&server->deprioritized);
    for (unsigned i = 0; i < FRAME_CLASSES; i++) {
        list_init(&server->classes[i].waiting);
    }
    loop_task_init(&server->admit, server_admit_waiting);
    list_init(&server->listings.waiting);
    socket_share_init(&server->sockets, loop, limits->socket_bytes, limits->socket_bytes_min);
    server->responses = responses;
    responses->watch = &server->memory_watch;
    map_init(&server->ips);
    loop_random(loop, &server->seed, sizeof server->seed);
    timer_init(&server->memory_watch, loop, server_check_memory);
    timer_init(&server->reroute_timer, loop, server_visit_marks);
    timer_init(&server->stop_timer, loop, server_grace_expired);
    timer_init(&server->accept_timer, loop, server_resume_accepting);
    token_buckets_init(&server->buckets, limits->quota_window_ns, server->seed);
    return server;
}

void server_stop(struct server *server, uint64_t grace_ns, void (*stopped)(void *arg), void *arg)
{
    server->stopping = true;
    server->stopped = stopped;
    server->stopped_arg = arg;
    timer_cancel(&server->accept_timer);
    list_each (it, &server->listeners) {
        struct server_listener *listener = container_of(it, struct server_listener, link);
        listener_close(listener->listener);
        listener->listener = NULL;
    }
    if (list_empty(&server->conns)) {
        server_finish_stop(server);
        return;
    }
    list_each (it, &server->conns) {
        conn_stop(container_of(it, struct conn, link));
    }
    timer_set_in(&server->stop_timer, grace_ns);
}

void server_free(struct server *server)
{
    struct list *it;
    if (server == NULL) {
        return;
    }
    check(list_empty(&server->conns));
    check(server->loose_bytes == 0 && server->admitted_bytes == 0 && server->n_waiting == 0);
    check(server->listings.bytes == 0 && server->listings.n_building == 0);
    server->responses->watch = NULL;
    loop_task_cancel(&server->admit);
    timer_cancel(&server->memory_watch);
    timer_cancel(&server->reroute_timer);
    timer_cancel(&server->stop_timer);
    timer_cancel(&server->accept_timer);
    while ((it = list_pop_front(&server->listeners)) != NULL) {
        struct server_listener *listener = container_of(it, struct server_listener, link);
        if (listener->listener != NULL) {
            listener_close(listener->listener);
        }
        tls_unref(listener->tls);
        free(listener->name);
        free(listener);
    }
    map_release(&server->ips);
    arena_spares_release(&server->spares);
    token_buckets_release(&server->buckets);
    free(server);
}

const struct server_counters *server_counters(const struct server *server)
{
    return &server->counters;
}

const struct server_limits *server_limits(const struct server *server)
{
    return &server->limits;
}
