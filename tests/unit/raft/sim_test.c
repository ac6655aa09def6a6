/* Whole groups of Raft replicas under faults (sim.h). The release build runs as many seeds as each
 * test names, the one with sanitizers a few. To run more:
 *
 *     CHRONIK_SEEDS=10000 CHRONIK_SEED=1 build/release/tests/unit/raft/raft-sim_test
 */
#include "../../support/test.h"
#include "../meta/image_machine.h"

static struct sim_counts run_seeds(struct sim_options options, uint64_t n_default)
{
    uint64_t first = test_number("CHRONIK_SEED", 1), bad = 0;
    uint64_t n = test_number("CHRONIK_SEEDS", (n_default - 1) / test_share() + 1);
    struct sim_counts counts = { .seeds = n };
    char why[256];
    for (uint64_t seed = first; seed < first + n; seed++) {
        if (!sim_run(&options, seed, &counts, why)) {
            print_message("seed %llu: %s\n", (unsigned long long)seed, why);
            bad++;
        }
    }
    print_message("%llu seeds: %llu committed, %llu elections, %llu crashes, %llu partitions, %llu "
                  "snapshots, %llu installed, %llu changes, %llu transfers, %llu disks lost, %llu "
                  "frames lost, %llu of older connections\n",
                  (unsigned long long)n, (unsigned long long)counts.committed,
                  (unsigned long long)counts.elections, (unsigned long long)counts.crashes,
                  (unsigned long long)counts.partitions, (unsigned long long)counts.snapshots,
                  (unsigned long long)counts.installs, (unsigned long long)counts.changes,
                  (unsigned long long)counts.transfers, (unsigned long long)counts.lost_disks,
                  (unsigned long long)counts.dropped, (unsigned long long)counts.old_frames);
    assert_int_equal(bad, 0);
    return counts;
}

/* A few seeds need not have every fault. */
static bool are_many(const struct sim_counts *counts)
{
    return counts->seeds >= 20;
}

/* A fault that never happened shows nothing. */
static void assert_faults_happened(const struct sim_counts *counts)
{
    uint64_t n = counts->seeds;
    if (!are_many(counts)) {
        return;
    }
    assert_true(counts->committed > 25 * n && counts->elections > n && counts->crashes > n);
    assert_true(counts->partitions > n && counts->snapshots > n && counts->installs > n / 8);
    assert_true(counts->old_frames > n / 8 && counts->dropped > 2 * n);
}

static void three_servers_survive_everything(void **state)
{
    (void)state;
    struct sim_options options = SIM_OPTIONS_DEFAULT;
    struct sim_counts counts = run_seeds(options, 40);
    assert_faults_happened(&counts);
    assert_true(!are_many(&counts) ||
                (counts.changes > 50 && counts.transfers > 5 && counts.lost_disks > 5));
}

static void five_servers_survive_everything(void **state)
{
    (void)state;
    struct sim_options options = SIM_OPTIONS_DEFAULT;
    options.voters = 5;
    struct sim_counts counts = run_seeds(options, 20);
    assert_faults_happened(&counts);
}

/* Whichever server leads, is away, or has lost its disk. */
static void check_reconfig(unsigned voters, unsigned others, unsigned keep_voters, uint64_t seeds)
{
    struct sim_options options = SIM_OPTIONS_DEFAULT;
    options.voters = voters;
    options.spares = others;
    options.keep_voters = keep_voters;
    struct sim_counts counts = run_seeds(options, seeds);
    assert_faults_happened(&counts);
    print_message("%llu voters made, %llu removed, %llu servers returned after that\n",
                  (unsigned long long)counts.voters_made, (unsigned long long)counts.voters_removed,
                  (unsigned long long)counts.returned);
    if (are_many(&counts)) {
        assert_true(counts.voters_made > seeds / 4 && counts.voters_removed > seeds / 4);
        assert_true(counts.lost_disks > seeds / 4 && (counts.returned > 0 || others == 0));
    }
}

static void one_voter_becomes_three_and_stays_three(void **state)
{
    (void)state;
    check_reconfig(1, 4, 3, 40);
}

static void three_servers_replace_their_disks(void **state)
{
    (void)state;
    check_reconfig(3, 0, 3, 20);
}

static void three_voters_become_five(void **state)
{
    (void)state;
    check_reconfig(3, 4, 5, 20);
}

static void five_voters_are_replaced(void **state)
{
    (void)state;
    check_reconfig(5, 2, 5, 20);
}

/* Round trips take up to 150 ms. A leader that goes back by one entry in each commits nothing for
 * half a minute in 1 of 125 runs. */
static void servers_that_are_far_apart_agree(void **state)
{
    (void)state;
    struct sim_options options = SIM_OPTIONS_DEFAULT;
    options.spares = 0;
    options.keep_voters = 3;
    options.network_ms_max = 75;
    options.inflight_max = 64; /* as in the broker; at this distance, 32 do not carry the load */
    struct sim_counts counts = run_seeds(options, 100);
    assert_faults_happened(&counts);
}

/* It votes a second time in one term, or lacks what it has acknowledged. */
static void an_empty_disk_under_its_old_id_is_noticed(void **state)
{
    (void)state;
    struct sim_options options = SIM_OPTIONS_DEFAULT;
    struct sim_counts counts = { 0 };
    char why[256];
    unsigned noticed = 0;
    options.keep_voters = 3;
    options.keep_lost_ids = true;
    for (uint64_t seed = 1; seed <= 20; seed++) {
        noticed += !sim_run(&options, seed, &counts, why);
    }
    assert_true(noticed > 0);
}

static void a_fixed_group_of_three_survives_everything(void **state)
{
    (void)state;
    struct sim_options options = SIM_OPTIONS_DEFAULT;
    options.spares = 0;
    options.changes = false;
    struct sim_counts counts = run_seeds(options, 40);
    assert_faults_happened(&counts);
}

static void images_are_equal_at_equal_index(void **state)
{
    (void)state;
    struct sim_options options = SIM_OPTIONS_DEFAULT;
    options.machine = &sim_image_machine;
    options.duration_ms = 10000;
    struct sim_counts counts = run_seeds(options, 20);
    assert_true(counts.committed > 50 * counts.seeds && counts.crashes > counts.seeds);
    assert_true(!are_many(&counts) || counts.installs > 5);
}

static void a_group_of_one_survives_its_crashes(void **state)
{
    (void)state;
    struct sim_options options = SIM_OPTIONS_DEFAULT;
    options.voters = 1;
    options.spares = 0;
    options.changes = options.partitions = options.transfers = false;
    struct sim_counts counts = run_seeds(options, 20);
    assert_true(counts.committed > 50 * counts.seeds);
    assert_true(counts.crashes > 2 * counts.seeds && counts.snapshots > 2 * counts.seeds);
}

static void the_same_seed_gives_the_same_run(void **state)
{
    (void)state;
    struct sim_options options = SIM_OPTIONS_DEFAULT;
    struct sim_counts a = { 0 }, b = { 0 };
    char why[256];
    assert_true(sim_run(&options, 77, &a, why));
    assert_true(sim_run(&options, 77, &b, why));
    assert_memory_equal(&a, &b, sizeof a);
}

static int by_size(const void *a, const void *b)
{
    uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;
    return x < y ? -1 : x > y;
}

static uint64_t median_failover(bool hint)
{
    struct sim_options options = SIM_OPTIONS_DEFAULT;
    uint64_t ms[21];
    options.spares = 0;
    options.drop_percent = 0;
    options.disk_ms_max = options.network_ms_max = 2;
    options.crashes = options.partitions = options.changes = options.transfers = false;
    for (unsigned i = 0; i < countof(ms); i++) {
        ms[i] = sim_failover(&options, 1000 + i, hint);
        assert_true(ms[i] > 0);
    }
    qsort(ms, countof(ms), sizeof ms[0], by_size);
    print_message("failover %s the hint: median %llu, maximum %llu ms\n", hint ? "with" : "without",
                  (unsigned long long)ms[countof(ms) / 2], (unsigned long long)ms[countof(ms) - 1]);
    return ms[countof(ms) / 2];
}

static void a_closed_connection_makes_failover_fast(void **state)
{
    (void)state;
    assert_true(median_failover(false) < 700);
    assert_true(median_failover(true) < 150);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(three_servers_survive_everything),
        cmocka_unit_test(five_servers_survive_everything),
        cmocka_unit_test(one_voter_becomes_three_and_stays_three),
        cmocka_unit_test(three_servers_replace_their_disks),
        cmocka_unit_test(three_voters_become_five),
        cmocka_unit_test(five_voters_are_replaced),
        cmocka_unit_test(servers_that_are_far_apart_agree),
        cmocka_unit_test(an_empty_disk_under_its_old_id_is_noticed),
        cmocka_unit_test(a_fixed_group_of_three_survives_everything),
        cmocka_unit_test(images_are_equal_at_equal_index),
        cmocka_unit_test(a_group_of_one_survives_its_crashes),
        cmocka_unit_test(the_same_seed_gives_the_same_run),
        cmocka_unit_test(a_closed_connection_makes_failover_fast),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
