/* The replica of a mirrored partition (chronik/replica/mirrored.h).
 *
 * Every step follows from the metadata and the log alone, so a new leader continues where the last
 * one stopped. */
#include <chronik/replica/mirrored.h>

#include <chronik/meta/meta.h>
#include <chronik/meta/mirror.h>
#include <chronik/replica/replicas.h>
#include <chronik/storage/log_remote.h>
#include <chronik/storage/producers.h>
#include <chronik/wire/batch_compare.h>
#include <errno.h>
#include <inttypes.h>

enum {
    UNCOMMITTED_MAX = 16 << 20, /* bytes of a partition */
    ABORTS_MAX = 1000,          /* markers in one append */
    PRODUCERS_FEW = 1000,       /* a partition with no more is not stopped for their memory */
    CUT_RETRY_MS = 1000,
};

_Static_assert((int)MIRROR_EPOCH_GAP >= (int)RESET_EPOCH_MIN, "recovery finds resets by epoch");

/* Returns NULL if the partition was never mirrored. */
static const struct image_mirrored *mirrored_metadata(const struct partition *p)
{
    const struct image_partition *state = p->was_mirrored ? partition_metadata(p) : NULL;
    return state != NULL ? state->mirror : NULL;
}

static const struct image_topic *mirrored_topic(const struct partition *p)
{
    return image_topic_by_id(meta_image(p->replicas->meta), &p->topic->id);
}

/* Returns true if the log has records, and all are of earlier epochs. Only the last record's epoch
 * is certain: after a hole an epoch seems to begin too late. */
static bool mirrored_predates(const struct log *log, int32_t epoch)
{
    return log_local_start(log) < log_end(log) && log_epoch_at(log, log_end(log) - 1) < epoch;
}

void mirrored_follow(struct partition *p, const struct image_partition *state)
{
    const struct image_mirrored *m = state->mirror;
    if (m == NULL) {
        return;
    }
    if (m->cut >= 0 && state->leader_epoch >= m->cut_epoch && state->n_isr > 1 &&
        image_has(state->isr, state->n_isr, p->replicas->node_id)) {
        p->synced_cut_epoch = m->cut_epoch;
    }
    /* Only an attached topic has leader epochs of its own below `foreign_from`. */
    if (m->stage == MIRROR_STAGE_STOPPED && m->sealed_epoch != p->failback_epoch &&
        mirrored_topic(p)->foreign_from > 0) {
        p->failback_epoch = m->sealed_epoch;
        p->failback_ns = loop_now_ns(p->replicas->loop);
    }
}

/* ---- other writers, and readers ---------------------------------------------------------------*/

int64_t mirrored_own_start(const struct partition *p)
{
    const struct image_mirrored *m = mirrored_metadata(p);
    if (m == NULL || m->own_epoch == 0) {
        return 0;
    }
    /* After unclean elections, this log may have copies beyond the mirrored end. */
    int32_t last = m->own_epoch - 1;
    int32_t epoch = log_epoch_at(p->log, max_i64(m->mirrored_end, log_start_offset(p->log)));
    int64_t end;
    if (epoch < 0 || epoch > last) {
        return m->mirrored_end;
    }
    log_epoch_end(p->log, (int32_t)min_i64(last, log_last_epoch(p->log)), &epoch, &end);
    return epoch == last ? min_i64(end, m->first_end) : end;
}

bool mirrored_is_read_only(const struct partition *p)
{
    const struct image_mirrored *m = mirrored_metadata(p);
    if (m == NULL || m->stage != MIRROR_STAGE_STOPPED) {
        return m != NULL;
    }
    if (p->role != PARTITION_LEADER) {
        return false;
    }
    /* An unclean election may have chosen a log without the seal. An undeleted topic has none. */
    if (m->own_epoch > 0) {
        return log_end(p->log) < m->mirrored_end ||
               (m->sealed_epoch > 0 && p->leader_epoch > m->sealed_epoch &&
                log_first_open_txn(p->log) < mirrored_own_start(p));
    }
    return m->sealed_end > 0 &&
           (log_end(p->log) < m->sealed_end || mirrored_predates(p->log, m->sealed_epoch));
}

bool mirrored_takes_markers(const struct partition *p)
{
    const struct image_mirrored *m = mirrored_metadata(p);
    if (m == NULL || m->stage != MIRROR_STAGE_WAITING) {
        return !mirrored_is_read_only(p);
    }
    /* The log's end must stand once the leader may have reported it. */
    return p->role == PARTITION_LEADER && log_end(p->log) > m->fork &&
           mirrored_topic(p)->mirror_state != MIRROR_STOPPING;
}

/* No follower confirms this answer. So it needs the certainty that no later leader has stopped the
 * partition, and taken records of the transaction. */
enum kafka_error mirrored_drop_marker(const struct partition *p)
{
    enum kafka_error error = partition_check_append(p, false);
    if (error != KAFKA_NONE) {
        return error;
    }
    bool is_certain = p->topic->kind == TOPIC_KIND_MIRRORED &&
                      mirrored_metadata(p)->stage != MIRROR_STAGE_WAITING && partition_is_sure(p);
    return is_certain ? KAFKA_NONE : KAFKA_NOT_ENOUGH_REPLICAS;
}

void mirrored_epoch_end(const struct partition *p, int32_t epoch, int32_t *ret_epoch,
                        int64_t *ret_end)
{
    const struct image_mirrored *m = mirrored_metadata(p);
    const struct image_topic *topic = m != NULL ? mirrored_topic(p) : NULL;
    if (topic == NULL || epoch < topic->foreign_from || epoch >= topic->first_epoch) {
        log_epoch_end(p->log, epoch, ret_epoch, ret_end);
        if (*ret_end >= 0 && *ret_end < log_hidden_end(p->log)) { /* Kafka has forgotten it */
            *ret_epoch = epoch;
            *ret_end = log_hidden_end(p->log);
        }
        return;
    }
    *ret_epoch = epoch;
    *ret_end = min_i64(mirror_current_end(m) >= 0 ? m->mirrored_end : INT64_MAX, log_end(p->log));
}

/* ---- the mirror's appends ---------------------------------------------------------------------*/

static int mirrored_check_leader(const struct partition *p)
{
    enum kafka_error error = partition_check_append(p, true);
    if (error == KAFKA_NOT_ENOUGH_REPLICAS) {
        return -EBUSY;
    }
    return error == KAFKA_NONE && mirrored_metadata(p) != NULL ? 0 : -EPERM;
}

/* The leader's own batches may use the reserved room, as markers do. */
static int mirrored_write(struct partition *p, struct bytes batches, enum append_mode mode)
{
    struct log_append append = { .batches = batches,
                                 .mode = mode,
                                 .leader_epoch = p->leader_epoch,
                                 .urgent = mode == APPEND_ASSIGN,
                                 .is_foreign = true,
                                 .log_append_ms = -1 };
    int error = log_append(p->log, &append);
    if (error == 0) {
        p->topic->traffic.written_ns = loop_now_ns(p->replicas->loop);
        partition_appended(p);
    }
    return error;
}

/* Eviction spares open transactions, and no coordinator limits those of a source. */
static bool mirrored_has_too_many_txns(const struct partition *p)
{
    if (log_last_stable_offset(p->log, p->high_watermark) == log_end(p->log)) {
        return false; /* an idle partition needs no producer state */
    }
    const struct producers *producers = log_producers(p->log);
    size_t n_open = 0;
    if (producers_count(producers) > PRODUCERS_FEW && producers->owner.account != NULL &&
        !account_admits(producers->owner.account, 0, true)) {
        free(producers_txns(producers, &n_open));
    }
    return n_open > PRODUCERS_FEW;
}

int mirrored_check_append(const struct partition *p, uint64_t len)
{
    int error = mirrored_check_leader(p);
    if (error != 0) {
        return error;
    }
    if (!mirror_is_copying(mirrored_topic(p), partition_metadata(p))) {
        return -EPERM;
    }
    if (mirrored_has_too_many_txns(p)) {
        return -ENOMEM;
    }
    bool is_ahead = p->high_watermark < log_end(p->log) &&
                    log_bytes_from(p->log, p->high_watermark) + len > UNCOMMITTED_MAX;
    return is_ahead ? -EAGAIN : 0;
}

int mirrored_append(struct partition *p, struct bytes batches)
{
    int error = mirrored_check_append(p, batches.len);
    check(error != 0 || mirrored_is_read_only(p)); /* R2 */
    return error != 0 ? error : mirrored_write(p, batches, APPEND_IMPORT);
}

struct abort_markers {
    struct remote_partition *remote;
    int error;
    struct buf batches;
    int64_t now_ms, n_open, max;
    int64_t own_start; /* transactions from this offset on stay open; INT64_MAX: none */
};

static void mirrored_add_abort(void *arg, const struct producer_state *state)
{
    struct abort_markers *markers = arg;
    bool is_open = state->txn_first_offset >= 0;
    /* R10. The source has no substitute markers, so a failback to an earlier release needs the seal
     * to repeat them. */
    bool repeats =
        markers->own_start < INT64_MAX && state->coordinator_epoch < SUBSTITUTE_EPOCH_BASE;
    if (!(is_open || repeats) || state->txn_first_offset >= markers->own_start ||
        markers->n_open++ >= markers->max) {
        return;
    }
    bool is_committed = false;
    if (is_open && remote_txn_outcome(markers->remote, state, &is_committed) == -EAGAIN) {
        markers->error = -EREMOTE;
        return;
    }
    /* Without a coordinator epoch, the marker counts as the source's. */
    int32_t coordinator_epoch =
        markers->own_start < INT64_MAX ? -1 : (int32_t)max_i64(state->coordinator_epoch, 0);
    batch_put_marker(state->producer_id, state->epoch, is_committed, coordinator_epoch,
                     markers->now_ms, &markers->batches);
}

int mirrored_abort(struct partition *p, int64_t below)
{
    int error = mirrored_check_leader(p);
    if (error != 0) {
        return error;
    }
    int64_t room = below - log_end(p->log);
    struct abort_markers markers = { .remote = p->remote,
                                     .now_ms = loop_wall_ms(p->replicas->loop),
                                     .max = min_i64(room, ABORTS_MAX) };
    markers.own_start = mirrored_metadata(p)->own_epoch > 0 ? mirrored_own_start(p) : INT64_MAX;
    producers_each(log_producers(p->log), mirrored_add_abort, &markers);
    bool has_records = log_start_offset(p->log) < log_end(p->log);
    error = has_records && room > 0 && markers.n_open > room ? -ERANGE : markers.error;
    if (error == 0 && markers.batches.len > 0) {
        error = mirrored_write(p, buf_bytes(&markers.batches), APPEND_ASSIGN);
    }
    buf_release(&markers.batches);
    return error == 0 && markers.n_open > markers.max && log_end(p->log) < below ? -EAGAIN : error;
}

static uint64_t mirrored_origin(const struct partition *p)
{
    return load_be64(p->topic->id.bytes) + (uint64_t)mirrored_topic(p)->first_epoch;
}

bool mirrored_is_own_reset(const struct partition *p, const struct batch *b)
{
    return batch_is_reset_of(b, mirrored_origin(p));
}

int mirrored_confirm_seal(struct partition *p)
{
    int error = mirrored_check_leader(p);
    if (error != 0) {
        return error;
    }
    int64_t producer_id = MIRROR_PRODUCER_IDS_FROM - 1; /* no producer gets it */
    struct buf marker = { 0 };
    batch_put_marker(producer_id, 0, false, 0, loop_wall_ms(p->replicas->loop), &marker);
    error = mirrored_write(p, buf_bytes(&marker), APPEND_ASSIGN);
    buf_release(&marker);
    return error;
}

int mirrored_seal(struct partition *p)
{
    check(mirrored_metadata(p)->stage == MIRROR_STAGE_SEALING); /* R6 */
    int error = mirrored_abort(p, INT64_MAX);
    if (error != 0 || mirrored_metadata(p)->own_epoch > 0) {
        return error;
    }
    struct batch_builder builder;
    batch_builder_init(&builder);
    struct bytes reset =
        batch_build_reset(&builder, mirrored_origin(p), loop_wall_ms(p->replicas->loop));
    error = mirrored_write(p, reset, APPEND_ASSIGN);
    batch_builder_release(&builder);
    return error;
}

/* ---- cutting ----------------------------------------------------------------------------------*/

struct partition_cut {
    struct partition *partition;
    int64_t offset;
    struct discard copy;
    bool is_copied;
    struct timer timer;
};

bool mirrored_may_be_cut(const struct partition *p)
{
    const struct image_mirrored *m = mirrored_metadata(p);
    return m != NULL && (m->stage == MIRROR_STAGE_WAITING || m->stage == MIRROR_STAGE_FAILED ||
                         mirrored_pending_cut(p) >= 0);
}

/* Without compaction, the holes of a source mean nothing. */
int64_t mirrored_compacted_end(const struct partition *p)
{
    return p->topic->config.log.compact ? log_compaction_reach(p->log)
                                        : log_compacted_offset(p->log);
}

bool mirrored_is_cuttable(const struct partition *p, int64_t offset)
{
    const struct image_remote *range = remote_range(p->remote);
    if (range != NULL && range->start < range->end && offset < mirrored_compacted_end(p)) {
        return false; /* the bucket may have compacted records too, and they are not copied again */
    }
    return offset >= log_local_start(p->log) && (range == NULL || offset >= range->end);
}

/* R7. Returns true if the log is of no use after the cut. Compaction may have removed a record in
 * favour of a record that the cut removes. Or the cut has reopened a transaction, which compaction
 * took for ended here or hid from the source, so that no marker may follow. */
static bool mirrored_is_spoiled(const struct partition *p, int64_t cut)
{
    if (log_end(p->log) > cut) {
        return cut < mirrored_compacted_end(p);
    }
    size_t n_open;
    struct producer_txn *open = producers_txns(log_producers(p->log), &n_open);
    bool is_spoiled =
        n_open > 0 && (p->topic->config.log.compact || open[0].first < mirrored_compacted_end(p));
    free(open);
    return is_spoiled;
}

/* Returns true if a leader has served this log, or the log that it copied, since the cut. That
 * leader has found the log unspoiled, whereas a copy or a restart overestimates compaction. An
 * unclean election leaves no other replica in the ISR or eligible. */
static bool mirrored_cut_is_verified(const struct partition *p, const struct image_mirrored *m)
{
    const struct image_partition *state = partition_metadata(p);
    return !p->recovering || state->n_isr + state->n_elr > 1 ||
           p->synced_cut_epoch == m->cut_epoch || log_last_epoch(p->log) >= m->cut_epoch;
}

int64_t mirrored_pending_cut(const struct partition *p)
{
    const struct image_mirrored *m = mirrored_metadata(p);
    if (m == NULL || m->cut < 0 || !mirrored_predates(p->log, m->cut_epoch)) {
        return -1;
    }
    bool may_copy_anew = p->role == PARTITION_BECOMING && !mirrored_cut_is_verified(p, m) &&
                         m->stage == MIRROR_STAGE_COPYING &&
                         mirrored_topic(p)->mirror_state < MIRROR_STOPPING;
    if (may_copy_anew && mirrored_is_spoiled(p, m->cut)) {
        return log_local_start(p->log);
    }
    return log_end(p->log) > m->cut ? m->cut : -1;
}

bool mirrored_ends_at_cut(const struct partition *p)
{
    const struct image_mirrored *m = mirrored_metadata(p);
    return m != NULL && log_end(p->log) == m->cut && !p->topic->config.log.compact;
}

int mirrored_truncate(struct partition *p, int64_t offset, void (*done)(void *arg, int error),
                      void *arg)
{
    if (p->was_mirrored) {
        log_producers(p->log); /* a truncation rebuilds the table only if the log has one */
    }
    return log_truncate(p->log, offset, done, arg);
}

static void mirrored_cut_copied(struct discard *copy, int error)
{
    struct partition_cut *cut = container_of(copy, struct partition_cut, copy);
    const struct partition *p = cut->partition;
    cut->is_copied = error == 0;
    if (cut->is_copied) {
        diag_warn(p->replicas->diag, DIAG_REPLICA,
                  "cutting records that the mirror's source does not have; a copy is kept in %s "
                  "topic=%s partition=%" PRId32 " from=%" PRId64 " to=%" PRId64,
                  copy->dir, p->topic->name, p->index, cut->offset, log_end(p->log));
    }
    timer_set_in(&cut->timer, cut->is_copied ? 0 : CUT_RETRY_MS * NS_PER_MS);
}

static void mirrored_cut_step(struct timer *timer)
{
    struct partition_cut *cut = container_of(timer, struct partition_cut, timer);
    struct partition *p = cut->partition;
    if (!cut->is_copied) {
        cut->copy = (struct discard){ .reason = DISCARD_DIVERGED, .done = mirrored_cut_copied };
        if (log_keep_suffix(p->log, cut->offset, &cut->copy) == -EINPROGRESS) {
            return;
        }
    } else if (!log_is_truncating(p->log) && mirrored_truncate(p, cut->offset, NULL, NULL) == 0) {
        mirrored_cut_stop(p);
        partition_truncated(p);
        return;
    }
    timer_set_in(timer, CUT_RETRY_MS * NS_PER_MS);
}

void mirrored_cut_start(struct partition *p)
{
    check(p->role == PARTITION_BECOMING); /* rule 6 */
    if (p->cut == NULL) {
        p->cut = mem_zalloc(sizeof *p->cut);
        p->cut->partition = p;
        p->cut->offset = mirrored_pending_cut(p);
        timer_init(&p->cut->timer, p->replicas->loop, mirrored_cut_step);
        timer_set_in(&p->cut->timer, 0);
    }
}

void mirrored_cut_stop(struct partition *p)
{
    if (p->cut != NULL) {
        log_discard_cancel(&p->cut->copy);
        timer_cancel(&p->cut->timer);
        free(p->cut);
        p->cut = NULL;
    }
}
