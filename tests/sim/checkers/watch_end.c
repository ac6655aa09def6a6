/* The watch at the end of a life: when nothing goes wrong any more, everything must come to rest as
 * one. */
#include "watch_internal.h"

#include <chronik/meta/duty.h>
#include <chronik/meta/image.h>
#include <inttypes.h>

#include "meta/node/internal.h"
#include "storage/internal.h"

/* ---- whole ------------------------------------------------------------------------------------*/

static const struct image *image_of(const struct node *node)
{
    return node_serves(node) ? node->broker->meta->image : NULL;
}

static bool all_brokers_serve(const struct watch *watch, const struct image *image, bool explain)
{
    bool whole = true;
    for (unsigned i = 0; i < watch->n_nodes; i++) {
        const struct image_broker *b = image_broker(image, watch->nodes[i].id);
        if (b == NULL || b->fenced || b->stopping) {
            whole = false;
            if (explain) {
                note("n%" PRId32 " is %s", watch->nodes[i].id,
                     b == NULL   ? "unknown"
                     : b->fenced ? "fenced"
                                 : "stopping");
            }
        }
    }
    return whole;
}

static bool all_are_in_sync(const struct image *image, bool explain)
{
    bool whole = true;
    for (size_t t = 0; t < image_topic_count(image); t++) {
        const struct image_topic *topic = image_topic_at(image, t);
        for (int32_t i = 0; i < topic->n_partitions; i++) {
            const struct image_partition *p = &topic->partitions[i];
            if (p->leader < 0 || p->n_isr != p->n_replicas) {
                whole = false;
                if (explain) {
                    note("%s-%" PRId32 " is led by n%" PRId32 ", %u of %u replicas are in sync",
                         topic->name, i, p->leader, (unsigned)p->n_isr, (unsigned)p->n_replicas);
                }
            }
        }
    }
    return whole;
}

bool watch_all_in_sync(const struct watch *watch)
{
    const struct image *image = watch_newest_image(watch);
    return image != NULL && all_are_in_sync(image, false);
}

/* Can another broker take a replica? */
static bool somebody_can_take(const struct image *image, const struct image_partition *p)
{
    for (size_t i = 0; i < image_broker_count(image); i++) {
        int32_t id = image_broker_at(image, i)->id;
        if (broker_duty(image, id) == DUTY_ACTIVE && !image_has(p->replicas, p->n_replicas, id)) {
            return true;
        }
    }
    return false;
}

/* Nothing moves any more, and brokers that were to be drained are. */
static bool all_have_moved(const struct image *image, bool explain)
{
    bool whole = true;
    for (size_t t = 0; t < image_topic_count(image); t++) {
        const struct image_topic *topic = image_topic_at(image, t);
        for (int32_t i = 0; i < topic->n_partitions; i++) {
            const struct image_partition *p = &topic->partitions[i];
            bool moves = p->n_adding + p->n_removing > 0;
            for (unsigned r = 0; r < p->n_replicas; r++) {
                moves = moves || (broker_duty(image, p->replicas[r]) == DUTY_DRAINING &&
                                  somebody_can_take(image, p));
            }
            if (moves && explain) {
                note("%s-%" PRId32 " has yet to move", topic->name, i);
            }
            whole = whole && !moves;
        }
    }
    return whole;
}

/* Everything that was appended is committed, durably everywhere. */
static bool all_is_committed(const struct watch *watch, const struct image *image, bool explain)
{
    bool whole = true;
    for (size_t i = 0; i < watch->n_partitions; i++) {
        const struct watched *w = watch->partitions[i];
        const struct image_partition *p = image_partition(image, &w->topic, w->index);
        for (unsigned r = 0; p != NULL && r < p->n_replicas; r++) {
            const struct replica_seen *seen = &w->replicas[p->replicas[r] - 1];
            int64_t end = w->committed_end;
            if (seen->end != end || seen->durable_end != end) {
                whole = false;
                if (explain) {
                    note("%s on n%" PRId32 " ends at %" PRId64 ", durable %" PRId64
                         ", committed is %" PRId64,
                         w->name, p->replicas[r], seen->end, seen->durable_end, end);
                }
            }
        }
    }
    return whole;
}

bool watch_is_whole(struct watch *watch, bool explain)
{
    const struct image *first = image_of(&watch->nodes[0]);
    for (unsigned i = 0; i < watch->n_nodes; i++) {
        const struct image *image = image_of(&watch->nodes[i]);
        if (image == NULL || image_index(image) != image_index(first)) {
            if (explain) {
                note("n%" PRId32 " does not serve, or has other metadata", watch->nodes[i].id);
            }
            return false;
        }
    }
    bool serve = all_brokers_serve(watch, first, explain);
    bool in_sync = all_are_in_sync(first, explain);
    bool moved = all_have_moved(first, explain);
    bool committed = all_is_committed(watch, first, explain);
    return serve && in_sync && moved && committed; /* each explains what it misses */
}

/* Bytes of segments that may be compacted, and of those that have yet to be. */
static bool log_is_compacted(struct log *log)
{
    uint64_t bytes = 0, dirty = 0;
    int64_t decided = log_decided_end(log, log->high_watermark);
    for (uint32_t i = 0; i + 1 < log->n_segments; i++) {
        const struct segment *segment = log->segments[i];
        int64_t end = log->segments[i + 1]->base;
        if (!segment->closed || end > decided || segment->lsn > log->store->checkpoints.saved_lsn) {
            break;
        }
        bytes += segment->bytes;
        dirty += end > log->compacted ? segment->bytes : 0;
    }
    return !log->config.compact || (double)dirty <= (double)bytes * log->config.min_cleanable_ratio;
}

int64_t watch_largest_batch(const struct watch *watch)
{
    int64_t largest = 0;
    for (size_t i = 0; i < watch->n_partitions; i++) {
        const struct batch_list *committed = &watch->partitions[i]->committed;
        for (size_t k = 0; k < committed->n; k++) {
            largest = max_i64(largest, committed->items[k].last - committed->items[k].base + 1);
        }
    }
    return largest;
}

bool watch_is_compacted(const struct watch *watch, bool explain)
{
    bool all = true;
    for (unsigned i = 0; i < watch->n_nodes; i++) {
        const struct broker *broker = watch->nodes[i].broker;
        for (size_t k = 0; k < broker->stores.n; k++) {
            map_each (node, &broker->stores.items[k]->logs) {
                struct log *log = container_of(node, struct log, node);
                bool done = log_is_compacted(log);
                if (!done && explain) {
                    note("%s-%" PRId32 " on n%" PRId32 " ends at %" PRId64
                         ", compacted up to %" PRId64,
                         log->topic, log->partition, watch->nodes[i].id, log->end, log->compacted);
                }
                all = all && done;
            }
        }
    }
    return all;
}

/* ---- copies -----------------------------------------------------------------------------------*/

const struct image *watch_newest_image(const struct watch *watch)
{
    const struct image *newest = NULL;
    for (unsigned i = 0; i < watch->n_nodes; i++) {
        const struct image *image = image_of(&watch->nodes[i]);
        if (image != NULL && watch_knows_cluster(watch, &watch->nodes[i]) &&
            watch_is_of_newest(watch, &watch->nodes[i]) &&
            (newest == NULL || image_index(image) > image_index(newest))) {
            newest = image;
        }
    }
    return newest;
}

static struct uuid find_topic_id(const struct image *image, const char *name)
{
    const struct image_topic *topic = image != NULL ? image_topic(image, text_of(name)) : NULL;
    return topic != NULL ? topic->id : UUID_ZERO;
}

struct uuid watch_topic_id(const struct watch *watch, const char *name)
{
    return find_topic_id(watch_newest_image(watch), name);
}

struct uuid watch_topic_id_on(const struct watch *watch, unsigned node, const char *name)
{
    return find_topic_id(image_of(&watch->nodes[node]), name);
}

unsigned watch_voters(const struct watch *watch, bool ret_votes[NODES_MAX])
{
    struct raft_member members[RAFT_MEMBERS_MAX];
    unsigned n_voters = 0;
    memset(ret_votes, 0, NODES_MAX * sizeof *ret_votes);
    for (unsigned i = 0; i < watch->n_nodes && n_voters == 0; i++) {
        const struct node *node = &watch->nodes[i];
        const struct meta *meta = node_serves(node) ? node->broker->meta : NULL;
        bool knows = meta != NULL && meta_is_controller(meta) &&
                     raft_node_members_committed(meta->replica.node);
        size_t n = knows ? raft_node_members(meta->replica.node, members) : 0;
        for (size_t m = 0; m < n; m++) {
            bool votes = members[m].role == RAFT_MEMBER_VOTER;
            ret_votes[node_of_raft_id(members[m].id) - 1] |= votes;
            n_voters += votes;
        }
    }
    return n_voters;
}

/* The durable end of a replica, or the offset at which it diverges from what is committed. */
static int64_t agreed_end(const struct watched *w, const struct replica_seen *seen)
{
    for (size_t i = 0, k = 0; i < seen->mirror.n; i++) {
        const struct seen_batch *own = &seen->mirror.items[i], *committed = w->committed.items;
        while (k < w->committed.n && committed[k].last < own->base) {
            k++;
        }
        if (k < w->committed.n && committed[k].base <= own->base &&
            committed[k].epoch != own->epoch) {
            return min_i64(own->base, seen->durable_end);
        }
    }
    return seen->durable_end;
}

bool watch_outlives(const struct watch *watch, const bool lost[NODES_MAX])
{
    const struct image *image = watch_newest_image(watch);
    for (size_t i = 0; i < watch->n_partitions && image != NULL; i++) {
        const struct watched *w = watch->partitions[i];
        const struct image_partition *p = image_partition(image, &w->topic, w->index);
        bool kept = p == NULL; /* its topic is gone */
        for (unsigned r = 0; p != NULL && r < p->n_replicas; r++) {
            const struct replica_seen *seen = &w->replicas[p->replicas[r] - 1];
            kept = kept || (!lost[p->replicas[r] - 1] && !seen->forgiven && seen->had_log &&
                            agreed_end(w, seen) >= w->committed_end);
        }
        if (!kept) {
            return false;
        }
    }
    return image != NULL;
}

static const struct watched *find_watched(const struct watch *watch, const char *topic,
                                          int32_t partition)
{
    struct uuid id = watch_topic_id(watch, topic);
    for (size_t i = 0; i < watch->n_partitions; i++) {
        const struct watched *w = watch->partitions[i];
        if (w->index == partition && uuid_equal(&w->topic, &id)) {
            return w;
        }
    }
    return NULL;
}

bool watch_two_in_sync(const struct watch *watch, const char *topic, int32_t partition,
                       int32_t *ret_leader, int32_t *ret_other)
{
    const struct watched *w = find_watched(watch, topic, partition);
    const struct image *image = watch_newest_image(watch);
    const struct image_partition *p =
        w != NULL && image != NULL ? image_partition(image, &w->topic, w->index) : NULL;
    if (p == NULL || p->n_replicas != 2 || p->n_isr != 2 || p->leader < 0) {
        return false;
    }
    *ret_leader = p->leader;
    *ret_other = p->isr[p->isr[0] == p->leader];
    return true;
}

/* What nodes but one have, durably. */
static int64_t end_elsewhere(const struct watched *w, int32_t node)
{
    int64_t end = 0;
    for (int32_t i = 0; i < NODES_MAX; i++) {
        const struct replica_seen *r = &w->replicas[i];
        end = i + 1 != node && !r->forgiven ? max_i64(end, agreed_end(w, r)) : end;
    }
    return end;
}

bool watch_is_only_copy(const struct watch *watch, const char *topic, int32_t partition,
                        int32_t node)
{
    const struct watched *w = find_watched(watch, topic, partition);
    return w != NULL && w->n_isr == 1 && w->isr[0] == node &&
           end_elsewhere(w, node) < w->committed_end;
}

void watch_accept_loss(struct watch *watch, const struct node *node)
{
    for (size_t i = 0; i < watch->n_partitions; i++) {
        struct watched *w = watch->partitions[i];
        int64_t kept = end_elsewhere(w, node->id);
        if (!w->has_replica[node->id - 1] || kept >= w->committed_end) {
            continue;
        }
        watch_add_loss(watch, w,
                       (struct loss){ .exemption = EXEMPT_ACCEPTED_LOSS,
                                      .epoch = w->election.leader_epoch + 1,
                                      .first = kept,
                                      .start = INT64_MAX });
    }
}

bool watch_has_leaders(const struct watch *watch)
{
    const struct image *image = watch_newest_image(watch);
    for (size_t t = 0; image != NULL && t < image_topic_count(image); t++) {
        const struct image_topic *topic = image_topic_at(image, t);
        for (int32_t i = 0; i < topic->n_partitions; i++) {
            if (topic->partitions[i].leader < 0) {
                return false;
            }
        }
    }
    return image != NULL;
}

int64_t watch_committed_end(const struct watch *watch, const char *topic, int32_t partition)
{
    struct uuid id = watch_topic_id(watch, topic);
    for (size_t i = 0; i < watch->n_partitions; i++) {
        const struct watched *w = watch->partitions[i];
        if (w->index == partition && uuid_equal(&w->topic, &id)) {
            return w->committed_end;
        }
    }
    return 0;
}

bool watch_is_last_copy(const struct watch *watch, const struct node *node)
{
    const struct image *image = watch_newest_image(watch);
    for (size_t t = 0; image != NULL && t < image_topic_count(image); t++) {
        const struct image_topic *topic = image_topic_at(image, t);
        for (int32_t i = 0; i < topic->n_partitions; i++) {
            const struct image_partition *p = &topic->partitions[i];
            const int32_t *ids = p->n_isr > 0 ? p->isr : p->elr;
            if (p->n_isr + p->n_elr == 1 && ids[0] == node->id) {
                return true;
            }
        }
    }
    return image == NULL;
}

/* ---- equal ------------------------------------------------------------------------------------*/

static void check_equal(const struct watched *w, int32_t broker, const struct batch_list *mirror)
{
    size_t i = 0;
    for (size_t c = 0; c < w->committed.n; c++) {
        const struct seen_batch *b = &w->committed.items[c];
        while (i < mirror->n && mirror->items[i].last < b->base) {
            i++;
        }
        /* Of either, some may not have been seen: what is read from files only. */
        const struct seen_batch *a = i < mirror->n ? &mirror->items[i] : NULL;
        if (a != NULL && a->base <= b->last && (a->epoch != b->epoch || a->crc != b->crc) &&
            !watch_is_given_up(w, b)) {
            world_fail("end: %s on n%" PRId32 " has something else at committed offset %" PRId64,
                       w->name, broker, b->base);
            return;
        }
    }
}

/* Rule 14 lets a node set committed records aside after the election of a replica that may have
 * lacked them, if the bucket cannot verify them, or if two of its directories have the log. */
static bool may_have_strays(const struct watch *watch, const struct broker *broker,
                            const struct watched *w)
{
    const struct image_partition *p = image_partition(broker->meta->image, &w->topic, w->index);
    const struct history_key *key = watch_key(watch, w);
    return p == NULL || key == NULL || key->n_losses > 0 || p->recovered_epoch > 0 ||
           p->disk_epoch > 0 || p->remote != NULL || broker->stores.n > 1;
}

/* Rule 14 keeps what is truncated from a returned disk, and counts it as possibly committed. */
static bool is_uncertain_tail(const struct node *node, const struct stray_dir *dir)
{
    return node->had_old_disk && dir->committed >= dir->end;
}

void watch_strays(const struct watch *watch)
{
    for (const struct node *node = watch->nodes; node < watch->nodes + watch->n_nodes; node++) {
        size_t n;
        const struct stray_dir *dirs = stray_dirs(node->broker->store, &n);
        for (size_t i = 0; i < n * watch->n_partitions; i++) {
            const struct stray_dir *dir = &dirs[i % n];
            const struct watched *w = watch->partitions[i / n];
            if (uuid_equal(&dir->topic_id, &w->topic) && dir->partition == w->index &&
                dir->start < min_i64(dir->committed, dir->end) &&
                stray_dir_is_permanent(node->broker->store, dir) &&
                !may_have_strays(watch, node->broker, w) && !is_uncertain_tail(node, dir)) {
                world_fail("stray: n%" PRId32 " keeps committed records of %s: %s", node->id,
                           w->name, dir->why);
            }
        }
    }
}

void watch_finish(struct watch *watch)
{
    const struct image *image = image_of(&watch->nodes[0]);
    for (size_t i = 0; i < watch->n_partitions && image != NULL; i++) {
        const struct watched *w = watch->partitions[i];
        const struct image_partition *p = image_partition(image, &w->topic, w->index);
        watch_dropped_are_kept(watch, w);
        /* Others may have been added a moment ago, with what was never committed. */
        for (unsigned r = 0; p != NULL && r < p->n_isr; r++) {
            check_equal(w, p->isr[r], &w->replicas[p->isr[r] - 1].mirror);
        }
    }
}
