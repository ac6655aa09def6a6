/* Runs a command: reads the line, finds the cluster, lets the command work, prints. */
#include "ctl.h"

#include "tools/admin/requests.h"
#include "tools/chronikctl/commands/cluster/local_node.h"
#include "tools/shell/units.h"

#include <stdarg.h>
#include <stdio.h>

#include <chronik/base/json.h>

enum {
    TIMEOUT_MS = 10000,
    CTL_WATCH_MS = 2000,
};

/* ---- messages ---------------------------------------------------------------------------------*/

static void ctl_put_refusal(struct shell *shell, const char *what, struct text name,
                            const char *error, struct text why)
{
    output_failure(&container_of(shell, struct ctl, shell)->output, what, name, error, why);
}

/* A further object would break scripts that read the rows, also from merged streams. */
static void ctl_print_offered(struct ctl *ctl)
{
    const struct buf *offered = &ctl->admin.offered;
    struct buf line = { 0 };
    struct json_writer w = { .out = &line };
    if (offered->len == 0 || !ctl->output.json) {
        return;
    }
    buf_printf(&line, "commands: ");
    remedy_put_commands(&w, NULL, text_part((char *)offered->data, offered->len));
    ctl_note(ctl, "%.*s", (int)line.len, (char *)line.data);
    buf_release(&line);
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
    if (ctl->shell.platform->has_terminal) {
        char *question = mem_sprintf(
            "%s%s%.*s: do you want to %s? [y/N] ", ctl->shell.profile ? ctl->shell.profile : "",
            ctl->shell.profile ? ", " : "", TEXT_ARG(ctl->shell.bootstrap), what);
        may = ctl->shell.platform->ask(question);
        free(question);
    } else {
        ctl_fail(ctl, CTL_USAGE, "not confirmed, as there is no terminal: add --yes to %s", what);
    }
    free(what);
    return may;
}

/* ---- repeating a command ----------------------------------------------------------------------*/

void ctl_flush(struct ctl *ctl)
{
    output_flush(&ctl->output);
    shell_flush(&ctl->shell);
}

void ctl_redraw(struct ctl *ctl)
{
    static const char CLEAR[] = "\033[H\033[2J";
    if (ctl->shell.platform->is_screen) {
        ctl->shell.platform->print(bytes_of(CLEAR, sizeof CLEAR - 1));
    }
    ctl_flush(ctl);
}

/* Returns false, after reporting it, if a flag of lists is wrong. */
static bool ctl_begin_output(struct ctl *ctl)
{
    const struct command *command = ctl->args.command;
    struct buf why = { 0 };
    output_init(&ctl->output, args_columns(&ctl->args), args_has(&ctl->args, FLAG_JSON),
                &ctl->admin.arena, &ctl->shell.out);
    ctl->output.yaml = args_has(&ctl->args, FLAG_YAML);
    ctl->output.json = ctl->output.json || ctl->output.yaml;
    ctl->output.width = ctl->shell.platform->is_screen ? ctl->shell.platform->width : 0;
    ctl->output.has_colour = ctl->shell.has_colour;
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
    shell_reset(&ctl->shell);
    ctl_begin_output(ctl);
}

/* ---- names ------------------------------------------------------------------------------------*/

struct names ctl_names(const struct ctl *ctl)
{
    return (struct names){
        .items = ctl->args.names,
        .n = ctl->args.n_names,
        .is_regex = args_has(&ctl->args, FLAG_REGEX),
        .with_internal = args_has(&ctl->args, FLAG_INTERNAL),
        .may_be_missing = args_has(&ctl->args, FLAG_IF_EXISTS),
    };
}

bool ctl_name_matches(const struct ctl *ctl, const char *wanted, struct text name)
{
    return name_matches(wanted, args_has(&ctl->args, FLAG_REGEX), name);
}

bool ctl_selects_topic(const struct ctl *ctl, struct text name, int32_t partition)
{
    bool is_selected = !args_has(&ctl->args, FLAG_TOPIC);
    for (size_t i = 0; i < ctl->args.n_flags && !is_selected; i++) {
        if (ctl->args.flags[i].key != FLAG_TOPIC) {
            continue;
        }
        struct text partitions = text_of(ctl->args.flags[i].value);
        char *wanted = text_dup(text_cut(&partitions, ':'));
        is_selected =
            partition < 0 || partitions.len == 0 || partition_is_listed(partitions, partition);
        is_selected = is_selected && ctl_name_matches(ctl, wanted, name);
        free(wanted);
    }
    return is_selected;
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

static void ctl_stalled(void *arg, enum client_stall kind, const char *what)
{
    struct ctl *ctl = container_of((struct shell *)arg, struct ctl, shell);
    if (ctl->on_stall == NULL) {
        shell_note_stall(&ctl->shell, kind, what);
    } else if (kind != CLIENT_STALL_MISDIRECTED) {
        ctl->on_stall(ctl->stall_arg, what);
    }
}

struct cluster_choice ctl_cluster(const struct ctl *ctl)
{
    return (struct cluster_choice){
        .brokers = args_value(&ctl->args, FLAG_BOOTSTRAP_SERVER),
        .file = args_value(&ctl->args, FLAG_COMMAND_CONFIG),
        .profile = args_value(&ctl->args, FLAG_PROFILE),
        .content = ctl->shell.settings,
    };
}

bool ctl_open(struct ctl *ctl)
{
    const char *timeout = args_value(&ctl->args, FLAG_TIMEOUT);
    int64_t timeout_ms = TIMEOUT_MS;
    const struct cluster_choice cluster = ctl_cluster(ctl);
    ctl->shell.ignores_login = args_has(&ctl->args, FLAG_LISTEN);
    if (timeout != NULL) {
        units_parse_time(text_of(timeout), &timeout_ms);
        /* The console's page repeats its queries itself. */
        ctl->admin.patience_ms = ctl->args.command->run != run_console ? timeout_ms : 0;
    }
    if (!local_node_prepare(ctl)) {
        return ctl->shell.code == CTL_OK;
    }
    bool ok = shell_connect(&ctl->shell, &cluster, timeout_ms);
    ctl->output.has_colour = ctl->shell.has_colour; /* the profile has been read */
    return ok;
}

/* A list that is longer than the terminal goes to the pager. */
static void ctl_page(struct ctl *ctl)
{
    const struct platform *platform = ctl->shell.platform;
    size_t n_lines = 0;
    output_flush(&ctl->output);
    if (platform->page == NULL || !platform->is_screen || !platform->has_terminal ||
        platform->height == 0 || ctl->output.json || args_has(&ctl->args, FLAG_NO_PAGER)) {
        return;
    }
    for (size_t i = 0; i < ctl->shell.out.len; i++) {
        n_lines += ctl->shell.out.data[i] == '\n';
    }
    if (n_lines >= platform->height && platform->page(buf_bytes(&ctl->shell.out))) {
        buf_clear(&ctl->shell.out);
        ctl->shell.has_printed = true;
    }
}

static void ctl_watch(struct ctl *ctl)
{
    while (true) {
        uint64_t next_ns = loop_clock_ns(ctl->admin.loop) + CTL_WATCH_MS * NS_PER_MS;
        ctl->args.command->run(ctl);
        ctl_explain_denial(ctl);
        ctl_redraw(ctl);
        admin_sleep(
            &ctl->admin,
            (unsigned)((next_ns - min_u64(next_ns, loop_clock_ns(ctl->admin.loop))) / NS_PER_MS));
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
    ctl->admin.is_dry_run = args_has(&ctl->args, FLAG_PLAN);
    if (lists && ctl->admin.loop != NULL && args_has(&ctl->args, FLAG_WATCH)) {
        ctl_watch(ctl);
    }
    command->run(ctl);
    ctl_explain_denial(ctl);
    if (lists) {
        ctl_page(ctl);
    }
    ctl_flush(ctl);
    if (ctl->output.is_abridged) {
        ctl_note(ctl, "(--wide shows more columns)");
    } else if (command->columns != NULL && !ctl->shell.has_printed && ctl->shell.code == CTL_OK &&
               !ctl->output.json) {
        ctl_note(ctl, "(none)");
    }
}

static void ctl_dispatch(struct ctl *ctl, size_t argc, char *const *argv)
{
    struct buf why = { 0 };
    bool is_valid =
        args_parse(&ctl->args, ctl->front_ends->scripts, argc, argv, &ctl->shell.line, &why);
    if (ctl->args.script != NULL) {
        ctl->shell.code = ctl->front_ends->scripts->run(ctl->shell.platform, ctl->args.script,
                                                        argc - 1, argv + 1);
    } else if (!is_valid) {
        ctl_fail(ctl, CTL_USAGE, "%.*s", (int)why.len, (char *)why.data);
    } else if (args_has(&ctl->args, FLAG_VERSION)) {
        run_version(ctl);
    } else if (args_has(&ctl->args, FLAG_HELP) || ctl->args.command == NULL) {
        help_put(&ctl->args, ctl->shell.platform->width, &ctl->shell.out);
    } else {
        ctl_run_command(ctl);
        ctl_print_offered(ctl);
    }
    ctl_flush(ctl);
    buf_release(&why);
}

void ctl_init(struct ctl *ctl, const struct platform *platform, const struct front_ends *front_ends)
{
    *ctl = (struct ctl){ .front_ends = front_ends };
    shell_init(&ctl->shell, platform, &ctl->admin);
    ctl->shell.on_refusal = ctl_put_refusal;
    ctl->shell.on_stall = ctl_stalled;
    ctl->shell.offers_timeout = true;
}

void ctl_release(struct ctl *ctl)
{
    output_release(&ctl->output);
    shell_release(&ctl->shell);
}

int ctl_run(const struct platform *platform, const struct front_ends *front_ends, size_t argc,
            char *const *argv)
{
    struct ctl ctl;
    ctl_init(&ctl, platform, front_ends);
    if (argc > 0 && strcmp(argv[0], "complete") == 0) {
        complete_words(&ctl, argc - 1, argv + 1);
    } else {
        ctl_dispatch(&ctl, argc, argv);
    }
    ctl_release(&ctl);
    return ctl.shell.code;
}

bool ctl_set_for_cluster(struct ctl *ctl, struct text name, const char *value, const char *what,
                         struct text subject)
{
    struct incremental_alter_configs_request_config config = { .name = name,
                                                               .value = text_of(value) };
    const struct admin_resources of = admin_resource(&ctl->admin, RESOURCE_BROKER, text_of(""));
    const struct incremental_alter_configs_response *response =
        admin_alter_configs(&ctl->admin, of, &config, 1, false);
    if (response == NULL || response->n_responses != 1) {
        return false;
    }
    if (response->responses->error != KAFKA_NONE) {
        ctl_refused(ctl, what, subject, response->responses->error,
                    response->responses->error_message);
        return false;
    }
    return true;
}
