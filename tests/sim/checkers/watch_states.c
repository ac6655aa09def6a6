/* The watch over what is made out of logs: what a log knows of producers, and what a coordinator
 * knows of groups, follows from what is in the log, and from nothing else. So replicas that end
 * with the same batch must know the same, however each of them came there: by appends, by a cut,
 * from a snapshot, or by replaying. */
#include "watch_internal.h"

#include <chronik/storage/producers.h>
#include <errno.h>
#include <inttypes.h>

#include "coord/shard.h"
#include "storage/internal.h"
#include "watch_groups.h"

/* The last batch of a log, where it begins, and the state there. */
struct known_state {
    struct map_node node;
    struct seen_batch last;
    int64_t start;
    uint64_t hash;
    int32_t seen_on;
    enum exemption exemption; /* why it may differ from others */
    int64_t excused_end;      /* in the batches below this offset */
};

static bool is_same_log(const struct map_node *node, const void *arg)
{
    const struct known_state *known = container_of(node, struct known_state, node), *wanted = arg;
    const struct seen_batch *a = &known->last, *b = &wanted->last;
    return a->base == b->base && a->last == b->last && a->epoch == b->epoch && a->crc == b->crc &&
           known->start == wanted->start;
}

/* The last batch, if the log is whole and the mirror has it; else NULL. */
static const struct seen_batch *last_batch(const struct replica_seen *r, const struct log *log)
{
    const struct batch_list *mirror = &r->mirror;
    bool known = log->truncation == NULL && log->damage == NULL && mirror->n > 0 &&
                 mirror->items[mirror->n - 1].last + 1 == log->end;
    return known ? &mirror->items[mirror->n - 1] : NULL;
}

static void know_state(struct map *states, const struct watched *w, const struct known_state *now,
                       const char *of)
{
    uint64_t key = hash_u64((uint64_t)now->last.last, (uint64_t)now->start);
    struct map_node *found = map_find(states, key, is_same_log, now);
    if (found == NULL) {
        struct known_state *known = mem_dup(now, sizeof *now);
        map_insert(states, &known->node, key);
        return;
    }
    struct known_state *known = container_of(found, struct known_state, node);
    if (known->hash != now->hash &&
        !excused_range(now->exemption, true, w->name, now->start, now->excused_end) &&
        !excused_range(known->exemption, true, w->name, known->start, known->excused_end)) {
        world_fail("%s: %s on n%" PRId32 " does not know what n%" PRId32
                   " knew at the same end, %" PRId64,
                   of, w->name, now->seen_on, known->seen_on, now->last.last + 1);
    }
    if (known->exemption != EXEMPT_NONE) {
        known->hash = now->hash;
        known->seen_on = now->seen_on;
        known->exemption = now->exemption;
        known->excused_end = now->excused_end;
    }
}

/* ---- producers --------------------------------------------------------------------------------*/

/* storage/producers.c: NNN.window */
enum { HEADER = 14, ENTRY = 17, BATCH = 24, COUNT_AT = 16, LAST_OFFSET_AT = 8, WINDOW = 5 };

/* Of all batches that are in the log, in any order. Of what was deleted, a replica knows something
 * or not: it may have begun above. */
static uint64_t hash_of(const struct producers *producers, int64_t log_start)
{
    struct buf window = { 0 };
    uint64_t hash = 0;
    producers_encode_window(producers, &window);
    for (size_t at = HEADER; at < window.len;) {
        const uint8_t *entry = window.data + at, *batch = entry + ENTRY;
        for (unsigned i = 0; i < entry[COUNT_AT]; i++, batch += BATCH) {
            if ((int64_t)load_be64(batch + LAST_OFFSET_AT) >= log_start) {
                hash += hash_bytes(load_be64(entry), batch, BATCH);
            }
        }
        at = (size_t)(batch - window.data);
    }
    buf_release(&window);
    return hash;
}

/* Returns the offset after the last batch that may have displaced another from its window. */
static int64_t full_windows_end(const struct producers *producers)
{
    struct buf window = { 0 };
    int64_t end = 0;
    producers_encode_window(producers, &window);
    for (size_t at = HEADER; at < window.len; at += ENTRY + BATCH * window.data[at + COUNT_AT]) {
        const uint8_t *entry = window.data + at, *batch = entry + ENTRY;
        for (unsigned i = 0; i < entry[COUNT_AT] && entry[COUNT_AT] == WINDOW;
             i++, batch += BATCH) {
            end = max_i64(end, (int64_t)load_be64(batch + LAST_OFFSET_AT) + 1);
        }
    }
    buf_release(&window);
    return end;
}

/* Returns the offset from which replicas know the same batches. The producers at a local start, as
 * of a seed, lack batches that later ones had displaced from their windows. That shows until a
 * replica has these later ones; for ever, if they are lost. */
static int64_t comparable_from(struct watched *w, struct replica_seen *r, const struct log *log)
{
    r->was_full |= store_writable(log->store) == -ENOSPC;
    if (log->end < r->displacing_end && log->first < log->start) {
        w->seed.is_inexact = true; /* the truncated batches have displaced others in memory */
    }
    if (r->was_full && log->end != r->known_end) {
        r->displacing_end = log->producers != NULL ? full_windows_end(log->producers) : 0;
    }
    if (w->seed.n_leaders != w->n_leaders || log->end < r->known_end) {
        w->seed.is_inexact |= w->committed_end < w->seed.leader_end;
    }
    if (w->prefix != NULL && (r->known_start < log->start || r->known_store != log->store)) {
        w->seed.offset = max_i64(w->seed.offset, log->start);
        for (size_t i = 0; i < NODES_MAX; i++) {
            w->seed.leader_end = max_i64(w->seed.leader_end, w->replicas[i].end);
        }
    }
    w->seed.n_leaders = w->n_leaders;
    r->known_store = log->store;
    r->known_start = log->start;
    r->known_end = log->end;
    bool is_exact = !w->seed.is_inexact && log->end >= w->seed.leader_end;
    return is_exact ? log->first : max_i64(log->first, w->seed.offset);
}

/* Replicas must know the same batches above what was seeded, compacted, or written days ago. */
void watch_producers(struct watched *w, const struct node *node, struct replica_seen *r,
                     const struct log *log, bool is_thinned)
{
    const struct seen_batch *last = last_batch(r, log);
    int64_t seeded_end = comparable_from(w, r, log);
    for (size_t i = 0; i < NODES_MAX && w->rested_ms != world->rested_ms; i++) {
        w->rested_end = max_i64(w->rested_end, w->replicas[i].end);
    }
    w->rested_ms = world->rested_ms;
    if (is_thinned) {
        w->compacted_end = max_i64(w->compacted_end, log_compaction_reach(log));
    }
    int64_t from =
        max_i64(max_i64(seeded_end, w->undone_end), max_i64(w->rested_end, w->compacted_end));
    if (last == NULL || (r->producers_end == log->end && r->producers_cuts == log->n_truncations)) {
        return;
    }
    r->producers_end = log->end;
    r->producers_cuts = log->n_truncations;
    struct known_state now = {
        .last = *last,
        .start = from,
        .hash = log->producers != NULL ? hash_of(log->producers, from) : 0,
        .seen_on = node->id,
        .exemption = r->rotten ? EXEMPT_ROTTEN_SNAPSHOT : EXEMPT_NONE,
        .excused_end = r->rotten ? log->end : from,
    };
    know_state(&w->producers, w, &now, "producers");
    if (from > log->first && now.exemption == EXEMPT_NONE) {
        now.start = log->first;
        now.hash = log->producers != NULL ? hash_of(log->producers, log->first) : 0;
        now.exemption = from == w->compacted_end ? EXEMPT_PRODUCERS_COMPACTED
                        : from == w->rested_end  ? EXEMPT_PRODUCERS_EXPIRE
                        : from == w->undone_end  ? EXEMPT_PRODUCERS_DELETED
                                                 : EXEMPT_PRODUCERS_SEEDED;
        know_state(&w->producers, w, &now, "producers");
    }
}

/* ---- coordinators -----------------------------------------------------------------------------*/

/* A coordinator that has loaded its state from the log must know what its predecessor knew, which
 * wrote it. */
void watch_coordinator(struct watched *w, const struct node *node, struct replica_seen *r,
                       const struct partition *p)
{
    const struct seen_batch *last = p->topic->kind == TOPIC_KIND_INTERNAL || p->topic->has_machine
                                        ? last_batch(r, p->log)
                                        : NULL;
    if (last == NULL) {
        return;
    }
    const struct coord_shard *shard = coord_shard_of(&node->broker->coord, p);
    if (shard == NULL || shard->state != SHARD_ACTIVE || shard->leader_epoch != p->leader_epoch ||
        (r->coordinator_end == p->log->end && r->coordinator_epoch == p->leader_epoch)) {
        return;
    }
    r->coordinator_end = p->log->end;
    r->coordinator_epoch = p->leader_epoch;
    const struct known_state now = {
        .last = *last,
        .hash = shard->topic->machine->hash(shard->machine),
        .seen_on = node->id,
    };
    know_state(&w->coordinators, w, &now, "coordinator");
    if (shard->topic->machine->hash == groups_hash) {
        watch_groups(shard->machine);
    }
}
