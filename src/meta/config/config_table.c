/* The table of settings as C data, and the search in it.
 *
 * config.def is included once per scope; each part is sorted by name (a test sees to it),
 * so that a search is a binary one. */
#include <chronik/meta/config.h>

#include <chronik/meta/features.h>

/* Why a setting changes nothing here: complete sentences for docs/operate/config.md. */
#define ALWAYS_CONTROLLED "A clean stop always hands leadership over first."
#define ALWAYS_DURABLE    "Every acknowledged record is on stable storage already."
#define BOUNDED_BY_BYTES  "Requests are bounded by bytes, not by number."
#define BY_CONTENT        "The format is detected from the file's content."
#define BY_SIZE           "Only large assignments are computed in the background."
#define CONTROLLER_LISTENER                                                                        \
    "Nodes talk to each other on the listener of "                                                 \
    "controller.listener.names."
#define COUNTS_ENTRIES  "Snapshots are taken by the number of entries."
#define KERNEL_SIZES    "The kernel chooses the size."
#define LAZY_SEGMENTS   "Records are first written to the journal, which is preallocated."
#define NO_RACK_TAGS    "Standby tasks are spread over processes, not by tags."
#define OWN_PIECES      "Coordinators read 1 MiB at a time."
#define NO_PLUGINS      "Classes cannot be loaded; /metrics serves the metrics."
#define NO_PURGATORY    "Requests that wait are removed when they are done."
#define NO_SCOPES       "Permissions come from ACLs, not from tokens."
#define NO_SESSIONS     "Metadata replication messages serve as heartbeats."
#define ALWAYS_VERIFIED "Verification is always on, so that no transaction can hang."
#define ONE_CLEANER     "Logs are compacted one at a time."
#define ONE_LIMIT       "There is one limit for all addresses."
#define ONE_LOOP        "The node uses an event loop instead of these threads."
#define OWN_LEVELS      "The broker compresses at each codec's default level."
#define OWN_CHECKPOINTS "Checkpoints follow the journal (docs/develop/data-files.md)."
#define PUSHED_AT_ONCE  "Followers get records as soon as there are any."
#define RAFT_PUSHES     "The controller pushes the metadata to the voters."

/* clang-format off */
/* allowed */
#define ANY                      .min = INT64_MIN, .max = INT64_MAX
#define AT_LEAST(low)            .min = low, .max = INT64_MAX
#define BETWEEN(low, high)       .min = low, .max = high
#define BETWEEN_OR(low, high, n) .min = low, .max = high, .also = n
#define WORDS(list)              .min = INT64_MIN, .max = INT64_MAX, .words = list
#define CLAMPED(low)             .min = low, .max = INT64_MAX, .clamped = true
#define HIDDEN                   .min = 1, .max = INT64_MAX, .hidden = true
#define UNLISTED(low)            .min = low, .max = INT64_MAX, .unlisted = true
#define THROTTLED                "*|#:#|"

/* synonyms */
#define NONE       { { NULL, 0 } }
#define FROM(name) { { name, 1 } }
#define TIMES(a, m, b, n, c, o, ...) { { a, m }, { b, n }, { c, o } }
#define FROM_TIMES(...) TIMES(__VA_ARGS__, NULL, 0, )

/* bounds */
#define UNBOUNDED         .at_least = NULL
#define WITHIN(low, high) .at_least = low, .at_most = high

/* update, effect */
#define STATIC      CONFIG_STATIC
#define PER_BROKER  CONFIG_PER_BROKER
#define CLUSTER     CONFIG_CLUSTER_WIDE
#define HONOURED    NULL
#define UNUSED(why) why

/* level: this column is optional, so the rows' macros take it together with the description */
#define SINCE(level_) .level = level_

static const struct config_def TOPICS[] = {
#define TOPIC(key, name_, type_, value_, allowed, synonyms_, effect, ...)                          \
    { .name = name_, .type = CONFIG_##type_, .scope = CONFIG_TOPIC, .update = CONFIG_CLUSTER_WIDE, \
      .value = value_, allowed, .synonyms = synonyms_, .unused = effect, .doc = __VA_ARGS__ },
#define BROKER(...)
#define GROUP(...)
#include <chronik/meta/config.def>
#undef TOPIC
#undef GROUP
#undef BROKER
};

static const struct config_def BROKERS[] = {
#define TOPIC(...)
#define BROKER(key, name_, type_, value_, allowed, update_, effect, ...)                           \
    { .name = name_, .type = CONFIG_##type_, .scope = CONFIG_BROKER, .update = update_,            \
      .value = value_, allowed, .unused = effect, .doc = __VA_ARGS__ },
#define GROUP(...)
#include <chronik/meta/config.def>
#undef TOPIC
#undef GROUP
#undef BROKER
};

static const struct config_def GROUPS[] = {
#define TOPIC(...)
#define BROKER(...)
#define GROUP(key, name_, type_, value_, allowed, synonyms_, bounds, effect, ...)                  \
    { .name = name_, .type = CONFIG_##type_, .scope = CONFIG_GROUP, .update = CONFIG_CLUSTER_WIDE, \
      .value = value_, allowed, .synonyms = synonyms_, bounds, .unused = effect,                   \
      .doc = __VA_ARGS__ },
#include <chronik/meta/config.def>
#undef TOPIC
#undef GROUP
#undef BROKER
};
/* clang-format on */

const struct config_def *config_table(enum config_scope scope, size_t *ret_n)
{
    static const struct {
        const struct config_def *rows;
        size_t n;
    } SCOPES[] = {
        [CONFIG_TOPIC] = { TOPICS, countof(TOPICS) },
        [CONFIG_BROKER] = { BROKERS, countof(BROKERS) },
        [CONFIG_GROUP] = { GROUPS, countof(GROUPS) },
    };
    *ret_n = SCOPES[scope].n;
    return SCOPES[scope].rows;
}

const char *config_scope_name(enum config_scope scope)
{
    return scope == CONFIG_TOPIC ? "topic" : scope == CONFIG_GROUP ? "group" : "broker";
}

const struct config_def *config_group_setting(enum group_setting setting)
{
    return &GROUPS[setting];
}

const struct config_def *config_broker_setting(enum broker_setting setting)
{
    return &BROKERS[setting];
}

enum broker_setting config_broker_key(const struct config_def *def)
{
    return (enum broker_setting)(def - BROKERS);
}

const struct config_def *config_topic_setting(enum topic_setting setting)
{
    return &TOPICS[setting];
}

const struct config_def *config_find(enum config_scope scope, struct text name)
{
    size_t low = 0, high;
    const struct config_def *table = config_table(scope, &high);
    while (low < high) {
        size_t middle = (low + high) / 2;
        int order = text_compare(name, text_of(table[middle].name));
        if (order == 0) {
            return &table[middle];
        }
        if (order < 0) {
            high = middle;
        } else {
            low = middle + 1;
        }
    }
    return NULL;
}
