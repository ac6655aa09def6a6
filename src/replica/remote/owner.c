/* Rule T10. A cluster that takes over another one's objects writes its id into CLUSTER/owner. A
 * node reads that object before its first write, once a minute while it writes, and before it
 * deletes. If the object names another cluster, the node no longer writes, deletes, or drops local
 * records. */
#include "internal.h"

enum { OWNER_TICKS = 60, OWNER_BYTES_MAX = 1024 };

static void owner_arrived(struct bucket_request *req, const struct bucket_result *result)
{
    struct remote_storage *storage = container_of(req, struct remote_storage, owner.req);
    struct remote_owner *owner = &storage->owner;
    struct replicas *r = storage->replicas;
    if (result->error != -ENOENT && remote_note_result(storage, REMOTE_FETCH, result, 0) != 0) {
        remote_back_off(storage, &owner->backoff);
        return;
    }
    struct text id = { (const char *)result->data.bytes.data, result->data.bytes.len };
    id = text_trim(id);
    bool was_foreign = owner->is_foreign;
    owner->is_foreign = result->error == 0 && !text_is(id, image_cluster_id(meta_image(r->meta)));
    owner->backoff = (struct remote_backoff){ 0 };
    owner->valid_ns = owner->asked_ns + OWNER_TICKS * storage->config.tick_ns;
    owner->is_wanted = false;
    if (owner->is_foreign && !was_foreign) {
        diag_error(r->diag, DIAG_REPLICA,
                   "the cluster %.*s has taken over this cluster's objects in the bucket; nothing "
                   "is copied or deleted any more, and the disks keep all that they have",
                   (int)min_u64(id.len, 64), id.data);
    }
    if (storage->may_write == owner->is_foreign) {
        storage->may_write = !owner->is_foreign;
        remote_wake_all(storage);
    }
    struct list sweeps;
    list_init(&sweeps);
    list_splice_back(&sweeps, &owner->sweeps);
    for (struct list *link; (link = list_pop_front(&sweeps)) != NULL;) {
        sweep_continue(container_of(link, struct sweep, link));
    }
}

bool owner_is_known(const struct remote_storage *storage)
{
    return remote_now(storage) < storage->owner.valid_ns;
}

void owner_step(struct remote_storage *storage)
{
    struct remote_owner *owner = &storage->owner;
    uint64_t n_writes = storage->stats.of[REMOTE_COPY].requests;
    owner->is_wanted |=
        !owner_is_known(storage) &&
        (!storage->may_write || n_writes != owner->n_writes || !list_empty(&owner->sweeps));
    owner->n_writes = n_writes;
    if (!storage->accepts_writes || !owner->is_wanted || owner->req.op != NULL ||
        remote_now(storage) < owner->backoff.until_ns) {
        return;
    }
    char *key = remote_owner_key(image_cluster_id(meta_image(storage->replicas->meta)));
    owner->asked_ns = remote_now(storage);
    bucket_get(storage->bucket, &owner->req, key, 0, OWNER_BYTES_MAX, owner_arrived);
    free(key);
}
