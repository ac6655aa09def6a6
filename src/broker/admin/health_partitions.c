/* Health checks of partitions: what their metadata does not show. A partition with a leader and all
 * its replicas in sync may still be damaged, or not be served. */
#include "broker/internal.h"
#include "health_names.h"

#include <chronik/meta/duty.h>
#include <chronik/storage/repair.h>
#include <inttypes.h>

enum { SAFE_REPLICAS = 3 };

/* ---- damage -----------------------------------------------------------------------------------*/

struct health_damage {
    struct health_report *report;
    struct health_names suspect, only, replicated;
    int32_t absent;  /* a node that has another copy, and is offline; -1: none */
    bool has_source; /* another copy is online */
};

static void health_sort_damage(struct partition *p, void *arg)
{
    struct health_damage *d = arg;
    if (p->log != NULL && log_is_suspect(p->log)) {
        health_names_add(d->report, &d->suspect, p->topic->name, p->index);
    }
    if (p->log == NULL || log_damage(p->log) == NULL) {
        return;
    }
    const struct image_broker *other = image_broker(d->report->image, partition_other_copy(p));
    bool is_only = other == NULL && p->role == PARTITION_LEADER;
    health_names_add(d->report, is_only ? &d->only : &d->replicated, p->topic->name, p->index);
    if (other != NULL && other->fenced) {
        d->absent = other->id;
    }
    d->has_source |= other != NULL && !other->fenced;
}

void health_check_damage(struct health_report *report)
{
    const struct broker *broker = report->broker;
    struct arena *arena = report->arena;
    struct health_damage d = { .report = report, .absent = -1 };
    for (size_t i = 0; i < broker->stores.n; i++) {
        if (store_damaged_logs(broker->stores.items[i]) > 0) {
            replicas_each(&broker->replicas, health_sort_damage, &d);
            break;
        }
    }
    if (d.replicated.n > 0) {
        health_about_names(report, PROBLEM_REPLICA_DAMAGED, &d.replicated, "");
        struct remedy remedy = REMEDY_EMPTY; /* that of a partition without a leader applies */
        if (d.absent >= 0) {
            remedy = ADVISE(ADVICE_START_OTHER_COPY, arena, .node = d.absent);
        } else if (d.has_source) {
            remedy = health_advice(report);
        }
        health_warn(report, HEALTH_LOG_DAMAGED,
                    arena_printf(arena, "the log of %s on node %" PRId32 " is damaged",
                                 health_names_text(arena, &d.replicated), broker->node_id),
                    remedy);
    }
    if (d.only.n > 0) {
        health_about_names(report, PROBLEM_ONLY_COPY_DAMAGED, &d.only, "");
        health_warn(report, HEALTH_LOG_DAMAGED,
                    arena_printf(arena, "the only copy of %s on node %" PRId32 " is damaged",
                                 health_names_text(arena, &d.only), broker->node_id),
                    health_remedy_with_space(report, health_advice(report)));
    }
    if (d.suspect.n > 0) {
        health_about_names(report, PROBLEM_REPLICA_DAMAGED, &d.suspect, "");
        health_warn(report, HEALTH_LOG_DAMAGED,
                    arena_printf(arena,
                                 "the log of %s on node %" PRId32
                                 " was damaged before the node's start",
                                 health_names_text(arena, &d.suspect), broker->node_id),
                    health_advice(report));
    }
    health_pass(report, text_of("none was found"));
}

/* ---- leaders and coordinators -----------------------------------------------------------------*/

struct health_leaders {
    struct health_report *report;
    struct health_names idle;
};

/* A new leader whose epoch has begun only waits for a journal write. */
static void health_find_idle_leader(struct partition *p, void *arg)
{
    struct health_leaders *l = arg;
    if (p->leader == p->replicas->node_id && p->role != PARTITION_LEADER &&
        p->role != PARTITION_PENDING &&
        (p->role != PARTITION_BECOMING || p->epoch_start == INT64_MAX)) {
        health_names_add(l->report, &l->idle, p->topic->name, p->index);
    }
}

void health_check_leaders(struct health_report *report)
{
    const struct broker *broker = report->broker;
    struct arena *arena = report->arena;
    struct health_leaders l = { .report = report };
    const struct fencing_reason *fenced = fencing_reason(broker);
    if (fenced != NULL) {
        health_about(report, PROBLEM_NODE_FENCED);
        health_warn(report, HEALTH_NOT_LEADING,
                    arena_printf(arena, "node %" PRId32 " refuses writes, because it is %s",
                                 broker->node_id, fenced->text),
                    problem_advice_for(fenced->remedy, broker->node_id, arena));
    }
    int32_t peer = broker->peers != NULL ? peers_find_one_way(broker->peers) : -1;
    if (peer >= 0) {
        health_about(report, PROBLEM_NODE_UNREACHABLE)->node = peer;
        health_warn(report, HEALTH_NOT_LEADING,
                    arena_printf(arena,
                                 "node %" PRId32 " cannot connect to node %" PRId32
                                 ", although the other direction works",
                                 broker->node_id, peer),
                    health_advice(report));
    }
    if (broker->replicas.n_leaders != image_leader_count(report->image, broker->node_id)) {
        replicas_each(&broker->replicas, health_find_idle_leader, &l);
    }
    if (l.idle.n > 0) {
        health_about_names(report, PROBLEM_PARTITION_STALLED, &l.idle, "");
        health_warn(report, HEALTH_NOT_LEADING,
                    arena_printf(arena, "node %" PRId32 " does not serve %s, which it leads",
                                 broker->node_id, health_names_text(arena, &l.idle)),
                    health_advice(report));
    }
    health_pass(report, text_of("all serve their partitions"));
}

void health_check_coordinators(struct health_report *report)
{
    const struct broker *broker = report->broker;
    struct arena *arena = report->arena;
    struct health_names stalled = { 0 };
    bool is_damage = true; /* which has its own remedy */
    for (unsigned kind = 0; kind < COORD_KINDS; kind++) {
        for (int32_t i = 0; i < broker->coord.topics[kind].n_shards; i++) {
            const struct partition *p = coord_stalled_partition(&broker->coord, kind, i);
            if (p == NULL) {
                continue;
            }
            health_names_add(report, &stalled, p->topic->name, i);
            is_damage &= p->log != NULL && log_damage(p->log) != NULL;
        }
    }
    if (stalled.n > 0) {
        health_about_names(report, PROBLEM_PARTITION_STALLED, &stalled, "");
        health_warn(report, HEALTH_COORDINATOR_STALLED,
                    arena_printf(arena, "node %" PRId32 " has not loaded %s: its clients wait",
                                 broker->node_id, health_names_text(arena, &stalled)),
                    is_damage ? REMEDY_EMPTY : health_advice(report));
    }
    health_pass(report, text_of("all are loaded"));
}

/* ---- throttles --------------------------------------------------------------------------------*/

#define LEADER_LIST   "leader.replication.throttled.replicas"
#define FOLLOWER_LIST "follower.replication.throttled.replicas"

static bool health_topic_moves(const struct image_topic *topic)
{
    for (int32_t i = 0; i < topic->n_partitions; i++) {
        if (topic->partitions[i].n_adding > 0 && !topic->partitions[i].own_move) {
            return true;
        }
    }
    return false;
}

/* A list counts without a rate, which may be in the settings file of another node. A plan lists all
 * its topics at once and moves them in turn, so one moving topic explains all lists. */
void health_check_throttles(struct health_report *report)
{
    struct health_names topics = { 0 };
    for (size_t i = 0; i < image_topic_count(report->image); i++) {
        const struct image_topic *topic = image_topic_at(report->image, i);
        if (image_config(&topic->configs, text_of(LEADER_LIST)).len == 0 &&
            image_config(&topic->configs, text_of(FOLLOWER_LIST)).len == 0) {
            continue;
        }
        if (health_topic_moves(topic)) {
            return;
        }
        health_names_add(report, &topics, topic->name, -1);
    }
    if (topics.n > 0) {
        health_about_names(report, PROBLEM_THROTTLE_FORGOTTEN, &topics, "");
        health_warn(report, HEALTH_THROTTLE_FORGOTTEN,
                    arena_printf(report->arena,
                                 "a replication throttle is set on %s without a reassignment: "
                                 "restarted nodes may catch up slowly",
                                 health_names_text(report->arena, &topics)),
                    health_advice(report));
    }
}

/* ---- the number of replicas -------------------------------------------------------------------*/

static int32_t health_min_isr(const struct health_report *report, const struct image_topic *topic)
{
    const struct topic_replicas *local =
        replicas_topic(&report->broker->replicas, text_of(topic->name));
    return local != NULL ? local->config.min_insync_replicas : 1;
}

/* Counts the nodes that take new replicas. */
static int32_t health_active_nodes(const struct image *image)
{
    int32_t n = 0;
    for (size_t i = 0; i < image_broker_count(image); i++) {
        n += broker_duty(image, image_broker_at(image, i)->id) == DUTY_ACTIVE;
    }
    return n;
}

/* With fewer than `wanted` replicas, the stop of any one of them would stop writes. */
static struct remedy health_add_replicas(struct health_report *report,
                                         const struct health_names *topics, int32_t wanted)
{
    struct arena *arena = report->arena;
    if (wanted > health_active_nodes(report->image)) {
        return ADVISE(wanted > SAFE_REPLICAS ? ADVICE_ADD_NODES_OR_LOWER : ADVICE_ADD_NODES, arena,
                      .end = wanted);
    }
    health_about_names(report, PROBLEM_TOO_FEW_REPLICAS, topics,
                       arena_printf(arena, "%" PRId32, wanted).data);
    return health_advice(report);
}

/* A single replica of an internal topic is a fault where there could be three: groups and
 * transactions stop with its node, however many replicas their own topics have. */
static void health_find_single_copies(struct health_report *report, bool internal)
{
    struct health_names topics = { 0 };
    int64_t wanted = SAFE_REPLICAS;
    for (size_t i = 0; i < image_topic_count(report->image); i++) {
        const struct image_topic *topic = image_topic_at(report->image, i);
        if (topic->internal == internal && image_replication(topic) == 1) {
            health_names_add(report, &topics, topic->name, -1);
            wanted = max_i64(wanted, min_i64(health_min_isr(report, topic), INT16_MAX) + 1);
        }
    }
    if (topics.n == 0) {
        return;
    }
    struct text message = arena_printf(
        report->arena, "%zu %s%s no second replica: %s", topics.n, internal ? "internal " : "",
        topics.n == 1 ? "topic has" : "topics have", health_names_text(report->arena, &topics));
    struct remedy remedy = health_add_replicas(report, &topics, (int32_t)wanted);
    if (internal && wanted <= health_active_nodes(report->image)) {
        health_warn(report, HEALTH_SINGLE_INTERNAL_REPLICA, message, remedy);
    } else {
        health_warn(report, HEALTH_SINGLE_REPLICA, message, remedy);
    }
}

void health_check_copies(struct health_report *report)
{
    if (image_broker_count(report->image) > 1) {
        health_find_single_copies(report, true);
        health_find_single_copies(report, false);
    }
}

/* Names the topics that the fewest replicas would cure, as they share a command. */
void health_check_spare_replicas(struct health_report *report)
{
    struct health_names topics = { 0 };
    int32_t lowest = INT16_MAX;
    if (image_broker_count(report->image) < SAFE_REPLICAS) {
        return; /* the size of the cluster has a note */
    }
    for (size_t i = 0; i < image_topic_count(report->image); i++) {
        const struct image_topic *topic = image_topic_at(report->image, i);
        int32_t n_replicas = image_replication(topic), min_isr = health_min_isr(report, topic);
        if (n_replicas == 1 || n_replicas > min_isr || min_isr > lowest) {
            continue;
        }
        if (min_isr < lowest) {
            lowest = min_isr;
            topics.n = topics.n_items = 0;
        }
        health_names_add(report, &topics, topic->name, -1);
    }
    if (topics.n > 0) {
        health_warn(
            report, HEALTH_NO_SPARE_REPLICA,
            arena_printf(
                report->arena,
                "writes to %s stop with any one replica, as min.insync.replicas is %" PRId32,
                health_names_text(report->arena, &topics), lowest),
            health_add_replicas(report, &topics, lowest + 1));
    }
    health_pass(report, text_of("no replicated topic needs all its replicas for a write"));
}
