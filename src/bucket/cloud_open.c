/* Configures the client of S3 or Azure. Every mistake that shows without the network is refused
 * here. */
#include "http_text.h"
#include "internal.h"

#include <errno.h>
#include <strings.h>

enum { CLOUD_TIMEOUT_MS = 10000 };

/* Compares without regard to case. `name` may be NULL. */
static bool cloud_is_name(struct text text, const char *name)
{
    return name != NULL && text.len == strlen(name) && strncasecmp(text.data, name, text.len) == 0;
}

/* Takes "NAME=VALUE", or "NAME: VALUE". */
static bool cloud_set_header(struct bucket *bucket, const char *entry, struct buf *why)
{
    const struct cloud_header *known = bucket->api->policy_headers;
    size_t len = strcspn(entry, "=:"), i = 0;
    struct text name = text_trim(text_part(entry, len));
    struct text value = text_trim(text_of(entry + len + (entry[len] != '\0')));
    while (i < CLOUD_POLICY_HEADERS_MAX && !cloud_is_name(name, known[i].name)) {
        i++;
    }
    if (i == CLOUD_POLICY_HEADERS_MAX) {
        buf_printf(why, "the header %.*s cannot be set; these can:", TEXT_ARG(name));
        for (i = 0; i < CLOUD_POLICY_HEADERS_MAX && known[i].name != NULL; i++) {
            buf_printf(why, " %s", known[i].name);
        }
        return false;
    }
    if (!http_value_is_valid(value) || memchr(value.data, ' ', value.len) != NULL) {
        buf_printf(why, "the header %.*s needs a value of printable characters, without spaces",
                   TEXT_ARG(name));
        return false;
    }
    if (s3_is_archive_class(value) ||
        (cloud_is_name(name, "x-ms-access-tier") && cloud_is_name(value, "Archive"))) {
        buf_printf(why, "objects of the storage class %.*s cannot be read: take another one",
                   TEXT_ARG(value));
        return false;
    }
    bucket->headers[i] = known[i];
    bucket->headers[i].value = arena_printf(&bucket->strings, "%.*s", TEXT_ARG(value)).data;
    bucket->writes_tags |= strcmp(known[i].name, "x-amz-tagging") == 0;
    return true;
}

static void cloud_credentials_changed(struct credentials *credentials)
{
    struct bucket *bucket = container_of(credentials, struct bucket, credentials);
    loop_defer(bucket->loop, LOOP_ADVANCE, &bucket->dispatch);
}

int cloud_open(struct bucket *bucket, const struct bucket_options *options, struct buf *why)
{
    struct cloud_env env = { .options = options };
    env.truststore = cloud_env_get(&env, options->truststore, NULL);
    bucket->api = bucket->url.account.len > 0 ? &AZURE_API : &S3_API;
    bool ok = bucket->api->configure(bucket, &env, why);
    for (struct text rest = text_of(options->headers); ok && rest.len > 0;) {
        struct text entry = text_trim(text_cut(&rest, ','));
        ok = entry.len == 0 ||
             cloud_set_header(bucket, arena_printf(&env.arena, "%.*s", TEXT_ARG(entry)).data, why);
    }
    const struct forward_proxy_source source = { text_of(options->proxy),
                                                 FORWARD_PROXY_SETTING " (--http-proxy)",
                                                 options->variable };
    const char *fault;
    const struct forward_proxy *proxy = forward_proxy_read(&source, &bucket->strings, &fault);
    int error = -EINVAL;
    if (ok && proxy == NULL) {
        buf_printf(why, "%s: %s", source.name, fault);
    } else if (ok) {
        const struct http_client_options http = {
            .truststore = env.truststore,
            .proxy = proxy,
            .timeout_ms = options->timeout_ms > 0 ? options->timeout_ms : CLOUD_TIMEOUT_MS,
        };
        error = http_client_new(bucket->loop, &http, why, &bucket->http);
        cloud_env_note_ignored(&env, bucket);
    }
    bucket->credentials.loop = bucket->loop;
    bucket->credentials.http = bucket->http;
    bucket->credentials.changed = cloud_credentials_changed;
    cloud_env_release(&env);
    return error;
}
