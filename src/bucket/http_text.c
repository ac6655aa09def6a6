/* Headers, dates and escapes of HTTP (RFC 9110, RFC 3986). */
#include "http_text.h"

#include <ctype.h>
#include <strings.h>
#include <time.h>

struct text http_response_header(const struct http_response *response, const char *name)
{
    struct text rest = text_part((const char *)response->headers.data, response->headers.len);
    size_t len = strlen(name);
    while (rest.len > 0) {
        struct text line = text_cut(&rest, '\n');
        if (line.len > len && line.data[len] == ':' && strncasecmp(line.data, name, len) == 0) {
            return text_trim(text_part(line.data + len + 1, line.len - len - 1));
        }
    }
    return TEXT_NULL;
}

int64_t http_parse_time(struct text text, const char *format)
{
    struct tm parts = { 0 };
    char *string = text_dup(text_head(text, 64));
    bool ok = strptime(string, format, &parts) != NULL && parts.tm_year >= 70;
    free(string);
    return ok ? (int64_t)timegm(&parts) * 1000 : -1;
}

int64_t http_response_date(const struct http_response *response)
{
    struct text date = http_response_header(response, "Date");
    return date.len > 0 ? http_parse_time(date, "%a, %d %b %Y %H:%M:%S GMT") : -1;
}

const char *http_format_date(int64_t unix_ms, struct arena *arena)
{
    static const char DAYS[][4] = { "Sun", "Mon", "Tue", "Wed", "Thu", "Fri", "Sat" };
    static const char MONTHS[][4] = { "Jan", "Feb", "Mar", "Apr", "May", "Jun",
                                      "Jul", "Aug", "Sep", "Oct", "Nov", "Dec" };
    time_t seconds = unix_ms / 1000;
    struct tm t = { 0 };
    gmtime_r(&seconds, &t);
    struct text date =
        arena_printf(arena, "%s, %02d %s %d %02d:%02d:%02d GMT", DAYS[t.tm_wday], t.tm_mday,
                     MONTHS[t.tm_mon], t.tm_year + 1900, t.tm_hour, t.tm_min, t.tm_sec);
    return date.data;
}

void http_put_unescaped(struct buf *out, struct text text)
{
    for (size_t i = 0; i < text.len; i++) {
        const char *at = text.data + i;
        if (*at == '%' && text.len - i > 2 && isxdigit((unsigned char)at[1]) &&
            isxdigit((unsigned char)at[2])) {
            const char digits[] = { at[1], at[2], '\0' };
            buf_put_u8(out, (uint8_t)strtol(digits, NULL, 16));
            i += 2;
        } else {
            buf_put_u8(out, (uint8_t)*at);
        }
    }
}

void http_put_escaped(struct buf *out, struct text text)
{
    for (size_t i = 0; i < text.len; i++) {
        unsigned char c = (unsigned char)text.data[i];
        if ((c < 128 && isalnum(c)) || c == '-' || c == '_' || c == '.' || c == '~') {
            buf_put_u8(out, c);
        } else {
            buf_printf(out, "%%%02X", c);
        }
    }
}

bool http_value_is_valid(struct text text)
{
    for (size_t i = 0; i < text.len; i++) {
        if (text.data[i] < ' ' || text.data[i] > '~') {
            return false;
        }
    }
    return text.len > 0 && text.len <= KIB(16);
}
