/* The store: appends become durable, are read back, survive restarts. Every test with both
 * backends. */
#include "store_fixture.h"

#include "storage/internal.h"
#include "storage/journal/internal.h"

#include <chronik/storage/stores.h>

static void an_append_becomes_durable_and_is_read_back(void **state)
{
    struct fixture *fx = *state;
    fixture_open(fx);
    assert_true(store_recovery(fx->store)->fresh);
    assert_int_equal(fixture_append(fx, fx->log, 100, 3, 20), 0);
    assert_int_equal(log_end(fx->log), 3);
    assert_int_equal(log_durable_end(fx->log), 0);
    fixture_expect(fx, fx->log, 0, 100, 3);
    fixture_run_durable(fx, fx->log);
    assert_int_equal(log_durable_end(fx->log), 3);
    fixture_expect(fx, fx->log, 1, 101, 2);
    fixture_close(fx);
}

static void records_survive_a_clean_stop(void **state)
{
    struct fixture *fx = *state;
    fixture_open(fx);
    for (unsigned i = 0; i < 100; i++) {
        assert_int_equal(fixture_append(fx, fx->log, i * 10, 10, 50), 0);
    }
    fixture_run_durable(fx, fx->log);
    log_set_high_watermark(fx->log, 900);
    fixture_close(fx);
    fixture_open(fx);
    assert_true(store_recovery(fx->store)->clean);
    assert_int_equal(store_recovery(fx->store)->broker_epoch, 7);
    assert_int_equal(store_recovery(fx->store)->replayed_bytes, 0);
    assert_int_equal(log_end(fx->log), 1000);
    assert_int_equal(log_high_watermark(fx->log), 900);
    fixture_expect(fx, fx->log, 0, 0, 1000);
    fixture_close(fx);
}

static void records_survive_a_crash(void **state)
{
    struct fixture *fx = *state;
    fixture_open(fx);
    for (unsigned i = 0; i < 100; i++) {
        assert_int_equal(fixture_append(fx, fx->log, i * 10, 10, 50), 0);
    }
    fixture_run_durable(fx, fx->log);
    for (unsigned round = 0; round < 3; round++) {
        fixture_crash(fx);
        fixture_open(fx);
        assert_false(store_recovery(fx->store)->clean);
        assert_null(log_damage(fx->log));
        assert_int_equal(log_end(fx->log), 1000 + round * 10);
        assert_int_equal(log_durable_end(fx->log), 1000 + round * 10);
        fixture_expect(fx, fx->log, 0, 0, 1000 + round * 10);
        assert_int_equal(fixture_append(fx, fx->log, 1000 + round * 10, 10, 50), 0);
        fixture_run_durable(fx, fx->log);
    }
    fixture_close(fx);
    fixture_open(fx);
    fixture_expect(fx, fx->log, 0, 0, 1030);
    fixture_close(fx);
}

/* Appends go on while a checkpoint is saved, and their chunks must outlast it (rule 21). */
static void chunks_after_the_checkpoint_are_not_released(void **state)
{
    struct fixture *fx = *state;
    fx->config.journal_chunk_bytes = KIB(256);
    fx->config.checkpoint_idle_ns = 3600 * NS_PER_S;
    fixture_open(fx);
    for (uint64_t id = 0; id < 100; id += 10) {
        assert_int_equal(fixture_append(fx, fx->log, id, 10, 10000), 0);
        fixture_run_durable(fx, fx->log);
    }
    struct journal *journal = fx->store->journal;
    uint64_t used_bytes = journal->used_bytes;
    assert_ptr_not_equal(list_first(&journal->used), list_last(&journal->used));
    journal_release(journal, fx->store->checkpoints.saved_lsn);
    assert_int_equal(journal->used_bytes, used_bytes);
    fixture_crash(fx);
    fixture_open(fx);
    fixture_expect(fx, fx->log, 0, 0, 100);
    fixture_close(fx);
}

/* The journal leaves under another name: some of its chunks alone would be damage. */
static void a_clean_stop_that_was_cut_short_is_clean(void **state)
{
    struct fixture *fx = *state;
    fixture_open(fx);
    assert_int_equal(fixture_append(fx, fx->log, 0, 10, 50), 0);
    fixture_run_durable(fx, fx->log);
    char *journal = mem_sprintf("%s/journal", fx->dir);
    char *gone = mem_sprintf("%s/journal.gone", fx->dir);
    char *chunk = mem_sprintf("%s/0000", journal), *left = mem_sprintf("%s/0000", gone);
    struct buf content = { 0 };
    assert_int_equal(file_load(chunk, MIB(64), &content), 0);
    fixture_close(fx);
    assert_int_equal(access(journal, F_OK), -1);
    assert_int_equal(access(gone, F_OK), -1);
    assert_int_equal(dir_create(gone), 0);
    assert_int_equal(file_replace(left, buf_bytes(&content)), 0);
    fixture_open(fx);
    assert_true(store_recovery(fx->store)->clean);
    assert_null(log_damage(fx->log));
    assert_int_equal(access(gone, F_OK), -1);
    fixture_expect(fx, fx->log, 0, 0, 10);
    fixture_close(fx);
    buf_release(&content);
    free(journal), free(gone), free(chunk), free(left);
}

/* Consumers have seen so much, and a new leader must not cut it. */
static void what_was_committed_is_known_after_a_kill(void **state)
{
    struct fixture *fx = *state;
    fixture_open(fx);
    assert_int_equal(fixture_append(fx, fx->log, 0, 100, 10), 0);
    fixture_run_durable(fx, fx->log);
    log_set_high_watermark(fx->log, 90);
    fixture_run_ms(fx, 300);
    fixture_crash(fx);
    fixture_open(fx);
    assert_int_equal(log_high_watermark(fx->log), 90);

    assert_int_equal(log_truncate(fx->log, 0, fixture_done, fx), 0); /* by an unclean election */
    fixture_run_done(fx);
    assert_int_equal(fixture_append(fx, fx->log, 0, 50, 10), 0);
    fixture_run_durable(fx, fx->log);
    fixture_crash(fx);
    fixture_open(fx);
    assert_int_equal(log_high_watermark(fx->log), 0);
    fixture_close(fx);
}

static void count_log(struct log *log, void *arg)
{
    (void)log;
    ++*(unsigned *)arg;
}

static void a_set_of_stores_finds_and_sums_the_logs_of_all(void **state)
{
    struct fixture *first = *state, second;
    const struct log_config config = LOG_CONFIG_DEFAULT;
    fixture_init(&second, first->backend);
    fixture_open(first);
    fixture_open(&second);
    const struct stores stores = { .items = (struct store *[]){ first->store, second.store },
                                   .n = 2 };
    struct log *log = store_create(second.store, &second.topic, text_of("t"), 1, &config);
    assert_int_equal(fixture_append(first, first->log, 0, 3, 20), 0);
    assert_int_equal(fixture_append(&second, log, 0, 5, 20), 0);

    unsigned n_logs = 0;
    stores_each(&stores, count_log, &n_logs);
    assert_int_equal(n_logs, 3);
    assert_ptr_equal(stores_find(&stores, &second.topic, 1), log);
    assert_ptr_equal(log_store(log), second.store);
    assert_null(stores_find(&stores, &second.topic, 2));
    assert_null(stores_find_full(&stores));
    assert_int_equal(stores_log_bytes(&stores), log_size(first->log) + log_size(log));
    assert_int_equal(stores_held(&stores), store_held(first->store) + store_held(second.store));
    fixture_close(first);
    fixture_close(&second);
    fixture_release(&second);
}

static void spare_buffers_stay_within_their_share(void **state)
{
    struct fixture *fx = *state;
    struct blob *buffers[8];
    fx->config.memory_bytes = MIB(32);
    fixture_open(fx);
    for (size_t i = 0; i < countof(buffers); i++) {
        buffers[i] = recycler_get(fx->store->recycler, MIB(1));
    }
    for (size_t i = 0; i < countof(buffers); i++) {
        blob_unref(buffers[i]);
    }
    assert_in_range(recycler_kept(fx->store->recycler), MIB(3), MIB(4));
    fixture_close(fx);
}

/* As after rsync without --delete: once while the node runs, and again after its clean stop. */
static void chunks_from_before_a_clean_stop_are_ignored(void **state)
{
    struct fixture *fx = *state;
    char *journal = mem_sprintf("%s/" JOURNAL_DIR, fx->dir);
    fixture_open(fx);
    struct buf chunk = fixture_load(fx, JOURNAL_DIR "/0000");
    assert_int_equal(fixture_append(fx, fx->log, 0, 5, 20), 0);
    fixture_close(fx);
    assert_int_equal(dir_create(journal), 0);
    fixture_save(fx, JOURNAL_DIR "/0000", &chunk);

    fixture_open(fx);
    assert_true(store_recovery(fx->store)->clean);
    assert_int_equal(fixture_append(fx, fx->log, 5, 5, 20), 0);
    fixture_run_durable(fx, fx->log);
    fixture_crash(fx);
    fixture_open(fx);
    assert_null(log_damage(fx->log));
    fixture_expect(fx, fx->log, 0, 0, 10);
    fixture_close(fx);
    buf_release(&chunk);
    free(journal);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        BOTH_BACKENDS(what_was_committed_is_known_after_a_kill),
        BOTH_BACKENDS(an_append_becomes_durable_and_is_read_back),
        BOTH_BACKENDS(records_survive_a_clean_stop),
        BOTH_BACKENDS(records_survive_a_crash),
        BOTH_BACKENDS(chunks_after_the_checkpoint_are_not_released),
        BOTH_BACKENDS(a_set_of_stores_finds_and_sums_the_logs_of_all),
        BOTH_BACKENDS(a_clean_stop_that_was_cut_short_is_clean),
        BOTH_BACKENDS(spare_buffers_stay_within_their_share),
        BOTH_BACKENDS(chunks_from_before_a_clean_stop_are_ignored),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
