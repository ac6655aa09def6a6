/* A shard's life: load, serve, unload.
 *
 * Its watch on the partition is called for every change of leader and of the high watermark; the
 * look task, in the advance step, reacts. Loading reads a mebibyte at a time, and what was read
 * waits its turn: a turn of the loop applies some hundred records, however many shards load, and
 * the broker serves others meanwhile. The shard with the least left to read goes first, so shards
 * finish one after another, and the others use only the turns in which its read is on the disk.
 * When the log's end is reached, and committed, the shard serves: members learn of no generation
 * that could be gone with the next leader. What it writes from then on is answered when the high
 * watermark has passed it.
 *
 * A log that cannot be read leaves the shard without a state: clients get
 * COORDINATOR_LOAD_IN_PROGRESS, and it is tried again. */
#include "shard.h"

#include <chronik/base/states.h>
#include <chronik/io/job.h>
#include <chronik/replica/remote.h>
#include <chronik/replica/mirrored.h>
#include <chronik/storage/producers.h>
#include <errno.h>
#include <inttypes.h>

enum {
    LOAD_BYTES = 1 << 20,
    LOAD_UNIT_BYTES = 256, /* for loop_spend(): a read from the log's tail copies small batches */
    LOAD_RECORDS = 300,    /* of a turn of the loop: about a million instructions' worth */
    LOAD_RECORD_UNITS = 3, /* for loop_spend() */
    LOAD_JOB_BYTES = 128 << 10, /* a larger value is parsed in a job */
    RETRY_S = 5,
    LEASE_GRACE_MS = 250,
    INFLATED_MAX = 256 << 20,
};

/* The only header of a coordinator's record. Older releases and Kafka's tools ignore headers. */
static const char SHARD_PRINCIPAL_HEADER[] = "principal";

static const struct state SHARD_STATES[] = {
    [SHARD_IDLE] = { .name = "idle", .next = STATE(SHARD_LOADING), .initial = true },
    [SHARD_LOADING] = {
        .name = "loading",
        .next = STATE(SHARD_ACTIVE) | STATE(SHARD_FAILED) | STATE(SHARD_IDLE),
    },
    [SHARD_ACTIVE] = {
        .name = "active",
        .next = STATE(SHARD_LOADING) | STATE(SHARD_DEPOSED) | STATE(SHARD_IDLE),
    },
    [SHARD_DEPOSED] = { .name = "deposed", .next = STATE(SHARD_IDLE) },
    [SHARD_FAILED] = { .name = "failed", .next = STATE(SHARD_IDLE) },
};

static const struct coord_machine *machine_of(const struct coord_shard *shard)
{
    return shard->topic->machine;
}

static bool shard_leads(const struct coord_shard *shard)
{
    const struct partition *p = shard->watch.partition;
    return p != NULL && p->role == PARTITION_LEADER;
}

/* Returns true if the log has changed without the machine: a mirror appends and truncates so. Only
 * topics that clients may write can be mirrored. */
static bool shard_is_stale(const struct coord_shard *shard)
{
    return machine_of(shard)->refusal != NULL && shard->state == SHARD_ACTIVE &&
           shard->next != log_end(shard->watch.partition->log);
}

static void shard_apply(struct coord_shard *shard, const struct coord_record *record)
{
    machine_of(shard)->apply(shard->machine, record);
    shard->next = max_i64(shard->next, record->offset + 1);
}

enum kafka_error shard_check(const struct coord_shard *shard)
{
    const struct partition *p = shard->watch.partition;
    bool is_leader = p != NULL && (p->role == PARTITION_LEADER || p->role == PARTITION_BECOMING);
    if (!is_leader || !replicas_hold_lease(p->replicas) || partition_is_yielding(p)) {
        return KAFKA_NOT_COORDINATOR;
    }
    return shard->state == SHARD_ACTIVE && shard_leads(shard) &&
                   shard->leader_epoch == p->leader_epoch && !shard_is_stale(shard)
               ? KAFKA_NONE
               : KAFKA_COORDINATOR_LOAD_IN_PROGRESS;
}

/* ---- waiting ----------------------------------------------------------------------------------*/

static void shard_finish(struct coord_wait *wait, enum kafka_error error)
{
    list_remove(&wait->link);
    wait->done(wait, error);
}

static struct coord_wait *first_wait(const struct coord_shard *shard)
{
    struct list *first = list_first(&shard->waits);
    return first ? container_of(first, struct coord_wait, link) : NULL;
}

static void arm_timeout(struct coord_shard *shard)
{
    struct coord_wait *first = first_wait(shard);
    if (first == NULL) {
        timer_cancel(&shard->timeout);
    } else if (!timer_is_set(&shard->timeout)) {
        uint64_t lease_ns =
            max_u64(shard->topic->coord->replicas->lease_until_ns, loop_now_ns(shard->log.loop));
        timer_set_at(&shard->timeout,
                     min_u64(first->deadline_ns,
                             min_u64(lease_ns, first->deadline_ns) + LEASE_GRACE_MS * NS_PER_MS));
    }
}

/* A node that is cut off does not learn of its successor, so its waits also end with its lease. */
static void shard_timed_out(struct timer *timer)
{
    struct coord_shard *shard = container_of(timer, struct coord_shard, timeout);
    uint64_t now = loop_now_ns(shard->log.loop);
    struct coord_wait *first;
    if (!replicas_hold_lease(shard->topic->coord->replicas)) {
        list_each (link, &shard->waits) {
            container_of(link, struct coord_wait, link)->deadline_ns = now;
        }
    }
    while ((first = first_wait(shard)) != NULL && first->deadline_ns <= now) {
        shard_finish(first, KAFKA_COORDINATOR_NOT_AVAILABLE);
    }
    arm_timeout(shard);
}

static void complete_waits(struct coord_shard *shard)
{
    struct coord_wait *first;
    while ((first = first_wait(shard)) != NULL &&
           first->end <= shard->watch.partition->high_watermark) {
        shard_finish(first, KAFKA_NONE);
    }
    arm_timeout(shard);
}

static bool wait_for_commit(struct coord_log *log, struct coord_wait *wait)
{
    struct coord_shard *shard = container_of(log, struct coord_shard, log);
    const struct partition *p = shard->watch.partition;
    if (shard->state == SHARD_DEPOSED) {
        list_push_back(&shard->waits, &wait->link); /* fails with the state */
        return false;
    }
    wait->end = log_end(p->log);
    if (p->high_watermark >= wait->end) {
        return true;
    }
    wait->deadline_ns = loop_now_ns(log->loop) + shard->timeout_ns;
    list_push_back(&shard->waits, &wait->link);
    arm_timeout(shard);
    return false;
}

/* ---- appending --------------------------------------------------------------------------------*/

/* Translates an error of partition_append() into an error of coord_try_append(). */
static enum kafka_error shard_append_error(const struct partition *p, enum kafka_error error)
{
    switch (error) {
    case KAFKA_INVALID_PRODUCER_EPOCH:
        return error;
    case KAFKA_MESSAGE_TOO_LARGE:
        return KAFKA_UNKNOWN_SERVER_ERROR;
    case KAFKA_NOT_ENOUGH_REPLICAS:
        return KAFKA_COORDINATOR_NOT_AVAILABLE;
    case KAFKA_THROTTLING_QUOTA_EXCEEDED:
        return store_writable(log_store(p->log)) == -ENOSPC ? KAFKA_COORDINATOR_NOT_AVAILABLE
                                                            : error;
    default:
        return KAFKA_NOT_COORDINATOR;
    }
}

static struct batch build(struct coord_shard *shard, const struct coord_batch *from)
{
    struct batch_builder *builder = &shard->builder;
    int64_t now_ms = loop_wall_ms(shard->log.loop);
    struct buf *header = &shard->header;
    struct batch batch;
    batch_builder_reset(builder);
    builder->attributes = from->records[0].transactional ? BATCH_TRANSACTIONAL : 0;
    builder->producer_id = from->records[0].producer_id;
    builder->producer_epoch = from->records[0].producer_epoch;
    for (size_t i = 0; i < from->n; i++) {
        const struct coord_record *record = &from->records[i];
        header->len = 0;
        if (record->principal.data != NULL) {
            record_header_put(header,
                              bytes_of(SHARD_PRINCIPAL_HEADER, strlen(SHARD_PRINCIPAL_HEADER)),
                              bytes_of(record->principal.data, record->principal.len));
        }
        batch_builder_add(builder, now_ms, record->key, record->value, buf_bytes(header),
                          header->len > 0);
    }
    check(batch_parse(batch_builder_finish(builder), &batch) == KAFKA_NONE);
    return batch;
}

static enum kafka_error shard_append(struct coord_log *log, const struct coord_batch *records)
{
    struct coord_shard *shard = container_of(log, struct coord_shard, log);
    enum kafka_error error = shard_check(shard);
    int64_t base;

    if (error != KAFKA_NONE) {
        return error;
    }
    if (records->bytes > INT32_MAX / 2) {
        return KAFKA_UNKNOWN_SERVER_ERROR;
    }
    struct batch batch = build(shard, records);
    error = partition_append(shard->watch.partition, &batch, &base);
    if (error != KAFKA_NONE) {
        return shard_append_error(shard->watch.partition, error);
    }
    for (size_t i = 0; i < records->n; i++) {
        struct coord_record record = records->records[i];
        record.offset = base + (int64_t)i;
        shard_apply(shard, &record);
    }
    return KAFKA_NONE;
}

enum produce_outcome shard_end_txn(struct coord_shard *shard, const struct txn_marker *marker,
                                   struct produce *produce)
{
    uint8_t key[4] = { 0 };
    produce->error = shard_check(shard) == KAFKA_NONE ? KAFKA_NONE : KAFKA_NOT_LEADER_OR_FOLLOWER;
    if (produce->error != KAFKA_NONE) {
        return PRODUCE_DONE;
    }
    enum produce_outcome outcome = partition_end_txn(shard->watch.partition, marker, produce);
    if (outcome == PRODUCE_WAITS || produce->error == KAFKA_NONE) {
        store_be16(key + 2, marker->committed);
        const struct coord_record record = {
            .offset = produce->last_offset,
            .producer_id = marker->producer_id,
            .producer_epoch = marker->epoch,
            .transactional = true,
            .control = true,
            .key = bytes_of(key, sizeof key),
        };
        shard_apply(shard, &record);
    }
    return outcome;
}

static bool shard_is_active(struct coord_log *log)
{
    return shard_check(container_of(log, struct coord_shard, log)) == KAFKA_NONE;
}

static bool shard_prune(struct coord_log *log, int64_t offset, int64_t end)
{
    const struct coord_shard *shard = container_of(log, struct coord_shard, log);
    if (shard_check(shard) != KAFKA_NONE) {
        return false;
    }
    struct partition *p = shard->watch.partition;
    const struct image_remote *range = remote_range(p->remote);
    bool awaits_copy =
        range != NULL && range->end < end && remote_storage_bucket(p->replicas) != NULL;
    return !awaits_copy && partition_delete_records(p, offset) == 0;
}

static bool admits(struct coord_log *log, int64_t producer_id, int16_t epoch,
                   struct txn_permit *permit)
{
    const struct coord_shard *shard = container_of(log, struct coord_shard, log);
    return partition_admits(shard->watch.partition, producer_id, epoch, permit);
}

static struct config_layers config(struct coord_log *log)
{
    const struct coord *coord = container_of(log, struct coord_shard, log)->topic->coord;
    return config_layers_of(meta_image(coord->meta), coord->replicas->node_id, coord->file);
}

static const struct image *image(struct coord_log *log)
{
    return meta_image(container_of(log, struct coord_shard, log)->topic->coord->meta);
}

static const struct coord_log_ops SHARD_LOG = {
    .append = shard_append,
    .wait = wait_for_commit,
    .is_active = shard_is_active,
    .prune = shard_prune,
    .config = config,
    .image = image,
    .admits = admits,
};

static struct text shard_principal_of(const struct record *record)
{
    struct bytes headers = record->headers, key, value;
    return record->n_headers == 1 && record_header_next(&headers, &key, &value) &&
                   text_is(text_part((const char *)key.data, key.len), SHARD_PRINCIPAL_HEADER)
               ? account_principal(text_part((const char *)value.data, value.len))
               : TEXT_NULL;
}

static struct coord_record shard_record_of(const struct batch *batch, const struct record *from)
{
    return (struct coord_record){
        .offset = from->offset,
        .producer_id = batch->producer_id,
        .producer_epoch = batch->producer_epoch,
        .transactional = (batch->attributes & BATCH_TRANSACTIONAL) != 0,
        .control = (batch->attributes & BATCH_CONTROL) != 0,
        .key = from->key,
        .value = from->value,
        .principal = shard_principal_of(from),
    };
}

/* ---- clients' batches -------------------------------------------------------------------------*/

coord_parser *coord_parser_of(const struct coord *coord, const struct partition *p)
{
    const struct coord_shard *shard = coord_shard_of(coord, p);
    return shard != NULL ? machine_of(shard)->parse : NULL;
}

const void **coord_parse_batch(coord_parser *parse, const struct batch *batch, size_t max_bytes,
                               struct arena *arena)
{
    struct codec_scratch scratch = { 0 };
    struct record_iter it;
    struct record from;
    const void **parsed = NULL;
    if (record_iter_init(&it, batch, max_bytes, &scratch) == 0) {
        parsed = arena_alloc_array(arena, (size_t)batch->count, sizeof *parsed);
        for (size_t i = 0; record_iter_next(&it, &from); i++) {
            const struct coord_record record = shard_record_of(batch, &from);
            parsed[i] = parse(arena, &record);
        }
    }
    codec_scratch_release(&scratch);
    return parsed;
}

/* Opens the batch, as it would lie at the log's end, and has the machine check its records. That
 * runs on the loop, so max.message.bytes limits the inflated size too. */
static enum kafka_error shard_check_batch(struct coord_shard *shard, const struct batch *batch,
                                          const void **parsed, struct coord_batch *all,
                                          const char **message)
{
    struct record_iter it;
    const struct partition *p = shard->watch.partition;
    struct record from;
    if (machine_of(shard)->refusal == NULL) {
        return topic_kind_check(TOPIC_KIND_INTERNAL, TOPIC_OP_WRITE);
    }
    if (record_iter_init(&it, batch, p->topic->config.max_message_bytes, &shard->scratch) != 0) {
        *message = "uncompressed, the batch exceeds max.message.bytes: lower batch.size";
        return KAFKA_MESSAGE_TOO_LARGE;
    }
    for (; record_iter_next(&it, &from); all->n++) {
        all->records = mem_grow(all->records, &all->cap, all->n + 1, sizeof *all->records);
        all->records[all->n] = shard_record_of(batch, &from);
        all->records[all->n].parsed = parsed != NULL ? parsed[all->n] : NULL;
    }
    *message = machine_of(shard)->refusal(shard->machine, all);
    return *message != NULL ? KAFKA_INVALID_RECORD : KAFKA_NONE;
}

enum produce_outcome coord_produce_to_machine(struct coord *coord, struct partition *p,
                                              struct produce *produce, const void **parsed)
{
    struct coord_shard *shard = coord_shard_of(coord, p);
    struct batch batch = *produce->batch;
    struct coord_batch all = { 0 };
    produce->message = NULL;
    if (shard == NULL || shard_check(shard) != KAFKA_NONE) {
        produce->error = KAFKA_NOT_LEADER_OR_FOLLOWER;
        return PRODUCE_DONE;
    }
    if (partition_match(p, &batch).standing == STANDING_DUPLICATE) {
        return partition_produce(p, produce); /* the original was accepted and applied */
    }
    batch.base_offset = log_end(p->log);
    produce->error = shard_check_batch(shard, &batch, parsed, &all, &produce->message);
    enum produce_outcome outcome =
        produce->error == KAFKA_NONE ? partition_produce(p, produce) : PRODUCE_DONE;
    bool is_appended = log_end(p->log) > batch.base_offset;
    for (size_t i = 0; is_appended && i < all.n; i++) {
        shard_apply(shard, &all.records[i]);
    }
    coord_batch_release(&all);
    return outcome;
}

/* ---- loading ----------------------------------------------------------------------------------*/

/* A copy of a large record, while a job parses it. */
struct shard_parse {
    struct job job;
    struct coord_shard *shard; /* NULL: unloaded meanwhile */
    coord_parser *parser;
    struct coord_record record;
    struct arena arena;
};

static void shard_queue_piece(struct coord_shard *shard)
{
    struct coord *coord = shard->topic->coord;
    struct list *before = &coord->pieces;
    list_each (link, &coord->pieces) {
        if (container_of(link, struct coord_shard, piece)->unread_bytes > shard->unread_bytes) {
            break;
        }
        before = link;
    }
    list_insert_after(before, &shard->piece);
    loop_defer(coord->loop, LOOP_NEXT, &coord->load);
}

static void shard_parse_run(struct job *job)
{
    struct shard_parse *parse = container_of(job, struct shard_parse, job);
    parse->record.parsed = parse->parser(&parse->arena, &parse->record);
}

static void shard_parse_done(struct job *job)
{
    struct shard_parse *parse = container_of(job, struct shard_parse, job);
    struct coord_shard *shard = parse->shard;
    if (shard != NULL) {
        check(shard->state == SHARD_LOADING && shard->parse == parse);
        shard->parse = NULL;
        shard_apply(shard, &parse->record);
        shard_queue_piece(shard);
    }
    arena_release(&parse->arena);
    free(parse);
}

static void shard_parse_start(struct coord_shard *shard, const struct coord_record *record)
{
    struct shard_parse *parse = shard->parse = mem_alloc(sizeof *parse);
    *parse = (struct shard_parse){ .shard = shard,
                                   .parser = machine_of(shard)->parse,
                                   .record = *record };
    parse->record.key.data = arena_dup(&parse->arena, record->key.data, record->key.len);
    parse->record.value.data = arena_dup(&parse->arena, record->value.data, record->value.len);
    parse->record.principal = arena_text(&parse->arena, record->principal);
    job_start(shard->log.loop, &parse->job, shard_parse_run, shard_parse_done);
}

static void shard_fail_waits(struct coord_shard *shard)
{
    struct coord_wait *wait;
    while ((wait = first_wait(shard)) != NULL) {
        shard_finish(wait, KAFKA_NOT_COORDINATOR);
    }
    timer_cancel(&shard->timeout);
}

static void unload(struct coord_shard *shard)
{
    if (shard->state == SHARD_IDLE) {
        return;
    }
    state_move(SHARD_STATES, &shard->state, SHARD_IDLE); /* no more appends */
    log_read_cancel(&shard->read);
    if (!list_empty(&shard->piece) || shard->parse != NULL) {
        list_remove(&shard->piece);
        chain_release(&shard->read.batches);
    }
    if (shard->parse != NULL) {
        shard->parse->shard = NULL;
        shard->parse = NULL;
    }
    timer_cancel(&shard->retry);
    shard_fail_waits(shard);
    if (shard->machine != NULL) {
        machine_of(shard)->state_free(shard->machine);
        shard->machine = NULL;
    }
    codec_scratch_release(&shard->scratch);
}

static void shard_fail(struct coord_shard *shard, const char *what)
{
    const struct partition *p = shard->watch.partition;
    diag_error(shard->log.diag, DIAG_COORD,
               "cannot load a coordinator's state: %s; its clients wait, and it is tried again "
               "topic=%s partition=%" PRId32 " offset=%" PRId64,
               what, machine_of(shard)->topic->name, p->index, shard->next);
    shard_fail_waits(shard);
    machine_of(shard)->state_free(shard->machine);
    shard->machine = NULL;
    state_move(SHARD_STATES, &shard->state, SHARD_FAILED);
    shard->has_failed = true;
    timer_set_in(&shard->retry, RETRY_S * NS_PER_S);
}

/* Applies no more than `left` records, from `next` on. */
static bool apply_batch(struct coord_shard *shard, const struct batch *batch, size_t *left)
{
    struct record_iter it;
    struct record from;
    if (record_iter_init(&it, batch, INFLATED_MAX, &shard->scratch) != 0) {
        return false;
    }
    while (*left > 0 && record_iter_next(&it, &from)) {
        if (from.offset < shard->next) {
            continue; /* below the log start, or applied in an earlier turn */
        }
        const struct coord_record record = shard_record_of(batch, &from);
        if (machine_of(shard)->knows != NULL && !machine_of(shard)->knows(&record)) {
            shard->is_newer = true;
            return false;
        }
        shard->n_loaded++;
        if (machine_of(shard)->parse != NULL && from.value.len > LOAD_JOB_BYTES) {
            shard_parse_start(shard, &record);
            *left = 0;
            break;
        }
        shard_apply(shard, &record);
        size_t unit = machine_of(shard)->load_unit_bytes;
        *left -= min_u64(*left, 1 + (unit != 0 ? from.value.len / unit : 0));
    }
    return *left == 0 || it.next == it.n;
}

/* Continues behind the part of these batches that is already applied. */
static bool apply_batches(struct coord_shard *shard, struct bytes batches, size_t *left)
{
    while (*left > 0 && shard->n_applied < batches.len) {
        struct batch batch;
        struct bytes rest = bytes_part(batches, shard->n_applied, batches.len - shard->n_applied);
        if (batch_parse(rest, &batch) != KAFKA_NONE || !apply_batch(shard, &batch, left)) {
            return false;
        }
        if (*left > 0) {
            shard->next = max_i64(shard->next, batch_last_offset(&batch) + 1);
            shard->n_applied += batch.raw.len;
        }
    }
    return true;
}

static void shard_loaded(struct coord_shard *shard)
{
    const struct partition *p = shard->watch.partition;
    uint64_t took_ns = loop_clock_ns(shard->log.loop) - shard->load_began_ns;
    state_move(SHARD_STATES, &shard->state, SHARD_ACTIVE);
    shard->has_failed = false;
    codec_scratch_release(&shard->scratch);
    shard->topic->coord->loads_total++;
    shard->topic->coord->loaded_records_total += shard->n_loaded;
    diag_debug(shard->log.diag, DIAG_COORD,
               "coordinator loaded topic=%s partition=%" PRId32 " epoch=%" PRId32
               " records=%" PRIu64 " took_ms=%" PRIu64,
               machine_of(shard)->topic->name, p->index, shard->leader_epoch, shard->n_loaded,
               took_ns / NS_PER_MS);
    machine_of(shard)->loaded(shard->machine);
}

/* All of the log is applied, and committed: nothing in it goes back any more. */
static bool is_loaded(const struct coord_shard *shard)
{
    const struct partition *p = shard->watch.partition;
    return shard->next >= log_end(p->log) && p->high_watermark >= shard->next;
}

static void load_more(struct coord_shard *shard);

/* Applies at most `left` records of what was read; the rest comes first in the next turn. */
static void take_read(struct coord_shard *shard, size_t *left)
{
    struct log_read *read = &shard->read;
    int error = shard->read_error;
    bool ok = error == 0;
    if (error == -ERANGE) { /* the log start has moved up meanwhile */
        shard->next = max_i64(shard->next, log_start_offset(shard->watch.partition->log));
        timer_set_in(&shard->retry, 0);
        return;
    }
    while (ok && *left > 0 && shard->slice < read->batches.n) {
        ok = apply_batches(shard, read->batches.slices[shard->slice].bytes, left);
        if (*left > 0) {
            shard->slice++;
            shard->n_applied = 0;
        }
    }
    if (shard->parse != NULL) {
        return;
    }
    if (ok && shard->slice < read->batches.n) {
        list_push_front(&shard->topic->coord->pieces, &shard->piece);
        return;
    }
    if (ok && read->batches.len == 0) { /* Apache Kafka's compaction leaves gaps, at the end too */
        shard->next = max_i64(shard->next, read->below);
    }
    shard->unread_bytes -= min_u64(shard->unread_bytes, read->batches.len);
    chain_release(&read->batches);
    if (!ok) {
        shard_fail(shard, error != 0        ? strerror(-error)
                          : shard->is_newer ? "a newer release has written it; install that"
                                            : "a batch of it is damaged");
    } else {
        load_more(shard);
    }
}

void shards_load(struct loop_task *task)
{
    struct coord *coord = container_of(task, struct coord, load);
    struct list *it;
    size_t left = LOAD_RECORDS;
    while (left > 0 && (it = list_pop_front(&coord->pieces)) != NULL) {
        take_read(container_of(it, struct coord_shard, piece), &left);
    }
    loop_spend(coord->loop, (LOAD_RECORDS - left) * LOAD_RECORD_UNITS);
    if (!list_empty(&coord->pieces)) {
        loop_defer(coord->loop, LOOP_NEXT, task);
    }
}

static void shard_read_done(struct log_read *read, int error)
{
    struct coord_shard *shard = read->arg;
    shard->read_error = error;
    shard->slice = shard->n_applied = 0;
    shard_queue_piece(shard);
}

static void load_more(struct coord_shard *shard)
{
    struct log *log = shard->watch.partition->log;
    shard->is_at_end = shard->next >= log_end(log);
    if (shard->is_at_end) {
        if (is_loaded(shard)) {
            shard_loaded(shard);
        }
        return; /* else shard_check_role() sees to it */
    }
    shard->read = (struct log_read){
        .offset = shard->next,
        .below = log_end(log),
        .max_bytes = LOAD_BYTES,
        .at_least_one = true,
        .done = shard_read_done,
        .arg = shard,
    };
    int error = log_read(log, &shard->read);
    if (error != -EINPROGRESS) {
        shard_read_done(&shard->read, error);
    }
}

static void shard_load(struct coord_shard *shard)
{
    const struct partition *p = shard->watch.partition;
    const struct image_topic *topic =
        image_topic(image(&shard->log), text_of(machine_of(shard)->topic->name));
    struct config_layers layers = config(&shard->log);

    state_move(SHARD_STATES, &shard->state, SHARD_LOADING);
    shard->log.restored_end =
        topic != NULL && p->index < topic->n_restored_ends ? topic->restored_ends[p->index] : 0;
    shard->leader_epoch = shard->log.epoch = p->leader_epoch;
    shard->is_newer = false;
    shard->next = log_start_offset(p->log);
    shard->unread_bytes = log_size(p->log);
    shard->n_loaded = 0;
    shard->load_began_ns = loop_clock_ns(shard->log.loop);
    shard->timeout_ns = ms_to_ns(config_number(&layers, SETTING_OFFSETS_COMMIT_TIMEOUT_MS));
    shard->builder.codec =
        machine_of(shard)->compresses
            ? (enum codec)config_number(&layers, SETTING_OFFSETS_TOPIC_COMPRESSION_CODEC)
            : CODEC_NONE;
    shard->machine = machine_of(shard)->state_new(&shard->log);
    load_more(shard);
}

static void shard_retry(struct timer *timer)
{
    struct coord_shard *shard = container_of(timer, struct coord_shard, retry);
    if (shard->state == SHARD_LOADING) {
        load_more(shard);
    } else if (shard->state == SHARD_FAILED) {
        unload(shard);
        loop_defer(shard->log.loop, LOOP_ADVANCE, &shard->look);
    }
}

/* ---- following the partition ------------------------------------------------------------------*/

/* A node may lose all of its shards in one turn, each with thousands of groups to free. */
static void shard_depose(struct coord_shard *shard)
{
    bool has_served = shard->state == SHARD_ACTIVE || shard->state == SHARD_DEPOSED;
    if (!has_served || !loop_is_spent(shard->log.loop)) {
        unload(shard);
        return;
    }
    if (shard->state == SHARD_ACTIVE) {
        state_move(SHARD_STATES, &shard->state, SHARD_DEPOSED);
        timer_cancel(&shard->timeout);
    }
    loop_defer(shard->log.loop, LOOP_NEXT, &shard->look);
}

static void shard_check_role(struct loop_task *task)
{
    struct coord_shard *shard = container_of(task, struct coord_shard, look);
    const struct partition *p = shard->watch.partition;

    /* A move between log directories changes neither the leader nor a record. */
    if (shard->state == SHARD_ACTIVE && shard_leads(shard) &&
        p->leader_epoch == p->dir.moved_epoch && p->leader_epoch - 1 == shard->leader_epoch) {
        shard->leader_epoch = shard->log.epoch = p->leader_epoch;
    }
    if (shard->state == SHARD_DEPOSED || !shard_leads(shard) ||
        shard->leader_epoch != p->leader_epoch || shard->next > log_end(p->log)) {
        shard_depose(shard);
    } else if (shard_is_stale(shard)) { /* the load continues with the mirror's records */
        state_move(SHARD_STATES, &shard->state, SHARD_LOADING);
        shard->load_began_ns = loop_clock_ns(shard->log.loop);
        shard->n_loaded = 0;
    }
    if (shard->state == SHARD_IDLE && shard_leads(shard)) {
        if (loop_is_spent(shard->log.loop)) {
            loop_defer(shard->log.loop, LOOP_NEXT, task);
            return;
        }
        shard_load(shard);
        loop_spend(shard->log.loop, shard->read.batches.len / LOAD_UNIT_BYTES);
    }
    if (shard->state == SHARD_LOADING && shard->is_at_end) {
        load_more(shard);
    }
    if (shard->state == SHARD_ACTIVE) {
        complete_waits(shard);
    }
}

static void shard_partition_changed(struct partition_watch *watch)
{
    struct coord_shard *shard = container_of(watch, struct coord_shard, watch);
    if (watch->partition == NULL) {
        shard_depose(shard); /* the replica goes, and its log */
    } else {
        loop_defer(shard->log.loop, LOOP_ADVANCE, &shard->look);
    }
}

/* ---- life -------------------------------------------------------------------------------------*/

struct coord_shard *shard_new(struct coord_topic *topic, struct partition *partition)
{
    struct coord_shard *shard = mem_zalloc(sizeof *shard);
    struct coord *coord = topic->coord;
    shard->topic = topic;
    shard->log = (struct coord_log){ .loop = coord->loop,
                                     .diag = coord->diag,
                                     .accounts = &coord->accounts,
                                     .work = &coord->work,
                                     .ops = &SHARD_LOG,
                                     .trusted_clock = coord->replicas->trusted_clock,
                                     .calls = &coord->calls,
                                     .meta = coord->meta,
                                     .producer_ids = &coord->producer_ids,
                                     .persister = &coord->persister };
    shard->watch.changed = shard_partition_changed;
    list_init(&shard->waits);
    list_init(&shard->piece);
    loop_task_init(&shard->look, shard_check_role);
    timer_init(&shard->timeout, coord->loop, shard_timed_out);
    timer_init(&shard->retry, coord->loop, shard_retry);
    batch_builder_init(&shard->builder);
    state_start(SHARD_STATES, &shard->state, SHARD_IDLE);
    shard_attach(shard, partition);
    return shard;
}

void shard_attach(struct coord_shard *shard, struct partition *partition)
{
    if (shard->watch.partition != partition) {
        partition_watch_stop(&shard->watch);
        unload(shard);
        partition_watch_start(partition, &shard->watch);
        loop_defer(shard->log.loop, LOOP_ADVANCE, &shard->look);
    }
}

void shard_free(struct coord_shard *shard)
{
    unload(shard);
    partition_watch_stop(&shard->watch);
    loop_task_cancel(&shard->look);
    batch_builder_release(&shard->builder);
    buf_release(&shard->header);
    free(shard);
}

const struct partition *coord_stalled_partition(const struct coord *coord, enum coord_kind kind,
                                                int32_t partition)
{
    enum { LONG_LOAD_S = 5 };
    const struct coord_shard *shard = coord->topics[kind].shards[partition];
    if (shard == NULL) {
        return NULL;
    }
    bool is_late = shard->has_failed ||
                   loop_now_ns(coord->loop) > shard->load_began_ns + LONG_LOAD_S * NS_PER_S;
    bool stalls = shard->state == SHARD_FAILED || (shard->state == SHARD_LOADING && is_late);
    return stalls ? shard->watch.partition : NULL;
}
