/* Turns standard input into records. Input is read only while the producer has room.
 *
 * What can go wrong: a line does not fit the format, or the cluster rejects a record: both are
 * reported by line number, and the other records are written. A denied topic or an unreachable
 * cluster ends the command. */
#include "produce.h"

#include <chronik/base/encoding.h>
#include <strings.h>
#include <errno.h>

/* ---- the end ----------------------------------------------------------------------------------*/

/* All that was read is to be written before. */
static void produce_end(struct produce *p)
{
    if (!p->is_ended) {
        p->is_ended = true;
        producer_finish(p->producer);
    }
}

static void produce_done(void *owner)
{
    struct produce *p = owner;
    loop_stop(p->shell->admin->loop);
}

/* What was read before Ctrl-C is still written. */
static void produce_interrupted(void *arg)
{
    struct produce *p = arg;
    p->has_signal = true;
    produce_end(p);
}

static void produce_failed(void *owner, int32_t partition, enum kafka_error error, int problem)
{
    struct produce *p = owner;
    struct shell *shell = p->shell;
    const struct client_call call = { .node = CLIENT_ANY, .error = problem };
    struct text name = partition >= 0
                           ? arena_printf(&shell->admin->arena, "%s-%d", p->topic, partition)
                           : text_of(p->topic);
    if (error != KAFKA_NONE) {
        shell_refused(shell, partition >= 0 ? "partition" : "topic", name, error, TEXT_NULL);
    } else {
        admin_response(shell->admin, &call);
    }
    loop_stop(shell->admin->loop);
}

/* ---- records ----------------------------------------------------------------------------------*/

static void produce_refuse(struct produce *p, uint64_t line, const char *name, struct text why)
{
    struct text text = arena_printf(&p->shell->admin->arena, "line %llu", (unsigned long long)line);
    if (p->shell->on_refusal != NULL) {
        p->shell->on_refusal(p->shell, "record", text, name, why);
    }
    shell_fail(p->shell, CTL_FAILED, "%s: %.*s: %.*s", p->topic, TEXT_ARG(text), TEXT_ARG(why));
    if (++p->n_refused == (p->max_refused > 0 ? p->max_refused : PRODUCE_REFUSED)) {
        shell_note(p->shell, "%s: no more is read, as too much is refused", p->topic);
        produce_end(p);
    }
}

static void produce_written(void *owner, const uint64_t *tags, size_t n)
{
    struct produce *p = owner;
    (void)tags;
    p->n += n;
}

static void produce_refused(void *owner, uint64_t tag, enum kafka_error error, struct text message)
{
    produce_refuse(owner, tag, kafka_error_name(error),
                   message.len > 0 ? message : text_of(kafka_error_text(error)));
}

static void produce_put_prompt(struct produce *p)
{
    if (p->prompt != NULL) {
        buf_printf(&p->shell->out, "%s", p->prompt);
        shell_flush(p->shell);
    }
}

/* Drops what an editor has added to a line. Returns false, and ends the input, if it is UTF-16. */
static bool produce_strip_line(struct produce *p, struct text *line)
{
    if (p->n_lines == 1 && encoding_begins_as_utf16(bytes_of(line->data, line->len))) {
        shell_fail(
            p->shell, CTL_FAILED,
            "the input is UTF-16: save it as UTF-8, or pass it through iconv -f UTF-16 -t UTF-8");
        produce_end(p);
        return false;
    }
    if (p->n_lines == 1 && text_starts_with(*line, UTF8_MARK)) {
        *line = text_part(line->data + strlen(UTF8_MARK), line->len - strlen(UTF8_MARK));
    }
    line->len -= !p->keeps_cr && line->len > 0 && line->data[line->len - 1] == '\r';
    return true;
}

/* Encodes a key or a value. A header with the id of an earlier encoding is dropped, because
 * deserializers would prefer it to the id in the data. */
static bool produce_encode(struct produce *p, bool is_key, struct format_fields *fields)
{
    struct schema_encoder *encoder = is_key ? &p->key_encoder : &p->value_encoder;
    if (encoder->schema == NULL) {
        return true;
    }
    struct text why = encoder_apply(encoder, is_key ? &fields->key : &fields->value);
    if (why.data != NULL) {
        produce_refuse(p, p->n_lines, "INVALID_RECORD",
                       arena_printf(&p->shell->admin->arena, "%s%.*s", is_key ? "in the key: " : "",
                                    TEXT_ARG(why)));
        return false;
    }
    struct bytes rest = buf_bytes(fields->headers), name, value;
    struct buf kept = { 0 };
    while (record_header_next(&rest, &name, &value)) {
        if (text_is(text_part((const char *)name.data, name.len),
                    is_key ? "__key_schema_id" : "__value_schema_id")) {
            fields->n_headers--;
        } else {
            record_header_put(&kept, name, value);
        }
    }
    buf_release(fields->headers);
    *fields->headers = kept;
    return true;
}

static void produce_warn_of_plain(struct produce *p, const struct producer_record *record)
{
    struct bytes headers = record->headers, name, value;
    bool has_id = record->value.len > 0 && record->value.data[0] == 0;
    while (record_header_next(&headers, &name, &value)) {
        has_id |= text_is(text_part((const char *)name.data, name.len), "__value_schema_id");
    }
    if (record->value.data != NULL && !has_id) {
        p->warns_of_plain = false;
        shell_note(p->shell,
                   "warning: %s has a schema, but these values are written without a schema id, so "
                   "deserializers may fail. To encode JSON values, add --schema %s-value",
                   p->topic, p->topic);
    }
}

static void produce_line(struct produce *p, struct text line)
{
    const char *why = NULL;
    struct format_fields fields = {
        .headers = &p->taken_headers,
        .bytes = &p->taken_bytes,
        .timestamp = -1,
        .partition = p->partition,
    };
    buf_clear(&p->taken_bytes);
    buf_clear(&p->taken_headers);
    p->n_lines++;
    if (p->delimiter == '\n' && !produce_strip_line(p, &line)) {
        return;
    }
    if (!p->take(p->arg, line, &fields, &why)) {
        if (!p->skips_blank || text_trim(line).len > 0) {
            produce_refuse(p, p->n_lines, "INVALID_RECORD", text_of(why));
        }
        return;
    }
    if (fields.partition >= producer_partitions(p->producer)) {
        produce_refuse(p, p->n_lines, "UNKNOWN_TOPIC_OR_PARTITION",
                       arena_printf(&p->shell->admin->arena,
                                    "there is no partition %d: the topic has %d", fields.partition,
                                    producer_partitions(p->producer)));
        return;
    }
    fields.key = fields.key.data != NULL ? fields.key : p->key;
    bool is_blank =
        p->value_encoder.schema != NULL && fields.value.data != NULL && text_trim(line).len == 0;
    if (is_blank || !produce_encode(p, true, &fields) || !produce_encode(p, false, &fields)) {
        return;
    }
    if (p->n_headers > 0) {
        buf_put(&p->taken_headers, p->headers.data, p->headers.len);
    }
    const struct producer_record record = {
        .partition = fields.partition,
        .timestamp = fields.timestamp >= 0 ? fields.timestamp : loop_wall_ms(p->shell->admin->loop),
        .key = fields.key,
        .value = fields.value,
        .headers = buf_bytes(&p->taken_headers),
        .n_headers = fields.n_headers + p->n_headers,
        .tag = p->n_lines,
    };
    if (p->warns_of_plain) {
        produce_warn_of_plain(p, &record);
    }
    producer_add(p->producer, &record);
}

/* Reads records while there is input, and the producer has room. */
static void produce_pump(struct produce *p)
{
    struct text line;
    while (!p->is_ended && producer_has_room(p->producer)) {
        switch (input_take(&p->input, &line)) {
        case INPUT_RECORD:
            produce_line(p, line);
            produce_put_prompt(p);
            break;
        case INPUT_EMPTY:
            return;
        case INPUT_TOO_LONG:
            shell_fail(p->shell, CTL_FAILED, "%s: line %llu is longer than %zu MiB: %s", p->topic,
                       (unsigned long long)p->n_lines + 1, p->input.most >> 20,
                       "if that is right, allow more with --memory");
            produce_end(p);
            break;
        case INPUT_END:
            if (p->input.error != 0) {
                shell_fail(p->shell, CTL_FAILED, "the input cannot be read: %s",
                           strerror(-p->input.error));
            }
            produce_end(p);
            break;
        }
    }
}

static void produce_room(void *owner)
{
    produce_pump(owner);
}

static void produce_arrived(struct input *input)
{
    produce_pump(container_of(input, struct produce, input));
}

static const struct producer_handler PRODUCE_HANDLER = {
    .written = produce_written,
    .refused = produce_refused,
    .room = produce_room,
    .done = produce_done,
    .failed = produce_failed,
};

/* ---- running ----------------------------------------------------------------------------------*/

void produce_run(struct produce *p)
{
    struct shell *shell = p->shell;
    if (!admin_may_change(shell->admin)) {
        buf_release(&p->headers);
        return;
    }
    p->input = (struct input){
        .platform = shell->platform,
        .loop = shell->admin->loop,
        .delimiter = p->delimiter,
        .most = p->options.memory / 4,
        .arrived = produce_arrived,
    };
    p->producer = producer_new(shell->admin->client, p->topic, &p->options, &PRODUCE_HANDLER, p);
    shell_on_interrupt(shell, produce_interrupted, p, "some records may not have been written");
    input_begin(&p->input);
    produce_put_prompt(p);
    loop_run(shell->admin->loop);
    p->is_ended = true;
    input_end(&p->input); /* first: the loop runs on */
    admin_disconnect(shell->admin);
    producer_free(p->producer);
    buf_release(&p->headers);
    buf_release(&p->taken_headers);
    buf_release(&p->taken_bytes);
}

bool produce_find_codec(const char *word, enum codec *ret_codec)
{
    enum codec codec = CODEC_NONE;
    while (codec < CODEC_COUNT && strcasecmp(word, codec_name(codec)) != 0) {
        codec++;
    }
    *ret_codec = codec;
    return codec < CODEC_COUNT;
}
