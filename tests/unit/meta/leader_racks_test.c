/* Leader racks in placement, elections and counts. Brokers 1 to 6 are in the racks a b c a b c. */
#include "decide_case.h"

#include <chronik/meta/leader_racks.h>

static struct decide_case t;

static void set_level(int16_t level)
{
    struct command_set_features_feature feature = { text_of(LEVEL_FEATURE), level };
    const struct command_set_features command = { .features = &feature, .n_features = 1 };
    assert_int_equal(apply_one(t.image, COMMAND_SET_FEATURES, &command).error, KAFKA_NONE);
}

static void begin_at(int16_t level)
{
    begin(&t, 6, "abcabc");
    set_level(level);
    apply_topic(t.image, "t", 1, 1, (int32_t[]){ 1, 2, 3 }, 3);
}

static int16_t set(enum image_resource type, const char *name, const char *key, const char *value)
{
    struct meta_change_configs_request_change change = { .op = value != NULL ? CONFIG_SET
                                                                             : CONFIG_DELETE,
                                                         .name = text_of(key),
                                                         .value = text_of(value) };
    struct meta_change_configs_request_resource resource = {
        .type = (int8_t)type, .name = text_of(name), .changes = &change, .n_changes = 1
    };
    const struct meta_change_configs_request request = { .resources = &resource, .n_resources = 1 };
    decide_and_apply(&t, META_CHANGE_CONFIGS, &request);
    return ((struct meta_change_configs_response *)t.response)->resources->error;
}

static int16_t prefer(const char *racks)
{
    return set(IMAGE_TOPIC, "t", LEADER_RACKS_CONFIG, racks);
}

/* Creates twelve partitions with two replicas, or else the assigned partition. */
static int16_t create(const char *name, const char *racks,
                      struct meta_create_topics_request_assignment *assignment)
{
    struct meta_create_topics_request_config config = { .name = text_of(LEADER_RACKS_CONFIG),
                                                        .value = text_of(racks) };
    struct meta_create_topics_request_topic topic = { .name = text_of(name),
                                                      .partitions = assignment != NULL ? -1 : 12,
                                                      .replication = assignment != NULL ? -1 : 2,
                                                      .assignments = assignment,
                                                      .n_assignments = assignment != NULL,
                                                      .configs = &config,
                                                      .n_configs = racks != NULL };
    const struct meta_create_topics_request request = { .topics = &topic, .n_topics = 1 };
    decide_and_apply(&t, META_CREATE_TOPICS, &request);
    return ((struct meta_create_topics_response *)t.response)->topics->error;
}

/* Runs the duties until none is left, which fails if leaders flap. Returns the leader of "t". */
static int32_t settle(bool balances)
{
    unsigned n = 0;
    do {
        assert_true(n++ < 20);
        t.c.moves.scan = SCAN_DUE;
        t.c.balance.is_due = balances;
        decision_release(&t.d);
        decision_init(&t.d, &t.arena, &(struct command_id){ .node = -1 }, 0);
        controller_decide_duty(&t.c, &t.d);
    } while (t.d.n > 0 && apply_decision(t.image, &t.d).n > 0);
    return partition_of(t.image, "t", 0)->leader;
}

static int32_t lose(int32_t broker)
{
    controller_find_node(&t.c, broker)->gone = true;
    return settle(false);
}

static void unfence(int32_t broker)
{
    controller_find_node(&t.c, broker)->gone = false;
    apply_state(t.image, broker, false);
}

static void join_isr(int32_t broker)
{
    const struct image_partition *p = partition_of(t.image, "t", 0);
    struct meta_change_isr_request_member isr[IMAGE_REPLICAS_MAX] = { { broker, -1 } };
    for (unsigned i = 0; i < p->n_isr; i++) {
        isr[i + 1] = (struct meta_change_isr_request_member){ p->isr[i], -1 };
    }
    assert_int_equal(change_isr(&t, p->leader, 0, 0, isr, p->n_isr + 1), KAFKA_NONE);
}

/* The image and its snapshot agree on the preferred leader of "t", which broker 1 leads. */
static void assert_preferred(int32_t broker)
{
    struct buf state = { 0 };
    struct image *images[2] = { t.image };
    image_encode(t.image, &state);
    assert_int_equal(image_decode(buf_bytes(&state), &images[1]), 0);
    for (size_t i = 0; i < countof(images); i++) {
        assert_int_equal(image_preferred_leader(partition_of(images[i], "t", 0)), broker);
        assert_int_equal(image_preferred_count(images[i], broker), 1);
        assert_int_equal(image_imbalance_count(images[i]), broker != 1);
    }
    image_free(images[1]);
    buf_release(&state);
}

static void the_preferred_leader_follows_the_settings_and_the_racks(void **state)
{
    (void)state;
    begin_at(LEVEL_OF_TEAMS);
    set(IMAGE_BROKER, "", LEADER_RACKS_CONFIG, "c");
    assert_true(t.c.balance.is_wanted);
    assert_preferred(3);
    prefer("");
    assert_preferred(1);
    prefer("x, c + b");
    assert_preferred(2);
    apply_register(t.image, 2, 2, "y");
    assert_preferred(3);
    prefer("nowhere");
    assert_preferred(1);
    prefer(NULL);
    set(IMAGE_TOPIC, "t", "max.message.bytes", "60"); /* as during a restore of stray logs */
    assert_preferred(1);
    set(IMAGE_TOPIC, "t", "max.message.bytes", NULL);
    assert_preferred(3);
    set(IMAGE_BROKER, "", LEADER_RACKS_CONFIG, NULL);
    assert_preferred(1);
    end(&t);
}

static void leaders_go_to_the_best_rack_that_is_in_sync(void **state)
{
    (void)state;
    begin_at(LEVEL_OF_TEAMS);
    prefer("c,b");
    assert_int_equal(settle(true), 3);
    assert_int_equal(lose(3), 2);
    assert_int_equal(lose(2), 1);
    unfence(2);
    unfence(3);
    assert_int_equal(settle(true), 1);
    join_isr(2);
    assert_int_equal(settle(true), 2);
    join_isr(3);
    assert_int_equal(settle(true), 3);
    end(&t);
}

static void a_leader_rack_makes_no_replica_eligible(void **state)
{
    (void)state;
    begin_at(LEVEL_OF_TEAMS);
    prefer("c");
    lose(3);
    unfence(3);
    lose(2);
    assert_int_equal(lose(1), -1);
    assert_int_equal(settle(true), -1);
    end(&t);
}

static void a_drain_keeps_the_leader_rack(void **state)
{
    (void)state;
    begin_at(LEVEL_OF_TEAMS);
    apply_register(t.image, 4, 2, "d");
    unfence(4);
    prefer("c,b");
    assert_int_equal(settle(true), 3);
    assert_int_equal(set(IMAGE_BROKER, "3", "chronik.duty", "draining"), KAFKA_NONE);
    assert_int_equal(settle(true), 2);
    join_isr(6);
    assert_int_equal(settle(true), 6);
    end(&t);
}

static void a_departing_replica_does_not_get_leadership_back(void **state)
{
    struct meta_reassign_request_partition partition = { .replicas = (int32_t[]){ 1, 2, 4 },
                                                         .n_replicas = 3 };
    struct meta_reassign_request_topic topic = { .name = text_of("t"),
                                                 .partitions = &partition,
                                                 .n_partitions = 1 };
    const struct meta_reassign_request request = { .topics = &topic, .n_topics = 1 };
    (void)state;
    begin_at(LEVEL_OF_TEAMS);
    prefer("c");
    assert_int_equal(settle(true), 3);
    controller_find_node(&t.c, 3)->applied = image_index(t.image);
    decide_and_apply(&t, META_REASSIGN, &request);
    join_isr(4);
    assert_int_equal(settle(true), 1);
    assert_int_equal(partition_of(t.image, "t", 0)->n_removing, 1);
    end(&t);
}

static void new_partitions_are_led_evenly_from_the_leader_racks(void **state)
{
    struct meta_create_topics_request_assignment manual = { .replicas = (int32_t[]){ 1, 2, 3 },
                                                            .n_replicas = 3 };
    (void)state;
    begin_at(LEVEL_OF_TEAMS);
    assert_int_equal(create("ordered", "c,b", NULL), KAFKA_NONE);
    assert_int_equal(image_leader_count(t.image, 3), 6);
    assert_int_equal(image_leader_count(t.image, 6), 6);
    assert_int_equal(image_replica_count(t.image, 4), 0);
    assert_int_equal(create("manual", "c", &manual), KAFKA_NONE);
    assert_true(t.c.balance.is_wanted);
    settle(true);
    assert_int_equal(partition_of(t.image, "manual", 0)->leader, 3);
    set(IMAGE_BROKER, "", LEADER_RACKS_CONFIG, "a+b");
    assert_int_equal(create("inherits", NULL, NULL), KAFKA_NONE);
    assert_in_range(image_leader_count(t.image, 4), 3, 4);
    assert_in_range(image_leader_count(t.image, 5), 3, 4);
    assert_int_equal(image_imbalance_count(t.image), 0);
    end(&t);
}

static void the_setting_needs_its_level_and_a_valid_value(void **state)
{
    (void)state;
    begin_at(LEVEL_OF_TEAMS - 1);
    assert_int_equal(prefer("c"), KAFKA_INVALID_CONFIG);
    assert_int_equal(create("new", "c", NULL), KAFKA_INVALID_CONFIG);
    assert_int_equal(set(IMAGE_BROKER, "", LEADER_RACKS_CONFIG, "c"), KAFKA_INVALID_CONFIG);
    set_level(LEVEL_OF_TEAMS);
    assert_int_equal(set(IMAGE_BROKER, "1", LEADER_RACKS_CONFIG, "c"), KAFKA_INVALID_CONFIG);
    assert_int_equal(prefer("a+"), KAFKA_INVALID_CONFIG);
    assert_int_equal(prefer("a,b,c,d,e,f,g,h+i"), KAFKA_INVALID_CONFIG);
    assert_int_equal(prefer("a,b,c,d,e,f,g,h"), KAFKA_NONE);
    end(&t);
}

static void the_default_from_a_file_outlasts_its_controller(void **state)
{
    struct image_configs file = { 0 };
    (void)state;
    begin_at(LEVEL_OF_TEAMS - 1);
    t.c.file = &file;
    config_set_put(&file, text_of(LEADER_RACKS_CONFIG), text_of("c"));
    assert_int_equal(settle(true), 1);
    set_level(LEVEL_OF_TEAMS);
    assert_int_equal(settle(true), 3);
    config_set_remove(&file, text_of(LEADER_RACKS_CONFIG));
    assert_int_equal(settle(true), 3);
    config_set_put(&file, text_of(LEADER_RACKS_CONFIG), text_of(""));
    assert_int_equal(settle(true), 1);
    config_set_release(&file);
    end(&t);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_preferred_leader_follows_the_settings_and_the_racks),
        cmocka_unit_test(leaders_go_to_the_best_rack_that_is_in_sync),
        cmocka_unit_test(a_leader_rack_makes_no_replica_eligible),
        cmocka_unit_test(a_drain_keeps_the_leader_rack),
        cmocka_unit_test(a_departing_replica_does_not_get_leadership_back),
        cmocka_unit_test(new_partitions_are_led_evenly_from_the_leader_racks),
        cmocka_unit_test(the_setting_needs_its_level_and_a_valid_value),
        cmocka_unit_test(the_default_from_a_file_outlasts_its_controller),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
