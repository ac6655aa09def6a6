/* The chunk files of the journal.
 *
 * A chunk is made (journal_make.c), waits in the free list, is begun (a new header with a new salt,
 * durable before its first group), filled, and free again once a checkpoint has passed its last
 * group. One that is smaller than the others, the first one of a new directory, is removed then.
 *
 * An append is admitted only if it fits, with all groups not yet written, into the chunks that
 * exist or may be made, except the last one. A chunk's usable size excludes its header and one
 * longest group, which may not fit into its end. */
#include "internal.h"

enum { CHUNKS_MIN = 4, GROUPS_A_CHUNK = 8 };

void journal_sizes(struct journal_config *c, uint64_t total)
{
    uint64_t smallest = CHUNKS_MIN * GROUPS_A_CHUNK * 4 * JOURNAL_BLOCK;
    if (c->bytes_max == 0) {
        c->bytes_max = min_u64(MIB(512), total / 8);
    }
    c->bytes_max = max_u64(c->bytes_max, smallest);
    if (c->chunk_bytes == 0) {
        c->chunk_bytes = min_u64(MIB(16), c->bytes_max / CHUNKS_MIN);
    }
    c->chunk_bytes = min_u64(c->chunk_bytes, c->bytes_max / CHUNKS_MIN);
    c->chunk_bytes = max_u64(c->chunk_bytes / JOURNAL_BLOCK * JOURNAL_BLOCK, smallest / CHUNKS_MIN);
    if (c->group_bytes_max == 0) {
        c->group_bytes_max = MIB(2);
    }
    c->group_bytes_max = min_u64(c->group_bytes_max, c->chunk_bytes / GROUPS_A_CHUNK);
    c->group_bytes_max = max_u64(c->group_bytes_max / JOURNAL_BLOCK, 4) * JOURNAL_BLOCK;
    check(c->group_bytes_max < UINT64_C(1) << JOURNAL_LEN_BITS);
}

/* ---- blocking ---------------------------------------------------------------------------------*/

char *journal_chunk_path(const char *dir, unsigned slot)
{
    return mem_sprintf("%s/%04u", dir, slot);
}

static void encode_header(const struct journal_chunk *chunk, const struct uuid *directory_id,
                          uint8_t *block)
{
    struct journal_chunk_header header = {
        .version = chunk->version,
        .directory_id = *directory_id,
        .number = chunk->number,
        .first_lsn = chunk->first_lsn,
        .salt = chunk->salt,
    };
    journal_chunk_encode(&header, block);
}

int journal_chunk_begin(struct journal_chunk *chunk, const struct uuid *directory_id)
{
    uint8_t *block = mem_alloc_aligned(FILE_BLOCK, JOURNAL_BLOCK);
    encode_header(chunk, directory_id, block);
    int error = file_write_at(chunk->file, block, JOURNAL_BLOCK, 0);
    free(block);
    return error;
}

void journal_chunk_free(struct journal_chunk *chunk)
{
    if (chunk != NULL) {
        file_close(chunk->file);
        free(chunk);
    }
}

/* ---- free chunks ------------------------------------------------------------------------------*/

void journal_put_free(struct journal *j, struct journal_chunk *chunk)
{
    check(chunk->bytes == j->chunk_bytes);
    list_push_back(&j->free, &chunk->link);
    j->free_bytes += chunk->bytes;
    j->n_free++;
}

static struct journal_chunk *take_free(struct journal *j)
{
    struct list *link = list_pop_front(&j->free);
    if (link == NULL) {
        return NULL;
    }
    struct journal_chunk *chunk = container_of(link, struct journal_chunk, link);
    j->free_bytes -= chunk->bytes;
    j->n_free--;
    return chunk;
}

/* ---- making chunks ----------------------------------------------------------------------------*/

void journal_prepare(struct journal *j)
{
    if (j->maker == NULL && !j->stopped && !j->failed && list_empty(&j->free) && !j->no_space &&
        j->used_bytes + j->free_bytes + j->chunk_bytes <= j->bytes_max) {
        journal_make(j);
    }
}

void journal_retry(struct journal *j)
{
    j->no_space = false;
    journal_prepare(j);
    loop_defer(j->loop, LOOP_SUBMIT, &j->submit);
}

bool journal_is_stuck(const struct journal *j)
{
    return j->no_space && j->maker == NULL && !journal_is_writing(j) && list_empty(&j->free) &&
           !list_empty(&j->queue);
}

/* ---- the next chunk ---------------------------------------------------------------------------*/

static void began(struct disk_request *req, int64_t result)
{
    struct journal *j = container_of(req, struct journal, header_write);
    struct journal_chunk *chunk = j->beginning;

    j->beginning = NULL;
    journal_leave_chunk(j);
    list_push_back(&j->used, &chunk->link);
    j->used_bytes += chunk->bytes;
    if (result < 0) {
        journal_fail(j, (int)result, "begin a chunk of the journal");
    } else {
        j->at = JOURNAL_BLOCK;
        journal_prepare(j);
        loop_defer(j->loop, LOOP_SUBMIT, &j->submit);
    }
    journal_notify_idle(j);
}

void journal_next_chunk(struct journal *j)
{
    if (j->eraser.chunk != NULL && list_first(&j->free) == &j->eraser.chunk->link) {
        return; /* rule 22: no zeros land in a chunk that is in use */
    }
    struct journal_chunk *chunk = take_free(j);
    if (chunk == NULL) {
        /* Admitted groups do not fit after all. Exceed the size limit by a chunk rather than
         * deadlock. */
        if (j->maker == NULL && !j->no_space) {
            journal_make(j);
        }
        journal_expedite(j);
        return;
    }
    check(!journal_is_writing(j)); /* rule 22: a chunk proves all groups before it */
    chunk->number = j->next_number++;
    chunk->first_lsn = j->durable_lsn + 1;
    chunk->version = j->version;
    loop_random(j->loop, chunk->salt.bytes, sizeof chunk->salt.bytes);
    encode_header(chunk, &j->directory_id, j->header.iov_base);

    j->beginning = chunk;
    j->header_began_ns = loop_clock_ns(j->loop);
    disk_write(j->loop, &j->header_write, chunk->file, &j->header, 1, 0, began);
}

/* ---- room -------------------------------------------------------------------------------------*/

/* Returns the bytes of groups that are sure to fit into a chunk of this size. */
static uint64_t usable(const struct journal *j, uint64_t chunk_bytes)
{
    uint64_t lost = JOURNAL_BLOCK + j->group_max;
    return chunk_bytes > lost ? chunk_bytes - lost : 0;
}

/* The journal's bytes for `len` bytes of payload: headers, padding, and blocks that are not
 * full. */
static uint64_t cost(const struct journal *j, uint64_t len)
{
    return len + (len / (j->group_max - JOURNAL_BLOCK) + 2) * 2 * JOURNAL_BLOCK;
}

static uint64_t room_beyond_current(const struct journal *j)
{
    uint64_t files = j->used_bytes + j->free_bytes, n = j->n_free;
    if (!j->no_space && files < j->bytes_max) {
        n += (j->bytes_max - files) / j->chunk_bytes;
    }
    return n * usable(j, j->chunk_bytes);
}

static bool journal_chunks_has_room(const struct journal *j, uint64_t len, uint64_t reserve)
{
    const struct journal_chunk *current = current_chunk(j);
    uint64_t room = room_beyond_current(j);
    uint64_t gathered = j->queued + (j->open ? j->open->len + 2 * JOURNAL_BLOCK : 0);
    if (j->slabs->unrecorded_bytes > 0) { /* direct appends may fall back to the journal */
        gathered += cost(j, j->slabs->unrecorded_bytes);
    }

    if (current != NULL) {
        uint64_t left = current->bytes - j->at;
        room += left > j->group_max ? left - j->group_max : 0;
    }
    return room >= reserve + gathered + cost(j, len);
}

bool journal_room(const struct journal *j, uint64_t len)
{
    return journal_chunks_has_room(j, len, usable(j, j->chunk_bytes));
}

bool journal_room_urgent(const struct journal *j, uint64_t len)
{
    return journal_chunks_has_room(j, len, usable(j, j->chunk_bytes) / 2);
}

/* The inverse of cost(). */
uint64_t journal_hold_max(const struct journal *j)
{
    uint64_t room = (j->bytes_max / j->chunk_bytes - 2) * usable(j, j->chunk_bytes);
    uint64_t payload = j->group_max - JOURNAL_BLOCK, each = 2 * JOURNAL_BLOCK;
    return room > 2 * each ? (room - 2 * each) / (payload + each) * payload : 0;
}

void journal_grow(struct journal *j, uint64_t len)
{
    while (journal_hold_max(j) < len) {
        j->bytes_max += j->chunk_bytes;
    }
    journal_prepare(j);
}

uint64_t journal_bytes_max(const struct journal *j)
{
    return j->bytes_max;
}

uint64_t journal_growth(const struct journal *j)
{
    uint64_t files = j->used_bytes + j->free_bytes + j->removing_bytes;
    return j->bytes_max > files ? j->bytes_max - files : 0;
}

uint64_t journal_wants_back(const struct journal *j)
{
    const struct journal_chunk *current = current_chunk(j);
    return current != NULL && j->n_free <= 1 ? j->used_bytes - current->bytes : 0;
}

bool journal_half_full(const struct journal *j)
{
    const struct journal_chunk *current = current_chunk(j);
    uint64_t used = j->used_bytes - (current ? current->bytes - j->at : 0);
    return used >= j->bytes_max / 2 || !journal_room(j, j->chunk_bytes);
}

/* ---- chunks that are not needed any more ------------------------------------------------------*/

struct chunk_remover {
    struct job job;
    struct journal *journal;
    struct journal_chunk *chunk;
    uint64_t bytes;
    char *path;
};

static void journal_chunks_remove_file(struct job *job)
{
    struct chunk_remover *remover = container_of(job, struct chunk_remover, job);
    file_remove(remover->path); /* after a failure, the next start finds the chunk and uses it */
    journal_chunk_free(remover->chunk);
}

static void journal_chunks_removed(struct job *job)
{
    struct chunk_remover *remover = container_of(job, struct chunk_remover, job);
    struct journal *j = remover->journal;
    j->removing_bytes -= remover->bytes;
    free(remover->path);
    free(remover);
    journal_notify_idle(j);
}

static void remove_chunk(struct journal *j, struct journal_chunk *chunk)
{
    struct chunk_remover *remover = mem_zalloc(sizeof *remover);
    remover->journal = j;
    remover->chunk = chunk;
    remover->bytes = chunk->bytes;
    remover->path = journal_chunk_path(j->dir, chunk->slot);
    j->stats.chunks--;
    j->stats.chunk_bytes -= chunk->bytes;
    j->removing_bytes += chunk->bytes;
    job_start(j->loop, &remover->job, journal_chunks_remove_file, journal_chunks_removed);
}

static void retire(struct journal *j, struct journal_chunk *chunk)
{
    list_remove(&chunk->link);
    j->used_bytes -= chunk->bytes;
    if (chunk->bytes == j->chunk_bytes) {
        journal_put_free(j, chunk);
    } else {
        remove_chunk(j, chunk);
    }
}

void journal_release(struct journal *j, uint64_t lsn)
{
    bool some = false;
    check(lsn <= j->durable_lsn); /* rule 21 */
    for (;;) {
        struct list *first = list_first(&j->used), *last = list_last(&j->used);
        if (first == last) {
            break;
        }
        struct journal_chunk *next = container_of(first->next, struct journal_chunk, link);
        if (next->first_lsn > lsn + 1) {
            break;
        }
        retire(j, container_of(first, struct journal_chunk, link));
        some = true;
    }
    if (some && !j->stopped) {
        journal_prepare(j);
        loop_defer(j->loop, LOOP_SUBMIT, &j->submit);
        j->events->progress(j->arg);
    }
}
