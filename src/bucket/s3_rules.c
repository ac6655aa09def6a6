/* Reads the lifecycle rules and the versioning of a bucket with the API of S3.
 *
 * What can go wrong: other stores answer the same requests in their own dialects, where an element
 * may be another action, or may invert a filter. So only S3's own elements count as understood. */
#include "internal.h"
#include "xml.h"

#include <errno.h>

static const char *const S3_RULE_ELEMENTS[] = {
    "AbortIncompleteMultipartUpload",
    "And",
    "Date",
    "Days",
    "DaysAfterInitiation",
    "Expiration",
    "ExpiredObjectDeleteMarker",
    "Filter",
    "ID",
    "Key",
    "NewerNoncurrentVersions",
    "NoncurrentDays",
    "NoncurrentVersionExpiration",
    "NoncurrentVersionTransition",
    "ObjectSizeGreaterThan",
    "ObjectSizeLessThan",
    "Prefix",
    "Status",
    "StorageClass",
    "Tag",
    "Transition",
    "Value",
    NULL,
};

/* INTELLIGENT_TIERING is missing, because a separate configuration can give it archive tiers. */
static bool s3_is_readable_class(struct text name)
{
    return text_is(name, "STANDARD") || text_is(name, "STANDARD_IA") ||
           text_is(name, "ONEZONE_IA") || text_is(name, "GLACIER_IR");
}

/* Returns false if the rule is not understood. A rule does harm if it reaches any of our objects,
 * and helps only if it reaches all of them. */
static bool s3_take_rule(struct bucket_op *op, struct text rule)
{
    struct bucket_rules *rules = &op->result.rules;
    struct text status = text_trim(xml_find(rule, "Status"));
    if (!text_is(status, "Enabled") || !xml_has_only(rule, S3_RULE_ELEMENTS)) {
        return text_is(status, "Disabled");
    }
    bool has_tag = xml_find(rule, "Key").len > 0;
    bool reaches_some = xml_find(rule, "Prefix").data == NULL;
    bool reaches_all = !has_tag && xml_find(rule, "ObjectSizeGreaterThan").len == 0 &&
                       xml_find(rule, "ObjectSizeLessThan").len == 0;
    for (struct text rest = rule, content; (content = xml_next(&rest, "Prefix")).data != NULL;) {
        const char *prefix = xml_unescape(text_trim(content), &op->arena);
        bool covers = text_starts_with(text_of(op->bucket->prefix), prefix);
        reaches_some |= covers || text_starts_with(text_of(prefix), op->bucket->prefix);
        reaches_all &= covers;
    }
    if (!reaches_some || (has_tag && !op->bucket->writes_tags)) {
        return true;
    }
    struct text expiration = xml_find(rule, "Expiration"),
                versions = xml_find(rule, "NoncurrentVersionExpiration");
    rules->expires |= xml_find(expiration, "Days").len + xml_find(expiration, "Date").len > 0;
    rules->expires_versions |= reaches_all && xml_find(versions, "NoncurrentDays").len > 0 &&
                               xml_find(versions, "NewerNoncurrentVersions").len == 0;
    bool is_understood = true;
    for (struct text move; (move = xml_next(&rule, "Transition")).data != NULL;) {
        struct text name = text_trim(xml_find(move, "StorageClass"));
        rules->archives |= s3_is_archive_class(name);
        is_understood &= move.len == 0 || s3_is_archive_class(name) || s3_is_readable_class(name);
    }
    return is_understood;
}

void s3_take_lifecycle(struct bucket_op *op, struct text body)
{
    /* MinIO adds a timestamp. The text before a rule's content ends with the rule's own tag. */
    static const char *const BEFORE_RULE[] = { "ExpiryUpdatedAt", "Rule", NULL };
    static const char *const AFTER_RULES[] = { "ExpiryUpdatedAt", NULL };
    struct text rest = xml_find(body, "LifecycleConfiguration"), rule;
    bool is_understood = rest.data != NULL;
    for (const char *at = rest.data; (rule = xml_next(&rest, "Rule")).data != NULL;
         at = rest.data) {
        is_understood &= s3_take_rule(op, rule) &&
                         xml_has_only(text_part(at, (size_t)(rule.data - at)), BEFORE_RULE);
    }
    op->result.rules.has_unknown = !is_understood || !xml_has_only(rest, AFTER_RULES);
}

void s3_take_versioning(struct bucket_op *op, struct text body)
{
    static const char *const ELEMENTS[] = { "Status", "MfaDelete", NULL };
    struct text all = xml_find(body, "VersioningConfiguration");
    struct text status = text_trim(xml_find(all, "Status"));
    bool is_off = status.len == 0 ? all.data != NULL && xml_has_only(all, ELEMENTS)
                                  : text_is(status, "Suspended");
    op->result.rules.keeps_versions = text_is(status, "Enabled");
    if (!is_off && !op->result.rules.keeps_versions) {
        bucket_op_fail(op, -EPROTO,
                       "the response is not in S3's form: check with the store's own tools whether "
                       "it keeps deleted objects");
    }
}
