/* The tables of commands.def as data. */
#ifndef CHRONIK_TOOLS_CHRONIKCTL_CLI_TABLE_H
#define CHRONIK_TOOLS_CHRONIKCTL_CLI_TABLE_H

#include <chronik/base/text.h>

struct ctl;

enum flag_key {
#define GLOBAL_FLAG(key, ...) FLAG_##key,
#define LIST_FLAG(key, ...)   FLAG_##key,
#define FLAG(key, ...)        FLAG_##key,
#include "commands.def"
    FLAG_COUNT,
    FLAG_NONE = FLAG_COUNT, /* ends a list */
};

enum flag_kind {
    FLAG_KIND_SWITCH,
    FLAG_KIND_TEXT,
    FLAG_KIND_NUMBER,
    FLAG_KIND_TIME,
    FLAG_KIND_PAIR
};

struct flag {
    const char *name, *argument, *text; /* argument NULL: a switch */
    char letter;                        /* '\0': none */
    uint8_t kind;                       /* enum flag_kind */
    bool is_global;                     /* every command takes it */
    bool is_for_lists;                  /* every command that LISTS takes it */
};

enum column_kind {
    COLUMN_KIND_TEXT,
    COLUMN_KIND_NUMBER,
    COLUMN_KIND_BYTES, /* "1.2G", and x_bytes in JSON */
    COLUMN_KIND_TIME,  /* "3d", and x_ms in JSON */
    COLUMN_KIND_IDS,   /* "1,2,3", and an array in JSON */
    COLUMN_KIND_LINES, /* an array of strings in JSON; even --wide omits it */
};

struct column {
    const char *name, *text; /* name NULL ends a list */
    uint8_t kind;            /* enum column_kind */
    bool is_extra;           /* shown only with --json or --wide */
};

/* Kinds of positional arguments, and their word in a usage line. */
#define NAME_KINDS(X)                                                                              \
    X(NONE, "")                                                                                    \
    X(TOPIC, "TOPIC")                                                                              \
    X(TOPIC_PAIR, "SOURCE TARGET")                                                                 \
    X(TOPIC_FILE, "TOPIC FILE")                                                                    \
    X(NODE, "NODE")                                                                                \
    X(PARTITION, "TOPIC-N")                                                                        \
    X(MOVE, "TOPIC-N=NODES")                                                                       \
    X(GROUP, "GROUP")                                                                              \
    X(CLIENT, "CLIENT")                                                                            \
    X(TRANSACTION, "ID")                                                                           \
    X(SUBJECT, "SUBJECT")                                                                          \
    X(SUBJECT_VERSION, "SUBJECT [VERSION]")                                                        \
    X(SUBJECT_FILE, "SUBJECT FILE")                                                                \
    X(TOKEN, "TOKEN")                                                                              \
    X(USER, "USER")                                                                                \
    X(RULE, "USER OPERATION TYPE NAME")                                                            \
    X(LIMIT, "QUOTA=VALUE")                                                                        \
    X(PREFIX, "PREFIX")                                                                            \
    X(QUOTA, "QUOTA")                                                                              \
    X(SETTING, "NAME")                                                                             \
    X(PAIR, "NAME=VALUE")                                                                          \
    X(PROFILE, "PROFILE")                                                                          \
    X(TEXT, "TEXT")                                                                                \
    X(VIEW, "VIEW")                                                                                \
    X(WORD, "COMMAND")                                                                             \
    X(SHELL, "SHELL")                                                                              \
    X(URL, "URL")                                                                                  \
    X(MOUNT, "URL TOPIC")                                                                          \
    X(MIRROR, "MIRROR")                                                                            \
    X(MIRRORED, "MIRROR [TOPIC]")                                                                  \
    X(MIRRORED_GROUP, "MIRROR [GROUP]")                                                            \
    X(KEPT, "TOPIC-OR-ID")                                                                         \
    X(STRAY, "STRAY")                                                                              \
    X(FOLDER, "DIR")                                                                               \
    X(FILE, "FILE")

enum name_kind {
#define X(key, word) NAME_##key,
    NAME_KINDS(X)
#undef X
};

enum { MANY = 1 << 20 }; /* as many names as the command line holds */

enum command_trait { COMMAND_OFFLINE = 1, COMMAND_LISTS = 2 };

struct command {
    void (*run)(struct ctl *ctl);
    const char *noun, *verb; /* verb "": the noun alone is the command */
    uint8_t traits;          /* enum command_trait */
    uint8_t name_kind;       /* enum name_kind */
    unsigned names_min, names_max;
    const uint8_t *flags;         /* enum flag_key, up to FLAG_NONE */
    const struct column *columns; /* NULL: the output is not a table */
    const char *brief, *more;     /* one sentence; details, or "" */
    const char *const *examples;  /* up to NULL */
    uint8_t other_flag; /* enum flag_key: it selects `other_columns`, unless those are NULL */
    const struct column *other_columns;
};

struct exit_code {
    int code;
    const char *text;
};

extern const struct flag flags[FLAG_COUNT];
extern const struct command commands[];
extern const size_t n_commands;
extern const struct exit_code exit_codes[];
extern const size_t n_exit_codes;

/* Looks up the names that help shows; NULL if there is no such command. */
const struct command *command_find(const char *noun, const char *verb);
bool command_takes(const struct command *command, enum flag_key flag);

/* The heading of the section that begins with this command, or NULL. */
const char *command_heading(const struct command *command);

/* "TOPIC", as in a usage line. */
const char *command_name_word(const struct command *command);

/* Appends "topic create". */
void command_put_name(const struct command *command, struct buf *out);

/* Appends "chronikctl topic create TOPIC... [flags]". */
void command_put_usage(const struct command *command, struct buf *out);

/* Returns FLAG_NONE if no flag has this long name. */
enum flag_key flag_find(struct text name);

/* Append "size_bytes" and "SIZE". */
void column_put_json_name(const struct column *column, struct buf *out);
void column_put_heading(const struct column *column, struct buf *out);

#endif
