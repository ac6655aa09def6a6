/* The checks of chronikctl status for consumers: their lag, and the records that exist but that
 * consumers will not get. */
#include "status.h"

#include "tools/admin/hanging.h"
#include "tools/chronikctl/commands/groups/blocked.h"

#include <chronik/meta/mirror.h>
#include <errno.h>

/* Names the transactions in `what`, and adds a finding for each. */
static void status_find_transactions(struct status *s, enum problem problem, const char *kind,
                                     const struct hanging_txn *txns, size_t n)
{
    if (n == 0) {
        return;
    }
    buf_printf(&s->what, "%stransactions that %s block read_committed consumers",
               s->what.len > 0 ? "; " : "", kind);
    for (size_t i = 0; i < n && i <= STATUS_NAMED_MAX; i++) {
        const struct describe_health_response_open_txn *open = txns[i].open;
        buf_printf(&s->what, i > 0 ? ", " : ": ");
        if (i == STATUS_NAMED_MAX) {
            buf_printf(&s->what, "…");
        } else if (open->topic.len == 0) {
            buf_printf(&s->what, "a hidden topic");
        } else {
            buf_printf(&s->what, "%.*s-%d at offset %lld", TEXT_ARG(open->topic), open->partition,
                       (long long)open->first_offset);
        }
        if (i < STATUS_NAMED_MAX && problem == PROBLEM_TRANSACTION_OVERDUE) {
            buf_printf(&s->what, " (producer %lld)", (long long)open->producer_id);
        }
    }
    for (size_t i = 0; i < n; i++) {
        struct finding *f = status_find(s, problem, -1);
        f->txn = &txns[i];
        f->fact.topic = f->txn->open->topic;
        f->fact.partition = f->txn->open->partition;
        f->fact.first = f->txn->open->first_offset;
        f->fact.value = arena_printf(&s->ctl->admin.arena, "producer %lld",
                                     (long long)f->txn->open->producer_id);
    }
}

void status_check_transactions(struct status *s)
{
    int32_t *nodes = arena_zalloc_array(&s->ctl->admin.arena, s->view.n_nodes, sizeof *nodes);
    size_t n_nodes = 0;
    for (size_t i = 0; i < s->view.n_nodes; i++) {
        if (!s->view.nodes[i].is_offline && s->reports[i].threads >= 0) { /* it has responded */
            nodes[n_nodes++] = s->view.nodes[i].id;
        }
    }
    struct hanging_txns found = hanging_find(&s->ctl->admin, nodes, n_nodes);
    status_find_transactions(s, PROBLEM_TRANSACTION_HANGING, "no coordinator knows", found.items,
                             found.n);
    status_find_transactions(s, PROBLEM_TRANSACTION_OVERDUE, "have outlasted their timeouts",
                             found.overdue, found.n_overdue);
    if (found.n + found.n_overdue > 0) {
        status_put(s, HEALTH_TRANSACTION_STUCK, true, (int64_t)(found.n + found.n_overdue));
    }
}

/* Returns true unless the topic is known to have no running mirror, whose offsets may arrive before
 * their records. */
static bool status_may_be_mirrored(struct admin *admin, struct text topic)
{
    const struct describe_mirrors_request request = { .topics = &topic, .n_topics = 1 };
    const struct client_call *call =
        admin_begin(admin, &wire_describe_mirrors, 0, CLIENT_ANY, &request);
    const struct describe_mirrors_response *response = admin_try(admin, call);
    if (response == NULL) {
        return call->error != -EPROTONOSUPPORT;
    }
    if (response->error != KAFKA_NONE) {
        return response->error != KAFKA_UNSUPPORTED_VERSION;
    }
    return response->n_topics > 0 && response->topics->state != MIRROR_STOPPED;
}

/* Names the group with its first such offset. */
static void status_name_group(struct status *s, const struct group *group,
                              const struct group_commit *first)
{
    buf_printf(
        &s->what,
        "%sgroup %.*s will skip records: it has committed %lld in %.*s-%d, which ends at %lld",
        s->what.len > 0 ? "; " : "", TEXT_ARG(group->id), (long long)first->offset,
        TEXT_ARG(first->topic), first->partition, (long long)groups_end(&s->view.topics, first));
}

/* Adds a row if a committed offset is beyond the end of its partition. The ends must have been read
 * after the offsets. */
static void status_check_offsets(struct status *s, const struct groups *groups)
{
    const struct topics *topics = &s->view.topics;
    struct admin *admin = &s->ctl->admin;
    bool *is_asked = arena_zalloc_array(&admin->arena, topics->n, sizeof *is_asked);
    bool *is_exempt = arena_zalloc_array(&admin->arena, topics->n, sizeof *is_exempt);
    int64_t n = 0;
    for (size_t i = 0; i < groups->n; i++) {
        const struct group_commit *first = NULL;
        for (int32_t k = 0; k < groups->items[i].n_commits; k++) {
            const struct group_commit *commit = &groups->items[i].commits[k];
            int64_t end = groups_end(topics, commit);
            if (end < 0 || commit->offset <= end) {
                continue;
            }
            size_t t = (size_t)(topics_find(topics, commit->topic) - topics->items);
            if (!is_asked[t]) {
                is_asked[t] = true;
                is_exempt[t] = status_may_be_mirrored(admin, commit->topic);
            }
            if (is_exempt[t]) {
                continue;
            }
            struct finding *f = status_find(s, PROBLEM_OFFSET_BEYOND_END, -1);
            f->fact.topic = commit->topic;
            f->fact.partition = commit->partition;
            f->fact.value = groups->items[i].id;
            first = first != NULL ? first : commit;
        }
        if (first != NULL && n++ < STATUS_NAMED_MAX) {
            status_name_group(s, &groups->items[i], first);
        }
    }
    if (n > 0) {
        buf_printf(&s->what, "%s", n > STATUS_NAMED_MAX ? "; …" : "");
        status_put(s, HEALTH_OFFSET_BEYOND_END, true, n);
    }
}

/* Returns true if requests about groups may only time out. */
static bool status_coordinator_stalls(const struct status *s)
{
    for (size_t i = 0; i < s->view.n_nodes; i++) {
        for (int32_t k = 0; k < s->reports[i].n_warnings; k++) {
            if (text_is(s->reports[i].warnings[k].check, "coordinators")) {
                return true;
            }
        }
    }
    return false;
}

/* Returns true after naming the first group that a long transaction blocks. */
static bool status_note_blockers(struct status *s, const struct groups *groups)
{
    if (s->is_silent || s->is_bad) { /* after a fault, further requests may only time out */
        return false;
    }
    struct blockers found = blockers_find(&s->ctl->admin, &s->view.topics, groups);
    if (found.n == 0) {
        return false;
    }
    buf_printf(&s->what, "; %s", blocked_cause(s->ctl, found.items).data);
    if (found.n > 1) {
        buf_printf(&s->what, "; further blocked groups: %zu", found.n - 1);
    }
    status_advise(s, blocked_advice(s->ctl, found.items));
    return true;
}

void status_check_lag(struct status *s)
{
    struct ctl *ctl = s->ctl;
    const struct topics *topics = &s->view.topics;
    struct groups groups;
    const struct group *worst = NULL;
    int64_t most = 0;
    int code = ctl->shell.code;
    bool is_quiet = ctl->shell.is_quiet;
    if (status_coordinator_stalls(s)) {
        return;
    }
    ctl->shell.is_quiet = true;
    bool is_known = code == CTL_OK && groups_list(&ctl->admin, topics->metadata, &groups) &&
                    groups_read(&ctl->admin, topics, &groups);
    ctl->shell.is_quiet = is_quiet;
    ctl->shell.code = code;
    if (!is_known || groups.n == 0) {
        return;
    }
    groups_measure(&ctl->admin, topics, &groups);
    for (size_t i = 0; i < groups.n; i++) {
        int64_t lag = group_lag(topics, &groups.items[i]);
        worst = lag > most ? &groups.items[i] : worst;
        most = max_i64(most, lag);
    }
    if (worst != NULL) {
        buf_printf(&s->what, "%lld record%s at most: chronikctl group describe %s", (long long)most,
                   most == 1 ? "" : "s", text_starts_with(worst->id, "-") ? "-- " : "");
        text_put_shell(worst->id, &s->what);
    } else {
        buf_printf(&s->what, "no group is behind");
    }
    status_put(s, HEALTH_GROUP_BLOCKED, status_note_blockers(s, &groups), most);
    if (s->view.controller >= 0) { /* else the ends may be those of replaced leaders */
        status_check_offsets(s, &groups);
    }
}
