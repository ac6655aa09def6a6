/* Two nodes of one loop, on real sockets, for the tests of their links. Time leaps. */
#ifndef CHRONIK_TESTS_UNIT_SERVER_PEERS_FIXTURE_H
#define CHRONIK_TESTS_UNIT_SERVER_PEERS_FIXTURE_H

#include "../../support/leap.h"
#include "../io/io_test.h"
#include "server/peers/peer_link.h"

#include <arpa/inet.h>
#include <chronik/io/timer.h>
#include <chronik/meta/features.h>
#include <errno.h>
#include <sys/socket.h>

enum { SIDES = 2 };

/* The level that a side's release can do, where a test says nothing else: links are encrypted from
 * LEVEL_OF_KEYS on. All tests of a group have the same. */
static int16_t release_level;

struct side {
    struct test *test;
    int32_t id;
    struct diag diag;
    char said[2048]; /* warnings */
    unsigned n_said;
    struct peers *peers;
    struct peer_link *dialled, *accepted; /* of PEER_META; NULL: not open */
    unsigned n_opened, n_closed, n_unreachable;
    struct buf got;
    size_t longest;
    struct peer_address known[2]; /* the other nodes, as far as it knows */
    unsigned n_known;
    bool observes, disowned, fails;
    enum peer_refusal disowned_as;
    enum peer_refusal standing; /* the verdict on every peer */
    uint64_t founders;          /* of its own identity */
    char declined[512];         /* why a call was */
    unsigned n_declined;        /* calls that were */

    int16_t writes_at; /* the level of its cluster */
    bool closed;
};

struct test {
    struct loop *loop;
    struct timer tick;
    struct side sides[SIDES]; /* the nodes 1 and 2 */
};

/* What a side is started with, where it differs from the usual. */
struct setting {
    const char *secret, *previous_secret, *cluster_id;
    int32_t id, knows; /* its own node id, and that of the other */
    bool third;        /* knows a third voter, which the other does not */
    bool observes;     /* has no vote */
    int16_t level;     /* that its release can do; 0: `release_level` */
    int16_t writes_at; /* that its cluster is at */
};

static inline struct side *side_of(struct diag *diag)
{
    return container_of(diag, struct side, diag);
}

static inline void note_said(struct diag *diag, enum diag_level level, enum diag_module module,
                             const char *message)
{
    struct side *side = side_of(diag);
    (void)module;
    if (level <= DIAG_WARN && strstr(message, "on loopback only") == NULL) {
        size_t len = strlen(side->said);
        snprintf(side->said + len, sizeof side->said - len, "%s\n", message);
        side->n_said++;
    }
}

static inline void opened(void *arg, struct peer_link *link)
{
    struct side *side = arg;
    side->n_opened++;
    if (link_channel(link) == PEER_META && link_dialled(link)) {
        side->dialled = link;
    } else if (link_channel(link) == PEER_META) {
        side->accepted = link;
    }
}

static inline int received(void *arg, struct peer_link *link, struct bytes frame)
{
    struct side *side = arg;
    (void)link;
    buf_put(&side->got, frame.data, min_u64(frame.len, 100));
    side->longest = max_u64(side->longest, frame.len);
    return side->fails ? -EBADMSG : 0;
}

static inline void drained(void *arg, struct peer_link *link)
{
    (void)arg, (void)link;
}

static inline void closed(void *arg, struct peer_link *link)
{
    struct side *side = arg;
    side->n_closed++;
    side->dialled = side->dialled == link ? NULL : side->dialled;
    side->accepted = side->accepted == link ? NULL : side->accepted;
}

static inline void cannot_reach(void *arg, int32_t peer, bool starts)
{
    struct side *side = arg;
    (void)peer, (void)starts;
    side->n_unreachable++;
}

static inline struct peer_identity identity(void *arg)
{
    const struct side *side = arg;
    return (struct peer_identity){ side->id, CLUSTER_USED, .founders = side->founders };
}

static inline enum peer_refusal knows(void *arg, int32_t peer, const struct uuid *raft_directory,
                                      const struct peer_identity *of_peer)
{
    const struct side *side = arg;
    (void)peer, (void)raft_directory;
    bool differs =
        side->founders != 0 && of_peer->founders != 0 && side->founders != of_peer->founders;
    return differs ? PEER_WRONG_VOTERS : side->standing;
}

static inline int16_t level(void *arg)
{
    const struct side *side = arg;
    return side->writes_at;
}

static inline bool votes(void *arg)
{
    const struct side *side = arg;
    return !side->observes;
}

static inline void link_failed(void *arg, const struct peer_contact *contact)
{
    struct side *side = arg;
    if (contact->is_dialled && contact->channel == PEER_JOIN) {
        snprintf(side->declined, sizeof side->declined, "%s", contact->failure);
        side->n_declined++;
    } else if (contact->is_proven && contact->is_by_peer && contact->refusal != PEER_STARTING) {
        side->disowned = true;
        side->disowned_as = contact->refusal;
    }
}

static const struct peers_handler HANDLER = { .opened = opened,
                                              .received = received,
                                              .drained = drained,
                                              .closed = closed,
                                              .failed = link_failed,
                                              .cannot_reach = cannot_reach,
                                              .identity = identity,
                                              .judge = knows,
                                              .level = level,
                                              .votes = votes };

/* ---- the two sides ----------------------------------------------------------------------------*/

static inline void ticked(struct timer *timer)
{
    loop_stop(container_of(timer, struct test, tick)->loop);
}

static inline void run_ms(struct test *test, uint64_t ms)
{
    timer_set_in(&test->tick, ms * NS_PER_MS);
    loop_run(test->loop);
}

static inline uint16_t free_port(void)
{
    struct sockaddr_in at = { .sin_family = AF_INET, .sin_addr = { htonl(INADDR_LOOPBACK) } };
    socklen_t len = sizeof at;
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    assert_int_equal(bind(fd, (struct sockaddr *)&at, sizeof at), 0);
    assert_int_equal(getsockname(fd, (struct sockaddr *)&at, &len), 0);
    close(fd);
    return ntohs(at.sin_port);
}

static inline void open_side(struct test *test, unsigned i, const uint16_t ports[SIDES],
                             const struct setting *setting)
{
    struct side *side = &test->sides[i];
    const struct peers_config config = {
        .node_id = setting->id ? setting->id : (int32_t)(i + 1),
        .incarnation = { { (uint8_t)(i + 1), 1 } },
        .secret = setting->secret,
        .previous_secret = setting->previous_secret,
        .host = "127.0.0.1",
        .port = ports[i],
        .level = setting->level != 0 ? setting->level : release_level,
    };
    side->test = test;
    side->id = config.node_id;
    side->writes_at = setting->writes_at;
    side->observes = setting->observes;
    diag_init(&side->diag, DIAG_DEBUG, note_said);
    assert_int_equal(peers_open(test->loop, &side->diag, &config, &HANDLER, side, &side->peers), 0);
    side->known[0] =
        (struct peer_address){ .node_id = setting->knows ? setting->knows : (int32_t)(2 - i),
                               .host = "127.0.0.1",
                               .port = ports[1 - i] };
    side->known[1] = (struct peer_address){ .node_id = 9, .host = "127.0.0.1", .port = 1 };
    side->n_known = setting->third ? 2 : 1;
    side->founders = setting->observes ? 0 : 1u << side->id;
    for (unsigned k = 0; k < side->n_known; k++) {
        peers_put(side->peers, &side->known[k]);
        side->founders |= setting->observes ? 0 : 1u << side->known[k].node_id;
    }
}

static inline void join(struct test *test, unsigned i, const char *cluster_id)
{
    const struct uuid directory = { { 7, (uint8_t)i } };
    struct side *side = &test->sides[i];
    for (unsigned k = 0; k < side->n_known; k++) {
        peers_want(side->peers, side->known[k].node_id, PEER_META, true);
    }
    peers_set_cluster(side->peers, cluster_id ? cluster_id : "");
    peers_join(side->peers, side->id, &directory);
}

static inline void begin(struct test *test, const struct setting settings[SIDES])
{
    static const struct setting usual = { .secret = "secret" };
    uint16_t ports[SIDES] = { free_port(), free_port() };
    *test = (struct test){ .loop = leap_loop_new() };
    timer_init(&test->tick, test->loop, ticked);
    for (unsigned i = 0; i < SIDES; i++) {
        open_side(test, i, ports, settings ? &settings[i] : &usual);
    }
    for (unsigned i = 0; i < SIDES; i++) {
        join(test, i, settings ? settings[i].cluster_id : "");
    }
}

static inline void all_closed(void *arg)
{
    struct side *side = arg;
    side->closed = true;
    loop_stop(side->test->loop);
}

static inline void end(struct test *test)
{
    for (unsigned i = 0; i < SIDES; i++) {
        struct side *side = &test->sides[i];
        peers_close(side->peers, all_closed, side);
        while (!side->closed) {
            loop_run(test->loop);
        }
        peers_free(side->peers);
        buf_release(&side->got);
        assert_int_equal(side->n_opened, side->n_closed);
    }
    timer_cancel(&test->tick);
    loop_free(test->loop);
}

static inline bool is_up(const struct test *test)
{
    const struct side *a = &test->sides[0], *b = &test->sides[1];
    return a->dialled && a->accepted && b->dialled && b->accepted;
}

static inline void run_until_up(struct test *test)
{
    while (!is_up(test)) {
        run_ms(test, 1);
    }
}

/* Nothing opens, and each side says `why` once. */
static inline void expect_refused(const struct setting settings[SIDES], const char *why)
{
    struct test test;
    begin(&test, settings);
    for (unsigned i = 0; i < 500 && !(test.sides[0].n_said && test.sides[1].n_said); i++) {
        run_ms(&test, 10);
    }
    for (unsigned i = 0; i < SIDES; i++) {
        assert_int_equal(test.sides[i].n_opened, 0);
        if (strstr(test.sides[i].said, why) == NULL) {
            fail_msg("side %u says \"%s\" and not \"%s\"", i, test.sides[i].said, why);
        }
    }
    unsigned said = test.sides[0].n_said;
    run_ms(&test, 300); /* it goes on trying, silently */
    assert_true(test.sides[0].n_said <= said + 1);
    end(&test);
}

#endif
