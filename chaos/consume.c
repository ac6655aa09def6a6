/* Consumers that are assigned all partitions: those that read along with the producers, and the
 * last reading, from start to end, that is held against what was acknowledged. */
#include "chaos_load.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

void consumer_open(struct consumer *c, const struct options *o, struct history *history,
                   unsigned process, bool final)
{
    static const struct client_setting SETTINGS[] = {
        { "group.id", "chaos" },
        { "enable.auto.commit", "false" },
        { "check.crcs", "true" },
        { "auto.offset.reset", "error" },
        { "fetch.wait.max.ms", "50" },
        { "enable.partition.eof", "true" },
        { NULL, NULL },
    };
    *c = (struct consumer){ .options = o, .history = history, .process = process, .final = final };
    history_begin(history, process, ROLE_CONSUMER);
    c->rk = kafka_client_new(RD_KAFKA_CONSUMER, o->bootstrap, SETTINGS, o->settings, NULL);
    rd_kafka_poll_set_consumer(c->rk);
    c->queue = rd_kafka_queue_get_consumer(c->rk);
    rd_kafka_topic_partition_list_t *list = rd_kafka_topic_partition_list_new(o->partitions);
    for (int i = 0; i < o->partitions; i++) {
        rd_kafka_topic_partition_list_add(list, o->topic, i)->offset = RD_KAFKA_OFFSET_BEGINNING;
    }
    rd_kafka_assign(c->rk, list);
    rd_kafka_topic_partition_list_destroy(list);
}

void consumer_close(struct consumer *c)
{
    rd_kafka_queue_destroy(c->queue);
    rd_kafka_consumer_close(c->rk);
    rd_kafka_destroy(c->rk);
}

/* The value in a record that is what its producer sent to this partition; else -1. */
static int64_t value_in(const struct consumer *c, const rd_kafka_message_t *m)
{
    struct record_id id = kinds_id(m);
    return kinds_check(c->options, m, id) ? value_of(process_of(id), id.n) : -1;
}

static bool is_record(const rd_kafka_message_t *m)
{
    return m->err == RD_KAFKA_RESP_ERR_NO_ERROR;
}

void consumer_note(struct consumer *c, rd_kafka_message_t **messages, ssize_t n)
{
    bool begun = false;
    for (ssize_t i = 0; i < n; i++) {
        if (is_record(messages[i]) && !kinds_is_filler(c->options, messages[i])) {
            if (!begun) {
                history_poll_begin(c->history, c->process, c->final);
                begun = true;
            }
            history_poll_record(c->history, messages[i]->partition, messages[i]->offset,
                                value_in(c, messages[i]));
            c->next[messages[i]->partition] = messages[i]->offset + 1;
        }
    }
    if (begun) {
        history_poll_end(c->history);
    }
}

/* Errors of connections pass; a refused position does not. */
static bool position_was_refused(struct consumer *c, const rd_kafka_message_t *m)
{
    if (m->err != RD_KAFKA_RESP_ERR__AUTO_OFFSET_RESET &&
        m->err != RD_KAFKA_RESP_ERR_OFFSET_OUT_OF_RANGE) {
        return false;
    }
    fprintf(stderr, "consumer %u: partition %d: %s\n", c->process, (int)m->partition,
            rd_kafka_message_errstr(m));
    history_broken(c->history, c->process, c->final ? "final" : "poll", rd_kafka_err2name(m->err));
    return true;
}

int consumer_turn(struct consumer *c, int wait_ms)
{
    rd_kafka_message_t *messages[1000];
    bool refused = false;
    int n_records = 0;
    ssize_t n = rd_kafka_consume_batch_queue(c->queue, wait_ms, messages, countof(messages));
    consumer_note(c, messages, n);
    for (ssize_t i = 0; i < n; i++) {
        n_records += is_record(messages[i]);
        refused = refused || position_was_refused(c, messages[i]);
        if (messages[i]->err == RD_KAFKA_RESP_ERR__PARTITION_EOF) {
            c->next[messages[i]->partition] = messages[i]->offset; /* behind markers, too */
        }
        rd_kafka_message_destroy(messages[i]);
    }
    return refused ? -1 : n_records;
}

/* ---- the last reading ------------------------------------------------------------------------ */

static rd_kafka_resp_err_t ask_ends(const struct consumer *c, int64_t *ends)
{
    enum { PATIENCE_MS = 2000 };
    const struct options *o = c->options;
    rd_kafka_topic_partition_list_t *list = rd_kafka_topic_partition_list_new(o->partitions);
    for (int i = 0; i < o->partitions; i++) {
        rd_kafka_topic_partition_list_add(list, o->topic, i)->offset = RD_KAFKA_OFFSET_END;
    }
    rd_kafka_resp_err_t code = rd_kafka_offsets_for_times(c->rk, list, PATIENCE_MS);
    for (int i = 0; i < list->cnt; i++) {
        code = code == RD_KAFKA_RESP_ERR_NO_ERROR ? list->elems[i].err : code;
        ends[list->elems[i].partition] = list->elems[i].offset;
    }
    rd_kafka_topic_partition_list_destroy(list);
    return code;
}

/* A leader may hand over, or have died, at that moment: the leader of the moment is asked again,
 * for twenty seconds at least. (rd_kafka_query_watermark_offsets() would ask a dead one for
 * ever.) */
static bool learn_ends(const struct consumer *c, int64_t *ends)
{
    enum { TRIES = 100, PAUSE_US = 200000 };
    rd_kafka_resp_err_t code = ask_ends(c, ends);
    for (int i = 1; i < TRIES && code != RD_KAFKA_RESP_ERR_NO_ERROR; i++) {
        usleep(PAUSE_US);
        code = ask_ends(c, ends);
    }
    if (code != RD_KAFKA_RESP_ERR_NO_ERROR) {
        fprintf(stderr, "ends of partitions: %s\n", rd_kafka_err2name(code));
    }
    return code == RD_KAFKA_RESP_ERR_NO_ERROR;
}

static bool is_behind(const struct consumer *c, const int64_t *ends)
{
    for (int i = 0; i < c->options->partitions; i++) {
        if (c->next[i] < ends[i]) {
            return true;
        }
    }
    return false;
}

static void say_where(const struct consumer *c, const int64_t *ends)
{
    for (int i = 0; i < c->options->partitions; i++) {
        if (c->next[i] < ends[i]) {
            fprintf(stderr, "partition %d: read up to %" PRId64 " of %" PRId64 "\n", i, c->next[i],
                    ends[i]);
        }
    }
}

static int read_to_ends(struct consumer *c, const int64_t *ends)
{
    int idle_ms = 0;
    while (is_behind(c, ends)) {
        int n = consumer_turn(c, 100);
        if (n < 0) {
            return 1;
        }
        idle_ms = n > 0 ? 0 : idle_ms + 100;
        if (idle_ms > c->options->timeout_ms) {
            fprintf(stderr, "no record in %d ms\n", c->options->timeout_ms);
            say_where(c, ends);
            return 2;
        }
    }
    return 0;
}

int run_read(const struct options *o)
{
    struct history history;
    struct consumer *c = mem_zalloc(sizeof *c);
    int64_t *ends = mem_zalloc_array((size_t)o->partitions, sizeof *ends);
    history_open(&history, o->history);
    consumer_open(c, o, &history, (unsigned)o->first_process, true);
    int code = learn_ends(c, ends) ? read_to_ends(c, ends) : 2;
    consumer_close(c);
    history_close(&history);
    free(ends);
    free(c);
    return code;
}
