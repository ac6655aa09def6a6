/* The planned cut-over of some topics:
 *
 *   1. They drain: producers here get a retriable error.
 *   2. With --fence the source refuses producers.
 *   3. The source has no open transaction, its ends stand still, and all its records are committed
 *      here.
 *   4. The topics stop together, so that no transaction among them is cut, and take writes.
 *   5. The groups' offsets are copied once more.
 *
 * Each step can be repeated, so an interrupted command is run again. */
#include "mirror.h"

#include "tools/admin/offsets.h"

enum { PROMOTE_QUIET_MS = 2000 };

struct promotion {
    struct mirror_view view;
    struct mirror_source *source; /* NULL: no fence */
    struct fence fence;
    int64_t ends, ends_ms; /* the sum of the source's ends, and since when it is known */
};

struct text promote_doubt(const struct describe_mirrors_response_mirror *mirror,
                          const struct describe_mirrors_response_topic *topic)
{
    struct text doubt = TEXT_NULL;
    for (int32_t i = 0; i < mirror->n_notes; i++) {
        if (text_equal(mirror->notes[i].topic, topic->name)) {
            doubt = mirror->notes[i].text;
        }
    }
    struct mirror_progress progress = admin_mirror_progress(topic);
    if (progress.is_partial) {
        return text_of("it " MIRROR_PARTIAL_TEXT ", and needs chronikctl mirror recopy");
    }
    return progress.is_stale ? text_of("it is stale, and " MIRROR_STALE_TEXT) : doubt;
}

/* Returns false after reporting what no waiting would mend. */
static bool promote_check(const struct mirror_view *view)
{
    struct ctl *ctl = view->ctl;
    bool is_forced = args_has(&ctl->args, FLAG_FORCE);
    mirror_check_running(view);
    for (size_t i = 0; i < view->n_topics; i++) {
        const struct describe_mirrors_response_topic *topic = &view->topics[i];
        struct mirror_progress progress = admin_mirror_progress(topic);
        struct text doubt = promote_doubt(view->mirror, topic);
        if (progress.fault != MIRROR_FAULT_NONE) {
            mirror_fail_topic(view, topic, progress.fault);
        } else if (doubt.len > 0 && !is_forced && topic->state < MIRROR_STOPPING) {
            ctl_fail(ctl, CTL_FAILED, "%.*s: %.*s; --force promotes it all the same",
                     TEXT_ARG(topic->name), TEXT_ARG(doubt));
        }
    }
    return ctl->shell.code == CTL_OK;
}

/* Returns what the topic waits for, or NULL. A source end below ours is that of a new leader, whose
 * high watermark may still rise beyond it. */
static const char *promote_topic_awaits(const struct promotion *p,
                                        const struct describe_mirrors_response_topic *topic)
{
    struct mirror_progress progress = admin_mirror_progress(topic);
    if (progress.n_in[MIRROR_STAGE_WAITING] > 0) {
        return "the source to stop mirroring it";
    }
    if (progress.lag < 0) {
        return "contact with the source; if that is gone: chronikctl mirror failover";
    }
    if (p->view.answered_ms - p->ends_ms < PROMOTE_QUIET_MS) {
        return p->source != NULL ? "the source's producers to stop; super users pass the fence"
                                 : "the source's producers to stop";
    }
    if (progress.has_open_transaction) {
        return "an open transaction at the source to end";
    }
    for (int32_t i = 0; i < topic->n_partitions; i++) {
        if (topic->partitions[i].high_watermark != topic->partitions[i].source_end) {
            return "the copy to catch up";
        }
    }
    if (!mirror_is_since(&p->view, progress.silent_ms, p->ends_ms + PROMOTE_QUIET_MS)) {
        return "the source to confirm its ends";
    }
    return NULL;
}

/* The source shows new partitions at once, and Kafka also records that its followers lack, which
 * producers with acks=1 take for written. Returns true if it has neither. */
static bool promote_source_agrees(const struct promotion *p)
{
    struct admin *admin = &p->source->admin;
    struct topics topics;
    admin_reset(admin);
    p->source->is_quiet = true;
    bool agrees = topics_read(admin, p->view.selected, &topics);
    int64_t **ends = agrees ? offsets_at(admin, &topics, OFFSETS_LOG_END, false) : NULL;
    p->source->is_quiet = false;
    for (size_t i = 0; agrees && i < p->view.n_topics; i++) {
        const struct describe_mirrors_response_topic *ours = &p->view.topics[i];
        const struct topic *theirs = topics_find(&topics, ours->name);
        if (ours->state >= MIRROR_STOPPING) {
            continue;
        }
        agrees = theirs != NULL && theirs->metadata->n_partitions == ours->n_partitions;
        for (int32_t k = 0; agrees && k < ours->n_partitions; k++) {
            agrees = ends[theirs - topics.items][k] == ours->partitions[k].high_watermark;
        }
    }
    return agrees;
}

/* Step 3. Returns what is still awaited, or NULL. */
static const char *promote_awaits(struct promotion *p)
{
    const struct mirror_view *view = &p->view;
    int64_t ends = 0;
    bool has_running = false;
    for (size_t i = 0; i < view->n_topics; i++) {
        const struct describe_mirrors_response_topic *topic = &view->topics[i];
        for (int32_t k = 0; k < topic->n_partitions && topic->state < MIRROR_STOPPING; k++) {
            ends += topic->partitions[k].source_end;
            has_running = true;
        }
    }
    if (ends != p->ends) {
        p->ends = ends;
        p->ends_ms = view->answered_ms;
    }
    for (size_t i = 0; i < view->n_topics; i++) {
        const struct describe_mirrors_response_topic *topic = &view->topics[i];
        const char *awaited =
            topic->state < MIRROR_STOPPING ? promote_topic_awaits(p, topic) : NULL;
        if (awaited != NULL) {
            return arena_printf(&view->ctl->admin.arena, "%s (%.*s)", awaited,
                                TEXT_ARG(topic->name))
                .data;
        }
    }
    if (has_running && p->source != NULL && !promote_source_agrees(p)) {
        return "new partitions or unreplicated records of the source";
    }
    if (has_running && p->source == NULL &&
        !mirror_is_since(view, view->mirror->discovered_ms, p->ends_ms)) {
        return "the controller to look for new partitions";
    }
    return NULL;
}

/* Steps 2 to 4. */
static bool promote_drained(struct promotion *p)
{
    const char *awaited = "the source";
    if (p->source != NULL && !fence_add(p->source, &p->fence)) {
        return false;
    }
    if (p->source != NULL) {
        ctl_note(p->view.ctl, "the fence is in place; it does not stop super users, or the IAM "
                              "identities of Amazon MSK");
    }
    while (awaited != NULL) {
        if (!mirror_poll(&p->view, awaited) || !promote_check(&p->view)) {
            return false;
        }
        awaited = promote_awaits(p);
    }
    return mirror_order(&p->view, MIRROR_PROMOTE);
}

/* With --all the result covers the whole source, which may have more topics by now. */
static void promote_put_result(struct mirror_view *view)
{
    struct ctl *ctl = view->ctl;
    if (args_has(&ctl->args, FLAG_ALL)) {
        view->selected.n = 0;
        if (!mirror_read(view)) {
            return;
        }
    }
    ctl->shell.has_printed |= view->n_topics == 0; /* the last note stands for the table */
    bool is_complete = mirror_put_topics(view);
    is_complete &= mirror_note_findings(view);
    for (size_t i = 0; i < view->n_topics; i++) {
        is_complete &= view->topics[i].state >= MIRROR_STOPPING;
    }
    mirror_note_groups(view);
    if (!is_complete) {
        ctl_fail(ctl, CTL_CHECK_FAILED, "the source has records or topics that are not taken over");
    }
}

static void promote_topics(struct promotion *p)
{
    struct mirror_view *view = &p->view;
    struct ctl *ctl = view->ctl;
    mirror_note_omissions(view);
    if (!promote_check(view)) {
        if (view->n_topics > 1 && !view->mirror->is_paused) {
            ctl_note(ctl, "no topic was promoted: to promote the other topics now, name them");
        }
        return;
    }
    const struct describe_mirrors_response selected = { .topics = view->topics,
                                                        .n_topics = (int32_t)view->n_topics };
    mirror_warn_of_split_groups(ctl, view->mirror, &selected, "here");
    if (!mirror_order(view, MIRROR_DRAIN)) {
        return;
    }
    if (!promote_drained(p)) {
        ctl_note(ctl, "the promotion is unfinished: repeat the command, or add --undo");
        return;
    }
    int64_t stopped_ms = view->answered_ms;
    if (!mirror_await_stop(view)) {
        return;
    }
    ctl_note(ctl,
             "the topics take writes here: restart their producers with this cluster's address");
    while (view->n_topics > 0 && !mirror_is_since(view, view->mirror->groups_ms, stopped_ms)) {
        if (view->asked_ms - stopped_ms > MIRROR_LOOK_MS) {
            ctl_note(ctl, "before a group moves: chronikctl mirror groups %s GROUP --wait",
                     view->name);
            break;
        }
        if (!mirror_poll(view, "the groups' offsets")) {
            return;
        }
    }
    promote_put_result(view);
}

/* Returns what the way back to the source involves for a promoted topic. */
static const char *promote_way_back(const struct describe_mirrors_response_topic *topic)
{
    for (int32_t i = 0; i < topic->n_partitions; i++) {
        const struct describe_mirrors_response_partition *p = &topic->partitions[i];
        if (p->log_end < 0 || p->log_end != mirror_common_end(p->mirrored_end, p->fork)) {
            return "It may have records that only this cluster has, which you must copy back first";
        }
    }
    return "Nothing has been written to it here";
}

/* A topic that has stopped cannot resume, and its fence stays. */
static void promote_undo(struct promotion *p)
{
    struct ctl *ctl = p->view.ctl;
    for (size_t i = 0; i < p->view.n_topics; i++) {
        const struct describe_mirrors_response_topic *topic = &p->view.topics[i];
        if (topic->state >= MIRROR_STOPPING) {
            ctl_fail(ctl, CTL_FAILED,
                     "%.*s is promoted already. %s. To return to the source, stop the clients, "
                     "move the groups' offsets back, and remove the fence: see \"Going back to "
                     "Kafka\" in the manual",
                     TEXT_ARG(topic->name), promote_way_back(topic));
        }
    }
    if (ctl->shell.code == CTL_OK && mirror_order(&p->view, MIRROR_RESUME) &&
        (p->source == NULL || fence_remove(p->source, &p->fence)) &&
        mirror_poll(&p->view, "the topics")) {
        mirror_put_topics(&p->view);
        if (p->source == NULL) {
            ctl_note(p->view.ctl, "a fence at the source stays, unless you add --fence");
        }
    }
}

/* Returns false if the login of --fence cannot do its part. */
static bool promote_plan_fence(struct promotion *p)
{
    struct ctl *ctl = p->view.ctl;
    struct topics topics;
    p->source = mirror_source_open(ctl, args_value(&ctl->args, FLAG_FENCE), p->view.mirror);
    if (p->source == NULL || !fence_plan(p->source, p->view.selected, &p->fence)) {
        return false;
    }
    return args_has(&ctl->args, FLAG_UNDO) ||
           (topics_read(&p->source->admin, p->view.selected, &topics) && ctl->shell.code == CTL_OK);
}

void run_mirror_promote(struct ctl *ctl)
{
    struct promotion p = { .ends = INT64_MIN };
    if (mirror_open_named(ctl, &p.view) &&
        (!args_has(&ctl->args, FLAG_FENCE) || promote_plan_fence(&p))) {
        if (args_has(&ctl->args, FLAG_UNDO)) {
            promote_undo(&p);
        } else {
            promote_topics(&p);
        }
    }
    mirror_source_close(p.source);
}
