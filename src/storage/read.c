/* Reads of a log. read_tail.c has the part that needs no disk.
 *
 * The tail is served at once, from memory. For a segment the happy path is: find the position, from
 * the index or from where the last read ended; open the file; read about as many bytes as are
 * wanted; take the whole batches among them, each checked by its CRC. The bytes come from the
 * pieces that were read ahead (read_pieces.h), else from the page cache, else from the disk.
 *
 * What can go wrong: the wanted batch lies further on or is longer than the piece read (read
 * again); the offset lies in a gap (continue in the next segment or the tail); the log is truncated
 * meanwhile (start again); a batch does not verify (-EIO; the log is damaged). A damaged batch
 * before the wanted one is skipped, since other replicas may have lost the wanted one.
 *
 * An index entry gives a position, and an offset at which a batch ends. That is the batch at the
 * position, or a later batch in an index of Apache Kafka 3 or earlier. Kafka's indexes have no CRC,
 * so a read that does not find that batch starts again from the previous entry. */
#include "internal.h"
#include "read_tail.h"

#include <chronik/io/offload.h>
#include <chronik/io/page_cache.h>
#include <errno.h>

enum {
    READ_MIN = 16 * 1024,
    READ_MAX = 4 * 1024 * 1024,
    NEXT_BASE = 8, /* bytes after a batch that are checked with it */
};

struct read_op {
    struct list link;
    struct log *log;         /* a reference */
    struct log_read *read;   /* NULL: cancelled */
    struct segment *segment; /* a reference; NULL: not chosen yet */
    uint32_t n_truncations;
    uint64_t position;  /* where to read; the start of a batch */
    int64_t base_min;   /* lowest possible base offset at that position */
    int64_t sought;     /* the offset that is looked up in the index */
    int64_t entry_last; /* the index entry's offset, until a batch has ended there; else -1 */
    uint64_t len;
    uint64_t need; /* minimum length of the read; 0: unknown */
    uint64_t seen; /* leading bytes that an earlier read has brought into the page cache */
    struct blob *blob;
    struct disk_step step; /* unless the page cache has the bytes */
    struct disk_request req;
    struct pieces_wait pieces;
    struct job job;   /* checks CRCs off the loop */
    struct bytes got; /* in `blob`, from the position on */
    size_t verified;  /* of these, the leading batches whose CRCs that job has found right */
    struct file_wait file;
    struct index_wait index;
    struct log_op_wait truncation;
    bool is_sequential; /* it promptly continues an earlier read */
    bool from_pieces;   /* `got` lies in a piece, or is a copy from pieces */
    bool in_use;        /* holds the segment's file open */
    bool starting;      /* log_read() has not returned yet, and will return the result */
    bool ended;
    int error;
};

/* ---- from a segment ---------------------------------------------------------------------------*/

static void read_release_segment(struct read_op *op)
{
    if (op->in_use) {
        files_put(&op->log->store->files, op->segment);
        op->in_use = false;
    }
    segment_unref(op->segment);
    op->segment = NULL;
}

static void read_free_op(struct read_op *op)
{
    struct log *log = op->log;
    struct store *store = log->store;
    list_remove(&op->link);
    blob_unref(op->blob);
    free(op);
    log_unref(log);
    store->reads--;
    store_defer_work(store);
}

/* Ends the operation, and calls `done` unless the read was cancelled. */
static void read_finish(struct read_op *op, int error)
{
    struct log_read *read = op->read;
    read_release_segment(op);
    if (op->starting) {
        op->ended = true;
        op->error = error;
        return;
    }
    if (read != NULL) {
        read->op = NULL;
        read->done(read, error);
    }
    read_free_op(op);
}

static int read_begin(struct read_op *op);

/* Starts the read again from `read->offset`; ends it if that needs no I/O. */
static void read_restart(struct read_op *op)
{
    read_release_segment(op);
    int error = op->read == NULL ? 0 : read_begin(op);
    if (error != -EINPROGRESS) {
        read_finish(op, error);
    }
}

/* Call after a wait. Returns false if the read has ended or was restarted. */
static bool read_is_valid(struct read_op *op, int error)
{
    if (op->read == NULL) {
        read_finish(op, 0);
        return false;
    }
    if (log_is_deleted(op->log) || op->n_truncations != op->log->n_truncations ||
        op->segment->removed) {
        read_restart(op); /* the file may be gone: that is no error */
        return false;
    }
    if (error == -ENOENT) {
        log_set_damage(op->log,
                       mem_sprintf("segment %020lld is missing", (long long)op->segment->base));
        error = -EIO;
    }
    if (error != 0) {
        read_finish(op, error);
        return false;
    }
    return true;
}

static void read_save_hint(struct log *log, struct read_hint hint)
{
    if (log->hints == NULL) {
        log->hints = mem_zalloc_array(READ_HINTS, sizeof *log->hints);
        for (unsigned i = 0; i < READ_HINTS; i++) {
            log->hints[i].offset = -1;
        }
    }
    if (log->hints[0].base != hint.base || log->hints[0].offset != hint.offset) {
        memmove(log->hints + 1, log->hints, (READ_HINTS - 1) * sizeof *log->hints);
    }
    log->hints[0] = hint;
    log->hints[0].saved_ns = loop_now_ns(log->store->loop);
}

static void start_read(struct read_op *op);

static void read_damaged(struct read_op *op, uint64_t at)
{
    log_set_damage_at(op->log, op->segment, at);
    read_finish(op, -EIO);
}

/* The result of checking a piece that was read. */
struct found {
    size_t from, to;              /* the batches to return, in the piece */
    size_t at;                    /* the first byte not checked */
    int64_t next;                 /* offset after those batches */
    int64_t base_min, entry_last; /* as in the operation, for the batch at `at` */
    uint64_t need;                /* length of the batch at `at` if it is incomplete; else 0 */
    bool bad;                     /* the batch at `at` does not verify */
    size_t skipped;               /* where a damaged batch was skipped; SIZE_MAX: none */
    bool full;                    /* the batch at `at` exceeds the read's limits */
    bool records;                 /* the batches to return are not all empty */
};

/* Checks base offset and leader epoch, which the CRC does not cover, against the log's state.
 * Batches of old Kafka versions have the epoch -1; any other negative one is damage. */
static bool batch_fits_position(const struct read_op *op, const struct found *f,
                                const struct batch *b)
{
    const struct log *log = op->log;
    int64_t last = batch_last_offset(b);
    int64_t bound = log_segment_end(log, log_segments_below(log, op->segment->base));
    int32_t epoch = epochs_at(&log->epochs, b->base_offset);
    return b->base_offset >= f->base_min && last < bound &&
           (f->entry_last < 0 || last <= f->entry_last) &&
           (b->leader_epoch == -1 || epoch < 0 || epoch == b->leader_epoch);
}

/* Verifies the batch at `f->at`, and that the next batch, if visible, has a higher base offset.
 * Returns false, with the reason in `*f`, if the batch is damaged or incomplete. */
static bool read_verify(const struct read_op *op, struct bytes piece, struct found *f,
                        struct batch *b)
{
    struct bytes rest = bytes_part(piece, f->at, piece.len - f->at);
    int64_t len = batch_peek_length(rest);
    if (len == 0 || (len > 0 && (uint64_t)len > rest.len)) {
        f->need = len > 0 ? (uint64_t)len : BATCH_HEADER;
        return false;
    }
    f->bad = len < 0 || batch_parse(rest, b) != KAFKA_NONE ||
             (f->at >= op->verified && !batch_crc_ok(b)) || !batch_fits_position(op, f, b);
    if (f->bad) {
        return false;
    }
    uint64_t behind = rest.len - b->raw.len;
    bool is_last = op->position + f->at + b->raw.len == op->segment->written;
    if (behind >= NEXT_BASE) {
        f->bad = (int64_t)load_be64(rest.data + b->raw.len) <= batch_last_offset(b);
    } else if (!is_last && f->at > 0) {
        f->need = b->raw.len; /* read again from here, to see the next batch too */
        return false;
    }
    return !f->bad;
}

/* Skips the damaged batch at `f->at` if the next one begins at or before the wanted offset. The
 * damaged batch's own last offset cannot be trusted. */
static bool read_skip_damaged(const struct read_op *op, struct bytes piece, struct found *f)
{
    struct bytes rest = bytes_part(piece, f->at, piece.len - f->at);
    int64_t len = f->bad && f->to == f->from && f->entry_last < 0 ? batch_peek_length(rest) : -1;
    if (len <= 0 || op->position + f->at + (uint64_t)len >= op->segment->written) {
        return false;
    }
    if ((uint64_t)len + NEXT_BASE > rest.len) {
        f->bad = false;
        f->need = (uint64_t)len + NEXT_BASE;
        return false;
    }
    int64_t next = (int64_t)load_be64(rest.data + len);
    if (next <= f->base_min || next > op->read->offset) {
        return false;
    }
    f->bad = false;
    f->skipped = f->at;
    f->at += (size_t)len;
    f->from = f->to = f->at;
    f->base_min = next;
    return true;
}

static struct found read_check(const struct read_op *op, struct bytes piece)
{
    const struct log_read *read = op->read;
    int64_t below = min_i64(read->below, op->log->end);
    struct found f = { .next = read->offset,
                       .base_min = op->base_min,
                       .entry_last = op->entry_last,
                       .skipped = SIZE_MAX };

    while (f.at < piece.len && !f.full) {
        struct batch b;
        if (!read_verify(op, piece, &f, &b)) {
            if (read_skip_damaged(op, piece, &f)) {
                continue;
            }
            return f;
        }
        bool before = batch_last_offset(&b) < read->offset;
        uint64_t taken = read->batches.len + f.to - f.from;
        bool first = taken == 0 && read->at_least_one;
        f.full = !before && (batch_last_offset(&b) >= below ||
                             (!first && taken + b.raw.len > read->max_bytes));
        if (f.full) {
            return f;
        }
        f.at += b.raw.len;
        f.to = f.at;
        f.records |= !before && b.count > 0;
        f.from = before ? f.at : f.from;
        f.next = before ? f.next : batch_last_offset(&b) + 1;
        f.base_min = batch_last_offset(&b) + 1;
        f.entry_last = f.base_min > f.entry_last ? -1 : f.entry_last;
    }
    return f;
}

/* Returns the bytes from `at` on that the read has brought into the page cache. */
static uint64_t read_seen(const struct read_op *op, size_t at)
{
    return op->from_pieces ? 0 : op->got.len - at;
}

static struct read_hint read_end_of(const struct read_op *op, const struct found *f)
{
    return (struct read_hint){ .offset = f->next,
                               .base = op->segment->base,
                               .position = op->position + f->to,
                               .seen = read_seen(op, f->to) };
}

/* Moves the operation to the first byte that was not checked. */
static void read_advance(struct read_op *op, const struct found *f)
{
    op->position += f->at;
    op->base_min = f->base_min;
    op->entry_last = f->entry_last;
    op->need = f->need;
    op->seen = read_seen(op, f->at);
    op->len = max_u64(f->need, op->len);
}

/* Returns the fewest bytes with which the read can advance. */
static uint64_t read_least(const struct read_op *op)
{
    return min_u64(max_u64(op->need, BATCH_HEADER) + NEXT_BASE,
                   op->segment->written - op->position);
}

static struct pieces_range read_range(const struct read_op *op)
{
    uint64_t len = op->len - min_u64(op->len, op->read->batches.len);
    return (struct pieces_range){ op->log, op->segment, op->position,
                                  max_u64(len, read_least(op)) };
}

/* Takes the next bytes from the pieces. Returns false if the pieces do not have them. */
static bool read_get_pieces(struct read_op *op)
{
    struct pieces_range range = read_range(op);
    blob_unref(op->blob);
    op->blob = pieces_get(&range, read_least(op), &op->got);
    op->from_pieces = op->blob != NULL;
    op->verified = 0;
    return op->from_pieces;
}

/* A result continues in the next piece, so that the size of pieces does not limit it. Whatever is
 * unusual there ends the result, and is left to the next read. */
static bool read_gathers(struct read_op *op, struct found *f)
{
    const struct log_read *read = op->read;
    if (!op->from_pieces || f->full || f->bad || (f->at == 0 && f->need <= op->need) ||
        read->batches.len + max_u64(f->need, BATCH_HEADER) > min_u64(read->max_bytes, READ_MAX)) {
        return false;
    }
    read_advance(op, f);
    if (op->position >= op->segment->written || !read_get_pieces(op)) {
        return false;
    }
    *f = read_check(op, op->got);
    return f->from == 0;
}

static void read_answer(struct read_op *op, struct found f)
{
    struct log_read *read = op->read;
    struct store *store = op->log->store;
    struct read_hint end = read_end_of(op, &f);
    bool from_pieces = op->from_pieces;
    while (f.to > f.from || read->batches.len > 0) {
        struct bytes bytes = bytes_part(op->got, f.from, f.to - f.from);
        if (bytes.len >= COPY_PIECE) {
            chain_add(&read->batches, op->blob, bytes);
        } else if (bytes.len > 0) {
            chain_put(&read->batches, bytes.data, bytes.len);
        }
        end = bytes.len > 0 ? read_end_of(op, &f) : end;
        if (!read_gathers(op, &f)) {
            read_save_hint(op->log, end);
            break;
        }
    }
    read->next = end.offset;
    if (!read->is_check) {
        pieces_note_read(op->log, read->offset, read->next, from_pieces);
    }
    store->stats.segment_reads++;
    store->stats.segment_read_bytes += read->batches.len;
    read_finish(op, 0);
}

/* Some clients take repeated responses without records as a sign of an oversized record. */
static bool read_has_no_records(const struct read_op *op, const struct found *f)
{
    const struct log_read *read = op->read;
    return read->want_records && f->to > f->from && !f->records &&
           f->next < min_i64(read->below, op->log->end);
}

/* Returns true if the batch that the index entry names cannot be found from its position. */
static bool read_misses_entry(const struct read_op *op, const struct found *f)
{
    return f->entry_last >= 0 &&
           (f->bad || op->position + f->at + max_u64(f->need, 1) > op->segment->written);
}

static void read_seek(struct read_op *op, int64_t offset);

/* Answers from the piece that was read, or reads on. */
static void read_use_piece(struct read_op *op)
{
    struct found f = read_check(op, op->got);
    if (f.skipped != SIZE_MAX) {
        log_set_damage_at(op->log, op->segment, op->position + f.skipped);
    }
    bool short_file = !op->from_pieces && op->got.len < op->len;
    if (read_misses_entry(op, &f)) {
        files_put(&op->log->store->files, op->segment);
        op->in_use = false;
        read_seek(op, f.entry_last - 1);
    } else if (read_has_no_records(op, &f)) {
        read_save_hint(op->log, read_end_of(op, &f));
        op->read->offset = f.next;
        read_restart(op);
    } else if (f.to > f.from || f.full) {
        read_answer(op, f);
    } else if (f.bad || (short_file && (f.at == op->got.len || f.need > 0)) ||
               (f.need > 0 && op->position + f.at + f.need > op->segment->written)) {
        read_damaged(op, op->position + f.at);
    } else if (f.need > 0 && !op->read->at_least_one && f.need > op->read->max_bytes) {
        read_answer(op, f);
    } else {
        read_advance(op, &f);
        start_read(op);
    }
}

static void read_verify_crcs(struct job *job)
{
    struct read_op *op = container_of(job, struct read_op, job);
    struct batch b;
    while (batch_parse(bytes_part(op->got, op->verified, op->got.len - op->verified), &b) ==
               KAFKA_NONE &&
           batch_crc_ok(&b)) {
        op->verified += b.raw.len;
    }
}

static void read_verified_crcs(struct job *job)
{
    struct read_op *op = container_of(job, struct read_op, job);
    if (read_is_valid(op, 0)) {
        read_use_piece(op);
    }
}

static void read_got(struct read_op *op)
{
    struct loop *loop = op->log->store->loop;
    if (offload_is_due(loop, NULL, op->got.len)) {
        offload_start(loop, &op->job, read_verify_crcs, read_verified_crcs);
    } else {
        read_use_piece(op);
    }
}

static void read_done(struct disk_request *req, int64_t result)
{
    struct read_op *op = container_of(req, struct read_op, req);
    if (!read_is_valid(op, result < 0 && result != -EIO ? (int)result : 0)) {
        return;
    }
    if (result == -EIO) {
        read_damaged(op, op->position);
        return;
    }
    op->got = bytes_of(op->blob->data, (size_t)result);
    op->from_pieces = false;
    op->verified = 0;
    read_got(op);
}

static uint8_t *read_buffer(struct read_op *op)
{
    if (op->blob == NULL || op->blob->len < op->len || op->blob->refs > 1) {
        blob_unref(op->blob);
        op->blob = recycler_get(op->log->store->recycler, op->len);
    }
    return op->blob->data;
}

static void read_submit(struct read_op *op, disk_done *done)
{
    disk_read(op->log->store->loop, &op->req, files_of(op->segment), read_buffer(op), op->len,
              op->position, done);
}

static void read_step_ended(struct disk_request *req, int64_t result)
{
    struct read_op *op = container_of(req, struct read_op, req);
    struct store *store = op->log->store;
    store_end_step(store, &op->step, req);
    store_pump_disk(store);
    read_done(req, result);
}

/* A read has one step, which the window may have shortened. */
static void read_begin_step(struct disk_step *step)
{
    struct read_op *op = container_of(step, struct read_op, step);
    op->len = op->seen + step->len;
    read_submit(op, read_step_ended);
}

static void read_queue_step(struct read_op *op)
{
    op->step = (struct disk_step){ .io = IO_SEGMENT_READS,
                                   .len = op->len - op->seen,
                                   .least = op->need - min_u64(op->need, op->seen),
                                   .begin = read_begin_step };
    disk_window_add(&op->log->store->governor.window, &op->step, false);
    store_pump_disk(op->log->store);
}

static void read_pieces_ready(struct loop_task *task)
{
    struct read_op *op = container_of(task, struct read_op, pieces.ready);
    if (!read_is_valid(op, 0)) {
        return;
    }
    struct pieces_range range = read_range(op);
    if (pieces_await(&range, &op->pieces)) {
        return;
    }
    if (read_get_pieces(op)) {
        loop_spend(op->log->store->loop, op->len / KIB(4));
        read_got(op);
    } else {
        op->seen = 0;
        read_queue_step(op);
    }
}

/* Returns true if the read continues in read_pieces_ready(). */
static bool read_wants_pieces(struct read_op *op, bool may_begin)
{
    struct pieces_range range = read_range(op);
    if (op->read->is_check || !pieces_want(&range, may_begin)) {
        return false;
    }
    loop_defer(op->log->store->loop, LOOP_NEXT, &op->pieces.ready);
    return true;
}

/* A read that the page cache cannot serve waits for the window, and holds no buffer meanwhile.
 * If the file system reports no hits, pieces would also bypass what its cache has. */
static void read_tried_cache(struct disk_request *req, int64_t result)
{
    struct read_op *op = container_of(req, struct read_op, req);
    if (result != -EAGAIN && result != -ENOTSUP) {
        read_done(req, result);
    } else if (read_is_valid(op, 0)) {
        blob_unref(op->blob);
        op->blob = NULL;
        if (!read_wants_pieces(op, op->is_sequential && result == -EAGAIN)) {
            read_queue_step(op);
        }
    }
}

/* Returns the first non-empty segment from index `i` on, or the last segment. Apache Kafka's
 * compaction leaves empty ones. */
static struct segment *read_skip_empty(const struct log *log, uint32_t i)
{
    while (i + 1 < log->n_segments && log->segments[i]->bytes == 0) {
        i++;
    }
    return log->segments[i];
}

static void start_read(struct read_op *op)
{
    struct store *store = op->log->store;
    struct segment *segment = op->segment;
    if (op->position >= segment->written) {
        /* The offset lies in a gap after the last batch of this segment. */
        uint32_t i;
        log_segment_of(op->log, segment->base, &i);
        struct segment *next = i + 1 < op->log->n_segments ? read_skip_empty(op->log, i + 1) : NULL;
        if (next == NULL || next->written == 0) {
            read_tail(op->log, op->read, min_i64(op->read->below, op->log->end));
            read_finish(op, 0);
            return;
        }
        read_save_hint(op->log,
                       (struct read_hint){ .offset = op->read->offset, .base = next->base });
        read_restart(op);
        return;
    }
    op->len = min_u64(op->len, segment->written - op->position);
    /* The kernel's read-ahead would bypass the window. */
    file_read_ahead(files_of(segment), false);
    if (op->seen >= op->len) {
        read_submit(op, read_done);
    } else if (!read_wants_pieces(op, false)) {
        page_cache_read(store->loop, &op->req, files_of(segment), read_buffer(op), op->len,
                        op->position, read_tried_cache);
    }
}

static void read_file_ready(struct file_wait *wait, int error)
{
    struct read_op *op = container_of(wait, struct read_op, file);
    op->in_use = error == 0;
    if (read_is_valid(op, error)) {
        start_read(op);
    }
}

static void open_file_of(struct read_op *op)
{
    struct log *log = op->log;
    char *path = log_file_path(log, LOG_FILE_SEGMENT, op->segment->base);
    op->file.ready = read_file_ready;
    int error = files_get(&log->store->files, op->segment, path, 0, &op->file);
    free(path);
    if (error == 0) {
        op->in_use = true;
        start_read(op);
    }
}

static void read_index_ready(struct index_wait *wait, int error)
{
    struct read_op *op = container_of(wait, struct read_op, index);
    if (!read_is_valid(op, error)) {
        return;
    }
    const struct segment *segment = op->segment;
    int64_t relative = min_i64(op->sought - segment->base, INT32_MAX);
    const struct index_entry *entry = index_find(&segment->index, (uint32_t)relative);
    if (entry != NULL) {
        op->position = entry->position;
        op->entry_last = segment->base + entry->relative_offset;
    }
    open_file_of(op);
}

/* Continues at the last index entry of the segment at or below the offset. */
static void read_seek(struct read_op *op, int64_t offset)
{
    op->sought = offset;
    op->position = op->need = op->seen = 0;
    op->base_min = op->segment->base;
    op->entry_last = -1;
    if (offset <= op->segment->base || op->segment->written <= READ_MIN) {
        open_file_of(op);
        return;
    }
    op->index.ready = read_index_ready;
    if (index_want(op->log, op->segment, &op->index) == 0) {
        read_index_ready(&op->index, 0);
    }
}

static bool use_hint(struct read_op *op)
{
    const struct log *log = op->log;
    for (unsigned i = 0; log->hints != NULL && i < READ_HINTS; i++) {
        const struct read_hint *hint = &log->hints[i];
        uint32_t k;
        if (hint->offset != op->read->offset) {
            continue;
        }
        struct segment *segment = log_segment_of(log, hint->base, &k);
        if (segment != NULL && segment->base == hint->base) {
            op->segment = segment_ref(segment);
            op->position = hint->position;
            op->seen = hint->seen;
            op->base_min = hint->offset;
            op->is_sequential = loop_now_ns(log->store->loop) < hint->saved_ns + PIECES_PAUSE_NS;
            return true;
        }
    }
    return false;
}

static void read_truncation_ended(struct log_op_wait *wait)
{
    read_restart(container_of(wait, struct read_op, truncation));
}

/* Finds the segment and position of the offset, and continues from there. */
static void read_locate(struct read_op *op)
{
    struct log *log = op->log;
    int64_t offset = op->read->offset;

    op->truncation.ready = read_truncation_ended;
    if (log_await_truncation(log, &op->truncation)) {
        return;
    }
    op->n_truncations = log->n_truncations;
    op->entry_last = -1;
    op->need = op->seen = 0;
    op->is_sequential = false;
    op->len = min_u64(max_u64(op->read->max_bytes, READ_MIN), READ_MAX);
    if (use_hint(op)) {
        open_file_of(op);
        return;
    }
    uint32_t i;
    log_segment_of(log, offset, &i);
    op->segment = segment_ref(read_skip_empty(log, i));
    if (op->segment->written == 0) { /* the offset lies in a gap before the tail */
        read_tail(log, op->read, min_i64(op->read->below, log->end));
        read_finish(op, 0);
        return;
    }
    read_seek(op, offset);
}

/* ---- entry points -----------------------------------------------------------------------------*/

/* Serves the read from memory: 0 or an error; -EINPROGRESS if it needs a segment. */
static int read_now(struct log *log, struct log_read *read)
{
    int64_t below = min_i64(read->below, log->end);
    read->next = read->offset;
    if (log_is_deleted(log)) {
        return -ENOENT;
    }
    if (read->offset < log->start || read->offset > log->end) {
        if (read->offset < log->first || read->offset > log->end || read->is_local) {
            return -ERANGE;
        }
        /* With an `op`, the segment has left the disk during the read. */
        return read->op == NULL ? log->remote->read(log->remote, read) : -EAGAIN;
    }
    if (read->offset >= below) {
        return 0;
    }
    if (read->offset < log_memory_start(log)) {
        /* The last step of closing does not wait for reads. */
        return log->store->closing.journal_idle ? -EIO : -EINPROGRESS;
    }
    read_tail(log, read, below);
    return 0;
}

/* -EINPROGRESS: the read continues asynchronously. */
static int read_begin(struct read_op *op)
{
    int error = read_now(op->log, op->read);
    if (error == -EINPROGRESS) {
        read_locate(op);
    }
    return error;
}

int log_read(struct log *log, struct log_read *read)
{
    read->op = NULL;
    read->batches = (struct chain){ 0 };
    int error = read_now(log, read);
    if (error != -EINPROGRESS) {
        return error;
    }
    read->is_remote = read->op != NULL;
    if (read->is_remote) {
        return error;
    }
    struct read_op *op = read->op = mem_zalloc(sizeof *op);
    op->log = log_ref(log);
    op->read = read;
    loop_task_init(&op->pieces.ready, read_pieces_ready);
    list_push_back(&log->reads, &op->link);
    log->store->reads++;
    op->starting = true;
    read_locate(op);
    op->starting = false;
    if (op->ended) {
        error = op->error;
        read->op = NULL;
        read_free_op(op);
    }
    return error;
}

void log_read_cancel(struct log_read *read)
{
    struct read_op *op = read->op;
    if (op != NULL) {
        if (read->is_remote) {
            log_remote_cancel(read->op);
        } else {
            op->read = NULL;
        }
        read->op = NULL;
    }
}
