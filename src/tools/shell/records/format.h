/* Format strings: how records are printed, and how lines are taken apart into records.
 *
 *     %v value   %k key   %h headers, as name=value,…   %t topic   %p partition   %o offset
 *     %T time, ms since 1970   %d date   %V %K lengths of value and key, bytes   %% a percent sign
 *     %s is %v, as kcat has it
 *     %v{hex} %v{base64}: bytes as text; also of keys
 *     \t \n \r \\ \0 \x1f
 *
 * Records end with a line end, or with a NUL where the format ends with \0; behind \c nothing
 * follows them. In a line that is read, a field ends where the text behind it in the format begins,
 * and the last one takes the rest. */
#ifndef CHRONIK_TOOLS_SHELL_RECORDS_FORMAT_H
#define CHRONIK_TOOLS_SHELL_RECORDS_FORMAT_H

#include <chronik/base/arena.h>
#include <chronik/wire/records.h>

enum format_form { FORMAT_PLAIN, FORMAT_HEX, FORMAT_BASE64 };

struct format_part {
    char field;   /* its letter; '\0': `text` */
    uint8_t form; /* enum format_form */
    struct text text;
};

struct record_format {
    struct format_part *parts;
    size_t n_parts;
    int end;          /* the byte that ends each record; -1: none does */
    struct text null; /* printed for a null key or value; null: nothing */
    bool is_screen;   /* control characters in records would confuse a terminal */
};

/* Returns false if `why` gets a sentence. Parts live in the arena. */
bool format_read(struct record_format *format, const char *source, struct arena *arena,
                 struct buf *why);

/* Appends the record. */
void format_put(const struct record_format *format, struct text topic, int32_t partition,
                const struct record *record, struct buf *out);

/* The fields of an input line; those that it lacks are null, or -1. */
struct format_fields {
    struct bytes key, value;
    struct buf *headers; /* receives the headers, encoded by record_header_put() */
    int32_t n_headers;
    int64_t timestamp; /* ms; -1: none */
    int32_t partition; /* -1: none */
    struct buf *bytes; /* holds what was hex or base64; both buffers are the caller's */
};

/* Returns true if the format can parse input; otherwise `why` gets the reason. */
bool format_is_readable(const struct record_format *format, struct buf *why);

/* Parses a line. Returns false, with a static reason in `*ret_why`, if it does not fit. */
bool format_take(const struct record_format *format, struct text line, struct format_fields *fields,
                 const char **ret_why);

/* Parses a list of headers: "name=value,…". */
void format_take_headers(struct text list, struct format_fields *fields);

#endif
