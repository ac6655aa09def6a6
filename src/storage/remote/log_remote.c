/* What a log does for its remote tier. log_restart() is a log operation (log_ops.c), and
 * log_prepend() is in prepend.c. */
#include "storage/internal.h"

#include "storage/transactions/log_txns.h"

void log_set_remote(struct log *log, struct log_remote *remote)
{
    log->remote = remote;
    log_set_start(log, log->start);
}

void log_forget_remote_aborted(struct log *log)
{
    log_txns_of(log)->n_forgotten++;
}

uint64_t log_bytes_from(const struct log *log, int64_t offset)
{
    uint32_t at = 0;
    const struct segment *segment = log_segment_of(log, offset, &at);
    if (segment == NULL || offset >= log->end) {
        return 0;
    }
    uint64_t bytes = offset <= segment->base ? segment->bytes : 0;
    if (offset > segment->base) {
        /* An entry names the last offset of its batch, so the batch of the next one is whole. */
        const struct index *index = &segment->index;
        size_t low = 0, high = index->n;
        while (low < high) {
            size_t middle = (low + high) / 2;
            bool is_below = segment->base + index->entries[middle].relative_offset < offset;
            low = is_below ? middle + 1 : low;
            high = is_below ? high : middle;
        }
        if (low + 1 < index->n) {
            bytes = segment->bytes - min_u64(index->entries[low + 1].position, segment->bytes);
        }
    }
    for (uint32_t i = at + 1; i < log->n_segments; i++) {
        bytes += log->segments[i]->bytes;
    }
    return bytes;
}

int64_t log_last_segment_base(const struct log *log)
{
    return log->n_segments > 0 ? log_last_segment(log)->base : log->end;
}

int64_t log_first_segment_end(const struct log *log)
{
    return log_segment_end(log, 0);
}

/* A truncation rebuilds the producers from a snapshot and the batches after it. Returns the offset
 * of the newest snapshot that no truncation can remove. */
static int64_t log_safe_snapshot(const struct log *log)
{
    if (log->store->checkpoints.running != NULL) {
        return -1; /* it may not have written the snapshots yet */
    }
    return log->snapshot <= log->high_watermark          ? log->snapshot
           : log->snapshot_before <= log->high_watermark ? log->snapshot_before
                                                         : -1;
}

bool log_drop_local(struct log *log, const struct log_limits *limits)
{
    int64_t offset = log_expired_end(log, limits);
    if (offset <= log->start || !list_empty(&log->ops) || !store_takes_changes(log->store)) {
        return false;
    }
    if (log->producers != NULL && producers_count(log->producers) > 0 &&
        log_safe_snapshot(log) < offset && !store_is_short_of_space(log->store)) {
        struct log_limits covered = *limits;
        if (log->snapshot < offset) {
            log->since_snapshot = UINT32_MAX; /* the next checkpoint takes one */
            if (log->store->checkpoints.first_change_ns == 0) {
                store_changed(log->store);
            }
        }
        covered.below = min_i64(limits->below, log_safe_snapshot(log));
        offset = log_expired_end(log, &covered);
    }
    return offset > log->start && log_move_start(log, offset, NULL, NULL) == 0;
}

void log_pack_producers_at(struct log *log, int64_t offset, size_t max, struct buf *out)
{
    size_t n;
    struct aborted_txn *aborted = log_aborted(log, offset, offset, &n);
    struct producer_txn *spanning = mem_zalloc_array(n, sizeof *spanning);
    struct producers below;
    for (size_t i = 0; i < n; i++) {
        spanning[i] = (struct producer_txn){ aborted[i].producer_id, aborted[i].first };
    }
    producers_init(&below, log->store->seed);
    producers_copy_below(log_producers(log), offset, max, spanning, n, &below);
    producers_pack(&below, out);
    producers_release(&below);
    free(spanning);
    free(aborted);
}
