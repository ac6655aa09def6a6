/* The watch over partitions; that over Raft is in watch_raft.c.
 *
 * For each replica it keeps a mirror: the batches that were seen in its log, as (base offset, last
 * offset, epoch, CRC). A mirror grows when the log's end moves, from what the log's tail says, and
 * is cut when the log is. All mirrors feed one table of contents per partition and one list of what
 * is committed. */
#include "watch_internal.h"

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

/* Returns true if the replica is excused for committed records that it lacks. */
static bool may_lack(const struct watched *w, const struct replica_seen *r)
{
    return excused(EXEMPT_DAMAGED_LOG, r->forgiven) || excused(EXEMPT_UNCLEAN_ELECTION, w->lossy);
}

/* ---- contents ---------------------------------------------------------------------------------*/

struct content_key {
    int64_t base;
    int32_t epoch;
};

static bool is_content(const struct map_node *node, const void *arg)
{
    const struct content_key *key = arg;
    const struct seen_batch *b = &container_of(node, struct known_batch, node)->batch;
    return b->base == key->base && b->epoch == key->epoch;
}

/* An offset and an epoch have one content. */
static void know(struct watched *w, const struct node *node, const struct seen_batch *b)
{
    struct content_key key = { b->base, b->epoch };
    uint64_t hash = hash_u64((uint64_t)b->base, (uint64_t)b->epoch);
    struct map_node *found = map_find(&w->contents, hash, is_content, &key);
    if (found == NULL) {
        struct known_batch *known = mem_zalloc(sizeof *known);
        known->batch = *b;
        map_insert(&w->contents, &known->node, hash);
        return;
    }
    const struct seen_batch *other = &container_of(found, struct known_batch, node)->batch;
    if (other->crc != b->crc || other->last != b->last) {
        world_fail("log matching: %s offset %" PRId64 " epoch %" PRId32 " differs on n%" PRId32,
                   w->name, b->base, b->epoch, node->id);
    }
}

/* The first batch of a list that ends at or above an offset. */
static size_t list_find(const struct batch_list *list, int64_t offset)
{
    size_t low = 0, high = list->n;
    while (low < high) {
        size_t middle = (low + high) / 2;
        if (list->items[middle].last < offset) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

static void list_add(struct batch_list *list, const struct seen_batch *b)
{
    list->items = mem_grow(list->items, &list->cap, list->n + 1, sizeof *list->items);
    list->items[list->n++] = *b;
}

static int64_t list_end(const struct batch_list *list)
{
    return list->n > 0 ? list->items[list->n - 1].last + 1 : 0;
}

/* ---- mirrors ----------------------------------------------------------------------------------*/

/* Each node compacts when it comes to it, and leaves records out of batches. In topics that are no
 * tables every key is there once. */
static bool is_thinned(const struct watch *watch, const struct log *log)
{
    return strncmp(log->topic, "__", 2) == 0 ? watch->thins_offsets
           : log->topic[0] == TXNS_TOPIC[0]  ? watch->thins_aborted
                                             : watch->thins_tables;
}

/* Reads what the log has in memory from an offset on, and calls `take` for each batch. */
static void read_tail(struct watch *watch, struct log *log, int64_t from,
                      void (*take)(struct watch *watch, void *arg, const struct seen_batch *b),
                      void *arg)
{
    struct log_read read = {
        .offset = from, .below = INT64_MAX, .max_bytes = MIB(64), .at_least_one = true
    };
    if (from >= log_end(log) || from < tail_start(&log->tail) || log_read(log, &read) != 0) {
        return;
    }
    struct buf all = { 0 };
    chain_copy(&read.batches, buf_reserve(&all, read.batches.len));
    struct bytes rest = bytes_of(all.data, read.batches.len);
    chain_release(&read.batches);
    while (rest.len > 0) {
        struct batch b;
        check(batch_parse(rest, &b) == KAFKA_NONE);
        const struct seen_batch seen = {
            .base = b.base_offset,
            .last = batch_last_offset(&b),
            .epoch = b.leader_epoch,
            .crc = is_thinned(watch, log) ? 0 : b.crc,
            .timestamp = b.max_timestamp,
            .producer = b.producer_id,
            .sequence = b.base_sequence,
        };
        take(watch, arg, &seen);
        rest = bytes_part(rest, b.raw.len, rest.len - b.raw.len);
    }
    buf_release(&all);
}

struct taking {
    const struct node *node;
    struct watched *w;
    struct replica_seen *r;
};

static void take_new(struct watch *watch, void *arg, const struct seen_batch *b)
{
    struct taking *t = arg;
    (void)watch;
    if (b->base >= list_end(&t->r->mirror)) {
        list_add(&t->r->mirror, b);
        know(t->w, t->node, b);
    }
}

/* After a start: what is found in memory must be what was there; below what was durable at least.
 * The rest is what the file system has kept of it, and may be anything that was ever written. */
static void take_recovered(struct watch *watch, void *arg, const struct seen_batch *b)
{
    struct taking *t = arg;
    struct batch_list *mirror = &t->r->mirror;
    size_t i = list_find(mirror, b->base);
    bool same = i < mirror->n && mirror->items[i].base == b->base &&
                mirror->items[i].epoch == b->epoch && mirror->items[i].crc == b->crc;
    (void)watch;
    if (same) {
        return;
    }
    if (b->base < t->r->durable_end && i < mirror->n &&
        !excused(EXEMPT_DAMAGED_LOG, t->r->forgiven)) {
        world_fail("recovery: %s on n%" PRId32 " has something else at offset %" PRId64, t->w->name,
                   t->node->id, b->base);
    }
    mirror->n = i;
    list_add(mirror, b);
    know(t->w, t->node, b);
}

static void check_recovered(struct watch *watch, const struct node *node, struct watched *w,
                            struct replica_seen *r, struct log *log)
{
    struct taking taking = { node, w, r };
    bool may_be_new = w->moves && !image_has(w->isr, w->n_isr, node->id); /* taken away, and back */
    if (log_durable_end(log) < r->durable_end && log_start_offset(log) <= r->durable_end &&
        !excused(EXEMPT_DAMAGED_LOG, r->forgiven) && !excused(EXEMPT_MOVED_BACK, may_be_new)) {
        world_fail("recovery: %s on n%" PRId32 " ends at %" PRId64 ", it was durable up to %" PRId64
                   " (%s)",
                   w->name, node->id, log_durable_end(log), r->durable_end,
                   log_damage(log) ? log_damage(log) : "no damage");
    }
    int64_t from = max_i64(log_local_start(log), tail_start(&log->tail));
    read_tail(watch, log, from, take_recovered, &taking);
    r->mirror.n = min_u64(r->mirror.n, list_find(&r->mirror, log_end(log)));
}

/* A log that was found damaged keeps no promise until it has been fetched again: until its node was
 * out of the in-sync set. */
static void forgive_damage(const struct node *node, const struct watched *w, struct replica_seen *r,
                           const struct log *log)
{
    if (log_damage(log) != NULL) {
        if (!node->machine.drive.harmed) {
            world_fail("damage: %s on n%" PRId32 ", whose drive is sound: %s", w->name, node->id,
                       log_damage(log));
        }
        r->forgiven = true;
    } else if (r->forgiven && r->alive && !image_has(w->isr, w->n_isr, node->id)) {
        r->forgiven = false;
        r->sound_from = w->image_epoch;
        r->lost_epochs = w->n_leaders;
    }
}

/* An in-sync replica does not cut off what is committed. A new leader may, if the bucket has all
 * of that (rule T7). */
static void check_cut(const struct watched *w, const struct node *node,
                      const struct replica_seen *r, const struct partition *p)
{
    const struct log *log = p->log;
    bool skips = p->role == PARTITION_BECOMING && r->skips_to >= w->committed_end;
    if (log_end(log) < w->committed_end && image_has(w->isr, w->n_isr, node->id) &&
        !excused(EXEMPT_LEADER_SKIPS, skips) && !may_lack(w, r)) {
        world_fail("truncation: %s on n%" PRId32 ", which is in sync, is cut at %" PRId64
                   ", committed is %" PRId64 " (by n%" PRId32 ")",
                   w->name, node->id, log_end(log), w->committed_end, w->committed_by);
    }
}

/* What was deleted does not come back where others may read it. A follower reads from the bucket
 * only once its leader has answered. */
static void check_start(const struct watched *w, const struct node *node, struct replica_seen *r,
                        const struct partition *p)
{
    const struct log *log = p->log;
    bool is_unconfirmed = log->first < log->start && p->role == PARTITION_FOLLOWER &&
                          p->following.leader_high_watermark < 0;
    bool is_undone = log->first < log->start && r->start <= r->own_start &&
                     log->first >= min_i64(r->start, r->own_deleted);
    if (log_start_offset(log) < r->start && image_has(w->isr, w->n_isr, node->id) &&
        !excused(EXEMPT_START_UNCONFIRMED, is_unconfirmed) && !may_lack(w, r) &&
        !excused(EXEMPT_START_UNDONE, is_undone)) {
        world_fail("log start: %s on n%" PRId32 ", which is in sync, goes back from %" PRId64
                   " to %" PRId64,
                   w->name, node->id, r->start, log_start_offset(log));
    }
    if (log_start_is_durable(log) && !is_unconfirmed) {
        r->start = log_start_offset(log);
    }
}

/* A damaged log may have lost its start; a log that is being set aside has no remote tier. */
static bool may_begin_late(const struct watched *w, const struct node *node,
                           const struct partition *p)
{
    return excused(EXEMPT_DAMAGED_LOG, p->log->damage != NULL || p->following.discard.op != NULL) ||
           watch_may_lack_records(w, node);
}

/* Retention deletes what is committed, and older than the topic keeps it by a clock that is
 * right; those of brokers may be a second ahead. */
static void check_retention(const struct watch *watch, struct watched *w, const struct node *node,
                            const struct partition *p)
{
    const struct log *log = p->log;
    int64_t start = log_start_offset(log), now_ms = sound_wall_ms() + 1000;
    if (!watch->only_retention || start <= w->deleted || may_begin_late(w, node, p)) {
        return;
    }
    if (start > w->committed_end) {
        world_fail("retention: %s on n%" PRId32 " begins at %" PRId64 ", committed is %" PRId64,
                   w->name, node->id, start, w->committed_end);
    }
    bool is_pruned = text_starts_with(text_of(w->name), "__share_group_state"); /* not by age */
    for (size_t i = list_find(&w->committed, w->deleted);
         !is_pruned && i < w->committed.n && w->committed.items[i].last < start; i++) {
        int64_t age_ms = now_ms - w->committed.items[i].timestamp;
        if (log->config.retention_ms < 0 || age_ms <= log->config.retention_ms) {
            world_fail("retention: %s on n%" PRId32 " begins at %" PRId64 "; offset %" PRId64
                       " is %.1f hours old, and is kept for %.1f",
                       w->name, node->id, start, w->committed.items[i].base,
                       (double)age_ms / 3600000, (double)log->config.retention_ms / 3600000);
            break;
        }
    }
    w->deleted = start;
    if (watch_key(watch, w) != NULL) {
        history_delete(watch->history, w->key, start);
    }
}

/* Only a request deletes records, also when tiering is turned off (rule T3). */
static void check_deletion(const struct watch *watch, const struct watched *w,
                           const struct node *node, const struct partition *p)
{
    const struct history_key *key = watch_key(watch, w);
    if (!watch->only_retention && w->prefix != NULL && key != NULL &&
        log_start_offset(p->log) > key->delete_asked && !may_begin_late(w, node, p)) {
        world_fail("T3: %s on n%" PRId32 " begins at %" PRId64 ", deleted is %" PRId64, w->name,
                   node->id, log_start_offset(p->log), key->delete_asked);
    }
}

static void follow_log(struct watch *watch, const struct node *node, struct watched *w,
                       struct replica_seen *r, const struct partition *p)
{
    struct log *log = p->log;
    const struct image_remote *range = remote_range(p->remote);
    struct taking taking = { node, w, r };
    forgive_damage(node, w, r, log);
    check_start(w, node, r, p);
    watch->n_cuts[node->id - 1] += log_end(log) < r->end;
    r->rotten &= log_end(log) > 0 || log->has_dir;
    if (!r->alive) {
        check_recovered(watch, node, w, r, log);
        r->alive = r->had_log = true;
        r->producers_end = r->coordinator_end = -1;
        r->end = log_end(log);
    }
    r->skips_to = remote_is_skipping(p->remote) && range != NULL ? range->end : 0;
    if (log_end(log) < r->end) {
        check_cut(w, node, r, p);
        size_t cut = list_find(&r->mirror, log_end(log));
        r->cut_short = cut < r->mirror.n ? max_i64(log_end(log) - r->mirror.items[cut].base, 0) : 0;
        r->mirror.n = cut;
    }
    r->cut_short = log_is_truncating(log) ? r->cut_short : 0;
    if (list_end(&r->mirror) <= log_local_start(log)) {
        r->mirror.n = 0; /* what is left of it was never compared with what was deleted elsewhere */
    }
    r->end = log_end(log);
    r->durable_end = min_i64(log_durable_end(log), r->end - r->cut_short);
    if (list_end(&r->mirror) < log_end(log)) {
        int64_t from = max_i64(list_end(&r->mirror), log_local_start(log));
        read_tail(watch, log, max_i64(from, tail_start(&log->tail)), take_new, &taking);
    }
}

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
            !may_lack(w, r) && !excused(EXEMPT_DAMAGED_LOG, i < r->lost_epochs)) {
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
    for (size_t i = list_find(mirror, w->committed_end);
         i < mirror->n && mirror->items[i].last < end; i++) {
        if (mirror->items[i].base >= list_end(&w->committed)) {
            watch_repeat(watch, w, &mirror->items[i]);
            list_add(&w->committed, &mirror->items[i]);
        }
    }
    if (end > w->committed_end) {
        w->committed_end = end;
        w->committed_by = node->id;
    }
}

/* Everything committed before its epoch must be in a new leader's log, unchanged. It may come to
 * know late that it leads, and others may have led since. */
static void check_has_committed(const struct watched *w, const struct node *node,
                                const struct replica_seen *r, const struct log *log, int32_t epoch)
{
    int64_t committed = most_before(w, w->committed_in, epoch);
    int64_t deleted = most_before(w, w->deleted_in, epoch);
    if (log_start_offset(log) < deleted && !may_lack(w, r)) {
        world_fail("election: %s on n%" PRId32 " begins at %" PRId64 ", deleted is %" PRId64
                   " before epoch %" PRId32,
                   w->name, node->id, log_start_offset(log), deleted, epoch);
        return;
    }
    if (log_end(log) < committed && !may_lack(w, r)) {
        world_fail("election: %s on n%" PRId32 " ends at %" PRId64 ", committed is %" PRId64
                   " before epoch %" PRId32,
                   w->name, node->id, log_end(log), committed, epoch);
        return;
    }
    for (size_t i = list_find(&w->committed, log_start_offset(log));
         i < w->committed.n && w->committed.items[i].last < committed; i++) {
        const struct seen_batch *b = &w->committed.items[i];
        size_t j = list_find(&r->mirror, b->base);
        if (j < r->mirror.n && r->mirror.items[j].base <= b->base &&
            (r->mirror.items[j].crc != b->crc || r->mirror.items[j].epoch != b->epoch) &&
            !may_lack(w, r)) {
            world_fail("election: %s on n%" PRId32 " has something else at committed %" PRId64,
                       w->name, node->id, b->base);
        }
    }
}

/* ---- roles ------------------------------------------------------------------------------------*/

static struct replica_seen *replica_of(struct watch *watch, struct watched *w, int32_t broker)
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
        const struct replica_seen *r = replica_of(watch, w, state->isr[i]);
        if (r->durable_end < p->high_watermark && !may_lack(w, r) &&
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

static void follow_role(struct watch *watch, struct watched *w, const struct node *node,
                        struct replica_seen *r, const struct partition *p)
{
    bool leads = p->role == PARTITION_LEADER || p->role == PARTITION_BECOMING;
    if (!leads) {
        r->leads_epoch = -1;
        return;
    }
    int32_t epoch = p->leader_epoch % IMAGE_EPOCH_ADOPTED_MAX; /* from where legacy ones begin */
    if (r->leads_epoch != epoch) {
        r->leads_epoch = epoch;
        r->high_watermark = -1;
        world->n_coordinator_loads += strcmp(p->topic->name, "__consumer_offsets") == 0;
        check_only_leader(w, node, epoch);
        check_has_committed(w, node, r, p->log, epoch);
    }
    w->deleted_in[epoch] = p->low_watermark;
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
    commit(watch, w, node, &r->mirror, epoch, p->high_watermark);
    check_in_sync(watch, w, node, p);
}

/* ---- the image --------------------------------------------------------------------------------*/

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

/* A change of the in-sync set that this node is the first to apply. */
static void check_new_state(struct watch *watch, struct watched *w, const struct node *node)
{
    const struct image_partition *state =
        image_partition(meta_image(node->broker->meta), &w->topic, w->index);
    if (state == NULL || state->epoch <= w->image_epoch || !watch_is_of_newest(watch, node) ||
        !watch->raft[node->id - 1].is_certain) {
        return;
    }
    check_move(w, image_topic_by_id(meta_image(node->broker->meta), &w->topic), state);
    w->image_epoch = state->epoch;
    tell_state(w, state);
    w->n_isr = state->n_isr;
    memcpy(w->isr, state->isr, state->n_isr * sizeof *w->isr);
    for (unsigned i = 0; i < state->n_isr; i++) {
        const struct replica_seen *r = replica_of(watch, w, state->isr[i]);
        if (r->durable_end < w->committed_end && !may_lack(w, r)) {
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
static int64_t kept_end(const struct watch *watch, const struct watched *w, unsigned node)
{
    const struct broker *broker = node < watch->n_nodes ? watch->nodes[node].broker : NULL;
    if (broker == NULL || !broker->replicas.started) {
        return w->replicas[node].durable_end;
    }
    const struct log *log = stores_find(&broker->stores, &w->topic, w->index);
    return log != NULL ? log_durable_end(log) : 0;
}

/* A replica that is new somewhere begins with what is left there. */
static void follow_moves(const struct watch *watch, struct watched *w, const struct node *node)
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
            r->end = r->durable_end = kept_end(watch, w, (unsigned)i);
            r->mirror.n = 0;
            r->producers_end = r->coordinator_end = -1;
        }
        if (!has && w->has_replica[i]) {
            r->sound_from = state->epoch; /* whoever does not know it yet still counts on it */
        }
        w->moves |= w->moves_epoch >= 0 && has != w->has_replica[i];
        w->has_replica[i] = has;
    }
    w->moves_epoch = state->epoch;
}

/* ---- turns ------------------------------------------------------------------------------------*/

/* A replica that is neither in sync nor eligible may go on with an empty log in another directory.
 * Any other one has all that it had. */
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
        if (!image_has(state->isr, state->n_isr, node->id) &&
            !image_has(state->elr, state->n_elr, node->id)) {
            r->forgiven = true;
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
    struct replica_seen *r = replica_of(watch, w, node->id);
    if (p->log == NULL) {
        return;
    }
    if (p->log->store->error != 0) { /* what it has means nothing, but what it said */
        r->durable_end = max_i64(r->durable_end, log_durable_end(p->log));
        return;
    }
    follow_moves(watch, w, node);
    follow_directory(node, r, p);
    if (node->n_drives > 1) {
        check_assignment(node, p);
    }
    follow_log(watch, node, w, r, p);
    watch_producers(w, node, r, p->log, is_thinned(watch, p->log));
    watch_coordinator(w, node, r, p);
    follow_role(watch, w, node, r, p);
    watch_remote_replica(watch, w, node, p);
    check_retention(watch, w, node, p);
    check_deletion(watch, w, node, p);
    check_new_state(watch, w, node);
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
    for (size_t i = 0; i < watch->n_partitions && changed; i++) {
        follow_moves(watch, watch->partitions[i], node); /* replicas elsewhere, too */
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
        struct replica_seen *r = replica_of(watch, w, node->id);
        if (!w->has_replica[node->id - 1] && r->durable_end > 0) {
            r->durable_end = kept_end(watch, w, (unsigned)node->id - 1);
        }
        if (changed) {
            check_new_state(watch, w, node);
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
        struct replica_seen *r = replica_of(watch, watch->partitions[i], node->id);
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

void watch_forget_metadata(struct watch *watch)
{
    watch->n_histories = watch->newest = 0;
    watch_forget_states(watch);
}

/* Partition epochs are those of one history. */
void watch_forget_states(struct watch *watch)
{
    for (size_t i = 0; i < watch->n_partitions; i++) {
        struct watched *w = watch->partitions[i];
        w->image_epoch = 0;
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

struct watch *watch_new(struct node *nodes, unsigned n_nodes, struct history *history)
{
    struct watch *watch = mem_zalloc(sizeof *watch);
    watch->nodes = nodes;
    watch->history = history;
    watch->n_nodes = n_nodes;
    return watch;
}
