/* AWS Signature Version 4, for S3. */
#ifndef CHRONIK_SRC_BUCKET_SIGV4_H
#define CHRONIK_SRC_BUCKET_SIGV4_H

#include <chronik/base/text.h>

enum { SIGV4_TIME_LEN = 16, SIGV4_HASH_LEN = 64 }; /* characters */

/* A request in its canonical form, which is also how it is sent. */
struct sigv4_request {
    const char *method, *path;
    const char *query;   /* escaped, and sorted by name */
    struct text headers; /* lines "name:value\n" in lower case, sorted by name; all are signed */
    const char *payload_hash;
    const char *time; /* as in x-amz-date */
    const char *region;
};

/* Writes "20130524T000000Z". */
void sigv4_format_time(int64_t unix_ms, char to[SIGV4_TIME_LEN + 1]);

/* Writes the SHA-256 of the bytes in hexadecimal digits. */
void sigv4_hash(struct bytes of, char to[SIGV4_HASH_LEN + 1]);

/* Appends the value of the header Authorization. */
void sigv4_sign(const struct sigv4_request *request, const char *access_key, const char *secret_key,
                struct buf *out);

#endif
