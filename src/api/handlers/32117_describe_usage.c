/* DescribeUsage (key 32117, private): the sizes of partitions, and the records of share groups by
 * state. DescribeLogDirs and the metrics have the same figures, but need rights on the cluster.
 *
 * A tool adds these figures to what it shows anyway, so a refusal is not audited. */
#include "handlers.h"

#include <chronik/coord/share_fetch.h>
#include <chronik/replica/hidden.h>
#include <chronik/wire/api.h>

enum { USAGE_HIDDEN_MAX = 10000 };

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

static void usage_add_hidden(void *arg, const struct partition *p)
{
    struct request *request = arg;
    struct describe_usage_response *out = request->reply;
    if (out->n_hidden < USAGE_HIDDEN_MAX && p->role == PARTITION_LEADER &&
        permits(request, ACL_TOPIC, text_of(p->topic->name), ACL_DESCRIBE)) {
        out->hidden[out->n_hidden++] =
            (struct describe_usage_response_hidden){ request_text(request, p->topic->name),
                                                     p->index, (int64_t)log_hidden_size(p->log),
                                                     log_visible_start(p->log) };
    }
}

static void usage_describe_kept(struct request *request, uint64_t added_bytes)
{
    struct describe_usage_response *out = request->reply;
    const struct replicas *r = request->api->replicas;
    out->hidden = request_items(request, min_u64(r->hidden_logs.n, USAGE_HIDDEN_MAX),
                                describe_usage_response_hidden);
    hidden_logs_each(r, usage_add_hidden, request);
    out->tells_kept = out->n_hidden < USAGE_HIDDEN_MAX;
    for (size_t i = 0; i < r->stores->n; i++) {
        const struct store *store = r->stores->items[i];
        int64_t ms = kept_lasts_ms(r, store, added_bytes);
        out->lasts_ms = (int64_t)min_u64((uint64_t)out->lasts_ms, (uint64_t)ms);
        if (permits_cluster(request, ACL_DESCRIBE)) {
            out->kept_size += (int64_t)grace_bytes(store);
            out->excess_size += (int64_t)store_grace_excess(store);
        }
    }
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
    if (in->lists_kept && in->n_partitions == 0) {
        usage_describe_kept(request, (uint64_t)max_i64(in->added_size, 0));
    }
    request_reply(request);
}
