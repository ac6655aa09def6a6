/* The partitions of a share group that have a state, and record 15, which lists all of them. */
#include "share_group.h"

enum { TOPICS_RECORD_MAX = 512 << 10, TOPIC_ENTRY_BYTES = 24 };

void share_topics_init(struct share_topics *topics)
{
    *topics = (struct share_topics){ 0 };
    map_init(&topics->map);
}

void share_topics_release(struct share_topics *topics)
{
    map_release(&topics->map);
    arena_release(&topics->arena);
    topics->record_bytes = 0;
}

static bool share_topic_is(const struct map_node *node, const void *id)
{
    return uuid_equal(&container_of(node, struct share_topic, node)->id, id);
}

struct share_topic *share_topics_find(const struct share_topics *topics, const struct uuid *id)
{
    struct map_node *node =
        map_find(&topics->map, hash_bytes(0, id, sizeof *id), share_topic_is, id);
    return node != NULL ? container_of(node, struct share_topic, node) : NULL;
}

/* What the record grows by. A topic may be in two of its lists. */
static size_t share_topic_growth(const struct share_topic *topic, struct text name,
                                 int32_t n_partitions)
{
    int32_t had = topic != NULL ? topic->n_partitions : 0;
    return (topic == NULL ? 2 * (TOPIC_ENTRY_BYTES + name.len) : 0) +
           (size_t)max_i64(n_partitions - had, 0) * sizeof(int32_t);
}

struct share_topic *share_topics_add(struct share_topics *topics, const struct uuid *id,
                                     struct text name, int32_t n_partitions)
{
    struct share_topic *topic = share_topics_find(topics, id);
    topics->record_bytes += share_topic_growth(topic, name, n_partitions);
    if (topic == NULL) {
        topic = arena_zalloc(&topics->arena, sizeof *topic);
        topic->id = *id;
        topic->name = arena_text(&topics->arena, name);
        map_insert(&topics->map, &topic->node, hash_bytes(0, id, sizeof *id));
    }
    if (n_partitions > topic->n_partitions) {
        uint8_t *status = arena_zalloc(&topics->arena, (size_t)n_partitions);
        if (topic->status != NULL) {
            memcpy(status, topic->status, (size_t)topic->n_partitions);
        }
        topic->status = status;
        topic->n_partitions = n_partitions;
    }
    return topic;
}

struct share_topic *share_topics_admit(struct share_topics *topics, const struct image_topic *topic)
{
    struct text name = text_of(topic->name);
    size_t growth =
        share_topic_growth(share_topics_find(topics, &topic->id), name, topic->n_partitions);
    return growth == 0 || topics->record_bytes + growth <= TOPICS_RECORD_MAX
               ? share_topics_add(topics, &topic->id, name, topic->n_partitions)
               : NULL;
}

int32_t share_topic_count(const struct share_topic *topic, enum share_status status)
{
    int32_t n = 0;
    for (int32_t i = 0; i < topic->n_partitions; i++) {
        n += topic->status[i] == status;
    }
    return n;
}

/* ---- the record -------------------------------------------------------------------------------*/

static struct share_topics_value_topic *share_topics_list(const struct share_topics *topics,
                                                          enum share_status status,
                                                          struct arena *arena, int32_t *ret_n)
{
    struct share_topics_value_topic *list = arena_alloc_array(arena, topics->map.n, sizeof *list);
    *ret_n = 0;
    map_each (node, &topics->map) {
        const struct share_topic *topic = container_of(node, struct share_topic, node);
        int32_t n = share_topic_count(topic, status);
        if (n == 0) {
            continue;
        }
        struct share_topics_value_topic *to = &list[(*ret_n)++];
        *to = (struct share_topics_value_topic){
            .topic_id = topic->id,
            .name = topic->name,
            .partitions = arena_alloc_array(arena, (size_t)n, sizeof *to->partitions),
        };
        for (int32_t i = 0; i < topic->n_partitions; i++) {
            if (topic->status[i] == status) {
                to->partitions[to->n_partitions++] = i;
            }
        }
    }
    return list;
}

void share_put_topics(struct coord_batch *batch, struct text group_id,
                      const struct share_topics *topics)
{
    const struct share_topics_key key = { group_id };
    struct arena *arena = &batch->arena;
    struct share_topics_value value = {
        .deleting = arena_alloc_array(arena, topics->map.n, sizeof *value.deleting),
    };
    value.initializing =
        share_topics_list(topics, SHARE_INITIALIZING, arena, &value.n_initializing);
    value.initialized = share_topics_list(topics, SHARE_INITIALIZED, arena, &value.n_initialized);
    map_each (node, &topics->map) {
        const struct share_topic *topic = container_of(node, struct share_topic, node);
        if (topic->is_deleting) {
            value.deleting[value.n_deleting++] =
                (struct share_topics_value_deleted){ .topic_id = topic->id, .name = topic->name };
        }
    }
    coord_batch_add(batch, &coord_share_topics_key, &key, &coord_share_topics_value, 0, &value);
}

/* The numbers become indexes of an array: those that no topic can have are left out. */
static void share_topics_read(struct share_topics *topics,
                              const struct share_topics_value_topic *list, int32_t n,
                              enum share_status status)
{
    for (const struct share_topics_value_topic *from = list; n-- > 0; from++) {
        int32_t end = 0;
        for (int32_t i = 0; i < from->n_partitions; i++) {
            int32_t partition = from->partitions[i];
            end = partition >= end && partition < IMAGE_PARTITIONS_MAX ? partition + 1 : end;
        }
        struct share_topic *topic = share_topics_add(topics, &from->topic_id, from->name, end);
        for (int32_t i = 0; i < from->n_partitions; i++) {
            if (from->partitions[i] >= 0 && from->partitions[i] < end) {
                topic->status[from->partitions[i]] = (uint8_t)status;
            }
        }
    }
}

void share_apply_topics(const struct epoch_record *record)
{
    const struct share_topics_value *value = record->value;
    struct share_group *group = record->group->base->share;
    struct share_topics *topics = &group->topics;
    uint64_t hash = 0;
    share_topics_release(topics);
    share_topics_read(topics, value->initialized, value->n_initialized, SHARE_INITIALIZED);
    map_each (node, &topics->map) {
        const struct share_topic *topic = container_of(node, struct share_topic, node);
        hash += topic->n_partitions > 0
                    ? hash_bytes(node->hash, topic->status, (size_t)topic->n_partitions)
                    : 0;
    }
    share_topics_read(topics, value->initializing, value->n_initializing, SHARE_INITIALIZING);
    for (int32_t i = 0; i < value->n_deleting; i++) {
        const struct share_topics_value_deleted *from = &value->deleting[i];
        share_topics_add(topics, &from->topic_id, from->name, 0)->is_deleting = true;
    }
    group->topics_hash = (int64_t)hash;
    account_refund(&group->core.base->kept, group->topics_bytes);
    group->topics_bytes = round_up(topics->arena.used, KIB(4));
    account_charge(&group->core.base->kept, group->topics_bytes);
}
