/* Configures the client of an S3 store. Every mistake that shows without the network is refused
 * here. */
#include "http_text.h"
#include "internal.h"

#include <errno.h>
#include <stdio.h>
#include <strings.h>

enum { S3_TIMEOUT_MS = 10000 };

/* The headers that a bucket or its policy may demand. */
static const struct s3_header S3_POLICY_HEADERS[S3_POLICY_HEADERS_MAX] = {
    { .name = "x-amz-acl", .is_for_writes = true },
    { .name = "x-amz-expected-bucket-owner" },
    { .name = "x-amz-grant-full-control", .is_for_writes = true },
    { .name = "x-amz-request-payer" },
    { .name = "x-amz-server-side-encryption", .is_for_writes = true },
    { .name = "x-amz-server-side-encryption-aws-kms-key-id", .is_for_writes = true },
    { .name = "x-amz-server-side-encryption-bucket-key-enabled", .is_for_writes = true },
    { .name = "x-amz-server-side-encryption-context", .is_for_writes = true },
    { .name = "x-amz-storage-class", .is_for_writes = true },
    { .name = "x-amz-tagging", .is_for_writes = true },
};

static bool s3_set_endpoint(struct bucket *bucket, struct s3_env *env, struct buf *why)
{
    const char *endpoint = s3_env_get(env, NULL, "AWS_ENDPOINT_URL_S3");
    endpoint = s3_env_find(env, endpoint, "AWS_ENDPOINT_URL", AWS_KEY_ENDPOINT);
    if (bucket->url.scheme != BUCKET_S3 || endpoint == NULL) {
        return true;
    }
    struct bucket_url url;
    bool has_slash = endpoint[0] != '\0' && endpoint[strlen(endpoint) - 1] == '/';
    struct text text = arena_printf(&bucket->strings, "%s%s%.*s", endpoint, has_slash ? "" : "/",
                                    TEXT_ARG(bucket->url.name));
    if (bucket_url_parse(text, &url) != NULL || url.host.len == 0 || url.prefix.len > 0) {
        bool is_profiles = endpoint == env->profile.values[AWS_KEY_ENDPOINT];
        buf_printf(why, "%s has to be https://HOST[:PORT], or http://",
                   is_profiles ? "the profile's endpoint_url" : "AWS_ENDPOINT_URL");
        return false;
    }
    bucket->url.scheme = url.scheme;
    bucket->url.host = url.host;
    return true;
}

bool s3_region_is_valid(struct text region)
{
    return region.len <= REGION_MAX && bucket_key_is_valid(region) &&
           memchr(region.data, '/', region.len) == NULL &&
           memchr(region.data, '.', region.len) == NULL;
}

static bool s3_set_region(struct bucket *bucket, struct s3_env *env, struct buf *why)
{
    const struct {
        const char *origin, *region;
    } given[] = {
        { "chronik.remote.region (--region)", s3_env_get(env, env->options->region, NULL) },
        { "AWS_REGION", s3_env_get(env, NULL, "AWS_REGION") },
        { "AWS_DEFAULT_REGION", s3_env_get(env, NULL, "AWS_DEFAULT_REGION") },
        { "the profile", env->profile.values[AWS_KEY_REGION] },
        { "the default", "us-east-1" },
    };
    size_t i = 0;
    while (given[i].region == NULL) {
        i++;
    }
    if (!s3_region_is_valid(text_of(given[i].region))) {
        buf_printf(why, "the region has to be a name like eu-west-1, and %s has ", given[i].origin);
        text_put_json(text_of(given[i].region), why);
        return false;
    }
    snprintf(bucket->region, sizeof bucket->region, "%s", given[i].region);
    bucket->configured_region = arena_printf(&bucket->strings, "%s", bucket->region).data;
    return true;
}

static bool s3_set_addressing(struct bucket *bucket, struct s3_env *env, struct buf *why)
{
    const struct bucket_url *url = &bucket->url;
    const char *style = s3_env_get(env, env->options->addressing, NULL);
    if (style == NULL || strcmp(style, "auto") == 0) {
        style = env->profile.values[AWS_KEY_ADDRESSING];
    }
    if (style == NULL || strcmp(style, "auto") == 0) {
        /* Amazon's certificates do not cover a bucket with a dot in the host's name. */
        bucket->is_in_host =
            url->scheme == BUCKET_S3 && memchr(url->name.data, '.', url->name.len) == NULL;
        bucket->may_be_in_host = !bucket_url_has_address(url);
    } else if (strcmp(style, "virtual") == 0) {
        bucket->is_in_host = !bucket_url_has_address(url);
    } else if (strcmp(style, "path") != 0) {
        buf_printf(why, "the addressing style has to be auto, path or virtual");
        return false;
    }
    return true;
}

/* Takes "NAME=VALUE", or "NAME: VALUE". */
static bool s3_set_header(struct bucket *bucket, const char *entry, struct buf *why)
{
    size_t len = strcspn(entry, "=:"), i = 0;
    struct text name = text_trim(text_part(entry, len));
    struct text value = text_trim(text_of(entry + len + (entry[len] != '\0')));
    while (i < S3_POLICY_HEADERS_MAX &&
           (name.len != strlen(S3_POLICY_HEADERS[i].name) ||
            strncasecmp(name.data, S3_POLICY_HEADERS[i].name, name.len) != 0)) {
        i++;
    }
    if (i == S3_POLICY_HEADERS_MAX) {
        buf_printf(why, "the header %.*s cannot be set; these can:", TEXT_ARG(name));
        for (i = 0; i < S3_POLICY_HEADERS_MAX; i++) {
            buf_printf(why, " %s", S3_POLICY_HEADERS[i].name);
        }
        return false;
    }
    if (!http_value_is_valid(value) || memchr(value.data, ' ', value.len) != NULL) {
        buf_printf(why, "the header %.*s needs a value of printable characters, without spaces",
                   TEXT_ARG(name));
        return false;
    }
    if (s3_is_archive_class(value)) {
        buf_printf(why, "objects of the storage class %.*s cannot be read: take another one",
                   TEXT_ARG(value));
        return false;
    }
    bucket->headers[i] = S3_POLICY_HEADERS[i];
    bucket->headers[i].value = arena_printf(&bucket->strings, "%.*s", TEXT_ARG(value)).data;
    bucket->writes_tags |= strcmp(S3_POLICY_HEADERS[i].name, "x-amz-tagging") == 0;
    return true;
}

static void s3_credentials_changed(struct credentials *credentials)
{
    struct bucket *bucket = container_of(credentials, struct bucket, credentials);
    loop_defer(bucket->loop, LOOP_ADVANCE, &bucket->dispatch);
}

int s3_open(struct bucket *bucket, const struct bucket_options *options, struct buf *why)
{
    struct s3_env env;
    s3_env_init(&env, options);
    bool ok = s3_set_endpoint(bucket, &env, why) && s3_set_region(bucket, &env, why) &&
              s3_set_addressing(bucket, &env, why);
    for (struct text rest = text_of(options->headers); ok && rest.len > 0;) {
        struct text entry = text_trim(text_cut(&rest, ','));
        ok = entry.len == 0 ||
             s3_set_header(bucket, arena_printf(&env.arena, "%.*s", TEXT_ARG(entry)).data, why);
    }
    int error = ok ? 0 : -EINVAL;
    if (error == 0 && !options->is_anonymous) {
        error = credentials_init(&bucket->credentials, &env, bucket->region, why);
    }
    if (error == 0) {
        const struct http_client_options http = {
            .truststore =
                s3_env_find(&env, options->truststore, "AWS_CA_BUNDLE", AWS_KEY_CA_BUNDLE),
            .timeout_ms = options->timeout_ms > 0 ? options->timeout_ms : S3_TIMEOUT_MS,
        };
        error = http_client_new(bucket->loop, &http, why, &bucket->http);
        s3_env_note_ignored(&env, bucket);
    }
    bucket->credentials.loop = bucket->loop;
    bucket->credentials.http = bucket->http;
    bucket->credentials.changed = s3_credentials_changed;
    s3_env_release(&env);
    return error;
}
