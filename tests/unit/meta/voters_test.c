/* The voters change while the cluster runs: an observer gets the vote of a voter that is gone. */
#include "meta_cluster.h"

static const int32_t ID = 7; /* IDS[OBSERVER] */

static void admit(struct cluster *k)
{
    const struct meta_admit_node_request request = { .directory = { { 9, OBSERVER } },
                                                     .node_id = ID };
    meta_admit_node(k->nodes[0].c.meta, &request, deadline(k), answered,
                    new_answer(k, META_ADMIT_NODE));
    assert_true(run_until(k, all_answered));
    forget_answers();
}

static void serve(struct cluster *k, unsigned i)
{
    ask_to_register(k, i);
    assert_true(run_until(k, all_answered));
    forget_answers();
    ask_to_serve(k, i);
    assert_true(run_until(k, all_answered));
    forget_answers();
}

static void create(struct cluster *k, unsigned at, const char *name)
{
    ask_to_create(k, at, name);
    assert_true(run_until(k, all_answered));
    const struct meta_create_topics_response *r = answers[0].response;
    assert_int_equal(answers[0].error, KAFKA_NONE);
    assert_int_equal(r->topics[0].error, KAFKA_NONE);
    forget_answers();
}

/* Three voters and an observer; voters that are gone lose their votes at once. */
static void begin(struct cluster *k)
{
    config_set_put(&k->file, text_of("chronik.voter.replace.ms"), text_of("1"));
    k->session_ms = 300;
    k->may_vote = true;
    form(k);
    for (unsigned i = 0; i < NODES; i++) {
        serve(k, i);
    }
    admit(k);
    open_node(k, OBSERVER);
    serve(k, OBSERVER);
}

static bool observer_votes(struct cluster *k)
{
    struct meta_quorum q;
    meta_quorum(k->nodes[leader_of(k)].c.meta, &q);
    bool votes = false;
    for (unsigned i = 0; i < q.n_voters; i++) {
        votes = votes || q.voters[i].id == ID;
    }
    return votes && q.n_voters == NODES && meta_votes(k->nodes[OBSERVER].c.meta, ID);
}

static unsigned lose_a_follower(struct cluster *k)
{
    unsigned dead = (leader_of(k) + 1) % NODES;
    close_node(k, dead);
    say_ended(k, dead);
    return dead;
}

static void an_observer_votes_in_the_place_of_a_dead_voter(void **state)
{
    struct cluster *k = *state;
    begin(k);
    assert_false(observer_votes(k));
    lose_a_follower(k);
    assert_true(run_until(k, observer_votes));
    assert_true(k->nodes[OBSERVER].c.voters_changed > 0);
    create(k, OBSERVER, "with-its-vote");
    assert_equal_images(k);
}

static bool observer_is_added(struct cluster *k)
{
    struct raft_member members[RAFT_MEMBERS_MAX];
    size_t n = meta_members(k->nodes[leader_of(k)].c.meta, members);
    return node_of_raft_id(members[n - 1].id) == ID;
}

static void a_change_follows_the_previous_one_without_the_timer(void **state)
{
    struct cluster *k = *state;
    begin(k);
    lose_a_follower(k);
    assert_true(run_until(k, observer_is_added));
    timer_set_in(&k->nodes[leader_of(k)].c.meta->reconfig, 3600 * NS_PER_S);
    assert_true(run_until(k, observer_votes));
}

/* It hears that its vote is gone, throws its replica away, and waits with a new one. */
static bool the_dead_one_waits_again(struct cluster *k)
{
    for (unsigned i = 0; i < NODES; i++) {
        const struct meta *meta = k->nodes[i].c.meta;
        if (k->nodes[i].up && !meta_votes(meta, IDS[i])) {
            return meta->replica.state == REPLICA_RUNNING && meta_replica_is_empty(meta) &&
                   replica_of_raft_id(meta->replica.config.id) != RAFT_FIRST_REPLICA;
        }
    }
    return false;
}

/* Two would need each other. */
static void three_voters_do_not_become_one(void **state)
{
    struct cluster *k = *state;
    config_set_put(&k->file, text_of("chronik.voters"), text_of("1"));
    begin(k);
    lose_a_follower(k);
    assert_true(run_until(k, observer_votes));
}

static void a_voter_that_comes_back_too_late_has_none(void **state)
{
    struct cluster *k = *state;
    begin(k);
    unsigned dead = lose_a_follower(k);
    assert_true(run_until(k, observer_votes));
    open_node(k, dead);
    serve(k, dead);
    assert_true(run_until(k, the_dead_one_waits_again));
    assert_int_equal(k->nodes[dead].c.dismissed, 1);
    create(k, dead, "without-its-vote");
    assert_equal_images(k);
    close_node(k, dead); /* and it is none after another start */
    say_ended(k, dead);
    open_node(k, dead);
    serve(k, dead);
    assert_true(run_until(k, the_dead_one_waits_again));
    assert_int_equal(k->nodes[dead].c.dismissed, 0);
    assert_equal_images(k);
}

/* It was about to stand for election when it ended: its term is higher than the controller's. */
static void a_voter_that_comes_back_with_a_higher_term_has_none_either(void **state)
{
    struct cluster *k = *state;
    begin(k);
    unsigned dead = (leader_of(k) + 1) % NODES;
    const struct meta *meta = k->nodes[dead].c.meta;
    raft_store_save_vote(meta->replica.store, 0, raft_node_term(meta->replica.node) + 5, 0);
    run_for(k, 20);
    close_node(k, dead);
    say_ended(k, dead);
    assert_true(run_until(k, observer_votes));
    open_node(k, dead);
    serve(k, dead);
    assert_true(run_until(k, the_dead_one_waits_again));
    create(k, dead, "without-its-vote");
    assert_equal_images(k);
}

/* A majority of the new set is enough, without those that the cluster began with. */
static void the_new_voter_counts(void **state)
{
    struct cluster *k = *state;
    begin(k);
    lose_a_follower(k);
    assert_true(run_until(k, observer_votes));
    config_set_put(&k->file, text_of("chronik.voter.replace.ms"), text_of("0"));
    unsigned other = 0;
    while (other == leader_of(k) || !k->nodes[other].up) {
        other++;
    }
    close_node(k, other);
    create(k, OBSERVER, "two-of-three");
    assert_true(image_topic(meta_image(k->nodes[leader_of(k)].c.meta), text_of("two-of-three")) !=
                NULL);
}

/* A voter that an operator removed is not waited for, whatever the settings are. */
static void a_dead_voter_that_is_removed_loses_its_vote_at_once(void **state)
{
    struct cluster *k = *state;
    begin(k);
    config_set_put(&k->file, text_of("chronik.voter.replace.ms"), text_of("0"));
    unsigned dead = lose_a_follower(k);
    run_for(k, 2 * k->session_ms);
    assert_false(observer_votes(k));
    const struct meta_remove_broker_request request = { .id = IDS[dead] };
    meta_remove_broker(k->nodes[leader_of(k)].c.meta, &request, deadline(k), answered,
                       new_answer(k, META_REMOVE_BROKER));
    assert_true(run_until(k, all_answered));
    forget_answers();
    assert_true(run_until(k, observer_votes));
    assert_equal_images(k);
}

static bool two_nodes_vote(struct cluster *k)
{
    struct meta_quorum q;
    meta_quorum(k->nodes[leader_of(k)].c.meta, &q);
    return q.n_voters == 2;
}

/* A snapshot would make the broker close its clients' connections, including the connection that
 * has asked for the drain. */
static void a_drained_voter_gets_the_entries_that_it_missed(void **state)
{
    struct cluster *k = *state;
    k->session_ms = 300;
    k->may_vote = true;
    form(k);
    assert_equal_images(k);
    unsigned leader = leader_of(k), drained = (leader + 1) % NODES;
    char *id = mem_sprintf("%d", (int)IDS[drained]);
    struct meta_change_configs_request_change duty = { .name = text_of("chronik.duty"),
                                                       .value = text_of("draining") };
    struct meta_change_configs_request_resource broker = {
        .type = IMAGE_BROKER, .name = text_of(id), .changes = &duty, .n_changes = 1
    };
    const struct meta_change_configs_request request = { .resources = &broker, .n_resources = 1 };
    k->cut[drained] = true;
    meta_change_configs(k->nodes[leader].c.meta, &request, deadline(k), answered,
                        new_answer(k, META_CHANGE_CONFIGS));
    assert_true(run_until(k, all_answered));
    forget_answers();
    free(id);
    assert_true(run_until(k, two_nodes_vote));
    k->cut[drained] = false;
    assert_true(run_until(k, the_dead_one_waits_again));
    assert_equal_images(k);
    assert_int_equal(k->feeding.n_pieces, 0);
}

/* It may be the controller by now, and the only node that can tell what happened. */
static void a_new_node_may_dial_one_that_was_away(void **state)
{
    struct cluster *k = *state;
    const struct uuid unknown = { { 1 } };
    form(k);
    for (unsigned i = 0; i < NODES; i++) {
        assert_int_equal(meta_check_peer(k->nodes[i].c.meta, ID, &unknown), META_UNKNOWN);
        close_node(k, i);
    }
    open_node(k, 0);
    assert_int_equal(meta_check_peer(k->nodes[0].c.meta, ID, &unknown), META_UNPROVEN);
}

#define WITH_CLUSTER(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH_CLUSTER(an_observer_votes_in_the_place_of_a_dead_voter),
        WITH_CLUSTER(a_change_follows_the_previous_one_without_the_timer),
        WITH_CLUSTER(three_voters_do_not_become_one),
        WITH_CLUSTER(a_voter_that_comes_back_too_late_has_none),
        WITH_CLUSTER(a_voter_that_comes_back_with_a_higher_term_has_none_either),
        WITH_CLUSTER(the_new_voter_counts),
        WITH_CLUSTER(a_dead_voter_that_is_removed_loses_its_vote_at_once),
        WITH_CLUSTER(a_drained_voter_gets_the_entries_that_it_missed),
        WITH_CLUSTER(a_new_node_may_dial_one_that_was_away),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
