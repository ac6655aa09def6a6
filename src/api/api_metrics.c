/* Request metrics, under Apache Kafka's names, including those for its queues and caches. One loop
 * serves all requests here, so a request spends no time in such queues: only its total time
 * exists. */
#include <chronik/api/api.h>

#include <stdio.h>

/* Converts "list_offsets" to "ListOffsets", as in Kafka's metrics. */
static void put_kafka_name(const struct wire_api *wire, struct buf *to)
{
    bool begins = true;
    buf_clear(to);
    for (const char *c = wire->name; *c != '\0'; c++) {
        if (*c != '_') {
            buf_put_u8(to, (uint8_t)(begins && *c >= 'a' && *c <= 'z' ? *c - 'a' + 'A' : *c));
        }
        begins = *c == '_';
    }
}

void api_count_error(struct api *api, int16_t key, enum kafka_error error)
{
    for (size_t i = 0; i < api->n_errors; i++) {
        if (api->errors[i].key == key && api->errors[i].error == (int16_t)error) {
            api->errors[i].n++;
            return;
        }
    }
    api->errors = mem_grow(api->errors, &api->errors_cap, api->n_errors + 1, sizeof *api->errors);
    api->errors[api->n_errors++] =
        (struct api_errors){ .key = key, .error = (int16_t)error, .n = 1 };
}

/* The families of Kafka's RequestMetrics. Each one's lines are gathered separately. */
enum request_family { REQUEST_TIMES, REQUEST_COUNTS, REQUEST_VERSIONS, REQUEST_ERRORS, REQUEST_N };

static const struct {
    const char *name, *type, *help;
} REQUEST_FAMILIES[] = {
    [REQUEST_TIMES] = { "kafka_network_requestmetrics_totaltimems", "gauge",
                        "Time from a request's last byte to its answer in the last minutes, ms." },
    [REQUEST_COUNTS] = { "kafka_network_requestmetrics_totaltimems_count", "counter",
                         "Requests that were answered." },
    [REQUEST_VERSIONS] = { "kafka_network_requestmetrics_requests_total", "counter",
                           "Requests received, by version." },
    [REQUEST_ERRORS] = { "kafka_network_requestmetrics_errors_total", "counter",
                         "Responses by error code; the last one if a response has several." },
};

static void put_errors(const struct api *api, const struct wire_api *wire, const char *name,
                       struct buf *out)
{
    uint64_t n_ok = metric_count(&api->latency[wire_key_slot(wire->key)]);
    char labels[120];
    for (size_t i = 0; i < api->n_errors; i++) {
        const struct api_errors *e = &api->errors[i];
        if (e->key == wire->key) {
            n_ok -= min_u64(n_ok, e->n);
            snprintf(labels, sizeof labels, "request=\"%s\",error=\"%s\"", name,
                     kafka_error_name((enum kafka_error)e->error));
            metrics_write_value(out, REQUEST_FAMILIES[REQUEST_ERRORS].name, labels, (double)e->n);
        }
    }
    snprintf(labels, sizeof labels, "request=\"%s\",error=\"NONE\"", name);
    metrics_write_value(out, REQUEST_FAMILIES[REQUEST_ERRORS].name, labels, (double)n_ok);
}

static void put_requests(struct api *api, const struct wire_api *wire, const char *name,
                         struct buf out[REQUEST_N])
{
    const struct metric_histogram *total = &api->latency[wire_key_slot(wire->key)];
    struct metric_histogram recent =
        metric_recently(&api->recent[wire_key_slot(wire->key)], loop_now_ns(api->loop), total);
    char labels[100];
    snprintf(labels, sizeof labels, "request=\"%s\"", name);
    metrics_write_quantiles(&out[REQUEST_TIMES], REQUEST_FAMILIES[REQUEST_TIMES].name, labels,
                            &recent);
    metrics_write_value(&out[REQUEST_COUNTS], REQUEST_FAMILIES[REQUEST_COUNTS].name, labels,
                        (double)metric_count(total));
    for (int i = 0; i < API_VERSIONS_MAX; i++) {
        uint64_t n = api->requests[wire_key_slot(wire->key)][i];
        if (n > 0) {
            snprintf(labels, sizeof labels, "request=\"%s\",version=\"%d\"", name, i);
            metrics_write_value(&out[REQUEST_VERSIONS], REQUEST_FAMILIES[REQUEST_VERSIONS].name,
                                labels, (double)n);
        }
    }
    put_errors(api, wire, name, &out[REQUEST_ERRORS]);
}

enum { KEY_PRODUCE, KEY_FETCH };

/* Reports Produce, Fetch, and every other API that has been used. Fetch is reported twice, as in
 * Kafka: as Fetch, and as FetchConsumer. */
static void collect_requests(struct buf *out, void *arg)
{
    struct api *api = arg;
    struct buf name = { 0 }, lines[REQUEST_N] = { { 0 } };
    for (unsigned i = 0; i < api_table_count; i++) {
        const struct wire_api *wire = api_table[i].wire;
        if (wire->key > KEY_FETCH && metric_count(&api->latency[wire_key_slot(wire->key)]) == 0) {
            continue;
        }
        put_kafka_name(wire, &name);
        buf_put_u8(&name, '\0');
        put_requests(api, wire, (char *)name.data, lines);
        if (wire->key == KEY_FETCH) {
            put_requests(api, wire, "FetchConsumer", lines);
        }
    }
    for (unsigned f = 0; f < REQUEST_N; f++) {
        metrics_write_head(out, REQUEST_FAMILIES[f].name, REQUEST_FAMILIES[f].type,
                           REQUEST_FAMILIES[f].help);
        buf_put(out, lines[f].data, lines[f].len);
        buf_release(&lines[f]);
    }
    buf_release(&name);
}

/* Counts requests started and not yet answered: a Produce waits for replicas, a Fetch for
 * records. */
static double requests_in_flight(const struct api *api, int key)
{
    uint64_t begun = 0, ended = metric_count(&api->latency[key]);
    for (unsigned i = 0; i < API_VERSIONS_MAX; i++) {
        begun += api->requests[key][i];
    }
    return begun > ended ? (double)(begun - ended) : 0;
}

static double read_produces(const void *arg)
{
    return requests_in_flight(arg, KEY_PRODUCE);
}

static double read_fetches(const void *arg)
{
    return requests_in_flight(arg, KEY_FETCH);
}

static double read_queue(const void *arg)
{
    const struct api *api = arg;
    double n = 0;
    list_each (it, &api->early) {
        n++;
    }
    list_each (it, &api->waiting) {
        n++;
    }
    return n;
}

static double read_sessions(const void *arg)
{
    return (double)((const struct session_cache *)arg)->by_id.n;
}

static double read_session_partitions(const void *arg)
{
    return (double)((const struct session_cache *)arg)->n_entries;
}

void api_metrics(struct api *api, struct metrics *metrics)
{
    metrics_collector(metrics, collect_requests, api);
    audit_metrics(api, metrics);
    reroute_metrics(&api->reroute, metrics);

    /* Under the names of Apache Kafka's metrics for queues and caches. */
    static const char WAITING[] = "kafka_server_delayedoperationpurgatory_purgatorysize";
    metrics_gauge(metrics, WAITING, "Requests that wait for replicas, or for records.",
                  "delayedoperation=\"Produce\"", read_produces, api);
    metrics_gauge(metrics, WAITING, "", "delayedoperation=\"Fetch\"", read_fetches, api);
    metrics_gauge(metrics, "kafka_network_requestchannel_requestqueuesize",
                  "Requests that wait until the broker has started.", "", read_queue, api);
    metrics_gauge(metrics, "kafka_server_fetchsessioncache_numincrementalfetchsessions",
                  "Cached fetch sessions.", "", read_sessions, &api->sessions);
    metrics_gauge(metrics, "kafka_server_fetchsessioncache_numincrementalfetchpartitionscached",
                  "Partitions in cached fetch sessions.", "", read_session_partitions,
                  &api->sessions);
    metrics_counter(metrics,
                    "kafka_server_fetchsessioncache_incrementalfetchsessionevictions_total",
                    "Fetch sessions evicted from the cache.", "", &api->sessions.evicted_total);

    metrics_histogram(metrics, "chronikd_turn_seconds",
                      "Duration of event loop turns, during which all clients wait.", "",
                      &api->watch.turns);
    metrics_gauge(metrics, "chronikd_fetch_sessions", "Cached fetch sessions.", "", read_sessions,
                  &api->sessions);
    metrics_counter(metrics, "chronikd_logins_total", "Logins of clients, by their result.",
                    "result=\"accepted\"", &api->logins.accepted_total);
    metrics_counter(metrics, "chronikd_logins_total", "", "result=\"refused\"",
                    &api->logins.refused_total);
    metrics_counter(metrics, "chronikd_logins_total", "", "result=\"unverified\"",
                    &api->logins.unverified_total);
    metrics_counter(metrics, "chronikd_telemetry_dropped_total",
                    "Values pushed by clients that were dropped at a limit.", "",
                    &api->telemetry.dropped_total);
    metrics_counter(metrics, "chronikd_fetch_sessions_evicted_total",
                    "Fetch sessions evicted from the cache.", "", &api->sessions.evicted_total);
}
