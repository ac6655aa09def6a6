/* The brokers that a profile remembers, for the time when its bootstrap servers are down.
 *
 * The profile itself is never written. The cache, ~/.cache/chronikctl/NAME.brokers, has four lines:
 *
 *   the profile's path
 *   the profile's bootstrap servers
 *   the cluster id
 *   HOST:PORT,HOST:PORT,...
 *
 * The cache is ignored unless the first two lines match. Whichever cluster answers at the bootstrap
 * servers is the profile's cluster. A cached broker is used only if its cluster id matches. */
#include "profile.h"

#include <chronik/io/file.h>
#include <errno.h>

enum { PROFILE_BROKERS_MAX = 32 };

struct profile_cache {
    const char *folder, *path; /* NULL: there is no home directory */
    struct text key;           /* the expected first two lines */
    struct text content;
};

static struct profile_cache profile_cache_load(struct shell *shell, const char *name)
{
    const char *xdg = shell->platform->variable("XDG_CACHE_HOME");
    const char *home = shell->platform->variable("HOME");
    struct profile_cache cache = { .folder = NULL };
    struct buf content = { 0 };
    if (xdg != NULL && xdg[0] != '\0') {
        cache.folder = arena_printf(&shell->line, "%s/chronikctl", xdg).data;
    } else if (home != NULL && home[0] != '\0') {
        cache.folder = arena_printf(&shell->line, "%s/.cache/chronikctl", home).data;
    } else {
        return cache;
    }
    cache.path = arena_printf(&shell->line, "%s/%s.brokers", cache.folder, name).data;
    cache.key = arena_printf(&shell->line, "%s\n%.*s\n", profile_path(shell, name),
                             TEXT_ARG(shell->bootstrap));
    if (file_load(cache.path, PROFILE_MAX, &content) == 0) {
        cache.content = arena_text(&shell->line, text_part((char *)content.data, content.len));
    }
    buf_release(&content);
    return cache;
}

static struct text profile_brokers_format(struct shell *shell,
                                          const struct metadata_response *metadata)
{
    struct buf list = { 0 };
    for (int32_t i = 0; i < metadata->n_brokers && i < PROFILE_BROKERS_MAX; i++) {
        const struct client_node node = { .host = text_dup(metadata->brokers[i].host),
                                          .port = (uint16_t)metadata->brokers[i].port };
        buf_put(&list, ",", i > 0);
        client_node_put_address(&node, &list);
        free(node.host);
    }
    struct text text = arena_text(&shell->line, text_part((char *)list.data, list.len));
    buf_release(&list);
    return text;
}

void profile_brokers_save(struct shell *shell, const char *name,
                          const struct metadata_response *metadata)
{
    const struct profile_cache cache = profile_cache_load(shell, name);
    struct text brokers = profile_brokers_format(shell, metadata);
    struct text content = arena_printf(&shell->line, "%.*s%.*s\n%.*s\n", TEXT_ARG(cache.key),
                                       TEXT_ARG(metadata->cluster_id), TEXT_ARG(brokers));
    if (cache.path != NULL && !text_equal(content, cache.content) &&
        dir_create(cache.folder) == 0 &&
        file_replace_private(cache.path, bytes_of(content.data, content.len)) != 0) {
        file_remove(cache.path); /* the old content may describe another cluster */
    }
}

void profile_brokers_forget(struct shell *shell, const char *name)
{
    const struct profile_cache cache = profile_cache_load(shell, name);
    if (cache.path != NULL) {
        file_remove(cache.path);
    }
}

/* Returns NULL if the request fails. */
static const struct metadata_response *
profile_brokers_ask(struct shell *shell, struct client *client, unsigned timeout_ms, size_t *ret_at)
{
    enum { CLUSTER_ID_SINCE = 2 };
    const struct metadata_request no_topics = { .n_topics = 0 };
    struct client_call call = {
        .api = &wire_metadata,
        .request = &no_topics,
        .min_version = CLUSTER_ID_SINCE,
        .node = CLIENT_ANY,
        .arena = &shell->admin->responses,
    };
    client_begin(client, &call);
    client_set_timeout(&call, timeout_ms * NS_PER_MS);
    client_wait(client);
    if (call.error != 0) {
        return NULL;
    }
    *ret_at = call.at;
    return call.response;
}

/* Returns true if no bootstrap server has answered. A refused login or certificate is an answer,
 * which suggests that another cluster now has the address. */
static bool profile_bootstrap_is_down(const struct client *client)
{
    const struct client_node *node;
    for (size_t i = 0; (node = client_node_at(client, i)) != NULL; i++) {
        int e = -node->error;
        bool is_untried = i > 0 && e == 0;
        if (!is_untried && e != ECONNREFUSED && e != ETIMEDOUT && e != EHOSTUNREACH &&
            e != ENETUNREACH && e != EADDRNOTAVAIL) {
            return false;
        }
    }
    return true;
}

/* Returns the addresses of the list that the shell's client has not tried in vain. */
static struct text profile_brokers_untried(struct shell *shell, struct text list)
{
    struct text untried = text_of(""), host;
    for (unsigned n = 0; list.len > 0 && n < PROFILE_BROKERS_MAX; n++) {
        struct text address = text_cut(&list, ',');
        const struct client_node *node;
        uint16_t port;
        bool keeps = text_to_host_port(address, &host, &port);
        for (size_t i = 0; keeps && (node = client_node_at(shell->admin->client, i)) != NULL; i++) {
            keeps = node->error == 0 || node->port != port || !text_is(host, node->host);
        }
        if (keeps) {
            untried = arena_printf(&shell->line, "%.*s%.*s,", TEXT_ARG(untried), TEXT_ARG(address));
        }
    }
    return untried;
}

static void profile_brokers_fail_over(struct shell *shell, const struct client_options *options)
{
    const struct profile_cache cache = profile_cache_load(shell, shell->profile);
    struct client_options guarded = *options, chosen = *options;
    struct client *probe, *client;
    struct buf address = { 0 };
    size_t at;
    if (cache.path == NULL || !text_starts_with(cache.content, cache.key.data)) {
        return;
    }
    struct text rest =
        text_part(cache.content.data + cache.key.len, cache.content.len - cache.key.len);
    struct text cluster_id = text_cut(&rest, '\n');
    guarded.guard.cluster_id = arena_printf(&shell->line, "%.*s", TEXT_ARG(cluster_id)).data;
    guarded.bootstrap = profile_brokers_untried(shell, text_trim(rest));
    guarded.timeout_ms = options->timeout_ms / 2;
    if (cluster_id.len == 0 || client_new(shell->admin->loop, &guarded, &probe) != 0) {
        return;
    }
    const struct metadata_response *metadata =
        profile_brokers_ask(shell, probe, guarded.timeout_ms, &at);
    if (metadata != NULL) {
        profile_brokers_save(shell, shell->profile, metadata);
        client_node_put_address(client_node_at(probe, at), &address);
        chosen.bootstrap = arena_text(&shell->line, text_part((char *)address.data, address.len));
        buf_release(&address);
    }
    client_free(probe);
    if (metadata == NULL || client_new(shell->admin->loop, &chosen, &client) != 0) {
        return;
    }
    if (shell->errors == NULL) {
        shell_note(shell, "%.*s is unreachable; using %.*s, which the profile %s remembers",
                   TEXT_ARG(shell->bootstrap), TEXT_ARG(chosen.bootstrap), shell->profile);
    }
    admin_disconnect(shell->admin);
    shell->admin->client = client;
    shell->bootstrap = chosen.bootstrap;
}

void profile_brokers_connect(struct shell *shell, const struct client_options *options)
{
    /* The login precedes the check of the cluster id, and a cached address may have a new owner. */
    const struct client_login *login = &options->login;
    if (options->tls == NULL && login->user.data != NULL &&
        (login->mechanism == SASL_PLAIN || login->mechanism == SASL_OAUTHBEARER)) {
        return;
    }
    size_t at;
    const struct metadata_response *metadata =
        profile_brokers_ask(shell, shell->admin->client, options->timeout_ms / 3, &at);
    if (metadata != NULL) {
        profile_brokers_save(shell, shell->profile, metadata);
    } else if (profile_bootstrap_is_down(shell->admin->client)) {
        profile_brokers_fail_over(shell, options);
    }
}
