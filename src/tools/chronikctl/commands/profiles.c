/* chronikctl profile: how clusters are reached, by name. */
#include "tools/chronikctl/commands/security/password.h"
#include "tools/shell/profile_proxy.h"
#include "tools/admin/requests.h"

#include <chronik/base/encoding.h>
#include <chronik/base/properties.h>
#include <chronik/io/crypto.h>
#include <chronik/io/file.h>
#include <chronik/sasl/client_file.h>
#include <errno.h>

/* ---- list and show ----------------------------------------------------------------------------*/

/* Returns false if there is no such profile. */
static bool profile_put(struct ctl *ctl, const char *name)
{
    const char *path = profile_path(&ctl->shell, name), *current = profile_current(&ctl->shell);
    struct profile_summary summary;
    if (path == NULL || !profile_summarize(&ctl->shell, path, &summary)) {
        return false;
    }
    output_text(&ctl->output, text_of(name));
    output_text(&ctl->output,
                text_of(current != NULL && strcmp(current, name) == 0 ? "yes" : "no"));
    output_text(&ctl->output, summary.bootstrap);
    output_text(&ctl->output, summary.protocol.len > 0 ? summary.protocol : text_of("PLAINTEXT"));
    output_text(&ctl->output, summary.user);
    return true;
}

void run_profile_list(struct ctl *ctl)
{
    struct dir_entry *entries = NULL;
    const char *folder = profile_folder(&ctl->shell);
    size_t n = 0, suffix = strlen(PROFILE_SUFFIX);
    if (folder == NULL || dir_list(folder, &entries, &n) != 0) {
        return; /* there are no profiles yet */
    }
    for (size_t i = 0; i < n; i++) {
        size_t len = strlen(entries[i].name);
        if (len > suffix && strcmp(entries[i].name + len - suffix, PROFILE_SUFFIX) == 0) {
            profile_put(
                ctl,
                arena_printf(&ctl->admin.arena, "%.*s", (int)(len - suffix), entries[i].name).data);
        }
    }
    dir_list_free(entries, n);
}

static void profile_missing(struct ctl *ctl, const char *name)
{
    ctl_refused(ctl, "profile", text_of(name), KAFKA_RESOURCE_NOT_FOUND,
                text_of("there is no such profile: chronikctl profile list"));
}

void run_profile_describe(struct ctl *ctl)
{
    const char *name = ctl->args.n_names > 0 ? ctl->args.names[0] : profile_current(&ctl->shell);
    const char *path = name != NULL ? profile_path(&ctl->shell, name) : NULL;
    struct buf content = { 0 };
    struct text setting, value;
    if (name == NULL) {
        ctl_fail(ctl, CTL_FAILED, "no profile is in use: chronikctl profile use NAME");
    }
    if (path == NULL) {
        return;
    }
    if (file_load(path, PROFILE_MAX, &content) != 0) {
        profile_missing(ctl, name);
    }
    encoding_to_utf8(&content);
    struct properties file = { .rest = text_part((char *)content.data, content.len) };
    while (properties_next(&file, &ctl->admin.arena, &setting, &value)) {
        bool is_proxy = strcasestr(arena_printf(&ctl->admin.arena, "%.*s", TEXT_ARG(setting)).data,
                                   FORWARD_PROXY_SETTING) != NULL;
        bool has_login = is_proxy && value.len > 0 && memchr(value.data, '@', value.len) != NULL;
        output_text(&ctl->output, setting);
        output_text(&ctl->output, has_login || profile_is_secret(setting) ? text_of("***") : value);
    }
    output_flush(&ctl->output); /* the cells point into the file */
    buf_release(&content);
}

/* ---- use and remove ---------------------------------------------------------------------------*/

/* `name` NULL: none. Returns false if it could not be kept (reported). */
static bool profile_set_current(struct ctl *ctl, const char *name)
{
    const char *path =
        arena_printf(&ctl->shell.line, "%s/current", profile_folder(&ctl->shell)).data;
    int error = name != NULL ? file_replace(path, bytes_of(name, strlen(name))) : file_remove(path);
    if (error != 0 && error != -ENOENT) {
        ctl_fail(ctl, CTL_FAILED, "%s: %s", path, strerror(-error));
    }
    return error == 0 || error == -ENOENT;
}

void run_profile_use(struct ctl *ctl)
{
    const char *name = ctl->args.n_names > 0 ? ctl->args.names[0] : NULL;
    const char *path = name != NULL ? profile_path(&ctl->shell, name) : profile_folder(&ctl->shell);
    if (path != NULL && name != NULL && !file_exists(path)) {
        profile_missing(ctl, name);
    } else if (path != NULL && profile_set_current(ctl, name)) {
        ctl_note(ctl, name != NULL ? "%s is used from now on." : "No profile is used from now on.",
                 name);
    }
}

void run_profile_delete(struct ctl *ctl)
{
    const char *name = ctl->args.names[0], *path = profile_path(&ctl->shell, name);
    const char *current = profile_current(&ctl->shell);
    if (path == NULL) {
        return;
    }
    if (!profile_put(ctl, name)) {
        profile_missing(ctl, name);
    } else if (ctl_confirm(ctl, "delete this profile")) {
        int error = file_remove(path);
        profile_brokers_forget(&ctl->shell, name);
        if (error != 0) {
            ctl_fail(ctl, CTL_FAILED, "%s: %s", path, strerror(-error));
        } else if (current != NULL && strcmp(current, name) == 0) {
            profile_set_current(ctl, NULL);
        }
    }
}

/* ---- add --------------------------------------------------------------------------------------*/

/* Writes the file of --command-config, followed by the overrides of the flags. Returns false after
 * reporting a failure. */
static bool profile_write(struct ctl *ctl, const char *path)
{
    const char *from = args_value(&ctl->args, FLAG_COMMAND_CONFIG);
    const char *brokers = args_value(&ctl->args, FLAG_BOOTSTRAP_SERVER);
    const char *user = args_value(&ctl->args, FLAG_USER);
    const char *secret = args_value(&ctl->args, FLAG_PASSWORD_FILE);
    struct client_file file = { .protocol = text_of(user != NULL ? "SASL_SSL" : "PLAINTEXT"),
                                .mechanism = SASL_SCRAM_512 };
    struct buf content = { 0 };
    int error = from != NULL ? file_load(from, PROFILE_MAX, &content) : 0;
    if (error != 0) {
        ctl_fail(ctl, CTL_MISCONFIGURED, "%s: %s", from, strerror(-error));
        buf_release(&content);
        return false;
    }
    encoding_to_utf8(&content);
    const struct profile_summary summary =
        profile_summarize_content(&ctl->shell, text_part((char *)content.data, content.len));
    file.protocol = summary.protocol.len > 0 ? summary.protocol : file.protocol;
    const char *variable = ctl->shell.platform->variable("CHRONIK_BROKERS");
    file.servers = brokers != NULL             ? text_of(brokers)
                   : summary.bootstrap.len > 0 ? summary.bootstrap
                   : variable != NULL          ? text_of(variable)
                                               : text_of("localhost:9092");
    if (user != NULL) {
        file.user = text_of(user);
        file.password =
            secret != NULL ? password_read(ctl, "password", secret) : password_ask(ctl, user);
    }
    bool ok = user == NULL || file.password.data != NULL;
    if (from == NULL || brokers != NULL || user != NULL) {
        buf_printf(&content, "%s", content.len > 0 ? "\n" : "");
        client_file_put_java(&file, &content);
    }
    error = ok ? dir_create(profile_folder(&ctl->shell)) : 0;
    error = ok && error == 0 ? file_replace_private(path, buf_bytes(&content)) : error;
    if (error != 0) {
        ctl_fail(ctl, CTL_FAILED, "%s: %s", path, strerror(-error));
    }
    crypto_wipe(content.data, content.len);
    buf_release(&content);
    return ok && error == 0;
}

/* Returns the brokers of the cluster that this file names, or NULL after reporting a failure. */
static const struct metadata_response *profile_try(struct ctl *ctl, const char *path)
{
    struct args_flag flag = { FLAG_COMMAND_CONFIG, path };
    struct args args = ctl->args;
    ctl->args.flags = &flag;
    ctl->args.n_flags = 1;
    const struct metadata_response *metadata =
        ctl_open(ctl) ? topics_read_brokers(&ctl->admin) : NULL;
    ctl->args = args;
    return metadata;
}

void run_profile_create(struct ctl *ctl)
{
    const char *name = ctl->args.names[0], *path = profile_path(&ctl->shell, name);
    if (path == NULL) {
        return;
    }
    const char *trial = arena_printf(&ctl->shell.line, "%s.new", path).data;
    if (!profile_write(ctl, trial)) {
        return;
    }
    const struct metadata_response *metadata = profile_try(ctl, trial);
    int error = metadata != NULL ? file_rename(trial, path) : file_remove(trial);
    if (error != 0) {
        ctl_fail(ctl, CTL_FAILED, "%s: %s", path, strerror(-error));
    } else if (metadata != NULL) {
        profile_brokers_save(&ctl->shell, name, metadata);
    }
    if (ctl->shell.code == CTL_OK && profile_set_current(ctl, name)) {
        profile_put(ctl, name);
    }
}
