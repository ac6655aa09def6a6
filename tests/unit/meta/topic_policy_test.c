/* The topic policy, in each decision of the controller that creates or changes a topic. */
#include "decide_case.h"

#include <chronik/meta/topic_policy.h>

/* The helpers return "ok", the message of a POLICY_VIOLATION, or the name of another error. */
static const char *outcome(int16_t error, struct text message)
{
    if (error == KAFKA_POLICY_VIOLATION) {
        return message.data;
    }
    return error == KAFKA_NONE ? "ok" : kafka_error_name((enum kafka_error)error);
}

#define assert_ok(result)             assert_string_equal(result, "ok")
#define assert_invalid(result)        assert_string_equal(result, "INVALID_CONFIG")
#define assert_violates(result, rule) assert_non_null(strstr(result, TOPIC_POLICY_PREFIX rule))

/* "NAME=VALUE" sets, and "NAME" deletes. */
static const char *change(struct decide_case *t, enum image_resource type, const char *name,
                          const char *setting, bool replace)
{
    struct text value = text_of(setting), key = text_cut(&value, '=');
    struct meta_change_configs_request_change item = {
        .name = key, .value = value, .op = value.data != NULL ? CONFIG_SET : CONFIG_DELETE
    };
    struct meta_change_configs_request_resource resource = {
        .type = (int8_t)type, .name = text_of(name), .changes = &item, .n_changes = 1
    };
    struct meta_change_configs_request request = {
        .validate_only = true, .replace = replace, .resources = &resource, .n_resources = 1
    };
    decide_and_apply(t, META_CHANGE_CONFIGS, &request);
    const struct meta_change_configs_response *validated = t->response;
    request.validate_only = false;
    decide_and_apply(t, META_CHANGE_CONFIGS, &request);
    const struct meta_change_configs_response *r = t->response;
    assert_int_equal(r->resources->error, validated->resources->error);
    assert_true(r->resources->error == KAFKA_NONE || t->d.n == 0);
    return outcome(r->resources->error, r->resources->message);
}

#define set_rule(t, rule)     change(t, IMAGE_BROKER, "", TOPIC_POLICY_PREFIX rule, false)
#define configure(t, setting) change(t, IMAGE_TOPIC, "t", setting, false)

static const char *create(struct decide_case *t, const char *name, int32_t partitions,
                          int16_t replication, const char *setting)
{
    struct text value = text_of(setting), key = text_cut(&value, '=');
    struct meta_create_topics_request_config config = { key, value };
    struct meta_create_topics_request_topic topic = { .name = text_of(name),
                                                      .partitions = partitions,
                                                      .replication = replication,
                                                      .configs = &config,
                                                      .n_configs = setting != NULL };
    struct meta_create_topics_request request = { .validate_only = true,
                                                  .topics = &topic,
                                                  .n_topics = 1 };
    decide_and_apply(t, META_CREATE_TOPICS, &request);
    const struct meta_create_topics_response *validated = t->response;
    request.validate_only = false;
    decide_and_apply(t, META_CREATE_TOPICS, &request);
    const struct meta_create_topics_response *r = t->response;
    assert_int_equal(r->topics->error, validated->topics->error);
    assert_int_equal(image_topic(t->image, topic.name) != NULL, r->topics->error == KAFKA_NONE);
    return outcome(r->topics->error, r->topics->message);
}

static const char *grow(struct decide_case *t, int32_t count, bool validate_only)
{
    struct meta_create_partitions_request_topic topic = { .name = text_of("t"), .count = count };
    const struct meta_create_partitions_request request = { .validate_only = validate_only,
                                                            .topics = &topic,
                                                            .n_topics = 1 };
    decide_and_apply(t, META_CREATE_PARTITIONS, &request);
    const struct meta_create_partitions_response *r = t->response;
    return outcome(r->topics->error, r->topics->message);
}

/* To the first `n` brokers; -1 cancels. */
static const char *reassign(struct decide_case *t, int32_t n)
{
    int32_t replicas[] = { 1, 2, 3, 4, 5 };
    struct meta_reassign_request_partition partition = { .replicas = replicas, .n_replicas = n };
    struct meta_reassign_request_topic topic = { .name = text_of("t"),
                                                 .partitions = &partition,
                                                 .n_partitions = 1 };
    const struct meta_reassign_request request = { .topics = &topic,
                                                   .n_topics = 1,
                                                   .allow_factor_change = true };
    decide_and_apply(t, META_REASSIGN, &request);
    const struct meta_reassign_response *r = t->response;
    return outcome(r->topics->partitions->error, r->topics->partitions->message);
}

static void set_level(struct decide_case *t, int16_t level)
{
    struct command_set_features_feature f = { text_of(LEVEL_FEATURE), level };
    const struct command_set_features c = { .features = &f, .n_features = 1 };
    assert_int_equal(apply_one(t->image, COMMAND_SET_FEATURES, &c).error, KAFKA_NONE);
}

static void new_topics_obey_every_rule(void **state)
{
    (void)state;
    struct decide_case t;
    begin(&t, 5, NULL);
    set_level(&t, LEVEL_OF_TEAMS);
    assert_ok(set_rule(&t, "name.pattern=[a-z]"));
    assert_ok(set_rule(&t, "exempt.pattern=x-.*"));
    assert_ok(set_rule(&t, "min.partitions=2"));
    assert_ok(set_rule(&t, "max.partitions=3"));
    assert_ok(set_rule(&t, "min.replication.factor=2"));
    assert_ok(set_rule(&t, "max.replication.factor=3"));
    assert_ok(set_rule(&t, "min.retention.bytes=100"));
    assert_violates(create(&t, "ab", 2, 2, NULL), "name.pattern");
    assert_violates(create(&t, "ab", 1, 2, NULL), "min.partitions");
    assert_violates(create(&t, "a", -1, 2, NULL), "max.partitions");
    assert_violates(create(&t, "a", 2, 1, NULL), "min.replication.factor");
    assert_violates(create(&t, "a", 2, 4, NULL), "max.replication.factor");
    assert_violates(create(&t, "a", 2, 2, "retention.bytes=99"), "min.retention.bytes");
    assert_ok(create(&t, "a", 2, 2, NULL));
    assert_ok(set_rule(&t, "max.retention.bytes=100"));
    assert_violates(create(&t, "b", 3, 3, NULL), "max.retention.bytes");
    assert_violates(create(&t, "b", 3, 3, "retention.bytes=-7"), "max.retention.bytes");
    assert_ok(create(&t, "b", 3, 3, "retention.bytes=100"));
    assert_ok(create(&t, "t", 3, 3, "cleanup.policy=compact"));
    assert_violates(configure(&t, "cleanup.policy=compact,delete"), "max.retention.bytes");
    assert_violates(create(&t, "c", 3, 3, "cleanup.policy="), "max.retention.bytes");
    assert_ok(create(&t, "x-1", 9, 1, NULL));
    assert_ok(create(&t, "__consumer_offsets", 9, 1, NULL));
    assert_ok(create(&t, "_schemas", 1, 1, NULL));
    end(&t);
}

static void existing_topics_may_only_approach_the_policy(void **state)
{
    (void)state;
    struct decide_case t;
    begin(&t, 5, NULL);
    set_level(&t, LEVEL_OF_TEAMS);
    assert_ok(create(&t, "t", 1, 2, "retention.ms=90"));
    assert_ok(set_rule(&t, "name.pattern=other"));
    assert_ok(set_rule(&t, "min.retention.ms=10"));
    assert_ok(set_rule(&t, "max.retention.ms=30"));
    assert_ok(configure(&t, "segment.ms=100000"));
    assert_violates(configure(&t, "retention.ms=91"), "max.retention.ms");
    assert_violates(configure(&t, "retention.ms=-1"), "max.retention.ms");
    assert_violates(configure(&t, "cleanup.policy="), "max.retention.ms");
    assert_violates(configure(&t, "retention.ms=9"), "min.retention.ms");
    assert_violates(configure(&t, "retention.ms"), "max.retention.ms");
    assert_violates(change(&t, IMAGE_TOPIC, "t", "segment.ms=100000", true), "max.retention.ms");
    assert_ok(change(&t, IMAGE_TOPIC, "t", "retention.ms=60", true));
    assert_violates(change(&t, IMAGE_BROKER, "", "log.retention.ms=9", false), "min.retention.ms");
    assert_violates(change(&t, IMAGE_BROKER, "2", "log.retention.ms=9", false), "min.retention.ms");
    assert_ok(change(&t, IMAGE_BROKER, "", "log.retention.ms=10", false));
    assert_ok(configure(&t, "retention.ms"));

    assert_ok(set_rule(&t, "min.partitions=3"));
    assert_ok(set_rule(&t, "max.partitions=4"));
    assert_violates(grow(&t, 5, true), "max.partitions");
    assert_violates(grow(&t, 5, false), "max.partitions");
    assert_ok(grow(&t, 2, false));

    assert_ok(set_rule(&t, "min.replication.factor=4"));
    assert_ok(set_rule(&t, "max.replication.factor=4"));
    assert_violates(reassign(&t, 1), "min.replication.factor");
    assert_violates(reassign(&t, 5), "max.replication.factor");
    assert_ok(reassign(&t, 3));
    assert_ok(reassign(&t, -1));
    assert_ok(reassign(&t, 2));

    assert_ok(set_rule(&t, "exempt.pattern=t"));
    assert_ok(grow(&t, 5, false));
    assert_ok(configure(&t, "retention.ms=-1"));
    end(&t);
}

static void a_dynamic_policy_needs_its_level_and_must_be_valid(void **state)
{
    (void)state;
    struct decide_case t;
    struct image_configs file = { 0 };
    begin(&t, 3, NULL);
    config_set_put(&file, text_of(TOPIC_POLICY_PREFIX "max.partitions"), text_of("2"));
    t.c.file = &file;
    set_level(&t, LEVEL_OF_TEAMS - 1);
    assert_invalid(set_rule(&t, "min.partitions=1"));
    assert_violates(create(&t, "a", 3, 1, NULL), "max.partitions");
    set_level(&t, LEVEL_OF_TEAMS);
    assert_violates(create(&t, "b", 3, 1, NULL), "max.partitions");
    assert_invalid(set_rule(&t, "min.partitions=3"));
    assert_invalid(set_rule(&t, "name.pattern=("));
    assert_invalid(set_rule(&t, "exempt.pattern=*"));
    assert_invalid(change(&t, IMAGE_BROKER, "1", TOPIC_POLICY_PREFIX "max.partitions=9", false));
    assert_ok(set_rule(&t, "max.partitions=-1"));
    assert_ok(create(&t, "b", 3, 1, NULL));
    assert_ok(set_rule(&t, "min.partitions=3"));
    assert_invalid(set_rule(&t, "max.partitions")); /* the file's maximum would apply again */
    end(&t);
    config_set_release(&file);
}

static void an_older_node_may_create_a_dead_letter_queue(void **state)
{
    (void)state;
    struct decide_case t;
    struct image_configs file = { 0 };
    struct meta_create_topics_request_config enable = {
        text_of("errors.deadletterqueue.group.enable"), text_of("true")
    };
    struct meta_create_topics_request_topic topic = { .name = text_of("dlq.a"),
                                                      .partitions = -1,
                                                      .replication = -1,
                                                      .configs = &enable,
                                                      .n_configs = 1 };
    struct meta_create_topics_request request = { .topics = &topic,
                                                  .n_topics = 1,
                                                  .user = text_of("ANONYMOUS") };
    begin(&t, 3, NULL);
    config_set_put(&file, text_of(TOPIC_POLICY_PREFIX "name.pattern"), text_of("shop"));
    t.c.file = &file;
    set_level(&t, LEVEL_OF_TEAMS - 1);
    decide_and_apply(&t, META_CREATE_TOPICS, &request);
    const struct meta_create_topics_response *to_client = t.response;
    assert_int_equal(to_client->topics->error, KAFKA_POLICY_VIOLATION);
    request.user = TEXT_NULL;
    decide_and_apply(&t, META_CREATE_TOPICS, &request);
    assert_non_null(image_topic(t.image, topic.name));
    end(&t);
    config_set_release(&file);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(new_topics_obey_every_rule),
        cmocka_unit_test(existing_topics_may_only_approach_the_policy),
        cmocka_unit_test(a_dynamic_policy_needs_its_level_and_must_be_valid),
        cmocka_unit_test(an_older_node_may_create_a_dead_letter_queue),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
