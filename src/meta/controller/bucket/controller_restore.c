/* Fills a new cluster from the backup of another one. All of it is one Raft entry, so a crash
 * leaves nothing or everything.
 *
 * No broker serves yet. Partitions are created without a leader, and with all registered replicas
 * in sync: each of them has an empty log, and the records are in the bucket. */
#include "meta/controller/controller.h"

#include "meta/image/internal.h"

#include "meta/controller/mirror/controller_mirror.h"
#include "meta/controller/moves/placement.h"

#include <chronik/meta/agreed.h>
#include <chronik/meta/defaults.h>
#include <chronik/meta/registry_record.h>

/* The old cluster has given out fewer producer ids since its backup. */
static const int64_t RESTORE_PRODUCER_IDS_APART = (int64_t)1 << 40;

struct restoration {
    struct controller *c;
    struct decision *d;
    const struct meta_restore_request *request;
    const struct image *backup;
    struct placement placement;
    int32_t n_ranges; /* of the request that are used up */
    bool is_invalid;  /* a topic's command would be rejected */
};

static void restore_begin_placement(struct restoration *r)
{
    struct placement *p = &r->placement;
    placement_init(p, r->c->image, &r->c->prng, r->d->arena);
    for (p->n_usable = 0; p->n_usable < p->n; p->n_usable++) {
        p->brokers[p->n_usable].usable = true;
    }
    for (size_t i = 0; i < r->c->n_nodes; i++) {
        if (r->c->nodes[i].votes) {
            placement_expect(p, r->c->nodes[i].id, r->d->arena);
        }
    }
}

static void restore_place(struct restoration *r, const struct image_topic *topic,
                          struct command_create_partitions_partition *to)
{
    int32_t ids[IMAGE_REPLICAS_MAX];
    size_t n = min_u64((uint64_t)image_replication(topic), r->placement.n);
    check(placement_choose(&r->placement, (unsigned)n, ids));
    *to = (struct command_create_partitions_partition){
        .leader = -1,
        .leader_epoch = topic->is_mounted ? IMAGE_EPOCH_MOUNTED : r->request->epoch,
        .replicas = arena_dup(r->d->arena, ids, n * sizeof *ids),
        .n_replicas = (int32_t)n,
        .isr = arena_zalloc_array(r->d->arena, n, sizeof *ids),
        .n_directories = -1,
    };
    for (size_t i = 0; i < n; i++) {
        if (image_broker(r->c->image, ids[i]) != NULL) {
            to->isr[to->n_isr++] = ids[i];
        }
    }
}

#define RESTORE_FIELD(m) to->m = from->m;

/* The requester lists its ranges in the order of the backup's partitions. */
static struct command_create_partitions_remote *
restore_next_range(struct restoration *r, const struct image_topic *topic, int32_t partition)
{
    if (r->n_ranges == r->request->n_ranges) {
        return NULL;
    }
    const struct meta_restore_request_range *from = &r->request->ranges[r->n_ranges];
    if (from->partition != partition || !uuid_equal(&from->topic_id, &topic->id)) {
        return NULL;
    }
    struct command_create_partitions_remote *to = arena_zalloc(r->d->arena, sizeof *to);
    REMOTE_FIELDS(RESTORE_FIELD, NO_ARRAY)
    r->n_ranges++;
    return to;
}

static void restore_origins(const struct restoration *r, const struct image_topic *topic,
                            struct command_create_partitions_made *made)
{
    bool takes = r->request->takes;
    made->origins =
        arena_zalloc_array(r->d->arena, (size_t)topic->n_origins + 1, sizeof *made->origins);
    for (int32_t i = 0; i < topic->n_origins; i++) {
        const struct image_origin *o = &topic->origins[i];
        made->origins[made->n_origins++] =
            (struct command_create_partitions_origin){ text_of(o->cluster_id), o->below_epoch,
                                                       takes && o->is_owned };
    }
    if (!topic->is_mounted) {
        made->origins[made->n_origins++] =
            (struct command_create_partitions_origin){ text_of(image_cluster_id(r->backup)),
                                                       r->request->epoch, takes };
    }
}

static void restore_topic_configs(const struct restoration *r, const struct image_topic *topic,
                                  struct command_create_partitions_made *made)
{
    struct config_change pins[DEFAULTS_COUNT];
    size_t n_pins = defaults_to_pin(r->backup, topic, r->c->file, r->d->arena, pins);
    made->configs =
        arena_zalloc_array(r->d->arena, topic->configs.n + n_pins, sizeof *made->configs);
    for (size_t i = 0; i < topic->configs.n; i++) {
        made->configs[made->n_configs].name = text_of(topic->configs.items[i].name);
        made->configs[made->n_configs++].value = text_of(topic->configs.items[i].value);
    }
    for (size_t i = 0; i < n_pins; i++) {
        made->configs[made->n_configs].name = pins[i].name;
        made->configs[made->n_configs++].value = pins[i].value;
    }
}

static void restore_topic(struct restoration *r, const struct image_topic *topic)
{
    struct arena *arena = r->d->arena;
    size_t n = (size_t)topic->n_partitions;
    struct command_create_partitions_made made = {
        .name = text_of(topic->name),
        .internal = topic->internal,
        .adopted = topic->adopted,
        .by_default = topic->by_default,
        .remote_id = topic->remote_id,
        .is_purging = topic->is_purging,
        .is_mounted = topic->is_mounted,
        .restored_ends = arena_zalloc_array(arena, n, sizeof(int64_t)),
        .n_restored_ends = topic->is_mounted ? 0 : topic->n_partitions,
    };
    struct command_create_partitions command = {
        .topic_id = topic->id,
        .made = &made,
        .partitions = arena_zalloc_array(arena, n, sizeof *command.partitions),
        .n_partitions = topic->n_partitions,
    };
    restore_origins(r, topic, &made);
    restore_topic_configs(r, topic, &made);
    placement_begin_topic(&r->placement, NULL, leader_racks_of(r->backup, topic));
    for (int32_t i = 0; i < topic->n_partitions; i++) {
        struct command_create_partitions_partition *p = &command.partitions[i];
        restore_place(r, topic, p);
        p->remote = restore_next_range(r, topic, i);
        made.restored_ends[i] = p->remote != NULL ? max_i64(p->remote->end, 0) : 0;
    }
    r->is_invalid |= !image_origins_are_valid(&command);
    decision_add(r->d, COMMAND_CREATE_PARTITIONS, -1, &command);
    controller_inherit_hidden(r->d, topic, &command);
}

/* The owner of a deleted topic's objects has to purge them, and may undelete it until then. */
static void restore_topics(struct restoration *r)
{
    restore_begin_placement(r);
    for (size_t i = 0; r->request->takes && i < image_deleted_count(r->backup); i++) {
        const struct command_delete_topic command = { .topic_id =
                                                          image_deleted_at(r->backup, i)->id };
        restore_topic(r, image_deleted_at(r->backup, i));
        controller_undelete_mirrored(r->d, image_deleted_at(r->backup, i), command.topic_id);
        decision_add(r->d, COMMAND_DELETE_TOPIC, -1, &command);
    }
    restore_begin_placement(r);
    for (size_t i = 0; i < image_topic_count(r->backup); i++) {
        if (topic_may_be_backed_up(image_topic_at(r->backup, i)->name)) {
            restore_topic(r, image_topic_at(r->backup, i));
        }
    }
}

static void restore_resource(const struct restoration *r, enum image_resource type,
                             struct text name, const struct image_configs *configs)
{
    struct command_change_configs command = { .type = (int8_t)type, .name = name };
    if (configs == NULL) {
        return;
    }
    command.changes = arena_zalloc_array(r->d->arena, configs->n, sizeof *command.changes);
    for (size_t i = 0; i < configs->n; i++) {
        command.changes[command.n_changes++] =
            (struct command_change_configs_change){ text_of(configs->items[i].name),
                                                    text_of(configs->items[i].value) };
    }
    decision_add(r->d, COMMAND_CHANGE_CONFIGS, -1, &command);
}

/* The settings of single brokers stay behind: these are other machines. */
static void restore_configs(const struct restoration *r, enum image_resource type)
{
    for (size_t i = 0; i < image_configs_count(r->backup, type); i++) {
        struct text name;
        const struct image_configs *configs = image_configs_at(r->backup, type, i, &name);
        if (type != IMAGE_BROKER || name.len == 0) {
            restore_resource(r, type, name, configs);
        }
    }
}

static void restore_tokens(const struct restoration *r)
{
    for (size_t i = 0; i < image_token_count(r->backup); i++) {
        struct command_set_token command = command_set_token_default;
        layout_export(&TOKEN_LAYOUT, image_token_at(r->backup, i), meta_command_set_token.request,
                      &command, r->d->arena);
        decision_add(r->d, COMMAND_SET_TOKEN, -1, &command);
    }
}

static void restore_authorities(const struct restoration *r)
{
    struct command_set_authorities_authority items[IMAGE_AUTHORITIES_MAX];
    struct command_set_authorities command = { .authorities = items };
    for (unsigned i = 0; i < image_authority_count(r->backup); i++) {
        const struct image_authority *a = image_authority_at(r->backup, i);
        items[command.n_authorities++] =
            (struct command_set_authorities_authority){ a->certificate, a->keys, a->n_keys };
    }
    if (r->request->keeps_authorities && command.n_authorities > 0) {
        decision_add(r->d, COMMAND_SET_AUTHORITIES, -1, &command);
    }
}

enum decide_result decide_restore(struct controller *c, const void *in, struct decision *d,
                                  void *out)
{
    struct restoration r = { .c = c, .d = d, .request = in };
    struct meta_restore_response *response = out;
    struct image *backup;
    if (decision_is_duplicate(c, d, 0) || image_restore_stage(c->image) == IMAGE_RESTORED) {
        return DECIDE_DONE;
    }
    if (image_restore_stage(c->image) != IMAGE_RESTORING || image_topic_count(c->image) > 0) {
        REFUSE_ITEM(d, response, KAFKA_INVALID_REQUEST, "the cluster is not empty");
        return DECIDE_DONE;
    }
    if (image_decode(r.request->image, &backup) != 0) {
        REFUSE_ITEM(d, response, KAFKA_UNSUPPORTED_VERSION,
                    "the controller cannot read the backup");
        return DECIDE_DONE;
    }
    /* A lower level would drop the mirrors, the offsets at which their copies end, or the
     * offsets below which records are hidden. */
    if ((image_level(backup) >= LEVEL_OF_MIRRORS && d->level < LEVEL_OF_MIRRORS) ||
        (image_level(backup) >= LEVEL_OF_MOVING_IN && d->level < LEVEL_OF_MOVING_IN) ||
        (image_level(backup) >= LEVEL_OF_HIDING && d->level < LEVEL_OF_HIDING)) {
        REFUSE_ITEM(d, response, KAFKA_UNSUPPORTED_VERSION,
                    "a node's release is older than the backup: upgrade it");
        image_free(backup);
        return DECIDE_DONE;
    }
    const struct command_allocate_producer_ids skip = {
        .count = 1, .next = image_next_producer_id(backup) + RESTORE_PRODUCER_IDS_APART
    };
    const struct command_set_restore done = { .stage = IMAGE_RESTORED };
    r.backup = backup;
    for (size_t i = 0; i < agreed_resource_count; i++) {
        const struct agreed_resource *agreed = &agreed_resources[i];
        if (agreed->restore != NULL) {
            restore_resource(&r, IMAGE_AGREED, text_of(agreed->name), agreed->restore(backup));
        }
    }
    restore_configs(&r, IMAGE_BROKER);
    restore_configs(&r, IMAGE_GROUP);
    restore_configs(&r, IMAGE_CLIENT_METRICS);
    restore_configs(&r, IMAGE_POLICY);
    if (r.request->takes) {
        controller_inherit_strays(d, backup);
    }
    restore_topics(&r);
    controller_take_over(c, d, backup);
    restore_tokens(&r);
    restore_authorities(&r);
    controller_restore_mirrors(c, d, backup);
    decision_add(d, COMMAND_ALLOCATE_PRODUCER_IDS, -1, &skip);
    if (r.is_invalid || r.n_ranges != r.request->n_ranges) {
        decision_release(d);
        REFUSE_ITEM(d, response, KAFKA_INVALID_REQUEST, "the remote ranges do not fit the backup");
    } else {
        decision_add(d, COMMAND_SET_RESTORE, 0, &done);
    }
    image_free(backup);
    return DECIDE_DONE;
}
