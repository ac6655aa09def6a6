/* Registers the broker and its log directories with the controller.
 *
 * What can go wrong: the controller knows the node with another disk, and the node rejoins
 * (membership/rejoin.c). Or the controller answers with a plan (chronik/broker/consent.h). A node
 * that waits for consent keeps its vote and asks again, since other nodes may solve its problem. */
#include "broker/internal.h"
#include "broker/membership/discovery.h"

#include <chronik/broker/inventory.h>
#include <chronik/io/file.h>
#include <chronik/meta/features.h>
#include <chronik/storage/repair.h>

enum { REGISTER_WAIT_S = 3600, REGISTER_AGAIN_S = 2 };

/* Logs a hint for an operator that forgot --join; or, with several voters, advises cluster.id, so
 * that they recognise their cluster after losing their disks (abandon.c). */
static void log_new_cluster(const struct broker *broker)
{
    const struct options *options = broker->options;
    const char *cluster_id = image_cluster_id(meta_image(broker->meta));
    if (!store_recovery(broker->store)->fresh || options->restore.url != NULL) {
        return;
    }
    /* A separate controller of Kafka has no logs either, but it has a cluster id. */
    if (store_identity(broker->store)->cluster_id[0] != '\0' && options->n_voters < 2) {
        return;
    }
    if (!cluster_has_others(broker)) {
        diag_info(broker->diag, DIAG_BROKER,
                  "a new cluster, of this node alone; to join another one: stop, empty %s, then "
                  "start with --join HOST:PORT cluster=%s",
                  options->data_dir, cluster_id);
    } else if (broker->membership.founder && options->cluster_id[0] == '\0') {
        diag_info(broker->diag, DIAG_BROKER,
                  "add cluster.id=%s to the settings of every node, so that nodes that lose their "
                  "disks cannot form a second cluster",
                  cluster_id);
    }
}

/* The handshake may not have said that this node's directory is unknown: a voter accepts links
 * before it has loaded its metadata, or has applied the registration of a replacement disk. */
static bool rejoin_after_refusal(struct broker *broker, struct text message)
{
    const struct image *image = meta_image(broker->meta);
    bool may_lose_vote = image_level(image) >= LEVEL_OF_VOTERS &&
                         image_broker(image, broker->node_id) != NULL &&
                         !meta_is_controller(broker->meta);
    /* The controller's remedy, after the colon, is for a node that does not join by itself. */
    struct text cause = text_cut(&message, ':');
    char *why = mem_sprintf("the controller refuses the registration: %.*s", TEXT_ARG(cause));
    bool rejoins = (!broker->membership.founder || may_lose_vote) &&
                   store_identity(broker->store)->cluster_id[0] != '\0' &&
                   rejoin_start(broker, why);
    free(why);
    return rejoins;
}

static void registration_refused(struct broker *broker,
                                 const struct meta_register_broker_response *answer)
{
    enum kafka_error error = (enum kafka_error)answer->error;
    if (error == KAFKA_INVALID_REGISTRATION && rejoin_after_refusal(broker, answer->message)) {
        return;
    }
    enum consent_reply reply = consent_receive(
        broker, answer->plan, error == KAFKA_BROKER_NOT_AVAILABLE ? 0 : EXIT_STORAGE);
    if (reply != CONSENT_NO_PLAN) {
        timer_set_in(&broker->step_again,
                     reply == CONSENT_REFUSED ? REGISTER_AGAIN_S * NS_PER_S : 0);
    } else if (error == KAFKA_INCONSISTENT_CLUSTER_ID) {
        consent_refuse_for(broker, PROBLEM_DIRECTORY_MISMATCH, broker->options->data_dir,
                           answer->message, EXIT_FATAL);
    } else {
        int exit_code = error == KAFKA_UNSUPPORTED_VERSION ? EXIT_CONFIG : EXIT_FATAL;
        diag_error(broker->diag, DIAG_BROKER, "cannot join the cluster: %s %.*s",
                   kafka_error_name(error), TEXT_ARG(answer->message));
        broker_fail(broker, error == KAFKA_KAFKA_STORAGE_ERROR ? EXIT_STORAGE : exit_code);
    }
}

static void registration_answered(void *arg, enum kafka_error error, const void *response)
{
    struct broker *broker = arg;
    const struct meta_register_broker_response *answer = response;
    const struct meta_register_broker_response failure = { .error = (int16_t)error };
    broker->state_request = NULL;
    if (broker->state != BROKER_JOINING) {
        return;
    }
    check(broker->step == STARTUP_REGISTER);
    if (error == KAFKA_REQUEST_TIMED_OUT && consent_is_awaited(broker)) {
        timer_set_in(&broker->step_again, 0);
        return;
    }
    if (error != KAFKA_NONE || answer->error != KAFKA_NONE) {
        registration_refused(broker, error == KAFKA_NONE ? answer : &failure);
        return;
    }
    if (!restore_is_consistent(broker) || !directories_registered(broker)) {
        broker_fail(broker, EXIT_CONFIG);
        return;
    }
    consent_granted(broker);
    if (broker->peers != NULL) {
        peers_set_cluster(broker->peers, image_cluster_id(meta_image(broker->meta)));
    }
    for (size_t i = 0; i < image_broker_count(meta_image(broker->meta)); i++) {
        cluster_changed(broker, image_broker_at(meta_image(broker->meta), i));
    }
    log_new_cluster(broker);
    if (broker->options->accept_loss) {
        diag_warn(broker->diag, DIAG_BROKER,
                  "--accept-loss applies to this start: remove it afterwards, or a later loss of a "
                  "disk is accepted too");
    }
    if (!cluster_ca_is_usable(broker)) {
        broker_fail(broker, EXIT_CONFIG);
        return;
    }
    cluster_ca_notify(broker);
    startup_next(broker);
}

static struct text broker_rack_of(const struct broker *broker)
{
    struct config_layers layers = options_layers(broker->options);
    struct text rack = config_text(&layers, SETTING_BROKER_RACK);
    return rack.len > 0 ? rack : TEXT_NULL; /* Kubernetes may set an empty zone */
}

/* Other damage, as the scrubber finds it, is reported when the replica takes its role. */
static void add_damaged(struct log *log, void *arg)
{
    struct meta_register_broker_request *request = arg;
    if (log_may_lack_records(log)) {
        request->damaged_logs[request->n_damaged_logs++] =
            (struct meta_register_broker_request_damaged_log){ .topic_id = *log_topic_id(log),
                                                               .partition = log_partition(log) };
    }
}

/* Adds the directories after the first, and the damaged logs of all. In a directory that is damaged
 * as a whole, every log counts as damaged. */
static void add_directories(const struct broker *broker,
                            struct meta_register_broker_request *request, struct arena *arena)
{
    const struct stores *stores = &broker->stores;
    request->unopened = (int32_t)stores->n_missing;
    request->further = arena_zalloc_array(arena, stores->n, sizeof *request->further);
    request->damaged_logs =
        arena_zalloc_array(arena, directories_count_logs(broker), sizeof *request->damaged_logs);
    for (size_t i = 0; i < stores->n; i++) {
        struct store *store = stores->items[i];
        struct dir_location place = { 0 };
        if (!store_recovery(store)->damaged) {
            store_each(store, add_damaged, request);
        }
        if (i > 0) {
            bool placed = dir_locate(store_path(store), &place) == 0;
            request->further[request->n_further++] = (struct meta_register_broker_request_further){
                .id = store_identity(store)->directory_id,
                .damaged = store_recovery(store)->damaged,
                .mark = stamps_mark(broker, store),
                .path = arena_text(arena, text_of(placed ? place.path : store_path(store))),
                .mount = arena_text(arena, text_of(placed ? place.mount : "")),
                .bytes = (int64_t)place.bytes,
            };
        }
        dir_location_release(&place);
    }
}

void registration_start(struct broker *broker)
{
    const struct options *options = broker->options;
    struct store_identity identity = directories_identity(broker);
    struct arena arena;
    struct options_address address = cluster_address(broker);
    struct dir_location place = { 0 };
    bool placed = dir_locate(options->data_dir, &place) == 0;
    struct meta_register_broker_request_place location = { text_of(place.path),
                                                           text_of(place.mount),
                                                           (int64_t)place.bytes };
    struct meta_register_broker_request_endpoint *endpoints =
        mem_zalloc_array(options->n_listeners, sizeof *endpoints);

    for (unsigned i = 0; i < options->n_listeners; i++) {
        const struct options_listener *l = &options->listeners[i];
        endpoints[i].listener = text_of(l->name);
        endpoints[i].host = text_of(l->advertised_host);
        endpoints[i].port = l->advertised_port ? l->advertised_port : broker->ports[i];
        endpoints[i].security = (int16_t)l->security;
    }
    struct meta_register_broker_request request = {
        .incarnation = broker->incarnation,
        .raft_directory = meta_directory_id(broker->meta),
        .cluster_id = text_of(identity.cluster_id),
        .previous_epoch = directories_clean_epoch(broker),
        .damaged = store_recovery(broker->store)->damaged,
        .mark = stamps_mark(broker, broker->store),
        .rack = broker_rack_of(broker),
        .endpoints = endpoints,
        .n_endpoints = (int32_t)options->n_listeners -
                       options->listeners[options->n_listeners - 1].is_registry,
        .directories = &identity.directory_id,
        .n_directories = 1,
        .node_host = text_of(address.host),
        .node_port = address.port,
        .places = &location,
        .n_places = placed,
        .accept_loss = options->accept_loss,
        .plan = text_of(broker->consent.proposed_id),
        .consents = consent_is_given(broker),
        .settings_index = inventory_settings_index(broker),
        .cordoned = text_of(config_set_get(&options->settings, text_of("cordoned.log.dirs"))),
        .authorizes = broker->api.authorizer.is_on,
        .bucket = broker_bucket_url(broker),
        .restores = options->restore.url != NULL && directories_count_logs(broker) == 0,
    };
    arena_init(&arena, 0);
    add_directories(broker, &request, &arena);
    broker->state_request = meta_register_broker(
        broker->meta, &request, loop_now_ns(broker->loop) + REGISTER_WAIT_S * NS_PER_S,
        registration_answered, broker);
    arena_release(&arena);
    free(endpoints);
    dir_location_release(&place);
}

void registration_explain(const struct broker *broker, struct buf *to)
{
    const struct options *options = broker->options;
    if (loop_now_ns(broker->loop) < broker->membership.conflict.rejected_until_ns) {
        buf_printf(to, ": node %d belongs to another cluster",
                   (int)broker->membership.conflict.node);
        addresses_blame(broker, PEER_WRONG_CLUSTER, to);
        if (directories_identity(broker).cluster_id[0] == '\0' && options->cluster_id[0] != '\0') {
            return; /* no disk has supplied the id */
        }
        buf_printf(
            to,
            ". Are the right disks mounted? To join that cluster without this node's "
            "records, stop this node, keep the present directories, and use empty ones for %s",
            options->raft_dir);
        for (unsigned i = 0; i < options->n_data_dirs; i++) {
            buf_printf(to, ", %s", options->data_dirs[i]);
        }
        return;
    }
    health_name_missing_voters(broker, to);
    addresses_explain(broker, "; not reached: ", to);
    reached_explain(broker, to);
    if (broker->membership.founder && !meta_group(broker->meta).has_cluster &&
        meta_controller(broker->meta) >= 0) {
        buf_printf(to, "; a new cluster forms without a voter only if no node answers at its "
                       "address");
    }
}
