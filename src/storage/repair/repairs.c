/* Repairs of damaged logs, one at a time.
 *
 *     QUEUED      waits until no compaction or other operation works on the log's files
 *     FLUSHING    the segments are listed; a checkpoint brings all of them into their files
 *     SURVEYING   jobs read them, and find the unreadable ranges. A verification ends here
 *     REWRITING   each damaged segment is copied, and replaced as a compacted one is
 *     SAVING      the log is sound; a checkpoint records that
 *
 * A crash leaves each segment as it was, or repaired. What else can go wrong: the log is truncated
 * or deleted, the store stops, or the disk is full: the partial output is removed. */
#include "repair_job.h"

#include "storage/transactions/log_txns.h"

#include <chronik/base/crc32c.h>
#include <chronik/base/states.h>
#include <errno.h>

enum repair_state {
    REPAIR_QUEUED,
    REPAIR_FLUSHING,
    REPAIR_SURVEYING,
    REPAIR_REWRITING,
    REPAIR_SAVING
};

static const struct state REPAIR_STATES[] = {
    [REPAIR_QUEUED] = { "queued", .next = STATE(REPAIR_FLUSHING), .initial = true },
    [REPAIR_FLUSHING] = { "flushing", .next = STATE(REPAIR_SURVEYING) },
    [REPAIR_SURVEYING] = { "surveying", .next = STATE(REPAIR_REWRITING) },
    [REPAIR_REWRITING] = { "rewriting", .next = STATE(REPAIR_SAVING) },
    [REPAIR_SAVING] = { "saving", .next = 0 },
};

struct repair_op {
    struct list link;          /* in the store's repairs */
    struct log *log;           /* a reference */
    struct log_repair *caller; /* NULL: cancelled, or begun by the store */
    bool gives_up;
    unsigned state;
    int error;
    uint64_t n_checkpoints; /* the count that is awaited */
    uint32_t n_truncations; /* of the log when its segments were listed */
    uint64_t prepend_lsn;   /* likewise */
    struct repair_input *inputs;
    uint32_t n_inputs, at;
    int64_t start, end; /* of the log when its segments were listed */
    struct lost_range *gaps;
    size_t n_gaps;
    bool running; /* a job owns `files` */
    struct repair_job files;
};

static void repair_free(struct repair_op *op)
{
    if (op->state != REPAIR_QUEUED) {
        repair_job_release(&op->files);
    }
    for (uint32_t i = 0; i < op->n_inputs; i++) {
        segment_unref(op->inputs[i].segment);
    }
    free(op->inputs);
    free(op->gaps);
    log_unref(op->log);
    free(op);
}

static void repair_finish(struct repair_op *op)
{
    struct log_repair *caller = op->caller;
    list_remove(&op->link);
    op->log->repairing = false;
    store_defer_work(op->log->store);
    if (caller != NULL) {
        caller->op = NULL;
        caller->lost = op->files.losses.ranges;
        caller->n_lost = op->files.losses.n_ranges;
        caller->gaps = op->gaps;
        caller->n_gaps = op->n_gaps;
        caller->digest = op->files.losses.digest;
        caller->kept = op->files.kept_bytes > 0 ? op->files.kept_path : NULL;
        caller->done(caller, op->error);
    }
    repair_free(op);
}

/* Returns the error that ends the repair, or 0. */
static int repair_check(const struct repair_op *op)
{
    const struct log *log = op->log;
    if (op->error != 0) {
        return op->error;
    }
    if (!store_takes_changes(log->store)) {
        return -EIO;
    }
    if (log->store->space.full) {
        return -ENOSPC;
    }
    if (log_is_deleted(log)) {
        return -ESTALE;
    }
    if (op->at < op->n_inputs &&
        (op->inputs[op->at].segment->removed || log->n_truncations != op->n_truncations ||
         log->prepend_lsn != op->prepend_lsn)) {
        return -ESTALE;
    }
    return op->files.error;
}

/* Moves to a state that waits for a checkpoint that has not begun yet. */
static void repair_await_checkpoint(struct repair_op *op, enum repair_state state)
{
    struct store *store = op->log->store;
    state_move(REPAIR_STATES, &op->state, state);
    op->n_checkpoints = store->stats.checkpoints + (store->checkpoints.running != NULL ? 2 : 1);
    checkpoint_request(store);
}

static void repair_begin(struct repair_op *op)
{
    struct log *log = op->log;
    struct store *store = log->store;
    struct repair_job *j = &op->files;
    struct segment *last = log_last_segment(log);
    if (op->gives_up && last != NULL && last->bytes > 0) {
        log_close_last_segment(log);
    }
    op->start = log->start;
    op->end = log->end;
    op->n_truncations = log->n_truncations;
    op->prepend_lsn = log->prepend_lsn;
    op->inputs = mem_zalloc_array(log->n_segments, sizeof *op->inputs);
    for (uint32_t i = 0; i < log->n_segments; i++) {
        struct segment *segment = log->segments[i];
        int64_t n_offsets = min_i64(log_segment_end(log, i) - segment->base, INT64_C(1) << 31);
        op->inputs[op->n_inputs++] = (struct repair_input){
            .segment = segment_ref(segment),
            .base = segment->base,
            .end = segment->base + n_offsets,
            .bytes = segment->bytes,
            .may_have_excess = log->damage_persists && segment->closed && n_offsets > 0,
        };
    }
    j->dir = log_dir_path(log);
    j->parent = store->path;
    j->kept_path = mem_sprintf("%s/%.200s-%d.%lld.damaged", store->path, log->topic,
                               (int)log->partition, (long long)loop_wall_ms(store->loop));
    j->config = log->config;
    for (size_t i = 0; i < log->epochs.n; i++) {
        epochs_assign(&j->epochs, log->epochs.entries[i].epoch,
                      log->epochs.entries[i].start_offset);
    }
    losses_init(&j->losses, log);
    repair_await_checkpoint(op, REPAIR_FLUSHING);
}

/* ---- segment by segment -----------------------------------------------------------------------*/

static void repair_install(struct repair_op *op, const struct segment *old)
{
    struct repair_job *j = &op->files;
    uint32_t i = 0;
    check(log_segment_of(op->log, old->base, &i) == old && old->closed);
    check(old->written == j->input->bytes && old->lsn <= op->log->store->checkpoints.saved_lsn);
    j->plan->created_ms = old->created_ms;
    j->plan->modified_ms = old->modified_ms;
    j->plan->purged = old->purged;
    log_replace(op->log, i, 1, j->plan, j->out);
    j->plan = NULL;
    j->out = NULL;
}

static void repair_slice_done(struct job *job)
{
    struct repair_op *op = container_of(job, struct repair_op, files.job);
    op->running = false;
    store_job_end(op->log->store);
    op->error = repair_check(op);
    if (op->error != 0 || op->files.is_midway) {
        return;
    }
    const struct repair_input *in = &op->inputs[op->at++];
    if (op->state == REPAIR_REWRITING) {
        repair_install(op, in->segment);
    } else if (in->end_range > in->first_range) {
        log_set_damage_at(op->log, in->segment, op->files.losses.ranges[in->first_range].at);
    }
}

static void repair_start_slice(struct repair_op *op, void (*run)(struct job *job))
{
    op->running = true;
    op->files.input = &op->inputs[op->at];
    store_job_start(op->log->store, &op->files.job, run, repair_slice_done);
}

static void repair_rewrite(struct repair_op *op)
{
    for (; op->at < op->n_inputs; op->at++) {
        const struct repair_input *in = &op->inputs[op->at];
        if (!in->segment->removed && (in->end_range > in->first_range || in->excess > 0)) {
            repair_start_slice(op, repair_job_rewrite);
            return;
        }
    }
    log_clear_damage(op->log);
    log_resume_txn_search(op->log); /* the damage has ended the last search */
    repair_await_checkpoint(op, REPAIR_SAVING);
}

/* A segment that recovery found short or missing has left no bytes, but a gap between segments. */
static void repair_find_gaps(struct repair_op *op)
{
    int64_t next = op->start;
    op->gaps = mem_zalloc_array((size_t)op->n_inputs + 1, sizeof *op->gaps);
    for (uint32_t i = 0; i <= op->n_inputs; i++) {
        const int64_t gap[] = { next, i < op->n_inputs ? op->inputs[i].base : op->end };
        if (gap[0] < gap[1]) {
            op->gaps[op->n_gaps++] = (struct lost_range){ .first = gap[0], .end = gap[1] };
            op->files.losses.digest = crc32c(op->files.losses.digest, gap, sizeof gap);
        }
        if (i < op->n_inputs) {
            next = max_i64(next, op->inputs[i].read_end);
        }
    }
}

static void repair_survey(struct repair_op *op)
{
    if (op->at < op->n_inputs) {
        repair_start_slice(op, repair_job_survey);
        return;
    }
    if (op->log->damage_persists) {
        repair_find_gaps(op);
    }
    if (op->log->suspect) {
        log_clear_damage(op->log);
    }
    if (op->gives_up && op->caller->digest != op->files.losses.digest) {
        op->error = -ESTALE;
    }
    if (!op->gives_up || op->error != 0) {
        repair_finish(op);
        return;
    }
    losses_finish(&op->files.losses);
    state_move(REPAIR_STATES, &op->state, REPAIR_REWRITING);
    op->at = 0;
    repair_rewrite(op);
}

static void repair_advance(struct repair_op *op)
{
    struct log *log = op->log;
    switch (op->state) {
    case REPAIR_QUEUED:
        log->repairing = true;
        if (list_empty(&log->ops) && !cleaner_works_on(log)) {
            repair_begin(op);
        }
        break;
    case REPAIR_FLUSHING:
        state_move(REPAIR_STATES, &op->state, REPAIR_SURVEYING);
        repair_survey(op);
        break;
    case REPAIR_SURVEYING:
        repair_survey(op);
        break;
    case REPAIR_REWRITING:
        repair_rewrite(op);
        break;
    default:
        repair_finish(op);
    }
}

void repairs_work(struct store *store)
{
    if (list_empty(&store->repairs)) {
        return;
    }
    struct repair_op *op = container_of(list_first(&store->repairs), struct repair_op, link);
    if (op->running) {
        return;
    }
    op->error = repair_check(op);
    if (op->error != 0 && op->files.out != NULL && !store->closing.abandoned) {
        repair_start_slice(op, repair_job_abort);
    } else if (op->error != 0) {
        repair_finish(op);
    } else if (store->stats.checkpoints >= op->n_checkpoints) {
        repair_advance(op);
    }
}

/* ---- entry points -----------------------------------------------------------------------------*/

static struct repair_op *repair_enqueue(struct log *log)
{
    struct repair_op *op = mem_zalloc(sizeof *op);
    op->log = log_ref(log);
    state_start(REPAIR_STATES, &op->state, REPAIR_QUEUED);
    list_push_back(&log->store->repairs, &op->link);
    store_defer_work(log->store);
    return op;
}

void log_repair(struct log *log, struct log_repair *repair)
{
    struct repair_op *op = repair_enqueue(log);
    op->caller = repair;
    op->gives_up = repair->gives_up;
    repair->op = op;
}

void log_repair_cancel(struct log_repair *repair)
{
    struct repair_op *op = repair->op;
    if (op == NULL) {
        return;
    }
    struct store *store = op->log->store;
    repair->op = NULL;
    if (list_first(&store->repairs) != &op->link) {
        list_remove(&op->link);
        repair_free(op);
        return;
    }
    op->caller = NULL;
    op->error = -ECANCELED;
    store_defer_work(store);
}

bool log_may_lack_records(const struct log *log)
{
    return log->damage != NULL && log->damage_persists;
}

bool log_is_suspect(const struct log *log)
{
    return log->suspect;
}

void store_verify_suspects(struct store *store)
{
    if (store->n_damaged == 0 || !list_empty(&store->repairs)) {
        return;
    }
    map_each (node, &store->logs) {
        struct log *log = container_of(node, struct log, node);
        if (log->suspect) {
            repair_enqueue(log);
        }
    }
}

uint64_t store_damaged_logs(const struct store *store)
{
    return store->n_damaged;
}
