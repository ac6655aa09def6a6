/* Explains why a group is behind, and what to do next. */
#include "explain.h"

#include "tools/shell/units.h"

enum {
    EXPLAINED_MAX = 3, /* partitions of a group */
    EXPLAIN_STANDING_DIVISOR =
        30, /* this part of the limit is longer than usual commit intervals */
};

static void explain_put_time(const char *before, int64_t ms, const char *after, struct buf *out)
{
    buf_printf(out, "%s", before);
    units_put_time(ms, out);
    buf_printf(out, "%s", after);
}

static void explain_put_records(const char *before, int64_t n, struct buf *out)
{
    buf_printf(out, "%s%lld record%s", before, (long long)n, n == 1 ? "" : "s");
}

void explain_verdict(const struct group *group, const struct group_position *p, struct buf *out)
{
    static const char *const VERBS[PROGRESS_STATES] = {
        [PROGRESS_FALLING_BEHIND] = "is falling behind",
        [PROGRESS_REWOUND] = "was rewound, and is",
        [PROGRESS_STALLED] = "is stalled",
    };
    const struct progress_facts *f = &p->facts;
    enum progress_state state = p->verdict.state;
    if (state == PROGRESS_NEVER_COMMITTED) {
        buf_printf(out, "%.*s has never committed in %.*s-%d", TEXT_ARG(group->id),
                   TEXT_ARG(p->topic), p->partition);
        explain_put_records(", where ", p->verdict.at_least, out);
        buf_printf(out, " arrived or %s fetched", p->verdict.at_least == 1 ? "was" : "were");
        if (f->waited_ms >= 1000) {
            explain_put_time(" in the last ", f->waited_ms, "", out);
        }
        return;
    }
    buf_printf(out, "%.*s %s at offset %lld of %.*s-%d", TEXT_ARG(group->id),
               VERBS[state] != NULL ? VERBS[state] : "is", (long long)f->committed,
               TEXT_ARG(p->topic), p->partition);
    if (p->unchanged_ms >= 1000 && state != PROGRESS_FALLING_BEHIND) {
        explain_put_time(" (unchanged for ", p->unchanged_ms, ")", out);
    }
    if (state == PROGRESS_BEYOND_END) {
        buf_printf(out, ", which ends at %lld, so it will skip records", (long long)f->end);
    } else if (state == PROGRESS_BELOW_START) {
        buf_printf(out, ", which now starts at %lld", (long long)f->start);
        explain_put_records(": it has lost ", p->verdict.deleted, out);
        buf_printf(out, " to the retention or a trim");
    } else {
        buf_printf(out, ", with a lag of %lld", (long long)p->verdict.lag);
    }
    if (state == PROGRESS_REWOUND) {
        buf_printf(out, ", although it had reached %lld", (long long)f->highest);
    } else if (state == PROGRESS_FALLING_BEHIND) {
        buf_printf(out, " that has grown by %lld", (long long)f->risen);
        explain_put_time(" in ", f->rising_ms, "", out);
    }
    if (p->verdict.is_expiring) {
        buf_printf(out, ", and the retention will soon delete unread records");
    }
}

static struct text explain_keep(struct ctl *ctl, struct buf *buf)
{
    struct text text = arena_text(&ctl->admin.arena, text_part((char *)buf->data, buf->len));
    buf_release(buf);
    return text;
}

struct text explain_position(struct ctl *ctl, const struct group *group,
                             const struct group_position *p)
{
    struct buf out = { 0 };
    if (!p->verdict.has_unread && !p->verdict.warns) {
        return TEXT_NULL;
    }
    const struct group_member *owner = group_owner(group, p->topic, p->partition);
    explain_verdict(group, p, &out);
    if (owner != NULL) {
        buf_printf(&out, ". The partition belongs to client %.*s on %.*s (member %.*s).",
                   TEXT_ARG(owner->client), TEXT_ARG(owner->host), TEXT_ARG(owner->id));
    } else {
        buf_printf(&out, "%s",
                   group_is_share(group)  ? "."
                   : group->n_members > 0 ? ". No member has the partition."
                                          : ". The group has no members.");
    }
    if (p->retention_left_ms > 0) {
        explain_put_time(" retention.ms keeps the oldest unread record for at least another ",
                         p->retention_left_ms, ".", &out);
    } else if (p->retention_left_ms == 0) {
        buf_printf(&out, " The oldest unread record is older than retention.ms, and will be "
                         "deleted with its segment.");
    }
    if (p->retention_bytes > 0) {
        buf_printf(&out, " retention.bytes deletes the oldest records once the partition exceeds ");
        units_put_bytes(p->retention_bytes, &out);
        buf_printf(&out, "B.");
    }
    return explain_keep(ctl, &out);
}

/* The skip names an offset, so that a repeated command skips no further record. */
static struct remedy explain_skip(struct arena *arena, const struct group_position *p,
                                  struct problem_subject at, const char *live)
{
    at.end = max_i64(p->commit->next_record, p->commit->offset);
    struct remedy look = remedy_format("To look at the next record: `chronikctl consume {topics} "
                                       "--partition {node} --offset {end} --number 1`",
                                       &at, 1, arena);
    at.end += at.end < INT64_MAX;
    struct text skip = arena_printf(arena,
                                    "If the consumer fails on that record, skip it: `chronikctl "
                                    "group seek {value} --topic {path}:{node} --to {end}%s`",
                                    live);
    return remedy_join(look, "\n", remedy_format(skip.data, &at, 1, arena), arena);
}

struct remedy explain_next_step(struct ctl *ctl, const struct group *group,
                                const struct group_position *p)
{
    struct arena *arena = &ctl->admin.arena;
    const struct problem_subject at = {
        .node = p->partition, .topic = p->topic, .path = p->topic, .value = group->id
    };
    /* A consumer that keeps restarting is not always a member. A coordinator without surveys has
     * no live resets either. */
    bool is_live = group->history != NULL && group->history->limit_ms > 0 &&
                   (group->n_members > 0 || p->facts.waited_ms > 0) &&
                   (text_is(group->type, "consumer") ||
                    (text_is(group->type, "classic") && text_is(group->protocol, "consumer")));
    const char *pattern = "", *live = is_live ? " --live" : "";
    switch (p->verdict.state) {
    case PROGRESS_BEYOND_END:
        return remedy_format("For the remedy, run: `chronikctl status`", &at, 1, arena);
    case PROGRESS_BELOW_START:
        pattern = arena_printf(arena,
                               "With auto.offset.reset=latest, a consumer skips the remaining "
                               "records too. To read them: `chronikctl group seek {value} --topic "
                               "{path}:{node} --to earliest%s`",
                               live)
                      .data;
        return remedy_format(pattern, &at, 1, arena);
    case PROGRESS_FALLING_BEHIND:
        pattern = "Speed up the consumers, or start more of them, up to one for each partition.";
        return remedy_format(pattern, &at, 1, arena);
    case PROGRESS_NEVER_COMMITTED:
        pattern = "Check that the consumer commits, and that it processes each batch within "
                  "max.poll.interval.ms.";
        return remedy_format(p->verdict.warns ? pattern : "", &at, 1, arena);
    default:
        break;
    }
    if (p->verdict.is_expiring) {
        pattern = "Let the consumers catch up, or raise the topic's retention.";
    }
    struct remedy next = remedy_format(pattern, &at, 1, arena);
    bool stands = p->verdict.has_unread && p->facts.limit_ms > 0 &&
                  p->unchanged_ms >= p->facts.limit_ms / EXPLAIN_STANDING_DIVISOR;
    return stands ? remedy_join(next, "\n", explain_skip(arena, p, at, live), arena) : next;
}

static void explain_note_position(struct ctl *ctl, const struct group *group,
                                  const struct group_position *p)
{
    struct text why = explain_position(ctl, group, p), next = explain_next_step(ctl, group, p).text;
    if (why.data != NULL) {
        ctl_note(ctl, "%s%.*s", position_warns(p) ? "warning: " : "", TEXT_ARG(why));
    }
    while (next.len > 0) {
        struct text line = text_cut(&next, '\n');
        ctl_note(ctl, "  %.*s", TEXT_ARG(line));
    }
}

static void explain_note_changes(struct ctl *ctl, const struct group *group)
{
    const struct describe_health_response_rebalance *history = group->history;
    struct buf age = { 0 };
    if (history->age_ms >= 0) {
        units_put_time(history->age_ms, &age);
        ctl_note(ctl, "%.*s last rebalanced %.*s ago: %.*s", TEXT_ARG(group->id), (int)age.len,
                 (char *)age.data, TEXT_ARG(history->reason));
    }
    if (history->departed_ms >= 0 && !text_equal(history->departure, history->reason)) {
        buf_clear(&age);
        units_put_time(history->departed_ms, &age);
        ctl_note(ctl, "the last departure from %.*s was %.*s ago: %.*s", TEXT_ARG(group->id),
                 (int)age.len, (char *)age.data, TEXT_ARG(history->departure));
    }
    if (history->recent > 1) {
        ctl_note(ctl, "%s%.*s has rebalanced %lld times in the last ten minutes%s",
                 history->is_frequent ? "warning: " : "", TEXT_ARG(group->id),
                 (long long)history->recent,
                 history->is_frequent ? ". Check whether its consumers restart, or exceed "
                                        "max.poll.interval.ms between polls."
                                      : "");
    }
    buf_release(&age);
}

void explain_group(struct ctl *ctl, const struct group *group, bool is_blocked)
{
    const struct group_position *worst = group_worst(group);
    size_t n = 1;
    if (group->history != NULL) {
        explain_note_changes(ctl, group);
    }
    if (worst == NULL || (is_blocked && !position_warns(worst))) {
        return;
    }
    explain_note_position(ctl, group, worst);
    for (const struct group_position *p = group->positions;
         p < group->positions + group->n_positions; p++) {
        if (p != worst && position_warns(p) && n++ < EXPLAINED_MAX) {
            explain_note_position(ctl, group, p);
        }
    }
    if (n > EXPLAINED_MAX) {
        ctl_note(ctl, "further partitions of %.*s with a warning: %zu; --json explains each",
                 TEXT_ARG(group->id), n - EXPLAINED_MAX);
    }
}
