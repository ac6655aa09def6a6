/* Finds the keys for a bucket, and renews temporary ones.
 *
 *     profile        read the shared files                                         INI
 *     web identity   read the token file, POST AssumeRoleWithWebIdentity to STS    XML
 *     container      read the token file if there is one, GET the endpoint         JSON
 *     instance       PUT for a session token, GET the role, GET its keys (IMDSv2)  JSON
 *     workload id.   read the token file, POST it to Microsoft Entra ID            JSON
 *     managed id.    GET a token from Azure's instance metadata                    JSON
 *
 * The first request after half of the keys' lifetime begins a renewal, so an idle bucket sends
 * nothing. The old keys stay in use while renewals fail. Token files are read anew each time.
 * A profile does not say when its keys end: it is read again after a few seconds, or a refusal. */
#include "credentials.h"

#include "http_text.h"
#include "xml.h"

#include <chronik/base/encoding.h>
#include <chronik/io/crypto.h>
#include <chronik/io/file.h>
#include <chronik/io/timer.h>
#include <errno.h>
#include <jansson.h>

enum {
    CREDENTIALS_RESPONSE_MAX = 64 << 10, /* bytes; also of a token file */
    CREDENTIALS_MESSAGE_MAX = 400,       /* bytes that are quoted of a refusal */
    CREDENTIALS_RETRY_MS = 5000,
    CREDENTIALS_PROFILE_MS = 5000,
    CREDENTIALS_LIFETIME_MIN_MS = 2000, /* for keys that are issued as expired */
};

struct credentials_fetch {
    struct credentials *credentials; /* NULL: released while the job ran */
    struct job job;
    bool in_job;
    const char *token_file;
    int file_error;
    struct buf token;
    struct aws_profile_source source; /* without a name: no profile is read */
    struct aws_profile profile;
    unsigned n_responses;
    struct http_call call;
    struct arena arena;
};

static const char *credentials_copy(struct arena *arena, const char *string)
{
    return string != NULL ? arena_printf(arena, "%s", string).data : NULL;
}

static struct aws_profile_source credentials_copy_source(struct arena *arena,
                                                         const struct aws_profile_source *source)
{
    return (struct aws_profile_source){
        .name = credentials_copy(arena, source->name),
        .config_file = credentials_copy(arena, source->config_file),
        .credentials_file = credentials_copy(arena, source->credentials_file),
    };
}

const char *credentials_describe(const struct credentials *credentials)
{
    static const char *const WORDS[] = {
        [CREDENTIALS_SETTINGS] = "the settings",
        [CREDENTIALS_ENVIRONMENT] = "the environment",
        [CREDENTIALS_PROFILE] = "a profile",
        [CREDENTIALS_WEB_IDENTITY] = "a web identity",
        [CREDENTIALS_CONTAINER] = "the container's endpoint",
        [CREDENTIALS_INSTANCE] = "the instance metadata",
        [CREDENTIALS_WORKLOAD_IDENTITY] = "a workload identity",
        [CREDENTIALS_MANAGED_IDENTITY] = "a managed identity",
    };
    return WORDS[credentials->source];
}

/* ---- keys -------------------------------------------------------------------------------------*/

static void credentials_clear_keys(struct credentials_keys *keys)
{
    if (keys->secret != NULL) {
        crypto_wipe(keys->secret, strlen(keys->secret));
    }
    free(keys->access);
    free(keys->secret);
    free(keys->token);
    free(keys->sas);
    *keys = (struct credentials_keys){ 0 };
}

/* Returns false, and keeps the old keys, if the new ones are missing or unfit for a header. */
static bool credentials_set_keys(struct credentials *credentials, const char *access,
                                 const char *secret, const char *token)
{
    bool has_token = token != NULL && token[0] != '\0';
    if (!http_value_is_valid(text_of(access)) || !http_value_is_valid(text_of(secret)) ||
        (has_token && !http_value_is_valid(text_of(token)))) {
        return false;
    }
    credentials_clear_keys(&credentials->keys);
    credentials->keys = (struct credentials_keys){
        .access = mem_strdup(access),
        .secret = mem_strdup(secret),
        .token = has_token ? mem_strdup(token) : NULL,
    };
    credentials->generation++;
    return true;
}

static void credentials_set_lifetime(struct credentials *credentials, int64_t left_ms)
{
    uint64_t left_ns = ms_to_ns(max_i64(left_ms, CREDENTIALS_LIFETIME_MIN_MS));
    credentials->renew_ns = loop_now_ns(credentials->loop) + left_ns / 2;
    credentials->expires_ns = loop_now_ns(credentials->loop) + left_ns;
}

/* Takes an access token of OAuth (RFC 6749, 5.1). The instance metadata quotes its numbers. */
static bool credentials_accept_bearer(struct credentials *credentials, struct text body)
{
    json_t *json = body.len > 0 ? json_loadb(body.data, body.len, 0, NULL) : NULL;
    const char *token = json_string_value(json_object_get(json, "access_token"));
    const json_t *lifetime = json_object_get(json, "expires_in");
    int64_t left_s = json_integer_value(lifetime);
    bool ok =
        http_value_is_valid(text_of(token)) &&
        (json_is_integer(lifetime) || text_to_i64(text_of(json_string_value(lifetime)), &left_s));
    if (ok) {
        credentials_clear_keys(&credentials->keys);
        credentials->keys.token = mem_strdup(token);
        credentials->generation++;
        credentials_set_lifetime(credentials, min_i64(max_i64(left_s, 0), INT32_MAX) * 1000);
    }
    json_decref(json);
    return ok;
}

bool credentials_accept(struct credentials *credentials, const struct http_response *response)
{
    if (credentials->source >= CREDENTIALS_WORKLOAD_IDENTITY) {
        return credentials_accept_bearer(credentials, http_body_text(response));
    }
    bool is_xml = credentials->source == CREDENTIALS_WEB_IDENTITY;
    const char *fields[] = { "AccessKeyId", "SecretAccessKey", is_xml ? "SessionToken" : "Token",
                             "Expiration" };
    struct text body = http_body_text(response);
    struct arena arena = { 0 };
    json_t *json = is_xml || body.len == 0 ? NULL : json_loadb(body.data, body.len, 0, NULL);
    for (size_t i = 0; i < countof(fields); i++) {
        const char *value = is_xml ? xml_unescape(text_trim(xml_find(body, fields[i])), &arena)
                                   : json_string_value(json_object_get(json, fields[i]));
        fields[i] = value != NULL ? value : "";
    }
    int64_t expires_ms = http_parse_time(text_of(fields[3]), "%Y-%m-%dT%H:%M:%S");
    bool ok = expires_ms >= 0 && credentials_set_keys(credentials, fields[0], fields[1], fields[2]);
    json_decref(json);
    arena_release(&arena);
    if (ok) {
        int64_t date_ms = http_response_date(response);
        int64_t left_ms = expires_ms - (date_ms >= 0 ? date_ms : loop_wall_ms(credentials->loop));
        credentials_set_lifetime(credentials, left_ms);
    }
    return ok;
}

/* ---- fetching ---------------------------------------------------------------------------------*/

static void credentials_fetch_free(struct credentials_fetch *fetch)
{
    buf_release(&fetch->token);
    arena_release(&fetch->arena);
    free(fetch);
}

/* `problem` NULL: there are new keys. */
static void credentials_fetch_end(struct credentials_fetch *fetch, const char *problem)
{
    struct credentials *credentials = fetch->credentials;
    free(credentials->problem);
    credentials->problem = NULL;
    if (problem != NULL) {
        credentials->problem =
            mem_sprintf("no credentials from %s: %s", credentials_describe(credentials), problem);
        credentials->renew_ns = loop_now_ns(credentials->loop) + CREDENTIALS_RETRY_MS * NS_PER_MS;
    }
    credentials->fetch = NULL;
    credentials_fetch_free(fetch);
    credentials->changed(credentials);
}

static void credentials_responded(struct http_call *call, struct http_response *response);

static void credentials_send(struct credentials_fetch *fetch, const char *method, const char *path,
                             const char *headers, struct bytes body)
{
    enum credentials_source source = fetch->credentials->source;
    fetch->call = (struct http_call){
        .method = method,
        .url = arena_printf(&fetch->arena, "%s%s", fetch->credentials->endpoint, path).data,
        .headers = headers,
        .body = body,
        .max_bytes = CREDENTIALS_RESPONSE_MAX,
        /* The other services belong to this machine, whatever their addresses are. */
        .is_direct = source != CREDENTIALS_WEB_IDENTITY && source != CREDENTIALS_WORKLOAD_IDENTITY,
        .done = credentials_responded,
    };
    http_client_send(fetch->credentials->http, &fetch->call);
}

/* Returns true if the status is transient. Azure's instance metadata service answers 404 and 410
 * while it is being updated. */
static bool credentials_may_recover(const struct credentials_fetch *fetch, int status)
{
    bool is_updated = fetch->credentials->source > CREDENTIALS_WORKLOAD_IDENTITY &&
                      (status == 404 || status == 410);
    return is_updated || status == 408 || status == 429 || status >= 500;
}

/* Describes an error of OAuth (RFC 6749, 5.2), unless its text repeats the token that was sent. */
static const char *credentials_describe_refusal(struct credentials_fetch *fetch, int status,
                                                struct text body)
{
    json_t *json = body.len > 0 ? json_loadb(body.data, body.len, 0, NULL) : NULL;
    struct text words = text_of(json_string_value(json_object_get(json, "error_description")));
    struct text sent = text_trim(text_part((char *)fetch->token.data, fetch->token.len));
    struct text quote = text_of("");
    if (words.len > 0 &&
        (sent.len == 0 || memmem(words.data, words.len, sent.data, sent.len) == NULL)) {
        words = text_head(text_cut_line(&words), CREDENTIALS_MESSAGE_MAX);
        quote = arena_printf(&fetch->arena, "; the service says \"%.*s\"", TEXT_ARG(words));
    }
    json_decref(json);
    const char *remedy = fetch->token_file != NULL
                             ? "check AZURE_CLIENT_ID, AZURE_TENANT_ID and the federated credential"
                             : "assign an identity to this machine, and name it in AZURE_CLIENT_ID";
    if (credentials_may_recover(fetch, status)) {
        remedy = "try again later";
    }
    return arena_printf(&fetch->arena, "status %d: %s%s", status, remedy, quote.data).data;
}

static void credentials_responded(struct http_call *call, struct http_response *response)
{
    static const char ROLES[] = "/latest/meta-data/iam/security-credentials/";
    struct credentials_fetch *fetch = container_of(call, struct credentials_fetch, call);
    struct arena *arena = &fetch->arena;
    struct text body = text_trim(http_body_text(response));
    bool is_last = fetch->credentials->source != CREDENTIALS_INSTANCE || ++fetch->n_responses == 3;

    if (response->error != 0) {
        credentials_fetch_end(fetch, response->problem);
    } else if (response->status != 200 &&
               fetch->credentials->source >= CREDENTIALS_WORKLOAD_IDENTITY) {
        credentials_fetch_end(fetch, credentials_describe_refusal(fetch, response->status, body));
    } else if (response->status != 200) {
        struct text code = text_head(xml_find(body, "Code"), 64);
        const char *remedy =
            credentials_may_recover(fetch, response->status) ? "try again later" : "check the role";
        credentials_fetch_end(fetch, arena_printf(arena, "status %d%s%.*s: %s", response->status,
                                                  code.len > 0 ? " " : "", TEXT_ARG(code), remedy)
                                         .data);
    } else if (is_last) {
        bool ok = credentials_accept(fetch->credentials, response);
        credentials_fetch_end(fetch, ok ? NULL : "the response has no valid keys");
    } else if (!http_value_is_valid(body)) {
        credentials_fetch_end(fetch, "the response is not that of a metadata service");
    } else if (fetch->n_responses == 1) {
        struct text header = arena_printf(arena, "x-aws-ec2-metadata-token:%.*s\n", TEXT_ARG(body));
        credentials_send(fetch, "GET", ROLES, header.data, bytes_of(NULL, 0));
    } else {
        struct buf path = { 0 };
        buf_printf(&path, "%s", ROLES);
        http_put_escaped(&path, body);
        buf_put_u8(&path, '\0');
        credentials_send(fetch, "GET", (char *)path.data, call->headers, bytes_of(NULL, 0));
        buf_release(&path);
    }
}

static void credentials_read_files(struct job *job)
{
    struct credentials_fetch *fetch = container_of(job, struct credentials_fetch, job);
    if (fetch->token_file != NULL) {
        fetch->file_error = file_load(fetch->token_file, CREDENTIALS_RESPONSE_MAX, &fetch->token);
        encoding_to_utf8(&fetch->token);
    }
    if (fetch->source.name != NULL) {
        fetch->profile = aws_profile_load(&fetch->source, &fetch->arena);
    }
}

static void credentials_take_profile(struct credentials_fetch *fetch)
{
    struct credentials *credentials = fetch->credentials;
    const char *const *values = fetch->profile.values, *problem = fetch->profile.problem;
    if (problem == NULL && !credentials_set_keys(credentials, values[AWS_KEY_ACCESS],
                                                 values[AWS_KEY_SECRET], values[AWS_KEY_TOKEN])) {
        problem = "its keys have characters that are not printable";
    }
    credentials->renew_ns = loop_now_ns(credentials->loop) + CREDENTIALS_PROFILE_MS * NS_PER_MS;
    credentials_fetch_end(fetch, problem);
}

static void credentials_ask(struct job *job)
{
    struct credentials_fetch *fetch = container_of(job, struct credentials_fetch, job);
    struct credentials *credentials = fetch->credentials;
    struct arena *arena = &fetch->arena;
    fetch->in_job = false;
    if (credentials == NULL) {
        credentials_fetch_free(fetch);
        return;
    }
    struct text token = fetch->token_file != NULL
                            ? text_trim(text_part((char *)fetch->token.data, fetch->token.len))
                            : text_of(credentials->authorization);
    if (fetch->token_file != NULL && (fetch->file_error != 0 || !http_value_is_valid(token))) {
        const char *why = fetch->file_error != 0 ? strerror(-fetch->file_error) : "it has no token";
        credentials_fetch_end(fetch, arena_printf(arena, "%s: %s", fetch->token_file, why).data);
    } else if (credentials->source == CREDENTIALS_PROFILE) {
        credentials_take_profile(fetch);
    } else if (credentials->form != NULL) {
        struct buf form = { 0 };
        buf_printf(&form, "%s", credentials->form);
        http_put_escaped(&form, token);
        credentials_send(fetch, "POST", "", "content-type:application/x-www-form-urlencoded\n",
                         bytes_of(arena_dup(arena, form.data, form.len), form.len));
        buf_release(&form);
    } else if (credentials->source == CREDENTIALS_CONTAINER) {
        struct text header = arena_printf(arena, "authorization:%.*s\n", TEXT_ARG(token));
        credentials_send(fetch, "GET", "", token.len > 0 ? header.data : "", bytes_of(NULL, 0));
    } else if (credentials->source == CREDENTIALS_MANAGED_IDENTITY) {
        credentials_send(fetch, "GET", "", "metadata:true\n", bytes_of(NULL, 0));
    } else {
        credentials_send(fetch, "PUT", "/latest/api/token",
                         "x-aws-ec2-metadata-token-ttl-seconds:300\n", bytes_of(NULL, 0));
    }
}

bool credentials_prepare(struct credentials *credentials)
{
    uint64_t now_ns = loop_now_ns(credentials->loop);
    if (credentials->source >= CREDENTIALS_PROFILE && credentials->fetch == NULL &&
        now_ns >= credentials->renew_ns) {
        struct credentials_fetch *fetch = credentials->fetch = mem_zalloc(sizeof *fetch);
        fetch->credentials = credentials;
        fetch->in_job = true;
        fetch->token_file = credentials_copy(&fetch->arena, credentials->token_file);
        fetch->source = credentials_copy_source(&fetch->arena, &credentials->profile);
        job_start(credentials->loop, &fetch->job, credentials_read_files, credentials_ask);
    }
    return credentials->fetch == NULL || now_ns < credentials->expires_ns;
}

bool credentials_reject(struct credentials *credentials, unsigned generation)
{
    if (credentials->source < CREDENTIALS_PROFILE) {
        return false;
    }
    if (generation == credentials->generation) {
        credentials->expires_ns = 0;
        credentials->renew_ns = credentials->problem != NULL ? credentials->renew_ns : 0;
    }
    return true;
}

/* ---- choosing the source ----------------------------------------------------------------------*/

/* Takes fixed keys. `names` are those of the three values, for messages. Returns what is wrong, or
 * NULL. */
static const char *credentials_take_fixed(struct credentials *credentials,
                                          const char *const names[3], const char *const values[3])
{
    struct arena *arena = &credentials->strings;
    for (size_t i = 0; i < 3; i++) {
        struct text value = text_of(values[i]);
        if (value.len == 0 && i < 2) {
            return arena_printf(arena, "%s is set: set %s too", names[1 - i], names[i]).data;
        }
        for (size_t at = 0; at < value.len; at++) {
            if (!http_value_is_valid(text_part(value.data + at, 1))) {
                return arena_printf(arena,
                                    "character %zu of %s is not printable (0x%02x): remove it",
                                    at + 1, names[i], (unsigned char)value.data[at])
                    .data;
            }
        }
    }
    bool ok = credentials_set_keys(credentials, values[0], values[1], values[2]);
    return ok ? NULL : "a key or token is longer than 16 KiB";
}

/* Returns false unless there are both a role and a token file. */
static bool credentials_choose_identity(struct credentials *credentials, struct cloud_env *env,
                                        const char *region)
{
    struct arena *arena = &credentials->strings;
    const char *role = cloud_env_find(env, NULL, "AWS_ROLE_ARN", AWS_KEY_ROLE);
    const char *file = cloud_env_find(env, NULL, "AWS_WEB_IDENTITY_TOKEN_FILE", AWS_KEY_TOKEN_FILE);
    const char *session = cloud_env_get(env, NULL, "AWS_ROLE_SESSION_NAME");
    if (role == NULL || file == NULL) {
        return false;
    }
    credentials->source = CREDENTIALS_WEB_IDENTITY;
    credentials->token_file = credentials_copy(arena, file);
    struct buf form = { 0 };
    buf_printf(&form, "Action=AssumeRoleWithWebIdentity&Version=2011-06-15&RoleSessionName=");
    http_put_escaped(&form, text_of(session != NULL ? session : "chronikd"));
    buf_printf(&form, "&RoleArn=");
    http_put_escaped(&form, text_of(role));
    buf_printf(&form, "&WebIdentityToken=");
    credentials->form = arena_printf(arena, "%.*s", (int)form.len, (char *)form.data).data;
    buf_release(&form);
    credentials->endpoint =
        cloud_env_get(env, env->options->credentials_endpoint, "AWS_ENDPOINT_URL_STS");
    if (credentials->endpoint == NULL) {
        credentials->endpoint =
            arena_printf(arena, "https://sts.%s.%s", region, aws_domain(region)).data;
    }
    return true;
}

/* Returns what is wrong, or NULL. */
static const char *credentials_choose(struct credentials *credentials, struct cloud_env *env,
                                      const char *region)
{
    static const char *const SETTINGS[3] = { "chronik.remote.access.key",
                                             "chronik.remote.secret.key", "" };
    static const char *const VARIABLES[3] = { "AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY",
                                              "AWS_SESSION_TOKEN" };
    const char *keys[3] = { cloud_env_get(env, env->options->access_key, NULL),
                            cloud_env_get(env, env->options->secret_key, NULL) };
    if (keys[0] != NULL || keys[1] != NULL) {
        credentials->source = CREDENTIALS_SETTINGS;
        return credentials_take_fixed(credentials, SETTINGS, keys);
    }
    for (size_t i = 0; i < countof(keys); i++) {
        keys[i] = cloud_env_get(env, NULL, VARIABLES[i]);
    }
    if (keys[0] != NULL || keys[1] != NULL) {
        credentials->source = CREDENTIALS_ENVIRONMENT;
        return credentials_take_fixed(credentials, VARIABLES, keys);
    }
    /* A named profile may have no keys yet: the program that writes them may start later. */
    if (!credentials_choose_identity(credentials, env, region) &&
        (env->names_profile || env->profile.has_credentials)) {
        credentials->source = CREDENTIALS_PROFILE;
        credentials->profile = credentials_copy_source(&credentials->strings, &env->source);
    }
    return NULL;
}

static const char *credentials_choose_container(struct credentials *credentials,
                                                struct cloud_env *env)
{
    const char *path = cloud_env_get(env, NULL, "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI");
    const char *token = cloud_env_get(env, NULL, "AWS_CONTAINER_AUTHORIZATION_TOKEN");
    credentials->source = CREDENTIALS_CONTAINER;
    credentials->endpoint = cloud_env_get(env, env->options->credentials_endpoint,
                                          "AWS_CONTAINER_CREDENTIALS_FULL_URI");
    if (credentials->endpoint == NULL && path != NULL && path[0] == '/') {
        credentials->endpoint =
            arena_printf(&credentials->strings, "http://169.254.170.2%s", path).data;
    }
    credentials->authorization = credentials_copy(&credentials->strings, token);
    credentials->token_file = credentials_copy(
        &credentials->strings, cloud_env_get(env, NULL, "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"));
    if (token != NULL && !http_value_is_valid(text_of(token))) {
        return "AWS_CONTAINER_AUTHORIZATION_TOKEN may have only printable characters";
    }
    return credentials->endpoint != NULL
               ? NULL
               : "credentials of a container need AWS_CONTAINER_CREDENTIALS_FULL_URI or "
                 "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI, which ECS and EKS set";
}

const char *credentials_check_endpoint(struct text url)
{
    bool is_url = text_starts_with(url, "http://") || text_starts_with(url, "https://");
    return is_url && http_value_is_valid(url)
               ? NULL
               : "the endpoint for credentials has to begin with http:// or https://";
}

int credentials_init(struct credentials *credentials, struct cloud_env *env, const char *region,
                     struct buf *why)
{
    const char *kind = cloud_env_get(env, env->options->credentials, NULL), *fault = NULL;
    if (kind == NULL || strcmp(kind, "auto") == 0) {
        fault = credentials_choose(credentials, env, region);
    } else if (strcmp(kind, "container") == 0) {
        fault = credentials_choose_container(credentials, env);
    } else if (strcmp(kind, "instance") == 0) {
        const char *endpoint = cloud_env_get(env, env->options->credentials_endpoint,
                                             "AWS_EC2_METADATA_SERVICE_ENDPOINT");
        credentials->source = CREDENTIALS_INSTANCE;
        credentials->endpoint = endpoint != NULL ? endpoint : "http://169.254.169.254";
    } else if (strcmp(kind, "none") != 0) {
        fault = "the source of credentials has to be auto, container, instance or none";
    }
    struct text endpoint = text_of(credentials->endpoint);
    if (fault == NULL && endpoint.len > 0) {
        fault = credentials_check_endpoint(endpoint);
        endpoint.len -=
            credentials->source == CREDENTIALS_INSTANCE && endpoint.data[endpoint.len - 1] == '/';
        credentials->endpoint =
            arena_printf(&credentials->strings, "%.*s", TEXT_ARG(endpoint)).data;
    }
    if (fault != NULL) {
        buf_printf(why, "%s", fault);
    }
    return fault != NULL ? -EINVAL : 0;
}

void credentials_release(struct credentials *credentials)
{
    if (credentials->fetch != NULL && credentials->fetch->in_job) {
        credentials->fetch->credentials = NULL;
    } else if (credentials->fetch != NULL) {
        credentials_fetch_free(credentials->fetch);
    }
    credentials_clear_keys(&credentials->keys);
    free(credentials->problem);
    arena_release(&credentials->strings);
}
