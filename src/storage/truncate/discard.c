/* Removing logs from the store (chronik/storage/discard.h).
 *
 * Files that are not kept are deleted at once, journal first (log_ops.c). Kept files must hold the
 * whole log, since the journal drops a deleted log's records: so a checkpoint comes first. */
#include "storage/internal.h"

#include <chronik/base/states.h>
#include <chronik/storage/discard.h>

#include <errno.h>

enum { DISCARD_JOBS_MAX = 8 };

/* A deleted log that never had a record leaves a directory too, so a restore can tell it from a
 * lost log. Each directory costs several flushes, so a store keeps only about this many. */
enum { DISCARD_UNUSED_MAX = 1000 };

/* The note's reason also marks the strays of log_keep_range() across restarts. */
#define DISCARD_WHY_RANGE "neither the bucket nor the leader had these records"

/* The precondition of each reason, and the fate of the files. */
static const struct discard_rule {
    bool needs_copy, needs_empty;
    bool is_last;          /* no other log of the partition follows on this node */
    const char *why_kept;  /* for the operator; NULL: the files are removed */
    const char *why_grace; /* NULL: removed files have no grace period */
} DISCARD_RULES[] = {
    [DISCARD_DELETED] = { .is_last = true, .why_grace = "its topic was deleted" },
    [DISCARD_MOVED] = { .needs_copy = true,
                        .is_last = true,
                        .why_grace = "the partition has moved to other nodes" },
    [DISCARD_DUPLICATE] = { .why_kept = NULL },
    [DISCARD_EMPTY] = { .needs_empty = true },
    [DISCARD_REFETCH] = { .why_kept = "the replica was being fetched again" },
    [DISCARD_DIVERGED] = { .why_kept = "the partition went on with another history" },
    [DISCARD_UNASSIGNED] = { .why_kept = "the metadata had no replica of it in this directory" },
};

enum discard_op_state {
    DISCARD_OP_WAITING,  /* for a checkpoint, or for the job of another discard of the log */
    DISCARD_OP_WORKING,  /* the job runs */
    DISCARD_OP_READY,    /* the job has succeeded */
    DISCARD_OP_DELETING, /* log_op_delete() has the log */
};

static const struct state DISCARD_OP_STATES[] = {
    [DISCARD_OP_WAITING] = { "waiting",
                             .next = STATE(DISCARD_OP_WORKING) | STATE(DISCARD_OP_DELETING),
                             .initial = true },
    [DISCARD_OP_WORKING] = { "working",
                             .next = STATE(DISCARD_OP_WAITING) | STATE(DISCARD_OP_READY) },
    [DISCARD_OP_READY] = { "ready", .next = STATE(DISCARD_OP_DELETING) },
    [DISCARD_OP_DELETING] = { "deleting", .next = 0 },
};

/* A discard that keeps files. */
struct discard_op {
    struct list link;        /* in store->discards.waiting, until the log is deleted */
    struct discard *discard; /* NULL: cancelled */
    struct log *log;         /* a reference */
    unsigned state;          /* enum discard_op_state */
    enum discard_reason reason;
    char *dir; /* where the files are kept; NULL until discard_name() */
    const char *why;
    struct stray_terms terms;
    struct discard own; /* stands in for a caller that does not wait */
    bool gives_up;      /* the disk has no room for a grace period */
    bool makes_dir;     /* the log has an offset, but no directory */

    struct job job; /* marks the log's directory, or copies from it */
    char *log_dir;
    struct uuid topic_id;
    int64_t start;     /* of the log */
    int64_t committed; /* as in struct stray_dir */
    struct backup_range range;
    bool copies; /* copies the records [offset, end); the log stays */
    bool fails_if_full;
    int64_t offset, end;    /* `end` is INT64_MAX for a suffix */
    uint64_t lsn;           /* of a range: a checkpoint that covers this has it in files */
    int64_t log_end;        /* when the copy of a range began */
    uint32_t n_truncations; /* of the log, when the copy of a range began */
    char *draft;            /* the name of a range's directory until it is complete */
    uint64_t spared_bytes;  /* as in struct backup_links */
    int error;
    uint64_t retries_at; /* the job is not repeated before stats.checkpoints reaches this */
};

static bool discard_copies_range(const struct discard_op *op)
{
    return op->copies && op->end < INT64_MAX;
}

/* Returns true if the records are durable in their files. Only a range allows further appends. */
static bool discard_is_saved(const struct discard_op *op)
{
    const struct log *log = op->log;
    const struct segment *last = log_last_segment(log);
    if (discard_copies_range(op)) {
        return op->lsn <= log->store->checkpoints.saved_lsn;
    }
    return log->tail.written == log->tail.end &&
           (last == NULL || last->lsn <= log->store->checkpoints.saved_lsn);
}

/* The invariants of a discard that has just entered its state. */
static void discard_check_invariants(const struct discard_op *op)
{
    check((op->state == DISCARD_OP_WORKING) == (op->log->discarding == op));
    check((op->state == DISCARD_OP_DELETING) == list_empty(&op->link));
    if (op->state == DISCARD_OP_WORKING) {
        check(op->dir != NULL && !log_is_deleted(op->log) && discard_is_saved(op));
    } else if (op->state == DISCARD_OP_DELETING) { /* rule 25: only a grace period may be cut */
        check(!op->copies && (op->gives_up || (op->error == 0 && discard_is_saved(op))));
    }
}

static void discard_move(struct discard_op *op, enum discard_op_state state)
{
    state_move(DISCARD_OP_STATES, &op->state, state);
    discard_check_invariants(op);
}

static void discard_name(struct discard_op *op)
{
    if (op->dir == NULL) {
        op->dir = log_renamed_path(op->log, LOG_DIR_STRAY);
        op->log_dir = log_dir_path(op->log);
    }
}

static void discard_finish(struct discard_op *op, int error)
{
    struct log *log = op->log;
    struct store *store = log->store;
    list_remove(&op->link);
    store->discards.n_running--;
    if (error == 0 && discard_copies_range(op) && op->terms.since_ms == 0) {
        log->kept_range.from = op->offset;
        log->kept_range.to = op->end;
        log->kept_range.n_truncations = op->n_truncations;
    }
    if (op->copies || op->makes_dir) {
        stray_dirs_scan(store);
    }
    if (!op->copies && store_takes_changes(store)) { /* see discards_hold_name() */
        store->space.want_room = true;
        store_defer_work(store);
    }
    if (op->discard != NULL && op->discard != &op->own) {
        op->discard->op = NULL;
        op->discard->done(op->discard, error);
    }
    free(op->dir);
    free(op->log_dir);
    free(op->draft);
    free(op);
    log_unref(log);
}

static void discard_deleted(void *arg, int error)
{
    struct discard_op *op = arg;
    if (error == 0 && op->reason == DISCARD_REFETCH) {
        backup_add(op->log, op->dir, &op->range);
    } else if (error == 0 && op->reason == DISCARD_UNASSIGNED &&
               store_takes_changes(op->log->store)) {
        log_leave_backup(op->log);
    }
    discard_finish(op, error);
}

/* `to_dir` NULL: the files are not kept. */
static void discard_delete(struct discard_op *op, const char *to_dir)
{
    list_remove(&op->link);
    discard_move(op, DISCARD_OP_DELETING);
    log_op_delete(op->log, to_dir, discard_deleted, op);
}

/* After a crash, the next start removes the draft. */
static int discard_link_range(const struct discard_op *op)
{
    struct backup_links links = { .dir = op->log_dir,
                                  .to_dir = op->draft,
                                  .topic_id = &op->topic_id,
                                  .start = op->offset,
                                  .end = op->end,
                                  .is_only_copy = op->terms.since_ms == 0,
                                  .spared_bytes = op->spared_bytes,
                                  .limit = op->log_end };
    int error = backup_link(&links);
    const struct stray_dir dir = { .terms = op->terms,
                                   .path = op->dir,
                                   .topic = op->log->topic,
                                   .why = mem_strdup(op->why),
                                   .start = max_i64(op->start, links.start),
                                   .end = links.limit,
                                   .committed = op->committed,
                                   .bytes = links.bytes,
                                   .own_bytes = links.own_bytes };
    if (error == 0) {
        error = stray_write_links_note(op->draft, &dir);
        error = links.is_only_copy && file_error_is_full(error) ? 0 : error; /* stays without it */
    }
    free(dir.why);
    error = error == 0 ? file_rename(op->draft, op->dir) : error;
    if (error != 0) {
        dir_remove_all(op->draft);
    }
    return error == 0 ? dir_sync(op->log->store->path) : error;
}

static void discard_run(struct job *job)
{
    struct discard_op *op = container_of(job, struct discard_op, job);
    if (discard_copies_range(op)) {
        op->error = discard_link_range(op);
        return;
    }
    if (op->copies) {
        op->error = backup_copy(op->log_dir, op->dir, &op->topic_id, op->offset);
    } else if (op->makes_dir) {
        op->error = log_dir_make(op->dir, &op->topic_id, op->dir);
        op->error = op->error == 0 ? log_dir_sync(op->dir) : op->error;
    } else {
        op->error = backup_mark(op->log_dir, op->reason == DISCARD_REFETCH ? &op->range : NULL);
    }
    if (op->error == 0 && op->terms.kind != STRAY_KIND_SET_ASIDE) {
        op->error = stray_write_terms(op->makes_dir ? op->dir : op->log_dir, op->dir,
                                      text_of(op->log->topic), op->start, op->why, &op->terms);
    } else if (op->error == 0) {
        op->error = stray_write_note(op->copies ? op->dir : op->log_dir, text_of(op->log->topic),
                                     op->start, op->committed, op->why);
    }
    if (op->error == 0 && (op->copies || op->makes_dir)) {
        op->error = dir_sync(op->log->store->path);
    }
    if (op->fails_if_full && file_error_is_full(op->error)) {
        dir_remove_all(op->dir); /* an incomplete copy; the log still has its records */
    }
}

/* On a full disk the job is repeated after the next checkpoint. */
static void discard_ran(struct job *job)
{
    struct discard_op *op = container_of(job, struct discard_op, job);
    struct store *store = op->log->store;
    op->log->discarding = NULL;
    store->discards.n_jobs--;
    op->retries_at = op->error != 0 ? store->stats.checkpoints + 1 : 0;
    op->gives_up |= op->terms.since_ms > 0 && op->error != 0 && op->error != -EIO;
    discard_move(op, op->error == 0 ? DISCARD_OP_READY : DISCARD_OP_WAITING);
    store_job_end(store);
    if (file_error_is_full(op->error)) {
        store_changed(store); /* an idle store would have none */
    } else if (op->error != 0 && !op->gives_up) {
        store_fail(store, op->error, "keep the files of a log");
    }
    store->discards.changed = true;
}

/* The high watermark is saved with a delay, so after a crash it may be below committed records. */
static int64_t discard_committed_end(const struct log *log)
{
    int64_t doubted = store_recovery(log->store)->clean ? 0 : min_i64(log->recovered_end, log->end);
    return max_i64(log->high_watermark, doubted);
}

void discards_work(struct store *store)
{
    struct discards *discards = &store->discards;
    bool checkpointed = discards->checkpoints_seen != store->stats.checkpoints;

    /* A discard that failed on a full disk is not retried until a checkpoint has succeeded. */
    if (!checkpointed && !discards->changed && store_takes_changes(store)) {
        return;
    }
    discards->checkpoints_seen = store->stats.checkpoints;
    discards->changed = false;
    if (checkpointed) {
        backup_trim(store);
    }
    list_each (link, &store->discards.waiting) {
        struct discard_op *op = container_of(link, struct discard_op, link);
        if (discards->n_jobs == DISCARD_JOBS_MAX) {
            break;
        }
        if (op->log->discarding != NULL) {
            continue;
        }
        bool is_ready = op->state == DISCARD_OP_READY;
        if (op->discard == NULL || log_is_deleted(op->log) || !store_takes_changes(store)) {
            discard_finish(op, -EIO);
        } else if (op->gives_up && !is_ready && op->copies) {
            discard_finish(op, -ENOSPC);
        } else if (op->gives_up && !is_ready) {
            discard_delete(op, NULL);
        } else if (op->copies && (is_ready || (op->fails_if_full && op->error != 0))) {
            discard_finish(op, op->error);
        } else if (op->copies && cleaner_works_on(op->log)) {
            cleaner_stop(store); /* it would replace files while they are being copied */
        } else if (!discard_is_saved(op) ||
                   ((op->copies || op->terms.counts_files || !op->log->has_dir) &&
                    !list_empty(&op->log->ops))) {
            checkpoint_request(store); /* an operation may change or create the directory */
        } else if (store->stats.checkpoints < op->retries_at) {
            continue;
        } else if (!is_ready) {
            discard_name(op);
            op->log->discarding = op;
            discard_move(op, DISCARD_OP_WORKING);
            discards->n_jobs++;
            op->makes_dir = op->terms.since_ms > 0 && !op->log->has_dir;
            op->start = op->log->start;
            op->committed = discard_committed_end(op->log);
            op->spared_bytes = room_kept(store);
            op->range = backup_range_of(op->log);
            store_job_start(store, &op->job, discard_run, discard_ran);
        } else {
            discard_delete(op, op->dir);
        }
    }
}

bool discards_hold_name(const struct log *log)
{
    list_each (link, &log->store->discards.waiting) {
        const struct log *other = container_of(link, struct discard_op, link)->log;
        if (other != log && other->partition == log->partition &&
            store_names_match(log->store, log_topic(other), log_topic(log))) {
            list_remove(link);
            list_push_front(&log->store->discards.waiting, link);
            return true;
        }
    }
    return false;
}

bool discards_work_on(const struct log *log)
{
    list_each (link, &log->store->discards.waiting) {
        if (container_of(link, struct discard_op, link)->log == log) {
            return true;
        }
    }
    return kept_prefix_is_pending(log);
}

void discards_wake(struct store *store)
{
    if (!list_empty(&store->discards.waiting)) {
        store->discards.changed = true;
        store_defer_work(store);
    }
}

void discards_give_up_grace(struct store *store)
{
    list_each (link, &store->discards.waiting) {
        struct discard_op *op = container_of(link, struct discard_op, link);
        op->gives_up = op->terms.since_ms > 0;
    }
    discards_wake(store);
}

bool discards_write_to(const struct store *store, const char *dir)
{
    list_each (link, &store->discards.waiting) {
        const struct discard_op *op = container_of(link, struct discard_op, link);
        if (op->dir != NULL && strcmp(op->dir, dir) == 0) {
            return true;
        }
    }
    return false;
}

static struct discard_op *discard_begin(struct log *log, struct discard *discard)
{
    struct store *store = log->store;
    struct discard_op *op = mem_zalloc(sizeof *op);
    state_start(DISCARD_OP_STATES, &op->state, DISCARD_OP_WAITING);
    op->discard = discard;
    op->reason = discard->reason;
    op->why = DISCARD_RULES[op->reason].why_kept;
    op->log = log_ref(log);
    if (log->state != LOG_LEAVING) { /* thousands may leave in one turn, and are named later */
        discard_name(op);
    }
    op->topic_id = log->topic_id;
    discard->op = op;
    discard->dir = op->dir;
    list_push_back(&store->discards.waiting, &op->link);
    store->discards.n_running++;
    log_check_invariants(log);
    discards_wake(store);
    return op;
}

/* Returns false if the log gets no grace period. A damaged log is no complete copy of its topic. */
static bool discard_begin_grace(struct log *log, struct discard *discard)
{
    const char *why = DISCARD_RULES[discard->reason].why_grace;
    bool is_deleted = discard->reason == DISCARD_DELETED;
    bool has_appeared = log->state == LOG_APPEARED;
    bool is_whole = is_deleted && log->damage == NULL;
    struct stray_terms terms;
    size_t n_unused = log->store->strays.known.n_unused + log->store->discards.n_running;
    bool proves_empty = is_whole && !has_appeared && n_unused < DISCARD_UNUSED_MAX;
    if (why == NULL || (log->end == (is_deleted ? 0 : log->start) && !proves_empty) ||
        !grace_begin(log, is_whole ? STRAY_KIND_DELETED : STRAY_KIND_REPLICA, &terms)) {
        return false;
    }
    if (is_deleted) {
        log_set_state(log, LOG_LEAVING);
    }
    struct discard_op *op = discard_begin(log, discard);
    op->terms = has_appeared ? (struct stray_terms){ .kind = STRAY_KIND_FOUND } : terms;
    op->terms.counts_files &= is_whole && log->start < log->end;
    op->why = has_appeared ? "it was moved into the log directory by hand" : why;
    if (is_deleted) {
        op->discard = &op->own;
        discard->op = NULL;
    }
    return true;
}

int log_discard(struct log *log, struct discard *discard)
{
    const struct discard_rule *rule = &DISCARD_RULES[discard->reason];
    discard->dir = NULL;
    discard->op = NULL;
    if (!store_takes_changes(log->store)) {
        return -EIO;
    }
    if (log->state == LOG_LEAVING) {
        return 0;
    }
    if ((rule->needs_copy && discard->n_in_sync == 0) ||
        (rule->needs_empty && log->start < log->end)) {
        return -EPERM;
    }
    if (rule->is_last) {
        log_drop_backup(log);
    }
    if (discard_begin_grace(log, discard)) {
        return log->state == LOG_LEAVING ? 0 : -EINPROGRESS;
    }
    if (rule->is_last && log->state == LOG_APPEARED) { /* the reason is older than these files */
        char *dir = log_renamed_path(log, LOG_DIR_STRAY);
        log_op_delete(log, dir, NULL, NULL);
        free(dir);
        return 0;
    }
    if (rule->why_kept == NULL || (!log->has_dir && tail_is_empty(&log->tail))) {
        log_op_delete(log, NULL, NULL, NULL);
        return 0;
    }
    discard_begin(log, discard);
    return -EINPROGRESS;
}

/* Two logs that have a record of one epoch at one offset are equal up to there (KIP-101). */
bool log_is_prefix_of(const struct log *log, const struct log *other)
{
    int64_t last = log->end - 1;
    if (other->damage != NULL || log->end > other->durable_end) {
        return false;
    }
    return last < log->start ||
           (last >= other->start && log_epoch_at(log, last) == log_epoch_at(other, last));
}

static struct discard_op *discard_begin_copy(struct log *log, int64_t from, int64_t to,
                                             struct discard *discard)
{
    struct discard_op *op = discard_begin(log, discard);
    op->reason = DISCARD_DIVERGED;
    op->why = DISCARD_RULES[op->reason].why_kept;
    op->copies = true;
    op->fails_if_full = discard->fails_if_full;
    op->offset = from;
    op->end = to;
    return op;
}

int log_keep_suffix(struct log *log, int64_t offset, struct discard *discard)
{
    if (!store_takes_changes(log->store)) {
        return -EIO;
    }
    discard_begin_copy(log, offset, INT64_MAX, discard);
    log->has_kept_suffix = true;
    return -EINPROGRESS;
}

int log_keep_range(struct log *log, int64_t from, int64_t to, struct discard *discard)
{
    check(log->start <= from && from < to && to <= log->end);
    if (!store_takes_changes(log->store)) {
        return -EIO;
    }
    struct stray_terms terms = { 0 };
    if (discard->has_grace &&
        (store_is_short_of_space(log->store) || !grace_begin(log, STRAY_KIND_REPLICA, &terms) ||
         terms.since_ms == 0)) {
        return -EPERM;
    }
    const struct segment *last = log_last_segment(log); /* markers may lie anywhere after `to` */
    struct discard_op *op = discard_begin_copy(log, from, to, discard);
    op->terms = terms;
    op->why = discard->has_grace
                  ? "the log start offset passed these records while the replica was away"
                  : DISCARD_WHY_RANGE;
    op->draft = log_renamed_path(log, LOG_DIR_DELETE);
    op->lsn = last != NULL ? last->lsn : 0;
    op->log_end = log->end;
    op->n_truncations = log->n_truncations;
    return -EINPROGRESS;
}

bool discard_is_kept_range(const struct stray_dir *dir)
{
    return strcmp(dir->why, DISCARD_WHY_RANGE) == 0;
}

bool log_has_kept_range(const struct log *log, int64_t from, int64_t to)
{
    const struct stray_list *known = &log->store->strays.known;
    bool is_kept = log->kept_range.from <= from && to <= log->kept_range.to &&
                   log->kept_range.n_truncations == log->n_truncations;
    for (size_t i = 0; i < known->n && !is_kept; i++) {
        const struct stray_dir *dir = &known->items[i];
        is_kept = dir->partition == log->partition && uuid_equal(&dir->topic_id, &log->topic_id) &&
                  dir->start <= from && to <= dir->end && dir->end <= log->end &&
                  discard_is_kept_range(dir) && dir->last_epoch == log_epoch_at(log, dir->end - 1);
    }
    return is_kept;
}

void log_discard_cancel(struct discard *discard)
{
    struct discard_op *op = discard->op;
    if (op != NULL) {
        op->discard = NULL;
        discard->op = NULL;
    }
}
