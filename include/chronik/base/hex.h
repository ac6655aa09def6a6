/* Hexadecimal digits. They are written in lower case. */
#ifndef CHRONIK_BASE_HEX_H
#define CHRONIK_BASE_HEX_H

#include <chronik/base/text.h>

/* The value of a digit in either case, or -1. */
int hex_digit(char c);

/* Writes two digits for each byte, and a NUL. */
void hex_format(struct bytes bytes, char *to);

/* Appends two digits for each byte. */
void hex_put(struct bytes bytes, struct buf *out);

/* Parses 1 to 16 digits in lower case, so that the name of an object has only one spelling. */
bool hex_to_u64(struct text t, uint64_t *ret_n);

#endif
