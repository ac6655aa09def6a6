/* Initialising and deleting the states of a group's share partitions, one change at a time.
 *
 *   keep     reads the start offsets that an administrator's request would lose, and appends them
 *   plan     edits a copy of the group's topics: by an administrator's request, or by a scan over
 *            the subscribed topics; topics that no longer exist are dropped
 *   intend   appends the copy, with partitions `initializing` or topics `deleting`, and waits for
 *            its commit: whatever may have a state is in the log first
 *   call     asks the share coordinators
 *   settle   appends the outcome; other initialised partitions raise the group epoch
 *
 * An intention that is not settled is carried out again, by this coordinator or the next. The group
 * has no members during an administrator's change, since joins are refused meanwhile. */
#include "share_group.h"

static const struct state SYNC_PHASES[] = {
    [SYNC_IDLE] = {
        .name = "idle",
        .next = STATE(SYNC_KEEPING) | STATE(SYNC_SCANNING) | STATE(SYNC_CALLING),
        .initial = true,
    },
    [SYNC_KEEPING] = { .name = "keeping", .next = STATE(SYNC_SCANNING) | STATE(SYNC_IDLE) },
    [SYNC_SCANNING] = { .name = "scanning", .next = STATE(SYNC_CALLING) | STATE(SYNC_IDLE) },
    [SYNC_CALLING] = { .name = "calling", .next = STATE(SYNC_IDLE) },
};

static void share_admin_committed(struct coord_wait *wait, enum kafka_error error)
{
    struct share_admin *admin = container_of(wait, struct share_admin, wait);
    admin->done(admin, error != KAFKA_NONE ? error : admin->result);
}

static void share_admin_finish(struct share_admin *admin, struct groups *groups,
                               enum kafka_error error)
{
    admin->wait.done = share_admin_committed;
    admin->result = error;
    if (!groups_deletion_waits(error) || coord_wait(groups->log, &admin->wait)) {
        admin->done(admin, error);
    }
}

/* ---- settle -----------------------------------------------------------------------------------*/

static enum kafka_error share_sync_write(struct share_group *group)
{
    struct share_sync *sync = &group->sync;
    struct coord_batch batch = { 0 };
    enum kafka_error error = KAFKA_NONE;
    if (sync->is_edited) {
        sync->is_edited = false;
        loop_spend(group->core.groups->log->loop, sync->edit.record_bytes / 32);
        share_put_topics(&batch, group->core.base->id, &sync->edit);
        error = share_group_append(group->core.groups, group->core.base->id, &batch);
    }
    if (error == KAFKA_NONE && group->core.members.n > 0 &&
        group->topics_hash != group->core.metadata_hash) {
        share_put_next_epoch(&batch, group->core.groups, group->core.base->id, false);
        error = share_group_append(group->core.groups, group->core.base->id, &batch);
    }
    return error;
}

/* `error`: of the change as a whole. `is_complete`: no intention is left over. */
static void share_sync_end(struct share_group *group, enum kafka_error error, bool is_complete)
{
    struct share_sync *sync = &group->sync;
    struct groups *groups = group->core.groups;
    struct share_admin *admin = sync->admin;
    check(admin == NULL || group->core.members.n == 0);
    share_topics_release(&sync->edit);
    sync->admin = NULL;
    state_move(SYNC_PHASES, &sync->phase, SYNC_IDLE);
    if (error != KAFKA_NONE || !is_complete) {
        timer_set_in(&sync->retry, ms_to_ns(GROUP_RETRY_MS));
    }
    if (sync->is_due || !list_empty(&sync->admins)) {
        loop_defer(groups->log->loop, LOOP_NEXT, &sync->step);
    }
    epoch_group_wake(&group->core);
    if (admin != NULL && admin->op == SHARE_DELETE_GROUP && error == KAFKA_NONE) {
        error = is_complete ? groups_delete(groups, admin->group_id) /* frees the group */
                            : KAFKA_COORDINATOR_NOT_AVAILABLE;
    }
    if (admin != NULL) {
        share_admin_finish(admin, groups, error);
    }
}

/* A topic succeeds or fails as a whole. Otherwise the next attempt would take the failed
 * partitions for new ones of a known topic. */
static void share_sync_settle(struct share_fanout *fanout)
{
    struct share_group *group = container_of(fanout, struct share_group, sync.fanout);
    struct share_sync *sync = &group->sync;
    enum kafka_error failure = KAFKA_NONE;
    uint32_t suppressed;
    for (size_t i = 0; i < fanout->n; i++) {
        enum kafka_error error = fanout->offsets[i].error;
        /* A state of a higher epoch is initialised, and only an administrator needs to know. */
        if (error != KAFKA_NONE && (error != KAFKA_FENCED_STATE_EPOCH || sync->admin != NULL)) {
            share_topics_find(&sync->edit, &fanout->offsets[i].topic_id)->error = failure = error;
        }
    }
    for (size_t i = 0; i < fanout->n; i++) {
        struct share_topic *topic = share_topics_find(&sync->edit, &fanout->offsets[i].topic_id);
        if (topic->error == KAFKA_NONE && fanout->op == SHARE_DELETE) {
            topic->is_deleting = false;
        } else if (topic->error == KAFKA_NONE) {
            check(topic->status[fanout->offsets[i].partition] != SHARE_ABSENT);
            topic->status[fanout->offsets[i].partition] = SHARE_INITIALIZED;
        }
        sync->is_edited = sync->is_edited || topic->error == KAFKA_NONE;
    }
    for (size_t i = 0; sync->admin != NULL && i < sync->admin->n; i++) {
        struct share_offset *offset = &sync->admin->offsets[i];
        if (offset->error == KAFKA_NONE) {
            offset->error = share_topics_find(&sync->edit, &offset->topic_id)->error;
        }
    }
    if (failure != KAFKA_NONE &&
        diag_allow(&sync->log_limit, loop_now_ns(fanout->loop), 60 * NS_PER_S, &suppressed)) {
        diag_warn(group->core.groups->log->diag, DIAG_COORD,
                  "cannot %s partitions of a share group: %s; it is tried again group=%.*s",
                  fanout->op == SHARE_DELETE ? "delete" : "initialise", kafka_error_name(failure),
                  TEXT_ARG(group->core.base->id));
    }
    /* Initialisations have waited for the deletion. */
    sync->is_due = sync->is_due || (fanout->op == SHARE_DELETE && failure == KAFKA_NONE);
    share_sync_end(group, share_sync_write(group), failure == KAFKA_NONE);
}

/* ---- intend, and call -------------------------------------------------------------------------*/

static void share_sync_call(struct coord_wait *wait, enum kafka_error error)
{
    struct share_group *group = container_of(wait, struct share_group, sync.wait);
    struct coord_log *log = group->core.groups->log;
    if (error == KAFKA_NONE) {
        share_fanout_start(&group->sync.fanout, log->persister, log->loop);
    } else {
        share_sync_end(group, error, false);
    }
}

static void share_sync_add(struct share_fanout *fanout, const struct share_topic *topic,
                           int32_t partition, int64_t start_offset)
{
    fanout->offsets[fanout->n++] = (struct share_offset){ .topic_id = topic->id,
                                                          .partition = partition,
                                                          .start_offset = start_offset };
}

/* Lists the partitions to call for. New partitions of a topic that the group reads begin at 0:
 * by the reset strategy their first records could be skipped (KAFKA-20742). */
static void share_sync_list(struct share_group *group)
{
    struct share_sync *sync = &group->sync;
    struct share_fanout *fanout = &sync->fanout;
    const struct share_admin *admin = sync->admin;
    bool alters = admin != NULL && admin->op == SHARE_ALTER_OFFSETS, deletes = admin && !alters;
    size_t room = 0;
    map_each (node, &sync->edit.map) {
        const struct share_topic *topic = container_of(node, struct share_topic, node);
        deletes = deletes || (topic->is_deleting && !alters);
        if (topic->is_deleting || topic->is_altered != NULL ||
            share_topic_count(topic, SHARE_INITIALIZING) > 0) {
            room += (size_t)topic->n_partitions;
        }
    }
    *fanout = (struct share_fanout){
        .group_id = group->core.base->id,
        .principal = account_owner_principal(&group->core.base->kept),
        .op = deletes ? SHARE_DELETE : SHARE_INITIALIZE,
        .state_epoch = group->core.epoch,
        .offsets = arena_alloc_array(&sync->edit.arena, room, sizeof *fanout->offsets),
        .done = share_sync_settle,
    };
    for (size_t i = 0; alters && i < admin->n; i++) {
        const struct share_offset *offset = &admin->offsets[i];
        struct share_topic *topic = share_topics_find(&sync->edit, &offset->topic_id);
        if (offset->error == KAFKA_NONE && !topic->is_altered[offset->partition]) {
            topic->is_altered[offset->partition] = true;
            share_sync_add(fanout, topic, offset->partition, offset->start_offset);
        }
    }
    map_each (node, &sync->edit.map) {
        const struct share_topic *topic = container_of(node, struct share_topic, node);
        int64_t start_offset = share_topic_count(topic, SHARE_INITIALIZED) > 0 ? 0 : -1;
        for (int32_t i = 0; i < topic->n_partitions; i++) {
            if (deletes ? topic->is_deleting
                        : topic->status[i] == SHARE_INITIALIZING &&
                              (topic->is_altered == NULL || !topic->is_altered[i])) {
                share_sync_add(fanout, topic, i, start_offset);
            }
        }
    }
}

static void share_sync_intend(struct share_group *group)
{
    struct share_sync *sync = &group->sync;
    enum kafka_error error = share_sync_write(group);
    if (error == KAFKA_NONE) {
        share_sync_list(group);
    }
    if (error != KAFKA_NONE || sync->fanout.n == 0) {
        share_sync_end(group, error, true);
        return;
    }
    check(!sync->is_edited); /* the intention is in the log */
    state_move(SYNC_PHASES, &sync->phase, SYNC_CALLING);
    if (coord_wait(group->core.groups->log, &sync->wait)) {
        share_sync_call(&sync->wait, KAFKA_NONE);
    }
}

/* ---- plan -------------------------------------------------------------------------------------*/

/* The share coordinators delete the states of deleted topics by themselves. */
static void share_sync_copy(struct share_group *group)
{
    struct share_sync *sync = &group->sync;
    const struct image *image = coord_image(group->core.groups->log);
    check(sync->edit.map.n == 0);
    sync->is_edited = false;
    map_each (node, &group->topics.map) {
        const struct share_topic *from = container_of(node, struct share_topic, node);
        const struct image_topic *now = image_topic_by_id(image, &from->id);
        if (now == NULL) {
            sync->is_edited = true;
            continue;
        }
        /* The record of a deletion names no partitions. */
        int32_t n = from->is_deleting ? now->n_partitions : from->n_partitions;
        struct share_topic *to = share_topics_add(
            &sync->edit, &from->id, from->name, (int32_t)min_i64(max_i64(n, 1), now->n_partitions));
        to->is_deleting = from->is_deleting;
        if (from->status != NULL) {
            memcpy(to->status, from->status, (size_t)min_i64(from->n_partitions, to->n_partitions));
        }
    }
    loop_spend(group->core.groups->log->loop, 1 + sync->edit.record_bytes / 256);
}

/* Marks all partitions of the topic that have no state as initializing. NULL: there is no room. */
static struct share_topic *share_sync_want(struct share_group *group,
                                           const struct image_topic *wanted)
{
    struct share_sync *sync = &group->sync;
    struct coord_log *log = group->core.groups->log;
    const struct share_topic *had = share_topics_find(&sync->edit, &wanted->id);
    size_t uncharged = sync->edit.arena.used - min_u64(sync->edit.arena.used, group->topics_bytes);
    if ((had == NULL || had->n_partitions < wanted->n_partitions) &&
        !account_owner_admits(&group->core.base->kept, uncharged + (size_t)wanted->n_partitions)) {
        timer_set_in(&sync->retry, NS_PER_S);
        return NULL;
    }
    struct share_topic *topic = share_topics_admit(&sync->edit, wanted);
    uint32_t suppressed;
    if (topic == NULL &&
        diag_allow(&sync->log_limit, loop_now_ns(log->loop), 60 * NS_PER_S, &suppressed)) {
        diag_warn(log->diag, DIAG_COORD,
                  "a share group has too many partitions to read one more topic: delete its "
                  "offsets of other topics, or use another group group=%.*s topic=%s",
                  TEXT_ARG(group->core.base->id), wanted->name);
    }
    for (int32_t i = 0; topic != NULL && !topic->is_deleting && i < topic->n_partitions; i++) {
        if (topic->status[i] == SHARE_ABSENT) {
            topic->status[i] = SHARE_INITIALIZING;
            sync->is_edited = true;
        }
    }
    loop_spend(log->loop, (uint64_t)wanted->n_partitions / 64);
    return topic;
}

/* Returns true if the scan is complete. */
static bool share_sync_scan(struct share_group *group)
{
    struct coord_log *log = group->core.groups->log;
    do {
        const struct map_node *node = map_scan(&group->subscriptions.names, &group->sync.place);
        if (node == NULL) {
            return true;
        }
        for (; node != NULL; node = node->chain) {
            const struct image_topic *topic = image_topic(coord_image(log), subscribed_name(node));
            if (topic != NULL) {
                share_sync_want(group, topic);
            }
        }
    } while (loop_spend(log->loop, 2));
    return false;
}

/* The higher group epoch is the new state epoch, which fences the leaders' copies of the old
 * states (KAFKA-20910). */
static enum kafka_error share_sync_plan_alter(struct share_group *group, struct share_admin *admin)
{
    struct share_sync *sync = &group->sync;
    struct coord_batch batch = { 0 };
    for (struct share_offset *offset = admin->offsets; offset < admin->offsets + admin->n;
         offset++) {
        const struct image_topic *now =
            image_topic_by_id(coord_image(group->core.groups->log), &offset->topic_id);
        struct share_topic *topic = share_topics_find(&sync->edit, &offset->topic_id);
        if (offset->error != KAFKA_NONE) {
            continue;
        }
        if (now == NULL || offset->partition < 0 || offset->partition >= now->n_partitions) {
            offset->error = KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
        } else if (topic == NULL || topic->is_altered == NULL) {
            if (topic != NULL) {
                topic->is_deleting = false;
            }
            topic = share_sync_want(group, now);
            if (topic == NULL) {
                offset->error = KAFKA_POLICY_VIOLATION;
                continue;
            }
            topic->is_altered = arena_zalloc(&sync->edit.arena, (size_t)topic->n_partitions);
        }
    }
    share_put_next_epoch(&batch, group->core.groups, group->core.base->id, true);
    return share_group_append(group->core.groups, group->core.base->id, &batch);
}

static void share_sync_mark_deleting(struct share_sync *sync, struct share_topic *topic)
{
    if (!topic->is_deleting) {
        memset(topic->status, SHARE_ABSENT, (size_t)topic->n_partitions);
        topic->is_deleting = sync->is_edited = true;
    }
}

static void share_sync_plan_deletion(struct share_sync *sync, struct share_admin *admin)
{
    for (size_t i = 0; i < admin->n; i++) {
        struct share_offset *offset = &admin->offsets[i];
        struct share_topic *topic = share_topics_find(&sync->edit, &offset->topic_id);
        if (offset->error == KAFKA_NONE && topic == NULL) {
            offset->error = KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
        } else if (offset->error == KAFKA_NONE) {
            share_sync_mark_deleting(sync, topic);
        }
    }
    if (admin->op == SHARE_DELETE_GROUP) {
        map_each (node, &sync->edit.map) {
            share_sync_mark_deleting(sync, container_of(node, struct share_topic, node));
        }
    }
}

/* A change whose former offsets cannot be read would need the same share coordinators. */
static void share_sync_kept(struct share_fanout *fanout)
{
    struct share_group *group = container_of(fanout, struct share_group, sync.fanout);
    struct share_sync *sync = &group->sync;
    if (share_keep_put(group)) {
        state_move(SYNC_PHASES, &sync->phase, SYNC_SCANNING);
        loop_defer(fanout->loop, LOOP_NEXT, &sync->step);
        return;
    }
    for (size_t i = 0; i < sync->admin->n; i++) {
        struct share_offset *offset = &sync->admin->offsets[i];
        if (offset->error == KAFKA_NONE) {
            offset->error = KAFKA_COORDINATOR_NOT_AVAILABLE;
        }
    }
    share_sync_end(group, KAFKA_NONE, false);
}

static void share_sync_step(struct loop_task *task)
{
    struct share_group *group = container_of(task, struct share_group, sync.step);
    struct share_sync *sync = &group->sync;
    enum kafka_error error = KAFKA_NONE;
    if (sync->phase == SYNC_KEEPING || sync->phase == SYNC_CALLING) {
        return;
    }
    if (sync->phase == SYNC_IDLE) {
        struct list *first = list_pop_front(&sync->admins);
        sync->admin = first != NULL ? container_of(first, struct share_admin, link) : NULL;
        sync->is_due = sync->is_due && first != NULL;
        sync->place = 0;
        share_sync_copy(group);
        if (sync->admin != NULL && share_keep_prepare(group)) {
            state_move(SYNC_PHASES, &sync->phase, SYNC_KEEPING);
            sync->fanout.done = share_sync_kept;
            share_sync_call(&sync->wait, KAFKA_NONE);
            return;
        }
        state_move(SYNC_PHASES, &sync->phase, SYNC_SCANNING);
    }
    if (sync->admin != NULL && sync->admin->op == SHARE_ALTER_OFFSETS) {
        error = share_sync_plan_alter(group, sync->admin);
    } else if (sync->admin != NULL) {
        share_sync_plan_deletion(sync, sync->admin);
    } else if (!share_sync_scan(group)) {
        loop_defer(group->core.groups->log->loop, LOOP_NEXT, task);
        return;
    }
    if (error == KAFKA_NONE) {
        share_sync_intend(group);
    } else {
        share_sync_end(group, error, true);
    }
}

/* ---- requests ---------------------------------------------------------------------------------*/

void share_sync_schedule(struct share_group *group)
{
    group->sync.is_due = true;
    loop_defer(group->core.groups->log->loop, LOOP_NEXT, &group->sync.step);
}

static void share_sync_retry(struct timer *timer)
{
    share_sync_schedule(container_of(timer, struct share_group, sync.retry));
}

void share_admin_start(struct groups *groups, struct share_admin *admin)
{
    struct share_group *group = share_group_find(groups, admin->group_id);
    enum kafka_error error = KAFKA_NONE;
    if (admin->op == SHARE_ALTER_OFFSETS && !groups_exists(groups, admin->group_id)) {
        const struct account_refusal refusal = { admin->group_id, admin->client_id, admin->user };
        error = groups_check_new(groups, &refusal);
        if (error == KAFKA_NONE) {
            struct coord_batch batch = { 0 };
            share_put_next_epoch(&batch, groups, admin->group_id, true);
            group_attribute(groups, admin->group_id, admin->user, &batch);
            error = share_group_append(groups, admin->group_id, &batch);
            group = share_group_find(groups, admin->group_id);
        }
    }
    if (error != KAFKA_NONE) {
        admin->done(admin, error);
    } else if (group == NULL || group->core.members.n > 0) {
        share_admin_finish(admin, groups,
                           group == NULL ? KAFKA_GROUP_ID_NOT_FOUND : KAFKA_NON_EMPTY_GROUP);
    } else {
        if (admin->reservation != NULL && list_empty(admin->reservation)) {
            list_push_back(&group->sync.reservations, admin->reservation);
        }
        list_push_back(&group->sync.admins, &admin->link);
        loop_defer(groups->log->loop, LOOP_NEXT, &group->sync.step);
    }
}

/* The results do not matter: a leader repeats its report while the state is missing. */
static void share_sync_repaired(struct share_fanout *fanout)
{
    share_sync_end(container_of(fanout, struct share_group, sync.fanout), KAFKA_NONE, true);
}

void share_group_repair(struct groups *groups, const struct share_key *key)
{
    struct share_group *group = share_group_find(groups, key->group_id);
    if (group == NULL || group->sync.phase != SYNC_IDLE || share_sync_has_admin(&group->sync)) {
        return;
    }
    struct share_sync *sync = &group->sync;
    const struct share_topic *topic = share_topics_find(&group->topics, &key->topic_id);
    if (topic == NULL || key->partition < 0 || key->partition >= topic->n_partitions ||
        topic->status[key->partition] != SHARE_INITIALIZED) {
        return;
    }
    sync->fanout = (struct share_fanout){
        .group_id = group->core.base->id,
        .principal = account_owner_principal(&group->core.base->kept),
        .op = SHARE_INITIALIZE,
        .state_epoch = SHARE_EPOCH_OF_REPAIR,
        .offsets = arena_alloc_array(&sync->edit.arena, (size_t)topic->n_partitions,
                                     sizeof *sync->fanout.offsets),
        .done = share_sync_repaired,
    };
    for (int32_t i = 0; i < topic->n_partitions; i++) {
        if (topic->status[i] == SHARE_INITIALIZED) {
            share_sync_add(&sync->fanout, topic, i, 0);
        }
    }
    state_move(SYNC_PHASES, &sync->phase, SYNC_CALLING);
    share_sync_call(&sync->wait, KAFKA_NONE);
}

void share_sync_init(struct share_group *group)
{
    struct share_sync *sync = &group->sync;
    state_start(SYNC_PHASES, &sync->phase, SYNC_IDLE);
    list_init(&sync->admins);
    list_init(&sync->reservations);
    share_topics_init(&sync->edit);
    loop_task_init(&sync->step, share_sync_step);
    timer_init(&sync->retry, group->core.groups->log->loop, share_sync_retry);
    list_init(&sync->wait.link);
    sync->wait.done = share_sync_call;
}

void share_sync_release(struct share_group *group)
{
    struct share_sync *sync = &group->sync;
    struct list *it;
    loop_task_cancel(&sync->step);
    timer_cancel(&sync->retry);
    coord_wait_cancel(&sync->wait);
    share_fanout_cancel(&sync->fanout);
    share_topics_release(&sync->edit);
    list_each (reservation, &sync->reservations) {
        list_remove(reservation);
    }
    if (sync->admin != NULL) {
        list_push_front(&sync->admins, &sync->admin->link);
    }
    while ((it = list_pop_front(&sync->admins)) != NULL) {
        struct share_admin *admin = container_of(it, struct share_admin, link);
        admin->done(admin, KAFKA_NOT_COORDINATOR);
    }
}
