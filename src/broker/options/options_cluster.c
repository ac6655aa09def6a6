/* Determines whether this node is alone, is one of several voters, or joins a cluster.
 *
 * A cluster begins with the voters in controller.quorum.voters, or with a node that starts alone. A
 * node that is given only other nodes, by that list or by controller.quorum.bootstrap.servers
 * (--join), founds no cluster. Files written for Apache Kafka may imply other nodes differently: by
 * remote ZooKeeper hosts, or by the role of a plain broker. Treated as lone nodes, three such
 * machines would be three clusters, each with a third of the records. And nodes on several machines
 * without a secret listen on loopback, and never meet.
 *
 * Both mistakes are rejected unless the directory has already served, in which case the node
 * continues as before. */
#include "internal.h"

#include <chronik/io/crypto.h>
#include <chronik/io/file.h>
#include <chronik/raft/store.h>
#include <chronik/storage/kafka_files.h>
#include <chronik/storage/store.h>
#include <strings.h>

bool options_has_role(const struct options *o, const char *role)
{
    return config_list_has(options_get(o, SETTING_PROCESS_ROLES), role);
}

/* Returns false if the directory belongs to no cluster yet. */
static bool read_dir_identity(const char *dir, struct store_identity *ret_identity)
{
    enum { META_BYTES_MAX = 64 << 10 };
    struct buf content = { 0 };
    char *meta = mem_sprintf("%s/%s", dir, FILE_META_PROPERTIES);
    *ret_identity = (struct store_identity){ .node_id = -1 };
    bool known = file_load(meta, META_BYTES_MAX, &content) == 0 &&
                 meta_properties_decode(buf_bytes(&content), ret_identity) == 0 &&
                 ret_identity->cluster_id[0] != '\0';
    buf_release(&content);
    free(meta);
    return known;
}

bool options_have_served(const struct options *o)
{
    struct store_identity identity;
    char *checkpoint = mem_sprintf("%s/chronik-checkpoint", o->data_dir);
    bool ours = file_exists(o->raft_dir) || file_exists(checkpoint);
    free(checkpoint);
    return ours && read_dir_identity(o->data_dir, &identity);
}

void options_default_cluster_id(struct options *o, char *const *env)
{
    static const char VARIABLE[] = "KAFKA_KRAFT_CLUSTER_ID";
    struct text id = text_trim(text_of(options_env(env, VARIABLE)));
    if (id.len == 0 || options_get(o, SETTING_CLUSTER_ID).len > 0) {
        return;
    }
    struct store_identity identity;
    bool known = false;
    for (unsigned i = 0; !known && i < o->n_data_dirs; i++) {
        known = read_dir_identity(o->data_dirs[i], &identity);
    }
    /* Release 1.0.0 ignored the variable, so its clusters have other ids. */
    if (known && !text_is(id, identity.cluster_id)) {
        options_log(o, DIAG_WARN,
                    "%s is ignored, because this node's data has another cluster id: change the "
                    "value to %s on all nodes, or a node with an empty disk cannot join",
                    VARIABLE, identity.cluster_id);
        return;
    }
    config_set_put(&o->settings, text_of("cluster.id"), id);
    config_set_put(&o->origins, text_of("cluster.id"), text_of(VARIABLE));
}

/* ---- where a host is --------------------------------------------------------------------------*/

static bool is_address(struct text host)
{
    static const char DIGITS[] = "0123456789.";
    for (size_t i = 0; i < host.len; i++) {
        if (host.data[i] == ':') {
            return true; /* an IPv6 address */
        }
        if (memchr(DIGITS, host.data[i], sizeof DIGITS - 1) == NULL) {
            return false;
        }
    }
    return true;
}

/* Classifies a host without a DNS lookup. */
static enum host_locality locality_by_text(struct text host)
{
    if (text_is(host, "localhost") || text_is(host, "::1") ||
        (is_address(host) && text_starts_with(host, "127."))) {
        return HOST_LOOPBACK;
    }
    return is_address(host) ? HOST_REMOTE : HOST_UNKNOWN;
}

bool options_is_loopback(struct text host)
{
    return locality_by_text(host) == HOST_LOOPBACK;
}

static enum host_locality locate_host(const struct options_source *source, struct text host)
{
    char *name = text_dup(host);
    enum host_locality place = source->place != NULL ? source->place(name) : locality_by_text(host);
    free(name);
    return place;
}

/* "broker-1" and "broker-1.example.net" are one machine. */
static bool same_host(struct text a, struct text b)
{
    size_t n = a.len < b.len ? a.len : b.len;
    struct text longer = a.len < b.len ? b : a;
    return n > 0 && strncasecmp(a.data, b.data, n) == 0 &&
           (longer.len == n || (longer.data[n] == '.' && !is_address(longer)));
}

static bool is_this_machine(const struct options *o, const struct options_source *source,
                            struct text host)
{
    if (host.len == 0 || locality_by_text(host) == HOST_LOOPBACK ||
        same_host(host, text_of(source->hostname))) {
        return true;
    }
    for (unsigned i = 0; i < o->n_listeners; i++) {
        const struct options_listener *l = &o->listeners[i];
        if (same_host(host, text_of(l->host)) || same_host(host, text_of(l->advertised_host))) {
            return true;
        }
    }
    return locate_host(source, host) >= HOST_LOCAL;
}

/* Returns true if a list of host:port (ZooKeeper's may end in a /path) names another machine. */
static bool names_other_hosts(const struct options *o, const struct options_source *source,
                              struct text list)
{
    while (list.len > 0) {
        struct text entry = text_trim(text_cut(&list, ',')), host;
        uint16_t port;
        entry = text_cut(&entry, '/');
        if (!text_to_host_port(entry, &host, &port)) {
            host = entry;
        }
        if (!is_this_machine(o, source, host)) {
            return true;
        }
    }
    return false;
}

/* ---- joining ----------------------------------------------------------------------------------*/

static const char *seeds_setting(const struct options *o)
{
    return options_get(o, SETTING_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS).len > 0 ? SEEDS : VOTERS;
}

static bool has_join_flag(const struct options *o)
{
    return strcmp(options_origin(o, SEEDS), "--join") == 0;
}

/* Returns true if cluster.id names the cluster that this node has begun. */
static bool is_founder_of_pinned(const struct options *o)
{
    struct store_identity identity;
    return o->origin == ORIGIN_FOUNDED && read_dir_identity(o->data_dir, &identity) &&
           strcmp(identity.cluster_id, o->cluster_id) == 0;
}

/* Returns true if a seed is this node itself, as in Apache Kafka's sample files. The node's port
 * for nodes may come from a listener, or be the default if other listeners replace those of the
 * file. A second node on the machine that means the first one shows that by --join, or by that
 * cluster's secret. */
static bool is_own_address(const struct options *o, const struct options_source *source,
                           struct text host, uint16_t port)
{
    struct text bound = text_of(o->nodes->host);
    bool joins = has_join_flag(o) || o->secret != NULL || !options_has_role(o, "controller");
    bool is_other_address =
        bound.len > 0 && is_address(bound) && is_address(host) && !text_equal(bound, host);
    return port == o->nodes->port && !is_other_address && is_this_machine(o, source, host) &&
           !(o->nodes_default && joins && !is_founder_of_pinned(o));
}

static void add_seed(struct options *o, const struct options_source *source, struct text entry)
{
    enum { NODES_PORT = 9093 };
    struct text host;
    uint16_t port;
    if (!text_to_address(entry, NODES_PORT, &host, &port) ||
        memchr(host.data, '@', host.len) != NULL) {
        options_refuse(o, SEEDS, "'%.*s' is not host:port", TEXT_ARG(entry));
        return;
    }
    if (is_own_address(o, source, host, port)) {
        return;
    }
    o->seeds = mem_realloc_array(o->seeds, o->n_seeds + 1, sizeof *o->seeds);
    o->seeds[o->n_seeds++] = (struct options_address){ .host = text_dup(host), .port = port };
}

/* A list that lacks this node, as in a plain broker of Kafka's static quorum, only has
 * addresses. */
static void take_voters_as_seeds(struct options *o, const struct options_source *source)
{
    if (o->n_voters == 0 || options_find_voter(o->voters, o->n_voters, o->node_id) != NULL) {
        return;
    }
    if (o->n_voters == 1 && options_has_role(o, "controller") &&
        is_own_address(o, source, text_of(o->voters[0].host), o->voters[0].port)) {
        options_refuse(o, VOTERS, "it gives this node's address the id %d, but node.id is %d",
                       (int)o->voters[0].id, (int)o->node_id);
    }
    o->seeds = mem_realloc_array(o->seeds, o->n_seeds + o->n_voters, sizeof *o->seeds);
    for (unsigned i = 0; i < o->n_voters; i++) {
        o->seeds[o->n_seeds++] = (struct options_address){ o->voters[i].host, o->voters[i].port };
    }
    o->n_voters = 0;
}

/* A plain broker of Kafka has no listener for nodes. The default port may belong to a listener for
 * clients, or to a controller on this machine that starts later; any free port is used then. */
static void yield_default_port(struct options *o, const struct options_source *source)
{
    if (!o->nodes_default || !options_join(o) || options_has_role(o, "controller")) {
        return;
    }
    bool is_taken = false;
    for (unsigned i = 0; i < o->n_listeners; i++) {
        is_taken |= o->listeners[i].port == o->nodes->port;
    }
    for (unsigned i = 0; i < o->n_seeds; i++) {
        is_taken |= o->seeds[i].port == o->nodes->port &&
                    is_this_machine(o, source, text_of(o->seeds[i].host));
    }
    if (is_taken) {
        o->nodes->port = o->nodes->advertised_port = 0;
    }
}

/* The flag is an explicit request to join, whereas a file may be the same on all machines, the
 * first one included. An invitation that the first node has written names only that node. It has
 * the cluster id and the secret, so the node can wait until a member calls. */
static void check_joining(struct options *o)
{
    bool has_founded = o->origin == ORIGIN_FOUNDED;
    o->may_found = !has_join_flag(o) && (o->n_voters > 0 || o->n_seeds == 0);
    o->asks_to_join = has_join_flag(o) && o->n_seeds > 0 && o->n_voters < 2;
    if (has_join_flag(o) && o->n_seeds == 0 && o->n_voters < 2 && o->origin == ORIGIN_NONE &&
        !options_expect_calls(o)) {
        options_refuse(o, SEEDS,
                       "it names only this node: give the address of a member, or omit --join to "
                       "begin a new cluster");
    } else if (has_founded && !has_join_flag(o) && !o->may_found) {
        options_complain(o, DIAG_INFO, seeds_setting(o),
                         "this node has begun a cluster, and stays in it since its log directory "
                         "has data of that cluster; the addresses only help to find its nodes");
    }
}

/* ---- alone ------------------------------------------------------------------------------------*/

/* Returns the setting that implies other nodes, or NULL. A list of voters overrides such signs,
 * unless this node is a plain broker whose only voter is on another machine. */
static const char *setting_implying_cluster(const struct options *o,
                                            const struct options_source *source)
{
    struct text zookeeper = options_foreign(o, "zookeeper.connect");
    const struct config_def *def = config_find(CONFIG_BROKER, text_of("zookeeper.connect"));
    bool broker_only = !options_has_role(o, "controller");
    if (o->n_voters > 1 ||
        (o->n_voters == 1 &&
         !(broker_only && !is_this_machine(o, source, text_of(o->voters[0].host))))) {
        return NULL;
    }
    if (zookeeper.data == NULL && def != NULL) {
        zookeeper = options_get(o, config_broker_key(def));
    }
    if (names_other_hosts(o, source, zookeeper)) {
        return "zookeeper.connect";
    }
    return broker_only ? "process.roles" : NULL;
}

/* A container with offsets.topic.replication.factor=1 in its environment is the only broker of its
 * ZooKeeper, since users have to set that value for such a setup. (In a file the value may be left
 * over from Kafka's sample.) */
static bool is_lone_container(const struct options *o, const char *sign)
{
    struct text zookeeper = options_foreign(o, sign);
    return zookeeper.len > 0 && memchr(zookeeper.data, ',', zookeeper.len) == NULL &&
           text_is(options_get(o, SETTING_OFFSETS_TOPIC_REPLICATION_FACTOR), "1") &&
           text_starts_with(text_of(options_origin(o, "offsets.topic.replication.factor")),
                            "KAFKA_");
}

static void check_alone(struct options *o, const struct options_source *source)
{
    const char *sign = setting_implying_cluster(o, source);
    if (sign == NULL || !o->may_found || o->origin == ORIGIN_JOINED) {
        return;
    }
    if (is_lone_container(o, sign)) {
        options_complain(o, DIAG_WARN, sign,
                         "there is no ZooKeeper here, and this broker starts as a cluster of one, "
                         "as offsets.topic.replication.factor is 1; several have to be named in %s",
                         VOTERS);
        return;
    }
    if (options_have_served(o)) {
        options_complain(o, DIAG_WARN, sign,
                         "it names other machines, but this node is a cluster of its own, and "
                         "stays one since its log directory has data of that cluster; if that is "
                         "intended, set %s=%d@localhost:9093",
                         VOTERS, o->node_id >= 0 ? o->node_id : 1);
        return;
    }
    options_refuse(o, sign,
                   "this node would be a cluster of its own: every node is broker and controller "
                   "here, and they know each other by %s alone. Name all of them there, the same "
                   "on each: %s=1@one.example:9093,2@two.example:9093,3@three.example:9093; or "
                   "this one, if it is to be alone: %s=%d@localhost:9093; or join a cluster that "
                   "runs: --join one.example:9093",
                   VOTERS, VOTERS, VOTERS, o->node_id >= 0 ? o->node_id : 1);
}

/* ---- several nodes ----------------------------------------------------------------------------*/

static bool is_off_loopback(const struct options_source *source, const char *name)
{
    struct text host = text_of(name);
    return locality_by_text(host) != HOST_LOOPBACK &&
           (locality_by_text(host) != HOST_UNKNOWN ||
            (source->place != NULL && locate_host(source, host) != HOST_LOOPBACK));
}

/* Returns the host of a voter or seed that is not on loopback, or NULL. */
static const char *node_off_loopback(const struct options *o, const struct options_source *source)
{
    for (unsigned i = 0; i < o->n_voters; i++) {
        if (is_off_loopback(source, o->voters[i].host)) {
            return o->voters[i].host;
        }
    }
    for (unsigned i = 0; options_join(o) && i < o->n_seeds; i++) {
        if (is_off_loopback(source, o->seeds[i].host)) {
            return o->seeds[i].host;
        }
    }
    return NULL;
}

/* A node that was alone has generated a secret. The nodes that are added on its machine need not
 * have it, since voters on loopback need no secret. */
static void check_secret(struct options *o, const struct options_source *source)
{
    bool is_given = options_get(o, SETTING_CHRONIK_CLUSTER_SECRET).len > 0 ||
                    options_get(o, SETTING_CHRONIK_CLUSTER_SECRET_FILE).len > 0;
    if ((o->n_voters < 2 && !options_join(o)) || is_given || options_failed(o)) {
        return;
    }
    const char *far = node_off_loopback(o, source);
    if (o->secret != NULL) {
        if (far == NULL && o->n_voters > 1 && o->previous_secret == NULL) {
            o->previous_secret = mem_strdup("");
        }
    } else if (far != NULL && options_join(o)) {
        options_refuse(o, seeds_setting(o),
                       "the secret of that cluster is missing: give this node the same "
                       "chronik.cluster.secret.file (or chronik.cluster.secret, in the environment "
                       "CHRONIKD_CLUSTER_SECRET); a node that was "
                       "started alone has it in its data directory, in " SECRET_FILE);
    } else if (far != NULL) {
        options_complain(o, options_have_served(o) ? DIAG_WARN : DIAG_ERROR, VOTERS,
                         "without a secret nodes listen for each other on loopback only, and %s is "
                         "not there: give every node the same chronik.cluster.secret.file "
                         "(or chronik.cluster.secret, in the environment CHRONIKD_CLUSTER_SECRET)",
                         far);
    }
}

static bool is_in_log_dir(const struct options *o, const char *file)
{
    struct dir_location place = { 0 };
    bool is_inside = false;
    dir_locate(file, &place);
    for (unsigned i = 0; place.path != NULL && !is_inside && i < o->n_data_dirs; i++) {
        struct dir_location dir = { 0 };
        is_inside = dir_locate(o->data_dirs[i], &dir) == 0 &&
                    text_starts_with(text_of(place.path), dir.path) &&
                    place.path[strlen(dir.path)] == '/';
        dir_location_release(&dir);
    }
    dir_location_release(&place);
    return is_inside;
}

/* Nodes on loopback that accept each other without a secret cannot lose it. */
static void locate_secret(struct options *o)
{
    struct text named = options_get(o, SETTING_CHRONIK_CLUSTER_SECRET_FILE);
    bool is_stored = named.len == 0 && options_get(o, SETTING_CHRONIK_CLUSTER_SECRET).len == 0;
    bool is_generated = o->may_found && o->n_voters < 2 && o->origin != ORIGIN_JOINED;
    char *path = named.len > 0 ? text_dup(named) : mem_sprintf("%s/" SECRET_FILE, o->data_dir);
    if ((o->previous_secret == NULL || o->previous_secret[0] != '\0') &&
        (is_stored ? o->secret != NULL || is_generated : named.len > 0 && is_in_log_dir(o, path))) {
        o->secret_in_log_dir = mem_strdup(path);
    }
    free(path);
}

static bool file_has_secret(const char *path, const char *secret)
{
    struct buf content = { 0 };
    bool is_equal = false;
    if (path != NULL && file_load(path, KIB(64), &content) == 0 && content.len > 0) {
        struct text rest = text_part((char *)content.data, content.len);
        struct text line = text_trim(text_cut(&rest, '\n'));
        is_equal = line.len == strlen(secret) && crypto_equal(line.data, secret, line.len);
    }
    buf_release(&content);
    return is_equal;
}

/* No broker reveals a secret in its settings, so `chronikctl invite` needs the name of a file: the
 * configured file, or the file in which a node stores the secret when it is admitted. */
static void name_secret_file(struct options *o)
{
    struct store_identity identity;
    const struct text name = text_of("chronik.cluster.secret.file");
    if (o->secret == NULL || strcmp(options_origin(o, "chronik.cluster.secret"), "--join") != 0 ||
        options_get(o, SETTING_CHRONIK_CLUSTER_SECRET_FILE).len > 0) {
        return;
    }
    char *stored = mem_sprintf("%s/" SECRET_FILE, o->data_dir);
    if (file_has_secret(o->replaced_secret_file, o->secret)) {
        config_set_put(&o->settings, name, text_of(o->replaced_secret_file));
    } else if (!read_dir_identity(o->data_dir, &identity) || file_has_secret(stored, o->secret)) {
        config_set_put(&o->settings, name, text_of(stored));
    }
    free(stored);
}

void options_check_cluster(struct options *o, const struct options_source *source)
{
    for (unsigned i = 0; i < o->n_listeners; i++) {
        struct options_listener *l = &o->listeners[i];
        l->is_open = l->security == IMAGE_PLAINTEXT && !l->borrows_logins &&
                     (l->host[0] == '\0' || is_off_loopback(source, l->host));
    }

    struct text list = options_get(o, SETTING_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS);

    char *path = mem_sprintf("%s/%s", o->data_dir, VOTERS_FILE);
    o->origin = file_exists(path) || raft_store_is_forbidden(o->raft_dir) ? ORIGIN_JOINED
                : file_exists(o->raft_dir)                                ? ORIGIN_FOUNDED
                                                                          : ORIGIN_NONE;
    free(path);

    while (list.len > 0) {
        add_seed(o, source, text_trim(text_cut(&list, ',')));
    }
    take_voters_as_seeds(o, source);
    check_joining(o);
    yield_default_port(o, source);

    /* No other machine can call the default port on loopback, as in a start for development. */
    o->awaits_calls =
        !o->dev && !(o->nodes_default && options_is_loopback(text_of(o->nodes->host)));

    check_alone(o, source);
    check_secret(o, source);
    locate_secret(o);
    name_secret_file(o);
}
