/* Reads the variables of S3 clients, and names those that are set and have no effect. */
#include "s3_env.h"

#include "internal.h"

#include <chronik/base/encoding.h>

const char *s3_env_get(struct s3_env *env, const char *value, const char *variable)
{
    struct text text = text_visible(text_of(value));
    if (text.len == 0 && variable != NULL && env->options->variable != NULL) {
        text = text_visible(text_of(env->options->variable(variable)));
    }
    return text.len > 0 ? arena_printf(&env->arena, "%.*s", TEXT_ARG(text)).data : NULL;
}

const char *s3_env_find(struct s3_env *env, const char *value, const char *variable,
                        enum aws_key key)
{
    value = s3_env_get(env, value, variable);
    return value != NULL ? value : env->profile.values[key];
}

/* Expands "~/". Returns NULL if there is no home directory for it. */
static const char *s3_env_path(struct s3_env *env, const char *path)
{
    const char *home = s3_env_get(env, NULL, "HOME");
    if (!text_starts_with(text_of(path), "~/")) {
        return path;
    }
    return home != NULL ? arena_printf(&env->arena, "%s%s", home, path + 1).data : NULL;
}

void s3_env_init(struct s3_env *env, const struct bucket_options *options)
{
    *env = (struct s3_env){ .options = options };
    const char *name = s3_env_get(env, s3_env_get(env, NULL, "AWS_PROFILE"), "AWS_DEFAULT_PROFILE");
    const char *config = s3_env_get(env, NULL, "AWS_CONFIG_FILE");
    const char *keys = s3_env_get(env, NULL, "AWS_SHARED_CREDENTIALS_FILE");
    const char *kind = s3_env_get(env, options->credentials, NULL);
    env->names_profile = name != NULL || keys != NULL;
    env->source = (struct aws_profile_source){
        .name = name != NULL ? name : "default",
        .config_file = s3_env_path(env, config != NULL ? config : "~/.aws/config"),
        .credentials_file = s3_env_path(env, keys != NULL ? keys : "~/.aws/credentials"),
    };

    /* A file that happens to be in the home directory must not send the records of a node with
     * other credentials to another store. */
    bool has_credentials = (kind != NULL && strcmp(kind, "auto") != 0) ||
                           s3_env_get(env, options->access_key, "AWS_ACCESS_KEY_ID") != NULL ||
                           s3_env_get(env, NULL, "AWS_WEB_IDENTITY_TOKEN_FILE") != NULL;
    if (env->names_profile || config != NULL || !has_credentials) {
        env->profile = aws_profile_load(&env->source, &env->arena);
    }
}

void s3_env_release(struct s3_env *env)
{
    arena_release(&env->arena);
}

/* ---- variables without effect -----------------------------------------------------------------*/

#define S3_BIT(n) (1U << (n))

static const struct {
    const char *names; /* separated by spaces; the first one that is set is reported */
    unsigned failures; /* bits of enum s3_failure: those that it may explain */
    unsigned used_by;  /* bits of enum credentials_source */
    const char *remedy;
} S3_IGNORED[] = {
    { "AWS_ACCESS_KEY_ID AWS_SESSION_TOKEN", S3_BIT(S3_FAILURE_ACCESS),
      S3_BIT(CREDENTIALS_ENVIRONMENT), "give all keys in the environment, and none in settings" },
    { "AWS_ACCESS_KEY AWS_SECRET_KEY AWS_SECURITY_TOKEN", S3_BIT(S3_FAILURE_ACCESS), 0,
      "the names are AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_SESSION_TOKEN" },
    { "AWS_PROFILE AWS_SHARED_CREDENTIALS_FILE", S3_BIT(S3_FAILURE_ACCESS),
      S3_BIT(CREDENTIALS_PROFILE) | S3_BIT(CREDENTIALS_WEB_IDENTITY),
      "for the profile's keys, remove the other credentials" },
    { "AWS_CREDENTIAL_PROFILES_FILE AWS_CREDENTIAL_FILE", S3_BIT(S3_FAILURE_ACCESS), 0,
      "set AWS_SHARED_CREDENTIALS_FILE" },
    { "AWS_ROLE_ARN AWS_WEB_IDENTITY_TOKEN_FILE", S3_BIT(S3_FAILURE_ACCESS),
      S3_BIT(CREDENTIALS_WEB_IDENTITY),
      "a role needs both AWS_ROLE_ARN and AWS_WEB_IDENTITY_TOKEN_FILE, and no keys" },
    { "AWS_CONTAINER_CREDENTIALS_FULL_URI AWS_CONTAINER_CREDENTIALS_RELATIVE_URI",
      S3_BIT(S3_FAILURE_ACCESS), S3_BIT(CREDENTIALS_CONTAINER),
      "set chronik.remote.credentials=container (--credentials)" },
    { "AWS_EC2_METADATA_SERVICE_ENDPOINT", S3_BIT(S3_FAILURE_ACCESS), S3_BIT(CREDENTIALS_INSTANCE),
      "set chronik.remote.credentials=instance (--credentials)" },
    { "AWS_ENDPOINT AWS_S3_ENDPOINT S3_ENDPOINT S3_ENDPOINT_URL AWS_USE_FIPS_ENDPOINT "
      "AWS_USE_DUALSTACK_ENDPOINT",
      S3_BIT(S3_FAILURE_ACCESS) | S3_BIT(S3_FAILURE_NETWORK), 0,
      "name the store in the URL, or in AWS_ENDPOINT_URL" },
    { "AWS_S3_FORCE_PATH_STYLE AWS_S3_ADDRESSING_STYLE",
      S3_BIT(S3_FAILURE_ACCESS) | S3_BIT(S3_FAILURE_NETWORK), 0,
      "set chronik.remote.addressing (--addressing)" },
    { "HTTPS_PROXY https_proxy HTTP_PROXY http_proxy ALL_PROXY all_proxy",
      S3_BIT(S3_FAILURE_NETWORK), 0, "allow direct connections to the store" },
    { "SSL_CERT_FILE SSL_CERT_DIR CURL_CA_BUNDLE REQUESTS_CA_BUNDLE",
      S3_BIT(S3_FAILURE_CERTIFICATE), 0, "set AWS_CA_BUNDLE" },
};

void s3_env_note_ignored(struct s3_env *env, struct bucket *bucket)
{
    for (size_t i = 0; i < countof(S3_IGNORED); i++) {
        const char *set = NULL;
        for (struct text names = text_of(S3_IGNORED[i].names); names.len > 0 && set == NULL;) {
            struct text word = text_cut(&names, ' ');
            const char *name = arena_printf(&env->arena, "%.*s", TEXT_ARG(word)).data;
            set = s3_env_get(env, NULL, name) != NULL ? name : NULL;
        }
        if (set == NULL || (S3_IGNORED[i].used_by & S3_BIT(bucket->credentials.source)) != 0) {
            continue;
        }
        for (unsigned failure = 0; failure < S3_FAILURES; failure++) {
            if ((S3_IGNORED[i].failures & S3_BIT(failure)) != 0) {
                bucket->ignored[failure] =
                    arena_printf(&bucket->strings, "%.*s; %s is set, and is not used: %s",
                                 TEXT_ARG(bucket->ignored[failure]), set, S3_IGNORED[i].remedy);
            }
        }
    }
}
