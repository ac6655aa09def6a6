/* Repair of a damaged log: which batches are given up, and what takes their place. */
#include "store_fixture.h"

#include "storage/repair/salvage.h"
#include "storage/transactions/log_txns.h"

#define SEGMENT "t-0/00000000000000000000.log"

enum { BATCHES = 12, RECORDS = 3 };

static int64_t bad_block = -1; /* reads that cover this position fail */

int64_t __real_file_read_at(struct file *file, void *to, size_t len, uint64_t at);
int64_t __wrap_file_read_at(struct file *file, void *to, size_t len, uint64_t at);

int64_t __wrap_file_read_at(struct file *file, void *to, size_t len, uint64_t at)
{
    if (bad_block >= (int64_t)at && bad_block < (int64_t)(at + len)) {
        return -EIO;
    }
    return __real_file_read_at(file, to, len, at);
}

struct outcome {
    struct log_repair repair;
    struct fixture *fx;
    struct lost_range first;
    int64_t kept_bytes;
};

static void repaired(struct log_repair *repair, int error)
{
    struct outcome *o = container_of(repair, struct outcome, repair);
    o->first = repair->n_lost > 0 ? repair->lost[0] : (struct lost_range){ 0 };
    o->kept_bytes = repair->kept != NULL ? file_length(repair->kept) : 0;
    fixture_done(o->fx, error);
}

static void begin(struct fixture *fx, struct outcome *o, bool gives_up)
{
    o->fx = fx;
    o->repair.done = repaired;
    o->repair.gives_up = gives_up;
    fx->done = false;
    log_repair(fx->log, &o->repair);
}

static bool is_done(struct fixture *fx)
{
    return fx->done;
}

static int run(struct fixture *fx, struct outcome *o, bool gives_up)
{
    begin(fx, o, gives_up);
    fixture_run(fx, is_done);
    fx->done = false;
    return fx->done_error;
}

static struct outcome repair_all(struct fixture *fx)
{
    struct outcome o = { 0 };
    assert_int_equal(run(fx, &o, false), 0);
    assert_non_null(log_damage(fx->log));
    assert_int_equal(run(fx, &o, true), 0);
    assert_null(log_damage(fx->log));
    assert_int_equal(store_damaged_logs(fx->store), 0);
    return o;
}

/* Leaves a closed store with equal batches in one segment, and returns their length. */
static size_t fill(struct fixture *fx, size_t record_len)
{
    fixture_open(fx);
    for (unsigned i = 0; i < BATCHES; i++) {
        assert_int_equal(fixture_append(fx, fx->log, i * RECORDS, RECORDS, record_len), 0);
        fixture_run_durable(fx, fx->log);
    }
    size_t len = log_size(fx->log) / BATCHES;
    fixture_close(fx);
    return len;
}

static void flip(const struct fixture *fx, size_t at)
{
    struct buf content = fixture_load(fx, SEGMENT);
    content.data[at] ^= 1;
    fixture_save(fx, SEGMENT, &content);
    buf_release(&content);
}

/* Every offset but [first, end) has its record. */
static void expect_all_but(struct fixture *fx, int64_t first, int64_t end)
{
    struct ids ids = fixture_read(fx, fx->log, 0, MIB(1));
    assert_int_equal(ids.error, 0);
    assert_int_equal(ids.n, log_end(fx->log) - (end - first));
    for (size_t i = 0; i < ids.n; i++) {
        assert_int_equal(ids.id[i], ids.offset[i]);
        assert_true(ids.offset[i] < first || ids.offset[i] >= end);
    }
    ids_release(&ids);
}

/* Walks a segment in memory, which has exactly one unreadable range. */
static struct lost_range only_loss(struct bytes segment, int64_t end)
{
    struct epoch_entry epoch = { .epoch = 1 };
    const struct epochs epochs = { .entries = &epoch, .n = 1 };
    struct salvage s = { .limit = segment.len, .end = end, .epochs = &epochs };
    struct lost_range lost = { 0 };
    unsigned n = 0;
    buf_put(&s.window, segment.data, segment.len);
    for (struct batch b; s.at < s.limit;) {
        n += !salvage_next(&s, &b, &lost);
    }
    salvage_release(&s);
    assert_int_equal(n, 1);
    return lost;
}

/* With batches of 128 bytes, a flipped bit of a length can lead exactly to a later batch. */
static void any_flipped_bit_costs_exactly_its_batch(void **state)
{
    enum { LEN = 128 };
    struct buf segment = { 0 };
    for (unsigned i = 0; i < BATCHES; i++) {
        struct buf batch = fixture_batch(*state, i, 1, 59);
        assert_int_equal(batch.len, LEN);
        batch_stamp(batch.data, i, 1);
        buf_put(&segment, batch.data, batch.len);
        buf_release(&batch);
    }
    for (size_t bit = 0; bit < segment.len * 8; bit++) {
        segment.data[bit / 8] ^= (uint8_t)(1 << bit % 8);
        struct lost_range lost = only_loss(buf_bytes(&segment), BATCHES);
        assert_int_equal(lost.first, bit / 8 / LEN);
        assert_int_equal(lost.end, lost.first + 1);
        assert_int_equal(lost.bytes, LEN);
        segment.data[bit / 8] ^= (uint8_t)(1 << bit % 8);
    }
    buf_release(&segment);
}

static void a_batch_inside_a_value_is_not_salvaged(void **state)
{
    struct buf inner = fixture_batch(*state, 0, 1, 20);
    struct batch_builder outer;
    batch_builder_init(&outer);
    batch_builder_add(&outer, 0, bytes_of(NULL, 0), buf_bytes(&inner), bytes_of(NULL, 0), 0);
    struct bytes raw = batch_builder_finish(&outer);
    outer.out.data[BATCH_HEADER] ^= 1;
    assert_int_equal(only_loss(raw, 1).bytes, raw.len);
    batch_builder_release(&outer);
    buf_release(&inner);
}

static void the_last_batch_of_a_long_segment_is_given_up(void **state)
{
    struct fixture *fx = *state;
    size_t len = fill(fx, KIB(100));
    flip(fx, BATCHES * len - 5);
    fixture_open(fx);
    struct outcome o = repair_all(fx);
    assert_int_equal(o.first.first, (BATCHES - 1) * RECORDS);
    assert_int_equal(o.first.end, BATCHES * RECORDS);
    assert_int_equal(o.kept_bytes, len);
    assert_int_equal(fixture_append(fx, fx->log, BATCHES * RECORDS, RECORDS, 20), 0);
    fixture_run_durable(fx, fx->log);
    expect_all_but(fx, o.first.first, o.first.end);
    fixture_crash(fx);
    fixture_open(fx);
    assert_int_equal(store_damaged_logs(fx->store), 0);
    expect_all_but(fx, o.first.first, o.first.end);
    fixture_close(fx);
}

static void a_bad_block_costs_only_the_batches_in_it(void **state)
{
    struct fixture *fx = *state;
    size_t len = fill(fx, 1000);
    fixture_open(fx);
    bad_block = 2 * FILE_BLOCK;
    struct outcome o = repair_all(fx);
    bad_block = -1;
    assert_int_equal(o.first.first, 2 * FILE_BLOCK / len * RECORDS);
    assert_int_equal(o.first.end, (3 * FILE_BLOCK / len + 1) * RECORDS);
    expect_all_but(fx, o.first.first, o.first.end);
    fixture_close(fx);
}

static void only_the_named_offsets_are_given_up(void **state)
{
    struct fixture *fx = *state;
    struct outcome o = { 0 };
    size_t len = fill(fx, 20);
    flip(fx, len - 5);
    fixture_open(fx);
    assert_int_equal(run(fx, &o, false), 0);
    flip(fx, 5 * len - 5);
    assert_int_equal(run(fx, &o, true), -ESTALE);
    assert_int_equal(log_size(fx->log), BATCHES * len);
    assert_non_null(log_damage(fx->log));
    fixture_close(fx);
}

static void a_segment_that_is_removed_while_open_is_damage(void **state)
{
    struct fixture *fx = *state;
    char *path = mem_sprintf("%s/" SEGMENT, fx->dir);
    fill(fx, 20);
    fixture_open(fx);
    assert_int_equal(file_remove(path), 0);
    struct ids ids = fixture_read(fx, fx->log, 0, MIB(1));
    assert_int_equal(ids.error, -EIO);
    assert_ptr_equal(fx->damaged, fx->log);
    assert_int_equal(repair_all(fx).first.end, BATCHES * RECORDS);
    expect_all_but(fx, 0, BATCHES * RECORDS);
    fixture_close(fx);
    ids_release(&ids);
    free(path);
}

/* Without its checkpoint the log ends at the damaged batch. */
static void batches_after_the_damage_survive_restarts(void **state)
{
    struct fixture *fx = *state;
    char *checkpoint = mem_sprintf("%s/" CHECKPOINT_FILE, fx->dir);
    size_t len = fill(fx, 20);
    flip(fx, 2 * len - 5);
    assert_int_equal(file_remove(checkpoint), 0);
    fixture_open(fx);
    fixture_close(fx);
    fixture_open(fx);
    assert_int_equal(fixture_append(fx, fx->log, RECORDS, RECORDS, 20), 0);
    fixture_run_durable(fx, fx->log);
    fixture_crash(fx);
    fixture_open(fx);
    assert_int_equal(repair_all(fx).kept_bytes, (BATCHES - 1) * len);
    fixture_close(fx);
    free(checkpoint);
}

static bool is_verified(struct fixture *fx)
{
    return !log_is_suspect(fx->log);
}

static void damage_is_remembered_until_the_file_is_restored(void **state)
{
    struct fixture *fx = *state;
    fill(fx, 20);
    flip(fx, 100);
    fixture_open(fx);
    struct ids ids = fixture_read(fx, fx->log, 0, MIB(1));
    assert_int_equal(ids.error, -EIO);
    ids_release(&ids);
    for (unsigned restored = 0; restored < 2; restored++) {
        fixture_close(fx);
        if (restored) {
            flip(fx, 100);
        }
        fixture_open(fx);
        assert_int_equal(store_damaged_logs(fx->store), 1);
        assert_null(log_damage(fx->log)); /* it may lead */
        store_verify_suspects(fx->store);
        fixture_run(fx, is_verified);
        assert_int_equal(log_damage(fx->log) == NULL, restored);
        assert_int_equal(store_damaged_logs(fx->store), !restored);
    }
    fixture_close(fx);
}

/* Stops ever later, by turns as a kill would and cleanly, with appends during the repair. */
static void a_stop_during_a_repair_loses_nothing_else(void **state)
{
    struct fixture *fx = *state;
    size_t len = fill(fx, 20);
    flip(fx, 2 * len - 5);
    fixture_open(fx);
    for (unsigned round = 0;; round++) {
        struct outcome o = { 0 };
        assert_int_equal(run(fx, &o, false), 0);
        if (o.repair.n_lost == 0) {
            break;
        }
        begin(fx, &o, true);
        for (unsigned i = 0; i < round * round / 4; i++) {
            assert_int_equal(fixture_append(fx, fx->log, (uint64_t)log_end(fx->log), 1, 20), 0);
            fixture_run_durable(fx, fx->log);
        }
        int64_t end = log_end(fx->log);
        (round % 2 == 0 ? fixture_crash : fixture_close)(fx);
        assert_null(o.repair.op);
        fixture_open(fx);
        assert_int_equal(log_end(fx->log), end);
    }
    expect_all_but(fx, RECORDS, 2 * RECORDS);
    fixture_close(fx);
}

/* Appends a batch of producer 7: 'd' a record, 'c' a commit marker, 'a' an abort marker. */
static void append_txn(struct fixture *fx, char kind)
{
    struct batch_builder b;
    struct log_append append = { .leader_epoch = 1, .mode = APPEND_ASSIGN, .log_append_ms = -1 };
    batch_builder_init(&b);
    b.producer_id = 7;
    b.producer_epoch = 0;
    if (kind == 'd') {
        b.attributes = BATCH_TRANSACTIONAL;
        b.base_sequence = (int32_t)log_end(fx->log);
        batch_builder_add(&b, 0, bytes_of(NULL, 0), bytes_of("12345678", 8), bytes_of(NULL, 0), 0);
    }
    append.batches =
        kind == 'd' ? batch_builder_finish(&b) : batch_build_marker(&b, kind == 'c', 0, 0);
    assert_int_equal(log_append(fx->log, &append), 0);
    batch_builder_release(&b);
}

static void lost_markers_are_written_anew(void **state)
{
    static const char BEFORE[] = "dcdadadcdcdaddcdcdd";
    static const char DAMAGE[] = " x   x   xxx x  x x";
    static const char RESULT[] = "dcdadadcdc-ad-cdcd-";
    struct fixture *fx = *state;
    size_t ends[sizeof BEFORE], n_aborted;
    fixture_open(fx);
    for (size_t i = 0; BEFORE[i] != 0; i++) {
        append_txn(fx, BEFORE[i]);
        ends[i] = log_size(fx->log);
    }
    fixture_run_durable(fx, fx->log);
    fixture_close(fx);
    fixture_open(fx);
    for (size_t i = 0; DAMAGE[i] != 0; i++) {
        if (DAMAGE[i] == 'x') {
            flip(fx, ends[i] - 2);
        }
    }
    repair_all(fx);
    fixture_crash(fx);
    fixture_open(fx);
    free(log_aborted(fx->log, 0, log_end(fx->log), &n_aborted));
    assert_int_equal(n_aborted, 3);
    fixture_close(fx);

    char found[sizeof RESULT] = "";
    struct buf content = fixture_load(fx, SEGMENT);
    struct batch b;
    for (size_t at = 0; at < content.len; at += b.raw.len) {
        assert_int_equal(batch_parse(bytes_of(content.data + at, content.len - at), &b), 0);
        found[b.base_offset] =
            (char)(is_control_batch(&b) ? "?ac"[txn_marker_of(&b)] : "-d"[b.count]);
    }
    assert_string_equal(found, RESULT);
    buf_release(&content);
}

#define ONE_BACKEND(test)                                                                          \
    cmocka_unit_test_setup_teardown(test, fixture_set_up_threads, fixture_tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        ONE_BACKEND(any_flipped_bit_costs_exactly_its_batch),
        ONE_BACKEND(a_batch_inside_a_value_is_not_salvaged),
        BOTH_BACKENDS(the_last_batch_of_a_long_segment_is_given_up),
        ONE_BACKEND(a_bad_block_costs_only_the_batches_in_it),
        ONE_BACKEND(only_the_named_offsets_are_given_up),
        ONE_BACKEND(a_segment_that_is_removed_while_open_is_damage),
        ONE_BACKEND(batches_after_the_damage_survive_restarts),
        ONE_BACKEND(damage_is_remembered_until_the_file_is_restored),
        BOTH_BACKENDS(a_stop_during_a_repair_loses_nothing_else),
        ONE_BACKEND(lost_markers_are_written_anew),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
