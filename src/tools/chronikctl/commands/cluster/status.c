/* chronikctl status: the cluster's health, with a remedy for each fault.
 *
 * Each check is a row. "bad" means that clients are affected, or would be after one more failure;
 * "note" is a warning. "Healthy" is a promise, so a node that sends no report is a fault. */
#include "status.h"

#include "cluster.h"
#include "page.h"
#include "tools/admin/older_nodes.h"
#include "tools/admin/polling.h"
#include "tools/chronikctl/commands/storage/kept_space.h"

#include <chronik/base/json.h>
#include <errno.h>

enum {
    WATCH_MS = 2000,
    WAIT_MS = 300,
    STATUS_NOTICE_MS = 1000, /* until --wait prints what it waits for */
    STATUS_REPEAT_MS = 10000,
    STATUS_STALE_MS = 2000, /* the age at which the nodes' reports are requested again */
};

/* The time for a starting node to find a majority. */
static const struct polling_rule STATUS_ELECTION = { .pause_ms = WAIT_MS,
                                                     .limit_ms = 3000,
                                                     .is_fixed = true };

static void status_run_checks(struct status *s)
{
    status_check_nodes(s);
    status_check_reports(s);
    s->kept_bytes = kept_space_read(s->ctl, &s->view).bytes;
    status_check_controller(s);
    status_check_voters(s);
    status_check_leaders(s);
    status_check_min_isr(s);
    status_check_replicas(s);
    status_check_moves(s);
    status_check_balance(s);
    status_check_disks(s);
    uint64_t stale_ns = loop_clock_ns(s->ctl->admin.loop) + STATUS_STALE_MS * NS_PER_MS;
    status_check_lag(s);
    if (loop_clock_ns(s->ctl->admin.loop) > stale_ns) { /* a coordinator may still be loading */
        status_refresh_reports(s);
    }
    status_check_transactions(s);
    status_check_level(s);
    status_check_warnings(s);
    status_put_remedies(s);
    buf_release(&s->what);
    buf_release(&s->remedies);
    buf_release(&s->advised);
    buf_release(&s->reported);
}

static bool status_put_checks(struct ctl *ctl, const struct cluster_view *view, struct buf *fault)
{
    struct status s = { .ctl = ctl, .view = *view, .fault = fault };
    status_run_checks(&s);
    if (s.is_bad) {
        ctl->shell.code = ctl->shell.code != CTL_OK ? ctl->shell.code : CTL_CHECK_FAILED;
    }
    return !s.is_bad;
}

bool cluster_view_put_checks(struct ctl *ctl, const struct cluster_view *view)
{
    return status_put_checks(ctl, view, NULL);
}

/* A node that does not serve would hold Metadata until the timeout, but it answers DescribeHealth.
 * Asks the addresses in turn, and leaves the client at the first node that serves. If there is no
 * such node, `fault` and `problem` describe a node that waits for a majority, or that is empty.
 * Returns false after reporting that no node responds. */
static bool status_find_serving(struct ctl *ctl, struct buf *fault, enum problem *problem)
{
    size_t first = 0;
    buf_clear(fault);
    for (size_t i = 0; client_node_at(ctl->admin.client, i) != NULL; i++) {
        const struct client_call *call = admin_begin(&ctl->admin, &wire_describe_health, 0,
                                                     CLIENT_ANY, &describe_health_request_default);
        admin_wait(&ctl->admin);
        bool is_unsupported = call->error == -EPROTONOSUPPORT;
        const struct describe_health_response *health =
            is_unsupported ? NULL : admin_response(&ctl->admin, call);
        if (health == NULL || health->error != KAFKA_NONE || health->waiting_for.len == 0) {
            buf_clear(fault);
            if (health != NULL && health->error == KAFKA_NONE) {
                status_leave_fenced(ctl, health);
            }
            return is_unsupported || health != NULL;
        }
        if (i == 0) {
            first = call->at;
        } else if (call->at == first) {
            break;
        }
        enum node_wait wait = older_nodes_wait(health);
        if (fault->len == 0 && (wait == NODE_WAIT_MAJORITY || wait == NODE_WAIT_EMPTY)) {
            *problem = wait == NODE_WAIT_EMPTY ? PROBLEM_NODE_EMPTY : PROBLEM_NO_CONTROLLER;
            client_node_put_address(client_node_at(ctl->admin.client, call->at), fault);
            buf_printf(fault, " is running, and waits for %.*s", TEXT_ARG(health->waiting_for));
        }
        client_pass_over(call);
    }
    return true;
}

/* Returns false if no node responds, which is reported, or if the nodes keep waiting for a
 * majority, which `fault` and `problem` then describe. */
static bool status_await_serving(struct ctl *ctl, struct buf *fault, enum problem *problem)
{
    ctl->admin.node_wait_ms = 0; /* an unreachable node is a result of the checks */
    struct polling polling = polling_begin(&ctl->admin, STATUS_ELECTION);
    bool is_noted = false;
    while (status_find_serving(ctl, fault, problem)) {
        uint64_t waited_ms = (loop_clock_ns(ctl->admin.loop) - polling.since_ns) / NS_PER_MS;
        if (fault->len > 0 && !is_noted && waited_ms >= STATUS_NOTICE_MS) {
            is_noted = true;
            ctl_note(ctl, "waiting for the cluster to elect a controller");
        }
        if (fault->len == 0 || *problem == PROBLEM_NODE_EMPTY || !polling_pause(&polling)) {
            return fault->len == 0;
        }
    }
    return false;
}

bool status_examine(struct ctl *ctl, struct cluster_view *view, struct findings *findings)
{
    struct buf fault = { 0 };
    enum problem problem = PROBLEM_NONE;
    if (!status_await_serving(ctl, &fault, &problem) && fault.len > 0) {
        struct finding *f = findings_append(ctl, findings, problem);
        f->is_fault = true;
        f->message = arena_text(&ctl->admin.arena, text_part((char *)fault.data, fault.len));
    }
    buf_release(&fault);
    if (findings->n > 0 || ctl->shell.code != CTL_OK || !cluster_view_collect(&ctl->admin, view)) {
        return findings->n > 0;
    }
    struct status s = { .ctl = ctl, .view = *view, .is_silent = true };
    status_run_checks(&s);
    *view = s.view;
    *findings = s.findings;
    return true;
}

/* Returns the ids of the lines "[ID] ..." of /readyz. */
static struct text status_local_ids(struct ctl *ctl, struct text body)
{
    struct findings found = { 0 };
    while (body.len > 0) {
        struct text line = text_cut(&body, '\n');
        if (text_cut(&line, '[').len == 0 && line.len > 0) {
            enum problem problem = problem_find(text_cut(&line, ']'));
            findings_append(ctl, &found, problem != PROBLEM_NONE ? problem : PROBLEM_OTHER_FAULT);
        }
    }
    return findings_ids(ctl, &found, 0);
}

/* Only the node knows its directory. An older node ignores the query, and sends no JSON. */
static struct text status_local_command(struct ctl *ctl, const char *host, uint16_t port)
{
    struct text body = page_get(ctl, host, port, "/readyz?format=json").body;
    struct buf unescaped = { 0 };
    if (body.len == 0) {
        return TEXT_NULL;
    }
    buf_reserve(&unescaped, body.len);
    struct json_scan scan = { .at = body.data,
                              .end = body.data + body.len,
                              .unescaped = &unescaped };
    struct text command =
        arena_text(&ctl->admin.arena, json_scan_find(&scan, text_of("commands.0")));
    buf_release(&unescaped);
    return command;
}

/* The node of this machine, by its own word. Returns false if it is not ready. */
static bool status_check_local(struct ctl *ctl)
{
    const char *host;
    uint16_t port;

    page_find_local(ctl, &host, &port);
    struct page page = page_get(ctl, host, port, "/readyz");
    bool is_ready = page.problem == NULL;
    if (page.body.data == NULL) {
        ctl_fail(ctl, CTL_UNREACHABLE, "the node of this machine does not answer at %s:%d: %s",
                 host, port, page.problem);
        return false;
    }
    output_text(&ctl->output, text_of("node"));
    output_text(&ctl->output, text_of(is_ready ? "ok" : "bad"));
    output_text(&ctl->output, text_trim(page.body));
    output_number(&ctl->output, !is_ready);
    struct text ids = status_local_ids(ctl, page.body);
    output_text(&ctl->output, ids.len > 0 ? advice_text(ADVICE_EXAMINE_DIRECTORY) : TEXT_NULL);
    output_text(&ctl->output, ids);
    output_text(&ctl->output, ids.len > 0 && ctl->output.json
                                  ? status_local_command(ctl, host, port)
                                  : TEXT_NULL);
    ctl->shell.code = is_ready ? ctl->shell.code : CTL_CHECK_FAILED;
    return is_ready;
}

void run_status(struct ctl *ctl)
{
    bool watches = args_has(&ctl->args, FLAG_WATCH), waits = args_has(&ctl->args, FLAG_WAIT);
    uint64_t notice_ns = loop_clock_ns(ctl->admin.loop) + STATUS_NOTICE_MS * NS_PER_MS;
    struct buf fault = { 0 };
    enum problem problem = PROBLEM_NONE;
    while (true) {
        struct cluster_view view;
        bool is_healthy = false;
        if (args_has(&ctl->args, FLAG_LOCAL)) {
            is_healthy = status_check_local(ctl);
        } else if (status_await_serving(ctl, &fault, &problem)) {
            is_healthy =
                cluster_view_collect(&ctl->admin, &view) && status_put_checks(ctl, &view, &fault);
        } else if (fault.len > 0) {
            const struct problem_info *info = problem_info(problem);
            ctl_fail(ctl, CTL_UNREACHABLE, "%.*s. %s", (int)fault.len, (char *)fault.data,
                     info->last_resort != NULL ? info->last_resort : info->remedy);
        }
        if (waits ? is_healthy : !watches) {
            break;
        }
        ctl->shell.is_quiet = false;
        if (watches) {
            ctl_redraw(ctl);
        } else if (loop_clock_ns(ctl->admin.loop) >= notice_ns) {
            notice_ns = loop_clock_ns(ctl->admin.loop) + STATUS_REPEAT_MS * NS_PER_MS;
            ctl_note(ctl, "waiting for a healthy cluster%s%.*s", fault.len > 0 ? "; " : "",
                     (int)fault.len, (char *)fault.data);
        }
        ctl->shell.is_quiet = !watches; /* the same failure is printed once */
        admin_sleep(&ctl->admin, watches ? WATCH_MS : WAIT_MS);
        ctl_reset(ctl);
        buf_clear(&fault);
    }
    buf_release(&fault);
}
