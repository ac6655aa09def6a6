/* The watch over leaders: there is one in each epoch, and it has all that is committed. */
#include "watch_internal.h"

#include <chronik/meta/mirror.h>
#include <inttypes.h>

#include "storage/internal.h"

/* ---- what is committed ------------------------------------------------------------------------*/

/* How far the leaders of earlier epochs have come. */
static int64_t most_before(const struct watched *w, const int64_t *offsets, int32_t epoch)
{
    int64_t most = 0;
    for (int32_t i = 0; i < epoch && (size_t)i < w->n_leaders; i++) {
        most = max_i64(most, offsets[i]);
    }
    return most;
}

/* The leader of a later epoch has what an earlier leader finds committed only now. */
static void check_later_leaders(const struct watched *w, const struct node *node, int32_t epoch,
                                int64_t end)
{
    for (size_t i = (size_t)epoch + 1; i < w->n_leaders; i++) {
        int32_t leader = w->leaders[i];
        const struct replica_seen *r = leader > 0 ? &w->replicas[leader - 1] : NULL;
        if (r != NULL && r->end < end && !excused(EXEMPT_LEADER_SKIPS, r->skips_to >= end) &&
            !watch_may_lack(w, r, r->end, end) &&
            !excused_range(EXEMPT_MOVED_BACK, r->was_removed && end <= r->highest_end, w->name,
                           r->end, end) &&
            !excused_range(EXEMPT_DAMAGED_LOG, i < r->lost_epochs && end <= r->forgiven_end,
                           w->name, r->end, end)) {
            world_fail("high watermark: %s on n%" PRId32 " is %" PRId64 " in epoch %" PRId32
                       "; n%" PRId32 ", the leader of epoch %zu, ends at %" PRId64,
                       w->name, node->id, end, epoch, leader, i, r->end);
        }
    }
}

/* A leader has moved its high watermark: what it has below is committed for ever. */
static void commit(struct watch *watch, struct watched *w, const struct node *node,
                   const struct batch_list *mirror, int32_t epoch, int64_t end)
{
    detail("%s on n%" PRId32 ": committed up to %" PRId64 " in epoch %" PRId32, w->name, node->id,
           end, epoch);
    check_later_leaders(w, node, epoch, end);
    w->committed_in[epoch] = end;
    for (size_t i = batch_list_find(mirror, w->committed_end);
         i < mirror->n && mirror->items[i].last < end; i++) {
        if (mirror->items[i].base >= batch_list_end(&w->committed)) {
            watch_commit_batch(watch, w, &mirror->items[i]);
        }
    }
    if (end > w->committed_end) {
        w->committed_end = end;
        w->committed_by = node->id;
        if (watch_key(watch, w) != NULL) {
            history_note_committed(watch->history, w->key, end - 1);
        }
    }
}

/* A replica whose disk was lost or rolled back must never win a clean election. */
static bool leader_may_lack(const struct watched *w, const struct replica_seen *r, int64_t first,
                            int64_t end)
{
    return (r->is_damaged || r->elected_last > 0) && watch_may_lack(w, r, first, end);
}

/* Everything committed before its epoch must be in a new leader's log, unchanged. It may come to
 * know late that it leads, and others may have led since. */
static void check_has_committed(const struct watched *w, const struct node *node,
                                const struct replica_seen *r, const struct log *log, int32_t epoch)
{
    int64_t committed = most_before(w, w->committed_in, epoch);
    int64_t deleted = most_before(w, w->deleted_in, epoch);
    if (log_start_offset(log) < deleted && !leader_may_lack(w, r, log_start_offset(log), deleted)) {
        world_fail("election: %s on n%" PRId32 " begins at %" PRId64 ", deleted is %" PRId64
                   " before epoch %" PRId32,
                   w->name, node->id, log_start_offset(log), deleted, epoch);
        return;
    }
    if (log_end(log) < committed && !leader_may_lack(w, r, log_end(log), committed)) {
        world_fail("election: %s on n%" PRId32 " ends at %" PRId64 ", committed is %" PRId64
                   " before epoch %" PRId32,
                   w->name, node->id, log_end(log), committed, epoch);
        return;
    }
    for (size_t i = batch_list_find(&w->committed, log_start_offset(log));
         i < w->committed.n && w->committed.items[i].last < committed; i++) {
        const struct seen_batch *b = &w->committed.items[i];
        size_t j = batch_list_find(&r->mirror, b->base);
        if (j < r->mirror.n && r->mirror.items[j].base <= b->base &&
            (r->mirror.items[j].crc != b->crc || r->mirror.items[j].epoch != b->epoch) &&
            !watch_is_given_up(w, b) && !leader_may_lack(w, r, b->base, b->last + 1)) {
            world_fail("election: %s on n%" PRId32 " has something else at committed %" PRId64,
                       w->name, node->id, b->base);
        }
    }
}

/* ---- roles ------------------------------------------------------------------------------------*/

struct replica_seen *watch_replica_of(struct watch *watch, struct watched *w, int32_t broker)
{
    check(broker >= 1 && (unsigned)broker <= watch->n_nodes);
    return &w->replicas[broker - 1];
}

static void check_only_leader(struct watched *w, const struct node *node, int32_t epoch)
{
    while ((size_t)epoch >= w->n_leaders) {
        w->leaders = mem_grow(w->leaders, &w->cap_leaders, w->n_leaders + 1, sizeof *w->leaders);
        w->committed_in =
            mem_grow(w->committed_in, &w->cap_ends, w->n_leaders + 1, sizeof *w->committed_in);
        w->deleted_in =
            mem_grow(w->deleted_in, &w->cap_starts, w->n_leaders + 1, sizeof *w->deleted_in);
        w->committed_in[w->n_leaders] = w->deleted_in[w->n_leaders] = 0;
        w->leaders[w->n_leaders++] = -1;
    }
    if (w->leaders[epoch] >= 0 && w->leaders[epoch] != node->id) {
        world_fail("two leaders: %s epoch %" PRId32 " on n%" PRId32 " and n%" PRId32, w->name,
                   epoch, w->leaders[epoch], node->id);
    }
    w->leaders[epoch] = node->id;
}

/* A leader that was replaced may not have heard who is out: such a replica may have been told to
 * cut what nobody relies on. */
static bool is_still_in_sync(const struct watch *watch, const struct watched *w, int32_t broker)
{
    const struct image_partition *now =
        image_partition(watch_newest_image(watch), &w->topic, w->index);
    return now != NULL && image_has(now->isr, now->n_isr, broker);
}

/* No member of the in-sync set has less than the high watermark, durably. */
static void check_in_sync(struct watch *watch, struct watched *w, const struct node *node,
                          const struct partition *p)
{
    const struct image_partition *state =
        image_partition(meta_image(node->broker->meta), &w->topic, w->index);
    if (state == NULL || state->epoch != p->partition_epoch) {
        return;
    }
    for (unsigned i = 0; i < state->n_isr; i++) {
        const struct replica_seen *r = watch_replica_of(watch, w, state->isr[i]);
        if (r->durable_end < p->high_watermark &&
            !watch_may_lack(w, r, r->durable_end, p->high_watermark) &&
            !excused(EXEMPT_FORMER_MEMBER,
                     state->epoch < r->sound_from || !is_still_in_sync(watch, w, state->isr[i]))) {
            world_fail("high watermark: %s on n%" PRId32 " is %" PRId64 ", n%" PRId32
                       " is in sync and durable up to %" PRId64,
                       w->name, node->id, p->high_watermark, state->isr[i], r->durable_end);
        }
    }
}

/* Writes are refused only while too few of those are in sync that were there before the partition
 * got more replicas. */
static void check_refusal(const struct watched *w, const struct node *node,
                          const struct partition *p)
{
    const struct image_partition *state =
        image_partition(meta_image(node->broker->meta), &w->topic, w->index);
    if (state == NULL || state->epoch != p->partition_epoch || isr_is_large_enough(p)) {
        return;
    }
    int32_t need = topic_config_min_isr(&p->topic->config, state->n_replicas - state->n_adding);
    if (state->n_isr >= need) {
        world_fail("refusal: %s on n%" PRId32 " has %u replicas in sync, and needs %" PRId32,
                   w->name, node->id, (unsigned)state->n_isr, need);
    }
}

void watch_follow_role(struct watch *watch, struct watched *w, const struct node *node,
                       struct replica_seen *r, const struct partition *p)
{
    bool leads = p->role == PARTITION_LEADER || p->role == PARTITION_BECOMING;
    if (!leads) {
        r->leads_epoch = -1;
        return;
    }
    int32_t epoch = p->leader_epoch % IMAGE_EPOCH_ADOPTED_MAX; /* from where legacy ones begin */
    if (p->was_mirrored) { /* the gap would make the tables by epoch large */
        enum { NARROW_GAP = 256 };
        check(epoch % MIRROR_EPOCH_GAP < NARROW_GAP);
        epoch = epoch / MIRROR_EPOCH_GAP * NARROW_GAP + epoch % MIRROR_EPOCH_GAP;
    }
    bool is_deposed = p->leader_epoch < w->unclean_epoch;
    if (r->leads_epoch != epoch) {
        r->leads_epoch = epoch;
        r->high_watermark = -1;
        world->n_coordinator_loads += strcmp(p->topic->name, "__consumer_offsets") == 0;
        check_only_leader(w, node, epoch);
        if (!is_deposed) {
            check_has_committed(w, node, r, p->log, epoch);
        }
    }
    if (!is_deposed) {
        watch_unclean_leader(watch, w, r, p);
        w->deleted_in[epoch] = p->low_watermark;
    } else if (p->role == PARTITION_LEADER) {
        watch_deposed_leader(watch, w, r, p);
    }
    check_refusal(w, node, p);
    if (p->role != PARTITION_LEADER || p->high_watermark == r->high_watermark) {
        return;
    }
    const struct image_remote *range = remote_range(p->remote);
    if (r->high_watermark < 0 && range != NULL && log_start_offset(p->log) < range->start &&
        !p->log->frozen && store_takes_changes(log_store(p->log))) {
        world_fail("election: %s on n%" PRId32 " begins at %" PRId64 ", its range at %" PRId64,
                   w->name, node->id, log_start_offset(p->log), range->start);
    }
    if (p->high_watermark < r->high_watermark) {
        world_fail("high watermark: %s on n%" PRId32 " goes back from %" PRId64 " to %" PRId64,
                   w->name, node->id, r->high_watermark, p->high_watermark);
    }
    r->high_watermark = p->high_watermark;
    if (!is_deposed) {
        commit(watch, w, node, &r->mirror, epoch, p->high_watermark);
        check_in_sync(watch, w, node, p);
    }
}
