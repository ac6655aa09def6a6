/* What every front end has from the shell that started the program: the standard streams, the
 * profile, signals, and the exit code. The errors of the admin library get their words here. */
#ifndef CHRONIK_TOOLS_SHELL_SHELL_H
#define CHRONIK_TOOLS_SHELL_SHELL_H

#include "tools/admin/rights.h"

/* The program's exit codes. */
enum ctl_code {
    CTL_OK = 0,
    CTL_FAILED = 1,
    CTL_USAGE = 2,
    CTL_CHECK_FAILED = 3,
    CTL_UNREACHABLE = 69,
    CTL_REFUSED = 71, /* only refusal_exit() uses it */
    CTL_DENIED = 77,
    CTL_MISCONFIGURED = 78,
};

/* The terminal and the environment, as main.c provides them. */
struct platform {
    /* Writes to standard output, and exits if that is a closed pipe. No bytes only test for it. */
    void (*print)(struct bytes bytes);
    bool (*offer)(struct bytes bytes);       /* the same, but returns false instead; may be NULL */
    void (*print_error)(struct bytes bytes); /* standard error */

    /* Shows the text in the user's pager. Returns false if there is none. May be NULL. */
    bool (*page)(struct bytes bytes);

    /* Reads standard input, on any thread. Returns the number of bytes, 0 at its end, -EAGAIN if
     * nothing came for a tenth of a second, or another -errno. */
    int64_t (*read)(void *to, size_t len);
    bool (*ask)(const char *question); /* true for yes */

    /* Reads a line without echo; without a terminal, the first line of standard input. */
    void (*ask_secret)(const char *question, char *to, int size);
    const char *(*variable)(const char *name); /* of the environment; NULL if unset */

    /* Appends this machine's systemd journal of chronikd since that Unix time. Returns false if it
     * cannot be read. May be NULL. */
    bool (*read_journal)(int64_t since_s, struct buf *to);

    /* Switches to the alternate screen with single keys as input, or back. A signal that ends the
     * program switches back, too. May be NULL, and so may the next two. */
    void (*full_screen)(bool is_on);
    void (*measure)(size_t *ret_width, size_t *ret_height); /* the terminal, as it is now */
    void (*quit)(int code);                                 /* exits at once */

    bool has_terminal;    /* questions can be answered */
    bool is_screen;       /* standard output is a terminal */
    bool has_colour;      /* the terminal has colours, and NO_COLOR is not set */
    size_t width, height; /* of the terminal; 0: unknown */
};

/* How a command that cleans up after Ctrl-C is stopped. */
struct shell_interrupt {
    void (*stop)(void *arg);
    void *arg;
    const char *unfinished; /* message if the clean-up times out */
    struct timer deadline;
};

/* The first refusal for lack of a right whose remedy was not printed. */
struct shell_denial {
    enum acl_type type; /* 0: none */
    char name[256];     /* of the resource; empty: unknown */
};

struct shell {
    const struct platform *platform;
    struct admin *admin;
    struct arena line;         /* lives as long as the command line */
    struct buf out;            /* not printed yet */
    struct buf *errors;        /* collects messages, and `out` is not printed; NULL: a terminal */
    int code;                  /* enum ctl_code */
    bool is_quiet;             /* failures are not printed, since the command retries */
    bool reported_unreachable; /* "no broker can be reached" was printed */
    bool is_unsupported;       /* the command has failed because the cluster lacks a feature */
    bool has_printed;
    bool has_listed_units; /* so a broker's demand for a plain number is not printed */
    bool is_visitor;       /* of a shared console: nothing of this machine may be used */
    bool ignores_login;    /* the credentials in the profile are not read */
    struct shell_interrupt interrupt;
    struct shell_denial denial;
    unsigned timeout_ms;            /* of a request */
    bool offers_timeout;            /* --timeout sets `timeout_ms` */
    uint64_t stall_quiet_until_ns;  /* limits how often shell_note_stall() prints */
    struct schema_decoder *decoder; /* NULL until decoder_of() */

    /* From the profile. */
    const char *profile;  /* its name; NULL: none is used */
    struct text settings; /* the contents of --command-config or of the profile; null: none */
    struct text bootstrap;
    const char *origin;              /* of `bootstrap`: "$CHRONIK_BROKERS"; NULL: unknown */
    const char *file;                /* that `settings` come from; NULL: none, or unknown */
    struct text protocol;            /* "SASL_SSL" */
    struct tls *tls;                 /* NULL: plaintext */
    struct text trust[TLS_SETTINGS]; /* the TLS settings of --command-config */
    struct client_login login;
    bool has_login;
    bool has_broken_reference; /* profile_setting() has reported a failure */
    bool has_colour;           /* the profile does not turn it off */

    /* Prints a failure; NULL: as a line on standard error. */
    void (*on_failure)(struct shell *shell, const char *why);

    /* Called before a refusal is printed. May be NULL, and so may the next two. */
    void (*on_refusal)(struct shell *shell, const char *what, struct text name, const char *error,
                       struct text why);

    /* Appends what else is known when no broker can be reached. Returns true if that is the cause,
     * so that no guesses are printed. May be NULL. */
    bool (*explain_unreachable)(struct shell *shell, struct buf *out);

    /* As in struct client_options, with the shell as its argument. */
    void (*on_stall)(void *shell, enum client_stall kind, const char *what);
};

/* These initialise and release `admin`, too. */
void shell_init(struct shell *shell, const struct platform *platform, struct admin *admin);
void shell_release(struct shell *shell);

/* How a command line names the cluster. Each may be NULL; profile.c has the precedence. */
struct cluster_choice {
    const char *brokers, *file, *profile;
    struct text content; /* of the file if it was read before, since a pipe can be read only once */
    bool is_foreign;     /* a mirror's source, which $CHRONIK_BROKERS does not name */
};

/* Reads the profile, and connects the admin library. Returns false after reporting a failure. */
bool shell_connect(struct shell *shell, const struct cluster_choice *choice, int64_t timeout_ms);

/* Connects `admin` to the cluster of a shell that was connected before, with the same login. */
void shell_connect_again(struct shell *shell, struct admin *admin);

/* Returns how long a producer or a consumer retries: `usual_ms`, or a longer --timeout. */
unsigned shell_retry_ms(const struct shell *shell, unsigned usual_ms);

/* Prints `out`. */
void shell_flush(struct shell *shell);

/* Drops output, responses and failures, before a command is repeated. */
void shell_reset(struct shell *shell);

/* Calls `stop` at the first SIGINT or SIGTERM. The program exits at the second signal, or 1.5 s
 * after a SIGINT, with `unfinished` as its message. `stop` NULL: there is nothing left to stop. */
void shell_on_interrupt(struct shell *shell, void (*stop)(void *arg), void *arg,
                        const char *unfinished);

/* ---- messages ---------------------------------------------------------------------------------*/

/* A line on standard error. Clients choose the names in a note, so a line break in an argument
 * becomes '?', unless the format has a line break of its own. */
void shell_note(struct shell *shell, const char *fmt, ...) __attribute__((format(printf, 2, 3)));

/* Prints what the client waits for, at most every ten seconds. */
void shell_note_stall(struct shell *shell, enum client_stall kind, const char *what);

/* Reports a failure. The first one sets the exit code. */
void shell_fail(struct shell *shell, enum ctl_code code, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));

/* The cluster has refused one thing: "topic", its name, and the broker's own words if it has
 * any. KAFKA_NETWORK_EXCEPTION without words stands for the client's last failed call. */
void shell_refused(struct shell *shell, const char *what, struct text name, int16_t error,
                   struct text message);

#endif
