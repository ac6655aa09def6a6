/* Hex digits, characters of UTF-8, and edit distances. */
#include "../../support/test.h"

#include <chronik/base/hex.h>
#include <ctype.h>

static void hex_numbers_have_one_spelling(void **state)
{
    (void)state;
    static const char *const BAD[] = { "", "A", "0x1", "-1", "g", "10000000000000000" };
    uint64_t n = 0;
    assert_true(hex_to_u64(text_of("fedcba9876543210"), &n));
    for (size_t i = 0; i < countof(BAD); i++) {
        assert_false(hex_to_u64(text_of(BAD[i]), &n));
    }
    assert_int_equal(n, UINT64_C(0xfedcba9876543210));
    for (int c = 0; c <= UINT8_MAX; c++) {
        assert_int_equal(hex_digit((char)c) >= 0, isxdigit(c) != 0);
    }
}

static void invalid_utf8_is_replaced_byte_by_byte(void **state)
{
    (void)state;
    static const int32_t RUNES[] = { 'x', 0xe4, 0x20ac, 0x1f600, 0xfffd, 0xfffd, 0xfffd, 0xfffd };
    struct text rest = text_of("x\xc3\xa4\xe2\x82\xac\xf0\x9f\x98\x80\xc0\x80\xe2\x82");
    for (size_t i = 0; i < countof(RUNES); i++) {
        assert_int_equal(text_take_rune(&rest), RUNES[i]);
    }
    assert_int_equal(rest.len, 0);
}

static void invalid_byte_is_found_at_any_position(void **state)
{
    (void)state;
    char text[20];
    for (size_t i = 0; i < sizeof text; i++) {
        memset(text, 'x', sizeof text);
        text[i] = '\x80';
        assert_true(text_is_utf8(text_part(text, i)));
        assert_false(text_is_utf8(text_part(text, sizeof text)));
    }
}

static void distance_counts_a_swap_once(void **state)
{
    (void)state;
    assert_int_equal(text_distance(text_of("abxy"), text_of("axby"), false), 1);
    assert_int_equal(text_distance(text_of("kitten"), text_of("sitting"), false), 3);
    assert_int_equal(text_distance(text_of(""), text_of("log"), false), 3);
    assert_int_equal(text_distance(text_of("LOG"), text_of("log"), false), 3);
    assert_int_equal(text_distance(text_of("LOG"), text_of("log"), true), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(hex_numbers_have_one_spelling),
        cmocka_unit_test(invalid_utf8_is_replaced_byte_by_byte),
        cmocka_unit_test(invalid_byte_is_found_at_any_position),
        cmocka_unit_test(distance_counts_a_swap_once),
    };
    return cmocka_run_group_tests_name("text", tests, NULL, NULL);
}
