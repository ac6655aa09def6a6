/* Searches by time in a tiered log: first below the local start, then on the disk.
 *
 * The manifest, an index and the headers of batches each skip what is too old; a job then reads the
 * records of one batch. For the largest timestamp, the same three give the largest one below the
 * local start, the search finds its first record, and the disk may have a larger one.
 *
 * Timestamps need not rise, so only a leaf whose largest timestamp is known can be skipped. A
 * manifest learns that timestamp when the leaf is first loaded.
 *
 * If the local start moves meanwhile, the search begins again. */
#include "replica/remote/internal.h"

#include <chronik/io/job.h>

enum { SEARCH_INFLATED_MAX = 256 << 20 }; /* bytes of a batch's records */

struct remote_search {
    struct log_remote_op op;
    struct list link;
    struct remote_partition *rp;
    struct log_find *find; /* NULL: ended while the job ran */
    struct timer deadline;
    int64_t local_start;
    int64_t from;              /* no record below it is the result */
    int64_t wanted;            /* INT64_MAX: the largest timestamp, which is not known yet */
    int64_t measured, largest; /* until it is: the largest one of the segments below that offset */
    int64_t offset, timestamp;
    int32_t epoch;
    struct log_find local;
    bool is_local;

    struct job job;
    struct blob *blob; /* of the job's batch; NULL unless the job runs */
    struct batch batch;
    int job_error;
};

static void search_free(struct log_remote_op *op)
{
    struct remote_search *search = container_of(op, struct remote_search, op);
    list_remove(&search->link);
    timer_cancel(&search->deadline);
    log_find_cancel(&search->local);
    search->find = NULL;
    if (search->blob == NULL) {
        free(search);
    }
}

static void search_end(struct remote_search *search, int error)
{
    struct log_find *find = search->find;
    search_free(&search->op);
    find->op = NULL;
    find->done(find, error);
}

static void search_reset(struct remote_search *search)
{
    search->local_start = log_local_start(search->rp->log);
    search->from = search->measured = log_visible_start(search->rp->log);
    search->largest = -1;
    search->wanted = search->find->timestamp;
    search->offset = search->timestamp = search->epoch = -1;
    search->is_local = false;
}

/* ---- below the local start --------------------------------------------------------------------*/

static void search_read_records(struct job *job)
{
    struct remote_search *search = container_of(job, struct remote_search, job);
    struct codec_scratch scratch = { 0 };
    struct record_iter records;
    struct record record;
    search->job_error = record_iter_init(&records, &search->batch, SEARCH_INFLATED_MAX, &scratch);
    while (search->job_error == 0 && search->offset < 0 && record_iter_next(&records, &record)) {
        if (record.timestamp >= search->wanted && record.offset >= search->from) {
            search->offset = record.offset;
            search->timestamp = record.timestamp;
            search->epoch = search->batch.leader_epoch;
        }
    }
    codec_scratch_release(&scratch);
}

static void search_has_rows(struct job *job)
{
    struct remote_search *search = container_of(job, struct remote_search, job);
    blob_unref(search->blob);
    search->blob = NULL;
    if (search->find == NULL) {
        free(search);
    } else if (search->job_error != 0) {
        search_end(search, -EIO);
    } else {
        search->from = batch_last_offset(&search->batch) + 1;
        remote_wake(search->rp);
    }
}

/* Finds the first batch from `from` on in that row with a timestamp of at least `wanted`, and the
 * largest timestamp up to there. Returns false if there is none. */
static bool search_row(const struct remote_block *block, const struct remote_row *row, int64_t from,
                       int64_t wanted, struct batch *batch, int64_t *largest)
{
    for (struct bytes rest = cache_batches(block, row->base);
         rest.len > 0 && batch_parse(rest, batch) == KAFKA_NONE && batch->base_offset < row->end;
         rest = bytes_part(rest, batch->raw.len, rest.len - batch->raw.len)) {
        if (batch_last_offset(batch) >= from) {
            *largest = max_i64(*largest, batch_newest(batch));
            if (batch_newest(batch) >= wanted) {
                return true;
            }
        }
    }
    return false;
}

static int search_load_run(struct remote_search *search, const struct manifest *manifest,
                           int64_t offset, struct segment_run *ret_run)
{
    size_t i = manifest_find_leaf(manifest, offset);
    bool is_new = i < manifest->n_leaves && manifest->leaves[i].max_timestamp == INT64_MAX;
    int error = cache_run(search->rp, manifest, offset, ret_run);
    if (is_new && offset > log_visible_start(search->rp->log)) {
        leaves_read_ahead(search->rp, manifest, offset);
    }
    return error;
}

/* Moves `measured` past one run, and takes its segments from `from` on into `largest`. */
static int search_measure(struct remote_search *search, const struct manifest *manifest)
{
    size_t i = manifest_find_leaf(manifest, search->measured);
    const struct manifest_leaf *leaf = i < manifest->n_leaves ? &manifest->leaves[i] : NULL;
    struct segment_run run = { 0 };
    if (leaf != NULL && leaf->max_timestamp != INT64_MAX && leaf->name.base >= search->from &&
        leaf->name.end <= search->local_start) {
        search->largest = max_i64(search->largest, leaf->max_timestamp);
    } else {
        int error = search_load_run(search, manifest, search->measured, &run);
        if (error != 0) {
            return error;
        }
    }
    for (; run.i < run.n && run.segments[run.i].name.base < search->local_start; run.i++) {
        if (run.segments[run.i].name.base >= search->from) {
            search->largest = max_i64(search->largest, run.segments[run.i].max_timestamp);
        }
    }
    search->measured = leaf != NULL ? leaf->name.end : INT64_MAX;
    return 0;
}

/* Works towards `wanted`, the largest timestamp. The first segment may have deleted records. */
static int search_largest(struct remote_search *search, const struct manifest *manifest)
{
    struct segment_run run = { 0 };
    if (search->measured < search->local_start) {
        return search_measure(search, manifest);
    }
    int error = cache_run(search->rp, manifest, search->from, &run);
    if (error != 0) {
        return error;
    }
    int64_t largest = search->largest;
    if (run.i < run.n && run.segments[run.i].name.base < search->from &&
        run.segments[run.i].max_timestamp > largest) {
        struct remote_block *block;
        struct batch batch;
        error = cache_rows(search->rp, search->from, &block);
        if (error != 0) {
            return error;
        }
        block->is_spent |= block->n_reads == 0;
        uint32_t at = remote_index_find(&block->index, search->from);
        struct remote_row row = remote_index_row(&block->index, at);
        search_row(block, &row, search->from, INT64_MAX, &batch, &largest);
        while (++at < block->index.n_rows) {
            largest = max_i64(largest, remote_index_row(&block->index, at).max_timestamp);
        }
    }
    search->wanted = min_i64(max_i64(largest, 0), INT64_MAX - 1);
    return 0;
}

/* Moves `from` on, or starts the job. */
static int search_advance(struct remote_search *search, const struct manifest *manifest)
{
    size_t leaf = manifest_find_leaf(manifest, search->from);
    struct segment_run run = { 0 };
    struct remote_block *block;
    int64_t largest = -1;
    if (leaf < manifest->n_leaves && manifest->leaves[leaf].max_timestamp < search->wanted) {
        search->from = min_i64(manifest->leaves[leaf].name.end, search->local_start);
        return 0;
    }
    int error = search_load_run(search, manifest, search->from, &run);
    if (error != 0) {
        return error;
    }
    while (run.i < run.n && run.segments[run.i].max_timestamp < search->wanted) {
        run.i++;
    }
    if (run.i == run.n || run.segments[run.i].name.base >= search->local_start) {
        search->from = min_i64(run.leaf ? run.leaf->name.end : INT64_MAX, search->local_start);
        return 0;
    }
    error = cache_index(search->rp, &run.segments[run.i], &block);
    if (error != 0) {
        return error;
    }
    search->from = max_i64(search->from, run.segments[run.i].name.base);
    struct remote_row row =
        remote_index_row(&block->index, remote_index_find(&block->index, search->from));
    if (row.max_timestamp >= search->wanted) {
        error = cache_rows(search->rp, search->from, &block);
        if (error != 0) {
            return error;
        }
        block->is_spent |= block->n_reads == 0;
        if (search_row(block, &row, search->from, search->wanted, &search->batch, &largest)) {
            search->blob = blob_ref(block->data.blob);
            job_start(search->rp->storage->loop, &search->job, search_read_records,
                      search_has_rows);
            return -EINPROGRESS;
        }
    }
    search->from = row.end;
    return 0;
}

/* ---- the whole search -------------------------------------------------------------------------*/

static void search_local_done(struct log_find *local, int error)
{
    struct remote_search *search = container_of(local, struct remote_search, local);
    if (error != 0) {
        search_end(search, error);
    } else {
        remote_wake(search->rp);
    }
}

/* Returns 0 with the result in `find`, -EINPROGRESS, or an error. */
static int search_run(struct remote_search *search)
{
    struct remote_partition *rp = search->rp;
    struct log_find *find = search->find;
    if (search->blob != NULL || search->local.op != NULL) {
        return -EINPROGRESS;
    }
    if (log_local_start(rp->log) != search->local_start ||
        (search->wanted == INT64_MAX && log_visible_start(rp->log) > search->from)) {
        search_reset(search);
    }
    search->from = max_i64(search->from, log_visible_start(rp->log));
    while (search->offset < 0 && search->from < search->local_start) {
        const struct manifest *manifest;
        int error = cache_manifest(rp, &manifest);
        if (error == 0) {
            error = search->wanted == INT64_MAX ? search_largest(search, manifest)
                                                : search_advance(search, manifest);
        }
        if (error != 0) {
            return error;
        }
    }
    if (!search->is_local && (search->offset < 0 || find->timestamp == INT64_MAX)) {
        search->is_local = true;
        search->local = (struct log_find){ .timestamp = find->timestamp,
                                           .below = find->below,
                                           .done = search_local_done };
        int error = log_find_local(rp->log, &search->local);
        if (error != 0) {
            return error;
        }
    }
    bool is_remote = search->offset >= 0 && search->offset < find->below &&
                     (!search->is_local || search->local.found_timestamp <= search->timestamp);
    if (is_remote || search->is_local) {
        find->offset = is_remote ? search->offset : search->local.offset;
        find->found_timestamp = is_remote ? search->timestamp : search->local.found_timestamp;
        find->leader_epoch = is_remote ? search->epoch : search->local.leader_epoch;
    }
    return 0;
}

static void search_timed_out(struct timer *timer)
{
    search_end(container_of(timer, struct remote_search, deadline), -ETIMEDOUT);
}

int remote_find(struct log_remote *tier, struct log_find *find)
{
    struct remote_partition *rp = container_of(tier, struct remote_partition, tier);
    struct remote_search *search = mem_zalloc(sizeof *search);
    search->op.cancel = search_free;
    search->rp = rp;
    search->find = find;
    find->offset = find->found_timestamp = find->leader_epoch = -1;
    list_push_back(&rp->finds, &search->link);
    timer_init(&search->deadline, rp->storage->loop, search_timed_out);
    search_reset(search);
    int error = search_run(search);
    if (error == -EINPROGRESS) {
        timer_set_in(&search->deadline, rp->storage->config.find_wait_ns);
    } else {
        search_free(&search->op);
    }
    find->op = error == -EINPROGRESS ? &search->op : NULL;
    return error;
}

void remote_finds_resume(struct remote_partition *rp, int error)
{
    struct list all;
    list_init(&all);
    list_splice_back(&all, &rp->finds);
    for (struct list *link; (link = list_pop_front(&all)) != NULL;) {
        struct remote_search *search = container_of(link, struct remote_search, link);
        int result = error != 0 ? error : search_run(search);
        if (result == -EINPROGRESS) {
            list_push_back(&rp->finds, link);
        } else {
            search_end(search, result);
        }
    }
}
