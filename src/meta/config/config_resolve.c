/* Which value counts, and where it comes from.
 *
 * trace() walks the layers and, within a layer, the names that a setting is inherited from, and
 * lists every value it meets in order of precedence; the first one counts. Reading a value,
 * describing it and filling a `struct topic_config` are all built on that walk.
 *
 * Values in the layers have passed config_parse(), perhaps that of an older version with other
 * limits: a value that does not parse any more is passed over. */
#include <chronik/meta/config.h>

#include <chronik/meta/defaults.h>

#include <stdio.h>

/* Topic, three layers of brokers and the default, with each of the names. */
enum { ORIGINS_MAX = 1 + 4 * CONFIG_SYNONYMS_MAX };

/* The values of one setting: `factor[i]` turns the number of origins[i] into one of the setting. */
struct trace {
    struct config_origin origins[ORIGINS_MAX];
    int64_t factor[ORIGINS_MAX];
    size_t n;
};

static void meet(struct trace *trace, const struct config_synonym *as, const char *value,
                 enum config_source source)
{
    if (value != NULL) {
        trace->origins[trace->n] = (struct config_origin){ as->name, text_of(value), source };
        trace->factor[trace->n++] = as->factor;
    }
}

/* The names under which brokers give the setting. */
static size_t broker_names(const struct config_def *def, struct config_synonym names[])
{
    size_t n = 0;
    if (def->scope == CONFIG_BROKER) {
        names[n++] = (struct config_synonym){ def->name, 1 };
    }
    while (def->scope != CONFIG_BROKER && n < CONFIG_SYNONYMS_MAX && def->synonyms[n].name) {
        names[n] = def->synonyms[n];
        n++;
    }
    return n;
}

/* What a layer says of a broker config. What all nodes agree on takes the place of what this one
 * has; where that is the default it is shown as such, unless the file has the name. */
static const char *said(const struct config_layers *layers, const struct image_configs *set,
                        struct text name)
{
    const char *value = config_set_get(set, name), *agreed = config_set_get(layers->agreed, name);
    if (agreed == NULL || set == layers->cluster) {
        return value;
    }
    bool known = value != NULL || strcmp(agreed, config_find(CONFIG_BROKER, name)->value) != 0;
    return set == layers->file && known ? agreed : NULL;
}

static void trace(const struct config_def *def, const struct config_layers *layers,
                  struct trace *ret_trace)
{
    struct config_synonym names[CONFIG_SYNONYMS_MAX], own = { def->name, 1 };
    size_t n = broker_names(def, names);
    const struct image_configs *sets[] = { layers->broker, layers->cluster, layers->file };

    ret_trace->n = 0;
    if (def->scope == CONFIG_TOPIC) {
        meet(ret_trace, &own, config_set_get(layers->topic, text_of(def->name)), CONFIG_FROM_TOPIC);
    } else if (def->scope == CONFIG_GROUP) {
        meet(ret_trace, &own, config_set_get(layers->group, text_of(def->name)), CONFIG_FROM_GROUP);
    }
    for (unsigned s = 0; s < countof(sets); s++) {
        for (size_t i = 0; i < n; i++) {
            meet(ret_trace, &names[i], said(layers, sets[s], text_of(names[i].name)),
                 (enum config_source)(CONFIG_FROM_BROKER + s));
        }
    }
    if (n > 0 && layers->remembered != NULL) {
        meet(ret_trace, &names[0], defaults_stand_in(layers, names[0].name), CONFIG_FROM_FILE);
    }
    for (size_t i = 0; i < n; i++) {
        meet(ret_trace, &names[i], config_find(CONFIG_BROKER, text_of(names[i].name))->value,
             CONFIG_FROM_DEFAULT);
    }
    if (n == 0) {
        meet(ret_trace, &own, def->value, CONFIG_FROM_DEFAULT);
    }
}

/* Writes the number in hours as one in milliseconds; below zero means the same in every unit. */
static void scale(struct buf *value, int64_t factor)
{
    int64_t n;
    if (factor != 1 && text_to_i64(text_part((char *)value->data, value->len), &n)) {
        if (n < 0) {
            n = -1;
        } else if (__builtin_mul_overflow(n, factor, &n)) {
            n = INT64_MAX;
        }
        buf_clear(value);
        buf_printf(value, "%lld", (long long)n);
    }
}

static void clamp(struct buf *value, int64_t min, int64_t max)
{
    int64_t n;
    if (text_to_i64(text_part((char *)value->data, value->len), &n) && (n < min || n > max)) {
        buf_clear(value);
        buf_printf(value, "%lld", (long long)(n < min ? min : max));
    }
}

/* Finds the origin that counts and writes its value as one of `def`; false: there is none. */
static bool effective(const struct config_def *def, const struct config_layers *layers,
                      const struct trace *t, size_t *ret_at, struct buf *value)
{
    struct buf raw = { 0 };
    bool found = false;
    for (size_t i = 0; i < t->n && !found; i++) {
        buf_clear(&raw);
        buf_clear(value);
        buf_put(&raw, t->origins[i].value.data, t->origins[i].value.len);
        scale(&raw, t->factor[i]);
        found = config_parse(def, text_part((char *)raw.data, raw.len), value);
        *ret_at = i;
    }
    int32_t n_copies = def->scope == CONFIG_TOPIC ? layers->n_replicas : layers->n_brokers;
    if (found && def->clamped && t->origins[*ret_at].source != CONFIG_FROM_TOPIC && n_copies > 0) {
        clamp(value, INT64_MIN, n_copies);
    }
    if (found && t->origins[*ret_at].source == CONFIG_FROM_GROUP) {
        int64_t min, max;
        config_group_bounds(def, layers, &min, &max);
        clamp(value, min, max);
    }
    buf_release(&raw);
    return found;
}

/* ---- one value --------------------------------------------------------------------------------*/

/* The value in effect; NULL: none. The caller frees it. */
static char *config_look_up(const struct config_def *def, const struct config_layers *layers)
{
    struct trace t;
    struct buf value = { 0 };
    size_t at;
    trace(def, layers, &t);
    bool found = effective(def, layers, &t, &at, &value);
    buf_put_u8(&value, '\0');
    if (!found) {
        buf_release(&value);
    }
    return (char *)value.data;
}

/* A setting of another type is a bug of the caller. */
static char *typed_value(const struct config_def *def, const struct config_layers *layers,
                         enum config_type first, enum config_type last)
{
    check(def->type >= first && def->type <= last);
    char *value = config_look_up(def, layers);
    check(value != NULL);
    return value;
}

static bool bool_of(const struct config_def *def, const struct config_layers *layers)
{
    char *value = typed_value(def, layers, CONFIG_BOOLEAN, CONFIG_BOOLEAN);
    bool yes = value[0] == 't';
    free(value);
    return yes;
}

static int64_t number_of(const struct config_def *def, const struct config_layers *layers)
{
    char *value = typed_value(def, layers, CONFIG_INT, CONFIG_LONG);
    int64_t n;
    check(text_to_i64(text_of(value), &n));
    free(value);
    return n;
}

static double double_of(const struct config_def *def, const struct config_layers *layers)
{
    char *value = typed_value(def, layers, CONFIG_DOUBLE, CONFIG_DOUBLE);
    double n = strtod(value, NULL);
    free(value);
    return n;
}

bool config_bool(const struct config_layers *layers, enum broker_setting setting)
{
    return bool_of(config_broker_setting(setting), layers);
}

int64_t config_number(const struct config_layers *layers, enum broker_setting setting)
{
    return number_of(config_broker_setting(setting), layers);
}

double config_double(const struct config_layers *layers, enum broker_setting setting)
{
    return double_of(config_broker_setting(setting), layers);
}

static struct text origin_text(const struct config_def *def, const struct config_layers *layers)
{
    struct trace t;
    struct buf value = { 0 };
    size_t at;
    trace(def, layers, &t);
    bool found = effective(def, layers, &t, &at, &value);
    buf_release(&value);
    return found ? t.origins[at].value : TEXT_NULL;
}

struct text config_text(const struct config_layers *layers, enum broker_setting setting)
{
    return origin_text(config_broker_setting(setting), layers);
}

/* ---- a group's settings -----------------------------------------------------------------------*/

int64_t config_group_number(const struct config_layers *layers, enum group_setting setting)
{
    return number_of(config_group_setting(setting), layers);
}

bool config_group_is_set(const struct config_layers *layers, enum group_setting setting)
{
    struct trace t;
    trace(config_group_setting(setting), layers, &t);
    return t.n > 0 && t.origins[0].source != CONFIG_FROM_DEFAULT;
}

void config_group_bounds(const struct config_def *def, const struct config_layers *layers,
                         int64_t *ret_min, int64_t *ret_max)
{
    *ret_min = def->at_least != NULL
                   ? number_of(config_find(CONFIG_BROKER, text_of(def->at_least)), layers)
                   : INT64_MIN;
    *ret_max = def->at_most != NULL
                   ? number_of(config_find(CONFIG_BROKER, text_of(def->at_most)), layers)
                   : INT64_MAX;
}

void share_config_resolve(const struct config_layers *layers, struct share_config *ret_config)
{
#define ROW(key) config_group_setting(GROUP_SETTING_##key), layers
    *ret_config = (struct share_config){
        .lock_duration_ms = (int32_t)number_of(ROW(SHARE_RECORD_LOCK_DURATION_MS)),
        .delivery_count_limit = (int32_t)number_of(ROW(SHARE_DELIVERY_COUNT_LIMIT)),
        .max_record_locks = (int32_t)number_of(ROW(SHARE_PARTITION_MAX_RECORD_LOCKS)),
        .read_committed = text_is(origin_text(ROW(SHARE_ISOLATION_LEVEL)), "read_committed"),
        .renew_enabled = bool_of(ROW(SHARE_RENEW_ACKNOWLEDGE_ENABLE)),
        .dlq_copies_record = bool_of(ROW(ERRORS_DEADLETTERQUEUE_COPY_RECORD_ENABLE)),
        .dlq_topic = origin_text(ROW(ERRORS_DEADLETTERQUEUE_TOPIC_NAME)),
    };
    struct share_delays *delays = &ret_config->delays;
    delays->delivery_ms = (int32_t)number_of(ROW(CHRONIK_SHARE_DELIVERY_DELAY_MS));
    delays->backoff_ms = (int32_t)number_of(ROW(CHRONIK_SHARE_RETRY_BACKOFF_MS));
    if (delays->backoff_ms > 0) {
        int64_t max_ms = number_of(ROW(CHRONIK_SHARE_RETRY_BACKOFF_MAX_MS));
        delays->backoff_max_ms = (int32_t)max_i64(max_ms, delays->backoff_ms);
        delays->backoff_multiplier =
            (int32_t)number_of(ROW(CHRONIK_SHARE_RETRY_BACKOFF_MULTIPLIER));
    }
    share_reset_parse(origin_text(ROW(SHARE_AUTO_OFFSET_RESET)), ret_config);
#undef ROW
}

/* ---- a topic's settings -----------------------------------------------------------------------*/

/* Where the plain ones go. */
enum field_kind { FIELD_BOOL, FIELD_I32, FIELD_U32, FIELD_I64, FIELD_U64, FIELD_DOUBLE };

struct field {
    enum topic_setting setting;
    size_t at; /* in struct topic_config */
    enum field_kind kind;
};

#define FIELD(setting, member, kind)                                                               \
    (struct field)                                                                                 \
    {                                                                                              \
        TOPIC_SETTING_##setting, offsetof(struct topic_config, member), FIELD_##kind               \
    }
static const struct field FIELDS[] = {
    FIELD(CHRONIK_DELETION_PROTECTION, is_protected, BOOL),
    FIELD(CHRONIK_REMOTE_BACKUP_ENABLE, tiering.backup, BOOL),
    FIELD(CHRONIK_REMOTE_FETCH_ON_DISABLE, tiering.fetch_on_disable, BOOL),
    FIELD(CONFLUENT_KEY_SCHEMA_VALIDATION, key_schemas.is_checked, BOOL),
    FIELD(CONFLUENT_VALUE_SCHEMA_VALIDATION, value_schemas.is_checked, BOOL),
    FIELD(DELETE_RETENTION_MS, log.delete_retention_ms, I64),
    FIELD(ERRORS_DEADLETTERQUEUE_GROUP_ENABLE, dlq_enabled, BOOL),
    FIELD(FILE_DELETE_DELAY_MS, log.file_delete_delay_ms, I64),
    FIELD(INDEX_INTERVAL_BYTES, log.index_interval_bytes, U64),
    FIELD(MAX_COMPACTION_LAG_MS, log.max_compaction_lag_ms, I64),
    FIELD(MAX_DECOMPRESSED_MESSAGE_BYTES, max_decompressed_bytes, U32),
    FIELD(MAX_MESSAGE_BYTES, max_message_bytes, U32),
    FIELD(MESSAGE_TIMESTAMP_AFTER_MAX_MS, timestamp_after_max_ms, I64),
    FIELD(MESSAGE_TIMESTAMP_BEFORE_MAX_MS, timestamp_before_max_ms, I64),
    FIELD(MIN_CLEANABLE_DIRTY_RATIO, log.min_cleanable_ratio, DOUBLE),
    FIELD(MIN_COMPACTION_LAG_MS, log.min_compaction_lag_ms, I64),
    FIELD(MIN_INSYNC_REPLICAS, min_insync_replicas, I32),
    FIELD(LOCAL_RETENTION_BYTES, tiering.local_retention_bytes, I64),
    FIELD(LOCAL_RETENTION_MS, tiering.local_retention_ms, I64),
    FIELD(REMOTE_COPY_LAG_BYTES, tiering.copy_lag_bytes, I64),
    FIELD(REMOTE_COPY_LAG_MS, tiering.copy_lag_ms, I64),
    FIELD(REMOTE_LOG_COPY_DISABLE, tiering.copy_disabled, BOOL),
    FIELD(REMOTE_LOG_DELETE_ON_DISABLE, tiering.delete_on_disable, BOOL),
    FIELD(REMOTE_STORAGE_ENABLE, tiering.enabled, BOOL),
    FIELD(RETENTION_BYTES, log.retention_bytes, I64),
    FIELD(RETENTION_MS, log.retention_ms, I64),
    FIELD(SEGMENT_BYTES, log.segment_bytes, U64),
    FIELD(SEGMENT_INDEX_BYTES, log.segment_index_bytes, U64),
    FIELD(SEGMENT_JITTER_MS, log.segment_jitter_ms, I64),
    FIELD(SEGMENT_MS, log.segment_ms, I64),
    FIELD(UNCLEAN_LEADER_ELECTION_ENABLE, unclean_leader_election, BOOL),
};

static void config_fill(const struct field *f, const struct config_layers *layers, void *config)
{
    void *at = (char *)config + f->at;
    if (f->kind == FIELD_BOOL) {
        *(bool *)at = bool_of(config_topic_setting(f->setting), layers);
    } else if (f->kind == FIELD_DOUBLE) {
        *(double *)at = double_of(config_topic_setting(f->setting), layers);
    } else {
        int64_t n = number_of(config_topic_setting(f->setting), layers);
        size_t size = f->kind == FIELD_I32 || f->kind == FIELD_U32 ? sizeof(int32_t) : sizeof n;
        memcpy(at, &n, size); /* little-endian, and the table's ranges fit */
    }
}

static char *topic_text(enum topic_setting setting, const struct config_layers *layers)
{
    return config_look_up(config_topic_setting(setting), layers);
}

/* compression.type: a codec, or "producer" for whatever a batch comes with. */
static void fill_codec(const char *type, struct topic_config *config)
{
    static const char *const TYPES[] = {
        [CODEC_NONE] = "uncompressed", [CODEC_GZIP] = "gzip", [CODEC_SNAPPY] = "snappy",
        [CODEC_LZ4] = "lz4",           [CODEC_ZSTD] = "zstd",
    };
    config->keep_codec = true;
    for (unsigned c = 0; c < countof(TYPES); c++) {
        if (strcmp(type, TYPES[c]) == 0) {
            config->keep_codec = false;
            config->codec = (enum codec)c;
        }
    }
}

/* The name of a Java class, with or without its package. */
static void fill_strategy(enum topic_setting setting, const struct config_layers *layers,
                          struct schema_rule *rule)
{
    static const char *const CLASSES[REGISTRY_STRATEGIES] = {
        [REGISTRY_TOPIC_NAME] = "TopicNameStrategy",
        [REGISTRY_RECORD_NAME] = "RecordNameStrategy",
        [REGISTRY_TOPIC_RECORD_NAME] = "TopicRecordNameStrategy",
    };
    char *class = topic_text(setting, layers);
    const char *dot = strrchr(class, '.'), *name = dot != NULL ? dot + 1 : class;
    while (rule->strategy < REGISTRY_STRATEGIES && strcmp(name, CLASSES[rule->strategy]) != 0) {
        rule->strategy++;
    }
    free(class);
}

void topic_config_resolve(const struct config_layers *layers, struct topic_config *ret_config)
{
    *ret_config = (struct topic_config){ 0 };
    for (unsigned i = 0; i < countof(FIELDS); i++) {
        config_fill(&FIELDS[i], layers, ret_config);
    }
    char *policy = topic_text(TOPIC_SETTING_CLEANUP_POLICY, layers);
    char *codec = topic_text(TOPIC_SETTING_COMPRESSION_TYPE, layers);
    char *clock = topic_text(TOPIC_SETTING_MESSAGE_TIMESTAMP_TYPE, layers);
    char *segment_bytes = topic_text(TOPIC_SETTING_INTERNAL_SEGMENT_BYTES, layers);
    int64_t n;

    ret_config->log.delete_old = config_list_has(text_of(policy), "delete");
    ret_config->log.compact = config_list_has(text_of(policy), "compact");
    if (ret_config->log.compact) { /* else the last segment would wait for it longer */
        ret_config->log.segment_ms =
            min_i64(ret_config->log.segment_ms, ret_config->log.max_compaction_lag_ms);
    }
    fill_codec(codec, ret_config);
    fill_strategy(TOPIC_SETTING_CONFLUENT_KEY_SUBJECT_NAME_STRATEGY, layers,
                  &ret_config->key_schemas);
    fill_strategy(TOPIC_SETTING_CONFLUENT_VALUE_SUBJECT_NAME_STRATEGY, layers,
                  &ret_config->value_schemas);
    ret_config->log_append_time = strcmp(clock, "LogAppendTime") == 0;
    ret_config->adding_count = layers->agreed == NULL;
    if (segment_bytes != NULL && text_to_i64(text_of(segment_bytes), &n)) {
        ret_config->log.segment_bytes = (uint64_t)n;
    }
    free(policy);
    free(codec);
    free(clock);
    free(segment_bytes);
}

/* ---- descriptions -----------------------------------------------------------------------------*/

void config_describe(const struct config_def *def, const struct config_layers *layers,
                     struct arena *arena, struct config_description *ret_description)
{
    struct trace t;
    struct buf value = { 0 };
    size_t at = 0;
    bool sensitive = def->type == CONFIG_PASSWORD;
    trace(def, layers, &t);
    bool found = effective(def, layers, &t, &at, &value);
    for (size_t i = 0; i < t.n && sensitive; i++) {
        t.origins[i].value = TEXT_NULL;
    }
    struct config_origin *origins = arena_dup(arena, t.origins, t.n * sizeof *t.origins);
    *ret_description = (struct config_description){
        .def = def,
        .value = TEXT_NULL,
        .source = found ? t.origins[at].source : CONFIG_FROM_DEFAULT,
        .read_only = def->update == CONFIG_STATIC,
        .sensitive = sensitive,
        .origins = origins + (found ? at : 0),
        .n_origins = t.n - (found ? at : 0),
    };
    if (found && !sensitive) {
        buf_put_u8(&value, '\0');
        ret_description->value = arena_text(arena, text_of((char *)value.data));
    }
    buf_release(&value);
}

struct config_layers config_layers_of(const struct image *image, int32_t node_id,
                                      const struct image_configs *file)
{
    char name[12];
    snprintf(name, sizeof name, "%d", node_id);
    return (struct config_layers){
        .broker = image_configs(image, IMAGE_BROKER, text_of(name)),
        .cluster = image_configs(image, IMAGE_BROKER, text_of("")),
        .agreed = image_configs(image, IMAGE_AGREED, text_of("")),
        .file = file,
        .remembered = image_configs(image, IMAGE_AGREED, text_of(DEFAULTS_RESOURCE)),
        .n_brokers = (int32_t)image_broker_count(image),
    };
}
