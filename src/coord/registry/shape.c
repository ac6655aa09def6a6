/* Reading, merging and digesting JSON by its shape. Recursion follows the tables, not the input. */
#include "shape.h"

/* ---- documents --------------------------------------------------------------------------------*/

/* Returns an empty array or object with room for `cap` items. */
static struct json_node doc_new(struct arena *arena, enum node_type type, size_t cap)
{
    return (struct json_node){
        .type = type,
        .items = arena_alloc_array(arena, cap, sizeof(struct json_node)),
    };
}

struct text doc_print(struct arena *arena, const struct json_node *node)
{
    struct buf out = { 0 };
    struct json_writer w = { .out = &out };
    if (node == NULL) {
        return TEXT_NULL;
    }
    json_tree_put(&w, NULL, node);
    struct text printed = arena_text(arena, text_part((char *)out.data, out.len));
    buf_release(&out);
    return printed;
}

const struct json_node *doc_parse(struct arena *arena, struct text printed)
{
    struct arena own = { 0 }; /* what `arena` holds already does not count against the limit */
    struct format_work work;
    if (printed.data == NULL) {
        return NULL;
    }
    format_work_init(&work, &own);
    const struct json_node *node = json_tree_parse(&work, printed, false);
    check(node != NULL);
    arena_take(arena, &own);
    return node;
}

int32_t doc_int(const struct json_node *node, const char *name, int32_t fallback)
{
    const struct json_node *field = json_tree_get(node, name);
    int64_t n;
    return field != NULL && text_to_i64(field->text, &n) && n == (int32_t)n ? (int32_t)n : fallback;
}

bool doc_bool(const struct json_node *node, const char *name, bool fallback)
{
    const struct json_node *field = json_tree_get(node, name);
    return field != NULL ? text_is(field->text, "true") : fallback;
}

const struct json_node *doc_list(const struct json_node *node, const char *name)
{
    static const struct json_node EMPTY = { .type = NODE_ARRAY };
    const struct json_node *field = json_tree_get(node, name);
    return field != NULL ? field : &EMPTY;
}

const struct json_node *doc_string(struct arena *arena, struct text string)
{
    const struct json_node node = { .type = NODE_STRING, .text = string };
    return string.data != NULL ? arena_dup(arena, &node, sizeof node) : NULL;
}

const struct json_node *doc_with(struct arena *arena, const struct json_node *object,
                                 const char *name, const struct json_node *value)
{
    size_t n = object != NULL ? object->n : 0;
    struct json_node copy = doc_new(arena, NODE_OBJECT, n + 1);
    for (size_t i = 0; i <= n; i++) {
        if (i < n && !text_is(object->items[i].name, name)) {
            copy.items[copy.n++] = object->items[i];
        } else if (value != NULL) {
            copy.items[copy.n] = *value;
            copy.items[copy.n++].name = text_of(name);
            value = NULL;
        }
    }
    return arena_dup(arena, &copy, sizeof copy);
}

static int doc_compare_strings(const void *a, const void *b)
{
    return text_compare(((const struct json_node *)a)->text, ((const struct json_node *)b)->text);
}

bool doc_set_has(const struct json_node *set, struct text string)
{
    const struct json_node key = { .text = string };
    return set->n > 0 && bsearch(&key, set->items, set->n, sizeof key, doc_compare_strings) != NULL;
}

void doc_set_sort(struct json_node *set)
{
    size_t n = 0;
    qsort(set->items, set->n, sizeof *set->items, doc_compare_strings);
    for (size_t i = 0; i < set->n; i++) {
        if (n == 0 || !text_equal(set->items[n - 1].text, set->items[i].text)) {
            set->items[n++] = set->items[i];
        }
    }
    set->n = n;
}

struct json_node doc_list_without(struct arena *arena, const struct json_node *list,
                                  const struct json_node *names)
{
    struct json_node kept = doc_new(arena, NODE_ARRAY, list->n);
    for (size_t i = 0; i < list->n; i++) {
        if (!doc_set_has(names, json_tree_string(&list->items[i], "name"))) {
            kept.items[kept.n++] = list->items[i];
        }
    }
    return kept;
}

/* ---- reading ----------------------------------------------------------------------------------*/

static const struct {
    enum node_type type;
    const char *description;
} SHAPE_KINDS[] = {
    [SHAPE_STRING] = { NODE_STRING, "a string" },
    [SHAPE_INT] = { NODE_NUMBER, "an integer of 32 bits" },
    [SHAPE_BOOL] = { NODE_BOOL, "true or false" },
    [SHAPE_SET] = { NODE_ARRAY, "an array" },
    [SHAPE_MAP] = { NODE_OBJECT, "an object" },
    [SHAPE_LIST] = { NODE_ARRAY, "an array" },
    [SHAPE_STRUCT] = { NODE_OBJECT, "an object" },
};

static bool shape_is_collection(const struct shape *shape)
{
    return shape->kind == SHAPE_SET || shape->kind == SHAPE_MAP || shape->kind == SHAPE_LIST;
}

static size_t shape_count(const struct shape *fields)
{
    size_t n = 0;
    while (fields[n].name != NULL) {
        n++;
    }
    return n;
}

static bool shape_convert(struct format_work *work, const struct shape *shape,
                          struct json_node *node);

static bool shape_convert_struct(struct format_work *work, const struct shape *fields,
                                 struct json_node *node)
{
    struct json_node out = doc_new(work->arena, NODE_OBJECT, shape_count(fields));
    for (const struct shape *field = fields; field->name != NULL; field++) {
        const struct json_node *given = json_tree_get(node, field->name);
        struct json_node value = { .type = NODE_STRING, .text = text_of(field->fallback) };
        if (given != NULL && given->type != NODE_NULL) {
            value = *given;
        } else if (field->fallback == NULL) {
            continue;
        }
        if (!shape_convert(work, field, &value)) {
            return false;
        }
        value.name = text_of(field->name);
        if (value.n > 0 || !shape_is_collection(field)) {
            out.items[out.n++] = value;
        }
    }
    *node = out;
    return format_spend(work, shape_count(fields));
}

static bool shape_convert_collection(struct format_work *work, const struct shape *shape,
                                     struct json_node *node)
{
    struct json_node out = doc_new(work->arena, node->type, node->n);
    struct shape item = { .name = shape->name, .kind = SHAPE_STRING, .of = shape->of };
    if (shape->kind != SHAPE_SET) {
        item.kind = shape->kind == SHAPE_MAP ? shape->of->kind : SHAPE_STRUCT;
    }
    for (; out.n < node->n; out.n++) {
        out.items[out.n] = node->items[out.n];
        if (!shape_convert(work, &item, &out.items[out.n])) {
            return false;
        }
        out.items[out.n].name = node->items[out.n].name;
    }
    if (shape->kind == SHAPE_SET) {
        doc_set_sort(&out);
    }
    *node = shape->kind == SHAPE_MAP ? json_tree_sorted(work->arena, &out) : out;
    return true;
}

/* Replaces the node with its canonical form. */
static bool shape_convert(struct format_work *work, const struct shape *shape,
                          struct json_node *node)
{
    bool is_scalar = node->type != NODE_NULL && node->type < NODE_ARRAY;
    bool fits = node->type == SHAPE_KINDS[shape->kind].type;
    int64_t n = 0;
    if (shape->kind == SHAPE_STRING) {
        fits = is_scalar;
    } else if (shape->kind == SHAPE_BOOL) {
        fits = text_is(node->text, "true") || text_is(node->text, "false");
    } else if (shape->kind == SHAPE_INT) {
        fits = is_scalar && text_to_i64(node->text, &n) && n == (int32_t)n;
        node->text = arena_printf(work->arena, "%d", (int32_t)n);
    }
    if (!fits) {
        return format_fail(work, "line %u: %s: expected %s", node->line, shape->name,
                           SHAPE_KINDS[shape->kind].description);
    }
    node->type = SHAPE_KINDS[shape->kind].type;
    if (shape->kind == SHAPE_STRUCT) {
        return shape_convert_struct(work, shape->of, node);
    }
    return is_scalar || shape_convert_collection(work, shape, node);
}

const struct json_node *shape_read(struct format_work *work, const struct shape *fields,
                                   const struct json_node *node)
{
    const struct shape whole = { .name = "the document", .kind = SHAPE_STRUCT, .of = fields };
    struct json_node *copy = arena_dup(work->arena, node, sizeof *node);
    return shape_convert(work, &whole, copy) ? copy : NULL;
}

/* ---- merging and digesting --------------------------------------------------------------------*/

static struct json_node shape_merge_collections(struct arena *arena, enum shape_kind kind,
                                                struct json_node lower,
                                                const struct json_node *upper)
{
    if (kind == SHAPE_LIST) {
        struct json_node names = doc_new(arena, NODE_ARRAY, upper->n);
        for (; names.n < upper->n; names.n++) {
            names.items[names.n].text = json_tree_string(&upper->items[names.n], "name");
        }
        doc_set_sort(&names);
        lower = doc_list_without(arena, &lower, &names);
    }
    struct json_node both = doc_new(arena, upper->type, lower.n + upper->n);
    both.name = upper->name;
    for (; both.n < lower.n + upper->n; both.n++) {
        both.items[both.n] =
            both.n < lower.n ? lower.items[both.n] : upper->items[both.n - lower.n];
    }
    if (kind == SHAPE_SET) {
        doc_set_sort(&both);
    }
    return kind == SHAPE_MAP ? json_tree_sorted(arena, &both) : both;
}

const struct json_node *shape_merge(struct arena *arena, const struct shape *fields,
                                    const struct json_node *lower, const struct json_node *upper)
{
    if (lower == NULL || upper == NULL) {
        return lower != NULL ? lower : upper;
    }
    struct json_node out = doc_new(arena, NODE_OBJECT, shape_count(fields));
    for (const struct shape *field = fields; field->name != NULL; field++) {
        const struct json_node *low = json_tree_get(lower, field->name);
        const struct json_node *high = json_tree_get(upper, field->name);
        if (low != NULL && high != NULL && shape_is_collection(field)) {
            out.items[out.n++] = shape_merge_collections(arena, field->kind, *low, high);
        } else if (high != NULL) {
            out.items[out.n++] = *high;
        } else if (low != NULL) {
            out.items[out.n++] = *low;
        }
    }
    return arena_dup(arena, &out, sizeof out);
}

/* Appends a string, or the names and strings of a map or a set. */
static void shape_digest_strings(const struct json_node *node, struct buf *out)
{
    if (node->type == NODE_STRING) {
        buf_put(out, node->text.data, node->text.len);
    }
    for (size_t i = 0; i < node->n; i++) {
        buf_put(out, node->items[i].name.data, node->items[i].name.len);
        shape_digest_strings(&node->items[i], out);
    }
}

void shape_digest(const struct shape *fields, const struct json_node *node, struct buf *out)
{
    for (const struct shape *field = fields; field->name != NULL; field++) {
        const struct json_node *value = json_tree_get(node, field->name);
        if (value == NULL) {
            continue;
        }
        if (field->kind == SHAPE_INT) {
            buf_put_be32(out, (uint32_t)doc_int(node, field->name, 0));
        } else if (field->kind == SHAPE_BOOL && text_is(value->text, "true")) {
            buf_put_u8(out, 1);
        } else if (field->kind == SHAPE_STRUCT) {
            buf_put_u8(out, 1);
            shape_digest(field->of, value, out);
        } else if (field->kind == SHAPE_LIST) {
            for (size_t i = 0; i < value->n; i++) {
                shape_digest(field->of, &value->items[i], out);
            }
        } else {
            shape_digest_strings(value, out);
        }
    }
}
