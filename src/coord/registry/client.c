/* Finds the registry's leader, and repeats a call until it is answered. A call that is under way is
 * given up as soon as another node leads. Without a topic this node answers (empty.c). */
#include <chronik/coord/registry_client.h>

#include <chronik/meta/registry_record.h>

enum { QUERY_POLL_MS = 20 };

static void query_end(struct registry_query *query, const void *response)
{
    registry_query_cancel(query);
    query->done(query, response);
}

static void query_answered(struct coord_call *call, const void *answer)
{
    struct registry_query *query = container_of(call, struct registry_query, call);
    const struct registry_rest_response *rest = answer;
    const struct registry_verify_response *verify = answer;
    int16_t error = KAFKA_REQUEST_TIMED_OUT;
    if (answer != NULL) {
        error = query->rest != NULL ? rest->error : verify->error;
    }
    if (error == KAFKA_NONE) {
        query_end(query, answer);
    } else if (error == KAFKA_REQUEST_TIMED_OUT && query->rest != NULL) {
        query->rest->is_retry = true;
    }
}

static void query_call(struct registry_query *query, int32_t node)
{
    struct coord_calls *calls = &query->coord->calls;
    if (query->rest != NULL) {
        const struct image_topic *topic =
            image_topic(meta_image(query->meta), text_of(registry_topic.name));
        query->rest->leader_epoch = topic != NULL ? topic->partitions[0].leader_epoch : -1;
        coord_call(calls, &query->call, node, &coord_registry_rest, query->rest);
    } else {
        coord_call(calls, &query->call, node, &coord_registry_verify, query->verify);
    }
}

static void query_probed(void *arg, enum kafka_error error, const void *answer)
{
    struct registry_query *query = arg;
    const struct meta_change_configs_response *response = answer;
    query->probe = NULL;
    if (error == KAFKA_NONE && list_empty(&query->call.link) &&
        response->resources[0].error == KAFKA_UNKNOWN_TOPIC_OR_PARTITION) {
        query_call(query, query->coord->calls.node_id);
    }
}

/* This node's metadata may lag, so only the controller can say that the topic does not exist. */
static void query_probe(struct registry_query *query)
{
    struct meta_change_configs_request_resource topic = { .type = IMAGE_TOPIC,
                                                          .name = text_of(registry_topic.name) };
    const struct meta_change_configs_request request = { .validate_only = true,
                                                         .resources = &topic,
                                                         .n_resources = 1 };
    if (query->probe == NULL && image_topic(meta_image(query->meta), topic.name) == NULL) {
        query->probe =
            meta_change_configs(query->meta, &request, query->deadline_ns, query_probed, query);
    }
}

static void query_poll(struct timer *timer)
{
    struct registry_query *query = container_of(timer, struct registry_query, timer);
    struct coord *coord = query->coord;
    if (loop_now_ns(coord->loop) >= query->deadline_ns) {
        query_end(query, NULL);
        return;
    }
    int32_t leader = coord_leader_of(coord, COORD_REGISTRY, text_of(""));
    timer_set_in(timer, QUERY_POLL_MS * NS_PER_MS);
    if (!list_empty(&query->call.link)) {
        if (leader < 0 || leader == query->call.node) {
            return;
        }
        coord_call_cancel(&query->call);
        query_answered(&query->call, NULL);
    }
    if (leader >= 0) {
        query_call(query, leader);
    } else {
        query_probe(query);
    }
}

void registry_query_start(struct coord *coord, struct registry_query *query)
{
    check((query->rest == NULL) != (query->verify == NULL));
    check(coord->meta != NULL);
    list_push_back(&coord->registry_queries, &query->link);
    query->coord = coord;
    query->deadline_ns = loop_now_ns(coord->loop) + REGISTRY_QUERY_S * NS_PER_S;
    query->call.done = query_answered;
    query->meta = coord->meta;
    list_init(&query->call.link);
    timer_init(&query->timer, coord->loop, query_poll);
    query_poll(&query->timer);
}

void registry_query_cancel(struct registry_query *query)
{
    timer_cancel(&query->timer);
    coord_call_cancel(&query->call);
    if (query->probe != NULL) {
        meta_cancel(query->meta, query->probe);
        query->probe = NULL;
    }
    list_remove(&query->link);
}

void registry_queries_fail(struct coord *coord)
{
    for (struct list *it; (it = list_first(&coord->registry_queries)) != NULL;) {
        query_end(container_of(it, struct registry_query, link), NULL);
    }
}
