/* The command `pipeline`: one librdkafka client of the pipeline, with the default timeouts.
 * clients.py describes the roles, and the lines that a client prints. */
#include "../chaos_load.h"

#include <inttypes.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <unistd.h>

enum { IDLE_LINGER_MS = 500, BUSY_LINGER_MS = 100, HOLD_MS = 600, POLL_MS = 200 };

struct station {
    const struct options *options;
    rd_kafka_t *consumer;
    rd_kafka_t *producer;                   /* NULL, except in a processor */
    rd_kafka_topic_partition_list_t *batch; /* the partition and offset of each record */
    bool reads_output;
};

/* The test starts another instance, which continues from the committed offsets. */
static void station_check(const struct station *s, rd_kafka_error_t *error)
{
    if (error != NULL) {
        printf("restart %d %s\n", s->options->first_process, rd_kafka_error_name(error));
        fprintf(stderr, "%s: %s\n", s->options->group, rd_kafka_error_string(error));
        _exit(1);
    }
}

static void station_report(const struct station *s, rd_kafka_resp_err_t code,
                           const rd_kafka_topic_partition_list_t *offsets)
{
    for (int i = 0; offsets != NULL && i < offsets->cnt; i++) {
        const rd_kafka_topic_partition_t *p = &offsets->elems[i];
        bool is_done = code == RD_KAFKA_RESP_ERR_NO_ERROR && p->err == RD_KAFKA_RESP_ERR_NO_ERROR;
        if (p->offset >= 0) {
            printf("%s %d %d %" PRId64 "\n", is_done ? "committed" : "abandoned",
                   s->options->first_process, (int)p->partition, p->offset);
        }
    }
}

static void station_committed(rd_kafka_t *rk, rd_kafka_resp_err_t code,
                              rd_kafka_topic_partition_list_t *offsets, void *opaque)
{
    (void)rk;
    if (code != RD_KAFKA_RESP_ERR__NO_OFFSET) {
        station_report(opaque, code, offsets);
    }
}

static void station_clear_batch(struct station *s)
{
    rd_kafka_topic_partition_list_destroy(s->batch);
    s->batch = rd_kafka_topic_partition_list_new(0);
}

/* After a rebalance, the member continues from the committed offsets. It must therefore not commit
 * the batch that it has begun. */
static void station_rebalanced(rd_kafka_t *rk, rd_kafka_resp_err_t what,
                               rd_kafka_topic_partition_list_t *partitions, void *opaque)
{
    station_clear_batch(opaque);
    rd_kafka_assign(rk, what == RD_KAFKA_RESP_ERR__ASSIGN_PARTITIONS ? partitions : NULL);
}

static void station_open_consumer(struct station *s)
{
    const struct options *o = s->options;
    bool is_automatic = strcmp(o->role, "automatic") == 0;
    const struct client_setting settings[] = {
        { "client.id", o->group },
        { "group.id", o->group },
        { "group.instance.id", o->group },
        { "enable.auto.commit", is_automatic ? "true" : "false" },
        { "auto.commit.interval.ms", "500" },
        { "auto.offset.reset", "earliest" },
        { "enable.partition.eof", s->reads_output ? "true" : "false" },
        { 0 },
    };
    rd_kafka_conf_t *conf = kafka_configure(o->bootstrap, settings, o->settings);
    rd_kafka_conf_set_opaque(conf, s);
    rd_kafka_conf_set_rebalance_cb(conf, station_rebalanced);
    if (is_automatic) {
        rd_kafka_conf_set_offset_commit_cb(conf, station_committed);
    }
    s->consumer = kafka_client_create(RD_KAFKA_CONSUMER, conf);
    rd_kafka_poll_set_consumer(s->consumer);
    rd_kafka_topic_partition_list_t *list = rd_kafka_topic_partition_list_new(o->partitions);
    if (s->reads_output) {
        for (int i = 0; i < o->partitions; i++) {
            rd_kafka_topic_partition_list_add(list, o->output, i)->offset =
                RD_KAFKA_OFFSET_BEGINNING;
        }
        check(rd_kafka_assign(s->consumer, list) == RD_KAFKA_RESP_ERR_NO_ERROR);
    } else {
        rd_kafka_topic_partition_list_add(list, o->topic, RD_KAFKA_PARTITION_UA);
        check(rd_kafka_subscribe(s->consumer, list) == RD_KAFKA_RESP_ERR_NO_ERROR);
    }
    rd_kafka_topic_partition_list_destroy(list);
}

static void station_transform(const struct station *s, const rd_kafka_topic_partition_t *m)
{
    char value[24];
    int len = snprintf(value, sizeof value, "%" PRId64,
                       value_of((unsigned)s->options->first_process, (uint32_t)m->offset));
    const rd_kafka_vu_t parts[] = {
        { RD_KAFKA_VTYPE_TOPIC, .u.cstr = s->options->output },
        { RD_KAFKA_VTYPE_PARTITION, .u.i32 = m->partition },
        { RD_KAFKA_VTYPE_MSGFLAGS, .u.i = RD_KAFKA_MSG_F_COPY },
        { RD_KAFKA_VTYPE_VALUE, .u.mem = { value, (size_t)len } },
    };
    station_check(s, rd_kafka_produceva(s->producer, parts, countof(parts)));
}

static void station_take(struct station *s, const rd_kafka_message_t *m)
{
    const struct options *o = s->options;
    if (m->err == RD_KAFKA_RESP_ERR__PARTITION_EOF) {
        printf("end %d %d %" PRId64 "\n", o->first_process, (int)m->partition, m->offset);
    } else if (m->err == RD_KAFKA_RESP_ERR__FATAL) {
        station_check(s, rd_kafka_error_new(rd_kafka_fatal_error(s->consumer, NULL, 0), "%s",
                                            rd_kafka_message_errstr(m)));
    } else if (m->err != RD_KAFKA_RESP_ERR_NO_ERROR) {
        fprintf(stderr, "%s: %s\n", o->group, rd_kafka_message_errstr(m));
    } else if (s->reads_output) {
        printf("read %d %d %" PRId64 " %.*s\n", o->first_process, (int)m->partition, m->offset,
               (int)m->len, (const char *)m->payload);
    } else {
        rd_kafka_topic_partition_list_add(s->batch, o->topic, m->partition)->offset = m->offset;
    }
}

static void station_read_batch(struct station *s)
{
    int64_t linger_ms = BUSY_LINGER_MS, end_ms = INT64_MAX;
    for (int wait_ms = 0; now_ms() < end_ms && !stopped();) {
        rd_kafka_message_t *m = rd_kafka_consumer_poll(s->consumer, wait_ms);
        if (m != NULL) {
            station_take(s, m);
            rd_kafka_message_destroy(m);
        }
        if (s->batch->cnt > 0) {
            end_ms = min_i64(end_ms, now_ms() + linger_ms);
        } else if (m == NULL && wait_ms > 0) {
            linger_ms = IDLE_LINGER_MS;
        }
        wait_ms = (int)max_i64(0, min_i64(POLL_MS, end_ms - now_ms()));
    }
}

/* Returns the positions behind the batch, only for its own partitions. */
static rd_kafka_topic_partition_list_t *station_positions(const struct station *s)
{
    rd_kafka_topic_partition_list_t *offsets = rd_kafka_topic_partition_list_new(0);
    for (int i = 0; i < s->batch->cnt; i++) {
        const rd_kafka_topic_partition_t *m = &s->batch->elems[i];
        rd_kafka_topic_partition_list_del(offsets, m->topic, m->partition);
        rd_kafka_topic_partition_list_add(offsets, m->topic, m->partition)->offset = m->offset + 1;
    }
    return offsets;
}

static char hang_line[48];

static void station_hangs(int signum)
{
    (void)signum;
    _exit(write(STDOUT_FILENO, hang_line, strlen(hang_line)) > 0 ? 1 : 2);
}

/* A defect of librdkafka can make this call wait forever. The watchdog is the remedy of
 * docs/operate/clients.md. */
static void station_send_offsets(struct station *s, const rd_kafka_topic_partition_list_t *offsets)
{
    enum { WATCHDOG_S = 70 };
    rd_kafka_consumer_group_metadata_t *group = rd_kafka_consumer_group_metadata(s->consumer);
    snprintf(hang_line, sizeof hang_line, "restart %d WATCHDOG\n", s->options->first_process);
    signal(SIGALRM, station_hangs);
    alarm(WATCHDOG_S);
    station_check(s, rd_kafka_send_offsets_to_transaction(s->producer, offsets, group, -1));
    alarm(0);
    rd_kafka_consumer_group_metadata_destroy(group);
}

static void station_process(struct station *s, const rd_kafka_topic_partition_list_t *offsets)
{
    station_check(s, rd_kafka_begin_transaction(s->producer));
    for (int i = 0; i < s->batch->cnt; i++) {
        station_transform(s, &s->batch->elems[i]);
    }
    station_send_offsets(s, offsets);
    usleep(HOLD_MS * 1000);
    station_check(s, rd_kafka_commit_transaction(s->producer, -1));
    station_report(s, RD_KAFKA_RESP_ERR_NO_ERROR, offsets);
}

int run_pipeline(const struct options *o)
{
    struct station s = { .options = o,
                         .batch = rd_kafka_topic_partition_list_new(0),
                         .reads_output = strcmp(o->role, "read") == 0 };
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    setlinebuf(stdout);
    if (strcmp(o->role, "process") == 0) {
        const struct client_setting settings[] = {
            { "client.id", o->group },
            { "transactional.id", o->txn_id },
            { 0 },
        };
        s.producer = kafka_client_new(RD_KAFKA_PRODUCER, o->bootstrap, settings, o->settings, NULL);
        station_check(&s, rd_kafka_init_transactions(s.producer, -1));
    }
    station_open_consumer(&s);
    while (!stopped()) {
        station_read_batch(&s);
        rd_kafka_topic_partition_list_t *offsets = station_positions(&s);
        rd_kafka_resp_err_t code = RD_KAFKA_RESP_ERR_NO_ERROR;
        if (offsets->cnt > 0 && s.producer != NULL) {
            station_process(&s, offsets);
        } else if (offsets->cnt > 0 && strcmp(o->role, "commit") == 0) {
            code = rd_kafka_commit(s.consumer, offsets, 0);
            station_report(&s, code, offsets);
            usleep(HOLD_MS * 1000);
        }
        rd_kafka_topic_partition_list_destroy(offsets);
        if (code == RD_KAFKA_RESP_ERR_NO_ERROR) {
            station_clear_batch(&s);
        }
    }
    _exit(0); /* a static member does not leave its group */
}
