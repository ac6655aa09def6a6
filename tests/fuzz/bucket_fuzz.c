/* Responses of S3, of Azure and of services for credentials, and URLs of buckets. The input is a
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
    bucket.credentials = (struct credentials){
        .loop = loop,
        .source = request & 32 ? CREDENTIALS_WEB_IDENTITY : CREDENTIALS_CONTAINER,
    };
    bucket.api = &S3_API;
    if (request & 64) {
        bucket.api = &AZURE_API;
        bucket.credentials.source = CREDENTIALS_WORKLOAD_IDENTITY;
        op.kind = (request & 7) % OP_LIFECYCLE;
        if (response->status == 206 && (op.kind == OP_PUT || op.kind == OP_DELETE)) {
            response->status = op.kind == OP_PUT ? 201 : 202;
        }
    }
    op.is_reading_back = op.kind == OP_PUT && (request & 8) != 0;
    if (credentials_accept(&bucket.credentials, response)) {
        const struct credentials_keys *keys = &bucket.credentials.keys;
        check(keys->access == NULL || strpbrk(keys->access, "\r\n") == NULL);
        check(keys->token == NULL || strpbrk(keys->token, "\r\n") == NULL);
    }
    cloud_interpret(&op, response);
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

/* The whole input as a shared access signature: what is accepted is fit for a URL. */
static void fuzz_sas(struct text input)
{
    char *token = text_dup(input);
    const struct bucket_options options = { .sas_token = token };
    struct cloud_env env = { .options = &options };
    struct credentials credentials = { 0 };
    azure_credentials_init(&credentials, &env);
    check(credentials.keys.sas == NULL || strpbrk(credentials.keys.sas, " #?\r\n") == NULL);
    credentials_release(&credentials);
    cloud_env_release(&env);
    free(token);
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
    fuzz_sas(text_part((const char *)data, size));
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
