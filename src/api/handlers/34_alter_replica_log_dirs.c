/* AlterReplicaLogDirs (key 34): moves replicas of this broker to other log directories (KIP-113).
 *
 * The response comes at once; DescribeLogDirs shows the progress. A replica's own directory cancels
 * its move. A replica that is not on this broker gets REPLICA_NOT_AVAILABLE, which Kafka's tool
 * retries until a reassignment has brought it here, into the requested directory. */
#include "handlers.h"

#include <chronik/wire/api.h>

/* The errors of all partitions that are to move to one directory. */
static enum kafka_error alter_dirs_check(struct request *request, struct text path,
                                         struct store **ret_store)
{
    const struct api *api = request->api;
    const struct image_broker *self = image_broker(meta_image(api->meta), api->node_id);
    *ret_store = log_dirs_by_path(api->replicas, path);
    for (unsigned i = 0; *ret_store == NULL && self != NULL && i < self->n_directories; i++) {
        if (text_is(path, self->directories[i].path)) {
            return KAFKA_KAFKA_STORAGE_ERROR;
        }
    }
    return *ret_store != NULL ? KAFKA_NONE : KAFKA_LOG_DIR_NOT_FOUND;
}

static enum kafka_error alter_dirs_move(struct replicas *r, struct text name, int32_t index,
                                        struct store *store)
{
    struct topic_replicas *topic = replicas_topic(r, name);
    enum kafka_error error = KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    struct partition *p = topic != NULL ? api_partition(topic, index, &error) : NULL;
    return p != NULL                               ? log_move_to(p, store)
           : error == KAFKA_NOT_LEADER_OR_FOLLOWER ? log_dirs_prefer(r, topic, index, store)
                                                   : error;
}

struct alter_dirs {
    int32_t dir, topic, partition; /* the next one */
    enum kafka_error refused;
};

/* Handles one partition, or moves to the next topic or directory. */
static bool alter_dirs_more(struct request *request)
{
    const struct alter_replica_log_dirs_request *in = request->body;
    struct alter_replica_log_dirs_response *out = request->reply;
    struct alter_dirs *at = request->state;
    if (at->dir == in->n_dirs) {
        return false;
    }
    const struct alter_replica_log_dirs_request_dir *dir = &in->dirs[at->dir];
    if (at->topic == dir->n_topics) {
        at->dir++;
        at->topic = 0;
        return true;
    }
    const struct alter_replica_log_dirs_request_topic *topic = &dir->topics[at->topic];
    if (at->partition == topic->n_partitions) {
        at->topic++;
        at->partition = 0;
        return true;
    }
    if (at->partition == 0) {
        out->results = request_grow(request, out->results, out->n_results, sizeof *out->results);
        out->results[out->n_results++] = (struct alter_replica_log_dirs_response_result){
            .topic_name = topic->name,
            .partitions = request_items(request, (size_t)topic->n_partitions,
                                        alter_replica_log_dirs_response_partition),
            .n_partitions = topic->n_partitions,
        };
    }
    struct store *store = NULL;
    int32_t index = topic->partitions[at->partition];
    enum kafka_error error =
        at->refused != KAFKA_NONE ? at->refused : alter_dirs_check(request, dir->path, &store);
    if (error == KAFKA_NONE) {
        error = alter_dirs_move(request->api->replicas, topic->name, index, store);
    }
    out->results[out->n_results - 1].partitions[at->partition++] =
        (struct alter_replica_log_dirs_response_partition){ index, (int16_t)error };
    return true;
}

void handle_alter_replica_log_dirs(struct request *request)
{
    struct alter_dirs *at = request->state = request_alloc(request, 1, sizeof *at);
    at->refused = authorize_cluster(request, ACL_ALTER);
    api_while(request, alter_dirs_more, request_reply);
}
