/* chronikctl upgrade: the levels of chronik.version that the cluster could use, and the nodes that
 * prevent it. */
#include "tools/chronikctl/commands/storage/kept_space.h"
#include "tools/admin/cluster_view.h"
#include "tools/chronikctl/ctl.h"
#include "tools/admin/requests.h"
#include "tools/shell/units.h"

#include <chronik/meta/features.h>

/* Collects the nodes that do not support the level, and appends a sentence about them to `out`. */
static int32_t upgrade_blockers(const struct cluster_view *view, int16_t level, int32_t *ids,
                                struct buf *out)
{
    int32_t n = 0;
    for (size_t i = 0; i < view->n_nodes; i++) {
        const struct node_view *node = &view->nodes[i];
        if (node->level < level) {
            buf_printf(out, "%s", n > 0 ? "; " : "");
            bool is_there = !node->is_offline && node->error == 0;
            buf_printf(out, is_there ? "upgrade node %d first" : "node %d is offline", node->id);
            ids[n++] = node->id;
        }
    }
    return n;
}

static void upgrade_put_level(struct ctl *ctl, int16_t level, const char *state, const int32_t *ids,
                              int32_t n_ids)
{
    const char *adds = meta_level_adds(level);
    output_number(&ctl->output, level);
    output_text(&ctl->output, text_of(state));
    output_text(&ctl->output, adds != NULL ? text_of(adds) : TEXT_NULL);
    output_ids(&ctl->output, ids, n_ids);
}

static bool upgrade_raise(struct ctl *ctl, int16_t level)
{
    struct update_features_request_feature_update update = { .feature = text_of(LEVEL_FEATURE),
                                                             .max_version_level = level,
                                                             .upgrade_type = 1 };
    const struct update_features_response *response =
        admin_update_features(&ctl->admin, (struct feature_updates){ &update, 1 }, false);
    if (response != NULL && response->error != KAFKA_NONE) {
        ctl_refused(ctl, "feature", text_of(LEVEL_FEATURE), response->error,
                    response->error_message);
    }
    return response != NULL && response->error == KAFKA_NONE;
}

void run_upgrade(struct ctl *ctl)
{
    struct cluster_view view;
    if (!cluster_view_collect(&ctl->admin, &view)) {
        return;
    }
    int16_t highest = view.level, ready = view.level;
    int32_t *ids = arena_zalloc_array(&ctl->admin.arena, view.n_nodes, sizeof *ids);
    if (view.level < 0) {
        ctl_fail(ctl, CTL_FAILED,
                 "the brokers have no %s: upgrade their release first; for Apache Kafka there is "
                 "kafka-features.sh",
                 LEVEL_FEATURE);
        return;
    }
    for (size_t i = 0; i < view.n_nodes; i++) {
        highest = (int16_t)max_i64(highest, view.nodes[i].level);
    }
    for (int16_t level = (int16_t)(view.level + 1); level <= highest; level++) {
        struct buf blockers = { 0 };
        ready = upgrade_blockers(&view, level, ids, &blockers) == 0 ? level : ready;
        buf_release(&blockers);
    }
    bool adds_limit = view.level < LEVEL_OF_KEPT_LIMIT && highest >= LEVEL_OF_KEPT_LIMIT;
    int64_t excess = adds_limit ? kept_space_read(ctl, &view).excess_bytes : 0;
    if (excess > 0 && args_has(&ctl->args, FLAG_YES)) {
        ctl_note(ctl, "At level %d, the oldest %s of kept data give way.", LEVEL_OF_KEPT_LIMIT,
                 units_bytes(excess, &ctl->admin.arena));
    } else if (excess > 0) {
        ctl_note(ctl,
                 "At level %d, the oldest %s of kept data give way: see chronikctl kept list. To "
                 "prevent that, first run: %s",
                 LEVEL_OF_KEPT_LIMIT, units_bytes(excess, &ctl->admin.arena),
                 ctl_offer(ctl, "`chronikctl config alter chronik.kept.disk.limit=100 --yes`",
                           .node = -1));
    }
    bool raises = args_has(&ctl->args, FLAG_YES) && ready > view.level;
    if (raises && !upgrade_raise(ctl, ready)) {
        return;
    }
    view.level = raises ? ready : view.level;
    upgrade_put_level(ctl, view.level, "in use", NULL, 0);
    for (int16_t level = (int16_t)(view.level + 1); level <= highest; level++) {
        struct buf state = { 0 };
        int32_t n = upgrade_blockers(&view, level, ids, &state);
        buf_put_u8(&state, '\0');
        upgrade_put_level(ctl, level, n > 0 ? (char *)state.data : "ready", ids, n);
        buf_release(&state);
    }
    if (args_has(&ctl->args, FLAG_YES) && highest > view.level) {
        ctl_fail(ctl, CTL_FAILED, "level %d was not raised to %d: some nodes do not support it",
                 view.level, highest);
    } else if (ready > view.level) {
        ctl_note(ctl, "Raise it with %s. No node can go back to an older release afterwards.",
                 ctl_offer(ctl, "`chronikctl upgrade --yes`", .node = -1));
    }
}
