/* The journal's hash has the same value with every vector width that this processor has. */
#include "../../support/test.h"

#include "storage/journal/hash_wide.h"

static void expect_same(uint64_t (*hash)(const void *data, size_t len))
{
    static uint8_t data[4096 + 64];
    for (size_t i = 0; i < sizeof data; i++) {
        data[i] = (uint8_t)hash_u64(1, i);
    }
    for (size_t len = 0; len <= 4096; len++) {
        const uint8_t *from = data + len % 64;
        assert_int_equal(hash(from, len), hash_bytes(0, from, len));
    }
}

static void all_widths_give_the_same_hash(void **state)
{
    (void)state;
    expect_same(hash_wide);
#ifdef __x86_64__
    if (__builtin_cpu_supports("avx2")) {
        expect_same(hash_avx2);
    }
#endif
}

int main(void)
{
    const struct CMUnitTest tests[] = { cmocka_unit_test(all_widths_give_the_same_hash) };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
