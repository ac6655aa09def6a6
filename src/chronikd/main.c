/* chronikd: reads its arguments, and runs a broker until a signal ends it. */
#include "check_disk.h"
#include "dump_log.h"
#include "heap_watch.h"
#include "preflight.h"
#include "recover_voters.h"
#include "signals.h"

#include <chronik/base/sanitizer.h>
#include <chronik/base/version.h>
#include <chronik/io/algorithms.h>
#include <chronik/io/pool.h>
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <unistd.h>

static void log_option_messages(const struct options *options, struct process_log *log)
{
    for (size_t i = 0; i < options->n_messages; i++) {
        const struct options_message *m = &options->messages[i];
        diag_log(&log->diag, DIAG_BROKER, m->level, "%s", m->text);
    }
}

static bool print_bytes(struct bytes out)
{
    bool written = out.len == 0 || fwrite(out.data, 1, out.len, stdout) == out.len;
    return written && fflush(stdout) == 0;
}

static int print(const struct options *options)
{
    struct buf out = { 0 };
    switch (options->action) {
    case OPTIONS_HELP:
        options_help(&out);
        break;
    case OPTIONS_VERSION:
        buf_printf(&out, "chronikd %s\n", version_of_build);
        break;
    case OPTIONS_PRINT:
        options_print(options, &out);
        break;
    case OPTIONS_CHECK:
        buf_printf(&out, "the configuration is in order\n");
        break;
    case OPTIONS_SERVE:
    case OPTIONS_DUMP:
    case OPTIONS_RECOVER:
    case OPTIONS_DISK:
        break;
    }
    bool ok = print_bytes(buf_bytes(&out));
    buf_release(&out);
    return ok ? EXIT_CLEAN : EXIT_FATAL;
}

/* Returns 0, or the exit code. */
static int open_loop(const struct options *options, struct process_log *log, struct loop **ret_loop)
{
    crypto_require_algorithms();
    int error = loop_new(options->io, ret_loop);
    if (error != 0) {
        diag_error(&log->diag, DIAG_BROKER,
                   "io_uring is refused here: %s; use --io=threads or --io=auto", strerror(-error));
        return EXIT_UNAVAILABLE;
    }
    return 0;
}

/* Takes the steps of a start that touch no port or directory. Returns 0, or the exit code. */
static int check_start(const struct options *options, struct process_log *log)
{
    struct loop *loop;
    int code = open_loop(options, log, &loop);
    if (code == 0) {
        code = broker_check_bucket(loop, options, &log->diag);
        loop_free(loop);
    }
    return code;
}

/* A new process image has none of the old loop's descriptors, and none of the open files, which may
 * lie under a mount point. Returns only after a failure, with -errno. */
static int execute_again(const struct options_source *source)
{
    char *program = realpath("/proc/self/exe", NULL);
    if (program == NULL) {
        return -errno;
    }
    /* These signals would end the new image until it has installed its handlers. */
    const struct sigaction ignore = { .sa_handler = SIG_IGN };
    struct sigaction reload, dump;
    sigaction(SIGHUP, &ignore, &reload);
    sigaction(SIGUSR1, &ignore, &dump);
    execve(program, source->argv, source->env);
    int error = -errno;
    sigaction(SIGHUP, &reload, NULL);
    sigaction(SIGUSR1, &dump, NULL);
    free(program);
    return error;
}

/* Returns the exit code, or exits with it: a stop does not await every job, so the broker and its
 * options have to stay valid until the end. The leak check would miss all that they refer to, so a
 * sanitized build returns after an orderly stop that has left no job. */
static int serve_once(struct options *options, const struct options_source *source,
                      struct process_log *log, bool *ret_restarts)
{
    struct broker broker;
    struct signals signals;
    struct heap_watch heap;
    struct loop *loop;

    bool has_bucket = config_set_get(&options->settings, text_of("chronik.remote")) != NULL;
    process_keep_memory(has_bucket ? 64 : 32); /* the window of a reader of the bucket */
    process_share_memory(); /* else each thread keeps the memory of its largest job */
    process_ignore_sigpipe();
    process_raise_file_limit();
    int code = preflight(options, log);
    code = code == 0 ? open_loop(options, log, &loop) : code;
    if (code != 0) {
        return code;
    }
    if (broker_start(&broker, loop, log, options) == 0) {
        signals_start(&signals, &broker, source);
        heap_watch_start(&heap, loop);
        loop_run(loop);
        heap_watch_stop(&heap);
        signals_end(&signals);
    }
    int exit_code = broker_finish(&broker);
    if (broker.consent.action == RESTART_PROCESS && !broker.stays_down) {
        int error = execute_again(source);
        diag_error(&log->diag, DIAG_BROKER, "cannot restart: %s; start the node again",
                   strerror(-error));
        exit(EXIT_STORAGE);
    }
    if (broker.consent.action == RESTART_AS_ONLY_VOTER && exit_code == EXIT_CLEAN) {
        exit_code = recover_voters_at(options, broker.consent.last_term, broker.consent.last_index);
    }
    if (broker.restarts && !broker.stays_down && exit_code == EXIT_CLEAN) {
        *ret_restarts = true;
    } else if (SANITIZER_CHECKS_ADDRESSES && broker.state == BROKER_STOPPED &&
               !loop_has_jobs(loop)) {
        loop_free(loop); /* its timers and handles would hide their owners */
    } else {
        exit(exit_code);
    }
    return exit_code;
}

/* Shows what --restore has found, and asks at a terminal. Returns 0, or the exit code. */
static int confirm_restore(const struct options *options, struct process_log *log)
{
    struct buf found = { 0 };
    char answer[8] = "";
    process_ignore_sigpipe();
    int code = restore_preview(options, &log->diag, &found);
    if (code == 0 && found.len > 0) {
        diag_info(&log->diag, DIAG_BROKER, "found a backup %.*s", (int)found.len,
                  (char *)found.data);
    }
    if (code == 0 && found.len > 0 && !options->restore.is_confirmed && isatty(STDIN_FILENO)) {
        fputs(options->restore.takes
                  ? "Restore it, and take its records over from the old cluster? [y/N] "
                  : "Restore it as a copy, which changes nothing of the old cluster? [y/N] ",
              stderr);
        if (fgets(answer, sizeof answer, stdin) == NULL || (answer[0] != 'y' && answer[0] != 'Y')) {
            diag_info(&log->diag, DIAG_BROKER, "nothing was restored");
            code = EXIT_FATAL;
        }
    }
    buf_release(&found);
    return code;
}

/* A restart stays in this process image only if the program cannot be executed, as after an upgrade
 * has replaced its file. The options are then read again, since they depend on the contents of the
 * directory, which the last run may have changed. */
static int serve(struct options *options, const struct options_source *source,
                 struct process_log *log)
{
    bool restarts = false;
    int code = confirm_restore(options, log);
    code = code == 0 ? serve_once(options, source, log, &restarts) : code;
    while (restarts) {
        restarts = false;
        execute_again(source);
        options_release(options);
        code = options_read(options, source);
        log_option_messages(options, log);
        code = code == 0 ? serve_once(options, source, log, &restarts) : code;
    }
    return code;
}

/* Copies a list that ends in NULL. */
static char **strings_copy(char *const *strings)
{
    size_t n = 0;
    while (strings[n] != NULL) {
        n++;
    }
    char **copy = mem_zalloc_array(n + 1, sizeof *copy);
    for (size_t i = 0; i < n; i++) {
        copy[i] = mem_strdup(strings[i]);
    }
    return copy;
}

static void strings_free(char **strings)
{
    for (char **at = strings; *at != NULL; at++) {
        free(*at);
    }
    free(strings);
}

int main(int argc, char **argv)
{
    char hostname[256] = "localhost";
    struct process_log log;
    struct options options;

    process_open_standard_files();
    process_reap_children();
    gethostname(hostname, sizeof hostname - 1);
    /* A reload needs copies: passwords are overwritten, and setenv() moves the environment. */
    char **arguments = strings_copy(argv), **env = strings_copy(environ);
    options_hide_passwords(argc, argv);
    const struct options_source source = {
        .argc = argc,
        .argv = arguments,
        .env = env,
        .hostname = hostname,
        .place = host_locality,
    };
    int code = options_read(&options, &source);
    process_log_init(&log, options.log_json, DIAG_INFO);
    memcpy(log.diag.level, options.log_levels, sizeof log.diag.level);
    if (options.action == OPTIONS_SERVE) {
        diag_info(&log.diag, DIAG_BROKER, "starting release=%s", version_of_build);
    }
    log_option_messages(&options, &log);
    if (code == 0 && options.action == OPTIONS_CHECK) {
        code = check_start(&options, &log);
    }
    if (code == 0) {
        code = options.action == OPTIONS_SERVE     ? serve(&options, &source, &log)
               : options.action == OPTIONS_DUMP    ? dump_log(&options.dump, print_bytes)
               : options.action == OPTIONS_DISK    ? check_disk(options.disk_dir, print_bytes)
               : options.action == OPTIONS_RECOVER ? recover_voters(&options, print_bytes)
                                                   : print(&options);
    }
    options_release(&options);
    strings_free(arguments);
    strings_free(env);
    process_log_release(&log);
    return code;
}
