/* Prefetching: a slot is free, has a running job, or holds a piece until it is claimed or expires.
 *
 * Written bytes of a segment change only by a truncation, which the log counts; compaction and
 * repair make new segments. So a piece of the same segment with the same count is current. */
#include "storage/internal.h"

enum {
    PREFETCH_MIN = 128 * 1024, /* bytes; the kernel's read-ahead is enough for smaller reads */
    PREFETCH_KEPT_MS = 1000,
};

void segment_piece_verify(struct segment_piece *piece)
{
    for (;;) {
        struct bytes rest =
            bytes_of(piece->blob->data + piece->verified, piece->len - piece->verified);
        struct batch batch;
        if (batch_parse(rest, &batch) != KAFKA_NONE || !batch_crc_ok(&batch)) {
            return;
        }
        piece->verified += batch.raw.len;
    }
}

/* Frees the slot. The piece goes to the reader that has claimed it, if there is one. */
static void prefetch_end(struct prefetch *prefetch)
{
    struct prefetch_wait *wait = prefetch->wait;
    struct segment_piece piece = prefetch->piece;

    check(prefetch->file == NULL);
    timer_cancel(&prefetch->expiry);
    segment_unref(prefetch->segment);
    log_unref(prefetch->log);
    if (wait == NULL || !prefetch->is_complete) {
        blob_unref(piece.blob);
        piece.blob = NULL;
    }
    *prefetch = (struct prefetch){ 0 };
    if (wait != NULL) {
        wait->ready(wait, piece);
    }
}

static void prefetch_expired(struct timer *timer)
{
    prefetch_end(container_of(timer, struct prefetch, expiry));
}

static void prefetch_run(struct job *job)
{
    struct prefetch *prefetch = container_of(job, struct prefetch, job);
    struct segment_piece *piece = &prefetch->piece;
    int64_t len = file_read_at(prefetch->file, piece->blob->data, piece->len, prefetch->position);

    prefetch->is_complete = len == (int64_t)piece->len;
    if (prefetch->is_complete) {
        segment_piece_verify(piece);
    }
}

static void prefetch_done(struct job *job)
{
    struct prefetch *prefetch = container_of(job, struct prefetch, job);
    struct store *store = prefetch->log->store;

    files_put(&store->files, prefetch->segment);
    prefetch->file = NULL;
    store->reads--;
    store_defer_work(store);
    if (prefetch->wait != NULL) {
        prefetch_end(prefetch);
    } else {
        timer_set_in(&prefetch->expiry, PREFETCH_KEPT_MS * NS_PER_MS);
    }
}

void prefetch_start(struct log *log, struct segment *segment, uint64_t position, size_t len)
{
    struct store *store = log->store;
    struct prefetch *prefetch = store->prefetches, *end = prefetch + PREFETCHES;

    while (prefetch < end && prefetch->log != NULL) {
        prefetch++;
    }
    check(position <= segment->written);
    len = min_u64(len, segment->written - position);
    /* Beside small appends the governor rations the disk. */
    if (prefetch == end || len < PREFETCH_MIN || !store_is_alone(store)) {
        return;
    }
    files_hold(segment);
    *prefetch = (struct prefetch){
        .log = log_ref(log),
        .segment = segment_ref(segment),
        .n_truncations = log->n_truncations,
        .position = position,
        .piece = { .blob = recycler_get(store->recycler, len), .len = len },
        .file = files_of(segment),
    };
    timer_init(&prefetch->expiry, store->loop, prefetch_expired);
    file_read_ahead(prefetch->file, true);
    store->reads++;
    job_start_read(store->loop, store->path, &prefetch->job, prefetch_run, prefetch_done);
}

bool prefetch_claim(struct log *log, const struct segment *segment, uint64_t position, size_t len,
                    struct prefetch_wait *wait)
{
    for (unsigned i = 0; i < PREFETCHES; i++) {
        struct prefetch *prefetch = &log->store->prefetches[i];
        if (prefetch->segment == segment && prefetch->n_truncations == log->n_truncations &&
            prefetch->position == position && prefetch->piece.len >= len &&
            prefetch->wait == NULL) {
            prefetch->wait = wait;
            if (prefetch->file == NULL) {
                prefetch_end(prefetch);
            }
            return true;
        }
    }
    return false;
}

void prefetches_release(struct store *store)
{
    for (unsigned i = 0; i < PREFETCHES; i++) {
        if (store->prefetches[i].log != NULL) {
            prefetch_end(&store->prefetches[i]);
        }
    }
}
