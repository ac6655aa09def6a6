/* Finds the registry's leader, and repeats a call until it is answered. A call that is under way is
 * given up as soon as another node leads. */
#include <chronik/coord/registry_client.h>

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

static void query_topic_created(struct coord_want *want)
{
    list_init(&want->link); /* the next poll finds the topic */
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
    if (leader >= 0 && query->rest != NULL) {
        coord_call(&coord->calls, &query->call, leader, &coord_registry_rest, query->rest);
    } else if (leader >= 0) {
        coord_call(&coord->calls, &query->call, leader, &coord_registry_verify, query->verify);
    } else if (query->rest != NULL && list_empty(&query->want.link)) {
        coord_topic_want(coord, COORD_REGISTRY, &query->want);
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
    query->want.done = query_topic_created;
    list_init(&query->call.link);
    list_init(&query->want.link);
    timer_init(&query->timer, coord->loop, query_poll);
    query_poll(&query->timer);
}

void registry_query_cancel(struct registry_query *query)
{
    timer_cancel(&query->timer);
    coord_call_cancel(&query->call);
    list_remove(&query->want.link);
    list_remove(&query->link);
}

void registry_queries_fail(struct coord *coord)
{
    for (struct list *it; (it = list_first(&coord->registry_queries)) != NULL;) {
        query_end(container_of(it, struct registry_query, link), NULL);
    }
}
