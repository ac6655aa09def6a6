/* Writes queued events to the metadata, with one request at a time. The metadata layer repeats that
 * request across elections, and applies it once.
 *
 * What can go wrong: there is no controller. Events then stay queued, and their waits time out. As
 * the queue grows, summarised events are dropped first, and then further changes are refused. */
#include "internal.h"

#include <chronik/meta/features.h>
#include <chronik/replica/replicas.h>
#include <chronik/replica/trusted_clock.h>
#include <stdio.h>

enum {
    AUDIT_WRITE_MAX = 128 << 10, /* bytes */
    AUDIT_QUEUE_SUMMARIES_MAX = 1 << 20,
    AUDIT_QUEUE_CONGESTED = 4 << 20,
    AUDIT_QUEUE_MAX = 16 << 20,
    AUDIT_WRITE_TIMEOUT_S = 24 * 3600, /* a repetition after the timeout may duplicate events */
    AUDIT_EXPIRY_S = 600,
    AUDIT_LOG_AGAIN_S = 60,
};

bool audit_is_enabled(const struct api *api)
{
    if (!api->audit.is_running || image_level(meta_image(api->meta)) < LEVEL_OF_TEAMS) {
        return false;
    }
    const struct config_layers config = api_config(api);
    struct text mode = config_text(&config, SETTING_CHRONIK_AUDIT_ENABLE);
    return text_is(mode, "auto") ? api->authorizer.is_on : text_is(mode, "true");
}

bool audit_is_congested(const struct api *api)
{
    return api->audit.queue.len > AUDIT_QUEUE_CONGESTED;
}

uint64_t audit_stalled_ns(const struct api *api)
{
    return api->audit.queue.len > 0 ? loop_now_ns(api->loop) - api->audit.since_ns : 0;
}

/* ---- waits ------------------------------------------------------------------------------------*/

void audit_wait_cancel(struct audit_wait *wait)
{
    if (wait->done != NULL) {
        list_remove(&wait->link);
        timer_cancel(&wait->timeout);
        wait->done = NULL;
    }
}

static void audit_wait_end(struct audit_wait *wait, bool is_committed)
{
    void (*done)(struct audit_wait *, bool) = wait->done;
    check(done != NULL);
    audit_wait_cancel(wait);
    done(wait, is_committed);
}

static void audit_wait_tick(struct timer *timer)
{
    struct audit_wait *wait = container_of(timer, struct audit_wait, timeout);
    if (--wait->left_s > 0) {
        timer_set_in(timer, NS_PER_S);
    } else {
        audit_wait_end(wait, false);
    }
}

void audit_wait(struct api *api, struct audit_wait *wait, unsigned timeout_s,
                void (*done)(struct audit_wait *wait, bool is_committed))
{
    struct audit_writer *audit = &api->audit;
    check(audit->queue.len > 0 && timeout_s > 0);
    wait->done = done;
    wait->left_s = timeout_s;
    wait->end = audit->committed_len + audit->queue.len;
    list_push_back(&audit->waits, &wait->link);
    timer_init(&wait->timeout, api->loop, audit_wait_tick);
    timer_set_in(&wait->timeout, NS_PER_S);
}

/* ---- the queue --------------------------------------------------------------------------------*/

static void audit_written(void *arg, enum kafka_error error, const void *answer)
{
    struct api *api = arg;
    struct audit_writer *audit = &api->audit;
    const struct meta_append_events_response *response = answer;
    audit->write = NULL;
    if (error != KAFKA_NONE || response->error != KAFKA_NONE) {
        timer_set_in(&audit->flush, NS_PER_S);
        return;
    }
    audit->written_total += audit->n_writing;
    audit->committed_len += audit->write_len;
    audit->queue.len -= audit->write_len;
    audit->since_ns = loop_now_ns(api->loop);
    if (audit->queue.len > 0) {
        memmove(audit->queue.data, audit->queue.data + audit->write_len, audit->queue.len);
        timer_set_in(&audit->flush, 0);
    } else {
        buf_release(&audit->queue);
    }
    for (struct list *it; (it = list_first(&audit->waits)) != NULL;) {
        struct audit_wait *wait = container_of(it, struct audit_wait, link);
        if (wait->end > audit->committed_len) {
            break;
        }
        audit_wait_end(wait, true);
    }
}

static void audit_flush(struct timer *timer)
{
    struct api *api = container_of(timer, struct api, audit.flush);
    struct audit_writer *audit = &api->audit;
    struct bytes queue = audit->queue.len > 0 ? buf_bytes(&audit->queue) : bytes_of("", 0);
    size_t len = 0;
    check(audit->write == NULL);
    for (audit->n_writing = 0; len < min_u64(queue.len, AUDIT_WRITE_MAX); audit->n_writing++) {
        struct trail_event event;
        size_t event_len = trail_decode(bytes_part(queue, len, queue.len - len), &event);
        check(event_len > 0);
        len += event_len;
    }
    const struct meta_append_events_request request = {
        .events = bytes_part(queue, 0, len),
        .trusted_ms = trusted_clock_ms(audit->clock),
    };
    stores_space(api->replicas->stores); /* so that an idle node notices a full disk too */
    audit->write_len = len;
    audit->write = meta_append_events(api->meta, &request,
                                      loop_now_ns(api->loop) + AUDIT_WRITE_TIMEOUT_S * NS_PER_S,
                                      audit_written, api);
}

static void audit_flush_soon(struct audit_writer *audit)
{
    if (audit->write == NULL && !timer_is_set(&audit->flush)) {
        timer_set_in(&audit->flush, 0);
    }
}

/* Every write applies the retention, so an idle trail needs an empty write. */
static void audit_expire(struct timer *timer)
{
    struct api *api = container_of(timer, struct api, audit.expiry);
    const struct config_layers config = api_config(api);
    const struct trail *trail = image_trail(meta_image(api->meta));
    int64_t retention_ms = config_number(&config, SETTING_CHRONIK_AUDIT_RETENTION_MS);
    timer_set_in(timer, AUDIT_EXPIRY_S * NS_PER_S);
    if (trail->last_id > 0 && retention_ms >= 0 && meta_is_controller(api->meta) &&
        trail_has_expired(trail, trusted_clock_ms(api->audit.clock) - retention_ms)) {
        audit_flush_soon(&api->audit);
    }
}

static bool audit_is_summarised(const struct trail_event *event)
{
    return event->ring == TRAIL_REFUSALS || event->ring == TRAIL_ACTIVITY;
}

/* On a full disk, refusals must not use up the reserve that the deletion of a topic needs. */
static bool audit_has_room(const struct api *api, const struct trail_event *event)
{
    if (audit_is_summarised(event)) {
        return api->audit.queue.len <= AUDIT_QUEUE_SUMMARIES_MAX && !disk_is_full(api->replicas);
    }
    return api->audit.queue.len <= AUDIT_QUEUE_MAX;
}

bool audit_enqueue(struct api *api, struct trail_event event)
{
    struct audit_writer *audit = &api->audit;
    uint64_t now_ns = loop_now_ns(api->loop);
    uint32_t suppressed;
    if (!audit_has_room(api, &event)) {
        audit->dropped_total += (uint64_t)event.count;
        if (diag_allow(&audit->drop_limit, now_ns, AUDIT_LOG_AGAIN_S * NS_PER_S, &suppressed)) {
            diag_warn(api->diag, DIAG_AUDIT,
                      "an event was dropped, because the audit trail cannot be written; see "
                      "chronikctl status action=%.*s not_shown=%u",
                      TEXT_ARG(event.fields[TRAIL_ACTION]), suppressed);
        }
        return false;
    }
    if (audit->queue.len == 0) {
        audit->since_ns = now_ns;
    }
    event.time_ms = loop_wall_ms(api->loop);
    event.node = api->node_id;
    trail_encode(&event, &audit->queue);
    audit_flush_soon(audit);
    return true;
}

bool audit_submit(struct api *api, const struct auth_client *client, struct trail_event event)
{
    char principal[TRAIL_TEXT_MAX + 1], ip[NET_ADDRESS_TEXT];
    if (!api->audit.is_running) {
        return false;
    }
    if (client != NULL) {
        snprintf(principal, sizeof principal, "User:%.*s", TEXT_ARG(client->user));
        event.fields[TRAIL_PRINCIPAL] = text_of(client->user.len > 0 ? principal : "");
        event.fields[TRAIL_ADDRESS] = text_of(net_format_ip(client->address, ip));
        event.fields[TRAIL_LISTENER] = text_of(client->listener);
    }
    event.count = 1;
    if (audit_is_summarised(&event)) {
        audit_summarise(api, &event);
        return true;
    }
    return audit_enqueue(api, event);
}

/* ---- life cycle and metrics -------------------------------------------------------------------*/

void audit_writer_init(struct api *api)
{
    struct audit_writer *audit = &api->audit;
    list_init(&audit->waits);
    map_init(&audit->committers);
    timer_init(&audit->flush, api->loop, audit_flush);
    timer_init(&audit->expiry, api->loop, audit_expire);
    for (unsigned i = 0; i < audit_table_count; i++) {
        audit->rows[wire_key_slot(audit_table[i].wire->key)] = (uint8_t)(i + 1);
    }
}

void audit_writer_start(struct api *api, struct trusted_clock *clock)
{
    api->audit.is_running = true;
    api->audit.clock = clock;
    timer_set_in(&api->audit.expiry, AUDIT_EXPIRY_S * NS_PER_S);
}

void audit_writer_stop(struct api *api)
{
    struct audit_writer *audit = &api->audit;
    audit->is_running = false;
    if (audit->write != NULL) {
        meta_cancel(api->meta, audit->write);
        audit->write = NULL;
    }
    for (struct list *it; (it = list_first(&audit->waits)) != NULL;) {
        audit_wait_end(container_of(it, struct audit_wait, link), false);
    }
    timer_cancel(&audit->flush);
    timer_cancel(&audit->expiry);
    audit_summaries_release(audit);
    audit_committers_release(audit);
    buf_release(&audit->queue);
}

static double audit_read_stalled(const void *arg)
{
    return (double)audit_stalled_ns(arg) / NS_PER_S;
}

void audit_metrics(struct api *api, struct metrics *metrics)
{
    metrics_counter(metrics, "chronikd_audit_events_total",
                    "Events that this node has written to the audit trail.", "",
                    &api->audit.written_total);
    metrics_counter(metrics, "chronikd_audit_dropped_total",
                    "Events that were dropped because the audit trail could not be written.", "",
                    &api->audit.dropped_total);
    metrics_gauge(metrics, "chronikd_audit_stalled_seconds",
                  "How long this node has been waiting for a write to the audit trail.", "",
                  audit_read_stalled, api);
}
