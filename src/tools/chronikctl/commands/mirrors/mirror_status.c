/* Shows mirrors, their topics and their groups, each with the operator's next step. */
#include "mirror.h"

enum {
    MIRROR_NAMED_MAX = 5,   /* groups or partitions in one message */
    MIRROR_CLOSE_MS = 5000, /* a topic that is less behind can be promoted without a long wait */
};

/* ---- topics -----------------------------------------------------------------------------------*/

static void advise_late_writes(const struct describe_mirrors_response_topic *topic, struct buf *out)
{
    unsigned n = 0;
    buf_printf(out, "the source has records that were not copied:");
    for (int32_t i = 0; i < topic->n_partitions; i++) {
        const struct describe_mirrors_response_partition *p = &topic->partitions[i];
        if (admin_late_writes(p) > 0 && n++ < MIRROR_NAMED_MAX) {
            buf_printf(out, " partition %d, offsets %lld to %lld;", i,
                       (long long)mirror_common_end(p->mirrored_end, p->fork),
                       (long long)p->source_end - 1);
        }
    }
    if (n > MIRROR_NAMED_MAX) {
        buf_printf(out, " %u more partitions (chronikctl mirror verify);", n - MIRROR_NAMED_MAX);
    }
    buf_printf(out, " stop its producers, and send those records again here");
}

/* Returns the topic's state, and appends the next step. */
static const char *advise_topic(const struct mirror_view *view,
                                const struct describe_mirrors_response_topic *topic,
                                const struct mirror_progress *progress, struct buf *out)
{
    const char *state = mirror_state_word(topic->state), *verb = NULL;
    struct text problem = progress->problem;
    if (view->mirror->problem.len > 0 && (problem.len > 0 || progress->lag < 0)) {
        problem = view->mirror->problem;
    }
    if (progress->fault != MIRROR_FAULT_NONE) {
        state = "failed";
        verb = "failover";
        if (progress->fault == MIRROR_FAULT_DIVERGED) {
            verb = "recover";
        } else if (progress->fault == MIRROR_FAULT_BAD_BATCH) {
            verb = "resume";
        }
        buf_printf(out, "%s: ", mirror_fault_text(progress->fault));
    } else if (progress->late > 0) {
        advise_late_writes(topic, out);
    } else if (progress->is_rewound) {
        buf_printf(out, "the source has lost records, and may have others in their place: ");
        verb = "verify";
    } else if (topic->state == MIRROR_STOPPED) {
        buf_printf(out, "none: it takes writes here");
    } else if (topic->state == MIRROR_STOPPING) {
        buf_printf(out, "wait for its leaders and in-sync replicas; chronikctl status names any "
                        "that are missing");
    } else if (topic->state == MIRROR_PAUSED && view->mirror->is_paused) {
        buf_printf(out, "chronikctl mirror resume %s", view->name);
    } else if (topic->state == MIRROR_PAUSED) {
        verb = "resume";
    } else if (progress->n_in[MIRROR_STAGE_WAITING] > 0) {
        state = "waiting";
        buf_printf(
            out,
            "promote it at the source, which then takes the writes; to take them here again: ");
        verb = "failover";
    } else if (problem.len > 0) {
        buf_put(out, problem.data, problem.len);
        if (view->mirror->problem.len > 0) {
            buf_printf(out, "; if the source is gone for good: ");
            verb = "failover";
        }
    } else if (progress->is_stale) {
        state = "stale";
        buf_printf(out, "it " MIRROR_STALE_TEXT ": copy it anew, or promote it "
                        "with --force");
    } else if (progress->lag < 0) {
        buf_printf(out, "wait for the source");
    } else if (progress->behind_ms > MIRROR_CLOSE_MS) {
        buf_printf(out, "wait until it has caught up");
    } else {
        verb = "promote";
    }
    if (verb != NULL) {
        buf_printf(out, "chronikctl mirror %s %s %.*s", verb, view->name, TEXT_ARG(topic->name));
    }
    return state;
}

bool mirror_put_topics(const struct mirror_view *view)
{
    struct output *output = &view->ctl->output;
    struct buf next = { 0 };
    bool is_well = true;
    for (size_t i = 0; i < view->n_topics; i++) {
        const struct describe_mirrors_response_topic *topic = &view->topics[i];
        struct mirror_progress progress = admin_mirror_progress(topic);
        if (!text_is(topic->mirror, view->name)) {
            continue;
        }
        if (progress.problem.len > 0 && view->mirror->problem.len > 0) {
            progress.lag = progress.behind_ms =
                -1; /* the last figures are from before the outage */
        }
        buf_clear(&next);
        output_text(output, topic->name);
        output_text(output, text_of(advise_topic(view, topic, &progress, &next)));
        output_number(output, progress.lag);
        output_number(output, progress.behind_ms);
        output_number(output, progress.lag >= 0 ? progress.bytes_per_s : -1);
        output_text(output, topic->mirror);
        output_number(output, topic->n_partitions);
        output_number(output, progress.skipped);
        output_number(output, progress.late);
        output_text(output, text_part((char *)next.data, next.len));
        is_well &=
            progress.fault == MIRROR_FAULT_NONE && progress.late == 0 && !progress.is_rewound;
        if (progress.skipped > 0) {
            ctl_note(view->ctl, "%.*s: the source deleted %lld offsets before they were copied",
                     TEXT_ARG(topic->name), (long long)progress.skipped);
        }
    }
    buf_release(&next);
    return is_well;
}

/* Waits until as much is copied as the source had at the beginning, or a topic fails. */
static bool mirror_await_copy(struct mirror_view *view)
{
    int64_t began_ms = view->asked_ms, target = -1;
    do {
        int64_t copied = 0, lag = 0;
        if (!mirror_check_running(view)) {
            return false;
        }
        bool is_known =
            view->selected.n > 0 || mirror_is_since(view, view->mirror->discovered_ms, began_ms);
        for (size_t i = 0; i < view->n_topics; i++) {
            struct mirror_progress progress = admin_mirror_progress(&view->topics[i]);
            int8_t state = view->topics[i].state;
            if (progress.fault != MIRROR_FAULT_NONE) {
                return true;
            }
            if (state == MIRROR_PAUSED) {
                ctl_fail(view->ctl, CTL_FAILED,
                         "a topic is paused: chronikctl mirror resume %s %.*s", view->name,
                         TEXT_ARG(view->topics[i].name));
                return false;
            }
            if (state == MIRROR_ACTIVE || state == MIRROR_DRAINING) {
                is_known &= mirror_is_since(view, progress.silent_ms, began_ms);
                copied += progress.copied;
                lag += progress.last_lag;
            }
        }
        if (is_known && target < 0) {
            target = copied + lag;
        }
        if (is_known && (lag == 0 || copied >= target)) {
            return true;
        }
    } while (mirror_poll(view, "the copy to catch up"));
    return false;
}

bool mirror_note_findings(const struct mirror_view *view)
{
    const struct describe_mirrors_response selected = { .topics = view->topics,
                                                        .n_topics = (int32_t)view->n_topics };
    const struct describe_mirrors_response_mirror *mirror = view->mirror;
    bool is_complete = true;
    if (mirror->problem.len > 0) {
        ctl_note(view->ctl, "%s: the source: %.*s", view->name, TEXT_ARG(mirror->problem));
    }
    for (int32_t i = 0; i < mirror->n_notes; i++) {
        const struct describe_mirrors_response_note *note = &mirror->notes[i];
        const struct describe_mirrors_response_topic *topic =
            admin_mirrored_topic(&selected, note->topic);
        if (topic == NULL && view->selected.n > 0) {
            continue;
        }
        is_complete &= note->topic.len == 0 || (topic != NULL && topic->state < MIRROR_STOPPING &&
                                                text_is(topic->mirror, view->name));
        struct text subject = note->topic.len > 0 ? note->topic : mirror->name;
        ctl_note(view->ctl, "%.*s: %.*s", TEXT_ARG(subject), TEXT_ARG(note->text));
    }
    return is_complete;
}

static bool mirror_put_status(const struct mirror_view *view)
{
    bool is_well = mirror_put_topics(view);
    is_well &= mirror_note_findings(view);
    mirror_note_groups(view);
    return is_well;
}

void run_mirror_status(struct ctl *ctl)
{
    struct mirror_view view;
    bool waits = args_has(&ctl->args, FLAG_WAIT), is_well = true;
    if (ctl->args.n_names > 0) {
        if (mirror_open(ctl, mirror_operands(ctl), &view) && (!waits || mirror_await_copy(&view))) {
            is_well = mirror_put_status(&view);
        }
    } else if (waits) {
        ctl_fail(ctl, CTL_USAGE, "--wait needs the name of a mirror");
    } else {
        const struct describe_mirrors_response *all = admin_describe_mirrors(&ctl->admin, NULL);
        for (int32_t i = 0; all != NULL && i < all->n_mirrors; i++) {
            view = (struct mirror_view){
                .ctl = ctl,
                .name =
                    arena_printf(&ctl->admin.arena, "%.*s", TEXT_ARG(all->mirrors[i].name)).data,
                .mirror = &all->mirrors[i],
                .topics = all->topics,
                .n_topics = (size_t)all->n_topics,
            };
            is_well &= mirror_put_status(&view);
        }
    }
    if (!is_well) {
        ctl_fail(ctl, CTL_CHECK_FAILED,
                 "a topic has failed, is not copied, or has late writes at the source");
    }
}

/* ---- groups -----------------------------------------------------------------------------------*/

static const struct mirror_group_words {
    const char *state, *next;
} MIRROR_GROUP_WORDS[] = {
    [MIRROR_GROUP_READY] = { "ready", "start its consumers here" },
    [MIRROR_GROUP_ACTIVE] = { "active", "stop its consumers at the source" },
    [MIRROR_GROUP_AHEAD] = { "ahead", "wait: it has read records that are not here" },
    [MIRROR_GROUP_MOVED] = { "moved", "none: it consumes here" },
    [MIRROR_GROUP_SPLIT] = { "split", "it has consumed in both clusters: stop it in one. To go on "
                                      "at the source's offsets, delete the group here" },
};

static bool mirror_group_may_move(const struct describe_mirrors_response_group *group)
{
    return group->state == MIRROR_GROUP_READY || group->state == MIRROR_GROUP_MOVED;
}

void mirror_note_groups(const struct mirror_view *view)
{
    const struct describe_mirrors_response selected = { .topics = view->topics,
                                                        .n_topics = (int32_t)view->n_topics };
    struct buf names = { 0 };
    unsigned n = 0;
    for (int32_t i = 0; i < view->mirror->n_groups; i++) {
        const struct describe_mirrors_response_group *group = &view->mirror->groups[i];
        bool is_concerned = group->n_topics == 0; /* its offsets are not known yet */
        for (int32_t k = 0; k < group->n_topics; k++) {
            is_concerned |= admin_mirrored_topic(&selected, group->topics[k]) != NULL;
        }
        if (is_concerned && !mirror_group_may_move(group) && n++ < MIRROR_NAMED_MAX) {
            buf_printf(&names, "%s%.*s", n > 1 ? ", " : "", TEXT_ARG(group->name));
        }
    }
    if (n > 0) {
        ctl_note(view->ctl,
                 "groups that are not ready to move: %.*s%s; see chronikctl mirror groups %s",
                 (int)names.len, (char *)names.data, n > MIRROR_NAMED_MAX ? " and more" : "",
                 view->name);
    }
    buf_release(&names);
}

static bool mirror_group_is_named(struct names names, struct text group)
{
    bool is_named = names.n == 0;
    for (size_t i = 0; i < names.n; i++) {
        is_named |= name_matches(names.items[i], false, group);
    }
    return is_named;
}

/* Returns what the named groups wait for, or NULL. Only offsets read since that time count, as a
 * consumer commits when it stops. */
static const char *mirror_groups_awaited(const struct mirror_view *view, int64_t since_ms)
{
    struct names names = mirror_operands(view->ctl);
    size_t n_ready = 0;
    for (int32_t i = 0; i < view->mirror->n_groups; i++) {
        const struct describe_mirrors_response_group *group = &view->mirror->groups[i];
        if (!mirror_group_is_named(names, group->name)) {
            continue;
        }
        bool is_settled = mirror_group_may_move(group) || group->state == MIRROR_GROUP_SPLIT;
        if (!is_settled || !mirror_is_since(view, group->synced_ms, since_ms)) {
            const char *part =
                group->state == MIRROR_GROUP_ACTIVE ? "consumers to stop" : "offsets";
            return arena_printf(&view->ctl->admin.arena, "%.*s's %s", TEXT_ARG(group->name), part)
                .data;
        }
        n_ready++;
    }
    bool has_all = names.n > 0 && n_ready == names.n && !names_have_pattern(names);
    has_all |= mirror_is_since(view, view->mirror->groups_ms, since_ms);
    return has_all ? NULL : "the source's groups";
}

static int mirror_compare_groups(const void *a, const void *b)
{
    const struct describe_mirrors_response_group *first = a, *second = b;
    return text_compare(first->name, second->name);
}

void run_mirror_groups(struct ctl *ctl)
{
    struct names names = mirror_operands(ctl);
    struct mirror_view view;
    const char *awaited;
    if (!mirror_open(ctl, (struct names){ .n = 0 }, &view)) {
        return;
    }
    int64_t began_ms = view.asked_ms;
    while (args_has(&ctl->args, FLAG_WAIT) &&
           (awaited = mirror_groups_awaited(&view, began_ms)) != NULL) {
        if (!mirror_check_running(&view) || !mirror_poll(&view, awaited)) {
            return;
        }
    }
    struct describe_mirrors_response_group *groups = view.mirror->groups;
    size_t n = (size_t)view.mirror->n_groups;
    if (n > 0) {
        qsort(groups, n, sizeof *groups, mirror_compare_groups);
    }
    for (size_t i = 0; i < n; i++) {
        uint8_t state = (uint8_t)groups[i].state;
        if (mirror_group_is_named(names, groups[i].name) && state < countof(MIRROR_GROUP_WORDS)) {
            output_text(&ctl->output, groups[i].name);
            output_text(&ctl->output, text_of(MIRROR_GROUP_WORDS[state].state));
            output_number(&ctl->output, groups[i].n_topics);
            output_number(&ctl->output, groups[i].synced_ms);
            output_text(&ctl->output, text_of(MIRROR_GROUP_WORDS[state].next));
            if (state == MIRROR_GROUP_SPLIT && args_has(&ctl->args, FLAG_WAIT)) {
                ctl_fail(ctl, CTL_CHECK_FAILED, "%.*s: its offsets at the source are not copied",
                         TEXT_ARG(groups[i].name));
            }
        }
    }
    for (size_t k = 0; k < names.n; k++) {
        size_t i = 0;
        while (i < n && !name_matches(names.items[k], false, groups[i].name)) {
            i++;
        }
        if (i == n) {
            ctl_fail(ctl, CTL_FAILED,
                     "%s: no offsets of such a group are copied: it has none in the mirror's "
                     "topics, is excluded, or the login lacks Describe on it",
                     names.items[k]);
        }
    }
}

/* ---- mirrors ----------------------------------------------------------------------------------*/

void run_mirror_list(struct ctl *ctl)
{
    const struct describe_mirrors_response *all = admin_describe_mirrors(&ctl->admin, NULL);
    struct buf settings = { 0 };
    for (int32_t i = 0; all != NULL && i < all->n_mirrors; i++) {
        const struct describe_mirrors_response_mirror *mirror = &all->mirrors[i];
        int64_t n_topics = 0, n_stopped = 0;
        for (int32_t k = 0; k < all->n_topics; k++) {
            if (text_equal(all->topics[k].mirror, mirror->name)) {
                n_topics++;
                n_stopped += all->topics[k].state == MIRROR_STOPPED;
            }
        }
        buf_clear(&settings);
        for (int32_t k = 0; k < mirror->n_settings; k++) {
            struct text value = mirror->settings[k].value;
            if (value.data == NULL || text_starts_with(value, "-----BEGIN")) {
                value = text_of("(set)");
            }
            buf_printf(&settings, "%s%.*s=%.*s", k > 0 ? " " : "",
                       TEXT_ARG(mirror->settings[k].name), TEXT_ARG(value));
        }
        output_text(&ctl->output, mirror->name);
        output_text(&ctl->output, text_of(mirror->is_paused ? "paused" : "running"));
        output_text(&ctl->output, admin_mirror_setting(mirror, MIRROR_BOOTSTRAP_SERVERS));
        output_number(&ctl->output, n_topics);
        output_number(&ctl->output, n_stopped);
        output_number(&ctl->output, mirror->silent_ms);
        output_text(&ctl->output, mirror->problem);
        output_text(&ctl->output, text_part((char *)settings.data, settings.len));
    }
    buf_release(&settings);
}
