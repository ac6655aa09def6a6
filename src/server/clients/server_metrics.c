/* The metrics of listeners and connections. */
#include "conn.h"

#include <chronik/api/api.h>

static double server_read_u64(const void *arg)
{
    return (double)*(const uint64_t *)arg;
}

static double server_read_memory_left(const void *arg)
{
    const struct server *server = arg;
    uint64_t used = server->counters.memory_bytes, all = server->limits.memory_bytes;
    return all > used ? (double)(all - used) : 0;
}

static double server_read_expiry(const void *arg)
{
    const struct server_listener *listener = arg;
    return (double)tls_expiry(listener->tls);
}

static void server_collect_quotas(struct buf *out, void *arg)
{
    const struct server *server = arg;
    const struct meta *meta = server->api->meta;
    token_buckets_collect(&server->buckets, meta != NULL ? meta_token_buckets(meta) : NULL,
                          meta != NULL ? image_quotas(meta_image(meta)) : NULL, out);
}

static double server_read_waiting(const void *arg)
{
    return listener_is_uncertified(arg);
}

static double server_read_opened(const void *arg)
{
    struct server_listener *listener = (struct server_listener *)arg; /* reading moves the window */
    return metric_rate(&listener->counts.opened, loop_now_ns(listener->server->loop),
                       (double)listener->counts.opened_total);
}

static double server_read_closed(const void *arg)
{
    struct server_listener *listener = (struct server_listener *)arg; /* reading moves the window */
    return metric_rate(&listener->counts.closed, loop_now_ns(listener->server->loop),
                       (double)listener->counts.closed_total);
}

#define OF_CONNECTIONS "kafka_server_socket_server_metrics_connection_"

static void listener_metrics(struct server_listener *listener, struct metrics *metrics)
{
    const struct listener_counts *counts = &listener->counts;
    struct buf label = { 0 };
    metrics_put_label(&label, "listener", text_of(listener->name));
    buf_put_u8(&label, '\0');
    const char *labels = (const char *)label.data;
    metrics_gauge(metrics, OF_CONNECTIONS "count", "Open client connections.", labels,
                  server_read_u64, &counts->open);
    metrics_counter(metrics, OF_CONNECTIONS "creation_total", "Client connections accepted.",
                    labels, &counts->opened_total);
    metrics_gauge(metrics, OF_CONNECTIONS "creation_rate",
                  "Client connections accepted per second, in the last minutes.", labels,
                  server_read_opened, listener);
    metrics_counter(metrics, OF_CONNECTIONS "close_total", "Client connections that have ended.",
                    labels, &counts->closed_total);
    metrics_gauge(metrics, OF_CONNECTIONS "close_rate",
                  "Client connections closed per second, in the last minutes.", labels,
                  server_read_closed, listener);
    if (listener->tls != NULL) {
        metrics_gauge(metrics, "chronikd_certificate_expiry_seconds",
                      "When the first certificate of a listener's chain expires, in seconds "
                      "since 1970; 0: it has none yet.",
                      labels, server_read_expiry, listener);
        metrics_gauge(metrics, "chronikd_listener_waits_for_certificate",
                      "1 while the listener is unavailable because the cluster has not issued its "
                      "certificate.",
                      labels, server_read_waiting, listener);
    }
    buf_release(&label);
}

static double server_read_seconds(const void *arg)
{
    return server_read_u64(arg) / NS_PER_S;
}

static void server_memory_metrics(struct server *server, struct metrics *metrics)
{
    static const char *const LABELS[MEMORY_KINDS] = { "kind=\"requests\"", "kind=\"responses\"" };
    const uint64_t *totals[MEMORY_KINDS] = { &server->counters.memory_waits_total,
                                             &server->responses->waits_total };
    for (enum memory_kind kind = 0; kind < MEMORY_KINDS; kind++) {
        const struct memory_wait *wait = &server->counters.waits[kind];
        metrics_gauge(metrics, "chronikd_memory_waiting_connections",
                      "Client connections that are waiting for memory.", LABELS[kind],
                      server_read_u64, &wait->n_connections);
        metrics_gauge(metrics, "chronikd_memory_wait_seconds",
                      "The longest current wait of a client connection for memory.", LABELS[kind],
                      server_read_seconds, &wait->longest_ns);
        metrics_counter(metrics, "chronikd_memory_waits_total",
                        "Times that a client connection had to wait for memory.", LABELS[kind],
                        totals[kind]);
    }
    metrics_gauge(metrics, "chronikd_response_memory_bytes",
                  "Memory of responses that are being read from the logs or sent.", "",
                  server_read_u64, &server->responses->used);
}

void server_metrics(struct server *server, struct metrics *metrics)
{
    const struct server_counters *c = &server->counters;
    list_each (it, &server->listeners) {
        listener_metrics(container_of(it, struct server_listener, link), metrics);
    }
    metrics_counter(metrics, "chronikd_connections_total", "Client connections accepted.", "",
                    &c->connections_total);
    metrics_counter(metrics, "chronikd_connections_refused_total",
                    "Client connections refused because a limit was reached.", "",
                    &c->connections_refused);
    metrics_counter(metrics, "chronikd_requests_total", "Requests received.", "",
                    &c->requests_total);
    metrics_counter(metrics, "chronikd_bad_frames_total",
                    "Connections closed because of a malformed request frame.", "",
                    &c->bad_frames_total);
    metrics_counter(metrics, "chronikd_idle_connections_closed_total",
                    "Connections closed after connections.max.idle.ms.", "", &c->idle_closed_total);
    metrics_counter(metrics, "chronikd_connections_displaced_total",
                    "Connections closed to make room for other clients, by their state.",
                    "state=\"idle\"", &server->slots.displaced_total);
    metrics_counter(metrics, "chronikd_connections_displaced_total", "",
                    "state=\"unauthenticated\"", &c->logins_displaced_total);
    metrics_counter(metrics, "chronikd_slow_connections_closed_total",
                    "Connections closed because they went silent within a request or response.", "",
                    &c->slow_closed_total);
    metrics_counter(metrics, "chronikd_tls_handshakes_total",
                    "TLS handshakes of clients, by their result.", "result=\"opened\"",
                    &c->tls_opened_total);
    metrics_counter(metrics, "chronikd_tls_handshakes_total", "", "result=\"failed\"",
                    &c->tls_failed_total);
    metrics_collector(metrics, server_collect_quotas, server);
    server_memory_metrics(server, metrics);
    metrics_counter(metrics, "chronikd_received_bytes_total", "Bytes of request frames.", "",
                    &c->bytes_in);
    metrics_counter(metrics, "chronikd_sent_bytes_total", "Bytes of response frames.", "",
                    &c->bytes_out);
    metrics_gauge(metrics, "kafka_network_socketserver_memorypoolavailable",
                  "Memory that is left for requests, of queued.max.request.bytes.", "",
                  server_read_memory_left, server);
    metrics_gauge(metrics, "kafka_network_socketserver_memorypoolused",
                  "Memory of requests under way and of incomplete frames.", "", server_read_u64,
                  &c->memory_bytes);
    metrics_gauge(metrics, "chronikd_request_memory_bytes",
                  "Memory of requests under way and of incomplete frames.", "", server_read_u64,
                  &c->memory_bytes);
}
