/* The decision about a node's cluster, for every combination of facts. */
#include "../../support/test.h"

#include <chronik/base/bytes.h>
#include <chronik/meta/formation.h>

static unsigned draw(unsigned *rest, unsigned n)
{
    unsigned value = *rest % n;
    *rest /= n;
    return value;
}

/* Returns false after the last combination. */
static bool combination(unsigned number, struct formation_facts *f)
{
    f->phase = draw(&number, FORMATION_REGISTERED + 1);
    f->origin = draw(&number, ORIGIN_JOINED + 1);
    f->own = draw(&number, CLUSTER_USED + 1);
    f->contact = draw(&number, CONTACT_REMOVED + 1);
    f->peer = draw(&number, CLUSTER_USED + 1);
    f->kin = draw(&number, KIN_STRANGER + 1);
    bool *flags[] = { &f->may_found,   &f->asks_to_join,  &f->is_pinned,     &f->is_empty,
                      &f->is_admitted, &f->is_sole_voter, &f->expects_peers, &f->peer_votes,
                      &f->is_credible, &f->wins_tie };
    for (size_t i = 0; i < countof(flags); i++) {
        *flags[i] = draw(&number, 2);
    }
    f->is_alone = f->wins_tie; /* no decision reads both, and another flag would double the time */
    return number == 0;
}

static void implies(bool condition, bool consequence, unsigned number, int line)
{
    if (condition && !consequence) {
        fail_msg("line %d does not hold for combination %u", line, number);
    }
}

#define IMPLIES(condition, consequence) implies(condition, consequence, n, __LINE__)

static void check_start(unsigned n, const struct formation_facts *f, struct formation_verdict v)
{
    bool is_new = f->origin == ORIGIN_NONE && !f->is_admitted;
    bool is_opened_founder =
        f->phase == FORMATION_OPENED && formation_is_founder(f->origin, f->may_found);

    /* A node that may not found a cluster asks to join, even if it had begun to found one. */
    IMPLIES(!f->may_found && is_new && f->phase == FORMATION_UNOPENED, v.action == FORMATION_JOIN);
    IMPLIES(!f->may_found && is_opened_founder && f->own == CLUSTER_FOUNDING,
            v.action == FORMATION_JOIN);

    /* A member starts from its files, whatever the settings say. */
    IMPLIES(f->origin == ORIGIN_JOINED && f->is_admitted, v.action == FORMATION_STAY);
    IMPLIES(f->origin == ORIGIN_FOUNDED && f->own == CLUSTER_USED && !f->is_sole_voter,
            v.action == FORMATION_STAY);

    /* A sole voter does not serve at once if it has a reason to expect other nodes. */
    IMPLIES(is_opened_founder && f->is_sole_voter &&
                (f->expects_peers || (f->asks_to_join && !f->is_pinned)),
            v.action != FORMATION_STAY);

    /* The invitation of its own cluster is no reason to refuse a node. */
    IMPLIES(f->is_pinned, v.action != FORMATION_REFUSE);
    IMPLIES(v.action == FORMATION_WAIT, f->expects_peers);
    IMPLIES(true, !v.is_conflict && v.action != FORMATION_ABANDON && v.action != FORMATION_LEAVE);
}

static void check_founder(unsigned n, const struct formation_facts *f, struct formation_verdict v)
{
    bool is_refused = f->contact > CONTACT_FOUND && f->contact != CONTACT_OTHER_CLUSTER &&
                      f->contact != CONTACT_REMOVED;
    bool is_outside = is_refused || (f->contact == CONTACT_FOUND && !f->peer_votes);

    /* An empty node that reaches a member joins, and forms nothing while a voter answers. */
    IMPLIES(f->is_empty && f->peer >= CLUSTER_FORMED && is_outside, v.action == FORMATION_JOIN);
    IMPLIES(f->is_empty && f->peer_votes && (is_refused || f->contact == CONTACT_REFUSED),
            v.action != FORMATION_STAY);
    IMPLIES(f->contact == CONTACT_STARTING && f->peer_votes,
            (v.action == FORMATION_WAIT) == (f->peer != CLUSTER_NONE));

    /* Founders that wait for each other would never form a cluster if they all gave up. */
    IMPLIES(f->peer == CLUSTER_FOUNDING, v.action != FORMATION_JOIN);
}

static void check_contact(unsigned n, const struct formation_facts *f, struct formation_verdict v)
{
    bool is_passive = v.action == FORMATION_STAY || v.action == FORMATION_WAIT;

    /* Otherwise, a peer without the secret changes nothing. */
    IMPLIES(f->contact < CONTACT_FOUND, is_passive && !v.is_conflict);

    /* Only an unused cluster is abandoned, and never against cluster.id. */
    IMPLIES(v.action == FORMATION_ABANDON,
            (f->own == CLUSTER_FORMED || f->own == CLUSTER_UNUSED) && f->kin == KIN_STRANGER &&
                !(f->is_pinned && f->contact == CONTACT_OTHER_CLUSTER));

    IMPLIES(v.action == FORMATION_ABANDON && f->peer == CLUSTER_STARTING, f->peer_votes);

    /* A node gives up its vote only before it has registered, and never the only vote. */
    IMPLIES(v.action == FORMATION_JOIN,
            f->phase != FORMATION_UNOPENED &&
                (f->own == CLUSTER_FOUNDING ||
                 (f->phase != FORMATION_REGISTERED && !f->is_sole_voter && f->is_credible)));
    IMPLIES(v.action == FORMATION_LEAVE, f->contact == CONTACT_REMOVED && f->is_credible);
    IMPLIES(v.action == FORMATION_REFUSE, f->phase != FORMATION_REGISTERED);
    IMPLIES(v.action == FORMATION_REFUSE && f->is_pinned, f->is_sole_voter);

    /* Two clusters that have met never go unnoticed. */
    IMPLIES(f->contact >= CONTACT_FOUND && f->peer >= CLUSTER_FORMED && f->kin == KIN_STRANGER,
            v.is_conflict || v.action == FORMATION_ABANDON || v.action == FORMATION_LEAVE);
    if (f->own == CLUSTER_FOUNDING && f->phase != FORMATION_UNOPENED) {
        check_founder(n, f, v);
    }
}

static void check_call(unsigned n, const struct formation_facts *f, struct formation_verdict v)
{
    bool is_unused = f->own == CLUSTER_FORMED || f->own == CLUSTER_UNUSED;
    bool is_new = f->phase == FORMATION_OPENED && f->is_empty;

    /* An unproven caller stops a single node without data, and no other node. */
    IMPLIES(true, (v.action != FORMATION_STAY) == (f->is_alone && (is_unused || is_new)));
    IMPLIES(v.action != FORMATION_STAY, v.action == (is_new ? FORMATION_HOLD : FORMATION_ABANDON));
    IMPLIES(!is_new, v.is_conflict == (f->is_alone && f->own == CLUSTER_USED));
}

static void every_combination_keeps_the_rules(void **state)
{
    struct formation_facts f;
    unsigned n_of_action[FORMATION_LEAVE + 1] = { 0 };
    (void)state;
    for (unsigned n = 0; combination(n, &f); n++) {
        struct formation_verdict v = formation_decide(&f);
        n_of_action[v.action]++;
        (f.contact == CONTACT_NONE     ? check_start
         : f.contact == CONTACT_CALLED ? check_call
                                       : check_contact)(n, &f, v);
    }
    for (size_t i = 0; i < countof(n_of_action); i++) {
        assert_true(n_of_action[i] > 0);
    }
}

static void exactly_one_of_two_clusters_yields_unless_both_are_used(void **state)
{
    (void)state;
    for (enum cluster_standing a = CLUSTER_FORMED; a <= CLUSTER_USED; a++) {
        for (enum cluster_standing b = CLUSTER_FORMED; b <= CLUSTER_USED; b++) {
            struct formation_facts f = { .phase = FORMATION_REGISTERED,
                                         .origin = ORIGIN_FOUNDED,
                                         .contact = CONTACT_OTHER_CLUSTER,
                                         .kin = KIN_STRANGER,
                                         .peer_votes = true };
            unsigned n_yielding = 0;
            for (unsigned side = 0; side < 2; side++) {
                f.own = side == 0 ? a : b;
                f.peer = side == 0 ? b : a;
                f.wins_tie = f.is_credible = side == 0;
                n_yielding += formation_decide(&f).action == FORMATION_ABANDON;
            }
            assert_int_equal(n_yielding, a <= CLUSTER_UNUSED || b <= CLUSTER_UNUSED);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_combination_keeps_the_rules),
        cmocka_unit_test(exactly_one_of_two_clusters_yields_unless_both_are_used),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
