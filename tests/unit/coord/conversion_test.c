/* Groups that change between the classic protocol and the consumer protocol. */
#include "consumer_case.h"

#include <chronik/meta/features.h>

static struct bytes classic_bytes(const struct wire_api *type, int mask)
{
    int32_t partitions[4], n = 0;
    for (int32_t i = 0; i < 4; i++) {
        partitions[n] = i;
        n += mask >> i & 1;
    }
    struct text name = text_of("t");
    struct classic_subscription_topic owned = { .name = name,
                                                .partitions = partitions,
                                                .n_partitions = n };
    struct classic_assignment_topic given = { .name = name,
                                              .partitions = partitions,
                                              .n_partitions = n };
    const struct classic_subscription subscription = {
        .topics = &name, .n_topics = 1, .owned = &owned, .n_owned = 1
    };
    const struct classic_assignment assignment = { .topics = &given, .n_topics = 1 };
    return coord_encode(&fx.arena, 1, type, 1,
                        type == &coord_classic_assignment ? (const void *)&assignment
                                                          : &subscription);
}

static const struct join_group_response *classic_join(struct text id, int owned)
{
    struct fixture_join *join = fixture_prepare_join(&fx, "g", id, NULL, 3);
    join->protocols[0].metadata = join->protocols[1].metadata =
        classic_bytes(&coord_classic_subscription, owned);
    fixture_send_join(&fx, join);
    return &fixture_joined(&fx, join)->out;
}

static void classic_synced(struct group_sync *sync)
{
    assert_error(sync->reply->error, KAFKA_NONE);
}

/* Syncs, as a leader would with these partitions for itself, and expects them back. */
static void classic_sync(const struct join_group_response *me, int mask)
{
    struct bytes bytes = classic_bytes(&coord_classic_assignment, mask);
    struct sync_group_request_assignment mine = { me->member_id, bytes };
    struct sync_group_request in = sync_group_request_default;
    struct sync_group_response out = sync_group_response_default;
    assert_error(me->error, KAFKA_NONE);
    in.group_id = text_of("g");
    in.member_id = me->member_id;
    in.generation = me->generation;
    in.assignments = &mine;
    in.n_assignments = me->n_members;
    groups_sync(fx.groups, &(struct group_sync){ &in, &out, &fx.arena, classic_synced });
    assert_true(bytes_equal(out.assignment, bytes));
}

/* Converts a working group, and back. The coordinator then fails during the group's rebalance. */
static void convert_and_fail_over(int16_t level, const char *state_after_failover)
{
    open_with(4, NULL);
    image_put_feature(fx.image, text_of(LEVEL_FEATURE), level);
    const struct join_group_response *old = classic_join(text_of(""), 0);
    classic_sync(old, ALL);
    const char *id = arena_printf(&fx.arena, "%.*s", TEXT_ARG(old->member_id)).data;
    assert_error(commit(id, 1, 8, false, 0x1), KAFKA_NONE);

    assert_reply(beat("z", 0, 0), 2, 0);
    assert_error(groups_check_fetch(fx.groups, text_of("g"), old->member_id, -1), KAFKA_NONE);
    assert_error(fixture_heartbeat(&fx, "g", old->member_id, 1), KAFKA_REBALANCE_IN_PROGRESS);
    classic_sync(classic_join(old->member_id, ALL), 0x3);
    assert_reply(beat("z", 2, 0), 2, UNSAID);
    old = classic_join(old->member_id, 0x3);
    classic_sync(old, 0x3);
    assert_error(fixture_heartbeat(&fx, "g", old->member_id, 2), KAFKA_NONE);
    assert_reply(beat("z", 2, 0), 2, 0xc);
    assert_string_equal(group_state(), "Stable");

    assert_reply(beat("z", -1, UNSAID), -1, UNSAID);
    assert_null(group());
    assert_int_equal(fixture_offset(&fx, "g", "t"), 1);
    assert_error(commit(id, 2, 8, false, 0x1), KAFKA_NONE);
    assert_error(fixture_heartbeat(&fx, "g", old->member_id, 2), KAFKA_REBALANCE_IN_PROGRESS);
    fixture_reload(&fx);
    assert_string_equal(group_state(), state_after_failover);
    assert_error(fixture_heartbeat(&fx, "g", old->member_id, 2), KAFKA_ILLEGAL_GENERATION);
    classic_sync(classic_join(old->member_id, 0x3), ALL);
    assert_string_equal(group_state(), "Stable");
    close_fixture();
}

/* In a stable group, a static member would keep its old partitions. */
static void a_group_changes_its_protocol_while_it_works(void **state)
{
    (void)state;
    convert_and_fail_over(LEVEL_OF_MOVING_IN, "PreparingRebalance");
}

/* The failover loses the rebalance, and the member has to join all the same. */
static void a_downgrade_below_level_13_survives_a_failover(void **state)
{
    (void)state;
    convert_and_fail_over(LEVEL_OF_MOVING_IN - 1, "Stable");
}

/* The wish for an assignor ends with the consumer group, so its loss calls for no new target. */
static void a_static_member_converts_a_stable_group_back_without_a_rebalance(void **state)
{
    (void)state;
    open_with(4, NULL);
    struct beat *joiner = prepare("a", 0, 0), *leaver = prepare("a", -2, UNSAID);
    joiner->in.instance_id = leaver->in.instance_id = text_of("i");
    joiner->in.server_assignor = text_of("range");
    assert_reply(ask(joiner), 2, ALL);
    assert_reply(ask(leaver), -2, UNSAID);
    assert_error(fixture_joined(&fx, fixture_join(&fx, "g", text_of(""), "i", 9))->out.error,
                 KAFKA_NONE);
    assert_null(group());
    assert_string_equal(group_state(), "Stable");
    close_fixture();
}

static void partitions_being_revoked_stay_with_a_converted_member(void **state)
{
    (void)state;
    open_with(4, NULL);
    classic_sync(classic_join(text_of(""), ALL), 0x3);
    assert_reply(beat("z", 0, 0), 2, 0);
    close_fixture();
}

static void the_migration_policy_is_kept(void **state)
{
    (void)state;
    open_with(4, "group.consumer.migration.policy=DISABLED");
    const struct join_group_response *old = classic_join(text_of(""), 0);
    classic_sync(old, ALL);
    assert_error(beat("a", 0, 0)->out.error, KAFKA_GROUP_ID_NOT_FOUND);
    assert_error(fixture_leave(&fx, "g", old->member_id), KAFKA_NONE);
    assert_reply(beat("a", 0, 0), 2, ALL); /* an empty group takes either protocol */
    assert_error(classic_join(text_of(""), 0)->error, KAFKA_INCONSISTENT_GROUP_PROTOCOL);
    assert_reply(beat("a", -1, UNSAID), -1, UNSAID);
    classic_sync(classic_join(text_of(""), 0), ALL);
    close_fixture();
}

/* Returns true if a record before `end` has a value for a key of that kind, and no later tombstone.
 * `rest` is the key behind its kind; null: any. */
static bool is_left_before(size_t end, int32_t kind, struct bytes rest)
{
    for (size_t i = 0; i < end; i++) {
        struct bytes key = fx.records[i].record.key;
        bool is_left = coord_record_kind(key) == kind && fx.records[i].record.value.data != NULL &&
                       (rest.data == NULL || bytes_equal(bytes_part(key, 2, key.len - 2), rest));
        for (size_t k = i + 1; is_left && k < end; k++) {
            is_left = !bytes_equal(fx.records[k].record.key, key);
        }
        if (is_left) {
            return true;
        }
    }
    return false;
}

/* Apache Kafka does not load a log in which a tombstone leaves records that depend on its key. */
static void tombstones_come_in_the_order_that_kafka_needs(void **state)
{
    static const struct {
        int32_t kind, dependent;
    } RULES[] = { { 5, 8 }, { 5, 7 }, { 6, 7 }, { 3, 5 }, { 3, 6 } };
    size_t n_checked = 0;
    (void)state;
    open_with(4, NULL);
    classic_sync(classic_join(text_of(""), 0), ALL);
    assert_reply(beat("y", 0, 0), 2, 0);
    assert_reply(beat("z", 0, 0), 3, 0);
    assert_reply(beat("y", -1, UNSAID), -1, UNSAID);
    assert_reply(beat("z", -1, UNSAID), -1, UNSAID);
    for (size_t i = 0; i < fx.n_records; i++) {
        struct bytes key = fx.records[i].record.key;
        int32_t kind = coord_record_kind(key);
        struct bytes member = kind == 5 ? bytes_part(key, 2, key.len - 2) : bytes_of(NULL, 0);
        for (size_t r = 0; fx.records[i].record.value.data == NULL && r < countof(RULES); r++) {
            assert_false(RULES[r].kind == kind && is_left_before(i, RULES[r].dependent, member));
            n_checked += RULES[r].kind == kind;
        }
    }
    assert_int_equal(n_checked, 3 * 2 + 1 + 2); /* three members, the target, the group */
    close_fixture();
}

/* Both conversions, with the log cut behind each record: a new member always gets its share. */
static void every_prefix_of_a_conversion_loads(void **state)
{
    (void)state;
    for (size_t cut = 1, n_records = 1; cut <= n_records; cut++) {
        open_with(4, NULL);
        classic_sync(classic_join(text_of(""), 0), ALL);
        assert_reply(beat("z", 0, 0), 2, 0);
        assert_reply(beat("z", -1, UNSAID), -1, UNSAID);
        for (n_records = fx.n_records; fx.n_records > cut; fx.n_committed = --fx.n_records) {
            free((uint8_t *)fx.records[fx.n_records - 1].record.key.data);
            free((uint8_t *)fx.records[fx.n_records - 1].record.value.data);
        }
        fixture_reload(&fx);
        assert_error(beat("y", 0, 0)->out.error, KAFKA_NONE);
        assert_in_range(consumer_member(group(), text_of("y"))->target.n, 1, 4);
        close_fixture();
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_group_changes_its_protocol_while_it_works),
        cmocka_unit_test(a_downgrade_below_level_13_survives_a_failover),
        cmocka_unit_test(a_static_member_converts_a_stable_group_back_without_a_rebalance),
        cmocka_unit_test(partitions_being_revoked_stay_with_a_converted_member),
        cmocka_unit_test(the_migration_policy_is_kept),
        cmocka_unit_test(tombstones_come_in_the_order_that_kafka_needs),
        cmocka_unit_test(every_prefix_of_a_conversion_loads),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
