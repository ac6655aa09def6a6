/* Builds and signs the requests of S3; s3_response.c reads the responses.
 *
 * Over TLS the signature does not cover the body, whose SHA-256 costs as much as TLS. */
#include "http_text.h"
#include "internal.h"
#include "sigv4.h"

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

/* Appends the headers that are signed, in the order that the signature needs. */
static void s3_put_headers(struct bucket_op *op, const struct sigv4_request *request,
                           const char *host, struct buf *out)
{
    const struct cloud_header own[] = {
        { "content-md5", op->checksum == BUCKET_MD5 ? op->digest : NULL, true },
        { "content-type", CLOUD_CONTENT_TYPE, true },
        { "host", host, false },
        { "range", cloud_range(op), false },
        { "x-amz-checksum-crc32c", op->checksum == BUCKET_CRC32C ? op->digest : NULL, true },
        { "x-amz-content-sha256", request->payload_hash, false },
        { "x-amz-date", request->time, false },
        { "x-amz-security-token", op->bucket->credentials.keys.token, false },
    };
    cloud_put_headers(op, own, countof(own), out);
}

void s3_send(struct bucket_op *op)
{
    struct bucket *bucket = op->bucket;
    const struct credentials *credentials = &bucket->credentials;
    const char *body_hash = bucket->signs_bodies ? op->payload_hash : "UNSIGNED-PAYLOAD";
    char time[SIGV4_TIME_LEN + 1], empty_hash[SIGV4_HASH_LEN + 1];
    struct sigv4_request request = {
        .method = cloud_method(op),
        .query = s3_query(op),
        .payload_hash = cloud_kind(op) == OP_PUT ? body_hash : empty_hash,
        .time = time,
        .region = arena_printf(&op->arena, "%s", bucket->region).data,
    };
    const char *host;
    struct buf headers = { 0 }, signature = { 0 };
    s3_locate(op, &host, &request.path);
    sigv4_hash(bytes_of("", 0), empty_hash);
    sigv4_format_time(cloud_now_ms(bucket), time);
    op->signed_region = request.region;

    s3_put_headers(op, &request, host, &headers);
    request.headers = text_part((char *)headers.data, headers.len);
    if (credentials->keys.access != NULL) {
        buf_printf(&signature, "authorization:");
        sigv4_sign(&request, credentials->keys.access, credentials->keys.secret, &signature);
        buf_printf(&headers, "%.*s\n", (int)signature.len, (char *)signature.data);
    }
    struct text url = arena_printf(
        &op->arena, "%s://%s%s%s%s", bucket->url.scheme == BUCKET_HTTP ? "http" : "https", host,
        request.path, request.query[0] != '\0' ? "?" : "", request.query);
    cloud_send(op, url.data, &headers);
    buf_release(&signature);
}
