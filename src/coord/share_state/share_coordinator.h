/* The share coordinator: the states of share partitions in one partition of __share_group_state.
 *
 * Each state is a snapshot record and the updates behind it, in Apache Kafka's format. The topic is
 * not compacted, since all updates of a state have one key. Instead the coordinator renews old
 * snapshots, and deletes the log below the oldest one. */
#ifndef CHRONIK_SRC_COORD_SHARE_STATE_SHARE_COORDINATOR_H
#define CHRONIK_SRC_COORD_SHARE_STATE_SHARE_COORDINATOR_H

#include <chronik/coord/log.h>
#include <chronik/coord/share_state.h>

struct share_coordinator;

/* The row of coord_machines; `state` is a struct share_coordinator. */
void *share_coordinator_new(struct coord_log *log);
void share_coordinator_free(void *state);
void share_coordinator_apply(void *state, const struct coord_record *record);
void share_coordinator_loaded(void *state);
void share_coordinator_topic_deleted(void *state, const struct image_topic *topic);
uint64_t share_coordinator_hash(const void *state);

struct coord_log *share_coordinator_log(struct share_coordinator *coordinator);

/* Returns the state, or NULL. It may be uncommitted, and is valid until the next append. */
const struct share_state *share_coordinator_find(const struct share_coordinator *coordinator,
                                                 const struct share_key *key);

/* Decides the operation and appends its record; the caller then waits with coord_wait(). Errors are
 * those of struct share_state_call and of coord_append(). */
enum kafka_error share_coordinator_decide(struct share_coordinator *coordinator, enum share_op op,
                                          const struct share_key *key,
                                          const struct share_state *state);

/* ---- batches.c --------------------------------------------------------------------------------*/

/* Merges `changes`, in any order, into `old`, which is sorted and disjoint. So is the result, which
 * lives in the arena: it has nothing below `start`, and equal neighbours are one batch. */
struct state_batch *state_batches_merge(const struct share_state *old,
                                        const struct share_state *changes, int64_t start,
                                        struct arena *arena, size_t *ret_n);

/* Returns the number of leading batches of `old` that such a merge would leave as they are. */
size_t state_batches_unchanged(const struct share_state *old, const struct share_state *changes,
                               int64_t start);

/* Joins the undelivered batches at the end whose delivery delay is over, so that a backlog takes
 * one batch. Returns the new number of batches. */
size_t state_batches_join_due(struct state_batch *batches, size_t n, int64_t clock_ms);

/* Converts between struct state_batch and the batches of a schema, which have the same layout. */
#define STATE_BATCHES_COPY(arena, batches, n)                                                      \
    arena_dup(arena, batches, (size_t)(n) * sizeof(struct state_batch))
#define STATE_BATCH_LAYOUT(type)                                                                   \
    _Static_assert(sizeof(type) == sizeof(struct state_batch) &&                                   \
                       offsetof(type, last) == offsetof(struct state_batch, last) &&               \
                       offsetof(type, state) == offsetof(struct state_batch, state) &&             \
                       offsetof(type, count) == offsetof(struct state_batch, count) &&             \
                       offsetof(type, singled_out) == offsetof(struct state_batch, singled_out) && \
                       offsetof(type, due_ms) == offsetof(struct state_batch, due_ms),             \
                   "the layout of struct state_batch")

/* ---- persister.c ------------------------------------------------------------------------------*/

void share_persister_init(struct share_persister *persister, struct coord *coord);

/* Fails the calls that are under way. */
void share_persister_stop(struct share_persister *persister);

/* Answers a call of another node's persister, or of this one's. */
void share_persister_answer(struct coord *coord, struct coord_asked *asked);
void share_persister_answer_notice(struct coord *coord, struct coord_asked *asked);

#endif
