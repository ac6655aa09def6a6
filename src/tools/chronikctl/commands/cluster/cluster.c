/* chronikctl cluster: nodes, quorum, features, id. */
#include "tools/admin/cluster_view.h"
#include "cluster.h"
#include "tools/admin/requests.h"

#include <chronik/meta/features.h>

void cluster_view_put_nodes(struct ctl *ctl, const struct cluster_view *view)
{
    static const struct describe_health_request IDENTIFY = { .identifies = true };
    struct output *output = &ctl->output;
    struct client_call **calls =
        arena_zalloc_array(&ctl->admin.arena, view->n_nodes, sizeof *calls);
    for (size_t i = 0; i < view->n_nodes; i++) {
        if (view->nodes[i].level >= 0 && !admin_lacks(&ctl->admin, ACL_DESCRIBE)) {
            calls[i] =
                admin_begin(&ctl->admin, &wire_describe_health, 0, view->nodes[i].id, &IDENTIFY);
        }
    }
    for (size_t i = 0; i < view->n_nodes; i++) {
        const struct node_view *node = &view->nodes[i];
        const struct describe_health_response *health =
            calls[i] != NULL ? admin_try(&ctl->admin, calls[i]) : NULL;
        struct text address =
            arena_printf(&ctl->admin.arena, "%.*s:%d", TEXT_ARG(node->host), node->port);
        output_number(output, node->id);
        output_text(output, node->rack);
        output_text(output, node->host.data != NULL ? address : TEXT_NULL);
        output_text(output, cluster_view_word(output, cluster_view_state(node)));
        output_number(output, node->level);
        output_number(output, node->leads);
        output_number(output, node->holds);
        output_number(output, node->lacks);
        output_number(output, node->free);
        output_number(output, node->total);
        output_text(output,
                    health != NULL && health->release.len > 0 ? health->release : TEXT_NULL);
    }
}

void run_node_list(struct ctl *ctl)
{
    struct cluster_view view;
    if (!cluster_view_collect(&ctl->admin, &view)) {
        return;
    }
    size_t n = 0;
    for (size_t i = 0; i < view.n_nodes; i++) {
        view.nodes[n] = view.nodes[i];
        n += ctl_is_named(ctl, arena_printf(&ctl->admin.arena, "%d", view.nodes[i].id));
    }
    view.n_nodes = n;
    cluster_view_put_nodes(ctl, &view);
    if (n < ctl->args.n_names) {
        ctl_fail(ctl, CTL_FAILED, "there is no such node; see chronikctl node list");
    }
}

/* Explains a node's role, by the rules that the controller chooses voters with. */
static const char *cluster_vote_reason(const struct cluster_view *view, int32_t id)
{
    const struct node_view *node = cluster_view_node(view, id);
    bool votes = cluster_view_votes(view, id), is_excluded = text_is(node->vote, "never");
    bool leaves = is_excluded || text_starts_with(node->duty, "draining") || node->is_offline;
    if (view->level < LEVEL_OF_VOTERS) {
        return votes ? "an initial voter" : "joined later";
    }
    if (votes) {
        return leaves                             ? "no other node has taken its place yet"
               : text_is(node->vote, "preferred") ? "preferred"
                                                  : "chosen by the cluster";
    }
    return is_excluded                        ? "excluded"
           : node->is_only_broker             ? "process.roles=broker"
           : node->is_offline                 ? "offline"
           : leaves                           ? "it is drained"
           : text_is(node->vote, "preferred") ? "preferred, but others vote already"
                                              : "enough others vote";
}

static void cluster_put_replica(struct output *output, const struct cluster_view *view, int64_t end,
                                int64_t now_ms,
                                const struct describe_quorum_response_replica_state *replica)
{
    bool is_lost = cluster_view_is_lost(view, replica);
    bool is_removed = cluster_view_node(view, replica->replica_id)->is_removed;
    output_number(output, replica->replica_id);
    output_text(output, text_of(is_lost ? "voter" : cluster_view_role(view, replica->replica_id)));
    output_number(output, replica->log_end_offset < 0 ? -1 : end - replica->log_end_offset);
    output_number(output, replica->last_fetch_timestamp < 0
                              ? -1
                              : max_i64(0, now_ms - replica->last_fetch_timestamp));
    output_text(output, text_of(is_removed ? "it was removed: its vote is being replaced"
                                : is_lost  ? "its disk was lost: another one takes its place"
                                           : cluster_vote_reason(view, replica->replica_id)));
    output_number(output, replica->log_end_offset);
}

void run_cluster_quorum(struct ctl *ctl)
{
    struct cluster_view view;
    if (!cluster_view_collect(&ctl->admin, &view)) {
        return;
    }
    const struct describe_quorum_response_partition *quorum = view.quorum;
    if (!ctl_require_one(ctl, ACL_CLUSTER, TEXT_NULL, ACL_DESCRIBE, &wire_describe_quorum)) {
        return;
    }
    if (quorum == NULL) {
        ctl_fail(ctl, CTL_FAILED,
                 "the quorum is not known: there is no controller, or the brokers are older than "
                 "Apache Kafka 3.3");
        return;
    }
    int64_t end = 0, now_ms = loop_wall_ms(ctl->admin.loop);
    for (int32_t i = 0; i < quorum->n_current_voters; i++) {
        end = max_i64(end, quorum->current_voters[i].log_end_offset);
    }
    for (int32_t i = 0; i < quorum->n_current_voters; i++) {
        cluster_put_replica(&ctl->output, &view, end, now_ms, &quorum->current_voters[i]);
    }
    for (int32_t i = 0; i < quorum->n_observers; i++) {
        cluster_put_replica(&ctl->output, &view, end, now_ms, &quorum->observers[i]);
    }
}

void run_cluster_features(struct ctl *ctl)
{
    const struct api_versions_response *response =
        admin_finish(&ctl->admin, admin_begin_api_versions(&ctl->admin, CLIENT_ANY, true));
    for (int32_t i = 0; response != NULL && i < response->n_supported_features; i++) {
        const struct api_versions_response_supported_feature *known =
            &response->supported_features[i];
        int16_t level = admin_feature_level(response, known->name);
        output_text(&ctl->output, known->name);
        output_number(&ctl->output, level);
        output_number(&ctl->output, known->min_version);
        output_number(&ctl->output, known->max_version);
    }
}

void run_cluster_id(struct ctl *ctl)
{
    const struct metadata_response *response = admin_cluster_id(&ctl->admin);
    if (response != NULL) {
        output_text(&ctl->output, response->cluster_id);
    }
}

struct text cluster_view_word(const struct output *output, const char *word)
{
    return text_of(!output->json && strcmp(word, "resting") == 0 ? "cordoned" : word);
}
