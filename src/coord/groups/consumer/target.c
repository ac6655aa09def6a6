/* Computing the target assignment, without holding up the loop.
 *
 *   begin    notes the members and their subscriptions, as of one group epoch
 *   look up  finds the subscribed topics and their present owners, in slices; if neither the epoch
 *            nor the topics have changed, that is all
 *   assign   runs the assignor, in a job unless the group is small
 *   write    appends the targets that differ, in slices, and last the target epoch
 *
 * The group goes on changing meanwhile; each such change raises its epoch, and the next computation
 * follows this one. After a failed append, or without memory, it is tried again. */
#include "consumer.h"
#include "coord/groups/assign/assign_run.h"

enum {
    TARGET_JOB_WORK = 2000,      /* partitions and subscriptions from which a job pays */
    TARGET_PARTITION_BYTES = 96, /* in this computation, a target, an assignment and a holding */
};

/* The topics of all members that have the same names and the same pattern. */
struct target_subscription {
    struct map_node node;
    struct name_set *sets[2]; /* by name, by pattern; references until they are looked up */
    uint32_t *topics;         /* indexes of target->topics */
    size_t n_topics;
};

struct target_topic {
    struct map_node node;
    struct uuid id;
    uint32_t index; /* in the order of discovery */
    uint32_t n_partitions;
    uint32_t *owners;                       /* indexes of target->members */
    const struct target_subscription *last; /* that has listed it */
};

struct target_member {
    struct text id, instance_id;
    const struct target_subscription *subscription;
    struct assignment result;
};

struct target {
    struct assign_run run;
    struct consumer_group *group;
    struct arena arena;
    int32_t epoch;
    bool is_due; /* the group epoch was ahead at the start */
    const struct assignor *assignor;

    struct target_member *members;
    size_t n_members;
    struct map subscriptions, topics;
    size_t n_partitions;
    uint64_t hash; /* of the topics */

    struct map_node *subscription; /* being looked up */
    size_t next;                   /* its next name; or the next member to write */
};

/* ---- life -------------------------------------------------------------------------------------*/

static void target_free(struct assign_run *run)
{
    struct target *target = container_of(run, struct target, run);
    map_release(&target->subscriptions);
    map_release(&target->topics);
    arena_release(&target->arena);
    free(target);
}

static void target_end(struct consumer_group *group)
{
    struct target *target = group->target;
    for (; target->subscription != NULL;
         target->subscription = map_next(&target->subscriptions, target->subscription)) {
        struct target_subscription *s =
            container_of(target->subscription, struct target_subscription, node);
        name_set_unref(s->sets[0]);
        name_set_unref(s->sets[1]);
    }
    group->target = NULL;
    assign_run_end(&target->run);
}

static void target_finish(struct consumer_group *group, enum kafka_error error)
{
    target_end(group);
    if (error != KAFKA_NONE) {
        timer_set_in(&group->assign.timer, ms_to_ns(CONSUMER_RETRY_MS));
    } else if (group->assign_again) {
        consumer_target_schedule(group);
    }
    group->assign_again = false;
}

/* ---- begin ------------------------------------------------------------------------------------*/

static bool target_subscription_is(const struct map_node *node, const void *key)
{
    struct name_set *const *sets = key;
    const struct target_subscription *s = container_of(node, struct target_subscription, node);
    return s->sets[0] == sets[0] && s->sets[1] == sets[1];
}

static const struct target_subscription *target_subscribe(struct target *target,
                                                          const struct consumer_member *member)
{
    struct name_set *sets[2] = { member->names, member->regex ? member->regex->topics : NULL };
    uint64_t hash = hash_u64(sets[0]->node.hash, sets[1] != NULL ? sets[1]->node.hash : 0);
    struct map_node *node = map_find(&target->subscriptions, hash, target_subscription_is, sets);
    if (node != NULL) {
        return container_of(node, struct target_subscription, node);
    }
    struct target_subscription *s = arena_zalloc(&target->arena, sizeof *s);
    s->sets[0] = name_set_ref(sets[0]);
    s->sets[1] = name_set_ref(sets[1]);
    map_insert(&target->subscriptions, &s->node, hash);
    return s;
}

static void target_assign(struct assign_run *run);

static void target_begin(struct consumer_group *group)
{
    struct target *target = group->target = mem_zalloc(sizeof *target);
    struct arena *arena = &target->arena;
    target->run = (struct assign_run){ .group = group->base,
                                       .assign = target_assign,
                                       .free = target_free,
                                       .write = &group->assign_step };
    target->group = group;
    target->epoch = group->epoch;
    target->is_due = group->epoch > group->target_epoch;
    target->assignor = consumer_assignor(group->groups, group->n_votes);
    map_init(&target->subscriptions);
    map_init(&target->topics);
    target->members = arena_alloc_array(arena, group->members.n, sizeof *target->members);
    map_each (node, &group->members) {
        struct consumer_member *member = container_of(node, struct consumer_member, node);
        struct text instance_id = member->metadata.instance_id;
        member->index = (uint32_t)target->n_members;
        target->members[target->n_members++] = (struct target_member){
            .id = arena_text(arena, member->id),
            .instance_id = instance_id.data != NULL ? arena_text(arena, instance_id) : TEXT_NULL,
            .subscription = target_subscribe(target, member),
        };
    }
    target->subscription = map_first(&target->subscriptions);
    loop_spend(group->groups->log->loop, 10 + target->n_members / 3);
}

/* ---- look up ----------------------------------------------------------------------------------*/

static bool target_topic_is(const struct map_node *node, const void *id)
{
    return uuid_equal(&container_of(node, struct target_topic, node)->id, id);
}

/* Partitions that are in the group's target already have their memory. */
static enum kafka_error target_add_topic(struct target *target, const struct image_topic *from,
                                         uint64_t hash, struct target_topic **ret_topic)
{
    const struct topic_holding *holding = consumer_holding(target->group, &from->id);
    size_t n = (size_t)from->n_partitions, n_held = holding != NULL ? min_u64(holding->n, n) : 0;
    enum kafka_error error =
        assign_run_reserve(&target->run, (n - n_held) * TARGET_PARTITION_BYTES);
    if (error != KAFKA_NONE) {
        return error;
    }
    struct target_topic *topic = arena_zalloc(&target->arena, sizeof *topic);
    topic->id = from->id;
    topic->index = (uint32_t)target->topics.n;
    topic->n_partitions = (uint32_t)n;
    topic->owners = arena_alloc_array(&target->arena, n, sizeof *topic->owners);
    for (size_t i = 0; i < n; i++) {
        const struct consumer_member *owner = i < n_held ? holding->partitions[i].target : NULL;
        topic->owners[i] = owner != NULL ? owner->index : NO_MEMBER;
    }
    map_insert(&target->topics, &topic->node, hash);
    target->n_partitions += n;
    target->hash += hash_bytes(n, from->id.bytes, sizeof from->id.bytes);
    loop_spend(target->group->groups->log->loop, n / 64);
    *ret_topic = topic;
    return KAFKA_NONE;
}

static enum kafka_error target_look_up_name(struct target *target, struct target_subscription *s,
                                            struct text name)
{
    const struct groups *groups = target->group->groups;
    const struct image_topic *found = image_topic(coord_image(groups->log), name);
    if (found == NULL) {
        return KAFKA_NONE;
    }
    uint64_t hash = hash_bytes(groups->seed, found->id.bytes, sizeof found->id.bytes);
    struct map_node *node = map_find(&target->topics, hash, target_topic_is, &found->id);
    struct target_topic *topic = node ? container_of(node, struct target_topic, node) : NULL;
    enum kafka_error error =
        topic == NULL ? target_add_topic(target, found, hash, &topic) : KAFKA_NONE;
    if (error == KAFKA_NONE && topic->last != s) {
        topic->last = s;
        s->topics[s->n_topics++] = topic->index;
    }
    return error;
}

/* Goes on as far as the turn's budget allows; `target->subscription` is NULL when all is done. */
static enum kafka_error target_look_up(struct target *target)
{
    enum kafka_error error = KAFKA_NONE;
    do {
        struct target_subscription *s =
            container_of(target->subscription, struct target_subscription, node);
        size_t n_named = s->sets[0]->n, n = n_named + (s->sets[1] != NULL ? s->sets[1]->n : 0);
        if (s->topics == NULL) {
            /* The first subscription is smaller than its sets; many of them may not be. */
            bool is_first = target->subscription == map_first(&target->subscriptions);
            error = assign_run_reserve(&target->run, is_first ? 0 : n * sizeof *s->topics);
            s->topics = error == KAFKA_NONE
                            ? arena_alloc_array(&target->arena, n + 1, sizeof *s->topics)
                            : NULL;
        } else if (target->next < n) {
            size_t i = target->next++;
            error = target_look_up_name(
                target, s, i < n_named ? s->sets[0]->names[i] : s->sets[1]->names[i - n_named]);
        } else {
            name_set_unref(s->sets[0]);
            name_set_unref(s->sets[1]);
            target->subscription = map_next(&target->subscriptions, target->subscription);
            target->next = 0;
        }
    } while (error == KAFKA_NONE && target->subscription != NULL &&
             loop_spend(target->group->groups->log->loop, 1));
    return error;
}

/* ---- assign: touches nothing but the target itself --------------------------------------------*/

static int target_topic_order(const void *a, const void *b)
{
    return memcmp((*(struct target_topic *const *)a)->id.bytes,
                  (*(struct target_topic *const *)b)->id.bytes, sizeof(struct uuid));
}

static int target_member_order(const void *a, const void *b)
{
    return text_compare((*(struct target_member *const *)a)->id,
                        (*(struct target_member *const *)b)->id);
}

static int target_index_order(const void *a, const void *b)
{
    uint32_t x = *(const uint32_t *)a, y = *(const uint32_t *)b;
    return (x > y) - (x < y);
}

/* Returns the topics in the order of their ids, and renumbers them in the subscriptions. */
static struct target_topic **target_sort_topics(struct target *target)
{
    size_t n = 0;
    struct target_topic **topics =
        arena_alloc_array(&target->arena, target->topics.n, sizeof(struct target_topic *));
    uint32_t *ranks = arena_alloc_array(&target->arena, target->topics.n, sizeof *ranks);
    map_each (node, &target->topics) {
        topics[n++] = container_of(node, struct target_topic, node);
    }
    qsort(topics, n, sizeof(struct target_topic *), target_topic_order);
    for (size_t i = 0; i < n; i++) {
        ranks[topics[i]->index] = (uint32_t)i;
    }
    map_each (node, &target->subscriptions) {
        struct target_subscription *s = container_of(node, struct target_subscription, node);
        for (size_t i = 0; i < s->n_topics; i++) {
            s->topics[i] = ranks[s->topics[i]];
        }
        qsort(s->topics, s->n_topics, sizeof *s->topics, target_index_order);
    }
    return topics;
}

/* Turns the owner of each partition into the partitions of each member, which come out sorted. */
static void target_collect(const struct assign *assign, struct target_topic *const *topics,
                           struct target_member *const *members)
{
    for (size_t p = 0; p < assign->n_partitions; p++) {
        members[assign->owners[p]]->result.n++;
    }
    for (size_t i = 0; i < assign->n_members; i++) {
        struct assignment *result = &members[i]->result;
        result->at = arena_alloc_array(assign->arena, result->n, sizeof *result->at);
        result->n = 0;
    }
    for (size_t t = 0; t < assign->n_topics; t++) {
        for (uint32_t p = 0; p < topics[t]->n_partitions; p++) {
            struct assignment *result =
                &members[assign->owners[assign->topics[t].first + p]]->result;
            result->at[result->n++] = (struct assigned){ topics[t]->id, (int32_t)p, 0 };
        }
    }
}

static void target_assign(struct assign_run *run)
{
    struct target *target = container_of(run, struct target, run);
    struct arena *arena = &target->arena;
    size_t n = target->n_members;
    if (target->topics.n == 0) {
        return;
    }
    struct target_topic **topics = target_sort_topics(target);
    struct target_member **members = arena_alloc_array(arena, n, sizeof(struct target_member *));
    uint32_t *ranks = arena_alloc_array(arena, n, sizeof *ranks);
    struct assign_member *in_members = arena_alloc_array(arena, n, sizeof *in_members);
    struct assign_topic *in_topics = arena_alloc_array(arena, target->topics.n, sizeof *in_topics);
    struct assign assign = {
        .topics = in_topics,
        .n_topics = target->topics.n,
        .members = in_members,
        .n_members = n,
        .owners = arena_alloc_array(arena, target->n_partitions, sizeof *assign.owners),
        .arena = arena,
    };
    for (size_t i = 0; i < n; i++) {
        members[i] = &target->members[i];
    }
    qsort(members, n, sizeof(struct target_member *), target_member_order);
    for (size_t i = 0; i < n; i++) {
        const struct target_subscription *s = members[i]->subscription;
        ranks[members[i] - target->members] = (uint32_t)i;
        in_members[i] = (struct assign_member){ members[i]->id, members[i]->instance_id, s->topics,
                                                s->n_topics };
    }
    for (size_t t = 0; t < assign.n_topics; t++) {
        in_topics[t] =
            (struct assign_topic){ (uint32_t)assign.n_partitions, topics[t]->n_partitions };
        for (uint32_t p = 0; p < topics[t]->n_partitions; p++) {
            uint32_t owner = topics[t]->owners[p];
            assign.owners[assign.n_partitions++] = owner != NO_MEMBER ? ranks[owner] : NO_MEMBER;
        }
    }
    target->assignor->assign(&assign);
    target_collect(&assign, topics, members);
}

/* Changed topics raise the group epoch, unless it is ahead of the target anyway. */
static void target_start_assigning(struct target *target)
{
    struct consumer_group *group = target->group;
    struct loop *loop = group->groups->log->loop;
    size_t work = target->n_partitions;
    if ((int64_t)target->hash != group->metadata_hash) {
        struct coord_batch batch = { 0 };
        target->epoch += !target->is_due;
        consumer_put_epoch(&batch, group->base->id, group->epoch + !target->is_due,
                           (int64_t)target->hash);
        enum kafka_error error = groups_append(group->groups, &batch);
        coord_batch_release(&batch);
        if (error != KAFKA_NONE) {
            target_finish(group, error);
            return;
        }
    } else if (!target->is_due) {
        target_finish(group, KAFKA_NONE);
        return;
    }
    for (size_t i = 0; i < target->n_members; i++) {
        work += 1 + target->members[i].subscription->n_topics;
    }
    loop_spend(loop, work < TARGET_JOB_WORK ? work : 0);
    assign_run_start(&target->run, work >= TARGET_JOB_WORK);
}

/* ---- write ------------------------------------------------------------------------------------*/

/* A static member may have come back under another id. */
static void target_put_member(struct target *target, const struct target_member *from,
                              struct coord_batch *batch)
{
    const struct consumer_group *group = target->group;
    const struct consumer_member *member = consumer_member(group, from->id);
    if (member == NULL) {
        member = consumer_instance(group, from->instance_id);
        member = member != NULL && member->index == NO_MEMBER ? member : NULL;
    }
    if (member != NULL &&
        (member->target_record == 0 || !assignment_equal(&member->target, &from->result))) {
        consumer_put_target(batch, group->base->id, member->id, &from->result);
        loop_spend(group->groups->log->loop, 5 + (member->target.n + from->result.n) / 4);
    }
}

static void target_write(struct target *target)
{
    struct consumer_group *group = target->group;
    struct coord_log *log = group->groups->log;
    struct coord_batch batch = { 0 };
    do {
        target_put_member(target, &target->members[target->next++], &batch);
    } while (target->next < target->n_members && loop_spend(log->loop, 1));

    bool is_done = target->next == target->n_members;
    if (is_done) {
        consumer_put_target_epoch(&batch, group->base->id, target->epoch, loop_wall_ms(log->loop));
    }
    enum kafka_error error = groups_append(group->groups, &batch);
    coord_batch_release(&batch);
    if (error == KAFKA_NONE && !is_done) {
        group->target_is_partial = true;
        loop_defer(log->loop, LOOP_NEXT, &group->assign_step);
        return;
    }
    if (error == KAFKA_NONE) {
        group->target_is_partial = false;
        group->assign.last_ns = loop_now_ns(log->loop);
        log->work->rebalances++;
    }
    target_finish(group, error);
    map_each (node, &group->members) {
        parking_wake(&container_of(node, struct consumer_member, node)->parking);
    }
}

/* ---- steps ------------------------------------------------------------------------------------*/

static void target_step(struct loop_task *task)
{
    struct consumer_group *group = container_of(task, struct consumer_group, assign_step);
    if (group->target == NULL) {
        if (group->members.n == 0) {
            return;
        }
        target_begin(group);
    }
    if (group->target->run.is_assigned) {
        target_write(group->target);
        return;
    }
    enum kafka_error error = target_look_up(group->target);
    if (error != KAFKA_NONE) {
        target_finish(group, error);
    } else if (group->target->subscription != NULL) {
        loop_defer(group->groups->log->loop, LOOP_NEXT, task);
    } else {
        target_start_assigning(group->target);
    }
}

static void target_timer_fired(struct timer *timer)
{
    struct consumer_group *group = container_of(timer, struct consumer_group, assign.timer);
    if (group->target != NULL) {
        group->assign_again = true;
    } else {
        loop_defer(timer->loop, LOOP_NEXT, &group->assign_step);
    }
}

void consumer_target_init(struct consumer_group *group)
{
    timer_init(&group->assign.timer, group->groups->log->loop, target_timer_fired);
    loop_task_init(&group->assign_step, target_step);
}

void consumer_target_schedule(struct consumer_group *group)
{
    if (group->members.n > 0) {
        assign_timer_touch(&group->assign, consumer_settings(group)->assignment_interval_ms);
    }
}

void consumer_target_cancel(struct consumer_group *group)
{
    timer_cancel(&group->assign.timer);
    loop_task_cancel(&group->assign_step);
    if (group->target != NULL) {
        target_end(group);
    }
    group->assign.last_ns = 0;
    group->assign_again = group->target_is_partial = false;
}
