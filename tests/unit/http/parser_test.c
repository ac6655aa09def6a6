/* Valid and invalid requests. Responses are in get_test.c. */
#include "../../support/test.h"

#include <chronik/http/parser.h>

#define POST    "POST / HTTP/1.1\r\n"
#define CHUNKED POST "Transfer-Encoding: chunked\r\n\r\n"
#define FIFTY   "01234567890123456789012345678901234567890123456789"

/* Returns what follows the request. */
static const char *parse(struct http_parser *p, const char *input)
{
    http_parser_init(p, HTTP_REQUEST, 100, 10);
    return input + http_parser_feed(p, bytes_of(input, strlen(input)));
}

static void request_ends_where_its_framing_says(void **state)
{
    static const char *const CASES[][2] = {
        { "GET / HTTP/1.1\r\n\r\nnext", "" },
        { "\r\nGET / HTTP/1.0\nHost: x\n\nnext", "" },
        { POST "content-LENGTH:  10 \r\n\r\n0123456789next", "0123456789" },
        { CHUNKED "3;x=y\r\nabc\r\n02\r\n\r\n\r\n0\r\nTrailer: z\r\n\r\nnext", "abc\r\n" },
    };
    struct http_parser p;
    (void)state;
    for (size_t i = 0; i < countof(CASES); i++) {
        assert_string_equal(parse(&p, CASES[i][0]), "next");
        assert_int_equal(p.state, HTTP_COMPLETE);
        assert_true(bytes_equal(buf_bytes(&p.body), bytes_of(CASES[i][1], strlen(CASES[i][1]))));
        assert_null(http_parser_field(&p, "Trailer").data);
        http_parser_release(&p);
    }
}

static void path_keeps_escaped_separators(void **state)
{
    struct http_parser p;
    (void)state;
    parse(&p, "DELETE /%73hop%2Fa%2500?x=%41 HTTP/1.1\r\n\r\n");
    assert_string_equal(p.method, "DELETE");
    assert_string_equal(p.path, "/shop%2Fa%2500");
    assert_string_equal(p.query, "x=%41");
    http_parser_release(&p);
}

static void fields_are_found_in_any_case(void **state)
{
    struct http_parser p;
    (void)state;
    parse(&p, POST "Origin:\r\nconnection: a\r\nHost: a:1\r\nCONNECTION: x , Close\r\n\r\n");
    assert_true(text_is(http_parser_field(&p, "host"), "a:1"));
    assert_true(text_is(http_parser_field(&p, "Origin"), ""));
    assert_null(http_parser_field(&p, "Hos").data);
    assert_true(http_parser_has_token(&p, "Connection", "close"));
    assert_false(http_parser_has_token(&p, "Connection", "lose"));
    http_parser_release(&p);
}

static void invalid_request_gets_its_status(void **state)
{
    static const struct {
        const char *input;
        unsigned status;
    } CASES[] = {
        { "\x16\x03\x01", 400 },
        { "GET /\r\n", 400 },
        { "GET /a b HTTP/1.1\r\n", 400 },
        { "GET /a%00b HTTP/1.1\r\n", 400 },
        { "GET /%zz HTTP/1.1\r\n", 400 },
        { "GET /%4 HTTP/1.1\r\n", 400 },
        { "PRI * HTTP/2.0\r\n", 505 },
        { "GET /" FIFTY FIFTY, 414 },
        { POST "A: " FIFTY "\r\nB: " FIFTY, 431 },
        { POST "A: b\rc", 400 },
        { POST "A: b\r\n folded\r\n", 400 },
        { POST "Host: a\r\nHost: b\r\n", 400 },
        { POST "Content-Length : 1\r\n", 400 },
        { POST "Content-Length: +1\r\n", 400 },
        { POST "Content-Length: 18446744073709551617\r\n", 400 },
        { POST "Content-Length: 1\r\nContent-Length: 1\r\n", 400 },
        { POST "Content-Length: 0\r\nTransfer-Encoding: chunked\r\n\r\n", 400 },
        { POST "Content-Length: 11\r\n\r\n", 413 },
        { POST "Transfer-Encoding: gzip, chunked\r\n", 501 },
        { "POST / HTTP/1.0\r\nTransfer-Encoding: chunked\r\n\r\n", 400 },
        { CHUNKED "1\n", 400 },
        { CHUNKED "0x1\r\n", 400 },
        { CHUNKED "1\r\nab\r\n", 400 },
        { CHUNKED "6\r\nabcdef\r\n5\r\n", 413 },
        { CHUNKED "0\r\nA: " FIFTY FIFTY, 431 },
    };
    struct http_parser p;
    (void)state;
    for (size_t i = 0; i < countof(CASES); i++) {
        parse(&p, CASES[i].input);
        if (p.state != HTTP_INVALID || p.error != CASES[i].status) {
            fail_msg("status %u for: %s", (unsigned)p.error, CASES[i].input);
        }
        http_parser_release(&p);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(request_ends_where_its_framing_says),
        cmocka_unit_test(path_keeps_escaped_separators),
        cmocka_unit_test(fields_are_found_in_any_case),
        cmocka_unit_test(invalid_request_gets_its_status),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
