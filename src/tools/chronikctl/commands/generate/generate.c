/* chronikctl generate: monitoring for Grafana and Prometheus.
 *
 * boards.def has the panels and alerts.def the alerts; this file writes them in the formats of
 * those programs. packaging/grafana and packaging/prometheus hold the result for the job
 * "chronikd". */
#include "tools/admin/cluster_view.h"
#include "tools/chronikctl/ctl.h"

#include <chronik/base/json.h>
#include <chronik/io/file.h>

static const char *generate_job(const struct ctl *ctl)
{
    const char *job = args_value(&ctl->args, FLAG_JOB);
    return job != NULL ? job : "chronikd";
}

/* Puts labels and time into a query. */
static char *generate_query(const char *query, const char *labels, const char *range)
{
    struct buf out = { 0 };
    for (const char *c = query; *c != '\0'; c++) {
        bool is_range = c[0] == '$' && c[1] == 'r' && c[2] == ']';
        const char *put = *c == '@' ? labels : is_range ? range : NULL;
        if (put != NULL) {
            buf_put(&out, put, strlen(put));
            c += is_range;
        } else {
            buf_put_u8(&out, (uint8_t)*c);
        }
    }
    buf_put_u8(&out, '\0');
    return (char *)out.data;
}

/* ---- dashboards -------------------------------------------------------------------------------*/

enum board_variable { NO_VARIABLE, TOPIC_VARIABLE, GROUP_VARIABLE, NODE_VARIABLE };
enum board_state { CALM, BAD_FROM_1, BAD_UNLESS_1, BAD_BELOW_3 };
enum board_kind { BOARD, STAT, GRAPH, TABLE, QUERY };

struct board_item {
    enum board_kind kind;
    const char *title, *text; /* a query, and its legend */
    const char *unit, *name;
    enum board_variable variable;
    enum board_state state;
};

/* clang-format off */
static const struct board_item BOARDS[] = {
#define BOARD(key, head, about, choice)                                                            \
    { .kind = BOARD, .name = key, .title = head, .text = about, .variable = choice },
#define STAT(head, of, judged, about, query)                                                       \
    { .kind = STAT, .title = head, .text = about, .unit = of, .state = judged },                   \
    { .kind = QUERY, .title = query, .text = head },
#define GRAPH(head, of, about) { .kind = GRAPH, .title = head, .text = about, .unit = of },
#define TABLE(head, of, about) { .kind = TABLE, .title = head, .text = about, .unit = of },
#define QUERY(query, legend)   { .kind = QUERY, .title = query, .text = legend },
#include "boards.def"
};
/* clang-format on */

static const struct {
    const char *name, *label, *query;
} VARIABLES[] = {
    [TOPIC_VARIABLE] = { "topic", "Topic", "label_values(kafka_topic_partitions{@}, topic)" },
    [GROUP_VARIABLE] = { "group", "Group",
                         "label_values(kafka_consumergroup_members{@}, consumergroup)" },
    [NODE_VARIABLE] = { "node", "Node", "label_values(chronikd_build_info{@}, instance)" },
};

#define SOURCE "{\"type\":\"prometheus\",\"uid\":\"${datasource}\"}"

#define FROM(value, color) "{\"color\":\"" color "\",\"value\":" #value "}"

/* From which value on a number is green, and from which on it is red. */
static const char *const STATES[] = {
    [CALM] = FROM(null, "text"),
    [BAD_FROM_1] = (FROM(null, "green") "," FROM(1, "red")),
    [BAD_UNLESS_1] = (FROM(null, "red") "," FROM(1, "green") "," FROM(2, "red")),
    [BAD_BELOW_3] = (FROM(null, "red") "," FROM(3, "green")),
};

/* `chosen` NULL: several values can be chosen, and all are at first. */
static void board_put_variable(struct json_writer *w, const char *name, const char *label,
                               const char *query, const char *chosen)
{
    json_break_line(w, 2);
    json_begin_object(w, NULL);
    json_put_string(w, "type", "query");
    json_put_string(w, "name", name);
    json_put_string(w, "label", label);
    json_put_raw(w, "datasource", text_of(SOURCE));
    json_put_int(w, "refresh", 2);
    json_put_int(w, "sort", 1);
    json_begin_object(w, "query");
    json_put_string(w, "refId", "names");
    json_put_string(w, "query", query);
    json_end_object(w);
    if (chosen == NULL) {
        json_put_bool(w, "multi", true);
        json_put_bool(w, "includeAll", true);
        json_put_string(w, "allValue", ".*");
    }
    json_begin_object(w, "current");
    json_put_string(w, "text", chosen != NULL ? chosen : "All");
    json_put_string(w, "value", chosen != NULL ? chosen : "$__all");
    json_end_object(w);
    json_end_object(w);
}

static void board_put_head(struct ctl *ctl, const struct board_item *board, struct json_writer *w)
{
    static const char LINKS[] =
        "[{\"type\":\"dashboards\",\"tags\":[\"chronikd\"],\"title\":\"chronikd\","
        "\"asDropdown\":true,\"includeVars\":true,\"keepTime\":true}]";
    json_begin_object(w, NULL);
    json_put_text(w, "uid", arena_printf(&ctl->admin.arena, "chronikd-%s", board->name));
    json_put_string(w, "title", board->title);
    json_put_string(w, "description", board->text);
    json_put_raw(w, "tags", text_of("[\"chronikd\"]"));
    json_put_int(w, "schemaVersion", 36);
    json_put_bool(w, "editable", true);
    json_put_string(w, "refresh", "30s");
    json_put_raw(w, "time", text_of("{\"from\":\"now-1h\",\"to\":\"now\"}"));
    json_break_line(w, 0);
    json_put_raw(w, "links", text_of(LINKS));
    json_break_line(w, 0);
    json_begin_object(w, "templating");
    json_begin_array(w, "list");
    json_break_line(w, 2);
    json_begin_object(w, NULL);
    json_put_string(w, "type", "datasource");
    json_put_string(w, "name", "datasource");
    json_put_string(w, "label", "Prometheus");
    json_put_string(w, "query", "prometheus");
    json_end_object(w);
    board_put_variable(w, "job", "Cluster", "label_values(chronikd_build_info, job)",
                       generate_job(ctl));
    if (board->variable != NO_VARIABLE) {
        char *query = generate_query(VARIABLES[board->variable].query, "job=\"$job\"", "");
        board_put_variable(w, VARIABLES[board->variable].name, VARIABLES[board->variable].label,
                           query, NULL);
        free(query);
    }
    json_end_line(w);
    json_end_array(w);
    json_end_object(w);
    json_break_line(w, 0);
    json_begin_array(w, "panels");
}

/* Where the next panel is: numbers in one row, then graphs by twos. */
struct board_place {
    unsigned n, x, y, height;
};

static void board_put_place(struct board_place *place, bool is_stat, struct json_writer *w)
{
    enum { COLUMNS = 24 };
    unsigned width = is_stat ? 4 : 12, height = is_stat ? 4 : 8;
    if (place->x + width > COLUMNS || (place->height != height && place->x > 0)) {
        place->y += place->height;
        place->x = 0;
    }
    json_put_int(w, "id", ++place->n);
    json_begin_object(w, "gridPos");
    json_put_int(w, "x", place->x);
    json_put_int(w, "y", place->y);
    json_put_int(w, "w", width);
    json_put_int(w, "h", height);
    json_end_object(w);
    place->x += width;
    place->height = height;
}

static void board_put_query(const struct board_item *query, unsigned i, enum board_kind kind,
                            const char *labels, struct json_writer *w)
{
    char *text = generate_query(query->title, labels, "$__rate_interval");
    char id = (char)('A' + i);
    json_break_line(w, 4);
    json_begin_object(w, NULL);
    json_put_text(w, "refId", text_part(&id, 1));
    json_put_raw(w, "datasource", text_of(SOURCE));
    if (kind != GRAPH) {
        json_put_bool(w, "instant", true);
    }
    if (kind == TABLE) {
        json_put_string(w, "format", "table");
    }
    json_put_string(w, "expr", text);
    json_put_string(w, "legendFormat", query->text);
    json_end_object(w);
    free(text);
}

/* Writes a panel and the queries that follow it; returns the next item. */
static size_t board_put_panel(size_t at, struct board_place *place, const char *labels,
                              struct json_writer *w)
{
    static const char *const TYPES[] = {
        [STAT] = "stat", [GRAPH] = "timeseries", [TABLE] = "table"
    };
    static const char *const OPTIONS[] = {
        [STAT] = "{\"reduceOptions\":{\"calcs\":[\"lastNotNull\"]}}",
        [GRAPH] = ("{\"legend\":{\"displayMode\":\"list\",\"placement\":\"bottom\"},"
                   "\"tooltip\":{\"mode\":\"multi\",\"sort\":\"desc\"}}"),
        [TABLE] = "{\"showHeader\":true}",
    };
    const struct board_item *panel = &BOARDS[at++];
    json_break_line(w, 2);
    json_begin_object(w, NULL);
    json_put_string(w, "type", TYPES[panel->kind]);
    board_put_place(place, panel->kind == STAT, w);
    json_put_string(w, "title", panel->title);
    json_break_line(w, 3);
    json_put_string(w, "description", panel->text);
    json_put_raw(w, "datasource", text_of(SOURCE));
    json_break_line(w, 3);
    json_begin_object(w, "fieldConfig");
    json_begin_object(w, "defaults");
    json_put_string(w, "unit", panel->unit);
    json_put_int(w, "min", 0);
    json_begin_object(w, "thresholds");
    json_put_string(w, "mode", "absolute");
    json_begin_array(w, "steps");
    json_put_raw(w, NULL, text_of(STATES[panel->state]));
    json_end_array(w);
    json_end_object(w);
    json_end_object(w);
    json_put_raw(w, "overrides", text_of("[]"));
    json_end_object(w);
    json_break_line(w, 3);
    json_put_raw(w, "options", text_of(OPTIONS[panel->kind]));
    json_break_line(w, 3);
    json_begin_array(w, "targets");
    for (unsigned i = 0; at < countof(BOARDS) && BOARDS[at].kind == QUERY; i++, at++) {
        board_put_query(&BOARDS[at], i, panel->kind, labels, w);
    }
    json_end_array(w);
    json_end_object(w);
    return at;
}

static size_t board_put(struct ctl *ctl, size_t at, struct buf *out)
{
    struct board_place place = { 0 };
    const struct board_item *board = &BOARDS[at++];
    const char *labels =
        board->variable == NODE_VARIABLE ? "job=\"$job\",instance=~\"$node\"" : "job=\"$job\"";
    struct json_writer w = { .out = out };
    board_put_head(ctl, board, &w);
    while (at < countof(BOARDS) && BOARDS[at].kind != BOARD) {
        at = board_put_panel(at, &place, labels, &w);
    }
    json_end_line(&w);
    json_end_array(&w);
    json_end_object(&w);
    json_end_line(&w);
    return at;
}

void run_generate_dashboards(struct ctl *ctl)
{
    const char *directory = ctl->args.names[0];
    int error = dir_create(directory);
    for (size_t at = 0; error == 0 && at < countof(BOARDS);) {
        struct buf out = { 0 };
        char *path = mem_sprintf("%s/%s.json", directory, BOARDS[at].name);
        at = board_put(ctl, at, &out);
        error = file_replace(path, buf_bytes(&out));
        if (error == 0) {
            buf_printf(&ctl->shell.out, "%s\n", path);
        }
        buf_release(&out);
        free(path);
    }
    if (error != 0) {
        ctl_fail(ctl, CTL_FAILED, "cannot write into %s: %s", directory, strerror(-error));
    }
}

/* ---- alerts -----------------------------------------------------------------------------------*/

static const struct {
    const char *name, *severity, *lasts, *query, *summary, *advice, *section;
} ALERTS[] = {
#define ALERT(...) { __VA_ARGS__ },
#include "alerts.def"
};

void run_generate_alerts(struct ctl *ctl)
{
    struct buf *out = &ctl->shell.out;
    char *labels = mem_sprintf("job=\"%s\"", generate_job(ctl));
    buf_printf(out, "# Rules for Prometheus (rule_files), made by chronikctl generate alerts.\n"
                    "groups:\n- name: chronikd\n  rules:\n");
    for (size_t i = 0; i < countof(ALERTS); i++) {
        char *query = generate_query(ALERTS[i].query, labels, "5m");
        buf_printf(out, "  - alert: %s\n    for: %s\n    labels: {severity: %s}\n    expr: ",
                   ALERTS[i].name, ALERTS[i].lasts, ALERTS[i].severity);
        text_put_json(text_of(query), out);
        buf_printf(out, "\n    annotations:\n      summary: ");
        text_put_json(text_of(ALERTS[i].summary), out);
        buf_printf(out, "\n      description: ");
        text_put_json(text_of(ALERTS[i].advice), out);
        buf_printf(out, "\n      runbook: docs/operate/%s%s\n",
                   strchr(ALERTS[i].section, '#') ? "" : "troubleshooting.md#", ALERTS[i].section);
        free(query);
    }
    free(labels);
}

/* ---- what to scrape ---------------------------------------------------------------------------*/

static bool generate_is_own_machine(struct text host)
{
    return text_is(host, "localhost") || text_starts_with(host, "127.") || text_is(host, "::1");
}

void run_generate_scrape(struct ctl *ctl)
{
    struct cluster_view view;
    struct buf *out = &ctl->shell.out;
    if (!cluster_view_collect(&ctl->admin, &view)) {
        return;
    }
    if (view.level < 0) {
        ctl_fail(ctl, CTL_FAILED, "Apache Kafka's brokers have no page with metrics");
        return;
    }
    buf_printf(out,
               "# For prometheus.yml, made by chronikctl generate scrape.\n"
               "scrape_configs:\n- job_name: %s\n  static_configs:\n  - targets:\n",
               generate_job(ctl));
    for (size_t i = 0; i < view.n_nodes; i++) {
        const struct node_view *node = &view.nodes[i];
        if (node->host.data == NULL) {
            ctl_note(ctl, "node %d is left out: its address is not known while it is offline",
                     node->id);
            continue;
        }
        bool is_v6 = memchr(node->host.data, ':', node->host.len) != NULL;
        buf_printf(out, is_v6 ? "    - '[%.*s]:%u'\n" : "    - '%.*s:%u'\n", TEXT_ARG(node->host),
                   node->admin_port);
        if (generate_is_own_machine(node->admin_host) && !generate_is_own_machine(node->host)) {
            ctl_note(ctl,
                     "node %d shows its metrics to its own machine only, until it is started with "
                     "chronik.admin.listener=0.0.0.0:%u",
                     node->id, node->admin_port);
        }
    }
}
