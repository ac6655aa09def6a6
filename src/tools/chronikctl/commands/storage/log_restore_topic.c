/* The topic of a restore that copies: its name, its creation, its leaders and its opening.
 *
 * Only this file knows the gate, which a cluster below LEVEL_OF_CHECKED_RESTORES needs, and with
 * which an interrupted run may have begun. */
#include "kept.h"
#include "log_restore_parts.h"
#include "tools/admin/moves.h"
#include "tools/admin/requests.h"

#include <chronik/meta/features.h>

static const struct polling_rule LOG_RESTORE_DISPLACEMENT = { .pause_ms = 500, .n_pauses = 19 };

/* ---- the name ---------------------------------------------------------------------------------*/

bool log_restore_try_name(struct log_restore *restore, const struct topics *topics,
                          struct text name)
{
    struct admin *admin = &restore->ctl->admin;
    struct topics one = { .metadata = topics->metadata,
                          .items = topics_find(topics, name),
                          .n = 1 };
    restore->name = name;
    restore->exists = one.items != NULL;
    restore->id = restore->exists ? one.items->metadata->topic_id : UUID_ZERO;
    const struct describe_strays_request request = { .after = text_of(""),
                                                     .directory = INT32_MAX - 1, /* an empty page */
                                                     .lists_topics = true,
                                                     .topic_id = restore->id,
                                                     .is_confined =
                                                         admin_is_confined(admin, ACL_DESCRIBE) };
    int32_t node = topics->metadata->controller_id;
    const struct describe_strays_response *page =
        admin_try(admin, admin_begin(admin, &wire_describe_strays, 1, node >= 0 ? node : CLIENT_ANY,
                                     &request));
    restore->has_gate =
        page == NULL || !(restore->exists ? page->is_target : page->checks_restores);
    if (!restore->exists || !restore->has_gate) {
        return true;
    }
    const struct text *value = topics_setting(admin, &one, STRAY_GATE_CONFIG);
    return value != NULL && stray_gate_is_closed(*value);
}

bool log_restore_find_displaced(struct log_restore *restore)
{
    struct admin *admin = &restore->ctl->admin;
    struct topics topics;
    if (!topics_read_all(admin, &topics)) {
        return false;
    }
    const struct topic *namesake = topics_find(&topics, restore->name);
    restore->displaced = namesake != NULL ? namesake->metadata->topic_id : UUID_ZERO;
    unsigned n = 0;
    do {
        restore->displaced_name = kept_displaced_name(&admin->arena, restore->name, ++n);
    } while (topics_find(&topics, restore->displaced_name) != NULL);
    return true;
}

/* ---- the replicas -----------------------------------------------------------------------------*/

/* Adds the node, unless it is a replica already or the partition has `max` replicas. */
static void log_restore_add_replica(struct create_topics_request_assignment *to, int32_t max,
                                    int32_t node)
{
    if (to->n_broker_ids < max && !ids_have(to->broker_ids, to->n_broker_ids, node)) {
        to->broker_ids[to->n_broker_ids++] = node;
    }
}

/* Adds replicas up to `replication`: first the running nodes that had the partition, then the other
 * running nodes, and last the offline nodes that had the partition. */
static void log_restore_fill_replicas(const struct log_layout *layout, int32_t replication,
                                      struct create_topics_request_assignment *to)
{
    const struct stray_rows *running = &layout->held;
    const struct describe_strays_response_partition *former =
        layout->former != NULL ? &layout->former[to->partition_index] : NULL;
    for (int32_t k = 0; former != NULL && k < former->n_replicas; k++) {
        if (stray_rows_node(running, former->replicas[k]) != NULL) {
            log_restore_add_replica(to, replication, former->replicas[k]);
        }
    }
    for (size_t k = 0; k < running->n_nodes; k++) {
        log_restore_add_replica(
            to, replication,
            running->nodes[((size_t)to->partition_index + k) % running->n_nodes].id);
    }
    for (int32_t k = 0; former != NULL && k < former->n_replicas; k++) {
        log_restore_add_replica(to, replication, former->replicas[k]);
    }
}

/* Returns NULL after reporting that the nodes are too few, or lack the room. The cluster's default
 * of `replication` rises if a partition has more hosts. */
static struct create_topics_request_assignment *log_restore_assign(const struct log_restore *r,
                                                                   const struct log_layout *layout,
                                                                   int32_t replication)
{
    struct ctl *ctl = r->ctl;
    struct create_topics_request_assignment *all =
        ctl_items(ctl, layout->n_partitions, create_topics_request_assignment);
    const struct stray_row *hosts = layout->hosts;
    size_t next = 0;
    for (int32_t p = 0; p < layout->n_partitions; p++) {
        size_t first = next;
        while (next < layout->n_hosts && hosts[next].log.partition == p) {
            next++;
        }
        size_t n_former = layout->former != NULL ? (size_t)layout->former[p].n_replicas : 0;
        all[p].partition_index = p;
        all[p].broker_ids = arena_zalloc_array(
            &ctl->admin.arena, next - first + n_former + layout->held.n_nodes, sizeof(int32_t));
        for (size_t i = first; i < next; i++) {
            log_restore_add_replica(&all[p], layout->replication < 0 ? INT32_MAX : replication,
                                    hosts[i].node);
        }
        if (first == next && !r->is_undeletion && !stray_row_is_hidden(hosts)) {
            ctl_note(ctl, "no running node has %s for %.*s-%d: it starts empty",
                     hosts->log.kind == STRAY_KIND_RECORDS ? "kept records" : "a stray log",
                     TEXT_ARG(r->name), p);
        }
        replication = (int32_t)max_i64(replication, all[p].n_broker_ids);
    }
    for (int32_t p = 0; p < layout->n_partitions; p++) {
        log_restore_fill_replicas(layout, replication, &all[p]);
        if (all[p].n_broker_ids < layout->replication) {
            ctl_fail(ctl, CTL_FAILED, "%.*s needs %d nodes: ask for fewer with --replicas",
                     TEXT_ARG(r->name), replication);
            return NULL;
        }
    }
    return log_restore_has_room(r, layout, all) ? all : NULL;
}

bool log_restore_fits(const struct log_restore *restore, const struct log_layout *layout)
{
    check(layout->replication >= 0);
    return log_restore_assign(restore, layout, layout->replication) != NULL;
}

/* ---- the creation -----------------------------------------------------------------------------*/

/* Returns the setting that makes CreateTopics begin the restore, with a closed topic. */
static struct create_topics_request_config log_restore_order(const struct log_restore *r)
{
    struct arena *arena = &r->ctl->admin.arena;
    struct create_topics_request_config order = { .name = text_of(UNDELETE_CONFIG),
                                                  .value = text_of(UNDELETE_LOGS) };
    char id[UUID_TEXT_LEN + 1];
    if (r->has_gate) {
        order.name = text_of(STRAY_GATE_CONFIG);
        order.value = arena_printf(arena, "%d", STRAY_RESTORING_BYTES);
    } else if (r->is_undeletion) {
        order.value = arena_text(arena, text_of(uuid_format(&r->deleted, id)));
    }
    if (!uuid_is_zero(&r->displaced)) {
        order.value =
            arena_printf(arena, "%.*s %s", TEXT_ARG(order.value), uuid_format(&r->displaced, id));
    }
    return order;
}

/* Returns the controller's answer, or NULL after reporting that there is none. Without `all`, the
 * request is only validated. */
static const struct create_topics_response_topic *
log_restore_request_topic(struct log_restore *r, const struct log_layout *layout,
                          struct create_topics_request_assignment *all)
{
    struct ctl *ctl = r->ctl;
    if (r->displaces && !log_restore_find_displaced(r)) {
        return NULL;
    }
    struct create_topics_request_topic topic = {
        .name = r->name,
        .num_partitions = all != NULL ? -1 : layout->n_partitions,
        .replication_factor = -1,
        .assignments = all,
        .n_assignments = all != NULL ? layout->n_partitions : 0,
        .configs = ctl_items(ctl, layout->n_configs + 1, create_topics_request_config),
    };
    for (size_t i = 0; i < layout->n_configs; i++) {
        topic.configs[topic.n_configs++] = layout->configs[i];
    }
    topic.configs[topic.n_configs++] = log_restore_order(r);
    const struct create_topics_response *response =
        admin_create_topics(&ctl->admin, &topic, 1, CREATE_TOPICS_COUNTS,
                            all == NULL || args_has(&ctl->args, FLAG_PLAN));
    return response != NULL && response->n_topics == 1 ? response->topics : NULL;
}

/* A displacement is repeated if a producer has taken the name since the topics were listed, or if
 * the present topic is electing a leader. */
static bool log_restore_may_repeat(const struct log_restore *r, int16_t error)
{
    return r->displaces &&
           (error == KAFKA_TOPIC_ALREADY_EXISTS || error == KAFKA_LEADER_NOT_AVAILABLE);
}

/* Reports a refusal, and returns the result of log_restore_create(). */
static enum log_creation log_restore_judge(const struct log_restore *r,
                                           const struct create_topics_response_topic *made)
{
    if (made == NULL || made->error == KAFKA_NONE) {
        return made != NULL ? LOG_CREATION_DONE : LOG_CREATION_FAILED;
    }
    ctl_refused(r->ctl, "topic", made->name, made->error, made->error_message);
    return made->error == KAFKA_TOPIC_ALREADY_EXISTS ? LOG_CREATION_NAME_TAKEN
                                                     : LOG_CREATION_FAILED;
}

enum log_creation log_restore_create(struct log_restore *restore, const struct log_layout *layout)
{
    check(!restore->exists);
    const struct create_topics_response_topic *made;
    int32_t replication = layout->replication;
    if (replication < 0) {
        made = log_restore_request_topic(restore, layout, NULL);
        if (made == NULL || made->error != KAFKA_NONE) {
            return log_restore_judge(restore, made);
        }
        replication = (int32_t)max_i64(made->replication_factor, 1);
    }
    struct create_topics_request_assignment *all = log_restore_assign(restore, layout, replication);
    if (all == NULL) {
        return LOG_CREATION_FAILED;
    }
    struct polling polling = polling_begin(&restore->ctl->admin, LOG_RESTORE_DISPLACEMENT);
    do {
        made = log_restore_request_topic(restore, layout, all);
    } while (made != NULL && log_restore_may_repeat(restore, made->error) &&
             polling_pause(&polling));
    restore->id = made != NULL ? made->topic_id : UUID_ZERO;
    return log_restore_judge(restore, made);
}

bool log_restore_open(const struct log_restore *r)
{
    if (!r->has_gate) {
        return kept_order(r->ctl, STRAY_OPEN_TOPIC, &r->id, r->name);
    }
    enum { UNSET = 1 };
    struct incremental_alter_configs_request_config config = { .name = text_of(STRAY_GATE_CONFIG),
                                                               .config_operation = UNSET };
    const struct admin_resources of = admin_resource(&r->ctl->admin, RESOURCE_TOPIC, r->name);
    const struct incremental_alter_configs_response *response =
        admin_alter_configs(&r->ctl->admin, of, &config, 1, false);
    if (response == NULL || response->n_responses != 1) {
        return false;
    }
    const struct incremental_alter_configs_response_response *result = &response->responses[0];
    if (result->error != KAFKA_NONE) {
        ctl_refused(r->ctl, "topic", r->name, result->error, result->error_message);
    }
    return result->error == KAFKA_NONE;
}

/* ---- the leader -------------------------------------------------------------------------------*/

const struct metadata_response_partition *log_restore_describe(const struct log_restore *r,
                                                               int32_t partition)
{
    const char *name = arena_printf(&r->ctl->admin.arena, "%.*s", TEXT_ARG(r->name)).data;
    const struct metadata_response *response = admin_metadata(&r->ctl->admin, &name, 1);
    const struct metadata_response_topic *topic =
        response != NULL && response->n_topics == 1 ? response->topics : NULL;
    if (topic == NULL || (!uuid_is_zero(&r->id) && !uuid_equal(&r->id, &topic->topic_id))) {
        return NULL;
    }
    for (int32_t i = 0; i < topic->n_partitions; i++) {
        if (topic->partitions[i].partition_index == partition) {
            return &topic->partitions[i];
        }
    }
    return NULL;
}

/* Makes the row's node the preferred leader. The walk elects it, and shows any failure. */
static void log_restore_prefer(const struct log_restore *r, const struct stray_row *row)
{
    struct admin *admin = &r->ctl->admin;
    const struct metadata_response_partition *p = log_restore_describe(r, row->log.partition);
    if (p == NULL || p->n_replica_nodes == 0 || admin_lacks(admin, ACL_ALTER) ||
        p->replica_nodes[0] == row->node) {
        return;
    }
    struct move move = { .topic = r->name, .partition = p->partition_index, .n_nodes = 1 };
    move.nodes =
        arena_zalloc_array(&admin->arena, (size_t)p->n_replica_nodes + 1, sizeof *move.nodes);
    move.nodes[0] = row->node;
    for (int32_t k = 0; k < p->n_replica_nodes; k++) {
        if (p->replica_nodes[k] != row->node) {
            move.nodes[move.n_nodes++] = p->replica_nodes[k];
        }
    }
    moves_request(admin, &move, 1, true);
}

void log_restore_elect(const struct log_restore *r, const struct stray_row *row)
{
    struct admin *admin = &r->ctl->admin;
    const struct admin_partition elected = { r->name, row->log.partition };
    log_restore_prefer(r, row);
    if (!admin_lacks(admin, ACL_ALTER)) {
        admin_begin_elect_leaders(admin, &elected, 1, false);
        admin_wait(admin);
    }
}
