/* Only the metadata knows the origins of a restored topic. Without them, the segments and leaves
 * from before the restore seem to be missing. So in a cluster that has accepted another history, a
 * leader looks for a missing object under the id of each cluster that has backups in the bucket. */
#include "leader_internal.h"

#include <chronik/meta/backup.h>

enum { ORIGIN_SEARCHES_MAX = 16 }; /* of a node at a time */

/* Returns the segment or leaf to look for, or NULL. */
static const struct remote_name *origin_missing(const struct remote_leader *leader)
{
    const struct remote_partition *rp = leader->rp;
    const struct manifest_load *newest = &leader->reconcile.load;
    const struct remote_name *name = manifest_lost_leaf(&rp->current);
    if (newest->error == -ENOENT && newest->failed.is_leaf && leader_is_in_gap(leader)) {
        name = &newest->failed;
    } else if (name == NULL && leader->audit.lost.name.end > 0) {
        name = &leader->audit.lost.name;
    }
    if (name == NULL ||
        name->epoch >= bucket_record_of(meta_image(rp->storage->replicas->meta)).fork_epoch) {
        return NULL;
    }
    return name;
}

static bool origin_sees_backup(struct sweep *sweep, struct text text)
{
    struct remote_leader *leader = container_of(sweep, struct remote_leader, origin.sweep);
    struct origin_search *search = &leader->origin;
    const char *expected = image_origin_of(meta_image(sweep->storage->replicas->meta),
                                           remote_topic(leader->rp), search->name.epoch);
    uint64_t number;
    char *key = mem_sprintf(BACKUP_PREFIX "%.*s", TEXT_ARG(text));
    char *id = backup_parse_key(key, &number);
    free(key);
    if (id == NULL || strcmp(id, expected) == 0 ||
        (search->n_ids > 0 && strcmp(id, search->ids[search->n_ids - 1]) == 0)) {
        free(id);
        return false;
    }
    search->ids = mem_realloc_array(search->ids, search->n_ids + 1, sizeof *search->ids);
    search->ids[search->n_ids++] = id;
    return false;
}

static bool origin_sees_object(struct sweep *sweep, struct text text)
{
    struct origin_search *search = container_of(sweep, struct origin_search, sweep);
    if (text.len == 0) {
        search->found = search->ids[search->n_tried - 1];
    }
    return false;
}

static void origin_listed(struct sweep *sweep, int error)
{
    struct remote_leader *leader = container_of(sweep, struct remote_leader, origin.sweep);
    struct remote_partition *rp = leader->rp;
    struct origin_search *search = &leader->origin;
    if (error == 0 && search->found == NULL && search->n_tried < search->n_ids) {
        char *prefix = remote_prefix(search->ids[search->n_tried++], &rp->id, rp->partition->index);
        sweep->is_garbage = origin_sees_object;
        sweep_add(sweep, rp->storage, remote_key(prefix, &search->name));
        free(prefix);
        sweep_continue(sweep);
        return;
    }
    rp->storage->leaders.n_searches--;
    search->is_done = error == 0;
    if (error != 0) {
        remote_back_off(rp->storage, &search->backoff);
    }
    remote_wake(rp);
}

bool origin_is_pending(const struct remote_leader *leader)
{
    const struct remote_name *name = origin_missing(leader);
    return name != NULL &&
           !(leader->origin.is_done && remote_name_equal(name, &leader->origin.name));
}

const char *origin_found(const struct remote_leader *leader)
{
    return origin_missing(leader) != NULL && !origin_is_pending(leader) ? leader->origin.found
                                                                        : NULL;
}

void origin_step(struct remote_leader *leader)
{
    struct remote_storage *storage = leader->rp->storage;
    struct origin_search *search = &leader->origin;
    if (!storage->is_matched || sweep_is_running(&search->sweep) || !origin_is_pending(leader) ||
        storage->leaders.n_searches == ORIGIN_SEARCHES_MAX ||
        remote_now(storage) < search->backoff.until_ns) {
        return;
    }
    origin_release(leader);
    search->name = *origin_missing(leader);
    search->sweep = (struct sweep){ .is_garbage = origin_sees_backup, .done = origin_listed };
    storage->leaders.n_searches++;
    sweep_start(&search->sweep, storage, BACKUP_PREFIX);
}

void origin_release(struct remote_leader *leader)
{
    struct origin_search *search = &leader->origin;
    leader->rp->storage->leaders.n_searches -= sweep_is_running(&search->sweep);
    sweep_stop(&search->sweep);
    while (search->n_ids > 0) {
        free(search->ids[--search->n_ids]);
    }
    free(search->ids);
    *search = (struct origin_search){ .backoff = search->backoff };
}
