/* Runs commands for the console as if they had been typed, on a connection that stays open. Only
 * those of the table below are run: none of them reads a file or a terminal, and all end by
 * themselves. There are three more:
 *
 *   upload TEXT WORD…   runs the command with TEXT as the content of its schema file
 *   preview WORD…       [command line, what the command does]; runs nothing
 *   overview            the rows of `status` and of `node list`, and [topics, partitions]
 *                       without internal ones: one cluster view for the first page */
#include "ctl.h"
#include "tools/chronikctl/cli/position.h"
#include "tools/chronikctl/commands/cluster/cluster.h"

#include <chronik/base/json.h>

enum { INTERPRETER_FLAGS_MAX = 64 }; /* repeated flags multiply, as in `acl allow` */

struct interpreter_state {
    struct ctl ctl;
    struct platform platform;
};

static const char *const INTERPRETER_COMMANDS[][2] = {
    { "acl", "allow" },
    { "acl", "delete" },
    { "acl", "deny" },
    { "acl", "list" },
    { "balance", "" },
    { "client", "list" },
    { "cluster", "features" },
    { "cluster", "id" },
    { "cluster", "quorum" },
    { "config", "alter" },
    { "config", "explain" },
    { "config", "list" },
    { "cordon", "" },
    { "drain", "" },
    { "events", "" },
    { "group", "alter" },
    { "group", "delete" },
    { "group", "describe" },
    { "group", "forget" },
    { "group", "list" },
    { "group", "members" },
    { "group", "seek" },
    { "kept", "drop" },
    { "kept", "list" },
    { "kept", "restore" },
    { "mirror", "groups" },
    { "mirror", "list" },
    { "mirror", "status" },
    { "node", "delete" },
    { "node", "list" },
    { "partition", "elect" },
    { "partition", "list" },
    { "partition", "move" },
    { "queue", "dead-letters" },
    { "queue", "describe" },
    { "queue", "list" },
    { "queue", "move" },
    { "queue", "replay" },
    { "quota", "alter" },
    { "quota", "delete" },
    { "quota", "list" },
    { "schema", "create" },
    { "schema", "delete" },
    { "schema", "describe" },
    { "schema", "level" },
    { "schema", "list" },
    { "status", "" },
    { "topic", "alter" },
    { "topic", "create" },
    { "topic", "delete" },
    { "topic", "describe" },
    { "topic", "grow" },
    { "topic", "list" },
    { "topic", "traffic" },
    { "topic", "trim" },
    { "transaction", "abort" },
    { "transaction", "describe" },
    { "transaction", "list" },
    { "uncordon", "" },
    { "upgrade", "" },
    { "user", "alter" },
    { "user", "create" },
    { "user", "delete" },
    { "user", "list" },
};

/* ---- what may be asked ------------------------------------------------------------------------*/

static bool interpreter_takes_command(const struct command *command)
{
    for (size_t i = 0; i < countof(INTERPRETER_COMMANDS); i++) {
        if (strcmp(INTERPRETER_COMMANDS[i][0], command->noun) == 0 &&
            strcmp(INTERPRETER_COMMANDS[i][1], command->verb) == 0) {
            return true;
        }
    }
    return false;
}

/* The value of --to may name a file, too. */
static bool interpreter_takes_value(const struct args_flag *given, int64_t now_ms)
{
    struct seek_target target;
    return given->key != FLAG_TO || seek_read_target(text_of(given->value), now_ms, &target);
}

static bool interpreter_may(const struct args *args, int64_t now_ms, struct buf *why)
{
    if (args->n_flags > INTERPRETER_FLAGS_MAX) {
        buf_printf(why, "a query can have at most %d flags", INTERPRETER_FLAGS_MAX);
        return false;
    }
    for (size_t i = 0; i < args->n_flags; i++) {
        const struct flag *flag = &flags[args->flags[i].key];
        /* Flags that use this machine, wait for ever, or lead to another cluster are refused. */
        bool is_local = flag == &flags[FLAG_LOCAL] || flag == &flags[FLAG_ARCHIVE] ||
                        (flag->argument != NULL && strstr(flag->argument, "FILE") != NULL);
        bool is_endless = flag == &flags[FLAG_WAIT] || flag == &flags[FLAG_WATCH] ||
                          flag == &flags[FLAG_FOLLOW] || flag == &flags[FLAG_AFTER];
        bool is_global = flag->is_global && flag != &flags[FLAG_JSON];
        if (is_local || is_endless || is_global ||
            !interpreter_takes_value(&args->flags[i], now_ms)) {
            buf_printf(why, "--%s is for terminals only", flag->name);
            return false;
        }
    }
    if (args->command == NULL) {
        buf_printf(why, "the command is incomplete");
        return false;
    }
    bool may = interpreter_takes_command(args->command);
    if (!may) {
        buf_printf(why, "chronikctl %s %s is for terminals only", args->command->noun,
                   args->command->verb);
    }
    return may;
}

/* ---- commands ---------------------------------------------------------------------------------*/

/* Prints the canonical form of a command line and its summary, without running the command. */
static void interpreter_preview(struct ctl *ctl, size_t n_words, char *const *words)
{
    struct args args;
    struct buf line = { 0 };
    if (!args_parse(&args, ctl->front_ends->scripts, n_words, words, &ctl->admin.arena, &line) ||
        args.command == NULL) {
        ctl_fail(ctl, CTL_USAGE, "%.*s", (int)line.len, (char *)line.data);
        buf_release(&line);
        return;
    }
    args_put_line(&args, &line);
    struct json_writer w = { .out = &ctl->shell.out };
    json_begin_array(&w, NULL);
    json_put_text(&w, NULL, text_part((char *)line.data, line.len));
    json_put_string(&w, NULL, args.command->brief);
    json_end_array(&w);
    json_end_line(&w);
    buf_release(&line);
}

static void interpreter_overview(struct ctl *ctl)
{
    struct cluster_view view;
    int64_t n_topics = 0, n_partitions = 0;
    if (!cluster_view_collect(&ctl->admin, &view)) {
        return;
    }
    output_init(&ctl->output, command_find("status", "")->columns, true, &ctl->admin.arena,
                &ctl->shell.out);
    cluster_view_put_checks(ctl, &view);
    output_change(&ctl->output, command_find("node", "list")->columns);
    cluster_view_put_nodes(ctl, &view);
    output_release(&ctl->output);
    ctl->output = (struct output){ .n_cells = 0 };
    for (size_t i = 0; i < view.topics.n; i++) {
        const struct metadata_response_topic *topic = view.topics.items[i].metadata;
        n_topics += !topic->is_internal;
        n_partitions += topic->is_internal ? 0 : topic->n_partitions;
    }
    struct json_writer w = { .out = &ctl->shell.out };
    json_begin_array(&w, NULL);
    json_put_int(&w, NULL, n_topics);
    json_put_int(&w, NULL, n_partitions);
    json_end_array(&w);
    json_end_line(&w);
}

static void interpreter_run_command(struct ctl *ctl, size_t n_words, char *const *words)
{
    struct buf why = { 0 };
    if (args_parse(&ctl->args, ctl->front_ends->scripts, n_words, words, &ctl->admin.arena, &why) &&
        interpreter_may(&ctl->args, loop_wall_ms(ctl->admin.loop), &why)) {
        output_init(&ctl->output, args_columns(&ctl->args), true, &ctl->admin.arena,
                    &ctl->shell.out);
        ctl->admin.is_dry_run = args_has(&ctl->args, FLAG_PLAN);
        ctl->args.command->run(ctl);
        ctl_explain_denial(ctl);
        ctl->admin.is_dry_run = false;
        output_release(&ctl->output);
        ctl->output = (struct output){ .n_cells = 0 };
    } else {
        ctl_fail(ctl, CTL_USAGE, "%.*s", (int)why.len, (char *)why.data);
    }
    buf_release(&why);
}

static void interpreter_run(struct shell *shell, size_t n_words, char *const *words)
{
    struct ctl *ctl = container_of(shell, struct ctl, shell);
    const struct args of_console = ctl->args;
    ctl->upload = "";
    if (n_words > 1 && strcmp(words[0], "upload") == 0) {
        ctl->upload = words[1];
        interpreter_run_command(ctl, n_words - 2, words + 2);
    } else if (n_words > 0 && strcmp(words[0], "preview") == 0) {
        interpreter_preview(ctl, n_words - 1, words + 1);
    } else if (n_words > 0 && strcmp(words[0], "overview") == 0) {
        interpreter_overview(ctl);
    } else {
        interpreter_run_command(ctl, n_words, words);
    }
    ctl->args = of_console; /* a command's arguments are in the arena */
}

/* ---- life -------------------------------------------------------------------------------------*/

static void interpreter_close(struct shell *shell)
{
    struct interpreter_state *state = container_of(shell, struct interpreter_state, ctl.shell);
    ctl_release(&state->ctl);
    free(state);
}

static struct interpreter_state *interpreter_new(struct shell *parent, struct buf *errors)
{
    struct interpreter_state *state = mem_zalloc(sizeof *state);
    ctl_init(&state->ctl, &state->platform, container_of(parent, struct ctl, shell)->front_ends);
    state->ctl.shell.errors = errors;
    return state;
}

static struct shell *interpreter_open(struct shell *parent, struct buf *errors)
{
    struct interpreter_state *state = interpreter_new(parent, errors);
    state->platform = *parent->platform;
    state->platform.has_terminal = state->platform.is_screen = false;
    state->ctl.args = container_of(parent, struct ctl, shell)->args;
    state->ctl.shell.settings = arena_text(&state->ctl.shell.line, parent->settings);
    if (!ctl_open(&state->ctl)) {
        interpreter_close(&state->ctl.shell);
        return NULL;
    }
    return &state->ctl.shell;
}

static const char *interpreter_no_variable(const char *name)
{
    (void)name;
    return NULL;
}

static void interpreter_no_output(struct bytes bytes)
{
    (void)bytes;
}

static struct shell *interpreter_open_for_visitor(struct shell *parent, struct buf *errors)
{
    struct interpreter_state *state = interpreter_new(parent, errors);
    state->platform.variable = interpreter_no_variable;
    state->platform.print = state->platform.print_error = interpreter_no_output;
    state->ctl.shell.is_visitor = true;
    return &state->ctl.shell;
}

const struct interpreter ctl_interpreter = {
    .open = interpreter_open,
    .open_for_visitor = interpreter_open_for_visitor,
    .run = interpreter_run,
    .close = interpreter_close,
};
