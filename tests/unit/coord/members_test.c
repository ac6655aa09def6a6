/* Members of classic groups: joining, syncing, leaving, going silent, coming back; what survives a
 * change of the coordinator. */
#include "group_fixture.h"

#include "coord/groups/classic/classic.h"

#include <chronik/base/random.h>

#define NEW text_of("")

/* ---- joining ----------------------------------------------------------------------------------*/

static void from_version_4_on_a_member_asks_for_its_id_first(void **state)
{
    struct group_fixture fx;
    (void)state;
    fixture_open(&fx, NULL);
    struct fixture_join *first = fixture_join(&fx, "g", NEW, NULL, 4);
    assert_true(first->done);
    assert_error(first->out.error, KAFKA_MEMBER_ID_REQUIRED);
    assert_true(text_starts_with(first->out.member_id, "client-"));
    assert_string_equal(fixture_state(&fx, "g"), "Empty");

    struct fixture_join *second =
        fixture_joined(&fx, fixture_join(&fx, "g", first->out.member_id, NULL, 4));
    assert_error(second->out.error, KAFKA_NONE);
    assert_int_equal(second->out.generation, 1);
    assert_true(text_equal(second->out.leader, first->out.member_id));
    assert_true(text_is(second->out.protocol_name, "range"));
    assert_int_equal(second->out.n_members, 1);
    fixture_close(&fx);
}

static void a_member_id_that_was_not_given_out_is_unknown(void **state)
{
    struct group_fixture fx;
    (void)state;
    fixture_open(&fx, NULL);
    struct fixture_join *stranger = fixture_join(&fx, "g", text_of("stranger"), NULL, 4);
    assert_error(stranger->out.error, KAFKA_UNKNOWN_MEMBER_ID);
    assert_null(fixture_state(&fx, "g"));
    fixture_stable(&fx, "h");
    stranger = fixture_join(&fx, "h", text_of("stranger"), NULL, 4);
    assert_error(stranger->out.error, KAFKA_UNKNOWN_MEMBER_ID);
    fixture_close(&fx);
}

static void a_refused_member_gets_the_reason(void **state)
{
    struct group_fixture fx;
    (void)state;
    fixture_open(&fx, (const char *[]){ "group.max.session.timeout.ms=50000", NULL });
    fixture_stable(&fx, "g");
    struct fixture_join *join = fixture_prepare_join(&fx, "g", NEW, NULL, 3);
    join->in.session_timeout_ms = 50001;
    fixture_send_join(&fx, join);
    assert_error(join->out.error, KAFKA_INVALID_SESSION_TIMEOUT);

    join = fixture_prepare_join(&fx, "g", NEW, NULL, 3);
    join->in.protocol_type = text_of("connect");
    fixture_send_join(&fx, join);
    assert_error(join->out.error, KAFKA_INCONSISTENT_GROUP_PROTOCOL);

    join = fixture_prepare_join(&fx, "g", NEW, NULL, 3);
    join->protocols[0].name = join->protocols[1].name = text_of("sticky");
    fixture_send_join(&fx, join);
    assert_error(join->out.error, KAFKA_INCONSISTENT_GROUP_PROTOCOL);

    join = fixture_prepare_join(&fx, "new", NEW, NULL, 3);
    join->in.n_protocols = 0;
    fixture_send_join(&fx, join);
    assert_error(join->out.error, KAFKA_INCONSISTENT_GROUP_PROTOCOL);
    assert_null(fixture_state(&fx, "new"));

    join = fixture_join(&fx, "", NEW, NULL, 3);
    assert_error(join->out.error, KAFKA_INVALID_GROUP_ID);
    fixture_close(&fx);
}

static void a_group_has_no_more_members_than_it_may(void **state)
{
    struct group_fixture fx;
    (void)state;
    fixture_open(&fx, (const char *[]){ "group.max.size=1", NULL });
    fixture_stable(&fx, "g");
    struct fixture_join *second = fixture_join(&fx, "g", NEW, NULL, 3);
    assert_true(second->done);
    assert_error(second->out.error, KAFKA_GROUP_MAX_SIZE_REACHED);
    assert_string_equal(fixture_state(&fx, "g"), "Stable");
    fixture_close(&fx);
}

static void what_members_say_is_bounded(void **state)
{
    struct group_fixture fx;
    (void)state;
    fixture_open(&fx, NULL);
    char *large = mem_zalloc(GROUP_BYTES_MAX);
    struct fixture_join *join = fixture_prepare_join(&fx, "g", NEW, NULL, 3);
    join->protocols[0].metadata = bytes_of(large, GROUP_BYTES_MAX);
    fixture_send_join(&fx, join);
    assert_error(join->out.error, KAFKA_GROUP_MAX_SIZE_REACHED);
    free(large);
    fixture_close(&fx);
}

static void the_memory_of_all_groups_is_bounded(void **state)
{
    struct group_fixture fx;
    enum kafka_error error;
    unsigned n = 0;
    (void)state;
    fixture_open(&fx, NULL);
    fx.accounts.of[ACCOUNT_MEMBERS].max = 10000;
    do {
        char group[16];
        snprintf(group, sizeof group, "g-%u", n++);
        error = (enum kafka_error)fixture_join(&fx, group, NEW, NULL, 4)->out.error;
    } while (error == KAFKA_MEMBER_ID_REQUIRED);
    assert_error(error, KAFKA_COORDINATOR_NOT_AVAILABLE);
    assert_true(n > 10 && fx.accounts.of[ACCOUNT_MEMBERS].used <= 10000);
    fixture_close(&fx);
}

static void members_stay_when_the_memory_is_used_up(void **state)
{
    struct group_fixture fx;
    (void)state;
    fixture_open(&fx, NULL);
    struct fixture_join *member = fixture_stable(&fx, "g");
    struct account *account = &fx.accounts.of[ACCOUNT_MEMBERS];
    account->max = account->known_max = account->used;
    struct fixture_join *again = fixture_join(&fx, "g", member->out.member_id, NULL, 3);
    assert_error(again->out.error, KAFKA_NONE);
    assert_int_equal(again->out.generation, 2);
    assert_error(fixture_join(&fx, "g", NEW, NULL, 3)->out.error, KAFKA_COORDINATOR_NOT_AVAILABLE);
    assert_error(fixture_join(&fx, "h", NEW, NULL, 3)->out.error, KAFKA_COORDINATOR_NOT_AVAILABLE);
    assert_null(fixture_state(&fx, "h"));
    fixture_close(&fx);
}

static void groups_that_only_the_log_knows_take_no_place_of_members(void **state)
{
    struct group_fixture fx;
    (void)state;
    fixture_open(&fx, NULL);
    struct fixture_join *member = fixture_stable(&fx, "left");
    fixture_commit_offset(&fx, "left", member->out.member_id, 1, "t", 1);
    assert_true(fx.accounts.of[ACCOUNT_MEMBERS].used > 0);
    fixture_leave(&fx, "left", member->out.member_id);
    fixture_commit_offset(&fx, "simple", NEW, -1, "t", 1);
    assert_string_equal(fixture_state(&fx, "left"), "Empty");
    assert_int_equal(fx.accounts.of[ACCOUNT_MEMBERS].used, 0);
    fixture_close(&fx);
}

/* ---- rebalances -------------------------------------------------------------------------------*/

/* Two members in a stable group; the first leads. */
struct pair {
    struct fixture_join *leader, *other;
};

static struct pair make_pair(struct group_fixture *fx, const char *group)
{
    struct fixture_join *first = fixture_stable(fx, group);
    struct fixture_join *second = fixture_join(fx, group, NEW, NULL, 3);
    struct fixture_join *again = fixture_join(fx, group, first->out.member_id, NULL, 3);
    assert_true(second->done && again->done);
    struct fixture_sync *follower = fixture_sync(fx, group, &second->out, false);
    assert_false(follower->done);
    assert_true(fixture_sync(fx, group, &again->out, true)->done);
    assert_true(follower->done);
    return (struct pair){ again, second };
}

static void the_share_of_a_member_that_says_too_much_goes_to_the_others(void **state)
{
    struct group_fixture fx;
    (void)state;
    fixture_open(&fx, NULL);
    struct pair pair = make_pair(&fx, "g");
    char *large = mem_zalloc(GROUP_BYTES_MAX);
    struct fixture_join *join = fixture_prepare_join(&fx, "g", pair.other->out.member_id, NULL, 3);
    join->protocols[0].metadata = bytes_of(large, GROUP_BYTES_MAX);
    fixture_send_join(&fx, join);
    assert_error(join->out.error, KAFKA_GROUP_MAX_SIZE_REACHED);
    assert_error(
        fixture_heartbeat(&fx, "g", pair.leader->out.member_id, pair.leader->out.generation),
        KAFKA_REBALANCE_IN_PROGRESS);
    free(large);
    fixture_close(&fx);
}

static void a_rebalance_ends_the_moment_all_known_members_are_in(void **state)
{
    struct group_fixture fx;
    (void)state;
    fixture_open(&fx, NULL);
    struct fixture_join *first = fixture_stable(&fx, "g");
    struct fixture_join *second = fixture_join(&fx, "g", NEW, NULL, 3);
    assert_false(second->done);
    assert_string_equal(fixture_state(&fx, "g"), "PreparingRebalance");
    assert_error(fixture_heartbeat(&fx, "g", first->out.member_id, 1), KAFKA_REBALANCE_IN_PROGRESS);

    struct fixture_join *again = fixture_join(&fx, "g", first->out.member_id, NULL, 3);
    assert_true(second->done && again->done);
    assert_int_equal(again->out.generation, 2);
    assert_int_equal(again->out.n_members, 2);
    assert_int_equal(second->out.n_members, 0);
    assert_true(text_equal(second->out.leader, first->out.member_id));
    assert_string_equal(fixture_state(&fx, "g"), "CompletingRebalance");
    fixture_close(&fx);
}

static void a_rebalance_shows_what_members_still_have(void **state)
{
    struct describe_groups_response_group group = describe_groups_response_group_default;
    struct group_fixture fx;
    (void)state;
    fixture_open(&fx, NULL);
    struct fixture_join *first = fixture_stable(&fx, "g");
    fixture_join(&fx, "g", NEW, NULL, 3);
    assert_true(groups_describe(fx.groups, text_of("g"), &fx.arena, &group));
    assert_true(text_is(group.group_state, "PreparingRebalance"));
    size_t shown = 0;
    for (int32_t i = 0; i < group.n_members; i++) {
        shown += group.members[i].member_assignment.len;
        assert_int_equal(group.members[i].member_metadata.len, 0);
    }
    assert_int_equal(shown, first->out.member_id.len);
    fixture_close(&fx);
}

static void each_member_gets_its_assignment_once_it_is_committed(void **state)
{
    struct group_fixture fx;
    (void)state;
    fixture_open(&fx, NULL);
    struct fixture_join *first = fixture_stable(&fx, "g");
    struct fixture_join *second = fixture_join(&fx, "g", NEW, NULL, 3);
    struct fixture_join *again = fixture_join(&fx, "g", first->out.member_id, NULL, 3);
    fx.commits_at_once = false;
    struct fixture_sync *follower = fixture_sync(&fx, "g", &second->out, false);
    struct fixture_sync *leader = fixture_sync(&fx, "g", &again->out, true);
    assert_false(follower->done);
    assert_false(leader->done);
    fixture_commit(&fx);
    assert_true(follower->done && leader->done);
    assert_true(bytes_equal(follower->out.assignment,
                            bytes_of(second->out.member_id.data, second->out.member_id.len)));
    assert_true(bytes_equal(leader->out.assignment,
                            bytes_of(first->out.member_id.data, first->out.member_id.len)));
    assert_string_equal(fixture_state(&fx, "g"), "Stable");
    fixture_close(&fx);
}

static void an_assignment_that_cannot_be_kept_sends_all_into_another_rebalance(void **state)
{
    struct group_fixture fx;
    (void)state;
    fixture_open(&fx, NULL);
    struct fixture_join *join = fixture_joined(&fx, fixture_join(&fx, "g", NEW, NULL, 3));
    fx.refuse = KAFKA_COORDINATOR_NOT_AVAILABLE;
    struct fixture_sync *sync = fixture_sync(&fx, "g", &join->out, true);
    assert_true(sync->done);
    assert_error(sync->out.error, KAFKA_COORDINATOR_NOT_AVAILABLE);
    assert_string_equal(fixture_state(&fx, "g"), "PreparingRebalance");
    fx.refuse = KAFKA_NONE;
    join = fixture_join(&fx, "g", join->out.member_id, NULL, 3);
    assert_true(join->done);
    assert_int_equal(join->out.generation, 2);
    assert_error(fixture_sync(&fx, "g", &join->out, true)->out.error, KAFKA_NONE);
    fixture_close(&fx);
}

static void an_assignment_that_is_not_committed_in_time_is_not_told(void **state)
{
    struct group_fixture fx;
    (void)state;
    fixture_open(&fx, NULL);
    struct fixture_join *join = fixture_joined(&fx, fixture_join(&fx, "g", NEW, NULL, 3));
    fx.commits_at_once = false;
    struct fixture_sync *sync = fixture_sync(&fx, "g", &join->out, true);
    fixture_fail_waits(&fx, KAFKA_COORDINATOR_NOT_AVAILABLE);
    assert_true(sync->done);
    assert_error(sync->out.error, KAFKA_COORDINATOR_NOT_AVAILABLE);
    assert_int_equal(sync->out.assignment.len, 0);
    fixture_close(&fx);
}

static void the_first_rebalance_waits_for_more_members(void **state)
{
    struct group_fixture fx;
    (void)state;
    fixture_open(&fx, (const char *[]){ "group.initial.rebalance.delay.ms=30", NULL });
    struct fixture_join *first = fixture_join(&fx, "g", NEW, NULL, 3);
    struct fixture_join *second = fixture_join(&fx, "g", NEW, NULL, 3);
    assert_false(first->done || second->done);
    fixture_joined(&fx, first);
    assert_true(second->done);
    assert_int_equal(first->out.n_members, 2);
    assert_int_equal(first->out.generation, 1);
    fixture_close(&fx);
}

static void a_member_that_does_not_join_in_time_is_removed(void **state)
{
    struct group_fixture fx;
    (void)state;
    fixture_open(&fx, NULL);
    struct fixture_join *lazy = fixture_prepare_join(&fx, "g", NEW, NULL, 3);
    lazy->in.rebalance_timeout_ms = 20;
    fixture_send_join(&fx, lazy);
    fixture_joined(&fx, lazy);
    fixture_sync(&fx, "g", &lazy->out, true);
    struct fixture_join *eager = fixture_prepare_join(&fx, "g", NEW, NULL, 3);
    eager->in.rebalance_timeout_ms = 20;
    fixture_send_join(&fx, eager);
    assert_false(eager->done);
    fixture_joined(&fx, eager);
    assert_error(eager->out.error, KAFKA_NONE);
    assert_int_equal(eager->out.n_members, 1);
    assert_error(fixture_heartbeat(&fx, "g", lazy->out.member_id, 2), KAFKA_UNKNOWN_MEMBER_ID);
    fixture_close(&fx);
}

static bool is_preparing(void *arg)
{
    return strcmp(fixture_state(arg, "g"), "PreparingRebalance") == 0;
}

static void a_member_that_does_not_sync_in_time_is_removed(void **state)
{
    struct group_fixture fx;
    (void)state;
    fixture_open(&fx, NULL);
    struct fixture_join *one = fixture_prepare_join(&fx, "g", NEW, NULL, 3);
    struct fixture_join *two = fixture_prepare_join(&fx, "g", NEW, NULL, 3);
    one->in.rebalance_timeout_ms = two->in.rebalance_timeout_ms = 400;
    fixture_send_join(&fx, one);
    fixture_send_join(&fx, two);
    fixture_joined(&fx, one);
    assert_int_equal(one->out.n_members, 2);
    struct fixture_sync *sync = fixture_sync(&fx, "g", &one->out, true);
    assert_true(sync->done);
    fixture_run_until(&fx, is_preparing, &fx);
    assert_error(fixture_heartbeat(&fx, "g", one->out.member_id, 1), KAFKA_REBALANCE_IN_PROGRESS);
    assert_error(fixture_heartbeat(&fx, "g", two->out.member_id, 1), KAFKA_UNKNOWN_MEMBER_ID);
    fixture_close(&fx);
}

static void a_silent_member_is_removed(void **state)
{
    struct group_fixture fx;
    (void)state;
    fixture_open(&fx, NULL);
    struct fixture_join *join = fixture_prepare_join(&fx, "g", NEW, NULL, 3);
    join->in.session_timeout_ms = 20;
    fixture_send_join(&fx, join);
    fixture_joined(&fx, join);
    fixture_sync(&fx, "g", &join->out, true);
    fixture_run_until(&fx, fixture_group_is_empty, &fx);
    fixture_assert_rebalance(&fx, "a member's session timed out");
    assert_error(fixture_heartbeat(&fx, "g", join->out.member_id, 1), KAFKA_UNKNOWN_MEMBER_ID);
    fixture_close(&fx);
}

/* Otherwise a member could be removed right after it has received its partitions. */
static void a_late_sync_renews_the_session(void **state)
{
    struct group_fixture fx;
    (void)state;
    fixture_open(&fx, NULL);
    struct pair pair = make_pair(&fx, "g");
    struct classic_member *member =
        classic_member(classic_find(fx.groups, text_of("g")), pair.other->out.member_id);
    member_set_session(member, 1);
    assert_error(fixture_sync(&fx, "g", &pair.other->out, false)->out.error, KAFKA_NONE);
    fixture_run_ms(&fx, 5);
    assert_string_equal(fixture_state(&fx, "g"), "Stable");
    fixture_close(&fx);
}

static void the_leader_may_ask_for_a_rebalance_and_others_with_new_metadata(void **state)
{
    struct group_fixture fx;
    (void)state;
    fixture_open(&fx, NULL);
    struct pair pair = make_pair(&fx, "g");
    struct fixture_join *same = fixture_join(&fx, "g", pair.other->out.member_id, NULL, 3);
    assert_true(same->done);
    assert_int_equal(same->out.generation, 2);
    assert_string_equal(fixture_state(&fx, "g"), "Stable");

    struct fixture_join *changed =
        fixture_prepare_join(&fx, "g", pair.other->out.member_id, NULL, 3);
    changed->protocols[0].metadata = bytes_of("news", 4);
    fixture_send_join(&fx, changed);
    assert_false(changed->done);
    assert_true(fixture_join(&fx, "g", pair.leader->out.member_id, NULL, 3)->done);
    assert_int_equal(changed->out.generation, 3);
    fixture_close(&fx);
}

static void the_protocol_that_most_prefer_is_chosen_among_those_that_all_know(void **state)
{
    struct group_fixture fx;
    (void)state;
    fixture_open(&fx, (const char *[]){ "group.initial.rebalance.delay.ms=5", NULL });
    struct fixture_join *joins[3];
    for (size_t i = 0; i < 3; i++) {
        joins[i] = fixture_prepare_join(&fx, "g", NEW, NULL, 3);
        joins[i]->protocols[0].name = text_of(i == 0 ? "range" : "roundrobin");
        joins[i]->protocols[1].name = text_of(i == 0 ? "roundrobin" : "range");
        fixture_send_join(&fx, joins[i]);
    }
    fixture_joined(&fx, joins[0]);
    assert_true(text_is(joins[0]->out.protocol_name, "roundrobin"));
    fixture_close(&fx);
}

static void a_rebalance_keeps_the_kind_of_a_group_whose_members_have_left(void **state)
{
    struct group_fixture fx;
    (void)state;
    fixture_open(&fx, NULL);
    struct fixture_join *first = fixture_stable(&fx, "g");
    struct fixture_join *later = fixture_join(&fx, "g", NEW, NULL, 4);
    assert_error(later->out.error, KAFKA_MEMBER_ID_REQUIRED);
    struct fixture_join *second = fixture_join(&fx, "g", NEW, "static", 5);
    assert_error(fixture_leave(&fx, "g", first->out.member_id), KAFKA_NONE);
    const struct leave_group_request_member who = { .member_id = NEW,
                                                    .group_instance_id = text_of("static") };
    struct leave_group_response_member left;
    groups_leave(fx.groups, text_of("g"), &who, 1, &left);
    assert_error(second->out.error, KAFKA_UNKNOWN_MEMBER_ID);
    assert_string_equal(fixture_state(&fx, "g"), "PreparingRebalance");

    struct fixture_join *other = fixture_prepare_join(&fx, "g", NEW, NULL, 3);
    other->in.protocol_type = text_of("connect");
    fixture_send_join(&fx, other);
    assert_true(other->done);
    assert_error(other->out.error, KAFKA_INCONSISTENT_GROUP_PROTOCOL);
    assert_error(
        fixture_joined(&fx, fixture_join(&fx, "g", later->out.member_id, NULL, 4))->out.error,
        KAFKA_NONE);
    fixture_close(&fx);
}

static void old_generations_and_other_protocols_cannot_sync(void **state)
{
    struct group_fixture fx;
    (void)state;
    fixture_open(&fx, NULL);
    struct fixture_join *join = fixture_joined(&fx, fixture_join(&fx, "g", NEW, NULL, 3));
    struct join_group_response old = join->out;
    old.generation = 0;
    assert_error(fixture_sync(&fx, "g", &old, true)->out.error, KAFKA_ILLEGAL_GENERATION);
    old = join->out;
    old.member_id = text_of("stranger");
    assert_error(fixture_sync(&fx, "g", &old, true)->out.error, KAFKA_UNKNOWN_MEMBER_ID);
    assert_error(fixture_sync(&fx, "nowhere", &old, true)->out.error, KAFKA_UNKNOWN_MEMBER_ID);
    assert_error(fixture_heartbeat(&fx, "g", join->out.member_id, 7), KAFKA_ILLEGAL_GENERATION);
    fixture_close(&fx);
}

static void a_retried_request_answers_the_one_before(void **state)
{
    struct group_fixture fx;
    (void)state;
    fixture_open(&fx, NULL);
    struct pair pair = make_pair(&fx, "g");
    struct fixture_join *once = fixture_join(&fx, "g", pair.leader->out.member_id, NULL, 3);
    struct fixture_join *twice = fixture_join(&fx, "g", pair.leader->out.member_id, NULL, 3);
    assert_true(once->done);
    assert_error(once->out.error, KAFKA_REBALANCE_IN_PROGRESS);
    assert_false(twice->done);
    struct fixture_join *other = fixture_join(&fx, "g", pair.other->out.member_id, NULL, 3);
    assert_true(twice->done && other->done);
    struct fixture_sync *first = fixture_sync(&fx, "g", &other->out, false);
    struct fixture_sync *second = fixture_sync(&fx, "g", &other->out, false);
    assert_true(first->done);
    assert_false(second->done);
    assert_true(fixture_sync(&fx, "g", &twice->out, true)->done);
    assert_true(second->done);
    fixture_close(&fx);
}

/* ---- leaving ----------------------------------------------------------------------------------*/

static void a_leaving_member_is_removed_at_once(void **state)
{
    struct group_fixture fx;
    (void)state;
    fixture_open(&fx, NULL);
    struct pair pair = make_pair(&fx, "g");
    assert_error(fixture_leave(&fx, "g", pair.leader->out.member_id), KAFKA_NONE);
    assert_error(fixture_leave(&fx, "g", pair.leader->out.member_id), KAFKA_UNKNOWN_MEMBER_ID);
    assert_error(fixture_leave(&fx, "nowhere", NEW), KAFKA_UNKNOWN_MEMBER_ID);
    assert_string_equal(fixture_state(&fx, "g"), "PreparingRebalance");
    struct fixture_join *again = fixture_join(&fx, "g", pair.other->out.member_id, NULL, 3);
    assert_true(again->done);
    assert_true(text_equal(again->out.leader, pair.other->out.member_id));

    assert_error(fixture_leave(&fx, "g", pair.other->out.member_id), KAFKA_NONE);
    assert_string_equal(fixture_state(&fx, "g"), "Empty");
    fixture_close(&fx);
}

static void a_leaving_member_that_waits_is_answered(void **state)
{
    struct group_fixture fx;
    (void)state;
    fixture_open(&fx, NULL);
    struct pair pair = make_pair(&fx, "g");
    struct fixture_join *waiting = fixture_join(&fx, "g", pair.leader->out.member_id, NULL, 3);
    assert_error(fixture_leave(&fx, "g", pair.leader->out.member_id), KAFKA_NONE);
    assert_true(waiting->done);
    assert_error(waiting->out.error, KAFKA_UNKNOWN_MEMBER_ID);
    fixture_close(&fx);
}

/* ---- another coordinator ----------------------------------------------------------------------*/

static void a_new_coordinator_knows_the_last_stable_generation(void **state)
{
    struct group_fixture fx;
    (void)state;
    fixture_open(&fx, NULL);
    struct pair pair = make_pair(&fx, "g");
    fixture_reload(&fx);
    assert_string_equal(fixture_state(&fx, "g"), "Stable");
    assert_error(fixture_heartbeat(&fx, "g", pair.leader->out.member_id, 2), KAFKA_NONE);
    assert_error(fixture_heartbeat(&fx, "g", pair.other->out.member_id, 2), KAFKA_NONE);
    struct fixture_sync *sync = fixture_sync(&fx, "g", &pair.other->out, false);
    assert_true(sync->done);
    assert_true(bytes_equal(sync->out.assignment, bytes_of(pair.other->out.member_id.data,
                                                           pair.other->out.member_id.len)));
    struct fixture_join *join = fixture_join(&fx, "g", pair.leader->out.member_id, NULL, 3);
    assert_true(fixture_join(&fx, "g", pair.other->out.member_id, NULL, 3)->done);
    assert_true(join->done);
    assert_int_equal(join->out.generation, 3);
    fixture_close(&fx);
}

static void a_new_coordinator_waits_a_session_for_each_member(void **state)
{
    struct group_fixture fx;
    (void)state;
    fixture_open(&fx, NULL);
    struct fixture_join *join = fixture_prepare_join(&fx, "g", NEW, NULL, 3);
    join->in.session_timeout_ms = 30;
    fixture_send_join(&fx, join);
    fixture_joined(&fx, join);
    fixture_sync(&fx, "g", &join->out, true);
    fixture_reload(&fx);
    fixture_run_until(&fx, fixture_group_is_empty, &fx);
    fixture_reload(&fx);
    assert_string_equal(fixture_state(&fx, "g"), "Empty");
    fixture_close(&fx);
}

static void waiting_members_learn_that_the_coordinator_has_moved(void **state)
{
    struct group_fixture fx;
    (void)state;
    fixture_open(&fx, NULL);
    struct pair pair = make_pair(&fx, "g");
    struct fixture_join *leader = fixture_join(&fx, "g", pair.leader->out.member_id, NULL, 3);
    struct fixture_join *join = fixture_join(&fx, "g", pair.other->out.member_id, NULL, 3);
    assert_true(join->done && leader->done);
    struct fixture_sync *sync = fixture_sync(&fx, "g", &join->out, false);
    struct fixture_join *newcomer = fixture_join(&fx, "h", NEW, NULL, 3);
    fixture_reload(&fx);
    assert_true(sync->done && newcomer->done);
    assert_error(sync->out.error, KAFKA_NOT_COORDINATOR);
    assert_error(newcomer->out.error, KAFKA_NOT_COORDINATOR);
    fixture_close(&fx);
}

/* ---- anything ---------------------------------------------------------------------------------*/

enum { ACTORS = 8 };

struct actor {
    struct text id;
    const char *instance;
    struct fixture_join *join;
    struct fixture_sync *sync;
    int32_t generation;
};

static void hear(struct actor *actor)
{
    if (actor->join != NULL && actor->join->done) {
        if (actor->join->out.error == KAFKA_NONE ||
            actor->join->out.error == KAFKA_MEMBER_ID_REQUIRED) {
            actor->id = actor->join->out.member_id;
            actor->generation = actor->join->out.generation;
        }
        if (actor->join->out.error == KAFKA_UNKNOWN_MEMBER_ID ||
            actor->join->out.error == KAFKA_FENCED_INSTANCE_ID) {
            actor->id = NEW;
        }
    }
}

static void act(struct group_fixture *fx, struct actor *actor, struct prng *prng)
{
    const char *group = prng_percent(prng, 80) ? "g" : "h";
    bool idle = actor->join == NULL || actor->join->done;
    hear(actor);
    switch (prng_below(prng, 7)) {
    case 0:
    case 1:
        if (idle && (actor->sync == NULL || actor->sync->done)) {
            actor->join = fixture_prepare_join(fx, group, actor->id, actor->instance,
                                               (int16_t)(5 * prng_below(prng, 2)));
            actor->join->in.rebalance_timeout_ms = 3;
            actor->join->in.session_timeout_ms = 10;
            fixture_send_join(fx, actor->join);
        }
        break;
    case 2:
        if (actor->join != NULL && idle && actor->join->out.error == KAFKA_NONE) {
            actor->sync = fixture_sync(fx, group, &actor->join->out,
                                       text_equal(actor->id, actor->join->out.leader));
        }
        break;
    case 3:
        fixture_heartbeat(fx, group, actor->id, actor->generation);
        break;
    case 4:
        fixture_commit_offset(fx, group, actor->id, actor->generation, "t",
                              (int64_t)prng_below(prng, 100));
        break;
    case 5:
        if (prng_percent(prng, 20)) {
            fixture_leave(fx, group, actor->id);
        }
        break;
    default:
        fixture_commit(fx);
    }
}

/* No request is answered twice (the fixture checks that), and the state is what the log says. */
static void whatever_members_do_the_log_gives_the_same_state(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 20; seed++) {
        struct actor actors[ACTORS] = { { .id = { 0 } } };
        struct prng prng;
        struct group_fixture fx;
        prng_init(&prng, seed);
        fixture_open(&fx, NULL);
        for (size_t i = 0; i < ACTORS; i++) {
            actors[i].id = NEW;
            actors[i].instance = i < 2 ? "i" : NULL;
        }
        for (unsigned step = 0; step < 400; step++) {
            fx.commits_at_once = prng_percent(&prng, 70);
            fx.refuse = prng_percent(&prng, 5) ? KAFKA_COORDINATOR_NOT_AVAILABLE : KAFKA_NONE;
            act(&fx, &actors[prng_below(&prng, ACTORS)], &prng);
            if (prng_percent(&prng, 10)) {
                fixture_run_ms(&fx, 1);
            }
            if (prng_percent(&prng, 1)) {
                fx.refuse = KAFKA_NONE;
                fixture_reload(&fx);
            }
        }
        assert_true(groups_hash(fx.groups) == fixture_replay_hash(&fx, false));
        assert_true(groups_hash(fx.groups) == fixture_replay_hash(&fx, true));
        fixture_close(&fx);
    }
}

static void a_generation_wraps_to_one(void **state)
{
    struct group_fixture fx;
    (void)state;
    fixture_open(&fx, NULL);
    struct text id = fixture_stable(&fx, "g")->out.member_id;
    classic_find(fx.groups, text_of("g"))->generation = INT32_MAX - 1;
    for (int i = 0; i < 2; i++) {
        const struct fixture_join *join = fixture_joined(&fx, fixture_join(&fx, "g", id, NULL, 3));
        assert_int_equal(join->out.generation, i == 0 ? INT32_MAX : 1);
        assert_error(fixture_sync(&fx, "g", &join->out, true)->out.error, KAFKA_NONE);
        fixture_reload(&fx);
    }
    assert_error(fixture_heartbeat(&fx, "g", id, INT32_MAX), KAFKA_ILLEGAL_GENERATION);
    assert_error(fixture_heartbeat(&fx, "g", id, 1), KAFKA_NONE);
    fixture_close(&fx);
}

static void a_group_that_never_synced_outlives_its_member(void **state)
{
    struct group_fixture fx;
    (void)state;
    fixture_open(&fx, NULL);
    struct fixture_join *only = fixture_joined(&fx, fixture_join(&fx, "g", NEW, NULL, 3));
    assert_error(fixture_leave(&fx, "g", only->out.member_id), KAFKA_NONE);
    assert_string_equal(fixture_state(&fx, "g"), "Empty");
    assert_error(groups_delete(fx.groups, text_of("g")), KAFKA_NONE);
    fixture_close(&fx);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_group_that_never_synced_outlives_its_member),
        cmocka_unit_test(from_version_4_on_a_member_asks_for_its_id_first),
        cmocka_unit_test(a_member_id_that_was_not_given_out_is_unknown),
        cmocka_unit_test(a_refused_member_gets_the_reason),
        cmocka_unit_test(a_group_has_no_more_members_than_it_may),
        cmocka_unit_test(what_members_say_is_bounded),
        cmocka_unit_test(the_memory_of_all_groups_is_bounded),
        cmocka_unit_test(members_stay_when_the_memory_is_used_up),
        cmocka_unit_test(groups_that_only_the_log_knows_take_no_place_of_members),
        cmocka_unit_test(the_share_of_a_member_that_says_too_much_goes_to_the_others),
        cmocka_unit_test(a_rebalance_ends_the_moment_all_known_members_are_in),
        cmocka_unit_test(a_rebalance_shows_what_members_still_have),
        cmocka_unit_test(each_member_gets_its_assignment_once_it_is_committed),
        cmocka_unit_test(an_assignment_that_cannot_be_kept_sends_all_into_another_rebalance),
        cmocka_unit_test(an_assignment_that_is_not_committed_in_time_is_not_told),
        cmocka_unit_test(the_first_rebalance_waits_for_more_members),
        cmocka_unit_test(a_member_that_does_not_join_in_time_is_removed),
        cmocka_unit_test(a_member_that_does_not_sync_in_time_is_removed),
        cmocka_unit_test(a_silent_member_is_removed),
        cmocka_unit_test(a_late_sync_renews_the_session),
        cmocka_unit_test(the_leader_may_ask_for_a_rebalance_and_others_with_new_metadata),
        cmocka_unit_test(the_protocol_that_most_prefer_is_chosen_among_those_that_all_know),
        cmocka_unit_test(a_rebalance_keeps_the_kind_of_a_group_whose_members_have_left),
        cmocka_unit_test(old_generations_and_other_protocols_cannot_sync),
        cmocka_unit_test(a_retried_request_answers_the_one_before),
        cmocka_unit_test(a_leaving_member_is_removed_at_once),
        cmocka_unit_test(a_leaving_member_that_waits_is_answered),
        cmocka_unit_test(a_new_coordinator_knows_the_last_stable_generation),
        cmocka_unit_test(a_new_coordinator_waits_a_session_for_each_member),
        cmocka_unit_test(waiting_members_learn_that_the_coordinator_has_moved),
        cmocka_unit_test(whatever_members_do_the_log_gives_the_same_state),
        cmocka_unit_test(a_generation_wraps_to_one),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
