/* Finds the tool by the program's name, parses its options as Kafka does, and runs it. A value
 * follows '=' or is the next word, even one with a dash; other words are ignored. */
#include "tool.h"

#include "json.h"
#include "tools/shell/profile_names.h"

#include <ctype.h>
#include <stdarg.h>
#include <stdio.h>

#define KAFKA_VERSION "4.4.0" /* the version of the tools that are imitated */

enum { KAFKA_TIMEOUT_MS = 60000 }; /* of a request, as their client has it */

enum { KAFKA_HELP_INDENT = 34 };

static const struct kafka_tool *const TOOLS[] = {
    &kafka_acls,
    &kafka_broker_api_versions,
    &kafka_client_metrics,
    &kafka_cluster,
    &kafka_cluster_mirrors,
    &kafka_configs,
    &kafka_console_consumer,
    &kafka_console_producer,
    &kafka_console_share_consumer,
    &kafka_consumer_groups,
    &kafka_consumer_perf_test,
    &kafka_delegation_tokens,
    &kafka_delete_records,
    &kafka_dump_log,
    &kafka_features,
    &kafka_get_offsets,
    &kafka_groups,
    &kafka_leader_election,
    &kafka_log_dirs,
    &kafka_metadata_quorum,
    &kafka_producer_perf_test,
    &kafka_reassign_partitions,
    &kafka_storage,
    &kafka_topics,
    &kafka_transactions,
};

/* The options of every tool, --bootstrap-server first. */
static const struct kafka_option KAFKA_COMMON[] = {
    { "bootstrap-server", "HOST:PORT,...", KAFKA_TEXT, 'b', "Brokers to begin with." },
    { "command-config", "FILE", KAFKA_TEXT, '\0',
      "Properties file of a client: login and certificates." },
    { "help", NULL, KAFKA_SWITCH, '\0', "Print this, and stop." },
    { "version", NULL, KAFKA_SWITCH, '\0', "Print the version, and stop." },
    { NULL, NULL, 0, '\0', NULL },
};

/* ---- the tools --------------------------------------------------------------------------------*/

const char *kafka_script(const char *path)
{
    const char *slash = strrchr(path, '/'), *name = slash != NULL ? slash + 1 : path;
    return strncmp(name, "kafka-", 6) == 0 ? name + 6 : NULL;
}

/* Without ".sh". */
static struct text kafka_tool_name(const char *script)
{
    struct text name = text_of(script);
    if (name.len > 3 && strcmp(script + name.len - 3, ".sh") == 0) {
        name.len -= 3;
    }
    return name;
}

/* ---- messages ---------------------------------------------------------------------------------*/

/* Control characters are hidden on a terminal; other output is exactly Kafka's. */
static void kafka_flush(struct kafka *k)
{
    if (k->shell.platform->is_screen) {
        text_hide_controls(k->shell.out.data, k->shell.out.len, "\n\t");
    }
    shell_flush(&k->shell);
}

static void kafka_error_lines(struct kafka *k, const char *text)
{
    struct buf line = { 0 };
    kafka_flush(k);
    buf_printf(&line, "%s\n", text);
    text_hide_controls(line.data, line.len, "\n\t");
    k->shell.platform->print_error(buf_bytes(&line));
    buf_release(&line);
}

static void kafka_verror_line(struct kafka *k, const char *fmt, va_list args)
{
    char *text;
    if (vasprintf(&text, fmt, args) >= 0) {
        kafka_error_lines(k, text);
        free(text);
    }
}

void kafka_error_line(struct kafka *k, const char *fmt, ...)
{
    va_list args;
    va_start(args, fmt);
    kafka_verror_line(k, fmt, args);
    va_end(args);
}

static void kafka_put_option(const struct kafka_option *option, struct buf *out)
{
    size_t before = out->len;
    buf_printf(out, "--%s", option->name);
    if (option->letter != '\0') {
        buf_printf(out, ", -%c", option->letter);
    }
    if (option->argument != NULL) {
        buf_printf(out, option->kind == KAFKA_MAYBE ? " [%s]" : " %s", option->argument);
    }
    size_t len = out->len - before;
    if (len + 2 > KAFKA_HELP_INDENT) {
        buf_put_u8(out, '\n');
        len = 0;
    }
    buf_printf(out, "%*s%s\n", (int)(KAFKA_HELP_INDENT - len), "", option->text);
}

void kafka_usage_error(struct kafka *k, const char *fmt, ...)
{
    struct buf usage = { 0 };
    va_list args;
    va_start(args, fmt);
    kafka_verror_line(k, fmt, args);
    va_end(args);
    for (const struct kafka_option *o = k->tool->options; o->name != NULL; o++) {
        kafka_put_option(o, &usage);
    }
    for (const struct kafka_option *o = KAFKA_COMMON; o->name != NULL; o++) {
        kafka_put_option(o, &usage);
    }
    k->shell.platform->print_error(buf_bytes(&usage));
    buf_release(&usage);
    k->code = CTL_FAILED;
}

void kafka_wrong(struct kafka *k, const char *fmt, ...)
{
    va_list args;
    va_start(args, fmt);
    kafka_verror_line(k, fmt, args);
    va_end(args);
    k->code = CTL_FAILED;
}

static void kafka_on_failure(struct shell *shell, const char *why)
{
    struct kafka *k = container_of(shell, struct kafka, shell);
    (k->tool->on_failure != NULL ? k->tool->on_failure : kafka_error_lines)(k, why);
    k->code = k->tool->fails_with_0 ? k->code : CTL_FAILED;
}

/* Like Kafka's tools, the scripts warn of unreachable addresses, but not of slow responses. */
static void kafka_stalled(void *shell, enum client_stall kind, const char *what)
{
    if (kind != CLIENT_STALL_SLOW) {
        shell_note_stall(shell, kind, what);
    }
}

void kafka_failed(struct kafka *k, const char *fmt, ...)
{
    char *text;
    va_list args;
    va_start(args, fmt);
    if (vasprintf(&text, fmt, args) >= 0) {
        kafka_on_failure(&k->shell, text);
        free(text);
    }
    va_end(args);
}

void kafka_refused(struct kafka *k, int16_t error, struct text message)
{
    struct text why = message.len > 0 ? message : text_of(kafka_sentence(error));
    kafka_failed(k, "%.*s", TEXT_ARG(why));
}

void kafka_threw(struct kafka *k, int16_t error, struct text message)
{
    kafka_failed(k, "%.*s", TEXT_ARG(kafka_exception(k, error, message)));
}

void kafka_put_table(struct kafka *k, const char *const *headings, size_t n_columns,
                     const struct text *cells, size_t n_cells)
{
    check(n_columns > 0);
    struct buf *out = &k->shell.out;
    int *widths = arena_zalloc_array(&k->admin.arena, n_columns, sizeof *widths);
    for (size_t i = 0; i < n_columns + n_cells; i++) {
        size_t len = i < n_columns ? strlen(headings[i]) : cells[i - n_columns].len;
        widths[i % n_columns] = (int)max_u64((size_t)widths[i % n_columns], len);
    }
    for (size_t i = 0; i < n_columns + n_cells; i++) {
        struct text cell = i < n_columns ? text_of(headings[i]) : cells[i - n_columns];
        buf_printf(out, "%-*.*s\t%s", widths[i % n_columns], TEXT_ARG(cell),
                   i % n_columns == n_columns - 1 ? "\n" : "");
    }
}

/* Where the class is not called like the error; and sentences that scripts look for. */
static const struct {
    int16_t error;
    const char *class, *sentence; /* NULL: as usual */
} KAFKA_EXCEPTIONS[] = {
    { KAFKA_UNKNOWN_SERVER_ERROR, "UnknownServer", NULL },
    { KAFKA_CORRUPT_MESSAGE, "CorruptRecord", NULL },
    { KAFKA_UNKNOWN_TOPIC_OR_PARTITION, NULL, "This server does not host this topic-partition." },
    { KAFKA_REQUEST_TIMED_OUT, "Timeout", "The request timed out." },
    { KAFKA_NETWORK_EXCEPTION, "Network", NULL },
    { KAFKA_INVALID_TOPIC_EXCEPTION, "InvalidTopic", NULL },
    { KAFKA_TOPIC_AUTHORIZATION_FAILED, "TopicAuthorization", "Topic authorization failed." },
    { KAFKA_GROUP_AUTHORIZATION_FAILED, "GroupAuthorization", "Group authorization failed." },
    { KAFKA_CLUSTER_AUTHORIZATION_FAILED, "ClusterAuthorization", "Cluster authorization failed." },
    { KAFKA_TOPIC_ALREADY_EXISTS, "TopicExists", NULL },
    { KAFKA_INVALID_CONFIG, "InvalidConfiguration", NULL },
    { KAFKA_NON_EMPTY_GROUP, "GroupNotEmpty", "The group is not empty." },
    { KAFKA_GROUP_ID_NOT_FOUND, NULL, "The group id does not exist." },
};

const char *kafka_sentence(int16_t error)
{
    for (size_t i = 0; i < countof(KAFKA_EXCEPTIONS); i++) {
        if (KAFKA_EXCEPTIONS[i].error == error && KAFKA_EXCEPTIONS[i].sentence != NULL) {
            return KAFKA_EXCEPTIONS[i].sentence;
        }
    }
    return kafka_error_text(error);
}

struct text kafka_exception(struct kafka *k, int16_t error, struct text message)
{
    struct text why = message.len > 0 ? message : text_of(kafka_sentence(error));
    struct buf class = { 0 };
    for (size_t i = 0; i < countof(KAFKA_EXCEPTIONS); i++) {
        if (KAFKA_EXCEPTIONS[i].error == error && KAFKA_EXCEPTIONS[i].class != NULL) {
            buf_printf(&class, "%s", KAFKA_EXCEPTIONS[i].class);
        }
    }
    bool is_usual = class.len == 0;
    const char *name = kafka_error_name(error);
    for (const char *c = name; is_usual && *c != '\0'; c++) { /* GroupIdNotFound */
        if (*c != '_') {
            bool begins = c == name || c[-1] == '_';
            buf_put_u8(&class, (uint8_t)(begins ? *c : tolower((unsigned char)*c)));
        }
    }
    struct text text =
        arena_printf(&k->admin.arena, "org.apache.kafka.common.errors.%.*sException: %.*s",
                     (int)class.len, (char *)class.data, TEXT_ARG(why));
    buf_release(&class);
    return text;
}

/* ---- what was typed ---------------------------------------------------------------------------*/

/* NULL: there is no such option. A controller's address is used like a broker's. */
static const struct kafka_option *kafka_match(const struct kafka *k, struct text name)
{
    const struct kafka_option *const tables[] = { k->tool->options, KAFKA_COMMON };
    for (size_t t = 0; t < countof(tables); t++) {
        for (const struct kafka_option *o = tables[t]; o->name != NULL; o++) {
            if (text_is(name, o->name) || (name.len == 1 && name.data[0] == o->letter)) {
                return strcmp(o->name, "bootstrap-controller") == 0 ? KAFKA_COMMON : o;
            }
        }
    }
    return NULL;
}

static bool kafka_is_given(const struct kafka *k, const struct kafka_option *option)
{
    for (size_t i = 0; i < k->n_given; i++) {
        if (k->given[i].option == option) {
            return true;
        }
    }
    return false;
}

/* Takes the option at argv[*at], with its value. */
static bool kafka_read_option(struct kafka *k, size_t *at)
{
    const char *arg = k->argv[*at];
    struct text value = text_of(arg + (arg[1] == '-' ? 2 : 1)), name = text_cut(&value, '=');
    const struct kafka_option *option = kafka_match(k, name);
    struct kafka_given given = { .option = option, .value = value.data };
    int64_t n;
    if (option == NULL) {
        const char *instead = kafka_option_advice(name);
        kafka_error_line(
            k, "%.*s is not a recognized option%s%s\nkafka-%s --help lists those that there are",
            TEXT_ARG(name), instead != NULL ? ": " : "", instead != NULL ? instead : "",
            k->tool->name);
        return false;
    }
    if (option->kind == KAFKA_MAYBE && given.value == NULL && *at + 1 < k->argc &&
        k->argv[*at + 1][0] != '-') {
        given.value = k->argv[++*at];
    } else if (option->kind != KAFKA_SWITCH && option->kind != KAFKA_MAYBE && given.value == NULL) {
        if (++*at == k->argc) {
            kafka_error_line(k, "Option %s requires an argument", option->name);
            return false;
        }
        given.value = k->argv[*at];
    }
    if (option->kind == KAFKA_NUMBER && !text_to_i64(text_of(given.value), &n)) {
        kafka_failed(k, "Cannot parse argument '%s' of option %s", given.value, option->name);
        return false;
    }
    if (option->kind != KAFKA_SWITCH && option->kind != KAFKA_TEXTS && kafka_is_given(k, option)) {
        kafka_failed(k, "Found multiple arguments for option %s, but you asked for only one",
                     option->name);
        return false;
    }
    k->given[k->n_given++] = given;
    return true;
}

static bool kafka_read_line(struct kafka *k)
{
    bool options_may_come = true;
    k->given = arena_zalloc_array(&k->shell.line, k->argc + 1, sizeof *k->given);
    k->words = arena_zalloc_array(&k->shell.line, k->argc + 1, sizeof *k->words);
    for (size_t i = 0; i < k->argc; i++) {
        const char *arg = k->argv[i];
        if (options_may_come && strcmp(arg, "--") == 0) {
            options_may_come = false;
        } else if (!options_may_come || arg[0] != '-' || arg[1] == '\0') {
            k->words[k->n_words++] = arg;
        } else if (!kafka_read_option(k, &i)) {
            return false;
        }
    }
    return true;
}

/* A tool looks up only options of its own table. */
static const struct kafka_option *kafka_option(const struct kafka *k, const char *name)
{
    const struct kafka_option *option = kafka_match(k, text_of(name));
    check(option != NULL);
    return option;
}

bool kafka_has(const struct kafka *k, const char *option)
{
    return kafka_is_given(k, kafka_option(k, option));
}

const char *kafka_next(const struct kafka *k, const char *option, size_t *at)
{
    const struct kafka_option *wanted = kafka_option(k, option);
    while (*at < k->n_given) {
        const struct kafka_given *given = &k->given[(*at)++];
        if (given->option == wanted) {
            return given->value;
        }
    }
    return NULL;
}

const char *kafka_value(const struct kafka *k, const char *option)
{
    size_t at = 0;
    return kafka_next(k, option, &at);
}

int64_t kafka_number(const struct kafka *k, const char *option, int64_t without)
{
    const char *value = kafka_value(k, option);
    int64_t n = without;
    if (value != NULL) {
        text_to_i64(text_of(value), &n);
    }
    return n;
}

int kafka_action(const struct kafka *k, const void *output, size_t n, size_t size)
{
    int action = -1, n_given = 0;
    for (size_t i = 0; i < n; i++) {
        const char *const *option = (const void *)((const char *)output + i * size);
        if (kafka_has(k, *option)) {
            action = (int)i;
            n_given++;
        }
    }
    return n_given == 1 ? action : -1;
}

bool kafka_needs(struct kafka *k, const char *option)
{
    if (!kafka_has(k, option)) {
        kafka_usage_error(k, "Missing required argument \"[%s]\"", option);
        return false;
    }
    return true;
}

bool kafka_excludes(struct kafka *k, const char *option, const char *others)
{
    struct text rest = text_of(kafka_has(k, option) ? others : NULL);
    while (rest.data != NULL) {
        char *other = text_dup(text_cut(&rest, ' '));
        bool is_there = kafka_has(k, other);
        if (is_there) {
            kafka_usage_error(k, "Option \"[%s]\" can't be used with option \"[%s]\"", option,
                              other);
        }
        free(other);
        if (is_there) {
            return false;
        }
    }
    return true;
}

const char *kafka_command(struct kafka *k, const char *choices)
{
    struct text rest = text_of(choices);
    while (k->n_words == 1 && rest.data != NULL) {
        if (text_is(text_cut(&rest, ' '), k->words[0])) {
            return k->words[0];
        }
    }
    kafka_usage_error(k, "kafka-%s: %s%s; one of these has to be given: %s", k->tool->name,
                      k->n_words > 0 ? "invalid choice: " : "too few arguments",
                      k->n_words > 0 ? k->words[k->n_words - 1] : "", choices);
    return NULL;
}

/* ---- running a command ------------------------------------------------------------------------*/

/* Kafka's tools also take TLS and logins from their options for the client's properties. */
static void kafka_warn_of_properties(struct kafka *k)
{
    static const char *const OPTIONS[] = { "command-property", "consumer-property",
                                           "producer-property", "producer-props" };
    for (size_t i = 0; i < k->n_given + k->n_words; i++) {
        bool is_word = i >= k->n_given, is_property = is_word;
        for (size_t o = 0; o < countof(OPTIONS) && !is_word; o++) {
            is_property |= strcmp(k->given[i].option->name, OPTIONS[o]) == 0;
        }
        struct text value = text_of(is_word ? k->words[i - k->n_given] : k->given[i].value);
        struct text name = is_property ? text_cut(&value, '=') : TEXT_NULL;
        if (value.len > 0 && profile_is_for_connections(name) && !text_is(value, "PLAINTEXT")) {
            shell_note(&k->shell,
                       "warning: %.*s is ignored on the command line. Put it into the file of "
                       "--command-config.",
                       TEXT_ARG(name));
        }
    }
}

bool kafka_connect_to(struct kafka *k, const char *brokers, const char *config)
{
    const struct cluster_choice cluster = {
        .brokers = brokers,
        .file = config != NULL ? config : kafka_value(k, "command-config"),
    };
    k->shell.offers_timeout =
        kafka_match(k, text_of("timeout")) != NULL && !k->tool->has_own_timeout;
    int64_t timeout_ms = k->shell.offers_timeout ? kafka_number(k, "timeout", 0) : 0;
    kafka_warn_of_properties(k);
    k->admin.change_timeout_ms = KAFKA_TIMEOUT_MS;
    return shell_connect(&k->shell, &cluster, timeout_ms > 0 ? timeout_ms : KAFKA_TIMEOUT_MS);
}

bool kafka_connect(struct kafka *k)
{
    return kafka_connect_to(k, kafka_value(k, "bootstrap-server"), NULL);
}

static void kafka_begin(struct kafka *k)
{
    if (!kafka_read_line(k)) {
        k->code = CTL_FAILED;
    } else if ((k->argc == 0 && !k->has_profile) || kafka_has(k, "help")) {
        kafka_usage_error(k, "%s", k->tool->text);
    } else if (kafka_has(k, "version")) {
        buf_printf(&k->shell.out, "%s (chronikctl %s)\n", KAFKA_VERSION, CHRONIK_VERSION);
    } else {
        if (k->has_profile && !kafka_has(k, "bootstrap-server")) {
            k->given[k->n_given++] =
                (struct kafka_given){ kafka_option(k, "bootstrap-server"), NULL };
        }
        k->tool->run(k);
    }
}

/* Reports an unsupported Kafka script, with an alternative or the list of supported scripts. */
static void kafka_report_missing(struct kafka *k, const char *script)
{
    const char *instead = kafka_script_advice(kafka_tool_name(script));
    struct buf names = { 0 };
    if (instead != NULL) {
        kafka_error_line(k, "chronikctl cannot stand in for kafka-%s: %s", script, instead);
        return;
    }
    for (size_t i = 0; i < countof(TOOLS); i++) {
        buf_printf(&names, "%skafka-%s", i > 0 ? ", " : "", TOOLS[i]->name);
    }
    kafka_error_line(k, "chronikctl cannot stand in for kafka-%s, but for these: %.*s", script,
                     (int)names.len, (char *)names.data);
    buf_release(&names);
}

static int kafka_main(const struct platform *platform, const char *script, struct kafka k)
{
    for (size_t i = 0; i < countof(TOOLS); i++) {
        k.tool = text_is(kafka_tool_name(script), TOOLS[i]->name) ? TOOLS[i] : k.tool;
    }
    shell_init(&k.shell, platform, &k.admin);
    k.shell.on_failure = kafka_on_failure;
    k.shell.on_stall = kafka_stalled;
    if (k.tool != NULL) {
        kafka_begin(&k);
        kafka_flush(&k);
    } else {
        kafka_report_missing(&k, script);
        k.code = CTL_FAILED;
    }
    json_decref(k.json);
    shell_release(&k.shell);
    return k.code;
}

int kafka_run(const struct platform *platform, const char *script, size_t argc, char *const *argv)
{
    return kafka_main(platform, script, (struct kafka){ .argc = argc, .argv = argv });
}

/* ---- for the other front ends -----------------------------------------------------------------*/

static int kafka_run_with_profile(const struct platform *platform, const char *script, size_t argc,
                                  char *const *argv)
{
    struct kafka k = { .argc = argc, .argv = argv, .has_profile = true };
    for (size_t i = 0; i < argc; i++) { /* older ways to name brokers */
        k.has_profile = k.has_profile && strstr(argv[i], "bootstrap.servers") == NULL &&
                        (strstr(argv[i], "--broker-list") == NULL ||
                         strcmp(script, kafka_console_producer.name) != 0);
    }
    return kafka_main(platform, script, k);
}

static const char *kafka_script_name(size_t i)
{
    return i < countof(TOOLS) ? TOOLS[i]->name : NULL;
}

static const char *kafka_script_summary(size_t i)
{
    return TOOLS[i]->text;
}

static bool kafka_script_takes(size_t i, const char *arg)
{
    if (arg[0] != '-' || isdigit((unsigned char)arg[1])) {
        return true;
    }
    struct text name = text_part(arg + 1, strcspn(arg + 1, "="));
    bool is_long = text_starts_with(name, "-");
    name = text_part(name.data + is_long, name.len - is_long);
    bool fits =
        text_is(name, "b") || text_is(name, "bootstrap-server") || text_is(name, "command-config");
    for (const struct kafka_option *o = TOOLS[i]->options; o->name != NULL && !fits; o++) {
        fits = is_long ? text_is(name, o->name) : name.len == 1 && name.data[0] == o->letter;
    }
    return fits;
}

const struct scripts kafka_scripts = {
    .name = kafka_script_name,
    .summary = kafka_script_summary,
    .takes = kafka_script_takes,
    .advice = kafka_script_advice,
    .run = kafka_run_with_profile,
};
