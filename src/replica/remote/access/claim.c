/* Rule T16: of two clusters that come from the same snapshots, neither deletes the other's objects.
 *
 * A declared copy, and a cluster that has moved, only read the bucket (chronik/meta/site.h). A copy
 * with the original's addresses cannot be told from the original, and the cluster that stamps first
 * gets the bucket. The other cluster then finds a newer stamp, and contests it with the object
 *
 *     metadata/CLUSTER.stamps/contested.MARK
 *
 * The cluster whose history has that mark deletes nothing until an operator accepts the bucket at a
 * later index. A late write of a settled contest therefore has no effect. */
#include "replica/remote/internal.h"

#include <chronik/meta/backup.h>
#include <chronik/meta/site.h>

#define CLAIM_CONTESTED "contested"

static const struct image *claim_image(const struct remote_storage *storage)
{
    return meta_image(storage->replicas->meta);
}

bool claim_is_copy(const struct remote_storage *storage)
{
    return site_is_copy(site_record_of(claim_image(storage)));
}

bool claim_is_read_only(const struct remote_storage *storage)
{
    struct site_record site = site_record_of(claim_image(storage));
    return site_is_copy(site) || site.moved_at > 0;
}

/* ---- contests ---------------------------------------------------------------------------------*/

bool claim_is_contested(const struct remote_storage *storage)
{
    return storage->stamp.view.is_contested;
}

bool claim_is_of_rival(const struct remote_storage *storage, int32_t epoch)
{
    struct bucket_record record = bucket_record_of(claim_image(storage));
    int64_t index = record.stamp.index;
    return epoch < record.rival_epoch ||
           (stamp_relation(storage) == HISTORY_NEWER && index > 0 &&
            (record.displaced_stamp == index || storage->stamp.view.matched_stamp == index));
}

static bool claim_parse(struct text name, struct history_mark *ret_mark)
{
    return text_is(text_cut(&name, '.'), CLAIM_CONTESTED) && history_mark_parse(name, ret_mark);
}

static bool claim_binds(const struct image *image, const struct history_mark *mark)
{
    return history_compare(image, mark, bucket_record_of(image).accepted_at + 1) == HISTORY_SAME;
}

void claim_see(const struct remote_storage *storage, struct text name, struct claim_listing *to)
{
    const struct image *image = claim_image(storage);
    struct history_mark mark;
    if (claim_parse(name, &mark)) {
        to->is_contested |= claim_binds(image, &mark);
        to->has_contested |= history_compare(image, &mark, 0) == HISTORY_NEWER;
    } else if (history_mark_parse(name, &mark) && mark.index > to->rival.index &&
               history_compare(image, &mark, 0) == HISTORY_NEWER) {
        to->rival = mark;
    }
}

bool claim_is_settled(const struct remote_storage *storage, struct text name)
{
    struct history_mark mark;
    return claim_parse(name, &mark) && !claim_binds(claim_image(storage), &mark);
}

/* After a failure the next round finds no contest, and repeats the write. */
static void claim_was_put(struct bucket_request *req, const struct bucket_result *result)
{
    remote_note_result(container_of(req, struct remote_storage, stamp.contest), REMOTE_STAMP,
                       result, 0);
}

void claim_contest(struct remote_storage *storage)
{
    static const char CONTENT[] = "Two clusters use this bucket. Run chronikctl recover.\n";
    struct remote_stamp *stamp = &storage->stamp;
    struct history_mark rival = bucket_record_of(claim_image(storage)).rival;
    if (!history_mark_is_set(&rival) || rival.index != stamp->view.rival.index ||
        claim_is_read_only(storage) || !uuid_equal(&rival.timeline, &stamp->view.rival.timeline) ||
        stamp->contest.op != NULL || !owner_permits_writes(storage)) {
        return;
    }
    stamp->view.rival = (struct history_mark){ 0 };
    char mark[HISTORY_MARK_TEXT];
    char *prefix = backup_stamp_prefix(image_cluster_id(claim_image(storage)));
    char *key = mem_sprintf("%s" CLAIM_CONTESTED ".%s", prefix, history_mark_format(&rival, mark));
    bucket_put(storage->bucket, &stamp->contest, key,
               (struct slice){ .bytes = bytes_of(CONTENT, sizeof CONTENT - 1) }, claim_was_put);
    free(key);
    free(prefix);
}

/* ---- findings ---------------------------------------------------------------------------------*/

enum claim_case { CLAIM_NONE, CLAIM_COPY, CLAIM_MOVED, CLAIM_TAKEN, CLAIM_CONTEST };

static const struct {
    enum problem problem;
    const char *message;
} CLAIM_CASES[] = {
    [CLAIM_COPY] = { PROBLEM_CLUSTER_COPY,
                     "this cluster is a copy: it only reads the bucket, and new records stay on "
                     "its disks" },
    [CLAIM_MOVED] = { PROBLEM_CLUSTER_MOVED,
                      "all voters have new addresses, so this cluster may be a copy: it only reads "
                      "the bucket" },
    [CLAIM_TAKEN] = { PROBLEM_BUCKET_TAKEN,
                      "has taken over this cluster's objects: nothing is copied or deleted, and "
                      "the disks keep all that they have" },
    [CLAIM_CONTEST] = { PROBLEM_BUCKET_CONTESTED,
                        "another cluster from the same snapshots has claimed the bucket: nothing "
                        "is deleted there" },
};

static enum claim_case claim_case_of(const struct remote_storage *storage)
{
    if (claim_is_read_only(storage)) {
        return claim_is_copy(storage) ? CLAIM_COPY : CLAIM_MOVED;
    }
    if (owner_successor(storage) != NULL) {
        return CLAIM_TAKEN;
    }
    return claim_is_contested(storage) && !stamp_holds_bucket(storage) ? CLAIM_CONTEST : CLAIM_NONE;
}

static struct remedy claim_advice(enum claim_case found, struct arena *arena)
{
    const struct problem_subject cluster = { .node = -1 };
    return problem_advice(CLAIM_CASES[found].problem, &cluster, 1, true, arena);
}

void claim_log(struct remote_storage *storage)
{
    enum claim_case found = claim_case_of(storage);
    if ((found == CLAIM_MOVED || found == CLAIM_CONTEST) &&
        storage->stamp.logged_claim != CLAIM_CASES[found].problem) {
        struct arena arena = { 0 };
        diag_error(storage->replicas->diag, DIAG_REPLICA, "[%s] %s; %s",
                   problem_info(CLAIM_CASES[found].problem)->id, CLAIM_CASES[found].message,
                   claim_advice(found, &arena).text.data);
        arena_release(&arena);
    }
    storage->stamp.logged_claim = CLAIM_CASES[found].problem;
}

bool claim_finding(const struct remote_storage *storage, struct arena *arena,
                   struct remote_finding *ret_finding)
{
    enum claim_case found = claim_case_of(storage);
    if (found == CLAIM_NONE) {
        return false;
    }
    *ret_finding = (struct remote_finding){ .is_fault = found != CLAIM_COPY,
                                            .problem = CLAIM_CASES[found].problem,
                                            .message = text_of(CLAIM_CASES[found].message),
                                            .remedy = claim_advice(found, arena) };
    if (found == CLAIM_TAKEN) {
        ret_finding->message = arena_printf(arena, "the cluster %s %s", owner_successor(storage),
                                            CLAIM_CASES[found].message);
    }
    return true;
}
