/* Signs a request: a hash of its canonical form is signed with a key that is derived from the
 * secret, the day, the region and the service. */
#include "sigv4.h"

#include <chronik/base/hex.h>
#include <chronik/io/crypto.h>
#include <time.h>

#define SIGV4_ALGORITHM "AWS4-HMAC-SHA256"

void sigv4_format_time(int64_t unix_ms, char to[SIGV4_TIME_LEN + 1])
{
    const int64_t last_s = 253402300799; /* of the year 9999 */
    time_t seconds = min_i64(max_i64(unix_ms / 1000, 0), last_s);
    struct tm t;
    struct buf text = { 0 };
    gmtime_r(&seconds, &t);
    buf_printf(&text, "%04d%02d%02dT%02d%02d%02dZ", t.tm_year + 1900, t.tm_mon + 1, t.tm_mday,
               t.tm_hour, t.tm_min, t.tm_sec);
    memcpy(to, text.data, SIGV4_TIME_LEN);
    to[SIGV4_TIME_LEN] = '\0';
    buf_release(&text);
}

void sigv4_hash(struct bytes of, char to[SIGV4_HASH_LEN + 1])
{
    uint8_t digest[CRYPTO_SHA256];
    crypto_digest(CRYPTO_HASH_256, of, digest);
    hex_format(bytes_of(digest, CRYPTO_SHA256), to);
}

void sigv4_sign(const struct sigv4_request *request, const char *access_key, const char *secret_key,
                struct buf *out)
{
    struct buf names = { 0 }, text = { 0 };
    char hash[SIGV4_HASH_LEN + 1];
    for (struct text rest = request->headers; rest.len > 0;) {
        struct text line = text_cut(&rest, '\n'), name = text_cut(&line, ':');
        buf_printf(&names, "%s%.*s", names.len > 0 ? ";" : "", TEXT_ARG(name));
    }
    buf_put_u8(&names, '\0');
    buf_printf(&text, "%s\n%s\n%s\n%.*s\n%s\n%s", request->method, request->path, request->query,
               TEXT_ARG(request->headers), (char *)names.data, request->payload_hash);
    sigv4_hash(buf_bytes(&text), hash);

    char *scope = mem_sprintf("%.8s/%s/s3/aws4_request", request->time, request->region);
    char *first_key = mem_sprintf("AWS4%s", secret_key);
    struct bytes key = bytes_of(first_key, strlen(first_key));
    uint8_t derived[CRYPTO_SHA256], mac[CRYPTO_SHA256];
    for (struct text rest = text_of(scope); rest.len > 0;) {
        struct text part = text_cut(&rest, '/');
        crypto_mac(CRYPTO_HASH_256, key, bytes_of(part.data, part.len), mac);
        key = bytes_of(memcpy(derived, mac, sizeof mac), sizeof derived);
    }
    buf_clear(&text);
    buf_printf(&text, SIGV4_ALGORITHM "\n%s\n%s\n%s", request->time, scope, hash);
    crypto_mac(CRYPTO_HASH_256, key, buf_bytes(&text), mac);
    hex_format(bytes_of(mac, CRYPTO_SHA256), hash);
    buf_printf(out, SIGV4_ALGORITHM " Credential=%s/%s, SignedHeaders=%s, Signature=%s", access_key,
               scope, (char *)names.data, hash);

    crypto_wipe(derived, sizeof derived);
    crypto_wipe(first_key, strlen(first_key));
    free(first_key);
    free(scope);
    buf_release(&text);
    buf_release(&names);
}
