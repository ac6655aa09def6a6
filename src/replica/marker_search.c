/* Reads a live log up to a producer's next marker (marker_search.h), one piece in each turn. */
#include "marker_search.h"

#include <chronik/meta/meta.h>
#include <chronik/replica/replicas.h>
#include <chronik/storage/producers.h>
#include <chronik/storage/txn_marker.h>
#include <chronik/wire/batch_compare.h>
#include <errno.h>

enum { MARKER_SEARCH_BYTES = 512 * 1024, MARKER_SEARCH_RETRY_MS = 10, MARKER_SEARCH_MAX_S = 20 };

struct marker_search {
    struct stray_copy *copy;
    struct timer next;
    struct log_read read;
    int64_t offset; /* of the next read */
    int64_t end;    /* of the log, when the transaction was found to have ended; -1: not yet */
    bool distrusts_holes; /* compaction may have removed the marker */
    bool checks_first;    /* the next read looks for the transaction's first batch instead */
    uint64_t deadline_ns;
};

static void marker_search_end(struct marker_search *search, enum stray_outcome outcome)
{
    struct stray_copy *copy = search->copy;
    free(search);
    stray_copy_decide(copy, outcome);
}

static bool marker_search_wants(const struct marker_search *search, int64_t producer_id)
{
    return (uint64_t)producer_id % STRAY_PRODUCER_IDS == (uint64_t)search->copy->txn.producer_id;
}

/* Returns true if the batches end the search. */
static bool marker_search_scan(struct marker_search *search, struct bytes batches,
                               enum stray_outcome *ret_outcome)
{
    struct batch b;
    for (; batches_next(&batches, &b); search->offset = batch_last_offset(&b) + 1) {
        bool is_control = (b.attributes & BATCH_CONTROL) != 0;
        bool is_own = is_control && marker_search_wants(search, b.producer_id);
        enum marker_kind marker = is_own ? txn_marker_of(&b) : TXN_NO_MARKER;
        if ((search->distrusts_holes && b.base_offset > search->offset) ||
            (is_control && batch_is_reset(&b)) || (is_own && marker == TXN_NO_MARKER)) {
            *ret_outcome = STRAY_OUTCOME_UNKNOWN;
            return true;
        }
        if (is_own) {
            *ret_outcome = marker == TXN_ABORT ? STRAY_OUTCOME_ABORTED : STRAY_OUTCOME_COMMITTED;
            return true;
        }
    }
    return false;
}

/* Returns true if the batches begin with the transaction's first batch. Compaction keeps the marker
 * as long as that batch. */
static bool marker_search_sees_first(const struct marker_search *search, struct bytes batches)
{
    struct batch b;
    return batches_next(&batches, &b) && b.base_offset <= search->copy->txn.first &&
           (b.attributes & BATCH_TRANSACTIONAL) != 0 && marker_search_wants(search, b.producer_id);
}

static void marker_search_has_read(struct log_read *read, int error)
{
    struct marker_search *search = container_of(read, struct marker_search, read);
    enum stray_outcome outcome = STRAY_OUTCOME_UNAVAILABLE;
    struct buf batches = { 0 };
    if (read->batches.len > 0) {
        chain_copy(&read->batches, buf_reserve(&batches, read->batches.len));
        batches.len = read->batches.len;
    }
    chain_release(&read->batches);
    bool has_progress = batches.len > 0;
    bool has_ended = error != 0 && error != -EAGAIN;
    if (!has_ended && !search->checks_first) {
        has_ended = marker_search_scan(search, buf_bytes(&batches), &outcome);
    } else if (has_progress) {
        search->distrusts_holes = !marker_search_sees_first(search, buf_bytes(&batches));
        search->checks_first = false;
    }
    buf_release(&batches);
    if (has_ended) {
        marker_search_end(search, outcome);
    } else {
        timer_set_in(&search->next, has_progress ? 0 : MARKER_SEARCH_RETRY_MS * NS_PER_MS);
    }
}

/* Returns true if the transaction has no marker in the log yet. */
static bool marker_search_is_early(const struct marker_search *search, struct log *log)
{
    size_t n;
    struct producer_txn *open = producers_txns(log_producers(log), &n);
    bool is_early = log_end(log) < search->offset;
    for (size_t i = 0; i < n; i++) {
        is_early |=
            marker_search_wants(search, open[i].producer_id) && open[i].first < search->offset;
    }
    free(open);
    return is_early;
}

static void marker_search_continue(struct timer *timer)
{
    struct marker_search *search = container_of(timer, struct marker_search, next);
    const struct stray_copy *copy = search->copy;
    struct replicas *r = copy->replicas;
    struct partition *p = replicas_partition(r, &copy->source_id, copy->partition);
    if (p == NULL || p->log == NULL || loop_now_ns(r->loop) >= search->deadline_ns) {
        bool exists = image_topic_by_id(meta_image(r->meta), &copy->source_id) != NULL;
        marker_search_end(search, exists ? STRAY_OUTCOME_UNAVAILABLE : STRAY_OUTCOME_UNKNOWN);
        return;
    }
    if (search->end < 0 && marker_search_is_early(search, p->log)) {
        marker_search_end(search, STRAY_OUTCOME_OPEN);
        return;
    }
    if (search->end < 0) {
        /* Compaction keeps a marker for delete.retention.ms after its last record has gone. Hidden
         * records may have been compacted or deleted at any time since they were copied. */
        search->distrusts_holes =
            partition_may_have_holes(p) &&
            (copy->is_hidden ||
             (copy->removed_ms > 0 && loop_wall_ms(r->loop) - copy->removed_ms >=
                                          p->topic->config.log.delete_retention_ms));
        search->checks_first = search->distrusts_holes && copy->is_hidden;
        search->end = log_end(p->log);
    }
    if (search->offset < log_start_offset(p->log) || search->offset >= search->end) {
        marker_search_end(search, STRAY_OUTCOME_UNKNOWN);
        return;
    }
    search->checks_first &= copy->txn.first >= log_start_offset(p->log);
    int64_t from = search->checks_first ? copy->txn.first : search->offset;
    search->read = (struct log_read){ .offset = from,
                                      .below = p->high_watermark,
                                      .max_bytes = MARKER_SEARCH_BYTES,
                                      .at_least_one = true,
                                      .done = marker_search_has_read };
    int error = from < p->high_watermark ? log_read(p->log, &search->read) : -EAGAIN;
    if (error != -EINPROGRESS) {
        marker_search_has_read(&search->read, error);
    }
}

void marker_search_start(struct stray_copy *copy)
{
    struct loop *loop = copy->replicas->loop;
    struct marker_search *search = mem_alloc(sizeof *search);
    *search = (struct marker_search){
        .copy = copy,
        .offset = max_i64(copy->end, copy->txn.first + 1), /* an earlier source may reach further */
        .end = -1,
        .deadline_ns = loop_now_ns(loop) + MARKER_SEARCH_MAX_S * NS_PER_S,
    };
    timer_init(&search->next, loop, marker_search_continue);
    timer_set_in(&search->next, 0);
}
