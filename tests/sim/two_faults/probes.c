/* The probes of topics are ordinary producers, so the judge sees their records. The probes of the
 * internal topics find their coordinator, send one request, and begin again after any error. */
#include "probes.h"

#include <chronik/wire/error.h>
#include <stdio.h>

enum { FIND_VERSION = 3, COMMIT_VERSION = 8, INIT_VERSION = 4 };

#define PROBE_RETRY_NS (100 * NS_PER_MS)

static void probe_conclude(struct probe *probe, bool is_served)
{
    probe->is_done = is_served;
    if (!is_served) {
        timer_set_in(&probe->retry, PROBE_RETRY_NS);
    }
}

static void probe_committed(void *arg, const void *response)
{
    const struct offset_commit_response *in = response;
    probe_conclude(arg, in != NULL && in->topics[0].partitions[0].error == KAFKA_NONE);
}

static void probe_initialised(void *arg, const void *response)
{
    const struct init_producer_id_response *in = response;
    probe_conclude(arg, in != NULL && in->error == KAFKA_NONE);
}

static void probe_commit(struct probe *probe, unsigned node)
{
    struct offset_commit_request_partition p = offset_commit_request_partition_default;
    struct offset_commit_request_topic t = { .name = text_of("t0"),
                                             .partitions = &p,
                                             .n_partitions = 1 };
    struct offset_commit_request request = offset_commit_request_default;
    request.group_id = text_of(probe->id);
    request.topics = &t;
    request.n_topics = 1;
    client_ask(&probe->client, node, &wire_offset_commit, COMMIT_VERSION, &request,
               PROBE_TIMEOUT_NS, probe_committed, probe);
}

static void probe_found(void *arg, const void *response)
{
    struct probe *probe = arg;
    const struct find_coordinator_response *in = response;
    bool is_found = in != NULL && in->error == KAFKA_NONE;
    if (!is_found || probe->only_finds) {
        probe_conclude(probe, is_found);
    } else if (probe->kind == PROBE_OFFSETS) {
        probe_commit(probe, (unsigned)in->node_id - 1);
    } else {
        const struct init_producer_id_request request = { .transactional_id = text_of(probe->id),
                                                          .transaction_timeout_ms = 60000,
                                                          .producer_id = -1,
                                                          .producer_epoch = -1 };
        client_ask(&probe->client, (unsigned)in->node_id - 1, &wire_init_producer_id, INIT_VERSION,
                   &request, PROBE_TIMEOUT_NS, probe_initialised, probe);
    }
}

static void probe_find(struct timer *timer)
{
    struct probe *probe = container_of(timer, struct probe, retry);
    const struct find_coordinator_request request = { .key = text_of(probe->id),
                                                      .key_type =
                                                          probe->kind == PROBE_TRANSACTION };
    unsigned node = (unsigned)prng_below(&world->prng, probe->client.n_nodes);
    client_ask(&probe->client, node, &wire_find_coordinator, FIND_VERSION, &request,
               500 * NS_PER_MS, probe_found, probe);
}

struct producer *probe_add_producer(struct life *life, struct client *client,
                                    const struct producer_habits *habits)
{
    unsigned number = life->plan.n_producers;
    while (life->producers[number] != NULL) {
        number++;
        check(number < LIFE_PRODUCERS_MAX);
    }
    client_init(client, life->clients, life->plan.n_nodes);
    life->producers[number] = producer_new(client, &life->history, number, habits);
    return life->producers[number];
}

void probe_start(struct probe *probe, struct life *life, enum probe_kind kind, unsigned partition)
{
    *probe = (struct probe){ .kind = kind, .begun_ns = world->now_ns };
    if (kind == PROBE_BUSY || kind == PROBE_QUIET) {
        const struct producer_habits habits = { .acks = -1,
                                                .window = 1,
                                                .records_max = 1,
                                                .bytes_max = 100,
                                                .pause_ns = 3 * PROBE_RETRY_NS,
                                                .timeout_ns = PROBE_TIMEOUT_NS,
                                                .first_key = partition,
                                                .n_keys = 1 };
        probe->producer = probe_add_producer(life, &probe->client, &habits);
        return;
    }
    snprintf(probe->id, sizeof probe->id, "probe%u", partition);
    client_init(&probe->client, life->clients, life->plan.n_nodes);
    timer_init(&probe->retry, life->clients->loop, probe_find);
    timer_set_in(&probe->retry, 0);
}

void probe_find_coordinator(struct probe *probe, struct life *life, enum probe_kind kind)
{
    probe_start(probe, life, kind, 0);
    probe->only_finds = true;
}

uint64_t probe_poll(struct probe *probe)
{
    if (probe->kind == PROBE_QUIET && producer_wrote_since(probe->producer, 0)) {
        probe_stop(probe);
    }
    return probe->is_done            ? 0
           : probe->producer != NULL ? producer_waited_ns(probe->producer)
                                     : world->now_ns - probe->begun_ns;
}

void probe_stop(struct probe *probe)
{
    probe->is_done = true;
    if (probe->producer != NULL) {
        producer_finish(probe->producer);
    }
}
