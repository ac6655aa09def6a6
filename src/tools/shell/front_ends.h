/* All that the front ends know of each other; main.c joins them. chronikctl hands command lines to
 * Kafka's scripts and starts the console, and the console has chronikctl run commands. */
#ifndef CHRONIK_TOOLS_SHELL_FRONT_ENDS_H
#define CHRONIK_TOOLS_SHELL_FRONT_ENDS_H

#include "shell.h"

/* Kafka's scripts. */
struct scripts {
    const char *(*name)(size_t i); /* "topics"; NULL: no more */
    const char *(*summary)(size_t i);

    /* Returns true if the argument is no option, or one that the script takes. */
    bool (*takes)(size_t i, const char *arg);

    /* What to use instead of a missing script ("server-start"); NULL if there is no advice. */
    const char *(*advice)(struct text name);

    /* Returns the exit code. A line that names no brokers goes to the profile's cluster. */
    int (*run)(const struct platform *platform, const char *name, size_t argc, char *const *argv);
};

/* Runs chronikctl's commands without a terminal. */
struct interpreter {
    /* Returns a shell with its own connection to the cluster of `parent`, which is the shell of a
     * command; NULL if that fails. Messages are appended to `errors`. */
    struct shell *(*open)(struct shell *parent, struct buf *errors);

    /* Like `open`, but the shell has no profile, no environment and no connection yet. */
    struct shell *(*open_for_visitor)(struct shell *parent, struct buf *errors);

    /* Appends the command's JSON lines to `shell->out`. Blocks, on any thread. */
    void (*run)(struct shell *shell, size_t n_words, char *const *words);
    void (*close)(struct shell *shell);
};

struct console_options {
    const struct interpreter *interpreter;
    const char *listen; /* the host of a shared console; NULL: the console is for one person */
    uint16_t port;      /* 0: any */
    bool is_read_only;
    bool is_anonymous;              /* visitors do not log in */
    const char *tls_cert, *tls_key; /* PEM files; may be NULL */
    const char *host_names;         /* separated by commas; may be NULL */
    const char *proxies;            /* networks whose X-Forwarded-For is believed; may be NULL */
    bool sends_origin;              /* the cluster gets each visitor's address in a PROXY header */
    int64_t idle_ms, lifetime_ms;   /* of a login; a lifetime of 0 is unlimited */
};

struct front_ends {
    const struct scripts *scripts;
    void (*console)(struct shell *shell, const struct console_options *options);
};

#endif
