/* Writes the header and the trailer of an exported topic, and reads such a file in chunks. */
#include "dump.h"

#include "tools/chronikctl/commands/records/record_json.h"

#include <chronik/base/encoding.h>
#include <chronik/base/json.h>
#include <chronik/base/map.h>
#include <chronik/io/file.h>
#include <errno.h>

enum { DUMP_FORMAT = 1, DUMP_CHUNK = 256 << 10, DUMP_PARTITIONS_MAX = 1000000 };

#define DUMP_HEADER  "chronikctl_export"
#define DUMP_TRAILER "exported_records"

void dump_put_header(const char *topic, const struct topic_layout *layout, struct buf *out)
{
    struct json_writer w = { .out = out };
    json_begin_object(&w, NULL);
    json_put_int(&w, DUMP_HEADER, DUMP_FORMAT);
    json_put_string(&w, "topic", topic);
    json_put_int(&w, "partitions", layout->n_partitions);
    json_begin_object(&w, "settings");
    for (int32_t i = 0; i < layout->n_settings; i++) {
        json_put_name(&w, layout->settings[i].name);
        json_put_text(&w, NULL, layout->settings[i].value);
    }
    json_end_object(&w);
    json_end_object(&w);
    json_end_line(&w);
}

void dump_put_trailer(int64_t n_records, struct buf *out)
{
    buf_printf(out, "{\"" DUMP_TRAILER "\":%lld}\n", (long long)n_records);
}

struct dump_reader {
    struct dump_pass *pass;
    struct file *file;
    uint64_t at;
    uint16_t utf16_mark; /* the byte-order mark, read as big-endian; 0: the file is UTF-8 */
    struct buf chunk, line, bytes, headers;
    int64_t line_number, n_records;
    int64_t last_line; /* the number of the last line that was not blank */
    bool has_trailer, follows_cr;
};

#define dump_fail(r, ...) dump_fail_line(r, arena_printf(&(r)->pass->shell->line, __VA_ARGS__))

static bool dump_fail_line(struct dump_reader *r, struct text why)
{
    shell_fail(r->pass->shell, CTL_FAILED, "%s: line %lld: %.*s", r->pass->path,
               (long long)r->line_number, TEXT_ARG(why));
    return false;
}

/* ---- one line ---------------------------------------------------------------------------------*/

static struct json_scan dump_scan(struct dump_reader *r, struct text line)
{
    buf_clear(&r->bytes);
    buf_reserve(&r->bytes, line.len);
    return (struct json_scan){ line.data, line.data + line.len, &r->bytes, false };
}

/* Returns the member's value, or -1 unless the member is a whole number. */
static int64_t dump_number(struct dump_reader *r, struct text line, const char *name)
{
    struct json_scan s = dump_scan(r, line);
    int64_t n;
    return text_to_i64(json_scan_find(&s, text_of(name)), &n) ? n : -1;
}

static bool dump_take_settings(struct dump_pass *pass, struct json_scan *s)
{
    struct arena *arena = &pass->shell->line;
    struct text name;
    bool ok = json_scan_takes(s, '{');
    for (bool first = true; ok && json_scan_member(s, first, &name, &ok); first = false) {
        struct text value = json_scan_find(s, TEXT_NULL);
        ok = value.data != NULL && max_u64(name.len, value.len) <= INT16_MAX &&
             layout_set(&pass->layout, arena_printf(arena, "%.*s", TEXT_ARG(name)),
                        arena_printf(arena, "%.*s", TEXT_ARG(value)));
    }
    return ok;
}

static bool dump_take_header(struct dump_reader *r, struct text line)
{
    struct topic_layout *layout = &r->pass->layout;
    int64_t n = dump_number(r, line, "partitions");
    if (!layout->is_inferred || r->n_records > 0) {
        return dump_fail(r, "a header has to be the first line: import each export separately");
    }
    if (dump_number(r, line, DUMP_HEADER) != DUMP_FORMAT) {
        return dump_fail(r, "this chronikctl reads only files with \"" DUMP_HEADER "\":%d",
                         DUMP_FORMAT);
    }
    if (n < 1 || n > DUMP_PARTITIONS_MAX) {
        return dump_fail(r, "\"partitions\" has to be a number from 1 to %d", DUMP_PARTITIONS_MAX);
    }
    layout->n_partitions = (int32_t)n;
    layout->is_inferred = false;
    struct json_scan s = dump_scan(r, line);
    struct text name;
    bool ok = json_scan_takes(&s, '{');
    for (bool first = true; ok && json_scan_member(&s, first, &name, &ok); first = false) {
        ok = text_is(name, "settings") ? dump_take_settings(r->pass, &s)
                                       : json_scan_pass(&s).data != NULL;
    }
    return ok ||
           dump_fail(r, "\"settings\" has to be like {\"NAME\":\"VALUE\"}, with up to %d names",
                     LAYOUT_SETTINGS_MAX);
}

static uint64_t dump_digest(uint64_t digest, int64_t partition, const struct record *record)
{
    const int64_t numbers[] = { partition, record->timestamp, record->key.data == NULL,
                                record->value.data == NULL };
    digest = hash_bytes(digest, numbers, sizeof numbers);
    digest = hash_bytes(digest, record->key.data, record->key.len);
    digest = hash_bytes(digest, record->value.data, record->value.len);
    return hash_bytes(digest, record->headers.data, record->headers.len);
}

static bool dump_take_record(struct dump_reader *r, struct text line, int64_t partition)
{
    struct dump_pass *pass = r->pass;
    struct format_fields f = { .headers = &r->headers, .bytes = &r->bytes, .timestamp = INT64_MAX };
    const char *why;
    int64_t n = pass->layout.is_inferred ? DUMP_PARTITIONS_MAX : pass->layout.n_partitions;
    if (pass->sink != NULL) {
        n = pass->sink->target.layout.n_partitions;
    }
    buf_clear(&r->bytes);
    buf_clear(&r->headers);
    if (!record_json_take(line, &f, &why)) {
        return dump_fail(r, "the record is truncated or invalid: %s", why);
    }
    if (partition >= n) {
        return dump_fail(r, "\"partition\" has to be a number from 0 to %lld", (long long)n - 1);
    }
    if (f.timestamp == INT64_MAX) {
        return dump_fail(r, "the record has no \"timestamp_ms\": chronikctl produce --json takes "
                            "such records");
    }
    const struct sink_record record = {
        .partition = (int32_t)partition,
        .position = r->n_records++,
        .origin = r->line_number,
        .codec = pass->codec,
        .record = { .timestamp = f.timestamp,
                    .key = f.key,
                    .value = f.value,
                    .headers = buf_bytes(&r->headers),
                    .n_headers = f.n_headers },
    };
    pass->layout.n_partitions = (int32_t)max_i64(pass->layout.n_partitions, partition + 1);
    pass->digest = dump_digest(pass->digest, partition, &record.record);
    return pass->sink == NULL || sink_add(pass->sink, &record);
}

static bool dump_take_line(struct dump_reader *r)
{
    struct text line = text_visible(text_part((const char *)r->line.data, r->line.len));
    if (line.len == 0) {
        return true;
    }
    r->last_line = r->line_number;
    if (r->has_trailer) {
        return dump_fail(r, "the file continues after its trailer: import each export separately");
    }
    if (!text_is_utf8(line)) {
        return dump_fail(r,
                         "the line is truncated or not UTF-8: decompress the file, or convert it "
                         "with iconv");
    }
    int64_t partition = dump_number(r, line, "partition");
    if (partition >= 0) {
        return dump_take_record(r, line, partition);
    }
    struct json_scan s = dump_scan(r, line);
    if (line.data[0] != '{' || json_scan_pass(&s).len != line.len) {
        return dump_fail(r, "the line is truncated, or is not one JSON object as chronikctl topic "
                            "export prints it");
    }
    s = dump_scan(r, line);
    if (json_scan_find(&s, text_of(DUMP_HEADER)).data != NULL) {
        return dump_take_header(r, line);
    }
    int64_t n = dump_number(r, line, DUMP_TRAILER);
    if (n < 0) {
        return dump_fail(r,
                         "the record has no valid \"partition\": chronikctl produce --json takes "
                         "such records");
    }
    r->has_trailer = true;
    return n == r->n_records ||
           dump_fail(r,
                     "the export had %lld records, but the file has %lld. If you have edited the "
                     "file, correct the number in this line",
                     (long long)n, (long long)r->n_records);
}

/* ---- the file ---------------------------------------------------------------------------------*/

/* Reads the next chunk, as UTF-8. Returns the bytes taken from the file, or -errno. */
static int64_t dump_read_chunk(struct dump_reader *r)
{
    buf_clear(&r->chunk);
    if (r->utf16_mark != 0) {
        buf_put_be16(&r->chunk, r->utf16_mark);
    }
    uint8_t *to = buf_reserve(&r->chunk, DUMP_CHUNK);
    int64_t len = file_read_at(r->file, to, DUMP_CHUNK, r->at);
    if (len <= 0) {
        return len;
    }
    if (r->at == 0 && r->utf16_mark == 0 && encoding_begins_as_utf16(bytes_of(to, (size_t)len))) {
        r->utf16_mark = to[0] == 0xfe || to[0] == 0 ? 0xfeff : 0xfffe;
        return dump_read_chunk(r); /* again, with the mark in front */
    }
    if (r->utf16_mark != 0 && len == DUMP_CHUNK &&
        (to[len - (r->utf16_mark == 0xfeff ? 2 : 1)] & 0xfc) == 0xd8) {
        len -= 2; /* a surrogate pair stays in one chunk */
    }
    r->at += (uint64_t)len;
    r->chunk.len += (size_t)len;
    if (r->utf16_mark != 0) {
        encoding_to_utf8(&r->chunk);
    }
    return len;
}

/* Lines end in LF, CRLF or CR. */
static bool dump_take_chunk(struct dump_reader *r)
{
    const uint8_t *data = r->chunk.data;
    for (size_t at = 0, end = 0; at < r->chunk.len; at = ++end) {
        while (end < r->chunk.len && data[end] != '\n' && data[end] != '\r') {
            end++;
        }
        if (r->line.len + (end - at) > r->pass->max_line) {
            return dump_fail(r, "the line is longer than %zu KiB: allow more with --memory",
                             r->pass->max_line >> 10);
        }
        buf_put(&r->line, data + at, end - at);
        if (end == r->chunk.len) {
            break;
        }
        if (!dump_take_line(r)) {
            return false;
        }
        r->line_number += !(r->follows_cr && r->line.len == 0 && data[end] == '\n');
        r->follows_cr = data[end] == '\r';
        buf_clear(&r->line);
    }
    return true;
}

bool dump_read(struct dump_pass *pass)
{
    struct dump_reader r = { .pass = pass, .line_number = 1, .last_line = 1 };
    pass->layout =
        (struct topic_layout){ .n_replicas = -1, .retention_ms = -1, .is_inferred = true };
    pass->digest = 0;
    int64_t rc = strcmp(pass->path, "-") == 0 ? -ESPIPE : file_open(pass->path, FILE_READ, &r.file);
    bool ok = rc == 0;
    while (ok && (rc = dump_read_chunk(&r)) > 0) {
        ok = dump_take_chunk(&r);
    }
    if (rc < 0) {
        shell_fail(pass->shell, CTL_FAILED, "%s: %s", pass->path,
                   rc == -ESPIPE ? "the input is read twice, so save it to a file first"
                                 : strerror((int)-rc));
    }
    ok = ok && rc == 0 && dump_take_line(&r);
    r.line_number = r.last_line;
    if (ok && pass->layout.n_partitions == 0) {
        ok = dump_fail(&r, "the file has neither a header nor records: export the topic again");
    } else if (ok && !pass->layout.is_inferred && !r.has_trailer) {
        ok = dump_fail(&r, "the file is truncated after this line, since the trailer is missing: "
                           "export the topic again");
    }
    file_close(r.file);
    buf_release(&r.chunk);
    buf_release(&r.line);
    buf_release(&r.bytes);
    buf_release(&r.headers);
    return ok;
}
