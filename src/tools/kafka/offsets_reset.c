/* kafka-consumer-groups.sh --reset-offsets and --delete-offsets. */
#include "tools/shell/time_arg.h"
#include "tools/admin/seek.h"
#include "consumer_groups.h"

#include <chronik/base/encoding.h>
#include <chronik/io/file.h>
#include <ctype.h>

enum { RESET_FILE_MAX = 64 << 20 /* bytes */ };

/* ---- where to ---------------------------------------------------------------------------------*/

/* "P1DT2H3M4.5S", in ms (ISO 8601). */
static bool reset_read_duration(struct text t, int64_t *ret_ms)
{
    static const struct {
        char unit;
        bool is_time; /* the unit follows the 'T' */
        int64_t ms;
    } UNITS[] = {
        { 'D', false, 86400000 }, { 'H', true, 3600000 }, { 'M', true, 60000 }, { 'S', true, 1000 }
    };
    int64_t sum = 0;
    bool is_time = false;
    size_t at = 1;
    if (t.len < 3 || toupper((unsigned char)t.data[0]) != 'P') {
        return false;
    }
    while (at < t.len) {
        int64_t n = 0;
        size_t from = at, unit = 0;
        if (!is_time && toupper((unsigned char)t.data[at]) == 'T') {
            is_time = true;
            at++;
            continue;
        }
        for (; at < t.len && isdigit((unsigned char)t.data[at]) && n < INT32_MAX; at++) {
            n = n * 10 + (t.data[at] - '0');
        }
        while (unit < countof(UNITS) && at < t.len &&
               (UNITS[unit].unit != toupper((unsigned char)t.data[at]) ||
                UNITS[unit].is_time != is_time)) {
            unit++;
        }
        if (at == from || at == t.len || unit == countof(UNITS)) {
            return false;
        }
        sum += n * UNITS[unit].ms;
        at++;
    }
    *ret_ms = sum;
    return true;
}

/* Reads the target from the options; `*ret_from_file`: it is in a file. Returns false after
 * reporting a failure. */
static bool reset_read_target(struct kafka *k, struct seek_target *to, bool *ret_from_file)
{
    static const struct {
        const char *option;
        enum seek_kind kind;
    } KINDS[] = {
        { "to-offset", SEEK_OFFSET }, { "to-earliest", SEEK_FIRST }, { "to-latest", SEEK_LAST },
        { "to-current", SEEK_STAY },  { "to-datetime", SEEK_TIME },  { "by-duration", SEEK_TIME },
        { "shift-by", SEEK_SHIFT },   { "from-file", SEEK_OFFSET },
    };
    const char *option = NULL;
    int64_t now = loop_wall_ms(k->admin.loop), ago;
    for (size_t i = 0; i < countof(KINDS); i++) {
        if (kafka_has(k, KINDS[i].option)) {
            if (option != NULL) {
                kafka_usage_error(k, "Option \"[%s]\" can't be used with option \"[%s]\"", option,
                                  KINDS[i].option);
                return false;
            }
            option = KINDS[i].option;
            to->kind = KINDS[i].kind;
        }
    }
    if (option == NULL) {
        kafka_usage_error(k,
                          "Option '[reset-offsets]' requires one of the following scenarios: "
                          "[to-offset], [to-earliest], [to-latest], [to-current], [to-datetime], "
                          "[by-duration], [shift-by], [from-file]");
        return false;
    }
    *ret_from_file = strcmp(option, "from-file") == 0;
    if (strcmp(option, "to-offset") == 0 || strcmp(option, "shift-by") == 0) {
        to->n = kafka_number(k, option, 0);
    } else if (strcmp(option, "to-datetime") == 0 &&
               !time_arg_parse(text_of(kafka_value(k, option)), now, &to->n)) {
        kafka_failed(k, "'%s' is no time: 2026-12-20T10:00:00.000", kafka_value(k, option));
        return false;
    } else if (strcmp(option, "by-duration") == 0) {
        if (!reset_read_duration(text_of(kafka_value(k, option)), &ago)) {
            kafka_failed(k, "Text cannot be parsed to a Duration: '%s' has to be as P1DT2H3M4S",
                         kafka_value(k, option));
            return false;
        }
        to->n = now - ago;
    }
    return true;
}

/* ---- which partitions -------------------------------------------------------------------------*/

static void reset_add(struct seek *seek, const struct group *group, const struct topic *topic,
                      int32_t partition, struct seek_target to)
{
    const struct group_commit *commit = group_committed(group, text_of(topic->name), partition);
    for (size_t i = 0; i < seek->n; i++) {
        if (seek->items[i].topic == topic && seek->items[i].partition == partition) {
            return;
        }
    }
    seek_add(seek, topic, partition, to, commit != NULL ? commit->offset : -1);
}

/* "orders", or "orders:0,2" */
static bool reset_add_topic(struct kafka *k, const struct topics *topics, const struct group *group,
                            const char *arg, struct seek_target to, struct seek *seek)
{
    struct text list = text_of(arg), name = text_cut(&list, ':');
    const struct topic *topic = topics_find(topics, name);
    if (topic == NULL) {
        kafka_failed(k, "%s", kafka_sentence(KAFKA_UNKNOWN_TOPIC_OR_PARTITION));
        return false;
    }
    for (int32_t p = 0; list.data == NULL && p < topic->metadata->n_partitions; p++) {
        reset_add(seek, group, topic, p, to);
    }
    while (list.data != NULL) {
        struct text number = text_cut(&list, ',');
        int64_t p;
        if (!text_to_i64(number, &p)) {
            kafka_usage_error(k, "Invalid partition '%.*s' specified in topic arg '%s'",
                              TEXT_ARG(number), arg);
            return false;
        }
        if (p < 0 || p >= topic->metadata->n_partitions) {
            kafka_failed(k, "%s", kafka_sentence(KAFKA_UNKNOWN_TOPIC_OR_PARTITION));
            return false;
        }
        reset_add(seek, group, topic, (int32_t)p, to);
    }
    return true;
}

static bool reset_add_file(struct kafka *k, const struct topics *topics, const struct group *group,
                           struct text content, struct seek *seek)
{
    struct seek_line line;
    struct text rest = content;
    for (int number = 1; rest.data != NULL; number++) {
        const char *why =
            seek_read_line(text_cut_line(&rest), topics, group->id, &k->admin.arena, &line);
        if (why != NULL) {
            kafka_failed(k, "%s, line %d: %s", kafka_value(k, "from-file"), number, why);
            return false;
        }
        if (line.topic != NULL) {
            reset_add(seek, group, line.topic, line.partition, line.to);
        }
    }
    return true;
}

static bool reset_add_targets(struct kafka *k, const struct topics *topics,
                              const struct group *group, struct seek_target to, struct text file,
                              struct seek *seek)
{
    const char *topic;
    if (file.data != NULL) {
        return reset_add_file(k, topics, group, file, seek);
    }
    if (kafka_has(k, "all-topics")) {
        *seek = (struct seek){ .items = admin_items(&k->admin, group->n_commits, seek_item) };
        for (int32_t i = 0; i < group->n_commits; i++) {
            const struct topic *known = topics_find(topics, group->commits[i].topic);
            if (known != NULL && group->commits[i].partition < known->metadata->n_partitions) {
                seek_add(seek, known, group->commits[i].partition, to, group->commits[i].offset);
            }
        }
        return true;
    }
    for (size_t at = 0; (topic = kafka_next(k, "topic", &at)) != NULL;) {
        if (!reset_add_topic(k, topics, group, topic, to, seek)) {
            return false;
        }
    }
    return true;
}

/* ---- reset ------------------------------------------------------------------------------------*/

/* The new offsets of all groups: columns as wide as they have to be. */
static void reset_put_table(struct kafka *k, const struct groups *groups, const struct seek *seeks)
{
    struct buf *out = &k->shell.out;
    int group = 15, topic = 15;
    for (size_t g = 0; g < groups->n; g++) {
        group = (int)max_i64(group, (int64_t)groups->items[g].id.len);
        for (size_t i = 0; i < seeks[g].n; i++) {
            topic = (int)max_i64(topic, (int64_t)strlen(seeks[g].items[i].topic->name));
        }
    }
    buf_printf(out, "\n%-*s %-*s PARTITION  NEW-OFFSET", group, "GROUP", topic, "TOPIC");
    for (size_t g = 0; g < groups->n; g++) {
        for (size_t i = 0; i < seeks[g].n; i++) {
            const struct seek_item *item = &seeks[g].items[i];
            buf_printf(out, "\n%-*.*s %-*s %-10d %lld", group, TEXT_ARG(groups->items[g].id), topic,
                       item->topic->name, item->partition, (long long)item->then);
        }
    }
    buf_printf(out, "\n");
}

/* Lines for --from-file. */
static void reset_export(struct kafka *k, const struct groups *groups, const struct seek *seeks)
{
    struct buf *out = &k->shell.out;
    for (size_t g = 0; g < groups->n; g++) {
        for (size_t i = 0; i < seeks[g].n; i++) {
            const struct seek_item *item = &seeks[g].items[i];
            if (groups->n > 1 || kafka_has(k, "all-groups")) {
                buf_printf(out, "%.*s,", TEXT_ARG(groups->items[g].id));
            }
            buf_printf(out, "%s,%d,%lld\n", item->topic->name, item->partition,
                       (long long)item->then);
        }
    }
    buf_printf(out, "\n");
}

/* Returns false if something was refused, and that ends it. */
static bool reset_group(struct kafka *k, const struct topics *topics, const struct group *group,
                        struct seek_target to, struct text file, struct seek *seek)
{
    seek_init(&k->admin, seek, topics);
    if (group->n_members > 0) {
        consumer_groups_put_error(k,
                                  "Assignments can only be reset if the group '%.*s' is "
                                  "inactive, but the current state is %.*s.",
                                  TEXT_ARG(group->id), TEXT_ARG(group->state));
        return true;
    }
    if (!reset_add_targets(k, topics, group, to, file, seek)) {
        return false;
    }
    seek_resolve(&k->admin, topics, seek);
    for (size_t i = 0; i < seek->n; i++) {
        const struct seek_item *item = &seek->items[i];
        if (item->to.kind == SEEK_SHIFT && item->now < 0) {
            kafka_usage_error(k,
                              "Cannot shift offset for partition %s-%d since there is no current "
                              "committed offset",
                              item->topic->name, item->partition);
            return false;
        }
        if (item->then < 0) {
            kafka_failed(k, "%s-%d has no leader: nothing was changed", item->topic->name,
                         item->partition);
            return false;
        }
        if (item->to.kind == SEEK_TIME && item->topic->stats[item->partition].since < 0) {
            buf_printf(&k->shell.out,
                       "\nWarn: Partition %d from topic %s is empty. Falling back to "
                       "latest known offset.\n",
                       item->partition, item->topic->name);
        }
    }
    return !kafka_has(k, "execute") || seek->n == 0 || seek_commit(&k->admin, group, seek);
}

void consumer_groups_reset(struct kafka *k)
{
    struct topics topics;
    struct groups groups;
    struct seek_target to = { .n = 0 };
    struct text file = TEXT_NULL;
    bool from_file;
    if (!kafka_excludes(k, "dry-run", "execute") || !reset_read_target(k, &to, &from_file)) {
        return;
    }
    if (!kafka_has(k, "dry-run") && !kafka_has(k, "execute")) {
        kafka_error_line(
            k, "WARN: No action will be performed as the --execute option is missing. Add "
               "--dry-run to say that this is meant.");
    }
    if (from_file) {
        struct buf content = { 0 };
        int error = file_load(kafka_value(k, "from-file"), RESET_FILE_MAX, &content);
        if (error != 0) {
            kafka_failed(k, "%s: %s", kafka_value(k, "from-file"), strerror(-error));
        } else {
            encoding_to_utf8(&content);
            file = arena_text(&k->shell.line, text_part((char *)content.data, content.len));
            file.data = file.data != NULL ? file.data : "";
        }
        buf_release(&content);
        if (error != 0) {
            return;
        }
    } else if (!kafka_has(k, "all-topics") && !kafka_has(k, "topic")) {
        kafka_usage_error(k, "One of the reset scopes should be defined: --all-topics, --topic.");
        return;
    }
    if (!consumer_groups_read(k, &topics, &groups)) {
        return;
    }
    struct seek *seeks = admin_items(&k->admin, groups.n, seek);
    for (size_t i = 0; i < groups.n; i++) {
        if (!reset_group(k, &topics, &groups.items[i], to, file, &seeks[i])) {
            return;
        }
    }
    (kafka_has(k, "export") ? reset_export : reset_put_table)(k, &groups, seeks);
}

/* ---- delete-offsets ---------------------------------------------------------------------------*/

static int16_t reset_delete_error(const struct offset_delete_response *response,
                                  const struct seek_item *item)
{
    for (int32_t t = 0; t < response->n_topics; t++) {
        const struct offset_delete_response_topic *topic = &response->topics[t];
        for (int32_t p = 0; p < topic->n_partitions; p++) {
            if (text_is(topic->name, item->topic->name) &&
                topic->partitions[p].partition_index == item->partition) {
                return topic->partitions[p].error;
            }
        }
    }
    return response->error;
}

void consumer_groups_delete_offsets(struct kafka *k)
{
    const struct seek_target nowhere = { .kind = SEEK_STAY };
    struct topics topics;
    struct groups groups;
    struct seek seek;
    struct buf output = { 0 };
    int16_t first = KAFKA_NONE;
    int width = 15;
    const char *topic;
    if (!consumer_groups_read(k, &topics, &groups)) {
        return;
    }
    const struct group *group = groups.items;
    seek_init(&k->admin, &seek, &topics);
    for (size_t at = 0; (topic = kafka_next(k, "topic", &at)) != NULL;) {
        width = (int)max_i64(width, (int64_t)strlen(topic));
        if (topics_find(&topics, text_of(topic)) == NULL && strchr(topic, ':') == NULL) {
            buf_printf(&output, "\n%-*s %-10s Error: %.*s", width, topic, "-",
                       TEXT_ARG(kafka_exception(k, KAFKA_UNKNOWN_TOPIC_OR_PARTITION, TEXT_NULL)));
        } else if (!reset_add_topic(k, &topics, group, topic, nowhere, &seek)) {
            buf_release(&output);
            return;
        }
    }
    const struct offset_delete_response *response = seek_delete_offsets(&k->admin, group, &seek);
    for (size_t i = 0; response != NULL && i < seek.n; i++) {
        int16_t error = reset_delete_error(response, &seek.items[i]);
        first = first == KAFKA_NONE ? error : first;
        buf_printf(&output, "\n%-*s %-10d ", width, seek.items[i].topic->name,
                   seek.items[i].partition);
        if (error == KAFKA_NONE) {
            buf_printf(&output, "Successful     ");
        } else {
            buf_printf(&output, "Error: %.*s", TEXT_ARG(kafka_exception(k, error, TEXT_NULL)));
        }
    }
    if (response != NULL && response->error != KAFKA_NONE) {
        consumer_groups_put_error(k, "%s", kafka_sentence(response->error));
    } else if (response != NULL && first != KAFKA_NONE) {
        consumer_groups_put_error(
            k, "Encountered some partition-level error, see the follow-up details.");
    } else if (response != NULL) {
        buf_printf(&k->shell.out, "Request succeeded for deleting offsets from group %.*s.\n",
                   TEXT_ARG(group->id));
    }
    if (response != NULL) {
        buf_printf(&k->shell.out, "\n%-*s PARTITION  STATUS         %.*s\n", width, "TOPIC",
                   (int)output.len, (char *)output.data);
    }
    buf_release(&output);
}
