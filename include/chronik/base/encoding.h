/* Text encodings that editors produce: UTF-8 with a byte-order mark, and UTF-16 (PowerShell's ">",
 * some editors' "Unicode"). Readers of hand-written files convert them to UTF-8 first. */
#ifndef CHRONIK_BASE_ENCODING_H
#define CHRONIK_BASE_ENCODING_H

#include <chronik/base/text.h>

/* Trims invisible characters that come along with pasted text: byte-order marks, zero-width and
 * non-breaking spaces. */
struct text text_visible(struct text t);

/* Like text_cut(), for a line that ends in LF, CRLF or CR. */
struct text text_cut_line(struct text *rest);

#define UTF8_MARK "\xef\xbb\xbf" /* the byte-order mark */

enum { UTF8_MAX = 4 }; /* bytes of a character */

/* Encodes a code point; returns the end of the output. */
char *utf8_put(char *to, uint32_t code);

/* Decodes the digits of a \uXXXX escape (`t` starts after the u), or a surrogate pair of two
 * escapes. Returns the code point, a lone surrogate unchanged, or -1 without four hex digits.
 * `*ret_len` is the number of bytes consumed. */
int32_t utf16_unescape(struct text t, size_t *ret_len);

/* Converts UTF-16, with or without a byte-order mark, to UTF-8, and drops the mark. Other content
 * is left unchanged. */
void encoding_to_utf8(struct buf *file);

/* For a file with a secret: converts it, and returns its first line that is not blank, trimmed. */
struct text encoding_first_line(struct buf *file);

/* Returns true if the data begins with a byte-order mark or with ASCII characters in UTF-16. */
bool encoding_begins_as_utf16(struct bytes data);

#endif
