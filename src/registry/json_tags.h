/* The member `confluent:tags` in schemas that are written in JSON. */
#ifndef CHRONIK_SRC_REGISTRY_JSON_TAGS_H
#define CHRONIK_SRC_REGISTRY_JSON_TAGS_H

#include <chronik/registry/json_tree.h>

#include "table.h"

/* The records and fields of a schema. The caller sets `work`, and zeroes the rest. */
struct tag_sites {
    struct format_work *work;
    struct tag_site *first, *last;
    struct table by_path[2]; /* of fields, of records */
    struct table by_node;
};

/* Adds a record or a field. A node may have several paths; it is listed under the first. */
void tag_sites_add(struct tag_sites *sites, struct text path, bool is_record,
                   const struct json_node *node);

struct format_tags tag_sites_list(const struct tag_sites *sites);

/* Prints the tree with tags added, then removed. Fails if a path names nothing. */
bool tag_sites_rewrite(struct tag_sites *sites, const struct json_node *root,
                       struct format_tags add, struct format_tags remove, struct buf *out);

#endif
