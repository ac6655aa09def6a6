/* The section `users`: SCRAM credentials. A cluster never reveals a credential, so a declared
 * password is compared by logging in with it. */
#include "resource.h"
#include "tools/admin/requests.h"
#include "tools/shell/profile.h"
#include "tools/chronikctl/commands/cluster/clients.h"
#include "tools/chronikctl/commands/warnings.h"

#include <chronik/base/encoding.h>
#include <chronik/io/crypto.h>
#include <chronik/io/file.h>
#include <chronik/sasl/scram.h>
#include <ctype.h>
#include <errno.h>

enum {
    DECLARED_SCRAM_BOTH = 1 << SASL_SCRAM_256 | 1 << SASL_SCRAM_512,
    DECLARED_PASSWORD_MAX = 64 << 10, /* bytes of a file */
};

struct declared_user {
    struct resource base;
    unsigned mechanisms, to_set, to_delete; /* sets of 1 << enum sasl_mechanism */
    int32_t rounds;                         /* of the cluster's credential */
    struct text password;                   /* empty: unavailable */
    struct text problem;                    /* why a declared password is unavailable, or null */
};

static void declared_user_parse_password(struct section *s, const struct json_node *entry,
                                         struct declared_user *user)
{
    struct text file = entry_text(s, entry, "password-file");
    struct text variable = entry_text(s, entry, "password-env");
    if (file.data != NULL && variable.data != NULL) {
        entry_fail(s, entry, "give either password-file or password-env");
    } else if (file.data != NULL) {
        struct buf content = { 0 };
        const char *path = entry_path(s, file);
        int error = file_load(path, DECLARED_PASSWORD_MAX, &content);
        user->password =
            error == 0 ? arena_text(s->arena, encoding_first_line(&content)) : TEXT_NULL;
        if (user->password.len == 0) {
            user->problem = arena_printf(s->arena, "cannot read the password from %s: %s", path,
                                         error != 0 ? strerror(-error) : "the file is empty");
        }
        buf_release(&content);
    } else if (variable.data != NULL) {
        const char *name = arena_printf(s->arena, "%.*s", TEXT_ARG(variable)).data;
        user->password = text_of(s->ctl->shell.platform->variable(name));
        profile_warn_of_line_break(
            &s->ctl->shell,
            arena_printf(s->arena, "password-env at %s:%u", s->path, entry->line).data,
            user->password);
        /* The message omits the name, because a template may have put the password there. */
        if (user->password.len == 0) {
            user->problem = text_of("the variable that password-env names is empty or not set");
        }
    }
}

static void declared_user_parse(struct section *s, const struct json_node *entry)
{
    struct text name = entry_required(s, entry, "name");
    struct declared_user *user = section_add(s, entry, name, sizeof *user);
    const struct json_node list = entry_list(json_tree_get(entry, "mechanisms"));
    if (name.data != NULL && (name.len == 0 || memchr(name.data, '\0', name.len) != NULL)) {
        entry_fail(s, entry, "a user's name must not be empty, or contain a zero byte");
    }
    user->mechanisms = list.n == 0 ? DECLARED_SCRAM_BOTH : 0;
    for (size_t i = 0; i < list.n; i++) {
        if (text_is(list.items[i].text, sasl_mechanism_name(SASL_SCRAM_256))) {
            user->mechanisms |= 1 << SASL_SCRAM_256;
        } else if (text_is(list.items[i].text, sasl_mechanism_name(SASL_SCRAM_512))) {
            user->mechanisms |= 1 << SASL_SCRAM_512;
        } else {
            entry_fail(s, &list.items[i], "the mechanisms are SCRAM-SHA-256 and SCRAM-SHA-512");
        }
    }
    declared_user_parse_password(s, entry, user);
}

static void declared_users_read(struct section *s)
{
    struct admin *admin = &s->ctl->admin;
    const struct describe_user_scram_credentials_response *response =
        admin_finish(admin, admin_begin_describe_users(admin, NULL, 0));
    if (response == NULL) {
        return;
    }
    resource_refused(s, NULL, response->error, response->error_message);
    for (int32_t i = 0; i < response->n_results; i++) {
        const struct describe_user_scram_credentials_response_result *r = &response->results[i];
        struct declared_user *user = section_add(s, NULL, r->user, sizeof *user);
        resource_refused(s, &user->base, r->error, r->error_message);
        user->base.is_kept = text_equal(r->user, section_caller(s));
        for (int32_t k = 0; k < r->n_credential_infos; k++) {
            int8_t m = r->credential_infos[k].mechanism;
            user->mechanisms |= m == SASL_SCRAM_256 || m == SASL_SCRAM_512 ? 1U << m : 0;
            user->rounds = (int32_t)max_i64(user->rounds, r->credential_infos[k].iterations);
        }
    }
}

/* Returns 0 if the password is right, -EACCES if it is wrong, -EOPNOTSUPP if the listener offers
 * none of the mechanisms, or the error of the connection. */
static int declared_user_log_in(struct section *s, const struct declared_user *user,
                                unsigned mechanisms)
{
    const struct shell *shell = &s->ctl->shell;
    int result = -EOPNOTSUPP;
    for (unsigned m = SASL_SCRAM_256; shell->has_login && m <= SASL_SCRAM_512; m++) {
        const struct client_options options = {
            .name = ADMIN_CLIENT_NAME,
            .bootstrap = shell->bootstrap,
            .login = { .user = user->base.name, .password = user->password, .mechanism = m },
            .tls = shell->tls,
            .timeout_ms = shell->timeout_ms,
        };
        struct admin probe;
        if ((mechanisms & 1U << m) == 0) {
            continue;
        }
        admin_init(&probe, NULL, NULL);
        check(admin_connect(&probe, &options) == 0); /* the shell has the same addresses */
        const struct client_call *call = admin_begin_brokers(&probe);
        admin_wait(&probe);
        result = call->error != -EOPNOTSUPP ? call->error : result;
        admin_release(&probe);
        if (result != 0 && result != -EOPNOTSUPP) {
            break;
        }
    }
    return result;
}

static bool declared_user_has_new_password(struct section *s, const struct declared_user *user,
                                           unsigned mechanisms)
{
    const struct resource *r = &user->base;
    struct text problem = user->problem;
    if (args_has(&s->ctl->args, FLAG_RESET_PASSWORDS)) {
        return user->password.len > 0 || problem.data != NULL;
    }
    int error = user->password.len > 0 ? declared_user_log_in(s, user, mechanisms) : 0;
    if (error == -EOPNOTSUPP) {
        problem =
            text_of("this listener offers no SCRAM login; --reset-passwords sets the password");
    } else if (error != 0 && error != -EACCES) {
        resource_fail(s, r, CTL_FAILED,
                      arena_printf(s->arena, "the password cannot be compared: %s",
                                   client_error_text(error)));
    }
    if (problem.data != NULL) {
        ctl_note(s->ctl, "%s:%u: warning: the password of %.*s is not compared: %.*s", r->path,
                 r->line, TEXT_ARG(r->name), TEXT_ARG(problem));
    }
    return error == -EACCES;
}

static void declared_user_plan_update(struct section *s, struct declared_user *user)
{
    const struct declared_user *found = user->base.peer;
    user->rounds = found->rounds;
    user->to_set = user->mechanisms & ~found->mechanisms;
    if (section_covers(s, user->base.name) && !found->base.is_kept) {
        user->to_delete = found->mechanisms & ~user->mechanisms;
    }
    for (unsigned m = SASL_SCRAM_256; m <= SASL_SCRAM_512; m++) {
        if (((user->to_set | user->to_delete) & 1U << m) != 0) {
            resource_plan(s, &user->base, "update",
                          arena_printf(s->arena, "%s %s",
                                       (user->to_set & 1U << m) != 0 ? "add" : "remove",
                                       sasl_mechanism_name(m)));
        }
    }
    /* Neither the rest of this run nor a repetition could log in. */
    struct text own = s->ctl->shell.login.password;
    if (text_equal(user->base.name, section_caller(s)) && user->password.len > 0 &&
        (user->password.len != own.len || !crypto_equal(user->password.data, own.data, own.len))) {
        resource_conflict(s, &user->base,
                          arena_printf(s->arena,
                                       "you are logged in as this user with another password; "
                                       "declare no password, or first run: %s",
                                       ctl_offer(s->ctl, "`chronikctl user alter {value}`",
                                                 .value = user->base.name)));
        return;
    }
    /* The old password must not stay valid for an undeclared mechanism. */
    unsigned remaining = found->mechanisms & ~user->to_delete;
    if (remaining != 0 && section_ok(s) && declared_user_has_new_password(s, user, remaining)) {
        user->to_set |= remaining;
        resource_plan(s, &user->base, "update", text_of("new password"));
    }
}

/* Only a super user can repair every mistake in the ACLs. A confined file must not get the password
 * of a super user, whose rights reach everywhere. */
static void declared_users_keep_super_users(struct section *s)
{
    struct text list = section_broker_setting(s, "super.users");
    if (list.data == NULL && section_is_confined(s) && s->wanted.n > 0 &&
        !section_only_compares(s)) {
        resource_fail(
            s, s->wanted.items[0], CTL_DENIED,
            text_of("--confine has to read super.users, which needs DescribeConfigs on the "
                    "cluster"));
        return;
    }
    for (size_t i = 0; list.data == NULL && i < s->found.n; i++) {
        if (section_deletes(s, s->found.items[i])) {
            ctl_note(s->ctl,
                     "warning: you cannot read super.users, so the plan may delete a super user");
            return;
        }
    }
    while (list.len > 0) {
        struct text name = text_trim(text_cut(&list, ';')), type = text_cut(&name, ':');
        struct resource *user = resource_list_find(&s->found, name);
        if (user != NULL && text_is(type, "User")) {
            user->is_kept = true;
        }
        user = section_is_confined(s) ? resource_list_find(&s->wanted, name) : NULL;
        if (user != NULL && text_is(type, "User")) {
            resource_fail(s, user, CTL_FAILED,
                          text_of("a super user is outside the prefixes of --confine"));
        }
    }
}

/* Names the clients of the users that lose a credential. */
static void declared_users_note_clients(struct section *s)
{
    struct text *names = ctl_items(s->ctl, s->found.n, text);
    size_t n = 0;
    for (size_t i = 0; i < s->found.n; i++) {
        const struct declared_user *found = s->found.items[i], *wanted = found->base.peer;
        if (section_deletes(s, &found->base) ||
            (wanted != NULL && ((wanted->to_set | wanted->to_delete) & found->mechanisms) != 0)) {
            names[n++] = found->base.name;
        }
    }
    clients_note_users(s->ctl, names, n);
}

static void declared_users_plan(struct section *s)
{
    if (section_is_confined(s) || (s->prunes && s->found.n > 0)) {
        declared_users_keep_super_users(s);
    }
    for (size_t i = 0; i < s->wanted.n; i++) {
        struct declared_user *user = s->wanted.items[i];
        if (user->base.peer != NULL) {
            declared_user_plan_update(s, user);
        } else {
            warn_of_pattern(s->ctl, resource_place(s, &user->base), "user", user->base.name);
            user->to_set = user->mechanisms;
            resource_plan(s, &user->base, "create", TEXT_NULL);
        }
        if (user->to_set != 0 && user->password.len == 0 && !section_only_compares(s)) {
            resource_fail(s, &user->base, CTL_FAILED,
                          user->problem.data != NULL
                              ? user->problem
                              : text_of("a new credential needs password-file or password-env"));
        }
    }
    if (!section_only_compares(s) && section_ok(s)) {
        declared_users_note_clients(s);
    }
}

/* A request must not name a user twice, so each mechanism has its own request. */
static void declared_user_alter(struct section *s, const struct declared_user *user,
                                unsigned mechanisms, bool deletes)
{
    for (unsigned m = SASL_SCRAM_256; m <= SASL_SCRAM_512 && section_ok(s); m++) {
        const struct admin_credential change = {
            .user = user->base.name,
            .mechanism = m,
            .is_deleted = deletes,
            .password = user->password,
            .rounds = (int32_t)max_i64(user->rounds, SCRAM_ROUNDS_MIN),
        };
        const struct alter_user_scram_credentials_response *response =
            (mechanisms & 1U << m) != 0 ? admin_alter_users(&s->ctl->admin, &change, 1) : NULL;
        if (response != NULL && section_has_results(s, response->n_results, 1)) {
            resource_refused(s, &user->base, response->results->error,
                             response->results->error_message);
        }
    }
}

static void declared_users_write(struct section *s, void **items, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        const struct declared_user *user = items[i];
        declared_user_alter(s, user, user->to_set, false);
        declared_user_alter(s, user, user->to_delete, true);
    }
}

static void declared_users_prune(struct section *s, void **items, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        const struct declared_user *user = items[i];
        declared_user_alter(s, user, user->mechanisms, true);
    }
}

static size_t declared_user_put(struct section *s, void **items, size_t n, struct json_writer *w)
{
    const struct declared_user *user = items[0];
    struct buf path = { 0 };
    (void)s;
    (void)n;
    buf_printf(&path, "passwords/");
    for (size_t i = 0; i < user->base.name.len; i++) {
        unsigned char c = (unsigned char)user->base.name.data[i];
        bool is_plain = (c < 128 && isalnum(c)) || c == '-' || c == '_' || (c == '.' && i > 0);
        buf_printf(&path, is_plain ? "%c" : "%%%02X", c);
    }
    json_put_text(w, "name", user->base.name);
    json_put_text(w, "password-file", text_part((char *)path.data, path.len));
    for (unsigned m = SASL_SCRAM_256; m <= SASL_SCRAM_512; m++) {
        if (user->mechanisms == 1U << m) {
            json_put_string(w, "mechanisms", sasl_mechanism_name(m));
        }
    }
    buf_release(&path);
    return 1;
}

const struct resource_kind declared_users = {
    .section = "users",
    .noun = "user",
    .keys = "name, password-file, password-env, mechanisms",
    .to_read = ACL_DESCRIBE,
    .to_write = ACL_ALTER,
    .parse = declared_user_parse,
    .read = declared_users_read,
    .plan = declared_users_plan,
    .write = declared_users_write,
    .prune = declared_users_prune,
    .put = declared_user_put,
};
