/* The daemon's configuration: the command line, the environment and the properties file.
 *
 *     flag > CHRONIKD_* > KAFKA_* > file > CHRONIKD_IMAGE_* > default
 *
 * CHRONIKD_IMAGE_* is for the defaults of container images, which every setting of the user
 * overrides. All sources are merged into one set of settings (meta/config.def), the static layer of
 * every later lookup; what the daemon needs before it serves is also kept in fields. All errors are
 * reported together, each with file and line, key, value and the allowed values. */
#ifndef CHRONIK_BROKER_OPTIONS_H
#define CHRONIK_BROKER_OPTIONS_H

#include <chronik/base/diag.h>
#include <chronik/io/forward_proxy.h>
#include <chronik/io/loop.h>
#include <chronik/io/net.h>
#include <chronik/meta/config.h>
#include <chronik/meta/formation.h>
#include <chronik/sasl/issuer.h>

/* Exit codes of the daemon (sysexits.h where there is one). */
enum {
    EXIT_CLEAN = 0,
    EXIT_FATAL = 1,        /* an inconsistency at run time */
    EXIT_USAGE = 2,        /* the command line cannot be understood */
    EXIT_UNAVAILABLE = 69, /* a port is taken, or the address is not ours */
    EXIT_STORAGE = 74,     /* a directory or file cannot be used */
    EXIT_CONFIG = 78,      /* a setting is wrong */
};

enum options_action {
    OPTIONS_SERVE,
    OPTIONS_CHECK,   /* --check-config: validate the settings */
    OPTIONS_PRINT,   /* --print-config: options_print() */
    OPTIONS_HELP,    /* --help: options_help() */
    OPTIONS_VERSION, /* --version */
    OPTIONS_DUMP,    /* --dump-log: print what a data directory holds (dump_log.c) */
    OPTIONS_RECOVER, /* --recover-voters (recover_voters.c) */
    OPTIONS_DISK,    /* --check-disk (check_disk.c) */
};

/* What --dump-log is to print. */
struct options_dump {
    char *dir;
    char *topic; /* of --partition; NULL: every partition */
    int32_t partition;
    bool records, json;
};

/* --restore and its flags; NULL: not given. */
struct options_restore {
    char *url, *cluster_id, *key_file;
    bool takes, is_partial, is_confirmed;
};

/* chronik.first.user */
struct options_user {
    char *name, *password; /* NULL: it is not set */
    enum sasl_mechanism mechanism;
    struct options_user *next; /* a credential that is created at the same time, or NULL */
};

struct options_message {
    enum diag_level level;
    char *text;
};

struct options_listener {
    char *name;    /* "PLAINTEXT" */
    char *host;    /* "": all addresses */
    uint16_t port; /* 0: any free port */
    char *advertised_host;
    uint16_t advertised_port; /* 0: the bound port */
    enum image_security security;
    bool is_registry;    /* it speaks HTTP, is the last listener, and is not advertised */
    bool borrows_logins; /* the registry's clients log in as on the other listeners */
    bool is_open;    /* PLAINTEXT and reachable from other machines, which gives them full access */
    struct tls *tls; /* NULL without TLS */
    struct text proxy_networks; /* the peers that send the PROXY protocol */

    /* The TLS_SETTINGS values if no keystore is set, so that the cluster's own authority certifies
     * this node; otherwise NULL. */
    struct text *tls_values;

    /* Authentication; all empty on a listener without SASL. */
    unsigned mechanisms;            /* set of 1 << enum sasl_mechanism */
    struct image_configs passwords; /* of PLAIN, by user */
    struct issuer_config issuer;    /* of OAuth tokens; its `place` is NULL if there is none */
    struct kerberos *kerberos;      /* NULL without GSSAPI */
    int64_t session_ms;             /* 0: no reauthentication */
};

struct options_voter {
    int32_t id;
    char *host;
    uint16_t port;
};

/* Returns NULL if there is no voter with this id. */
const struct options_voter *options_find_voter(const struct options_voter *voters, unsigned n,
                                               int64_t id);

struct options_address {
    char *host;
    uint16_t port;
};

/* Files in the data directory (membership/voters.c). */
#define VOTERS_FILE "chronik-voters"
#define SECRET_FILE "chronik-secret"

/* Also in the data directory: the certificates that clients have to trust (cluster_ca.c). */
#define AUTHORITY_FILE "authority.pem"

struct options {
    enum options_action action;
    struct image_configs settings; /* in canonical form; the layer config_layers.file */
    struct image_configs origins;  /* setting -> where it was set: "server.properties:12" */
    struct image_configs written;  /* setting -> its text before ${…} was expanded */
    struct image_configs foreign;  /* names that only Apache Kafka has, with their values */
    struct options_given *given;   /* the raw entries of all sources, while they are read */
    size_t n_given;

    int16_t level;    /* the highest supported; upgrade tests lower it */
    int32_t node_id;  /* -1: the directory's, else 1 */
    char *cluster_id; /* "": the directory's, else a random one */
    char *hostname;   /* this machine's host name */
    char **data_dirs; /* log.dirs; the one with the node's own files is put first */
    unsigned n_data_dirs;
    char *data_dir;                     /* that first one */
    char *metadata_dir;                 /* metadata.log.dir, or else data_dir */
    char *raft_dir;                     /* inside metadata_dir */
    struct options_listener *listeners; /* for clients; at least one */
    unsigned n_listeners;
    char **aliases; /* chronik.certificate.names, and the hosts of chronik.bootstrap.servers */
    unsigned n_aliases;
    struct options_listener *nodes; /* for the other nodes */
    bool nodes_default;             /* `nodes` is the default, not configured */
    struct options_voter *voters;   /* none: this node alone, or an observer */
    unsigned n_voters;
    /* Further addresses at which the node looks for its cluster. */
    struct options_address *seeds;
    unsigned n_seeds;
    enum formation_origin origin; /* according to the node's files */
    bool may_found, asks_to_join; /* see struct formation_facts */
    bool awaits_calls;            /* if it is empty and alone, it listens before it serves */
    char *secret;                 /* of the cluster; NULL: none */
    char *replaced_secret_file; /* the setting's value before an invitation replaced it, or NULL */
    char *secret_in_log_dir;    /* the file with the secret, if the loss of a disk takes it along */
    char *previous_secret;      /* the old secret, which some nodes may still have; NULL: none */
    char *jaas_file;            /* the path in KAFKA_OPTS, or NULL */
    const struct forward_proxy *http_proxy;
    struct arena http_proxy_arena;
    struct options_user first_user;
    /* The user that chronik.secure has put into super.users, or NULL. */
    const char *default_super_user;
    char *admin_host; /* NULL: no HTTP listener */
    uint16_t admin_port;
    bool admin_default; /* the admin address is the default: a port in use is no error */
    enum loop_backend io;
    bool log_json;
    uint8_t log_levels[DIAG_MODULE_COUNT]; /* enum diag_level */

    struct options_message *messages; /* errors, warnings, notes, in order */
    size_t n_messages;
    bool strict;         /* --strict: an unknown setting is an error */
    bool dev;            /* --dev */
    bool accept_loss;    /* --accept-loss */
    bool without_remote; /* --without-remote-storage */
    char *file;          /* the properties file; NULL: none */
    bool is_file_found;  /* `file` is mounted into the image, and was not an argument */
    struct options_dump dump;
    struct options_restore restore;
    char *disk_dir;        /* of --check-disk; NULL: none */
    bool is_in_image;      /* the process runs in the container image */
    char *recover_cluster; /* --cluster-id of --recover-voters; NULL: only inspect */
};

/* Returns true if the settings send the node to an existing cluster that it has not founded. */
static inline bool options_join(const struct options *o)
{
    return !o->may_found && o->origin != ORIGIN_FOUNDED;
}

/* Returns true if the settings identify a cluster, so that an empty node can wait for its calls. */
static inline bool options_expect_calls(const struct options *o)
{
    return o->cluster_id[0] != '\0' && o->secret != NULL;
}

/* The inputs of options_read(). */
struct options_source {
    int argc;
    char **argv;
    char *const *env;     /* "NAME=value", NULL at the end */
    const char *hostname; /* advertised by a listener on every address */

    /* Resolves a host; may block. If NULL, hosts are judged by their text alone. */
    enum host_locality (*place)(const char *host);
};

/* Reads all sources. Returns 0, or the exit code with the reasons in `messages`. Call
 * options_release() in either case. */
int options_read(struct options *options, const struct options_source *source);
void options_release(struct options *options);

/* Visits the files from which listeners get keys and certificates: those that their ssl.… settings
 * name, directly or as ${file:…} or ${dir:…}. A file may be visited more than once. */
void options_each_key_file(const struct options *options,
                           void (*visit)(void *arg, const char *path), void *arg);

/* Returns true for a loopback address or "localhost", without a DNS lookup. */
bool options_is_loopback(struct text host);

/* Overwrites the passwords on a command line, which all users of the machine can see (ps). */
void options_hide_passwords(int argc, char **argv);

/* The configuration layers of a broker that has no dynamic settings yet. */
static inline struct config_layers options_layers(const struct options *options)
{
    return (struct config_layers){ .file = &options->settings };
}

/* Returns where a setting was made: "server.properties:12", "KAFKA_NODE_ID", or "the default". */
const char *options_origin(const struct options *o, const char *name);

/* Appends all effective settings as a properties file, each with its origin, and without
 * secrets. */
void options_print(const struct options *options, struct buf *out);

/* Appends the text of --help. */
void options_help(struct buf *out);

#endif
