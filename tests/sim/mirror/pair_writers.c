/* Producers that follow the topic from site to site, with one request at a time.
 *
 * Each takes an id on both sites before the first mirror starts, so the two clusters' ids collide.
 * A batch whose fate is unknown when its writer moves is given up, and not sent again. */
#include "ledger.h"
#include "script.h"

enum { WRITER_RECORDS_MAX = 4, WRITER_VALUE_MAX = 2000 };

/* What the writer knows of a batch that was acknowledged. */
enum write_fate { WRITE_VISIBLE, WRITE_HIDDEN, WRITE_UNKNOWN };

struct written {
    unsigned era;
    int32_t partition, n;
    int64_t offset;
    uint32_t keys[WRITER_RECORDS_MAX], values[WRITER_RECORDS_MAX]; /* value 0: a tombstone */
    enum write_fate fate;
};

struct writer_session {
    bool is_open;
    int64_t id;
    int16_t epoch;
    int32_t sequences[PAIR_PARTITIONS_MAX];
    unsigned coordinator;
};

struct pair_writer {
    struct script script;
    const char *txn_id; /* NULL: it is only idempotent */
    struct writer_session sessions[2];
    unsigned era;
    int32_t partition; /* of the batch in flight */
    bool has_begun, has_stopped;
    struct written *written;
    size_t n_written, cap_written;
};

static bool writer_must_leave(const struct pair_writer *w)
{
    return w->script.pair->writers_stop || w->script.pair->writers_era != w->era;
}

static bool writer_open_session(struct pair_writer *w, unsigned era)
{
    struct script *s = &w->script;
    struct site *site = pair_home(s->pair, era);
    struct init_producer_id_request request = init_producer_id_request_default;
    unsigned node = w->txn_id != NULL
                        ? script_find_coordinator(s, site, COORDINATOR_OF_TXN, w->txn_id)
                        : site_leader(site, 0);
    request.transactional_id = text_of(w->txn_id);
    request.transaction_timeout_ms = (int32_t)between(300, 2500);
    const struct init_producer_id_response *in =
        script_call(s, site, node, &wire_init_producer_id, 5, &request);
    if (in == NULL || in->error != KAFKA_NONE) {
        script_wait(s, "a producer id");
        return false;
    }
    w->sessions[era % 2] = (struct writer_session){
        .is_open = true, .id = in->producer_id, .epoch = in->producer_epoch, .coordinator = node
    };
    return true;
}

/* Keys drift, so that the last record of most of them lies far back. */
static struct written writer_draw(const struct pair_writer *w)
{
    struct pair *pair = w->script.pair;
    struct written batch = { .era = w->era, .fate = w->txn_id ? WRITE_HIDDEN : WRITE_VISIBLE };
    batch.partition = (int32_t)between(0, (uint64_t)pair->plan.n_partitions - 1);
    batch.n = (int32_t)between(1, WRITER_RECORDS_MAX);
    for (int32_t i = 0; i < batch.n; i++) {
        batch.keys[i] = ++pair->n_values / 6 + (uint32_t)between(0, 5);
        batch.values[i] = pair->plan.kind == PAIR_COMPACTED && chance(25) ? 0 : pair->n_values;
    }
    return batch;
}

static enum kafka_error writer_send(struct pair_writer *w, struct written *batch)
{
    struct script *s = &w->script;
    struct site *site = pair_home(s->pair, w->era);
    const struct writer_session *session = &w->sessions[w->era % 2];
    size_t len = s->pair->plan.is_throttled ? WRITER_VALUE_MAX : 8;
    uint8_t key[4], value[WRITER_VALUE_MAX] = { 0 };
    struct batch_builder b;
    batch_builder_init(&b);
    b.codec = batch->keys[0] % 16 == 0 ? CODEC_SNAPPY : CODEC_NONE;
    b.attributes = w->txn_id != NULL ? BATCH_TRANSACTIONAL : 0;
    b.producer_id = session->id;
    b.producer_epoch = session->epoch;
    b.base_sequence = session->sequences[batch->partition];
    for (int32_t i = 0; i < batch->n; i++) {
        store_be32(key, batch->keys[i]);
        store_be32(value, batch->values[i]);
        batch_builder_add(&b, sound_wall_ms(), bytes_of(key, sizeof key),
                          batch->values[i] != 0 ? bytes_of(value, len) : bytes_of(NULL, 0),
                          bytes_of(NULL, 0), 0);
    }
    struct produce_request_partition part = { .partition_index = batch->partition,
                                              .records.view = batch_builder_finish(&b) };
    struct produce_request_topic topic = { .name = text_of(PAIR_TOPIC),
                                           .partitions = &part,
                                           .n_partitions = 1 };
    const struct produce_request request = { .transactional_id = text_of(w->txn_id),
                                             .acks = -1,
                                             .timeout_ms = 1000,
                                             .topics = &topic,
                                             .n_topics = 1 };
    const struct produce_response *in =
        script_call(s, site, site_leader(site, batch->partition), &wire_produce, 12, &request);
    batch_builder_release(&b);
    if (in == NULL) {
        return KAFKA_REQUEST_TIMED_OUT;
    }
    batch->offset = in->topics->partitions->base_offset;
    return (enum kafka_error)in->topics->partitions->error;
}

static bool written_is_in(const struct written *batch, const struct branch *branch)
{
    bool is_in = batch->offset >= 0 && batch->offset + batch->n <= branch->committed;
    for (int32_t i = 0; is_in && i < batch->n; i++) {
        const struct ledger_entry *entry = &branch->entries[batch->offset + i];
        is_in = entry->key == batch->keys[i] && entry->value == batch->values[i];
    }
    return is_in;
}

/* Returns true if an unclean election on either site has dropped the batch. */
static bool written_was_dropped(struct pair *pair, const struct written *batch)
{
    for (size_t i = 0; i < countof(pair->sites); i++) {
        const struct ledger *ledger = pair->sites[i].ledgers[batch->partition];
        for (const struct branch *branch = ledger->newest; branch != NULL; branch = branch->older) {
            if (written_is_in(batch, branch) && ledger_has_dropped(ledger, branch, batch->offset)) {
                return true;
            }
        }
    }
    return false;
}

/* Returns true if the writer's last batch in the partition that it writes to was dropped. */
static bool writer_lost_last_batch(const struct pair_writer *w)
{
    for (size_t i = w->n_written; i > 0; i--) {
        const struct written *batch = &w->written[i - 1];
        if (batch->partition == w->partition && batch->era % 2 == w->era % 2) {
            return written_was_dropped(w->script.pair, batch);
        }
    }
    return false;
}

static void writer_acknowledged(struct pair_writer *w, const struct written *batch)
{
    const struct ledger *ledger = pair_home(w->script.pair, w->era)->ledgers[batch->partition];
    const struct branch *branch = ledger->newest;
    while (branch != NULL && !written_is_in(batch, branch)) {
        branch = branch->older;
    }
    if (branch == NULL) {
        ledger_fail(ledger, "R6", batch->offset, "a batch is acknowledged, and not in the log");
    }
    w->sessions[w->era % 2].sequences[batch->partition] += batch->n;
    w->written = mem_grow(w->written, &w->cap_written, w->n_written + 1, sizeof *batch);
    w->written[w->n_written++] = *batch;
    w->script.pair->n_acknowledged += (uint64_t)batch->n;
}

/* Returns true if the error may end a session: after a timeout of its transaction, a loss of
 * records, or at the fence. */
static bool writer_may_get(const struct pair_writer *w, enum kafka_error error)
{
    const struct pair_plan *plan = &w->script.pair->plan;
    switch (error) {
    case KAFKA_INVALID_PRODUCER_EPOCH:
    case KAFKA_PRODUCER_FENCED:
    case KAFKA_TRANSACTION_ABORTABLE:
    case KAFKA_INVALID_TXN_STATE:
        return w->txn_id != NULL;
    case KAFKA_OUT_OF_ORDER_SEQUENCE_NUMBER:
        return writer_lost_last_batch(w);
    case KAFKA_TOPIC_AUTHORIZATION_FAILED:
        return plan->has_fence && w->era == plan->n_handovers - 1;
    default:
        return false;
    }
}

/* Returns true, after a pause, if the request is to be sent again. */
static bool writer_retries(struct pair_writer *w, enum kafka_error error)
{
    const char *site = pair_home(w->script.pair, w->era)->name;
    bool is_passing = kafka_error_retriable(error) || error == KAFKA_POLICY_VIOLATION ||
                      error == KAFKA_CONCURRENT_TRANSACTIONS;
    detail("%s gets %s from %s", w->script.name, kafka_error_name(error), site);
    if (!is_passing && !writer_may_get(w, error)) {
        world_fail("%s gets %s from %s", w->script.name, kafka_error_name(error), site);
    }
    script_wait(&w->script, kafka_error_name(error));
    return is_passing && !writer_must_leave(w);
}

/* This and the next return false if the session is over. */
static bool writer_write(struct pair_writer *w)
{
    struct written batch = writer_draw(w);
    enum kafka_error error;
    w->partition = batch.partition;
    while ((error = writer_send(w, &batch)) != KAFKA_NONE) {
        if (!writer_retries(w, error)) {
            return false;
        }
    }
    writer_acknowledged(w, &batch);
    script_sleep(&w->script, 0, 100 * w->script.pair->plan.n_writers);
    return true;
}

static bool writer_transact(struct pair_writer *w)
{
    struct script *s = &w->script;
    struct site *site = pair_home(s->pair, w->era);
    struct writer_session *session = &w->sessions[w->era % 2];
    size_t first = w->n_written;
    for (uint64_t n = between(1, 4); n > 0; n--) {
        if (!writer_write(w) || (writer_must_leave(w) && chance(30))) {
            return false;
        }
    }
    const struct end_txn_request request = { .transactional_id = text_of(w->txn_id),
                                             .producer_id = session->id,
                                             .producer_epoch = session->epoch,
                                             .committed = chance(70) };
    for (;;) {
        const struct end_txn_response *in =
            script_call(s, site, session->coordinator, &wire_end_txn, 5, &request);
        enum kafka_error error = in != NULL ? (enum kafka_error)in->error : KAFKA_REQUEST_TIMED_OUT;
        for (size_t i = first; request.committed && i < w->n_written; i++) {
            w->written[i].fate = error == KAFKA_NONE ? WRITE_VISIBLE : WRITE_UNKNOWN;
        }
        if (error == KAFKA_NONE) {
            session->id = in->producer_id;
            session->epoch = in->producer_epoch;
            memset(session->sequences, 0, sizeof session->sequences);
            return true;
        }
        if (!writer_retries(w, error)) {
            return false;
        }
        session->coordinator = script_find_coordinator(s, site, COORDINATOR_OF_TXN, w->txn_id);
    }
}

static void writer_run(struct script *s)
{
    struct pair_writer *w = container_of(s, struct pair_writer, script);
    while (!w->has_begun) {
        w->has_begun = writer_open_session(w, 1);
    }
    while (!s->pair->writers_stop) {
        w->era = s->pair->writers_era;
        struct writer_session *session = &w->sessions[w->era % 2];
        if (session->is_open || writer_open_session(w, w->era)) {
            session->is_open = w->txn_id != NULL ? writer_transact(w) : writer_write(w);
        }
    }
    w->has_stopped = true;
}

void pair_writers_start(struct pair *pair)
{
    for (unsigned i = 0; i < pair->plan.n_writers; i++) {
        struct pair_writer *w = pair->writers[i] = mem_zalloc(sizeof *w);
        script_start(&w->script, pair, mem_sprintf("writer-%u", i), writer_run);
        w->txn_id = pair->plan.kind != PAIR_UNCLEAN && chance(50) ? w->script.name : NULL;
    }
}

bool pair_writers_have_moved(const struct pair *pair)
{
    bool all = true;
    for (unsigned i = 0; i < pair->plan.n_writers; i++) {
        const struct pair_writer *w = pair->writers[i];
        all &= w->has_stopped || (w->has_begun && !writer_must_leave(w));
    }
    return all;
}

bool pair_writers_have_written(const struct pair *pair)
{
    bool all = true;
    for (unsigned i = 0; i < pair->plan.n_writers; i++) {
        const struct pair_writer *w = pair->writers[i];
        all &= w->n_written > 0 && w->written[w->n_written - 1].era == pair->writers_era;
    }
    return all;
}

/* ---- at the end -------------------------------------------------------------------------------*/

static void written_judge(struct pair *pair, const struct written *batch)
{
    const struct ledger *ledger = pair_home(pair, pair->era)->ledgers[batch->partition];
    const struct branch *branch = ledger->newest;
    int64_t lost_from = INT64_MAX;
    for (unsigned era = batch->era; era < pair->era; era++) {
        lost_from = min_i64(lost_from, pair->lost_from[era][batch->partition]);
    }
    if (batch->offset < ledger_deleted(ledger)) {
        return;
    }
    if (!written_is_in(batch, branch)) {
        /* A failover also loses a batch at whose offset the mirror had a dropped record. */
        if (!excused(EXEMPT_FAILOVER_LOSES, batch->offset >= lost_from) &&
            !written_was_dropped(pair, batch) &&
            !(lost_from < INT64_MAX && ledger_forks_at(ledger, batch->offset))) {
            ledger_fail(ledger, "lost", batch->offset, "an acknowledged batch is missing");
        }
    } else if (batch->offset >= lost_from || branch->entries[batch->offset].is_absent) {
        return; /* an equal tombstone; or compacted, so that no seal knew of its transaction */
    } else if (branch_is_visible(branch, batch->offset)) {
        if (batch->fate == WRITE_HIDDEN) {
            ledger_fail(ledger, "transactions", batch->offset, "an aborted batch is committed");
        }
    } else if (batch->fate == WRITE_VISIBLE &&
               !excused(EXEMPT_FAILOVER_ABORTS,
                        branch_marker_of(branch, batch->offset) >= lost_from)) {
        ledger_fail(ledger, "transactions", batch->offset, "a committed batch is aborted");
    }
}

void pair_writers_judge(struct pair *pair)
{
    bool *is_seen = mem_zalloc_array(pair->n_values + 1, sizeof *is_seen);
    for (unsigned i = 0; i < pair->plan.n_writers; i++) {
        for (size_t k = 0; k < pair->writers[i]->n_written; k++) {
            written_judge(pair, &pair->writers[i]->written[k]);
        }
    }
    for (int32_t i = 0; i < pair->plan.n_partitions; i++) {
        const struct ledger *ledger = pair_home(pair, pair->era)->ledgers[i];
        for (int64_t offset = ledger_deleted(ledger); offset < ledger->newest->end; offset++) {
            uint32_t value = ledger->newest->entries[offset].value;
            if (value != 0 && is_seen[value]) {
                ledger_fail(ledger, "doubled", offset, "an earlier offset has the same record");
            }
            is_seen[value] = true;
        }
    }
    free(is_seen);
}
