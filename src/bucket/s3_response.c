/* Turns a response of S3 into a result.
 *
 * What can go wrong: the server is no object store, or one that ignores parts of the request, or
 * lies. So a list has to be complete XML, and an object is missing only if the store says so in
 * S3's words. */
#include "http_text.h"
#include "internal.h"
#include "xml.h"

#include <errno.h>
#include <stdio.h>

/* ---- successes --------------------------------------------------------------------------------*/

static void s3_take_list(struct bucket_op *op, struct text body)
{
    struct text list = xml_find(body, "ListBucketResult"), rest = list, entry;
    size_t n_entries = 0;
    bool is_valid = list.data != NULL;
    while (is_valid && (entry = xml_next(&rest, "Contents")).data != NULL) {
        is_valid = ++n_entries <= BUCKET_PAGE &&
                   cloud_take_entry(op, xml_find(entry, "Key"), xml_find(entry, "Size"));
    }
    op->result = (struct bucket_result){ .objects = op->listed, .n_objects = op->n_listed };
    struct text more = text_trim(xml_find(list, "IsTruncated"));
    if (more.len > 0 && !text_is(more, "false") && !text_is(more, "False") && !text_is(more, "0")) {
        op->result.token = cloud_take_token(op, xml_find(list, "NextContinuationToken"));
        is_valid = is_valid && op->result.token != NULL;
    }
    if (!is_valid) {
        bucket_op_fail(op, -EPROTO,
                       "the response is not the list that was requested: check that "
                       "the URL is that of the store's S3 API");
    }
}

enum bucket_verdict s3_succeeded(struct bucket_op *op, struct http_response *response)
{
    struct text body = http_body_text(response);
    if (op->kind == OP_LIST) {
        s3_take_list(op, body);
    } else if (op->kind == OP_LIFECYCLE) {
        s3_take_lifecycle(op, body);
    } else if (op->kind == OP_VERSIONING) {
        s3_take_versioning(op, body);
    } else {
        return cloud_take_object(op, response);
    }
    return VERDICT_FINAL;
}

/* ---- refusals ---------------------------------------------------------------------------------*/

#define S3_CHECK_KEYS "check the access key and the secret key"
#define S3_IN_HOST                                                                                 \
    "the store wants the bucket in the host's name: give the store by its name, and set "          \
    "chronik.remote.addressing=virtual (--addressing)"
#define S3_ACCOUNT "the account or the bucket is disabled: ask the store's provider"
#define S3_QUOTA   "raise the bucket's quota, or shorten the retention"
#define S3_KMS     "check the KMS key, and allow kms:GenerateDataKey and kms:Decrypt for it"

static const struct cloud_error S3_ERRORS[] = {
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
    { "BadDigest", -EBADMSG, 0, CLOUD_DAMAGED },
    { "InvalidDigest", -EBADMSG, 0, CLOUD_DAMAGED },
    { "XAmzContentChecksumMismatch", -EBADMSG, 0, CLOUD_DAMAGED },
    { "XAmzContentSHA256Mismatch", -EBADMSG, 0, CLOUD_DAMAGED },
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
    const char *right = RIGHTS[cloud_kind(op)];
    if (strstr(message, "explicit deny") == NULL) {
        return right;
    }
    return arena_printf(&op->arena, "a policy forbids the request: meet its conditions%s, or %s",
                        op->bucket->url.scheme == BUCKET_HTTP ? ", such as https://" : "", right)
        .data;
}

static struct cloud_error s3_classify(struct bucket_op *op, int status, struct text code,
                                      const char *message)
{
    for (size_t i = 0; i < countof(S3_ERRORS); i++) {
        if (text_is(code, S3_ERRORS[i].code)) {
            return S3_ERRORS[i];
        }
    }
    if (status == 401 || status == 403) {
        return (struct cloud_error){ .error = -EACCES,
                                     .remedy = s3_denial_remedy(op, code, message) };
    }
    return cloud_classify(status, code.len > 0
                                      ? "the store does not support this request"
                                      : "check that the URL is that of the store's S3 API");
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
    if ((before & CORRECTED_REGION) == 0 && s3_region_is_valid(region) &&
        !text_is(region, op->signed_region)) {
        snprintf(bucket->region, sizeof bucket->region, "%.*s", TEXT_ARG(region));
        op->corrected |= CORRECTED_REGION;
    }
    if (correction == CORRECTED_ADDRESSING && bucket->may_be_in_host) {
        bucket->is_in_host = true;
        op->corrected |= CORRECTED_ADDRESSING;
    }
    return cloud_correct(op, correction) || op->corrected != before;
}

enum bucket_verdict s3_refused(struct bucket_op *op, const struct http_response *response)
{
    struct text error = xml_find(http_body_text(response), "Error");
    struct text code = text_head(xml_find(error, "Code"), CLOUD_CODE_MAX);
    const char *words =
        xml_unescape(text_head(xml_find(error, "Message"), CLOUD_MESSAGE_MAX), &op->arena);
    struct cloud_error kind = s3_classify(op, response->status, code, words);
    if ((op->kind == OP_GET && response->status == 416) ||
        (op->kind == OP_DELETE && kind.error == -ENOENT) ||
        (op->kind == OP_LIFECYCLE && text_is(code, "NoSuchLifecycleConfiguration"))) {
        return VERDICT_FINAL;
    }
    if (s3_correct(op, response, kind.correction)) {
        return VERDICT_CONTINUE;
    }
    enum bucket_verdict verdict = cloud_fail(op, response->status, code, words, kind);
    if (op->kind == OP_GET && text_is(code, "AccessDenied") &&
        op->bucket->credentials.source != CREDENTIALS_NONE) {
        op->denial = op->result.message;
    }
    return verdict;
}
