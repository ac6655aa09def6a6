/* Collects one batch for each partition. A flush commits the ranges of the batches, and then sends
 * one request to each leader. client/producer.h cannot do this job: it chooses its own batch limits
 * and sequences, and goes on after a rejected record. The requests have no subject, because only
 * sink_choose() may decide to send a batch again.
 *
 * What can go wrong: a leader changes, and gets the same bytes again; the target rejects a batch,
 * which ends the copy, so that no partition has a gap. */
#include "sink.h"

enum {
    SINK_BATCH_BYTES = 1 << 20,
    SINK_FLUSH_BYTES = 16 << 20,
    SINK_RECORD_OVERHEAD = 36, /* bytes of a record's lengths and deltas, at most */
    SINK_PRODUCE_VERSION = 12, /* the newest version that names topics */
    SINK_REPORT_MS = 5000,
    SINK_STALE_MS = 1000, /* after a slower commit, as with Ctrl-Z, a later run may have begun */
};

struct sink_batch {
    struct batch_builder builder;
    struct buf origins; /* int64_t, for each record */
    int64_t end;        /* the position after the last added record */
    bool is_replay;     /* has to reach the end of an earlier run's pending range */
    bool is_inherited;  /* an earlier run may have sent the sealed range */
    bool is_sealed;     /* is being sent */
    bool is_due;        /* still needs a request in the current attempt */
};

/* ---- sending ----------------------------------------------------------------------------------*/

static void sink_drop_batch(struct sink_batch *b)
{
    batch_builder_release(&b->builder);
    batch_builder_init(&b->builder);
    buf_release(&b->origins);
    b->is_sealed = false;
}

static void sink_seal(struct copy_sink *sink, int32_t partition)
{
    struct sink_batch *b = &sink->batches[partition];
    struct partition_progress *p = &sink->progress.partitions[partition];
    check(p->pending_end == 0 || b->end <= p->pending_end);
    b->is_inherited = p->pending_end > 0;
    p->pending_end = max_i64(p->pending_end, b->end);
    if (p->n_pending != b->builder.count) {
        p->n_earlier = p->n_pending;
        p->n_pending = b->builder.count;
    }
    p->is_dirty = b->is_sealed = true;
    b->builder.producer_id = p->producer_id;
    b->builder.producer_epoch = 0;
    b->builder.base_sequence = (int32_t)p->sequence;
    if ((int64_t)batch_builder_finish(&b->builder).len > sink->target.max_batch_bytes) {
        b->builder.codec = CODEC_ZSTD; /* the source may have accepted the record only compressed */
        batch_builder_finish(&b->builder);
    }
}

/* Begins a request with the due batches that have the same leader as partition `first`. */
static struct client_call *sink_request(struct copy_sink *sink, int32_t first, int32_t n_sealed)
{
    const struct copy_target *target = &sink->target;
    struct ctl *ctl = target->ctl;
    struct produce_request_topic *topic = ctl_items(ctl, 1, produce_request_topic);
    topic->name = text_of(target->name);
    topic->topic_id = target->id; /* an address or a name may meanwhile belong to another topic */
    topic->partitions = ctl_items(ctl, n_sealed, produce_request_partition);
    for (int32_t i = first; i < target->layout.n_partitions; i++) {
        if (sink->batches[i].is_due && target_leader(target, i) == target_leader(target, first)) {
            sink->batches[i].is_due = false;
            topic->partitions[topic->n_partitions++] = (struct produce_request_partition){
                .partition_index = i,
                .records = { .view = buf_bytes(&sink->batches[i].builder.out) },
            };
        }
    }
    struct produce_request *request = ctl_items(ctl, 1, produce_request);
    request->acks = -1;
    request->timeout_ms = ctl->admin.change_timeout_ms;
    request->topics = topic;
    request->n_topics = 1;
    struct client_call *call = ctl_items(ctl, 1, client_call);
    call->api = &wire_produce;
    call->request = request;
    call->max_version = uuid_is_zero(&target->id) ? SINK_PRODUCE_VERSION : 0;
    call->node = target_leader(target, first);
    call->arena = &ctl->admin.responses;
    client_begin(ctl->admin.client, call);
    return call;
}

static void sink_rejected(struct copy_sink *sink, const struct produce_response_partition *response)
{
    struct ctl *ctl = sink->target.ctl;
    const struct sink_batch *b = &sink->batches[response->partition_index];
    struct text why = response->error_message;
    int32_t index = response->n_record_errors > 0 ? response->record_errors->batch_index : -1;
    int64_t origin;
    if (index >= 0 && index < b->builder.count) {
        why = response->record_errors->message;
    } else {
        index = 0;
    }
    if (response->error == KAFKA_OUT_OF_ORDER_SEQUENCE_NUMBER) {
        why = text_of("another run of this command has written to the partition in the meantime");
    }
    memcpy(&origin, b->origins.data + (size_t)index * sizeof origin, sizeof origin);
    ctl_refused(ctl, "partition",
                arena_printf(&ctl->admin.arena, "%s-%d, at %s %lld of the source",
                             sink->target.name, response->partition_index, sink->origin_unit,
                             (long long)origin),
                response->error, why);
}

static void sink_written(struct copy_sink *sink, int32_t partition, int64_t offset)
{
    struct partition_progress *p = &sink->progress.partitions[partition];
    if (offset < p->offset) {
        ctl_fail(sink->target.ctl, CTL_FAILED,
                 "%s-%d has lost records, or was created again: start again with a new topic",
                 sink->target.name, partition);
    } else if (offset > p->offset && !sink->progress.is_shared) {
        ctl_fail(sink->target.ctl, CTL_FAILED,
                 "%s-%d: another producer has written at offset %lld. Start again with a "
                 "new topic, or accept that producer's records with --force",
                 sink->target.name, partition, (long long)p->offset);
    } else {
        sink->n_written += p->n_pending;
        progress_advance(p, offset, p->n_pending);
    }
    sink_drop_batch(&sink->batches[partition]);
}

/* Chooses the batches of an attempt, and returns the number of batches that were written already.
 * A retry cannot rely on the sequence alone: a broker expires a producer by the timestamps of
 * its records, which may be years old. A transient error replaces `*error`. */
static int32_t sink_choose(struct copy_sink *sink, bool is_retry, int16_t *error)
{
    int32_t n = 0;
    for (int32_t i = 0; i < sink->target.layout.n_partitions; i++) {
        if (!sink->batches[i].is_sealed || target_leader(&sink->target, i) < 0) {
            continue;
        }
        int64_t offset = -1;
        bool may_exist = is_retry || sink->batches[i].is_inherited;
        enum kafka_error searched =
            may_exist ? progress_find_pending(&sink->progress, i, &offset) : KAFKA_NONE;
        if (offset >= 0) {
            sink_written(sink, i, offset);
            n++;
        } else if (kafka_error_retriable(searched)) {
            *error = (int16_t)searched;
            break; /* each further search could wait for the same dead leader */
        } else {
            sink->batches[i].is_due = true;
        }
    }
    return n;
}

/* Returns the number of written batches. A transient error replaces `*error`. */
static int32_t sink_take_response(struct copy_sink *sink, const struct produce_response *response,
                                  int16_t *error)
{
    int32_t n = 0;
    for (int32_t k = 0; response->n_topics == 1 && k < response->topics->n_partitions; k++) {
        const struct produce_response_partition *from = &response->topics->partitions[k];
        int32_t i = from->partition_index;
        if (i < 0 || i >= sink->target.layout.n_partitions || !sink->batches[i].is_sealed) {
            continue;
        }
        if (from->error == KAFKA_NONE) {
            /* For a duplicate, the response has the batch's own timestamp. */
            if (from->log_append_time_ms >= 0 &&
                from->log_append_time_ms != sink->batches[i].builder.max_timestamp) {
                ctl_fail(sink->target.ctl, CTL_FAILED,
                         "%s now uses LogAppendTime, and has replaced timestamps: start again with "
                         "a new topic",
                         sink->target.name);
            }
            sink_written(sink, i, from->base_offset);
            n++;
        } else if (kafka_error_retriable(from->error)) {
            *error = from->error;
        } else {
            sink_rejected(sink, from);
        }
    }
    return n;
}

static bool sink_is_stale(const struct copy_sink *sink, uint64_t committed_ns)
{
    return loop_clock_ns(sink->target.ctl->admin.loop) - committed_ns > SINK_STALE_MS * NS_PER_MS;
}

static bool sink_send(struct copy_sink *sink, int32_t n_sealed)
{
    struct copy_target *target = &sink->target;
    struct ctl *ctl = target->ctl;
    struct polling polling = target_polling(target);
    if (!progress_commit(&sink->progress)) {
        return false;
    }
    for (bool is_retry = sink_is_stale(sink, polling.since_ns); n_sealed > 0; is_retry = true) {
        uint64_t committed_ns = loop_clock_ns(ctl->admin.loop);
        if (is_retry && !progress_commit(&sink->progress)) {
            return false;
        }
        int16_t error = KAFKA_LEADER_NOT_AVAILABLE;
        n_sealed -= sink_choose(sink, is_retry, &error);
        if (sink_is_stale(sink, committed_ns) && !progress_commit(&sink->progress)) {
            return false;
        }
        struct client_call **calls = /* after the commit, which may reset the arena */
            arena_zalloc_array(&ctl->admin.arena, (size_t)n_sealed, sizeof *calls);
        size_t n_calls = 0;
        for (int32_t i = 0; i < target->layout.n_partitions; i++) {
            if (sink->batches[i].is_due) {
                calls[n_calls++] = sink_request(sink, i, n_sealed);
            }
        }
        admin_wait(&ctl->admin);
        for (size_t i = 0; i < n_calls; i++) {
            if (calls[i]->error == 0) {
                n_sealed -= sink_take_response(sink, calls[i]->response, &error);
            } else {
                error = KAFKA_NETWORK_EXCEPTION;
            }
        }
        if (ctl->shell.code != CTL_OK ||
            (n_sealed > 0 && !target_retry(target, &polling, target->name, error))) {
            return false;
        }
    }
    return true;
}

static bool sink_flush(struct copy_sink *sink)
{
    struct ctl *ctl = sink->target.ctl;
    int32_t n_sealed = 0;
    for (int32_t i = 0; i < sink->target.layout.n_partitions; i++) {
        if (sink->batches[i].builder.count > 0 && !sink->batches[i].is_replay) {
            sink_seal(sink, i);
            n_sealed++;
        }
    }
    sink->n_buffered = 0;
    admin_reset(&ctl->admin);
    uint64_t now_ns = loop_clock_ns(ctl->admin.loop);
    if (now_ns >= sink->report_ns && ctl->shell.platform->has_terminal) {
        ctl_note(ctl, "%lld records so far", (long long)sink->n_written);
        sink->report_ns = now_ns + SINK_REPORT_MS * NS_PER_MS;
    }
    return sink_send(sink, n_sealed);
}

/* ---- collecting -------------------------------------------------------------------------------*/

/* If the source has lost the whole range, the range's sequence must not be used for other records:
 * the broker could take those records for a duplicate of the earlier run's batch. */
static void sink_end_replay(struct copy_sink *sink, int32_t partition)
{
    struct sink_batch *b = &sink->batches[partition];
    struct partition_progress *p = &sink->progress.partitions[partition];
    if (b->is_replay && b->builder.count == 0) {
        progress_advance(p, p->offset, 0);
        p->producer_id = sink->progress.producer_id;
        p->sequence = 0;
    }
    b->is_replay = false;
}

/* A record that the target is about to delete stops the copy, unless the user expects that. */
static bool sink_admit_expired(struct copy_sink *sink, const struct sink_record *record)
{
    const struct copy_target *target = &sink->target;
    struct ctl *ctl = target->ctl;
    int64_t expected_ms = target->layout.retention_ms;
    sink->expired_below_ms = 0;
    if (expected_ms >= 0 && expected_ms <= target->retention_ms) {
        ctl_note(
            ctl,
            "warning: records are older than the retention.ms of %s, and may be deleted within "
            "minutes. To keep them: %s",
            target->name,
            ctl_offer(ctl, "`chronikctl topic alter {topics} retention.ms=-1`",
                      .topic = text_of(target->name)));
        return true;
    }
    ctl_fail(ctl, CTL_FAILED,
             "the record at %s %lld is older than the retention.ms of %s, and would soon be "
             "deleted. To accept that, add retention.ms=%lld. To keep such records, first run: %s",
             sink->origin_unit, (long long)record->origin, target->name,
             (long long)target->retention_ms,
             ctl_offer(ctl, "`chronikctl topic alter {topics} retention.ms=-1`",
                       .topic = text_of(target->name)));
    return false;
}

static size_t sink_record_len(const struct record *r)
{
    return r->key.len + r->value.len + r->headers.len + SINK_RECORD_OVERHEAD;
}

/* Skipped records count too, because a flush keeps the session alive. */
bool sink_count(struct copy_sink *sink, const struct record *record)
{
    if (sink->n_buffered >= min_u64(sink->memory / 8, SINK_FLUSH_BYTES) && !sink_flush(sink)) {
        return false;
    }
    sink->n_buffered += sink_record_len(record);
    return true;
}

bool sink_add(struct copy_sink *sink, const struct sink_record *record)
{
    check(record->partition >= 0 && record->partition < sink->target.layout.n_partitions);
    struct sink_batch *b = &sink->batches[record->partition];
    const struct partition_progress *p = &sink->progress.partitions[record->partition];
    const struct record *r = &record->record;
    size_t len = sink_record_len(r);
    if (!sink_count(sink, r)) {
        return false;
    }
    if (record->position < max_i64(p->next, b->end)) {
        return true;
    }
    if (r->timestamp >= 0 && r->timestamp < sink->expired_below_ms &&
        !sink_admit_expired(sink, record)) {
        return false;
    }
    /* A codec may enlarge the records. */
    int64_t limit = min_i64(SINK_BATCH_BYTES, sink->target.max_batch_bytes / 4 * 3) - BATCH_HEADER;
    bool is_full = b->is_replay
                       ? record->position >= p->pending_end
                       : b->builder.count > 0 && (int64_t)(b->builder.payload.len + len) > limit;
    if (is_full) {
        sink_end_replay(sink, record->partition);
        if (!sink_flush(sink)) {
            return false;
        }
    }
    if (b->builder.count == 0) {
        b->builder.codec = record->codec;
    }
    batch_builder_add(&b->builder, r->timestamp, r->key, r->value, r->headers, r->n_headers);
    buf_put(&b->origins, &record->origin, sizeof record->origin);
    b->end = record->position + 1;
    return true;
}

bool sink_open(struct copy_sink *sink, uint64_t source_id)
{
    struct copy_target *target = &sink->target;
    struct loop *loop = target->ctl->admin.loop;
    struct rights needed = { .n = 0 };
    if (!target_prepare(target)) {
        return false;
    }
    progress_init(&sink->progress, target, source_id);
    rights_add(&target->ctl->admin, &needed, ACL_GROUP, text_of(sink->progress.group), ACL_READ);
    if (!target_open(target, &needed) || !progress_load(&sink->progress) ||
        !target_read_settings(target) || !progress_commit(&sink->progress) ||
        !target_suspend(target)) {
        progress_close(&sink->progress);
        target_close(target);
        return false;
    }
    if (target->is_compacted && sink->progress.has_foreign &&
        !args_has(&target->ctl->args, FLAG_MERGE)) {
        ctl_note(target->ctl,
                 "warning: %s is compacted, and has other records. Each copied record replaces the "
                 "value of its key, even a newer value or a deletion. To keep those, use "
                 "chronikctl topic copy with --merge instead of --force.",
                 target->name);
    }
    sink->batches = arena_zalloc_array(&target->ctl->shell.line,
                                       (size_t)target->layout.n_partitions, sizeof *sink->batches);
    for (int32_t i = 0; i < target->layout.n_partitions; i++) {
        batch_builder_init(&sink->batches[i].builder);
        sink->batches[i].is_replay = sink->progress.partitions[i].pending_end > 0;
    }
    if (target->retention_ms >= 0) {
        sink->expired_below_ms = loop_wall_ms(loop) - target->retention_ms;
    }
    sink->report_ns = loop_clock_ns(loop) + SINK_REPORT_MS * NS_PER_MS;
    return true;
}

void sink_close(struct copy_sink *sink)
{
    struct copy_target *target = &sink->target;
    struct ctl *ctl = target->ctl;
    for (int32_t i = 0; ctl->shell.code == CTL_OK && i < target->layout.n_partitions; i++) {
        sink_end_replay(sink, i);
    }
    /* The settings stay suspended after a failure, because a later run may be writing. */
    if (ctl->shell.code == CTL_OK && sink_flush(sink) && target_refresh(target) &&
        progress_commit(&sink->progress) && target->suspended != 0 && target_restore(target)) {
        progress_commit(&sink->progress);
    }
    progress_close(&sink->progress);
    target_close(target);
    for (int32_t i = 0; i < target->layout.n_partitions; i++) {
        sink_drop_batch(&sink->batches[i]);
    }
    if (ctl->shell.code != CTL_OK) {
        ctl_note(ctl, "%s is incomplete. Remove the cause, and repeat the command to continue.",
                 target->name);
        return;
    }
    output_text(&ctl->output, text_of(target->name));
    output_number(&ctl->output, sink->n_written);
    output_text(&ctl->output, text_of(sink->progress.group));
}
