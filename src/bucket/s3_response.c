/* Turns a response of S3 into a result.
 *
 * What can go wrong: the server is no object store, or one that ignores parts of the request, or
 * lies. So a range counts by its Content-Range, a list has to be complete XML with keys under its
 * prefix, and an object is missing only if the store says so in S3's words. */
#include "http_text.h"
#include "internal.h"
#include "xml.h"

#include <errno.h>
#include <stdio.h>

enum {
    S3_READ_BACK = 64,         /* bytes at the end of an object */
    S3_TOKEN_MAX = 4096,       /* bytes of a continuation token */
    S3_CLOCK_SLACK_MS = 60000, /* a smaller offset cannot be the cause of a refusal */
};

enum s3_correction { CORRECTED_CLOCK = 1, CORRECTED_REGION = 2, CORRECTED_CREDENTIALS = 4 };

/* ---- successes --------------------------------------------------------------------------------*/

/* Parses "bytes FIRST-LAST/SIZE". */
static bool s3_parse_range(struct text header, int64_t range[3])
{
    return text_is(text_cut(&header, ' '), "bytes") &&
           text_to_i64(text_cut(&header, '-'), &range[0]) &&
           text_to_i64(text_cut(&header, '/'), &range[1]) && text_to_i64(header, &range[2]) &&
           range[0] >= 0 && range[0] <= range[1] && range[1] < range[2];
}

static void s3_take_range(struct bucket_op *op, struct http_response *response)
{
    struct text header = http_response_header(response, "Content-Range");
    size_t len = response->body.len;
    int64_t range[3] = { 0, (int64_t)len - 1, (int64_t)len }; /* without the header: all */
    bool is_valid = header.data != NULL ? s3_parse_range(header, range) : response->status == 200;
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

static void s3_take_list(struct bucket_op *op, struct text body)
{
    struct text list = xml_find(body, "ListBucketResult"), rest = list, entry;
    struct bucket_object *objects = arena_alloc_array(&op->arena, BUCKET_PAGE, sizeof *objects);
    size_t n = 0, n_entries = 0, skip = strlen(op->bucket->prefix);
    bool is_valid = list.data != NULL;
    while (is_valid && (entry = xml_next(&rest, "Contents")).data != NULL) {
        struct text key = xml_find(entry, "Key");
        int64_t size = -1;
        is_valid = ++n_entries <= BUCKET_PAGE && key.len > 0 && text_starts_with(key, op->key) &&
                   text_to_i64(xml_find(entry, "Size"), &size) && size >= 0;
        key = is_valid ? text_part(key.data + skip, key.len - skip) : TEXT_NULL;
        if (bucket_key_is_valid(key)) {
            objects[n++] = (struct bucket_object){ xml_unescape(key, &op->arena), (uint64_t)size };
        }
    }
    const char *token = NULL;
    if (text_is(xml_find(list, "IsTruncated"), "true")) {
        struct text next = xml_find(list, "NextContinuationToken");
        token = xml_unescape(text_head(next, S3_TOKEN_MAX), &op->arena);
        is_valid = is_valid && token[0] != '\0' && next.len <= S3_TOKEN_MAX &&
                   (op->token == NULL || strcmp(token, op->token) != 0);
    }
    op->result = (struct bucket_result){ .objects = objects, .n_objects = n, .token = token };
    if (!is_valid) {
        bucket_op_fail(op, -EPROTO,
                       "the response is not the list that was requested: check that "
                       "the URL is that of the store's S3 API");
    }
}

/* Rules with a tag do not apply, since objects are written without tags. */
static void s3_take_lifecycle(struct bucket_op *op, struct text body)
{
    struct bucket_rules *rules = &op->result.rules;
    const char *ours = op->bucket->prefix;
    for (struct text rule; (rule = xml_next(&body, "Rule")).data != NULL;) {
        struct text prefix = xml_find(rule, "Prefix"), expiration = xml_find(rule, "Expiration");
        bool overlaps =
            prefix.len == 0 || memcmp(prefix.data, ours, min_u64(prefix.len, strlen(ours))) == 0;
        if (!overlaps || !text_is(xml_find(rule, "Status"), "Enabled") ||
            xml_find(rule, "Tag").len > 0) {
            continue;
        }
        rules->expires |= xml_find(expiration, "Days").len + xml_find(expiration, "Date").len > 0;
        rules->expires_versions |= xml_find(rule, "NoncurrentVersionExpiration").len > 0;
        for (struct text move; (move = xml_next(&rule, "Transition")).data != NULL;) {
            struct text to = xml_find(move, "StorageClass");
            rules->archives |= text_is(to, "GLACIER") || text_is(to, "DEEP_ARCHIVE");
        }
    }
}

static enum bucket_verdict s3_succeeded(struct bucket_op *op, struct http_response *response)
{
    struct text body = http_body_text(response);
    if (op->kind == OP_GET || op->is_reading_back) {
        s3_take_range(op, response);
    } else if (op->kind == OP_LIST) {
        s3_take_list(op, body);
    } else if (op->kind == OP_LIFECYCLE) {
        s3_take_lifecycle(op, body);
    } else if (op->kind == OP_VERSIONING) {
        op->result.rules.keeps_versions = text_is(xml_find(body, "Status"), "Enabled");
    } else if (op->kind == OP_PUT && op->checksum == BUCKET_READ_BACK && op->body.bytes.len > 0) {
        op->is_reading_back = true;
        op->len = min_u64(op->body.bytes.len, S3_READ_BACK);
        op->at = op->body.bytes.len - op->len;
        return VERDICT_CONTINUE;
    }
    return VERDICT_FINAL;
}

/* ---- refusals ---------------------------------------------------------------------------------*/

#define S3_CHECK_KEYS "check the access key and the secret key"
#define S3_DAMAGED    "the data was damaged on its way to the store"

static const struct s3_error {
    const char *code;
    int error;
    bool renews; /* new credentials may help */
    const char *remedy;
} S3_ERRORS[] = {
    { "NoSuchKey", -ENOENT, false, "the object does not exist" },
    { "NoSuchBucket", -ENXIO, false, "create the bucket, or correct the URL" },
    { "InvalidBucketName", -ENXIO, false, "correct the URL" },
    { "InvalidAccessKeyId", -EACCES, true, S3_CHECK_KEYS },
    { "SignatureDoesNotMatch", -EACCES, false, S3_CHECK_KEYS },
    { "ExpiredToken", -EACCES, true, "the credentials have expired: renew them" },
    { "InvalidToken", -EACCES, true, "check the session token" },
    { "RequestTimeTooSkewed", -EACCES, false, "set this machine's clock" },
    { "InvalidObjectState", -EACCES, false,
      "the object is in an archive class: restore it, and remove the lifecycle rule" },
    { "AuthorizationHeaderMalformed", -EACCES, false, "check the region" },
    { "PermanentRedirect", -ENXIO, false, "check the region and the URL's host" },
    { "BadDigest", -EBADMSG, false, S3_DAMAGED },
    { "InvalidDigest", -EBADMSG, false, S3_DAMAGED },
    { "XAmzContentChecksumMismatch", -EBADMSG, false, S3_DAMAGED },
    { "XAmzContentSHA256Mismatch", -EBADMSG, false, S3_DAMAGED },
    { "RequestTimeout", -EAGAIN, false, "the network is slow" },
    { "IncompleteBody", -EAGAIN, false, "the network is unreliable" },
    { "OperationAborted", -EAGAIN, false, "try again later" },
};

static struct s3_error s3_classify(struct bucket_op *op, int status, struct text code)
{
    static const char *const RIGHTS[OP_KINDS] = {
        [OP_GET] = "allow s3:GetObject",
        [OP_PUT] = "allow s3:PutObject",
        [OP_LIST] = "allow s3:ListBucket",
        [OP_DELETE] = "allow s3:DeleteObject",
        [OP_LIFECYCLE] = "allow s3:GetLifecycleConfiguration",
        [OP_VERSIONING] = "allow s3:GetBucketVersioning",
    };
    for (size_t i = 0; i < countof(S3_ERRORS); i++) {
        if (text_is(code, S3_ERRORS[i].code)) {
            return S3_ERRORS[i];
        }
    }
    if (status == 401 || status == 403) {
        bool is_signed = op->bucket->credentials.source != CREDENTIALS_NONE;
        return (struct s3_error){
            .error = -EACCES,
            .remedy = is_signed ? RIGHTS[op->is_reading_back ? OP_GET : op->kind]
                                : "there are no credentials: set AWS_ACCESS_KEY_ID and "
                                  "AWS_SECRET_ACCESS_KEY",
        };
    }
    if (status == 408 || status == 429 || (status >= 500 && status != 501)) {
        return (struct s3_error){ .error = -EAGAIN,
                                  .remedy = "the store is failing or overloaded: try again later" };
    }
    return (struct s3_error){
        .error = -EPROTO,
        .remedy = code.len > 0 ? "the store does not support this request"
                               : "check that the URL is that of the store's S3 API",
    };
}

/* Returns true if something was wrong that a repetition of the request gets right. */
static bool s3_correct(struct bucket_op *op, const struct http_response *response, bool renews)
{
    struct bucket *bucket = op->bucket;
    struct text region = http_response_header(response, "x-amz-bucket-region");
    unsigned before = op->corrected;
    if (region.len == 0) {
        region = xml_find(http_body_text(response), "Region");
    }
    if (response->status == 404 || response->status >= 500) {
        return false;
    }
    if (llabs(bucket->clock_offset_ms - op->signed_offset_ms) > S3_CLOCK_SLACK_MS) {
        op->corrected |= CORRECTED_CLOCK;
    }
    if ((before & CORRECTED_REGION) == 0 && s3_region_is_valid(region) &&
        !text_is(region, op->signed_region)) {
        snprintf(bucket->region, sizeof bucket->region, "%.*s", TEXT_ARG(region));
        op->corrected |= CORRECTED_REGION;
    }
    if (renews && credentials_reject(&bucket->credentials, op->signed_generation)) {
        op->corrected |= CORRECTED_CREDENTIALS;
    }
    return op->corrected != before;
}

static enum bucket_verdict s3_refused(struct bucket_op *op, const struct http_response *response)
{
    struct text error = xml_find(http_body_text(response), "Error");
    struct text code = text_head(xml_find(error, "Code"), 64);
    struct s3_error kind = s3_classify(op, response->status, code);
    const char *problem = op->bucket->credentials.problem;
    if ((op->kind == OP_GET && response->status == 416) ||
        (op->kind == OP_DELETE && kind.error == -ENOENT) ||
        (op->kind == OP_LIFECYCLE && text_is(code, "NoSuchLifecycleConfiguration"))) {
        return VERDICT_FINAL;
    }
    if (s3_correct(op, response, kind.renews)) {
        return VERDICT_CONTINUE;
    }
    if (kind.error == -ENOENT && op->kind != OP_GET) {
        kind.error = -EPROTO;
    }
    const char *words = xml_unescape(text_head(xml_find(error, "Message"), 200), &op->arena);
    bool quotes = kind.error == -EPROTO && words[0] != '\0';
    bucket_op_fail(op, kind.error, "%d%s%.*s%s%s%s: %s", response->status, code.len > 0 ? " " : "",
                   TEXT_ARG(code), quotes ? " (" : "", quotes ? words : "", quotes ? ")" : "",
                   kind.renews && problem != NULL ? problem : kind.remedy);
    return kind.error == -EAGAIN ? VERDICT_TRANSIENT : VERDICT_FINAL;
}

enum bucket_verdict s3_interpret(struct bucket_op *op, struct http_response *response)
{
    struct bucket *bucket = op->bucket;
    if (response->error == -EKEYREJECTED) {
        bucket_op_fail(op, -EACCES,
                       "%s: check the host's name, or give a truststore with the "
                       "store's certificate authority",
                       response->problem);
        return VERDICT_FINAL;
    }
    if (response->error == -EMSGSIZE) {
        bucket_op_fail(op, -EPROTO, "the store returns more than was requested");
        return VERDICT_FINAL;
    }
    if (response->error != 0) {
        bucket_op_fail(op, -EAGAIN, "%s: check the URL and the network", response->problem);
        return VERDICT_TRANSIENT;
    }
    int64_t date_ms = http_response_date(response);
    if (date_ms >= 0) {
        bucket->clock_offset_ms = date_ms + 500 - loop_wall_ms(bucket->loop); /* whole seconds */
    }
    return response->status / 100 == 2 ? s3_succeeded(op, response) : s3_refused(op, response);
}
