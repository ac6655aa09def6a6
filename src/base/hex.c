/* Hexadecimal digits. */
#include <chronik/base/hex.h>

static const char HEX_ALPHABET[] = "0123456789abcdef";

int hex_digit(char c)
{
    if (c >= '0' && c <= '9') {
        return c - '0';
    }
    int lower = c | 0x20;
    return lower >= 'a' && lower <= 'f' ? lower - 'a' + 10 : -1;
}

void hex_format(struct bytes bytes, char *to)
{
    for (size_t i = 0; i < bytes.len; i++) {
        *to++ = HEX_ALPHABET[bytes.data[i] >> 4];
        *to++ = HEX_ALPHABET[bytes.data[i] & 15];
    }
    *to = '\0';
}

void hex_put(struct bytes bytes, struct buf *out)
{
    hex_format(bytes, buf_reserve(out, 2 * bytes.len + 1));
    out->len += 2 * bytes.len;
}

bool hex_to_u64(struct text t, uint64_t *ret_n)
{
    uint64_t n = 0;
    if (t.len == 0 || t.len > 2 * sizeof n) {
        return false;
    }
    for (size_t i = 0; i < t.len; i++) {
        int digit = hex_digit(t.data[i]);
        if (digit < 0 || HEX_ALPHABET[digit] != t.data[i]) {
            return false;
        }
        n = n << 4 | (uint64_t)digit;
    }
    *ret_n = n;
    return true;
}
