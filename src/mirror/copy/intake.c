/* One partition of a fetch response.
 *
 * The happy path: the comparison holds, and the batches are checked and appended, a slice in each
 * step. Before that, old formats are converted, and batches below the log's end are compared with
 * the log's. Whatever decompresses runs in a job, on a copy.
 *
 * The position moves only by batches, or to the source's log start: a response may be empty because
 * of a quota. An append that finds no room waits for a moment; then the partition leaves the lane,
 * so that the others go on. */
#include "internal.h"

#include <chronik/io/job.h>
#include <chronik/storage/producers.h>
#include <errno.h>
#include <inttypes.h>

enum {
    SLICE_BYTES = 512 << 10,
    INTAKE_UNIT_BYTES = 512, /* for loop_spend() */
    ROOM_WAIT_MS = 200,      /* for each response */
    BAD_TRIES = 3,           /* a batch may have been damaged on its way */
    MARKERS_MAX = 1024,      /* that a partition remembers of a response */
    FAR_BYTES = 32 << 20,    /* of lag, from which on a partition takes the slow lane */
};

struct intake_job {
    struct job job;
    struct intake *intake; /* NULL: it has ended */
    struct buf theirs, ours;
    int64_t next; /* the offset after what is compared; the position, for a conversion */
    struct batch_comparison result;
    bool is_torn;
    int error;
};

static struct loop *intake_loop(const struct intake *in)
{
    return in->copier->copiers->all->loop;
}

void intake_end(struct intake *in)
{
    if (in->job != NULL) {
        in->job->intake = NULL;
    }
    log_read_cancel(&in->read);
    chain_release(&in->read.batches);
    buf_release(&in->converted);
    *in = (struct intake){ 0 };
}

static void intake_refuse(struct intake *in, const char *fault)
{
    struct copier *c = in->copier;
    router_retry(c, fault);
    if (++c->n_bad == BAD_TRIES) {
        copier_fail(c, MIRROR_FAULT_BAD_BATCH, -1);
    }
}

/* Returns the offset of the first record here whose transaction has no marker, or INT64_MAX. */
static int64_t intake_first_open(const struct intake *in)
{
    struct log *log = in->copier->watch.partition->log;
    return max_i64(log_first_open_txn(log), log_start_offset(log));
}

static void intake_fail_txns(struct intake *in)
{
    in->copier->problem =
        "the source may have removed the marker of a transaction that is open here";
    copier_fail(in->copier, MIRROR_FAULT_DIVERGED, intake_first_open(in));
}

static void intake_consume(struct intake *in, size_t len)
{
    in->rest = bytes_part(in->rest, len, in->rest.len - len);
    in->run.len = 0;
}

static struct intake_job *intake_job_new(struct intake *in, size_t len, int64_t next)
{
    in->job = mem_zalloc(sizeof *in->job);
    in->job->intake = in;
    in->job->next = next;
    buf_put(&in->job->theirs, in->rest.data, len);
    return in->job;
}

/* Returns the job's intake, whose lane goes on; or NULL. */
static struct intake *intake_job_finish(struct intake_job *job)
{
    struct intake *in = job->intake;
    if (in != NULL) {
        in->job = NULL;
        lane_wake(in->copier->lane);
    }
    buf_release(&job->theirs);
    return in;
}

/* ---- converting -------------------------------------------------------------------------------*/

static void intake_convert(struct job *base)
{
    struct intake_job *job = container_of(base, struct intake_job, job);
    job->error = source_batches_convert(buf_bytes(&job->theirs), job->next, &job->ours);
}

static void intake_converted(struct job *base)
{
    struct intake_job *job = container_of(base, struct intake_job, job);
    struct intake *in = intake_job_finish(job);
    if (in != NULL && job->error != 0) {
        intake_refuse(in, "a message of the source is damaged, or too large when decompressed");
    } else if (in != NULL) {
        in->converted = job->ours;
        in->rest = buf_bytes(&in->converted);
        job->ours = (struct buf){ 0 };
    }
    buf_release(&job->ours);
    free(job);
}

/* ---- comparing --------------------------------------------------------------------------------*/

static void intake_heard(struct intake *in)
{
    struct copier *c = in->copier;
    copier_heard(c, in->from->high_watermark, in->from->last_stable_offset);
    copier_wake(c);
}

/* A batch that straddles the log's end differs too, even if the common records are equal. */
static void intake_conclude(struct intake *in, struct batch_comparison result, int64_t next)
{
    int64_t end = log_end(in->copier->watch.partition->log);
    struct bytes compared = bytes_of(in->rest.data, in->run.len);
    struct batch b;
    while (batches_next(&compared, &b) && b.base_offset < end) {
        if (result.fork < 0 && next >= end && batch_last_offset(&b) >= end) {
            result.fork = b.base_offset;
        }
        in->copier->last = (struct source_mark){ batch_last_offset(&b) + 1, b.crc };
        intake_consume(in, b.raw.len);
    }
    in->run.len = 0;
    if (compare_conclude(in->copier, in->from, &result, next)) {
        intake_heard(in);
    } else {
        intake_end(in);
    }
}

static void intake_compare(struct job *base)
{
    struct intake_job *job = container_of(base, struct intake_job, job);
    job->error = batches_compare(buf_bytes(&job->ours), buf_bytes(&job->theirs),
                                 SOURCE_INFLATED_MAX, &job->result);
}

static void intake_compared(struct job *base)
{
    struct intake_job *job = container_of(base, struct intake_job, job);
    struct intake *in = intake_job_finish(job);
    if (in != NULL && job->error != 0) {
        intake_refuse(in, "records to be compared are damaged, or too large when decompressed");
    } else if (in != NULL && job->is_torn && intake_first_open(in) < INT64_MAX) {
        intake_fail_txns(in);
    } else if (in != NULL) {
        intake_conclude(in, job->result, job->next);
    }
    buf_release(&job->ours);
    free(job);
}

static void intake_has_read(struct log_read *read, int error)
{
    struct intake *in = container_of(read, struct intake, read);
    struct batch ours, theirs;
    lane_wake(in->copier->lane);
    if (error != 0) {
        router_retry(in->copier, "this replica cannot read the records to be compared");
        return;
    }
    if (read->batches.len == 0) {
        intake_conclude(in, (struct batch_comparison){ .fork = -1 }, read->below);
        return;
    }
    int64_t next = min_i64(read->next, in->run.end);
    if (batch_parse(read->batches.slices[0].bytes, &ours) == KAFKA_NONE &&
        batch_parse(in->rest, &theirs) == KAFKA_NONE && theirs.raw.len == in->run.len &&
        ours.base_offset == theirs.base_offset && ours.crc == theirs.crc) {
        intake_conclude(in, (struct batch_comparison){ .fork = -1, .has_common = true }, next);
        return;
    }
    struct intake_job *job = intake_job_new(in, in->run.len, next);
    chain_copy(&read->batches, buf_reserve(&job->ours, read->batches.len));
    job->ours.len = read->batches.len;
    /* R10. This replica got only the first substitutes of an append, which conceal the hole. */
    job->is_torn = in->copier->phase == COPY_COMPARING &&
                   batch_parse(buf_bytes(&job->ours), &ours) == KAFKA_NONE &&
                   batch_substitute_rank(&ours) > 1;
    job_start(intake_loop(in), &job->job, intake_compare, intake_compared);
}

static void intake_read(struct intake *in)
{
    struct copier *c = in->copier;
    struct log *log = c->watch.partition->log;
    in->run = source_batches_check(in->rest, c->position, log_end(log), SLICE_BYTES);
    loop_spend(intake_loop(in), 10 + in->run.len / INTAKE_UNIT_BYTES);
    if (in->run.len == 0 && in->run.fault != NULL) {
        intake_refuse(in, in->run.fault);
    } else if (in->run.len == 0) {
        intake_conclude(in, (struct batch_comparison){ .fork = -1 }, c->position);
    } else {
        in->read = (struct log_read){ .offset = c->position,
                                      .below = log_end(log),
                                      .max_bytes = in->run.len,
                                      .at_least_one = true,
                                      .done = intake_has_read };
        int error = log_read(log, &in->read);
        if (error != -EINPROGRESS) {
            intake_has_read(&in->read, error);
        }
    }
}

/* ---- appending --------------------------------------------------------------------------------*/

const char *intake_error_text(int error)
{
    switch (error) {
    case -EBUSY:
        return "too few replicas are in sync here";
    case -EAGAIN:
        return "the replicas here are slow to write";
    case -ENOSPC:
        return "the disk is full";
    case -ENOMEM:
        return "the source has too many open transactions: raise chronik.memory.bytes";
    case -EREMOTE:
        return "the bucket is needed to end a transaction whose marker was lost";
    case -EFBIG:
        return "a batch of the source is larger than the journal can hold";
    default:
        return "this replica takes no records now";
    }
}

/* Returns the wall clock time of the request. */
static int64_t intake_asked_ms(const struct intake *in)
{
    const struct copier *c = in->copier;
    return loop_wall_ms(intake_loop(in)) - describe_age_ms(c->copiers->all, c->lane->sent_ns);
}

/* R8. Returns true until the metadata says that the partition is stale. A log that fails back was
 * last complete when the other cluster sealed its own. Discovery reports that time; below
 * level 13 the seal's records show it. Any other log without a known time counts as long away. */
static bool intake_awaits_stale(struct intake *in)
{
    struct copier *c = in->copier;
    const struct partition *p = c->watch.partition;
    int64_t now_ms = loop_wall_ms(intake_loop(in));
    struct batch first;
    if (log_start_offset(p->log) == log_end(p->log)) {
        c->caught_up_ms = intake_asked_ms(in);
    } else if (c->caught_up_ms == 0) {
        bool is_seal = batch_parse(in->rest, &first) == KAFKA_NONE &&
                       (first.attributes & BATCH_CONTROL) != 0 &&
                       first.base_offset == log_end(p->log);
        c->caught_up_ms = is_seal ? min_i64(max_i64(first.max_timestamp, 1), now_ms) : 1;
    }
    if (!p->topic->config.log.compact || log_start_offset(p->log) == log_end(p->log)) {
        return false;
    }
    if (!c->is_stale && (in->run.has_hole || c->position > log_end(p->log)) &&
        now_ms - c->caught_up_ms > p->topic->config.log.delete_retention_ms) {
        c->is_stale = true;
        copier_wake(c);
    }
    return c->is_stale && !partition_metadata(p)->mirror->is_stale;
}

/* Returns the length of the checked batches before the first hole that may hide a marker. The
 * records that a data batch has lost were no markers. */
static size_t intake_clear_length(const struct intake *in)
{
    const struct txn_recheck *known = &in->copier->recheck;
    int64_t from = in->copier->position;
    size_t len = 0, i = 0;
    struct batch b;
    for (struct bytes rest = bytes_of(in->rest.data, in->run.len); batches_next(&rest, &b);) {
        bool was_data = b.producer_id >= 0 && (b.attributes & BATCH_CONTROL) == 0;
        int64_t hole_end = b.count > 0 || was_data ? b.base_offset : batch_last_offset(&b) + 1;
        while (i < known->n_markers && known->markers[i] < from) {
            i++;
        }
        int64_t clear_end = i < known->n_markers ? known->markers[i] : known->end;
        if (hole_end > from && (!known->is_done || hole_end > clear_end)) {
            break;
        }
        from = batch_last_offset(&b) + 1;
        len += b.raw.len;
    }
    return len;
}

/* R10. Ends the run before a hole that may hide the marker of a transaction from an earlier
 * response. Returns false if the run begins with such a hole. Elapsed time proves nothing, because
 * the source may have had any delete.retention.ms in between. */
static bool intake_limit_run(struct intake *in)
{
    size_t len = intake_first_open(in) < in->appends_from ? intake_clear_length(in) : in->run.len;
    if (len > 0 && len < in->run.len) {
        in->run = source_batches_check(in->rest, in->copier->position, INT64_MAX, len);
    }
    return len > 0;
}

void intake_forget_recheck(struct copier *c)
{
    free(c->recheck.markers);
    free(c->recheck.gone);
    c->recheck = (struct txn_recheck){ 0 };
}

/* Drops the response, and continues the search for the open transaction `i` at `offset`. The
 * transaction is gone from the source if the search reaches the log's end. */
static void intake_seek_txn(struct intake *in, const struct producer_txn *open, size_t n, size_t i,
                            int64_t offset)
{
    struct copier *c = in->copier;
    struct txn_recheck *recheck = &c->recheck;
    int64_t end = log_end(c->watch.partition->log);
    intake_end(in);
    for (; i < n; i++, offset = 0) {
        offset = max_i64(max_i64(offset, open[i].first), c->source_start);
        if (offset < end) {
            recheck->txns_from = open[i].first;
            lane_seek(c, offset);
            return;
        }
        recheck->gone =
            mem_grow(recheck->gone, &recheck->cap_gone, recheck->n_gone + 1, sizeof *recheck->gone);
        recheck->gone[recheck->n_gone++] = open[i].producer_id;
    }
    recheck->is_done = true;
    lane_seek(c, end);
}

/* R10. Fetches the open transactions again. A transaction that still has a batch at the source had
 * not lost its marker when this response was made, however long the search takes. */
static void intake_suspect_txns(struct intake *in)
{
    struct txn_recheck *recheck = &in->copier->recheck;
    struct bytes rest = bytes_of(in->rest.data, in->run.len);
    struct batch b;
    size_t cap = 0, n;
    intake_forget_recheck(in->copier);
    while (recheck->n_markers < MARKERS_MAX && batches_next(&rest, &b)) {
        if ((b.attributes & BATCH_CONTROL) != 0 && b.count > 0) {
            recheck->markers =
                mem_grow(recheck->markers, &cap, recheck->n_markers + 1, sizeof *recheck->markers);
            recheck->markers[recheck->n_markers++] = b.base_offset;
        }
        recheck->end = batch_last_offset(&b) + 1;
    }
    struct producer_txn *open = producers_txns(log_producers(in->copier->watch.partition->log), &n);
    intake_seek_txn(in, open, n, 0, 0);
    free(open);
}

/* Searches the batches that were fetched again for the open transactions, oldest first. Even an
 * empty batch makes compaction keep its transaction's marker. */
static void intake_recheck_txns(struct intake *in)
{
    struct copier *c = in->copier;
    struct log *log = c->watch.partition->log;
    struct source_run run = source_batches_check(in->rest, c->position, log_end(log), SLICE_BYTES);
    struct bytes rest = bytes_of(in->rest.data, run.len);
    struct batch b;
    if (run.len == 0) {
        intake_refuse(in, run.fault);
        return;
    }
    size_t n, i = 0;
    struct producer_txn *open = producers_txns(log_producers(log), &n);
    loop_spend(intake_loop(in), 10 + n + run.len / INTAKE_UNIT_BYTES);
    while (i < n && open[i].first < c->recheck.txns_from) {
        i++;
    }
    size_t n_found = i;
    while (i < n && batches_next(&rest, &b) && b.base_offset < log_end(log)) {
        i += open[i].producer_id == b.producer_id && open[i].first <= b.base_offset;
    }
    intake_seek_txn(in, open, n, i, i > n_found ? 0 : run.end);
    free(open);
}

/* Appends after offsets that the source has deleted. The markers of open transactions may have been
 * among them, so these are aborted. Without records, an empty batch brings the log to its end. */
static int intake_skip(struct intake *in)
{
    struct copier *c = in->copier;
    struct partition *p = c->watch.partition;
    int64_t end = log_end(p->log);
    struct buf empty = { 0 };
    int error = mirrored_check_append(p, in->run.len);
    if (error == 0) {
        error = mirrored_abort(p, min_i64(in->run.base, c->position));
    }
    if (error == 0 && in->run.len > 0) {
        error = mirrored_append(p, bytes_of(in->rest.data, in->run.len));
    } else if (error == 0 && log_end(p->log) < c->position) {
        batch_put_empty(0, &empty);
        batch_stamp(empty.data, c->position - 1, -1);
        error = mirrored_append(p, buf_bytes(&empty));
        buf_release(&empty);
    }
    if (end > 0 && log_end(p->log) > end) {
        c->skipped += min_i64(log_end(p->log), c->position) - end;
        copier_wake(c);
        diag_warn(p->replicas->diag, DIAG_REPLICA,
                  "the mirror's source has deleted records before they were copied; raise its "
                  "retention topic=%s partition=%" PRId32 " from=%" PRId64 " to=%" PRId64,
                  p->topic->name, p->index, end, c->position);
    }
    return error;
}

/* Chooses the lane for the next fetch. */
static void intake_finish(struct intake *in)
{
    struct copier *c = in->copier;
    struct copy_piece piece = { .bytes = in->from->records.view.len,
                                .records = c->position - in->began_at,
                                .end = c->source_end,
                                .seen_end = &in->previous_end };
    int64_t lag = c->source_end - c->position;
    bool was_behind = c->is_behind;
    c->problem = NULL;
    c->n_failures = 0;
    if (piece.records > 0) {
        map_move_to_back(&c->lane->copiers, &c->node);
        c->is_behind |= (double)lag * (double)piece.bytes / (double)piece.records > FAR_BYTES;
    }
    if (was_behind && piece.records > 0) {
        throttle_pace_copy(&c->copiers->paced_until_ns, c->watch.partition, &piece);
        c->copiers->pace_rate = store_copy_rate(log_store(c->watch.partition->log));
    }
    c->is_behind &= lag > 0;
    if (c->position >= c->recheck.end) {
        intake_forget_recheck(c);
    }
    intake_end(in);
    if (c->is_behind != was_behind) {
        lane_join(c, c->lane->broker);
    }
}

static bool intake_append(struct intake *in)
{
    struct copier *c = in->copier;
    struct partition *p = c->watch.partition;
    int64_t end = log_end(p->log);
    bool skips = c->position > end;
    check(c->phase == COPY_STREAMING && in == &c->lane->intake); /* R1 */
    if (in->rest.len == 0 && !(skips && c->source_end == c->position)) {
        intake_finish(in);
        return true;
    }
    if (c->position < end) {
        intake_recheck_txns(in);
        return true;
    }
    if (in->run.len == 0) {
        /* R10. A skip into a batch may abort nothing, so the following batches need the check. */
        in->run = source_batches_check(in->rest, c->position, INT64_MAX, skips ? 1 : SLICE_BYTES);
        loop_spend(intake_loop(in), 5 + in->run.len / INTAKE_UNIT_BYTES);
    }
    if (in->run.len == 0 && in->run.fault != NULL) {
        intake_refuse(in, in->run.fault);
        return true;
    }
    if (in->run.base < end && log_start_offset(p->log) < end) {
        intake_refuse(in, "a batch of the source straddles the end of this log");
        return true;
    }
    int error;
    if (intake_awaits_stale(in)) {
        error = -EAGAIN;
    } else if (skips) {
        error = intake_skip(in);
    } else if (!intake_limit_run(in)) {
        intake_suspect_txns(in);
        return true;
    } else if (c->recheck.n_gone > 0) {
        error = substitutes_append(in);
    } else {
        error = mirrored_append(p, bytes_of(in->rest.data, in->run.len));
    }
    if (error == -EAGAIN &&
        loop_now_ns(intake_loop(in)) < c->lane->received_ns + ROOM_WAIT_MS * NS_PER_MS) {
        timer_set_in(&c->lane->timer, NS_PER_MS);
        return false;
    }
    if (error == -ERANGE) {
        intake_fail_txns(in);
    } else if (error != 0) {
        router_retry(c, intake_error_text(error));
    } else if (in->run.len > 0) {
        c->bytes += (int64_t)in->run.len;
        c->n_bad = c->n_failures = 0;
        c->last = (struct source_mark){ in->run.end, in->run.last_crc };
        intake_consume(in, in->run.len);
        lane_seek(c, log_end(p->log));
    }
    return true;
}

/* ---- the steps --------------------------------------------------------------------------------*/

/* Takes what the source has after the mirrored end. */
static void intake_inspect(struct copier *c, const struct fetch_response_partition *from)
{
    bool has_old;
    struct bytes rest = source_batches_seek(source_batches_trim(from->records.view, &has_old),
                                            c->position, c->last);
    struct source_run run = source_batches_check(rest, c->position, INT64_MAX, SLICE_BYTES);
    struct batch b;
    loop_spend(c->copiers->all->loop, run.len / INTAKE_UNIT_BYTES);
    c->has_late_writes =
        from->error == KAFKA_OFFSET_OUT_OF_RANGE || run.has_hole || run.fault != NULL;
    for (rest.len = run.len; batches_next(&rest, &b);) {
        c->has_late_writes |= (b.attributes & BATCH_CONTROL) == 0;
    }
    if (!c->has_late_writes) {
        c->markers_end = run.end;
    }
    lane_join(c, c->lane->broker);
}

void intake_begin(struct intake *in, struct copier *c, const struct fetch_response_partition *from)
{
    bool has_old;
    if (c->phase == COPY_WATCHING) {
        intake_inspect(c, from);
        return;
    }
    if (from->error == KAFKA_OFFSET_OUT_OF_RANGE) {
        c->is_out_of_range = true;
        lane_join(c, c->lane->broker);
        return;
    }
    if (from->error != KAFKA_NONE) {
        router_retry(c, kafka_error_text(from->error));
        return;
    }
    if (from->high_watermark < 0 || from->high_watermark > SOURCE_OFFSET_MAX) {
        router_retry(c, "the source names an invalid offset");
        return;
    }
    struct bytes records = source_batches_trim(from->records.view, &has_old);
    *in = (struct intake){ .copier = c,
                           .from = from,
                           .rest = source_batches_seek(records, c->position, c->last),
                           .began_at = c->position,
                           .appends_from = log_end(c->watch.partition->log),
                           .previous_end = c->heard_ns != 0 ? c->source_end : -1 };
    if (from->log_start_offset >= 0) {
        c->source_start = min_i64(from->log_start_offset, c->position);
        c->named_start = from->log_start_offset;
    }
    if (c->phase == COPY_STREAMING) {
        intake_heard(in);
    }
    if (has_old) {
        struct intake_job *job = intake_job_new(in, in->rest.len, c->position);
        job_start(intake_loop(in), &job->job, intake_convert, intake_converted);
    }
}

bool intake_step(struct intake *in)
{
    if (in->job != NULL || in->read.op != NULL) {
        return false;
    }
    if (in->copier->phase == COPY_STREAMING) {
        return intake_append(in);
    }
    intake_read(in);
    return true;
}
