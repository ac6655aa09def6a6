/* A leader's changes of its remote range, one at a time:
 *
 *     segments are stored -> leaves and a manifest are written -> the store is confirmed to be
 *     the cluster's bucket -> the range is proposed
 *
 * A higher start, as by retention or DeleteRecords, needs no manifest, and so no bucket. The next
 * manifest leaves out the segments below it.
 *
 * The controller's response is not used. A proposal is repeated unchanged until the range has its
 * version, or the leader epoch ends; no other proposal of this epoch can have that version. */
#include "leader_internal.h"

#include <chronik/meta/features.h>
#include <chronik/replica/mirrored.h>
#include <chronik/storage/age.h>
#include <inttypes.h>

enum {
    SEGMENTS_A_MANIFEST = 16, /* so many new ones do not wait for the flush interval */
    PROPOSAL_CHANGES_MAX = 1000,
    PROPOSAL_PAUSE_MS = 100, /* between two requests of a node */
};

static const struct state COMMIT_PHASES[] = {
    [COMMIT_IDLE] = { "idle", .next = STATE(COMMIT_WRITING) | STATE(COMMIT_PROPOSING),
                      .initial = true },
    [COMMIT_WRITING] = { "writing", .next = STATE(COMMIT_CONFIRMING) | STATE(COMMIT_IDLE) },
    [COMMIT_CONFIRMING] = { "confirming", .next = STATE(COMMIT_PROPOSING) | STATE(COMMIT_IDLE) },
    [COMMIT_PROPOSING] = { "proposing", .next = STATE(COMMIT_IDLE) },
};

/* ---- memory -----------------------------------------------------------------------------------*/

static void commit_charge(struct remote_leader *leader, uint64_t bytes)
{
    struct remote_manifests *all = &leader->rp->storage->manifests;
    check(all->new_bytes >= leader->commit.bytes);
    all->new_bytes += bytes - leader->commit.bytes;
    leader->commit.bytes = bytes;
}

/* A new manifest is a copy of the last manifest, and all partitions may need one at once. Reserves
 * the memory before the last manifest is loaded, or else returns false and wakes the step later. */
static bool commit_take_turn(struct remote_leader *leader)
{
    struct remote_partition *rp = leader->rp;
    struct commit *commit = &leader->commit;
    check(commit->phase == COMMIT_IDLE);
    if (commit->bytes == 0 && manifests_have_room_for_new(rp->storage)) {
        size_t n_entries = min_u64((uint64_t)rp->range.n_segments, MANIFEST_LEAF_MAX);
        commit_charge(leader, sizeof(struct manifest) + n_entries * sizeof(struct remote_segment));
        list_remove(&commit->link);
    } else if (commit->bytes == 0 && list_empty(&commit->link)) {
        list_push_back(&rp->storage->leaders.commit_queue, &commit->link);
    }
    return commit->bytes > 0;
}

static void commit_pass_turn(struct remote_leader *leader)
{
    struct list *queue = &leader->rp->storage->leaders.commit_queue;
    struct list *link = leader->commit.bytes > 0 ? list_pop_front(queue) : NULL;
    commit_charge(leader, 0);
    if (link != NULL) {
        remote_wake(container_of(link, struct remote_leader, commit.link)->rp);
    }
}

/* ---- proposals --------------------------------------------------------------------------------*/

static void commit_queue(struct remote_leader *leader)
{
    struct remote_storage *storage = leader->rp->storage;
    uint64_t pause_ns = min_u64(PROPOSAL_PAUSE_MS * NS_PER_MS, storage->config.tick_ns);
    leader->commit.since_ns = remote_now(storage);
    list_remove(&leader->commit.link);
    list_push_back(&storage->leaders.proposals, &leader->commit.link);
    if (!timer_is_set(&storage->leaders.propose)) {
        timer_set_at(&storage->leaders.propose, storage->leaders.proposed_ns + pause_ns);
    }
}

static void commit_put_change(const struct remote_leader *leader,
                              struct meta_set_remote_request_change *to)
{
    const struct image_remote *from = &leader->commit.range;
    to->topic_id = leader->rp->partition->topic->id;
    to->partition = leader->rp->partition->index;
    to->leader_epoch = leader->epoch;
#define COMMIT_COPY(m) to->m = from->m;
    REMOTE_FIELDS(COMMIT_COPY, NO_ARRAY)
#undef COMMIT_COPY
}

void commit_send_proposals(struct timer *timer)
{
    struct remote_storage *storage = container_of(timer, struct remote_storage, leaders.propose);
    struct meta_set_remote_request request = { 0 };
    size_t cap = 0;
    for (struct list *link; request.n_changes < PROPOSAL_CHANGES_MAX &&
                            (link = list_pop_front(&storage->leaders.proposals)) != NULL;) {
        request.changes =
            mem_grow(request.changes, &cap, (size_t)request.n_changes + 1, sizeof *request.changes);
        commit_put_change(container_of(link, struct remote_leader, commit.link),
                          &request.changes[request.n_changes++]);
    }
    storage->leaders.proposed_ns = remote_now(storage);
    if (request.n_changes > 0) {
        meta_set_remote(storage->replicas->meta, &request,
                        storage->leaders.proposed_ns + REMOTE_PROPOSAL_MS * NS_PER_MS,
                        remote_ignore_response, NULL);
    }
    if (!list_empty(&storage->leaders.proposals)) {
        timer_set_in(timer, PROPOSAL_PAUSE_MS * NS_PER_MS);
    }
    free(request.changes);
}

static struct image_remote commit_empty_range(int64_t offset)
{
    return (struct image_remote){ .start = offset, .end = offset, .last_epoch = -1 };
}

/* Returns true if every replica has all records, and knows that it has to keep them. */
static bool commit_is_recalled(const struct remote_partition *rp)
{
    const struct isr *isr = &rp->partition->isr;
    bool is_recalled = remote_recalled_version(rp) == rp->range.version;
    for (unsigned i = 0; i < isr->n_followers; i++) {
        is_recalled &= isr->followers[i].in_isr && isr->followers[i].recalled == rp->range.version;
    }
    return is_recalled;
}

void commit_propose(struct remote_leader *leader, struct image_remote range)
{
    const struct remote_partition *rp = leader->rp;
    if (image_remote_is_on(&range)) {
        check(range.start >= rp->range.start && range.start <= range.end); /* rule T4 */
    } else {
        check(rp->mode == REMOTE_OFF);
        check(!remote_keeps_all(rp) || commit_is_recalled(rp)); /* rule T3 */
    }
    if (range.manifest > 0 && range.manifest != rp->range.manifest && rp->mode != REMOTE_MOUNTED) {
        check(leader->commit.phase == COMMIT_CONFIRMING); /* rule T4: the manifest is stored */
        check(rp->storage->may_write);                    /* rules T10 and T13 */
    }
    range.version = rp->range.version + 1;
    kept_range_follow(leader, &range);
    state_move(COMMIT_PHASES, &leader->commit.phase, COMMIT_PROPOSING);
    leader->commit.range = range;
    commit_queue(leader);
}

void commit_release(struct remote_leader *leader)
{
    struct commit *commit = &leader->commit;
    bucket_cancel(&commit->req);
    list_remove(&commit->link);
    stamp_wait_stop(&commit->confirmation);
    manifest_free(commit->manifest);
    commit->manifest = NULL;
    commit_pass_turn(leader);
    commit->n_uploads = 0;
    commit->next_leaf = 0;
    commit->has_repair = commit->has_new_leaves = false;
    if (commit->phase != COMMIT_IDLE) {
        state_move(COMMIT_PHASES, &commit->phase, COMMIT_IDLE);
    }
}

bool commit_applied(struct remote_leader *leader)
{
    struct remote_partition *rp = leader->rp;
    struct commit *commit = &leader->commit;
    if (commit->phase != COMMIT_PROPOSING || commit->range.version != rp->range.version) {
        return false;
    }
    if (commit->manifest != NULL) {
        leader->needs_manifest = commit->manifest->start < rp->range.start;
        leader->needs_leaves &= !commit->has_new_leaves;
        leader->is_rewriting &= commit->n_uploads == 0;
        leader->first_bytes =
            commit->manifest->n_leaves == 0 ? commit->manifest->segments[0].bytes : 0;
        reconcile_finish(leader);
        manifest_load_set(&rp->current, commit->manifest);
        commit->manifest = NULL;
    } else {
        leader->needs_manifest = rp->range.manifest > 0;
    }
    rp->storage->stats.repaired += commit->has_repair;
    if (commit->has_repair || rp->range.manifest == 0) {
        upload_free(leader->repair);
    }
    if (!image_remote_is_on(&rp->range) || (leader->is_rewriting && rp->range.manifest == 0)) {
        uploads_clear(leader);
    }
    list_each (it, &leader->uploads) {
        struct upload *upload = container_of(it, struct upload, link);
        bool is_passed = upload->state == UPLOAD_READING
                             ? upload->segment.name.base < rp->range.end
                             : upload->segment.name.end <= rp->range.end;
        if (is_passed && !leader->is_rewriting) {
            upload_free(upload);
        }
    }
    if (!image_remote_is_on(&rp->range)) {
        leader->wanted_start = 0;
    }
    commit_release(leader);
    audit_soon(leader);
    return true;
}

/* ---- manifests --------------------------------------------------------------------------------*/

/* Returns the start that the next range is to have. The log's own is higher if a deletion had
 * reached it before the partition was tiered. */
static int64_t commit_start(const struct remote_leader *leader)
{
    const struct remote_partition *rp = leader->rp;
    bool waits = loss_start_gives_up_gap(leader, leader->wanted_start);
    int64_t start = max_i64(rp->range.start, waits ? 0 : leader->wanted_start);
    return rp->log == NULL || leader_is_in_gap(leader) ? start
                                                       : max_i64(start, log_start_offset(rp->log));
}

static void commit_put_next(struct remote_leader *leader);

static void commit_fail(struct remote_leader *leader)
{
    remote_back_off(leader->rp->storage, &leader->commit.backoff);
    commit_release(leader);
    audit_soon(leader);
    remote_wake(leader->rp);
}

static void commit_leaf_written(struct bucket_request *req, const struct bucket_result *result)
{
    struct remote_leader *leader = container_of(req, struct remote_leader, commit.req);
    remote_wake(leader->rp); /* the step evicts other leaves */
    if (remote_count_result(leader->rp, REMOTE_COPY, result, 0) != 0) {
        commit_fail(leader);
    } else {
        commit_put_next(leader);
    }
}

static void commit_written(struct bucket_request *req, const struct bucket_result *result)
{
    struct remote_leader *leader = container_of(req, struct remote_leader, commit.req);
    struct commit *commit = &leader->commit;
    struct image_remote range = manifest_range(commit->manifest);
    range.start = max_i64(range.start, commit_start(leader));
    if (remote_count_result(leader->rp, REMOTE_COPY, result, 0) != 0 || range.start >= range.end) {
        commit_fail(leader);
        return;
    }
    commit->backoff = (struct remote_backoff){ 0 };
    commit->written_ns = remote_now(leader->rp->storage);
    state_move(COMMIT_PHASES, &commit->phase, COMMIT_CONFIRMING);
    commit->range = range;
    stamp_wait_start(&commit->confirmation);
    remote_wake(leader->rp);
}

static void commit_name(const struct remote_leader *leader, struct remote_name *name)
{
    name->epoch = leader->epoch;
    loop_random(leader->rp->storage->loop, &name->mark, sizeof name->mark);
}

static void commit_put(struct remote_leader *leader, const struct remote_name *name,
                       const struct buf *object, bucket_done *done)
{
    struct slice slice = { blob_adopt(object->data, object->len), buf_bytes(object) };
    leader_put(leader, &leader->commit.req, name, slice, done);
    blob_unref(slice.blob);
}

static void commit_apply_repair(const struct remote_leader *leader, struct remote_segment *segments,
                                size_t n)
{
    if (leader->commit.has_repair) {
        const struct remote_segment *repaired = &leader->repair->segment;
        size_t i = remote_segments_find(segments, n, repaired->name.end - 1);
        if (i < n && segments[i].name.end == repaired->name.end) {
            segments[i] = *repaired;
        }
    }
}

/* Writes the leaf `next_leaf` with these segments. */
static void commit_put_leaf(struct remote_leader *leader, const struct remote_segment *from,
                            size_t n)
{
    struct manifest_leaf *leaf = &leader->commit.manifest->leaves[leader->commit.next_leaf++];
    struct remote_segment *segments = mem_zalloc_array(n, sizeof *segments);
    struct buf object = { 0 };
    memcpy(segments, from, n * sizeof *segments);
    commit_apply_repair(leader, segments, n);
    manifest_count_leaf(leaf, segments, n);
    manifest_encode_leaf(leaf, segments, &object);
    commit_name(leader, &leaf->name);
    leaves_add(leader->rp, leaf, segments);
    commit_put(leader, &leaf->name, &object, commit_leaf_written);
}

/* Goes through the leaves of the manifest's base. The first leaf may lose segments, and the leaf
 * with a repaired segment is written anew. Returns -EINPROGRESS during a download or a write. */
static int commit_update_leaves(struct remote_leader *leader)
{
    struct commit *commit = &leader->commit;
    struct manifest *manifest = commit->manifest;
    int64_t repaired = commit->has_repair ? leader->repair->segment.name.end : -1;
    for (; commit->next_leaf < manifest->n_leaves; commit->next_leaf++) {
        struct manifest_leaf *leaf = &manifest->leaves[commit->next_leaf];
        struct segment_run run;
        bool is_new =
            commit->has_new_leaves || (repaired > leaf->name.base && repaired <= leaf->name.end);
        if (!is_new && !(commit->has_new_start && leaf->name.base < manifest->start)) {
            continue;
        }
        int error =
            manifest_run(leader->rp, manifest, max_i64(leaf->name.base, manifest->start), &run);
        if (error != 0) {
            return error;
        }
        check(run.leaf == leaf);
        if (is_new) {
            commit_put_leaf(leader, run.segments + run.i, run.n - run.i);
            return -EINPROGRESS;
        }
        manifest_count_leaf(leaf, run.segments + run.i, run.n - run.i);
    }
    return 0;
}

/* Writes the next leaf, or else the manifest. Its oldest entries move into new leaves while it has
 * many of its own. */
static void commit_put_next(struct remote_leader *leader)
{
    struct remote_storage *storage = leader->rp->storage;
    struct manifest *manifest = leader->commit.manifest;
    int error = storage->may_write ? commit_update_leaves(leader) : -EPERM;
    if (error != 0) {
        if (error != -EINPROGRESS) {
            commit_fail(leader);
        }
        return;
    }
    size_t size = max_u64(storage->config.segment_bytes >> 13,
                          (size_t)manifest_range(manifest).n_segments / 8);
    size = min_u64(max_u64(size, 4), MANIFEST_LEAF_MAX);
    if (manifest->n_segments > size + size / 8) {
        manifest->leaves =
            mem_realloc_array(manifest->leaves, manifest->n_leaves + 1, sizeof *manifest->leaves);
        manifest->leaves[manifest->n_leaves++] = (struct manifest_leaf){ 0 };
        commit_put_leaf(leader, manifest->segments, size);
        manifest->n_segments -= size;
        memmove(manifest->segments, manifest->segments + size,
                manifest->n_segments * sizeof *manifest->segments);
        return;
    }
    struct buf object = { 0 };
    manifest->segments =
        mem_realloc_array(manifest->segments, manifest->n_segments, sizeof *manifest->segments);
    commit_name(leader, &manifest->name);
    manifest_encode(manifest, &object);
    commit_put(leader, &manifest->name, &object, commit_written);
}

/* Gives the manifest the leaves and the entries of `base` from its start on. */
static void commit_inherit(struct remote_leader *leader, struct manifest *manifest,
                           const struct manifest *base)
{
    size_t first = manifest_find_leaf(base, manifest->start);
    manifest->n_leaves = base->n_leaves - first;
    manifest->leaves = mem_zalloc_array(manifest->n_leaves, sizeof *manifest->leaves);
    for (size_t i = 0; i < manifest->n_leaves; i++) {
        manifest->leaves[i] = base->leaves[first + i];
    }
    for (size_t i = manifest_find(base, manifest->start); i < base->n_segments; i++) {
        manifest->segments[manifest->n_segments++] = base->segments[i];
    }
    /* A restore raises the start of a manifest without counting its leaves again. */
    leader->commit.has_new_start =
        manifest->start != base->start || base->name.epoch != leader->epoch;
}

void commit_write(struct remote_leader *leader, const struct manifest *base, unsigned n)
{
    struct remote_partition *rp = leader->rp;
    struct commit *commit = &leader->commit;
    const struct upload *repair = leader->repair;
    struct manifest *manifest = mem_zalloc(sizeof *manifest);
    const struct buf *producers = base != NULL ? &base->producers : NULL;
    *manifest = (struct manifest){
        .name = { .is_manifest = true, .base = rp->range.version + 1 },
        .topic_id = rp->id,
        .partition = rp->partition->index,
        .start = max_i64(rp->range.start, base != NULL ? base->start : 0),
        .last_epoch = base != NULL ? base->last_epoch : -1,
        .segments = mem_zalloc_array((base ? base->n_segments : 0) + n, sizeof *manifest->segments),
    };
    const struct image *image = meta_image(rp->storage->replicas->meta);
    if (image_level(image) >= LEVEL_OF_HISTORY) {
        struct history_mark mark = history_mark_of(image);
        manifest->history = mark.history;
        manifest->timeline = mark.timeline;
        manifest->history_index = mark.index;
    }
    if (base != NULL) {
        commit_inherit(leader, manifest, base);
    }
    commit->has_repair = repair != NULL && repair->state == UPLOAD_STORED;
    commit->has_new_leaves = leader->needs_leaves;
    commit_apply_repair(leader, manifest->segments, manifest->n_segments);
    list_each (it, &leader->uploads) {
        const struct upload *upload = container_of(it, struct upload, link);
        if (commit->n_uploads < n) {
            check(upload->state == UPLOAD_STORED); /* rule T4 */
            commit->n_uploads++;
            manifest->segments[manifest->n_segments++] = upload->segment;
            manifest->last_epoch = upload->last_epoch;
            producers = &upload->producers;
        }
    }
    check(producers != NULL && manifest->n_segments > 0 && commit->n_uploads == n);
    check(n == 0 || manifest_end(manifest) >= rp->range.end); /* rule T4 */
    check(leader_is_reconciled(leader) || leader->reconcile.state == RECONCILE_JUDGING); /* T14 */
    buf_put(&manifest->producers, producers->data, producers->len);
    commit->manifest = manifest;
    commit_charge(leader, manifest_memory(manifest));
    list_remove(&commit->link);
    state_move(COMMIT_PHASES, &commit->phase, COMMIT_WRITING);
    commit->since_ns = remote_now(rp->storage);
    commit_put_next(leader);
}

static void commit_consider_manifest(struct remote_leader *leader)
{
    struct remote_partition *rp = leader->rp;
    struct remote_storage *storage = rp->storage;
    unsigned n = 0;
    int64_t end = -1;
    list_each (it, &leader->uploads) {
        const struct upload *upload = container_of(it, struct upload, link);
        if (upload->state != UPLOAD_STORED) {
            break;
        }
        end = upload->segment.name.end;
        n++;
    }
    if (leader->is_rewriting) {
        if (end >= rp->range.end &&
            leader->has_rewrite_base == (reconcile_rewrite_base(leader) != NULL)) {
            commit_write(leader, reconcile_rewrite_base(leader), n);
        }
        return;
    }
    bool is_urgent = n >= SEGMENTS_A_MANIFEST ||
                     (n > 0 && store_is_short_of_space(log_store(rp->log))) ||
                     (leader->repair != NULL && leader->repair->state == UPLOAD_STORED);
    bool is_time = leader->commit.written_ns == 0 ||
                   remote_now(storage) >= leader->commit.written_ns + storage->config.flush_ns;
    if (!is_urgent && !(is_time && (n > 0 || (leader->needs_manifest && rp->range.manifest > 0)))) {
        return;
    }
    if (!commit_take_turn(leader)) {
        return;
    }
    const struct manifest *base = rp->range.manifest > 0 ? remote_manifest(rp) : NULL;
    if (base != NULL || rp->range.manifest == 0) {
        commit_write(leader, base, n);
    }
}

/* ---- retention --------------------------------------------------------------------------------*/

static bool commit_is_too_old(const struct remote_partition *rp, int64_t now_ms, int64_t dated_ms)
{
    int64_t retention_ms = rp->partition->topic->config.log.retention_ms;
    return retention_ms >= 0 &&
           store_dated_age_ms(log_store(rp->log), now_ms, dated_ms) > retention_ms;
}

static uint64_t commit_bytes_from(const struct manifest *manifest, const struct segment_run *run)
{
    uint64_t bytes = 0;
    for (size_t i = run->i; i < run->n; i++) {
        bytes += run->segments[i].bytes;
    }
    if (run->leaf != NULL) {
        for (size_t i = (size_t)(run->leaf - manifest->leaves) + 1; i < manifest->n_leaves; i++) {
            bytes += manifest->leaves[i].bytes;
        }
        for (size_t i = 0; i < manifest->n_segments; i++) {
            bytes += manifest->segments[i].bytes;
        }
    }
    return bytes;
}

/* Raises `*start` past the remote segments that are too old, or that leave at least `limit` bytes
 * with the `local_bytes` after the range. Returns false if it has to continue after a download. */
static bool commit_expire(struct remote_leader *leader, int64_t now_ms, uint64_t limit,
                          uint64_t local_bytes, int64_t *start)
{
    struct remote_partition *rp = leader->rp;
    const struct manifest *manifest = remote_manifest(rp);
    struct segment_run run;
    bool is_from_start = *start == rp->range.start;
    while (manifest != NULL && manifest_run(rp, manifest, *start, &run) == 0) {
        uint64_t bytes = local_bytes + commit_bytes_from(manifest, &run);
        for (size_t i = run.i; i < run.n; i++) {
            const struct remote_segment *segment = &run.segments[i];
            bytes -= segment->bytes;
            if (!commit_is_too_old(rp, now_ms, remote_segment_time(segment)) && bytes < limit) {
                leader->first_bytes = is_from_start ? segment->bytes : 0;
                return true;
            }
            *start = segment->name.end;
        }
        if (run.leaf == NULL) {
            return true;
        }
    }
    return false;
}

/* Rule T9. The size counts the bucket up to the range's end, and the disk from there on; of a
 * topic that the disks keep whole, only the disk. */
bool remote_find_expired(struct remote_partition *rp, int64_t now_ms, int64_t *start)
{
    struct remote_leader *leader = rp->leader;
    if (leader == NULL || rp->log == NULL) {
        return false;
    }
    const struct log_config *config = &rp->partition->topic->config.log;
    struct log_limits limits = {
        .now_ms = now_ms, .bytes = config->retention_bytes, .from = *start, .below = INT64_MAX
    };
    uint64_t limit = config->retention_bytes >= 0 ? (uint64_t)config->retention_bytes : UINT64_MAX;
    uint64_t bytes = log_bytes_from(rp->log, rp->range.end);
    uint64_t all = bytes + (uint64_t)rp->range.bytes;
    *start = max_i64(*start, rp->range.start);
    bool is_whole = remote_keeps_all(rp) && log_start_offset(rp->log) == log_local_start(rp->log);
    bool is_first = *start == rp->range.start; /* the range describes only its first segment */
    bool is_due = !remote_keeps_all(rp) && rp->range.manifest > 0 && *start < rp->range.end &&
                  (is_first ? commit_is_too_old(rp, now_ms, rp->range.oldest_ms) ||
                                  all - min_u64(leader->first_bytes, all) >= limit
                            : config->retention_ms >= 0 || all >= limit);
    bool is_done = !is_due || commit_expire(leader, now_ms, limit, bytes, start);
    limits.ms = is_whole || *start >= rp->range.end ? config->retention_ms : -1;
    int64_t local = log_expired_end(rp->log, &limits);
    if (local > max_i64(log_local_start(rp->log), limits.from) &&
        (is_whole || local >= rp->range.end)) {
        *start = local;
    }
    check(*start <= max_i64(rp->range.end, local)); /* rule T9 */
    return is_done;
}

int64_t remote_next_start(const struct remote_partition *rp)
{
    const struct remote_leader *leader = remote_range(rp) != NULL ? rp->leader : NULL;
    return leader != NULL ? max_i64(commit_start(leader), leader->wanted_start) : 0;
}

int64_t remote_segment_end(struct remote_partition *rp, int64_t offset)
{
    if (remote_range(rp) == NULL || remote_keeps_all(rp) || offset < rp->range.start ||
        offset >= rp->range.end) {
        return -1;
    }
    const struct manifest *manifest = remote_manifest(rp);
    struct segment_run run;
    bool is_found =
        manifest != NULL && manifest_run(rp, manifest, offset, &run) == 0 && run.i < run.n;
    return is_found ? run.segments[run.i].name.end : -1;
}

/* Hidden records do not count (rule H5). Returns false if it has to continue after a download. */
static bool commit_retain(struct remote_leader *leader, int64_t now_ms)
{
    struct remote_partition *rp = leader->rp;
    int64_t visible = log_hidden_end(rp->log);
    int64_t from = max_i64(rp->range.start, visible), start = from, stored = rp->range.start;
    bool is_done = remote_find_expired(rp, now_ms, &start);
    if (start <= max_i64(max_i64(commit_start(leader), leader->wanted_start), from) ||
        hidden_is_moving(rp->partition)) {
        return is_done;
    }
    if (stored < visible && !remote_find_expired(rp, now_ms, &stored)) {
        return false;
    }
    if (!kept_expire_records(rp->partition, start, stored < visible)) {
        leader->wanted_start = start;
    }
    diag_info(rp->storage->replicas->diag, DIAG_STORE,
              "segments %s on disks and in the bucket: beyond retention.ms or retention.bytes "
              "topic=%s partition=%" PRId32 " from=%" PRId64 " to=%" PRId64,
              hidden_describe_expiry(rp->partition), rp->partition->topic->name,
              rp->partition->index, from, start - 1);
    return is_done;
}

/* ---- the step ---------------------------------------------------------------------------------*/

/* Turns the range on or off, as the topic's settings say. */
static void commit_switch(struct remote_leader *leader)
{
    struct remote_partition *rp = leader->rp;
    const struct partition *p = rp->partition;
    if (rp->mode == REMOTE_OFF) {
        if (image_remote_is_on(&rp->range) && (!remote_keeps_all(rp) || commit_is_recalled(rp))) {
            commit_propose(leader, commit_empty_range(-1));
        }
    } else if (!image_remote_is_on(&rp->range) && rp->storage->may_write &&
               image_level(meta_image(p->replicas->meta)) >= LEVEL_OF_REMOTE_STORAGE &&
               (rp->mode == REMOTE_TIERED || remote_buckets_agree(rp->storage)) &&
               !leader_is_in_gap(leader)) {
        commit_propose(leader, commit_empty_range(log_local_start(p->log)));
    }
}

static void commit_advance(struct remote_leader *leader)
{
    struct remote_partition *rp = leader->rp;
    struct remote_storage *storage = rp->storage;
    const struct partition *p = rp->partition;
    struct commit *commit = &leader->commit;
    uint64_t now_ns = remote_now(storage);
    if (commit->phase == COMMIT_PROPOSING &&
        now_ns >= commit->since_ns + REMOTE_PROPOSAL_MS * NS_PER_MS) {
        commit_queue(leader);
    }
    if (rp->mode == REMOTE_MOUNTED) {
        return;
    }
    if (commit->phase == COMMIT_WRITING && commit->req.op == NULL) { /* it waits for a leaf */
        commit_put_next(leader);
    }
    if (commit->phase == COMMIT_CONFIRMING && stamp_confirms(&commit->confirmation)) {
        commit_propose(leader, commit->range);
    }
    bool awaits_bucket = commit->phase == COMMIT_WRITING || commit->phase == COMMIT_CONFIRMING;
    if (awaits_bucket && commit_start(leader) > rp->range.start &&
        now_ns >= commit->since_ns + NS_PER_S) { /* a deletion does not wait for the bucket */
        commit_release(leader);
    }
    if (commit->phase == COMMIT_IDLE) {
        commit_switch(leader);
    }
    if (commit->phase != COMMIT_IDLE || rp->log == NULL) {
        return;
    }
    if (leader->retained_ms != storage->retain_ms &&
        (!p->topic->config.log.delete_old || mirrored_is_read_only(p) ||
         !replicas_may_delete(p->replicas) || claim_is_contested(storage) ||
         leader_is_in_gap(leader) || commit_retain(leader, storage->retain_ms))) {
        leader->retained_ms = storage->retain_ms;
    }
    struct image_remote range = rp->range;
    range.start = commit_start(leader);
    if ((range.on_hold || manifest_is_lost(&rp->current)) && stamp_matches(storage)) {
        range.on_hold = range.manifest > 0 ? remote_manifest(rp) == NULL
                                           : range.on_hold && !leader_is_reconciled(leader);
    }
    if (range.start > rp->range.start || range.on_hold != rp->range.on_hold ||
        kept_range_is_due(leader)) {
        commit_propose(leader, range.start < range.end ? range : commit_empty_range(range.start));
    } else if (storage->may_write && leader_is_reconciled(leader) &&
               now_ns >= commit->backoff.until_ns) {
        commit_consider_manifest(leader);
    }
}

void commit_step(struct remote_leader *leader)
{
    const struct remote_partition *rp = leader->rp;
    commit_advance(leader);
    bool awaits_base = rp->current.is_downloading || !list_empty(&rp->download_link);
    if (leader->commit.phase == COMMIT_IDLE && !awaits_base) {
        commit_pass_turn(leader);
    }
}
