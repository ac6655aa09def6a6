/* Torn writes and flipped bits: a journal that is cut at any byte of its last group loses nothing
 * that was acknowledged before; a bit that is flipped anywhere is put right, or reported as damage,
 * and never makes a record vanish or change silently. */
#include "store_fixture.h"

#include "storage/checkpoint/checkpoint_format.h"
#include "storage/internal.h"
#include "storage/journal/journal_format.h"

#include <chronik/base/crc32c.h>

#include <dirent.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <sys/syscall.h>
#include <sys/uio.h>

enum { GROUPS = 6, RECORDS = 4, STEP = 13 };

static const struct log_config SMALL = {
    .segment_bytes = 3000,
    .segment_ms = INT64_MAX,
    .segment_index_bytes = 10000,
    .index_interval_bytes = 200,
    .retention_ms = -1,
    .retention_bytes = -1,
};

/* A directory to be damaged again and again: the original, and a fixture over a copy of it. */
struct damage_case {
    struct fixture fx;
    char *original;
    uint64_t n; /* records in the log, ids from 0 on */
};

static void damage_case_init(struct damage_case *s)
{
    *s = (struct damage_case){ .original = NULL };
    fixture_init(&s->fx, LOOP_AUTO);
    s->fx.config.journal_bytes_max = MIB(1);
    s->fx.config.checkpoint_idle_ns = 3600 * NS_PER_S;
}

/* Appends a group of its own: RECORDS records in one batch, of a new producer. */
static void append_group(struct damage_case *s)
{
    assert_int_equal(
        fixture_append_producer(&s->fx, s->fx.log, s->n, RECORDS, 30, (int64_t)s->n, 0), 0);
    s->n += RECORDS;
    fixture_run_durable(&s->fx, s->fx.log);
}

/* What is in the directory now is the original. */
static void damage_case_keep(struct damage_case *s)
{
    s->original = mem_sprintf("%s-original", s->fx.dir);
    copy_tree(s->fx.dir, s->original);
}

static void damage_case_restore(struct damage_case *s)
{
    assert_int_equal(dir_remove_all(s->fx.dir), 0);
    copy_tree(s->original, s->fx.dir);
}

static void damage_case_release(struct damage_case *s)
{
    assert_int_equal(dir_remove_all(s->original), 0);
    free(s->original);
    fixture_release(&s->fx);
}

/* The last chunk of the journal with a group in it, and where its groups begin. */
struct chunk {
    char *name;
    struct buf bytes;
    size_t at[64], len[64];
    size_t n;
};

static struct chunk load_chunk(const struct fixture *fx)
{
    struct chunk found = { 0 };
    char *dir = mem_sprintf("%s/journal", fx->dir);
    struct dir_entry *entries;
    size_t n;
    assert_int_equal(dir_list(dir, &entries, &n), 0);
    for (size_t i = 0; i < n; i++) {
        struct chunk chunk = { .name = mem_sprintf("journal/%s", entries[i].name) };
        struct journal_chunk_header header;
        struct journal_group_header group;
        size_t at = JOURNAL_BLOCK;
        chunk.bytes = fixture_load(fx, chunk.name);
        bool begun = journal_chunk_decode(chunk.bytes.data, &header) == 0;
        while (begun && at < chunk.bytes.len &&
               journal_group_decode(chunk.bytes.data + at, &group)) {
            chunk.at[chunk.n] = at;
            chunk.len[chunk.n++] = JOURNAL_GROUP_HEADER + group.len;
            at = round_up(at + JOURNAL_GROUP_HEADER + group.len, JOURNAL_BLOCK);
        }
        struct chunk *other = chunk.n > found.n ? &found : &chunk;
        free(other->name);
        buf_release(&other->bytes);
        found = other == &found ? chunk : found;
    }
    dir_list_free(entries, n);
    free(dir);
    assert_true(found.n >= GROUPS);
    return found;
}

static void chunk_release(struct chunk *chunk)
{
    free(chunk->name);
    buf_release(&chunk->bytes);
}

/* A log that was appended to and killed: all in the journal, some of it in the segment as well. */
static void damage_case_killed(struct damage_case *s)
{
    damage_case_init(s);
    fixture_open(&s->fx);
    log_configure(s->fx.log, &SMALL);
    for (unsigned i = 0; i < GROUPS; i++) {
        append_group(s);
    }
    fixture_run_ms(&s->fx, 50);
    fixture_crash(&s->fx);
    damage_case_keep(s);
}

/* ---- the last group torn ----------------------------------------------------------------------*/

/* Opens a journal whose last group was only written in part: all before it must be there. */
static void check_torn(struct damage_case *s)
{
    fixture_open(&s->fx);
    assert_null(log_damage(s->fx.log));
    int64_t end = log_end(s->fx.log);
    assert_true(end == (int64_t)s->n || end == (int64_t)(s->n - RECORDS));
    fixture_expect(&s->fx, s->fx.log, 0, 0, (size_t)end);
    assert_int_equal(log_durable_end(s->fx.log), end);
    fixture_crash(&s->fx);
}

static void a_journal_cut_at_any_byte_of_its_last_group_keeps_all_before_it(void **state)
{
    struct damage_case s;
    (void)state;
    damage_case_killed(&s);
    struct chunk chunk = load_chunk(&s.fx);
    size_t at = chunk.at[chunk.n - 1], len = chunk.len[chunk.n - 1];
    for (size_t cut = 0; cut < len; cut += test_share()) {
        damage_case_restore(&s);
        struct buf torn = { 0 };
        buf_put(&torn, chunk.bytes.data, chunk.bytes.len);
        memset(torn.data + at + cut, 0, round_up(len, JOURNAL_BLOCK) - cut);
        fixture_save(&s.fx, chunk.name, &torn);
        buf_release(&torn);
        check_torn(&s);
    }
    chunk_release(&chunk);
    damage_case_release(&s);
}

static void sectors_of_the_last_group_may_arrive_in_any_order(void **state)
{
    struct damage_case s;
    struct prng prng;
    (void)state;
    damage_case_init(&s);
    prng_init(&prng, 5);
    fixture_open(&s.fx);
    for (unsigned i = 0; i < GROUPS; i++) {
        append_group(&s);
    }
    assert_int_equal(fixture_append(&s.fx, s.fx.log, s.n, RECORDS, 3000), 0);
    s.n += RECORDS;
    fixture_run_durable(&s.fx, s.fx.log);
    fixture_crash(&s.fx);
    damage_case_keep(&s);
    struct chunk chunk = load_chunk(&s.fx);
    size_t at = chunk.at[chunk.n - 1], len = chunk.len[chunk.n - 1];
    for (unsigned round = 0; round < 60; round += test_share()) {
        damage_case_restore(&s);
        struct buf torn = { 0 };
        buf_put(&torn, chunk.bytes.data, chunk.bytes.len);
        for (size_t sector = 0; sector < len; sector += 512) {
            if (prng_percent(&prng, 40)) {
                prng_fill(&prng, torn.data + at + sector, 512);
            }
        }
        fixture_save(&s.fx, chunk.name, &torn);
        buf_release(&torn);
        check_torn(&s);
    }
    chunk_release(&chunk);
    damage_case_release(&s);
}

static void check_torn_off(struct damage_case *s)
{
    fixture_open(&s->fx);
    assert_false(store_recovery(s->fx.store)->damaged);
    assert_int_equal(log_end(s->fx.log), s->n - RECORDS);
    fixture_crash(&s->fx);
    check_torn(s);
}

/* Four bytes at `at` that make the CRC of a group `want`: it is linear in each bit. */
static void forge(uint8_t *group, size_t len, size_t at, uint32_t want)
{
    uint32_t difference[32], bits[32], x = 0;
    store_be32(group + at, 0);
    uint32_t rest = want ^ journal_group_crc(group, len);
    for (unsigned i = 0; i < 32; i++) {
        store_be32(group + at, UINT32_C(1) << i);
        difference[i] = journal_group_crc(group, len);
        store_be32(group + at, 0);
        difference[i] ^= journal_group_crc(group, len);
        bits[i] = UINT32_C(1) << i;
        for (unsigned j = 0; j < i; j++) { /* its highest bit is its own */
            uint32_t without = difference[i] ^ difference[j];
            bits[i] ^= without < difference[i] ? bits[j] : 0;
            difference[i] = min_u64(without, difference[i]);
        }
        for (unsigned j = i; j > 0 && difference[j] > difference[j - 1]; j--) {
            uint32_t d = difference[j], b = bits[j];
            difference[j] = difference[j - 1];
            bits[j] = bits[j - 1];
            difference[j - 1] = d;
            bits[j - 1] = b;
        }
    }
    for (unsigned i = 0; i < 32; i++) {
        if ((rest ^ difference[i]) < rest) {
            rest ^= difference[i];
            x ^= bits[i];
        }
    }
    store_be32(group + at, x);
    assert_int_equal(journal_group_crc(group, len), want);
}

/* Saves a chunk whose last group is torn so that its CRC is right but for one bit, that at `flip`;
 * four bytes at `free` may be anything. Both count from the group's start. */
static void save_unlucky(struct damage_case *s, struct chunk *chunk, size_t free, size_t flip)
{
    uint8_t *group = chunk->bytes.data + chunk->at[chunk->n - 1];
    group[flip] ^= 1;
    forge(group, chunk->len[chunk->n - 1], free, load_be32(group + 4));
    group[flip] ^= 1;
    damage_case_restore(s);
    fixture_save(&s->fx, chunk->name, &chunk->bytes);
}

static void a_torn_group_that_passes_for_a_flipped_bit_is_torn(void **state)
{
    enum { TORN_AT = 2048, TORN = 512 };
    struct damage_case s;
    struct prng prng;
    (void)state;
    damage_case_init(&s);
    prng_init(&prng, 6);
    fixture_open(&s.fx);
    for (unsigned i = 0; i < GROUPS; i++) {
        append_group(&s);
    }
    assert_int_equal(fixture_append(&s.fx, s.fx.log, s.n, RECORDS, 3000), 0);
    s.n += RECORDS;
    fixture_run_durable(&s.fx, s.fx.log);
    fixture_crash(&s.fx);
    damage_case_keep(&s);
    struct chunk chunk = load_chunk(&s.fx);
    prng_fill(&prng, chunk.bytes.data + chunk.at[chunk.n - 1] + TORN_AT, TORN);
    save_unlucky(&s, &chunk, TORN_AT, 200);
    check_torn_off(&s);
    chunk_release(&chunk);
    damage_case_release(&s);
}

/* What the chunk held before it was used again: whole batches, in the very same places. */
static void a_torn_group_with_whole_batches_of_earlier_days_is_torn(void **state)
{
    enum { UNUSED_AT = JOURNAL_GROUP_HEADER + 6, EPOCH_AT = JOURNAL_GROUP_HEADER + 12 };
    struct damage_case s;
    (void)state;
    damage_case_killed(&s);
    struct chunk chunk = load_chunk(&s.fx);
    size_t last = chunk.n - 1;
    assert_int_equal(chunk.len[last], chunk.len[last - 1]);
    memcpy(chunk.bytes.data + chunk.at[last] + JOURNAL_GROUP_HEADER,
           chunk.bytes.data + chunk.at[last - 1] + JOURNAL_GROUP_HEADER,
           chunk.len[last] - JOURNAL_GROUP_HEADER);
    save_unlucky(&s, &chunk, EPOCH_AT, UNUSED_AT);
    check_torn_off(&s);
    chunk_release(&chunk);
    damage_case_release(&s);
}

/* ---- flipped bits -----------------------------------------------------------------------------*/

/* Every record is there and right, or the log says that it is damaged; what is served is right. */
static void check_flipped(struct damage_case *s, bool must_repair)
{
    if (fixture_try_open(&s->fx) != 0) {
        fail_msg("%s", s->fx.message);
    }
    struct log *log = store_find(s->fx.store, &s->fx.topic, 0);
    assert_non_null(log);
    struct ids ids = fixture_read(&s->fx, log, log_start_offset(log), 500);
    bool whole = ids.error == 0 && ids.n == s->n && log_end(log) == (int64_t)s->n;
    for (size_t i = 0; i < ids.n; i++) {
        assert_int_equal(ids.id[i], (uint64_t)ids.offset[i]);
        assert_true(ids.id[i] < s->n);
    }
    if (must_repair || log_damage(log) == NULL) {
        assert_true(whole);
    }
    assert_true(ids.error == 0 || ids.error == -EIO);
    ids_release(&ids);
    fixture_crash(&s->fx);
}

/* Flips a bit of each `step`th byte of a part of a file, one at a time. */
static void flip_all(struct damage_case *s, const char *name, size_t from, size_t to, size_t step,
                     bool must_repair)
{
    struct prng prng;
    prng_init(&prng, from + 1);
    damage_case_restore(s);
    struct buf content = fixture_load(&s->fx, name);
    for (size_t at = from; at < to && at < content.len; at += step * test_share()) {
        uint8_t bit = (uint8_t)(1 << prng_below(&prng, 8));
        damage_case_restore(s);
        content.data[at] ^= bit;
        fixture_save(&s->fx, name, &content);
        content.data[at] ^= bit;
        check_flipped(s, must_repair);
    }
    buf_release(&content);
}

static void a_flipped_bit_in_the_journal_is_put_right(void **state)
{
    struct damage_case s;
    (void)state;
    damage_case_killed(&s);
    struct chunk chunk = load_chunk(&s.fx);
    flip_all(&s, chunk.name, 0, 72, 1, true);
    flip_all(&s, chunk.name, 2048, 2120, STEP, true);
    flip_all(&s, chunk.name, chunk.at[0], chunk.at[0] + chunk.len[0], STEP, true);
    size_t last = chunk.n - 1;
    flip_all(&s, chunk.name, chunk.at[last], chunk.at[last] + JOURNAL_GROUP_HEADER, 1, true);
    flip_all(&s, chunk.name, chunk.at[last], chunk.at[last] + chunk.len[last], 3, true);
    chunk_release(&chunk);
    damage_case_release(&s);
}

static void groups_without_a_hash_are_put_right_as_well(void **state)
{
    struct damage_case s;
    (void)state;
    damage_case_killed(&s);
    struct chunk chunk = load_chunk(&s.fx);
    for (size_t i = 0; i < chunk.n; i++) {
        uint8_t *group = chunk.bytes.data + chunk.at[i];
        store_be32(group + 36, 1); /* as an older release has it: the number of records */
        store_be32(group + 4, journal_group_crc(group, chunk.len[i]));
    }
    fixture_save(&s.fx, chunk.name, &chunk.bytes);
    assert_int_equal(dir_remove_all(s.original), 0);
    copy_tree(s.fx.dir, s.original);
    size_t last = chunk.n - 1;
    flip_all(&s, chunk.name, chunk.at[last], chunk.at[last] + chunk.len[last], 7, true);
    chunk_release(&chunk);
    damage_case_release(&s);
}

static void a_flipped_bit_in_the_last_piece_of_a_long_batch_is_put_right(void **state)
{
    struct damage_case s;
    (void)state;
    damage_case_init(&s);
    fixture_open(&s.fx);
    for (unsigned i = 0; i < GROUPS; i++) {
        append_group(&s);
    }
    assert_int_equal(fixture_append(&s.fx, s.fx.log, s.n, RECORDS, 20000), 0);
    s.n += RECORDS;
    fixture_run_durable(&s.fx, s.fx.log);
    fixture_crash(&s.fx);
    damage_case_keep(&s);
    struct chunk chunk = load_chunk(&s.fx);
    size_t last = chunk.n - 1;
    assert_true(chunk.n >= GROUPS + 3);
    flip_all(&s, chunk.name, chunk.at[last], chunk.at[last] + chunk.len[last], 499, true);
    flip_all(&s, chunk.name, chunk.at[last - 1], chunk.at[last - 1] + 5000, 499, true);
    chunk_release(&chunk);
    damage_case_release(&s);
}

/* Everything is there but the RECORDS records from `lost` on. */
static void check_all_but(struct fixture *fx, uint64_t n, uint64_t lost)
{
    struct ids ids = fixture_read(fx, fx->log, log_start_offset(fx->log), 500);
    assert_int_equal(ids.error, 0);
    assert_int_equal(ids.n, n - RECORDS);
    for (size_t i = 0; i < ids.n; i++) {
        assert_int_equal(ids.id[i], i < lost ? i : i + RECORDS);
        assert_int_equal(ids.offset[i], ids.id[i]);
    }
    ids_release(&ids);
}

static void a_damaged_group_in_the_middle_of_the_journal_is_reported(void **state)
{
    struct damage_case s;
    (void)state;
    damage_case_killed(&s);
    struct chunk chunk = load_chunk(&s.fx);
    for (size_t i = 0; i + 1 < chunk.n; i++) {
        damage_case_restore(&s);
        struct buf bytes = { 0 };
        buf_put(&bytes, chunk.bytes.data, chunk.bytes.len);
        memset(bytes.data + chunk.at[i] + 20, 0x5a, chunk.len[i] - 20);
        fixture_save(&s.fx, chunk.name, &bytes);
        buf_release(&bytes);
        fixture_open(&s.fx);
        assert_true(store_recovery(s.fx.store)->damaged);
        if (i == 0) {
            fixture_crash(&s.fx); /* nothing says any more that the log was there */
            continue;
        }
        assert_non_null(log_damage(s.fx.log));
        assert_int_equal(store_recovery(s.fx.store)->damaged_logs, 1);
        check_all_but(&s.fx, s.n, i * RECORDS);
        fixture_crash(&s.fx);
        /* It stays reported. */
        fixture_open(&s.fx);
        assert_non_null(log_damage(s.fx.log));
        fixture_close(&s.fx);
        fixture_open(&s.fx);
        assert_non_null(log_damage(s.fx.log));
        fixture_crash(&s.fx);
    }
    chunk_release(&chunk);
    damage_case_release(&s);
}

static bool has_checkpointed_everything(struct fixture *fx)
{
    const struct checkpoints *checkpoints = &fx->store->checkpoints;
    return fx->store->stats.checkpoints > 0 && checkpoints->running == NULL &&
           checkpoints->first_change_ns == 0;
}

static void a_missing_journal_or_checkpoint_is_reported(void **state)
{
    struct damage_case s;
    (void)state;
    damage_case_killed(&s);
    char *journal = mem_sprintf("%s/journal", s.fx.dir);
    char *checkpoint = mem_sprintf("%s/chronik-checkpoint", s.fx.dir);

    damage_case_restore(&s);
    assert_int_equal(file_remove(checkpoint), 0);
    fixture_open(&s.fx);
    assert_non_null(log_damage(s.fx.log));
    fixture_expect(&s.fx, s.fx.log, 0, 0, s.n); /* the journal had it */
    fixture_crash(&s.fx);

    damage_case_restore(&s);
    fixture_open(&s.fx);
    append_group(&s);
    s.fx.config.checkpoint_idle_ns = NS_PER_MS;
    fixture_crash(&s.fx);
    fixture_open(&s.fx);
    fixture_run(&s.fx, has_checkpointed_everything);
    fixture_crash(&s.fx);
    assert_int_equal(dir_remove_all(journal), 0);
    fixture_open(&s.fx);
    assert_non_null(log_damage(s.fx.log));
    fixture_expect(&s.fx, s.fx.log, 0, 0, s.n); /* the segments had it */
    fixture_crash(&s.fx);
    free(journal);
    free(checkpoint);
    damage_case_release(&s);
}

/* A log that lies in several segments and was stopped cleanly. */
static void damage_case_stopped(struct damage_case *s)
{
    damage_case_init(s);
    fixture_open(&s->fx);
    log_configure(s->fx.log, &SMALL);
    for (unsigned i = 0; i < 40; i++) {
        append_group(s);
    }
    log_set_high_watermark(s->fx.log, (int64_t)s->n);
    fixture_close(&s->fx);
    damage_case_keep(s);
}

static void a_flipped_bit_in_the_checkpoint_is_put_right(void **state)
{
    struct damage_case s;
    (void)state;
    damage_case_stopped(&s);
    struct buf content = fixture_load(&s.fx, "chronik-checkpoint");
    flip_all(&s, "chronik-checkpoint", 0, 88, 1, true);
    flip_all(&s, "chronik-checkpoint", 88, content.len, 7, true);
    buf_release(&content);
    damage_case_release(&s);
}

/* Its CRC is right: the writer was wrong, or the CRC was. */
static void a_checkpoint_that_says_what_cannot_be_is_not_believed(void **state)
{
    enum { CRC_AT = 8, CRC_FROM = 12, OFFSET_AT = 32, INDEXED_AT = 40 };
    struct damage_case s;
    (void)state;
    damage_case_stopped(&s);
    struct buf segment = fixture_load(&s.fx, "t-0/00000000000000000000.log");
    struct buf content = fixture_load(&s.fx, "chronik-checkpoint");
    uint8_t row[16] = { 0 }; /* base offset, bytes */
    store_be64(row + 8, segment.len);
    uint8_t *at = memmem(content.data, content.len, row, sizeof row);
    assert_non_null(at);
    store_be64(at + OFFSET_AT, INT64_MAX);
    store_be64(at + INDEXED_AT, UINT64_MAX);
    uint32_t crc = crc32c(0, content.data + CRC_FROM, content.len - CRC_FROM);
    store_be32(content.data + CRC_AT, crc);
    fixture_save(&s.fx, "chronik-checkpoint", &content);
    check_flipped(&s, true);
    buf_release(&content);
    buf_release(&segment);
    damage_case_release(&s);
}

static void a_flipped_bit_in_a_segment_is_never_served(void **state)
{
    struct damage_case s;
    (void)state;
    damage_case_stopped(&s);
    const char *first = "t-0/00000000000000000000.log";
    struct buf content = fixture_load(&s.fx, first);
    size_t batch = (size_t)batch_peek_length(buf_bytes(&content));
    flip_all(&s, first, 0, batch, 1, false);
    flip_all(&s, first, batch * 3, batch * 4, 1, false);
    flip_all(&s, first, content.len - batch, content.len, 3, false);
    buf_release(&content);
    damage_case_release(&s);
}

/* The CRC does not cover the epoch, and the epoch -1 is valid. */
static void a_leader_epoch_with_a_flipped_sign_is_not_served(void **state)
{
    enum { EPOCH_AT = 12 };
    struct damage_case s;
    (void)state;
    damage_case_stopped(&s);
    const char *first = "t-0/00000000000000000000.log";
    struct buf content = fixture_load(&s.fx, first);
    content.data[EPOCH_AT] ^= 0x80;
    fixture_save(&s.fx, first, &content);
    fixture_open(&s.fx);
    struct ids ids = fixture_read(&s.fx, s.fx.log, 0, 500);
    assert_true(ids.n == 0 || ids.offset[0] > 0);
    assert_non_null(log_damage(s.fx.log));
    ids_release(&ids);
    fixture_crash(&s.fx);
    buf_release(&content);
    damage_case_release(&s);
}

static void a_flipped_bit_in_an_index_changes_nothing(void **state)
{
    struct damage_case s;
    (void)state;
    damage_case_stopped(&s);
    flip_all(&s, "t-0/00000000000000000000.index", 0, 1000, 1, true);
    flip_all(&s, "t-0/00000000000000000000.timeindex", 0, 1000, 5, true);
    damage_case_release(&s);
}

static void a_missing_or_short_segment_is_reported(void **state)
{
    struct damage_case s;
    (void)state;
    damage_case_stopped(&s);
    const char *first = "t-0/00000000000000000000.log";
    struct buf content = fixture_load(&s.fx, first);
    char *path = mem_sprintf("%s/%s", s.fx.dir, first);
    uint64_t in_first = content.len / (size_t)batch_peek_length(buf_bytes(&content)) * RECORDS;

    assert_int_equal(file_remove(path), 0);
    fixture_open(&s.fx);
    assert_non_null(log_damage(s.fx.log));
    fixture_crash(&s.fx);

    damage_case_restore(&s);
    content.len -= 100;
    fixture_save(&s.fx, first, &content);
    fixture_open(&s.fx);
    assert_non_null(log_damage(s.fx.log));
    check_all_but(&s.fx, s.n, in_first - RECORDS);
    fixture_crash(&s.fx);
    buf_release(&content);
    free(path);
    damage_case_release(&s);
}

/* ---- reads that fail --------------------------------------------------------------------------*/

static atomic_int reads_left; /* until one fails; 0: none does */

static bool read_fails(void)
{
    errno = EIO;
    return atomic_load(&reads_left) > 0 && atomic_fetch_sub(&reads_left, 1) == 1;
}

/* In place of the C library's. */
ssize_t preadv(int fd, const struct iovec *iov, int n, off_t at)
{
    return read_fails() ? -1 : syscall(SYS_preadv, fd, iov, (long)n, (long)at, 0L);
}

DIR *opendir(const char *path)
{
    int fd = read_fails() ? -1 : open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    return fd < 0 ? NULL : fdopendir(fd);
}

/* The n-th read of a start fails, once: the store does not open, or says what is damaged, or has
 * everything. The next start has. False: there was no such read. */
static bool check_read_error(struct damage_case *s, int n)
{
    damage_case_restore(s);
    atomic_store(&reads_left, n);
    int error = fixture_just_open(&s->fx);
    bool failed = atomic_exchange(&reads_left, 0) == 0;
    if (error == 0) {
        struct log *log = store_find(s->fx.store, &s->fx.topic, 0);
        assert_non_null(log);
        if (log_damage(log) == NULL) {
            fixture_expect(&s->fx, log, 0, 0, s->n);
            assert_int_equal(producers_count(log_producers(log)), s->n / RECORDS);
        }
        fixture_crash(&s->fx);
    }
    fixture_open(&s->fx);
    fixture_expect(&s->fx, s->fx.log, 0, 0, s->n);
    fixture_crash(&s->fx);
    return failed;
}

/* Returns how many reads a start takes. */
static int check_read_errors(struct damage_case *s)
{
    int n = 1;
    while (check_read_error(s, n)) {
        n++;
    }
    return n - 1;
}

static void a_read_that_fails_once_at_a_start_after_a_kill_loses_nothing(void **state)
{
    struct damage_case s;
    (void)state;
    damage_case_killed(&s);
    assert_true(check_read_errors(&s) > 2 * GROUPS); /* the journal is read twice */
    damage_case_release(&s);
}

static void a_read_that_fails_once_while_a_directory_is_taken_over_loses_nothing(void **state)
{
    struct damage_case s;
    (void)state;
    damage_case_stopped(&s);
    const char *gone[] = { "chronik-checkpoint", ".kafka_cleanshutdown" };
    for (unsigned i = 0; i < countof(gone); i++) {
        char *path = mem_sprintf("%s/%s", s.original, gone[i]);
        assert_int_equal(file_remove(path), 0);
        free(path);
    }
    assert_true(check_read_errors(&s) > 10);
    damage_case_release(&s);
}

/* They are too many for the checkpoint, and their snapshot is missing. */
static void a_read_that_fails_once_while_producers_are_worked_out_loses_none(void **state)
{
    struct damage_case s;
    (void)state;
    damage_case_init(&s);
    fixture_open(&s.fx);
    while (s.n <= IMAGE_PRODUCERS_MAX * RECORDS) {
        append_group(&s);
    }
    log_set_high_watermark(s.fx.log, (int64_t)s.n);
    fixture_close(&s.fx);
    char *snapshot = mem_sprintf("%s/t-0/%020llu.snapshot", s.fx.dir, (unsigned long long)s.n);
    assert_int_equal(file_remove(snapshot), 0);
    free(snapshot);
    damage_case_keep(&s);
    assert_true(check_read_errors(&s) > 2);
    damage_case_release(&s);
}

/* The start that has repaired a directory writes a checkpoint; the next one begins with that. */
static void many_producers_are_known_after_a_repair_and_a_kill(void **state)
{
    struct damage_case s;
    (void)state;
    damage_case_init(&s);
    fixture_open(&s.fx);
    while (s.n <= IMAGE_PRODUCERS_MAX * RECORDS) {
        append_group(&s);
    }
    fixture_crash(&s.fx);
    char *checkpoint = mem_sprintf("%s/chronik-checkpoint", s.fx.dir);
    assert_int_equal(file_remove(checkpoint), 0);
    free(checkpoint);
    for (unsigned starts = 0; starts < 3; starts++) {
        fixture_open(&s.fx);
        fixture_expect(&s.fx, s.fx.log, 0, 0, s.n);
        assert_int_equal(producers_count(log_producers(s.fx.log)), s.n / RECORDS);
        fixture_crash(&s.fx);
    }
    fixture_release(&s.fx);
}

static bool files_are_gone(struct fixture *fx)
{
    struct dir_entry *entries;
    size_t n;
    char *dir = mem_sprintf("%s/t-0", fx->dir);
    int error = dir_list(dir, &entries, &n);
    free(dir);
    if (error == 0) {
        dir_list_free(entries, n);
    }
    return error == -ENOENT;
}

/* The checkpoint names its files, the journal has the deletion. */
static void a_log_with_many_producers_may_be_deleted_before_a_kill(void **state)
{
    struct damage_case s;
    (void)state;
    damage_case_init(&s);
    fixture_open(&s.fx);
    while (s.n <= IMAGE_PRODUCERS_MAX * RECORDS) {
        append_group(&s);
    }
    fixture_close(&s.fx);
    fixture_open(&s.fx);
    log_delete(s.fx.log);
    fixture_run(&s.fx, files_are_gone);
    fixture_crash(&s.fx);
    assert_int_equal(fixture_try_open(&s.fx), 0);
    assert_null(store_find(s.fx.store, &s.fx.topic, 0));
    fixture_crash(&s.fx);
    fixture_release(&s.fx);
}

/* The checkpoint is older than the segments, and the journal is missing. */
static void a_read_that_fails_once_behind_the_checkpoint_cuts_nothing_off(void **state)
{
    struct damage_case s;
    (void)state;
    damage_case_init(&s);
    fixture_open(&s.fx);
    append_group(&s);
    s.fx.config.checkpoint_idle_ns = NS_PER_MS;
    fixture_crash(&s.fx);
    fixture_open(&s.fx);
    fixture_run_ms(&s.fx, 100);
    fixture_crash(&s.fx);
    struct buf checkpoint = fixture_load(&s.fx, "chronik-checkpoint");
    fixture_open(&s.fx);
    append_group(&s);
    fixture_close(&s.fx);
    fixture_save(&s.fx, "chronik-checkpoint", &checkpoint);
    buf_release(&checkpoint);
    s.fx.config.checkpoint_idle_ns = 3600 * NS_PER_S;
    damage_case_keep(&s);
    assert_true(check_read_errors(&s) > 2);
    damage_case_release(&s);
}

/* The checkpoint knows a log whose beginning is still in the journal. */
static void a_read_that_fails_once_behind_a_log_made_during_a_checkpoint_is_harmless(void **state)
{
    struct damage_case s;
    (void)state;
    damage_case_init(&s);
    fixture_open(&s.fx);
    append_group(&s);
    checkpoint_start(s.fx.store);
    struct log *other = fixture_create(&s.fx, "other", 50, 0, &SMALL);
    fixture_run(&s.fx, checkpoint_is_over);
    assert_int_equal(fixture_append(&s.fx, other, 0, RECORDS, 30), 0);
    append_group(&s);
    fixture_run_durable(&s.fx, other);
    fixture_crash(&s.fx);
    damage_case_keep(&s);
    assert_true(check_read_errors(&s) > GROUPS);
    damage_case_release(&s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_journal_cut_at_any_byte_of_its_last_group_keeps_all_before_it),
        cmocka_unit_test(sectors_of_the_last_group_may_arrive_in_any_order),
        cmocka_unit_test(a_torn_group_that_passes_for_a_flipped_bit_is_torn),
        cmocka_unit_test(a_torn_group_with_whole_batches_of_earlier_days_is_torn),
        cmocka_unit_test(groups_without_a_hash_are_put_right_as_well),
        cmocka_unit_test(a_flipped_bit_in_the_last_piece_of_a_long_batch_is_put_right),
        cmocka_unit_test(a_flipped_bit_in_the_journal_is_put_right),
        cmocka_unit_test(a_damaged_group_in_the_middle_of_the_journal_is_reported),
        cmocka_unit_test(a_missing_journal_or_checkpoint_is_reported),
        cmocka_unit_test(a_flipped_bit_in_the_checkpoint_is_put_right),
        cmocka_unit_test(a_checkpoint_that_says_what_cannot_be_is_not_believed),
        cmocka_unit_test(a_flipped_bit_in_a_segment_is_never_served),
        cmocka_unit_test(a_leader_epoch_with_a_flipped_sign_is_not_served),
        cmocka_unit_test(a_flipped_bit_in_an_index_changes_nothing),
        cmocka_unit_test(a_missing_or_short_segment_is_reported),
        cmocka_unit_test(a_read_that_fails_once_at_a_start_after_a_kill_loses_nothing),
        cmocka_unit_test(a_read_that_fails_once_while_a_directory_is_taken_over_loses_nothing),
        cmocka_unit_test(a_read_that_fails_once_while_producers_are_worked_out_loses_none),
        cmocka_unit_test(many_producers_are_known_after_a_repair_and_a_kill),
        cmocka_unit_test(a_log_with_many_producers_may_be_deleted_before_a_kill),
        cmocka_unit_test(a_read_that_fails_once_behind_the_checkpoint_cuts_nothing_off),
        cmocka_unit_test(a_read_that_fails_once_behind_a_log_made_during_a_checkpoint_is_harmless),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
