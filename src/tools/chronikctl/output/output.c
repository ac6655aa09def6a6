/* Collects the rows of a command, and writes them as JSON, YAML or a table. JSON that is neither
 * sorted nor limited is written row by row, so that failures keep their place among the rows. */
#include "output.h"

#include <chronik/base/json.h>
#include <chronik/base/remedy.h>

void output_init(struct output *output, const struct column *columns, bool json,
                 struct arena *arena, struct buf *out)
{
    *output = (struct output){
        .columns = columns, .at = columns, .json = json, .arena = arena, .out = out
    };
}

void output_release(struct output *output)
{
    free(output->cells);
}

static size_t output_row_len(const struct output *output)
{
    size_t n = 0;
    while (output->columns[n].name != NULL) {
        n++;
    }
    return n;
}

size_t output_count(const struct output *output)
{
    return output->n_cells > 0 ? output->n_cells / output_row_len(output) : 0;
}

static const struct output_query *output_query(const struct output *output)
{
    static const struct output_query EVERYTHING;
    return output->query.of == output->columns ? &output->query : &EVERYTHING;
}

/* ---- adding values ----------------------------------------------------------------------------*/

static void output_add(struct output *output, struct text text, int64_t number)
{
    const struct output_query *query = output_query(output);
    output->cells =
        mem_grow(output->cells, &output->cells_cap, output->n_cells + 1, sizeof *output->cells);
    output->cells[output->n_cells++] =
        (struct output_cell){ text.len > 0        ? arena_text(output->arena, text)
                              : text.data != NULL ? text_of("")
                                                  : TEXT_NULL,
                              number };
    if ((++output->at)->name != NULL) {
        return;
    }
    size_t len = (size_t)(output->at - output->columns);
    output->at = output->columns;
    if (!output_passes(query, output->cells + output->n_cells - len)) {
        output->n_cells -= len;
    } else if (output->json && query->sort == NULL && !query->is_reversed && !query->has_limit) {
        output_flush(output);
    }
}

void output_text(struct output *output, struct text value)
{
    check(output->at->kind == COLUMN_KIND_TEXT || output->at->kind == COLUMN_KIND_LINES);
    output_add(output, value, -1);
}

void output_number(struct output *output, int64_t value)
{
    check(output->at->kind != COLUMN_KIND_TEXT && output->at->kind != COLUMN_KIND_IDS &&
          output->at->kind != COLUMN_KIND_LINES);
    output_add(output, TEXT_NULL, max_i64(value, -1));
}

void output_ids(struct output *output, const int32_t *ids, int32_t n)
{
    struct buf list = { 0 };
    check(output->at->kind == COLUMN_KIND_IDS);
    for (int32_t i = 0; i < n; i++) {
        buf_printf(&list, "%s%d", i > 0 ? "," : "", ids[i]);
    }
    output_add(output, text_part(n == 0 ? "" : (char *)list.data, list.len), -1);
    buf_release(&list);
}

void output_failure(struct output *output, const char *what, struct text name, const char *error,
                    struct text message)
{
    if (output->json && !output->yaml) {
        check(output->at == output->columns);
        struct json_writer w = { .out = output->out };
        json_begin_object(&w, NULL);
        json_put_text(&w, what, name);
        json_put_string(&w, "error", error);
        json_put_text(&w, "message", message);
        json_end_object(&w);
        json_end_line(&w);
    }
}

/* ---- writing them -----------------------------------------------------------------------------*/

/* JSON allows DEL and the C1 controls in strings, but terminals act on those characters. This
 * function escapes them in the valid UTF-8 from `at` on. */
static void output_escape_controls(struct buf *out, size_t at)
{
    while (at < out->len && out->data[at] != 0x7f && out->data[at] != 0xc2) {
        at++;
    }
    if (at == out->len) {
        return;
    }
    size_t len = out->len - at;
    uint8_t *rest = mem_dup(out->data + at, len);
    out->len = at;
    for (size_t i = 0; i < len; i++) {
        bool is_c1 = rest[i] == 0xc2 && rest[i + 1] < 0xa0;
        i += is_c1;
        if (is_c1 || rest[i] == 0x7f) {
            buf_printf(out, "\\u%04x", rest[i]);
        } else {
            buf_put_u8(out, rest[i]);
        }
    }
    free(rest);
}

static void output_put_value(struct json_writer *w, const struct column *column,
                             const struct output_cell *cell)
{
    size_t at = w->out->len;
    if (column->kind == COLUMN_KIND_LINES) {
        remedy_put_commands(w, NULL, cell->text);
    } else if (cell->text.data == NULL && cell->number < 0) {
        json_put_null(w, NULL);
    } else if (cell->text.data == NULL) {
        json_put_int(w, NULL, cell->number);
    } else if (column->kind == COLUMN_KIND_IDS) {
        json_begin_array(w, NULL);
        json_put_raw(w, NULL, cell->text);
        json_end_array(w);
    } else {
        json_put_text(w, NULL, cell->text);
    }
    output_escape_controls(w->out, at);
}

static void output_put_object(struct output *output, const struct output_view *view,
                              const struct output_cell *row)
{
    struct buf name = { 0 };
    struct json_writer w = { .out = output->out };
    json_begin_object(&w, NULL);
    for (size_t i = 0; i < view->n_columns; i++) {
        const struct column *column = view->columns[i];
        buf_clear(&name);
        column_put_json_name(column, &name);
        json_put_name(&w, text_part((char *)name.data, name.len));
        output_put_value(&w, column, &row[column - output->columns]);
    }
    json_end_object(&w);
    json_end_line(&w);
    buf_release(&name);
}

/* A JSON value is a YAML value, too. */
static void output_put_yaml(struct output *output, const struct output_view *view,
                            const struct output_cell *row)
{
    struct json_writer w = { .out = output->out };
    for (size_t i = 0; i < view->n_columns; i++) {
        const struct column *column = view->columns[i];
        buf_put(w.out, i == 0 ? "- " : "  ", 2);
        column_put_json_name(column, w.out);
        buf_put(w.out, ": ", 2);
        output_put_value(&w, column, &row[column - output->columns]);
        json_end_line(&w);
    }
}

void output_render(struct output *output)
{
    const struct output_query *query = output_query(output);
    struct output_view view = { .n_rows = output_count(output), .n_columns = query->n_shown };
    if (view.n_rows == 0) {
        return;
    }
    memcpy(view.columns, query->shown, sizeof view.columns);
    for (const struct column *c = output->columns; query->n_shown == 0 && c->name != NULL; c++) {
        if (!c->is_extra || output->json || (output->is_wide && c->kind != COLUMN_KIND_LINES)) {
            check(view.n_columns < OUTPUT_COLUMNS_MAX);
            view.columns[view.n_columns++] = c;
        }
    }
    const struct output_cell **rows = view.rows = mem_zalloc_array(view.n_rows, sizeof(void *));
    for (size_t i = 0, len = output_row_len(output); i < view.n_rows; i++) {
        rows[i] = output->cells + i * len;
    }
    output_sort(query, &view);
    size_t skip = min_u64(query->skip, view.n_rows);
    view.rows += skip;
    view.n_rows = min_u64(view.n_rows - skip, query->has_limit ? query->limit : SIZE_MAX);
    for (size_t i = 0; output->json && i < view.n_rows; i++) {
        (output->yaml ? output_put_yaml : output_put_object)(output, &view, view.rows[i]);
    }
    if (!output->json) {
        buf_put(output->out, "\n", output->has_table);
        output->has_table = false;
        output_put_table(output, &view);
    }
    free(rows);
}

void output_flush(struct output *output)
{
    output_render(output);
    output->n_cells = 0;
}

void output_change(struct output *output, const struct column *columns)
{
    check(output->at == output->columns);
    bool has_table = output->has_table || output->n_cells > 0;
    output_flush(output);
    output->has_table = has_table;
    output->columns = output->at = columns;
}
