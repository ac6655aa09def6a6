/* Names that the table does not have: Kafka's that mean nothing here, and typing errors. */
#include <chronik/meta/config.h>

struct known {
    const char *why, *name; /* one of the two */
};

static const char NO_LONGER_KAFKAS[] = "Kafka itself no longer has it.";

static const struct known KAFKA_ONLY[] = {
#define WHY(text)  { .why = text },
#define NAME(text) { .name = text },
#include "config_kafka.def"
#undef WHY
#undef NAME
};

/* Families of names that plug-ins and other distributions bring. */
static const struct {
    const char *prefix, *why;
} FAMILIES[] = {
    { "client.quota.callback.", "Classes cannot be loaded." },
    { "config.providers.", "It is read at the start only." },
    { "confluent.", "It belongs to another distribution." },
    { "cruise.control.", "Classes cannot be loaded; /metrics serves the metrics." },
    { "kafka.rest.", "It belongs to another distribution." },
    { "rlmm.config.", "Tiered storage keeps its metadata in the bucket." },
    { "rsm.config.", "Tiered storage needs no plugin: see chronik.remote." },
};

/* "listener.name.internal.ssl.key.password" is "ssl.key.password" of one listener, and SASL
 * settings have the mechanism in between as well. */
static struct text without_listener(struct text name)
{
    static const char PREFIX[] = "listener.name.";
    if (!text_starts_with(name, PREFIX)) {
        return name;
    }
    struct text rest = text_part(name.data + strlen(PREFIX), name.len - strlen(PREFIX));
    text_cut(&rest, '.');
    struct text inner = rest;
    text_cut(&inner, '.');
    return text_starts_with(inner, "sasl.") || text_starts_with(inner, "chronik.oauth.") ? inner
                                                                                         : rest;
}

/* Returns true if the config can be set per listener. */
static bool is_of_listeners(struct text setting)
{
    return text_starts_with(setting, "ssl.") || text_is(setting, "sasl.enabled.mechanisms") ||
           text_is(setting, "sasl.jaas.config") || text_is(setting, "connections.max.reauth.ms") ||
           text_starts_with(setting, "sasl.oauthbearer.") ||
           text_starts_with(setting, "sasl.kerberos.") ||
           text_is(setting, "chronik.oauth.groups.claim") ||
           text_is(setting, "chronik.oauth.required.claims") ||
           text_is(setting, "chronik.proxy.networks");
}

const struct config_def *config_of_listener(struct text name)
{
    struct text base = without_listener(name);
    return base.data != name.data && is_of_listeners(base) ? config_find(CONFIG_BROKER, base)
                                                           : NULL;
}

const char *config_kafka_only(struct text name)
{
    struct text base = without_listener(name);
    const char *why = NULL;
    if (base.data != name.data) {
        const struct config_def *def = config_find(CONFIG_BROKER, base);
        if (def != NULL) {
            return def->unused != NULL                ? def->unused
                   : config_of_listener(name) != NULL ? "It is read at the start only."
                                                      : "It cannot be set for a single listener.";
        }
    }
    for (size_t i = 0; i < countof(KAFKA_ONLY); i++) {
        if (KAFKA_ONLY[i].why != NULL) {
            why = KAFKA_ONLY[i].why;
        } else if (text_is(base, KAFKA_ONLY[i].name)) {
            return why;
        }
    }
    for (size_t i = 0; i < countof(FAMILIES); i++) {
        if (text_starts_with(base, FAMILIES[i].prefix)) {
            return FAMILIES[i].why;
        }
    }
    return NULL;
}

#define PLAIN_BUCKET                                                                               \
    "records would reach the bucket without this encryption: remove the line, and have the "       \
    "store encrypt them (chronik.remote.headers=x-amz-server-side-encryption=AES256)"
#define NO_AUDIT_LOG "no audit log would be written: remove the line"

/* Names that begin with `prefix` and contain `part`. */
static const struct {
    const char *prefix, *part, *why;
} PROTECTIONS[] = {
    { "confluent.", ".sse.", PLAIN_BUCKET },
    { "confluent.", "fips", "no FIPS mode would be enforced: remove the line" },
    { "confluent.", "schema.validation",
      "records of any schema would be accepted: remove the line" },
    { "confluent.authorizer.", "provider",
      "only ACLs would be enforced, and no roles or groups: remove the line" },
    { "confluent.multitenant.", "listener.names",
      "tenants would not be kept apart: remove the line, and use ACLs" },
    { "confluent.security.event.", ".enable", NO_AUDIT_LOG },
    { "confluent.security.event.", "router.config", NO_AUDIT_LOG },
    { "principal.builder.", "class",
      "classes cannot be loaded, and ACLs would see other names of users: remove the line" },
    { "rsm.config.", ".sse", PLAIN_BUCKET },
    { "rsm.config.", "encryption.enable", PLAIN_BUCKET },
    { "rsm.config.", "kms", PLAIN_BUCKET },
    { "rsm.config.storage.", "encryption", PLAIN_BUCKET },
    { "security.", "providers",
      "classes cannot be loaded, and OpenSSL alone would check certificates: remove the line" },
};

const char *config_missing_protection(struct text name)
{
    struct text base = without_listener(name);
    for (size_t i = 0; i < countof(PROTECTIONS); i++) {
        const char *part = PROTECTIONS[i].part;
        if (text_starts_with(base, PROTECTIONS[i].prefix) &&
            memmem(base.data, base.len, part, strlen(part)) != NULL) {
            return PROTECTIONS[i].why;
        }
    }
    return NULL;
}

bool config_is_idle(struct text name)
{
    static const char *const MEANT[] = { ".class", "config.providers", "per.ip.overrides" };
    bool has_row = config_find(CONFIG_BROKER, name) != NULL || config_of_listener(name) != NULL;
    const char *why = has_row ? NULL : config_kafka_only(name);
    for (unsigned i = 0; i < countof(MEANT); i++) {
        if (memmem(name.data, name.len, MEANT[i], strlen(MEANT[i])) != NULL) {
            return false;
        }
    }
    return config_missing_protection(name) == NULL && why != NULL && why != NO_LONGER_KAFKAS;
}

static bool is_known(struct text name)
{
    return config_find(CONFIG_BROKER, name) != NULL || config_kafka_only(name) != NULL;
}

bool config_meant(struct text name, struct buf *out)
{
    size_t keep = out->len;
    if (is_known(name)) {
        buf_put(out, name.data, name.len);
        return true;
    }
    for (size_t i = 0; i < name.len; i++) {
        char c = name.data[i];
        if (c > ' ' && c < 0x7f) {
            buf_put_u8(out, (uint8_t)(c >= 'A' && c <= 'Z' ? c - 'A' + 'a' : c));
        }
    }
    struct text plain = text_part((char *)out->data + keep, out->len - keep);
    bool found = plain.len > 0 && is_known(plain);
    out->len = found ? out->len : keep;
    return found;
}

enum { NAME_MAX_LEN = 96 };

/* The most letters that a typing error changes: a fifth of the name, and three. */
static unsigned near_enough(struct text name)
{
    unsigned fifth = (unsigned)(name.len / 5);
    return name.len < 10 ? 2 : fifth < 3 ? fifth : 3;
}

const char *config_suggest(struct text name)
{
    size_t n;
    const struct config_def *table = config_table(CONFIG_BROKER, &n);
    const struct config_def *topic = config_find(CONFIG_TOPIC, name);
    const char *best = NULL;
    size_t least = near_enough(name) + 1;
    if (topic != NULL) {
        return topic->synonyms[0].name; /* a topic's name for it, in a broker's file */
    }
    for (size_t i = 0; i < n && name.len <= NAME_MAX_LEN; i++) {
        struct text known = text_of(table[i].name);
        size_t apart = name.len > known.len ? name.len - known.len : known.len - name.len;
        size_t d = apart < least ? text_distance(name, known, false) : least;
        if (d < least) {
            least = d;
            best = table[i].name;
        }
    }
    return best;
}
