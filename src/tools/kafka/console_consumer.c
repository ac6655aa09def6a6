/* kafka-console-consumer and kafka-console-share-consumer: print records as DefaultMessageFormatter
 * does. */
#include "tools/shell/profile.h"
#include "tools/admin/await.h"
#include "tools/shell/records/consume.h"
#include "tools/shell/records/format.h"
#include "tools/shell/units.h"
#include "offsets_formatter.h"
#include "records.h"
#include "topic_filter.h"

#include <chronik/wire/topic_name.h>

/* The deserializer classes that are understood. */
enum console_type { CONSOLE_STRING, CONSOLE_SHORT, CONSOLE_INTEGER, CONSOLE_LONG, CONSOLE_DOUBLE };

static const struct {
    const char *name;
    enum console_type type;
    size_t len; /* of the bytes; 0: any */
} CONSOLE_CLASSES[] = {
    { "StringDeserializer", CONSOLE_STRING, 0 },   { "ByteArrayDeserializer", CONSOLE_STRING, 0 },
    { "BytesDeserializer", CONSOLE_STRING, 0 },    { "ShortDeserializer", CONSOLE_SHORT, 2 },
    { "IntegerDeserializer", CONSOLE_INTEGER, 4 }, { "LongDeserializer", CONSOLE_LONG, 8 },
    { "DoubleDeserializer", CONSOLE_DOUBLE, 8 },
};

struct console_printer {
    bool timestamp, partition, offset, delivery, headers, key, value;
    const int16_t *delivery_count; /* NULL: not in a share group */
    struct text key_separator, line_separator, headers_separator, null;
    size_t key_class, value_class, headers_class; /* in CONSOLE_CLASSES */
    bool is_silent;                               /* NoOpMessageFormatter */
    bool has_commits;                             /* OffsetsMessageFormatter */
};

static const struct kafka_option CONSOLE_CONSUMER_OPTIONS[] = {
    { "topic", "NAME", KAFKA_TEXT, '\0', "The topic to read." },
    { "include", "REGEX,...", KAFKA_TEXT, '\0', "All topics that match." },
    { "whitelist", "REGEX,...", KAFKA_TEXT, '\0', "The old name of --include." },
    { "partition", "N", KAFKA_NUMBER, '\0', "Only this one; from its end, unless --offset." },
    { "offset", "OFFSET", KAFKA_TEXT, '\0', "A number, earliest or latest." },
    { "from-beginning", NULL, KAFKA_SWITCH, '\0', "From the first record, if no offset is known." },
    { "max-messages", "N", KAFKA_NUMBER, '\0', "End after so many records." },
    { "timeout-ms", "MS", KAFKA_NUMBER, '\0', "End if none has come for so long." },
    { "group", "GROUP", KAFKA_TEXT, '\0', "Read as a member of this group." },
    { "isolation-level", "LEVEL", KAFKA_TEXT, '\0', "read_committed or read_uncommitted." },
    { "property", "NAME=VALUE", KAFKA_TEXTS, '\0',
      "print.timestamp, print.partition, print.offset, print.headers, print.key, print.value; "
      "key.separator, line.separator, headers.separator, null.literal; key.deserializer, …" },
    { "formatter-property", "NAME=VALUE", KAFKA_TEXTS, '\0', "The new name of --property." },
    { "formatter", "CLASS", KAFKA_TEXT, '\0',
      "DefaultMessageFormatter, NoOpMessageFormatter; OffsetsMessageFormatter of "
      "__consumer_offsets." },
    { "key-deserializer", "CLASS", KAFKA_TEXT, '\0', "As in --property." },
    { "value-deserializer", "CLASS", KAFKA_TEXT, '\0', "As in --property." },
    { "consumer-property", "NAME=VALUE", KAFKA_TEXTS, '\0',
      "group.id, group.instance.id, session.timeout.ms, auto.offset.reset, isolation.level; also "
      "in the file of --command-config." },
    { "command-property", "NAME=VALUE", KAFKA_TEXTS, '\0', "The new name of --consumer-property." },
    { "consumer.config", "FILE", KAFKA_TEXT, '\0', "The old name of --command-config." },
    { "skip-message-on-error", NULL, KAFKA_SWITCH, '\0', "Changes nothing." },
    { "enable-systest-events", NULL, KAFKA_SWITCH, '\0', "Changes nothing." },
    { NULL, NULL, 0, '\0', NULL },
};

/* ---- printing ---------------------------------------------------------------------------------*/

static void console_put_text(struct text text, struct buf *out)
{
    buf_put(out, text.data, text.len);
}

static void console_put_bytes(const struct console_printer *printer, size_t class,
                              struct bytes bytes, struct buf *out)
{
    const uint8_t *at = bytes.data;
    if (bytes.data == NULL) {
        console_put_text(printer->null, out);
    } else if (CONSOLE_CLASSES[class].len == 0 || bytes.len != CONSOLE_CLASSES[class].len) {
        buf_put(out, bytes.data, bytes.len);
    } else if (CONSOLE_CLASSES[class].type == CONSOLE_DOUBLE) {
        uint64_t bits = load_be64(at);
        double number;
        memcpy(&number, &bits, sizeof number);
        buf_printf(out, "%.17g", number);
    } else {
        text_put_i64(bytes.len == 8   ? (int64_t)load_be64(at)
                     : bytes.len == 4 ? (int32_t)load_be32(at)
                                      : (int16_t)load_be16(at),
                     out);
    }
}

static void console_put_headers(const struct console_printer *printer, struct bytes headers,
                                struct buf *out)
{
    struct bytes name, value;
    if (headers.len == 0) {
        buf_printf(out, "NO_HEADERS");
    }
    for (bool first = true; record_header_next(&headers, &name, &value); first = false) {
        if (!first) {
            console_put_text(printer->headers_separator, out);
        }
        buf_put(out, name.data, name.len);
        buf_put_u8(out, ':');
        console_put_bytes(printer, printer->headers_class, value, out);
    }
}

/* The order of the fields is fixed. */
static void console_put(void *arg, struct text topic, int32_t partition, const struct batch *batch,
                        const struct record *record, struct buf *out)
{
    const struct console_printer *p = arg;
    const bool shown[] = { p->timestamp, p->partition, p->offset, p->delivery,
                           p->headers,   p->key,       p->value };
    bool is_first = true;
    (void)topic;
    if (p->has_commits) {
        offsets_formatter_put(record, out);
        return;
    }
    for (size_t i = 0; !p->is_silent && i < countof(shown); i++) {
        if (!shown[i]) {
            continue;
        }
        if (!is_first) {
            console_put_text(p->key_separator, out);
        }
        is_first = false;
        switch (i) {
        case 0:
            buf_printf(out, "%sTime:%lld",
                       batch->attributes & BATCH_LOG_APPEND_TIME ? "LogAppend" : "Create",
                       (long long)record->timestamp);
            break;
        case 1:
            buf_printf(out, "Partition:%d", partition);
            break;
        case 2:
            buf_printf(out, "Offset:%lld", (long long)record->offset);
            break;
        case 3:
            buf_printf(out, "Delivery:%d", *p->delivery_count);
            break;
        case 4:
            console_put_headers(p, record->headers, out);
            break;
        case 5:
            console_put_bytes(p, p->key_class, record->key, out);
            break;
        default:
            console_put_bytes(p, p->value_class, record->value, out);
        }
    }
    if (!is_first) {
        console_put_text(p->line_separator, out);
    }
}

/* ---- what was typed ---------------------------------------------------------------------------*/

static struct text console_property(const struct kafka *k, const char *name, const char *without)
{
    struct text value = kafka_property(k, "formatter-property", name);
    value = value.data != NULL ? value : kafka_property(k, "property", name);
    return value.data != NULL ? value : text_of(without);
}

static bool console_shows(const struct kafka *k, const char *name, bool without)
{
    return setting_is_true(console_property(k, name, without ? "true" : "false"));
}

/* Returns false, after reporting it, if the class is unknown. */
static bool console_class(struct kafka *k, const char *property, const char *option, size_t *ret)
{
    struct text name = console_property(k, property, option ? kafka_value(k, option) : NULL);
    const char *dot = name.len > 0 ? memrchr(name.data, '.', name.len) : NULL;
    struct text last =
        dot != NULL ? text_part(dot + 1, (size_t)(name.data + name.len - dot - 1)) : name;
    *ret = 0;
    for (size_t i = 0; name.data != NULL && i < countof(CONSOLE_CLASSES); i++) {
        if (text_is(last, CONSOLE_CLASSES[i].name)) {
            *ret = i;
            return true;
        }
    }
    if (name.data != NULL) {
        kafka_failed(k,
                     "%s=%.*s: chronikctl has deserializers for strings, shorts, integers, longs "
                     "and doubles only",
                     property, TEXT_ARG(name));
    }
    return name.data == NULL;
}

static bool console_read_printer(struct kafka *k, struct console_printer *ret)
{
    const char *formatter = kafka_value(k, "formatter");
    bool is_silent = formatter != NULL && strstr(formatter, "NoOpMessageFormatter") != NULL;
    bool has_commits = formatter != NULL && strstr(formatter, "OffsetsMessageFormatter") != NULL;
    if (formatter != NULL && !is_silent && !has_commits &&
        strstr(formatter, "DefaultMessageFormatter") == NULL) {
        kafka_failed(k,
                     "--formatter %s: chronikctl has DefaultMessageFormatter, NoOpMessageFormatter "
                     "and OffsetsMessageFormatter only; chronikctl group and transaction show what "
                     "coordinators know",
                     formatter);
        return false;
    }
    *ret = (struct console_printer){
        .timestamp = console_shows(k, "print.timestamp", false),
        .partition = console_shows(k, "print.partition", false),
        .offset = console_shows(k, "print.offset", false),
        .headers = console_shows(k, "print.headers", false),
        .key = console_shows(k, "print.key", false),
        .value = console_shows(k, "print.value", true),
        .key_separator = console_property(k, "key.separator", "\t"),
        .line_separator = console_property(k, "line.separator", "\n"),
        .headers_separator = console_property(k, "headers.separator", ","),
        .null = console_property(k, "null.literal", "null"),
        .is_silent = is_silent,
        .has_commits = has_commits,
    };
    return console_class(k, "key.deserializer", "key-deserializer", &ret->key_class) &&
           console_class(k, "value.deserializer", "value-deserializer", &ret->value_class) &&
           console_class(k, "headers.deserializer", NULL, &ret->headers_class);
}

/* Properties of the line count before those of the file. */
static struct text console_client_property(struct kafka *k, const char *name)
{
    struct text value = kafka_property(k, "command-property", name);
    value = value.data != NULL ? value : kafka_property(k, "consumer-property", name);
    return value.data != NULL ? value : profile_setting(&k->shell, name);
}

/* In which group, and as what. Returns false if a property makes no sense (reported). */
static bool console_read_membership(struct kafka *k, struct consume *to)
{
    enum { STATIC_SESSION_MS = 45000 }; /* session timeout of Java's consumer */
    bool needs_group = !kafka_has(k, "group") && !kafka_has(k, "partition");
    struct text group = needs_group ? console_client_property(k, "group.id") : TEXT_NULL,
                instance = console_client_property(k, "group.instance.id"),
                session = console_client_property(k, "session.timeout.ms");
    int64_t session_ms = instance.data != NULL ? STATIC_SESSION_MS : 0;
    const char *fault = instance.data != NULL ? topic_name_fault(instance) : NULL;
    if (fault != NULL) { /* names of topics and instances have the same rules */
        kafka_failed(k, "group.instance.id=%.*s: %s", TEXT_ARG(instance), fault);
        return false;
    }
    if (session.data != NULL &&
        (!text_to_i64(session, &session_ms) || session_ms <= 0 || session_ms > INT32_MAX)) {
        kafka_failed(k, "session.timeout.ms=%.*s: that is no number of milliseconds",
                     TEXT_ARG(session));
        return false;
    }
    to->group = kafka_value(k, "group");
    if (group.len > 0) {
        to->group = arena_printf(&k->shell.line, "%.*s", TEXT_ARG(group)).data;
    }
    if (instance.data != NULL) {
        to->instance = arena_printf(&k->shell.line, "%.*s", TEXT_ARG(instance)).data;
    }
    to->session_ms = (unsigned)session_ms;
    return true;
}

/* Reads the position for partitions without a committed offset. */
static bool console_read_start(struct kafka *k, struct span_position *ret)
{
    const char *offset = kafka_value(k, "offset");
    bool from_start = kafka_has(k, "from-beginning") ||
                      (!kafka_has(k, "partition") &&
                       text_is(console_client_property(k, "auto.offset.reset"), "earliest")) ||
                      (offset != NULL && strcmp(offset, "earliest") == 0);
    *ret = (struct span_position){ from_start ? SPAN_FROM_START : SPAN_FROM_END, 0 };
    if (offset == NULL || from_start || strcmp(offset, "latest") == 0) {
        return true;
    }
    ret->kind = SPAN_OFFSET;
    if (text_to_i64(text_of(offset), &ret->n) && ret->n >= 0) {
        return true;
    }
    kafka_usage_error(k,
                      "The provided offset value '%s' is incorrect. Valid values are 'earliest', "
                      "'latest', or a non-negative long.",
                      offset);
    return false;
}

static bool console_check(struct kafka *k)
{
    const char *include = kafka_has(k, "include") ? "include" : "whitelist";
    if (kafka_has(k, "topic") == kafka_has(k, include)) {
        kafka_usage_error(k, "Exactly one of --include/--topic is required.");
    } else if (kafka_has(k, "partition") && !kafka_has(k, "topic")) {
        kafka_usage_error(k, "The topic is required when partition is specified.");
    } else if (kafka_has(k, "offset") && !kafka_has(k, "partition")) {
        kafka_usage_error(k, "The partition is required when offset is specified.");
    } else if (kafka_has(k, "offset") && kafka_has(k, "from-beginning")) {
        kafka_usage_error(k, "Options from-beginning and offset cannot be specified together.");
    } else if (kafka_has(k, "group") && kafka_has(k, "partition")) {
        kafka_usage_error(k, "Options group and partition cannot be specified together.");
    } else {
        return kafka_needs(k, "bootstrap-server");
    }
    return false;
}

static bool console_find_topics(struct kafka *k, struct topics *ret)
{
    struct topic_filter filter = { .excludes_internal = true };
    size_t n = 0;
    if (kafka_has(k, "topic")) {
        return await_topic(&k->admin, kafka_value(k, "topic"), ret, NULL);
    }
    const char *list = kafka_value(k, kafka_has(k, "include") ? "include" : "whitelist");
    bool ok = topic_filter_begin(&filter, k, list) && topics_read_all(&k->admin, ret);
    for (size_t i = 0; ok && i < ret->n; i++) {
        const struct metadata_response_topic *topic = ret->items[i].metadata;
        if (topic_filter_allows(&filter, topic->name, topic->is_internal)) {
            ret->items[n++] = ret->items[i];
        }
    }
    topic_filter_end(&filter);
    ret->n = ok ? n : 0;
    if (ok && n == 0) {
        kafka_failed(k, "no topic matches %s", list);
    }
    return n > 0;
}

static void console_consumer_run(struct kafka *k)
{
    struct console_printer printer;
    struct consume consume = {
        .shell = &k->shell,
        .partition = (int32_t)kafka_number(k, "partition", -1),
        .put = console_put,
        .arg = &printer,
        .most = kafka_number(k, "max-messages", -1),
        .memory = MIB(64),
        .idle_ms = (unsigned)max_i64(kafka_number(k, "timeout-ms", 0), 0),
        .is_terse = true,
    };
    if (console_check(k) && console_read_printer(k, &printer) &&
        kafka_connect_to(k, kafka_value(k, "bootstrap-server"),
                         kafka_value(k, "consumer.config")) &&
        console_read_start(k, &consume.span.from) && console_read_membership(k, &consume) &&
        console_find_topics(k, &consume.topics)) {
        const char *level = kafka_value(k, "isolation-level");
        consume.is_committed =
            text_is(level != NULL ? text_of(level) : console_client_property(k, "isolation.level"),
                    "read_committed");
        if (k->shell.has_broken_reference) {
            return;
        }
        consume_run(&consume);
        kafka_error_line(k, "Processed a total of %llu messages", (unsigned long long)consume.n);
    }
}

const struct kafka_tool kafka_console_consumer = {
    .name = "console-consumer",
    .text = "Prints the records of topics.",
    .options = CONSOLE_CONSUMER_OPTIONS,
    .run = console_consumer_run,
};

/* ---- kafka-console-share-consumer -------------------------------------------------------------*/

static const struct kafka_option CONSOLE_SHARE_OPTIONS[] = {
    { "topic", "NAME", KAFKA_TEXT, '\0', "The topic to read." },
    { "group", "GROUP", KAFKA_TEXT, '\0', "The share group (console-share-consumer)." },
    { "release", NULL, KAFKA_SWITCH, '\0', "Release the records instead of accepting them." },
    { "reject", NULL, KAFKA_SWITCH, '\0', "Reject the records instead of accepting them." },
    { "max-messages", "N", KAFKA_NUMBER, '\0', "End after so many records." },
    { "timeout-ms", "MS", KAFKA_NUMBER, '\0', "End if none has come for so long." },
    { "property", "NAME=VALUE", KAFKA_TEXTS, '\0',
      "Those of kafka-console-consumer, and print.delivery." },
    { "formatter-property", "NAME=VALUE", KAFKA_TEXTS, '\0', "The new name of --property." },
    { "formatter", "CLASS", KAFKA_TEXT, '\0', "DefaultMessageFormatter, NoOpMessageFormatter." },
    { "key-deserializer", "CLASS", KAFKA_TEXT, '\0', "As in --property." },
    { "value-deserializer", "CLASS", KAFKA_TEXT, '\0', "As in --property." },
    { "consumer-property", "NAME=VALUE", KAFKA_TEXTS, '\0',
      "group.id; also in the file of --command-config." },
    { "command-property", "NAME=VALUE", KAFKA_TEXTS, '\0', "The new name of --consumer-property." },
    { "consumer-config", "FILE", KAFKA_TEXT, '\0', "The old name of --command-config." },
    { "reject-message-on-error", NULL, KAFKA_SWITCH, '\0', "Changes nothing." },
    { "enable-systest-events", NULL, KAFKA_SWITCH, '\0', "Changes nothing." },
    { NULL, NULL, 0, '\0', NULL },
};

static void console_share_consumer_run(struct kafka *k)
{
    struct console_printer printer;
    struct consume consume = {
        .shell = &k->shell,
        .put = console_put,
        .arg = &printer,
        .group = kafka_value(k, "group"),
        .most = kafka_number(k, "max-messages", -1),
        .idle_ms = (unsigned)max_i64(kafka_number(k, "timeout-ms", 0), 0),
    };
    if (!kafka_needs(k, "topic") || !kafka_excludes(k, "reject", "release") ||
        !kafka_needs(k, "bootstrap-server") || !console_read_printer(k, &printer) ||
        !kafka_connect_to(k, kafka_value(k, "bootstrap-server"),
                          kafka_value(k, "consumer-config")) ||
        !await_topic(&k->admin, kafka_value(k, "topic"), &consume.topics, NULL)) {
        return;
    }
    if (consume.group == NULL) {
        struct text group = console_client_property(k, "group.id");
        consume.group = group.len > 0 ? arena_printf(&k->shell.line, "%.*s", TEXT_ARG(group)).data
                                      : "console-share-consumer";
    }
    if (k->shell.has_broken_reference) {
        return;
    }
    printer.delivery = console_shows(k, "print.delivery", false);
    printer.delivery_count = &consume.delivery_count;
    enum consume_ack ack = kafka_has(k, "release") ? CONSUME_RELEASE : CONSUME_ACCEPT;
    share_consume_run(&consume, kafka_has(k, "reject") ? CONSUME_REJECT : ack);
    kafka_error_line(k, "Processed a total of %llu messages", (unsigned long long)consume.n);
}

const struct kafka_tool kafka_console_share_consumer = {
    .name = "console-share-consumer",
    .text = "Reads a topic as a member of a share group, and prints its records.",
    .options = CONSOLE_SHARE_OPTIONS,
    .run = console_share_consumer_run,
};
