/* A topology is parsed once, and configured again whenever its topics change.
 *
 * What is wrong whatever the topics are (names, limits, loops) is refused by the parser. What
 * depends on them is a status, which members are told until an operator has mended it. */
#include "topology.h"

#include <chronik/meta/image.h>
#include <chronik/meta/topic_kind.h>
#include <chronik/wire/codec.h>
#include <stdarg.h>
#include <stdio.h>

enum {
    SUBTOPOLOGY_ID_MAX = 255, /* bytes */
    TOPIC_CONFIGS_MAX = 100,
    DERIVE_ROUNDS_MAX = 100, /* Kafka Streams numbers subtopologies so that one or two suffice */
    NAMES_SHOWN = 3,
};

/* ---- finding ----------------------------------------------------------------------------------*/

int subtopology_id_compare(struct text a, struct text b)
{
    return a.len != b.len ? (a.len > b.len) - (a.len < b.len) : text_compare(a, b);
}

static int subtopology_by_id(const void *a, const void *b)
{
    const struct subtopology *x = a, *y = b;
    return subtopology_id_compare(x->spec->subtopology_id, y->spec->subtopology_id);
}

static int subtopology_has_id(const void *id, const void *item)
{
    const struct subtopology *subtopology = item;
    return subtopology_id_compare(*(const struct text *)id, subtopology->spec->subtopology_id);
}

int32_t topology_find_subtopology(const struct topology *topology, struct text id)
{
    const struct subtopology *found = bsearch(
        &id, topology->subtopologies, topology->n_subtopologies, sizeof *found, subtopology_has_id);
    return found != NULL ? (int32_t)(found - topology->subtopologies) : -1;
}

/* For anything that begins with a name. */
static int topology_by_name(const void *a, const void *b)
{
    return text_compare(*(const struct text *)a, *(const struct text *)b);
}

struct topology_topic *topology_find_topic(const struct topology *topology, struct text name)
{
    return bsearch(&name, topology->topics, topology->n_topics, sizeof *topology->topics,
                   topology_by_name);
}

/* ---- numbers of partitions --------------------------------------------------------------------*/

static int32_t topology_topic_width(const struct topology_topic *topic)
{
    return topic->n_partitions > 0 ? topic->n_partitions : topic->n_wanted;
}

/* Passes numbers of partitions from sources on to the repartition topics downstream. A subtopology
 * goes by those of its inputs that are known when it is first reached, as with Kafka, which may
 * have created the topics. Returns false if some sink is never reached. */
static bool topology_derive(struct topology *topology)
{
    bool is_done = false, has_progress = true;
    for (size_t i = 0; i < topology->n_topics; i++) {
        struct topology_topic *topic = &topology->topics[i];
        topic->n_wanted = topic->is_repartition ? topic->info->partitions : 0;
    }
    for (int round = 0; !is_done && has_progress && round < DERIVE_ROUNDS_MAX; round++) {
        is_done = true;
        has_progress = false;
        for (size_t i = 0; i < topology->n_subtopologies; i++) {
            const struct subtopology *sub = &topology->subtopologies[i];
            int64_t widest = 0;
            for (int32_t k = 0; k < sub->n_inputs; k++) {
                const struct topology_topic *input = sub->inputs[k];
                widest =
                    max_i64(widest, k < sub->spec->n_source_topics ? max_i64(1, input->n_partitions)
                                                                   : input->n_wanted);
            }
            for (int32_t k = 0; k < sub->spec->n_repartition_sink_topics; k++) {
                if (sub->sinks[k]->n_wanted == 0) {
                    sub->sinks[k]->n_wanted = (int32_t)widest;
                    has_progress |= widest > 0;
                    is_done &= widest > 0;
                }
            }
        }
    }
    return is_done;
}

/* Appends to the detail of the status, as far as there is room. */
__attribute__((format(printf, 2, 3))) static void topology_say(struct topology *topology,
                                                               const char *fmt, ...)
{
    size_t len = strlen(topology->detail);
    va_list args;
    if (len == sizeof topology->detail - 1) {
        return;
    }
    va_start(args, fmt);
    vsnprintf(topology->detail + len, sizeof topology->detail - len, fmt, args);
    va_end(args);
}

static bool topology_source_is_missing(const struct topology_topic *topic)
{
    return topic->is_source && topic->n_partitions == 0;
}

/* Names the topics for which `is_missing` holds. Returns false if there are none. */
static bool topology_say_missing(struct topology *topology, const char *before,
                                 bool (*is_missing)(const struct topology_topic *topic))
{
    size_t n = 0;
    for (size_t i = 0; i < topology->n_topics; i++) {
        if (is_missing(&topology->topics[i]) && n++ < NAMES_SHOWN) {
            topology_say(topology, "%s%.*s", n > 1 ? ", " : before,
                         TEXT_ARG(topology->topics[i].name));
        }
    }
    if (n > NAMES_SHOWN) {
        topology_say(topology, " and %zu additional topics", n - NAMES_SHOWN);
    }
    return n > 0;
}

static struct topology_topic *
copartitioned_topic(const struct subtopology *sub,
                    const struct streams_topology_value_copartition_group *group, int32_t i)
{
    return sub->inputs[i < group->n_source_topics
                           ? group->source_topics[i]
                           : sub->spec->n_source_topics +
                                 group->repartition_source_topics[i - group->n_source_topics]];
}

/* How firmly a topic insists on its number of partitions. */
enum { WIDTH_FLEXIBLE, WIDTH_FIXED, WIDTH_EXTERNAL };

static int topology_topic_rank(const struct topology_topic *topic)
{
    if (!topic->is_repartition) {
        return WIDTH_EXTERNAL;
    }
    return topic->info->partitions != 0 ? WIDTH_FIXED : WIDTH_FLEXIBLE;
}

/* Topics that are joined need the same number of partitions: that of the firmest, or the widest. */
static bool topology_copartition(struct topology *topology, const struct subtopology *sub,
                                 const struct streams_topology_value_copartition_group *group)
{
    int32_t n = group->n_source_topics + group->n_repartition_source_topics, width = 0;
    int rank = WIDTH_FLEXIBLE;
    bool differs = false;
    for (int32_t i = 0; i < n; i++) {
        const struct topology_topic *topic = copartitioned_topic(sub, group, i);
        if (topology_topic_rank(topic) > rank || width == 0) {
            rank = topology_topic_rank(topic);
            width = topology_topic_width(topic);
            differs = false;
        } else if (topology_topic_rank(topic) == rank) {
            differs |= rank != WIDTH_FLEXIBLE && topology_topic_width(topic) != width;
            width = (int32_t)max_i64(width, topology_topic_width(topic));
        }
    }
    const char *before = "Following topics do not have the same number of partitions: [{";
    for (int32_t i = 0; i < n; i++) {
        struct topology_topic *topic = copartitioned_topic(sub, group, i);
        if (differs && topology_topic_rank(topic) == rank) {
            topology_say(topology, "%s%.*s=%d", before, TEXT_ARG(topic->name),
                         topology_topic_width(topic));
            before = ", ";
        } else if (!differs && topology_topic_rank(topic) == WIDTH_FLEXIBLE) {
            topic->n_wanted = width;
        } else if (!differs && topology_topic_width(topic) != width) {
            topology_say(topology,
                         "Number of partitions [%d] of repartition topic [%.*s] doesn't match "
                         "number of partitions [%d] of the source topic.",
                         topology_topic_width(topic), TEXT_ARG(topic->name), width);
            return false;
        }
    }
    if (differs) {
        topology_say(topology, "}]");
    }
    return !differs;
}

static bool topology_count_tasks(struct topology *topology)
{
    int64_t n_read = 0;
    topology->n_tasks = topology->n_stateful_tasks = 0;
    for (size_t i = 0; i < topology->n_subtopologies; i++) {
        struct subtopology *sub = &topology->subtopologies[i];
        sub->n_tasks = 0;
        for (int32_t k = 0; k < sub->n_inputs; k++) {
            sub->n_tasks = (int32_t)max_i64(sub->n_tasks, topology_topic_width(sub->inputs[k]));
            n_read += topology_topic_width(sub->inputs[k]);
        }
        for (int32_t k = 0; k < sub->spec->n_state_changelog_topics; k++) {
            sub->changelogs[k]->n_wanted = sub->n_tasks;
        }
        topology->n_tasks += (size_t)sub->n_tasks;
        topology->n_stateful_tasks +=
            sub->spec->n_state_changelog_topics ? (size_t)sub->n_tasks : 0;
    }
    if (n_read > TOPOLOGY_PARTITIONS_MAX) {
        topology_say(topology, "The topology reads %lld partitions, more than %d: split it up.",
                     (long long)n_read, TOPOLOGY_PARTITIONS_MAX);
    }
    return n_read <= TOPOLOGY_PARTITIONS_MAX;
}

static bool topology_fits(struct topology *topology)
{
    topology_derive(topology);
    for (size_t i = 0; i < topology->n_subtopologies; i++) {
        const struct subtopology *sub = &topology->subtopologies[i];
        for (int32_t k = 0; k < sub->spec->n_copartition_groups; k++) {
            if (!topology_copartition(topology, sub, &sub->spec->copartition_groups[k])) {
                return false;
            }
        }
    }
    if (!topology_count_tasks(topology)) {
        return false;
    }
    for (size_t i = 0; i < topology->n_topics; i++) {
        const struct topology_topic *topic = &topology->topics[i];
        if (topic->info != NULL && topology_topic_width(topic) != topic->n_wanted) {
            topology_say(topology,
                         "Existing topic %.*s has different number of partitions: expected %d, "
                         "found %d",
                         TEXT_ARG(topic->name), topic->n_wanted, topic->n_partitions);
            return false;
        }
    }
    return true;
}

void topology_configure(struct topology *topology)
{
    topology->is_ready = false;
    topology->detail[0] = '\0';
    if (topology_say_missing(topology, "Source topics ", topology_source_is_missing)) {
        topology_say(topology, " are missing.");
        topology->status = STREAMS_MISSING_SOURCE_TOPICS;
    } else if (!topology_fits(topology)) {
        topology->status = STREAMS_INCORRECTLY_PARTITIONED_TOPICS;
    } else if (topology_say_missing(topology,
                                    "Internal topics are missing: ", topology_topic_is_missing)) {
        topology->status = STREAMS_MISSING_INTERNAL_TOPICS;
    } else {
        topology->is_ready = true;
    }
}

/* ---- parsing ----------------------------------------------------------------------------------*/

/* A topic where a subtopology names it. */
struct topic_mention {
    struct topology_topic topic;
    struct topology_topic **place;
};

static size_t subtopology_n_names(const struct streams_topology_value_subtopology *spec)
{
    return (size_t)spec->n_source_topics + (size_t)spec->n_repartition_source_topics +
           (size_t)spec->n_repartition_sink_topics + (size_t)spec->n_state_changelog_topics;
}

static void subtopology_list_topics(struct subtopology *sub, int32_t index, struct arena *arena,
                                    struct topic_mention *to)
{
    const struct streams_topology_value_subtopology *spec = sub->spec;
    size_t n = 0;
    sub->n_inputs = spec->n_source_topics + spec->n_repartition_source_topics;
    sub->inputs = arena_alloc_array(arena, subtopology_n_names(spec), sizeof(void *));
    sub->sinks = sub->inputs + sub->n_inputs;
    sub->changelogs = sub->sinks + spec->n_repartition_sink_topics;
    for (int32_t i = 0; i < spec->n_source_topics; i++) {
        to[n++].topic = (struct topology_topic){ spec->source_topics[i], .is_source = true };
    }
    for (int32_t i = 0; i < spec->n_repartition_source_topics; i++) {
        const struct streams_topology_value_topic_info *info = &spec->repartition_source_topics[i];
        to[n++].topic = (struct topology_topic){ info->name, .info = info, .is_repartition = true };
    }
    for (int32_t i = 0; i < spec->n_repartition_sink_topics; i++) {
        to[n++].topic = (struct topology_topic){ .name = spec->repartition_sink_topics[i] };
    }
    for (int32_t i = 0; i < spec->n_state_changelog_topics; i++) {
        const struct streams_topology_value_topic_info *info = &spec->state_changelog_topics[i];
        to[n++].topic = (struct topology_topic){ info->name, .info = info };
    }
    for (size_t i = 0; i < n; i++) {
        to[i].place = &sub->inputs[i];
        to[i].topic.reader = i < (size_t)sub->n_inputs ? index : -1;
    }
}

static int topic_mention_order(const void *a, const void *b)
{
    const struct topic_mention *x = a, *y = b;
    int order = text_compare(x->topic.name, y->topic.name);
    return order != 0 ? order : x->topic.reader - y->topic.reader;
}

static void topology_list_topics(struct topology *topology, size_t n_names, struct arena *arena)
{
    struct topic_mention *mentions = mem_zalloc_array(n_names, sizeof *mentions);
    for (size_t i = 0, at = 0; i < topology->n_subtopologies; i++) {
        subtopology_list_topics(&topology->subtopologies[i], (int32_t)i, arena, mentions + at);
        at += subtopology_n_names(topology->subtopologies[i].spec);
    }
    qsort(mentions, n_names, sizeof *mentions, topic_mention_order);
    topology->topics = arena_alloc_array(arena, n_names, sizeof *topology->topics);
    for (size_t i = 0; i < n_names; i++) {
        const struct topology_topic *named = &mentions[i].topic;
        if (i == 0 || !text_equal(named->name, mentions[i - 1].topic.name)) {
            topology->topics[topology->n_topics++] = *named;
        }
        struct topology_topic *topic = &topology->topics[topology->n_topics - 1];
        topic->info = topic->info == NULL || named->is_repartition ? named->info : topic->info;
        topic->is_source |= named->is_source;
        topic->is_repartition |= named->is_repartition;
        topic->reader = named->reader;
        *mentions[i].place = topic;
    }
    free(mentions);
}

static bool topology_name_is_invalid(struct text name)
{
    return !topic_name_ok(name);
}

/* The first names for which `is_bad` holds, with commas; null: there are none. */
static struct text topology_bad_names(const struct topology *topology,
                                      bool (*is_bad)(struct text name), struct arena *arena)
{
    struct text names = TEXT_NULL;
    for (size_t i = 0; i < topology->n_topics && names.len < sizeof topology->detail; i++) {
        struct text name = topology->topics[i].name;
        if (is_bad(name)) {
            names = arena_printf(arena, "%.*s%s%.*s", TEXT_ARG(names), names.data ? "," : "",
                                 TEXT_ARG(text_head(name, sizeof topology->detail)));
        }
    }
    return names;
}

static bool copartition_is_valid(const int16_t *places, int32_t n, int32_t n_topics)
{
    bool valid = n <= n_topics;
    for (int32_t i = 0; valid && i < n; i++) {
        valid = places[i] >= 0 && places[i] < n_topics;
    }
    return valid;
}

static struct text subtopology_fault(const struct subtopology *sub, struct arena *arena)
{
    const struct streams_topology_value_subtopology *spec = sub->spec;
    int64_t n_joined = 0;
    if (spec->subtopology_id.len > SUBTOPOLOGY_ID_MAX) {
        return arena_printf(arena, "A subtopology id has more than %d bytes.", SUBTOPOLOGY_ID_MAX);
    }
    for (int32_t i = 0; i < spec->n_state_changelog_topics; i++) {
        const struct streams_topology_value_topic_info *info = &spec->state_changelog_topics[i];
        if (info->partitions != 0) {
            return arena_printf(arena,
                                "Changelog topic %.*s must have an undefined partition count, but "
                                "it is set to %d.",
                                TEXT_ARG(info->name), info->partitions);
        }
    }
    if (sub->n_inputs == 0) {
        return arena_printf(arena, "No source topics found for subtopology %.*s",
                            TEXT_ARG(spec->subtopology_id));
    }
    for (int32_t i = 0; i < spec->n_copartition_groups; i++) {
        const struct streams_topology_value_copartition_group *group = &spec->copartition_groups[i];
        n_joined += max_i64(1, group->n_source_topics + group->n_repartition_source_topics);
        if (n_joined > 4 * (int64_t)sub->n_inputs ||
            !copartition_is_valid(group->source_topics, group->n_source_topics,
                                  spec->n_source_topics) ||
            !copartition_is_valid(group->repartition_source_topics,
                                  group->n_repartition_source_topics,
                                  spec->n_repartition_source_topics)) {
            return arena_printf(
                arena, "The copartition groups of subtopology %.*s do not match its topics.",
                TEXT_ARG(spec->subtopology_id));
        }
    }
    return TEXT_NULL;
}

/* What is wrong with it; null: nothing. */
static struct text topology_fault(struct topology *topology, struct arena *arena)
{
    struct text names = topology_bad_names(topology, topic_name_is_internal, arena);
    if (names.data != NULL) {
        return arena_printf(
            arena, "Use of Kafka internal topics %.*s in a Kafka Streams topology is prohibited.",
            TEXT_ARG(names));
    }
    names = topology_bad_names(topology, topology_name_is_invalid, arena);
    if (names.data != NULL) {
        return arena_printf(arena, "Topic names %.*s are not valid topic names.", TEXT_ARG(names));
    }
    for (size_t i = 0; i < topology->n_subtopologies; i++) {
        const struct subtopology *sub = &topology->subtopologies[i];
        struct text fault = subtopology_fault(sub, arena);
        if (fault.data != NULL) {
            return fault;
        }
        if (i > 0 && subtopology_by_id(sub - 1, sub) == 0) {
            return arena_printf(arena, "Subtopology %.*s is defined twice.",
                                TEXT_ARG(sub->spec->subtopology_id));
        }
    }
    if (!topology_derive(topology)) {
        return text_of("Failed to compute number of partitions for all repartition topics. There "
                       "may be loops in the topology that cannot be resolved.");
    }
    for (size_t i = 0; i < topology->n_topics; i++) {
        const struct topology_topic *topic = &topology->topics[i];
        if (topic->is_repartition && topic->n_wanted == 0) {
            return text_of("Failed to compute number of partitions for all repartition topics, "
                           "because a repartition source topic is never used as a sink topic.");
        }
        if (topic->info != NULL &&
            (topic->info->partitions < 0 || topic->info->n_topic_configs > TOPIC_CONFIGS_MAX)) {
            return arena_printf(
                arena, "Topic %.*s has a negative partition count, or more than %d configs.",
                TEXT_ARG(topic->name), TOPIC_CONFIGS_MAX);
        }
    }
    return topology->epoch < 0 ? text_of("Topology epoch must be non-negative.") : TEXT_NULL;
}

struct topology *topology_parse(struct bytes value, struct arena *arena, struct text *ret_message)
{
    struct streams_topology_value record;
    size_t n_names = 0;
    bool is_read = value.len <= TOPOLOGY_BYTES_MAX && coord_record_kind(value) == 0 &&
                   coord_decode(&coord_streams_topology_value, 0, value, arena, &record);
    for (int32_t i = 0; is_read && i < record.n_subtopologies; i++) {
        n_names += subtopology_n_names(&record.subtopologies[i]);
    }
    if (!is_read || record.n_subtopologies > TOPOLOGY_SUBTOPOLOGIES_MAX ||
        n_names > TOPOLOGY_NAMES_MAX) {
        *ret_message = arena_printf(
            arena,
            "A topology may have %d subtopologies, %d names of topics and %d bytes: split it up.",
            TOPOLOGY_SUBTOPOLOGIES_MAX, TOPOLOGY_NAMES_MAX, TOPOLOGY_BYTES_MAX);
        return NULL;
    }
    struct topology *topology = arena_zalloc(arena, sizeof *topology);
    size_t n = (size_t)record.n_subtopologies;
    topology->value = value;
    topology->epoch = record.epoch;
    topology->n_subtopologies = n;
    topology->subtopologies = arena_zalloc_array(arena, n, sizeof *topology->subtopologies);
    for (size_t i = 0; i < n; i++) {
        topology->subtopologies[i].spec = &record.subtopologies[i];
    }
    qsort(topology->subtopologies, n, sizeof *topology->subtopologies, subtopology_by_id);
    topology_list_topics(topology, n_names, arena);

    struct text fault = topology_fault(topology, arena);
    if (fault.data != NULL) {
        *ret_message = fault;
        return NULL;
    }
    return topology;
}

/* The table of a struct's field. */
static const struct wire_struct *topology_table(const struct wire_struct *in, const char *name)
{
    const struct wire_field *field = in->fields;
    while (strcmp(field->name, name) != 0) {
        field++;
    }
    return field->of;
}

struct bytes topology_encode(const struct streams_group_heartbeat_request_topology *topology,
                             struct arena *arena)
{
    struct chain chain = { 0 };
    wire_encode(topology_table(wire_streams_group_heartbeat.request, "topology"), 0, true, topology,
                &chain);
    size_t len = sizeof(int16_t) + chain.len;
    uint8_t *value = arena_alloc(arena, len);
    store_be16(value, 0); /* its version */
    chain_copy(&chain, value + sizeof(int16_t));
    chain_release(&chain);
    return bytes_of(value, len);
}

bool topology_equal(const struct topology *a, const struct topology *b)
{
    const struct wire_struct *table =
        topology_table(coord_streams_topology_value.request, "subtopologies");
    bool equal = a->epoch == b->epoch && a->n_subtopologies == b->n_subtopologies;
    size_t n = bytes_equal(a->value, b->value) ? 0 : a->n_subtopologies;
    for (size_t i = 0; equal && i < n; i++) {
        equal = wire_equal(table, 0, a->subtopologies[i].spec, b->subtopologies[i].spec);
    }
    return equal;
}

/* ---- tasks in messages ------------------------------------------------------------------------*/

#define IS_TASK_LIST(type)                                                                         \
    _Static_assert(offsetof(struct type, n_partitions) ==                                          \
                           offsetof(struct streams_current_value_task_set, n_partitions) &&        \
                       sizeof(struct type) ==                                                      \
                           offsetof(struct streams_current_value_task_set, assignment_epochs),     \
                   "a prefix of the list in the record of a current assignment")
IS_TASK_LIST(streams_target_value_task_set);
IS_TASK_LIST(streams_group_heartbeat_request_task_set);
IS_TASK_LIST(streams_group_heartbeat_response_task_set);
IS_TASK_LIST(streams_group_describe_response_task_set);

static struct streams_current_value_task_set task_lists_at(const struct task_lists *lists,
                                                           int32_t i)
{
    struct streams_current_value_task_set list = streams_current_value_task_set_default;
    memcpy(&list, (const char *)lists->at + (size_t)i * lists->size, lists->size);
    return list;
}

size_t task_lists_count(const struct task_lists lists[TASK_ROLES])
{
    size_t n = 0;
    for (int role = 0; role < TASK_ROLES; role++) {
        for (int32_t i = 0; i < lists[role].n; i++) {
            n += (size_t)task_lists_at(&lists[role], i).n_partitions;
        }
    }
    return n;
}

struct tasks topology_get_tasks(const struct topology *topology,
                                const struct task_lists lists[TASK_ROLES], int32_t epoch,
                                struct arena *arena)
{
    struct tasks tasks = tasks_alloc(arena, task_lists_count(lists));
    for (int role = 0; role < TASK_ROLES; role++) {
        for (int32_t i = 0; i < lists[role].n; i++) {
            const struct streams_current_value_task_set list = task_lists_at(&lists[role], i);
            int32_t index = topology_find_subtopology(topology, list.subtopology_id);
            bool has_epochs = list.n_assignment_epochs == list.n_partitions;
            for (int32_t k = 0; index >= 0 && k < list.n_partitions; k++) {
                tasks.at[tasks.n++] = (struct task){
                    .subtopology = (uint16_t)index,
                    .role = (uint8_t)role,
                    .partition = list.partitions[k],
                    .epoch = has_epochs ? list.assignment_epochs[k] : epoch,
                };
            }
        }
    }
    tasks_sort(&tasks);
    return tasks;
}

void *topology_list_tasks(const struct topology *topology, const struct tasks *tasks,
                          enum task_role role, size_t size, struct arena *arena, int32_t *ret_n)
{
    size_t n_tasks = 0, n_lists = 0;
    for (size_t i = 0; i < tasks->n; i++) {
        n_tasks += tasks->at[i].role == role;
    }
    char *lists = arena_alloc_array(arena, min_u64(n_tasks, topology->n_subtopologies), size);
    int32_t *partitions = arena_alloc_array(arena, 2 * n_tasks, sizeof *partitions);
    for (size_t i = 0; i < tasks->n;) {
        uint16_t index = tasks->at[i].subtopology;
        struct streams_current_value_task_set list = { .partitions = partitions,
                                                       .assignment_epochs = partitions + n_tasks };
        for (; i < tasks->n && tasks->at[i].subtopology == index; i++) {
            if (tasks->at[i].role == role) {
                list.assignment_epochs[list.n_partitions] = tasks->at[i].epoch;
                list.partitions[list.n_partitions++] = tasks->at[i].partition;
            }
        }
        if (list.n_partitions > 0) {
            list.subtopology_id =
                arena_text(arena, topology->subtopologies[index].spec->subtopology_id);
            list.n_assignment_epochs = role == TASK_ACTIVE ? list.n_partitions : -1;
            memcpy(lists + n_lists++ * size, &list, size);
            partitions += list.n_partitions;
        }
    }
    *ret_n = (int32_t)n_lists;
    return lists;
}
