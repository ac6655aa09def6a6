/* Fetches that want to see only what is committed: where they end, and what wakes them. */
#include "replica_fixture.h"

#include "../../support/txn.h"
#include "../meta/image_case.h"

#include <chronik/replica/fetch.h>
#include <chronik/storage/log_remote.h>

#include "storage/internal.h"
#include "storage/transactions/log_txns.h"

enum { A = 7 };

static struct replica_fixture fx;
static struct accounts accounts;
static struct session_cache cache;
static struct fetch_session *session;
static struct fetch_entry *entry;
static struct fetch fetch;
static bool done;

static void begin(int32_t replicas)
{
    replica_fixture_init(&fx, 1);
    make_topic(&fx, replicas, true);
    accounts_init(&accounts, MIB(1));
    session_cache_init(&cache, &fx.nodes[1].replicas, &accounts.of[ACCOUNT_FETCH_SESSIONS], 10);
    session = session_new(&cache, false, text_of("app"));
    entry = session_add(session, &UUID_ZERO, text_of("t"), 0);
    entry->leader_epoch = entry->last_fetched_epoch = -1;
    entry->max_bytes = MIB(1);
}

static void end(void)
{
    session_close(&cache, session);
    session_cache_release(&cache);
    assert_int_equal(accounts.of[ACCOUNT_FETCH_SESSIONS].used, 0);
    replica_fixture_release(&fx);
}

static void fetched(struct fetch *f)
{
    (void)f;
    done = true;
}

/* Waits for one byte at least. */
static void start(int64_t offset)
{
    entry->offset = entry->next = offset;
    session_mark_dirty(entry);
    assert_true(session->id != 0 || session_cache_add(&cache, session));
    done = false;
    fetch = (struct fetch){ .replicas = &fx.nodes[1].replicas,
                            .session = session,
                            .min_bytes = 1,
                            .max_bytes = MIB(1),
                            .wait_ns = 60 * NS_PER_S,
                            .committed = true,
                            .done = fetched };
    fetch_prepare(&fetch);
    fetch_start(&fetch);
}

static void finish(void)
{
    while (fetch_next_result(&fetch) != NULL) {
    }
    fetch_finish(&fetch);
}

static bool is_done(struct replica_fixture *b)
{
    (void)b;
    return done;
}

static void a_waiting_reader_hears_of_a_commit(void **state)
{
    (void)state;
    begin(1);
    struct partition *p = partition_at(&fx, 1);
    txn_put(p->log, A, 2, "k", "v");
    partition_appended(p);
    start(0);
    run_durable(&fx, 1);
    run_ms(&fx, 5);
    assert_false(done); /* the transaction is open */
    assert_int_equal(partition_visible_end(p, false), 2);
    assert_int_equal(partition_visible_end(p, true), 0);
    txn_end(p->log, A, true);
    partition_appended(p);
    run_until(&fx, is_done);
    assert_int_equal(entry->next, 3);
    finish();
    end();
}

static bool has_read(struct replica_fixture *b)
{
    (void)b;
    return entry->batches.len > 0;
}

static void a_waiting_fetch_keeps_no_buffer_of_the_store(void **state)
{
    enum { VALUE_BYTES = 40000 };
    char *value = mem_zalloc(VALUE_BYTES + 1);
    (void)state;
    memset(value, 'v', VALUE_BYTES);
    begin(1);
    struct partition *p = partition_at(&fx, 1);
    txn_put(p->log, -1, 1, "k", value);
    partition_appended(p);
    run_durable(&fx, 1);
    const struct tail_entry *stored = tail_entry(&p->log->tail, p->log->tail.first);
    start(0);
    fetch.min_bytes = MIB(1);
    run_until(&fx, has_read);
    assert_false(done);
    assert_true(entry->batches.n == 1 && entry->batches.len > VALUE_BYTES);
    assert_int_equal(entry->batches.slices[0].blob->len, entry->batches.len);
    assert_memory_equal(entry->batches.slices[0].bytes.data, entry_data(stored), stored->len);
    fetch_answer_now(&fetch);
    run_until(&fx, is_done);
    finish();
    end();
    free(value);
}

/* The fetch has read the records, but its reply is not written yet. */
static void aborted_records_are_not_shown_when_they_are_compacted_meanwhile(void **state)
{
    (void)state;
    begin(1);
    struct partition *p = partition_at(&fx, 1);
    txn_put(p->log, A, 2, "k", "v");
    txn_end(p->log, A, false);
    txn_put(p->log, -1, 1, "k", "v");
    partition_appended(p);
    run_durable(&fx, 1);
    for (int compacted = 0; compacted < 2; compacted++) {
        start(0);
        fetch.min_bytes = MIB(1);
        run_until(&fx, has_read);
        fetch_answer_now(&fetch);
        run_until(&fx, is_done);
        if (compacted) {
            log_txns_forget(log_txns(p->log), 0, 4);
        }
        assert_ptr_equal(fetch_next_result(&fetch), entry);
        assert_int_equal(entry->next, compacted ? 0 : 4);
        assert_int_equal(entry->batches.len > 0, !compacted);
        finish();
    }
    end();
}

static void was_cut(void *arg, int error)
{
    assert_int_equal(error, 0);
    *(bool *)arg = true;
}

static void records_are_not_shown_when_their_marker_is_cut_off_meanwhile(void **state)
{
    (void)state;
    begin(1);
    struct partition *p = partition_at(&fx, 1);
    txn_put(p->log, A, 2, "k", "v");
    txn_end(p->log, A, true);
    partition_appended(p);
    run_durable(&fx, 1);
    start(0);
    fetch.min_bytes = MIB(1);
    run_until(&fx, has_read);
    done = false;
    assert_int_equal(log_truncate(p->log, 2, was_cut, &done), 0);
    run_until(&fx, is_done);
    done = false;
    fetch_answer_now(&fetch);
    run_until(&fx, is_done);
    assert_ptr_equal(fetch_next_result(&fetch), entry);
    assert_int_equal(entry->next, 0);
    assert_int_equal(entry->batches.len, 0);
    finish();
    end();
}

static bool follower_has_all(struct replica_fixture *b)
{
    return partition_at(b, 2)->high_watermark == 4;
}

static void followers_know_what_is_decided(void **state)
{
    size_t n;
    (void)state;
    begin(2);
    connect_nodes(&fx);
    struct partition *p = partition_at(&fx, 1), *follower = partition_at(&fx, 2);
    txn_put(p->log, A, 1, "k", "v");
    txn_end(p->log, A, false);
    txn_put(p->log, A, 2, "k", "v");
    partition_appended(p);
    run_until(&fx, follower_has_all);
    assert_int_equal(partition_visible_end(follower, true), 2);
    struct aborted_txn *aborted = log_aborted(follower->log, 0, 4, &n);
    assert_int_equal(n, 1);
    assert_int_equal(aborted->producer_id, A);
    assert_int_equal(aborted->first, 0);
    free(aborted);
    end();
}

/* Epoch 0 from 0, epoch 2 from 5, end 9. */
static void a_reader_whose_log_was_replaced_is_told_where(void **state)
{
    static const struct {
        int64_t offset;
        int32_t epoch;
        int32_t diverges; /* -1: it does not */
        int64_t end;
        enum kafka_error error;
    } CASES[] = {
        { 4, 0, -1, 0, KAFKA_NONE },
        { 7, 0, 0, 5, KAFKA_NONE },
        { 7, 1, 0, 5, KAFKA_NONE },
        { 20, 0, 0, 5, KAFKA_NONE },
        { 10, 2, 2, 9, KAFKA_NONE },
        { 10, -1, -1, 0, KAFKA_OFFSET_OUT_OF_RANGE },
        { 8, 3, -1, 0, KAFKA_OFFSET_OUT_OF_RANGE },
    };
    (void)state;
    begin(1);
    put_of_epoch(&fx, 1, 0, 5);
    put_of_epoch(&fx, 1, 2, 4);
    partition_appended(partition_at(&fx, 1));
    run_durable(&fx, 1);
    for (size_t i = 0; i < countof(CASES); i++) {
        entry->last_fetched_epoch = CASES[i].epoch;
        start(CASES[i].offset);
        run_until(&fx, is_done);
        assert_int_equal(entry->error, CASES[i].error);
        assert_int_equal(entry->diverging_epoch, CASES[i].diverges);
        if (CASES[i].diverges >= 0) {
            assert_int_equal(entry->diverging_end, CASES[i].end);
        }
        finish();
    }
    end();
}

/* The waiting reader has records of the old one, while another partition is read from the disk. */
static void nothing_of_a_topic_is_shown_as_of_one_that_has_its_name_since(void **state)
{
    static const int32_t ONE[] = { 1 };
    (void)state;
    begin(1);
    const struct command_delete_topic gone = { .topic_id = partition_at(&fx, 1)->topic->id };
    put_records(&fx, 1, 5);
    partition_appended(partition_at(&fx, 1));
    run_durable(&fx, 1);
    start(0);
    fetch.min_bytes = MIB(1);
    run_until(&fx, has_read);
    assert_int_equal(entry->next, 5);
    fetch.reading++;
    assert_int_equal(apply_one(fx.image, COMMAND_DELETE_TOPIC, &gone).error, KAFKA_NONE);
    replicas_topic_deleted(&fx.nodes[1].replicas, &gone.topic_id);
    assert_int_equal(apply_topic(fx.image, "t", 2, 1, ONE, 1).error, KAFKA_NONE);
    tell(&fx, 1);
    put_records(&fx, 1, 2);
    partition_appended(partition_at(&fx, 1));
    run_durable(&fx, 1);
    fetch.reading--;
    fetch_wake(&fetch);
    run_ms(&fx, 1);
    fetch_answer_now(&fetch);
    run_until(&fx, is_done);
    assert_int_equal(entry->next, 2);
    finish();
    end();
}

static bool is_idle(struct replica_fixture *b)
{
    (void)b;
    return timer_is_set(&fetch.timer) && fetch.reading == 0;
}

static void a_high_watermark_inside_a_batch_on_the_disk_is_read_once(void **state)
{
    (void)state;
    begin(2);
    struct partition *p = partition_at(&fx, 1);
    put_records(&fx, 1, 3);
    while (log_memory_start(p->log) == 0) {
        put_batch(&fx, 1, 1, KIB(100));
        run_durable(&fx, 1);
        run_ms(&fx, 1);
    }
    p->high_watermark = 2;
    start(0);
    fetch.committed = false;
    fetch.wait_ns = 10 * NS_PER_MS;
    run_until(&fx, is_done);
    assert_int_equal(entry->error, KAFKA_NONE);
    assert_int_equal(fetch.bytes, 0);
    finish();

    start(0);
    fetch.committed = false;
    run_until(&fx, is_idle);
    entry->read.offset = -1; /* another read would overwrite the offset */
    session_mark_dirty(entry);
    run_ms(&fx, 5);
    assert_int_equal(entry->read.offset, -1);
    assert_false(done);
    p->high_watermark = 3;
    session_mark_dirty(entry);
    run_until(&fx, is_done);
    assert_int_equal(entry->next, 3);
    finish();
    end();
}

static bool has_replied_or_waits(struct replica_fixture *b)
{
    return done || (is_idle(b) && list_empty(&fetch.look.link));
}

static bool follower_has_caught_up(struct replica_fixture *b)
{
    return partition_at(b, 2)->high_watermark == log_end(partition_at(b, 1)->log);
}

/* Whole batches stay below min_bytes in each case. */
static void a_fetch_that_leaves_records_behind_does_not_wait(void **state)
{
    enum { VALUE = 10000, BATCH = VALUE + 72, LOTS = 1 << 20 };
    static const struct {
        uint32_t min_bytes, partition_max_bytes, max_bytes;
        int64_t n_batches; /* of the response */
    } CASES[] = {
        { 25000, 25000, LOTS, 2 },    { 25000, LOTS, 25000, 2 }, { 12000, 20000, LOTS, 1 },
        { LOTS, 2 * BATCH, LOTS, 2 }, { LOTS, 25000, LOTS, 2 },  { 15000, 100, LOTS, 1 },
    };
    (void)state;
    begin(2);
    connect_nodes(&fx);
    struct log *log = partition_at(&fx, 1)->log;
    while (log_memory_start(log) < 4) {
        put_batch(&fx, 1, 1, VALUE);
        partition_appended(partition_at(&fx, 1));
        run_until(&fx, follower_has_caught_up);
    }
    const int64_t offsets[] = { 0, log_memory_start(log) - 1, log_end(log) - 3 };
    assert_true(offsets[2] >= log_memory_start(log));
    for (int32_t leader = 1; leader <= 2; leader++) {
        if (leader == 2) { /* node 1 serves as a follower */
            change(&fx, 2, "12");
            tell(&fx, 1);
        }
        for (size_t i = 0; i < countof(CASES) * countof(offsets) * 2; i++) {
            size_t k = i % countof(CASES);
            entry->max_bytes = CASES[k].partition_max_bytes;
            start(offsets[i / countof(CASES) / 2]);
            fetch.min_bytes = CASES[k].min_bytes;
            fetch.max_bytes = CASES[k].max_bytes;
            fetch.committed = i / countof(CASES) % 2;
            fetch.any_replica = true;
            run_until(&fx, has_replied_or_waits);
            assert_true(done);
            assert_int_equal(entry->batches.len, CASES[k].n_batches * BATCH);
            finish();
        }
    }

    /* The last records leave nothing behind, even if they fill the partition's limit. */
    entry->max_bytes = 2 * BATCH;
    start(log_end(log) - 2);
    fetch.min_bytes = LOTS;
    fetch.any_replica = true;
    run_until(&fx, has_replied_or_waits);
    assert_false(done);
    fetch_answer_now(&fetch);
    run_until(&fx, is_done);
    finish();
    end();
}

static struct response_claim own, other;

/* Another client holds `held` of 8 MiB. */
static void begin_with_claims(unsigned n_batches, size_t value_len, uint64_t held)
{
    begin(1);
    for (unsigned i = 0; i < n_batches; i++) {
        put_batch(&fx, 1, 1, value_len);
    }
    partition_appended(partition_at(&fx, 1));
    run_durable(&fx, 1);
    fx.nodes[1].replicas.responses.max = MIB(8);
    response_claim_init(&own, &fx.nodes[1].replicas.responses);
    response_claim_init(&other, own.memory);
    response_claim_add(&other, held);
    start(0);
    fetch.claim = &own;
}

static void end_with_claims(void)
{
    finish();
    response_claim_release(&own);
    response_claim_release(&other);
    assert_int_equal(own.memory->used, 0);
    end();
}

/* The fetch asks to wait for all records, and gets some of them at once. */
static void a_reader_gets_little_while_memory_is_scarce(void **state)
{
    enum { BATCHES = 40, VALUE = 15000 };
    (void)state;
    for (unsigned scarce = 0; scarce < 2; scarce++) {
        begin_with_claims(BATCHES, VALUE, scarce ? MIB(8) - 1 : 0);
        fetch.min_bytes = BATCHES * VALUE;
        run_until(&fx, is_done);
        assert_int_equal(fetch.bytes >= BATCHES * VALUE, !scarce);
        assert_in_range(fetch.bytes, VALUE, scarce ? 256 * 1024 : MIB(1));
        end_with_claims();
    }
}

static void a_few_new_records_do_not_wait_for_memory(void **state)
{
    (void)state;
    begin_with_claims(3, 100, MIB(8));
    run_until(&fx, is_done);
    assert_int_equal(entry->next, 3);
    assert_int_equal(own.memory->waits_total, 0);
    end_with_claims();
}

static void a_small_part_of_the_new_records_does_not_wait(void **state)
{
    (void)state;
    begin_with_claims(40, RESPONSE_SMALL / 10, MIB(8));
    fetch.min_bytes = MIB(1);
    run_until(&fx, has_replied_or_waits);
    assert_true(done);
    assert_in_range(fetch.bytes, 1, RESPONSE_SMALL);
    end_with_claims();
}

static bool is_starved(struct replica_fixture *b)
{
    (void)b;
    return own.wake != NULL;
}

static void ignore_turn(struct loop_task *task)
{
    (void)task;
}

static void a_connection_keeps_its_place_when_its_fetch_times_out(void **state)
{
    struct loop_task other_turn;
    (void)state;
    begin_with_claims(1, 2 * RESPONSE_SMALL, MIB(8));
    fetch.wait_ns = 0;
    run_until(&fx, is_done);
    assert_int_equal(fetch.bytes, 0);
    finish();

    loop_task_init(&other_turn, ignore_turn);
    response_claim_wait(&other, &other_turn);
    start(0);
    fetch.claim = &own;
    run_until(&fx, is_starved);
    response_claim_sub(&other, 1);
    run_until(&fx, is_done);
    assert_int_equal(entry->next, 1);
    assert_int_equal(other.granted, 0);
    response_claim_detach(&other);
    end_with_claims();
}

static bool is_cached_for(const char *user)
{
    struct fetch_session *added = session_new(&cache, false, text_of("app"));
    account_assign(&added->owner, text_of(user));
    bool is_cached = session_cache_add(&cache, added);
    if (!is_cached) {
        session_close(&cache, added);
    }
    return is_cached;
}

static void only_idle_sessions_give_up_their_slots(void **state)
{
    (void)state;
    begin(1);
    for (uint64_t i = 0; i < cache.n_max + 1; i++) {
        assert_int_equal(is_cached_for("shop"), i < cache.n_max);
    }
    assert_false(is_cached_for("pay"));
    list_each (it, &cache.lru) {
        struct fetch_session *aged = container_of(it, struct fetch_session, lru);
        aged->used_ns -= SLOTS_IDLE_S * NS_PER_S;
        aged->slot.taken_ns = aged->used_ns;
    }
    cache.slots.review_ns = 0;
    for (uint64_t i = 0; i < cache.n_max; i++) {
        assert_int_equal(is_cached_for("pay"), i < cache.n_max / 2);
    }
    assert_int_equal(cache.by_id.n, cache.n_max);
    end();
}

static void sessions_are_remembered_while_there_is_memory(void **state)
{
    (void)state;
    begin(1);
    struct account *account = &accounts.of[ACCOUNT_FETCH_SESSIONS];
    uint64_t max = account->max;
    assert_true(session_admits(session, 100));
    assert_false(session_admits(session, 1000));
    account->max = account->used - 1;
    assert_false(session_cache_add(&cache, session));
    assert_int_equal(account->refused_total, 1);
    assert_ptr_equal(account_largest_owner(account), &session->owner);
    account->max = max;
    assert_true(session_cache_add(&cache, session));
    end();
}

/* As the former leader that has come back with an empty disk. */
static void a_follower_that_is_not_in_sync_resets_no_reader(void **state)
{
    static const struct {
        const char *isr;
        enum kafka_error error;
    } CASES[] = { { "12", KAFKA_OFFSET_OUT_OF_RANGE }, { "2", KAFKA_NOT_LEADER_OR_FOLLOWER } };
    (void)state;
    begin(2);
    for (size_t i = 0; i < countof(CASES); i++) {
        change(&fx, 2, CASES[i].isr);
        tell(&fx, 1);
        start(500);
        fetch.any_replica = true;
        run_until(&fx, is_done);
        assert_int_equal(entry->error, CASES[i].error);
        finish();
    }
    end();
}

/* The metadata still lists the follower in the ISR. */
static void a_damaged_follower_resets_no_reader(void **state)
{
    (void)state;
    begin(2);
    change(&fx, 2, "12");
    tell(&fx, 1);
    log_set_damage(partition_at(&fx, 1)->log, mem_strdup("a segment is missing"));
    start(500);
    fetch.any_replica = true;
    run_until(&fx, is_done);
    assert_int_equal(entry->error, KAFKA_NOT_LEADER_OR_FOLLOWER);
    finish();
    end();
}

static void ignore_change(struct log_remote *remote)
{
    (void)remote;
}

/* Its metadata may name records in the bucket that have been deleted since. */
static void a_follower_reads_nothing_remote_before_its_leader_answers(void **state)
{
    struct log_remote remote = { .start = 0, .changed = ignore_change };
    (void)state;
    begin(2);
    change(&fx, 2, "12");
    tell(&fx, 1);
    struct log *log = partition_at(&fx, 1)->log;
    assert_int_equal(log_move_start(log, 10, NULL, NULL), 0);
    log_set_remote(log, &remote);
    start(0);
    fetch.any_replica = true;
    run_until(&fx, is_done);
    assert_int_equal(entry->error, KAFKA_NOT_LEADER_OR_FOLLOWER);
    log_set_remote(log, NULL);
    finish();
    end();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_idle_sessions_give_up_their_slots),
        cmocka_unit_test(sessions_are_remembered_while_there_is_memory),
        cmocka_unit_test(a_waiting_reader_hears_of_a_commit),
        cmocka_unit_test(a_waiting_fetch_keeps_no_buffer_of_the_store),
        cmocka_unit_test(aborted_records_are_not_shown_when_they_are_compacted_meanwhile),
        cmocka_unit_test(records_are_not_shown_when_their_marker_is_cut_off_meanwhile),
        cmocka_unit_test(followers_know_what_is_decided),
        cmocka_unit_test(a_follower_that_is_not_in_sync_resets_no_reader),
        cmocka_unit_test(a_damaged_follower_resets_no_reader),
        cmocka_unit_test(a_follower_reads_nothing_remote_before_its_leader_answers),
        cmocka_unit_test(a_reader_whose_log_was_replaced_is_told_where),
        cmocka_unit_test(nothing_of_a_topic_is_shown_as_of_one_that_has_its_name_since),
        cmocka_unit_test(a_high_watermark_inside_a_batch_on_the_disk_is_read_once),
        cmocka_unit_test(a_fetch_that_leaves_records_behind_does_not_wait),
        cmocka_unit_test(a_small_part_of_the_new_records_does_not_wait),
        cmocka_unit_test(a_reader_gets_little_while_memory_is_scarce),
        cmocka_unit_test(a_few_new_records_do_not_wait_for_memory),
        cmocka_unit_test(a_connection_keeps_its_place_when_its_fetch_times_out),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
