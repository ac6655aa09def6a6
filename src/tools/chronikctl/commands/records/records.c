/* chronikctl consume and produce: their flags, and the summary at the end. */
#include "tools/shell/records/consume.h"
#include "flags.h"
#include "tools/shell/records/produce.h"
#include "record_json.h"
#include "tools/shell/units.h"

/* ---- what both take ---------------------------------------------------------------------------*/

static bool records_format(struct ctl *ctl, const char *without, struct record_format *ret)
{
    const char *given = args_value(&ctl->args, FLAG_FORMAT);
    struct buf why = { 0 };
    *ret = (struct record_format){ .null = text_of(args_value(&ctl->args, FLAG_NULL)) };
    bool ok = format_read(ret, given != NULL ? given : without, &ctl->shell.line, &why);
    if (!ok) {
        ctl_fail(ctl, CTL_USAGE, "%.*s", (int)why.len, (char *)why.data);
    }
    buf_release(&why);
    return ok;
}

/* "1,234,567": numbers of this size are read, not computed with. */
static void records_put_count(uint64_t n, struct buf *out)
{
    char digits[24];
    struct buf plain = { 0 };
    text_put_i64((int64_t)n, &plain);
    size_t len = min_u64(plain.len, sizeof digits);
    memcpy(digits, plain.data, len);
    for (size_t i = 0; i < len; i++) {
        buf_put(out, ",", i > 0 && (len - i) % 3 == 0);
        buf_put_u8(out, (uint8_t)digits[i]);
    }
    buf_release(&plain);
}

/* Behind the "^C" of a terminal it begins a line. */
static void records_report_count(struct ctl *ctl, uint64_t n, uint64_t n_refused, uint64_t since_ns,
                                 bool was_interrupted)
{
    struct buf line = { 0 };
    double seconds = (double)(loop_clock_ns(ctl->admin.loop) - since_ns) / 1e9;
    buf_put(&line, "\n", was_interrupted && ctl->shell.platform->has_terminal);
    records_put_count(n, &line);
    buf_printf(&line, " record%s", n == 1 ? "" : "s");
    if (n_refused > 0) {
        buf_printf(&line, ", %llu refused", (unsigned long long)n_refused);
    }
    ctl_note(ctl, "%.*s, %.1f s", (int)line.len, (char *)line.data, seconds);
    buf_release(&line);
}

/* ---- consume ----------------------------------------------------------------------------------*/

static void records_put_formatted(void *arg, struct text topic, int32_t partition,
                                  const struct batch *batch, const struct record *record,
                                  struct buf *out)
{
    (void)batch;
    format_put(arg, topic, partition, record, out);
}

static void records_put_json(void *arg, struct text topic, int32_t partition,
                             const struct batch *batch, const struct record *record,
                             struct buf *out)
{
    (void)arg, (void)batch;
    record_json_put(topic, partition, record, out);
}

/* A pipe gets the bytes by default, since its reader may produce them again. */
static bool records_choose_decoder(struct ctl *ctl, struct consume *consume)
{
    bool is_asked = args_has(&ctl->args, FLAG_DECODE);
    bool has_layout = args_has(&ctl->args, FLAG_FORMAT) || args_has(&ctl->args, FLAG_JSON);
    if (is_asked || (ctl->shell.platform->is_screen && !has_layout)) {
        consume->decoder = decoder_of(&ctl->shell);
    }
    return !is_asked || decoder_connect(consume->decoder);
}

void run_consume(struct ctl *ctl)
{
    const struct args *args = &ctl->args;
    const char *pattern = args_value(args, FLAG_MATCH);
    struct record_format format;
    bool has_json = args_has(args, FLAG_JSON);
    struct consume consume = {
        .shell = &ctl->shell,
        .put = has_json ? records_put_json : records_put_formatted,
        .arg = &format,
        .partitions = text_of(args_value(args, FLAG_PARTITION)),
        .filter = { .key = text_of(args_value(args, FLAG_KEY)) },
        .most = args_number(args, FLAG_NUMBER, -1),
        .group = args_value(args, FLAG_GROUP),
        .is_committed = args_has(args, FLAG_COMMITTED),
        .memory = flags_memory(ctl),
    };
    if (consume.memory == 0 || !flags_partitions(ctl, &consume.partition) ||
        !records_format(ctl, "%v", &format) || !flags_span(ctl, &consume.span)) {
        return;
    }
    format.is_screen = ctl->shell.platform->is_screen;
    filter_set_grep(&consume.filter, text_of(args_value(args, FLAG_GREP)));
    const char *fault = pattern != NULL ? filter_set_pattern(&consume.filter, pattern) : NULL;
    if (fault != NULL) {
        ctl_fail(ctl, CTL_USAGE, "--match %s: %s", pattern, fault);
    } else if (records_choose_decoder(ctl, &consume) &&
               topics_read(&ctl->admin, ctl_names(ctl), &consume.topics)) {
        uint64_t since_ns = loop_clock_ns(ctl->admin.loop);
        consume_run(&consume);
        if (ctl->shell.platform->is_screen && consume.n > 0) {
            records_report_count(ctl, consume.n, 0, since_ns, consume.has_signal);
        }
    }
    filter_release(&consume.filter);
}

void run_queue_consume(struct ctl *ctl)
{
    static const char *const ACKS[] = {
        [CONSUME_ACCEPT] = "accept", [CONSUME_RELEASE] = "release", [CONSUME_REJECT] = "reject"
    };
    const struct args *args = &ctl->args;
    const char *word = args_value(args, FLAG_ACKNOWLEDGE), *idle = args_value(args, FLAG_IDLE);
    size_t ack = CONSUME_ACCEPT;
    int64_t idle_ms = 0;
    struct record_format format;
    while (word != NULL && ack < countof(ACKS) && strcmp(word, ACKS[ack]) != 0) {
        ack++;
    }
    if (idle != NULL) {
        units_parse_time(text_of(idle), &idle_ms);
    }
    struct consume consume = {
        .shell = &ctl->shell,
        .put = args_has(args, FLAG_JSON) ? records_put_json : records_put_formatted,
        .arg = &format,
        .most = args_number(args, FLAG_NUMBER, -1),
        .group = args_value(args, FLAG_GROUP),
        .idle_ms = (unsigned)min_i64(idle_ms, UINT32_MAX),
    };
    if (ack == countof(ACKS)) {
        ctl_fail(ctl, CTL_USAGE, "--acknowledge takes accept, release or reject");
    } else if (consume.group == NULL) {
        ctl_fail(ctl, CTL_USAGE, "the share group is missing: --group GROUP");
    } else if (records_format(ctl, "%v", &format) && records_choose_decoder(ctl, &consume) &&
               topics_read(&ctl->admin, ctl_names(ctl), &consume.topics)) {
        uint64_t since_ns = loop_clock_ns(ctl->admin.loop);
        format.is_screen = ctl->shell.platform->is_screen;
        share_consume_run(&consume, (enum consume_ack)ack);
        if (ctl->shell.platform->is_screen && consume.n > 0) {
            records_report_count(ctl, consume.n, 0, since_ns, consume.has_signal);
        }
    }
}

/* ---- produce ----------------------------------------------------------------------------------*/

static bool records_take_formatted(void *arg, struct text line, struct format_fields *fields,
                                   const char **ret_why)
{
    return format_take(arg, line, fields, ret_why);
}

static bool records_take_json(void *arg, struct text line, struct format_fields *fields,
                              const char **ret_why)
{
    (void)arg;
    return record_json_take(line, fields, ret_why);
}

static void records_take_headers(const struct args *args, struct produce *produce)
{
    for (size_t i = 0; i < args->n_flags; i++) {
        if (args->flags[i].key == FLAG_HEADER) {
            struct text value = text_of(args->flags[i].value), name = text_cut(&value, '=');
            record_header_put(&produce->headers, bytes_of(name.data, name.len),
                              bytes_of(value.data, value.len));
            produce->n_headers++;
        }
    }
}

static bool records_open_encoder(struct ctl *ctl, bool is_key, struct schema_encoder *encoder)
{
    const char *subject = args_value(&ctl->args, is_key ? FLAG_KEY_SCHEMA : FLAG_SCHEMA);
    const char *message =
        args_value(&ctl->args, is_key ? FLAG_KEY_SCHEMA_MESSAGE : FLAG_SCHEMA_MESSAGE);
    if (subject != NULL ? subject[0] == '\0' : message != NULL) {
        ctl_fail(ctl, CTL_USAGE, "the subject is missing: --%sschema SUBJECT[:VERSION]",
                 is_key ? "key-" : "");
        return false;
    }
    return subject == NULL || encoder_open(encoder, &ctl->shell, subject, message);
}

/* A registry that does not respond delays the command only briefly, unless --timeout is given. */
static bool records_lack_schema(struct ctl *ctl, const char *topic)
{
    enum { LOOKUP_MS = 1000 };
    unsigned timeout_ms = ctl->shell.timeout_ms;
    if (!args_has(&ctl->args, FLAG_TIMEOUT)) {
        ctl->shell.timeout_ms = LOOKUP_MS;
    }
    bool lacks = !args_has(&ctl->args, FLAG_SCHEMA) && encoder_has_subject(&ctl->shell, topic);
    ctl->shell.timeout_ms = timeout_ms;
    return lacks;
}

void run_produce(struct ctl *ctl)
{
    const struct args *args = &ctl->args;
    const char *key = args_value(args, FLAG_KEY);
    struct record_format format;
    struct topics topics;
    bool is_made;
    struct buf why = { 0 };
    bool has_json = args_has(args, FLAG_JSON);
    struct produce produce = {
        .shell = &ctl->shell,
        .topic = args->names[0],
        .options = { .memory = flags_memory(ctl),
                     .linger_ms = 5,
                     .timeout_ms = shell_retry_ms(&ctl->shell, PRODUCE_TIMEOUT_MS) },
        .skips_blank = true,
        .take = has_json ? records_take_json : records_take_formatted,
        .arg = &format,
        .key = bytes_of(key, key != NULL ? strlen(key) : 0),
    };
    if (produce.options.memory == 0 || !flags_partition(ctl, &produce.partition) ||
        !flags_codec(ctl, &produce.options.codec) || !flags_acks(ctl, &produce.options.acks) ||
        !records_format(ctl, "%v", &format)) {
        return;
    }
    produce.delimiter = has_json ? '\n' : format.end;
    struct text last = format.n_parts > 0 ? format.parts[format.n_parts - 1].text : TEXT_NULL;
    produce.keeps_cr = last.len > 0 && last.data[last.len - 1] == '\r';
    if (!format_is_readable(&format, &why)) {
        ctl_fail(ctl, CTL_USAGE, "%.*s", (int)why.len, (char *)why.data);
    } else if (records_open_encoder(ctl, true, &produce.key_encoder) &&
               records_open_encoder(ctl, false, &produce.value_encoder) &&
               flags_topic(ctl, &topics, &is_made)) {
        uint64_t since_ns = loop_clock_ns(ctl->admin.loop);
        produce.topic = topics.items->name;
        produce.warns_of_plain = records_lack_schema(ctl, produce.topic);
        records_take_headers(args, &produce);
        if (is_made) {
            ctl_note(ctl, "%s is new, with %d partition%s.", produce.topic,
                     topics.items->metadata->n_partitions,
                     topics.items->metadata->n_partitions == 1 ? "" : "s");
        }
        if (ctl->shell.platform->has_terminal) {
            ctl_note(ctl, "Each line is a record; Ctrl-D ends.");
        }
        produce_run(&produce);
        if (produce.n_lines > 0 || ctl->shell.code == CTL_OK) {
            records_report_count(ctl, produce.n, produce.n_refused, since_ns, produce.has_signal);
        }
    }
    encoder_close(&produce.key_encoder);
    encoder_close(&produce.value_encoder);
    buf_release(&why);
}
