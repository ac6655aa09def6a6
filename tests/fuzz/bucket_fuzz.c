/* Responses of an object store and of services for credentials, and URLs of buckets. The input is a
 * byte for the request, a byte for the status, the headers, an empty line, and the body.
 *
 * Nothing crashes; a result has no more than was requested, and only valid keys; an error has a
 * message without control characters; and keys that are accepted are fit for a header. */
#include "bucket/http_text.h"
#include "bucket/internal.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void fuzz_response(struct loop *loop, uint8_t request, struct http_response *response)
{
    struct bucket bucket = { .loop = loop, .prefix = "p/", .region = "us-east-1" };
    struct bucket_op op = { .bucket = &bucket,
                            .kind = (request & 7) % OP_KINDS,
                            .key = "p/a",
                            .token = request & 8 ? "t" : NULL,
                            .at = request & 16 ? 2 : 0,
                            .len = 3,
                            .body.bytes = bytes_of("01234", 5),
                            .signed_region = "us-east-1" };
    op.is_reading_back = op.kind == OP_PUT && (request & 8) != 0;
    bucket.credentials = (struct credentials){
        .loop = loop,
        .source = request & 32 ? CREDENTIALS_WEB_IDENTITY : CREDENTIALS_CONTAINER,
    };
    if (credentials_accept(&bucket.credentials, response)) {
        const struct credentials_keys *keys = &bucket.credentials.keys;
        check(strpbrk(keys->access, "\r\n") == NULL);
        check(keys->token == NULL || strpbrk(keys->token, "\r\n") == NULL);
    }
    s3_interpret(&op, response);
    check(op.data.len <= op.len && op.result.n_objects <= BUCKET_PAGE);
    check(op.result.error == 0 || strpbrk(op.result.message, "\n\033") == NULL);
    check(strpbrk(bucket.region, "./@:\n") == NULL);
    for (size_t i = 0; i < op.result.n_objects; i++) {
        const char *key = op.result.objects[i].key;
        check(key[0] == 'a' && bucket_key_is_valid(text_of(key)));
    }
    credentials_release(&bucket.credentials);
    buf_release(&op.data);
    arena_release(&op.arena);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const int STATUSES[] = { 200, 206, 301, 400, 403, 404, 416, 503 };
    static struct loop *loop;
    struct bucket_url url;
    if (size < 2) {
        return 0;
    }
    if (bucket_url_parse(text_part((const char *)data, size), &url) == NULL) {
        check(url.name.len > 0 && (url.prefix.len == 0 || bucket_key_is_valid(url.prefix)));
        (void)bucket_url_is_exposed(&url);
    }
    check(loop != NULL || loop_new(LOOP_THREADS, &loop) == 0);

    /* The buffers are exactly as long as their data, so that a read past the end is noticed. */
    const uint8_t *gap = memmem(data + 2, size - 2, "\n\n", 2), *body = gap ? gap + 2 : data + 2;
    size_t head_len = (size_t)(body - data - 2), body_len = size - 2 - head_len;
    struct http_response response = {
        .status = STATUSES[data[1] % countof(STATUSES)],
        .headers = { mem_dup(data + 2, head_len), head_len, head_len },
        .body = { mem_dup(body, body_len), body_len, body_len },
    };
    fuzz_response(loop, data[0], &response);
    buf_release(&response.headers);
    buf_release(&response.body);
    return 0;
}
