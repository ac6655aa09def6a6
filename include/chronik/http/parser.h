/* Parses one HTTP/1.x request or response (RFC 9112), as its bytes arrive.
 *
 * The result does not depend on how the bytes are split. Time is linear in the input, and memory is
 * bounded by the two limits. A request is refused if a proxy could disagree about where it ends.
 * Does no I/O. */
#ifndef CHRONIK_HTTP_PARSER_H
#define CHRONIK_HTTP_PARSER_H

#include <chronik/base/text.h>

enum http_parser_state {
    HTTP_START_LINE,
    HTTP_FIELDS,
    HTTP_BODY,          /* of a known length */
    HTTP_BODY_TO_CLOSE, /* of a response, which ends with its connection */
    HTTP_CHUNK_SIZE,
    HTTP_CHUNK_DATA,
    HTTP_CHUNK_END,
    HTTP_TRAILERS, /* are skipped */
    HTTP_COMPLETE,
    HTTP_INVALID,
};

/* Why a message is invalid. The values are the statuses with which a server responds. */
enum http_error {
    HTTP_MALFORMED = 400,
    HTTP_BODY_TOO_LARGE = 413,
    HTTP_TARGET_TOO_LONG = 414,
    HTTP_FIELDS_TOO_LARGE = 431,
    HTTP_UNKNOWN_CODING = 501,
    HTTP_UNKNOWN_VERSION = 505,
};

enum http_message_kind { HTTP_REQUEST, HTTP_RESPONSE };

struct http_parser {
    enum http_message_kind kind;
    size_t max_head, max_body; /* bytes */
    unsigned state;            /* enum http_parser_state */
    enum http_error error;     /* with HTTP_INVALID */

    /* Of a request. In `path` only escapes of letters, digits and "-._~" are decoded (RFC 3986,
     * 6.2.2), so "a%2Fb" differs from "a/b". `query` is as it was sent, or NULL. */
    char *method, *path, *query;
    unsigned status; /* of a response */
    bool is_1_0;
    int64_t content_length; /* -1: none */
    bool is_chunked;
    struct buf body; /* without the framing of chunks */

    struct buf fields; /* private: lines of "name:value\n" */
    struct buf line;   /* private: the line being read */
    uint64_t left;     /* private: bytes that this state may still take */
};

void http_parser_init(struct http_parser *parser, enum http_message_kind kind, size_t max_head,
                      size_t max_body);
void http_parser_release(struct http_parser *parser);

/* Returns the number of bytes consumed: all of them, unless the message has become complete or
 * invalid. */
size_t http_parser_feed(struct http_parser *parser, struct bytes data);

/* Reports the end of the input, which completes a response without a length. */
void http_parser_end(struct http_parser *parser);

static inline bool http_parser_is_done(const struct http_parser *parser)
{
    return parser->state == HTTP_COMPLETE || parser->state == HTTP_INVALID;
}

/* Returns the value of the first header field of that name, ignoring case, or null. */
struct text http_parser_field(const struct http_parser *parser, const char *name);

/* Like http_parser_field(), for the last such field. */
struct text http_parser_last_field(const struct http_parser *parser, const char *name);

/* Returns true if a field of that name lists the token: "close" in "Connection: a, Close". */
bool http_parser_has_token(const struct http_parser *parser, const char *name, const char *token);

#endif
