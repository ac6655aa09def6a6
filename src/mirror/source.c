/* Clients of a mirror's source, and what their connections say about it. */
#include "internal.h"

#include <chronik/io/cidr.h>
#include <chronik/io/kerberos.h>
#include <chronik/io/tls_pem.h>
#include <chronik/sasl/oauth.h>
#include <errno.h>

enum { SOURCE_LOG_MS = 60000 };

static bool source_allows(void *arg, const struct net_address *address)
{
    const struct mirrors *all = ((const struct mirror *)arg)->all;
    const struct config_layers layers = { .file = all->replicas->file };
    return cidr_list_allows(config_text(&layers, SETTING_CHRONIK_MIRROR_NETWORKS), address);
}

static void source_set_problem(struct mirror *m, char *problem)
{
    uint32_t n_suppressed;
    text_hide_controls(problem, strlen(problem), "");
    free(m->problem);
    m->problem = problem;
    if (diag_allow(&m->problem_log, loop_now_ns(m->all->loop), SOURCE_LOG_MS * NS_PER_MS,
                   &n_suppressed)) {
        diag_warn(m->all->diag, DIAG_BROKER, "a mirror cannot use its source: %s mirror=%s",
                  problem, m->name);
    }
}

static const char *source_error_text(const struct client_node *node, int error)
{
    if (error == -EPERM) {
        return "its address is link-local, or outside of chronik.mirror.networks";
    }
    if (node->problem != NULL &&
        (error == -EPROTO || error == -EPROTONOSUPPORT || error == -ENOKEY || error == -ENOLINK ||
         error == -EREMOTEIO || error == -ECONNRESET)) {
        return node->problem;
    }
    return client_error_text(error);
}

/* One broker that is down is no problem of the mirror, as long as others respond. */
static void source_on_contact(void *arg, const struct client_node *node, int error)
{
    struct mirror *m = arg;
    if (error != 0) {
        source_set_problem(
            m, mem_sprintf("%s:%u: %s", node->host, node->port, source_error_text(node, error)));
        return;
    }
    m->heard_ns = loop_now_ns(m->all->loop);
    free(m->problem);
    m->problem = NULL;
}

/* The key is decrypted on the loop. OpenSSL encrypts with 2,048 iterations, Java with 10,000. */
static bool source_load_tls(struct mirror *m)
{
    enum { KEY_ITERATIONS_MAX = 50000 };
    const struct text values[TLS_SETTINGS] = {
        [TLS_TRUSTSTORE_CERTIFICATES] = text_of(m->settings[MIRROR_SSL_TRUSTED]),
        [TLS_KEYSTORE_CHAIN] = text_of(m->settings[MIRROR_SSL_CHAIN]),
        [TLS_KEYSTORE_KEY] = text_of(m->settings[MIRROR_SSL_KEY]),
        [TLS_KEY_PASSWORD] = text_of(m->settings[MIRROR_SSL_KEY_PASSWORD]),
        [TLS_ENDPOINT_ALGORITHM] = text_of(m->settings[MIRROR_SSL_ENDPOINT]),
    };
    struct tls_problem problem;
    if (tls_check_pem_key(values, KEY_ITERATIONS_MAX, &problem)) {
        m->tls = tls_client(values, &problem);
    }
    if (m->tls == NULL) {
        source_set_problem(m,
                           mem_sprintf("%s: %s", tls_setting_name(problem.setting), problem.text));
    }
    return m->tls != NULL;
}

/* The keys are in the settings: a mirror names no file, and cannot use the node's credentials. */
static struct kerberos *source_kerberos(struct mirror *m)
{
    if (m->kerberos == NULL) {
        m->kerberos = kerberos_new(&(struct kerberos_options){
            .principal = text_of(m->settings[MIRROR_SASL_USERNAME]),
            .keys = text_of(m->settings[MIRROR_SASL_PASSWORD]),
            .service = text_of(m->settings[MIRROR_KERBEROS_SERVICE]),
        });
    }
    return m->kerberos;
}

static struct oauth *source_oauth(struct mirror *m)
{
    if (m->oauth == NULL) {
        m->oauth = oauth_new(&(struct oauth_options){
            .url = m->settings[MIRROR_OAUTH_URL],
            .client_id = text_of(m->settings[MIRROR_SASL_USERNAME]),
            .client_secret = text_of(m->settings[MIRROR_SASL_PASSWORD]),
            .scope = text_of(m->settings[MIRROR_OAUTH_SCOPE]),
            .extensions = text_of(m->settings[MIRROR_OAUTH_EXTENSIONS]),
            .trusted = text_of(m->settings[MIRROR_OAUTH_TRUSTED]),
            .proxy = m->all->proxy,
        });
    }
    return m->oauth;
}

struct client *mirror_client_new(struct mirror *m, unsigned timeout_ms)
{
    const char *protocol = m->settings[MIRROR_SECURITY_PROTOCOL];
    if (!m->is_locked && m->tls == NULL && strstr(protocol, "SSL") != NULL) {
        m->is_locked = !source_load_tls(m);
    }
    if (m->is_locked) {
        return NULL;
    }
    struct client *client = NULL;
    struct client_options options = {
        .bootstrap = text_of(m->settings[MIRROR_BOOTSTRAP_SERVERS]),
        .name = "chronikd-mirror",
        .timeout_ms = timeout_ms,
        .tls = m->tls,
        .guard = { m->settings[MIRROR_SOURCE_CLUSTER_ID], source_allows, source_on_contact, m },
    };
    if (text_starts_with(text_of(protocol), "SASL_") &&
        sasl_mechanism_find(text_of(m->settings[MIRROR_SASL_MECHANISM]),
                            &options.login.mechanism)) {
        options.login.user = text_of(m->settings[MIRROR_SASL_USERNAME]);
        options.login.password = text_of(m->settings[MIRROR_SASL_PASSWORD]);
        options.login.kerberos = options.login.mechanism == SASL_GSSAPI ? source_kerberos(m) : NULL;
        options.login.oauth = options.login.mechanism == SASL_OAUTHBEARER ? source_oauth(m) : NULL;
    }
    if (client_new(m->all->loop, &options, &client) != 0) {
        source_set_problem(m, mem_strdup("bootstrap.servers is no list of HOST:PORT"));
        m->is_locked = true;
    }
    return client;
}
