/* Reads topics: one request for the metadata, then one to each broker for what only leaders
 * know. */
#include "topics.h"
#include "requests.h"
#include "offsets.h"

#include <chronik/meta/acl.h>
#include <stddef.h>

/* ---- which topics -----------------------------------------------------------------------------*/

static int topics_compare(const void *a, const void *b)
{
    return strcmp(((const struct topic *)a)->name, ((const struct topic *)b)->name);
}

static int topics_compare_partitions(const void *a, const void *b)
{
    const struct metadata_response_partition *first = a, *second = b;
    return (first->partition_index > second->partition_index) -
           (first->partition_index < second->partition_index);
}

static void topics_add(struct admin *admin, struct topics *topics,
                       struct metadata_response_topic *response)
{
    struct topic *topic = &topics->items[topics->n++];
    topic->name = arena_printf(&admin->arena, "%.*s", TEXT_ARG(response->name)).data;
    topic->metadata = response;
    topic->remote_size = -1;
    topic->stats = admin_items(admin, response->n_partitions, partition_stats);
    for (int32_t i = 0; i < response->n_partitions; i++) {
        topic->stats[i] = (struct partition_stats){ -1, -1, -1, -1, 0, 0 };
    }
    if (response->n_partitions > 0) {
        qsort(response->partitions, (size_t)response->n_partitions, sizeof *response->partitions,
              topics_compare_partitions);
    }
}

/* Returns true if a name or pattern matches, and counts the matches of each. A
 * pattern skips internal topics unless it begins with '_': "delete '*'" must not delete the groups'
 * offsets. */
static bool topics_is_named(struct names names, struct text name, bool is_internal,
                            unsigned *n_fits)
{
    bool fits = names.n == 0;
    for (size_t i = 0; i < names.n; i++) {
        const char *wanted = names.items[i];
        bool may_be = !is_internal || !name_is_pattern(wanted, names.is_regex) ||
                      wanted[0] == '_' || names.with_internal;
        if (may_be && name_matches(wanted, names.is_regex, name)) {
            n_fits[i]++;
            fits = true;
        }
    }
    return fits;
}

/* Takes over the response. */
static void topics_select(struct admin *admin, struct names names,
                          struct metadata_response *response, struct topics *ret_topics)
{
    unsigned *n_fits = arena_zalloc_array(&admin->arena, names.n + 1, sizeof *n_fits);
    struct topics topics = { .metadata = response,
                             .items = admin_items(admin, response->n_topics, topic) };
    for (int32_t i = 0; i < response->n_topics; i++) {
        struct metadata_response_topic *topic = &response->topics[i];
        bool fits = topics_is_named(names, topic->name, topic->is_internal, n_fits);
        if (names.may_be_missing && topic->error == KAFKA_UNKNOWN_TOPIC_OR_PARTITION) {
            continue;
        }
        if (fits && topic->error != KAFKA_NONE && topic->error != KAFKA_LEADER_NOT_AVAILABLE) {
            struct text why = topic->error == KAFKA_UNKNOWN_TOPIC_OR_PARTITION
                                  ? text_of("there is no such topic")
                                  : TEXT_NULL;
            admin_refused(admin, "topic", topic->name, topic->error, why);
        } else if (fits) {
            topics_add(admin, &topics, topic);
        }
    }
    for (size_t i = 0; i < names.n; i++) {
        if (n_fits[i] == 0 && !names.may_be_missing) {
            bool is_pattern = name_is_pattern(names.items[i], names.is_regex);
            admin_refused(
                admin, "topic", text_of(names.items[i]), KAFKA_UNKNOWN_TOPIC_OR_PARTITION,
                text_of(is_pattern ? "no topic has such a name" : "there is no such topic"));
        }
    }
    qsort(topics.items, topics.n, sizeof *topics.items, topics_compare);
    *ret_topics = topics;
}

bool topics_read(struct admin *admin, struct names names, struct topics *ret_topics)
{
    size_t n_requested = names_have_pattern(names) ? 0 : names.n;
    struct metadata_response *response = admin_metadata(admin, names.items, n_requested);
    if (response != NULL) {
        topics_select(admin, names, response, ret_topics);
    }
    return response != NULL;
}

bool topics_read_all(struct admin *admin, struct topics *ret_topics)
{
    return topics_read(admin, (struct names){ .n = 0 }, ret_topics);
}

const struct metadata_response *topics_read_brokers(struct admin *admin)
{
    return admin_finish(admin, admin_begin_brokers(admin));
}

struct topic *topics_find(const struct topics *topics, struct text name)
{
    size_t low = 0, high = topics->n;
    while (low < high) {
        size_t middle = (low + high) / 2;
        int order = text_compare(text_of(topics->items[middle].name), name);
        if (order == 0) {
            return &topics->items[middle];
        }
        low = order < 0 ? middle + 1 : low;
        high = order < 0 ? high : middle;
    }
    return NULL;
}

bool partition_read(const char *text, struct text *ret_topic, int32_t *ret_partition,
                    struct text *ret_rest)
{
    struct text rest = text_of(text), name = text_cut(&rest, '=');
    size_t at = name.len;
    int64_t n;
    while (at > 0 && name.data[at - 1] != '-' && name.data[at - 1] != '/') {
        at--;
    }
    if (at < 2 || !text_to_i64(text_part(name.data + at, name.len - at), &n) || n < 0 ||
        n > INT32_MAX) {
        return false;
    }
    *ret_topic = text_part(name.data, at - 1);
    *ret_partition = (int32_t)n;
    *ret_rest = rest;
    return true;
}

/* ---- what the leaders know --------------------------------------------------------------------*/

struct client_call *topics_request_log_dirs(struct admin *admin, const struct topics *topics,
                                            int32_t node, topics_pick *pick, const void *arg)
{
    int32_t n = 0;
    struct describe_log_dirs_request_topic *picked =
        admin_items(admin, topics->n, describe_log_dirs_request_topic);
    for (size_t i = 0; i < topics->n; i++) {
        const struct metadata_response_topic *response = topics->items[i].metadata;
        struct describe_log_dirs_request_topic *to = &picked[n];
        to->name = response->name;
        to->partitions =
            arena_zalloc_array(&admin->arena, (size_t)response->n_partitions, sizeof(int32_t));
        for (int32_t k = 0; k < response->n_partitions; k++) {
            if (pick(&topics->items[i], &response->partitions[k], node, arg)) {
                to->partitions[to->n_partitions++] = response->partitions[k].partition_index;
            }
        }
        n += to->n_partitions > 0;
    }
    return admin_begin_describe_log_dirs(admin, node, picked, n);
}

static bool topics_is_led(const struct topic *topic, const struct metadata_response_partition *p,
                          int32_t node, const void *arg)
{
    (void)topic, (void)arg;
    return p->leader_id == node;
}

/* Returns NULL if the partition was not requested. */
struct partition_stats *topics_stats(const struct topics *topics, struct text name,
                                     int32_t partition)
{
    struct topic *topic = topics_find(topics, name);
    bool is_there = topic != NULL && partition >= 0 && partition < topic->metadata->n_partitions;
    return is_there ? &topic->stats[partition] : NULL;
}

/* `field` is an offset in struct partition_stats. */
static void topics_read_offsets(const struct topics *topics, const struct client_call *call,
                                size_t field)
{
    const struct list_offsets_response *response = call && call->error == 0 ? call->response : NULL;
    for (int32_t i = 0; response != NULL && i < response->n_topics; i++) {
        for (int32_t k = 0; k < response->topics[i].n_partitions; k++) {
            const struct list_offsets_response_partition *p = &response->topics[i].partitions[k];
            struct partition_stats *to =
                topics_stats(topics, response->topics[i].name, p->partition_index);
            if (to != NULL && p->error == KAFKA_NONE) {
                memcpy((char *)to + field, &p->offset, sizeof p->offset);
            }
        }
    }
}

static void topics_read_sizes(const struct topics *topics, const struct client_call *call)
{
    const struct describe_log_dirs_response *response = call->error == 0 ? call->response : NULL;
    for (int32_t i = 0; response != NULL && i < response->n_results; i++) {
        for (int32_t k = 0; k < response->results[i].n_topics; k++) {
            const struct describe_log_dirs_response_topic *topic = &response->results[i].topics[k];
            for (int32_t p = 0; p < topic->n_partitions; p++) {
                struct partition_stats *to =
                    topics_stats(topics, topic->name, topic->partitions[p].partition_index);
                if (to != NULL && !topic->partitions[p].is_future_key) {
                    to->size = topic->partitions[p].partition_size;
                }
            }
        }
    }
}

/* Unlike DescribeLogDirs, DescribeUsage needs no right on the cluster. */
static struct client_call *topics_request_usage(struct admin *admin, const struct topics *topics,
                                                int32_t node)
{
    struct buf led = { 0 };
    for (const struct topic *topic = topics->items; topic < topics->items + topics->n; topic++) {
        for (int32_t i = 0; i < topic->metadata->n_partitions; i++) {
            const struct describe_usage_request_partition asked = { topic->metadata->name, i,
                                                                    TEXT_NULL };
            if (topic->metadata->partitions[i].leader_id == node) {
                buf_put(&led, &asked, sizeof asked);
            }
        }
    }
    return admin_begin_describe_usage(admin, node, &led);
}

static void topics_read_usage(const struct topics *topics, const struct client_call *call)
{
    const struct describe_usage_request *request = call->request;
    const struct describe_usage_response *response = call->error == 0 ? call->response : NULL;
    for (int32_t i = 0; response != NULL && i < min_i64(response->n_usages, request->n_partitions);
         i++) {
        const struct describe_usage_request_partition *asked = &request->partitions[i];
        topics_stats(topics, asked->topic, asked->partition)->size = response->usages[i].size;
    }
}

void topics_measure(struct admin *admin, const struct topics *topics)
{
    struct calls {
        struct client_call *start, *end, *disk;
    };
    int32_t n = topics->metadata->n_brokers;
    struct calls *calls = arena_zalloc_array(&admin->arena, (size_t)n, sizeof *calls);
    bool is_confined = admin_is_confined(admin, ACL_DESCRIBE);
    for (int32_t i = 0; i < n; i++) {
        int32_t node = topics->metadata->brokers[i].node_id;
        calls[i].start = offsets_request(admin, topics, node, OFFSETS_EARLIEST, false, NULL);
        calls[i].end = offsets_request(admin, topics, node, OFFSETS_LATEST, false, NULL);
        calls[i].disk = is_confined
                            ? topics_request_usage(admin, topics, node)
                            : topics_request_log_dirs(admin, topics, node, topics_is_led, NULL);
    }
    admin_wait(admin);
    for (int32_t i = 0; i < n; i++) {
        topics_read_offsets(topics, calls[i].start, offsetof(struct partition_stats, start));
        topics_read_offsets(topics, calls[i].end, offsetof(struct partition_stats, end));
        (is_confined ? topics_read_usage : topics_read_sizes)(topics, calls[i].disk);
    }
}

bool topics_measure_remote(struct admin *admin, const struct topics *topics)
{
    const struct describe_remote_request request = { .is_confined =
                                                         admin_lacks(admin, ACL_DESCRIBE) };
    if (!admin_may_measure(admin)) {
        return false;
    }
    const struct client_call *call =
        admin_begin(admin, &wire_describe_remote, 0, CLIENT_ANY, &request);
    admin_wait(admin);
    const struct describe_remote_response *response = call->error == 0 ? call->response : NULL;
    for (int32_t i = 0; response != NULL && i < response->n_topics; i++) {
        struct topic *topic = topics_find(topics, response->topics[i].name);
        if (topic != NULL) {
            topic->remote_size = response->topics[i].size;
        }
    }
    return response != NULL && response->has_bucket;
}

void topics_find_time(struct admin *admin, const struct topics *topics, int64_t time_ms)
{
    int32_t n = topics->metadata->n_brokers;
    struct client_call **calls = arena_zalloc_array(&admin->arena, (size_t)n, sizeof *calls);
    for (int32_t i = 0; i < n; i++) {
        calls[i] = offsets_request(admin, topics, topics->metadata->brokers[i].node_id, time_ms,
                                   false, NULL);
    }
    admin_wait(admin);
    for (int32_t i = 0; i < n; i++) {
        topics_read_offsets(topics, calls[i], offsetof(struct partition_stats, since));
    }
}

/* Where that is kept of a partition; NULL: it was not typed. */
static struct partition_details *topics_details(const struct topics *topics,
                                                struct partition_details **all, struct text name,
                                                int32_t partition)
{
    const struct topic *topic = topics_find(topics, name);
    bool is_there = topic != NULL && partition >= 0 && partition < topic->metadata->n_partitions;
    return is_there ? &all[topic - topics->items][partition] : NULL;
}

/* The replicas that may lead though they are not in sync. */
static void topics_read_eligible(struct admin *admin, const struct topics *topics, int32_t page,
                                 struct partition_details **all)
{
    struct describe_topic_partitions_request request = describe_topic_partitions_request_default;
    struct describe_topic_partitions_request_cursor cursor;
    request.response_partition_limit = page;
    request.topics = admin_items(admin, topics->n, describe_topic_partitions_request_topic);
    request.n_topics = (int32_t)topics->n;
    for (size_t i = 0; i < topics->n; i++) {
        request.topics[i].name = text_of(topics->items[i].name);
    }
    for (bool continues = topics->n > 0; continues;) {
        const struct client_call *call =
            admin_begin(admin, &wire_describe_topic_partitions, 0, CLIENT_ANY, &request);
        admin_wait(admin);
        const struct describe_topic_partitions_response *response =
            call->error == 0 ? call->response : NULL;
        for (int32_t i = 0; response != NULL && i < response->n_topics; i++) {
            const struct describe_topic_partitions_response_topic *topic = &response->topics[i];
            for (int32_t p = 0; p < topic->n_partitions; p++) {
                struct partition_details *more =
                    topics_details(topics, all, topic->name, topic->partitions[p].partition_index);
                if (more != NULL) {
                    more->eligible = &topic->partitions[p];
                }
            }
        }
        continues = response != NULL && response->next_cursor != NULL && response->n_topics > 0;
        if (continues) {
            cursor.topic_name = response->next_cursor->topic_name;
            cursor.partition_index = response->next_cursor->partition_index;
            request.cursor = &cursor;
        }
    }
}

/* The moves that are in flight. */
static void topics_read_moves(struct admin *admin, const struct topics *topics,
                              struct partition_details **all)
{
    static const struct list_partition_reassignments_response_partition NONE = { 0 };
    const struct list_partition_reassignments_response *response =
        admin_try(admin, admin_begin_list_reassignments(admin));
    bool is_known_to_broker = response != NULL && response->error == KAFKA_NONE;
    for (size_t i = 0; is_known_to_broker && i < topics->n; i++) {
        for (int32_t p = 0; p < topics->items[i].metadata->n_partitions; p++) {
            all[i][p].move = &NONE;
        }
    }
    for (int32_t i = 0; is_known_to_broker && i < response->n_topics; i++) {
        const struct list_partition_reassignments_response_topic *topic = &response->topics[i];
        for (int32_t p = 0; p < topic->n_partitions; p++) {
            struct partition_details *more =
                topics_details(topics, all, topic->name, topic->partitions[p].partition_index);
            if (more != NULL) {
                more->move = &topic->partitions[p];
            }
        }
    }
}

struct partition_details **topics_read_details(struct admin *admin, const struct topics *topics,
                                               int32_t page)
{
    struct partition_details **all = arena_zalloc_array(&admin->arena, topics->n, sizeof *all);
    for (size_t i = 0; i < topics->n; i++) {
        all[i] = admin_items(admin, topics->items[i].metadata->n_partitions, partition_details);
    }
    topics_read_eligible(admin, topics, page, all);
    topics_read_moves(admin, topics, all);
    return all;
}

int64_t topic_records(const struct topic *topic)
{
    int64_t sum = 0;
    for (int32_t i = 0; i < topic->metadata->n_partitions; i++) {
        const struct partition_stats *f = &topic->stats[i];
        if (f->start < 0 || f->end < 0) {
            return -1;
        }
        sum += f->end - f->start;
    }
    return sum;
}

int64_t topic_size(const struct topic *topic)
{
    int64_t sum = 0;
    for (int32_t i = 0; i < topic->metadata->n_partitions; i++) {
        if (topic->stats[i].size < 0) {
            return -1;
        }
        sum += topic->stats[i].size;
    }
    return sum;
}

/* ---- settings ---------------------------------------------------------------------------------*/

struct text *topics_setting(struct admin *admin, const struct topics *topics, const char *name)
{
    struct text key = text_of(name);
    struct text *values = admin_items(admin, topics->n, text);
    struct text *names = admin_items(admin, topics->n, text);
    struct admin_resources of = { RESOURCE_TOPIC, names, 0, CLIENT_ANY };
    for (size_t i = 0; i < topics->n; i++) {
        int32_t rights = topics->items[i].metadata->topic_authorized_operations;
        if (rights < 0 || (rights & 1 << ACL_DESCRIBE_CONFIGS) != 0) {
            names[of.n++] = text_of(topics->items[i].name);
        }
    }
    if (of.n == 0) {
        return values;
    }
    const struct describe_configs_response *response = admin_describe_configs(admin, of, &key, 1);
    for (int32_t i = 0; response != NULL && i < response->n_results; i++) {
        const struct topic *topic = topics_find(topics, response->results[i].resource_name);
        if (topic != NULL && response->results[i].n_configs == 1) {
            values[topic - topics->items] = response->results[i].configs->value;
        }
    }
    return response != NULL ? values : NULL;
}
