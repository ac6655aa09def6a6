/* Metadata that is as large as it may be: what makes it larger is refused, the rest goes on. */
#include "decide_case.h"

struct sized {
    struct decide_case t;
    struct text name;
};

static enum kafka_error create_topic(struct sized *s)
{
    struct meta_create_topics_request_topic topic = { .name = s->name,
                                                      .partitions = 1,
                                                      .replication = 1 };
    const struct meta_create_topics_request request = { .topics = &topic, .n_topics = 1 };
    decide_and_apply(&s->t, META_CREATE_TOPICS, &request);
    return (enum kafka_error)((struct meta_create_topics_response *)s->t.response)->topics->error;
}

static enum kafka_error delete_topic(struct sized *s)
{
    struct meta_delete_topics_request_topic topic = { .name = s->name };
    const struct meta_delete_topics_request request = { .topics = &topic, .n_topics = 1 };
    decide_and_apply(&s->t, META_DELETE_TOPICS, &request);
    return (enum kafka_error)((struct meta_delete_topics_response *)s->t.response)->topics->error;
}

static enum kafka_error change_config(struct sized *s, int8_t op)
{
    struct meta_change_configs_request_change change = { .name = text_of("metrics"),
                                                         .op = op,
                                                         .value = text_of(op == 0 ? "*" : NULL) };
    struct meta_change_configs_request_resource r = {
        .type = IMAGE_CLIENT_METRICS, .name = s->name, .changes = &change, .n_changes = 1
    };
    const struct meta_change_configs_request request = { .resources = &r, .n_resources = 1 };
    decide_and_apply(&s->t, META_CHANGE_CONFIGS, &request);
    return (enum kafka_error)((struct meta_change_configs_response *)s->t.response)
        ->resources->error;
}

static enum kafka_error set_config(struct sized *s)
{
    return change_config(s, 0);
}

static enum kafka_error delete_config(struct sized *s)
{
    return change_config(s, 1);
}

static enum kafka_error change_quota(struct sized *s, double rate)
{
    struct meta_change_quotas_request_value value = { QUOTA_PRODUCED, rate };
    struct meta_change_quotas_request_change change = {
        .parts = 1 << QUOTA_USER, .user = s->name, .values = &value, .n_values = 1
    };
    const struct meta_change_quotas_request request = { .changes = &change, .n_changes = 1 };
    decide_and_apply(&s->t, META_CHANGE_QUOTAS, &request);
    return (enum kafka_error)((struct meta_change_quotas_response *)s->t.response)->results->error;
}

static enum kafka_error set_quota(struct sized *s)
{
    return change_quota(s, 1000);
}

static enum kafka_error delete_quota(struct sized *s)
{
    return change_quota(s, 0);
}

static enum kafka_error change_token(struct sized *s, bool is_removed)
{
    struct meta_change_tokens_request_token token = { .id = s->name,
                                                      .owner = s->name,
                                                      .requester = s->name,
                                                      .is_new = !is_removed,
                                                      .is_removed = is_removed };
    const struct meta_change_tokens_request request = { &token, 1 };
    decide_and_apply(&s->t, META_CHANGE_TOKENS, &request);
    return (enum kafka_error)((struct meta_change_tokens_response *)s->t.response)->tokens->error;
}

static enum kafka_error add_token(struct sized *s)
{
    return change_token(s, false);
}

static enum kafka_error remove_token(struct sized *s)
{
    return change_token(s, true);
}

static enum kafka_error add_rule(struct sized *s)
{
    struct meta_add_rules_request_rule rule = { .type = ACL_TOPIC,
                                                .pattern = ACL_LITERAL,
                                                .name = s->name,
                                                .principal = text_of("User:a"),
                                                .host = text_of("*"),
                                                .operation = ACL_READ,
                                                .permission = ACL_ALLOW };
    const struct meta_add_rules_request request = { &rule, 1 };
    decide_and_apply(&s->t, META_ADD_RULES, &request);
    return (enum kafka_error)((struct meta_add_rules_response *)s->t.response)->results->error;
}

static enum kafka_error change_user(struct sized *s, int32_t rounds)
{
    static const uint8_t KEY[32];
    struct meta_change_users_request_change change = { .user = s->name,
                                                       .mechanism = SASL_SCRAM_256,
                                                       .rounds = rounds,
                                                       .salt = bytes_of(KEY, 8),
                                                       .stored_key = bytes_of(KEY, sizeof KEY),
                                                       .server_key = bytes_of(KEY, sizeof KEY) };
    const struct meta_change_users_request request = { .decoy_key = bytes_of(KEY, sizeof KEY),
                                                       .changes = &change,
                                                       .n_changes = 1 };
    decide_and_apply(&s->t, META_CHANGE_USERS, &request);
    return (enum kafka_error)((struct meta_change_users_response *)s->t.response)->changes->error;
}

static enum kafka_error add_user(struct sized *s)
{
    return change_user(s, 4096);
}

static enum kafka_error remove_user(struct sized *s)
{
    return change_user(s, 0);
}

static void what_makes_it_larger_is_refused_and_the_rest_goes_on(void **state)
{
    static const struct {
        enum kafka_error (*add)(struct sized *s);
        enum kafka_error (*remove)(struct sized *s);
    } KINDS[] = {
        { create_topic, delete_topic },
        { set_config, delete_config },
        { set_quota, delete_quota },
        { add_token, remove_token },
        { add_rule, NULL },
        { add_user, remove_user },
    };
    struct sized s;
    struct command_set_features_feature level = { text_of(LEVEL_FEATURE), LEVEL_MAX };
    const struct command_set_features features = { .features = &level, .n_features = 1 };
    (void)state;
    begin(&s.t, 1, NULL);
    assert_int_equal(apply_one(s.t.image, COMMAND_SET_FEATURES, &features).error, KAFKA_NONE);
    for (size_t i = 0; i < countof(KINDS); i++) {
        s.name = text_of("first");
        s.t.c.snapshot_and_log_bytes = CONTROLLER_IMAGE_MAX - 1;
        assert_int_equal(KINDS[i].add(&s), KAFKA_NONE);
        s.t.c.snapshot_and_log_bytes = CONTROLLER_IMAGE_MAX;
        s.name = text_of("second");
        assert_int_equal(KINDS[i].add(&s), KAFKA_POLICY_VIOLATION);
        s.name = text_of("first");
        if (KINDS[i].remove != NULL) {
            assert_int_equal(KINDS[i].remove(&s), KAFKA_NONE);
        }
    }
    end(&s.t);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_makes_it_larger_is_refused_and_the_rest_goes_on),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
