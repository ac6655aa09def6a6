/* The assignors with racks. Small cases are compared with an exhaustive search. */
#include "../../support/test.h"

#include "coord/groups/assign/assignor.h"

#include <chronik/base/random.h>

enum { RACKS = 3, SMALL = 4 };

struct problem {
    struct assign a;
    struct arena arena;
    struct assign_member *members;
    uint64_t *racks;
    uint32_t *previous;
};

/* Racks and previous owners are random. Member 0 subscribes to all topics. */
static void make(struct problem *x, uint64_t seed, uint32_t n_members, uint32_t n_topics,
                 uint32_t n_each, bool alike)
{
    struct prng prng;
    uint32_t n = n_topics * n_each;
    prng_init(&prng, seed);
    arena_init(&x->arena, 0);
    struct assign_topic *topics = arena_alloc_array(&x->arena, n_topics, sizeof *topics);
    x->members = arena_zalloc_array(&x->arena, n_members, sizeof *x->members);
    x->racks = arena_alloc_array(&x->arena, n, sizeof *x->racks);
    x->previous = arena_alloc_array(&x->arena, n, sizeof *x->previous);
    for (uint32_t i = 0; i < n_members; i++) {
        uint32_t *subscribed = arena_alloc_array(&x->arena, n_topics, sizeof *subscribed);
        x->members[i] = (struct assign_member){ .id = arena_printf(&x->arena, "m%05u", i),
                                                .topics = subscribed,
                                                .rack = (unsigned)prng_below(&prng, RACKS + 1) };
        for (uint32_t t = 0; t < n_topics; t++) {
            topics[t] = (struct assign_topic){ t * n_each, n_each };
            if (alike || i == 0 || prng_percent(&prng, 60)) {
                subscribed[x->members[i].n_topics++] = t;
            }
        }
    }
    for (uint32_t p = 0; p < n; p++) {
        x->racks[p] = prng_below(&prng, 1 << RACKS);
        x->previous[p] = (uint32_t)prng_below(&prng, n_members + 1) - 1; /* or NO_MEMBER */
    }
    x->a = (struct assign){ .topics = topics,
                            .n_topics = n_topics,
                            .members = x->members,
                            .n_members = n_members,
                            .owners = arena_dup(&x->arena, x->previous, n * sizeof *x->previous),
                            .n_partitions = n,
                            .racks = x->racks,
                            .n_racks = RACKS,
                            .arena = &x->arena };
}

static bool is_remote(const struct problem *x, size_t p)
{
    return (x->racks[p] & assign_rack_bit(x->members[x->a.owners[p]].rack)) == 0;
}

/* Imbalance, remote partitions and moves, as the digits of one number in base 100. */
static uint64_t score(const struct problem *x)
{
    uint64_t loads[SMALL] = { 0 }, sum = 0;
    for (size_t p = 0; p < x->a.n_partitions; p++) {
        uint32_t owner = x->a.owners[p];
        if (!assign_subscribes_to(&x->members[owner], (uint32_t)p / x->a.topics->n_partitions)) {
            return UINT64_MAX;
        }
        sum += ++loads[owner] * 10000 + (is_remote(x, p) ? 100 : 0) + (owner != x->previous[p]);
    }
    return sum;
}

/* Tries all assignments in which the owners repeat after `period` partitions. */
static uint64_t best_score(struct problem *x, size_t period)
{
    uint64_t best = UINT64_MAX;
    for (uint64_t code = 0, rest = 0; rest == 0; code++) {
        rest = code;
        for (size_t p = 0; p < period; p++, rest /= x->a.n_members) {
            for (size_t same = p; same < x->a.n_partitions; same += period) {
                x->a.owners[same] = (uint32_t)(rest % x->a.n_members);
            }
        }
        best = min_u64(best, score(x));
    }
    return best;
}

static void assert_stable(struct problem *x, void (*assign)(struct assign *))
{
    size_t len = x->a.n_partitions * sizeof *x->a.owners;
    const uint32_t *before = arena_dup(&x->arena, x->a.owners, len);
    assign(&x->a);
    assert_memory_equal(before, x->a.owners, len);
}

static void uniform_puts_balance_before_locality_before_stickiness(void **state)
{
    (void)state;
    for (uint32_t seed = 0; seed < 900; seed++) {
        struct problem x;
        make(&x, seed, 2 + seed % 3, 2, 1 + seed / 3 % 3, seed % 2 == 0);
        assign_uniform(&x.a);
        assert_stable(&x, assign_uniform);
        uint64_t found = score(&x);
        assert_int_equal(found, best_score(&x, x.a.n_partitions));
        arena_release(&x.arena);
    }
}

static void range_is_as_local_as_co_partitioning_allows(void **state)
{
    (void)state;
    for (uint32_t seed = 0; seed < 600; seed++) {
        struct problem x;
        uint32_t n = 1 + seed % 5;
        make(&x, seed, 2 + seed % 3, 3, n, true);
        for (uint32_t p = n; p < 3 * n; p++) {
            x.a.owners[p] = x.previous[p] = x.previous[p - n];
        }
        assign_range(&x.a);
        assert_memory_equal(x.a.owners, x.a.owners + n, 2 * n * sizeof *x.a.owners);
        assert_stable(&x, assign_range);
        uint64_t found = score(&x);
        assert_int_equal(found, best_score(&x, n));
        arena_release(&x.arena);
    }
}

static void range_co_partitions_the_topics_that_have_the_same_subscribers(void **state)
{
    enum { TOPICS = 9, EACH = 5 };
    (void)state;
    for (uint32_t seed = 0; seed < 200; seed++) {
        struct problem x;
        const uint32_t *by_subscribers[1 << SMALL] = { NULL };
        make(&x, seed, SMALL, TOPICS, EACH, false);
        assign_range(&x.a);
        assert_int_not_equal(score(&x), UINT64_MAX);
        for (uint32_t t = 0; t < TOPICS; t++) {
            unsigned set = 0;
            for (unsigned i = 0; i < SMALL; i++) {
                set |= (unsigned)assign_subscribes_to(&x.members[i], t) << i;
            }
            if (by_subscribers[set] != NULL) {
                assert_memory_equal(by_subscribers[set], x.a.owners + t * EACH,
                                    EACH * sizeof(uint32_t));
            }
            by_subscribers[set] = x.a.owners + t * EACH;
        }
        arena_release(&x.arena);
    }
}

static void a_large_group_reads_locally(void **state)
{
    (void)state;
    for (unsigned run = 0; run < 3; run++) {
        struct problem x;
        make(&x, run, 600, 20, 1200, run < 2);
        for (size_t i = 0; i < x.a.n_members; i++) {
            x.members[i].rack = 1 + (unsigned)i % RACKS;
        }
        for (size_t p = 0; p < x.a.n_partitions; p++) {
            x.racks[p] = assign_rack_bit(1 + (unsigned)p % RACKS);
        }
        ASSIGNORS[run % N_ASSIGNORS].assign(&x.a);
        for (size_t p = 0; p < x.a.n_partitions; p++) {
            assert_false(is_remote(&x, p));
        }
        arena_release(&x.arena);
    }
}

static void an_exhausted_budget_leaves_the_balanced_assignment(void **state)
{
    (void)state;
    struct problem x;
    make(&x, 1, SMALL, 2, 9, true);
    x.a.racks = NULL;
    assign_uniform(&x.a);
    x.a.racks = x.racks;
    uint64_t plain = score(&x);
    for (int64_t budget = 0, left = 0; left <= 0; budget += 7) {
        assert_int_equal(score(&x), plain);
        left = budget;
        assign_by_racks(&x.a, x.previous, 1, &left);
    }
    assert_true(score(&x) < plain);
    arena_release(&x.arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(uniform_puts_balance_before_locality_before_stickiness),
        cmocka_unit_test(range_is_as_local_as_co_partitioning_allows),
        cmocka_unit_test(range_co_partitions_the_topics_that_have_the_same_subscribers),
        cmocka_unit_test(a_large_group_reads_locally),
        cmocka_unit_test(an_exhausted_budget_leaves_the_balanced_assignment),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
