/* Controlled shutdown: leadership is handed over, clients are redirected, then server, stores and
 * metadata are closed, in that order. */
#include "broker/internal.h"
#include "broker/membership/discovery.h"

#include <errno.h>
#include <inttypes.h>

static void all_closed(void *arg)
{
    struct broker *broker = arg;
    broker_move(broker, BROKER_STOPPED);
    diagnosis_finish(broker);
    abandon_finish(broker);
    timer_cancel(&broker->watchdog);
    loop_stop(broker->loop);
}

static void shutdown_close_links(struct timer *timer)
{
    struct broker *broker = container_of(timer, struct broker, shutdown.last_frames);
    if (broker->peers != NULL) {
        peers_close(broker->peers, all_closed, broker);
    } else {
        all_closed(broker);
    }
}

/* Closing a link drops its queue, in which the voter's token may be the last frame. */
static void meta_closed(void *arg)
{
    enum { LAST_FRAMES_MS = 20 };
    struct broker *broker = arg;
    if (broker->meta != NULL && meta_has_deposited(broker->meta)) {
        timer_set_in(&broker->shutdown.last_frames, LAST_FRAMES_MS * NS_PER_MS);
    } else {
        shutdown_close_links(&broker->shutdown.last_frames);
    }
}

void shutdown_cluster(struct broker *broker)
{
    check(broker->state == BROKER_STOPPING && broker->directories.are_closed);
    lease_stop(broker);
    audit_writer_stop(&broker->api);
    if (broker->membership.disconnecting) {
        return; /* a rejoin is closing them, and calls this function again */
    }
    if (broker->meta != NULL) {
        meta_close(broker->meta, meta_closed, broker);
    } else {
        meta_closed(broker);
    }
}

static void server_stopped(void *arg)
{
    directories_close(arg);
}

static void stop_server(struct broker *broker)
{
    uint64_t limit_ns = ms_to_ns(broker_setting(broker, SETTING_CHRONIK_SHUTDOWN_TIMEOUT_MS));
    timer_cancel(&broker->shutdown.poll);
    timer_cancel(&broker->shutdown.linger);
    mirrors_free(broker->api.mirrors);
    broker->api.mirrors = NULL;
    registry_listener_close(broker);
    coord_stop(&broker->coord);
    log_dirs_stop(&broker->replicas);
    server_stop(broker->server, limit_ns / 4, server_stopped, broker);
}

/* Returns true if this node leads a partition that another replica could take over once it is in
 * sync. */
static bool others_can_lead(const struct broker *broker)
{
    const struct image *image = meta_image(broker->meta);
    if (image_leader_count(image, broker->node_id) == 0) {
        return false;
    }
    for (size_t t = 0; t < image_topic_count(image); t++) {
        const struct image_topic *topic = image_topic_at(image, t);
        for (int32_t i = 0; i < topic->n_partitions; i++) {
            const struct image_partition *p = &topic->partitions[i];
            for (unsigned k = 0; p->leader == broker->node_id && k < p->n_replicas; k++) {
                const struct image_broker *other = image_broker(image, p->replicas[k]);
                if (other != NULL && !other->fenced && !other->stopping) {
                    return true;
                }
            }
        }
    }
    return false;
}

static void linger(struct timer *timer)
{
    stop_server(container_of(timer, struct broker, shutdown.linger));
}

/* Waits until other brokers lead this node's partitions and, if it is the controller, until another
 * node is. The wait is bounded, since other replicas may never come in sync. The broker then
 * lingers to redirect producers and consumers to the new leaders: a client that only finds its
 * connection closed may not refresh its metadata for up to a second (librdkafka). */
static void shutdown_poll_leadership(struct timer *timer)
{
    enum { POLL_MS = 2, HAND_OVER_S = 5, LINGER_MS = 500 };
    struct broker *broker = container_of(timer, struct broker, shutdown.poll);
    bool in_time = loop_now_ns(broker->loop) < broker->shutdown.started_ns + HAND_OVER_S * NS_PER_S;
    if (in_time && (others_can_lead(broker) || meta_resign(broker->meta))) {
        timer_set_in(timer, POLL_MS * NS_PER_MS);
        return;
    }
    diag_info(broker->diag, DIAG_BROKER, "handed over leaders_left=%" PRIu64 " after_ms=%" PRIu64,
              broker->replicas.n_leaders,
              (loop_now_ns(broker->loop) - broker->shutdown.started_ns) / NS_PER_MS);
    if (broker->shutdown.had_leaders && broker->replicas.n_leaders == 0) {
        timer_set_in(&broker->shutdown.linger, LINGER_MS * NS_PER_MS);
    } else {
        stop_server(broker);
    }
}

static void shutdown_announced(void *arg, enum kafka_error error, const void *response)
{
    struct broker *broker = arg;
    (void)response;
    if (error == KAFKA_NONE) {
        shutdown_poll_leadership(&broker->shutdown.poll);
        return;
    }
    if (broker->shutdown.had_leaders) {
        diag_warn(broker->diag, DIAG_BROKER,
                  "leadership was not handed over: no controller answered; new leaders are elected "
                  "once this node is found to be down error=%s",
                  kafka_error_name(error));
    }
    stop_server(broker);
}

/* Asks the controller to move the leadership of all partitions to in-sync replicas. Requests are
 * served meanwhile; those for a partition that has moved are answered with its new leader. */
static void hand_over_leadership(struct broker *broker)
{
    enum { ASK_S = 3 };
    const struct image_broker *self = broker_self(broker);
    const struct meta_broker_state_request request = {
        .epoch = meta_broker_epoch(broker->meta),
        .fenced = self != NULL && self->fenced,
        .stopping = true,
    };
    catch_up_warn_under_min_isr(&broker->replicas);
    broker->shutdown.started_ns = loop_now_ns(broker->loop);
    broker->shutdown.had_leaders = broker->replicas.n_leaders > 0;
    meta_broker_state(broker->meta, &request, broker->shutdown.started_ns + ASK_S * NS_PER_S,
                      shutdown_announced, broker);
}

void broker_stop(struct broker *broker)
{
    uint64_t limit_ns = ms_to_ns(broker_setting(broker, SETTING_CHRONIK_SHUTDOWN_TIMEOUT_MS));
    if (broker->state == BROKER_STOPPING && broker->restarts && !broker->stays_down) {
        broker->stays_down = true; /* the first signal: the stop under way is the broker's own */
        process_notify("STOPPING=1");
        return;
    }
    if (broker->state == BROKER_STOPPING) {
        diag_warn(broker->diag, DIAG_BROKER, "a second signal: stopping at once");
        broker->exit_code = broker->exit_code ? broker->exit_code : EXIT_FATAL;
        loop_stop(broker->loop);
        return;
    }
    diag_info(broker->diag, DIAG_BROKER, "stopping");
    timer_cancel(&broker->membership.save_again);
    timer_cancel(&broker->step_again);
    timer_cancel(&broker->consent.tick);
    if (!broker->restarts) {
        process_notify("STOPPING=1");
    }
    /* Other restarts have no controller to ask. */
    bool may_ask = !broker->restarts || (broker->consent.action == RESTART_WITH_CONSENT &&
                                         !broker->fencing.no_controller);
    bool hand_over = broker->state == BROKER_SERVING && cluster_has_others(broker) && may_ask;
    const struct config_layers layers = options_layers(broker->options);
    if (hand_over && config_bool(&layers, SETTING_CHRONIK_VOTER_TOKEN_DEPOSIT) &&
        process_variable("RUNTIME_DIRECTORY") == NULL) {
        meta_prepare_deposit(broker->meta);
    }
    broker_move(broker, BROKER_STOPPING);
    join_client_stop(broker);
    addresses_stop(broker);
    stamps_stop(broker);
    restore_stop(broker);
    backup_writer_stop(broker);
    broker_retention_stop(broker);
    cluster_ca_stop(broker);
    fencing_stop(broker);
    readiness_stop(broker);
    full_disk_stop(&broker->replicas);
    timer_set_in(&broker->watchdog, limit_ns);
    if (hand_over) {
        hand_over_leadership(broker);
    } else {
        stop_server(broker);
    }
}

void shutdown_init(struct broker *broker)
{
    timer_init(&broker->shutdown.poll, broker->loop, shutdown_poll_leadership);
    timer_init(&broker->shutdown.linger, broker->loop, linger);
    timer_init(&broker->shutdown.last_frames, broker->loop, shutdown_close_links);
}
