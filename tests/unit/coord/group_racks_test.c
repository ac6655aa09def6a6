/* When racks make a consumer group rebalance. Brokers 1, 2 and 3 are in the racks a, b and a. The
 * topic's two partitions begin on brokers 2 and 1. The static members x and y are in a and b. */
#include "../meta/image_case.h"
#include "group_fixture.h"

#include "coord/groups/consumer/consumer.h"
#include "meta/image/internal.h"

static struct group_fixture fx;

static struct consumer_group *group(void)
{
    return consumer_find(fx.groups, text_of("g"));
}

static bool is_assigned(void *arg)
{
    const struct assign_queue *queue = &group()->core.assign;
    (void)arg;
    return !timer_is_set(&queue->timer) && queue->run == NULL && list_empty(&queue->step.link);
}

/* Does what a heartbeat does, and waits for the target. */
static void update(const char *id, const char *rack)
{
    struct text topic = text_of("t");
    struct consumer_member *member = group() ? consumer_member(group(), text_of(id)) : NULL;
    const struct member_change change = {
        .group_id = text_of("g"),
        .member_id = text_of(id),
        .before = member,
        .metadata = { .instance_id = text_of(id),
                      .rack_id = text_of(rack),
                      .client_id = text_of(""),
                      .client_host = text_of(""),
                      .topic_names = &topic,
                      .n_topic_names = 1,
                      .topic_regex = text_of("") },
    };
    assert_error(consumer_update(fx.groups, &change, &member), KAFKA_NONE);
    fixture_run_until(&fx, is_assigned, NULL);
}

/* Returns the group epoch after a heartbeat that follows a long pause. */
static int32_t refresh(void)
{
    group()->racks_refresh_ns = 0;
    update("x", "a");
    return group()->core.epoch;
}

static int32_t partition_of_x(void)
{
    const struct assignment *target = &consumer_member(group(), text_of("x"))->target;
    assert_int_equal(target->n, 1);
    return target->at->partition;
}

static void move_to(int32_t partition, int32_t broker)
{
    struct command_change_partitions_change change = command_change_partitions_change_default;
    change.topic_id.bytes[0] = 1;
    change.partition = partition;
    change.leader_epoch = partition_of(fx.image, "t", partition)->leader_epoch;
    change.partition_epoch = partition_of(fx.image, "t", partition)->epoch;
    change.leader = broker;
    change.replicas = change.isr = &broker;
    change.n_replicas = change.n_isr = 1;
    change.n_elr = change.n_adding = change.n_removing = change.n_directories = -1;
    const struct command_change_partitions command = { .changes = &change, .n_changes = 1 };
    assert_error(apply_one(fx.image, COMMAND_CHANGE_PARTITIONS, &command).error, KAFKA_NONE);
}

static void open_at(int16_t level)
{
    fixture_open(&fx, (const char *[]){ "group.consumer.assignment.interval.ms=0", NULL });
    image_free(fx.image);
    fx.image = image_with_brokers(3, "aba");
    image_put_feature(fx.image, text_of(LEVEL_FEATURE), level);
    apply_topic(fx.image, "t", 1, 2, (int32_t[]){ 1 }, 1);
    move_to(0, 2);
    update("x", "a");
    update("y", "b");
}

static void racks_count_when_the_level_is_raised(void **state)
{
    (void)state;
    open_at(LEVEL_OF_TEAMS - 1);
    assert_int_equal(partition_of_x(), 0);
    image_put_feature(fx.image, text_of(LEVEL_FEATURE), LEVEL_OF_TEAMS);
    refresh();
    assert_int_equal(partition_of_x(), 1);
    fixture_close(&fx);
}

static void partitions_follow_members_that_change_their_racks(void **state)
{
    (void)state;
    open_at(LEVEL_OF_TEAMS);
    assert_int_equal(partition_of_x(), 1);
    update("x", "b");
    update("y", "a");
    assert_int_equal(partition_of_x(), 0);
    fixture_close(&fx);
}

static void partitions_follow_replicas_that_change_their_racks(void **state)
{
    (void)state;
    open_at(LEVEL_OF_TEAMS);
    move_to(0, 1);
    move_to(1, 2);
    int32_t epoch = refresh();
    assert_int_equal(partition_of_x(), 0);
    apply_register(fx.image, 1, 2, "b");
    apply_register(fx.image, 2, 2, "a");
    assert_true(group()->racks_refresh_ns > 0);
    group()->racks_refresh_ns = UINT64_MAX;
    update("x", "a");
    assert_int_equal(group()->core.epoch, epoch);
    assert_int_equal(refresh(), epoch + 1);
    assert_int_equal(partition_of_x(), 1);
    fixture_close(&fx);
}

static void restarts_and_moves_within_a_rack_cause_no_rebalance(void **state)
{
    (void)state;
    open_at(LEVEL_OF_TEAMS);
    int32_t epoch = group()->core.epoch;
    apply_state(fx.image, 2, true);
    fixture_reload(&fx);
    assert_int_equal(refresh(), epoch);
    apply_register(fx.image, 2, 2, "b");
    apply_state(fx.image, 2, false);
    move_to(1, 3);
    assert_int_equal(refresh(), epoch);
    fixture_close(&fx);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(racks_count_when_the_level_is_raised),
        cmocka_unit_test(partitions_follow_members_that_change_their_racks),
        cmocka_unit_test(partitions_follow_replicas_that_change_their_racks),
        cmocka_unit_test(restarts_and_moves_within_a_rack_cause_no_rebalance),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
