/* Collects the view in three rounds: metadata, cluster-wide state, then each node's own state. What
 * Apache Kafka's brokers do not report stays unknown. */
#include "cluster_view.h"
#include "requests.h"

#include <chronik/meta/acl.h>
#include <chronik/meta/config.h>
#include <chronik/meta/features.h>
#include <errno.h>

enum { DISK_LIMIT = 85 }; /* %, of brokers that have no such setting */

/* ---- nodes ------------------------------------------------------------------------------------*/

static struct node_view *cluster_view_find(const struct cluster_view *view, int32_t id)
{
    for (size_t i = 0; i < view->n_nodes; i++) {
        if (view->nodes[i].id == id) {
            return &view->nodes[i];
        }
    }
    return NULL;
}

const struct node_view *cluster_view_node(const struct cluster_view *view, int32_t id)
{
    return cluster_view_find(view, id);
}

void cluster_view_put_node(const struct node_view *node, struct buf *out)
{
    buf_printf(out, "%d", node->id);
    if (node->host.data != NULL) {
        buf_printf(out, " (%.*s:%d)", TEXT_ARG(node->host), node->port);
    }
}

/* The node; offline until a broker's response shows that it is not. */
static struct node_view *cluster_view_add(struct admin *admin, struct cluster_view *view,
                                          int32_t id)
{
    struct node_view *node = cluster_view_find(view, id);
    if (node != NULL) {
        return node;
    }
    struct node_view *nodes = admin_items(admin, view->n_nodes + 1, node_view);
    size_t at = 0;
    while (at < view->n_nodes && view->nodes[at].id < id) {
        at++;
    }
    if (view->n_nodes > 0) {
        memcpy(nodes, view->nodes, at * sizeof *nodes);
        memcpy(nodes + at + 1, view->nodes + at, (view->n_nodes - at) * sizeof *nodes);
    }
    struct text host;
    uint16_t port;
    const char *pages = config_broker_setting(SETTING_CHRONIK_ADMIN_LISTENER)->value;
    check(text_to_host_port(text_of(pages), &host, &port));
    nodes[at] = (struct node_view){ .id = id,
                                    .admin_port = port,
                                    .is_offline = true,
                                    .level = -1,
                                    .total = -1,
                                    .free = -1,
                                    .used = -1,
                                    .disk_limit = DISK_LIMIT,
                                    .behind = -1 };
    view->nodes = nodes;
    view->n_nodes++;
    return &nodes[at];
}

/* Adds the live brokers, the fenced ones, and the members of the quorum. */
static void cluster_view_add_nodes(struct admin *admin, struct cluster_view *view,
                                   const struct describe_cluster_response *cluster)
{
    const struct metadata_response *metadata = view->topics.metadata;
    for (int32_t i = 0; i < metadata->n_brokers; i++) {
        const struct metadata_response_broker *from = &metadata->brokers[i];
        struct node_view *node = cluster_view_add(admin, view, from->node_id);
        node->host = from->host;
        node->port = from->port;
        node->rack = from->rack;
        node->is_offline = false;
    }
    for (int32_t i = 0; cluster != NULL && i < cluster->n_brokers; i++) {
        const struct describe_cluster_response_broker *from = &cluster->brokers[i];
        struct node_view *node = cluster_view_add(admin, view, from->broker_id);
        node->host = from->host;
        node->port = from->port;
        node->rack = from->rack;
        node->is_offline = node->is_offline || from->is_fenced;
    }
    for (int32_t i = 0; view->quorum != NULL && i < view->quorum->n_current_voters; i++) {
        cluster_view_add(admin, view, view->quorum->current_voters[i].replica_id);
    }
    for (int32_t i = 0; view->quorum != NULL && i < view->quorum->n_observers; i++) {
        cluster_view_add(admin, view, view->quorum->observers[i].replica_id);
    }
}

/* ---- replicas ---------------------------------------------------------------------------------*/

const struct list_partition_reassignments_response_partition *
cluster_view_reassignment(const struct cluster_view *view, const struct topic *topic,
                          int32_t partition)
{
    for (int32_t i = 0; view->moves != NULL && i < view->moves->n_topics; i++) {
        const struct list_partition_reassignments_response_topic *t = &view->moves->topics[i];
        for (int32_t k = 0; text_is(t->name, topic->name) && k < t->n_partitions; k++) {
            if (t->partitions[k].partition_index == partition) {
                return &t->partitions[k];
            }
        }
    }
    return NULL;
}

bool cluster_view_is_added(const struct cluster_view *view, const struct topic *topic,
                           int32_t partition, int32_t node)
{
    const struct list_partition_reassignments_response_partition *move =
        cluster_view_reassignment(view, topic, partition);
    return move != NULL && ids_have(move->adding_replicas, move->n_adding_replicas, node);
}

static bool cluster_view_is_out_of_sync(const struct topic *topic,
                                        const struct metadata_response_partition *p, int32_t node,
                                        const void *view)
{
    return ids_have(p->replica_nodes, p->n_replica_nodes, node) &&
           !ids_have(p->isr_nodes, p->n_isr_nodes, node) &&
           !cluster_view_is_added(view, topic, p->partition_index, node);
}

int32_t cluster_view_out_of_sync(const struct cluster_view *view, const struct topic *topic,
                                 const struct metadata_response_partition *p)
{
    int32_t n = 0;
    for (int32_t i = 0; i < p->n_replica_nodes && p->n_isr_nodes < p->n_replica_nodes; i++) {
        n += cluster_view_is_out_of_sync(topic, p, p->replica_nodes[i], view);
    }
    return n;
}

static void cluster_view_count_replicas(struct admin *admin, struct cluster_view *view)
{
    for (size_t i = 0; i < view->topics.n; i++) {
        const struct topic *topic = &view->topics.items[i];
        for (int32_t k = 0; k < topic->metadata->n_partitions; k++) {
            const struct metadata_response_partition *p = &topic->metadata->partitions[k];
            struct node_view *leader = cluster_view_find(view, p->leader_id);
            if (leader != NULL) {
                leader->leads++;
            }
            for (int32_t r = 0; r < p->n_replica_nodes; r++) {
                struct node_view *node = cluster_view_add(admin, view, p->replica_nodes[r]);
                node->holds++;
                node->lacks += p->n_isr_nodes < p->n_replica_nodes &&
                               cluster_view_is_out_of_sync(topic, p, node->id, view);
            }
        }
    }
}

/* ---- each node about itself -------------------------------------------------------------------*/

static void cluster_view_read_disk(struct node_view *node,
                                   const struct describe_log_dirs_response *response)
{
    int32_t n_online = 0, n_cordoned = 0;
    node->n_dirs = response->n_results;
    for (int32_t i = 0; i < response->n_results; i++) {
        const struct describe_log_dirs_response_result *dir = &response->results[i];
        node->disk_error = dir->error != KAFKA_NONE ? dir->error : node->disk_error;
        n_online += dir->error == KAFKA_NONE;
        n_cordoned += dir->error == KAFKA_NONE && dir->is_cordoned;
        if (dir->total_bytes >= 0 && dir->usable_bytes >= 0) {
            node->total = max_i64(node->total, 0) + dir->total_bytes;
            node->free = max_i64(node->free, 0) + dir->usable_bytes;
            node->cordoned_total += dir->is_cordoned ? dir->total_bytes : 0;
            node->cordoned_free += dir->is_cordoned ? dir->usable_bytes : 0;
        }
        if (dir->total_bytes > 0 && dir->usable_bytes >= 0) {
            int64_t usable = min_i64(dir->usable_bytes, dir->total_bytes);
            int64_t used = 100 - (int64_t)((double)usable * 100 / (double)dir->total_bytes);
            node->fullest = used > node->used ? dir->log_dir : node->fullest;
            node->used = max_i64(node->used, used);
        }
        for (int32_t t = 0; t < dir->n_topics; t++) {
            for (int32_t p = 0; p < dir->topics[t].n_partitions; p++) {
                if (!dir->topics[t].partitions[p].is_future_key) {
                    node->behind = max_i64(node->behind, dir->topics[t].partitions[p].offset_lag);
                }
            }
        }
    }
    node->has_only_cordoned_dirs = n_cordoned > 0 && n_cordoned == n_online;
}

static void cluster_view_read_versions(struct cluster_view *view, struct node_view *node,
                                       const struct api_versions_response *response)
{
    for (int32_t i = 0; i < response->n_supported_features; i++) {
        if (text_is(response->supported_features[i].name, LEVEL_FEATURE)) {
            node->level = response->supported_features[i].max_version;
        }
    }
    for (int32_t i = 0; i < response->n_finalized_features; i++) {
        if (text_is(response->finalized_features[i].name, LEVEL_FEATURE)) {
            view->level = response->finalized_features[i].max_version_level;
        }
    }
    /* A feature at level 0 is not among the finalized ones. */
    view->level = node->level >= 0 && view->level < 0 ? 0 : view->level;
}

/* The settings that are read from each node. */
static const enum broker_setting CLUSTER_VIEW_SETTINGS[] = {
    SETTING_CHRONIK_DUTY,       SETTING_CHRONIK_VOTER,          SETTING_CHRONIK_VOTERS,
    SETTING_CHRONIK_DISK_LIMIT, SETTING_CHRONIK_ADMIN_LISTENER, SETTING_PROCESS_ROLES,
};

static struct client_call *cluster_view_request_settings(struct admin *admin, int32_t node)
{
    struct text *keys = admin_items(admin, countof(CLUSTER_VIEW_SETTINGS), text);
    const struct admin_resources of = admin_node_resource(admin, RESOURCE_BROKER, node);
    for (unsigned i = 0; i < countof(CLUSTER_VIEW_SETTINGS); i++) {
        keys[i] = text_of(config_broker_setting(CLUSTER_VIEW_SETTINGS[i])->name);
    }
    return admin_begin_describe_configs(admin, of, keys, countof(CLUSTER_VIEW_SETTINGS), false);
}

static void cluster_view_read_settings(struct node_view *node,
                                       const struct describe_configs_response *response)
{
    for (int32_t i = 0; response->n_results == 1 && i < response->results->n_configs; i++) {
        const struct describe_configs_response_config *c = &response->results->configs[i];
        if (text_is(c->name, config_broker_setting(SETTING_CHRONIK_DUTY)->name)) {
            node->duty = c->value;
        } else if (text_is(c->name, config_broker_setting(SETTING_CHRONIK_VOTER)->name)) {
            node->vote = c->value;
        } else if (text_is(c->name, config_broker_setting(SETTING_PROCESS_ROLES)->name)) {
            node->is_only_broker = text_is(c->value, "broker");
        } else if (text_is(c->name, config_broker_setting(SETTING_CHRONIK_VOTERS)->name)) {
            text_to_i64(c->value, &node->n_voters);
        } else if (text_is(c->name, config_broker_setting(SETTING_CHRONIK_ADMIN_LISTENER)->name)) {
            text_to_host_port(c->value, &node->admin_host, &node->admin_port);
        } else if (!text_to_i64(c->value, &node->disk_limit)) {
            node->disk_limit = DISK_LIMIT;
        }
    }
}

bool cluster_view_is_lost(const struct cluster_view *view,
                          const struct describe_quorum_response_replica_state *voter)
{
    return view->level >= LEVEL_OF_VOTERS && uuid_is_zero(&voter->replica_directory_id);
}

bool cluster_view_votes(const struct cluster_view *view, int32_t node)
{
    for (int32_t i = 0; view->quorum != NULL && i < view->quorum->n_current_voters; i++) {
        const struct describe_quorum_response_replica_state *v = &view->quorum->current_voters[i];
        if (v->replica_id == node && !cluster_view_is_lost(view, v)) {
            return true;
        }
    }
    return false;
}

const char *cluster_view_role(const struct cluster_view *view, int32_t node)
{
    return !cluster_view_votes(view, node)   ? "observer"
           : view->quorum->leader_id == node ? "leader"
                                             : "voter";
}

const char *cluster_view_state(const struct node_view *node)
{
    return node->is_offline                           ? "offline"
           : node->error != 0                         ? "unreachable"
           : node->disk_error != KAFKA_NONE           ? "disk failed"
           : text_starts_with(node->duty, "draining") ? "draining"
           : text_is(node->duty, "resting")           ? "resting"
           : node->lacks > 0                          ? "catching up"
                                                      : "online";
}

bool cluster_view_takes_replicas(const struct node_view *node)
{
    const char *state = cluster_view_state(node);
    return !node->has_only_cordoned_dirs &&
           (strcmp(state, "online") == 0 || strcmp(state, "catching up") == 0);
}

int64_t cluster_view_room(const struct node_view *node)
{
    if (node->total <= 0 || node->free < 0) {
        return INT64_MAX;
    }
    int64_t total = node->total - node->cordoned_total, usable = node->free - node->cordoned_free;
    return total / 100 * node->disk_limit - (total - usable);
}

static void cluster_view_query_nodes(struct admin *admin, struct cluster_view *view)
{
    struct calls {
        struct client_call *versions, *disk, *duty;
    };
    struct calls *calls = arena_zalloc_array(&admin->arena, view->n_nodes, sizeof *calls);
    for (size_t i = 0; i < view->n_nodes; i++) {
        if (!view->nodes[i].is_offline) {
            int32_t id = view->nodes[i].id;
            calls[i].versions = admin_begin_api_versions(admin, id, false);
            calls[i].duty = admin_lacks(admin, ACL_DESCRIBE_CONFIGS)
                                ? NULL
                                : cluster_view_request_settings(admin, id);
            calls[i].disk = topics_request_log_dirs(admin, &view->topics, id,
                                                    cluster_view_is_out_of_sync, view);
        }
    }
    admin_wait(admin);
    for (size_t i = 0; i < view->n_nodes; i++) {
        struct node_view *node = &view->nodes[i];
        if (node->is_offline) {
            continue;
        }
        node->error = calls[i].versions->error;
        if (node->error == 0) {
            cluster_view_read_versions(view, node, calls[i].versions->response);
        }
        if (calls[i].duty != NULL && calls[i].duty->error == 0) {
            cluster_view_read_settings(node, calls[i].duty->response);
        }
        if (calls[i].disk->error == 0) {
            cluster_view_read_disk(node, calls[i].disk->response);
        }
    }
}

/* A node that votes or has replicas has registered, and is known until it is removed. A voter of
 * Apache Kafka may be no broker. */
static void cluster_view_find_removed(struct cluster_view *view)
{
    for (size_t i = 0; view->level >= 0 && i < view->n_nodes; i++) {
        struct node_view *node = &view->nodes[i];
        bool is_member = node->holds > 0;
        for (int32_t k = 0; view->quorum != NULL && k < view->quorum->n_current_voters; k++) {
            is_member = is_member || view->quorum->current_voters[k].replica_id == node->id;
        }
        node->is_removed = is_member && node->host.data == NULL;
    }
}

/* ---- the command ------------------------------------------------------------------------------*/

bool cluster_view_collect(struct admin *admin, struct cluster_view *ret_view)
{
    struct cluster_view view = { .level = -1 };
    if (!topics_read_all(admin, &view.topics)) {
        return false;
    }
    const struct client_call *cluster = admin_begin_describe_cluster(admin, true);
    const struct client_call *moves = admin_begin_list_reassignments(admin);
    const struct client_call *quorum = admin_begin_describe_quorum(admin, false);
    admin_wait(admin);
    view.cluster_id = view.topics.metadata->cluster_id;
    const struct list_partition_reassignments_response *listed =
        moves->error == 0 ? moves->response : NULL;
    view.moves = listed != NULL && listed->error == KAFKA_NONE ? listed : NULL;
    const struct describe_quorum_response *described = quorum->error == 0 ? quorum->response : NULL;
    if (described != NULL && described->error == KAFKA_NONE && described->n_topics == 1 &&
        described->topics->n_partitions == 1 &&
        described->topics->partitions->error == KAFKA_NONE) {
        view.quorum = described->topics->partitions;
    }
    view.controller = view.quorum ? view.quorum->leader_id : view.topics.metadata->controller_id;
    if (quorum->error == -ETIMEDOUT) {
        view.controller = -1; /* Metadata names a broker also while there is no controller */
    }
    cluster_view_add_nodes(admin, &view, cluster->error == 0 ? cluster->response : NULL);
    cluster_view_count_replicas(admin, &view);
    cluster_view_query_nodes(admin, &view);
    if (cluster->error == 0) { /* else nodes that are offline are unknown either */
        cluster_view_find_removed(&view);
    }
    *ret_view = view;
    return true;
}
