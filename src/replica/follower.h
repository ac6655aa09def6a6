/* What isr.c and follower.c share. */
#ifndef CHRONIK_REPLICA_FOLLOWER_H
#define CHRONIK_REPLICA_FOLLOWER_H

#include <chronik/replica/replicas.h>

/* Returns replica.lag.time.max.ms in nanoseconds. */
uint64_t isr_lag_limit(const struct replicas *r);

/* Returns the number of members that the ISR needs for acks=all. */
unsigned isr_need(const struct partition *p);

struct follower follower_init(const struct partition *p, int32_t broker);

/* Returns true if an active follower is set aside, and the ISR does not need it. */
bool follower_is_spared(const struct partition *p, const struct follower *f);

bool follower_is_slow(const struct partition *p, const struct image_partition *state,
                      const struct follower *f);

bool follower_lags(const struct partition *p, const struct follower *f, uint64_t limit_ns);

bool follower_has_caught_up(const struct partition *p, const struct follower *f);

/* Call at the start of a leader epoch, for a slow follower outside the ISR. `known` is the
 * follower's state in the preceding epoch, or NULL if this node has not led in that epoch. */
void follower_assume_trailing(struct partition *p, struct follower *f,
                              const struct follower *known);

void follower_end_trailing(struct partition *p, struct follower *f);

void follower_review_trailing(struct partition *p, struct follower *f);

/* Returns true if the follower may join the ISR. A slow follower begins to trail instead. */
bool follower_consider(struct partition *p, struct follower *f);

#endif
