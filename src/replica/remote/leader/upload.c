/* A leader's uploads: it reads its log into a remote segment, and writes that under a new key.
 *
 * Only records below the last stable offset are read (rule T2). A partition reads one segment at a
 * time, a part in each turn, and sends several at once. Each upload applies its batches to the
 * producers of the one before, so that a manifest has the producers as of its end.
 *
 * An upload begins when a whole remote segment is ready, when a local segment has been closed, or
 * when the disk is short of space. Otherwise records wait for the node's flush, which one partition
 * gets in each interval: requests cost the same however small they are.
 *
 * A *rewrite* uploads the whole log again, and its manifest replaces all segments. That repairs a
 * lost manifest, and lets the copy of a compacted topic follow compaction.
 *
 * What can go wrong: a write fails, and is repeated under the same key; the log cannot be read, or
 * its start has passed the upload, which is then given up. */
#include "leader_internal.h"

#include <chronik/storage/producers.h>
#include <chronik/replica/mirrored.h>
#include <errno.h>

enum {
    UPLOADS_PENDING = 64,          /* of a partition, until the range has them */
    UPLOAD_TAIL_BYTES = 256 << 10, /* for each turn, so that small requests wait little */
    UPLOAD_FILE_BYTES = 1 << 20,   /* for each read of a file */
    UPLOAD_ROW_BYTES = 64 << 10,
    /* A partition waits one more flush interval for so many segments, so that a trickle of records
     * does not make a long manifest. */
    SEGMENTS_A_FLUSH = 100,
    FLUSH_INTERVALS_MAX = 180,
    REWRITE_SEGMENTS = 500, /* small ones, for which a backup is written anew */
    /* Bounds of the time for which a backup keeps what compaction has removed. */
    STALE_INTERVALS_MIN = 6,
    STALE_MS_MAX = 24 * 3600 * 1000,
};

static const struct state UPLOAD_STATES[] = {
    [UPLOAD_READING] = { "reading", .next = STATE(UPLOAD_SENDING), .initial = true },
    [UPLOAD_SENDING] = { "sending", .next = STATE(UPLOAD_STORED) },
    [UPLOAD_STORED] = { .name = "stored" },
};

/* ---- life cycle -------------------------------------------------------------------------------*/

static void upload_release_memory(struct upload *upload)
{
    struct remote_storage *storage = upload->leader->rp->storage;
    struct blob *blob = upload->object.blob;
    if (blob != NULL && blob->refs == 1 &&
        storage->leaders.n_spares < countof(storage->leaders.spares)) {
        storage->leaders.spares[storage->leaders.n_spares++] =
            (struct buf){ .data = blob->data, .cap = upload->capacity };
        blob->data = NULL;
        storage->leaders.spare_ns = remote_now(storage);
    }
    blob_unref(blob);
    upload->object = (struct slice){ 0 };
    if (upload->reserved == 0) {
        return;
    }
    check(storage->leaders.n_uploads > 0 && storage->leaders.upload_bytes >= upload->reserved);
    storage->leaders.upload_bytes -= upload->reserved;
    storage->leaders.n_uploads--;
    upload->reserved = 0;
    for (struct list *link; (link = list_pop_front(&storage->leaders.upload_queue)) != NULL;) {
        remote_wake(container_of(link, struct remote_leader, queue_link)->rp);
    }
}

static void upload_release_table(struct upload *upload)
{
    if (upload->table != NULL) {
        producers_release(upload->table);
        free(upload->table);
        upload->table = NULL;
    }
}

void upload_free(struct upload *upload)
{
    if (upload == NULL) {
        return;
    }
    struct remote_leader *leader = upload->leader;
    if (leader->repair == upload) {
        leader->repair = NULL;
    } else {
        check(leader->n_uploads > 0);
        list_remove(&upload->link);
        leader->n_uploads--;
    }
    log_read_cancel(&upload->read);
    loop_task_cancel(&upload->resume);
    bucket_cancel(&upload->req);
    remote_builder_release(&upload->builder);
    upload_release_table(upload);
    upload_release_memory(upload);
    buf_release(&upload->producers);
    free(upload);
}

static struct upload *upload_last(const struct remote_leader *leader)
{
    struct list *last = list_last(&leader->uploads);
    return last != NULL ? container_of(last, struct upload, link) : NULL;
}

void uploads_clear(struct remote_leader *leader)
{
    list_each (it, &leader->uploads) {
        upload_free(container_of(it, struct upload, link));
    }
    leader->is_rewriting = false;
    leader->purged_before = leader->compacted_before = 0;
}

void uploads_stop_reading(struct remote_leader *leader)
{
    struct upload *candidates[] = { upload_last(leader), leader->repair };
    for (size_t i = 0; i < countof(candidates); i++) {
        if (candidates[i] != NULL && candidates[i]->state == UPLOAD_READING) {
            upload_free(candidates[i]);
        }
    }
}

/* ---- sending ----------------------------------------------------------------------------------*/

static void upload_sent(struct bucket_request *req, const struct bucket_result *result)
{
    struct upload *upload = container_of(req, struct upload, req);
    struct remote_partition *rp = upload->leader->rp;
    if (remote_count_result(rp, REMOTE_COPY, result, upload->segment.bytes) != 0) {
        remote_back_off(rp->storage, &upload->backoff);
        return;
    }
    state_move(UPLOAD_STATES, &upload->state, UPLOAD_STORED);
    upload_release_memory(upload);
    remote_wake(rp);
}

static void upload_send(struct upload *upload)
{
    struct remote_partition *rp = upload->leader->rp;
    struct remote_storage *storage = rp->storage;
    if (upload->state == UPLOAD_SENDING && upload->req.op == NULL && storage->may_write &&
        remote_now(storage) >= upload->backoff.until_ns &&
        remote_take_rate(storage, &storage->leaders.copy_ns, storage->config.copy_rate,
                         upload->object.bytes.len)) {
        leader_put(upload->leader, &upload->req, &upload->segment.name, upload->object,
                   upload_sent);
    }
}

/* ---- reading ----------------------------------------------------------------------------------*/

/* Returns true if compaction has purged tombstones from `offset` on, whose keys may be in the
 * bucket or in earlier uploads. */
static bool uploads_miss_tombstones(const struct remote_leader *leader, int64_t offset)
{
    return log_purged_offset(leader->rp->log) > max_i64(offset, leader->purged_before);
}

static void upload_give_up(struct upload *upload)
{
    struct remote_leader *leader = upload->leader;
    remote_back_off(leader->rp->storage, &leader->read_backoff);
    upload_free(upload);
}

void upload_add_batches(struct loop *loop, struct chain *batches, struct remote_builder *builder,
                        struct producers *table)
{
    int64_t now_ms = loop_wall_ms(loop);
    for (size_t i = 0; i < batches->n; i++) {
        struct batch batch;
        for (struct bytes rest = batches->slices[i].bytes; rest.len > 0;
             rest = bytes_part(rest, batch.raw.len, rest.len - batch.raw.len)) {
            check(batch_parse(rest, &batch) == KAFKA_NONE);
            remote_builder_add(builder, &batch);
            if (table != NULL) {
                producers_apply(table, &batch, now_ms);
            }
        }
    }
    loop_spend(loop, batches->len / 1024);
    chain_release(batches);
}

struct slice upload_finish(const struct remote_leader *leader, int64_t base,
                           struct remote_builder *builder, struct remote_segment *segment)
{
    size_t n_aborted;
    struct aborted_txn *aborted = log_aborted(leader->rp->log, base, builder->end, &n_aborted);
    struct slice object = remote_builder_finish(builder, aborted, n_aborted, segment);
    free(aborted);
    segment->name.epoch = leader->epoch;
    segment->created_ms = max_i64(loop_wall_ms(leader->rp->storage->loop), 0);
    return object;
}

static void upload_seal(struct upload *upload)
{
    struct remote_leader *leader = upload->leader;
    struct remote_partition *rp = leader->rp;
    struct remote_segment *segment = &upload->segment;
    int64_t base = segment->name.base, end = upload->builder.end;
    /* The log forgets aborted transactions below the local start, and with compaction. */
    if (end <= base || log_local_start(rp->log) > base ||
        (rp->partition->topic->config.log.compact &&
         log_aborted_forgotten(rp->log) != upload->n_forgotten) ||
        (upload == leader->repair && end != upload->below)) {
        upload_give_up(upload);
        return;
    }
    upload->last_epoch = upload->builder.last_epoch;
    upload->capacity = upload->builder.object.cap;
    upload->object = upload_finish(leader, base, &upload->builder, segment);
    loop_random(rp->storage->loop, &segment->name.mark, sizeof segment->name.mark);
    if (upload->table != NULL) {
        producers_expire(upload->table, segment->created_ms, rp->storage->config.producer_ms);
        producers_trim(upload->table, MANIFEST_PRODUCERS_MAX);
        producers_pack(upload->table, &upload->producers);
        upload_release_table(upload);
    }
    leader->read_backoff = (struct remote_backoff){ 0 };
    state_move(UPLOAD_STATES, &upload->state, UPLOAD_SENDING);
    upload_send(upload);
    remote_wake(rp);
}

static void upload_take(struct log_read *read, int error)
{
    struct upload *upload = container_of(read, struct upload, read);
    struct remote_partition *rp = upload->leader->rp;
    struct chain *batches = &read->batches;
    bool has_read = batches->len > 0;
    if (error != 0 || log_local_start(rp->log) > read->offset ||
        uploads_miss_tombstones(upload->leader, read->offset) ||
        !log_knows_aborted(rp->log, read->offset, batches)) {
        chain_release(batches);
        upload_give_up(upload);
        return;
    }
    upload_add_batches(rp->storage->loop, batches, &upload->builder, upload->table);
    bool is_full = upload != upload->leader->repair &&
                   remote_builder_bytes(&upload->builder) >= rp->storage->config.segment_bytes;
    if (has_read && !is_full && upload->builder.end < upload->below) {
        loop_defer(rp->storage->loop, LOOP_NEXT, &upload->resume);
    } else {
        upload_seal(upload);
    }
}

static void upload_read(struct loop_task *task)
{
    struct upload *upload = container_of(task, struct upload, resume);
    struct remote_partition *rp = upload->leader->rp;
    uint64_t whole = rp->storage->config.segment_bytes;
    uint64_t left = whole - min_u64(remote_builder_bytes(&upload->builder), whole);
    upload->read = (struct log_read){
        .offset = upload->builder.end,
        .below = upload->below,
        .max_bytes = min_u64(left > 0 ? left : whole,
                             upload->reads_files ? UPLOAD_FILE_BYTES : UPLOAD_TAIL_BYTES),
        .at_least_one = true,
        .is_local = true,
        .done = upload_take,
    };
    int error = log_read(rp->log, &upload->read);
    upload->reads_files = error == -EINPROGRESS;
    if (!upload->reads_files) {
        upload_take(&upload->read, error);
    }
}

/* Returns false, and queues the leader, if the node has no memory for an upload now. */
static bool upload_has_memory(struct remote_leader *leader, uint64_t bytes)
{
    struct remote_storage *storage = leader->rp->storage;
    if (storage->leaders.n_uploads >= UPLOADS_IN_MEMORY ||
        (storage->leaders.n_uploads > 0 &&
         storage->leaders.upload_bytes + bytes > storage->config.memory)) {
        list_remove(&leader->queue_link);
        list_push_back(&storage->leaders.upload_queue, &leader->queue_link);
        return false;
    }
    return true;
}

static struct upload *upload_new(struct remote_leader *leader, int64_t base, int64_t below,
                                 uint64_t bytes)
{
    struct remote_storage *storage = leader->rp->storage;
    check(leader_is_reconciled(leader)); /* rule T14 */
    struct upload *upload = mem_zalloc(sizeof *upload);
    upload->leader = leader;
    upload->segment.name.base = upload->builder.end = base;
    upload->below = below;
    upload->reserved = bytes;
    upload->n_forgotten = log_aborted_forgotten(leader->rp->log);
    upload->builder.row_bytes =
        (uint32_t)min_u64(storage->config.segment_bytes / 8, UPLOAD_ROW_BYTES);
    if (storage->leaders.n_spares > 0) {
        upload->builder.object = storage->leaders.spares[--storage->leaders.n_spares];
    }
    remote_builder_reserve(&upload->builder, bytes + bytes / 16);
    storage->leaders.n_uploads++;
    storage->leaders.upload_bytes += bytes;
    loop_task_init(&upload->resume, upload_read);
    loop_defer(storage->loop, LOOP_NEXT, &upload->resume);
    return upload;
}

void upload_begin_repair(struct remote_leader *leader, const struct remote_segment *segment)
{
    int64_t base = max_i64(segment->name.base, log_local_start(leader->rp->log));
    check(leader->repair == NULL && !leader->is_rewriting);
    if (upload_has_memory(leader, segment->bytes)) {
        leader->repair = upload_new(leader, base, segment->name.end, max_u64(segment->bytes, 1));
    }
}

/* ---- deciding ---------------------------------------------------------------------------------*/

bool uploads_may_lag(const struct topic_config *topic, uint64_t age_ns, uint64_t bytes)
{
    const struct tiering_config *c = &topic->tiering;
    int64_t local_ms =
        c->local_retention_ms != -2 ? c->local_retention_ms : topic->log.retention_ms;
    int64_t local_bytes =
        c->local_retention_bytes != -2 ? c->local_retention_bytes : topic->log.retention_bytes;
    int64_t lag_ms = c->copy_lag_ms != -1 ? c->copy_lag_ms : local_ms;
    int64_t lag_bytes = c->copy_lag_bytes != -1 ? c->copy_lag_bytes : local_bytes;
    return (lag_ms >= 0 || lag_bytes >= 0) && (lag_ms < 0 || age_ns < ms_to_ns(lag_ms)) &&
           (lag_bytes < 0 || bytes < (uint64_t)lag_bytes);
}

/* Returns true if the records [next, below) are to be uploaded now; else they may apply for the
 * flush. */
static bool upload_is_due(struct remote_leader *leader, int64_t next, int64_t below)
{
    struct remote_partition *rp = leader->rp;
    struct remote_storage *storage = rp->storage;
    uint64_t bytes = log_bytes_from(rp->log, next),
             age_ns = remote_now(storage) - leader->copied_ns;
    uint64_t undecided = log_bytes_from(rp->log, below);
    int64_t open_base = log_last_segment_base(rp->log);
    if ((leader->is_rewriting && next < rp->range.end) || loss_follower_lacks(leader, next) ||
        (rp->mode == REMOTE_TIERED && store_is_short_of_space(log_store(rp->log)) &&
         leader->n_uploads == 0)) {
        return true;
    }
    if (uploads_may_lag(&rp->partition->topic->config, age_ns, bytes)) {
        return false;
    }
    if (leader->may_flush || bytes - min_u64(undecided, bytes) >= storage->config.segment_bytes ||
        (next < open_base && open_base <= below)) {
        return true;
    }
    uint64_t intervals = min_u64(1 + rp->range.n_segments / SEGMENTS_A_FLUSH, FLUSH_INTERVALS_MAX);
    const struct remote_leader *rival = storage->leaders.flush_candidate;
    if (leader->n_uploads == 0 && age_ns / intervals >= storage->config.flush_ns &&
        (rival == NULL || leader->copied_ns < rival->copied_ns)) {
        storage->leaders.flush_candidate = leader;
    }
    return false;
}

static void uploads_track_lag(struct remote_leader *leader)
{
    struct remote_partition *rp = leader->rp;
    uint64_t now_ns = remote_now(rp->storage);
    int64_t committed = rp->partition->high_watermark;
    if (rp->range.end >= leader->mark || rp->range.end >= committed) {
        leader->copied_ns = rp->range.end >= committed ? now_ns : leader->mark_ns;
        leader->mark = committed;
        leader->mark_ns = now_ns;
    }
}

/* Returns the offset of the next batch to be read. */
static int64_t uploads_end(const struct remote_leader *leader)
{
    const struct upload *last = upload_last(leader);
    if (last == NULL) {
        const struct manifest *base = reconcile_rewrite_base(leader);
        if (leader->is_rewriting && base != NULL) {
            return manifest_end(base);
        }
        return leader->is_rewriting ? log_start_offset(leader->rp->log) : leader->rp->range.end;
    }
    return last->state == UPLOAD_READING ? last->builder.end : last->segment.name.end;
}

int64_t remote_purge_limit(const struct remote_partition *rp)
{
    return rp != NULL && rp->log != NULL && rp->leader != NULL && rp->leader->is_rewriting
               ? uploads_end(rp->leader)
               : INT64_MAX;
}

bool uploads_are_stale(const struct remote_leader *leader)
{
    const struct remote_partition *rp = leader->rp;
    int64_t start = log_start_offset(rp->log);
    if (rp->range.manifest == 0 || !remote_is_copied(rp) || log_local_start(rp->log) != start) {
        return false;
    }
    if (rp->mode == REMOTE_TIERED && leader->was_backup) {
        return true; /* a compaction that the change has interrupted leaves no offset */
    }
    if (log_compacted_offset(rp->log) <= max_i64(leader->compacted_before, start)) {
        return false;
    }
    /* A new leader has only the sizes to go by. The log's is exact if all of it is copied, and
     * else too high. */
    uint64_t bytes = log_size(rp->log) - log_bytes_from(rp->log, rp->range.end);
    if (rp->mode == REMOTE_TIERED) {
        return (uint64_t)rp->range.bytes > bytes;
    }
    return rp->range.end < log_end(rp->log) || (uint64_t)rp->range.bytes != bytes;
}

/* Consumers are going to read a tier, so it cannot wait. */
static bool uploads_are_overdue(const struct remote_leader *leader)
{
    const struct remote_partition *rp = leader->rp;
    int64_t lag_ms = min_i64(rp->partition->topic->config.log.max_compaction_lag_ms, STALE_MS_MAX);
    uint64_t age_ns = leader->stale_for_ns;
    bool is_old =
        age_ns >= ms_to_ns(lag_ms) && age_ns / STALE_INTERVALS_MIN >= rp->storage->config.flush_ns;
    return leader->is_stale && (is_old || rp->mode == REMOTE_TIERED);
}

/* A restored partition gets a manifest of its own at once, which mounts can find, and leaves in
 * place of those that another cluster may delete. */
static void uploads_leave_origins(struct remote_leader *leader)
{
    const struct manifest *manifest = leader->rp->current.manifest;
    const struct image_topic *topic = remote_topic(leader->rp);
    for (int32_t i = 0; manifest != NULL && i < topic->n_origins; i++) {
        const struct image_origin *origin = &topic->origins[i];
        for (size_t k = 0; !origin->is_owned && k < manifest->n_leaves; k++) {
            leader->needs_leaves |= manifest->leaves[k].name.epoch < origin->below_epoch;
        }
        leader->needs_manifest |=
            leader->needs_leaves || manifest->name.epoch < origin->below_epoch;
    }
}

static bool uploads_need_rewrite(const struct remote_leader *leader)
{
    const struct remote_partition *rp = leader->rp;
    uint64_t segment_bytes = rp->storage->config.segment_bytes;
    if (uploads_miss_tombstones(leader, uploads_end(leader))) {
        return true;
    }
    if (leader->is_rewriting || rp->range.manifest == 0) {
        return false;
    }
    if (rp->range.on_hold) {
        return (rp->current.error == -ENOENT || rp->current.error == -EBADMSG) &&
               remote_buckets_agree(rp->storage);
    }
    uint64_t wanted =
        rp->mode == REMOTE_BACKUP ? 2 * log_size(rp->log) + segment_bytes : UINT64_MAX / 2;
    return leader->needs_rewrite || uploads_are_overdue(leader) ||
           (uint64_t)rp->range.bytes > wanted ||
           (uint64_t)rp->range.n_segments > wanted / segment_bytes + REWRITE_SEGMENTS;
}

static void uploads_set_stale(struct remote_leader *leader, bool is_stale)
{
    struct store *store = remote_wait_store(leader->rp->storage);
    struct bytes id = bytes_of(leader->rp->prefix, strlen(leader->rp->prefix));
    if (is_stale) {
        leader->stale_for_ns = store_waited_ns(store, WAIT_REWRITE, id);
    } else if (leader->is_stale) {
        store_end_wait(store, WAIT_REWRITE, id);
    }
    leader->is_stale = is_stale;
}

static void uploads_plan_rewrite(struct remote_leader *leader)
{
    struct remote_partition *rp = leader->rp;
    bool has_base = reconcile_rewrite_base(leader) != NULL;
    bool is_whole = has_base || log_local_start(rp->log) == log_start_offset(rp->log);
    leader->was_backup |= rp->mode == REMOTE_BACKUP;
    if (!uploads_are_stale(leader)) {
        uploads_set_stale(leader, false);
    } else if (!leader->is_rewriting) {
        uploads_set_stale(leader, true);
    }
    if (leader->commit.phase == COMMIT_IDLE && leader->is_rewriting &&
        (!is_whole || !remote_is_copied(rp) || has_base != leader->has_rewrite_base)) {
        uploads_clear(leader);
    }
    if (leader->commit.phase == COMMIT_IDLE && is_whole && remote_is_copied(rp) &&
        leader_is_reconciled(leader) && uploads_need_rewrite(leader)) {
        uploads_clear(leader);
        upload_free(leader->repair);
        audit_soon(leader);
        leader->has_rewrite_base = has_base;
        leader->needs_rewrite = false;
        leader->is_rewriting = rp->range.manifest > 0;
        leader->purged_before = log_purged_offset(rp->log);
        leader->compacted_before = log_compacted_offset(rp->log);
        uploads_set_stale(leader, false);
        leader->was_backup = rp->mode == REMOTE_BACKUP;
    }
}

void uploads_step(struct remote_leader *leader)
{
    struct remote_partition *rp = leader->rp;
    struct remote_storage *storage = rp->storage;
    uploads_track_lag(leader);
    uploads_leave_origins(leader);
    uploads_plan_rewrite(leader);
    list_each (it, &leader->uploads) {
        upload_send(container_of(it, struct upload, link));
    }
    if (leader->repair != NULL) {
        upload_send(leader->repair);
    }
    const struct upload *last = upload_last(leader);
    int64_t end = uploads_end(leader);
    bool has_room = leader->is_rewriting
                        ? end < rp->range.end
                        : !rp->range.on_hold && leader->n_uploads < UPLOADS_PENDING &&
                              rp->range.n_segments < MANIFEST_SEGMENTS_MAX - UPLOADS_PENDING;
    if (!storage->may_write || !remote_is_copied(rp) || !has_room ||
        (last != NULL && last->state == UPLOAD_READING) || !leader_is_reconciled(leader) ||
        remote_now(storage) < leader->read_backoff.until_ns) {
        return;
    }
    int64_t next = max_i64(end, log_local_start(rp->log));
    int64_t below = partition_visible_end(rp->partition, true);
    if (next >= below || mirrored_may_be_cut(rp->partition) || loss_awaits_gap(leader) ||
        !upload_is_due(leader, next, below) ||
        !upload_has_memory(leader, storage->config.segment_bytes)) {
        return;
    }
    const struct buf *producers = last != NULL ? &last->producers : NULL;
    if (last == NULL && rp->range.manifest > 0 && !leader->is_rewriting) {
        const struct manifest *manifest = remote_manifest(rp);
        if (manifest == NULL) {
            return;
        }
        producers = &manifest->producers;
    }
    struct upload *upload = upload_new(leader, next, below, storage->config.segment_bytes);
    upload->table = mem_alloc(sizeof *upload->table);
    producers_init(upload->table, storage->replicas->seed);
    if (producers != NULL && next == end) { /* else a transaction may have ended between them */
        producers_unpack(upload->table, buf_bytes(producers));
    }
    if (last != NULL && leader->is_rewriting && last->link.prev != &leader->uploads) {
        buf_release(&container_of(last->link.prev, struct upload, link)->producers);
    }
    check(upload->below <= partition_visible_end(rp->partition, true)); /* rule T2 */
    check(last == NULL || last->segment.name.end <= upload->segment.name.base);
    list_push_back(&leader->uploads, &upload->link);
    leader->n_uploads++;
    leader->may_flush = false;
}
