/* Refusals and logins, and the summaries that limit their rate.
 *
 * The first occurrence of an event is queued at once. Repetitions are counted, and each window ends
 * with one event that has their count. A client with many different events gets one counter for the
 * rest, and so do all further clients when the table is full. Every occurrence is counted once. */
#include "internal.h"

#include <chronik/base/map.h>

enum {
    AUDIT_WINDOW_S = 10,
    AUDIT_CLIENT_MAX = 16,   /* counters of one principal at one address, for each kind */
    AUDIT_DETAILED_MAX = 96, /* counters of a kind, from which on only the client is kept */
    AUDIT_COUNTERS_MAX = 128,
};

struct audit_counter {
    uint64_t hash, client_hash;
    int64_t count;    /* of the occurrences that are not queued yet */
    struct buf event; /* encoded, without a time */
};

struct audit_summaries {
    struct api *api;
    struct timer window;
    struct audit_counters {
        struct audit_counter items[AUDIT_COUNTERS_MAX + 1];
        size_t n;
    } of[TRAIL_KINDS];
};

void audit_summaries_release(struct audit_writer *audit)
{
    struct audit_summaries *all = audit->summaries;
    if (all == NULL) {
        return;
    }
    for (unsigned kind = 0; kind < TRAIL_KINDS; kind++) {
        for (size_t i = 0; i < all->of[kind].n; i++) {
            buf_release(&all->of[kind].items[i].event);
        }
    }
    timer_cancel(&all->window);
    free(all);
    audit->summaries = NULL;
}

/* A counter stays while its event keeps recurring. */
static void audit_end_window(struct timer *timer)
{
    struct audit_summaries *all = container_of(timer, struct audit_summaries, window);
    size_t n_left = 0;
    for (struct audit_counters *c = all->of; c < all->of + TRAIL_KINDS; c++) {
        size_t n_kept = 0;
        for (size_t i = 0; i < c->n; i++) {
            struct audit_counter counter = c->items[i];
            struct trail_event event;
            if (counter.count > 0 && trail_decode(buf_bytes(&counter.event), &event) > 0) {
                event.count = counter.count;
                audit_enqueue(all->api, event);
                counter.count = 0;
                c->items[n_kept++] = counter;
            } else {
                buf_release(&counter.event);
            }
        }
        c->n = n_kept;
        n_left += n_kept;
    }
    if (n_left > 0) {
        timer_set_in(timer, AUDIT_WINDOW_S * NS_PER_S);
    } else {
        audit_summaries_release(&all->api->audit);
    }
}

static uint64_t audit_hash(const struct trail_event *event, unsigned n_fields)
{
    uint64_t hash = 0;
    for (unsigned i = 0; i < n_fields; i++) {
        struct text text = text_head(event->fields[i], TRAIL_TEXT_MAX);
        hash = hash_bytes(hash + 1, text.len > 0 ? text.data : "", text.len);
    }
    return hash;
}

/* Returns false if the event has no counter, and a new counter would exceed one of the limits. */
static bool audit_count(struct api *api, const struct trail_event *event, size_t max,
                        size_t client_max)
{
    struct audit_counters *c = &api->audit.summaries->of[event->kind];
    struct audit_counter counter = { .hash = audit_hash(event, TRAIL_FIELDS),
                                     .client_hash = audit_hash(event, TRAIL_ADDRESS + 1) };
    size_t n_of_client = 0;
    for (size_t i = 0; i < c->n; i++) {
        if (c->items[i].hash == counter.hash) {
            c->items[i].count++;
            return true;
        }
        n_of_client += c->items[i].client_hash == counter.client_hash;
    }
    if (c->n >= max || n_of_client >= client_max) {
        return false;
    }
    trail_encode(event, &counter.event);
    c->items[c->n++] = counter;
    audit_enqueue(api, *event);
    return true;
}

void audit_summarise(struct api *api, const struct trail_event *event)
{
    if (api->audit.summaries == NULL) {
        struct audit_summaries *all = api->audit.summaries = mem_zalloc(sizeof *all);
        all->api = api;
        timer_init(&all->window, api->loop, audit_end_window);
        timer_set_in(&all->window, AUDIT_WINDOW_S * NS_PER_S);
    }
    if (audit_count(api, event, AUDIT_DETAILED_MAX, AUDIT_CLIENT_MAX)) {
        return;
    }
    struct trail_event summary = { .count = 1, .ring = event->ring, .kind = event->kind };
    summary.fields[TRAIL_ACTION] = text_of("summary");
    summary.fields[TRAIL_OUTCOME] = text_of(event->kind == TRAIL_REFUSAL   ? "DENIED"
                                            : event->kind == TRAIL_FAILURE ? "FAILED"
                                                                           : "OK");
    struct trail_event of_client = summary;
    of_client.fields[TRAIL_PRINCIPAL] = event->fields[TRAIL_PRINCIPAL];
    of_client.fields[TRAIL_ADDRESS] = event->fields[TRAIL_ADDRESS];
    bool is_counted = audit_count(api, &of_client, AUDIT_COUNTERS_MAX, SIZE_MAX) ||
                      audit_count(api, &summary, AUDIT_COUNTERS_MAX + 1, SIZE_MAX);
    check(is_counted);
}

/* ---- refusals and logins ----------------------------------------------------------------------*/

static void audit_submit_with(struct api *api, const struct auth_client *client,
                              struct trail_event event, const char *name, const char *value)
{
    struct buf detail = { 0 };
    buf_printf(&detail, "%s=%s", name, value);
    event.fields[TRAIL_DETAIL] = text_part((const char *)detail.data, detail.len);
    audit_submit(api, client, event);
    buf_release(&detail);
}

void audit_note_denial(struct api *api, const struct auth_client *client, const char *request_name,
                       enum acl_type type, struct text name, enum acl_operation operation)
{
    if (audit_is_enabled(api)) {
        struct trail_event event = { .ring = TRAIL_REFUSALS, .kind = TRAIL_REFUSAL };
        event.fields[TRAIL_ACTION] = text_of(request_name);
        event.fields[TRAIL_RESOURCE_TYPE] = text_of(acl_type_word(type));
        event.fields[TRAIL_RESOURCE] = name;
        event.fields[TRAIL_OUTCOME] = text_of("DENIED");
        audit_submit_with(api, client, event, "operation", acl_operation_word(operation));
    }
}

void audit_note_login(struct api *api, const struct auth_client *client, const char *mechanism)
{
    if (!audit_is_enabled(api)) {
        return;
    }
    const struct config_layers config = api_config(api);
    if (config_bool(&config, SETTING_CHRONIK_AUDIT_LOGINS_ENABLE)) {
        struct trail_event event = { .ring = TRAIL_ACTIVITY, .kind = TRAIL_LOGIN };
        event.fields[TRAIL_ACTION] = text_of("login");
        event.fields[TRAIL_OUTCOME] = text_of("OK");
        audit_submit_with(api, client, event, "mechanism", mechanism);
    }
}

void audit_note_failed_login(struct api *api, const struct auth_client *client,
                             const char *mechanism)
{
    if (audit_is_enabled(api)) {
        struct trail_event event = { .ring = TRAIL_REFUSALS, .kind = TRAIL_REFUSAL };
        event.fields[TRAIL_ACTION] = text_of("login");
        event.fields[TRAIL_OUTCOME] = text_of("DENIED");
        audit_submit_with(api, client, event, "mechanism", mechanism);
    }
}
