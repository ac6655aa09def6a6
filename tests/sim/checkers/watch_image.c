/* The watch over a partition's replicas and in-sync set in the image. */
#include "watch_internal.h"

#include <chronik/meta/leader_racks.h>
#include <inttypes.h>
#include <stdio.h>

static void tell_state(const struct watched *w, const struct image_partition *state)
{
    char isr[16 * NODES_MAX] = "";
    size_t len = 0;
    for (unsigned i = 0; i < state->n_isr; i++) {
        len += (size_t)snprintf(isr + len, sizeof isr - len, " n%" PRId32, state->isr[i]);
    }
    detail("%s: leader n%" PRId32 " in epoch %" PRId32 ", in sync%s, %u replicas, %u eligible",
           w->name, state->leader, state->leader_epoch, isr, (unsigned)state->n_replicas,
           (unsigned)state->n_elr);
}

/* A move that takes away a replica that is in sync leaves as many as acks=all needs. */
static void check_move(struct watched *w, const struct image_topic *topic,
                       const struct image_partition *now)
{
    struct text own = image_config(&topic->configs, text_of("min.insync.replicas"));
    int64_t min;
    bool ends = w->leaves >= 0 && !image_has(now->replicas, now->n_replicas, w->leaves) &&
                image_has(w->isr, w->n_isr, w->leaves);
    if (ends && now->epoch == w->image_epoch + 1 && own.data != NULL && text_to_i64(own, &min) &&
        now->n_isr < min_i64(min, now->n_replicas)) {
        world_fail("move: %s has %u in sync after it, and needs %d of %u", w->name,
                   (unsigned)now->n_isr, (int)min, (unsigned)now->n_replicas);
    }
    w->leaves = now->n_removing > 0 ? now->removing[0] : -1;
}

/* The image's preferred leader is the first replica in the order that elections use. */
static void check_preferred(const struct watched *w, const struct image *image,
                            const struct image_partition *now)
{
    int32_t order[IMAGE_REPLICAS_MAX];
    leader_racks_sort(image, leader_racks_of(image, image_topic_by_id(image, &w->topic)),
                      now->replicas, now->n_replicas, now->n_removing, order);
    if (image_preferred_leader(now) != order[0]) {
        world_fail("leader racks: %s prefers n%" PRId32 " instead of n%" PRId32, w->name,
                   image_preferred_leader(now), order[0]);
    }
}

/* A change of the in-sync set that this node is the first to apply. */
void watch_check_new_state(struct watch *watch, struct watched *w, const struct node *node)
{
    const struct image_partition *state =
        image_partition(meta_image(node->broker->meta), &w->topic, w->index);
    if (state == NULL || state->epoch <= w->image_epoch || !watch_is_of_newest(watch, node) ||
        !watch->raft[node->id - 1].is_certain) {
        return;
    }
    check_move(w, image_topic_by_id(meta_image(node->broker->meta), &w->topic), state);
    check_preferred(w, meta_image(node->broker->meta), state);
    w->image_epoch = state->epoch;
    tell_state(w, state);
    w->n_isr = state->n_isr;
    memcpy(w->isr, state->isr, state->n_isr * sizeof *w->isr);
    for (unsigned i = 0; i < state->n_isr; i++) {
        struct replica_seen *r = watch_replica_of(watch, w, state->isr[i]);
        r->was_removed &= r->elected_last > 0;
        if (r->durable_end < w->committed_end &&
            !watch_may_lack(w, r, r->durable_end, w->committed_end)) {
            world_fail("in-sync set: %s has n%" PRId32 ", durable up to %" PRId64
                       "; committed is %" PRId64 " (by n%" PRId32 ")",
                       w->name, state->isr[i], r->durable_end, w->committed_end, w->committed_by);
        }
    }
    if (state->leader >= 0 && !image_has(state->isr, state->n_isr, state->leader)) {
        world_fail("in-sync set: %s is led by n%" PRId32 ", which is not in sync", w->name,
                   state->leader);
    }
}

/* What a node has of a replica: it keeps the log for a while that was taken away. One that does not
 * run has what it had when it ended. */
int64_t watch_kept_end(const struct watch *watch, const struct watched *w, unsigned node)
{
    const struct broker *broker = node < watch->n_nodes ? watch->nodes[node].broker : NULL;
    if (broker == NULL || !broker->replicas.started) {
        return w->replicas[node].durable_end;
    }
    const struct log *log = stores_find(&broker->stores, &w->topic, w->index);
    return log != NULL ? log_durable_end(log) : 0;
}

/* A replica that is new somewhere begins with what is left there. */
void watch_follow_moves(const struct watch *watch, struct watched *w, const struct node *node)
{
    const struct image_partition *state =
        image_partition(meta_image(node->broker->meta), &w->topic, w->index);
    if (state == NULL || state->epoch <= w->moves_epoch || !watch_is_of_newest(watch, node)) {
        return;
    }
    for (int32_t i = 0; i < NODES_MAX; i++) {
        bool has = image_has(state->replicas, state->n_replicas, i + 1);
        struct replica_seen *r = &w->replicas[i];
        if (has && !w->has_replica[i] && w->moves_epoch >= 0) {
            r->end = r->durable_end = watch_kept_end(watch, w, (unsigned)i);
            r->mirror.n = 0;
            r->producers_end = r->coordinator_end = -1;
        }
        if (!has && w->has_replica[i]) {
            r->sound_from = state->epoch; /* whoever does not know it yet still counts on it */
            r->was_removed = true;
        }
        w->has_replica[i] = has;
    }
    w->moves_epoch = state->epoch;
}
