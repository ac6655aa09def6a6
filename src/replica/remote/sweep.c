/* Lists the objects under a prefix, and deletes those that the owner chooses: a page, then its
 * deletions, then the next page. The first failure ends the sweep. */
#include "internal.h"

enum { SWEEP_PAGES_MAX = 1000000 }; /* of a store whose list never ends */

void sweep_stop(struct sweep *sweep)
{
    bucket_cancel(&sweep->list);
    for (size_t i = 0; i < countof(sweep->deletions); i++) {
        bucket_cancel(&sweep->deletions[i].req);
    }
    while (sweep->n_garbage > 0) {
        free(sweep->garbage[--sweep->n_garbage]);
    }
    free(sweep->garbage);
    free(sweep->prefix);
    free(sweep->token);
    *sweep = (struct sweep){ .is_garbage = sweep->is_garbage, .done = sweep->done };
}

static void sweep_end(struct sweep *sweep, int error)
{
    sweep_stop(sweep);
    sweep->done(sweep, error);
}

static void sweep_continue(struct sweep *sweep);

static void sweep_deleted(struct bucket_request *req, const struct bucket_result *result)
{
    struct sweep *sweep = container_of(req, struct sweep_deletion, req)->sweep;
    if (remote_note_result(sweep->storage, REMOTE_DELETE, result, 0) != 0) {
        sweep_end(sweep, result->error);
    } else {
        sweep_continue(sweep);
    }
}

static void sweep_listed(struct bucket_request *req, const struct bucket_result *result)
{
    struct sweep *sweep = container_of(req, struct sweep, list);
    size_t skip = strlen(sweep->prefix);
    if (remote_note_result(sweep->storage, REMOTE_LIST, result, 0) != 0 ||
        ++sweep->n_pages > SWEEP_PAGES_MAX) {
        sweep_end(sweep, result->error != 0 ? result->error : -EPROTO);
        return;
    }
    free(sweep->token);
    sweep->token = result->token != NULL ? mem_strdup(result->token) : NULL;
    sweep->garbage = mem_realloc_array(sweep->garbage, result->n_objects, sizeof *sweep->garbage);
    for (size_t i = 0; i < result->n_objects; i++) {
        const char *key = result->objects[i].key;
        if (sweep->is_garbage(sweep, text_of(key + skip))) {
            sweep->garbage[sweep->n_garbage++] = mem_strdup(key);
        }
    }
    sweep_continue(sweep);
}

static void sweep_continue(struct sweep *sweep)
{
    struct bucket *bucket = sweep->storage->bucket;
    bool is_deleting = false;
    for (size_t i = 0; i < countof(sweep->deletions); i++) {
        struct sweep_deletion *deletion = &sweep->deletions[i];
        if (deletion->req.op == NULL && sweep->n_garbage > 0) {
            char *key = sweep->garbage[--sweep->n_garbage];
            deletion->sweep = sweep;
            bucket_delete(bucket, &deletion->req, key, sweep_deleted);
            free(key);
        }
        is_deleting |= deletion->req.op != NULL;
    }
    if (is_deleting) {
        return;
    }
    if (sweep->token != NULL) {
        bucket_list(bucket, &sweep->list, sweep->prefix, sweep->token, sweep_listed);
    } else {
        sweep_end(sweep, 0);
    }
}

void sweep_start(struct sweep *sweep, struct remote_storage *storage, const char *prefix)
{
    sweep->storage = storage;
    sweep->prefix = mem_strdup(prefix);
    bucket_list(storage->bucket, &sweep->list, prefix, NULL, sweep_listed);
}
