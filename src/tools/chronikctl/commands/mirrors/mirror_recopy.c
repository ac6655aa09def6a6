/* chronikctl mirror recopy: deletes mirrored topics, so that discovery creates them again.
 *
 * A topic may be the only current copy. So it is deleted only after a round of discovery that began
 * after the command, and found nothing that keeps the source from replacing the topic. */
#include "mirror.h"

/* Returns the time by which a further round of discovery has ended, if the source responds. */
static int64_t recopy_deadline_ms(const struct mirror_view *view)
{
    int64_t refresh_ms = 0;
    text_to_i64(admin_mirror_setting(view->mirror, MIRROR_REFRESH_MS), &refresh_ms);
    return view->answered_ms + polling_limit_ms(&view->ctl->admin, 2 * refresh_ms + MIRROR_LOOK_MS);
}

/* Returns false, after reporting it, unless the source proves that it can replace the topics. */
static bool recopy_check_source(struct mirror_view *view)
{
    struct ctl *ctl = view->ctl;
    int64_t began_ms = view->answered_ms, until_ms = recopy_deadline_ms(view);
    while (!mirror_is_since(view, view->mirror->discovered_ms, began_ms)) {
        struct text problem = view->mirror->problem;
        if (problem.len > 0 || view->asked_ms > until_ms) {
            ctl_fail(ctl, CTL_FAILED,
                     "nothing was deleted, because a node cannot use the source: %.*s",
                     TEXT_ARG(problem.len > 0 ? problem : text_of("it does not respond")));
            return false;
        }
        if (!mirror_poll(view, "the source to list its topics")) {
            return false;
        }
    }
    for (size_t i = 0; i < view->n_topics; i++) {
        const struct describe_mirrors_response_topic *topic = &view->topics[i];
        if (topic->obstacle.len > 0) {
            ctl_fail(ctl, CTL_FAILED,
                     "nothing was deleted, because the mirror would not copy %.*s again: %.*s",
                     TEXT_ARG(topic->name), TEXT_ARG(topic->obstacle));
        }
    }
    return ctl->shell.code == CTL_OK;
}

/* Returns true if all topics of the request exist with new ids. */
static bool recopy_has_begun(const struct mirror_view *view,
                             const struct alter_mirrors_request *request)
{
    bool has_begun = view->n_topics == (size_t)request->n_topics;
    for (size_t i = 0; has_begun && i < view->n_topics; i++) {
        has_begun = !uuid_equal(&view->topics[i].id, &request->topics[i].source_topic_id);
    }
    return has_begun;
}

/* Until the topics exist, a failover would leave them out without a warning. */
static void recopy_await_topics(struct mirror_view *view,
                                const struct alter_mirrors_request *request)
{
    int64_t until_ms = recopy_deadline_ms(view);
    while (mirror_poll(view, "the mirror to create the topics") &&
           !recopy_has_begun(view, request)) {
        if (view->asked_ms > until_ms) {
            ctl_fail(
                view->ctl, CTL_FAILED,
                "the mirror has not created all topics again: see chronikctl mirror status. If "
                "the source is lost, bring them back with chronikctl kept restore");
            return;
        }
    }
}

void run_mirror_recopy(struct ctl *ctl)
{
    struct mirror_view view;
    if (!mirror_open(ctl, mirror_operands(ctl), &view) || !mirror_check_running(&view)) {
        return;
    }
    struct alter_mirrors_request request = {
        .mirror = text_of(view.name),
        .action = MIRROR_RECOPY,
        .validate_only = true,
        .topics = arena_zalloc_array(&ctl->shell.line, view.n_topics, sizeof *request.topics),
        .n_topics = (int32_t)view.n_topics,
    };
    for (size_t i = 0; i < view.n_topics; i++) {
        request.topics[i].name = text_of(view.selected.items[i]);
        request.topics[i].source_topic_id = view.topics[i].id;
    }
    if (admin_alter_mirror(&ctl->admin, &request) == NULL || !recopy_check_source(&view)) {
        return;
    }
    for (size_t i = 0; i < view.n_topics; i++) {
        output_text(&ctl->output, view.topics[i].name);
        output_number(&ctl->output, view.topics[i].n_partitions);
    }
    ctl_note(ctl, "records that the source lacks are lost when the grace period ends");
    if (!ctl_confirm(ctl, "delete these topics here, and copy them again from the source")) {
        return;
    }
    /* The question may have been open for a long time. */
    if (!ctl_is_confirmed(ctl) && !(mirror_read(&view) && recopy_check_source(&view))) {
        return;
    }
    request.validate_only = false;
    if (admin_alter_mirror(&ctl->admin, &request) != NULL) {
        ctl_note(ctl, "the deleted topics are kept for the grace period, and until the new copies "
                      "have caught up: see chronikctl kept list. "
                      "Settings that the mirror does not copy, such as tiered storage, must be set "
                      "again");
        recopy_await_topics(&view, &request);
    }
}
