/* The log sink: one line per message to stderr, with a single write(2), so that the lines of
 * several processes on one terminal do not mix.
 *
 * Messages may quote arbitrary bytes from clients; JSON output contains only valid UTF-8.
 *
 * A pipe or socket that is not being read would block the loop, so stderr is polled before each
 * line. It is writable when PIPE_BUF bytes fit, hence no line is longer. O_NONBLOCK is not set,
 * since it would affect the parent process too. */
#include <chronik/base/json.h>
#include <chronik/io/process.h>

#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

/* RFC 5424's numbers, as journald wants them. */
static const char PRIORITIES[] = {
    [DIAG_ERROR] = '3',
    [DIAG_WARN] = '4',
    [DIAG_INFO] = '6',
    [DIAG_DEBUG] = '7',
};

/* Room for the braces, the priority and the end of the line. */
enum { LINE_MAX_BYTES = PIPE_BUF - 8 };

static void put_time(struct buf *line)
{
    struct timespec now;
    struct tm tm;
    char text[32];
    clock_gettime(CLOCK_REALTIME, &now);
    gmtime_r(&now.tv_sec, &tm);
    size_t len = strftime(text, sizeof text, "%Y-%m-%dT%H:%M:%S", &tm);
    buf_put(line, text, len);
    buf_printf(line, ".%03dZ", (int)(now.tv_nsec / 1000000));
}

/* A value in canonical integer form becomes a JSON number. */
static void process_log_put_field(struct json_writer *w, struct text key, struct text value)
{
    static const char *const RENAMED[][2] = {
        { "time", "time_" },
        { "level", "level_" },
        { "module", "module_" },
        { "message", "message_" },
    };
    char written[24];
    int64_t number;
    for (size_t i = 0; i < countof(RENAMED); i++) {
        key = text_is(key, RENAMED[i][0]) ? text_of(RENAMED[i][1]) : key;
    }
    json_put_name(w, key);
    if (text_to_i64(value, &number) &&
        text_is(value, (snprintf(written, sizeof written, "%" PRId64, number), written))) {
        json_put_raw(w, NULL, value);
    } else {
        json_put_text(w, NULL, value);
    }
}

/* Of duplicate keys, the first one counts. */
static void put_fields(struct json_writer *w, struct text message)
{
    enum { FIELDS_MAX = 32 };
    struct text keys[FIELDS_MAX], value;
    unsigned n = 0;
    while (n < FIELDS_MAX && diag_next_pair(&message, &keys[n], &value)) {
        unsigned same = 0;
        while (!text_equal(keys[same], keys[n])) {
            same++;
        }
        if (same == n) {
            process_log_put_field(w, keys[n++], value);
        }
    }
}

static void put_json(struct buf *line, const struct process_log *log, enum diag_level level,
                     enum diag_module module, const char *message)
{
    enum { CUT = 600 }; /* bytes; escaping may turn each into six */
    size_t from = line->len;
    struct json_writer w = { .out = line };
    json_begin_object(&w, NULL);
    if (!log->journal) {
        struct buf now = { 0 };
        put_time(&now);
        json_put_text(&w, "time", text_part((char *)now.data, now.len));
        buf_release(&now);
    }
    json_put_string(&w, "level", diag_level_name(level));
    json_put_string(&w, "module", diag_module_name(module));
    size_t head = line->len;
    json_put_string(&w, "message", message);
    size_t whole = line->len;
    put_fields(&w, text_of(message));
    if (line->len - from > LINE_MAX_BYTES) { /* drop the fields; then truncate */
        line->len = whole;
    }
    if (line->len - from > LINE_MAX_BYTES) {
        line->len = head;
        json_put_text(&w, "message", text_head(text_of(message), CUT));
    }
    json_end_object(&w);
}

static void process_log_put_text(struct buf *line, bool has_time, enum diag_level level,
                                 enum diag_module module, const char *message)
{
    if (has_time) {
        put_time(line);
        buf_printf(line, " %-5s ", diag_level_name(level));
    }
    buf_printf(line, "[%s] %s", diag_module_name(module), message);
}

static bool stderr_is_writable(void)
{
    struct pollfd stderr_now = { .fd = STDERR_FILENO, .events = POLLOUT };
    return TEMP_FAILURE_RETRY(poll(&stderr_now, 1, 0)) > 0 && (stderr_now.revents & POLLOUT) != 0;
}

static bool write_line(const struct process_log *log, enum diag_level level,
                       enum diag_module module, const char *message)
{
    struct buf line = { 0 };
    if (!stderr_is_writable()) {
        return false;
    }
    if (log->journal) {
        buf_printf(&line, "<%c>", PRIORITIES[level]);
    }
    if (log->json) {
        put_json(&line, log, level, module, message);
    } else {
        process_log_put_text(&line, !log->journal, level, module, message);
    }
    buf_put_u8(&line, '\n');
    ssize_t len = TEMP_FAILURE_RETRY(write(STDERR_FILENO, line.data, line.len));
    buf_release(&line);
    return len >= 0;
}

static void sink(struct diag *diag, enum diag_level level, enum diag_module module,
                 const char *message)
{
    struct process_log *log = container_of(diag, struct process_log, diag);
    struct buf line = { 0 };
    process_log_put_text(&line, true, level, module, message);
    diag_lines_put(&log->lines, text_part((char *)line.data, line.len));
    buf_release(&line);
    if (diag->unreported > 0) {
        char text[80];
        snprintf(text, sizeof text,
                 "messages were dropped, since stderr was not read lines=%" PRIu64,
                 diag->unreported);
        if (write_line(log, DIAG_WARN, DIAG_BROKER, text)) {
            diag->unreported = 0;
        }
    }
    if (diag->unreported > 0 || !write_line(log, level, module, message)) {
        diag->dropped++;
        diag->unreported++;
    }
}

/* $JOURNAL_STREAM holds the device and inode of the journal's socket. They must be compared: a
 * child whose stderr is redirected inherits the variable, but not the socket. */
static bool stderr_is_journal(void)
{
    struct text inode = text_of(getenv("JOURNAL_STREAM"));
    int64_t device_n, inode_n;
    struct stat st;
    struct text device = text_cut(&inode, ':');
    return text_to_i64(device, &device_n) && text_to_i64(inode, &inode_n) &&
           fstat(STDERR_FILENO, &st) == 0 && st.st_dev == (dev_t)device_n &&
           st.st_ino == (ino_t)inode_n;
}

void process_log_init(struct process_log *log, bool json, enum diag_level level)
{
    diag_init(&log->diag, level, sink);
    log->json = json;
    log->journal = stderr_is_journal();
    log->lines = (struct diag_lines){ 0 };
    log->diag.lines = &log->lines;
}

void process_log_release(struct process_log *log)
{
    diag_lines_release(&log->lines);
}
