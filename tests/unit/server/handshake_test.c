/* The handshake between nodes: with TLS, with older releases, during a rotation of the secret, and
 * with impostors. */
#include "peers_fixture.h"

#include <chronik/server/peer_message.h>
#include <chronik/wire/codec.h>

/* ---- releases ---------------------------------------------------------------------------------*/

static bool is_encrypted(const struct test *test)
{
    const struct side *a = &test->sides[0], *b = &test->sides[1];
    bool encrypted = a->dialled->encrypted;
    assert_int_equal(a->accepted->encrypted, encrypted);
    assert_int_equal(b->dialled->encrypted, encrypted);
    assert_int_equal(b->accepted->encrypted, encrypted);
    return encrypted;
}

/* Two of this release know no plain links; with an older one they find together, whatever the
 * cluster's level lets them try first. */
static void releases_find_the_links_that_both_can_do(void **state)
{
    static const int16_t LEVELS[][3] = { /* both releases', and the cluster's */
                                         { 4, 4, 0 }, { 4, 4, 3 }, { 4, 4, 4 },
                                         { 3, 4, 0 }, { 4, 3, 3 }, { 3, 2, 2 }
    };
    (void)state;
    for (size_t i = 0; i < countof(LEVELS); i++) {
        struct test test;
        int16_t a = LEVELS[i][0], b = LEVELS[i][1], of_cluster = LEVELS[i][2];
        begin(&test, (struct setting[]){ { .secret = "s", .level = a, .writes_at = of_cluster },
                                         { .secret = "s", .level = b, .writes_at = of_cluster } });
        run_until_up(&test);
        assert_int_equal(link_level(test.sides[0].dialled), min_i64(a, b));
        assert_int_equal(link_level(test.sides[0].accepted), min_i64(a, b));
        assert_int_equal(is_encrypted(&test), min_i64(a, b) >= LEVEL_OF_KEYS);
        end(&test);
    }
}

/* A release that tells no level is the first one. */
static void the_first_release_has_level_0(void **state)
{
    struct test test;
    (void)state;
    begin(&test, (struct setting[]){ { .secret = "s", .level = 3 }, { .secret = "s" } });
    run_until_up(&test);
    assert_int_equal(link_level(test.sides[0].dialled), 0);
    assert_int_equal(link_level(test.sides[0].accepted), 0);
    end(&test);
}

static void a_release_that_cannot_read_the_cluster_is_refused(void **state)
{
    (void)state;
    expect_refused((struct setting[]){ { .secret = "s", .level = 2, .writes_at = 2 },
                                       { .secret = "s", .level = 1 } },
                   "install the release of the other nodes");
}

/* An older node logs what it cannot read: during an upgrade it gets nothing of the kind. */
static void older_nodes_are_not_troubled_by_an_upgrade(void **state)
{
    struct test test;
    (void)state;
    begin(&test, (struct setting[]){ { .secret = "s", .level = 4, .writes_at = 3 },
                                     { .secret = "s", .level = 3, .writes_at = 3 } });
    run_until_up(&test);
    assert_int_equal(test.sides[0].n_said + test.sides[1].n_said, 0);
    end(&test);
}

static void plain_links_end_when_the_level_is_raised(void **state)
{
    struct test test;
    (void)state;
    begin(&test, (struct setting[]){ { .secret = "s", .level = 4, .writes_at = 3 },
                                     { .secret = "s", .level = 3, .writes_at = 3 } });
    run_until_up(&test);
    test.sides[0].writes_at = 4;
    unsigned n_opened = test.sides[0].n_opened;
    while (test.sides[0].dialled != NULL || test.sides[0].accepted != NULL ||
           strstr(test.sides[1].said, "install the release") == NULL) {
        run_ms(&test, 1);
    }
    assert_int_equal(test.sides[0].n_opened, n_opened);
    end(&test);
}

/* The next one that the side shows: it shows one a second, and a sentence once a minute. */
static unsigned next_refusal(struct test *test)
{
    struct side *side = &test->sides[1];
    side->said[0] = 0;
    while (strstr(side->said, "install the release") == NULL) {
        dialer_retry_now(side->peers, test->sides[0].id);
        run_ms(test, 1100);
    }
    const char *number = strstr(side->said, "refusal ");
    assert_non_null(number);
    return (unsigned)strtoul(number + strlen("refusal "), NULL, 10);
}

static void an_old_release_is_told_again_in_other_words(void **state)
{
    struct test test;
    (void)state;
    begin(&test, (struct setting[]){ { .secret = "s", .level = 4, .writes_at = 4 },
                                     { .secret = "s", .level = 3 } });
    unsigned first = next_refusal(&test);
    assert_true(next_refusal(&test) > first);
    end(&test);
}

static void breaker_received(struct stream *stream, struct bytes data)
{
    (void)data;
    stream_close(stream);
}

static void breaker_closed(struct stream *stream, int error)
{
    (void)error;
    ++*(unsigned *)stream_owner(stream);
}

/* Closes each connection after its first bytes, and counts it. */
static void breaker_accepts(void *arg, struct stream *stream)
{
    static const struct stream_handler BREAKER = { .data = breaker_received,
                                                   .closed = breaker_closed };
    stream_start(stream, &BREAKER, arg);
}

/* A new node guesses from a broken TLS handshake that its peer has an old release, and then learns
 * that the cluster requires TLS. Only a peer that has stated an old level gets a long backoff. */
static void broken_handshakes_do_not_make_a_peer_old(void **state)
{
    struct test test;
    struct listener *listener;
    unsigned n_calls = 0;
    (void)state;
    begin(&test, NULL);
    assert_int_equal(listener_open(test.loop, "127.0.0.1", 0, breaker_accepts, &n_calls, &listener),
                     0);
    struct side *side = &test.sides[0];
    const struct peer_address third = { .node_id = 3,
                                        .host = "127.0.0.1",
                                        .port = listener_port(listener) };
    peers_put(side->peers, &third);
    peers_want(side->peers, third.node_id, PEER_META, true);
    while (peers_find(side->peers, third.node_id)->level != 0) {
        run_ms(&test, 1);
    }

    side->writes_at = LEVEL_MAX;
    for (unsigned i = 0; i < 3; i++) {
        uint64_t since_ns = loop_now_ns(test.loop);
        unsigned before = n_calls;
        while (n_calls == before) {
            run_ms(&test, 100);
        }
        assert_true(loop_now_ns(test.loop) - since_ns < 30 * NS_PER_S);
    }
    listener_close(listener);
    end(&test);
}

/* ---- secrets ----------------------------------------------------------------------------------*/

/* As nodes are restarted, one after the other: with the new secret and the one before, then without
 * that. */
static void the_secret_can_be_changed(void **state)
{
    static const struct setting STEPS[][SIDES] = {
        { { .secret = "new", .previous_secret = "old" }, { .secret = "old" } },
        { { .secret = "new", .previous_secret = "old" },
          { .secret = "new", .previous_secret = "old" } },
        { { .secret = "new" }, { .secret = "new", .previous_secret = "old" } },
    };
    (void)state;
    for (size_t i = 0; i < countof(STEPS); i++) {
        struct test test;
        begin(&test, STEPS[i]);
        run_until_up(&test);
        assert_int_equal(test.sides[0].n_said + test.sides[1].n_said, 0);
        end(&test);
    }
}

static void another_secret_is_refused(void **state)
{
    (void)state;
    expect_refused((struct setting[]){ { .secret = "this" }, { .secret = "that" } },
                   "the cluster secret differs");
    expect_refused((struct setting[]){ { .secret = "this" }, { .secret = NULL } },
                   "the cluster secret differs");
}

/* ---- impostors --------------------------------------------------------------------------------*/

/* Answers calls by TLS in the place of side 1, which it may call itself. */
struct impostor {
    struct test *test;
    struct tls *tls;
    struct listener *listener;
    struct stream *caller, *called; /* NULL: gone */
    uint16_t to;                    /* hands all on to this port; 0: it makes up an answer */
    bool answered;
};

static void impostor_opened(struct stream *stream)
{
    (void)stream;
}

static void impostor_closed(struct stream *stream, int error)
{
    struct impostor *m = stream_owner(stream);
    struct stream *other = stream == m->caller ? m->called : m->caller;
    (void)error;
    m->caller = stream == m->caller ? NULL : m->caller;
    m->called = stream == m->called ? NULL : m->called;
    if (other != NULL) {
        stream_close_after_flush(other);
    }
}

static void put_frame(struct chain *to, const struct wire_struct *s, const void *message)
{
    struct chain frame = { 0 };
    wire_encode(s, 0, true, message, &frame);
    store_be32(chain_reserve(to, 4), (uint32_t)frame.len);
    chain_append(to, &frame);
}

/* Forges PEER_WIPED, which would stop a node that believed it. */
static void make_up_an_answer(struct stream *stream)
{
    static const uint8_t ZEROS[CRYPTO_SHA256];
    struct chain out = { 0 };
    const struct peer_hello_response answer = { .error = PEER_WIPED,
                                                .message = text_of("believe me"),
                                                .nonce = bytes_of("", 0),
                                                .proof = bytes_of("", 0),
                                                .level = LEVEL_MAX };
    const struct peer_proof_request proof = { .proof = bytes_of(ZEROS, sizeof ZEROS) };
    put_frame(&out, server_peer_hello.response, &answer);
    put_frame(&out, server_peer_proof.request, &proof);
    stream_send(stream, &out);
}

static void impostor_received(struct stream *stream, struct bytes data)
{
    struct impostor *m = stream_owner(stream);
    struct stream *other = stream == m->caller ? m->called : m->caller;
    struct chain chain = { 0 };
    if (m->to == 0 && !m->answered) {
        m->answered = true;
        make_up_an_answer(stream);
    } else if (other != NULL) {
        chain_put(&chain, data.data, data.len);
        stream_send(other, &chain);
    }
}

static const struct stream_handler IMPOSTOR = { .opened = impostor_opened,
                                                .data = impostor_received,
                                                .closed = impostor_closed };

static void impostor_accepts(void *arg, struct stream *stream)
{
    struct impostor *m = arg;
    if (m->caller != NULL) {
        stream_close(stream);
        return;
    }
    m->caller = stream;
    m->answered = false;
    stream_secure(stream, m->tls);
    stream_start(stream, &IMPOSTOR, m);
    if (m->to != 0) {
        m->called = stream_connect(m->test->loop, "127.0.0.1", m->to, &IMPOSTOR, m);
        stream_secure(m->called, m->tls);
    }
}

/* Side 0 dials it for side 1. */
static void impostor_begins(struct impostor *m, struct test *test, bool hands_on)
{
    *m = (struct impostor){ .test = test, .tls = tls_node() };
    begin(test, NULL);
    peers_want(test->sides[1].peers, 1, PEER_META, false);
    m->to = hands_on ? peers_port(test->sides[1].peers) : 0;
    assert_int_equal(listener_open(test->loop, "127.0.0.1", 0, impostor_accepts, m, &m->listener),
                     0);
    struct peer_address moved = test->sides[0].known[0];
    moved.port = listener_port(m->listener);
    peers_put(test->sides[0].peers, &moved);
}

static void impostor_ends(struct impostor *m)
{
    listener_close(m->listener);
    struct stream *ends[] = { m->caller, m->called };
    for (unsigned i = 0; i < countof(ends); i++) {
        if (ends[i] != NULL) {
            stream_close(ends[i]);
        }
    }
    while (m->caller != NULL || m->called != NULL) {
        run_ms(m->test, 1);
    }
    tls_unref(m->tls);
    end(m->test);
}

static void a_forged_answer_is_not_believed(void **state)
{
    struct test test;
    struct impostor impostor;
    (void)state;
    impostor_begins(&impostor, &test, false);
    while (test.sides[0].n_said == 0) {
        run_ms(&test, 1);
    }
    assert_non_null(strstr(test.sides[0].said, "the cluster secret differs"));
    assert_false(test.sides[0].disowned);
    assert_int_equal(test.sides[0].n_opened, 0);
    impostor_ends(&impostor);
}

/* The secret is the right one, and each proof comes as it was sent. */
static void a_man_in_the_middle_is_noticed(void **state)
{
    struct test test;
    struct impostor impostor;
    (void)state;
    impostor_begins(&impostor, &test, true);
    while (test.sides[0].n_said == 0 || test.sides[1].n_said == 0) {
        run_ms(&test, 1);
    }
    assert_non_null(strstr(test.sides[0].said, "the cluster secret differs"));
    assert_non_null(strstr(test.sides[1].said, "the cluster secret differs"));
    assert_int_equal(test.sides[0].n_opened + test.sides[1].n_opened, 0);
    impostor_ends(&impostor);
}

int main(void)
{
    const struct CMUnitTest usual[] = {
        cmocka_unit_test(another_secret_is_refused),
        cmocka_unit_test(the_secret_can_be_changed),
        cmocka_unit_test(a_forged_answer_is_not_believed),
        cmocka_unit_test(a_man_in_the_middle_is_noticed),
        cmocka_unit_test(releases_find_the_links_that_both_can_do),
        cmocka_unit_test(a_release_that_cannot_read_the_cluster_is_refused),
        cmocka_unit_test(older_nodes_are_not_troubled_by_an_upgrade),
        cmocka_unit_test(plain_links_end_when_the_level_is_raised),
        cmocka_unit_test(broken_handshakes_do_not_make_a_peer_old),
        cmocka_unit_test(an_old_release_is_told_again_in_other_words),
    };
    const struct CMUnitTest of_the_first_release[] = {
        cmocka_unit_test(another_secret_is_refused),
        cmocka_unit_test(the_first_release_has_level_0),
    };
    release_level = LEVEL_MAX;
    int failed = cmocka_run_group_tests(usual, NULL, NULL);
    release_level = 0;
    return failed + cmocka_run_group_tests(of_the_first_release, NULL, NULL);
}
