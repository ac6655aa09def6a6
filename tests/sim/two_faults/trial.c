/* The script of a trial: the first fault, the second fault, the cure of both, and the final checks.
 * The times are fixed, so that a control has the same faults for the same time. */
#include "trial.h"

#include "../faults/sickness.h"
#include "../scripted/scripted.h"
#include "probes.h"

#include <chronik/meta/features.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

enum { N_NODES = 3 }; /* each node leads one partition of each of the following sets */
enum { KEYS_BUSY = 0, KEYS_EARLY = N_NODES, KEYS_LATE = 2 * N_NODES, N_KEYS = 3 * N_NODES };
enum { PROBES_MAX = N_KEYS + 2 * N_NODES };

enum {
    WARM_UP_MS = 3000,
    SET_ASIDE_MS = 12000, /* a slow node has been set aside by then */
    BACKLOG_MS = 25000,   /* an overloaded node may then need more than that to catch up */
    STEADY_MS = 90000,    /* of an overload without a second fault */
    LATE_MS = 10000,      /* the late quiet partitions are written for so long before the cure */
    RECOVERY_MS = 60000,
};

enum { LOAD_BYTES_PER_S = 5 * SICKNESS_BYTES_PER_S / 2, LOAD_RECORD_BYTES_MAX = 32000 };

struct script {
    struct life *life;
    struct trial *trial;
    struct probe finders[2], probes[PROBES_MAX];
    unsigned n_probes;
    struct client load_clients[N_NODES];
    struct producer *load[N_NODES];
    uint64_t second_ns; /* when the second fault began; 0: it has not */
    bool is_in_isr[2][N_NODES];
    unsigned n_departures[2][N_NODES];
};

static struct trial *trial_shared; /* between the life's process and its parent */

_Noreturn void step_fail(const char *file, int line, const char *condition)
{
    world_fail("%s:%d: expected %s", file, line, condition);
    snprintf(trial_shared->failure, sizeof trial_shared->failure, "%s", world->why);
    _exit(0);
}

/* ---- measuring --------------------------------------------------------------------------------*/

/* Returns the newest metadata of any node, or NULL. */
static const struct image *script_image(const struct script *s)
{
    const struct image *newest = NULL;
    for (const struct node *node = s->life->nodes; node < s->life->nodes + N_NODES; node++) {
        const struct image *image = node_serves(node) ? meta_image(node->broker->meta) : NULL;
        if (image != NULL && (newest == NULL || image_index(image) > image_index(newest))) {
            newest = image;
        }
    }
    return newest;
}

static void script_follow_isrs(struct script *s)
{
    struct trial *trial = s->trial;
    const struct image *image = script_image(s);
    for (unsigned f = 0; f < 2 && image != NULL && trial->nodes[f] != 0; f++) {
        trial->was_set_aside |= image_broker(image, trial->nodes[f])->impairment != 0;
        for (unsigned k = 0; k < N_NODES && trial_overloads(trial->kinds[f]); k++) {
            const struct image_partition *p =
                &image_topic(image, text_of("t0"))->partitions[KEYS_BUSY + k];
            bool is_in_isr = image_has(p->isr, p->n_isr, trial->nodes[f]);
            s->n_departures[f][k] += s->is_in_isr[f][k] && !is_in_isr;
            s->is_in_isr[f][k] = is_in_isr;
            trial->n_departures = (unsigned)max_u64(trial->n_departures, s->n_departures[f][k]);
        }
    }
}

/* Runs for a tenth of a second. Returns true if a probe has been waiting for longer than that. */
static bool script_tick(struct script *s)
{
    bool is_waiting = false;
    sickness_run_all(s->life);
    EXPECT_AS(true, "no failure of a checker");
    for (struct probe *probe = s->probes; probe < s->probes + s->n_probes; probe++) {
        enum wait wait = s->second_ns == 0            ? WAIT_FIRST
                         : probe->kind == PROBE_BUSY  ? WAIT_BUSY
                         : probe->kind == PROBE_QUIET ? WAIT_QUIET
                                                      : WAIT_INTERNAL;
        uint64_t ms = min_u64(probe_poll(probe), world->now_ns - s->second_ns) / NS_PER_MS;
        if (ms / 1000 > s->trial->waits_ms[wait] / 1000) {
            note("probe %d, of kind %d, has waited for %" PRIu64 " ms", (int)(probe - s->probes),
                 probe->kind, ms);
        }
        s->trial->waits_ms[wait] = max_u64(s->trial->waits_ms[wait], ms);
        is_waiting |= ms > 100 || (probe->kind != PROBE_BUSY && !probe->is_done);
    }
    script_follow_isrs(s);
    return is_waiting;
}

static void script_endure(struct script *s, uint64_t ms)
{
    for (uint64_t end_ns = world->now_ns + ms * NS_PER_MS; world->now_ns < end_ns;) {
        script_tick(s);
    }
}

/* ---- the steps --------------------------------------------------------------------------------*/

static void script_add_probes(struct script *s, enum probe_kind kind, unsigned first_partition)
{
    for (unsigned i = 0; i < N_NODES; i++) {
        probe_start(&s->probes[s->n_probes++], s->life, kind, first_partition + i);
    }
}

/* The window bounds what the producers have in flight, so that an ISR can hold them back. */
static void script_overload(struct script *s)
{
    for (unsigned i = 0; i < N_NODES && s->load[i] == NULL; i++) {
        const struct producer_habits habits = {
            .acks = -1,
            .window = 2,
            .records_max = 1,
            .bytes_max = LOAD_RECORD_BYTES_MAX,
            .pause_ns = NS_PER_S * N_NODES * (LOAD_RECORD_BYTES_MAX / 2) / LOAD_BYTES_PER_S,
            .timeout_ns = PROBE_TIMEOUT_NS,
            .first_key = KEYS_BUSY + i,
            .n_keys = 1,
        };
        s->load[i] = probe_add_producer(s->life, &s->load_clients[i], &habits);
    }
}

/* Without a controller, or if the first fault is on it, the seed chooses among the other nodes. */
static int32_t script_choose_node(const struct script *s, unsigned f)
{
    const struct node *controller = node_in_control(s->life);
    int32_t chosen = 0;
    for (unsigned i = 0; i < N_NODES; i++) {
        const struct node *node = &s->life->nodes[(s->trial->seed + i) % N_NODES];
        if ((f == 0 || node->id != s->trial->nodes[0]) &&
            (chosen == 0 || (node == controller) == s->trial->hits_controller[f])) {
            chosen = node->id;
        }
    }
    return chosen;
}

static void script_strike(struct script *s, unsigned f)
{
    struct trial *trial = s->trial;
    trial->nodes[f] = trial->nodes[f] != 0 ? trial->nodes[f] : script_choose_node(s, f);
    sickness_begin(s->life, &s->life->nodes[trial->nodes[f] - 1], trial->kinds[f]);
    if (trial_overloads(trial->kinds[f])) {
        script_overload(s);
    }
}

static void script_prepare(struct script *s)
{
    for (unsigned i = 0; i < N_NODES; i++) {
        s->life->nodes[i].checkpoint_ns = 5 * NS_PER_S; /* they take much of the simulator's time */
    }
    probe_find_coordinator(&s->finders[0], s->life, PROBE_OFFSETS);
    probe_find_coordinator(&s->finders[1], s->life, PROBE_TRANSACTION);
    AWAIT(s->finders[0].is_done && s->finders[1].is_done);
    script_add_probes(s, PROBE_BUSY, KEYS_BUSY);
    step_sleep(WARM_UP_MS);
    AWAIT(node_in_control(s->life) != NULL && watch_all_in_sync(s->life->watch));
}

static void script_recover(struct script *s, unsigned n_faults)
{
    for (unsigned f = 0; f < n_faults; f++) {
        sickness_cure(s->life, &s->life->nodes[s->trial->nodes[f] - 1], s->trial->kinds[f]);
    }
    for (unsigned i = 0; i < N_NODES && s->load[i] != NULL; i++) {
        producer_finish(s->load[i]);
    }
    for (uint64_t end_ns = world->now_ns + RECOVERY_MS * NS_PER_MS; script_tick(s);) {
        EXPECT_AS(world->now_ns < end_ns, "that every probe is served after the cure");
    }
    for (unsigned i = 0; i < s->n_probes; i++) {
        probe_stop(&s->probes[i]);
    }
}

static void script_run(struct life *life)
{
    struct script *s = mem_zalloc(sizeof *s); /* its clients live as long as the world */
    const enum lasting *kinds = trial_shared->kinds;
    bool is_pair = kinds[1] != LASTING_NONE;
    *s = (struct script){ .life = life, .trial = trial_shared };
    script_prepare(s);
    script_strike(s, 0);
    script_endure(s, !trial_overloads(kinds[0]) ? SET_ASIDE_MS : is_pair ? BACKLOG_MS : STEADY_MS);
    s->second_ns = world->now_ns;
    if (is_pair) {
        script_strike(s, 1);
    }
    script_add_probes(s, PROBE_QUIET, KEYS_EARLY);
    script_endure(s, SET_ASIDE_MS);
    script_add_probes(s, PROBE_QUIET, KEYS_LATE);
    script_add_probes(s, PROBE_OFFSETS, 0);
    script_add_probes(s, PROBE_TRANSACTION, 0);
    script_endure(s, LATE_MS);
    script_recover(s, is_pair ? 2 : 1);
}

/* ---- the life ---------------------------------------------------------------------------------*/

/* A fetch is scaled down with the capacity of a limited disk. */
static void trial_adjust(struct life_plan *plan)
{
    plan->lag_ms = 30000; /* the default */
    plan->drive_bytes = MIB(512);
    plan->fetch_bytes = KIB(32);
    plan->coordinators = N_NODES;
    if (trial_shared->rule == RULE_OFF) {
        plan->old_level = LEVEL_OF_IMPAIRMENTS - 1;
        plan->upgrade_ns = NS_PER_S; /* begins after the script */
    }
}

static void trial_live(struct trial *trial)
{
    const struct scenario scenario = {
        .name = "two_faults",
        .n_nodes = N_NODES,
        .n_partitions = N_KEYS,
        .topic_configs = "segment.bytes=1048576",
        .has_large_tail = true,
        .settings = { trial->rule == RULE_NO_SLOWNESS ? "chronik.slow.node.ms=0" : NULL },
        .adjust = trial_adjust,
        .run = script_run,
    };
    const struct life_options options = { .scenario = &scenario, .verbose = trial->is_traced };
    struct life_result result;
    life_run(trial->seed, &options, &result);
    if (!result.ok) {
        snprintf(trial->failure, sizeof trial->failure, "%s", result.why);
    }
}

void trial_run(struct trial *trial)
{
    int status;
    trial_shared =
        mmap(NULL, sizeof *trial, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    check(trial_shared != MAP_FAILED);
    *trial_shared = *trial;
    fflush(stdout);
    pid_t pid = fork();
    check(pid >= 0);
    if (pid == 0) {
        trial_live(trial_shared);
        _exit(0);
    }
    check(waitpid(pid, &status, 0) == pid);
    *trial = *trial_shared;
    munmap(trial_shared, sizeof *trial);
    if (status != 0) {
        snprintf(trial->failure, sizeof trial->failure, "the life ended with %s",
                 WIFSIGNALED(status) ? strsignal(WTERMSIG(status)) : "an error");
    }
}
