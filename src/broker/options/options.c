/* The command line, and the order in which the sources are read.
 *
 * The command line is parsed first: actions, the name of the properties file, and settings under
 * short names (--listen) or their own (--override). Then the sources are collected in rising
 * precedence: the container image, --dev, the file, the environment, the flags. A malformed command
 * line fails at once with EXIT_USAGE; invalid settings are gathered, and fail with EXIT_CONFIG. */
#include "internal.h"

#include <chronik/io/kerberos.h>
#include <chronik/base/version.h>
#include <chronik/io/tls.h>
#include <chronik/meta/features.h>
#include <chronik/storage/kafka_files.h>

#include <stdio.h>

/* ---- the flags --------------------------------------------------------------------------------*/

enum flag_kind {
    FLAG_SETTING,  /* takes a value: the setting */
    FLAG_OVERRIDE, /* takes key=value */
    FLAG_CONFIG,   /* takes the name of the properties file */
    FLAG_ACTION,
    FLAG_STRICT,
    FLAG_SWITCH, /* sets the setting to true */
    FLAG_DEV,
    FLAG_ACCEPT_LOSS,
    FLAG_WITHOUT_REMOTE,
    FLAG_DUMP,      /* takes a directory */
    FLAG_DISK,      /* takes a directory */
    FLAG_PARTITION, /* takes topic-number */
    FLAG_RECORDS,
    FLAG_JSON,
    FLAG_CLUSTER, /* takes a cluster id */
    FLAG_RESTORE,
    FLAG_RESTORE_CLUSTER,
    FLAG_RESTORE_KEY,
    FLAG_RESTORE_PARTIAL,
    FLAG_TAKE,
    FLAG_YES,
    FLAG_LEVEL, /* takes a format level */
};

struct flag {
    /* `value` names the argument in --help; NULL if the flag takes none. */
    const char *name, *value;
    enum flag_kind kind;
    const char *setting; /* of FLAG_SETTING */
    enum options_action action;
    const char *help; /* NULL: the flag is only for tests */
};

static const struct flag FLAGS[] = {
    { "--node-id", "N", FLAG_SETTING, "node.id", 0,
      "Set this node's id in the cluster (node.id)." },
    { "--data-dir", "DIR", FLAG_SETTING, "log.dirs", 0,
      "Store the data in these comma-separated log directories (log.dirs)." },
    { "--listen", "HOST:PORT", FLAG_SETTING, "listeners", 0,
      "Listen for clients at this address (listeners)." },
    { "--peers", "ID@HOST:PORT,...", FLAG_SETTING, "controller.quorum.voters", 0,
      "List the nodes that form the cluster, including this node." },
    { "--join", "HOST:PORT,...|@FILE", FLAG_SETTING, "controller.quorum.bootstrap.servers", 0,
      "Join a running cluster. Give the controller listeners of any of its nodes, or a file "
      "written by `chronikctl invite`." },
    { "--secure", NULL, FLAG_SWITCH, "chronik.secure", 0,
      "Require TLS, authentication and ACLs for clients." },
    { "--without-remote-storage", NULL, FLAG_WITHOUT_REMOTE, NULL, 0,
      "Adopt Apache Kafka's log directories, although the records that exist only in Kafka's "
      "remote storage will be missing." },
    { "--config", "FILE", FLAG_CONFIG, NULL, 0, "Read the settings from this properties file." },
    { "--override", "KEY=VALUE", FLAG_OVERRIDE, NULL, 0,
      "Set any setting. This flag may be repeated." },
    { "--strict", NULL, FLAG_STRICT, NULL, 0, "Treat an unknown setting as an error." },
    { "--dev", NULL, FLAG_DEV, NULL, 0,
      "Use little memory and disk space, for development and tests." },
    { "--io", "auto|uring|threads", FLAG_SETTING, "chronik.io", 0,
      "Choose io_uring or a thread pool for file I/O." },
    { "--log-format", "text|json", FLAG_SETTING, "chronik.log.format", 0,
      "Set the format of log messages." },
    { "--log-level", "LEVEL[,MODULE=LEVEL...]", FLAG_SETTING, "chronik.log.level", 0,
      "Set the log level: error, warn, info or debug." },
    { "--copy", NULL, FLAG_SWITCH, "chronik.copy", 0,
      "Start a copy of a cluster from snapshots or a bucket. A copy never contacts the original's "
      "nodes, and only reads the bucket." },
    { "--restore", "URL", FLAG_RESTORE, "chronik.remote", 0,
      "On new nodes, restore a cluster's topics and users from its bucket." },
    { "--take", NULL, FLAG_TAKE, NULL, 0,
      "With --restore, replace the old cluster. The new cluster deletes the old cluster's objects "
      "when they expire." },
    { "--restore-cluster", "ID", FLAG_RESTORE_CLUSTER, NULL, 0,
      "With --restore, select the cluster if the bucket has several clusters." },
    { "--restore-key", "FILE|none", FLAG_RESTORE_KEY, NULL, 0,
      "With --restore, read the key that `chronikctl remote key` printed in the old cluster. The "
      "value none restores no users." },
    { "--restore-partial", NULL, FLAG_RESTORE_PARTIAL, NULL, 0,
      "With --restore, give up the partitions whose manifests (lists of segments) are lost, and "
      "restore the other partitions." },
    { "--yes", NULL, FLAG_YES, NULL, 0, "With --restore, do not ask for confirmation." },
    { "--check-config", NULL, FLAG_ACTION, NULL, OPTIONS_CHECK, "Check the settings." },
    { "--print-config", NULL, FLAG_ACTION, NULL, OPTIONS_PRINT,
      "Print the effective settings and their sources." },
    { "--check-disk", "DIR", FLAG_DISK, NULL, OPTIONS_DISK,
      "Measure the disk for ten seconds, and report the expected performance." },
    { "--dump-log", "DIR", FLAG_DUMP, NULL, OPTIONS_DUMP,
      "Print the contents of a log directory, even while its broker runs. Exit code 1 means that "
      "the directory is damaged." },
    { "--partition", "TOPIC-N", FLAG_PARTITION, NULL, 0,
      "With --dump-log, print only this partition." },
    { "--records", NULL, FLAG_RECORDS, NULL, 0,
      "With --dump-log, also print keys, values and headers." },
    { "--json", NULL, FLAG_JSON, NULL, 0, "With --dump-log, print one JSON object per line." },
    { "--version", NULL, FLAG_ACTION, NULL, OPTIONS_VERSION, "Print the version." },
    { "--help", NULL, FLAG_ACTION, NULL, OPTIONS_HELP, "Print a summary of the flags." },
    { "--accept-loss", NULL, FLAG_ACCEPT_LOSS, NULL, 0,
      "Start although a disk or the metadata is lost or outdated. This flag is not limited to the "
      "losses of one plan, so remove it after use." },
    { "--recover-voters", NULL, FLAG_ACTION, NULL, OPTIONS_RECOVER,
      "Print this stopped node's metadata state and exit. Use this flag when a majority of the "
      "controller quorum is permanently lost." },
    { "--cluster-id", "ID", FLAG_CLUSTER, NULL, 0,
      "With --recover-voters, make this node the only voter." },
    { "--test-level", "N", FLAG_LEVEL, NULL, 0, NULL },
};

/* The first flag of each section of --help, and the heading of that section. */
static const char *const FLAG_SECTIONS[][2] = {
    { "--node-id", "Node and cluster" },
    { "--config", "Settings" },
    { "--copy", "Starting from a backup" },
    { "--check-config", "Checks and information (no broker is started)" },
    { "--accept-loss", "Equivalents of `chronikctl recover DIR --apply PLAN`" },
};

/* What --dev sets; every other setting overrides it. */
static const char *const DEV[][2] = {
    { "chronik.memory.bytes", "268435456" },
    { "chronik.journal.bytes", "67108864" },
    { "chronik.disk.reserve.bytes", "0" },
    { "group.initial.rebalance.delay.ms", "0" },
};

static int usage(struct options *o, const char *problem, const char *argument)
{
    options_log(o, DIAG_ERROR, "%s: %s. `chronikd --help` lists all flags.", argument, problem);
    return EXIT_USAGE;
}

static int take_file(struct options *o, const char *name)
{
    if (o->file != NULL) {
        return usage(o, "there is a properties file already", name);
    }
    o->file = mem_strdup(name);
    return 0;
}

static int take_override(struct options *o, const char *value)
{
    struct text rest = text_of(value), key = text_cut(&rest, '=');
    if (rest.data == NULL || key.len == 0) {
        return usage(o, "is not KEY=VALUE", value);
    }
    options_give(o, "--override", key, rest, false);
    return 0;
}

static void take_setting(struct options *o, const struct flag *flag, const char *value)
{
    char listener[300];
    if (value[0] == '@' && strcmp(flag->name, "--join") == 0) {
        options_read_invitation(o, value + 1);
        return;
    }
    if (strcmp(flag->setting, "listeners") == 0 && strstr(value, "://") == NULL) {
        snprintf(listener, sizeof listener, NAMELESS "%s", value);
        value = listener;
    }
    options_give(o, flag->name, text_of(flag->setting), text_of(value), false);
}

static int take_partition(struct options *o, const char *value)
{
    struct log_dir_name name;
    if (!log_dir_parse(text_of(value), &name) || name.state != LOG_DIR_LIVE) {
        return usage(o, "is not TOPIC-NUMBER", value);
    }
    free(o->dump.topic);
    o->dump.topic = text_dup(name.topic);
    o->dump.partition = name.partition;
    return 0;
}

/* The node then supports only the format levels of an earlier release. */
static int take_level(struct options *o, const char *value)
{
    int64_t level;
    if (!text_to_i64(text_of(value), &level) || level < 1 || level > LEVEL_MAX) {
        return usage(o, "is not a format level of this release", value);
    }
    o->level = (int16_t)level;
    return 0;
}

static int take_string(char **to, const char *value)
{
    free(*to);
    *to = mem_strdup(value);
    return 0;
}

static int take_flag(struct options *o, const struct flag *flag, const char *value)
{
    switch (flag->kind) {
    case FLAG_SETTING:
        take_setting(o, flag, value);
        return 0;
    case FLAG_OVERRIDE:
        return take_override(o, value);
    case FLAG_CONFIG:
        return take_file(o, value);
    case FLAG_ACTION:
        o->action = flag->action;
        return 0;
    case FLAG_SWITCH:
        options_give(o, flag->name, text_of(flag->setting), text_of("true"), false);
        return 0;
    case FLAG_STRICT:
        o->strict = true;
        return 0;
    case FLAG_DEV:
        o->dev = true;
        return 0;
    case FLAG_ACCEPT_LOSS:
        o->accept_loss = true;
        return 0;
    case FLAG_WITHOUT_REMOTE:
        o->without_remote = true;
        return 0;
    case FLAG_DUMP:
        o->action = flag->action;
        return take_string(&o->dump.dir, value);
    case FLAG_DISK:
        o->action = flag->action;
        return take_string(&o->disk_dir, value);
    case FLAG_PARTITION:
        return take_partition(o, value);
    case FLAG_RECORDS:
        o->dump.records = true;
        return 0;
    case FLAG_JSON:
        o->dump.json = true;
        return 0;
    case FLAG_CLUSTER:
        return take_string(&o->recover_cluster, value);
    case FLAG_RESTORE:
        take_setting(o, flag, value);
        return value[0] != '\0' ? take_string(&o->restore.url, value)
                                : usage(o, "needs a value", flag->name);
    case FLAG_RESTORE_CLUSTER:
        return take_string(&o->restore.cluster_id, value);
    case FLAG_RESTORE_KEY:
        return take_string(&o->restore.key_file, value);
    case FLAG_RESTORE_PARTIAL:
        o->restore.is_partial = true;
        return 0;
    case FLAG_TAKE:
        o->restore.takes = true;
        return 0;
    case FLAG_YES:
        o->restore.is_confirmed = true;
        return 0;
    case FLAG_LEVEL:
        return take_level(o, value);
    }
    return 0;
}

static const struct flag *find_flag(struct text name)
{
    for (unsigned i = 0; i < countof(FLAGS); i++) {
        if (text_is(name, FLAGS[i].name)) {
            return &FLAGS[i];
        }
    }
    return NULL;
}

/* "--flag value", "--flag=value", "--flag", or the properties file. */
static int parse_arguments(struct options *o, int argc, char **argv)
{
    for (int i = 1; i < argc; i++) {
        struct text rest = text_of(argv[i]);
        if (argv[i][0] != '-') {
            int error = take_file(o, argv[i]);
            if (error != 0) {
                return error;
            }
            continue;
        }
        const struct flag *flag = find_flag(text_cut(&rest, '='));
        const char *value = rest.data;
        if (flag == NULL) {
            return usage(o, "unknown flag", argv[i]);
        }
        if (flag->value == NULL && value != NULL) {
            return usage(o, "takes no value", argv[i]);
        }
        if (flag->value != NULL && value == NULL && i + 1 == argc) {
            return usage(o, "needs a value", argv[i]);
        }
        if (flag->value != NULL && value == NULL) {
            value = argv[++i];
        }
        int error = take_flag(o, flag, value);
        if (error != 0) {
            return error;
        }
    }
    return 0;
}

/* ---- all together -----------------------------------------------------------------------------*/

static int read_all(struct options *o, const struct options_source *source)
{
    int error = parse_arguments(o, source->argc, source->argv);
    if (error != 0 || o->action == OPTIONS_HELP || o->action == OPTIONS_VERSION ||
        o->action == OPTIONS_DUMP || o->action == OPTIONS_DISK) {
        return error;
    }
    if (o->dump.topic != NULL || o->dump.records || o->dump.json) {
        return usage(o, "goes with --dump-log only",
                     o->dump.topic     ? "--partition"
                     : o->dump.records ? "--records"
                                       : "--json");
    }
    if (o->recover_cluster != NULL && o->action != OPTIONS_RECOVER) {
        return usage(o, "goes with --recover-voters only", "--cluster-id");
    }
    const char *stray = o->restore.cluster_id != NULL ? "--restore-cluster"
                        : o->restore.key_file != NULL ? "--restore-key"
                        : o->restore.is_partial       ? "--restore-partial"
                        : o->restore.takes            ? "--take"
                        : o->restore.is_confirmed     ? "--yes"
                                                      : NULL;
    if (stray != NULL && o->restore.url == NULL) {
        return usage(o, "goes with --restore only", stray);
    }

    /* The command line is parsed first, since it names the file, but has the highest precedence:
     * its settings are moved behind those of all other sources. */
    char *const *env = source->env;
    struct options_given *flags = o->given;
    size_t n_flags = o->n_given;
    o->given = NULL;
    o->n_given = 0;
    options_read_image(o, env);
    for (unsigned i = 0; o->dev && i < countof(DEV); i++) {
        options_give(o, "--dev", text_of(DEV[i][0]), text_of(DEV[i][1]), false);
    }
    if (o->file == NULL) {
        options_find_file(o, env);
    }
    if (o->file != NULL) {
        options_read_file(o);
    }
    options_read_env(o, env);
    if (n_flags > 0) {
        o->given = mem_realloc_array(o->given, o->n_given + n_flags, sizeof *o->given);
        memcpy(o->given + o->n_given, flags, n_flags * sizeof *flags);
        o->n_given += n_flags;
    }
    free(flags);

    options_validate(o, source->env);
    options_note_unused(o);
    options_derive(o, source);
    return options_failed(o) ? EXIT_CONFIG : 0;
}

int options_read(struct options *options, const struct options_source *source)
{
    *options = (struct options){ .level = LEVEL_MAX, .node_id = -1 };
    int error = read_all(options, source);
    options_forget_given(options, 0);
    free(options->given);
    options->given = NULL;
    return error;
}

static void release_listener(struct options_listener *l)
{
    free(l->name);
    free(l->host);
    free(l->advertised_host);
    config_set_release(&l->passwords);
    tls_unref(l->issuer.tls);
    free(l->issuer.place);
    kerberos_unref(l->kerberos);
    tls_unref(l->tls);
    free(l->tls_values);
}

void options_release(struct options *o)
{
    for (unsigned i = 0; i < o->n_listeners; i++) {
        release_listener(&o->listeners[i]);
    }
    if (o->nodes != NULL) {
        release_listener(o->nodes);
    }
    for (unsigned i = 0; i < o->n_voters; i++) {
        free(o->voters[i].host);
    }
    for (unsigned i = 0; i < o->n_seeds; i++) {
        free(o->seeds[i].host);
    }
    for (unsigned i = 0; i < o->n_aliases; i++) {
        free(o->aliases[i]);
    }
    for (size_t i = 0; i < o->n_messages; i++) {
        free(o->messages[i].text);
    }
    config_set_release(&o->settings);
    config_set_release(&o->origins);
    config_set_release(&o->foreign);
    config_set_release(&o->written);
    free(o->listeners);
    free(o->nodes);
    free(o->voters);
    free(o->seeds);
    free(o->aliases);
    free(o->messages);
    free(o->cluster_id);
    free(o->hostname);
    for (unsigned i = 0; i < o->n_data_dirs; i++) {
        free(o->data_dirs[i]);
    }
    free(o->data_dirs);
    free(o->metadata_dir);
    free(o->raft_dir);
    free(o->secret);
    free(o->previous_secret);
    free(o->secret_in_log_dir);
    free(o->replaced_secret_file);
    free(o->jaas_file);
    arena_release(&o->http_proxy_arena);
    while (o->first_user.next != NULL) {
        struct options_user *user = o->first_user.next;
        o->first_user.next = user->next;
        free(user->name);
        free(user->password);
        free(user);
    }
    free(o->first_user.name);
    free(o->first_user.password);
    free(o->admin_host);
    free(o->file);
    free(o->dump.dir);
    free(o->dump.topic);
    free(o->disk_dir);
    free(o->recover_cluster);
    free(o->restore.url);
    free(o->restore.cluster_id);
    free(o->restore.key_file);
    *o = (struct options){ .node_id = -1 };
}

static void options_help_flag(const struct flag *flag, struct buf *out)
{
    enum { TEXT_WIDTH = 74 };
    for (unsigned i = 0; i < countof(FLAG_SECTIONS); i++) {
        if (strcmp(FLAG_SECTIONS[i][0], flag->name) == 0) {
            buf_printf(out, "\n%s:\n", FLAG_SECTIONS[i][1]);
        }
    }
    buf_printf(out, flag->value != NULL ? "  %s %s\n" : "  %s\n", flag->name, flag->value);
    const char *rest = flag->help;
    while (strlen(rest) > TEXT_WIDTH) {
        const char *space = memrchr(rest, ' ', TEXT_WIDTH + 1);
        check(space != NULL);
        buf_printf(out, "      %.*s\n", (int)(space - rest), rest);
        rest = space + 1;
    }
    buf_printf(out, "      %s\n", rest);
}

void options_help(struct buf *out)
{
    buf_printf(out,
               "chronikd %s: a Kafka-compatible broker\n\n"
               "usage: chronikd [server.properties] [flags]\n\n"
               "Without arguments, chronikd runs a single node that listens on localhost:9092\n"
               "and stores its data in $STATE_DIRECTORY or ./data.\n",
               version_of_build);
    for (unsigned i = 0; i < countof(FLAGS); i++) {
        if (FLAGS[i].help != NULL) {
            options_help_flag(&FLAGS[i], out);
        }
    }
    buf_printf(out,
               "\nSettings have Kafka's names (docs/operate/config.md). You can also set them\n"
               "in the environment, as in KAFKA_NUM_PARTITIONS or CHRONIKD_NUM_PARTITIONS.\n"
               "Flags override the environment, which overrides the properties file.\n\n"
               "Examples:\n\n"
               "To start a cluster on the machines a, b and c, create a secret, copy it to\n"
               "every machine, and start each node with its own --node-id:\n"
               "  (umask 077; openssl rand -base64 32 > secret)\n"
               "  chronikd --node-id 1 --peers 1@a:9093,2@b:9093,3@c:9093 \\\n"
               "      --listen 0.0.0.0:9092 --override chronik.cluster.secret.file=secret\n\n"
               "To add a node to a running cluster:\n"
               "  chronikctl invite join.txt                       # on a cluster machine\n"
               "  chronikd --join @join.txt --listen 0.0.0.0:9092  # on the new machine\n\n"
               "Recovery (docs/operate/recovery.md):\n"
               "  chronikctl recover                   # show a cluster's problems and plans\n"
               "  chronikctl recover ./data            # show why a node refuses to start\n"
               "  chronikctl kept restore orders       # restore a deleted topic\n"
               "  chronikd --copy --data-dir snapshot  # start a copy of a single node\n");
}
