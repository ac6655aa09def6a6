/* Accepting connections, within their limits.
 *
 * Above max.connections a few slots are reserved. An operator's chronikctl may keep half of them,
 * to find and limit the cause. Any other client keeps its slot only until its user is known. The
 * client then displaces an idle connection of another user (base/slots.h), or is refused.
 *
 * Connections that come too fast, or more TLS handshakes than a thread can make, pause the
 * listeners; the kernel queues what arrives meanwhile. */
#include "conn.h"

#include <chronik/api/api.h>
#include <chronik/http/server.h>

enum {
    RESERVED_MIN = 16,
    RESERVED_MAX = 64,
    RESERVED_PART = 8,           /* of max.connections */
    UNAUTHENTICATED_PER_IP = 20, /* of one address; further ones are deprioritized */
    HANDSHAKES_MAX = 1000,       /* that may be queued: a second of a thread's work */
    HANDSHAKES_PAUSE_MS = 20,
};

/* ---- connections by address -------------------------------------------------------------------*/

static bool ip_count_equal(const struct map_node *node, const void *key)
{
    return memcmp(container_of(node, struct ip_count, node)->ip, key, 16) == 0;
}

static struct ip_count *ip_count_ref(struct server *server, const uint8_t ip[16])
{
    uint64_t hash = hash_bytes(server->seed, ip, 16);
    struct map_node *node = map_find(&server->ips, hash, ip_count_equal, ip);
    struct ip_count *count = node ? container_of(node, struct ip_count, node) : NULL;
    if (count == NULL) {
        count = mem_zalloc(sizeof *count);
        memcpy(count->ip, ip, 16);
        map_insert(&server->ips, &count->node, hash);
    }
    count->connections++;
    return count;
}

static void ip_count_unref(struct server *server, struct ip_count *count)
{
    if (--count->connections == 0) {
        map_remove(&server->ips, &count->node);
        free(count);
    }
}

/* ---- rates ------------------------------------------------------------------------------------*/

/* Pauses the TLS listeners, or all. */
static void accept_pause(struct server *server, bool plain_too, uint64_t ns)
{
    list_each (it, &server->listeners) {
        struct server_listener *listener = container_of(it, struct server_listener, link);
        if (plain_too || listener->tls != NULL) {
            listener_pause(listener->listener);
        }
    }
    timer_set_in(&server->accept_timer, ns);
}

/* Enforces max.connection.creation.rate. */
static void accept_limit_rate(struct server *server)
{
    struct config_layers own = { .file = server->api->file };
    struct config_layers config = server->api->meta != NULL ? api_config(server->api) : own;
    int64_t rate = config_number(&config, SETTING_MAX_CONNECTION_CREATION_RATE);
    uint64_t now = loop_now_ns(server->loop);
    if (rate == INT32_MAX) {
        return;
    }
    quota_spend(&server->accept_rate, now, (double)rate, 1);
    uint64_t wait = quota_wait_ns(&server->accept_rate, now, server->limits.quota_window_ns);
    if (wait > 0 && !server->stopping) {
        accept_pause(server, true, min_u64(wait, server->limits.quota_step_ns));
    }
}

/* The bound is below that of unauthenticated connections, so queued handshakes never evict each
 * other. */
static void accept_limit_handshakes(struct server *server)
{
    uint64_t max = min_u64(HANDSHAKES_MAX, server->limits.connections_max / 8);
    if (tls_waiting_clients(server->loop) > max) {
        accept_pause(server, false, HANDSHAKES_PAUSE_MS * NS_PER_MS);
    }
}

void server_listener_resume(struct server_listener *listener)
{
    bool has_keys = listener->tls == NULL || tls_has_certificate(listener->tls);
    if (has_keys && listener->listener != NULL && !timer_is_set(&listener->server->accept_timer)) {
        listener_resume(listener->listener);
    }
}

void server_resume_accepting(struct timer *timer)
{
    struct server *server = container_of(timer, struct server, accept_timer);
    list_each (it, &server->listeners) {
        server_listener_resume(container_of(it, struct server_listener, link));
    }
}

/* Returns how long the quota of the peer's address delays this connection. */
static uint64_t accept_quota_delay_ns(struct server *server, const struct stream *stream)
{
    if ((server->buckets.limited & 1u << QUOTA_CONNECTIONS) == 0) {
        return 0;
    }
    const struct quotas *quotas = image_quotas(meta_image(server->api->meta));
    uint64_t wait = quota_charge_connection(&server->buckets, quotas, stream_peer(stream),
                                            loop_now_ns(server->loop));
    return min_u64(wait, server->limits.quota_step_ns);
}

/* ---- connections by user ----------------------------------------------------------------------*/

static struct text accept_user_of(const struct conn *conn)
{
    const char *user = conn->client.login.user;
    return text_head(text_of(user != NULL ? user : "ANONYMOUS"), PRINCIPAL_MAX);
}

static void accept_charge(struct server *server, struct conn *conn)
{
    check(!conn->is_reserved);
    slots_take(&server->slots, &conn->slot, accept_user_of(conn), loop_now_ns(server->loop));
}

/* Returns false if no connection gives way. A displaced connection waits for its end in a reserved
 * slot, so that its regular slot is free at once. */
static bool accept_displace(struct server *server, struct text newcomer)
{
    uint64_t now_ns = loop_now_ns(server->loop);
    struct slot_entry *slot = slots_find_victim(&server->slots, newcomer, now_ns);
    if (slot == NULL) {
        return false;
    }
    struct conn *victim = container_of(slot, struct conn, slot);
    slots_displace(&server->slots, slot, newcomer, now_ns, server->diag);
    victim->is_reserved = true;
    server->n_reserved++;
    conn_close(victim);
    return true;
}

/* ---- admission --------------------------------------------------------------------------------*/

static void accept_drop_unauthenticated(struct server *server, struct conn *conn)
{
    if (!list_empty(&conn->unauthenticated)) {
        list_remove(&conn->unauthenticated);
        server->n_unauthenticated--;
        conn->ip->unauthenticated--;
    }
}

/* Connections before their handshake or login get a quarter of all slots. Beyond that the oldest is
 * closed, first among the addresses that have many. The handshakes of those addresses queue behind
 * all others, so one machine cannot lock the others out. */
static void accept_add_unauthenticated(struct server *server, struct conn *conn, bool has_handshake)
{
    bool is_deprioritized = ++conn->ip->unauthenticated > UNAUTHENTICATED_PER_IP;
    list_push_back(is_deprioritized ? &server->deprioritized : &server->unauthenticated,
                   &conn->unauthenticated);
    if (is_deprioritized && has_handshake) {
        stream_deprioritize(conn->stream);
    }
    if (++server->n_unauthenticated > server->limits.connections_max / 4 + 1) {
        struct list *first = list_first(&server->deprioritized);
        first = first != NULL ? first : list_first(&server->unauthenticated);
        struct conn *oldest = container_of(first, struct conn, unauthenticated);
        char peer[NET_ADDRESS_TEXT];
        uint32_t n_suppressed;
        server->counters.logins_displaced_total++;
        if (diag_allow(&server->unauthenticated_limit, loop_now_ns(server->loop), NS_PER_S,
                       &n_suppressed)) {
            diag_warn(
                server->diag, DIAG_SERVER,
                "a connection was displaced before its login, because such connections fill a "
                "quarter of the limit; look for a flood, or raise max.connections peer=%s "
                "not_shown=%u",
                net_format(stream_peer(oldest->stream), peer), n_suppressed);
        }
        accept_drop_unauthenticated(server, oldest);
        conn_abort(oldest);
    }
}

void server_conn_authenticated(struct server *server, struct conn *conn)
{
    accept_drop_unauthenticated(server, conn);
    if (!conn->is_reserved) {
        accept_charge(server, conn);
    }
}

static void accept_log_refusal(struct server *server, const struct stream *stream,
                               const char *limit)
{
    char peer[NET_ADDRESS_TEXT];
    uint32_t n_suppressed;
    if (diag_allow(&server->refused_limit, loop_now_ns(server->loop), NS_PER_S, &n_suppressed)) {
        diag_warn(server->diag, DIAG_SERVER,
                  "connection refused: %s is reached; close connections or raise it peer=%s "
                  "open=%llu not_shown=%u",
                  limit, net_format(stream_peer(stream), peer),
                  (unsigned long long)server->counters.connections_open, n_suppressed);
    }
}

static const char *accept_limit_name(const struct server *server)
{
    return server->limited_by_files ? "half of the limit on open files (LimitNOFILE=, ulimit -n)"
                                    : "max.connections";
}

static bool accept_is_full(const struct server *server)
{
    return server->counters.connections_open - server->n_reserved >= server->limits.connections_max;
}

static uint64_t accept_reserved_max(const struct server *server)
{
    return max_u64(RESERVED_MIN,
                   min_u64(server->limits.connections_max / RESERVED_PART, RESERVED_MAX));
}

/* Returns true for chronikctl with a user that may describe the cluster or its settings. The rights
 * to alter them include these rights. */
static bool accept_is_operator(const struct server *server, const struct conn *conn)
{
    const struct login *login = &conn->client.login;
    const struct blob *groups = login->groups;
    const struct text cluster = text_of(ACL_CLUSTER_NAME);
    const struct auth_client client = {
        .user = text_of(login->user != NULL ? login->user : "ANONYMOUS"),
        .address = stream_peer(conn->stream),
        .listener = conn->listener,
        .groups = groups != NULL ? text_part((const char *)groups->data, groups->len) : TEXT_NULL,
    };
    return connection_is_own_tool(&conn->client) &&
           (auth_permits(server->api, &client, ACL_CLUSTER, cluster, ACL_DESCRIBE) ||
            auth_permits(server->api, &client, ACL_CLUSTER, cluster, ACL_DESCRIBE_CONFIGS));
}

bool server_settle_reserved(struct server *server, struct conn *conn)
{
    bool may_stay = list_empty(&conn->unauthenticated) && (conn->paused & PAUSE_CLOSING) == 0;
    check(conn_is_on_probation(conn));
    if (may_stay && server->n_operators < accept_reserved_max(server) / 2 &&
        accept_is_operator(server, conn)) {
        conn->is_operator = true;
        server->n_operators++;
        return true;
    }
    if (!may_stay || (accept_is_full(server) && !accept_displace(server, accept_user_of(conn)))) {
        server->counters.connections_refused++;
        accept_log_refusal(server, conn->stream, accept_limit_name(server));
        conn_abort(conn);
        return false;
    }
    conn->is_reserved = false;
    server->n_reserved--;
    accept_charge(server, conn);
    return true;
}

void server_accepted(void *arg, struct stream *stream)
{
    struct server_listener *listener = arg;
    struct server *server = listener->server;
    if (listener->http != NULL) {
        listener->counts.opened_total++;
        http_accept(listener->http, stream, listener->tls);
        accept_limit_handshakes(server);
        return;
    }
    struct ip_count *ip = ip_count_ref(server, stream_peer(stream)->ip);
    bool is_reserved = accept_is_full(server);
    uint64_t n_reserved_max = accept_reserved_max(server);
    const char *limit =
        is_reserved && server->n_reserved >= n_reserved_max       ? accept_limit_name(server)
        : ip->connections > server->limits.connections_per_ip_max ? "max.connections.per.ip"
                                                                  : NULL;

    if (limit != NULL || server->stopping) {
        server->counters.connections_refused++;
        if (limit != NULL) {
            accept_log_refusal(server, stream, limit);
        }
        ip_count_unref(server, ip);
        stream_close(stream);
        return;
    }
    server->n_reserved += is_reserved;
    server->counters.connections_open++;
    server->counters.connections_total++;
    uint64_t delay_ns = accept_quota_delay_ns(server, stream);
    bool has_handshake = listener->tls != NULL && delay_ns == 0;
    if (has_handshake) {
        stream_secure(stream, listener->tls);
    }
    struct conn *conn = conn_new(server, stream, listener->name, listener->rules, ip, is_reserved);
    conn->counts = &listener->counts;
    conn->counts->open++;
    conn->counts->opened_total++;
    if (has_handshake || !login_is_done(&conn->client.login)) {
        accept_add_unauthenticated(server, conn, has_handshake);
    } else {
        server_conn_authenticated(server, conn);
    }
    if (delay_ns > 0) {
        server->counters.connections_refused++;
        conn_close_after(conn, delay_ns);
    }
    wrong_protocol_check_address(conn);
    accept_limit_handshakes(server);
    accept_limit_rate(server);
}

struct slots *server_slots(struct server *server)
{
    return &server->slots;
}

void server_conn_closed(struct server *server, struct conn *conn)
{
    list_remove(&conn->link);
    accept_drop_unauthenticated(server, conn);
    slots_leave(&server->slots, &conn->slot);
    ip_count_unref(server, conn->ip);
    server->counters.connections_open--;
    server->n_reserved -= conn->is_reserved;
    server->n_operators -= conn->is_operator;
    conn->counts->open--;
    conn->counts->closed_total++;
    if (server->stopping && list_empty(&server->conns)) {
        server_finish_stop(server);
    }
}
