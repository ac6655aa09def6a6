/* chronikctl user: add, list, remove.
 *
 * A user gets the same password for both SCRAM mechanisms, so that every client can log in. It is
 * salted here, and never typed on the command line, where others could see it. */
#include "password.h"
#include "tools/chronikctl/commands/cluster/clients.h"
#include "tools/chronikctl/commands/warnings.h"
#include "tools/admin/requests.h"

#include <chronik/sasl/scram.h>

/* Describes the users named on the command line, or all; NULL after reporting a failure. */
static const struct describe_user_scram_credentials_response *user_describe(struct ctl *ctl)
{
    const struct args *args = &ctl->args;
    struct text *names = ctl_items(ctl, args->n_names, text);
    for (size_t i = 0; i < args->n_names; i++) {
        names[i] = text_of(args->names[i]);
    }
    const struct describe_user_scram_credentials_response *response =
        admin_finish(&ctl->admin, admin_begin_describe_users(&ctl->admin, names, args->n_names));
    if (response != NULL && response->error != KAFKA_NONE) {
        ctl_refused(ctl, "cluster", text_of("users"), response->error, response->error_message);
        return NULL;
    }
    return response;
}

/* ---- add --------------------------------------------------------------------------------------*/

static struct text user_make_password(struct ctl *ctl)
{
    uint8_t random[SCRAM_SEED], word[SCRAM_WORD_MAX];
    loop_random(ctl->admin.loop, random, sizeof random);
    unsigned len = scram_write_base36(random, word);
    return arena_text(&ctl->admin.arena, text_part((char *)word, len));
}

/* Reports users that the cluster refuses. */
static bool user_alter(struct ctl *ctl, const struct admin_credential *changes, size_t n)
{
    const struct alter_user_scram_credentials_response *response =
        admin_alter_users(&ctl->admin, changes, n);
    bool ok = response != NULL;
    for (int32_t i = 0; response != NULL && i < response->n_results; i++) {
        if (response->results[i].error != KAFKA_NONE) {
            ctl_refused(ctl, "user", response->results[i].user, response->results[i].error,
                        response->results[i].error_message);
            ok = false;
        }
    }
    return ok;
}

static bool user_add(struct ctl *ctl, struct text name, struct text password)
{
    bool ok = true;
    for (unsigned m = SASL_SCRAM_256; ok && m <= SASL_SCRAM_512; m++) {
        const struct admin_credential user = {
            .user = name, .mechanism = m, .password = password, .rounds = SCRAM_ROUNDS_MIN
        };
        ok = user_alter(ctl, &user, 1);
    }
    return ok;
}

static bool user_exists(const struct describe_user_scram_credentials_response *response,
                        struct text name)
{
    for (int32_t i = 0; i < response->n_results; i++) {
        if (response->results[i].error == KAFKA_NONE &&
            text_equal(response->results[i].user, name)) {
            return true;
        }
    }
    return false;
}

static void user_put_added(struct ctl *ctl, struct text name, struct text password, bool exists)
{
    output_text(&ctl->output, name);
    output_text(&ctl->output, password);
    output_text(&ctl->output, text_of(exists ? "new password" : "new user"));
}

/* Scripts for earlier releases have no --yes, so without a terminal there is only a warning. */
static bool user_may_replace(struct ctl *ctl, struct text names)
{
    if (names.len == 0 || args_has(&ctl->args, FLAG_YES)) {
        return true;
    }
    if (ctl->shell.platform->has_terminal || ctl->args.command->run == run_user_alter) {
        return ctl_confirm(ctl, "replace the password of %.*s, which programs may use",
                           TEXT_ARG(names));
    }
    ctl_note(ctl,
             "warning: %.*s existed: programs with the earlier password cannot log in any more; "
             "--if-missing leaves a user as it is",
             TEXT_ARG(names));
    return true;
}

void run_user_create(struct ctl *ctl)
{
    const struct args *args = &ctl->args;
    const char *path = args_value(args, FLAG_PASSWORD_FILE);
    bool plan = args_has(args, FLAG_PLAN), only_missing = args_has(args, FLAG_IF_MISSING);
    struct text given = path != NULL ? password_read(ctl, "password", path) : TEXT_NULL;
    struct buf existing = { 0 };
    struct text *replaced = ctl_items(ctl, args->n_names, text);
    size_t n_replaced = 0;
    const struct describe_user_scram_credentials_response *response =
        path != NULL && given.data == NULL ? NULL : user_describe(ctl);
    for (size_t i = 0; response != NULL && i < args->n_names; i++) {
        struct text name = text_of(args->names[i]);
        bool exists = user_exists(response, name);
        if (!exists) {
            warn_of_pattern(ctl, "", "user", name);
        } else if (!only_missing) {
            replaced[n_replaced++] = name;
        }
        if (!exists && ctl->args.command->run == run_user_alter) {
            ctl_refused(ctl, "user", name, KAFKA_RESOURCE_NOT_FOUND,
                        text_of("there is no such user"));
        } else if (plan && !(exists && only_missing)) {
            user_put_added(ctl, name, TEXT_NULL, exists);
        } else if (exists && !only_missing) {
            buf_printf(&existing, "%s%.*s", existing.len > 0 ? ", " : "", TEXT_ARG(name));
        }
    }
    clients_note_users(ctl, replaced, n_replaced);
    bool may = response != NULL && !plan && ctl->shell.code == CTL_OK &&
               user_may_replace(ctl, text_part((char *)existing.data, existing.len));
    buf_release(&existing);
    for (size_t i = 0; may && i < args->n_names; i++) {
        struct text name = text_of(args->names[i]);
        struct text password = path != NULL ? given : user_make_password(ctl);
        bool exists = user_exists(response, name);
        if (!(exists && only_missing) && user_add(ctl, name, password)) {
            user_put_added(ctl, name, path != NULL ? TEXT_NULL : password, exists);
        }
    }
}

void run_user_alter(struct ctl *ctl)
{
    run_user_create(ctl);
}

/* ---- list and remove --------------------------------------------------------------------------*/

static struct text
user_mechanisms(struct ctl *ctl, const struct describe_user_scram_credentials_response_result *user)
{
    struct text names = text_of("");
    for (int32_t i = 0; i < user->n_credential_infos; i++) {
        int8_t m = user->credential_infos[i].mechanism;
        bool is_known = m == SASL_SCRAM_256 || m == SASL_SCRAM_512;
        names = arena_printf(&ctl->admin.arena, "%.*s%s%s", TEXT_ARG(names), i > 0 ? ", " : "",
                             is_known ? sasl_mechanism_name((enum sasl_mechanism)m) : "unknown");
    }
    return names;
}

static void user_show(struct ctl *ctl,
                      const struct describe_user_scram_credentials_response *response)
{
    for (int32_t i = 0; response != NULL && i < response->n_results; i++) {
        const struct describe_user_scram_credentials_response_result *user = &response->results[i];
        if (user->error == KAFKA_RESOURCE_NOT_FOUND) {
            ctl_refused(ctl, "user", user->user, user->error,
                        text_of("There is no such user with a SCRAM credential."));
        } else if (user->error != KAFKA_NONE) {
            ctl_refused(ctl, "user", user->user, user->error, user->error_message);
        } else {
            output_text(&ctl->output, user->user);
            output_text(&ctl->output, user_mechanisms(ctl, user));
        }
    }
}

void run_user_list(struct ctl *ctl)
{
    user_show(ctl, user_describe(ctl));
}

/* Deletes the credentials of one mechanism: a request must not name a user twice. */
static void user_delete_credentials(struct ctl *ctl, int8_t mechanism,
                                    const struct describe_user_scram_credentials_response *response)
{
    struct admin_credential *changes = ctl_items(ctl, response->n_results, admin_credential);
    size_t n = 0;
    for (int32_t i = 0; i < response->n_results; i++) {
        const struct describe_user_scram_credentials_response_result *user = &response->results[i];
        for (int32_t k = 0; k < user->n_credential_infos; k++) {
            if (user->credential_infos[k].mechanism == mechanism) {
                changes[n++] =
                    (struct admin_credential){ .user = user->user,
                                               .mechanism = (enum sasl_mechanism)mechanism,
                                               .is_deleted = true };
                break;
            }
        }
    }
    if (n > 0) {
        user_alter(ctl, changes, n);
    }
}

void run_user_delete(struct ctl *ctl)
{
    const struct describe_user_scram_credentials_response *response = user_describe(ctl);
    user_show(ctl, response);
    if (response == NULL || ctl->shell.code != CTL_OK) {
        return;
    }
    struct text *names = ctl_items(ctl, response->n_results, text);
    for (int32_t i = 0; i < response->n_results; i++) {
        names[i] = response->results[i].user;
    }
    warn_of_deleted_users(ctl);
    clients_note_users(ctl, names, (size_t)response->n_results);
    if (ctl_confirm(ctl, "delete these users")) {
        user_delete_credentials(ctl, SASL_SCRAM_256, response);
        user_delete_credentials(ctl, SASL_SCRAM_512, response);
    }
}
