/* The containers of an image, and lookups: brokers, topics, resources and features in sorted
 * arrays, and topics by id in a map. Brokers and topics are allocated separately, so their
 * addresses are stable. */
#include "internal.h"
#include "meta/sorted.h"

#include <chronik/meta/features.h>

struct image *image_new(void)
{
    struct image *image = mem_zalloc(sizeof *image);
    image->cluster_id = mem_strdup("");
    image->acl = acl_new();
    image->quotas = quotas_new();
    map_init(&image->topics_by_id);
    map_init(&image->kept_by_id);
    map_init(&image->topics_by_metric_name);
    image->encoders = mem_alloc(sizeof *image->encoders);
    list_init(image->encoders);
    return image;
}

void image_free_topic(struct image_topic *topic)
{
    for (int32_t i = 0; i < topic->n_partitions; i++) {
        free(topic->partitions[i].replicas);
        free(topic->partitions[i].directories);
        free(topic->partitions[i].remote);
        free(topic->partitions[i].mirror);
        free(topic->partitions[i].hidden);
    }
    config_set_release(&topic->configs);
    layout_release(&TOPIC_LAYOUT, topic);
    free(topic->partitions);
    free(topic->name);
    free(topic);
}

void image_free(struct image *image)
{
    if (image == NULL) {
        return;
    }
    image_encoders_finish(image);
    free(image->encoders);
    for (size_t i = 0; i < image->n_topics; i++) {
        image_free_topic(image->topics[i]);
    }
    for (size_t i = 0; i < image->n_deleted; i++) {
        image_free_topic(image->deleted[i]);
    }
    free(image->deleted);
    for (size_t i = 0; i < image->n_kept; i++) {
        image_free_topic(image->kept[i]);
    }
    free(image->kept);
    map_release(&image->kept_by_id);
    free(image->tombstones);
    for (size_t i = 0; i < image->n_brokers; i++) {
        layout_release(&BROKER_LAYOUT, &image->brokers[i]->broker);
        free(image->brokers[i]->results);
        free(image->brokers[i]);
    }
    for (size_t i = 0; i < image->n_resources; i++) {
        config_set_release(&image->resources[i].configs);
        free(image->resources[i].name);
        free(image->resources[i].tally);
    }
    for (size_t i = 0; i < image->n_features; i++) {
        free(image->features[i].name);
    }
    image_free_credentials(image);
    image_free_tokens(image);
    image_free_mirrors(image);
    trail_release(&image->trail);
    arena_release(&image->authorities_memory);
    acl_free(image->acl);
    quotas_free(image->quotas);
    map_release(&image->topics_by_id);
    map_release(&image->topics_by_metric_name);
    image_sums_release(&image->sums);
    free(image->topics);
    free(image->reserved);
    free(image->brokers);
    free(image->resources);
    free(image->features);
    free(image->cluster_id);
    free(image);
}

void image_listen(struct image *image, const struct image_listener *listener, void *arg)
{
    image->listener = listener;
    image->listener_arg = arg;
}

uint64_t image_index(const struct image *image)
{
    return image->index;
}

uint64_t image_base(const struct image *image)
{
    return image->base;
}

const char *image_cluster_id(const struct image *image)
{
    return image->cluster_id;
}

int64_t image_next_producer_id(const struct image *image)
{
    return image->next_producer_id;
}

const struct acl *image_acl(const struct image *image)
{
    return image->acl;
}

const struct quotas *image_quotas(const struct image *image)
{
    return image->quotas;
}

/* ---- brokers ----------------------------------------------------------------------------------*/

static int broker_entry_order(const void *item, const void *key)
{
    int32_t a = (*(struct broker_entry *const *)item)->broker.id, b = *(const int32_t *)key;
    return (a > b) - (a < b);
}

static size_t broker_place(const struct image *image, int32_t id)
{
    return sorted_lower_bound(image->brokers, image->n_brokers, sizeof(void *), &id,
                              broker_entry_order);
}

struct broker_entry *image_broker_entry(const struct image *image, int32_t id)
{
    size_t at = broker_place(image, id);
    bool found = at < image->n_brokers && image->brokers[at]->broker.id == id;
    return found ? image->brokers[at] : NULL;
}

struct broker_entry *image_add_broker(struct image *image, int32_t id)
{
    struct broker_entry *entry = image_broker_entry(image, id);
    if (entry != NULL) {
        return entry;
    }
    size_t at = broker_place(image, id);
    entry = mem_zalloc(sizeof *entry);
    entry->broker = (struct image_broker){ .id = id, .epoch = -1, .fenced = true };
    image->brokers =
        mem_realloc_array(image->brokers, image->n_brokers + 1, sizeof(struct broker_entry *));
    SORTED_OPEN(image->brokers, image->n_brokers, at);
    image->brokers[at] = entry;
    return entry;
}

void image_remove_broker(struct image *image, struct broker_entry *entry)
{
    size_t at = broker_place(image, entry->broker.id);
    check(image->brokers[at] == entry);
    SORTED_REMOVE(image->brokers, image->n_brokers, at);
    image_reserve_id(image, entry->broker.id, &UUID_ZERO);
    entry->broker.fenced = true;
    NOTIFY(image, broker_changed, &entry->broker);
    layout_release(&BROKER_LAYOUT, &entry->broker);
    free(entry->results);
    free(entry);
}

uint64_t image_placement_index(const struct image *image)
{
    return image->placement_index;
}

size_t image_broker_count(const struct image *image)
{
    return image->n_brokers;
}

const struct image_broker *image_broker_at(const struct image *image, size_t i)
{
    check(i < image->n_brokers);
    return &image->brokers[i]->broker;
}

const struct image_broker *image_broker(const struct image *image, int32_t id)
{
    const struct broker_entry *entry = image_broker_entry(image, id);
    return entry ? &entry->broker : NULL;
}

const struct image_directory *image_directory(const struct image_broker *broker,
                                              const struct uuid *id)
{
    for (unsigned i = 0; i < broker->n_directories; i++) {
        if (uuid_equal(&broker->directories[i].id, id)) {
            return &broker->directories[i];
        }
    }
    return NULL;
}

const struct image_directory *image_replica_directory(const struct image_broker *broker,
                                                      const struct image_partition *p)
{
    if (broker->n_directories == 1) {
        return &broker->directories[0];
    }
    for (unsigned i = 0; p->directories != NULL && i < p->n_replicas; i++) {
        if (p->replicas[i] == broker->id) {
            return image_directory(broker, &p->directories[i]);
        }
    }
    return NULL;
}

bool image_replica_is_online(const struct image_broker *broker, const struct image_partition *p)
{
    bool any_offline = false;
    for (unsigned i = 0; i < broker->n_directories; i++) {
        any_offline |= broker->directories[i].offline;
    }
    if (!any_offline) {
        return true;
    }
    const struct image_directory *directory = image_replica_directory(broker, p);
    return directory != NULL ? !directory->offline : image_has(p->isr, p->n_isr, broker->id);
}

/* ---- ids of nodes -----------------------------------------------------------------------------*/

/* Returns the index of the first reserved id that is not below `id`. */
static size_t reserved_place(const struct image *image, int32_t id)
{
    size_t at = 0;
    while (at < image->n_reserved && image->reserved[at].id < id) {
        at++;
    }
    return at;
}

bool image_reserves(const struct image *image, int32_t id)
{
    size_t at = reserved_place(image, id);
    return at < image->n_reserved && image->reserved[at].id == id;
}

bool image_is_removed(const struct image *image, int32_t id)
{
    size_t at = reserved_place(image, id);
    return image_reserves(image, id) && uuid_is_zero(&image->reserved[at].directory);
}

int32_t image_reserved_for(const struct image *image, const struct uuid *directory)
{
    for (size_t i = 0; i < image->n_reserved; i++) {
        if (uuid_equal(&image->reserved[i].directory, directory)) {
            return image->reserved[i].id;
        }
    }
    return -1;
}

void image_reserve_id(struct image *image, int32_t id, const struct uuid *directory)
{
    size_t at = reserved_place(image, id);
    if (!image_reserves(image, id)) {
        image->reserved =
            mem_realloc_array(image->reserved, image->n_reserved + 1, sizeof *image->reserved);
        SORTED_OPEN(image->reserved, image->n_reserved, at);
    }
    image->reserved[at] = (struct reserved_id){ id, *directory };
}

void image_unreserve_id(struct image *image, int32_t id)
{
    if (image_reserves(image, id)) {
        size_t at = reserved_place(image, id);
        SORTED_REMOVE(image->reserved, image->n_reserved, at);
    }
}

/* ---- results of requests ----------------------------------------------------------------------*/

void image_put_result(struct broker_entry *entry, int64_t sequence, struct apply_result result)
{
    entry->results =
        mem_grow(entry->results, &entry->results_cap, entry->n_results + 1, sizeof *entry->results);
    size_t at = entry->n_results++;
    for (; at > 0 && entry->results[at - 1].sequence > sequence; at--) {
        entry->results[at] = entry->results[at - 1];
    }
    entry->results[at] = (struct image_result){ sequence, result };
}

bool image_find_result(const struct image *image, const struct command_id *id,
                       struct apply_result *ret_result)
{
    const struct broker_entry *entry = image_broker_entry(image, id->node);
    if (entry == NULL || !uuid_equal(&entry->broker.incarnation, &id->incarnation)) {
        return false;
    }
    for (size_t i = 0; i < entry->n_results; i++) {
        if (entry->results[i].sequence == id->sequence) {
            *ret_result = entry->results[i].result;
            return true;
        }
    }
    return false;
}

/* ---- topics -----------------------------------------------------------------------------------*/

size_t image_topic_count(const struct image *image)
{
    return image->n_topics;
}

size_t image_partition_count(const struct image *image)
{
    return image->n_partitions;
}

const struct image_topic *image_topic_at(const struct image *image, size_t i)
{
    check(i < image->n_topics);
    return image->topics[i];
}

static int topic_name_order(const void *item, const void *name)
{
    return text_compare(text_of((*(struct image_topic *const *)item)->name),
                        *(const struct text *)name);
}

size_t image_topic_from(const struct image *image, struct text name)
{
    return sorted_lower_bound(image->topics, image->n_topics, sizeof(void *), &name,
                              topic_name_order);
}

const struct image_topic *image_topic(const struct image *image, struct text name)
{
    size_t at = image_topic_from(image, name);
    bool found = at < image->n_topics && text_equal(text_of(image->topics[at]->name), name);
    return found ? image->topics[at] : NULL;
}

const struct image_topic *image_topic_after(const struct image *image, struct text name)
{
    size_t at = image_topic_from(image, name);
    at += at < image->n_topics && text_is(name, image->topics[at]->name);
    return at < image->n_topics ? image->topics[at] : NULL;
}

static bool topic_has_id(const struct map_node *node, const void *key)
{
    return uuid_equal(&container_of(node, struct image_topic, by_id)->id, key);
}

static uint64_t id_hash(const struct uuid *id)
{
    return hash_bytes(0, id->bytes, sizeof id->bytes);
}

struct image_topic *image_find_topic(const struct image *image, const struct uuid *id)
{
    struct map_node *node = map_find(&image->topics_by_id, id_hash(id), topic_has_id, id);
    return node ? container_of(node, struct image_topic, by_id) : NULL;
}

const struct image_topic *image_topic_by_id(const struct image *image, const struct uuid *id)
{
    return image_find_topic(image, id);
}

const struct image_partition *image_partition(const struct image *image,
                                              const struct uuid *topic_id, int32_t partition)
{
    const struct image_topic *topic = image_topic_by_id(image, topic_id);
    bool there = topic != NULL && partition >= 0 && partition < topic->n_partitions;
    return there ? &topic->partitions[partition] : NULL;
}

/* Metrics write '.' as '_'. */
static struct text topic_metric_name(struct text name, char to[TOPIC_NAME_MAX])
{
    size_t len = min_u64(name.len, TOPIC_NAME_MAX);
    for (size_t i = 0; i < len; i++) {
        to[i] = (char)(name.data[i] == '.' ? '_' : name.data[i]);
    }
    return text_part(to, len);
}

static uint64_t topic_metric_hash(struct text name)
{
    char room[TOPIC_NAME_MAX] = "";
    struct text metric = topic_metric_name(name, room);
    return hash_bytes(0, metric.data, metric.len);
}

static bool topic_collides(const struct map_node *node, const void *name)
{
    const struct image_topic *topic = container_of(node, struct image_topic, by_metric_name);
    char a[TOPIC_NAME_MAX] = "", b[TOPIC_NAME_MAX] = "";
    return text_equal(topic_metric_name(text_of(topic->name), a),
                      topic_metric_name(*(const struct text *)name, b));
}

const struct image_topic *image_colliding_topic(const struct image *image, struct text name)
{
    struct map_node *node =
        map_find(&image->topics_by_metric_name, topic_metric_hash(name), topic_collides, &name);
    return node ? container_of(node, struct image_topic, by_metric_name) : NULL;
}

struct image_topic *image_add_topic(struct image *image, const struct uuid *id, struct text name)
{
    size_t at = image_topic_from(image, name);
    struct image_topic *topic = mem_zalloc(sizeof *topic);
    topic->id = *id;
    topic->name = text_dup(name);
    topic->known_since = image->index;
    topic->fewest_replicas = IMAGE_REPLICAS_MAX;
    image->topics = mem_grow(image->topics, &image->topics_cap, image->n_topics + 1,
                             sizeof(struct image_topic *));
    SORTED_OPEN(image->topics, image->n_topics, at);
    image->topics[at] = topic;
    map_insert(&image->topics_by_id, &topic->by_id, id_hash(id));
    map_insert(&image->topics_by_metric_name, &topic->by_metric_name, topic_metric_hash(name));
    return topic;
}

void image_unlist_topic(struct image *image, struct image_topic *topic)
{
    size_t at = image_topic_from(image, text_of(topic->name));
    check(image->topics[at] == topic);
    image->n_partitions -= (size_t)topic->n_partitions;
    SORTED_REMOVE(image->topics, image->n_topics, at);
    map_remove(&image->topics_by_id, &topic->by_id);
    map_remove(&image->topics_by_metric_name, &topic->by_metric_name);
    image_topic_changing(image, topic);
    for (int32_t i = 0; i < topic->n_partitions; i++) {
        image_partition_changing(image, topic, i);
    }
}

void image_remove_topic(struct image *image, struct image_topic *topic)
{
    image_unlist_topic(image, topic);
    image_keep_topic(image, topic);
}

/* ---- partitions -------------------------------------------------------------------------------*/

struct image_partition *image_add_partitions(struct image *image, struct image_topic *topic,
                                             int32_t n)
{
    int32_t first = topic->n_partitions;
    topic->n_partitions += n;
    topic->partitions = mem_realloc_array(topic->partitions, (size_t)topic->n_partitions,
                                          sizeof *topic->partitions);
    memset(&topic->partitions[first], 0, (size_t)n * sizeof *topic->partitions);
    image->n_partitions += (size_t)n;
    return &topic->partitions[first];
}

static int32_t *image_put_ids(int32_t *to, struct id_list list)
{
    if (list.n > 0) {
        memcpy(to, list.ids, (size_t)list.n * sizeof *to);
    }
    return to + list.n;
}

void image_set_lists(struct image_partition *p, struct id_list replicas, struct id_list isr,
                     struct id_list elr, struct id_list adding, struct id_list removing)
{
    int32_t ids[5 * IMAGE_REPLICAS_MAX];
    size_t n = (size_t)(replicas.n + isr.n + elr.n + adding.n + removing.n);
    check(n <= countof(ids));
    int32_t *end = image_put_ids(ids, replicas);
    end = image_put_ids(end, isr);
    end = image_put_ids(end, elr);
    end = image_put_ids(end, adding);
    image_put_ids(end, removing);

    /* The lists mostly stay in place, so those of a topic remain neighbours in memory. */
    p->replicas = mem_realloc_array(p->replicas, n, sizeof *ids);
    memcpy(p->replicas, ids, n * sizeof *ids);
    p->isr = p->replicas + replicas.n;
    p->elr = p->isr + isr.n;
    p->adding = p->elr + elr.n;
    p->removing = p->adding + adding.n;
    p->n_replicas = (uint8_t)replicas.n;
    p->n_isr = (uint8_t)isr.n;
    p->n_elr = (uint8_t)elr.n;
    p->n_adding = (uint8_t)adding.n;
    p->n_removing = (uint8_t)removing.n;
}

void image_set_directories(struct image_partition *p, const struct uuid *directories)
{
    struct uuid *before = p->directories;
    p->directories = directories ? mem_dup(directories, p->n_replicas * sizeof *directories) : NULL;
    free(before);
}

/* ---- settings ---------------------------------------------------------------------------------*/

struct resource_key {
    enum image_resource type;
    struct text name;
};

static int resource_order(const void *item, const void *key)
{
    const struct resource_entry *entry = item;
    const struct resource_key *k = key;
    return entry->type != k->type ? (int)entry->type - (int)k->type
                                  : text_compare(text_of(entry->name), k->name);
}

static size_t resource_place(const struct image *image, enum image_resource type, struct text name)
{
    return sorted_lower_bound(image->resources, image->n_resources, sizeof *image->resources,
                              &(struct resource_key){ type, name }, resource_order);
}

static struct resource_entry *find_resource(const struct image *image, enum image_resource type,
                                            struct text name)
{
    size_t at = resource_place(image, type, name);
    bool found = at < image->n_resources &&
                 resource_order(&image->resources[at], &(struct resource_key){ type, name }) == 0;
    return found ? &image->resources[at] : NULL;
}

const struct image_configs *image_configs(const struct image *image, enum image_resource type,
                                          struct text name)
{
    if (type == IMAGE_TOPIC) {
        const struct image_topic *topic = image_topic(image, name);
        return topic && topic->configs.n > 0 ? &topic->configs : NULL;
    }
    const struct resource_entry *entry = find_resource(image, type, name);
    return entry ? &entry->configs : NULL;
}

size_t image_configs_count(const struct image *image, enum image_resource type)
{
    return resource_place(image, type + 1, TEXT_NULL) - resource_place(image, type, TEXT_NULL);
}

const struct image_configs *image_configs_at(const struct image *image, enum image_resource type,
                                             size_t i, struct text *ret_name)
{
    size_t at = resource_place(image, type, TEXT_NULL) + i;
    if (at >= image->n_resources || image->resources[at].type != type) {
        return NULL;
    }
    *ret_name = text_of(image->resources[at].name);
    return &image->resources[at].configs;
}

struct text image_config(const struct image_configs *configs, struct text name)
{
    return text_of(config_set_get(configs, name));
}

struct image_configs *image_own_configs(struct image *image, enum image_resource type,
                                        struct text name)
{
    if (type == IMAGE_TOPIC) {
        struct image_topic *topic = (struct image_topic *)(uintptr_t)image_topic(image, name);
        return topic ? &topic->configs : NULL;
    }
    struct resource_entry *entry = find_resource(image, type, name);
    if (entry == NULL) {
        size_t at = resource_place(image, type, name);
        image->resources =
            mem_realloc_array(image->resources, image->n_resources + 1, sizeof *image->resources);
        SORTED_OPEN(image->resources, image->n_resources, at);
        entry = &image->resources[at];
        *entry = (struct resource_entry){ .type = type, .name = text_dup(name) };
        entry->tally = type == IMAGE_POLICY ? image_tally_prefix(image, entry->name) : NULL;
    }
    return &entry->configs;
}

void image_tidy_configs(struct image *image, enum image_resource type, struct text name)
{
    struct resource_entry *entry = find_resource(image, type, name);
    if (entry != NULL && entry->configs.n == 0) {
        size_t at = (size_t)(entry - image->resources);
        config_set_release(&entry->configs);
        free(entry->name);
        free(entry->tally);
        SORTED_REMOVE(image->resources, image->n_resources, at);
    }
}

/* ---- features ---------------------------------------------------------------------------------*/

static size_t feature_place(const struct image *image, struct text name, bool *ret_found)
{
    size_t at = 0;
    while (at < image->n_features && text_compare(text_of(image->features[at].name), name) < 0) {
        at++;
    }
    *ret_found = at < image->n_features && text_is(name, image->features[at].name);
    return at;
}

int16_t image_feature(const struct image *image, struct text name)
{
    bool found;
    size_t at = feature_place(image, name, &found);
    return found ? image->features[at].level : 0;
}

int16_t image_level(const struct image *image)
{
    return image_feature(image, text_of(LEVEL_FEATURE));
}

size_t image_feature_count(const struct image *image)
{
    return image->n_features;
}

const struct image_feature *image_feature_at(const struct image *image, size_t i)
{
    check(i < image->n_features);
    return &image->features[i];
}

void image_put_feature(struct image *image, struct text name, int16_t level)
{
    bool found;
    size_t at = feature_place(image, name, &found);
    if (found && level == 0) {
        free(image->features[at].name);
        SORTED_REMOVE(image->features, image->n_features, at);
    } else if (found) {
        image->features[at].level = level;
    } else if (level != 0) {
        image->features =
            mem_realloc_array(image->features, image->n_features + 1, sizeof *image->features);
        SORTED_OPEN(image->features, image->n_features, at);
        image->features[at] = (struct image_feature){ .name = text_dup(name), .level = level };
    }
}

const struct trail *image_trail(const struct image *image)
{
    return &image->trail;
}
