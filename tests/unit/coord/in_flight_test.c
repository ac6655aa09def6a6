/* The in-flight records of a share partition: single rules, and random histories against a model
 * that keeps each record by itself, with a coordinator that merges what is written. */
#include "../../support/test.h"

#include "coord/share_partition/in_flight.h"

#include <chronik/base/random.h>

enum { A = 1, B = 2, LOCK_NS = 1000 };

static const struct in_flight_rules RULES = { .max_locks = 100,
                                              .delivery_limit = 5,
                                              .renews = true };

static void commit(struct in_flight *f)
{
    struct runs written = { 0 };
    in_flight_write(f, &written);
    in_flight_written(f, true);
    runs_release(&written);
}

/* Acquires from a log whose batches have `batch_len` records. Returns the first run, or zeros. */
static struct run acquire(struct in_flight *f, uint32_t owner, int64_t max_records, bool exact,
                          int64_t batch_len)
{
    int64_t from = in_flight_next(f), first = from - from % batch_len;
    const struct batch_span batch = { .first = first, .last = first + batch_len - 1 };
    struct acquisition a = { .owner = owner,
                             .deadline_ns = LOCK_NS,
                             .max_records = max_records,
                             .exact = exact,
                             .from = from,
                             .batches = &batch,
                             .n_batches = from >= 0 };
    struct runs got = { 0 };
    in_flight_acquire(f, &a, &got);
    struct run run = got.n > 0 ? got.items[0] : (struct run){ 0 };
    runs_release(&got);
    return run;
}

static enum kafka_error acknowledge(struct in_flight *f, uint32_t owner, int64_t first,
                                    int64_t last, int8_t type)
{
    const struct share_ack ack = { first, last, &type, 1 };
    return in_flight_acknowledge(f, owner, &(const struct share_acks){ &ack, 1, true },
                                 2 * LOCK_NS);
}

static void a_slow_record_does_not_stop_the_others(void **state)
{
    struct in_flight f = { .rules = RULES };
    (void)state;
    assert_int_equal(acquire(&f, A, 1, true, 10).last, 0);
    for (int64_t next = 1; next < 100000;) {
        struct run run = acquire(&f, B, 10, true, 10);
        assert_int_equal(run.first, next);
        assert_int_equal(acknowledge(&f, B, run.first, run.last, SHARE_ACK_ACCEPT), KAFKA_NONE);
        commit(&f);
        assert_int_equal(f.runs.n, 1);
        next = run.last + 1;
    }
    assert_int_equal(in_flight_start(&f), 0);
    assert_int_equal(acknowledge(&f, A, 0, 0, SHARE_ACK_ACCEPT), KAFKA_NONE);
    assert_int_equal(in_flight_start(&f), 100000);
    in_flight_clear(&f);
}

static void a_lock_takes_at_most_64_bytes(void **state)
{
    struct in_flight f = { .rules = { .max_locks = 4000, .delivery_limit = 5 } };
    (void)state;
    for (uint32_t owner = 1; owner <= 4000; owner++) {
        assert_int_equal(acquire(&f, owner, 1, true, 1).owner, owner);
        assert_true(f.runs.cap * sizeof(struct run) <= 64 * max_u64(owner, 4));
    }
    assert_int_equal(in_flight_next(&f), -1);
    in_flight_clear(&f);
}

static void a_huge_batch_is_acquired_up_to_twice_the_limit(void **state)
{
    struct in_flight f = { .rules = RULES };
    (void)state;
    assert_int_equal(acquire(&f, A, 1, false, 1000000).last, 199);
    assert_int_equal(in_flight_next(&f), -1);
    in_flight_clear(&f);
}

static void portions_of_failing_records_shrink(void **state)
{
    static const int64_t LAST[] = { 63, 63, 63, 31, 0 };
    struct in_flight f = { .rules = RULES };
    (void)state;
    for (size_t i = 0; i < countof(LAST); i++) {
        struct run run = acquire(&f, A, 500, false, 64);
        assert_int_equal(run.first, 0);
        assert_int_equal(run.last, LAST[i]);
        assert_int_equal(run.count, i + 1);
        in_flight_unlock(&f, A, 0);
        commit(&f);
    }
    assert_int_equal(in_flight_start(&f), 1);
    assert_int_equal(f.totals.archived, 1);
    in_flight_clear(&f);
}

static void a_bad_acknowledgement_changes_nothing(void **state)
{
    static const int8_t TYPES[] = { 1, 2, 3, 5, 4, -1 };
    static const struct {
        struct share_ack second;
        enum kafka_error error;
    } CASES[] = {
        { { 1, 2, TYPES, 1 }, KAFKA_INVALID_REQUEST }, /* overlaps the first */
        { { 5, 4, TYPES, 1 }, KAFKA_INVALID_REQUEST },
        { { 4, 6, TYPES, 2 }, KAFKA_INVALID_REQUEST },
        { { 4, 6, TYPES, 0 }, KAFKA_INVALID_REQUEST },
        { { 4, 7, TYPES, 4 }, KAFKA_INVALID_REQUEST },
        { { 4, 4, TYPES + 4, 1 }, KAFKA_INVALID_REQUEST }, /* a renewal without the flag */
        { { 4, 4, TYPES + 5, 1 }, KAFKA_INVALID_REQUEST },
        { { 4, INT64_MAX, TYPES, 1 }, KAFKA_INVALID_REQUEST },
        { { INT64_MIN, INT64_MAX, TYPES, 2 }, KAFKA_INVALID_REQUEST },
        { { 8, 10, TYPES, 3 }, KAFKA_INVALID_RECORD_STATE }, /* 10 is B's */
    };
    struct in_flight f = { .rules = RULES };
    (void)state;
    acquire(&f, A, 10, true, 10);
    acquire(&f, B, 10, true, 10);
    for (size_t i = 0; i < countof(CASES); i++) {
        const struct share_ack acks[] = { { 0, 1, TYPES, 1 }, CASES[i].second };
        assert_int_equal(in_flight_acknowledge(&f, A, &(struct share_acks){ acks, 2, false }, 1),
                         CASES[i].error);
        assert_int_equal(f.n_records[DELIVERY_ACQUIRED], 20);
        assert_int_equal(f.totals.accepted, 0);
        assert_false(f.dirty);
    }
    in_flight_clear(&f);
}

/* KAFKA-19476, KAFKA-19463. */
static void a_failed_write_is_part_of_the_next_one(void **state)
{
    struct in_flight f = { .rules = RULES };
    struct runs written = { 0 };
    (void)state;
    acquire(&f, A, 10, true, 10);
    assert_int_equal(acknowledge(&f, A, 0, 4, SHARE_ACK_RELEASE), KAFKA_NONE);
    in_flight_write(&f, &written);
    runs_release(&written);
    assert_int_equal(in_flight_unlock(&f, 0, LOCK_NS), 0);
    in_flight_written(&f, false);
    assert_int_equal(in_flight_next(&f), 10);
    commit(&f);
    struct run run = acquire(&f, B, 10, true, 10);
    assert_true(run.first == 0 && run.last == 9 && run.count == 2);
    in_flight_clear(&f);
}

/* ---- delays -----------------------------------------------------------------------------------*/

static struct in_flight with_backoff(void)
{
    struct in_flight f = { .rules = RULES };
    f.rules.delays = (struct share_delays){ .backoff_ms = 1000,
                                            .backoff_max_ms = 1000,
                                            .backoff_multiplier = 2 };
    return f;
}

static void records_in_backoff_are_bounded_and_return_within_the_lock_limit(void **state)
{
    struct in_flight f = with_backoff();
    (void)state;
    while (in_flight_next(&f) >= 0) {
        assert_int_equal(acquire(&f, A, 50, true, 50).count, 1);
        in_flight_unlock(&f, A, 0);
        commit(&f);
    }
    assert_int_equal(f.n_backing_off, BACKOFF_RECORDS_MAX + RULES.max_locks);
    in_flight_tick(&f, f.next_due_ns);
    assert_int_equal(acquire(&f, A, 500, false, 500).last, RULES.max_locks - 1);
    assert_int_equal(in_flight_next(&f), -1);
    in_flight_clear(&f);
}

static void records_that_fail_individually_are_not_isolated_until_a_lock_is_lost(void **state)
{
    static const int8_t TYPES[] = { SHARE_ACK_RELEASE, SHARE_ACK_RELEASE, SHARE_ACK_ACCEPT };
    const struct share_ack ack = { 0, 2, TYPES, 3 };
    struct in_flight f = with_backoff();
    (void)state;
    acquire(&f, A, 3, true, 3);
    assert_int_equal(in_flight_acknowledge(&f, A, &(struct share_acks){ &ack, 1, false }, 1),
                     KAFKA_NONE);
    for (int count = 2; count <= 5; count++) {
        commit(&f);
        in_flight_tick(&f, f.next_due_ns);
        assert_int_equal(acquire(&f, A, 3, true, 3).last, count < 5 ? 1 : 0);
        if (count < 4) {
            assert_int_equal(acknowledge(&f, A, 0, 1, SHARE_ACK_RELEASE), KAFKA_NONE);
        } else {
            in_flight_unlock(&f, A, 0);
        }
    }
    in_flight_clear(&f);
}

/* Offset i arrives after i ms. */
static void a_stream_of_delayed_records_takes_few_runs(void **state)
{
    enum { DELAY_MS = 2560 };
    struct in_flight f = { .rules = RULES };
    (void)state;
    f.rules.delays.delivery_ms = DELAY_MS;
    for (int64_t ms = 0; ms < 4 * DELAY_MS; ms++) {
        in_flight_tick(&f, ms_to_ns(ms));
        in_flight_arrive(&f, ms + 1);
        assert_true(f.arrivals.n <= 258);
        assert_in_range(in_flight_due_end(&f), max_i64(ms - DELAY_MS - 9, 0),
                        max_i64(ms - DELAY_MS + 1, 0));
    }
    in_flight_clear(&f);
}

/* ---- the model --------------------------------------------------------------------------------*/

enum { LOG_LEN = 1500 };

struct model_record {
    uint8_t state, write;
    int16_t count;
    uint32_t owner;
    uint64_t deadline_ns;
    bool singled_out; /* since its last lost lock, a release was followed by an acceptance */
};

struct model {
    struct prng prng;
    struct in_flight f;
    struct batch_span batches[LOG_LEN];
    size_t n_batches;
    bool exists[LOG_LEN];
    struct model_record records[LOG_LEN], stored[LOG_LEN];
    int64_t stored_start, log_start;
    bool writing;
    uint64_t now_ns;
};

static int64_t draw(struct model *m, int64_t n)
{
    return (int64_t)prng_below(&m->prng, (uint64_t)n);
}

static bool is_finished(const struct model_record *r)
{
    return r->state == DELIVERY_ACKNOWLEDGED || r->state == DELIVERY_ARCHIVED;
}

static void model_end_delivery(struct model *m, struct model_record *r, int8_t type)
{
    uint8_t dead = m->f.rules.dead_letters ? DELIVERY_ARCHIVING : DELIVERY_ARCHIVED;
    uint8_t released = r->count < m->f.rules.delivery_limit ? DELIVERY_AVAILABLE : dead;
    const uint8_t next[] = { DELIVERY_ARCHIVED, DELIVERY_ACKNOWLEDGED, released, dead };
    *r = (struct model_record){ .state = next[type], .write = RUN_DIRTY, .count = r->count };
    if (r->state == DELIVERY_AVAILABLE && m->f.rules.delays.backoff_ms > 0) {
        r->deadline_ns = m->f.now_ns + ms_to_ns(min_i64(2 << r->count, 16));
    }
}

/* For the back-off, each step takes a millisecond. */
static void model_tick(struct model *m)
{
    in_flight_tick(&m->f, m->f.now_ns + NS_PER_MS);
    for (struct model_record *r = m->records; r < m->records + m->f.end; r++) {
        if (r->state == DELIVERY_AVAILABLE && r->deadline_ns <= m->f.now_ns) {
            r->deadline_ns = 0;
        }
    }
}

static bool is_available(const struct model_record *r)
{
    return r->state == DELIVERY_AVAILABLE && r->write == RUN_CLEAN && r->deadline_ns == 0;
}

struct model_counts {
    int64_t acquired, backing_off, unfinished, unwritten; /* the last are finished */
};

static struct model_counts model_count(const struct model *m)
{
    struct model_counts n = { 0 };
    for (const struct model_record *r = m->records; r < m->records + m->f.end; r++) {
        n.acquired += r->state == DELIVERY_ACQUIRED;
        n.backing_off += r->state == DELIVERY_AVAILABLE && r->deadline_ns != 0;
        n.unfinished += !is_finished(r);
        n.unwritten += is_finished(r) && r->write != RUN_CLEAN;
    }
    return n;
}

static int64_t model_next(const struct model *m)
{
    const struct in_flight_rules *rules = &m->f.rules;
    const struct model_counts n = model_count(m);
    if (rules->delays.backoff_ms > 0 && n.acquired >= rules->max_locks) {
        return -1;
    }
    for (int64_t offset = 0; offset < m->f.end; offset++) {
        if (is_available(&m->records[offset])) {
            return offset;
        }
    }
    return n.unfinished + n.unwritten - n.backing_off < rules->max_locks ? m->f.end : -1;
}

/* The model does not predict portions: it checks that they begin at the lowest available record,
 * skip none, and keep the limits. */
static void model_acquire(struct model *m)
{
    struct in_flight *f = &m->f;
    int64_t from = in_flight_next(f), old_end = f->end;
    size_t i = 0;
    assert_int_equal(from, model_next(m));
    while (i < m->n_batches && m->batches[i].last < from) {
        i++;
    }
    if (from < 0 || i == m->n_batches) {
        return;
    }
    struct acquisition a = { .owner = (uint32_t)draw(m, 3) + 1,
                             .deadline_ns = m->now_ns + 100,
                             .max_records = draw(m, 30) + 1,
                             .exact = draw(m, 2),
                             .from = from,
                             .batches = m->batches + i,
                             .n_batches = min_u64((uint64_t)draw(m, 6) + 1, m->n_batches - i) };
    struct runs got = { 0 };
    in_flight_acquire(f, &a, &got);
    struct in_flight unlimited = *f;
    unlimited.rules.max_locks = INT32_MAX;
    int64_t stop = in_flight_next(&unlimited), n = 0;
    assert_true(stop > from);
    for (int64_t offset = 0, k = 0; offset < stop; offset++) {
        struct model_record *r = &m->records[offset];
        k += (size_t)k < got.n && got.items[k].last < offset;
        bool is_got = (size_t)k < got.n && got.items[k].first <= offset;
        assert_int_equal(is_got, is_available(r) && m->exists[offset]);
        if (is_got) {
            *r = (struct model_record){ DELIVERY_ACQUIRED, RUN_CLEAN,     (int16_t)(r->count + 1),
                                        a.owner,           a.deadline_ns, r->singled_out };
            assert_int_equal(got.items[k].count, r->count);
            assert_true(r->count < f->rules.delivery_limit || a.n_records == 1 || r->singled_out);
            n++;
        } else if (is_available(r)) {
            model_end_delivery(m, r, SHARE_ACK_GAP);
        }
    }
    assert_int_equal(n, a.n_records);
    assert_true(!a.exact || n <= a.max_records);
    const struct model_counts after = model_count(m);
    if (f->end > old_end) {
        assert_true(after.unfinished - after.backing_off <= f->rules.max_locks * (a.exact ? 1 : 2));
    } else if (f->rules.delays.backoff_ms > 0) {
        assert_true(after.acquired <= f->rules.max_locks);
    }
    runs_release(&got);
}

static void model_acknowledge(struct model *m)
{
    struct in_flight *f = &m->f;
    if (f->runs.n == 0) {
        return;
    }
    const struct run *run = &f->runs.items[draw(m, (int64_t)f->runs.n)];
    uint32_t owner = run->owner != 0 && draw(m, 10) > 0 ? run->owner : 1;
    int8_t types[8] = { 0 };
    int64_t first = run->first + draw(m, run->last - run->first + 1);
    int64_t last = min_i64(first + draw(m, 8), draw(m, 4) > 0 ? run->last : f->end - 1);
    const struct share_ack ack = { first, last, types,
                                   draw(m, 2) ? 1 : (int32_t)(last - first + 1) };
    bool owns = true;
    for (int64_t i = 0; i <= last - first; i++) {
        types[i] = (int8_t)(i < ack.n_types ? draw(m, 5) : types[0]);
        owns = owns && m->records[first + i].owner == owner;
    }
    assert_int_equal(
        in_flight_acknowledge(f, owner, &(struct share_acks){ &ack, 1, true }, m->now_ns + 100),
        owns ? KAFKA_NONE : KAFKA_INVALID_RECORD_STATE);
    bool accepts_later = false;
    for (int64_t i = last - first; owns && i >= 0; i--) {
        struct model_record *r = &m->records[first + i];
        if (types[i] == SHARE_ACK_RENEW) {
            r->deadline_ns = m->now_ns + 100;
        } else {
            bool singled_out = r->singled_out || accepts_later;
            model_end_delivery(m, r, types[i]);
            r->singled_out = singled_out && r->deadline_ns != 0;
        }
        accepts_later |= types[i] == SHARE_ACK_ACCEPT;
    }
}

static void model_unlock(struct model *m)
{
    uint32_t owner = (uint32_t)draw(m, 4);
    uint64_t earliest = UINT64_MAX;
    for (struct model_record *r = m->records; r < m->records + m->f.end; r++) {
        if (r->owner != 0 && (r->owner == owner || r->deadline_ns <= m->now_ns)) {
            model_end_delivery(m, r, SHARE_ACK_RELEASE);
        } else if (r->owner != 0) {
            earliest = min_u64(earliest, r->deadline_ns);
        }
    }
    assert_int_equal(in_flight_unlock(&m->f, owner, m->now_ns), earliest % UINT64_MAX);
}

static void model_archive(struct model *m)
{
    struct runs runs = { 0 };
    int64_t left = draw(m, 20) + 1;
    in_flight_archiving(&m->f, left, &runs);
    in_flight_archive(&m->f, &runs);
    m->log_start = min_i64(m->log_start + (draw(m, 8) == 0 ? draw(m, 30) : 0), LOG_LEN);
    in_flight_trim(&m->f, m->log_start);
    for (int64_t offset = 0; offset < LOG_LEN; offset++) {
        struct model_record *r = &m->records[offset];
        if (r->write == RUN_CLEAN && ((r->state == DELIVERY_ARCHIVING && left-- > 0) ||
                                      (r->state == DELIVERY_AVAILABLE && offset < m->log_start))) {
            model_end_delivery(m, r, SHARE_ACK_GAP);
        }
    }
}

/* A write always reaches the coordinator; its response may be lost. */
static void model_write(struct model *m)
{
    struct runs runs = { 0 };
    bool committed = draw(m, 5) > 0;
    if (m->writing) {
        in_flight_written(&m->f, committed);
    } else {
        m->f.n_scattered += draw(m, 10) == 0 ? 1000 : 0;
        in_flight_write(&m->f, &runs);
        m->stored_start = in_flight_start(&m->f);
    }
    for (const struct run *run = runs.items; runs.n > 0 && run < runs.items + runs.n; run++) {
        assert_int_not_equal(run->state, DELIVERY_ACQUIRED);
        for (struct model_record *r = m->stored + run->first; r <= m->stored + run->last; r++) {
            if (run->count > r->count || (run->count == r->count && run->state > r->state)) {
                *r = (struct model_record){ .state = run->state,
                                            .count = run->count,
                                            .deadline_ns = run->deadline_ns,
                                            .singled_out = run->singled_out };
            }
        }
    }
    for (int64_t offset = 0; offset < m->f.end; offset++) {
        struct model_record *r = &m->records[offset];
        if (r->write == (m->writing ? RUN_WRITING : RUN_DIRTY)) {
            r->write = !m->writing ? RUN_WRITING : committed ? RUN_CLEAN : RUN_DIRTY;
        }
        if (!m->writing) { /* a new leader would know all that is finished, and nothing else */
            assert_int_equal(is_finished(r),
                             offset < m->stored_start || is_finished(&m->stored[offset]));
        }
    }
    m->writing = !m->writing;
    runs_release(&runs);
}

static void model_load(struct model *m)
{
    struct runs runs = { 0 };
    for (int64_t offset = 0; offset < LOG_LEN; offset++) {
        const struct model_record *r = &m->stored[offset];
        m->records[offset] = *r;
        if (offset < m->stored_start) {
            m->records[offset].state = DELIVERY_ARCHIVED;
        } else if (r->state != DELIVERY_AVAILABLE || r->count > 0) {
            runs_push(&runs, (struct run){ offset, offset, r->deadline_ns, .count = r->count,
                                           .state = r->state, .singled_out = r->singled_out });
        }
    }
    in_flight_load(&m->f, m->stored_start, &runs);
    m->writing = false;
    runs_release(&runs);
}

static void model_compare(const struct model *m)
{
    const struct in_flight *f = &m->f;
    int64_t n_records[countof(f->n_records)] = { 0 };
    size_t k = 0;
    for (int64_t offset = 0; offset < f->end; offset++) {
        const struct model_record *r = &m->records[offset];
        k += k < f->runs.n && f->runs.items[k].last < offset;
        if (k == f->runs.n || f->runs.items[k].first > offset) {
            assert_true(is_finished(r) && r->write == RUN_CLEAN);
            continue;
        }
        const struct run *run = &f->runs.items[k];
        assert_true(run->state == r->state && run->count == r->count && run->write == r->write &&
                    run->owner == r->owner && run->deadline_ns == r->deadline_ns &&
                    run->singled_out == r->singled_out && (f->dirty || r->write != RUN_DIRTY));
        n_records[r->state]++;
    }
    assert_memory_equal(n_records, f->n_records, sizeof n_records);
}

static void random_histories_match_the_model(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 40 / test_share() + 1; seed++) {
        struct model *m = mem_zalloc(sizeof *m);
        prng_init(&m->prng, seed);
        m->f.rules =
            (struct in_flight_rules){ 40, (int16_t)(draw(m, 4) + 3), draw(m, 2), true, { 0 } };
        if (seed % 2 == 0) {
            m->f.rules.delays = (struct share_delays){ 0, 4, 16, 2 };
        }
        for (int64_t at = 0; at < LOG_LEN - 20; at += draw(m, 8) == 0 ? draw(m, 5) : 0) {
            struct batch_span batch = { at, at + draw(m, 12), draw(m, 8) == 0 };
            m->batches[m->n_batches++] = batch;
            for (; at <= batch.last; at++) {
                m->exists[at] = !batch.skip;
            }
        }
        for (int step = 0; step < 2000; step++, m->now_ns++) {
            int64_t what = draw(m, 200);
            (what < 40    ? model_acquire
             : what < 140 ? model_acknowledge
             : what < 180 ? model_write
             : what < 190 ? model_archive
             : what < 199 ? model_unlock
                          : model_load)(m);
            model_tick(m);
            model_compare(m);
        }
        assert_true(m->f.totals.accepted > 0 && m->f.totals.released > 0);
        in_flight_clear(&m->f);
        free(m);
    }
}

/* Runs from another node and batches from a disk overlap, descend, and have unknown states. */
static void damaged_states_and_batches_acquire_no_record_twice(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < 5000; seed++) {
        struct in_flight f = { .rules = { .max_locks = 100, .delivery_limit = 5 } };
        struct runs stored = { 0 }, acquired = { 0 }, written = { 0 };
        struct batch_span batches[4];
        uint64_t seen = 0;
        struct prng prng;
        prng_init(&prng, seed);
        for (size_t i = 0; i < countof(batches); i++) {
            int8_t n[6];
            prng_fill(&prng, n, sizeof n);
            runs_push(&stored, (struct run){ .first = n[0] % 30,
                                             .last = n[1] % 30,
                                             .count = n[2],
                                             .state = (uint8_t)(n[3] % 6) });
            batches[i] = (struct batch_span){ n[4] & 31, (n[4] & 31) + n[5] % 8 + 5, false };
        }
        in_flight_load(&f, (int64_t)(seed % 10), &stored);
        for (uint32_t owner = 1; owner <= 2; owner++) {
            struct acquisition a = { .owner = owner,
                                     .deadline_ns = 1,
                                     .max_records = 20,
                                     .from = max_i64(in_flight_next(&f), 0),
                                     .batches = batches,
                                     .n_batches = countof(batches) };
            in_flight_acquire(&f, &a, &acquired);
        }
        for (size_t i = 0; i < acquired.n; i++) {
            for (int64_t at = acquired.items[i].first; at <= acquired.items[i].last; at++) {
                assert_false(seen >> at & 1);
                seen |= UINT64_C(1) << at;
            }
        }
        in_flight_unlock(&f, 0, 1);
        in_flight_write(&f, &written);
        in_flight_written(&f, true);
        in_flight_clear(&f);
        runs_release(&stored);
        runs_release(&acquired);
        runs_release(&written);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_slow_record_does_not_stop_the_others),
        cmocka_unit_test(a_lock_takes_at_most_64_bytes),
        cmocka_unit_test(a_huge_batch_is_acquired_up_to_twice_the_limit),
        cmocka_unit_test(portions_of_failing_records_shrink),
        cmocka_unit_test(a_bad_acknowledgement_changes_nothing),
        cmocka_unit_test(a_failed_write_is_part_of_the_next_one),
        cmocka_unit_test(records_in_backoff_are_bounded_and_return_within_the_lock_limit),
        cmocka_unit_test(records_that_fail_individually_are_not_isolated_until_a_lock_is_lost),
        cmocka_unit_test(a_stream_of_delayed_records_takes_few_runs),
        cmocka_unit_test(random_histories_match_the_model),
        cmocka_unit_test(damaged_states_and_batches_acquire_no_record_twice),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
