/* Kafka makes one expression of the list: commas become '|', and blanks and outer quotes go. */
#include "topic_filter.h"

static bool topic_filter_is_quote(char c)
{
    return c == '"' || c == '\'';
}

bool topic_filter_begin(struct topic_filter *filter, struct kafka *k, const char *list)
{
    struct buf source = { 0 };
    for (const char *c = list != NULL ? list : ""; *c != '\0'; c++) {
        if (*c != ' ') {
            buf_put_u8(&source, *c == ',' ? '|' : (uint8_t)*c);
        }
    }
    struct text text = text_part((char *)source.data, source.len);
    while (text.len > 0 && topic_filter_is_quote(text.data[0])) {
        text = text_part(text.data + 1, text.len - 1);
    }
    while (text.len > 0 && topic_filter_is_quote(text.data[text.len - 1])) {
        text.len--;
    }
    if (list != NULL) {
        filter->pattern = pattern_new(text.data != NULL ? text : text_of(""));
    }
    if (list != NULL && filter->pattern == NULL) {
        kafka_failed(k, "%.*s is an invalid regex.", TEXT_ARG(text));
    }
    buf_release(&source);
    return list == NULL || filter->pattern != NULL;
}

bool topic_filter_allows(const struct topic_filter *filter, struct text topic, bool is_internal)
{
    return !(is_internal && filter->excludes_internal) &&
           (filter->pattern == NULL || pattern_matches(filter->pattern, topic));
}

void topic_filter_end(struct topic_filter *filter)
{
    pattern_free(filter->pattern);
}
