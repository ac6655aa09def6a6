/* Messages of formats 0 and 1 become batches. golden/messages/README.md says what is in there. */
#include "batches.h"

#include <chronik/wire/message_set.h>
#include <errno.h>

static struct buf load_messages(enum codec codec, int magic)
{
    char path[512];
    snprintf(path, sizeof path, "%s/messages/%s-magic%d.bin", CHRONIK_GOLDEN, codec_name(codec),
             magic);
    FILE *file = fopen(path, "rb");
    assert_non_null(file);
    struct buf buf = { 0 };
    buf.len = fread(buf_reserve(&buf, 4096), 1, 4096, file);
    fclose(file);
    return buf;
}

/* Converts all of them. */
static int convert(struct bytes in, struct buf *out)
{
    struct codec_scratch scratch = { 0 };
    int error = 0;
    while (in.len > 0 && error == 0) {
        assert_true(message_is_old(in));
        error = message_to_batches(in, 3, MIB(64), &scratch, out);
        size_t len = 12 + load_be32(in.data + 8);
        in = bytes_part(in, len, in.len - len);
    }
    codec_scratch_release(&scratch);
    return error;
}

static void expect_message(const struct record *r, int i, int magic)
{
    char key[16], value[256];
    snprintf(key, sizeof key, "key-%d", i);
    int at = snprintf(value, sizeof value, "value-%d-", i);
    memset(value + at, 'x', 200);
    assert_int_equal(r->offset, 100 + i);
    assert_int_equal(r->timestamp, magic == 0 ? -1 : INT64_C(1600000000000) + i);
    assert_int_equal(r->key.data == NULL, i == 0);
    assert_true(i == 0 || bytes_equal(r->key, bytes_of_text(key)));
    assert_int_equal(r->value.data == NULL, i == 2);
    assert_true(i == 2 || bytes_equal(r->value, bytes_of(value, (size_t)at + 200)));
    assert_int_equal(r->n_headers, 0);
}

static void old_messages_become_batches_of_the_same_codec(void **state)
{
    (void)state;
    for (int magic = 0; magic < 2; magic++) {
        for (enum codec codec = CODEC_NONE; codec <= CODEC_LZ4; codec++) {
            struct buf messages = load_messages(codec, magic), batches = { 0 };
            struct codec_scratch scratch = { 0 };
            struct batch b;
            struct record_iter it;
            struct record r;
            int i = 0;
            assert_int_equal(convert(buf_bytes(&messages), &batches), 0);
            for (struct bytes rest = buf_bytes(&batches); rest.len > 0;
                 rest = bytes_part(rest, b.raw.len, rest.len - b.raw.len)) {
                assert_int_equal(batch_parse(rest, &b), KAFKA_NONE);
                assert_true(batch_crc_ok(&b));
                assert_int_equal(batch_codec(&b), codec);
                assert_int_equal(b.leader_epoch, 3);
                assert_int_equal(b.producer_id, -1);
                assert_int_equal(record_iter_init(&it, &b, 1 << 20, &scratch), 0);
                while (record_iter_next(&it, &r)) {
                    expect_message(&r, i++, magic);
                }
            }
            assert_int_equal(i, 3);
            codec_scratch_release(&scratch);
            buf_release(&batches);
            buf_release(&messages);
        }
    }
}

/* Whatever bit is turned over, except in offsets, which nothing protects. */
static void a_damaged_message_is_not_converted(void **state)
{
    (void)state;
    for (int magic = 0; magic < 2; magic++) {
        struct buf message = load_messages(CODEC_GZIP, magic), out = { 0 };
        struct codec_scratch scratch = { 0 };
        for (size_t bit = 8 * 8; bit < message.len * 8; bit++) {
            message.data[bit / 8] ^= (uint8_t)(1 << bit % 8);
            assert_int_equal(message_to_batches(buf_bytes(&message), 0, MIB(64), &scratch, &out),
                             -EBADMSG);
            message.data[bit / 8] ^= (uint8_t)(1 << bit % 8);
        }
        for (size_t len = 0; len < message.len; len++) {
            struct bytes part = bytes_of(message.data, len);
            assert_int_equal(message_to_batches(part, 0, MIB(64), &scratch, &out), -EBADMSG);
        }
        assert_int_equal(out.len, 0);
        codec_scratch_release(&scratch);
        buf_release(&message);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(old_messages_become_batches_of_the_same_codec),
        cmocka_unit_test(a_damaged_message_is_not_converted),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
