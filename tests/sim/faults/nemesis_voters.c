/* Most of the voters lose their disks for good, and the operator goes on from one that is left, as
 * docs/operate/troubleshooting.md says:
 *
 *     all nodes are down -> each voter that is left is looked at -> the one that knows most
 *     becomes the only one (--recover-voters) -> the nodes that are left start, some of them late
 *     -> leaders are elected among what is there -> the others come back with empty disks
 *
 * Some node that is left has everything that was committed in a partition. So nothing may be lost,
 * although the voter's metadata may be old, and call other replicas in sync.
 *
 * Or the nodes with empty disks start first, and begin a cluster of their own, since they are most:
 * it has to give way to the voter that is left.
 *
 * Or an operator who cannot reach the others takes them for lost, and makes a voter that was away
 * the only one while they serve. They have to follow it, and keep their records. */
#include "nemesis.h"

#include <chronik/meta/unsafe_recovery.h>
#include <stdio.h>

enum { ELECT_VERSION = 2, FIND_VERSION = 3, UNCLEAN = 1, LOOK_MS = 100 };

struct outage {
    struct event event;
    struct life *life;
    struct client client;
    bool lost[NODES_MAX];
    bool asked; /* for an election */
    struct node *survivor;
};

/* What --recover-voters prints of a node. */
struct inspection {
    int32_t node_id;
    bool takes_over;
    bool there;
    uint64_t term, index;
};

static void recover_voters(void *arg)
{
    struct inspection *in = arg;
    struct unsafe_recovery survivor;
    uint64_t term;
    in->there = unsafe_recovery_open(&survivor, "/data/raft", in->node_id) == 0;
    in->term = survivor.term;
    in->index = survivor.index;
    if (in->there && in->takes_over && unsafe_recovery_force(&survivor, &term) != 0) {
        world_fail("n%d cannot go on alone: %s", (int)in->node_id, survivor.message);
    }
    unsafe_recovery_close(&survivor);
}

/* The voter whose last entry is the newest; NULL: none has a copy of the metadata. */
static struct node *choose_survivor(struct outage *outage)
{
    struct life *life = outage->life;
    struct inspection best = { .there = false };
    for (unsigned i = 0; i < life->plan.n_nodes; i++) {
        struct inspection in = { .node_id = life->nodes[i].id };
        if (!outage->lost[i] && !life->nodes[i].unborn) {
            node_run_tool(&life->nodes[i], recover_voters, &in);
        }
        if (in.there && (!best.there || in.term > best.term ||
                         (in.term == best.term && in.index > best.index))) {
            best = in;
        }
    }
    return best.there ? &life->nodes[best.node_id - 1] : NULL;
}

/* ---- afterwards -------------------------------------------------------------------------------*/

struct return_of_node {
    struct event event;
    struct node *node;
};

static void come_back(struct event *event)
{
    struct return_of_node *back = container_of(event, struct return_of_node, event);
    back->node->away = false;
    node_start(back->node);
    free(back);
}

static void start_in(struct node *node, uint64_t ms)
{
    struct return_of_node *back = mem_zalloc(sizeof *back);
    back->node = node;
    event_init(&back->event, come_back);
    event_in(&back->event, ms * NS_PER_MS);
}

static void elected(void *arg, const void *response)
{
    struct outage *outage = arg;
    (void)response;
    outage->asked = false;
}

/* partition elect --unclean */
static void elect(struct outage *outage)
{
    const struct elect_leaders_request request = { .election_type = UNCLEAN,
                                                   .n_topics = -1,
                                                   .timeout_ms = 1000 };
    unsigned node = (unsigned)prng_below(&world->prng, outage->life->plan.n_nodes);
    struct machine *was = machine_enter(outage->client.machine);
    outage->asked = true;
    client_ask(&outage->client, node, &wire_elect_leaders, ELECT_VERSION, &request,
               1200 * NS_PER_MS, elected, outage);
    machine_leave(was);
}

static void start_lost(struct outage *outage, uint64_t most_ms)
{
    note("the lost nodes come back with empty disks");
    for (unsigned i = 0; i < outage->life->plan.n_nodes; i++) {
        if (outage->lost[i]) {
            start_in(&outage->life->nodes[i], between(0, most_ms));
        }
    }
}

/* An unclean election passes over a fenced node, which `status` shows as down. */
static bool is_up(const struct node *node)
{
    const struct image_broker *broker =
        node_serves(node) ? image_broker(meta_image(node->broker->meta), node->id) : NULL;
    return broker != NULL && !broker->fenced;
}

/* When all that are left are up, they elect; then the others may come. */
static void look_after(struct event *event)
{
    struct outage *outage = container_of(event, struct outage, event);
    struct life *life = outage->life;
    bool all = true;
    for (unsigned i = 0; i < life->plan.n_nodes; i++) {
        all = all && (outage->lost[i] || life->nodes[i].unborn || is_up(&life->nodes[i]));
    }
    if (!all || outage->asked || !watch_has_leaders(life->watch)) {
        if (all && !outage->asked) {
            elect(outage);
        }
        event_in(event, LOOK_MS * NS_PER_MS);
        return;
    }
    note("each partition has a leader");
    if (!life->plan.empty_first) {
        start_lost(outage, 2000);
    }
}

/* ---- the outage -------------------------------------------------------------------------------*/

/* Chooses a majority of the voters whose loss costs no record. */
static bool choose_lost(struct outage *outage)
{
    bool votes[NODES_MAX];
    unsigned n = watch_voters(outage->life->watch, votes), left = n / 2 + 1;
    memset(outage->lost, 0, sizeof outage->lost);
    for (unsigned i = 0, seen = 0; i < NODES_MAX && n > 2; i++) {
        if (votes[i] && prng_below(&world->prng, n - seen++) < left) {
            outage->lost[i] = true;
            left--;
        }
    }
    return n > 2 && watch_outlives(outage->life->watch, outage->lost);
}

/* --recover-voters --cluster-id. Its metadata may not know who has joined since: those are started
 * with --join again, as their logs say. */
void nemesis_go_on_alone(struct life *life, struct node *survivor)
{
    for (unsigned i = 0; i < life->plan.n_nodes; i++) {
        life->nodes[i].joins_again = true;
    }
    struct inspection in = { .node_id = survivor->id, .takes_over = true };
    node_run_tool(survivor, recover_voters, &in);
    if (!in.there) {
        world_fail("%s has no copy of the metadata", survivor->machine.name);
    }
    note("%s is the only voter now", survivor->machine.name);
    start_in(survivor, 0);
}

static void recover(struct event *event);

static void found(void *arg, const void *response)
{
    (void)arg;
    (void)response;
}

/* As each consumer does. The node may be of the new cluster, which then has an internal topic. */
static void look_for_coordinator(struct event *event)
{
    struct outage *outage = container_of(event, struct outage, event);
    const struct find_coordinator_request request = { .key = text_of("group") };
    struct machine *was = machine_enter(outage->client.machine);
    for (unsigned i = 0; i < outage->life->plan.n_nodes; i++) {
        client_ask(&outage->client, i, &wire_find_coordinator, FIND_VERSION, &request,
                   1000 * NS_PER_MS, found, NULL);
    }
    machine_leave(was);
    event_init(event, recover);
    event_in(event, between(100, 3000) * NS_PER_MS);
}

static void lose_voters(struct event *event)
{
    struct outage *outage = container_of(event, struct outage, event);
    struct life *life = outage->life;
    if (life->healed) {
        return;
    }
    if (!choose_lost(outage)) {
        event_in(event, LOOK_MS * NS_PER_MS);
        return;
    }
    nemesis_stop(life);
    network_heal();
    watch_one_cluster(life->watch);
    for (unsigned i = 0; i < life->plan.n_nodes; i++) {
        struct node *node = &life->nodes[i];
        node_kill(node);
        node->away = !node->unborn;
        if (outage->lost[i]) {
            note("%s loses its disk for good", node->machine.name);
            drive_clear_all(&node->machine.drive);
            nemesis_note_loss(life, node, ALL_MOUNTS);
        }
    }
    event_init(event, life->plan.empty_first ? look_for_coordinator : recover);
    event_in(event, 0);
    if (life->plan.empty_first) {
        start_lost(outage, 500);
        event_in(event, between(5, 8) * NS_PER_S);
    }
}

static void recover(struct event *event)
{
    struct outage *outage = container_of(event, struct outage, event);
    struct life *life = outage->life;
    struct node *survivor = choose_survivor(outage);
    if (survivor == NULL) {
        world_fail("no voter is left that has a copy of the metadata");
        return;
    }
    nemesis_go_on_alone(life, survivor);
    for (unsigned i = 0; i < life->plan.n_nodes; i++) {
        if (life->nodes[i].away && !outage->lost[i] && &life->nodes[i] != survivor) {
            start_in(&life->nodes[i], between(0, 8000));
        }
    }
    event_init(event, look_after);
    event_in(event, LOOK_MS * NS_PER_MS);
}

/* Nodes that joined, and are not known any more, wait for their operator. */
static void join_again(struct event *event)
{
    struct outage *outage = container_of(event, struct outage, event);
    for (unsigned i = 0; i < outage->life->plan.n_nodes; i++) {
        struct node *node = &outage->life->nodes[i];
        if (node->join_at > 0 && !node->unborn && !node_serves(node)) {
            node_kill(node);
            node_start(node);
        }
    }
    free(outage);
}

/* It was away for a while, and the others are well. */
static void outlive_the_living(struct event *event)
{
    struct outage *outage = container_of(event, struct outage, event);
    nemesis_go_on_alone(outage->life, outage->survivor);
    event_init(event, join_again);
    event_in(event, 3 * NS_PER_S);
}

static void take_for_lost(struct event *event)
{
    struct outage *outage = container_of(event, struct outage, event);
    struct life *life = outage->life;
    bool votes[NODES_MAX];
    unsigned i = (unsigned)prng_below(&world->prng, life->plan.n_nodes);
    if (life->healed) {
        return;
    }
    /* --recover-voters refuses a directory that has no cluster id yet. */
    const struct broker *broker = life->nodes[i].broker;
    bool is_new = broker != NULL && broker->state == BROKER_JOINING &&
                  store_identity(broker->store)->cluster_id[0] == '\0';
    if (watch_voters(life->watch, votes) < 3 || !votes[i] || is_new) {
        event_in(event, LOOK_MS * NS_PER_MS);
        return;
    }
    nemesis_stop(life);
    network_heal();
    outage->survivor = &life->nodes[i];
    note("%s is away", outage->survivor->machine.name);
    node_kill(outage->survivor);
    outage->survivor->away = true;
    event_init(event, outlive_the_living);
    event_in(event, between(0, 4000) * NS_PER_MS);
}

void nemesis_lose_voters(struct life *life, uint64_t in_ns)
{
    struct outage *outage = mem_zalloc(sizeof *outage);
    outage->life = life;
    client_init(&outage->client, life->clients, life->plan.n_nodes);
    event_init(&outage->event, life->plan.outlives_living ? take_for_lost : lose_voters);
    event_in(&outage->event, in_ns);
}
