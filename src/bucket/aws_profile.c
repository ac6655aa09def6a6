/* Reads a profile from files of this form:
 *
 *     [profile archive]            in the credentials file: [archive]
 *     region = eu-west-1           # a comment
 *     services = own
 *     s3 =
 *       addressing_style = virtual
 *
 *     [services own]
 *     s3 =
 *       endpoint_url = https://store.example
 *
 * Other programs use the same files, so unknown lines are skipped. */
#include "aws_profile.h"

#include <chronik/base/encoding.h>
#include <chronik/io/file.h>
#include <ctype.h>
#include <errno.h>
#include <strings.h>

enum { AWS_PROFILE_FILE_MAX = 1 << 20 }; /* bytes */

static const char *const AWS_KEY_NAMES[AWS_KEYS] = {
    [AWS_KEY_ACCESS] = "aws_access_key_id",
    [AWS_KEY_SECRET] = "aws_secret_access_key",
    [AWS_KEY_TOKEN] = "aws_session_token",
    [AWS_KEY_REGION] = "region",
    [AWS_KEY_ENDPOINT] = "endpoint_url",
    [AWS_KEY_SERVICES] = "services",
    [AWS_KEY_ADDRESSING] = "addressing_style",
    [AWS_KEY_CA_BUNDLE] = "ca_bundle",
    [AWS_KEY_TOKEN_FILE] = "web_identity_token_file",
    [AWS_KEY_ROLE] = "role_arn",
    [AWS_KEY_PROCESS] = "credential_process",
    [AWS_KEY_SSO_ROLE] = "sso_role_name",
};

static struct text aws_profile_strip_comment(struct text line)
{
    for (size_t i = 0; i < line.len; i++) {
        if ((line.data[i] == '#' || line.data[i] == ';') &&
            (i == 0 || isblank((unsigned char)line.data[i - 1]))) {
            line.len = i;
        }
    }
    return text_visible(line);
}

static struct text aws_profile_unquote(struct text t)
{
    t = text_visible(t);
    bool is_quoted =
        t.len >= 2 && (t.data[0] == '"' || t.data[0] == '\'') && t.data[t.len - 1] == t.data[0];
    return is_quoted ? text_part(t.data + 1, t.len - 2) : t;
}

/* Returns true if the line is "[KIND NAME]", or "[NAME]" for a profile. */
static bool aws_profile_is_heading(struct text line, const char *kind, const char *name)
{
    text_cut(&line, '[');
    struct text heading = text_trim(text_cut(&line, ']'));
    if (strcmp(kind, "profile") == 0 && text_is(heading, name)) {
        return true;
    }
    return text_is(text_cut(&heading, ' '), kind) && text_is(aws_profile_unquote(heading), name);
}

static void aws_profile_read_section(struct aws_profile *profile, struct text file,
                                     const char *kind, const char *name, struct arena *arena)
{
    bool is_inside = false;
    size_t skipped_indent = SIZE_MAX; /* deeper lines are settings of another service than S3 */
    while (file.len > 0) {
        struct text raw = text_cut_line(&file), line = aws_profile_strip_comment(raw);
        if (text_starts_with(line, "[")) {
            is_inside = aws_profile_is_heading(line, kind, name);
            skipped_indent = SIZE_MAX;
            continue;
        }
        if (!is_inside || line.len == 0 || (size_t)(line.data - raw.data) > skipped_indent) {
            continue;
        }
        size_t indent = (size_t)(line.data - raw.data);
        struct text key = text_trim(text_cut(&line, '=')), value = aws_profile_unquote(line);
        skipped_indent = value.len == 0 && !text_is(key, "s3") ? indent : SIZE_MAX;
        for (size_t i = 0; i < AWS_KEYS && value.len > 0; i++) {
            if (key.len == strlen(AWS_KEY_NAMES[i]) &&
                strncasecmp(key.data, AWS_KEY_NAMES[i], key.len) == 0) {
                profile->values[i] = arena_printf(arena, "%.*s", TEXT_ARG(value)).data;
            }
        }
    }
}

static int aws_profile_read_file(struct aws_profile *profile, const char *path, const char *name,
                                 struct arena *arena)
{
    struct buf content = { 0 };
    int error = path != NULL ? file_load(path, AWS_PROFILE_FILE_MAX, &content) : -ENOENT;
    encoding_to_utf8(&content);
    struct text file = text_part((char *)content.data, content.len);
    aws_profile_read_section(profile, file, "profile", name, arena);
    if (profile->values[AWS_KEY_SERVICES] != NULL) {
        aws_profile_read_section(profile, file, "services", profile->values[AWS_KEY_SERVICES],
                                 arena);
    }
    buf_release(&content);
    return error;
}

struct aws_profile aws_profile_load(const struct aws_profile_source *source, struct arena *arena)
{
    struct aws_profile profile = { 0 };
    const char *name = source->name, *path = source->credentials_file;
    aws_profile_read_file(&profile, source->config_file, name, arena);
    int error = aws_profile_read_file(&profile, path, name, arena);
    size_t other = AWS_KEY_ROLE;
    while (other < AWS_KEYS && profile.values[other] == NULL) {
        other++;
    }
    profile.has_credentials = profile.values[AWS_KEY_ACCESS] != NULL || other < AWS_KEYS;

    /* Beside a role, keys only serve to assume it. */
    if (profile.values[AWS_KEY_ACCESS] != NULL && profile.values[AWS_KEY_SECRET] != NULL &&
        profile.values[AWS_KEY_ROLE] == NULL) {
        return profile;
    }
    struct text problem;
    if (other < AWS_KEYS) {
        problem = arena_printf(arena,
                               "%s of [%s] is not supported: have another program keep temporary "
                               "keys in a profile, and name that in AWS_PROFILE",
                               AWS_KEY_NAMES[other], name);
    } else if (path == NULL) {
        problem = text_of("HOME is not set: set AWS_SHARED_CREDENTIALS_FILE");
    } else if (error != 0) {
        problem = arena_printf(arena, "%s: %s: check AWS_SHARED_CREDENTIALS_FILE", path,
                               strerror(-error));
    } else {
        problem = arena_printf(arena,
                               "%s has no [%s] with aws_access_key_id and aws_secret_access_key: "
                               "check AWS_PROFILE",
                               path, name);
    }
    profile.problem = problem.data;
    return profile;
}
