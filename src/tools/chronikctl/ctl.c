/* Runs a command: reads the line, finds the cluster, lets the command work, prints. */
#include "ctl.h"

#include "tools/kafka/tool.h"
#include "tools/shell/units.h"

#include <chronik/base/pattern.h>
#include <errno.h>
#include <fnmatch.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>

enum {
    TIMEOUT_MS = 10000,
    CTL_WATCH_MS = 2000,
    CTL_STALL_REPEAT_MS = 10000,
    CTL_INTERRUPT_MS = 1500,   /* to clean up after Ctrl-C */
    RESPONSES_MAX = 256 << 20, /* bytes in memory: the metadata of a million partitions */
};

/* ---- messages ---------------------------------------------------------------------------------*/

static void ctl_note_line(struct ctl *ctl, const char *text)
{
    struct buf line = { 0 };
    buf_printf(&line, "%s\n", text);
    text_hide_controls(line.data, line.len, "\n");
    if (ctl->errors != NULL) {
        buf_put(ctl->errors, line.data, line.len);
    } else {
        ctl->platform->print_error(buf_bytes(&line));
    }
    buf_release(&line);
}

/* Formats the message and passes it on, unless the command is quiet. */
static void ctl_report(struct ctl *ctl, void (*say)(struct ctl *ctl, const char *text),
                       const char *fmt, va_list args)
{
    char *text;
    if (!ctl->is_quiet && vasprintf(&text, fmt, args) >= 0) {
        say(ctl, text);
        free(text);
    }
}

void ctl_note(struct ctl *ctl, const char *fmt, ...)
{
    va_list args;
    va_start(args, fmt);
    ctl_report(ctl, ctl_note_line, fmt, args);
    va_end(args);
}

void ctl_fail(struct ctl *ctl, enum ctl_code code, const char *fmt, ...)
{
    va_list args;
    va_start(args, fmt);
    ctl_report(ctl, ctl->on_failure != NULL ? ctl->on_failure : ctl_note_line, fmt, args);
    va_end(args);
    ctl->code = ctl->code != CTL_OK ? ctl->code : (int)code;
}

/* Responses name neither the user nor the operation. */
static void ctl_explain_denial(struct ctl *ctl, int16_t error)
{
    const struct command *command = ctl->args.command;
    bool has_user = ctl->has_login && !ctl->login.is_token;
    struct text user = has_user ? ctl->login.user : text_of("this client");
    const char *right = "a right that the node's log names";
    if (command->run == run_produce && error == KAFKA_TOPIC_AUTHORIZATION_FAILED) {
        right = "write on the topic";
    } else if (command->run == run_consume || command->run == run_queue_consume) {
        right =
            error == KAFKA_GROUP_AUTHORIZATION_FAILED ? "read on the group" : "read on the topic";
    }
    ctl_note(ctl, "%.*s needs %s; chronikctl acl allow grants it", TEXT_ARG(user), right);
}

void ctl_refused(struct ctl *ctl, const char *what, struct text name, int16_t error,
                 struct text message)
{
    struct text why = message.len > 0 ? message : text_of(kafka_error_text(error));
    output_failure(&ctl->output, what, name, kafka_error_name(error), why);
    bool is_denied = error == KAFKA_TOPIC_AUTHORIZATION_FAILED ||
                     error == KAFKA_GROUP_AUTHORIZATION_FAILED ||
                     error == KAFKA_CLUSTER_AUTHORIZATION_FAILED;
    bool is_first = ctl->code == CTL_OK;
    ctl_fail(ctl, is_denied ? CTL_DENIED : CTL_FAILED, "%.*s: %.*s", TEXT_ARG(name), TEXT_ARG(why));
    if (is_denied && is_first && ctl->args.command != NULL) {
        ctl_explain_denial(ctl, error);
    }
}

bool ctl_is_confirmed(const struct ctl *ctl)
{
    return args_has(&ctl->args, FLAG_YES) && !args_has(&ctl->args, FLAG_PLAN);
}

bool ctl_confirm(struct ctl *ctl, const char *fmt, ...)
{
    char *what;
    va_list args;
    if (args_has(&ctl->args, FLAG_PLAN) || args_has(&ctl->args, FLAG_YES)) {
        return ctl_is_confirmed(ctl);
    }
    va_start(args, fmt);
    int len = vasprintf(&what, fmt, args);
    va_end(args);
    if (len < 0) {
        return false;
    }
    ctl_flush(ctl);
    bool may = false;
    if (ctl->platform->has_terminal) {
        char *question =
            mem_sprintf("%s%s%.*s: do you want to %s? [y/N] ", ctl->profile ? ctl->profile : "",
                        ctl->profile ? ", " : "", TEXT_ARG(ctl->bootstrap), what);
        may = ctl->platform->ask(question);
        free(question);
    } else {
        ctl_fail(ctl, CTL_USAGE, "not confirmed, as there is no terminal: add --yes to %s", what);
    }
    free(what);
    return may;
}

/* Requests that change something. */
static const struct wire_api *const CHANGES[] = {
    &wire_alter_client_quotas,
    &wire_alter_configs,
    &wire_alter_partition_reassignments,
    &wire_alter_replica_log_dirs,
    &wire_alter_share_group_offsets,
    &wire_alter_stray,
    &wire_alter_user_scram_credentials,
    &wire_create_acls,
    &wire_create_delegation_token,
    &wire_create_partitions,
    &wire_create_topics,
    &wire_delete_acls,
    &wire_delete_groups,
    &wire_delete_records,
    &wire_delete_share_group_offsets,
    &wire_delete_topics,
    &wire_elect_leaders,
    &wire_expire_delegation_token,
    &wire_incremental_alter_configs,
    &wire_init_producer_id,
    &wire_offset_commit,
    &wire_offset_delete,
    &wire_remove_raft_voter,
    &wire_renew_delegation_token,
    &wire_unregister_broker,
    &wire_unregister_controller,
    &wire_update_features,
    &wire_write_txn_markers,
};

/* ---- requests ---------------------------------------------------------------------------------*/

struct client_call *ctl_begin(struct ctl *ctl, const struct wire_api *api, int16_t oldest,
                              int32_t node, const void *request)
{
    struct client_call *call = arena_zalloc(&ctl->arena, sizeof *call);
    call->api = api;
    call->request = arena_dup(&ctl->arena, request, api->request->size);
    call->min_version = oldest;
    call->node = node;
    call->arena = &ctl->responses;
    call->error = -EROFS;
    bool is_change = false; /* under --plan such a request is only validated */
    for (size_t i = 0; i < countof(CHANGES); i++) {
        is_change |= CHANGES[i] == api && !args_has(&ctl->args, FLAG_PLAN);
    }
    if (!is_change || !ctl->is_read_only) {
        client_begin(ctl->client, call);
    }
    return call;
}

bool ctl_may_change(struct ctl *ctl)
{
    const struct client_call refused = { .error = -EROFS };
    if (ctl->is_read_only) {
        ctl_response(ctl, &refused);
    }
    return !ctl->is_read_only;
}

void ctl_wait(struct ctl *ctl)
{
    client_wait(ctl->client);
}

/* No address could be reached: printed once, with each of them. */
static void ctl_fail_unreachable(struct ctl *ctl)
{
    const struct client_node *node;
    struct buf text = { 0 };
    bool answers = false, is_silent = false;
    for (size_t i = 0; (node = client_node_at(ctl->client, i)) != NULL; i++) {
        if (node->error != 0) {
            is_silent = is_silent || node->error == -ETIMEDOUT;
            answers = answers || node->problem != NULL || node->error == -EPROTO ||
                      node->error == -ECONNRESET;
            buf_printf(&text, "\n  ");
            client_node_put_address(node, &text);
            buf_printf(&text, ": %s",
                       node->problem != NULL ? node->problem : client_error_text(node->error));
            if (node->error == -ECONNRESET && !ctl->has_login) {
                buf_printf(&text, "; it may need a login (--command-config FILE), or have reached "
                                  "its limit of connections");
            }
            if (node->error == -ETIMEDOUT && node->id < 0) {
                buf_printf(&text, "; check that this is a port for clients, not the HTTP port");
            }
            if (node->error == -EPROTO && ctl->tls == NULL) {
                buf_printf(&text, ": for that --command-config FILE");
            }
        }
    }
    if (!ctl->reported_unreachable) {
        ctl->reported_unreachable = true;
        ctl_fail(ctl, CTL_UNREACHABLE, "no broker can be reached%.*s%s", (int)text.len,
                 (char *)text.data,
                 answers     ? ""
                 : is_silent ? "\nThe broker may be starting or overloaded, or a firewall drops "
                               "the packets; --timeout waits longer"
                             : "\nStart one (systemctl start chronikd), or name another: "
                               "--bootstrap-server HOST:PORT");
    }
    buf_release(&text);
}

void *ctl_response(struct ctl *ctl, const struct client_call *call)
{
    if (call->error == 0) {
        return call->response;
    }
    if (call->error == -EROFS) {
        ctl_fail(ctl, CTL_DENIED,
                 "nothing is changed here: the profile says chronikctl.read.only=true, or the "
                 "console was started with --read-only");
    } else if (call->is_in_doubt) {
        ctl_fail(ctl, CTL_FAILED, "%s: the change may have been made: check before you repeat it",
                 client_error_text(call->error));
    } else if (call->node >= 0) {
        ctl_fail(ctl, CTL_FAILED, "node %d: %s; chronikctl status says more", call->node,
                 client_error_text(call->error));
    } else if (call->error == -EACCES || call->error == -EOPNOTSUPP) {
        ctl_fail(ctl, CTL_DENIED,
                 "%s: check user, password and sasl.mechanism in the file of --command-config",
                 client_error_text(call->error));
    } else if (call->error == -EPROTONOSUPPORT || call->error == -EMSGSIZE) {
        ctl_fail(ctl, CTL_FAILED, "the request failed: %s", client_error_text(call->error));
    } else {
        ctl_fail_unreachable(ctl);
    }
    return NULL;
}

void *ctl_request(struct ctl *ctl, const struct wire_api *api, int16_t oldest, int32_t node,
                  const void *request)
{
    struct client_call *call = ctl_begin(ctl, api, oldest, node, request);
    ctl_wait(ctl);
    return ctl_response(ctl, call);
}

/* ---- repeating a command ----------------------------------------------------------------------*/

void ctl_flush(struct ctl *ctl)
{
    output_flush(&ctl->output);
    if (ctl->out.len > 0 && ctl->errors == NULL) {
        ctl->platform->print(buf_bytes(&ctl->out));
        buf_clear(&ctl->out);
        ctl->has_printed = true;
    }
}

void ctl_redraw(struct ctl *ctl)
{
    static const char CLEAR[] = "\033[H\033[2J";
    if (ctl->platform->is_screen) {
        ctl->platform->print(bytes_of(CLEAR, sizeof CLEAR - 1));
    }
    ctl_flush(ctl);
}

/* Returns false, after reporting it, if a flag of lists is wrong. */
static bool ctl_begin_output(struct ctl *ctl)
{
    const struct command *command = ctl->args.command;
    struct buf why = { 0 };
    output_init(&ctl->output, command->columns, args_has(&ctl->args, FLAG_JSON), &ctl->arena,
                &ctl->out);
    ctl->output.yaml = args_has(&ctl->args, FLAG_YAML);
    ctl->output.json = ctl->output.json || ctl->output.yaml;
    ctl->output.width = ctl->platform->is_screen ? ctl->platform->width : 0;
    ctl->output.has_colour = ctl->has_colour;
    bool ok =
        (command->traits & COMMAND_LISTS) == 0 || output_configure(&ctl->output, &ctl->args, &why);
    if (!ok) {
        ctl_fail(ctl, CTL_USAGE, "%.*s", (int)why.len, (char *)why.data);
    }
    buf_release(&why);
    return ok;
}

void ctl_reset(struct ctl *ctl)
{
    output_release(&ctl->output);
    arena_reset(&ctl->arena);
    arena_reset(&ctl->responses);
    buf_clear(&ctl->out);
    ctl_begin_output(ctl);
    ctl->code = CTL_OK;
    ctl->reported_unreachable = false;
}

struct ctl_alarm {
    struct timer timer;
    bool rang;
};

static void ctl_alarm_rings(struct timer *timer)
{
    container_of(timer, struct ctl_alarm, timer)->rang = true;
    loop_stop(timer->loop);
}

void ctl_sleep(struct ctl *ctl, unsigned ms)
{
    struct ctl_alarm alarm = { .rang = false };
    timer_init(&alarm.timer, ctl->loop, ctl_alarm_rings);
    timer_set_in(&alarm.timer, ms * NS_PER_MS);
    while (!alarm.rang) {
        loop_run(ctl->loop);
    }
}

/* ---- interrupts -------------------------------------------------------------------------------*/

static void ctl_give_up(struct timer *timer)
{
    struct ctl *ctl = container_of(timer, struct ctl, interrupt.deadline);
    ctl->is_quiet = false;
    ctl_fail(ctl, CTL_FAILED, "interrupted: %s", ctl->interrupt.unfinished);
    if (ctl->platform->quit != NULL) {
        ctl->platform->quit(ctl->code);
    }
    loop_stop(ctl->loop);
}

static void ctl_interrupted(void *arg, int signum)
{
    struct ctl *ctl = arg;
    struct ctl_interrupt *interrupt = &ctl->interrupt;
    void (*stop)(void *arg) = interrupt->stop;
    if (stop == NULL) {
        ctl_give_up(&interrupt->deadline);
        return;
    }
    if (signum == SIGINT) {
        timer_set_in(&interrupt->deadline, CTL_INTERRUPT_MS * NS_PER_MS);
    }
    interrupt->stop = NULL;
    stop(interrupt->arg);
}

void ctl_on_interrupt(struct ctl *ctl, void (*stop)(void *arg), void *arg, const char *unfinished)
{
    if (ctl->interrupt.unfinished == NULL) {
        timer_init(&ctl->interrupt.deadline, ctl->loop, ctl_give_up);
        loop_on_signal(ctl->loop, SIGINT, ctl_interrupted, ctl);
        loop_on_signal(ctl->loop, SIGTERM, ctl_interrupted, ctl);
    }
    ctl->interrupt.stop = stop;
    ctl->interrupt.arg = arg;
    ctl->interrupt.unfinished = unfinished;
}

/* ---- names ------------------------------------------------------------------------------------*/

bool ctl_is_pattern(const struct ctl *ctl, const char *wanted)
{
    return args_has(&ctl->args, FLAG_REGEX) || strpbrk(wanted, "*?[") != NULL;
}

bool ctl_name_matches(const struct ctl *ctl, const char *wanted, struct text name)
{
    if (args_has(&ctl->args, FLAG_REGEX)) {
        struct pattern *pattern = pattern_new(text_of(wanted));
        bool matches = pattern != NULL && pattern_matches(pattern, name);
        pattern_free(pattern);
        return matches;
    }
    if (!ctl_is_pattern(ctl, wanted)) {
        return text_is(name, wanted);
    }
    char *terminated = text_dup(name);
    bool matches = fnmatch(wanted, terminated, 0) == 0;
    free(terminated);
    return matches;
}

bool ctl_is_named(const struct ctl *ctl, struct text name)
{
    bool matches = ctl->args.n_names == 0;
    for (size_t i = 0; i < ctl->args.n_names && !matches; i++) {
        matches = ctl_name_matches(ctl, ctl->args.names[i], name);
    }
    return matches;
}

/* ---- running a command ------------------------------------------------------------------------*/

/* The look-alikes of Kafka's scripts, which have no command, print only what those scripts do. */
static void ctl_stalled(void *arg, const char *what)
{
    struct ctl *ctl = arg;
    uint64_t now_ns = loop_now_ns(ctl->loop);
    if (ctl->on_stall != NULL) {
        ctl->on_stall(ctl->stall_arg, what);
    } else if (ctl->args.command != NULL && ctl->errors == NULL &&
               now_ns >= ctl->stall_quiet_until_ns) {
        ctl->stall_quiet_until_ns = now_ns + CTL_STALL_REPEAT_MS * NS_PER_MS;
        ctl_note(ctl, "waiting for %s", what);
    }
}

bool ctl_open(struct ctl *ctl)
{
    const char *timeout = args_value(&ctl->args, FLAG_TIMEOUT);
    int64_t timeout_ms = TIMEOUT_MS;
    struct client_options options = { .name = "chronikctl",
                                      .on_stall = ctl_stalled,
                                      .stall_arg = ctl };
    if (!profile_read(ctl, &options)) {
        return false;
    }
    if (timeout != NULL) {
        units_parse_time(text_of(timeout), &timeout_ms);
    }
    options.tls = ctl->tls;
    options.timeout_ms = (unsigned)min_i64(timeout_ms, UINT32_MAX);
    check(loop_new(LOOP_THREADS, &ctl->loop) == 0);
    if (client_new(ctl->loop, &options, &ctl->client) != 0) {
        ctl_fail(ctl, CTL_USAGE, "'%.*s' names no broker: it has to be HOST:PORT,...",
                 TEXT_ARG(options.bootstrap));
        return false;
    }
    return true;
}

/* A list that is longer than the terminal goes to the pager. */
static void ctl_page(struct ctl *ctl)
{
    const struct platform *platform = ctl->platform;
    size_t n_lines = 0;
    output_flush(&ctl->output);
    if (platform->page == NULL || !platform->is_screen || !platform->has_terminal ||
        platform->height == 0 || ctl->output.json || args_has(&ctl->args, FLAG_NO_PAGER)) {
        return;
    }
    for (size_t i = 0; i < ctl->out.len; i++) {
        n_lines += ctl->out.data[i] == '\n';
    }
    if (n_lines >= platform->height && platform->page(buf_bytes(&ctl->out))) {
        buf_clear(&ctl->out);
        ctl->has_printed = true;
    }
}

static void ctl_watch(struct ctl *ctl)
{
    while (true) {
        uint64_t next_ns = loop_clock_ns(ctl->loop) + CTL_WATCH_MS * NS_PER_MS;
        ctl->args.command->run(ctl);
        ctl_redraw(ctl);
        ctl_sleep(ctl,
                  (unsigned)((next_ns - min_u64(next_ns, loop_clock_ns(ctl->loop))) / NS_PER_MS));
        ctl_reset(ctl);
    }
}

static void ctl_run_command(struct ctl *ctl)
{
    const struct command *command = ctl->args.command;
    bool lists = (command->traits & COMMAND_LISTS) != 0;
    if (!ctl_begin_output(ctl) || ((command->traits & COMMAND_OFFLINE) == 0 && !ctl_open(ctl))) {
        return;
    }
    ctl->output.has_colour = ctl->has_colour; /* the profile has been read */
    if (lists && ctl->loop != NULL && args_has(&ctl->args, FLAG_WATCH)) {
        ctl_watch(ctl);
    }
    command->run(ctl);
    if (lists) {
        ctl_page(ctl);
    }
    ctl_flush(ctl);
    if (ctl->output.is_abridged) {
        ctl_note(ctl, "(--wide shows more columns)");
    } else if (command->columns != NULL && !ctl->has_printed && ctl->code == CTL_OK &&
               !ctl->output.json) {
        ctl_note(ctl, "(none)");
    }
}

static void ctl_dispatch(struct ctl *ctl, size_t argc, char *const *argv)
{
    struct buf why = { 0 };
    bool is_valid = args_parse(&ctl->args, argc, argv, &ctl->line, &why);
    if (ctl->args.script != NULL) {
        ctl->code = kafka_run_with_profile(ctl->platform, ctl->args.script, argc - 1, argv + 1);
    } else if (!is_valid) {
        ctl_fail(ctl, CTL_USAGE, "%.*s", (int)why.len, (char *)why.data);
    } else if (args_has(&ctl->args, FLAG_VERSION)) {
        run_version(ctl);
    } else if (args_has(&ctl->args, FLAG_HELP) || ctl->args.command == NULL) {
        help_put(&ctl->args, ctl->platform->width, &ctl->out);
    } else {
        ctl_run_command(ctl);
    }
    ctl_flush(ctl);
    buf_release(&why);
}

void ctl_init(struct ctl *ctl, const struct platform *platform)
{
    ctl->platform = platform;
    ctl->has_colour = platform->has_colour;
    arena_init(&ctl->line, 0);
    arena_init(&ctl->arena, 0);
    arena_init(&ctl->responses, RESPONSES_MAX);
}

void ctl_release(struct ctl *ctl)
{
    if (ctl->client != NULL) {
        client_free(ctl->client);
    }
    if (ctl->interrupt.unfinished != NULL) {
        timer_cancel(&ctl->interrupt.deadline);
    }
    loop_free(ctl->loop);
    tls_unref(ctl->tls);
    output_release(&ctl->output);
    buf_release(&ctl->out);
    arena_release(&ctl->responses);
    arena_release(&ctl->arena);
    arena_release(&ctl->line);
}

int ctl_run(const struct platform *platform, size_t argc, char *const *argv)
{
    struct ctl ctl = { .code = CTL_OK };
    ctl_init(&ctl, platform);
    if (argc > 0 && strcmp(argv[0], "complete") == 0) {
        complete_words(&ctl, argc - 1, argv + 1);
    } else {
        ctl_dispatch(&ctl, argc, argv);
    }
    ctl_release(&ctl);
    return ctl.code;
}
