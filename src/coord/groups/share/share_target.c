/* Computing the target assignment of a share group, without holding up the loop.
 *
 *   collect  notes each member's old target and its initialised partitions, in slices
 *   assign   runs the assignor, in a job unless the group is small: over all partitions if all
 *            members subscribe alike, else topic by topic
 *   write    appends the targets that differ, in slices, and last the target epoch
 *
 * The group goes on changing meanwhile; each such change raises its epoch, and the next computation
 * follows this one. After a failed append, or without memory, it is tried again. */
#include "assign_simple.h"
#include "coord/groups/assign/assign_run.h"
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
    struct arena arena;
    int32_t epoch;
    struct share_assignee *members;
    size_t n_members, next;
    struct map subscriptions, pools;
    size_t n_partitions, n_old_seats;
};

static void share_target_free(struct assign_run *run)
{
    struct share_target *target = container_of(run, struct share_target, run);
    for (size_t i = 0; i < target->n_members; i++) {
        free(target->members[i].simple.result.at);
    }
    map_release(&target->subscriptions);
    map_release(&target->pools);
    arena_release(&target->arena);
    free(target);
}

static void share_target_finish(struct share_group *group, enum kafka_error error)
{
    assign_run_end(&group->target->run);
    group->target = NULL;
    if (error != KAFKA_NONE) {
        timer_set_in(&group->assign.timer, ms_to_ns(CONSUMER_RETRY_MS));
    } else {
        share_target_schedule(group);
    }
}

/* ---- collect ----------------------------------------------------------------------------------*/

static bool share_pool_is(const struct map_node *node, const void *id)
{
    return uuid_equal(&container_of(node, struct share_pool, node)->topic_id, id);
}

/* NULL: the topic has no initialised partitions. */
static struct share_pool *share_target_pool(struct share_target *target, struct text name)
{
    struct coord_log *log = target->group->groups->log;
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
        pool = arena_zalloc(&target->arena, sizeof *pool);
        pool->topic_id = topic->id;
        pool->partitions.at = arena_alloc_array(&target->arena, n, sizeof(struct assigned));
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

static void share_target_collect(struct share_target *target, struct share_assignee *to)
{
    const struct share_member *member = share_member_find(target->group, to->id);
    struct loop *loop = target->group->groups->log->loop;
    if (member == NULL) {
        return;
    }
    const struct name_set *names = member->names;
    uint64_t hash = names->node.hash;
    struct map_node *node = map_find(&target->subscriptions, hash, share_subscription_is, &hash);
    struct share_subscription *s =
        node ? container_of(node, struct share_subscription, node) : NULL;
    if (s == NULL) {
        s = arena_zalloc(&target->arena, sizeof *s);
        s->pools = arena_alloc_array(&target->arena, names->n, sizeof(struct share_pool *));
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
    to->simple.before.at =
        arena_dup(&target->arena, member->target.at, member->target.n * sizeof(struct assigned));
    target->n_old_seats += member->target.n;
    loop_spend(loop, member->target.n / 64);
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
        .at = arena_alloc_array(&target->arena, target->n_partitions, sizeof *all.at),
    };
    struct simple_member **members =
        arena_alloc_array(&target->arena, target->n_members, sizeof(struct simple_member *));
    size_t n = 0;
    for (size_t t = 0; t < target->pools.n; t++) {
        for (size_t i = 0; i < pools[t]->partitions.n; i++) {
            all.at[all.n++] = pools[t]->partitions.at[i];
        }
    }
    for (size_t i = 0; i < target->n_members; i++) {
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
        pools[t]->members =
            arena_alloc_array(&target->arena, pools[t]->n_members, sizeof(struct simple_member *));
        pools[t]->n_members = 0;
    }
    for (size_t i = 0; i < target->n_members; i++) {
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
        arena_alloc_array(&target->arena, target->pools.n, sizeof(struct share_pool *));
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
    for (size_t i = 0; i < target->n_members; i++) {
        assignment_sort(&target->members[i].simple.result);
    }
}

/* Admits the memory of the seats first: a pool has fewer than its partitions and members. */
static void share_target_start_assigning(struct share_target *target)
{
    size_t n_seats = target->n_partitions;
    map_each (node, &target->subscriptions) {
        const struct share_subscription *s = container_of(node, struct share_subscription, node);
        n_seats += s->n_members * (target->subscriptions.n > 1 ? s->n_pools : 1);
    }
    size_t bytes = (n_seats - min_u64(n_seats, target->n_old_seats)) * SHARE_SEAT_BYTES;
    enum kafka_error error = assign_run_reserve(&target->run, bytes);
    if (error != KAFKA_NONE) {
        share_target_finish(target->group, error);
        return;
    }
    target->next = 0;
    loop_spend(target->group->groups->log->loop, n_seats < SHARE_JOB_SEATS ? n_seats : 0);
    assign_run_start(&target->run, n_seats >= SHARE_JOB_SEATS);
}

/* ---- write ------------------------------------------------------------------------------------*/

static void share_target_write(struct share_target *target)
{
    struct share_group *group = target->group;
    struct coord_log *log = group->groups->log;
    struct coord_batch batch = { 0 };
    do {
        const struct share_assignee *from = &target->members[target->next++];
        const struct share_member *member = share_member_find(group, from->id);
        const struct assignment *result = &from->simple.result;
        if (member != NULL &&
            (member->target_record == 0 || !assignment_equal(&member->target, result))) {
            share_put_target(&batch, member, result);
            loop_spend(log->loop, 5 + result->n / 4);
        }
    } while (target->next < target->n_members && loop_spend(log->loop, 1));

    /* The last member may have left meanwhile, which has raised the target epoch further. */
    bool is_done = target->next == target->n_members;
    if (is_done && target->epoch > group->target_epoch) {
        share_put_target_epoch(&batch, group->groups, group->base->id, target->epoch);
    }
    enum kafka_error error = groups_append(group->groups, &batch);
    coord_batch_release(&batch);
    if (error == KAFKA_NONE && !is_done) {
        loop_defer(log->loop, LOOP_NEXT, &group->assign_step);
        return;
    }
    if (error == KAFKA_NONE) {
        group->assign.last_ns = loop_now_ns(log->loop);
        log->work->rebalances++;
    }
    share_target_finish(group, error);
    share_group_wake(group);
}

/* ---- steps ------------------------------------------------------------------------------------*/

static void share_target_step(struct loop_task *task)
{
    struct share_group *group = container_of(task, struct share_group, assign_step);
    struct share_target *target = group->target;
    struct loop *loop = group->groups->log->loop;
    if (target->run.is_assigned) {
        share_target_write(target);
        return;
    }
    do {
        share_target_collect(target, &target->members[target->next++]);
    } while (target->next < target->n_members && loop_spend(loop, 1));
    if (target->next < target->n_members) {
        loop_defer(loop, LOOP_NEXT, task);
    } else {
        share_target_start_assigning(target);
    }
}

static void share_target_begin(struct timer *timer)
{
    struct share_group *group = container_of(timer, struct share_group, assign.timer);
    if (group->target != NULL || group->members.n == 0 || group->epoch <= group->target_epoch) {
        return;
    }
    struct share_target *target = group->target = mem_zalloc(sizeof *target);
    target->run = (struct assign_run){ .group = group->base,
                                       .assign = share_target_assign,
                                       .free = share_target_free,
                                       .write = &group->assign_step };
    target->group = group;
    target->epoch = group->epoch;
    map_init(&target->subscriptions);
    map_init(&target->pools);
    target->members = arena_zalloc_array(&target->arena, group->members.n, sizeof *target->members);
    map_each (node, &group->members) {
        target->members[target->n_members++].id =
            arena_text(&target->arena, container_of(node, struct share_member, node)->id);
    }
    loop_defer(timer->loop, LOOP_NEXT, &group->assign_step);
}

void share_target_init(struct share_group *group)
{
    timer_init(&group->assign.timer, group->groups->log->loop, share_target_begin);
    loop_task_init(&group->assign_step, share_target_step);
}

void share_target_schedule(struct share_group *group)
{
    if (group->members.n > 0 && group->epoch > group->target_epoch) {
        assign_timer_touch(&group->assign, share_group_settings(group)->assignment_interval_ms);
    }
}

void share_target_release(struct share_group *group)
{
    timer_cancel(&group->assign.timer);
    loop_task_cancel(&group->assign_step);
    if (group->target != NULL) {
        assign_run_end(&group->target->run);
    }
}
