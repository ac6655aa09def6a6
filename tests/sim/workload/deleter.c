/* DeleteRecords at random moments, up to some offset that is known to be committed. When the answer
 * is lost or an error, the records may go at any later time, or not. */
#include "deleter.h"

#include <chronik/wire/error.h>
#include <inttypes.h>

#include "../world/world.h"

enum { DELETE_RECORDS_VERSION = 2 };

struct deleter {
    struct client client;
    struct history *history;
    struct map_of_leaders leaders;
    uint64_t pause_ns;
    struct timer next;
};

/* One request. */
struct deletion {
    struct deleter *deleter;
    unsigned key;
    int64_t offset;
};

static bool may_fail_with(int16_t error)
{
    return error == KAFKA_REQUEST_TIMED_OUT || error == KAFKA_NOT_LEADER_OR_FOLLOWER ||
           error == KAFKA_UNKNOWN_TOPIC_OR_PARTITION || /* on a node that is behind */
           error == KAFKA_OFFSET_OUT_OF_RANGE ||        /* a new leader: so is its high watermark */
           error == KAFKA_KAFKA_STORAGE_ERROR;
}

static void answered(void *arg, const void *response)
{
    const struct deletion *deletion = arg;
    struct history *history = deletion->deleter->history;
    const struct history_key *key = &history->keys[deletion->key];
    const struct delete_records_response *in = response;
    int16_t error = in == NULL ? KAFKA_REQUEST_TIMED_OUT : in->topics[0].partitions[0].error;
    detail("deleting %s-%" PRId32 " up to %" PRId64 ": %s", key->topic, key->partition,
           deletion->offset, kafka_error_name((enum kafka_error)error));
    if (error != KAFKA_NONE) {
        if (!may_fail_with(error)) {
            world_fail("records cannot be deleted: %s", kafka_error_name((enum kafka_error)error));
        }
        leaders_refresh(&deletion->deleter->leaders);
    } else if (in->topics[0].partitions[0].low_watermark < deletion->offset) {
        world_fail("%s-%" PRId32 " is deleted up to %" PRId64 ", it was to be %" PRId64, key->topic,
                   key->partition, in->topics[0].partitions[0].low_watermark, deletion->offset);
    } else {
        history_deleted(history, deletion->key, deletion->offset);
    }
    free(arg);
}

static void ask(struct deleter *d, unsigned k, unsigned node)
{
    const struct history_key *key = &d->history->keys[k];
    int64_t end = history_known_end(d->history, k) + 1;
    struct deletion *deletion = mem_zalloc(sizeof *deletion);
    deletion->deleter = d;
    deletion->key = k;
    deletion->offset = chance(30) ? end : (int64_t)between(0, (uint64_t)end);
    struct delete_records_request_partition partition = { .partition_index = key->partition,
                                                          .offset = deletion->offset };
    struct delete_records_request_topic topic = { .name = text_of(key->topic),
                                                  .partitions = &partition,
                                                  .n_partitions = 1 };
    const struct delete_records_request request = { .topics = &topic,
                                                    .n_topics = 1,
                                                    .timeout_ms = 1000 };
    note("%s-%" PRId32 " is to begin at %" PRId64, key->topic, key->partition, deletion->offset);
    history_delete(d->history, k, deletion->offset);
    client_ask(&d->client, node, &wire_delete_records, DELETE_RECORDS_VERSION, &request,
               1200 * NS_PER_MS, answered, deletion);
}

static void next(struct timer *timer)
{
    struct deleter *d = container_of(timer, struct deleter, next);
    unsigned k = (unsigned)prng_below(&world->prng, d->history->n_keys);
    if (d->leaders.leaders[k] < 0) {
        leaders_refresh(&d->leaders);
    } else {
        ask(d, k, (unsigned)d->leaders.leaders[k]);
    }
    timer_set_in(timer, duration_around(d->pause_ns));
}

static void leaders_changed(void *arg)
{
    (void)arg;
}

struct deleter *deleter_new(struct client *client, struct history *history, uint64_t pause_ns)
{
    struct deleter *d = mem_zalloc(sizeof *d);
    client_init(&d->client, client->machine, client->n_nodes);
    d->history = history;
    d->pause_ns = pause_ns;
    leaders_init(&d->leaders, &d->client, history, leaders_changed, d);
    timer_init(&d->next, client->machine->loop, next);
    timer_set_in(&d->next, duration_around(pause_ns));
    return d;
}

void deleter_stop(struct deleter *d)
{
    timer_cancel(&d->next);
    leaders_abandon(&d->leaders);
}
