/* The input and the result of a consumer group's assignor (coord/groups/assign/assign_run.h).
 *
 * A run notes the members and their subscriptions, then looks up the subscribed topics and their
 * present owners, and the racks of their replicas if members have racks. If neither the epoch, the
 * topics nor those racks have changed, that is all. */
#include "consumer.h"
#include "group_racks.h"

enum {
    TARGET_JOB_WORK = 2000,      /* partitions and subscriptions from which a job pays */
    TARGET_RACKS_WORK = 8,       /* the factor by which racks increase the work */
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
    uint64_t *racks;                        /* of each partition; NULL if the group has no racks */
    const struct target_subscription *last; /* that has listed it */
};

struct target_member {
    struct text id, instance_id;
    const struct target_subscription *subscription;
    unsigned rack;
    struct assignment result;
};

struct target {
    struct assign_run run;
    struct consumer_group *group;
    const struct assignor *assignor;

    struct target_member *members;
    struct map subscriptions, topics;
    size_t n_partitions;
    uint64_t hash; /* of the topics, and of the racks that their partitions lack */
    struct group_racks racks;
    bool racks_matter; /* a partition has no replica in one of `racks` */

    struct map_node *subscription; /* being looked up */
    size_t next;                   /* its next name */
    struct map_node *located;      /* the last topic whose racks are complete */
    uint32_t n_located;            /* partitions of the topic after `located` */
};

/* ---- life -------------------------------------------------------------------------------------*/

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
    struct target_subscription *s = arena_zalloc(&target->run.arena, sizeof *s);
    s->sets[0] = name_set_ref(sets[0]);
    s->sets[1] = name_set_ref(sets[1]);
    map_insert(&target->subscriptions, &s->node, hash);
    return s;
}

static void target_init(struct assign_run *run)
{
    struct target *target = container_of(run, struct target, run);
    struct consumer_group *group = target->group = run->group->base->consumer;
    struct arena *arena = &run->arena;
    uint32_t n = 0;
    target->assignor = consumer_assignor(group->core.groups, group->n_votes);
    map_init(&target->subscriptions);
    map_init(&target->topics);
    group_racks_init(&target->racks, group, arena);
    target->members = arena_alloc_array(arena, group->core.members.n, sizeof *target->members);
    map_each (node, &group->core.members) {
        struct consumer_member *member = container_of(node, struct consumer_member, core.node);
        struct text instance_id = member->metadata.instance_id;
        member->index = n;
        target->members[n++] = (struct target_member){
            .id = arena_text(arena, member->core.id),
            .instance_id = instance_id.data != NULL ? arena_text(arena, instance_id) : TEXT_NULL,
            .subscription = target_subscribe(target, member),
            .rack = group_racks_number(&target->racks, member->metadata.rack_id),
        };
    }
    target->subscription = map_first(&target->subscriptions);
    loop_spend(group->core.groups->log->loop, 10 + n / 3);
}

static void target_release(struct assign_run *run)
{
    struct target *target = container_of(run, struct target, run);
    for (struct map_node *node = target->subscription; node != NULL;
         node = map_next(&target->subscriptions, node)) {
        struct target_subscription *s = container_of(node, struct target_subscription, node);
        name_set_unref(s->sets[0]);
        name_set_unref(s->sets[1]);
    }
    map_release(&target->subscriptions);
    map_release(&target->topics);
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
    struct target_topic *topic = arena_zalloc(&target->run.arena, sizeof *topic);
    topic->id = from->id;
    topic->index = (uint32_t)target->topics.n;
    topic->n_partitions = (uint32_t)n;
    topic->owners = arena_alloc_array(&target->run.arena, n, sizeof *topic->owners);
    for (size_t i = 0; i < n; i++) {
        const struct consumer_member *owner = i < n_held ? holding->partitions[i].target : NULL;
        topic->owners[i] = owner != NULL ? owner->index : NO_MEMBER;
    }
    map_insert(&target->topics, &topic->node, hash);
    target->n_partitions += n;
    target->hash += hash_bytes(n, from->id.bytes, sizeof from->id.bytes);
    loop_spend(target->group->core.groups->log->loop, n / 64);
    *ret_topic = topic;
    return KAFKA_NONE;
}

static enum kafka_error target_look_up_name(struct target *target, struct target_subscription *s,
                                            struct text name)
{
    const struct groups *groups = target->group->core.groups;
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
                            ? arena_alloc_array(&target->run.arena, n + 1, sizeof *s->topics)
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
             loop_spend(target->group->core.groups->log->loop, 1));
    return error;
}

/* Goes on as far as the turn's budget allows, and returns true when all partitions have racks. */
static bool target_look_up_racks(struct target *target)
{
    enum { SLICE = 256 };
    struct coord_log *log = target->group->core.groups->log;
    for (bool has_budget = true; has_budget;) {
        struct map_node *node = target->located != NULL ? map_next(&target->topics, target->located)
                                                        : map_first(&target->topics);
        if (node == NULL) {
            return true;
        }
        struct target_topic *topic = container_of(node, struct target_topic, node);
        const struct image_topic *now = image_topic_by_id(coord_image(log), &topic->id);
        uint32_t first = target->n_located;
        uint32_t end = (uint32_t)min_u64(first + SLICE, topic->n_partitions);
        if (first == 0) {
            topic->racks =
                arena_alloc_array(&target->run.arena, topic->n_partitions, sizeof *topic->racks);
        }
        for (uint32_t p = first; p < end; p++) {
            bool exists = now != NULL && p < (uint32_t)now->n_partitions;
            topic->racks[p] = exists ? group_racks_of(&target->racks, &now->partitions[p]) : 0;
            uint64_t lacking = target->racks.all & ~topic->racks[p];
            if (lacking != 0) {
                target->racks_matter = true;
                target->hash += hash_u64(hash_bytes(p, &topic->id, sizeof topic->id), lacking);
            }
        }
        target->n_located = end;
        if (end == topic->n_partitions) {
            target->located = node;
            target->n_located = 0;
        }
        has_budget = loop_spend(log->loop, 1 + (end - first) / 8);
    }
    return false;
}

/* Changed topics raise the group epoch, unless it is ahead of the target anyway. */
static enum kafka_error target_collect(struct assign_run *run)
{
    struct target *target = container_of(run, struct target, run);
    struct epoch_group *group = run->group;
    enum kafka_error error = target->subscription != NULL ? target_look_up(target) : KAFKA_NONE;
    if (error != KAFKA_NONE || target->subscription != NULL ||
        (target->racks.n > 0 && !target_look_up_racks(target))) {
        return error;
    }
    run->is_collected = true;
    run->work = target->n_partitions;
    for (size_t i = 0; i < run->n_members; i++) {
        run->work += 1 + target->members[i].subscription->n_topics;
    }
    if (target->racks_matter) {
        run->work *= TARGET_RACKS_WORK;
        for (unsigned i = 0; i < target->racks.n; i++) {
            target->hash += hash_bytes(i, target->racks.names[i].data, target->racks.names[i].len);
        }
    }
    if ((int64_t)target->hash == group->metadata_hash) {
        return KAFKA_NONE;
    }
    struct coord_batch batch = { 0 };
    int32_t epoch = group->epoch;
    if (run->epoch == group->target_epoch) {
        run->epoch++;
        epoch = epoch_next(epoch);
    }
    consumer_put_epoch(&batch, group->base->id, epoch, (int64_t)target->hash);
    return epoch_append(group->groups, &batch);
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
        arena_alloc_array(&target->run.arena, target->topics.n, sizeof(struct target_topic *));
    uint32_t *ranks = arena_alloc_array(&target->run.arena, target->topics.n, sizeof *ranks);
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
static void target_distribute(const struct assign *assign, struct target_topic *const *topics,
                              struct target_member *const *members)
{
    for (size_t p = 0; p < assign->n_partitions; p++) {
        check(assign->owners[p] < assign->n_members);
        members[assign->owners[p]]->result.n++;
    }
    for (size_t i = 0; i < assign->n_members; i++) {
        struct assignment *result = &members[i]->result;
        result->at = arena_alloc_array(assign->arena, result->n, sizeof *result->at);
        result->n = 0;
    }
    for (size_t t = 0; t < assign->n_topics; t++) {
        for (uint32_t p = 0; p < topics[t]->n_partitions; p++) {
            uint32_t owner = assign->owners[assign->topics[t].first + p], index = (uint32_t)t;
            const struct target_subscription *s = members[owner]->subscription;
            struct assignment *result = &members[owner]->result;
            check(bsearch(&index, s->topics, s->n_topics, sizeof index, target_index_order) !=
                  NULL);
            result->at[result->n++] = (struct assigned){ topics[t]->id, (int32_t)p, 0 };
        }
    }
}

static void target_assign(struct assign_run *run)
{
    struct target *target = container_of(run, struct target, run);
    struct arena *arena = &target->run.arena;
    size_t n = target->run.n_members;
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
                                                s->n_topics, members[i]->rack };
    }
    for (size_t t = 0; t < assign.n_topics; t++) {
        in_topics[t] =
            (struct assign_topic){ (uint32_t)assign.n_partitions, topics[t]->n_partitions };
        for (uint32_t p = 0; p < topics[t]->n_partitions; p++) {
            uint32_t owner = topics[t]->owners[p];
            assign.owners[assign.n_partitions++] = owner != NO_MEMBER ? ranks[owner] : NO_MEMBER;
        }
    }
    if (target->racks_matter) {
        uint64_t *racks = arena_alloc_array(arena, assign.n_partitions, sizeof *racks);
        for (size_t t = 0; t < assign.n_topics; t++) {
            memcpy(racks + in_topics[t].first, topics[t]->racks,
                   topics[t]->n_partitions * sizeof *racks);
        }
        assign.racks = racks;
        assign.n_racks = target->racks.n;
    }
    target->assignor->assign(&assign);
    target_distribute(&assign, topics, members);
}

/* ---- write ------------------------------------------------------------------------------------*/

/* A static member may have come back under another id. */
static void target_put_member(struct assign_run *run, size_t i, struct coord_batch *batch)
{
    const struct target *target = container_of(run, struct target, run);
    const struct target_member *from = &target->members[i];
    const struct consumer_group *group = target->group;
    const struct consumer_member *member = consumer_member(group, from->id);
    if (member == NULL) {
        member = consumer_instance(group, from->instance_id);
        member = member != NULL && member->index == NO_MEMBER ? member : NULL;
    }
    if (member != NULL &&
        (member->core.target_record == 0 || !assignment_equal(&member->target, &from->result))) {
        consumer_put_target(batch, group->core.base->id, member->core.id, &from->result);
        loop_spend(group->core.groups->log->loop, 5 + (member->target.n + from->result.n) / 4);
    }
}

const struct assign_ops CONSUMER_ASSIGN = {
    .run_size = sizeof(struct target),
    .job_work = TARGET_JOB_WORK,
    .init = target_init,
    .release = target_release,
    .collect = target_collect,
    .compute = target_assign,
    .put_target = target_put_member,
};
