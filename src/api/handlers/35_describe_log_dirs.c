/* DescribeLogDirs (key 35): the log directories, and the size of each partition in them. User
 * interfaces use it to decide whether a cluster is online.
 *
 * Lists all partitions (null) or the named ones, omitting those without a log here. A failed
 * directory gets KAFKA_STORAGE_ERROR. A replica that is moving is also listed in its target, as a
 * future replica. All directories are filled in one pass over the partitions, so a replica is
 * listed even if its move ends meanwhile.
 *
 * Version notes: a top-level error from 3 on; total and usable bytes of the file system from 4 on
 * (KIP-827), read in a job since that may block; cordoned directories from 5 on (KIP-1066). */
#include "handlers.h"

#include <chronik/io/file.h>
#include <chronik/io/pool.h>
#include <chronik/storage/grace.h>
#include <chronik/wire/api.h>
#include <errno.h>

struct dirs_state {
    struct request *request;
    struct store *store; /* the directory whose space is being read */
    struct job job;
    const char *path; /* a copy for the job */
    struct disk_space space;
    int error; /* of dir_space() */
    struct describe_log_dirs_response_result *result;

    /* The current topic, and the progress in it. */
    const struct describe_log_dirs_request_topic *asked; /* NULL: all topics */
    struct text name;                                    /* null before the first topic */
    int32_t n_partitions, n_done;
    uint64_t listed; /* a mask of the stores whose results have an entry for this topic */
};

/* ---- partitions -------------------------------------------------------------------------------*/

static bool log_dirs_next_topic(struct dirs_state *state)
{
    struct request *request = state->request;
    const struct describe_log_dirs_request *in = request->body;
    state->n_done = 0;
    state->listed = 0;
    if (in->n_topics >= 0) {
        state->asked = state->asked != NULL ? state->asked + 1 : in->topics;
        bool is_there = in->n_topics > 0 && state->asked != in->topics + in->n_topics;
        state->name = is_there ? state->asked->name : TEXT_NULL;
        state->n_partitions = is_there ? state->asked->n_partitions : 0;
        return is_there;
    }
    const struct image_topic *next = image_topic_after(meta_image(request->api->meta), state->name);
    state->name = next != NULL ? request_text(request, next->name) : TEXT_NULL;
    state->n_partitions = next != NULL ? next->n_partitions : 0;
    return next != NULL;
}

/* The topic's entry is created with its first partition that has a log here. */
static void log_dirs_put_partition(struct dirs_state *state, const struct store *store,
                                   struct describe_log_dirs_response_partition partition)
{
    const struct describe_log_dirs_response *out = state->request->reply;
    const struct stores *stores = state->request->api->replicas->stores;
    size_t at = 0;
    while (at < stores->n && stores->items[at] != store) {
        at++;
    }
    if (at == stores->n || out->results[at].error != KAFKA_NONE) {
        return;
    }
    struct describe_log_dirs_response_result *result = &out->results[at];
    if ((state->listed >> at & 1) == 0) {
        state->listed |= UINT64_C(1) << at;
        result->topics =
            request_grow(state->request, result->topics, result->n_topics, sizeof *result->topics);
        result->topics[result->n_topics++] = (struct describe_log_dirs_response_topic){
            .name = state->name,
            .partitions = arena_alloc_array(&state->request->arena, (size_t)state->n_partitions,
                                            sizeof(struct describe_log_dirs_response_partition)),
        };
    }
    struct describe_log_dirs_response_topic *to = &result->topics[result->n_topics - 1];
    to->partitions[to->n_partitions++] = partition;
}

/* Handles one partition, or moves to the next topic. */
static bool log_dirs_more(struct request *request)
{
    struct dirs_state *state = request->state;
    if (state->n_done == state->n_partitions) {
        return log_dirs_next_topic(state);
    }
    int32_t i = state->n_done++;
    const struct topic_replicas *topic = replicas_topic(request->api->replicas, state->name);
    const struct partition *p =
        topic != NULL ? topic_partition(topic, state->asked ? state->asked->partitions[i] : i)
                      : NULL;
    if (p == NULL || p->log == NULL) {
        return true;
    }
    struct describe_log_dirs_response_partition entry = { .partition_index = p->index };
    const struct log *copy;
    const struct store *target = log_move_target(p, &copy);
    entry.partition_size = (int64_t)log_visible_size(p->log);
    entry.offset_lag = max_i64(0, p->high_watermark - log_end(p->log));
    log_dirs_put_partition(state, p->dir.store, entry);
    if (target != NULL) {
        entry.partition_size = copy != NULL ? (int64_t)log_size(copy) : 0;
        entry.offset_lag = log_end(p->log) - (copy ? log_end(copy) : log_local_start(p->log));
        entry.is_future_key = true;
        log_dirs_put_partition(state, target, entry);
    }
    return true;
}

/* ---- the response -----------------------------------------------------------------------------*/

static void log_dirs_next(struct request *request);

static void log_dirs_answer(struct request *request)
{
    struct dirs_state *state = request->state;
    struct describe_log_dirs_response_result *result = state->result;
    if (state->error != 0 || store_writable(state->store) == -EIO) {
        result->error = KAFKA_KAFKA_STORAGE_ERROR;
    } else {
        result->total_bytes = (int64_t)min_u64(state->space.total, INT64_MAX);
        result->usable_bytes = (int64_t)min_u64(state->space.available + grace_bytes(state->store),
                                                (uint64_t)result->total_bytes);
    }
    log_dirs_next(request);
}

static void log_dirs_read_space(struct job *job)
{
    struct dirs_state *state = container_of(job, struct dirs_state, job);
    state->error = dir_space(state->path, &state->space);
}

static void log_dirs_space_read(struct job *job)
{
    log_dirs_answer(container_of(job, struct dirs_state, job)->request);
}

/* Describes the next directory, or the partitions after the last directory. */
static void log_dirs_next(struct request *request)
{
    const struct api *api = request->api;
    struct describe_log_dirs_response *out = request->reply;
    const struct image_broker *self = image_broker(meta_image(api->meta), api->node_id);
    const struct stores *stores = api->replicas->stores;
    if ((size_t)out->n_results == stores->n) {
        for (unsigned i = 0; self != NULL && i < self->n_directories; i++) {
            if (stores_by_id(stores, &self->directories[i].id) == NULL &&
                (size_t)out->n_results < stores->n + stores->n_missing) {
                struct describe_log_dirs_response_result *missing = &out->results[out->n_results++];
                missing->error = KAFKA_KAFKA_STORAGE_ERROR;
                missing->log_dir = request_text(request, self->directories[i].path);
            }
        }
        api_while(request, log_dirs_more, request_reply);
        return;
    }
    struct store *store = stores->items[out->n_results];
    struct dirs_state *state = request->state;
    const char *path = store_path(store);
    state->store = store;
    state->path = arena_dup(&request->arena, path, strlen(path) + 1);
    state->result = &out->results[out->n_results++];

    /* A relative path means nothing to a client; the metadata has the absolute one. */
    const struct image_directory *dir =
        self != NULL ? image_directory(self, &store_identity(store)->directory_id) : NULL;
    bool has_absolute = path[0] != '/' && dir != NULL && dir->path != NULL;
    state->result->log_dir = request_text(request, has_absolute ? dir->path : path);
    state->result->is_cordoned = log_dirs_is_cordoned(api->replicas, store);
    state->error = dir != NULL && dir->offline ? -EIO : 0; /* it may hang */
    if (request->header.api_version >= 4 && state->error == 0) {
        job_start_on_disk(request->api->loop, path, &state->job, log_dirs_read_space,
                          log_dirs_space_read);
    } else {
        log_dirs_answer(request);
    }
}

void handle_describe_log_dirs(struct request *request)
{
    struct describe_log_dirs_response *out = request->reply;
    const struct stores *stores = request->api->replicas->stores;
    struct dirs_state *state = request->state = request_alloc(request, 1, sizeof *state);
    state->request = request;
    out->results =
        request_items(request, stores->n + stores->n_missing, describe_log_dirs_response_result);
    log_dirs_next(request);
}
