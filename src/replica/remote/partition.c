/* A tiered partition: follows its remote range, loads its manifest, and applies local retention. */
#include "internal.h"

#include <errno.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

enum {
    MANIFESTS_MEMORY = 32 << 20, /* bytes; beyond it, idle manifests are dropped sooner */
    MANIFEST_IDLE_TICKS = 600,
    MANIFEST_CROWDED_TICKS = 5,
};

void remote_complain(struct remote_partition *rp, const char *fmt, ...)
{
    struct remote_storage *storage = rp->storage;
    char what[512];
    uint32_t left_out;
    va_list args;
    if (!diag_allow(&storage->findings, remote_now(storage), 10 * NS_PER_S, &left_out)) {
        return;
    }
    va_start(args, fmt);
    vsnprintf(what, sizeof what, fmt, args);
    va_end(args);
    diag_error(storage->replicas->diag, DIAG_REPLICA,
               "%s topic=%s partition=%" PRId32 " not_shown=%" PRIu32, what,
               rp->partition->topic->name, rp->partition->index, left_out);
}

/* ---- manifests --------------------------------------------------------------------------------*/

struct image_remote manifest_range(const struct manifest *manifest)
{
    struct image_remote range = {
        .start = manifest->start,
        .end = manifest_end(manifest),
        .manifest = manifest->name.base,
        .manifest_epoch = manifest->name.epoch,
        .manifest_mark = manifest->name.mark,
        .last_epoch = manifest->last_epoch,
        .n_segments = (int32_t)(manifest->n_segments - manifest->n_in_leaves),
        .oldest_ms = manifest->n_leaves > 0 ? manifest->leaves[0].oldest_ms
                                            : remote_segment_time(&manifest->segments[0]),
    };
    for (size_t i = 0; i < manifest->n_leaves; i++) {
        range.n_segments += (int32_t)manifest->leaves[i].n_segments;
        range.bytes += (int64_t)manifest->leaves[i].bytes;
    }
    for (size_t i = manifest->n_in_leaves; i < manifest->n_segments; i++) {
        range.bytes += manifest->segments[i].bytes;
    }
    return range;
}

static uint64_t manifest_memory(const struct manifest *manifest)
{
    return manifest == NULL ? 0
                            : sizeof *manifest + manifest->producers.len +
                                  manifest->n_segments * sizeof *manifest->segments;
}

void manifest_load_set(struct manifest_load *load, struct manifest *manifest)
{
    struct remote_storage *storage = load->rp->storage;
    bucket_cancel(&load->req);
    storage->manifest_bytes += manifest_memory(manifest) - manifest_memory(load->manifest);
    manifest_free(load->manifest);
    *load = (struct manifest_load){ .rp = load->rp,
                                    .name = manifest ? manifest->name : (struct remote_name){ 0 },
                                    .manifest = manifest,
                                    .used_ns = remote_now(storage) };
}

static void manifest_loaded(struct bucket_request *req, const struct bucket_result *result)
{
    struct manifest_load *load = container_of(req, struct manifest_load, req);
    struct remote_partition *rp = load->rp;
    struct manifest *manifest = NULL;
    int error = remote_note_result(rp->storage, REMOTE_FETCH, result, result->data.bytes.len);
    error = error != 0 ? error : manifest_decode(result->data.bytes, &manifest);
    if (error == 0 &&
        !(remote_name_equal(&manifest->name, &load->name) &&
          uuid_equal(&manifest->topic_id, &rp->id) && manifest->partition == rp->partition->index &&
          (load != &rp->current || manifest_end(manifest) == rp->range.end))) {
        manifest_free(manifest);
        error = -EBADMSG;
    }
    remote_wake(rp);
    if (error == 0) {
        manifest_load_set(load, manifest);
        return;
    }
    load->error = error;
    remote_back_off(rp->storage, &load->backoff);
    if (manifest_is_lost(load)) {
        char *key = remote_key(rp->prefix, &load->name);
        rp->storage->stats.missing++;
        remote_complain(rp, "the manifest %s %s; until then the partition's disks keep all records",
                        key,
                        error == -ENOENT    ? "is missing: check chronik.remote, or put it back"
                        : error == -ENOTSUP ? "was written by a newer version: upgrade this node"
                                            : "is damaged: put back a sound copy");
        free(key);
    }
}

const struct manifest *manifest_load_get(struct manifest_load *load, const struct remote_name *name,
                                         size_t n_segments_max)
{
    struct remote_storage *storage = load->rp->storage;
    if (!remote_name_equal(&load->name, name)) {
        manifest_load_set(load, NULL);
        load->name = *name;
    }
    load->used_ns = remote_now(storage);
    if (load->manifest != NULL || load->req.op != NULL || load->used_ns < load->backoff.until_ns) {
        return load->manifest;
    }
    if (storage->bucket == NULL) {
        load->error = -ENXIO;
        remote_complain(load->rp, "records are in a bucket, but this node has none: set "
                                  "chronik.remote as on the other nodes");
        return NULL;
    }
    char *key = remote_key(load->rp->prefix, name);
    bucket_get(storage->bucket, &load->req, key, 0, manifest_bytes_max(n_segments_max),
               manifest_loaded);
    free(key);
    return NULL;
}

const struct manifest *remote_manifest(struct remote_partition *rp)
{
    struct remote_name name = remote_manifest_name(&rp->range);
    check(rp->range.manifest > 0);
    return manifest_load_get(&rp->current, &name, (size_t)rp->range.n_segments);
}

/* ---- the step ---------------------------------------------------------------------------------*/

/* Rule T3. A follower's log counts once its leader has accepted it, since it may belong to an
 * abandoned history. On a disk that is short of space, one segment goes each time. */
static void remote_drop_local(struct remote_partition *rp)
{
    const struct partition *p = rp->partition;
    const struct tiering_config *config = &p->topic->config.tiering;
    bool is_accepted = p->role == PARTITION_LEADER ||
                       (p->role == PARTITION_FOLLOWER && !rp->restart.is_wanted &&
                        (p->following.leader_high_watermark >= 0 || p->following.no_room));
    if (!is_accepted || rp->range.manifest == 0 || rp->range.on_hold || !config->enabled ||
        rp->storage->bucket == NULL || p->following.discard.op != NULL) {
        return;
    }
    struct log_limits limits = {
        .now_ms = loop_wall_ms(rp->storage->loop),
        .ms = config->copy_disabled ? -1 : config->local_retention_ms,
        .bytes = config->copy_disabled ? -1 : config->local_retention_bytes,
        .below = rp->range.end,
    };
    if (rp->leader != NULL && rp->leader->audit.check_from >= 0) {
        limits.below = min_i64(limits.below, rp->leader->audit.check_from);
    }
    if (rp->leader != NULL && (rp->leader->audit.damaged >= 0 || rp->leader->repair != NULL)) {
        return;
    }
    if (!log_drop_local(rp->log, &limits) && store_is_short_of_space(log_store(rp->log))) {
        limits.bytes = 0;
        limits.below = min_i64(limits.below, log_first_segment_end(rp->log));
        log_drop_local(rp->log, &limits);
    }
}

static void remote_step(struct loop_task *task)
{
    struct remote_partition *rp = container_of(task, struct remote_partition, step);
    struct remote_storage *storage = rp->storage;
    struct partition *p = rp->partition;
    if (storage->is_stopped || p->log == NULL) {
        return;
    }
    remote_reads_resume(rp, 0);
    remote_finds_resume(rp, 0);
    if (store_is_offline(p->dir.store)) {
        return;
    }
    restart_step(rp);
    if (rp->leader != NULL && p->role == PARTITION_LEADER) {
        if (rp->log != NULL && rp->range.start > log_local_start(rp->log) &&
            log_move_start(rp->log, rp->range.start, NULL, NULL) == 0) {
            partition_appended(p);
        }
        audit_step(rp->leader);
        if (rp->log != NULL) {
            restart_end_txns(rp);
            uploads_step(rp->leader);
        }
        commit_step(rp->leader);
    }
    if (rp->log != NULL) {
        remote_drop_local(rp);
    }
    uint64_t ticks =
        storage->manifest_bytes > MANIFESTS_MEMORY ? MANIFEST_CROWDED_TICKS : MANIFEST_IDLE_TICKS;
    if (rp->current.manifest != NULL &&
        remote_now(storage) > rp->current.used_ns + ticks * storage->config.tick_ns) {
        manifest_load_set(&rp->current, NULL);
    }
}

/* ---- the log ----------------------------------------------------------------------------------*/

static void remote_detach(struct remote_partition *rp, int error)
{
    if (rp->log == NULL) {
        return;
    }
    log_set_remote(rp->log, NULL);
    restart_cancel(rp);
    if (rp->leader != NULL) {
        uploads_stop_reading(rp->leader);
    }
    cache_clear(rp);
    rp->log = NULL;
    remote_reads_resume(rp, error);
    remote_finds_resume(rp, error);
}

void remote_close_log(struct remote_partition *rp)
{
    remote_detach(rp, -EIO);
}

static void remote_log_changed(struct log_remote *tier)
{
    remote_wake(container_of(tier, struct remote_partition, tier));
}

static void remote_log_deleted(struct log_remote *tier)
{
    remote_close_log(container_of(tier, struct remote_partition, tier));
}

static void remote_attach(struct remote_partition *rp)
{
    rp->log = rp->partition->log;
    rp->tier.start =
        rp->range.manifest > 0 ? max_i64(rp->range.start, rp->leader_start) : INT64_MAX;
    log_set_remote(rp->log, &rp->tier);
}

void remote_move_start(struct remote_partition *rp, int64_t offset)
{
    if (rp->leader != NULL) {
        rp->leader->wanted_start = max_i64(rp->leader->wanted_start, offset);
        remote_wake(rp);
    } else if (rp->log != NULL) {
        rp->leader_start = max_i64(rp->leader_start, offset);
        remote_attach(rp);
    }
}

/* ---- following the metadata -------------------------------------------------------------------*/

static void remote_leader_free(struct remote_partition *rp)
{
    struct remote_leader *leader = rp->leader;
    if (leader == NULL) {
        return;
    }
    audit_release(leader);
    commit_release(leader);
    upload_free(leader->repair);
    list_each (it, &leader->uploads) {
        upload_free(container_of(it, struct upload, link));
    }
    list_remove(&leader->queue_link);
    if (rp->storage->flush_candidate == leader) {
        rp->storage->flush_candidate = NULL;
    }
    free(leader);
    rp->leader = NULL;
}

static void remote_leader_new(struct remote_partition *rp, int32_t epoch)
{
    struct remote_leader *leader = rp->leader = mem_zalloc(sizeof *leader);
    leader->rp = rp;
    leader->epoch = epoch;
    leader->copied_ns = leader->mark_ns = remote_now(rp->storage);
    list_init(&leader->uploads);
    list_init(&leader->queue_link);
    list_init(&leader->commit.link);
    audit_init(leader);
}

static struct remote_partition *remote_partition_new(struct partition *p)
{
    const struct image *image = meta_image(p->replicas->meta);
    struct remote_partition *rp = mem_zalloc(sizeof *rp);
    rp->storage = remote_storage_of(p->replicas);
    rp->partition = p;
    rp->id = *image_remote_id(image_topic_by_id(image, &p->topic->id));
    rp->prefix = remote_prefix(image_cluster_id(image), &rp->id, p->index);
    rp->range = (struct image_remote){ .start = -1, .end = -1, .last_epoch = -1 };
    rp->current.rp = rp;
    rp->tier = (struct log_remote){ .read = remote_read,
                                    .find = remote_find,
                                    .add_aborted = remote_add_aborted,
                                    .changed = remote_log_changed,
                                    .deleted = remote_log_deleted };
    loop_task_init(&rp->step, remote_step);
    list_init(&rp->blocks);
    list_init(&rp->reads);
    list_init(&rp->finds);
    list_push_back(&rp->storage->partitions, &rp->link);
    rp->storage->n_partitions++;
    return rp;
}

/* A leader's state lasts for its whole epoch, whatever becomes of its log: it alone knows which of
 * the epoch's objects a proposal in flight may still commit (rule T8). */
void remote_follow(struct partition *p, const struct image_partition *state)
{
    if (p->remote == NULL && state->remote == NULL && !p->topic->config.tiering.enabled) {
        return;
    }
    struct remote_partition *rp = p->remote = p->remote ? p->remote : remote_partition_new(p);
    bool leads = state->leader == p->replicas->node_id;
    if (rp->leader != NULL && (!leads || rp->leader->epoch != state->leader_epoch)) {
        remote_leader_free(rp);
    }
    if (state->remote != NULL && state->remote->version != rp->range.version) {
        rp->range = *state->remote;
        if (rp->range.manifest == 0) {
            rp->leader_start = 0;
            manifest_load_set(&rp->current, NULL);
            cache_clear(rp);
        }
        if (rp->leader != NULL && !commit_applied(rp->leader)) {
            remote_leader_free(rp);
        }
        loop_defer(p->replicas->loop, LOOP_ADVANCE, &p->advance);
    }
    if (leads && rp->leader == NULL) {
        remote_leader_new(rp, state->leader_epoch);
    }
    if (rp->log != p->log || !image_remote_is_on(&rp->range)) {
        remote_detach(rp, -EAGAIN);
    }
    if (p->log != NULL && (rp->log != NULL || p->following.discard.op == NULL)) {
        if (image_remote_is_on(&rp->range)) {
            remote_attach(rp);
        }
        partition_configure_log(p);
    }
    remote_wake(rp);
}

const struct image_remote *remote_range(const struct remote_partition *rp)
{
    return rp != NULL && image_remote_is_on(&rp->range) ? &rp->range : NULL;
}

void remote_partition_free(struct remote_partition *rp)
{
    remote_close_log(rp);
    remote_leader_free(rp);
    manifest_load_set(&rp->current, NULL);
    loop_task_cancel(&rp->step);
    list_remove(&rp->link);
    rp->storage->n_partitions--;
    free(rp->prefix);
    free(rp);
}
