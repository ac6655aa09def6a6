/* Parses format strings, and formats records. */
#include "format.h"

#include "tools/shell/time_arg.h"

#include <chronik/base/base64.h>
#include <chronik/base/hex.h>

#define FORMAT_FIELDS "vkhtpoTdVKs"

/* ---- the format -------------------------------------------------------------------------------*/

/* Decodes the escape after a backslash; returns its end, or NULL. */
static const char *format_read_escape(const char *at, struct buf *text)
{
    static const char NAMES[] = "tnr0\\", MEANINGS[] = "\t\n\r\0\\";
    const char *name = *at != '\0' ? strchr(NAMES, *at) : NULL;
    if (name != NULL) {
        buf_put_u8(text, (uint8_t)MEANINGS[name - NAMES]);
        return at + 1;
    }
    if (*at != 'x' || hex_digit(at[1]) < 0 || hex_digit(at[2]) < 0) {
        return NULL;
    }
    buf_put_u8(text, (uint8_t)(hex_digit(at[1]) << 4 | hex_digit(at[2])));
    return at + 3;
}

/* Parses "{hex}" after a field; returns its end, or NULL. */
static const char *format_read_form(const char *at, struct format_part *part)
{
    static const struct {
        const char *name;
        enum format_form form;
    } FORMS[] = { { "{hex}", FORMAT_HEX }, { "{base64}", FORMAT_BASE64 } };
    if (*at != '{') {
        return at;
    }
    for (size_t i = 0; i < countof(FORMS); i++) {
        size_t len = strlen(FORMS[i].name);
        if (strncmp(at, FORMS[i].name, len) == 0 && strchr("vks", part->field) != NULL) {
            part->form = (uint8_t)FORMS[i].form;
            return at + len;
        }
    }
    return NULL;
}

static void format_end_text(struct record_format *format, struct arena *arena, struct buf *text)
{
    if (text->len > 0) {
        format->parts[format->n_parts++].text =
            arena_text(arena, text_part((char *)text->data, text->len));
        buf_clear(text);
    }
}

bool format_read(struct record_format *format, const char *source, struct arena *arena,
                 struct buf *why)
{
    struct buf text = { 0 };
    const char *at = source;
    format->n_parts = 0;
    format->end = '\n';
    format->parts = arena_zalloc_array(arena, strlen(source) + 1, sizeof *format->parts);
    while (at != NULL && *at != '\0') {
        char c = *at++;
        if (c == '\\' && strcmp(at, "c") == 0) {
            format->end = -1;
            break;
        }
        if (c == '\\') {
            at = format_read_escape(at, &text);
        } else if (c != '%' || *at == '%') {
            buf_put_u8(&text, (uint8_t)c);
            at += c == '%';
        } else if (*at != '\0' && strchr(FORMAT_FIELDS, *at) != NULL) {
            format_end_text(format, arena, &text);
            struct format_part *part = &format->parts[format->n_parts++];
            part->field = *at == 's' ? 'v' : *at;
            at = format_read_form(at + 1, part);
        } else {
            at = NULL;
        }
    }
    /* The record terminator is optional at the end of the format. */
    uint8_t last = text.len > 0 ? text.data[text.len - 1] : ' ';
    if (format->end != -1 && (last == '\n' || last == '\0')) {
        format->end = last;
        text.len--;
    }
    format_end_text(format, arena, &text);
    buf_release(&text);
    if (at == NULL) {
        buf_printf(why,
                   "--format %s: it may have %%v value, %%k key, %%h headers, %%t topic, "
                   "%%p partition, %%o offset, %%T time in ms, %%d date, %%V and %%K lengths, "
                   "%%v{hex}, %%v{base64}, %%%%, and \\t \\n \\r \\0 \\\\ \\x1f \\c",
                   source);
    }
    return at != NULL;
}

/* ---- printing ---------------------------------------------------------------------------------*/

static void format_put_bytes(const struct record_format *format, enum format_form form,
                             struct bytes bytes, struct buf *out)
{
    if (bytes.data == NULL) {
        buf_put(out, format->null.data, format->null.len);
    } else if (form == FORMAT_HEX) {
        hex_put(bytes, out);
    } else if (form == FORMAT_BASE64) {
        base64_encode(out, bytes);
    } else {
        uint8_t *at = buf_reserve(out, bytes.len);
        buf_put(out, bytes.data, bytes.len);
        if (format->is_screen) {
            text_hide_controls(at, bytes.len, "\n\t");
        }
    }
}

static void format_put_headers(const struct record_format *format, struct bytes headers,
                               struct buf *out)
{
    struct bytes name, value;
    for (bool first = true; record_header_next(&headers, &name, &value); first = false) {
        buf_put(out, ",", !first);
        format_put_bytes(format, FORMAT_PLAIN, name, out);
        if (value.data != NULL) {
            buf_put_u8(out, '=');
            format_put_bytes(format, FORMAT_PLAIN, value, out);
        }
    }
}

void format_put(const struct record_format *format, struct text topic, int32_t partition,
                const struct record *record, struct buf *out)
{
    for (size_t i = 0; i < format->n_parts; i++) {
        const struct format_part *part = &format->parts[i];
        switch (part->field) {
        case '\0':
            buf_put(out, part->text.data, part->text.len);
            break;
        case 'v':
            format_put_bytes(format, part->form, record->value, out);
            break;
        case 'k':
            format_put_bytes(format, part->form, record->key, out);
            break;
        case 'h':
            format_put_headers(format, record->headers, out);
            break;
        case 't':
            buf_put(out, topic.data, topic.len);
            break;
        case 'd':
            time_arg_put(record->timestamp, out);
            break;
        default: {
            struct bytes bytes = part->field == 'K' ? record->key : record->value;
            text_put_i64(part->field == 'p'   ? partition
                         : part->field == 'o' ? record->offset
                         : part->field == 'T' ? record->timestamp
                         : bytes.data == NULL ? -1
                                              : (int64_t)bytes.len,
                         out);
        }
        }
    }
    if (format->end >= 0) {
        buf_put_u8(out, (uint8_t)format->end);
    }
}
