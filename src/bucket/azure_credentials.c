/* Chooses the credentials for Azure: an account key, a shared access signature (SAS), or an
 * identity, whose tokens credentials.c fetches. No message repeats a part of a secret. */
#include "credentials.h"
#include "http_text.h"

#include <chronik/base/base64.h>
#include <chronik/io/crypto.h>

#define AZURE_AUTHORITY "https://login.microsoftonline.com"
#define AZURE_METADATA  "http://169.254.169.254"
#define AZURE_RESOURCE  "https%3A%2F%2Fstorage.azure.com%2F" /* the same in all clouds */

/* ---- fixed credentials ------------------------------------------------------------------------*/

static bool azure_take_key(struct credentials *credentials, const char *key)
{
    struct buf decoded = { 0 };
    bool ok = base64_decode(&decoded, text_of(key));
    crypto_wipe_buf(&decoded);
    credentials->keys.secret = ok ? mem_strdup(key) : NULL;
    return ok;
}

/* Returns Unix time in milliseconds, or 0 unless the time is in UTC. */
static int64_t azure_parse_sas_time(struct text text)
{
    if (text.len == strlen("2000-01-01")) {
        return max_i64(http_parse_time(text, "%Y-%m-%d"), 0);
    }
    if (text.len == 0 || text.data[text.len - 1] != 'Z') {
        return 0;
    }
    bool has_seconds = text.len > strlen("2000-01-01T00:00Z");
    return max_i64(http_parse_time(text, has_seconds ? "%Y-%m-%dT%H:%M:%S" : "%Y-%m-%dT%H:%M"), 0);
}

/* Other parameters of a pasted URL, such as "snapshot", would change what a request does. */
static bool azure_is_sas_field(struct text name)
{
    struct text fields =
        text_of("sv ss srt sr sp st se sip spr si sig ses sdd skoid sktid skt ske sks skv skdutid "
                "saoid suoid sduoid scid rscc rscd rsce rscl rsct");
    while (fields.len > 0) {
        if (text_equal(text_cut(&fields, ' '), name)) {
            return true;
        }
    }
    return false;
}

/* Takes a token as Azure's tools print it: escaped or not, in quotes, after a '?' or a URL. */
static bool azure_take_sas(struct credentials *credentials, struct text rest)
{
    struct buf query = { 0 }, plain = { 0 };
    bool ok = http_value_is_valid(rest), has_signature = false, has_version = false;
    if (rest.len >= 2 && rest.data[0] == '"' && rest.data[rest.len - 1] == '"') {
        rest = text_part(rest.data + 1, rest.len - 2);
    }
    if (memchr(rest.data, '?', rest.len) != NULL) {
        text_cut(&rest, '?');
    }
    while (ok && rest.len > 0) {
        struct text value = text_cut(&rest, '&'), name = text_cut(&value, '=');
        if (!azure_is_sas_field(name)) {
            continue;
        }
        buf_clear(&plain);
        http_put_unescaped(&plain, value);
        value = text_part((char *)plain.data, plain.len);
        buf_printf(&query, "%s%.*s=", query.len > 0 ? "&" : "", TEXT_ARG(name));
        http_put_escaped(&query, value);

        has_signature |= text_is(name, "sig") && value.len > 0;
        has_version |= text_is(name, "sv");
        if (text_is(name, "st")) {
            credentials->sas_start_ms = azure_parse_sas_time(value);
        } else if (text_is(name, "se") || text_is(name, "ske")) { /* ske: of a delegation key */
            int64_t end_ms = azure_parse_sas_time(value), known_ms = credentials->sas_expiry_ms;
            if (known_ms == 0 || (end_ms > 0 && end_ms < known_ms)) {
                credentials->sas_expiry_ms = end_ms;
            }
        }
    }
    ok = ok && has_signature && has_version;
    credentials->keys.sas = ok ? text_dup(text_part((char *)query.data, query.len)) : NULL;
    buf_release(&query);
    buf_release(&plain);
    return ok;
}

/* One of `key` and `sas` may be NULL. Returns what is wrong, or NULL. */
static const char *azure_take_fixed(struct credentials *credentials, const char *key_name,
                                    const char *key, const char *sas_name, const char *sas)
{
    struct arena *arena = &credentials->strings;
    struct text fault = TEXT_NULL;
    if (key != NULL && sas != NULL) {
        fault = arena_printf(arena, "both %s and %s are set: remove one", key_name, sas_name);
    } else if (key != NULL && !azure_take_key(credentials, key)) {
        fault = arena_printf(arena,
                             "%s is not an account key: give its 88 characters of base64, without "
                             "quotes or the rest of a connection string",
                             key_name);
    } else if (sas != NULL && !azure_take_sas(credentials, text_of(sas))) {
        fault = arena_printf(arena,
                             "%s is not a SAS: give the whole token, with sv= and sig=; in a shell "
                             "its '&' needs quotes",
                             sas_name);
    }
    credentials->generation++;
    return fault.data;
}

/* ---- identities -------------------------------------------------------------------------------*/

/* Sets the endpoint to `path` at the configured service, or else at the usual one. Returns what is
 * wrong, or NULL. */
static const char *azure_set_endpoint(struct credentials *credentials, const char *configured,
                                      const char *usual, struct text path)
{
    struct text service = text_of(configured != NULL ? configured : usual);
    service.len -= service.data[service.len - 1] == '/';
    credentials->endpoint =
        arena_printf(&credentials->strings, "%.*s%.*s", TEXT_ARG(service), TEXT_ARG(path)).data;
    return credentials_check_endpoint(service);
}

/* A token of Kubernetes serves as the client's assertion (RFC 7523). */
static const char *azure_choose_workload(struct credentials *credentials, struct cloud_env *env,
                                         const char *file)
{
    struct arena *arena = &credentials->strings;
    const char *client = cloud_env_get(env, NULL, "AZURE_CLIENT_ID");
    const char *tenant = cloud_env_get(env, NULL, "AZURE_TENANT_ID");
    const char *authority =
        cloud_env_get(env, env->options->credentials_endpoint, "AZURE_AUTHORITY_HOST");
    if (!bucket_key_is_valid(text_of(client)) || !bucket_key_is_valid(text_of(tenant))) {
        return "a workload identity needs ids in AZURE_CLIENT_ID and AZURE_TENANT_ID: annotate the "
               "service account with azure.workload.identity/client-id";
    }
    credentials->source = CREDENTIALS_WORKLOAD_IDENTITY;
    credentials->token_file = arena_printf(arena, "%s", file).data;
    struct text form = arena_printf(
        arena,
        "grant_type=client_credentials&client_id=%s&scope=%s.default"
        "&client_assertion_type=%s&client_assertion=",
        client, AZURE_RESOURCE, "urn%3Aietf%3Aparams%3Aoauth%3Aclient-assertion-type%3Ajwt-bearer");
    credentials->form = form.data;
    return azure_set_endpoint(credentials, authority, AZURE_AUTHORITY,
                              arena_printf(&env->arena, "/%s/oauth2/v2.0/token", tenant));
}

static const char *azure_choose_managed(struct credentials *credentials, struct cloud_env *env)
{
    const char *client = cloud_env_get(env, NULL, "AZURE_CLIENT_ID");
    const char *service = cloud_env_get(env, env->options->credentials_endpoint, NULL);
    struct text path =
        text_of("/metadata/identity/oauth2/token?api-version=2018-02-01&resource=" AZURE_RESOURCE);
    if (client != NULL && !bucket_key_is_valid(text_of(client))) {
        return "AZURE_CLIENT_ID has to be the client id of a managed identity";
    }
    if (client != NULL) {
        path = arena_printf(&env->arena, "%s&client_id=%s", path.data, client);
    }
    credentials->source = CREDENTIALS_MANAGED_IDENTITY;
    return azure_set_endpoint(credentials, service, AZURE_METADATA, path);
}

const char *azure_credentials_init(struct credentials *credentials, struct cloud_env *env)
{
    struct text kind = text_of(cloud_env_get(env, env->options->credentials, NULL));
    if (text_is(kind, "none")) {
        return NULL;
    }
    if (text_is(kind, "instance")) {
        return azure_choose_managed(credentials, env);
    }
    if (kind.len > 0 && !text_is(kind, "auto")) {
        return "for Azure the source of credentials has to be auto, instance or none";
    }
    const char *key = cloud_env_get(env, env->options->account_key, NULL);
    const char *sas = cloud_env_get(env, env->options->sas_token, NULL);
    if (key != NULL || sas != NULL) {
        credentials->source = CREDENTIALS_SETTINGS;
        return azure_take_fixed(credentials, "chronik.remote.azure.account.key", key,
                                "chronik.remote.azure.sas.token", sas);
    }
    key = cloud_env_get(env, NULL, "AZURE_STORAGE_KEY");
    sas = cloud_env_get(env, NULL, "AZURE_STORAGE_SAS_TOKEN");
    if (key != NULL || sas != NULL) {
        credentials->source = CREDENTIALS_ENVIRONMENT;
        return azure_take_fixed(credentials, "AZURE_STORAGE_KEY", key, "AZURE_STORAGE_SAS_TOKEN",
                                sas);
    }
    const char *file = cloud_env_get(env, NULL, "AZURE_FEDERATED_TOKEN_FILE");
    if (file != NULL) {
        return azure_choose_workload(credentials, env, file);
    }
    if (cloud_env_get(env, env->options->secret_key, NULL) != NULL) {
        return "chronik.remote.secret.key is for S3: set chronik.remote.azure.account.key";
    }
    return NULL;
}
