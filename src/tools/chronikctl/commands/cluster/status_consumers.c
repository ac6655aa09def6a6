/* The checks of chronikctl status for consumers: their lag, and the records that exist but that
 * consumers will not get. */
#include "status.h"

#include "tools/admin/hanging.h"
#include "tools/chronikctl/commands/groups/blocked.h"
#include "tools/chronikctl/commands/groups/explain.h"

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

/* Adds a row if a committed offset is beyond the end of its partition. */
static void status_check_offsets(struct status *s, const struct groups *groups)
{
    int64_t n = 0;
    for (const struct group *group = groups->items; group < groups->items + groups->n; group++) {
        const struct group_position *first = NULL;
        for (size_t k = 0; k < group->n_positions; k++) {
            const struct group_position *p = &group->positions[k];
            if (p->verdict.state == PROGRESS_BEYOND_END) {
                struct finding *f = status_find(s, PROBLEM_OFFSET_BEYOND_END, -1);
                f->fact.topic = p->topic;
                f->fact.partition = p->partition;
                f->fact.value = group->id;
                first = first != NULL ? first : p;
            }
        }
        if (first != NULL && n++ < STATUS_NAMED_MAX) {
            buf_printf(&s->what,
                       "%sgroup %.*s will skip records: it has committed %lld in %.*s-%d, which "
                       "ends at %lld",
                       n > 1 ? "; " : "", TEXT_ARG(group->id), (long long)first->facts.committed,
                       TEXT_ARG(first->topic), first->partition, (long long)first->facts.end);
        }
    }
    if (n > 0) {
        buf_printf(&s->what, "%s", n > STATUS_NAMED_MAX ? "; …" : "");
        status_put(s, HEALTH_OFFSET_BEYOND_END, true, n);
    }
}

/* Returns the partition with the greatest lag among those that meet the condition, or NULL. */
static const struct group_position *status_find_position(const struct group *group,
                                                         enum health_condition condition)
{
    const struct group_position *found = NULL;
    for (size_t i = 0; i < group->n_positions; i++) {
        const struct progress_verdict *v = &group->positions[i].verdict;
        bool meets = condition == HEALTH_GROUP_STUCK
                         ? v->warns && v->state < PROGRESS_BELOW_START
                         : v->is_expiring || v->state == PROGRESS_BELOW_START;
        if (meets && (found == NULL || v->at_least > found->verdict.at_least)) {
            found = &group->positions[i];
        }
    }
    return found;
}

/* Adds a row for the groups that meet the condition. */
static void status_check_verdicts(struct status *s, const struct groups *groups,
                                  enum health_condition condition)
{
    bool of_members = condition == HEALTH_GROUP_REBALANCING;
    int64_t n = 0;
    for (const struct group *group = groups->items; group < groups->items + groups->n; group++) {
        const struct group_position *p = of_members ? NULL : status_find_position(group, condition);
        if (!(of_members ? group_rebalances_often(group) : p != NULL) || n++ >= STATUS_NAMED_MAX) {
            continue;
        }
        buf_printf(&s->what, "%sgroup ", n > 1 ? "; " : "");
        if (p != NULL) {
            explain_verdict(group, p, &s->what);
        } else {
            buf_printf(&s->what, "%.*s has rebalanced %lld times in ten minutes",
                       TEXT_ARG(group->id), (long long)group->history->recent);
        }
        status_advise(s, ADVISE(ADVICE_DESCRIBE_GROUP, &s->ctl->admin.arena, .value = group->id));
    }
    if (n > 0) {
        buf_printf(&s->what, "%s", n > STATUS_NAMED_MAX ? "; …" : "");
        status_put(s, condition, true, n);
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
    int64_t most = 0, n_unknown = 0;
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
    groups_judge(&ctl->admin, topics, &groups);
    for (size_t i = 0; i < groups.n; i++) {
        const struct group *group = &groups.items[i];
        const struct progress_sum sum = positions_sum(group->positions, group->n_positions);
        n_unknown += sum.lacks_lag;
        worst = sum.at_least > most ? group : worst;
        most = max_i64(most, sum.at_least);
    }
    if (n_unknown > 0) {
        buf_printf(&s->what, "unknown for %lld group%s; ", (long long)n_unknown,
                   n_unknown == 1 ? "" : "s");
    }
    if (worst != NULL) {
        buf_printf(&s->what, "%lld record%s at most%s: chronikctl group describe %s",
                   (long long)most, most == 1 ? "" : "s", n_unknown > 0 ? " are known" : "",
                   text_starts_with(worst->id, "-") ? "-- " : "");
        text_put_shell(worst->id, &s->what);
    } else {
        buf_printf(&s->what, "no group is %sbehind", n_unknown > 0 ? "known to be " : "");
    }
    status_put(s, HEALTH_GROUP_BLOCKED, status_note_blockers(s, &groups), most);
    if (s->view.controller >= 0) { /* else the ends may be those of replaced leaders */
        status_check_offsets(s, &groups);
        status_check_verdicts(s, &groups, HEALTH_GROUP_STUCK);
        status_check_verdicts(s, &groups, HEALTH_GROUP_OVERTAKEN);
    }
    status_check_verdicts(s, &groups, HEALTH_GROUP_REBALANCING);
}
