/* The log of a replica that has moved away is removed only if no unclean election can have dropped
 * its records (docs/develop/durability.md, rule 25). */
#include "replica_fixture.h"

#include "../meta/image_case.h"

#include <chronik/storage/stray_dirs.h>

static struct replica_fixture fx;

/* Node 2 has five records of epoch 0, and node 1 wins an unclean election. */
static void begin(void)
{
    replica_fixture_init(&fx, 1);
    make_topic(&fx, 3, true);
    put_records(&fx, 2, 5);
    run_durable(&fx, 2);
    change(&fx, -1, "");
    change_uncleanly(&fx, 1);
}

static void complete_election(void)
{
    const struct image_topic *topic = image_topic(fx.image, text_of("t"));
    struct command_change_partitions_change c = command_change_partitions_change_default;
    c.n_isr = c.n_elr = c.n_replicas = c.n_adding = c.n_removing = c.n_directories = -1;
    c.topic_id = topic->id;
    c.leader_epoch = topic->partitions[0].leader_epoch;
    c.partition_epoch = topic->partitions[0].epoch;
    c.recovery = IMAGE_RECOVERED;
    const struct command_change_partitions command = { .changes = &c, .n_changes = 1 };
    assert_int_equal(apply_one(fx.image, COMMAND_CHANGE_PARTITIONS, &command).error, KAFKA_NONE);
}

static bool log_is_discarded(struct replica_fixture *f)
{
    struct store *store = f->nodes[2].store;
    return store_find(store, &image_topic(f->image, text_of("t"))->id, 0) == NULL &&
           stray_dirs_are_settled(store);
}

static void end_with_kept_records(int64_t n_records)
{
    size_t n;
    tell(&fx, 2);
    run_ms(&fx, 40000);
    run_until(&fx, log_is_discarded);
    const struct stray_dir *dirs = stray_dirs(fx.nodes[2].store, &n);
    assert_int_equal(n > 0 ? dirs[0].end - dirs[0].start : 0, n_records);
    replica_fixture_release(&fx);
}

static void a_log_from_before_a_completed_unclean_election_is_kept(void **state)
{
    (void)state;
    begin();
    move_to(&fx, 1, "13");
    complete_election();
    end_with_kept_records(5);
}

static void a_log_from_before_an_ongoing_unclean_election_is_listed(void **state)
{
    (void)state;
    begin();
    move_to(&fx, 1, "13");
    end_with_kept_records(5);
}

static void a_log_that_was_in_the_isr_after_the_election_is_removed(void **state)
{
    (void)state;
    begin();
    change(&fx, 1, "123");
    complete_election();
    tell(&fx, 2);
    move_to(&fx, 1, "13");
    end_with_kept_records(0);
}

static bool log_is_empty(struct replica_fixture *f)
{
    const struct log *log = partition_at(f, 2)->log;
    return log != NULL && log_end(log) == 0 && stray_dirs_are_settled(f->nodes[2].store);
}

/* The saved high watermark is still 0. */
static void a_log_that_is_added_again_keeps_the_records_that_the_election_dropped(void **state)
{
    size_t n;
    (void)state;
    begin();
    complete_election();
    const struct image_topic *topic = image_topic(fx.image, text_of("t"));
    struct command_change_partitions_change c = command_change_partitions_change_default;
    c.n_isr = c.n_elr = c.n_replicas = c.n_removing = c.n_directories = -1;
    c.topic_id = topic->id;
    c.leader_epoch = topic->partitions[0].leader_epoch;
    c.partition_epoch = topic->partitions[0].epoch;
    c.adding = &(int32_t){ 2 };
    c.n_adding = 1;
    const struct command_change_partitions command = { .changes = &c, .n_changes = 1 };
    assert_int_equal(apply_one(fx.image, COMMAND_CHANGE_PARTITIONS, &command).error, KAFKA_NONE);
    tell_all(&fx);
    connect_nodes(&fx);
    run_until(&fx, log_is_empty);
    const struct stray_dir *dirs = stray_dirs(fx.nodes[2].store, &n);
    assert_int_equal(n > 0 ? dirs[0].end - dirs[0].start : 0, 5);
    replica_fixture_release(&fx);
}

static void a_snapshot_does_not_hide_an_unclean_election(void **state)
{
    struct buf snapshot = { 0 };
    struct image *copy;
    (void)state;
    begin();
    complete_election();
    image_encode(fx.image, &snapshot);
    assert_int_equal(image_decode(buf_bytes(&snapshot), &copy), 0);
    assert_int_equal(partition_of(copy, "t", 0)->recovered_epoch, 2);
    image_free(copy);
    buf_release(&snapshot);
    replica_fixture_release(&fx);
}

static void a_snapshot_invents_no_unclean_election(void **state)
{
    struct buf snapshot = { 0 };
    struct image *copy;
    (void)state;
    begin();
    set_level(&fx, LEVEL_OF_RECOVERY);
    complete_election();
    change(&fx, 3, "13");
    image_encode(fx.image, &snapshot);
    assert_int_equal(image_decode(buf_bytes(&snapshot), &copy), 0);
    assert_int_equal(partition_of(copy, "t", 0)->recovered_epoch, 2);
    image_free(copy);
    buf_release(&snapshot);
    replica_fixture_release(&fx);
}

/* Node 2 has five records of epoch 0 above its high watermark, which the new leader lacks. */
static void a_suffix_is_kept_only_if_an_elected_disk_may_lack_it(void **state)
{
    (void)state;
    for (int32_t disk_last_epoch = -1; disk_last_epoch <= 1; disk_last_epoch++) {
        size_t n;
        replica_fixture_init(&fx, 2);
        set_level(&fx, LEVEL_OF_RECOVERY);
        make_topic(&fx, 3, true);
        put_records(&fx, 2, 5);
        run_durable(&fx, 2);
        change(&fx, 3, "13");
        struct command_change_partitions_change c = blank_change(&fx);
        c.leader = 1;
        c.disk_last_epoch = disk_last_epoch;
        apply_change(&fx, &c);
        tell_all(&fx);
        node_restart(&fx, 2);
        connect_nodes(&fx);
        run_until(&fx, log_is_empty);
        const struct stray_dir *dirs = stray_dirs(fx.nodes[2].store, &n);
        assert_int_equal(n > 0 ? dirs[0].end - dirs[0].start : 0, disk_last_epoch == 0 ? 5 : 0);
        replica_fixture_release(&fx);
    }
}

/* The leader does not know the last epoch, and answers OFFSET_OUT_OF_RANGE. */
static void a_log_that_shares_nothing_with_an_unclean_leader_is_kept(void **state)
{
    size_t n;
    (void)state;
    begin();
    put_of_epoch(&fx, 2, 9, 2);
    run_durable(&fx, 2);
    tell_all(&fx);
    connect_nodes(&fx);
    run_until(&fx, log_is_empty);
    const struct stray_dir *dirs = stray_dirs(fx.nodes[2].store, &n);
    assert_int_equal(n > 0 ? dirs[0].end - dirs[0].start : 0, 7);
    replica_fixture_release(&fx);
}

static bool hold_protects_stray(struct uuid target)
{
    struct replicas *r = &fx.nodes[2].replicas;
    const struct stray_dir dir = { .terms = { .kind = STRAY_KIND_SET_ASIDE, .delay_ms = -1 },
                                   .hold = { .target = target, .renewed_ms = kept_now_ms(r) } };
    return r->kept_logs.policy.is_held(&r->kept_logs.policy, &dir);
}

static void a_stray_is_held_while_its_restore_may_be_unfinished(void **state)
{
    const struct uuid unknown = { { 99 } };
    (void)state;
    replica_fixture_init(&fx, 1);
    make_topic(&fx, 3, true);
    struct image_topic *target = (struct image_topic *)image_topic(fx.image, text_of("t"));
    target->restored_from = unknown;
    assert_true(hold_protects_stray(target->id));
    target->restored_from = UUID_ZERO;
    assert_false(hold_protects_stray(target->id));

    fx.nodes[2].replicas.lease_until_ns = UINT64_MAX;
    assert_false(hold_protects_stray(unknown));
    fx.nodes[2].replicas.lease_until_ns = 0; /* the metadata may be behind */
    assert_true(hold_protects_stray(unknown));
    assert_true(hold_protects_stray(UUID_ZERO)); /* the restore has no topic yet */
    replica_fixture_release(&fx);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_log_from_before_a_completed_unclean_election_is_kept),
        cmocka_unit_test(a_log_from_before_an_ongoing_unclean_election_is_listed),
        cmocka_unit_test(a_log_that_was_in_the_isr_after_the_election_is_removed),
        cmocka_unit_test(a_log_that_is_added_again_keeps_the_records_that_the_election_dropped),
        cmocka_unit_test(a_snapshot_does_not_hide_an_unclean_election),
        cmocka_unit_test(a_snapshot_invents_no_unclean_election),
        cmocka_unit_test(a_suffix_is_kept_only_if_an_elected_disk_may_lack_it),
        cmocka_unit_test(a_log_that_shares_nothing_with_an_unclean_leader_is_kept),
        cmocka_unit_test(a_stray_is_held_while_its_restore_may_be_unfinished),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
