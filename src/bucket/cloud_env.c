/* Reads the variables of stores' clients, and names those that are set and have no effect. */
#include "cloud_env.h"

#include "internal.h"

#include <chronik/base/encoding.h>

const char *cloud_env_get(struct cloud_env *env, const char *value, const char *variable)
{
    struct text text = text_visible(text_of(value));
    if (text.len == 0 && variable != NULL && env->options->variable != NULL) {
        text = text_visible(text_of(env->options->variable(variable)));
    }
    return text.len > 0 ? arena_printf(&env->arena, "%.*s", TEXT_ARG(text)).data : NULL;
}

const char *cloud_env_find(struct cloud_env *env, const char *value, const char *variable,
                           enum aws_key key)
{
    value = cloud_env_get(env, value, variable);
    return value != NULL ? value : env->profile.values[key];
}

/* Expands "~/". Returns NULL if there is no home directory for it. */
static const char *cloud_env_path(struct cloud_env *env, const char *path)
{
    const char *home = cloud_env_get(env, NULL, "HOME");
    if (!text_starts_with(text_of(path), "~/")) {
        return path;
    }
    return home != NULL ? arena_printf(&env->arena, "%s%s", home, path + 1).data : NULL;
}

void cloud_env_load_profile(struct cloud_env *env)
{
    const struct bucket_options *options = env->options;
    const char *name =
        cloud_env_get(env, cloud_env_get(env, NULL, "AWS_PROFILE"), "AWS_DEFAULT_PROFILE");
    const char *config = cloud_env_get(env, NULL, "AWS_CONFIG_FILE");
    const char *keys = cloud_env_get(env, NULL, "AWS_SHARED_CREDENTIALS_FILE");
    const char *kind = cloud_env_get(env, options->credentials, NULL);
    env->names_profile = name != NULL || keys != NULL;
    env->source = (struct aws_profile_source){
        .name = name != NULL ? name : "default",
        .config_file = cloud_env_path(env, config != NULL ? config : "~/.aws/config"),
        .credentials_file = cloud_env_path(env, keys != NULL ? keys : "~/.aws/credentials"),
    };

    /* A file that happens to be in the home directory must not send the records of a node with
     * other credentials to another store. */
    bool has_credentials = (kind != NULL && strcmp(kind, "auto") != 0) ||
                           cloud_env_get(env, options->access_key, "AWS_ACCESS_KEY_ID") != NULL ||
                           cloud_env_get(env, NULL, "AWS_WEB_IDENTITY_TOKEN_FILE") != NULL;
    if (env->names_profile || config != NULL || !has_credentials) {
        env->profile = aws_profile_load(&env->source, &env->arena);
    }
}

void cloud_env_release(struct cloud_env *env)
{
    arena_release(&env->arena);
}

/* ---- variables without effect -----------------------------------------------------------------*/

#define ENV_BIT(n) (1U << (n))

static const struct {
    const struct cloud_api *api;
    const char *names; /* separated by spaces; the first one that is set is reported */
    unsigned failures; /* bits of enum cloud_failure: those that it may explain */
    unsigned used_by;  /* bits of enum credentials_source */
    const char *remedy;
} ENV_IGNORED[] = {
    { &S3_API, "AWS_ACCESS_KEY_ID AWS_SESSION_TOKEN", ENV_BIT(CLOUD_FAILURE_ACCESS),
      ENV_BIT(CREDENTIALS_ENVIRONMENT), "give all keys in the environment, and none in settings" },
    { &S3_API, "AWS_ACCESS_KEY AWS_SECRET_KEY AWS_SECURITY_TOKEN", ENV_BIT(CLOUD_FAILURE_ACCESS), 0,
      "the names are AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_SESSION_TOKEN" },
    { &S3_API, "AWS_PROFILE AWS_SHARED_CREDENTIALS_FILE", ENV_BIT(CLOUD_FAILURE_ACCESS),
      ENV_BIT(CREDENTIALS_PROFILE) | ENV_BIT(CREDENTIALS_WEB_IDENTITY),
      "for the profile's keys, remove the other credentials" },
    { &S3_API, "AWS_CREDENTIAL_PROFILES_FILE AWS_CREDENTIAL_FILE", ENV_BIT(CLOUD_FAILURE_ACCESS), 0,
      "set AWS_SHARED_CREDENTIALS_FILE" },
    { &S3_API, "AWS_ROLE_ARN AWS_WEB_IDENTITY_TOKEN_FILE", ENV_BIT(CLOUD_FAILURE_ACCESS),
      ENV_BIT(CREDENTIALS_WEB_IDENTITY),
      "a role needs both AWS_ROLE_ARN and AWS_WEB_IDENTITY_TOKEN_FILE, and no keys" },
    { &S3_API, "AWS_CONTAINER_CREDENTIALS_FULL_URI AWS_CONTAINER_CREDENTIALS_RELATIVE_URI",
      ENV_BIT(CLOUD_FAILURE_ACCESS), ENV_BIT(CREDENTIALS_CONTAINER),
      "set chronik.remote.credentials=container (--credentials)" },
    { &S3_API, "AWS_EC2_METADATA_SERVICE_ENDPOINT", ENV_BIT(CLOUD_FAILURE_ACCESS),
      ENV_BIT(CREDENTIALS_INSTANCE), "set chronik.remote.credentials=instance (--credentials)" },
    { &S3_API,
      "AWS_ENDPOINT AWS_S3_ENDPOINT S3_ENDPOINT S3_ENDPOINT_URL AWS_USE_FIPS_ENDPOINT "
      "AWS_USE_DUALSTACK_ENDPOINT",
      ENV_BIT(CLOUD_FAILURE_ACCESS) | ENV_BIT(CLOUD_FAILURE_NETWORK), 0,
      "name the store in the URL, or in AWS_ENDPOINT_URL" },
    { &S3_API, "AWS_S3_FORCE_PATH_STYLE AWS_S3_ADDRESSING_STYLE",
      ENV_BIT(CLOUD_FAILURE_ACCESS) | ENV_BIT(CLOUD_FAILURE_NETWORK), 0,
      "set chronik.remote.addressing (--addressing)" },
    { &S3_API, "SSL_CERT_FILE SSL_CERT_DIR CURL_CA_BUNDLE REQUESTS_CA_BUNDLE",
      ENV_BIT(CLOUD_FAILURE_CERTIFICATE), 0, "set AWS_CA_BUNDLE" },
    { &AZURE_API, "SSL_CERT_FILE SSL_CERT_DIR CURL_CA_BUNDLE REQUESTS_CA_BUNDLE",
      ENV_BIT(CLOUD_FAILURE_CERTIFICATE), 0, "set chronik.remote.truststore (--truststore)" },
    { &AZURE_API, "AZURE_STORAGE_KEY AZURE_STORAGE_SAS_TOKEN", ENV_BIT(CLOUD_FAILURE_ACCESS),
      ENV_BIT(CREDENTIALS_ENVIRONMENT), "remove the credentials from the settings" },
    { &AZURE_API,
      "AZURE_STORAGE_CONNECTION_STRING AZURE_STORAGE_ACCOUNT_KEY AZURE_STORAGE_ACCESS_KEY",
      ENV_BIT(CLOUD_FAILURE_ACCESS), 0, "put the account key alone into AZURE_STORAGE_KEY" },
    { &AZURE_API, "AZURE_FEDERATED_TOKEN_FILE", ENV_BIT(CLOUD_FAILURE_ACCESS),
      ENV_BIT(CREDENTIALS_WORKLOAD_IDENTITY),
      "for the workload identity, remove the other credentials" },
    { &AZURE_API, "AZURE_CLIENT_SECRET AZURE_CLIENT_CERTIFICATE_PATH IDENTITY_ENDPOINT",
      ENV_BIT(CLOUD_FAILURE_ACCESS), 0, "use a workload identity, a SAS or the account key" },
};

void cloud_env_note_ignored(struct cloud_env *env, struct bucket *bucket)
{
    for (size_t i = 0; i < countof(ENV_IGNORED); i++) {
        if (ENV_IGNORED[i].api != bucket->api) {
            continue;
        }
        const char *set = NULL;
        for (struct text names = text_of(ENV_IGNORED[i].names); names.len > 0 && set == NULL;) {
            struct text word = text_cut(&names, ' ');
            const char *name = arena_printf(&env->arena, "%.*s", TEXT_ARG(word)).data;
            set = cloud_env_get(env, NULL, name) != NULL ? name : NULL;
        }
        if (set == NULL || (ENV_IGNORED[i].used_by & ENV_BIT(bucket->credentials.source)) != 0) {
            continue;
        }
        for (unsigned failure = 0; failure < CLOUD_FAILURES; failure++) {
            if ((ENV_IGNORED[i].failures & ENV_BIT(failure)) != 0) {
                bucket->ignored[failure] =
                    arena_printf(&bucket->strings, "%.*s; %s is set, and is not used: %s",
                                 TEXT_ARG(bucket->ignored[failure]), set, ENV_IGNORED[i].remedy);
            }
        }
    }
}
