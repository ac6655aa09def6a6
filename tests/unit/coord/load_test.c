/* Coordinators that load at the same time, as after a start or a failover. */
#include "../replica/replica_fixture.h"

#include "coord/shard.h"

enum { SHARDS = 6, BATCHES = 3, RECORDS = 1000, RECORD_BYTES = 100 };

/* What a turn of the loop has applied, of all shards. */
static struct {
    struct loop_task end;
    unsigned n, most;
    unsigned n_records, n_loaded;
} turn;

/* ---- the metadata is that of the fixture ------------------------------------------------------*/

void meta_quorum(struct meta *meta, struct meta_quorum *ret_quorum)
{
    (void)meta;
    *ret_quorum = (struct meta_quorum){ .leader = 1, .n_voters = 1 };
}

void meta_cancel(struct meta *meta, struct meta_request *request)
{
    (void)meta, (void)request;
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
    turn.n_loaded++;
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

/* Others are served between the turns, also while one large batch is applied. */
static void a_turn_applies_no_more_when_many_load(void **state)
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
    run_until(&fx, all_are_loaded);
    assert_int_equal(turn.n_records, SHARDS * BATCHES * RECORDS);
    assert_in_range(turn.most, 1, RECORDS / 2);

    shard_free(shards[0]);
    shards[0] = shard_new(&topic, partition_at(&fx, 1)); /* and goes before it is loaded */
    run_ms(&fx, 0);
    for (unsigned i = 0; i < SHARDS; i++) {
        shard_free(shards[i]);
    }
    coord_stop(&coord);
    replica_fixture_release(&fx);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_turn_applies_no_more_when_many_load),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
