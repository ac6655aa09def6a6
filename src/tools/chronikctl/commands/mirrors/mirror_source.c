/* A second connection of chronikctl, to a mirror's source. It never uses the profile or the brokers
 * of the first, so neither cluster gets the other's credentials. */
#include "mirror.h"

#include "tools/shell/profile.h"
#include "tools/shell/profile_names.h"
#include "tools/shell/units.h"

#include <errno.h>

enum { SOURCE_TIMEOUT_MS = 10000 };

static void source_fail_file(struct shell *shell, const char *why)
{
    ctl_fail(container_of(shell, struct mirror_source, shell)->ctl, CTL_MISCONFIGURED, "%s", why);
}

static void source_fail_call(struct mirror_source *source, const struct client_call *call)
{
    const struct client_node *node;
    struct buf nodes = { 0 };
    if (call->error == -EACCES || call->error == -EOPNOTSUPP) {
        ctl_fail(source->ctl, CTL_DENIED,
                 "the source: %s: check user, password and sasl.mechanism in its file",
                 client_error_text(call->error));
        return;
    }
    if (call->error == -ENOKEY) {
        ctl_fail(source->ctl, CTL_DENIED, "the source: %s",
                 client_login_problem(source->admin.client));
        return;
    }
    if (call->error == -EPROTONOSUPPORT && call->api == &wire_describe_acls) {
        ctl_fail(source->ctl, CTL_FAILED,
                 "the source does not support ACLs: leave out --acls and --fence");
        return;
    }
    if (call->error == -EROFS) {
        ctl_fail(source->ctl, CTL_DENIED, "the source's file says chronikctl.read.only=true");
        return;
    }
    for (size_t i = 0; (node = client_node_at(source->admin.client, i)) != NULL; i++) {
        if (node->error != 0 && (call->node < 0 || call->node == node->id)) {
            buf_printf(&nodes, "\n  ");
            client_node_put_failure(node, &nodes);
        }
    }
    if (nodes.len == 0) {
        ctl_fail(source->ctl, CTL_FAILED, "the source: %s", client_error_text(call->error));
    } else {
        buf_put_u8(&nodes, '\0');
        ctl_fail(source->ctl, CTL_UNREACHABLE, "the source cannot be reached%s\nCheck %s",
                 profile_respell(&source->shell, (char *)nodes.data),
                 call->node >= 0 ? "that this broker runs, and its advertised.listeners"
                                 : "the address, and whether it needs a file with TLS settings or "
                                   "a login");
    }
    buf_release(&nodes);
}

static void source_on_error(void *owner, const struct admin_error *error)
{
    struct mirror_source *source = owner;
    if (source->is_quiet) {
        return;
    }
    if (error->call != NULL) {
        source_fail_call(source, error->call);
        return;
    }
    struct text why =
        error->message.len > 0 ? error->message : text_of(kafka_error_text(error->error));
    ctl_fail(source->ctl, CTL_FAILED, "the source: %.*s: %.*s", TEXT_ARG(error->name),
             TEXT_ARG(why));
}

static bool source_connect(struct mirror_source *source, const char *file,
                           const struct describe_mirrors_response_mirror *mirror)
{
    struct ctl *ctl = source->ctl;
    struct cluster_choice choice = { .brokers = args_value(&ctl->args, FLAG_FROM),
                                     .file = file,
                                     .is_foreign = true };
    struct profile_summary summary = { .bootstrap = TEXT_NULL };
    int64_t timeout_ms = SOURCE_TIMEOUT_MS;
    bool is_unreadable = file != NULL && !profile_summarize(&source->shell, file, &summary);
    choice.content = summary.content;
    if (choice.brokers == NULL && summary.bootstrap.len == 0 && !is_unreadable) {
        if (mirror == NULL) {
            ctl_fail(ctl, CTL_USAGE, "name the source: --from HOST:PORT");
            return false;
        }
        struct text brokers = admin_mirror_setting(mirror, MIRROR_BOOTSTRAP_SERVERS);
        choice.brokers = arena_printf(&source->shell.line, "%.*s", TEXT_ARG(brokers)).data;
    }
    if (args_has(&ctl->args, FLAG_TIMEOUT)) {
        units_parse_time(text_of(args_value(&ctl->args, FLAG_TIMEOUT)), &timeout_ms);
        source->admin.patience_ms = ctl->admin.patience_ms;
    }
    const struct metadata_response *cluster = NULL;
    if (!shell_connect(&source->shell, &choice, timeout_ms) ||
        (cluster = admin_cluster_id(&source->admin)) == NULL) {
        return false;
    }
    source->cluster_id = arena_text(&source->shell.line, cluster->cluster_id);
    if (mirror != NULL &&
        !text_equal(source->cluster_id, admin_mirror_setting(mirror, MIRROR_SOURCE_CLUSTER_ID))) {
        ctl_fail(ctl, CTL_FAILED, "%.*s is another cluster than the source of %.*s",
                 TEXT_ARG(source->shell.bootstrap), TEXT_ARG(mirror->name));
        return false;
    }
    return true;
}

struct mirror_source *mirror_source_open(struct ctl *ctl, const char *file,
                                         const struct describe_mirrors_response_mirror *mirror)
{
    struct mirror_source *source = arena_zalloc(&ctl->shell.line, sizeof *source);
    source->ctl = ctl;
    shell_init(&source->shell, ctl->shell.platform, &source->admin);
    source->shell.on_failure = source_fail_file;
    source->admin.on_error = source_on_error;
    source->admin.owner = source;
    if (!source_connect(source, file, mirror)) {
        mirror_source_close(source);
        return NULL;
    }
    return source;
}

void mirror_source_close(struct mirror_source *source)
{
    if (source != NULL) {
        shell_release(&source->shell);
    }
}
