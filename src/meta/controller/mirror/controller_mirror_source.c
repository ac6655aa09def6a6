/* Topics, settings and access rules, as a mirror has found them at its source. The source is not
 * trusted, and the findings may be older than an operator's last order. No topic is deleted. */
#include "controller_mirror.h"

#include "meta/controller/moves/placement.h"
#include "meta/controller/topics/topic_name.h"

#include <chronik/meta/features.h>
#include <chronik/meta/kept.h>

/* Returns the mirror if it still runs with the settings under which the source was asked. */
static const struct image_mirror *finding_mirror(const struct controller *c, struct text name,
                                                 int64_t epoch)
{
    const struct image_mirror *mirror = image_mirror(c->image, name);
    return mirror != NULL && mirror->epoch == epoch && !mirror->is_paused ? mirror : NULL;
}

/* ---- topics -----------------------------------------------------------------------------------*/

struct finding {
    struct controller *c;
    struct decision *d;
    struct placement placement;
    const struct image_mirror *mirror;
    int32_t item;
    const struct meta_mirror_topics_request_topic *source;
    struct meta_mirror_topics_response_topic *out;
};

static bool finding_configs(const struct finding *f, const struct image_configs *own,
                            struct config_changes *ret_changes)
{
    struct config_layers layers = controller_layers(f->c);
    const struct config_target target = {
        .scope = CONFIG_TOPIC, .own = own, .below = &layers, .level = f->d->level, .may_tier = true
    };
    struct config_op *ops =
        arena_zalloc_array(f->d->arena, (size_t)f->source->n_configs, sizeof *ops);
    size_t n = 0;
    for (int32_t i = 0; i < f->source->n_configs; i++) {
        const struct meta_mirror_topics_request_config *config = &f->source->configs[i];
        if (mirror_copies_setting(config->name)) {
            ops[n++] = (struct config_op){ CONFIG_SET, config->name, config->value };
        }
    }
    f->out->error =
        (int16_t)config_alter(&target, ops, n, f->d->arena, ret_changes, &f->out->message);
    return f->out->error == KAFKA_NONE;
}

/* Completes the command with the partitions that the source has beyond its `first`, and adds it. */
static void finding_add_partitions(struct finding *f, struct command_create_partitions *command,
                                   int32_t replication, int32_t leader_epoch)
{
    const struct meta_create_topics_request_topic shape = {
        .partitions = f->source->partitions - command->first, .replication = (int16_t)replication
    };
    struct meta_create_topics_response_topic placed = { 0 };
    const struct image_topic *topic = image_topic_by_id(f->c->image, &command->topic_id);
    placement_begin_topic(&f->placement, topic, leader_racks_of(f->c->image, topic));
    command->partitions = controller_place_replicas(f->c, f->d, &f->placement, &shape, &placed);
    if (command->partitions == NULL) {
        f->out->error = placed.error;
        f->out->message = placed.message;
        return;
    }
    command->n_partitions = shape.partitions;
    f->d->n_placed += shape.partitions;
    for (int32_t i = 0; i < shape.partitions; i++) {
        command->partitions[i].leader_epoch = leader_epoch;
    }
    decision_add_part(f->d, COMMAND_CREATE_PARTITIONS, f->item, command);
}

static bool finding_is_recopied(const struct finding *f)
{
    for (size_t i = 0; f->d->level >= LEVEL_OF_RECOPYING && i < image_kept_count(f->c->image);
         i++) {
        const struct image_topic *kept = image_kept_at(f->c->image, i);
        if (kept_was_recopied(kept) && text_is(f->source->name, kept->name)) {
            return true;
        }
    }
    return false;
}

/* R11 */
static void finding_mark_refilling(const struct finding *f,
                                   const struct command_create_partitions *created)
{
    struct command_set_mirrored command = { .n_changes = created->n_partitions };
    command.changes =
        arena_alloc_array(f->d->arena, (size_t)command.n_changes, sizeof *command.changes);
    for (int32_t i = 0; i < command.n_changes; i++) {
        command.changes[i] = (struct command_set_mirrored_change){
            .topic_id = created->topic_id,
            .partition = i,
            .stage = MIRROR_STAGE_COPYING,
            .is_refilling = true,
            .cut = -1,
            .fork = -1,
            .mirrored_end = -1,
            .sealed_end = -1,
        };
    }
    decision_add_part(f->d, COMMAND_SET_MIRRORED, f->item, &command);
}

static void finding_create(struct finding *f)
{
    struct command_create_partitions_made made = {
        .name = f->source->name,
        .by_default = true,
        .mirror = text_of(f->mirror->name),
        .mirror_state = MIRROR_ACTIVE,
        .source_topic_id = f->source->source_topic_id,
        .first_epoch = mirror_first_epoch(f->source->source_epoch),
    };
    struct config_changes changes;
    uint8_t random[16];
    if (mirror_excludes(f->mirror, made.name) || f->source->fault != MIRROR_FAULT_NONE) {
        return;
    }
    if (topic_name_is_internal(made.name) || text_is(made.name, METADATA_TOPIC)) {
        REFUSE_ITEM(f->d, f->out, KAFKA_INVALID_TOPIC_EXCEPTION, "it is an internal topic");
        return;
    }
    if (made.first_epoch < 0) {
        REFUSE_ITEM(f->d, f->out, KAFKA_INVALID_REQUEST, "its leader epochs are too high");
        return;
    }
    f->out->error =
        (int16_t)topic_name_check(made.name, f->c->image, f->d->arena, &f->out->message);
    if (f->out->error != KAFKA_NONE || !finding_configs(f, NULL, &changes)) {
        return;
    }
    made.configs = arena_zalloc_array(f->d->arena, changes.n, sizeof *made.configs);
    for (size_t i = 0; i < changes.n; i++) {
        made.configs[made.n_configs++] =
            (struct command_create_partitions_config){ changes.items[i].name,
                                                       changes.items[i].value };
    }
    prng_fill(&f->c->prng, random, sizeof random);
    struct command_create_partitions command = { .topic_id = uuid_from_random(random),
                                                 .made = &made };
    finding_add_partitions(f, &command, -1, made.first_epoch);
    if (command.n_partitions > 0 && finding_is_recopied(f)) {
        finding_mark_refilling(f, &command);
    }
}

static void finding_configure(const struct finding *f, const struct image_topic *topic)
{
    struct command_change_configs command = { .type = IMAGE_TOPIC, .name = f->source->name };
    struct config_changes changes;
    if (!finding_configs(f, &topic->configs, &changes) || changes.n == 0) {
        return;
    }
    command.changes = arena_zalloc_array(f->d->arena, changes.n, sizeof *command.changes);
    for (size_t i = 0; i < changes.n; i++) {
        command.changes[command.n_changes++] =
            (struct command_change_configs_change){ changes.items[i].name, changes.items[i].value };
    }
    decision_add_part(f->d, COMMAND_CHANGE_CONFIGS, f->item, &command);
}

/* A draining topic still grows, or its promotion would leave partitions behind. */
static void finding_update(struct finding *f, const struct image_topic *topic)
{
    bool follows = topic->mirror_state == MIRROR_ACTIVE || topic->mirror_state == MIRROR_DRAINING;
    if (f->source->fault != topic->mirror_fault) {
        struct command_set_topic_mirror command = mirror_topic_command(topic);
        command.mirror_fault = f->source->fault;
        decision_add_part(f->d, COMMAND_SET_TOPIC_MIRROR, f->item, &command);
    }
    if (!follows || f->source->fault != MIRROR_FAULT_NONE ||
        mirror_stage_count(topic, MIRROR_STAGE_WAITING) > 0) {
        return;
    }
    if (topic->mirror_state == MIRROR_ACTIVE &&
        mirror_stage_count(topic, MIRROR_STAGE_FAILED) == 0) {
        finding_configure(f, topic);
    }
    if (f->source->partitions > topic->n_partitions) {
        struct command_create_partitions command = { .topic_id = topic->id,
                                                     .first = topic->n_partitions };
        finding_add_partitions(f, &command, image_replication(topic),
                               controller_added_epoch(topic));
    }
}

enum decide_result decide_mirror_topics(struct controller *c, const void *in, struct decision *d,
                                        void *out)
{
    const struct meta_mirror_topics_request *request = in;
    struct meta_mirror_topics_response *response = out;
    struct finding f = { .c = c,
                         .d = d,
                         .mirror = finding_mirror(c, request->name, request->epoch) };
    controller_begin_placement(c, d, &f.placement);
    for (f.item = 0; f.mirror != NULL && f.item < request->n_topics; f.item++) {
        f.source = &request->topics[f.item];
        f.out = &response->topics[f.item];
        const struct image_topic *topic = image_topic(c->image, f.source->name);
        if (decision_is_duplicate(c, d, (size_t)f.item)) {
            continue;
        }
        if (f.source->partitions < 1 || f.source->partitions > IMAGE_PARTITIONS_MAX) {
            REFUSE_ITEM(d, f.out, KAFKA_INVALID_PARTITIONS, "a topic has 1 to %d partitions",
                        IMAGE_PARTITIONS_MAX);
        } else if (!controller_has_room(c, d)) {
            REFUSE_ITEM(d, f.out, KAFKA_POLICY_VIOLATION, NO_ROOM);
        } else if (topic == NULL) {
            finding_create(&f);
        } else if (mirror_has_topic(f.mirror->name, topic)) {
            finding_update(&f, topic);
        } else {
            REFUSE_ITEM(d, f.out, KAFKA_TOPIC_ALREADY_EXISTS,
                        "this cluster has a topic of that name");
        }
    }
    return DECIDE_DONE;
}

/* ---- access rules -----------------------------------------------------------------------------*/

enum decide_result decide_mirror_rules(struct controller *c, const void *in, struct decision *d,
                                       void *out)
{
    const struct meta_mirror_rules_request *request = in;
    struct meta_mirror_rules_response *response = out;
    const struct image_mirror *mirror = finding_mirror(c, request->name, request->epoch);
    struct command_change_mirror_lists brought = { .name = request->name };
    if (decision_is_duplicate(c, d, 0) || mirror == NULL) {
        return DECIDE_DONE;
    }
    if (request->n_added > 0 &&
        (request->n_added > MIRROR_RULES_MAX - mirror->n_rules || !controller_has_room(c, d))) {
        response->error = KAFKA_POLICY_VIOLATION;
        return DECIDE_DONE;
    }
    brought.rules = arena_alloc_array(d->arena, (size_t)request->n_added, sizeof *brought.rules);
    for (int32_t i = 0; i < request->n_added; i++) {
        const struct acl_rule rule = ACL_RULE_OF(&request->added[i]);
        const struct command_add_rule command = ACL_RULE_FIELDS(&rule);
        if (mirror_may_bring(&rule) && !acl_has(image_acl(c->image), &rule)) {
            decision_add_part(d, COMMAND_ADD_RULE, 0, &command);
            brought.rules[brought.n_rules++] = mirror_rule_digest(&rule);
        }
    }
    if (brought.n_rules > 0) {
        decision_add_part(d, COMMAND_CHANGE_MIRROR_LISTS, 0, &brought);
    }
    for (int32_t i = 0; i < request->n_removed; i++) {
        struct command_remove_rules_rule rule = ACL_RULE_FIELDS(&request->removed[i]);
        if (mirror_has_brought(mirror, mirror_rule_digest(&ACL_RULE_OF(&rule)))) {
            decision_add_part(d, COMMAND_REMOVE_RULES, 0,
                              &(struct command_remove_rules){ .rules = &rule, .n_rules = 1 });
        }
    }
    return DECIDE_DONE;
}
