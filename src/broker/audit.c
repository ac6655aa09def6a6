/* Records recoveries and the schema registry's changes, and checks the audit trail's health. */
#include "audit.h"

#include "broker/admin/health_report.h"
#include "internal.h"

#include <chronik/meta/features.h>
#include <inttypes.h>

/* ---- recoveries -------------------------------------------------------------------------------*/

/* The operator gives consent through files and flags, so the event has no principal. */
static void broker_audit_recovery(struct broker *broker, struct arena *arena, struct text detail)
{
    struct trail_event event = { .ring = TRAIL_ADMIN, .kind = TRAIL_CHANGE };
    event.fields[TRAIL_ACTION] = text_of("recover_node");
    event.fields[TRAIL_RESOURCE_TYPE] = text_of("broker");
    event.fields[TRAIL_RESOURCE] = arena_printf(arena, "%d", (int)broker->node_id);
    event.fields[TRAIL_DETAIL] = detail;
    event.fields[TRAIL_OUTCOME] = text_of("OK");
    audit_submit(&broker->api, NULL, event);
}

void broker_audit_start(struct broker *broker)
{
    const struct node_plan *plan = broker->consent.accepted;
    struct arena arena = { 0 };
    audit_writer_start(&broker->api, &broker->retention.clock);
    if (!audit_is_enabled(&broker->api)) {
        return;
    }
    for (size_t i = 0; plan != NULL && i < plan->n_problems; i++) {
        const struct node_problem *p = &plan->problems[i];
        broker_audit_recovery(broker, &arena,
                              arena_printf(&arena, "problem=%s partitions=%zu path=%.*s",
                                           problem_info(p->problem)->id, p->n_losses,
                                           TEXT_ARG(p->path)));
    }
    if (broker->options->accept_loss) {
        broker_audit_recovery(broker, &arena, text_of("option=--accept-loss"));
    }
    if (broker->options->restore.url != NULL &&
        image_trail(meta_image(broker->meta))->last_id == 0) {
        broker_audit_recovery(broker, &arena, text_of("option=--restore"));
    }
    arena_release(&arena);
}

/* ---- the schema registry ----------------------------------------------------------------------*/

static void broker_audit_log(struct broker *broker, const struct registry_rest_request *request,
                             const struct registry_rest_response *response)
{
    struct buf line = { 0 };
    diag_put_value(&line, response->subject);
    buf_printf(&line, " outcome=OK%s%.*s user=", response->detail.len > 0 ? " " : "",
               TEXT_ARG(response->detail));
    diag_put_value(&line, request->user);
    diag_info(broker->diag, DIAG_API,
              "administrative change action=%.*s subject=%.*s address=%.*s listener=%s",
              TEXT_ARG(response->action), (int)line.len, (const char *)line.data,
              TEXT_ARG(request->address), broker->registry.options->name);
    buf_release(&line);
}

enum audit_response broker_audit_registry(struct broker *broker, const struct net_address *peer,
                                          const struct registry_rest_request *request,
                                          const struct registry_rest_response *response)
{
    const struct auth_client client = { .user = request->user,
                                        .address = peer,
                                        .listener = broker->registry.options->name };
    struct trail_event event = { .ring = TRAIL_REFUSALS, .kind = TRAIL_FAILURE };
    struct arena arena = { 0 };
    if (response != NULL ? response->action.len == 0
                         : !request->is_retry || text_is(request->method, "GET")) {
        return AUDIT_RESPOND;
    }
    bool is_change = response != NULL && response->status == 200;
    if (is_change) {
        broker_audit_log(broker, request, response);
        event.kind = TRAIL_CHANGE;
        event.ring = response->has_written ? TRAIL_ADMIN : TRAIL_ROUTINE;
    }
    if (!audit_is_enabled(&broker->api)) {
        return AUDIT_RESPOND;
    }
    if (response != NULL) {
        event.fields[TRAIL_ACTION] = response->action;
        event.fields[TRAIL_RESOURCE_TYPE] = text_of("subject");
        event.fields[TRAIL_RESOURCE] = response->subject;
        event.fields[TRAIL_DETAIL] = response->detail;
        event.fields[TRAIL_OUTCOME] =
            is_change ? text_of("OK") : arena_printf(&arena, "HTTP %d", response->status);
    } else {
        struct text target = text_part((const char *)request->target.data, request->target.len);
        event.fields[TRAIL_ACTION] = text_of("SchemaRegistry");
        event.fields[TRAIL_RESOURCE_TYPE] = text_of("path");
        event.fields[TRAIL_RESOURCE] = text_cut(&target, '?');
        event.fields[TRAIL_DETAIL] = arena_printf(&arena, "method=%.*s", TEXT_ARG(request->method));
        event.fields[TRAIL_OUTCOME] = text_of("UNKNOWN");
    }
    bool is_queued = audit_submit(&broker->api, &client, event);
    arena_release(&arena);
    return !is_change ? AUDIT_RESPOND : is_queued ? AUDIT_RESPOND_LATER : AUDIT_DO_NOT_RESPOND;
}

/* ---- health -----------------------------------------------------------------------------------*/

/* A note ends a week after the last overflow, or when the trail is enlarged. It also ends when
 * the dropped events would have expired. */
static void audit_check_overflows(struct health_report *report, const struct config_layers *config)
{
    enum { WEEK_MS = 7 * 24 * 3600 * 1000 };
    static const char *const SECTIONS[TRAIL_RINGS] = {
        [TRAIL_ADMIN] = "main",        [TRAIL_ROUTINE] = "routine", [TRAIL_REFUSALS] = "refusals",
        [TRAIL_ACTIVITY] = "activity", [TRAIL_COMMITS] = "commits",
    };
    int64_t now_ms = loop_wall_ms(report->broker->loop);
    int64_t retention_ms = config_number(config, SETTING_CHRONIK_AUDIT_RETENTION_MS);
    int64_t since_ms = now_ms - (retention_ms < 0 ? WEEK_MS : min_i64(retention_ms, WEEK_MS));
    for (unsigned i = 0; i < TRAIL_RINGS; i++) {
        const struct trail_overflow *overflow = &image_trail(report->image)->rings[i].overflow;
        if (overflow->n_events == 0 || overflow->time_ms < since_ms ||
            overflow->max_bytes < config_number(config, SETTING_CHRONIK_AUDIT_RETENTION_BYTES)) {
            continue;
        }
        double age_s = (double)max_i64(now_ms - overflow->time_ms, 0) / 1000;
        health_warn(
            report, HEALTH_AUDIT_INCOMPLETE,
            arena_printf(report->arena,
                         "the %s section of the audit trail has dropped %" PRId64 " events before "
                         "their retention time, most recently %s ago; its largest contributor "
                         "was %s",
                         SECTIONS[i], overflow->n_events, health_duration(report->arena, age_s),
                         overflow->principal[0] != '\0' ? overflow->principal
                                                        : "clients without a login"),
            advice_of(ADVICE_ENLARGE_TRAIL, report->arena));
    }
}

void audit_check_health(struct health_report *report)
{
    const struct api *api = &report->broker->api;
    const struct config_layers config = api_config(api);
    uint64_t stalled_s = audit_stalled_ns(api) / NS_PER_S;
    if (stalled_s >= AUDIT_STALLED_S) {
        health_warn(report, HEALTH_AUDIT_STALLED,
                    arena_printf(report->arena,
                                 "node %d has been unable to write the audit trail for %s, and "
                                 "does not acknowledge administrative changes; a restart would "
                                 "lose its queued events",
                                 (int)api->node_id,
                                 health_duration(report->arena, (double)stalled_s)),
                    problem_advice_for(PROBLEM_NO_CONTROLLER, api->node_id, report->arena));
    } else if (image_level(report->image) < LEVEL_OF_TEAMS &&
               text_is(config_text(&config, SETTING_CHRONIK_AUDIT_ENABLE), "true")) {
        health_warn(report, HEALTH_AUDIT_INCOMPLETE,
                    text_of("the audit trail needs a higher " LEVEL_FEATURE),
                    advice_of(ADVICE_UPGRADE, report->arena));
    }
    if (meta_is_controller(api->meta)) {
        audit_check_overflows(report, &config);
    }
}
