/* Brings kept logs back as a topic (log_restore.h).
 *
 * A node copies one piece for each request. If the node does not lead, it is elected, and its copy
 * begins anew. A copy that makes no progress fails, and the topic stays closed. */
#include "log_restore.h"
#include "kept.h"
#include "tools/admin/moves.h"
#include "tools/admin/polling.h"
#include "tools/admin/requests.h"
#include "tools/admin/topics.h"

#include <chronik/meta/features.h>
#include <inttypes.h>

static const struct polling_rule LOG_RESTORE_STALL = { .pause_ms = 20, .limit_ms = 30000 };

/* A node measures its disk once a second, and needs a moment to remove other kept data. */
static const struct polling_rule LOG_RESTORE_SHORTAGE = { .pause_ms = 100,
                                                          .n_pauses = 25,
                                                          .is_fixed = true };

/* The wait for the end of a transaction that is open at the end of a source. */
static const struct polling_rule LOG_RESTORE_OUTCOME = { .pause_ms = 100, .limit_ms = 5000 };

/* A step copies about half a megabyte. */
enum { LOG_RESTORE_STEPS_PER_CHECK = 4, LOG_RESTORE_STEPS_PER_LOOKUP = 256 };

enum { LOG_RESTORE_RENEWAL_MS = STRAY_HOLD_MIN_MS / 6 };

struct planned_copy {
    struct planned_copy *next;
    int32_t node;
    int64_t bytes;
};

/* ---- the closed topic ---------------------------------------------------------------------------
 *
 * Only these functions know the gate, which a cluster below LEVEL_OF_CHECKED_RESTORES needs, and
 * with which an interrupted run may have begun. */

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

struct create_topics_request_config log_restore_order(const struct log_restore *restore)
{
    struct arena *arena = &restore->ctl->admin.arena;
    return (struct create_topics_request_config){
        .name = text_of(restore->has_gate ? STRAY_GATE_CONFIG : UNDELETE_CONFIG),
        .value = restore->has_gate ? arena_printf(arena, "%d", STRAY_RESTORING_BYTES)
                                   : text_of(UNDELETE_LOGS),
    };
}

static bool log_restore_open(const struct log_restore *r)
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

/* Returns NULL if the responding node does not know the partition. */
static const struct metadata_response_partition *log_restore_describe(const struct log_restore *r,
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
    if (p == NULL || admin_lacks(admin, ACL_ALTER) || p->replica_nodes[0] == row->node) {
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

/* Gives the lead back to the node with the log. The next step shows the result. */
static void log_restore_elect(const struct log_restore *r, const struct stray_row *row)
{
    struct admin *admin = &r->ctl->admin;
    const struct admin_partition elected = { r->name, row->log.partition };
    log_restore_prefer(r, row);
    if (!admin_lacks(admin, ACL_ALTER)) {
        admin_begin_elect_leaders(admin, &elected, 1, false);
        admin_wait(admin);
    }
}

/* ---- the room ---------------------------------------------------------------------------------*/

void restore_queue_take(struct restore_queue *queue, size_t n)
{
    for (struct stray_row *row = queue->unbegun; row != NULL && row < queue->next; row++) {
        row->is_taken = false;
    }
    queue->unbegun = queue->next;
    for (size_t i = 0; i < n; i++) {
        queue->next++->is_taken = true;
    }
}

static bool log_restore_is_on_disk(const struct stray_row *row, int32_t node)
{
    if (row != NULL && stray_row_is_hidden(row)) {
        return row->log.disk_size > 0 && ids_have(row->log.replicas, row->log.n_replicas, node);
    }
    return row != NULL && row->node == node && !text_starts_with(row->log.path, STRAY_RANGE_PREFIX);
}

/* Returns true if the node must not become short of space, because it would remove a source as soon
 * as the hold is gone. Other nodes only need the room for the copy. */
static bool log_restore_needs_margin(const struct log_restore *r, int32_t node)
{
    bool needs = false;
    for (size_t i = 0; i < r->n_sources && !r->is_undeletion; i++) {
        const struct stray_row *row = r->sources[i].row;
        needs |= log_restore_is_on_disk(row, node) && row->log.left_ms != STRAY_LEFT_PERMANENT;
    }
    for (const struct stray_row *row = r->queue->first; row < r->queue->end; row++) {
        needs |= !row->is_taken && log_restore_is_on_disk(row, node) &&
                 row->log.kind != STRAY_KIND_DELETED && row->log.left_ms != STRAY_LEFT_PERMANENT;
    }
    return needs;
}

/* Returns the bytes that the node counts as room, although the command needs the log. */
static int64_t log_restore_unheld_bytes(const struct stray_row *row, int32_t node)
{
    int64_t size = stray_row_is_hidden(row) ? row->log.disk_size : row->log.size;
    return log_restore_is_on_disk(row, node) && row->log.left_ms >= 0 ? size : 0;
}

/* A permanent source is dropped after its restore, and other sources count as room already. */
static void log_restore_plan_copy(const struct log_restore *r, int32_t node, int64_t bytes)
{
    struct admin *admin = &r->ctl->admin;
    for (size_t i = 0; i < r->n_sources && !admin_lacks(admin, ACL_ALTER); i++) {
        const struct stray_row *row = r->sources[i].row;
        if (log_restore_is_on_disk(row, node) && row->log.left_ms == STRAY_LEFT_PERMANENT) {
            bytes -= row->log.size;
        }
    }
    const struct planned_copy copy = { r->queue->copies, node, bytes };
    r->queue->copies = arena_dup(&admin->arena, &copy, sizeof copy);
}

bool log_restore_has_room(const struct log_restore *restore, const struct stray_rows *held,
                          const struct create_topics_request_assignment *all, const int64_t *bytes,
                          int32_t n_partitions)
{
    const struct restore_queue *queue = restore->queue;
    for (size_t k = 0; k < held->n_nodes; k++) {
        const struct stray_node *node = &held->nodes[k];
        int64_t needed = 0;
        int64_t room =
            node->room - (log_restore_needs_margin(restore, node->id) ? node->margin : 0);
        for (size_t i = 0; i < held->n; i++) {
            room -= log_restore_unheld_bytes(&held->items[i], node->id);
        }
        for (const struct stray_row *row = queue->first; row < queue->end; row++) {
            room -= row->is_taken ? 0 : log_restore_unheld_bytes(row, node->id);
        }
        for (const struct planned_copy *copy = queue->copies; copy != NULL; copy = copy->next) {
            room -= copy->node == node->id ? copy->bytes : 0;
        }
        for (int32_t i = 0; i < n_partitions; i++) {
            needed += ids_have(all[i].broker_ids, all[i].n_broker_ids, node->id) ? bytes[i] : 0;
        }
        if (node->room >= 0 && needed > max_i64(room, 0)) {
            ctl_fail(restore->ctl, CTL_FAILED,
                     "node %d lacks %" PRId64 " bytes for the copy of %.*s: free space%s", node->id,
                     needed - room, TEXT_ARG(restore->name),
                     restore->is_undeletion ? ", or ask for fewer replicas with --replicas" : "");
            return false;
        }
        if (args_has(&restore->ctl->args, FLAG_PLAN)) {
            log_restore_plan_copy(restore, node->id, needed);
        }
    }
    return true;
}

/* Returns a running replica whose disk lacks room for the copy, or -1. Sets `*p` to NULL if a
 * replica is unreachable. A node of an earlier release does not know the action, and finds no
 * log. */
static int32_t log_restore_find_short_node(const struct log_restore *r,
                                           const struct metadata_response_partition **p)
{
    const struct metadata_response_partition *partition = *p;
    struct alter_stray_request request = { .path = text_of(""),
                                           .action = STRAY_CHECK_ROOM,
                                           .topic = r->name,
                                           .topic_id = r->id,
                                           .partition = partition->partition_index };
    int64_t size = 0;
    for (const struct log_source *s = r->sources; s < r->sources + r->n_sources; s++) {
        size += s->row != NULL && s->partition == request.partition ? s->row->log.size : 0;
    }
    int32_t found = -1;
    struct arena arena;
    arena_init(&arena, 0);
    for (int32_t i = 0; i < partition->n_replica_nodes && found < 0; i++) {
        struct client_call call = { .api = &wire_alter_stray,
                                    .request = &request,
                                    .node = partition->replica_nodes[i],
                                    .arena = &arena };
        if (ids_have(partition->offline_replicas, partition->n_offline_replicas, call.node)) {
            continue;
        }
        request.copy_size = log_restore_needs_margin(r, call.node) ? INT64_MAX : size;
        client_begin(r->ctl->admin.client, &call);
        const struct alter_stray_response *response = admin_try(&r->ctl->admin, &call);
        if (response == NULL) {
            *p = NULL;
        } else if (response->error == KAFKA_KAFKA_STORAGE_ERROR) {
            found = call.node;
        }
    }
    arena_release(&arena);
    return found;
}

/* Call before each step of a copy. Returns false if the copy has to stop. `*p` caches the
 * partition's replicas, and is NULL at first. */
static bool log_restore_keeps_room(struct log_restore *r, int32_t partition,
                                   const struct metadata_response_partition **p)
{
    uint64_t step = r->n_steps++;
    if (step % LOG_RESTORE_STEPS_PER_CHECK != 0) {
        return true;
    }
    struct polling polling = polling_begin(&r->ctl->admin, LOG_RESTORE_SHORTAGE);
    do {
        if (*p == NULL || step % LOG_RESTORE_STEPS_PER_LOOKUP == 0) {
            *p = log_restore_describe(r, partition);
        }
        r->short_node = *p != NULL ? log_restore_find_short_node(r, p) : -1;
    } while (r->short_node >= 0 && polling_pause(&polling));
    return r->short_node < 0;
}

/* ---- a walk through one log -------------------------------------------------------------------*/

/* Goes to the row's node, or without a row to the leader. A long log takes millions of steps, so
 * each step has an arena of its own. */
static struct alter_stray_response log_restore_step(const struct log_restore *r,
                                                    const struct stray_row *row,
                                                    const struct alter_stray_request *request)
{
    struct admin *admin = &r->ctl->admin;
    const struct metadata_response_partition *p =
        row == NULL ? log_restore_describe(r, request->partition) : NULL;
    if (row == NULL && (p == NULL || p->leader_id < 0)) {
        return (struct alter_stray_response){ .error = KAFKA_NOT_LEADER_OR_FOLLOWER };
    }
    struct arena arena;
    arena_init(&arena, 0);
    struct client_call call = { .api = &wire_alter_stray,
                                .request = request,
                                .node = row != NULL ? row->node : p->leader_id,
                                .arena = &arena };
    client_begin(admin->client, &call);
    admin_wait(admin);
    const struct alter_stray_response *response = admin_response(admin, &call);
    struct alter_stray_response result = { .error = KAFKA_NETWORK_EXCEPTION };
    if (response != NULL) {
        result = *response;
    }
    arena_release(&arena);
    return result;
}

static void log_restore_note_losses(struct log_restore *r, int32_t partition,
                                    const struct alter_stray_response *step)
{
    r->is_unchecked |= step->is_unchecked;
    if (step->gap_start < step->gap_end && step->gap_end != r->gap_end) {
        r->gap_end = step->gap_end;
        r->has_gap = true;
        ctl_note(r->ctl, "%.*s-%d: the offsets %" PRId64 " to %" PRId64 " cannot be read%s",
                 TEXT_ARG(r->name), partition, step->gap_start, step->gap_end - 1,
                 step->error == KAFKA_NONE || args_has(&r->ctl->args, FLAG_FORCE)
                     ? ", and are left out"
                     : "");
    }
    if (step->has_hole && !r->has_hole) {
        r->has_hole = true;
        ctl_note(r->ctl,
                 "%.*s-%d: the log has a hole between two files, which is normal after compaction, "
                 "mirroring or a forced restore; a lost file would look the same",
                 TEXT_ARG(r->name), partition);
    }
    if (step->has_aborted) {
        ctl_note(r->ctl,
                 "%.*s-%d: the transaction that begins at offset %" PRId64
                 " has no known outcome, and is aborted",
                 TEXT_ARG(r->name), partition, step->aborted_start);
    }
}

/* Returns the error of STRAY_HOLD or STRAY_RESERVE. A log that was found on a disk is never
 * removed, and needs no hold. */
static int16_t log_restore_request_hold(struct log_restore *r, const struct stray_row *row,
                                        enum stray_action action)
{
    if (row == NULL || row->log.kind == STRAY_KIND_FOUND) {
        return KAFKA_NONE;
    }
    const struct alter_stray_request request = {
        .path = row->log.path, .action = (int8_t)action, .topic = r->name, .topic_id = r->id
    };
    struct polling polling = polling_begin(&r->ctl->admin, LOG_RESTORE_STALL);
    do {
        struct alter_stray_response step = log_restore_step(r, row, &request);
        r->has_lost_contact = step.error == KAFKA_NETWORK_EXCEPTION;
        if (step.is_done ||
            (step.error != KAFKA_NONE && step.error != KAFKA_UNKNOWN_TOPIC_OR_PARTITION)) {
            return step.error;
        }
    } while (polling_pause(&polling));
    return KAFKA_REQUEST_TIMED_OUT;
}

void log_restore_renew_holds(struct log_restore *restore)
{
    restore->held_ns = loop_clock_ns(restore->ctl->admin.loop);
    for (size_t i = 0; i < restore->n_sources; i++) {
        log_restore_request_hold(restore, restore->sources[i].row, STRAY_HOLD);
    }
}

/* Renews the holds that are due. The following restores report the errors of their own sources. */
static void log_restore_keep_holds(struct log_restore *r)
{
    struct restore_queue *queue = r->queue;
    uint64_t now_ns = loop_clock_ns(r->ctl->admin.loop);
    if (now_ns >= r->held_ns + ms_to_ns(LOG_RESTORE_RENEWAL_MS)) {
        log_restore_renew_holds(r);
    }
    if (queue->reserved_ns > 0 && now_ns < queue->reserved_ns + ms_to_ns(LOG_RESTORE_RENEWAL_MS)) {
        return;
    }
    queue->reserved_ns = now_ns;
    for (struct stray_row *row = queue->first; row < queue->end; row++) {
        if (!row->is_taken && row->log.left_ms != STRAY_LEFT_PERMANENT &&
            !stray_row_is_unused(row) && row->node >= 0 &&
            log_restore_request_hold(r, row, STRAY_RESERVE) == KAFKA_NONE) {
            row->log.left_ms = STRAY_LEFT_HELD; /* the node no longer counts the log as room */
        }
    }
}

static bool log_restore_lacks_outcome(int16_t error)
{
    return error == KAFKA_CONCURRENT_TRANSACTIONS || error == KAFKA_REPLICA_NOT_AVAILABLE;
}

/* Ends when the source is done, yields or fails, and notes in the source where it continues. */
static int16_t log_restore_walk(struct log_restore *r, struct log_source *source,
                                struct alter_stray_request request)
{
    const struct stray_row *row = source->row;
    request.path = row != NULL ? row->log.path : text_of("");
    request.topic = r->name;
    request.topic_id = r->id;
    request.partition = source->partition;
    request.segment = source->segment;
    request.position = source->position;
    struct polling polling = polling_begin(&r->ctl->admin, LOG_RESTORE_STALL);
    struct polling outcome = polling_begin(&r->ctl->admin, LOG_RESTORE_OUTCOME);
    const struct metadata_response_partition *replicas = NULL;
    bool appends = request.action == STRAY_COPY || request.action == STRAY_SALVAGE;
    while (true) {
        log_restore_keep_holds(r);
        if (appends && !log_restore_keeps_room(r, request.partition, &replicas)) {
            return KAFKA_KAFKA_STORAGE_ERROR;
        }
        struct alter_stray_response step = log_restore_step(r, row, &request);
        log_restore_note_losses(r, request.partition, &step);
        r->has_lost_contact = step.error == KAFKA_NETWORK_EXCEPTION;
        if (log_restore_lacks_outcome(step.error) &&
            polling_pause(step.error == KAFKA_CONCURRENT_TRANSACTIONS ? &outcome : &polling)) {
            continue;
        }
        if (step.error == KAFKA_NOT_LEADER_OR_FOLLOWER ||
            step.error == KAFKA_UNKNOWN_TOPIC_OR_PARTITION) {
            request.segment = source->segment; /* another leader may have dropped pieces */
            request.position = source->position;
            if (row != NULL) {
                log_restore_elect(r, row);
            }
        } else if (step.error == KAFKA_NONE && step.resumes_at > source->next) {
            source->next = step.resumes_at;
            source->segment = request.segment;
            source->position = request.position;
            return KAFKA_NONE;
        } else if (step.error != KAFKA_NONE || step.is_done) {
            source->is_done = step.error == KAFKA_NONE;
            if (!source->is_done && row != NULL && stray_row_is_hidden(row)) {
                ctl_note(r->ctl, "%.*s-%d: the copy has stopped at offset %" PRId64,
                         TEXT_ARG(r->name), source->partition,
                         max_i64(request.segment, row->log.start));
            }
            return step.error;
        } else if (step.segment != request.segment || step.position != request.position ||
                   step.has_aborted) {
            request.segment = step.segment;
            request.position = step.position;
            polling_restart(&polling);
            polling_restart(&outcome);
            continue;
        }
        if (!polling_pause(&polling)) {
            return KAFKA_REQUEST_TIMED_OUT;
        }
    }
}

int16_t log_restore_compare(struct log_restore *restore, const struct stray_row *row)
{
    struct log_source source = { .partition = row->log.partition, .row = row };
    return log_restore_walk(restore, &source,
                            (struct alter_stray_request){ .action = STRAY_COMPARE });
}

struct text log_restore_error_text(const struct stray_row *row, int16_t error)
{
    switch (error) {
    case KAFKA_INVALID_RECORD:
        return text_of("it differs from the restored topic");
    case KAFKA_CORRUPT_MESSAGE:
        return text_of("it is damaged, and only its valid batches can be restored");
    case KAFKA_KAFKA_STORAGE_ERROR:
        if (row != NULL && stray_row_is_hidden(row)) {
            return text_of("its log or the bucket cannot be read, or a disk is full");
        }
        return text_of(row != NULL && text_starts_with(row->log.path, STRAY_RANGE_PREFIX)
                           ? "the bucket cannot be read, the leader has changed, or a disk is full"
                           : "a disk of its node is full, or has failed");
    case KAFKA_CONCURRENT_TRANSACTIONS:
        return text_of("a transaction is still open at its last record; repeat the command when "
                       "that transaction has ended, or add --force to abort it in the copy");
    case KAFKA_REPLICA_NOT_AVAILABLE:
        return text_of("a transaction is open at its last record, and its node cannot reach the "
                       "live partition or the coordinator that has the outcome; repeat the "
                       "command later, or add --force to abort that transaction in the copy");
    case KAFKA_REQUEST_TIMED_OUT:
        return text_of("the topic makes no progress on its node");
    default:
        return text_of(kafka_error_name((enum kafka_error)error));
    }
}

/* ---- the procedure ----------------------------------------------------------------------------*/

static void log_restore_report(struct log_restore *r, const struct stray_row *row, int16_t error)
{
    const char *noun = r->is_undeletion ? "log" : "stray log";
    if (r->short_node >= 0) {
        ctl_fail(r->ctl, CTL_FAILED,
                 "the copy has stopped, because a disk of node %d is short of space: free space on "
                 "that node",
                 r->short_node);
    } else {
        ctl_refused(r->ctl, row->log.kind == STRAY_KIND_RECORDS ? "kept records" : noun,
                    row->log.path, error, log_restore_error_text(row, error));
    }
}

bool log_restore_peek(struct log_restore *restore, const struct stray_row *row, int64_t *ret_ms)
{
    const struct alter_stray_request request = { .path = row->log.path,
                                                 .action = STRAY_PEEK,
                                                 .topic = restore->name };
    const struct alter_stray_response step = log_restore_step(restore, row, &request);
    if (step.error != KAFKA_NONE) {
        log_restore_report(restore, row, step.error);
        return false;
    }
    *ret_ms = step.timestamp;
    return true;
}

/* Returns false after reporting a failure. */
static bool log_restore_hold(struct log_restore *r, const struct stray_row *row)
{
    int16_t error = log_restore_request_hold(r, row, STRAY_HOLD);
    /* A node of an earlier release does not know the action, or demands Alter on the cluster. */
    if (error == KAFKA_INVALID_REQUEST || error == KAFKA_CLUSTER_AUTHORIZATION_FAILED) {
        if (row->log.left_ms >= 0 && !r->is_undeletion) {
            ctl_note(r->ctl,
                     "node %d runs an earlier release, which may remove %.*s during the restore",
                     row->node, TEXT_ARG(row->log.path));
        }
        return true;
    }
    if (error != KAFKA_NONE) {
        log_restore_report(r, row, error);
    }
    return error == KAFKA_NONE;
}

/* Copies the source until it is done or yields. Returns false after reporting a failure. */
static bool log_restore_copy(struct log_restore *r, struct log_source *source,
                             struct alter_stray_request request)
{
    const struct stray_row *row = source->row;
    bool forces = args_has(&r->ctl->args, FLAG_FORCE);
    int16_t error = log_restore_walk(r, source, request);
    if (error == KAFKA_CORRUPT_MESSAGE) {
        r->is_damaged = true;
        ctl_note(r->ctl,
                 "the log %.*s on node %d is damaged: --force leaves out its invalid batches%s",
                 TEXT_ARG(stray_row_id(row)), row->node,
                 request.merges ? " and missing offsets"
                                : "; to use another replica, drop this log and begin anew");
    }
    /* A log that may lack markers must leave no transaction open. */
    if (forces && (error == KAFKA_CORRUPT_MESSAGE || log_restore_lacks_outcome(error) ||
                   (error == KAFKA_NONE && source->may_lack_markers))) {
        request.action = STRAY_SALVAGE;
        error = log_restore_walk(r, source, request);
    }
    if (error != KAFKA_NONE) {
        r->differs = error == KAFKA_INVALID_RECORD;
        log_restore_report(r, row, error);
    }
    return error == KAFKA_NONE;
}

/* Returns the unfinished source with the lowest offset, other than `except`; or NULL. */
static struct log_source *log_restore_lowest(struct log_source *first, struct log_source *end,
                                             const struct log_source *except)
{
    struct log_source *lowest = NULL;
    for (struct log_source *s = first; s < end; s++) {
        if (s != except && !s->is_done && (lowest == NULL || s->next < lowest->next)) {
            lowest = s;
        }
    }
    return lowest;
}

/* Copies all sources of a partition by offset. Returns false after reporting a failure. */
static bool log_restore_merge(struct log_restore *r, struct log_source *first,
                              struct log_source *end)
{
    for (struct log_source *s = first; s < end; s++) {
        s->next = s->row->log.start;
    }
    for (struct log_source *s; (s = log_restore_lowest(first, end, NULL)) != NULL;) {
        const struct log_source *successor = log_restore_lowest(first, end, s);
        const struct alter_stray_request request = {
            .action = STRAY_COPY,
            .series_start = first->row->log.start,
            .merges = s->row->log.kind == STRAY_KIND_RECORDS,
            .has_successor = successor != NULL,
            .successor_start = successor != NULL ? successor->next : 0,
            .source_start = s->row->log.start,
            .source_end = s->row->log.end,
        };
        if (!log_restore_copy(r, s, request)) {
            return false;
        }
    }
    return true;
}

/* Aborts the transactions that an interrupted copy has left open. A node of an earlier release does
 * not know that action, and finds no log. Returns false after reporting a failure. */
static bool log_restore_conclude(struct log_restore *r, struct log_source *source)
{
    const struct alter_stray_request request = { .action = STRAY_CONCLUDE };
    int32_t partition = source->partition;
    r->is_unchecked &= r->is_undeletion; /* the step sets it if the partition has records */
    int16_t error = log_restore_walk(r, source, request);
    if (error == KAFKA_NONE && r->is_unchecked && !r->is_undeletion) {
        ctl_fail(
            r->ctl, CTL_FAILED,
            "%.*s-%d may lack records: its source is gone, so it has only what the interrupted "
            "restore has copied",
            TEXT_ARG(r->name), partition);
    }
    if (error == KAFKA_NONE || error == KAFKA_RESOURCE_NOT_FOUND) {
        return true;
    }
    ctl_refused(r->ctl, "partition",
                arena_printf(&r->ctl->admin.arena, "%.*s-%d", TEXT_ARG(r->name), partition), error,
                log_restore_error_text(NULL, error));
    return false;
}

/* Returns true if the node still lists all records of the source, and would go on to keep them
 * without the hold. */
static bool log_restore_source_stays(const struct stray_rows *now, const struct stray_row *source)
{
    bool is_series = source->log.kind == STRAY_KIND_RECORDS, stays = false;
    const struct stray_row *rows = is_series ? now->records : now->items;
    for (size_t i = 0; i < (is_series ? now->n_records : now->n); i++) {
        const struct describe_strays_response_stray *log = &rows[i].log;
        stays |= rows[i].node == source->node && text_equal(log->path, source->log.path) &&
                 log->start <= source->log.start && log->left_ms != 0;
    }
    for (size_t i = 0; i < now->n_nodes && source->log.left_ms != STRAY_LEFT_PERMANENT; i++) {
        stays &= now->nodes[i].id != source->node || now->nodes[i].room < 0 ||
                 now->nodes[i].room > now->nodes[i].margin;
    }
    return stays;
}

/* Returns true if the unfinished topic is proved to have no record that its deletion would lose.
 * Only the metadata of a deleted topic tells which sources an earlier run has had. */
static bool log_restore_is_redundant(const struct log_restore *r)
{
    bool with_bucket = false;
    if (r->exists && !r->is_undeletion) {
        return false;
    }
    for (const struct log_source *s = r->sources; s < r->sources + r->n_sources; s++) {
        if (r->exists && (s->row == NULL || s->may_lack_markers)) {
            return false;
        }
        with_bucket |= s->row != NULL && s->row->log.kind == STRAY_KIND_RECORDS;
    }
    struct stray_rows now;
    bool is_redundant = r->short_node < 0 && !r->has_lost_contact &&
                        stray_rows_read_all(r->ctl, &UUID_ZERO, with_bucket, &now);
    for (size_t i = 0; is_redundant && i < r->n_sources; i++) {
        is_redundant =
            r->sources[i].row == NULL || log_restore_source_stays(&now, r->sources[i].row);
    }
    return is_redundant;
}

static void log_restore_advise(const struct log_restore *r)
{
    if (r->differs && !r->is_undeletion) {
        ctl_note(r->ctl,
                 "the copy in %.*s cannot be continued, for example because its source has been "
                 "compacted: restore under another name with --as, and then delete the unfinished "
                 "topic, which may have the only copy of some records",
                 TEXT_ARG(r->name));
    } else if (log_restore_is_redundant(r)) {
        ctl_note(r->ctl,
                 "all logs are kept, and %.*s takes no writes yet: repeat the command, or delete "
                 "that topic to begin anew%s",
                 TEXT_ARG(r->name),
                 r->is_undeletion
                     ? ", which gives up the transactions that were open in a displaced topic"
                     : "");
    } else {
        ctl_note(
            r->ctl,
            "%.*s takes no writes yet: repeat the command%s. Keep the unfinished topic, "
            "because it holds the sources for a time, and may have the only copy of some records",
            TEXT_ARG(r->name),
            r->is_undeletion ? "" : ", or begin anew under another name with --as");
    }
}

bool log_restore_run(struct log_restore *restore)
{
    restore->short_node = -1;
    if (!restore->exists && !restore->create(restore)) {
        return false;
    }
    restore->queue->unbegun = NULL;
    if (args_has(&restore->ctl->args, FLAG_PLAN)) {
        return true;
    }
    bool is_ok = true;
    restore->held_ns = loop_clock_ns(restore->ctl->admin.loop);
    for (size_t i = 0; is_ok && i < restore->n_sources; i++) {
        is_ok = log_restore_hold(restore, restore->sources[i].row);
    }
    for (size_t i = 0, end = 0; is_ok && i < restore->n_sources; i = end) {
        struct log_source *first = &restore->sources[i];
        while (end < restore->n_sources && restore->sources[end].partition == first->partition) {
            end++;
        }
        restore->gap_end = 0;
        is_ok = first->row != NULL ? log_restore_merge(restore, first, restore->sources + end)
                                   : !restore->exists || log_restore_conclude(restore, first);
    }
    if (!is_ok) {
        log_restore_advise(restore);
    } else if (restore->is_damaged) {
        log_restore_renew_holds(restore);
    }
    return is_ok && restore->finish(restore) && log_restore_open(restore);
}

void log_restore_add_replica(struct create_topics_request_assignment *to, int32_t max, int32_t node)
{
    if (to->n_broker_ids < max && !ids_have(to->broker_ids, to->n_broker_ids, node)) {
        to->broker_ids[to->n_broker_ids++] = node;
    }
}

void log_restore_put(const struct log_restore *restore, const struct stray_row *row, bool is_kept)
{
    struct output *output = &restore->ctl->output;
    const char *state = is_kept ? "kept" : "restored";
    output_text(output, restore->name);
    output_number(output, row->log.partition);
    output_number(output, row->node);
    output_number(output, row->log.start);
    output_number(output, row->log.end);
    output_text(output, text_of(args_has(&restore->ctl->args, FLAG_PLAN) ? "planned" : state));
    output_text(output, row->log.path);
}
