/* The whole manual: docs/operate/chronikctl.md, and chronikctl(1). Both are made of the table and
 * of the texts here, in which `x` is typed literally. */
#include "tools/chronikctl/ctl.h"

#include <ctype.h>

static const struct {
    const char *title, *text;
} SECTIONS[] = {
    { "Which cluster",
      "chronikctl takes the brokers' addresses from the first of these sources that is set: "
      "`--bootstrap-server`, the file of `--command-config` or `--profile`, `$CHRONIK_BROKERS`, "
      "the profile in `$CHRONIK_PROFILE`, and the current profile. The default is "
      "`localhost:9092`. One reachable broker is sufficient. `--command-config` takes the "
      "properties file of a Java client or of kcat, with TLS and a login by SCRAM, PLAIN, GSSAPI "
      "or OAUTHBEARER. Each setting for addresses, TLS or logins that has no effect gets a "
      "warning. Certificates are always verified. A profile is such a file, "
      "stored as `~/.config/chronikctl/NAME.properties`." },
    { "Remembered brokers",
      "Each use of a profile saves the cluster's id and brokers in `~/.cache/chronikctl`, or under "
      "`$XDG_CACHE_HOME`. The profile itself is not changed, and may be read-only. If the "
      "profile's bootstrap servers are unreachable, chronikctl uses a remembered broker that still "
      "has the same cluster id, and prints a note. The broker has to confirm that id before it "
      "gets a login, which Apache Kafka does not do on a SASL listener. If another cluster answers "
      "at the bootstrap "
      "servers, that cluster's brokers replace the list. chronikctl ignores the list if you pass "
      "`--bootstrap-server` or edit the profile, if a bootstrap server refuses the login, "
      "or if the profile uses PLAIN or OAUTHBEARER without TLS." },
    { "Words",
      "A command consists of a noun and a verb, in either order, as in `topic create`. The noun "
      "may be plural. chronikctl also accepts common synonyms, the command names of earlier "
      "releases, and the flags of rpk, kubectl, docker and Kafka's scripts. For example, `get "
      "topics -o wide`, `topic rm -f x` and `consumer-groups --describe --group g` all work. If "
      "only one of Kafka's scripts understands a command line, chronikctl runs its built-in "
      "version of that script, unless the command would delete or replace something. If a command "
      "is misspelled or ambiguous, chronikctl prints suggestions and does nothing. Names of "
      "topics, groups, clients and settings may be quoted glob patterns." },
    { "Positions in a log", HELP_POSITIONS },
    { "Output",
      "Data goes to standard output, and all other messages go to standard error. With `--json`, "
      "each line is a JSON object, whose fields `chronikctl help COMMAND` lists. Later releases "
      "may add fields, but never rename them. Field names end in `_ms` for times and in `_bytes` "
      "for sizes, and null means that a value is unknown. A refusal by the cluster is an object "
      "with the fields `error` and `message`. Other failures print no object, so check the exit "
      "code. To fit a list into a terminal, chronikctl shortens long names in the middle, omits "
      "the last columns, and sends long lists to `$PAGER`. Output to a pipe is always complete." },
    { "Waiting",
      "After a command has waited for a second, it reports on standard error what it is waiting "
      "for, and which brokers it has reached. Ctrl-C ends the command within two seconds." },
    { "Confirmation", "A command that accepts `--yes` shows its planned changes, and asks for "
                      "confirmation. `--yes` skips the prompt, and is required if there is no "
                      "terminal. `--plan` shows the changes without making them." },
};

/* ---- Markdown ---------------------------------------------------------------------------------*/

static void manual_put_markdown_flag(const struct flag *flag, struct buf *out)
{
    if (flag->letter != '\0') {
        buf_printf(out, "`-%c`, ", flag->letter);
    }
    buf_printf(out, flag->argument != NULL ? "`--%s %s`" : "`--%s`", flag->name, flag->argument);
}

static void manual_put_markdown_command(const struct command *command, struct buf *out)
{
    bool is_optional = command->names_min == 0;
    buf_printf(out, "\n**`");
    command_put_name(command, out);
    if (command->name_kind != NAME_NONE) {
        buf_printf(out, is_optional ? " [%s%s]" : " %s%s", command_name_word(command),
                   command->names_max > 2 ? "..." : "");
    }
    buf_printf(out, "`** %s%s%s", command->brief, command->more[0] ? " " : "", command->more);
    for (const uint8_t *flag = command->flags; *flag != FLAG_NONE; flag++) {
        buf_printf(out, "%s`--%s`%s", flag == command->flags ? "\nFlags: " : ", ",
                   flags[*flag].name, flag[1] == FLAG_NONE ? "." : "");
    }
    buf_printf(out, "\n\n");
    for (const char *const *example = command->examples; *example != NULL; example++) {
        buf_printf(out, "    %s\n", *example);
    }
}

static const char MANUAL_KAFKA[] =
    "chronikctl can replace the following scripts without starting Java. Call it through a link "
    "with the script's name, or give that name as the first argument: `chronikctl kafka-topics "
    "--bootstrap-server localhost:9092 --list`. The arguments, output and exit codes are the same "
    "as the script's. An unsupported option causes an error that names the option, and `--help` "
    "lists the supported options.";

static void manual_put_index(struct buf *out)
{
    buf_printf(out, "\n| about | commands |\n|---|---");
    for (const struct command *c = commands; c < commands + n_commands; c++) {
        const char *heading = command_heading(c);
        if (heading != NULL) {
            buf_printf(out, " |\n| [%s](#", heading);
            for (const char *at = heading; *at != '\0'; at++) {
                buf_put_u8(out, *at == ' ' ? '-' : (uint8_t)tolower((unsigned char)*at));
            }
        }
        buf_printf(out, heading != NULL ? ") | `" : ", `");
        command_put_name(c, out);
        buf_put_u8(out, '`');
    }
    buf_printf(out, " |\n");
}

static void manual_put_flag_row(const struct flag *flag, struct buf *out)
{
    buf_printf(out, "| ");
    manual_put_markdown_flag(flag, out);
    buf_printf(out, " | ");
    for (const char *at = flag->text; *at != '\0'; at++) {
        buf_printf(out, *at == '|' ? "\\%c" : "%c", *at);
    }
    buf_printf(out, " |\n");
}

void manual_put_markdown(const struct scripts *scripts, struct buf *out)
{
    buf_printf(
        out,
        "# chronikctl\n\n"
        "`chronikctl` administers a cluster of chronikd, or of Apache Kafka, from any machine that "
        "reaches a broker. This page is generated from `src/tools/chronikctl/cli/commands.def` by "
        "`ninja -C "
        "build/check docs`.\n\n![chronikctl top](top.svg)\n");
    manual_put_index(out);
    for (size_t i = 0; i < countof(SECTIONS); i++) {
        buf_printf(out, "\n## %s\n\n%s\n", SECTIONS[i].title, SECTIONS[i].text);
    }
    for (unsigned for_lists = 0; for_lists < 2; for_lists++) {
        buf_printf(out, "\n## %s\n\n| flag | |\n|---|---|\n",
                   for_lists ? "Flags of all lists" : "Global flags");
        for (unsigned i = 0; i < FLAG_COUNT; i++) {
            if (for_lists ? flags[i].is_for_lists : flags[i].is_global) {
                manual_put_flag_row(&flags[i], out);
            }
        }
    }
    buf_printf(out, "\n## Exit codes\n\n| code | when |\n|---|---|\n");
    for (size_t i = 0; i < n_exit_codes; i++) {
        buf_printf(out, "| %d | %s |\n", exit_codes[i].code, exit_codes[i].text);
    }
    for (const struct command *c = commands; c < commands + n_commands; c++) {
        if (command_heading(c) != NULL) {
            buf_printf(out, "\n## %s\n", command_heading(c));
        }
        manual_put_markdown_command(c, out);
    }
    buf_printf(out, "\n## Flags of single commands\n\n| flag | |\n|---|---|\n");
    for (unsigned i = 0; i < FLAG_COUNT; i++) {
        if (!flags[i].is_for_lists && !flags[i].is_global) {
            manual_put_flag_row(&flags[i], out);
        }
    }
    buf_printf(out, "\n## Kafka's scripts\n\n%s\n\n| script | |\n|---|---|\n", MANUAL_KAFKA);
    for (size_t i = 0; scripts->name(i) != NULL; i++) {
        buf_printf(out, "| `kafka-%s.sh` | %s |\n", scripts->name(i), scripts->summary(i));
    }
}

/* ---- the man page -----------------------------------------------------------------------------*/

/* Appends running text for roff: with literal hyphens, and without backquotes. */
static void manual_put_text(const char *text, struct buf *out)
{
    for (const char *c = text; *c != '\0'; c++) {
        if (*c == '-' || *c == '\\') {
            buf_printf(out, *c == '-' ? "\\-" : "\\e");
        } else if (*c == '.' && (c == text || c[-1] == '\n')) {
            buf_printf(out, "\\&.");
        } else if (*c != '`') {
            buf_put_u8(out, (uint8_t)*c);
        }
    }
}

static void manual_put_man_flag(const struct flag *flag, struct buf *out)
{
    buf_printf(out, ".TP\n\\fB");
    if (flag->letter != '\0') {
        buf_printf(out, "\\-%c\\fR, \\fB", flag->letter);
    }
    buf_printf(out, "\\-\\-");
    manual_put_text(flag->name, out);
    buf_printf(out, "\\fR%s", flag->argument ? " \\fI" : "");
    manual_put_text(flag->argument ? flag->argument : "", out);
    buf_printf(out, "%s\n", flag->argument ? "\\fR" : "");
    manual_put_text(flag->text, out);
    buf_put_u8(out, '\n');
}

static void manual_put_man_command(const struct command *command, struct buf *out)
{
    struct buf usage = { 0 };
    command_put_usage(command, &usage);
    buf_put_u8(&usage, '\0');
    buf_printf(out, ".SS ");
    manual_put_text((char *)usage.data, out);
    buf_put_u8(out, '\n');
    manual_put_text(command->brief, out);
    buf_put_u8(out, '\n');
    if (command->more[0] != '\0') {
        manual_put_text(command->more, out);
        buf_put_u8(out, '\n');
    }
    for (const uint8_t *flag = command->flags; *flag != FLAG_NONE; flag++) {
        manual_put_man_flag(&flags[*flag], out);
    }
    buf_printf(out, ".PP\n.RS 4\n.nf\n");
    for (const char *const *example = command->examples; *example != NULL; example++) {
        manual_put_text(*example, out);
        buf_put_u8(out, '\n');
    }
    buf_printf(out, ".fi\n.RE\n");
    buf_release(&usage);
}

void manual_put_man(const struct scripts *scripts, struct buf *out)
{
    buf_printf(out, ".TH CHRONIKCTL 1 \"\" chronikd \"User commands\"\n"
                    ".SH NAME\nchronikctl \\- administers a cluster of chronikd or Apache Kafka\n"
                    ".SH SYNOPSIS\n.B chronikctl\n.I command\n.RI [ flags ]\n"
                    ".SH COMMANDS\n");
    for (size_t i = 0; i < n_commands; i++) {
        manual_put_man_command(&commands[i], out);
    }
    buf_printf(out, ".SH GLOBAL FLAGS\n");
    for (unsigned i = 0; i < FLAG_COUNT; i++) {
        if (flags[i].is_global) {
            manual_put_man_flag(&flags[i], out);
        }
    }
    buf_printf(out, ".SH FLAGS OF ALL LISTS\n");
    for (unsigned i = 0; i < FLAG_COUNT; i++) {
        if (flags[i].is_for_lists) {
            manual_put_man_flag(&flags[i], out);
        }
    }
    for (size_t i = 0; i < countof(SECTIONS); i++) {
        buf_printf(out, ".SH \"%s\"\n", SECTIONS[i].title);
        manual_put_text(SECTIONS[i].text, out);
        buf_put_u8(out, '\n');
    }
    buf_printf(out, ".SH \"Kafka's scripts\"\n");
    manual_put_text(MANUAL_KAFKA, out);
    for (size_t i = 0; scripts->name(i) != NULL; i++) {
        buf_printf(out, "\n.TP\n.B kafka\\-");
        manual_put_text(scripts->name(i), out);
        buf_put_u8(out, '\n');
        manual_put_text(scripts->summary(i), out);
    }
    buf_printf(out, "\n.SH EXIT STATUS\n");
    for (size_t i = 0; i < n_exit_codes; i++) {
        buf_printf(out, ".TP\n.B %d\n", exit_codes[i].code);
        manual_put_text(exit_codes[i].text, out);
        buf_put_u8(out, '\n');
    }
    buf_printf(out, ".SH SEE ALSO\n.BR chronikd (8),\n"
                    "/usr/share/doc/chronikd/operate/chronikctl.md\n");
}
