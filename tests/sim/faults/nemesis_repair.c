/* A bit flips in the only copy of a partition, and the operator gives the batch up, while the power
 * may fail. The repair must name that batch alone, and readers must then get all others.
 * Other faults may damage a batch that only the leader has yet; the remedy is the same. */
#include "nemesis.h"

#include <inttypes.h>

#include "../world/stored.h"

struct repairer {
    struct life *life;
    struct history_key *key;
    struct repair_partition_request request;
    bool is_waiting, has_given_up, is_done;
};

static void repair_answered(void *arg, const void *response)
{
    struct repairer *r = arg;
    const struct repair_partition_response *in = response;
    bool gave_up = r->request.gives_up;
    r->is_waiting = r->request.gives_up = false;
    if (in == NULL || in->error != KAFKA_NONE || gave_up) {
        return;
    }
    if (r->key->given_up_end == 0 && in->n_ranges == 1 &&
        in->ranges[0].first >=
            watch_committed_end(r->life->watch, r->key->topic, r->key->partition)) {
        r->key->given_up = in->ranges[0].first;
        r->key->given_up_end = in->ranges[0].end;
    }
    bool is_exact = in->n_ranges == 1 && in->ranges[0].first == r->key->given_up &&
                    in->ranges[0].end == r->key->given_up_end;
    if (!is_exact && (in->n_ranges > 0 || !r->has_given_up)) {
        world_fail("repair: %" PRId32 " ranges are unreadable; damaged is %" PRId64 " to %" PRId64,
                   in->n_ranges, r->key->given_up, r->key->given_up_end);
    }
    watch_give_up(r->life->watch, r->key);
    r->is_done = in->n_ranges == 0 && !in->is_damaged;
    r->request.gives_up = r->has_given_up = true;
    r->request.digest = in->digest;
}

static void repair_until_done(struct life *life, struct node *node, struct history_key *key)
{
    struct repairer *r = mem_zalloc(sizeof *r);
    *r = (struct repairer){ .life = life, .key = key };
    r->request.topic = text_of(r->key->topic);
    r->request.partition = r->key->partition;

    unsigned target = (unsigned)(node - life->nodes);
    uint64_t end_ns = world->now_ns + life->plan.liveness_ns;
    unsigned n_cuts = (unsigned)between(0, 2);
    while (!r->is_done && !world->failed) {
        node_start(node);
        if (!r->is_waiting && node_serves(node)) {
            struct machine *was = machine_enter(life->clients);
            r->is_waiting = true;
            client_ask(&life->client, target, &wire_repair_partition, 0, &r->request, 5 * NS_PER_S,
                       repair_answered, r);
            machine_leave(was);
        }
        world_run(world->now_ns + duration_around(5 * NS_PER_MS));
        if (r->has_given_up && !r->is_done && node_serves(node) && n_cuts > 0 && chance(20)) {
            n_cuts--;
            node_cut_power(node);
            machine_power_on(&node->machine);
            client_drop(&life->client, target);
        }
        if (world->now_ns > end_ns) {
            world_fail("liveness: the only copy is not repaired");
        }
    }
}

static bool has_stopped(struct life *life)
{
    return life->nodes[0].broker == NULL;
}

void nemesis_damage_only_copy(struct life *life)
{
    struct node *node = &life->nodes[0];
    struct history_key *key = &life->history.keys[0];
    struct choice choice = { .n = 0 };
    char path[] = "/data/t0-0";
    node->away = true;
    node_stop(node);
    if (!run_until(life, has_stopped, life->plan.liveness_ns, "a stop")) {
        return;
    }
    node->away = false;
    const struct name dir = { path, drive_find(&node->machine.drive, path) };
    if (dir.inode != NULL && node->n_drives == 1 &&
        drive_find(&node->machine.drive, "/data/journal") == NULL) {
        each_stored_batch(&dir, choose_batch, &choice);
    }
    if (choice.n < 2) {
        return;
    }
    key->given_up = choice.chosen.batch.base_offset;
    key->given_up_end = batch_last_offset(&choice.chosen.batch) + 1;
    note("a bit turns over in the only copy of t0-0 at offset %" PRId64, key->given_up);
    stored_batch_rot(&choice.chosen);
    node->machine.drive.harmed = true;
    watch_rot(life->watch, node, "t0-0");
    repair_until_done(life, node, key);
}

static bool leads_with_damage(const struct node *node, const struct history_key *key)
{
    if (!node_serves(node)) {
        return false;
    }
    const struct image_topic *topic =
        image_topic(meta_image(node->broker->meta), text_of(key->topic));
    const struct partition *p =
        topic != NULL ? replicas_partition(&node->broker->replicas, &topic->id, key->partition)
                      : NULL;
    return p != NULL && p->role == PARTITION_LEADER && log_damage(p->log) != NULL;
}

static struct node *find_damaged_leader(struct life *life, const struct history_key *key)
{
    for (unsigned i = 0; i < life->plan.n_nodes && key->given_up_end == 0; i++) {
        if (leads_with_damage(&life->nodes[i], key)) {
            note("the operator repairs %s-%" PRId32, key->topic, key->partition);
            return &life->nodes[i];
        }
    }
    return NULL;
}

bool nemesis_repair_uncommitted(struct life *life)
{
    for (unsigned k = 0; k < life->history.n_keys; k++) {
        struct node *leader = find_damaged_leader(life, &life->history.keys[k]);
        if (leader != NULL) {
            repair_until_done(life, leader, &life->history.keys[k]);
            return true;
        }
    }

    /* The topic of transactions has a judge of its own, which excuses nothing. */
    struct history_key key = { .topic = TXNS_TOPIC };
    for (; key.partition < (int32_t)life->plan.txns.n_partitions; key.partition++) {
        struct node *leader = find_damaged_leader(life, &key);
        if (leader != NULL) {
            repair_until_done(life, leader, mem_dup(&key, sizeof key));
            return true;
        }
    }
    return false;
}
