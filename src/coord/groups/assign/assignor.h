/* Assignors: which member of a group reads which partition.
 *
 * Pure functions without I/O, for the loop or a job. Partitions of all topics are numbered through:
 * those of a topic begin at its `first`. The result depends on ids alone, never on the order in
 * which members came. */
#ifndef CHRONIK_SRC_COORD_GROUPS_ASSIGN_ASSIGNOR_H
#define CHRONIK_SRC_COORD_GROUPS_ASSIGN_ASSIGNOR_H

#include <chronik/base/arena.h>

enum { NO_MEMBER = UINT32_MAX };

/* Racks are numbered from 1, and a set of racks is a bit mask. */
enum { NO_RACK = 0, ASSIGN_RACKS_MAX = 64 };

static inline uint64_t assign_rack_bit(unsigned rack)
{
    return rack != NO_RACK ? UINT64_C(1) << (rack - 1) : 0;
}

struct assign_topic {
    uint32_t first; /* number of its partition 0 */
    uint32_t n_partitions;
};

struct assign_member {
    struct text id, instance_id; /* instance id null: a dynamic member */
    const uint32_t *topics;      /* that it subscribes to, in ascending order */
    size_t n_topics;
    unsigned rack;
};

struct assign {
    const struct assign_topic *topics; /* each has a subscriber */
    size_t n_topics;
    const struct assign_member *members; /* sorted by id */
    size_t n_members;
    uint32_t *owners; /* of each partition, a member's index or NO_MEMBER; in: as before */
    size_t n_partitions;
    const uint64_t *racks; /* of each partition's replicas; NULL: racks make no difference */
    unsigned n_racks;
    struct arena *arena; /* for scratch */
};

struct assignor {
    const char *name; /* as group.consumer.assignors and clients have it */
    void (*assign)(struct assign *assign);
};

/* The first one is the default. */
enum { N_ASSIGNORS = 2 };
extern const struct assignor ASSIGNORS[N_ASSIGNORS];

/* Each topic in contiguous ranges, for members in the order of their names: members with the same
 * subscription get the same partitions of topics that have as many. Not sticky. With racks, the
 * numbers of partitions and the co-partitioning remain, but assign_by_racks() picks the owners. */
void assign_range(struct assign *assign);

/* As even as subscriptions allow, then as local as possible, then moving as little as possible. */
void assign_uniform(struct assign *assign);

/* ---- shared by the assignors ------------------------------------------------------------------*/

bool assign_all_subscribe_alike(const struct assign *assign);
bool assign_subscribes_to(const struct assign_member *member, uint32_t topic);

enum { ASSIGN_RACKS_BUDGET = 300000000 }; /* steps of min_cost_solve(), a few seconds */

/* Replaces the balanced assignment in `owners` by an assignment that is at least as balanced, has
 * the most partitions in their owner's rack, and then keeps the most `previous` owners, which must
 * be subscribers. Each partition stands for `width` partitions, and has as many entries in `racks`.
 * Nothing changes if the problem exceeds the limits of min_cost_solve(). */
void assign_by_racks(struct assign *assign, const uint32_t *previous, uint32_t width,
                     int64_t *budget);

#endif
