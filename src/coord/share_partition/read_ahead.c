/* The reads of a share partition.
 *
 * Many consumers take a few records each. From the log's tail, each visit reads about as much as it
 * needs. From disk, one read serves many visits: its batches are kept until they are delivered,
 * within a limit for the whole node. Responses refer to the bytes of the read, without a copy. */
#include "manager.h"

#include <errno.h>

enum {
    AHEAD_DISK_MIN = 256 * 1024,
    AHEAD_READ_MAX = 1024 * 1024,
    AHEAD_RECORD_GUESS = 1024,
    AHEAD_BATCHES_PER_UNIT = 8, /* for loop_spend() */
};

void read_ahead_drop(struct share_partition *sp)
{
    struct read_ahead *ahead = &sp->ahead;
    if (ahead->reading) {
        log_read_cancel(&ahead->read);
        response_memory_refund(&sp->manager->coord->replicas->responses, ahead->reserved);
    }
    if (!list_empty(&ahead->link)) {
        list_remove(&ahead->link);
        sp->manager->read_ahead_bytes -= ahead->bytes;
    }
    chain_release(&ahead->read.batches);
    free(ahead->spans);
    free(ahead->slices);
    *ahead = (struct read_ahead){ .record_bytes = ahead->record_bytes };
    list_init(&ahead->link);
}

void read_ahead_trim(struct share_partition *sp)
{
    if (list_empty(&sp->ahead.link) ||
        (sp->ahead.read.next <= sp->records.end && in_flight_ready(&sp->records) == 0)) {
        read_ahead_drop(sp);
    }
}

static bool read_ahead_is_aborted(const struct log *log, const struct batch *batch)
{
    size_t n;
    bool found = false;
    struct aborted_txn *txns = log_aborted(log, batch->base_offset, batch->base_offset + 1, &n);
    for (size_t i = 0; i < n && !found; i++) {
        found = txns[i].producer_id == batch->producer_id && txns[i].first <= batch->base_offset &&
                batch->base_offset <= txns[i].last;
    }
    free(txns);
    return found;
}

/* Lists the batches of a read. Returns false if there are none that can be used. */
static bool read_ahead_parse(struct share_partition *sp, int error)
{
    struct read_ahead *ahead = &sp->ahead;
    struct log *log = share_partition_log(sp);
    const struct chain *batches = &ahead->read.batches;
    if (error != 0 || log == NULL || batches->len == 0 ||
        (ahead->committed &&
         (ahead->forgotten != partition_aborted_forgotten(sp->watch.partition) ||
          !log_knows_aborted(log, ahead->read.offset, batches)))) {
        bool is_broken = log != NULL && ((error != 0 && error != -ERANGE && error != -EAGAIN) ||
                                         log_damage(log) != NULL);
        read_ahead_drop(sp);
        share_partition_pause(sp, is_broken ? KAFKA_KAFKA_STORAGE_ERROR : KAFKA_NONE);
        return false;
    }
    for (size_t i = 0; i < batches->n; i++) {
        for (struct bytes rest = batches->slices[i].bytes; rest.len > 0; ahead->n++) {
            struct batch b;
            check(batch_parse(rest, &b) == KAFKA_NONE);
            bool skip = b.count == 0 || (b.attributes & BATCH_CONTROL) != 0 ||
                        (ahead->committed && (b.attributes & BATCH_TRANSACTIONAL) != 0 &&
                         read_ahead_is_aborted(log, &b));
            size_t n = ahead->n;
            ahead->spans = mem_grow(ahead->spans, &ahead->spans_cap, n + 1, sizeof *ahead->spans);
            ahead->slices =
                mem_grow(ahead->slices, &ahead->slices_cap, n + 1, sizeof *ahead->slices);
            ahead->spans[n] = (struct batch_span){ b.base_offset, batch_last_offset(&b), skip };
            ahead->slices[n] = (struct slice){ batches->slices[i].blob, b.raw };
            rest = bytes_part(rest, b.raw.len, rest.len - b.raw.len);
        }
    }
    ahead->record_bytes = batches->len / (uint64_t)(ahead->read.next - ahead->spans[0].first) + 1;
    loop_spend(sp->manager->loop, ahead->n / AHEAD_BATCHES_PER_UNIT);
    return true;
}

static void read_ahead_done(struct log_read *read, int error)
{
    struct share_partition *sp = container_of(read, struct share_partition, ahead.read);
    struct share_manager *manager = sp->manager;
    sp->ahead.reading = false;
    struct replicas *replicas = manager->coord->replicas;
    response_memory_refund(&replicas->responses, sp->ahead.reserved);
    if (read_ahead_parse(sp, error)) {
        while (manager->read_ahead_bytes >
               budget_bytes(replicas->memory_bytes, BUDGET_READ_AHEAD)) {
            read_ahead_drop(container_of(list_first(&manager->read_aheads), struct share_partition,
                                         ahead.link));
        }
        sp->ahead.bytes = max_u64(read->batches.len, read->max_bytes);
        manager->read_ahead_bytes += sp->ahead.bytes;
        list_push_back(&manager->read_aheads, &sp->ahead.link);
    }
    share_entries_wake(&sp->readers);
    share_partition_changed(sp);
}

/* Returns true if the batches are there at once. */
static bool read_ahead_start(struct share_partition *sp, int64_t offset, int64_t n_records)
{
    struct read_ahead *ahead = &sp->ahead;
    const struct partition *p = sp->watch.partition;
    read_ahead_drop(sp);
    uint64_t each = ahead->record_bytes > 0 ? ahead->record_bytes : AHEAD_RECORD_GUESS;
    uint64_t bytes = min_u64(each * (uint64_t)n_records, AHEAD_READ_MAX);
    ahead->committed = sp->settings.config.read_committed;
    ahead->forgotten = partition_aborted_forgotten(p);
    ahead->read = (struct log_read){
        .offset = offset,
        .below = partition_visible_end(p, ahead->committed),
        .max_bytes = offset < log_memory_start(p->log) ? max_u64(bytes, AHEAD_DISK_MIN) : bytes,
        .at_least_one = true,
        .done = read_ahead_done,
    };
    int error = log_read(p->log, &ahead->read);
    if (error == -EINPROGRESS) {
        ahead->reading = true;
        ahead->reserved = response_memory_reserve(&p->replicas->responses, &ahead->read,
                                                  p->topic->config.max_message_bytes);
        return false;
    }
    return read_ahead_parse(sp, error);
}

ptrdiff_t read_ahead_seek(struct share_partition *sp, int64_t offset, int64_t n_records)
{
    const struct read_ahead *ahead = &sp->ahead;
    if (ahead->reading) {
        return -1;
    }
    if (ahead->n == 0 || offset < min_i64(ahead->read.offset, ahead->spans[0].first) ||
        offset >= ahead->read.next || ahead->committed != sp->settings.config.read_committed) {
        return read_ahead_start(sp, offset, n_records) ? 0 : -1;
    }
    size_t low = 0, high = ahead->n - 1;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (ahead->spans[middle].last < offset) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return (ptrdiff_t)low;
}
