/* One voter is recovered from what it has (chronik/meta/unsafe_recovery.h) while others live:
 * nothing of either lineage gets into the other one. */
#include "meta_cluster.h"

#include <chronik/meta/unsafe_recovery.h>

#include <errno.h>

enum { ALONE = 0 /* the node that is recovered */ };

static void create(struct cluster *k, unsigned at, const char *name)
{
    ask_to_create(k, at, name);
    assert_true(run_until(k, all_answered));
    const struct meta_create_topics_response *r = answers[0].response;
    assert_int_equal(answers[0].error, KAFKA_NONE);
    assert_int_equal(r->topics[0].error, KAFKA_NONE);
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

static bool has_topic(const struct cluster *k, unsigned i, const char *name)
{
    return image_topic(meta_image(k->nodes[i].c.meta), text_of(name)) != NULL;
}

static void recover(struct cluster *k, unsigned i)
{
    struct unsafe_recovery s;
    uint64_t term;
    assert_int_equal(unsafe_recovery_open(&s, k->nodes[i].dir, IDS[i]), 0);
    assert_int_equal(unsafe_recovery_force(&s, &term), 0);
    unsafe_recovery_close(&s);
}

/* Three voters have a topic, and two of them another one, which the third does not know: it was
 * away, and is recovered. */
static void part(struct cluster *k)
{
    form(k);
    create(k, ALONE, "common");
    assert_equal_images(k);
    close_node(k, ALONE);
    say_ended(k, ALONE);
    create(k, 1, "since");
    assert_equal_images(k);
    recover(k, ALONE);
    open_node(k, ALONE);
}

static bool others_begin_anew(struct cluster *k)
{
    return k->nodes[1].c.superseded > 0 && k->nodes[2].c.superseded > 0;
}

static void voters_that_live_apply_nothing_and_begin_anew(void **state)
{
    struct cluster *k = *state;
    part(k);
    assert_true(run_until(k, others_begin_anew));
    run_for(k, 3000);
    for (unsigned i = 1; i < NODES; i++) {
        assert_true(has_topic(k, i, "since"));
        assert_int_equal(k->nodes[i].c.topics_deleted, 0);
        assert_int_equal(k->nodes[i].c.superseded, 1);
        assert_int_equal(k->nodes[i].c.meta->replica.state, REPLICA_NONE);
    }
    assert_int_equal(k->nodes[ALONE].c.superseded, 0);
    assert_false(has_topic(k, ALONE, "since"));
    serve(k, ALONE);
    for (unsigned i = 1; i < NODES; i++) {
        close_node(k, i);
        say_ended(k, i);
        open_node(k, i);
        serve(k, i);
        assert_false(has_topic(k, i, "since")); /* its directory has yet to report it */
        assert_int_equal(k->nodes[i].c.topics_deleted, 0);
    }
    create(k, 2, "together");
    assert_true(has_topic(k, 2, "common"));
}

static void a_heartbeat_of_a_later_lineage_ends_a_voter(void **state)
{
    struct cluster *k = *state;
    form(k);
    unsigned leader = leader_of(k);
    struct meta *meta = k->nodes[(leader + 1) % NODES].c.meta;
    const struct meta_members members = {
        .n = 1,
        .of = { { .id = raft_id_of(IDS[leader], RAFT_FIRST_REPLICA), .role = RAFT_MEMBER_VOTER } }
    };
    uint64_t term = meta->role.term;
    meta_heartbeat_received(meta, meta_peer(meta, IDS[leader]), term + (UINT64_C(1) << 32), 0,
                            &members, (struct history_digest){ 0 });
    assert_true(meta->voters.superseded);
    assert_int_equal(meta->role.term, term);
}

struct fed {
    unsigned n;
    uint8_t kind;
};

static void note_fed(void *link, struct chain *chain)
{
    struct fed *fed = link;
    uint8_t first[FEED_HEAD];
    assert_int_equal(chain->len, sizeof first);
    chain_copy(chain, first);
    chain_release(chain);
    fed->n++;
    fed->kind = first[0];
}

static size_t none_queued(void *link)
{
    (void)link;
    return 0;
}

/* An older release would apply the whole state, and delete its topics. */
static void an_observer_of_another_lineage_is_not_fed(void **state)
{
    static const struct meta_feed_transport TO = { .send = note_fed, .queued = none_queued };
    struct cluster *k = *state;
    struct fed fed = { 0 };
    uint8_t frame[FEED_FOLLOW_BYTES] = { FEED_FOLLOW };
    form(k);
    int64_t epoch = meta_broker_epoch(k->nodes[1].c.meta);
    for (unsigned i = 0; i < NODES; i++) {
        close_node(k, i);
    }
    recover(k, ALONE);
    open_node(k, ALONE);
    struct meta_feed *feed = meta_feed_new(k->nodes[ALONE].c.meta, IDS[1], &TO, &fed);
    store_be64(frame + 2, 3);
    store_be64(frame + 10, (uint64_t)epoch);
    assert_int_equal(meta_feed_receive(feed, bytes_of(frame, sizeof frame)), 0);
    run_for(k, 1000);
    assert_int_equal(fed.n, 1);
    assert_int_equal(fed.kind, FEED_FOLLOW);
    meta_feed_free(feed);
}

static bool has_applied_all(struct cluster *k)
{
    return image_index(meta_image(k->nodes[2].c.meta)) ==
           image_index(meta_image(k->nodes[leader_of(k)].c.meta));
}

/* It would go on behind the entries that it has applied, and miss those in between. */
static void a_replica_with_entries_takes_no_older_state(void **state)
{
    struct cluster *k = *state;
    struct buf frame = { 0 }, old = { 0 };
    uint8_t head[FEED_PIECE_HEAD] = { FEED_PIECE };
    form(k);
    image_encode(meta_image(k->nodes[0].c.meta), &old);
    uint64_t index = image_index(meta_image(k->nodes[0].c.meta));
    create(k, 0, "since");
    close_node(k, 2);
    say_ended(k, 2);
    open_node(k, 2);
    assert_true(run_until(k, has_applied_all));
    struct meta *meta = k->nodes[2].c.meta;
    assert_false(meta->caught_up);
    store_be64(head + 1, index);
    store_be32(head + 9, (uint32_t)old.len);
    buf_put(&frame, head, sizeof head);
    buf_put(&frame, old.data, old.len);
    assert_int_equal(meta_observer_receive(meta, meta->observer.voter, buf_bytes(&frame)), -ESTALE);
    assert_true(has_topic(k, 2, "since"));
    buf_release(&frame);
    buf_release(&old);
}

static bool hears_none(struct cluster *k)
{
    return k->nodes[2].c.meta->liveness.lost;
}

static bool restarts(struct cluster *k)
{
    return k->nodes[2].c.superseded > 0;
}

/* It joined after the copy that the cluster goes on from: no controller speaks with it. */
static void an_unknown_node_without_a_controller_restarts(void **state)
{
    struct cluster *k = *state;
    form(k);
    struct meta *meta = k->nodes[2].c.meta;
    meta_rejected_by_peer(meta); /* by a node that has yet to hear of it */
    run_for(k, 100);
    assert_int_equal(k->nodes[2].c.superseded, 0);
    for (unsigned i = 0; i < 2; i++) {
        close_node(k, i);
        say_ended(k, i);
    }
    assert_true(run_until(k, hears_none));
    meta_rejected_by_peer(meta);
    assert_true(run_until(k, restarts));
    assert_int_equal(meta->replica.state, REPLICA_NONE);
}

#define WITH_CLUSTER(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH_CLUSTER(voters_that_live_apply_nothing_and_begin_anew),
        WITH_CLUSTER(a_heartbeat_of_a_later_lineage_ends_a_voter),
        WITH_CLUSTER(an_observer_of_another_lineage_is_not_fed),
        WITH_CLUSTER(a_replica_with_entries_takes_no_older_state),
        WITH_CLUSTER(an_unknown_node_without_a_controller_restarts),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
