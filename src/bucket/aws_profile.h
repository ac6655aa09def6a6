/* A profile of the files that S3 clients share, ~/.aws/config and ~/.aws/credentials ("AWS SDKs and
 * Tools Reference Guide", shared configuration). */
#ifndef CHRONIK_SRC_BUCKET_AWS_PROFILE_H
#define CHRONIK_SRC_BUCKET_AWS_PROFILE_H

#include <chronik/base/arena.h>

struct aws_profile_source {
    const char *name;
    const char *config_file, *credentials_file; /* NULL: there is none */
};

enum aws_key {
    AWS_KEY_ACCESS,
    AWS_KEY_SECRET,
    AWS_KEY_TOKEN,
    AWS_KEY_REGION,
    AWS_KEY_ENDPOINT,
    AWS_KEY_SERVICES,
    AWS_KEY_ADDRESSING,
    AWS_KEY_CA_BUNDLE,
    AWS_KEY_TOKEN_FILE,
    AWS_KEY_ROLE, /* this one and the following are other sources of keys */
    AWS_KEY_PROCESS,
    AWS_KEY_SSO_ROLE,
    AWS_KEYS,
};

struct aws_profile {
    const char *values[AWS_KEYS]; /* NULL: not set */
    bool has_credentials;         /* of any kind, supported or not */
    const char *problem;          /* why the profile has no keys to sign with, or NULL */
};

/* Reads both files; the credentials file takes precedence. Strings are in the arena. Blocks; any
 * thread may call it. */
struct aws_profile aws_profile_load(const struct aws_profile_source *source, struct arena *arena);

#endif
