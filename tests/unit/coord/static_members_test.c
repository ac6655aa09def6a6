/* Static members of classic groups: returning without a rebalance, fencing of duplicates. */
#include "group_fixture.h"

#include "coord/groups/classic/classic.h"

#define NEW text_of("")

static struct fixture_join *stable_static(struct group_fixture *fx, const char *group,
                                          const char *instance)
{
    struct fixture_join *join = fixture_joined(fx, fixture_join(fx, group, NEW, instance, 5));
    assert_error(join->out.error, KAFKA_NONE);
    assert_true(fixture_sync(fx, group, &join->out, true)->done);
    return join;
}

static void a_static_member_comes_back_without_a_rebalance(void **state)
{
    struct group_fixture fx;
    (void)state;
    fixture_open(&fx, NULL);
    struct fixture_join *before = stable_static(&fx, "g", "one");
    struct fixture_join *after = fixture_join(&fx, "g", NEW, "one", 5);
    assert_true(after->done);
    assert_error(after->out.error, KAFKA_NONE);
    assert_int_equal(after->out.generation, 1);
    assert_string_equal(fixture_state(&fx, "g"), "Stable");
    assert_false(text_equal(after->out.member_id, before->out.member_id));
    /* An old client must not think that it leads: its assignment would be dropped. */
    assert_true(text_equal(after->out.leader, before->out.member_id));

    struct fixture_sync *sync = fixture_sync(&fx, "g", &after->out, false);
    assert_true(sync->done);
    assert_true(bytes_equal(sync->out.assignment,
                            bytes_of(before->out.member_id.data, before->out.member_id.len)));
    fixture_close(&fx);
}

static void a_static_leader_that_knows_how_skips_the_assignment(void **state)
{
    struct group_fixture fx;
    (void)state;
    fixture_open(&fx, NULL);
    stable_static(&fx, "g", "one");
    struct fixture_join *after = fixture_join(&fx, "g", NEW, "one", 9);
    assert_true(after->done);
    assert_true(after->out.skip_assignment);
    assert_true(text_equal(after->out.leader, after->out.member_id));
    assert_int_equal(after->out.n_members, 1);
    fixture_close(&fx);
}

static void the_new_id_of_a_static_member_is_told_when_it_is_committed(void **state)
{
    struct group_fixture fx;
    (void)state;
    fixture_open(&fx, NULL);
    stable_static(&fx, "g", "one");
    fx.commits_at_once = false;
    struct fixture_join *after = fixture_join(&fx, "g", NEW, "one", 5);
    assert_false(after->done);
    fixture_commit(&fx);
    assert_true(after->done);
    fx.commits_at_once = true;
    fixture_reload(&fx);
    struct heartbeat_request in = heartbeat_request_default;
    in.group_id = text_of("g");
    in.group_instance_id = text_of("one");
    in.member_id = after->out.member_id;
    in.generation = 1;
    assert_error(groups_heartbeat(fx.groups, &in), KAFKA_NONE);
    fixture_close(&fx);
}

static void a_static_member_that_came_back_and_is_gone_is_taken_out(void **state)
{
    struct group_fixture fx;
    (void)state;
    fixture_open(&fx, NULL);
    stable_static(&fx, "g", "one");
    fx.commits_at_once = false;
    struct fixture_join *after = fixture_prepare_join(&fx, "g", NEW, "one", 5);
    after->in.session_timeout_ms = 5;
    fixture_send_join(&fx, after);
    fixture_run_ms(&fx, 20); /* the commit takes longer than the session */
    fixture_commit(&fx);
    assert_true(after->done);
    fx.commits_at_once = true;
    fixture_run_until(&fx, fixture_group_is_empty, &fx);
    fixture_close(&fx);
}

static void a_duplicate_of_a_static_member_fences_the_one_before(void **state)
{
    struct group_fixture fx;
    (void)state;
    fixture_open(&fx, NULL);
    struct fixture_join *before = stable_static(&fx, "g", "one");
    fixture_join(&fx, "g", NEW, "one", 5);
    struct heartbeat_request in = heartbeat_request_default;
    in.group_id = text_of("g");
    in.group_instance_id = text_of("one");
    in.member_id = before->out.member_id;
    in.generation = 1;
    assert_error(groups_heartbeat(fx.groups, &in), KAFKA_FENCED_INSTANCE_ID);
    in.group_instance_id = text_of("two");
    assert_error(groups_heartbeat(fx.groups, &in), KAFKA_UNKNOWN_MEMBER_ID);
    struct fixture_join *old = fixture_join(&fx, "g", before->out.member_id, "one", 5);
    assert_error(old->out.error, KAFKA_FENCED_INSTANCE_ID);
    fixture_close(&fx);
}

static void a_static_member_that_waits_is_fenced_by_its_duplicate(void **state)
{
    struct group_fixture fx;
    (void)state;
    fixture_open(&fx, (const char *[]){ "group.initial.rebalance.delay.ms=20", NULL });
    struct fixture_join *before = fixture_join(&fx, "g", NEW, "one", 5);
    struct fixture_join *after = fixture_join(&fx, "g", NEW, "one", 5);
    assert_true(before->done);
    assert_error(before->out.error, KAFKA_FENCED_INSTANCE_ID);
    fixture_joined(&fx, after);
    assert_error(after->out.error, KAFKA_NONE);
    assert_int_equal(after->out.n_members, 1);
    fixture_close(&fx);
}

static void a_static_member_that_is_away_keeps_its_place_in_a_rebalance(void **state)
{
    struct group_fixture fx;
    (void)state;
    fixture_open(&fx, NULL);
    struct fixture_join *away = fixture_prepare_join(&fx, "g", NEW, "one", 5);
    away->in.rebalance_timeout_ms = 20;
    fixture_send_join(&fx, away);
    fixture_joined(&fx, away);
    fixture_sync(&fx, "g", &away->out, true);
    struct fixture_join *other = fixture_prepare_join(&fx, "g", NEW, NULL, 3);
    other->in.rebalance_timeout_ms = 20;
    fixture_send_join(&fx, other);
    fixture_joined(&fx, other);
    assert_int_equal(other->out.n_members, 2);
    assert_true(text_equal(other->out.leader, other->out.member_id));
    fixture_close(&fx);
}

static void an_operator_removes_static_members_by_their_instance(void **state)
{
    struct group_fixture fx;
    (void)state;
    fixture_open(&fx, NULL);
    stable_static(&fx, "g", "one");
    const struct leave_group_request_member who[] = {
        { .member_id = text_of(""), .group_instance_id = text_of("two") },
        { .member_id = text_of(""), .group_instance_id = text_of("one") },
    };
    struct leave_group_response_member results[2] = { leave_group_response_member_default,
                                                      leave_group_response_member_default };
    assert_error(groups_leave(fx.groups, text_of("g"), who, 2, results), KAFKA_NONE);
    assert_error(results[0].error, KAFKA_UNKNOWN_MEMBER_ID);
    assert_error(results[1].error, KAFKA_NONE);
    assert_string_equal(fixture_state(&fx, "g"), "Empty");
    fixture_close(&fx);
}

static enum kafka_error heartbeat_of(struct group_fixture *fx, const char *instance,
                                     struct text member, int32_t generation)
{
    struct heartbeat_request in = heartbeat_request_default;
    in.group_id = text_of("g");
    in.group_instance_id = text_of(instance);
    in.member_id = member;
    in.generation = generation;
    return groups_heartbeat(fx->groups, &in);
}

static void a_static_member_whose_new_id_was_lost_with_its_coordinator_may_join_anew(void **state)
{
    struct group_fixture fx;
    (void)state;
    fixture_open(&fx, NULL);
    struct fixture_join *saved = stable_static(&fx, "g", "one");
    fixture_join(&fx, "g", saved->out.member_id, "one", 5); /* the leader begins a rebalance */
    struct fixture_join *lost = fixture_joined(&fx, fixture_join(&fx, "g", NEW, "one", 5));
    assert_error(lost->out.error, KAFKA_NONE);
    fixture_reload(&fx);
    struct fixture_join *again = fixture_join(&fx, "g", lost->out.member_id, "one", 5);
    assert_error(again->out.error, KAFKA_UNKNOWN_MEMBER_ID);
    assert_error(heartbeat_of(&fx, "one", lost->out.member_id, 3), KAFKA_UNKNOWN_MEMBER_ID);
    struct fixture_join *anew = fixture_join(&fx, "g", NEW, "one", 5);
    assert_error(anew->out.error, KAFKA_NONE);
    assert_error(heartbeat_of(&fx, "one", saved->out.member_id, 1), KAFKA_FENCED_INSTANCE_ID);

    fixture_reload(&fx);
    assert_error(heartbeat_of(&fx, "one", anew->out.member_id, 1), KAFKA_NONE);
    assert_error(heartbeat_of(&fx, "one", lost->out.member_id, 3), KAFKA_FENCED_INSTANCE_ID);
    fixture_close(&fx);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_static_member_comes_back_without_a_rebalance),
        cmocka_unit_test(a_static_leader_that_knows_how_skips_the_assignment),
        cmocka_unit_test(the_new_id_of_a_static_member_is_told_when_it_is_committed),
        cmocka_unit_test(a_static_member_that_came_back_and_is_gone_is_taken_out),
        cmocka_unit_test(a_duplicate_of_a_static_member_fences_the_one_before),
        cmocka_unit_test(a_static_member_that_waits_is_fenced_by_its_duplicate),
        cmocka_unit_test(a_static_member_that_is_away_keeps_its_place_in_a_rebalance),
        cmocka_unit_test(an_operator_removes_static_members_by_their_instance),
        cmocka_unit_test(a_static_member_whose_new_id_was_lost_with_its_coordinator_may_join_anew),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
