/* Coordinators: finding them, making their topics, following the replicas.
 *
 * The shards of a topic are made with its replicas on this node and stay until the topic goes; each
 * of them follows its own partition. */
#include "coord/registry/registry.h"
#include "shard.h"
#include "share_state/share_coordinator.h"

#include <chronik/coord/fetch_runs.h>
#include <chronik/coord/group_survey.h>
#include <chronik/coord/registry_client.h>
#include <chronik/coord/share_fetch.h>
#include <chronik/coord/transactions.h>
#include <chronik/meta/features.h>
#include <inttypes.h>

enum { CREATE_TIMEOUT_S = 15 };

/* ---- keys -------------------------------------------------------------------------------------*/

int32_t coord_partition_of(struct text key, int32_t n)
{
    uint32_t hash = 0;
    while (key.len > 0) {
        uint32_t c = (uint32_t)text_take_rune(&key);
        if (c >= 0x10000) {
            hash = 31 * hash + (0xd800 + ((c - 0x10000) >> 10));
            c = 0xdc00 + ((c - 0x10000) & 0x3ff);
        }
        hash = 31 * hash + c;
    }
    int32_t sum = (int32_t)hash;
    return (sum == INT32_MIN ? 0 : abs(sum)) % n;
}

static const struct image_topic *coord_find_topic(const struct coord *coord, enum coord_kind kind)
{
    return coord->meta != NULL ? image_topic(meta_image(coord->meta),
                                             text_of(coord->topics[kind].machine->topic->name))
                               : NULL;
}

int32_t coord_leader_of(const struct coord *coord, enum coord_kind kind, struct text key)
{
    const struct image_topic *topic = coord_find_topic(coord, kind);
    return topic ? topic->partitions[coord_partition_of(key, topic->n_partitions)].leader : -1;
}

bool coord_place_of(const struct coord *coord, enum coord_kind kind, struct text key,
                    struct txn_place *ret_place)
{
    const struct image_topic *topic = coord_find_topic(coord, kind);
    if (topic != NULL) {
        *ret_place =
            (struct txn_place){ .topic = text_of(coord->topics[kind].machine->topic->name),
                                .topic_id = topic->id,
                                .partition = coord_partition_of(key, topic->n_partitions) };
    }
    return topic != NULL;
}

void *coord_state_at(const struct coord *coord, enum coord_kind kind, int32_t partition,
                     enum kafka_error *ret_error)
{
    const struct coord_topic *topic = &coord->topics[kind];
    const struct coord_shard *shard = partition < topic->n_shards ? topic->shards[partition] : NULL;
    *ret_error = shard ? shard_check(shard) : KAFKA_NOT_COORDINATOR;
    return *ret_error == KAFKA_NONE ? shard->machine : NULL;
}

void *coord_state(const struct coord *coord, enum coord_kind kind, struct text key,
                  enum kafka_error *ret_error)
{
    int32_t n = coord->topics[kind].n_shards;
    if (n == 0) {
        *ret_error = KAFKA_NOT_COORDINATOR;
        return NULL;
    }
    return coord_state_at(coord, kind, coord_partition_of(key, n), ret_error);
}

bool coord_is_sure(const struct coord *coord)
{
    return replicas_serve(coord->replicas, SERVES_FINAL_ANSWERS);
}

void *coord_state_if_sure(const struct coord *coord, enum coord_kind kind, struct text key,
                          enum kafka_error *ret_error)
{
    void *state = coord_state(coord, kind, key, ret_error);
    if (state != NULL && !coord_is_sure(coord)) {
        *ret_error = KAFKA_NOT_COORDINATOR;
        return NULL;
    }
    return state;
}

struct coord_shard *coord_shard_of(const struct coord *coord, const struct partition *p)
{
    for (int kind = 0; kind < COORD_KINDS; kind++) {
        const struct coord_topic *topic = &coord->topics[kind];
        if (strcmp(topic->machine->topic->name, p->topic->name) == 0 &&
            p->index < topic->n_shards) {
            return topic->shards[p->index];
        }
    }
    return NULL;
}

/* ---- making a topic ---------------------------------------------------------------------------*/

static void wake_wants(struct coord_topic *topic)
{
    struct list *it;
    while ((it = list_pop_front(&topic->wants)) != NULL) {
        struct coord_want *want = container_of(it, struct coord_want, link);
        want->done(want);
    }
}

static void coord_created(void *arg, enum kafka_error error, const void *response)
{
    struct coord_topic *topic = arg;
    const struct meta_create_topics_response *answer = response;
    topic->creating = NULL;
    struct text why = TEXT_NULL;
    if (error == KAFKA_NONE) {
        error = (enum kafka_error)answer->topics[0].error;
        why = answer->topics[0].message;
    }
    uint32_t left_out;
    if (error != KAFKA_NONE && error != KAFKA_TOPIC_ALREADY_EXISTS &&
        diag_allow(&topic->warn_limit, loop_now_ns(topic->coord->loop), 10 * NS_PER_S, &left_out)) {
        why = why.len > 0 ? why : text_of(kafka_error_text(error));
        diag_warn(topic->coord->diag, DIAG_COORD,
                  "an internal topic cannot be created: %.*s; clients try again topic=%s",
                  TEXT_ARG(why), topic->machine->topic->name);
    }
    wake_wants(topic);
}

/* Replicas are bounded by the nodes of the cluster: those that are registered, and those that it is
 * made of and that have yet to come. */
static struct config_layers layers_of(const struct coord *coord)
{
    struct config_layers layers =
        config_layers_of(meta_image(coord->meta), coord->replicas->node_id, coord->file);
    struct meta_quorum quorum;
    meta_quorum(coord->meta, &quorum);
    layers.n_brokers = (int32_t)max_i64(layers.n_brokers, quorum.n_voters);
    return layers;
}

static const struct coord_machine *machine_named(const struct coord *coord, struct text name)
{
    for (int kind = 0; kind < COORD_KINDS; kind++) {
        if (!coord->topics[kind].is_asleep &&
            text_is(name, coord->topics[kind].machine->topic->name)) {
            return coord->topics[kind].machine;
        }
    }
    return NULL;
}

/* Exempt from retention, in the writer's codec, never led by a replica that may lack
 * something. */
bool coord_creation(const struct coord *coord, struct text name, struct arena *arena,
                    struct meta_create_topics_request_topic *ret_topic)
{
    const struct coord_machine *machine = machine_named(coord, name);
    if (machine == NULL || coord->meta == NULL) {
        return false;
    }
    const struct topic_spec *spec = machine->topic;
    struct config_layers layers = layers_of(coord);
    struct meta_create_topics_request_config configs[7] = {
        { text_of("cleanup.policy"), text_of(spec->is_compacted ? "compact" : "delete") },
        { text_of("compression.type"), text_of("producer") },
        { text_of("segment.bytes"),
          arena_printf(arena, "%" PRId64, config_number(&layers, spec->segment_bytes)) },
        { text_of("unclean.leader.election.enable"), text_of("false") },
    };
    int32_t n = 4;
    if (spec->min_isr != 0) {
        configs[n].name = text_of("min.insync.replicas");
        configs[n++].value = arena_printf(arena, "%" PRId64, config_number(&layers, spec->min_isr));
    }
    if (!spec->is_compacted) {
        configs[n].name = text_of("retention.bytes");
        configs[n++].value = text_of("-1");
        configs[n].name = text_of("retention.ms");
        configs[n++].value = text_of("-1");
    }
    *ret_topic = (struct meta_create_topics_request_topic){
        .name = text_of(spec->name),
        .partitions = spec->partitions != 0 ? (int32_t)config_number(&layers, spec->partitions) : 1,
        .replication = (int16_t)config_number(&layers, spec->replication),
        .internal =
            machine->refusal == NULL || image_level(meta_image(coord->meta)) >= LEVEL_OF_REGISTRY,
        .configs = arena_dup(arena, configs, sizeof configs),
        .n_configs = n,
    };
    return true;
}

static void coord_create(struct coord_topic *topic)
{
    struct coord *coord = topic->coord;
    struct meta_create_topics_request_topic wanted;
    struct arena arena;
    arena_init(&arena, 0);
    check(coord_creation(coord, text_of(topic->machine->topic->name), &arena, &wanted));
    const struct meta_create_topics_request request = { .topics = &wanted, .n_topics = 1 };
    topic->creating = meta_create_topics(coord->meta, &request,
                                         loop_now_ns(coord->loop) + CREATE_TIMEOUT_S * NS_PER_S,
                                         coord_created, topic);
    arena_release(&arena);
}

bool coord_topic_want(struct coord *coord, enum coord_kind kind, struct coord_want *want)
{
    struct coord_topic *topic = &coord->topics[kind];
    coord_wake(coord, kind);
    if (coord->meta == NULL || coord_find_topic(coord, kind) != NULL) {
        return true; /* or never will be */
    }
    list_push_back(&topic->wants, &want->link);
    if (topic->creating == NULL) {
        coord_create(topic);
    }
    return false;
}

/* ---- following the replicas -------------------------------------------------------------------*/

static void coord_follow(struct coord_topic *topic, struct topic_replicas *replicas)
{
    replicas->has_machine = true;
    if (replicas->n_partitions > topic->n_shards) {
        size_t had = (size_t)topic->n_shards, n = (size_t)replicas->n_partitions;
        topic->shards = mem_realloc_array(topic->shards, n, sizeof *topic->shards);
        memset(topic->shards + had, 0, (n - had) * sizeof *topic->shards);
        topic->n_shards = replicas->n_partitions;
    }
    for (int32_t i = 0; i < replicas->n_partitions; i++) {
        struct partition *p = replicas->partitions[i];
        if (p != NULL && topic->shards[i] == NULL) {
            topic->shards[i] = shard_new(topic, p);
        } else if (p != NULL) {
            shard_attach(topic->shards[i], p);
        }
    }
}

static void coord_drop(struct coord_topic *topic)
{
    for (int32_t i = 0; i < topic->n_shards; i++) {
        if (topic->shards[i] != NULL) {
            shard_free(topic->shards[i]);
        }
    }
    free(topic->shards);
    topic->shards = NULL;
    topic->n_shards = 0;
}

static struct coord_topic *topic_named(struct coord *coord, const char *name)
{
    for (int kind = 0; kind < COORD_KINDS; kind++) {
        if (!coord->topics[kind].is_asleep &&
            strcmp(coord->topics[kind].machine->topic->name, name) == 0) {
            return &coord->topics[kind];
        }
    }
    return NULL;
}

void coord_topic_changed(struct coord *coord, const struct image_topic *changed)
{
    struct coord_topic *topic = topic_named(coord, changed->name);
    struct topic_replicas *replicas = topic != NULL && coord->meta != NULL
                                          ? replicas_topic_by_id(coord->replicas, &changed->id)
                                          : NULL;
    if (replicas != NULL) {
        coord_follow(topic, replicas);
    }
    /* Most calls are about leaders and replicas, which machines do not care about. */
    if (coord->meta == NULL ||
        coord->n_partitions == image_partition_count(meta_image(coord->meta))) {
        return;
    }
    coord->n_partitions = image_partition_count(meta_image(coord->meta));
    for (int kind = 0; kind < COORD_KINDS; kind++) {
        for (int32_t i = 0; coord_machines[kind].topics_changed && i < coord->topics[kind].n_shards;
             i++) {
            struct coord_shard *shard = coord->topics[kind].shards[i];
            if (shard != NULL && shard->state == SHARD_ACTIVE) {
                coord_machines[kind].topics_changed(shard->machine);
            }
        }
    }
}

void coord_wake(struct coord *coord, enum coord_kind kind)
{
    if (coord->topics[kind].is_asleep) {
        const struct image_topic *topic = coord_find_topic(coord, kind);
        coord->topics[kind].is_asleep = false;
        if (topic != NULL) {
            coord_topic_changed(coord, topic);
        }
    }
}

void coord_follow_listeners(struct coord *coord)
{
    if (coord->meta != NULL && registry_listening_node(meta_image(coord->meta)) >= 0) {
        coord_wake(coord, COORD_REGISTRY);
    }
}

void coord_topic_deleted(struct coord *coord, const struct image_topic *deleted)
{
    struct coord_topic *topic = topic_named(coord, deleted->name);
    coord->n_partitions = 0;
    if (topic != NULL) {
        coord_drop(topic);
    }
    if (topic != NULL && topic->machine->refusal == NULL) {
        return;
    }
    for (int kind = 0; kind < COORD_KINDS; kind++) {
        for (int32_t i = 0; coord_machines[kind].topic_deleted && i < coord->topics[kind].n_shards;
             i++) {
            struct coord_shard *shard = coord->topics[kind].shards[i];
            if (shard != NULL && shard->state == SHARD_ACTIVE) {
                coord_machines[kind].topic_deleted(shard->machine, deleted);
            }
        }
    }
}

/* ---- life -------------------------------------------------------------------------------------*/

static void coord_dispatch_call(void *arg, struct coord_asked *asked)
{
    coord_route_of(asked->api->key)->answer(arg, asked);
}

void coord_init(struct coord *coord, struct loop *loop, struct diag *diag,
                struct replicas *replicas, const struct image_configs *file, uint64_t memory_bytes)
{
    *coord = (struct coord){ .loop = loop, .diag = diag, .replicas = replicas, .file = file };
    accounts_init(&coord->accounts, memory_bytes);
    lag_times_init(&coord->lag_times);
    producer_ids_init(&coord->producer_ids, loop);
    coord_calls_init(&coord->calls, loop);
    coord->calls.asked = coord_dispatch_call;
    coord->calls.arg = coord;
    share_persister_init(&coord->persister, coord);
    list_init(&coord->pieces);
    list_init(&coord->registry_queries);
    loop_task_init(&coord->load, shards_load);
    for (int kind = 0; kind < COORD_KINDS; kind++) {
        coord->topics[kind].coord = coord;
        coord->topics[kind].machine = &coord_machines[kind];
        coord->topics[kind].is_asleep = coord_machines[kind].starts_asleep;
        list_init(&coord->topics[kind].wants);
    }
}

void coord_start(struct coord *coord, struct meta *meta)
{
    coord->meta = meta;
    coord->calls.node_id = coord->replicas->node_id;
    producer_ids_start(&coord->producer_ids, meta);
    coord->shares = share_manager_new(coord);
    const struct config_layers file = { .file = coord->file };
    coord->stall_ns = ms_to_ns(config_number(&file, SETTING_CHRONIK_GROUP_STALL_MS));
    coord->fetch_runs = mem_zalloc_array(FETCH_RUNS, sizeof *coord->fetch_runs);
    coord->work.monitor = group_monitor_new(coord);
    coord_follow_listeners(coord);
    for (int kind = 0; kind < COORD_KINDS; kind++) {
        const struct image_topic *topic = coord_find_topic(coord, kind);
        if (topic != NULL) {
            coord_topic_changed(coord, topic);
        }
    }
}

void coord_stop(struct coord *coord)
{
    struct meta *meta = coord->meta;
    share_manager_free(coord->shares);
    coord->shares = NULL;
    group_monitor_free(coord->work.monitor);
    coord->work.monitor = NULL;
    free(coord->fetch_runs);
    coord->fetch_runs = NULL;
    coord->meta = NULL;
    for (int kind = 0; kind < COORD_KINDS; kind++) {
        if (coord->topics[kind].creating != NULL) {
            meta_cancel(meta, coord->topics[kind].creating);
            coord->topics[kind].creating = NULL;
        }
        wake_wants(&coord->topics[kind]);
        coord_drop(&coord->topics[kind]);
    }
    loop_task_cancel(&coord->load);
    share_persister_stop(&coord->persister);
    empty_registry_free(coord);
    registry_queries_fail(coord);
    coord_calls_stop(&coord->calls);
    lag_times_release(&coord->lag_times);
}

static double read_shards(const void *arg)
{
    const struct coord_topic *topic = arg;
    unsigned n = 0;
    for (int32_t i = 0; i < topic->n_shards; i++) {
        n += topic->shards[i] != NULL && topic->shards[i]->state == SHARD_ACTIVE;
    }
    return n;
}

static double read_memory(const void *arg)
{
    return (double)((const struct account *)arg)->used;
}

void coord_metrics(struct coord *coord, struct metrics *metrics)
{
    metrics_gauge(metrics, "chronikd_coordinator_members_bytes",
                  "Memory of groups and their members.", "", read_memory,
                  &coord->accounts.of[ACCOUNT_MEMBERS]);
    metrics_collector(metrics, accounts_collect, &coord->accounts);
    share_metrics(coord, metrics);
    registry_state_metrics(coord, metrics);
    for (int kind = 0; kind < COORD_KINDS; kind++) {
        metrics_gauge(metrics, "chronikd_coordinator_partitions",
                      "Partitions of internal topics that this node coordinates.",
                      coord_machines[kind].label, read_shards, &coord->topics[kind]);
    }
    metrics_counter(metrics, "chronikd_coordinator_loads_total",
                    "Coordinators that were loaded from their logs.", "", &coord->loads_total);
    metrics_counter(metrics, "chronikd_coordinator_loaded_records_total",
                    "Records that were read to load coordinators.", "",
                    &coord->loaded_records_total);
    metrics_counter(metrics, "kafka_server_group_coordinator_metrics_offset_commit_count",
                    "Offsets that groups have committed.", "", &coord->work.offset_commits);
    metrics_counter(metrics,
                    "kafka_server_group_coordinator_metrics_group_completed_rebalance_count",
                    "Rebalances that have ended.", "", &coord->work.rebalances);
}
