/* chronikctl events: searches, follows and archives the audit trail. */
#include "event_archive.h"
#include "tools/shell/time_arg.h"

#include <inttypes.h>

enum { EVENTS_SHOWN = 100, EVENTS_POLL_MS = 250 };

#define EVENTS_OFF                                                                                 \
    "The audit trail is off. It needs level 14 (`chronikctl upgrade`), and then: "                 \
    "`chronikctl config alter chronik.audit.enable=true`"

/* ---- the command line -------------------------------------------------------------------------*/

/* A feed cannot be reordered or cut, and an archive has all events with all their fields. */
static const struct {
    enum flag_key flag, excluded[16]; /* ends with FLAG_NONE */
} EVENTS_CONFLICTS[] = {
    { FLAG_FOLLOW, { FLAG_SORT, FLAG_REVERSE, FLAG_LIMIT, FLAG_WATCH, FLAG_UNTIL, FLAG_NONE } },
    { FLAG_AFTER, { FLAG_SORT, FLAG_REVERSE, FLAG_LIMIT, FLAG_WATCH, FLAG_NUMBER, FLAG_NONE } },
    { FLAG_ARCHIVE,
      { FLAG_SORT, FLAG_REVERSE, FLAG_LIMIT, FLAG_WATCH, FLAG_NUMBER, FLAG_SINCE, FLAG_UNTIL,
        FLAG_USER, FLAG_RESOURCE, FLAG_ACTION, FLAG_OUTCOME, FLAG_FILTER, FLAG_COLUMNS, FLAG_YAML,
        FLAG_QUIET, FLAG_NONE } },
};

/* Returns false after reporting flags that do not go together. */
static bool events_check_flags(struct ctl *ctl)
{
    const struct args *args = &ctl->args;
    for (size_t i = 0; i < countof(EVENTS_CONFLICTS); i++) {
        enum flag_key flag = EVENTS_CONFLICTS[i].flag;
        for (const enum flag_key *other = EVENTS_CONFLICTS[i].excluded; *other != FLAG_NONE;
             other++) {
            if (args_has(args, flag) && args_has(args, *other)) {
                ctl_fail(ctl, CTL_USAGE, "--%s cannot be combined with --%s", flags[flag].name,
                         flags[*other].name);
                return false;
            }
        }
    }
    if (args_has(args, FLAG_ARCHIVE) && args->n_names > 0) {
        ctl_fail(ctl, CTL_USAGE, "--archive writes all events, so leave out '%s'", args->names[0]);
        return false;
    }
    return true;
}

/* Reads --after, if it is given. Returns false after reporting an invalid value. */
static bool events_parse_id(struct ctl *ctl, int64_t *ret_id)
{
    const char *value = args_value(&ctl->args, FLAG_AFTER);
    if (value == NULL || (text_to_i64(text_of(value), ret_id) && *ret_id >= 0)) {
        return true;
    }
    ctl_fail(ctl, CTL_USAGE, "--after takes the id of an event, or 0 for all events, not '%s'",
             value);
    return false;
}

/* Reads a date or an age, if the flag is given. Returns false after reporting an invalid value. */
static bool events_parse_time(struct ctl *ctl, enum flag_key key, int64_t *ret_ms)
{
    const char *value = args_value(&ctl->args, key);
    int64_t now_ms = loop_wall_ms(ctl->admin.loop);
    if (value == NULL || time_arg_parse(text_of(value), now_ms, ret_ms) ||
        time_arg_parse(arena_printf(&ctl->admin.arena, "-%s", value), now_ms, ret_ms)) {
        return true;
    }
    ctl_fail(ctl, CTL_USAGE,
             "--%s takes an age such as 2h, or a date such as 2026-12-20T10:00, not '%s'",
             flags[key].name, value);
    return false;
}

/* --filter and --sort work on the rows, so they need all matching events. */
static size_t events_limit(const struct args *args)
{
    if (args_has(args, FLAG_NUMBER)) {
        return (size_t)args_number(args, FLAG_NUMBER, 0);
    }
    if (args_has(args, FLAG_ALL) || args_has(args, FLAG_FILTER) || args_has(args, FLAG_SORT)) {
        return SIZE_MAX;
    }
    return (size_t)args_number(args, FLAG_LIMIT, EVENTS_SHOWN);
}

/* ---- searching --------------------------------------------------------------------------------*/

static void events_put(struct output *output, const struct describe_events_response_event *event)
{
    struct buf date = { 0 };
    time_arg_put(event->time_ms, &date);
    output_text(output, text_part((char *)date.data, date.len));
    output_text(output, event->principal);
    output_text(output, event->action);
    output_text(output, event->resource_type);
    output_text(output, event->resource);
    output_text(output, event->outcome);
    output_number(output, event->count);
    output_text(output, event->address);
    output_text(output, event->detail);
    output_text(output, event->kind);
    output_text(output, event->client_id);
    output_text(output, event->listener);
    output_number(output, event->node);
    output_number(output, event->time_ms);
    output_number(output, event->id);
    buf_release(&date);
}

/* Shows the newest matching events, and moves the feed past them. Returns false after a failure. */
static bool events_show_newest(struct ctl *ctl, struct event_feed *feed)
{
    struct events events;
    if (!events_search(&ctl->admin, feed->query, &events)) {
        return false;
    }
    if (!events.is_supported) {
        ctl_fail(ctl, CTL_FAILED,
                 "the broker has no audit trail: it runs Apache Kafka, or an older chronikd");
        return false;
    }
    ctl_note_confined(ctl, ACL_DESCRIBE_CONFIGS, "events");
    if (!events.is_enabled && !args_has(&ctl->args, FLAG_FOLLOW)) {
        ctl_note(ctl, "%s", ctl_offer(ctl, EVENTS_OFF, .node = -1));
    }
    if (events.has_older && !args_has(&ctl->args, FLAG_NUMBER)) {
        ctl_note(ctl,
                 "Only the newest %zu events are included; chronikctl events --all includes the "
                 "older events.",
                 events.n);
    }
    for (size_t i = events.n; i-- > 0;) {
        events_put(&ctl->output, &events.items[i]);
    }
    feed->id = events.last_id;
    return true;
}

/* ---- following --------------------------------------------------------------------------------*/

struct events_follower {
    struct ctl *ctl;
    struct event_feed feed;
    struct event_archive *archive; /* NULL: standard output */
    int64_t n_lost;                /* in gaps, since the last warning */
    uint64_t contact_ns;           /* when a broker last had the feed's event */
    bool has_noted_stall, has_noted_off;
};

/* Writes a page, and frees the memory of its request. Returns false after reporting a failure. */
static bool events_deliver(struct events_follower *f, int64_t after_id, struct event_page page)
{
    struct ctl *ctl = f->ctl;
    struct buf *lines = &ctl->shell.out;
    ctl->output.json |= f->archive != NULL;
    ctl->output.no_headers |= ctl->shell.has_printed;
    ctl->output.width = 0; /* otherwise each page would choose its own columns */
    for (size_t i = 0; i < page.n; i++) {
        events_put(&ctl->output, &page.items[i]);
        f->n_lost += text_is(page.items[i].kind, EVENT_GAP) ? page.items[i].count : 0;
    }
    bool is_written = true;
    if (f->archive != NULL) {
        output_flush(&ctl->output);
        is_written =
            lines->len == 0 || event_archive_append(f->archive, after_id, buf_bytes(lines));
        buf_clear(lines);
    } else {
        ctl_flush(ctl);
        ctl->shell.platform->print(bytes_of("", 0)); /* ends the program if the reader has gone */
    }
    admin_reset(&ctl->admin);
    return is_written;
}

static void events_note_end(struct events_follower *f)
{
    if (f->n_lost > 0) {
        ctl_note(f->ctl,
                 "warning: %" PRId64 " events expired or were dropped before they were read; the "
                 "rows of the kind " EVENT_GAP " have their ids.",
                 f->n_lost);
    }
    if (!f->feed.is_enabled && !f->has_noted_off) {
        ctl_note(f->ctl, "%s", ctl_offer(f->ctl, EVENTS_OFF, .node = -1));
    }
    f->has_noted_off = !f->feed.is_enabled;
    f->n_lost = 0;
}

/* Returns true if the follower should go on waiting for a broker that can continue the feed. */
static bool events_may_wait(struct events_follower *f, enum event_feed_result result)
{
    struct ctl *ctl = f->ctl;
    if (loop_clock_ns(ctl->admin.loop) - f->contact_ns < ctl->shell.timeout_ms * NS_PER_MS ||
        f->has_noted_stall) {
        return true;
    }
    struct text why =
        result == EVENT_FEED_BEHIND
            ? arena_printf(&ctl->admin.arena, "no broker that answers has event %" PRId64 " yet",
                           f->feed.id)
            : arena_printf(&ctl->admin.arena, "no broker can be reached (%s)",
                           client_error_text(f->feed.error));
    if (!args_has(&ctl->args, FLAG_FOLLOW)) {
        ctl_fail(ctl, CTL_UNREACHABLE, "%s; chronikctl status says more", why.data);
        return false;
    }
    ctl_note(ctl, "warning: %s; the command keeps trying.", why.data);
    f->has_noted_stall = true;
    return true;
}

static void events_follow(struct events_follower *f)
{
    struct ctl *ctl = f->ctl;
    f->contact_ns = loop_clock_ns(ctl->admin.loop);
    for (bool goes_on = true; goes_on;) {
        struct event_page page;
        int64_t after_id = f->feed.id;
        enum event_feed_result result = event_feed_read(&ctl->admin, &f->feed, &page);
        if (result == EVENT_FEED_FAILED || !events_deliver(f, after_id, page)) {
            return;
        }
        if (result == EVENT_FEED_DIVERGED) {
            ctl_fail(ctl, CTL_CHECK_FAILED,
                     "event %" PRId64 " is not from this audit trail: this is another cluster, or "
                     "its metadata was restored or recovered. Begin "
                     "again with %s",
                     f->feed.id, f->archive != NULL ? "a new directory" : "--after 0");
            return;
        }
        if (result == EVENT_FEED_BEHIND || result == EVENT_FEED_UNREACHABLE) {
            goes_on = events_may_wait(f, result);
        } else {
            f->contact_ns = loop_clock_ns(ctl->admin.loop);
            f->has_noted_stall = false;
        }
        if (result == EVENT_FEED_END) {
            events_note_end(f);
            goes_on = args_has(&ctl->args, FLAG_FOLLOW);
        }
        if (goes_on && result != EVENT_FEED_MORE) {
            admin_sleep(&ctl->admin, EVENTS_POLL_MS);
        }
    }
}

void run_events(struct ctl *ctl)
{
    struct events_query query = {
        .until_ms = INT64_MAX,
        .principal = args_value(&ctl->args, FLAG_USER),
        .action = args_value(&ctl->args, FLAG_ACTION),
        .resource = args_value(&ctl->args, FLAG_RESOURCE),
        .outcome = args_value(&ctl->args, FLAG_OUTCOME),
        .words = ctl->args.names,
        .n_words = ctl->args.n_names,
        .limit = events_limit(&ctl->args),
    };
    struct events_follower follower = { .ctl = ctl, .feed = { .query = &query } };
    if (!events_check_flags(ctl) || !events_parse_id(ctl, &follower.feed.id) ||
        !events_parse_time(ctl, FLAG_SINCE, &query.since_ms) ||
        !events_parse_time(ctl, FLAG_UNTIL, &query.until_ms)) {
        return;
    }
    /* A feed cannot be confined to a user's events, because the hidden ids would look lost. */
    bool has_feed = args_has(&ctl->args, FLAG_FOLLOW) || args_has(&ctl->args, FLAG_AFTER) ||
                    args_has(&ctl->args, FLAG_ARCHIVE);
    if (has_feed && !ctl_require_one(ctl, ACL_CLUSTER, TEXT_NULL, ACL_DESCRIBE_CONFIGS,
                                     &wire_describe_events)) {
        return;
    }
    if (args_has(&ctl->args, FLAG_ARCHIVE)) {
        struct event_archive archive;
        follower.archive = &archive;
        if (event_archive_open(&archive, ctl, args_value(&ctl->args, FLAG_ARCHIVE),
                               &follower.feed)) {
            events_follow(&follower);
        }
        event_archive_close(&archive);
    } else if (args_has(&ctl->args, FLAG_AFTER) ||
               (events_show_newest(ctl, &follower.feed) && args_has(&ctl->args, FLAG_FOLLOW))) {
        events_follow(&follower);
    }
}
