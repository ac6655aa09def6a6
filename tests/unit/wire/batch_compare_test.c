/* The comparison of two copies of a log. */
#include "../../support/test.h"

#include <chronik/wire/batch_compare.h>
#include <errno.h>

/* Each letter is the value of a record, and '.' a record that compaction has removed. Spaces
 * separate batches. */
static struct buf log_of(const char *letters, enum codec codec)
{
    struct buf log = { 0 }, payload = { 0 };
    struct codec_scratch scratch = { 0 };
    int64_t offset = 0;
    while (*letters != '\0') {
        struct batch_builder builder;
        struct record_iter records;
        struct batch b;
        bool keep[8] = { false };
        batch_builder_init(&builder);
        builder.codec = codec;
        builder.base_offset = offset;
        for (; *letters > ' '; letters++, offset++) {
            keep[builder.count] = *letters != '.';
            batch_builder_add(&builder, offset, bytes_of("key", 3), bytes_of(letters, 1),
                              bytes_of(NULL, 0), 0);
        }
        letters += *letters == ' ';
        assert_int_equal(batch_parse(batch_builder_finish(&builder), &b), KAFKA_NONE);
        assert_int_equal(record_iter_init(&records, &b, MIB(1), &scratch), 0);
        batch_filter(&b, records, keep, -1, &payload, &log);
        batch_builder_release(&builder);
    }
    codec_scratch_release(&scratch);
    buf_release(&payload);
    return log;
}

static void only_common_offsets_count(void **state)
{
    (void)state;
    static const struct {
        const char *a, *b;
        int64_t fork;
        bool has_common;
    } CASES[] = {
        { "ab cd", "ab cd ef", -1, true }, { "ab cd", "ab cx", 2, true },
        { "ab cd", "ax cd", 0, false },    { "abc", ".b.", -1, true },
        { "a.", ".x", -1, false },         { "ab c", ".. x", 2, false },
        { "abcd", "a bc d", -1, true },    { "a bcd", "a b cx", 1, true },
        { "ab", "", -1, false },
    };
    for (size_t i = 0; i < 2 * countof(CASES); i++) {
        struct buf logs[] = { log_of(CASES[i / 2].a, CODEC_NONE),
                              log_of(CASES[i / 2].b, i % 2 == 0 ? CODEC_NONE : CODEC_LZ4) };
        struct batch_comparison result;
        for (size_t k = 0; k < 2; k++) {
            assert_int_equal(
                batches_compare(buf_bytes(&logs[k]), buf_bytes(&logs[1 - k]), MIB(1), &result), 0);
            assert_int_equal(result.fork, CASES[i / 2].fork);
            assert_int_equal(result.has_common, CASES[i / 2].has_common);
        }
        buf_release(&logs[0]);
        buf_release(&logs[1]);
    }
}

static void only_unequal_batches_are_decompressed(void **state)
{
    (void)state;
    struct buf a = log_of("abc", CODEC_LZ4), b = log_of("ab.", CODEC_LZ4);
    struct batch_comparison result;
    assert_int_equal(batches_compare(buf_bytes(&a), buf_bytes(&a), 8, &result), 0);
    assert_int_equal(batches_compare(buf_bytes(&a), buf_bytes(&b), 8, &result), -EFBIG);
    buf_release(&a);
    buf_release(&b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_common_offsets_count),
        cmocka_unit_test(only_unequal_batches_are_decompressed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
