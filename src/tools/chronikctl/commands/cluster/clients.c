/* chronikctl client list. Each broker lists its own connections, page by page; the connections of
 * one client are then added up over all brokers. */
#include "clients.h"

#include "clients_survey.h"
#include "tools/admin/nodes.h"
#include "tools/admin/topics.h"
#include "tools/shell/units.h"

/* ---- reading ----------------------------------------------------------------------------------*/

static int clients_compare_identity(const struct connection_view *a,
                                    const struct connection_view *b)
{
    const struct describe_connections_response_connection *x = a->connection, *y = b->connection;
    int order = text_compare(x->client_id, y->client_id);
    order = order != 0 ? order : text_compare(x->user, y->user);
    order = order != 0 ? order : text_compare(x->host, y->host);
    order = order != 0 ? order : text_compare(x->software_name, y->software_name);
    return order != 0 ? order : text_compare(x->software_version, y->software_version);
}

static int clients_compare(const void *a, const void *b)
{
    const struct connection_view *first = a, *second = b;
    int order = clients_compare_identity(first, second);
    order = order != 0 ? order : (first->node > second->node) - (first->node < second->node);
    return order != 0 ? order : first->connection->port - second->connection->port;
}

void clients_read(struct ctl *ctl, const struct metadata_response *metadata,
                  struct clients *ret_clients)
{
    struct survey survey = survey_begin(ctl, metadata, false);
    struct buf views = { 0 };
    size_t n_pages;
    const struct survey_page *pages = survey_read(&survey, LISTING_CONNECTIONS, &n_pages);
    for (size_t i = 0; i < n_pages; i++) {
        for (int32_t k = 0; k < pages[i].response->n_connections; k++) {
            const struct connection_view view = { &pages[i].response->connections[k],
                                                  pages[i].node };
            buf_put(&views, &view, sizeof view);
        }
    }
    *ret_clients = (struct clients){ .unsupported = survey.unsupported };
    ret_clients->n = views.len / sizeof *ret_clients->items;
    if (views.len > 0) {
        ret_clients->items = arena_dup(&ctl->admin.arena, views.data, views.len);
        qsort(ret_clients->items, ret_clients->n, sizeof *ret_clients->items, clients_compare);
    }
    buf_release(&views);
}

size_t clients_span(const struct clients *clients, size_t at)
{
    size_t n = 1;
    while (at + n < clients->n &&
           clients_compare_identity(&clients->items[at], &clients->items[at + n]) == 0) {
        n++;
    }
    return n;
}

/* ---- rows -------------------------------------------------------------------------------------*/

enum clients_names { CLIENTS_WRITTEN, CLIENTS_READ, CLIENTS_LISTENERS };

static int clients_compare_names(const void *a, const void *b)
{
    return text_compare(*(const struct text *)a, *(const struct text *)b);
}

/* Adds a cell with the distinct topics or listeners of the connections. */
static void clients_put_names(const struct connection_view *views, size_t n,
                              enum clients_names kind, struct output *output)
{
    struct buf all = { 0 }, list = { 0 };
    bool has_more = false;
    for (size_t i = 0; i < n; i++) {
        const struct describe_connections_response_connection *c = views[i].connection;
        if (kind == CLIENTS_LISTENERS) {
            buf_put(&all, &c->listener, sizeof c->listener);
        } else if (kind == CLIENTS_WRITTEN) {
            buf_put(&all, c->topics_written, (size_t)c->n_topics_written * sizeof(struct text));
        } else {
            buf_put(&all, c->topics_read, (size_t)c->n_topics_read * sizeof(struct text));
        }
        has_more = has_more || (kind != CLIENTS_LISTENERS && c->has_more_topics);
    }
    struct text *names = (void *)all.data;
    size_t n_names = all.len / sizeof *names;
    if (n_names > 0) {
        qsort(names, n_names, sizeof *names, clients_compare_names);
    }
    for (size_t i = 0; i < n_names; i++) {
        if (i == 0 || !text_equal(names[i], names[i - 1])) {
            buf_printf(&list, "%s%.*s", i > 0 ? "," : "", TEXT_ARG(names[i]));
        }
    }
    buf_printf(&list, "%s", has_more && n_names > 0 ? ",…" : "");
    output_text(output, text_part(list.len > 0 ? (char *)list.data : "", list.len));
    buf_release(&list);
    buf_release(&all);
}

/* Adds latency, errors and throttled time. These cells are unknown if an older broker has one of
 * the connections. */
static void clients_put_health(const struct connection_view *views, size_t n, struct output *output)
{
    const struct describe_connections_response_connection *latest = NULL;
    double timed = 0, total_ms = 0;
    int64_t errors = 0, throttled_ms = 0;
    bool is_known = true;
    for (size_t i = 0; i < n; i++) {
        const struct describe_connections_response_connection *c = views[i].connection;
        is_known = is_known && c->errors >= 0;
        timed += c->timed_per_s;
        total_ms += c->timed_per_s * c->latency_ms;
        errors += c->errors;
        throttled_ms += c->throttled_ms;
        if (c->errors > 0 && (latest == NULL || c->last_error_age_ms < latest->last_error_age_ms)) {
            latest = c;
        }
    }
    output_number(output, is_known && timed > 0 ? units_round(total_ms / timed) : -1);
    output_number(output, is_known ? errors : -1);
    output_text(output, is_known && latest != NULL ? text_of(kafka_error_name(latest->last_error))
                                                   : TEXT_NULL);
    output_number(output, is_known ? throttled_ms : -1);
    bool has_topic = is_known && latest != NULL && latest->last_error_topic.len > 0;
    output_text(output, has_topic ? latest->last_error_topic : TEXT_NULL);
}

void clients_put(struct ctl *ctl, const struct connection_view *views, size_t n,
                 struct output *output)
{
    struct describe_connections_response_connection sum = *views->connection;
    int32_t *nodes = arena_zalloc_array(&ctl->admin.arena, n, sizeof *nodes), n_nodes = 1;
    bool has_port = args_has(&ctl->args, FLAG_ALL);
    nodes[0] = views->node;
    for (size_t i = 1; i < n; i++) {
        const struct describe_connections_response_connection *c = views[i].connection;
        sum.bytes_in_per_s += c->bytes_in_per_s;
        sum.bytes_out_per_s += c->bytes_out_per_s;
        sum.requests_per_s += c->requests_per_s;
        sum.age_ms = max_i64(sum.age_ms, c->age_ms);
        sum.idle_ms = min_i64(sum.idle_ms, c->idle_ms);
        if (views[i].node != nodes[n_nodes - 1]) {
            nodes[n_nodes++] = views[i].node;
        }
    }
    output_text(output, sum.client_id);
    output_text(output, sum.user);
    output_text(output,
                has_port ? arena_printf(&ctl->admin.arena, "%.*s:%u", TEXT_ARG(sum.host), sum.port)
                         : sum.host);
    output_number(output, units_round(sum.bytes_in_per_s));
    output_number(output, units_round(sum.bytes_out_per_s));
    clients_put_names(views, n, CLIENTS_WRITTEN, output);
    clients_put_names(views, n, CLIENTS_READ, output);
    output_number(output, units_round(sum.requests_per_s));
    output_text(output, sum.software_name);
    output_text(output, sum.software_version);
    output_number(output, sum.age_ms);
    clients_put_names(views, n, CLIENTS_LISTENERS, output);
    output_ids(output, nodes, n_nodes);
    output_number(output, (int64_t)n);
    output_number(output, sum.idle_ms);
    clients_put_health(views, n, output);
}

/* ---- the command ------------------------------------------------------------------------------*/

/* Returns true if one of the connections uses a topic of --topic, or if there is no such flag. */
static bool clients_use_topic(const struct ctl *ctl, const struct connection_view *views, size_t n)
{
    bool uses = !args_has(&ctl->args, FLAG_TOPIC);
    for (size_t i = 0; i < n && !uses; i++) {
        const struct describe_connections_response_connection *c = views[i].connection;
        for (int32_t k = 0; k < c->n_topics_written + c->n_topics_read && !uses; k++) {
            uses =
                ctl_selects_topic(ctl,
                                  k < c->n_topics_written ? c->topics_written[k]
                                                          : c->topics_read[k - c->n_topics_written],
                                  -1);
        }
    }
    return uses;
}

void run_client_list(struct ctl *ctl)
{
    if (args_has(&ctl->args, FLAG_RECENT)) {
        clients_list_recent(ctl);
        return;
    }
    const struct metadata_response *metadata = nodes_read_running(&ctl->admin);
    struct clients clients;
    if (metadata == NULL) {
        return;
    }
    clients_read(ctl, metadata, &clients);
    ctl_note_confined(ctl, ACL_DESCRIBE, "connections");
    if (clients.unsupported >= 0) {
        ctl->shell.is_unsupported = true;
        ctl_fail(ctl, CTL_FAILED,
                 "node %d cannot list its clients: it runs Apache Kafka, or an older chronikd",
                 clients.unsupported);
    }
    for (size_t at = 0, n; at < clients.n; at += n) {
        const struct connection_view *views = &clients.items[at];
        n = args_has(&ctl->args, FLAG_ALL) ? 1 : clients_span(&clients, at);
        if (ctl_is_named(ctl, views->connection->client_id) && clients_use_topic(ctl, views, n)) {
            clients_put(ctl, views, n, &ctl->output);
        }
    }
}
