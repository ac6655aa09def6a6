/* What the leader of a partition appends: batches of producers and of the broker itself, and the
 * markers that end transactions.
 *
 * The happy path: the handler has validated the batch; partition_produce() asks the producer state
 * whether it is new, appends it, and parks the produce in offset order, until partition.c has moved
 * the high watermark past it.
 *
 * A retried batch that is in the log already is parked on the original's offsets: it is
 * acknowledged when, and only when, the original is (rule 11). */
#include <chronik/meta/features.h>
#include <chronik/replica/mirrored.h>
#include <chronik/replica/refusals.h>
#include <chronik/replica/remote.h>
#include <chronik/replica/replicas.h>

#include <chronik/meta/meta.h>
#include <chronik/storage/producers.h>
#include <errno.h>

/* ---- producing --------------------------------------------------------------------------------*/

static enum produce_outcome partition_refuse(struct produce *produce, enum kafka_error error,
                                             const char *message)
{
    produce->error = error;
    produce->message = message;
    return PRODUCE_DONE;
}

/* Parks in offset order. Only a duplicate can belong before others that already wait. */
static void park(struct list *waits, struct produce *produce)
{
    struct list *at = waits->prev;
    while (at != waits &&
           container_of(at, struct produce, link)->last_offset > produce->last_offset) {
        at = at->prev;
    }
    list_insert_after(at, &produce->link);
}

static enum produce_outcome wait_or_answer(struct partition *p, struct produce *produce)
{
    bool all = produce->acks < 0;
    int64_t end = all ? p->high_watermark : log_durable_end(p->log);
    produce->error = KAFKA_NONE;
    if (produce->acks == 0 || produce->last_offset < end) {
        return PRODUCE_DONE;
    }
    park(all ? &p->committed_waits : &p->durable_waits, produce);
    return PRODUCE_WAITS;
}

enum kafka_error partition_check_append(const struct partition *p, bool committed)
{
    enum kafka_error error = partition_check_leader(p, -1);
    if (error == KAFKA_NONE && !replicas_hold_lease(p->replicas)) {
        error = KAFKA_NOT_LEADER_OR_FOLLOWER;
    }
    if (error == KAFKA_NONE && remote_refuses_appends(p->remote)) {
        error = KAFKA_KAFKA_STORAGE_ERROR;
    }
    if (error == KAFKA_NONE && committed && (!isr_is_large_enough(p) || isr_is_blocked(p))) {
        error = KAFKA_NOT_ENOUGH_REPLICAS;
    }
    return error;
}

static int append_batch(struct partition *p, const struct batch *batch, bool urgent,
                        struct log_append *ret)
{
    *ret = (struct log_append){
        .batches = batch->raw,
        .leader_epoch = p->leader_epoch,
        .mode = APPEND_ASSIGN,
        .urgent = urgent,
        .log_append_ms = p->topic->config.log_append_time ? loop_wall_ms(p->replicas->loop) : -1,
    };
    int result = log_append(p->log, ret);
    p->topic->traffic.written_ns = loop_now_ns(p->replicas->loop);
    if (result == 0 &&
        !list_empty(&p->watches)) { /* without watches, nothing happens until it is durable */
        partition_appended(p);
    }
    return result;
}

/* Appends one of the broker's own batches, which may use the reserved room. */
static enum kafka_error append_own(struct partition *p, const struct batch *batch,
                                   struct log_append *ret)
{
    enum kafka_error error = partition_check_append(p, true);
    if (error == KAFKA_NONE && batch->producer_id >= 0) {
        const struct producer_scope scope = { .start = mirrored_own_start(p) };
        error = standing_error(producers_match(log_producers(p->log), scope, batch).standing);
    }
    if (error != KAFKA_NONE) {
        return error;
    }
    switch (append_batch(p, batch, true, ret)) {
    case 0:
        return KAFKA_NONE;
    case -EAGAIN:
    case -ENOSPC:
        return KAFKA_THROTTLING_QUOTA_EXCEEDED;
    case -EFBIG:
        return KAFKA_MESSAGE_TOO_LARGE;
    default:
        return KAFKA_KAFKA_STORAGE_ERROR;
    }
}

enum kafka_error partition_append(struct partition *p, const struct batch *batch,
                                  int64_t *ret_base_offset)
{
    struct log_append append;
    enum kafka_error error =
        mirrored_is_read_only(p) ? KAFKA_NOT_ENOUGH_REPLICAS : append_own(p, batch, &append);
    if (error == KAFKA_NONE) {
        *ret_base_offset = append.base_offset;
    }
    return error;
}

/* ---- transactions -----------------------------------------------------------------------------*/

bool partition_admits(struct partition *p, int64_t producer_id, int16_t epoch,
                      struct txn_permit *permit)
{
    const struct producers *producers = log_producers(p->log);
    uint32_t n_markers = producers_markers(producers, producer_id);
    if (producers_in_txn(producers, producer_id, epoch) ||
        (permit->given && uuid_equal(&permit->topic_id, &p->topic->id) &&
         permit->leader_epoch == p->leader_epoch && permit->n_markers == n_markers)) {
        return true;
    }
    *permit = (struct txn_permit){ .topic_id = p->topic->id,
                                   .leader_epoch = p->leader_epoch,
                                   .n_markers = n_markers };
    return false;
}

/* Returns true for a delayed marker that would end the producer's next transaction. */
static bool is_late(const struct partition *p, const struct txn_marker *marker)
{
    return marker->raised && p->role == PARTITION_LEADER &&
           producers_in_txn(log_producers(p->log), marker->producer_id, marker->epoch);
}

enum produce_outcome partition_end_txn(struct partition *p, const struct txn_marker *marker,
                                       struct produce *produce)
{
    struct batch_builder builder;
    struct log_append append;
    struct batch batch;
    if (!mirrored_takes_markers(p)) {
        return partition_refuse(produce, mirrored_drop_marker(p), NULL);
    }
    batch_builder_init(&builder);
    builder.producer_id = marker->producer_id;
    builder.producer_epoch = marker->epoch;
    struct bytes bytes = batch_build_marker(&builder, marker->committed, marker->coordinator_epoch,
                                            loop_wall_ms(p->replicas->loop));
    check(batch_parse(bytes, &batch) == KAFKA_NONE);
    enum kafka_error error =
        is_late(p, marker) ? KAFKA_INVALID_PRODUCER_EPOCH : append_own(p, &batch, &append);
    batch_builder_release(&builder);
    if (error != KAFKA_NONE) {
        return partition_refuse(produce, error, NULL);
    }
    produce->acks = -1;
    produce->last_offset = append.last_offset;
    return wait_or_answer(p, produce);
}

/* ---- producers' batches -----------------------------------------------------------------------*/

/* Compaction drops the last batches of an expired producer, and may keep earlier ones. A replica
 * that copies such a log takes those for the last, and would see a gap where there is none. A batch
 * of this leader epoch was not copied. */
static bool partition_has_outdated_producer(struct partition *p, int64_t producer_id)
{
    const struct replicas *r = p->replicas;
    struct config_layers config = config_layers_of(meta_image(r->meta), r->node_id, r->file);
    int64_t expiration_ms = config_number(&config, SETTING_PRODUCER_ID_EXPIRATION_MS);
    return p->topic->config.log.compact &&
           producers_is_idle_since(log_producers(p->log), producer_id,
                                   loop_wall_ms(r->loop) - expiration_ms, p->epoch_start);
}

/* Returns the offset below which the batches were written to a deleted topic (rule 11). A log that
 * ends below that offset has given up the bucket's records, and assigns their offsets again. When
 * such a log reaches that offset, the batches of the current leader epoch still count. */
static int64_t partition_sequence_start(const struct partition *p)
{
    if (!p->topic->has_inherited_objects ||
        image_level(meta_image(p->replicas->meta)) < LEVEL_OF_MOVING_IN) {
        return 0;
    }
    const struct image_topic *topic =
        image_topic_by_id(meta_image(p->replicas->meta), &p->topic->id);
    int64_t start =
        topic != NULL && p->index < topic->n_restored_ends ? topic->restored_ends[p->index] : 0;
    return start <= log_end(p->log) ? min_i64(start, p->epoch_start) : 0;
}

struct producer_match partition_match(struct partition *p, const struct batch *batch)
{
    const struct producer_scope scope = { mirrored_own_start(p), partition_sequence_start(p) };
    return producers_match(log_producers(p->log), scope, batch);
}

static struct text produce_principal(const struct produce *produce)
{
    return produce->user != NULL ? account_principal(*produce->user) : TEXT_NULL;
}

static struct sequence_facts partition_collect_facts(struct partition *p, struct produce *produce,
                                                     enum batch_standing standing)
{
    const struct batch *b = produce->batch;
    struct sequence_facts facts = {
        .standing = standing,
        .lacks_permit = (b->attributes & BATCH_TRANSACTIONAL) != 0 &&
                        !partition_admits(p, b->producer_id, b->producer_epoch, &produce->permit),
    };
    if (standing == STANDING_NEXT) {
        return facts; /* no other fact affects the verdict */
    }
    uint64_t leading_ns = loop_now_ns(p->replicas->loop) - p->epoch_start_ns;
    facts.family = produce->family;
    facts.is_outdated = partition_has_outdated_producer(p, b->producer_id);
    bool is_next_after_refusal = refusals_precede(p, b);
    facts.follows_refusal = is_next_after_refusal || refusals_await_rewind(p, b);
    facts.follows_wait = is_next_after_refusal && log_has_refused_producers(p->log);
    facts.follows_failover = p->leader_epoch > 0 && leading_ns < ms_to_ns(PRODUCER_RETRY_MS);
    facts.predates_failback = produce->since_ns < p->failback_ns;
    facts.is_rewind = produce->is_rewind;
    facts.is_unanswered = produce->acks == 0;
    facts.from_zero = produce->from_zero;
    facts.is_handing_over = !partition_is_sure(p);
    facts.lacks_room = standing_is_stranger(standing) &&
                       !log_make_room_for_producer(p->log, produce_principal(produce));
    return facts;
}

static enum produce_outcome partition_accept(struct partition *p, struct produce *produce)
{
    struct log_append append;
    int result = append_batch(p, produce->batch, false, &append);
    if (result == -EAGAIN) {
        return append.yields ? PRODUCE_YIELDS : PRODUCE_NO_ROOM;
    }
    if (result == -EFBIG) {
        return partition_refuse(produce, KAFKA_MESSAGE_TOO_LARGE,
                                "the batch is larger than the journal can hold");
    }
    if (result != 0) {
        return partition_refuse(produce, KAFKA_KAFKA_STORAGE_ERROR,
                                result == -ENOSPC ? "the disk is full" : NULL);
    }
    produce->base_offset = append.base_offset;
    produce->last_offset = append.last_offset;
    produce->log_append_ms = append.log_append_ms;
    return wait_or_answer(p, produce);
}

enum produce_outcome partition_produce(struct partition *p, struct produce *produce)
{
    const struct batch *b = produce->batch;
    produce->base_offset = produce->last_offset = produce->log_append_ms = -1;
    produce->message = NULL;
    enum kafka_error error = partition_check_append(p, produce->acks < 0);
    if (error != KAFKA_NONE) {
        if (p->log != NULL) {
            log_note_retry(p->log, b->producer_id);
        }
        return partition_refuse(produce, error, NULL);
    }
    if (p->was_mirrored && mirrored_is_read_only(p)) {
        return partition_refuse(produce, KAFKA_NOT_ENOUGH_REPLICAS,
                                "the partition takes writes once its mirror has stopped");
    }
    const struct producer_match match = partition_match(p, b);
    const struct sequence_facts facts = partition_collect_facts(p, produce, match.standing);
    switch (sequence_judge(&facts)) {
    case SEQUENCE_APPEND:
        break;
    case SEQUENCE_DUPLICATE:
        log_note_retry(p->log, b->producer_id);
        produce->base_offset = match.base_offset;
        produce->last_offset = match.last_offset;
        produce->log_append_ms = p->topic->config.log_append_time ? match.timestamp : -1;
        return wait_or_answer(p, produce);
    case SEQUENCE_VERIFY:
        return PRODUCE_NEEDS_PERMIT;
    case SEQUENCE_REWIND:
        refusals_add_rewind(p, b);
        produce->follows_gap = true;
        return partition_refuse(produce, KAFKA_NOT_LEADER_OR_FOLLOWER,
                                "an earlier batch may be missing: retry from the oldest batch");
    case SEQUENCE_WAIT: /* every client retries this error, without looking for another leader */
        if (facts.lacks_room) {
            log_refuse_producer(p->log);
        }
        return partition_refuse(produce, KAFKA_NOT_ENOUGH_REPLICAS,
                                "the leader has no memory for another idempotent producer");
    case SEQUENCE_GAP:
        produce->follows_gap = true;
        return partition_refuse(produce, KAFKA_OUT_OF_ORDER_SEQUENCE_NUMBER, NULL);
    case SEQUENCE_REFUSE:
        return partition_refuse(produce, standing_error(match.standing), NULL);
    }
    if (match.standing != STANDING_NEXT) {
        refusals_remove(p, b);
    }
    enum produce_outcome outcome = partition_accept(p, produce);
    if (standing_is_stranger(match.standing)) {
        log_attribute_producer(p->log, b->producer_id, produce_principal(produce));
    }
    return outcome;
}

enum kafka_error partition_produce_cancel(struct partition *p, struct produce *produce)
{
    list_remove(&produce->link);
    return produce->acks < 0 && !isr_is_large_enough(p) ? KAFKA_NOT_ENOUGH_REPLICAS_AFTER_APPEND
                                                        : KAFKA_REQUEST_TIMED_OUT;
}
