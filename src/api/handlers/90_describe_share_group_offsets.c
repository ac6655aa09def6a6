/* DescribeShareGroupOffsets (key 90): where share groups start to read, and how many records they
 * have yet to work off. The group's coordinator asks the share coordinators, and the leaders for
 * the end offsets.
 *
 * A partition without a state has the start -1, and so has one of an unknown topic or group.
 * Without a list of topics, those that the client may not describe are left out.
 *
 * Version notes: the lag from 1 on (KIP-1226). */
#include "handlers.h"

/* The groups of a request are described one after the other. */
struct share_offsets_query {
    struct request *request;
    int32_t group; /* index of the one under way */
    struct share_fanout fanout;
};

static void share_offsets_list_all(struct request *request, const struct groups *groups,
                                   struct share_fanout *fanout,
                                   struct describe_share_group_offsets_response_group *to)
{
    const struct image *image = meta_image(request->api->meta);
    size_t n;
    struct share_offset *all = share_group_offsets(groups, to->group_id, &request->arena, &n);
    fanout->offsets = all;
    for (size_t first = 0, end = 0; first < n; first = end) {
        const struct image_topic *topic = image_topic_by_id(image, &all[first].topic_id);
        while (end < n && uuid_equal(&all[end].topic_id, &all[first].topic_id)) {
            end++;
        }
        if (topic == NULL || !permits(request, ACL_TOPIC, text_of(topic->name), ACL_DESCRIBE)) {
            continue;
        }
        to->topics = request_grow(request, to->topics, to->n_topics, sizeof *to->topics);
        to->topics[to->n_topics++] = (struct describe_share_group_offsets_response_topic){
            .topic_name = request_text(request, topic->name),
            .topic_id = topic->id,
            .n_partitions = (int32_t)(end - first),
        };
        memmove(all + fanout->n, all + first, (end - first) * sizeof *all);
        fanout->n += end - first;
    }
}

static void share_offsets_list_named(struct request *request,
                                     const struct describe_share_group_offsets_request_group *from,
                                     struct share_fanout *fanout,
                                     struct describe_share_group_offsets_response_group *to)
{
    size_t n = 0;
    for (int32_t t = 0; t < from->n_topics; t++) {
        n += (size_t)from->topics[t].n_partitions;
    }
    fanout->offsets = request_alloc(request, n, sizeof *fanout->offsets);
    to->n_topics = from->n_topics;
    to->topics =
        request_items(request, (size_t)from->n_topics, describe_share_group_offsets_response_topic);
    for (int32_t t = 0; t < from->n_topics; t++) {
        const struct describe_share_group_offsets_request_topic *named = &from->topics[t];
        struct uuid id;
        enum kafka_error error = api_share_topic(request, named->topic_name, ACL_DESCRIBE, &id);
        to->topics[t].topic_name = named->topic_name;
        to->topics[t].topic_id = id;
        to->topics[t].n_partitions = named->n_partitions;
        for (int32_t i = 0; i < named->n_partitions; i++) {
            fanout->offsets[fanout->n++] = (struct share_offset){ .topic_id = id,
                                                                  .partition = named->partitions[i],
                                                                  .error = error };
        }
    }
}

static void share_offsets_next_group(struct share_offsets_query *query);

static void share_offsets_described(struct share_fanout *fanout)
{
    struct share_offsets_query *query = container_of(fanout, struct share_offsets_query, fanout);
    struct describe_share_group_offsets_response *out = query->request->reply;
    struct describe_share_group_offsets_response_group *group = &out->groups[query->group++];
    const struct share_offset *offset = fanout->offsets;
    for (int32_t t = 0; t < group->n_topics; t++) {
        struct describe_share_group_offsets_response_topic *topic = &group->topics[t];
        topic->partitions =
            request_alloc(query->request, (size_t)topic->n_partitions, sizeof *topic->partitions);
        for (int32_t i = 0; i < topic->n_partitions; i++, offset++) {
            bool is_known = offset->error == KAFKA_NONE;
            enum kafka_error error =
                offset->error != KAFKA_UNKNOWN_TOPIC_OR_PARTITION ? offset->error : KAFKA_NONE;
            topic->partitions[i] = (struct describe_share_group_offsets_response_partition){
                .partition_index = offset->partition,
                .start_offset = is_known ? offset->start_offset : -1,
                .leader_epoch = is_known ? (int32_t)max_i64(offset->leader_epoch, 0) : 0,
                .lag = is_known ? offset->lag : -1,
                .error = (int16_t)error,
                .error_message = error != KAFKA_NONE ? text_of(kafka_error_text(error)) : TEXT_NULL,
            };
        }
    }
    loop_spend(query->request->api->loop, fanout->n / 16);
    share_offsets_next_group(query);
}

static void share_offsets_next_group(struct share_offsets_query *query)
{
    struct request *request = query->request;
    const struct describe_share_group_offsets_request *in = request->body;
    struct describe_share_group_offsets_response *out = request->reply;
    for (; query->group < in->n_groups; query->group++) {
        const struct describe_share_group_offsets_request_group *from = &in->groups[query->group];
        struct describe_share_group_offsets_response_group *to = &out->groups[query->group];
        enum kafka_error error;
        const struct groups *groups =
            api_share_groups(request, from->group_id, ACL_DESCRIBE, &error, &to->error_message);
        if (groups != NULL && api_reply_is_full(request)) {
            to->error_message = text_of(API_REPLY_MESSAGE);
            error = KAFKA_POLICY_VIOLATION;
        }
        to->group_id = from->group_id;
        to->error = (int16_t)error;
        if (error != KAFKA_NONE) {
            continue;
        }
        query->fanout = (struct share_fanout){ .group_id = from->group_id,
                                               .op = SHARE_DESCRIBE,
                                               .done = share_offsets_described };
        if (from->n_topics < 0) {
            share_offsets_list_all(request, groups, &query->fanout, to);
        } else {
            share_offsets_list_named(request, from, &query->fanout, to);
        }
        /* Reading must not create the topic of the states. */
        bool has_states = share_group_exists(groups, from->group_id);
        for (size_t i = 0; !has_states && i < query->fanout.n; i++) {
            enum kafka_error *of_offset = &query->fanout.offsets[i].error;
            *of_offset = *of_offset != KAFKA_NONE ? *of_offset : KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
        }
        share_fanout_start(&query->fanout, &request->api->coord->persister, request->api->loop);
        return;
    }
    request_hold(request, false);
    request_reply(request);
}

/* The connection has closed, or the node stops: the client then asks the next coordinator. */
static void share_offsets_cancel(struct request *request)
{
    const struct describe_share_group_offsets_request *in = request->body;
    struct describe_share_group_offsets_response *out = request->reply;
    struct share_offsets_query *query = request->state;
    share_fanout_cancel(&query->fanout);
    for (int32_t i = query->group; i < in->n_groups; i++) {
        out->groups[i] = (struct describe_share_group_offsets_response_group){
            .group_id = in->groups[i].group_id,
            .error = KAFKA_NOT_COORDINATOR,
        };
    }
    request_hold(request, false);
    request_reply(request);
}

void handle_describe_share_group_offsets(struct request *request)
{
    const struct describe_share_group_offsets_request *in = request->body;
    struct describe_share_group_offsets_response *out = request->reply;
    struct share_offsets_query *query = request_alloc(request, 1, sizeof *query);
    query->request = request;
    out->n_groups = in->n_groups;
    out->groups =
        request_items(request, (size_t)in->n_groups, describe_share_group_offsets_response_group);
    request->state = query;
    request->cancel = share_offsets_cancel;
    request_hold(request, true); /* the parts of a long request run one at a time */
    share_offsets_next_group(query);
}
