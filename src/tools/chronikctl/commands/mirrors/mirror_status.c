/* Shows mirrors and their topics, each with the operator's next step. */
#include "mirror.h"

enum {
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
    out->len--; /* the last semicolon */
}

/* Returns the topic's problem, and appends what is wrong; or PROBLEM_NONE. */
static enum problem advise_problem(const struct mirror_view *view,
                                   const struct describe_mirrors_response_topic *topic,
                                   const struct mirror_progress *progress, struct buf *out)
{
    struct text stall = progress->problem;
    if (view->mirror->problem.len > 0 && (stall.len > 0 || progress->lag < 0)) {
        stall = view->mirror->problem;
    }
    if (progress->fault != MIRROR_FAULT_NONE) {
        buf_printf(out, "%s", mirror_fault_text(progress->fault));
        if (progress->problem.len > 0 &&
            !text_is(progress->problem, mirror_fault_text(progress->fault))) {
            buf_printf(out, " (%.*s)", TEXT_ARG(progress->problem));
        }
        return mirror_fault_problem(progress->fault, progress->n_in[MIRROR_STAGE_WAITING] > 0);
    }
    if (progress->late > 0) {
        advise_late_writes(topic, out);
        return PROBLEM_MIRROR_LATE_WRITES;
    }
    if (progress->is_rewound) {
        buf_printf(out,
                   "the source has lost records, and may have others in their place (chronikctl "
                   "mirror verify %s %.*s)",
                   view->name, TEXT_ARG(topic->name));
        return PROBLEM_MIRROR_LATE_WRITES;
    }
    if (topic->state >= MIRROR_STOPPING || topic->state == MIRROR_PAUSED) {
        return PROBLEM_NONE;
    }
    if (progress->n_in[MIRROR_STAGE_WAITING] > 0 && view->mirror->problem.len == 0) {
        buf_printf(out, "it " MIRROR_WAITING_TEXT);
        return PROBLEM_MIRROR_WAITING;
    }
    if (stall.len > 0) {
        buf_put(out, stall.data, stall.len);
        return PROBLEM_MIRROR_STALLED;
    }
    if (progress->is_blocked) {
        buf_printf(out, "it " MIRROR_BLOCKED_TEXT);
        return PROBLEM_MIRROR_BLOCKED;
    }
    if (progress->is_partial) {
        buf_printf(out, "it " MIRROR_PARTIAL_TEXT);
        return PROBLEM_MIRROR_PARTIAL;
    }
    if (progress->is_stale) {
        buf_printf(out, "it " MIRROR_STALE_TEXT);
        return PROBLEM_MIRROR_STALE;
    }
    if (progress->is_refilling) {
        buf_printf(out, "it " MIRROR_REFILLING_TEXT);
        return PROBLEM_MIRROR_REFILLING;
    }
    return PROBLEM_NONE;
}

/* Returns the next step of a topic, whose problem may be PROBLEM_NONE. */
static struct remedy advise_step(const struct mirror_view *view,
                                 const struct describe_mirrors_response_topic *topic,
                                 const struct mirror_progress *progress, enum problem problem)
{
    const struct problem_subject subject = { .node = -1,
                                             .topic = topic->name,
                                             .value = text_of(view->name) };
    struct arena *arena = &view->ctl->admin.arena;
    const char *step;
    if (problem != PROBLEM_NONE) {
        bool with_last_resort = problem != PROBLEM_MIRROR_STALLED || view->mirror->problem.len > 0;
        return problem_advice(problem, &subject, 1, with_last_resort, arena);
    }
    if (topic->state == MIRROR_STOPPED) {
        step = "none: it takes writes here";
    } else if (topic->state == MIRROR_STOPPING) {
        step = "wait for its leaders and in-sync replicas; chronikctl status names any that are "
               "missing";
    } else if (topic->state == MIRROR_PAUSED) {
        enum advice advice = view->mirror->is_paused ? ADVICE_RESUME_MIRROR : ADVICE_RESUME_TOPIC;
        return advice_for(advice, &subject, 1, arena);
    } else if (progress->lag < 0 || progress->silent_ms > MIRROR_CLOSE_MS) {
        step = "wait for the source";
    } else if (progress->behind_ms > MIRROR_CLOSE_MS) {
        step = "wait until it has caught up";
    } else {
        return advice_for(ADVICE_PROMOTE, &subject, 1, arena);
    }
    return (struct remedy){ .text = text_of(step) };
}

static const char *mirror_topic_state(const struct describe_mirrors_response_topic *topic,
                                      const struct mirror_progress *progress, enum problem problem)
{
    bool runs = topic->state == MIRROR_ACTIVE || topic->state == MIRROR_DRAINING;
    if (progress->fault != MIRROR_FAULT_NONE) {
        return "failed";
    }
    if (runs && progress->n_in[MIRROR_STAGE_WAITING] > 0) {
        return "waiting";
    }
    return problem == PROBLEM_MIRROR_STALE ? "stale" : mirror_state_word(topic->state);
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
        enum problem problem = advise_problem(view, topic, &progress, &next);
        struct remedy step = advise_step(view, topic, &progress, problem);
        buf_printf(&next, "%s%s", next.len > 0 ? "; " : "", step.text.data);
        output_text(output, topic->name);
        output_text(output, text_of(mirror_topic_state(topic, &progress, problem)));
        output_number(output, progress.lag);
        output_number(output, progress.behind_ms);
        output_number(output, progress.lag >= 0 ? progress.bytes_per_s : -1);
        output_text(output, topic->mirror);
        output_number(output, topic->n_partitions);
        output_number(output, progress.skipped);
        output_number(output, progress.late);
        output_text(output, text_part((char *)next.data, next.len));
        output_text(output,
                    problem != PROBLEM_NONE ? text_of(problem_info(problem)->id) : TEXT_NULL);
        output_text(output, step.commands);
        is_well &= progress.fault == MIRROR_FAULT_NONE && progress.late == 0 &&
                   !progress.is_rewound && !progress.is_stale && !progress.is_partial &&
                   !progress.is_blocked;
        if (progress.skipped > 0) {
            ctl_note(view->ctl, "%.*s: the source deleted %lld offsets before they were copied",
                     TEXT_ARG(topic->name), (long long)progress.skipped);
        }
    }
    buf_release(&next);
    return is_well;
}

/* Returns a copy of the topics' names and offsets that outlives mirror_poll(). */
static struct describe_mirrors_response mirror_keep_targets(const struct mirror_view *view)
{
    struct arena *arena = &view->ctl->shell.line;
    struct describe_mirrors_response kept = { .n_topics = (int32_t)view->n_topics };
    kept.topics = arena_zalloc_array(arena, view->n_topics + 1, sizeof *kept.topics);
    for (size_t i = 0; i < view->n_topics; i++) {
        const struct describe_mirrors_response_topic *topic = &view->topics[i];
        kept.topics[i].name = arena_text(arena, topic->name);
        kept.topics[i].n_partitions = topic->n_partitions;
        kept.topics[i].partitions = arena_dup(
            arena, topic->partitions, (size_t)topic->n_partitions * sizeof *topic->partitions);
    }
    return kept;
}

/* Returns the first partition that has not reached its target, or NULL. */
static const char *mirror_find_lagging(const struct mirror_view *view,
                                       const struct describe_mirrors_response *targets)
{
    for (size_t i = 0; i < view->n_topics; i++) {
        const struct describe_mirrors_response_topic *now = &view->topics[i];
        const struct describe_mirrors_response_topic *then =
            admin_mirrored_topic(targets, now->name);
        if (then == NULL || now->state >= MIRROR_STOPPING) {
            continue;
        }
        for (int32_t k = 0; k < min_i64(then->n_partitions, now->n_partitions); k++) {
            int64_t target = min_i64(then->partitions[k].source_end, now->partitions[k].source_end);
            if (now->partitions[k].high_watermark < target) {
                return arena_printf(&view->ctl->admin.arena, "%.*s-%d to reach offset %lld",
                                    TEXT_ARG(now->name), k, (long long)target)
                    .data;
            }
        }
    }
    return NULL;
}

/* Waits until each partition has what the source had at the beginning, or a topic fails. */
static bool mirror_await_copy(struct mirror_view *view)
{
    int64_t began_ms = view->asked_ms;
    struct describe_mirrors_response targets = { 0 };
    const char *awaited;
    do {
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
                ctl_fail(view->ctl, CTL_FAILED, "a topic is paused: %s",
                         ctl_offer(view->ctl, "`chronikctl mirror resume {value} {topics}`",
                                   .value = text_of(view->name), .topic = view->topics[i].name));
                return false;
            }
            if (state == MIRROR_ACTIVE || state == MIRROR_DRAINING) {
                is_known &= mirror_is_since(view, progress.silent_ms, began_ms);
            }
        }
        if (is_known && targets.topics == NULL) {
            targets = mirror_keep_targets(view);
        }
        awaited = is_known ? mirror_find_lagging(view, &targets) : "the source's end offsets";
    } while (awaited != NULL && mirror_poll(view, awaited));
    return awaited == NULL;
}

void mirror_note_omissions(const struct mirror_view *view)
{
    for (int32_t i = 0; i < view->mirror->n_omissions; i++) {
        ctl_note(view->ctl, "%s: %.*s", view->name, TEXT_ARG(view->mirror->omissions[i]));
    }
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
    if (view->selected.n == 0) {
        mirror_note_omissions(view);
    }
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
                 "a topic has failed, is stale, is not copied, or has late writes at the source");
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
