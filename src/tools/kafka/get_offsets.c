/* kafka-get-offsets: "topic:partition:offset" of each partition, by time. */
#include "tools/admin/offsets.h"
#include "topic_filter.h"

static const struct kafka_option GET_OFFSETS_OPTIONS[] = {
    { "topic", "REGEX", KAFKA_TEXT, '\0', "Topics; all, unless it is given." },
    { "partitions", "N,...", KAFKA_TEXT, '\0', "Partitions; all, unless it is given." },
    { "topic-partitions", "REGEX:N,REGEX:N-M,...", KAFKA_TEXT, '\0',
      "Both, from N to before M; either may be left out." },
    { "time", "TIME", KAFKA_TEXT, '\0',
      "latest (-1), earliest (-2), max-timestamp (-3), or ms since 1970." },
    { "exclude-internal-topics", NULL, KAFKA_SWITCH, '\0', "Without topics of the brokers' own." },
    { NULL, NULL, 0, '\0', NULL },
};

/* One item of --topic-partitions. */
struct get_rule {
    struct topic_filter filter;
    int64_t from, below;
};

struct get_row {
    struct text name; /* "orders-0": Kafka sorts by it */
    const char *topic;
    int32_t partition;
    int64_t offset;
};

/* "", "3", "3-", "-5" or "3-5". */
static bool get_read_range(struct text t, struct get_rule *rule)
{
    rule->from = 0;
    rule->below = INT64_MAX;
    if (t.len == 0) {
        return true;
    }
    struct text below = t, from = text_cut(&below, '-');
    if ((from.len > 0 && !text_to_i64(from, &rule->from)) ||
        (below.len > 0 && !text_to_i64(below, &rule->below))) {
        return false;
    }
    rule->below = below.data == NULL ? rule->from + 1 : rule->below;
    return true;
}

/* Fills in the rules. Returns false, after reporting it, if one is invalid. */
static bool get_read_rules(struct kafka *k, const char *list, struct get_rule *rules, size_t *ret_n)
{
    struct text rest = text_of(list);
    bool ok = true;
    while (ok && rest.data != NULL) {
        struct text range = text_cut(&rest, ','), topic = text_cut(&range, ':');
        struct get_rule *rule = &rules[(*ret_n)++];
        char *source = text_dup(topic);
        ok = topic_filter_begin(&rule->filter, k, source[0] != '\0' ? source : NULL);
        free(source);
        if (ok && !get_read_range(range, rule)) {
            kafka_failed(k, "Error occurred: Invalid rule specification: %.*s", TEXT_ARG(range));
            ok = false;
        }
    }
    return ok;
}

static bool get_read_time(struct kafka *k, int64_t *ret)
{
    static const struct {
        const char *name;
        int64_t time;
    } NAMES[] = { { "latest", OFFSETS_LATEST },
                  { "earliest", OFFSETS_EARLIEST },
                  { "max-timestamp", OFFSETS_NEWEST_RECORD },
                  { "earliest-local", -4 },
                  { "latest-tiered", -5 },
                  { "earliest-pending-upload", -6 } };
    const char *time = kafka_has(k, "time") ? kafka_value(k, "time") : "latest";
    for (size_t i = 0; i < countof(NAMES); i++) {
        if (strcmp(time, NAMES[i].name) == 0) {
            *ret = NAMES[i].time;
            return true;
        }
    }
    if (!text_to_i64(text_of(time), ret)) {
        kafka_failed(k,
                     "Error occurred: Malformed time argument %s. Please use -1 or latest / -2 or "
                     "earliest / -3 or max-timestamp / -4 or earliest-local / -5 or "
                     "latest-tiered / -6 or earliest-pending-upload, or a specified long format "
                     "timestamp",
                     time);
        return false;
    }
    return true;
}

static bool get_wants(const struct kafka *k, const struct get_rule *rules, size_t n_rules,
                      const struct topic *topic, int32_t partition)
{
    struct text ids = text_of(kafka_value(k, "partitions"));
    bool is_listed = ids.len == 0;
    while (ids.data != NULL && !is_listed) {
        int64_t id;
        is_listed = text_to_i64(text_trim(text_cut(&ids, ',')), &id) && id == partition;
    }
    for (size_t i = 0; i < n_rules && is_listed; i++) {
        if (partition >= rules[i].from && partition < rules[i].below &&
            topic_filter_allows(&rules[i].filter, topic->metadata->name,
                                topic->metadata->is_internal)) {
            return true;
        }
    }
    return false;
}

static int get_compare(const void *a, const void *b)
{
    return text_compare(((const struct get_row *)a)->name, ((const struct get_row *)b)->name);
}

static void get_print(struct kafka *k, const struct get_rule *rules, size_t n_rules, int64_t time)
{
    struct topics topics;
    size_t n = 0, n_topics = 0;
    if (!topics_read_all(&k->admin, &topics)) {
        return;
    }
    for (size_t i = 0; i < topics.n; i++) {
        const struct topic *topic = &topics.items[i];
        size_t before = n;
        for (int32_t p = 0; p < topic->metadata->n_partitions; p++) {
            n += get_wants(k, rules, n_rules, topic, p) &&
                 !(topic->metadata->is_internal && kafka_has(k, "exclude-internal-topics"));
        }
        if (n > before) {
            topics.items[n_topics++] = *topic;
        }
    }
    if (n == 0) {
        kafka_failed(k, "Error occurred: Could not match any topic-partitions with the specified "
                        "filters");
        return;
    }
    topics.n = n_topics;
    int64_t **offsets = offsets_at(&k->admin, &topics, time, false);
    struct get_row *output = admin_items(&k->admin, n, get_row);
    n = 0;
    for (size_t i = 0; i < topics.n; i++) {
        for (int32_t p = 0; p < topics.items[i].metadata->n_partitions; p++) {
            if (offsets[i][p] >= 0 && get_wants(k, rules, n_rules, &topics.items[i], p)) {
                output[n++] = (struct get_row){ arena_printf(&k->admin.arena, "%s-%d",
                                                             topics.items[i].name, p),
                                                topics.items[i].name, p, offsets[i][p] };
            }
        }
    }
    qsort(output, n, sizeof *output, get_compare);
    for (size_t i = 0; i < n; i++) {
        buf_printf(&k->shell.out, "%s:%d:%lld\n", output[i].topic, output[i].partition,
                   (long long)output[i].offset);
    }
}

static void get_offsets_run(struct kafka *k)
{
    const char *list = kafka_value(k, "topic-partitions");
    struct get_rule *rules =
        arena_zalloc_array(&k->shell.line, (list ? strlen(list) : 0) + 1, sizeof *rules);
    size_t n = 0;
    int64_t time;
    bool ok = false;
    if (!kafka_needs(k, "bootstrap-server")) {
        return;
    }
    if (list != NULL && (kafka_has(k, "topic") || kafka_has(k, "partitions"))) {
        kafka_failed(k, "Error occurred: --topic-partitions cannot be used with --topic or "
                        "--partitions");
    } else if (list != NULL) {
        ok = get_read_rules(k, list, rules, &n);
    } else {
        rules->below = INT64_MAX;
        n = 1;
        ok = topic_filter_begin(&rules->filter, k, kafka_value(k, "topic"));
    }
    if (ok && get_read_time(k, &time) && kafka_connect(k)) {
        get_print(k, rules, n, time);
    }
    for (size_t i = 0; i < n; i++) {
        topic_filter_end(&rules[i].filter);
    }
}

const struct kafka_tool kafka_get_offsets = {
    .name = "get-offsets",
    .text = "An interactive shell for getting topic-partition offsets.",
    .options = GET_OFFSETS_OPTIONS,
    .run = get_offsets_run,
};
