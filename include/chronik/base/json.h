/* JSON (RFC 8259): a scanner and a writer. Neither builds a tree or converts a number, so a text
 * that passes through both keeps its digits, and its members in their order, repeated ones too. */
#ifndef CHRONIK_BASE_JSON_H
#define CHRONIK_BASE_JSON_H

#include <chronik/base/text.h>

/* ---- scanning ---------------------------------------------------------------------------------*/

/* A pull parser. Strings are views of the text; only those with escapes are copied. */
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

/* Returns true if the word is a number by the grammar of RFC 8259. */
bool json_word_is_number(struct text word);

/* Consumes a number or a literal; returns an empty text for anything else. NaN, Infinity and
 * -Infinity count as literals, since Python writes them. */
struct text json_scan_word(struct json_scan *s);

/* Goes on to the next member of an object that is open: its name. Returns false if it ends, or is
 * damaged; then `*ok` is false. */
bool json_scan_member(struct json_scan *s, bool is_first, struct text *ret_name, bool *ok);

/* Finds the string, number or word at a path such as "customer.id" or "items.0". Returns null if
 * there is none, or if the text is damaged before it. */
struct text json_scan_find(struct json_scan *s, struct text path);

/* Skips any value, and returns its text; null if it is malformed, or nested over 64 deep. */
struct text json_scan_pass(struct json_scan *s);

/* ---- writing ----------------------------------------------------------------------------------*/

/* Appends JSON without white space, and sets the commas:
 *
 *     struct json_writer w = { .out = out };
 *     json_begin_object(&w, NULL);
 *     json_put_int(&w, "offset", 17);
 *     json_end_object(&w);
 *
 * `name` is that of the member. It is NULL at the top, in an array, and after json_put_name(). */
struct json_writer {
    struct buf *out;
    bool needs_comma;
};

/* Each is ended by the caller; there is no limit to the depth. */
void json_begin_object(struct json_writer *w, const char *name);
void json_end_object(struct json_writer *w);
void json_begin_array(struct json_writer *w, const char *name);
void json_end_array(struct json_writer *w);

/* Names the next value. */
void json_put_name(struct json_writer *w, struct text name);

/* Strings. A null one is written as empty, and what is not UTF-8 as U+FFFD. */
void json_put_text(struct json_writer *w, const char *name, struct text value);
void json_put_string(struct json_writer *w, const char *name, const char *value);

/* Bytes, as strings. */
void json_put_hex(struct json_writer *w, const char *name, struct bytes value);
void json_put_base64(struct json_writer *w, const char *name, struct bytes value);

/* Numbers and literals. */
void json_put_int(struct json_writer *w, const char *name, int64_t value);
void json_put_bool(struct json_writer *w, const char *name, bool value);
void json_put_null(struct json_writer *w, const char *name);

/* Writes the fewest digits that read back as the same double, or float. NaN and the infinities
 * become strings. */
void json_put_real(struct json_writer *w, const char *name, double value, bool is_single);

/* Copies a value that is JSON already, such as a number from json_scan_word(). */
void json_put_raw(struct json_writer *w, const char *name, struct text json);

/* Begins a line for the next member or item, indented by that many spaces. */
void json_break_line(struct json_writer *w, int indent);

/* Ends a line, before the next value at the top or before a closing bracket. */
void json_end_line(struct json_writer *w);

#endif
