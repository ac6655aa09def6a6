/* One Raft replica, driven by hand: each of the rules that keep clear of libraft's defects
 * (docs/decisions/raft.md) shown at the boundary of the node, and the order of writes and messages.
 * Whole groups under faults are in sim_test.c. */
#include "bench.h"

/* The process stood still. */
static void tick_after(struct bench *b, uint64_t ms)
{
    b->now_ms += ms;
    assert_int_equal(raft_node_tick(b->node, b->now_ms), 0); /* listens first */
    b->now_ms = raft_node_deadline(b->node);
    assert_int_equal(raft_node_tick(b->node, b->now_ms), 0);
}

/* ---- the rules --------------------------------------------------------------------------------*/

static void rule_1_a_truncated_set_of_servers_is_not_used(void **state)
{
    (void)state;
    struct bench b;
    struct buf f = append_frame(1, 1, 1, 1, 2), more = members_of("vvvs");
    open_bench(&b, "vvv", 1, 0, 1, 1);
    put_commands(&f, 1, 1);
    put_entry(&f, 1, RAFT_ENTRY_MEMBERS, buf_bytes(&more)); /* second in its message */
    receive(&b, 1, f);
    all_written(&b);
    assert_true(uses_members(&b, "vvvs"));
    f = append_frame(2, 2, 1, 1, 1); /* another leader has another entry there */
    put_commands(&f, 2, 1);
    receive(&b, 3, f);
    all_written(&b);
    assert_true(uses_members(&b, "vvv"));
    assert_int_equal(raft_node_last(b.node), 3);
    buf_release(&more);
    close_bench(&b);
}

static void rule_2_a_rollback_goes_to_the_last_committed_set(void **state)
{
    (void)state;
    struct bench b;
    struct buf four = members_of("vvvs"), five = members_of("vvvss");
    open_bench(&b, "vvv", 1, 0, 1, 1);
    struct buf f = append_frame(1, 1, 1, 1, 1);
    put_entry(&f, 1, RAFT_ENTRY_MEMBERS, buf_bytes(&four));
    receive(&b, 1, f);
    f = append_frame(1, 2, 1, 2, 1); /* before the first is applied here: it waits for the disk */
    put_entry(&f, 1, RAFT_ENTRY_MEMBERS, buf_bytes(&five));
    receive(&b, 1, f);
    assert_true(uses_members(&b, "vvvss"));
    f = append_frame(2, 2, 1, 2, 1);
    put_commands(&f, 2, 1);
    receive(&b, 3, f);
    all_written(&b);
    assert_true(uses_members(&b, "vvvs"));
    buf_release(&four);
    buf_release(&five);
    close_bench(&b);
}

static void rule_3_the_commit_index_never_goes_back(void **state)
{
    (void)state;
    struct bench b;
    open_bench(&b, "vvv", 1, 0, 5, 1);
    receive(&b, 1, append_frame(1, 5, 1, 5, 0));
    assert_int_equal(raft_node_committed(b.node), 5);
    assert_int_equal(b.applied, 5);
    struct buf f = append_frame(1, 1, 1, 9, 1); /* late, and already it knows of more */
    put_commands(&f, 1, 1);
    receive(&b, 1, f);
    assert_int_equal(raft_node_committed(b.node), 5);
    close_bench(&b);
}

static void rule_4_a_refused_candidate_learns_of_the_higher_term(void **state)
{
    (void)state;
    struct bench b;
    open_bench(&b, "vvv", 9, 0, 5, 9);
    receive(&b, 3, vote_frame(6, 3, 5, true));
    assert_int_equal(b.n_sent, 1);
    assert_int_equal(type_of(&b, 0), VOTE_RESULT);
    assert_int_equal(b.sent[0].frame.data[12], 0); /* not granted */
    assert_int_equal(term_of(&b, 0), 9);
    forget_sent(&b);
    receive(&b, 3, vote_frame(10, 5, 9, true)); /* granted: the answer keeps the asked term */
    assert_int_equal(b.sent[0].frame.data[12], 1);
    assert_int_equal(term_of(&b, 0), 10);
    close_bench(&b);
}

static void rule_5_what_lies_below_the_snapshot_is_taken_as_agreed(void **state)
{
    (void)state;
    struct bench b;
    for (uint64_t prev = 0; prev <= 40; prev += 10) {
        open_compacted(&b, 50, 46, 55);
        struct buf f = append_frame(1, prev, prev ? 1 : 0, 50, (uint32_t)(60 - prev));
        put_commands(&f, 1, (uint32_t)(60 - prev));
        receive(&b, 1, f);
        all_written(&b);
        assert_int_equal(raft_node_last(b.node), 60);
        assert_int_equal(type_of(&b, b.n_sent - 1), APPEND_RESULT);
        assert_int_equal(number_of(&b, b.n_sent - 1, 0), 0); /* not rejected */
        assert_int_equal(number_of(&b, b.n_sent - 1, 1), 60);
        close_bench(&b);
    }
    open_compacted(&b, 50, 46, 55); /* all of it below: a heartbeat, in effect */
    struct buf f = append_frame(1, 10, 1, 50, 5);
    put_commands(&f, 1, 5);
    receive(&b, 1, f);
    assert_int_equal(number_of(&b, 0, 0), 0);
    assert_int_equal(raft_node_last(b.node), 55);
    close_bench(&b);
}

/* Every 80 ms at the latest, and at once when there is something new to say. */
static void a_heartbeat_that_was_just_answered_is_not(void **state)
{
    (void)state;
    struct bench b;
    open_bench(&b, "vvv", 1, 0, 5, 1);
    for (unsigned i = 0; i < 10; i++) {
        receive(&b, 1, append_frame(1, 5, 1, 5, 0));
        b.now_ms += 40;
        assert_int_equal(b.n_sent, i / 2 + 1);
    }
    receive(&b, 1, append_frame(1, 9, 1, 5, 0)); /* what is missing is said each time */
    receive(&b, 1, append_frame(1, 9, 1, 5, 0));
    assert_int_equal(b.n_sent, 7);
    close_bench(&b);
}

/* Makes node 2 the leader of the next term, in a group where the others are played by hand. */
static void become_leader(struct bench *b)
{
    uint64_t term = raft_node_term(b->node) + 1;
    tick_after(b, 1000);
    struct buf yes = frame_of(VOTE_RESULT, term);
    buf_put_u8(&yes, 1);
    buf_put_u8(&yes, 1); /* pre-vote */
    receive(b, 1, yes);
    all_written(b);
    yes = frame_of(VOTE_RESULT, term);
    buf_put_u8(&yes, 1);
    buf_put_u8(&yes, 0);
    receive(b, 1, yes);
    all_written(b);
    assert_true(b->role.leads);
    assert_false(b->role.ready); /* nothing of its own term is committed yet */
}

/* A follower says that it has everything up to `last`. */
static void acknowledge(struct bench *b, uint64_t peer, uint64_t last)
{
    struct buf f = frame_of(APPEND_RESULT, raft_node_term(b->node));
    buf_put_be64(&f, 0);
    buf_put_be64(&f, last);
    receive(b, peer, f);
    all_written(b);
}

/* Servers with their roles: "1v2v4s". */
static int change_to(struct bench *b, const char *set)
{
    static const char *const names[] = { "", "1", "2", "3", "4", "5", "6" };
    struct raft_member members[6];
    size_t n = 0;
    for (; set[2 * n] != '\0'; n++) {
        unsigned id = (unsigned)(set[2 * n] - '0');
        members[n] = (struct raft_member){ .id = id,
                                           .address = names[id],
                                           .role = set[2 * n + 1] == 'v' ? RAFT_MEMBER_VOTER
                                                                         : RAFT_MEMBER_SPARE };
    }
    int error = raft_node_change(b->node, b->now_ms, members, n);
    if (error == 0) {
        all_written(b);
    }
    return error;
}

static void rule_6_voters_never_fall_to_one_and_a_sole_voter_is_known(void **state)
{
    (void)state;
    struct bench b;
    struct buf one = members_of("sv"), two = members_of("vv");
    struct raft_item item = { 1, RAFT_ENTRY_MEMBERS, buf_bytes(&one) };
    struct raft_disk_state disk = { .term = 1, .first = 1, .items = &item, .n_items = 1 };
    assert_true(raft_node_is_sole_voter(&disk, 2));
    assert_false(raft_node_is_sole_voter(&disk, 1));
    item.data = buf_bytes(&two);
    assert_false(raft_node_is_sole_voter(&disk, 2));
    buf_release(&one);
    buf_release(&two);

    open_bench(&b, "vv", 1, 0, 1, 1);
    become_leader(&b);
    acknowledge(&b, 1, raft_node_last(b.node));
    assert_true(b.role.ready);
    assert_int_equal(change_to(&b, "1s2v"), -EINVAL);
    assert_int_equal(change_to(&b, "2v"), -EINVAL);
    close_bench(&b);
}

/* It may have been promoted without its knowledge, or demoted by a change that only it has. */
static void rule_7_a_server_votes_whatever_it_knows_of_its_vote(void **state)
{
    (void)state;
    static const char *const sets[] = { "vvv", "vsv", "v" };
    for (unsigned i = 0; i < countof(sets); i++) {
        struct bench b;
        open_bench(&b, sets[i], 5, 0, 5, 5);
        receive(&b, 1, vote_frame(6, 4, 5, true)); /* its log is shorter */
        assert_int_equal(b.sent[0].frame.data[12], 0);
        forget_sent(&b);
        receive(&b, 1, vote_frame(6, 5, 5, false));
        assert_int_equal(b.n_sent, 0); /* not before it is on the disk */
        all_written(&b);
        assert_int_equal(b.sent[0].frame.data[12], 1);
        forget_sent(&b);
        receive(&b, 3, vote_frame(6, 5, 5, false)); /* once in a term */
        assert_int_equal(b.sent[0].frame.data[12], 0);
        assert_true(uses_members(&b, sets[i]));
        close_bench(&b);
    }
}

/* It never becomes a candidate, which is where others forget the leader. */
static void rule_7_a_server_without_a_vote_forgets_a_silent_leader(void **state)
{
    (void)state;
    struct bench b;
    open_bench(&b, "vsv", 5, 0, 5, 5);
    receive(&b, 1, append_frame(5, 5, 5, 5, 0));
    assert_int_equal(b.role.leader, 1);
    forget_sent(&b);
    receive(&b, 3, vote_frame(6, 5, 5, true));
    assert_int_equal(b.sent[0].frame.data[12], 0);
    tick_after(&b, 1000);
    assert_int_equal(b.role.leader, 0);
    forget_sent(&b);
    receive(&b, 3, vote_frame(6, 5, 5, true));
    assert_int_equal(b.sent[0].frame.data[12], 1);
    close_bench(&b);
}

static void a_change_waits_for_the_last_one_and_for_an_entry_of_the_leader(void **state)
{
    (void)state;
    struct bench b;
    open_bench(&b, "vvv", 1, 0, 1, 1);
    become_leader(&b);
    acknowledge(&b, 1, 1);
    assert_int_equal(change_to(&b, "1v2v3v4s"), -EAGAIN);
    acknowledge(&b, 1, raft_node_last(b.node));
    assert_int_equal(change_to(&b, "1v2v3v4s"), 0);
    assert_int_equal(change_to(&b, "1v2v3v4s5s"), -EAGAIN);
    acknowledge(&b, 1, raft_node_last(b.node));
    assert_int_equal(change_to(&b, "1v2v3v4s5s"), 0);
    close_bench(&b);
}

static void a_voter_that_never_comes_back_can_be_removed(void **state)
{
    (void)state;
    struct bench b;
    open_bench(&b, "vvv", 1, 0, 1, 1);
    become_leader(&b);
    acknowledge(&b, 1, raft_node_last(b.node));
    assert_int_equal(change_to(&b, "1v2v3v4s"), 0);
    acknowledge(&b, 1, raft_node_last(b.node));
    assert_int_equal(change_to(&b, "1v2v4s"), 0); /* 3 has not said a word */
    close_bench(&b);
}

/* The core would take what it knows of one for what it knows of another. */
static void rule_9_one_server_changes_and_the_others_keep_their_places(void **state)
{
    (void)state;
    struct bench b;
    open_bench(&b, "vvvs", 1, 0, 1, 1);
    become_leader(&b);
    acknowledge(&b, 1, raft_node_last(b.node));
    static const char *const never[] = {
        "1v2v3v5s",                 /* another one in the place of one that does not vote */
        "1v3v2v4s",                 /* another order */
        "1v2v4s3v",     "1v2v3s4v", /* two roles */
        "1v2v5s",                   /* two go, and one comes */
        "1v2v3v4s5s6s",             /* two come */
        "1v2v",                     /* two go */
        "1v2v3v4s",                 /* nothing */
    };
    for (unsigned i = 0; i < countof(never); i++) {
        assert_int_equal(change_to(&b, never[i]), -EINVAL);
    }
    assert_int_equal(change_to(&b, "1v5s2v3v4s"), 0);
    acknowledge(&b, 1, raft_node_last(b.node));
    assert_int_equal(change_to(&b, "1v2v3v4s"), 0);
    close_bench(&b);
}

static void rule_10_a_vote_goes_to_a_member_that_has_caught_up(void **state)
{
    (void)state;
    struct bench b;
    open_bench(&b, "vvv", 1, 0, 1, 1);
    become_leader(&b);
    acknowledge(&b, 1, raft_node_last(b.node));
    assert_int_equal(change_to(&b, "1v2v3v4v"), -EINVAL);
    assert_int_equal(change_to(&b, "1v2v3v4s"), 0);
    uint64_t added = raft_node_last(b.node);
    acknowledge(&b, 1, added);
    assert_int_equal(change_to(&b, "1v2v3v4v"), -EAGAIN);
    acknowledge(&b, 4, added - 1);
    assert_int_equal(change_to(&b, "1v2v3v4v"), -EAGAIN);
    acknowledge(&b, 4, added);
    assert_int_equal(change_to(&b, "1v2v3v4v"), 0);
    close_bench(&b);
}

static void rule_8_frames_of_older_connections_are_dropped(void **state)
{
    (void)state;
    struct bench b;
    open_bench(&b, "vvv", 1, 0, 5, 1);
    assert_int_equal(receive_on(&b, 1, 7, append_frame(1, 5, 1, 5, 0)), 0);
    size_t before = b.n_sent;
    struct buf old = append_frame(1, 0, 0, 5, 0);
    assert_int_equal(receive_on(&b, 1, 6, old), 0);
    assert_int_equal(b.n_sent, before);
    assert_int_equal(receive_on(&b, 3, 1, append_frame(1, 5, 1, 5, 0)), 0); /* another peer's */
    assert_int_equal(b.n_sent, before + 1);
    close_bench(&b);
}

static void rule_8_one_snapshot_is_installed_at_a_time(void **state)
{
    (void)state;
    struct bench b;
    open_bench(&b, "vvv", 1, 0, 5, 1);
    receive(&b, 1, install_frame(1, 100, 1));
    assert_int_equal(b.n_writes, 1);
    assert_true(b.writes[0].install);
    receive(&b, 1, install_frame(1, 120, 1));
    assert_int_equal(b.n_writes, 1);
    assert_int_equal(b.restored, 0); /* not before it is durable */
    all_written(&b);
    assert_int_equal(b.restored, 1);
    assert_int_equal(raft_node_applied(b.node), 100);
    assert_int_equal(number_of(&b, b.n_sent - 1, 1), 100);
    close_bench(&b);
}

static void a_snapshot_of_what_is_committed_is_not_installed(void **state)
{
    (void)state;
    struct bench b;
    open_bench(&b, "vvv", 1, 0, 5, 1);
    receive(&b, 1, append_frame(1, 5, 1, 5, 0));
    all_written(&b);
    assert_int_equal(b.applied, 5);
    receive(&b, 1, install_frame(2, 3, 2)); /* another entry is committed there */
    all_written(&b);
    assert_int_equal(b.restored, 0);
    assert_int_equal(raft_node_applied(b.node), 5);
    receive(&b, 1, install_frame(2, 90, 2));
    all_written(&b);
    assert_int_equal(raft_node_applied(b.node), 90);
    close_bench(&b);
}

/* ---- the order of things ----------------------------------------------------------------------*/

static void nothing_is_told_before_the_vote_is_durable(void **state)
{
    (void)state;
    struct bench b;
    open_bench(&b, "vvv", 1, 0, 5, 1);
    receive(&b, 3, vote_frame(4, 5, 1, false));
    assert_int_equal(b.n_writes, 1);
    assert_true(b.writes[0].is_vote);
    assert_int_equal(b.writes[0].term, 4);
    assert_int_equal(b.writes[0].vote, 3);
    assert_int_equal(b.n_sent, 0);
    receive(&b, 1, vote_frame(4, 5, 1, false)); /* waits its turn */
    receive(&b, 1, append_frame(3, 5, 1, 5, 0));
    assert_int_equal(b.n_sent, 0);
    assert_int_equal(raft_node_deadline(b.node), UINT64_MAX);
    written(&b);
    assert_int_equal(b.n_sent, 3);
    assert_int_equal(b.sent[0].peer, 3);
    assert_int_equal(b.sent[0].frame.data[12], 1); /* granted */
    assert_int_equal(b.sent[1].frame.data[12], 0); /* the vote is given away */
    assert_int_equal(type_of(&b, 2), APPEND_RESULT);
    assert_int_equal(term_of(&b, 2), 4);
    assert_int_equal(b.n_writes, 1);
    close_bench(&b);
}

static void entries_are_acknowledged_when_durable_and_not_when_replaced(void **state)
{
    (void)state;
    struct bench b;
    open_bench(&b, "vvv", 1, 0, 1, 1);
    struct buf f = append_frame(1, 1, 1, 1, 4);
    put_commands(&f, 1, 4);
    receive(&b, 1, f);
    assert_int_equal(b.n_writes, 1);
    assert_int_equal(b.n_sent, 0);
    f = append_frame(2, 3, 1, 1, 1); /* replaces entry 4 before it is written */
    put_commands(&f, 2, 1);
    receive(&b, 3, f);
    assert_int_equal(b.n_writes, 3); /* entries, term, entries */
    written(&b);
    assert_int_equal(b.n_sent, 0);
    written(&b);
    /* The first write answers for entries 2 and 3 only. */
    assert_int_equal(raft_node_stored(b.node), 3);
    assert_int_equal(number_of(&b, b.n_sent - 1, 1), 3);
    written(&b);
    assert_int_equal(raft_node_stored(b.node), 4);
    assert_int_equal(number_of(&b, b.n_sent - 1, 1), 4);
    close_bench(&b);
}

static void entries_are_applied_when_committed_and_durable_here(void **state)
{
    (void)state;
    struct bench b;
    open_bench(&b, "vvv", 1, 0, 3, 1);
    assert_int_equal(b.applied, 1); /* the first entry is agreed by its nature */
    struct buf f = append_frame(1, 3, 1, 4, 2);
    put_commands(&f, 1, 2);
    receive(&b, 1, f);
    assert_int_equal(raft_node_committed(b.node), 4);
    assert_int_equal(b.applied, 3);
    all_written(&b);
    assert_int_equal(b.applied, 4);
    close_bench(&b);
}

static void a_lone_voter_is_ready_when_its_first_entry_is_durable(void **state)
{
    (void)state;
    struct bench b;
    uint64_t index;
    open_bench(&b, "sv", 2, 2, 3, 1);
    assert_true(b.role.leads);
    assert_false(b.role.ready);
    assert_int_equal(raft_node_submit(b.node, b.now_ms, bytes_of(PAYLOAD, 7), &index), 0);
    assert_int_equal(index, 5);
    all_written(&b);
    assert_true(b.role.ready);
    assert_int_equal(b.applied, 5);
    close_bench(&b);
}

static void a_group_of_one_needs_no_clock(void **state)
{
    (void)state;
    struct bench b;
    struct buf alone = { 0 };
    struct raft_member self = { .id = 2, .address = "2", .role = RAFT_MEMBER_VOTER };
    struct raft_node_config config = { .id = 2, .seed = 3 };
    raft_node_bootstrap(&self, 1, &alone);
    struct raft_item item = { 1, RAFT_ENTRY_MEMBERS, buf_bytes(&alone) };
    struct raft_disk_state disk = {
        .term = 2, .vote = 2, .first = 1, .items = &item, .n_items = 1
    };
    b = (struct bench){ .now_ms = 1000 };
    assert_int_equal(raft_node_open(&config, &HOST, &b, &disk, b.now_ms, &b.node), 0);
    all_written(&b);
    assert_true(b.role.ready);
    assert_int_equal(raft_node_deadline(b.node), UINT64_MAX);
    buf_release(&alone);
    close_bench(&b);
}

static void only_a_leader_takes_entries(void **state)
{
    (void)state;
    struct bench b;
    uint64_t index = 0;
    open_bench(&b, "vvv", 1, 0, 3, 1);
    assert_int_equal(raft_node_submit(b.node, b.now_ms, bytes_of(PAYLOAD, 7), &index), -EAGAIN);
    assert_int_equal(raft_node_transfer(b.node, b.now_ms, 1), -EAGAIN);
    assert_int_equal(raft_node_last(b.node), 3);
    close_bench(&b);
}

static void followers_hear_at_once_what_is_committed(void **state)
{
    (void)state;
    struct bench b;
    uint64_t index;
    open_bench(&b, "vvv", 1, 0, 1, 1);
    become_leader(&b);
    assert_int_equal(raft_node_submit(b.node, b.now_ms, bytes_of("x", 1), &index), 0);
    all_written(&b);
    forget_sent(&b);
    acknowledge(&b, 1, index); /* that makes a majority */
    assert_int_equal(raft_node_committed(b.node), index);
    assert_int_equal(b.n_sent, 1); /* 3 may not have it yet */
    assert_int_equal(b.sent[0].peer, 1);
    assert_int_equal(type_of(&b, 0), APPEND);
    assert_int_equal(number_of(&b, 0, 0), index);
    assert_int_equal(number_of(&b, 0, 2), index);
    forget_sent(&b);
    acknowledge(&b, 1, index); /* nothing new */
    assert_int_equal(b.n_sent, 0);
    acknowledge(&b, 3, index);
    assert_int_equal(b.n_sent, 1);
    assert_int_equal(b.sent[0].peer, 3);
    assert_int_equal(number_of(&b, 0, 2), index);
    close_bench(&b);
}

static void the_leader_spins_on_no_deadline(void **state)
{
    (void)state;
    struct bench b;
    open_bench(&b, "vvvs", 1, 0, 1, 1);
    become_leader(&b);
    acknowledge(&b, 1, raft_node_last(b.node));
    acknowledge(&b, 3, raft_node_last(b.node));
    /* The servers 3 and 4 do not answer any more. */
    for (unsigned i = 0; i < 200; i++) {
        acknowledge(&b, 1, raft_node_last(b.node));
        uint64_t at = raft_node_deadline(b.node);
        b.now_ms = at > b.now_ms ? at : b.now_ms;
        assert_int_equal(raft_node_tick(b.node, b.now_ms), 0);
        assert_true(raft_node_deadline(b.node) > b.now_ms);
        forget_sent(&b);
    }
    close_bench(&b);
}

static void a_paused_leader_reads_its_sockets_before_it_resigns(void **state)
{
    (void)state;
    struct bench b;
    open_bench(&b, "vvv", 1, 0, 1, 1);
    become_leader(&b);
    uint64_t last = raft_node_last(b.node);
    for (unsigned i = 0; i < 5; i++) {
        b.now_ms += 500;
        assert_int_equal(raft_node_tick(b.node, b.now_ms), 0);
        acknowledge(&b, 1, last); /* they were in the sockets */
        acknowledge(&b, 3, last);
        assert_int_equal(raft_node_tick(b.node, ++b.now_ms), 0);
        assert_true(b.role.leads);
        forget_sent(&b);
    }
    tick_after(&b, 500);
    assert_false(b.role.leads); /* there was nothing in them */
    close_bench(&b);
}

static void a_broken_connection_to_the_leader_shortens_the_wait(void **state)
{
    (void)state;
    struct bench b;
    open_bench(&b, "vvv", 1, 0, 3, 1);
    receive(&b, 1, append_frame(1, 3, 1, 3, 0));
    assert_int_equal(b.role.leader, 1);
    assert_true(raft_node_deadline(b.node) >= b.now_ms + 200);
    raft_node_peer_closed(b.node, b.now_ms, 3); /* not the leader */
    assert_true(raft_node_deadline(b.node) >= b.now_ms + 200);
    raft_node_peer_closed(b.node, b.now_ms, 1);
    assert_true(raft_node_deadline(b.node) <= b.now_ms + 60);
    receive(&b, 1, append_frame(1, 3, 1, 3, 0)); /* a false alarm */
    tick_after(&b, 400);
    receive(&b, 1, append_frame(raft_node_term(b.node) + 1, 3, 1, 3, 0));
    all_written(&b);
    assert_true(raft_node_deadline(b.node) >= b.now_ms + 200);
    close_bench(&b);
}

static void a_new_leader_ends_the_shorter_wait(void **state)
{
    (void)state;
    struct bench b;
    open_bench(&b, "vvv", 1, 0, 3, 1);
    receive(&b, 1, append_frame(1, 3, 1, 3, 0));
    raft_node_peer_closed(b.node, b.now_ms, 1);
    receive(&b, 3, append_frame(2, 3, 1, 3, 0));
    all_written(&b);
    assert_int_equal(b.role.leader, 3);
    assert_true(raft_node_deadline(b.node) >= b.now_ms + 200);
    close_bench(&b);
}

/* ---- what is sent -----------------------------------------------------------------------------*/

static void many_entries_go_out_in_frames_of_bounded_size(void **state)
{
    (void)state;
    struct bench b;
    uint64_t index;
    uint8_t *large = mem_zalloc(400000);
    open_bench(&b, "vvv", 1, 0, 1, 1);
    become_leader(&b);
    acknowledge(&b, 1, raft_node_last(b.node));
    for (unsigned i = 0; i < 8; i++) {
        assert_int_equal(raft_node_submit(b.node, b.now_ms, bytes_of(large, 400000), &index), 0);
    }
    all_written(&b);
    forget_sent(&b);
    acknowledge(&b, 3, 2); /* is told everything now, in pieces that join */
    uint64_t next = 3;
    for (size_t i = 0; i < b.n_sent; i++) {
        if (b.sent[i].peer == 3 && type_of(&b, i) == APPEND) {
            assert_true(b.sent[i].frame.len < MIB(1) + 500000);
            uint32_t n = load_be32(b.sent[i].frame.data + 36);
            assert_int_equal(number_of(&b, i, 0) + 1, next);
            next += n;
        }
    }
    assert_int_equal(next, raft_node_last(b.node) + 1);
    free(large);
    close_bench(&b);
}

static size_t count_installs(const struct bench *b)
{
    size_t n = 0;
    for (size_t i = 0; i < b->n_sent; i++) {
        n += b->sent[i].frame.data[1] == INSTALL;
    }
    return n;
}

/* A follower refuses what follows entry `index`: it does not have it. */
static void reject(struct bench *b, uint64_t peer, uint64_t index)
{
    struct buf f = frame_of(APPEND_RESULT, raft_node_term(b->node));
    buf_put_be64(&f, index);
    buf_put_be64(&f, 0);
    receive(b, peer, f);
}

static void a_snapshot_is_sent_once_on_a_connection(void **state)
{
    (void)state;
    struct bench b;
    open_compacted(&b, 50, 46, 55);
    b.now_ms += 1000;
    become_leader(&b);
    acknowledge(&b, 1, raft_node_last(b.node));
    reject(&b, 3, 55);
    forget_sent(&b);
    for (unsigned i = 0; i < 5; i++) {
        reject(&b, 3, raft_node_snapshot_index(b.node)); /* one refusal for each heartbeat */
        reject(&b, 3, 0 + 55);
    }
    size_t first = count_installs(&b);
    assert_true(first <= 1);
    raft_node_peer_closed(b.node, b.now_ms, 3);
    reject(&b, 3, raft_node_snapshot_index(b.node));
    assert_true(count_installs(&b) <= first + 1);
    close_bench(&b);
}

enum follower_manner { SILENT, INSTALLS, REJECTS };

/* Lets heartbeats of 40 ms pass, and returns the number of snapshots that are sent to server 3. */
static size_t installs_within(struct bench *b, unsigned n_heartbeats, enum follower_manner manner)
{
    size_t n = 0;
    while (n_heartbeats-- > 0) {
        b->now_ms += 40;
        acknowledge(b, 1, raft_node_last(b->node));
        if (manner == INSTALLS) {
            acknowledge(b, 3, 0);
        } else if (manner == REJECTS) {
            reject(b, 3, raft_node_snapshot_index(b->node));
        }
        assert_int_equal(raft_node_tick(b->node, b->now_ms), 0);
        n += count_installs(b);
        forget_sent(b);
    }
    return n;
}

static void a_slow_snapshot_is_sent_again_only_if_it_was_lost(void **state)
{
    (void)state;
    struct bench b;
    open_compacted(&b, 50, 46, 55);
    b.now_ms += 1000;
    become_leader(&b);
    reject(&b, 3, 55);
    assert_int_equal(installs_within(&b, 3, REJECTS), 1);
    assert_int_equal(installs_within(&b, 1500, SILENT), 0);
    assert_int_equal(installs_within(&b, 1, REJECTS), 0); /* a delayed response */
    assert_int_equal(installs_within(&b, 1500, INSTALLS), 0);
    assert_int_equal(installs_within(&b, 30, REJECTS), 1);
    raft_node_peer_closed(b.node, b.now_ms, 3);
    assert_int_equal(installs_within(&b, 3, REJECTS), 1);
    close_bench(&b);
}

static void newer_snapshots_do_not_queue_behind_a_slow_snapshot(void **state)
{
    (void)state;
    struct bench b;
    uint64_t index;
    open_bench(&b, "vvv", 1, 0, 3, 1);
    become_leader(&b);
    for (unsigned round = 1; round <= 4; round++) {
        while (b.snapshots_taken < round) {
            assert_int_equal(raft_node_submit(b.node, b.now_ms, bytes_of(PAYLOAD, 7), &index), 0);
            acknowledge(&b, 1, index);
            all_written(&b);
            b.n_writes = b.n_done = 0;
            assert_int_equal(count_installs(&b), 0);
            forget_sent(&b);
        }
        if (round == 1) {
            assert_int_equal(installs_within(&b, 3, REJECTS), 1);
        }
        assert_int_equal(installs_within(&b, 100, SILENT), 0);
    }
    assert_int_equal(installs_within(&b, 3, REJECTS), 1);
    close_bench(&b);
}

/* ---- what cannot be ---------------------------------------------------------------------------*/

/* Hands all frames over that one has sent to the other, which knows it as node 1. How many of them
 * were refusals. */
static unsigned pass_on(struct bench *from, struct bench *to)
{
    unsigned refusals = 0;
    for (size_t i = 0; i < from->n_sent; i++) {
        struct buf frame = { 0 };
        if (from->sent[i].peer == 1) {
            refusals += type_of(from, i) == APPEND_RESULT && number_of(from, i, 0) != 0;
            buf_put(&frame, from->sent[i].frame.data, from->sent[i].frame.len);
            receive(to, 1, frame);
            all_written(to);
        }
    }
    forget_sent(from);
    return refusals;
}

/* One has forty entries of term 3 that the other lacks, which has sixty of its own. */
static void logs_that_differ_agree_after_one_refusal(void **state)
{
    (void)state;
    for (uint64_t term = 2; term <= 4; term += 2) {
        struct bench leader, follower;
        unsigned refusals = 0, rounds = 0;
        open_bench(&leader, "vvv", 4, 0, 41, 3);
        open_bench(&follower, "vvv", 4, 0, 61, term);
        become_leader(&leader);
        while (!leader.role.ready) {
            assert_true(++rounds < 10);
            pass_on(&leader, &follower);
            refusals += pass_on(&follower, &leader);
        }
        assert_int_equal(refusals, 1);
        assert_int_equal(raft_node_last(follower.node), raft_node_last(leader.node));
        assert_int_equal(raft_node_term_of(follower.node, 41), 3);
        close_bench(&leader);
        close_bench(&follower);
    }
}

static void frames_that_cannot_be_are_refused(void **state)
{
    (void)state;
    struct bench b;
    struct buf f;
    open_bench(&b, "vvv", 3, 0, 5, 1);
    assert_int_equal(receive_on(&b, 1, 1, (struct buf){ 0 }), -EBADMSG);
    f = frame_of(APPEND, 3);
    f.data[0] = 2; /* a version of tomorrow */
    assert_int_equal(receive_on(&b, 1, 1, f), -EBADMSG);
    assert_int_equal(receive_on(&b, 1, 1, frame_of(99, 3)), -EBADMSG);
    assert_int_equal(receive_on(&b, 1, 1, frame_of(TIMEOUT_NOW, 3)), -EBADMSG);
    assert_int_equal(receive_on(&b, 1, 1, append_frame(0, 5, 1, 5, 0)), -EBADMSG);
    assert_int_equal(receive_on(&b, 1, 1, append_frame(3, 5, 0, 5, 0)), -EBADMSG);
    assert_int_equal(receive_on(&b, 1, 1, append_frame(3, 5, 4, 5, 0)), -EBADMSG);
    assert_int_equal(receive_on(&b, 1, 1, append_frame(3, 5, 1, 5, 1000000)), -EBADMSG);
    f = append_frame(3, 5, 1, 5, 1);
    put_entry(&f, 9, RAFT_ENTRY_COMMAND, bytes_of("x", 1)); /* of a term above the leader's */
    assert_int_equal(receive_on(&b, 1, 1, f), -EBADMSG);
    f = append_frame(3, 5, 1, 5, 1);
    put_entry(&f, 3, RAFT_ENTRY_MEMBERS, bytes_of("junk", 4));
    assert_int_equal(receive_on(&b, 1, 1, f), -EBADMSG);
    f = append_frame(3, 5, 1, 5, 1);
    put_entry(&f, 3, 7, bytes_of("x", 1)); /* no such kind */
    assert_int_equal(receive_on(&b, 1, 1, f), -EBADMSG);
    assert_int_equal(b.n_writes, 0);
    assert_int_equal(raft_node_last(b.node), 5);
    close_bench(&b);
}

static void a_second_leader_of_our_term_is_not_listened_to(void **state)
{
    (void)state;
    struct bench b;
    open_bench(&b, "vvv", 1, 0, 1, 1);
    become_leader(&b);
    acknowledge(&b, 1, raft_node_last(b.node));
    receive(&b, 3, append_frame(2, 1, 1, 1, 0));
    receive(&b, 3, install_frame(2, 40, 2));
    assert_true(b.role.leads);
    assert_int_equal(raft_node_match(b.node, 1), raft_node_last(b.node));
    close_bench(&b);
}

static void damaged_frames_do_no_harm(void **state)
{
    (void)state;
    struct prng prng;
    unsigned taken = 0, refused = 0;
    prng_init(&prng, 6);
    for (unsigned round = 0; round < 4000; round++) {
        struct bench b;
        struct buf four = members_of("vvvs");
        struct buf frames[] = { append_frame(2, 3, 1, 3, 2), vote_frame(3, 9, 2, round % 2),
                                install_frame(2, 40, 2), frame_of(APPEND_RESULT, 2),
                                frame_of(VOTE_RESULT, 2) };
        put_commands(&frames[0], 2, 1);
        put_entry(&frames[0], 2, RAFT_ENTRY_MEMBERS, buf_bytes(&four));
        buf_put_zeros(&frames[3], 16);
        buf_put_zeros(&frames[4], 2);
        buf_release(&four);
        open_bench(&b, "vvv", 1, 0, 5, 1);
        struct buf *f = &frames[prng_below(&prng, countof(frames))];
        for (uint64_t n = 1 + prng_below(&prng, 3); n > 0; n--) {
            f->data[prng_below(&prng, f->len)] ^= (uint8_t)(1u << prng_below(&prng, 8));
        }
        if (prng_percent(&prng, 20)) {
            f->len = prng_below(&prng, f->len);
        }
        int error = raft_node_receive(b.node, b.now_ms, 1, 1, buf_bytes(f));
        assert_true(error == 0 || error == -EBADMSG || error == -ENOTRECOVERABLE);
        taken += error == 0;
        refused += error == -EBADMSG;
        if (error == 0) {
            all_written(&b);
        }
        for (size_t i = 0; i < countof(frames); i++) {
            buf_release(&frames[i]);
        }
        close_bench(&b);
    }
    assert_true(taken > 200 && refused > 200);
}

static void a_log_that_contradicts_what_is_committed_ends_the_replica(void **state)
{
    (void)state;
    struct bench b;
    open_bench(&b, "vvv", 1, 0, 5, 1);
    receive(&b, 1, append_frame(1, 5, 1, 5, 0));
    struct buf f = append_frame(2, 3, 1, 3, 1);
    put_commands(&f, 2, 1); /* another entry 4, which is applied here */
    assert_int_equal(receive_on(&b, 3, 1, f), -ENOTRECOVERABLE);
    assert_non_null(strstr(raft_node_fault(b.node), "contradicts"));
    assert_int_equal(receive_on(&b, 1, 1, append_frame(1, 5, 1, 5, 0)), -ENOTRECOVERABLE);
    close_bench(&b);
}

static void disk_states_that_cannot_be_are_refused(void **state)
{
    (void)state;
    struct bench b = { .now_ms = 1 };
    struct buf members = members_of("vvv");
    struct raft_node_config config = { .id = 2, .seed = 3 };
    struct raft_item items[2] = { { 1, RAFT_ENTRY_MEMBERS, buf_bytes(&members) },
                                  { 2, RAFT_ENTRY_COMMAND, bytes_of(PAYLOAD, 7) } };
    struct raft_disk_state disk = { .term = 1, .first = 1, .items = items, .n_items = 2 };
    assert_int_equal(raft_node_open(&config, &HOST, &b, &disk, 1, &b.node), -EBADMSG);
    disk.term = 2;
    disk.first = 2; /* entry 1 is missing */
    assert_int_equal(raft_node_open(&config, &HOST, &b, &disk, 1, &b.node), -EBADMSG);
    disk.first = 1;
    items[0].kind = RAFT_ENTRY_COMMAND;
    assert_int_equal(raft_node_open(&config, &HOST, &b, &disk, 1, &b.node), -EBADMSG);
    items[0].kind = RAFT_ENTRY_MEMBERS;
    assert_int_equal(raft_node_open(&config, &HOST, &b, &disk, 1, &b.node), 0);
    buf_release(&members);
    close_bench(&b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(rule_1_a_truncated_set_of_servers_is_not_used),
        cmocka_unit_test(rule_2_a_rollback_goes_to_the_last_committed_set),
        cmocka_unit_test(rule_3_the_commit_index_never_goes_back),
        cmocka_unit_test(rule_4_a_refused_candidate_learns_of_the_higher_term),
        cmocka_unit_test(rule_5_what_lies_below_the_snapshot_is_taken_as_agreed),
        cmocka_unit_test(a_heartbeat_that_was_just_answered_is_not),
        cmocka_unit_test(rule_6_voters_never_fall_to_one_and_a_sole_voter_is_known),
        cmocka_unit_test(rule_7_a_server_votes_whatever_it_knows_of_its_vote),
        cmocka_unit_test(rule_7_a_server_without_a_vote_forgets_a_silent_leader),
        cmocka_unit_test(a_change_waits_for_the_last_one_and_for_an_entry_of_the_leader),
        cmocka_unit_test(a_voter_that_never_comes_back_can_be_removed),
        cmocka_unit_test(rule_9_one_server_changes_and_the_others_keep_their_places),
        cmocka_unit_test(rule_10_a_vote_goes_to_a_member_that_has_caught_up),
        cmocka_unit_test(rule_8_frames_of_older_connections_are_dropped),
        cmocka_unit_test(rule_8_one_snapshot_is_installed_at_a_time),
        cmocka_unit_test(a_snapshot_of_what_is_committed_is_not_installed),
        cmocka_unit_test(nothing_is_told_before_the_vote_is_durable),
        cmocka_unit_test(entries_are_acknowledged_when_durable_and_not_when_replaced),
        cmocka_unit_test(entries_are_applied_when_committed_and_durable_here),
        cmocka_unit_test(a_lone_voter_is_ready_when_its_first_entry_is_durable),
        cmocka_unit_test(a_group_of_one_needs_no_clock),
        cmocka_unit_test(only_a_leader_takes_entries),
        cmocka_unit_test(followers_hear_at_once_what_is_committed),
        cmocka_unit_test(the_leader_spins_on_no_deadline),
        cmocka_unit_test(a_paused_leader_reads_its_sockets_before_it_resigns),
        cmocka_unit_test(a_broken_connection_to_the_leader_shortens_the_wait),
        cmocka_unit_test(a_new_leader_ends_the_shorter_wait),
        cmocka_unit_test(many_entries_go_out_in_frames_of_bounded_size),
        cmocka_unit_test(a_snapshot_is_sent_once_on_a_connection),
        cmocka_unit_test(a_slow_snapshot_is_sent_again_only_if_it_was_lost),
        cmocka_unit_test(newer_snapshots_do_not_queue_behind_a_slow_snapshot),
        cmocka_unit_test(logs_that_differ_agree_after_one_refusal),
        cmocka_unit_test(frames_that_cannot_be_are_refused),
        cmocka_unit_test(a_second_leader_of_our_term_is_not_listened_to),
        cmocka_unit_test(damaged_frames_do_no_harm),
        cmocka_unit_test(a_log_that_contradicts_what_is_committed_ends_the_replica),
        cmocka_unit_test(disk_states_that_cannot_be_are_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
