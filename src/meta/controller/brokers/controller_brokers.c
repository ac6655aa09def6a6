/* Broker registration, fencing and unfencing.
 *
 * The first registrations form the cluster. The controller waits for all voters, so that a cluster
 * id in any of their log directories is adopted and conflicting ids are noticed; a majority
 * suffices if the others do not come. A broker's new incarnation is registered once its previous
 * one is fenced; that of the controller's own node at once. */
#include "meta/controller/controller.h"

#include <chronik/meta/duty.h>

#include <chronik/meta/features.h>

#include <stdio.h>

/* ---- forming the cluster ----------------------------------------------------------------------*/

/* Returns the cluster id in the directories: "" if none has one, NULL if two differ. */
static const char *cluster_id_of_directories(const struct controller *c)
{
    const char *id = "";
    for (size_t i = 0; i < c->formation.n_registrants; i++) {
        const char *other = c->formation.registrants[i].cluster_id;
        if (id[0] != '\0' && other[0] != '\0' && strcmp(id, other) != 0) {
            return NULL;
        }
        id = other[0] != '\0' ? other : id;
    }
    return id;
}

static void add_first_commands(struct controller *c, struct decision *d, const char *found)
{
    char made[UUID_TEXT_LEN + 1];
    uint8_t random[16];
    prng_fill(&c->prng, random, sizeof random);
    struct uuid id = uuid_from_random(random);
    uuid_format(&id, made);
    const struct command_form_cluster form = {
        .cluster_id = arena_text(d->arena, text_of(found[0] != '\0' ? found : made))
    };
    struct command_set_features set = { .n_features = (int32_t)meta_feature_count };
    set.features = arena_zalloc_array(d->arena, meta_feature_count, sizeof *set.features);
    for (unsigned i = 0; i < meta_feature_count; i++) {
        set.features[i].name = text_of(meta_features[i].name);
        set.features[i].level = meta_features[i].max;
        if (strcmp(meta_features[i].name, LEVEL_FEATURE) == 0) {
            set.features[i].level = d->level = controller_level_max(c);
        }
    }
    for (unsigned i = 0; i < meta_feature_count; i++) {
        if (d->level < meta_features[i].since) {
            set.features[i].level = 0;
        }
    }
    decision_add(d, COMMAND_FORM_CLUSTER, -1, &form);
    decision_add(d, COMMAND_SET_FEATURES, -1, &set);
}

/* Adds the commands that form the cluster. Returns false if that must wait, or is impossible, in
 * which case the response has the error. */
static bool decide_form_cluster(struct controller *c,
                                const struct meta_register_broker_request *request,
                                struct decision *d, struct meta_register_broker_response *r)
{
    int32_t node = d->id.node;
    struct controller_registrant *registrant = NULL;
    for (size_t i = 0; i < c->formation.n_registrants; i++) {
        if (c->formation.registrants[i].node == node) {
            registrant = &c->formation.registrants[i];
        }
    }
    if (registrant == NULL) {
        c->formation.registrants =
            mem_grow(c->formation.registrants, &c->formation.registrants_cap,
                     c->formation.n_registrants + 1, sizeof *c->formation.registrants);
        registrant = &c->formation.registrants[c->formation.n_registrants++];
        registrant->node = node;
    }
    snprintf(registrant->cluster_id, sizeof registrant->cluster_id, "%.*s",
             TEXT_ARG(request->cluster_id));
    registrant->restores = request->restores;

    const char *found = cluster_id_of_directories(c);
    if (found == NULL) {
        REFUSE_ITEM(d, r, KAFKA_INCONSISTENT_CLUSTER_ID,
                    "the log directories of the nodes belong to different clusters (here: %.*s): "
                    "start this node with the data of the others' cluster, or with none",
                    TEXT_ARG(request->cluster_id));
        return false;
    }
    bool all = c->formation.n_registrants >= c->n_voters;
    bool majority = c->formation.n_registrants > c->n_voters / 2;
    if (!all && !(majority && c->formation.voters_timed_out)) {
        return false;
    }
    add_first_commands(c, d, found);
    bool restores = false;
    for (size_t i = 0; i < c->formation.n_registrants; i++) {
        restores |= c->formation.registrants[i].restores;
    }
    if (restores && d->level >= LEVEL_OF_REMOTE_STORAGE) {
        const struct command_set_restore begin = { .stage = IMAGE_RESTORING };
        decision_add(d, COMMAND_SET_RESTORE, -1, &begin);
    }
    if (!all) {
        /* The missing voter may have an older cluster, to which this one yields. Producers keep
         * their ids then, which must not be those of other producers in its logs. */
        int64_t range = 1 + (int64_t)prng_below(&c->prng, 1 << 20);
        const struct command_allocate_producer_ids skip = { .count = 1, .next = range << 32 };
        decision_add(d, COMMAND_ALLOCATE_PRODUCER_IDS, -1, &skip);
    }
    return true;
}

/* ---- registering ------------------------------------------------------------------------------*/

/* Returns true if `directory` is the broker's Raft directory or one of its log directories. A log
 * directory holds no votes, so below LEVEL_OF_VOTERS a voter must present its Raft directory. */
static bool broker_has_directory(const struct controller *c, const struct image_broker *b,
                                 bool votes, const struct uuid *directory)
{
    return uuid_equal(&b->raft_directory, directory) ||
           ((!votes || image_level(c->image) >= LEVEL_OF_VOTERS) &&
            image_directory(b, directory) != NULL);
}

/* Returns false, with the reason in the response, if the node cannot belong to this cluster. */
static bool may_register(struct controller *c, const struct meta_register_broker_request *request,
                         struct decision *d, struct meta_register_broker_response *r)
{
    const char *cluster_id = image_cluster_id(c->image);
    const struct image_broker *b = image_broker(c->image, d->id.node);
    if (cluster_id[0] != '\0' && request->cluster_id.len > 0 &&
        !text_is(request->cluster_id, cluster_id)) {
        REFUSE_ITEM(d, r, KAFKA_INCONSISTENT_CLUSTER_ID,
                    "the log directories belong to cluster %.*s, and this is cluster %s: are the "
                    "right disks mounted? That includes metadata.log.dir. If so, start the node "
                    "with other directories, or with empty ones",
                    TEXT_ARG(request->cluster_id), cluster_id);
        return false;
    }
    const struct controller_node *node = controller_find_node(c, d->id.node);
    bool votes = node != NULL && node->votes;
    if (image_reserved_for(c->image, &request->raft_directory) == d->id.node) {
        return true;
    }
    if (b == NULL && !votes) {
        REFUSE_ITEM(d, r, KAFKA_INVALID_REGISTRATION,
                    "node %d is not of this cluster, or not any more: start it with --join and an "
                    "empty directory",
                    (int)d->id.node);
        return false;
    }
    if (b == NULL || broker_has_directory(c, b, votes, &request->raft_directory)) {
        return true;
    }
    if (votes) {
        REFUSE_ITEM(d, r, KAFKA_INVALID_REGISTRATION,
                    "node %d has lost its Raft directory, and with it its votes: it must not "
                    "vote. Give it back the directory, or add the node under a new id",
                    (int)d->id.node);
    } else {
        REFUSE_ITEM(d, r, KAFKA_INVALID_REGISTRATION,
                    "node %d was registered with another log directory: give it back, or start the "
                    "node with --join and without an id of its own",
                    (int)d->id.node);
    }
    return false;
}

/* Returns true while an earlier incarnation of the node is unfenced. That one is fenced as soon as
 * it is known to have ended. */
static bool registration_conflicts(const struct controller *c, const struct decision *d)
{
    const struct image_broker *b = image_broker(c->image, d->id.node);
    return b != NULL && !b->fenced;
}

bool controller_fencing_may_be_due(const struct controller *c)
{
    for (size_t i = 0; i < image_broker_count(c->image); i++) {
        const struct image_broker *b = image_broker_at(c->image, i);
        if (!b->fenced &&
            (controller_broker_is_gone(c, b) || controller_find_node(c, b->id)->silent)) {
            return true;
        }
    }
    return false;
}

static struct log_end *damaged_logs(const struct meta_register_broker_request *request,
                                    struct arena *arena)
{
    size_t n = (size_t)request->n_damaged_logs;
    struct log_end *logs = arena_zalloc_array(arena, n, sizeof *logs);
    for (size_t i = 0; i < n; i++) {
        logs[i].topic_id = request->damaged_logs[i].topic_id;
        logs[i].partition = request->damaged_logs[i].partition;
    }
    if (n > 0) {
        qsort(logs, n, sizeof *logs, log_end_compare);
    }
    return logs;
}

static void leave_partitions(struct controller *c,
                             const struct meta_register_broker_request *request, struct decision *d,
                             const struct registered_directories *directories)
{
    const struct image_broker *b = image_broker(c->image, d->id.node);
    struct elector e;
    if (b == NULL) {
        return;
    }
    struct controller_node *node = controller_find_node(c, b->id);
    if (node != NULL && request->previous_epoch == b->epoch) {
        if (!uuid_equal(&node->clean_incarnation, &b->incarnation)) {
            node->clean_since = b->epoch;
        }
        node->clean_incarnation = request->incarnation;
    }
    controller_elector(c, d, &e);
    bool assigns = controller_has_several_directories(c, d, request);
    const struct elector_restart restart = {
        .broker = b->id,
        .is_proven = assigns || !request->damaged,
        .accepts_loss = directories->has_consent,
        .damaged = damaged_logs(request, d->arena),
        .n_damaged = (size_t)request->n_damaged_logs,
        .directories = { b, directories->fates, assigns },
    };
    elector_restart(&e, &restart);
    controller_add_changes(c, d, &e);
}

static void register_cordons(const struct controller *c, struct text cordoned, struct decision *d)
{
    struct command_change_configs_change change = {
        .name = arena_printf(d->arena, "%d", (int)d->id.node),
        .value = cordoned.len > 0 ? cordoned : TEXT_NULL,
    };
    const struct command_change_configs command = {
        .type = IMAGE_AGREED, .name = text_of(CORDONS_RESOURCE), .changes = &change, .n_changes = 1
    };
    struct text now =
        image_config(image_configs(c->image, IMAGE_AGREED, command.name), change.name);
    if (d->level >= LEVEL_OF_MOVING_IN && !text_equal(now, change.value)) {
        decision_add(d, COMMAND_CHANGE_CONFIGS, -1, &command);
    }
}

enum decide_result decide_register_broker(struct controller *c, const void *in, struct decision *d,
                                          void *out)
{
    const struct meta_register_broker_request *request = in;
    struct meta_register_broker_response *r = out;
    const struct image_broker *b = image_broker(c->image, d->id.node);
    if (!may_register(c, request, d, r)) {
        return DECIDE_DONE;
    }
    if (b != NULL && uuid_equal(&b->incarnation, &request->incarnation)) {
        r->epoch = b->epoch; /* a duplicate of the request */
        return DECIDE_DONE;
    }
    if (registration_conflicts(c, d)) {
        return DECIDE_LATER;
    }
    struct command_register_broker *command =
        decision_command_of(d, COMMAND_REGISTER_BROKER, request);
    bool forms = image_cluster_id(c->image)[0] == '\0';
    bool several = controller_has_several_directories(c, d, request);
    if (several && !forms && d->level < LEVEL_OF_DIRECTORIES) {
        REFUSE_ITEM(d, r, KAFKA_UNSUPPORTED_VERSION, SEVERAL_DIRECTORIES_NEED_LEVEL);
        return DECIDE_DONE;
    }
    struct registered_directories directories;
    if (!controller_register_directories(c, request, d, r, command, &directories) ||
        (forms && !decide_form_cluster(c, request, d, r))) {
        return r->error != KAFKA_NONE ? DECIDE_DONE : DECIDE_LATER;
    }
    if (several && d->level < LEVEL_OF_DIRECTORIES) {
        /* The cluster has just formed at a lower level. The broker sees that, and ends. */
        command = decision_command_of(d, COMMAND_REGISTER_BROKER, request);
    }
    r->is_ahead = command->is_ahead;
    leave_partitions(c, request, d, &directories);
    command->id = d->id.node;
    controller_note_site(c, request, d);
    register_cordons(c, request->cordoned, d);
    decision_add(d, COMMAND_REGISTER_BROKER, 0, command);
    return DECIDE_DONE;
}

/* ---- serving and stopping ---------------------------------------------------------------------*/

enum decide_result decide_broker_state(struct controller *c, const void *in, struct decision *d,
                                       void *out)
{
    const struct meta_broker_state_request *request = in;
    struct meta_broker_state_response *r = out;
    const struct image_broker *b = image_broker(c->image, d->id.node);
    /* No other process has the id. The broker restarts at this controller's next heartbeat. */
    if (b != NULL && uuid_is_zero(&b->incarnation)) {
        REFUSE_ITEM(d, r, KAFKA_BROKER_ID_NOT_REGISTERED, "the voters have been recovered");
        return DECIDE_DONE;
    }
    if (!controller_epoch_is(c, d, request->epoch)) {
        REFUSE_ITEM(d, r, KAFKA_STALE_BROKER_EPOCH, "the broker has registered again");
        return DECIDE_DONE;
    }
    check(b != NULL);
    if (request->n_ends > 0) {
        controller_note_ends(c, b->id, request);
    }
    bool stays = b->fenced == request->fenced && b->stopping == request->stopping;
    if (stays && b->stopping) { /* an unfinished fencing may have set that state */
        c->stops = SCAN_DUE;
    }
    if (decision_is_duplicate(c, d, 0) ||
        (stays && request->n_ends == 0 && request->stamped == 0)) {
        return DECIDE_DONE;
    }
    const struct command_set_broker_state command = { .id = b->id,
                                                      .epoch = b->epoch,
                                                      .fenced = request->fenced,
                                                      .stopping = request->stopping,
                                                      .stamped = request->stamped };
    struct elector e;
    controller_batch_elector(c, d, &e);
    if (request->fenced && !stays) {
        elector_take_down(&e, b->id);
        d->is_partial = !controller_prepare_fencing(c, d, &e);
        if (!d->is_partial) {
            decision_add(d, COMMAND_SET_BROKER_STATE, 0, &command);
        }
        return DECIDE_DONE;
    }
    if (!stays || request->stamped > 0) {
        decision_add(d, COMMAND_SET_BROKER_STATE, 0, &command);
    }
    if (request->stopping && !stays) {
        elector_stop(&e, b->id);
        c->stops = e.outcome.is_partial ? SCAN_DUE : c->stops;
    } else {
        elector_unfence(&e, b->id);
        if (request->n_ends > 0 && !e.outcome.is_partial) {
            elector_drop_outdated(&e);
        }
        if (e.outcome.is_partial) {
            controller_want_election(c);
        }
    }
    controller_add_changes(c, d, &e);
    return DECIDE_DONE;
}
