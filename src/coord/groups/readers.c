/* The hidden records that groups have skipped (chronik/coord/readers.h).
 *
 * A commit that moves forward from a hidden offset records the hidden offsets that it passes. Later
 * commits repeat that range while its records are hidden, so compaction and a failover preserve it.
 * The range may include records that a consumer had fetched before they were hidden. */
#include "internal.h"

#include "share/share_group.h"

#include <chronik/meta/hidden.h>

struct skipped_offsets readers_skipped_by(const struct groups *groups, struct text group_id,
                                          const struct group_offset *offset)
{
    const struct skipped_offsets none = { 0 };
    const struct image *image = coord_image(groups->log);
    const struct image_topic *topic = image_topic_by_id(image, &offset->topic_id);
    const struct image_hidden *hidden =
        topic != NULL && offset->partition >= 0 && offset->partition < topic->n_partitions
            ? image_hidden_of(&topic->partitions[offset->partition])
            : NULL;
    if (hidden == NULL || hidden->n_steps == 0) {
        return none;
    }
    const struct committed *c =
        offsets_find(groups_find(groups, group_id), offset->topic, offset->partition);
    bool is_first = c == NULL || c->offset < 0 || offset_is_stale(topic, c);
    int64_t end = min_i64(offset->offset, hidden_end(hidden));
    struct skipped_offsets skipped = is_first ? none : offset_skipped(c);
    if (is_first && end == hidden_end(hidden)) {
        skipped = (struct skipped_offsets){ .start = -1, .end = end };
    } else if (!is_first && c->offset < end) {
        skipped.start = skipped.end > hidden->released ? skipped.start : c->offset;
        skipped.end = end;
    }
    skipped.end = min_i64(skipped.end, end); /* after a rewind or an undo */
    return skipped.end > max_i64(skipped.start, hidden->released) ? skipped : none;
}

static void readers_visit_group(const struct group *group, const struct image_topic *topic,
                                void (*visit)(void *arg, const struct topic_reader *reader),
                                void *arg)
{
    struct text name = text_of(topic->name);
    const struct offset_topic *offsets = offsets_find_topic(group, name);
    bool is_share = group->kind->type == GROUP_SHARE;
    if (is_share ? share_topics_find(&group->share->topics, &topic->id) == NULL : offsets == NULL) {
        return;
    }
    struct topic_reader reader = {
        .group = group->id,
        .partition = -1,
        .offset = -1,
        .is_active = group->kind->n_members(group) > 0 && group->kind->subscribes(group, name),
    };
    if (is_share) {
        visit(arg, &reader);
        return;
    }
    map_each (node, &offsets->partitions) {
        const struct committed *c = container_of(node, struct committed, node);
        if (!offset_is_stale(topic, c) && c->partition >= 0 && c->offset >= 0) {
            reader.partition = c->partition;
            reader.offset = c->offset;
            reader.skipped = offset_skipped(c);
            /* The versions without tagged fields have no topic id either. */
            reader.is_untracked = uuid_is_zero(&c->topic_id);
            visit(arg, &reader);
        }
    }
}

bool readers_scan(const struct groups *groups, uint64_t *place, const struct image_topic *topic,
                  void (*visit)(void *arg, const struct topic_reader *reader), void *arg)
{
    const struct map_node *first = map_scan(&groups->map, place);
    for (const struct map_node *node = first; node != NULL; node = node->chain) {
        readers_visit_group(container_of(node, struct group, node), topic, visit, arg);
    }
    return first != NULL;
}
