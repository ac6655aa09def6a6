/* Fencing, as a serving broker sees it.
 *
 * The controller fences a silent broker, and other brokers take over its partitions. A broker that
 * finds itself fenced in its applied image has caught up that far, and asks to be unfenced. In two
 * cases it fences itself:
 *
 *   no controller was heard for a session   it may have been fenced without its knowledge
 *   a write to its disk is stalled          it acknowledges nothing, or applies no metadata, so it
 *                                           asks to be fenced until the disk works again
 *
 * Meanwhile produce requests are refused (NOT_LEADER_OR_FOLLOWER), so that clients look for another
 * leader; reads continue. Requests whose records were already appended keep waiting, because that
 * error would tell their clients that nothing was written.
 *
 * A process that was paused (SIGSTOP, a suspended machine) serves its queued requests before it can
 * notice the pause, and one whose disk hangs does not learn of new leaders. So the broker holds a
 * lease on its view of the cluster (lease.c). The lease runs from the time of its request, is valid
 * once granted, and is renewed every third of a session. Without a lease, a request for something
 * unknown here gets a retriable error, since a newer leader may have it (replicas_trust()). This
 * lasts until the controller has granted a new lease and all that it had committed by then is
 * applied here; or for two sessions, if the controller cannot report its index. A paused virtual
 * machine sees no gap in its monotonic clock, but its lease expires all the same, and its wall
 * clock jumps ahead once it is corrected. */
#include "internal.h"

#include <chronik/storage/stats.h>
#include <inttypes.h>

enum { REQUEST_TIMEOUT_S = 5, DISK_REPORT_S = 5 };

static uint64_t session_ns(const struct broker *broker)
{
    return ms_to_ns(broker_setting(broker, SETTING_BROKER_SESSION_TIMEOUT_MS));
}

uint64_t fencing_hang_ns(const struct broker *broker)
{
    return max_u64(session_ns(broker), broker->fencing.has_others ? 0 : DISK_HANG_NS);
}

static void update_self_fence(struct broker *broker)
{
    replicas_suspend(&broker->replicas,
                     broker->fencing.no_controller || broker->fencing.disk_hangs);
}

/* ---- requests to the controller ---------------------------------------------------------------*/

static void fencing_request(struct broker *broker);

static void fencing_answered(void *arg, enum kafka_error error, const void *response)
{
    struct broker *broker = arg;
    const struct meta_broker_state_response *answer = response;
    broker->state_request = NULL;
    if (error == KAFKA_NONE && answer->error == KAFKA_STALE_BROKER_EPOCH) {
        diag_error(broker->diag, DIAG_BROKER,
                   "another process was registered with this node's id; stop one of the two");
        broker_fail(broker, EXIT_FATAL);
    } else if (error == KAFKA_NONE && broker->fencing.disk_hangs) {
        return; /* the image may be unable to follow; watch_disk() asks again */
    } else if (error != KAFKA_NONE || answer->error != KAFKA_BROKER_ID_NOT_REGISTERED) {
        fencing_request(broker); /* the state may still, or again, be wrong */
    }
}

void broker_exit_removed(struct broker *broker)
{
    diag_error(
        broker->diag, DIAG_BROKER,
        "this node was removed from the cluster, and its id is never used again; to join as a "
        "new one, start with --join and an empty directory data=%s",
        broker->options->data_dir);
    broker_fail(broker, EXIT_CONFIG);
}

/* Asks to be fenced or unfenced, unless the image already agrees or a request is in flight. */
static void fencing_request(struct broker *broker)
{
    const struct image_broker *self = broker_self(broker);
    if (broker->state == BROKER_SERVING && self == NULL) {
        broker_exit_removed(broker);
        return;
    }
    if (broker->state != BROKER_SERVING || broker->state_request != NULL ||
        !uuid_equal(&self->incarnation, &broker->incarnation)) {
        return;
    }
    /* A serving broker is `stopping` if the controller has begun to fence it. */
    if (broker->fencing.disk_hangs ? self->fenced : !self->fenced && !self->stopping) {
        return;
    }
    const struct meta_broker_state_request request = { .epoch = self->epoch,
                                                       .fenced = broker->fencing.disk_hangs };
    diag_info(broker->diag, DIAG_BROKER,
              broker->fencing.disk_hangs ? "asking to be fenced: the disk hangs epoch=%" PRId64
                                         : "asking to be unfenced epoch=%" PRId64,
              self->epoch);
    broker->state_request = meta_broker_state(
        broker->meta, &request, loop_now_ns(broker->loop) + REQUEST_TIMEOUT_S * NS_PER_S,
        fencing_answered, broker);
}

void fencing_broker_changed(struct broker *broker, const struct image_broker *changed)
{
    if (changed->id == broker->node_id) {
        fencing_request(broker);
    } else if (broker->state == BROKER_SERVING && !broker->fencing.has_others) {
        fencing_start(broker);
    }
}

/* ---- self-fencing and the lease ---------------------------------------------------------------*/

static void revoke_lease(struct broker *broker)
{
    broker->fencing.stale_since_ns = loop_now_ns(broker->loop);
    broker->fencing.stale_until_ns = broker->fencing.stale_since_ns + 2 * session_ns(broker);
    replicas_trust(&broker->replicas, 0);
}

void fencing_contact_changed(struct broker *broker, bool lost)
{
    broker->fencing.no_controller = lost;
    revoke_lease(broker);
    if (broker->state == BROKER_SERVING) {
        diag_warn(
            broker->diag, DIAG_BROKER,
            lost ? "no contact with the controller for broker.session.timeout.ms: produce requests "
                   "are refused; check the network, and start voters until a majority runs"
                 : "contact with the controller is restored");
    }
    update_self_fence(broker);
    if (!lost && broker->state == BROKER_SERVING) {
        lease_renew(broker);
    }
}

/* A disk that the node can do without only takes its own directory offline. Otherwise the metadata
 * is usually on the same disk, so this node also resigns as controller. A lone node has no
 * successor, and its clients wait. */
static void watch_disk(struct broker *broker)
{
    uint64_t limit_ns = fencing_hang_ns(broker);
    bool hangs = meta_write_pending_ns(broker->meta) > limit_ns;
    for (size_t i = 0; i < broker->stores.n; i++) {
        const struct store *store = broker->stores.items[i];
        bool is_late = store_write_pending_ns(store) > limit_ns;
        bool is_vital = directory_is_vital(broker, store);
        hangs = hangs || (is_late && is_vital);
        log_dirs_set_hanging(&broker->replicas, i, is_late && !is_vital);
    }
    if (!broker->fencing.has_others) {
        return;
    }
    if (hangs != broker->fencing.disk_hangs) {
        broker->fencing.disk_hangs = hangs;
        diag_warn(broker->diag, DIAG_BROKER,
                  hangs ? "a disk write is stalled: produce requests are refused until it "
                          "completes; check the disk"
                        : "the disk works again");
        revoke_lease(broker);
        update_self_fence(broker);
        fencing_request(broker);
        log_ends_report_soon(broker); /* none are reported while the disk hangs */
    }
    if (hangs) {
        fencing_request(broker);
        meta_resign(broker->meta);
    }
}

/* The controller uses the disk usage to decide which replicas may move here. */
static void report_disk_space(struct broker *broker, uint64_t now)
{
    if (now - broker->fencing.disk_reported_ns < DISK_REPORT_S * NS_PER_S) {
        return;
    }
    struct store_space space = stores_space(&broker->stores);
    const struct disk_space disk = { .total = space.total, .available = space.available };
    meta_note_disk(broker->meta, &disk, stores_log_bytes(&broker->stores));
    broker->fencing.disk_reported_ns = now;
}

void fencing_lease_granted(struct broker *broker)
{
    uint64_t until_ns = lease_granted_ns(broker) + session_ns(broker) * 2 / 3;
    bool sure = loop_now_ns(broker->loop) >= broker->fencing.stale_until_ns ||
                lease_granted_since(broker, broker->fencing.stale_since_ns);
    if (sure && !broker->fencing.no_controller && !broker->fencing.disk_hangs &&
        until_ns > broker->replicas.trusted_until_ns) {
        replicas_trust(&broker->replicas, until_ns);
    }
}

/* Returns true if this process or its machine was paused since the last check. */
static bool was_paused(const struct broker *broker, uint64_t now, int64_t wall_ms)
{
    uint64_t passed_ns = now - broker->fencing.checked_ns;
    int64_t wall_passed_ms = wall_ms - broker->fencing.checked_wall_ms;
    return max_i64((int64_t)(passed_ns / NS_PER_MS), wall_passed_ms) >
           (int64_t)(session_ns(broker) / NS_PER_MS);
}

/* Runs three times a session. After a pause the disk is not judged, since a pending write may have
 * completed meanwhile. */
static void fencing_tick(struct timer *timer)
{
    struct broker *broker = container_of(timer, struct broker, fencing.timer);
    uint64_t now = loop_now_ns(broker->loop);
    int64_t wall_ms = loop_wall_ms(broker->loop);
    if (!was_paused(broker, now, wall_ms)) {
        watch_disk(broker);
    } else if (broker->fencing.has_others) {
        revoke_lease(broker);
    }
    if (broker->fencing.has_others) {
        report_disk_space(broker, now);
        lease_renew(broker);
        fencing_lease_granted(broker); /* a controller of an older release sends no grants */
    }
    broker->fencing.checked_ns = now;
    broker->fencing.checked_wall_ms = wall_ms;
    timer_set_in(timer, session_ns(broker) / 3);
}

void fencing_init(struct broker *broker)
{
    timer_init(&broker->fencing.timer, broker->loop, fencing_tick);
    log_ends_init(broker);
}

void fencing_start(struct broker *broker)
{
    broker->fencing.has_others = cluster_has_others(broker);
    broker->fencing.checked_ns = loop_now_ns(broker->loop);
    broker->fencing.checked_wall_ms = loop_wall_ms(broker->loop);
    if (broker->fencing.has_others) {
        replicas_trust(&broker->replicas, broker->fencing.checked_ns + session_ns(broker) * 2 / 3);
        fencing_tick(&broker->fencing.timer);
        fencing_request(broker);
    } else if (broker->stores.n > 1) {
        fencing_tick(&broker->fencing.timer);
    }
}

void fencing_stop(struct broker *broker)
{
    log_ends_stop(broker);
    timer_cancel(&broker->fencing.timer);
    if (broker->state_request != NULL) {
        meta_cancel(broker->meta, broker->state_request);
        broker->state_request = NULL;
    }
    if (broker->meta != NULL && cluster_has_others(broker)) {
        revoke_lease(broker); /* other brokers may take over before this node learns of it */
    }
}
