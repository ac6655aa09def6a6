/* What a log knows of its transactions: which were aborted, and up to where all is decided; also
 * after restarts, cuts and compactions, and when its files have been lost. */
#include "store_fixture.h"

#include "storage/transactions/log_txns.h"
#include "../../support/txn.h"

#include <chronik/base/crc32c.h>
#include <chronik/storage/kafka_files.h>

enum { A = 7, B = 8 };

static const struct log_config SMALL = {
    .segment_bytes = 400,
    .segment_ms = INT64_MAX,
    .segment_index_bytes = 10000,
    .index_interval_bytes = 300,
    .retention_ms = -1,
    .retention_bytes = -1,
    .compact = true,
    .max_compaction_lag_ms = INT64_MAX,
    .delete_retention_ms = 0,
};

static int64_t put(struct fixture *fx, int64_t producer, int n)
{
    return txn_put(fx->log, producer, n, "key", "value");
}

static int64_t end(struct fixture *fx, int64_t producer, bool committed)
{
    return txn_end(fx->log, producer, committed);
}

struct expected {
    int64_t producer, first;
};

static void expect_aborted(const struct log *log, int64_t from, int64_t to,
                           const struct expected *expected, size_t n_expected)
{
    size_t n;
    struct aborted_txn *found = log_aborted(log, from, to, &n);
    assert_int_equal(n, n_expected);
    for (size_t i = 0; i < n; i++) {
        assert_int_equal(found[i].producer_id, expected[i].producer);
        assert_int_equal(found[i].first, expected[i].first);
    }
    free(found);
}

#define ABORTED(log, from, to, ...)                                                                \
    expect_aborted(log, from, to, (const struct expected[]){ __VA_ARGS__ },                        \
                   sizeof((const struct expected[]){ __VA_ARGS__ }) / sizeof(struct expected))
#define NONE_ABORTED(log, from, to) expect_aborted(log, from, to, NULL, 0)

/* A 0 to 4, B 5 to 9, A 10 to 14; B aborts at 15, A at 16. */
static void interleave(struct fixture *fx)
{
    fixture_open(fx);
    put(fx, A, 5);
    put(fx, B, 5);
    put(fx, A, 5);
    assert_int_equal(end(fx, B, false), 15);
    assert_int_equal(end(fx, A, false), 16);
    put(fx, -1, 3);
    fixture_run_durable(fx, fx->log);
}

static void expect_interleaved(struct log *log)
{
    ABORTED(log, 0, 20, { A, 0 }, { B, 5 });
    ABORTED(log, 0, 5, { A, 0 });
    ABORTED(log, 7, 20, { A, 0 }, { B, 5 });
    ABORTED(log, 16, 20, { A, 0 });
    NONE_ABORTED(log, 17, 20);
}

static void interleaved_aborts_are_listed_in_order(void **state)
{
    struct fixture *fx = *state;
    interleave(fx);
    expect_interleaved(fx->log);
    fixture_close(fx);
}

static void all_is_decided_up_to_the_first_open_transaction(void **state)
{
    struct fixture *fx = *state;
    fixture_open(fx);
    put(fx, -1, 3);
    put(fx, A, 2); /* 3, 4 */
    put(fx, B, 2); /* 5, 6 */
    assert_int_equal(log_last_stable_offset(fx->log, 2), 2);
    assert_int_equal(log_last_stable_offset(fx->log, 7), 3);
    end(fx, B, true); /* 7 */
    assert_int_equal(log_last_stable_offset(fx->log, 8), 3);
    end(fx, A, true);                                        /* 8 */
    assert_int_equal(log_last_stable_offset(fx->log, 8), 3); /* its marker is not committed */
    assert_int_equal(log_last_stable_offset(fx->log, 9), 9);
    fixture_close(fx);
}

static void files_are_as_apache_kafkas(void **state)
{
    static const uint8_t EXPECTED[] = {
        0, 0, 0,  0, 0, 0, 0, 0, 0, B, 0, 0, 0, 0,  0, 0, 0, 5, 0, 0, 0, 0,  0,
        0, 0, 15, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0,  0, 0, 0, 0, 0, 0, A, 0,  0,
        0, 0, 0,  0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 16, 0, 0, 0, 0, 0, 0, 0, 17,
    };
    struct fixture *fx = *state;
    interleave(fx);
    fixture_close(fx);
    struct buf file = fixture_load(fx, "t-0/00000000000000000000.txnindex");
    assert_int_equal(file.len, sizeof EXPECTED);
    assert_memory_equal(file.data, EXPECTED, sizeof EXPECTED);
    buf_release(&file);
}

static void a_restart_changes_nothing(void **state)
{
    struct fixture *fx = *state;
    interleave(fx);
    put(fx, A, 1); /* 20 */
    fixture_close(fx);
    fixture_open(fx);
    expect_interleaved(fx->log);
    assert_int_equal(log_last_stable_offset(fx->log, 21), 20);
    end(fx, A, false); /* 21: known from the journal only */
    fixture_run_durable(fx, fx->log);
    fixture_crash(fx);
    fixture_open(fx);
    expect_interleaved(fx->log);
    ABORTED(fx->log, 17, 22, { A, 20 });
    assert_int_equal(log_last_stable_offset(fx->log, 22), 22);
    fixture_close(fx);
}

/* ---- lost files -------------------------------------------------------------------------------*/

/* With this producer, the 24 bits of the index's CRC are the same after one entry and after two. */
static void a_crc_that_matches_early_loses_no_entry(void **state)
{
    const int64_t producers[] = { 7, 14062954 };
    struct fixture *fx = *state;
    fixture_open(fx);
    for (size_t i = 0; i < countof(producers); i++) {
        put(fx, producers[i], 1);
        end(fx, producers[i], false);
    }
    fixture_close(fx);
    fixture_open(fx);
    ABORTED(fx->log, 0, 4, { producers[0], 0 }, { producers[1], 2 });
    fixture_close(fx);
}

static bool is_sure(struct fixture *fx)
{
    return !log_is_searching_txns(fx->log);
}

/* Reads from an offset on as a read_committed consumer does. */
static bool knows(struct fixture *fx, int64_t offset)
{
    struct log_read read = { .offset = offset, .below = INT64_MAX, .max_bytes = MIB(1) };
    assert_int_equal(fixture_read_once(fx, fx->log, &read), 0);
    bool known = log_knows_aborted(fx->log, offset, &read.batches);
    chain_release(&read.batches);
    return known;
}

static void a_lost_or_damaged_file_is_built_again(void **state)
{
    static const char NAME[] = "t-0/00000000000000000000.txnindex";
    struct fixture *fx = *state;
    interleave(fx);
    fixture_close(fx);
    for (unsigned damage = 0; damage < 2; damage++) {
        struct buf file = fixture_load(fx, NAME);
        file.data[20] ^= 4;
        file.len = damage == 0 ? file.len : 0;
        fixture_save(fx, NAME, &file);
        buf_release(&file);
        fixture_open(fx);
        assert_true(knows(fx, 17)); /* there are no transactions */
        assert_false(knows(fx, 0));
        assert_true(log_txn_index_was_rejected(fx->log));
        assert_int_equal(log_decided_end(fx->log, 20), 0);
        assert_int_equal(log_last_stable_offset(fx->log, 20), 20);
        fixture_run(fx, is_sure);
        assert_int_equal(log_decided_end(fx->log, 20), 20);
        assert_true(knows(fx, 0));
        expect_interleaved(fx->log);
        fixture_close(fx);
    }
    fixture_open(fx);
    assert_true(knows(fx, 0));
    expect_interleaved(fx->log);
    fixture_close(fx);
}

static bool is_damaged(struct fixture *fx)
{
    return log_damage(fx->log) != NULL;
}

/* A marker may lie behind the damage: what it aborts must not count as committed. */
static void nothing_is_known_of_a_damaged_log(void **state)
{
    static const char LOG[] = "t-0/00000000000000000000.log";
    struct fixture *fx = *state;
    struct buf none = { 0 };
    interleave(fx);
    fixture_close(fx);
    fixture_save(fx, "t-0/00000000000000000000.txnindex", &none);
    struct buf file = fixture_load(fx, LOG);
    file.data[file.len - 1] ^= 1;
    fixture_save(fx, LOG, &file);
    buf_release(&file);
    fixture_open(fx);
    assert_false(knows(fx, 0));
    fixture_run(fx, is_damaged);
    assert_false(knows(fx, 0));
    assert_int_equal(log_decided_end(fx->log, 20), 0);
    assert_int_equal(log_last_stable_offset(fx->log, 20), 20);
    fixture_close(fx);
}

static void a_log_without_transactions_is_searched_once(void **state)
{
    struct fixture *fx = *state;
    struct buf none = { 0 };
    interleave(fx);
    put(fx, -1, 2); /* 20, 21 */
    fixture_run_durable(fx, fx->log);
    fixture_close(fx);
    fixture_save(fx, "t-0/00000000000000000000.txnindex", &none);
    fixture_open(fx);
    assert_int_equal(log_move_start(fx->log, 17, fixture_done, fx), 0);
    fixture_run_done(fx);
    assert_true(knows(fx, 20)); /* but not what lies before */
    assert_int_equal(fx->log->aborted_from, 22);
    assert_true(knows(fx, 17));
    for (unsigned life = 0; life < 2; life++) {
        assert_int_equal(fx->log->aborted_from, 0);
        fixture_close(fx);
        fixture_open(fx);
    }
    fixture_close(fx);
}

/* ---- cuts -------------------------------------------------------------------------------------*/

static void a_cut_marker_opens_its_transaction_again(void **state)
{
    struct fixture *fx = *state;
    interleave(fx);
    for (unsigned life = 0; life < 2; life++) {
        assert_int_equal(log_truncate(fx->log, 16, fixture_done, fx), 0);
        fixture_run_done(fx);
        assert_int_equal(log_last_stable_offset(fx->log, 16), 0);
        ABORTED(fx->log, 0, 16, { B, 5 });
        if (life == 0) {
            assert_int_equal(end(fx, A, true), 16);
            put(fx, -1, 3);
            fixture_run_durable(fx, fx->log);
            fixture_crash(fx);
            fixture_open(fx);
            assert_int_equal(log_last_stable_offset(fx->log, 20), 20);
            ABORTED(fx->log, 0, 20, { B, 5 });
        }
    }
    fixture_close(fx);
}

static void deleted_records_take_their_transactions_with_them(void **state)
{
    struct fixture *fx = *state;
    interleave(fx);
    put(fx, A, 1); /* 20 */
    fixture_run_durable(fx, fx->log);
    assert_int_equal(log_move_start(fx->log, 10, NULL, NULL), 0);
    ABORTED(fx->log, 10, 20, { A, 0 }, { B, 5 });
    assert_int_equal(log_move_start(fx->log, 21, fixture_done, fx), 0);
    fixture_run_done(fx);
    assert_int_equal(log_last_stable_offset(fx->log, 21),
                     21); /* it is open, and its marker ends it */
    put(fx, -1, 1);
    assert_int_equal(log_last_stable_offset(fx->log, 22), 21);
    end(fx, A, true);
    assert_int_equal(log_last_stable_offset(fx->log, 23), 23);
    fixture_close(fx);
}

/* ---- compaction -------------------------------------------------------------------------------*/

/* The offsets that a reader of what is committed sees, as clients work them out. */
static size_t read_committed(struct fixture *fx, int64_t *ret_offsets, size_t max)
{
    int64_t at = log_start_offset(fx->log), end_offset = log_end(fx->log);
    size_t n = 0;
    while (at < end_offset) {
        struct log_read read = {
            .offset = at, .below = end_offset, .max_bytes = 1, .at_least_one = true
        };
        struct batch b;
        struct record_iter it;
        struct record record;
        size_t n_aborted;
        assert_int_equal(fixture_read_once(fx, fx->log, &read), 0);
        struct buf bytes = { 0 };
        chain_copy(&read.batches, buf_reserve(&bytes, read.batches.len));
        bytes.len = read.batches.len;
        assert_int_equal(batch_parse(buf_bytes(&bytes), &b), KAFKA_NONE);
        struct aborted_txn *aborted = log_aborted(fx->log, at, read.next, &n_aborted);
        bool hidden = (b.attributes & BATCH_CONTROL) != 0;
        for (size_t i = 0; i < n_aborted; i++) {
            /* until a marker says so, and there is none in one batch */
            hidden |= aborted[i].producer_id == b.producer_id && aborted[i].first <= b.base_offset;
        }
        assert_int_equal(record_iter_init(&it, &b, MIB(1), NULL), 0);
        while (!hidden && record_iter_next(&it, &record)) {
            assert_true(n < max);
            ret_offsets[n++] = record.offset;
        }
        free(aborted);
        buf_release(&bytes);
        chain_release(&read.batches);
        at = read.next;
    }
    return n;
}

static void compaction_hides_no_committed_record(void **state)
{
    struct fixture *fx = *state;
    int64_t offsets[16];
    fixture_open(fx);
    log_configure(fx->log, &SMALL);
    txn_put(fx->log, A, 1, "x", "aborted");   /* 0 */
    end(fx, A, false);                        /* 1 */
    txn_put(fx->log, A, 1, "y", "committed"); /* 2 */
    end(fx, A, true);                         /* 3 */
    for (int i = 0; i < 8; i++) {
        txn_put(fx->log, -1, 1, "z", "more, so that segments are closed"); /* up to 11 */
    }
    fixture_run_durable(fx, fx->log);
    size_t n = read_committed(fx, offsets, countof(offsets));
    assert_int_equal(n, 9);
    while (n == 9) { /* a checkpoint has to know the segments first */
        fixture_compact(fx);
        fixture_run_ms(fx, 5);
        n = read_committed(fx, offsets, countof(offsets));
    }
    for (unsigned life = 0; life < 3; life++) {
        n = read_committed(fx, offsets, countof(offsets));
        assert_in_range(n, 2, 8);
        NONE_ABORTED(fx->log, 0, 12); /* else it would hide what its producer wrote later */
        assert_int_equal(offsets[0], 2);
        assert_int_equal(offsets[n - 1], 11);
        fixture_close(fx);
        fixture_open(fx);
        log_configure(fx->log, &SMALL);
        fixture_compact(fx); /* the markers may go now */
        fixture_run_ms(fx, 50);
    }
    fixture_close(fx);
}

enum { TABLE_KEYS = 39321 }; /* room for as many has fixture_compact() */

static const struct log_config LARGE = {
    .segment_bytes = MIB(4),
    .segment_ms = INT64_MAX,
    .segment_index_bytes = MIB(1),
    .index_interval_bytes = 4096,
    .retention_ms = -1,
    .retention_bytes = -1,
    .compact = true,
    .max_compaction_lag_ms = INT64_MAX,
};

/* One record for each of `n` keys, in batches of a thousand. */
static void put_keys(struct fixture *fx, int64_t producer, uint64_t first, uint64_t n)
{
    static const uint8_t VALUE[64];
    for (uint64_t key = first; key < first + n;) {
        struct batch_builder b;
        batch_builder_init(&b);
        b.producer_id = producer;
        b.producer_epoch = 0;
        b.base_sequence = 0;
        b.attributes = producer >= 0 ? BATCH_TRANSACTIONAL : 0;
        for (unsigned i = 0; i < 1000 && key < first + n; i++, key++) {
            batch_builder_add(&b, fx->now_ms, bytes_of(&key, sizeof key),
                              bytes_of(VALUE, sizeof VALUE), bytes_of(NULL, 0), 0);
        }
        txn_append(fx->log, &b);
        if (key % 8000 == 0 || key == first + n) {
            fixture_run_durable(fx, fx->log);
        }
    }
}

static void open_large(struct fixture *fx)
{
    fx->config.checkpoint_idle_ns = NS_PER_MS;
    fx->config.direct_bytes = MIB(1); /* large appends would have to wait for each other */
    fx->config.tail_bytes = fx->config.journal_bytes_max = MIB(64);
    fixture_open(fx);
    log_configure(fx->log, &LARGE);
}

/* Compacts until the log is smaller than `bytes`. Returns false if compaction makes no progress,
 * or runs again and again without getting there. */
static bool compact_below(struct fixture *fx, uint64_t bytes)
{
    const struct store *store = fx->store;
    unsigned n_idle = 0;
    while (n_idle < 400 && store->stats.compactions < 400 && log_size(fx->log) >= bytes) {
        uint64_t before = store->stats.cleaner_bytes;
        fixture_compact(fx);
        fixture_run_ms(fx, 5);
        n_idle = store->jobs == 0 && store->stats.cleaner_bytes == before ? n_idle + 1 : 0;
    }
    return log_size(fx->log) < bytes;
}

/* The table of keys is full before the first transaction is met. */
static void what_was_aborted_behind_the_compacted_part_stays_aborted(void **state)
{
    struct fixture *fx = *state;
    open_large(fx);
    put_keys(fx, -1, 0, 1000);
    put_keys(fx, -1, 0, TABLE_KEYS + 1000);
    int64_t aborted = txn_put(fx->log, A, 1, "x", "aborted");
    end(fx, A, false);
    put_keys(fx, -1, 0, 30000); /* closes the segment */
    assert_true(compact_below(fx, log_size(fx->log)));
    for (unsigned life = 0; life < 3; life++) {
        ABORTED(fx->log, aborted, aborted + 1, { A, aborted });
        fixture_close(fx);
        fixture_open(fx);
    }
    fixture_close(fx);
}

/* More keys in each segment than their table has room for. */
static void large_segments_with_transactions_are_compacted(void **state)
{
    struct fixture *fx = *state;
    open_large(fx);
    for (unsigned i = 0; i < 6; i++) {
        put_keys(fx, A, 0, TABLE_KEYS + 5000);
        end(fx, A, i != 3);
    }
    assert_true(compact_below(fx, 2 * LARGE.segment_bytes + MIB(1)));
    fixture_close(fx);
}

/* The flags of the first log in the checkpoint, as releases wrote them that forgot too much. */
static void forget_as_before(const struct fixture *fx)
{
    enum { CRC_AT = 8, CRC_FROM = 12, FLAGS_AT = 108, FLAG_KNOWN = 4 };
    struct buf image = fixture_load(fx, "chronik-checkpoint");
    store_be32(image.data + FLAGS_AT,
               (load_be32(image.data + FLAGS_AT) & (FLAG_KNOWN - 1)) | FLAG_KNOWN);
    store_be32(image.data + CRC_AT, crc32c(0, image.data + CRC_FROM, image.len - CRC_FROM));
    fixture_save(fx, "chronik-checkpoint", &image);
    buf_release(&image);
}

static bool has_record(struct fixture *fx, int64_t offset)
{
    struct log_read read = {
        .offset = offset, .below = INT64_MAX, .max_bytes = 1, .at_least_one = true
    };
    struct codec_scratch scratch = { 0 };
    struct buf bytes = { 0 };
    struct record record = { .offset = -1 };
    struct record_iter it;
    struct batch b;
    assert_int_equal(fixture_read_once(fx, fx->log, &read), 0);
    chain_copy(&read.batches, buf_reserve(&bytes, read.batches.len));
    assert_int_equal(batch_parse(bytes_of(bytes.data, read.batches.len), &b), KAFKA_NONE);
    assert_int_equal(record_iter_init(&it, &b, MIB(1), &scratch), 0);
    while (record.offset < offset && record_iter_next(&it, &record)) {
    }
    codec_scratch_release(&scratch);
    chain_release(&read.batches);
    buf_release(&bytes);
    return record.offset == offset;
}

/* Whether a reader or a compaction comes first. */
static void what_earlier_releases_have_forgotten_is_found_again(void **state)
{
    struct fixture *fx = *state;
    open_large(fx);
    put_keys(fx, -1, 0, 1000);
    put_keys(fx, -1, 0, TABLE_KEYS + 1000);
    int64_t aborted = txn_put(fx->log, A, 1, "x", "aborted");
    end(fx, A, false);
    put_keys(fx, -1, 0, 30000);
    assert_true(compact_below(fx, log_size(fx->log)));
    for (unsigned life = 0; life < 2; life++) {
        fixture_close(fx);
        forget_as_before(fx);
        fixture_open(fx);
        log_configure(fx->log, &LARGE);
        NONE_ABORTED(fx->log, 0, log_end(fx->log));
        assert_true(has_record(fx, aborted));
        if (life == 0) {
            assert_false(knows(fx, aborted));
            fixture_run(fx, is_sure);
            ABORTED(fx->log, aborted, aborted + 1, { A, aborted });
        } else {
            while (has_record(fx, aborted)) {
                fixture_compact(fx);
                fixture_run_ms(fx, 5);
            }
        }
    }
    fixture_close(fx);
}

static bool is_checkpointed(struct fixture *fx)
{
    return fx->store->checkpoints.first_change_ns == 0 && fx->store->checkpoints.running == NULL;
}

static void abort_some(struct fixture *fx, unsigned n)
{
    for (unsigned i = 0; i < n; i++) {
        put(fx, A, 1);
        end(fx, A, false);
    }
    fixture_run_durable(fx, fx->log);
    checkpoint_start(fx->store);
    fixture_run(fx, is_checkpointed);
}

/* The index of a segment grows, and is not written again as a whole. */
static void an_aborted_transaction_costs_the_same_after_many(void **state)
{
    enum { MANY = 5000 };
    struct fixture *fx = *state;
    fx->config.tail_bytes = fx->config.journal_bytes_max = MIB(64);
    fx->config.checkpoint_idle_ns = fx->config.checkpoint_max_ns = 3600 * NS_PER_S;
    fixture_open(fx);
    abort_some(fx, MANY);
    for (unsigned i = 0; i < 3; i++) {
        uint64_t before = fx->store->stats.checkpoint_bytes;
        abort_some(fx, 1);
        assert_in_range(fx->store->stats.checkpoint_bytes - before, 1, 2000);
    }
    fixture_crash(fx);
    fixture_open(fx);
    assert_true(knows(fx, 0));
    for (int64_t offset = 0; offset < log_end(fx->log); offset += 2) {
        ABORTED(fx->log, offset, offset + 1, { A, offset });
    }
    fixture_close(fx);
}

static void compaction_of_a_part_leaves_the_others_transactions(void **state)
{
    struct fixture *fx = *state;
    interleave(fx);
    log_txns_forget(log_txns(fx->log), 16, 20);
    ABORTED(fx->log, 0, 20, { B, 5 });
    fixture_close(fx);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        BOTH_BACKENDS(interleaved_aborts_are_listed_in_order),
        BOTH_BACKENDS(compaction_of_a_part_leaves_the_others_transactions),
        BOTH_BACKENDS(all_is_decided_up_to_the_first_open_transaction),
        BOTH_BACKENDS(files_are_as_apache_kafkas),
        BOTH_BACKENDS(a_restart_changes_nothing),
        BOTH_BACKENDS(a_crc_that_matches_early_loses_no_entry),
        BOTH_BACKENDS(a_lost_or_damaged_file_is_built_again),
        BOTH_BACKENDS(nothing_is_known_of_a_damaged_log),
        BOTH_BACKENDS(a_log_without_transactions_is_searched_once),
        BOTH_BACKENDS(a_cut_marker_opens_its_transaction_again),
        BOTH_BACKENDS(deleted_records_take_their_transactions_with_them),
        BOTH_BACKENDS(compaction_hides_no_committed_record),
        BOTH_BACKENDS(an_aborted_transaction_costs_the_same_after_many),
        BOTH_BACKENDS(what_was_aborted_behind_the_compacted_part_stays_aborted),
        BOTH_BACKENDS(large_segments_with_transactions_are_compacted),
        BOTH_BACKENDS(what_earlier_releases_have_forgotten_is_found_again),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
