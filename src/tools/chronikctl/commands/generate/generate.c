/* chronikctl generate: monitoring for Grafana and Prometheus.
 *
 * boards.def has the panels and alerts.def the alerts; this file writes them in the formats of
 * those programs. packaging/grafana and packaging/prometheus hold the result for the job
 * "chronikd". */
#include "tools/admin/cluster_view.h"
#include "tools/chronikctl/ctl.h"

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

/* ,"name":"value" */
static void generate_put(struct buf *out, const char *before, const char *value)
{
    buf_printf(out, "%s", before);
    text_put_json(text_of(value), out);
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

#define SOURCE "\"datasource\":{\"type\":\"prometheus\",\"uid\":\"${datasource}\"}"

#define FROM(value, color) "{\"color\":\"" color "\",\"value\":" #value "}"

/* From which value on a number is green, and from which on it is red. */
static const char *const STATES[] = {
    [CALM] = FROM(null, "text"),
    [BAD_FROM_1] = (FROM(null, "green") "," FROM(1, "red")),
    [BAD_UNLESS_1] = (FROM(null, "red") "," FROM(1, "green") "," FROM(2, "red")),
    [BAD_BELOW_3] = (FROM(null, "red") "," FROM(3, "green")),
};

static void board_put_variable(struct buf *out, const char *name, const char *label,
                               const char *query, bool is_many)
{
    generate_put(out, ",\n  {\"type\":\"query\",\"name\":", name);
    generate_put(out, ",\"label\":", label);
    generate_put(
        out,
        "," SOURCE ",\"refresh\":2,\"sort\":1,\"query\":{\"refId\":\"names\",\"query\":", query);
    buf_printf(out, "}%s}",
               is_many ? ",\"multi\":true,\"includeAll\":true,\"allValue\":\".*\","
                         "\"current\":{\"text\":\"All\",\"value\":\"$__all\"}"
                       : "");
}

static void board_put_head(struct ctl *ctl, const struct board_item *board, struct buf *out)
{
    buf_printf(out, "{\"uid\":\"chronikd-%s\"", board->name);
    generate_put(out, ",\"title\":", board->title);
    generate_put(out, ",\"description\":", board->text);
    buf_printf(out, ",\"tags\":[\"chronikd\"],\"schemaVersion\":36,\"editable\":true,"
                    "\"refresh\":\"30s\",\"time\":{\"from\":\"now-1h\",\"to\":\"now\"},\n"
                    "\"links\":[{\"type\":\"dashboards\",\"tags\":[\"chronikd\"],"
                    "\"title\":\"chronikd\",\"asDropdown\":true,\"includeVars\":true,"
                    "\"keepTime\":true}],\n\"templating\":{\"list\":[\n  {\"type\":\"datasource\","
                    "\"name\":\"datasource\",\"label\":\"Prometheus\",\"query\":\"prometheus\"}");
    board_put_variable(out, "job", "Cluster", "label_values(chronikd_build_info, job)", false);
    out->len--;
    generate_put(out, ",\"current\":{\"text\":", generate_job(ctl));
    generate_put(out, ",\"value\":", generate_job(ctl));
    buf_printf(out, "}}");
    if (board->variable != NO_VARIABLE) {
        char *query = generate_query(VARIABLES[board->variable].query, "job=\"$job\"", "");
        board_put_variable(out, VARIABLES[board->variable].name, VARIABLES[board->variable].label,
                           query, true);
        free(query);
    }
    buf_printf(out, "\n]},\n\"panels\":[");
}

/* Where the next panel is: numbers in one row, then graphs by twos. */
struct board_place {
    unsigned n, x, y, height;
};

static void board_put_place(struct board_place *place, bool is_stat, struct buf *out)
{
    enum { COLUMNS = 24 };
    unsigned width = is_stat ? 4 : 12, height = is_stat ? 4 : 8;
    if (place->x + width > COLUMNS || (place->height != height && place->x > 0)) {
        place->y += place->height;
        place->x = 0;
    }
    buf_printf(out, ",\"id\":%u,\"gridPos\":{\"x\":%u,\"y\":%u,\"w\":%u,\"h\":%u}", ++place->n,
               place->x, place->y, width, height);
    place->x += width;
    place->height = height;
}

static void board_put_query(const struct board_item *query, unsigned i, enum board_kind kind,
                            const char *labels, struct buf *out)
{
    char *text = generate_query(query->title, labels, "$__rate_interval");
    buf_printf(out, "%s\n    {\"refId\":\"%c\"," SOURCE "%s", i > 0 ? "," : "", 'A' + (int)i,
               kind != GRAPH ? ",\"instant\":true" : "");
    generate_put(out, kind == TABLE ? ",\"format\":\"table\",\"expr\":" : ",\"expr\":", text);
    generate_put(out, ",\"legendFormat\":", query->text);
    buf_put_u8(out, '}');
    free(text);
}

/* Writes a panel and the queries that follow it; returns the next item. */
static size_t board_put_panel(size_t at, struct board_place *place, const char *labels,
                              struct buf *out)
{
    static const char *const TYPES[] = {
        [STAT] = "stat", [GRAPH] = "timeseries", [TABLE] = "table"
    };
    const struct board_item *panel = &BOARDS[at++];
    buf_printf(out, "%s\n  {\"type\":\"%s\"", place->n > 0 ? "," : "", TYPES[panel->kind]);
    board_put_place(place, panel->kind == STAT, out);
    generate_put(out, ",\"title\":", panel->title);
    generate_put(out, ",\n   \"description\":", panel->text);
    generate_put(out, "," SOURCE ",\n   \"fieldConfig\":{\"defaults\":{\"unit\":", panel->unit);
    buf_printf(out,
               ",\"min\":0,\"thresholds\":{\"mode\":\"absolute\",\"steps\":[%s]}},"
               "\"overrides\":[]}",
               STATES[panel->state]);
    buf_printf(out, ",\n   \"options\":%s,\n   \"targets\":[",
               panel->kind == STAT ? "{\"reduceOptions\":{\"calcs\":[\"lastNotNull\"]}}"
               : panel->kind == GRAPH
                   ? "{\"legend\":{\"displayMode\":\"list\",\"placement\":\"bottom\"},"
                     "\"tooltip\":{\"mode\":\"multi\",\"sort\":\"desc\"}}"
                   : "{\"showHeader\":true}");
    for (unsigned i = 0; at < countof(BOARDS) && BOARDS[at].kind == QUERY; i++, at++) {
        board_put_query(&BOARDS[at], i, panel->kind, labels, out);
    }
    buf_printf(out, "]}");
    return at;
}

static size_t board_put(struct ctl *ctl, size_t at, struct buf *out)
{
    struct board_place place = { 0 };
    const struct board_item *board = &BOARDS[at++];
    const char *labels =
        board->variable == NODE_VARIABLE ? "job=\"$job\",instance=~\"$node\"" : "job=\"$job\"";
    board_put_head(ctl, board, out);
    while (at < countof(BOARDS) && BOARDS[at].kind != BOARD) {
        at = board_put_panel(at, &place, labels, out);
    }
    buf_printf(out, "\n]}\n");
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
        generate_put(out, "\n    annotations:\n      summary: ", ALERTS[i].summary);
        generate_put(out, "\n      description: ", ALERTS[i].advice);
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
