/* Converts between YAML and the tree of registry/json_tree.h, with libyaml.
 *
 * A scalar keeps its spelling in `text`, whatever its type, so `no` and `007` remain usable as
 * names. Aliases and merge keys are resolved. A member has the line of its key. */
#ifndef CHRONIK_TOOLS_CHRONIKCTL_COMMANDS_RESOURCES_YAML_TREE_H
#define CHRONIK_TOOLS_CHRONIKCTL_COMMANDS_RESOURCES_YAML_TREE_H

#include <chronik/registry/json_tree.h>

/* These limits apply to a file with its aliases expanded. */
enum {
    YAML_TREE_MIB = 64,
    YAML_TREE_NODES_MAX = 2000000,
    YAML_TREE_DEPTH_MAX = 32,
    YAML_TREE_KEYS_MAX = 1000, /* of one mapping */
};

struct yaml_problem {
    uint32_t line;
    struct text message;
};

/* Parses UTF-8, and returns an array of the documents. Returns NULL after filling `problem`. */
const struct json_node *yaml_tree_parse(struct arena *arena, struct text text,
                                        struct yaml_problem *problem);

/* Appends the tree, whose strings must be UTF-8, as one document. */
void yaml_tree_put(const struct json_node *tree, struct buf *out);

#endif
