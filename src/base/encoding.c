/* UTF-16 is recognised by its byte-order mark, or by its zero bytes: in Latin text every other byte
 * is zero, always on the same side. UTF-8 text has none. */
#include <chronik/base/encoding.h>
#include <chronik/base/hex.h>

char *utf8_put(char *to, uint32_t code)
{
    if (code < 0x80) {
        *to++ = (char)code;
        return to;
    }
    if (code < 0x800) {
        *to++ = (char)(0xc0 | code >> 6);
    } else {
        if (code < 0x10000) {
            *to++ = (char)(0xe0 | code >> 12);
        } else {
            *to++ = (char)(0xf0 | code >> 18);
            *to++ = (char)(0x80 | (code >> 12 & 0x3f));
        }
        *to++ = (char)(0x80 | (code >> 6 & 0x3f));
    }
    *to++ = (char)(0x80 | (code & 0x3f));
    return to;
}

enum order { NOT_UTF16, BIG_ENDIAN_FIRST, LITTLE_ENDIAN_FIRST };

static enum order order_of(struct bytes file)
{
    enum { LATIN_SHARE = 8 }; /* one Latin letter in eight suffices: comments may use any script */
    size_t zeros[2] = { 0 };
    uint16_t mark = file.len >= 2 ? load_be16(file.data) : 0;
    if (mark == 0xfeff || mark == 0xfffe) {
        return mark == 0xfeff ? BIG_ENDIAN_FIRST : LITTLE_ENDIAN_FIRST;
    }
    for (size_t i = 0; i < file.len; i++) {
        zeros[i % 2] += file.data[i] == 0;
    }
    bool little = zeros[1] > zeros[0];
    bool one_sided = zeros[little] > 4 * zeros[!little];
    return !one_sided || zeros[little] * LATIN_SHARE * 2 < file.len ? NOT_UTF16
           : little                                                 ? LITTLE_ENDIAN_FIRST
                                                                    : BIG_ENDIAN_FIRST;
}

static uint32_t unit_at(struct bytes file, size_t at, enum order order)
{
    uint16_t unit = load_be16(file.data + at);
    return order == BIG_ENDIAN_FIRST ? unit : __builtin_bswap16(unit);
}

static void from_utf16(struct buf *file, enum order order)
{
    struct bytes from = buf_bytes(file);
    struct buf out = { 0 };
    for (size_t at = 0; at + 1 < from.len; at += 2) {
        uint32_t code = unit_at(from, at, order);
        uint32_t next = at + 3 < from.len ? unit_at(from, at + 2, order) : 0;
        char character[UTF8_MAX];
        if (code >= 0xd800 && code < 0xdc00 && next >= 0xdc00 && next < 0xe000) {
            code = 0x10000 + ((code - 0xd800) << 10) + (next - 0xdc00);
            at += 2;
        }
        buf_put(&out, character, (size_t)(utf8_put(character, code) - character));
    }
    buf_release(file);
    *file = out;
}

/* Parses the four hex digits at the start of `t`; returns -1 if they are missing. */
static int32_t utf16_unit(struct text t)
{
    int32_t code = 0;
    for (size_t i = 0; i < 4; i++) {
        int digit = i < t.len ? hex_digit(t.data[i]) : -1;
        if (digit < 0) {
            return -1;
        }
        code = code * 16 + digit;
    }
    return code;
}

int32_t utf16_unescape(struct text t, size_t *ret_len)
{
    int32_t code = utf16_unit(t);
    *ret_len = 4;
    if (code >= 0xd800 && code < 0xdc00 && t.len > 6 && t.data[4] == '\\' && t.data[5] == 'u') {
        int32_t low = utf16_unit(text_part(t.data + 6, t.len - 6));
        if (low >= 0xdc00 && low < 0xe000) {
            *ret_len = 10;
            code = 0x10000 + ((code - 0xd800) << 10) + (low - 0xdc00);
        }
    }
    return code;
}

void encoding_to_utf8(struct buf *file)
{
    static const char MARK[] = UTF8_MARK;
    enum { MARK_BYTES = sizeof MARK - 1 };
    enum order order = order_of(buf_bytes(file));
    if (order != NOT_UTF16) {
        from_utf16(file, order);
    }
    if (file->len >= MARK_BYTES && memcmp(file->data, MARK, MARK_BYTES) == 0) {
        file->len -= MARK_BYTES;
        memmove(file->data, file->data + MARK_BYTES, file->len);
    }
}

struct text encoding_first_line(struct buf *file)
{
    encoding_to_utf8(file);
    struct text rest = text_trim(text_part((char *)file->data, file->len));
    return text_trim(text_cut(&rest, '\n'));
}

bool encoding_begins_as_utf16(struct bytes data)
{
    enum { SAMPLE_MIN = 4, SAMPLE_MAX = 8 }; /* bytes */
    data.len = min_u64(data.len, SAMPLE_MAX);
    enum order order = order_of(data);
    if (order == NOT_UTF16 || data.len < 2) {
        return false;
    }
    bool is_ascii = data.len >= SAMPLE_MIN;
    for (size_t at = 0; at + 1 < data.len; at += 2) {
        uint32_t code = unit_at(data, at, order);
        is_ascii = is_ascii && code >= '\t' && code <= '~';
    }
    return is_ascii || unit_at(data, 0, order) == 0xfeff;
}

struct text text_visible(struct text t)
{
    static const char *const UNSEEN[] = { "\xc2\xa0",     "\xe2\x80\x8b", "\xe2\x80\x8e",
                                          "\xe2\x80\x8f", "\xe2\x81\xa0", "\xef\xbb\xbf" };
    for (unsigned i = 0; i < countof(UNSEEN); i++) {
        size_t n = strlen(UNSEEN[i]);
        t = text_trim(t);
        if (text_starts_with(t, UNSEEN[i])) {
            t = text_part(t.data + n, t.len - n);
            i = (unsigned)-1; /* restart the loop */
        } else if (t.len >= n && memcmp(t.data + t.len - n, UNSEEN[i], n) == 0) {
            t.len -= n;
            i = (unsigned)-1;
        }
    }
    return t;
}

struct text text_cut_line(struct text *rest)
{
    size_t len = 0;
    while (len < rest->len && rest->data[len] != '\n' && rest->data[len] != '\r') {
        len++;
    }
    bool ends_in_cr = len < rest->len && rest->data[len] == '\r' &&
                      (len + 1 == rest->len || rest->data[len + 1] != '\n');
    return text_part(text_cut(rest, ends_in_cr ? '\r' : '\n').data, len);
}
