/* The console's own queries: lists that are quick however large the cluster is, and places in
 * time. Each answer is an array a line, as ten thousand objects would name their fields ten
 * thousand times.
 *
 *   about               [profile, brokers, user, version]
 *   preview WORD…       [command line, what the command does]; runs nothing
 *   overview            the rows of `status` and of `node list`, and [topics, partitions]
 *                       without internal ones: one cluster view for the first page
 *   names               [topic, partitions, replicas, offline, under-replicated, internal]
 *   groups              [group, state, type]
 *   lags GROUP…         [group, lag, topics]; null: not known
 *   readers TOPIC       [group, state, lag] of the groups that have offsets of it
 *   times TOPIC TIME…   [time, [offset of each partition]]: of the first record from that time on,
 *                       in ms since 1970; null: not known, -1: there is none. -1 asks for the end,
 *                       -2 for the start
 *   read …              read.c
 *   send …              send.c
 *   clients …, pushed …, subscriptions, subscribe …     telemetry.c */
#include "console.h"

#include "tools/admin/groups.h"
#include "tools/admin/cluster_view.h"

#include <chronik/base/version.h>

enum { TIMES_MAX = 100, READERS_MAX = 1000 /* groups that are looked through */ };

/* ---- about ------------------------------------------------------------------------------------*/

/* Prints the profile, the bootstrap servers, the user and the version of chronikctl. */
static void query_about(struct ctl *ctl, size_t n_words, char *const *words)
{
    (void)n_words, (void)words;
    buf_put_u8(&ctl->out, '[');
    text_put_json(ctl->profile != NULL ? text_of(ctl->profile) : text_of(""), &ctl->out);
    buf_put_u8(&ctl->out, ',');
    text_put_json(ctl->bootstrap, &ctl->out);
    buf_put_u8(&ctl->out, ',');
    text_put_json(ctl->has_login ? ctl->login.user : text_of(""), &ctl->out);
    buf_printf(&ctl->out, ",\"%s\"]\n", version_of_build);
}

/* Prints the canonical form of a command line and its summary, without running the command. */
static void query_preview(struct ctl *ctl, size_t n_words, char *const *words)
{
    struct args args;
    struct buf line = { 0 };
    if (!args_parse(&args, n_words, words, &ctl->arena, &line) || args.command == NULL) {
        ctl_fail(ctl, CTL_USAGE, "%.*s", (int)line.len, (char *)line.data);
        buf_release(&line);
        return;
    }
    args_put_line(&args, &line);
    buf_put_u8(&ctl->out, '[');
    text_put_json(text_part((char *)line.data, line.len), &ctl->out);
    buf_put_u8(&ctl->out, ',');
    text_put_json(text_of(args.command->brief), &ctl->out);
    buf_put(&ctl->out, "]\n", 2);
    buf_release(&line);
}

/* ---- the first page ---------------------------------------------------------------------------*/

static void query_overview(struct ctl *ctl, size_t n_words, char *const *words)
{
    struct cluster_view view;
    int64_t n_topics = 0, n_partitions = 0;
    (void)n_words, (void)words;
    if (!cluster_view_collect(ctl, &view)) {
        return;
    }
    output_init(&ctl->output, command_find("status", "")->columns, true, &ctl->arena, &ctl->out);
    cluster_view_put_checks(ctl, &view);
    output_change(&ctl->output, command_find("node", "list")->columns);
    cluster_view_put_nodes(ctl, &view);
    output_release(&ctl->output);
    ctl->output = (struct output){ .n_cells = 0 };
    for (size_t i = 0; i < view.topics.n; i++) {
        const struct metadata_response_topic *topic = view.topics.items[i].metadata;
        n_topics += !topic->is_internal;
        n_partitions += topic->is_internal ? 0 : topic->n_partitions;
    }
    buf_printf(&ctl->out, "[%lld,%lld]\n", (long long)n_topics, (long long)n_partitions);
}

/* ---- topics -----------------------------------------------------------------------------------*/

static void query_put_name(struct ctl *ctl, const struct metadata_response_topic *topic)
{
    int32_t replicas = 0, n_offline = 0, n_lacking = 0;
    for (int32_t i = 0; i < topic->n_partitions; i++) {
        const struct metadata_response_partition *p = &topic->partitions[i];
        replicas = (int32_t)max_i64(replicas, p->n_replica_nodes);
        n_offline += p->leader_id < 0;
        n_lacking += p->n_isr_nodes < p->n_replica_nodes;
    }
    buf_put_u8(&ctl->out, '[');
    text_put_json(topic->name, &ctl->out);
    buf_printf(&ctl->out, ",%d,%d,%d,%d,%d]\n", topic->n_partitions, replicas, n_offline, n_lacking,
               topic->is_internal);
}

static void query_names(struct ctl *ctl, size_t n_words, char *const *words)
{
    const struct metadata_request request = { .n_topics = -1 };
    const struct metadata_response *response =
        ctl_request(ctl, &wire_metadata, 1, CLIENT_ANY, &request);
    (void)n_words, (void)words;
    for (int32_t i = 0; response != NULL && i < response->n_topics; i++) {
        const struct metadata_response_topic *topic = &response->topics[i];
        if (topic->error == KAFKA_NONE || topic->error == KAFKA_LEADER_NOT_AVAILABLE) {
            query_put_name(ctl, topic);
        }
    }
}

const struct metadata_response *query_topic(struct ctl *ctl, const char *name)
{
    struct metadata_request_topic topic = { .name = text_of(name) };
    const struct metadata_request request = { .topics = &topic, .n_topics = 1 };
    /* Before version 4 a query for a topic creates it. */
    const struct metadata_response *response =
        ctl_request(ctl, &wire_metadata, 4, CLIENT_ANY, &request);
    if (response != NULL && response->n_topics == 1 && response->topics->error != KAFKA_NONE &&
        response->topics->error != KAFKA_LEADER_NOT_AVAILABLE) {
        ctl_refused(ctl, "topic", topic.name, response->topics->error, TEXT_NULL);
    }
    bool is_there = response != NULL && response->n_topics == 1 && ctl->code == CTL_OK;
    return is_there ? response : NULL;
}

/* ---- groups -----------------------------------------------------------------------------------*/

static void query_put_groups(struct ctl *ctl, const struct list_groups_response *response)
{
    for (int32_t i = 0; i < response->n_groups; i++) {
        const struct list_groups_response_group *group = &response->groups[i];
        buf_put_u8(&ctl->out, '[');
        text_put_json(group->group_id, &ctl->out);
        buf_put_u8(&ctl->out, ',');
        text_put_json(group->group_state, &ctl->out);
        buf_put_u8(&ctl->out, ',');
        text_put_json(group->group_type.len > 0 ? group->group_type : group->protocol_type,
                      &ctl->out);
        buf_put(&ctl->out, "]\n", 2);
    }
}

/* Each broker lists the groups that it coordinates. */
static void query_groups(struct ctl *ctl, size_t n_words, char *const *words)
{
    const struct metadata_request request = { .n_topics = 0 };
    const struct metadata_response *metadata =
        ctl_request(ctl, &wire_metadata, 1, CLIENT_ANY, &request);
    int32_t n = metadata != NULL ? metadata->n_brokers : 0;
    struct client_call **calls = arena_zalloc_array(&ctl->arena, (size_t)n, sizeof *calls);
    (void)n_words, (void)words;
    for (int32_t i = 0; i < n; i++) {
        calls[i] = ctl_begin(ctl, &wire_list_groups, 0, metadata->brokers[i].node_id,
                             &list_groups_request_default);
    }
    ctl_wait(ctl);
    for (int32_t i = 0; i < n; i++) {
        const struct list_groups_response *response = ctl_response(ctl, calls[i]);
        if (response != NULL && response->error != KAFKA_NONE) {
            ctl_fail(ctl, CTL_FAILED, "node %d: %s", metadata->brokers[i].node_id,
                     kafka_error_text(response->error));
        } else if (response != NULL) {
            query_put_groups(ctl, response);
        }
    }
}

/* For the groups in sight: `group describe` would also read a batch of each partition. */
static void query_lags(struct ctl *ctl, size_t n_words, char *const *words)
{
    struct topics topics;
    struct groups groups;
    if (!topics_read_all(ctl, &topics) ||
        !groups_find(ctl, (const char *const *)words, n_words, &groups)) {
        return;
    }
    groups_read(ctl, &topics, &groups);
    groups_measure(ctl, &topics, &groups);
    for (size_t i = 0; i < groups.n; i++) {
        const struct group *group = &groups.items[i];
        struct text last = TEXT_NULL; /* the offsets are sorted by topic */
        int64_t lag = group_lag(&topics, group), n_topics = 0;
        for (int32_t k = 0; k < group->n_commits; k++) {
            const struct group_commit *commit = &group->commits[k];
            n_topics += !text_equal(last, commit->topic);
            last = commit->topic;
        }
        buf_put_u8(&ctl->out, '[');
        text_put_json(group->id, &ctl->out);
        if (lag < 0) {
            buf_printf(&ctl->out, ",null,%lld]\n", (long long)n_topics);
        } else {
            buf_printf(&ctl->out, ",%lld,%lld]\n", (long long)lag, (long long)n_topics);
        }
    }
}

/* Only the offsets of each group tell whether it reads the topic. */
static void query_readers(struct ctl *ctl, size_t n_words, char *const *words)
{
    struct topics topics;
    struct groups groups;
    if (n_words != 1 || !topics_read_all(ctl, &topics) ||
        !groups_list(ctl, topics.metadata, &groups)) {
        return;
    }
    struct topic *topic = topics_find(&topics, text_of(words[0]));
    if (topic == NULL || groups.n > READERS_MAX) {
        ctl_fail(ctl, CTL_FAILED,
                 topic == NULL ? "there is no such topic"
                               : "there are too many groups to look through");
        return;
    }
    const struct topics only = { .metadata = topics.metadata, .items = topic, .n = 1 };
    groups_read(ctl, &topics, &groups);
    topics_measure(ctl, &only);
    for (size_t i = 0; i < groups.n; i++) {
        const struct group *group = &groups.items[i];
        int64_t lag = 0;
        bool reads = false;
        for (int32_t k = 0; k < group->n_commits; k++) {
            const struct group_commit *commit = &group->commits[k];
            if (text_is(commit->topic, words[0])) {
                reads = true;
                lag += max_i64(0, group_partition_lag(&topics, commit));
            }
        }
        if (reads) {
            buf_put_u8(&ctl->out, '[');
            text_put_json(group->id, &ctl->out);
            buf_put_u8(&ctl->out, ',');
            text_put_json(group->state, &ctl->out);
            buf_printf(&ctl->out, ",%lld]\n", (long long)lag);
        }
    }
}

/* ---- places in time ---------------------------------------------------------------------------*/

static struct client_call *query_ask_time(struct ctl *ctl,
                                          const struct metadata_response_topic *topic, int32_t node,
                                          int64_t time)
{
    struct list_offsets_request_topic *to = ctl_items(ctl, 1, list_offsets_request_topic);
    struct list_offsets_request request = {
        .replica_id = -1, .timeout_ms = 5000, .topics = to, .n_topics = 1
    };
    to->name = topic->name;
    to->partitions = ctl_items(ctl, topic->n_partitions, list_offsets_request_partition);
    for (int32_t i = 0; i < topic->n_partitions; i++) {
        if (topic->partitions[i].leader_id == node) {
            to->partitions[to->n_partitions++] = (struct list_offsets_request_partition){
                .partition_index = topic->partitions[i].partition_index,
                .current_leader_epoch = -1,
                .timestamp = time,
            };
        }
    }
    return to->n_partitions > 0 ? ctl_begin(ctl, &wire_list_offsets, 1, node, &request) : NULL;
}

static void query_put_time(struct ctl *ctl, const struct metadata_response *metadata, int64_t time)
{
    enum { NOT_KNOWN = -2 };
    const struct metadata_response_topic *topic = metadata->topics;
    int32_t n = topic->n_partitions;
    int64_t *offsets = arena_zalloc_array(&ctl->arena, (size_t)n, sizeof *offsets);
    struct client_call **calls =
        arena_zalloc_array(&ctl->arena, (size_t)metadata->n_brokers, sizeof *calls);
    for (int32_t i = 0; i < n; i++) {
        offsets[i] = NOT_KNOWN;
    }
    for (int32_t i = 0; i < metadata->n_brokers; i++) {
        calls[i] = query_ask_time(ctl, topic, metadata->brokers[i].node_id, time);
    }
    ctl_wait(ctl);
    for (int32_t i = 0; i < metadata->n_brokers; i++) {
        const struct list_offsets_response *response =
            calls[i] != NULL && calls[i]->error == 0 ? calls[i]->response : NULL;
        for (int32_t k = 0;
             response != NULL && response->n_topics == 1 && k < response->topics->n_partitions;
             k++) {
            const struct list_offsets_response_partition *p = &response->topics->partitions[k];
            if (p->error == KAFKA_NONE && p->partition_index >= 0 && p->partition_index < n) {
                offsets[p->partition_index] = p->offset;
            }
        }
    }
    buf_printf(&ctl->out, "[%lld,[", (long long)time);
    for (int32_t i = 0; i < n; i++) {
        const char *comma = i > 0 ? "," : "";
        if (offsets[i] == NOT_KNOWN) {
            buf_printf(&ctl->out, "%snull", comma);
        } else {
            buf_printf(&ctl->out, "%s%lld", comma, (long long)offsets[i]);
        }
    }
    buf_put(&ctl->out, "]]\n", 3);
}

/* Looks up the offsets of one timestamp at a time: each lookup may make a broker read its disk. */
static void query_times(struct ctl *ctl, size_t n_words, char *const *words)
{
    const struct metadata_response *metadata = n_words > 0 ? query_topic(ctl, words[0]) : NULL;
    for (size_t i = 1; metadata != NULL && i < n_words && i <= TIMES_MAX; i++) {
        int64_t time;
        if (text_to_i64(text_of(words[i]), &time)) {
            query_put_time(ctl, metadata, time);
        }
    }
}

/* ---- all of them ------------------------------------------------------------------------------*/

static const struct query OWN_QUERIES[] = {
    { "about", query_about },         { "overview", query_overview },
    { "names", query_names },         { "groups", query_groups },
    { "lags", query_lags },           { "readers", query_readers },
    { "times", query_times },         { "read", query_read },
    { "send", query_send },           { "clients", query_clients },
    { "pushed", query_pushed },       { "subscriptions", query_subscriptions },
    { "subscribe", query_subscribe }, { "preview", query_preview },
};

const struct query *query_find(const char *name)
{
    for (size_t i = 0; i < countof(OWN_QUERIES); i++) {
        if (strcmp(OWN_QUERIES[i].name, name) == 0) {
            return &OWN_QUERIES[i];
        }
    }
    return NULL;
}
