/* Records of all kinds (-m 1): with and without a key, with up to two headers, and a few large
 * ones. All of that follows from a record's id, so that consumers check it.
 *
 * Relayed records (-m 2) are made by chaos/applications.py, and only read here. The key is the id.
 * The value is the id, any text, and the CRC-32 of both in hexadecimal. */
#include "chaos_load.h"

#include <stdlib.h>
#include <string.h>
#include <zlib.h>

enum { LARGE_BYTES = 900000, LARGE_EVERY = 5000 };

static const char *const HEADERS[] = { "a-header-with-the-id", "another-header-with-the-id" };

size_t kinds_room(const struct options *o)
{
    return max_u64((size_t)o->record_bytes, o->mixed ? LARGE_BYTES : 0);
}

size_t kinds_max_bytes(const struct options *o, struct record_id id)
{
    bool is_large = (id.n + 701 * id.partition) % LARGE_EVERY == 13;
    return is_large ? kinds_room(o) : (size_t)o->record_bytes;
}

const char *kinds_codec(const struct options *o, unsigned process)
{
    static const char *const CODECS[] = { "lz4", "zstd", "none", "gzip", "snappy" };
    return o->mixed ? CODECS[process % PROCESSES_MAX % countof(CODECS)] : "none";
}

static size_t key_len(const struct options *o, struct record_id id)
{
    return o->mixed && id.n % 2 == 1 ? RECORD_ID_DIGITS : 0;
}

static size_t n_headers(const struct options *o, struct record_id id)
{
    return o->mixed ? id.n % (countof(HEADERS) + 1) : 0;
}

bool kinds_produce(struct producer *p, struct record_id id, char *value, size_t len)
{
    size_t n = n_headers(p->options, id), key = key_len(p->options, id);
    rd_kafka_headers_t *headers = n > 0 ? rd_kafka_headers_new(n) : NULL;
    for (size_t i = 0; i < n && i < countof(HEADERS); i++) {
        rd_kafka_header_add(headers, HEADERS[i], -1, value, RECORD_ID_DIGITS);
    }
    const rd_kafka_vu_t parts[] = {
        { RD_KAFKA_VTYPE_RKT, .u.rkt = p->topic },
        { RD_KAFKA_VTYPE_PARTITION, .u.i32 = (int32_t)id.partition },
        { RD_KAFKA_VTYPE_MSGFLAGS, .u.i = RD_KAFKA_MSG_F_COPY },
        { RD_KAFKA_VTYPE_KEY, .u.mem = { key > 0 ? value : NULL, key } },
        { RD_KAFKA_VTYPE_VALUE, .u.mem = { value, len } },
        { RD_KAFKA_VTYPE_OPAQUE, .u.ptr = p->history },
        { RD_KAFKA_VTYPE_HEADERS, .u.headers = headers },
    };
    rd_kafka_error_t *error = rd_kafka_produceva(p->rk, parts, countof(parts));
    if (error == NULL) {
        return true;
    }
    rd_kafka_error_destroy(error);
    if (headers != NULL) {
        rd_kafka_headers_destroy(headers);
    }
    return false;
}

static bool has_its_headers(const struct options *o, const rd_kafka_message_t *m,
                            struct record_id id)
{
    rd_kafka_headers_t *headers;
    if (rd_kafka_message_headers(m, &headers) != RD_KAFKA_RESP_ERR_NO_ERROR) {
        return n_headers(o, id) == 0;
    }
    bool ok = rd_kafka_header_cnt(headers) == n_headers(o, id);
    for (size_t i = 0; ok && i < n_headers(o, id); i++) {
        const char *name;
        const void *value;
        size_t len;
        rd_kafka_header_get_all(headers, i, &name, &value, &len);
        ok = strcmp(name, HEADERS[i]) == 0 && len == RECORD_ID_DIGITS &&
             memcmp(value, m->payload, len) == 0;
    }
    return ok;
}

struct record_id kinds_id(const rd_kafka_message_t *m)
{
    char digits[RECORD_ID_DIGITS + 1] = { 0 };
    if (m->len >= RECORD_ID_DIGITS) {
        memcpy(digits, m->payload, RECORD_ID_DIGITS);
    }
    return record_id_unpack(strtoull(digits, NULL, 16));
}

bool kinds_is_filler(const struct options *o, const rd_kafka_message_t *m)
{
    return o->mixed == RECORDS_RELAYED && m->key_len == strlen("filler") &&
           memcmp(m->key, "filler", m->key_len) == 0;
}

static bool kinds_check_relayed(const rd_kafka_message_t *m)
{
    enum { CRC_DIGITS = 8 };
    char crc[CRC_DIGITS + 1];
    if (m->len < RECORD_ID_DIGITS + CRC_DIGITS || m->key_len != RECORD_ID_DIGITS) {
        return false;
    }
    size_t len = m->len - CRC_DIGITS;
    snprintf(crc, sizeof crc, "%08x", (unsigned)crc32_z(0, m->payload, len));
    return memcmp(m->key, m->payload, m->key_len) == 0 &&
           memcmp(crc, (const char *)m->payload + len, CRC_DIGITS) == 0;
}

bool kinds_check(const struct options *o, const rd_kafka_message_t *m, struct record_id id)
{
    uint64_t packed;
    if (o->mixed == RECORDS_RELAYED) {
        return id.partition == (unsigned)m->partition && kinds_check_relayed(m);
    }
    return record_value_check(m->payload, m->len, kinds_max_bytes(o, id), &packed) &&
           id.partition == (unsigned)m->partition && m->key_len == key_len(o, id) &&
           (m->key_len == 0 || memcmp(m->key, m->payload, m->key_len) == 0) &&
           has_its_headers(o, m, id);
}
