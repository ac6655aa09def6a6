/* Lays out rows as a table for the terminal. Control characters are replaced, so that a name from
 * the cluster cannot send escape sequences.
 *
 * If the table is too wide, sentences in its last column are wrapped. A list then has its long
 * cells shortened in the middle, and loses its empty and its last columns. Other tables show
 * passwords or what is about to be deleted, and lose nothing: a long name gets a line of its own,
 * and as a last resort so does every cell. */
#include "output.h"

#include "tools/shell/units.h"

enum {
    TABLE_GAP = 2,
    TABLE_FIRST_MIN = 22, /* characters, of a shortened first column */
    TABLE_OTHER_MIN = 12,
    TABLE_WRAPPED_MIN = 16,
    TABLE_WORD_MAX = 48, /* the terminal breaks a longer word */
};

/* ECMA-48. No meaning is in the colour alone. */
#define TABLE_BOLD   "\033[1m"
#define TABLE_RED    "\033[31m"
#define TABLE_GREEN  "\033[32m"
#define TABLE_YELLOW "\033[33m"
#define TABLE_NORMAL "\033[0m"

static const struct {
    const char *prefix, *colour;
} TABLE_STATES[] = {
    { "ok", TABLE_GREEN },           { "online", TABLE_GREEN },    { "note", TABLE_YELLOW },
    { "catching up", TABLE_YELLOW }, { "draining", TABLE_YELLOW }, { "cordoned", TABLE_YELLOW },
    { "reassigned", TABLE_YELLOW },  { "bad", TABLE_RED },         { "offline", TABLE_RED },
    { "unreachable", TABLE_RED },    { "disk failed", TABLE_RED }, { "no leader", TABLE_RED },
    { "node ", TABLE_RED },
};

struct table_column {
    const struct column *column;
    size_t width, heading_width, longest_word;
    bool is_empty, has_sentences;
};

struct table {
    struct output *output;
    struct table_column columns[OUTPUT_COLUMNS_MAX];
    size_t n;
    bool wraps;      /* the last column */
    struct buf cell; /* of table_cell() */
};

void output_put_state(const struct output *output, struct text state, struct text text,
                      struct buf *out)
{
    size_t i = 0;
    while (i < countof(TABLE_STATES) && !text_starts_with(state, TABLE_STATES[i].prefix)) {
        i++;
    }
    if (output->has_colour && i < countof(TABLE_STATES)) {
        buf_printf(out, "%s%.*s" TABLE_NORMAL, TABLE_STATES[i].colour, TEXT_ARG(text));
    } else {
        buf_put(out, text.data, text.len);
    }
}

/* The text of a cell, or the heading if `row` is NULL; valid until the next call. */
static struct text table_cell(struct table *t, const struct column *column,
                              const struct output_cell *row)
{
    const struct output_cell *cell = row != NULL ? &row[column - t->output->columns] : NULL;
    buf_clear(&t->cell);
    if (cell == NULL) {
        column_put_heading(column, &t->cell);
    } else if (cell->text.len > 0) {
        buf_put(&t->cell, cell->text.data, cell->text.len);
        text_hide_controls(t->cell.data, t->cell.len, "");
    } else if (cell->number < 0) {
        buf_put_u8(&t->cell, '-');
    } else if (column->kind == COLUMN_KIND_BYTES) {
        units_put_bytes(cell->number, &t->cell);
    } else if (column->kind == COLUMN_KIND_TIME) {
        units_put_time(cell->number, &t->cell);
    } else {
        buf_printf(&t->cell, "%lld", (long long)cell->number);
    }
    return text_part((char *)t->cell.data, t->cell.len);
}

static bool table_is_text(const struct column *column)
{
    return column->kind == COLUMN_KIND_TEXT || column->kind == COLUMN_KIND_IDS ||
           column->kind == COLUMN_KIND_LINES;
}

/* ---- widths -----------------------------------------------------------------------------------*/

static void table_measure(struct table *t, const struct output_view *view)
{
    for (t->n = 0; t->n < view->n_columns; t->n++) {
        struct table_column *c = &t->columns[t->n];
        *c = (struct table_column){ .column = view->columns[t->n], .is_empty = true };
        c->width = c->heading_width = table_cell(t, c->column, NULL).len;
        for (size_t i = 0; i < view->n_rows; i++) {
            struct text cell = table_cell(t, c->column, view->rows[i]);
            c->width = max_u64(c->width, text_width(cell));
            c->is_empty = c->is_empty && text_is(cell, "-");
            c->has_sentences = c->has_sentences || memchr(cell.data, ' ', cell.len) != NULL;
            while (t->n + 1 == view->n_columns && cell.len > 0) {
                c->longest_word = max_u64(c->longest_word, text_width(text_cut(&cell, ' ')));
            }
        }
    }
}

/* The least width of a column: wrapped, or also shortened. */
static size_t table_least(const struct table *t, size_t i, bool may_shorten)
{
    const struct table_column *c = &t->columns[i];
    size_t least = t->wraps && i == t->n - 1
                       ? max_u64(TABLE_WRAPPED_MIN, min_u64(c->longest_word, TABLE_WORD_MAX))
                   : may_shorten && table_is_text(c->column)
                       ? (i == 0 ? TABLE_FIRST_MIN : TABLE_OTHER_MIN)
                       : c->width;
    return min_u64(c->width, max_u64(least, c->heading_width));
}

static size_t table_width(const struct table *t, bool may_shorten)
{
    size_t sum = TABLE_GAP * (t->n - 1);
    for (size_t i = 0; i < t->n; i++) {
        sum += table_least(t, i, may_shorten);
    }
    return sum;
}

static void table_abridge(struct table *t)
{
    size_t width = t->output->width;
    while (t->n > 2 && table_width(t, true) > width) {
        size_t drop = t->n - 1;
        while (drop > 0 && !t->columns[drop].is_empty) {
            drop--;
        }
        t->output->is_abridged = t->output->is_abridged || drop == 0;
        drop = drop > 0 ? drop : t->n - 1;
        t->wraps = t->wraps && drop < t->n - 1;
        t->n--;
        memmove(&t->columns[drop], &t->columns[drop + 1], (t->n - drop) * sizeof *t->columns);
    }
    for (size_t sum = table_width(t, false); sum > width; sum--) {
        struct table_column *widest = NULL;
        for (size_t i = 0; i < t->n - t->wraps; i++) {
            struct table_column *c = &t->columns[i];
            if (c->width > table_least(t, i, true) &&
                (widest == NULL || c->width >= widest->width)) {
                widest = c;
            }
        }
        if (widest == NULL) {
            break;
        }
        widest->width--;
    }
}

/* Returns false if the columns do not fit the width. */
static bool table_fit(struct table *t)
{
    const struct output *output = t->output;
    const struct table_column *last = &t->columns[t->n - 1];
    struct table_column *first = t->columns;
    t->wraps = last->column->kind == COLUMN_KIND_TEXT && !output->single_line &&
               (last->has_sentences || !output->may_abridge);
    size_t needed = table_width(t, false);
    if (output->width == 0 || t->n == 1 || needed <= output->width) {
        return true;
    }
    if (output->may_abridge) {
        table_abridge(t);
        return true;
    }
    size_t excess = needed - output->width;
    bool fits = table_is_text(first->column) && !last->has_sentences &&
                first->width >= TABLE_OTHER_MIN + excess;
    first->width -= fits ? excess : 0;
    return fits;
}

/* ---- lines ------------------------------------------------------------------------------------*/

/* Shortens in the middle, since names differ at either end. */
static void table_put_shortened(struct text text, size_t width, struct buf *out)
{
    size_t head = (width - 1) / 2, tail_from = text_width(text) - (width - 1 - head), n = 0;
    for (size_t i = 0; i < text.len; i++) {
        bool begins = ((unsigned char)text.data[i] & 0xc0) != 0x80;
        n += begins;
        if (n <= head || n > tail_from) {
            buf_put_u8(out, (uint8_t)text.data[i]);
        } else if (begins && n == head + 1) {
            buf_printf(out, "…");
        }
    }
}

static void table_put_line(struct table *t, const struct output_cell *row)
{
    const struct output *output = t->output;
    size_t at = 0, padding = 0; /* spaces are written only in front of a further cell */
    for (size_t i = 0; i < t->n; i++) {
        const struct table_column *c = &t->columns[i];
        struct text cell = table_cell(t, c->column, row);
        size_t len = text_width(cell), gap = c->width - min_u64(len, c->width);
        bool is_right = !table_is_text(c->column) && t->n > 1;
        buf_printf(output->out, "%*s", (int)(padding + (is_right ? gap : 0)), "");
        padding = TABLE_GAP + (is_right ? 0 : gap);
        if (t->wraps && i == t->n - 1 && output->width > 0 && at + len > output->width) {
            put_wrapped(cell, at, output->width, output->out);
            return;
        }
        if (len <= c->width) {
            output_put_state(output, strcmp(c->column->name, "state") == 0 ? cell : TEXT_NULL, cell,
                             output->out);
        } else if (output->may_abridge) {
            table_put_shortened(cell, c->width, output->out);
        } else {
            buf_printf(output->out, "%.*s\n%*s", TEXT_ARG(cell), (int)(at + c->width), "");
        }
        at += c->width + TABLE_GAP;
    }
    buf_put_u8(output->out, '\n');
}

/* A line for each cell, after its heading. */
static void table_put_card(struct table *t, const struct output_cell *row)
{
    size_t widest = 0;
    for (size_t i = 0; i < t->n; i++) {
        widest = max_u64(widest, t->columns[i].heading_width);
    }
    for (size_t i = 0; i < t->n; i++) {
        struct text heading = table_cell(t, t->columns[i].column, NULL);
        buf_printf(t->output->out, "%-*.*s", (int)widest + TABLE_GAP, TEXT_ARG(heading));
        put_wrapped(table_cell(t, t->columns[i].column, row), widest + TABLE_GAP, t->output->width,
                    t->output->out);
    }
}

void output_put_table(struct output *output, const struct output_view *view)
{
    struct table t = { .output = output };
    check(view->n_columns > 0);
    table_measure(&t, view);
    bool fits = table_fit(&t);
    if (fits && t.n > 1 && !output->no_headers) {
        buf_printf(output->out, "%s", output->has_colour ? TABLE_BOLD : "");
        table_put_line(&t, NULL);
        output->out->len--; /* a pager resets colours at the end of each line */
        buf_printf(output->out, "%s\n", output->has_colour ? TABLE_NORMAL : "");
    }
    for (size_t i = 0; i < view->n_rows; i++) {
        buf_put(output->out, "\n", !fits && i > 0);
        (fits ? table_put_line : table_put_card)(&t, view->rows[i]);
    }
    buf_release(&t.cell);
}
