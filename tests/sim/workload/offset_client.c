/* One request at a time: the coordinator of the group, then the operation. */
#include "offset_client.h"

#include <chronik/wire/error.h>
#include <inttypes.h>
#include <stdio.h>

#include "../checkers/late.h"

enum { FIND_VERSION = 3, COMMIT_VERSION = 8, ASK_VERSION = 8, DELETE_VERSION = 2 };
enum { BOOKS_MAX = 8, NOTHING = -1 };

struct book {
    char group[16];
    struct offset_model model;
    bool read; /* at the end */
};

enum operation { COMMIT, READ, DELETE_OFFSET, DELETE_GROUP, OPERATIONS };

struct offset_client {
    struct client client;
    const struct watch *watch;
    struct text topic; /* one that stays */
    int32_t partition;
    uint64_t pause_ns;
    struct timer next;
    struct book books[BOOKS_MAX];

    /* The operation under way. */
    struct book *book;
    enum operation operation;
    int64_t offset;
    uint64_t asked_ns;
    bool settling;
};

static void go_on(struct offset_client *b)
{
    timer_set_in(&b->next, b->settling ? NS_PER_MS : duration_around(b->pause_ns));
}

static void changed(struct offset_client *b, const void *response, int16_t error, int64_t offset)
{
    struct offset_model *model = &b->book->model;
    detail("%s changes to %" PRId64 ": %s", b->book->group, offset,
           kafka_error_name((enum kafka_error)error));
    if (error == KAFKA_GROUP_ID_NOT_FOUND &&
        !offset_model_allows(model, b->watch, NOTHING, INT64_MAX)) {
        world_fail("committed offsets: %s is not there, it had %" PRId64, b->book->group,
                   model->offset);
    }
    if (error == KAFKA_NONE) {
        offset_model_acknowledge(model, offset, b->asked_ns);
    } else if (error == KAFKA_GROUP_ID_NOT_FOUND) {
        /* No acknowledged offset may return. As in Kafka, this response writes nothing, so a failed
         * commit in a former leader's log takes effect if that node leads again. */
        model->offset = NOTHING;
    } else {
        offset_model_doubt(model, offset);
    }
    if (response == NULL) {
        offset_model_abandon(model, offset, b->client.last_change, EXEMPT_LATE_OFFSETS);
    }
    go_on(b);
}

static void committed(void *arg, const void *response)
{
    struct offset_client *b = arg;
    const struct offset_commit_response *in = response;
    changed(b, in, in != NULL ? in->topics[0].partitions[0].error : KAFKA_REQUEST_TIMED_OUT,
            b->offset);
}

static void deleted_offset(void *arg, const void *response)
{
    const struct offset_delete_response *in = response;
    int16_t error = in == NULL                ? KAFKA_REQUEST_TIMED_OUT
                    : in->error != KAFKA_NONE ? in->error
                                              : in->topics[0].partitions[0].error;
    changed(arg, in, error, NOTHING);
}

static void deleted_group(void *arg, const void *response)
{
    const struct delete_groups_response *in = response;
    changed(arg, in, in != NULL ? in->results[0].error : KAFKA_REQUEST_TIMED_OUT, NOTHING);
}

static void told(void *arg, const void *response)
{
    struct offset_client *b = arg;
    const struct offset_fetch_response *in = response;
    if (in != NULL && in->groups[0].error == KAFKA_NONE &&
        in->groups[0].topics[0].partitions[0].error == KAFKA_NONE) {
        int64_t offset = in->groups[0].topics[0].partitions[0].committed_offset;
        if (!offset_model_allows(&b->book->model, b->watch, offset, INT64_MAX)) {
            world_fail("committed offsets: %s has %" PRId64 ", it is %" PRId64, b->book->group,
                       offset, b->book->model.offset);
        }
        b->book->read = b->settling;
    }
    go_on(b);
}

static void operate(struct offset_client *b, unsigned node)
{
    const uint64_t patience = 1200 * NS_PER_MS;
    struct text group = text_of(b->book->group);
    b->asked_ns = world->now_ns;
    switch (b->operation) {
    case COMMIT: {
        struct offset_commit_request_partition p = offset_commit_request_partition_default;
        struct offset_commit_request_topic t = { .name = b->topic,
                                                 .partitions = &p,
                                                 .n_partitions = 1 };
        struct offset_commit_request request = offset_commit_request_default;
        p.partition_index = b->partition;
        p.committed_offset = b->offset = (int64_t)between(0, 1000000);
        request.group_id = group;
        request.topics = &t;
        request.n_topics = 1;
        client_ask(&b->client, node, &wire_offset_commit, COMMIT_VERSION, &request, patience,
                   committed, b);
        break;
    }
    case READ: {
        struct offset_fetch_request_group_topic t = { .name = b->topic,
                                                      .partition_indexes = &b->partition,
                                                      .n_partition_indexes = 1 };
        struct offset_fetch_request_group g = offset_fetch_request_group_default;
        struct offset_fetch_request request = offset_fetch_request_default;
        g.group_id = group;
        g.topics = &t;
        g.n_topics = 1;
        request.groups = &g;
        request.n_groups = 1;
        client_ask(&b->client, node, &wire_offset_fetch, ASK_VERSION, &request, patience, told, b);
        break;
    }
    case DELETE_OFFSET: {
        struct offset_delete_request_partition p = { .partition_index = b->partition };
        struct offset_delete_request_topic t = { .name = b->topic,
                                                 .partitions = &p,
                                                 .n_partitions = 1 };
        const struct offset_delete_request request = { .group_id = group,
                                                       .topics = &t,
                                                       .n_topics = 1 };
        client_ask(&b->client, node, &wire_offset_delete, 0, &request, patience, deleted_offset, b);
        break;
    }
    default: {
        const struct delete_groups_request request = { .group_ids = &group, .n_group_ids = 1 };
        client_ask(&b->client, node, &wire_delete_groups, DELETE_VERSION, &request, patience,
                   deleted_group, b);
        break;
    }
    }
}

static void found(void *arg, const void *response)
{
    struct offset_client *b = arg;
    const struct find_coordinator_response *in = response;
    if (in != NULL && in->error == KAFKA_NONE) {
        operate(b, (unsigned)in->node_id - 1);
    } else {
        go_on(b);
    }
}

/* Returns NULL once all books have been read at the end. */
static struct book *choose(struct offset_client *b)
{
    for (unsigned i = 0; i < BOOKS_MAX && b->settling; i++) {
        if (!b->books[i].read) {
            return &b->books[i];
        }
    }
    return b->settling ? NULL : &b->books[prng_below(&world->prng, BOOKS_MAX)];
}

static void next(struct timer *timer)
{
    struct offset_client *b = container_of(timer, struct offset_client, next);
    b->book = choose(b);
    if (b->book == NULL) {
        return;
    }
    b->operation = b->settling || chance(30) ? READ
                   : chance(60)              ? COMMIT
                                             : (enum operation)between(READ + 1, OPERATIONS - 1);
    const struct find_coordinator_request request = { .key = text_of(b->book->group) };
    unsigned node = (unsigned)prng_below(&world->prng, b->client.n_nodes);
    client_ask(&b->client, node, &wire_find_coordinator, FIND_VERSION, &request, 500 * NS_PER_MS,
               found, b);
}

struct offset_client *offset_client_new(struct client *client, const struct history *history,
                                        uint64_t pause_ns)
{
    struct offset_client *b = mem_zalloc(sizeof *b);
    client_init(&b->client, client->machine, client->n_nodes);
    b->watch = history->watch;
    for (unsigned i = 0; i < BOOKS_MAX; i++) {
        b->books[i].model = OFFSET_MODEL_EMPTY;
        snprintf(b->books[i].group, sizeof b->books[i].group, "b%u", i);
    }
    b->topic = text_of(history->keys[0].topic);
    b->partition = history->keys[0].partition;
    b->pause_ns = pause_ns;
    timer_init(&b->next, client->machine->loop, next);
    go_on(b);
    return b;
}

void offset_client_settle(struct offset_client *b)
{
    b->settling = true;
}

bool offset_client_is_settled(const struct offset_client *b)
{
    for (unsigned i = 0; i < BOOKS_MAX; i++) {
        if (!b->books[i].read) {
            return false;
        }
    }
    return true;
}
