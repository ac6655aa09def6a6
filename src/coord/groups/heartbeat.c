/* Settings and parked heartbeats of consumer, share and streams groups.
 *
 * A parked heartbeat resumes through LOOP_NEXT, so a target that concerns a thousand members is
 * delivered over several turns of the loop. */
#include "heartbeat.h"

#include <chronik/meta/image.h>

enum {
    HEARTBEATS_PER_S = 5000, /* of a node, at the default interval */
    PARKED_MAX = 10000,      /* of a node */
    PARK_MARGIN_MS = 200,    /* Java's consumer spins while a heartbeat is overdue */
    CANCELLED_MAX = 2,
    RESUME_UNITS = 30,
};

/* ---- settings ---------------------------------------------------------------------------------*/

struct config_layers group_config(struct groups *groups, struct text group_id)
{
    struct config_layers layers = coord_config(groups->log);
    layers.group = image_configs(coord_image(groups->log), IMAGE_GROUP, group_id);
    return layers;
}

void group_settings_refresh(struct group_settings *settings, const struct group *group,
                            const struct group_setting_keys *keys)
{
    uint64_t version = image_index(coord_image(group->groups->log)) + 1;
    if (settings->version == version) {
        return;
    }
    struct config_layers layers = group_config(group->groups, group->id);
    *settings = (struct group_settings){
        .version = version,
        .session_ms = (int32_t)config_group_number(&layers, keys->session),
        .heartbeat_ms = (int32_t)config_group_number(&layers, keys->heartbeat),
        .assignment_interval_ms = (int32_t)config_group_number(&layers, keys->assignment_interval),
        .size_max = (int32_t)config_number(&layers, keys->size_max),
        .heartbeat_is_set = config_group_is_set(&layers, keys->heartbeat),
    };
}

int32_t group_heartbeat_interval_ms(const struct groups *groups,
                                    const struct group_settings *settings)
{
    if (settings->heartbeat_is_set) {
        return settings->heartbeat_ms;
    }
    /* Whole seconds, since clients log every change. */
    int64_t seconds =
        (int64_t)((groups->log->work->members + HEARTBEATS_PER_S - 1) / HEARTBEATS_PER_S);
    int64_t ms =
        min_i64(max_i64(settings->heartbeat_ms, seconds * 1000), HEARTBEAT_INTERVAL_SLOW_MS);
    return (int32_t)max_i64(1, min_i64(ms, settings->session_ms / 3));
}

/* ---- replies ----------------------------------------------------------------------------------*/

static void heartbeat_committed(struct coord_wait *wait, enum kafka_error error)
{
    struct group_heartbeat *heartbeat = container_of(wait, struct group_heartbeat, wait);
    if (error != KAFKA_NONE) {
        heartbeat->error = error;
        heartbeat->message = TEXT_NULL;
    }
    heartbeat->done(heartbeat, heartbeat->error);
}

void heartbeat_finish(struct group_heartbeat *heartbeat, struct groups *groups,
                      enum kafka_error error)
{
    check(heartbeat->parking == NULL);
    heartbeat->error = error;
    heartbeat->wait.done = heartbeat_committed;
    list_init(&heartbeat->wait.link);
    if (!groups->is_serving) {
        heartbeat_committed(&heartbeat->wait, KAFKA_NOT_COORDINATOR);
    } else if (error == KAFKA_NOT_COORDINATOR || coord_wait(groups->log, &heartbeat->wait)) {
        heartbeat_committed(&heartbeat->wait, KAFKA_NONE);
    }
}

/* ---- parking ----------------------------------------------------------------------------------*/

static struct parking *heartbeat_unpark(struct group_heartbeat *heartbeat)
{
    struct parking *parking = heartbeat->parking;
    check(parking->heartbeat == heartbeat && parking->groups->log->work->parked > 0);
    parking->heartbeat = NULL;
    parking->groups->log->work->parked--;
    heartbeat->parking = NULL;
    timer_cancel(&heartbeat->timeout);
    loop_task_cancel(&heartbeat->resume);
    return parking;
}

static void heartbeat_resume(struct loop_task *task)
{
    struct group_heartbeat *heartbeat = container_of(task, struct group_heartbeat, resume);
    struct parking *parking = heartbeat_unpark(heartbeat);
    loop_spend(parking->groups->log->loop, RESUME_UNITS);
    parking->resume(parking, heartbeat);
}

static void heartbeat_timed_out(struct timer *timer)
{
    parking_wake(container_of(timer, struct group_heartbeat, timeout)->parking);
}

bool heartbeat_park(struct group_heartbeat *heartbeat, struct parking *parking, int32_t limit_ms)
{
    struct coord_log *log = parking->groups->log;
    uint64_t until_ns = heartbeat->received_ns + ms_to_ns(limit_ms);
    /* The client has given up on the earlier heartbeat; any retriable error will do. */
    parking_evict(parking, KAFKA_COORDINATOR_LOAD_IN_PROGRESS);
    if (heartbeat->is_hurried || limit_ms <= 0 || until_ns <= loop_now_ns(log->loop) ||
        log->work->parked >= PARKED_MAX) {
        return false;
    }
    check(heartbeat->parking == NULL && parking->heartbeat == NULL && parking->resume != NULL);
    parking->heartbeat = heartbeat;
    heartbeat->parking = parking;
    log->work->parked++;
    loop_task_init(&heartbeat->resume, heartbeat_resume);
    timer_init(&heartbeat->timeout, log->loop, heartbeat_timed_out);
    timer_set_at(&heartbeat->timeout, until_ns);
    return true;
}

/* librdkafka's request timeout is the interval itself. */
int32_t parking_limit_ms(const struct parking *parking, const struct group_heartbeat *heartbeat)
{
    int32_t ms = parking->interval_ms;
    if (parking->n_cancelled >= CANCELLED_MAX) {
        return 0;
    }
    return (int32_t)min_i64(heartbeat->waits_long ? ms - PARK_MARGIN_MS : ms * 3LL / 5,
                            PARK_MAX_MS);
}

void parking_wake(struct parking *parking)
{
    if (parking->heartbeat != NULL) {
        loop_defer(parking->groups->log->loop, LOOP_NEXT, &parking->heartbeat->resume);
    }
}

void parking_evict(struct parking *parking, enum kafka_error error)
{
    struct group_heartbeat *heartbeat = parking->heartbeat;
    if (heartbeat != NULL) {
        heartbeat_unpark(heartbeat);
        heartbeat_finish(heartbeat, parking->groups, error);
    }
}

void parking_init(struct parking *parking, struct groups *groups)
{
    *parking = (struct parking){ .groups = groups };
    groups->log->work->members++;
}

void parking_release(struct parking *parking)
{
    parking_evict(parking, KAFKA_UNKNOWN_MEMBER_ID);
    parking->groups->log->work->members--;
}

void group_heartbeat_hurry(struct group_heartbeat *heartbeat)
{
    heartbeat->is_hurried = true;
    if (heartbeat->parking != NULL) {
        parking_wake(heartbeat->parking);
    }
}

void group_heartbeat_cancel(struct group_heartbeat *heartbeat)
{
    struct parking *parking = heartbeat->parking;
    if (parking != NULL) {
        parking->n_cancelled += parking->n_cancelled < CANCELLED_MAX;
        parking_evict(parking, KAFKA_NOT_COORDINATOR);
    }
}
