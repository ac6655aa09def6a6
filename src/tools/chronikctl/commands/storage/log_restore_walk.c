/* A walk through one source of a restore, which copies or compares it.
 *
 * A node handles one piece for each request. If the node does not lead, it is elected, and its walk
 * begins anew. A walk that makes no progress fails. */
#include "log_restore_parts.h"

#include <inttypes.h>

/* The wait for the end of a transaction that is open at the end of a source. */
static const struct polling_rule LOG_RESTORE_OUTCOME = { .pause_ms = 100, .limit_ms = 5000 };

/* A long log takes millions of steps, so each step has an arena of its own. */
struct alter_stray_response log_restore_step(const struct log_restore *r,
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

bool log_restore_lacks_outcome(int16_t error)
{
    return error == KAFKA_CONCURRENT_TRANSACTIONS || error == KAFKA_REPLICA_NOT_AVAILABLE;
}

int16_t log_restore_walk(struct log_restore *r, struct log_source *source,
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

void log_restore_report(struct log_restore *r, const struct stray_row *row, int16_t error)
{
    const char *noun = r->is_undeletion ? "log" : "stray log";
    if (r->is_short) {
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
