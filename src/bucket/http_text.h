/* Headers, dates and escapes of HTTP. */
#ifndef CHRONIK_SRC_BUCKET_HTTP_TEXT_H
#define CHRONIK_SRC_BUCKET_HTTP_TEXT_H

#include <chronik/base/arena.h>
#include <chronik/io/http_client.h>

static inline struct text http_body_text(const struct http_response *response)
{
    return text_part((const char *)response->body.data, response->body.len);
}

/* Returns the value of a header, looked up without regard to case, or null. */
struct text http_response_header(const struct http_response *response, const char *name);

/* Parses a time in UTC by a format of strptime(3), and ignores what follows. Returns Unix time in
 * milliseconds, or -1. */
int64_t http_parse_time(struct text text, const char *format);

/* Returns the time of the header Date, or -1. */
int64_t http_response_date(const struct http_response *response);

/* Returns the time in the form of the header Date, as a string in the arena. */
const char *http_format_date(int64_t unix_ms, struct arena *arena);

/* Appends the text with its percent-encoded bytes decoded. A '+' stays. */
void http_put_unescaped(struct buf *out, struct text text);

/* Appends the text with all but the unreserved characters of RFC 3986 percent-encoded. */
void http_put_escaped(struct buf *out, struct text text);

/* Returns true if the text is fit for a header's value: printable ASCII, 1 to 16 KiB of it. */
bool http_value_is_valid(struct text text);

#endif
