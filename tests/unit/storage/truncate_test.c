/* Truncation: in memory at once, in files once the journal has it, and the same after a crash at
 * any time. */
#include "truncate_fixture.h"

static void a_truncated_log_goes_on_from_the_cut(void **state)
{
    struct fixture *fx = *state;
    fixture_open(fx);
    fill(fx, 0, 40);
    truncate_to(fx, 100); /* in the tail */
    assert_int_equal(log_end(fx->log), 100);
    assert_int_equal(log_durable_end(fx->log), 100);
    fill(fx, 100, 10);
    fixture_close(fx);
    fixture_open(fx);
    truncate_to(fx, 50); /* in segments that are closed */
    assert_int_equal(log_end(fx->log), 50);
    fixture_expect(fx, fx->log, 0, 0, 50);
    fill(fx, 50, 20);
    fixture_expect(fx, fx->log, 0, 0, 150);
    fixture_crash(fx);
    fixture_open(fx);
    fixture_expect(fx, fx->log, 0, 0, 150);
    truncate_to(fx, 0);
    assert_int_equal(log_end(fx->log), 0);
    fill(fx, 0, 2);
    fixture_crash(fx);
    fixture_open(fx);
    fixture_expect(fx, fx->log, 0, 0, 10);
    fixture_close(fx);
}

static void a_cut_inside_a_batch_takes_the_whole_batch(void **state)
{
    struct fixture *fx = *state;
    fixture_open(fx);
    fill(fx, 0, 10);
    truncate_to(fx, 43);
    assert_int_equal(log_end(fx->log), 40);
    fixture_close(fx);
    fixture_open(fx);
    truncate_to(fx, 22);
    assert_int_equal(log_end(fx->log), 20);
    fill(fx, 20, 2);
    fixture_crash(fx);
    fixture_open(fx);
    fixture_expect(fx, fx->log, 0, 0, 30);
    fixture_close(fx);
}

/* More producers than a checkpoint takes: they are in a snapshot, which goes with the records. */
static void a_cut_may_remove_the_producers_of_the_last_checkpoint(void **state)
{
    struct fixture *fx = *state;
    fx->config.checkpoint_idle_ns = fx->config.checkpoint_max_ns = 3600 * NS_PER_S;
    fixture_open(fx);
    log_configure(fx->log, &SMALL);
    for (int i = 0; i < 100; i++) {
        assert_int_equal(fixture_append_producer(fx, fx->log, (uint64_t)i * 5, 5, 20, 100 + i, 0),
                         0);
    }
    fixture_run_durable(fx, fx->log);
    fixture_close(fx);
    fixture_open(fx);
    truncate_to(fx, 50);
    fixture_crash(fx);
    fixture_open(fx);
    assert_null(log_damage(fx->log));
    fixture_expect(fx, fx->log, 0, 0, 50);
    fixture_close(fx);
}

static bool is_at_work(struct fixture *fx)
{
    return log_ops_running(fx->store) || !log_is_truncating(fx->log);
}

/* The file is shorter by then than the log says. */
static void a_read_during_a_truncation_finds_no_damage(void **state)
{
    struct fixture *fx = *state;
    fixture_open(fx);
    fill(fx, 0, 40);
    fixture_close(fx);
    for (int64_t end = 190; end >= 100; end -= 5) {
        struct log_read read = { .offset = end - 5, .below = INT64_MAX, .max_bytes = 9999 };
        fixture_open(fx);
        assert_int_equal(log_truncate(fx->log, end, NULL, NULL), 0);
        fixture_run(fx, is_at_work);
        assert_int_equal(fixture_read_once(fx, fx->log, &read), 0);
        assert_int_equal(read.next, end);
        chain_release(&read.batches);
        assert_null(fx->damaged);
        fixture_close(fx);
    }
}

static void producers_that_are_rebuilt_from_a_flipped_bit_are_damage(void **state)
{
    enum { PRODUCER_ID_END = 50 };
    const char *name = "t-0/00000000000000000000.log";
    struct fixture *fx = *state;
    fixture_open(fx);
    for (unsigned i = 0; i < 3; i++) {
        assert_int_equal(fixture_append_producer(fx, fx->log, i, 1, 20, 77, (int32_t)i), 0);
    }
    fixture_close(fx);
    struct buf content = fixture_load(fx, name);
    content.data[PRODUCER_ID_END] ^= 1;
    fixture_save(fx, name, &content);
    buf_release(&content);
    fixture_open(fx);
    assert_null(log_damage(fx->log));
    truncate_to(fx, 2);
    assert_non_null(log_damage(fx->log));
    fixture_close(fx);
}

/* With a checkpoint that knows the epoch, and with the journal alone. */
static void an_epoch_that_began_where_the_log_is_cut_is_forgotten(void **state)
{
    for (int checkpointed = 0; checkpointed < 2; checkpointed++) {
        struct fixture *fx = *state;
        fixture_open(fx);
        struct log *log = fixture_create(fx, "epochs", (uint8_t)(20 + checkpointed), 0, &SMALL);
        assert_int_equal(fixture_append(fx, log, 0, 10, 20), 0);
        assert_int_equal(log_begin_epoch(log, 2), 0);
        fixture_run_durable(fx, log);
        struct uuid id = *log_topic_id(log);
        if (checkpointed) {
            fixture_close(fx);
            fixture_open(fx);
            log = store_find(fx->store, &id, 0);
        }
        assert_int_equal(log_truncate(log, 10, fixture_done, fx), 0);
        fixture_run_done(fx);
        assert_int_equal(fixture_append(fx, log, 10, 5, 20), 0);
        assert_int_equal(log_begin_epoch(log, 2), 0);
        fixture_run_durable(fx, log);
        fixture_crash(fx);
        fixture_open(fx);
        log = store_find(fx->store, &id, 0);
        assert_int_equal(log_epoch_at(log, 14), 1);
        assert_int_equal(log_last_epoch(log), 2);
        fixture_expect(fx, log, 0, 0, 15);
        fixture_close(fx);
    }
}

/* What is cut and appended again and again within a segment is replayed into one file. */
static void a_segment_that_is_replayed_in_pieces_is_opened_once(void **state)
{
    struct fixture *fx = *state;
    fx->config.checkpoint_idle_ns = 3600 * NS_PER_S;
    fixture_open(fx);
    fill(fx, 0, 4);
    truncate_to(fx, 5);
    fill(fx, 5, 3);
    truncate_to(fx, 10);
    fill(fx, 10, 3);
    truncate_to(fx, 15);
    fill(fx, 15, 1);
    fixture_crash(fx);
    fixture_open(fx);
    fixture_expect(fx, fx->log, 0, 0, 20);
    fill(fx, 20, 1);
    fixture_close(fx);
    fixture_open(fx);
    fixture_expect(fx, fx->log, 0, 0, 25);
    fixture_close(fx);
}

static void ids_from(struct fixture *fx, int64_t start, size_t n)
{
    struct ids ids = fixture_read(fx, fx->log, start, 100000);
    assert_int_equal(ids.error, 0);
    assert_int_equal(ids.n, n);
    for (size_t i = 0; i < n; i++) {
        assert_int_equal(ids.offset[i], start + (int64_t)i);
        assert_int_equal(ids.id[i], 100 + (uint64_t)(start + (int64_t)i));
    }
    ids_release(&ids);
}

/* A follower whose log was given up goes on in the midst of a batch that begins where one of its
 * segments did. The files of the old segment are still to be removed then. */
static void a_segment_may_take_the_name_of_one_that_waits_to_be_removed(void **state)
{
    struct fixture *fx = *state;
    fx->config.write_age_ns = NS_PER_MS;
    fx->config.tail_bytes = MIB(64); /* nothing is written to make room */
    fx->config.journal_bytes_max = MIB(128);
    fx->config.checkpoint_idle_ns = 200 * NS_PER_MS;
    fixture_open(fx);
    fill(fx, 0, 1);
    fixture_run_ms(fx, 30); /* it is in a file */
    drop_later(fx, 60);
    assert_int_equal(log_move_start(fx->log, 7, fixture_done, fx), 0);
    fixture_run_done(fx);
    assert_int_equal(fixture_follow(fx, fx->log, 0, 3, 100, 11, 20), 0);
    fixture_run_durable(fx, fx->log);
    fixture_run_ms(fx, 30); /* that, too */
    fixture_crash(fx);
    fixture_open(fx);
    ids_from(fx, 7, 4);
    fixture_run_ms(fx, 120); /* the removal is due */
    ids_from(fx, 7, 4);
    fixture_close(fx);
    fixture_open(fx);
    assert_null(log_damage(fx->log));
    ids_from(fx, 7, 4);
    fixture_close(fx);
}

/* The offset that the second segment begins with. */
static int64_t second_segment(const struct fixture *fx)
{
    char *path = mem_sprintf("%s/t-0", fx->dir);
    struct dir_entry *entries;
    size_t n;
    int64_t base = 0;
    assert_int_equal(dir_list(path, &entries, &n), 0);
    for (size_t i = 0; i < n && base == 0; i++) {
        struct log_file_name name;
        if (log_file_parse(text_of(entries[i].name), &name) && name.kind == LOG_FILE_SEGMENT) {
            base = name.offset;
        }
    }
    dir_list_free(entries, n);
    free(path);
    assert_true(base > 0);
    return base;
}

static void a_cut_inside_the_first_batch_of_a_segment_leaves_it_empty(void **state)
{
    struct fixture *fx = *state;
    fixture_open(fx);
    fill(fx, 0, 40);
    fixture_close(fx);
    int64_t base = second_segment(fx);
    for (unsigned round = 0; round < 2; round++) {
        fixture_open(fx);
        truncate_to(fx, base + 2);
        assert_int_equal(log_end(fx->log), base);
        fixture_close(fx);
        fixture_open(fx);
        assert_null(log_damage(fx->log));
        fixture_expect(fx, fx->log, 0, 0, (size_t)base);
        fill(fx, (uint64_t)base, 1);
        fixture_crash(fx);
        fixture_open(fx);
        assert_null(log_damage(fx->log));
        fixture_expect(fx, fx->log, 0, 0, (size_t)base + 5);
        fixture_close(fx);
    }
}

/* 40 batches of 5 records of producer 77, each in an epoch of its own; durable. */
/* The checkpoint knows of a segment whose file was never made. */
static void what_is_cut_before_it_is_written_is_not_missing(void **state)
{
    struct fixture *fx = *state;
    fx->config.write_age_ns = fx->config.checkpoint_idle_ns = 3600 * NS_PER_S;
    fixture_open(fx);
    fill(fx, 0, 1);
    assert_int_equal(log_move_start(fx->log, 3, fixture_done, fx), 0);
    fixture_run_done(fx);
    truncate_to(fx, 4); /* the batch goes as a whole */
    assert_int_equal(log_end(fx->log), 3);
    checkpoint_start(fx->store);
    fixture_run(fx, checkpoint_is_over);
    fixture_crash(fx);
    fixture_open(fx);
    assert_null(log_damage(fx->log));
    assert_int_equal(log_start_offset(fx->log), 3);
    fill(fx, 3, 2);
    fixture_crash(fx);
    fixture_open(fx);
    fixture_expect(fx, fx->log, 3, 3, 10);
    fixture_close(fx);
}

/* A checkpoint that has encoded everything, and waits for its syncs until let_checkpoint_go(). */
static void hold_checkpoint(struct fixture *fx)
{
    fixture_run(fx, checkpoint_is_over);
    fx->store->files.stopped = true;
    checkpoint_start(fx->store);
    assert_non_null(fx->store->checkpoints.running);
}

static void let_checkpoint_go(struct fixture *fx)
{
    fx->store->files.stopped = false;
    files_sync_all(&fx->store->files);
    fixture_run(fx, checkpoint_is_over);
}

/* More than a checkpoint holds itself: they go into a file. */
enum { PRODUCERS = 70 };

/* One record each. */
static void fill_by_producers(struct fixture *fx, struct log *log)
{
    for (int i = 0; i < PRODUCERS; i++) {
        assert_int_equal(fixture_append_producer(fx, log, (uint64_t)i, 1, 20, 1000 + i, 0), 0);
    }
    fixture_run_durable(fx, log);
}

static bool knows_producer(struct fixture *fx, struct log *log, int number)
{
    struct buf raw = fixture_batch_producer(fx, 0, 1, 20, 1000 + number, 0);
    struct batch b;
    assert_int_equal(batch_parse(buf_bytes(&raw), &b), KAFKA_NONE);
    bool duplicate =
        producers_match(log_producers(log), WHOLE_LOG, &b).standing == STANDING_DUPLICATE;
    buf_release(&raw);
    return duplicate;
}

/* A retry of the batch would be acknowledged, and the batch be nowhere. */
static void producers_forget_a_batch_that_was_cut_during_a_checkpoint(void **state)
{
    struct fixture *fx = *state;
    fx->config.checkpoint_idle_ns = 3600 * NS_PER_S;
    fixture_open(fx);
    fill_by_producers(fx, fx->log);
    hold_checkpoint(fx);
    truncate_to(fx, PRODUCERS - 1);
    for (unsigned i = 0; i < 10; i++) {
        assert_int_equal(fixture_append(fx, fx->log, PRODUCERS + i, 1, 20), 0);
    }
    fixture_run_durable(fx, fx->log);
    let_checkpoint_go(fx);
    assert_false(knows_producer(fx, fx->log, PRODUCERS - 1));
    truncate_to(fx, PRODUCERS + 5); /* works them out from files */
    assert_false(knows_producer(fx, fx->log, PRODUCERS - 1));
    assert_true(knows_producer(fx, fx->log, PRODUCERS - 2));
    fixture_crash(fx);
    fixture_open(fx);
    assert_false(knows_producer(fx, fx->log, PRODUCERS - 1));
    assert_true(knows_producer(fx, fx->log, PRODUCERS - 2));
    fixture_close(fx);
}

static bool is_in_files(struct fixture *fx)
{
    return fx->watched->tail.written == fx->watched->tail.end;
}

static void a_topic_made_again_during_a_checkpoint_has_no_producers_of_the_old_one(void **state)
{
    struct fixture *fx = *state;
    fx->config.checkpoint_idle_ns = 3600 * NS_PER_S;
    fx->config.write_age_ns = NS_PER_MS;
    fixture_open(fx);
    struct log *log = fixture_create(fx, "again", 50, 0, &SMALL);
    fill_by_producers(fx, log);
    fill(fx, 0, 1); /* this is what the checkpoint waits for */
    hold_checkpoint(fx);
    log_delete(log);
    log = fixture_create(fx, "again", 51, 0, &SMALL);
    assert_int_equal(fixture_append_producer(fx, log, 0, 1, 20, 2000, 0), 0);
    for (unsigned i = 1; i < PRODUCERS + 10; i++) {
        assert_int_equal(fixture_append(fx, log, i, 1, 20), 0);
    }
    fixture_run_durable(fx, log);
    fixture_run(fx, is_in_files);
    let_checkpoint_go(fx);
    assert_int_equal(log_truncate(log, PRODUCERS + 5, fixture_done, fx), 0);
    fixture_run_done(fx);
    assert_false(knows_producer(fx, log, 5));
    assert_int_equal(producers_count(log_producers(log)), 1);
    fixture_close(fx);
}

/* The log of a follower that was too far behind begins anew, further up. */
static void an_emptied_log_has_no_producers_of_its_earlier_life(void **state)
{
    struct fixture *fx = *state;
    fixture_open(fx);
    log_configure(fx->log, &SMALL);
    fill_by_producers(fx, fx->log);
    checkpoint_start(fx->store);
    fixture_run(fx, checkpoint_is_over);
    drop_later(fx, AN_HOUR_MS); /* its files will still be there */
    assert_int_equal(log_move_start(fx->log, 1000, fixture_done, fx), 0);
    fixture_run_done(fx);
    assert_false(knows_producer(fx, fx->log, 5));
    for (unsigned i = 0; i < 10; i++) {
        assert_int_equal(fixture_append(fx, fx->log, 1000 + i, 1, 20), 0);
    }
    fixture_run_durable(fx, fx->log);
    truncate_to(fx, 1005);
    assert_false(knows_producer(fx, fx->log, 5));
    fixture_close(fx);
}

/* Apache Kafka believes all that is in an index file. */
static void an_index_has_no_place_that_was_cut_during_a_checkpoint(void **state)
{
    struct fixture *fx = *state;
    fx->config.checkpoint_idle_ns = 3600 * NS_PER_S;
    fixture_open(fx);
    struct log_config config = SMALL;
    config.segment_bytes = MIB(1);
    config.index_interval_bytes = 10;
    log_configure(fx->log, &config);
    for (unsigned i = 0; i < 300; i++) {
        assert_int_equal(fixture_append(fx, fx->log, i, 1, 20), 0);
        if (i == 150) {
            checkpoint_start(fx->store);
            fixture_run(fx, checkpoint_is_over);
        }
    }
    fixture_run_durable(fx, fx->log);
    hold_checkpoint(fx);
    truncate_to(fx, 200);
    let_checkpoint_go(fx);
    assert_int_equal(fixture_append(fx, fx->log, 200, 1, 20), 0);
    fixture_close(fx);
    struct buf file = fixture_load(fx, "t-0/00000000000000000000.index");
    assert_true(file.len > 0 && file.len % 8 == 0);
    assert_true(load_be32(file.data + file.len - 8) <= 200);
    buf_release(&file);
}

/* All batches of the last segment in its file, although it does not count as written: so a full
 * disk leaves it that took a part of a write. */
static void leave_half_a_write(struct fixture *fx)
{
    struct segment *segment = log_last_segment(fx->log);
    char *path = log_file_path(fx->log, LOG_FILE_SEGMENT, segment->base);
    struct log_read read = { .offset = segment->base, .below = INT64_MAX, .max_bytes = MIB(1) };
    struct buf content = { 0 };
    assert_int_equal(segment->written, 0);
    assert_int_equal(fixture_read_once(fx, fx->log, &read), 0);
    chain_copy(&read.batches, buf_reserve(&content, read.batches.len));
    content.len = read.batches.len;
    assert_int_equal(content.len, segment->bytes);
    assert_int_equal(file_replace(path, buf_bytes(&content)), 0);
    segment->has_file = true;
    chain_release(&read.batches);
    buf_release(&content);
    free(path);
}

static void what_a_failed_write_has_left_is_cut_as_well(void **state)
{
    struct fixture *fx = *state;
    fx->config.checkpoint_idle_ns = fx->config.write_age_ns = 3600 * NS_PER_S;
    fixture_open(fx);
    fill(fx, 0, 4);
    fixture_close(fx); /* there is a directory */
    fixture_open(fx);
    struct log_config config = SMALL;
    config.segment_bytes = 500;
    log_configure(fx->log, &config);
    assert_int_equal(fixture_append(fx, fx->log, 20, 5, 20), 0); /* begins a segment */
    config.segment_bytes = MIB(1);
    log_configure(fx->log, &config);
    for (unsigned i = 0; i < 9; i++) {
        assert_int_equal(fixture_append(fx, fx->log, 25 + i * 5, 5, 20), 0);
    }
    fixture_run_durable(fx, fx->log);
    leave_half_a_write(fx);
    truncate_to(fx, 30);
    fixture_close(fx);
    fixture_open(fx);
    assert_int_equal(log_end(fx->log), 30);
    fixture_expect(fx, fx->log, 0, 0, 30);
    fixture_close(fx);
}

static void fill_as_producer(struct fixture *fx)
{
    log_configure(fx->log, &SMALL);
    for (int i = 0; i < 40; i++) {
        assert_int_equal(log_begin_epoch(fx->log, i + 1), 0);
        struct buf batch = fixture_batch_producer(fx, (uint64_t)i * 5, 5, 20, 77, i * 5);
        struct log_append append = { .batches = buf_bytes(&batch),
                                     .leader_epoch = i + 1,
                                     .mode = APPEND_ASSIGN,
                                     .log_append_ms = -1 };
        assert_int_equal(log_append(fx->log, &append), 0);
        buf_release(&batch);
    }
    fixture_run_durable(fx, fx->log);
}

/* All producers were forgotten, and a snapshot says so; then a cut. */
static void a_cut_may_leave_no_producer(void **state)
{
    struct fixture *fx = *state;
    fixture_open(fx);
    assert_int_equal(fixture_append_producer(fx, fx->log, 0, 5, 20, 77, 0), 0);
    fixture_run_durable(fx, fx->log);
    fixture_close(fx);
    fixture_open(fx);
    store_retain(fx->store, loop_wall_ms(fx->loop) + 2, 1);
    fixture_run_ms(fx, 30);
    assert_int_equal(producers_count(log_producers(fx->log)), 0);
    fixture_close(fx);
    fixture_open(fx);
    fill(fx, 5, 2);
    assert_int_equal(producers_count(log_producers(fx->log)), 0);
    truncate_to(fx, 10);
    fixture_close(fx);
    fixture_open(fx);
    assert_int_equal(producers_count(log_producers(fx->log)), 0);
    fixture_expect(fx, fx->log, 0, 0, 10);
    fixture_close(fx);
}

static void epochs_and_producers_are_cut_as_well(void **state)
{
    struct fixture *fx = *state;
    fixture_open(fx);
    fill_as_producer(fx);
    static const int64_t CUTS[] = { 190, 120, 45, 5 };
    for (unsigned i = 0; i < countof(CUTS); i++) {
        if (i == 2) {
            fixture_close(fx);
            fixture_open(fx);
        }
        truncate_to(fx, CUTS[i]);
        assert_int_equal(log_last_epoch(fx->log), CUTS[i] / 5);
        /* The producer goes on where the log ends, and its last batch is a duplicate; nothing of
         * it is old. */
        producers_expire(log_producers(fx->log), loop_wall_ms(fx->loop), 60 * 60 * 1000);
        struct buf raw = fixture_batch_producer(fx, 0, 5, 20, 77, (int32_t)CUTS[i] - 5);
        struct batch b;
        assert_int_equal(batch_parse(buf_bytes(&raw), &b), KAFKA_NONE);
        struct producer_match v = producers_match(log_producers(fx->log), WHOLE_LOG, &b);
        assert_true(v.standing == STANDING_DUPLICATE);
        assert_int_equal(v.base_offset, CUTS[i] - 5);
        b.base_sequence += 5;
        v = producers_match(log_producers(fx->log), WHOLE_LOG, &b);
        assert_false(v.standing == STANDING_DUPLICATE);
        assert_int_equal(standing_error(v.standing), KAFKA_NONE);
        buf_release(&raw);
    }
    fixture_close(fx);
}

/* After a crash a snapshot may be there without its window. */
static void a_lost_window_is_worked_out_from_the_log(void **state)
{
    struct fixture *fx = *state;
    fixture_open(fx);
    fill_as_producer(fx);
    fixture_close(fx);
    char *dir = mem_sprintf("%s/t-0", fx->dir);
    struct dir_entry *entries;
    size_t n, removed = 0;
    assert_int_equal(dir_list(dir, &entries, &n), 0);
    for (size_t i = 0; i < n; i++) {
        char *path = mem_sprintf("%s/%s", dir, entries[i].name);
        removed += strstr(path, ".window") != NULL && file_remove(path) == 0;
        free(path);
    }
    assert_true(removed > 0);
    dir_list_free(entries, n);
    free(dir);
    fixture_open(fx);
    truncate_to(fx, 190);
    struct buf raw = fixture_batch_producer(fx, 0, 5, 20, 77, 190 - 25);
    struct batch b;
    assert_int_equal(batch_parse(buf_bytes(&raw), &b), KAFKA_NONE);
    struct producer_match v = producers_match(log_producers(fx->log), WHOLE_LOG, &b);
    assert_true(v.standing == STANDING_DUPLICATE);
    assert_int_equal(v.base_offset, 190 - 25);
    buf_release(&raw);
    fixture_close(fx);
}

/* As a compaction leaves it until the next checkpoint: the index file leads into the midst of a
 * batch, and what lies there might be the head of one. */
static void an_outdated_index_file_is_not_believed(void **state)
{
    static const uint8_t HEAD[200] = { [10] = 1, [12] = 7 }; /* offset 0, 256 bytes */
    struct fixture *fx = *state;
    fixture_open(fx);
    assert_int_equal(fixture_append_producer(fx, fx->log, 0, 1, 20, 77, 0), 0);
    fixture_close(fx); /* leaves a snapshot at offset 1 */
    fixture_open(fx);
    struct batch_builder b;
    batch_builder_init(&b);
    b.producer_id = 77;
    b.producer_epoch = 0;
    b.base_sequence = 1;
    batch_builder_add(&b, 0, bytes_of(NULL, 0), bytes_of(HEAD, sizeof HEAD), bytes_of(NULL, 0), 0);
    struct log_append append = { .batches = batch_builder_finish(&b),
                                 .leader_epoch = 1,
                                 .mode = APPEND_ASSIGN,
                                 .log_append_ms = -1 };
    assert_int_equal(log_append(fx->log, &append), 0);
    batch_builder_release(&b);
    assert_int_equal(fixture_append_producer(fx, fx->log, 2, 1, 20, 77, 2), 0);
    fixture_run_durable(fx, fx->log);
    fixture_close(fx);
    fixture_open(fx);
    struct buf segment = fixture_load(fx, "t-0/00000000000000000000.log"), index = { 0 };
    const uint8_t *head = memmem(segment.data, segment.len, HEAD, sizeof HEAD);
    assert_non_null(head);
    buf_put_be32(&index, 1);
    buf_put_be32(&index, (uint32_t)(head - segment.data));
    fixture_save(fx, "t-0/00000000000000000000.index", &index);
    truncate_to(fx, 2);
    assert_null(log_damage(fx->log));
    struct buf raw = fixture_batch_producer(fx, 0, 1, 20, 77, 1);
    struct batch again;
    assert_int_equal(batch_parse(buf_bytes(&raw), &again), KAFKA_NONE);
    assert_true(producers_match(log_producers(fx->log), WHOLE_LOG, &again).standing ==
                STANDING_DUPLICATE);
    buf_release(&raw);
    buf_release(&segment);
    buf_release(&index);
    fixture_close(fx);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        BOTH_BACKENDS(a_truncated_log_goes_on_from_the_cut),
        BOTH_BACKENDS(what_a_failed_write_has_left_is_cut_as_well),
        BOTH_BACKENDS(a_cut_inside_a_batch_takes_the_whole_batch),
        BOTH_BACKENDS(a_cut_may_remove_the_producers_of_the_last_checkpoint),
        BOTH_BACKENDS(a_read_during_a_truncation_finds_no_damage),
        BOTH_BACKENDS(producers_that_are_rebuilt_from_a_flipped_bit_are_damage),
        BOTH_BACKENDS(an_epoch_that_began_where_the_log_is_cut_is_forgotten),
        BOTH_BACKENDS(a_cut_inside_the_first_batch_of_a_segment_leaves_it_empty),
        BOTH_BACKENDS(what_is_cut_before_it_is_written_is_not_missing),
        BOTH_BACKENDS(a_segment_that_is_replayed_in_pieces_is_opened_once),
        BOTH_BACKENDS(a_segment_may_take_the_name_of_one_that_waits_to_be_removed),
        BOTH_BACKENDS(a_cut_may_leave_no_producer),
        BOTH_BACKENDS(epochs_and_producers_are_cut_as_well),
        BOTH_BACKENDS(producers_forget_a_batch_that_was_cut_during_a_checkpoint),
        BOTH_BACKENDS(a_topic_made_again_during_a_checkpoint_has_no_producers_of_the_old_one),
        BOTH_BACKENDS(an_emptied_log_has_no_producers_of_its_earlier_life),
        BOTH_BACKENDS(an_index_has_no_place_that_was_cut_during_a_checkpoint),
        BOTH_BACKENDS(a_lost_window_is_worked_out_from_the_log),
        BOTH_BACKENDS(an_outdated_index_file_is_not_believed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
