/* kafka-console-producer: takes lines apart as LineMessageReader does. */
#include "tools/admin/await.h"
#include "tools/shell/records/produce.h"
#include "records.h"

/* Names of --property; the parts of a line are headers, key and value, in that order. */
struct console_line {
    bool has_headers, has_key, ignores_errors;
    struct text key_separator, headers_delimiter, headers_separator, headers_key_separator;
    struct text null; /* the null marker; null: none */
};

#define CONSOLE_IGNORED "Changes nothing: chronikctl sends batches as they come."

static const struct kafka_option CONSOLE_PRODUCER_OPTIONS[] = {
    { "topic", "NAME", KAFKA_TEXT, '\0', "The topic to write." },
    { "broker-list", "HOST:PORT,...", KAFKA_TEXT, '\0', "The old name of --bootstrap-server." },
    { "property", "NAME=VALUE", KAFKA_TEXTS, '\0',
      "parse.key, key.separator; parse.headers, headers.delimiter, headers.separator, "
      "headers.key.separator; null.marker, ignore.error" },
    { "reader-property", "NAME=VALUE", KAFKA_TEXTS, '\0', "The new name of --property." },
    { "producer-property", "NAME=VALUE", KAFKA_TEXTS, '\0', "acks, compression.type, …" },
    { "command-property", "NAME=VALUE", KAFKA_TEXTS, '\0', "The new name of --producer-property." },
    { "producer.config", "FILE", KAFKA_TEXT, '\0', "The old name of --command-config." },
    { "compression-codec", "CODEC", KAFKA_MAYBE, '\0', "none, gzip (without a value), snappy, …" },
    { "request-required-acks", "ACKS", KAFKA_TEXT, '\0',
      "-1, all, 1, or 0, which is taken for 1." },
    { "sync", NULL, KAFKA_SWITCH, '\0', CONSOLE_IGNORED },
    { "batch-size", "N", KAFKA_NUMBER, '\0', CONSOLE_IGNORED },
    { "timeout", "MS", KAFKA_NUMBER, '\0', CONSOLE_IGNORED },
    { "message-send-max-retries", "N", KAFKA_NUMBER, '\0', CONSOLE_IGNORED },
    { "retry-backoff-ms", "MS", KAFKA_NUMBER, '\0', CONSOLE_IGNORED },
    { "request-timeout-ms", "MS", KAFKA_NUMBER, '\0', CONSOLE_IGNORED },
    { "metadata-expiry-ms", "MS", KAFKA_NUMBER, '\0', CONSOLE_IGNORED },
    { "max-block-ms", "MS", KAFKA_NUMBER, '\0', CONSOLE_IGNORED },
    { "max-memory-bytes", "BYTES", KAFKA_NUMBER, '\0', CONSOLE_IGNORED },
    { "max-partition-memory-bytes", "BYTES", KAFKA_NUMBER, '\0', CONSOLE_IGNORED },
    { "socket-buffer-size", "BYTES", KAFKA_NUMBER, '\0', CONSOLE_IGNORED },
    { NULL, NULL, 0, '\0', NULL },
};

/* ---- lines ------------------------------------------------------------------------------------*/

/* Cuts the part in front of a separator off the line. */
static bool console_cut(const struct console_line *form, struct text *line, struct text separator,
                        struct text *ret_part)
{
    const char *at =
        line->len > 0 ? memmem(line->data, line->len, separator.data, separator.len) : NULL;
    if (at == NULL) {
        *ret_part = TEXT_NULL;
        return form->ignores_errors;
    }
    *ret_part = text_part(line->data, (size_t)(at - line->data));
    *line = text_part(at + separator.len, line->len - ret_part->len - separator.len);
    return true;
}

static struct bytes console_bytes(const struct console_line *form, struct text text)
{
    bool is_null = form->null.data != NULL && text_equal(text, form->null);
    return is_null ? bytes_of(NULL, 0) : bytes_of(text.data, text.len);
}

static bool console_take_headers(const struct console_line *form, struct text list,
                                 struct format_fields *fields)
{
    while (list.len > 0) {
        struct text pair, name;
        if (memmem(list.data, list.len, form->headers_separator.data,
                   form->headers_separator.len) == NULL) {
            pair = list;
            list = TEXT_NULL;
        } else {
            console_cut(form, &list, form->headers_separator, &pair);
        }
        if (!console_cut(form, &pair, form->headers_key_separator, &name)) {
            return false;
        }
        bool is_alone = name.data == NULL;
        struct text whole = is_alone ? pair : name;
        record_header_put(fields->headers, bytes_of(whole.data, whole.len),
                          is_alone ? bytes_of(NULL, 0) : console_bytes(form, pair));
        fields->n_headers++;
    }
    return true;
}

static bool console_take(void *arg, struct text line, struct format_fields *fields,
                         const char **ret_why)
{
    const struct console_line *form = arg;
    struct text headers = TEXT_NULL, key = TEXT_NULL;
    if (form->has_headers && !console_cut(form, &line, form->headers_delimiter, &headers)) {
        *ret_why = "No headers delimiter found";
        return false;
    }
    if (form->has_key && !console_cut(form, &line, form->key_separator, &key)) {
        *ret_why = "No key separator found";
        return false;
    }
    if (form->null.data == NULL || !text_equal(headers, form->null)) {
        *ret_why = "No header key separator found";
        if (!console_take_headers(form, headers, fields)) {
            return false;
        }
    }
    fields->key = console_bytes(form, key);
    fields->value = console_bytes(form, line);
    return true;
}

/* ---- what was typed ---------------------------------------------------------------------------*/

static struct text console_line_property(const struct kafka *k, const char *name,
                                         const char *without)
{
    struct text value = kafka_property(k, "reader-property", name);
    value = value.data != NULL ? value : kafka_property(k, "property", name);
    return value.len > 0 ? value : text_of(without);
}

static bool console_parses(const struct kafka *k, const char *name)
{
    return kafka_property_is_true(k, "reader-property", name) ||
           kafka_property_is_true(k, "property", name);
}

static struct text console_setting(const struct kafka *k, const char *name, const char *option)
{
    struct text value = kafka_property(k, "command-property", name);
    value = value.data != NULL ? value : kafka_property(k, "producer-property", name);
    return kafka_has(k, option) ? text_of(kafka_value(k, option)) : value;
}

static bool console_read_options(struct kafka *k, struct producer_options *options)
{
    struct text acks = console_setting(k, "acks", "request-required-acks");
    struct text codec = console_setting(k, "compression.type", "compression-codec");
    char *name = text_dup(codec.data != NULL                  ? codec
                          : kafka_has(k, "compression-codec") ? text_of("gzip")
                                                              : text_of("none"));
    bool ok = produce_find_codec(name, &options->codec);
    if (!ok) {
        kafka_failed(k, "Unknown compression name: %s", name);
    }
    free(name);
    options->acks = text_is(acks, "1") || text_is(acks, "0") ? 1 : -1;
    return ok;
}

static void console_producer_run(struct kafka *k)
{
    struct console_line form = {
        .has_headers = console_parses(k, "parse.headers"),
        .has_key = console_parses(k, "parse.key"),
        .ignores_errors = console_parses(k, "ignore.error"),
        .key_separator = console_line_property(k, "key.separator", "\t"),
        .headers_delimiter = console_line_property(k, "headers.delimiter", "\t"),
        .headers_separator = console_line_property(k, "headers.separator", ","),
        .headers_key_separator = console_line_property(k, "headers.key.separator", ":"),
        .null = console_line_property(k, "null.marker", NULL),
    };
    struct topics topics;
    struct produce produce = {
        .shell = &k->shell,
        .topic = kafka_value(k, "topic"),
        .options = { .memory = MIB(64),
                     .linger_ms = 5,
                     .timeout_ms = PRODUCE_TIMEOUT_MS,
                     .may_create = true },
        .delimiter = '\n',
        .take = console_take,
        .arg = &form,
        .partition = -1,
        .max_refused = 1,
        .prompt = k->shell.platform->has_terminal ? ">" : NULL,
    };
    const char *brokers = kafka_has(k, "bootstrap-server") ? "bootstrap-server" : "broker-list";
    if (!kafka_needs(k, "topic") || !console_read_options(k, &produce.options)) {
        return;
    }
    if (!kafka_has(k, brokers)) {
        kafka_needs(k, "bootstrap-server");
    } else if (kafka_connect_to(k, kafka_value(k, brokers), kafka_value(k, "producer.config")) &&
               await_topic(&k->admin, produce.topic, &topics, NULL)) {
        produce_run(&produce);
    }
}

const struct kafka_tool kafka_console_producer = {
    .name = "console-producer",
    .text = "Sends each line of standard input to a topic.",
    .options = CONSOLE_PRODUCER_OPTIONS,
    .run = console_producer_run,
    .has_own_timeout = true,
};
