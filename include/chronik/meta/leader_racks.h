/* Leader racks: the order in which the replicas of a partition are preferred as its leader.
 *
 * The setting lists racks, the best first; racks that are joined by '+' are equally good. Replicas
 * are ordered by the rank of their rack, and then by their position in the assignment. The first
 * replica in this order is the preferred leader. The order depends on the metadata alone, but not
 * on the ISR or on which brokers serve. It never makes a replica eligible. */
#ifndef CHRONIK_META_LEADER_RACKS_H
#define CHRONIK_META_LEADER_RACKS_H

#include <chronik/meta/image.h>

#define LEADER_RACKS_CONFIG "chronik.leader.racks"

enum {
    LEADER_RACKS_MAX = 8,
    LEADER_RACKS_LEN_MAX = 1000,
    LEADER_RANK_UNLISTED = LEADER_RACKS_MAX,
};

/* Returns true if the value is within the limits, and has no empty name. */
bool leader_racks_are_valid(struct text racks);

/* Return the rank of a rack, which may be null, and of a broker. The best rank is 0. */
unsigned leader_racks_rank(struct text racks, struct text rack);
unsigned leader_racks_broker_rank(const struct image *image, struct text racks, int32_t broker);

/* Returns the value that applies to a topic; with NULL, the cluster's default. No value applies
 * while kept or stray logs are copied into the topic, because the first replica has those logs. */
struct text leader_racks_of(const struct image *image, const struct image_topic *topic);

/* Returns true if a change of the setting can change the result of leader_racks_of(). */
bool leader_racks_depend_on(struct text setting);

/* Copies `n` replicas to `to`, in order of preference. The last `n_removing` replicas stay last,
 * because a reassignment takes leadership away from them. */
void leader_racks_sort(const struct image *image, struct text racks, const int32_t *replicas,
                       unsigned n, unsigned n_removing, int32_t to[IMAGE_REPLICAS_MAX]);

#endif
