/* What the responses of S3 and Azure share; s3_response.c and azure_response.c read the documents.
 *
 * What can go wrong: the server is no object store, or one that ignores parts of the request, or
 * lies. So a range counts by its Content-Range, and a list has only keys under its prefix. */
#include "http_text.h"
#include "internal.h"
#include "xml.h"

#include <errno.h>

enum {
    CLOUD_READ_BACK = 64,   /* bytes at the end of an object */
    CLOUD_TOKEN_MAX = 4096, /* bytes of a continuation token */
};

/* ---- successes --------------------------------------------------------------------------------*/

/* Parses "bytes FIRST-LAST/SIZE". */
static bool cloud_parse_range(struct text header, int64_t range[3])
{
    return text_is(text_cut(&header, ' '), "bytes") &&
           text_to_i64(text_cut(&header, '-'), &range[0]) &&
           text_to_i64(text_cut(&header, '/'), &range[1]) && text_to_i64(header, &range[2]) &&
           range[0] >= 0 && range[0] <= range[1] && range[1] < range[2];
}

static void cloud_take_range(struct bucket_op *op, struct http_response *response)
{
    struct text header = http_response_header(response, "Content-Range");
    size_t len = response->body.len;
    int64_t range[3] = { 0, (int64_t)len - 1, (int64_t)len }; /* without the header: all */
    bool is_valid =
        header.data != NULL ? cloud_parse_range(header, range) : response->status == 200;
    uint64_t size = (uint64_t)range[2];
    if (!is_valid || (uint64_t)range[0] != op->at || (uint64_t)(range[1] - range[0] + 1) != len ||
        len != min_u64(op->len, size - op->at)) {
        bucket_op_fail(op, -EPROTO, "the store does not return the range that was requested");
    } else if (!op->is_reading_back) {
        buf_release(&op->data);
        op->data = response->body;
        response->body = (struct buf){ 0 };
    } else if (size != op->body.bytes.len ||
               !bytes_equal(buf_bytes(&response->body), bytes_part(op->body.bytes, op->at, len))) {
        bucket_op_fail(op, -EBADMSG, "the object differs from what was written");
    }
}

enum bucket_verdict cloud_take_object(struct bucket_op *op, struct http_response *response)
{
    if (cloud_kind(op) == OP_GET) {
        cloud_take_range(op, response);
    } else if (op->kind == OP_PUT && op->checksum == BUCKET_READ_BACK && op->body.bytes.len > 0) {
        op->is_reading_back = true;
        op->len = min_u64(op->body.bytes.len, CLOUD_READ_BACK);
        op->at = op->body.bytes.len - op->len;
        return VERDICT_CONTINUE;
    }
    return VERDICT_FINAL;
}

bool cloud_take_entry(struct bucket_op *op, struct text key, struct text size)
{
    size_t skip = strlen(op->bucket->prefix);
    int64_t len;
    if (op->n_listed == BUCKET_PAGE || key.len == 0 || !text_starts_with(key, op->key) ||
        !text_to_i64(size, &len) || len < 0) {
        return false;
    }
    if (op->listed == NULL) {
        op->listed = arena_alloc_array(&op->arena, BUCKET_PAGE, sizeof *op->listed);
    }
    key = text_part(key.data + skip, key.len - skip);
    if (bucket_key_is_valid(key)) {
        op->listed[op->n_listed++] =
            (struct bucket_object){ xml_unescape(key, &op->arena), (uint64_t)len };
    }
    return true;
}

const char *cloud_take_token(struct bucket_op *op, struct text content)
{
    const char *token = content.len <= CLOUD_TOKEN_MAX ? xml_unescape(content, &op->arena) : "";
    bool is_new = op->token == NULL || strcmp(token, op->token) != 0;
    return token[0] != '\0' && is_new ? token : NULL;
}

/* ---- refusals ---------------------------------------------------------------------------------*/

struct cloud_error cloud_classify(int status, const char *remedy)
{
    if (status == 408 || status == 429 || (status >= 500 && status != 501)) {
        return (struct cloud_error){ .error = -EAGAIN,
                                     .remedy =
                                         "the store is failing or overloaded: try again later" };
    }
    bool is_denial = status == 401 || status == 403;
    return (struct cloud_error){ .error = is_denial ? -EACCES : -EPROTO, .remedy = remedy };
}

bool cloud_correct(struct bucket_op *op, unsigned correction)
{
    struct bucket *bucket = op->bucket;
    unsigned before = op->corrected;
    if (llabs(bucket->clock_offset_ms - op->signed_offset_ms) > BUCKET_CLOCK_SLACK_MS) {
        op->corrected |= CORRECTED_CLOCK;
    }
    if (correction == CORRECTED_CREDENTIALS &&
        credentials_reject(&bucket->credentials, op->signed_generation)) {
        op->corrected |= CORRECTED_CREDENTIALS;
    }
    return op->corrected != before;
}

enum bucket_verdict cloud_fail(struct bucket_op *op, int status, struct text code,
                               const char *words, struct cloud_error kind)
{
    const char *problem = op->bucket->credentials.problem;
    if (kind.error == -ENOENT && op->kind != OP_GET) {
        kind.error = -EPROTO;
    }
    if (kind.correction == CORRECTED_CREDENTIALS && problem != NULL) {
        kind.remedy = problem;
    }
    struct text quote = TEXT_NULL, ignored = TEXT_NULL;
    if (words[0] != '\0' && kind.error != -ENOENT) {
        quote = arena_printf(&op->arena, "; the store says \"%s\"", words);
    }
    if (kind.error == -EACCES || kind.error == -ENXIO) {
        ignored = op->bucket->ignored[CLOUD_FAILURE_ACCESS];
    }
    bucket_op_fail(op, kind.error, "%d%s%.*s: %s%.*s%.*s", status, code.len > 0 ? " " : "",
                   TEXT_ARG(code), kind.remedy, TEXT_ARG(quote), TEXT_ARG(ignored));
    op->is_rate_limited = status == 429;
    return kind.error == -EAGAIN ? VERDICT_TRANSIENT : VERDICT_FINAL;
}

enum bucket_verdict cloud_interpret(struct bucket_op *op, struct http_response *response)
{
    struct bucket *bucket = op->bucket;
    if (response->error == -EKEYREJECTED) {
        bucket_op_fail(op, -EACCES,
                       "%s: check the host's name, or give a truststore with the "
                       "store's certificate authority%.*s",
                       response->problem, TEXT_ARG(bucket->ignored[CLOUD_FAILURE_CERTIFICATE]));
        return VERDICT_FINAL;
    }
    if (response->error == -EMSGSIZE) {
        bucket_op_fail(op, -EPROTO, "the store returns more than was requested");
        return VERDICT_FINAL;
    }
    if (response->error != 0) {
        bucket_op_fail(op, -EAGAIN, "%s: check the URL and the network%.*s", response->problem,
                       TEXT_ARG(bucket->ignored[CLOUD_FAILURE_NETWORK]));
        return VERDICT_TRANSIENT;
    }
    int64_t date_ms = http_response_date(response);
    if (date_ms >= 0) {
        bucket->knows_clock = true;
        bucket->clock_offset_ms = date_ms + 500 - loop_wall_ms(bucket->loop); /* whole seconds */
    }
    return response->status / 100 == 2 ? bucket->api->succeeded(op, response)
                                       : bucket->api->refused(op, response);
}
