/* A set of 64-bit hashes with a fixed size, which drops old members to admit new members.
 *
 * It suits facts that are useful to know and harmless to lose. A member takes eight bytes, and
 * every operation reads one cache line. The memory is allocated with the first member. */
#ifndef CHRONIK_BASE_FINGERPRINTS_H
#define CHRONIK_BASE_FINGERPRINTS_H

#include <chronik/base/mem.h>

struct fingerprints {
    uint64_t *slots; /* NULL until the first member is added */
    size_t n_buckets;
};

void fingerprints_init(struct fingerprints *set, size_t bytes);
void fingerprints_release(struct fingerprints *set);

/* Adding a member may drop an older member. Removing a hash that is no member does nothing. */
void fingerprints_add(struct fingerprints *set, uint64_t hash);
void fingerprints_remove(struct fingerprints *set, uint64_t hash);
bool fingerprints_contain(const struct fingerprints *set, uint64_t hash);

#endif
