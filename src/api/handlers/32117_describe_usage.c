/* DescribeUsage (key 32117, private): the sizes of partitions, and the records of share groups by
 * state. DescribeLogDirs and the metrics have the same figures, but need rights on the cluster.
 *
 * A tool adds these figures to what it shows anyway, so a refusal is not audited. */
#include "handlers.h"

#include <chronik/coord/share_fetch.h>
#include <chronik/wire/api.h>

static enum kafka_error usage_describe(struct request *request,
                                       const struct describe_usage_request_partition *asked,
                                       struct describe_usage_response_usage *to)
{
    if (!permits(request, ACL_TOPIC, asked->topic, ACL_DESCRIBE)) {
        return KAFKA_TOPIC_AUTHORIZATION_FAILED;
    }
    if (asked->group.data != NULL && !permits(request, ACL_GROUP, asked->group, ACL_DESCRIBE)) {
        return KAFKA_GROUP_AUTHORIZATION_FAILED;
    }
    const struct topic_replicas *topic = replicas_topic(request->api->replicas, asked->topic);
    const struct partition *p = topic != NULL ? topic_partition(topic, asked->partition) : NULL;
    if (p == NULL || p->log == NULL) {
        return KAFKA_NOT_LEADER_OR_FOLLOWER;
    }
    const struct share_key key = { asked->group, topic->id, asked->partition };
    int64_t counts[SHARE_COUNTS];
    to->size = (int64_t)log_visible_size(p->log);
    if (asked->group.data != NULL && share_count(request->api->coord, &key, counts)) {
        to->records = request_items(request, 1, describe_usage_response_counts);
        *to->records = (struct describe_usage_response_counts){
            .waiting = counts[SHARE_COUNT_WAITING],
            .delayed = counts[SHARE_COUNT_DELAYED],
            .backing_off = counts[SHARE_COUNT_BACKING_OFF],
            .acquired = counts[SHARE_COUNT_ACQUIRED],
            .accepted = counts[SHARE_COUNT_ACCEPTED],
            .released = counts[SHARE_COUNT_RELEASED],
            .archived = counts[SHARE_COUNT_ARCHIVED],
            .dead_letters = counts[SHARE_COUNT_DEAD_LETTERS],
        };
    }
    return KAFKA_NONE;
}

void handle_describe_usage(struct request *request)
{
    const struct describe_usage_request *in = request->body;
    struct describe_usage_response *out = request->reply;
    out->usages = request_items(request, (size_t)in->n_partitions, describe_usage_response_usage);
    out->n_usages = in->n_partitions;
    for (int32_t i = 0; i < in->n_partitions; i++) {
        out->usages[i].error =
            (int16_t)usage_describe(request, &in->partitions[i], &out->usages[i]);
    }
    request_reply(request);
}
