/* The input and the result of a share group's assignor (coord/groups/assign/assign_run.h).
 *
 * A run notes each member's old target and its initialised partitions. The assignor goes over all
 * partitions if all members subscribe alike, else topic by topic. */
#include "assign_simple.h"
#include "share_group.h"

enum {
    SHARE_JOB_SEATS = 1000, /* from which a job pays */
    SHARE_SEAT_BYTES = 96,  /* in this computation, a target and an assignment */
};

struct share_pool {
    struct map_node node;
    struct uuid topic_id;
    struct assignment partitions;
    struct simple_member **members;
    size_t n_members;
};

/* The topics of all members with one set of names. */
struct share_subscription {
    struct map_node node; /* with the hash of the set */
    struct share_pool **pools;
    size_t n_pools, n_members;
};

struct share_assignee {
    struct text id;
    struct share_subscription *subscription; /* NULL: the member has left */
    struct simple_member simple;
};

struct share_target {
    struct assign_run run;
    struct share_group *group;
    struct share_assignee *members;
    size_t n_collected; /* members */
    struct map subscriptions, pools;
    size_t n_partitions, n_old_seats;
};

static void share_target_init(struct assign_run *run)
{
    struct share_target *target = container_of(run, struct share_target, run);
    size_t n = 0;
    target->group = run->group->base->share;
    map_init(&target->subscriptions);
    map_init(&target->pools);
    target->members = arena_zalloc_array(&run->arena, run->n_members, sizeof *target->members);
    map_each (node, &run->group->members) {
        target->members[n++].id =
            arena_text(&run->arena, container_of(node, struct epoch_member, node)->id);
    }
}

static void share_target_release(struct assign_run *run)
{
    struct share_target *target = container_of(run, struct share_target, run);
    for (size_t i = 0; i < target->run.n_members; i++) {
        free(target->members[i].simple.result.at);
    }
    map_release(&target->subscriptions);
    map_release(&target->pools);
}

/* ---- collect ----------------------------------------------------------------------------------*/

static bool share_pool_is(const struct map_node *node, const void *id)
{
    return uuid_equal(&container_of(node, struct share_pool, node)->topic_id, id);
}

/* NULL: the topic has no initialised partitions. */
static struct share_pool *share_target_pool(struct share_target *target, struct text name)
{
    struct coord_log *log = target->group->core.groups->log;
    const struct image_topic *now = image_topic(coord_image(log), name);
    const struct share_topic *topic =
        now != NULL ? share_topics_find(&target->group->topics, &now->id) : NULL;
    if (topic == NULL) {
        return NULL;
    }
    struct map_node *node = map_find(&target->pools, topic->node.hash, share_pool_is, &topic->id);
    struct share_pool *pool = node != NULL ? container_of(node, struct share_pool, node) : NULL;
    if (pool == NULL) {
        size_t n = (size_t)min_i64(topic->n_partitions, now->n_partitions);
        pool = arena_zalloc(&target->run.arena, sizeof *pool);
        pool->topic_id = topic->id;
        pool->partitions.at = arena_alloc_array(&target->run.arena, n, sizeof(struct assigned));
        for (size_t i = 0; i < n; i++) {
            if (topic->status[i] == SHARE_INITIALIZED) {
                pool->partitions.at[pool->partitions.n++] =
                    (struct assigned){ topic->id, (int32_t)i, 0 };
            }
        }
        map_insert(&target->pools, &pool->node, topic->node.hash);
        target->n_partitions += pool->partitions.n;
        loop_spend(log->loop, n / 64);
    }
    return pool->partitions.n > 0 ? pool : NULL;
}

/* The seeded 64-bit hash stands for the set, which may be freed between two slices. */
static bool share_subscription_is(const struct map_node *node, const void *hash)
{
    return node->hash == *(const uint64_t *)hash;
}

static void share_target_add_member(struct share_target *target, struct share_assignee *to)
{
    const struct share_member *member = share_member_find(target->group, to->id);
    struct loop *loop = target->group->core.groups->log->loop;
    if (member == NULL) {
        return;
    }
    const struct name_set *names = member->names;
    uint64_t hash = names->node.hash;
    struct map_node *node = map_find(&target->subscriptions, hash, share_subscription_is, &hash);
    struct share_subscription *s =
        node ? container_of(node, struct share_subscription, node) : NULL;
    if (s == NULL) {
        s = arena_zalloc(&target->run.arena, sizeof *s);
        s->pools = arena_alloc_array(&target->run.arena, names->n, sizeof(struct share_pool *));
        for (size_t i = 0; i < names->n; i++) {
            s->pools[s->n_pools] = share_target_pool(target, names->names[i]);
            s->n_pools += s->pools[s->n_pools] != NULL;
        }
        map_insert(&target->subscriptions, &s->node, hash);
        loop_spend(loop, names->n);
    }
    s->n_members++;
    to->subscription = s;
    to->simple.before.n = member->target.n;
    to->simple.before.at = arena_dup(&target->run.arena, member->target.at,
                                     member->target.n * sizeof(struct assigned));
    target->n_old_seats += member->target.n;
    loop_spend(loop, member->target.n / 64);
}

/* Admits the memory of the seats last: a pool has fewer than its partitions and members. */
static enum kafka_error share_target_collect(struct assign_run *run)
{
    struct share_target *target = container_of(run, struct share_target, run);
    if (run->epoch == run->group->target_epoch) {
        run->is_collected = true;
        return KAFKA_NONE;
    }
    do {
        share_target_add_member(target, &target->members[target->n_collected++]);
        run->is_collected = target->n_collected == run->n_members;
    } while (!run->is_collected && loop_spend(run->group->groups->log->loop, 1));
    if (!run->is_collected) {
        return KAFKA_NONE;
    }
    size_t n_seats = target->n_partitions;
    map_each (node, &target->subscriptions) {
        const struct share_subscription *s = container_of(node, struct share_subscription, node);
        n_seats += s->n_members * (target->subscriptions.n > 1 ? s->n_pools : 1);
    }
    run->work = n_seats;
    n_seats -= min_u64(n_seats, target->n_old_seats);
    return assign_run_reserve(run, n_seats * SHARE_SEAT_BYTES);
}

/* ---- assign: touches nothing but the target itself --------------------------------------------*/

static int share_pool_order(const void *a, const void *b)
{
    return memcmp(&(*(struct share_pool *const *)a)->topic_id,
                  &(*(struct share_pool *const *)b)->topic_id, sizeof(struct uuid));
}

static void share_target_assign_together(struct share_target *target, struct share_pool **pools)
{
    struct assignment all = {
        .at = arena_alloc_array(&target->run.arena, target->n_partitions, sizeof *all.at),
    };
    struct simple_member **members = arena_alloc_array(&target->run.arena, target->run.n_members,
                                                       sizeof(struct simple_member *));
    size_t n = 0;
    for (size_t t = 0; t < target->pools.n; t++) {
        for (size_t i = 0; i < pools[t]->partitions.n; i++) {
            all.at[all.n++] = pools[t]->partitions.at[i];
        }
    }
    for (size_t i = 0; i < target->run.n_members; i++) {
        members[n] = &target->members[i].simple;
        n += target->members[i].subscription != NULL;
    }
    assign_simple(&all, members, n);
}

static void share_target_assign_by_topic(struct share_target *target, struct share_pool **pools)
{
    map_each (node, &target->subscriptions) {
        const struct share_subscription *s = container_of(node, struct share_subscription, node);
        for (size_t t = 0; t < s->n_pools; t++) {
            s->pools[t]->n_members += s->n_members;
        }
    }
    for (size_t t = 0; t < target->pools.n; t++) {
        pools[t]->members = arena_alloc_array(&target->run.arena, pools[t]->n_members,
                                              sizeof(struct simple_member *));
        pools[t]->n_members = 0;
    }
    for (size_t i = 0; i < target->run.n_members; i++) {
        const struct share_subscription *s = target->members[i].subscription;
        for (size_t t = 0; s != NULL && t < s->n_pools; t++) {
            s->pools[t]->members[s->pools[t]->n_members++] = &target->members[i].simple;
        }
    }
    for (size_t t = 0; t < target->pools.n; t++) {
        assign_simple(&pools[t]->partitions, pools[t]->members, pools[t]->n_members);
    }
}

static void share_target_assign(struct assign_run *run)
{
    struct share_target *target = container_of(run, struct share_target, run);
    struct share_pool **pools =
        arena_alloc_array(&target->run.arena, target->pools.n, sizeof(struct share_pool *));
    size_t n = 0;
    map_each (node, &target->pools) {
        pools[n++] = container_of(node, struct share_pool, node);
    }
    qsort(pools, n, sizeof(struct share_pool *), share_pool_order);
    if (target->subscriptions.n == 1) {
        share_target_assign_together(target, pools);
    } else {
        share_target_assign_by_topic(target, pools);
    }
    for (size_t i = 0; i < target->run.n_members; i++) {
        assignment_sort(&target->members[i].simple.result);
    }
}

/* ---- write ------------------------------------------------------------------------------------*/

static void share_target_put_member(struct assign_run *run, size_t i, struct coord_batch *batch)
{
    const struct share_target *target = container_of(run, struct share_target, run);
    const struct share_member *member = share_member_find(target->group, target->members[i].id);
    const struct assignment *result = &target->members[i].simple.result;
    if (member != NULL &&
        (member->core.target_record == 0 || !assignment_equal(&member->target, result))) {
        share_put_target(batch, member, result);
        loop_spend(run->group->groups->log->loop, 5 + result->n / 4);
    }
}

const struct assign_ops SHARE_ASSIGN = {
    .run_size = sizeof(struct share_target),
    .job_work = SHARE_JOB_SEATS,
    .init = share_target_init,
    .release = share_target_release,
    .collect = share_target_collect,
    .compute = share_target_assign,
    .put_target = share_target_put_member,
};
