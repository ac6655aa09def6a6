/* The whole manual: docs/operate/chronikctl.md, and chronikctl(1). Both are made of the table and
 * of the texts here, in which `x` is typed literally. */
#include "tools/chronikctl/ctl.h"

#include <ctype.h>

static const struct {
    const char *title, *text;
} SECTIONS[] = {
    { "Which cluster",
      "The brokers to connect to are those of `--bootstrap-server`, else those of the file of "
      "`--command-config` or of `--profile`, else `$CHRONIK_BROKERS`, else those of "
      "`$CHRONIK_PROFILE`, else those of the profile in use, else `localhost:9092`. One that runs "
      "is enough. The file is the properties file of any Kafka client: with "
      "`security.protocol=SSL` its `ssl.truststore` and `ssl.keystore` count. With "
      "`SASL_PLAINTEXT` or `SASL_SSL` it logs in, by SCRAM, PLAIN or GSSAPI. A profile is such a "
      "file, "
      "too: "
      "`~/.config/chronikctl/NAME.properties`." },
    { "Words",
      "A command is a noun and a verb: `topic create`. Nouns may be plural, the two may come in "
      "either order, and the usual synonyms and the flags of rpk, kubectl, docker and Kafka's "
      "scripts are understood: `get topics -o wide`, `topic rm -f x` and `consumer-groups "
      "--describe --group g` all work, and so do the names of earlier releases. A line that only "
      "one of Kafka's scripts understands is passed to the built-in script, unless it deletes or "
      "replaces something. A typo or an "
      "ambiguous line prints the commands that may be meant, and does nothing. Names of topics, "
      "groups, clients and settings may be glob patterns, in quotes." },
    { "Positions in a log", HELP_POSITIONS },
    { "Output",
      "Data goes to standard output, everything else to standard error. With `--json` each line is "
      "an object, whose fields `chronikctl help COMMAND` lists; fields may be added, but are never "
      "renamed. Times end in `_ms`, sizes in `_bytes`; null means unknown. A failure is an object "
      "with `error` and `message`. On a terminal a list is made to fit: long names are shortened "
      "in the middle, the last columns are left out, and many rows go to `$PAGER`. In a pipe "
      "nothing is left out." },
    { "Waiting",
      "A command that has waited for a second says on standard error what it waits for, and which "
      "brokers it has reached. Ctrl-C ends it within two seconds." },
    { "Confirmation",
      "Commands that take `--yes` show what they will do, and ask. Without a terminal the flag is "
      "required. `--plan` only shows it." },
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
    "Called by the name of one of these scripts, as a link to it or as its first word, chronikctl "
    "takes the arguments of that script, prints what it prints, and ends with the same code, "
    "without starting Java: `chronikctl kafka-topics --bootstrap-server localhost:9092 --list`. An "
    "option that is not there is refused by name; `--help` lists those that are.";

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
        "build/release docs`.\n\n![chronikctl top](top.svg)\n");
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
