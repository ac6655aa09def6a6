/* Making chunk files: jobs fill them with zeros, and sync file and directory.
 *
 * A chunk is made long before it is needed, and writing its zeros delays the journal's small
 * writes. So they are written in steps, each followed by a pause, until the chunk is needed soon.
 * The pause is longer while the current chunk fills more slowly than the new one. A crash leaves a
 * short file, which the next start removes. */
#include "internal.h"

enum {
    PAUSE = 3, /* times the duration of the step */
    STEP = 1 << 20,
};

#define IDLE_PAUSE_NS                                                                              \
    (64 * NS_PER_MS) /* 16 MB/s: a throttled disk takes a step at once, and stalls later */

/* Never written, so its pages take no memory. */
static _Alignas(FILE_BLOCK) uint8_t zeros[STEP];

struct chunk_maker {
    struct job job;
    struct timer pause;
    struct journal *journal;
    char *path;
    struct journal_chunk *chunk;
    uint64_t at; /* zeros so far */
    uint64_t began_ns;
    int error;
};

/* ---- blocking ---------------------------------------------------------------------------------*/

static int chunk_open(const char *path, unsigned slot, uint64_t bytes,
                      struct journal_chunk **ret_chunk)
{
    struct file *file = NULL;
    int error =
        file_open(path, FILE_READ | FILE_WRITE | FILE_CREATE | FILE_TRUNCATE | FILE_DURABLE, &file);
    if (error == 0) {
        struct journal_chunk *chunk = mem_zalloc(sizeof *chunk);
        *chunk = (struct journal_chunk){ .file = file, .slot = slot, .bytes = bytes };
        list_init(&chunk->link);
        *ret_chunk = chunk;
    }
    return error;
}

/* Adds the next zeros; the last ones make the chunk durable. */
static int chunk_grow(struct journal_chunk *chunk, const char *dir, uint64_t *at)
{
    uint64_t step = min_u64(STEP, chunk->bytes - *at);
    int error = file_write_at(chunk->file, zeros, step, *at);
    *at += step;
    if (error == 0 && *at == chunk->bytes) {
        error = file_sync(chunk->file);
        error = error == 0 ? dir_sync(dir) : error;
    }
    return error;
}

static void chunk_discard(struct journal_chunk *chunk, const char *path)
{
    journal_chunk_free(chunk);
    file_remove(path);
}

int journal_chunk_create(const char *dir, unsigned slot, uint64_t bytes,
                         struct journal_chunk **ret_chunk)
{
    char *path = journal_chunk_path(dir, slot);
    struct journal_chunk *chunk = NULL;
    int error = chunk_open(path, slot, bytes, &chunk);
    for (uint64_t at = 0; error == 0 && at < bytes;) {
        error = chunk_grow(chunk, dir, &at);
    }
    if (error == 0) {
        *ret_chunk = chunk;
    } else {
        chunk_discard(chunk, path);
    }
    free(path);
    return error;
}

/* ---- in steps ---------------------------------------------------------------------------------*/

static void make_step(struct job *job)
{
    struct chunk_maker *maker = container_of(job, struct chunk_maker, job);
    const struct journal *j = maker->journal;
    if (maker->chunk == NULL) {
        maker->error = chunk_open(maker->path, j->next_slot, j->chunk_bytes, &maker->chunk);
    }
    if (maker->error == 0) {
        maker->error = chunk_grow(maker->chunk, j->dir, &maker->at);
    }
    if (maker->error != 0) {
        chunk_discard(maker->chunk, maker->path);
    }
}

static void maker_end(struct chunk_maker *maker)
{
    struct journal *j = maker->journal;
    int error = maker->error;

    j->maker = NULL;
    if (error == 0) {
        journal_put_free(j, maker->chunk);
        j->stats.chunks++;
        j->stats.chunk_bytes += maker->chunk->bytes;
        j->stats.zero_bytes += maker->chunk->bytes;
        j->next_slot++;
        loop_defer(j->loop, LOOP_SUBMIT, &j->submit);
        j->events->progress(j->arg);
    } else if (file_error_is_full(error)) {
        j->no_space = true;
        j->events->progress(j->arg);
    } else {
        journal_fail(j, error, "create a journal chunk");
    }
    free(maker->path);
    free(maker);
    journal_notify_idle(j);
}

static void made_step(struct job *job);

static void maker_start_step(struct chunk_maker *maker)
{
    maker->began_ns = loop_clock_ns(maker->journal->loop);
    job_start(maker->journal->loop, &maker->job, make_step, made_step);
}

static void made_step(struct job *job)
{
    struct chunk_maker *maker = container_of(job, struct chunk_maker, job);
    struct journal *j = maker->journal;
    if (maker->error != 0 || maker->at == maker->chunk->bytes) {
        maker_end(maker);
    } else if (j->expedited) {
        maker_start_step(maker);
    } else {
        uint64_t pause_ns = PAUSE * (loop_now_ns(j->loop) - maker->began_ns);
        timer_set_in(&maker->pause, max_u64(pause_ns, maker->at > 2 * j->at ? IDLE_PAUSE_NS : 0));
    }
}

static void maker_resume(struct timer *timer)
{
    maker_start_step(container_of(timer, struct chunk_maker, pause));
}

void journal_make(struct journal *j)
{
    struct chunk_maker *maker = mem_zalloc(sizeof *maker);
    maker->journal = j;
    maker->path = journal_chunk_path(j->dir, j->next_slot);
    timer_init(&maker->pause, j->loop, maker_resume);
    j->maker = maker;
    j->expedited = false;
    maker_start_step(maker);
}

void journal_expedite(struct journal *j)
{
    j->expedited = true;
    if (j->maker != NULL && timer_is_set(&j->maker->pause)) {
        timer_cancel(&j->maker->pause);
        maker_start_step(j->maker);
    }
}
