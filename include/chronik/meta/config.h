/* Configuration: one table of every setting, and what follows from it.
 *
 * config.def holds a row per setting: Kafka's name, type, allowed values and default (ours where it
 * is safer), whether and where it can be changed at run time, and what it does here.
 * DescribeConfigs, AlterConfigs, the properties file and docs/operate/config.md read that table.
 *
 * A value is looked up through layers, the first that has it wins:
 *
 *     the topic's or group's own > this broker's dynamic > all brokers' dynamic > file > default
 *
 * A topic config is inherited from broker configs under other names: `retention.ms` from
 * `log.retention.ms`, else `log.retention.minutes`, else `log.retention.hours`. The layer counts
 * first, then the order of the names. Everything here is pure: no I/O, no state.
 *
 * Source: Kafka documentation, "Broker Configs" and "Topic Configs"; KIP-226 (dynamic broker
 * configs), KIP-339 (incremental changes), KIP-569 (types and documentation). */
#ifndef CHRONIK_META_CONFIG_H
#define CHRONIK_META_CONFIG_H

#include <chronik/base/arena.h>
#include <chronik/meta/image.h>
#include <chronik/storage/log.h>
#include <chronik/wire/compress.h>
#include <chronik/wire/error.h>

/* ---- the table --------------------------------------------------------------------------------*/

/* Numbers as in DescribeConfigs v3. */
enum config_type {
    CONFIG_BOOLEAN = 1,
    CONFIG_STRING = 2,
    CONFIG_INT = 3,
    CONFIG_SHORT = 4,
    CONFIG_LONG = 5,
    CONFIG_DOUBLE = 6,
    CONFIG_LIST = 7, /* of words separated by commas */
    CONFIG_CLASS = 8,
    CONFIG_PASSWORD = 9, /* never shown */
};

enum config_scope { CONFIG_TOPIC, CONFIG_BROKER, CONFIG_GROUP };

const char *config_scope_name(enum config_scope scope); /* "topic" */

/* When a broker config takes effect. Topic configs can always be changed. */
enum config_update {
    CONFIG_STATIC,       /* at start */
    CONFIG_PER_BROKER,   /* at run time, for one broker */
    CONFIG_CLUSTER_WIDE, /* at run time, for one broker or for all */
};

/* Where a value comes from; numbers as in DescribeConfigs. */
enum config_source {
    CONFIG_FROM_TOPIC = 1,
    CONFIG_FROM_BROKER = 2,
    CONFIG_FROM_CLUSTER = 3, /* dynamic, for all brokers */
    CONFIG_FROM_FILE = 4,    /* file, environment or command line */
    CONFIG_FROM_DEFAULT = 5,
    CONFIG_FROM_GROUP = 8,
};

/* A broker config that a topic config is inherited from; its number times `factor`. */
struct config_synonym {
    const char *name;
    int64_t factor;
};

enum { CONFIG_SYNONYMS_MAX = 3 };

struct config_def {
    const char *name;
    enum config_type type;
    enum config_scope scope;
    enum config_update update;
    const char *value; /* default; NULL: none */
    int64_t min, max;  /* of numbers */
    int64_t also;      /* one more allowed number, outside of them; 0: none */
    const char *words; /* allowed words, separated by '|' ('#': a number); NULL: any text */
    bool clamped;      /* shown as at most the number of brokers, or of replicas */
    bool hidden;       /* not described: Kafka's internal ones */
    bool unlisted;     /* documented, but DescribeConfigs omits the default, as Kafka does */
    struct config_synonym synonyms[CONFIG_SYNONYMS_MAX]; /* in order of precedence, then NULL */
    const char *at_least, *at_most; /* broker configs that bound a group config; NULL: none */
    const char *unused;             /* why it changes nothing here; NULL: it is honoured */
    const char *doc;
    int16_t level; /* the format level from which a request may set it */
};

/* The rows by name: SETTING_NUM_PARTITIONS is num.partitions of a broker, TOPIC_SETTING_SEGMENT_MS
 * segment.ms of a topic. */
enum broker_setting {
#define TOPIC(key, ...)
#define BROKER(key, ...) SETTING_##key,
#define GROUP(...)
#include <chronik/meta/config.def>
#undef TOPIC
#undef GROUP
#undef BROKER
};
enum topic_setting {
#define TOPIC(key, ...) TOPIC_SETTING_##key,
#define BROKER(key, ...)
#define GROUP(...)
#include <chronik/meta/config.def>
#undef TOPIC
#undef GROUP
#undef BROKER
};
enum group_setting {
#define TOPIC(key, ...)
#define BROKER(key, ...)
#define GROUP(key, ...) GROUP_SETTING_##key,
#include <chronik/meta/config.def>
#undef TOPIC
#undef GROUP
#undef BROKER
};
const struct config_def *config_group_setting(enum group_setting setting);
const struct config_def *config_broker_setting(enum broker_setting setting);
const struct config_def *config_topic_setting(enum topic_setting setting);
enum broker_setting config_broker_key(const struct config_def *def); /* the other way round */

/* The row of a setting, or NULL. */
const struct config_def *config_find(enum config_scope scope, struct text name);

/* All rows of a scope, sorted by name. */
const struct config_def *config_table(enum config_scope scope, size_t *ret_n);

/* A name that Apache Kafka has, or had, and that means nothing here: a sentence that says why; else
 * NULL. Prefixed names ("listener.name.x.…") are looked up without the prefix. */
const char *config_kafka_only(struct text name);

/* For such a name that asks for a protection: the consequence and the remedy. Else NULL. */
const char *config_missing_protection(struct text name);

/* True if a request may set the name on a broker, as with Apache Kafka, and changes nothing here by
 * that. What would protect something there is refused. */
bool config_is_idle(struct text name);

/* The row that a setting of one listener is about ("listener.name.x.ssl.key.password" sets
 * ssl.key.password for it); NULL: the name is none of that kind, or all listeners share it. */
const struct config_def *config_of_listener(struct text name);

/* Appends the name, of the table or of Kafka only, that people mean by `name`: exactly that one, or
 * the one it is without capitals and without invisible characters. False: there is none. */
bool config_meant(struct text name, struct buf *out);

/* The known broker config whose name is nearest to a mistyped one, or NULL when none is near. */
const char *config_suggest(struct text name);

/* ---- values -----------------------------------------------------------------------------------*/

enum { CONFIG_VALUE_MAX = INT16_MAX }; /* bytes: what every version of the protocol can carry */

/* Appends the value in canonical form ("TRUE " is "true", "a, b" is "a,b"). Returns false if it is
 * not allowed; then `out` gets a sentence that says what is, fit to follow the name and the
 * value. */
bool config_parse(const struct config_def *def, struct text value, struct buf *out);

/* What is allowed, for people: "an int, at least -1", "one of a, b". */
void config_allowed(const struct config_def *def, struct buf *out);

/* Returns true if the list, in canonical form, has the word. */
bool config_list_has(struct text list, const char *word);

/* The list with more words behind, if it does not have them, or without them. */
struct text config_list_edit(struct text list, struct text words, bool add, struct arena *arena);

/* ---- sets of values ---------------------------------------------------------------------------*/

/* The settings of a file are kept as the image keeps those of a topic (meta/image.h): names with
 * values, sorted by name. These are for sets outside of an image; `*set` begins zeroed. */
void config_set_put(struct image_configs *set, struct text name, struct text value); /* copies */
void config_set_remove(struct image_configs *set, struct text name);
void config_set_release(struct image_configs *set);

/* The value, or NULL; valid until the set is changed. The set may be NULL. */
const char *config_set_get(const struct image_configs *set, struct text name);

/* Returns true if a topic's own settings, which may be NULL, have remote.storage.enable=true. */
bool config_set_is_tiered(const struct image_configs *set);

/* ---- resolving --------------------------------------------------------------------------------*/

/* Every layer may be NULL: empty. */
struct config_layers {
    const struct image_configs *topic;      /* of one topic; NULL when a broker is meant */
    const struct image_configs *group;      /* of one group */
    const struct image_configs *broker;     /* dynamic, of this broker */
    const struct image_configs *cluster;    /* dynamic, of all brokers */
    const struct image_configs *agreed;     /* of all nodes' files: counts before this one's */
    const struct image_configs *file;       /* file, environment, command line */
    const struct image_configs *remembered; /* of earlier files: meta/defaults.h */
    int32_t n_brokers;  /* of the cluster; bounds the default replication factors */
    int32_t n_replicas; /* of the topic; bounds the min.insync.replicas that it
                                       * inherits; 0: does not */
};

/* The layers of a broker; for a topic, set `topic` as well. Valid until the image changes. `file`:
 * what file, environment and command line say. */
struct config_layers config_layers_of(const struct image *image, int32_t node_id,
                                      const struct image_configs *file);

/* The settings of a topic that parts of the broker act on. */
/* A topic's settings for tiered storage, under Kafka's names. */
struct tiering_config {
    bool enabled;                                      /* remote.storage.enable */
    bool copy_disabled;                                /* remote.log.copy.disable */
    bool delete_on_disable;                            /* remote.log.delete.on.disable */
    bool fetch_on_disable;                             /* chronik.remote.fetch.on.disable */
    bool backup;                                       /* chronik.remote.backup.enable */
    int64_t local_retention_ms, local_retention_bytes; /* -1: no limit; -2: as retention.* */
    int64_t copy_lag_ms, copy_lag_bytes;               /* -1: as local retention */
};

/* How a record's subject is named. The numbers are sent between nodes. */
enum registry_strategy {
    REGISTRY_TOPIC_NAME,        /* TOPIC-key, TOPIC-value */
    REGISTRY_RECORD_NAME,       /* the record's full name */
    REGISTRY_TOPIC_RECORD_NAME, /* TOPIC-NAME */
    REGISTRY_STRATEGIES,
};

/* Of the keys, or of the values. */
struct schema_rule {
    bool is_checked;
    uint8_t strategy; /* enum registry_strategy; REGISTRY_STRATEGIES: an unknown class */
};

struct topic_config {
    struct log_config log;
    int32_t min_insync_replicas;
    bool adding_count; /* replicas that are being added may raise that number, as in older releases:
                        * all nodes change over when they agree on it */
    uint32_t max_message_bytes;
    uint32_t max_decompressed_bytes;
    bool log_append_time;
    int64_t timestamp_before_max_ms, timestamp_after_max_ms;
    bool keep_codec;  /* compression.type=producer */
    enum codec codec; /* the one that compression.type names otherwise */
    bool unclean_leader_election;
    bool is_protected; /* chronik.deletion.protection */
    bool dlq_enabled;  /* share groups may use it as their dead-letter queue */
    struct schema_rule key_schemas, value_schemas;
    struct tiering_config tiering;
};

/* Fills every field, from the layers or the defaults. */
void topic_config_resolve(const struct config_layers *layers, struct topic_config *ret_config);

/* The in-sync replicas that an acks=all append needs: never more than there are replicas. */
static inline int32_t topic_config_min_isr(const struct topic_config *config, int32_t n_replicas)
{
    return config->min_insync_replicas < n_replicas ? config->min_insync_replicas : n_replicas;
}

/* The same while `n_adding` of them are only being added: those do not count. Leaders and the
 * controller both use this function, as it decides which replicas are eligible to lead. */
static inline int32_t topic_config_need(const struct topic_config *config, unsigned n_replicas,
                                        unsigned n_adding)
{
    bool all = config->adding_count || n_adding >= n_replicas;
    return topic_config_min_isr(config, (int32_t)(all ? n_replicas : n_replicas - n_adding));
}

/* The value of one broker config (it has a default where these cannot be null).
 * `_text` may be null; its memory belongs to the layers or to the table. */
bool config_bool(const struct config_layers *layers, enum broker_setting setting);
int64_t config_number(const struct config_layers *layers, enum broker_setting setting);
double config_double(const struct config_layers *layers, enum broker_setting setting);
struct text config_text(const struct config_layers *layers, enum broker_setting setting);

/* The value of a group config. The group's own value is clamped to the broker's bounds, which may
 * have moved since it was set. */
int64_t config_group_number(const struct config_layers *layers, enum group_setting setting);

/* Returns true if the value of a group config is not the default, but set in some layer. */
bool config_group_is_set(const struct config_layers *layers, enum group_setting setting);

/* The range that the broker allows for a numeric group config. */
void config_group_bounds(const struct config_def *def, const struct config_layers *layers,
                         int64_t *ret_min, int64_t *ret_max);

enum share_reset { SHARE_RESET_LATEST, SHARE_RESET_EARLIEST, SHARE_RESET_BY_DURATION };

/* How long a share group's records wait before their first delivery, and before a retry. */
struct share_delays {
    int32_t delivery_ms, backoff_ms; /* 0: no delay */
    int32_t backoff_max_ms;          /* at least `backoff_ms`; 0 without back-off */
    int32_t backoff_multiplier;
};

/* The settings of a group that its share partitions act on. */
struct share_config {
    int32_t lock_duration_ms, delivery_count_limit, max_record_locks;
    struct share_delays delays;
    enum share_reset reset;
    int64_t reset_duration_ms; /* of SHARE_RESET_BY_DURATION */
    bool read_committed, renew_enabled;
    bool dlq_copies_record;
    struct text dlq_topic; /* empty: none. Its memory belongs to the layers. */
};

/* Fills every field, from the layers or the defaults. */
void share_config_resolve(const struct config_layers *layers, struct share_config *ret_config);

/* Parses a value of share.auto.offset.reset into `reset` and `reset_duration_ms`. */
bool share_reset_parse(struct text value, struct share_config *config);

/* ---- DescribeConfigs --------------------------------------------------------------------------*/

struct config_origin {
    const char *name;
    struct text value; /* null when it is secret, too */
    enum config_source source;
};

struct config_description {
    const struct config_def *def;
    struct text value; /* in effect; null: none, or secret */
    enum config_source source;
    bool read_only, sensitive;
    const struct config_origin *origins; /* in order of precedence, the one in effect first */
    size_t n_origins;
};

/* Describes one setting. Everything that is not in layers or table is allocated in `arena`, which
 * has no budget. */
void config_describe(const struct config_def *def, const struct config_layers *layers,
                     struct arena *arena, struct config_description *ret_description);

/* ---- AlterConfigs, IncrementalAlterConfigs, and the configs of CreateTopics -------------------*/

/* Numbers as in IncrementalAlterConfigs. */
enum config_op_kind { CONFIG_SET, CONFIG_DELETE, CONFIG_APPEND, CONFIG_SUBTRACT };

struct config_op {
    int8_t kind; /* as it came from the client */
    struct text name, value;
};

/* What a topic, a group, one broker, or all brokers together will be set to. */
struct config_target {
    enum config_scope scope;
    bool all_brokers;                  /* with CONFIG_BROKER */
    const struct image_configs *own;   /* what is set now; NULL: nothing */
    const struct config_layers *below; /* what it inherits from; its own layer is ignored */
    int16_t level;                     /* the cluster's format level */
    bool holds_schemas;                /* the schema registry is using this topic */
    bool may_tier;                     /* a topic may get remote.storage.enable=true */
    const char *tiering_fault;         /* why it may not; NULL: the cluster has no bucket */
};

struct config_change {
    struct text name, value; /* value null: removed */
};

struct config_changes {
    struct config_change *items; /* sorted by name; only what differs from what is set now */
    size_t n;
};

/* Returns a copy of the set, which may be NULL, with the changes. The caller releases the copy. */
struct image_configs config_set_changed(const struct image_configs *set,
                                        const struct config_changes *changes);

/* Works out what the operations change, all or nothing. KAFKA_NONE and `*ret_changes`, or a message
 * and INVALID_CONFIG (unknown name, bad value, contradiction, list operation on something else,
 * format level too low) or INVALID_REQUEST (null value, name twice, not to be changed at run time).
 * Changes and message are allocated in `arena`. */
enum kafka_error config_alter(const struct config_target *target, const struct config_op *ops,
                              size_t n_ops, struct arena *arena, struct config_changes *ret_changes,
                              struct text *ret_message);

/* The same for AlterConfigs, which replaces everything that is set: what is not named is removed.
 */
enum kafka_error config_replace(const struct config_target *target, const struct config_op *sets,
                                size_t n_sets, struct arena *arena,
                                struct config_changes *ret_changes, struct text *ret_message);

/* ---- docs/operate/config.md -------------------------------------------------------------------*/

/* Appends the page. */
void config_document(struct buf *out);

#endif
