/* Turns a response of Azure Blob Storage into a result.
 *
 * Deletions rest on these results, and Azure differs from S3:
 *
 * - 404 also stands for a missing container, and for a private one. Only BlobNotFound means that an
 *   object is missing.
 * - A page may be short or empty in the middle of a list. Only an empty NextMarker ends the list.
 * - With a hierarchical namespace, lists have directories too, and are not sorted by key. */
#include "http_text.h"
#include "internal.h"
#include "xml.h"

#include <chronik/base/encoding.h>
#include <errno.h>

enum { AZURE_SHORT_PAGES_MAX = 100 }; /* that are joined into one */

#define AZURE_CHECK_URL "check that the URL is that of the account's Blob service"

/* ---- successes --------------------------------------------------------------------------------*/

/* Returns true for a directory, and for a blob whose name XML cannot carry. */
static bool azure_entry_is_foreign(struct text entry)
{
    static const char ENCODED[] = "<Name Encoded=\"true\"";
    return text_is(xml_find(entry, "ResourceType"), "directory") ||
           memmem(entry.data, entry.len, ENCODED, strlen(ENCODED)) != NULL;
}

/* Short pages are joined, so that a caller that expects few objects finds them in the first. */
static enum bucket_verdict azure_take_list(struct bucket_op *op, struct text body)
{
    struct text list = xml_find(body, "EnumerationResults"), entry;
    struct text rest = xml_find(list, "Blobs"), marker = xml_find(list, "NextMarker");
    const char *token = cloud_take_token(op, marker);
    bool is_valid = rest.data != NULL && marker.data != NULL && (marker.len == 0 || token != NULL);
    while (is_valid && (entry = xml_next(&rest, "Blob")).data != NULL) {
        is_valid = azure_entry_is_foreign(entry) ||
                   cloud_take_entry(op, xml_find(entry, "Name"), xml_find(entry, "Content-Length"));
    }
    if (!is_valid || text_trim(rest).len > 0) {
        bucket_op_fail(op, -EPROTO,
                       "the response is not the list that was requested: " AZURE_CHECK_URL);
        return VERDICT_FINAL;
    }
    if (token != NULL && op->n_listed < BUCKET_PAGE / 2 &&
        ++op->n_short_pages < AZURE_SHORT_PAGES_MAX) {
        op->token = token;
        op->n_failures = 0;
        return VERDICT_CONTINUE;
    }
    op->result =
        (struct bucket_result){ .objects = op->listed, .n_objects = op->n_listed, .token = token };
    return VERDICT_FINAL;
}

enum bucket_verdict azure_succeeded(struct bucket_op *op, struct http_response *response)
{
    enum bucket_op_kind kind = cloud_kind(op);
    if (kind == OP_LIST) {
        return azure_take_list(op, http_body_text(response));
    }
    if ((kind == OP_PUT && response->status != 201) ||
        (kind == OP_DELETE && response->status != 202)) {
        bucket_op_fail(op, -EPROTO, "%d is not Azure's response: " AZURE_CHECK_URL,
                       response->status);
        return VERDICT_FINAL;
    }
    if (kind == OP_PUT) {
        op->bucket->has_written = true;
        op->bucket->keeps_versions = http_response_header(response, "x-ms-version-id").len > 0;
    }
    return cloud_take_object(op, response);
}

/* ---- refusals ---------------------------------------------------------------------------------*/

#define AZURE_DISABLED    "the account or the container is disabled: check the subscription"
#define AZURE_IMMUTABLE   "use a container without an immutability policy or a legal hold"
#define AZURE_PERMISSIONS "make a SAS with the permissions read, write, delete and list"

/* Without a remedy: it depends on the credentials. */
static const struct cloud_error AZURE_ERRORS[] = {
    { "ContainerNotFound", -ENXIO, 0, "create the container, or correct the URL" },
    { "ContainerBeingDeleted", -ENXIO, 0, "restore the container, or correct the URL" },
    { "InvalidResourceName", -ENXIO, 0, "correct the URL" },
    { "AuthenticationFailed", -EACCES, CORRECTED_CREDENTIALS, NULL },
    { "InvalidAuthenticationInfo", -EACCES, CORRECTED_CREDENTIALS, NULL },
    { "NoAuthenticationInformation", -EACCES, 0, NULL },
    { "PublicAccessNotPermitted", -EACCES, 0, NULL },
    { "ResourceNotFound", -EACCES, 0, NULL },
    { "AuthorizationFailure", -EACCES, 0, NULL },
    { "AuthorizationPermissionMismatch", -EACCES, 0, NULL },
    { "UnauthorizedBlobOverwrite", -EACCES, 0, AZURE_PERMISSIONS },
    { "AuthorizationResourceTypeMismatch", -EACCES, 0, "make a SAS for containers and objects" },
    { "AuthorizationServiceMismatch", -EACCES, 0, "make a SAS for the Blob service" },
    { "AuthorizationSourceIPMismatch", -EACCES, 0, "make a SAS for this machine's address" },
    { "AuthorizationProtocolMismatch", -EACCES, 0, "use https" },
    { "AccountRequiresHttps", -EACCES, 0, "use https" },
    { "KeyBasedAuthenticationNotPermitted", -EACCES, 0,
      "the account takes no keys: use a workload identity or a managed one" },
    { "AccountIsDisabled", -EACCES, 0, AZURE_DISABLED },
    { "ContainerDisabled", -EACCES, 0, AZURE_DISABLED },
    { "BlobArchived", -EACCES, 0,
      "the blob is in the archive tier: rehydrate it, and remove the lifecycle rule" },
    { "BlobBeingRehydrated", -EACCES, 0, "wait until the blob has left the archive tier" },
    { "BlobImmutableDueToPolicy", -EACCES, 0, AZURE_IMMUTABLE },
    { "BlobImmutableDueToLegalHold", -EACCES, 0, AZURE_IMMUTABLE },
    { "SnapshotsPresent", -EACCES, 0, "delete the blob's snapshots" },
    { "LeaseIdMissing", -EACCES, 0, "break the blob's lease" },
    { "Md5Mismatch", -EBADMSG, 0, CLOUD_DAMAGED },
    { "ServerBusy", -EAGAIN, 0, "Azure throttles the account: try again later" },
};

static const char *azure_denial_remedy(struct bucket_op *op, struct text code)
{
    const struct credentials *credentials = &op->bucket->credentials;
    int64_t now_ms = cloud_now_ms(op->bucket);
    if (credentials->source == CREDENTIALS_NONE) {
        return "there are no credentials: set AZURE_STORAGE_KEY or AZURE_STORAGE_SAS_TOKEN, or use "
               "a workload identity";
    }
    if (credentials->sas_expiry_ms > 0 && credentials->sas_expiry_ms <= now_ms) {
        const char *end = http_format_date(credentials->sas_expiry_ms, &op->arena);
        return arena_printf(&op->arena, "the SAS expired on %s: restart with a new one", end).data;
    }
    if (credentials->sas_start_ms > now_ms) {
        const char *start = http_format_date(credentials->sas_start_ms, &op->arena);
        return arena_printf(&op->arena, "the SAS is not valid before %s: make one without a start",
                            start)
            .data;
    }
    if (text_is(code, "AuthorizationPermissionMismatch")) {
        return credentials->keys.sas != NULL
                   ? AZURE_PERMISSIONS
                   : "give the identity the role Storage Blob Data Contributor";
    }
    const char *remedy = "check that the identity is in the account's tenant";
    if (credentials->keys.secret != NULL) {
        remedy = "check the account's name and its key";
    } else if (credentials->keys.sas != NULL) {
        remedy = "check that the SAS is for this container, and that its key and its access policy "
                 "are still valid";
    }
    if (text_is(code, "AuthorizationFailure")) {
        return arena_printf(&op->arena, "admit this machine in the account's firewall, and %s",
                            remedy)
            .data;
    }
    return remedy;
}

static struct cloud_error azure_classify(struct bucket_op *op, int status, struct text code)
{
    if (status == 404 && text_is(code, "BlobNotFound")) {
        return (struct cloud_error){ .error = -ENOENT, .remedy = "the object does not exist" };
    }
    for (size_t i = 0; i < countof(AZURE_ERRORS); i++) {
        struct cloud_error kind = AZURE_ERRORS[i];
        if (text_is(code, kind.code)) {
            kind.remedy = kind.remedy != NULL ? kind.remedy : azure_denial_remedy(op, code);
            return kind;
        }
    }
    return cloud_classify(status,
                          code.len > 0 ? "look this code up in Azure's manual" : AZURE_CHECK_URL);
}

enum bucket_verdict azure_refused(struct bucket_op *op, const struct http_response *response)
{
    struct text error = xml_find(http_body_text(response), "Error");
    struct text code = http_response_header(response, "x-ms-error-code");
    code = text_head(code.len > 0 ? code : xml_find(error, "Code"), CLOUD_CODE_MAX);
    struct cloud_error kind = azure_classify(op, response->status, code);
    if ((op->kind == OP_GET && response->status == 416) ||
        (op->kind == OP_DELETE && kind.error == -ENOENT)) {
        return VERDICT_FINAL;
    }
    if (kind.error == -EACCES && cloud_correct(op, kind.correction)) {
        return VERDICT_CONTINUE;
    }
    /* Further lines have the request's id and time. A message that repeats the URL has the SAS. */
    struct text lines = text_head(xml_find(error, "Message"), CLOUD_MESSAGE_MAX);
    const char *words = xml_unescape(text_cut_line(&lines), &op->arena);
    return cloud_fail(op, response->status, code, strstr(words, "sig=") == NULL ? words : "", kind);
}
