/* Rare moments in the life of a node, in simulated clusters of three voters. */
#include "../../sim/world/network.h"
#include "../../sim/world/node.h"

#include "meta/node/internal.h"

#include <chronik/meta/features.h>
#include <chronik/meta/unsafe_recovery.h>
#include <stdio.h>

/* Runs the world, event by event, until the condition holds. A simulated minute must suffice. */
#define run_until(condition)                                                                       \
    for (uint64_t until_ns = world->now_ns + 60 * NS_PER_S; !(condition);) {                       \
        if (!world_step(until_ns) || world->failed) {                                              \
            fprintf(stderr, "never: %s; %s\n", #condition, world->why);                            \
            abort();                                                                               \
        }                                                                                          \
    }

enum { VOTERS = 3 };

/* Nodes beyond the voters join as observers. */
static void cluster_start(struct node *nodes, unsigned n)
{
    for (unsigned i = 0; i < n; i++) {
        node_init(&nodes[i], 'n', (int32_t)i + 1,
                  i < VOTERS ? "1@n1:9093,2@n2:9093,3@n3:9093" : NULL, MIB(64));
        nodes[i].level = LEVEL_MAX;
        node_set(&nodes[i], "chronik.cluster.secret=s");
        node_set(&nodes[i], "chronik.voter.replace.ms=1000");
        if (i >= VOTERS) {
            node_joins(&nodes[i], "n1:9093");
            nodes[i].unborn = false;
        }
        node_start(&nodes[i]);
    }
    for (unsigned i = 0; i < n; i++) {
        run_until(node_serves(&nodes[i]));
    }
    world_run(world->now_ns + NS_PER_S);
}

static void cut_off(const struct node *nodes, unsigned n, const struct node *node)
{
    for (unsigned i = 0; i < n; i++) {
        if (&nodes[i] != node) {
            network_cut(&nodes[i].machine, &node->machine, true);
            network_cut(&node->machine, &nodes[i].machine, true);
        }
    }
}

/* The node keeps its Raft replica until the disk says that it must not found a cluster. */
static void a_vote_that_is_lost_on_a_full_disk_is_recorded_later(struct node *nodes)
{
    struct node *full = &nodes[2], *successor = &nodes[3];
    struct drive *drive = &full->machine.drive;
    cluster_start(nodes, VOTERS + 1);
    cut_off(nodes, VOTERS + 1, full);
    run_until(successor->broker->meta->votes &&
              meta_voter_id(nodes[0].broker->meta, full->id) == 0);
    world_run(world->now_ns + NS_PER_S);

    drive->taken = drive->capacity - drive->used;
    network_heal();
    run_until(timer_is_set(&full->broker->membership.save_again));
    world_run(world->now_ns + 5 * NS_PER_S);
    check(node_serves(full) && !full->broker->meta->votes);
    check(full->broker->meta->replica.state == REPLICA_DISMISSED);

    drive->taken = 0;
    run_until(full->broker->meta->replica.state != REPLICA_DISMISSED);
    check(drive_find(drive, "/data/" VOTERS_FILE) != NULL && node_serves(full) && full->lives == 1);
}

/* chronikd --recover-voters */
static void recover_voters(void *arg)
{
    const struct node *node = arg;
    struct unsafe_recovery recovery;
    uint64_t term;
    check(unsafe_recovery_open(&recovery, "/data/raft", node->id) == 0);
    check(unsafe_recovery_force(&recovery, &term) == 0);
    unsafe_recovery_close(&recovery);
}

/* Two voters restart by themselves, since the third one was recovered; one of them gets SIGTERM. */
static void a_signal_during_a_restart_stops_the_node_cleanly(struct node *nodes)
{
    struct node *recovered = &nodes[0], *signalled = &nodes[1], *other = &nodes[2];
    cluster_start(nodes, VOTERS);
    node_kill(recovered);
    node_run_tool(recovered, recover_voters, recovered);
    node_start(recovered);

    run_until(signalled->broker->restarts);
    node_stop(signalled);
    run_until(signalled->ended);
    check(signalled->exit_code == EXIT_CLEAN && signalled->lives == 1);
    run_until(other->lives == 2 && node_serves(other));
}

static void a_node_gets_a_lease_after_many_voters_were_replaced(struct node *nodes)
{
    cluster_start(nodes, VOTERS);
    uint64_t old_end_ns[VOTERS];
    for (unsigned i = 0; i < VOTERS; i++) {
        struct lease *lease = &nodes[i].broker->lease;
        old_end_ns[i] = loop_now_ns(nodes[i].broker->loop) + fencing_session_ns(nodes[i].broker);
        lease->n_confirmations = countof(lease->confirmations);
        for (unsigned k = 0; k < lease->n_confirmations; k++) {
            lease->confirmations[k] =
                (struct lease_confirmation){ .node = 100 + (int32_t)k, .asked_ns = 1 + k };
        }
    }
    for (unsigned i = 0; i < VOTERS; i++) {
        run_until(nodes[i].broker->replicas.lease_until_ns > old_end_ns[i]);
    }
}

/* Checks for three seconds that the lease of `lost` ends before its fencing, and no other lease. */
static void watch_leases(const struct node *nodes, unsigned n, const struct node *lost)
{
    bool is_fenced = false;
    for (unsigned ms = 0; ms < 3000; ms++) {
        world_run(world->now_ns + NS_PER_MS);
        for (const struct node *node = nodes; node < nodes + n; node++) {
            is_fenced |= image_broker(meta_image(node->broker->meta), lost->id)->fenced;
            check(node == lost || replicas_hold_lease(&node->broker->replicas));
        }
        check(!is_fenced || !replicas_hold_lease(&lost->broker->replicas));
    }
    check(is_fenced);
}

static void only_the_silent_controller_loses_its_lease_in_an_election(struct node *nodes)
{
    cluster_start(nodes, VOTERS);
    for (unsigned round = 0; round < 10; round++) {
        const struct node *controller = &nodes[meta_controller(nodes[0].broker->meta) - 1];
        cut_off(nodes, VOTERS, controller);
        watch_leases(nodes, VOTERS, controller);
        network_heal();
        world_run(world->now_ns + 12 * NS_PER_S + 37 * NS_PER_MS * round);
    }
}

enum slowness { SLOW_NETWORK, SLOW_FOLLOWER_DISK };

static void change_answered(void *arg, enum kafka_error error, const void *response)
{
    (void)error, (void)response;
    *(bool *)arg = false;
}

/* Lengthens round trips or writes by 1 ms every 20 ms, while the metadata changes every 80 ms.
 * Returns their duration in ms when the first lease lapses. */
static uint64_t slow_down_until_a_lease_lapses(struct node *nodes, unsigned n,
                                               enum slowness slowness)
{
    static bool is_changing;
    cluster_start(nodes, n);
    int32_t id = meta_controller(nodes[0].broker->meta);
    struct node *controller = &nodes[id - 1], *follower = &nodes[id % VOTERS];
    is_changing = false;
    /* Few writes are made, because a new segment of the metadata log takes several writes. */
    uint64_t delay_ns = slowness == SLOW_NETWORK ? 0 : 400 * NS_PER_MS;
    for (;; delay_ns += NS_PER_MS / 20) {
        if (!is_changing && delay_ns % (4 * NS_PER_MS) == 0) {
            struct meta *meta = controller->broker->meta;
            const struct meta_allocate_producer_ids_request request = { .epoch = meta_broker_epoch(
                                                                            meta) };
            struct machine *was = machine_enter(&controller->machine);
            is_changing = true;
            meta_allocate_producer_ids(meta, &request,
                                       loop_now_ns(controller->broker->loop) + 60 * NS_PER_S,
                                       change_answered, &is_changing);
            machine_leave(was);
        }
        for (struct node *node = nodes; node < nodes + n; node++) {
            if (!replicas_hold_lease(&node->broker->replicas)) {
                fprintf(stderr, "the lease of node %d lapses at %u ms\n", node->id,
                        (unsigned)(delay_ns / NS_PER_MS));
                return delay_ns / NS_PER_MS;
            }
            if (slowness == SLOW_FOLLOWER_DISK && node == follower) {
                node->machine.drive.mounts[0].hangs_until_ns = world->now_ns + delay_ns;
            }
            for (unsigned k = 0; slowness == SLOW_NETWORK && k < n; k++) {
                network_impair(
                    &node->machine, &nodes[k].machine,
                    &(struct path_fault){ .until_ns = UINT64_MAX, .delay_ns = delay_ns / 2 });
            }
        }
        world_run(world->now_ns + NS_PER_MS);
    }
}

static void leases_last_on_a_slow_network(struct node *nodes)
{
    check(slow_down_until_a_lease_lapses(nodes, VOTERS, SLOW_NETWORK) >= 650);
}

static void leases_last_with_a_slow_disk_on_a_follower(struct node *nodes)
{
    check(slow_down_until_a_lease_lapses(nodes, VOTERS, SLOW_FOLLOWER_DISK) >= 650);
}

/* The metadata may take one more hop to an observer. */
static void the_lease_of_an_observer_lasts_on_a_slow_network(struct node *nodes)
{
    check(slow_down_until_a_lease_lapses(nodes, VOTERS + 1, SLOW_NETWORK) >= 530);
}

int main(void)
{
    static void (*const TESTS[])(struct node *) = {
        a_vote_that_is_lost_on_a_full_disk_is_recorded_later,
        a_signal_during_a_restart_stops_the_node_cleanly,
        a_node_gets_a_lease_after_many_voters_were_replaced,
        only_the_silent_controller_loses_its_lease_in_an_election,
        leases_last_on_a_slow_network,
        leases_last_with_a_slow_disk_on_a_follower,
        the_lease_of_an_observer_lasts_on_a_slow_network,
    };
    for (size_t i = 0; i < countof(TESTS); i++) {
        struct world *life = mem_zalloc(sizeof *life);
        struct network *wires = mem_zalloc(sizeof *wires);
        struct node *nodes = mem_zalloc_array(VOTERS + 1, sizeof *nodes);
        world_open(life, 1);
        network_open(wires, 100000);
        TESTS[i](nodes);
        check(!world->failed);
        for (unsigned k = 0; k <= VOTERS && nodes[k].id != 0; k++) {
            node_kill(&nodes[k]);
            node_release(&nodes[k]);
        }
        network_close(wires);
        world_close(life);
        free(nodes);
        free(wires);
        free(life);
    }
    printf("passed\n");
    return 0;
}
