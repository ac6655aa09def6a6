/* chronikctl: looks after a cluster from outside. Here are its arguments, environment and terminal;
 * main() joins the three front ends, and chooses the one that begins. */
#include "tools/chronikctl/ctl.h"
#include "tools/console/console.h"
#include "tools/kafka/tool.h"

#include <chronik/io/process.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <sys/ioctl.h>
#include <sys/wait.h>
#include <termios.h>
#include <unistd.h>

enum { POLL_MS = 100, CTL_INTERRUPTED = 130, SHELL_NOT_FOUND = 127 };

/* Returns false if the pipe is closed, as by `head`. A signal during a blocked write ends the
 * program here, since the loop, which runs the signal handlers, is not running. */
static bool offer_out(struct bytes bytes)
{
    struct pollfd out = { .fd = STDOUT_FILENO, .events = POLLOUT };
    bool blocks = (fcntl(STDOUT_FILENO, F_GETFL) & O_NONBLOCK) == 0, is_interrupted = false;
    if (bytes.len == 0) {
        return poll(&out, 1, 0) <= 0 || (out.revents & POLLERR) == 0;
    }
    for (size_t at = 0; at < bytes.len;) {
        int ready = poll(&out, 1, is_interrupted ? POLL_MS : -1);
        if (ready == 0) {
            _exit(CTL_INTERRUPTED);
        }
        ssize_t n = ready < 0 ? -1 : write(STDOUT_FILENO, bytes.data + at, bytes.len - at);
        if (n < 0 && errno == EPIPE) {
            return false;
        }
        if (n < 0 && errno != EINTR && errno != EAGAIN) {
            fprintf(stderr,
                    "the output cannot be written: %s. What is there is not complete: make room, "
                    "and repeat the command\n",
                    strerror(errno));
            _exit(CTL_FAILED);
        }
        at += n > 0 ? (size_t)n : 0;
        is_interrupted |= n < 0 ? errno == EINTR : blocks && at < bytes.len;
    }
    return true;
}

static void print_out(struct bytes bytes)
{
    if (!offer_out(bytes)) {
        _exit(CTL_FAILED); /* a closed pipe needs no message */
    }
}

/* Waits for POLL_MS at most, so that the caller can stop. */
static int64_t read_in(void *to, size_t len)
{
    struct pollfd in = { .fd = STDIN_FILENO, .events = POLLIN };
    int ready = poll(&in, 1, POLL_MS);
    if (ready == 0 || (ready < 0 && errno == EINTR)) {
        return -EAGAIN;
    }
    ssize_t n = ready < 0 ? -1 : read(STDIN_FILENO, to, len);
    return n >= 0 ? n : errno == EINTR ? -EAGAIN : -errno;
}

static void print_error(struct bytes bytes)
{
    fwrite(bytes.data, 1, bytes.len, stderr);
}

static bool ask_yes_no(const char *question)
{
    char answer[8] = "";
    fputs(question, stderr);
    return fgets(answer, sizeof answer, stdin) != NULL && (answer[0] == 'y' || answer[0] == 'Y');
}

/* Input that is no terminal has no echo to turn off. */
static void ask_secret(const char *question, char *to, int size)
{
    struct termios usual, silent;
    bool is_typed = tcgetattr(STDIN_FILENO, &usual) == 0;
    if (is_typed) {
        silent = usual;
        silent.c_lflag &= ~(tcflag_t)ECHO;
        tcsetattr(STDIN_FILENO, TCSAFLUSH, &silent);
        fputs(question, stderr);
    }
    if (fgets(to, size, stdin) == NULL) {
        to[0] = '\0';
    }
    if (is_typed) {
        tcsetattr(STDIN_FILENO, TCSAFLUSH, &usual);
        fputc('\n', stderr);
    }
}

/* In "chronikctl --help | head" only standard error is the terminal. */
static void screen_measure(size_t *ret_width, size_t *ret_height)
{
    struct winsize size = { 0 };
    if (ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) != 0) {
        ioctl(STDERR_FILENO, TIOCGWINSZ, &size);
    }
    *ret_width = size.ws_col;
    *ret_height = size.ws_row;
}

static bool screen_is_capable(void)
{
    const char *terminal = getenv("TERM");
    return isatty(STDOUT_FILENO) && terminal != NULL && strcmp(terminal, "dumb") != 0;
}

static void screen_set_raw(bool is_raw)
{
    struct termios mode;
    if (tcgetattr(STDIN_FILENO, &mode) == 0) {
        mode.c_lflag =
            is_raw ? mode.c_lflag & ~(tcflag_t)(ICANON | ECHO) : mode.c_lflag | ICANON | ECHO;
        tcsetattr(STDIN_FILENO, is_raw ? TCSANOW : TCSAFLUSH, &mode);
    }
}

/* Also the handler of signals that end the program, with their number. */
static void screen_restore(int signum)
{
    static const char LEAVE[] = "\033[?7h\033[?25h\033[?1049l";
    screen_set_raw(false);
    if (write(STDOUT_FILENO, LEAVE, sizeof LEAVE - 1) < 0 || signum != 0) {
        _exit(CTL_OK);
    }
}

/* The alternate screen, without cursor and line wrapping. */
static void screen_switch(bool is_on)
{
    static const char ENTER[] = "\033[?1049h\033[?25l\033[?7l";
    if (!is_on) {
        screen_restore(0);
        return;
    }
    signal(SIGTSTP, SIG_IGN);
    signal(SIGQUIT, screen_restore);
    signal(SIGINT, screen_restore);
    signal(SIGTERM, screen_restore);
    screen_set_raw(true);
    print_out(bytes_of(ENTER, sizeof ENTER - 1));
}

/* $PAGER, or less. The pager gets Ctrl-C, and closes the pipe when the user quits it. */
static bool run_pager(struct bytes text)
{
    char *command = getenv("PAGER");
    char *const by_shell[] = { "sh", "-c", command, NULL }, *const less[] = { "less", NULL };
    char *const *args = command != NULL ? by_shell : less;
    posix_spawn_file_actions_t actions;
    pid_t pager;
    int in[2], status = 0;
    if ((command != NULL && command[0] == '\0') || !screen_is_capable() ||
        pipe2(in, O_CLOEXEC) != 0) {
        return false;
    }
    setenv("LESS", "FRX", 0);
    setenv("LESSCHARSET", "utf-8", 0);
    posix_spawn_file_actions_init(&actions);
    posix_spawn_file_actions_adddup2(&actions, in[0], STDIN_FILENO);
    bool has_begun = posix_spawnp(&pager, args[0], &actions, NULL, args, environ) == 0;
    posix_spawn_file_actions_destroy(&actions);
    close(in[0]);
    if (has_begun) {
        signal(SIGINT, SIG_IGN);
    }
    for (ssize_t n = 0; has_begun && n >= 0 && text.len > 0;) {
        n = write(in[1], text.data, text.len);
        text = bytes_part(text, (size_t)max_i64(n, 0), text.len - (size_t)max_i64(n, 0));
    }
    close(in[1]);
    return has_begun && waitpid(pager, &status, 0) == pager &&
           !(WIFEXITED(status) && WEXITSTATUS(status) == SHELL_NOT_FOUND);
}

static bool run_journalctl(int64_t since_s, struct buf *to)
{
    char since[32];
    char *const args[] = { "journalctl", "--unit=chronikd",    "--quiet",
                           "--no-pager", "--output=short-iso", since,
                           NULL };
    posix_spawn_file_actions_t actions;
    pid_t journal;
    int out[2], status = 1;
    snprintf(since, sizeof since, "--since=@%lld", (long long)since_s);
    if (pipe2(out, O_CLOEXEC) != 0) {
        return false;
    }
    posix_spawn_file_actions_init(&actions);
    posix_spawn_file_actions_adddup2(&actions, out[1], STDOUT_FILENO);
    bool has_begun = posix_spawnp(&journal, args[0], &actions, NULL, args, environ) == 0;
    posix_spawn_file_actions_destroy(&actions);
    close(out[1]);
    for (ssize_t n = 1; has_begun && n > 0;) {
        char part[16384];
        n = read(out[0], part, sizeof part);
        buf_put(to, part, (size_t)max_i64(n, 0));
    }
    close(out[0]);
    return has_begun && waitpid(journal, &status, 0) == journal && status == 0;
}

static const char *environment_variable(const char *name)
{
    return getenv(name);
}

int main(int argc, char **argv)
{
    process_open_standard_files();
    process_ignore_sigpipe();
    const char *no_color = getenv("NO_COLOR");
    struct platform platform = {
        .print = print_out,
        .offer = offer_out,
        .print_error = print_error,
        .read = read_in,
        .ask = ask_yes_no,
        .ask_secret = ask_secret,
        .variable = environment_variable,
        .read_journal = run_journalctl,
        .page = run_pager,
        .full_screen = screen_switch,
        .measure = screen_measure,
        .quit = _exit,
        .has_terminal = isatty(STDIN_FILENO) && isatty(STDERR_FILENO),
        .is_screen = isatty(STDOUT_FILENO),
        .has_colour = screen_is_capable() && (no_color == NULL || no_color[0] == '\0'),
    };
    screen_measure(&platform.width, &platform.height);
    /* A link of the name of a script of Kafka's, or that name as the first word. */
    for (int i = 0; i < argc && i < 2; i++) {
        const char *script = kafka_script(argv[i]);
        if (script != NULL) {
            return kafka_run(&platform, script, (size_t)(argc - i - 1), argv + i + 1);
        }
    }
    const struct front_ends front_ends = { .scripts = &kafka_scripts, .console = console_run };
    return ctl_run(&platform, &front_ends, argc > 0 ? (size_t)argc - 1 : 0, argv + 1);
}
