/* The queues of a bucket, and the repetition of requests. cloud.c and folder.c carry them out.
 *
 * An operation waits in its queue, runs, and may back off and wait again. The caller's request only
 * points to it, so that a cancelled operation can run to its end without the caller's memory. */
#include "internal.h"

#include <chronik/base/backoff.h>
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>

enum {
    BUCKET_READS_MAX = 32, /* requests in flight */
    BUCKET_OTHERS_MAX = 8,
    FOLDER_REQUESTS_MAX = 1, /* a share that hangs must leave threads for other jobs */
    BUCKET_ATTEMPTS = 4,
    BUCKET_BACKOFF_MS = 100,       /* doubles with each failure */
    BUCKET_RATE_LIMITED_MS = 1000, /* some stores take one write a second for each key */
};

static void bucket_drop_ref(struct bucket *bucket)
{
    if (--bucket->refs == 0) {
        arena_release(&bucket->strings);
        free(bucket);
    }
}

/* ---- operations -------------------------------------------------------------------------------*/

static void bucket_op_free(struct bucket_op *op)
{
    if (op->req != NULL) {
        op->req->op = NULL;
    }
    list_remove(&op->link);
    timer_cancel(&op->backoff);
    blob_unref(op->body.blob);
    blob_unref(op->result.data.blob);
    buf_release(&op->data);
    arena_release(&op->arena);
    bucket_drop_ref(op->bucket);
    free(op);
}

void bucket_op_fail(struct bucket_op *op, int error, const char *fmt, ...)
{
    static const char *const NAMES[OP_KINDS] = {
        [OP_GET] = "GET ",
        [OP_PUT] = "PUT ",
        [OP_LIST] = "LIST ",
        [OP_DELETE] = "DELETE ",
        [OP_LIFECYCLE] = "GET ?lifecycle",
        [OP_VERSIONING] = "GET ?versioning",
    };
    char why[1024];
    va_list args;
    va_start(args, fmt);
    vsnprintf(why, sizeof why, fmt, args);
    va_end(args);
    text_hide_controls(why, strlen(why), "");
    const char *key = op->kind >= OP_LIFECYCLE ? "" : op->key[0] != '\0' ? op->key : "/";
    op->result = (struct bucket_result){
        .error = error,
        .message = arena_printf(&op->arena, "%s%s: %s", NAMES[op->kind], key, why).data,
    };
}

/* An operation that has run before goes first, so that a long queue does not multiply its delay. */
static void bucket_op_requeue(struct bucket_op *op)
{
    op->result = (struct bucket_result){ 0 };
    buf_clear(&op->data);
    list_remove(&op->link);
    list_push_front(&op->queue->waiting, &op->link);
    loop_defer(op->bucket->loop, LOOP_ADVANCE, &op->bucket->dispatch);
}

static void bucket_op_backed_off(struct timer *timer)
{
    bucket_op_requeue(container_of(timer, struct bucket_op, backoff));
}

bool bucket_op_leave_job(struct bucket_op *op)
{
    op->in_job = false;
    if (op->bucket->is_closed) {
        bucket_op_free(op);
        return false;
    }
    return true;
}

static void bucket_queue_adapt(struct bucket_queue *queue, bool has_failed, uint64_t now_ns)
{
    unsigned limit = has_failed ? (queue->limit + 1) / 2 : queue->limit + 1;
    bool is_first = has_failed && queue->limit == queue->limit_max;
    if (limit <= queue->limit_max && (is_first || now_ns - queue->changed_ns >= NS_PER_S)) {
        queue->limit = limit;
        queue->changed_ns = now_ns;
    }
}

void bucket_op_attempted(struct bucket_op *op, enum bucket_verdict verdict)
{
    struct bucket *bucket = op->bucket;
    struct bucket_request *req = op->req;
    op->is_running = false;
    op->queue->n_running--;
    bucket_queue_adapt(op->queue, verdict == VERDICT_TRANSIENT, loop_now_ns(bucket->loop));
    loop_defer(bucket->loop, LOOP_ADVANCE, &bucket->dispatch);

    if (req == NULL) {
        bucket_op_free(op);
    } else if (verdict == VERDICT_TRANSIENT && ++op->n_failures < BUCKET_ATTEMPTS) {
        uint64_t delay_ms = backoff_delay(BUCKET_BACKOFF_MS, op->n_failures - 1, UINT32_MAX);
        uint64_t delay_ns = delay_ms * NS_PER_MS, jitter;
        loop_random(bucket->loop, &jitter, sizeof jitter);
        uint64_t least_ns = op->is_rate_limited ? BUCKET_RATE_LIMITED_MS * NS_PER_MS : delay_ns / 2;
        timer_set_in(&op->backoff, least_ns + jitter % delay_ns);
    } else if (verdict == VERDICT_CONTINUE || (op->next_step != NULL && op->next_step(op))) {
        bucket_op_requeue(op);
    } else {
        if (op->kind == OP_GET && op->result.error == 0) {
            buf_reserve(&op->data, 0);
            struct blob *blob = blob_adopt(op->data.data, op->data.len);
            op->result.data = (struct slice){ blob, buf_bytes(&op->data) };
            op->data = (struct buf){ 0 };
        }
        list_remove(&op->link);
        op->req = NULL;
        req->op = NULL;
        op->result.key = op->key + strlen(bucket->prefix);
        req->done(req, &op->result);
        bucket_op_free(op);
    }
}

static void bucket_dispatch(struct loop_task *task)
{
    struct bucket *bucket = container_of(task, struct bucket, dispatch);
    struct bucket_queue *queues[] = { &bucket->reads, &bucket->others };
    bucket->refs++; /* a start may fail at once, and its callback may close the bucket */
    for (size_t i = 0; i < countof(queues); i++) {
        struct bucket_queue *queue = queues[i];
        while (!list_empty(&queue->waiting) && queue->n_running < queue->limit &&
               (bucket->http == NULL || credentials_prepare(&bucket->credentials))) {
            struct list *link = list_pop_front(&queue->waiting);
            struct bucket_op *op = container_of(link, struct bucket_op, link);
            list_push_back(&bucket->started, link);
            queue->n_running++;
            op->is_running = true;
            (bucket->http != NULL ? cloud_start : folder_start)(op);
        }
    }
    bucket_drop_ref(bucket);
}

/* ---- requests ---------------------------------------------------------------------------------*/

struct bucket_op *bucket_submit(struct bucket *bucket, struct bucket_request *req,
                                enum bucket_op_kind kind, const char *key, bucket_done *done)
{
    struct bucket_op *op = mem_zalloc(sizeof *op);
    check(req->op == NULL && !bucket->is_closed);
    check(kind == OP_LIST || kind >= OP_LIFECYCLE || bucket_key_is_valid(text_of(key)));
    *req = (struct bucket_request){ .done = done, .op = op };
    op->bucket = bucket;
    op->req = req;
    op->kind = kind;
    op->key = arena_printf(&op->arena, "%s%s", bucket->prefix, key).data;
    op->checksum = bucket->checksum;
    op->queue = kind == OP_GET || kind == OP_LIST ? &bucket->reads : &bucket->others;
    timer_init(&op->backoff, bucket->loop, bucket_op_backed_off);
    bucket->refs++;
    list_push_back(&op->queue->waiting, &op->link);
    loop_defer(bucket->loop, LOOP_ADVANCE, &bucket->dispatch);
    return op;
}

void bucket_put(struct bucket *bucket, struct bucket_request *req, const char *key,
                struct slice data, bucket_done *done)
{
    bucket_submit(bucket, req, OP_PUT, key, done)->body = data;
    if (data.blob != NULL) {
        blob_ref(data.blob);
    }
}

void bucket_put_long_lived(struct bucket *bucket, struct bucket_request *req, const char *key,
                           struct slice data, bucket_done *done)
{
    bucket_put(bucket, req, key, data, done);
    req->op->is_long_lived = true;
}

/* Ceph denies the read of a missing key if the right to list is limited to a prefix. So a denied
 * GET is followed by a list of its key, and the denial stands unless that is empty. */
static bool bucket_resolve_denial(struct bucket_op *op)
{
    if (op->kind == OP_GET) {
        if (op->denial != NULL) {
            op->kind = OP_LIST;
        }
        return op->denial != NULL;
    }
    bool is_missing =
        op->result.error == 0 && op->result.n_objects == 0 && op->result.token == NULL;
    op->kind = OP_GET;
    op->result = (struct bucket_result){ .error = -EACCES, .message = op->denial };
    if (is_missing) {
        bucket_op_fail(op, -ENOENT, "the object does not exist");
    }
    return false;
}

void bucket_get(struct bucket *bucket, struct bucket_request *req, const char *key, uint64_t at,
                size_t len, bucket_done *done)
{
    struct bucket_op *op = bucket_submit(bucket, req, OP_GET, key, done);
    check(len > 0);
    op->at = at;
    op->len = len;
    op->next_step = bucket_resolve_denial;
}

void bucket_list(struct bucket *bucket, struct bucket_request *req, const char *prefix,
                 const char *token, bucket_done *done)
{
    struct bucket_op *op = bucket_submit(bucket, req, OP_LIST, prefix, done);
    op->token = token != NULL ? arena_printf(&op->arena, "%s", token).data : NULL;
}

void bucket_delete(struct bucket *bucket, struct bucket_request *req, const char *key,
                   bucket_done *done)
{
    bucket_submit(bucket, req, OP_DELETE, key, done);
}

void bucket_get_lifecycle(struct bucket *bucket, struct bucket_request *req, bucket_done *done)
{
    bucket_submit(bucket, req, OP_LIFECYCLE, "", done);
}

void bucket_get_versioning(struct bucket *bucket, struct bucket_request *req, bucket_done *done)
{
    bucket_submit(bucket, req, OP_VERSIONING, "", done);
}

bool bucket_is_refusal(int error)
{
    return error == -EACCES || error == -EPROTO;
}

void bucket_cancel(struct bucket_request *req)
{
    struct bucket_op *op = req->op;
    if (op == NULL) {
        return;
    }
    req->op = NULL;
    op->req = NULL;
    if (!op->is_running) {
        bucket_op_free(op);
    }
}

/* ---- the bucket -------------------------------------------------------------------------------*/

int bucket_open(struct loop *loop, const struct bucket_options *options, struct buf *why,
                struct bucket **ret_bucket)
{
    struct bucket *bucket = mem_zalloc(sizeof *bucket);
    bucket->loop = loop;
    bucket->refs = 1;
    bucket->checksum = BUCKET_READ_BACK;
    list_init(&bucket->reads.waiting);
    list_init(&bucket->others.waiting);
    list_init(&bucket->started);
    loop_task_init(&bucket->dispatch, bucket_dispatch);

    struct bucket_url *url = &bucket->url;
    const char *fault = bucket_url_parse(arena_printf(&bucket->strings, "%s", options->url), url);
    int error = 0;
    if (fault != NULL) {
        buf_printf(why, "the bucket's URL is not valid: %s", fault);
        error = -EINVAL;
    } else if (url->scheme != BUCKET_FILE) {
        error = cloud_open(bucket, options, why);
    }
    if (error != 0) {
        bucket_close(bucket);
        return error;
    }
    bool is_folder = url->scheme == BUCKET_FILE;
    bucket->prefix = arena_printf(&bucket->strings, "%.*s%s", TEXT_ARG(url->prefix),
                                  url->prefix.len > 0 ? "/" : "")
                         .data;
    bucket->reads.limit_max = is_folder ? FOLDER_REQUESTS_MAX : BUCKET_READS_MAX;
    bucket->others.limit_max = is_folder ? FOLDER_REQUESTS_MAX : BUCKET_OTHERS_MAX;
    bucket->reads.limit = bucket->reads.limit_max;
    bucket->others.limit = bucket->others.limit_max;
    *ret_bucket = bucket;
    return 0;
}

void bucket_close(struct bucket *bucket)
{
    if (bucket == NULL) {
        return;
    }
    bucket->is_closed = true;
    http_client_free(bucket->http);
    credentials_release(&bucket->credentials);
    loop_task_cancel(&bucket->dispatch);
    list_splice_back(&bucket->started, &bucket->reads.waiting);
    list_splice_back(&bucket->started, &bucket->others.waiting);
    list_each (it, &bucket->started) {
        struct bucket_op *op = container_of(it, struct bucket_op, link);
        if (!op->in_job) {
            bucket_op_free(op);
        } else if (op->req != NULL) {
            bucket_cancel(op->req);
        }
    }
    bucket_drop_ref(bucket);
}

struct bucket_status bucket_status(const struct bucket *bucket)
{
    return (struct bucket_status){
        .checksum = bucket->checksum,
        .credentials = credentials_describe(&bucket->credentials),
        .region = bucket->region,
        .configured_region = bucket->api == &S3_API ? bucket->configured_region : "",
        .knows_clock = bucket->knows_clock,
        .clock_offset_ms = bucket->clock_offset_ms,
        .now_ms = loop_wall_ms(bucket->loop),
        .expires_ns = bucket->credentials.expires_ns,
        .sas_expiry_ms = bucket->credentials.sas_expiry_ms,
        .is_exposed = bucket_url_is_exposed(&bucket->url),
    };
}
