/* A life: birth, chaos, healing, judgement. */
#include "life.h"

#include "faults/nemesis.h"
#include "mirror/pair.h"

#include <chronik/meta/features.h>
#include <stdio.h>

/* ---- birth ------------------------------------------------------------------------------------*/

static char *peers_of(const struct life_plan *plan, char cluster)
{
    struct buf text = { 0 };
    for (unsigned i = 0; i < plan->n_voters; i++) {
        buf_printf(&text, "%s%u@%c%u:%d", i == 0 ? "" : ",", i + 1, cluster, i + 1, NODE_PEER_PORT);
    }
    buf_put_u8(&text, 0);
    return (char *)text.data;
}

/* For one that joins: any of those that were there before. */
static char *members_of(unsigned n)
{
    struct buf text = { 0 };
    for (unsigned i = 0; i < n; i++) {
        buf_printf(&text, "%sn%u:%d", i == 0 ? "" : ",", i + 1, NODE_PEER_PORT);
    }
    buf_put_u8(&text, 0);
    return (char *)text.data;
}

void life_add_nodes(struct life *life, char cluster)
{
    const struct life_plan *plan = &life->plan;
    char *peers = plan->n_voters > 1 ? peers_of(plan, cluster) : NULL;
    history_init(&life->history);
    life->nodes = mem_zalloc_array(plan->n_nodes, sizeof *life->nodes);
    for (unsigned i = 0; i < plan->n_nodes; i++) {
        bool votes = i < plan->n_voters;
        node_init(&life->nodes[i], cluster, (int32_t)i + 1, votes ? peers : NULL,
                  plan->drive_bytes);
        if (!votes) {
            node_joins(&life->nodes[i], members_of(i));
        }
    }
    life->watch = watch_new(life->nodes, plan->n_nodes, &life->history);
    for (unsigned i = 0; i < plan->n_nodes; i++) {
        life->nodes[i].watch = life->watch;
    }
}

static void be_born(struct life *life)
{
    const struct life_plan *plan = &life->plan;
    network_open(&life->network, 100000);
    life_add_nodes(life, 'n');
    if (plan->rest_ns > 0) {
        watch_retention(life->watch);
    }
    if (plan->lossy) {
        watch_allow_loss(life->watch);
    }
    if (plan->tiering.is_on) {
        uint64_t delay_ns = plan->tiering.delete_delay_ms * NS_PER_MS;
        store_service_open(&plan->tiering.faults, watch_bucket(life->watch, delay_ns), life->watch);
    }
    bool rolls = plan->roll_ms > 0 || plan->tune_ns > 0 || plan->rest_ns > 0;
    watch_compaction(life->watch, plan->n_names > 0, plan->txns.compact,
                     rolls || plan->wrong_clock >= 0);
    bool inherits = plan->inherited.n_new > 0;
    for (unsigned i = 0; i < plan->n_voters && inherits; i++) {
        legacy_put_records(&life->nodes[i].machine.drive, plan->n_topics, plan->n_partitions,
                           &plan->inherited);
    }
    if (plan->legacy && !inherits) {
        legacy_put(&life->nodes[0].machine.drive, plan->n_topics, plan->n_partitions);
    }
    plan_apply(plan, life);
    if (life->scenario != NULL) {
        scenario_apply(life);
    }
    life->clients = client_machine("c1");
    client_init(&life->client, life->clients, plan->n_nodes);
    if (plan->rules_ns > 0) {
        client_init(&life->guest, client_machine("c2"), plan->n_nodes);
        watch_guest(life->watch, life->guest.machine);
    }
    if (plan->has_registry) {
        life->schemas = schemas_new(life);
    }
    for (unsigned i = 0; i < plan->n_nodes; i++) {
        node_start(&life->nodes[i]);
    }
}

/* ---- phases -----------------------------------------------------------------------------------*/

/* A process that has ended, by itself or not, is started again. */
static void start_all(struct life *life)
{
    for (unsigned i = 0; i < life->plan.n_nodes; i++) {
        node_start(&life->nodes[i]);
    }
}

bool run_until(struct life *life, bool (*done)(struct life *life), uint64_t limit_ns,
               const char *what)
{
    uint64_t end_ns = world->now_ns + limit_ns;
    while (!world->failed && !done(life)) {
        if (world->now_ns >= end_ns && nemesis_repair_uncommitted(life)) {
            end_ns = world->now_ns + limit_ns;
        } else if (world->now_ns >= end_ns) {
            world_fail("liveness: %s not within %.1f s", what, (double)limit_ns / 1e9);
            break;
        }
        start_all(life);
        world_run(world->now_ns + 10 * NS_PER_MS);
    }
    return !world->failed;
}

/* With tiny segments a replica has thousands of files to create, and each costs two syncs. */
static uint64_t time_to_copy_files(const struct life *life)
{
    uint64_t n_files = 0, sync_ns = 0;
    for (unsigned i = 0; i < life->plan.n_nodes; i++) {
        const struct drive *drive = &life->nodes[i].machine.drive;
        uint64_t n = 0;
        list_each (inode, &drive->inodes) {
            n++;
        }
        n_files = max_u64(n_files, n);
        sync_ns = max_u64(sync_ns, drive->faults.sync_ns);
    }
    return 2 * n_files * sync_ns;
}

/* The same within the time of liveness, or three times that if the exemption applies. */
static bool run_slowly_until(struct life *life, bool (*done)(struct life *life),
                             enum exemption exemption, bool applies, const char *what)
{
    uint64_t limit_ns = life->plan.liveness_ns + time_to_copy_files(life);
    uint64_t end_ns = world->now_ns + limit_ns;
    bool ok = run_until(life, done, applies ? 3 * limit_ns : limit_ns, what);
    excused(exemption, ok && applies && world->now_ns > end_ns);
    return ok;
}

static bool topics_are_there(struct life *life)
{
    /* A tiered topic needs a bucket that has answered once, and every retry may meet an outage. */
    if (life->plan.tiering.is_on && world->now_ns > life->plan.liveness_ns) {
        store_service_heal();
    }
    for (unsigned i = 0; i < life->plan.n_topics; i++) {
        if (!topic_maker_is_done(life->topics[i])) {
            return false;
        }
    }
    return true;
}

static bool producers_are_done(struct life *life)
{
    bool done = true;
    for (unsigned i = 0; i < life->plan.n_producers; i++) {
        done &= producer_is_done(life->producers[i]);
    }
    for (unsigned i = 0; i < life->plan.n_churn; i++) {
        done &= churn_is_settled(life->churn[i]);
    }
    return done && (life->txns == NULL || txns_are_settled(life->txns));
}

static void explain_churn(const struct life *life)
{
    for (unsigned i = 0; i < life->plan.n_churn; i++) {
        churn_explain(life->churn[i]);
    }
    if (life->txns != NULL) {
        txns_explain(life->txns);
    }
}

/* The reader of a node begins again if a log there was fetched again: it would mix both. */
static bool tables_are_read(struct life *life)
{
    bool done = true;
    for (unsigned i = 0; i < life->plan.n_nodes && life->plan.n_names > 0; i++) {
        if (life->copies[i] != NULL && life->n_cuts[i] != watch_cuts(life->watch, i)) {
            consumer_abandon(life->copies[i]);
            life->copies[i] = NULL;
        }
        if (life->copies[i] == NULL) {
            life->copies[i] = consumer_of_tables(&life->client, &life->history, i);
            life->n_cuts[i] = watch_cuts(life->watch, i);
        }
        done &= consumer_is_done(life->copies[i]);
    }
    return done;
}

static bool all_is_read(struct life *life)
{
    bool done =
        consumer_is_done(life->final) && (life->rules == NULL || consumer_is_done(life->consumer));
    done &= tables_are_read(life);
    for (unsigned i = 0; i < life->plan.n_churn; i++) {
        done &= churn_is_read(life->churn[i]);
    }
    return done && (life->txns == NULL || txns_are_read(life->txns));
}

static bool all_serve(struct life *life)
{
    bool all = true;
    for (unsigned i = 0; i < life->plan.n_nodes; i++) {
        all &= node_serves(&life->nodes[i]);
    }
    return all;
}

static void make_topics(struct life *life)
{
    const struct life_plan *plan = &life->plan;
    for (unsigned i = 0; i < plan->n_topics; i++) {
        char name[16];
        snprintf(name, sizeof name, "t%u", i);
        life->topics[i] = topic_maker_new(&life->client, name, (int32_t)plan->n_partitions,
                                          plan->replication, plan->topic_configs);
        for (unsigned p = 0; p < plan->n_partitions; p++) {
            unsigned key = history_add_key(&life->history, name, (int32_t)p);
            life->history.tombstones_expire = plan->tombstones_expire;
            if (plan->n_names > 0) {
                history_make_table(&life->history, key, plan->n_names);
            }
        }
    }
}

/* The first node's topics were taken over, unless it came so late that their names had been
 * taken. */
static void begin_where_topics_do(struct life *life)
{
    struct history *history = &life->history;
    for (unsigned k = 0; k < history->n_keys; k++) {
        struct uuid id = watch_topic_id(life->watch, history->keys[k].topic);
        struct uuid legacy = legacy_id(k / life->plan.n_partitions);
        if (uuid_equal(&id, &legacy)) {
            history_delete(history, k, LEGACY_START);
            history_deleted(history, k, LEGACY_START);
        }
    }
}

/* Each record that the nodes had from another cluster has to stay. */
static void inherit_records(struct life *life)
{
    enum { EARLIER_PRODUCER = 99 };
    struct history *history = &life->history;
    unsigned n = life->plan.inherited.n_old + life->plan.inherited.n_new;
    history_add_producer(history, EARLIER_PRODUCER, true, false);
    for (unsigned k = 0; k < history->n_keys; k++) {
        struct uuid id = watch_topic_id(life->watch, history->keys[k].topic);
        struct uuid legacy = legacy_id(k / life->plan.n_partitions);
        if (!uuid_equal(&id, &legacy)) {
            world_fail("%s was not taken over", history->keys[k].topic);
        }
        for (unsigned i = 0; i < n; i++) {
            int32_t value = history_send(history, k, EARLIER_PRODUCER);
            history_acknowledge(history, k, value, value);
        }
    }
}

static void begin_to_work(struct life *life)
{
    struct client *guest = life->plan.rules_ns > 0 ? &life->guest : &life->client;
    if (life->seed % 4 == 1) { /* no producer is eager */
        life->client.software = "apache-kafka-java";
    }
    life->client.follows_brokers = guest->follows_brokers = life->seed % 4 == 2;
    for (unsigned i = 0; i < life->plan.n_producers; i++) {
        life->plan.producers[i].eager = life->plan.producers[i].idempotent && life->seed % 4 == 2;
        life->producers[i] = producer_new(i == 0 ? guest : &life->client, &life->history, i,
                                          &life->plan.producers[i]);
    }
    life->consumer = consumer_new(guest, &life->history, READS_ALONG);
    if (life->plan.rules_ns > 0) {
        life->rules = rules_new(&life->client, guest->machine, life->plan.rules_ns);
    }
    for (unsigned i = 0; i < life->plan.n_groups; i++) {
        life->groups[i] =
            subscribers_new(&life->client, &life->history, life->watch, i, &life->plan.groups[i]);
    }
    if (life->plan.move_ns > 0) {
        life->mover = mover_new(&life->client, &life->history,
                                life->plan.grows ? 0 : life->plan.replication, life->plan.move_ns);
    }
    if (life->plan.drain_ns > 0) {
        life->drainer = drainer_new(&life->client,
                                    life->plan.n_churn > 0 ? (unsigned)life->plan.replication : 0,
                                    life->plan.drain_ns);
    }
    if (life->plan.upgrade_ns > 0) {
        life->upgrader =
            upgrader_new(&life->client, life->nodes, life->plan.n_nodes, life->plan.upgrade_ns);
    }
    if (life->plan.delete_ns > 0) {
        life->deleter =
            deleter_new(&life->client, &life->history, life->nodes, life->plan.delete_ns);
    }
    if (life->plan.tiering.change_ns > 0) {
        tiering_operator_start(life);
    }
    if (life->plan.book_ns > 0) {
        life->offset_client = offset_client_new(&life->client, &life->history, life->plan.book_ns);
    }
    if (life->plan.tune_ns > 0) {
        const struct operator_habits habits = { .replicas = life->plan.tunes_replicas,
                                                .unclean = life->plan.lossy,
                                                .pause_ns = life->plan.tune_ns };
        life->operator= operator_new(&life->client, &life->history, &habits);
    }
    for (unsigned i = 0; i < life->plan.n_churn; i++) {
        char name[16];
        snprintf(name, sizeof name, "p%u", i);
        life->churn[i] = churn_new(&life->client, name, &life->plan.churn[i]);
    }
    if (life->plan.txns.n_writers > 0) {
        life->plan.txns.watch = life->watch;
        life->txns = txns_new(&life->client, &life->plan.txns);
    }
}

static void heal(struct life *life)
{
    note("healing");
    life->healed = true;
    nemesis_stop(life);
    network_heal();
    if (life->plan.tiering.is_on) {
        store_service_heal();
    }
    for (unsigned i = 0; i < life->plan.n_nodes; i++) {
        struct node *node = &life->nodes[i];
        node->machine.drive.faults.write_error = node->machine.drive.faults.sync_error = 0;
        node->machine.drive.taken = 0;
        node->machine.drive.capacity = life->plan.drive_bytes;
        node->machine.out_of_files = false;
        node->machine.drive.faults.read_error = node->machine.drive.faults.hang = 0;
        for (unsigned k = 0; k < DRIVE_MOUNTS; k++) {
            node->machine.drive.mounts[k].lost_writes = false;
            node->machine.drive.mounts[k].bytes_max = 0;
        }
        machine_power_on(&node->machine);
        node->unborn = false;
        node_start(node);
    }
    for (unsigned i = 0; i < life->plan.n_producers; i++) {
        producer_finish(life->producers[i]);
    }
    if (life->mover != NULL) {
        mover_stop(life->mover);
    }
    if (life->drainer != NULL) {
        drainer_stop(life->drainer);
    }
    if (life->upgrader != NULL) {
        upgrader_stop(life->upgrader);
    }
    if (life->deleter != NULL) {
        deleter_stop(life->deleter);
    }
    if (life->offset_client != NULL) {
        offset_client_settle(life->offset_client);
    }
    if (life->rules != NULL) {
        rules_settle(life->rules);
    }
    if (life->queue != NULL) {
        queue_settle(life->queue);
    }
    if (life->operator!= NULL) {
        operator_stop(life->operator);
    }
    for (unsigned i = 0; i < life->plan.n_groups; i++) {
        subscribers_settle(life->groups[i]);
    }
    for (unsigned i = 0; i < life->plan.n_churn; i++) {
        churn_settle(life->churn[i]);
    }
    if (life->txns != NULL) {
        txns_settle(life->txns);
    }
}

static bool groups_are_settled(struct life *life)
{
    for (unsigned i = 0; i < life->plan.n_groups; i++) {
        if (!subscribers_are_settled(life->groups[i])) {
            return false;
        }
    }
    return true;
}

static bool books_are_read(struct life *life)
{
    return life->offset_client == NULL || offset_client_is_settled(life->offset_client);
}

static bool queue_has_begun(struct life *life)
{
    return queue_is_ready(life->queue);
}

static bool queue_has_ended(struct life *life)
{
    return queue_is_drained(life->queue);
}

static bool is_whole(struct life *life)
{
    return watch_is_whole(life->watch, false);
}

static bool all_is_compacted(struct life *life)
{
    return all_serve(life) && tables_are_read(life) && watch_is_compacted(life->watch, false);
}

/* Follows the brokers' advice if one batch may have more keys than the cleaner has memory for. */
static void raise_dedupe_buffer(struct life *life)
{
    enum { KEY_BYTES = 27 }; /* an entry at the default load factor */
    if (life->plan.keys_bytes > 0 &&
        excused(EXEMPT_DEDUPE_BUFFER,
                watch_largest_batch(life->watch) > life->plan.keys_bytes / KEY_BYTES)) {
        struct machine *was = machine_enter(life->clients);
        operator_set(&life->client, 0, NULL, "log.cleaner.dedupe.buffer.size", "1048576");
        machine_leave(was);
    }
}

static bool bucket_is_settled(struct life *life)
{
    return all_serve(life) && watch_bucket_is_settled(life->watch, false);
}

/* An object that came late waits for the audit of an idle partition, 720 delays later. */
static bool settle_bucket(struct life *life)
{
    uint64_t audit_ns = 720 * NS_PER_MS * life->plan.tiering.delete_delay_ms;
    if (life->plan.tiering.is_on &&
        !run_until(life, bucket_is_settled, life->plan.liveness_ns + audit_ns, "bucket settled")) {
        watch_bucket_is_settled(life->watch, true);
    }
    return !world->failed;
}

static bool trails_are_complete(struct life *life)
{
    for (const struct node *n = life->nodes; n < life->nodes + life->plan.n_nodes; n++) {
        if (node_serves(n) &&
            !rules_are_audited(life->rules, image_trail(meta_image(n->broker->meta))) &&
            !excused(EXEMPT_TRAIL_FORGOTTEN, life->plan.forget_ns > 0)) {
            return false;
        }
    }
    return true;
}

static void judge(struct life *life)
{
    if (!run_until(life, groups_are_settled, life->plan.liveness_ns, "groups stable")) {
        for (unsigned i = 0; i < life->plan.n_groups; i++) {
            subscribers_explain(life->groups[i]);
        }
        return;
    }
    if (!run_until(life, books_are_read, life->plan.liveness_ns, "committed offsets read")) {
        return;
    }
    /* A throttled replica may have 2 MB to copy at 30 KB/s. */
    if (!run_slowly_until(life, is_whole, EXEMPT_THROTTLED, life->plan.throttle_bytes > 0,
                          "all replicas in sync")) {
        watch_is_whole(life->watch, true);
        return;
    }
    if (life->queue != NULL &&
        !run_until(life, queue_has_ended, 3 * life->plan.liveness_ns, "stuck: queue drained")) {
        queue_explain(life->queue);
        return;
    }
    if (!settle_bucket(life)) {
        return;
    }
    if (life->plan.repairs) {
        nemesis_damage_only_copy(life);
    }
    life->final = consumer_new(&life->client, &life->history, READS_AT_THE_END);
    for (unsigned i = 0; i < life->plan.n_churn; i++) {
        churn_read(life->churn[i]);
    }
    if (life->txns != NULL) {
        txns_read(life->txns);
    }
    if (life->plan.tiering.is_on) { /* an object may hold a single batch, and takes a round trip */
        life->plan.liveness_ns += life->history.n_acknowledged * 5 * NS_PER_MS;
    }
    /* Quotas may slow it down: two readers of 10 MB share 300 KB/s. */
    if (!run_slowly_until(life, all_is_read, EXEMPT_QUOTA, life->plan.tune_ns > 0,
                          "reading everything")) {
        consumer_explain(life->final);
        if (life->rules != NULL) {
            consumer_explain(life->consumer);
        }
        explain_churn(life);
        return;
    }
    if (life->rules != NULL && life->plan.old_level == LEVEL_MAX && /* older levels have no trail */
        !run_until(life, trails_are_complete, life->plan.liveness_ns, "audit trails complete")) {
        return;
    }
    raise_dedupe_buffer(life);
    if (!run_until(life, all_is_compacted, life->plan.liveness_ns, "logs compacted")) {
        watch_is_compacted(life->watch, true);
        return;
    }
    for (unsigned i = 0; i < life->plan.n_nodes && life->plan.n_names > 0; i++) {
        consumer_drop_moved(life->copies[i]);
    }
    history_finish(&life->history);
    watch_finish(life->watch);
    /* Lower levels do not record elections, and a node that rejoins keeps all that it truncates. */
    const struct life_plan *plan = &life->plan;
    bool rejoins = plan->restore_ns + plan->forget_ns + plan->outlive_ns + plan->lapse_ns > 0;
    if (plan->old_level >= LEVEL_OF_RECOVERY && !rejoins && !life->has_own_strays) {
        watch_strays(life->watch);
    }
}

static void live(struct life *life)
{
    const struct life_plan *plan = &life->plan;
    struct machine *was = machine_enter(life->clients);
    make_topics(life);
    machine_leave(was);
    if (!run_until(life, topics_are_there, 60 * NS_PER_S, "topics made")) {
        return;
    }
    if (plan->inherited.n_new > 0) {
        inherit_records(life);
    } else if (plan->legacy) {
        begin_where_topics_do(life);
    }
    if (plan->has_queue) {
        life->queue = queue_new(&life->client, &life->history, life->nodes, plan->replication);
        if (!run_until(life, queue_has_begun, 60 * NS_PER_S, "share group set up")) {
            return;
        }
    }
    if (plan->has_registry && !schemas_start(life)) {
        return;
    }
    if (life->scenario != NULL) {
        life->scenario->run(life);
    }
    begin_to_work(life);
    nemesis_start(life);
    if (plan->outlive_ns > 0) {
        nemesis_lose_voters(life, plan->outlive_ns);
    }
    if (plan->accept_ns > 0) {
        nemesis_lose_only_copy(life, plan->accept_ns);
    }
    world_run(world->now_ns + plan->chaos_ns);
    if (plan->lasting != LASTING_NONE) {
        nemesis_last(life);
    }
    if (world->failed) {
        return;
    }
    heal(life);
    if (!run_until(life, all_serve, plan->liveness_ns, "all nodes serving")) {
        return;
    }
    if (!run_until(life, producers_are_done, plan->liveness_ns, "producers done")) {
        explain_churn(life);
        return;
    }
    if (!plan->has_registry || schemas_finish(life)) {
        judge(life);
    }
}

static void print_trace(const struct life *life, uint64_t n)
{
    uint64_t last = life->world.n_lines, kept = min_u64(TRACE_LINES, last);
    for (uint64_t i = last - min_u64(n, kept); i < last; i++) {
        const struct trace_line *line = &life->world.lines[i % TRACE_LINES];
        fprintf(stderr, "%11.6f %s\n", (double)line->at_ns / 1e9, line->text);
    }
}

static void describe(const struct life_plan *plan)
{
    struct buf text = { 0 };
    plan_describe(plan, &text);
    note("%.*s", (int)text.len, (const char *)text.data);
    buf_release(&text);
}

void life_run(uint64_t seed, const struct life_options *options, struct life_result *ret_result)
{
    struct life *life = mem_zalloc(sizeof *life);
    life->seed = seed;
    life->scenario = options->scenario;
    world_open(&life->world, seed);
    life->world.verbose = options->verbose;
    life->world.detail = options->detail;
    life->world.hashes = options->hashes;
    unsigned features = features_draw(seed);
    check(options->with == NULL || features_parse(options->with, &features));
    bool is_pair = life->scenario == NULL && (features & WITH_MIRROR) != 0;
    if (life->scenario != NULL) {
        scenario_plan(life->scenario, &life->plan);
    } else if (!is_pair) {
        plan_draw(&life->plan, features);
    }
    const struct life_plan *plan = &life->plan;
    if (options->only != NULL && (is_pair || plan_is_of_kind(plan, options->only) == 0)) {
        *ret_result = (struct life_result){ .ok = true, .skipped = true };
        world = NULL;
        memory_drop(NULL);
        return;
    }
    if (is_pair) {
        pair_live(life);
    } else {
        describe(&life->plan);
        be_born(life);
        live(life);
    }
    note("the end: %s", life->world.failed ? "a promise was broken" : "all promises were kept");
    for (unsigned i = 0; i < life->plan.n_nodes && life->world.failed; i++) {
        node_explain(&life->nodes[i]);
    }
    for (unsigned i = 0; i < life->plan.n_nodes; i++) {
        life->n_faults += life->nodes[i].machine.drive.n_faults;
        node_kill(&life->nodes[i]);
    }
    if (life->rival != NULL) {
        node_kill(life->rival);
    }
    if (life->world.failed && options->trace && !options->verbose) {
        print_trace(life, 200);
    }
    *ret_result = (struct life_result){
        .ok = !life->world.failed,
        .hash = life->world.hash,
        .events = life->world.n_events,
        .acknowledged = life->history.n_acknowledged,
        .reads = life->history.n_reads,
        .faults = life->n_faults,
        .overlaps = life->overlaps,
        .virtual_ns = life->world.now_ns,
    };
    memcpy(ret_result->excused, life->world.excused, sizeof ret_result->excused);
    memcpy(ret_result->why, life->world.why, sizeof ret_result->why);
    network = NULL;
    store_service_close();
    world = NULL;
    fiber_forget_stacks();
    memory_drop(NULL);
}
