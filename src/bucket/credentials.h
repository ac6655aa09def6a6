/* The keys that sign requests: fixed ones, or temporary ones from a file or a service. */
#ifndef CHRONIK_SRC_BUCKET_CREDENTIALS_H
#define CHRONIK_SRC_BUCKET_CREDENTIALS_H

#include "cloud_env.h"

#include <chronik/io/http_client.h>
#include <chronik/io/job.h>

enum credentials_source {
    CREDENTIALS_NONE,
    CREDENTIALS_SETTINGS,
    CREDENTIALS_ENVIRONMENT,
    CREDENTIALS_PROFILE, /* this one and the following are renewed */
    CREDENTIALS_WEB_IDENTITY,
    CREDENTIALS_CONTAINER,
    CREDENTIALS_INSTANCE,
    CREDENTIALS_WORKLOAD_IDENTITY, /* this one and the following are Azure's */
    CREDENTIALS_MANAGED_IDENTITY,
};

/* NULL: there is none. Azure has just one of `secret`, `token` and `sas`. */
struct credentials_keys {
    char *access;
    char *secret; /* of Azure: the account key, in base64 */
    char *token;  /* of a session; of Azure: a bearer token */
    char *sas;    /* a shared access signature, as a query */
};

struct credentials_fetch;

struct credentials {
    /* Set by the owner. `changed` runs when a fetch has ended, whatever its result. */
    struct loop *loop;
    struct http_client *http;
    void (*changed)(struct credentials *credentials);

    enum credentials_source source;
    struct credentials_keys keys;
    unsigned generation;                 /* counts the sets of keys */
    char *problem;                       /* why the last fetch failed, or NULL */
    int64_t sas_start_ms, sas_expiry_ms; /* Unix time; 0: not stated */

    /* Of keys that are renewed: */
    struct arena strings;
    const char *endpoint, *token_file, *authorization;
    const char *form; /* is posted with the content of the token file at its end; or NULL */
    struct aws_profile_source profile;
    struct credentials_fetch *fetch; /* in progress, or NULL */
    uint64_t renew_ns, expires_ns;
};

/* Chooses the source for S3, and sends nothing. Returns 0, or -EINVAL with a message in `why`. */
int credentials_init(struct credentials *credentials, struct cloud_env *env, const char *region,
                     struct buf *why);

/* Free the HTTP client first. A zeroed struct is fine. */
void credentials_release(struct credentials *credentials);

/* Call it before each request: it begins a fetch if one is due. Returns false if the request has to
 * wait for `changed`. Otherwise there are keys, or a `problem`, or the source needs none. */
bool credentials_prepare(struct credentials *credentials);

/* The store has refused the keys of that generation. Returns true if there may be newer ones. */
bool credentials_reject(struct credentials *credentials, unsigned generation);

/* Returns the source in words; NULL for CREDENTIALS_NONE. */
const char *credentials_describe(const struct credentials *credentials);

/* Takes the keys from the last response of a fetch. Returns false if it has none. */
bool credentials_accept(struct credentials *credentials, const struct http_response *response);

/* Returns what is wrong with the URL of a service for credentials, or NULL. */
const char *credentials_check_endpoint(struct text url);

/* Like credentials_init(), for Azure. Returns what is wrong, or NULL. */
const char *azure_credentials_init(struct credentials *credentials, struct cloud_env *env);

static inline const char *aws_domain(const char *region)
{
    return strncmp(region, "cn-", 3) == 0 ? "amazonaws.com.cn" : "amazonaws.com";
}

#endif
