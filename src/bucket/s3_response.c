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
    S3_MESSAGE_MAX = 400,      /* bytes that are quoted of the store's message */
    S3_TOKEN_MAX = 4096,       /* bytes of a continuation token */
    S3_CLOCK_SLACK_MS = 60000, /* a smaller offset cannot be the cause of a refusal */
};

enum s3_correction {
    CORRECTED_CLOCK = 1,
    CORRECTED_REGION = 2,
    CORRECTED_CREDENTIALS = 4,
    CORRECTED_ADDRESSING = 8,
};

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

/* Rules with a tag count only if objects are written with tags. */
static void s3_take_lifecycle(struct bucket_op *op, struct text body)
{
    struct bucket_rules *rules = &op->result.rules;
    const char *ours = op->bucket->prefix;
    for (struct text rule; (rule = xml_next(&body, "Rule")).data != NULL;) {
        struct text prefix = xml_find(rule, "Prefix"), expiration = xml_find(rule, "Expiration");
        bool overlaps =
            prefix.len == 0 || memcmp(prefix.data, ours, min_u64(prefix.len, strlen(ours))) == 0;
        if (!overlaps || !text_is(xml_find(rule, "Status"), "Enabled") ||
            (xml_find(rule, "Tag").len > 0 && !op->bucket->writes_tags)) {
            continue;
        }
        rules->expires |= xml_find(expiration, "Days").len + xml_find(expiration, "Date").len > 0;
        rules->expires_versions |= xml_find(rule, "NoncurrentVersionExpiration").len > 0;
        for (struct text move; (move = xml_next(&rule, "Transition")).data != NULL;) {
            rules->archives |= s3_is_archive_class(xml_find(move, "StorageClass"));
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
#define S3_IN_HOST                                                                                 \
    "the store wants the bucket in the host's name: give the store by its name, and set "          \
    "chronik.remote.addressing=virtual (--addressing)"
#define S3_ACCOUNT "the account or the bucket is disabled: ask the store's provider"
#define S3_QUOTA   "raise the bucket's quota, or shorten the retention"
#define S3_KMS     "check the KMS key, and allow kms:GenerateDataKey and kms:Decrypt for it"

static const struct s3_error {
    const char *code;
    int error;
    unsigned correction; /* enum s3_correction: the one that may help, or 0 */
    const char *remedy;
} S3_ERRORS[] = {
    { "NoSuchKey", -ENOENT, 0, "the object does not exist" },
    { "NoSuchBucket", -ENXIO, 0, "create the bucket, or correct the URL" },
    { "InvalidBucketName", -ENXIO, 0, "correct the URL" },
    { "InvalidAccessKeyId", -EACCES, CORRECTED_CREDENTIALS, S3_CHECK_KEYS },
    { "SignatureDoesNotMatch", -EACCES, 0, S3_CHECK_KEYS },
    { "ExpiredToken", -EACCES, CORRECTED_CREDENTIALS, "the credentials have expired: renew them" },
    { "InvalidToken", -EACCES, CORRECTED_CREDENTIALS, "check the session token" },
    { "RequestTimeTooSkewed", -EACCES, 0, "set this machine's clock" },
    { "InvalidObjectState", -EACCES, 0,
      "the object is in an archive class: restore it, and remove the lifecycle rule" },
    { "AuthorizationHeaderMalformed", -EACCES, 0, "check the region" },
    { "PermanentRedirect", -ENXIO, 0, "check the region and the URL's host" },
    { "SecondLevelDomainForbidden", -EACCES, CORRECTED_ADDRESSING, S3_IN_HOST },
    { "PathStyleDomainForbidden", -EACCES, CORRECTED_ADDRESSING, S3_IN_HOST },
    { "VirtualHostDomainRequired", -EACCES, CORRECTED_ADDRESSING, S3_IN_HOST },
    { "InvalidPathAccess", -EACCES, CORRECTED_ADDRESSING, S3_IN_HOST },
    { "AccountProblem", -EACCES, 0, S3_ACCOUNT },
    { "AllAccessDisabled", -EACCES, 0, S3_ACCOUNT },
    { "NotSignedUp", -EACCES, 0, S3_ACCOUNT },
    { "UserSuspended", -EACCES, 0, S3_ACCOUNT },
    { "QuotaExceeded", -EACCES, 0, S3_QUOTA },
    { "XMinioAdminBucketQuotaExceeded", -EACCES, 0, S3_QUOTA },
    { "KMS.DisabledException", -EACCES, 0, S3_KMS },
    { "KMS.NotFoundException", -EACCES, 0, S3_KMS },
    { "AccessControlListNotSupported", -EACCES, 0, "remove the header x-amz-acl" },
    { "BadDigest", -EBADMSG, 0, S3_DAMAGED },
    { "InvalidDigest", -EBADMSG, 0, S3_DAMAGED },
    { "XAmzContentChecksumMismatch", -EBADMSG, 0, S3_DAMAGED },
    { "XAmzContentSHA256Mismatch", -EBADMSG, 0, S3_DAMAGED },
    { "RequestTimeout", -EAGAIN, 0, "the network is slow" },
    { "IncompleteBody", -EAGAIN, 0, "the network is unreliable" },
    { "OperationAborted", -EAGAIN, 0, "try again later" },
};

/* Returns the remedy for a 401 or 403 whose code is not in the table. */
static const char *s3_denial_remedy(struct bucket_op *op, struct text code, const char *message)
{
    static const char *const RIGHTS[OP_KINDS] = {
        [OP_GET] = "allow s3:GetObject, and s3:ListBucket for the whole bucket",
        [OP_PUT] =
            ("allow s3:PutObject, or put the headers that the bucket's policy demands, such as "
             "x-amz-server-side-encryption, into chronik.remote.headers (--bucket-headers)"),
        [OP_LIST] = "allow s3:ListBucket",
        [OP_DELETE] = "allow s3:DeleteObject",
        [OP_LIFECYCLE] = "allow s3:GetLifecycleConfiguration",
        [OP_VERSIONING] = "allow s3:GetBucketVersioning",
    };
    if (op->bucket->credentials.source == CREDENTIALS_NONE) {
        return "there are no credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or "
               "AWS_PROFILE";
    }
    if (code.len == 0) {
        return "the refusal is not in S3's form: check the URL, and any gateway before the store";
    }
    if (strstr(message, "perform: kms:") != NULL) {
        return S3_KMS;
    }
    if (!text_is(code, "AccessDenied")) {
        return "look this code up in the store's manual";
    }
    const char *right = RIGHTS[op->is_reading_back ? OP_GET : op->kind];
    if (strstr(message, "explicit deny") == NULL) {
        return right;
    }
    return arena_printf(&op->arena, "a policy forbids the request: meet its conditions%s, or %s",
                        op->bucket->url.scheme == BUCKET_HTTP ? ", such as https://" : "", right)
        .data;
}

static struct s3_error s3_classify(struct bucket_op *op, int status, struct text code,
                                   const char *message)
{
    for (size_t i = 0; i < countof(S3_ERRORS); i++) {
        if (text_is(code, S3_ERRORS[i].code)) {
            return S3_ERRORS[i];
        }
    }
    if (status == 401 || status == 403) {
        return (struct s3_error){ .error = -EACCES, .remedy = s3_denial_remedy(op, code, message) };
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
static bool s3_correct(struct bucket_op *op, const struct http_response *response,
                       unsigned correction)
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
    if (correction == CORRECTED_ADDRESSING && bucket->may_be_in_host) {
        bucket->is_in_host = true;
        op->corrected |= CORRECTED_ADDRESSING;
    }
    if (correction == CORRECTED_CREDENTIALS &&
        credentials_reject(&bucket->credentials, op->signed_generation)) {
        op->corrected |= CORRECTED_CREDENTIALS;
    }
    return op->corrected != before;
}

static enum bucket_verdict s3_refused(struct bucket_op *op, const struct http_response *response)
{
    struct text error = xml_find(http_body_text(response), "Error");
    struct text code = text_head(xml_find(error, "Code"), 64);
    const char *words =
        xml_unescape(text_head(xml_find(error, "Message"), S3_MESSAGE_MAX), &op->arena);
    struct s3_error kind = s3_classify(op, response->status, code, words);
    const char *problem = op->bucket->credentials.problem;
    if ((op->kind == OP_GET && response->status == 416) ||
        (op->kind == OP_DELETE && kind.error == -ENOENT) ||
        (op->kind == OP_LIFECYCLE && text_is(code, "NoSuchLifecycleConfiguration"))) {
        return VERDICT_FINAL;
    }
    if (s3_correct(op, response, kind.correction)) {
        return VERDICT_CONTINUE;
    }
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
        ignored = op->bucket->ignored[S3_FAILURE_ACCESS];
    }
    bucket_op_fail(op, kind.error, "%d%s%.*s: %s%.*s%.*s", response->status,
                   code.len > 0 ? " " : "", TEXT_ARG(code), kind.remedy, TEXT_ARG(quote),
                   TEXT_ARG(ignored));
    op->is_rate_limited = response->status == 429;
    if (op->kind == OP_GET && text_is(code, "AccessDenied") &&
        op->bucket->credentials.source != CREDENTIALS_NONE) {
        op->denial = op->result.message;
    }
    return kind.error == -EAGAIN ? VERDICT_TRANSIENT : VERDICT_FINAL;
}

enum bucket_verdict s3_interpret(struct bucket_op *op, struct http_response *response)
{
    struct bucket *bucket = op->bucket;
    if (response->error == -EKEYREJECTED) {
        bucket_op_fail(op, -EACCES,
                       "%s: check the host's name, or give a truststore with the "
                       "store's certificate authority%.*s",
                       response->problem, TEXT_ARG(bucket->ignored[S3_FAILURE_CERTIFICATE]));
        return VERDICT_FINAL;
    }
    if (response->error == -EMSGSIZE) {
        bucket_op_fail(op, -EPROTO, "the store returns more than was requested");
        return VERDICT_FINAL;
    }
    if (response->error != 0) {
        bucket_op_fail(op, -EAGAIN, "%s: check the URL and the network%.*s", response->problem,
                       TEXT_ARG(bucket->ignored[S3_FAILURE_NETWORK]));
        return VERDICT_TRANSIENT;
    }
    int64_t date_ms = http_response_date(response);
    if (date_ms >= 0) {
        bucket->clock_offset_ms = date_ms + 500 - loop_wall_ms(bucket->loop); /* whole seconds */
    }
    return response->status / 100 == 2 ? s3_succeeded(op, response) : s3_refused(op, response);
}
