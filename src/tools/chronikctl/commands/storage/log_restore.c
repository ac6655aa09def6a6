/* The procedure of log_restore.h, from the holds on. After a failure, the topic stays closed. */
#include "log_restore_parts.h"

/* Copies the source until it is done or yields. Returns false after reporting a failure. */
static bool log_restore_copy(struct log_restore *r, struct log_source *source,
                             struct alter_stray_request request)
{
    const struct stray_row *row = source->row;
    bool forces = args_has(&r->ctl->args, FLAG_FORCE);
    int16_t error = log_restore_walk(r, source, request);
    if (error == KAFKA_CORRUPT_MESSAGE && !forces && r->gap_end > 0 &&
        r->gap_end <= row->log.start) {
        r->has_lost_source = true;
        ctl_fail(r->ctl, CTL_FAILED,
                 "these records have expired, were dropped, or have given up their space. --force "
                 "finishes %.*s without them; or delete that topic, which frees its space",
                 TEXT_ARG(r->name));
        return false;
    }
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
    if (!is_ok && !restore->has_lost_source) {
        log_restore_advise(restore);
    } else if (is_ok && restore->is_damaged) {
        log_restore_renew_holds(restore);
    }
    return is_ok && restore->finish(restore) && log_restore_open(restore);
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
