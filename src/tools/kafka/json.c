/* Loads JSON files, in any encoding that editors save. */
#include "json.h"

#include <chronik/base/encoding.h>
#include <chronik/io/file.h>

enum { JSON_FILE_MAX = 64 << 20 }; /* bytes */

const json_t *kafka_json_file(struct kafka *k, const char *option)
{
    const char *path = kafka_value(k, option);
    struct buf content = { 0 };
    json_error_t fault;
    int error = file_load(path, JSON_FILE_MAX, &content);
    check(k->json == NULL);
    if (error != 0) {
        kafka_failed(k, "%s: %s", path, strerror(-error));
    } else {
        encoding_to_utf8(&content);
        k->json = json_loadb(content.len > 0 ? (char *)content.data : "", content.len,
                             JSON_DECODE_ANY, &fault);
        if (k->json == NULL) {
            kafka_failed(k, "%s is not a valid JSON: line %d: %s", path, fault.line, fault.text);
        }
    }
    buf_release(&content);
    return k->json;
}

struct text kafka_json_text(const json_t *object, const char *name)
{
    return text_of(json_string_value(json_object_get(object, name)));
}

int64_t kafka_json_number(const json_t *value, int64_t without)
{
    int64_t n = json_integer_value(value);
    return json_is_integer(value) ||
                   (json_is_string(value) && text_to_i64(text_of(json_string_value(value)), &n))
               ? n
               : without;
}

void kafka_json_refuse(struct kafka *k, const json_t *list, size_t at, const char *field,
                       const char *wanted)
{
    const json_t *value = json_object_get(json_array_get(list, at), field);
    char *shown = value != NULL ? json_dumps(value, JSON_ENCODE_ANY) : NULL;
    kafka_failed(k, "entry %zu of \"partitions\": \"%s\" is %.100s: it has to be %s", at + 1, field,
                 shown != NULL ? shown : "missing", wanted);
    free(shown);
}

bool kafka_json_check_partition(struct kafka *k, const json_t *list, size_t at)
{
    const json_t *entry = json_array_get(list, at);
    int64_t partition = kafka_json_number(json_object_get(entry, "partition"), -1);
    if (kafka_json_text(entry, "topic").len == 0) {
        kafka_json_refuse(k, list, at, "topic", "a name in quotes");
        return false;
    }
    if (partition < 0 || partition > INT32_MAX) {
        kafka_json_refuse(k, list, at, "partition", "the number of a partition");
        return false;
    }
    return true;
}
