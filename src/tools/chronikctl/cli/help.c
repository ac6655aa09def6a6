/* --help: one command, the commands of a noun, or all. */
#include "tools/chronikctl/ctl.h"

#include "tools/shell/units.h"

#include <chronik/base/json.h>
#include <chronik/base/version.h>

enum {
    HELP_WIDTH = 100,
    HELP_PIPE_WIDTH = 80,
    HELP_COMMAND_INDENT = 24,
    HELP_FLAG_INDENT = 30,
    HELP_COLUMN_INDENT = 18,
    HELP_NARROW = 64, /* a narrower terminal has no room for two columns */
    HELP_NARROW_INDENT = 10,
};

const char HELP_POSITIONS[] =
    "A position is earliest or latest (now is a synonym of latest); an offset; a time ago, as in "
    "-1h; or a date, as in 2026-12-20T10:00 (UTC) or @1797760800000 (milliseconds since 1970).";

static const char HELP_RECOVERY[] =
    "After a failure, run chronikctl recover. To find a deleted topic, run chronikctl kept list. "
    "To test a backup beside its original cluster, use chronikd --copy.";

struct help {
    struct buf *out;
    size_t width;
};

/* Appends the second column, after what was printed since `line_at`. */
static void help_put_text(const struct help *help, size_t line_at, size_t indent, const char *text)
{
    size_t len = help->out->len - line_at;
    indent = help->width < HELP_NARROW ? HELP_NARROW_INDENT : indent;
    if (len + 2 > indent) {
        buf_put_u8(help->out, '\n');
        len = 0;
    }
    buf_printf(help->out, "%*s", (int)(indent - len), "");
    put_wrapped(text_of(text), indent, help->width, help->out);
}

static void help_put_flag(const struct help *help, const struct flag *flag)
{
    size_t line_at = help->out->len;
    buf_printf(help->out, flag->letter != '\0' ? "  -%c, " : "      ", flag->letter);
    buf_printf(help->out, flag->argument != NULL ? "--%s %s" : "--%s", flag->name, flag->argument);
    help_put_text(help, line_at, HELP_FLAG_INDENT, flag->text);
}

static void help_put_shared_flags(const struct help *help, bool for_lists)
{
    buf_printf(help->out, for_lists ? "\nFlags of all lists:\n" : "\nGlobal flags:\n");
    for (unsigned i = 0; i < FLAG_COUNT; i++) {
        if (for_lists ? flags[i].is_for_lists : flags[i].is_global) {
            help_put_flag(help, &flags[i]);
        }
    }
}

static void help_put_columns(const struct help *help, const struct column *columns)
{
    struct buf *out = help->out;
    for (const struct column *c = columns; c != NULL && c->name != NULL; c++) {
        char *text = mem_sprintf("%s%s", c->text, c->is_extra ? " (not in the table)" : "");
        size_t line_at = out->len;
        buf_printf(out, "  ");
        column_put_json_name(c, out);
        help_put_text(help, line_at, HELP_COLUMN_INDENT, text);
        free(text);
    }
}

static void help_put_command(const struct help *help, const struct command *command)
{
    struct buf *out = help->out;
    command_put_usage(command, out);
    buf_printf(out, "\n\n");
    put_wrapped(text_of(command->brief), 0, help->width, out);
    if (command->more[0] != '\0') {
        put_wrapped(text_of(command->more), 0, help->width, out);
    }
    if (command_takes(command, FLAG_OFFSET) || command_takes(command, FLAG_TO) ||
        command_takes(command, FLAG_BEFORE)) {
        put_wrapped(text_of(HELP_POSITIONS), 0, help->width, out);
    }
    buf_printf(out, "\nExamples:\n");
    for (const char *const *example = command->examples; *example != NULL; example++) {
        buf_printf(out, "  %s\n", *example);
    }
    buf_printf(out, "%s", command->flags[0] != FLAG_NONE ? "\nFlags:\n" : "");
    for (const uint8_t *flag = command->flags; *flag != FLAG_NONE; flag++) {
        help_put_flag(help, &flags[*flag]);
    }
    buf_printf(out, "%s", command->columns != NULL ? "\nColumns, as named in JSON:\n" : "");
    help_put_columns(help, command->columns);
    if (command->other_columns != NULL) {
        buf_printf(out, "\nColumns with --%s:\n", flags[command->other_flag].name);
        help_put_columns(help, command->other_columns);
    }
    if ((command->traits & COMMAND_LISTS) != 0) {
        help_put_shared_flags(help, true);
    }
    help_put_shared_flags(help, false);
}

void help_put(const struct args *args, size_t width, struct buf *out)
{
    const struct help help = { out, width > 0 ? min_u64(width, HELP_WIDTH) : HELP_PIPE_WIDTH };
    if (args->command != NULL) {
        if (args->former.len > 0) {
            buf_printf(out, "chronikctl %.*s is the former name of:\n", TEXT_ARG(args->former));
        }
        help_put_command(&help, args->command);
        return;
    }
    put_wrapped(text_of("chronikctl administers a cluster of chronikd, or of Apache Kafka."), 0,
                help.width, out);
    if (args->noun == NULL) {
        put_wrapped(text_of(HELP_RECOVERY), 0, help.width, out);
    } else {
        buf_put_u8(out, '\n');
    }
    for (const struct command *c = commands; c < commands + n_commands; c++) {
        if (args->noun == NULL && command_heading(c) != NULL) {
            buf_printf(out, "\n%s:\n", command_heading(c));
        }
        if (args->noun == NULL || strcmp(args->noun, c->noun) == 0) {
            size_t line_at = out->len;
            buf_printf(out, "  ");
            command_put_name(c, out);
            help_put_text(&help, line_at, HELP_COMMAND_INDENT, c->brief);
        }
    }
    help_put_shared_flags(&help, false);
    buf_printf(out, "\nDetails: chronikctl help COMMAND\n");
}

void run_help(struct ctl *ctl)
{
    const char *as = args_value(&ctl->args, FLAG_AS);
    size_t n = ctl->args.n_names;
    char **words = arena_zalloc_array(&ctl->admin.arena, n + 1, sizeof *words);
    struct args about;
    struct buf why = { 0 };
    for (size_t i = 0; i <= n; i++) {
        const char *word = i < n ? ctl->args.names[i] : "--help";
        words[i] = arena_dup(&ctl->admin.arena, word, strlen(word) + 1);
    }
    if (as != NULL && strcmp(as, "man") == 0) {
        manual_put_man(ctl->front_ends->scripts, &ctl->shell.out);
    } else if (as != NULL && strcmp(as, "markdown") == 0) {
        manual_put_markdown(ctl->front_ends->scripts, &ctl->shell.out);
    } else if (as != NULL) {
        ctl_fail(ctl, CTL_USAGE, "--as %s: expected man or markdown", as);
    } else if (args_parse(&about, ctl->front_ends->scripts, n + 1, words, &ctl->admin.arena,
                          &why)) {
        help_put(&about, ctl->shell.platform->width, &ctl->shell.out);
    } else {
        ctl_fail(ctl, CTL_USAGE, "%.*s", (int)why.len, (char *)why.data);
    }
    buf_release(&why);
}

void run_version(struct ctl *ctl)
{
    if (!args_has(&ctl->args, FLAG_JSON)) {
        buf_printf(&ctl->shell.out, "chronikctl %s\n", version_of_build);
        return;
    }
    struct json_writer w = { .out = &ctl->shell.out };
    json_begin_object(&w, NULL);
    json_put_string(&w, "version", version_of_build);
    json_end_object(&w);
    json_end_line(&w);
}
