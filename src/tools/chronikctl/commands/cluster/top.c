/* chronikctl top: the screen and its keys. top_sample.c takes the samples.
 *
 * The screen is redrawn from the last sample at each key, so sorting sends no requests.
 * If the cluster stops responding, that sample stays, and the last line says what is wrong. */
#include "top_sample.h"

#include "tools/shell/units.h"
#include "tools/chronikctl/cli/words.h"

#include <errno.h>

enum {
    TOP_FIRST_MS = 1000, /* until the second sample, which gives the first rates */
    TOP_INTERVAL_MS = 2000,
    TOP_IDLE_FACTOR =
        4, /* a large cluster is left alone for four times as long as a sample takes */
    TOP_ONCE_ROWS = 10,
    TOP_DEFAULT_WIDTH = 80,
    TOP_DEFAULT_HEIGHT = 24,
    TOP_ALL = TOP_TABLES,
};

static const struct {
    const char *word, *title, *sort;
} TOP_VIEWS[TOP_TABLES] = {
    [TOP_NODES] = { "node", "Nodes", "node" },
    [TOP_TOPICS] = { "topic", "Topics", "written" },
    [TOP_CLIENTS] = { "client", "Clients", "in" },
    [TOP_GROUPS] = { "group", "Groups", "lag" },
};

struct top {
    struct ctl *ctl;
    struct top_sample sample;
    struct output_query queries[TOP_TABLES];
    unsigned view; /* enum top_table, or TOP_ALL */
    size_t width, height;
    struct buf problem; /* failures of the last sample */
};

/* ---- drawing ----------------------------------------------------------------------------------*/

/* Appends the title and at most `n_rows` rows of a table. */
static void top_put_table(struct top *top, enum top_table which, size_t n_rows)
{
    struct output *table = &top->sample.tables[which];
    struct output_query *query = &top->queries[which];
    size_t n = output_count(table);
    query->skip = top->view == which ? min_u64(query->skip, n - min_u64(n, n_rows)) : 0;
    query->limit = n_rows;
    table->no_headers = args_has(&top->ctl->args, FLAG_NO_HEADERS);
    if (!top->ctl->output.json && !table->no_headers) {
        buf_printf(&top->ctl->shell.out, "%s: %zu", TOP_VIEWS[which].title, n);
        if (which == TOP_CLIENTS && top->sample.lacks_clients) {
            buf_printf(&top->ctl->shell.out, " (a broker cannot list its clients)");
        }
        if (n > n_rows) {
            buf_printf(&top->ctl->shell.out, ", rows %zu to %zu", query->skip + 1,
                       query->skip + n_rows);
        }
        buf_printf(&top->ctl->shell.out, ", by ");
        column_put_heading(query->sort, &top->ctl->shell.out);
        buf_printf(&top->ctl->shell.out, "%s\n", query->is_reversed ? ", reversed" : "");
    }
    table->query = *query;
    table->width = top->width;
    table->may_abridge = table->single_line = true;
    table->has_colour = top->ctl->shell.has_colour;
    output_render(table);
}

/* Each table has a title, a heading and an empty line; the other lines are dealt out in turn. */
static void top_put_tables(struct top *top, size_t n_lines)
{
    size_t n_rows[TOP_TABLES] = { 0 };
    size_t left = n_lines - min_u64(n_lines, (top->view == TOP_ALL ? 3 * TOP_TABLES : 3) - 1);
    for (bool wants_more = true; wants_more;) {
        wants_more = false;
        for (enum top_table i = 0; i < TOP_TABLES && left > 0; i++) {
            if ((top->view == TOP_ALL || top->view == i) &&
                n_rows[i] < output_count(&top->sample.tables[i])) {
                n_rows[i]++;
                left--;
                wants_more = true;
            }
        }
    }
    for (enum top_table i = 0; i < TOP_TABLES; i++) {
        if (top->view == TOP_ALL || top->view == i) {
            buf_put(&top->ctl->shell.out, "\n", top->view == TOP_ALL && i > 0);
            top_put_table(top, i, n_rows[i]);
        }
    }
}

static void top_measure(const struct top *top, size_t *ret_width, size_t *ret_height)
{
    top->ctl->shell.platform->measure(ret_width, ret_height);
    *ret_width = *ret_width > 0 ? *ret_width : TOP_DEFAULT_WIDTH;
    *ret_height = *ret_height > 2 ? *ret_height : TOP_DEFAULT_HEIGHT;
}

/* Each line is overwritten in place, so that the screen does not flicker. */
static void top_draw(struct top *top)
{
    static const char KEYS[] =
        "n nodes  t topics  c clients  g groups  a all  s sort  r reverse  q quit";
    struct ctl *ctl = top->ctl;
    struct buf screen = { 0 };
    top_measure(top, &top->width, &top->height);
    buf_printf(&ctl->shell.out, "%.*s\n", TEXT_ARG(top->sample.summary));
    top_put_tables(top, top->height - 2);
    struct text rest = text_part((char *)ctl->shell.out.data, ctl->shell.out.len);
    for (size_t row = 1; row < top->height; row++) {
        struct text line = rest.len > 0 ? text_cut(&rest, '\n') : TEXT_NULL;
        buf_printf(&screen, "\033[%zuH\033[K%.*s", row, TEXT_ARG(line));
    }
    for (size_t i = 0; i < top->problem.len; i++) {
        top->problem.data[i] = top->problem.data[i] == '\n' ? ' ' : top->problem.data[i];
    }
    struct text problem = text_part((char *)top->problem.data, top->problem.len);
    buf_printf(&screen, "\033[%zuH\033[K", top->height);
    output_put_state(&ctl->output, text_of(problem.len > 0 ? "bad" : ""),
                     text_head(problem.len > 0 ? problem : text_of(KEYS), top->width), &screen);
    ctl->shell.platform->print(buf_bytes(&screen));
    buf_clear(&ctl->shell.out);
    buf_release(&screen);
}

static void top_stalled(void *arg, const char *what)
{
    struct top *top = arg;
    buf_clear(&top->problem);
    buf_printf(&top->problem, "waiting for %s", what);
    text_hide_controls(top->problem.data, top->problem.len, "");
    top_draw(top);
    buf_clear(&top->problem);
}

/* ---- keys -------------------------------------------------------------------------------------*/

/* Returns false for the key that quits. With all tables on the screen, the topics are sorted. */
static bool top_press(struct top *top, struct text key)
{
    static const char VIEW_KEYS[] = "ntcga";
    struct output_query *query = &top->queries[top->view == TOP_ALL ? TOP_TOPICS : top->view];
    const char *view = key.len == 1 ? memchr(VIEW_KEYS, key.data[0], TOP_ALL + 1) : NULL;
    if (view != NULL) {
        top->view = (unsigned)(view - VIEW_KEYS);
    } else if (text_is(key, "\t")) {
        top->view = (top->view + 1) % (TOP_ALL + 1);
    } else if (text_is(key, "s") || text_is(key, "\033[C")) {
        query->sort = query->sort[1].name != NULL ? query->sort + 1 : query->of;
    } else if (text_is(key, "\033[D")) {
        query->sort -= query->sort > query->of;
    } else if (text_is(key, "r")) {
        query->is_reversed = !query->is_reversed;
    } else if (text_is(key, "j") || text_is(key, "\033[B")) {
        query->skip++;
    } else if (text_is(key, "k") || text_is(key, "\033[A")) {
        query->skip -= query->skip > 0;
    } else if (text_is(key, " ") || text_is(key, "\033[6~")) {
        query->skip += query->limit;
    } else if (text_is(key, "\033[5~")) {
        query->skip -= min_u64(query->skip, query->limit);
    }
    return !text_is(key, "q");
}

/* Handles keys and changes of the terminal's size until that time. Returns false to quit. */
static bool top_interact(struct top *top, uint64_t until_ns)
{
    while (loop_clock_ns(top->ctl->admin.loop) < until_ns) {
        char keys[64];
        size_t width, height;
        int64_t n = top->ctl->shell.platform->read(keys, sizeof keys);
        if (n <= 0 && n != -EAGAIN) {
            return false;
        }
        for (int64_t at = 0, len; at < n; at += len) {
            bool is_sequence = keys[at] == '\033' && at + 2 < n && keys[at + 1] == '[';
            len = !is_sequence ? 1 : at + 3 < n && keys[at + 3] == '~' ? 4 : 3;
            if (!top_press(top, text_part(keys + at, (size_t)len))) {
                return false;
            }
        }
        top_measure(top, &width, &height);
        if (n > 0 || width != top->width || height != top->height) {
            top_draw(top);
        }
    }
    return true;
}

/* ---- the command ------------------------------------------------------------------------------*/

static void top_run_screen(struct top *top)
{
    struct ctl *ctl = top->ctl;
    uint64_t idle_ns = TOP_FIRST_MS * NS_PER_MS;
    ctl->on_stall = top_stalled;
    ctl->stall_arg = top;
    ctl->shell.platform->full_screen(true);
    top_draw(top);
    while (top_interact(top, loop_clock_ns(ctl->admin.loop) + idle_ns)) {
        uint64_t began_ns = loop_clock_ns(ctl->admin.loop);
        admin_sleep(&ctl->admin,
                    0); /* the loop notices the time, and connections that were closed */
        ctl_reset(ctl);
        buf_clear(&top->problem);
        bool is_answered = top_sample_take(ctl, &top->sample) && ctl->shell.code == CTL_OK;
        uint64_t took_ns = is_answered ? loop_clock_ns(ctl->admin.loop) - began_ns : 0;
        idle_ns = max_u64(TOP_INTERVAL_MS * NS_PER_MS, TOP_IDLE_FACTOR * took_ns);
        top_draw(top);
    }
    ctl->shell.platform->full_screen(false);
    ctl->on_stall = NULL;
    ctl->shell.code = CTL_OK;
}

static void top_run_once(struct top *top)
{
    struct ctl *ctl = top->ctl;
    admin_sleep(&ctl->admin, TOP_FIRST_MS);
    ctl_reset(ctl);
    if (!top_sample_take(ctl, &top->sample)) {
        return;
    }
    top->width = ctl->output.width;
    bool has_titles = !ctl->output.json && !args_has(&ctl->args, FLAG_NO_HEADERS);
    if (has_titles) {
        buf_printf(&ctl->shell.out, "%.*s\n", TEXT_ARG(top->sample.summary));
    }
    for (enum top_table i = 0; i < TOP_TABLES; i++) {
        if (top->view == TOP_ALL || top->view == i) {
            buf_put(&ctl->shell.out, "\n", has_titles);
            top_put_table(top, i,
                          top->view == i || i == TOP_NODES ? output_count(&top->sample.tables[i])
                                                           : TOP_ONCE_ROWS);
        }
    }
}

/* Reads VIEW and --sort. Returns false, after reporting it, if one of them is wrong. */
static bool top_configure(struct top *top)
{
    const struct args *args = &top->ctl->args;
    const char *sort = args_value(args, FLAG_SORT);
    bool is_sorted = sort == NULL;
    for (enum top_table i = 0; i < TOP_TABLES && args->n_names > 0; i++) {
        bool is_named =
            word_match(text_of(TOP_VIEWS[i].word), text_of(args->names[0])) <= WORD_SYNONYM;
        top->view = is_named ? i : top->view;
    }
    for (enum top_table i = 0; i < TOP_TABLES; i++) {
        const struct column *columns = top_columns(i);
        const struct column *wanted =
            sort != NULL ? output_find_column(columns, text_of(sort)) : NULL;
        top->queries[i] = (struct output_query){
            .of = columns,
            .sort =
                wanted != NULL ? wanted : output_find_column(columns, text_of(TOP_VIEWS[i].sort)),
            .has_limit = true,
        };
        is_sorted = is_sorted || (wanted != NULL && (top->view == TOP_ALL || top->view == i));
    }
    if (args->n_names > 0 && top->view == TOP_ALL) {
        ctl_fail(top->ctl, CTL_USAGE, "there is no view '%s': nodes, topics, clients, groups",
                 args->names[0]);
    } else if (!is_sorted) {
        ctl_fail(top->ctl, CTL_USAGE, "there is no column '%s'; chronikctl top --once shows them",
                 sort);
    }
    return top->ctl->shell.code == CTL_OK;
}

void run_top(struct ctl *ctl)
{
    ctl->admin.node_wait_ms = 0; /* an unreachable node is a result here */
    const struct platform *platform = ctl->shell.platform;
    const char *terminal = platform->variable("TERM");
    struct top top = { .ctl = ctl, .view = TOP_ALL };
    bool is_live = platform->full_screen != NULL && platform->is_screen && platform->has_terminal &&
                   terminal != NULL && strcmp(terminal, "dumb") != 0 && !ctl->output.json &&
                   !args_has(&ctl->args, FLAG_ONCE);
    if (top_configure(&top) && top_sample_take(ctl, &top.sample)) {
        ctl->shell.errors = is_live ? &top.problem : NULL;
        (is_live ? top_run_screen : top_run_once)(&top);
        ctl->shell.errors = NULL;
    }
    top_sample_release(&top.sample);
    buf_release(&top.problem);
}
