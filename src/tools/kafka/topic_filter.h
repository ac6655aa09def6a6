/* Topics by a list of regular expressions, as --topic and --include of Kafka's tools have it. */
#ifndef CHRONIK_TOOLS_KAFKA_TOPIC_FILTER_H
#define CHRONIK_TOOLS_KAFKA_TOPIC_FILTER_H

#include "tool.h"

#include <chronik/base/pattern.h>

struct topic_filter {
    bool excludes_internal;
    struct pattern *pattern; /* NULL: every name */
};

/* A name has to match one pattern of "a,b.*" in full; NULL matches all. Returns false after
 * reporting an invalid expression. The caller ends the filter either way. */
bool topic_filter_begin(struct topic_filter *filter, struct kafka *k, const char *list);
bool topic_filter_allows(const struct topic_filter *filter, struct text topic, bool is_internal);
void topic_filter_end(struct topic_filter *filter);

#endif
