/* The YAML of resource files.
 *
 * Parsing never crashes, and a refusal has a message. Whatever is accepted can be written, and
 * reads back as the same tree. So does the input as a name and a value, as in an export. */
#include "tools/chronikctl/commands/resources/yaml_tree.h"

#include <chronik/base/encoding.h>

enum { FUZZ_WRITTEN_MAX = 1 << 17 }; /* bytes and nodes, which aliases multiply */

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static size_t fuzz_size(const struct json_node *node)
{
    size_t size = 1 + node->name.len + node->text.len;
    for (size_t i = 0; i < node->n; i++) {
        size += fuzz_size(&node->items[i]);
    }
    return size;
}

static void fuzz_compare(const struct json_node *a, const struct json_node *b)
{
    check(a->n == b->n && text_equal(a->text, b->text));
    check(a->type == b->type || (a->type == NODE_NULL && a->text.len == 0)); /* no export has it */
    for (size_t i = 0; i < a->n; i++) {
        check(a->type == NODE_ARRAY || text_equal(a->items[i].name, b->items[i].name));
        fuzz_compare(&a->items[i], &b->items[i]);
    }
}

static void fuzz_round_trip(struct arena *arena, const struct json_node *tree)
{
    struct yaml_problem problem;
    struct buf out = { 0 };
    yaml_tree_put(tree, &out);
    const struct json_node *again =
        yaml_tree_parse(arena, text_part((char *)out.data, out.len), &problem);
    check(again != NULL && again->n == 1);
    fuzz_compare(tree, again->items);
    buf_release(&out);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct text text = text_part((const char *)data, size);
    struct arena arena = { 0 };
    struct yaml_problem problem;
    if (size == 0 || !text_is_utf8(text)) {
        return 0;
    }
    const struct json_node *documents = yaml_tree_parse(&arena, text, &problem);
    check(documents != NULL || (problem.line > 0 && problem.message.len > 0));
    if (documents != NULL && documents->n > 0 && documents->items->type >= NODE_ARRAY &&
        fuzz_size(documents->items) <= FUZZ_WRITTEN_MAX) {
        fuzz_round_trip(&arena, documents->items);
    }
    struct json_node member = { .type = NODE_STRING, .name = text, .text = text };
    fuzz_round_trip(&arena, &(struct json_node){ .type = NODE_OBJECT, .items = &member, .n = 1 });
    arena_release(&arena);
    return 0;
}
