/* kafka-delete-records.sh */
#include "tools/admin/topics.h"
#include "json.h"
#include "tools/admin/requests.h"

static const struct kafka_option DELETE_RECORDS_OPTIONS[] = {
    { "offset-json-file", "FILE", KAFKA_TEXT, '\0',
      "{\"partitions\":[{\"topic\":\"orders\",\"partition\":1,\"offset\":100}],\"version\":1}" },
    { NULL, NULL, 0, '\0', NULL },
};

/* One partition: the response names it, as requests to several leaders go out at once. */
static void delete_records_of(struct kafka *k, const struct topics *topics, const json_t *from)
{
    struct buf *out = &k->shell.out;
    struct text name = kafka_json_text(from, "topic");
    int32_t index = (int32_t)kafka_json_number(json_object_get(from, "partition"), -1);
    const struct topic *topic = topics_find(topics, name);
    const struct admin_offset below = { name, index,
                                        kafka_json_number(json_object_get(from, "offset"), -1) };
    int16_t error = KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    struct text cause = TEXT_NULL;
    buf_printf(out, "partition: %.*s-%d\t", TEXT_ARG(name), index);
    if (topic != NULL && index >= 0 && index < topic->metadata->n_partitions) {
        int32_t leader = topic->metadata->partitions[index].leader_id;
        const struct delete_records_response *response =
            leader >= 0 ? admin_delete_records(&k->admin, leader, &below, 1) : NULL;
        error = leader >= 0 ? KAFKA_NETWORK_EXCEPTION : KAFKA_LEADER_NOT_AVAILABLE;
        if (leader >= 0 && response == NULL) {
            cause = text_of(client_last_failure(k->admin.client));
        }
        if (response != NULL && response->n_topics == 1 && response->topics->n_partitions == 1) {
            error = response->topics->partitions->error;
            if (error == KAFKA_NONE) {
                buf_printf(out, "low_watermark: %lld\n",
                           (long long)response->topics->partitions->low_watermark);
            }
        }
    }
    if (error != KAFKA_NONE) {
        buf_printf(out, "error: %.*s\n", TEXT_ARG(kafka_exception(k, error, cause)));
    }
}

static void delete_records_run(struct kafka *k)
{
    struct topics topics;
    if (!kafka_needs(k, "bootstrap-server") || !kafka_needs(k, "offset-json-file")) {
        return;
    }
    const json_t *file = kafka_json_file(k, "offset-json-file");
    const json_t *partitions = json_object_get(file, "partitions");
    if (file == NULL) {
        return;
    }
    if (kafka_json_number(json_object_get(file, "version"), 1) != 1 || partitions == NULL) {
        kafka_failed(k, partitions == NULL ? "Missing partitions field"
                                           : "Not supported version field value");
        return;
    }
    for (size_t at = 0; at < json_array_size(partitions); at++) {
        const json_t *p = json_array_get(partitions, at);
        if (!kafka_json_check_partition(k, partitions, at)) {
            return;
        }
        if (kafka_json_number(json_object_get(p, "offset"), -2) < -1) {
            kafka_json_refuse(k, partitions, at, "offset", "an offset, or -1 for the end");
            return;
        }
        for (size_t next = at + 1; next < json_array_size(partitions); next++) {
            const json_t *q = json_array_get(partitions, next);
            if (text_equal(kafka_json_text(p, "topic"), kafka_json_text(q, "topic")) &&
                kafka_json_number(json_object_get(p, "partition"), -1) ==
                    kafka_json_number(json_object_get(q, "partition"), -1)) {
                kafka_failed(k, "Offset json file contains duplicate topic partitions: %.*s-%lld",
                             TEXT_ARG(kafka_json_text(p, "topic")),
                             (long long)kafka_json_number(json_object_get(p, "partition"), -1));
                return;
            }
        }
    }
    if (!kafka_connect(k) || !topics_read_all(&k->admin, &topics)) {
        return;
    }
    buf_printf(&k->shell.out, "Executing records delete operation\n"
                              "Records delete operation completed:\n");
    for (size_t at = 0; at < json_array_size(partitions); at++) {
        const json_t *p = json_array_get(partitions, at);
        delete_records_of(k, &topics, p);
    }
}

const struct kafka_tool kafka_delete_records = {
    .name = "delete-records",
    .text = "Raises the log start offsets of partitions, which deletes the earlier records.",
    .options = DELETE_RECORDS_OPTIONS,
    .run = delete_records_run,
};
