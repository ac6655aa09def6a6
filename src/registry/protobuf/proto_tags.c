/* Tags: the member `tags` of the options confluent.message_meta and confluent.field_meta. A path is
 * a full name without the package; one with the package is understood too. */
#include "proto_lex.h"

static const char PROTO_META_PATH[] = "confluent/meta.proto";

static const char *proto_meta_name(const struct proto_node *node)
{
    return node->kind == PROTO_MESSAGE ? "confluent.message_meta" : "confluent.field_meta";
}

/* Returns the list of tags among normalized options, to which it adds the list if necessary. */
static struct proto_value *proto_tag_list(struct format_work *work, const struct proto_node *node,
                                          struct proto_value *options,
                                          struct proto_value **ret_meta)
{
    struct text name = text_of(proto_meta_name(node));
    struct proto_value *meta = options->first;
    while (meta != NULL && (meta->shape != PROTO_AGGREGATE || !text_equal(meta->name, name))) {
        meta = meta->next;
    }
    if (meta == NULL) {
        meta = proto_add_value(
            work, options,
            (struct proto_value){ PROTO_AGGREGATE, .is_extension = true, .name = name });
    }
    *ret_meta = meta;
    struct proto_value *list = proto_member(meta, "tags");
    if (list != NULL && list->shape == PROTO_LIST) {
        return list;
    }
    return proto_add_value(work, meta, (struct proto_value){ PROTO_LIST, .name = text_of("tags") });
}

struct format_tags proto_tags(struct format_work *work, const struct format_schema *schema)
{
    struct buf tags = { 0 };
    for (const struct proto_node *node = &proto_of(schema)->main->root;
         node != NULL && proto_step(work); node = proto_walk(node)) {
        if (node->options.first == NULL ||
            (node->kind != PROTO_MESSAGE && node->kind != PROTO_FIELD)) {
            continue;
        }
        struct proto_value options = proto_normal_options(work, node), *meta;
        proto_each_value (value, proto_tag_list(work, node, &options, &meta)) {
            const struct format_tag tag = { proto_local_name(node), node->kind == PROTO_MESSAGE,
                                            value->text };
            buf_put(&tags, &tag, sizeof tag);
        }
    }
    struct format_tags found = { .n = tags.len / sizeof *found.items };
    found.items = found.n > 0 ? arena_dup(work->arena, tags.data, tags.len) : NULL;
    buf_release(&tags);
    return found;
}

/* Removes `child`, and the children that are `text`. */
static void proto_remove_values(struct format_work *work, struct proto_value *parent,
                                const struct proto_value *child, struct text text)
{
    for (struct proto_value **link = &parent->first; *link != NULL && proto_step(work);) {
        if (*link == child || (text.data != NULL && text_equal((*link)->text, text))) {
            *link = (*link)->next;
        } else {
            parent->last = *link;
            link = &(*link)->next;
        }
    }
}

static void proto_set_tag(struct format_work *work, const struct proto_file *file,
                          const struct format_tag *tag, bool is_set)
{
    struct text path = text_starts_with(tag->path, ".")
                           ? text_part(tag->path.data + 1, tag->path.len - 1)
                           : tag->path;
    struct proto_node *node = proto_symbol(work, file, file->root.full_name, path);
    node = node != NULL ? node : proto_symbol(work, file, TEXT_NULL, path);
    if (node == NULL || node->file != file ||
        node->kind != (tag->is_record ? PROTO_MESSAGE : PROTO_FIELD) || node->is_map_entry ||
        node->parent->is_map_entry) {
        format_fail(work, "the schema has no %s %.*s", tag->is_record ? "message" : "field",
                    TEXT_ARG(tag->path));
        return;
    }
    node->options = proto_normal_options(work, node);
    struct proto_value *meta, *list = proto_tag_list(work, node, &node->options, &meta);
    proto_remove_values(work, list, NULL, tag->tag);
    if (is_set) {
        proto_add_value(work, list, (struct proto_value){ PROTO_STRING, .text = tag->tag });
    } else if (list->first == NULL) {
        proto_remove_values(work, meta, list, TEXT_NULL);
    }
    if (meta->first == NULL) {
        proto_remove_values(work, &node->options, meta, TEXT_NULL);
    }
    proto_pack_options(work, node);
}

bool proto_retag(struct format_work *work, const struct format_schema *schema,
                 struct format_tags add, struct format_tags remove, struct buf *out)
{
    const struct format_schema *copy = format_protobuf.parse(work, &proto_of(schema)->source);
    if (copy == NULL) {
        return false;
    }
    struct proto_file *file = proto_of(copy)->main;
    bool needs_import = add.n > 0;
    for (size_t i = 0; i < add.n && proto_step(work); i++) {
        proto_set_tag(work, file, &add.items[i], true);
    }
    for (size_t i = 0; i < remove.n && proto_step(work); i++) {
        proto_set_tag(work, file, &remove.items[i], false);
    }
    proto_each (node, &file->root, PROTO_IMPORT) {
        needs_import = needs_import && !text_is(node->name, PROTO_META_PATH);
    }
    if (needs_import) {
        proto_add(work, &file->root, PROTO_IMPORT, 0)->name = text_of(PROTO_META_PATH);
    }
    return proto_step(work) && format_protobuf.print(work, copy, FORMAT_CANONICAL, out);
}
