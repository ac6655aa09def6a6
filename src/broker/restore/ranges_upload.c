/* Appends a partition's chain to its range, as the new cluster's first leader would: reads the
 * manifest, writes the chain as a remote segment, and then a manifest that lists it too. */
#include "ranges_internal.h"

#include <chronik/storage/producers.h>
#include <errno.h>
#include <inttypes.h>

static int restore_compare_aborted(const void *x, const void *y)
{
    const struct aborted_txn *a = x, *b = y;
    if (a->first != b->first) {
        return a->first < b->first ? -1 : 1;
    }
    return a->last < b->last ? -1 : a->last > b->last;
}

/* A transaction is in the index of each part that it spans. */
static void restore_sort_aborted(struct restore_chain *chain)
{
    size_t n = min_u64(chain->n_aborted, 1);
    if (chain->n_aborted > 1) {
        qsort(chain->aborted, chain->n_aborted, sizeof *chain->aborted, restore_compare_aborted);
    }
    for (size_t i = 1; i < chain->n_aborted; i++) {
        if (restore_compare_aborted(&chain->aborted[n - 1], &chain->aborted[i]) != 0) {
            chain->aborted[n++] = chain->aborted[i];
        }
    }
    chain->n_aborted = n;
}

static void restore_apply_producers(struct loop *loop, struct buf *packed, struct bytes batches)
{
    struct producers table;
    struct batch batch;
    uint64_t seed;
    int64_t now_ms = loop_wall_ms(loop);
    loop_random(loop, &seed, sizeof seed);
    loop_spend(loop, (batches.len + packed->len) / 1024);
    producers_init(&table, seed);
    producers_unpack(&table, buf_bytes(packed));
    for (; batches.len > 0;
         batches = bytes_part(batches, batch.raw.len, batches.len - batch.raw.len)) {
        check(batch_parse(batches, &batch) == KAFKA_NONE);
        producers_apply(&table, &batch, now_ms);
    }
    producers_trim(&table, MANIFEST_PRODUCERS_MAX);
    buf_clear(packed);
    producers_pack(&table, packed);
    producers_release(&table);
}

static void restore_stored_manifest(struct restore_job *job, const struct bucket_result *result)
{
    struct restore_partition *p = job->partition;
    (void)result;
    p->range = manifest_range(job->manifest);
    p->range.version = job->manifest->name.base;
    p->is_bundled = true;
    restore_chain_free(job->restore, p);
    restore_job_end(job);
}

static void restore_stored_segment(struct restore_job *job, const struct bucket_result *result)
{
    struct buf object = { 0 };
    (void)result;
    job->manifest->history = UUID_ZERO; /* it was the origin's */
    manifest_encode(job->manifest, &object);
    restore_put(job, restore_key(job->restore, job->partition, &job->manifest->name),
                (struct slice){ blob_adopt(object.data, object.len), buf_bytes(&object) },
                restore_stored_manifest);
}

static void restore_store_segment(struct restore_job *job)
{
    struct remote_restore *restore = job->restore;
    struct restore_partition *p = job->partition;
    struct restore_chain *chain = p->chain;
    struct manifest *manifest = job->manifest;
    struct remote_segment segment = { .name.epoch = restore->new_epoch,
                                      .created_ms = max_i64(loop_wall_ms(restore->loop), 0) };
    manifest->name = (struct remote_name){ .is_manifest = true,
                                           .base = p->range.version + 1,
                                           .epoch = restore->new_epoch };
    manifest->start = p->range.start;
    manifest->last_epoch = chain->builder.last_epoch;
    loop_random(restore->loop, &manifest->name.mark, sizeof manifest->name.mark);
    loop_random(restore->loop, &segment.name.mark, sizeof segment.name.mark);
    restore_sort_aborted(chain);
    struct slice object =
        remote_builder_finish(&chain->builder, chain->aborted, chain->n_aborted, &segment);
    restore_apply_producers(restore->loop, &manifest->producers,
                            bytes_part(object.bytes, segment.index_len, segment.bytes));
    manifest->segments =
        mem_realloc_array(manifest->segments, manifest->n_segments + 1, sizeof segment);
    manifest->segments[manifest->n_segments++] = segment;
    restore_put(job, restore_key(restore, p, &segment.name), object, restore_stored_segment);
}

static void restore_got_base(struct restore_job *job, const struct bucket_result *result)
{
    const struct restore_partition *p = job->partition;
    struct remote_name name = remote_manifest_name(&p->range);
    int error = restore_decode_manifest(p, &name, result, &job->manifest);
    if (error == 0) {
        restore_store_segment(job);
    } else if (!job->is_second_look) {
        job->is_second_look = true;
        restore_get(job, mem_strdup(job->key), 0, job->len, restore_got_base);
    } else {
        restore_fail(job->restore, error == -ENOTSUP ? error : -EBADMSG,
                     "the manifest %s %s: put it back topic=%s partition=%" PRId32, job->key,
                     restore_fault(error), p->topic->name, p->index);
    }
}

void restore_upload(struct remote_restore *restore, struct restore_partition *p)
{
    struct restore_job *job = restore_job_new(restore);
    struct remote_name name = remote_manifest_name(&p->range);
    job->partition = p;
    if (p->range.manifest > 0) {
        restore_get(job, restore_key(restore, p, &name), 0,
                    manifest_bytes_max((size_t)p->range.n_segments), restore_got_base);
        return;
    }
    job->manifest = mem_zalloc(sizeof *job->manifest);
    job->manifest->topic_id = *image_remote_id(p->topic);
    job->manifest->partition = p->index;
    restore_store_segment(job);
}
