/* The JSON files that Kafka's tools take, read by jansson. */
#ifndef CHRONIK_TOOLS_KAFKA_JSON_H
#define CHRONIK_TOOLS_KAFKA_JSON_H

#include "tool.h"

#include <jansson.h>

/* Reads the file that the option names; it lives as long as `k`. Returns NULL, after reporting it,
 * if the file cannot be read or parsed. */
const json_t *kafka_json_file(struct kafka *k, const char *option);

/* The string of a field; null if there is none. */
struct text kafka_json_text(const json_t *object, const char *name);

/* An integer, which may be in quotes; otherwise `without`. */
int64_t kafka_json_number(const json_t *value, int64_t without);

/* Reports what is wrong with a field of an entry of "partitions"; `wanted` is what it has to be. */
void kafka_json_refuse(struct kafka *k, const json_t *list, size_t at, const char *field,
                       const char *wanted);

/* Returns false, after reporting it, unless that entry has a topic and a partition. */
bool kafka_json_check_partition(struct kafka *k, const json_t *list, size_t at);

#endif
