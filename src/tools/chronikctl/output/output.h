/* The output of a command: an aligned table, or one JSON object per line.
 *
 * Values are added from the first column to the last, and the last one ends the row. A value of
 * another kind than its column is a bug. */
#ifndef CHRONIK_TOOLS_CHRONIKCTL_OUTPUT_OUTPUT_H
#define CHRONIK_TOOLS_CHRONIKCTL_OUTPUT_OUTPUT_H

#include "tools/chronikctl/cli/args.h"

enum { OUTPUT_COLUMNS_MAX = 24 };

struct output_cell {
    struct text text; /* of TEXT, IDS and LINES; null: unknown */
    int64_t number;   /* of the other kinds; -1: unknown */
};

struct output_filter {
    const struct column *column; /* NULL: any text that contains `pattern` */
    bool less, equal, greater;   /* the comparisons that pass */
    const char *pattern;
    int64_t number; /* `pattern` as a value of the column */
};

/* Which rows and columns of a table are shown, and in which order. Zeroed: all, as they come. */
struct output_query {
    const struct column *of;   /* the table that it applies to */
    const struct column *sort; /* NULL: the command's order */
    bool is_reversed;
    struct output_filter *filters;
    size_t n_filters;
    size_t skip, limit; /* rows; `limit` counts if `has_limit` */
    bool has_limit;
    const struct column *shown[OUTPUT_COLUMNS_MAX];
    size_t n_shown; /* 0: the default columns */
};

struct output {
    const struct column *columns, *at; /* `at` gets the next value */
    struct buf *out;
    struct arena *arena;
    struct output_cell *cells; /* row by row, until output_flush() */
    size_t n_cells, cells_cap;
    struct output_query query;
    bool json, yaml; /* YAML is a layout of the JSON fields: both are set */
    bool no_headers;
    bool is_wide;     /* with the extra columns */
    size_t width;     /* of the terminal; 0: no limit */
    bool may_abridge; /* to fit, cells may be shortened and columns left out */
    bool is_abridged; /* columns were left out */
    bool single_line; /* the last column is shortened instead of wrapped */
    bool has_colour;  /* for headings, and for a column named "state" */
    bool has_table;   /* a table was printed before the next one */
};

/* Rows go to `out`; their texts are copied into `arena`. */
void output_init(struct output *output, const struct column *columns, bool json,
                 struct arena *arena, struct buf *out);
void output_release(struct output *output);

void output_text(struct output *output, struct text value);            /* null: none */
void output_number(struct output *output, int64_t value);              /* -1: unknown */
void output_ids(struct output *output, const int32_t *ids, int32_t n); /* n -1: unknown */

/* In JSON, an object with the error in place of a row. In a table it adds nothing: the failure is
 * on standard error. */
void output_failure(struct output *output, const char *what, struct text name, const char *error,
                    struct text message);

/* Writes the rows so far, and begins a table with other columns. */
void output_change(struct output *output, const struct column *columns);

/* Writes the rows so far as the query says. output_flush() then drops them. */
void output_render(struct output *output);
void output_flush(struct output *output);

/* The number of complete rows that have not been flushed. */
size_t output_count(const struct output *output);

/* ---- output_table.c ---------------------------------------------------------------------------*/

/* A selection of the cells: `rows` point to the first cell of each row. */
struct output_view {
    const struct output_cell **rows;
    size_t n_rows;
    const struct column *columns[OUTPUT_COLUMNS_MAX];
    size_t n_columns;
};

/* Writes an aligned table that fits `output->width`. */
void output_put_table(struct output *output, const struct output_view *view);

/* Appends the text in the colour of a state such as "bad" or "offline", if colours are on. */
void output_put_state(const struct output *output, struct text state, struct text text,
                      struct buf *out);

/* ---- output_query.c ---------------------------------------------------------------------------*/

/* Sets the query and the format from the flags of lists. Returns false, with the reason in `why`,
 * if a flag names no column or cannot be parsed. */
bool output_configure(struct output *output, const struct args *args, struct buf *why);

/* Finds a column by name, heading, JSON field or unique prefix; NULL if there is none. */
const struct column *output_find_column(const struct column *columns, struct text name);

bool output_passes(const struct output_query *query, const struct output_cell *row);
void output_sort(const struct output_query *query, struct output_view *view);

#endif
