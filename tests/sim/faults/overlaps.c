/* Samples the world while a disk counts as failed. It draws nothing, so it changes no life. */
#include "../life.h"

#include <stdio.h>

enum { SAMPLE_MS = 20 };

struct failed_disk {
    struct event event;
    struct life *life;
    const struct node *node;
    enum disk_failure failure;
};

static void overlaps_sample(struct event *event)
{
    struct failed_disk *disk = container_of(event, struct failed_disk, event);
    struct life *life = disk->life;
    unsigned *seen = life->overlaps.lives[disk->failure];
    if (life->healed || watch_has_recovered(life->watch, disk->node)) {
        free(disk);
        return;
    }
    bool has_power = false;
    for (unsigned i = 0; i < life->plan.n_nodes; i++) {
        const struct node *node = &life->nodes[i];
        if (node->unborn) {
            continue;
        }
        has_power |= node->machine.powered;
        if (node != disk->node) {
            seen[OVERLAP_POWER_CUT] |= !node->machine.powered;
            seen[OVERLAP_PAUSE] |=
                node->broker != NULL && node->machine.paused_until_ns > world->now_ns;
        }
        for (unsigned k = 0; k < life->plan.n_nodes; k++) {
            const struct node *to = &life->nodes[k];
            const struct path *path = &network->paths[node->machine.index][to->machine.index];
            bool has_firewall = path->impairment.firewall != FIREWALL_NONE &&
                                path->impairment.until_ns > world->now_ns;
            seen[OVERLAP_PARTITION] |= to != node && !to->unborn && (path->cut || has_firewall);
        }
    }
    seen[OVERLAP_BLACKOUT] |= !has_power;
    event_in(event, SAMPLE_MS * NS_PER_MS);
}

void overlaps_count(struct life *life, const struct node *node, enum disk_failure failure)
{
    struct failed_disk *disk = mem_alloc(sizeof *disk);
    *disk = (struct failed_disk){ .life = life, .node = node, .failure = failure };
    life->overlaps.lives[failure][OVERLAP_ANY] = 1;
    event_init(&disk->event, overlaps_sample);
    event_in(&disk->event, 0);
}

void overlaps_add(struct overlaps *sum, const struct overlaps *more)
{
    for (unsigned i = 0; i < DISK_FAILURES; i++) {
        for (unsigned k = 0; k < OVERLAPS; k++) {
            sum->lives[i][k] += more->lives[i][k];
        }
    }
}

void overlaps_print(const struct overlaps *sum)
{
    static const char *const NAMES[DISK_FAILURES] = { "rolled back", "damaged", "lost" };
    printf("%-24s%11s%11s%11s%11s%11s\n", "lives with a failed disk", "all", "power cut",
           "blackout", "pause", "partition");
    for (unsigned i = 0; i < DISK_FAILURES; i++) {
        printf("    %-20s", NAMES[i]);
        for (unsigned k = 0; k < OVERLAPS; k++) {
            printf("%11u", sum->lives[i][k]);
        }
        printf("\n");
    }
}

bool overlaps_are_complete(const struct overlaps *sum)
{
    bool all = true;
    for (unsigned i = 0; i < DISK_FAILURES; i++) {
        for (unsigned k = 0; k < OVERLAPS; k++) {
            all &= sum->lives[i][k] > 0 || k == OVERLAP_BLACKOUT;
        }
    }
    return all;
}
