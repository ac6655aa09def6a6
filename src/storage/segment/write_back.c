/* The pace of write-back. write_queue.c chooses the logs, and writer.c writes them. */
#include "storage/internal.h"

/* Returns the journalled bytes that no write covers yet. */
static uint64_t write_back_backlog(const struct store *store)
{
    uint64_t bytes = store->slabs.unwritten_bytes - store->slabs.unrecorded_bytes;
    return bytes - min_u64(bytes, store->writer.back.in_flight);
}

static bool write_back_is_far_behind(const struct store *store)
{
    return write_back_backlog(store) > store->slabs.budget / 4;
}

/* Logs take turns, so an allowance of two pieces for each log gives the oldest log four pieces. */
bool write_back_is_behind(const struct store *store)
{
    uint64_t allowance = (store->writer.n_active + 1) * 2 * store->config.write_back_bytes;
    return write_back_backlog(store) > allowance || write_back_is_far_behind(store);
}

static bool write_back_is_urgent(const struct store *store)
{
    return store->space.want_room || store->direct.has_waited || store->state == STORE_CLOSING ||
           write_back_is_far_behind(store);
}

bool write_back_may_begin(const struct store *store)
{
    return store->writer.back.in_flight < store->config.write_back_bytes ||
           write_back_is_urgent(store);
}

uint64_t write_back_step(const struct store *store, uint64_t len)
{
    uint64_t step = store->governor.window.least;
    bool is_whole = len <= step + step / 2 || store_is_alone(store) || write_back_is_urgent(store);
    return is_whole ? len : step;
}

/* ---- dirty pages ------------------------------------------------------------------------------*/

static uint64_t write_back_dirty(const struct store *store)
{
    return store->files.dirty_bytes + store->writer.back.dirtying + store->writer.back.volume_bytes;
}

static uint64_t write_back_dirty_max(const struct store *store)
{
    return WRITE_BACK_DIRTY_PIECES * store->config.write_back_bytes;
}

bool write_back_begin(struct store *store, const struct segment *segment, uint64_t len)
{
    bool is_long = files_dirty_bytes(segment) + len >= store->config.write_back_bytes / 4;
    bool through = is_long || write_back_dirty(store) + len > write_back_dirty_max(store);
    store->writer.back.in_flight += len;
    store->writer.back.dirtying += through ? 0 : len;
    return through;
}

static void write_back_volume(struct job *job)
{
    volume_write_back(container_of(job, struct store, writer.back.volume_job)->files.volume);
}

static void write_back_volume_done(struct job *job)
{
    struct store *store = container_of(job, struct store, writer.back.volume_job);
    store->writer.back.volume_bytes = 0;
    store_job_end(store);
}

void write_back_end(struct store *store, uint64_t len, bool through)
{
    struct write_back *back = &store->writer.back;
    struct files *files = &store->files;
    back->in_flight -= len;
    back->dirtying -= through ? 0 : len;
    check(write_back_dirty(store) <= write_back_dirty_max(store));

    /* One call is cheaper for many files, and no other call reaches the files that are closed. */
    bool are_many = files->closed_unsynced || files->n_dirty >= store->config.volume_files;
    if (are_many && files_on_volume(files) && back->volume_bytes == 0 && !store_offline(store) &&
        files->dirty_bytes >= write_back_dirty_max(store) / 2) {
        back->volume_bytes = files_take_dirty_bytes(files);
        store_job_start(store, &back->volume_job, write_back_volume, write_back_volume_done);
    }
}
