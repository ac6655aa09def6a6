/* Snapshots of an image.
 *
 * A snapshot is one record (schema/state.api), filled with views into the image and encoded.
 * Everything is sorted, so that equal images give equal bytes.
 *
 * Snapshots carry checksums and were written by chronikd itself; all the same they are decoded like
 * any input, and whatever other code relies on is validated. */
#include "internal.h"

#include <chronik/base/arena.h>
#include <chronik/meta/features.h>
#include <chronik/meta/state.h>
#include <chronik/wire/codec.h>

#include <errno.h>

enum { VERSION_BYTES = 2 };

/* The schema of the elements of one of the snapshot's arrays. */
static const struct wire_struct *state_schema(const char *array)
{
    return message_field(meta_image_state.request, array)->of;
}

/* ---- encoding ---------------------------------------------------------------------------------*/

static void put_broker(struct arena *arena, const struct broker_entry *entry,
                       struct image_state_broker *to)
{
    layout_export(&BROKER_LAYOUT, &entry->broker, state_schema("brokers"), to, arena);
    to->open = entry->open;
    to->results = arena_zalloc_array(arena, entry->n_results, sizeof *to->results);
    to->n_results = (int32_t)entry->n_results;
    for (size_t i = 0; i < entry->n_results; i++) {
        const struct image_result *r = &entry->results[i];
        to->results[i] =
            (struct image_state_result){ r->sequence, (int16_t)r->result.error, r->result.value };
    }
}

static void image_state_put_remote(const struct image_remote *from, struct image_state_remote *to)
{
    REMOTE_FIELDS(COPY_FIELD, NO_ARRAY)
}

static void image_state_put_mirrored(const struct image_mirrored *from,
                                     struct image_state_mirrored *to)
{
    MIRRORED_FIELDS(COPY_FIELD, NO_ARRAY)
}

void image_partition_to_state(const struct image_partition *from, struct partition_parts *parts,
                              struct image_state_partition *to)
{
    *to = (struct image_state_partition){
        .replicas = from->replicas,
        .n_replicas = from->n_replicas,
        .isr = from->isr,
        .n_isr = from->n_isr,
        .elr = from->elr,
        .n_elr = from->n_elr,
        .adding = from->adding,
        .n_adding = from->n_adding,
        .removing = from->removing,
        .n_removing = from->n_removing,
        .directories = from->directories,
        .n_directories = from->directories ? from->n_replicas : -1,
    };
    PARTITION_FIELDS(COPY_FIELD, NO_ARRAY)
    if (from->remote != NULL) {
        image_state_put_remote(from->remote, &parts->remote);
        to->remote = &parts->remote;
    }
    if (from->mirror != NULL) {
        image_state_put_mirrored(from->mirror, &parts->mirror);
        to->mirror = &parts->mirror;
    }
    if (from->hidden != NULL) {
        HIDDEN_EXPORT(&parts->hidden, from->hidden);
        to->hidden = &parts->hidden;
    }
}

void image_topic_to_state(const struct image_topic *t, struct arena *arena,
                          struct image_state_topic *to)
{
    const struct wire_struct *schema = state_schema("topics");
    *to = (struct image_state_topic){ .id = t->id,
                                      .name = text_of(t->name),
                                      .n_configs = (int32_t)t->configs.n };
    layout_export(&TOPIC_LAYOUT, t, schema, to, arena);
    to->configs = layout_export_array(&CONFIG_LAYOUT, t->configs.items, t->configs.n,
                                      message_field(schema, "configs")->of, arena);
}

static void put_deleted_topic(struct arena *arena, const struct image_topic *t,
                              struct image_state_topic *to)
{
    size_t n = (size_t)t->n_partitions;
    struct partition_parts *parts = arena_alloc_array(arena, n, sizeof *parts);
    image_topic_to_state(t, arena, to);
    to->partitions = arena_alloc_array(arena, n, sizeof *to->partitions);
    to->n_partitions = t->n_partitions;
    for (size_t i = 0; i < n; i++) {
        image_partition_to_state(&t->partitions[i], &parts[i], &to->partitions[i]);
    }
}

static struct image_state_credential *put_credentials(struct arena *arena,
                                                      const struct image *image)
{
    struct image_state_credential *to = arena_zalloc_array(arena, image->n_credentials, sizeof *to);
    for (size_t i = 0; i < image->n_credentials; i++) {
        const struct scram_credential *c = &image->credentials[i]->scram;
        size_t len = scram_key_len(c->mechanism);
        to[i] = (struct image_state_credential){ .user = text_of(image->credentials[i]->user),
                                                 .mechanism = (int8_t)c->mechanism,
                                                 .rounds = c->rounds,
                                                 .salt = bytes_of(c->salt, c->salt_len),
                                                 .stored_key = bytes_of(c->stored_key, len),
                                                 .server_key = bytes_of(c->server_key, len) };
    }
    return to;
}

static struct image_state_rule *put_rules(struct arena *arena, const struct image *image,
                                          int32_t *ret_n)
{
    struct acl_rule *rules;
    size_t n = acl_find(image->acl, NULL, arena, &rules);
    struct image_state_rule *to = arena_zalloc_array(arena, n, sizeof *to);
    for (size_t i = 0; i < n; i++) {
        to[i] = (struct image_state_rule)ACL_RULE_FIELDS(&rules[i]);
    }
    *ret_n = (int32_t)n;
    return to;
}

static struct image_state_authority *put_authorities(struct arena *arena, const struct image *image)
{
    struct image_state_authority *to = arena_zalloc_array(arena, image->n_authorities, sizeof *to);
    for (unsigned i = 0; i < image->n_authorities; i++) {
        const struct image_authority *a = &image->authorities[i];
        to[i] = (struct image_state_authority){ a->certificate, a->keys, a->n_keys };
    }
    return to;
}

static struct image_state_quota *put_quotas(struct arena *arena, const struct image *image)
{
    size_t n = quotas_count(image->quotas);
    struct image_state_quota *to = arena_zalloc_array(arena, n, sizeof *to);
    for (size_t i = 0; i < n; i++) {
        const struct quota *q = quotas_at(image->quotas, i);
        to[i] = (struct image_state_quota){ QUOTA_ENTITY_FIELDS(&q->entity) };
        to[i].values = arena_zalloc_array(arena, QUOTA_KINDS, sizeof *to[i].values);
        for (unsigned kind = 0; kind < QUOTA_KINDS; kind++) {
            if (q->values[kind] > 0) {
                to[i].values[to[i].n_values++] =
                    (struct image_state_value){ (int8_t)kind, q->values[kind] };
            }
        }
    }
    return to;
}

static struct image_state_token *put_tokens(struct arena *arena, const struct image *image)
{
    struct image_state_token *to = arena_zalloc_array(arena, image->n_tokens, sizeof *to);
    for (size_t i = 0; i < image->n_tokens; i++) {
        layout_export(&TOKEN_LAYOUT, image->tokens[i], state_schema("tokens"), &to[i], arena);
    }
    return to;
}

static void put_trail(struct arena *arena, const struct trail *trail, struct image_state *to)
{
    to->last_event_id = trail->last_id;
    to->overflows = arena_zalloc_array(arena, TRAIL_RINGS, sizeof *to->overflows);
    for (unsigned i = 0; i < TRAIL_RINGS; i++) {
        const struct trail_overflow *from = &trail->rings[i].overflow;
        if (from->n_events > 0) {
            to->overflows[to->n_overflows++] = (struct image_state_overflow){
                .ring = (int8_t)i,
                .n_events = from->n_events,
                .time_ms = from->time_ms,
                .max_bytes = from->max_bytes,
                .principal = text_of(from->principal),
            };
        }
    }
}

void image_to_state(const struct image *image, struct arena *arena, struct image_state *to)
{
    *to = (struct image_state){ .index = (int64_t)image->index,
                                .base = (int64_t)image->base,
                                .cluster_id = text_of(image->cluster_id),
                                .next_producer_id = image->next_producer_id,
                                .n_features = (int32_t)image->n_features,
                                .n_brokers = (int32_t)image->n_brokers,
                                .n_reserved = (int32_t)image->n_reserved,
                                .n_resources = (int32_t)image->n_resources,
                                .restore_stage = (int8_t)image->restore_stage,
                                .decoy_key = image_decoy_key(image),
                                .tokens = put_tokens(arena, image),
                                .n_tokens = (int32_t)image->n_tokens,
                                .credentials = put_credentials(arena, image),
                                .n_credentials = (int32_t)image->n_credentials,
                                .authority_epoch = image->authority_epoch,
                                .authorities = put_authorities(arena, image),
                                .n_authorities = (int32_t)image->n_authorities,
                                .quotas = put_quotas(arena, image),
                                .n_quotas = (int32_t)quotas_count(image->quotas) };
    put_trail(arena, &image->trail, to);
    to->tombstones = image->tombstones;
    to->n_tombstones = (int32_t)image->n_tombstones;
    to->mirrors = layout_export_array(&MIRROR_LAYOUT, image->mirrors, image->n_mirrors,
                                      state_schema("mirrors"), arena);
    to->n_mirrors = (int32_t)image->n_mirrors;
    to->rules = put_rules(arena, image, &to->n_rules);
    to->features = layout_export_array(&FEATURE_LAYOUT, image->features, image->n_features,
                                       state_schema("features"), arena);
    to->brokers = arena_zalloc_array(arena, image->n_brokers, sizeof *to->brokers);
    to->reserved = layout_export_array(&RESERVED_LAYOUT, image->reserved, image->n_reserved,
                                       state_schema("reserved"), arena);
    to->resources = arena_zalloc_array(arena, image->n_resources, sizeof *to->resources);

    for (size_t i = 0; i < image->n_brokers; i++) {
        put_broker(arena, image->brokers[i], &to->brokers[i]);
    }

    to->kept_topics = arena_zalloc_array(arena, image->n_kept, sizeof *to->kept_topics);
    to->n_kept_topics = (int32_t)image->n_kept;
    for (size_t i = 0; i < image->n_kept; i++) {
        put_deleted_topic(arena, image->kept[i], &to->kept_topics[i]);
    }
    to->deleted_topics = arena_zalloc_array(arena, image->n_deleted, sizeof *to->deleted_topics);
    to->n_deleted_topics = (int32_t)image->n_deleted;
    for (size_t i = 0; i < image->n_deleted; i++) {
        put_deleted_topic(arena, image->deleted[i], &to->deleted_topics[i]);
    }
    for (size_t i = 0; i < image->n_resources; i++) {
        const struct resource_entry *r = &image->resources[i];
        to->resources[i].type = (int8_t)r->type;
        to->resources[i].name = text_of(r->name);
        to->resources[i].n_configs = (int32_t)r->configs.n;
        to->resources[i].configs =
            layout_export_array(&CONFIG_LAYOUT, r->configs.items, r->configs.n,
                                message_field(state_schema("resources"), "configs")->of, arena);
    }
}

static int16_t image_state_version(const struct image *image)
{
    /* Up to LEVEL_OF_KEYS each level has a version. A later level has one only if it added a field:
     * the releases of the other levels would refuse a version with that number. */
    int16_t level = image_level(image);
    return level <= LEVEL_OF_KEYS ? level : wire_version_at(&meta_image_state, level);
}

struct image_encoder *image_encoder_new(const struct image *image)
{
    int16_t version = image_state_version(image);
    uint8_t prefix[VERSION_BYTES];
    struct image_state state;
    struct arena arena = { 0 };
    store_be16(prefix, (uint16_t)version);
    image_to_state(image, &arena, &state);
    struct image_encoder *e = image_encoder_of_state(
        image, &state, version, bytes_of(prefix, sizeof prefix), &image->trail);
    arena_release(&arena);
    return e;
}

void image_encode(const struct image *image, struct buf *to)
{
    struct image_encoder *e = image_encoder_new(image);
    struct buf encoded = { 0 };
    image_encoder_step(e, SIZE_MAX, &encoded);
    image_encoder_free(e);
    buf_put(to, encoded.data, encoded.len);
    buf_release(&encoded);
}

void image_encode_without_topics(const struct image *image, struct buf *to)
{
    struct image_state state;
    struct arena arena = { 0 };
    image_to_state(image, &arena, &state);
    struct bytes encoded =
        message_encode(meta_image_state.request, image_state_version(image), &state, &arena);
    buf_put(to, encoded.data, encoded.len);
    arena_release(&arena);
}

/* ---- decoding ---------------------------------------------------------------------------------*/

static struct image_remote *image_state_get_remote(const struct image_state_remote *from)
{
    struct image_remote *to = mem_zalloc(sizeof *to);
    REMOTE_FIELDS(COPY_FIELD, NO_ARRAY)
    return to;
}

static struct image_mirrored *image_state_get_mirrored(const struct image_state_mirrored *from)
{
    struct image_mirrored *to = mem_zalloc(sizeof *to);
    MIRRORED_FIELDS(COPY_FIELD, NO_ARRAY)
    return to;
}

static bool get_partition(const struct image_state_partition *from, struct image_partition *to)
{
    bool valid = from->n_replicas > 0 && from->n_replicas <= IMAGE_REPLICAS_MAX &&
                 from->n_isr <= from->n_replicas && from->n_elr <= from->n_replicas &&
                 from->n_adding <= from->n_replicas && from->n_removing <= from->n_replicas &&
                 (from->n_directories < 0 || from->n_directories == from->n_replicas) &&
                 from->leader_epoch >= 0 && from->leader_epoch <= IMAGE_EPOCH_MAX &&
                 from->epoch >= 0 && from->epoch <= IMAGE_EPOCH_MAX;
    if (!valid) {
        return false;
    }
    PARTITION_FIELDS(COPY_FIELD, NO_ARRAY)
    image_set_lists(to, id_list_of(from->replicas, from->n_replicas),
                    id_list_of(from->isr, from->n_isr), id_list_of(from->elr, from->n_elr),
                    id_list_of(from->adding, from->n_adding),
                    id_list_of(from->removing, from->n_removing));
    if (from->n_directories > 0) {
        image_set_directories(to, from->directories);
    }
    to->remote = from->remote != NULL ? image_state_get_remote(from->remote) : NULL;
    to->mirror = from->mirror != NULL ? image_state_get_mirrored(from->mirror) : NULL;
    to->hidden = from->hidden != NULL ? image_hidden_from_state(from->hidden) : NULL;
    return (to->remote == NULL || image_remote_is_valid(to->remote)) &&
           (to->hidden == NULL || hidden_is_valid(to->hidden)) &&
           (to->mirror == NULL || image_mirrored_is_valid(to->mirror));
}

static bool get_configs(struct image_configs *to, const struct image_state_config *items, int32_t n)
{
    for (int32_t i = 0; i < n; i++) {
        if (!image_name_fits(items[i].name)) {
            return false;
        }
        config_set_put(to, items[i].name, items[i].value);
    }
    return true;
}

static bool get_topic(struct image *image, const struct image_state_topic *from)
{
    if (image_topic_by_id(image, &from->id) != NULL || image_topic(image, from->name) != NULL ||
        from->fate < 0 || from->fate >= KEPT_FATES || from->name.len == 0 ||
        !image_name_fits(from->name) ||
        !image_mirror_state_is_valid(from->mirror, from->mirror_state, from->first_epoch)) {
        return false;
    }
    struct image_topic *topic = image_add_topic(image, &from->id, from->name);
    layout_import(&TOPIC_LAYOUT, topic, state_schema("topics"), from);
    if (!get_configs(&topic->configs, from->configs, from->n_configs)) {
        return false;
    }
    struct image_partition *p = image_add_partitions(image, topic, from->n_partitions);
    for (int32_t i = 0; i < from->n_partitions; i++) {
        if (!get_partition(&from->partitions[i], &p[i]) ||
            (p[i].mirror == NULL) != (topic->mirror_state == MIRROR_NONE)) {
            return false;
        }
        p[i].led_since = image->index;
        if (p[i].recovered_epoch < 0) {
            p[i].recovered_epoch = p[i].leader_epoch;
        }
        image_partition_changed(image, topic, i);
    }
    image_topic_changed(image, topic);
    return true;
}

static bool get_deleted_topics(struct image *image, const struct image_state_topic *from, int32_t n)
{
    for (int32_t i = 0; i < n; i++) {
        if (!get_topic(image, &from[i])) {
            return false;
        }
        image_remove_topic(image, image_find_topic(image, &from[i].id));
    }
    return true;
}

static void get_broker(struct image *image, const struct image_state_broker *from)
{
    struct broker_entry *entry = image_add_broker(image, from->id);
    layout_release(&BROKER_LAYOUT, &entry->broker);
    layout_import(&BROKER_LAYOUT, &entry->broker, state_schema("brokers"), from);
    entry->open = from->open;
    for (int32_t i = 0; i < from->n_results; i++) {
        const struct image_state_result *r = &from->results[i];
        image_put_result(entry, r->sequence,
                         (struct apply_result){ (enum kafka_error)r->error, r->value });
    }
}

static bool get_credentials(struct image *image, const struct image_state *from)
{
    image_keep_decoy_key(image, from->decoy_key);
    for (int32_t i = 0; i < from->n_credentials; i++) {
        const struct image_state_credential *c = &from->credentials[i];
        struct scram_credential credential;
        if (c->user.len == 0 || !image_name_fits(c->user) ||
            !image_read_credential(c->mechanism, c->rounds, c->salt, c->stored_key, c->server_key,
                                   &credential)) {
            return false;
        }
        image_put_credential(image, c->user, &credential);
    }
    return true;
}

static bool get_rules(struct image *image, const struct image_state *from)
{
    for (int32_t i = 0; i < from->n_rules; i++) {
        const struct acl_rule rule = ACL_RULE_OF(&from->rules[i]);
        if (acl_rule_fault(&rule) != NULL) {
            return false;
        }
        acl_add(image->acl, &rule);
    }
    return true;
}

static bool get_authorities(struct image *image, const struct image_state *from)
{
    struct image_authority all[IMAGE_AUTHORITIES_MAX];
    for (int32_t i = 0; i < from->n_authorities && i < IMAGE_AUTHORITIES_MAX; i++) {
        all[i] = IMAGE_AUTHORITY_OF(&from->authorities[i]);
    }
    image->authority_epoch = from->authority_epoch;
    return image_put_authorities(image, all, from->n_authorities);
}

static bool get_quotas(struct image *image, const struct image_state *from)
{
    for (int32_t i = 0; i < from->n_quotas; i++) {
        const struct image_state_quota *q = &from->quotas[i];
        const struct quota_entity entity = QUOTA_ENTITY_OF(q);
        if (quota_entity_fault(&entity) != NULL) {
            return false;
        }
        for (int32_t v = 0; v < q->n_values; v++) {
            enum quota_kind kind = (enum quota_kind)q->values[v].kind;
            if (quota_fault(&entity, kind, q->values[v].value) != NULL) {
                return false;
            }
            quotas_set(image->quotas, &entity, kind, q->values[v].value);
        }
    }
    return true;
}

static bool get_tokens(struct image *image, const struct image_state *from)
{
    for (int32_t i = 0; i < from->n_tokens; i++) {
        struct command_set_token command;
        message_convert(meta_command_set_token.request, &command, state_schema("tokens"),
                        &from->tokens[i], NULL);
        if (!image_put_token(image, &command)) {
            return false;
        }
    }
    return true;
}

static bool get_mirrors(struct image *image, const struct image_state *from)
{
    for (int32_t i = 0; i < from->n_mirrors; i++) {
        struct image_mirror *mirror = image_add_mirror(image, from->mirrors[i].name);
        if (mirror == NULL) {
            return false;
        }
        layout_import(&MIRROR_LAYOUT, mirror, state_schema("mirrors"), &from->mirrors[i]);
    }
    return true;
}

static bool get_trail(struct trail *trail, const struct image_state *from)
{
    trail->last_id = from->last_event_id;
    for (int32_t i = 0; i < from->n_trail; i++) {
        if (i >= TRAIL_RINGS || !trail_load(trail, (enum trail_ring_id)i, from->trail[i])) {
            return false;
        }
    }
    for (int32_t i = 0; i < from->n_overflows; i++) {
        const struct image_state_overflow *o = &from->overflows[i];
        if (o->ring < 0 || o->ring >= TRAIL_RINGS || trail->rings[o->ring].overflow.n_events > 0 ||
            o->n_events <= 0 || o->n_events > trail->last_id) {
            return false;
        }
        trail->rings[o->ring].overflow =
            (struct trail_overflow){ o->n_events, o->time_ms, o->max_bytes,
                                     text_dup(o->principal) };
    }
    return trail->last_id >= 0 && trail->last_id < INT64_MAX / 2;
}

static bool get_all(struct image *image, const struct image_state *from)
{
    image->index = (uint64_t)from->index;
    image->base = (uint64_t)from->base;
    image->next_producer_id = from->next_producer_id;
    image->restore_stage = (enum image_restore_stage)from->restore_stage;
    free(image->cluster_id);
    image->cluster_id = text_dup(from->cluster_id);
    for (int32_t i = 0; i < from->n_features; i++) {
        if (!image_name_fits(from->features[i].name)) {
            return false;
        }
        image_put_feature(image, from->features[i].name, from->features[i].level);
    }
    for (int32_t i = 0; i < from->n_brokers; i++) {
        get_broker(image, &from->brokers[i]);
    }
    for (int32_t i = 0; i < from->n_reserved; i++) {
        image_reserve_id(image, from->reserved[i].id, &from->reserved[i].directory);
    }
    for (int32_t i = 0; i < from->n_tombstones; i++) {
        image_add_tombstone(image, &from->tombstones[i]);
    }
    /* Deleted topics come first, since their names may be in use again. */
    if (!get_deleted_topics(image, from->deleted_topics, from->n_deleted_topics) ||
        !get_deleted_topics(image, from->kept_topics, from->n_kept_topics)) {
        return false;
    }
    for (int32_t i = 0; i < from->n_topics; i++) {
        if (!get_topic(image, &from->topics[i])) {
            return false;
        }
    }
    for (int32_t i = 0; i < from->n_resources; i++) {
        const struct image_state_resource *r = &from->resources[i];
        enum image_resource type = (enum image_resource)r->type;
        if (type == IMAGE_TOPIC || !image_name_fits(r->name) || r->n_configs == 0 ||
            !get_configs(image_own_configs(image, type, r->name), r->configs, r->n_configs)) {
            return false;
        }
    }
    image->placement_index = image->index;
    if (image_default_leader_racks(image).len > 0) {
        image_leader_racks_changed(image, NULL);
    }
    return get_credentials(image, from) && get_rules(image, from) && get_authorities(image, from) &&
           get_quotas(image, from) && get_tokens(image, from) && get_mirrors(image, from) &&
           get_trail(&image->trail, from) && from->base >= 0 && from->index >= from->base &&
           from->index < INT64_MAX;
}

struct image *image_from_state(const struct image_state *from)
{
    struct image *image = image_new();
    if (!get_all(image, from)) {
        image_free(image);
        return NULL;
    }
    return image;
}

int image_decode(struct bytes from, struct image **ret_image)
{
    struct image_state state;
    struct arena arena;
    if (from.len < VERSION_BYTES) {
        return -EBADMSG;
    }
    int16_t version = (int16_t)load_be16(from.data);
    if (version > meta_image_state.max_version) {
        return -ENOTSUP;
    }
    arena_init(&arena, 0);
    struct bytes body = bytes_part(from, VERSION_BYTES, from.len - VERSION_BYTES);
    struct wire_error error =
        wire_decode(meta_image_state.request, version, true, body, &arena, &state, NULL);
    struct image *image = version >= 0 && error.result == WIRE_OK ? image_from_state(&state) : NULL;
    arena_release(&arena);
    if (image == NULL) {
        return -EBADMSG;
    }
    *ret_image = image;
    return 0;
}
