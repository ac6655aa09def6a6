/* Replication quotas: which replicas they are for, and what they cost. */
#include "replica_fixture.h"

#include "../meta/image_case.h"

#include <chronik/replica/throttle.h>

static const char *const RATES[] = { "leader.replication.throttled.rate",
                                     "follower.replication.throttled.rate" };
static const char *const LISTS[] = { "leader.replication.throttled.replicas",
                                     "follower.replication.throttled.replicas" };

static void set_rate(struct replica_fixture *fx, unsigned side, const char *rate)
{
    config_set_put(&fx->file, text_of(RATES[side]), text_of(rate));
    for (int32_t id = 1; id <= NODES; id++) {
        replicas_config_changed(&fx->nodes[id].replicas);
    }
}

static void set_list(struct replica_fixture *fx, unsigned side, const char *list)
{
    struct image_topic *topic = (struct image_topic *)image_topic(fx->image, text_of("t"));
    config_set_put(&topic->configs, text_of(LISTS[side]), text_of(list));
    for (int32_t id = 1; id <= NODES; id++) {
        replicas_topic_config_changed(&fx->nodes[id].replicas, text_of("t"));
    }
}

/* Partitions to be copied. They take their leaders and followers from the strings in turn. */
struct copies {
    const char *leaders, *followers;
    int32_t n_partitions;
    unsigned n_batches, batch_bytes;
};

static struct partition *replica_of(struct replica_fixture *fx, const char *ids, int32_t index)
{
    const struct replicas *r = &fx->nodes[ids[(size_t)index % strlen(ids)] - '0'].replicas;
    return topic_partition(replicas_topic(r, text_of("t")), index);
}

static void begin_copies(struct replica_fixture *fx, const struct copies *copies)
{
    int32_t ids[PROPOSALS][2];
    replica_fixture_init(fx, 1);
    for (size_t i = 0; i < (size_t)copies->n_partitions; i++) {
        ids[i][0] = copies->leaders[i % strlen(copies->leaders)] - '0';
        ids[i][1] = copies->followers[i % strlen(copies->followers)] - '0';
    }
    assert_int_equal(apply_topic(fx->image, "t", 1, copies->n_partitions, ids[0], 2).error,
                     KAFKA_NONE);
    for (int32_t i = 0; i < copies->n_partitions; i++) {
        struct command_change_partitions_change c = command_change_partitions_change_default;
        c.n_elr = c.n_adding = c.n_removing = c.n_directories = -1;
        c.topic_id = image_topic(fx->image, text_of("t"))->id;
        c.partition = i;
        c.leader = ids[i][0];
        c.replicas = c.isr = ids[i];
        c.n_replicas = 2;
        c.n_isr = 1;
        const struct command_change_partitions command = { .changes = &c, .n_changes = 1 };
        assert_int_equal(apply_one(fx->image, COMMAND_CHANGE_PARTITIONS, &command).error,
                         KAFKA_NONE);
    }
    tell_all(fx);
    run_ms(fx, 1);
    for (int32_t i = 0; i < copies->n_partitions; i++) {
        for (unsigned k = 0; k < copies->n_batches; k++) {
            put_batch_to(fx, replica_of(fx, copies->leaders, i), copies->batch_bytes);
        }
    }
    run_ms(fx, 100);
}

/* Returns the bytes that followers append in that time. */
static uint64_t copied_in(struct replica_fixture *fx, unsigned ms)
{
    uint64_t bytes = 0, end_ns = loop_now_ns(fx->loop) + ms * NS_PER_MS;
    while (loop_now_ns(fx->loop) < end_ns) {
        connect_nodes(fx);
        run_ms(fx, 10);
    }
    for (int32_t id = 1; id <= NODES; id++) {
        bytes += fx->nodes[id].replicas.replicated_in;
        fx->nodes[id].replicas.replicated_in = 0;
    }
    return bytes;
}

/* `sides` is a set of enum throttle_side. */
static void assert_rate_holds(const struct copies *copies, unsigned sides)
{
    struct replica_fixture fx;
    begin_copies(&fx, copies);
    for (unsigned side = 0; side < 2; side++) {
        set_rate(&fx, side, "1000000");
        set_list(&fx, side, (sides >> side & 1) != 0 ? "*" : "");
    }
    uint64_t bytes = copied_in(&fx, 5000);
    assert_in_range(bytes, 4500000, 5500000);
    for (int32_t i = 0; i < 2 && i < copies->n_partitions; i++) {
        assert_true(log_size(replica_of(&fx, copies->followers, i)->log) >
                    bytes / (uint64_t)copies->n_partitions / 2);
    }
    copied_in(&fx, 2000);
    for (int32_t i = 0; i < copies->n_partitions; i++) {
        assert_int_equal(log_end(replica_of(&fx, copies->followers, i)->log), copies->n_batches);
    }
    replica_fixture_release(&fx);
}

static void catching_up_takes_as_long_as_the_rate_says(void **state)
{
    (void)state;
    for (unsigned sides = 1; sides <= 3; sides++) {
        assert_rate_holds(&(struct copies){ "1", "2", 1, 150, 40000 }, sides);
        assert_rate_holds(&(struct copies){ "1", "2", 1, 10, 600000 }, sides);
        assert_rate_holds(&(struct copies){ "1", "2", 30, 1, 200000 }, sides);
    }
    assert_rate_holds(&(struct copies){ "1", "2", 3, 2000, 1000 }, 3);
}

static void a_move_of_few_large_batches_keeps_to_the_rate(void **state)
{
    static const struct copies CASES[] = {
        { "1", "2", 1, 1, 900000 }, { "1", "2", 1, 2, 900000 },  { "1", "2", 1, 3, 900000 },
        { "1", "2", 3, 1, 900000 }, { "12", "3", 2, 1, 900000 }, { "12", "3", 2, 2, 900000 },
    };
    (void)state;
    for (size_t i = 0; i < countof(CASES); i++) {
        const struct copies *c = &CASES[i];
        /* Only the follower's rate limits several leaders together. */
        for (unsigned sides = (unsigned)strlen(c->leaders); sides <= 3; sides++) {
            struct replica_fixture fx;
            uint64_t bytes = (uint64_t)c->n_partitions * c->n_batches * c->batch_bytes;
            unsigned ms = (unsigned)(bytes / 500);
            begin_copies(&fx, c);
            for (unsigned side = 0; side < 2; side++) {
                set_rate(&fx, side, "500000");
                set_list(&fx, side, (sides >> side & 1) != 0 ? "*" : "");
            }
            uint64_t early = copied_in(&fx, ms * 85 / 100);
            assert_in_range(early, 0, bytes - 1);
            assert_in_range(early + copied_in(&fx, ms * 30 / 100), bytes, bytes + 1000);
            replica_fixture_release(&fx);
        }
    }
}

static void a_prepaid_batch_follows_changes(void **state)
{
    (void)state;
    for (unsigned i = 0; i < 6; i++) {
        struct replica_fixture fx;
        unsigned side = i % 2;
        begin_copies(&fx, &(struct copies){ "1", "2", 1, 1, 500000 });
        set_rate(&fx, side, "1");
        for (unsigned k = 0; k < 2; k++) {
            set_list(&fx, side, "*");
            assert_int_equal(copied_in(&fx, 500), 0);
        }
        if (i < 4) {
            set_rate(&fx, side, i < 2 ? "1000000" : "9223372036854775807");
        } else {
            set_list(&fx, side, "");
        }
        copied_in(&fx, 600);
        assert_same_logs(&fx, 1, 2);
        replica_fixture_release(&fx);
    }
}

static void a_rate_is_shared_by_all_streams_of_a_node(void **state)
{
    (void)state;
    assert_rate_holds(&(struct copies){ "1", "23", 2, 100, 30000 }, 1 << THROTTLE_LEADER);
    assert_rate_holds(&(struct copies){ "12", "3", 2, 100, 30000 }, 1 << THROTTLE_FOLLOWER);
}

static void a_change_takes_effect_at_once(void **state)
{
    (void)state;
    for (unsigned i = 0; i < 4; i++) {
        struct replica_fixture fx;
        unsigned side = i % 2;
        begin_copies(&fx, &(struct copies){ "1", "2", 1, 300, 10000 });
        set_list(&fx, side, "*");
        set_rate(&fx, side, "0");
        assert_in_range(copied_in(&fx, 2000), 0, 11000);
        set_rate(&fx, side, "1000000");
        assert_in_range(copied_in(&fx, 1000), 800000, 1200000);
        set_rate(&fx, side, "100000");
        assert_in_range(copied_in(&fx, 2000), 160000, 240000);
        set_rate(&fx, side, "1");
        assert_in_range(copied_in(&fx, 2000), 0, 11000);
        if (i < 2) {
            set_rate(&fx, side, "9223372036854775807");
        } else {
            set_list(&fx, side, "");
        }
        copied_in(&fx, 1000);
        assert_same_logs(&fx, 1, 2);
        replica_fixture_release(&fx);
    }
}

static void only_replicas_that_are_named_are_throttled(void **state)
{
    (void)state;
    for (unsigned side = 0; side < 2; side++) {
        struct replica_fixture fx;
        begin_copies(&fx, &(struct copies){ "1", "2", 2, 4, 600000 });
        set_rate(&fx, side, "1000");
        set_list(&fx, side, side == THROTTLE_LEADER ? "1:2,11:1,1:11,10:1, 0:1" : "0:2,1:1");
        copied_in(&fx, 1000);
        assert_int_equal(log_end(replica_of(&fx, "2", 1)->log), 4);
        assert_int_equal(end_at(&fx, 2), 1);
        replica_fixture_release(&fx);
    }
}

static void a_follower_in_the_isr_is_not_throttled(void **state)
{
    struct replica_fixture fx;
    (void)state;
    replica_fixture_init(&fx, 1);
    make_topic(&fx, 3, true);
    for (unsigned side = 0; side < 2; side++) {
        set_rate(&fx, side, "1000");
        set_list(&fx, side, "*");
    }
    for (unsigned i = 0; i < 20; i++) {
        put_batch(&fx, 1, 1, 40000);
    }
    change(&fx, 1, "12");
    tell_all(&fx);
    copied_in(&fx, 1000);
    assert_int_equal(partition_at(&fx, 1)->high_watermark, 20);
    assert_int_equal(end_at(&fx, 3), 1);
    replica_fixture_release(&fx);
}

/* In ms: the clock of the loop goes on. */
static uint64_t cost_of(struct replica_fixture *fx, int64_t *seen_end, int64_t end)
{
    uint64_t until_ns = 0;
    const struct copy_piece piece = { 1 << 20, 1000, end, seen_end };
    uint64_t from = loop_now_ns(fx->loop);
    throttle_pace_copy(&until_ns, partition_at(fx, 1), &piece);
    return (until_ns - from) / NS_PER_MS;
}

static void copies_gain_on_what_clients_write(void **state)
{
    struct replica_fixture fx;
    int64_t seen_end = -1;
    (void)state;
    replica_fixture_init(&fx, 1);
    make_topic(&fx, 3, true);
    uint64_t whole = cost_of(&fx, &seen_end, 5000);
    assert_true(whole > 1);
    assert_int_equal(cost_of(&fx, &seen_end, 5000), whole);
    assert_int_equal(cost_of(&fx, &seen_end, 5250), whole / 2);
    assert_int_equal(cost_of(&fx, &seen_end, 5750), 0);
    assert_int_equal(cost_of(&fx, &seen_end, 9000), 0);
    assert_int_equal(cost_of(&fx, &seen_end, 9000), whole);
    replica_fixture_release(&fx);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_replicas_that_are_named_are_throttled),
        cmocka_unit_test(a_follower_in_the_isr_is_not_throttled),
        cmocka_unit_test(a_rate_is_shared_by_all_streams_of_a_node),
        cmocka_unit_test(a_move_of_few_large_batches_keeps_to_the_rate),
        cmocka_unit_test(a_prepaid_batch_follows_changes),
        cmocka_unit_test(a_change_takes_effect_at_once),
        cmocka_unit_test(catching_up_takes_as_long_as_the_rate_says),
        cmocka_unit_test(copies_gain_on_what_clients_write),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
