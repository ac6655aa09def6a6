/* OffsetsMessageFormatter, for reading __consumer_offsets. Commits are printed as JSON, as Kafka
 * prints them; other records are skipped. src/coord/schema has the schemas. */
#include "offsets_formatter.h"

#include <chronik/base/json.h>
#include <chronik/base/uuid.h>
#include <chronik/base/varint.h>

enum { COMMITS_MAX_KEY = 1, COMMITS_FLEXIBLE = 4 }; /* versions */

struct commit_bytes {
    const uint8_t *at, *end;
    bool is_short; /* something was missing */
};

static const uint8_t *commit_take(struct commit_bytes *b, size_t len)
{
    static const uint8_t NOTHING[16];
    const uint8_t *at = b->at;
    if (b->is_short || (size_t)(b->end - at) < len) {
        b->is_short = true;
        return len <= sizeof NOTHING ? NOTHING : NULL;
    }
    b->at += len;
    return at;
}

static int16_t commit_i16(struct commit_bytes *b)
{
    return (int16_t)load_be16(commit_take(b, 2));
}

static int32_t commit_i32(struct commit_bytes *b)
{
    return (int32_t)load_be32(commit_take(b, 4));
}

static int64_t commit_i64(struct commit_bytes *b)
{
    return (int64_t)load_be64(commit_take(b, 8));
}

static uint32_t commit_varint(struct commit_bytes *b)
{
    uint32_t n = 0;
    b->is_short = b->is_short || !varint_get_u32(&b->at, b->end, &n);
    return n;
}

static struct text commit_text(struct commit_bytes *b, bool is_compact)
{
    int64_t len = is_compact ? (int64_t)commit_varint(b) - 1 : commit_i16(b);
    const uint8_t *at = commit_take(b, (size_t)max_i64(len, 0));
    return text_part((const char *)at, b->is_short ? 0 : (size_t)max_i64(len, 0));
}

/* The only tag so far is the topic's id. */
static void commit_put_tags(struct commit_bytes *b, struct json_writer *w)
{
    for (uint32_t left = commit_varint(b); left > 0 && !b->is_short; left--) {
        uint32_t tag = commit_varint(b), len = commit_varint(b);
        const uint8_t *value = commit_take(b, len);
        if (tag == 0 && len == sizeof(struct uuid) && !b->is_short) {
            struct uuid id;
            char text[UUID_TEXT_LEN + 1];
            memcpy(&id, value, sizeof id);
            uuid_format(&id, text);
            json_put_string(w, "topicId", text);
        }
    }
}

static void commit_put_value(struct commit_bytes *b, struct json_writer *w)
{
    int16_t version = commit_i16(b);
    json_begin_object(w, "value");
    json_put_int(w, "version", version);
    json_begin_object(w, "data");
    json_put_int(w, "offset", commit_i64(b));
    if (version >= 3) {
        json_put_int(w, "leaderEpoch", commit_i32(b));
    }
    json_put_text(w, "metadata", commit_text(b, version >= COMMITS_FLEXIBLE));
    json_put_int(w, "commitTimestamp", commit_i64(b));
    if (version == 1) {
        json_put_int(w, "expireTimestamp", commit_i64(b));
    }
    if (version >= COMMITS_FLEXIBLE) {
        commit_put_tags(b, w);
    }
    json_end_object(w);
    json_end_object(w);
}

static struct commit_bytes commit_open(struct bytes part)
{
    const uint8_t *at = part.data;
    return (struct commit_bytes){ at, part.len > 0 ? at + part.len : at, false };
}

void offsets_formatter_put(const struct record *record, struct buf *out)
{
    struct commit_bytes key = commit_open(record->key), value = commit_open(record->value);
    size_t before = out->len;
    int16_t kind = record->key.len >= 2 ? commit_i16(&key) : -1;
    if (kind < 0 || kind > COMMITS_MAX_KEY) {
        return;
    }
    struct json_writer w = { .out = out };
    json_begin_object(&w, NULL);
    json_begin_object(&w, "key");
    json_put_int(&w, "type", kind);
    json_begin_object(&w, "data");
    json_put_text(&w, "group", commit_text(&key, false));
    json_put_text(&w, "topic", commit_text(&key, false));
    json_put_int(&w, "partition", commit_i32(&key));
    json_end_object(&w);
    json_end_object(&w);
    if (record->value.data != NULL) {
        commit_put_value(&value, &w);
    } else {
        json_put_null(&w, "value"); /* the offset was deleted */
    }
    json_end_object(&w);
    if (key.is_short || value.is_short) {
        out->len = before; /* no record of a coordinator */
    }
}
