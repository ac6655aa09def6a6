/* The watch over partitions: after each turn of a node, it passes every replica to the checks of
 * its log, its role and its state in the image. That over Raft is in watch_raft.c. */
#include "watch_internal.h"

#include "watch_base.h"

#include <inttypes.h>
#include <limits.h>
#include <stdio.h>

#include "replica/dirs/internal.h"
#include "storage/internal.h"

/* ---- partitions -------------------------------------------------------------------------------*/

static struct watched *find_partition(struct watch *watch, const struct partition *p)
{
    for (size_t i = 0; i < watch->n_partitions; i++) {
        struct watched *w = watch->partitions[i];
        if (w->index == p->index && uuid_equal(&w->topic, &p->topic->id)) {
            return w;
        }
    }
    struct watched *w = mem_zalloc(sizeof *w);
    w->topic = p->topic->id;
    w->index = p->index;
    w->moves_epoch = w->leaves = -1;
    w->name = mem_sprintf("%s-%" PRId32, p->topic->name, p->index);
    unsigned key = history_find(watch->history, text_of(p->topic->name), NULL, p->index);
    w->key = key < watch->history->n_keys ? key : UINT_MAX;
    map_init(&w->contents);
    map_init(&w->producers);
    map_init(&w->coordinators);
    for (unsigned i = 0; i < NODES_MAX; i++) {
        w->replicas[i].leads_epoch = -1;
    }
    watch->partitions = mem_grow(watch->partitions, &watch->cap_partitions, watch->n_partitions + 1,
                                 sizeof *watch->partitions);
    watch->partitions[watch->n_partitions++] = w;
    return w;
}

bool watch_is_unclean_leader(struct watch *watch, const struct partition *p)
{
    int32_t epoch = find_partition(watch, p)->unclean_epoch;
    return epoch > 0 && p->leader_epoch <= epoch;
}

/* ---- turns ------------------------------------------------------------------------------------*/

/* A replica that is neither in sync nor eligible may go on with an empty log in another directory.
 * It may win an unclean election before that log is seen. Any other replica has all that it had. */
static void follow_directory(const struct node *node, struct replica_seen *r,
                             const struct partition *p)
{
    const struct uuid *directory = &store_identity(p->dir.store)->directory_id;
    const struct image_partition *state = partition_metadata(p);
    const struct log *copy = NULL;
    log_move_target(p, &copy);
    r->mounts = 1u << drive_mount_of(p->dir.store->path);
    r->mounts |= copy != NULL ? 1u << drive_mount_of(copy->store->path) : 0;
    if (node->n_drives > 1 && !uuid_equal(directory, &r->directory) && state != NULL) {
        r->directory = *directory;
        r->producers_end = r->coordinator_end = -1;
        if (r->elected_last > 0 || (!image_has(state->isr, state->n_isr, node->id) &&
                                    !image_has(state->elr, state->n_elr, node->id))) {
            watch_forgive_replica(r);
            r->mirror.n = 0;
        }
    }
}

/* Of a replica's logs only the one in the assigned directory counts, and a copy is whole and
 * durable for as long as the metadata may come to name it (rule 27). */
static void check_assignment(const struct node *node, const struct partition *p)
{
    const struct image_partition *state = partition_metadata(p);
    const struct store *assigned = state != NULL ? replica_assigned_store(p, state) : NULL;
    const struct log *copy;
    if (assigned != NULL && assigned != p->dir.store && replica_log_in(p, assigned) != NULL &&
        state->epoch == p->partition_epoch) {
        world_fail("directories: n%" PRId32 " uses a log of %s-%" PRId32 " that does not count",
                   node->id, p->topic->name, p->index);
    }
    log_move_target(p, &copy);
    if (log_move_destination(p) != NULL && log_durable_end(copy) != log_end(p->log)) {
        world_fail("directories: n%" PRId32 " assigns a copy of %s-%" PRId32 " that is not whole",
                   node->id, p->topic->name, p->index);
    }
}

static void look_at_partition(struct watch *watch, struct node *node, struct partition *p)
{
    struct watched *w = find_partition(watch, p);
    struct replica_seen *r = watch_replica_of(watch, w, node->id);
    if (p->log == NULL) {
        return;
    }
    if (watch->schemas != NULL && strcmp(p->topic->name, SCHEMAS_TOPIC) == 0) {
        schema_model_turn(watch->schemas, node, p);
    }
    if (p->log->store->error != 0) { /* what it has means nothing, but what it said */
        watch_follow_failed_log(node, w, r, p);
        return;
    }
    watch_follow_moves(watch, w, node);
    follow_directory(node, r, p);
    if (node->n_drives > 1) {
        check_assignment(node, p);
    }
    watch_follow_log(watch, node, w, r, p);
    watch_producers(w, node, r, p->log, watch_is_thinned(watch, p->log));
    watch_coordinator(w, node, r, p);
    watch_follow_role(watch, w, node, r, p);
    watch_remote_replica(watch, w, node, p);
    watch_check_retention(watch, w, node, p);
    watch_check_deletion(watch, w, node, p);
    watch_hidden(watch, w, node, r, p);
    watch_check_new_state(watch, w, node);
    if (watch->observe != NULL) {
        watch->observe(watch->observer, p);
    }
}

/* What a failed sync should have made durable is lost, and the next one says nothing of it: the
 * directory has to go offline (rule 19). A disk that is not mounted is not used. A disk that
 * hangs can take only its part of the memory for tails. */
static void check_directories(const struct node *node)
{
    const struct drive *drive = &node->machine.drive;
    const struct stores *stores = &node->broker->stores;
    bool is_overdue =
        drive->sync_failed_ns != 0 && world->now_ns > drive->sync_failed_ns + NS_PER_S;
    for (size_t i = 0; node_serves(node) && i < stores->n; i++) {
        const struct store *store = stores->items[i];
        unsigned mount = drive_mount_of(store->path);
        watch_base(drive, store);
        if (is_overdue && mount == drive->sync_failed_mount &&
            (mount == 0 || !store_offline(store))) {
            world_fail("failed sync: n%" PRId32 " goes on as if it had not been", node->id);
        }
        if (store->config.tail_bytes * node->n_drives > node->tail_bytes) {
            world_fail("directories: %s of n%" PRId32 " may take the memory of the others",
                       store->path, node->id);
        }
        if (drive->mounts[mount].unmounted) {
            world_fail("disk: n%" PRId32 " uses %s, which is not mounted", node->id, store->path);
        }
    }
}

void watch_turn(struct watch *watch, struct node *node)
{
    if (!node->broker->replicas.started) {
        watch_recovered_damage(watch, node);
    }
    if (!watch_knows_cluster(watch, node)) {
        return;
    }
    struct machine *was = machine_enter(NULL);
    struct replicas *replicas = &node->broker->replicas;
    check_directories(node);
    const uint64_t *applied = &watch->raft[node->id - 1].applied, before = *applied;
    watch_raft_turn(watch, node);
    bool changed = *applied != before && node->broker->meta != NULL;
    if (changed) {
        watch_follow_fencings(watch, node);
    }
    for (size_t i = 0; i < watch->n_partitions && changed; i++) {
        watch_follow_moves(watch, watch->partitions[i], node); /* replicas elsewhere, too */
        watch_unclean_election(watch, watch->partitions[i], node);
    }
    if (replicas->started) {
        map_each (it, &replicas->by_id) {
            struct topic_replicas *topic = container_of(it, struct topic_replicas, by_id);
            for (int32_t i = 0; i < topic->n_partitions && !world->failed; i++) {
                if (topic->partitions[i] != NULL) {
                    look_at_partition(watch, node, topic->partitions[i]);
                }
            }
        }
    }
    for (size_t i = 0; i < watch->n_partitions; i++) {
        struct watched *w = watch->partitions[i];
        struct replica_seen *r = watch_replica_of(watch, w, node->id);
        if (!w->has_replica[node->id - 1] && r->durable_end > 0) {
            r->durable_end = watch_kept_end(watch, w, (unsigned)node->id - 1);
        }
        if (changed) {
            watch_check_new_state(watch, w, node);
        }
    }
    if (changed && watch->delete_delay_ns > 0) {
        watch_remote_turn(watch, node);
    }
    if (changed && watch->guest != NULL) {
        watch_rules_turn(watch, node);
    }
    machine_leave(was);
}

void watch_ended(struct watch *watch, const struct node *node)
{
    struct raft_seen *raft = &watch->raft[node->id - 1];
    *raft = (struct raft_seen){ 0 };
    for (size_t i = 0; i < watch->n_partitions; i++) {
        struct replica_seen *r = watch_replica_of(watch, watch->partitions[i], node->id);
        r->alive = false;
        r->leads_epoch = -1;
        r->denial = (struct denial){ 0 };
    }
}

uint64_t watch_cuts(const struct watch *watch, unsigned node)
{
    return watch->n_cuts[node];
}

bool watch_can_do_without(const struct watch *watch, const struct node *node)
{
    for (size_t i = 0; i < watch->n_partitions; i++) {
        const struct watched *w = watch->partitions[i];
        if (w->n_isr == 0 || image_has(w->isr, w->n_isr, node->id)) {
            return false;
        }
    }
    return true;
}

bool watch_has_recovered(const struct watch *watch, const struct node *node)
{
    for (size_t i = 0; i < watch->n_partitions; i++) {
        const struct watched *w = watch->partitions[i];
        if (watch_key(watch, w) != NULL && w->has_replica[node->id - 1] &&
            (w->replicas[node->id - 1].rotten || !image_has(w->isr, w->n_isr, node->id))) {
            return false;
        }
    }
    return node_serves(node);
}

void watch_retention(struct watch *watch)
{
    watch->only_retention = true;
}

void watch_compaction(struct watch *watch, bool tables, bool aborted, bool offsets)
{
    watch->thins_tables = tables;
    watch->thins_aborted = aborted;
    watch->thins_offsets = offsets;
}

void watch_schemas(struct watch *watch, struct schema_model *model)
{
    watch->schemas = model;
}

void watch_forget_metadata(struct watch *watch)
{
    watch->n_histories = watch->newest = 0;
    watch_forget_states(watch);
}

/* Partition epochs are those of one history. */
void watch_forget_states(struct watch *watch)
{
    watch->fencings_index = 0;
    for (size_t i = 0; i < watch->n_partitions; i++) {
        struct watched *w = watch->partitions[i];
        watch_forget_hidden(watch, w);
        w->image_epoch = w->unclean_epoch = 0;
        memset(&w->election, 0, sizeof w->election);
        for (size_t r = 0; r < NODES_MAX; r++) {
            w->replicas[r].elected_first = w->replicas[r].elected_last = 0;
        }
        w->moves_epoch = w->leaves = -1;
        w->n_isr = 0;
        for (size_t e = 0; e < w->n_leaders; e++) {
            w->leaders[e] = -1;
        }
    }
}

void watch_one_cluster(struct watch *watch)
{
    const struct image *image = watch_newest_image(watch);
    check(image != NULL);
    snprintf(watch->cluster, sizeof watch->cluster, "%s", image_cluster_id(image));
}

void watch_allow_loss(struct watch *watch)
{
    watch->allows_loss = true;
}

void watch_mirrors(struct watch *watch, void (*observe)(void *arg, const struct partition *p),
                   void *arg)
{
    watch->observe = observe;
    watch->observer = arg;
}

struct watch *watch_new(struct node *nodes, unsigned n_nodes, struct history *history)
{
    struct watch *watch = mem_zalloc(sizeof *watch);
    watch->nodes = nodes;
    watch->history = history;
    history->watch = watch;
    watch->n_nodes = n_nodes;
    return watch;
}
