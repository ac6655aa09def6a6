/* The watch over the metadata group. */
#include "watch_internal.h"

#include <inttypes.h>

#include "meta/node/internal.h"

/* Of terms in it; made when it is new. */
static struct raft_history *find_history(struct watch *watch, uint64_t term)
{
    uint32_t number = lineage_of(term);
    for (size_t i = 0; i < watch->n_histories; i++) {
        if (watch->histories[i].number == number) {
            return &watch->histories[i];
        }
    }
    watch->histories = mem_grow(watch->histories, &watch->cap_histories, watch->n_histories + 1,
                                sizeof *watch->histories);
    struct raft_history *history = &watch->histories[watch->n_histories++];
    *history = (struct raft_history){ .number = number };
    return history;
}

static void room_for_index(struct raft_history *history, uint64_t index)
{
    size_t n = (size_t)index + 1;
    if (n <= history->n_indexes) {
        return;
    }
    history->term_of_index =
        mem_grow(history->term_of_index, &history->cap_terms_of, n, sizeof *history->term_of_index);
    history->hash_of_index =
        mem_grow(history->hash_of_index, &history->cap_hashes, n, sizeof *history->hash_of_index);
    for (size_t i = history->n_indexes; i < n; i++) {
        history->term_of_index[i] = history->hash_of_index[i] = 0;
    }
    history->n_indexes = n;
}

static void check_leader(struct raft_history *history, const struct node *node, uint64_t term)
{
    size_t at = (uint32_t)term, had = history->n_terms;
    if (at >= had) {
        history->leader_of_term = mem_grow(history->leader_of_term, &history->cap_terms, at + 1,
                                           sizeof *history->leader_of_term);
        memset(history->leader_of_term + had, 0, (at + 1 - had) * sizeof *history->leader_of_term);
        history->n_terms = at + 1;
    }
    int32_t *leader = &history->leader_of_term[at];
    if (*leader != 0 && *leader != node->id) {
        world_fail("election safety: term %" PRIu64 " has n%" PRId32 " and n%" PRId32, term,
                   *leader, node->id);
    }
    *leader = node->id;
}

static void check_committed(struct raft_history *history, const struct node *node,
                            const struct raft_node *raft, struct raft_seen *seen)
{
    uint64_t committed = min_u64(raft_node_committed(raft), raft_node_applied(raft));
    for (uint64_t i = seen->committed + 1; i <= committed; i++) {
        uint64_t term = raft_node_term_of(raft, i);
        room_for_index(history, i);
        if (term != 0 && history->term_of_index[i] != 0 && history->term_of_index[i] != term) {
            world_fail("state machine safety: index %" PRIu64 " has terms %" PRIu64 " and %" PRIu64
                       ", the latter on n%" PRId32,
                       i, history->term_of_index[i], term, node->id);
        }
        history->term_of_index[i] = term != 0 ? term : history->term_of_index[i];
    }
    seen->committed = max_u64(seen->committed, committed);
}

/* An observer that has not used its image yet may replace it with another voter's state. That state
 * may be older or, after a recovery of the voters, belong to the other history. */
static void check_image(struct raft_history *history, const struct node *node,
                        const struct meta *meta, struct raft_seen *seen)
{
    const struct image *image = meta->image;
    uint64_t index = image_index(image);
    bool is_unused = !seen->is_used; /* the new image can end the startup in the same turn */
    seen->is_used = meta->caught_up || meta->votes || node->broker->replicas.started;
    if (index == seen->applied) {
        return;
    }
    if (index < seen->applied && !excused_for(EXEMPT_METADATA_CATCHES_UP, is_unused,
                                              "indexes %" PRIu64 " to %" PRIu64 " on n%d",
                                              index + 1, seen->applied, node->id)) {
        world_fail("metadata: n%" PRId32 " goes back from index %" PRIu64 " to %" PRIu64, node->id,
                   seen->applied, index);
    }
    seen->applied = index;
    if (history == NULL) {
        return;
    }
    room_for_index(history, index);
    uint64_t hash = image_hash(image);
    if (history->hash_of_index[index] != 0 && history->hash_of_index[index] != hash &&
        !excused_for(EXEMPT_METADATA_CATCHES_UP, !seen->is_certain,
                     "the image at index %" PRIu64 " on n%d", index, node->id)) {
        world_fail("metadata: n%" PRId32 " has another image at index %" PRIu64, node->id, index);
    }
    if (seen->is_certain) {
        history->hash_of_index[index] = hash;
    }
    note_number(hash);
}

void watch_raft_turn(struct watch *watch, struct node *node)
{
    const struct meta *meta = node->broker->meta;
    struct raft_seen *seen = &watch->raft[node->id - 1];
    if (meta == NULL) { /* a node that comes back with another disk begins anew */
        *seen = (struct raft_seen){ 0 };
        return;
    }
    if (!meta_runs(meta)) {
        return;
    }
    /* A replica that waits for its vote may be of a history that was given up. */
    uint64_t term = meta->votes ? raft_node_term(meta->replica.node) : meta->role.term;
    struct raft_history *history = term != 0 ? find_history(watch, term) : NULL;
    seen->history = lineage_of(term);
    if (seen->history > watch->newest) {
        watch->newest = seen->history;
        watch_forget_states(watch);
    }
    if (meta->role.leads) {
        check_leader(history, node, meta->role.term);
    }
    if (meta->votes) {
        check_committed(history, node, meta->replica.node, seen);
    }
    /* Until it has caught up, an observer may hear the controller of one history and get the state
     * of another. */
    seen->is_certain = meta->votes || meta->caught_up || watch->n_histories < 2;
    check_image(history, node, meta, seen);
}
