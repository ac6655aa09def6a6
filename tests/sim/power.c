/* A store by itself on a simulated drive, whose power is cut after every single thing that happens.
 *
 *     power --seed 1 --seeds 20
 *
 * A seed determines some forty steps: appends small and large, alone and in rows, new leader
 * epochs, truncations, new log starts, a full drive, and a clean stop. The first run counts the
 * events; then the same steps are taken again and again, up to the first event, the second, and so
 * on: there the power goes. The next start must find a log without damage that holds all that was
 * known to be durable, and nothing else but what was appended behind that. Every other time the
 * power goes again while that start is at work. A clean stop leaves files as long as what they
 * hold. Every other append goes to a second log, too: so both are written and synced together.
 *
 * With every third seed, the journal erases its chunks within milliseconds, and the records below a
 * new log start are kept. They must be readable from the moment at which that is reported. */
#include <chronik/storage/grace.h>
#include <chronik/storage/log.h>
#include <chronik/wire/batch_compare.h>
#include <chronik/wire/records.h>

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "world/fiber.h"
#include "world/network.h"

#include "storage/internal.h"

enum { STEPS = 40, BATCHES_MAX = 256 };

struct appended {
    int64_t base, last;
    int32_t epoch;
    uint32_t crc;
};

/* A log as it should be: the batches from `start` on, and what must be there of them. */
struct expected {
    int64_t start, end, durable;
    struct appended batches[BATCHES_MAX];
    unsigned n;
};

static struct {
    struct network network; /* nobody else is there */
    struct machine machine;
    struct store_config config;
    struct prng prng; /* of the steps */
    struct store *store;
    struct log *log, *second;
    int64_t second_durable;
    struct timer timer;
    unsigned steps;
    int32_t epoch;
    bool looks; /* the log is only read */
    bool done;
    struct expected now, before; /* `before`: until a cut is durable, what it was without */
    bool cutting;
    uint64_t placed; /* bytes, by a life that came to its end */

    bool undoes;   /* the store erases its journal, and keeps records */
    bool was_full; /* kept records may have given up their space */
    struct appended kept[BATCHES_MAX];
    unsigned n_kept;

    struct log_read read;
    int64_t next;
    unsigned n_read;
    struct appended found[BATCHES_MAX];
} life;

static const struct uuid TOPIC = { { 1 } };

static const struct log_config CONFIG = {
    .segment_bytes = 300000,
    .segment_ms = INT64_MAX,
    .segment_index_bytes = 1000,
    .index_interval_bytes = 500,
    .retention_ms = -1,
    .retention_bytes = -1,
};

static uint64_t draw(uint64_t low, uint64_t high)
{
    return low + prng_below(&life.prng, high - low + 1);
}

/* ---- steps ------------------------------------------------------------------------------------*/

static void step(struct timer *timer);

static void go_on(void)
{
    timer_set_in(&life.timer, draw(0, 1) == 0 ? draw(0, 30000) : draw(1, 2 * NS_PER_MS));
}

static void moved(void *arg)
{
    int64_t durable = min_i64(log_durable_end(life.log), life.now.end);
    (void)arg;
    if (durable > life.now.durable) {
        life.now.durable = durable;
    }
}

static void second_moved(void *arg)
{
    (void)arg;
    life.second_durable = log_durable_end(life.second);
}

static void append(unsigned n_batches, size_t len)
{
    struct buf rows = { 0 };
    struct batch_builder b;
    uint8_t *value = mem_zalloc(len);
    batch_builder_init(&b);
    for (unsigned i = 0; i < n_batches; i++) {
        batch_builder_reset(&b);
        prng_fill(&life.prng, value, min_u64(len, 64));
        for (uint64_t n = draw(1, 4); n > 0; n--) {
            batch_builder_add(&b, 1, bytes_of(NULL, 0), bytes_of(value, len), bytes_of(NULL, 0), 0);
        }
        struct bytes batch = batch_builder_finish(&b);
        buf_put(&rows, batch.data, batch.len);
    }
    struct log_append append = { .batches = buf_bytes(&rows),
                                 .leader_epoch = life.epoch,
                                 .mode = APPEND_ASSIGN,
                                 .log_append_ms = -1 };
    struct bytes rest = buf_bytes(&rows);
    if (life.now.n + n_batches <= BATCHES_MAX && log_append(life.log, &append) == 0) {
        for (int64_t base = append.base_offset, last; rest.len > 0; base = last + 1) {
            struct batch batch;
            check(batch_parse(rest, &batch) == KAFKA_NONE);
            last = base + batch.last_offset_delta;
            life.now.batches[life.now.n++] = (struct appended){ base, last, life.epoch, batch.crc };
            rest = bytes_part(rest, batch.raw.len, rest.len - batch.raw.len);
        }
        life.now.end = log_end(life.log);
    }
    if (draw(0, 1) == 0) {
        log_append(life.second, &append);
    }
    batch_builder_release(&b);
    buf_release(&rows);
    free(value);
}

static void cut_done(void *arg, int error)
{
    (void)arg;
    check(error == 0);
    life.cutting = false;
    go_on();
}

static void truncate(void)
{
    int64_t offset = max_i64(life.now.start, life.now.end - (int64_t)draw(0, 6));
    life.before = life.now;
    life.cutting = true;
    check(log_truncate(life.log, offset, cut_done, NULL) == 0);
    for (; life.now.n > 0 && life.now.batches[life.now.n - 1].last >= offset; life.now.n--) {
        offset = min_i64(offset, life.now.batches[life.now.n - 1].base); /* whole batches go */
    }
    life.now.end = max_i64(offset, life.now.start);
    life.now.durable = min_i64(life.now.durable, life.now.end);
}

static void move_start(int64_t offset)
{
    life.before = life.now;
    life.cutting = true;
    life.now.start = offset;
    life.now.durable = max_i64(life.now.durable, life.now.start);
    check(log_move_start(life.log, life.now.start, cut_done, NULL) == 0);
}

static bool grace_applies(struct grace_policy *policy, const struct log *log,
                          struct stray_terms *terms)
{
    (void)policy;
    (void)log;
    terms->since_ms = 1;
    return true;
}

static int64_t grace_ends_ms(struct grace_policy *policy, const struct stray_dir *dir)
{
    (void)policy;
    (void)dir;
    return 1000000;
}

static bool prefix_kept(struct grace_policy *policy, const struct log *log, int64_t offset,
                        int error)
{
    (void)policy;
    (void)log;
    check(error == 0 || life.was_full);
    for (const struct appended *b = life.now.batches; b < life.now.batches + life.now.n; b++) {
        if (b->last >= life.now.start && b->last < offset) {
            life.kept[life.n_kept++] = *b;
        }
    }
    move_start(offset);
    return true;
}

static struct grace_policy grace = { .applies = grace_applies,
                                     .ends_ms = grace_ends_ms,
                                     .prefix_kept = prefix_kept };

/* The new start is the end of a batch, which a later truncation then leaves alone. */
static void keep_prefix(void)
{
    int64_t to = life.now.n > 0 ? life.now.batches[draw(0, life.now.n - 1)].last + 1 : 0;
    if (to > life.now.start && to <= life.now.durable) {
        log_set_high_watermark(life.log, to);
        if (log_keep_prefix(life.log, 0, to, "trimmed")) {
            return;
        }
        move_start(to);
    } else {
        go_on();
    }
}

static void fill_drive(void)
{
    life.machine.drive.taken = life.machine.drive.capacity;
    life.was_full = true;
}

static void stopped(void *arg, int error)
{
    (void)arg;
    check(error == 0 || error == -ENOSPC); /* the drive was full a moment ago */
    for (uint32_t i = 0; error == 0 && life.log != NULL && i < life.log->n_segments; i++) {
        const struct segment *segment = life.log->segments[i];
        char *path = log_file_path(life.log, LOG_FILE_SEGMENT, segment->base);
        if (file_length(path) != (int64_t)segment->bytes) {
            world_fail("%s has %lld bytes instead of %llu", path, (long long)file_length(path),
                       (unsigned long long)segment->bytes);
        }
        free(path);
    }
    life.placed = life.store->stats.direct_bytes;
    store_free(life.store);
    life.store = NULL;
    life.done = true;
}

static void step(struct timer *timer)
{
    uint64_t dice = draw(0, 99);
    (void)timer;
    life.machine.drive.taken = 0;
    if (life.steps++ >= STEPS) {
        if (draw(0, 9) == 0) {
            fill_drive();
        }
        store_close(life.store, 1, stopped, NULL);
        return;
    }
    if (life.undoes) {
        store_erase_journal(life.store, draw(0, 8) * NS_PER_MS);
    }
    if (life.undoes && dice % 8 == 0) {
        keep_prefix();
        return;
    }
    if (dice < 30) {
        uint64_t bytes = draw(10, 1000);
        append((unsigned)draw(1, 3), bytes);
    } else if (dice < 80) {
        uint64_t bytes = draw(3000, 12000);
        append((unsigned)draw(1, 4), bytes);
    } else if (dice < 85) {
        check(log_begin_epoch(life.log, ++life.epoch) == 0);
    } else if (dice < 90) {
        truncate();
        return;
    } else if (dice < 95) {
        move_start(life.now.start + (int64_t)draw(0, (uint64_t)(life.now.end - life.now.start)));
        return;
    } else if (dice < 97) {
        fill_drive();
    }
    go_on();
}

/* ---- what is found ----------------------------------------------------------------------------*/

/* Is it the beginning of the list, up to the durable end at least? */
static bool matches(const struct expected *e)
{
    unsigned i = 0, k = 0;
    if (log_start_offset(life.log) != e->start || log_end(life.log) < e->durable ||
        log_end(life.log) > e->end) {
        return false;
    }
    while (i < e->n && e->batches[i].last < e->start) {
        i++;
    }
    for (; k < life.n_read; i++, k++) {
        if (i == e->n || e->batches[i].base != life.found[k].base ||
            e->batches[i].crc != life.found[k].crc ||
            e->batches[i].epoch != log_epoch_at(life.log, max_i64(e->batches[i].base, e->start))) {
            return false;
        }
    }
    return i == e->n || e->batches[i].base >= log_end(life.log);
}

static void judge_second(void)
{
    const struct log *second = store_find(life.store, &TOPIC, 1);
    int64_t end = second != NULL ? log_end(second) : 0;
    if (end < life.second_durable) {
        world_fail("the second log ends at %lld, and was durable to %lld", (long long)end,
                   (long long)life.second_durable);
    } else if (second != NULL && log_damage(second) != NULL) {
        world_fail("the second log is damaged: %s", log_damage(second));
    }
}

static void judge_kept(void)
{
    struct stray_list list = { 0 };
    bool is_found[BATCHES_MAX] = { false };
    check(stray_list_scan(life.store, &list) == 0);
    for (const struct stray_dir *dir = list.items; dir < list.items + list.n; dir++) {
        struct stray_read read = { 0 };
        const struct stray_bounds bounds = stray_bounds_of(dir);
        while (stray_read_batches(dir->path, &bounds, &read) == 0 && read.batches.len > 0) {
            struct batch b;
            for (struct bytes rest = buf_bytes(&read.batches); batches_next(&rest, &b);) {
                for (unsigned i = 0; i < life.n_kept; i++) {
                    is_found[i] |= life.kept[i].base == b.base_offset && life.kept[i].crc == b.crc;
                }
            }
            read.position += read.batches.len;
            buf_release(&read.batches);
        }
        buf_release(&read.batches);
    }
    for (unsigned i = 0; i < life.n_kept; i++) {
        if (!is_found[i]) {
            world_fail("the kept batch at %lld is gone", (long long)life.kept[i].base);
        }
    }
    stray_list_release(&list);
}

static void judge(void)
{
    bool as_before = life.cutting && matches(&life.before);
    judge_second();
    if (life.n_kept > 0 && !life.was_full) {
        judge_kept();
    }
    const struct epochs *epochs = &life.log->epochs;
    if (log_damage(life.log) != NULL) {
        world_fail("the log is damaged: %s", log_damage(life.log));
    } else if (epochs->n > 0 && epochs->entries[epochs->n - 1].start_offset > log_end(life.log)) {
        world_fail("an epoch begins behind the end at %lld", (long long)log_end(life.log));
    } else if (!matches(&life.now) && !as_before) {
        world_fail("[%lld, %lld) with %u batches, of [%lld, %lld) durable to %lld",
                   (long long)log_start_offset(life.log), (long long)log_end(life.log), life.n_read,
                   (long long)life.now.start, (long long)life.now.end, (long long)life.now.durable);
    }
    store_close(life.store, 1, stopped, NULL);
}

static void read_on(void);

static void take(void)
{
    struct buf bytes = { 0 };
    chain_copy(&life.read.batches, buf_reserve(&bytes, life.read.batches.len));
    bytes.len = life.read.batches.len;
    struct bytes rest = buf_bytes(&bytes);
    while (rest.len > 0) {
        struct batch b;
        check(batch_parse(rest, &b) == KAFKA_NONE && life.n_read < BATCHES_MAX);
        life.found[life.n_read++] =
            (struct appended){ b.base_offset, batch_last_offset(&b), b.leader_epoch, b.crc };
        rest = bytes_part(rest, b.raw.len, rest.len - b.raw.len);
    }
    life.next = life.read.next;
    chain_release(&life.read.batches);
    buf_release(&bytes);
}

static void read_done(struct log_read *read, int error)
{
    (void)read;
    if (error != 0) {
        world_fail("offset %lld cannot be read: %s", (long long)life.next, strerror(-error));
        life.done = true;
        return;
    }
    take();
    read_on();
}

static void read_on(void)
{
    while (life.next < log_end(life.log)) {
        life.read = (struct log_read){ .offset = life.next,
                                       .below = INT64_MAX,
                                       .max_bytes = 30000,
                                       .at_least_one = true,
                                       .done = read_done };
        int error = log_read(life.log, &life.read);
        if (error == -EINPROGRESS) {
            return;
        }
        if (error != 0) {
            read_done(&life.read, error);
            return;
        }
        take();
    }
    judge();
}

/* ---- a process --------------------------------------------------------------------------------*/

static void opened(void *arg, int error, const char *message)
{
    (void)arg;
    if (error != 0) {
        world_fail("%s", message);
        return;
    }
    life.log = store_find(life.store, &TOPIC, 0);
    if (life.looks && life.log == NULL) {
        if ((life.cutting ? life.before : life.now).durable > 0) {
            world_fail("the log is gone");
        }
        store_close(life.store, 1, stopped, NULL);
    } else if (life.looks) {
        life.n_read = 0;
        life.next = log_start_offset(life.log);
        read_on();
    } else {
        life.log = store_create(life.store, &TOPIC, text_of("t"), 0, &CONFIG);
        log_listen(life.log, moved, NULL);
        life.second = store_create(life.store, &TOPIC, text_of("t"), 1, &CONFIG);
        log_listen(life.second, second_moved, NULL);
        store_set_grace_policy(life.store, life.undoes ? &grace : NULL);
        timer_init(&life.timer, life.machine.loop, step);
        go_on();
    }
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

static const struct store_events EVENTS = { .opened = opened, .failed = failed, .room = has_room };

static void start(bool looks)
{
    struct loop *loop;
    struct machine *was = machine_enter(&life.machine);
    life.looks = looks;
    life.done = false;
    check(loop_new(LOOP_AUTO, &loop) == 0);
    life.store = store_open(loop, "/data", &life.config, &EVENTS, NULL);
    loop_run(loop);
    machine_leave(was);
}

/* ---- lives ------------------------------------------------------------------------------------*/

static void begin(struct world *w, uint64_t seed)
{
    world_open(w, seed);
    memset(&life, 0, sizeof life);
    prng_init(&life.prng, seed);
    life.undoes = seed % 3 == 1;
    network_open(&life.network, 1);
    machine_init(&life.machine, "store", MIB(64));
    life.machine.drive.faults.no_direct = chance(20);
    life.config = (struct store_config){
        .tail_bytes = MIB(2),
        .journal_bytes_max = MIB(1),
        .journal_chunk_bytes = KIB(128),
        .checkpoint_idle_ns = draw(1, 20) * NS_PER_MS,
        .checkpoint_max_ns = draw(1, 20) * NS_PER_MS,
        .write_age_ns = draw(1, 20) * NS_PER_MS,
        .direct_bytes = draw(1, 250),
        .sync_batch_bytes = draw(1, 20000),
        .write_back_bytes = UINT64_C(256) << seed % 8,
        .concurrent_writes = true,
        .journal_depth = 1u << draw(0, 3),
    };
    start(false);
}

static void end(struct world *w)
{
    machine_release(&life.machine);
    network_close(&life.network);
    world_close(w);
    fiber_forget_stacks();
    memory_drop(NULL);
}

/* Lets `n` things happen. Returns how many did before the end. */
static uint64_t run(uint64_t n)
{
    uint64_t i = 0;
    struct heap_node *first;
    for (; i < n && !life.done && !world->failed && (first = heap_min(&world->events)) != NULL;
         i++) {
        world_run(first->key);
    }
    return i;
}

static void lose_power(void)
{
    machine_cut_power(&life.machine);
    machine_power_on(&life.machine);
    life.machine.drive.taken = 0;
}

/* False when something was wrong. */
static bool cut_after(struct world *w, uint64_t seed, uint64_t n)
{
    begin(w, seed);
    run(n);
    lose_power();
    prng_init(&w->prng, seed + n);
    if (chance(50)) {
        start(true);
        run(between(1, 200));
        lose_power();
    }
    start(true);
    run(UINT64_MAX);
    bool ok = !w->failed && life.done;
    if (!ok) {
        printf("seed %llu: power cut after event %llu: %s\n", (unsigned long long)seed,
               (unsigned long long)n, w->failed ? w->why : "nothing happens any more");
    }
    end(w);
    return ok;
}

/* Kills the first start after each of its events. The second start must not rely on anything that
 * the first start has left unsynced, which a power cut after the first durable append shows. */
static bool kill_first_start(struct world *w, uint64_t seed)
{
    enum { TRIES = 8 }; /* chance decides what a power cut keeps */
    bool ok = true, has_opened = false;
    for (uint64_t i = TRIES; ok && !has_opened; i++) {
        begin(w, seed);
        run(i / TRIES);
        has_opened = life.log != NULL;
        if (!has_opened) {
            prng_init(&w->prng, seed + i);
            machine_kill(&life.machine);
            start(false);
            while (life.now.durable == 0 && run(1) > 0) {
            }
            lose_power();
            start(true);
            run(UINT64_MAX);
            ok = !w->failed && life.done;
        }
        if (!ok) {
            printf("seed %llu: kill after event %llu: %s\n", (unsigned long long)seed,
                   (unsigned long long)i / TRIES, w->why);
        }
        end(w);
    }
    return ok;
}

int main(int argc, char **argv)
{
    struct world *w = calloc(1, sizeof *w);
    struct memory kept;
    uint64_t seed = 1, seeds = 10, only = 0, cuts = 0, placed = 0;
    for (int i = 1; i + 1 < argc; i += 2) {
        uint64_t value = strtoull(argv[i + 1], NULL, 10);
        *(strcmp(argv[i], "--seed") == 0    ? &seed
          : strcmp(argv[i], "--seeds") == 0 ? &seeds
                                            : &only) = value;
    }
    memory_set_aside(&kept);
    for (uint64_t end_seed = seed + seeds; seed < end_seed; seed++) {
        begin(w, seed);
        uint64_t n = run(UINT64_MAX);
        placed += life.placed;
        bool ok = !w->failed && life.done;
        if (!ok) {
            printf("seed %llu: %s\n", (unsigned long long)seed, w->why);
        }
        end(w);
        for (uint64_t i = only > 0 ? only : 1; ok && i <= (only > 0 ? only : n); i++, cuts++) {
            ok = cut_after(w, seed, i);
        }
        if (!ok || !kill_first_start(w, seed)) {
            return 1;
        }
    }
    printf("%llu power cuts, %llu bytes placed\n", (unsigned long long)cuts,
           (unsigned long long)placed);
    memory_take_back(&kept);
    free(w);
    return 0;
}
