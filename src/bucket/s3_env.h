/* What configures an S3 client, by precedence: its options, the environment, a profile. */
#ifndef CHRONIK_SRC_BUCKET_S3_ENV_H
#define CHRONIK_SRC_BUCKET_S3_ENV_H

#include "aws_profile.h"

#include <chronik/bucket/bucket.h>

/* Exists while a bucket is opened. All strings that it returns are in its arena. */
struct s3_env {
    const struct bucket_options *options;
    struct aws_profile_source source;
    struct aws_profile profile; /* empty if no profile applies */
    bool names_profile;         /* a variable asks for the keys of a profile */
    struct arena arena;
};

/* Reads the profile; blocks. */
void s3_env_init(struct s3_env *env, const struct bucket_options *options);
void s3_env_release(struct s3_env *env);

/* Returns `value` without white space at its ends; if that is empty, likewise the variable; else
 * NULL. Either may be NULL. */
const char *s3_env_get(struct s3_env *env, const char *value, const char *variable);

/* Like s3_env_get(), with the profile as the last resort. */
const char *s3_env_find(struct s3_env *env, const char *value, const char *variable,
                        enum aws_key key);

enum s3_failure { S3_FAILURE_ACCESS, S3_FAILURE_NETWORK, S3_FAILURE_CERTIFICATE, S3_FAILURES };

/* Fills in `bucket->ignored`, once the bucket has its source of credentials. */
void s3_env_note_ignored(struct s3_env *env, struct bucket *bucket);

#endif
