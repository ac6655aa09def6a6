/* Plans of offsets, as kafka-consumer-groups --export writes them: lines TOPIC,PARTITION,OFFSET, or
 * GROUP,TOPIC,PARTITION,OFFSET. Names may be quoted, as in any CSV file; spreadsheets separate by
 * semicolons or tabs where the comma is taken, and rpk by spaces. A heading, empty rows and empty
 * columns at the end are skipped. */
#include "seek.h"

#include <chronik/base/encoding.h>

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

/* Returns true if the fields name the last three columns, in their order. */
static bool seek_is_heading(const struct text fields[3], struct arena *arena)
{
    static const char *const NAMES[] = { "topic", "partition", "offset" };
    for (size_t i = 0; i < countof(NAMES); i++) {
        if (strcasestr(arena_printf(arena, "%.*s", TEXT_ARG(fields[i])).data, NAMES[i]) == NULL) {
            return false;
        }
    }
    return true;
}

const char *seek_read_line(struct text line, const struct topics *topics, struct text group,
                           struct arena *arena, struct seek_line *ret_line)
{
    struct text rest = text_trim(line), fields[SEEK_FIELDS] = { { 0 } };
    size_t n = 0;
    int64_t partition;
    *ret_line = (struct seek_line){ .to.kind = SEEK_OFFSET };
    if (rest.len == 0 || (rest.len <= strlen("sep=;") && text_starts_with(rest, "sep="))) {
        return NULL;
    }
    const char *separators = ",;\t ";
    while (separators[1] != '\0' && memchr(rest.data, *separators, rest.len) == NULL) {
        separators++;
    }
    for (size_t i = 0; rest.data != NULL; i++) {
        struct text field = text_visible(seek_take_field(&rest, *separators, arena));
        if (i < SEEK_FIELDS) {
            fields[i] = field;
        }
        n = field.len > 0 ? i + 1 : n;
    }
    bool fits = n == 3 || n == SEEK_FIELDS;
    if (n == 0 || (fits && seek_is_heading(fields + n - 3, arena))) {
        return NULL;
    }
    if (!fits || !text_to_i64(fields[n - 2], &partition) ||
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

bool seek_next_offset(struct seek_list *list)
{
    struct text rest = list->rest, item = rest.data != NULL ? text_cut(&rest, ',') : TEXT_NULL;
    int64_t partition;
    if (item.len > 0 && memchr(item.data, ':', item.len) != NULL) {
        list->topic = text_cut(&item, ':');
    }
    if (item.len == 0 || !text_to_i64(text_cut(&item, '='), &partition) || partition < 0 ||
        partition > INT32_MAX || !text_to_i64(item, &list->offset) || list->offset < 0) {
        return false;
    }
    list->rest = rest;
    list->partition = (int32_t)partition;
    return true;
}

void seek_put_offset(struct buf *list, const char *topic, int32_t partition, int64_t offset)
{
    buf_printf(list, "%s%s%s%d=%lld", list->len > 0 ? "," : "", topic != NULL ? topic : "",
               topic != NULL ? ":" : "", partition, (long long)offset);
}
