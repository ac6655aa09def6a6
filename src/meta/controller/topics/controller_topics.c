/* Creating and deleting topics, and adding partitions.
 *
 * The order of the checks, and the errors, are Apache Kafka's, so that clients' retries and
 * messages fit. Source: Kafka documentation, "CreateTopics"; KIP-464 (defaults with -1), KIP-516
 * (ids). */
#include "meta/controller/controller.h"

#include "meta/controller/mirror/controller_mirror.h"
#include "controller_policy.h"
#include "meta/controller/moves/placement.h"
#include "topic_name.h"

#include <chronik/meta/duty.h>
#include <chronik/meta/registry_record.h>

#include <inttypes.h>

bool decide_topic_op(struct decision *d, const struct image_topic *topic, enum topic_op op,
                     int16_t *error, struct text *message)
{
    enum topic_kind kind = topic_kind_of(topic);
    if (op == TOPIC_OP_DELETE && image_topic_is_protected(topic)) {
        *error = KAFKA_POLICY_VIOLATION;
        *message = arena_printf(d->arena,
                                "The topic %s is protected: set " PROTECTION_CONFIG "=false first.",
                                topic->name);
        return false;
    }
    if (topic_kind_allows(kind, op)) {
        return true;
    }
    *error = (int16_t)topic_kind_check(kind, op);
    *message = text_of(topic_kind_message(kind, op, topic->name, d->arena));
    return false;
}

/* ---- shared by CreateTopics and CreatePartitions ----------------------------------------------*/

/* Voters that have not registered yet count too; otherwise topics created before they do would have
 * too few replicas for ever. */
void controller_begin_placement(struct controller *c, struct decision *d, struct placement *ret_p)
{
    placement_init(ret_p, c->image, &c->prng, d->arena);
    for (size_t i = 0; i < c->n_nodes; i++) {
        if (c->nodes[i].votes) {
            placement_expect(ret_p, c->nodes[i].id, d->arena);
        }
    }
    placement_drop_cordoned(ret_p);
}

static void decide_fill(const struct controller *c, struct arena *arena, const int32_t *replicas,
                        int32_t n, struct command_create_partitions_partition *to)
{
    *to = (struct command_create_partitions_partition){ .n_directories = -1, .n_replicas = n };
    to->replicas = arena_dup(arena, replicas, (size_t)n * sizeof *replicas);
    /* The in-sync set is the replicas that serve now, in order. */
    to->isr = arena_zalloc_array(arena, (size_t)n, sizeof *to->isr);
    for (int32_t i = 0; i < n; i++) {
        if (broker_usable(c->image, replicas[i])) {
            to->isr[to->n_isr++] = replicas[i];
        }
    }

    to->leader = to->n_isr > 0 ? to->isr[0] : -1;
}

struct command_create_partitions_partition *controller_place(const struct controller *c,
                                                             struct decision *d,
                                                             struct placement *placement, int32_t n,
                                                             int32_t replication)
{
    int32_t ids[IMAGE_REPLICAS_MAX];
    struct command_create_partitions_partition *partitions =
        arena_zalloc_array(d->arena, (size_t)n, sizeof *partitions);
    for (int32_t i = 0; i < n; i++) {
        if (!placement_choose(placement, (unsigned)replication, ids)) {
            return NULL;
        }
        decide_fill(c, d->arena, ids, replication, &partitions[i]);
    }
    return partitions;
}

#define ASSIGNMENT_FAULT(...)                                                                      \
    arena_printf(arena, "The manual partition assignment includes " __VA_ARGS__).data

const char *controller_check_replicas(const struct controller *c, struct arena *arena,
                                      const int32_t *ids, int32_t n, int32_t n_expected)
{
    bool serves = false;
    if (n <= 0) {
        return ASSIGNMENT_FAULT("an empty replica list.");
    }
    if (n > IMAGE_REPLICAS_MAX) {
        return ASSIGNMENT_FAULT("a partition with more than %d replicas.", IMAGE_REPLICAS_MAX);
    }
    for (int32_t i = 0; i < n; i++) {
        if (image_has(ids, (unsigned)i, ids[i])) {
            return ASSIGNMENT_FAULT("the broker %d more than once.", (int)ids[i]);
        }
        if (image_broker(c->image, ids[i]) == NULL) {
            return ASSIGNMENT_FAULT("broker %d, but no such broker is registered.", (int)ids[i]);
        }
        if (broker_duty(c->image, ids[i]) == DUTY_DRAINING) {
            return ASSIGNMENT_FAULT("broker %d, which is being drained.", (int)ids[i]);
        }
        if (broker_dirs_are_cordoned(c->image, ids[i])) {
            return ASSIGNMENT_FAULT("broker %d, but all its log directories are cordoned.",
                                    (int)ids[i]);
        }
        serves = serves || broker_usable(c->image, ids[i]);
    }
    if (n_expected >= 0 && n != n_expected) {
        return ASSIGNMENT_FAULT("a partition with %d replica(s), but this is not consistent with "
                                "previous partitions, which have %d replica(s).",
                                (int)n, (int)n_expected);
    }
    return serves ? NULL
                  : "All brokers of a partition's manual assignment are fenced or shutting down";
}

/* Returns true if the request may create `n` more partitions, and counts them. The setting does
 * not stop a coordinator's topic, without which no group or transaction works. */
static bool decide_has_room(const struct controller *c, struct decision *d, int64_t n,
                            bool internal, struct text *ret_message)
{
    struct config_layers layers = controller_layers(c);
    int64_t limit = config_number(&layers, SETTING_CHRONIK_PARTITIONS_MAX);
    int64_t total = (int64_t)image_partition_count(c->image) + d->n_placed + n;
    if (d->n_partitions + n > META_BATCH_MAX) {
        *ret_message = arena_printf(
            d->arena,
            "Too many partitions: a request may create %d. Add the others with further requests.",
            META_BATCH_MAX);
        return false;
    }
    if (total > IMAGE_PARTITIONS_MAX && d->level < LEVEL_OF_SCALE) {
        *ret_message =
            arena_printf(d->arena,
                         "Too many partitions: a cluster may have %d below " LEVEL_FEATURE
                         " %d. Raise that (chronikctl upgrade), and chronik.partitions.max.",
                         IMAGE_PARTITIONS_MAX, LEVEL_OF_SCALE);
        return false;
    }
    if (total > (internal ? IMAGE_CLUSTER_PARTITIONS_MAX : limit)) {
        *ret_message = arena_printf(d->arena,
                                    "Too many partitions: the cluster would have %" PRId64
                                    ", and chronik.partitions.max is %" PRId64
                                    ". Delete topics, or raise that setting.",
                                    total, limit);
        return false;
    }
    d->n_partitions += n;
    return true;
}

/* ---- creating ---------------------------------------------------------------------------------*/

static struct command_create_partitions_partition *
assign_replicas(struct controller *c, struct decision *d,
                const struct meta_create_topics_request_topic *topic,
                struct meta_create_topics_response_topic *out)
{
    int32_t n = topic->n_assignments, width = -1;
    struct command_create_partitions_partition *partitions =
        arena_zalloc_array(d->arena, (size_t)n, sizeof *partitions);
    if (topic->replication != -1 || topic->partitions != -1) {
        REFUSE_ITEM(d, out, KAFKA_INVALID_REQUEST,
                    "A manual partition assignment was specified, but %s was not set to -1",
                    topic->replication != -1 ? "replication factor" : "the number of partitions");
        return NULL;
    }
    if (!decide_has_room(c, d, n, topic->internal, &out->message)) {
        out->error = KAFKA_INVALID_PARTITIONS;
        return NULL;
    }
    for (int32_t i = 0; i < n; i++) {
        const struct meta_create_topics_request_assignment *a = &topic->assignments[i];
        const char *wrong =
            controller_check_replicas(c, d->arena, a->replicas, a->n_replicas, width);
        if (a->partition < 0 || a->partition >= n || partitions[a->partition].n_replicas > 0) {
            wrong = "The partitions of a manual assignment must be numbered from 0, without gaps";
        }
        if (wrong != NULL) {
            REFUSE_ITEM(d, out, KAFKA_INVALID_REPLICA_ASSIGNMENT, "%s", wrong);
            return NULL;
        }
        width = a->n_replicas;
        decide_fill(c, d->arena, a->replicas, a->n_replicas, &partitions[a->partition]);
    }
    out->partitions = n;
    out->replication = (int16_t)width;
    return partitions;
}

struct command_create_partitions_partition *
controller_place_replicas(struct controller *c, struct decision *d, struct placement *placement,
                          const struct meta_create_topics_request_topic *topic,
                          struct meta_create_topics_response_topic *out)
{
    int32_t n = topic->partitions == -1 ? c->default_partitions : topic->partitions;
    int32_t replication = topic->replication == -1 ? c->default_replication : topic->replication;
    if (topic->replication == -1 || topic->internal) { /* it grows when more brokers join */
        replication = (int32_t)min_i64(replication, max_i64((int64_t)placement->n, 1));
    }
    if (topic->replication != -1 && topic->replication <= 0) {
        REFUSE_ITEM(d, out, KAFKA_INVALID_REPLICATION_FACTOR,
                    "Replication factor must be larger than 0, or -1 to use the default value");
        return NULL;
    }
    if (n <= 0) {
        REFUSE_ITEM(d, out, KAFKA_INVALID_PARTITIONS,
                    "Number of partitions must be larger than 0, or -1 to use the default value");
        return NULL;
    }
    if (!decide_has_room(c, d, n, topic->internal, &out->message)) {
        out->error = KAFKA_INVALID_PARTITIONS;
        return NULL;
    }
    struct command_create_partitions_partition *partitions =
        controller_place(c, d, placement, n, replication);
    if (partitions == NULL) {
        REFUSE_ITEM(
            d, out, KAFKA_INVALID_REPLICATION_FACTOR,
            "Unable to replicate the partition %d time(s): each replica needs a node of "
            "its own, and the cluster has %zu (%zu online). Ask for fewer replicas, or add nodes. "
            "Nodes that are drained, or whose log directories are all cordoned, do not count.",
            (int)replication, placement->n, placement->n_usable);
        return NULL;
    }
    out->partitions = n;
    out->replication = (int16_t)replication;
    return partitions;
}

/* Validates the topic's settings, and adds them to the command. */
static bool creation_configs(struct controller *c, struct decision *d,
                             const struct meta_create_topics_request_topic *topic,
                             struct command_create_partitions_made *made,
                             struct meta_create_topics_response_topic *out)
{
    struct config_layers layers = controller_layers(c);
    struct config_target target = { .scope = CONFIG_TOPIC, .below = &layers, .level = d->level };
    struct config_op *ops = arena_zalloc_array(d->arena, (size_t)topic->n_configs, sizeof *ops);
    struct config_changes changes;
    struct text message;
    for (int32_t i = 0; i < topic->n_configs; i++) {
        ops[i] = (struct config_op){ .kind = CONFIG_SET,
                                     .name = topic->configs[i].name,
                                     .value = topic->configs[i].value };
    }
    controller_offer_tiering(c, d, &target);
    target.may_tier |= !uuid_is_zero(&made->remote_id);
    enum kafka_error error =
        config_replace(&target, ops, (size_t)topic->n_configs, d->arena, &changes, &message);
    if (error != KAFKA_NONE) {
        out->error = (int16_t)error;
        out->message = message;
        return false;
    }
    if (!decide_leader_racks(d, &target, &changes, &out->error, &out->message)) {
        return false;
    }
    made->configs = arena_zalloc_array(d->arena, changes.n, sizeof *made->configs);
    for (size_t i = 0; i < changes.n; i++) {
        made->configs[made->n_configs++] =
            (struct command_create_partitions_config){ .name = changes.items[i].name,
                                                       .value = changes.items[i].value };
    }
    return true;
}

static struct text creation_leader_racks(const struct image *image,
                                         const struct command_create_partitions_made *made)
{
    for (int32_t i = 0; i < made->n_configs; i++) {
        if (text_is(made->configs[i].name, LEADER_RACKS_CONFIG)) {
            return made->configs[i].value;
        }
    }
    return leader_racks_of(image, NULL);
}

/* What all topics of a request share. */
struct creation {
    struct controller *c;
    struct decision *d;
    const struct meta_create_topics_request *request;
    struct placement placement;
    bool *repeated; /* per topic: its name occurs more than once */
};

/* Rejects requests that are invalid whatever the state of the cluster. */
static bool creation_is_valid(const struct creation *k, int32_t item,
                              struct meta_create_topics_response_topic *out)
{
    const struct meta_create_topics_request_topic *topic = &k->request->topics[item];
    if (k->repeated[item]) {
        REFUSE_ITEM(k->d, out, KAFKA_INVALID_REQUEST, "Duplicate topic name.");
        return false;
    }
    if (text_is(topic->name, METADATA_TOPIC)) {
        REFUSE_ITEM(k->d, out, KAFKA_INVALID_REQUEST,
                    "Creation of internal topic " METADATA_TOPIC " is prohibited.");
        return false;
    }
    for (int32_t i = 0; i < topic->n_configs; i++) {
        if (topic->configs[i].value.data == NULL) {
            REFUSE_ITEM(k->d, out, KAFKA_INVALID_CONFIG,
                        "Null value not supported for topic configs: %.*s",
                        TEXT_ARG(text_head(topic->configs[i].name, 200)));
            return false;
        }
    }
    return true;
}

static bool name_is_free(struct creation *k, struct text name,
                         struct meta_create_topics_response_topic *out)
{
    struct text message;
    if (image_topic(k->c->image, name) != NULL) {
        REFUSE_ITEM(k->d, out, KAFKA_TOPIC_ALREADY_EXISTS, "Topic '%.*s' already exists.",
                    TEXT_ARG(name));
        return false;
    }
    if (topic_name_check(name, k->c->image, k->d->arena, &message) != KAFKA_NONE) {
        out->error = KAFKA_INVALID_TOPIC_EXCEPTION;
        out->message = message;
        return false;
    }
    return true;
}

/* An empty internal topic would hide the offsets or schemas of one that the metadata has lost. */
static bool creation_must_wait(const struct creation *k,
                               const struct meta_create_topics_request_topic *topic,
                               struct meta_create_topics_response_topic *out)
{
    const struct image_broker *b = topic->internal ? controller_awaited_broker(k->c) : NULL;
    if (b != NULL) {
        REFUSE_ITEM(k->d, out, KAFKA_LEADER_NOT_AVAILABLE,
                    "node %d may have it from before the recovery: start that node, or give it up "
                    "with the plans of chronikctl recover",
                    (int)b->id);
    }
    return b != NULL;
}

/* Clients of the displaced topic must not take the new leader epochs for stale ones. */
static void creation_displace(const struct creation *k, const struct image_topic *displaced,
                              struct command_create_partitions_partition *partitions, int32_t n)
{
    for (int32_t i = 0; i < n && i < displaced->n_partitions; i++) {
        partitions[i].leader_epoch =
            (int32_t)max_i64(partitions[i].leader_epoch, displaced->partitions[i].leader_epoch + 1);
    }
    controller_displace(k->c, k->d, displaced);
}

static bool creation_has_room(const struct creation *k,
                              struct meta_create_topics_response_topic *out)
{
    if (!controller_may_mutate(k->c, k->d, out->partitions)) {
        REFUSE_ITEM(k->d, out, KAFKA_THROTTLING_QUOTA_EXCEEDED, OVER_QUOTA);
        return false;
    }
    if (!controller_has_room(k->c, k->d)) {
        REFUSE_ITEM(k->d, out, KAFKA_POLICY_VIOLATION, NO_ROOM);
        return false;
    }
    return true;
}

/* Fits a dead-letter queue into its budgets, which may give it a retention.bytes. */
static bool creation_fit_queue(const struct creation *k,
                               struct command_create_partitions_made *made,
                               struct meta_create_topics_response_topic *out)
{
    const struct config_layers layers = controller_layers(k->c);
    struct arena *arena = k->d->arena;
    int64_t bytes;
    const char *violation =
        prefix_policy_fit_queue(k->c->image, &layers, made->name, out->partitions, arena, &bytes);
    if (violation != NULL) {
        REFUSE_ITEM(k->d, out, KAFKA_POLICY_VIOLATION, "%s", violation);
        return false;
    }
    if (bytes >= 0) {
        struct command_create_partitions_config *configs =
            arena_zalloc_array(arena, (size_t)made->n_configs + 1, sizeof *configs);
        for (int32_t i = 0; i < made->n_configs; i++) {
            configs[i] = made->configs[i];
        }
        configs[made->n_configs++] = (struct command_create_partitions_config){
            .name = text_of("retention.bytes"), .value = arena_printf(arena, "%" PRId64, bytes)
        };
        made->configs = configs;
    }
    return true;
}

static void create_topic(struct creation *k, int32_t item,
                         struct meta_create_topics_response_topic *out)
{
    struct meta_create_topics_request_topic asked = k->request->topics[item], *topic = &asked;
    const struct image_topic *deleted = NULL;
    const struct image_topic *displaced = /* another topic of the request might take its new name */
        k->request->n_topics == 1 ? controller_find_displaced(k->c, k->d, topic) : NULL;
    struct command_create_partitions_made made = {
        .name = topic->name,
        /* The registry's topic is placed like an internal one, but clients may write to it. */
        .internal = (topic->internal && !text_is(topic->name, registry_topic.name)) ||
                    topic_name_is_internal(topic->name),
        .by_default = topic->n_assignments == 0 && (topic->internal || topic->replication == -1),
    };
    struct topic_use growth;
    uint8_t random[16];
    if (!creation_is_valid(k, item, out) ||
        !(displaced != NULL ? controller_may_displace(k->c, k->d, displaced, out)
                            : name_is_free(k, topic->name, out)) ||
        creation_must_wait(k, topic, out) ||
        !controller_prepare_mount(k->c, k->d, topic, &made, out) ||
        !controller_find_deleted(k->c, k->d, topic, &made, out, &deleted) ||
        !creation_configs(k->c, k->d, topic, &made, out)) {
        return;
    }
    placement_begin_topic(&k->placement, NULL, creation_leader_racks(k->c->image, &made));
    struct command_create_partitions_partition *partitions =
        topic->n_assignments > 0 ? assign_replicas(k->c, k->d, topic, out)
                                 : controller_place_replicas(k->c, k->d, &k->placement, topic, out);
    if (partitions == NULL || (topic->is_queue && !creation_fit_queue(k, &made, out)) ||
        !decide_policy_allows_topic(k->c, k->d, topic, &made, deleted, out, &growth)) {
        return;
    }
    k->d->n_placed += out->partitions;
    if (!k->request->validate_only && !creation_has_room(k, out)) {
        return;
    }
    decide_policy_charge(k->c, k->d, made.name, growth);
    if (k->request->validate_only) {
        return;
    }
    /* Rule T8: the epochs in the keys of its objects go on rising. */
    for (int32_t i = 0; deleted != NULL && i < out->partitions; i++) {
        partitions[i].leader_epoch = deleted->partitions[i].leader_epoch + 1;
    }
    for (int32_t i = 0; made.is_mounted && i < out->partitions; i++) {
        partitions[i].leader_epoch = IMAGE_EPOCH_MOUNTED;
    }
    if (displaced != NULL) {
        creation_displace(k, displaced, partitions, out->partitions);
    }
    prng_fill(&k->c->prng, random, sizeof random);
    out->id = uuid_from_random(random);
    const struct command_create_partitions command = { .topic_id = out->id,
                                                       .made = &made,
                                                       .partitions = partitions,
                                                       .n_partitions = out->partitions };
    decision_add(k->d, COMMAND_CREATE_PARTITIONS, item, &command);
    k->c->balance.is_wanted |= topic->n_assignments > 0 && k->placement.leader_racks.len > 0;
    if (deleted != NULL && !uuid_is_zero(&made.remote_id)) {
        controller_undelete_mirrored(k->d, deleted, out->id);
    }
}

enum decide_result decide_create_topics(struct controller *c, const void *in, struct decision *d,
                                        void *out)
{
    const struct meta_create_topics_request *request = in;
    struct meta_create_topics_response *r = out;
    size_t n = (size_t)request->n_topics;
    struct creation k = { .c = c, .d = d, .request = request };
    struct text *names = arena_zalloc_array(d->arena, n, sizeof *names);
    for (size_t i = 0; i < n; i++) {
        names[i] = request->topics[i].name;
    }
    k.repeated = find_repeated(d->arena, names, n);
    controller_begin_placement(c, d, &k.placement);
    d->mutations = MUTATIONS_OF(request);
    for (int32_t i = 0; i < request->n_topics; i++) {
        r->topics[i].name = names[i];
        if (decision_is_duplicate(c, d, (size_t)i)) {
            /* Describe the topic that the original request created. */
            const struct image_topic *topic = image_topic(c->image, names[i]);
            if (topic != NULL) {
                r->topics[i].id = topic->id;
                r->topics[i].partitions = topic->n_partitions;
                r->topics[i].replication = (int16_t)image_replication(topic);
            }
        } else {
            create_topic(&k, i, &r->topics[i]);
        }
    }
    r->throttle_ms = controller_throttle_ms(c, d);
    return DECIDE_DONE;
}

/* ---- deleting ---------------------------------------------------------------------------------*/

static const struct image_topic *
topic_to_delete(const struct controller *c, const struct meta_delete_topics_request_topic *topic)
{
    return uuid_is_zero(&topic->id) ? image_topic(c->image, topic->name)
                                    : image_topic_by_id(c->image, &topic->id);
}

static void decide_delete_topic(struct controller *c, struct decision *d,
                                const struct meta_delete_topics_request *request, int32_t item,
                                bool repeated, struct meta_delete_topics_response_topic *out)
{
    const struct meta_delete_topics_request_topic *topic = &request->topics[item];
    bool by_id = !uuid_is_zero(&topic->id);
    if (by_id == (topic->name.data != NULL)) {
        REFUSE_ITEM(d, out, KAFKA_INVALID_REQUEST,
                    by_id ? "You may not specify both topic name and topic id."
                          : "Neither topic name nor id were specified.");
        return;
    }
    const struct image_topic *found = topic_to_delete(c, topic);
    if (found == NULL) {
        REFUSE_ITEM(d, out, by_id ? KAFKA_UNKNOWN_TOPIC_ID : KAFKA_UNKNOWN_TOPIC_OR_PARTITION,
                    "This server does not host this topic.");
        return;
    }
    if (repeated) {
        REFUSE_ITEM(d, out, KAFKA_INVALID_REQUEST, "Duplicate topic %s.", by_id ? "id" : "name");
        return;
    }
    out->id = found->id;
    out->name = arena_text(d->arena, text_of(found->name));
    if (!decide_topic_op(d, found, TOPIC_OP_DELETE, &out->error, &out->message) ||
        !decide_registry_allows(c, d, found, &out->error, &out->message)) {
        return;
    }
    if (!controller_may_mutate(c, d, found->n_partitions)) {
        REFUSE_ITEM(d, out, KAFKA_THROTTLING_QUOTA_EXCEEDED, OVER_QUOTA);
        return;
    }
    const struct command_delete_topic command = { .topic_id = found->id, .deleted_ms = c->wall_ms };
    decision_add(d, COMMAND_DELETE_TOPIC, item, &command);
}

enum decide_result decide_delete_topics(struct controller *c, const void *in, struct decision *d,
                                        void *out)
{
    const struct meta_delete_topics_request *request = in;
    struct meta_delete_topics_response *r = out;
    /* Find the topics that several items refer to, by name or by id. */
    struct text *names = arena_zalloc_array(d->arena, (size_t)request->n_topics, sizeof *names);
    for (int32_t i = 0; i < request->n_topics; i++) {
        const struct image_topic *topic = topic_to_delete(c, &request->topics[i]);
        names[i] = topic ? text_of(topic->name) : TEXT_NULL;
    }
    bool *repeated = find_repeated(d->arena, names, (size_t)request->n_topics);
    d->mutations = MUTATIONS_OF(request);
    for (int32_t i = 0; i < request->n_topics; i++) {
        r->topics[i].id = request->topics[i].id;
        r->topics[i].name = request->topics[i].name;
        if (!decision_is_duplicate(c, d, (size_t)i)) {
            decide_delete_topic(c, d, request, i, repeated[i], &r->topics[i]);
        }
    }
    r->throttle_ms = controller_throttle_ms(c, d);
    return DECIDE_DONE;
}

/* ---- more partitions --------------------------------------------------------------------------*/

static struct command_create_partitions_partition *
assign_added_partitions(struct controller *c, struct decision *d,
                        const struct meta_create_partitions_request_topic *topic, int32_t n,
                        int32_t replication, struct meta_create_partitions_response_topic *out)
{
    struct command_create_partitions_partition *partitions =
        arena_zalloc_array(d->arena, (size_t)n, sizeof *partitions);
    if (topic->n_assignments != n) {
        REFUSE_ITEM(d, out, KAFKA_INVALID_REPLICA_ASSIGNMENT,
                    "Attempted to add %d additional partition(s), but only %d assignment(s) were "
                    "specified.",
                    (int)n, (int)topic->n_assignments);
        return NULL;
    }
    for (int32_t i = 0; i < n; i++) {
        const struct meta_create_partitions_request_assignment *a = &topic->assignments[i];
        const char *wrong =
            controller_check_replicas(c, d->arena, a->replicas, a->n_replicas, replication);
        if (wrong != NULL) {
            REFUSE_ITEM(d, out, KAFKA_INVALID_REPLICA_ASSIGNMENT, "%s", wrong);
            return NULL;
        }
        decide_fill(c, d->arena, a->replicas, a->n_replicas, &partitions[i]);
    }
    return partitions;
}

static struct command_create_partitions_partition *
place_added_partitions(struct controller *c, struct decision *d, struct placement *placement,
                       const struct meta_create_partitions_request_topic *topic,
                       const struct image_topic *now,
                       struct meta_create_partitions_response_topic *out)
{
    if (topic->count == now->n_partitions) {
        REFUSE_ITEM(d, out, KAFKA_INVALID_PARTITIONS, "Topic already has %d partition(s).",
                    (int)topic->count);
        return NULL;
    }
    if (topic->count < now->n_partitions) {
        REFUSE_ITEM(d, out, KAFKA_INVALID_PARTITIONS,
                    "The topic %s currently has %d partition(s); %d would not be an increase.",
                    now->name, (int)now->n_partitions, (int)topic->count);
        return NULL;
    }
    int32_t n = topic->count - now->n_partitions, replication = image_replication(now);
    if (!decide_has_room(c, d, n, false, &out->message)) {
        out->error = KAFKA_INVALID_PARTITIONS;
        return NULL;
    }
    if (topic->count > IMAGE_PARTITIONS_MAX) {
        REFUSE_ITEM(d, out, KAFKA_INVALID_PARTITIONS, "Too many partitions: a topic may have %d.",
                    IMAGE_PARTITIONS_MAX);
        return NULL;
    }
    if (!controller_has_room(c, d)) {
        REFUSE_ITEM(d, out, KAFKA_POLICY_VIOLATION, NO_ROOM);
        return NULL;
    }
    if (topic->n_assignments > 0) {
        return assign_added_partitions(c, d, topic, n, replication, out);
    }
    struct command_create_partitions_partition *partitions =
        controller_place(c, d, placement, n, replication);
    if (partitions == NULL) {
        REFUSE_ITEM(d, out, KAFKA_INVALID_REPLICATION_FACTOR,
                    "Unable to replicate the partition %d time(s): %zu broker(s) can take it",
                    (int)replication, placement->n_usable);
    }
    return partitions;
}

static void decide_more_partitions(struct controller *c, struct decision *d,
                                   struct placement *placement,
                                   const struct meta_create_partitions_request *request,
                                   int32_t item, bool repeated,
                                   struct meta_create_partitions_response_topic *out)
{
    const struct meta_create_partitions_request_topic *topic = &request->topics[item];
    const struct image_topic *now = image_topic(c->image, topic->name);
    if (repeated) {
        REFUSE_ITEM(d, out, KAFKA_INVALID_REQUEST, "Duplicate topic name.");
        return;
    }
    if (now == NULL) {
        REFUSE_ITEM(d, out, KAFKA_UNKNOWN_TOPIC_OR_PARTITION,
                    "This server does not host this topic-partition.");
        return;
    }
    if (!decide_topic_op(d, now, TOPIC_OP_GROW, &out->error, &out->message) ||
        !decide_registry_allows(c, d, now, &out->error, &out->message)) {
        return;
    }
    placement_begin_topic(placement, now, leader_racks_of(c->image, now));
    struct command_create_partitions_partition *partitions =
        place_added_partitions(c, d, placement, topic, now, out);
    struct topic_use growth;
    if (partitions == NULL ||
        !decide_policy_allows_partitions(c, d, now, topic->count, out, &growth)) {
        return;
    }
    d->n_placed += topic->count - now->n_partitions;
    if (!request->validate_only && !controller_may_mutate(c, d, topic->count - now->n_partitions)) {
        REFUSE_ITEM(d, out, KAFKA_THROTTLING_QUOTA_EXCEEDED, OVER_QUOTA);
        return;
    }
    decide_policy_charge(c, d, topic->name, growth);
    if (request->validate_only) {
        return;
    }
    for (int32_t i = 0; i < topic->count - now->n_partitions; i++) {
        partitions[i].leader_epoch = controller_added_epoch(now);
    }
    const struct command_create_partitions command = { .topic_id = now->id,
                                                       .first = now->n_partitions,
                                                       .partitions = partitions,
                                                       .n_partitions =
                                                           topic->count - now->n_partitions };
    decision_add(d, COMMAND_CREATE_PARTITIONS, item, &command);
    c->balance.is_wanted |= topic->n_assignments > 0 && placement->leader_racks.len > 0;
}

enum decide_result decide_create_partitions(struct controller *c, const void *in,
                                            struct decision *d, void *out)
{
    const struct meta_create_partitions_request *request = in;
    struct meta_create_partitions_response *r = out;
    size_t n = (size_t)request->n_topics;
    struct text *names = arena_zalloc_array(d->arena, n, sizeof *names);
    struct placement placement;
    for (size_t i = 0; i < n; i++) {
        names[i] = request->topics[i].name;
    }
    bool *repeated = find_repeated(d->arena, names, n);
    controller_begin_placement(c, d, &placement);
    d->mutations = MUTATIONS_OF(request);
    for (int32_t i = 0; i < request->n_topics; i++) {
        r->topics[i].name = names[i];
        if (!decision_is_duplicate(c, d, (size_t)i)) {
            decide_more_partitions(c, d, &placement, request, i, repeated[i], &r->topics[i]);
        }
    }
    r->throttle_ms = controller_throttle_ms(c, d);
    return DECIDE_DONE;
}
