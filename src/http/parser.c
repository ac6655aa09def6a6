/* The HTTP parser. Each state reads either lines or bytes of the body, and at most `left` bytes.
 *
 *     start line ─> fields ─┬─> body ──────────────────────────────> complete
 *                           └─> chunk size ─┬─> trailers ──────────> complete
 *                                   ^       └─> chunk data ─> CRLF ─┐
 *                                   └───────────────────────────────┘
 *
 * Lines of the head may end in a bare LF, as when they are typed; those of chunks may not. */
#include <chronik/base/hex.h>
#include <chronik/http/parser.h>

#include <chronik/base/states.h>
#include <ctype.h>
#include <strings.h>

enum { CHUNK_LINE_MAX = 1024 }; /* bytes of a chunk's size and extensions */

#define OR_INVALID(states) ((states) | STATE(HTTP_INVALID))

static const struct state PARSER_STATES[] = {
    [HTTP_START_LINE] = { .name = "start line",
                          .next = OR_INVALID(STATE(HTTP_FIELDS)),
                          .initial = true },
    [HTTP_FIELDS] = { .name = "fields",
                      .next = OR_INVALID(STATE(HTTP_BODY) | STATE(HTTP_BODY_TO_CLOSE) |
                                         STATE(HTTP_CHUNK_SIZE) | STATE(HTTP_COMPLETE)) },
    [HTTP_BODY] = { .name = "body", .next = STATE(HTTP_COMPLETE) },
    [HTTP_BODY_TO_CLOSE] = { .name = "body to close", .next = OR_INVALID(STATE(HTTP_COMPLETE)) },
    [HTTP_CHUNK_SIZE] = { .name = "chunk size",
                          .next = OR_INVALID(STATE(HTTP_CHUNK_DATA) | STATE(HTTP_TRAILERS)) },
    [HTTP_CHUNK_DATA] = { .name = "chunk data", .next = STATE(HTTP_CHUNK_END) },
    [HTTP_CHUNK_END] = { .name = "chunk end", .next = OR_INVALID(STATE(HTTP_CHUNK_SIZE)) },
    [HTTP_TRAILERS] = { .name = "trailers", .next = OR_INVALID(STATE(HTTP_COMPLETE)) },
    [HTTP_COMPLETE] = { .name = "complete" },
    [HTTP_INVALID] = { .name = "invalid" },
};

static void parser_enter(struct http_parser *p, enum http_parser_state state, uint64_t left)
{
    state_move(PARSER_STATES, &p->state, state);
    p->left = left;
}

static void parser_fail(struct http_parser *p, enum http_error error)
{
    p->error = error;
    parser_enter(p, HTTP_INVALID, 0);
}

/* ---- words ------------------------------------------------------------------------------------*/

static bool parser_word_is(struct text word, const char *other)
{
    return word.len == strlen(other) && strncasecmp(word.data, other, word.len) == 0;
}

static bool parser_is_alnum_or(uint8_t c, const char *others)
{
    return c > 0 && c < 0x80 && (isalnum(c) || strchr(others, c) != NULL);
}

static bool parser_is_token(struct text word)
{
    for (size_t i = 0; i < word.len; i++) {
        if (!parser_is_alnum_or((uint8_t)word.data[i], "!#$%&'*+-.^_`|~")) {
            return false;
        }
    }
    return word.len > 0;
}

/* Returns the value of nothing but digits in base 10 or 16; -1 for other text, and on overflow. */
static int64_t parser_number(struct text digits, int base)
{
    int64_t n = 0;
    for (size_t i = 0; i < digits.len; i++) {
        int digit = hex_digit(digits.data[i]);
        if (digit < 0 || digit >= base || n >= INT64_MAX / base) {
            return -1;
        }
        n = n * base + digit;
    }
    return digits.len > 0 ? n : -1;
}

/* ---- the start line ---------------------------------------------------------------------------*/

/* Decodes unreserved characters in place. Returns false for a malformed escape, and for %00. */
static bool parser_normalize_path(char *path)
{
    char *to = path;
    for (const char *at = path; *at != '\0'; at++) {
        *to++ = *at;
        if (*at != '%') {
            continue;
        }
        int64_t c = strnlen(at, 3) == 3 ? parser_number(text_part(at + 1, 2), 16) : -1;
        if (c <= 0) {
            return false;
        }
        if (parser_is_alnum_or((uint8_t)c, "-._~")) {
            to[-1] = (char)c;
            at += 2;
        }
    }
    *to = '\0';
    return true;
}

/* Cuts "METHOD TARGET " off the line. */
static bool parser_read_target(struct http_parser *p, struct text *line)
{
    struct text method = text_cut(line, ' '), target = text_cut(line, ' ');
    if (!parser_is_token(method) || target.len == 0 ||
        memchr(target.data, '\t', target.len) != NULL) {
        return false;
    }
    p->method = text_dup(method);
    p->path = text_dup(text_cut(&target, '?'));
    p->query = target.len > 0 ? text_dup(target) : NULL;
    return parser_normalize_path(p->path);
}

static void parser_read_start_line(struct http_parser *p, struct text line)
{
    struct text version;
    bool ok;
    if (p->kind == HTTP_REQUEST) {
        ok = parser_read_target(p, &line);
        version = line;
    } else {
        version = text_cut(&line, ' ');
        int64_t status = parser_number(text_cut(&line, ' '), 10);
        ok = status >= 100 && status <= 999;
        p->status = ok ? (unsigned)status : 0;
    }
    if (!ok || !text_starts_with(version, "HTTP/") || version.len != strlen("HTTP/1.1")) {
        parser_fail(p, HTTP_MALFORMED);
    } else if (!text_starts_with(version, "HTTP/1.") || !isdigit((uint8_t)version.data[7])) {
        parser_fail(p, HTTP_UNKNOWN_VERSION);
    } else {
        p->is_1_0 = text_is(version, "HTTP/1.0");
        parser_enter(p, HTTP_FIELDS, p->left);
    }
}

/* ---- header fields ----------------------------------------------------------------------------*/

/* Returns the value of the next field of that name from `*at` on, or null; advances `*at`. */
static struct text parser_next_field(const struct http_parser *p, const char *name, size_t *at)
{
    while (*at < p->fields.len) {
        struct text rest = text_part((const char *)p->fields.data + *at, p->fields.len - *at);
        struct text line = text_cut(&rest, '\n');
        *at += line.len + 1;
        if (parser_word_is(text_cut(&line, ':'), name)) {
            return line.len > 0 ? line : text_of("");
        }
    }
    return TEXT_NULL;
}

struct text http_parser_field(const struct http_parser *parser, const char *name)
{
    size_t at = 0;
    return parser_next_field(parser, name, &at);
}

struct text http_parser_last_field(const struct http_parser *parser, const char *name)
{
    struct text last = TEXT_NULL, next;
    for (size_t at = 0; (next = parser_next_field(parser, name, &at)).data != NULL;) {
        last = next;
    }
    return last;
}

bool http_parser_has_token(const struct http_parser *parser, const char *name, const char *token)
{
    for (size_t at = 0; at < parser->fields.len;) {
        for (struct text list = parser_next_field(parser, name, &at); list.len > 0;) {
            if (parser_word_is(text_trim(text_cut(&list, ',')), token)) {
                return true;
            }
        }
    }
    return false;
}

/* A line that is no field, such as a folded one, is skipped in a response. */
static void parser_read_field(struct http_parser *p, struct text line)
{
    bool is_request = p->kind == HTTP_REQUEST;
    struct text value = line, name = text_cut(&value, ':');
    if (name.len == line.len || !parser_is_token(name)) {
        if (is_request) {
            parser_fail(p, HTTP_MALFORMED);
        }
        return;
    }
    value = text_trim(value);
    if (parser_word_is(name, "content-length")) {
        int64_t len = parser_number(value, 10);
        if (len < 0 || (p->content_length >= 0 && (is_request || len != p->content_length))) {
            parser_fail(p, HTTP_MALFORMED);
            return;
        }
        p->content_length = len;
    } else if (parser_word_is(name, "transfer-encoding")) {
        if (!parser_word_is(value, "chunked") || (is_request && p->is_chunked)) {
            parser_fail(p, HTTP_UNKNOWN_CODING);
            return;
        }
        p->is_chunked = true;
    } else if (is_request && parser_word_is(name, "host") &&
               http_parser_field(p, "host").data != NULL) {
        parser_fail(p, HTTP_MALFORMED);
        return;
    }
    buf_printf(&p->fields, "%.*s:%.*s\n", TEXT_ARG(name), TEXT_ARG(value));
}

/* ---- the body ---------------------------------------------------------------------------------*/

/* RFC 9112, 6.3. */
static void parser_begin_body(struct http_parser *p)
{
    bool is_request = p->kind == HTTP_REQUEST, has_length = p->content_length >= 0;
    bool has_body = is_request ? p->is_chunked || has_length
                               : p->status >= 200 && p->status != 204 && p->status != 304;
    if (!has_body || (!p->is_chunked && p->content_length == 0)) {
        parser_enter(p, HTTP_COMPLETE, 0);
    } else if (p->is_chunked && is_request && (has_length || p->is_1_0)) {
        parser_fail(p, HTTP_MALFORMED);
    } else if (p->is_chunked) {
        parser_enter(p, HTTP_CHUNK_SIZE, CHUNK_LINE_MAX);
    } else if (!has_length) {
        parser_enter(p, HTTP_BODY_TO_CLOSE, p->max_body);
    } else if ((uint64_t)p->content_length > p->max_body) {
        parser_fail(p, HTTP_BODY_TOO_LARGE);
    } else {
        parser_enter(p, HTTP_BODY, (uint64_t)p->content_length);
    }
}

static void parser_read_chunk_size(struct http_parser *p, struct text line)
{
    int64_t len = parser_number(text_trim(text_cut(&line, ';')), 16);
    if (len < 0 || len > UINT32_MAX) {
        parser_fail(p, HTTP_MALFORMED);
    } else if ((uint64_t)len > p->max_body - p->body.len) {
        parser_fail(p, HTTP_BODY_TOO_LARGE);
    } else if (len == 0) {
        parser_enter(p, HTTP_TRAILERS, p->max_head);
    } else {
        parser_enter(p, HTTP_CHUNK_DATA, (uint64_t)len);
    }
}

/* ---- input ------------------------------------------------------------------------------------*/

static void parser_read_line(struct http_parser *p, struct text line)
{
    if (p->state == HTTP_START_LINE && line.len > 0) { /* empty lines may precede it */
        parser_read_start_line(p, line);
    } else if (p->state == HTTP_FIELDS && line.len > 0) {
        parser_read_field(p, line);
    } else if (p->state == HTTP_FIELDS) {
        parser_begin_body(p);
    } else if (p->state == HTTP_CHUNK_SIZE) {
        parser_read_chunk_size(p, line);
    } else if (p->state == HTTP_CHUNK_END) {
        check(line.len == 0);
        parser_enter(p, HTTP_CHUNK_SIZE, CHUNK_LINE_MAX);
    } else if (p->state == HTTP_TRAILERS && line.len == 0) {
        parser_enter(p, HTTP_COMPLETE, 0);
    }
}

/* A control character fails at once, so a client that speaks TLS or Kafka's protocol does not wait
 * for a timeout. */
static void parser_take_line_byte(struct http_parser *p, uint8_t c)
{
    bool after_cr = p->line.len > 0 && p->line.data[p->line.len - 1] == '\r';
    p->left--;
    if (c == '\n' && (after_cr || p->state <= HTTP_FIELDS)) {
        parser_read_line(p, text_part((const char *)p->line.data, p->line.len - after_cr));
        buf_clear(&p->line);
    } else if (after_cr || (c < ' ' && c != '\r' && c != '\t') || c == 0x7f) {
        parser_fail(p, HTTP_MALFORMED);
    } else {
        buf_put_u8(&p->line, c);
    }
}

static size_t parser_take_body(struct http_parser *p, struct bytes data)
{
    size_t len = min_u64(data.len, p->left);
    buf_put(&p->body, data.data, len);
    check(p->body.len <= p->max_body);
    p->left -= len;
    if (p->left == 0 && p->state == HTTP_BODY) {
        parser_enter(p, HTTP_COMPLETE, 0);
    } else if (p->left == 0 && p->state == HTTP_CHUNK_DATA) {
        parser_enter(p, HTTP_CHUNK_END, strlen("\r\n"));
    }
    return len;
}

size_t http_parser_feed(struct http_parser *parser, struct bytes data)
{
    static const enum http_error TOO_LONG[HTTP_COMPLETE] = {
        [HTTP_START_LINE] = HTTP_TARGET_TOO_LONG,   [HTTP_FIELDS] = HTTP_FIELDS_TOO_LARGE,
        [HTTP_BODY_TO_CLOSE] = HTTP_BODY_TOO_LARGE, [HTTP_CHUNK_SIZE] = HTTP_MALFORMED,
        [HTTP_CHUNK_END] = HTTP_MALFORMED,          [HTTP_TRAILERS] = HTTP_FIELDS_TOO_LARGE,
    };
    const uint32_t of_body = STATE(HTTP_BODY) | STATE(HTTP_BODY_TO_CLOSE) | STATE(HTTP_CHUNK_DATA);
    size_t at = 0;
    while (at < data.len && parser->state < HTTP_COMPLETE) {
        if (parser->left == 0) {
            parser_fail(parser, TOO_LONG[parser->state]);
        } else if (STATE(parser->state) & of_body) {
            at += parser_take_body(parser, bytes_part(data, at, data.len - at));
        } else {
            parser_take_line_byte(parser, data.data[at++]);
        }
    }
    return at;
}

void http_parser_end(struct http_parser *parser)
{
    if (parser->state == HTTP_BODY_TO_CLOSE || parser->state == HTTP_TRAILERS) {
        parser_enter(parser, HTTP_COMPLETE, 0);
    }
}

void http_parser_init(struct http_parser *parser, enum http_message_kind kind, size_t max_head,
                      size_t max_body)
{
    *parser = (struct http_parser){
        .kind = kind,
        .max_head = max_head,
        .max_body = max_body,
        .content_length = -1,
        .left = max_head,
    };
    state_start(PARSER_STATES, &parser->state, HTTP_START_LINE);
}

void http_parser_release(struct http_parser *parser)
{
    free(parser->method);
    free(parser->path);
    free(parser->query);
    buf_release(&parser->body);
    buf_release(&parser->fields);
    buf_release(&parser->line);
}
