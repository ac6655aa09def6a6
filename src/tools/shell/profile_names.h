/* The names of a client's settings, in Java's spelling and in librdkafka's. Results are valid until
 * admin_reset(). */
#ifndef CHRONIK_TOOLS_SHELL_PROFILE_NAMES_H
#define CHRONIK_TOOLS_SHELL_PROFILE_NAMES_H

#include "shell.h"

/* The last line of a setting, as it is written. All fields are zero if there is no such line. */
struct profile_entry {
    struct text name, value;
    unsigned line;
};
struct profile_entry profile_entry(struct shell *shell, struct text content, const char *name);

/* Returns true for a setting of TLS, of a login, or of the resolution of addresses. */
bool profile_is_for_connections(struct text name);

enum profile_feature {
    PROFILE_ANY = 0,
    PROFILE_TLS = 1,
    PROFILE_SASL = 2,
    PROFILE_PASSWORD = 4,
    PROFILE_KERBEROS = 8,
    PROFILE_KEYTAB = 16,
    PROFILE_OAUTH = 32,
};

/* Warns of each such setting in `shell->settings` that has no effect with these features. */
void profile_warn_of_unused(struct shell *shell, unsigned features);

/* Returns the message with the names of settings as `shell->settings` spells them. */
const char *profile_respell(struct shell *shell, const char *message);

#endif
