/* A tiered partition: follows its remote range and its topic's settings, and applies local
 * retention. */
#include "internal.h"

#include <errno.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

void remote_log_error(struct remote_partition *rp, const char *fmt, ...)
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

void remote_note_lost(struct remote_partition *rp, const struct remote_segment *segment, int error)
{
    if ((error != -ENOENT && error != -EBADMSG) || segment->name.end <= rp->range.start) {
        return;
    }
    substitute_invalidate(rp, &segment->name);
    char *key = remote_key_of(rp, &segment->name);
    rp->storage->stats.missing++;
    if (rp->leader != NULL) {
        audit_note_lost(rp->leader, segment);
    } else if (!segment->name.is_leaf) {
        remote_suspect(rp, segment->name.end);
    }
    remote_log_error(rp,
                     "the remote segment %s is %s, and its readers get an error: restore the "
                     "object from a backup of the bucket from=%" PRId64 " to=%" PRId64,
                     key, error == -ENOENT ? "missing" : "damaged", segment->name.base,
                     segment->name.end - 1);
    free(key);
}

void remote_suspect(struct remote_partition *rp, int64_t suspect)
{
    if (rp->mode == REMOTE_MOUNTED || rp->range.manifest == 0) {
        return;
    }
    if (rp->leader != NULL) {
        audit_suspect(rp->leader, suspect);
    } else {
        rp->suspect = suspect;
    }
    remote_wake(rp);
}

/* A leader ignores the reports of a follower whose log it has yet to accept. */
bool remote_has_suspect(const struct remote_partition *rp)
{
    return rp != NULL && rp->suspect > 0 && rp->partition->role == PARTITION_FOLLOWER &&
           rp->partition->following.leader_high_watermark >= 0;
}

int64_t remote_take_suspect(struct remote_partition *rp)
{
    if (!remote_has_suspect(rp)) {
        return 0;
    }
    int64_t suspect = rp->suspect;
    rp->suspect = 0;
    return suspect;
}

char *remote_key_of(const struct remote_partition *rp, const struct remote_name *name)
{
    const struct image *image = meta_image(rp->storage->replicas->meta);
    char *prefix = remote_prefix(image_origin_of(image, remote_topic(rp), name->epoch), &rp->id,
                                 rp->partition->index);
    char *key = remote_key(prefix, name);
    free(prefix);
    return key;
}

void remote_get(struct remote_partition *rp, struct bucket_request *req,
                const struct remote_name *name, uint64_t at, uint64_t len, bucket_done *done)
{
    char *key = remote_key_of(rp, name);
    bucket_get(rp->storage->bucket, req, key, at, len, done);
    free(key);
}

/* ---- the step ---------------------------------------------------------------------------------*/

/* A follower's log counts once its leader has accepted it, since it may belong to an abandoned
 * history. */
static bool remote_log_is_accepted(const struct remote_partition *rp)
{
    const struct partition *p = rp->partition;
    return !remote_is_skipping(rp) && p->following.discard.op == NULL &&
           (p->role == PARTITION_LEADER ||
            (p->role == PARTITION_FOLLOWER &&
             (p->following.leader_high_watermark >= 0 || p->following.no_room)));
}

static void remote_step(struct loop_task *task)
{
    struct remote_partition *rp = container_of(task, struct remote_partition, step);
    struct remote_storage *storage = rp->storage;
    struct partition *p = rp->partition;
    if (rp->leader != NULL && p->role == PARTITION_LEADER && rp->log != NULL &&
        rp->range.start > log_local_start(rp->log) &&
        only_copy_move_start(p, rp->range.start) == 0) {
        partition_appended(p); /* also on a node that stops, which may still be elected */
    }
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
        leader_step(rp->leader);
    }
    if (rp->log != NULL && rp->range.manifest > 0 && remote_log_is_accepted(rp)) {
        if (rp->mode == REMOTE_TIERED) {
            verify_keep_gaps(rp);
            drop_step(rp);
        } else if (remote_keeps_all(rp)) {
            recall_step(rp);
        }
    }
    if (remote_has_suspect(rp)) {
        fetcher_durable_moved(p);
    }
    substitute_expire(rp);
    manifests_expire(rp);
}

void remote_wake(struct remote_partition *rp)
{
    loop_defer(rp->storage->loop, LOOP_ADVANCE, &rp->step);
}

/* ---- the log ----------------------------------------------------------------------------------*/

static void remote_detach(struct remote_partition *rp, int error)
{
    if (rp->log == NULL) {
        return;
    }
    log_set_remote(rp->log, NULL);
    restart_cancel(rp);
    verify_reset(rp);
    recall_cancel(rp);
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

/* A follower's metadata may be older than the deletions that its leader has told it of. */
static void remote_attach(struct remote_partition *rp)
{
    int64_t known = rp->partition->following.leader_start;
    rp->log = rp->partition->log;
    rp->tier.start = rp->range.manifest > 0 ? max_i64(rp->range.start, known) : INT64_MAX;
    log_set_remote(rp->log, &rp->tier);
    recall_note_start(rp);
}

void remote_note_leader_start(struct remote_partition *rp)
{
    if (rp != NULL && rp->log != NULL) {
        remote_attach(rp);
    }
}

/* ---- following the metadata -------------------------------------------------------------------*/

static struct remote_partition *remote_partition_new(struct partition *p)
{
    const struct image *image = meta_image(p->replicas->meta);
    struct remote_partition *rp = mem_zalloc(sizeof *rp);
    rp->storage = remote_storage_of(p->replicas);
    rp->partition = p;
    rp->id = *image_remote_id(image_topic_by_id(image, &p->topic->id));
    rp->prefix = remote_prefix(image_cluster_id(image), &rp->id, p->index);
    rp->range = (struct image_remote){ .start = -1, .end = -1, .last_epoch = -1 };
    rp->current = (struct manifest_load){ .rp = rp, .is_evictable = true };
    rp->tier = (struct log_remote){ .read = remote_read,
                                    .find = remote_find,
                                    .add_aborted = remote_add_aborted,
                                    .changed = remote_log_changed,
                                    .deleted = remote_log_deleted };
    loop_task_init(&rp->step, remote_step);
    list_init(&rp->leaves);
    list_init(&rp->download_link);
    list_init(&rp->blocks);
    list_init(&rp->reads);
    list_init(&rp->finds);
    list_init(&rp->reader_link);
    list_init(&rp->recall_link);
    list_init(&rp->verify.link);
    list_push_back(&rp->storage->partitions, &rp->link);
    rp->storage->n_partitions++;
    return rp;
}

static enum remote_mode remote_mode_of(const struct partition *p)
{
    const struct topic_config *config = &p->topic->config;
    const struct topic_replicas *topic = p->topic;
    if (topic->kind == TOPIC_KIND_MOUNTED) {
        return REMOTE_MOUNTED;
    }
    if (config->tiering.enabled && !config->log.compact) {
        return REMOTE_TIERED;
    }
    bool holds_state = config->log.compact || topic->kind == TOPIC_KIND_INTERNAL;
    if (holds_state && config->tiering.backup && topic_may_be_backed_up(topic->name)) {
        return REMOTE_BACKUP;
    }
    return REMOTE_OFF;
}

/* A leader's state lasts for its whole epoch, whatever becomes of its log: it alone knows which of
 * the epoch's objects a proposal in flight may still commit (rule T8). */
void remote_follow(struct partition *p, const struct image_partition *state)
{
    if (p->remote == NULL && state->remote == NULL &&
        (remote_storage_bucket(p->replicas) == NULL || remote_mode_of(p) == REMOTE_OFF)) {
        return;
    }
    struct remote_partition *rp = p->remote = p->remote ? p->remote : remote_partition_new(p);
    enum remote_mode mode = remote_mode_of(p);
    if (mode != rp->mode) {
        rp->mode = mode;
        loop_defer(p->replicas->loop, LOOP_ADVANCE, &p->advance);
    }
    bool leads = state->leader == p->replicas->node_id;
    rp->is_behind &= leads;
    if (rp->leader != NULL && (!leads || leader_epoch_of(rp->leader) != state->leader_epoch)) {
        leader_stop(rp);
    }
    if (state->remote != NULL && state->remote->version != rp->range.version) {
        rp->range = *state->remote;
        if (rp->range.on_hold && (rp->current.manifest != NULL || rp->current.error == 0)) {
            manifest_load_set(&rp->current, NULL); /* only a download ends the hold */
        }
        if (rp->range.on_hold || rp->range.manifest == 0) {
            verify_reset(rp);
        }
        if (rp->range.manifest == 0) {
            manifests_release(rp);
            cache_clear(rp);
            recall_cancel(rp);
        }
        if (rp->leader != NULL && !commit_applied(rp->leader)) {
            leader_stop(rp);
        }
        loop_defer(p->replicas->loop, LOOP_ADVANCE, &p->advance);
    }
    if (leads && rp->leader == NULL) {
        leader_start(rp, state->leader_epoch);
        p->following.leader_start = 0;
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

int64_t remote_recalled_version(const struct remote_partition *rp)
{
    bool is_recalled = rp != NULL && rp->log != NULL && rp->mode == REMOTE_OFF &&
                       log_start_is_durable(rp->log) &&
                       log_start_offset(rp->log) == log_local_start(rp->log);
    return is_recalled ? rp->range.version : 0;
}

bool remote_allows_compaction(const struct remote_partition *rp)
{
    return remote_range(rp) == NULL || remote_keeps_all(rp);
}

void remote_partition_free(struct remote_partition *rp)
{
    remote_close_log(rp);
    leader_stop(rp);
    substitute_free(rp);
    manifests_release(rp);
    loop_task_cancel(&rp->step);
    list_remove(&rp->link);
    list_remove(&rp->recall_link);
    restart_release(rp);
    rp->storage->n_partitions--;
    free(rp->prefix);
    free(rp);
}
