/* Chooses the voters, and the next step towards them (chronik/raft/reconfig.h).
 *
 * The voters are chosen one by one, each time the server with the highest merit. Every step raises
 * the merit of chosen servers or lowers that of others, so the choice is stable until it is
 * reached. */
#include <chronik/raft/reconfig.h>

#include <chronik/base/mem.h>

struct choice {
    size_t servers[RAFT_MEMBERS_MAX];
    unsigned n;
};

static const struct reconfig_step REST = { .action = RECONFIG_NONE };

static bool reconfig_is_voter(const struct reconfig_server *s)
{
    return s->member && s->role == RAFT_MEMBER_VOTER;
}

static bool reconfig_is_alive(const struct reconfig_server *s)
{
    return !s->lost && !s->absent;
}

/* ---- the choice -------------------------------------------------------------------------------*/

static bool is_chosen(const struct choice *choice, size_t server)
{
    for (unsigned i = 0; i < choice->n; i++) {
        if (choice->servers[i] == server) {
            return true;
        }
    }
    return false;
}

/* Returns the number of chosen servers in the rack of `s`. */
static unsigned count_in_rack(const struct reconfig_server *servers, const struct choice *choice,
                              const struct reconfig_server *s)
{
    unsigned n = 0;
    for (unsigned i = 0; i < choice->n; i++) {
        n += s->rack != 0 && servers[choice->servers[i]].rack == s->rack;
    }
    return n;
}

static unsigned fitness(const struct reconfig_server *s)
{
    return s->lost ? 0 : s->absent ? 1 : s->unwanted ? 2 : 3;
}

/* The criteria for a vote packed into one number, the most important in the highest bits. */
static unsigned merit(const struct reconfig_server *s, unsigned neighbours)
{
    unsigned place = reconfig_is_voter(s) ? 2 + s->leads : s->member;
    return fitness(s) << 16 | (unsigned)s->preferred << 12 | (RAFT_MEMBERS_MAX - neighbours) << 4 |
           place;
}

static void choose_one(const struct reconfig_server *servers, size_t n, bool only_voters,
                       struct choice *choice)
{
    size_t best = n;
    unsigned best_merit = 0;
    for (size_t i = 0; i < n; i++) {
        const struct reconfig_server *s = &servers[i];
        bool may = reconfig_is_voter(s) || (!only_voters && reconfig_is_alive(s) && !s->unwanted);
        if (!may || is_chosen(choice, i)) {
            continue;
        }
        unsigned m = merit(s, count_in_rack(servers, choice, s));
        if (best == n || m > best_merit || (m == best_merit && s->id < servers[best].id)) {
            best = i;
            best_merit = m;
        }
    }
    if (best < n) {
        choice->servers[choice->n++] = best;
    }
}

/* ---- steps ------------------------------------------------------------------------------------*/

/* Returns the first to remove of the voters, or standbys, that are not chosen; never the leader.
 * Returns `n` if there is none. */
static size_t find_removable(const struct reconfig_server *servers, size_t n,
                             const struct choice *choice, bool votes)
{
    size_t worst = n;
    for (size_t i = 0; i < n; i++) {
        const struct reconfig_server *s = &servers[i];
        if (!s->member || reconfig_is_voter(s) != votes || s->leads || is_chosen(choice, i)) {
            continue;
        }
        if (worst == n || fitness(s) < fitness(&servers[worst]) ||
            (fitness(s) == fitness(&servers[worst]) && s->id > servers[worst].id)) {
            worst = i;
        }
    }
    return worst;
}

/* Transfers leadership to a chosen voter that has caught up. */
static struct reconfig_step reconfig_transfer(const struct reconfig_server *servers,
                                              const struct choice *choice)
{
    for (unsigned i = 0; i < choice->n; i++) {
        const struct reconfig_server *s = &servers[choice->servers[i]];
        if (reconfig_is_voter(s) && reconfig_is_alive(s) && s->caught_up) {
            return (struct reconfig_step){ RECONFIG_TRANSFER, choice->servers[i] };
        }
    }
    return REST;
}

/* All new servers are added before the first is promoted. */
static struct reconfig_step add_or_promote(const struct reconfig_server *servers,
                                           const struct choice *choice, unsigned n_needed)
{
    size_t next = 0;
    unsigned n_ready = 0;
    for (unsigned i = 0; i < choice->n; i++) {
        const struct reconfig_server *s = &servers[choice->servers[i]];
        if (!s->member) {
            return (struct reconfig_step){ RECONFIG_ADD, choice->servers[i] };
        }
        if (!reconfig_is_voter(s) && s->caught_up && n_ready++ == 0) {
            next = choice->servers[i];
        }
    }
    return n_ready >= n_needed ? (struct reconfig_step){ RECONFIG_PROMOTE, next } : REST;
}

struct reconfig_step reconfig_next(const struct reconfig_server *servers, size_t n, unsigned wanted)
{
    unsigned voters = 0, alive = 0;
    for (size_t i = 0; i < n; i++) {
        voters += reconfig_is_voter(&servers[i]);
        alive += reconfig_is_voter(&servers[i]) && reconfig_is_alive(&servers[i]);
    }
    if (2 * alive <= voters) {
        return REST;
    }
    wanted = (unsigned)min_u64(max_u64(wanted, voters > 1 ? 2 : 1), RAFT_MEMBERS_MAX);

    /* A single voter must be the current one, since there is no way back from two voters to one. */
    struct choice choice = { .n = 0 };
    for (unsigned i = 0; i < wanted; i++) {
        choose_one(servers, n, wanted == 1, &choice);
    }

    size_t removable = find_removable(servers, n, &choice, false);
    if (removable == n && voters > wanted) {
        removable = find_removable(servers, n, &choice, true);
        if (removable == n) {
            return reconfig_transfer(servers, &choice);
        }
    }
    if (removable < n) {
        return (struct reconfig_step){ RECONFIG_REMOVE, removable };
    }
    struct reconfig_step step = add_or_promote(servers, &choice, voters == 1 && wanted > 2 ? 2 : 1);
    removable = find_removable(servers, n, &choice, true);
    bool makes_way = step.action == RECONFIG_PROMOTE && removable < n && servers[removable].lost;
    return makes_way ? (struct reconfig_step){ RECONFIG_REMOVE, removable } : step;
}

unsigned reconfig_voter_target(unsigned n_nodes, unsigned n_voters)
{
    if (n_nodes >= 7 || (n_nodes >= 5 && n_voters >= 5)) {
        return 5;
    }
    return n_nodes >= 3 ? 3 : n_voters > 1 ? 2 : 1;
}
