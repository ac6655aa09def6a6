/* chronikctl remote audit: compares the newest manifest of each partition with its objects.
 *
 * The cluster may be running. An object that is gone counts as missing only if the partition's
 * newest manifest still lists it afterwards. Only one partition's objects are in memory. */
#include "../remote.h"

#include <chronik/storage/remote_format.h>
#include <errno.h>
#include <inttypes.h>

enum { SURVEY_ATTEMPTS = 5 }; /* for a partition whose manifest is replaced meanwhile */

struct survey_object {
    struct remote_name name;
    uint64_t size;
};

struct survey {
    struct ctl *ctl;
    struct bucket *bucket;
    struct bucket_request req;
    int error;
    struct slice data; /* of the last read */

    char *token;     /* of the running list */
    char **prefixes; /* of partitions with a manifest */
    size_t n_prefixes, cap_prefixes;

    const char *prefix; /* of the current partition; NULL while the whole bucket is listed */
    struct survey_object *objects;
    size_t n_objects, cap_objects;
    struct survey_object newest; /* its manifest; number 0: none */
};

static void survey_take(struct survey *survey, const struct bucket_object *object)
{
    const char *slash = strrchr(object->key, '/');
    struct survey_object found = { .size = object->size };
    if (slash == NULL || strchr(slash, '.') != NULL ||
        !remote_name_parse(text_of(slash + 1), &found.name)) {
        return;
    }
    size_t len = (size_t)(slash + 1 - object->key);
    if (survey->prefix == NULL) {
        const char *last = survey->n_prefixes > 0 ? survey->prefixes[survey->n_prefixes - 1] : "";
        if (found.name.is_manifest &&
            (strlen(last) != len || memcmp(last, object->key, len) != 0)) {
            survey->prefixes = mem_grow(survey->prefixes, &survey->cap_prefixes,
                                        survey->n_prefixes + 1, sizeof *survey->prefixes);
            survey->prefixes[survey->n_prefixes++] =
                (char *)arena_printf(&survey->ctl->arena, "%.*s", (int)len, object->key).data;
        }
    } else if (!found.name.is_manifest) {
        survey->objects = mem_grow(survey->objects, &survey->cap_objects, survey->n_objects + 1,
                                   sizeof *survey->objects);
        survey->objects[survey->n_objects++] = found;
    } else if (found.name.base > survey->newest.name.base ||
               (found.name.base == survey->newest.name.base &&
                found.name.epoch > survey->newest.name.epoch)) {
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
    loop_stop(survey->ctl->loop);
}

static int survey_wait(struct survey *survey)
{
    while (survey->req.op != NULL) {
        loop_run(survey->ctl->loop);
    }
    return survey->error;
}

static int survey_compare(const void *a, const void *b)
{
    const struct remote_name *x = a, *y = b;
    return x->base != y->base ? (x->base > y->base) - (x->base < y->base)
                              : (x->mark > y->mark) - (x->mark < y->mark);
}

static bool survey_list(struct survey *survey, const char *prefix)
{
    survey->prefix = prefix;
    survey->n_objects = 0;
    survey->newest = (struct survey_object){ 0 };
    do {
        bucket_list(survey->bucket, &survey->req, prefix != NULL ? prefix : "", survey->token,
                    survey_done);
    } while (survey_wait(survey) == 0 && survey->token != NULL);
    if (survey->n_objects > 1) {
        qsort(survey->objects, survey->n_objects, sizeof *survey->objects, survey_compare);
    }
    return survey->error == 0;
}

static int survey_read(struct survey *survey, const struct remote_name *name, size_t len)
{
    char *key = remote_key(survey->prefix, name);
    bucket_get(survey->bucket, &survey->req, key, 0, max_u64(len, 1), survey_done);
    free(key);
    return survey_wait(survey);
}

/* Returns what is wrong with the segment, or NULL. Lists may lag, so one that lacks is read. */
static const char *survey_segment(struct survey *survey, const struct remote_segment *segment)
{
    const struct survey_object *listed =
        survey->n_objects == 0 ? NULL
                               : bsearch(&segment->name, survey->objects, survey->n_objects,
                                         sizeof *survey->objects, survey_compare);
    size_t len = (size_t)segment->index_len + segment->bytes;
    struct remote_index index;
    if (listed != NULL && listed->size == len && !args_has(&survey->ctl->args, FLAG_READ)) {
        return NULL;
    }
    int error = survey_read(survey, &segment->name, len + 1);
    struct bytes data = survey->data.bytes;
    if (error != 0) {
        return error == -ENOENT ? "is missing" : "cannot be read";
    }
    bool is_sound =
        data.len == len &&
        remote_index_parse(bytes_part(data, 0, segment->index_len), segment, &index) == 0 &&
        remote_index_verify(&index, 0, index.n_rows,
                            bytes_part(data, segment->index_len, segment->bytes));
    return is_sound ? NULL : "is damaged";
}

static void survey_row(struct survey *survey, const struct remote_name *name, bool is_sound,
                       struct text what)
{
    struct ctl *ctl = survey->ctl;
    char *key = remote_key(survey->prefix, name);
    output_text(&ctl->output, arena_text(&ctl->arena, text_of(key)));
    output_text(&ctl->output, text_of(is_sound ? "ok" : "bad"));
    output_text(&ctl->output, what);
    free(key);
    if (!is_sound && ctl->code == CTL_OK) {
        ctl->code = CTL_CHECK_FAILED;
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
    struct arena *arena = &survey->ctl->arena;
    const char **faults = mem_zalloc_array(manifest->n_segments, sizeof *faults);
    bool is_sound = true;
    uint64_t bytes = 0;
    for (size_t i = 0; i < manifest->n_segments && survey->ctl->code != CTL_FAILED; i++) {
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
    struct manifest *manifest;
    if (!survey_list(survey, prefix) || survey->newest.name.base == 0) {
        return true;
    }
    struct remote_name name = survey->newest.name;
    int error = survey_read(
        survey, &name, min_u64(survey->newest.size, manifest_bytes_max(MANIFEST_SEGMENTS_MAX)));
    error = error != 0 ? error : manifest_decode(survey->data.bytes, &manifest);
    if (error == 0) {
        bool holds = survey_manifest(survey, manifest, is_last);
        manifest_free(manifest);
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

void run_remote_audit(struct ctl *ctl)
{
    struct bucket_options options;
    struct survey survey = { .ctl = ctl, .bucket = ctl_open_bucket(ctl, &options) };
    if (survey.bucket == NULL) {
        return;
    }
    if (survey_list(&survey, NULL) && survey.n_prefixes == 0) {
        ctl_note(ctl, "The bucket has no manifest under this prefix.");
    }
    for (size_t i = 0; i < survey.n_prefixes && ctl->code != CTL_FAILED; i++) {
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
