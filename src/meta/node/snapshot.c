/* Large snapshots. Encoding reads the live image, so it runs on the loop in steps. Decoding makes
 * an image that nothing else sees yet, so it runs in a job. */
#include "internal.h"

/* ---- encoding ---------------------------------------------------------------------------------*/

static bool snapshot_encode_step(struct snapshot_encoding *e, struct buf *ret_state)
{
    if (!image_encoder_step(e->encoder, e->meta->step_bytes, ret_state)) {
        loop_spend(e->meta->loop, loop_budget(e->meta->loop));
        loop_defer(e->meta->loop, LOOP_NEXT, &e->next);
        return false;
    }
    snapshot_encode_cancel(e);
    return true;
}

static void snapshot_encode_resume(struct loop_task *task)
{
    struct snapshot_encoding *e = container_of(task, struct snapshot_encoding, next);
    struct buf state;
    if (meta_runs(e->meta) && snapshot_encode_step(e, &state)) {
        e->done(e->meta, &state);
    }
}

bool snapshot_encode(struct snapshot_encoding *e, struct meta *meta,
                     void (*done)(struct meta *meta, struct buf *state), struct buf *ret_state)
{
    check(e->encoder == NULL);
    e->meta = meta;
    e->done = done;
    e->encoder = image_encoder_new(meta->image);
    loop_task_init(&e->next, snapshot_encode_resume);
    return snapshot_encode_step(e, ret_state);
}

void snapshot_encode_cancel(struct snapshot_encoding *e)
{
    if (e->encoder != NULL) {
        loop_task_cancel(&e->next);
        image_encoder_free(e->encoder);
        e->encoder = NULL;
    }
}

/* ---- decoding ---------------------------------------------------------------------------------*/

struct snapshot_decoding {
    struct job job;
    struct snapshot_decoding **slot; /* NULL: cancelled */
    struct meta *meta;
    void (*done)(struct meta *meta, struct bytes state, struct image *image);
    struct blob *state;
    struct image *image;
};

static void snapshot_decode_run(struct job *job)
{
    struct snapshot_decoding *d = container_of(job, struct snapshot_decoding, job);
    image_decode(bytes_of(d->state->data, d->state->len), &d->image);
}

static void snapshot_decode_done(struct job *job)
{
    struct snapshot_decoding *d = container_of(job, struct snapshot_decoding, job);
    struct meta *meta = d->meta;
    if (d->slot != NULL) {
        *d->slot = NULL;
        d->done(meta, bytes_of(d->state->data, d->state->len), d->image);
    } else {
        image_free(d->image);
    }
    blob_unref(d->state);
    free(d);
    meta->n_decodings--;
    if (meta->close_waits) {
        meta_finish_close(meta);
    }
}

void snapshot_decode(struct snapshot_decoding **slot, struct meta *meta, struct blob *state,
                     void (*done)(struct meta *meta, struct bytes state, struct image *image))
{
    check(*slot == NULL);
    struct snapshot_decoding *d = *slot = mem_alloc(sizeof *d);
    *d = (struct snapshot_decoding){
        .slot = slot, .meta = meta, .done = done, .state = blob_ref(state)
    };
    meta->n_decodings++;
    job_start(meta->loop, &d->job, snapshot_decode_run, snapshot_decode_done);
}

void snapshot_decode_cancel(struct snapshot_decoding **slot)
{
    if (*slot != NULL) {
        (*slot)->slot = NULL;
        *slot = NULL;
    }
}
