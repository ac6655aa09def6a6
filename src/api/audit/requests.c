/* Turns a finished administrative request into events and log lines, and holds its response until
 * the events are committed. Each part of a long request is recorded by itself.
 *
 * What can go wrong: the events are not committed in time. The change has happened, so no error
 * code would be true; the connection is closed instead. */
#include "internal.h"

#include <chronik/wire/api.h>
#include <inttypes.h>
#include <stdio.h>

enum {
    AUDIT_PAIR_MAX = 410,    /* bytes: two results of diag_put_value(), and the separators */
    AUDIT_FAILURES_MAX = 50, /* events of one request or part */
};

/* Returns a successful change by the request's client, without an action or a resource. */
static struct trail_event audit_event_of(struct request *request)
{
    struct trail_event event = { .ring = TRAIL_ADMIN, .kind = TRAIL_CHANGE };
    char ip[NET_ADDRESS_TEXT];
    event.fields[TRAIL_PRINCIPAL] =
        arena_printf(&request->arena, "User:%.*s", TEXT_ARG(request->principal.name));
    event.fields[TRAIL_ADDRESS] = request_text(request, net_format_ip(request->peer, ip));
    event.fields[TRAIL_LISTENER] = text_of(request->listener);
    event.fields[TRAIL_CLIENT_ID] = text_head(request->header.client_id, CONNECTION_CLIENT_ID_MAX);
    event.fields[TRAIL_OUTCOME] = text_of("OK");
    return event;
}

/* ---- items ------------------------------------------------------------------------------------*/

static void audit_emit(struct audit_report *r)
{
    struct text *fields = r->event.fields;
    bool is_change = r->event.ring == TRAIL_ADMIN || r->event.ring == TRAIL_ROUTINE;
    fields[TRAIL_DETAIL] = text_part((const char *)r->detail.data, r->detail.len);
    if (r->logs && is_change) {
        struct buf name = { 0 };
        diag_put_value(&name, fields[TRAIL_RESOURCE]);
        if (r->changes.diag == NULL) {
            changes_init(&r->changes, r->request);
        }
        changes_log(&r->changes, "administrative change action=%s %.*s=%.*s outcome=%.*s%s%.*s",
                    r->action, TEXT_ARG(fields[TRAIL_RESOURCE_TYPE]), (int)name.len,
                    (const char *)name.data, TEXT_ARG(fields[TRAIL_OUTCOME]),
                    r->detail.len > 0 ? " " : "", TEXT_ARG(fields[TRAIL_DETAIL]));
        buf_release(&name);
    }
    if (r->records) {
        bool is_queued = audit_submit(r->request->api, NULL, r->event);
        bool is_acknowledged = r->error == KAFKA_NONE && r->event.ring != TRAIL_ACTIVITY;
        r->must_wait = r->must_wait || is_acknowledged;
        r->has_dropped = r->has_dropped || (is_acknowledged && !is_queued);
    }
    buf_clear(&r->detail);
}

void audit_item_end(struct audit_report *r)
{
    if (r->is_open) {
        audit_emit(r);
    }
    r->is_open = false;
}

void audit_item(struct audit_report *r, const char *type, struct text name, int16_t code)
{
    enum kafka_error error = (enum kafka_error)code;
    /* A request that has timed out may still take effect. */
    bool is_change = error == KAFKA_NONE || error == KAFKA_REQUEST_TIMED_OUT;
    bool is_denied = error == KAFKA_TOPIC_AUTHORIZATION_FAILED ||
                     error == KAFKA_GROUP_AUTHORIZATION_FAILED ||
                     error == KAFKA_CLUSTER_AUTHORIZATION_FAILED;
    enum trail_ring_id ring = is_change ? r->ring : TRAIL_REFUSALS;
    if (error == KAFKA_NONE && !r->is_abandoned && !r->logs && !r->request->audit.has_changed) {
        ring = TRAIL_ROUTINE;
    }
    if (r->is_open && error == r->error && ring == r->event.ring &&
        text_is(r->event.fields[TRAIL_RESOURCE_TYPE], type) &&
        text_equal(r->event.fields[TRAIL_RESOURCE], name)) {
        return;
    }
    audit_item_end(r);
    if (is_denied && r->request->api->authorizer.is_on) {
        return; /* the authorizer has called audit_note_denial() */
    }
    if (!is_change && (!r->records || r->n_failures++ >= AUDIT_FAILURES_MAX)) {
        return;
    }
    r->is_open = true;
    r->error = error;
    r->event.fields[TRAIL_ACTION] = text_of(r->action);
    r->event.fields[TRAIL_RESOURCE_TYPE] = text_of(type);
    r->event.fields[TRAIL_RESOURCE] = name;
    r->event.ring = ring;
    r->event.kind = is_change ? TRAIL_CHANGE : is_denied ? TRAIL_REFUSAL : TRAIL_FAILURE;
    if (error != KAFKA_NONE) {
        r->event.fields[TRAIL_OUTCOME] = text_of(is_denied ? "DENIED" : kafka_error_name(error));
    } else {
        r->event.fields[TRAIL_OUTCOME] = text_of(r->is_abandoned ? "UNKNOWN" : "OK");
    }
}

void audit_pair(struct audit_report *r, struct text name, struct text value)
{
    bool is_full = r->detail.len > TRAIL_TEXT_MAX - AUDIT_PAIR_MAX;
    /* Activity has no detail, so that its repetitions are equal. */
    if (!r->is_open || r->event.ring == TRAIL_ACTIVITY || (is_full && r->error != KAFKA_NONE)) {
        return;
    }
    if (is_full) {
        audit_emit(r);
    }
    if (r->detail.len > 0) {
        buf_put_u8(&r->detail, ' ');
    }
    diag_put_value(&r->detail, name);
    buf_put_u8(&r->detail, '=');
    diag_put_value(&r->detail, value);
}

void audit_text(struct audit_report *r, const char *name, struct text value)
{
    audit_pair(r, text_of(name), value);
}

void audit_number(struct audit_report *r, const char *name, int64_t value)
{
    char digits[sizeof "-9223372036854775808"];
    if (r->is_open) {
        snprintf(digits, sizeof digits, "%" PRId64, value);
        audit_text(r, name, text_of(digits));
    }
}

/* ---- the start of a request -------------------------------------------------------------------*/

static const struct audit_row *audit_row_of(const struct request *request)
{
    uint8_t row = request->api->audit.rows[wire_key_slot(request->header.api_key)];
    return row > 0 ? &audit_table[row - 1] : NULL;
}

void audit_watch(struct request *request, unsigned flags)
{
    request->audit.is_watched = true;
    request->audit.flags = (uint8_t)flags;
    request->audit.was_enabled = audit_is_enabled(request->api);
}

bool audit_begin(struct request *request)
{
    const struct wire_api *wire = request->entry->wire;
    const struct audit_row *row = audit_row_of(request);
    if ((wire == &wire_describe_groups || wire == &wire_consumer_group_describe ||
         wire == &wire_list_groups) &&
        request->login != NULL) {
        request_connection(request)->inspects_groups = true;
    }
    int flags = row != NULL ? audit_classify(row, request) : -1;
    if (flags < 0) {
        return true;
    }
    if ((flags & AUDIT_REPAIRS) == 0 && audit_is_congested(request->api)) {
        request_finish(request, REQUEST_CLOSE);
        return false;
    }
    audit_watch(request, (unsigned)flags);
    return true;
}

void audit_note_auto_creation(struct request *request, struct text topic)
{
    if (audit_is_enabled(request->api)) {
        struct trail_event event = audit_event_of(request);
        event.fields[TRAIL_ACTION] = text_of("auto_create_topic");
        event.fields[TRAIL_RESOURCE_TYPE] = text_of("topic");
        event.fields[TRAIL_RESOURCE] = topic;
        audit_submit(request->api, NULL, event);
    }
}

/* ---- the end of a request ---------------------------------------------------------------------*/

struct audit_hold {
    struct audit_wait wait;
    struct request *request;
};

static void audit_release_response(struct request *request, bool is_committed)
{
    bool responds = is_committed || (request->audit.flags & AUDIT_REPAIRS) != 0;
    request_finish(request, responds ? REQUEST_REPLY : REQUEST_CLOSE);
}

static void audit_hold_ended(struct audit_wait *wait, bool is_committed)
{
    audit_release_response(container_of(wait, struct audit_hold, wait)->request, is_committed);
}

/* Returns true if request_finish() is called again for the request. */
static bool audit_record(struct request *request, enum request_outcome outcome)
{
    unsigned flags = request->audit.flags;
    struct audit_report report = {
        .request = request,
        .action = request->entry->wire->name,
        .ring = (flags & AUDIT_ROUTINE) != 0 ? TRAIL_ROUTINE : TRAIL_ADMIN,
        /* The requests that disable and enable the trail are both recorded. */
        .records = request->audit.was_enabled || audit_is_enabled(request->api),
        .logs = (flags & AUDIT_SELF_LOGGED) == 0,
        .is_abandoned = outcome != REQUEST_REPLY,
    };
    const struct audit_row *row = audit_row_of(request);
    check(row != NULL && !request->audit.is_watched);
    if (report.records || report.logs) {
        report.event = audit_event_of(request);
        row->describe(&report, request->body, request->reply);
        audit_item_end(&report);
        changes_end(&report.changes);
        buf_release(&report.detail);
    }
    if (!report.must_wait || report.is_abandoned || request->conn == NULL) {
        return false;
    }
    if (report.has_dropped) {
        audit_release_response(request, false);
        return true;
    }
    struct audit_hold *hold = request->state = request_alloc(request, 1, sizeof *hold);
    hold->request = request;
    request->cancel = request->hurry = NULL; /* a node that stops still sends this response */
    audit_wait(request->api, &hold->wait,
               (flags & AUDIT_REPAIRS) != 0 ? AUDIT_REPAIR_WAIT_S : AUDIT_WAIT_S, audit_hold_ended);
    return true;
}

struct audit_part {
    struct loop_task task;
    struct request *request;
    enum request_outcome outcome;
};

static void audit_record_part(struct loop_task *task)
{
    const struct audit_part *part = container_of(task, struct audit_part, task);
    struct loop *loop = part->request->api->loop;
    loop_spend(loop, loop_budget(loop));
    if (!audit_record(part->request, part->outcome)) {
        request_finish(part->request, part->outcome);
    }
}

bool audit_end(struct request *request, enum request_outcome outcome)
{
    request->audit.is_watched = false;
    if (request->whole == NULL) {
        return !request->audit.is_split && audit_record(request, outcome);
    }
    request->whole->audit.is_split = true;
    if (!request->api->ready) { /* the broker has stopped, so no turn follows */
        return audit_record(request, outcome);
    }
    /* One sync can end any number of parts, so each part is recorded in a turn of its own. */
    struct audit_part *part = request_alloc(request, 1, sizeof *part);
    *part = (struct audit_part){ .request = request, .outcome = outcome };
    request->cancel = request->hurry = NULL;
    loop_task_init(&part->task, audit_record_part);
    api_later(request->api, &part->task);
    return true;
}
