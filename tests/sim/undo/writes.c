/* The clients of a draw, and what they have to read.
 *
 * A writer repeats each request until it succeeds, so the offset and the outcome of every record
 * are known in the end. Each reading is kept until then, and is compared with those records. */
#include "draw.h"

#include "../checkers/watch_internal.h"

#include <chronik/wire/error.h>

enum { WRITES_BATCH_MAX = 6, WRITES_TXN_MAX = 4, WRITES_VALUE_MAX = 4000, WRITES_OTHERS = 3 };
enum { WRITES_OLD_MS = 10 * 3600 * 1000 }; /* the age of the first record */

struct draw_writer {
    struct writes *all;
    struct client client;
    struct timer timer;
    const char *topic, *txn_id;
    int32_t partition, sequence;
    int64_t id; /* -1: it has none yet */
    int16_t epoch;
    unsigned coordinator;

    struct written_record batch[WRITES_BATCH_MAX];
    unsigned n_records;                             /* of the batch in flight */
    int64_t txn[WRITES_BATCH_MAX * WRITES_TXN_MAX]; /* the offsets of the open transaction */
    unsigned n_txn, n_batches_left;
    bool commits, is_idle;
    uint64_t n_written;
};

struct record_read {
    int64_t offset;
    uint32_t number;
};

struct reading {
    struct list link;
    int64_t start, end;
    struct record_read *records;
    size_t n, cap;
};

struct writes {
    struct draw *draw;
    struct draw_writer writers[DRAW_WRITERS + WRITES_OTHERS];
    struct written_record *records;
    size_t n, cap;
    uint32_t n_numbers;
    uint64_t bytes, old_bytes; /* written so far; and of the old records */
    bool is_finishing, protects_others, deletes_key;
    struct list readings;
};

/* ---- writers ----------------------------------------------------------------------------------*/

static bool writer_is_other(const struct draw_writer *w)
{
    return w >= w->all->writers + DRAW_WRITERS;
}

static void writer_retry(struct draw_writer *w, int16_t error)
{
    const struct draw *d = w->all->draw;
    const char *name = kafka_error_name((enum kafka_error)error);
    detail("a writer of %s-%d gets %s", w->topic, w->partition, name);
    bool is_refusal = error == KAFKA_KAFKA_STORAGE_ERROR ||
                      (d->fault_ns == 0 && w->id >= 0 && error == KAFKA_NOT_ENOUGH_REPLICAS);
    if ((!kafka_error_retriable((enum kafka_error)error) &&
         error != KAFKA_CONCURRENT_TRANSACTIONS) ||
        (is_refusal && writer_is_other(w) && w->all->protects_others &&
         !draw_disk_is_exhausted(d))) {
        world_fail("refused: a writer of %s-%d gets %s", w->topic, w->partition, name);
    }
    if (error == KAFKA_NOT_COORDINATOR || error == KAFKA_REQUEST_TIMED_OUT) {
        w->coordinator = step_leader(d->life, "__transaction_state", 0);
    }
    timer_set_in(&w->timer, 100 * NS_PER_MS);
}

static void writer_pause(struct draw_writer *w)
{
    bool is_old = !writer_is_other(w) && w->all->bytes < w->all->old_bytes;
    timer_set_in(&w->timer, is_old ? 0 : between(50, 800) * NS_PER_MS);
}

static void writer_initialised(void *arg, const void *response)
{
    struct draw_writer *w = arg;
    const struct init_producer_id_response *in = response;
    if (in == NULL || in->error != KAFKA_NONE) {
        writer_retry(w, in != NULL ? in->error : KAFKA_REQUEST_TIMED_OUT);
        return;
    }
    w->id = in->producer_id;
    w->epoch = in->producer_epoch;
    writer_pause(w);
}

static void writer_ended(void *arg, const void *response)
{
    struct draw_writer *w = arg;
    const struct end_txn_response *in = response;
    if (in == NULL || in->error != KAFKA_NONE) {
        writer_retry(w, in != NULL ? in->error : KAFKA_REQUEST_TIMED_OUT);
        return;
    }
    while (w->n_txn > 0) {
        w->all->records[w->txn[--w->n_txn]].is_committed = w->commits;
    }
    w->id = in->producer_id;
    w->epoch = in->producer_epoch;
    w->sequence = 0;
    writer_pause(w);
}

static void writer_record(struct draw_writer *w, int64_t offset, struct written_record record)
{
    struct writes *all = w->all;
    while (all->n <= (size_t)offset) {
        all->records = mem_grow(all->records, &all->cap, all->n + 1, sizeof record);
        all->records[all->n++] = (struct written_record){ 0 };
    }
    if (all->records[offset].number != 0) {
        world_fail("lost: offset %" PRId64 " is acknowledged twice", offset);
    }
    record.continues_txn = w->n_txn > 0;
    record.is_committed = w->txn_id == NULL;
    all->records[offset] = record;
    if (w->txn_id != NULL) {
        w->txn[w->n_txn++] = offset;
    }
}

static void writer_produced(void *arg, const void *response)
{
    struct draw_writer *w = arg;
    const struct produce_response *in = response;
    /* A replica that was created after the deletion of a transaction's batches does not know their
     * sequence numbers. As with Kafka, the producer then has to abort. */
    if (in != NULL && in->topics->partitions->error == KAFKA_OUT_OF_ORDER_SEQUENCE_NUMBER &&
        excused_for(EXEMPT_PRODUCERS_DELETED, w->n_txn > 0 && w->all->draw->has[DRAW_MOVE],
                    "a sequence error of %s", w->txn_id)) {
        w->n_records = w->n_batches_left = 0;
        w->commits = false;
        writer_pause(w);
        return;
    }
    if (in == NULL || in->topics->partitions->error != KAFKA_NONE) {
        writer_retry(w, in != NULL ? in->topics->partitions->error : KAFKA_REQUEST_TIMED_OUT);
        return;
    }
    for (unsigned i = 0; i < w->n_records && !writer_is_other(w); i++) {
        writer_record(w, in->topics->partitions->base_offset + i, w->batch[i]);
    }
    w->sequence += (int32_t)w->n_records;
    w->n_records = 0;
    w->n_written++;
    w->n_batches_left -= w->txn_id != NULL;
    writer_pause(w);
}

/* The old records are large, and their timestamps rise until the present. Keys drift, so that
 * compaction leaves most records. Key 0 is among the oldest records only. */
static void writer_draw_batch(struct draw_writer *w)
{
    struct writes *all = w->all;
    bool is_old = !writer_is_other(w) && all->bytes < all->old_bytes;
    bool is_compacted = all->draw->has[DRAW_COMPACTED];
    w->n_records = all->deletes_key ? 1 : (unsigned)between(is_old ? 2 : 1, WRITES_BATCH_MAX);
    for (unsigned i = 0; i < w->n_records; i++) {
        struct written_record *r = &w->batch[i];
        uint32_t number = ++all->n_numbers;
        uint64_t age_ms = is_old && all->bytes < all->old_bytes
                              ? WRITES_OLD_MS * (all->old_bytes - all->bytes) / all->old_bytes
                              : 0;
        *r = (struct written_record){ .number = number,
                                      .timestamp_ms = sound_wall_ms() - (int64_t)age_ms,
                                      .continues_batch = i > 0 };
        bool is_secret = is_old && i == 0 && all->bytes < 3 * WRITES_VALUE_MAX;
        r->key = is_secret ? 0 : number + (uint32_t)between(0, 4);
        r->key = r->key > 0 && chance(5) ? (uint32_t)between(1, number) : r->key;
        r->bytes = is_old ? (uint32_t)between(WRITES_VALUE_MAX / 2, WRITES_VALUE_MAX) : 64;
        r->bytes = is_compacted && r->key > 0 && chance(15) ? 0 : r->bytes;
        r->key = all->deletes_key ? 0 : r->key;
        r->bytes = all->deletes_key ? 0 : r->bytes;
        all->bytes += writer_is_other(w) ? 0 : r->bytes;
    }
    all->deletes_key = false;
}

static void writer_produce(struct draw_writer *w)
{
    struct batch_builder b;
    batch_builder_init(&b);
    b.attributes = w->txn_id != NULL ? BATCH_TRANSACTIONAL : 0;
    b.producer_id = w->id;
    b.producer_epoch = w->epoch;
    b.base_sequence = w->sequence;
    for (const struct written_record *r = w->batch; r < w->batch + w->n_records; r++) {
        uint8_t key[8], value[WRITES_VALUE_MAX] = { 0 };
        store_be32(key, r->key);
        store_be32(key + 4, r->number);
        if (!writer_is_other(w)) {
            const char *secret = r->key == 0 ? SECRET_OF_TOPIC SECRET_OF_KEY : SECRET_OF_TOPIC;
            memcpy(value, secret, strlen(secret) + 1);
        }
        struct buf headers = { 0 };
        record_header_put(&headers, bytes_of("n", 1), bytes_of(key + 4, 4));
        batch_builder_add(&b, r->timestamp_ms, bytes_of(key, 4),
                          bytes_of(r->bytes > 0 ? value : NULL, r->bytes), buf_bytes(&headers), 1);
        buf_release(&headers);
    }
    struct produce_request_partition partition = { .partition_index = w->partition,
                                                   .records.view = batch_builder_finish(&b) };
    struct produce_request_topic topic = { .name = text_of(w->topic),
                                           .partitions = &partition,
                                           .n_partitions = 1 };
    const struct produce_request request = { .transactional_id = text_of(w->txn_id),
                                             .acks = -1,
                                             .timeout_ms = 1000,
                                             .topics = &topic,
                                             .n_topics = 1 };
    client_ask(&w->client, step_leader(w->all->draw->life, w->topic, w->partition), &wire_produce,
               12, &request, 1200 * NS_PER_MS, writer_produced, w);
    batch_builder_release(&b);
}

static void writer_step(struct timer *timer)
{
    struct draw_writer *w = container_of(timer, struct draw_writer, timer);
    const struct writes *all = w->all;
    bool has_work = all->deletes_key ||
                    (!all->is_finishing && (writer_is_other(w) || all->draw->has[DRAW_BUSY] ||
                                            all->bytes < all->old_bytes));
    if (w->id < 0) {
        struct init_producer_id_request request = init_producer_id_request_default;
        request.transactional_id = text_of(w->txn_id);
        request.transaction_timeout_ms = 900000;
        client_ask(&w->client, w->coordinator, &wire_init_producer_id, 5, &request, NS_PER_S,
                   writer_initialised, w);
    } else if (w->n_records > 0) {
        writer_produce(w);
    } else if (w->n_txn > 0 && w->n_batches_left == 0) {
        const struct end_txn_request request = { .transactional_id = text_of(w->txn_id),
                                                 .producer_id = w->id,
                                                 .producer_epoch = w->epoch,
                                                 .committed = w->commits };
        client_ask(&w->client, w->coordinator, &wire_end_txn, 5, &request, NS_PER_S, writer_ended,
                   w);
    } else if (has_work || w->n_txn > 0) {
        if (w->txn_id != NULL && w->n_txn == 0) {
            w->n_batches_left = (unsigned)between(1, WRITES_TXN_MAX);
            w->commits = chance(70);
        }
        writer_draw_batch(w);
        writer_produce(w);
    } else {
        w->is_idle = true;
    }
}

/* Makes the coordinator's topic. */
static unsigned writes_find_coordinator(struct draw *d)
{
    const struct find_coordinator_request request = { .key = text_of("x"), .key_type = 1 };
    const struct find_coordinator_response *in;
    while ((in = step_ask(&d->client, 0, &wire_find_coordinator, 3, &request)) == NULL ||
           in->error != KAFKA_NONE) {
        step_sleep(20);
    }
    return (unsigned)in->node_id - 1;
}

void writes_begin(struct draw *d)
{
    static const char *const TXN_IDS[DRAW_WRITERS] = { NULL, "x1", "x2" };
    struct writes *all = d->writes = mem_zalloc(sizeof *all);
    bool has_txns = d->has[DRAW_TRANSACTIONAL];
    unsigned coordinator = has_txns ? writes_find_coordinator(d) : 0;
    *all = (struct writes){ .draw = d, .protects_others = true };
    bool fills = d->has[DRAW_FULL_BEFORE] || d->has[DRAW_FULL_AFTER];
    all->old_bytes = KIB(1) * (d->has[DRAW_ABOVE_LIMIT] ? between(1300, 1600)
                               : fills                  ? between(900, 1100)
                                                        : between(250, 500));
    list_init(&all->readings);
    for (unsigned i = 0; i < countof(all->writers); i++) {
        struct draw_writer *w = &all->writers[i];
        bool is_other = i >= DRAW_WRITERS;
        *w = (struct draw_writer){ .all = all,
                                   .topic = is_other ? DRAW_OTHERS : DRAW_TOPIC,
                                   .txn_id = has_txns && !is_other ? TXN_IDS[i] : NULL,
                                   .partition = is_other ? (int32_t)(i - DRAW_WRITERS) : 0,
                                   .id = -1,
                                   .coordinator = coordinator };
        client_init(&w->client, d->life->clients, d->life->plan.n_nodes);
        timer_init(&w->timer, d->life->clients->loop, writer_step);
        timer_set_in(&w->timer, 0);
    }
    AWAIT(all->bytes >= all->old_bytes);
    step_sleep(100);
}

const struct written_record *writes_so_far(const struct draw *d, int64_t *ret_end)
{
    *ret_end = (int64_t)d->writes->n;
    return d->writes->records;
}

void writes_protect_others(struct draw *d, bool protects)
{
    d->writes->protects_others = protects;
}

void writes_await_others(struct draw *d, uint64_t limit_ms)
{
    const struct draw_writer *others = d->writes->writers + DRAW_WRITERS;
    uint64_t n[WRITES_OTHERS], patient_ns = world->now_ns + 30 * NS_PER_S;
    for (unsigned i = 0; i < WRITES_OTHERS; i++) {
        n[i] = others[i].n_written;
    }
    AWAIT_WITHIN(limit_ms, (others[0].n_written > n[0] && others[1].n_written > n[1] &&
                            others[2].n_written > n[2]) ||
                               (world->now_ns > patient_ns && draw_disk_is_exhausted(d)));
}

void writes_delete_key(struct draw *d)
{
    struct draw_writer *w = &d->writes->writers[0];
    d->writes->deletes_key = true;
    w->is_idle = false;
    timer_set_in(&w->timer, 0);
    AWAIT(w->is_idle);
}

/* ---- readings ---------------------------------------------------------------------------------*/

/* Returns true if the response lists the batch's transaction as aborted. `marker_at` has, for each
 * listed transaction, the offset of its marker once that has been read. */
static bool reading_skips(const struct fetch_response_partition *in, int64_t *marker_at,
                          const struct batch *b)
{
    for (int32_t i = 0; i < in->n_aborted_transactions; i++) {
        const struct fetch_response_aborted_transaction *txn = &in->aborted_transactions[i];
        if (txn->producer_id == b->producer_id && txn->first_offset <= b->base_offset &&
            marker_at[i] == 0) {
            marker_at[i] = (b->attributes & BATCH_CONTROL) != 0 ? b->base_offset : 0;
            return true;
        }
    }
    return (b->attributes & BATCH_CONTROL) != 0;
}

static void reading_take(struct reading *r, const struct fetch_response_partition *in)
{
    int64_t *marker_at =
        mem_zalloc_array((size_t)max_i64(in->n_aborted_transactions, 1), sizeof *marker_at);
    struct codec_scratch scratch = { 0 };
    struct bytes rest = in->records.view;
    struct batch b;
    while (rest.len > 0 && batch_parse(rest, &b) == KAFKA_NONE) {
        struct record_iter it;
        struct record record;
        bool skips = reading_skips(in, marker_at, &b);
        EXPECT(batch_crc_ok(&b) && record_iter_init(&it, &b, MIB(1), &scratch) == 0);
        while (!skips && record_iter_next(&it, &record)) {
            struct bytes name, number;
            EXPECT(record_header_next(&record.headers, &name, &number) && number.len == 4);
            if (record.offset >= r->end) {
                r->records = mem_grow(r->records, &r->cap, r->n + 1, sizeof *r->records);
                r->records[r->n++] = (struct record_read){ record.offset, load_be32(number.data) };
            }
        }
        r->end = max_i64(r->end, batch_last_offset(&b) + 1);
        rest = bytes_part(rest, b.raw.len, rest.len - b.raw.len);
    }
    codec_scratch_release(&scratch);
    free(marker_at);
}

/* Returns the first response that has records or says that the offset is out of range. */
static const struct fetch_response_partition *reading_fetch(struct life *life,
                                                            struct client *client, int64_t offset)
{
    struct fetch_request_partition partition = fetch_request_partition_default;
    struct fetch_request_topic topic = { .name = text_of(DRAW_TOPIC),
                                         .partitions = &partition,
                                         .n_partitions = 1 };
    struct fetch_request request = fetch_request_default;
    partition.fetch_offset = offset;
    partition.partition_max_bytes = (int32_t)between(KIB(30), KIB(300));
    request.isolation_level = 1;
    request.max_wait_ms = 100;
    request.topics = &topic;
    request.n_topics = 1;
    request.rack_id = text_of("");
    for (uint64_t end_ns = world->now_ns + 60 * NS_PER_S;; step_sleep(50)) {
        /* As with real clients, the epoch keeps a new leader from answering as a follower. */
        const struct image *image = watch_newest_image(life->watch);
        const struct image_topic *known =
            image != NULL ? image_topic(image, text_of(DRAW_TOPIC)) : NULL;
        partition.current_leader_epoch = known != NULL ? known->partitions->leader_epoch : -1;
        const struct fetch_response *in =
            step_ask(client, step_leader(life, DRAW_TOPIC, 0), &wire_fetch, 12, &request);
        const struct fetch_response_partition *p =
            in != NULL && in->n_topics == 1 ? in->topics->partitions : NULL;
        if (p != NULL && (p->error == KAFKA_OFFSET_OUT_OF_RANGE ||
                          (p->error == KAFKA_NONE &&
                           (p->records.view.len > 0 || p->last_stable_offset <= offset)))) {
            return p;
        }
        EXPECT_AS(world->now_ns < end_ns, "that a fetch is served");
    }
}

/* A retention may move the start during the reading, which then begins anew. */
int64_t writes_read(struct draw *d, struct life *life, struct client *client)
{
    struct reading *r = mem_zalloc(sizeof *r);
    int64_t end = INT64_MAX;
    r->start = r->end = draw_list_start(life, client);
    EXPECT_AS(r->start == 0 ||
                  reading_fetch(life, client, r->start - 1)->error == KAFKA_OFFSET_OUT_OF_RANGE,
              "that the offset below the earliest offset is out of range");
    while (r->end < end) {
        const struct fetch_response_partition *in = reading_fetch(life, client, r->end);
        if (in->error == KAFKA_NONE) {
            EXPECT(in->log_start_offset >= r->start && in->last_stable_offset >= r->start);
            end = min_i64(end, in->last_stable_offset);
            reading_take(r, in);
        } else {
            int64_t start = draw_list_start(life, client);
            EXPECT_AS(start > r->end, "that an offset above the earliest offset can be read");
            r->start = r->end = start;
            r->n = 0;
        }
    }
    note("a consumer has read %zu records from %" PRId64 " to %" PRId64, r->n, r->start, r->end);
    list_push_back(&d->writes->readings, &r->link);
    return r->start;
}

/* Returns true if compaction may have removed the record. No tombstone is old enough to expire. */
static bool writes_supersede(const struct writes *all, size_t offset)
{
    for (size_t i = offset + 1; i < all->n && all->draw->has[DRAW_COMPACTED]; i++) {
        if (all->records[i].is_committed && all->records[i].key == all->records[offset].key) {
            return true;
        }
    }
    return false;
}

static void reading_judge(const struct writes *all, const struct reading *r)
{
    size_t i = 0;
    for (int64_t offset = r->start; offset < r->end; offset++) {
        const struct written_record *w = offset < (int64_t)all->n ? &all->records[offset] : NULL;
        bool is_committed = w != NULL && w->is_committed;
        if (i < r->n && r->records[i].offset == offset) {
            if (!is_committed || r->records[i].number != w->number) {
                world_fail("a reading from %" PRId64 " has a record at offset %" PRId64
                           " that was not committed there",
                           r->start, offset);
            }
            i++;
        } else if (is_committed && !writes_supersede(all, (size_t)offset)) {
            world_fail("a reading from %" PRId64 " lacks offset %" PRId64, r->start, offset);
        }
    }
    EXPECT(i == r->n);
}

void writes_judge(struct draw *d)
{
    list_each (it, &d->writes->readings) {
        reading_judge(d->writes, container_of(it, struct reading, link));
    }
    list_init(&d->writes->readings);
}

void writes_finish(struct draw *d)
{
    d->writes->is_finishing = true;
    for (size_t i = 0; i < countof(d->writes->writers); i++) {
        AWAIT(d->writes->writers[i].is_idle);
    }
    writes_judge(d);
}
