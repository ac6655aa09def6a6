/* What must hold after every turn of every broker, whatever happens:
 *
 *   Raft        one leader per term; an index that is committed has one term; at one index, all
 *               images have one hash; what is applied never goes back in one life
 *   replicas    one leader per partition and epoch; an offset and an epoch have one content
 *               wherever they are found; the high watermark of a leader never goes back, and is
 *               not above the durable end of any member of its in-sync set, dead ones included;
 *               a new leader has everything that is committed, unchanged; one that joins an
 *               in-sync set has it, too; where the log of such a one begins never goes back, and
 *               a leader begins where an earlier one said that records are deleted, or above;
 *               replicas that end with one batch know the same of producers, and, where they
 *               coordinate, of groups
 *   storage     what a broker said was durable is there after its next start, unchanged
 *
 * The watch looks into brokers with the product's own headers; it changes nothing. */
#ifndef CHRONIK_TESTS_SIM_CHECKERS_WATCH_H
#define CHRONIK_TESTS_SIM_CHECKERS_WATCH_H

#include "history.h"
#include "../world/node.h"

struct watch;

struct watch *watch_new(struct node *nodes, unsigned n_nodes, struct history *history);

/* Returns true if the key's newest range lists a segment that was written before that time, and
 * has a batch with an offset in [from, end). A segment may span a hole of its leader's log. */
bool watch_bucket_has(const struct watch *watch, unsigned key, int64_t from, int64_t end,
                      uint64_t before_ns);

/* After a turn of that node. */
void watch_turn(struct watch *watch, struct node *node);

/* Its process has ended; what is durable must be found again, or known to be damaged. */
void watch_ended(struct watch *watch, const struct node *node);

/* What it had on these mounts, a bit for each, is gone. */
void watch_forgive(struct watch *watch, const struct node *node, unsigned mounts);

/* A bit has flipped in that directory of a partition. */
void watch_rot(struct watch *watch, const struct node *node, const char *dir);

/* Returns how often logs of the node, numbered from 0 on, were truncated or emptied. */
uint64_t watch_cuts(const struct watch *watch, unsigned node);

/* Returns true if the node, numbered from 0 on, was fenced at some moment of that period. */
bool watch_was_fenced(const struct watch *watch, unsigned node, uint64_t from_ns, uint64_t to_ns);

/* Returns true if each partition has a leader, and all its replicas in sync. */
bool watch_all_in_sync(const struct watch *watch);

/* Is some other node in sync in each partition that this one has, and is it in no in-sync set? */
bool watch_can_do_without(const struct watch *watch, const struct node *node);

/* Returns true if the node serves, and its replicas of the history's topics are in the ISR and have
 * no flipped bit. */
bool watch_has_recovered(const struct watch *watch, const struct node *node);

/* Returns true if no other replica of some partition is in sync or eligible, or no node serves. */
bool watch_is_last_copy(const struct watch *watch, const struct node *node);

/* The id of a topic, as far as any running node knows; zero: there is none. */
struct uuid watch_topic_id(const struct watch *watch, const char *name);

/* The same, as one node knows it, numbered from 0 on. */
struct uuid watch_topic_id_on(const struct watch *watch, unsigned node, const char *name);

/* Who votes on the metadata, numbered from 0 on, as the controller knows it. Returns how many; 0:
 * there is none, or that is about to change. */
unsigned watch_voters(const struct watch *watch, bool ret_votes[NODES_MAX]);

/* Does some node besides these have everything that was committed, in each partition? */
bool watch_outlives(const struct watch *watch, const bool lost[NODES_MAX]);

/* Has the partition two replicas, both in sync? The leader, and the other one. */
bool watch_two_in_sync(const struct watch *watch, const char *topic, int32_t partition,
                       int32_t *ret_leader, int32_t *ret_other);

/* Is that node alone in sync, with more than any other one has? */
bool watch_is_only_copy(const struct watch *watch, const char *topic, int32_t partition,
                        int32_t node);

/* The node has lost its disk, and an operator gives up what no other node has. The rest has to
 * stay. */
void watch_accept_loss(struct watch *watch, const struct node *node);

/* Does each partition have a leader, as far as any running node knows? */
bool watch_has_leaders(const struct watch *watch);

/* The end of what has been committed in this partition; 0: nothing. */
int64_t watch_committed_end(const struct watch *watch, const char *topic, int32_t partition);

/* A repair is about to take out the offsets that the key has as given up. */
void watch_give_up(struct watch *watch, const struct history_key *key);

/* Nothing goes wrong any more. Does every partition have a leader, are all its replicas in sync, is
 * everything committed, and have all nodes applied the same metadata? Says on the trace what is
 * missing, if told to. */
bool watch_is_whole(struct watch *watch, bool explain);

/* The number of offsets in the largest committed batch. */
int64_t watch_largest_batch(const struct watch *watch);

/* Has each node compacted what it had to? */
bool watch_is_compacted(const struct watch *watch, bool explain);

/* So it is: all replicas of a partition must have what is committed. */
void watch_finish(struct watch *watch);

/* Fails if a node keeps committed records in a stray log without a reason. */
void watch_strays(const struct watch *watch);

/* Nothing but retention deletes; the watch makes sure that it may. */
void watch_retention(struct watch *watch);

/* Where compaction takes records out of batches, so that replicas differ: in topics that are tables
 * (history.h), what was aborted of transactions (txns.h), committed offsets. */
void watch_compaction(struct watch *watch, bool tables, bool aborted, bool offsets);

/* Shows the replicas of _schemas to the model after each turn. */
struct schema_model;
void watch_schemas(struct watch *watch, struct schema_model *model);
#define TXNS_TOPIC       "x"
#define TXNS_CHURN_TOPIC "xx"

/* All metadata is lost: what there was is adopted again. */
void watch_forget_metadata(struct watch *watch);

/* From now on nodes may begin another cluster: only those of this one are watched. */
void watch_one_cluster(struct watch *watch);

/* The topics of the history may have unclean elections. */
void watch_allow_loss(struct watch *watch);

/* Returns true if an unclean election began this leader's epoch, or has deposed the leader. */
bool watch_is_unclean_leader(struct watch *watch, const struct partition *p);

/* Topics may be mirrored. `observe` gets each replica after each turn of its node. */
void watch_mirrors(struct watch *watch, void (*observe)(void *arg, const struct partition *p),
                   void *arg);

/* Returns what the object store calls, with the watch as its argument (watch_remote.c). */
const struct bucket_events *watch_bucket(struct watch *watch, uint64_t delete_delay_ns);

/* Is everything of tiered topics in the bucket, and nothing else? */
bool watch_bucket_is_settled(const struct watch *watch, bool explain);

/* Clients on that machine are denied topics now and then: no node gives them any that it denies. */
void watch_guest(struct watch *watch, struct machine *machine);

#endif
