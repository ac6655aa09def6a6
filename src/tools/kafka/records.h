/* Shared by Kafka's console producer and consumer. */
#ifndef CHRONIK_TOOLS_KAFKA_RECORDS_H
#define CHRONIK_TOOLS_KAFKA_RECORDS_H

#include "tool.h"

/* The last value that `name` was given by options of this name, as in --property key.separator=:.
 * Null: none. */
struct text kafka_property(const struct kafka *k, const char *option, const char *name);

/* Returns true if the property is set to true. */
bool kafka_property_is_true(const struct kafka *k, const char *option, const char *name);

#endif
