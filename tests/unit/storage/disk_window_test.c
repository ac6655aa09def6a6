/* The disk window, on a modelled disk that has one queue, a bandwidth and a latency. */
#include "storage/disk_window.h"
#include "../../support/test.h"

#include <chronik/io/disk.h>

enum { STREAMS = 32, LEAST = 256 << 10, MOST = 16 << 20, TRANSFER = 1 << 20, MB = 1000 * 1000 };

/* A client that always wants another transfer. */
struct stream {
    struct disk_step step;
    struct disk *disk;
    uint64_t ends_ns; /* 0: the step waits */
    uint64_t took_ns;
};

struct disk {
    struct disk_window window;
    struct stream streams[STREAMS];
    uint64_t rate, latency_ns;
    uint64_t noise_ns; /* one step in four is delayed by up to this time, whatever the load */
    bool is_idle;
    uint64_t loop_ns; /* a busy loop learns so much later of each step that had to queue */
    uint64_t now_ns, busy_until_ns, random;
};

/* The means of a run. */
struct outcome {
    uint64_t rate[IO_CLASSES], window, queue_ns;
    uint64_t peak_bytes;
};

static void begin_step(struct disk_step *step)
{
    struct stream *stream = container_of(step, struct stream, step);
    struct disk *d = stream->disk;
    d->random = d->random * 6364136223846793005u + 1442695040888963407u;
    uint64_t noise_ns = d->random >> 62 == 0 ? (d->random >> 16) % (d->noise_ns + 1) : 0;
    d->busy_until_ns = max_u64(d->busy_until_ns, d->now_ns) + step->len * NS_PER_S / d->rate;
    stream->took_ns = d->busy_until_ns + d->latency_ns + noise_ns - d->now_ns;
    bool is_alone = disk_window_in_flight(&d->window) == step->len;
    stream->ends_ns = d->now_ns + stream->took_ns + (is_alone ? 0 : d->loop_ns);
}

static void add_step(struct stream *stream)
{
    stream->ends_ns = 0;
    stream->step.len = TRANSFER;
    disk_window_add(&stream->disk->window, &stream->step, false);
}

static void open_disk(struct disk *d, uint64_t mb_s, unsigned writers, unsigned readers)
{
    *d = (struct disk){ .rate = mb_s * MB, .latency_ns = NS_PER_MS };
    disk_window_init(&d->window, LEAST, MOST);
    for (unsigned i = 0; i < writers + readers; i++) {
        enum io_class io = i < writers ? IO_SEGMENT_WRITES : IO_SEGMENT_READS;
        d->streams[i] = (struct stream){ .step = { .io = io, .begin = begin_step }, .disk = d };
        add_step(&d->streams[i]);
    }
}

static struct stream *next_to_end(struct disk *d)
{
    struct stream *next = NULL;
    for (struct stream *s = d->streams; s < d->streams + STREAMS; s++) {
        next = s->ends_ns > 0 && (next == NULL || s->ends_ns < next->ends_ns) ? s : next;
    }
    assert_non_null(next);
    return next;
}

static struct outcome run(struct disk *d, uint64_t ms)
{
    struct outcome o = { .window = 0 };
    uint64_t began_ns = d->now_ns, n = 0;
    do {
        disk_window_pump(&d->window, d->is_idle, d->now_ns);
        o.peak_bytes = max_u64(o.peak_bytes, disk_window_in_flight(&d->window));
        o.window += d->window.bytes;
        o.queue_ns += d->busy_until_ns - min_u64(d->busy_until_ns, d->now_ns);
        n++;
        struct stream *stream = next_to_end(d);
        d->now_ns = stream->ends_ns;
        o.rate[stream->step.io] += stream->step.len;
        disk_window_end(&d->window, &stream->step, stream->took_ns, d->now_ns);
        add_step(stream);
    } while (d->now_ns < began_ns + ms * NS_PER_MS);
    for (enum io_class io = 0; io < IO_CLASSES; io++) {
        o.rate[io] = o.rate[io] * NS_PER_MS / (d->now_ns - began_ns) * 1000;
    }
    o.window /= n;
    o.queue_ns /= n;
    return o;
}

/* The disk is busy, and its queue is no longer than a few of the shortest round trips. */
static struct outcome expect_settled(struct disk *d)
{
    uint64_t trip_ns = d->latency_ns + LEAST / 2 * NS_PER_S / d->rate;
    struct outcome o = run(d, 2000);
    assert_in_range(o.rate[IO_SEGMENT_WRITES] + o.rate[IO_SEGMENT_READS], d->rate / 10 * 7,
                    d->rate / 10 * 11);
    assert_in_range(o.queue_ns, 0, 3 * trip_ns);
    return o;
}

static void one_rule_fits_slow_and_fast_disks(void **state)
{
    static const uint64_t RATES[] = { 10, 125, 1000, 4000 };
    (void)state;
    for (size_t i = 0; i < countof(RATES); i++) {
        struct disk d;
        open_disk(&d, RATES[i], STREAMS, 0);
        run(&d, 500);
        expect_settled(&d);
    }
}

static void a_pause_has_no_lasting_effect(void **state)
{
    (void)state;
    for (uint64_t at_ms = 500; at_ms < 540; at_ms++) { /* in every phase of a trial */
        struct disk d;
        open_disk(&d, 1000, STREAMS, 0);
        run(&d, at_ms);
        uint64_t before = d.window.bytes;
        d.busy_until_ns += 10 * NS_PER_S;
        run(&d, 10 * 1000);
        assert_in_range(run(&d, 5).window, before / 2, before * 2);
        run(&d, 200);
        assert_in_range(expect_settled(&d).window, before / 10 * 9, before / 10 * 11);
    }
}

static void the_window_follows_a_volume_that_loses_its_burst_credits(void **state)
{
    struct disk d;
    (void)state;
    open_disk(&d, 2000, STREAMS, 0);
    run(&d, 500);
    uint64_t fast = expect_settled(&d).window;
    d.rate /= 20;
    run(&d, 1000);
    assert_in_range(expect_settled(&d).window, LEAST, fast / 5);
    d.rate *= 20;
    run(&d, 500);
    expect_settled(&d);
}

static void delays_that_it_does_not_cause_leave_the_window_open(void **state)
{
    struct disk d;
    (void)state;
    open_disk(&d, 1000, STREAMS, 0);
    run(&d, 500);
    uint64_t quiet = expect_settled(&d).window;
    d.noise_ns = 20 * NS_PER_MS;
    assert_in_range(run(&d, 20 * 1000).window, quiet, MOST);
}

static void the_window_stays_within_its_memory(void **state)
{
    struct disk d;
    (void)state;
    open_disk(&d, 1000 * 1000, STREAMS, 0);
    run(&d, 1000);
    assert_int_equal(d.window.bytes, MOST);
    assert_in_range(run(&d, 100).peak_bytes, MOST, MOST + TRANSFER);
}

static void a_window_that_is_not_used_does_not_grow(void **state)
{
    struct disk d;
    (void)state;
    open_disk(&d, 1000 * 1000, 1, 0);
    run(&d, 1000);
    assert_in_range(d.window.bytes, TRANSFER, 2 * TRANSFER);
}

/* The controller's log shares the disk, and a lease lasts for seconds. */
static void a_saturated_disk_has_a_short_queue_even_without_small_appends(void **state)
{
    struct disk d;
    (void)state;
    open_disk(&d, 10, STREAMS / 2, STREAMS / 2);
    d.is_idle = true;
    run(&d, 10 * 1000);
    struct outcome o = run(&d, 10 * 1000);
    assert_in_range(o.peak_bytes * NS_PER_S / d.rate, 0, 600 * NS_PER_MS);
    assert_in_range(o.rate[IO_SEGMENT_WRITES] + o.rate[IO_SEGMENT_READS], 9 * MB, 11 * MB);
}

static void a_long_latency_is_not_multiplied_without_small_appends(void **state)
{
    struct disk d;
    (void)state;
    open_disk(&d, 50, STREAMS / 2, STREAMS / 2);
    d.latency_ns = 20 * NS_PER_MS;
    d.is_idle = true;
    run(&d, 20 * 1000);
    assert_in_range(run(&d, 10 * 1000).queue_ns, 0, 150 * NS_PER_MS);
}

static void many_readers_leave_half_of_the_disk_to_two_writers(void **state)
{
    struct disk d;
    (void)state;
    open_disk(&d, 125, 2, STREAMS - 2);
    run(&d, 500);
    struct outcome o = expect_settled(&d);
    assert_in_range(o.rate[IO_SEGMENT_WRITES], d.rate / 3, d.rate / 3 * 2);
    assert_in_range(o.rate[IO_SEGMENT_READS], d.rate / 3, d.rate / 3 * 2);
}

static void a_hanging_read_does_not_stop_writes(void **state)
{
    (void)state;
    struct disk d;
    open_disk(&d, 125, 0, 4);
    disk_window_pump(&d.window, false, 0); /* These reads never end. */
    struct stream *writer = &d.streams[4];
    *writer =
        (struct stream){ .step = { .io = IO_SEGMENT_WRITES, .begin = begin_step }, .disk = &d };
    add_step(writer);
    disk_window_pump(&d.window, false, WINDOW_HANG_NS - 1);
    assert_true(disk_window_has_writes_behind_reads(&d.window));
    for (d.now_ns = WINDOW_HANG_NS; d.now_ns < NS_PER_S; d.now_ns = writer->ends_ns) {
        disk_window_pump(&d.window, false, d.now_ns);
        assert_true(writer->ends_ns > d.now_ns);
        disk_window_end(&d.window, &writer->step, 0, writer->ends_ns);
        disk_window_add(&d.window, &writer->step, false);
    }
}

static void a_busy_loop_is_no_slow_disk(void **state)
{
    struct disk d;
    (void)state;
    open_disk(&d, 1000, 0, 16);
    d.loop_ns = 5 * NS_PER_MS;
    run(&d, 2000);
    assert_true(run(&d, 1000).window >= d.rate * d.latency_ns / NS_PER_S);
}

static void the_short_step_awaits_reads_that_may_repeat(void **state)
{
    (void)state;
    for (unsigned is_late = 0; is_late < 2; is_late++) {
        struct disk d;
        struct stream *repeating = &d.streams[0], *timed = &d.streams[1], *next = &d.streams[2];
        open_disk(&d, 4000, 0, 3);
        d.window.trial.due_bytes = LEAST + 1;
        disk_window_pump(&d.window, false, 0);
        assert_true(disk_window_times(&d.window, &timed->step));
        disk_window_end(&d.window, &timed->step, 1, 1);
        disk_window_pump(&d.window, false, DISK_STRIDES_NS - 1);
        assert_int_equal(next->ends_ns, 0);
        if (!is_late) {
            disk_window_end(&d.window, &repeating->step, 1, DISK_STRIDES_NS - 1);
        }
        disk_window_pump(&d.window, false, DISK_STRIDES_NS - 1 + is_late);
        assert_true(disk_window_times(&d.window, &next->step));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(one_rule_fits_slow_and_fast_disks),
        cmocka_unit_test(a_hanging_read_does_not_stop_writes),
        cmocka_unit_test(a_busy_loop_is_no_slow_disk),
        cmocka_unit_test(the_short_step_awaits_reads_that_may_repeat),
        cmocka_unit_test(a_pause_has_no_lasting_effect),
        cmocka_unit_test(the_window_follows_a_volume_that_loses_its_burst_credits),
        cmocka_unit_test(delays_that_it_does_not_cause_leave_the_window_open),
        cmocka_unit_test(the_window_stays_within_its_memory),
        cmocka_unit_test(a_window_that_is_not_used_does_not_grow),
        cmocka_unit_test(a_saturated_disk_has_a_short_queue_even_without_small_appends),
        cmocka_unit_test(a_long_latency_is_not_multiplied_without_small_appends),
        cmocka_unit_test(many_readers_leave_half_of_the_disk_to_two_writers),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
