/* chronikctl remote check: tries each kind of request on a bucket, and reads the bucket's rules.
 * It writes a few small objects under the prefix, and deletes them. */
#include "remote.h"

#include <chronik/bucket/url.h>
#include <errno.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

enum {
    TRIAL_OBJECT_LEN = 256 << 10, /* bytes */
    TRIAL_RANGE_AT = 1000,
    TRIAL_RANGE_LEN = 3000,
    TRIAL_SAS_NOTICE_H = 7 * 24,
};

struct trial {
    struct ctl *ctl;
    struct bucket_options options;
    struct bucket *bucket;
    const char *key;
    struct bytes content;

    struct bucket_request req;
    struct bucket_result result; /* of the last request; its data and strings are copies */
    bool is_listed;              /* the last list had the object, with its size */
};

static void trial_row(struct trial *trial, const char *name, const char *state, const char *fmt,
                      ...) __attribute__((format(printf, 4, 5)));

static void trial_row(struct trial *trial, const char *name, const char *state, const char *fmt,
                      ...)
{
    struct ctl *ctl = trial->ctl;
    char what[2048];
    va_list args;
    va_start(args, fmt);
    vsnprintf(what, sizeof what, fmt, args);
    va_end(args);
    output_text(&ctl->output, text_of(name));
    output_text(&ctl->output, text_of(state));
    output_text(&ctl->output, text_of(what));
    if (strcmp(state, "bad") == 0) {
        ctl->shell.code = CTL_CHECK_FAILED;
    }
}

static void trial_done(struct bucket_request *req, const struct bucket_result *result)
{
    struct trial *trial = container_of(req, struct trial, req);
    struct arena *arena = &trial->ctl->admin.arena;
    struct bytes data = result->data.bytes;
    trial->result = (struct bucket_result){
        .error = result->error,
        .message = result->error != 0 ? arena_printf(arena, "%s", result->message).data : NULL,
        .data.bytes =
            bytes_of(data.len > 0 ? arena_dup(arena, data.data, data.len) : NULL, data.len),
        .rules = result->rules,
    };
    trial->is_listed = false;
    for (size_t i = 0; i < result->n_objects; i++) {
        trial->is_listed |= strcmp(result->objects[i].key, trial->key) == 0 &&
                            result->objects[i].size == trial->content.len;
    }
    loop_stop(trial->ctl->admin.loop);
}

/* Waits for the request, and returns its error. */
static int trial_wait(struct trial *trial)
{
    while (trial->req.op != NULL) {
        loop_run(trial->ctl->admin.loop);
    }
    return trial->result.error;
}

/* Waits for the request. If it fails, adds a bad row and returns false. */
static bool trial_succeeds(struct trial *trial, const char *name)
{
    if (trial_wait(trial) != 0) {
        trial_row(trial, name, "bad", "%s", trial->result.message);
    }
    return trial->result.error == 0;
}

static void trial_read(struct trial *trial, const char *name, size_t at, size_t len)
{
    bucket_get(trial->bucket, &trial->req, trial->key, at, len, trial_done);
    if (trial_succeeds(trial, name)) {
        bool is_same = bytes_equal(trial->result.data.bytes, bytes_part(trial->content, at, len));
        trial_row(trial, name, is_same ? "ok" : "bad", "%zu bytes at offset %zu %s", len, at,
                  is_same ? "are as written" : "differ from what was written: use another store");
    }
}

static void trial_read_unsigned(struct trial *trial)
{
    struct bucket_options options = trial->options;
    struct bucket *bucket;
    struct buf why = { 0 };
    options.is_anonymous = true;
    options.region = bucket_status(trial->bucket).region;
    if (bucket_open(trial->ctl->admin.loop, &options, &why, &bucket) !=
        0) { /* the profile has changed */
        trial_row(trial, "privacy", "note", "unknown: %.*s", (int)why.len, (char *)why.data);
        buf_release(&why);
        return;
    }
    bucket_get(bucket, &trial->req, trial->key, 0, trial->content.len, trial_done);
    int error = trial_wait(trial);
    if (error == 0) {
        trial_row(trial, "privacy", "note",
                  "objects can be read without credentials: make the bucket private");
    } else if (error != -EACCES && error != -ENOENT && error != -ENXIO) {
        trial_row(trial, "privacy", "note", "unknown: %s", trial->result.message);
    } else {
        trial_row(trial, "privacy", "ok", "a read without credentials is refused");
    }
    bucket_close(bucket);
}

/* Returns false if nothing can be written, so that the other checks make no sense. */
static bool trial_write(struct trial *trial, bool is_folder)
{
    static const char *const CHECKSUMS[] = { [BUCKET_CRC32C] = "CRC-32C", [BUCKET_MD5] = "MD5" };
    struct ctl *ctl = trial->ctl;
    bucket_probe(trial->bucket, &trial->req, trial->key, trial_done);
    if (!trial_succeeds(trial, "write")) {
        return false;
    }
    /* Azure has a permission that only creates objects, but a repeated write replaces one. */
    struct bucket_url url;
    if (bucket_url_parse(text_of(trial->options.url), &url) == NULL && url.account.len > 0) {
        struct slice first = { NULL, bytes_part(trial->content, 0, 1) };
        bucket_put(trial->bucket, &trial->req, trial->key, first, trial_done);
        if (!trial_succeeds(trial, "write")) {
            return false;
        }
    }
    uint64_t began_ns = loop_clock_ns(ctl->admin.loop);
    bucket_put_long_lived(trial->bucket, &trial->req, trial->key,
                          (struct slice){ NULL, trial->content }, trial_done);
    if (!trial_succeeds(trial, "write")) {
        bucket_delete(trial->bucket, &trial->req, trial->key, trial_done);
        trial_wait(trial);
        return false;
    }
    trial_row(trial, "write", "ok", "%zu bytes in %" PRIu64 " ms", trial->content.len,
              (loop_clock_ns(ctl->admin.loop) - began_ns) / NS_PER_MS);
    enum bucket_checksum checksum = bucket_status(trial->bucket).checksum;
    if (checksum != BUCKET_READ_BACK) {
        trial_row(trial, "checksum", "ok", "a write with a wrong %s is refused",
                  CHECKSUMS[checksum]);
    } else if (!is_folder) {
        trial_row(trial, "checksum", "note",
                  "the store enforces neither CRC-32C nor MD5, so each write is read back");
    }
    return true;
}

static void trial_list_and_delete(struct trial *trial)
{
    bucket_list(trial->bucket, &trial->req, trial->key, NULL, trial_done);
    if (trial_succeeds(trial, "list")) {
        trial_row(trial, "list", trial->is_listed ? "ok" : "note", "a new object is %s",
                  trial->is_listed ? "listed at once" : "not listed yet: the store's lists lag");
    }
    bucket_delete(trial->bucket, &trial->req, trial->key, trial_done);
    if (trial_wait(trial) != 0) {
        trial_row(trial, "delete", "bad", "%s; then delete the objects %s*", trial->result.message,
                  trial->key);
        return;
    }
    bucket_get(trial->bucket, &trial->req, trial->key, 0, trial->content.len, trial_done);
    int error = trial_wait(trial);
    if (error == -ENOENT) {
        trial_row(trial, "delete", "ok", "a deleted object is reported as missing");
    } else if (error == 0) {
        trial_row(trial, "delete", "bad", "a deleted object can still be read: use another store");
    } else {
        trial_row(trial, "delete", "bad", "a deleted object is not reported as missing: %s",
                  trial->result.message);
    }
}

static void trial_rules(struct trial *trial)
{
    bucket_get_lifecycle(trial->bucket, &trial->req, trial_done);
    int error = trial_wait(trial);
    struct bucket_rules rules = trial->result.rules;
    if (error != 0) {
        trial_row(trial, "lifecycle", "note", "unknown: %s", trial->result.message);
    } else if (rules.expires || rules.archives) {
        trial_row(trial, "lifecycle", "note", "a rule %s: exclude the prefix from it",
                  rules.expires ? "deletes objects by their age"
                                : "moves objects to an archive class, where reads fail");
    } else if (rules.has_unknown) {
        trial_row(trial, "lifecycle", "note",
                  "unknown: a rule or a storage class is not understood: check with the store's "
                  "own tools that no rule deletes or archives objects under the prefix");
    } else {
        trial_row(trial, "lifecycle", "ok", "no rule deletes or archives objects");
    }
    bucket_get_versioning(trial->bucket, &trial->req, trial_done);
    if (trial_wait(trial) != 0) {
        trial_row(trial, "versioning", "note", "unknown: %s", trial->result.message);
    } else if (trial->result.rules.keeps_versions && !rules.expires_versions) {
        trial_row(trial, "versioning", "note",
                  "deleted objects are kept and billed: add a rule that expires noncurrent "
                  "versions of all objects under the prefix");
    } else {
        trial_row(trial, "versioning", "ok", "deleted objects are not kept for ever");
    }
}

/* What the first response has shown. */
static void trial_connection(struct trial *trial)
{
    struct bucket_status status = bucket_status(trial->bucket);
    if (status.is_exposed) {
        trial_row(trial, "connection", "note", "data is sent unencrypted: use https://");
    } else {
        trial_row(trial, "connection", "ok", "the bucket exists");
    }
    int64_t left_h = (status.sas_expiry_ms - status.now_ms - status.clock_offset_ms) / 3600000;
    if (status.sas_expiry_ms > 0 && left_h < TRIAL_SAS_NOTICE_H) {
        trial_row(trial, "credentials", "note",
                  "the SAS expires within %" PRId64 " h: make one that lasts longer", left_h + 1);
    } else if (status.credentials != NULL) {
        trial_row(trial, "credentials", "ok", "from %s", status.credentials);
    } else {
        trial_row(trial, "credentials", "note", "none: requests are not signed");
    }
    if (strcmp(status.region, status.configured_region) != 0) {
        trial_row(trial, "region", "note", "the bucket is in %s, not in %s: set AWS_REGION=%s",
                  status.region, status.configured_region, status.region);
    } else if (status.region[0] != '\0') {
        trial_row(trial, "region", "ok", "%s", status.region);
    }
    if (!status.knows_clock) {
        trial_row(trial, "clock", "note", "unknown: the store's responses have no valid date");
    } else if (llabs(status.clock_offset_ms) > BUCKET_CLOCK_SLACK_MS) {
        trial_row(trial, "clock", "note", "this machine is %lld s %s the store: set its clock",
                  llabs(status.clock_offset_ms) / 1000,
                  status.clock_offset_ms > 0 ? "behind" : "ahead of");
    } else {
        trial_row(trial, "clock", "ok", "within a minute of the store's");
    }
}

static void trial_run(struct trial *trial)
{
    bool is_folder = text_starts_with(text_of(trial->options.url), "file:");
    bucket_list(trial->bucket, &trial->req, trial->key, NULL, trial_done);
    if (!trial_succeeds(trial, "connection")) {
        return;
    }
    if (!is_folder) {
        trial_connection(trial);
    }
    if (trial_write(trial, is_folder)) {
        trial_read(trial, "read", 0, trial->content.len);
        trial_read(trial, "range", TRIAL_RANGE_AT, TRIAL_RANGE_LEN);
        if (!is_folder) {
            trial_read_unsigned(trial);
        }
        trial_list_and_delete(trial);
    }
    if (!is_folder) {
        trial_rules(trial);
    }
}

void run_remote_check(struct ctl *ctl)
{
    struct trial trial = { .ctl = ctl };
    uint64_t id;
    trial.bucket = ctl_open_bucket(ctl, &trial.options);
    if (trial.bucket == NULL) {
        return;
    }
    uint8_t *content = arena_alloc(&ctl->admin.arena, TRIAL_OBJECT_LEN);
    loop_random(ctl->admin.loop, content, TRIAL_OBJECT_LEN);
    loop_random(ctl->admin.loop, &id, sizeof id);
    trial.content = bytes_of(content, TRIAL_OBJECT_LEN);
    trial.key = arena_printf(&ctl->admin.arena, "chronik-check-%016" PRIx64, id).data;
    trial_run(&trial);
    bucket_close(trial.bucket);
}
