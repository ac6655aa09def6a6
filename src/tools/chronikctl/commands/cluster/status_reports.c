/* The checks of chronikctl status that the nodes make themselves, and report in DescribeHealth. */
#include "status.h"

#include "tools/admin/older_nodes.h"

#include <chronik/meta/acl.h>
#include <errno.h>

enum { STATUS_FENCED_MS = 500 }; /* time for a node that is probably down to respond */

/* The checks that every node with DescribeHealth makes, each with its text for no warning. The
 * responses name the others. */
static const struct {
    const char *check, *fine;
} STATUS_WARNINGS[] = {
    { "clocks", "the nodes agree" },
    { "cluster-size", "one node, or at least three" },
    { "disk-growth", "no disk with free space fills up within a week" },
    { "log-directories", "all are online" },
    { "certificates", "none expires soon" },
    { "tokens", "none expires soon" },
    { "clients", "none floods the cluster with requests" },
    { "copies", "no topic has a single copy where it could have more" },
};

static void status_count_directories(struct status *s)
{
    int64_t n_dirs = 0, n_nodes = 0;
    for (size_t i = 0; i < s->view.n_nodes; i++) {
        n_dirs += s->view.nodes[i].n_dirs;
        n_nodes += s->view.nodes[i].n_dirs > 0;
    }
    if (n_dirs > n_nodes) {
        buf_printf(&s->what, ": %lld on %lld node%s", (long long)n_dirs, (long long)n_nodes,
                   n_nodes > 1 ? "s" : "");
    }
}

/* Shows the node with the busiest event loop. Older releases do not tell their load. */
static void status_put_load(struct status *s)
{
    const struct describe_health_response *most = NULL;
    int32_t at = -1;
    for (size_t i = 0; i < s->view.n_nodes; i++) {
        const struct describe_health_response *health = &s->reports[i];
        if (health->threads >= 0 && (most == NULL || health->loop_busy > most->loop_busy)) {
            most = health;
            at = s->view.nodes[i].id;
        }
    }
    if (most == NULL) {
        return;
    }
    buf_printf(&s->what, "loop %.0f %% busy", most->loop_busy * 100);
    if (most->threads > 0) {
        buf_printf(&s->what, ", %.1f of %d threads in use", most->threads_busy, most->threads);
    }
    if (s->view.n_nodes > 1) {
        buf_printf(&s->what, " (node %d, the busiest)", at);
    }
    status_put_row(s, "load", SEVERITY_OK, 0);
}

/* Returns true if a list whose items are separated by "; " has this item. */
static bool status_has_item(struct status *s, const struct buf *list, struct text item)
{
    if (list->len == 0) {
        return false;
    }
    struct arena *arena = &s->ctl->admin.arena;
    struct text all = arena_printf(arena, "; %.*s; ", (int)list->len, (const char *)list->data);
    struct text one = arena_printf(arena, "; %.*s; ", TEXT_ARG(item));
    return memmem(all.data, all.len, one.data, one.len) != NULL;
}

/* A note without facts is advice that no recovery needs. Older releases send no facts at all. */
static void status_find_reported(struct status *s, int32_t node,
                                 const struct describe_health_response_warning *w)
{
    size_t from = s->findings.n;
    for (int32_t i = 0; i < max_i64(w->n_facts, w->is_fault); i++) {
        struct finding *f = status_find(s, PROBLEM_OTHER_FAULT, node);
        if (i < w->n_facts) {
            enum problem known = problem_find(w->facts[i].problem);
            f->problem = known != PROBLEM_NONE ? known : PROBLEM_OTHER_FAULT;
            f->fact = w->facts[i];
        }
        f->is_fault = w->is_fault;
        f->message = w->message;
    }
    if (s->findings.n > from) {
        findings_take_remedy(&s->findings, from, w);
    }
}

/* Appends the faults, or the notes, that all nodes have for a check, after `n` others. Returns the
 * new count. A message or remedy that several nodes give is printed once. */
static int64_t status_add_warnings(struct status *s, struct text check, bool faults, int64_t n)
{
    for (size_t i = 0; i < s->view.n_nodes; i++) {
        for (int32_t k = 0; k < s->reports[i].n_warnings; k++) {
            struct describe_health_response_warning *w = &s->reports[i].warnings[k];
            if (!text_equal(w->check, check) || w->is_fault != faults) {
                continue;
            }
            older_nodes_complete(w, &s->ctl->admin.arena);
            status_find_reported(s, s->view.nodes[i].id, w);
            if (n++ > STATUS_NAMED_MAX) {
                continue;
            }
            if (n > STATUS_NAMED_MAX) {
                buf_printf(&s->what, "; …");
            } else if (!status_has_item(s, &s->what, w->message)) {
                buf_printf(&s->what, "%s%.*s", n > 1 ? "; " : "", TEXT_ARG(w->message));
            }
            if (n <= STATUS_NAMED_MAX && w->n_facts == 0 && !w->is_fault) {
                status_advise(s, (struct remedy){ .text = w->remedy, .commands = w->commands });
            }
        }
    }
    return n;
}

/* Adds the row of a check that the nodes make, unless it has one. */
static void status_put_reported(struct status *s, struct text check, struct text fine)
{
    if (!status_add_once(s, &s->reported, check)) {
        return;
    }
    int64_t n_faults = status_add_warnings(s, check, true, 0);
    int64_t n = status_add_warnings(s, check, false, n_faults);
    if (n == 0) {
        buf_printf(&s->what, "%.*s", TEXT_ARG(fine));
    }
    if (n == 0 && text_is(check, "log-directories")) {
        status_count_directories(s);
    }
    enum health_severity severity = n_faults > 0 ? SEVERITY_FAULT : SEVERITY_NOTE;
    status_put_row(s, arena_printf(&s->ctl->admin.arena, "%.*s", TEXT_ARG(check)).data,
                   n > 0 ? severity : SEVERITY_OK, n);
}

/* Returns why the call has brought no report of a node that serves, or NULL. */
static const char *status_report_failure(struct ctl *ctl, const struct client_call *call)
{
    if (call->error != 0) {
        return client_error_text(call->error);
    }
    const struct describe_health_response *report = call->response;
    if (report->error != KAFKA_NONE) {
        return kafka_error_name(report->error);
    }
    if (report->waiting_for.len > 0) {
        return arena_printf(&ctl->admin.arena, "it waits for %.*s", TEXT_ARG(report->waiting_for))
            .data;
    }
    return NULL;
}

/* Returns what a member of the cluster needs to complete its start; null if it is not starting. */
static struct text status_start_awaits(const struct node_view *node,
                                       const struct describe_health_response *report)
{
    enum node_wait wait = older_nodes_wait(report);
    if (wait == NODE_WAIT_ADMISSION || wait == NODE_WAIT_EMPTY || wait == NODE_WAIT_SHUTDOWN) {
        return TEXT_NULL;
    }
    bool is_returning = node->is_offline && report->waiting_for.len == 0;
    for (int32_t i = 0; i < report->n_warnings; i++) {
        is_returning = is_returning && !report->warnings[i].is_fault;
    }
    return is_returning ? text_of("the controller to unfence it") : report->waiting_for;
}

/* A fenced node may run, and know the reason. Returns NULL if the node cannot be asked. */
static struct client_call *status_request_report(struct ctl *ctl, const struct cluster_view *view,
                                                 const struct node_view *node)
{
    const struct describe_health_request request = { .probes = !node->is_offline };
    if (!node->is_offline && node->error == 0 && node->level >= 0) {
        return admin_begin(&ctl->admin, &wire_describe_health, 0, node->id, &request);
    }
    if (!node->is_offline || view->level < 0 || node->host.len == 0 ||
        admin_lacks(&ctl->admin, ACL_DESCRIBE) ||
        !client_add_node(ctl->admin.client, node->id, node->host, node->port)) {
        return NULL;
    }
    struct client_call *call =
        admin_begin(&ctl->admin, &wire_describe_health, 0, node->id, &request);
    client_set_timeout(call, STATUS_FENCED_MS * NS_PER_MS);
    return call;
}

bool status_report_has(const struct describe_health_response *report, enum problem problem,
                       int32_t node)
{
    for (int32_t i = 0; i < report->n_warnings; i++) {
        const struct describe_health_response_warning *w = &report->warnings[i];
        if (w->n_facts > 0 && problem_find(w->facts->problem) == problem &&
            (node < 0 || w->facts->node == node)) {
            return true;
        }
    }
    return false;
}

void status_leave_fenced(struct ctl *ctl, const struct describe_health_response *report)
{
    const struct metadata_response *known = status_report_has(report, PROBLEM_NODE_FENCED, -1)
                                                ? topics_read_brokers(&ctl->admin)
                                                : NULL;
    if (known == NULL) {
        return;
    }
    struct client_call **calls =
        arena_zalloc_array(&ctl->admin.arena, (size_t)known->n_brokers, sizeof *calls);
    for (int32_t i = 0; i < known->n_brokers; i++) {
        calls[i] = admin_begin(&ctl->admin, &wire_describe_health, 0, known->brokers[i].node_id,
                               &describe_health_request_default);
        client_set_timeout(calls[i], STATUS_FENCED_MS * NS_PER_MS);
    }
    admin_wait(&ctl->admin);
    for (int32_t i = 0; i < known->n_brokers; i++) {
        if (status_report_failure(ctl, calls[i]) == NULL &&
            !status_report_has(calls[i]->response, PROBLEM_NODE_FENCED, -1)) {
            client_prefer(calls[i]);
        }
    }
}

void status_refresh_reports(struct status *s)
{
    struct client_call **calls =
        arena_zalloc_array(&s->ctl->admin.arena, s->view.n_nodes, sizeof *calls);
    for (size_t i = 0; i < s->view.n_nodes; i++) {
        calls[i] = status_request_report(s->ctl, &s->view, &s->view.nodes[i]);
    }
    admin_wait(&s->ctl->admin);
    for (size_t i = 0; i < s->view.n_nodes; i++) {
        if (calls[i] != NULL && status_report_failure(s->ctl, calls[i]) == NULL) {
            s->reports[i] = *(const struct describe_health_response *)calls[i]->response;
        }
    }
}

void status_check_reports(struct status *s)
{
    struct client_call **calls =
        arena_zalloc_array(&s->ctl->admin.arena, s->view.n_nodes, sizeof *calls);
    int64_t n_missing = 0, n_denied = 0;
    s->reports = ctl_items(s->ctl, s->view.n_nodes, describe_health_response);
    for (size_t i = 0; i < s->view.n_nodes; i++) {
        s->reports[i] = describe_health_response_default;
        calls[i] = status_request_report(s->ctl, &s->view, &s->view.nodes[i]);
    }
    admin_wait(&s->ctl->admin);
    for (size_t i = 0; i < s->view.n_nodes; i++) {
        if (calls[i] == NULL || calls[i]->error == -EPROTONOSUPPORT) {
            continue;
        }
        const struct describe_health_response *report = calls[i]->response;
        const char *failure = status_report_failure(s->ctl, calls[i]);
        if (calls[i]->error == 0 && report->error == KAFKA_NONE) {
            s->view.nodes[i].start_awaits = status_start_awaits(&s->view.nodes[i], report);
        }
        if (failure == NULL) {
            s->reports[i] = *report;
            s->has_report = true;
            for (struct node_view *n = s->view.nodes; n < s->view.nodes + s->view.n_nodes; n++) {
                n->is_set_aside |= status_report_has(report, PROBLEM_NODE_IMPAIRED, n->id);
            }
        } else if (calls[i]->error == 0 && report->error == KAFKA_CLUSTER_AUTHORIZATION_FAILED) {
            n_denied++;
            if (report->waiting_for.data != NULL && s->view.nodes[i].id == s->view.controller) {
                s->view.controller = -1; /* Metadata has named this node in its place */
            }
        } else if (!s->view.nodes[i].is_offline) {
            const char *separator = n_missing++ > 0 ? "; " : "";
            int32_t id = s->view.nodes[i].id;
            buf_printf(&s->what, "%snode %d has sent no report: %s", separator, id, failure);
            status_name_led(s, id);
            status_find(s, PROBLEM_NODE_UNREACHABLE, id);
        }
    }
    if (n_missing > 0) {
        status_put(s, HEALTH_REPORT_MISSING, true, n_missing);
    } else if (n_denied > 0 && s->is_silent) {
        ctl_fail(s->ctl, CTL_DENIED,
                 "disks, logs and the bucket were not examined: that needs the Describe permission "
                 "on the cluster");
    } else if (n_denied > 0) {
        buf_printf(&s->what, "disks, logs and voters were not checked");
        status_advise(s, advice_of(ADVICE_ASK_WITH_RIGHTS, &s->ctl->admin.arena));
        status_put(s, HEALTH_REPORT_DENIED, true, n_denied);
    }
}

void status_check_warnings(struct status *s)
{
    status_put_load(s);
    for (size_t i = 0; s->has_report && i < countof(STATUS_WARNINGS); i++) {
        status_put_reported(s, text_of(STATUS_WARNINGS[i].check), text_of(STATUS_WARNINGS[i].fine));
    }
    for (size_t i = 0; i < s->view.n_nodes; i++) {
        const struct describe_health_response *report = &s->reports[i];
        for (int32_t k = 0; k < report->n_passes; k++) {
            status_put_reported(s, report->passes[k].check, report->passes[k].message);
        }
        for (int32_t k = 0; k < report->n_warnings; k++) {
            status_put_reported(s, report->warnings[k].check, text_of(""));
        }
    }
}
