/* Searching a log by timestamp.
 *
 * The wanted record is in the first batch whose largest timestamp is at least the wanted one. Each
 * segment's largest timestamp says whether it can hold that batch, and its time index says where to
 * begin; from there batch headers are scanned, in the file and then in the tail. The records of the
 * batch found are checked one by one, in a job if they are compressed.
 *
 * A search for the largest timestamp first determines its value. That is known for every segment,
 * except where the newest record lies below the log start or at or above the limit (`below`): there
 * the headers are scanned. */
#include "internal.h"

#include <errno.h>

enum { STEP = 64 * 1024, INFLATED_MAX = 1 << 30 };

static int64_t find_first_offset(const struct log *log)
{
    return max_i64(log->start, log_hidden_end(log));
}

static const int64_t NO_BATCH = INT64_MIN;

struct find_op {
    struct list link;
    struct log *log;         /* a reference */
    struct log_find *find;   /* NULL: cancelled */
    struct segment *segment; /* a reference; NULL: the tail, or not begun */
    uint32_t n_truncations;
    int64_t wanted; /* timestamp */
    int64_t from;   /* lower bound of offsets */
    /* `wanted` is still being determined, as the largest timestamp below the limit */
    bool measuring;
    /* largest timestamp at or above the log start in a batch that straddles it; -1: no timestamps;
     * NO_BATCH: no such batch */
    int64_t largest_left;
    uint64_t position, len;
    int64_t
        entry_last; /* the offset of the index entry that gave `position`; -1: none or verified */
    struct blob *blob;
    struct disk_request req;
    struct file_wait file;
    struct index_wait index;
    struct log_op_wait truncation;
    bool in_use, starting, ended;
    int error;
    struct job job; /* searches the records of one batch */
    struct buf batch;
    int64_t batch_last; /* its last offset */
    int search_error;
    bool is_found;
    int64_t found_offset, found_timestamp;
    int64_t start, below; /* range of offsets searched: the log start, and the limit */
    int64_t largest;      /* timestamp in that range of the batch; -1: none */
};

/* The fields of a batch header that a search needs. */
struct header {
    int64_t last, max_timestamp;
    uint64_t len;
    bool compressed;
};

static bool find_read_header(struct bytes in, struct header *ret)
{
    int64_t len = in.len >= BATCH_HEADER ? batch_peek_length(in) : -1;
    if (len < BATCH_HEADER || in.data[16] != 2) {
        return false;
    }
    int64_t base = (int64_t)load_be64(in.data);
    int32_t delta = (int32_t)load_be32(in.data + 23);
    if (base < 0 || delta < 0 || base > INT64_MAX - 1 - delta) {
        return false;
    }
    *ret = (struct header){
        .last = base + delta,
        .max_timestamp = load_be32(in.data + 57) > 0 ? (int64_t)load_be64(in.data + 35) : -1,
        .len = (uint64_t)len,
        .compressed = (load_be16(in.data + 21) & 7) != 0,
    };
    return true;
}

/* ---- completion -------------------------------------------------------------------------------*/

static void find_release_segment(struct find_op *op)
{
    if (op->in_use) {
        files_put(&op->log->store->files, op->segment);
        op->in_use = false;
    }
    segment_unref(op->segment);
    op->segment = NULL;
}

static void find_free_op(struct find_op *op)
{
    struct log *log = op->log;
    struct store *store = log->store;
    list_remove(&op->link);
    blob_unref(op->blob);
    buf_release(&op->batch);
    free(op);
    log_unref(log);
    store->reads--;
    store_defer_work(store);
}

static void find_finish(struct find_op *op, int error)
{
    struct log_find *find = op->find;
    find_release_segment(op);
    if (op->starting) {
        op->ended = true;
        op->error = error;
        return;
    }
    if (find != NULL) {
        find->op = NULL;
        find->done(find, error);
    }
    find_free_op(op);
}

static void find_begin(struct find_op *op);

/* Call after a wait. Returns false if the search has ended or was restarted. */
static bool find_is_valid(struct find_op *op, int error)
{
    if (op->find == NULL || log_is_deleted(op->log) || error != 0) {
        find_finish(op, op->find == NULL ? 0 : log_is_deleted(op->log) ? -ENOENT : error);
        return false;
    }
    if (op->n_truncations != op->log->n_truncations ||
        (op->segment != NULL && op->segment->removed)) {
        find_release_segment(op);
        find_begin(op);
        return false;
    }
    return true;
}

static void find_damaged(struct find_op *op)
{
    log_set_damage(op->log,
                   mem_sprintf("segment %020lld is damaged near byte %llu",
                               (long long)op->segment->base, (unsigned long long)op->position));
    find_finish(op, -EIO);
}

/* ---- the records of one batch -----------------------------------------------------------------*/

/* Scans the batch's records until the wanted one is found. */
static void find_search(struct find_op *op)
{
    struct codec_scratch scratch = { 0 };
    struct record_iter it;
    struct record record;
    struct batch b;
    op->is_found = false;
    op->largest = -1;
    op->search_error = batch_parse(buf_bytes(&op->batch), &b) == KAFKA_NONE && batch_crc_ok(&b)
                           ? record_iter_init(&it, &b, INFLATED_MAX, &scratch)
                           : -EBADMSG;
    while (op->search_error == 0 && !op->is_found && record_iter_next(&it, &record)) {
        if (record.timestamp >= op->wanted && record.offset >= op->from) {
            op->is_found = true;
            op->found_offset = record.offset;
            op->found_timestamp = record.timestamp;
        }
        if (record.offset >= op->start && record.offset < op->below) {
            op->largest = max_i64(op->largest, record.timestamp);
        }
    }
    codec_scratch_release(&scratch);
}

static void find_measure(struct find_op *op, int64_t at_least);

/* Ends the search without a result. In a search for the largest timestamp, that value may have come
 * from a record below the log start, in a batch that straddles it: then the search is repeated with
 * the rest of that batch. */
static void find_not_found(struct find_op *op)
{
    int64_t left = op->largest_left;
    op->largest_left = NO_BATCH;
    if (op->find->timestamp == INT64_MAX && left != NO_BATCH) {
        find_release_segment(op);
        find_measure(op, left);
    } else {
        find_finish(op, 0);
    }
}

/* Handles the result of find_search(). Returns false if the search continues after this batch. */
static bool find_check_result(struct find_op *op)
{
    struct log_find *find = op->find;
    if (op->search_error != 0 && op->segment != NULL) {
        find_damaged(op);
    } else if (op->search_error != 0) {
        find_finish(op, -EIO);
    } else if (op->start != find_first_offset(op->log)) { /* the log start moved during the job */
        find_release_segment(op);
        find_begin(op);
    } else if (op->is_found) {
        if (op->found_offset >= find->below) {
            find_not_found(op);
            return true;
        }
        find->offset = op->found_offset;
        find->found_timestamp = op->found_timestamp;
        find->leader_epoch = (int32_t)load_be32(op->batch.data + 12);
        find_finish(op, 0);
    } else {
        if ((int64_t)load_be64(op->batch.data) < op->start) {
            op->largest_left = op->largest;
        }
        op->position += op->batch.len;
        op->from = max_i64(op->from, op->batch_last + 1);
        return false;
    }
    return true;
}

static void find_next_batch(struct find_op *op);

static void find_run(struct job *job)
{
    find_search(container_of(job, struct find_op, job));
}

static void find_done(struct job *job)
{
    struct find_op *op = container_of(job, struct find_op, job);
    if (find_is_valid(op, 0) && !find_check_result(op)) {
        find_next_batch(op);
    }
}

/* Searches a candidate batch. Returns false if the search continues after it, because only records
 * below `from` match; true if the search has ended or a job has taken over. */
static bool find_in_batch(struct find_op *op, struct bytes batch, const struct header *header)
{
    buf_clear(&op->batch);
    buf_put(&op->batch, batch.data, batch.len);
    op->batch_last = header->last;
    if (header->compressed) {
        job_start(op->log->store->loop, &op->job, find_run, find_done);
        return true;
    }
    find_search(op);
    return find_check_result(op);
}

/* ---- the tail ---------------------------------------------------------------------------------*/

static bool is_candidate(const struct find_op *op, const struct header *header)
{
    return header->last >= op->from && header->max_timestamp >= op->wanted;
}

/* Searches the entries that are not yet in a segment. */
static void find_in_tail(struct find_op *op)
{
    const struct tail *tail = &op->log->tail;
    for (uint64_t i = tail->written; i < tail->end; i++) {
        const struct tail_entry *entry = tail_entry(tail, i);
        const uint8_t *data = entry_data(entry);
        struct header header;
        for (size_t at = 0; at < entry->len; at += header.len) {
            check(find_read_header(bytes_of(data + at, entry->len - at), &header));
            if (is_candidate(op, &header) &&
                find_in_batch(op, bytes_of(data + at, header.len), &header)) {
                return;
            }
        }
    }
    find_not_found(op);
}

/* ---- a segment --------------------------------------------------------------------------------*/

static void find_next_segment(struct find_op *op);
static void find_start_read(struct find_op *op, uint64_t len);
static void find_measured(struct find_op *op);

/* What to do with the batch at the current position. */
enum step { STEP_OVER, STEP_READ, STEP_ENDED };

static enum step find_check_header(struct find_op *op, struct bytes piece,
                                   const struct header *header)
{
    if (op->measuring) {
        if (header->last >= op->find->below) {
            find_measured(op);
            return STEP_ENDED;
        }
        if (header->last >= op->from) {
            op->wanted = max_i64(op->wanted, header->max_timestamp);
        }
        return STEP_OVER;
    }
    if (!is_candidate(op, header)) {
        return STEP_OVER;
    }
    if (header->len > piece.len) {
        return STEP_READ;
    }
    /* On a miss, find_check_result() has advanced the position already. */
    if (find_in_batch(op, bytes_part(piece, 0, header->len), header)) {
        return STEP_ENDED;
    }
    op->position -= header->len;
    return STEP_OVER;
}

/* Returns true if the index entry leads to no batch that ends at or below the entry's offset. No
 * CRC vouches for the entries that Apache Kafka has written. */
static bool find_misses_entry(const struct find_op *op, struct bytes piece)
{
    struct header header;
    return op->entry_last >= 0 &&
           (!find_read_header(piece, &header) || header.last > op->entry_last);
}

static void find_read_done(struct disk_request *req, int64_t result)
{
    struct find_op *op = container_of(req, struct find_op, req);
    if (!find_is_valid(op, result < 0 ? (int)result : 0)) {
        return;
    }
    if ((uint64_t)result < op->len) {
        find_damaged(op);
        return;
    }
    struct bytes piece = bytes_of(op->blob->data, (size_t)result);
    bool misses_entry = find_misses_entry(op, piece);
    op->entry_last = -1;
    if (misses_entry) {
        op->position = 0;
        find_next_batch(op);
        return;
    }
    while (piece.len >= BATCH_HEADER) {
        struct header header;
        if (!find_read_header(piece, &header) || header.len > op->segment->written - op->position) {
            find_damaged(op);
            return;
        }
        enum step step = find_check_header(op, piece, &header);
        if (step == STEP_READ) {
            find_start_read(op, header.len);
        }
        if (step != STEP_OVER) {
            return;
        }
        uint64_t skip = min_u64(header.len, piece.len);
        op->position += header.len;
        piece = bytes_part(piece, skip, piece.len - skip);
    }
    find_next_batch(op);
}

static void find_start_read(struct find_op *op, uint64_t len)
{
    struct store *store = op->log->store;
    op->len = min_u64(len, op->segment->written - op->position);
    blob_unref(op->blob);
    op->blob = recycler_get(store->recycler, op->len);
    disk_read(store->loop, &op->req, files_of(op->segment), op->blob->data, op->len, op->position,
              find_read_done);
}

/* Continues at the current position: in the segment, in the next one, or in the tail. */
static void find_next_batch(struct find_op *op)
{
    if (op->segment == NULL) {
        find_in_tail(op);
    } else if (op->position >= op->segment->written && op->measuring) {
        find_measured(op);
    } else if (op->position >= op->segment->written) {
        find_next_segment(op);
    } else {
        find_start_read(op, STEP);
    }
}

static void find_file_ready(struct file_wait *wait, int error)
{
    struct find_op *op = container_of(wait, struct find_op, file);
    op->in_use = error == 0;
    if (find_is_valid(op, error)) {
        find_next_batch(op);
    }
}

/* Returns the time index entry at which the scan for the largest timestamp may begin: the last
 * entry whose records all lie between the log start and the limit (`below`). */
static struct time_entry last_entry_below(const struct find_op *op)
{
    const struct segment *segment = op->segment;
    struct time_entry last = { .timestamp = -1 };
    for (size_t i = 0; i < segment->times.n && segment->base >= op->from; i++) {
        if (segment->base + segment->times.entries[i].relative_offset < op->find->below) {
            last = segment->times.entries[i];
        }
    }
    return last;
}

static void find_index_ready(struct index_wait *wait, int error)
{
    struct find_op *op = container_of(wait, struct find_op, index);
    if (!find_is_valid(op, error)) {
        return;
    }
    struct log *log = op->log;
    struct segment *segment = op->segment;
    struct time_entry entry =
        op->measuring ? last_entry_below(op) : time_index_lookup(&segment->times, op->wanted - 1);
    int64_t offset = max_i64(segment->base + entry.relative_offset, op->from);
    op->wanted = max_i64(op->wanted, op->measuring ? entry.timestamp : -1);
    const struct index_entry *start =
        index_find(&segment->index, (uint32_t)min_i64(offset - segment->base, INT32_MAX));
    op->position = start != NULL ? start->position : 0;
    op->entry_last = start != NULL ? segment->base + start->relative_offset : -1;
    char *path = log_file_path(log, LOG_FILE_SEGMENT, segment->base);
    op->file.ready = find_file_ready;
    error = files_get(&log->store->files, segment, path, 0, &op->file);
    free(path);
    if (error == 0) {
        find_file_ready(&op->file, 0);
    }
}

static void find_enter(struct find_op *op, struct segment *segment)
{
    op->segment = segment_ref(segment);
    op->index.ready = find_index_ready;
    if (index_want(op->log, segment, &op->index) == 0) {
        find_index_ready(&op->index, 0);
    }
}

/* Enters the next segment that can hold the record; after the last one, the tail. */
static void find_next_segment(struct find_op *op)
{
    struct log *log = op->log;
    uint32_t i = 0;
    if (op->segment != NULL) {
        log_segment_of(log, op->segment->base, &i);
        i++;
        find_release_segment(op);
    }
    for (; i < log->n_segments; i++) {
        struct segment *segment = log->segments[i];
        bool below = i + 1 < log->n_segments && log->segments[i + 1]->base <= op->from;
        if (!below && segment->written > 0 && segment->max_timestamp >= op->wanted) {
            find_enter(op, segment);
            return;
        }
    }
    find_in_tail(op);
}

/* ---- the largest timestamp --------------------------------------------------------------------*/

static int64_t largest_in_tail(const struct find_op *op)
{
    const struct tail *tail = &op->log->tail;
    int64_t below = op->find->below;
    int64_t largest = -1;
    for (uint64_t i = tail->written; i < tail->end; i++) {
        const struct tail_entry *entry = tail_entry(tail, i);
        const uint8_t *data = entry_data(entry);
        struct header header;
        for (size_t at = 0; at < entry->len && entry->base < below; at += header.len) {
            check(find_read_header(bytes_of(data + at, entry->len - at), &header));
            if (header.last >= op->from && header.last < below) {
                largest = max_i64(largest, header.max_timestamp);
            }
        }
    }
    return largest;
}

/* Determines the largest timestamp of the segments from `i` on and of the tail. Scans a segment
 * whose newest record is out of range, unless it cannot change the result. */
static void measure_from(struct find_op *op, uint32_t i)
{
    const struct log *log = op->log;
    int64_t below = op->find->below;
    for (; i < log->n_segments && log->segments[i]->base < below; i++) {
        struct segment *segment = log->segments[i];
        bool counts =
            segment->max_timestamp_offset >= op->from && segment->max_timestamp_offset < below;
        if (counts) {
            op->wanted = max_i64(op->wanted, segment->max_timestamp);
        } else if (segment->max_timestamp > op->wanted && segment->written > 0) {
            find_enter(op, segment);
            return;
        }
    }
    op->measuring = false;
    op->wanted = max_i64(op->wanted, largest_in_tail(op));
    op->from = find_first_offset(log);
    if (op->wanted < 0) {
        find_finish(op, 0);
    } else {
        find_next_segment(op);
    }
}

static void find_measure(struct find_op *op, int64_t at_least)
{
    op->measuring = true;
    op->wanted = at_least;
    measure_from(op, 0);
}

/* The segment has been scanned up to the limit. */
static void find_measured(struct find_op *op)
{
    uint32_t i;
    log_segment_of(op->log, op->segment->base, &i);
    find_release_segment(op);
    measure_from(op, i + 1);
}

/* ---- entry points -----------------------------------------------------------------------------*/

static void find_truncation_ended(struct log_op_wait *wait)
{
    struct find_op *op = container_of(wait, struct find_op, truncation);
    if (find_is_valid(op, 0)) {
        find_begin(op);
    }
}

static void find_begin(struct find_op *op)
{
    op->n_truncations = op->log->n_truncations;
    op->truncation.ready = find_truncation_ended;
    if (log_await_truncation(op->log, &op->truncation)) {
        return;
    }
    op->largest_left = NO_BATCH;
    op->from = op->start = find_first_offset(op->log);
    op->below = op->find->below;
    op->wanted = op->find->timestamp;
    if (op->wanted == INT64_MAX) {
        find_measure(op, -1);
    } else {
        find_next_segment(op);
    }
}

int log_find(struct log *log, struct log_find *find)
{
    if (log->remote == NULL) {
        return log_find_local(log, find);
    }
    find->is_remote = true;
    return log->remote->find(log->remote, find);
}

int log_find_local(struct log *log, struct log_find *find)
{
    find->is_remote = false;
    find->op = NULL;
    find->offset = find->found_timestamp = -1;
    find->leader_epoch = -1;
    if (log_is_deleted(log)) {
        return -ENOENT;
    }
    struct find_op *op = mem_zalloc(sizeof *op);
    op->log = log_ref(log);
    op->find = find;
    find->op = op;
    list_push_back(&log->reads, &op->link);
    log->store->reads++;
    op->starting = true;
    find_begin(op);
    op->starting = false;
    if (!op->ended) {
        return -EINPROGRESS;
    }
    int error = op->error;
    find->op = NULL;
    find_free_op(op);
    return error;
}

void log_find_cancel(struct log_find *find)
{
    struct find_op *op = find->op;
    if (op != NULL) {
        if (find->is_remote) {
            log_remote_cancel(find->op);
        } else {
            op->find = NULL;
        }
        find->op = NULL;
    }
}
