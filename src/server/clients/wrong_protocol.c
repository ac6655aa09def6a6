/* Log lines about clients that are set up for another protocol or address, with the remedy.
 *
 * Any peer can cause them, so each kind is logged once a minute, and of the input only a client
 * id is echoed, quoted. */
#include "conn.h"

#include <chronik/api/api.h>
#include <chronik/base/foreign_protocol.h>
#include <chronik/io/cidr.h>
#include <errno.h>
#include <stdio.h>

enum { LOG_INTERVAL_S = 60 };

static void wrong_protocol_log(struct conn *conn, enum wrong_protocol kind, const char *what)
{
    struct server *server = conn->server;
    char peer[NET_ADDRESS_TEXT];
    uint32_t n_suppressed;
    if (diag_allow(&server->wrong_protocol_limits[kind], loop_now_ns(server->loop),
                   LOG_INTERVAL_S * NS_PER_S, &n_suppressed)) {
        diag_warn(server->diag, DIAG_SERVER, "%s peer=%s listener=%s not_shown=%u", what,
                  net_format(stream_peer(conn->stream), peer), conn->listener, n_suppressed);
    }
}

/* The security.protocol that a client needs on this listener. */
static const char *wrong_protocol_advice(const struct conn *conn, bool tls)
{
    bool logs_in = !login_is_done(&conn->client.login);
    return tls ? logs_in ? "SASL_SSL" : "SSL" : logs_in ? "SASL_PLAINTEXT" : "PLAINTEXT";
}

bool wrong_protocol_detect(struct conn *conn, uint32_t prefix)
{
    const uint8_t first[] = { (uint8_t)(prefix >> 24), (uint8_t)(prefix >> 16),
                              (uint8_t)(prefix >> 8), (uint8_t)prefix };
    const struct foreign_protocol *protocol = foreign_protocol_find(first, sizeof first);
    char what[300];
    if (protocol == NULL) {
        return false;
    }
    bool tls = strcmp(protocol->name, "TLS") == 0;
    uint16_t port = tls ? server_secure_port(conn->server) : 0;
    snprintf(what, sizeof what, "connection closed: the client speaks %s to a listener %s; %s%s",
             protocol->name, tls ? "that does not" : "for Kafka clients",
             tls ? "give it security.protocol=" : protocol->remedy,
             tls ? wrong_protocol_advice(conn, false) : "");
    if (port != 0) {
        size_t len = strlen(what);
        snprintf(what + len, sizeof what - len, ", or use port %u", port);
    }
    wrong_protocol_log(conn, tls ? WRONG_PROTOCOL_TLS : WRONG_PROTOCOL_OTHER, what);
    return true;
}

void wrong_protocol_version(struct conn *conn, struct bytes frame, const struct wire_api *api,
                            struct request_header header)
{
    struct bytes body;
    struct buf what = { 0 };
    bool has_id =
        frame_parse(frame, api, &header, &body).result == WIRE_OK && header.client_id.len > 0;
    buf_printf(
        &what, "connection closed: %s v%d is %s served=v%d-v%d client_id=", api->name,
        header.api_version,
        header.api_version < api->min_version
            ? "too old; configure the client for a newer Kafka version, or upgrade the client "
              "if it always sends this request version"
            : "too new; let the client negotiate versions, or give it an older one",
        api->min_version, api->advertised_max);
    diag_put_value(&what, has_id ? text_head(header.client_id, 100) : text_of(""));
    buf_put_u8(&what, '\0');
    wrong_protocol_log(conn, WRONG_PROTOCOL_VERSION, (const char *)what.data);
    buf_release(&what);
}

void wrong_protocol_no_login(struct conn *conn)
{
    wrong_protocol_log(
        conn, WRONG_PROTOCOL_NO_LOGIN,
        conn->client.login.user != NULL
            ? "connection closed: the session has expired (connections.max.reauth.ms), and "
              "the client does not log in again"
            : "connection closed: the client does not log in, and this listener requires it; give "
              "it "
              "security.protocol=SASL_... and sasl.mechanism");
}

/* Returns true for "localhost" and loopback addresses. */
static bool wrong_protocol_is_loopback(const char *host)
{
    struct cidr range;
    struct net_address address = { .port = 0 };
    if (strcmp(host, "localhost") == 0) {
        return true;
    }
    if (!cidr_parse(text_of(host), &range)) {
        return false;
    }
    memcpy(address.ip, range.ip, sizeof address.ip);
    return net_is_loopback(&address);
}

void wrong_protocol_check_address(struct conn *conn)
{
    const struct api *api = conn->server->api;
    if (api->meta == NULL || net_is_loopback(stream_peer(conn->stream))) {
        return;
    }
    const struct image_broker *self = image_broker(meta_image(api->meta), api->node_id);
    const struct image_endpoint *at = self != NULL ? api_endpoint(api, self, conn->listener) : NULL;
    char what[400];
    if (at != NULL && wrong_protocol_is_loopback(at->host)) {
        snprintf(what, sizeof what,
                 "clients are sent to %.100s:%u, and this one may be on another machine; set "
                 "advertised.listeners to a name that it can reach",
                 at->host, at->port);
        wrong_protocol_log(conn, WRONG_PROTOCOL_ADDRESS, what);
    }
}

void wrong_protocol_closed(struct conn *conn, int error)
{
    const char *problem = stream_tls_problem(conn->stream);
    char what[400];
    if (problem == NULL) {
        return;
    }
    conn->server->counters.tls_failed_total++;
    if (error == -EPROTONOSUPPORT) {
        snprintf(
            what, sizeof what,
            "connection closed: the client does not speak TLS to a listener that does; give it "
            "security.protocol=%s",
            wrong_protocol_advice(conn, true));
        wrong_protocol_log(conn, WRONG_PROTOCOL_PLAIN, what);
    } else {
        snprintf(what, sizeof what, "connection closed: TLS with a client failed: %s", problem);
        wrong_protocol_log(conn, WRONG_PROTOCOL_HANDSHAKE, what);
    }
}
