/* Explains rebalances: logs joins and leaves, and remembers each group's last rebalance, its last
 * departure, and the counts of the last ten minutes.
 *
 * All groups of a node share one rate limit. The limit allows a burst, so that the restart of an
 * application is logged completely. */
#include "internal.h"

#include <inttypes.h>

enum {
    CHANGE_BURST_LINES = 100, /* then one line per second */
    CHANGE_VALUE_MAX = 100,   /* bytes of each text from a client */
    CHANGE_MINUTES = 10,

    /* A rolling restart makes each member depart once, and causes up to four cooperative rebalances
     * for each member. The allowances admit a job that runs every minute. */
    CHANGE_REBALANCES_PER_MEMBER = 4,
    CHANGE_REBALANCES_ALLOWED = 2 * CHANGE_MINUTES,
    CHANGE_DEPARTURES_ALLOWED = CHANGE_MINUTES,
};

struct change_event {
    char *reason; /* NULL: there was no such event */
    uint64_t ns;  /* loop time */
};

struct change_minute {
    uint32_t minute; /* of the loop time */
    uint32_t n_rebalances, n_departures, n_members;
};

struct group_history {
    struct change_event rebalance, departure;
    bool has_failed; /* the member of that departure */
    struct change_minute minutes[CHANGE_MINUTES];
};

static const struct {
    const char *text;
    bool is_quiet; /* the change concerns no member, or the member's timer logs the change */
    bool departs;
} CHANGE_CAUSES[] = {
    [CAUSE_LEFT] = { "a member left", false, true },
    [CAUSE_JOINED] = { "a member joined", false, false },
    [CAUSE_REPLACED] = { "a static member restarted", false, false },
    [CAUSE_REJOINED] = { "the group leader requested a rebalance", false, false },
    [CAUSE_RESUBSCRIBED] = { "a member changed its subscription or metadata", false, false },
    [CAUSE_SESSION_TIMEOUT] = { "a member's session timed out", true, true },
    [CAUSE_REVOKE_TIMEOUT] = { "a member did not rebalance within max.poll.interval.ms", true,
                               true },
    [CAUSE_JOIN_TIMEOUT] = { "a member did not rejoin within max.poll.interval.ms", false, true },
    [CAUSE_SYNC_TIMEOUT] = { "a member did not send SyncGroup in time", false, true },
    [CAUSE_GROUP_FULL] = { "the group exceeded its maximum size", false, true },
    [CAUSE_EPOCH_LIMIT] = { "the group epoch reached its limit", true, false },
    [CAUSE_TOPICS] = { "the group's topics, tasks or settings changed", true, false },
    [CAUSE_SAVE_FAILED] = { "the assignment could not be stored", true, false },
    [CAUSE_CONVERTED] = { "the group returned to the classic protocol", true, false },
    [CAUSE_RESET] = { "an operator reset the offsets", false, false },
};

static void change_put_pair(struct buf *line, const char *key, struct text value)
{
    if (value.len > 0) {
        buf_printf(line, " %s=", key);
        diag_put_value(line, text_head(value, CHANGE_VALUE_MAX));
    }
}

static void change_set_event(struct group *group, struct change_event *event, struct text reason)
{
    if (event->reason != NULL) {
        account_refund(&group->kept, mem_cost(strlen(event->reason) + 1));
        free(event->reason);
    }
    event->reason = reason.data != NULL ? text_dup(reason) : NULL;
    event->ns = loop_now_ns(group->groups->log->loop);
    if (event->reason != NULL) {
        account_charge(&group->kept, mem_cost(reason.len + 1));
    }
}

void group_forget_history(struct group *group)
{
    if (group->history != NULL) {
        change_set_event(group, &group->history->rebalance, TEXT_NULL);
        change_set_event(group, &group->history->departure, TEXT_NULL);
        account_refund(&group->kept, mem_cost(sizeof *group->history));
        free(group->history);
        group->history = NULL;
    }
}

static uint32_t change_minute_now(const struct group *group)
{
    return (uint32_t)(loop_now_ns(group->groups->log->loop) / (60 * NS_PER_S));
}

static void change_remember(struct group *group, const struct group_change *change, bool departs,
                            struct text line)
{
    if (group->history == NULL) {
        group->history = mem_zalloc(sizeof *group->history);
        account_charge(&group->kept, mem_cost(sizeof *group->history));
    }
    struct group_history *history = group->history;
    uint32_t minute = change_minute_now(group);
    struct change_minute *counts = &history->minutes[minute % CHANGE_MINUTES];
    if (counts->minute != minute) {
        *counts = (struct change_minute){ .minute = minute };
    }
    counts->n_members = (uint32_t)max_u64(counts->n_members, group->kind->n_members(group));
    if (change->begins_rebalance) {
        /* A group epoch and then a member's record report the same rebalance. */
        counts->n_rebalances += history->rebalance.reason == NULL ||
                                history->rebalance.ns != loop_now_ns(group->groups->log->loop);
        change_set_event(group, &history->rebalance, line);
    }
    if (departs) {
        counts->n_departures++;
        /* The Java client leaves with this reason after max.poll.interval.ms. */
        history->has_failed = change->cause != CAUSE_LEFT ||
                              text_starts_with(change->reason, "consumer poll timeout");
        change_set_event(group, &history->departure, line);
    }
}

/* Returns false, and counts the line as omitted, if the rate limit is reached. */
static bool change_may_log(struct coord_log *log)
{
    struct diag_limit *limit = &log->work->change_lines;
    bool may_log = limit->next_ns < loop_now_ns(log->loop) + CHANGE_BURST_LINES * NS_PER_S;
    limit->suppressed += !may_log;
    return may_log;
}

static void change_log(const struct group *group, struct buf *line)
{
    struct coord_log *log = group->groups->log;
    struct diag_limit *limit = &log->work->change_lines;
    change_put_pair(line, "group", group->id);
    diag_info(log->diag, DIAG_COORD, "%.*s others=%" PRIu32, (int)line->len, (char *)line->data,
              limit->suppressed);
    *limit = (struct diag_limit){ .next_ns =
                                      max_u64(limit->next_ns, loop_now_ns(log->loop)) + NS_PER_S };
}

void group_note_change(struct group *group, const struct group_change *change)
{
    struct buf line = { 0 };
    bool logs = !CHANGE_CAUSES[change->cause].is_quiet && change_may_log(group->groups->log);
    bool departs = CHANGE_CAUSES[change->cause].departs && change->member_id.len > 0;
    if (!logs && !departs && !change->begins_rebalance) {
        return;
    }
    buf_printf(&line, "%s", CHANGE_CAUSES[change->cause].text);
    change_put_pair(&line, "client", change->client_id);
    change_put_pair(&line, "host", change->client_host);
    change_put_pair(&line, "member", change->member_id);
    change_put_pair(&line, "reason", change->reason);
    text_hide_controls(line.data, line.len, "");
    change_remember(group, change, departs, text_part((char *)line.data, line.len));
    if (logs) {
        change_log(group, &line);
    }
    buf_release(&line);
}

void group_note_rebalance(struct group *group, enum group_cause cause)
{
    group_note_change(group, &(struct group_change){ .cause = cause, .begins_rebalance = true });
}

void group_note_deleted(struct group *group, const char *topic, int32_t partition, int64_t offset,
                        int64_t n)
{
    struct buf line = { 0 };
    if (change_may_log(group->groups->log)) {
        buf_printf(&line,
                   "records were deleted before a group had committed them; its consumers continue "
                   "by auto.offset.reset topic=%s partition=%" PRId32 " committed=%" PRId64
                   " records=%" PRId64,
                   topic, partition, offset, n);
        change_log(group, &line);
    }
    buf_release(&line);
}

bool group_member_has_failed(const struct group *group)
{
    return group->history != NULL && group->history->has_failed;
}

void group_describe_history(const struct group *group,
                            struct describe_health_response_rebalance *to)
{
    const struct group_history *history = group->history;
    uint64_t now_ns = loop_now_ns(group->groups->log->loop);
    int64_t n_departures = 0, n_members = 1;
    to->recent = 0;
    if (history == NULL) {
        return;
    }
    for (size_t i = 0; i < CHANGE_MINUTES; i++) {
        const struct change_minute *counts = &history->minutes[i];
        if (change_minute_now(group) - counts->minute < CHANGE_MINUTES) {
            to->recent += counts->n_rebalances;
            n_departures += counts->n_departures;
            n_members = max_i64(n_members, counts->n_members);
        }
    }
    to->is_frequent =
        n_departures > n_members + CHANGE_DEPARTURES_ALLOWED ||
        to->recent > n_members * CHANGE_REBALANCES_PER_MEMBER + CHANGE_REBALANCES_ALLOWED;
    if (history->rebalance.reason != NULL) {
        to->age_ms = (int64_t)((now_ns - history->rebalance.ns) / NS_PER_MS);
        to->reason = text_of(history->rebalance.reason);
    }
    if (history->departure.reason != NULL) {
        to->departed_ms = (int64_t)((now_ns - history->departure.ns) / NS_PER_MS);
        to->departure = text_of(history->departure.reason);
    }
}

void groups_describe_history(const struct groups *groups, struct text group_id,
                             struct describe_health_response_rebalance *to)
{
    const struct group *group = groups_find(groups, group_id);
    if (group != NULL) {
        group_describe_history(group, to);
    }
}
