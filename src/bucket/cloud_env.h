/* What configures a client, by precedence: its options, the environment, and for S3 a profile. */
#ifndef CHRONIK_SRC_BUCKET_CLOUD_ENV_H
#define CHRONIK_SRC_BUCKET_CLOUD_ENV_H

#include "aws_profile.h"

#include <chronik/bucket/bucket.h>

/* Exists while a bucket is opened. All strings that it returns are in its arena. */
struct cloud_env {
    const struct bucket_options *options;
    const char *truststore; /* or NULL */
    struct aws_profile_source source;
    struct aws_profile profile; /* empty if no profile applies */
    bool names_profile;         /* a variable asks for the keys of a profile */
    struct arena arena;
};

/* Blocks. */
void cloud_env_load_profile(struct cloud_env *env);
void cloud_env_release(struct cloud_env *env);

/* Returns `value` without white space at its ends; if that is empty, likewise the variable; else
 * NULL. Either may be NULL. */
const char *cloud_env_get(struct cloud_env *env, const char *value, const char *variable);

/* Like cloud_env_get(), with the profile as the last resort. */
const char *cloud_env_find(struct cloud_env *env, const char *value, const char *variable,
                           enum aws_key key);

enum cloud_failure {
    CLOUD_FAILURE_ACCESS,
    CLOUD_FAILURE_NETWORK,
    CLOUD_FAILURE_CERTIFICATE,
    CLOUD_FAILURES
};

/* Fills in `bucket->ignored`, once the bucket has its source of credentials. */
void cloud_env_note_ignored(struct cloud_env *env, struct bucket *bucket);

#endif
