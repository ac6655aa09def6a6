/* Prints notes and failures, keeps the exit code, connects, and handles signals. */
#include "shell.h"

#include "profile.h"
#include "profile_names.h"
#include "tools/shell/schemas/decoder.h"
#include "units.h"

#include <chronik/io/kerberos.h>
#include <chronik/sasl/oauth.h>
#include <errno.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>

enum {
    SHELL_INTERRUPT_MS = 1500, /* to clean up after Ctrl-C */
    SHELL_STALL_REPEAT_MS = 10000,
};

/* The end of a broker's refusal of a setting with a unit. chronikctl converts valid units. */
#define SHELL_NO_UNIT ", as a plain number without a unit"

/* ---- messages ---------------------------------------------------------------------------------*/

static void shell_note_line(struct shell *shell, const char *text)
{
    struct buf line = { 0 };
    buf_printf(&line, "%s\n", text);
    text_hide_controls(line.data, line.len, "\n");
    if (shell->errors != NULL) {
        buf_put(shell->errors, line.data, line.len);
    } else {
        shell->platform->print_error(buf_bytes(&line));
    }
    buf_release(&line);
}

/* Formats the message and passes it on, unless the command is quiet. */
static void shell_report(struct shell *shell, void (*say)(struct shell *shell, const char *text),
                         bool is_one_line, const char *fmt, va_list args)
{
    char *text;
    if (!shell->is_quiet && vasprintf(&text, fmt, args) >= 0) {
        if (is_one_line) {
            text_hide_controls(text, strlen(text), "");
        }
        for (char *at; shell->has_listed_units && (at = strstr(text, SHELL_NO_UNIT)) != NULL;) {
            memmove(at, at + strlen(SHELL_NO_UNIT), strlen(at) - strlen(SHELL_NO_UNIT) + 1);
        }
        say(shell, text);
        free(text);
    }
}

void shell_note(struct shell *shell, const char *fmt, ...)
{
    va_list args;
    va_start(args, fmt);
    shell_report(shell, shell_note_line, strchr(fmt, '\n') == NULL, fmt, args);
    va_end(args);
}

void shell_note_stall(struct shell *shell, enum client_stall kind, const char *what)
{
    uint64_t now_ns = loop_now_ns(shell->admin->loop);
    if (shell->errors != NULL) {
        return;
    }
    if (kind == CLIENT_STALL_MISDIRECTED) {
        shell_note(shell, "warning: %s", what);
    } else if (now_ns >= shell->stall_quiet_until_ns) {
        shell->stall_quiet_until_ns = now_ns + SHELL_STALL_REPEAT_MS * NS_PER_MS;
        shell_note(shell, "waiting for %s", what);
    }
}

void shell_fail(struct shell *shell, enum ctl_code code, const char *fmt, ...)
{
    va_list args;
    va_start(args, fmt);
    shell_report(shell, shell->on_failure != NULL ? shell->on_failure : shell_note_line, false, fmt,
                 args);
    va_end(args);
    shell->code = shell->code != CTL_OK ? shell->code : (int)code;
}

static void shell_note_denial(struct shell *shell, const char *what, struct text name,
                              int16_t error)
{
    static const enum acl_type TYPES[] = { ACL_TOPIC, ACL_GROUP, ACL_CLUSTER, ACL_TRANSACTIONAL_ID,
                                           ACL_USER };
    struct shell_denial *denial = &shell->denial;
    for (size_t i = 0; i < countof(TYPES) && denial->type == 0; i++) {
        if (acl_refusal(TYPES[i]) != (enum kafka_error)error) {
            continue;
        }
        bool is_named = strcmp(what, acl_type_word(TYPES[i])) == 0 ||
                        (TYPES[i] == ACL_TRANSACTIONAL_ID && strcmp(what, "transaction") == 0);
        if (TYPES[i] == ACL_TOPIC && strcmp(what, "partition") == 0 && name.len > 0) {
            const char *dash = memrchr(name.data, '-', name.len);
            is_named = dash != NULL;
            name.len = is_named ? (size_t)(dash - name.data) : 0;
        }
        name = is_named && name.len < sizeof denial->name ? name : text_of("");
        denial->type = TYPES[i];
        snprintf(denial->name, sizeof denial->name, "%.*s", TEXT_ARG(name));
    }
}

void shell_refused(struct shell *shell, const char *what, struct text name, int16_t error,
                   struct text message)
{
    if (error == KAFKA_NETWORK_EXCEPTION && message.len == 0 && shell->admin->client != NULL) {
        message = text_of(client_last_failure(shell->admin->client));
    }
    struct text why = message.len > 0 ? message : text_of(kafka_error_text(error));
    if (shell->on_refusal != NULL) {
        shell->on_refusal(shell, what, name, kafka_error_name(error), why);
    }
    bool is_denied = error == KAFKA_TOPIC_AUTHORIZATION_FAILED ||
                     error == KAFKA_GROUP_AUTHORIZATION_FAILED ||
                     error == KAFKA_CLUSTER_AUTHORIZATION_FAILED;
    char *line = mem_sprintf("%.*s: %.*s", TEXT_ARG(name), TEXT_ARG(why));
    text_hide_controls(line, strlen(line), "");
    shell_fail(shell, is_denied ? CTL_DENIED : CTL_FAILED, "%s", line);
    free(line);
    shell->is_unsupported |= error == KAFKA_SECURITY_DISABLED;
    shell_note_denial(shell, what, name, error);
}

/* Returns what else was observed at a failed address, and what to check there. */
static const char *shell_explain_address(const struct shell *shell, const struct client_node *node)
{
    if (node->error == -ETIMEDOUT && !node->has_accepted) {
        return shell->tls != NULL ? "; connecting and the TLS handshake did not finish"
                                  : "; the attempt to connect got no reply";
    }
    if (node->error == -ETIMEDOUT) {
        return node->has_answered
                   ? "; it has answered before, but not the last request"
                   : "; it accepts connections, but answers nothing: check that the node is not "
                     "paused, and that this is a port for clients, not the HTTP port";
    }
    if (node->error == -ECONNRESET && !shell->has_login) {
        return "; it may need a login (--command-config FILE), or have reached its limit of "
               "connections";
    }
    return node->error == -EPROTO && shell->tls == NULL && node->problem == NULL
               ? ": for that --command-config FILE"
               : "";
}

/* Reports once that the call's addresses cannot be reached, with the cause for each address. */
static void shell_fail_unreachable(struct shell *shell)
{
    const struct client_node *node;
    struct buf text = { 0 }, known = { 0 };
    bool has_server = false, has_failed_server = false, is_silent = false, all_refuse = true;
    if (shell->reported_unreachable) {
        return;
    }
    shell->reported_unreachable = true;
    bool advises = shell->is_quiet || shell->explain_unreachable == NULL ||
                   !shell->explain_unreachable(shell, &known);
    for (size_t i = 0; (node = client_node_at(shell->admin->client, i)) != NULL; i++) {
        has_server |= node->has_answered && node->error == 0;
        if (node->error != 0) {
            has_failed_server |= node->is_bootstrap && node->problem == NULL;
            is_silent |= node->error == -ETIMEDOUT;
            all_refuse &= node->error == -ECONNREFUSED;
            buf_printf(&text, "\n  ");
            client_node_put_failure(node, &text);
            buf_printf(&text, "%s", advises ? shell_explain_address(shell, node) : "");
        }
    }
    if (advises && has_failed_server && shell->origin != NULL) {
        buf_printf(&text, "\nThe bootstrap address comes from %s.", shell->origin);
    }
    if (advises && is_silent && shell->offers_timeout) {
        buf_printf(&text, "\nA request may take %s; --timeout waits longer",
                   units_time(shell->timeout_ms, &shell->admin->arena));
    } else if (advises && all_refuse && !has_server) {
        buf_printf(&text, "\nStart one (systemctl start chronikd), or name another: "
                          "--bootstrap-server HOST:PORT");
    }
    buf_put(&text, known.data, known.len);
    buf_put_u8(&text, '\0');
    shell_fail(shell, CTL_UNREACHABLE, "%s%s",
               has_server ? "a node that is needed cannot be reached" : "no broker can be reached",
               profile_respell(shell, (char *)text.data));
    buf_release(&known);
    buf_release(&text);
}

static void shell_fail_login(struct shell *shell, const struct client_call *call)
{
    /* A value with escapes is a copy, and any other value is a part of the file. */
    struct text password = profile_entry(shell, shell->settings, "sasl.password").value;
    bool has_escapes =
        password.len > 0 &&
        (uintptr_t)password.data - (uintptr_t)shell->settings.data > shell->settings.len;
    shell_fail(shell, CTL_DENIED, "%s: check %s%s in %s%s", client_call_error_text(call),
               call->error == -EACCES ? "user, password and " : "",
               profile_respell(shell, "sasl.mechanism"),
               shell->file != NULL ? shell->file : "the file of --command-config",
               has_escapes ? ". A backslash in sasl.password begins an escape, unlike in kcat: "
                             "double the backslash, or use ${env:NAME}"
                           : "");
}

static void shell_fail_call(struct shell *shell, const struct client_call *call)
{
    if (call->error == -EROFS) {
        shell_fail(shell, CTL_DENIED,
                   "nothing is changed here: the profile says chronikctl.read.only=true, or the "
                   "console was started with --read-only");
    } else if (call->error == -ENAMETOOLONG) {
        shell_fail(shell, CTL_USAGE, "%s", client_error_text(call->error));
    } else if (call->is_in_doubt) {
        shell_fail(shell, CTL_FAILED,
                   "%s: the change may have been made: check before you repeat it",
                   client_call_error_text(call));
    } else if (call->error == -ENOKEY) {
        shell_fail(
            shell, CTL_DENIED, "%s",
            client_login_problem(call->client != NULL ? call->client : shell->admin->client));
    } else if (call->node >= 0) {
        shell_fail(shell, CTL_FAILED, "node %d: %s; chronikctl status says more", call->node,
                   client_call_error_text(call));
    } else if (call->error == -EACCES || call->error == -EOPNOTSUPP) {
        shell_fail_login(shell, call);
    } else if (call->error == -EPROTONOSUPPORT || call->error == -EMSGSIZE ||
               call->error == -ENODATA) {
        shell_fail(shell, CTL_FAILED, "the request failed: %s", client_error_text(call->error));
    } else {
        shell_fail_unreachable(shell);
    }
}

static void shell_admin_failed(void *owner, const struct admin_error *error)
{
    struct shell *shell = owner;
    const struct shell_denial earlier = shell->denial;
    if (error->call != NULL) {
        shell_fail_call(shell, error->call);
        return;
    }
    shell_refused(shell, error->what, error->name, error->error, error->message);
    for (struct text rest = error->remedy; rest.len > 0;) {
        struct text line = text_cut(&rest, '\n');
        shell_note(shell, "%.*s", TEXT_ARG(line));
        shell->denial = earlier;
    }
}

/* ---- interrupts -------------------------------------------------------------------------------*/

static void shell_give_up(struct timer *timer)
{
    struct shell *shell = container_of(timer, struct shell, interrupt.deadline);
    shell->is_quiet = false;
    shell_fail(shell, CTL_FAILED, "interrupted: %s", shell->interrupt.unfinished);
    if (shell->platform->quit != NULL) {
        shell->platform->quit(shell->code);
    }
    loop_stop(shell->admin->loop);
}

static void shell_interrupted(void *arg, int signum)
{
    struct shell *shell = arg;
    struct shell_interrupt *interrupt = &shell->interrupt;
    void (*stop)(void *arg) = interrupt->stop;
    if (stop == NULL) {
        shell_give_up(&interrupt->deadline);
        return;
    }
    if (signum == SIGINT) {
        timer_set_in(&interrupt->deadline, SHELL_INTERRUPT_MS * NS_PER_MS);
    }
    interrupt->stop = NULL;
    stop(interrupt->arg);
}

void shell_on_interrupt(struct shell *shell, void (*stop)(void *arg), void *arg,
                        const char *unfinished)
{
    if (shell->errors != NULL) {
        return; /* signals are meant for the console, not for one of its queries */
    }
    if (shell->interrupt.unfinished == NULL) {
        timer_init(&shell->interrupt.deadline, shell->admin->loop, shell_give_up);
        loop_on_signal(shell->admin->loop, SIGINT, shell_interrupted, shell);
        loop_on_signal(shell->admin->loop, SIGTERM, shell_interrupted, shell);
    }
    shell->interrupt.stop = stop;
    shell->interrupt.arg = arg;
    shell->interrupt.unfinished = unfinished;
}

/* ---- life -------------------------------------------------------------------------------------*/

void shell_init(struct shell *shell, const struct platform *platform, struct admin *admin)
{
    *shell = (struct shell){
        .platform = platform,
        .admin = admin,
        .has_colour = platform->has_colour,
    };
    arena_init(&shell->line, 0);
    admin_init(admin, shell_admin_failed, shell);
}

bool shell_connect(struct shell *shell, const struct cluster_choice *choice, int64_t timeout_ms)
{
    struct client_options options = {
        .name = ADMIN_CLIENT_NAME,
        .timeout_ms = (unsigned)min_i64(timeout_ms, UINT32_MAX),
        .on_stall = shell->on_stall,
        .stall_arg = shell,
    };
    if (!profile_read(shell, choice, &options)) {
        return false;
    }
    options.tls = shell->tls;
    shell->timeout_ms = options.timeout_ms;
    shell->admin->node_wait_ms = options.timeout_ms;
    if (admin_connect(shell->admin, &options) != 0) {
        shell_fail(shell, CTL_USAGE, "'%.*s' names no broker: it has to be HOST:PORT,...",
                   TEXT_ARG(options.bootstrap));
        return false;
    }
    if (shell->profile != NULL && choice->brokers == NULL && !shell->ignores_login) {
        profile_brokers_connect(shell, &options);
    }
    return true;
}

void shell_connect_again(struct shell *shell, struct admin *admin)
{
    const struct client_options options = {
        .name = ADMIN_CLIENT_NAME,
        .bootstrap = shell->bootstrap,
        .login = shell->login,
        .tls = shell->tls,
        .timeout_ms = shell->timeout_ms,
    };
    check(admin_connect(admin, &options) == 0);
}

unsigned shell_retry_ms(const struct shell *shell, unsigned usual_ms)
{
    return (unsigned)min_i64(max_i64(usual_ms, shell->admin->patience_ms), UINT32_MAX);
}

void shell_flush(struct shell *shell)
{
    if (shell->out.len > 0 && shell->errors == NULL) {
        shell->platform->print(buf_bytes(&shell->out));
        buf_clear(&shell->out);
        shell->has_printed = true;
    }
}

void shell_reset(struct shell *shell)
{
    admin_reset(shell->admin);
    buf_clear(&shell->out);
    shell->code = CTL_OK;
    shell->is_unsupported = false;
    buf_clear(&shell->admin->offered);
    shell->denial.type = 0;
    shell->reported_unreachable = false;
}

void shell_release(struct shell *shell)
{
    admin_disconnect(shell->admin); /* runs the loop, so a signal may still set the timer */
    if (shell->interrupt.unfinished != NULL) {
        timer_cancel(&shell->interrupt.deadline);
    }
    decoder_free(shell->decoder);
    admin_release(shell->admin);
    tls_unref(shell->tls);
    kerberos_unref(shell->login.kerberos);
    oauth_free(shell->login.oauth);
    buf_release(&shell->out);
    arena_release(&shell->line);
}
