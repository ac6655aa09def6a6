/* Reads groups. Each coordinator describes its classic groups in one request; consumer, streams and
 * share groups (KIP-848, KIP-1071, KIP-932) have requests of their own. */
#include "groups.h"
#include "nodes.h"
#include "requests.h"

#include <chronik/wire/codec.h>

/* ---- which groups -----------------------------------------------------------------------------*/

static int groups_compare(const void *a, const void *b)
{
    return text_compare(((const struct group *)a)->id, ((const struct group *)b)->id);
}

/* Returns the call to each broker of `*metadata`. If a broker has left, its groups have moved, so
 * the others are asked again, and replace `*metadata`. */
static struct client_call **groups_request_lists(struct admin *admin,
                                                 const struct metadata_response **metadata)
{
    struct client_call **calls = admin_list_groups(admin, *metadata);
    bool has_left = false;
    for (int32_t i = 0; i < (*metadata)->n_brokers; i++) {
        has_left |= !nodes_await(admin, calls[i]);
    }
    const struct metadata_response *running = has_left ? nodes_read_running(admin) : NULL;
    struct topics now;
    if (running == NULL || !topics_read_all(admin, &now)) {
        return calls;
    }
    groups_check_coordinators(admin, now.metadata); /* the caller's leaders may be outdated */
    *metadata = running;
    return admin_list_groups(admin, running);
}

bool groups_list(struct admin *admin, const struct metadata_response *metadata,
                 struct groups *ret_groups)
{
    uint64_t n_errors = admin->n_errors;
    struct client_call **calls = groups_request_lists(admin, &metadata);
    size_t n = 0;
    for (int32_t i = 0; i < metadata->n_brokers; i++) {
        const struct list_groups_response *response = admin_response(admin, calls[i]);
        if (response != NULL && response->error != KAFKA_NONE) {
            admin_refused(admin, "node",
                          arena_printf(&admin->arena, "node %d", metadata->brokers[i].node_id),
                          response->error, TEXT_NULL);
        }
        n += response != NULL ? (size_t)response->n_groups : 0;
    }
    struct groups groups = { .items = admin_items(admin, n, group) };
    for (int32_t i = 0; i < metadata->n_brokers; i++) {
        const struct list_groups_response *response =
            calls[i]->error == 0 ? calls[i]->response : NULL;
        for (int32_t k = 0; response != NULL && k < response->n_groups; k++) {
            const struct list_groups_response_group *from = &response->groups[k];
            groups.items[groups.n++] = (struct group){
                .id = from->group_id,
                .n_members = -1,
                .epoch = -1,
                .assigned_epoch = -1,
                .node = metadata->brokers[i].node_id,
                .protocol = from->protocol_type,
                .type = from->group_type.len > 0 ? from->group_type : TEXT_NULL,
                .state = from->group_state.len > 0 ? from->group_state : TEXT_NULL,
            };
        }
    }
    qsort(groups.items, groups.n, sizeof *groups.items, groups_compare);
    *ret_groups = groups;
    return admin->n_errors == n_errors;
}

bool groups_check_coordinators(struct admin *admin, const struct metadata_response *metadata)
{
    for (int32_t i = 0; i < metadata->n_topics; i++) {
        const struct metadata_response_topic *topic = &metadata->topics[i];
        int32_t n_leaderless = 0;
        for (int32_t k = 0; k < topic->n_partitions && text_is(topic->name, "__consumer_offsets");
             k++) {
            n_leaderless += topic->partitions[k].leader_id < 0;
        }
        if (n_leaderless > 0) {
            admin_refused(admin, "topic", topic->name, KAFKA_COORDINATOR_NOT_AVAILABLE,
                          arena_printf(&admin->arena,
                                       "groups may be missing, because %d of %d partitions have no "
                                       "leader; see chronikctl status",
                                       n_leaderless, topic->n_partitions));
            return false;
        }
    }
    return true;
}

bool groups_find(struct admin *admin, const char *const *names, size_t n, struct groups *ret_groups)
{
    uint64_t n_errors = admin->n_errors;
    struct groups groups = { .items = admin_items(admin, n, group) };
    for (size_t i = 0; i < n; i++) {
        struct text id = text_of(names[i]);
        struct admin_coordinator found;
        if (!admin_find_coordinator(admin, client_group(id), &found)) {
            return false;
        }
        if (found.error != KAFKA_NONE) {
            admin_refused(admin, "group", id, found.error, TEXT_NULL);
        } else {
            groups.items[groups.n++] = (struct group){
                .id = id,
                .n_members = -1,
                .node = found.node,
                .epoch = -1,
                .assigned_epoch = -1,
            };
        }
    }
    *ret_groups = groups;
    return admin->n_errors == n_errors;
}

/* Takes those of all groups that the name fits, unless an earlier name has taken them. Returns
 * false if the name fits no group. The id of an existing group is never a glob pattern. */
static bool groups_match(const struct groups *all, const char *wanted, bool is_regex,
                         bool *is_taken, struct groups *groups)
{
    const struct group *exact = is_regex ? NULL : groups_get(all, text_of(wanted));
    bool is_found = false;
    for (size_t i = 0; i < all->n; i++) {
        if (exact != NULL ? exact == &all->items[i]
                          : name_matches(wanted, is_regex, all->items[i].id)) {
            if (!is_taken[i]) {
                groups->items[groups->n++] = all->items[i];
            }
            is_found = is_taken[i] = true;
        }
    }
    return is_found;
}

bool groups_find_named(struct admin *admin, const struct metadata_response *metadata,
                       struct names names, struct groups *ret_groups)
{
    struct groups all, groups = { .n = 0 };
    if (!names_have_pattern(names)) {
        return groups_find(admin, names.items, names.n, ret_groups);
    }
    if (!groups_list(admin, metadata, &all)) {
        return false;
    }
    bool is_complete = groups_check_coordinators(admin, metadata);
    bool *is_taken = arena_zalloc_array(&admin->arena, all.n, sizeof *is_taken);
    groups.items = admin_items(admin, all.n, group);
    for (size_t i = 0; i < names.n; i++) {
        if (!groups_match(&all, names.items[i], names.is_regex, is_taken, &groups) && is_complete) {
            admin_refused(admin, "group", text_of(names.items[i]), KAFKA_GROUP_ID_NOT_FOUND,
                          text_of("no group has such a name"));
        }
    }
    *ret_groups = groups;
    return true;
}

/* ---- what their coordinators know -------------------------------------------------------------*/

static struct client_call *group_begin(struct admin *admin, const struct group *group,
                                       const struct wire_api *api, int16_t oldest,
                                       const void *request)
{
    return admin_begin_about(admin, api, oldest, group->node, client_group(group->id), request);
}

void *group_request(struct admin *admin, const struct group *group, const struct wire_api *api,
                    const void *request)
{
    return admin_finish(admin, group_begin(admin, group, api, 0, request));
}

/* Returns NULL if the node coordinates none of the groups. */
static struct client_call *groups_request_members(struct admin *admin, const struct groups *groups,
                                                  int32_t node)
{
    struct describe_groups_request request = { .groups = admin_items(admin, groups->n, text) };
    for (size_t i = 0; i < groups->n; i++) {
        if (groups->items[i].node == node) {
            request.groups[request.n_groups++] = groups->items[i].id;
        }
    }
    return request.n_groups > 0 ? admin_begin(admin, &wire_describe_groups, 0, node, &request)
                                : NULL;
}

/* All offsets of one group; several in one request are newer than many brokers. */
static struct client_call *groups_request_offsets(struct admin *admin, const struct group *group)
{
    if (group_is_share(group)) {
        struct describe_share_group_offsets_request all = { .n_groups = 1 };
        all.groups = admin_items(admin, 1, describe_share_group_offsets_request_group);
        all.groups->group_id = group->id;
        all.groups->n_topics = -1;
        return group_begin(admin, group, &wire_describe_share_group_offsets, 0, &all);
    }
    struct offset_fetch_request_group *asked = admin_items(admin, 1, offset_fetch_request_group);
    asked->group_id = group->id;
    asked->member_epoch = -1;
    asked->n_topics = -1; /* all */
    const struct offset_fetch_request request = {
        .group_id = group->id, /* up to version 7 */
        .n_topics = -1,
        .groups = asked,
        .n_groups = 1,
    };
    return group_begin(admin, group, &wire_offset_fetch, 2, &request);
}

static void groups_add_commit(struct admin *admin, struct group *group, struct group_commit commit)
{
    if (commit.offset < 0 || commit.partition < 0) {
        return;
    }
    group->commits = admin_grow(admin, group->commits, (size_t)group->n_commits, sizeof commit);
    group->commits[group->n_commits++] = commit;
}

/* The name of a topic that is known by its id. */
static struct text groups_topic_name(const struct topics *topics, const struct uuid *id)
{
    for (size_t i = 0; i < topics->n; i++) {
        if (memcmp(&topics->items[i].metadata->topic_id, id, sizeof *id) == 0) {
            return text_of(topics->items[i].name);
        }
    }
    return TEXT_NULL;
}

static void groups_read_offsets(struct admin *admin, const struct topics *topics,
                                struct group *group, const struct client_call *call)
{
    const struct offset_fetch_response *response = admin_response(admin, call);
    int16_t error = KAFKA_COORDINATOR_NOT_AVAILABLE;
    if (response != NULL) {
        error = (int16_t)(response->n_groups == 1 ? response->groups->error : response->error);
    }
    bool is_unavailable = error == KAFKA_COORDINATOR_NOT_AVAILABLE ||
                          error == KAFKA_COORDINATOR_LOAD_IN_PROGRESS ||
                          error == KAFKA_NOT_COORDINATOR;
    group->error = (int16_t)(is_unavailable ? error : KAFKA_NONE);
    group->is_unanswered = response == NULL;
    for (int32_t t = 0; response != NULL && t < response->n_topics; t++) {
        const struct offset_fetch_response_topic *topic = &response->topics[t];
        for (int32_t i = 0; i < topic->n_partitions; i++) {
            const struct offset_fetch_response_partition *p = &topic->partitions[i];
            groups_add_commit(admin, group,
                              (struct group_commit){ topic->name, p->partition_index,
                                                     p->committed_offset, p->committed_leader_epoch,
                                                     -1, -1, -1 });
        }
    }
    for (int32_t t = 0;
         response != NULL && response->n_groups == 1 && t < response->groups->n_topics; t++) {
        const struct offset_fetch_response_group_topic *topic = &response->groups->topics[t];
        bool by_id = call->version >= 10;
        struct text name = by_id ? groups_topic_name(topics, &topic->topic_id) : topic->name;
        for (int32_t i = 0; name.data != NULL && i < topic->n_partitions; i++) {
            const struct offset_fetch_response_group_partition *p = &topic->partitions[i];
            groups_add_commit(admin, group,
                              (struct group_commit){ name, p->partition_index, p->committed_offset,
                                                     p->committed_leader_epoch, -1, -1, -1 });
        }
    }
}

static void groups_read_start_offsets(struct admin *admin, struct group *group,
                                      const struct client_call *call)
{
    const struct describe_share_group_offsets_response *response = admin_response(admin, call);
    if (response == NULL || response->n_groups != 1) {
        return;
    }
    if (response->groups->error != KAFKA_NONE) {
        admin_refused(admin, "group", group->id, response->groups->error,
                      response->groups->error_message);
    }
    for (int32_t t = 0; t < response->groups->n_topics; t++) {
        const struct describe_share_group_offsets_response_topic *topic =
            &response->groups->topics[t];
        for (int32_t i = 0; i < topic->n_partitions; i++) {
            const struct describe_share_group_offsets_response_partition *p = &topic->partitions[i];
            if (p->error == KAFKA_NONE) {
                groups_add_commit(admin, group,
                                  (struct group_commit){ topic->topic_name, p->partition_index,
                                                         p->start_offset, p->leader_epoch, -1,
                                                         p->lag, -1 });
            } else if (p->error != KAFKA_UNKNOWN_TOPIC_OR_PARTITION) {
                admin_refused(admin, "topic", topic->topic_name, p->error, p->error_message);
            }
        }
    }
}

struct group *groups_get(const struct groups *groups, struct text id)
{
    for (size_t i = 0; i < groups->n; i++) {
        if (text_equal(groups->items[i].id, id)) {
            return &groups->items[i];
        }
    }
    return NULL;
}

/* Decodes the assignment of a classic member, which is in the consumer protocol's format. */
static struct group_assignment groups_decode_assignment(struct admin *admin, struct bytes from)
{
    enum { NEWEST = 3 };
    struct member_assignment assignment;
    int16_t version = from.len >= 2 ? (int16_t)load_be16(from.data) : -1;
    if (version < 0 ||
        wire_decode(client_member_assignment.request, (int16_t)min_i64(version, NEWEST), false,
                    bytes_part(from, 2, from.len - 2), &admin->responses, &assignment, NULL)
                .result != WIRE_OK) {
        return (struct group_assignment){ .n_topics = 0 };
    }
    return (struct group_assignment){ assignment.topics, assignment.n_topics };
}

static void groups_read_classic(struct admin *admin, const struct groups *groups,
                                const struct describe_groups_response *response)
{
    for (int32_t i = 0; i < response->n_groups; i++) {
        const struct describe_groups_response_group *from = &response->groups[i];
        struct group *group = groups_get(groups, from->group_id);
        if (group == NULL || from->error != KAFKA_NONE || text_is(from->group_state, "Dead")) {
            continue; /* the group is missing, or of another type */
        }
        group->state = from->group_state;
        group->protocol = from->protocol_type;
        group->assignor = from->protocol_data;
        group->type = group->type.len > 0 ? group->type : text_of("classic");
        group->members = admin_items(admin, from->n_members, group_member);
        group->n_members = from->n_members;
        for (int32_t k = 0; k < from->n_members; k++) {
            const struct describe_groups_response_member *m = &from->members[k];
            group->members[k] = (struct group_member){ .id = m->member_id,
                                                       .client = m->client_id,
                                                       .host = m->client_host,
                                                       .instance = m->group_instance_id,
                                                       .epoch = -1,
                                                       .protocol = -1 };
            if (text_is(from->protocol_type, "consumer")) {
                group->members[k].now = groups_decode_assignment(admin, m->member_assignment);
            }
        }
    }
}

static struct group_assignment
groups_copy_assignment(struct admin *admin,
                       const struct consumer_group_describe_response_assignment *from)
{
    struct member_assignment_topic *topics =
        admin_items(admin, from->n_topic_partitions, member_assignment_topic);
    for (int32_t t = 0; t < from->n_topic_partitions; t++) {
        const struct consumer_group_describe_response_topic *topic = &from->topic_partitions[t];
        topics[t] = (struct member_assignment_topic){
            .name = topic->topic_name,
            .partitions = topic->partitions,
            .n_partitions = topic->n_partitions,
        };
    }
    return (struct group_assignment){ topics, from->n_topic_partitions };
}

static void groups_read_consumer(struct admin *admin, struct group *group,
                                 const struct consumer_group_describe_response_group *from)
{
    group->state = from->group_state;
    group->assignor = from->assignor_name;
    group->type = text_of("consumer");
    group->epoch = from->group_epoch;
    group->assigned_epoch = from->assignment_epoch;
    group->members = admin_items(admin, from->n_members, group_member);
    group->n_members = from->n_members;
    for (int32_t k = 0; k < from->n_members; k++) {
        const struct consumer_group_describe_response_member *m = &from->members[k];
        group->members[k] = (struct group_member){
            .id = m->member_id,
            .client = m->client_id,
            .host = m->client_host,
            .instance = m->instance_id,
            .now = groups_copy_assignment(admin, &m->assignment),
            .then = groups_copy_assignment(admin, &m->target_assignment),
            .epoch = m->member_epoch,
            .protocol = m->member_type,
        };
    }
}

/* Appends a struct member_assignment_topic for each input topic of each of the tasks. */
static void groups_put_tasks(const struct streams_group_describe_response_topology *topology,
                             const struct streams_group_describe_response_task_set *tasks,
                             int32_t n, struct buf *topics)
{
    for (int32_t i = 0; topology != NULL && i < topology->n_subtopologies; i++) {
        const struct streams_group_describe_response_subtopology *sub = &topology->subtopologies[i];
        for (int32_t k = 0; k < n; k++) {
            bool is_its = text_equal(tasks[k].subtopology_id, sub->subtopology_id);
            for (int32_t t = 0;
                 is_its && t < sub->n_source_topics + sub->n_repartition_source_topics; t++) {
                const struct member_assignment_topic topic = {
                    .name = t < sub->n_source_topics
                                ? sub->source_topics[t]
                                : sub->repartition_source_topics[t - sub->n_source_topics].name,
                    .partitions = tasks[k].partitions,
                    .n_partitions = tasks[k].n_partitions,
                };
                buf_put(topics, &topic, sizeof topic);
            }
        }
    }
}

/* The input partitions of the active tasks, or else of the standby and warm-up tasks. */
static struct group_assignment groups_task_partitions(
    struct admin *admin, const struct streams_group_describe_response_topology *topology,
    const struct streams_group_describe_response_assignment *from, bool of_active)
{
    struct buf topics = { 0 };
    if (of_active) {
        groups_put_tasks(topology, from->active_tasks, from->n_active_tasks, &topics);
    } else {
        groups_put_tasks(topology, from->standby_tasks, from->n_standby_tasks, &topics);
        groups_put_tasks(topology, from->warmup_tasks, from->n_warmup_tasks, &topics);
    }
    struct group_assignment assignment = { .n_topics =
                                               (int32_t)(topics.len / sizeof *assignment.topics) };
    assignment.topics = topics.len > 0 ? arena_dup(&admin->arena, topics.data, topics.len) : NULL;
    buf_release(&topics);
    return assignment;
}

static void groups_read_streams(struct admin *admin, struct group *group,
                                const struct streams_group_describe_response_group *from)
{
    group->type = text_of("streams");
    group->state = from->group_state;
    group->assignor = from->assignor_name;
    group->epoch = from->group_epoch;
    group->assigned_epoch = from->assignment_epoch;
    group->members = admin_items(admin, from->n_members, group_member);
    group->n_members = from->n_members;
    for (int32_t k = 0; k < from->n_members; k++) {
        const struct streams_group_describe_response_member *m = &from->members[k];
        group->members[k] = (struct group_member){
            .id = m->member_id,
            .client = m->client_id,
            .host = m->client_host,
            .instance = m->instance_id,
            .now = groups_task_partitions(admin, from->topology, &m->assignment, true),
            .then = groups_task_partitions(admin, from->topology, &m->target_assignment, true),
            .standby = groups_task_partitions(admin, from->topology, &m->assignment, false),
            .epoch = m->member_epoch,
            .protocol = !m->is_classic,
        };
    }
}

static void groups_read_share(struct admin *admin, struct group *group,
                              const struct share_group_describe_response_group *from)
{
    group->type = text_of("share");
    group->state = from->group_state;
    group->assignor = from->assignor_name;
    group->epoch = from->group_epoch;
    group->assigned_epoch = from->assignment_epoch;
    group->members = admin_items(admin, from->n_members, group_member);
    group->n_members = from->n_members;
    for (int32_t k = 0; k < from->n_members; k++) {
        const struct share_group_describe_response_member *m = &from->members[k];
        int32_t n_topics = m->assignment.n_topic_partitions;
        struct member_assignment_topic *topics =
            admin_items(admin, n_topics, member_assignment_topic);
        for (int32_t t = 0; t < n_topics; t++) {
            topics[t].name = m->assignment.topic_partitions[t].topic_name;
            topics[t].partitions = m->assignment.topic_partitions[t].partitions;
            topics[t].n_partitions = m->assignment.topic_partitions[t].n_partitions;
        }
        group->members[k] = (struct group_member){
            .id = m->member_id,
            .client = m->client_id,
            .host = m->client_host,
            .now = { topics, n_topics },
            .then = { topics, n_topics },
            .epoch = m->member_epoch,
            .protocol = 1,
        };
    }
}

/* Describes the groups that are still unknown as groups of the type that `api` is for. Older
 * brokers have none of these requests. */
static void groups_describe_others(struct admin *admin, const struct groups *groups,
                                   const struct wire_api *api)
{
    struct client_call **calls = arena_zalloc_array(&admin->arena, groups->n, sizeof *calls);
    bool of_streams = api == &wire_streams_group_describe,
         of_share = api == &wire_share_group_describe;
    for (size_t i = 0; i < groups->n; i++) {
        struct group *group = &groups->items[i];
        const struct consumer_group_describe_request consumer = { .group_ids = &group->id,
                                                                  .n_group_ids = 1 };
        const struct streams_group_describe_request streams = { .group_ids = &group->id,
                                                                .n_group_ids = 1 };
        const struct share_group_describe_request share = { .group_ids = &group->id,
                                                            .n_group_ids = 1 };
        if (group->n_members < 0) {
            calls[i] = admin_begin(admin, api, 0, group->node,
                                   of_streams ? (const void *)&streams
                                   : of_share ? (const void *)&share
                                              : &consumer);
        }
    }
    admin_wait(admin);
    for (size_t i = 0; i < groups->n; i++) {
        if (calls[i] == NULL || calls[i]->error != 0) {
            continue;
        }
        const struct consumer_group_describe_response *consumer = calls[i]->response;
        const struct streams_group_describe_response *streams = calls[i]->response;
        const struct share_group_describe_response *share = calls[i]->response;
        if (of_share && share->n_groups == 1 && share->groups->error == KAFKA_NONE) {
            groups_read_share(admin, &groups->items[i], share->groups);
        } else if (of_streams && streams->n_groups == 1 && streams->groups->error == KAFKA_NONE) {
            groups_read_streams(admin, &groups->items[i], streams->groups);
        } else if (!of_streams && !of_share && consumer->n_groups == 1 &&
                   consumer->groups->error == KAFKA_NONE) {
            groups_read_consumer(admin, &groups->items[i], consumer->groups);
        }
    }
}

static int groups_compare_commits(const void *a, const void *b)
{
    const struct group_commit *first = a, *second = b;
    int order = text_compare(first->topic, second->topic);
    return order != 0
               ? order
               : (first->partition > second->partition) - (first->partition < second->partition);
}

/* Sets the call to each broker in `members`, or NULL, and leaves their failures to the caller. */
static void groups_read_members(struct admin *admin, const struct metadata_response *metadata,
                                struct groups *groups, struct client_call **members)
{
    for (int32_t i = 0; i < metadata->n_brokers; i++) {
        members[i] = groups_request_members(admin, groups, metadata->brokers[i].node_id);
    }
    admin_wait(admin);
    for (int32_t i = 0; i < metadata->n_brokers; i++) {
        if (members[i] != NULL && members[i]->error == 0) {
            groups_read_classic(admin, groups, members[i]->response);
        }
    }
    groups_describe_others(admin, groups, &wire_consumer_group_describe);
    groups_describe_others(admin, groups, &wire_streams_group_describe);
    groups_describe_others(admin, groups, &wire_share_group_describe);
}

/* Reads the members, and requests the offsets. Only the latter requests follow a coordinator, so
 * the function returns false if a group's members were asked of a node that lacked the role, or
 * that has responded only later. */
static bool groups_ask(struct admin *admin, const struct topics *topics, struct groups *groups,
                       struct client_call **members, struct client_call **offsets)
{
    bool is_settled = true;
    groups_read_members(admin, topics->metadata, groups, members);
    for (size_t i = 0; i < groups->n; i++) {
        offsets[i] = groups_request_offsets(admin, &groups->items[i]);
    }
    admin_wait(admin);
    for (size_t i = 0; i < groups->n; i++) {
        struct client_call *call = offsets[i];
        nodes_await(admin, call);
        if (call->error == 0 && call->refusal == KAFKA_NONE) {
            for (int32_t k = 0; k < topics->metadata->n_brokers; k++) {
                is_settled &=
                    members[k] == NULL || members[k]->node != call->node || members[k]->error == 0;
            }
            is_settled &= !call->is_redirected && call->node == groups->items[i].node;
            groups->items[i].node = call->node;
        }
    }
    return is_settled;
}

bool groups_read(struct admin *admin, const struct topics *topics, struct groups *groups)
{
    uint64_t n_errors = admin->n_errors;
    struct client_call **offsets = arena_zalloc_array(&admin->arena, groups->n, sizeof *offsets);
    struct client_call **members =
        arena_zalloc_array(&admin->arena, (size_t)topics->metadata->n_brokers, sizeof *members);
    if (!groups_ask(admin, topics, groups, members, offsets)) {
        groups_ask(admin, topics, groups, members, offsets);
    }
    for (int32_t i = 0; i < topics->metadata->n_brokers; i++) {
        if (members[i] != NULL) {
            admin_response(admin, members[i]);
        }
    }
    for (size_t i = 0; i < groups->n; i++) {
        struct group *group = &groups->items[i];
        if (group_is_share(group)) {
            groups_read_start_offsets(admin, group, offsets[i]);
        } else {
            groups_read_offsets(admin, topics, group, offsets[i]);
        }
        if (group->n_commits > 0) {
            qsort(group->commits, (size_t)group->n_commits, sizeof *group->commits,
                  groups_compare_commits);
        }
    }
    return admin->n_errors == n_errors;
}

static void groups_mark_topic(const struct topics *topics, struct text name, bool *is_used)
{
    const struct topic *topic = topics_find(topics, name);
    if (topic != NULL) {
        is_used[topic - topics->items] = true;
    }
}

void groups_measure(struct admin *admin, const struct topics *topics, const struct groups *groups)
{
    struct topics used = { .metadata = topics->metadata,
                           .items = admin_items(admin, topics->n, topic) };
    bool *is_used = arena_zalloc_array(&admin->arena, topics->n, sizeof *is_used);
    for (size_t i = 0; i < groups->n; i++) {
        const struct group *group = &groups->items[i];
        for (int32_t k = 0; k < group->n_commits; k++) {
            groups_mark_topic(topics, group->commits[k].topic, is_used);
        }
        for (int32_t k = 0; k < group->n_members; k++) {
            for (int32_t t = 0; t < group->members[k].now.n_topics; t++) {
                groups_mark_topic(topics, group->members[k].now.topics[t].name, is_used);
            }
        }
        for (int32_t k = 0; group->history != NULL && k < group->history->n_positions; k++) {
            groups_mark_topic(topics, group->history->positions[k].topic, is_used);
        }
    }
    for (size_t i = 0; i < topics->n; i++) {
        if (is_used[i]) {
            used.items[used.n++] = topics->items[i]; /* shares the stats */
        }
    }
    topics_measure(admin, &used);
}

/* ---- what was read ----------------------------------------------------------------------------*/

bool group_is_missing(const struct group *group)
{
    return group->n_members < 0 && group->n_commits == 0;
}

int64_t group_partition_lag(const struct topics *topics, const struct group_commit *commit)
{
    int64_t end = groups_end(topics, commit);
    return commit->lag >= 0 ? commit->lag : end < 0 ? -1 : max_i64(0, end - commit->offset);
}

int64_t groups_end(const struct topics *topics, const struct group_commit *commit)
{
    const struct topic *topic = topics_find(topics, commit->topic);
    bool is_there = topic != NULL && commit->partition >= 0 &&
                    commit->partition < topic->metadata->n_partitions;
    return is_there ? topic->stats[commit->partition].end : -1;
}

const struct group_member *group_owner(const struct group *group, struct text topic,
                                       int32_t partition)
{
    const struct group_member *owner = NULL;
    for (int32_t i = 0; i < group->n_members && (owner == NULL || group_is_share(group)); i++) {
        const struct group_assignment *assignment = &group->members[i].now;
        for (int32_t t = 0; t < assignment->n_topics; t++) {
            const struct member_assignment_topic *assigned = &assignment->topics[t];
            if (text_equal(assigned->name, topic) &&
                ids_have(assigned->partitions, assigned->n_partitions, partition)) {
                if (owner != NULL && owner != &group->members[i]) {
                    return NULL;
                }
                owner = &group->members[i];
            }
        }
    }
    return owner;
}

const struct group_commit *group_committed(const struct group *group, struct text topic,
                                           int32_t partition)
{
    const struct group_commit wanted = { .topic = topic, .partition = partition };
    return group->n_commits > 0 ? bsearch(&wanted, group->commits, (size_t)group->n_commits,
                                          sizeof wanted, groups_compare_commits)
                                : NULL;
}

int32_t group_assignment_size(const struct group_assignment *assignment)
{
    int32_t n = 0;
    for (int32_t i = 0; i < assignment->n_topics; i++) {
        n += assignment->topics[i].n_partitions;
    }
    return n;
}
