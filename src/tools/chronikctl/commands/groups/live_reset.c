/* Asks the coordinator for a live reset, and explains the consequences. */
#include "live_reset.h"

#include "tools/shell/units.h"

#include <errno.h>
#include <inttypes.h>

static const struct reset_offsets_response *
live_reset_send(struct ctl *ctl, const struct group *group, struct reset_offsets_request request)
{
    struct admin *admin = &ctl->admin;
    request.group_id = group->id;
    for (int32_t i = 0; i < request.n_offsets; i++) { /* only as the plan shows it */
        struct reset_offsets_request_offset *to = &request.offsets[i];
        const struct group_commit *from = group_committed(group, to->topic, to->partition);
        to->may_rewind = from != NULL && to->offset < from->offset;
    }
    struct client_call *call = admin_begin_about(admin, &wire_reset_offsets, 0, group->node,
                                                 client_group(group->id), &request);
    admin_wait(admin);
    bool is_offered = call->error != -EPROTONOSUPPORT;
    const struct reset_offsets_response *response = is_offered ? admin_finish(admin, call) : NULL;
    if (!is_offered || (response != NULL && (response->error == KAFKA_POLICY_VIOLATION ||
                                             response->error == KAFKA_UNSUPPORTED_VERSION))) {
        struct text why = is_offered ? response->error_message
                                     : text_of("its coordinator does not offer a live reset");
        ctl_refused(ctl, "group", group->id,
                    (int16_t)(is_offered ? response->error : KAFKA_UNSUPPORTED_VERSION),
                    arena_printf(&admin->arena,
                                 "--live is refused, because %.*s. Stop the consumers, and repeat "
                                 "the command without --live",
                                 TEXT_ARG(why)));
    } else if (response != NULL && response->error != KAFKA_NONE) {
        ctl_refused(ctl, "group", group->id, response->error, response->error_message);
    }
    return response != NULL && response->error == KAFKA_NONE ? response : NULL;
}

static bool live_reset_covers(const struct reset_offsets_request *request, struct text topic,
                              int32_t partition)
{
    for (int32_t i = 0; i < request->n_offsets; i++) {
        if (request->offsets[i].partition == partition &&
            text_equal(request->offsets[i].topic, topic)) {
            return true;
        }
    }
    return false;
}

/* A removed member cannot commit any more, so such a partition loses its only position. */
static void live_reset_warn_of_uncommitted(struct ctl *ctl, const struct group *group,
                                           const struct reset_offsets_request *request)
{
    struct text first = TEXT_NULL;
    size_t n = 0;
    for (int32_t m = 0; m < group->n_members; m++) {
        const struct group_assignment *assignment = &group->members[m].now;
        for (int32_t t = 0; t < assignment->n_topics; t++) {
            const struct member_assignment_topic *topic = &assignment->topics[t];
            for (int32_t i = 0; i < topic->n_partitions; i++) {
                if (group_committed(group, topic->name, topic->partitions[i]) == NULL &&
                    !live_reset_covers(request, topic->name, topic->partitions[i]) && n++ == 0) {
                    first = arena_printf(&ctl->admin.arena, "%.*s-%d", TEXT_ARG(topic->name),
                                         topic->partitions[i]);
                }
            }
        }
    }
    if (n > 0) {
        ctl_note(ctl,
                 "warning: other partitions without a committed offset (%zu, such as %.*s) begin "
                 "again at auto.offset.reset. With latest, their unprocessed records are skipped.",
                 n, TEXT_ARG(first));
    }
}

/* The skip that group describe offers becomes a rewind once the group has passed the record. */
static void live_reset_warn_of_rewind(struct ctl *ctl, const struct group *group,
                                      const struct reset_offsets_request *request)
{
    for (int32_t i = 0; i < request->n_offsets; i++) {
        const struct reset_offsets_request_offset *to = &request->offsets[i];
        if (to->may_rewind) {
            ctl_note(ctl,
                     "warning: committed records are processed again. For example, %.*s-%d moves "
                     "backwards from %" PRId64 " to %" PRId64 ".",
                     TEXT_ARG(to->topic), to->partition,
                     group_committed(group, to->topic, to->partition)->offset, to->offset);
            return;
        }
    }
}

bool live_reset_plan(struct ctl *ctl, const struct group *group,
                     struct reset_offsets_request request)
{
    request.validate_only = true;
    const struct reset_offsets_response *response = live_reset_send(ctl, group, request);
    if (response != NULL) {
        ctl_note(ctl,
                 "The members (%d) are removed, and rejoin by themselves. All other partitions "
                 "resume at their committed offsets, so they repeat at most what was uncommitted. "
                 "For up to %s, commits that would undo the reset are refused. An application "
                 "that ends at a refused commit needs a restart, and an application that keeps "
                 "its own offsets may rebalance for that time.",
                 response->member_count, units_time(response->guard_ms, &ctl->admin.arena));
        live_reset_warn_of_uncommitted(ctl, group, &request);
        live_reset_warn_of_rewind(ctl, group, &request);
    }
    return response != NULL;
}

bool live_reset_run(struct ctl *ctl, const struct group *group,
                    struct reset_offsets_request request)
{
    const struct reset_offsets_response *response = live_reset_send(ctl, group, request);
    bool had_all = true;
    for (int32_t i = 0; response != NULL && i < response->n_previous; i++) {
        had_all &= response->previous[i] >= 0;
    }
    if (response != NULL && response->kept_ms > 0) {
        struct text id = arena_printf(&ctl->admin.arena, "offsets:%" PRId64 ":%.*s",
                                      response->kept_ms, TEXT_ARG(group->id));
        ctl_note(ctl, "To undo this, %s",
                 ctl_offer(ctl,
                           had_all
                               ? "run: `chronikctl kept restore {topics} --live`"
                               : "stop the consumers, and run: `chronikctl kept restore {topics}`",
                           .topic = id));
    } else if (response != NULL) {
        ctl_note(ctl, "No former offsets were kept. To go back, repeat the command with an earlier "
                      "position.");
    }
    return response != NULL;
}
