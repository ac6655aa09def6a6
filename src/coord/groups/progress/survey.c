/* Lists the topics of groups, and asks all nodes about the logs of those topics. */
#include "survey.h"

#include <chronik/coord/fetch_runs.h>
#include <chronik/coord/question.h> /* generated from src/coord/schema/question.api */
#include <chronik/meta/features.h>
#include <chronik/meta/mirror.h>
#include <chronik/replica/mirrored.h>
#include <chronik/storage/log_remote.h>

enum { SURVEY_TIMEOUT_MS = 1000, SURVEY_READERS_MAX = FETCH_RUNS };

struct survey_topic {
    struct map_node node;
    struct uuid id;
    struct partition_ends_response_topic logs; /* every array has all partitions */
};

/* A member's partition that has no commit. */
struct survey_reader {
    struct map_node node; /* its hash is the key */
    int64_t since_ms, fetched;
};

struct survey_call {
    struct coord_call call;
    struct group_survey *survey;
};

/* ---- this node's logs -------------------------------------------------------------------------*/

/* Returns -1 if the answer depends on segments that only the bucket has. */
static int64_t survey_expiring_end(const struct partition *p)
{
    const struct log_config *config = &p->topic->config.log;
    const struct log_limits limits = {
        .now_ms = loop_wall_ms(p->replicas->loop),
        .ms =
            config->retention_ms < 0 ? -1 : config->retention_ms / 100 * PROGRESS_EXPIRING_PERCENT,
        .bytes = config->retention_bytes < 0
                     ? -1
                     : config->retention_bytes / 100 * PROGRESS_EXPIRING_PERCENT,
        .from = log_visible_start(p->log),
        .below = INT64_MAX,
    };
    if (!config->delete_old || mirrored_is_read_only(p)) {
        return limits.from;
    }
    int64_t end = log_expired_end(p->log, &limits), local_start = log_local_start(p->log);
    return limits.from < local_start && end <= local_start ? -1 : end;
}

/* Describes the partitions that this node leads. */
static struct partition_ends_response_topic survey_own_logs(const struct coord *coord,
                                                            const struct uuid *topic_id, int32_t n,
                                                            bool only_ends, struct arena *arena)
{
    const struct topic_replicas *topic = replicas_topic_by_id(coord->replicas, topic_id);
    struct partition_ends_response_topic logs = { .n_ends = n };
    int64_t **arrays[] = { &logs.ends, &logs.starts, &logs.records_ends, &logs.expiring_ends,
                           &logs.blocked_at };
    for (size_t i = 0; i < countof(arrays); i++) {
        *arrays[i] = arena_alloc_array(arena, (size_t)n + 1, sizeof(int64_t));
        memset(*arrays[i], -1, (size_t)n * sizeof(int64_t));
    }
    for (int32_t i = 0; topic != NULL && i < n; i++) {
        const struct partition *p = topic_partition(topic, i);
        if (p == NULL || p->role != PARTITION_LEADER) {
            continue;
        }
        logs.ends[i] = p->high_watermark;
        if (!only_ends) {
            logs.n_starts = logs.n_records_ends = logs.n_expiring_ends = logs.n_blocked_at = n;
            logs.starts[i] = log_visible_start(p->log);
            logs.records_ends[i] = min_i64(log_records_end(p->log), p->high_watermark);
            logs.expiring_ends[i] = survey_expiring_end(p);
            uint64_t held_ns = loop_now_ns(coord->loop) - p->unstable_since_ns;
            if (p->unstable_since_ns != 0 && held_ns >= coord->stall_ns / SURVEYS_PER_LIMIT) {
                logs.blocked_at[i] = partition_stable_offset(p);
            }
        }
    }
    loop_spend(coord->loop, 1 + (unsigned)n / 4);
    return logs;
}

/* The caller's metadata may not show yet that a partition has stopped, and takes writes. */
static void survey_cap_mirrored(const struct topic_replicas *topic, int64_t *ends)
{
    for (int32_t i = 0; i < topic->n_partitions; i++) {
        const struct image_partition *state =
            ends[i] >= 0 ? partition_metadata(topic_partition(topic, i)) : NULL;
        if (state == NULL || state->mirror == NULL ||
            !partition_offsets_available(topic_partition(topic, i), false)) {
            ends[i] = -1;
        } else if (mirror_current_end(state->mirror) >= 0) {
            ends[i] = min_i64(ends[i], state->mirror->mirrored_end);
        }
    }
}

static void survey_own_runs(const struct coord *coord, const struct partition_ends_request *in,
                            struct arena *arena, struct partition_ends_response *out)
{
    out->runs = arena_alloc_array(arena, (size_t)in->n_readers + 1, sizeof *out->runs);
    for (int32_t i = 0; i < in->n_readers; i++) {
        const struct fetch_run *run = &coord->fetch_runs[(uint64_t)in->readers[i] % FETCH_RUNS];
        if (run->key == (uint64_t)in->readers[i]) {
            out->runs[out->n_runs++] = (struct partition_ends_response_run){
                .reader = in->readers[i],
                .records = run->connection != 0 ? run->next - run->first : -1,
                .age_ms = (int64_t)((loop_now_ns(coord->loop) - run->began_ns) / NS_PER_MS),
            };
        }
    }
}

void group_survey_answer(struct coord *coord, struct coord_asked *asked)
{
    const struct partition_ends_request *in = asked->question;
    struct partition_ends_response answer = { .n_topics = in->n_topics };
    answer.topics =
        arena_zalloc_array(&asked->arena, (size_t)in->n_topics + 1, sizeof *answer.topics);
    for (int32_t t = 0; t < in->n_topics; t++) {
        const struct topic_replicas *topic = replicas_topic_by_id(coord->replicas, &in->topics[t]);
        int32_t n = topic != NULL ? topic->n_partitions : 0;
        answer.topics[t] = survey_own_logs(coord, &in->topics[t], n, in->mirrored, &asked->arena);
        if (in->mirrored && topic != NULL) {
            survey_cap_mirrored(topic, answer.topics[t].ends);
        }
    }
    if (coord->fetch_runs != NULL) {
        survey_own_runs(coord, in, &asked->arena, &answer);
    }
    coord_answer(asked, &answer);
}

/* ---- what is wanted ---------------------------------------------------------------------------*/

static bool survey_topic_is(const struct map_node *node, const void *id)
{
    return uuid_equal(&container_of(node, struct survey_topic, node)->id, id);
}

static struct survey_topic *survey_topic_of(const struct group_survey *survey,
                                            const struct uuid *id)
{
    uint64_t hash = hash_bytes(0, id->bytes, sizeof id->bytes);
    struct map_node *node = map_find(&survey->topics, hash, survey_topic_is, id);
    return node != NULL ? container_of(node, struct survey_topic, node) : NULL;
}

static void survey_want_topic(struct group_survey *survey, const struct image_topic *topic)
{
    if (topic == NULL || survey_topic_of(survey, &topic->id) != NULL) {
        return;
    }
    struct survey_topic *wanted = arena_zalloc(&survey->arena, sizeof *wanted);
    wanted->id = topic->id;
    wanted->logs =
        survey_own_logs(survey->coord, &topic->id, topic->n_partitions, false, &survey->arena);
    map_insert(&survey->topics, &wanted->node,
               hash_bytes(0, wanted->id.bytes, sizeof wanted->id.bytes));
}

static bool survey_reader_is(const struct map_node *node, const void *key)
{
    return node->hash == *(const uint64_t *)key;
}

static struct survey_reader *survey_reader_of(const struct group_survey *survey, uint64_t key)
{
    struct map_node *node = map_find(&survey->readers, key, survey_reader_is, &key);
    return node != NULL ? container_of(node, struct survey_reader, node) : NULL;
}

static void survey_want_group(struct group_survey *survey, struct group *group)
{
    const struct image *image = meta_image(survey->coord->meta);
    survey->n_offsets += group->n_offsets;
    survey->n_listed += 1 + group->n_offsets + assigned_each(group, tracks_note_uncommitted);
    map_each (node, &group->topics) {
        struct text name = container_of(node, struct offset_topic, node)->name;
        survey_want_topic(survey, image_topic(image, name));
    }
    map_each (node, &group->tracks) {
        const struct track *track = container_of(node, struct track, node);
        survey_want_topic(survey, image_topic_by_id(image, &track->topic_id));
        if (track->reader != 0 && survey->readers.n < SURVEY_READERS_MAX &&
            survey_reader_of(survey, track->reader) == NULL) {
            struct survey_reader *reader = arena_zalloc(&survey->arena, sizeof *reader);
            map_insert(&survey->readers, &reader->node, track->reader);
        }
    }
    loop_spend(survey->coord->loop, 1 + group->topics.n + group->tracks.n);
}

/* The rest of a shard that was loaded anew meanwhile is left out. */
bool group_survey_scan(struct group_survey *survey,
                       void (*visit)(struct group_survey *survey, struct group *group))
{
    const struct coord *coord = survey->coord;
    enum kafka_error error;
    if (survey->scope == SURVEY_NAMED && coord->meta != NULL && survey->place < survey->n_names) {
        struct text id = survey->names[survey->place++];
        const struct groups *groups = coord_state(coord, COORD_GROUPS, id, &error);
        struct group *group = groups != NULL ? groups_find(groups, id) : NULL;
        if (group != NULL) {
            visit(survey, group);
        }
        return true;
    }
    for (; survey->scope != SURVEY_NAMED && coord->meta != NULL &&
           survey->shard < coord->topics[COORD_GROUPS].n_shards;
         survey->shard++, survey->place = 0) {
        const struct groups *groups = coord_state_at(coord, COORD_GROUPS, survey->shard, &error);
        if (groups == NULL || (survey->place > 0 && groups->seed != survey->seed)) {
            continue;
        }
        survey->seed = groups->seed;
        struct map_node *first = map_scan(&groups->map, &survey->place);
        for (struct map_node *node = first; node != NULL; node = node->chain) {
            struct group *group = container_of(node, struct group, node);
            if (survey->scope == SURVEY_ALL || group->tracks.n > 0 ||
                group->kind->n_members(group) > 0 ||
                survey_is_recent(survey, group->committed_ms)) {
                visit(survey, group);
            }
        }
        if (first != NULL) {
            return true;
        }
    }
    survey->shard = 0;
    survey->place = 0;
    return false;
}

/* ---- the other nodes --------------------------------------------------------------------------*/

static void survey_take_runs(struct group_survey *survey, const struct partition_ends_response *out)
{
    for (int32_t i = 0; i < out->n_runs; i++) {
        struct survey_reader *reader = survey_reader_of(survey, (uint64_t)out->runs[i].reader);
        int64_t since_ms = loop_wall_ms(survey->coord->loop) - out->runs[i].age_ms;
        if (reader != NULL && since_ms > reader->since_ms) {
            reader->since_ms = since_ms;
            reader->fetched = out->runs[i].records;
        }
    }
}

/* Older releases tell only some of the arrays. */
static void survey_answered(struct coord_call *call, const void *answer)
{
    struct group_survey *survey = container_of(call, struct survey_call, call)->survey;
    const struct partition_ends_response *out = answer;
    int32_t t = 0;
    map_each (node, &survey->topics) {
        struct partition_ends_response_topic *logs =
            &container_of(node, struct survey_topic, node)->logs;
        for (int32_t i = 0; out != NULL && t < out->n_topics && i < logs->n_ends; i++) {
            const struct partition_ends_response_topic *told = &out->topics[t];
            if (i < told->n_ends && told->ends[i] > logs->ends[i]) {
                logs->ends[i] = told->ends[i];
                logs->starts[i] = i < told->n_starts ? told->starts[i] : 0;
                logs->records_ends[i] =
                    i < told->n_records_ends ? told->records_ends[i] : told->ends[i];
                logs->expiring_ends[i] = i < told->n_expiring_ends ? told->expiring_ends[i] : -1;
                logs->blocked_at[i] = i < told->n_blocked_at ? told->blocked_at[i] : -1;
            }
        }
        t++;
    }
    if (out != NULL) {
        survey_take_runs(survey, out);
    }
    if (--survey->n_open == 0) {
        timer_set_in(&survey->timeout, 0);
    }
}

static void survey_ask_nodes(struct group_survey *survey)
{
    struct coord *coord = survey->coord;
    const struct image *image = meta_image(coord->meta);
    size_t n = image_broker_count(image);
    struct partition_ends_request request = partition_ends_request_default;
    struct partition_ends_response own = { 0 };
    survey->has_markers =
        image_topic(image, text_of(internal_topics[INTERNAL_TRANSACTIONS].name)) != NULL;
    request.topics = arena_alloc_array(&survey->arena, survey->topics.n, sizeof *request.topics);
    map_each (node, &survey->topics) {
        request.topics[request.n_topics++] = container_of(node, struct survey_topic, node)->id;
    }
    request.readers = arena_alloc_array(&survey->arena, survey->readers.n + 1, sizeof(int64_t));
    map_each (node, &survey->readers) {
        request.readers[request.n_readers++] = (int64_t)node->hash;
    }
    survey_own_runs(coord, &request, &survey->arena, &own);
    survey_take_runs(survey, &own);
    survey->calls = arena_zalloc_array(&survey->arena, n + 1, sizeof *survey->calls);
    for (size_t i = 0; i < n && image_level(image) >= LEVEL_OF_TRANSACTIONS; i++) {
        const struct image_broker *b = image_broker_at(image, i);
        struct survey_call *call = &survey->calls[survey->n_calls];
        if (b->fenced || b->id == coord->replicas->node_id) {
            continue;
        }
        call->survey = survey;
        call->call.done = survey_answered;
        survey->n_calls++;
        survey->n_open++;
        coord_call(&coord->calls, &call->call, b->id, &coord_partition_ends, &request);
    }
}

static void survey_list_topics(struct loop_task *task)
{
    struct group_survey *survey = container_of(task, struct group_survey, list);
    while (group_survey_scan(survey, survey_want_group)) {
        if (!loop_spend(survey->coord->loop, 1)) {
            loop_defer(survey->coord->loop, LOOP_NEXT, task);
            return;
        }
    }
    if (survey->coord->meta != NULL && survey->topics.n > 0) {
        survey_ask_nodes(survey);
    }
    timer_set_in(&survey->timeout, survey->n_open > 0 ? SURVEY_TIMEOUT_MS * NS_PER_MS : 0);
}

/* All nodes have responded, or the timeout has passed. */
static void survey_end(struct timer *timer)
{
    struct group_survey *survey = container_of(timer, struct group_survey, timeout);
    struct coord *coord = survey->coord;
    survey->now_ms = (int64_t)(loop_now_ns(coord->loop) / NS_PER_MS);
    for (unsigned i = 0; i < survey->n_calls; i++) {
        coord_call_cancel(&survey->calls[i].call);
    }
    if (coord->meta != NULL && survey->scope == SURVEY_ALL) {
        map_each (node, &survey->topics) {
            const struct survey_topic *topic = container_of(node, struct survey_topic, node);
            lag_times_note(&coord->lag_times, &topic->id, topic->logs.records_ends,
                           topic->logs.n_ends, survey->now_ms);
        }
        lag_times_end_round(&coord->lag_times);
    }
    survey->ready(survey);
}

/* ---- results ----------------------------------------------------------------------------------*/

int64_t survey_get_log(const struct group_survey *survey, const struct image_topic *topic,
                       int32_t partition, struct progress_facts *facts)
{
    const struct survey_topic *known = survey_topic_of(survey, &topic->id);
    if (known == NULL || partition >= known->logs.n_ends) {
        return -1;
    }
    facts->start = known->logs.starts[partition];
    facts->end = known->logs.ends[partition];
    facts->records_end = known->logs.records_ends[partition];
    facts->expiring_end = known->logs.expiring_ends[partition];
    facts->may_have_markers = survey->has_markers;
    facts->may_lead = topic->mirror != NULL && topic->mirror_state != MIRROR_STOPPED;
    return known->logs.blocked_at[partition];
}

int64_t survey_get_fetched(const struct group_survey *survey, const struct track *track)
{
    const struct survey_reader *reader = survey_reader_of(survey, track->reader);
    /* Both times are rounded to milliseconds. */
    return reader != NULL && reader->since_ms + 1 >= track->assigned_ms ? reader->fetched : 0;
}

void group_survey_start(struct group_survey *survey)
{
    struct loop *loop = survey->coord->loop;
    survey->limit_ms = (int64_t)(survey->coord->stall_ns / NS_PER_MS);
    survey->began_ms = loop_wall_ms(loop);
    map_init(&survey->topics);
    map_init(&survey->readers);
    timer_init(&survey->timeout, loop, survey_end);
    loop_task_init(&survey->list, survey_list_topics);
    loop_defer(loop, LOOP_NEXT, &survey->list);
}

void group_survey_release(struct group_survey *survey)
{
    timer_cancel(&survey->timeout);
    loop_task_cancel(&survey->list);
    for (unsigned i = 0; i < survey->n_calls; i++) {
        coord_call_cancel(&survey->calls[i].call);
    }
    map_release(&survey->topics);
    map_release(&survey->readers);
    arena_release(&survey->arena);
    free(survey->positions);
}
