/* Takes lines apart by a format string. */
#include "format.h"
#include "tools/shell/time_arg.h"

#include <chronik/base/base64.h>
#include <chronik/base/hex.h>

bool format_is_readable(const struct record_format *format, struct buf *why)
{
    for (size_t i = 0; i < format->n_parts; i++) {
        char field = format->parts[i].field;
        if (field != '\0' && strchr("vkhpTd", field) == NULL) {
            buf_printf(why, "--format: %%%c cannot be set by a producer", field);
            return false;
        }
        if (field != '\0' && i > 0 && format->parts[i - 1].field != '\0') {
            buf_printf(why,
                       "--format: nothing stands between %%%c and %%%c, so a parser cannot  "
                       "tell where one ends",
                       format->parts[i - 1].field, field);
            return false;
        }
    }
    return true;
}

static bool format_take_hex(struct text text, struct buf *to)
{
    for (size_t i = 0; i < text.len; i += 2) {
        int high = hex_digit(text.data[i]);
        int low = i + 1 < text.len ? hex_digit(text.data[i + 1]) : -1;
        if (high < 0 || low < 0) {
            return false;
        }
        buf_put_u8(to, (uint8_t)(high << 4 | low));
    }
    return true;
}

void format_take_headers(struct text list, struct format_fields *fields)
{
    while (list.len > 0) {
        struct text value = text_cut(&list, ','), name = text_cut(&value, '=');
        record_header_put(fields->headers, bytes_of(name.data, name.len),
                          bytes_of(value.data, value.len));
        fields->n_headers++;
    }
}

/* Decoded bytes are appended to a buffer that may move, so their addresses are set at the end. */
static bool format_take_bytes(const struct record_format *format, const struct format_part *part,
                              struct text text, struct format_fields *fields, struct bytes *ret)
{
    size_t from = fields->bytes->len;
    bool is_null = format->null.data != NULL && text_equal(text, format->null);
    *ret = is_null ? bytes_of(NULL, 0) : bytes_of(text.data, text.len);
    if (is_null || part->form == FORMAT_PLAIN) {
        return true;
    }
    bool ok = part->form == FORMAT_HEX ? format_take_hex(text, fields->bytes)
                                       : base64_decode(fields->bytes, text);
    *ret = bytes_of(fields->bytes->data + from, fields->bytes->len - from);
    return ok;
}

static bool format_take_field(const struct record_format *format, const struct format_part *part,
                              struct text text, struct format_fields *fields, const char **ret_why)
{
    int64_t n;
    switch (part->field) {
    case 'v':
    case 'k':
        *ret_why = part->form == FORMAT_HEX ? "it has something else than hexadecimal digits"
                                            : "it has something else than base64";
        return format_take_bytes(format, part, text, fields,
                                 part->field == 'v' ? &fields->value : &fields->key);
    case 'h':
        format_take_headers(text, fields);
        return true;
    case 'p':
        *ret_why = "its partition is no number";
        if (!text_to_i64(text, &n) || n < 0 || n > INT32_MAX) {
            return false;
        }
        fields->partition = (int32_t)n;
        return true;
    default:
        *ret_why = "its time cannot be read: 2026-12-20T10:00:00.000Z, or ms since 1970";
        return time_arg_parse(text, 0, &fields->timestamp);
    }
}

bool format_take(const struct record_format *format, struct text line, struct format_fields *fields,
                 const char **ret_why)
{
    /* Room for all that is decoded: views of it stay where they are. */
    buf_reserve(fields->bytes, line.len + 1);
    for (size_t i = 0; i < format->n_parts; i++) {
        const struct format_part *part = &format->parts[i];
        bool is_last = i + 1 == format->n_parts;
        struct text field = line;
        if (part->field != '\0' && !is_last) {
            struct text end = format->parts[i + 1].text;
            const char *at = line.len > 0 ? memmem(line.data, line.len, end.data, end.len) : NULL;
            if (at == NULL) {
                *ret_why = "it does not fit the format";
                return false;
            }
            field = text_part(line.data, (size_t)(at - line.data));
        }
        if (part->field != '\0') {
            if (!format_take_field(format, part, field, fields, ret_why)) {
                return false;
            }
            line = text_part(line.data + field.len, line.len - field.len);
        } else if (line.len >= part->text.len &&
                   memcmp(line.data, part->text.data, part->text.len) == 0) {
            line = text_part(line.data + part->text.len, line.len - part->text.len);
        } else {
            *ret_why = "it does not fit the format";
            return false;
        }
    }
    if (line.len > 0) {
        *ret_why = "it goes on behind what the format has";
    }
    return line.len == 0;
}
