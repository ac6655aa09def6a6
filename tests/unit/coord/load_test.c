/* Coordinators that load at the same time, as after a start or a failover; one to which clients
 * write; and one whose store has no room. */
#include "../replica/replica_fixture.h"

#include "coord/shard.h"
#include "storage/internal.h"

enum { SHARDS = 6, BATCHES = 12, RECORDS = 1000, RECORD_BYTES = 100 };

/* What a turn of the loop has applied, of all shards. */
static struct {
    struct loop *loop;
    struct loop_task end;
    unsigned n, most;
    unsigned n_records, n_loaded;
    unsigned n_at_first_load; /* of `n_records` */
    struct loop_task next;    /* runs in each turn during the loads */
    unsigned n_turns;
} turn;

/* ---- the metadata is that of the fixture ------------------------------------------------------*/

void meta_quorum(struct meta *meta, struct meta_quorum *ret_quorum)
{
    (void)meta;
    *ret_quorum = (struct meta_quorum){ .leader = 1, .n_voters = 1 };
}

int64_t meta_broker_epoch(const struct meta *meta)
{
    (void)meta;
    return 1;
}

/* ---- a state that counts ----------------------------------------------------------------------*/

static void turn_ended(struct loop_task *task)
{
    (void)task;
    turn.most = turn.n > turn.most ? turn.n : turn.most;
    turn.n = 0;
}

static void turn_began(struct loop_task *task)
{
    turn.n_turns++;
    if (turn.n_loaded < SHARDS) {
        loop_defer(turn.loop, LOOP_NEXT, task);
    }
}

static void *count_new(struct coord_log *log)
{
    return log;
}

static void count_free(void *state)
{
    (void)state;
}

static void count_apply(void *state, const struct coord_record *record)
{
    struct coord_log *log = state;
    (void)record;
    turn.n++;
    turn.n_records++;
    loop_defer(log->loop, LOOP_FLUSH, &turn.end);
}

static void count_loaded(void *state)
{
    (void)state;
    if (turn.n_loaded++ == 0) {
        turn.n_at_first_load = turn.n_records;
    }
}

static const struct topic_spec COUNTED = { .name = "t" };
static const struct coord_machine COUNTS = { .topic = &COUNTED,
                                             .state_new = count_new,
                                             .state_free = count_free,
                                             .apply = count_apply,
                                             .loaded = count_loaded };

static bool all_are_loaded(struct replica_fixture *fx)
{
    (void)fx;
    return turn.n_loaded == SHARDS;
}

/* Others are served between the turns, also while one large batch is applied. Each log takes two
 * reads, which are served from memory. */
static void shards_load_one_after_another_and_a_little_in_each_turn(void **state)
{
    struct replica_fixture fx;
    struct coord coord;
    struct coord_shard *shards[SHARDS];
    (void)state;
    replica_fixture_init(&fx, 1);
    make_topic(&fx, 1, true);
    for (unsigned i = 0; i < BATCHES; i++) {
        put_batch(&fx, 1, RECORDS, RECORD_BYTES);
    }
    run_durable(&fx, 1);
    loop_task_init(&turn.end, turn_ended);
    coord_init(&coord, fx.loop, &fx.diag, &fx.nodes[1].replicas, &fx.file, MIB(1));
    coord.meta = &fx.nodes[1].meta;
    struct coord_topic topic = { .coord = &coord, .machine = &COUNTS };
    for (unsigned i = 0; i < SHARDS; i++) {
        shards[i] = shard_new(&topic, partition_at(&fx, 1));
    }
    turn.loop = fx.loop;
    loop_task_init(&turn.next, turn_began);
    loop_defer(fx.loop, LOOP_NEXT, &turn.next);
    run_until(&fx, all_are_loaded);
    loop_task_cancel(&turn.next);
    assert_int_equal(turn.n_records, SHARDS * BATCHES * RECORDS);
    assert_in_range(turn.most, 1, RECORDS / 2);
    assert_int_equal(turn.n_at_first_load, BATCHES * RECORDS);
    assert_in_range(turn.n_turns, 1, turn.n_records / turn.most + 2 * SHARDS);

    shard_free(shards[0]);
    shards[0] = shard_new(&topic, partition_at(&fx, 1)); /* and goes before it is loaded */
    run_ms(&fx, 0);
    for (unsigned i = 0; i < SHARDS; i++) {
        shard_free(shards[i]);
    }
    coord_stop(&coord);
    replica_fixture_release(&fx);
}

/* ---- a state that clients write to ------------------------------------------------------------*/

/* The offset of each one-letter key, plus one; a key may be written once. */
static int64_t key_ends[UINT8_MAX + 1];

static const char *keys_refusal(const void *state, const struct coord_batch *batch)
{
    (void)state;
    for (size_t i = 0; i < batch->n; i++) {
        if (key_ends[batch->records[i].key.data[0]] != 0) {
            return "the key is taken";
        }
    }
    return NULL;
}

static void keys_apply(void *state, const struct coord_record *record)
{
    (void)state;
    assert_int_equal(key_ends[record->key.data[0]], 0);
    key_ends[record->key.data[0]] = record->offset + 1;
}

static enum kafka_error produce_keys(struct coord *coord, struct partition *p, int32_t sequence,
                                     const char *keys)
{
    struct batch_builder builder;
    struct batch batch;
    struct produce produce = { .batch = &batch };
    batch_builder_init(&builder);
    builder.codec = CODEC_GZIP;
    builder.producer_id = builder.producer_epoch = 1;
    builder.base_sequence = sequence;
    for (const char *key = keys; *key != '\0'; key++) {
        batch_builder_add(&builder, loop_wall_ms(coord->loop), bytes_of(key, 1), bytes_of(NULL, 0),
                          bytes_of(NULL, 0), 0);
    }
    assert_int_equal(batch_parse(batch_builder_finish(&builder), &batch), KAFKA_NONE);
    assert_int_equal(coord_produce(coord, p, &produce, NULL), PRODUCE_DONE);
    batch_builder_release(&builder);
    return produce.error;
}

static bool one_is_loaded(struct replica_fixture *fx)
{
    (void)fx;
    return turn.n_loaded == 1;
}

static void clients_write_through_a_machine_that_accepts_records(void **state)
{
    struct replica_fixture fx;
    struct coord coord;
    struct coord_machine machine = COUNTS;
    struct topic_spec spec = internal_topics[INTERNAL_OFFSETS];
    struct meta_create_topics_request_topic creation;
    struct arena arena = { 0 };
    (void)state;
    replica_fixture_init(&fx, 1);
    make_topic(&fx, 1, true);
    struct partition *p = partition_at(&fx, 1);
    spec.name = p->topic->name;
    machine.topic = &spec;
    machine.refusal = keys_refusal;
    machine.apply = keys_apply;
    turn.n_loaded = 0;
    coord_init(&coord, fx.loop, &fx.diag, &fx.nodes[1].replicas, &fx.file, MIB(1));
    coord.meta = &fx.nodes[1].meta;
    coord.topics[COORD_SHARE].machine = &machine;
    assert_true(coord_creation(&coord, text_of(spec.name), &arena, &creation) &&
                !creation.internal);
    coord_topic_changed(&coord, image_topic(meta_image(coord.meta), text_of(spec.name)));
    assert_int_equal(produce_keys(&coord, p, 0, "ab"), KAFKA_NOT_LEADER_OR_FOLLOWER);

    run_until(&fx, one_is_loaded);
    assert_int_equal(produce_keys(&coord, p, 0, "ab"), KAFKA_NONE);
    assert_int_equal(produce_keys(&coord, p, 0, "ab"), KAFKA_NONE); /* a retry */
    assert_int_equal(produce_keys(&coord, p, 2, "ca"), KAFKA_INVALID_RECORD);
    assert_int_not_equal(produce_keys(&coord, p, 9, "c"), KAFKA_NONE); /* after a gap */
    assert_int_equal(produce_keys(&coord, p, 2, "d"), KAFKA_NONE);
    machine.refusal = NULL;
    assert_int_equal(produce_keys(&coord, p, 3, "c"), KAFKA_INVALID_TOPIC_EXCEPTION);
    assert_true(key_ends['a'] == 1 && key_ends['b'] == 2 && key_ends['c'] == 0 &&
                key_ends['d'] == 3);
    assert_int_equal(log_end(p->log), 3);

    /* Records that pass the machine by, as a mirror's do, make it load again. */
    machine.refusal = keys_refusal;
    p->topic->has_machine = false;
    assert_int_equal(produce_keys(&coord, p, 3, "e"), KAFKA_NONE);
    p->topic->has_machine = true;
    assert_int_equal(produce_keys(&coord, p, 4, "e"), KAFKA_NOT_LEADER_OR_FOLLOWER);
    memset(key_ends, 0, sizeof key_ends);
    turn.n_loaded = 0;
    run_until(&fx, one_is_loaded);
    assert_int_equal(produce_keys(&coord, p, 4, "e"), KAFKA_INVALID_RECORD);
    arena_release(&arena);
    coord_stop(&coord);
    replica_fixture_release(&fx);
}

/* ---- a store without room ---------------------------------------------------------------------*/

static void only_a_congested_store_throttles_an_append(void **state)
{
    struct replica_fixture fx;
    struct coord coord;
    struct coord_record record = { .producer_id = -1, .producer_epoch = -1 };
    const struct coord_batch batch = { .records = &record, .n = 1 };
    (void)state;
    replica_fixture_init(&fx, 1);
    make_topic(&fx, 1, true);
    struct log *log = partition_at(&fx, 1)->log;
    coord_init(&coord, fx.loop, &fx.diag, &fx.nodes[1].replicas, &fx.file, MIB(1));
    coord.meta = &fx.nodes[1].meta;
    struct coord_topic topic = { .coord = &coord, .machine = &COUNTS };
    struct coord_shard *shard = shard_new(&topic, partition_at(&fx, 1));
    turn.n_loaded = turn.n_records = 0;
    loop_task_init(&turn.end, turn_ended);
    run_until(&fx, one_is_loaded);

    /* The store neither writes nor measures its disk while the loop does not run. */
    log->store->space.full = true;
    assert_int_equal(coord_try_append(&shard->log, &batch), KAFKA_COORDINATOR_NOT_AVAILABLE);
    log->store->space.full = false;
    static const uint8_t VALUE[100000];
    record.value = bytes_of(VALUE, sizeof VALUE);
    enum kafka_error error;
    while ((error = coord_try_append(&shard->log, &batch)) == KAFKA_NONE) {
        assert_in_range(turn.n_records, 1, 1000);
    }
    assert_int_equal(error, KAFKA_THROTTLING_QUOTA_EXCEEDED);
    assert_int_equal(coord_append(&shard->log, &batch), KAFKA_COORDINATOR_NOT_AVAILABLE);
    assert_int_equal(turn.n_records, log_end(log));

    while (store_writable(log->store) != 0) {
        run_ms(&fx, 1);
    }
    assert_int_equal(coord_append(&shard->log, &batch), KAFKA_NONE);
    run_durable(&fx, 1);
    shard_free(shard);
    coord_stop(&coord);
    replica_fixture_release(&fx);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(shards_load_one_after_another_and_a_little_in_each_turn),
        cmocka_unit_test(clients_write_through_a_machine_that_accepts_records),
        cmocka_unit_test(only_a_congested_store_throttles_an_append),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
