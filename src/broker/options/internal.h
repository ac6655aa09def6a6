/* Declarations that are private to the options reader. */
#ifndef CHRONIK_SRC_BROKER_OPTIONS_INTERNAL_H
#define CHRONIK_SRC_BROKER_OPTIONS_INTERNAL_H

#include <chronik/broker/options.h>
#include <chronik/sasl/jaas.h>
#include <ctype.h>

#define VOTERS "controller.quorum.voters"
#define SEEDS  "controller.quorum.bootstrap.servers"

/* Prefixes the address of --listen HOST:PORT, whose listener is later named after its protocol. */
#define NAMELESS "://"

/* One raw setting from a source. */
struct options_given {
    char *where; /* for messages: "server.properties:12", "KAFKA_LOG_DIRS", "--listen" */
    char *name, *value;
    bool has_references; /* ${env:…} and similar references are expanded in it */
};

/* Collects a raw setting until all sources are read; a later one overrides an earlier one. */
void options_give(struct options *o, const char *where, struct text name, struct text value,
                  bool refers);

/* Drops the raw settings from the index `first` on. */
void options_forget_given(struct options *o, size_t first);

/* Returns the last raw value of a setting, or NULL. */
const char *options_given_value(const struct options *o, const char *name);

/* Adds a message. An error makes options_read() fail. */
void options_log(struct options *o, enum diag_level level, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
bool options_failed(const struct options *o);

/* Collects the settings of the properties file; reports a file of another format. */
void options_read_file(struct options *o);

/* Collects the settings of an invitation, with the precedence of flags; reports a file that is no
 * invitation. */
void options_read_invitation(struct options *o, const char *path);

/* Remembers the configured secret file if `g` is the part of an invitation that replaces it. */
void options_note_replaced_secret(struct options *o, const struct options_given *g);

/* Collects the settings of the environment: CLUSTER_ID, then KAFKA_*, then CHRONIKD_*. */
void options_read_env(struct options *o, char *const *env);

/* Collects the defaults of a container image, CHRONIKD_IMAGE_*, which have the lowest
 * precedence. */
void options_read_image(struct options *o, char *const *env);

/* Refuses an unknown name that looks like an attempt to keep clients out. Returns false for other
 * names. */
bool options_refuse_unknown_guard(struct options *o, const char *where, struct text name,
                                  struct text value);

/* Returns the allocated path of a file in the container image, or NULL if there is no such file.
 * `dir` has no leading slash (options_mounts.c). */
char *options_find_mounted(char *const *env, const char *dir, const char *name);

/* Sets `file` to a properties file that is mounted as for one of Kafka's images. */
void options_find_file(struct options *o, char *const *env);

/* Sets log.dirs to a volume that is mounted as for one of Kafka's images. */
void options_choose_volume(struct options *o, char *const *env);

/* Reports volumes that the log directories, which come from `setting`, do not use. */
void options_check_volumes(struct options *o, char *const *env, const char *setting);

/* Bitnami's image (options_bitnami.c): its settings are read after all other variables, and its
 * users are derived after the listeners' own users. */
bool options_is_bitnami_variable(struct text variable);
void options_read_bitnami(struct options *o, char *const *env);
void options_derive_bitnami(struct options *o, char *const *env);

/* Sets cluster.id from Bitnami's variable, unless the data has another id (options_cluster.c). */
void options_default_cluster_id(struct options *o, char *const *env);

/* Sets `jaas_file` and the path of krb5.conf from Java's options (options_jaas_file.c). */
void options_read_java_properties(struct options *o, char *const *env);

struct options_jaas_entry {
    struct text line;     /* for jaas_read(); null if there is no entry */
    bool has_own_section; /* "listener.KafkaServer" exists, and so hides "KafkaServer" */
    int error;            /* of reading the file */
};

/* Finds a listener's entry for a login module in the JAAS file. */
struct options_jaas_entry options_find_jaas_entry(const struct options *o, const char *listener,
                                                  const char *module, struct arena *arena);

/* Appends a credential to `first_user`, unless the user already has one for the mechanism. */
void options_add_first_user(struct options *o, struct text name, struct text password,
                            enum sasl_mechanism mechanism);

static inline bool options_contains(struct text t, const char *part)
{
    return t.len > 0 && memmem(t.data, t.len, part, strlen(part)) != NULL;
}

static inline void options_lower(char *name, size_t len)
{
    for (size_t i = 0; i < len; i++) {
        name[i] = (char)tolower((uint8_t)name[i]);
    }
}

/* Sets the data directories and the Raft directory (options_dirs.c). */
void options_derive_directories(struct options *o, char *const *env);

/* Sets the voters of Kafka's dynamic quorum, if this node was among them (options_kraft.c). */
void options_take_kraft_voters(struct options *o);

/* Refuses a joining node whose KRaft metadata has a format that this release cannot read. */
void options_check_kraft_log(struct options *o);

/* Returns true if process.roles has the role. */
bool options_has_role(const struct options *o, const char *role);

/* Validates all raw settings, and stores them in `settings`. */
void options_validate(struct options *o, char *const *env);

/* Appends the value with ${env:NAME}, ${file:PATH:KEY} and ${dir:PATH:FILE} expanded. Returns false
 * if a reference cannot be resolved; `out` then has the error message. */
bool options_resolve(const struct options *o, char *const *env, struct text value, struct buf *out);

/* Logs one message that lists the settings without effect in chronikd. */
void options_note_unused(struct options *o);

/* Fills the fields from the settings. */
void options_derive(struct options *o, const struct options_source *source);

/* Fills `listeners`, `nodes` and `voters` from the settings. If `node_id` is not set, it is taken
 * from a lone voter. */
void options_derive_endpoints(struct options *o, const char *hostname);

/* Returns true if a certificate is the login that the listener demands. */
bool options_requires_certificate(const struct options *o, const struct options_listener *l);

/* Compares names of listeners or protocols, ignoring case. */
bool options_same_name(struct text a, struct text b);

/* Returns true if the listener of that name is for other nodes. */
bool options_is_for_nodes(const struct options *o, struct text name);

/* Return true if a listener with this protocol uses TLS; and if it uses SASL. */
static inline bool options_encrypts(enum image_security security)
{
    return security == IMAGE_SSL || security == IMAGE_SASL_SSL;
}

static inline bool options_wants_login(enum image_security security)
{
    return security == IMAGE_SASL_PLAINTEXT || security == IMAGE_SASL_SSL;
}

/* Reads the authentication settings of the SASL listeners. */
void options_derive_logins(struct options *o);

/* Returns a setting's value for a listener, and the name under which it is set: the listener's own,
 * with `between` ("plain." or "") before the setting, or else the general one. */
struct text options_of_listener(const struct options *o, const struct options_listener *l,
                                const char *between, enum broker_setting setting,
                                const char **ret_name);

/* Like options_of_listener(), but the listener's setting without `between` counts, too. */
struct text options_of_mechanism(const struct options *o, const struct options_listener *l,
                                 const char *between, enum broker_setting setting,
                                 const char **ret_name);

/* Opens a listener's keytab; `jaas` is its parsed sasl.jaas.config. Without a keytab, the listener
 * offers its other mechanisms only. */
void options_derive_kerberos(struct options *o, struct options_listener *l, struct jaas jaas);

/* For a listener without sasl.enabled.mechanisms, where Kafka would offer GSSAPI. */
void options_warn_of_unused_keytab(struct options *o, const struct options_listener *l);

/* Reads a listener's OAuth issuer; `jaas` is the parsed value of the setting `jaas_name`. */
void options_derive_tokens(struct options *o, struct options_listener *l, const char *jaas_name,
                           const struct jaas *jaas);

/* Validates the authorizer's settings. */
void options_check_rules(struct options *o);

/* options_remote.c */
void options_check_remote(struct options *o);

/* Reads the keys and certificates of the TLS listeners, whose other fields must be set. */
void options_derive_tls(struct options *o);

/* Rejects settings that describe a cluster which would not form. */
void options_check_cluster(struct options *o, const struct options_source *source);

/* Returns true if chronikd has served from the data directory, in a cluster of any size. A
 * directory that only Kafka has used does not count. */
bool options_have_served(const struct options *o);

/* A setting's effective value. */
struct text options_get(const struct options *o, enum broker_setting setting);

/* Returns true if the setting comes from any source but the container image. */
bool options_is_set(const struct options *o, enum broker_setting setting);

/* Returns the value of a setting that only Apache Kafka has; null if it is not set. */
struct text options_foreign(const struct options *o, const char *name);

static inline bool options_is_secure(const struct options *o)
{
    return text_is(options_get(o, SETTING_CHRONIK_SECURE), "true");
}

/* Applies a default of chronik.secure to a setting that is not set explicitly. */
void options_secure(struct options *o, enum broker_setting setting, struct text value);

/* Reports "where: name=value: problem"; options_refuse() does so as an error. */
void options_complain(struct options *o, enum diag_level level, const char *name, const char *fmt,
                      ...) __attribute__((format(printf, 4, 5)));
#define options_refuse(o, name, ...) options_complain(o, DIAG_ERROR, name, __VA_ARGS__)

/* The variable's value, or NULL. */
const char *options_env(char *const *env, const char *name);

#endif
