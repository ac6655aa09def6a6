/* Plans of offsets, as kafka-consumer-groups --export writes them: lines TOPIC,PARTITION,OFFSET, or
 * GROUP,TOPIC,PARTITION,OFFSET. Names may be quoted, as in any CSV file; spreadsheets separate by
 * semicolons or tabs where the comma is taken, and rpk by spaces. */
#include "seek.h"

enum { SEEK_FIELDS = 4 };

/* Cuts a field off `rest`, without its quotes; a doubled quote is a literal one. */
static struct text seek_take_field(struct text *rest, char separator, struct arena *arena)
{
    *rest = text_trim(*rest);
    if (rest->len == 0 || rest->data[0] != '"') {
        return text_trim(text_cut(rest, separator));
    }
    char *field = arena_alloc(arena, rest->len);
    size_t len = 0, at = 1;
    while (at < rest->len && (rest->data[at] != '"' ||
                              (at + 1 < rest->len && rest->data[at + 1] == '"' && at++ > 0))) {
        field[len++] = rest->data[at++];
    }
    *rest = text_part(rest->data + at, rest->len - at);
    text_cut(rest, separator); /* with the closing quote */
    return text_part(field, len);
}

const char *seek_read_line(struct text line, const struct topics *topics, struct text group,
                           struct arena *arena, struct seek_line *ret_line)
{
    struct text rest = text_trim(line), fields[SEEK_FIELDS];
    size_t n = 0;
    int64_t partition;
    *ret_line = (struct seek_line){ .to.kind = SEEK_OFFSET };
    if (rest.len == 0) {
        return NULL;
    }
    const char *separators = ",;\t ";
    while (separators[1] != '\0' && memchr(rest.data, *separators, rest.len) == NULL) {
        separators++;
    }
    for (char separator = *separators; rest.data != NULL && n < SEEK_FIELDS;) {
        fields[n++] = seek_take_field(&rest, separator, arena);
    }
    if (n < 3 || rest.data != NULL || !text_to_i64(fields[n - 2], &partition) ||
        !text_to_i64(fields[n - 1], &ret_line->to.n)) {
        return "it has to be TOPIC,PARTITION,OFFSET";
    }
    if (n == SEEK_FIELDS && !text_equal(fields[0], group)) {
        return NULL;
    }
    const struct topic *topic = topics_find(topics, fields[n - 3]);
    if (topic == NULL || partition < 0 || partition >= topic->metadata->n_partitions) {
        return "there is no such partition";
    }
    ret_line->topic = topic;
    ret_line->partition = (int32_t)partition;
    return NULL;
}
