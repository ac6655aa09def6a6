/* Replicas on a node with an offline log directory. */
#include "replica_fixture.h"

#include "../meta/image_case.h"

static struct replica_fixture fx;

static void add_directory(int32_t id)
{
    struct uuid directories[] = { store_identity(fx.nodes[id].store)->directory_id, { { 7 } } };
    const struct command_register_broker command = {
        .id = id, .incarnation = { { 7 } }, .directories = directories, .n_directories = 2
    };
    assert_int_equal(apply_one(fx.image, COMMAND_REGISTER_BROKER, &command).error, KAFKA_NONE);
    apply_state(fx.image, id, false);
    fx.nodes[id].stores.n_missing = 1;
    log_dirs_start(&fx.nodes[id].replicas);
}

static void set_offline(int32_t id, bool is_offline)
{
    struct uuid directory = image_broker(fx.image, id)->directories[1].id;
    const struct command_set_directories command = {
        .broker = id, .epoch = epoch_of(&fx, id), .offline = &directory, .n_offline = is_offline
    };
    assert_int_equal(apply_one(fx.image, COMMAND_SET_DIRECTORIES, &command).error, KAFKA_NONE);
}

/* The node first hears of the partition when it has left the in-sync set, as from a snapshot. */
static void an_eligible_replica_gets_its_log_when_the_directory_returns(void **state)
{
    static const int32_t replicas[] = { 1, 2, 3 };
    (void)state;
    replica_fixture_init(&fx, 3);
    set_level(&fx, LEVEL_OF_DIRECTORIES);
    add_directory(3);
    set_offline(3, true);
    assert_int_equal(apply_topic(fx.image, "t", 1, 1, replicas, 3).error, KAFKA_NONE);
    change(&fx, 1, "12");
    make_eligible(&fx, 3);
    tell_all(&fx);
    run_ms(&fx, 1500);
    assert_null(partition_at(&fx, 3)->log);

    set_offline(3, false);
    run_ms(&fx, 1500);
    assert_non_null(partition_at(&fx, 3)->log);
    assert_int_equal(partition_at(&fx, 3)->role, PARTITION_FOLLOWER);
    replica_fixture_release(&fx);
}

static void answer_report(enum kafka_error error)
{
    struct asked asked = fx.nodes[1].meta.directories;
    fx.nodes[1].meta.directories.done = NULL;
    assert_non_null(asked.done);
    asked.done(asked.arg, error, NULL);
    run_ms(&fx, 1);
}

/* The controller may act on the report after the disk has recovered. */
static void a_leader_yields_until_the_report_of_its_hanging_disk_is_settled(void **state)
{
    (void)state;
    replica_fixture_init(&fx, 2);
    set_level(&fx, LEVEL_OF_DIRECTORIES);
    add_directory(1);
    set_offline(1, true);
    make_topic(&fx, 3, true);
    run_ms(&fx, 10);
    const struct partition *p = partition_at(&fx, 1);
    assert_true(partition_is_sure(p));

    log_dirs_set_hanging(&fx.nodes[1].replicas, 0, true);
    assert_true(partition_is_yielding(p));
    answer_report(KAFKA_NONE); /* of the assignment */
    log_dirs_set_hanging(&fx.nodes[1].replicas, 0, false);
    answer_report(KAFKA_REQUEST_TIMED_OUT);
    assert_false(partition_is_sure(p));
    answer_report(KAFKA_NONE);
    assert_true(partition_is_sure(p));
    replica_fixture_release(&fx);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_eligible_replica_gets_its_log_when_the_directory_returns),
        cmocka_unit_test(a_leader_yields_until_the_report_of_its_hanging_disk_is_settled),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
