/* A parsed command line. Flags may stand anywhere; "--" ends them. Whichever words were typed, the
 * result has the command and flags of commands.def. */
#ifndef CHRONIK_TOOLS_CHRONIKCTL_CLI_ARGS_H
#define CHRONIK_TOOLS_CHRONIKCTL_CLI_ARGS_H

#include "table.h"

#include <chronik/base/arena.h>

struct scripts;

struct args_flag {
    enum flag_key key;
    const char *value; /* "" for a switch */
};

struct args {
    const struct command *command; /* NULL: the line asks for help or the version */
    const char *noun;              /* set if the line has a noun but no verb */
    struct text former;            /* the command was typed by this name of an earlier release */
    const char *script;            /* the line is wrong here, but this script of Kafka's takes it */
    const char **names;            /* the positional arguments */
    size_t n_names;
    struct args_flag *flags; /* in their order */
    size_t n_flags;
    const struct flag *pending; /* the line ends with this flag, which needs a value; or NULL */
};

/* Parses a line without the program's name (resolve.c). Returns false if it is wrong or ambiguous:
 * `why` gets the message, and `args` has what could be parsed. */
bool args_parse(struct args *args, const struct scripts *scripts, size_t argc, char *const *argv,
                struct arena *arena, struct buf *why);

/* The last value of the flag, or NULL if it was not given. */
const char *args_value(const struct args *args, enum flag_key key);
bool args_has(const struct args *args, enum flag_key key);

/* The value of a NUMBER flag, or `without`. */
int32_t args_number(const struct args *args, enum flag_key key, int32_t without);

/* The columns of the command's table, given the flags. */
const struct column *args_columns(const struct args *args);

/* Appends the line in chronikctl's own words, quoted for a shell. */
void args_put_line(const struct args *args, struct buf *out);

#endif
