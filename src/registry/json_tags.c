/* Lists tags, and prints a schema with other ones. */
#include "json_tags.h"

#define TAGS_MEMBER "confluent:tags"

struct tag_site {
    struct tag_site *next;
    struct text path;
    bool is_record, is_changed;
    struct json_node tags; /* an array */
};

void tag_sites_add(struct tag_sites *sites, struct text path, bool is_record,
                   const struct json_node *node)
{
    if (node->type != NODE_OBJECT) {
        return;
    }
    struct tag_site *site = table_get(sites->work, &sites->by_node, TABLE_KEY(node));
    if (site == NULL) {
        const struct json_node *tags = json_tree_get(node, TAGS_MEMBER);
        site = arena_alloc(sites->work->arena, sizeof *site);
        *site = (struct tag_site){ .path = path, .is_record = is_record, .tags.type = NODE_ARRAY };
        if (tags != NULL && tags->type == NODE_ARRAY) {
            site->tags = *tags;
        }
        *(sites->last != NULL ? &sites->last->next : &sites->first) = site;
        sites->last = site;
        table_add(sites->work, &sites->by_node, TABLE_KEY(node), site);
    }
    table_add(sites->work, &sites->by_path[is_record], path, site);
}

struct format_tags tag_sites_list(const struct tag_sites *sites)
{
    size_t n = 0;
    for (const struct tag_site *site = sites->first; site != NULL; site = site->next) {
        n += site->tags.n;
    }
    struct format_tag *tags = arena_alloc_array(sites->work->arena, n, sizeof *tags), *at = tags;
    for (const struct tag_site *site = sites->first; site != NULL; site = site->next) {
        for (size_t i = 0; i < site->tags.n; i++) {
            *at++ = (struct format_tag){ site->path, site->is_record, site->tags.items[i].text };
        }
    }
    return (struct format_tags){ tags, n };
}

static bool tag_sites_change(struct tag_sites *sites, const struct format_tag *tag, bool adds)
{
    struct format_work *work = sites->work;
    struct text path = tag->path;
    if (text_starts_with(path, ".")) {
        text_cut(&path, '.');
    }
    struct tag_site *site = table_get(work, &sites->by_path[tag->is_record], path);
    if (site == NULL) {
        return format_fail(work, "the schema has no %s at the path '%.*s'",
                           tag->is_record ? "record" : "field", TEXT_ARG(tag->path));
    }
    struct json_node *items = arena_alloc_array(work->arena, site->tags.n + 1, sizeof *items);
    size_t n = 0;
    bool found = false;
    for (size_t i = 0; i < site->tags.n; i++) {
        bool is_same = text_equal(site->tags.items[i].text, tag->tag);
        found |= is_same;
        if (adds || !is_same) {
            items[n++] = site->tags.items[i];
        }
    }
    if (adds && !found) {
        items[n++] = (struct json_node){ .type = NODE_STRING, .text = tag->tag };
    }
    site->tags.items = items;
    site->tags.n = n;
    site->is_changed = true;
    return format_spend(work, n);
}

/* Returns a copy of the tree with the sites' tags. */
static struct json_node tag_sites_apply(const struct tag_sites *sites, const struct json_node *node)
{
    const struct tag_site *site = table_get(sites->work, &sites->by_node, TABLE_KEY(node));
    bool is_changed = site != NULL && site->is_changed;
    struct json_node copy = *node;
    copy.items = arena_alloc_array(sites->work->arena, node->n + is_changed, sizeof copy);
    copy.n = 0;
    for (size_t i = 0; i < node->n; i++) {
        if (!is_changed || !text_is(node->items[i].name, TAGS_MEMBER)) {
            copy.items[copy.n++] = tag_sites_apply(sites, &node->items[i]);
        }
    }
    if (is_changed && site->tags.n > 0) {
        copy.items[copy.n] = site->tags;
        copy.items[copy.n++].name = text_of(TAGS_MEMBER);
    }
    return copy;
}

bool tag_sites_rewrite(struct tag_sites *sites, const struct json_node *root,
                       struct format_tags add, struct format_tags remove, struct buf *out)
{
    bool ok = format_spend(sites->work, 0);
    for (size_t i = 0; ok && i < add.n; i++) {
        ok = tag_sites_change(sites, &add.items[i], true);
    }
    for (size_t i = 0; ok && i < remove.n; i++) {
        ok = tag_sites_change(sites, &remove.items[i], false);
    }
    if (ok) {
        const struct json_node tagged = tag_sites_apply(sites, root);
        json_tree_put(&(struct json_writer){ .out = out }, NULL, &tagged);
    }
    return ok;
}
