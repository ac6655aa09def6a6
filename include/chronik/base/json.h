/* A pull parser for JSON (RFC 8259). Strings are views of the text; only those with escapes are
 * copied. The caller drives it, token by token. */
#ifndef CHRONIK_BASE_JSON_H
#define CHRONIK_BASE_JSON_H

#include <chronik/base/text.h>

struct json_scan {
    const char *at, *end;
    struct buf *unescaped; /* strings without their escapes: they stay valid as long as it has room,
                              of which the whole text needs no more than its length */
    bool mends;            /* half a character (one \uXXXX of a pair) becomes U+FFFD, instead of
                              being an error */
};

void json_scan_space(struct json_scan *s);

/* Skips white space, and consumes the character if it is next. */
bool json_scan_takes(struct json_scan *s, char c);

/* Reads a string after its opening quote. Returns false if it is malformed. */
bool json_scan_string(struct json_scan *s, struct text *ret);

/* Consumes a number or a literal; may return an empty text. */
struct text json_scan_word(struct json_scan *s);

/* Goes on to the next member of an object that is open: its name. Returns false if it ends, or is
 * damaged; then `*ok` is false. */
bool json_scan_member(struct json_scan *s, bool is_first, struct text *ret_name, bool *ok);

/* Finds the string, number or word at a path such as "customer.id" or "items.0". Returns null if
 * there is none, or if the text is damaged before it. */
struct text json_scan_find(struct json_scan *s, struct text path);

/* Skips any value, and returns its text; null if the input has no value. */
struct text json_scan_pass(struct json_scan *s);

#endif
