/* OffsetFetch (key 9): the offsets that groups have committed.
 *
 * The reply is filled in from what the coordinator has, which may be ahead of what is committed in
 * its log; so it is sent when everything up to there is, and not at all by a node that may have
 * been replaced without knowing it. An offset that a client has seen does not go back. Partitions
 * without an offset have -1, and no error.
 *
 * Version notes: null for all topics and an error for the whole from 2 on (before: in each
 * partition), leader epochs from 5 on, many groups from 8 on, topics by id from 10 on. */
#include "handlers.h"

#include <chronik/coord/live_reset.h>

/* Where a group is asked for all its offsets: those of one step, and loop_spend() for each. */
enum { STEP_OFFSETS = 250, OFFSET_UNITS = 12 };

struct group_state_wait {
    struct coord_wait wait;
    struct fetch_groups *all;
    struct offset_fetch_response_group *reply;
};

struct fetch_groups {
    struct request *request;
    const struct offset_fetch_request_group *asked;
    struct group_state_wait *waits;
    size_t n_groups, next, n_waiting;
    bool filled;

    /* Where all offsets of group `next` are asked for: the partitions that had one when the first
     * step began, and the next of them. */
    struct offset_fetch_request_group_topic *topics;
    int32_t n_topics, topic, partition;
    struct text listed; /* the coordinator's name of the last of `topics` */
    bool is_listed;
    int32_t epoch; /* of the coordinator in the first step */
};

static bool offset_fetch_by_id(const struct request *request)
{
    return request->header.api_version >= 10;
}

static bool requires_stable(const struct request *request)
{
    return ((const struct offset_fetch_request *)request->body)->require_stable;
}

/* ---- one group --------------------------------------------------------------------------------*/

/* Returns false if the partition has no offset. */
static bool offset_fetch_put(struct request *request, const struct groups *groups,
                             struct text group_id, struct text topic, int32_t partition,
                             struct offset_fetch_response_group_partition *to)
{
    struct group_offset offset;
    bool found = groups != NULL && groups_offset(groups, group_id, topic, partition, &offset);
    *to = offset_fetch_response_group_partition_default;
    to->partition_index = partition;
    to->committed_offset = to->committed_leader_epoch = -1;
    to->metadata = text_of("");
    if (groups != NULL && requires_stable(request) &&
        groups_offset_is_pending(groups, group_id, topic, partition)) {
        to->error = KAFKA_UNSTABLE_OFFSET_COMMIT;
    } else if (found) {
        to->committed_offset = offset.offset;
        to->committed_leader_epoch = offset.leader_epoch;
        to->metadata = arena_text(&request->arena, offset.metadata);
    }
    return found;
}

/* Returns false if the topic's id is unknown, or the client may not describe the topic. */
static bool fetch_topic(struct request *request, const struct groups *groups, struct text group_id,
                        const struct offset_fetch_request_group_topic *in,
                        struct offset_fetch_response_group_topic *out)
{
    enum kafka_error error = KAFKA_NONE;
    struct text name = in->name;
    if (offset_fetch_by_id(request)) {
        const struct image_topic *topic = api_topic(request->api, &in->topic_id, TEXT_NULL, &error);
        error = topic ? KAFKA_NONE : KAFKA_UNKNOWN_TOPIC_ID;
        name = topic ? text_of(topic->name) : TEXT_NULL;
    }
    if (error == KAFKA_NONE) {
        error = authorize(request, ACL_TOPIC, name, ACL_DESCRIBE);
    }
    out->name = in->name;
    out->topic_id = in->topic_id;
    out->n_partitions = in->n_partition_indexes;
    out->partitions = request_alloc(request, (size_t)out->n_partitions, sizeof *out->partitions);
    for (int32_t i = 0; i < out->n_partitions; i++) {
        offset_fetch_put(request, error == KAFKA_NONE ? groups : NULL, group_id, name,
                         in->partition_indexes[i], &out->partitions[i]);
        if (error != KAFKA_NONE) {
            out->partitions[i].error = (int16_t)error;
        }
    }
    return error == KAFKA_NONE;
}

/* Checks the sender, and tells the guards of a live reset that a consumer gets these offsets. Tools
 * for monitoring ask for all offsets, or lack the right to join the group.
 *
 * A member that such a reset has removed gets the offsets too. Transactional applications ask for
 * them after the refusal of their commit, and Java's consumer would throw a fatal exception. A
 * member with an old epoch keeps what it gets, so its fetch has to count. */
static enum kafka_error offset_fetch_admit(struct request *request, struct groups *groups,
                                           const struct offset_fetch_request_group *in)
{
    enum kafka_error error =
        groups_check_fetch(groups, in->group_id, in->member_id, in->member_epoch);
    if (!groups_is_guarded(groups, in->group_id)) {
        return error;
    }
    if (error == KAFKA_UNKNOWN_MEMBER_ID || !permits(request, ACL_GROUP, in->group_id, ACL_READ)) {
        return KAFKA_NONE;
    }
    for (int32_t t = 0; t < in->n_topics; t++) {
        const struct offset_fetch_request_group_topic *asked = &in->topics[t];
        enum kafka_error unknown;
        const struct image_topic *topic =
            api_topic(request->api, offset_fetch_by_id(request) ? &asked->topic_id : NULL,
                      asked->name, &unknown);
        for (int32_t i = 0; topic != NULL && i < asked->n_partition_indexes; i++) {
            if (groups_note_fetch(groups, in->group_id, text_of(topic->name),
                                  asked->partition_indexes[i]) != KAFKA_NONE) {
                return KAFKA_NOT_COORDINATOR; /* all consumers retry after this error */
            }
        }
    }
    return KAFKA_NONE;
}

static void list_partition(void *arg, const struct group_offset *offset)
{
    struct fetch_groups *all = arg;
    struct request *request = all->request;
    if (all->n_topics == 0 || all->listed.data != offset->topic.data) {
        all->listed = offset->topic;
        all->topics = request_grow(request, all->topics, all->n_topics, sizeof *all->topics);
        all->topics[all->n_topics++] = (struct offset_fetch_request_group_topic){
            .name = arena_text(&request->arena, offset->topic),
            .topic_id = offset->topic_id,
        };
    }
    struct offset_fetch_request_group_topic *topic = &all->topics[all->n_topics - 1];
    topic->partition_indexes = request_grow(request, topic->partition_indexes,
                                            topic->n_partition_indexes, sizeof(int32_t));
    topic->partition_indexes[topic->n_partition_indexes++] = offset->partition;
}

/* Adds the next offsets of a group to its reply, without the topics that the client may not
 * describe. Returns true if some are left. */
static bool fetch_all(struct fetch_groups *all, const struct groups *groups,
                      struct offset_fetch_response_group *to)
{
    struct request *request = all->request;
    int32_t room = STEP_OFFSETS;
    if (!all->is_listed) {
        all->is_listed = true;
        all->n_topics = all->topic = all->partition = 0;
        groups_each_offset(groups, to->group_id, list_partition, all);
        to->topics = request_alloc(request, (size_t)all->n_topics, sizeof *to->topics);
    }
    for (; all->topic < all->n_topics && room > 0; all->topic++, all->partition = 0) {
        const struct offset_fetch_request_group_topic *in = &all->topics[all->topic];
        struct offset_fetch_response_group_topic *out = &to->topics[to->n_topics];
        if (all->partition == 0) {
            const struct image_topic *now = image_topic(meta_image(request->api->meta), in->name);
            room--;
            if (!permits(request, ACL_TOPIC, in->name, ACL_DESCRIBE)) {
                continue;
            }
            out->name = in->name;
            out->topic_id = now ? now->id : in->topic_id;
            out->partitions =
                request_alloc(request, (size_t)in->n_partition_indexes, sizeof *out->partitions);
        }
        do {
            out->n_partitions += offset_fetch_put(request, groups, to->group_id, in->name,
                                                  in->partition_indexes[all->partition],
                                                  &out->partitions[out->n_partitions]);
        } while (++all->partition < in->n_partition_indexes && --room > 0);
        if (all->partition < in->n_partition_indexes) {
            break;
        }
        to->n_topics += out->n_partitions > 0;
    }
    loop_spend(request->api->loop, (uint64_t)(STEP_OFFSETS - room) * OFFSET_UNITS);
    return all->topic < all->n_topics;
}

/* ---- older versions ---------------------------------------------------------------------------*/

/* The one group of a request up to version 7, in the shape of the newer ones. */
static struct offset_fetch_request_group *newer_request(struct request *request)
{
    const struct offset_fetch_request *in = request->body;
    struct offset_fetch_request_group *group =
        request_items(request, 1, offset_fetch_request_group);
    group->group_id = in->group_id;
    group->n_topics = in->n_topics;
    if (in->n_topics >= 0) {
        group->topics =
            request_items(request, (size_t)in->n_topics, offset_fetch_request_group_topic);
    }
    for (int32_t i = 0; i < in->n_topics; i++) {
        group->topics[i].name = in->topics[i].name;
        group->topics[i].partition_indexes = in->topics[i].partition_indexes;
        group->topics[i].n_partition_indexes = in->topics[i].n_partition_indexes;
    }
    return group;
}

static void older_reply(struct request *request, const struct offset_fetch_response_group *group)
{
    struct offset_fetch_response *out = request->reply;
    int16_t everywhere = request->header.api_version < 2 ? group->error : (int16_t)KAFKA_NONE;

    out->error = group->error;
    out->n_topics = group->n_topics;
    out->topics = request_items(request, (size_t)group->n_topics, offset_fetch_response_topic);
    for (int32_t t = 0; t < group->n_topics; t++) {
        const struct offset_fetch_response_group_topic *from = &group->topics[t];
        struct offset_fetch_response_topic *to = &out->topics[t];
        to->name = from->name;
        to->n_partitions = from->n_partitions;
        to->partitions =
            request_items(request, (size_t)from->n_partitions, offset_fetch_response_partition);
        for (int32_t p = 0; p < from->n_partitions; p++) {
            to->partitions[p].partition_index = from->partitions[p].partition_index;
            to->partitions[p].committed_offset = from->partitions[p].committed_offset;
            to->partitions[p].committed_leader_epoch = from->partitions[p].committed_leader_epoch;
            to->partitions[p].metadata = from->partitions[p].metadata;
            to->partitions[p].error =
                everywhere != KAFKA_NONE ? everywhere : from->partitions[p].error;
        }
    }
}

/* ---- the request ------------------------------------------------------------------------------*/

/* The answer has only the error. (Version 1 has it in the partitions, which are kept for that.) */
static void offset_fetch_fail(struct fetch_groups *all, struct offset_fetch_response_group *group,
                              const struct offset_fetch_request_group *in, enum kafka_error error)
{
    group->error = (int16_t)error;
    group->n_topics = 0;
    if (all->request->header.api_version >= 2 || in == NULL) {
        return;
    }
    group->topics =
        request_items(all->request, (size_t)in->n_topics, offset_fetch_response_group_topic);
    group->n_topics = in->n_topics;
    for (int32_t i = 0; i < in->n_topics; i++) {
        group->topics[i].name = in->topics[i].name;
        group->topics[i].n_partitions = in->topics[i].n_partition_indexes;
        group->topics[i].partitions =
            request_items(all->request, (size_t)in->topics[i].n_partition_indexes,
                          offset_fetch_response_group_partition);
        for (int32_t p = 0; p < in->topics[i].n_partition_indexes; p++) {
            group->topics[i].partitions[p].partition_index = in->topics[i].partition_indexes[p];
            group->topics[i].partitions[p].committed_offset = -1;
            group->topics[i].partitions[p].metadata = text_of("");
        }
    }
}

static void offset_fetch_answer(struct fetch_groups *all)
{
    if (all->filled && all->n_waiting == 0) {
        if (all->request->header.api_version < 8 && all->request->conn != NULL) {
            older_reply(all->request, all->waits[0].reply);
        }
        request_reply(all->request);
    }
}

static void offset_fetch_waited(struct coord_wait *wait, enum kafka_error error)
{
    struct group_state_wait *group = container_of(wait, struct group_state_wait, wait);
    if (error != KAFKA_NONE) {
        /* Consumers before 3.9 try again after this one only. */
        group->reply->error = KAFKA_NOT_COORDINATOR;
        if (group->all->request->header.api_version >= 2) {
            group->reply->n_topics = 0;
        }
    }
    group->all->n_waiting--;
    offset_fetch_answer(group->all);
}

/* Reads the next group, or a part of it. Returns false after the last group. */
static bool fetch_group(struct request *request)
{
    struct fetch_groups *all = request->state;
    const struct offset_fetch_request_group *in = &all->asked[all->next];
    struct group_state_wait *wait = &all->waits[all->next];
    struct offset_fetch_response_group *to = wait->reply;
    enum kafka_error error;
    struct groups *groups = api_groups(request, in->group_id, ACL_DESCRIBE, &error);

    to->group_id = in->group_id;
    if (groups != NULL && !all->is_listed) {
        error = offset_fetch_admit(request, groups, in);
    } else if (groups != NULL && groups_log(groups)->epoch != all->epoch) {
        error = KAFKA_NOT_COORDINATOR; /* what earlier steps have read may never be committed */
    }
    if (error != KAFKA_NONE) {
        offset_fetch_fail(all, to, in->n_topics >= 0 ? in : NULL, error);
    } else if (in->n_topics < 0) {
        all->epoch = groups_log(groups)->epoch;
        if (fetch_all(all, groups, to)) {
            return true;
        }
    } else {
        to->topics =
            request_items(request, (size_t)in->n_topics, offset_fetch_response_group_topic);
        struct offset_fetch_response_group_topic *refused = NULL; /* listed last, as by Kafka */
        int32_t n_refused = 0;
        for (int32_t i = 0; i < in->n_topics; i++) {
            struct offset_fetch_response_group_topic *topic = &to->topics[to->n_topics];
            if (fetch_topic(request, groups, in->group_id, &in->topics[i], topic)) {
                to->n_topics++;
            } else {
                refused = request_grow(request, refused, n_refused, sizeof *refused);
                refused[n_refused++] = *topic;
            }
        }
        for (int32_t i = 0; i < n_refused; i++) {
            to->topics[to->n_topics++] = refused[i];
        }
    }
    if (error == KAFKA_NONE && !coord_wait(groups_log(groups), &wait->wait)) {
        all->n_waiting++;
    }
    all->is_listed = false;
    return ++all->next < all->n_groups;
}

static void offset_fetch_filled(struct request *request)
{
    struct fetch_groups *all = request->state;
    all->filled = true;
    offset_fetch_answer(all);
}

void handle_offset_fetch(struct request *request)
{
    const struct offset_fetch_request *in = request->body;
    struct offset_fetch_response *out = request->reply;
    bool older = request->header.api_version < 8;
    struct fetch_groups *all = request->state = request_alloc(request, 1, sizeof *all);
    size_t n = all->n_groups = older ? 1 : (size_t)in->n_groups;

    all->request = request;
    all->asked = older ? newer_request(request) : in->groups;
    all->waits = request_alloc(request, n, sizeof *all->waits);
    struct offset_fetch_response_group *replies =
        request_items(request, n, offset_fetch_response_group);
    for (size_t i = 0; i < n; i++) {
        all->waits[i] = (struct group_state_wait){ .all = all, .reply = &replies[i] };
        all->waits[i].wait.done = offset_fetch_waited;
        list_init(&all->waits[i].wait.link);
    }
    if (!older) {
        out->groups = replies;
        out->n_groups = (int32_t)n;
    }
    if (n > 0) {
        api_while(request, fetch_group, offset_fetch_filled);
    } else {
        offset_fetch_filled(request);
    }
}
