/* The room on the disks that the copy of a restore needs, before it begins and while it runs. */
#include "log_restore_parts.h"

#include <inttypes.h>

/* A node measures its disk once a second, and needs a moment to remove other kept data. */
static const struct polling_rule LOG_RESTORE_SHORTAGE = { .pause_ms = 100,
                                                          .n_pauses = 25,
                                                          .is_fixed = true };

/* A step copies about half a megabyte. */
enum { LOG_RESTORE_STEPS_PER_CHECK = 4, LOG_RESTORE_STEPS_PER_LOOKUP = 256 };

struct planned_copy {
    struct planned_copy *next;
    int32_t node;
    int64_t bytes;
};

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

bool log_restore_has_room(const struct log_restore *restore, const struct log_layout *layout,
                          const struct create_topics_request_assignment *all)
{
    const struct stray_rows *held = &layout->held;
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
        for (size_t i = 0; i < restore->n_sources; i++) {
            const struct log_source *source = &restore->sources[i];
            const struct create_topics_request_assignment *to = &all[source->partition];
            needed += ids_have(to->broker_ids, to->n_broker_ids, node->id) ? source->bytes : 0;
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

bool log_restore_keeps_room(struct log_restore *r, int32_t partition,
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
        r->is_short = r->short_node >= 0;
    } while (r->is_short && polling_pause(&polling));
    return !r->is_short;
}
