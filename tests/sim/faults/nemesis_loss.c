/* The disk with the only complete copy of a partition dies, and the operator accepts the loss, as
 * docs/operate/disks.md says: the node is refused, and started once with --accept-loss.
 *
 * Another replica, which is away, has an older copy. What it has must stay: only what no other disk
 * held is given up. */
#include "nemesis.h"

enum { LOOK_MS = 50 };

struct only_copy_fault {
    struct event event;
    struct life *life;
    unsigned key; /* of the history */
    int32_t owner, other;
    unsigned looks;
};

static struct node *node_of(const struct only_copy_fault *loss, int32_t id)
{
    return &loss->life->nodes[id - 1];
}

/* It ends, as it would give up records; or leaves their directory offline, if that is not its
 * first. */
static void wait_for_refusal(struct event *event)
{
    struct only_copy_fault *loss = container_of(event, struct only_copy_fault, event);
    struct node *owner = node_of(loss, loss->owner);
    if ((owner->ended && owner->exit_code == EXIT_STORAGE) ||
        (node_serves(owner) && owner->broker->stores.n_missing > 0)) {
        node_kill(owner);
        note("%s is started with --accept-loss", owner->machine.name);
        owner->accepts_loss = true;
        node_start(owner);
        free(loss);
        return;
    }
    if (!node_serves(owner)) {
        event_in(event, LOOK_MS * NS_PER_MS);
        return;
    }
    world_fail("%s has come back without the only copy of %s, and nobody was asked",
               owner->machine.name, loss->life->history.keys[loss->key].topic);
}

static void lose_only_copy(struct event *event)
{
    struct only_copy_fault *loss = container_of(event, struct only_copy_fault, event);
    struct life *life = loss->life;
    struct node *owner = node_of(loss, loss->owner), *other = node_of(loss, loss->other);
    const struct history_key *key = &life->history.keys[loss->key];
    bool alone = watch_is_only_copy(life->watch, key->topic, key->partition, loss->owner);
    if (!alone && loss->looks++ < 200) {
        event_in(event, LOOK_MS * NS_PER_MS);
        return;
    }
    other->away = false;
    nemesis_revive(life, other);
    if (!alone) { /* the other one was no replica in sync, or this one does not lead */
        free(loss);
        return;
    }
    note("%s loses its disk, with the only copy of %s-%d", owner->machine.name, key->topic,
         (int)key->partition);
    node_kill(owner);
    drive_clear_all(&owner->machine.drive);
    nemesis_note_loss(life, owner, ALL_MOUNTS);
    watch_accept_loss(life->watch, owner);
    node_start(owner);
    event_init(event, wait_for_refusal);
    event_in(event, LOOK_MS * NS_PER_MS);
}

static void choose_partition(struct event *event)
{
    struct only_copy_fault *loss = container_of(event, struct only_copy_fault, event);
    struct life *life = loss->life;
    loss->key = (unsigned)prng_below(&world->prng, life->history.n_keys);
    const struct history_key *key = &life->history.keys[loss->key];
    if (life->healed) {
        free(loss);
    } else if (!watch_two_in_sync(life->watch, key->topic, key->partition, &loss->owner,
                                  &loss->other)) {
        event_in(event, LOOK_MS * NS_PER_MS);
    } else {
        struct node *other = node_of(loss, loss->other);
        note("%s is away", other->machine.name);
        node_kill(other);
        other->away = true;
        event_init(event, lose_only_copy);
        event_in(event, between(100, 2000) * NS_PER_MS);
    }
}

void nemesis_lose_only_copy(struct life *life, uint64_t in_ns)
{
    struct only_copy_fault *loss = mem_zalloc(sizeof *loss);
    loss->life = life;
    event_init(&loss->event, choose_partition);
    event_in(&loss->event, in_ns);
}
