/* chronikctl cordon, drain, uncordon, node delete and voter. All but node delete set the node's
 * chronik.duty or chronik.voter with IncrementalAlterConfigs. The controller acts on the setting,
 * and refuses a change that could never complete. */
#include "tools/chronikctl/commands/storage/kept_space.h"
#include "tools/admin/cluster_view.h"
#include "cluster.h"
#include "tools/admin/requests.h"

#include <chronik/meta/config.h>

enum { DUTY_POLL_MS = 500 };

/* Returns the nodes of the command line, or NULL if one does not exist. */
static const struct node_view **duty_nodes(struct ctl *ctl, const struct cluster_view *view)
{
    const struct args *args = &ctl->args;
    const struct node_view **nodes =
        arena_zalloc_array(&ctl->admin.arena, args->n_names, sizeof *nodes);
    for (size_t i = 0; i < args->n_names; i++) {
        int64_t id = -1;
        text_to_i64(text_of(args->names[i]), &id);
        nodes[i] = cluster_view_node(view, (int32_t)id);
        if (nodes[i] == NULL) {
            ctl_fail(ctl, CTL_FAILED, "%s: there is no such node; see chronikctl node list",
                     args->names[i]);
            return NULL;
        }
    }
    return nodes;
}

/* Asks the node itself, as for any setting of one. Returns false if it was refused (reported). */
static bool duty_set(struct ctl *ctl, const struct node_view *node, enum broker_setting setting,
                     const char *value)
{
    struct text name = arena_printf(&ctl->admin.arena, "%d", node->id);
    struct incremental_alter_configs_request_config config = {
        .name = text_of(config_broker_setting(setting)->name),
        .value = text_of(value),
    };
    const struct admin_resources of = admin_resource(&ctl->admin, RESOURCE_BROKER, name);
    if (node->is_offline) {
        ctl_fail(ctl, CTL_FAILED,
                 "node %d is offline: start it, or, if it is lost for good, remove it: %s",
                 node->id, ctl_offer(ctl, "`chronikctl node delete {node}`", .node = node->id));
        return false;
    }
    const struct incremental_alter_configs_response *response =
        admin_alter_configs(&ctl->admin, of, &config, 1, args_has(&ctl->args, FLAG_PLAN));
    if (response != NULL && response->n_responses == 1 &&
        response->responses->error != KAFKA_NONE) {
        ctl_refused(ctl, "node", name, response->responses->error,
                    response->responses->error_message);
    }
    return response != NULL && ctl->shell.code == CTL_OK;
}

/* Names the hidden records that the successors of the nodes' replicas have to copy. */
static void duty_note_hidden(struct ctl *ctl, const struct cluster_view *view,
                             const struct node_view **nodes)
{
    kept_space_read(ctl, view);
    for (size_t i = 0; nodes != NULL && i < ctl->args.n_names; i++) {
        const char *hidden = kept_space_of_replicas(ctl, &view->topics, nodes[i]->id);
        if (hidden != NULL) {
            ctl_note(ctl, "node %d: %s", nodes[i]->id, hidden);
        }
    }
}

/* ---- what is asked of nodes -------------------------------------------------------------------*/

struct duty_change {
    enum broker_setting setting;
    const char *value;
    void (*put)(struct ctl *ctl, const struct cluster_view *view, const struct node_view *node,
                const char *value);                                 /* its row */
    int64_t (*left)(const struct cluster_view *view, int32_t node); /* until it is fulfilled */
    const char *form;      /* format for the amount that is left */
    const char *elsewhere; /* in clusters of Apache Kafka */
};

/* Looks every half second until nothing is left of any of the nodes. */
static void duty_await(struct ctl *ctl, const struct duty_change *change)
{
    int64_t said = -1;
    ctl_flush(ctl);
    while (said != 0) {
        struct cluster_view view;
        int64_t left = 0;
        ctl_reset(ctl);
        if (!cluster_view_collect(&ctl->admin, &view)) {
            return;
        }
        for (size_t i = 0; i < ctl->args.n_names; i++) {
            int64_t id = 0;
            text_to_i64(text_of(ctl->args.names[i]), &id);
            left += change->left(&view, (int32_t)id);
        }
        if (left != said) {
            ctl_note(ctl, change->form, (long long)left);
            said = left;
        }
        if (left > 0) {
            admin_sleep(&ctl->admin, DUTY_POLL_MS);
        }
    }
}

static void duty_ask(struct ctl *ctl, const struct duty_change *change)
{
    struct cluster_view view;
    if (!cluster_view_collect(&ctl->admin, &view)) {
        return;
    }
    if (view.level < 0) {
        ctl_fail(ctl, CTL_FAILED, "%s", change->elsewhere);
        return;
    }
    const struct node_view **nodes = duty_nodes(ctl, &view);
    for (size_t i = 0; nodes != NULL && i < ctl->args.n_names; i++) {
        if (duty_set(ctl, nodes[i], change->setting, change->value)) {
            change->put(ctl, &view, nodes[i], change->value);
        }
    }
    if (text_starts_with(text_of(change->value), "draining")) {
        duty_note_hidden(ctl, &view, nodes);
    }
    bool waits = args_has(&ctl->args, FLAG_WAIT) && !args_has(&ctl->args, FLAG_PLAN);
    if (waits && nodes != NULL && ctl->shell.code == CTL_OK) {
        duty_await(ctl, change);
    }
}

/* ---- duties -----------------------------------------------------------------------------------*/

static void duty_put(struct ctl *ctl, const struct cluster_view *view, const struct node_view *node,
                     const char *duty)
{
    (void)view;
    output_number(&ctl->output, node->id);
    output_text(&ctl->output, cluster_view_word(&ctl->output, duty));
    output_number(&ctl->output, node->leads);
    output_number(&ctl->output, node->holds);
}

/* Replicas, or partitions that another node in sync could lead. */
static int64_t duty_left(const struct cluster_view *view, int32_t id, bool drains)
{
    int64_t n = 0;
    for (size_t i = 0; i < view->topics.n; i++) {
        const struct metadata_response_topic *response = view->topics.items[i].metadata;
        for (int32_t k = 0; k < response->n_partitions; k++) {
            const struct metadata_response_partition *p = &response->partitions[k];
            n += drains ? ids_have(p->replica_nodes, p->n_replica_nodes, id)
                        : p->leader_id == id && p->n_isr_nodes > 1;
        }
    }
    return n;
}

static int64_t duty_replicas_left(const struct cluster_view *view, int32_t node)
{
    return duty_left(view, node, true);
}

static int64_t duty_leaderships_left(const struct cluster_view *view, int32_t node)
{
    return duty_left(view, node, false);
}

static void duty_assign(struct ctl *ctl, const char *duty, bool drains)
{
    duty_ask(ctl, &(struct duty_change){
                      .setting = SETTING_CHRONIK_DUTY,
                      .value = duty,
                      .put = duty_put,
                      .left = drains ? duty_replicas_left : duty_leaderships_left,
                      .form = drains ? "replicas left: %lld" : "leaderships left: %lld",
                      .elsewhere = "only nodes of chronikd can be cordoned or drained",
                  });
}

void run_drain(struct ctl *ctl)
{
    duty_assign(ctl, args_has(&ctl->args, FLAG_ANY_RACK) ? "draining-any-rack" : "draining", true);
}

void run_cordon(struct ctl *ctl)
{
    duty_assign(ctl, "resting", false);
}

void run_uncordon(struct ctl *ctl)
{
    duty_assign(ctl, "active", false);
}

/* ---- votes ------------------------------------------------------------------------------------*/

static void voter_put(struct ctl *ctl, const struct cluster_view *view,
                      const struct node_view *node, const char *change)
{
    output_number(&ctl->output, node->id);
    output_text(&ctl->output, text_of(change));
    output_text(&ctl->output, text_of(cluster_view_role(view, node->id)));
}

static int64_t voter_left(const struct cluster_view *view, int32_t node)
{
    return cluster_view_votes(view, node);
}

static int64_t voter_missing(const struct cluster_view *view, int32_t node)
{
    return !cluster_view_votes(view, node);
}

static void voter_change(struct ctl *ctl, const char *change, bool votes)
{
    duty_ask(ctl,
             &(struct duty_change){
                 .setting = SETTING_CHRONIK_VOTER,
                 .value = change,
                 .put = voter_put,
                 .left = votes ? voter_missing : voter_left,
                 .form = votes ? "nodes that do not vote yet: %lld" : "nodes that still vote: %lld",
                 .elsewhere = "this is a cluster of Apache Kafka: see "
                              "kafka-metadata-quorum.sh add-controller",
             });
}

void run_voter_prefer(struct ctl *ctl)
{
    voter_change(ctl, "preferred", true);
}

void run_voter_exclude(struct ctl *ctl)
{
    voter_change(ctl, "never", false);
}

void run_voter_reset(struct ctl *ctl)
{
    voter_change(ctl, "auto", false);
}

/* ---- remove -----------------------------------------------------------------------------------*/

void run_node_delete(struct ctl *ctl)
{
    struct cluster_view view;
    if (!cluster_view_collect(&ctl->admin, &view)) {
        return;
    }
    const struct node_view **nodes = duty_nodes(ctl, &view);
    for (size_t i = 0; nodes != NULL && i < ctl->args.n_names; i++) {
        duty_put(ctl, &view, nodes[i], cluster_view_state(nodes[i]));
    }
    duty_note_hidden(ctl, &view, nodes);
    if (nodes == NULL || !ctl_confirm(ctl, "remove these nodes for good")) {
        return;
    }
    for (size_t i = 0; i < ctl->args.n_names; i++) {
        const struct unregister_broker_response *response =
            admin_unregister_broker(&ctl->admin, nodes[i]->id);
        if (response != NULL && response->error != KAFKA_NONE) {
            ctl_refused(ctl, "node", text_of(ctl->args.names[i]), response->error,
                        response->error_message);
        }
    }
}
