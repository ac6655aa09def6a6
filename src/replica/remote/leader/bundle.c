/* Writes bundles. Once in six flush intervals, a round reads a part from each partition that this
 * node leads and whose range lags by half that time. A leader's part continues its last one, or the
 * range if that is further. So a new leader epoch begins at the range's end.
 *
 * A node reads one part and sends one bundle at a time: its bundles are stored in the order of
 * their names, which a restore relies on.
 *
 * What can go wrong: a write fails, and is repeated under the same key until it succeeds; a log
 * cannot be read, or its leader changes, and the partition waits for the next round. */
#include "leader_internal.h"

#include <errno.h>

enum {
    BUNDLE_FLUSH_INTERVALS = 6,
    BUNDLE_UNITS = 3, /* of memory: an almost complete bundle, a part, and its copy */
    BUNDLE_READ_BYTES = 1 << 20,
    BUNDLE_ROW_BYTES = 64 << 10,
};

/* A partition with new records at the start of a round. It is looked up again in each turn. */
struct bundle_source {
    struct uuid topic_id;
    int32_t partition, epoch;
};

enum bundler_state { BUNDLER_IDLE, BUNDLER_WAITING, BUNDLER_READING, BUNDLER_SENDING };

static const struct state BUNDLER_STATES[] = {
    [BUNDLER_IDLE] = { "idle", .next = STATE(BUNDLER_WAITING), .initial = true },
    [BUNDLER_WAITING] = { "waiting", .next = STATE(BUNDLER_READING) },
    [BUNDLER_READING] = { "reading", .next = STATE(BUNDLER_READING) | STATE(BUNDLER_SENDING) |
                                             STATE(BUNDLER_IDLE) },
    [BUNDLER_SENDING] = { "sending", .next = STATE(BUNDLER_READING) },
};

struct bundler {
    struct remote_storage *storage;
    char *prefix;
    enum bundler_state state;
    uint64_t round_ns; /* the start of the last round */
    uint64_t unit;     /* bytes at which a part is complete, and a bundle is sent */
    uint64_t reserved; /* bytes of the node's memory for uploads */
    struct bundle_source *sources;
    size_t n_sources, cap_sources, next;
    struct loop_task step;

    /* The part of sources[next]; `below` is 0 until it has begun. */
    struct remote_builder part;
    int64_t base, below;
    uint32_t n_forgotten; /* log_aborted_forgotten() at its start */
    struct log_read read;

    struct bundle_builder builder;
    struct bundle_name name;
    struct slice object;
    struct bucket_request req;
    struct remote_backoff backoff;
};

/* ---- sources ----------------------------------------------------------------------------------*/

static bool bundle_may_copy(const struct remote_partition *rp)
{
    const struct partition *p = rp->partition;
    return rp->leader != NULL && rp->log != NULL && p->role == PARTITION_LEADER &&
           remote_is_copied(rp) && p->topic->config.tiering.backup && !rp->range.on_hold &&
           leader_is_reconciled(rp->leader) && !store_is_offline(p->dir.store);
}

static int64_t bundle_next_offset(const struct remote_leader *leader)
{
    return max_i64(leader->bundled_end, leader->rp->range.end);
}

/* Returns true if the log has all that a restore needs from `offset` on, including tombstones. */
static bool bundle_has_all(const struct remote_partition *rp, int64_t offset)
{
    return offset >= max_i64(log_local_start(rp->log), log_purged_offset(rp->log));
}

/* A backlog of a whole segment is left to the uploads, which are due for it. */
static bool bundle_is_due(struct remote_partition *rp)
{
    const struct remote_storage *storage = rp->storage;
    uint64_t age_ns = remote_now(storage) - rp->leader->copied_ns;
    int64_t next = bundle_next_offset(rp->leader);
    int64_t below = partition_visible_end(rp->partition, true);
    if (age_ns / (BUNDLE_FLUSH_INTERVALS / 2) < storage->config.flush_ns || next >= below ||
        !bundle_has_all(rp, next)) {
        return false;
    }
    uint64_t bytes = log_bytes_from(rp->log, rp->range.end);
    return bytes < log_bytes_from(rp->log, below) + storage->config.segment_bytes &&
           !uploads_may_lag(&rp->partition->topic->config, age_ns, bytes);
}

/* Returns the partition that is being read, or NULL if it may no longer be. */
static struct remote_partition *bundle_current(const struct bundler *w)
{
    const struct bundle_source *source = &w->sources[w->next];
    const struct partition *p =
        replicas_partition(w->storage->replicas, &source->topic_id, source->partition);
    struct remote_partition *rp = p != NULL ? p->remote : NULL;
    return rp != NULL && bundle_may_copy(rp) && rp->leader->epoch == source->epoch ? rp : NULL;
}

/* ---- rounds -----------------------------------------------------------------------------------*/

static void bundle_begin_round(struct bundler *w)
{
    struct remote_storage *storage = w->storage;
    w->round_ns = remote_now(storage);
    list_each (it, &storage->partitions) {
        struct remote_partition *rp = container_of(it, struct remote_partition, link);
        const struct partition *p = rp->partition;
        if (!bundle_may_copy(rp)) {
            if (rp->leader != NULL) { /* its parts may be deleted meanwhile */
                rp->leader->bundled_end = 0;
            }
        } else if (bundle_next_offset(rp->leader) < p->high_watermark) {
            w->sources =
                mem_grow(w->sources, &w->cap_sources, w->n_sources + 1, sizeof *w->sources);
            w->sources[w->n_sources++] =
                (struct bundle_source){ p->topic->id, p->index, rp->leader->epoch };
        }
    }
    if (w->n_sources > 0) {
        state_move(BUNDLER_STATES, &w->state, BUNDLER_WAITING);
        w->unit = min_u64(storage->config.segment_bytes,
                          max_u64(storage->config.memory / 2 / BUNDLE_UNITS, 1));
        w->reserved = BUNDLE_UNITS * w->unit;
        storage->leaders.upload_bytes += w->reserved;
    }
}

static void bundle_end_round(struct bundler *w)
{
    check(w->storage->leaders.upload_bytes >= w->reserved);
    w->storage->leaders.upload_bytes -= w->reserved;
    free(w->sources);
    w->sources = NULL;
    w->reserved = w->n_sources = w->cap_sources = w->next = 0;
}

static void bundle_go_on(struct bundler *w)
{
    state_move(BUNDLER_STATES, &w->state, BUNDLER_READING);
    loop_defer(w->storage->loop, LOOP_NEXT, &w->step);
}

/* ---- sending ----------------------------------------------------------------------------------*/

static void bundle_sent(struct bucket_request *req, const struct bucket_result *result)
{
    struct bundler *w = container_of(req, struct bundler, req);
    if (remote_note_result(w->storage, REMOTE_COPY, result, 0) != 0) {
        remote_back_off(w->storage, &w->backoff);
        return;
    }
    w->storage->stats.bundles++;
    w->storage->stats.bundle_bytes += w->object.bytes.len;
    blob_unref(w->object.blob);
    w->object = (struct slice){ 0 };
    w->backoff = (struct remote_backoff){ 0 };
    bundle_go_on(w);
}

static void bundle_send(struct bundler *w)
{
    struct remote_storage *storage = w->storage;
    if (remote_storage_may_write(storage->replicas) && w->req.op == NULL &&
        remote_now(storage) >= w->backoff.until_ns &&
        remote_take_rate(storage, &storage->leaders.copy_ns, storage->config.copy_rate,
                         w->object.bytes.len)) {
        char *key = bundle_key(w->prefix, &w->name);
        bucket_put(storage->bucket, &w->req, key, w->object, bundle_sent);
        free(key);
    }
}

static void bundle_seal(struct bundler *w)
{
    const struct replicas *r = w->storage->replicas;
    check(w->builder.n_parts > 0 && w->object.blob == NULL);
    w->name.node = r->node_id;
    w->name.index = image_index(meta_image(r->meta));
    w->name.number++;
    loop_random(r->loop, &w->name.mark, sizeof w->name.mark);
    w->object = bundle_builder_finish(&w->builder, &w->name);
    state_move(BUNDLER_STATES, &w->state, BUNDLER_SENDING);
    bundle_send(w);
}

/* ---- reading ----------------------------------------------------------------------------------*/

/* Adds what was read to the bundle, unless `rp` is NULL. */
static void bundle_end_part(struct bundler *w, struct remote_partition *rp)
{
    /* The log forgets aborted transactions below the local start, and with compaction. */
    if (rp != NULL && w->part.end > w->base && bundle_has_all(rp, w->base) &&
        rp->range.start <= w->base && log_aborted_forgotten(rp->log) == w->n_forgotten) {
        struct bundle_part part = { .topic_id = rp->partition->topic->id,
                                    .partition = rp->partition->index,
                                    .version = rp->range.version,
                                    .start = rp->range.start };
        struct slice object = upload_finish(rp->leader, w->base, &w->part, &part.segment);
        bundle_builder_add(&w->builder, &part, object.bytes);
        loop_spend(w->storage->loop, object.bytes.len / 1024);
        blob_unref(object.blob);
        rp->leader->bundled_end = part.segment.name.end;
    }
    remote_builder_release(&w->part);
    w->below = 0;
    w->next++;
}

static void bundle_take(struct log_read *read, int error)
{
    struct bundler *w = container_of(read, struct bundler, read);
    struct remote_partition *rp = bundle_current(w);
    if (rp == NULL || error != 0 || read->batches.len == 0 ||
        !log_knows_aborted(rp->log, read->offset, &read->batches)) {
        chain_release(&read->batches);
        bundle_end_part(w, rp);
    } else {
        if (w->part.n_rows == 0) {
            remote_builder_reserve(&w->part, read->batches.len);
        }
        upload_add_batches(w->storage->loop, &read->batches, &w->part, NULL);
        if (w->part.end >= w->below || remote_builder_bytes(&w->part) >= w->unit) {
            bundle_end_part(w, rp);
        }
    }
    bundle_go_on(w);
}

static void bundle_read(struct bundler *w, struct remote_partition *rp)
{
    if (w->below == 0) {
        w->base = bundle_next_offset(rp->leader);
        w->below = partition_visible_end(rp->partition, true);
        w->n_forgotten = log_aborted_forgotten(rp->log);
        w->part = (struct remote_builder){ .row_bytes = BUNDLE_ROW_BYTES, .end = w->base };
    }
    w->read = (struct log_read){
        .offset = w->part.end,
        .below = w->below,
        .max_bytes = min_u64(w->unit - remote_builder_bytes(&w->part), BUNDLE_READ_BYTES),
        .at_least_one = true,
        .is_local = true,
        .done = bundle_take,
    };
    int error = log_read(rp->log, &w->read);
    if (error != -EINPROGRESS) {
        bundle_take(&w->read, error);
    }
}

static void bundle_step(struct loop_task *task)
{
    struct bundler *w = container_of(task, struct bundler, step);
    while (w->next < w->n_sources && w->builder.parts.len < w->unit &&
           w->builder.n_parts < BUNDLE_PARTS_MAX) {
        struct remote_partition *rp = bundle_current(w);
        if (rp != NULL && (w->below > 0 || bundle_is_due(rp))) {
            bundle_read(w, rp);
            return;
        }
        bundle_end_part(w, NULL);
        if (!loop_spend(w->storage->loop, 1)) {
            bundle_go_on(w);
            return;
        }
    }
    if (w->builder.n_parts > 0) {
        bundle_seal(w);
    } else {
        bundle_end_round(w);
        state_move(BUNDLER_STATES, &w->state, BUNDLER_IDLE);
    }
}

/* ---- the node ---------------------------------------------------------------------------------*/

void bundles_tick(struct remote_storage *storage)
{
    struct bundler *w = storage->leaders.bundler;
    const char *cluster_id = image_cluster_id(meta_image(storage->replicas->meta));
    if (w == NULL) {
        if (!storage->may_write || cluster_id[0] == '\0') {
            return;
        }
        w = storage->leaders.bundler = mem_zalloc(sizeof *w);
        w->storage = storage;
        w->prefix = bundle_prefix(cluster_id);
        w->round_ns = remote_now(storage);
        loop_task_init(&w->step, bundle_step);
    }
    if (w->state == BUNDLER_IDLE && remote_storage_may_write(storage->replicas) &&
        (remote_now(storage) - w->round_ns) / BUNDLE_FLUSH_INTERVALS >= storage->config.flush_ns) {
        bundle_begin_round(w);
    }
    /* The reservation holds back all uploads but one, so the wait ends. */
    if (w->state == BUNDLER_WAITING && (storage->leaders.upload_bytes <= storage->config.memory ||
                                        storage->leaders.n_uploads <= 1)) {
        bundle_go_on(w);
    }
    if (w->state == BUNDLER_SENDING) {
        bundle_send(w);
    }
}

void bundles_stop(struct remote_storage *storage)
{
    struct bundler *w = storage->leaders.bundler;
    if (w == NULL) {
        return;
    }
    log_read_cancel(&w->read);
    loop_task_cancel(&w->step);
    bucket_cancel(&w->req);
    remote_builder_release(&w->part);
    bundle_builder_release(&w->builder);
    blob_unref(w->object.blob);
    bundle_end_round(w);
    free(w->prefix);
    free(w);
    storage->leaders.bundler = NULL;
}
