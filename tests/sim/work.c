/* What one more record costs a store that has seen many others.
 *
 *     work [--number N]
 *
 * For each kind of past, a store on a simulated drive gets N of it: producers, aborted
 * transactions, or keys of a compacted log. Then single records follow, each after more than a
 * second, so that a checkpoint comes between them. What is written for a record has a limit, and so
 * has the memory that one turn of the loop asks for: a turn that goes through all of the past, and
 * copies it, shows there. Exit code 1: one is beyond its limit. */
#include <chronik/storage/log.h>
#include <chronik/wire/records.h>

#include <stdio.h>
#include <stdlib.h>

#include "world/fiber.h"
#include "world/network.h"

#include "storage/internal.h"

enum {
    RECORDS = 200,           /* that are measured */
    ROW = 100,               /* batches of one append while the past is made */
    WRITTEN_MAX = 30000,     /* bytes for a record, on average */
    TURN_MAX = 1536 * 1024,  /* bytes that a turn asks for: a piece of the tail is a MiB */
    KEYS_BYTES = 256 * 1024, /* so that a table of keys is no such turn */
};

enum past { PRODUCERS, ABORTED, KEYS, PASTS };
static const char *const PAST_NAMES[] = { "producers", "aborted transactions", "keys" };

static struct {
    struct network network; /* nobody else is there */
    struct machine machine;
    enum past past;
    uint64_t number, made;
    struct store *store;
    struct log *log;
    bool room, turned;
} work;

static const struct uuid TOPIC = { { 1 } };

static const struct log_config CONFIG = {
    .segment_bytes = 4 << 20,
    .segment_ms = INT64_MAX,
    .segment_index_bytes = 10 << 20,
    .index_interval_bytes = 4096,
    .retention_ms = -1,
    .retention_bytes = -1,
    .min_cleanable_ratio = 0.5,
    .delete_retention_ms = 86400000,
    .max_compaction_lag_ms = INT64_MAX,
};

/* ---- the past ---------------------------------------------------------------------------------*/

static void put_batch(struct batch_builder *b, struct buf *rows, int64_t producer, uint64_t key,
                      uint16_t attributes)
{
    static const uint8_t ABORT[4] = { 0 }, COORDINATOR[6] = { 0 };
    bool marks = (attributes & BATCH_CONTROL) != 0;
    uint8_t name[8];
    store_be64(name, key);
    batch_builder_reset(b);
    b->attributes = (int16_t)attributes;
    b->producer_id = producer;
    b->producer_epoch = producer >= 0 ? 0 : -1;
    b->base_sequence = producer >= 0 && !marks ? 0 : -1;
    batch_builder_add(b, loop_wall_ms(work.machine.loop),
                      marks ? bytes_of(ABORT, sizeof ABORT) : bytes_of(name, sizeof name),
                      marks ? bytes_of(COORDINATOR, sizeof COORDINATOR)
                            : bytes_of(name, sizeof name),
                      bytes_of(NULL, 0), 0);
    struct bytes batch = batch_builder_finish(b);
    buf_put(rows, batch.data, batch.len);
}

/* `n` more of it, if there is room. */
static bool add_past(uint64_t n)
{
    struct buf rows = { 0 };
    struct batch_builder b;
    batch_builder_init(&b);
    for (uint64_t i = work.made; i < work.made + n; i++) {
        switch (work.past) {
        case PRODUCERS:
            put_batch(&b, &rows, (int64_t)i, i, 0);
            break;
        case ABORTED:
            put_batch(&b, &rows, (int64_t)i % 100, i, BATCH_TRANSACTIONAL);
            put_batch(&b, &rows, (int64_t)i % 100, i, BATCH_TRANSACTIONAL | BATCH_CONTROL);
            break;
        default:
            put_batch(&b, &rows, -1, i, 0);
            break;
        }
    }
    struct log_append append = {
        .batches = buf_bytes(&rows), .leader_epoch = 1, .mode = APPEND_ASSIGN, .log_append_ms = -1
    };
    int error = log_append(work.log, &append);
    batch_builder_release(&b);
    buf_release(&rows);
    work.made += error == 0 ? n : 0;
    return error == 0;
}

/* ---- the store --------------------------------------------------------------------------------*/

static void opened(void *arg, int error, const char *message)
{
    struct log_config config = CONFIG;
    (void)arg;
    if (error != 0) {
        world_fail("%s", message);
        return;
    }
    config.compact = work.past == KEYS;
    work.log = store_create(work.store, &TOPIC, text_of("t"), 0, &config);
}

static void failed(void *arg, int error, const char *message)
{
    (void)arg;
    (void)error;
    world_fail("%s", message);
}

static void has_room(void *arg)
{
    (void)arg;
}

static void work_turned(struct machine *machine)
{
    (void)machine;
    work.turned = true;
}

static const struct store_events EVENTS = { .opened = opened, .failed = failed, .room = has_room };

static void begin(struct world *w, enum past past, uint64_t number)
{
    static const struct store_config CONFIGURED = { .tail_bytes = MIB(64),
                                                    .journal_chunk_bytes = MIB(1), /* one is made */
                                                    .reserve_bytes = UINT64_MAX };
    struct loop *loop;
    world_open(w, 1);
    memset(&work, 0, sizeof work);
    work.past = past;
    work.number = number;
    network_open(&work.network, 1);
    machine_init(&work.machine, "store", GIB(4));
    work.machine.turned = work_turned;
    struct machine *was = machine_enter(&work.machine);
    check(loop_new(LOOP_AUTO, &loop) == 0);
    work.store = store_open(loop, "/data", &CONFIGURED, &EVENTS, NULL);
    loop_run(loop);
    machine_leave(was);
}

static void end(struct world *w)
{
    machine_release(&work.machine);
    network_close(&work.network);
    world_close(w);
    fiber_forget_stacks();
    memory_drop(NULL);
}

/* Lets the time pass. Returns what the greatest turn has asked for, bytes. */
static uint64_t pass(uint64_t ns)
{
    uint64_t until_ns = world->now_ns + ns, most = 0;
    for (uint64_t before = memory_asked(); world_step(until_ns); before = memory_asked()) {
        most = work.turned ? max_u64(most, memory_asked() - before) : most;
        work.turned = false;
    }
    world_run(until_ns);
    return most;
}

/* ---- the measure ------------------------------------------------------------------------------*/

static void commit(void)
{
    log_set_high_watermark(work.log, log_durable_end(work.log));
}

static void clean(void)
{
    const struct store_cleaning limits = {
        .keys_bytes = KEYS_BYTES, .keys_load = 0.9, .buffer_bytes = 524288, .bytes_per_s = 1e15
    };
    store_clean(work.store, &limits);
}

static void in_process(void (*call)(void))
{
    struct machine *was = machine_enter(&work.machine);
    call();
    machine_leave(was);
}

static void add_row(void)
{
    add_past(min_u64(ROW, work.number - work.made));
}

static void add_one(void)
{
    check(add_past(1));
}

static bool measure(struct world *w, enum past past, uint64_t number)
{
    begin(w, past, number);
    while (!w->failed && work.log == NULL) {
        pass(NS_PER_MS);
    }
    while (!w->failed && work.made < number) {
        in_process(add_row);
        pass(NS_PER_MS);
    }
    for (unsigned i = 0; i < 100; i++) {
        in_process(commit);
        in_process(clean);
        pass(NS_PER_S);
    }
    uint64_t before = work.machine.drive.written, most = 0;
    for (unsigned i = 0; i < RECORDS && !w->failed; i++) {
        in_process(add_one);
        in_process(clean);
        most = max_u64(most, pass(1300 * NS_PER_MS));
        in_process(commit);
    }
    uint64_t written = (work.machine.drive.written - before) / RECORDS;
    bool ok = !w->failed && written <= WRITTEN_MAX && most <= TURN_MAX;
    printf("%llu %s: %llu bytes are written for a record (at most %d), a turn asks for %llu (at "
           "most %d)%s%s\n",
           (unsigned long long)number, PAST_NAMES[past], (unsigned long long)written, WRITTEN_MAX,
           (unsigned long long)most, TURN_MAX, ok ? "" : ": FAILED ", w->failed ? w->why : "");
    end(w);
    return ok;
}

int main(int argc, char **argv)
{
    struct world *w = calloc(1, sizeof *w);
    struct memory kept;
    uint64_t number = argc == 3 ? strtoull(argv[2], NULL, 10) : 100000;
    bool ok = true;
    memory_set_aside(&kept);
    for (enum past past = 0; past < PASTS; past++) {
        ok = measure(w, past, number) && ok;
    }
    memory_take_back(&kept);
    free(w);
    return ok ? 0 : 1;
}
