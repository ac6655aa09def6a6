/* The objects of tiered storage, and a log that continues at the end of the remote range. */
#include "store_fixture.h"

#include <chronik/storage/log_remote.h>
#include <chronik/storage/remote_format.h>

static const struct aborted_txn ABORTED = { .producer_id = 7, .first = 90, .last = 500 };

static void apply_batch(struct fixture *fx, struct producers *table, int64_t producer, int64_t base)
{
    struct buf bytes = fixture_batch_producer(fx, 0, 2, 20, producer, 0);
    struct batch batch;
    store_be64(bytes.data, (uint64_t)base);
    assert_int_equal(batch_parse(buf_bytes(&bytes), &batch), KAFKA_NONE);
    producers_apply(table, &batch, fx->now_ms);
    buf_release(&bytes);
}

/* Twenty batches with the offsets 100 to 199, three to a row. */
static struct slice build_segment(struct fixture *fx, struct remote_segment *segment)
{
    struct remote_builder builder = { .end = 100 };
    for (uint64_t base = 100; base < 200; base += 5) {
        struct buf bytes = fixture_batch(fx, base, 5, 20);
        struct batch batch;
        if (base == 100) {
            builder.row_bytes = 3 * (uint32_t)bytes.len;
            remote_builder_reserve(&builder, 1); /* too little, for the index too */
        }
        store_be64(bytes.data, base);
        assert_int_equal(batch_parse(buf_bytes(&bytes), &batch), KAFKA_NONE);
        remote_builder_add(&builder, &batch);
        buf_release(&bytes);
    }
    return remote_builder_finish(&builder, &ABORTED, 1, segment);
}

static bool segment_is_sound(struct bytes object, const struct remote_segment *segment,
                             struct remote_index *index)
{
    return remote_index_parse(bytes_part(object, 0, segment->index_len), segment, index) == 0 &&
           remote_index_verify(index, 0, index->n_rows,
                               bytes_part(object, segment->index_len, segment->bytes));
}

static void an_index_finds_every_offset(void **state)
{
    struct fixture *fx = *state;
    struct remote_segment segment = { 0 };
    struct remote_index index;
    struct slice object = build_segment(fx, &segment);
    assert_int_equal(segment.name.base, 100);
    assert_int_equal(segment.name.end, 200);
    assert_int_equal(segment.index_len + segment.bytes, object.bytes.len);
    assert_true(segment_is_sound(object.bytes, &segment, &index));
    assert_int_equal(index.n_rows, 7);
    for (int64_t offset = 100; offset < 200; offset++) {
        struct remote_row row = remote_index_row(&index, remote_index_find(&index, offset));
        assert_int_equal(row.base, offset - (offset - 100) % 15);
        assert_int_equal(load_be64(object.bytes.data + segment.index_len + row.at), row.base);
    }
    struct aborted_txn txn = remote_index_aborted(&index, 0);
    assert_int_equal(index.n_aborted, 1);
    assert_memory_equal(&txn, &ABORTED, sizeof txn);
    blob_unref(object.blob);
}

static void every_flipped_bit_of_a_segment_is_noticed(void **state)
{
    struct remote_segment segment = { 0 };
    struct remote_index index;
    struct slice object = build_segment(*state, &segment);
    uint8_t *copy = mem_dup(object.bytes.data, object.bytes.len);
    for (size_t i = 0; i < object.bytes.len; i++) {
        copy[i] ^= 1 << i % 8;
        assert_false(segment_is_sound(bytes_of(copy, object.bytes.len), &segment, &index));
        copy[i] ^= 1 << i % 8;
    }
    free(copy);
    blob_unref(object.blob);
}

static void a_manifest_is_read_only_as_it_was_written(void **state)
{
    struct remote_segment segments[] = {
        { { .base = 0, .end = 10, .epoch = 1, .mark = -5 }, 48, 1, 1000, -1, 5 },
        { { .base = 12, .end = INT64_MAX, .epoch = 2, .mark = 6 }, 72, 2, 2000, 9, 6 },
    };
    struct manifest *read, written = { .name = { true, 3, 0, 2, 77, false },
                                       .partition = 4,
                                       .start = 5,
                                       .last_epoch = 2,
                                       .segments = segments,
                                       .n_segments = 2 };
    struct buf object = { 0 }, again = { 0 };
    (void)state;
    manifest_encode(&written, &object);
    assert_int_equal(manifest_decode(buf_bytes(&object), &read), 0);
    manifest_encode(read, &again);
    assert_true(bytes_equal(buf_bytes(&object), buf_bytes(&again)));
    assert_int_equal(manifest_find(read, 9), 0);
    assert_int_equal(manifest_find(read, 10), 1);
    assert_int_equal(manifest_find(read, INT64_MAX), 2);
    manifest_free(read);
    for (size_t i = 0; i < object.len; i++) {
        assert_int_equal(manifest_decode(bytes_of(object.data, i), &read), -EBADMSG);
        object.data[i] ^= 2;
        assert_int_equal(manifest_decode(buf_bytes(&object), &read),
                         i / 4 == 1 ? -ENOTSUP : -EBADMSG);
        object.data[i] ^= 2;
    }
    assert_int_equal(load_be32(object.data + 4), 1); /* without a mark, level 8 can read it */
    written.history.bytes[0] = written.timeline.bytes[15] = 1;
    written.history_index = 42;
    object.len = again.len = 0;
    manifest_encode(&written, &object);
    assert_int_equal(manifest_decode(buf_bytes(&object), &read), 0);
    assert_int_equal(read->history_index, 42);
    manifest_encode(read, &again);
    assert_true(bytes_equal(buf_bytes(&object), buf_bytes(&again)));
    manifest_free(read);
    for (size_t i = 0; i < object.len; i++) {
        assert_int_equal(manifest_decode(bytes_of(object.data, i), &read), -EBADMSG);
    }
    segments[1].name.base = 9;
    again.len = 0;
    manifest_encode(&written, &again);
    assert_int_equal(manifest_decode(buf_bytes(&again), &read), -EBADMSG);
    buf_release(&object);
    buf_release(&again);
}

static void a_leaf_gives_the_segments_that_count(void **state)
{
    struct remote_segment segments[4];
    struct manifest_leaf leaf = { 0 };
    struct buf root = { 0 }, object = { 0 };
    (void)state;
    for (int64_t i = 0; i < 4; i++) {
        segments[i] = (struct remote_segment){ .name = { .base = 10 * i + 5, .end = 10 * i + 15 },
                                               .index_len = 48,
                                               .bytes = 100,
                                               .max_timestamp = i };
    }
    manifest_count_leaf(&leaf, segments, 3);
    manifest_encode_leaf(&leaf, segments, &object);
    manifest_count_leaf(&leaf, segments + 1, 2);
    struct manifest *read, written = { .start = 15,
                                       .leaves = &leaf,
                                       .n_leaves = 1,
                                       .segments = segments + 1,
                                       .n_segments = 3,
                                       .n_in_leaves = 2 };
    manifest_encode(&written, &root);
    assert_int_equal(manifest_decode(buf_bytes(&root), &read), 0);
    assert_int_equal(read->n_segments, 1);
    assert_int_equal(read->leaves[0].bytes, 200);
    manifest_expand(read);
    for (size_t i = 0; i < object.len; i++) {
        object.data[i] ^= 1;
        assert_int_equal(manifest_decode_leaf(read, 0, buf_bytes(&object)), -EBADMSG);
        object.data[i] ^= 1;
    }
    assert_int_equal(manifest_decode_leaf(read, 0, buf_bytes(&object)), 0);
    assert_int_equal(read->n_segments, 3);
    for (size_t i = 0; i < 3; i++) {
        assert_true(remote_name_equal(&read->segments[i].name, &segments[i + 1].name));
        assert_int_equal(read->segments[i].max_timestamp, i + 1);
    }
    manifest_free(read);
    buf_release(&root);
    buf_release(&object);
}

static void keys_sort_by_offset_and_parse_again(void **state)
{
    const struct remote_name names[] = { { false, 0, 15, 2, 4, true },
                                         { true, 1, 0, 0, -1, false },
                                         { false, 15, 16, 3, 9, false },
                                         { false, 16, INT64_MAX, INT32_MAX, INT32_MIN, false } };
    char *before = mem_strdup("");
    struct remote_name name;
    (void)state;
    for (size_t i = 0; i < countof(names); i++) {
        char *key = remote_key("", &names[i]);
        assert_true(strcmp(before, key) < 0);
        assert_true(remote_name_parse(text_of(key), &name) && remote_name_equal(&name, &names[i]));
        assert_false(remote_name_parse(text_part(key, strlen(key) - 1), &name));
        free(before);
        before = key;
    }
    free(before);
}

static void expect_restarted(struct fixture *fx)
{
    struct buf bytes = fixture_batch_producer(fx, 0, 2, 20, 8, 0);
    struct batch batch;
    assert_int_equal(batch_parse(buf_bytes(&bytes), &batch), KAFKA_NONE);
    struct producer_match verdict = producers_match(log_producers(fx->log), WHOLE_LOG, &batch);
    assert_true(verdict.standing == STANDING_DUPLICATE);
    assert_int_equal(verdict.base_offset, 600);
    assert_int_equal(producers_count(log_producers(fx->log)), 1);
    assert_int_equal(log_start_offset(fx->log), 1000);
    assert_int_equal(log_end(fx->log), 1000);
    buf_release(&bytes);
}

static bool start_is_durable(struct fixture *fx)
{
    return log_start_is_durable(fx->log);
}

static void restart_keeps_a_directory_with_a_damaged_topic_id(void **state)
{
    struct fixture *fx = *state;
    struct producers table;
    struct buf packed = { 0 };
    producers_init(&table, 1);
    apply_batch(fx, &table, 8, 600);
    producers_pack(&table, &packed);
    producers_release(&table);
    fixture_open(fx);
    assert_int_equal(fixture_append(fx, fx->log, 0, 5, 20), 0);
    fixture_close(fx);
    fixture_open(fx);

    struct buf id = fixture_load(fx, "t-0/partition.metadata");
    id.data[0] ^= 1;
    fixture_save(fx, "t-0/partition.metadata", &id);
    assert_int_equal(log_restart(fx->log, 1000, buf_bytes(&packed)), 0);
    fixture_run(fx, start_is_durable);
    fixture_close(fx);

    struct buf kept = fixture_load(fx, "t-0/partition.metadata");
    assert_true(bytes_equal(buf_bytes(&kept), buf_bytes(&id)));
    buf_release(&kept);
    buf_release(&id);
    buf_release(&packed);
}

static void a_restarted_log_keeps_the_producers_that_it_was_given(void **state)
{
    struct fixture *fx = *state;
    struct producers table;
    struct buf packed = { 0 };
    producers_init(&table, 1);
    apply_batch(fx, &table, 8, 600);
    producers_pack(&table, &packed);
    producers_release(&table);
    fixture_open(fx);
    assert_int_equal(fixture_append_producer(fx, fx->log, 0, 5, 20, 7, 0), 0);
    fixture_run_durable(fx, fx->log);
    assert_int_equal(log_restart(fx->log, 1000, buf_bytes(&packed)), 0);
    buf_release(&packed);
    fixture_run(fx, start_is_durable);
    expect_restarted(fx);

    fixture_crash(fx);
    fixture_open(fx);
    expect_restarted(fx);

    assert_int_equal(fixture_append_producer(fx, fx->log, 0, 5, 20, 9, 0), 0);
    fixture_run_durable(fx, fx->log);
    assert_int_equal(log_truncate(fx->log, 1000, fixture_done, fx), 0);
    fixture_run_done(fx);
    expect_restarted(fx);

    fixture_close(fx);
    fixture_open(fx);
    expect_restarted(fx);
    fixture_close(fx);
}

#define ONE_BACKEND(test)                                                                          \
    cmocka_unit_test_setup_teardown(test, fixture_set_up_threads, fixture_tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        ONE_BACKEND(an_index_finds_every_offset),
        ONE_BACKEND(every_flipped_bit_of_a_segment_is_noticed),
        cmocka_unit_test(a_manifest_is_read_only_as_it_was_written),
        cmocka_unit_test(a_leaf_gives_the_segments_that_count),
        cmocka_unit_test(keys_sort_by_offset_and_parse_again),
        BOTH_BACKENDS(a_restarted_log_keeps_the_producers_that_it_was_given),
        BOTH_BACKENDS(restart_keeps_a_directory_with_a_damaged_topic_id),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
