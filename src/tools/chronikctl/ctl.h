/* What a command works with: the cluster, its output, and the terminal. */
#ifndef CHRONIK_TOOLS_CHRONIKCTL_CTL_H
#define CHRONIK_TOOLS_CHRONIKCTL_CTL_H

#include "tools/chronikctl/output/output.h"
#include "tools/chronikctl/cli/args.h"
#include "tools/admin/names.h"
#include "tools/shell/front_ends.h"

struct topics;

struct ctl {
    struct shell shell;
    struct admin admin; /* not connected if the command needs no cluster */
    const struct front_ends *front_ends;
    struct args args;
    struct output output; /* the command's table */
    const char *upload;   /* in the console, the content of any schema file; otherwise NULL */

    /* Shows what the command is waiting for; NULL: as a line on standard error. */
    void (*on_stall)(void *arg, const char *what);
    void *stall_arg;
};

/* Short forms for commands. */
#define ctl_note(ctl, ...)      shell_note(&(ctl)->shell, __VA_ARGS__)
#define ctl_fail(ctl, ...)      shell_fail(&(ctl)->shell, __VA_ARGS__)
#define ctl_refused(ctl, ...)   shell_refused(&(ctl)->shell, __VA_ARGS__)
#define ctl_items(ctl, n, type) admin_items(&(ctl)->admin, n, type)

/* Expands a pattern like REMEDY(), and returns it as a string for a message. With --json, standard
 * error then ends with a line that lists the commands. */
#define ctl_offer(ctl, pattern, ...)                                                               \
    (admin_offer(&(ctl)->admin, REMEDY(pattern, &(ctl)->admin.arena, __VA_ARGS__)).data)

/* Runs a command line without the program's name; returns the exit code. */
int ctl_run(const struct platform *platform, const struct front_ends *front_ends, size_t argc,
            char *const *argv);

/* ctl_run() calls these around a command. */
void ctl_init(struct ctl *ctl, const struct platform *platform,
              const struct front_ends *front_ends);
void ctl_release(struct ctl *ctl);

/* The cluster that the command line names. */
struct cluster_choice ctl_cluster(const struct ctl *ctl);

/* Connects to that cluster. Returns false after reporting a failure. */
bool ctl_open(struct ctl *ctl);

/* Changes one setting of all brokers. A refusal is reported for `what` and `subject`, as by
 * ctl_refused(). Returns true on success. */
bool ctl_set_for_cluster(struct ctl *ctl, struct text name, const char *value, const char *what,
                         struct text subject);

/* Shows the rows, and asks for confirmation unless --yes or --plan is given. Returns true if the
 * change may be made. `fmt` completes "Do you want to". */
bool ctl_confirm(struct ctl *ctl, const char *fmt, ...) __attribute__((format(printf, 2, 3)));

/* Returns true if ctl_confirm() will agree without asking. The rows can then wait for the result,
 * and show only what was done. */
bool ctl_is_confirmed(const struct ctl *ctl);

/* ---- rights (needs.c) -------------------------------------------------------------------------*/

/* rights_require() before a command's first change; --plan needs none of these rights. Also returns
 * false if the command has already been refused something. */
bool ctl_require(struct ctl *ctl, struct rights *rights, const struct wire_api *api);

bool ctl_require_one(struct ctl *ctl, enum acl_type type, struct text name,
                     enum acl_operation operation, const struct wire_api *api);

/* ctl_require() for the same operation on each of the topics. */
bool ctl_require_topics(struct ctl *ctl, const struct topics *topics, enum acl_operation operation,
                        const struct wire_api *api);

/* Says that a listing has only the user's own `things`, if admin_is_confined() holds. */
void ctl_note_confined(struct ctl *ctl, enum acl_operation operation, const char *things);

/* After a command, names the missing ACLs if the cluster has refused it. */
void ctl_explain_denial(struct ctl *ctl);

/* ---- repeating a command ----------------------------------------------------------------------*/

/* Prints everything up to now. */
void ctl_flush(struct ctl *ctl);

/* Like ctl_flush(), but clears a terminal first. */
void ctl_redraw(struct ctl *ctl);

/* Drops responses, rows and failures. */
void ctl_reset(struct ctl *ctl);

/* ---- names ------------------------------------------------------------------------------------*/

/* The names of the command line. */
struct names ctl_names(const struct ctl *ctl);

/* Returns true if a --topic flag selects the topic, and with "orders:0,1" this partition of it, or
 * if there is no such flag. `partition` -1: any. */
bool ctl_selects_topic(const struct ctl *ctl, struct text name, int32_t partition);

/* Returns true if the name fits `wanted`: a glob pattern, or with --regex a regular expression. */
bool ctl_name_matches(const struct ctl *ctl, const char *wanted, struct text name);

/* Returns true if no names were typed, or if one of them matches. */
bool ctl_is_named(const struct ctl *ctl, struct text name);

static inline bool ctl_is_localhost(struct text host)
{
    return text_is(host, "localhost") || text_is(host, "::1") || text_starts_with(host, "127.");
}

/* ---- others -----------------------------------------------------------------------------------*/

/* help.c: help for the command, else for the noun, else for all. `width` of the terminal, or 0. */
void help_put(const struct args *args, size_t width, struct buf *out);
extern const char HELP_POSITIONS[];

/* manual.c: the whole of it. */
void manual_put_markdown(const struct scripts *scripts, struct buf *out);
void manual_put_man(const struct scripts *scripts, struct buf *out);

/* complete.c: prints what may stand where the last word is; a description may follow a tab. */
void complete_words(struct ctl *ctl, size_t argc, char *const *argv);

/* interpreter.c */
extern const struct interpreter ctl_interpreter;

/* The commands. */
#define COMMAND(run, ...) void run(struct ctl *ctl);

#include "tools/chronikctl/cli/commands.def"

#endif
