/* --sort, --filter, --limit and --columns: the same for every command that lists. */
#include "output.h"

#include "tools/shell/units.h"
#include "tools/chronikctl/cli/words.h"

#include <fnmatch.h>
#include <stdio.h>

static bool query_is_numeric(const struct column *column)
{
    return column->kind != COLUMN_KIND_TEXT && column->kind != COLUMN_KIND_IDS &&
           column->kind != COLUMN_KIND_LINES;
}

/* ---- the flags --------------------------------------------------------------------------------*/

const struct column *output_find_column(const struct column *columns, struct text name)
{
    const struct column *found = NULL;
    size_t n_prefixes = 0;
    for (const struct column *c = columns; c->name != NULL; c++) {
        struct buf forms = { 0 };
        bool is_equal = false, is_prefix = false;
        buf_printf(&forms, "%s ", c->name);
        column_put_json_name(c, &forms);
        buf_put_u8(&forms, ' ');
        column_put_heading(c, &forms);
        for (struct text rest = text_part((char *)forms.data, forms.len); rest.len > 0;) {
            struct text form = text_cut(&rest, ' ');
            is_equal = is_equal || word_equal(form, name);
            is_prefix = is_prefix || (name.len > 0 && word_equal(text_head(form, name.len), name));
        }
        buf_release(&forms);
        if (is_equal) {
            return c;
        }
        found = is_prefix ? c : found;
        n_prefixes += is_prefix;
    }
    if (word_equal(name, text_of("name")) || word_equal(name, text_of("id"))) {
        return columns;
    }
    if (word_equal(name, text_of("status")) || word_equal(name, text_of("phase"))) {
        return output_find_column(columns, text_of("state"));
    }
    return n_prefixes == 1 ? found : NULL;
}

/* Of kubectl's ".metadata.name" and "NAME:.size" only the last part counts. */
static const struct column *query_column(const struct output *output, struct text typed,
                                         struct buf *why)
{
    const char *dot = typed.len > 0 ? memrchr(typed.data, '.', typed.len) : NULL;
    struct text name =
        dot != NULL ? text_part(dot + 1, typed.len - (size_t)(dot + 1 - typed.data)) : typed;
    const struct column *column = output_find_column(output->columns, text_trim(name));
    if (column == NULL) {
        buf_printf(why, "there is no column '%.*s'", TEXT_ARG(typed));
        for (const struct column *c = output->columns; c->name != NULL; c++) {
            buf_printf(why, "%s%s", c == output->columns ? ": " : ", ", c->name);
        }
    }
    return column;
}

/* Amounts are sorted from the largest, names and ids from the smallest. */
static bool query_is_descending(const struct output_query *query)
{
    const struct column *c = query->sort;
    bool is_id = c == query->of || strcmp(c->name, "partition") == 0 ||
                 strcmp(c->name, "leader") == 0 || strcmp(c->name, "node") == 0;
    return query_is_numeric(c) && !is_id;
}

/* "size", "-size", "size:asc", "size desc" */
static bool query_parse_sort(struct output *output, const char *typed, struct buf *why)
{
    struct output_query *query = &output->query;
    struct text direction = text_of(typed + (typed[0] == '-'));
    struct text name = text_cut(&direction, strchr(typed, ':') != NULL ? ':' : ' ');
    query->sort = query_column(output, name, why);
    if (query->sort != NULL && (typed[0] == '-' || direction.len > 0)) {
        bool is_descending = typed[0] == '-' || text_starts_with(direction, "desc");
        query->is_reversed ^= is_descending != query_is_descending(query);
    }
    return query->sort != NULL;
}

/* Alternatives, as in "partition=0|1", are matched as text. */
static bool query_compares_numbers(const struct output_filter *filter)
{
    return query_is_numeric(filter->column) && strchr(filter->pattern, '|') == NULL;
}

static bool query_parse_filter(struct output *output, const char *typed,
                               struct output_filter *filter, struct buf *why)
{
    size_t len = strcspn(typed, "=!<>");
    struct text op = text_part(typed + len, strspn(typed + len, "=!<>"));
    *filter = (struct output_filter){ .pattern = typed };
    if (op.len == 0) {
        return true;
    }
    bool is_not = op.data[0] == '!';
    struct text value = text_trim(text_of(op.data + op.len));
    filter->pattern = arena_printf(output->arena, "%.*s", TEXT_ARG(value)).data;
    filter->less = is_not || op.data[0] == '<';
    filter->greater = is_not || op.data[0] == '>';
    filter->equal = !is_not && op.data[op.len - 1] == '=';
    const struct column *c = filter->column = query_column(output, text_part(typed, len), why);
    if (c != NULL && query_compares_numbers(filter) && !text_to_i64(value, &filter->number) &&
        !(c->kind == COLUMN_KIND_BYTES && units_parse_bytes(value, &filter->number)) &&
        !(c->kind == COLUMN_KIND_TIME && units_parse_time(value, &filter->number))) {
        buf_printf(why, "--filter %s: %s is compared with a number, as in %s", typed, c->name,
                   c->kind == COLUMN_KIND_BYTES  ? "10G"
                   : c->kind == COLUMN_KIND_TIME ? "5m"
                                                 : "100");
        return false;
    }
    return c != NULL;
}

bool output_configure(struct output *output, const struct args *args, struct buf *why)
{
    struct output_query *query = &output->query;
    const char *sort = args_value(args, FLAG_SORT);
    bool ok = true;
    *query = (struct output_query){
        .of = output->columns,
        .is_reversed = args_has(args, FLAG_REVERSE),
        .filters = arena_zalloc_array(output->arena, args->n_flags, sizeof *query->filters),
        .has_limit = args_has(args, FLAG_LIMIT),
        .limit = (size_t)args_number(args, FLAG_LIMIT, 0),
    };
    output->is_wide = args_has(args, FLAG_WIDE);
    output->no_headers = args_has(args, FLAG_NO_HEADERS);
    output->width = output->is_wide ? 0 : output->width;
    output->may_abridge = true;
    for (size_t i = 0; ok && i < args->n_flags; i++) {
        ok = args->flags[i].key != FLAG_FILTER ||
             query_parse_filter(output, args->flags[i].value, &query->filters[query->n_filters++],
                                why);
    }
    for (struct text rest = text_of(args_value(args, FLAG_COLUMNS));
         ok && rest.len > 0 && query->n_shown < OUTPUT_COLUMNS_MAX;) {
        query->shown[query->n_shown] = query_column(output, text_cut(&rest, ','), why);
        ok = query->shown[query->n_shown++] != NULL;
    }
    if (args_has(args, FLAG_QUIET)) {
        query->shown[0] = output->columns;
        query->n_shown = 1;
    }
    return ok && (sort == NULL || query_parse_sort(output, sort, why));
}

/* ---- filtering --------------------------------------------------------------------------------*/

/* A list such as "1,2,3" matches if one of its items does. "a|b" are alternatives. */
static bool query_matches(const char *pattern, struct text text)
{
    char *copy = text_dup(text.data != NULL ? text : text_of("")), *state;
    char *any = mem_sprintf("@(%s)", pattern);
    bool matches = fnmatch(pattern, copy, FNM_CASEFOLD) == 0;
    for (char *item = strtok_r(copy, ",", &state); item != NULL && !matches;
         item = strtok_r(NULL, ",", &state)) {
        matches = fnmatch(pattern, item, FNM_CASEFOLD) == 0 ||
                  fnmatch(any, item, FNM_CASEFOLD | FNM_EXTMATCH) == 0;
    }
    free(any);
    free(copy);
    return matches;
}

static bool query_contains(const struct output_query *query, const struct output_cell *row,
                           const char *wanted)
{
    char *pattern = mem_sprintf("*%s*", wanted);
    bool contains = false;
    for (size_t i = 0; query->of[i].name != NULL && !contains; i++) {
        contains = row[i].text.len > 0 && query_matches(pattern, row[i].text);
    }
    free(pattern);
    return contains;
}

bool output_passes(const struct output_query *query, const struct output_cell *row)
{
    bool passes = true;
    for (size_t i = 0; passes && i < query->n_filters; i++) {
        const struct output_filter *f = &query->filters[i];
        if (f->column == NULL) {
            passes = query_contains(query, row, f->pattern);
            continue;
        }
        const struct output_cell *cell = &row[f->column - query->of];
        bool is_numeric = query_compares_numbers(f);
        char digits[24];
        struct text text = cell->text;
        if (!is_numeric && cell->number >= 0) {
            text = text_part(
                digits, (size_t)snprintf(digits, sizeof digits, "%lld", (long long)cell->number));
        }
        int order = is_numeric ? (cell->number > f->number) - (cell->number < f->number)
                    : query_matches(f->pattern, text) ? 0
                                                      : text_compare(text, text_of(f->pattern)) | 1;
        passes = !(is_numeric && cell->number < 0) && (order < 0   ? f->less
                                                       : order > 0 ? f->greater
                                                                   : f->equal);
    }
    return passes;
}

/* ---- sorting ----------------------------------------------------------------------------------*/

/* Rows with equal keys keep the command's order. */
static int query_compare(const void *a, const void *b, void *arg)
{
    const struct output_query *query = arg;
    const struct output_cell *first = *(const struct output_cell *const *)a;
    const struct output_cell *second = *(const struct output_cell *const *)b;
    int order = (first > second) - (first < second);
    if (query->sort == NULL) {
        return -order;
    }
    const struct output_cell *x = first + (query->sort - query->of);
    const struct output_cell *y = second + (query->sort - query->of);
    int by_key = query_is_numeric(query->sort) ? (x->number > y->number) - (x->number < y->number)
                                               : text_compare(x->text, y->text);
    return by_key == 0                                        ? order
           : query_is_descending(query) != query->is_reversed ? -by_key
                                                              : by_key;
}

void output_sort(const struct output_query *query, struct output_view *view)
{
    struct output_query copy = *query;
    if (query->sort != NULL || query->is_reversed) {
        qsort_r(view->rows, view->n_rows, sizeof(void *), query_compare, &copy);
    }
}
