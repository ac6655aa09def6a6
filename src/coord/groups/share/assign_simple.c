/* Each partition has ceil(M/P) seats, and each member a quota of them; `n_extra` members get one
 * more. Members first keep their old seats. The free ones are then given out in rounds, to the
 * partitions with the fewest members first, so that none stays without a member. */
#include "assign_simple.h"

struct simple_pool {
    const struct assignment *partitions;
    uint32_t *loads; /* members of each partition */
    size_t seats, quota, n_extra;
};

static size_t simple_count(const struct simple_member *member)
{
    return member->result.n - member->first;
}

static void simple_seat(struct simple_pool *pool, struct simple_member *member, size_t partition)
{
    struct assignment *result = &member->result;
    pool->n_extra -= simple_count(member) == pool->quota;
    pool->loads[partition]++;
    result->at = mem_grow(result->at, &member->cap, result->n + 1, sizeof *result->at);
    result->at[result->n++] = pool->partitions->at[partition];
}

/* Lets the member keep old partitions until it has `limit`. */
static void simple_keep(struct simple_pool *pool, struct simple_member *member, size_t limit)
{
    const struct assignment *all = pool->partitions;
    const struct uuid *last = &all->at[all->n - 1].topic_id;
    for (; member->next < member->before.n && simple_count(member) < limit; member->next++) {
        const struct assigned *old = &member->before.at[member->next];
        if (memcmp(&old->topic_id, last, sizeof *last) > 0) {
            break;
        }
        const struct assigned *found = assignment_find(all, &old->topic_id, old->partition);
        if (found != NULL && pool->loads[found - all->at] < pool->seats) {
            simple_seat(pool, member, (size_t)(found - all->at));
        }
    }
}

/* Only a partition with several seats can be offered to a member that has it. The quota is 1 then,
 * so it is the member's last one. */
static bool simple_may_take(const struct simple_pool *pool, const struct simple_member *member,
                            size_t limit, size_t partition)
{
    size_t n = simple_count(member);
    if (n == 0 || n >= limit) {
        return n < limit;
    }
    const struct assignment last = { &member->result.at[member->result.n - 1], 1 };
    return !assignment_has(&last, &pool->partitions->at[partition]);
}

void assign_simple(const struct assignment *partitions, struct simple_member *const *members,
                   size_t n)
{
    if (partitions->n == 0 || n == 0) {
        return;
    }
    size_t seats = (n + partitions->n - 1) / partitions->n;
    struct simple_pool pool = {
        .partitions = partitions,
        .loads = mem_zalloc_array(partitions->n, sizeof *pool.loads),
        .seats = seats,
        .quota = seats * partitions->n / n,
        .n_extra = seats * partitions->n % n,
    };
    for (size_t i = 0; i < n; i++) {
        members[i]->first = members[i]->result.n;
        simple_keep(&pool, members[i], pool.quota);
    }
    for (size_t i = 0; i < n && pool.n_extra > 0; i++) {
        simple_keep(&pool, members[i], pool.quota + 1);
    }
    /* `at` passes over the members twice: for their quotas, then for the extra seats. */
    size_t at = 0;
    for (uint32_t load = 0; load < seats; load++) {
        for (size_t p = 0; p < partitions->n; p++) {
            while (pool.loads[p] == load && at < 2 * n) {
                if (simple_may_take(&pool, members[at % n], pool.quota + at / n, p)) {
                    simple_seat(&pool, members[at % n], p);
                } else {
                    at++;
                }
            }
        }
    }
    free(pool.loads);
}
