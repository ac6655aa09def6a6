/* The scanner and the writer of JSON. */
#include "../../support/test.h"

#include <chronik/base/json.h>

static void expect_json(struct buf *out, const char *expected)
{
    buf_put_u8(out, '\0');
    assert_string_equal((char *)out->data, expected);
    buf_release(out);
}

static void commas_separate_members_and_items(void **state)
{
    (void)state;
    struct buf out = { 0 };
    struct json_writer w = { .out = &out };
    json_begin_object(&w, NULL);
    json_begin_array(&w, "a");
    json_end_array(&w);
    json_begin_array(&w, "b");
    json_begin_object(&w, NULL);
    json_end_object(&w);
    json_put_int(&w, NULL, INT64_MIN);
    json_break_line(&w, 1);
    json_put_null(&w, NULL);
    json_end_array(&w);
    json_end_object(&w);
    json_end_line(&w);
    json_put_bool(&w, NULL, false);
    expect_json(&out, "{\"a\":[],\"b\":[{},-9223372036854775808,\n null]}\nfalse");
}

static void names_and_strings_are_escaped(void **state)
{
    (void)state;
    struct buf out = { 0 };
    struct json_writer w = { .out = &out };
    json_begin_object(&w, NULL);
    json_put_text(&w, "\"", text_part("\0\\\xff", 3));
    json_put_text(&w, "e", TEXT_NULL);
    json_put_hex(&w, "x", bytes_of("\x0a\xff", 2));
    json_put_base64(&w, "b", bytes_of("a", 1));
    json_end_object(&w);
    expect_json(&out, "{\"\\\"\":\"\\u0000\\\\\\ufffd\",\"e\":\"\",\"x\":\"0aff\",\"b\":\"YQ==\"}");
}

static void copy_keeps_digits_and_repeated_names(void **state)
{
    (void)state;
    static const char TEXT[] =
        "{ \"n\": 0.10, \"n\": 123456789012345678901234, \"\\u0061\": 1E+2 }";
    struct buf out = { 0 }, unescaped = { 0 };
    struct json_scan scan = { TEXT, TEXT + sizeof TEXT - 1, &unescaped, false };
    struct text name;
    bool ok = json_scan_takes(&scan, '{');
    struct json_writer w = { .out = &out };
    json_begin_object(&w, NULL);
    for (bool is_first = true; json_scan_member(&scan, is_first, &name, &ok); is_first = false) {
        json_put_name(&w, name);
        json_put_raw(&w, NULL, json_scan_pass(&scan));
    }
    json_end_object(&w);
    assert_true(ok);
    expect_json(&out, "{\"n\":0.10,\"n\":123456789012345678901234,\"a\":1E+2}");
    buf_release(&unescaped);
}

static void truncated_value_is_refused_within_its_text(void **state)
{
    (void)state;
    static const char TEXT[] = "{\"a\":[1,\"\\ud83d\\ude00\\n\"]}";
    struct buf unescaped = { 0 };
    for (size_t len = 0; len < sizeof TEXT - 1; len++) {
        struct json_scan scan = { TEXT, TEXT + len, &unescaped, false };
        assert_null(json_scan_pass(&scan).data);
        assert_true(scan.at <= scan.end);
    }
    buf_release(&unescaped);
}

static void malformed_value_is_refused(void **state)
{
    static const char *const GOOD[] = { "0", "-0.0e-0", "10E+2", "[NaN,-Infinity]",
                                        "{ \"a\" : [ ] }" };
    static const char *const BAD[] = { "-",       "+1",        "01",   "1.",         ".5",
                                       "1e",      "1.2.3",     "0x1f", "2026-12-27", "[True]",
                                       "[1 2]",   "[1,]",      "[,1]", "[1:2]",      "{a:1}",
                                       "{\"a\"}", "{\"a\":1,}" };
    struct buf unescaped = { 0 };
    (void)state;
    for (size_t i = 0; i < countof(GOOD); i++) {
        struct json_scan scan = { GOOD[i], strchr(GOOD[i], '\0'), &unescaped, false };
        assert_true(text_is(json_scan_pass(&scan), GOOD[i]));
    }
    for (size_t i = 0; i < countof(BAD); i++) {
        struct json_scan scan = { BAD[i], strchr(BAD[i], '\0'), &unescaped, false };
        if (json_scan_pass(&scan).data != NULL) {
            fail_msg("%s is accepted", BAD[i]);
        }
    }
    buf_release(&unescaped);
}

static void nesting_is_limited(void **state)
{
    char text[2 * 65];
    struct buf unescaped = { 0 };
    (void)state;
    memset(text, '[', 65);
    memset(text + 65, ']', 65);
    struct json_scan scan = { text, text + sizeof text, &unescaped, false };
    assert_null(json_scan_pass(&scan).data);
    scan.at = text + 1;
    assert_int_equal(json_scan_pass(&scan).len, 2 * 64);
}

static void a_json_field_is_found_by_its_path(void **state)
{
    static const char TEXT[] = " {\"version\":1, \"topics\":[{}, {\"topic\":\"a\\u00e9\\n\\\"\"}], "
                               "\"x\":null, \"halves\":\"\\ud83d\\ude00\\ud83d\"}";
    static const char *const CASES[][2] = {
        { "version", "1" },
        { "x", "null" },
        { "topics.1.topic", "a\u00e9\n\"" },
        { "halves", "\xf0\x9f\x98\x80\xef\xbf\xbd" },
        { "topics", NULL },
        { "topics.0.topic", NULL },
        { "topics.2", NULL },
        { "version.a", NULL },
        { "y", NULL },
    };
    struct buf unescaped = { 0 };
    (void)state;
    for (size_t i = 0; i < countof(CASES); i++) {
        struct json_scan scan = { TEXT, TEXT + sizeof TEXT - 1, &unescaped, true };
        assert_true(text_equal(json_scan_find(&scan, text_of(CASES[i][0])), text_of(CASES[i][1])));
    }
    buf_release(&unescaped);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(commas_separate_members_and_items),
        cmocka_unit_test(names_and_strings_are_escaped),
        cmocka_unit_test(copy_keeps_digits_and_repeated_names),
        cmocka_unit_test(truncated_value_is_refused_within_its_text),
        cmocka_unit_test(malformed_value_is_refused),
        cmocka_unit_test(nesting_is_limited),
        cmocka_unit_test(a_json_field_is_found_by_its_path),
    };
    return cmocka_run_group_tests_name("json", tests, NULL, NULL);
}
