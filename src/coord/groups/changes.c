/* Explains rebalances: logs joins and leaves, and remembers why each group last rebalanced.
 *
 * All groups of a node share one rate limit. The limit allows a burst, so that the restart of an
 * application is logged completely. */
#include "internal.h"

#include <inttypes.h>

enum {
    CHANGE_BURST_LINES = 100, /* then one line per second */
    CHANGE_VALUE_MAX = 100,   /* bytes of each text from a client */
};

static const struct {
    const char *text;
    bool is_quiet; /* the change concerns no member, or the member's timer logs the change */
} CHANGE_CAUSES[] = {
    [CAUSE_LEFT] = { "a member left", false },
    [CAUSE_JOINED] = { "a member joined", false },
    [CAUSE_REPLACED] = { "a static member restarted", false },
    [CAUSE_REJOINED] = { "the group leader requested a rebalance", false },
    [CAUSE_RESUBSCRIBED] = { "a member changed its subscription or metadata", false },
    [CAUSE_SESSION_TIMEOUT] = { "a member's session timed out", true },
    [CAUSE_REVOKE_TIMEOUT] = { "a member did not rebalance within max.poll.interval.ms", true },
    [CAUSE_JOIN_TIMEOUT] = { "a member did not rejoin within max.poll.interval.ms", false },
    [CAUSE_SYNC_TIMEOUT] = { "a member did not send SyncGroup in time", false },
    [CAUSE_GROUP_FULL] = { "the group exceeded its maximum size", false },
    [CAUSE_EPOCH_LIMIT] = { "the group epoch reached its limit", true },
    [CAUSE_TOPICS] = { "the group's topics, tasks or settings changed", true },
    [CAUSE_SAVE_FAILED] = { "the assignment could not be stored", true },
    [CAUSE_CONVERTED] = { "the group returned to the classic protocol", true },
};

static void change_put_pair(struct buf *line, const char *key, struct text value)
{
    if (value.len > 0) {
        buf_printf(line, " %s=", key);
        diag_put_value(line, text_head(value, CHANGE_VALUE_MAX));
    }
}

void group_forget_rebalance(struct group *group)
{
    if (group->rebalance_reason != NULL) {
        account_refund(&group->kept, mem_cost(strlen(group->rebalance_reason) + 1));
        free(group->rebalance_reason);
        group->rebalance_reason = NULL;
    }
}

void group_note_change(struct group *group, const struct group_change *change)
{
    struct coord_log *log = group->groups->log;
    struct diag_limit *limit = &log->work->change_lines;
    uint64_t now_ns = loop_now_ns(log->loop);
    struct buf line = { 0 };
    bool logs = !CHANGE_CAUSES[change->cause].is_quiet;
    if (logs && limit->next_ns >= now_ns + CHANGE_BURST_LINES * NS_PER_S) {
        limit->suppressed++;
        logs = false;
    }
    if (!logs && !change->begins_rebalance) {
        return;
    }
    buf_printf(&line, "%s", CHANGE_CAUSES[change->cause].text);
    change_put_pair(&line, "client", change->client_id);
    change_put_pair(&line, "host", change->client_host);
    change_put_pair(&line, "member", change->member_id);
    change_put_pair(&line, "reason", change->reason);
    text_hide_controls(line.data, line.len, "");
    if (change->begins_rebalance) {
        group_forget_rebalance(group);
        group->rebalance_reason = text_dup(text_part((char *)line.data, line.len));
        group->rebalance_ns = now_ns;
        account_charge(&group->kept, mem_cost(line.len + 1));
    }
    if (logs) {
        change_put_pair(&line, "group", group->id);
        diag_info(log->diag, DIAG_COORD, "%.*s others=%" PRIu32, (int)line.len, (char *)line.data,
                  limit->suppressed);
        *limit = (struct diag_limit){ .next_ns = max_u64(limit->next_ns, now_ns) + NS_PER_S };
    }
    buf_release(&line);
}

void group_note_rebalance(struct group *group, enum group_cause cause)
{
    group_note_change(group, &(struct group_change){ .cause = cause, .begins_rebalance = true });
}

const char *groups_last_rebalance(const struct groups *groups, struct text group_id,
                                  int64_t *ret_age_ms)
{
    const struct group *group = groups_find(groups, group_id);
    if (group == NULL || group->rebalance_reason == NULL) {
        return NULL;
    }
    *ret_age_ms = (int64_t)((loop_now_ns(groups->log->loop) - group->rebalance_ns) / NS_PER_MS);
    return group->rebalance_reason;
}
