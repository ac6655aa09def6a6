/* What the controller decides, request by request. */
#include "decide_case.h"

#include "meta/image/internal.h"
#include <time.h>

/* ---- settings ---------------------------------------------------------------------------------*/

static enum kafka_error set(struct decide_case *t, int8_t type, const char *resource,
                            const char *name, int8_t op, const char *value)
{
    struct meta_change_configs_request_change change = { .name = text_of(name),
                                                         .op = op,
                                                         .value = text_of(value) };
    struct meta_change_configs_request_resource r = {
        .type = type, .name = text_of(resource), .changes = &change, .n_changes = 1
    };
    const struct meta_change_configs_request request = { .resources = &r, .n_resources = 1 };
    decide_and_apply(t, META_CHANGE_CONFIGS, &request);
    return (enum kafka_error)((struct meta_change_configs_response *)t->response)
        ->resources[0]
        .error;
}

static struct text topic_config(const struct decide_case *t, const char *name)
{
    return image_config(image_configs(t->image, IMAGE_TOPIC, text_of("t")), text_of(name));
}

static void delays_of_share_groups_need_their_level(void **state)
{
    (void)state;
    struct decide_case t;
    begin(&t, 1, NULL);
    for (int16_t level = LEVEL_OF_TEAMS - 1; level <= LEVEL_OF_TEAMS; level++) {
        struct command_set_features_feature feature = { text_of(LEVEL_FEATURE), level };
        const struct command_set_features raise = { .features = &feature, .n_features = 1 };
        assert_int_equal(apply_one(t.image, COMMAND_SET_FEATURES, &raise).error, KAFKA_NONE);
        assert_int_equal(
            set(&t, IMAGE_GROUP, "g", "chronik.share.retry.backoff.ms", CONFIG_SET, "5"),
            level < LEVEL_OF_TEAMS ? KAFKA_INVALID_CONFIG : KAFKA_NONE);
    }
    assert_int_equal(
        set(&t, IMAGE_GROUP, "g", "chronik.share.delivery.delay.ms", CONFIG_SET, "2147483648"),
        KAFKA_INVALID_CONFIG);
    end(&t);
}

static void settings_are_worked_out_on_what_is_set(void **state)
{
    (void)state;
    struct decide_case t;
    begin(&t, 1, NULL);
    apply_topic(t.image, "t", 1, 1, (int32_t[]){ 1 }, 1);
    assert_int_equal(set(&t, IMAGE_TOPIC, "t", "cleanup.policy", CONFIG_SET, "delete"), KAFKA_NONE);
    assert_int_equal(set(&t, IMAGE_TOPIC, "t", "cleanup.policy", CONFIG_APPEND, "compact"),
                     KAFKA_NONE);
    struct text policy = topic_config(&t, "cleanup.policy");
    assert_true(config_list_has(policy, "compact") && config_list_has(policy, "delete"));
    assert_int_equal(set(&t, IMAGE_TOPIC, "t", "cleanup.policy", CONFIG_SUBTRACT, "delete"),
                     KAFKA_NONE);
    assert_true(text_is(topic_config(&t, "cleanup.policy"), "compact"));
    assert_int_equal(set(&t, IMAGE_TOPIC, "t", "cleanup.policy", CONFIG_DELETE, NULL), KAFKA_NONE);
    assert_null(topic_config(&t, "cleanup.policy").data);

    assert_int_equal(set(&t, IMAGE_TOPIC, "missing", "cleanup.policy", CONFIG_SET, "delete"),
                     KAFKA_UNKNOWN_TOPIC_OR_PARTITION);
    assert_int_equal(set(&t, IMAGE_TOPIC, "t", "no.such.setting", CONFIG_SET, "1"),
                     KAFKA_INVALID_CONFIG);
    assert_int_equal(set(&t, IMAGE_BROKER, "x", "message.max.bytes", CONFIG_SET, "1"),
                     KAFKA_INVALID_REQUEST);
    assert_int_equal(set(&t, 77, "t", "cleanup.policy", CONFIG_SET, "delete"),
                     KAFKA_INVALID_REQUEST);
    assert_int_equal(set(&t, IMAGE_BROKER, "", "min.insync.replicas", CONFIG_SET, "1"), KAFKA_NONE);
    assert_non_null(image_configs(t.image, IMAGE_BROKER, text_of("")));
    end(&t);
}

/* Partition 0 of "t" is led by broker 1 alone, and 2 is eligible: two were to acknowledge. */
static void leave_eligible(struct decide_case *t)
{
    struct command_change_partitions_change change = command_change_partitions_change_default;
    apply_topic(t->image, "t", 1, 1, (int32_t[]){ 1, 2 }, 2);
    change.topic_id.bytes[0] = 1;
    change.leader = -2;
    change.isr = (int32_t[]){ 1 };
    change.elr = (int32_t[]){ 2 };
    change.n_isr = change.n_elr = 1;
    change.n_replicas = change.n_adding = change.n_removing = change.n_directories = -1;
    const struct command_change_partitions c = { .changes = &change, .n_changes = 1 };
    assert_int_equal(apply_one(t->image, COMMAND_CHANGE_PARTITIONS, &c).error, KAFKA_NONE);
}

/* Broker 2 has what two had acknowledged; now one may acknowledge alone. */
static void eligible_replicas_are_forgotten_when_fewer_may_acknowledge(void **state)
{
    static const char *const RESOURCES[] = { "t", "" };
    (void)state;
    for (size_t i = 0; i < countof(RESOURCES); i++) {
        struct decide_case t;
        begin(&t, 3, NULL);
        leave_eligible(&t);
        assert_elr(partition_of(t.image, "t", 0), "2");
        assert_int_equal(set(&t, i == 0 ? IMAGE_TOPIC : IMAGE_BROKER, RESOURCES[i],
                             "min.insync.replicas", CONFIG_SET, "1"),
                         KAFKA_NONE);
        assert_elr(partition_of(t.image, "t", 0), "");
        end(&t);
    }
}

enum { TOPICS_MAX = 1000 };

/* The processor time that it takes to give so many topics another minimum. */
static clock_t time_for(unsigned n)
{
    static char names[TOPICS_MAX][8];
    static struct meta_change_configs_request_resource resources[TOPICS_MAX];
    struct meta_change_configs_request_change change = { .name = text_of("min.insync.replicas"),
                                                         .op = CONFIG_SET,
                                                         .value = text_of("1") };
    const struct meta_change_configs_request request = { .resources = resources,
                                                         .n_resources = (int32_t)n };
    struct command_create_partitions_partition partitions[64];
    struct decide_case t;
    int32_t one = 1;
    begin(&t, 1, NULL);
    for (unsigned i = 0; i < countof(partitions); i++) {
        partitions[i] = (struct command_create_partitions_partition){
            .leader = 1, .replicas = &one, .n_replicas = 1, .isr = &one, .n_isr = 1
        };
        partitions[i].n_directories = -1;
    }
    for (unsigned i = 0; i < n; i++) {
        snprintf(names[i], sizeof names[i], "t%u", i);
        struct command_create_partitions_made made = { .name = text_of(names[i]) };
        const struct command_create_partitions command = {
            .topic_id = { { 1, (uint8_t)(i >> 8), (uint8_t)i } },
            .made = &made,
            .partitions = partitions,
            .n_partitions = countof(partitions),
        };
        assert_int_equal(apply_one(t.image, COMMAND_CREATE_PARTITIONS, &command).error, 0);
        resources[i] = (struct meta_change_configs_request_resource){
            .type = IMAGE_TOPIC, .name = text_of(names[i]), .changes = &change, .n_changes = 1
        };
    }
    clock_t began = clock();
    decide_and_apply(&t, META_CHANGE_CONFIGS, &request);
    clock_t took = clock() - began;
    end(&t);
    return took;
}

/* It looks at the partitions of each topic, not at all of them each time. */
static void ten_times_the_topics_do_not_take_a_hundred_times_as_long(void **state)
{
    (void)state;
    clock_t few = time_for(TOPICS_MAX / 10);
    assert_true(time_for(TOPICS_MAX) < 40 * (few + 1));
}

/* ---- brokers ----------------------------------------------------------------------------------*/

static enum decide_result register_node(struct decide_case *t, int32_t node, uint8_t life,
                                        const char *cluster_id, int64_t previous)
{
    static struct uuid directory;
    directory = (struct uuid){ { (uint8_t)node, 100 } };
    const struct meta_register_broker_request request = { .incarnation = { { (uint8_t)node,
                                                                             life } },
                                                          .raft_directory = { { (uint8_t)node } },
                                                          .cluster_id = text_of(cluster_id),
                                                          .previous_epoch = previous,
                                                          .directories = &directory,
                                                          .n_directories = 1 };
    return decide_as(t, node, META_REGISTER_BROKER, &request);
}

static enum kafka_error registration_error(const struct decide_case *t)
{
    return (enum kafka_error)((struct meta_register_broker_response *)t->response)->error;
}

static void begin_unformed(struct decide_case *t, unsigned voters)
{
    begin(t, voters, NULL);
    image_free(t->image);
    t->image = image_new();
    t->c.image = t->image;
}

static void a_lone_voter_forms_its_cluster_at_once(void **state)
{
    (void)state;
    struct decide_case t;
    begin_unformed(&t, 1);
    assert_int_equal(register_node(&t, 1, 1, "", -1), DECIDE_DONE);
    apply_decision(t.image, &t.d);
    assert_int_equal(strlen(image_cluster_id(t.image)), UUID_TEXT_LEN);
    assert_int_equal(image_broker(t.image, 1)->epoch, (int64_t)image_index(t.image));
    end(&t);
}

static void a_cluster_waits_for_all_and_takes_over_the_id_that_one_brings(void **state)
{
    (void)state;
    struct decide_case t;
    begin_unformed(&t, 3);
    assert_int_equal(register_node(&t, 1, 1, "", -1), DECIDE_LATER);
    assert_int_equal(register_node(&t, 1, 1, "", -1), DECIDE_LATER); /* asked again: still one */
    assert_int_equal(register_node(&t, 2, 1, "adopted", -1), DECIDE_LATER);
    assert_int_equal(register_node(&t, 3, 1, "", -1), DECIDE_DONE);
    apply_decision(t.image, &t.d);
    assert_string_equal(image_cluster_id(t.image), "adopted");
    assert_int_equal(register_node(&t, 1, 1, "", -1), DECIDE_DONE);
    apply_decision(t.image, &t.d);
    assert_int_equal(image_broker_count(t.image), 2);
    assert_int_equal(register_node(&t, 2, 1, "another", -1), DECIDE_DONE);
    assert_int_equal(registration_error(&t), KAFKA_INCONSISTENT_CLUSTER_ID);
    end(&t);
}

static void a_majority_is_enough_after_some_patience(void **state)
{
    (void)state;
    struct decide_case t;
    begin_unformed(&t, 3);
    t.c.formation.voters_timed_out = true;
    assert_int_equal(register_node(&t, 1, 1, "", -1), DECIDE_LATER);
    assert_int_equal(register_node(&t, 2, 1, "", -1), DECIDE_DONE);
    assert_true(t.d.n > 0);
    end(&t);
}

static void two_cluster_ids_are_refused(void **state)
{
    (void)state;
    struct decide_case t;
    begin_unformed(&t, 3);
    assert_int_equal(register_node(&t, 1, 1, "one", -1), DECIDE_LATER);
    assert_int_equal(register_node(&t, 2, 1, "two", -1), DECIDE_DONE);
    assert_int_equal(registration_error(&t), KAFKA_INCONSISTENT_CLUSTER_ID);
    assert_int_equal(t.d.n, 0);
    end(&t);
}

static void a_second_incarnation_waits_until_the_first_is_fenced(void **state)
{
    (void)state;
    struct decide_case t;
    begin(&t, 3, NULL);
    assert_int_equal(register_node(&t, 2, 2, "", -1), DECIDE_LATER);
    apply_state(t.image, 2, true);
    assert_int_equal(register_node(&t, 2, 2, "", -1), DECIDE_DONE);
    assert_true(t.d.n > 0);
    /* A second copy of a registration is answered with its epoch. */
    assert_int_equal(register_node(&t, 3, 1, "", -1), DECIDE_DONE);
    assert_int_equal(t.d.n, 0);
    assert_int_equal(((struct meta_register_broker_response *)t.response)->epoch,
                     image_broker(t.image, 3)->epoch);
    end(&t);
}

/* What the controller does by itself, applied. */
static bool does_duty(struct decide_case *t)
{
    const struct command_id id = { .node = -1 };
    decision_release(&t->d);
    decision_init(&t->d, &t->arena, &id, 0);
    controller_decide_duty(&t->c, &t->d);
    if (t->d.n > 0) {
        assert_int_equal(apply_decision(t->image, &t->d).n_refused, 0);
    }
    return t->d.n > 0;
}

static void all_that_are_gone_are_fenced_in_one_entry(void **state)
{
    (void)state;
    struct decide_case t;
    begin(&t, 5, NULL);
    apply_topic(t.image, "t", 1, 8, (int32_t[]){ 1, 2, 3 }, 3);
    apply_topic(t.image, "u", 2, 8, (int32_t[]){ 2, 4, 5 }, 3);
    assert_false(does_duty(&t));
    t.c.nodes[0].silent = true; /* is not known to live, nor to be gone */
    assert_false(does_duty(&t));
    t.c.nodes[1].gone = t.c.nodes[2].gone = true;
    uint64_t index = image_index(t.image);
    assert_true(does_duty(&t));
    assert_int_equal(image_index(t.image), index + 1);
    assert_true(image_broker(t.image, 2)->fenced && image_broker(t.image, 3)->fenced);
    for (int32_t i = 0; i < 8; i++) {
        assert_isr(partition_of(t.image, "t", i), "1");
        assert_elr(partition_of(t.image, "t", i), "2 3"); /* both: they went together */
        assert_int_equal(partition_of(t.image, "u", i)->leader, 4);
        assert_isr(partition_of(t.image, "u", i), "4 5");
    }
    assert_false(does_duty(&t)); /* once */
    end(&t);
}

/* All died at once, and it cannot know yet whether the others come back. */
static void a_lone_voter_waits_for_others_before_it_fences_itself(void **state)
{
    (void)state;
    struct decide_case t;
    begin(&t, 3, NULL);
    apply_topic(t.image, "t", 1, 1, (int32_t[]){ 1, 2, 3 }, 3);
    t.c.nodes[0].incarnation = (struct uuid){ { 1, 2 } }; /* a new life */
    t.c.nodes[1].silent = t.c.nodes[2].silent = true;
    assert_false(does_duty(&t));
    t.c.nodes[1].gone = true;
    assert_false(does_duty(&t));
    t.c.nodes[2].gone = true;
    assert_true(does_duty(&t));
    assert_elr(partition_of(t.image, "t", 0), "1 2 3");
    end(&t);
}

static void raise_level(struct decide_case *t)
{
    struct command_set_features_feature level = { text_of(LEVEL_FEATURE), LEVEL_MAX };
    const struct command_set_features c = { .features = &level, .n_features = 1 };
    assert_int_equal(apply_one(t->image, COMMAND_SET_FEATURES, &c).error, KAFKA_NONE);
}

/* Does the number count for topics, on a node whose file says something else? */
static void assert_min_isr(const struct decide_case *t, int32_t expected)
{
    struct image_configs file = { 0 };
    struct topic_config config;
    config_set_put(&file, text_of("min.insync.replicas"), text_of("7"));
    const struct config_layers layers = config_layers_of(t->image, 3, &file);
    topic_config_resolve(&layers, &config);
    assert_int_equal(config.min_insync_replicas, expected);
    config_set_release(&file);
}

static void a_cluster_goes_by_one_min_insync_replicas(void **state)
{
    (void)state;
    struct decide_case t;
    struct image_configs file = { 0 };
    begin(&t, 3, NULL);
    leave_eligible(&t);
    assert_min_isr(&t, 7); /* older releases go by their files */
    config_set_put(&file, text_of("min.insync.replicas"), text_of("1"));
    t.c.file = &file;
    raise_level(&t);
    uint64_t index = image_index(t.image);
    assert_true(does_duty(&t));
    assert_min_isr(&t, 1);
    assert_elr(partition_of(t.image, "t", 0), ""); /* what 1 acknowledges from here on, 2 lacks */
    assert_int_equal(image_index(t.image), index + 1); /* both at once */
    assert_false(does_duty(&t));
    config_set_put(&file, text_of("min.insync.replicas"), text_of("3"));
    assert_true(does_duty(&t)); /* it was changed, or another node is the controller */
    assert_min_isr(&t, 3);
    assert_int_equal(set(&t, IMAGE_BROKER, "1", "min.insync.replicas", CONFIG_SET, "2"),
                     KAFKA_INVALID_CONFIG);
    set(&t, IMAGE_BROKER, "", "min.insync.replicas", CONFIG_SET, "2");
    assert_min_isr(&t, 2);
    config_set_release(&file);
    end(&t);
}

static void eligible_replicas_stay_while_the_isr_stays_too_small(void **state)
{
    (void)state;
    struct decide_case t;
    begin(&t, 3, NULL);
    raise_level(&t);
    while (does_duty(&t)) {
    }
    leave_eligible(&t);
    set(&t, IMAGE_BROKER, "", "min.insync.replicas", CONFIG_SET, "3");
    set(&t, IMAGE_TOPIC, "t", "min.insync.replicas", CONFIG_SET, "2");
    set(&t, IMAGE_BROKER, "", "min.insync.replicas", CONFIG_SET, "1"); /* "t" has its own value */
    assert_elr(partition_of(t.image, "t", 0), "2");
    set(&t, IMAGE_TOPIC, "t", "min.insync.replicas", CONFIG_DELETE, "");
    assert_elr(partition_of(t.image, "t", 0), "");
    end(&t);
}

/* From level 1 on, replicas that are being added do not count, so broker 1 acknowledges alone. */
static void the_first_level_forgets_eligible_replicas_of_a_move(void **state)
{
    (void)state;
    struct decide_case t;
    struct command_change_partitions_change change = command_change_partitions_change_default;
    begin(&t, 3, NULL);
    leave_eligible(&t);
    const struct image_partition *p = partition_of(t.image, "t", 0);
    change.topic_id.bytes[0] = 1;
    change.leader_epoch = p->leader_epoch;
    change.partition_epoch = p->epoch;
    change.leader = -2;
    change.adding = (int32_t[]){ 2 };
    change.n_adding = 1;
    change.n_isr = change.n_elr = change.n_replicas = change.n_removing = change.n_directories = -1;
    apply_one(t.image, COMMAND_CHANGE_PARTITIONS,
              &(struct command_change_partitions){ .changes = &change, .n_changes = 1 });
    apply_one(
        t.image, COMMAND_CHANGE_CONFIGS,
        &(struct command_change_configs){ .type = IMAGE_TOPIC,
                                          .name = text_of("t"),
                                          .n_changes = 1,
                                          .changes = &(struct command_change_configs_change){
                                              text_of("min.insync.replicas"), text_of("2") } });
    assert_int_equal(partition_of(t.image, "t", 0)->n_adding, 1);
    raise_level(&t);
    assert_true(does_duty(&t));
    assert_elr(partition_of(t.image, "t", 0), "");
    end(&t);
}

static void an_unclean_election_follows_when_it_is_allowed(void **state)
{
    static const char *const RESOURCES[] = { "t", "" };
    (void)state;
    for (size_t i = 0; i < countof(RESOURCES); i++) {
        struct decide_case t;
        begin(&t, 3, NULL);
        apply_topic(t.image, "t", 1, 1, (int32_t[]){ 1, 2 }, 2);
        set(&t, IMAGE_TOPIC, "t", "min.insync.replicas", CONFIG_SET, "1");
        t.c.nodes[1].gone = true;
        assert_true(does_duty(&t));
        t.c.nodes[0].gone = true;
        assert_true(does_duty(&t));
        t.c.nodes[1].gone = false;
        apply_state(t.image, 2, false);
        assert_int_equal(partition_of(t.image, "t", 0)->leader, -1); /* 2 lacks something */
        set(&t, i == 0 ? IMAGE_TOPIC : IMAGE_BROKER, RESOURCES[i], "unclean.leader.election.enable",
            CONFIG_SET, "true");
        assert_true(does_duty(&t));
        assert_int_equal(partition_of(t.image, "t", 0)->leader, 2);
        end(&t);
    }
}

static void preferred_leaders_lead_again_when_it_is_time(void **state)
{
    (void)state;
    struct decide_case t;
    begin(&t, 3, NULL);
    apply_topic(t.image, "t", 1, 3, (int32_t[]){ 1, 2 }, 2);
    for (int32_t i = 0; i < 3; i++) {
        const struct image_partition *p = partition_of(t.image, "t", i);
        struct command_change_partitions_change change = command_change_partitions_change_default;
        change.topic_id.bytes[0] = 1;
        change.partition = i;
        change.leader_epoch = p->leader_epoch;
        change.partition_epoch = p->epoch;
        change.leader = 2;
        change.n_isr = change.n_elr = change.n_replicas = change.n_adding = change.n_removing =
            change.n_directories = -1;
        const struct command_change_partitions c = { .changes = &change, .n_changes = 1 };
        assert_int_equal(apply_one(t.image, COMMAND_CHANGE_PARTITIONS, &c).error, KAFKA_NONE);
    }
    assert_false(does_duty(&t)); /* it was not asked for */
    t.c.balance.is_due = true;
    uint64_t index = image_index(t.image);
    assert_true(does_duty(&t));
    assert_int_equal(image_index(t.image), index + 1); /* one entry for all */
    for (int32_t i = 0; i < 3; i++) {
        assert_int_equal(partition_of(t.image, "t", i)->leader, 1);
    }
    assert_false(t.c.balance.is_due);
    end(&t);
}

static void where_logs_end_decides_after_a_cut(void **state)
{
    (void)state;
    struct decide_case t;
    struct meta_broker_state_request_end end_of[2] = { { { { 1 } }, 0, 3, 70, 0, 0, -1 },
                                                       { { { 1 } }, 0, 3, 80, 0, 0, -1 } };
    begin(&t, 2, NULL);
    apply_topic(t.image, "t", 1, 1, (int32_t[]){ 1, 2 }, 2);
    t.c.nodes[0].gone = t.c.nodes[1].gone = true;
    assert_true(does_duty(&t));
    for (int32_t node = 1; node <= 2; node++) {
        const struct meta_broker_state_request request = {
            .epoch = apply_register(t.image, node, 1, NULL), .ends = &end_of[node - 1], .n_ends = 1
        };
        t.c.nodes[node - 1].gone = false;
        assert_int_equal(decide_as(&t, node, META_BROKER_STATE, &request), DECIDE_DONE);
        apply_decision(t.image, &t.d);
        assert_int_equal(t.c.elections.state, ELECTIONS_DUE); /* 1 waits for 2 */
        assert_int_equal(partition_of(t.image, "t", 0)->leader, node == 1 ? -1 : 2);
    }
    assert_false(does_duty(&t));
    assert_int_equal(t.c.elections.state, ELECTIONS_IDLE);
    controller_forget(&t.c);
    end(&t);
}

static void report_end(struct decide_case *t, int32_t node, int64_t offset)
{
    struct meta_broker_state_request_end end_of = { { { 1 } }, 0, 0, offset, 0, 0, -1 };
    const struct meta_broker_state_request request = { .epoch = image_broker(t->image, node)->epoch,
                                                       .ends = &end_of,
                                                       .n_ends = 1 };
    assert_int_equal(decide_as(t, node, META_BROKER_STATE, &request), DECIDE_DONE);
    if (t->d.n > 0) {
        apply_decision(t->image, &t->d);
    }
}

/* The leader's high watermark was 10 while the follower was in sync, which proves nothing later. */
static void the_high_watermark_decides_about_a_restarted_follower(void **state)
{
    (void)state;
    static const struct {
        int64_t high_watermark; /* 0: not reported */
        const char *elr;
        int32_t successor;
    } CASES[] = { { 70, "2", 2 }, { 71, "", -1 }, { 0, "2", -1 } };
    for (size_t i = 0; i < countof(CASES); i++) {
        struct decide_case t;
        begin(&t, 2, NULL);
        apply_topic(t.image, "t", 1, 1, (int32_t[]){ 1, 2 }, 2);
        report_end(&t, 1, 10);
        t.c.nodes[1].gone = true;
        assert_true(does_duty(&t));
        t.c.nodes[1].gone = false;
        apply_register(t.image, 2, 1, NULL);
        if (CASES[i].high_watermark > 0) {
            report_end(&t, 1, CASES[i].high_watermark);
        }
        report_end(&t, 2, 70);
        assert_elr(partition_of(t.image, "t", 0), CASES[i].elr);
        t.c.nodes[0].gone = true;
        assert_true(does_duty(&t));
        t.c.elections.state = ELECTIONS_OVERDUE;
        does_duty(&t);
        assert_int_equal(partition_of(t.image, "t", 0)->leader, CASES[i].successor);
        assert_int_equal(t.c.elections.state, ELECTIONS_IDLE);
        controller_forget(&t.c);
        end(&t);
    }
}

static void an_incarnation_ends_when_another_connects(void **state)
{
    (void)state;
    struct decide_case t;
    begin(&t, 3, NULL);
    t.c.nodes[1].incarnation = image_broker(t.image, 2)->incarnation;
    assert_false(does_duty(&t));
    t.c.nodes[1].incarnation = (struct uuid){ { 2, 2 } };
    assert_int_equal(register_node(&t, 2, 2, "", -1), DECIDE_LATER);
    assert_true(does_duty(&t));
    assert_true(image_broker(t.image, 2)->fenced);
    assert_int_equal(register_node(&t, 2, 2, "", -1), DECIDE_DONE);
    end(&t);
}

static void a_wiped_voter_is_refused(void **state)
{
    (void)state;
    struct decide_case t;
    begin(&t, 3, NULL);
    const struct meta_register_broker_request request = { .incarnation = { { 2, 9 } },
                                                          .raft_directory = { { 77 } },
                                                          .cluster_id = text_of("") };
    assert_int_equal(decide_as(&t, 2, META_REGISTER_BROKER, &request), DECIDE_DONE);
    assert_int_equal(registration_error(&t), KAFKA_INVALID_REGISTRATION);
    assert_int_equal(t.d.n, 0);
    end(&t);
}

/* After a recovery of the metadata another node is the only voter, whatever the level is. */
static void a_former_voter_registers_with_its_log_directory(void **state)
{
    (void)state;
    struct decide_case t;
    struct uuid logs = { { 2, 100 } };
    const struct meta_register_broker_request request = { .incarnation = { { 2, 9 } },
                                                          .raft_directory = logs,
                                                          .cluster_id = text_of(""),
                                                          .directories = &logs,
                                                          .n_directories = 1 };
    begin(&t, 3, NULL);
    apply_state(t.image, 2, true);
    decide_as(&t, 2, META_REGISTER_BROKER, &request);
    assert_int_equal(registration_error(&t), KAFKA_INVALID_REGISTRATION);
    controller_find_node(&t.c, 2)->votes = false;
    decide_as(&t, 2, META_REGISTER_BROKER, &request);
    assert_int_equal(registration_error(&t), KAFKA_NONE);
    end(&t);
}

/* STALE_BROKER_EPOCH would make it exit, as if another process had its id. */
static void a_broker_from_before_a_recovery_is_not_registered(void **state)
{
    (void)state;
    struct decide_case t;
    begin(&t, 2, NULL);
    t.image->brokers[1]->broker.incarnation = UUID_ZERO;
    const struct meta_broker_state_request serve = { .epoch = image_broker(t.image, 2)->epoch };
    decide_as(&t, 2, META_BROKER_STATE, &serve);
    assert_int_equal(((struct meta_broker_state_response *)t.response)->error,
                     KAFKA_BROKER_ID_NOT_REGISTERED);
    end(&t);
}

static void requests_of_an_earlier_incarnation_are_refused(void **state)
{
    (void)state;
    struct decide_case t;
    begin(&t, 2, NULL);
    apply_state(t.image, 2, true);
    apply_register(t.image, 2, 2, NULL);
    const struct meta_broker_state_request serve = { .epoch = image_broker(t.image, 2)->epoch };
    decide_as(&t, 2, META_BROKER_STATE, &serve); /* life 1 */
    assert_int_equal(((struct meta_broker_state_response *)t.response)->error,
                     KAFKA_STALE_BROKER_EPOCH);
    const struct meta_allocate_producer_ids_request ids = { .epoch = serve.epoch };
    decide_as(&t, 2, META_ALLOCATE_PRODUCER_IDS, &ids);
    assert_int_equal(((struct meta_allocate_producer_ids_response *)t.response)->error,
                     KAFKA_STALE_BROKER_EPOCH);
    assert_int_equal(t.d.n, 0);
    end(&t);
}

/* ---- directories ------------------------------------------------------------------------------*/

static enum decide_result report(struct decide_case *t, int32_t node,
                                 struct meta_report_directory_request *request)
{
    request->epoch = image_broker(t->image, node)->epoch;
    request->directory = (struct uuid){ { (uint8_t)node, 100 } };
    return decide_as(t, node, META_REPORT_DIRECTORY, request);
}

static void topics_are_taken_over_from_the_best_replica_when_all_have_reported(void **state)
{
    (void)state;
    struct decide_case t;
    struct meta_report_directory_request_log of_1[] = { { 0, 3, 100 }, { 1, 5, 7 } };
    struct meta_report_directory_request_log of_2[] = { { 0, 3, 120 }, { 1, 4, 999 } };
    struct meta_report_directory_request_topic topic_1 = {
        .id = { { 50 } }, .name = text_of("old"), .logs = of_1, .n_logs = 2
    };
    struct meta_report_directory_request_topic topic_2 = topic_1;
    struct meta_report_directory_request r1 = { .topics = &topic_1, .n_topics = 1 };
    struct meta_report_directory_request r2 = { .topics = &topic_2, .n_topics = 1 };
    struct meta_report_directory_request r3 = { .n_topics = 0 };
    struct controller_report reports[3] = { { 1, &r1 }, { 2, &r2 }, { 3, &r3 } };
    begin(&t, 3, NULL);
    topic_2.logs = of_2;
    t.c.adoption.reports = reports;
    t.c.adoption.n_reports = 1;
    assert_int_equal(report(&t, 1, &r1), DECIDE_LATER);
    t.c.adoption.n_reports = 2;
    assert_int_equal(report(&t, 2, &r2), DECIDE_LATER);
    t.c.adoption.n_reports = 3;
    report(&t, 3, &r3);
    assert_int_equal(report(&t, 1, &r1), DECIDE_DONE);
    apply_decision(t.image, &t.d);
    const struct image_topic *topic = image_topic(t.image, text_of("old"));
    assert_true(topic->adopted);
    assert_int_equal(topic->n_partitions, 2);
    const struct image_partition *p = &topic->partitions[0];
    assert_ids(p->replicas, p->n_replicas, "2 1"); /* the longer log of the same epoch */
    assert_isr(p, "2");
    assert_int_equal(p->leader, 2);
    p = &topic->partitions[1];
    assert_isr(p, "1");                /* the higher epoch */
    assert_true(p->leader_epoch >= 6); /* a later one */
    const struct uuid directory = { { 1, 100 } };
    assert_true(image_directory(image_broker(t.image, 1), &directory)->known);

    t.c.adoption.n_reports = 2; /* what the others report is settled by now */
    assert_int_equal(report(&t, 3, &r3), DECIDE_LATER);
    t.c.adoption.n_reports = 3;
    assert_int_equal(report(&t, 2, &r2), DECIDE_DONE);
    apply_decision(t.image, &t.d);
    assert_int_equal(image_topic_count(t.image), 1);
    t.c.adoption.reports = NULL;
    end(&t);
}

static void a_name_that_is_taken_is_refused_to_a_directory(void **state)
{
    (void)state;
    struct decide_case t;
    struct meta_report_directory_request_topic topic = { .id = { { 50 } },
                                                         .name = text_of("taken") };
    struct meta_report_directory_request r = { .topics = &topic, .n_topics = 1 };
    struct controller_report reports[1] = { { 1, &r } };
    begin(&t, 1, NULL);
    apply_topic(t.image, "taken", 1, 1, (int32_t[]){ 1 }, 1);
    t.c.adoption.reports = reports;
    t.c.adoption.n_reports = 1;
    assert_int_equal(report(&t, 1, &r), DECIDE_DONE);
    const struct meta_report_directory_response *answer = t.response;
    assert_int_equal(answer->n_topics, 1);
    assert_int_equal(answer->topics[0].error, KAFKA_TOPIC_ALREADY_EXISTS);
    apply_decision(t.image, &t.d);
    assert_int_equal(image_topic_count(t.image), 1);
    assert_true(image_broker(t.image, 1)->directories[0].known);
    t.c.adoption.reports = NULL;
    end(&t);
}

/* ---- in-sync sets -----------------------------------------------------------------------------*/

/* Changes the in-sync set of partition 0 of topic 1, as `sender`; epochs relative to those it
 * has. */

static void in_sync_sets_are_checked_in_kafkas_order(void **state)
{
    (void)state;
    struct decide_case t;
    struct meta_change_isr_request_member two[] = { { 1, -1 }, { 2, -1 } };
    struct meta_change_isr_request_member without[] = { { 2, -1 } };
    struct meta_change_isr_request_member stranger[] = { { 1, -1 }, { 4, -1 } };
    struct meta_change_isr_request_member fenced[] = { { 1, -1 }, { 3, -1 } };
    struct meta_change_isr_request_member twice[] = { { 1, -1 }, { 1, -1 } };
    struct meta_change_isr_request_member old_life[] = { { 1, -1 }, { 2, 1 } };
    begin(&t, 4, NULL);
    apply_topic(t.image, "t", 1, 1, (int32_t[]){ 1, 2, 3 }, 3);
    apply_state(t.image, 3, true);
    assert_int_equal(change_isr(&t, 1, 1, 0, two, 2), KAFKA_NOT_CONTROLLER);
    assert_int_equal(change_isr(&t, 1, 0, 1, two, 2), KAFKA_NOT_CONTROLLER);
    assert_int_equal(change_isr(&t, 1, -1, 0, two, 2), KAFKA_FENCED_LEADER_EPOCH);
    assert_int_equal(change_isr(&t, 2, 0, 0, two, 2), KAFKA_INVALID_REQUEST);
    assert_int_equal(change_isr(&t, 1, 0, -1, two, 2), KAFKA_INVALID_UPDATE_VERSION);
    assert_int_equal(change_isr(&t, 1, 0, 0, without, 1), KAFKA_INVALID_REQUEST);
    assert_int_equal(change_isr(&t, 1, 0, 0, stranger, 2), KAFKA_INVALID_REQUEST);
    assert_int_equal(change_isr(&t, 1, 0, 0, twice, 2), KAFKA_INVALID_REQUEST);
    assert_int_equal(change_isr(&t, 1, 0, 0, fenced, 2), KAFKA_INELIGIBLE_REPLICA);
    assert_int_equal(change_isr(&t, 1, 0, 0, old_life, 2), KAFKA_INELIGIBLE_REPLICA);
    assert_int_equal(change_isr(&t, 1, 0, 0, two, 2), KAFKA_NONE);
    const struct image_partition *p = partition_of(t.image, "t", 0);
    assert_isr(p, "1 2");
    assert_int_equal(p->leader_epoch, 0);
    old_life[1].epoch = image_broker(t.image, 2)->epoch;
    assert_int_equal(change_isr(&t, 1, 0, 0, two, 1), KAFKA_NONE);
    p = partition_of(t.image, "t", 0);
    assert_isr(p, "1");
    assert_elr(p, "2"); /* below min.insync.replicas: it has all that was acknowledged */
    assert_int_equal(change_isr(&t, 1, 0, 0, old_life, 2), KAFKA_NONE);
    p = partition_of(t.image, "t", 0);
    assert_isr(p, "1 2");
    assert_elr(p, "");
    end(&t);
}

/* Reports damage of partition 0 of topic 1; epochs relative to those there are. */
static enum kafka_error report_damage(struct decide_case *t, int32_t sender, int64_t epoch,
                                      int32_t leader_epoch)
{
    const struct image_partition *p = partition_of(t->image, "t", 0);
    const struct meta_report_damage_request request = {
        .epoch = image_broker(t->image, sender)->epoch + epoch,
        .topic_id = { { 1 } },
        .leader_epoch = p->leader_epoch + leader_epoch,
    };
    assert_int_equal(decide_as(t, sender, META_REPORT_DAMAGE, &request), DECIDE_DONE);
    if (t->d.n > 0) {
        apply_decision(t->image, &t->d);
    }
    t->sequence++;
    return (enum kafka_error)((struct meta_report_damage_response *)t->response)->error;
}

static void damage_counts_once(void **state)
{
    (void)state;
    struct decide_case t;
    begin(&t, 3, NULL);
    apply_topic(t.image, "t", 1, 1, (int32_t[]){ 1, 2, 3 }, 3);
    assert_int_equal(report_damage(&t, 1, -1, 0), KAFKA_STALE_BROKER_EPOCH);
    assert_int_equal(report_damage(&t, 1, 0, -1), KAFKA_NONE); /* settled by another epoch */
    assert_isr(partition_of(t.image, "t", 0), "1 2 3");
    assert_int_equal(report_damage(&t, 1, 0, 0), KAFKA_NONE);
    assert_isr(partition_of(t.image, "t", 0), "2 3");
    assert_int_equal(partition_of(t.image, "t", 0)->leader, 2);
    end(&t);
}

static void elections_are_held_on_request(void **state)
{
    (void)state;
    struct decide_case t;
    int32_t zero[] = { 0 };
    struct meta_elect_leaders_request_topic topic = { .name = text_of("t"),
                                                      .partitions = zero,
                                                      .n_partitions = 1 };
    struct meta_elect_leaders_request request = { .type = 0, .topics = &topic, .n_topics = 1 };
    const struct meta_elect_leaders_response *r;
    begin(&t, 3, NULL);
    apply_topic(t.image, "t", 1, 1, (int32_t[]){ 2, 3 }, 2);
    decide_and_apply(&t, META_ELECT_LEADERS, &request);
    r = t.response;
    assert_int_equal(r->topics[0].partitions[0].error, KAFKA_ELECTION_NOT_NEEDED);
    apply_state(t.image, 2, true);
    decide_and_apply(&t, META_ELECT_LEADERS, &request);
    r = t.response;
    assert_int_equal(r->topics[0].partitions[0].error, KAFKA_PREFERRED_LEADER_NOT_AVAILABLE);
    apply_state(t.image, 2, false);
    decide_and_apply(&t, META_ELECT_LEADERS, &request);
    r = t.response;
    assert_int_equal(r->topics[0].partitions[0].error, KAFKA_NONE);
    assert_int_equal(partition_of(t.image, "t", 0)->leader, 2);

    request.n_topics = -1; /* all: those that need none are left out */
    decide_and_apply(&t, META_ELECT_LEADERS, &request);
    r = t.response;
    assert_int_equal(r->n_topics, 0);
    end(&t);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(delays_of_share_groups_need_their_level),
        cmocka_unit_test(settings_are_worked_out_on_what_is_set),
        cmocka_unit_test(eligible_replicas_are_forgotten_when_fewer_may_acknowledge),
        cmocka_unit_test(ten_times_the_topics_do_not_take_a_hundred_times_as_long),
        cmocka_unit_test(a_lone_voter_forms_its_cluster_at_once),
        cmocka_unit_test(a_cluster_waits_for_all_and_takes_over_the_id_that_one_brings),
        cmocka_unit_test(a_majority_is_enough_after_some_patience),
        cmocka_unit_test(two_cluster_ids_are_refused),
        cmocka_unit_test(a_second_incarnation_waits_until_the_first_is_fenced),
        cmocka_unit_test(all_that_are_gone_are_fenced_in_one_entry),
        cmocka_unit_test(a_lone_voter_waits_for_others_before_it_fences_itself),
        cmocka_unit_test(a_cluster_goes_by_one_min_insync_replicas),
        cmocka_unit_test(eligible_replicas_stay_while_the_isr_stays_too_small),
        cmocka_unit_test(the_first_level_forgets_eligible_replicas_of_a_move),
        cmocka_unit_test(an_unclean_election_follows_when_it_is_allowed),
        cmocka_unit_test(preferred_leaders_lead_again_when_it_is_time),
        cmocka_unit_test(where_logs_end_decides_after_a_cut),
        cmocka_unit_test(the_high_watermark_decides_about_a_restarted_follower),
        cmocka_unit_test(an_incarnation_ends_when_another_connects),
        cmocka_unit_test(a_wiped_voter_is_refused),
        cmocka_unit_test(a_former_voter_registers_with_its_log_directory),
        cmocka_unit_test(a_broker_from_before_a_recovery_is_not_registered),
        cmocka_unit_test(requests_of_an_earlier_incarnation_are_refused),
        cmocka_unit_test(topics_are_taken_over_from_the_best_replica_when_all_have_reported),
        cmocka_unit_test(a_name_that_is_taken_is_refused_to_a_directory),
        cmocka_unit_test(in_sync_sets_are_checked_in_kafkas_order),
        cmocka_unit_test(damage_counts_once),
        cmocka_unit_test(elections_are_held_on_request),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
