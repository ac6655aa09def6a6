/* The writes of a Raft directory.
 *
 * Votes, groups of entries and snapshots from a leader are written one at a time in the order of
 * their requests, so a log write that was requested after a vote is never on disk without that
 * vote. Waiting entries are written as one group. A snapshot that this node took itself does not
 * delay them: a job writes it concurrently, and the files that it supersedes are removed
 * afterwards.
 *
 * What can go wrong: a failed write or sync ends the store, and its owner ends the process. A full
 * disk is met only when a file is created (a segment, a snapshot); that is retried every second,
 * and all later writes wait. The end of each segment is a reserve, which is written only if the
 * next segment cannot be created. So a node without space or file descriptors can still apply a
 * few small entries. If they hand its partitions over, clients need not wait until the node is
 * fenced. */
#include "load.h"

#include <chronik/base/random.h>
#include <chronik/io/disk.h>
#include <chronik/io/job.h>
#include <chronik/io/process.h>
#include <chronik/io/timer.h>

#include <errno.h>
#include <stdio.h>

enum {
    GROUP_BYTES_MAX = 1024 * 1024,
    SEGMENT_RESERVE_BYTES = RAFT_SEGMENT_BYTES / 4, /* for eight small groups */
};

enum op_kind { OP_VOTE, OP_LOG, OP_SNAPSHOT };

/* A requested write. */
struct op {
    struct list link;
    struct raft_store *store;
    enum op_kind kind;
    uint64_t ticket;
    uint64_t term, vote;          /* OP_VOTE */
    uint64_t first;               /* OP_LOG: index of the first entry */
    uint32_t n;                   /* OP_LOG: entries */
    struct buf body;              /* OP_LOG: the entries; OP_SNAPSHOT: the members */
    struct raft_image snapshot;   /* OP_SNAPSHOT */
    uint64_t keep_from, file_len; /* OP_SNAPSHOT */
    bool install;                 /* OP_SNAPSHOT */
    struct job job;               /* OP_SNAPSHOT */
    struct timer retry;           /* OP_SNAPSHOT */
    int error;                    /* of the job */
};

/* A file that is not needed any more. */
struct removal {
    struct list link;
    char *path;
};

struct raft_store {
    struct loop *loop;
    char *path;
    const struct raft_store_events *events;
    void *arg;
    struct raft_load load; /* also tracks the end of the log after loading */
    struct job job;        /* loads the directory, later creates files */
    void (*run)(struct job *job), (*done)(struct job *job); /* of that job, for retries */
    struct timer retry;                                     /* of the job, when the disk was full */
    int job_error;
    struct prng salts;

    struct list ops;               /* votes, entries, snapshots from a leader: in order */
    struct op *taking;             /* the local snapshot being written, or NULL */
    struct list pending_snapshots; /* further local snapshots, waiting */
    struct list removals;
    bool opened, busy, removing, failed;
    uint64_t due_ns; /* when the write in progress began, or is retried */

    struct disk_request write, remove;
    struct raft_vote_head vote; /* being written */
    unsigned vote_slot;
    uint8_t *buffer; /* of the write in flight; aligned */
    struct iovec iov[2];
    struct raft_group_head group; /* being written */
    uint32_t group_ops;           /* operations whose entries are in that group */
    struct raft_segment_head new_segment;
    char *new_path;
    struct file *new_file;
    bool new_exists;

    void (*closed)(void *arg);
    void *closed_arg;
    struct loop_task close_task;
};

static void raft_store_advance(struct raft_store *store);

static void raft_store_start_job(struct raft_store *store, void (*run)(struct job *job),
                                 void (*done)(struct job *job))
{
    store->run = run;
    store->done = done;
    job_start(store->loop, &store->job, run, done);
}

static void retry_job(struct timer *timer)
{
    struct raft_store *store = container_of(timer, struct raft_store, retry);
    job_start(store->loop, &store->job, store->run, store->done);
}

static void wait_for_space(struct raft_store *store, struct timer *retry)
{
    timer_set_in(retry, NS_PER_S);
    store->due_ns = loop_now_ns(store->loop) + NS_PER_S;
    loop_defer(store->loop, LOOP_ADVANCE, &store->close_task);
}

/* ---- opening ----------------------------------------------------------------------------------*/

static void run_load(struct job *job)
{
    struct raft_store *store = container_of(job, struct raft_store, job);
    raft_load(&store->load);
}

static void raft_store_loaded(struct job *job)
{
    struct raft_store *store = container_of(job, struct raft_store, job);
    if (store->load.no_room) {
        wait_for_space(store, &store->retry);
        return;
    }
    store->opened = store->load.error == 0;
    store->busy = false;
    store->events->opened(store->arg, store->load.error, store->load.message);
    loop_defer(store->loop, LOOP_ADVANCE, &store->close_task);
}

static void check_closed(struct loop_task *task);

struct raft_store *raft_store_open(struct loop *loop, const char *path, uint64_t node_id,
                                   const struct raft_store_events *events, void *arg)
{
    struct raft_store *store = mem_zalloc(sizeof *store);
    uint8_t random[16];
    uint64_t seed;
    store->loop = loop;
    store->path = mem_strdup(path);
    store->events = events;
    store->arg = arg;
    list_init(&store->ops);
    list_init(&store->pending_snapshots);
    list_init(&store->removals);
    timer_init(&store->retry, loop, retry_job);
    loop_task_init(&store->close_task, check_closed);
    loop_random(loop, random, sizeof random);
    loop_random(loop, &seed, sizeof seed);
    prng_init(&store->salts, seed);
    store->load = (struct raft_load){ .path = store->path,
                                      .node_id = node_id,
                                      .new_directory = uuid_from_random(random) };
    store->busy = true;
    raft_store_start_job(store, run_load, raft_store_loaded);
    return store;
}

bool raft_store_is_open(const struct raft_store *store)
{
    return store->opened;
}

const struct raft_store_state *raft_store_state(const struct raft_store *store)
{
    check(store->opened);
    return &store->load.state;
}

void raft_store_release_state(struct raft_store *store)
{
    raft_load_forget(&store->load);
}

/* ---- completing operations --------------------------------------------------------------------*/

static void raft_store_free_op(struct op *op)
{
    if (op->kind == OP_SNAPSHOT) {
        timer_cancel(&op->retry);
        blob_unref(op->snapshot.blob);
    }
    list_remove(&op->link);
    buf_release(&op->body);
    free(op);
}

static void raft_store_fail(struct raft_store *store, int error, const char *what)
{
    char message[512];
    if (store->failed) {
        return;
    }
    store->failed = true;
    const char *remedy = file_error_remedy(error);
    snprintf(message, sizeof message,
             "%s: %s failed: %s. The Raft directory takes no more writes: %s, then start again",
             store->path, what, strerror(-error), remedy ? remedy : "check the disk");
    store->events->failed(store->arg, -EIO, message);
}

/* Completes the first operation in the queue. */
static void finish_op(struct raft_store *store)
{
    struct op *op = container_of(list_first(&store->ops), struct op, link);
    uint64_t ticket = op->ticket;
    raft_store_free_op(op);
    store->events->written(store->arg, ticket);
}

static void raft_store_finish_write(struct raft_store *store)
{
    store->busy = false;
    free(store->buffer);
    store->buffer = NULL;
    raft_store_advance(store);
}

/* ---- removing files ---------------------------------------------------------------------------*/

static void remove_next(struct raft_store *store);

static void raft_store_removed(struct disk_request *req, int64_t result)
{
    struct raft_store *store = container_of(req, struct raft_store, remove);
    struct removal *removal = container_of(list_pop_front(&store->removals), struct removal, link);
    (void)result; /* a failed removal is retried when the directory is next opened */
    free(removal->path);
    free(removal);
    store->removing = false;
    remove_next(store);
    loop_defer(store->loop, LOOP_ADVANCE, &store->close_task);
}

/* Files are removed one at a time, oldest first, so that the rest has no gaps. */
static void remove_next(struct raft_store *store)
{
    struct list *first = list_first(&store->removals);
    if (first != NULL && !store->removing) {
        store->removing = true;
        disk_unlink(store->loop, &store->remove, container_of(first, struct removal, link)->path,
                    raft_store_removed);
    }
}

/* Takes ownership of the path. */
static void raft_store_remove_file(struct raft_store *store, char *path)
{
    struct removal *removal = mem_zalloc(sizeof *removal);
    removal->path = path;
    list_push_back(&store->removals, &removal->link);
    remove_next(store);
}

/* Drops the first segments that hold nothing at or above `keep_from`, never the last one. */
static void raft_store_trim(struct raft_store *store, uint64_t keep_from)
{
    struct raft_load *load = &store->load;
    size_t n = 0;
    while (n + 1 < load->n_segments && load->segments[n].last_index < keep_from) {
        raft_store_remove_file(store, load->segments[n].path);
        n++;
    }
    if (n > 0) {
        load->n_segments -= n;
        memmove(load->segments, load->segments + n, load->n_segments * sizeof *load->segments);
    }
}

/* ---- votes ------------------------------------------------------------------------------------*/

static void vote_written(struct disk_request *req, int64_t result);

static void write_vote_slot(struct raft_store *store)
{
    store->iov[0] = (struct iovec){ store->buffer, RAFT_BLOCK };
    disk_write(store->loop, &store->write, store->load.vote_file, store->iov, 1,
               (uint64_t)store->vote_slot * RAFT_BLOCK, vote_written);
}

/* The second slot is written when the first is durable, so that one of them is always whole. */
static void vote_written(struct disk_request *req, int64_t result)
{
    struct raft_store *store = container_of(req, struct raft_store, write);
    if (result < 0) {
        raft_store_fail(store, (int)result, "writing the vote");
    } else if (store->vote_slot == 0) {
        store->vote_slot = 1;
        write_vote_slot(store);
        return;
    } else {
        finish_op(store);
    }
    raft_store_finish_write(store);
}

static void run_make_vote(struct job *job)
{
    struct raft_store *store = container_of(job, struct raft_store, job);
    store->job_error = raft_vote_create(store->path, &store->vote, &store->load.vote_file);
}

static void vote_made(struct job *job)
{
    struct raft_store *store = container_of(job, struct raft_store, job);
    if (file_error_is_full(store->job_error)) {
        wait_for_space(store, &store->retry);
        return;
    }
    if (store->job_error != 0) {
        raft_store_fail(store, store->job_error, "creating the vote file");
    } else {
        finish_op(store);
    }
    raft_store_finish_write(store);
}

/* The first vote creates the file; a directory without it has promised nothing. */
static void write_vote(struct raft_store *store, const struct op *op)
{
    store->vote = (struct raft_vote_head){ .identity = store->load.state.identity,
                                           .sequence = ++store->load.vote_sequence,
                                           .term = op->term,
                                           .vote = op->vote };
    if (store->load.vote_file == NULL) {
        raft_store_start_job(store, run_make_vote, vote_made);
        return;
    }
    store->buffer = mem_alloc_aligned(RAFT_BLOCK, RAFT_BLOCK);
    memset(store->buffer, 0, RAFT_BLOCK);
    raft_vote_put(&store->vote, store->buffer);
    store->vote_slot = 0;
    write_vote_slot(store);
}

/* ---- groups of entries ------------------------------------------------------------------------*/

static struct raft_segment *last_segment(struct raft_store *store)
{
    struct raft_load *load = &store->load;
    return load->n_segments > 0 ? &load->segments[load->n_segments - 1] : NULL;
}

/* Returns the head of a group made of the consecutive entries at the front of the queue. */
static struct raft_group_head plan_group(struct raft_store *store)
{
    const struct op *first = container_of(list_first(&store->ops), struct op, link);
    struct raft_group_head head = { .sequence = store->load.next_sequence,
                                    .first_index = first->first };
    store->group_ops = 0;
    list_each (it, &store->ops) {
        const struct op *op = container_of(it, struct op, link);
        if (op->kind != OP_LOG || op->first != head.first_index + head.n ||
            (head.n > 0 && head.body_len + op->body.len > GROUP_BYTES_MAX)) {
            break;
        }
        head.n += op->n;
        head.body_len += op->body.len;
        store->group_ops++;
    }
    return head;
}

/* Returns true if the last segment can take the planned group, with `spare_bytes` to spare. */
static bool raft_store_group_fits(struct raft_store *store, uint64_t spare_bytes)
{
    const struct raft_segment *segment = last_segment(store);
    return segment != NULL && !store->load.restart &&
           segment->end + 2 * raft_copy_len(store->group.body_len) + spare_bytes <=
               segment->head.capacity;
}

/* Fills the buffer with one copy of the group. */
static void encode_group(struct raft_store *store)
{
    struct buf body = { 0 };
    uint32_t n = 0;
    list_each (it, &store->ops) {
        const struct op *op = container_of(it, struct op, link);
        if (n++ == store->group_ops) {
            break;
        }
        buf_put(&body, op->body.data, op->body.len);
    }
    free(store->buffer); /* an encoding for a segment that could not be created */
    store->buffer = mem_alloc_aligned(RAFT_BLOCK, raft_copy_len(body.len));
    raft_group_put(&store->group, buf_bytes(&body), store->buffer);
    buf_release(&body);
}

/* Accounts for the group in the last segment. */
static void store_account_group(struct raft_store *store)
{
    struct raft_segment *segment = last_segment(store);
    const struct raft_group_head *group = &store->group;
    segment->end += 2 * raft_copy_len(group->body_len);
    segment->last_index = max_u64(segment->last_index, group->first_index + group->n - 1);
    store->load.next_sequence++;
}

static void finish_group(struct raft_store *store)
{
    for (uint32_t n = store->group_ops; n > 0; n--) {
        finish_op(store);
    }
}

static void group_written(struct disk_request *req, int64_t result)
{
    struct raft_store *store = container_of(req, struct raft_store, write);
    if (result < 0) {
        raft_store_fail(store, (int)result, "writing the log");
    } else {
        finish_group(store);
    }
    raft_store_finish_write(store);
}

static void raft_store_write_group(struct raft_store *store)
{
    check(raft_store_group_fits(store, 0));
    struct raft_segment *segment = last_segment(store);
    size_t len = raft_copy_len(store->group.body_len);
    store->group.salt = segment->head.salt;
    encode_group(store);
    store->iov[0] = store->iov[1] = (struct iovec){ store->buffer, len };
    disk_write(store->loop, &store->write, store->load.segment_file, store->iov, 2, segment->end,
               group_written);
    store_account_group(store);
}

/* ---- segments ---------------------------------------------------------------------------------*/

static void run_make_segment(struct job *job)
{
    struct raft_store *store = container_of(job, struct raft_store, job);
    size_t len = raft_copy_len(store->group.body_len);
    store->job_error =
        raft_segment_create(store->path, &store->new_segment, bytes_of(store->buffer, len),
                            &store->new_path, &store->new_file, &store->new_exists);
}

static void segment_made(struct job *job)
{
    struct raft_store *store = container_of(job, struct raft_store, job);
    struct raft_load *load = &store->load;
    struct raft_segment *last = last_segment(store);
    if (file_error_is_full(store->job_error)) {
        if (store->new_exists && last != NULL) {
            last->end = last->head.capacity; /* two segments must not have the same group */
        }
        if (raft_store_group_fits(store, 0)) {
            raft_store_write_group(store);
        } else {
            wait_for_space(store, &store->retry);
        }
        return;
    }
    if (store->job_error != 0) {
        raft_store_fail(store, store->job_error, "creating a log segment");
        raft_store_finish_write(store);
        return;
    }
    if (last != NULL && last->head.first_sequence == store->new_segment.first_sequence) {
        free(last->path); /* it was empty, and has been replaced */
        load->n_segments--;
    }
    disk_close(store->loop, load->segment_file);
    load->segment_file = store->new_file;
    load->segments =
        mem_grow(load->segments, &load->segments_cap, load->n_segments + 1, sizeof *load->segments);
    load->segments[load->n_segments++] =
        (struct raft_segment){ .path = store->new_path,
                               .head = store->new_segment,
                               .end = 2 * RAFT_BLOCK,
                               .last_index = store->new_segment.first_index - 1 };
    if (store->new_segment.restart) {
        raft_store_trim(store, UINT64_MAX);
        load->restart = false;
    }
    store_account_group(store);
    finish_group(store);
    raft_store_finish_write(store);
}

/* Creates a new segment with its first group. */
static void make_segment(struct raft_store *store)
{
    uint64_t need =
        2 * RAFT_BLOCK + 2 * raft_copy_len(store->group.body_len) + SEGMENT_RESERVE_BYTES;
    store->new_segment =
        (struct raft_segment_head){ .directory = store->load.state.identity.directory,
                                    .salt = prng_u64(&store->salts),
                                    .first_sequence = store->group.sequence,
                                    .first_index = store->group.first_index,
                                    .capacity = max_u64(need, RAFT_SEGMENT_BYTES),
                                    .restart = store->load.restart };
    store->group.salt = store->new_segment.salt;
    encode_group(store);
    raft_store_start_job(store, run_make_segment, segment_made);
}

static void raft_store_write_entries(struct raft_store *store)
{
    store->group = plan_group(store);
    if (raft_store_group_fits(store, SEGMENT_RESERVE_BYTES) ||
        (raft_store_group_fits(store, 0) && process_lacks_descriptors())) {
        raft_store_write_group(store);
    } else {
        make_segment(store);
    }
}

/* ---- snapshots --------------------------------------------------------------------------------*/

static void start_pending_snapshot(struct raft_store *store);

static void run_write_snapshot(struct job *job)
{
    struct op *op = container_of(job, struct op, job);
    char *path = raft_snapshot_path(op->store->path, op->snapshot.index);
    struct buf file = { 0 };
    raft_snapshot_put(&op->store->load.state.identity.directory, &op->snapshot, &file);
    op->file_len = file.len;
    op->error = file_replace(path, buf_bytes(&file));
    buf_release(&file);
    free(path);
}

static void snapshot_written(struct job *job)
{
    struct op *op = container_of(job, struct op, job);
    struct raft_store *store = op->store;
    if (file_error_is_full(op->error)) {
        wait_for_space(store, &op->retry);
        return;
    }
    if (op->error != 0) {
        raft_store_fail(store, op->error, "writing a snapshot");
    } else {
        struct raft_load *load = &store->load;
        if (load->snapshot_path != NULL) {
            raft_store_remove_file(store, load->snapshot_path);
        }
        load->snapshot_path = raft_snapshot_path(store->path, op->snapshot.index);
        load->snapshot_bytes = op->file_len;
        if (op->install) {
            load->restart = load->n_segments > 0;
        } else {
            raft_store_trim(store, op->keep_from);
        }
    }
    if (op->install) {
        if (!store->failed) {
            finish_op(store);
        }
        raft_store_finish_write(store);
        return;
    }
    uint64_t ticket = op->ticket;
    store->taking = NULL;
    raft_store_free_op(op);
    if (!store->failed) {
        store->events->written(store->arg, ticket);
    }
    start_pending_snapshot(store);
    raft_store_advance(store);
}

static void retry_snapshot(struct timer *timer)
{
    struct op *op = container_of(timer, struct op, retry);
    job_start(op->store->loop, &op->job, run_write_snapshot, snapshot_written);
}

/* Local snapshots are written one at a time; a snapshot from a leader is newer, and waits for
 * them. */
static void start_pending_snapshot(struct raft_store *store)
{
    struct list *first = store->taking == NULL ? list_pop_front(&store->pending_snapshots) : NULL;
    if (first != NULL) {
        store->taking = container_of(first, struct op, link);
        job_start(store->loop, &store->taking->job, run_write_snapshot, snapshot_written);
    }
}

/* ---- the queue --------------------------------------------------------------------------------*/

static void raft_store_advance(struct raft_store *store)
{
    struct list *first = list_first(&store->ops);
    if (first != NULL && !store->busy && !store->failed) {
        struct op *op = container_of(first, struct op, link);
        if (op->kind != OP_SNAPSHOT || store->taking == NULL) {
            store->busy = true;
            store->due_ns = loop_now_ns(store->loop);
            switch (op->kind) {
            case OP_VOTE:
                write_vote(store, op);
                break;
            case OP_LOG:
                raft_store_write_entries(store);
                break;
            case OP_SNAPSHOT:
                job_start(store->loop, &op->job, run_write_snapshot, snapshot_written);
                break;
            }
        }
    }
    loop_defer(store->loop, LOOP_ADVANCE, &store->close_task);
}

static struct op *raft_store_new_op(struct raft_store *store, enum op_kind kind, uint64_t ticket)
{
    struct op *op = mem_zalloc(sizeof *op);
    op->store = store;
    op->kind = kind;
    op->ticket = ticket;
    list_init(&op->link);
    return op;
}

void raft_store_save_vote(struct raft_store *store, uint64_t ticket, uint64_t term, uint64_t vote)
{
    struct op *op = raft_store_new_op(store, OP_VOTE, ticket);
    op->term = term;
    op->vote = vote;
    list_push_back(&store->ops, &op->link);
    raft_store_advance(store);
}

void raft_store_write_log(struct raft_store *store, uint64_t ticket, uint64_t first,
                          const struct raft_item *items, size_t n)
{
    struct op *op = raft_store_new_op(store, OP_LOG, ticket);
    op->first = first;
    op->n = (uint32_t)n;
    for (size_t i = 0; i < n; i++) {
        raft_entry_put(&items[i], &op->body);
    }
    list_push_back(&store->ops, &op->link);
    raft_store_advance(store);
}

void raft_store_write_snapshot(struct raft_store *store, uint64_t ticket,
                               const struct raft_image *snapshot, uint64_t keep_from, bool install)
{
    struct op *op = raft_store_new_op(store, OP_SNAPSHOT, ticket);
    buf_put(&op->body, snapshot->members.data, snapshot->members.len);
    op->snapshot = *snapshot;
    op->snapshot.members = buf_bytes(&op->body);
    op->snapshot.blob = raft_keep(snapshot->blob, snapshot->data);
    op->snapshot.data.data = op->snapshot.blob->data;
    op->keep_from = keep_from;
    op->install = install;
    timer_init(&op->retry, store->loop, retry_snapshot);
    list_push_back(install ? &store->ops : &store->pending_snapshots, &op->link);
    start_pending_snapshot(store);
    raft_store_advance(store);
}

/* ---- closing ----------------------------------------------------------------------------------*/

static bool waits_for_space(const struct op *op)
{
    return op->kind == OP_SNAPSHOT && timer_is_set(&op->retry);
}

/* Returns true if no I/O is in flight, and the remaining operations, if any, are given up because
 * the store has failed or the disk is full. */
static bool is_idle(const struct raft_store *store)
{
    const struct list *first = list_first(&store->ops);
    bool front_is_idle = !store->busy || timer_is_set(&store->retry) ||
                         (first != NULL && waits_for_space(container_of(first, struct op, link)));
    bool taking_is_idle = store->taking == NULL || waits_for_space(store->taking);
    bool nothing_left = first == NULL && list_empty(&store->pending_snapshots);
    bool given_up = store->failed || store->busy || store->taking != NULL;
    return front_is_idle && taking_is_idle && !store->removing && (nothing_left || given_up);
}

static void check_closed(struct loop_task *task)
{
    struct raft_store *store = container_of(task, struct raft_store, close_task);
    if (store->closed != NULL && is_idle(store)) {
        void (*closed)(void *arg) = store->closed;
        store->closed = NULL;
        closed(store->closed_arg);
    }
}

void raft_store_close(struct raft_store *store, void (*closed)(void *arg), void *arg)
{
    store->closed = closed;
    store->closed_arg = arg;
    loop_defer(store->loop, LOOP_ADVANCE, &store->close_task);
}

static void free_ops(struct list *ops)
{
    list_each (it, ops) {
        raft_store_free_op(container_of(it, struct op, link));
    }
}

void raft_store_free(struct raft_store *store)
{
    loop_task_cancel(&store->close_task);
    timer_cancel(&store->retry);
    free_ops(&store->ops);
    free_ops(&store->pending_snapshots);
    if (store->taking != NULL) {
        raft_store_free_op(store->taking);
    }
    list_each (it, &store->removals) {
        struct removal *removal = container_of(it, struct removal, link);
        free(removal->path);
        free(removal);
    }
    raft_load_release(&store->load);
    free(store->buffer);
    free(store->path);
    free(store);
}

uint64_t raft_store_write_pending_ns(const struct raft_store *store)
{
    uint64_t now_ns = loop_now_ns(store->loop);
    return store->opened && store->busy && now_ns > store->due_ns ? now_ns - store->due_ns : 0;
}

uint64_t raft_store_bytes(const struct raft_store *store)
{
    if (!store->opened) {
        return 0;
    }
    uint64_t total = 2 * RAFT_BLOCK + store->load.snapshot_bytes;
    for (size_t i = 0; i < store->load.n_segments; i++) {
        total += store->load.segments[i].head.capacity;
    }
    return total;
}
