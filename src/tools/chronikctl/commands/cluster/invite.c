/* chronikctl invite: what another machine needs to join the cluster, in one file for chronikd
 * --join @FILE. And chronikctl remote key, which is derived from the same secret.
 *
 * The addresses and the cluster id come from the cluster. No broker reveals the secret: it is read
 * from the files of a node on this machine, so the right to read those files is the right to
 * invite. */
#include "tools/chronikctl/commands/security/password.h"
#include "tools/admin/cluster_view.h"
#include "tools/admin/requests.h"

#include <chronik/base/properties.h>
#include <chronik/io/file.h>
#include <chronik/meta/backup.h>
#include <chronik/meta/config.h>

enum { INVITE_FILE_MAX = 64 << 10 /* bytes */ };

struct invitation {
    struct buf servers; /* where members listen for nodes */
    bool is_near;       /* every address is local */
    struct text cluster_id, secret;
};

static const char *invite_setting(enum broker_setting setting)
{
    return config_broker_setting(setting)->name;
}

/* ---- the secret -------------------------------------------------------------------------------*/

/* Returns true if the directory on this machine belongs to that node. */
static bool invite_is_here(struct ctl *ctl, struct text dir, struct text cluster_id, int32_t node)
{
    struct text path = arena_printf(&ctl->admin.arena, "%.*s/meta.properties", TEXT_ARG(dir));
    struct text name, value;
    struct buf content = { 0 };
    int64_t id = -1;
    bool is_cluster = false;
    if (file_load(path.data, INVITE_FILE_MAX, &content) == 0) {
        struct properties file = { .rest = text_part((char *)content.data, content.len) };
        while (properties_next(&file, &ctl->admin.arena, &name, &value)) {
            is_cluster =
                is_cluster || (text_is(name, "cluster.id") && text_equal(value, cluster_id));
            if (text_is(name, "node.id") && !text_to_i64(value, &id)) {
                id = -1;
            }
        }
    }
    buf_release(&content);
    return is_cluster && id == node;
}

/* The data directory of a node that runs on this machine; null: there is none. */
static struct text invite_find_node(struct ctl *ctl, const struct cluster_view *view,
                                    int32_t *ret_node)
{
    struct client_call **calls =
        arena_zalloc_array(&ctl->admin.arena, view->n_nodes, sizeof *calls);
    for (size_t i = 0; i < view->n_nodes; i++) {
        if (!view->nodes[i].is_offline) {
            calls[i] = admin_begin_describe_log_dirs(&ctl->admin, view->nodes[i].id, NULL, 0);
        }
    }
    admin_wait(&ctl->admin);
    for (size_t i = 0; i < view->n_nodes; i++) {
        const struct describe_log_dirs_response *response =
            calls[i] != NULL && calls[i]->error == 0 ? calls[i]->response : NULL;
        if (response != NULL && response->n_results > 0 &&
            invite_is_here(ctl, response->results->log_dir, view->cluster_id, view->nodes[i].id)) {
            *ret_node = view->nodes[i].id;
            return response->results->log_dir;
        }
    }
    return TEXT_NULL;
}

/* The file with the node's secret: the one that its settings name, or the one in its directory.
 * Null if the secret is in the settings themselves, or if they are unavailable. */
static struct text invite_secret_file(struct ctl *ctl, int32_t node, struct text dir)
{
    struct text *keys = ctl_items(ctl, 2, text);
    const struct admin_resources of = admin_node_resource(&ctl->admin, RESOURCE_BROKER, node);
    keys[0] = text_of(invite_setting(SETTING_CHRONIK_CLUSTER_SECRET));
    keys[1] = text_of(invite_setting(SETTING_CHRONIK_CLUSTER_SECRET_FILE));
    const struct describe_configs_response *response =
        admin_describe_configs(&ctl->admin, of, keys, 2);
    bool has_itself = false;
    for (int32_t i = 0;
         response != NULL && response->n_results == 1 && i < response->results->n_configs; i++) {
        const struct describe_configs_response_config *c = &response->results->configs[i];
        if (text_equal(c->name, keys[1]) && c->value.len > 0) {
            return arena_text(&ctl->admin.arena, c->value);
        }
        has_itself =
            has_itself || (text_equal(c->name, keys[0]) && c->config_source != CONFIG_FROM_DEFAULT);
    }
    return response == NULL || has_itself
               ? TEXT_NULL
               : arena_printf(&ctl->admin.arena, "%.*s/chronik-secret", TEXT_ARG(dir));
}

static struct text invite_find_secret(struct ctl *ctl, const struct cluster_view *view)
{
    const char *named = args_value(&ctl->args, FLAG_SECRET_FILE);
    int32_t node = -1;
    if (named != NULL) {
        return password_read(ctl, "secret of the cluster", named);
    }
    struct text dir = invite_find_node(ctl, view, &node);
    if (dir.data == NULL) {
        ctl_fail(ctl, CTL_FAILED,
                 "no data directory of this cluster can be read here: run this on the machine of a "
                 "node, as its user or root, or name the file of the secret: --secret-file FILE");
        return TEXT_NULL;
    }
    struct text path = invite_secret_file(ctl, node, dir);
    if (path.data == NULL) {
        ctl_fail(ctl, CTL_FAILED,
                 "node %d has the secret in its settings (chronik.cluster.secret), which no "
                 "broker tells: write it into a file, and name that: --secret-file FILE",
                 node);
        return TEXT_NULL;
    }
    return password_read(ctl, "secret of the cluster", path.data);
}

/* ---- the members ------------------------------------------------------------------------------*/

/* Finds the addresses at which the voters listen for nodes. Returns false, after reporting it, if
 * they are unknown. */
static bool invite_find_members(struct ctl *ctl, struct invitation *to)
{
    const struct describe_quorum_response *response =
        admin_finish(&ctl->admin, admin_begin_describe_quorum(&ctl->admin, true));
    to->is_near = true;
    for (int32_t i = 0; response != NULL && i < response->n_nodes; i++) {
        if (response->nodes[i].n_listeners > 0) {
            const struct describe_quorum_response_listener *at = response->nodes[i].listeners;
            bool is_v6 = memchr(at->host.data, ':', at->host.len) != NULL;
            buf_printf(&to->servers, is_v6 ? "%s[%.*s]:%u" : "%s%.*s:%u",
                       to->servers.len > 0 ? "," : "", TEXT_ARG(at->host), at->port);
            to->is_near = to->is_near && ctl_is_localhost(at->host);
        }
    }
    if (response != NULL && response->error != KAFKA_NONE) {
        ctl_refused(ctl, "cluster", text_of("nodes"), response->error, response->error_message);
    } else if (response != NULL && to->servers.len == 0) {
        ctl_fail(
            ctl, CTL_FAILED,
            "no voter says where it listens for other nodes: the port for them was in use when "
            "it started; free that port, or add CONTROLLER://HOST:PORT to `listeners`, and "
            "start it again");
    }
    return to->servers.len > 0;
}

/* ---- the file ---------------------------------------------------------------------------------*/

static void invite_print(const struct invitation *from, struct buf *out)
{
    buf_printf(out,
               "# To join this cluster with another machine: chronikd --join @THIS_FILE\n"
               "# Keep this secret file, and that flag, on every node, including the first.\n");
    properties_put(out, invite_setting(SETTING_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS),
                   text_part((char *)from->servers.data, from->servers.len));
    properties_put(out, invite_setting(SETTING_CLUSTER_ID), from->cluster_id);
    properties_put(out, invite_setting(SETTING_CHRONIK_CLUSTER_SECRET), from->secret);
}

static void invite_write(struct ctl *ctl, const struct invitation *from)
{
    struct buf content = { 0 };
    if (ctl->args.n_names == 1) {
        const char *path = ctl->args.names[0];
        invite_print(from, &content);
        int error = file_replace_private(path, buf_bytes(&content));
        if (error != 0) {
            ctl_fail(ctl, CTL_FAILED, "cannot write %s: %s", path, strerror(-error));
        } else {
            ctl_note(ctl, "%s: for chronikd --join @%s", path, path);
            ctl_note(ctl, "keep the file and the flag on every node, including the first, so that "
                          "a node that loses its disk rejoins");
            ctl->shell.has_printed = true;
        }
    } else if (ctl->output.json) {
        output_text(&ctl->output, text_part((char *)from->servers.data, from->servers.len));
        output_text(&ctl->output, from->cluster_id);
        output_text(&ctl->output, from->secret);
    } else {
        invite_print(from, &ctl->shell.out);
    }
    buf_release(&content);
}

void run_invite(struct ctl *ctl)
{
    struct cluster_view view;
    struct invitation invitation = { 0 };
    if (!cluster_view_collect(&ctl->admin, &view)) {
        return;
    }
    if (view.level < 0) {
        ctl_fail(ctl, CTL_FAILED, "only nodes of chronikd can be joined");
        return;
    }
    invitation.cluster_id = view.cluster_id;
    if (invite_find_members(ctl, &invitation)) {
        invitation.secret = invite_find_secret(ctl, &view);
    }
    if (invitation.secret.data != NULL) {
        invite_write(ctl, &invitation);
    }
    if (invitation.secret.data != NULL && invitation.is_near) {
        ctl_note(ctl,
                 "%.*s: only this machine gets there; for others, start the node with --listen "
                 "0.0.0.0:9092 first",
                 (int)invitation.servers.len, (char *)invitation.servers.data);
    } else if (invitation.servers.len > 0 && invitation.is_near) {
        ctl_note(ctl,
                 "if these nodes run on loopback without a secret, a new node needs no invitation: "
                 "start it with --join %.*s",
                 (int)invitation.servers.len, (char *)invitation.servers.data);
    }
    buf_release(&invitation.servers);
}

/* ---- the key of backups -----------------------------------------------------------------------*/

void run_remote_key(struct ctl *ctl)
{
    struct cluster_view view = { 0 };
    char key[BACKUP_KEY_LEN + 1];
    if (!args_has(&ctl->args, FLAG_SECRET_FILE) && !cluster_view_collect(&ctl->admin, &view)) {
        return;
    }
    struct text secret = invite_find_secret(ctl, &view);
    if (secret.data == NULL) {
        return;
    }
    backup_derive_key(text_trim(secret), key);
    if (ctl->output.json) {
        output_text(&ctl->output, arena_text(&ctl->admin.arena, text_of(key)));
    } else {
        buf_printf(&ctl->shell.out, "%s\n", key);
    }
}
