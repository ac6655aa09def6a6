/* The holds that keep the sources of a restore from expiring or giving up their space. */
#include "log_restore_parts.h"

enum { LOG_RESTORE_RENEWAL_MS = STRAY_HOLD_MS / 6 };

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

void log_restore_keep_holds(struct log_restore *r)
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

bool log_restore_hold(struct log_restore *r, const struct stray_row *row)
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

/* Only the metadata of a deleted topic tells which sources an earlier run has had. */
bool log_restore_is_redundant(const struct log_restore *r)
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
    bool is_redundant = !r->is_short && !r->has_lost_contact &&
                        stray_rows_read_all(r->ctl, &UUID_ZERO, with_bucket, &now);
    for (size_t i = 0; is_redundant && i < r->n_sources; i++) {
        is_redundant =
            r->sources[i].row == NULL || log_restore_source_stays(&now, r->sources[i].row);
    }
    return is_redundant;
}
