/* Which records stay when a log is compacted: random logs with tombstones, producers, transactions
 * and all codecs, compacted again and again while they grow, beside a list of records that says
 * what must be there. */
#include "storage/compaction/compaction.h"
#include "storage/segment/segment.h"
#include "../../support/test.h"

#include <chronik/base/random.h>

enum {
    KEYS = 12,
    PRODUCERS = 3,
    WINDOW = 5,
    RETENTION_MS = 1000,
};

/* A record as it was appended. */
struct appended {
    int64_t offset, timestamp, batch_end;
    uint64_t key, value; /* value 0: a tombstone */
    int64_t producer;
    bool control, open, aborted;
    int64_t goes_ms; /* a tombstone that a compaction has met: not before then; -1: not met */
    bool gone;
};

struct sent {
    struct buf batch; /* as it was */
};

struct world {
    struct prng prng;
    struct buf log; /* batches */
    int64_t end, now_ms, dirty, purged, purge_limit;
    struct appended *records;
    size_t n, cap;
    struct sent sent[PRODUCERS][WINDOW]; /* the last one at the end */
    int32_t sequence[PRODUCERS];
    bool in_txn[PRODUCERS];
    struct producers producers;
};

/* ---- the log ----------------------------------------------------------------------------------*/

static void append(struct world *w, const struct bytes batch)
{
    struct batch b;
    buf_put(&w->log, batch.data, batch.len);
    uint8_t *raw = w->log.data + w->log.len - batch.len;
    batch_stamp(raw, w->end, 3);
    assert_int_equal(batch_parse(bytes_of(raw, batch.len), &b), KAFKA_NONE);
    producers_apply(&w->producers, &b, w->now_ms);
    w->end += b.last_offset_delta + 1;
    if (b.producer_id >= 0 && !is_control_batch(&b)) {
        struct sent *sent = w->sent[b.producer_id];
        buf_release(&sent[0].batch);
        memmove(sent, sent + 1, (WINDOW - 1) * sizeof *sent);
        sent[WINDOW - 1].batch = (struct buf){ 0 };
        buf_put(&sent[WINDOW - 1].batch, raw, batch.len);
    }
}

static struct appended *note(struct world *w)
{
    w->records = mem_grow(w->records, &w->cap, w->n + 1, sizeof *w->records);
    struct appended *r = &w->records[w->n++];
    *r = (struct appended){ .goes_ms = -1, .producer = -1 };
    return r;
}

static void add_data(struct world *w)
{
    struct batch_builder b;
    int64_t producer = (int64_t)prng_below(&w->prng, PRODUCERS + 1) - 1;
    unsigned n = 1 + (unsigned)prng_below(&w->prng, 6);
    batch_builder_init(&b);
    b.codec = (enum codec)prng_below(&w->prng, CODEC_COUNT);
    if (producer >= 0) {
        b.producer_id = producer;
        b.producer_epoch = 0;
        b.base_sequence = w->sequence[producer];
        w->sequence[producer] += (int32_t)n;
        w->in_txn[producer] |= producer > 0 && prng_percent(&w->prng, 30);
        b.attributes = w->in_txn[producer] ? BATCH_TRANSACTIONAL : 0;
    }
    for (unsigned i = 0; i < n; i++) {
        struct appended *r = note(w);
        r->offset = w->end + i;
        r->batch_end = w->end + n;
        r->timestamp = w->now_ms + (int64_t)prng_below(&w->prng, 100);
        r->key = prng_below(&w->prng, KEYS);
        r->value = prng_percent(&w->prng, 25) ? 0 : prng_u64(&w->prng) | 1;
        r->producer = producer;
        r->open = producer >= 0 && w->in_txn[producer];
        batch_builder_add(&b, r->timestamp, bytes_of(&r->key, sizeof r->key),
                          r->value ? bytes_of(&r->value, sizeof r->value) : bytes_of(NULL, 0),
                          bytes_of(NULL, 0), 0);
    }
    append(w, batch_builder_finish(&b));
    batch_builder_release(&b);
}

/* Ends a transaction: its records are decided now. */
static void add_marker(struct world *w, int64_t producer)
{
    struct batch_builder b;
    bool commit = prng_percent(&w->prng, 60);
    const uint8_t key[4] = { 0, 0, 0, commit }, value[6] = { 0 };
    batch_builder_init(&b);
    b.attributes = BATCH_TRANSACTIONAL | BATCH_CONTROL;
    b.producer_id = producer;
    b.producer_epoch = 0;
    batch_builder_add(&b, w->now_ms, bytes_of(key, sizeof key), bytes_of(value, sizeof value),
                      bytes_of(NULL, 0), 0);
    for (size_t i = 0; i < w->n; i++) {
        struct appended *r = &w->records[i];
        if (r->producer == producer && r->open) {
            r->open = false;
            r->aborted = !commit;
        }
    }
    struct appended *r = note(w);
    r->offset = w->end;
    r->batch_end = w->end + 1;
    r->control = true;
    r->producer = producer;
    append(w, batch_builder_finish(&b));
    batch_builder_release(&b);
    w->in_txn[producer] = false;
}

static void grow(struct world *w)
{
    unsigned n = (unsigned)prng_below(&w->prng, 40);
    for (unsigned i = 0; i < n; i++) {
        int64_t producer = (int64_t)prng_below(&w->prng, PRODUCERS);
        if (w->in_txn[producer] && prng_percent(&w->prng, 40)) {
            add_marker(w, producer);
        } else {
            add_data(w);
        }
        w->now_ms += (int64_t)prng_below(&w->prng, 50);
    }
}

/* ---- compacting it ----------------------------------------------------------------------------*/

static bool next(struct bytes *rest, struct batch *ret_batch)
{
    if (rest->len == 0) {
        return false;
    }
    assert_int_equal(batch_parse(*rest, ret_batch), KAFKA_NONE);
    assert_true(batch_crc_ok(ret_batch));
    *rest = bytes_part(*rest, ret_batch->raw.len, rest->len - ret_batch->raw.len);
    return true;
}

/* Up to the first batch whose transaction has not ended. */
static void learn_all(struct world *w, struct compaction *c, int64_t decided)
{
    enum compaction_step step = COMPACTION_CONTINUE;
    struct bytes rest = buf_bytes(&w->log);
    struct batch b;
    while (step == COMPACTION_CONTINUE && next(&rest, &b) && b.base_offset < decided) {
        step = batch_last_offset(&b) >= w->dirty ? compaction_learn(c, &b) : COMPACTION_CONTINUE;
        assert_int_not_equal(step, COMPACTION_UNSURE);
    }
}

static int64_t compact(struct world *w)
{
    const struct compaction_config config = {
        .n_keys_max = prng_percent(&w->prng, 50) ? KEYS : 1 + prng_below(&w->prng, KEYS),
        .load = 0.9,
        .now_ms = w->now_ms,
        .delete_retention_ms = RETENTION_MS,
        .purged = w->purged,
        .purge_limit = w->purge_limit,
        .seed = prng_u64(&w->prng),
    };
    struct compaction c;
    struct txns txns;
    struct buf out = { 0 };
    struct batch b;
    txns_init(&txns);
    for (struct bytes rest = buf_bytes(&w->log); next(&rest, &b);) {
        txns_apply(&txns, &b);
    }
    compaction_init(&c, &config, w->dirty, &w->producers, txns.aborted, txns.n_aborted);
    txns.aborted = NULL;
    learn_all(w, &c, txns_first_open(&txns));
    txns_release(&txns);
    for (struct bytes rest = buf_bytes(&w->log); next(&rest, &b);) {
        size_t before = out.len;
        if (compaction_keep(&c, &b, rest.len == 0, &out)) {
            assert_int_equal(out.len - before, b.raw.len);
            assert_memory_equal(out.data + before, b.raw.data, b.raw.len);
        }
    }
    int64_t known = c.known;
    compaction_release(&c);
    buf_release(&w->log);
    w->log = out;
    return known;
}

/* ---- what must be there -----------------------------------------------------------------------*/

/* Is there a later record of the key that counts, below `known`? */
static bool is_overtaken(const struct world *w, size_t i, int64_t known)
{
    for (size_t k = i + 1; k < w->n && w->records[k].offset < known; k++) {
        const struct appended *r = &w->records[k];
        if (!r->control && !r->aborted && !r->open && r->key == w->records[i].key) {
            return true;
        }
    }
    return false;
}

static void expect_gone(struct world *w, int64_t known)
{
    for (size_t i = 0; i < w->n && w->records[i].offset < known; i++) {
        struct appended *r = &w->records[i];
        assert_false(r->open);
        if (r->control || r->gone) {
            continue;
        }
        r->gone = r->aborted || is_overtaken(w, i, known) ||
                  (r->value == 0 && r->goes_ms >= 0 && r->goes_ms <= w->now_ms &&
                   r->batch_end <= w->purge_limit);
        if (r->value == 0 && r->goes_ms < 0) {
            r->goes_ms = w->now_ms + RETENTION_MS;
        }
    }
}

/* The record is not there: it had to go, or the batch where learning stopped has a later one. That
 * a tombstone or a marker has gone can be told from the log, unless a later record counts. */
static void expect_absent(struct world *w, size_t i)
{
    struct appended *r = &w->records[i];
    bool overtaken = !r->control && is_overtaken(w, i, INT64_MAX);
    assert_true(r->gone || r->control || overtaken);
    if (!overtaken && !r->aborted && (r->control || r->value == 0)) {
        assert_true(r->offset < w->purged);
        assert_true(r->gone || r->batch_end <= w->purge_limit);
    }
    r->gone = true;
}

static void learn_forgotten(struct world *w)
{
    struct batch b;
    for (struct bytes rest = buf_bytes(&w->log); next(&rest, &b);) {
        if (batch_marks_purge(&b)) {
            w->purged = batch_last_offset(&b) + 1;
        }
    }
}

static void compare(struct world *w, int64_t known)
{
    struct codec_scratch scratch = { 0 };
    struct bytes rest = buf_bytes(&w->log);
    struct batch b;
    size_t i = 0;
    int64_t end = 0;
    while (next(&rest, &b)) {
        struct record_iter it;
        struct record record;
        assert_true(b.base_offset >= end);
        end = batch_last_offset(&b) + 1;
        assert_int_equal(record_iter_init(&it, &b, MIB(1), &scratch), 0);
        while (record_iter_next(&it, &record)) {
            for (; w->records[i].offset < record.offset; i++) {
                expect_absent(w, i);
            }
            const struct appended *r = &w->records[i++];
            assert_int_equal(r->offset, record.offset);
            assert_false(r->gone);
            if (!r->control) {
                assert_int_equal(r->timestamp, record.timestamp);
                assert_memory_equal(record.key.data, &r->key, sizeof r->key);
                assert_int_equal(record.value.data == NULL, r->value == 0);
            }
        }
        assert_int_equal(it.next, b.count);
    }
    for (; i < w->n; i++) {
        expect_absent(w, i);
    }
    assert_int_equal(end, w->end);
    assert_true(known <= end);
    codec_scratch_release(&scratch);
}

struct open_txn {
    int64_t producer_id, first_offset;
};

static void find_open_txn(void *arg, const struct producer_state *state)
{
    struct open_txn *txn = arg;
    if (state->producer_id == txn->producer_id) {
        txn->first_offset = state->txn_first_offset;
    }
}

/* Of a transaction that has ended nothing can come again. */
static bool may_come_again(const struct producers *producers, const struct batch *b)
{
    struct open_txn txn = { b->producer_id, -1 };
    producers_each(producers, find_open_txn, &txn);
    return (b->attributes & BATCH_TRANSACTIONAL) == 0 ||
           (txn.first_offset >= 0 && batch_last_offset(b) >= txn.first_offset);
}

/* Producer state that is rebuilt from the log has the last batches. */
static void compare_producers(struct world *w)
{
    struct producers learnt;
    struct batch b;
    producers_init(&learnt, 1);
    for (struct bytes rest = buf_bytes(&w->log); next(&rest, &b);) {
        producers_apply(&learnt, &b, 0);
    }
    for (unsigned p = 0; p < PRODUCERS; p++) {
        for (unsigned i = 0; i < WINDOW; i++) {
            if (w->sent[p][i].batch.len > 0) {
                assert_int_equal(batch_parse(buf_bytes(&w->sent[p][i].batch), &b), KAFKA_NONE);
                struct producer_match verdict = producers_match(&learnt, WHOLE_LOG, &b);
                assert_int_equal(verdict.standing == STANDING_DUPLICATE,
                                 may_come_again(&learnt, &b));
                assert_true(verdict.standing != STANDING_DUPLICATE ||
                            verdict.base_offset == b.base_offset);
            }
        }
    }
    producers_release(&learnt);
}

static void run(uint64_t seed)
{
    struct world w = { .now_ms = 1000000 };
    prng_init(&w.prng, seed);
    producers_init(&w.producers, seed);
    for (unsigned round = 0; round < 12; round++) {
        grow(&w);
        w.purge_limit = prng_percent(&w.prng, 50)
                            ? INT64_MAX
                            : (int64_t)prng_below(&w.prng, (uint64_t)w.end + 1);
        int64_t known = compact(&w);
        int64_t purged = w.purged;
        learn_forgotten(&w);
        assert_true(w.purged >= purged);
        expect_gone(&w, known);
        compare(&w, known);
        compare_producers(&w);
        w.dirty = known;
    }
    for (unsigned p = 0; p < PRODUCERS; p++) {
        for (unsigned i = 0; i < WINDOW; i++) {
            buf_release(&w.sent[p][i].batch);
        }
    }
    producers_release(&w.producers);
    buf_release(&w.log);
    free(w.records);
}

static void random_logs(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 300; seed++) {
        run(seed);
    }
}

/* A replica that catches up copies a tombstone whose horizon the leader has set long ago. Its
 * readers can see the deleted record until it compacts, and need their time from then on. */
static void a_copied_tombstone_gets_a_new_horizon(void **state)
{
    struct world w = { .now_ms = 1000000, .purge_limit = INT64_MAX };
    struct batch_builder builder;
    (void)state;
    prng_init(&w.prng, 1);
    producers_init(&w.producers, 1);
    batch_builder_init(&builder);
    batch_builder_add(&builder, 0, bytes_of("k", 1), bytes_of(NULL, 0), bytes_of(NULL, 0), 0);
    append(&w, batch_builder_finish(&builder));
    compact(&w); /* by the leader: the replica's `dirty` stays */
    w.now_ms += RETENTION_MS;
    for (unsigned i = 0; i <= 2; i++, w.now_ms += RETENTION_MS / 2) {
        w.dirty = compact(&w);
        learn_forgotten(&w);
        assert_int_equal(w.purged, i < 2 ? 0 : 1);
    }
    batch_builder_release(&builder);
    producers_release(&w.producers);
    buf_release(&w.log);
}

/* ---- one producer -----------------------------------------------------------------------------*/

/* All have the same key. */
static struct batch add_one(struct world *w, int64_t producer, int32_t sequence)
{
    struct batch_builder builder;
    struct batch b;
    size_t at = w->log.len;
    batch_builder_init(&builder);
    builder.producer_id = producer;
    builder.producer_epoch = producer >= 0 ? 0 : -1;
    builder.base_sequence = sequence;
    batch_builder_add(&builder, 0, bytes_of("k", 1), bytes_of("v", 1), bytes_of(NULL, 0), 0);
    append(w, batch_builder_finish(&builder));
    batch_builder_release(&builder);
    assert_int_equal(batch_parse(bytes_of(w->log.data + at, w->log.len - at), &b), KAFKA_NONE);
    return b;
}

/* It has sent more than is remembered of it, and nothing of that is committed, nor compacted. When
 * all that is cut off, the next batch must still be the next one. */
static void a_producer_is_known_when_its_last_batches_are_cut(void **state)
{
    enum { COMPACTED = 3 };
    struct world w = { 0 };
    struct buf kept = { 0 };
    struct producers left;
    struct compaction c;
    struct batch b;
    (void)state;
    producers_init(&w.producers, 1);
    producers_init(&left, 1);
    add_one(&w, 0, 0);
    add_one(&w, 0, 1);
    add_one(&w, -1, -1); /* replaces both */
    size_t compacted = w.log.len;
    for (int32_t i = 0; i < WINDOW; i++) {
        add_one(&w, 0, 2 + i);
    }
    const struct compaction_config config = { .n_keys_max = 10, .load = 0.9, .seed = 1 };
    compaction_init(&c, &config, 0, &w.producers, NULL, 0);
    for (size_t at = 0; at < compacted; at += b.raw.len) {
        assert_int_equal(batch_parse(bytes_of(w.log.data + at, compacted - at), &b), KAFKA_NONE);
        assert_int_equal(compaction_learn(&c, &b), COMPACTION_CONTINUE);
    }
    assert_int_equal(c.known, COMPACTED);
    for (size_t at = 0; at < compacted; at += b.raw.len) {
        assert_int_equal(batch_parse(bytes_of(w.log.data + at, compacted - at), &b), KAFKA_NONE);
        compaction_keep(&c, &b, false, &kept);
    }
    for (size_t at = 0; at < kept.len; at += b.raw.len) {
        assert_int_equal(batch_parse(bytes_of(kept.data + at, kept.len - at), &b), KAFKA_NONE);
        assert_int_not_equal(b.base_offset, 0); /* that one is not needed */
        producers_apply(&left, &b, 0);
    }
    b = add_one(&w, 0, 2 + WINDOW);
    b.base_sequence = 2;
    struct producer_match verdict = producers_match(&left, WHOLE_LOG, &b);
    assert_false(verdict.standing == STANDING_UNKNOWN);
    assert_int_equal(standing_error(verdict.standing), KAFKA_NONE);
    compaction_release(&c);
    producers_release(&left);
    producers_release(&w.producers);
    for (unsigned i = 0; i < WINDOW; i++) {
        buf_release(&w.sent[0][i].batch);
    }
    buf_release(&kept);
    buf_release(&w.log);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(random_logs),
        cmocka_unit_test(a_copied_tombstone_gets_a_new_horizon),
        cmocka_unit_test(a_producer_is_known_when_its_last_batches_are_cut),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
