/* Selects records, for `chronikctl consume` and for the console's search. */
#ifndef CHRONIK_TOOLS_SHELL_RECORDS_FILTER_H
#define CHRONIK_TOOLS_SHELL_RECORDS_FILTER_H

#include <chronik/base/pattern.h>
#include <chronik/wire/records.h>

/* A record has to meet all conditions. A zeroed filter accepts every record. */
struct record_filter {
    struct text key;  /* the exact key; null: any key */
    struct text path; /* read-only: the field that has to equal `find`; null: none */

    /* Private. */
    struct text find;
    uint8_t skip[256];    /* how far `find` moves on when its end meets that byte */
    struct text literal;  /* of filter_set_grep() */
    struct buf unescaped; /* strings of the value that is searched */
    struct pattern *pattern;
};

/* Requires the text in the key, the value or a header, ignoring the case of ASCII letters. A text
 * like "$.customer.id=42" requires that field in a JSON value of up to 4 MiB. Keeps the text. */
void filter_set_text(struct record_filter *f, struct text text);

/* Like filter_set_text(), but as scripts expect it from `consume --grep`: case matters, the names
 * of headers are not searched, and a text that looks like a field also matches literally. */
void filter_set_grep(struct record_filter *f, struct text text);

/* Requires a match of a regular expression in the key, the value or a header. Returns NULL, or the
 * fault of the expression. */
const char *filter_set_pattern(struct record_filter *f, const char *source);

bool filter_accepts(struct record_filter *f, const struct record *record);
void filter_release(struct record_filter *f);

#endif
