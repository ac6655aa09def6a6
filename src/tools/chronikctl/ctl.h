/* What a command works with: the cluster, its output, and the terminal. */
#ifndef CHRONIK_TOOLS_CHRONIKCTL_CTL_H
#define CHRONIK_TOOLS_CHRONIKCTL_CTL_H

#include "tools/chronikctl/output/output.h"
#include "tools/chronikctl/cli/args.h"

#include <chronik/client/client.h>
#include <chronik/wire/api.h>
#include <chronik/wire/error.h>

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
struct ctl_interrupt {
    void (*stop)(void *arg);
    void *arg;
    const char *unfinished; /* message if the clean-up times out */
    struct timer deadline;
};

struct ctl {
    const struct platform *platform;
    struct args args;
    struct arena line; /* lives as long as the command line */
    struct loop *loop;
    struct client *client;           /* both NULL: the command needs no cluster */
    struct tls *tls;                 /* NULL: plaintext */
    struct text protocol;            /* "SASL_SSL" */
    struct text trust[TLS_SETTINGS]; /* the TLS settings of --command-config */
    struct client_login login;
    struct arena arena;        /* texts and requests, until ctl_reset() */
    struct arena responses;    /* the same, and bounded */
    struct buf out;            /* not printed yet */
    struct buf *errors;        /* collects messages, and `out` is not printed; NULL: a terminal */
    struct output output;      /* the command's table */
    int code;                  /* enum ctl_code */
    bool is_quiet;             /* failures are not printed, since the command retries */
    bool reported_unreachable; /* "no broker can be reached" was printed */
    bool has_printed;
    bool has_login;
    bool is_read_only;    /* the profile allows no changes */
    bool has_colour;      /* the profile does not turn it off */
    const char *profile;  /* NULL: none is used */
    struct text settings; /* the contents of --command-config or of the profile; null: none */
    struct text bootstrap;
    uint64_t stall_quiet_until_ns; /* limits how often "waiting for" is printed */
    struct ctl_interrupt interrupt;

    /* Prints a failure; NULL: as a line on standard error. */
    void (*on_failure)(struct ctl *ctl, const char *why);

    /* Shows what the command is waiting for; NULL: as a line on standard error. */
    void (*on_stall)(void *arg, const char *what);
    void *stall_arg;
};

/* Runs a command line without the program's name; returns the exit code. */
int ctl_run(const struct platform *platform, size_t argc, char *const *argv);

/* ctl_run() calls these around a command. */
void ctl_init(struct ctl *ctl, const struct platform *platform);
void ctl_release(struct ctl *ctl);

/* Reads the profile, and creates the loop and the client, which connects at the first request.
 * Returns false after reporting a failure. */
bool ctl_open(struct ctl *ctl);

/* ---- requests ---------------------------------------------------------------------------------*/

/* Begins a call; `node` as in struct client_call, `oldest` is the lowest version that can express
 * the request. The request is copied; what it points to is not. */
struct client_call *ctl_begin(struct ctl *ctl, const struct wire_api *api, int16_t oldest,
                              int32_t node, const void *request);

/* For commands that change the cluster in other ways. Returns false if the profile allows no
 * changes (reported). */
bool ctl_may_change(struct ctl *ctl);

/* Waits for all calls that have begun. */
void ctl_wait(struct ctl *ctl);

/* Returns the response, or NULL after reporting a failure. */
void *ctl_response(struct ctl *ctl, const struct client_call *call);

/* All three in one. */
void *ctl_request(struct ctl *ctl, const struct wire_api *api, int16_t oldest, int32_t node,
                  const void *request);

/* `n` zeroed items of that type, for a request. */
#define ctl_items(ctl, n, type)                                                                    \
    ((struct type *)arena_zalloc_array(&(ctl)->arena, (size_t)(n), sizeof(struct type)))

/* ---- messages ---------------------------------------------------------------------------------*/

/* A line on standard error. */
void ctl_note(struct ctl *ctl, const char *fmt, ...) __attribute__((format(printf, 2, 3)));

/* Reports a failure. The first one sets the exit code. */
void ctl_fail(struct ctl *ctl, enum ctl_code code, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));

/* The cluster has refused one thing: "topic", its name, and the broker's own words if it has
 * any. */
void ctl_refused(struct ctl *ctl, const char *what, struct text name, int16_t error,
                 struct text message);

/* Shows the rows, and asks for confirmation unless --yes or --plan is given. Returns true if the
 * change may be made. `fmt` completes "Do you want to". */
bool ctl_confirm(struct ctl *ctl, const char *fmt, ...) __attribute__((format(printf, 2, 3)));

/* Returns true if ctl_confirm() will agree without asking. The rows can then wait for the result,
 * and show only what was done. */
bool ctl_is_confirmed(const struct ctl *ctl);

/* ---- repeating a command ----------------------------------------------------------------------*/

/* Prints everything up to now. */
void ctl_flush(struct ctl *ctl);

/* Like ctl_flush(), but clears a terminal first. */
void ctl_redraw(struct ctl *ctl);

/* Drops responses, rows and failures. */
void ctl_reset(struct ctl *ctl);
void ctl_sleep(struct ctl *ctl, unsigned ms);

/* Calls `stop` at the first SIGINT or SIGTERM. The program exits at the second signal, or 1.5 s
 * after a SIGINT, with `unfinished` as its message. `stop` NULL: there is nothing left to stop. */
void ctl_on_interrupt(struct ctl *ctl, void (*stop)(void *arg), void *arg, const char *unfinished);

/* Returns true if the name fits `wanted`: a glob pattern, or with --regex a regular expression. */
bool ctl_name_matches(const struct ctl *ctl, const char *wanted, struct text name);

/* Returns true if no names were typed, or if one of them matches. */
bool ctl_is_named(const struct ctl *ctl, struct text name);

static inline bool ctl_is_localhost(struct text host)
{
    return text_is(host, "localhost") || text_is(host, "::1") || text_starts_with(host, "127.");
}

/* Returns true if `wanted` can match several names. */
bool ctl_is_pattern(const struct ctl *ctl, const char *wanted);

/* ---- others -----------------------------------------------------------------------------------*/

/* profile.c: sets the bootstrap brokers, the login and `ctl->tls`. Returns false after reporting a
 * file that cannot be used. */
bool profile_read(struct ctl *ctl, struct client_options *to);

/* help.c: help for the command, else for the noun, else for all. `width` of the terminal, or 0. */
void help_put(const struct args *args, size_t width, struct buf *out);
extern const char HELP_POSITIONS[];

/* manual.c: the whole of it. */
void manual_put_markdown(struct buf *out);
void manual_put_man(struct buf *out);

/* complete.c: prints what may stand where the last word is; a description may follow a tab. */
void complete_words(struct ctl *ctl, size_t argc, char *const *argv);

/* The commands. */
#define COMMAND(run, ...) void run(struct ctl *ctl);

#include "tools/chronikctl/cli/commands.def"

#endif
