/* HTTP requests and responses. The first byte chooses the kind, and the size of the pieces in which
 * the others arrive.
 *
 * The result is the same in one piece and in many, stays within the limits, and contains nothing
 * that would end a line or a string early. */
#include <chronik/http/parser.h>

enum { FUZZ_HEAD = 256, FUZZ_BODY = 32 }; /* bytes */

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static size_t fuzz_parse(struct http_parser *p, enum http_message_kind kind, struct bytes in,
                         size_t piece)
{
    size_t at = 0;
    http_parser_init(p, kind, FUZZ_HEAD, FUZZ_BODY);
    while (at < in.len && !http_parser_is_done(p)) {
        size_t len = min_u64(piece, in.len - at);
        size_t consumed = http_parser_feed(p, bytes_part(in, at, len));
        check(consumed == len || (consumed < len && http_parser_is_done(p)));
        check(p->body.len <= FUZZ_BODY && p->fields.len <= FUZZ_HEAD);
        at += consumed;
    }
    http_parser_end(p);
    check((p->state == HTTP_INVALID) == (p->error != 0));
    return at;
}

static void fuzz_check_request(const struct http_parser *p)
{
    bool has_length = http_parser_field(p, "Content-Length").data != NULL;
    check(p->is_chunked == http_parser_has_token(p, "Transfer-Encoding", "chunked"));
    check(has_length == (p->content_length >= 0) && !(has_length && p->is_chunked));
    check(p->is_chunked || (int64_t)p->body.len == max_i64(p->content_length, 0));
    check(strpbrk(p->method, " \t\r\n") == NULL && strpbrk(p->path, " \t\r\n?") == NULL);
    check(strstr(p->path, "%00") == NULL);
    for (size_t i = 0; i < p->fields.len; i++) {
        check(p->fields.data[i] != '\0' && p->fields.data[i] != '\r');
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct http_parser whole, split;
    if (size == 0) {
        return 0;
    }
    enum http_message_kind kind = (data[0] & 1) != 0 ? HTTP_RESPONSE : HTTP_REQUEST;
    struct bytes in = bytes_of(data + 1, size - 1);
    size_t consumed = fuzz_parse(&whole, kind, in, SIZE_MAX);
    check(fuzz_parse(&split, kind, in, 1 + (size_t)(data[0] >> 1) % 8) == consumed);
    check(whole.state == split.state && whole.error == split.error && whole.status == split.status);
    check(text_equal(text_of(whole.path), text_of(split.path)));
    check(bytes_equal(buf_bytes(&whole.fields), buf_bytes(&split.fields)));
    check(bytes_equal(buf_bytes(&whole.body), buf_bytes(&split.body)));
    if (kind == HTTP_REQUEST && whole.state == HTTP_COMPLETE) {
        fuzz_check_request(&whole);
    }
    http_parser_release(&whole);
    http_parser_release(&split);
    return 0;
}
