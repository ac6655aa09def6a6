/* docs/operate/config.md, from the table. */
#include <chronik/meta/config.h>

static void write_default(const struct config_def *def, struct buf *out)
{
    if (def->value == NULL) {
        buf_printf(out, "none");
    } else if (def->value[0] == '\0') {
        buf_printf(out, "empty");
    } else {
        buf_printf(out, "`%s`", def->value);
    }
}

static void write_allowed(const struct config_def *def, struct buf *out)
{
    struct buf allowed = { 0 };
    config_allowed(def, &allowed);
    buf_put(out, allowed.data, allowed.len);
    buf_release(&allowed);
    if (def->at_least != NULL) {
        buf_printf(out, ", from `%s`", def->at_least);
    }
    if (def->at_most != NULL) {
        buf_printf(out, ", up to `%s`", def->at_most);
    }
}

/* Where a topic's setting comes from, or when a broker's takes effect. */
static void write_third(const struct config_def *def, struct buf *out)
{
    static const char *const UPDATES[] = {
        [CONFIG_STATIC] = "at start",
        [CONFIG_PER_BROKER] = "at run time, per broker",
        [CONFIG_CLUSTER_WIDE] = "at run time",
    };
    if (def->scope == CONFIG_BROKER) {
        buf_printf(out, "%s", UPDATES[def->update]);
        return;
    }
    for (unsigned i = 0; i < CONFIG_SYNONYMS_MAX && def->synonyms[i].name != NULL; i++) {
        buf_printf(out, "%s`%s`", i > 0 ? ", else " : "", def->synonyms[i].name);
    }
}

static void write_row(const struct config_def *def, struct buf *out)
{
    buf_printf(out, "| `%s` | ", def->name);
    write_default(def, out);
    buf_printf(out, " | ");
    write_allowed(def, out);
    buf_printf(out, " | ");
    write_third(def, out);
    buf_printf(out, " | %s", def->doc);
    if (def->level > 0) {
        buf_printf(out, " Needs format level %d.", (int)def->level);
    }
    buf_printf(out, " |\n");
}

/* ---- subjects ---------------------------------------------------------------------------------*/

/* A broker's setting belongs to the first subject that has a prefix of its name. */
static const struct subject {
    const char *title;
    const char *prefixes[20];
} SUBJECTS[] = {
    { "Tiered storage", { "chronik.remote", "remote.", "log.local.", "log.remote." } },
    { "Topic policies", { "chronik.topic.policy." } },
    { "Disks",
      { "log.dir", "metadata.log.dir", "cordoned.", "chronik.drained.", "chronik.log.dirs.",
        "chronik.disk.", "chronik.io", "chronik.journal.", "chronik.scrub.", "replica.alter." } },
    { "Defaults for topics, retention and compaction",
      { "log.", "auto.create.", "delete.topic.", "default.replication.", "num.partitions",
        "min.insync.", "unclean.", "compression.", "message.", "chronik.clock." } },
    { "Listeners and connections",
      { "listener", "advertised.", "connection", "max.connection", "socket.", "num.network.",
        "chronik.network.", "chronik.proxy.", "chronik.admin.", "chronik.registry." } },
    { "TLS", { "ssl.", "chronik.authority", "chronik.certificate." } },
    { "Logins, ACLs and the audit trail",
      { "sasl.", "delegation.", "authorizer.", "allow.everyone.", "super.users", "chronik.secure",
        "chronik.first.", "chronik.oauth.", "chronik.audit." } },
    { "Share groups", { "group.share.", "share.", "errors." } },
    { "Streams groups", { "group.streams." } },
    { "Consumer groups and offsets", { "group.", "offset", "chronik.offsets." } },
    { "Producers and transactions", { "producer.", "transaction" } },
    { "Replication and mirrors",
      { "replica.", "follower.", "leader.", "auto.leader.", "mirror.", "chronik.leader.",
        "chronik.replica.", "chronik.move.", "chronik.mirror.", "chronik.slow." } },
    { "Limits and quotas",
      { "max.", "fetch.", "queued.", "quota.", "controller.quota.", "chronik.memory.",
        "chronik.tail.", "chronik.open.", "chronik.partitions." } },
    { "The node and its cluster", { "" } },
};

static const struct subject *subject_of(const struct config_def *def)
{
    for (const struct subject *subject = SUBJECTS;; subject++) {
        for (const char *const *prefix = subject->prefixes; *prefix != NULL; prefix++) {
            if (strncmp(def->name, *prefix, strlen(*prefix)) == 0) {
                return subject;
            }
        }
    }
}

/* ---- sections ---------------------------------------------------------------------------------*/

/* Writes a table of the settings that have an effect. Only brokers' settings have a subject. */
static void write_table(enum config_scope scope, const struct subject *subject, struct buf *out)
{
    size_t n;
    const struct config_def *table = config_table(scope, &n);
    buf_printf(out, "| setting | default | allowed | %s | description |\n|---|---|---|---|---|\n",
               scope == CONFIG_BROKER ? "takes effect" : "inherited from");
    for (const struct config_def *def = table; def < table + n; def++) {
        if (!def->hidden && def->unused == NULL &&
            (subject == NULL || subject == subject_of(def))) {
            write_row(def, out);
        }
    }
}

static void write_unused(enum config_scope scope, const char *owner, struct buf *out)
{
    size_t n;
    const struct config_def *table = config_table(scope, &n);
    for (const struct config_def *def = table; def < table + n; def++) {
        if (!def->hidden && def->unused != NULL) {
            buf_printf(out, "| `%s` | %s | ", def->name, owner);
            write_default(def, out);
            buf_printf(out, " | %s |\n", def->unused);
        }
    }
}

void config_document(struct buf *out)
{
    buf_printf(
        out,
        "# Settings\n\n"
        "Settings have Kafka's names and, with [some exceptions](differences.md#defaults), Kafka's "
        "defaults. The [glossary](../glossary.md) explains terms such as bucket, journal, manifest "
        "and voter. This page is generated from `include/chronik/meta/config.def` by `ninja -C "
        "build/check docs`.\n\n"
        "A node takes each value from the first source that sets it:\n\n"
        "1. the topic's own setting (`kafka-configs --entity-type topics`)\n"
        "2. the dynamic setting for this broker, and then for all brokers\n"
        "3. the command line\n"
        "4. the environment\n"
        "5. the properties file\n"
        "6. the default\n\n"
        "A request cannot set a setting until the cluster has the [format "
        "level](upgrading.md#until-the-level-is-raised) that the setting needs.\n\n"
        "In the properties file and the environment, a value may contain references. `${env:NAME}` "
        "stands for an environment variable, `${file:PATH:KEY}` for an entry of another properties "
        "file, and `${dir:PATH:FILE}` for the contents of a file. A variable or file with only one "
        "line loses its final line break. In the files of the tools, `sasl.password` and "
        "`basic.auth.user.info` keep the line break, with a warning, and the passwords of "
        "keystores are tried in both forms. The node resolves references at "
        "startup. Log messages and `--print-config` never show the resolved values.\n\n"
        "## Topics\n\n");
    write_table(CONFIG_TOPIC, NULL, out);
    buf_printf(out, "\n## Groups\n\n"
                    "Use `kafka-configs --entity-type groups`. The group need not exist yet.\n\n");
    write_table(CONFIG_GROUP, NULL, out);
    buf_printf(out, "\n## Brokers\n");
    for (size_t i = countof(SUBJECTS); i > 0; i--) { /* the general subjects come first */
        buf_printf(out, "\n### %s\n\n", SUBJECTS[i - 1].title);
        write_table(CONFIG_BROKER, &SUBJECTS[i - 1], out);
    }
    buf_printf(out, "\n## Settings without effect\n\n"
                    "These settings are accepted for compatibility. "
                    "The node logs a message when a request changes such a setting.\n\n"
                    "| setting | of a | default | why it has no effect |\n|---|---|---|---|\n");
    write_unused(CONFIG_TOPIC, "topic", out);
    write_unused(CONFIG_GROUP, "group", out);
    write_unused(CONFIG_BROKER, "broker", out);
}
