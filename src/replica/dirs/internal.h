/* Between a partition and the code for several log directories (chronik/replica/log_dirs.h). */
#ifndef CHRONIK_SRC_REPLICA_DIRS_INTERNAL_H
#define CHRONIK_SRC_REPLICA_DIRS_INTERNAL_H

#include <chronik/meta/meta.h>
#include <chronik/replica/replicas.h>

static inline struct config_layers log_dirs_config(const struct replicas *r)
{
    return config_layers_of(meta_image(r->meta), r->node_id, r->file);
}

static inline struct log *replica_log_in(const struct partition *p, const struct store *store)
{
    return store_find(store, &p->topic->id, p->index);
}

/* ---- log_dirs.c -------------------------------------------------------------------------------*/

/* Returns the store that has a new replica's log, or is to get it; NULL: it has to wait for an
 * offline directory. */
struct store *replica_choose_store(const struct partition *p);

/* Returns the store to which the metadata assigns the replica; NULL: none, or it is not open. */
struct store *replica_assigned_store(const struct partition *p,
                                     const struct image_partition *state);

/* Call when the partition's metadata has been applied to its log: requests an assignment if one is
 * needed, else discards duplicates. */
void replica_check_assignment(struct partition *p, const struct image_partition *state);

/* Queues the replica for an assignment, ahead of others if it is `urgent`. */
void replica_request_assignment(struct partition *p, bool urgent);

/* Returns true if the store is offline, or hangs. */
bool log_dirs_is_offline(const struct replicas *r, const struct store *store);

/* Returns true if the store hangs, or if the controller may still act on a report that it does. */
bool log_dirs_may_count_as_offline(const struct replicas *r, const struct store *store);

/* Returns the store for a new or moving replica; NULL: all are offline or cordoned. */
struct store *log_dirs_choose(struct replicas *r);

/* ---- log_move.c -------------------------------------------------------------------------------*/

/* Returns the store that a move is asking the metadata to name, or NULL. */
struct store *log_move_destination(const struct partition *p);

/* Call first when the partition's metadata changes: it may decide the move. */
void log_move_follow(struct partition *p, const struct image_partition *state);

/* Call when the replica's log has been truncated. */
void log_move_truncated(struct partition *p);

/* Gives up the move, if there is one. Returns false if the metadata may already name its target. */
bool log_move_cancel(struct partition *p);

/* Ends the move of a replica that is freed. A copy that may count stays. */
void log_move_release(struct partition *p);

/* Cancels all moves that can be. */
void log_moves_stop(struct replicas *r);

/* ---- balance.c --------------------------------------------------------------------------------*/

void log_dirs_init_balance(struct replicas *r);
void log_dirs_start_balance(struct replicas *r);

/* Plans moves off drained directories, or else off the fullest disk, unless moves are under way. */
void log_dirs_balance(struct replicas *r);

/* Delays the next plans after a move: after any, since the old files stay for a while; after one
 * that `failed`, since it would fail again. */
void log_dirs_moved(struct replicas *r, bool failed);

/* ---- twins.c ----------------------------------------------------------------------------------*/

void log_dirs_init_twins(struct replicas *r);

/* Call after each attempt to open the replica's log in its store. */
void replica_note_twin(struct partition *p);

#endif
