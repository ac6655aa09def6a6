/* chronikctl remote audit: compares the newest manifest of each partition with its objects.
 *
 * The cluster may be running. An object that is gone counts as missing only if the partition's
 * newest manifest still lists it afterwards. Only one partition's objects are in memory. A restored
 * partition has objects under the ids of several clusters. */
#include "remote.h"

#include <chronik/storage/remote_format.h>
#include <errno.h>
#include <inttypes.h>

enum { SURVEY_ATTEMPTS = 5 }; /* for a partition whose manifest is replaced meanwhile */

struct survey_object {
    struct remote_name name;
    uint64_t size;
    const char *prefix;
};

struct survey {
    struct ctl *ctl;
    struct bucket *bucket;
    struct bucket_request req;
    int error;
    struct slice data; /* of the last read */

    char *token;     /* of the running list */
    char **prefixes; /* of partitions, by topic and partition */
    size_t n_prefixes, cap_prefixes;

    const char *prefix;  /* of the current partition; NULL while the whole bucket is listed */
    size_t first, end;   /* its prefixes under all cluster ids */
    const char *listing; /* the one that is being listed */
    struct survey_object *objects;
    size_t n_objects, cap_objects;
    struct survey_object newest; /* its manifest; number 0: none */
};

static void survey_take(struct survey *survey, const struct bucket_object *object)
{
    const char *slash = strrchr(object->key, '/');
    struct survey_object found = { .size = object->size, .prefix = survey->listing };
    if (slash == NULL || strchr(slash, '.') != NULL ||
        !remote_name_parse(text_of(slash + 1), &found.name)) {
        return;
    }
    size_t len = (size_t)(slash + 1 - object->key);
    if (survey->prefix == NULL) {
        const char *last = survey->n_prefixes > 0 ? survey->prefixes[survey->n_prefixes - 1] : "";
        if (strlen(last) != len || memcmp(last, object->key, len) != 0) {
            survey->prefixes = mem_grow(survey->prefixes, &survey->cap_prefixes,
                                        survey->n_prefixes + 1, sizeof *survey->prefixes);
            survey->prefixes[survey->n_prefixes++] =
                (char *)arena_printf(&survey->ctl->admin.arena, "%.*s", (int)len, object->key).data;
        }
    } else if (!found.name.is_manifest) {
        survey->objects = mem_grow(survey->objects, &survey->cap_objects, survey->n_objects + 1,
                                   sizeof *survey->objects);
        survey->objects[survey->n_objects++] = found;
    } else if (found.prefix == survey->prefix &&
               remote_name_is_newer(&found.name, &survey->newest.name)) {
        survey->newest = found;
    }
}

static void survey_done(struct bucket_request *req, const struct bucket_result *result)
{
    struct survey *survey = container_of(req, struct survey, req);
    survey->error = result->error;
    if (result->error != 0 && result->error != -ENOENT) {
        ctl_fail(survey->ctl, CTL_FAILED, "%s", result->message);
    }
    blob_unref(survey->data.blob);
    survey->data = result->data;
    if (result->data.blob != NULL) {
        blob_ref(result->data.blob);
    }
    for (size_t i = 0; i < result->n_objects; i++) {
        survey_take(survey, &result->objects[i]);
    }
    free(survey->token);
    survey->token =
        result->token != NULL ? mem_dup(result->token, strlen(result->token) + 1) : NULL;
    loop_stop(survey->ctl->admin.loop);
}

static int survey_wait(struct survey *survey)
{
    while (survey->req.op != NULL) {
        loop_run(survey->ctl->admin.loop);
    }
    return survey->error;
}

static int survey_compare(const void *a, const void *b)
{
    const struct remote_name *x = a, *y = b;
    return x->base != y->base ? (x->base > y->base) - (x->base < y->base)
                              : (x->mark > y->mark) - (x->mark < y->mark);
}

static void survey_list_one(struct survey *survey, const char *prefix)
{
    survey->listing = prefix;
    do {
        bucket_list(survey->bucket, &survey->req, prefix, survey->token, survey_done);
    } while (survey_wait(survey) == 0 && survey->token != NULL);
}

static bool survey_list(struct survey *survey, const char *prefix)
{
    survey->prefix = prefix;
    survey->n_objects = 0;
    survey->newest = (struct survey_object){ 0 };
    survey->error = 0;
    for (size_t i = survey->first; i < survey->end && survey->error == 0; i++) {
        survey_list_one(survey, survey->prefixes[i]);
    }
    if (survey->n_objects > 1) {
        qsort(survey->objects, survey->n_objects, sizeof *survey->objects, survey_compare);
    }
    return survey->error == 0;
}

/* NULL: the lists lack the segment or leaf. */
static const struct survey_object *survey_find(const struct survey *survey,
                                               const struct remote_name *name)
{
    return survey->n_objects == 0 ? NULL
                                  : bsearch(name, survey->objects, survey->n_objects,
                                            sizeof *survey->objects, survey_compare);
}

static int survey_read(struct survey *survey, const struct remote_name *name, size_t len)
{
    const struct survey_object *listed = name->is_manifest ? NULL : survey_find(survey, name);
    char *key = remote_key(listed != NULL ? listed->prefix : survey->prefix, name);
    bucket_get(survey->bucket, &survey->req, key, 0, max_u64(len, 1), survey_done);
    free(key);
    return survey_wait(survey);
}

/* Returns what is wrong with the segment, or NULL. Lists may lag, so one that lacks is read. */
static const char *survey_segment(struct survey *survey, const struct remote_segment *segment)
{
    const struct survey_object *listed = survey_find(survey, &segment->name);
    size_t len = (size_t)segment->index_len + segment->bytes;
    struct remote_index index;
    if (listed != NULL && listed->size == len && !args_has(&survey->ctl->args, FLAG_READ)) {
        return NULL;
    }
    int error = survey_read(survey, &segment->name, len + 1);
    if (error != 0) {
        return error == -ENOENT ? "is missing" : "cannot be read";
    }
    return remote_segment_verify(survey->data.bytes, segment, &index) == 0 ? NULL : "is damaged";
}

static void survey_row(struct survey *survey, const struct remote_name *name, bool is_sound,
                       struct text what)
{
    struct ctl *ctl = survey->ctl;
    char *key = remote_key(survey->prefix, name);
    output_text(&ctl->output, arena_text(&ctl->admin.arena, text_of(key)));
    output_text(&ctl->output, text_of(is_sound ? "ok" : "bad"));
    output_text(&ctl->output, what);
    free(key);
    if (!is_sound && ctl->shell.code == CTL_OK) {
        ctl->shell.code = CTL_CHECK_FAILED;
    }
}

/* Returns true if the manifest is still the newest, so that findings about it hold. */
static bool survey_is_current(struct survey *survey, const struct remote_name *name, bool is_last)
{
    return is_last || !survey_list(survey, survey->prefix) ||
           remote_name_equal(&survey->newest.name, name);
}

static bool survey_manifest(struct survey *survey, const struct manifest *manifest, bool is_last)
{
    struct arena *arena = &survey->ctl->admin.arena;
    const char **faults = mem_zalloc_array(manifest->n_segments, sizeof *faults);
    bool is_sound = true;
    uint64_t bytes = 0;
    for (size_t i = 0; i < manifest->n_segments && survey->ctl->shell.code != CTL_FAILED; i++) {
        faults[i] = survey_segment(survey, &manifest->segments[i]);
        is_sound &= faults[i] == NULL;
        bytes += manifest->segments[i].bytes;
    }
    bool holds = is_sound || survey_is_current(survey, &manifest->name, is_last);
    for (size_t i = 0; holds && i < manifest->n_segments; i++) {
        const struct remote_name *name = &manifest->segments[i].name;
        if (faults[i] != NULL) {
            survey_row(survey, name, false,
                       arena_printf(arena, "the segment with offsets %" PRId64 " to %" PRId64 " %s",
                                    name->base, name->end - 1, faults[i]));
        }
    }
    if (is_sound) {
        survey_row(
            survey, &manifest->name, true,
            arena_printf(arena,
                         "offsets %" PRId64 " to %" PRId64 " in %zu segments, %" PRIu64 " bytes",
                         manifest->start, manifest_end(manifest) - 1, manifest->n_segments, bytes));
    }
    free(faults);
    return holds;
}

/* Returns false if the partition has changed meanwhile. */
static bool survey_partition(struct survey *survey, const char *prefix, bool is_last)
{
    struct manifest *manifest = NULL;
    if (!survey_list(survey, prefix) || survey->newest.name.base == 0) {
        return true;
    }
    struct remote_name name = survey->newest.name;
    int error = survey_read(
        survey, &name, min_u64(survey->newest.size, manifest_bytes_max(MANIFEST_SEGMENTS_MAX)));
    error = error != 0 ? error : manifest_decode(survey->data.bytes, &manifest);
    if (error == 0) {
        manifest_expand(manifest);
    }
    for (size_t i = 0; error == 0 && i < manifest->n_leaves; i++) {
        error = survey_read(survey, &manifest->leaves[i].name, manifest->leaves[i].len);
        error = error != 0 ? error : manifest_decode_leaf(manifest, i, survey->data.bytes);
    }
    bool holds = error == 0 && survey_manifest(survey, manifest, is_last);
    manifest_free(manifest);
    if (error == 0) {
        return holds;
    }
    if (!survey_is_current(survey, &name, is_last)) {
        return false;
    }
    survey_row(survey, &name, false,
               text_of(error == -ENOTSUP   ? "the manifest was written by a newer version"
                       : error == -EBADMSG ? "the manifest is damaged"
                                           : "the manifest cannot be read"));
    return true;
}

/* Returns the prefix without its cluster id. */
static const char *survey_partition_of(const char *prefix)
{
    const char *at = prefix + strlen(prefix);
    for (unsigned n_slashes = 0; at > prefix && n_slashes < 3;) {
        n_slashes += *--at == '/';
    }
    return at;
}

static int survey_compare_prefixes(const void *a, const void *b)
{
    const char *x = *(char *const *)a, *y = *(char *const *)b;
    int order = strcmp(survey_partition_of(x), survey_partition_of(y));
    return order != 0 ? order : strcmp(x, y);
}

void run_remote_audit(struct ctl *ctl)
{
    struct bucket_options options;
    struct survey survey = { .ctl = ctl, .bucket = ctl_open_bucket(ctl, &options) };
    if (survey.bucket == NULL) {
        return;
    }
    survey_list_one(&survey, "");
    if (survey.n_prefixes > 0) {
        qsort(survey.prefixes, survey.n_prefixes, sizeof *survey.prefixes, survey_compare_prefixes);
    } else if (survey.error == 0) {
        ctl_note(ctl, "The bucket has no manifest under this prefix.");
    }
    for (size_t i = 0; i < survey.n_prefixes && ctl->shell.code != CTL_FAILED; i++) {
        survey.first = i == survey.end ? i : survey.first;
        while (survey.end < survey.n_prefixes &&
               strcmp(survey_partition_of(survey.prefixes[survey.end]),
                      survey_partition_of(survey.prefixes[i])) == 0) {
            survey.end++;
        }
        for (unsigned n = 1;
             !survey_partition(&survey, survey.prefixes[i], n == SURVEY_ATTEMPTS);) {
            n++;
        }
    }
    blob_unref(survey.data.blob);
    bucket_close(survey.bucket);
    free(survey.token);
    free(survey.prefixes);
    free(survey.objects);
}
