/* The properties file. A file of another format must not pass for one that sets nothing, or the
 * broker would start with its defaults, in the wrong place. */
#include "internal.h"

#include <chronik/base/encoding.h>
#include <chronik/base/properties.h>
#include <chronik/io/file.h>
#include <chronik/io/process.h>

#include <stdio.h>

enum { FILE_BYTES_MAX = 4 << 20 };

/* Returns true if the name looks like a misspelt setting, not like a line of another file
 * format. */
static bool resembles_setting(struct text name)
{
    for (size_t i = 0; i < name.len; i++) {
        char c = name.data[i];
        if (!((c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '.' || c == '_')) {
            return false;
        }
    }
    return config_suggest(name) != NULL;
}

static bool has_any_setting(const struct options *o, size_t first)
{
    for (size_t i = first; i < o->n_given; i++) {
        struct text name = text_of(o->given[i].name);
        struct buf meant = { 0 };
        bool known = config_meant(name, &meant) || resembles_setting(name);
        buf_release(&meant);
        if (known) {
            return true;
        }
    }
    return false;
}

static size_t indentation(struct text line)
{
    size_t n = 0;
    while (n < line.len && line.data[n] == ' ') {
        n++;
    }
    return n;
}

/* Returns true for JSON, which begins with a brace, and for nested YAML, which has "name:" above an
 * indented line. Either may hold lines that would pass for settings. */
static bool is_other_format(struct text content)
{
    struct text first = text_trim(content);
    bool opens = false; /* the line before ends in a colon */
    size_t depth = 0;
    if (text_starts_with(first, "{")) {
        return true;
    }
    while (content.data != NULL) {
        struct text line = text_cut(&content, '\n'), inner = text_trim(line);
        if (inner.len == 0 || inner.data[0] == '#') {
            continue;
        }
        if (opens && indentation(line) > depth) {
            return true;
        }
        depth = indentation(line);
        opens = inner.data[inner.len - 1] == ':' && memchr(inner.data, '=', inner.len) == NULL;
    }
    return false;
}

void options_read_file(struct options *o)
{
    struct buf content = { 0 };
    size_t first = o->n_given;
    int error = file_load(o->file, FILE_BYTES_MAX, &content);
    if (error != 0) {
        struct buf hint = { 0 };
        process_explain_access(o->file, error, &hint);
        options_log(o, DIAG_ERROR, "%s: cannot read the properties file: %s%.*s", o->file,
                    strerror(-error), (int)hint.len, (char *)hint.data);
        buf_release(&hint);
        return;
    }
    encoding_to_utf8(&content);
    struct text text = text_part(content.len > 0 ? (char *)content.data : "", content.len);

    struct properties properties = { .rest = text };
    struct arena arena;
    struct text key, value;
    unsigned n = 0;
    arena_init(&arena, 0);
    for (; properties_next(&properties, &arena, &key, &value); n++) {
        char where[300];
        snprintf(where, sizeof where, "%s:%u", o->file, properties.line);
        if ((key.len > 0 && memchr(key.data, '\0', key.len) != NULL) ||
            (value.len > 0 && memchr(value.data, '\0', value.len) != NULL)) {
            options_log(o, DIAG_ERROR,
                        "%s: it contains NUL bytes: the file is damaged, or is not text", where);
            continue;
        }
        options_give(o, where, key, value, true);
    }
    arena_release(&arena);

    if (n == 0) {
        options_log(o, DIAG_WARN, "%s: the file sets nothing: everything has its default", o->file);
    } else if (is_other_format(text) || !has_any_setting(o, first)) {
        options_log(o, DIAG_ERROR,
                    "%s: these are not a broker's settings: it has to be a properties file, with "
                    "name=value in each line, not YAML, JSON or settings of a client",
                    o->file);
        options_forget_given(o, first);
    }
    buf_release(&content);
}
