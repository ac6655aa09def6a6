/* Selects and watches a mirror's topics; and the commands that are one order to the controller. */
#include "mirror.h"

enum {
    MIRROR_POLL_MS = 100,
    MIRROR_NOTE_MS = 5000,
    MIRROR_STOP_MS = 30000,
    MIRROR_HEARD_MS = 1000, /* a source that is idle responds sooner */
    MIRROR_CUTS_MAX = 1000, /* of a topic, in one AlterMirrors */
};

static int64_t mirror_clock_ms(const struct ctl *ctl)
{
    return (int64_t)(loop_clock_ns(ctl->admin.loop) / NS_PER_MS);
}

bool mirror_read(struct mirror_view *view)
{
    struct ctl *ctl = view->ctl;
    view->asked_ms = mirror_clock_ms(ctl);
    const struct describe_mirrors_response *all = admin_describe_mirrors(&ctl->admin, view->name);
    view->answered_ms = mirror_clock_ms(ctl);
    if (all == NULL) {
        return false;
    }
    view->mirror = all->mirrors;
    view->topics = all->topics;
    view->n_topics = (size_t)all->n_topics;
    if (view->selected.n > 0) {
        view->topics = ctl_items(ctl, view->selected.n, describe_mirrors_response_topic);
        view->n_topics = 0;
    }
    for (size_t i = 0; i < view->selected.n; i++) {
        const struct describe_mirrors_response_topic *topic =
            admin_mirrored_topic(all, text_of(view->selected.items[i]));
        if (topic != NULL) { /* a stopped topic leaves the mirror once the source follows it */
            view->topics[view->n_topics++] = *topic;
        }
    }
    return true;
}

/* Returns true, after a note, if the pattern selects topics that have stopped and left their
 * mirror, and none of the source's that is not copied. */
static bool mirror_has_released(const struct mirror_view *view, const char *pattern)
{
    bool is_known = view->mirror->discovered_ms >= 0, is_found = false;
    for (int32_t i = 0; i < view->mirror->n_notes; i++) {
        is_known &= !name_matches(pattern, false, view->mirror->notes[i].topic);
    }
    const struct describe_mirrors_response *all =
        is_known ? admin_describe_mirrors(&view->ctl->admin, NULL) : NULL;
    for (int32_t i = 0; all != NULL && i < all->n_topics; i++) {
        if (all->topics[i].mirror.len == 0 && name_matches(pattern, false, all->topics[i].name)) {
            ctl_note(view->ctl, "%.*s takes writes here already", TEXT_ARG(all->topics[i].name));
            is_found = true;
        }
    }
    return is_found;
}

static bool mirror_select(struct mirror_view *view, struct names wanted)
{
    struct ctl *ctl = view->ctl;
    const char **names = arena_alloc_array(&ctl->shell.line, view->n_topics + 1, sizeof *names);
    bool *is_found = arena_zalloc_array(&ctl->admin.arena, wanted.n, sizeof *is_found);
    size_t n = 0;
    for (size_t i = 0; i < view->n_topics; i++) {
        bool is_wanted = false;
        for (size_t k = 0; k < wanted.n; k++) {
            if (name_matches(wanted.items[k], false, view->topics[i].name)) {
                is_found[k] = is_wanted = true;
            }
        }
        if (is_wanted) {
            names[n] = arena_printf(&ctl->shell.line, "%.*s", TEXT_ARG(view->topics[i].name)).data;
            view->topics[n++] = view->topics[i];
        }
    }
    view->selected = (struct names){ .items = names, .n = n };
    view->n_topics = n;
    for (size_t k = 0; k < wanted.n; k++) {
        if (!is_found[k] && !(view->is_taking_over && mirror_has_released(view, wanted.items[k]))) {
            ctl_fail(ctl, CTL_FAILED, "the mirror %s has no topic %s: see chronikctl mirror status",
                     view->name, wanted.items[k]);
            return false;
        }
    }
    ctl->shell.has_printed |= n == 0; /* the notes stand for the table */
    return n > 0;
}

bool mirror_open(struct ctl *ctl, struct names topics, struct mirror_view *view)
{
    *view = (struct mirror_view){ .ctl = ctl,
                                  .name = ctl->args.names[0],
                                  .noted_ms = mirror_clock_ms(ctl) };
    return mirror_read(view) && (topics.n == 0 || mirror_select(view, topics));
}

struct names mirror_operands(const struct ctl *ctl)
{
    return (struct names){ .items = ctl->args.names + 1, .n = ctl->args.n_names - 1 };
}

bool mirror_check_running(const struct mirror_view *view)
{
    if (view->mirror->is_paused) {
        ctl_fail(view->ctl, CTL_FAILED, "the mirror is paused: %s",
                 ctl_offer(view->ctl, "`chronikctl mirror resume {value}`",
                           .value = text_of(view->name)));
    }
    return !view->mirror->is_paused;
}

void mirror_fail_topic(const struct mirror_view *view,
                       const struct describe_mirrors_response_topic *topic, int8_t fault)
{
    const struct problem_subject subject = { .topic = topic->name, .value = text_of(view->name) };
    bool is_failback = admin_mirror_progress(topic).n_in[MIRROR_STAGE_WAITING] > 0;
    struct remedy advice = problem_advice(mirror_fault_problem(fault, is_failback), &subject, 1,
                                          true, &view->ctl->admin.arena);
    ctl_fail(view->ctl, CTL_FAILED, "%.*s: %s; %s", TEXT_ARG(topic->name), mirror_fault_text(fault),
             admin_offer(&view->ctl->admin, advice).data);
}

bool mirror_open_named(struct ctl *ctl, struct mirror_view *view)
{
    static const char *const ALL = "*";
    struct names topics = mirror_operands(ctl);
    if ((topics.n > 0) == args_has(&ctl->args, FLAG_ALL)) {
        ctl_fail(ctl, CTL_USAGE, "after the mirror, give either topics or --all");
        return false;
    }
    if (!mirror_open(ctl, (struct names){ .n = 0 }, view)) {
        return false;
    }
    view->is_taking_over = !args_has(&ctl->args, FLAG_UNDO);
    return mirror_select(view, topics.n > 0 ? topics : (struct names){ .items = &ALL, .n = 1 });
}

bool mirror_poll(struct mirror_view *view, const char *awaited)
{
    struct ctl *ctl = view->ctl;
    ctl_flush(ctl);
    if (view->answered_ms - view->noted_ms >= MIRROR_NOTE_MS) {
        view->noted_ms = view->answered_ms;
        ctl_note(ctl, "waiting for %s", awaited);
    }
    admin_sleep(&ctl->admin, MIRROR_POLL_MS);
    admin_reset(&ctl->admin);
    return mirror_read(view);
}

bool mirror_order(const struct mirror_view *view, enum mirror_action action)
{
    struct ctl *ctl = view->ctl;
    const struct alter_mirrors_request request = {
        .mirror = text_of(view->name),
        .action = (int8_t)action,
        .force = args_has(&ctl->args, FLAG_FORCE),
        .topics = ctl_items(ctl, view->selected.n, alter_mirrors_request_topic),
        .n_topics = (int32_t)view->selected.n,
    };
    for (size_t i = 0; i < view->selected.n; i++) {
        request.topics[i].name = text_of(view->selected.items[i]);
    }
    return admin_alter_mirror(&ctl->admin, &request) != NULL;
}

bool mirror_await_stop(struct mirror_view *view)
{
    int64_t until_ms =
        mirror_clock_ms(view->ctl) + polling_limit_ms(&view->ctl->admin, MIRROR_STOP_MS);
    while (mirror_poll(view, "the leaders to seal their partitions")) {
        int64_t n_left = 0;
        for (size_t i = 0; i < view->n_topics; i++) {
            struct mirror_progress progress = admin_mirror_progress(&view->topics[i]);
            n_left += view->topics[i].n_partitions - progress.n_in[MIRROR_STAGE_STOPPED];
        }
        if (n_left == 0) {
            return true;
        }
        if (view->asked_ms > until_ms) {
            ctl_fail(view->ctl, CTL_FAILED,
                     "%lld partitions take no writes until they have a leader and enough in-sync "
                     "replicas: see chronikctl status",
                     (long long)n_left);
            break;
        }
    }
    return false;
}

/* ---- commands ---------------------------------------------------------------------------------*/

void run_mirror_pause(struct ctl *ctl)
{
    struct mirror_view view;
    if (mirror_open(ctl, mirror_operands(ctl), &view) && mirror_order(&view, MIRROR_PAUSE) &&
        mirror_read(&view)) {
        mirror_put_topics(&view);
    }
}

static bool mirror_has_excluded(const struct mirror_view *view, const char *topic)
{
    for (int32_t i = 0; i < view->mirror->n_excluded; i++) {
        if (text_is(view->mirror->excluded[i], topic)) {
            return true;
        }
    }
    return false;
}

void run_mirror_resume(struct ctl *ctl)
{
    struct names topics = mirror_operands(ctl);
    struct mirror_view view;
    if (!mirror_open(ctl, (struct names){ .n = 0 }, &view)) {
        return;
    }
    bool are_deleted = topics.n > 0;
    for (size_t i = 0; i < topics.n; i++) {
        are_deleted &= mirror_has_excluded(&view, topics.items[i]);
    }
    if (are_deleted) {
        view.selected = topics;
    } else if (topics.n > 0 && !mirror_select(&view, topics)) {
        return;
    }
    if (!mirror_order(&view, are_deleted ? MIRROR_INCLUDE : MIRROR_RESUME)) {
        return;
    }
    if (are_deleted) {
        ctl_note(ctl, "the topics will be copied anew: see chronikctl mirror status");
        ctl->shell.has_printed = true; /* in place of the table */
    } else if (mirror_read(&view)) {
        mirror_put_topics(&view);
    }
}

void run_mirror_failover(struct ctl *ctl)
{
    struct mirror_view view;
    if (!mirror_open_named(ctl, &view)) {
        return;
    }
    int64_t silent_ms = view.mirror->silent_ms;
    for (size_t i = 0; i < view.n_topics; i++) {
        struct mirror_progress progress = admin_mirror_progress(&view.topics[i]);
        output_text(&ctl->output, view.topics[i].name);
        output_number(&ctl->output, progress.last_lag);
        output_number(&ctl->output, progress.silent_ms);
        if (progress.silent_ms >= 0 && (silent_ms < 0 || progress.silent_ms < silent_ms)) {
            silent_ms = progress.silent_ms;
        }
        if (progress.is_stale) {
            ctl_note(ctl, "%.*s is stale, and " MIRROR_STALE_TEXT, TEXT_ARG(view.topics[i].name));
        }
        if (progress.is_partial) {
            ctl_note(ctl, "warning: %.*s " MIRROR_PARTIAL_TEXT, TEXT_ARG(view.topics[i].name));
        }
        if (progress.is_refilling) {
            ctl_note(ctl,
                     "warning: %.*s " MIRROR_REFILLING_TEXT ", so it may be empty or lack older "
                     "records. Those records can be restored as other topics: chronikctl kept list",
                     TEXT_ARG(view.topics[i].name));
        }
    }
    mirror_note_omissions(&view);
    if (view.mirror->problem.len == 0 && silent_ms >= 0 && silent_ms <= MIRROR_HEARD_MS) {
        ctl_note(ctl,
                 "the source still responds: stop its producers, or both clusters take writes");
    } else if (silent_ms >= 0) {
        ctl_note(ctl,
                 "the source was last heard %.1f s ago, and the lag does not count its later "
                 "records. If it still runs, stop its producers",
                 (double)silent_ms / 1000);
    }
    if (ctl_confirm(ctl, "stop copying these topics, and go on without what is not here yet") &&
        mirror_order(&view, MIRROR_FAILOVER) && mirror_await_stop(&view)) {
        ctl_note(ctl, "the topics take writes here: restart their clients with this cluster's "
                      "address");
    }
}

/* Adds a row for each partition that has diverged, and its cut to the request. */
static void recover_plan(const struct mirror_view *view,
                         const struct describe_mirrors_response_topic *topic,
                         struct alter_mirrors_request *request)
{
    struct ctl *ctl = view->ctl;
    struct alter_mirrors_request_topic to = {
        .name = topic->name, .cuts = ctl_items(ctl, topic->n_partitions, alter_mirrors_request_cut)
    };
    int8_t other_fault = topic->fault;
    for (int32_t i = 0; i < topic->n_partitions && topic->fault == MIRROR_FAULT_NONE; i++) {
        const struct describe_mirrors_response_partition *p = &topic->partitions[i];
        if (p->fault == MIRROR_FAULT_DIVERGED && p->fork >= 0) {
            if (to.n_cuts == MIRROR_CUTS_MAX) {
                ctl_fail(ctl, CTL_FAILED, "%.*s: more partitions have diverged: repeat --discard",
                         TEXT_ARG(topic->name));
                break;
            }
            to.cuts[to.n_cuts++] =
                (struct alter_mirrors_request_cut){ .partition = i, .offset = p->fork };
            output_text(&ctl->output, topic->name);
            output_number(&ctl->output, i);
            output_number(&ctl->output, p->fork);
            output_number(&ctl->output, p->log_end);
        } else if (p->fault != MIRROR_FAULT_NONE) {
            other_fault = p->fault;
        }
    }
    if (other_fault != MIRROR_FAULT_NONE) {
        mirror_fail_topic(view, topic, other_fault);
    }
    if (to.n_cuts > 0) {
        request->topics[request->n_topics++] = to;
    }
}

/* Returns true if a partition that fails back does not know yet where the logs part. */
static bool recover_is_early(const struct mirror_view *view)
{
    for (size_t i = 0; i < view->n_topics; i++) {
        for (int32_t k = 0; k < view->topics[i].n_partitions; k++) {
            const struct describe_mirrors_response_partition *p = &view->topics[i].partitions[k];
            if (p->stage == MIRROR_STAGE_WAITING && p->fault == MIRROR_FAULT_NONE) {
                return true;
            }
        }
    }
    return false;
}

void run_mirror_recover(struct ctl *ctl)
{
    struct mirror_view view;
    if (!mirror_open(ctl, mirror_operands(ctl), &view)) {
        return;
    }
    int64_t until_ms = view.asked_ms + MIRROR_LOOK_MS;
    while (recover_is_early(&view) && view.asked_ms < until_ms) {
        if (!mirror_poll(&view, "the offsets at which the source stopped mirroring")) {
            return;
        }
    }
    struct alter_mirrors_request request = {
        .mirror = text_of(view.name),
        .action = MIRROR_CUT,
        .topics = ctl_items(ctl, view.n_topics, alter_mirrors_request_topic),
    };
    for (size_t i = 0; i < view.n_topics; i++) {
        if (view.topics[i].state < MIRROR_STOPPING) {
            recover_plan(&view, &view.topics[i], &request);
        }
    }
    if (request.n_topics == 0) {
        return;
    }
    ctl_flush(ctl);
    if (!args_has(&ctl->args, FLAG_DISCARD)) {
        ctl_note(ctl, "only this cluster has these records. --discard sets them aside and follows "
                      "the source. If the source has got them back, run chronikctl mirror resume");
    } else if (admin_alter_mirror(&ctl->admin, &request) != NULL) {
        ctl_note(ctl, "the leaders set these records aside, or the whole log of a compacted topic: "
                      "see chronikctl kept list. Do not fail over before the topics have caught "
                      "up. A group that has read the records here skips those that replace them, "
                      "until chronikctl group seek moves it back");
    }
}
