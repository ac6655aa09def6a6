/* IncrementalAlterConfigs, AlterClientQuotas and ElectLeaders at random moments. An answer may be
 * lost: then it is unknown what is set, and nothing may rest on it. */
#include "operator.h"

#include <chronik/wire/error.h>

#include "../world/world.h"

enum {
    ALTER_VERSION = 1,
    QUOTAS_VERSION = 1,
    ELECT_VERSION = 2,
    TOPIC = 2,
    BROKER = 4,
    SET = 0,
    DELETE = 1
};
enum { PREFERRED = 0, UNCLEAN = 1 };

struct operator
{
    struct client client;
    const struct history *history;
    struct operator_habits habits;
    struct timer next;
};

/* What is set: for a topic, or for all. */
struct tunable {
    const char *topic, *all; /* names; `topic` NULL: it is the cluster's */
    const char *values[3];
};

static const struct tunable TUNABLES[] = {
    { "min.insync.replicas", "min.insync.replicas", { "1", "2", "3" } },
    { "compression.type", "compression.type", { "producer", "uncompressed", "lz4" } },
    { "segment.ms", "log.roll.ms", { "200", "1000", "604800000" } },
    { "index.interval.bytes", "log.index.interval.bytes", { "0", "100", "4096" } },
    { "file.delete.delay.ms", "log.segment.delete.delay.ms", { "0", "500", "60000" } },
    { NULL, "chronik.authority.renewal", { "new", "switch", "off" } },
};

static bool may_fail_with(int16_t error)
{
    return error == KAFKA_REQUEST_TIMED_OUT || error == KAFKA_NOT_CONTROLLER ||
           error == KAFKA_UNKNOWN_TOPIC_OR_PARTITION || /* on a node that is behind */
           error == KAFKA_ELIGIBLE_LEADERS_NOT_AVAILABLE || error == KAFKA_ELECTION_NOT_NEEDED ||
           error == KAFKA_PREFERRED_LEADER_NOT_AVAILABLE;
}

static void judge(const char *what, int16_t error)
{
    detail("%s: %s", what, kafka_error_name((enum kafka_error)error));
    if (error != KAFKA_NONE && !may_fail_with(error)) {
        world_fail("the operator cannot have %s: %s", what,
                   kafka_error_name((enum kafka_error)error));
    }
}

static void altered(void *arg, const void *response)
{
    const struct incremental_alter_configs_response *in = response;
    (void)arg;
    judge("a setting", in == NULL             ? KAFKA_REQUEST_TIMED_OUT
                       : in->n_responses == 1 ? in->responses[0].error
                                              : KAFKA_UNKNOWN_SERVER_ERROR);
}

static void elected(void *arg, const void *response)
{
    const struct elect_leaders_response *in = response;
    (void)arg;
    judge("an election", in == NULL ? KAFKA_REQUEST_TIMED_OUT : in->error);
    for (int32_t t = 0; in != NULL && t < in->n_replica_election_results; t++) {
        for (int32_t p = 0; p < in->replica_election_results[t].n_partition_results; p++) {
            judge("an election", in->replica_election_results[t].partition_results[p].error);
        }
    }
}

static unsigned some_node(const struct operator* operator)
{
    return (unsigned)prng_below(&world->prng, operator->client.n_nodes);
}

void operator_set(struct client *client, unsigned node, const char *topic, const char *name,
                  const char *value)
{
    struct incremental_alter_configs_request_config config = {
        .name = text_of(name),
        .config_operation = value == NULL ? DELETE : SET,
        .value = text_of(value),
    };
    struct incremental_alter_configs_request_resource resource = {
        .resource_type = topic == NULL ? BROKER : TOPIC,
        .resource_name = text_of(topic == NULL ? "" : topic),
        .configs = &config,
        .n_configs = 1,
    };
    const struct incremental_alter_configs_request request = { .resources = &resource,
                                                               .n_resources = 1 };
    note("%s gets %s=%s", topic == NULL ? "the cluster" : topic, name,
         value == NULL ? "(default)" : value);
    client_ask(client, node, &wire_incremental_alter_configs, ALTER_VERSION, &request,
               1200 * NS_PER_MS, altered, NULL);
}

static void alter(struct operator* operator)
{
    const struct tunable *tunable =
        &TUNABLES[between(operator->habits.replicas ? 0 : 1, countof(TUNABLES) - 1)];
    const char *topic = operator->history->keys[prng_below(&world->prng, operator->history->n_keys)]
                            .topic;
    const char *value = tunable->values[between(0, countof(tunable->values) - 1)];
    bool all = chance(30) || tunable->topic == NULL, takes_back = chance(20);
    operator_set(&operator->client, some_node(operator), all ? NULL : topic,
                 all ? tunable->all : tunable->topic, takes_back ? NULL : value);
}

static void limited(void *arg, const void *response)
{
    const struct alter_client_quotas_response *in = response;
    int16_t error = in != NULL ? in->entries[0].error : KAFKA_REQUEST_TIMED_OUT;
    (void)arg;
    if (error != KAFKA_UNSUPPORTED_VERSION) { /* so it is below level 4 */
        judge("a quota", error);
    }
}

static void set_quota(struct operator* operator, const char * entity_type,
                      struct alter_client_quotas_request_op op)
{
    struct alter_client_quotas_request_entity entity = { .entity_type = text_of(entity_type) };
    struct alter_client_quotas_request_entry entry = {
        .entities = &entity, .n_entities = 1, .ops = &op, .n_ops = 1
    };
    const struct alter_client_quotas_request request = { .entries = &entry, .n_entries = 1 };
    note("each %s gets %s=%g", entity.entity_type.data, op.key.data, op.remove ? 0 : op.value);
    client_ask(&operator->client, some_node(operator), &wire_alter_client_quotas, QUOTAS_VERSION,
               &request, 1200 * NS_PER_MS, limited, operator);
}

static const char *const QUOTA_KEYS[] = { "producer_byte_rate", "consumer_byte_rate" };

static void limit(struct operator* operator)
{
    static const double RATES[] = { 3e5, 1e6 };
    const char *entity_type = chance(50) ? "user" : "client-id";
    struct alter_client_quotas_request_op op = { .key = text_of(QUOTA_KEYS[between(0, 1)]),
                                                 .value = RATES[between(0, 1)],
                                                 .remove = chance(40) };
    set_quota(operator, entity_type, op);
}

/* Clients may have more left to do than their quotas allow before the life must end. */
static void remove_quotas(struct timer *timer)
{
    struct operator* operator= container_of(timer, struct operator, next);
    for (size_t i = 0; i < countof(QUOTA_KEYS); i++) {
        const struct alter_client_quotas_request_op op = { .key = text_of(QUOTA_KEYS[i]),
                                                           .remove = true };
        set_quota(operator, "user", op);
        set_quota(operator, "client-id", op);
    }
}

static void elect(struct operator* operator)
{
    const struct history_key *key =
        &operator->history->keys[prng_below(&world->prng, operator->history->n_keys)];
    bool unclean = operator->habits.unclean && chance(70);
    int32_t partition = key->partition;
    struct elect_leaders_request_topic topic = { .name = text_of(key->topic),
                                                 .partitions = &partition,
                                                 .n_partitions = 1 };
    const struct elect_leaders_request request = { .election_type = unclean ? UNCLEAN : PREFERRED,
                                                   .topics = unclean ? &topic : NULL,
                                                   .n_topics = unclean ? 1 : -1,
                                                   .timeout_ms = 1000 };
    if (unclean) {
        note("%s-%d is to be led by anybody", key->topic, (int)partition);
    } else {
        note("preferred leaders are to lead");
    }
    client_ask(&operator->client, some_node(operator), &wire_elect_leaders, ELECT_VERSION, &request,
               1200 * NS_PER_MS, elected, operator);
}

static void next(struct timer *timer)
{
    struct operator* operator= container_of(timer, struct operator, next);
    if (chance(65)) {
        alter(operator);
    } else if (chance(40)) {
        limit(operator);
    } else {
        elect(operator);
    }
    timer_set_in(timer, duration_around(operator->habits.pause_ns));
}

struct operator* operator_new(struct client *client, const struct history *history,
                              const struct operator_habits *habits)
{
    struct operator* operator= mem_zalloc(sizeof *operator);
    client_init(&operator->client, client->machine, client->n_nodes);
    operator->history = history;
    operator->habits = * habits;
    timer_init(&operator->next, client->machine->loop, next);
    timer_set_in(&operator->next, duration_around(habits->pause_ns));
    return operator;
}

void operator_stop(struct operator* operator)
{
    timer_cancel(&operator->next);
    timer_init(&operator->next, operator->client.machine->loop, remove_quotas);
    timer_set_in(&operator->next, 20 * NS_PER_S);
}
