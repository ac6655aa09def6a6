/* The memory of responses, and the queue of the fetches that wait for it. */
#include <chronik/replica/response_memory.h>

enum {
    RESPONSE_TURN = 1024 * 1024,    /* bytes that a fetch may read in its turn */
    RESPONSE_ROOM_MIN = 256 * 1024, /* bytes */
    RESPONSE_GRANTS_MAX = 256,      /* in one turn of the loop */
};

/* An eighth of the memory is available whatever the stores hold, because their buffers may be in
 * use for other purposes, such as replication. */
static uint64_t response_memory_left(const struct response_memory *memory)
{
    bool is_pinned = memory->used > memory->max / 8 && memory->stores != NULL &&
                     stores_held(memory->stores) >= memory->held_max;
    return is_pinned || memory->used >= memory->max ? 0 : memory->max - memory->used;
}

static void response_memory_grant(struct loop_task *task)
{
    struct response_memory *memory = container_of(task, struct response_memory, grant);
    for (unsigned n = 0; !list_empty(&memory->queue) && response_memory_left(memory) > 0; n++) {
        if (n == RESPONSE_GRANTS_MAX) {
            loop_defer(memory->loop, LOOP_NEXT, task);
            return;
        }
        struct response_claim *claim =
            container_of(list_pop_front(&memory->queue), struct response_claim, link);
        check(claim->granted == 0);
        claim->missed_turn = claim->wake == NULL;
        if (claim->wake != NULL) {
            memory->moved_ns = loop_now_ns(memory->loop);
            claim->granted = RESPONSE_TURN;
            response_claim_add(claim, claim->granted);
            loop_defer(memory->loop, LOOP_ADVANCE, claim->wake);
            claim->wake = NULL;
        }
    }
}

void response_memory_init(struct response_memory *memory, struct loop *loop)
{
    *memory = (struct response_memory){ .loop = loop, .max = UINT64_MAX };
    list_init(&memory->queue);
    loop_task_init(&memory->grant, response_memory_grant);
}

void response_memory_release(struct response_memory *memory)
{
    check(list_empty(&memory->queue));
    loop_task_cancel(&memory->grant);
}

/* Downloads have memory of their own, and a bucket that hangs must not delay local reads. A topic
 * that allows huge batches rarely has them, so eight reads may always be in progress. */
uint32_t response_memory_reserve(struct response_memory *memory, const struct log_read *read,
                                 uint64_t batch_max)
{
    uint64_t first = read->at_least_one ? min_u64(batch_max, memory->max / 8) : 0;
    uint64_t bytes = read->is_remote ? 0 : max_u64(read->max_bytes, first);
    check(bytes <= UINT32_MAX);
    memory->used += bytes;
    return (uint32_t)bytes;
}

void response_memory_refund(struct response_memory *memory, uint64_t bytes)
{
    check(bytes <= memory->used);
    memory->used -= bytes;
    if (!list_empty(&memory->queue)) {
        loop_defer(memory->loop, LOOP_NEXT, &memory->grant);
    }
}

void response_claim_init(struct response_claim *claim, struct response_memory *memory)
{
    *claim = (struct response_claim){ .memory = memory };
    list_init(&claim->link);
}

void response_claim_release(struct response_claim *claim)
{
    check(claim->wake == NULL);
    list_remove(&claim->link);
    response_memory_refund(claim->memory, claim->bytes);
}

/* A response takes at most half of what is left, so that a few slow consumers cannot hold all. */
uint64_t response_claim_room(const struct response_claim *claim)
{
    if (claim == NULL) {
        return UINT64_MAX;
    }
    if (claim->granted > 0 || !list_empty(&claim->memory->queue)) {
        return claim->granted;
    }
    uint64_t left = response_memory_left(claim->memory);
    return left > 0 ? max_u64(left / 2, RESPONSE_ROOM_MIN) : 0;
}

void response_claim_wait(struct response_claim *claim, struct loop_task *wake)
{
    struct response_memory *memory = claim->memory;
    check(claim->granted == 0);
    claim->wake = wake;
    if (list_empty(&claim->link)) {
        claim->since_ns = loop_now_ns(memory->loop);
        memory->waits_total++;
        if (list_empty(&memory->queue)) {
            memory->moved_ns = claim->since_ns;
        }
        if (claim->missed_turn) {
            list_push_front(&memory->queue, &claim->link);
        } else {
            list_push_back(&memory->queue, &claim->link);
        }
    }
    loop_defer(memory->loop, LOOP_NEXT, &memory->grant); /* memory may have come free meanwhile */
    if (memory->watch != NULL && !timer_is_set(memory->watch)) {
        timer_set_in(memory->watch, NS_PER_S);
    }
}

void response_claim_sub(struct response_claim *claim, uint64_t bytes)
{
    check(bytes <= claim->bytes - claim->granted);
    claim->bytes -= bytes;
    response_memory_refund(claim->memory, bytes);
}
