/* The console's own queries: lists that are quick however large the cluster is, and places in
 * time. Each answer is an array a line, as ten thousand objects would name their fields ten
 * thousand times.
 *
 *   about               [profile, brokers, user, version, is shared]
 *   names               [topic, partitions, replicas, offline, under-replicated, internal]
 *   groups              [group, state, type]
 *   subjects            [subject] of the schema registry
 *   lags GROUP…         [group, lag, topics, verdict, warning]; null or "": not known, or none
 *   readers TOPIC       [group, state, lag, verdict, warning] of the groups that read it
 *   times TOPIC TIME…   [time, [offset of each partition]]: of the first record from that time on,
 *                       in ms since 1970; null: not known, -1: there is none. -1 asks for the end,
 *                       -2 for the start
 *   rights …            offers.c
 *   read …              read.c
 *   send …, encodings … send.c
 *   resend …            resend.c
 *   clients …, pushed …, subscriptions, subscribe …     telemetry.c */
#include "console.h"

#include "tools/admin/groups.h"
#include "tools/admin/requests.h"
#include "tools/admin/offsets.h"
#include "tools/shell/schemas/client.h"

#include <chronik/base/json.h>
#include <chronik/base/version.h>

enum { TIMES_MAX = 100, READERS_MAX = 1000 /* groups that are looked through */ };

/* ---- about ------------------------------------------------------------------------------------*/

/* Prints the profile, the bootstrap servers, the user and the version of chronikctl. */
static void query_about(struct shell *shell, size_t n_words, char *const *words)
{
    (void)n_words, (void)words;
    struct json_writer w = { .out = &shell->out };
    json_begin_array(&w, NULL);
    json_put_string(&w, NULL, shell->profile);
    json_put_text(&w, NULL, shell->bootstrap);
    json_put_text(&w, NULL, shell->has_login ? shell->login.user : TEXT_NULL);
    json_put_string(&w, NULL, version_of_build);
    json_put_bool(&w, NULL, shell->is_visitor);
    json_end_array(&w);
    json_end_line(&w);
}

/* ---- topics -----------------------------------------------------------------------------------*/

static void query_put_name(struct shell *shell, const struct metadata_response_topic *topic)
{
    int32_t replicas = 0, n_offline = 0, n_lacking = 0;
    for (int32_t i = 0; i < topic->n_partitions; i++) {
        const struct metadata_response_partition *p = &topic->partitions[i];
        replicas = (int32_t)max_i64(replicas, p->n_replica_nodes);
        n_offline += p->leader_id < 0;
        n_lacking += p->n_isr_nodes < p->n_replica_nodes;
    }
    struct json_writer w = { .out = &shell->out };
    json_begin_array(&w, NULL);
    json_put_text(&w, NULL, topic->name);
    json_put_int(&w, NULL, topic->n_partitions);
    json_put_int(&w, NULL, replicas);
    json_put_int(&w, NULL, n_offline);
    json_put_int(&w, NULL, n_lacking);
    json_put_int(&w, NULL, topic->is_internal);
    json_end_array(&w);
    json_end_line(&w);
}

static void query_names(struct shell *shell, size_t n_words, char *const *words)
{
    const struct metadata_response *response = admin_metadata(shell->admin, NULL, 0);
    (void)n_words, (void)words;
    for (int32_t i = 0; response != NULL && i < response->n_topics; i++) {
        const struct metadata_response_topic *topic = &response->topics[i];
        if (topic->error == KAFKA_NONE || topic->error == KAFKA_LEADER_NOT_AVAILABLE) {
            query_put_name(shell, topic);
        }
    }
}

const struct metadata_response *query_topic(struct shell *shell, const char *name)
{
    const struct metadata_response *response = admin_metadata(shell->admin, &name, 1);
    if (response != NULL && response->n_topics == 1 && response->topics->error != KAFKA_NONE &&
        response->topics->error != KAFKA_LEADER_NOT_AVAILABLE) {
        shell_refused(shell, "topic", text_of(name), response->topics->error, TEXT_NULL);
    }
    bool is_there = response != NULL && response->n_topics == 1 && shell->code == CTL_OK;
    return is_there ? response : NULL;
}

/* ---- groups -----------------------------------------------------------------------------------*/

static void query_put_groups(struct shell *shell, const struct list_groups_response *response)
{
    for (int32_t i = 0; i < response->n_groups; i++) {
        const struct list_groups_response_group *group = &response->groups[i];
        struct json_writer w = { .out = &shell->out };
        json_begin_array(&w, NULL);
        json_put_text(&w, NULL, group->group_id);
        json_put_text(&w, NULL, group->group_state);
        json_put_text(&w, NULL,
                      group->group_type.len > 0 ? group->group_type : group->protocol_type);
        json_end_array(&w);
        json_end_line(&w);
    }
}

/* Each broker lists the groups that it coordinates. */
static void query_groups(struct shell *shell, size_t n_words, char *const *words)
{
    const struct metadata_response *metadata = topics_read_brokers(shell->admin);
    (void)n_words, (void)words;
    if (metadata == NULL) {
        return;
    }
    struct client_call **calls = admin_list_groups(shell->admin, metadata);
    for (int32_t i = 0; i < metadata->n_brokers; i++) {
        const struct list_groups_response *response = admin_response(shell->admin, calls[i]);
        if (response != NULL && response->error != KAFKA_NONE) {
            shell_fail(shell, CTL_FAILED, "node %d: %s", metadata->brokers[i].node_id,
                       kafka_error_text(response->error));
        } else if (response != NULL) {
            query_put_groups(shell, response);
        }
    }
}

static void query_put_lag(struct json_writer *w, const struct group *group)
{
    if (group_lag(group) < 0) {
        json_put_null(w, NULL);
    } else {
        json_put_int(w, NULL, group_lag(group));
    }
}

static void query_end_with_verdict(struct shell *shell, struct json_writer *w,
                                   const struct group *group)
{
    json_put_text(w, NULL, group_verdict(group));
    json_put_text(w, NULL, group_warning(shell->admin, group));
    json_end_array(w);
    json_end_line(w);
}

/* For the groups in sight: `group describe` would also read a batch of each partition. */
static void query_lags(struct shell *shell, size_t n_words, char *const *words)
{
    struct topics topics;
    struct groups groups;
    if (!topics_read_all(shell->admin, &topics) ||
        !groups_find(shell->admin, (const char *const *)words, n_words, &groups)) {
        return;
    }
    groups_read(shell->admin, &topics, &groups);
    groups_judge(shell->admin, &topics, &groups);
    for (size_t i = 0; i < groups.n; i++) {
        const struct group *group = &groups.items[i];
        int64_t n_topics = 0;
        for (size_t k = 0; k < group->n_positions; k++) { /* they are sorted by topic */
            n_topics +=
                k == 0 || !text_equal(group->positions[k - 1].topic, group->positions[k].topic);
        }
        struct json_writer w = { .out = &shell->out };
        json_begin_array(&w, NULL);
        json_put_text(&w, NULL, group->id);
        query_put_lag(&w, group);
        json_put_int(&w, NULL, n_topics);
        query_end_with_verdict(shell, &w, group);
    }
}

/* Only the offsets and the assignment of each group tell whether it reads the topic. */
static void query_readers(struct shell *shell, size_t n_words, char *const *words)
{
    struct topics topics;
    struct groups groups;
    if (n_words != 1 || !topics_read_all(shell->admin, &topics) ||
        !groups_list(shell->admin, topics.metadata, &groups)) {
        return;
    }
    struct topic *topic = topics_find(&topics, text_of(words[0]));
    if (topic == NULL || groups.n > READERS_MAX) {
        shell_fail(shell, CTL_FAILED,
                   topic == NULL ? "there is no such topic"
                                 : "there are too many groups to look through");
        return;
    }
    const struct topics only = { .metadata = topics.metadata, .items = topic, .n = 1 };
    groups_read(shell->admin, &topics, &groups);
    groups_read_history(shell->admin, &topics, &groups);
    topics_measure(shell->admin, &only);
    groups_judge_measured(shell->admin, &topics, &groups);
    for (size_t i = 0; i < groups.n; i++) {
        struct group group = groups.items[i]; /* keeps only the positions in the topic */
        group.n_positions = 0;
        for (size_t k = 0; k < groups.items[i].n_positions; k++) {
            if (text_is(group.positions[k].topic, words[0])) {
                group.positions[group.n_positions++] = group.positions[k];
            }
        }
        if (group.n_positions > 0) {
            struct json_writer w = { .out = &shell->out };
            json_begin_array(&w, NULL);
            json_put_text(&w, NULL, group.id);
            json_put_text(&w, NULL, group.state);
            query_put_lag(&w, &group);
            query_end_with_verdict(shell, &w, &group);
        }
    }
}

/* ---- schemas ----------------------------------------------------------------------------------*/

static void query_subjects(struct shell *shell, size_t n_words, char *const *words)
{
    struct schema_client client;
    const struct json_node *subjects =
        schema_client_open(&client, shell) ? schema_get(&client, "/subjects") : NULL;
    (void)n_words, (void)words;
    for (size_t i = 0; subjects != NULL && i < subjects->n; i++) {
        struct json_writer w = { .out = &shell->out };
        json_begin_array(&w, NULL);
        json_put_text(&w, NULL, subjects->items[i].text);
        json_end_array(&w);
        json_end_line(&w);
    }
    schema_client_report(&client);
    schema_client_close(&client);
}

/* ---- places in time ---------------------------------------------------------------------------*/

static void query_put_time(struct shell *shell, const struct metadata_response *metadata,
                           const char *name, int64_t time)
{
    int32_t n = metadata->topics->n_partitions;
    struct topic topic = { .name = name,
                           .metadata = metadata->topics,
                           .stats = admin_items(shell->admin, n, partition_stats) };
    for (int32_t i = 0; i < n; i++) {
        topic.stats[i].since = OFFSETS_UNKNOWN;
    }
    topics_find_time(shell->admin, &(struct topics){ metadata, &topic, 1 }, time);
    struct json_writer w = { .out = &shell->out };
    json_begin_array(&w, NULL);
    json_put_int(&w, NULL, time);
    json_begin_array(&w, NULL);
    for (int32_t i = 0; i < n; i++) {
        if (topic.stats[i].since == OFFSETS_UNKNOWN) {
            json_put_null(&w, NULL);
        } else {
            json_put_int(&w, NULL, topic.stats[i].since);
        }
    }
    json_end_array(&w);
    json_end_array(&w);
    json_end_line(&w);
}

/* Looks up the offsets of one timestamp at a time: each lookup may make a broker read its disk. */
static void query_times(struct shell *shell, size_t n_words, char *const *words)
{
    const struct metadata_response *metadata = n_words > 0 ? query_topic(shell, words[0]) : NULL;
    for (size_t i = 1; metadata != NULL && i < n_words && i <= TIMES_MAX; i++) {
        int64_t time;
        if (text_to_i64(text_of(words[i]), &time)) {
            query_put_time(shell, metadata, words[0], time);
        }
    }
}

/* ---- all of them ------------------------------------------------------------------------------*/

static const struct query OWN_QUERIES[] = {
    { "about", query_about },         { "names", query_names },
    { "groups", query_groups },       { "lags", query_lags },
    { "readers", query_readers },     { "subjects", query_subjects },
    { "times", query_times },         { "read", query_read },
    { "send", query_send },           { "clients", query_clients },
    { "pushed", query_pushed },       { "subscriptions", query_subscriptions },
    { "subscribe", query_subscribe }, { "resend", query_resend },
    { "encodings", query_encodings }, { "rights", query_rights },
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
