/* DescribeConfigs, AlterConfigs and IncrementalAlterConfigs, of each kind of resource. */
#include "steps.h"

#include <chronik/base/diag_lines.h>
#include <chronik/base/pem.h>
#include <time.h>
#include <unistd.h>

enum { TOPIC = 2, BROKER = 4, LOGGER = 8, GROUP = 32 };

/* ---- asking -----------------------------------------------------------------------------------*/

static struct describe_configs_response_result *
describe(struct client *client, int16_t version, int8_t type, const char *name, const char *only)
{
    struct text key = text_of(only);
    struct describe_configs_request_resource resource = describe_configs_request_resource_default;
    struct describe_configs_request in = describe_configs_request_default;
    resource.resource_type = type;
    resource.resource_name = text_of(name);
    resource.configuration_keys = &key;
    resource.n_configuration_keys = only != NULL ? 1 : -1;
    in.resources = &resource;
    in.n_resources = 1;
    in.include_synonyms = true;
    in.include_documentation = version >= 3;
    struct describe_configs_response *out = CALL(client, describe_configs, version, &in);
    assert_int_equal(out->n_results, 1);
    assert_int_equal(out->results[0].resource_type, type);
    assert_text(out->results[0].resource_name, name);
    return &out->results[0];
}

/* The one setting of that name; the resource must have it. */
static struct describe_configs_response_config *setting(struct client *client, int8_t type,
                                                        const char *resource, const char *name)
{
    struct describe_configs_response_result *result = describe(client, 4, type, resource, name);
    assert_error(result->error, KAFKA_NONE);
    assert_int_equal(result->n_configs, 1);
    assert_text(result->configs[0].name, name);
    return &result->configs[0];
}

static void assert_setting(struct client *client, int8_t type, const char *resource,
                           const char *name, const char *value, int8_t source)
{
    struct describe_configs_response_config *c = setting(client, type, resource, name);
    assert_text(c->value, value);
    assert_int_equal(c->config_source, source);
    if (c->n_synonyms > 0) {
        assert_int_equal(c->synonyms[0].source, source); /* the one in effect comes first */
    }
}

/* ---- changing ---------------------------------------------------------------------------------*/

struct op {
    const char *name;
    int8_t op; /* 0 set, 1 delete, 2 append, 3 subtract */
    const char *value;
};

static enum kafka_error change(struct client *client, int8_t type, const char *resource,
                               bool validate_only, const struct op *ops, int32_t n)
{
    struct incremental_alter_configs_request_config configs[8];
    struct incremental_alter_configs_request_resource r = {
        .resource_type = type,
        .resource_name = text_of(resource),
        .configs = configs,
        .n_configs = n,
    };
    struct incremental_alter_configs_request in = {
        .resources = &r,
        .n_resources = 1,
        .validate_only = validate_only,
    };
    for (int32_t i = 0; i < n; i++) {
        configs[i].name = text_of(ops[i].name);
        configs[i].config_operation = ops[i].op;
        configs[i].value = text_of(ops[i].value);
    }
    struct incremental_alter_configs_response *out =
        CALL(client, incremental_alter_configs, 1, &in);
    assert_int_equal(out->n_responses, 1);
    assert_int_equal(out->responses[0].resource_type, type);
    assert_text(out->responses[0].resource_name, resource);
    assert_int_equal(out->responses[0].error_message.data != NULL,
                     out->responses[0].error != KAFKA_NONE);
    return (enum kafka_error)out->responses[0].error;
}

static enum kafka_error change_one(struct client *client, int8_t type, const char *resource,
                                   const char *name, int8_t op, const char *value)
{
    return change(client, type, resource, false, &(struct op){ name, op, value }, 1);
}

static enum kafka_error replace(struct client *client, int8_t type, const char *resource,
                                const char *name, const char *value)
{
    struct alter_configs_request_config config = { text_of(name), text_of(value) };
    struct alter_configs_request_resource r = {
        .resource_type = type,
        .resource_name = text_of(resource),
        .configs = &config,
        .n_configs = name != NULL ? 1 : 0,
    };
    struct alter_configs_request in = { .resources = &r, .n_resources = 1 };
    struct alter_configs_response *out = CALL(client, alter_configs, 2, &in);
    assert_int_equal(out->n_responses, 1);
    assert_text(out->responses[0].resource_name, resource);
    return (enum kafka_error)out->responses[0].error;
}

/* ---- describing -------------------------------------------------------------------------------*/

static void a_topic_shows_every_setting_with_value_source_and_documentation(void **state)
{
    struct client client;
    client_open(&client, *state);
    make_topic(&client, "shown", 1, (const char *[]){ "retention.ms=1000", NULL });
    struct describe_configs_response_result *result = describe(&client, 4, TOPIC, "shown", NULL);
    assert_error(result->error, KAFKA_NONE);
    assert_true(result->n_configs >= 37);
    for (int32_t i = 0; i < result->n_configs; i++) {
        struct describe_configs_response_config *c = &result->configs[i];
        assert_non_null(c->value.data); /* null values of topics crash ksqlDB */
        assert_true(c->documentation.len > 0);
        assert_true(c->config_type >= 1 && c->config_type <= 9);
        assert_false(c->read_only);
        assert_false(c->is_sensitive);
        assert_true(i == 0 || text_compare(result->configs[i - 1].name, c->name) < 0);
    }
    assert_setting(&client, TOPIC, "shown", "retention.ms", "1000", 1);
    assert_setting(&client, TOPIC, "shown", "cleanup.policy", "delete", 5);
    assert_setting(&client, TOPIC, "shown", "min.insync.replicas", "1", 5); /* it has one replica */
    client_close(&client);
}

static void named_settings_are_told_alone_and_unknown_ones_left_out(void **state)
{
    struct client client;
    client_open(&client, *state);
    make_topic(&client, "narrowed", 1, NULL);
    assert_int_equal(describe(&client, 4, TOPIC, "narrowed", "retention.ms")->n_configs, 1);
    assert_int_equal(describe(&client, 4, TOPIC, "narrowed", "no.such.config")->n_configs, 0);
    assert_int_equal(describe(&client, 1, BROKER, "1", "num.partitions")->n_configs, 1);
    client_close(&client);
}

static void unknown_resources_have_errors_of_their_own(void **state)
{
    struct client client;
    client_open(&client, *state);
    assert_error(describe(&client, 4, TOPIC, "missing", NULL)->error,
                 KAFKA_UNKNOWN_TOPIC_OR_PARTITION);
    assert_error(describe(&client, 4, TOPIC, "bad name", NULL)->error,
                 KAFKA_INVALID_TOPIC_EXCEPTION);
    assert_error(describe(&client, 4, TOPIC, "", NULL)->error, KAFKA_INVALID_TOPIC_EXCEPTION);
    assert_error(describe(&client, 4, BROKER, "2", NULL)->error, KAFKA_INVALID_REQUEST);
    assert_error(describe(&client, 4, BROKER, "one", NULL)->error, KAFKA_INVALID_REQUEST);
    assert_error(describe(&client, 4, LOGGER, "", NULL)->error, KAFKA_INVALID_REQUEST);
    assert_error(describe(&client, 4, 99, "x", NULL)->error, KAFKA_INVALID_REQUEST);
    client_close(&client);
}

static void a_broker_shows_what_tools_look_for(void **state)
{
    static const char *const NAMES[] = {
        "default.replication.factor", "num.partitions",
        "delete.topic.enable",        "auto.create.topics.enable",
        "message.max.bytes",          "min.insync.replicas",
        "log.retention.hours",        "offsets.topic.num.partitions",
        "transaction.max.timeout.ms", "listeners",
    };
    struct client client;
    client_open(&client, *state);
    for (size_t i = 0; i < countof(NAMES); i++) {
        assert_non_null(setting(&client, BROKER, "1", NAMES[i])->value.data);
    }
    assert_true(setting(&client, BROKER, "1", "num.partitions")->read_only);
    assert_false(setting(&client, BROKER, "1", "log.retention.ms")->read_only);
    struct describe_configs_response_config *secret =
        setting(&client, BROKER, "1", "ssl.keystore.password");
    assert_true(secret->is_sensitive);
    assert_null(secret->value.data);
    client_close(&client);
}

/* A short request must not make the broker build an answer without end. */
static void what_does_not_fit_into_one_answer_is_refused(void **state)
{
    enum { N = 40000 };
    struct client client;
    client_open(&client, *state);
    make_topic(&client, "repeated", 1, NULL);
    struct describe_configs_request_resource *resources =
        arena_zalloc_array(&client.arena, N, sizeof *resources);
    for (int32_t i = 0; i < N; i++) {
        resources[i].resource_type = TOPIC;
        resources[i].resource_name = text_of("repeated");
        resources[i].n_configuration_keys = -1;
    }
    struct describe_configs_request in = { .resources = resources,
                                           .n_resources = N,
                                           .include_synonyms = true,
                                           .include_documentation = true };
    struct describe_configs_response *out = CALL(&client, describe_configs, 4, &in);
    assert_int_equal(out->n_results, N);
    int32_t n = 0;
    while (n < N && out->results[n].error == KAFKA_NONE) {
        assert_true(out->results[n++].n_configs > 30);
    }
    assert_true(n > 5000 && n < N);
    for (; n < N; n++) {
        assert_error(out->results[n].error, KAFKA_POLICY_VIOLATION);
    }
    client_close(&client);
}

/* ---- changing topics --------------------------------------------------------------------------*/

static void a_new_topic_takes_the_last_value_of_a_setting_that_comes_twice(void **state)
{
    struct client client;
    client_open(&client, *state);
    make_topic(&client, "twice", 1,
               (const char *[]){ "retention.ms=1000", "segment.bytes=4194304", "retention.ms=2000",
                                 "retention.ms=3000", NULL });
    assert_setting(&client, TOPIC, "twice", "retention.ms", "3000", 1);
    assert_setting(&client, TOPIC, "twice", "segment.bytes", "4194304", 1);

    struct create_topics_request_config configs[] = { { text_of("retention.ms"), TEXT_NULL },
                                                      { text_of("retention.ms"), text_of("1") } };
    struct create_topics_request_topic topic = create_topics_request_topic_default;
    struct create_topics_request in = create_topics_request_default;
    topic.name = text_of("once-null");
    topic.num_partitions = topic.replication_factor = 1;
    topic.configs = configs;
    topic.n_configs = countof(configs);
    in.topics = &topic;
    in.n_topics = 1;
    assert_error(CALL(&client, create_topics, 7, &in)->topics[0].error, KAFKA_INVALID_CONFIG);
    client_close(&client);
}

static void single_settings_are_set_and_deleted(void **state)
{
    struct client client;
    client_open(&client, *state);
    make_topic(&client, "single", 1, NULL);
    assert_error(change_one(&client, TOPIC, "single", "retention.ms", 0, "5000"), KAFKA_NONE);
    assert_error(change_one(&client, TOPIC, "single", "segment.bytes", 0, "2097152"), KAFKA_NONE);
    assert_setting(&client, TOPIC, "single", "retention.ms", "5000", 1);
    assert_setting(&client, TOPIC, "single", "segment.bytes", "2097152", 1);
    assert_error(change_one(&client, TOPIC, "single", "retention.ms", 1, NULL), KAFKA_NONE);
    assert_setting(&client, TOPIC, "single", "retention.ms", "604800000", 5);
    assert_setting(&client, TOPIC, "single", "segment.bytes", "2097152", 1);
    client_close(&client);
}

static void words_are_added_to_lists_and_taken_away(void **state)
{
    struct client client;
    client_open(&client, *state);
    make_topic(&client, "listed", 1, NULL);
    assert_error(change_one(&client, TOPIC, "listed", "cleanup.policy", 2, "compact"), KAFKA_NONE);
    assert_setting(&client, TOPIC, "listed", "cleanup.policy", "delete,compact", 1);
    assert_error(change_one(&client, TOPIC, "listed", "cleanup.policy", 3, "delete"), KAFKA_NONE);
    assert_setting(&client, TOPIC, "listed", "cleanup.policy", "compact", 1);
    assert_error(change_one(&client, TOPIC, "listed", "retention.ms", 2, "1"),
                 KAFKA_INVALID_CONFIG);
    client_close(&client);
}

static void a_resource_changes_wholly_or_not_at_all(void **state)
{
    struct client client;
    client_open(&client, *state);
    make_topic(&client, "whole", 1, NULL);
    const struct op bad[] = { { "retention.ms", 0, "1" }, { "segment.bytes", 0, "many" } };
    const struct op twice[] = { { "retention.ms", 0, "1" }, { "retention.ms", 0, "2" } };
    const struct op null[] = { { "retention.ms", 0, NULL } };
    const struct op unknown[] = { { "retention.ms", 9, "1" } };
    assert_error(change(&client, TOPIC, "whole", false, bad, 2), KAFKA_INVALID_CONFIG);
    assert_error(change(&client, TOPIC, "whole", false, twice, 2), KAFKA_INVALID_REQUEST);
    assert_error(change(&client, TOPIC, "whole", false, null, 1), KAFKA_INVALID_REQUEST);
    assert_error(change(&client, TOPIC, "whole", false, unknown, 1), KAFKA_INVALID_REQUEST);
    assert_error(change_one(&client, TOPIC, "whole", "no.such.config", 0, "1"),
                 KAFKA_INVALID_CONFIG);
    assert_error(change_one(&client, TOPIC, "missing", "retention.ms", 0, "1"),
                 KAFKA_UNKNOWN_TOPIC_OR_PARTITION);
    assert_error(change_one(&client, TOPIC, "bad name", "retention.ms", 0, "1"),
                 KAFKA_INVALID_TOPIC_EXCEPTION);
    assert_error(change_one(&client, TOPIC, "", "retention.ms", 0, "1"), KAFKA_INVALID_REQUEST);
    assert_error(change_one(&client, 64, "other", "retention.ms", 0, "1"), KAFKA_INVALID_REQUEST);
    /* Checked, not done. */
    assert_error(change(&client, TOPIC, "whole", true, bad, 1), KAFKA_NONE);
    assert_setting(&client, TOPIC, "whole", "retention.ms", "604800000", 5);
    client_close(&client);
}

static void mixed_batches_are_answered_for_each_resource_in_order(void **state)
{
    struct client client;
    struct incremental_alter_configs_request_config config = {
        .name = text_of("retention.ms"),
        .value = text_of("77"),
    };
    const char *const names[] = { "missing", "mixed-1", "mixed-2", "mixed-2", "mixed-3" };
    static const enum kafka_error ERRORS[] = {
        KAFKA_UNKNOWN_TOPIC_OR_PARTITION,
        KAFKA_NONE,
        KAFKA_INVALID_REQUEST,
        KAFKA_INVALID_REQUEST,
        KAFKA_NONE,
    };
    struct incremental_alter_configs_request_resource resources[countof(names)];
    struct incremental_alter_configs_request in = { .resources = resources,
                                                    .n_resources = countof(names) };
    client_open(&client, *state);
    for (int i = 1; i <= 3; i++) {
        char name[24];
        snprintf(name, sizeof name, "mixed-%d", i);
        make_topic(&client, name, 1, NULL);
    }
    for (size_t i = 0; i < countof(names); i++) {
        resources[i] = (struct incremental_alter_configs_request_resource){
            .resource_type = TOPIC,
            .resource_name = text_of(names[i]),
            .configs = &config,
            .n_configs = 1,
        };
    }
    struct incremental_alter_configs_response *out =
        CALL(&client, incremental_alter_configs, 0, &in);
    assert_int_equal(out->n_responses, countof(names));
    for (size_t i = 0; i < countof(names); i++) {
        assert_text(out->responses[i].resource_name, names[i]);
        assert_error(out->responses[i].error, ERRORS[i]);
    }
    assert_setting(&client, TOPIC, "mixed-1", "retention.ms", "77", 1);
    assert_setting(&client, TOPIC, "mixed-2", "retention.ms", "604800000", 5);
    client_close(&client);
}

static void replacing_drops_what_is_not_named(void **state)
{
    struct client client;
    client_open(&client, *state);
    make_topic(&client, "replaced", 1, (const char *[]){ "retention.ms=1000", NULL });
    assert_error(replace(&client, TOPIC, "replaced", "segment.bytes", "3145728"), KAFKA_NONE);
    assert_setting(&client, TOPIC, "replaced", "retention.ms", "604800000", 5);
    assert_setting(&client, TOPIC, "replaced", "segment.bytes", "3145728", 1);
    assert_error(replace(&client, TOPIC, "replaced", NULL, NULL), KAFKA_NONE);
    assert_setting(&client, TOPIC, "replaced", "segment.bytes", "1073741824", 5);
    assert_error(replace(&client, TOPIC, "replaced", "segment.bytes", NULL), KAFKA_INVALID_REQUEST);
    assert_error(replace(&client, TOPIC, "replaced", "odd", "1"), KAFKA_INVALID_CONFIG);
    assert_error(replace(&client, TOPIC, "missing", NULL, NULL), KAFKA_UNKNOWN_TOPIC_OR_PARTITION);
    assert_error(replace(&client, LOGGER, "1", "server", "DEBUG"), KAFKA_INVALID_REQUEST);
    assert_error(replace(&client, BROKER, "7", NULL, NULL), KAFKA_INVALID_REQUEST);
    client_close(&client);
}

/* ---- brokers ----------------------------------------------------------------------------------*/

/* Own over broker over all brokers over default, in synonyms as well. */
static void the_strongest_layer_wins_and_synonyms_tell_the_others(void **state)
{
    struct client client;
    client_open(&client, *state);
    make_topic(&client, "layered", 1, NULL);
    assert_error(change_one(&client, BROKER, "", "log.retention.ms", 0, "3000"), KAFKA_NONE);
    assert_setting(&client, TOPIC, "layered", "retention.ms", "3000", 3);
    assert_error(change_one(&client, BROKER, "1", "log.retention.ms", 0, "2000"), KAFKA_NONE);
    assert_setting(&client, TOPIC, "layered", "retention.ms", "2000", 2);
    assert_error(change_one(&client, TOPIC, "layered", "retention.ms", 0, "1000"), KAFKA_NONE);
    assert_setting(&client, TOPIC, "layered", "retention.ms", "1000", 1);

    struct describe_configs_response_config *c = setting(&client, TOPIC, "layered", "retention.ms");
    static const struct {
        const char *name, *value;
        int8_t source;
    } SYNONYMS[] = {
        { "retention.ms", "1000", 1 },
        { "log.retention.ms", "2000", 2 },
        { "log.retention.ms", "3000", 3 },
        { "log.retention.hours", "168", 5 },
    };
    assert_int_equal(c->n_synonyms, countof(SYNONYMS));
    for (size_t i = 0; i < countof(SYNONYMS); i++) {
        assert_text(c->synonyms[i].name, SYNONYMS[i].name);
        assert_text(c->synonyms[i].value, SYNONYMS[i].value);
        assert_int_equal(c->synonyms[i].source, SYNONYMS[i].source);
    }
    /* The default of all brokers shows what was set for all, and nothing else. */
    struct describe_configs_response_result *all = describe(&client, 4, BROKER, "", NULL);
    assert_error(all->error, KAFKA_NONE);
    assert_int_equal(all->n_configs, 1);
    assert_text(all->configs[0].name, "log.retention.ms");
    assert_text(all->configs[0].value, "3000");
    assert_int_equal(all->configs[0].n_synonyms, 1);
    assert_error(change_one(&client, BROKER, "1", "log.retention.ms", 1, NULL), KAFKA_NONE);
    assert_error(change_one(&client, BROKER, "", "log.retention.ms", 1, NULL), KAFKA_NONE);
    client_close(&client);
}

static void what_a_broker_reads_at_start_cannot_be_changed_at_run_time(void **state)
{
    struct client client;
    client_open(&client, *state);
    assert_error(change_one(&client, BROKER, "1", "node.id", 0, "4"), KAFKA_INVALID_REQUEST);
    assert_error(change_one(&client, BROKER, "", "num.partitions", 0, "4"), KAFKA_INVALID_REQUEST);
    assert_error(change_one(&client, BROKER, "2", "log.retention.ms", 0, "4"),
                 KAFKA_INVALID_REQUEST);
    assert_error(change_one(&client, BROKER, "one", "log.retention.ms", 0, "4"),
                 KAFKA_INVALID_REQUEST);
    assert_error(change_one(&client, BROKER, "1", "log.retention.ms", 0, "soon"),
                 KAFKA_INVALID_REQUEST);
    client_close(&client);
}

static void settings_that_change_nothing_here_are_taken_as_kafka_takes_them(void **state)
{
    static const char *const NAMES[] = { "remote.log.reader.threads", "group.consumer.max.size",
                                         "ssl.protocol", "sasl.kerberos.min.time.before.relogin" };
    struct client client;
    client_open(&client, *state);
    for (size_t i = 0; i < countof(NAMES); i++) {
        assert_error(change_one(&client, BROKER, "1", NAMES[i], 0, "7"), KAFKA_NONE);
    }
    assert_error(change_one(&client, BROKER, "1", "ssl.engine.factory.class", 0, "Own"),
                 KAFKA_INVALID_REQUEST);
    assert_error(change_one(&client, BROKER, "1", "max.connections.per.ip.overrides", 0, "a:1"),
                 KAFKA_INVALID_REQUEST);
    bool is_noted = false;
    for (unsigned i = 0; i < 30000 && !is_noted; i++, usleep(1000)) {
        char *said = daemon_output(*state);
        is_noted = strstr(said, "it changes nothing here name=ssl.protocol") != NULL;
        free(said);
    }
    assert_true(is_noted);
    /* What it is already. */
    assert_error(change_one(&client, BROKER, "1", "chronik.admin.listener", 0, ""), KAFKA_NONE);
    client_close(&client);
}

static void the_limit_on_connections_changes_at_run_time(void **state)
{
    struct client client, other;
    client_open(&client, *state);
    assert_error(change_one(&client, BROKER, "1", "max.connections.per.ip", 0, "1"), KAFKA_NONE);
    client_open(&other, *state);
    assert_true(client_is_shut(&other));
    assert_error(change_one(&client, BROKER, "1", "max.connections.per.ip", 1, NULL), KAFKA_NONE);
    client_close(&client);
}

static void nobody_can_make_a_broker_open_files_or_addresses(void **state)
{
    static const char *const NAMES[] = {
        "ssl.keystore.location",
        "ssl.truststore.location",
        "listener.name.plaintext.ssl.keystore.location",
        "sasl.jaas.config",
        "sasl.oauthbearer.jwks.endpoint.url",
        "authorizer.class.name",
        "config.providers",
        "log.dirs",
    };
    struct client client;
    client_open(&client, *state);
    for (size_t i = 0; i < countof(NAMES); i++) {
        assert_int_not_equal(change_one(&client, BROKER, "", NAMES[i], 0, "/etc/hostname"), 0);
        assert_int_not_equal(change_one(&client, BROKER, "1", NAMES[i], 0, "/etc/hostname"), 0);
    }
    /* In the broker's own file that would be the entry of another one. */
    assert_error(change_one(&client, BROKER, "", "log.retention.ms", 0, "${file:/etc/hosts:a}"),
                 KAFKA_INVALID_REQUEST);
    client_close(&client);
}

/* What a client sends comes back in messages only in part, and lists do not grow for ever: no reply
 * could carry them. */
static void long_values_are_refused_and_their_messages_are_short(void **state)
{
    enum { LONG = 32767, HALF = 20000 };
    struct client client;
    char *value = mem_alloc(LONG + 1);
    client_open(&client, *state);
    make_topic(&client, "lengthy", 1, NULL);
    memset(value, 'x', LONG);
    value[LONG] = '\0';
    assert_error(change_one(&client, TOPIC, "lengthy", "retention.ms", 0, value),
                 KAFKA_INVALID_CONFIG);
    assert_error(change_one(&client, TOPIC, "lengthy", value, 0, "1"), KAFKA_INVALID_CONFIG);
    assert_error(change_one(&client, TOPIC, value, "retention.ms", 0, "1"),
                 KAFKA_INVALID_TOPIC_EXCEPTION);
    assert_error(change_one(&client, BROKER, value, "retention.ms", 0, "1"), KAFKA_INVALID_REQUEST);
    assert_error(change_one(&client, LOGGER, "1", value, 0, value), KAFKA_INVALID_CONFIG);
    for (int part = 0; part < 2; part++) {
        size_t len = 0;
        for (int i = 0; len < HALF; i++) {
            len += (size_t)snprintf(value + len, LONG - len, "%s%d:%d", i > 0 ? "," : "", i, part);
        }
        assert_error(change_one(&client, TOPIC, "lengthy", "leader.replication.throttled.replicas",
                                2, value),
                     part == 0 ? KAFKA_NONE : KAFKA_INVALID_CONFIG);
    }
    for (int16_t v = 1; v <= 4; v++) {
        assert_error(describe(&client, v, TOPIC, "lengthy", NULL)->error, KAFKA_NONE);
    }
    free(value);
    client_close(&client);
}

/* ---- loggers ----------------------------------------------------------------------------------*/

static void levels_of_messages_change_at_run_time_and_go_back(void **state)
{
    struct client client;
    client_open(&client, *state);
    assert_true(describe(&client, 4, LOGGER, "1", NULL)->n_configs >= 8);
    assert_setting(&client, LOGGER, "1", "server", "INFO", 6);
    assert_error(change_one(&client, LOGGER, "1", "server", 0, "DEBUG"), KAFKA_NONE);
    assert_setting(&client, LOGGER, "1", "server", "DEBUG", 6);
    assert_setting(&client, LOGGER, "1", "raft", "INFO", 6);
    assert_error(change_one(&client, LOGGER, "1", "server", 0, "FATAL"), KAFKA_NONE);
    assert_setting(&client, LOGGER, "1", "server", "ERROR", 6);
    assert_error(change_one(&client, LOGGER, "1", "server", 1, NULL), KAFKA_NONE);
    assert_setting(&client, LOGGER, "1", "server", "INFO", 6);
    assert_error(change_one(&client, LOGGER, "1", "kafka.server", 0, "INFO"), KAFKA_INVALID_CONFIG);
    assert_error(change_one(&client, LOGGER, "1", "server", 0, "LOUD"), KAFKA_INVALID_CONFIG);
    assert_error(change_one(&client, LOGGER, "1", "server", 2, "INFO"), KAFKA_INVALID_REQUEST);
    assert_error(change_one(&client, LOGGER, "2", "server", 0, "INFO"), KAFKA_INVALID_REQUEST);
    assert_error(change(&client, LOGGER, "1", true, &(struct op){ "server", 0, "DEBUG" }, 1),
                 KAFKA_NONE);
    assert_setting(&client, LOGGER, "1", "server", "INFO", 6);
    client_close(&client);
}

static void the_last_messages_are_told_to_who_asks(void **state)
{
    struct client client;
    client_open(&client, *state);
    make_topic(&client, "logged", 1, NULL);
    const struct describe_configs_response_result *log =
        describe(&client, 4, LOGGER, "1", DIAG_LINES_NAME);
    assert_error(log->error, KAFKA_NONE);
    assert_true(log->n_configs > 0);
    struct text last = log->configs[log->n_configs - 1].value;
    assert_non_null(memmem(last.data, last.len, "topic=logged", 12));
    assert_error(describe(&client, 4, LOGGER, "2", DIAG_LINES_NAME)->error, KAFKA_INVALID_REQUEST);
    client_close(&client);
}

/* ---- effects ----------------------------------------------------------------------------------*/

static void a_changed_topic_setting_takes_effect_at_once(void **state)
{
    struct client client;
    client_open(&client, *state);
    make_topic(&client, "effective", 1, NULL);
    struct bytes batch = make_batch(&client, "a value of some length", 100, 1000);
    assert_error(produce(&client, 9, "effective", 0, -1, batch)->error, KAFKA_NONE);
    assert_error(change_one(&client, TOPIC, "effective", "max.message.bytes", 0, "200"),
                 KAFKA_NONE);
    batch = make_batch(&client, "a value of some length", 100, 1000);
    assert_error(produce(&client, 9, "effective", 0, -1, batch)->error, KAFKA_MESSAGE_TOO_LARGE);
    client_close(&client);
}

/* "topic-7"; bytes live until client_forget(). */
static struct text many_name(struct client *client, int32_t i)
{
    return arena_printf(&client->arena, "topic-%d", (int)i);
}

/* Unlike elapsed time, CPU time does not depend on the machine's other load. */
static int64_t daemon_cpu_ms(const struct daemon *daemon)
{
    clockid_t clock_id;
    struct timespec used;
    assert_int_equal(clock_getcpuclockid(daemon->pid, &clock_id), 0);
    assert_int_equal(clock_gettime(clock_id, &used), 0);
    return (int64_t)used.tv_sec * 1000 + used.tv_nsec / 1000000;
}

/* As tools do that mirror settings, or slow down replicas that move. Nobody else is served while
 * the change is applied. */
static void many_topics_change_in_one_request(void **state)
{
    enum { TOPICS = 1500, CPU_MAX_MS = 10000 };
    struct create_topics_request_topic *topics = mem_zalloc_array(TOPICS, sizeof *topics);
    struct incremental_alter_configs_request_resource *resources =
        mem_zalloc_array(TOPICS, sizeof *resources);
    struct incremental_alter_configs_request_config config = { .name = text_of("retention.ms"),
                                                               .value = text_of("600000") };
    struct create_topics_request create = create_topics_request_default;
    struct incremental_alter_configs_request in = { .resources = resources, .n_resources = TOPICS };
    struct daemon daemon;
    struct client client;
    (void)state;
    daemon_init(&daemon);
    daemon_start(&daemon, NULL);
    client_open(&client, &daemon);
    for (int32_t i = 0; i < TOPICS; i++) {
        topics[i] = create_topics_request_topic_default;
        topics[i].name = resources[i].resource_name = many_name(&client, i);
        topics[i].num_partitions = topics[i].replication_factor = 1;
        resources[i].resource_type = TOPIC;
        resources[i].configs = &config;
        resources[i].n_configs = 1;
    }
    create.topics = topics;
    create.n_topics = TOPICS;
    assert_int_equal(CALL(&client, create_topics, 4, &create)->n_topics, TOPICS);
    int64_t begin_ms = daemon_cpu_ms(&daemon);
    struct incremental_alter_configs_response *out =
        CALL(&client, incremental_alter_configs, 1, &in);
    int64_t used_ms = daemon_cpu_ms(&daemon) - begin_ms;
    print_message("the change took %d ms of CPU time\n", (int)used_ms);
    assert_true(used_ms < CPU_MAX_MS);
    assert_error(out->responses[TOPICS - 1].error, KAFKA_NONE);
    assert_setting(&client, TOPIC, "topic-0", "retention.ms", "600000", 1);
    client_close(&client);
    daemon_stop(&daemon);
    daemon_release(&daemon);
    free(resources);
    free(topics);
}

static void settings_survive_a_restart(void **state)
{
    struct daemon daemon;
    struct client client;
    (void)state;
    daemon_init(&daemon);
    daemon_start(&daemon, NULL);
    client_open(&client, &daemon);
    make_topic(&client, "kept", 1, (const char *[]){ "retention.ms=1000", NULL });
    assert_error(change_one(&client, TOPIC, "kept", "segment.bytes", 0, "4194304"), KAFKA_NONE);
    assert_error(change_one(&client, BROKER, "", "log.retention.ms", 0, "9000"), KAFKA_NONE);
    client_close(&client);
    daemon_kill(&daemon);
    daemon_start(&daemon, NULL);
    client_open(&client, &daemon);
    assert_setting(&client, TOPIC, "kept", "retention.ms", "1000", 1);
    assert_setting(&client, TOPIC, "kept", "segment.bytes", "4194304", 1);
    assert_setting(&client, BROKER, "1", "log.retention.ms", "9000", 3);
    client_close(&client);
    daemon_stop(&daemon);
    daemon_release(&daemon);
}

/* ---- the cluster's own certificates -----------------------------------------------------------*/

/* Asks until there are `n` of them: the controller makes them in a moment. The first one. */
static struct buf wait_for_authorities(struct client *client, unsigned n)
{
    struct buf first = { 0 }, other = { 0 };
    unsigned found = 0;
    while (found != n) {
        struct text rest = setting(client, BROKER, "", "chronik.authority")->value;
        found = pem_next(&rest, "CERTIFICATE", &first);
        while (found > 0 && pem_next(&rest, "CERTIFICATE", &other)) {
            found++;
        }
        client_forget(client);
    }
    buf_release(&other);
    return first;
}

static bool same_bytes(const struct buf *a, const struct buf *b)
{
    return a->len == b->len && memcmp(a->data, b->data, a->len) == 0;
}

static void an_authority_is_replaced_in_two_steps(void **state)
{
    static const char RENEWAL[] = "chronik.authority.renewal";
    struct client client;
    client_open(&client, *state);
    struct buf first = wait_for_authorities(&client, 1);
    assert_error(change_one(&client, BROKER, "", "chronik.authority", 0, "x"),
                 KAFKA_INVALID_REQUEST);
    assert_error(change_one(&client, BROKER, "", RENEWAL, 0, "new"), KAFKA_NONE);
    struct buf still = wait_for_authorities(&client, 2);
    assert_error(change_one(&client, BROKER, "", RENEWAL, 0, "switch"), KAFKA_NONE);
    struct buf next = wait_for_authorities(&client, 1);
    assert_true(same_bytes(&still, &first) && !same_bytes(&next, &first));
    assert_error(change_one(&client, BROKER, "", RENEWAL, 1, NULL), KAFKA_NONE);
    buf_release(&first);
    buf_release(&still);
    buf_release(&next);
    client_close(&client);
}

static void a_group_has_bounded_settings_before_it_exists(void **state)
{
    static const char SESSION[] = "consumer.session.timeout.ms";
    static const char MAX[] = "group.consumer.max.session.timeout.ms";
    struct list_config_resources_request list = { .resource_types = (int8_t[]){ GROUP },
                                                  .n_resource_types = 1 };
    struct client client;
    client_open(&client, *state);
    assert_setting(&client, GROUP, "g", SESSION, "45000", 5);
    assert_setting(&client, GROUP, "g", "consumer.heartbeat.interval.ms", "1000", 5);
    assert_error(change_one(&client, GROUP, "g", SESSION, 0, "44999"), KAFKA_INVALID_CONFIG);
    assert_error(change_one(&client, GROUP, "g", SESSION, 0, "60001"), KAFKA_INVALID_CONFIG);
    assert_error(change_one(&client, GROUP, "g", "retention.ms", 0, "1"), KAFKA_INVALID_CONFIG);
    assert_error(change_one(&client, GROUP, "", SESSION, 0, "50000"), KAFKA_INVALID_REQUEST);
    assert_error(change_one(&client, GROUP, "g", SESSION, 0, "50000"), KAFKA_NONE);
    assert_setting(&client, GROUP, "g", SESSION, "50000", 8);
    struct list_config_resources_response *out = CALL(&client, list_config_resources, 1, &list);
    assert_int_equal(out->n_config_resources, 1);
    assert_text(out->config_resources[0].resource_name, "g");

    /* A bound that moves later clamps the value. */
    assert_error(change_one(&client, BROKER, "", MAX, 0, "48000"), KAFKA_NONE);
    assert_setting(&client, GROUP, "g", SESSION, "48000", 8);
    assert_error(change_one(&client, BROKER, "", MAX, 1, NULL), KAFKA_NONE);

    /* A session has to outlast the heartbeat interval. */
    assert_error(
        change_one(&client, BROKER, "", "group.consumer.max.heartbeat.interval.ms", 0, "99000"),
        KAFKA_NONE);
    assert_error(change_one(&client, GROUP, "g", "consumer.heartbeat.interval.ms", 0, "50000"),
                 KAFKA_INVALID_CONFIG);
    assert_error(
        change_one(&client, BROKER, "", "group.consumer.max.heartbeat.interval.ms", 1, NULL),
        KAFKA_NONE);

    assert_error(replace(&client, GROUP, "g", NULL, NULL), KAFKA_NONE);
    assert_setting(&client, GROUP, "g", SESSION, "45000", 5);
    assert_int_equal(CALL(&client, list_config_resources, 1, &list)->n_config_resources, 0);
    client_close(&client);
}

static bool is_listed(struct client *client, int8_t type, const char *resource, const char *name)
{
    const struct describe_configs_response_result *all = describe(client, 4, type, resource, NULL);
    bool found = false;
    for (int32_t i = 0; i < all->n_configs; i++) {
        found |= text_is(all->configs[i].name, name);
    }
    return found;
}

static void descriptions_have_what_kafkas_tools_expect(void **state)
{
    enum { CLIENT_METRICS = 16 };
    const char *rate = "leader.replication.throttled.rate";
    struct client client;
    client_open(&client, *state);
    assert_text(setting(&client, BROKER, "1", "broker.id")->value, "1");
    assert_false(is_listed(&client, GROUP, "g", "streams.num.warmup.replicas"));
    assert_error(change_one(&client, BROKER, "1", rate, 0, "5"), KAFKA_NONE);
    assert_true(is_listed(&client, BROKER, "1", rate));
    assert_error(change_one(&client, BROKER, "1", rate, 1, NULL), KAFKA_NONE);
    assert_false(is_listed(&client, BROKER, "1", rate));
    assert_error(change_one(&client, CLIENT_METRICS, "m", "metrics", 0, "org"), KAFKA_NONE);
    assert_int_equal(setting(&client, CLIENT_METRICS, "m", "metrics")->n_synonyms, 1);
    assert_error(change_one(&client, CLIENT_METRICS, "m", "metrics", 1, NULL), KAFKA_NONE);
    client_close(&client);
}

static void changes_that_kafka_refuses_are_invalid_requests(void **state)
{
    const struct op levels[] = { { "unknown", 0, "INFO" }, { "raft", 2, "INFO" } };
    struct client client;
    client_open(&client, *state);
    assert_error(change_one(&client, BROKER, "1", "security.inter.broker.protocol", 0, "SSL"),
                 KAFKA_INVALID_REQUEST);
    assert_error(change_one(&client, BROKER, "1", "cordoned.log.dirs", 0, "/unknown"),
                 KAFKA_INVALID_REQUEST);
    assert_error(change_one(&client, LOGGER, "1", "root", 1, NULL), KAFKA_INVALID_REQUEST);
    assert_error(change(&client, LOGGER, "1", false, levels, 2), KAFKA_INVALID_REQUEST);
    client_close(&client);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(changes_that_kafka_refuses_are_invalid_requests),
        cmocka_unit_test(descriptions_have_what_kafkas_tools_expect),
        cmocka_unit_test(an_authority_is_replaced_in_two_steps),
        cmocka_unit_test(a_topic_shows_every_setting_with_value_source_and_documentation),
        cmocka_unit_test(named_settings_are_told_alone_and_unknown_ones_left_out),
        cmocka_unit_test(unknown_resources_have_errors_of_their_own),
        cmocka_unit_test(a_broker_shows_what_tools_look_for),
        cmocka_unit_test(what_does_not_fit_into_one_answer_is_refused),
        cmocka_unit_test(a_new_topic_takes_the_last_value_of_a_setting_that_comes_twice),
        cmocka_unit_test(single_settings_are_set_and_deleted),
        cmocka_unit_test(words_are_added_to_lists_and_taken_away),
        cmocka_unit_test(a_resource_changes_wholly_or_not_at_all),
        cmocka_unit_test(a_group_has_bounded_settings_before_it_exists),
        cmocka_unit_test(mixed_batches_are_answered_for_each_resource_in_order),
        cmocka_unit_test(replacing_drops_what_is_not_named),
        cmocka_unit_test(the_strongest_layer_wins_and_synonyms_tell_the_others),
        cmocka_unit_test(what_a_broker_reads_at_start_cannot_be_changed_at_run_time),
        cmocka_unit_test(settings_that_change_nothing_here_are_taken_as_kafka_takes_them),
        cmocka_unit_test(the_limit_on_connections_changes_at_run_time),
        cmocka_unit_test(nobody_can_make_a_broker_open_files_or_addresses),
        cmocka_unit_test(long_values_are_refused_and_their_messages_are_short),
        cmocka_unit_test(levels_of_messages_change_at_run_time_and_go_back),
        cmocka_unit_test(the_last_messages_are_told_to_who_asks),
        cmocka_unit_test(a_changed_topic_setting_takes_effect_at_once),
        cmocka_unit_test(many_topics_change_in_one_request),
        cmocka_unit_test(settings_survive_a_restart),
    };
    return cmocka_run_group_tests(tests, start_daemon, stop_daemon);
}
