/* The audit trail in the metadata: its level, retention, reading and snapshots. */
#include "decide_case.h"

#include <chronik/meta/trail.h>

#define DAY_MS INT64_C(86400000)

static void begin_at(struct decide_case *t, int16_t to)
{
    struct command_set_features_feature level = { text_of(LEVEL_FEATURE), to };
    const struct command_set_features c = { .features = &level, .n_features = 1 };
    begin(t, 1, NULL);
    assert_int_equal(apply_one(t->image, COMMAND_SET_FEATURES, &c).error, KAFKA_NONE);
}

/* Appends `n` events of 100 bytes. */
static int16_t append(struct decide_case *t, enum trail_ring_id ring, int n, int64_t now_ms)
{
    struct trail_event event = { .ring = ring, .time_ms = now_ms };
    struct buf events = { 0 };
    event.fields[TRAIL_RESOURCE] = text_of("a name that makes the event a hundred bytes long");
    for (int i = 0; i < n; i++) {
        trail_encode(&event, &events);
    }
    assert_int_equal(events.len, n * 100);
    const struct meta_append_events_request request = { buf_bytes(&events), now_ms };
    decide_and_apply(t, META_APPEND_EVENTS, &request);
    buf_release(&events);
    return ((struct meta_append_events_response *)t->response)->error;
}

static int16_t limit_size(struct decide_case *t, const char *bytes)
{
    struct meta_change_configs_request_change change = {
        .name = text_of("chronik.audit.retention.bytes"), .value = text_of(bytes)
    };
    struct meta_change_configs_request_resource all = {
        .type = IMAGE_BROKER, .name = text_of(""), .changes = &change, .n_changes = 1
    };
    const struct meta_change_configs_request request = { .resources = &all, .n_resources = 1 };
    decide_and_apply(t, META_CHANGE_CONFIGS, &request);
    return ((struct meta_change_configs_response *)t->response)->resources[0].error;
}

static size_t count(const struct decide_case *t, enum trail_ring_id ring)
{
    return image_trail(t->image)->rings[ring].len / 100;
}

static void older_levels_have_no_trail(void **state)
{
    (void)state;
    struct decide_case t;
    struct buf snapshot = { 0 };
    begin_at(&t, LEVEL_OF_TEAMS - 1);
    assert_int_equal(append(&t, TRAIL_ADMIN, 1, 0), KAFKA_UNSUPPORTED_VERSION);
    assert_int_equal(limit_size(&t, "100000"), KAFKA_INVALID_CONFIG);
    image_encode(t.image, &snapshot);
    assert_true(load_be16(snapshot.data) < LEVEL_OF_TEAMS);
    buf_release(&snapshot);
    end(&t);
}

static void a_full_ring_evicts_only_its_own_events(void **state)
{
    (void)state;
    struct decide_case t;
    begin_at(&t, LEVEL_OF_TEAMS);
    assert_int_equal(limit_size(&t, "100000"), KAFKA_NONE);
    append(&t, TRAIL_ADMIN, 3, 0);
    for (enum trail_ring_id ring = TRAIL_ROUTINE; ring < TRAIL_RINGS; ring++) {
        append(&t, ring, 2000, 0);
        assert_int_equal(count(&t, ring), 250);
    }
    assert_int_equal(count(&t, TRAIL_ADMIN), 3);
    append(&t, TRAIL_ADMIN, 2000, 0);
    assert_int_equal(count(&t, TRAIL_ADMIN), 1000);
    end(&t);
}

static void events_expire_only_by_both_clocks(void **state)
{
    (void)state;
    struct decide_case t;
    begin_at(&t, LEVEL_OF_TEAMS);
    append(&t, TRAIL_ADMIN, 5, DAY_MS);
    append(&t, TRAIL_ROUTINE, 1, 400 * DAY_MS);
    t.c.wall_ms = 400 * DAY_MS;
    append(&t, TRAIL_ADMIN, 1, 100 * DAY_MS);
    assert_int_equal(count(&t, TRAIL_ADMIN), 6);
    append(&t, TRAIL_ROUTINE, 1, 400 * DAY_MS);
    assert_int_equal(count(&t, TRAIL_ADMIN), 1);
    end(&t);
}

static void a_reader_continues_from_any_id_in_both_directions(void **state)
{
    (void)state;
    struct decide_case t;
    struct trail_reader reader;
    struct trail_event event;
    begin_at(&t, LEVEL_OF_TEAMS);
    for (unsigned i = 0; i < 30; i++) {
        append(&t, i % 3, 70, 0);
    }
    for (int64_t id = 0; id <= 2100; id++) {
        for (int step = -1; step <= 1; step += 2) {
            int64_t next = id == 0 && step < 0 ? 2100 : id + step;
            trail_reader_init(&reader, image_trail(t.image), id, step < 0);
            for (int n = 0; (id == 0 || n < 3) && next >= 1 && next <= 2100; n++, next += step) {
                assert_int_equal(trail_read(&reader, &event), 100);
                assert_int_equal(event.id, next);
            }
            assert_int_equal(trail_read(&reader, &event) == 0, next < 1 || next > 2100);
        }
    }
    end(&t);
}

static void a_snapshot_is_copied_in_steps_while_the_trail_changes(void **state)
{
    (void)state;
    struct decide_case t;
    struct buf before = { 0 }, stepped = { 0 }, again = { 0 };
    struct image *copy = NULL;
    unsigned n_steps = 1;
    begin_at(&t, LEVEL_OF_TEAMS);
    append(&t, TRAIL_ADMIN, 12000, 0);
    append(&t, TRAIL_REFUSALS, 7, 0);
    image_encode(t.image, &before);
    struct image_encoder *e = image_encoder_new(t.image);
    limit_size(&t, "100000");
    for (; !image_encoder_step(e, IMAGE_STEP_BYTES, &stepped); n_steps++) {
        append(&t, TRAIL_ADMIN, 500, 0);
    }
    assert_true(n_steps >= 4);
    assert_true(bytes_equal(buf_bytes(&before), buf_bytes(&stepped)));
    assert_int_equal(image_decode(buf_bytes(&stepped), &copy), 0);
    assert_int_equal(image_trail(copy)->last_id, 12007);
    image_encode(copy, &again);
    assert_true(bytes_equal(buf_bytes(&before), buf_bytes(&again)));
    image_encoder_free(e);
    image_free(copy);
    buf_release(&before);
    buf_release(&stepped);
    buf_release(&again);
    end(&t);
}

static void fields_stay_text_and_truncated_events_are_rejected(void **state)
{
    (void)state;
    static const char ZEROS[5000];
    struct trail_event event = { 0 };
    struct buf encoded = { 0 };
    event.fields[TRAIL_RESOURCE] = text_of("\xc3\xa4\n\xff");
    event.fields[TRAIL_DETAIL] = text_part(ZEROS, sizeof ZEROS);
    trail_encode(&event, &encoded);
    assert_int_equal(trail_decode(buf_bytes(&encoded), &event), encoded.len);
    assert_true(text_is(event.fields[TRAIL_RESOURCE], "\xc3\xa4??"));
    assert_int_equal(event.fields[TRAIL_DETAIL].len, TRAIL_TEXT_MAX);
    for (size_t len = 0; len < encoded.len; len++) {
        assert_int_equal(trail_decode(bytes_of(encoded.data, len), &event), 0);
    }
    buf_release(&encoded);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(older_levels_have_no_trail),
        cmocka_unit_test(a_full_ring_evicts_only_its_own_events),
        cmocka_unit_test(events_expire_only_by_both_clocks),
        cmocka_unit_test(a_reader_continues_from_any_id_in_both_directions),
        cmocka_unit_test(a_snapshot_is_copied_in_steps_while_the_trail_changes),
        cmocka_unit_test(fields_stay_text_and_truncated_events_are_rejected),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
