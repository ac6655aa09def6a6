/* URLs, keys, XML and signatures. */
#include "../../support/test.h"
#include "bucket/sigv4.h"
#include "bucket/xml.h"

#include <chronik/bucket/url.h>

static void urls_are_taken_apart(void **state)
{
    static const struct {
        const char *url, *host, *name, *prefix;
        bool is_exposed;
    } CASES[] = {
        { "s3://records", "", "records", "", false },
        { "s3://my.records/a/b-c_d/", "", "my.records", "a/b-c_d", false },
        { "https://store.test:9000/records/a", "store.test:9000", "records", "a", false },
        { "http://store.test/records/", "store.test", "records", "", true },
        { "http://127.0.0.1:9000/records", "127.0.0.1:9000", "records", "", false },
        { "http://127.store.test/records", "127.store.test", "records", "", true },
        { "http://[::1]/records", "[::1]", "records", "", false },
        { "http://[2001:db8::1]:80/records", "[2001:db8::1]:80", "records", "", true },
        { "file:///srv/my share/", "", "/srv/my share", "", false },
    };
    (void)state;
    for (size_t i = 0; i < countof(CASES); i++) {
        struct bucket_url url;
        assert_null(bucket_url_parse(text_of(CASES[i].url), &url));
        assert_true(text_is(url.host, CASES[i].host));
        assert_true(text_is(url.name, CASES[i].name));
        assert_true(text_is(url.prefix, CASES[i].prefix));
        assert_int_equal(bucket_url_is_exposed(&url), CASES[i].is_exposed);
    }
}

static void wrong_urls_are_refused(void **state)
{
    static const char WRONG[] =
        "records s3:// s3:///a ftp://store.test/a https://store.test https:///a s3://a/b//c "
        "s3://a/../b s3://a/b/. s3://.. s3://a/b?c s3://a/b=c s3://a/b// s3://key:secret@a "
        "https://key:se/cret@store.test/a https://store.test:0/a https://store.test:x/a "
        "https://store.test#/a https://[::1/a https://[]/a file:// file:/// file://srv/share "
        "file:///srv/../etc s3://a/\xc3\xa4 s3://a\n";
    (void)state;
    for (struct text rest = text_of(WRONG); rest.len > 0;) {
        struct text text = text_cut(&rest, ' ');
        struct bucket_url url;
        if (bucket_url_parse(text, &url) == NULL) {
            fail_msg("%.*s is accepted", TEXT_ARG(text));
        }
    }
}

static void elements_are_found_by_their_whole_name(void **state)
{
    struct text rest = text_of("<?xml?><List xmlns=\"x\"><KeyCount>2</KeyCount><Key>a</Key><Key />"
                               "<Key\n>b<Keys>c</Keys></Key ></List><Key>open");
    (void)state;
    assert_true(text_starts_with(xml_find(rest, "List"), "<KeyCount>"));
    assert_true(text_is(xml_next(&rest, "Key"), "a"));
    assert_true(text_is(xml_next(&rest, "Key"), ""));
    assert_true(text_is(xml_next(&rest, "Key"), "b<Keys>c</Keys>"));
    assert_null(xml_next(&rest, "Key").data);
    assert_null(xml_find(TEXT_NULL, "Key").data);
    assert_null(xml_find(text_of("<Key"), "Key").data);
}

static void only_character_references_are_replaced(void **state)
{
    struct arena arena = { 0 };
    (void)state;
    assert_string_equal(xml_unescape(text_of("&lt;&amp;amp;&#43;&#x2F;&quot;"), &arena),
                        "<&amp;+/\"");
    assert_string_equal(xml_unescape(text_of("&lol9;&#0;&#228;&#;&;&"), &arena),
                        "&lol9;&#0;&#228;&#;&;&");
    arena_release(&arena);
}

/* Two examples of Amazon's description of the signature, with its example keys. */
static void signatures_are_those_of_the_specification(void **state)
{
    char empty[SIGV4_HASH_LEN + 1], time[SIGV4_TIME_LEN + 1];
    struct arena arena = { 0 };
    struct buf out = { 0 };
    (void)state;
    sigv4_hash(bytes_of("", 0), empty);
    sigv4_format_time(1369353600999, time);
    assert_string_equal(time, "20130524T000000Z");
    const struct {
        const char *path, *query, *range, *signature;
    } cases[] = {
        { "/test.txt", "", "range:bytes=0-9\n",
          "f0e8bdb87c964420e857bd35b5d6ed310bd44f0170aba48dd91039c6036bdb41" },
        { "/", "max-keys=2&prefix=J", "",
          "34b48302e7b5fa45bde8084f4b7868a86f0a534bc59db6670ed5711ef69dc6f7" },
    };
    for (size_t i = 0; i < countof(cases); i++) {
        const struct sigv4_request request = {
            .method = "GET",
            .path = cases[i].path,
            .query = cases[i].query,
            .headers = arena_printf(&arena,
                                    "host:examplebucket.s3.amazonaws.com\n%s"
                                    "x-amz-content-sha256:%s\nx-amz-date:%s\n",
                                    cases[i].range, empty, time),
            .payload_hash = empty,
            .time = time,
            .region = "us-east-1",
        };
        buf_clear(&out);
        sigv4_sign(&request, "ID", "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY", &out);
        buf_put_u8(&out, 0);
        assert_string_equal(strrchr((char *)out.data, '=') + 1, cases[i].signature);
    }
    buf_release(&out);
    arena_release(&arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(urls_are_taken_apart),
        cmocka_unit_test(wrong_urls_are_refused),
        cmocka_unit_test(elements_are_found_by_their_whole_name),
        cmocka_unit_test(only_character_references_are_replaced),
        cmocka_unit_test(signatures_are_those_of_the_specification),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
