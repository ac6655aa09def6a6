/* The shapes of the registry's JSON documents, as tables, and what follows from a shape: a
 * canonical form, a merge and a digest. All functions are pure; a NULL node is an absent value.
 *
 * In canonical form a struct has its known fields in the table's order, without nulls and empty
 * collections, and maps and sets are sorted. So equal values print as equal texts. */
#ifndef CHRONIK_COORD_REGISTRY_SHAPE_H
#define CHRONIK_COORD_REGISTRY_SHAPE_H

#include <chronik/registry/json_tree.h>

enum shape_kind {
    SHAPE_STRING,
    SHAPE_INT, /* of 32 bits */
    SHAPE_BOOL,
    SHAPE_SET,    /* of strings */
    SHAPE_MAP,    /* `of` is the shape of its values */
    SHAPE_LIST,   /* of structs; `of` lists their fields */
    SHAPE_STRUCT, /* `of` lists its fields; the last has no name */
};

struct shape {
    const char *name;
    enum shape_kind kind;
    const struct shape *of;
    const char *fallback; /* the value of a field that is absent */
};

/* Returns the canonical form of a struct with those fields, or NULL with the work's error. As in
 * Confluent's registry, scalars are converted, and unknown fields ignored. */
const struct json_node *shape_read(struct format_work *work, const struct shape *fields,
                                   const struct json_node *node);

/* Merges two canonical structs. `upper` wins: for each scalar, each key of a map, and each name in
 * a list. Sets are united. */
const struct json_node *shape_merge(struct arena *arena, const struct shape *fields,
                                    const struct json_node *lower, const struct json_node *upper);

/* Appends the bytes that a canonical struct contributes to a schema's guid. */
void shape_digest(const struct shape *fields, const struct json_node *node, struct buf *out);

/* ---- documents --------------------------------------------------------------------------------*/

/* Print a node, and parse such a text again. NULL corresponds to a null text. */
struct text doc_print(struct arena *arena, const struct json_node *node);
const struct json_node *doc_parse(struct arena *arena, struct text printed);

/* Return a field of a canonical struct. An absent list has no items. */
int32_t doc_int(const struct json_node *node, const char *name, int32_t fallback);
bool doc_bool(const struct json_node *node, const char *name, bool fallback);
const struct json_node *doc_list(const struct json_node *node, const char *name);

/* Returns a node for the string; NULL for a null text. */
const struct json_node *doc_string(struct arena *arena, struct text string);

/* Returns a copy of the object in which the member is replaced, appended, or removed (NULL). */
const struct json_node *doc_with(struct arena *arena, const struct json_node *object,
                                 const char *name, const struct json_node *value);

/* Returns true if the canonical set has the string. */
bool doc_set_has(const struct json_node *set, struct text string);

/* Sorts an array of strings in place, and drops repeated ones. */
void doc_set_sort(struct json_node *set);

/* Returns the items of a list whose field "name" is not in the set. */
struct json_node doc_list_without(struct arena *arena, const struct json_node *list,
                                  const struct json_node *names);

#endif
