/* Fetches the metadata of some topics, and refreshes it on request. */
#include <chronik/client/leaders.h>

#include "internal.h"

#include <chronik/wire/error.h>
#include <errno.h>

enum { LEADERS_MAX = 64 << 20 }; /* bytes in memory of a response */

static void leaders_learn(struct leaders_topic *topic,
                          const struct metadata_response_topic *response)
{
    topic->error = response->error;
    topic->id = response->error == KAFKA_NONE ? response->topic_id : topic->id;
    for (int32_t i = 0; i < response->n_partitions; i++) {
        const struct metadata_response_partition *p = &response->partitions[i];
        if (p->partition_index < 0 || p->partition_index >= response->n_partitions) {
            continue;
        }
        if (p->partition_index >= topic->n_partitions) {
            topic->leaders = mem_realloc_array(topic->leaders, (size_t)response->n_partitions,
                                               sizeof *topic->leaders);
            while (topic->n_partitions < response->n_partitions) {
                topic->leaders[topic->n_partitions++] = -1;
            }
        }
        topic->leaders[p->partition_index] = p->leader_id;
    }
}

static void leaders_on_response(struct client_call *call)
{
    struct leaders *leaders = call->owner;
    const struct metadata_response *response = call->response;
    leaders->is_requesting = false;
    for (int32_t i = 0; call->error == 0 && i < response->n_topics; i++) {
        for (size_t k = 0; k < leaders->n_topics; k++) {
            if (text_is(response->topics[i].name, leaders->topics[k].name)) {
                leaders_learn(&leaders->topics[k], &response->topics[i]);
            }
        }
    }
    if (call->error == 0) {
        nodes_learn(leaders->client, response);
    }
    arena_reset(&leaders->arena);
    if (call->error != -ECANCELED && leaders->on_update != NULL) {
        leaders->on_update(leaders, call->error);
    }
}

static void leaders_begin(struct leaders *leaders)
{
    const char **names = arena_alloc_array(&leaders->arena, leaders->n_topics, sizeof *names);
    for (size_t i = 0; i < leaders->n_topics; i++) {
        names[i] = leaders->topics[i].name;
    }
    const struct client_metadata wanted = { .names = names,
                                            .n_names = leaders->n_topics,
                                            .may_create = leaders->may_create };
    leaders->call = client_metadata_call(&leaders->arena, wanted);
    leaders->call.done = leaders_on_response;
    leaders->call.owner = leaders;
    timer_set_in(&leaders->pause, LEADERS_PAUSE_MS * NS_PER_MS);
    client_begin(leaders->client, &leaders->call);
}

static void leaders_on_backoff(struct timer *timer)
{
    struct leaders *leaders = container_of(timer, struct leaders, pause);
    if (leaders->is_requesting && leaders->call.client == NULL) {
        leaders_begin(leaders);
    }
}

void leaders_request(struct leaders *leaders)
{
    if (!leaders->is_requesting) {
        leaders->is_requesting = true;
        leaders->call.client = NULL; /* no call was started */
        if (!timer_is_set(&leaders->pause)) {
            leaders_begin(leaders);
        }
    }
}

int leaders_refresh(struct leaders *leaders)
{
    check(!leaders->is_requesting);
    timer_cancel(&leaders->pause);
    leaders_request(leaders);
    client_wait(leaders->client);
    return leaders->call.error;
}

int32_t leaders_of(const struct leaders *leaders, size_t topic, int32_t partition)
{
    const struct leaders_topic *t = &leaders->topics[topic];
    return partition >= 0 && partition < t->n_partitions ? t->leaders[partition] : -1;
}

void leaders_init(struct leaders *leaders, struct client *client, const char *const *names,
                  size_t n_names, void (*on_update)(struct leaders *leaders, int error))
{
    *leaders = (struct leaders){
        .client = client,
        .topics = mem_zalloc_array(n_names, sizeof *leaders->topics),
        .n_topics = n_names,
        .on_update = on_update,
    };
    for (size_t i = 0; i < n_names; i++) {
        leaders->topics[i].name = mem_strdup(names[i]);
    }
    arena_init(&leaders->arena, LEADERS_MAX);
    timer_init(&leaders->pause, client->loop, leaders_on_backoff);
}

void leaders_release(struct leaders *leaders)
{
    timer_cancel(&leaders->pause);
    for (size_t i = 0; i < leaders->n_topics; i++) {
        free(leaders->topics[i].name);
        free(leaders->topics[i].leaders);
    }
    free(leaders->topics);
    arena_release(&leaders->arena);
}
