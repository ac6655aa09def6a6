/* Writing groups, and the journal's life cycle.
 *
 * The happy path, once a turn: while the depth allows, journal_submit() takes the oldest closed
 * group (the open one is closed for it), seals it and starts one durable write at the end of the
 * current chunk. A busy loop leaves the seal of a large group to the writing thread. Writes may
 * start and return in any order. When a group and all before it are written, its marks are
 * reported, and journal_submit() is deferred again for what was collected since.
 *
 * What can go wrong: the group does not fit into the chunk (the next chunk is begun, once all
 * groups in flight are durable; its header is durable before its first group); no chunk is ready
 * (groups wait); a write fails (the journal stops, nothing after that is ever reported durable). */
#include "internal.h"

#include <chronik/io/offload.h>
#include <errno.h>

enum { PREPARE_FIRST_MS = 200 };

/* ---- stopping ---------------------------------------------------------------------------------*/

void journal_notify_idle(struct journal *j)
{
    if (j->stopped) {
        j->events->progress(j->arg);
    }
}

bool journal_stop(struct journal *j)
{
    j->stopped = true;
    journal_expedite(j);
    return !journal_is_writing(j) && j->maker == NULL && j->removing_bytes == 0 &&
           j->eraser.chunk == NULL;
}

void journal_fail(struct journal *j, int error, const char *what)
{
    if (!j->failed) {
        j->failed = true;
        j->events->failed(j->arg, error, what);
    }
}

/* ---- writing ----------------------------------------------------------------------------------*/

static struct group *first_group(const struct list *groups)
{
    struct list *first = list_first(groups);
    return first != NULL ? container_of(first, struct group, link) : NULL;
}

/* Returns true if the current chunk can have several groups in flight. Without O_DIRECT each write
 * is followed by a sync, and one sync may consume the error of another group's pages. */
static bool journal_can_overlap(const struct journal *j)
{
    const struct journal_chunk *chunk = current_chunk(j);
    return chunk != NULL && chunk->version > JOURNAL_VERSION_SERIAL && file_is_direct(chunk->file);
}

unsigned journal_depth(const struct journal *j)
{
    return !journal_can_overlap(j) ? 1 : j->fixed_depth > 0 ? j->fixed_depth : j->tuner.depth;
}

static void journal_report(struct journal *j, const struct group *group)
{
    if (group->n_appends > 0 && journal_can_overlap(j)) {
        uint64_t wait_ns = group->n_appends * loop_now_ns(j->loop) - group->arrivals_ns;
        depth_tuner_observe(&j->tuner, group->n_appends, wait_ns);
    }
    check(!j->failed && group->lsn == j->durable_lsn + 1); /* rules 19 and 20 */
    j->durable_lsn = group->lsn;
    j->events->durable(j->arg, group->lsn, group->marks, group->n_marks);
    if (!list_empty(&j->queue) || j->open != NULL) {
        loop_defer(j->loop, LOOP_SUBMIT, &j->submit);
    }
}

static void journal_wrote(struct disk_request *req, int64_t result)
{
    struct group *group = container_of(req, struct group, write);
    struct journal *j = group->journal;
    group->written = true;
    if (result < 0) {
        journal_fail(j, (int)result, "write to the journal");
    } else if (!j->failed) {
        uint64_t ns = loop_now_ns(j->loop) - group->began_ns;
        metric_observe(&j->stats.write_ns, ns);
        if (group->n_appends > 0) {
            j->events->wrote(j->arg, group->len, ns);
        }
    }
    while ((group = first_group(&j->in_flight)) != NULL && group->written) {
        list_remove(&group->link);
        j->n_in_flight--;
        j->in_flight_bytes -= group->len;
        if (!j->failed) {
            journal_report(j, group);
        }
        group_recycle(j, group);
    }
    journal_notify_idle(j);
}

static void group_fill(struct disk_request *req)
{
    group_seal(container_of(req, struct group, write));
}

static void journal_write_group(struct journal *j, struct group *group, uint64_t bytes)
{
    struct journal_chunk *chunk = current_chunk(j);

    check(j->n_in_flight < DEPTH_MAX);
    group->chunk = chunk;
    group->journal = j;
    group->written = false;
    group->pending = j->n_in_flight++;
    list_remove(&group->link);
    list_push_back(&j->in_flight, &group->link);
    group->iov = mem_grow(group->iov, &group->cap_iov, group->n_pieces, sizeof *group->iov);
    for (size_t i = 0; i < group->n_pieces; i++) {
        group->iov[i] = (struct iovec){ group->pieces[i].from, group->pieces[i].len };
    }
    j->in_flight_bytes += group->len;
    j->queued -= bytes;
    j->stats.groups++;
    j->stats.bytes += bytes;
    j->stats.records += group->n_records;
    unsigned n = (unsigned)group->n_pieces;
    group->began_ns = loop_clock_ns(j->loop);
    if (offload_is_due(j->loop, NULL, group->len)) {
        disk_fill_and_write(j->loop, &group->write, chunk->file, group->iov, n, j->at, group_fill,
                            journal_wrote);
    } else {
        group_seal(group);
        disk_write(j->loop, &group->write, chunk->file, group->iov, n, j->at, journal_wrote);
    }
    j->at += bytes;
    if (j->at > chunk->bytes / 4 * 3) {
        journal_expedite(j);
    }
}

/* The records of direct appends keep the journal busy with groups that the tuner does not see. A
 * group with appends may exceed the depth by one, so that it does not wait for such a group. */
static bool journal_has_slot(const struct journal *j)
{
    unsigned depth = journal_depth(j);
    if (j->n_in_flight != depth || depth == DEPTH_MAX) {
        return j->n_in_flight < depth;
    }
    const struct group *last = container_of(list_last(&j->in_flight), struct group, link);
    const struct group *next = list_empty(&j->queue) ? j->open : first_group(&j->queue);
    return last->n_appends == 0 && next != NULL && next->n_appends > 0 && journal_can_overlap(j);
}

static void journal_submit(struct loop_task *task)
{
    struct journal *j = container_of(task, struct journal, submit);
    while (j->beginning == NULL && journal_has_slot(j) && !j->failed && !j->stopped) {
        if (list_empty(&j->queue) && j->open != NULL) {
            group_close(j);
            loop_task_cancel(&j->submit);
        }
        struct group *group = first_group(&j->queue);
        if (group == NULL) {
            return;
        }
        uint64_t bytes = 0;
        for (size_t i = 0; i < group->n_pieces; i++) {
            bytes += group->pieces[i].len;
        }
        struct journal_chunk *chunk = current_chunk(j);
        bool outdated = chunk != NULL && chunk->version < j->version && !list_empty(&j->free);
        if (chunk == NULL || j->at + bytes > chunk->bytes || outdated) {
            if (j->n_in_flight == 0) {
                journal_next_chunk(j);
            }
            return;
        }
        journal_write_group(j, group, bytes);
    }
}

/* ---- life cycle -------------------------------------------------------------------------------*/

/* Takes over the chunks; new slots are numbered above the highest one in use. */
static void adopt_chunks(struct journal *j, struct journal_chunks *chunks)
{
    list_splice_back(&j->used, &chunks->used);
    list_each (link, &j->used) {
        struct journal_chunk *chunk = container_of(link, struct journal_chunk, link);
        j->used_bytes += chunk->bytes;
        j->next_slot = chunk->slot >= j->next_slot ? chunk->slot + 1 : j->next_slot;
        j->stats.chunks++;
    }
    list_each (link, &chunks->free) {
        struct journal_chunk *chunk = container_of(link, struct journal_chunk, link);
        list_remove(link);
        j->next_slot = chunk->slot >= j->next_slot ? chunk->slot + 1 : j->next_slot;
        j->stats.chunks++;
        journal_put_free(j, chunk);
    }
    j->stats.chunk_bytes = j->used_bytes + j->free_bytes;
}

static void prepare_first(struct timer *timer)
{
    journal_prepare(container_of(timer, struct journal, first));
}

struct journal *journal_new(struct loop *loop, const struct journal_config *config,
                            struct slabs *slabs, struct journal_chunks *chunks,
                            const struct journal_events *events, void *arg)
{
    struct journal *j = mem_zalloc(sizeof *j);
    j->loop = loop;
    j->slabs = slabs;
    j->events = events;
    j->arg = arg;
    j->dir = mem_strdup(config->dir);
    j->directory_id = config->directory_id;
    j->bytes_max = config->bytes_max;
    j->chunk_bytes = config->chunk_bytes;
    j->group_max = config->group_bytes_max;
    j->version = config->version;
    j->next_lsn = chunks->next_lsn;
    j->durable_lsn = chunks->next_lsn - 1;
    j->next_number = chunks->next_number;
    j->no_space = chunks->no_space;
    j->at = JOURNAL_BLOCK;
    j->header = (struct iovec){ mem_alloc_aligned(FILE_BLOCK, JOURNAL_BLOCK), JOURNAL_BLOCK };
    j->fixed_depth = (unsigned)min_u64(config->depth, DEPTH_MAX);
    depth_tuner_init(&j->tuner);
    list_init(&j->spares);
    list_init(&j->in_flight);
    list_init(&j->queue);
    list_init(&j->used);
    list_init(&j->free);
    adopt_chunks(j, chunks);
    journal_eraser_init(j);
    loop_task_init(&j->submit, journal_submit);
    /* Delayed, since writing the zeros would slow down the start. */
    timer_init(&j->first, loop, prepare_first);
    timer_set_in(&j->first, PREPARE_FIRST_MS * NS_PER_MS);
    return j;
}

void journal_free_chunks(struct list *chunks)
{
    list_each (link, chunks) {
        journal_chunk_free(container_of(link, struct journal_chunk, link));
    }
}

void journal_free(struct journal *j)
{
    if (j == NULL) {
        return;
    }
    check(!journal_is_writing(j) && j->maker == NULL && j->removing_bytes == 0);
    loop_task_cancel(&j->submit);
    timer_cancel(&j->first);
    timer_cancel(&j->eraser.pause);
    list_splice_back(&j->queue, &j->spares);
    list_each (link, &j->queue) {
        group_free(container_of(link, struct group, link));
    }
    group_free(j->open);
    journal_free_chunks(&j->used);
    journal_free_chunks(&j->free);
    free(j->header.iov_base);
    free(j->dir);
    free(j);
}

bool journal_takes_direct(const struct journal *j)
{
    const struct journal_chunk *chunk = current_chunk(j);
    return chunk != NULL &&
           chunk->version > JOURNAL_VERSION_NO_DIRECT; /* later chunks have the same version */
}

void journal_upgrade(struct journal *j, uint64_t version)
{
    j->version = max_u64(j->version, version);
}

const struct journal_stats *journal_stats(const struct journal *j)
{
    return &j->stats;
}

uint64_t journal_write_pending_ns(const struct journal *j)
{
    if (!journal_is_writing(j)) {
        return 0;
    }
    uint64_t began_ns =
        j->beginning != NULL ? j->header_began_ns : first_group(&j->in_flight)->began_ns;
    return max_u64(loop_clock_ns(j->loop) - began_ns, 1);
}
