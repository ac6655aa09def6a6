/* The assignor of share groups: a pure function, for the loop or a job. */
#ifndef CHRONIK_SRC_COORD_GROUPS_SHARE_ASSIGN_SIMPLE_H
#define CHRONIK_SRC_COORD_GROUPS_SHARE_ASSIGN_SIMPLE_H

#include "coord/groups/assign/assignment.h"

struct simple_member {
    struct assignment before;
    struct assignment result; /* grows with each pool, unsorted; the caller frees it */

    /* private; zero at first */
    size_t cap;
    size_t next;  /* in `before`: the first partition that is not of an earlier pool */
    size_t first; /* in `result`: the first partition of this pool */
};

/* Shares a pool of P partitions among M members. Each partition goes to at least one member and at
 * most ceil(M/P); each member gets at least one, and at most one more than any other. Within that,
 * members keep what they had. A member's pools come in ascending order. */
void assign_simple(const struct assignment *pool, struct simple_member *const *members, size_t n);

#endif
