/* What is wrong with a node's bucket, in words (chronik/replica/remote_findings.h).
 *
 * While the store as a whole is in doubt, partitions get no remedies of their own: those would
 * give up records that the right store still has. */
#include "internal.h"

#include <chronik/meta/features.h>
#include <chronik/replica/remote_findings.h>
#include <inttypes.h>

enum { FINDINGS_SILENT_TICKS = 30, FINDINGS_SILENT_S = 5 }; /* both have to pass */

#define FINDINGS_HELD "nothing is copied or deleted, and the disks keep all that they have"

static void findings_add(struct remote_findings *to, struct remote_finding finding)
{
    if (to->n < REMOTE_FINDINGS_MAX) {
        to->items[to->n++] = finding;
    }
}

/* Returns the advice of the table of problems. */
static struct remedy findings_advise(const struct replicas *r, const struct remote_finding *f,
                                     bool with_last_resort, struct arena *arena)
{
    const struct problem_subject subject = { r->node_id, text_of(f->topic), f->key, f->target,
                                             f->loss.end };
    return problem_advice(f->problem, &subject, 1, with_last_resort, arena);
}

/* A bucket with another history cannot be accepted below its format level. */
static struct remedy findings_take_in(const struct remote_storage *storage,
                                      const struct remote_finding *f, struct arena *arena)
{
    struct remedy advice = findings_advise(storage->replicas, f, true, arena);
    if (image_level(meta_image(storage->replicas->meta)) >= LEVEL_OF_HISTORY) {
        return advice;
    }
    return remedy_join(advice, ", ", REMEDY("after `chronikctl upgrade --yes`", arena, .node = -1),
                       arena);
}

/* ---- the store --------------------------------------------------------------------------------*/

static bool findings_needs_bucket(const struct remote_partition *rp)
{
    return rp->range.manifest > 0 && rp->range.start < log_local_start(rp->partition->log);
}

/* Returns a clause with the first partitions whose oldest records have left the disk, or "".
 * Metadata without a stamp may know neither their ranges nor that they were tiered. */
static const char *findings_name_dropped(const struct remote_storage *storage, struct arena *arena)
{
    enum { NAMED_MAX = 3 };
    bool is_unknown = storage->replicas->had_bucket && storage->stamp.compared_index == 0;
    const char *clause = "";
    unsigned n = 0;
    list_each (it, &storage->replicas->partitions) {
        const struct partition *p = container_of(it, struct partition, link);
        if (p->leader != p->replicas->node_id || p->log == NULL ||
            !(is_unknown ? log_local_start(p->log) > 0
                         : p->remote != NULL && findings_needs_bucket(p->remote))) {
            continue;
        }
        if (n++ == NAMED_MAX) {
            return arena_printf(arena, "%s, …", clause).data;
        }
        clause =
            arena_printf(arena, "%s%s %s-%" PRId32, clause,
                         n > 1 ? "," : "; they lack older records of", p->topic->name, p->index)
                .data;
    }
    return clause;
}

static struct remote_finding findings_of_relation(const struct remote_storage *storage,
                                                  struct arena *arena)
{
    const struct replicas *r = storage->replicas;
    const struct config_layers layers = { .file = r->file };
    const char *id = image_cluster_id(meta_image(r->meta));
    enum history_case relation = stamp_relation(storage);
    struct text url = config_text(&layers, SETTING_CHRONIK_REMOTE);
    struct remote_finding f = { .is_fault = true };
    if (relation == HISTORY_FOREIGN) {
        f.problem = PROBLEM_BUCKET_FOREIGN;
        f.message = arena_printf(
            arena, "the bucket has the backup of another cluster with the id %s: " FINDINGS_HELD,
            id);
        f.key = arena_text(arena, url);
        f.target = arena_text(arena, text_of(id));
        f.remedy = findings_take_in(storage, &f, arena);
    } else if (relation == HISTORY_NEWER) {
        f.problem = PROBLEM_BUCKET_NEWER;
        f.message =
            text_of("the bucket is newer than this cluster's metadata: the nodes run on an "
                    "older copy of their directories, or a copy of them runs too; " FINDINGS_HELD);
        f.remedy = findings_take_in(storage, &f, arena);
    } else {
        f.problem = PROBLEM_BUCKET_OLDER;
        f.message = arena_printf(
            arena, "the bucket of node %" PRId32 " is %s: " FINDINGS_HELD "%s", r->node_id,
            relation == HISTORY_OLDER ? "an older copy" : "empty or another one",
            findings_name_dropped(storage, arena));
        f.remedy = findings_advise(r, &f, meta_is_controller(r->meta), arena);
    }
    return f;
}

/* The metadata of a node without a lease lags, which explains a bucket that seems newer. */
static bool findings_blame_bucket(const struct remote_storage *storage)
{
    return stamp_holds_bucket(storage) &&
           ((replicas_hold_lease(storage->replicas) && !claim_is_copy(storage)) ||
            stamp_relation(storage) != HISTORY_NEWER);
}

void findings_log_relation(const struct remote_storage *storage)
{
    struct diag *diag = storage->replicas->diag;
    struct arena arena = { 0 };
    if (findings_blame_bucket(storage)) {
        struct remote_finding f = findings_of_relation(storage, &arena);
        diag_error(diag, DIAG_REPLICA, "%.*s; %.*s", TEXT_ARG(f.message), TEXT_ARG(f.remedy.text));
    } else if (!stamp_holds_bucket(storage)) {
        diag_info(diag, DIAG_REPLICA, "the bucket matches the metadata again");
    }
    arena_release(&arena);
}

static bool findings_has_lasted(const struct remote_storage *storage, uint64_t since_ns)
{
    return remote_now(storage) - since_ns >
           max_u64(FINDINGS_SILENT_TICKS * storage->config.tick_ns, FINDINGS_SILENT_S * NS_PER_S);
}

/* Returns true if the store as a whole has a fault. */
static bool findings_add_store(struct remote_findings *to, const struct remote_storage *storage,
                               struct arena *arena)
{
    const struct replicas *r = storage->replicas;
    struct remote_finding f = { .is_fault = true };
    bool is_refused =
        storage->refused_ns != 0 && (!storage->accepts_writes || meta_is_controller(r->meta));
    if (claim_finding(storage, arena, &f)) {
        findings_add(to, f);
        if (f.is_fault) {
            return true;
        }
        f = (struct remote_finding){ .is_fault = true };
    }
    if (findings_has_lasted(storage, stamp_concluded_ns(storage)) ||
        (is_refused && findings_has_lasted(storage, storage->refused_ns))) {
        f.message = arena_printf(arena, "node %" PRId32 " cannot use the bucket: %s", r->node_id,
                                 storage->failure != NULL ? storage->failure : "no response");
        f.problem = PROBLEM_BUCKET_UNUSABLE;
        f.remedy = findings_advise(r, &f, true, arena);
    } else if (findings_blame_bucket(storage)) {
        f = findings_of_relation(storage, arena);
    } else {
        return false;
    }
    findings_add(to, f);
    return true;
}

/* A deletion is repeated only after the delay, so a single refusal counts. */
static void findings_add_failure(struct remote_findings *to, const struct remote_storage *storage,
                                 const struct remote_failure *failure, const char *verb,
                                 struct arena *arena)
{
    if (failure->key != NULL && (failure->is_refused || failure->last_ns > failure->first_ns) &&
        findings_has_lasted(storage, failure->first_ns)) {
        struct remote_finding f = {
            .is_fault = true,
            .message = arena_printf(arena, "node %" PRId32 " cannot %s objects in the bucket: %s",
                                    storage->replicas->node_id, verb, failure->message),
            .problem = PROBLEM_BUCKET_UNUSABLE,
        };
        f.remedy = findings_advise(storage->replicas, &f, true, arena);
        findings_add(to, f);
    }
}

/* Metadata that knew no bucket has no ranges, so only the logs show what an empty store lacks. */
static void findings_add_emptied(struct remote_findings *to, const struct remote_storage *storage,
                                 struct arena *arena)
{
    struct bucket_record record = bucket_record_of(meta_image(storage->replicas->meta));
    if (record.emptied_at <= record.dropped_at) {
        return;
    }
    list_each (it, &storage->replicas->partitions) {
        const struct partition *p = container_of(it, struct partition, link);
        if (to->n < REMOTE_FINDINGS_MAX && p->leader == p->replicas->node_id && p->log != NULL &&
            log_start_offset(p->log) > 0) {
            struct remote_finding f = {
                .topic = p->topic->name,
                .message = arena_printf(arena,
                                        "an empty bucket was accepted: the former bucket may have "
                                        "the records of %s-%" PRId32 " before offset %" PRId64,
                                        p->topic->name, p->index, log_start_offset(p->log)),
                .remedy = advice_of(ADVICE_READ_FORMER_BUCKET, arena),
            };
            findings_add(to, f);
        }
    }
}

static void findings_add_origin(struct remote_findings *to, const struct replicas *r,
                                const char *origin, const char *owner, struct arena *arena)
{
    char *key = remote_owner_key(origin);
    struct remote_finding f = {
        .message = arena_printf(arena,
                                "the objects of cluster %s belong to cluster %s: this one is a "
                                "copy, and loses the records that their owner deletes",
                                origin, owner),
        .problem = PROBLEM_ORIGIN_TAKEN,
        .key = arena_text(arena, text_of(key)),
        .target = arena_text(arena, text_of(image_cluster_id(meta_image(r->meta)))),
    };
    f.remedy = findings_advise(r, &f, true, arena);
    findings_add(to, f);
    free(key);
}

/* ---- partitions -------------------------------------------------------------------------------*/

/* A compacted topic cannot be trimmed, nor can a partition whose leader waits for the manifest. */
static enum problem findings_loss_problem(const struct remote_partition *rp,
                                          const struct remote_loss *loss)
{
    if (loss->state == REMOTE_LOSS_ELECTABLE) {
        return PROBLEM_LONGER_FOLLOWER;
    }
    if (loss->state != REMOTE_LOSS_CERTAIN) {
        return PROBLEM_BUCKET_SETTLING;
    }
    if (loss->can_trim) {
        return PROBLEM_OBJECT_LOST;
    }
    if (rp->mode == REMOTE_MOUNTED) {
        return PROBLEM_MOUNT_OBJECT_LOST;
    }
    return rp->mode == REMOTE_BACKUP ? PROBLEM_BACKUP_OBJECT_LOST : PROBLEM_MANIFEST_LOST;
}

/* The leader's disk lacks the records [base, end). */
static void findings_add_lost(struct remote_findings *to, const struct remote_partition *rp,
                              const struct remote_name *name, int64_t base, int64_t end,
                              struct arena *arena)
{
    const struct partition *p = rp->partition;
    char *key = remote_key_of(rp, name);
    struct remote_finding f = { .is_fault = true, .topic = p->topic->name };
    f.message =
        arena_printf(arena, "%s of %s-%" PRId32 " is missing or damaged",
                     name->is_manifest || name->is_leaf ? "the manifest" : "a remote segment",
                     f.topic, p->index);
    if (name->is_manifest && rp->current.error == -ENOTSUP) {
        f.message = arena_printf(arena, "a newer version has written the manifest %s", key);
        f.remedy = advice_of(ADVICE_UPGRADE, arena);
    } else if (base < end) {
        f.message = arena_printf(arena, "%s: offsets %" PRId64 " to %" PRId64 " cannot be read",
                                 f.message.data, base, end - 1);
        f.loss = loss_judge(rp, base, end);
        f.problem = findings_loss_problem(rp, &f.loss);
        f.key = arena_text(arena, text_of(key));
        f.remedy = f.loss.state == REMOTE_LOSS_UNDECIDED
                       ? ADVISE(ADVICE_AWAIT_REPLICA, arena, .node = f.loss.node)
                       : findings_advise(p->replicas, &f, true, arena);
        if (f.loss.state == REMOTE_LOSS_ELECTABLE) {
            f.message = arena_printf(arena, "%s, but node %" PRId32 " has a longer log",
                                     f.message.data, f.loss.node);
        } else if (f.loss.state == REMOTE_LOSS_HEALING) {
            f.message = arena_printf(arena, "%s until node %" PRId32 " has copied them again",
                                     f.message.data, f.loss.node);
        }
    } else {
        f.problem = p->topic->config.tiering.copy_disabled ? PROBLEM_COPYING_DISABLED
                                                           : PROBLEM_BUCKET_SETTLING;
        f.remedy = findings_advise(p->replicas, &f, true, arena);
    }
    findings_add(to, f);
    free(key);
}

/* The other cluster's manifests could pass for newer ones of this cluster. */
static void findings_add_found(struct remote_findings *to, const struct remote_partition *rp,
                               const struct leader_status *leader, struct arena *arena)
{
    const struct partition *p = rp->partition;
    const char *expected =
        image_origin_of(meta_image(p->replicas->meta), remote_topic(rp), leader->found_epoch);
    char *source = remote_prefix(leader->found_under, &rp->id, -1);
    char *target = remote_prefix(expected, &rp->id, -1);
    struct remote_finding f = { .is_fault = true, .topic = p->topic->name };
    f.message =
        arena_printf(arena,
                     "records of %s-%" PRId32
                     " from before a restore cannot be read: they are under the id of cluster %s",
                     f.topic, p->index, leader->found_under);
    f.problem = PROBLEM_OBJECTS_MISPLACED;
    f.key = arena_text(arena, text_of(source));
    f.target = arena_text(arena, text_of(target));
    f.remedy = findings_advise(p->replicas, &f, true, arena);
    findings_add(to, f);
    free(source);
    free(target);
}

static void findings_add_partition(struct remote_findings *to, const struct remote_partition *rp,
                                   struct arena *arena)
{
    const struct leader_status leader = leader_status(rp->leader);
    const struct partition *p = rp->partition;
    int64_t base, end;
    struct remote_name named = remote_manifest_name(&rp->range);
    struct remote_finding f = { .is_fault = true, .topic = p->topic->name };
    if (!leader.is_held && leader.found_under != NULL) {
        findings_add_found(to, rp, &leader, arena);
    } else if (!leader.is_held && leader.is_searching) {
        f.message = arena_printf(arena, "%s-%" PRId32 " lacks an object", f.topic, p->index);
        f.problem = PROBLEM_BUCKET_SETTLING;
        f.remedy = findings_advise(p->replicas, &f, true, arena);
        findings_add(to, f);
    } else if (leader.is_held || leader.lacks_newest) {
        f.message = arena_printf(
            arena, "the bucket has a newer manifest of %s-%" PRId32 " than the metadata: %s",
            f.topic, p->index, rp->is_behind ? "writes are refused" : "nothing is copied");
        f.problem = PROBLEM_BUCKET_NEWER;
        f.remedy = findings_take_in(rp->storage, &f, arena);
        findings_add(to, f);
    } else if (remote_is_skipping(rp) && manifest_is_lost(&rp->current)) {
        findings_add_lost(to, rp, &named, rp->range.start, rp->range.end, arena);
    } else if (loss_find(rp->leader, &named, &base, &end)) {
        findings_add_lost(to, rp, &named, base, end, arena);
    } else if (rp->range.on_hold || remote_refuses_appends(rp)) {
        f.message = arena_printf(arena, "%s-%" PRId32 " is being compared with the bucket", f.topic,
                                 p->index);
        f.problem = PROBLEM_BUCKET_SETTLING;
        f.remedy = findings_advise(p->replicas, &f, true, arena);
        findings_add(to, f);
    }
}

static void findings_add_missed(struct remote_findings *to, const struct remote_partition *rp,
                                struct arena *arena)
{
    const struct remote_name *lost = substitute_lost_segment(rp);
    if (lost == NULL) {
        return;
    }
    int64_t base = max_i64(lost->base, rp->range.start);
    int64_t end = min_i64(lost->end, log_local_start(rp->partition->log));
    if (base < end) {
        findings_add_lost(to, rp, lost, base, end, arena);
    }
}

static void findings_add_strays(struct remote_findings *to, const struct remote_partition *rp,
                                struct arena *arena)
{
    const struct stray_objects strays = leader_status(rp->leader).strays;
    const struct partition *p = rp->partition;
    if (strays.n > 0) {
        const char *cluster =
            image_origin_of(meta_image(p->replicas->meta), remote_topic(rp), strays.epoch);
        char *prefix = remote_prefix(cluster, &rp->id, p->index);
        struct remote_finding f = {
            .topic = p->topic->name,
            .message = arena_printf(arena,
                                    "the bucket keeps stray objects of %s-%" PRId32 ": %" PRIu64
                                    " with %" PRIu64 " bytes under %s",
                                    p->topic->name, p->index, strays.n, strays.bytes, prefix),
            .problem = PROBLEM_STRAY_OBJECTS,
            .key = arena_text(arena, text_of(prefix)),
        };
        f.remedy = findings_advise(p->replicas, &f, true, arena);
        findings_add(to, f);
        free(prefix);
    }
}

static void findings_each_leader(
    struct remote_findings *to, struct remote_storage *storage, struct arena *arena,
    void (*add)(struct remote_findings *to, const struct remote_partition *rp, struct arena *arena))
{
    list_each (it, &storage->partitions) {
        const struct remote_partition *rp = container_of(it, struct remote_partition, link);
        if (to->n < REMOTE_FINDINGS_MAX && rp->leader != NULL && rp->partition->log != NULL &&
            rp->mode != REMOTE_MOUNTED) {
            add(to, rp, arena);
        }
    }
}

/* A read that failed before the store was first examined proves no loss, and is forgotten. */
static void findings_add_mounts(struct remote_findings *to, struct remote_storage *storage,
                                struct arena *arena)
{
    if (stamp_concluded_round(storage) == 0) {
        return;
    }
    list_each (it, &storage->partitions) {
        const struct remote_partition *rp = container_of(it, struct remote_partition, link);
        if (to->n < REMOTE_FINDINGS_MAX && rp->mode == REMOTE_MOUNTED && rp->leader != NULL &&
            rp->range.start < rp->range.end && manifest_is_lost(&rp->current)) {
            struct remote_name name = remote_manifest_name(&rp->range);
            findings_add_lost(to, rp, &name, rp->range.start, rp->range.end, arena);
        }
    }
}

/* A node without a bucket has partitions here only if the metadata has ranges. */
static void findings_add_unset(struct remote_findings *to, const struct remote_partition *rp,
                               struct arena *arena)
{
    int32_t node = rp->storage->replicas->node_id;
    if (to->n == 0 && findings_needs_bucket(rp)) {
        struct remote_finding f = {
            .is_fault = true,
            .message =
                arena_printf(arena, "records are in a bucket, but node %" PRId32 " has none", node),
            .problem = PROBLEM_BUCKET_UNSET,
        };
        f.remedy = findings_advise(rp->storage->replicas, &f, true, arena);
        findings_add(to, f);
    }
}

const struct remote_findings *remote_findings_of(const struct replicas *r, struct arena *arena)
{
    struct remote_findings *findings = arena_zalloc(arena, sizeof *findings);
    struct remote_storage *storage = r->remote;
    if (storage == NULL || storage->is_stopped) {
        return findings;
    }
    if (storage->bucket == NULL) {
        findings_each_leader(findings, storage, arena, findings_add_unset);
        return findings;
    }
    if (findings_add_store(findings, storage, arena)) {
        return findings;
    }
    findings_add_failure(findings, storage, &storage->unreadable, "read", arena);
    if (claim_is_copy(storage)) { /* the remedies of the other findings would change the bucket */
        findings_each_leader(findings, storage, arena, findings_add_missed);
        return findings;
    }
    findings_add_failure(findings, storage, &storage->undeletable, "delete", arena);
    findings_each_leader(findings, storage, arena, findings_add_partition);
    findings_add_mounts(findings, storage, arena);
    findings_add_emptied(findings, storage, arena);
    const char *origin, *owner;
    for (size_t i = 0; owner_lost_origin(storage, i, &origin, &owner); i++) {
        findings_add_origin(findings, r, origin, owner, arena);
    }
    if (bucket_record_of(meta_image(r->meta)).keeps_strays) {
        findings_each_leader(findings, storage, arena, findings_add_strays);
    }
    return findings;
}
