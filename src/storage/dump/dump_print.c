/* Prints the contents of a directory. Text has a line for each log and, indented below it, one for
 * each batch and record; bytes that are not text are escaped. JSON has one object per line, with a
 * "type"; such bytes are hexadecimal, under another name. */
#include <chronik/base/json.h>
#include <chronik/storage/dump_print.h>

#include <chronik/storage/dump.h>

#include <inttypes.h>

struct printer {
    const struct dump_print *options;
    struct buf out;
    struct codec_scratch scratch;
    bool damaged, any, failed;
};

static const size_t INFLATED_MAX = (size_t)1 << 30;

static void dump_log_flush(struct printer *p)
{
    p->failed |= !p->options->print(p->options->arg, buf_bytes(&p->out));
    buf_clear(&p->out);
}

static void end_line(struct printer *p)
{
    buf_put_u8(&p->out, '\n');
    if (p->out.len > KIB(64)) {
        dump_log_flush(p);
    }
}

/* ---- logs -------------------------------------------------------------------------------------*/

static void print_log(void *arg, const struct dump_log *log)
{
    struct printer *p = arg;
    struct buf *out = &p->out;
    char id[UUID_TEXT_LEN + 1];
    uuid_format(log->topic_id, id);
    p->any = true;
    if (p->options->only_faults) {
        return;
    }
    if (p->options->json) {
        struct json_writer w = { .out = out };
        json_begin_object(&w, NULL);
        json_put_string(&w, "type", "log");
        json_put_string(&w, "topic", log->topic);
        json_put_int(&w, "partition", log->partition);
        json_put_string(&w, "id", id);
        json_put_int(&w, "start", log->start);
        json_put_int(&w, "high_watermark", log->high_watermark);
        json_put_int(&w, "end", log->end);
        json_begin_array(&w, "epochs");
        for (size_t i = 0; i < log->epochs->n; i++) {
            json_begin_object(&w, NULL);
            json_put_int(&w, "epoch", log->epochs->entries[i].epoch);
            json_put_int(&w, "start", log->epochs->entries[i].start_offset);
            json_end_object(&w);
        }
        json_end_array(&w);
        json_end_object(&w);
    } else {
        buf_printf(out,
                   "%s-%" PRId32 " id=%s start=%" PRId64 " checkpointed_high_watermark=%" PRId64
                   " end=%" PRId64 " epochs=",
                   log->topic, log->partition, id, log->start, log->high_watermark, log->end);
        for (size_t i = 0; i < log->epochs->n; i++) {
            buf_printf(out, "%s%" PRId32 "@%" PRId64, i > 0 ? "," : "",
                       log->epochs->entries[i].epoch, log->epochs->entries[i].start_offset);
        }
    }
    end_line(p);
}

/* ---- records ----------------------------------------------------------------------------------*/

/* In JSON, `name` for text, `hex_name` for other bytes, null for none. */
static void put_json_bytes(struct json_writer *w, const char *name, const char *hex_name,
                           struct bytes bytes)
{
    struct text text = text_part((const char *)bytes.data, bytes.len);
    if (bytes.data == NULL) {
        json_put_null(w, name);
    } else if (text_is_utf8(text)) {
        json_put_text(w, name, text);
    } else {
        json_put_hex(w, hex_name, bytes);
    }
}

static void put_text_bytes(struct buf *out, struct bytes bytes)
{
    if (bytes.data == NULL) {
        buf_printf(out, "null");
        return;
    }
    buf_put_u8(out, '"');
    for (size_t i = 0; i < bytes.len; i++) {
        uint8_t c = bytes.data[i];
        if (c < ' ' || c > '~' || c == '"' || c == '\\') {
            buf_printf(out, "\\x%02x", c);
        } else {
            buf_put_u8(out, c);
        }
    }
    buf_put_u8(out, '"');
}

static void put_headers(struct buf *out, struct bytes headers)
{
    struct bytes key, value;
    for (unsigned i = 0; record_header_next(&headers, &key, &value); i++) {

        buf_printf(out, i > 0 ? ", " : " headers=");
        put_text_bytes(out, key);
        buf_put_u8(out, ':');
        put_text_bytes(out, value);
    }
}

static void print_record(struct printer *p, const struct record *r)
{
    struct buf *out = &p->out;
    if (p->options->json) {
        struct bytes headers = r->headers, key, value;
        struct json_writer w = { .out = out };
        json_begin_object(&w, NULL);
        json_put_string(&w, "type", "record");
        json_put_int(&w, "offset", r->offset);
        json_put_int(&w, "timestamp", r->timestamp);
        put_json_bytes(&w, "key", "key_hex", r->key);
        put_json_bytes(&w, "value", "value_hex", r->value);
        json_begin_array(&w, "headers");
        while (record_header_next(&headers, &key, &value)) {
            json_begin_object(&w, NULL);
            put_json_bytes(&w, "key", "key_hex", key);
            put_json_bytes(&w, "value", "value_hex", value);
            json_end_object(&w);
        }
        json_end_array(&w);
        json_end_object(&w);
    } else {
        buf_printf(out, "    offset=%" PRId64 " timestamp=%" PRId64 " key=", r->offset,
                   r->timestamp);
        put_text_bytes(out, r->key);
        buf_printf(out, " value=");
        put_text_bytes(out, r->value);
        put_headers(out, r->headers);
    }
    end_line(p);
}

/* ---- batches and damage -----------------------------------------------------------------------*/

static void print_remark(void *arg, const char *file, uint64_t at, const char *what, bool damage)
{
    struct printer *p = arg;
    struct buf *out = &p->out;
    const char *type = damage ? "damage" : "note";
    p->damaged |= damage;
    if (p->options->json) {
        struct json_writer w = { .out = out };
        json_begin_object(&w, NULL);
        json_put_string(&w, "type", type);
        json_put_string(&w, "file", file);
        json_put_int(&w, "at", (int64_t)at);
        json_put_string(&w, "what", what);
        json_end_object(&w);
    } else {
        buf_printf(out, "%s: %s at byte %" PRIu64 ": %s", type, file, at, what);
    }
    end_line(p);
}

static void print_records(struct printer *p, const struct dump_batch *found)
{
    struct record_iter it;
    struct record record;
    if (record_iter_init(&it, &found->batch, INFLATED_MAX, &p->scratch) != 0) {
        print_remark(p, found->file, found->at, "the records cannot be decompressed", true);
        return;
    }
    while (record_iter_next(&it, &record)) {
        print_record(p, &record);
    }
    if (it.next < it.n) {
        print_remark(p, found->file, found->at, "there are fewer records than it says", true);
    }
}

static void put_json_batch(struct buf *out, const struct dump_log *log,
                           const struct dump_batch *found)
{
    const struct batch *b = &found->batch;
    struct json_writer w = { .out = out };
    json_begin_object(&w, NULL);
    json_put_string(&w, "type", "batch");
    json_put_string(&w, "topic", log->topic);
    json_put_int(&w, "partition", log->partition);
    json_put_int(&w, "base", b->base_offset);
    json_put_int(&w, "last", batch_last_offset(b));
    json_put_int(&w, "epoch", b->leader_epoch);
    json_put_int(&w, "producer_id", b->producer_id);
    json_put_int(&w, "producer_epoch", b->producer_epoch);
    json_put_int(&w, "sequence", b->base_sequence);
    json_put_string(&w, "codec", codec_name(batch_codec(b)));
    json_put_int(&w, "count", b->count);
    json_put_int(&w, "bytes", (int64_t)b->raw.len);
    json_put_int(&w, "timestamp", b->max_timestamp);
    json_put_bool(&w, "transactional", b->attributes & BATCH_TRANSACTIONAL);
    json_put_bool(&w, "control", b->attributes & BATCH_CONTROL);
    json_put_bool(&w, "crc_ok", found->crc_ok);
    json_put_string(&w, "file", found->file);
    json_put_int(&w, "at", (int64_t)found->at);
    json_put_int(&w, "lsn", (int64_t)found->lsn);
    json_end_object(&w);
}

static void put_text_batch(struct buf *out, const struct dump_batch *found)
{
    const struct batch *b = &found->batch;
    buf_printf(out,
               "  base=%" PRId64 " last=%" PRId64 " epoch=%" PRId32 " count=%" PRId32
               " codec=%s bytes=%zu timestamp=%" PRId64,
               b->base_offset, batch_last_offset(b), b->leader_epoch, b->count,
               codec_name(batch_codec(b)), b->raw.len, b->max_timestamp);
    if (b->producer_id >= 0) {
        buf_printf(out, " producer=%" PRId64 ":%d sequence=%" PRId32, b->producer_id,
                   b->producer_epoch, b->base_sequence);
    }
    buf_printf(out, "%s%s crc=%s in=%s:%" PRIu64,
               b->attributes & BATCH_TRANSACTIONAL ? " transactional" : "",
               b->attributes & BATCH_CONTROL ? " control" : "", found->crc_ok ? "ok" : "wrong",
               found->file, found->at);
    if (found->lsn > 0) {
        buf_printf(out, " lsn=%" PRIu64, found->lsn);
    }
}

static void print_batch(void *arg, const struct dump_log *log, const struct dump_batch *found)
{
    struct printer *p = arg;
    if (p->options->only_faults) {
        if (!found->crc_ok) {
            print_remark(p, found->file, found->at, "the checksum of the batch does not match",
                         true);
        }
        return;
    }
    if (p->options->json) {
        put_json_batch(&p->out, log, found);
    } else {
        put_text_batch(&p->out, found);
    }
    end_line(p);
    if (p->options->records && found->crc_ok) {
        print_records(p, found);
    }
}

int dump_print(const struct dump_print *options, struct dump_outcome *ret_outcome,
               char **ret_message)
{
    static const struct dump_visitor VISITOR = { print_log, print_batch, print_remark };
    struct printer p = { .options = options };
    const struct dump_request request = { .dir = options->dir,
                                          .topic = text_of(options->topic),
                                          .partition = options->partition,
                                          .records = options->records,
                                          .visitor = &VISITOR,
                                          .arg = &p };
    int error = dump_run(&request, ret_message);
    dump_log_flush(&p);
    buf_release(&p.out);
    codec_scratch_release(&p.scratch);
    *ret_outcome = (struct dump_outcome){ .is_damaged = p.damaged,
                                          .is_missing = options->topic != NULL && !p.any,
                                          .output_failed = p.failed };
    return error;
}
