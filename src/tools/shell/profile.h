/* Profiles: named connection settings. Each is the properties file of a Kafka client,
 * ~/.config/chronikctl/NAME.properties; the file `current` in that directory names the one in
 * use. */
#ifndef CHRONIK_TOOLS_SHELL_PROFILE_H
#define CHRONIK_TOOLS_SHELL_PROFILE_H

#include "shell.h"

#include <chronik/sasl/jaas.h>

enum { PROFILE_MAX = 1 << 20 }; /* bytes */

#define PROFILE_SUFFIX    ".properties"
#define PROFILE_BOOTSTRAP "localhost:9092" /* without a profile */

/* Sets the bootstrap brokers, the login and `shell->tls`. Returns false after reporting a
 * file that cannot be used. */
bool profile_read(struct shell *shell, const struct cluster_choice *choice,
                  struct client_options *to);

/* The folder of the profiles; NULL if the home directory is unknown. */
const char *profile_folder(struct shell *shell);

/* Returns the profile's path, which need not exist, or NULL after reporting an invalid name. */
const char *profile_path(struct shell *shell, const char *name);

/* The name of the one in use; NULL: none is. */
const char *profile_current(struct shell *shell);

/* Returns true if the value of the setting must not be shown. */
bool profile_is_secret(struct text name);

/* The value of any setting in the file that was read; null if it is not there. A reference that
 * cannot be resolved is reported, and sets `shell->has_broken_reference`. The caller must stop,
 * instead of using a default. */
struct text profile_setting(struct shell *shell, const char *name);

/* Like profile_setting(), for the text of another file. */
struct text profile_setting_in(struct shell *shell, struct text content, const char *name);

/* Like profile_setting_in(), but sets `*why` instead of reporting a failure. */
struct text profile_lookup(struct shell *shell, struct text content, const char *name,
                           struct text *why);

/* Warns if a password ends in a line break. `source` names the password's setting. */
void profile_warn_of_line_break(struct shell *shell, const char *source, struct text password);

/* Reads these settings of a file. Returns false if it is unreadable. */
struct profile_summary {
    struct text bootstrap, protocol, user, truststore; /* null: not set */
    struct text content;                               /* of the file */
};
bool profile_summarize(struct shell *shell, const char *path, struct profile_summary *ret_summary);

/* Like profile_summarize(), for the text of a file. */
struct profile_summary profile_summarize_content(struct shell *shell, struct text content);

/* Like profile_summarize(), for the settings that apply if the command line names no cluster. An
 * invalid name of a profile is reported. */
bool profile_summarize_default(struct shell *shell, struct profile_summary *ret_summary);

/* Asks the bootstrap servers of `shell->profile` for the cluster's brokers, and caches the list. If
 * those servers are unreachable, replaces the shell's client with a client of the cached brokers.
 * Reports no failures: the command's first request does. */
void profile_brokers_connect(struct shell *shell, const struct client_options *options);

/* Replace and delete the cached brokers of a profile. Failures are ignored. */
void profile_brokers_save(struct shell *shell, const char *name,
                          const struct metadata_response *metadata);
void profile_brokers_forget(struct shell *shell, const char *name);

/* Sets `shell->tls` and `shell->trust` from the values and from librdkafka's further settings in
 * `shell->settings`. Returns null, or the fault. */
struct text profile_open_tls(struct shell *shell, struct text values[TLS_SETTINGS]);

/* Fills in a GSSAPI login from a file's content and its parsed sasl.jaas.config. Returns null, or
 * the fault. */
struct text profile_open_kerberos(struct shell *shell, struct text content, struct jaas jaas,
                                  struct client_login *to);

/* Like profile_open_kerberos(), for OAUTHBEARER. */
struct text profile_open_oauth(struct shell *shell, struct text content, const struct jaas *jaas,
                               struct client_login *to);

#endif
