/* kafka-log-dirs.sh: two lines of text, then JSON in one, which scripts take. */
#include "tools/admin/topics.h"
#include "tool.h"
#include "tools/admin/requests.h"

static const struct kafka_option LOG_DIRS_OPTIONS[] = {
    { "describe", NULL, KAFKA_SWITCH, '\0', "Show the log directories." },
    { "topic-list", "TOPIC,...", KAFKA_TEXT, '\0', "Only replicas of these topics." },
    { "broker-list", "ID,...", KAFKA_TEXT, '\0', "Only these brokers." },
    { NULL, NULL, 0, '\0', NULL },
};

/* Returns true if the word is in the list, or if the list is empty. */
static bool log_dirs_wants(const char *list, struct text word)
{
    struct text rest = text_of(list);
    bool is_empty = true;
    while (rest.data != NULL) {
        struct text one = text_cut(&rest, ',');
        is_empty = is_empty && one.len == 0;
        if (one.len > 0 && text_equal(one, word)) {
            return true;
        }
    }
    return is_empty;
}

/* Returns false if one of --broker-list is not there (reported). */
static bool log_dirs_check_brokers(struct kafka *k, const struct metadata_response *cluster)
{
    struct text rest = text_of(kafka_value(k, "broker-list"));
    struct buf missing = { 0 }, there = { 0 };
    for (int32_t i = 0; i < cluster->n_brokers; i++) {
        buf_printf(&there, "%s%d", i > 0 ? "," : "", cluster->brokers[i].node_id);
    }
    while (rest.data != NULL) {
        struct text one = text_cut(&rest, ',');
        int64_t id;
        bool found = one.len == 0;
        for (int32_t i = 0; i < cluster->n_brokers && text_to_i64(one, &id); i++) {
            found = found || cluster->brokers[i].node_id == id;
        }
        if (!found) {
            buf_printf(&missing, "%s%.*s", missing.len > 0 ? "," : "", TEXT_ARG(one));
        }
    }
    bool ok = missing.len == 0;
    if (!ok) {
        kafka_wrong(k,
                    "ERROR: The given brokers do not exist from --broker-list: %.*s. Current "
                    "existent brokers: %.*s",
                    (int)missing.len, (char *)missing.data, (int)there.len, (char *)there.data);
    }
    buf_release(&missing);
    buf_release(&there);
    return ok;
}

static void log_dirs_put(struct kafka *k, const struct describe_log_dirs_response_result *dir,
                         struct buf *out)
{
    const char *topics = kafka_value(k, "topic-list"), *separator = "";
    buf_printf(out, "{\"partitions\":[");
    for (int32_t t = 0; t < dir->n_topics; t++) {
        const struct describe_log_dirs_response_topic *topic = &dir->topics[t];
        for (int32_t i = 0; i < topic->n_partitions && log_dirs_wants(topics, topic->name); i++) {
            const struct describe_log_dirs_response_partition *p = &topic->partitions[i];
            buf_printf(out,
                       "%s{\"partition\":\"%.*s-%d\",\"size\":%lld,\"offsetLag\":%lld,"
                       "\"isFuture\":%s}",
                       separator, TEXT_ARG(topic->name), p->partition_index,
                       (long long)p->partition_size, (long long)p->offset_lag,
                       p->is_future_key ? "true" : "false");
            separator = ",";
        }
    }
    buf_printf(out, "],\"error\":");
    if (dir->error != KAFKA_NONE) {
        struct text error = kafka_exception(k, dir->error, TEXT_NULL);
        text_put_json(text_cut(&error, ':'), out);
    } else {
        buf_printf(out, "null");
    }
    buf_printf(out, ",\"logDir\":");
    text_put_json(dir->log_dir, out);
    buf_printf(out, "}");
}

static void log_dirs_run(struct kafka *k)
{
    struct buf *out = &k->shell.out, json = { 0 };
    const char *separator = "";
    if (!kafka_needs(k, "bootstrap-server") || !kafka_needs(k, "describe") || !kafka_connect(k)) {
        return;
    }
    const struct metadata_response *cluster = topics_read_brokers(&k->admin);
    if (cluster == NULL || !log_dirs_check_brokers(k, cluster)) {
        return;
    }
    buf_printf(out, "Querying brokers for log directories information\n"
                    "Received log directory information from brokers ");
    for (int32_t i = 0; i < cluster->n_brokers; i++) {
        int32_t id = cluster->brokers[i].node_id;
        if (!log_dirs_wants(kafka_value(k, "broker-list"),
                            arena_printf(&k->admin.arena, "%d", id))) {
            continue;
        }
        const struct describe_log_dirs_response *response =
            admin_finish(&k->admin, admin_begin_describe_log_dirs(&k->admin, id, NULL, -1));
        if (response == NULL) {
            buf_release(&json);
            return;
        }
        buf_printf(out, "%s%d", separator, id);
        buf_printf(&json, "%s{\"broker\":%d,\"logDirs\":[", separator, id);
        for (int32_t d = 0; d < response->n_results; d++) {
            buf_printf(&json, "%s", d > 0 ? "," : "");
            log_dirs_put(k, &response->results[d], &json);
        }
        buf_printf(&json, "]}");
        separator = ",";
    }
    buf_printf(out, "\n{\"brokers\":[%.*s],\"version\":1}\n", (int)json.len, (char *)json.data);
    buf_release(&json);
}

const struct kafka_tool kafka_log_dirs = {
    .name = "log-dirs",
    .text = "This tool helps to query log directory usage on the specified brokers.",
    .options = LOG_DIRS_OPTIONS,
    .run = log_dirs_run,
};
