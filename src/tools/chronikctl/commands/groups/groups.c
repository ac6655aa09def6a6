/* chronikctl group list and describe. The lag of a partition is the distance from the committed
 * offset to the end. */
#include "blocked.h"
#include "explain.h"
#include "tools/chronikctl/commands/settings.h"

/* Returns true after reporting that the group's members and offsets are unknown. */
static bool groups_refuse_unavailable(struct ctl *ctl, const struct group *group)
{
    if (group->error != KAFKA_NONE) {
        ctl_refused(ctl, "group", group->id, group->error,
                    group->is_unanswered
                        ? arena_printf(&ctl->admin.arena,
                                       "no response came from its coordinator, node %d",
                                       group->node)
                        : text_of("its coordinator is unavailable; see chronikctl status"));
    }
    return group->error != KAFKA_NONE;
}

/* ---- list -------------------------------------------------------------------------------------*/

/* Returns true if a row with at least this lag is shown. With --lag-above such a row also sets the
 * exit code. */
static bool groups_lag_counts(struct ctl *ctl, int64_t lag)
{
    if (!args_has(&ctl->args, FLAG_LAG_ABOVE)) {
        return true;
    }
    if (lag <= args_number(&ctl->args, FLAG_LAG_ABOVE, 0)) {
        return false;
    }
    ctl->shell.code = ctl->shell.code != CTL_OK ? ctl->shell.code : CTL_CHECK_FAILED;
    return true;
}

void run_group_list(struct ctl *ctl)
{
    struct topics topics;
    struct groups groups;
    if (!topics_read_all(&ctl->admin, &topics)) {
        return;
    }
    groups_list(&ctl->admin, topics.metadata, &groups); /* of the brokers that respond */
    groups_check_coordinators(&ctl->admin, topics.metadata);
    size_t n = 0;
    for (size_t i = 0; i < groups.n; i++) {
        groups.items[n] = groups.items[i];
        n += ctl_is_named(ctl, groups.items[i].id);
    }
    groups.n = n;
    groups_read(&ctl->admin, &topics, &groups);
    groups_judge(&ctl->admin, &topics, &groups);
    for (size_t i = 0; i < groups.n; i++) {
        const struct group *group = &groups.items[i];
        struct progress_sum sum = positions_sum(group->positions, group->n_positions);
        bool is_unavailable = groups_refuse_unavailable(ctl, group);
        int64_t lag = is_unavailable ? -1 : progress_lag(&sum);
        if (!groups_lag_counts(ctl, is_unavailable ? -1 : sum.at_least)) {
            continue;
        }
        output_text(&ctl->output, group->id);
        output_text(&ctl->output, group->type);
        output_text(&ctl->output, group->state);
        output_number(&ctl->output, group->n_members);
        output_number(&ctl->output, lag);
        output_number(&ctl->output, group->epoch);
        output_number(&ctl->output, group->assigned_epoch);
        output_text(&ctl->output, group->assignor.len > 0 ? group->assignor : TEXT_NULL);
        output_number(&ctl->output, group->node);
        int64_t max_lag = 0;
        for (size_t k = 0; k < group->n_positions; k++) {
            max_lag = max_i64(max_lag, group->positions[k].verdict.lag);
        }
        output_number(&ctl->output, lag >= 0 ? max_lag : -1);
        output_text(&ctl->output, group_verdict(group));
        output_text(&ctl->output, group_warning(&ctl->admin, group));
        output_number(&ctl->output, group->history != NULL ? group->history->recent : -1);
    }
}

/* ---- describe ---------------------------------------------------------------------------------*/

static void groups_put_position(struct ctl *ctl, const struct group *group,
                                const struct group_position *p)
{
    const struct describe_health_response_rebalance *history =
        group->history != NULL ? group->history : &describe_health_response_rebalance_default;
    struct output *output = &ctl->output;
    if (!groups_lag_counts(ctl, p->verdict.at_least)) {
        return;
    }
    const struct group_member *reader = group_owner(group, p->topic, p->partition);
    output_text(output, group->id);
    output_text(output, p->topic);
    output_number(output, p->partition);
    output_number(output, p->facts.committed);
    output_number(output, p->facts.end);
    output_number(output, p->verdict.lag);
    output_number(output, p->commit != NULL ? p->commit->behind_ms : -1);
    output_text(output, reader != NULL ? reader->client : TEXT_NULL);
    output_text(output, reader != NULL ? reader->host : TEXT_NULL);
    output_text(output, reader != NULL ? reader->id : TEXT_NULL);
    output_number(output, history->age_ms);
    output_text(output, history->age_ms >= 0 ? history->reason : TEXT_NULL);
    output_text(output, text_of(PROGRESS_NAMES[p->verdict.state]));
    output_text(output, positions_warning(&ctl->admin, group, p, 1));
    output_number(output, p->facts.start);
    output_number(output, p->verdict.lag >= 0 ? p->verdict.deleted : -1);
    output_number(output, p->facts.waiting);
    output_number(output, p->unchanged_ms);
    output_number(output, p->retention_left_ms);
    output_number(output, history->recent);
    output_number(output, history->departed_ms);
    output_text(output, history->departed_ms >= 0 ? history->departure : TEXT_NULL);
    output_text(output, explain_position(ctl, group, p));
    output_text(output, explain_next_step(ctl, group, p).commands);
}

/* A script gets no notes on standard error. */
static bool groups_flags_suggest_script(const struct ctl *ctl)
{
    return ctl->output.json || ctl->output.no_headers || args_has(&ctl->args, FLAG_COLUMNS) ||
           args_has(&ctl->args, FLAG_LAG_ABOVE);
}

static void groups_explain(struct ctl *ctl, const struct topics *topics,
                           const struct groups *groups)
{
    struct blockers found = { .n = 0 }; /* in the order of the groups */
    if (ctl->shell.code == CTL_OK) {
        found = blockers_find(&ctl->admin, topics, groups);
    }
    for (size_t i = 0, k = 0; i < groups->n; i++) {
        bool is_blocked = k < found.n && found.items[k].group == &groups->items[i];
        explain_group(ctl, &groups->items[i], is_blocked);
        if (is_blocked) {
            ctl_note(ctl, "warning: %s; %s", blocked_cause(ctl, &found.items[k]).data,
                     blocked_advice(ctl, &found.items[k]).text.data);
            k++;
        }
    }
}

/* Reads the named groups with their lag. Missing and unavailable groups are reported, and left
 * out. */
static bool groups_read_named(struct ctl *ctl, struct topics *topics, struct groups *groups)
{
    size_t n = 0;
    *groups = (struct groups){ .n = 0 };
    if (!topics_read_all(&ctl->admin, topics)) {
        return false;
    }
    groups_find_named(&ctl->admin, topics->metadata, ctl_names(ctl), groups);
    groups_read(&ctl->admin, topics, groups);
    groups_judge(&ctl->admin, topics, groups);
    for (size_t i = 0; i < groups->n; i++) {
        if (groups_refuse_unavailable(ctl, &groups->items[i])) {
            continue;
        }
        if (!group_is_missing(&groups->items[i])) {
            groups->items[n++] = groups->items[i];
        } else if (!names_have_pattern(
                       ctl_names(ctl))) { /* else it was deleted after the listing */
            ctl_refused(ctl, "group", groups->items[i].id, KAFKA_GROUP_ID_NOT_FOUND, TEXT_NULL);
        }
    }
    groups->n = n;
    return true;
}

void run_group_describe(struct ctl *ctl)
{
    struct topics topics;
    struct groups groups;
    if (!groups_read_named(ctl, &topics, &groups)) {
        return;
    }
    struct text *ids = ctl_items(ctl, groups.n, text);
    groups_measure_time_lag(&ctl->admin, &topics, &groups,
                            args_number(&ctl->args, FLAG_LAG_ABOVE, 0));
    for (size_t i = 0; i < groups.n; i++) {
        const struct group *group = &groups.items[i];
        ids[i] = group->id;
        for (size_t k = 0; k < group->n_positions; k++) {
            groups_put_position(ctl, group, &group->positions[k]);
        }
        if (group->n_positions == 0 && group->n_members > 0 && !ctl->output.json) {
            ctl_note(ctl,
                     "%.*s has not committed an offset yet; chronikctl group members shows its "
                     "assignment",
                     TEXT_ARG(group->id));
        }
    }
    if (!groups_flags_suggest_script(ctl)) {
        groups_explain(ctl, &topics, &groups);
    }
    if (args_has(&ctl->args, FLAG_SETTINGS) && groups.n > 0) {
        settings_put_of(ctl, true, ids, groups.n);
    }
}

/* ---- members ----------------------------------------------------------------------------------*/

static int groups_compare_partitions(const void *a, const void *b)
{
    return (*(const int32_t *)a > *(const int32_t *)b) -
           (*(const int32_t *)a < *(const int32_t *)b);
}

static int groups_compare_topics(const void *a, const void *b)
{
    return text_compare(((const struct member_assignment_topic *)a)->name,
                        ((const struct member_assignment_topic *)b)->name);
}

/* "orders:0-3,7 payments:1" */
static struct text groups_format_assignment(struct ctl *ctl,
                                            const struct group_assignment *assignment)
{
    size_t n = (size_t)assignment->n_topics;
    if (n == 0) {
        return text_of("");
    }
    struct member_assignment_topic *topics =
        arena_dup(&ctl->admin.arena, assignment->topics, n * sizeof *topics);
    struct buf out = { 0 };
    qsort(topics, n, sizeof *topics, groups_compare_topics);
    for (size_t t = 0; t < n; t++) {
        int32_t *p = topics[t].partitions, n_partitions = topics[t].n_partitions;
        if (n_partitions > 0) {
            qsort(p, (size_t)n_partitions, sizeof *p, groups_compare_partitions);
            buf_printf(&out, "%s%.*s", out.len > 0 ? " " : "", TEXT_ARG(topics[t].name));
        }
        for (int32_t i = 0, last; i < n_partitions; i = last + 1) {
            for (last = i; last + 1 < n_partitions && p[last + 1] - 1 == p[last];) {
                last++;
            }
            buf_printf(&out, last > i ? "%c%d-%d" : "%c%d", i > 0 ? ',' : ':', p[i], p[last]);
        }
    }
    struct text text = out.len > 0
                           ? arena_text(&ctl->admin.arena, text_part((char *)out.data, out.len))
                           : text_of("");
    buf_release(&out);
    return text;
}

static void groups_put_member(struct ctl *ctl, const struct group *group,
                              const struct group_member *member)
{
    struct text now = groups_format_assignment(ctl, &member->now);
    struct text then = groups_format_assignment(ctl, &member->then);
    struct progress_sum sum = { .has_lag = group_assignment_size(&member->now) == 0 };
    for (int32_t t = 0; t < member->now.n_topics; t++) {
        const struct member_assignment_topic *topic = &member->now.topics[t];
        for (int32_t i = 0; i < topic->n_partitions; i++) {
            const struct group_position *p =
                group_position(group, topic->name, topic->partitions[i]);
            if (p != NULL) {
                progress_add(&sum, &p->verdict);
            }
        }
    }
    output_text(&ctl->output, group->id);
    output_text(&ctl->output, member->client);
    output_text(&ctl->output, member->host);
    output_number(&ctl->output, member->epoch);
    output_number(&ctl->output, progress_lag(&sum));
    output_text(&ctl->output, now);
    output_text(&ctl->output, member->epoch < 0 || text_equal(now, then) ? TEXT_NULL
                              : then.len > 0                             ? then
                                                                         : text_of("none"));
    output_text(&ctl->output, member->id);
    output_text(&ctl->output, member->instance);
    output_text(&ctl->output, member->protocol == 0 ? text_of("classic") : group->type);
    output_text(&ctl->output, groups_format_assignment(ctl, &member->standby));
}

void run_group_members(struct ctl *ctl)
{
    struct topics topics;
    struct groups groups;
    groups_read_named(ctl, &topics, &groups);
    for (size_t i = 0; i < groups.n; i++) {
        for (int32_t k = 0; k < groups.items[i].n_members; k++) {
            groups_put_member(ctl, &groups.items[i], &groups.items[i].members[k]);
        }
    }
}
