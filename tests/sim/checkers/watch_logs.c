/* The watch over the contents of logs.
 *
 * For each replica it keeps a mirror: the batches that were seen in its log, as (base offset, last
 * offset, epoch, CRC). A mirror grows when the log's end moves, from what the log's tail says, and
 * is cut when the log is. All mirrors feed one table of contents per partition and one list of what
 * is committed. */
#include "watch_internal.h"

#include <chronik/storage/log_hidden.h>
#include <inttypes.h>
#include <limits.h>

#include "storage/internal.h"
#include "../world/stored.h"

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

const struct known_batch *watch_find_content(const struct watched *w, int64_t base, int32_t epoch)
{
    struct content_key key = { base, epoch };
    struct map_node *found =
        map_find(&w->contents, hash_u64((uint64_t)base, (uint64_t)epoch), is_content, &key);
    return found != NULL ? container_of(found, struct known_batch, node) : NULL;
}

static int32_t first_value_of(const struct watch *watch, const struct watched *w,
                              const struct batch *b)
{
    const struct history_key *key = watch_key(watch, w);
    struct codec_scratch scratch = { 0 };
    struct record_iter it;
    struct record record;
    int32_t value = -1;
    if (key != NULL && key->n_values > 0 && record_iter_init(&it, b, MIB(16), &scratch) == 0 &&
        record_iter_next(&it, &record) && record.offset == b->base_offset) {
        value = record_decode(watch->history, w->key, &record);
    }
    codec_scratch_release(&scratch);
    return value;
}

/* An offset and an epoch have one content. */
static void know(const struct watch *watch, struct watched *w, const struct node *node,
                 const struct seen_batch *b, const struct batch *raw)
{
    const struct known_batch *found = watch_find_content(w, b->base, b->epoch);
    if (found == NULL) {
        struct known_batch *known = mem_zalloc(sizeof *known);
        known->batch = *b;
        known->first_value = first_value_of(watch, w, raw);
        map_insert(&w->contents, &known->node, hash_u64((uint64_t)b->base, (uint64_t)b->epoch));
        return;
    }
    const struct seen_batch *other = &found->batch;
    if ((other->crc != b->crc || other->last != b->last) && !watch_is_given_up(w, b)) {
        world_fail("log matching: %s offset %" PRId64 " epoch %" PRId32 " differs on n%" PRId32,
                   w->name, b->base, b->epoch, node->id);
    }
}

/* The first batch of a list that ends at or above an offset. */
size_t batch_list_find(const struct batch_list *list, int64_t offset)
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

void batch_list_add(struct batch_list *list, const struct seen_batch *b)
{
    list->items = mem_grow(list->items, &list->cap, list->n + 1, sizeof *list->items);
    list->items[list->n++] = *b;
}

int64_t batch_list_end(const struct batch_list *list)
{
    return list->n > 0 ? list->items[list->n - 1].last + 1 : 0;
}

/* ---- mirrors ----------------------------------------------------------------------------------*/

/* Each node compacts when it comes to it, and leaves records out of batches. In topics that are no
 * tables every key is there once. */
bool watch_is_thinned(const struct watch *watch, const struct log *log)
{
    if (strcmp(log->topic, SCHEMAS_TOPIC) == 0) {
        return true;
    }
    return strncmp(log->topic, "__", 2) == 0 ? watch->thins_offsets
           : log->topic[0] == TXNS_TOPIC[0]  ? watch->thins_aborted
                                             : watch->thins_tables;
}

/* Reads what the log has in memory from an offset on, and calls `take` for each batch. */
static void read_tail(struct watch *watch, struct log *log, int64_t from,
                      void (*take)(struct watch *watch, void *arg, const struct seen_batch *b,
                                   const struct batch *raw),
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
            .crc = watch_is_thinned(watch, log) ? 0 : b.crc,
            .timestamp = b.max_timestamp,
            .producer = b.producer_id,
            .sequence = b.base_sequence,
        };
        take(watch, arg, &seen, &b);
        rest = bytes_part(rest, b.raw.len, rest.len - b.raw.len);
    }
    buf_release(&all);
}

struct taking {
    const struct node *node;
    struct watched *w;
    struct replica_seen *r;
};

static void take_new(struct watch *watch, void *arg, const struct seen_batch *b,
                     const struct batch *raw)
{
    struct taking *t = arg;
    if (b->base >= batch_list_end(&t->r->mirror)) {
        batch_list_add(&t->r->mirror, b);
        know(watch, t->w, t->node, b, raw);
    }
}

/* After a start: what is found in memory must be what was there; below what was durable at least.
 * The rest is what the file system has kept of it, and may be anything that was ever written. */
static void take_recovered(struct watch *watch, void *arg, const struct seen_batch *b,
                           const struct batch *raw)
{
    struct taking *t = arg;
    struct batch_list *mirror = &t->r->mirror;
    size_t i = batch_list_find(mirror, b->base);
    bool same = i < mirror->n && mirror->items[i].base == b->base &&
                mirror->items[i].epoch == b->epoch && mirror->items[i].crc == b->crc;
    if (same) {
        return;
    }
    if (b->base < t->r->durable_end && i < mirror->n &&
        !(t->r->forgiven && watch_may_lack(t->w, t->r, b->base, b->base + 1))) {
        world_fail("recovery: %s on n%" PRId32 " has something else at offset %" PRId64, t->w->name,
                   t->node->id, b->base);
    }
    mirror->n = i;
    batch_list_add(mirror, b);
    know(watch, t->w, t->node, b, raw);
}

static void narrow_gap(void *arg, const struct stored_batch *found)
{
    struct replica_seen *r = arg;
    if (found->batch.base_offset < r->gap_end) {
        r->gap_start = max_i64(r->gap_start, batch_last_offset(&found->batch) + 1);
    }
}

/* Notes the offsets at the end of a truncated log whose batches compaction has removed. */
static void note_gap(const struct node *node, struct replica_seen *r, const struct log *log)
{
    char *path = log_dir_path(log);
    const struct name dir = { path, drive_find(&node->machine.drive, path) };
    r->gap_start = r->gap_end = log_end(log);
    if (dir.inode != NULL && log_compaction_reach(log) >= log_end(log)) {
        r->gap_start = log_local_start(log);
        each_stored_batch(&dir, narrow_gap, r);
    }
    free(path);
}

static void check_recovered(struct watch *watch, const struct node *node, struct watched *w,
                            struct replica_seen *r, struct log *log)
{
    struct taking taking = { node, w, r };
    bool ends_in_gap = r->durable_end == r->gap_end && log_durable_end(log) >= r->gap_start;
    if (log_durable_end(log) < r->durable_end && log_start_offset(log) <= r->durable_end &&
        !(r->forgiven && watch_may_lack(w, r, log_durable_end(log), r->durable_end)) &&
        !excused_range(EXEMPT_MOVED_BACK, r->was_removed && log_end(log) == 0, w->name, 0,
                       r->durable_end) &&
        !excused(EXEMPT_TRUNCATED_IN_GAP, ends_in_gap)) {
        world_fail("recovery: %s on n%" PRId32 " ends at %" PRId64 ", it was durable up to %" PRId64
                   " (%s)",
                   w->name, node->id, log_durable_end(log), r->durable_end,
                   log_damage(log) ? log_damage(log) : "no damage");
    }
    int64_t from = max_i64(log_local_start(log), tail_start(&log->tail));
    read_tail(watch, log, from, take_recovered, &taking);
    r->mirror.n = min_u64(r->mirror.n, batch_list_find(&r->mirror, log_end(log)));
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
        watch_note_damage(r);
    } else if (r->forgiven && r->alive && !image_has(w->isr, w->n_isr, node->id)) {
        r->forgiven = r->is_damaged = false;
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
        !excused(EXEMPT_LEADER_SKIPS, skips) &&
        !watch_may_lack(w, r, log_end(log), w->committed_end)) {
        world_fail("truncation: %s on n%" PRId32 ", which is in sync, is cut at %" PRId64
                   ", committed is %" PRId64 " (by n%" PRId32 ")",
                   w->name, node->id, log_end(log), w->committed_end, w->committed_by);
    }
}

/* What was deleted does not come back where others may read it. A follower reads from the bucket
 * only once its leader has answered. */
static void check_start(struct watched *w, const struct node *node, struct replica_seen *r,
                        const struct partition *p)
{
    const struct log *log = p->log;
    bool is_unconfirmed = log->first < log->start && p->role == PARTITION_FOLLOWER &&
                          p->following.leader_high_watermark < 0;
    bool is_undone = log->first < log->start && r->start <= r->own_start &&
                     log->first >= min_i64(r->start, r->own_deleted);
    if (log_start_offset(log) < r->start && image_has(w->isr, w->n_isr, node->id) &&
        !excused_range(EXEMPT_START_UNCONFIRMED, is_unconfirmed, w->name, log->first, r->start) &&
        !watch_may_lack(w, r, log->first, r->start) &&
        !excused_range(EXEMPT_START_UNDONE, is_undone, w->name, log->first, r->start)) {
        world_fail("log start: %s on n%" PRId32 ", which is in sync, goes back from %" PRId64
                   " to %" PRId64,
                   w->name, node->id, r->start, log_start_offset(log));
    }
    if (is_undone && log->first < r->start) {
        w->undone_end = max_i64(w->undone_end, r->start);
    }
    if (log_start_is_durable(log) && !is_unconfirmed) {
        r->start = log_start_offset(log);
    }
}

/* A damaged log may have lost its start; a log that is being set aside has no remote tier. */
static bool may_begin_late(const struct watch *watch, const struct watched *w,
                           const struct node *node, const struct partition *p)
{
    return excused_range(EXEMPT_DAMAGED_LOG,
                         p->log->damage != NULL || p->following.discard.op != NULL, w->name, 0,
                         p->log->first) ||
           watch_may_begin_at(watch, w, node, p->log->first);
}

/* Retention deletes what is committed, and older than the topic keeps it by a clock that is
 * right; those of brokers may be a second ahead. */
void watch_check_retention(const struct watch *watch, struct watched *w, const struct node *node,
                           const struct partition *p)
{
    const struct log *log = p->log;
    int64_t start = log_visible_start(log), now_ms = sound_wall_ms() + 1000;
    if (!watch->only_retention || start <= w->deleted) {
        return;
    }
    if (start > w->committed_end) {
        if (may_begin_late(watch, w, node, p)) {
            return;
        }
        world_fail("retention: %s on n%" PRId32 " begins at %" PRId64 ", committed is %" PRId64,
                   w->name, node->id, start, w->committed_end);
    }
    bool is_pruned = text_starts_with(text_of(w->name), "__share_group_state"); /* not by age */
    for (size_t i = batch_list_find(&w->committed, w->deleted);
         !is_pruned && i < w->committed.n && w->committed.items[i].last < start; i++) {
        int64_t age_ms = now_ms - w->committed.items[i].timestamp;
        if (log->config.retention_ms < 0 || age_ms <= log->config.retention_ms) {
            if (may_begin_late(watch, w, node, p)) {
                return;
            }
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
void watch_check_deletion(const struct watch *watch, const struct watched *w,
                          const struct node *node, const struct partition *p)
{
    const struct history_key *key = watch_key(watch, w);
    if (!watch->only_retention && w->prefix != NULL && key != NULL &&
        log_visible_start(p->log) > key->delete_asked && !may_begin_late(watch, w, node, p)) {
        world_fail("T3: %s on n%" PRId32 " begins at %" PRId64 ", deleted is %" PRId64, w->name,
                   node->id, log_visible_start(p->log), key->delete_asked);
    }
}

/* A directory may fail in the same turn in which a truncation begins. */
void watch_follow_failed_log(const struct node *node, const struct watched *w,
                             struct replica_seen *r, const struct partition *p)
{
    r->durable_end = max_i64(r->durable_end, log_durable_end(p->log));
    if (log_end(p->log) < r->end) {
        check_cut(w, node, r, p);
        r->durable_end = min_i64(r->durable_end, log_end(p->log));
        r->end = log_end(p->log);
    }
}

void watch_follow_log(struct watch *watch, const struct node *node, struct watched *w,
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
        note_gap(node, r, log);
        size_t cut = batch_list_find(&r->mirror, log_end(log));
        r->cut_short = cut < r->mirror.n ? max_i64(log_end(log) - r->mirror.items[cut].base, 0) : 0;
        r->mirror.n = cut;
    }
    r->cut_short = log_is_truncating(log) ? r->cut_short : 0;
    if (batch_list_end(&r->mirror) <= log_local_start(log)) {
        r->mirror.n = 0; /* what is left of it was never compared with what was deleted elsewhere */
    }
    r->end = log_end(log);
    r->local_start = log_local_start(log);
    r->durable_end = min_i64(log_durable_end(log), r->end - r->cut_short);
    r->highest_end = max_i64(r->highest_end, r->durable_end);
    r->highest_watermark = max_i64(r->highest_watermark, p->high_watermark);
    if (p->following.discard.op != NULL && p->following.fetcher == NULL &&
        (!image_has(w->isr, w->n_isr, node->id) || watch->observe != NULL ||
         excused_range(EXEMPT_UNCLEAN_ELECTION, r->elected_last > 0, w->name, 0, r->end))) {
        r->durable_end = 0; /* the log is being set aside, which a stop may finish unseen */
    }
    if (batch_list_end(&r->mirror) < log_end(log)) {
        int64_t from = max_i64(batch_list_end(&r->mirror), log_local_start(log));
        read_tail(watch, log, max_i64(from, tail_start(&log->tail)), take_new, &taking);
    }
}
