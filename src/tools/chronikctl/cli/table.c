/* Expands commands.def into tables. */
#include "table.h"

#include "tools/chronikctl/ctl.h"

#include <ctype.h>

const struct exit_code exit_codes[] = {
#define EXIT_CODE(key, text) { CTL_##key, text },
#include "commands.def"
};
const size_t n_exit_codes = countof(exit_codes);

const struct flag flags[FLAG_COUNT] = {
#define GLOBAL_FLAG(key, letter, name, argument, kind, text)                                       \
    [FLAG_##key] = { name, argument, text, letter, FLAG_KIND_##kind, .is_global = true },
#define LIST_FLAG(key, letter, name, argument, kind, text)                                         \
    [FLAG_##key] = { name, argument, text, letter, FLAG_KIND_##kind, .is_for_lists = true },
#define FLAG(key, letter, name, argument, kind, text)                                              \
    [FLAG_##key] = { name, argument, text, letter, FLAG_KIND_##kind, .is_global = false },
#include "commands.def"
};

enum { ONLINE = 0, OFFLINE = COMMAND_OFFLINE, LISTS = COMMAND_LISTS };

#define NO_NAMES              NAME_NONE, 0, 0
#define NAMES(kind, min, max) NAME_##kind, min, max
#define FLAGS(...)            ((const uint8_t[]){ __VA_ARGS__, FLAG_NONE })
#define NO_FLAGS              ((const uint8_t[]){ FLAG_NONE })
#define RULE_FLAGS                                                                                 \
    FLAG_USER, FLAG_OPERATION, FLAG_TOPIC, FLAG_GROUP, FLAG_TRANSACTIONAL_ID, FLAG_CLUSTER,        \
        FLAG_PREFIXED, FLAG_HOST
#define COLUMNS(...) ((const struct column[]){ __VA_ARGS__, { .name = NULL } })
#define NO_COLUMNS   NULL
#define COLUMN(kind, name, text)                                                                   \
    {                                                                                              \
        name, text, COLUMN_KIND_##kind, false                                                      \
    }
#define EXTRA(kind, name, text)                                                                    \
    {                                                                                              \
        name, text, COLUMN_KIND_##kind, true                                                       \
    }
#define CHANGE_COLUMNS                                                                             \
    COLUMN(TEXT, "setting", "name"), COLUMN(TEXT, "now", "current value"),                         \
        COLUMN(TEXT, "then", "new value")
#define QUEUE_COLUMNS                                                                              \
    COLUMN(NUMBER, "lag", "records that are not finished"),                                        \
        COLUMN(NUMBER, "waiting", "available for delivery"),                                       \
        COLUMN(NUMBER, "acquired", "held by members now"),                                         \
        COLUMN(NUMBER, "released", "total that came back for another delivery"),                   \
        COLUMN(NUMBER, "archived", "total rejected, or at the delivery limit"),                    \
        COLUMN(NUMBER, "dlq", "total written to the dead-letter queue"),                           \
        COLUMN(NUMBER, "accepted", "total processed")
#define DELAY_COLUMNS                                                                              \
    COLUMN(NUMBER, "delayed", "in the delivery delay"),                                            \
        COLUMN(NUMBER, "backoff", "in the back-off before a retry")
#define VERSION_COLUMNS                                                                            \
    COLUMN(TEXT, "subject", "name"), COLUMN(NUMBER, "version", "number"),                          \
        COLUMN(NUMBER, "id", "schema id, as in records"),                                          \
        COLUMN(TEXT, "type", "AVRO, PROTOBUF or JSON")
#define DEAD_LETTER_COLUMNS                                                                        \
    COLUMNS(COLUMN(TEXT, "topic", "original topic, or null if it is deleted"),                     \
            COLUMN(NUMBER, "records", "count"),                                                    \
            COLUMN(TEXT, "to", "topic that they are written to"))
#define RECORD_COLUMNS                                                                             \
    COLUMNS(EXTRA(TEXT, "topic", "name"), EXTRA(NUMBER, "partition", "number"),                    \
            EXTRA(NUMBER, "offset", "offset of the record"),                                       \
            EXTRA(TIME, "timestamp", "time since 1970"),                                           \
            EXTRA(TEXT, "key", "null if there is none; key_base64 if it is not UTF-8"),            \
            EXTRA(TEXT, "value", "null if there is none; value_base64 if it is not UTF-8"),        \
            EXTRA(TEXT, "headers", "a list of objects with key and value"))
#define QUOTA_COLUMNS                                                                              \
    COLUMNS(COLUMN(TEXT, "user", "name; * is the default"),                                        \
            COLUMN(TEXT, "client", "client id; * is the default"),                                 \
            COLUMN(TEXT, "ip", "address; * is the default"),                                       \
            COLUMN(BYTES, "produce", "per second and broker"),                                     \
            COLUMN(BYTES, "consume", "per second and broker"),                                     \
            COLUMN(TEXT, "time", "share of a broker's time"),                                      \
            COLUMN(TEXT, "partitions", "created or deleted per second"),                           \
            COLUMN(TEXT, "connections", "new connections per second and broker"))
#define ACL_COLUMNS                                                                                \
    COLUMNS(COLUMN(TEXT, "user", "principal, as in User:app; User:* is every user"),               \
            COLUMN(TEXT, "rule", "allow or deny"), COLUMN(TEXT, "operation", "read, write, …"),    \
            COLUMN(TEXT, "type", "resource type"),                                                 \
            COLUMN(TEXT, "name", "resource name; a prefix ends with *"),                           \
            COLUMN(TEXT, "host", "address or range; * is any"))
#define TRANSACTION_COLUMNS                                                                        \
    COLUMNS(COLUMN(TEXT, "transaction", "transactional id"),                                       \
            COLUMN(TEXT, "state", "Ongoing, CompleteCommit, …"),                                   \
            COLUMN(TIME, "open", "age of the open transaction"), COLUMN(TEXT, "topic", "name"),    \
            COLUMN(NUMBER, "partition", "number"))
#define DUTY_COLUMNS                                                                               \
    COLUMNS(COLUMN(NUMBER, "node", "node id"), COLUMN(TEXT, "duty", "chronik.duty"),               \
            COLUMN(NUMBER, "leaders", "partitions that it led before"),                            \
            COLUMN(NUMBER, "replicas", "partitions that it stored before"))
#define MIRROR_COLUMNS                                                                             \
    COLUMNS(COLUMN(TEXT, "topic", "name"),                                                         \
            COLUMN(TEXT, "state",                                                                  \
                   "waiting, mirroring, stale, paused, failed, draining, stopping, stopped"),      \
            COLUMN(NUMBER, "lag", "offsets that are not committed here; unknown without contact"), \
            COLUMN(TIME, "behind", "time since the lag was known to be 0"),                        \
            COLUMN(BYTES, "rate_s", "copying rate"), EXTRA(TEXT, "mirror", "name"),                \
            EXTRA(NUMBER, "partitions", "number"),                                                 \
            EXTRA(NUMBER, "skipped", "offsets that the source deleted before they were copied"),   \
            EXTRA(NUMBER, "late", "offsets of the source beyond the stop"),                        \
            COLUMN(TEXT, "next", "next step"),                                                     \
            EXTRA(TEXT, "problem", "id of the problem, as in chronikctl recover"),                 \
            EXTRA(LINES, "commands", "the complete commands in the next step"))
#define KEPT_COLUMNS                                                                               \
    COLUMNS(COLUMN(TEXT, "kind", "topic, records, offsets, replica, stray or objects"),            \
            COLUMN(TEXT, "topic", "name of the topic, or of a group"),                             \
            COLUMN(NUMBER, "partition", "partition, for a single log"),                            \
            COLUMN(IDS, "nodes", "nodes that keep the logs"),                                      \
            COLUMN(BYTES, "size", "total size of all copies"),                                     \
            COLUMN(TIME, "age", "time since the deletion or reset"),                               \
            COLUMN(TIME, "left", "remaining grace period, or null if unlimited"),                  \
            COLUMN(TEXT, "id", "id for kept restore and kept drop"),                               \
            COLUMN(TEXT, "why", "reason for keeping it"),                                          \
            EXTRA(NUMBER, "start", "first offset of a single log"),                                \
            EXTRA(NUMBER, "end", "offset after its last record"),                                  \
            EXTRA(TEXT, "path", "path on the log's node"))
#define STRAY_COLUMNS                                                                              \
    COLUMNS(COLUMN(TEXT, "topic", "name"), COLUMN(NUMBER, "partition", "number"),                  \
            COLUMN(NUMBER, "node", "node id"), COLUMN(NUMBER, "start", "first offset"),            \
            COLUMN(NUMBER, "end", "offset after the last record"),                                 \
            COLUMN(BYTES, "size", "size of the segments"),                                         \
            COLUMN(TEXT, "why", "reason for keeping it"),                                          \
            EXTRA(TEXT, "id", "id of the stray log"),                                              \
            EXTRA(TEXT, "topic_id", "id of the log's topic"),                                      \
            EXTRA(TEXT, "path", "path on the log's node"))
#define VOTER_COLUMNS                                                                              \
    COLUMNS(COLUMN(NUMBER, "node", "node id"), COLUMN(TEXT, "wish", "chronik.voter"),              \
            COLUMN(TEXT, "role", "leader, voter or observer, before the change"))
#define USER_COLUMNS                                                                               \
    COLUMNS(COLUMN(TEXT, "user", "name"),                                                          \
            COLUMN(TEXT, "mechanisms", "mechanisms that have a credential"))
#define PASSWORD_COLUMNS                                                                           \
    COLUMNS(COLUMN(TEXT, "user", "name"),                                                          \
            COLUMN(TEXT, "password", "generated, unless a file gives it"),                         \
            COLUMN(TEXT, "change", "new user, or new password"))
#define TOKEN_COLUMNS                                                                              \
    COLUMNS(COLUMN(TEXT, "token", "token id"),                                                     \
            COLUMN(TEXT, "owner", "the user that the token stands for"),                           \
            COLUMN(TEXT, "renewers", "other users that may renew it"),                             \
            COLUMN(TIME, "expires", "time left unless it is renewed"),                             \
            COLUMN(TIME, "ends", "time left at most"))
#define PROFILE_COLUMNS                                                                            \
    COLUMNS(COLUMN(TEXT, "profile", "name"), COLUMN(TEXT, "used", "yes for the current profile"),  \
            COLUMN(TEXT, "brokers", "bootstrap.servers"),                                          \
            COLUMN(TEXT, "protocol", "security.protocol"), COLUMN(TEXT, "user", "user name"))
#define LOAD_COLUMNS                                                                               \
    COLUMN(NUMBER, "records", "count"), COLUMN(NUMBER, "rate", "records per second"),              \
        COLUMN(BYTES, "throughput", "keys and values per second")
#define LATENCY_COLUMNS                                                                            \
    COLUMN(NUMBER, "p50_us", "median latency in microseconds"),                                    \
        COLUMN(NUMBER, "p99_us", "99th percentile"),                                               \
        COLUMN(NUMBER, "p999_us", "99.9th percentile"), COLUMN(NUMBER, "max_us", "maximum")
#define EXAMPLES(...) ((const char *const[]){ __VA_ARGS__, NULL })

const struct command commands[] = {
#define COMMAND(...) { .run = __VA_ARGS__ },
#include "commands.def"
};
const size_t n_commands = countof(commands);

const char *command_heading(const struct command *command)
{
    static const char *const OUTLINE[] = {
#define SECTION(heading) heading,
#define COMMAND(...)     NULL,
#include "commands.def"
    };
    size_t at = 0;
    for (const struct command *c = commands; c != command || OUTLINE[at] != NULL; at++) {
        c += OUTLINE[at] == NULL;
    }
    return at > 0 ? OUTLINE[at - 1] : NULL;
}

enum flag_key flag_find(struct text name)
{
    enum flag_key key = 0;
    while (key < FLAG_COUNT && !text_is(name, flags[key].name)) {
        key++;
    }
    return key;
}

const struct command *command_find(const char *noun, const char *verb)
{
    for (size_t i = 0; i < n_commands; i++) {
        if (strcmp(commands[i].noun, noun) == 0 && strcmp(commands[i].verb, verb) == 0) {
            return &commands[i];
        }
    }
    return NULL;
}

bool command_takes(const struct command *command, enum flag_key flag)
{
    const uint8_t *at = command->flags;
    while (*at != FLAG_NONE && *at != flag) {
        at++;
    }
    return flags[flag].is_global || *at == flag ||
           (flags[flag].is_for_lists && (command->traits & COMMAND_LISTS) != 0);
}

const char *command_name_word(const struct command *command)
{
    static const char *const WORDS[] = {
#define X(key, word) [NAME_##key] = word,
        NAME_KINDS(X)
#undef X
    };
    return WORDS[command->name_kind];
}

void command_put_name(const struct command *command, struct buf *out)
{
    buf_printf(out, "%s%s%s", command->noun, command->verb[0] ? " " : "", command->verb);
}

void command_put_usage(const struct command *command, struct buf *out)
{
    bool optional = command->names_min == 0;
    buf_printf(out, "chronikctl ");
    command_put_name(command, out);
    if (command->name_kind != NAME_NONE) {
        buf_printf(out, " %s%s%s%s", optional ? "[" : "", command_name_word(command),
                   command->names_max > 2 ? "..." : "", optional ? "]" : "");
    }
    buf_printf(out, " [flags]");
}

/* The name without "_s", which means per second. */
static struct text column_stem(const struct column *column, bool *ret_per_second)
{
    struct text name = text_of(column->name);
    *ret_per_second = name.len > 2 && memcmp(name.data + name.len - 2, "_s", 2) == 0;
    return text_part(name.data, name.len - (*ret_per_second ? 2 : 0));
}

void column_put_json_name(const struct column *column, struct buf *out)
{
    bool per_second;
    struct text stem = column_stem(column, &per_second);
    buf_printf(out, "%.*s%s%s", TEXT_ARG(stem),
               column->kind == COLUMN_KIND_BYTES  ? "_bytes"
               : column->kind == COLUMN_KIND_TIME ? "_ms"
                                                  : "",
               per_second ? "_s" : "");
}

void column_put_heading(const struct column *column, struct buf *out)
{
    bool per_second;
    struct text stem = column_stem(column, &per_second);
    for (size_t i = 0; i < stem.len; i++) {
        buf_put_u8(out, stem.data[i] == '_' ? '-' : (uint8_t)toupper((unsigned char)stem.data[i]));
    }
    buf_printf(out, "%s", per_second ? "/S" : "");
}
