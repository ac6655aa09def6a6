/* Finds the keys for a bucket, and renews temporary ones.
 *
 *     web identity   read the token file, POST AssumeRoleWithWebIdentity to STS    XML
 *     container      read the token file if there is one, GET the endpoint         JSON
 *     instance       PUT for a session token, GET the role, GET its keys (IMDSv2)  JSON
 *
 * The first request after half of the keys' lifetime begins a renewal, so an idle bucket sends
 * nothing. The old keys stay in use while renewals fail. Token files are read anew each time. */
#include "credentials.h"

#include "http_text.h"
#include "xml.h"

#include <chronik/io/crypto.h>
#include <chronik/io/file.h>
#include <chronik/io/timer.h>
#include <errno.h>
#include <jansson.h>

enum {
    CREDENTIALS_RESPONSE_MAX = 64 << 10, /* bytes; also of a token file */
    CREDENTIALS_RETRY_MS = 5000,
    CREDENTIALS_LIFETIME_MIN_MS = 2000, /* for keys that are issued as expired */
};

struct credentials_fetch {
    struct credentials *credentials; /* NULL: released while the job ran */
    struct job job;
    bool in_job;
    const char *token_file;
    int file_error;
    struct buf token;
    unsigned n_responses;
    struct http_call call;
    struct arena arena;
};

const char *option_or_variable(const char *value, const struct bucket_options *options,
                               const char *variable)
{
    if ((value == NULL || value[0] == '\0') && variable != NULL && options->variable != NULL) {
        value = options->variable(variable);
    }
    return value != NULL && value[0] != '\0' ? value : NULL;
}

const char *credentials_describe(const struct credentials *credentials)
{
    static const char *const WORDS[] = {
        [CREDENTIALS_SETTINGS] = "the settings",
        [CREDENTIALS_ENVIRONMENT] = "the environment",
        [CREDENTIALS_WEB_IDENTITY] = "a web identity",
        [CREDENTIALS_CONTAINER] = "the container's endpoint",
        [CREDENTIALS_INSTANCE] = "the instance metadata",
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
    credentials->keys = (struct credentials_keys){ mem_strdup(access), mem_strdup(secret),
                                                   has_token ? mem_strdup(token) : NULL };
    credentials->generation++;
    return true;
}

bool credentials_accept(struct credentials *credentials, const struct http_response *response)
{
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
        uint64_t left_ns = ms_to_ns(max_i64(left_ms, CREDENTIALS_LIFETIME_MIN_MS));
        credentials->renew_ns = loop_now_ns(credentials->loop) + left_ns / 2;
        credentials->expires_ns = loop_now_ns(credentials->loop) + left_ns;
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
    fetch->call = (struct http_call){
        .method = method,
        .url = arena_printf(&fetch->arena, "%s%s", fetch->credentials->endpoint, path).data,
        .headers = headers,
        .body = body,
        .max_bytes = CREDENTIALS_RESPONSE_MAX,
        .done = credentials_responded,
    };
    http_client_send(fetch->credentials->http, &fetch->call);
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
    } else if (response->status != 200) {
        struct text code = text_head(xml_find(body, "Code"), 64);
        credentials_fetch_end(fetch, arena_printf(arena, "status %d%s%.*s: check the role",
                                                  response->status, code.len > 0 ? " " : "",
                                                  TEXT_ARG(code))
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

static void credentials_read_token(struct job *job)
{
    struct credentials_fetch *fetch = container_of(job, struct credentials_fetch, job);
    if (fetch->token_file != NULL) {
        fetch->file_error = file_load(fetch->token_file, CREDENTIALS_RESPONSE_MAX, &fetch->token);
    }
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
    } else if (credentials->source == CREDENTIALS_WEB_IDENTITY) {
        struct buf form = { 0 };
        buf_printf(&form, "Action=AssumeRoleWithWebIdentity&Version=2011-06-15&"
                          "RoleSessionName=chronikd&RoleArn=");
        http_put_escaped(&form, text_of(credentials->role));
        buf_printf(&form, "&WebIdentityToken=");
        http_put_escaped(&form, token);
        credentials_send(fetch, "POST", "", "content-type:application/x-www-form-urlencoded\n",
                         bytes_of(arena_dup(arena, form.data, form.len), form.len));
        buf_release(&form);
    } else if (credentials->source == CREDENTIALS_CONTAINER) {
        struct text header = arena_printf(arena, "authorization:%.*s\n", TEXT_ARG(token));
        credentials_send(fetch, "GET", "", token.len > 0 ? header.data : "", bytes_of(NULL, 0));
    } else {
        credentials_send(fetch, "PUT", "/latest/api/token",
                         "x-aws-ec2-metadata-token-ttl-seconds:300\n", bytes_of(NULL, 0));
    }
}

bool credentials_prepare(struct credentials *credentials)
{
    uint64_t now_ns = loop_now_ns(credentials->loop);
    if (credentials->source >= CREDENTIALS_WEB_IDENTITY && credentials->fetch == NULL &&
        now_ns >= credentials->renew_ns) {
        struct credentials_fetch *fetch = credentials->fetch = mem_zalloc(sizeof *fetch);
        fetch->credentials = credentials;
        fetch->in_job = true;
        if (credentials->token_file != NULL) {
            fetch->token_file = arena_printf(&fetch->arena, "%s", credentials->token_file).data;
        }
        job_start(credentials->loop, &fetch->job, credentials_read_token, credentials_ask);
    }
    return credentials->fetch == NULL || now_ns < credentials->expires_ns;
}

bool credentials_reject(struct credentials *credentials, unsigned generation)
{
    if (credentials->source < CREDENTIALS_WEB_IDENTITY) {
        return false;
    }
    if (generation == credentials->generation) {
        credentials->expires_ns = 0;
        credentials->renew_ns = credentials->problem != NULL ? credentials->renew_ns : 0;
    }
    return true;
}

/* ---- choosing the source ----------------------------------------------------------------------*/

static const char *credentials_copy(struct credentials *credentials, const char *string)
{
    return string != NULL ? arena_printf(&credentials->strings, "%s", string).data : NULL;
}

/* Returns what is wrong, or NULL. */
static const char *credentials_choose(struct credentials *credentials,
                                      const struct bucket_options *options, const char *region)
{
    const char *access = option_or_variable(options->access_key, options, NULL);
    const char *secret = option_or_variable(options->secret_key, options, NULL), *token = NULL;
    credentials->source = CREDENTIALS_SETTINGS;
    if (access == NULL && secret == NULL) {
        credentials->source = CREDENTIALS_ENVIRONMENT;
        access = option_or_variable(NULL, options, "AWS_ACCESS_KEY_ID");
        secret = option_or_variable(NULL, options, "AWS_SECRET_ACCESS_KEY");
        token = option_or_variable(NULL, options, "AWS_SESSION_TOKEN");
    }
    if (access != NULL || secret != NULL) {
        return credentials_set_keys(credentials, access, secret, token)
                   ? NULL
                   : "an access key and a secret key are both needed, in printable characters";
    }
    credentials->role =
        credentials_copy(credentials, option_or_variable(NULL, options, "AWS_ROLE_ARN"));
    credentials->token_file = credentials_copy(
        credentials, option_or_variable(NULL, options, "AWS_WEB_IDENTITY_TOKEN_FILE"));
    if (credentials->role == NULL || credentials->token_file == NULL) {
        credentials->source = CREDENTIALS_NONE;
        return NULL;
    }
    credentials->source = CREDENTIALS_WEB_IDENTITY;
    credentials->endpoint =
        option_or_variable(options->credentials_endpoint, options, "AWS_ENDPOINT_URL_STS");
    if (credentials->endpoint == NULL) {
        credentials->endpoint =
            arena_printf(&credentials->strings, "https://sts.%s.%s", region, aws_domain(region))
                .data;
    }
    return NULL;
}

static const char *credentials_choose_container(struct credentials *credentials,
                                                const struct bucket_options *options)
{
    const char *path = option_or_variable(NULL, options, "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI");
    const char *token = option_or_variable(NULL, options, "AWS_CONTAINER_AUTHORIZATION_TOKEN");
    credentials->source = CREDENTIALS_CONTAINER;
    credentials->endpoint = option_or_variable(options->credentials_endpoint, options,
                                               "AWS_CONTAINER_CREDENTIALS_FULL_URI");
    if (credentials->endpoint == NULL && path != NULL && path[0] == '/') {
        credentials->endpoint =
            arena_printf(&credentials->strings, "http://169.254.170.2%s", path).data;
    }
    credentials->authorization = credentials_copy(credentials, token);
    credentials->token_file = credentials_copy(
        credentials, option_or_variable(NULL, options, "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"));
    if (token != NULL && !http_value_is_valid(text_of(token))) {
        return "AWS_CONTAINER_AUTHORIZATION_TOKEN may have only printable characters";
    }
    return credentials->endpoint != NULL
               ? NULL
               : "credentials of a container need AWS_CONTAINER_CREDENTIALS_FULL_URI or "
                 "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI, which ECS and EKS set";
}

int credentials_init(struct credentials *credentials, const struct bucket_options *options,
                     const char *region, struct buf *why)
{
    const char *kind = option_or_variable(options->credentials, options, NULL), *fault = NULL;
    if (kind == NULL || strcmp(kind, "auto") == 0) {
        fault = credentials_choose(credentials, options, region);
    } else if (strcmp(kind, "container") == 0) {
        fault = credentials_choose_container(credentials, options);
    } else if (strcmp(kind, "instance") == 0) {
        const char *endpoint = option_or_variable(options->credentials_endpoint, options,
                                                  "AWS_EC2_METADATA_SERVICE_ENDPOINT");
        credentials->source = CREDENTIALS_INSTANCE;
        credentials->endpoint = endpoint != NULL ? endpoint : "http://169.254.169.254";
    } else if (strcmp(kind, "none") != 0) {
        fault = "the source of credentials has to be auto, container, instance or none";
    }
    struct text endpoint = text_of(credentials->endpoint);
    if (fault == NULL && endpoint.len > 0) {
        bool is_url =
            text_starts_with(endpoint, "http://") || text_starts_with(endpoint, "https://");
        fault = is_url && http_value_is_valid(endpoint)
                    ? NULL
                    : "the endpoint for credentials has to begin with http:// or https://";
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
