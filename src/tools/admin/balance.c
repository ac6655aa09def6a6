/* A node's share is that of its disk, if all sizes are known. Three things are to be shared: bytes,
 * replicas, and the replicas of each topic, or a new node would get all of the busiest one. How far
 * they are from that is a sum of squares,
 *
 *     sum over nodes of (what it has / all there is)^2 / its share
 *
 * which is least where each node has its share. The fullest node gives the replica away that lowers
 * the three sums most, again and again. Each step lowers them, so that it ends, and no plan undoes
 * another one. Then partitions are led by another of their replicas, which copies nothing. */
#include "balance.h"

#define BEGINS_ABOVE      1.2 /* of its share */
#define BEGINS_BELOW      0.5
#define BEGINS_BELOW_MANY 0.9
#define ENDS_WITHIN       0.07

enum { STEPS_MAX = 2000 }; /* moves in one plan; the next plan continues */

/* Partitions examined in one step of a large cluster. */
enum { BALANCE_WINDOW = 1021 };

struct balancer {
    struct balance *b;
    double *shares;     /* of each node; 0: it is closed */
    double bytes;       /* of all open nodes, and of their replicas */
    double replicas;    /* of all open nodes */
    int32_t *of_topics; /* replicas of each topic on each node */
    int64_t copied;
    size_t n_steps;
};

struct step {
    struct balance_partition *partition;
    int32_t replica, to; /* index of the replica that moves; its new node */
    double gain;
};

/* An empty replica costs work too, and counts with this size. */
enum { BYTES_AT_LEAST = 1 << 20 };

static int32_t *balance_of_topic(const struct balancer *r, const struct balance_partition *p,
                                 int32_t node)
{
    return &r->of_topics[(size_t)p->topic * r->b->n_nodes + (size_t)node];
}

static unsigned balance_rank(const struct balance_partition *p, int32_t node)
{
    return p->ranks != NULL ? p->ranks[node] : 0;
}

/* Returns the index of the preferred leader. */
static int32_t balance_preferred(const struct balance_partition *p)
{
    int32_t best = 0;
    for (int32_t i = 1; i < p->n_nodes && p->ranks != NULL; i++) {
        best = p->ranks[p->nodes[i]] < p->ranks[p->nodes[best]] ? i : best;
    }
    return best;
}

void balance_count(struct balance *balance)
{
    for (size_t i = 0; i < balance->n_nodes; i++) {
        balance->nodes[i].bytes = 0;
        balance->nodes[i].replicas = balance->nodes[i].leaders = 0;
    }
    for (size_t i = 0; i < balance->n_partitions; i++) {
        const struct balance_partition *p = &balance->partitions[i];
        for (int32_t k = 0; k < p->n_nodes; k++) {
            struct balance_node *node = &balance->nodes[p->nodes[k]];
            node->bytes += p->bytes;
            node->replicas++;
            node->leaders += k == balance_preferred(p);
        }
    }
}

/* ---- how full a node is -----------------------------------------------------------------------*/

/* 1: it has its share. */
static double balance_fullness(const struct balancer *r, int32_t node)
{
    const struct balance_node *n = &r->b->nodes[node];
    double has = (double)n->bytes + (double)n->replicas * BYTES_AT_LEAST;
    return has / r->bytes / r->shares[node];
}

static double balance_crowding(const struct balancer *r, int32_t node)
{
    return r->b->nodes[node].replicas / r->replicas / r->shares[node];
}

static bool balance_is_above(const struct balancer *r, int32_t node, double limit)
{
    return balance_fullness(r, node) > limit || balance_crowding(r, node) > limit;
}

static bool balance_is_below(const struct balancer *r, int32_t node, double limit)
{
    return balance_fullness(r, node) < limit || balance_crowding(r, node) < limit;
}

/* ---- one step ---------------------------------------------------------------------------------*/

static bool balance_is_in_rack(const struct balancer *r, const struct balance_partition *p,
                               int32_t rack, int32_t but)
{
    for (int32_t i = 0; i < p->n_nodes; i++) {
        if (i != but && r->b->nodes[p->nodes[i]].rack == rack) {
            return true;
        }
    }
    return false;
}

/* The change in the partition's number of racks if the replica moves there: -1, 0 or 1. */
static int balance_racks_won(const struct balancer *r, const struct balance_partition *p,
                             int32_t replica, int32_t to)
{
    int32_t from_rack = r->b->nodes[p->nodes[replica]].rack, to_rack = r->b->nodes[to].rack;
    return !balance_is_in_rack(r, p, to_rack, replica) -
           !balance_is_in_rack(r, p, from_rack, replica);
}

static bool balance_has_replica(const struct balance_partition *p, int32_t node)
{
    for (int32_t i = 0; i < p->n_nodes; i++) {
        if (p->nodes[i] == node) {
            return true;
        }
    }
    return false;
}

static bool balance_may_go(const struct balancer *r, const struct balance_partition *p,
                           int32_t replica, int32_t to)
{
    int32_t from = p->nodes[replica];
    if (balance_rank(p, to) > balance_rank(p, from) &&
        !balance_is_in_rack(r, p, r->b->nodes[from].rack, replica)) {
        return false;
    }
    return r->shares[to] > 0 && !balance_has_replica(p, to) && p->bytes <= r->b->nodes[to].room &&
           p->bytes <= r->b->max_bytes - r->copied && balance_racks_won(r, p, replica, to) >= 0;
}

/* How much a sum of squares falls when a part `x` of all there is moves between two nodes. */
static double balance_fall(double x, double from, double from_share, double to, double to_share)
{
    return x * ((2 * from - x) / from_share - (2 * to + x) / to_share);
}

static double balance_gain(const struct balancer *r, const struct balance_partition *p,
                           int32_t from, int32_t to)
{
    double s = r->shares[from], t = r->shares[to];
    return balance_fall((double)(p->bytes + BYTES_AT_LEAST) / r->bytes,
                        balance_fullness(r, from) * s, s, balance_fullness(r, to) * t, t) +
           balance_fall(1 / r->replicas, balance_crowding(r, from) * s, s,
                        balance_crowding(r, to) * t, t) +
           balance_fall(1 / r->replicas, *balance_of_topic(r, p, from) / r->replicas, s,
                        *balance_of_topic(r, p, to) / r->replicas, t);
}

static void balance_take(struct balancer *r, const struct step *step)
{
    struct balance_partition *p = step->partition;
    int32_t from = p->nodes[step->replica];
    struct balance_node *giver = &r->b->nodes[from], *taker = &r->b->nodes[step->to];
    giver->bytes -= p->bytes;
    giver->replicas--;
    taker->bytes += p->bytes;
    taker->replicas++;
    taker->room -= taker->room < INT64_MAX ? p->bytes : 0;
    --*balance_of_topic(r, p, from);
    ++*balance_of_topic(r, p, step->to);
    r->copied += p->bytes;
    r->n_steps += r->b->n_partitions > BALANCE_WINDOW;
    p->nodes[step->replica] = step->to;
}

/* ---- copies -----------------------------------------------------------------------------------*/

/* Moves replicas of partitions that could span more racks, or be led from a better rack. */
static void balance_share_racks(struct balancer *r)
{
    for (size_t i = 0; i < r->b->n_partitions; i++) {
        struct balance_partition *p = &r->b->partitions[i];
        struct step best = { .partition = NULL };
        for (int32_t k = 0; k < p->n_nodes && !p->stays; k++) {
            for (int32_t to = 0; to < (int32_t)r->b->n_nodes && r->shares[p->nodes[k]] > 0; to++) {
                if (balance_may_go(r, p, k, to) &&
                    (balance_racks_won(r, p, k, to) > 0 ||
                     balance_rank(p, to) < balance_rank(p, p->nodes[balance_preferred(p)]))) {
                    double gain = balance_gain(r, p, p->nodes[k], to);
                    if (best.partition == NULL || gain > best.gain) {
                        best = (struct step){ p, k, to, gain };
                    }
                }
            }
        }
        if (best.partition != NULL) {
            balance_take(r, &best);
            i--; /* there may be another rack */
        }
    }
}

/* Finds a replica to move off the node. Returns false if no move improves the balance. */
static bool balance_find_step(const struct balancer *r, int32_t from, struct step *ret_step)
{
    bool is_full = balance_is_above(r, from, 1 + ENDS_WITHIN);
    struct step best = { .gain = 1e-12 };
    size_t n = r->b->n_partitions;
    for (size_t i = 0; i < n && (i < BALANCE_WINDOW || best.partition == NULL); i++) {
        struct balance_partition *p = &r->b->partitions[(r->n_steps * BALANCE_WINDOW + i) % n];
        int32_t replica = 0;
        while (replica < p->n_nodes && p->nodes[replica] != from) {
            replica++;
        }
        for (int32_t to = 0; to < (int32_t)r->b->n_nodes && replica < p->n_nodes && !p->stays;
             to++) {
            if (balance_may_go(r, p, replica, to) &&
                (is_full || balance_is_below(r, to, 1 - ENDS_WITHIN))) {
                double gain = balance_gain(r, p, from, to);
                best = gain > best.gain ? (struct step){ p, replica, to, gain } : best;
            }
        }
    }
    *ret_step = best;
    return best.partition != NULL;
}

/* Returns the fullest node that is not exhausted, or -1. */
static int32_t balance_find_fullest(const struct balancer *r, const bool *is_done)
{
    int32_t fullest = -1;
    double most = 0;
    for (int32_t i = 0; i < (int32_t)r->b->n_nodes; i++) {
        double is = r->shares[i] > 0 ? balance_fullness(r, i) + balance_crowding(r, i) : 0;
        if (!is_done[i] && is > most) {
            fullest = i;
            most = is;
        }
    }
    return fullest;
}

/* A share that takes several plans has a higher limit, or the later plans would never begin. */
static bool balance_needs_copies(const struct balancer *r)
{
    for (int32_t i = 0; i < (int32_t)r->b->n_nodes; i++) {
        double below = r->replicas * r->shares[i] > STEPS_MAX ? BEGINS_BELOW_MANY : BEGINS_BELOW;
        if (r->shares[i] > 0 &&
            (balance_is_above(r, i, BEGINS_ABOVE) || balance_is_below(r, i, BEGINS_BELOW) ||
             balance_crowding(r, i) < below)) {
            return true;
        }
    }
    return false;
}

static void balance_share_replicas(struct balancer *r)
{
    bool *is_done = mem_zalloc(r->b->n_nodes);
    int32_t from = -1;
    for (unsigned steps = 0; steps < STEPS_MAX && (from = balance_find_fullest(r, is_done)) >= 0;) {
        struct step step;
        if (balance_find_step(r, from, &step)) {
            balance_take(r, &step);
            memset(is_done, 0, r->b->n_nodes);
            steps++;
        } else {
            is_done[from] = true;
        }
    }
    for (int32_t i = 0; from >= 0 && i < (int32_t)r->b->n_nodes; i++) {
        r->b->n_missing += max_i64(0, (int64_t)(r->replicas * r->shares[i] * (1 - ENDS_WITHIN)) -
                                          r->b->nodes[i].replicas);
    }
    free(is_done);
}

/* ---- leaders ----------------------------------------------------------------------------------*/

/* Lets the replica lead whose node leads least, if that is two partitions less at least. */
static bool balance_lead(const struct balancer *r, struct balance_partition *p, double most)
{
    struct balance_node *nodes = r->b->nodes;
    int32_t least = 0;
    for (int32_t i = 1; i < p->n_nodes; i++) {
        if (r->shares[p->nodes[i]] > 0 &&
            balance_rank(p, p->nodes[i]) == balance_rank(p, p->nodes[0]) &&
            nodes[p->nodes[i]].leaders < nodes[p->nodes[least]].leaders) {
            least = i;
        }
    }
    int32_t from = p->nodes[0], to = p->nodes[least];
    if (r->shares[from] == 0 || nodes[from].leaders < nodes[to].leaders + 2 ||
        nodes[from].leaders <= most) {
        return false;
    }
    p->nodes[0] = to;
    p->nodes[least] = from;
    nodes[from].leaders--;
    nodes[to].leaders++;
    return true;
}

static void balance_share_leaders(struct balancer *r)
{
    double leaders = 0, n = 0;
    for (size_t i = 0; i < r->b->n_partitions; i++) {
        struct balance_partition *p = &r->b->partitions[i];
        int32_t at = p->stays ? 0 : balance_preferred(p);
        if (at > 0) {
            int32_t node = p->nodes[at];
            p->nodes[at] = p->nodes[0];
            p->nodes[0] = node;
        }
    }
    balance_count(r->b);
    for (size_t i = 0; i < r->b->n_nodes; i++) {
        leaders += r->shares[i] > 0 ? r->b->nodes[i].leaders : 0;
        n += r->shares[i] > 0;
    }
    for (bool has_changed = true; has_changed;) {
        has_changed = false;
        for (size_t i = 0; i < r->b->n_partitions; i++) {
            struct balance_partition *p = &r->b->partitions[i];
            has_changed |= !p->stays && balance_lead(r, p, leaders / n * (1 + ENDS_WITHIN));
        }
    }
}

/* ---- the plan ---------------------------------------------------------------------------------*/

/* Returns false if nothing can be shared. */
static bool balance_begin(struct balancer *r)
{
    double total = 0;
    size_t n = 0, n_known = 0;
    for (size_t i = 0; i < r->b->n_nodes; i++) {
        const struct balance_node *node = &r->b->nodes[i];
        if (node->is_open) {
            n++;
            n_known += node->total > 0;
            total += (double)node->total;
            r->replicas += node->replicas;
            r->bytes += (double)node->bytes + (double)node->replicas * BYTES_AT_LEAST;
        }
    }
    for (size_t i = 0; i < r->b->n_nodes; i++) {
        const struct balance_node *node = &r->b->nodes[i];
        r->shares[i] = !node->is_open ? 0
                       : n_known == n ? (double)node->total / total
                                      : 1.0 / (double)n;
    }
    for (size_t i = 0; i < r->b->n_partitions; i++) {
        const struct balance_partition *p = &r->b->partitions[i];
        for (int32_t k = 0; k < p->n_nodes; k++) {
            ++*balance_of_topic(r, p, p->nodes[k]);
        }
    }
    return n > 1 && r->replicas > 0;
}

void balance_plan(struct balance *balance)
{
    struct balancer r = {
        .b = balance,
        .shares = mem_zalloc_array(balance->n_nodes + 1, sizeof(double)),
        .of_topics =
            mem_zalloc_array((size_t)balance->n_topics * balance->n_nodes + 1, sizeof(int32_t)),
    };
    balance_count(balance);
    if (balance_begin(&r)) {
        balance_share_racks(&r);
        if (balance_needs_copies(&r)) {
            balance_share_replicas(&r);
        }
        balance_share_leaders(&r);
    }
    free(r.shares);
    free(r.of_topics);
}
