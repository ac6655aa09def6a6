/* ${env:NAME}, ${file:PATH:KEY} and ${dir:PATH:FILE} in the values of a properties file, as Apache
 * Kafka's configuration providers have them (KIP-297, KIP-421, KIP-887).
 *
 * References are resolved in files and in the environment, whose author is trusted to read what
 * they name, but never in values from a request. `config.providers.NAME.class` may give the three
 * providers other names; any other provider is a Java class, and is rejected with its name. */
#ifndef CHRONIK_IO_REFERENCES_H
#define CHRONIK_IO_REFERENCES_H

#include <chronik/base/text.h>

struct references {
    const char *(*variable)(void *arg, const char *name); /* environment variable, or NULL */
    const char *(*setting)(void *arg, const char *name);  /* setting of the same file, or NULL */
    void *arg;
    bool keeps_line_break; /* see references_resolve() */
};

/* Appends the value with its references resolved. Returns false if one cannot be resolved; `out`
 * then gets an error message. A source that has only one line loses its final line break, which
 * `echo` and editors add. Longer sources, such as PEM files, stay whole for concatenation. */
bool references_resolve(const struct references *refs, struct text value, struct buf *out);

/* Calls `visit` for each file that the references name. */
void references_each_file(const struct references *refs, struct text value,
                          void (*visit)(void *arg, const char *path), void *arg);

#endif
