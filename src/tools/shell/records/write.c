/* Runs a producer on the command's client until all records are acknowledged or rejected. */
#include "write.h"

enum { WRITE_MEMORY = 16 << 20 /* bytes */, WRITE_TIMEOUT_MS = 10000 };

struct writing {
    struct shell *shell;
    const char *topic;
    size_t n_written;
    bool is_over;
};

static void write_acknowledged(void *owner, const uint64_t *tags, size_t n)
{
    (void)tags;
    ((struct writing *)owner)->n_written += n;
}

static void write_rejected(void *owner, uint64_t tag, enum kafka_error error, struct text message)
{
    struct writing *w = owner;
    struct text why = message.len > 0 ? message : text_of(kafka_error_text(error));
    (void)tag;
    shell_fail(w->shell, CTL_FAILED, "%s: a record was refused: %.*s", w->topic, TEXT_ARG(why));
}

static void write_has_room(void *owner)
{
    loop_stop(((struct writing *)owner)->shell->admin->loop);
}

static void write_done(void *owner)
{
    struct writing *w = owner;
    w->is_over = true;
    loop_stop(w->shell->admin->loop);
}

static void write_failed(void *owner, int32_t partition, enum kafka_error error, int problem)
{
    struct writing *w = owner;
    (void)partition;
    const char *cause = problem != 0 ? client_last_failure(w->shell->admin->client) : NULL;
    shell_fail(w->shell, CTL_FAILED, "%s: records were not written: %s", w->topic,
               cause != NULL  ? cause
               : problem != 0 ? client_error_text(problem)
                              : kafka_error_text(error));
    write_done(owner);
}

bool write_records(struct shell *shell, const char *topic, const struct producer_record *records,
                   size_t n)
{
    static const struct producer_handler HANDLER = {
        .written = write_acknowledged,
        .refused = write_rejected,
        .room = write_has_room,
        .done = write_done,
        .failed = write_failed,
    };
    const struct producer_options options = {
        .acks = -1, .memory = WRITE_MEMORY, .timeout_ms = shell_retry_ms(shell, WRITE_TIMEOUT_MS)
    };
    struct writing w = { .shell = shell, .topic = topic };
    struct producer *producer = producer_new(shell->admin->client, topic, &options, &HANDLER, &w);
    for (size_t i = 0; i < n && !w.is_over;) {
        struct producer_record record = records[i];
        if (!producer_has_room(producer)) {
            loop_run(shell->admin->loop);
        } else if (record.partition >= producer_partitions(producer)) {
            shell_fail(shell, CTL_USAGE, "%s has no partition %d", topic, record.partition);
            break;
        } else {
            record.timestamp = loop_wall_ms(shell->admin->loop);
            producer_add(producer, &record);
            i++;
        }
    }
    if (!w.is_over) {
        producer_finish(producer);
    }
    while (!w.is_over) {
        loop_run(shell->admin->loop);
    }
    client_wait(shell->admin->client);
    producer_free(producer);
    return w.n_written == n;
}
