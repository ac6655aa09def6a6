/* Copies a stray log to a partition (chronik/replica/stray_copy.h).
 *
 * The happy path: a job reads a piece; the leader appends it in its own epoch, and followers get
 * it like any batch. After the last piece the open transactions get their markers, since no
 * coordinator knows their new ids, and the log start moves to that of the stray log. The
 * transactions of a displaced topic stay open, because their coordinators end them
 * (chronik/meta/displaced.h).
 *
 * A gap in the source may have held markers, and a producer's next marker would then decide two
 * transactions. So the batches after a gap get other producer ids, and the transactions before it
 * stay open until they are aborted. The log itself remembers a gap for later steps and leaders: the
 * gap's last offset gets an empty batch, which opens a transaction of its own.
 *
 * Whether a log is damaged depends on that log alone, so a repeated run and a comparison refuse
 * what the first run has refused. The tool drops logs only if no step has done so.
 *
 * A hole that compaction has left is no gap, because compaction removes no needed marker. Between
 * two files, only the note's count of files tells such a hole from a lost file. Without a count,
 * the step reports the hole. */
#include <chronik/replica/stray_copy.h>

#include "marker_search.h"

#include <chronik/base/map.h>
#include <chronik/meta/displaced.h>
#include <chronik/meta/hidden.h>
#include <chronik/meta/kept.h>
#include <chronik/meta/meta.h>
#include <chronik/meta/mirror.h>
#include <chronik/meta/stray_restore.h>
#include <chronik/replica/hidden.h>
#include <chronik/replica/kept_range.h>
#include <chronik/replica/replicas.h>
#include <chronik/storage/producers.h>
#include <chronik/replica/mirrored.h>
#include <chronik/wire/batch_compare.h>
#include <chronik/wire/batch_slice.h>
#include <errno.h>

static void stray_copy_finish(struct stray_copy *copy, enum kafka_error error)
{
    struct stray_read *piece = &copy->piece;
    if (copy->is_hidden) { /* the next read begins after the batches that the step has taken */
        struct bytes rest = buf_bytes(&piece->batches);
        for (struct batch b; piece->position > 0 && batches_next(&rest, &b);) {
            piece->segment = batch_last_offset(&b) + 1;
            piece->position -= min_u64(piece->position, b.raw.len);
        }
    }
    buf_release(&piece->batches);
    copy->done(copy, error);
}

/* Moves the position past `len` bytes of the piece. */
static void stray_copy_advance(struct stray_copy *copy, size_t len)
{
    copy->piece.position += len > 0 && copy->slice.source_len > 0 ? copy->slice.source_len : len;
}

/* Returns true if the partition gets the log of a deleted topic, and not single logs or records. */
static bool stray_copy_undeletes(const struct partition *p)
{
    return image_topic_is_undeletion(
        image_topic_by_id(meta_image(p->replicas->meta), &p->topic->id));
}

static bool stray_copy_keeps_txns(const struct partition *p)
{
    return p->topic->kind == TOPIC_KIND_RESTORING &&
           displacement_has_made(meta_image(p->replicas->meta), log_topic_id(p->log));
}

/* Returns the offset below which a topic that is being restored has its records from the bucket. */
static int64_t stray_copy_bucket_end(const struct partition *p)
{
    const struct image_partition *state = partition_metadata(p);
    bool has_range = state != NULL && image_remote_is_on(state->remote) && stray_copy_undeletes(p);
    return has_range ? state->remote->end : 0;
}

/* Returns the first offset that the target needs from the source. The target uploads what has been
 * copied, so the bucket's present end could hide a gap from a repeated run. */
static int64_t stray_copy_first_needed(const struct stray_copy *copy, const struct partition *p)
{
    const struct image_topic *target =
        image_topic_by_id(meta_image(copy->replicas->meta), &copy->topic_id);
    int64_t from = copy->continues_bucket ? stray_copy_bucket_end(p) : 0;
    if (target != NULL && p->index < target->n_restored_ends) {
        from = min_i64(from, target->restored_ends[p->index]);
    }
    return max_i64(from, copy->start);
}

static int64_t stray_copy_gap_producer(int64_t offset)
{
    return INT64_MAX - (int64_t)((uint64_t)offset % STRAY_PRODUCER_IDS);
}

/* Returns the offset of the last gap whose transaction is open, or -1. A gap in the bucket is that
 * of an earlier restore. */
static int64_t stray_copy_last_gap(const struct partition *p)
{
    size_t n_open;
    struct producer_txn *open = producers_txns(log_producers(p->log), &n_open);
    int64_t gap = -1;
    for (size_t i = 0; i < n_open; i++) {
        if (open[i].producer_id == stray_copy_gap_producer(open[i].first) &&
            open[i].first >= stray_copy_bucket_end(p)) {
            gap = open[i].first;
        }
    }
    free(open);
    return gap;
}

/* Returns what is added to the producer ids after that gap. */
static uint64_t stray_copy_shift(int64_t gap)
{
    return gap >= 0 ? hash_u64(0, (uint64_t)gap) : 0;
}

/* The producer ids may be of another history, and in use again: the first batch of their new owner
 * would pass for a duplicate. Transactions need an id, and get one that is never allocated.
 * Only a transaction that has begun in the bucket or in a displaced topic keeps its id, and only up
 * to the first gap. */
static void stray_copy_stamp(struct buf *batches, const struct partition *p)
{
    size_t n_open;
    struct producer_txn *open = producers_txns(log_producers(p->log), &n_open);
    int64_t gap = stray_copy_last_gap(p);
    bool keeps_ids = stray_copy_undeletes(p) && gap < 0;
    uint64_t shift = stray_copy_shift(gap);
    bool keeps_txns = keeps_ids && stray_copy_keeps_txns(p);
    struct batch b;
    for (struct bytes rest = buf_bytes(batches); batches_next(&rest, &b);) {
        uint8_t *raw = batches->data + (b.raw.data - batches->data);
        int64_t unused =
            PRODUCER_ID_MAX + 1 + (int64_t)(((uint64_t)b.producer_id + shift) % STRAY_PRODUCER_IDS);
        batch_stamp(raw, b.base_offset, p->leader_epoch);
        bool continues = keeps_txns && (b.attributes & BATCH_TRANSACTIONAL) != 0 &&
                         b.producer_id <= PRODUCER_ID_MAX;
        for (size_t i = 0; i < n_open && keeps_ids; i++) {
            continues |= open[i].producer_id == b.producer_id;
        }
        if (b.producer_id >= 0 && !continues) {
            batch_stamp_producer(raw, b.attributes & BATCH_TRANSACTIONAL ? unused : -1);
        }
    }
    free(open);
}

/* ---- comparing --------------------------------------------------------------------------------*/

/* The producer is not compared, since stray_copy_stamp() depends on the log's state. */
static bool stray_copy_is_same(const struct batch *a, const struct batch *b)
{
    if (b->count == 0 && batch_is_reset(a)) { /* stray_copy_avoid_reset() */
        return a->base_offset == b->base_offset;
    }
    return a->base_offset == b->base_offset && a->raw.len == b->raw.len &&
           a->attributes == b->attributes && a->max_timestamp == b->max_timestamp &&
           memcmp(a->raw.data + BATCH_HEADER, b->raw.data + BATCH_HEADER,
                  a->raw.len - BATCH_HEADER) == 0;
}

/* Returns true if the batches overlap, and may be different slices of one batch. */
static bool stray_copy_is_other_slice(const struct batch *a, const struct batch *b)
{
    return (a->base_offset != b->base_offset || a->last_offset_delta != b->last_offset_delta) &&
           a->base_offset <= batch_last_offset(b) && b->base_offset <= batch_last_offset(a) &&
           a->base_timestamp == b->base_timestamp;
}

static void stray_copy_compare(struct log_read *read, int error)
{
    struct stray_copy *copy = container_of(read, struct stray_copy, read);
    struct buf found = { 0 };
    if (read->batches.len > 0) {
        chain_copy(&read->batches, buf_reserve(&found, read->batches.len));
        found.len = read->batches.len;
    }
    chain_release(&read->batches);

    struct bytes of_stray = buf_bytes(&copy->piece.batches), of_log = buf_bytes(&found);
    struct batch a, b;
    bool is_same = true, is_slice = false;
    while (is_same && !is_slice && batches_next(&of_stray, &a) && batches_next(&of_log, &b)) {
        is_slice = copy->series_start >= 0 && stray_copy_is_other_slice(&a, &b);
        is_same = is_slice || stray_copy_is_same(&a, &b);
        stray_copy_advance(copy, a.raw.len);
    }
    buf_release(&found);
    if (error != 0 && error != -EAGAIN) {
        stray_copy_finish(copy, KAFKA_KAFKA_STORAGE_ERROR);
    } else {
        stray_copy_finish(copy, is_same ? KAFKA_NONE : KAFKA_INVALID_RECORD);
    }
}

static void stray_copy_read_log(struct stray_copy *copy, struct partition *p, int64_t offset)
{
    if (offset < log_start_offset(p->log)) {
        stray_copy_finish(copy, KAFKA_INVALID_RECORD);
        return;
    }
    copy->read = (struct log_read){ .offset = offset,
                                    .below = p->high_watermark,
                                    .max_bytes = copy->piece.batches.len,
                                    .at_least_one = true,
                                    .done = stray_copy_compare };
    int error = offset < p->high_watermark ? log_read(p->log, &copy->read) : -EAGAIN;
    if (error != -EINPROGRESS) {
        stray_copy_compare(&copy->read, error);
    }
}

/* ---- appending --------------------------------------------------------------------------------*/

/* `len` bytes of the piece are from the stray log. */
static enum kafka_error stray_copy_append(struct stray_copy *copy, struct partition *p, size_t len)
{
    struct log_append append = { .batches = buf_bytes(&copy->piece.batches),
                                 .is_paced = true,
                                 .history_end = INT64_MAX,
                                 .log_append_ms = -1 };
    int error = log_append(p->log, &append);
    if (error == 0) {
        stray_copy_advance(copy, len);
        partition_appended(p);
    }
    return error == 0 || error == -EAGAIN ? KAFKA_NONE : KAFKA_KAFKA_STORAGE_ERROR;
}

/* Replaces `out` by an empty batch. */
static void stray_copy_put_empty(const struct partition *p, int64_t offset, struct buf *out)
{
    buf_clear(out);
    batch_put_empty(0, out);
    batch_stamp(out->data, offset, p->leader_epoch);
}

/* Replaces `out` by the batch that stands for a gap at which a transaction is open. */
static void stray_copy_put_gap(const struct partition *p, int64_t offset, struct buf *out)
{
    const struct bytes none = bytes_of(NULL, 0);
    struct batch_builder builder;
    batch_builder_init(&builder);
    builder.attributes = BATCH_TRANSACTIONAL;
    builder.producer_id = stray_copy_gap_producer(offset);
    builder.producer_epoch = 0;
    batch_builder_add(&builder, -1, none, none, none, 0);
    buf_clear(out);
    buf_put(out, batch_builder_finish(&builder).data, BATCH_HEADER);
    batch_builder_release(&builder);
    batch_seal_excerpt(out, 0);
    batch_stamp(out->data, offset, p->leader_epoch);
}

/* A mirror's producer reset would end the open transactions without aborting them. So the piece is
 * cut before a reset, and a reset at its beginning becomes an empty batch. Returns the number of
 * the source's bytes that the piece then stands for. */
static size_t stray_copy_avoid_reset(const struct partition *p, struct buf *batches)
{
    size_t len = 0;
    struct batch b;
    for (struct bytes rest = buf_bytes(batches); batches_next(&rest, &b); len += b.raw.len) {
        if (batch_is_reset(&b)) {
            batches->len = len;
            break;
        }
    }
    if (len == 0) {
        stray_copy_put_empty(p, b.base_offset, batches);
        return b.raw.len;
    }
    return len;
}

/* Returns true if the batches lack a record at any of their offsets from `from` on. */
static bool stray_copy_sees_holes(struct bytes batches, int64_t from)
{
    struct batch b;
    for (; batches_next(&batches, &b); from = batch_last_offset(&b) + 1) {
        if (b.base_offset > from || b.count <= b.last_offset_delta) {
            return true;
        }
    }
    return false;
}

/* Returns true if offsets before the piece lie between two files of the source. */
static bool stray_copy_follows_hole(const struct stray_copy *copy, const struct partition *p)
{
    int64_t from = stray_copy_first_needed(copy, p);
    return copy->piece.file_boundary > max_i64(from, copy->series_start >= 0 ? log_end(p->log) : 0);
}

/* Returns true if a file is missing before the piece. Unless the source lacks files, a hole between
 * two files proves that only in a log without other holes: Apache Kafka compacts the end of a
 * segment away, and a follower or a mirror names a segment after its first batch. The topic's
 * policy may be unknown or have changed, so the holes in the piece count too. */
static bool stray_copy_lacks_file(const struct stray_copy *copy, const struct partition *p)
{
    const struct stray_read *piece = &copy->piece;
    return piece->batches.len > 0 && stray_copy_follows_hole(copy, p) &&
           (piece->lacks_files ||
            (!copy->may_have_holes &&
             !stray_copy_sees_holes(buf_bytes(&piece->batches), piece->file_boundary)));
}

/* Returns true if a marker may be missing before the piece, although no damage is proved. Between
 * the files of a compacted source, holes are normal. At the source's end, every hole counts. */
static bool stray_copy_may_lack_marker(const struct stray_copy *copy, const struct partition *p)
{
    bool is_normal = copy->may_have_holes && copy->piece.batches.len > 0;
    return copy->piece.may_follow_gap || copy->start > log_end(p->log) ||
           (copy->series_start >= 0 && !is_normal && stray_copy_follows_hole(copy, p));
}

/* Appends the piece, which begins at the offset `next`. After a gap, the step only records that
 * gap. Its empty batch also keeps a later restore from taking the hole for a missing file. */
static enum kafka_error stray_copy_extend(struct stray_copy *copy, struct partition *p,
                                          int64_t next)
{
    struct stray_read *piece = &copy->piece;
    int64_t end = log_end(p->log);
    bool has_open = log_first_open_txn(p->log) != INT64_MAX;
    int64_t from = has_open ? end : max_i64(end, copy->start);
    bool may_lack = piece->has_skipped ||
                    (piece->file_boundary > end && stray_copy_lacks_file(copy, p)) ||
                    (has_open && stray_copy_may_lack_marker(copy, p));
    if (!may_lack || from >= next) {
        return stray_copy_append(
            copy, p, has_open ? stray_copy_avoid_reset(p, &piece->batches) : piece->batches.len);
    }
    if (has_open) {
        stray_copy_put_gap(p, next - 1, &piece->batches);
    } else {
        stray_copy_put_empty(p, next - 1, &piece->batches);
    }
    copy->has_hole = false;
    enum kafka_error error = stray_copy_append(copy, p, 0);
    if (log_end(p->log) > end) {
        copy->gap_start = from;
        copy->gap_end = next;
    } else { /* the next step has to meet the gap again */
        piece->segment = copy->from_segment;
        piece->position = copy->from_position;
    }
    return error;
}

/* ---- concluding -------------------------------------------------------------------------------*/

/* The search for the earliest transaction that has to be ended. */
struct stray_txn {
    int64_t from;      /* the bucket tells how earlier transactions have ended */
    bool spares_known; /* the coordinators end the transactions whose ids they know */
    struct producer_state found;
};

static void stray_copy_find_txn(void *arg, const struct producer_state *state)
{
    struct stray_txn *txn = arg;
    if (state->txn_first_offset >= txn->from &&
        state->txn_first_offset < txn->found.txn_first_offset &&
        (!txn->spares_known || state->producer_id > PRODUCER_ID_MAX)) {
        txn->found = *state;
    }
}

/* Hides the records that the deleted topic had hidden. Returns true when that is done. */
static bool stray_copy_hide_again(const struct stray_copy *copy, struct partition *p)
{
    const struct image *image = meta_image(copy->replicas->meta);
    const struct image_topic *target = image_topic_by_id(image, &copy->topic_id);
    const struct image_topic *deleted =
        target != NULL ? image_kept_topic(image, &target->restored_from) : NULL;
    if (deleted == NULL || p->index >= deleted->n_partitions) {
        return true;
    }
    int64_t end =
        min_i64(hidden_end(image_hidden_of(&deleted->partitions[p->index])), p->high_watermark);
    if (end > log_visible_start(p->log)) {
        kept_trim_records(p, end);
    }
    return partition_deleted_end(p) >= end;
}

/* The result has the first offset INT64_MAX if no transaction from that offset on is left. */
static struct producer_state stray_copy_first_txn(const struct stray_copy *copy,
                                                  const struct partition *p, int64_t from)
{
    struct stray_txn txn = {
        .from = max_i64(from, stray_copy_bucket_end(p)),
        .spares_known = stray_copy_keeps_txns(p) && !copy->skips_damage, /* no marker is lost */
        .found.txn_first_offset = INT64_MAX,
    };
    producers_each(log_producers(p->log), stray_copy_find_txn, &txn);
    return txn.found;
}

static enum kafka_error stray_copy_end_txn(struct stray_copy *copy, struct partition *p,
                                           const struct producer_state *txn,
                                           enum stray_outcome outcome)
{
    bool commits = outcome == STRAY_OUTCOME_COMMITTED;
    bool is_known = commits || outcome == STRAY_OUTCOME_ABORTED;
    if (!is_known && outcome != STRAY_OUTCOME_UNKNOWN && !copy->skips_damage) {
        return outcome == STRAY_OUTCOME_OPEN ? KAFKA_CONCURRENT_TRANSACTIONS
                                             : KAFKA_REPLICA_NOT_AVAILABLE;
    }
    struct buf *batch = &copy->piece.batches;
    int64_t end = log_end(p->log), first = txn->txn_first_offset;
    batch_put_marker(txn->producer_id, txn->epoch, commits,
                     (int32_t)max_i64(txn->coordinator_epoch, 0),
                     loop_wall_ms(copy->replicas->loop), batch);
    batch_stamp(batch->data, max_i64(end, copy->start), p->leader_epoch);
    enum kafka_error error = stray_copy_append(copy, p, 0);
    buf_clear(batch);
    if (log_end(p->log) > end && !is_known && txn->producer_id != stray_copy_gap_producer(first)) {
        copy->aborted_start = first;
    }
    return error;
}

static int64_t stray_copy_wanted_start(const struct stray_copy *copy)
{
    return copy->series_start >= 0  ? min_i64(copy->series_start, copy->start)
           : copy->continues_bucket ? 0
                                    : copy->start;
}

/* Ends the step, and sets `is_done` if nothing is left to do. */
static void stray_copy_move_start(struct stray_copy *copy, struct partition *p, int64_t start)
{
    if (start > log_start_offset(p->log)) {
        partition_delete_records(p, start);
    }
    copy->is_done = stray_copy_hide_again(copy, p) && p->low_watermark >= start;
    stray_copy_finish(copy, KAFKA_NONE);
}

/* The sources may have lost records that an interrupted run has copied, so the log start stays at
 * or below the target's first record. */
static void stray_copy_has_first(struct log_read *read, int error)
{
    struct stray_copy *copy = container_of(read, struct stray_copy, read);
    struct buf found = { 0 };
    if (read->batches.len > 0) {
        chain_copy(&read->batches, buf_reserve(&found, read->batches.len));
        found.len = read->batches.len;
    }
    chain_release(&read->batches);
    struct bytes batches = buf_bytes(&found);
    int64_t start = stray_copy_wanted_start(copy);
    struct batch b;
    if (batches_next(&batches, &b)) {
        start = min_i64(start, b.count > 0 ? b.base_offset : batch_last_offset(&b) + 1);
    }
    buf_release(&found);
    struct partition *p = replicas_partition(copy->replicas, &copy->topic_id, copy->partition);
    if (p == NULL || p->role != PARTITION_LEADER) {
        stray_copy_finish(copy, KAFKA_NOT_LEADER_OR_FOLLOWER);
    } else if (error != 0) {
        stray_copy_finish(copy, error == -EAGAIN ? KAFKA_NONE : KAFKA_KAFKA_STORAGE_ERROR);
    } else {
        stray_copy_move_start(copy, p, start);
    }
}

/* Ends the step. `has_open`: transactions stay open for a successor. */
static void stray_copy_set_bounds(struct stray_copy *copy, struct partition *p, bool has_open)
{
    /* A log without records still has its offset. A hole at the end of an intact source is filled
     * while a transaction is open, since the next source would take that hole for a gap. */
    int64_t end = log_end(p->log), wanted_end = copy->start;
    if (has_open) {
        wanted_end = stray_copy_may_lack_marker(copy, p) ? end : copy->end;
    }
    if (end < wanted_end) {
        stray_copy_put_empty(p, wanted_end - 1, &copy->piece.batches);
        stray_copy_finish(copy, stray_copy_append(copy, p, 0));
        return;
    }
    int64_t start = stray_copy_wanted_start(copy);
    if (p->high_watermark < end) {
        stray_copy_finish(copy, KAFKA_NONE);
    } else if (copy->series_start < 0 || start <= log_start_offset(p->log)) {
        stray_copy_move_start(copy, p, start);
    } else {
        copy->read = (struct log_read){ .offset = log_start_offset(p->log),
                                        .below = p->high_watermark,
                                        .max_bytes = 1,
                                        .at_least_one = true,
                                        .done = stray_copy_has_first };
        int error = log_read(p->log, &copy->read);
        if (error != -EINPROGRESS) {
            stray_copy_has_first(&copy->read, error);
        }
    }
}

/* Does the next thing that is due after the last piece, and ends the step unless it asks for an
 * outcome. The transactions after the last gap end first, since their ids depend on that gap. */
static void stray_copy_conclude(struct stray_copy *copy, struct partition *p)
{
    bool is_series = copy->series_start >= 0;
    struct producer_state txn = stray_copy_first_txn(copy, p, 0);
    if (txn.txn_first_offset == INT64_MAX || copy->has_successor) {
        stray_copy_set_bounds(copy, p, txn.txn_first_offset != INT64_MAX);
        return;
    }
    if (is_series && log_end(p->log) < copy->end && stray_copy_may_lack_marker(copy, p)) {
        stray_copy_finish(copy, stray_copy_extend(copy, p, copy->end));
        return;
    }
    int64_t gap = stray_copy_last_gap(p);
    struct producer_state whole = stray_copy_first_txn(copy, p, gap + 1);
    if (whole.txn_first_offset == INT64_MAX || (!is_series && copy->find_outcome == NULL)) {
        stray_copy_finish(copy, stray_copy_end_txn(copy, p, &txn, STRAY_OUTCOME_UNKNOWN));
        return;
    }
    uint64_t id = ((uint64_t)whole.producer_id - stray_copy_shift(gap)) % STRAY_PRODUCER_IDS;
    copy->txn.producer_id = (int64_t)id;
    copy->txn.first = whole.txn_first_offset;
    (is_series ? marker_search_start : copy->find_outcome)(copy);
}

/* ---- slicing ----------------------------------------------------------------------------------*/

static void stray_copy_has_piece(struct stray_read *piece, int error);

static void stray_copy_run_slice(struct job *job)
{
    struct stray_copy *copy = container_of(job, struct stray_copy, slice.job);
    struct bytes batches = buf_bytes(&copy->piece.batches);
    struct buf slice = { 0 };
    struct batch b;
    check(batches_next(&batches, &b));
    /* The batch has met its topic's limit on decompression when it was produced. */
    copy->slice.error = batch_slice(&b, copy->slice.from, copy->slice.to, INT32_MAX, &slice);
    buf_release(&copy->piece.batches);
    copy->piece.batches = slice;
}

static void stray_copy_sliced(struct job *job)
{
    struct stray_copy *copy = container_of(job, struct stray_copy, slice.job);
    stray_copy_has_piece(&copy->piece, copy->slice.error);
}

/* Kept records may begin and end within a batch, and so may the sources that were copied before.
 * Such a batch becomes a piece of its own. Returns true if a job has begun to cut that batch. */
static bool stray_copy_slice(struct stray_copy *copy, const struct partition *p)
{
    struct buf *batches = &copy->piece.batches;
    struct batch b;
    for (struct bytes rest = buf_bytes(batches); batches_next(&rest, &b);) {
        int64_t end = batch_last_offset(&b) + 1, to = min_i64(end, copy->end);
        int64_t from = max_i64(b.base_offset, copy->start);
        from = copy->appends && log_end(p->log) < to ? max_i64(from, log_end(p->log)) : from;
        if ((from == b.base_offset && to == end) || from >= to) {
            continue;
        }
        if (b.raw.data > batches->data) {
            batches->len = (size_t)(b.raw.data - batches->data);
            return false;
        }
        copy->slice.from = from;
        copy->slice.to = to;
        copy->slice.source_len = copy->slice.source_len > 0 ? copy->slice.source_len : b.raw.len;
        job_start(copy->replicas->loop, &copy->slice.job, stray_copy_run_slice, stray_copy_sliced);
        return true;
    }
    return false;
}

/* ---- a step -----------------------------------------------------------------------------------*/

static enum kafka_error stray_copy_check(const struct stray_copy *copy, const struct partition *p)
{
    if (p == NULL || !replicas_hold_lease(copy->replicas)) {
        return KAFKA_NOT_LEADER_OR_FOLLOWER;
    }
    bool is_series = copy->series_start >= 0;
    bool is_damaged = copy->piece.has_skipped ||
                      (copy->piece.lacks_files && copy->piece.batches.len == 0) ||
                      (!is_series && stray_copy_lacks_file(copy, p));
    if (is_damaged &&
        (!copy->appends || (!copy->skips_damage && (is_series || stray_copy_undeletes(p))))) {
        return KAFKA_CORRUPT_MESSAGE;
    }
    if (p->topic->kind == TOPIC_KIND_RESTORING) {
        bool has_role =
            p->role == PARTITION_LEADER || (p->role == PARTITION_FOLLOWER && !copy->appends);
        return has_role ? KAFKA_NONE : KAFKA_NOT_LEADER_OR_FOLLOWER;
    }
    if (!copy->appends) {
        return partition_check_replica(p, -1);
    }
    const struct image_topic *topic =
        image_topic_by_id(meta_image(copy->replicas->meta), &copy->topic_id);
    if (topic == NULL || !image_topic_is_being_restored(topic) ||
        !topic_kind_allows(p->topic->kind, TOPIC_OP_WRITE) || mirrored_is_read_only(p)) {
        return KAFKA_POLICY_VIOLATION;
    }
    return partition_check_leader(p, -1);
}

/* Looks for a hole between the log's end and the piece. Returns true if that has ended the step. A
 * source yields only when its batches are committed, so a new leader needs no earlier piece. */
static bool stray_copy_stops_at_hole(struct stray_copy *copy, const struct partition *p)
{
    struct stray_read *piece = &copy->piece;
    struct bytes batches = buf_bytes(&piece->batches);
    struct batch first;
    bool has_batch = batches_next(&batches, &first);
    int64_t from = log_end(p->log) > 0 ? log_end(p->log) : copy->series_start;
    bool is_lost = piece->may_follow_gap || from < copy->series_start ||
                   copy->start > max_i64(from, copy->listed_start) ||
                   (has_batch ? stray_copy_lacks_file(copy, p)
                              : stray_copy_follows_hole(copy, p) || copy->end < copy->listed_end);
    int64_t next = is_lost ? max_i64(copy->end, copy->listed_end) : from;
    next = has_batch ? max_i64(first.base_offset, copy->start) : next;
    if (next > from && copy->has_successor && copy->successor_start < next) {
        copy->resumes_at = p->high_watermark >= log_end(p->log) ? next : 0;
        piece->segment = copy->from_segment;
        piece->position = copy->from_position;
        stray_copy_finish(copy, KAFKA_NONE);
        return true;
    }
    if (next <= from || !is_lost) {
        return false;
    }
    copy->gap_start = from;
    copy->gap_end = next;
    if (copy->skips_damage) {
        return false;
    }
    stray_copy_finish(copy, KAFKA_CORRUPT_MESSAGE);
    return true;
}

static void stray_copy_has_piece(struct stray_read *piece, int error)
{
    struct stray_copy *copy = container_of(piece, struct stray_copy, piece);
    struct partition *p = replicas_partition(copy->replicas, &copy->topic_id, copy->partition);
    enum kafka_error refusal = error != 0 ? KAFKA_KAFKA_STORAGE_ERROR : stray_copy_check(copy, p);
    if (refusal != KAFKA_NONE) {
        stray_copy_finish(copy, refusal);
        return;
    }
    if (copy->merges && stray_copy_stops_at_hole(copy, p)) {
        return;
    }
    if (copy->series_start >= 0 && stray_copy_slice(copy, p)) {
        return;
    }
    struct bytes batches = buf_bytes(&piece->batches);
    struct batch first;
    copy->has_hole = batches.len > 0 && !copy->has_file_count && stray_copy_follows_hole(copy, p) &&
                     !stray_copy_lacks_file(copy, p);
    stray_copy_stamp(&piece->batches, p);
    if (batches.len == 0 && copy->appends) {
        if (piece->may_follow_gap && copy->find_outcome != NULL) {
            /* The step of each further transaction has to meet the damaged end again. */
            piece->segment = copy->from_segment;
            piece->position = copy->from_position;
        }
        stray_copy_conclude(copy, p);
    } else if (!batches_next(&batches, &first)) {
        copy->is_done = true;
        stray_copy_finish(copy, KAFKA_NONE);
    } else if (first.base_offset < stray_copy_bucket_end(p)) { /* copied and uploaded already */
        copy->is_unchecked = true;
        do {
            stray_copy_advance(copy, first.raw.len);
        } while (batches_next(&batches, &first) && first.base_offset < stray_copy_bucket_end(p));
        stray_copy_finish(copy, KAFKA_NONE);
    } else if (copy->appends && first.base_offset >= log_end(p->log)) {
        stray_copy_finish(copy, stray_copy_extend(copy, p, first.base_offset));
    } else {
        stray_copy_read_log(copy, p, max_i64(first.base_offset, copy->start));
    }
}

/* A step ends any number of transactions, unless it has to report an abort. */
void stray_copy_decide(struct stray_copy *copy, enum stray_outcome outcome)
{
    struct partition *p = replicas_partition(copy->replicas, &copy->topic_id, copy->partition);
    enum kafka_error error = stray_copy_check(copy, p);
    if (error != KAFKA_NONE) {
        stray_copy_finish(copy, error);
        return;
    }
    int64_t end = log_end(p->log);
    const struct producer_state txn = stray_copy_first_txn(copy, p, copy->txn.first);
    if (txn.txn_first_offset == copy->txn.first) {
        error = stray_copy_end_txn(copy, p, &txn, outcome);
    }
    if (log_end(p->log) > end && copy->aborted_start < 0) {
        stray_copy_conclude(copy, p);
    } else {
        stray_copy_finish(copy, error);
    }
}

/* The source has the offsets [start, end) of that partition of the topic `source_id`. */
static void stray_copy_begin(struct stray_copy *copy, const struct uuid *source_id,
                             int32_t partition, int64_t start, int64_t end)
{
    copy->source_id = *source_id;
    copy->removed_ms = 0;
    copy->is_hidden = false;
    copy->slice.source_len = 0;
    copy->partition = partition;
    copy->start = start;
    copy->end = end;
    copy->from_segment = copy->piece.segment;
    copy->from_position = copy->piece.position;
    copy->is_done = copy->has_hole = copy->is_unchecked = false;
    copy->gap_start = copy->gap_end = copy->resumes_at = 0;
    copy->aborted_start = -1;
    copy->piece.done = stray_copy_has_piece;
}

/* Returns true if the topic, which may be deleted, is known to be compacted or mirrored. */
static bool stray_copy_expects_holes(const struct replicas *r, const struct uuid *topic_id)
{
    const struct image *image = meta_image(r->meta);
    const struct image_topic *topic = image_topic_by_id(image, topic_id);
    topic = topic != NULL ? topic : image_kept_topic(image, topic_id);
    if (topic == NULL) {
        return false;
    }
    struct config_layers layers = config_layers_of(image, r->node_id, r->file);
    struct topic_config config;
    layers.topic = image_topic_configs(topic);
    topic_config_resolve(&layers, &config);
    return config.log.compact || topic->mirror_state != MIRROR_NONE;
}

void stray_copy_step(struct stray_copy *copy, struct store *store, const struct stray_dir *dir)
{
    stray_copy_begin(copy, &dir->topic_id, dir->partition, dir->start, dir->end);
    copy->removed_ms = dir->terms.since_ms;
    copy->has_file_count = dir->n_files > 0;
    const struct partition *p = replicas_partition(copy->replicas, &copy->topic_id, dir->partition);
    copy->may_have_holes = stray_copy_expects_holes(copy->replicas, &dir->topic_id) ||
                           (p != NULL && partition_may_have_holes(p));
    struct stray_dir rest = *dir;
    rest.start = p != NULL ? stray_copy_first_needed(copy, p) : dir->start;
    if (stray_dir_read(store, &rest, &copy->piece) != -EINPROGRESS) {
        stray_copy_finish(copy, KAFKA_KAFKA_STORAGE_ERROR);
    }
}

void stray_copy_step_remote(struct stray_copy *copy, struct partition *source)
{
    const struct image_remote *range = partition_metadata(source)->remote;
    stray_copy_begin(copy, &source->topic->id, source->index, range->kept_start, range->kept_end);
    copy->removed_ms = range->kept_first_ms;
    if (kept_range_read(source, &copy->piece) != -EINPROGRESS) {
        stray_copy_finish(copy, KAFKA_KAFKA_STORAGE_ERROR);
    }
}

/* Leaves out the records that were hidden after the restore had begun. */
static void stray_copy_has_hidden(struct stray_read *piece, int error)
{
    const struct stray_copy *copy = container_of(piece, struct stray_copy, piece);
    struct bytes rest = buf_bytes(&piece->batches);
    size_t len = 0;
    for (struct batch b;
         batches_next(&rest, &b) && max_i64(b.base_offset, piece->segment) < copy->end;) {
        len += b.raw.len;
    }
    piece->batches.len = len;
    stray_copy_has_piece(piece, error);
}

void stray_copy_step_hidden(struct stray_copy *copy, struct partition *source)
{
    struct hidden_records records;
    check(hidden_find(source, &records));
    copy->piece.position = 0;
    stray_copy_begin(copy, &source->topic->id, source->index, records.start,
                     copy->merges ? min_i64(records.end, copy->listed_end) : records.end);
    copy->is_hidden = true;
    copy->piece.done = stray_copy_has_hidden;
    if (hidden_read(source, &copy->piece) != -EINPROGRESS) {
        stray_copy_finish(copy, KAFKA_KAFKA_STORAGE_ERROR);
    }
}

void stray_copy_step_lost(struct stray_copy *copy, int32_t partition)
{
    const struct partition *p = replicas_partition(copy->replicas, &copy->topic_id, partition);
    stray_copy_begin(copy, &UUID_ZERO, partition, 0, 0);
    copy->is_unchecked =
        p != NULL && p->log != NULL && !stray_copy_undeletes(p) && log_end(p->log) > 0;
    stray_copy_has_piece(&copy->piece, 0);
}
