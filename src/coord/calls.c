/* Questions between nodes.
 *
 *   question  0 number  uint32    4 key  uint8 (question.api)    5 the message
 *   answer    0 number  uint32    4 the message */
#include <chronik/coord/calls.h>

#include <chronik/coord/coord.h>
#include <chronik/wire/codec.h>
#include <errno.h>

enum {
    LOOK_MS = 100,
    LINK_MS = 300,    /* a node that cannot be reached for so long may have ended */
    ANSWER_MS = 5000, /* markers wait for replicas */
    QUESTION_HEAD = 5,
    ANSWER_HEAD = 4,
};

static void call_finish(struct coord_call *call, const void *answer)
{
    coord_call_cancel(call);
    call->done(call, answer);
}

/* Fails the matching calls; each `done` may cancel others. */
static void end_calls(struct coord_calls *calls, int32_t node,
                      bool (*is_over)(const struct coord_call *call, uint64_t now_ns))
{
    uint64_t now_ns = loop_now_ns(calls->loop);
    struct list over, *it;
    list_init(&over);
    map_each (found, &calls->calls) {
        struct coord_call *call = container_of(found, struct coord_call, by_number);
        if ((node < 0 || call->node == node) && is_over(call, now_ns)) {
            list_remove(&call->link);
            list_push_back(&over, &call->link);
        }
    }
    while ((it = list_first(&over)) != NULL) {
        call_finish(container_of(it, struct coord_call, link), NULL);
    }
}

static bool call_is_hopeless(const struct coord_call *call, uint64_t now_ns)
{
    return now_ns >= call->since_ns + (call->sent ? ANSWER_MS : LINK_MS) * NS_PER_MS ||
           (call->has_moved != NULL && call->node != call->calls->node_id && call->has_moved(call));
}

static bool was_sent(const struct coord_call *call, uint64_t now_ns)
{
    (void)now_ns;
    return call->sent;
}

static bool is_any(const struct coord_call *call, uint64_t now_ns)
{
    (void)call, (void)now_ns;
    return true;
}

static void calls_look(struct timer *timer)
{
    struct coord_calls *calls = container_of(timer, struct coord_calls, expiry);
    end_calls(calls, -1, call_is_hopeless);
    if (calls->calls.n > 0) {
        timer_set_in(timer, LOOK_MS * NS_PER_MS);
    }
}

/* ---- asking -----------------------------------------------------------------------------------*/

static void call_send(struct coord_calls *calls, struct coord_call *call)
{
    if (!call->sent && calls->transport != NULL &&
        calls->transport->ask(calls->transport_arg, call->node, &call->question)) {
        call->sent = true;
        call->since_ns = loop_now_ns(calls->loop);
    }
}

void coord_call(struct coord_calls *calls, struct coord_call *call, int32_t node,
                const struct wire_api *api, const void *question)
{
    call->calls = calls;
    call->api = api;
    call->node = node;
    call->number = ++calls->last_number;
    call->sent = false;
    call->has_moved = NULL;
    call->since_ns = loop_now_ns(calls->loop);
    call->question = (struct chain){ 0 };
    uint8_t *head = chain_reserve(&call->question, QUESTION_HEAD);
    store_be32(head, call->number);
    head[4] = (uint8_t)api->key;
    wire_encode(api->request, 0, true, question, &call->question);
    map_insert(&calls->calls, &call->by_number, hash_u64(0, call->number));
    list_push_back(node == calls->node_id ? &calls->to_self : &calls->others, &call->link);
    if (!timer_is_set(&calls->expiry)) {
        timer_set_in(&calls->expiry, LOOK_MS * NS_PER_MS);
    }
    if (node == calls->node_id) {
        loop_defer(calls->loop, LOOP_ADVANCE, &calls->ask_self);
    } else {
        call_send(calls, call);
    }
}

void coord_call_leader(struct coord_calls *calls, struct coord_call *call, int32_t node,
                       const struct wire_api *api, const void *question,
                       bool (*has_moved)(const struct coord_call *call))
{
    coord_call(calls, call, node, api, question);
    call->has_moved = has_moved;
}

void coord_call_cancel(struct coord_call *call)
{
    if (!list_empty(&call->link)) {
        list_remove(&call->link);
        map_remove(&call->calls->calls, &call->by_number);
        chain_release(&call->question);
    }
}

static bool call_number_is(const struct map_node *node, const void *number)
{
    return container_of(node, struct coord_call, by_number)->number == *(const uint32_t *)number;
}

static struct coord_call *call_of(const struct coord_calls *calls, int32_t node, uint32_t number)
{
    struct map_node *found = map_find(&calls->calls, hash_u64(0, number), call_number_is, &number);
    struct coord_call *call = found ? container_of(found, struct coord_call, by_number) : NULL;
    return call != NULL && call->node == node ? call : NULL;
}

int coord_calls_answered(struct coord_calls *calls, int32_t node, struct bytes frame)
{
    struct coord_call *call =
        frame.len >= ANSWER_HEAD ? call_of(calls, node, load_be32(frame.data)) : NULL;
    if (call == NULL) {
        return frame.len >= ANSWER_HEAD ? 0 : -EBADMSG; /* the call has timed out */
    }
    const struct wire_struct *type = call->api->response;
    struct bytes body = bytes_part(frame, ANSWER_HEAD, frame.len - ANSWER_HEAD);
    struct arena arena;
    arena_init(&arena, 0);
    void *answer = arena_zalloc(&arena, type->size);
    bool ok = wire_decode(type, 0, true, body, &arena, answer, NULL).result == WIRE_OK;
    call_finish(call, ok ? answer : NULL);
    arena_release(&arena);
    return ok ? 0 : -EBADMSG;
}

void coord_calls_opened(struct coord_calls *calls, int32_t node)
{
    list_each (it, &calls->others) {
        struct coord_call *call = container_of(it, struct coord_call, link);
        if (call->node == node) {
            call_send(calls, call);
        }
    }
}

void coord_calls_closed(struct coord_calls *calls, int32_t node)
{
    end_calls(calls, node, was_sent);
}

/* ---- answering --------------------------------------------------------------------------------*/

static void asked_free(struct coord_asked *asked)
{
    arena_release(&asked->arena);
    free(asked);
}

int coord_calls_asked(struct coord_calls *calls, int32_t node, uint64_t connection,
                      struct bytes frame)
{
    const struct coord_route *route =
        frame.len >= QUESTION_HEAD ? coord_route_of(frame.data[4]) : NULL;
    if (route == NULL) {
        return -EBADMSG;
    }
    const struct wire_api *api = route->api;
    struct coord_asked *asked = mem_zalloc(sizeof *asked);
    *asked = (struct coord_asked){ .calls = calls,
                                   .api = api,
                                   .node = node,
                                   .connection = connection,
                                   .number = load_be32(frame.data) };
    arena_init(&asked->arena, 0);
    size_t len = frame.len - QUESTION_HEAD;
    struct bytes body = bytes_of(arena_dup(&asked->arena, frame.data + QUESTION_HEAD, len), len);
    void *question = arena_zalloc(&asked->arena, api->request->size);
    if (wire_decode(api->request, 0, true, body, &asked->arena, question, NULL).result != WIRE_OK) {
        asked_free(asked);
        return -EBADMSG;
    }
    asked->question = question;
    calls->asked(calls->arg, asked);
    return 0;
}

void coord_answer(struct coord_asked *asked, const void *answer)
{
    struct coord_calls *calls = asked->calls;
    struct chain frame = { 0 };
    store_be32(chain_reserve(&frame, ANSWER_HEAD), asked->number);
    wire_encode(asked->api->response, 0, true, answer, &frame);
    if (asked->node == calls->node_id) {
        uint8_t *bytes = arena_alloc(&asked->arena, frame.len);
        chain_copy(&frame, bytes);
        check(coord_calls_answered(calls, asked->node, bytes_of(bytes, frame.len)) == 0);
        chain_release(&frame);
    } else if (calls->transport != NULL) {
        calls->transport->answer(calls->transport_arg, asked->node, asked->connection, &frame);
    } else {
        chain_release(&frame);
    }
    asked_free(asked);
}

static void ask_self(struct loop_task *task)
{
    struct coord_calls *calls = container_of(task, struct coord_calls, ask_self);
    struct buf frame = { 0 };
    struct list *it;
    while ((it = list_pop_front(&calls->to_self)) != NULL) {
        struct coord_call *call = container_of(it, struct coord_call, link);
        list_push_back(&calls->others, it);
        buf_clear(&frame);
        chain_copy(&call->question, buf_reserve(&frame, call->question.len));
        frame.len = call->question.len;
        call->sent = true;
        check(coord_calls_asked(calls, calls->node_id, 0, buf_bytes(&frame)) == 0);
    }
    buf_release(&frame);
}

/* ---- life -------------------------------------------------------------------------------------*/

void coord_calls_init(struct coord_calls *calls, struct loop *loop)
{
    *calls = (struct coord_calls){ .loop = loop, .node_id = -1 };
    map_init(&calls->calls);
    list_init(&calls->to_self);
    list_init(&calls->others);
    timer_init(&calls->expiry, loop, calls_look);
    loop_task_init(&calls->ask_self, ask_self);
}

void coord_calls_stop(struct coord_calls *calls)
{
    while (calls->calls.n > 0) {
        end_calls(calls, -1, is_any);
    }
    map_release(&calls->calls);
    calls->transport = NULL; /* markers may complete after the links have closed */
    timer_cancel(&calls->expiry);
    loop_task_cancel(&calls->ask_self);
}
