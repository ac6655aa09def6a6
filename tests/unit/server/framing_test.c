/* Frames out of bytes, however the bytes arrive. */
#include "../../support/test.h"

#include "server/clients/framing.h"

enum { LEN_MAX = 1 << 20 };

/* Feeds `in`, and appends each frame to `out`, followed by '|'. */
static void feed(struct framing *framing, struct bytes in, struct buf *out)
{
    while (in.len > 0) {
        struct bytes frame;
        enum framing_event event = framing_next(framing, &in, LEN_MAX, &frame);
        assert_int_not_equal(event, FRAMING_TOO_LARGE);
        if (event == FRAMING_FULL) {
            framing_resize(framing, framing_capacity(framing) + framing_growth(framing, in.len));
        } else if (event == FRAMING_WHOLE) {
            buf_printf(out, "%.*s|", (int)frame.len, (const char *)frame.data);
        } else if (event == FRAMING_COMPLETE) {
            buf_printf(out, "%.*s|", (int)framing->len, (const char *)framing->blob->data);
            blob_unref(framing_finish(framing));
        }
    }
}

static void frames_are_the_same_wherever_the_input_is_split(void **state)
{
    static const char STREAM[] = "\0\0\0\3one\0\0\0\0\0\0\0\5three";
    const struct bytes all = bytes_of(STREAM, sizeof STREAM - 1);
    (void)state;
    for (size_t a = 0; a <= all.len; a++) {
        for (size_t b = a; b <= all.len; b++) {
            struct framing framing = { 0 };
            struct buf out = { 0 };
            feed(&framing, bytes_part(all, 0, a), &out);
            feed(&framing, bytes_part(all, a, b - a), &out);
            feed(&framing, bytes_part(all, b, all.len - b), &out);
            buf_put_u8(&out, '\0');
            assert_string_equal((char *)out.data, "one||three|");
            assert_false(framing_in_frame(&framing));
            buf_release(&out);
        }
    }
}

static void memory_follows_the_bytes_received_and_not_the_length(void **state)
{
    struct framing framing = { 0 };
    (void)state;
    feed(&framing, bytes_of("\0\x10\0\0", 4), NULL);
    assert_int_equal(framing_capacity(&framing), 0);
    feed(&framing, bytes_of("x", 1), NULL);
    assert_int_equal(framing_capacity(&framing), KIB(4));
    blob_unref(framing_finish(&framing));
}

static void a_length_above_the_limit_or_below_zero_is_refused(void **state)
{
    static const char *const PREFIXES[] = { "\0\x10\0\1", "\xff\xff\xff\xff" };
    (void)state;
    for (size_t i = 0; i < countof(PREFIXES); i++) {
        struct framing framing = { 0 };
        struct bytes in = bytes_of(PREFIXES[i], FRAME_PREFIX), frame;
        assert_int_equal(framing_next(&framing, &in, LEN_MAX, &frame), FRAMING_TOO_LARGE);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(frames_are_the_same_wherever_the_input_is_split),
        cmocka_unit_test(memory_follows_the_bytes_received_and_not_the_length),
        cmocka_unit_test(a_length_above_the_limit_or_below_zero_is_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
