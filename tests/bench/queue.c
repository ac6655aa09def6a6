/* Mode queue: a share group works off one partition. Each connection is a consumer that asks for
 * `--records` records, and accepts them one by one with its next ShareFetch. One producer sends
 * batches of as many with acks=all: `--rate` a second, or else enough to keep a backlog. Latency is
 * from the moment at which a record is due until a consumer has it; the rate counts confirmed
 * acceptances. Every record must be delivered once. */
#include "loadgen.h"

#include <stdio.h>
#include <unistd.h>

enum { SHARE_VERSION = 2, ACCEPT = 1, WAIT_MS = 500, DRAIN_S = 60, POLL_US = 20000 };
enum { RING = 1 << 18, BACKLOG = 1000, PRODUCE_INFLIGHT = 100 }; /* in batches */

struct worker {
    struct conn conn;
    struct queue *queue;
    char id[16];
    int32_t epoch;
    uint64_t n_accepting; /* in the request under way */
};

struct queue {
    const struct options *options;
    struct window window;
    struct poller poller;
    struct histogram latency;
    struct arena arena;
    struct template template;
    struct conn producer;
    struct uuid topic_id;
    int8_t *accepts;    /* `--records` of them */
    uint64_t due[RING]; /* by number of the batch */
    uint64_t n_sent, n_produced, next_id;
    uint64_t n_accepted, n_measured; /* records */
};

/* Accepts the records of the last response, if there was one. */
static void worker_fetch(struct worker *w, const struct share_fetch_response_partition *got)
{
    struct queue *q = w->queue;
    int32_t n = got != NULL ? got->n_acquired_records : 0;
    struct share_fetch_request_partition p = {
        .acknowledgement_batches =
            arena_zalloc_array(&q->arena, (size_t)n, sizeof *p.acknowledgement_batches),
        .n_acknowledgement_batches = n,
    };
    w->n_accepting = 0;
    for (int32_t i = 0; i < n; i++) {
        const struct share_fetch_response_acquired_record *r = &got->acquired_records[i];
        int64_t len = r->last_offset - r->first_offset + 1;
        if (r->delivery_count != 1 || len > q->options->records) {
            fail("queue: %ld records in delivery %d", (long)len, r->delivery_count);
        }
        p.acknowledgement_batches[i] = (struct share_fetch_request_acknowledgement_batch){
            .first_offset = r->first_offset,
            .last_offset = r->last_offset,
            .acknowledge_types = q->accepts,
            .n_acknowledge_types = (int32_t)len,
        };
        w->n_accepting += (uint64_t)len;
        uint64_t now = now_ns();
        for (int64_t at = r->first_offset; window_open(&q->window) && at <= r->last_offset; at++) {
            histogram_add(&q->latency, now - q->due[at / q->options->records % RING]);
        }
    }
    struct share_fetch_request_topic t = { q->topic_id, .partitions = &p, .n_partitions = 1 };
    const struct share_fetch_request request = { .group_id = text_of(q->options->topic),
                                                 .member_id = text_of(w->id),
                                                 .share_session_epoch = w->epoch,
                                                 .max_wait_ms = WAIT_MS,
                                                 .min_bytes = 1,
                                                 .max_bytes = (int32_t)q->options->max_bytes,
                                                 .max_records = (int32_t)q->options->records,
                                                 .batch_size = (int32_t)q->options->records,
                                                 .share_acquire_mode = 1,
                                                 .topics = &t,
                                                 .n_topics = w->epoch == 0 || n > 0 };
    struct buf frame = client_frame(&wire_share_fetch, SHARE_VERSION, &request);
    store_be32(frame.data + FRAME_CORRELATION, (uint32_t)w->conn.correlation++);
    buf_put(&w->conn.out, frame.data, frame.len);
    buf_release(&frame);
    w->epoch++;
}

static void worker_answered(struct conn *conn, struct bytes frame)
{
    struct worker *w = container_of(conn, struct worker, conn);
    struct queue *q = w->queue;
    struct share_fetch_response response;
    client_decode(&wire_share_fetch, SHARE_VERSION, frame, &q->arena, &response);
    const struct share_fetch_response_partition *p =
        response.n_topics == 1 ? response.topics[0].partitions : NULL;
    int error = response.error != KAFKA_NONE || p == NULL ? response.error
                : p->error != KAFKA_NONE                  ? p->error
                                                          : p->acknowledge_error;
    if (error != KAFKA_NONE) {
        fail("queue: fetch: %s", kafka_error_name((enum kafka_error)error));
    }
    q->n_accepted += w->n_accepting;
    q->n_measured += window_open(&q->window) ? w->n_accepting : 0;
    worker_fetch(w, p);
}

static void queue_answered(struct conn *conn, struct bytes frame)
{
    struct queue *q = conn->owner;
    if (conn != &q->producer) {
        worker_answered(conn, frame);
        return;
    }
    int16_t error = (int16_t)load_be16(frame.data + q->template.error_at);
    if (error != KAFKA_NONE) {
        fail("queue: produce: %s", kafka_error_name((enum kafka_error)error));
    }
    q->n_produced++;
}

/* Sends what is due; returns when the next batch is. */
static uint64_t queue_produce(struct queue *q, uint64_t begin)
{
    uint64_t rate = (uint64_t)q->options->rate, due;
    for (;;) {
        uint64_t n_open = q->n_sent - q->n_accepted / (uint64_t)q->options->records;
        due = rate > 0 ? begin + q->n_sent * UINT64_C(1000000000) / rate
              : n_open < BACKLOG && q->n_sent - q->n_produced < PRODUCE_INFLIGHT ? now_ns()
                                                                                 : UINT64_MAX;
        if (due > now_ns()) {
            break;
        }
        if (n_open >= RING / 2) {
            fail("queue: the consumers are %lu batches behind", (unsigned long)n_open);
        }
        q->due[q->n_sent++ % RING] = due;
        template_put(&q->template, q->producer.correlation++, &q->next_id, &q->producer.out);
    }
    poller_flush(&q->poller, &q->producer);
    return due;
}

/* The group has the topic's name. Joins it until the partition is assigned; one node only. */
static void queue_join(struct queue *q, const char *member)
{
    struct text name = text_of(q->options->topic);
    struct share_group_heartbeat_request request = { .group_id = name,
                                                     .member_id = text_of(member),
                                                     .subscribed_topic_names = &name,
                                                     .n_subscribed_topic_names = 1 };
    for (struct share_group_heartbeat_response out;; usleep(POLL_US)) {
        struct find_coordinator_response found;
        conn_call(&q->producer, &wire_find_coordinator, 3,
                  &(const struct find_coordinator_request){ .key = name }, &q->arena, &found);
        conn_call(&q->producer, &wire_share_group_heartbeat, 1, &request, &q->arena, &out);
        if (out.error == KAFKA_NONE && out.assignment != NULL &&
            out.assignment->n_topic_partitions > 0) {
            q->topic_id = out.assignment->topic_partitions[0].topic_id;
            return;
        }
        if (out.error != KAFKA_NONE && !kafka_error_retriable((enum kafka_error)out.error)) {
            fail("queue: heartbeat: %s", kafka_error_name((enum kafka_error)out.error));
        }
        request.member_epoch = out.error == KAFKA_NONE ? out.member_epoch : request.member_epoch;
    }
}

static void queue_prepare(struct queue *q, const struct sockaddr_in *at)
{
    const struct options *o = q->options;
    struct incremental_alter_configs_request_config config = {
        .name = text_of("share.auto.offset.reset"), .value = text_of("earliest")
    };
    struct incremental_alter_configs_request_resource group = {
        .resource_type = 32, .resource_name = text_of(o->topic), .configs = &config, .n_configs = 1
    };
    const struct incremental_alter_configs_request alter = { .resources = &group,
                                                             .n_resources = 1 };
    struct incremental_alter_configs_response altered;
    conn_open(&q->producer, at);
    conn_call(&q->producer, &wire_incremental_alter_configs, 1, &alter, &q->arena, &altered);
    if (altered.responses[0].error != KAFKA_NONE || !topics_create(&q->producer, o->topic, 1, 1)) {
        fail("queue: the group cannot be set up");
    }
    queue_join(q, "loadgen"); /* leaders do not ask for membership */
    q->producer.owner = q;
    poller_add(&q->poller, &q->producer);
}

/* The topic is new: its first record has the offset 0. */
void run_queue(const struct options *o)
{
    struct queue *q = mem_zalloc(sizeof *q);
    struct worker *workers = mem_zalloc_array((size_t)o->connections, sizeof *workers);
    struct sockaddr_in at = client_address(o->connect);
    struct options producing = *o;
    producing.acks = -1;
    q->options = o;
    q->accepts = memset(mem_alloc((size_t)o->records), ACCEPT, (size_t)o->records);
    poller_open(&q->poller);
    template_init(&q->template, &producing, o->topic, 0, 1);
    queue_prepare(q, &at);
    for (struct worker *w = workers; w < workers + o->connections; w++) {
        snprintf(w->id, sizeof w->id, "w%d", (int)(w - workers));
        conn_open(&w->conn, &at);
        w->conn.owner = w->queue = q;
        poller_add(&q->poller, &w->conn);
        worker_fetch(w, NULL);
        poller_flush(&q->poller, &w->conn);
    }
    window_plan(&q->window, o);
    for (uint64_t begin = now_ns(); !q->window.ended; window_tick(&q->window, now_ns())) {
        uint64_t next = queue_produce(q, begin);
        poller_turn(&q->poller, min_u64(next, window_next(&q->window)), queue_answered);
    }
    uint64_t n_records = q->n_sent * (uint64_t)o->records;
    uint64_t deadline = now_ns() + DRAIN_S * UINT64_C(1000000000);
    while (q->n_accepted < n_records && now_ns() < deadline) {
        poller_turn(&q->poller, deadline, queue_answered);
    }
    if (q->n_accepted != n_records) {
        fail("queue: %lu of %lu records were accepted", (unsigned long)q->n_accepted,
             (unsigned long)n_records);
    }
    printf("mode=queue records=%lu records_s=%.0f cpu_s_m=%.3f", (unsigned long)n_records,
           (double)q->n_measured / window_seconds(&q->window),
           (double)q->window.broker_ns / 1e3 / (double)max_u64(q->n_measured, 1));
    histogram_print(&q->latency, "");
    window_print(&q->window);
    printf("\n");
    for (struct worker *w = workers; w < workers + o->connections; w++) {
        conn_close(&w->conn);
    }
    conn_close(&q->producer);
    template_release(&q->template);
    arena_release(&q->arena);
    free(q->accepts);
    free(workers);
    free(q);
}
