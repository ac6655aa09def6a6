/* Keeps the beginning of a log before its start moves (log_keep_prefix()).
 *
 * A checkpoint puts the records into their files. A job then makes hard links to those files in a
 * stray directory, whose note says which offsets count. Nothing is copied, and the log's own files
 * are not touched, so no durability rule depends on this file. A link is named after the first
 * offset that is kept of its segment.
 *
 * Retention may remove records every few seconds. The directory's name therefore stays the same for
 * a part of the grace period, within one leader epoch, and later prefixes extend that directory.
 *
 * What can go wrong: the disk runs short of space or has no hard links, and the records go without
 * a grace period. A crash leaves a directory that the next start removes, links that the note does
 * not count, or kept records that the log still has. */
#include "storage/internal.h"

#include <errno.h>

enum {
    PREFIX_JOBS_MAX = 8,
    PREFIX_PASS_MAX = 64, /* operations that one pass looks at */
    PREFIX_SPANS = 24,    /* directories of a log in one grace period */
};

struct prefix_segment {
    int64_t base, end;
    uint64_t bytes;
};

struct kept_prefix {
    struct map_node node;
    struct list link; /* in prefixes.waiting, unless the job runs */
    struct log *log;  /* a reference */
    uint32_t n_truncations;
    int64_t from, to;
    uint64_t lsn; /* a checkpoint that covers this has the records in files */
    const char *why;

    struct job job;
    struct stray_dir dir; /* with the records that this job adds */
    char *log_dir;
    char *draft; /* the name of a new directory until it is complete */
    struct prefix_segment *segments;
    size_t n_segments;
    int error;
};

static bool prefix_is_of(const struct map_node *node, const void *log)
{
    return container_of(node, struct kept_prefix, node)->log == log;
}

static struct kept_prefix *prefix_find(const struct log *log)
{
    const struct map *map = &log->store->strays.prefixes.by_log;
    struct map_node *node =
        map->n > 0
            ? map_find(map, log_hash(log->store, &log->topic_id, log->partition), prefix_is_of, log)
            : NULL;
    return node != NULL ? container_of(node, struct kept_prefix, node) : NULL;
}

bool kept_prefix_is_pending(const struct log *log)
{
    return prefix_find(log) != NULL;
}

/* ---- in the job -------------------------------------------------------------------------------*/

/* A segment is missing if the log start has passed it meanwhile. */
static int prefix_link_segments(const struct kept_prefix *op, const char *dir)
{
    int error = 0;
    for (size_t i = 0; i < op->n_segments && (error == 0 || error == -ENOENT); i++) {
        int64_t base = op->segments[i].base, first = max_i64(base, op->dir.start);
        char *from = log_file_in(op->log_dir, LOG_FILE_SEGMENT, LOG_FILE_LIVE, base);
        char *to = log_file_in(dir, LOG_FILE_SEGMENT, LOG_FILE_LIVE, first);
        error = file_link(from, to);
        error = error == -EEXIST ? 0 : error; /* an earlier deletion was abandoned */
        free(from);
        free(to);
    }
    return error == 0 || error == -ENOENT ? log_dir_sync(dir) : error;
}

/* Adds the sizes of the job's records from `from` on. The bytes of a part of a segment are an
 * estimate. */
static void prefix_add_sizes(const struct kept_prefix *op, int64_t from, struct stray_dir *to)
{
    for (const struct prefix_segment *s = op->segments; s < op->segments + op->n_segments; s++) {
        int64_t n = min_i64(s->end, op->dir.end) - max_i64(s->base, from);
        if (n > 0) {
            to->bytes += (uint64_t)((double)s->bytes * (double)n / (double)(s->end - s->base));
            to->own_bytes += s->end <= op->dir.end ? s->bytes : 0;
        }
    }
    to->bytes = max_u64(to->bytes, 1);
}

/* The directory may have some of the records already, if their deletion was abandoned. */
static void prefix_run(struct job *job)
{
    struct kept_prefix *op = container_of(job, struct kept_prefix, job);
    struct stray_dir all = op->dir, old = { .path = op->dir.path };
    stray_read_note(&old, text_of(all.topic));
    bool extends = old.terms.kind == STRAY_KIND_RECORDS;
    const char *path = extends ? all.path : op->draft;
    if (extends) {
        all.start = min_i64(all.start, old.start);
        all.end = max_i64(all.end, old.end);
        all.bytes = old.bytes;
        all.own_bytes = old.own_bytes;
    }
    prefix_add_sizes(op, max_i64(op->dir.start, extends ? old.end : 0), &all);
    int error = extends ? 0 : log_dir_make(path, &all.topic_id, path);
    error = error == 0 ? prefix_link_segments(op, path) : error;
    error = error == 0 ? stray_write_links_note(path, &all) : error;
    if (!extends) {
        error = error == 0 ? file_rename(path, all.path) : error;
        error = error == 0 ? dir_sync(op->log->store->path) : error;
        dir_remove_all(path);
    }
    op->error = error;
    free(old.topic);
    free(old.why);
}

/* ---- on the loop ------------------------------------------------------------------------------*/

static void prefix_free(struct kept_prefix *op)
{
    map_remove(&op->log->store->strays.prefixes.by_log, &op->node);
    log_unref(op->log);
    free(op);
}

static bool prefix_is_void(const struct kept_prefix *op)
{
    const struct log *log = op->log;
    return !store_takes_changes(log->store) || log_is_deleted(log) || log->state == LOG_LEAVING ||
           log->n_truncations != op->n_truncations;
}

/* Reports that the records below `offset` may go. The operation ends, unless it was extended or the
 * policy puts the report off; store_expire_grace() then causes another pass. */
static void prefix_report(struct kept_prefix *op, int64_t offset, int error)
{
    struct store *store = op->log->store;
    struct grace_policy *policy = store->strays.grace.policy;
    bool is_taken = prefix_is_void(op) || policy->prefix_kept(policy, op->log, offset, error);
    if (is_taken || op->to > offset) {
        store_defer_work(store);
    }
    if (is_taken && op->to <= offset) {
        prefix_free(op);
        return;
    }
    op->from = offset;
    list_push_back(&store->strays.prefixes.waiting, &op->link);
}

static void prefix_ran(struct job *job)
{
    struct kept_prefix *op = container_of(job, struct kept_prefix, job);
    struct store *store = op->log->store;
    free(op->dir.path);
    free(op->dir.why);
    free(op->log_dir);
    free(op->draft);
    free(op->segments);
    store->strays.prefixes.n_jobs--;
    if (op->error == -EIO) { /* rule 19: a later sync of the directory would succeed */
        store_fail(store, op->error, "keep deleted records");
    }
    stray_dirs_scan(store);
    prefix_report(op, op->dir.end, op->error);
    store_job_end(store);
}

/* A directory is extended only at the beginning of its period, so never while it expires. */
static char *prefix_dir_path(const struct log *log, const struct stray_dir *dir)
{
    int64_t period_ms = stray_dir_ends_ms(log->store, dir) - dir->terms.since_ms;
    const struct log_dir_name name = { text_of(log->topic), log->partition, LOG_DIR_STRAY };
    char to[LOG_DIR_NAME_SIZE];
    uint64_t hash = hash_bytes(log->store->seed, log->topic_id.bytes, sizeof log->topic_id.bytes);
    struct uuid unique;
    hash = hash_u64(hash_u64(hash, (uint32_t)log->partition), (uint32_t)log_last_epoch(log));
    hash = hash_u64(hash, (uint64_t)(dir->terms.since_ms / max_i64(period_ms / PREFIX_SPANS, 1)));
    store_be64(unique.bytes, hash);
    store_be64(unique.bytes + 8, hash_u64(hash, 1));
    check(log_dir_format(&name, &unique, to));
    return store_file_path(log->store, to);
}

static void prefix_start_job(struct kept_prefix *op, const struct stray_terms *terms)
{
    struct log *log = op->log;
    struct stray_dir *dir = &op->dir;
    *dir = (struct stray_dir){ .terms = *terms,
                               .topic = log->topic,
                               .why = mem_strdup(op->why),
                               .topic_id = log->topic_id,
                               .start = max_i64(op->from, log->start),
                               .end = op->to };
    dir->path = prefix_dir_path(log, dir);
    op->log_dir = log_dir_path(log);
    op->draft = log_renamed_path(log, LOG_DIR_DELETE);
    uint32_t first = log_segments_below(log, dir->start);
    op->n_segments = log_segments_below(log, dir->end - 1) - first + 1;
    op->segments = mem_zalloc_array(op->n_segments, sizeof *op->segments);
    for (uint32_t i = 0; i < op->n_segments; i++) {
        const struct segment *segment = log->segments[first + i];
        op->segments[i] = (struct prefix_segment){ segment->base, log_segment_end(log, first + i),
                                                   segment->bytes };
    }
    log->store->strays.prefixes.n_jobs++;
    store_job_start(log->store, &op->job, prefix_run, prefix_ran);
}

/* Returns false if the log has no such records, or they get no grace period now. */
static bool prefix_applies(const struct log *log, int64_t from, int64_t to,
                           struct stray_terms *ret_terms)
{
    return max_i64(from, log->start) < to && log->n_segments > 0 &&
           !store_is_short_of_space(log->store) && grace_begin(log, STRAY_KIND_RECORDS, ret_terms);
}

void kept_prefixes_work(struct store *store)
{
    struct kept_prefixes *all = &store->strays.prefixes;
    const struct checkpoints *checkpoints = &store->checkpoints;
    size_t n = all->by_log.n - all->n_jobs;
    for (n = store_takes_changes(store) ? min_u64(n, PREFIX_PASS_MAX) : n; n > 0; n--) {
        struct kept_prefix *op =
            container_of(list_pop_front(&all->waiting), struct kept_prefix, link);
        struct stray_terms terms;
        if (prefix_is_void(op)) {
            prefix_free(op);
        } else if (!prefix_applies(op->log, op->from, op->to, &terms)) {
            prefix_report(op, op->to, store_is_short_of_space(store) ? -ENOSPC : 0);
        } else if (all->n_jobs == PREFIX_JOBS_MAX) {
            list_push_front(&all->waiting, &op->link);
            return;
        } else if (op->lsn <= checkpoints->saved_lsn && list_empty(&op->log->ops) &&
                   !op->log->frozen) {
            prefix_start_job(op, &terms);
        } else {
            list_push_back(&all->waiting, &op->link);
            if (op->lsn > checkpoints->saved_lsn && checkpoints->running == NULL &&
                !checkpoints->wanted) {
                checkpoint_request(store);
            }
        }
    }
}

bool log_keep_prefix(struct log *log, int64_t from, int64_t to, const char *why)
{
    struct store *store = log->store;
    struct kept_prefix *op = prefix_find(log);
    struct stray_terms terms;
    check(to <= log->high_watermark);
    if (!store_takes_changes(store) || !prefix_applies(log, from, to, &terms) ||
        (op != NULL && prefix_is_void(op))) {
        return false;
    }
    if (op == NULL) {
        op = mem_alloc(sizeof *op);
        *op = (struct kept_prefix){ .log = log_ref(log),
                                    .n_truncations = log->n_truncations,
                                    .from = from };
        map_insert(&store->strays.prefixes.by_log, &op->node,
                   log_hash(store, &log->topic_id, log->partition));
        list_push_back(&store->strays.prefixes.waiting, &op->link);
    }
    if (to > op->to) {
        op->lsn =
            min_u64(log_segment_of(log, to - 1, NULL)->lsn, journal_durable_lsn(store->journal));
        op->to = to;
        op->why = why;
    }
    store_defer_work(store);
    return true;
}
