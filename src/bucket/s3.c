/* Builds and signs the requests of S3; s3_response.c reads the responses.
 *
 * A request is signed just before it is sent, by the store's clock. A body is hashed once, in a
 * job. Over TLS the signature does not cover the body, whose SHA-256 costs as much as TLS. */
#include "http_text.h"
#include "internal.h"
#include "sigv4.h"

#include <chronik/base/base64.h>
#include <chronik/base/crc32c.h>
#include <chronik/io/md5.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>

enum {
    S3_DOCUMENT_MAX = 64 << 10, /* bytes of an error */
    S3_LIST_MAX = 4 << 20,      /* bytes of a page, or of lifecycle rules */
};

static void s3_locate(struct bucket_op *op, const char **ret_host, const char **ret_path)
{
    const struct bucket *bucket = op->bucket;
    struct text name = bucket->url.name, host = bucket->url.host;
    bool is_in_host = bucket->is_in_host;
    bool has_key = op->kind == OP_GET || op->kind == OP_PUT || op->kind == OP_DELETE;
    if (bucket->url.scheme == BUCKET_S3) {
        host = arena_printf(&op->arena, "s3.%s.%s", bucket->region, aws_domain(bucket->region));
    }
    if (is_in_host) {
        host = arena_printf(&op->arena, "%.*s.%.*s", TEXT_ARG(name), TEXT_ARG(host));
    }
    *ret_host = arena_printf(&op->arena, "%.*s", TEXT_ARG(host)).data;
    *ret_path = arena_printf(&op->arena, "/%.*s%s%s", is_in_host ? 0 : (int)name.len, name.data,
                             has_key && !is_in_host ? "/" : "", has_key ? op->key : "")
                    .data;
}

static const char *s3_query(struct bucket_op *op)
{
    struct buf query = { 0 };
    if (op->kind != OP_LIST) {
        return op->kind == OP_LIFECYCLE    ? "lifecycle="
               : op->kind == OP_VERSIONING ? "versioning="
                                           : "";
    }
    if (op->token != NULL) {
        buf_printf(&query, "continuation-token=");
        http_put_escaped(&query, text_of(op->token));
        buf_put_u8(&query, '&');
    }
    buf_printf(&query, "list-type=2&max-keys=%d&prefix=", BUCKET_PAGE);
    http_put_escaped(&query, text_of(op->key));
    const char *copy = arena_printf(&op->arena, "%.*s", (int)query.len, (char *)query.data).data;
    buf_release(&query);
    return copy;
}

static int s3_compare_headers(const void *a, const void *b)
{
    return strcmp(((const struct s3_header *)a)->name, ((const struct s3_header *)b)->name);
}

/* Appends the headers that are signed, in the order that the signature needs. */
static void s3_put_headers(const struct bucket_op *op, const struct sigv4_request *request,
                           const char *host, struct buf *out)
{
    char range[48];
    snprintf(range, sizeof range, "bytes=%" PRIu64 "-%" PRIu64, op->at, op->at + op->len - 1);
    const struct s3_header own[] = {
        { "content-md5", op->checksum == BUCKET_MD5 ? op->digest : NULL, true },
        { "content-type", "application/octet-stream", true },
        { "host", host, false },
        { "range", op->kind == OP_GET || op->is_reading_back ? range : NULL, false },
        { "x-amz-checksum-crc32c", op->checksum == BUCKET_CRC32C ? op->digest : NULL, true },
        { "x-amz-content-sha256", request->payload_hash, false },
        { "x-amz-date", request->time, false },
        { "x-amz-security-token", op->bucket->credentials.keys.token, false },
    };
    struct s3_header sent[countof(own) + S3_POLICY_HEADERS_MAX];
    bool is_write = strcmp(request->method, "PUT") == 0;
    size_t n = 0;
    for (size_t i = 0; i < countof(sent); i++) {
        struct s3_header header = i < countof(own) ? own[i] : op->bucket->headers[i - countof(own)];
        if (header.value != NULL && (is_write || !header.is_for_writes)) {
            sent[n++] = header;
        }
    }
    qsort(sent, n, sizeof *sent, s3_compare_headers);
    for (size_t i = 0; i < n; i++) {
        buf_printf(out, "%s:%s\n", sent[i].name, sent[i].value);
    }
}

static void s3_responded(struct http_call *call, struct http_response *response)
{
    struct bucket_op *op = container_of(call, struct bucket_op, call);
    bucket_op_attempted(op, s3_interpret(op, response));
}

void s3_build(struct bucket_op *op)
{
    struct bucket *bucket = op->bucket;
    const struct credentials *credentials = &bucket->credentials;
    bool is_get = op->kind == OP_GET || op->is_reading_back, is_put = op->kind == OP_PUT && !is_get;
    char time[SIGV4_TIME_LEN + 1], empty_hash[SIGV4_HASH_LEN + 1];
    struct sigv4_request request = {
        .method = is_put                  ? "PUT"
                  : op->kind == OP_DELETE ? "DELETE"
                                          : "GET",
        .query = s3_query(op),
        .payload_hash = is_put ? op->payload_hash : empty_hash,
        .time = time,
        .region = arena_printf(&op->arena, "%s", bucket->region).data,
    };
    const char *host;
    struct buf headers = { 0 }, signature = { 0 };
    s3_locate(op, &host, &request.path);
    sigv4_hash(bytes_of("", 0), empty_hash);
    sigv4_format_time(loop_wall_ms(bucket->loop) + bucket->clock_offset_ms, time);
    op->signed_offset_ms = bucket->clock_offset_ms;
    op->signed_region = request.region;
    op->signed_generation = credentials->generation;

    s3_put_headers(op, &request, host, &headers);
    request.headers = text_part((char *)headers.data, headers.len);
    if (credentials->keys.access != NULL) {
        buf_printf(&signature, "authorization:");
        sigv4_sign(&request, credentials->keys.access, credentials->keys.secret, &signature);
        buf_printf(&headers, "%.*s\n", (int)signature.len, (char *)signature.data);
    }
    op->call = (struct http_call){
        .method = request.method,
        .url = arena_printf(&op->arena, "%s://%s%s%s%s",
                            bucket->url.scheme == BUCKET_HTTP ? "http" : "https", host,
                            request.path, request.query[0] != '\0' ? "?" : "", request.query)
                   .data,
        .headers = arena_printf(&op->arena, "%.*s", (int)headers.len, (char *)headers.data).data,
        .body = is_put ? op->body.bytes : bytes_of(NULL, 0),
        .max_bytes = is_get                            ? max_u64(op->len, S3_DOCUMENT_MAX)
                     : is_put || op->kind == OP_DELETE ? S3_DOCUMENT_MAX
                                                       : S3_LIST_MAX,
        .done = s3_responded,
    };
    buf_release(&headers);
    buf_release(&signature);
}

static void s3_hash_body(struct job *job)
{
    struct bucket_op *op = container_of(job, struct bucket_op, job);
    struct bytes body = op->body.bytes;
    uint8_t sum[MD5_LEN] = { 0 };
    struct buf text = { 0 };
    if (op->checksum == BUCKET_CRC32C) {
        store_be32(sum, crc32c(0, body.data, body.len));
    } else if (op->checksum == BUCKET_MD5 && !md5_digest(body, sum)) {
        op->checksum = BUCKET_READ_BACK;
    }
    sum[0] ^= op->has_wrong_checksum;
    base64_encode(&text, bytes_of(sum, op->checksum == BUCKET_CRC32C ? 4 : MD5_LEN));
    op->digest = arena_printf(&op->arena, "%.*s", (int)text.len, (char *)text.data).data;
    buf_release(&text);
    if (op->bucket->url.scheme == BUCKET_HTTP) {
        sigv4_hash(body, op->payload_hash);
    } else {
        snprintf(op->payload_hash, sizeof op->payload_hash, "UNSIGNED-PAYLOAD");
    }
}

static void s3_hashed_body(struct job *job)
{
    struct bucket_op *op = container_of(job, struct bucket_op, job);
    if (bucket_op_leave_job(op)) {
        s3_start(op);
    }
}

void s3_start(struct bucket_op *op)
{
    struct bucket *bucket = op->bucket;
    if (bucket->credentials.source != CREDENTIALS_NONE && bucket->credentials.keys.access == NULL) {
        bucket_op_fail(op, -EACCES, "%s%.*s", bucket->credentials.problem,
                       TEXT_ARG(bucket->ignored[S3_FAILURE_ACCESS]));
        bucket_op_attempted(op, VERDICT_FINAL);
    } else if (op->kind == OP_PUT && op->digest == NULL) {
        op->in_job = true;
        job_start(bucket->loop, &op->job, s3_hash_body, s3_hashed_body);
    } else {
        s3_build(op);
        http_client_send(bucket->http, &op->call);
    }
}
