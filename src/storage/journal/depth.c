/* Hill climbing on the journal's queue depth. */
#include "depth.h"

enum {
    TRIAL_GROUPS = 128,
    SETTLED_GROUPS = 8 * TRIAL_GROUPS, /* so a trial that fails costs little */
    WINS = 3, /* in a row for a greater depth, since one trial may win by chance */
    GAIN = 8, /* twice the depth has to save 1/GAIN of the wait */
};

void depth_tuner_init(struct depth_tuner *tuner)
{
    *tuner = (struct depth_tuner){
        .depth = 1, .settled = 1, .upwards = true, .groups_left = TRIAL_GROUPS
    };
}

static bool depth_pays(uint64_t deeper_wait_ns, uint64_t wait_ns)
{
    return deeper_wait_ns < wait_ns - wait_ns / GAIN;
}

void depth_tuner_observe(struct depth_tuner *t, uint64_t appends, uint64_t wait_ns)
{
    t->appends += appends;
    t->wait_ns += wait_ns;
    if (--t->groups_left > 0) {
        return;
    }
    uint64_t mean_ns = t->wait_ns / t->appends;
    t->appends = t->wait_ns = 0;
    t->groups_left = TRIAL_GROUPS;

    if (t->depth == t->settled) {
        t->settled_wait_ns = mean_ns;
        t->upwards = t->depth == 1 || (t->upwards && t->depth < DEPTH_MAX);
        t->depth = t->upwards ? t->depth * 2 : t->depth / 2;
    } else if (t->upwards ? depth_pays(mean_ns, t->settled_wait_ns)
                          : !depth_pays(t->settled_wait_ns, mean_ns)) {
        if (!t->upwards || ++t->wins == WINS) {
            t->settled = t->depth;
            t->wins = 0;
        }
        t->depth = t->settled; /* the next trial follows soon, in the same direction */
    } else {
        t->wins = 0;
        t->depth = t->settled;
        t->upwards = !t->upwards;
        t->groups_left = SETTLED_GROUPS;
    }
}
