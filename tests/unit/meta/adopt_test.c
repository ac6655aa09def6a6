/* Directories that bring topics: what the controller makes of them. */
#include "../../support/test.h"

#include "meta/image/internal.h"
#include "decide_case.h"

#include <chronik/base/node_plan.h>
#include <chronik/meta/adoption.h>

/* A controller at the level of this release, and what each node reports. */
struct adopt_case {
    struct decide_case base;
    struct meta_report_directory_request requests[3];
    struct controller_report reports[3];
    struct image *kafka;
    struct meta_report_directory_request_kafka metadata;
    struct buf encoded;
};

static int set_up_nodes(void **state, unsigned n)
{
    struct adopt_case *t = mem_zalloc(sizeof *t);
    begin(&t->base, n, NULL);
    struct command_set_features_feature level = { text_of(LEVEL_FEATURE), LEVEL_MAX };
    const struct command_set_features features = { .features = &level, .n_features = 1 };
    apply_one(t->base.image, COMMAND_SET_FEATURES, &features);
    for (int32_t i = 0; i < (int32_t)n; i++) {
        t->requests[i] =
            (struct meta_report_directory_request){ .epoch =
                                                        image_broker(t->base.image, i + 1)->epoch,
                                                    .directory = { { (uint8_t)(i + 1), 100 } },
                                                    .highest_producer_id = -1 };
        t->reports[i] = (struct controller_report){ i + 1, &t->requests[i] };
    }
    t->base.c.adoption.reports = t->reports;
    t->base.c.adoption.n_reports = n;
    t->kafka = image_new();
    *state = t;
    return 0;
}

static int set_up(void **state)
{
    return set_up_nodes(state, 3);
}

static int set_up_one(void **state)
{
    return set_up_nodes(state, 1);
}

static int tear_down(void **state)
{
    struct adopt_case *t = *state;
    image_free(t->kafka);
    buf_release(&t->encoded);
    t->base.c.adoption.reports = NULL; /* they are the test's */
    end(&t->base);
    free(t);
    return 0;
}

/* Gives the metadata that was made in `kafka` to the report of a node. */
static void attach_kafka(struct adopt_case *t, int32_t node)
{
    image_encode(t->kafka, &t->encoded);
    t->metadata.image = buf_bytes(&t->encoded);
    t->requests[node - 1].kafka = &t->metadata;
}

static enum decide_result decide_report(struct adopt_case *t, int32_t node)
{
    return decide_as(&t->base, node, META_REPORT_DIRECTORY, &t->requests[node - 1]);
}

static void settle_report(struct adopt_case *t, int32_t node)
{
    assert_int_equal(decide_report(t, node), DECIDE_DONE);
    assert_int_equal(apply_decision(t->base.image, &t->base.d).n_refused, 0);
    t->base.sequence += (int64_t)t->base.d.n_items;
}

static const struct image_topic *topic(const struct adopt_case *t, const char *name)
{
    return image_topic(t->base.image, text_of(name));
}

static const char *setting(const struct adopt_case *t, const char *of, const char *name)
{
    return image_config(image_topic_configs(topic(t, of)), text_of(name)).data;
}

/* A topic of Kafka's with one partition; lists are ids from 1 to 9. */
static struct image_topic *put_known(struct adopt_case *t, uint8_t id, const char *name,
                                     const char *replicas, const char *isr)
{
    int32_t ids[2][9];
    const char *lists[2] = { replicas, isr };
    for (int l = 0; l < 2; l++) {
        for (size_t i = 0; i < strlen(lists[l]); i++) {
            ids[l][i] = lists[l][i] - '0';
        }
    }
    struct image_topic *known = image_add_topic(t->kafka, &(struct uuid){ { id } }, text_of(name));
    struct image_partition *p = image_add_partitions(t->kafka, known, 1);
    const struct id_list none = { NULL, 0 };
    image_set_lists(p, (struct id_list){ ids[0], (int32_t)strlen(replicas) },
                    (struct id_list){ ids[1], (int32_t)strlen(isr) }, none, none, none);
    p->leader_epoch = 8;
    return known;
}

static struct meta_report_directory_request_topic
reported(uint8_t id, const char *name, struct meta_report_directory_request_log *log)
{
    return (struct meta_report_directory_request_topic){
        .id = { { id } }, .name = text_of(name), .logs = log, .n_logs = 1
    };
}

static void report_topics(struct adopt_case *t, int32_t node,
                          struct meta_report_directory_request_topic *topics, int32_t n)
{
    t->requests[node - 1].topics = topics;
    t->requests[node - 1].n_topics = n;
}

/* ---- ids of producers -------------------------------------------------------------------------*/

static void ids_that_a_log_remembers_or_may_see_soon_are_not_given_out_again(void **state)
{
    static const int64_t HIGHEST[] = { 41, 7, 5000000, (INT64_C(1) << 62) + 5 };
    static const int64_t ABOVE[] = { 41, 41, 5000000, (INT64_C(1) << 62) + 5 };
    struct adopt_case *t = *state;
    for (size_t i = 0; i < countof(HIGHEST); i++) {
        t->requests[0].highest_producer_id = HIGHEST[i];
        settle_report(t, 1);
        assert_true(image_next_producer_id(t->base.image) == ABOVE[i] + 1 + PRODUCER_IDS_UNUSED);
        image_broker_entry(t->base.image, 1)->broker.directories[0].known = false;
    }
}

static void ids_that_kafka_gave_out_are_not_given_out_again(void **state)
{
    struct adopt_case *t = *state;
    t->kafka->next_producer_id = 7000;
    attach_kafka(t, 1);
    settle_report(t, 1);
    assert_int_equal(image_next_producer_id(t->base.image), 7000);
}

/* A release that knows no more takes what can be said in its words. */
static void at_level_0_ids_are_passed_over_as_well(void **state)
{
    struct adopt_case *t = *state;
    image_put_feature(t->base.image, text_of(LEVEL_FEATURE), 0);
    t->requests[0].highest_producer_id = 123456;
    settle_report(t, 1);
    assert_int_equal(image_next_producer_id(t->base.image), 123457 + PRODUCER_IDS_UNUSED);
}

/* ---- settings ---------------------------------------------------------------------------------*/

static void topics_have_the_settings_that_kafka_knew(void **state)
{
    struct adopt_case *t = *state;
    struct meta_report_directory_request_log log = { 0, 3, 100 };
    struct meta_report_directory_request_topic topics[] = { reported(1, "table", &log),
                                                            reported(2, "odd", &log),
                                                            reported(3, "unknown", &log) };
    struct image_configs *table = &put_known(t, 1, "table", "1", "1")->configs;
    config_set_put(table, text_of("cleanup.policy"), text_of(" compact "));
    config_set_put(table, text_of("of.a.later.kafka"), text_of("x"));
    struct image_configs *odd = &put_known(t, 2, "odd", "1", "1")->configs;
    config_set_put(odd, text_of("retention.ms"), text_of("a while"));
    config_set_put(image_own_configs(t->kafka, IMAGE_BROKER, text_of("")),
                   text_of("log.retention.ms"), text_of("1234"));
    attach_kafka(t, 1);
    report_topics(t, 1, topics, 3);
    settle_report(t, 1);

    assert_false(topic(t, "table")->adopted);
    assert_int_equal(topic(t, "table")->configs.n, 1);
    assert_string_equal(setting(t, "table", "cleanup.policy"), "compact");
    assert_string_equal(setting(t, "odd", "retention.ms"), "-1"); /* not to be understood */
    assert_true(topic(t, "unknown")->adopted);
    assert_string_equal(setting(t, "unknown", "retention.ms"), "-1");
    const struct image_configs *all = image_configs(t->base.image, IMAGE_BROKER, text_of(""));
    assert_string_equal(image_config(all, text_of("log.retention.ms")).data, "1234");
}

/* Topics that inherit a setting which cannot be taken over keep everything, too. */
static void settings_of_brokers_do_not_reach_the_topics_that_are_there(void **state)
{
    struct adopt_case *t = *state;
    struct meta_report_directory_request_log log = { 0, 3, 100 };
    struct meta_report_directory_request_topic topics[] = { reported(1, "brought", &log) };
    apply_topic(t->base.image, "here", 9, 1, (int32_t[]){ 1 }, 1);
    put_known(t, 1, "brought", "1", "1");
    config_set_put(image_own_configs(t->kafka, IMAGE_BROKER, text_of("")),
                   text_of("log.retention.ms"), text_of("1234"));
    attach_kafka(t, 1);
    report_topics(t, 1, topics, 1);
    settle_report(t, 1);
    assert_null(image_configs(t->base.image, IMAGE_BROKER, text_of("")));
    assert_string_equal(setting(t, "brought", "retention.ms"), "-1");
}

static void settings_of_groups_are_taken_over(void **state)
{
    struct adopt_case *t = *state;
    struct meta_report_directory_request_log log = { 0, 3, 100 };
    struct meta_report_directory_request_topic topics[] = { reported(1, "brought", &log) };
    struct image_configs *had = image_own_configs(t->kafka, IMAGE_GROUP, text_of("billing"));
    config_set_put(had, text_of("consumer.session.timeout.ms"), text_of("50000"));
    config_set_put(had, text_of("of.a.later.kafka"), text_of("x"));
    put_known(t, 1, "brought", "1", "1");
    attach_kafka(t, 1);
    report_topics(t, 1, topics, 1);
    settle_report(t, 1);
    const struct image_configs *has = image_configs(t->base.image, IMAGE_GROUP, text_of("billing"));
    assert_string_equal(image_config(has, text_of("consumer.session.timeout.ms")).data, "50000");
    assert_int_equal(has->n, 1);
}

/* ---- users and access rules -------------------------------------------------------------------*/

static void put_kafka_user(struct adopt_case *t, const char *name)
{
    struct scram_credential credential = { .mechanism = SASL_SCRAM_256,
                                           .salt_len = 8,
                                           .rounds = 4096 };
    memset(credential.server_key, name[0], 32);
    image_put_credential(t->kafka, text_of(name), &credential);
}

/* Its own image says at which level it was written. */
static void attach_kafka_with_users(struct adopt_case *t, int32_t node)
{
    const struct acl_rule rule = { .type = ACL_TOPIC,
                                   .pattern = ACL_LITERAL,
                                   .operation = ACL_READ,
                                   .permission = ACL_ALLOW,
                                   .name = text_of("orders"),
                                   .principal = text_of("User:app"),
                                   .host = text_of("*") };
    put_kafka_user(t, "app");
    put_kafka_user(t, "bank");
    acl_add(t->kafka->acl, &rule);
    image_put_feature(t->kafka, text_of(LEVEL_FEATURE), LEVEL_MAX);
    attach_kafka(t, node);
}

static void users_and_access_rules_come_along(void **state)
{
    struct adopt_case *t = *state;
    attach_kafka_with_users(t, 1);
    settle_report(t, 1);
    assert_int_equal(image_credential_count(t->base.image), 2);
    const struct scram_credential *bank =
        image_credential(t->base.image, text_of("bank"), SASL_SCRAM_256);
    assert_non_null(bank);
    assert_int_equal(bank->server_key[0], 'b');
    assert_int_equal(image_decoy_key(t->base.image).len, 32);
    assert_int_equal(acl_count(image_acl(t->base.image)), 1);
}

static void a_cluster_that_has_users_imports_none(void **state)
{
    struct adopt_case *t = *state;
    struct scram_credential own = { .mechanism = SASL_SCRAM_512, .salt_len = 8, .rounds = 4096 };
    image_put_credential(t->base.image, text_of("own"), &own);
    attach_kafka_with_users(t, 1);
    settle_report(t, 1);
    assert_int_equal(image_credential_count(t->base.image), 1);
}

/* ---- the rest of the settings -----------------------------------------------------------------*/

static void quotas_come_into_a_cluster_without_any(void **state)
{
    struct adopt_case *t = *state;
    const struct quota_entity app = { .parts = 1 << QUOTA_USER, .user = text_of("app") };
    image_put_feature(t->base.image, text_of(LEVEL_FEATURE), LEVEL_OF_KEYS);
    image_put_feature(t->kafka, text_of(LEVEL_FEATURE), LEVEL_OF_KEYS);
    quotas_set(t->kafka->quotas, &app, QUOTA_PRODUCED, 1e6);
    quotas_set(t->kafka->quotas, &app, QUOTA_TIME, 50);
    attach_kafka(t, 1);
    report_topics(t, 1, NULL, 0);
    settle_report(t, 1);
    assert_true(quotas_equal(image_quotas(t->base.image), t->kafka->quotas));
}

static void internal_topics_are_compacted_in_any_case(void **state)
{
    struct adopt_case *t = *state;
    struct meta_report_directory_request_log log = { 0, 3, 100 };
    struct meta_report_directory_request_topic topics[] = {
        reported(1, "__consumer_offsets", &log), reported(2, "__transaction_state", &log)
    };
    config_set_put(&put_known(t, 2, "__transaction_state", "1", "1")->configs,
                   text_of("retention.ms"), text_of("a while"));
    attach_kafka(t, 1);
    report_topics(t, 1, topics, 2);
    settle_report(t, 1);
    assert_string_equal(setting(t, "__transaction_state", "cleanup.policy"), "compact");
    assert_true(topic(t, "__consumer_offsets")->internal);
    assert_string_equal(setting(t, "__consumer_offsets", "cleanup.policy"), "compact");
}

static void change(struct adopt_case *t, bool replace, const char *name, const char *value)
{
    struct meta_change_configs_request_change op = { .name = text_of(name),
                                                     .op = value ? CONFIG_SET : CONFIG_DELETE,
                                                     .value = text_of(value) };
    struct meta_change_configs_request_resource of = {
        .type = IMAGE_TOPIC, .name = text_of("old"), .changes = &op, .n_changes = 1
    };
    const struct meta_change_configs_request request = { .replace = replace,
                                                         .resources = &of,
                                                         .n_resources = 1 };
    decide_and_apply(&t->base, META_CHANGE_CONFIGS, &request);
    const struct meta_change_configs_response *r = t->base.response;
    assert_int_equal(r->resources[0].error, KAFKA_NONE);
}

static void one_setting_ends_nothing_but_itself(void **state)
{
    for (int replace = 0; replace < 2; replace++) {
        void *fresh;
        set_up_one(&fresh);
        struct adopt_case *t = fresh;
        struct meta_report_directory_request_log log = { 0, 3, 100 };
        struct meta_report_directory_request_topic old = reported(1, "old", &log);
        report_topics(t, 1, &old, 1);
        settle_report(t, 1);
        change(t, replace, "max.message.bytes", "2000000");
        assert_string_equal(setting(t, "old", "max.message.bytes"), "2000000");
        assert_string_equal(setting(t, "old", "retention.ms"), "-1");
        assert_string_equal(setting(t, "old", "retention.bytes"), "-1");
        tear_down(&fresh);
    }
    (void)state;
}

static void a_retention_that_is_unset_is_the_default(void **state)
{
    struct adopt_case *t = *state;
    struct meta_report_directory_request_log log = { 0, 3, 100 };
    struct meta_report_directory_request_topic old = reported(1, "old", &log);
    report_topics(t, 1, &old, 1);
    settle_report(t, 1);
    change(t, false, "retention.ms", NULL);
    assert_null(setting(t, "old", "retention.ms"));
    assert_string_equal(setting(t, "old", "retention.bytes"), "-1");
}

/* ---- replicas ---------------------------------------------------------------------------------*/

static void an_in_sync_replica_leads_even_if_another_has_more(void **state)
{
    struct adopt_case *t = *state;
    struct meta_report_directory_request_log logs[] = { { 0, 3, 100 }, { 0, 3, 90 }, { 0, 4, 5 } };
    struct meta_report_directory_request_topic topics[3];
    put_known(t, 1, "t", "312", "12");
    for (int32_t i = 0; i < 3; i++) {
        topics[i] = reported(1, "t", &logs[i]);
        report_topics(t, i + 1, &topics[i], 1);
    }
    attach_kafka(t, 2);
    settle_report(t, 3);
    const struct image_partition *p = &topic(t, "t")->partitions[0];
    assert_ids(p->replicas, p->n_replicas, "3 1 2");
    assert_isr(p, "1");
    assert_true(p->leader_epoch >= 9); /* above Kafka's, and above all that a log has */
    settle_report(t, 1);
    settle_report(t, 2);
}

/* Clients have heard of epochs without records, and take no metadata that is older. */
static void leader_epochs_of_adopted_topics_are_above_all_that_clients_know(void **state)
{
    struct adopt_case *t = *state;
    struct meta_report_directory_request_log log = { 0, 3, 100 };
    struct meta_report_directory_request_topic old = reported(1, "t", &log);
    report_topics(t, 1, &old, 1);
    settle_report(t, 1);
    assert_true(topic(t, "t")->partitions[0].leader_epoch > 3 + 100);
}

static void without_a_replica_that_was_in_sync_there_is_no_leader(void **state)
{
    struct adopt_case *t = *state;
    struct meta_report_directory_request_log log = { 0, 3, 100 };
    struct meta_report_directory_request_topic old = reported(1, "t", &log);
    put_known(t, 1, "t", "12", "2");
    attach_kafka(t, 1);
    struct meta_report_directory_request_topic other = reported(2, "other", &log);
    report_topics(t, 2, &other, 1); /* node 2 has its disk, but not this log */
    report_topics(t, 1, &old, 1);
    assert_int_equal(decide_report(t, 1), DECIDE_LATER);
    kafka_brokers_give_up(&t->base.c.adoption.kafka);
    settle_report(t, 1);
    const struct image_partition *p = &topic(t, "t")->partitions[0];
    assert_ids(p->replicas, p->n_replicas, "1 2");
    assert_int_equal(p->n_isr, 0);
    assert_int_equal(p->leader, -1);
}

static void a_replica_outside_the_isr_needs_no_log(void **state)
{
    struct adopt_case *t = *state;
    struct meta_report_directory_request_log log = { 0, 3, 100 };
    struct meta_report_directory_request_topic topics[] = { reported(1, "t", &log),
                                                            reported(2, "other", &log) };
    put_known(t, 1, "t", "21", "1");
    attach_kafka(t, 1);
    report_topics(t, 1, &topics[0], 1);
    report_topics(t, 2, &topics[1], 1);
    settle_report(t, 1);
    assert_isr(&topic(t, "t")->partitions[0], "1");
}

static void adopted_topics_get_no_additional_replicas(void **state)
{
    struct adopt_case *t = *state;
    struct meta_report_directory_request_log log = { 0, 3, 100 };
    struct meta_report_directory_request_topic old = reported(1, "t", &log);
    report_topics(t, 2, &old, 1);
    settle_report(t, 1);
    const struct image_partition *p = &topic(t, "t")->partitions[0];
    assert_ids(p->replicas, p->n_replicas, "2");
    assert_isr(p, "2");
}

static void a_replica_on_a_broker_with_several_directories_is_unassigned(void **state)
{
    struct adopt_case *t = *state;
    struct meta_report_directory_request_log log = { 0, 3, 100 };
    struct meta_report_directory_request_topic old = reported(1, "t", &log);
    struct uuid directories[] = { t->requests[1].directory, { { 2, 101 } } };
    const struct command_register_broker second = { .id = 2,
                                                    .incarnation = { { 2, 2 } },
                                                    .raft_directory = { { 2 } },
                                                    .directories = directories,
                                                    .n_directories = 2 };
    assert_int_equal(apply_one(t->base.image, COMMAND_REGISTER_BROKER, &second).error, KAFKA_NONE);
    report_topics(t, 1, &old, 1);
    report_topics(t, 2, &old, 1);
    settle_report(t, 1);
    const struct image_partition *p = &topic(t, "t")->partitions[0];
    assert_ids(p->replicas, p->n_replicas, "1 2");
    assert_true(uuid_equal(&p->directories[0], &t->requests[0].directory));
    assert_true(uuid_is_zero(&p->directories[1]));
}

static void of_two_topics_with_one_name_the_one_that_kafka_knew_counts(void **state)
{
    struct adopt_case *t = *state;
    struct meta_report_directory_request_log log = { 0, 3, 100 };
    struct meta_report_directory_request_topic deleted = reported(1, "t", &log);
    struct meta_report_directory_request_topic made_again = reported(2, "t", &log);
    put_known(t, 2, "t", "2", "2");
    attach_kafka(t, 2);
    report_topics(t, 1, &deleted, 1);
    report_topics(t, 2, &made_again, 1);
    settle_report(t, 1);
    const struct meta_report_directory_response *r = t->base.response;
    assert_int_equal(r->n_topics, 1);
    assert_int_equal(r->topics[0].error, KAFKA_TOPIC_ALREADY_EXISTS);
    assert_int_equal(topic(t, "t")->id.bytes[0], 2);
}

static void a_name_goes_to_the_node_that_has_seen_the_newest_metadata(void **state)
{
    struct adopt_case *t = *state;
    struct meta_report_directory_request_log long_log = { 0, 3, 100 }, short_log = { 0, 0, 1 };
    struct meta_report_directory_request_topic deleted = reported(1, "t", &long_log);
    struct meta_report_directory_request_topic made_again = reported(2, "t", &short_log);
    report_topics(t, 1, &deleted, 1);
    report_topics(t, 3, &made_again, 1);
    t->requests[0].metadata_index = 20;
    t->requests[2].metadata_index = 30;
    controller_find_node(&t->base.c, 3)->votes = false;
    t->base.c.n_voters = t->base.c.adoption.n_reports = 2;
    assert_int_equal(decide_report(t, 1), DECIDE_LATER);
    t->base.c.adoption.n_reports = 3;
    settle_report(t, 1);
    assert_int_equal(topic(t, "t")->id.bytes[0], 2);
}

static void giving_up_the_isr_does_not_elect_an_outdated_replica(void **state)
{
    struct adopt_case *t = *state;
    struct meta_report_directory_request_log log = { 0, 3, 100 };
    struct meta_report_directory_request_topic topics[] = { reported(1, "outdated", &log),
                                                            reported(2, "safe", &log) };
    struct node_plan *plan = node_plan_new(1);
    put_known(t, 1, "outdated", "71", "7");
    put_known(t, 2, "safe", "71", "71");
    attach_kafka(t, 1);
    report_topics(t, 1, topics, 2);
    assert_int_equal(decide_report(t, 1), DECIDE_LATER);
    kafka_brokers_plan(&t->base.c, text_of("data"), plan);
    assert_int_equal(plan->problems[0].n_losses, 1);
    assert_true(text_is(plan->problems[0].losses[0].topic, "outdated"));
    assert_true(text_is(plan->problems[0].losses[0].replicas, "1"));
    node_plan_free(plan);
    kafka_brokers_give_up(&t->base.c.adoption.kafka);
    settle_report(t, 1);
    assert_int_equal(topic(t, "outdated")->partitions[0].n_isr, 0);
    assert_isr(&topic(t, "safe")->partitions[0], "1");
}

/* ---- waiting for reports ----------------------------------------------------------------------*/

/* The third node was never there. */
static void forget_the_third(struct adopt_case *t)
{
    layout_release(&BROKER_LAYOUT, &t->base.image->brokers[2]->broker);
    free(t->base.image->brokers[2]);
    t->base.image->n_brokers = 2;
    t->base.c.adoption.n_reports = 2;
}

static void a_new_cluster_begins_with_its_majority(void **state)
{
    struct adopt_case *t = *state;
    forget_the_third(t);
    t->base.c.adoption.n_reports = 1;
    assert_int_equal(decide_report(t, 1), DECIDE_LATER); /* the second one is there, too */
    t->base.c.adoption.n_reports = 2;
    settle_report(t, 1);
    settle_report(t, 2);
}

static void topics_are_settled_only_when_all_nodes_have_reported(void **state)
{
    struct adopt_case *t = *state;
    struct meta_report_directory_request_log log = { 0, 3, 100 };
    struct meta_report_directory_request_topic old = reported(1, "t", &log);
    forget_the_third(t);
    report_topics(t, 2, &old, 1);
    assert_int_equal(decide_report(t, 1), DECIDE_LATER);
    assert_int_equal(decide_report(t, 2), DECIDE_LATER);
}

/* The controller that has formed the cluster remembers that the third node asked to register. */
static void a_removed_voter_is_not_awaited(void **state)
{
    struct adopt_case *t = *state;
    struct controller *c = &t->base.c;
    const struct command_remove_broker removal = { .id = 3, .epoch = t->requests[2].epoch };
    c->formation.registrants = mem_zalloc(sizeof *c->formation.registrants);
    c->formation.registrants->node = 3;
    c->formation.n_registrants = 1;
    c->adoption.n_reports = 2;
    assert_int_equal(decide_report(t, 1), DECIDE_LATER);
    apply_one(t->base.image, COMMAND_REMOVE_BROKER, &removal);
    assert_true(image_is_removed(t->base.image, 3));
    settle_report(t, 1);
}

static void the_first_adoption_waits_for_an_observer_that_is_down(void **state)
{
    struct adopt_case *t = *state;
    struct meta_report_directory_request_topic found = { .id = { { 1 } }, .name = text_of("a") };
    struct controller_node *third = controller_find_node(&t->base.c, 3);
    report_topics(t, 1, &found, 1);
    third->votes = false;
    third->gone = true;
    t->base.c.n_voters = 2;
    t->base.c.adoption.n_reports = 2;
    assert_int_equal(decide_report(t, 1), DECIDE_LATER);
    t->base.c.adoption.n_reports = 3;
    settle_report(t, 1);
    assert_non_null(topic(t, "a"));
}

static void topics_have_replicas_on_nodes_that_are_still_to_come(void **state)
{
    struct adopt_case *t = *state;
    struct meta_create_topics_request_topic asked = { .name = text_of("new"),
                                                      .partitions = 1,
                                                      .replication = -1 };
    const struct meta_create_topics_request request = { .topics = &asked, .n_topics = 1 };
    forget_the_third(t);
    decide_and_apply(&t->base, META_CREATE_TOPICS, &request);
    const struct image_partition *p = &topic(t, "new")->partitions[0];
    assert_int_equal(p->n_replicas, 3);
    assert_int_equal(p->replicas[2], 3);
    assert_int_equal(p->n_isr, 2);
}

/* ---- after a recovery of the metadata ---------------------------------------------------------*/

/* Node 1 is the only voter, and the others come one by one: only this one has reported. */
static void report_alone(struct adopt_case *t, int32_t node)
{
    struct controller *c = &t->base.c;
    for (size_t i = 0; i < c->n_nodes; i++) {
        c->nodes[i].votes = c->nodes[i].id == 1;
    }
    c->n_voters = 1;
    c->adoption.reports = &t->reports[node - 1];
    c->adoption.n_reports = 1;
    settle_report(t, node);
}

/* The first may lack what the second has. */
static void each_replica_that_is_brought_may_lead(void **state)
{
    struct adopt_case *t = *state;
    struct meta_report_directory_request_log old = { 0, 3, 100 }, newest = { 0, 4, 120 };
    struct meta_report_directory_request_topic first = reported(1, "t", &old);
    struct meta_report_directory_request_topic second = reported(1, "t", &newest);
    report_alone(t, 1);
    report_topics(t, 2, &first, 1);
    report_alone(t, 2);
    const struct image_partition *p = partition_of(t->base.image, "t", 0);
    assert_int_equal(p->leader, -1);
    assert_int_equal(p->recovery, IMAGE_UNDECIDED);
    assert_elr(p, "2");
    report_topics(t, 3, &second, 1);
    report_alone(t, 3);
    p = partition_of(t->base.image, "t", 0);
    assert_ids(p->replicas, p->n_replicas, "2 3");
    assert_elr(p, "2 3");
    assert_int_equal(t->base.c.elections.state, ELECTIONS_DUE); /* all have reported */
}

static void partitions_that_were_added_meanwhile_are_adopted(void **state)
{
    struct adopt_case *t = *state;
    struct meta_report_directory_request_log log = { 2, 3, 100 };
    struct meta_report_directory_request_topic topic = reported(1, "t", &log);
    apply_topic(t->base.image, "t", 1, 1, (int32_t[]){ 1 }, 1);
    report_alone(t, 1);
    report_topics(t, 2, &topic, 1);
    report_alone(t, 2);
    assert_int_equal(image_topic(t->base.image, text_of("t"))->n_partitions, 3);
    assert_int_equal(partition_of(t->base.image, "t", 0)->leader, 1); /* it is decided */
    assert_elr(partition_of(t->base.image, "t", 2), "2");
}

int main(void)
{
#define ONE_NODE(test)    cmocka_unit_test_setup_teardown(test, set_up_one, tear_down)
#define THREE_NODES(test) cmocka_unit_test_setup_teardown(test, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        ONE_NODE(ids_that_a_log_remembers_or_may_see_soon_are_not_given_out_again),
        ONE_NODE(ids_that_kafka_gave_out_are_not_given_out_again),
        ONE_NODE(at_level_0_ids_are_passed_over_as_well),
        ONE_NODE(topics_have_the_settings_that_kafka_knew),
        ONE_NODE(quotas_come_into_a_cluster_without_any),
        ONE_NODE(settings_of_brokers_do_not_reach_the_topics_that_are_there),
        ONE_NODE(settings_of_groups_are_taken_over),
        ONE_NODE(users_and_access_rules_come_along),
        ONE_NODE(a_cluster_that_has_users_imports_none),
        ONE_NODE(internal_topics_are_compacted_in_any_case),
        ONE_NODE(one_setting_ends_nothing_but_itself),
        ONE_NODE(a_retention_that_is_unset_is_the_default),
        THREE_NODES(an_in_sync_replica_leads_even_if_another_has_more),
        THREE_NODES(without_a_replica_that_was_in_sync_there_is_no_leader),
        ONE_NODE(leader_epochs_of_adopted_topics_are_above_all_that_clients_know),
        THREE_NODES(adopted_topics_get_no_additional_replicas),
        THREE_NODES(a_replica_on_a_broker_with_several_directories_is_unassigned),
        THREE_NODES(a_replica_outside_the_isr_needs_no_log),
        THREE_NODES(of_two_topics_with_one_name_the_one_that_kafka_knew_counts),
        THREE_NODES(a_name_goes_to_the_node_that_has_seen_the_newest_metadata),
        ONE_NODE(giving_up_the_isr_does_not_elect_an_outdated_replica),
        THREE_NODES(a_new_cluster_begins_with_its_majority),
        THREE_NODES(topics_are_settled_only_when_all_nodes_have_reported),
        THREE_NODES(a_removed_voter_is_not_awaited),
        THREE_NODES(the_first_adoption_waits_for_an_observer_that_is_down),
        THREE_NODES(topics_have_replicas_on_nodes_that_are_still_to_come),
        THREE_NODES(each_replica_that_is_brought_may_lead),
        THREE_NODES(partitions_that_were_added_meanwhile_are_adopted),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
