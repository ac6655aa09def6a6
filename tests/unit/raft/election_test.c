/* Elections between distant servers. The replica is server 2; the others are played by hand. */
#include "bench.h"

enum { ROUND_TRIP_MS = 80 };

static void pass_ms(struct bench *b, uint64_t ms)
{
    for (; ms > 0; ms--) {
        assert_int_equal(raft_node_tick(b->node, ++b->now_ms), 0);
        all_written(b);
    }
}

/* The leader of term 1 dies, and the replica asks for pre-votes. */
static void begin_pre_vote(struct bench *b, uint64_t leader)
{
    open_bench(b, "vvv", 1, 0, 3, 1);
    receive(b, leader, append_frame(1, 3, 1, 3, 0));
    forget_sent(b);
    raft_node_peer_closed(b->node, b->now_ms, leader);
    while (b->n_sent == 0) {
        pass_ms(b, 1);
    }
}

static void grant_in(struct bench *b, uint64_t peer, uint64_t term, bool pre_vote)
{
    struct buf yes = frame_of(VOTE_RESULT, term);
    buf_put_u8(&yes, 1);
    buf_put_u8(&yes, pre_vote);
    receive(b, peer, yes);
    all_written(b);
}

static void grant(struct bench *b, uint64_t peer, bool pre_vote)
{
    grant_in(b, peer, 2, pre_vote);
}

static void a_candidate_waits_for_distant_votes(void **state)
{
    (void)state;
    struct bench b;
    begin_pre_vote(&b, 1);
    pass_ms(&b, ROUND_TRIP_MS);
    grant(&b, 3, true);
    pass_ms(&b, 2 * ROUND_TRIP_MS);
    grant(&b, 3, false);
    assert_true(b.role.leads);
    assert_int_equal(raft_node_term(b.node), 2);
    close_bench(&b);
}

static void a_failed_term_doubles_the_short_timeout(void **state)
{
    (void)state;
    struct bench b;
    begin_pre_vote(&b, 1);
    grant(&b, 3, true);
    assert_in_range(raft_node_deadline(b.node) - b.now_ms, 30, 60);
    pass_ms(&b, raft_node_deadline(b.node) - b.now_ms);
    assert_in_range(raft_node_deadline(b.node) - b.now_ms, 60, 120);
    close_bench(&b);
}

/* Returns the term in which the replica has won, although each vote took that long. */
static uint64_t win_with_late_votes(struct bench *b, uint64_t delay_ms)
{
    begin_pre_vote(b, 1);
    grant(b, 3, true);
    uint64_t term = raft_node_term(b->node), began_ms = b->now_ms;
    for (unsigned ms = 0; ms < 5000 && !b->role.leads; ms++) {
        forget_sent(b);
        pass_ms(b, 1);
        if (raft_node_term(b->node) != term) {
            term = raft_node_term(b->node);
            began_ms = b->now_ms;
        } else if (b->now_ms == began_ms + delay_ms) {
            grant_in(b, 3, term, false);
        }
    }
    assert_true(b->role.leads);
    return raft_node_term(b->node);
}

static void a_voter_that_is_slower_than_the_timeout_elects_a_leader(void **state)
{
    enum { DELAY_MS = 450 };
    (void)state;
    struct bench b;
    uint64_t term = win_with_late_votes(&b, DELAY_MS);
    for (unsigned ms = 0; ms < 2 * DELAY_MS; ms++) {
        forget_sent(&b);
        pass_ms(&b, 1);
    }
    assert_true(b.role.leads);

    /* As a follower, it has the normal time-out again. */
    receive(&b, 3, append_frame(term + 1, 3, 1, 3, 0));
    all_written(&b);
    assert_int_equal(b.role.leader, 3);
    assert_in_range(raft_node_deadline(b.node) - b.now_ms, 200, 400);
    close_bench(&b);
}

/* Returns how long the leader stays in office after that many followers have stopped responding. */
static uint64_t lead_until_deposed(unsigned n_followers)
{
    struct bench b;
    uint64_t term = win_with_late_votes(&b, 1), ms = 0;
    for (; b.role.leads; ms++) {
        for (uint64_t i = 0; i < n_followers && ms < 2000 && ms % 40 == 0; i++) {
            struct buf result = frame_of(APPEND_RESULT, term);
            buf_put_be64(&result, 0);
            buf_put_be64(&result, 3);
            receive(&b, 3 - 2 * i, result);
        }
        forget_sent(&b);
        pass_ms(&b, 1);
    }
    assert_in_range(raft_node_deadline(b.node) - b.now_ms, 0, 400);
    close_bench(&b);
    return ms - 2000;
}

static void only_a_leader_with_a_spare_voter_steps_down_at_once(void **state)
{
    (void)state;
    assert_in_range(lead_until_deposed(2), 100, 500);
    assert_in_range(lead_until_deposed(1), 900, 2100);
}

static void a_candidate_yields_once_to_a_better_rival(void **state)
{
    static const struct {
        uint64_t id, last;
        bool is_better;
    } RIVALS[] = { { 1, 3, true }, { 3, 3, false }, { 3, 4, true }, { 1, 2, false } };
    (void)state;
    for (size_t i = 0; i < countof(RIVALS); i++) {
        struct bench b;
        uint64_t rival = RIVALS[i].id;
        begin_pre_vote(&b, 4 - rival);
        receive(&b, rival, vote_frame(2, RIVALS[i].last, 1, true));
        pass_ms(&b, ROUND_TRIP_MS);
        grant(&b, rival, true);
        assert_int_equal(raft_node_term(b.node), RIVALS[i].is_better ? 1 : 2);
        if (RIVALS[i].is_better) {
            pass_ms(&b, 400);
            receive(&b, rival, vote_frame(2, RIVALS[i].last, 1, true));
            grant(&b, rival, true);
            assert_int_equal(raft_node_term(b.node), 2);
        }
        close_bench(&b);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_candidate_waits_for_distant_votes),
        cmocka_unit_test(a_failed_term_doubles_the_short_timeout),
        cmocka_unit_test(a_voter_that_is_slower_than_the_timeout_elects_a_leader),
        cmocka_unit_test(only_a_leader_with_a_spare_voter_steps_down_at_once),
        cmocka_unit_test(a_candidate_yields_once_to_a_better_rival),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
