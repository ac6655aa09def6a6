/* The life of a request: queued in a lane, run step by step, committed, answered.
 *
 * When the registry is unloaded, its requests are declined, and their senders try the next leader.
 * A request whose job is running is freed by that job. */
#include "rest.h"

#include <stdarg.h>
#include <chronik/base/budget.h>
#include <stdio.h>

enum {
    LANE_REQUESTS_MAX = 1000,
    LANE_READS_MAX = 100000,
    LANE_WAIT_MS = 2500, /* half of a call's time-out: nothing starts after its sender gave up */
    REST_STEP_UNITS = 5, /* for loop_spend() */
    REST_UNIT_BYTES = 64,
    REST_MESSAGE_MAX = 8192,
    REST_LOG_AGAIN_S = 60,
};

bool rest_fail(struct rest *rest, enum rest_error error, const char *fmt, ...)
{
    char message[REST_MESSAGE_MAX];
    va_list ap;
    va_start(ap, fmt);
    vsnprintf(message, sizeof message, fmt, ap);
    va_end(ap);

    rest->error = error;
    rest->cursor.len = 0;
    rest->needs_end = 0;
    buf_clear(&rest->body);
    rest->out = (struct json_writer){ .out = &rest->body };
    json_begin_object(&rest->out, NULL);
    json_put_int(&rest->out, "error_code", error);
    json_put_string(&rest->out, "message", message);
    json_end_object(&rest->out);
    return false;
}

const struct json_node *rest_body(struct rest *rest)
{
    struct text json = text_part((const char *)rest->in->body.data, rest->in->body.len);
    struct format_work work;
    format_work_init(&work, &rest->arena);
    const struct json_node *body = json_tree_parse(&work, json, false);
    if (body == NULL) {
        rest_fail(rest, json.len > 0 ? REST_BAD_REQUEST : REST_EMPTY_BODY,
                  "Invalid request body: %.*s", TEXT_ARG(work.error));
    }
    return body;
}

const struct json_node *rest_read(struct rest *rest, const struct shape *fields,
                                  const struct json_node *body)
{
    struct format_work work;
    format_work_init(&work, &rest->arena);
    const struct json_node *canonical = body != NULL ? shape_read(&work, fields, body) : NULL;
    if (work.error.data != NULL) {
        rest_fail(rest, REST_BAD_REQUEST, "Invalid request body: %.*s", TEXT_ARG(work.error));
    }
    return canonical;
}

const struct json_node *rest_document(struct rest *rest, struct arena *arena, struct text printed)
{
    loop_spend(rest->registry->log->loop, printed.len / REST_UNIT_BYTES);
    return doc_parse(arena, printed);
}

bool rest_require_room(struct rest *rest)
{
    const struct catalog *catalog = rest->catalog;
    struct text principal = coord_principal(rest->registry->log, rest->in->user);
    return catalog->bytes < CATALOG_BYTES_MAX ||
           holders_admit(&catalog->holders, principal, 1, catalog->bytes, CATALOG_BYTES_MAX,
                         CATALOG_RESERVE) ||
           rest_fail(rest, REST_STORE_FAILED,
                     "The schema registry has used up its %d MiB: delete subjects permanently",
                     CATALOG_BYTES_MAX >> 20);
}

/* ---- answering --------------------------------------------------------------------------------*/

static void rest_free(struct rest *rest)
{
    view_clear(&rest->view);
    coord_batch_release(&rest->batch);
    buf_release(&rest->body);
    arena_release(&rest->arena);
    free(rest);
}

void rest_decline(struct coord_asked *call, enum kafka_error error)
{
    if (call->api == &coord_registry_rest) {
        coord_answer(call, &(struct registry_rest_response){ .error = (int16_t)error });
    } else {
        coord_answer(call, &(struct registry_verify_response){ .error = (int16_t)error });
    }
}

void rest_abort(struct rest *rest)
{
    rest_decline(rest->call, rest->has_appended ? KAFKA_REQUEST_TIMED_OUT : KAFKA_NOT_COORDINATOR);
    rest->registry = NULL;
    if (rest->in_job == NULL) {
        rest_free(rest);
    }
}

void rest_respond(struct rest *rest)
{
    int status = rest->error >= 1000 ? (int)rest->error / 100 : (int)rest->error;
    struct registry_rest_response response = {
        .status = (int16_t)(rest->error == REST_OK ? 200 : status),
        .body = buf_bytes(&rest->body),
        .cursor = rest->cursor,
    };
    if (rest->in != NULL) {
        rest_describe_change(rest, &response);
        coord_answer(rest->call, &response);
    } else if (rest->error == REST_OK) {
        coord_answer(rest->call, &rest->verified);
    } else {
        rest_decline(rest->call, KAFKA_COORDINATOR_LOAD_IN_PROGRESS);
    }
    rest_free(rest);
}

static void rest_committed(struct coord_wait *wait, enum kafka_error error)
{
    struct rest *rest = container_of(wait, struct rest, wait);
    if (error != KAFKA_NONE) {
        rest_abort(rest);
        return;
    }
    rest->registry->committed_end = max_i64(rest->registry->committed_end, rest->needs_end);
    ledger_respond(rest);
}

static void rest_finish(struct rest *rest)
{
    if (rest->needs_end == 0 || rest->has_appended) {
        rest->needs_end = rest->catalog->end;
    }
    rest->wait.done = rest_committed;
    if (rest->needs_end <= rest->registry->committed_end ||
        coord_wait(rest->registry->log, &rest->wait)) {
        rest_committed(&rest->wait, KAFKA_NONE);
    }
}

/* ---- steps ------------------------------------------------------------------------------------*/

/* Appends the batch, or fails the request. Returns false if the caller has to send the request
 * again, because this node no longer leads or its store is congested. */
static bool rest_append(struct rest *rest)
{
    struct registry *registry = rest->registry;
    const char *fault = registry_write_fault(registry, &rest->arena);
    coord_batch_attribute(&rest->batch, coord_principal(registry->log, rest->in->user));
    enum kafka_error error =
        fault == NULL ? coord_try_append(registry->log, &rest->batch) : KAFKA_NONE;
    uint32_t suppressed;

    check(rest->lane == &registry->lanes[LANE_WRITE]);
    if (error == KAFKA_COORDINATOR_NOT_AVAILABLE) {
        fault = "too few replicas are in sync, or the disk is full: see chronikctl status";
    }
    if (fault != NULL) {
        rest_fail(rest, REST_STORE_FAILED, "Cannot write to the topic _schemas: %s", fault);
        rest->needs_end = registry->committed_end;
        if (diag_allow(&registry->refusal_limit, loop_now_ns(registry->log->loop),
                       REST_LOG_AGAIN_S * NS_PER_S, &suppressed)) {
            diag_warn(registry->log->diag, DIAG_COORD,
                      "the schema registry cannot write to its topic: %s topic=%s not_shown=%u",
                      fault, registry_topic.name, suppressed);
        }
    } else if (error == KAFKA_UNKNOWN_SERVER_ERROR) {
        rest_fail(rest, REST_SCHEMA_TOO_LARGE,
                  "The schema is too large: %zu bytes exceed max.message.bytes of _schemas",
                  rest->batch.bytes);
    } else if (error == KAFKA_NONE) {
        rest->has_appended = true;
    } else {
        return false;
    }
    return true;
}

void rest_offload(struct rest *rest, rest_step *work, rest_step *next)
{
    check(rest->lane != &rest->registry->lanes[LANE_READ] && rest->batch.n == 0);
    rest->in_job = work;
    rest->next = next;
}

static void rest_job_run(struct job *job)
{
    struct rest *rest = container_of(job, struct rest, job);
    rest->in_job(rest);
}

static void rest_job_done(struct job *job)
{
    struct rest *rest = container_of(job, struct rest, job);
    rest->in_job = NULL;
    if (rest->registry != NULL) {
        loop_defer(rest->registry->log->loop, LOOP_ADVANCE, &rest->lane->task);
    } else {
        rest_free(rest);
    }
}

/* Runs the next step, if there is one. Returns false if the request has to be declined. */
static bool rest_run_step(struct rest *rest)
{
    struct coord_log *log = rest->registry->log;
    rest_step *step = rest->next;
    bool is_late = rest->start_by_ns != 0 && loop_now_ns(log->loop) > rest->start_by_ns;
    if (is_late || !coord_is_active(log)) {
        return false;
    }
    rest->start_by_ns = 0;
    rest->next = NULL;
    if (rest->lane == &rest->registry->lanes[LANE_WRITE]) {
        registry_find_gap(rest->registry);
    }
    if (step != NULL && rest->error == REST_OK) {
        step(rest);
    }
    loop_spend(log->loop, REST_STEP_UNITS + rest->view.n_lookups + rest->body.len / KIB(1) +
                              rest->batch.bytes / REST_UNIT_BYTES +
                              rest->batch.n * REST_STEP_UNITS);
    bool goes_on = rest->batch.n == 0 || rest->error != REST_OK || rest_append(rest);
    coord_batch_release(&rest->batch);
    return goes_on;
}

/* ---- lanes ------------------------------------------------------------------------------------*/

static size_t rest_bytes(const struct rest *rest)
{
    return sizeof *rest + (rest->in != NULL ? rest->in->target.len + rest->in->body.len : 0);
}

static void lane_remove(struct lane *lane, struct rest *rest)
{
    list_remove(&rest->link);
    lane->n--;
    lane->bytes -= rest_bytes(rest);
}

/* A large schema costs a processor and the journal several milliseconds, and no quota applies. So a
 * series of such writes gets a limited rate, which leaves room for the producers. */
static void lane_pace(struct lane *lane, const struct rest *rest)
{
    enum { LARGE_BYTES = 64 << 10, NS_PER_BYTE = 100 };
    if (lane == &lane->registry->lanes[LANE_WRITE] && rest_bytes(rest) >= LARGE_BYTES &&
        rest->error != REST_FORBIDDEN) {
        timer_set_in(&lane->pause, rest_bytes(rest) * NS_PER_BYTE);
    }
}

static void lane_resume(struct timer *timer)
{
    loop_defer(timer->loop, LOOP_ADVANCE, &container_of(timer, struct lane, pause)->task);
}

static void lane_run(struct loop_task *task)
{
    struct lane *lane = container_of(task, struct lane, task);
    struct loop *loop = lane->registry->log->loop;
    while (lane->n > 0 && !timer_is_set(&lane->pause)) {
        struct rest *rest = container_of(list_first(&lane->requests), struct rest, link);
        check(rest->in_job == NULL);
        if (!rest_run_step(rest)) {
            lane_remove(lane, rest);
            rest_abort(rest);
        } else if (rest->in_job != NULL) {
            job_start(loop, &rest->job, rest_job_run, rest_job_done);
            return;
        } else if (rest->next == NULL) {
            lane_pace(lane, rest);
            lane_remove(lane, rest);
            rest_finish(rest);
        }
        if (lane->n > 0 && loop_is_spent(loop)) {
            loop_defer(loop, LOOP_NEXT, task);
            return;
        }
    }
}

void lane_init(struct lane *lane, struct registry *registry)
{
    *lane = (struct lane){ .registry = registry };
    list_init(&lane->requests);
    loop_task_init(&lane->task, lane_run);
    timer_init(&lane->pause, registry->log->loop, lane_resume);
}

void lane_release(struct lane *lane)
{
    list_each (it, &lane->requests) {
        rest_abort(container_of(it, struct rest, link));
    }
    loop_task_cancel(&lane->task);
    timer_cancel(&lane->pause);
}

/* The sender gives up a call when another node leads, and repeats it there. A write that arrives
 * after the leadership has returned could therefore undo a later write. */
static bool rest_is_late(const struct rest *rest)
{
    return rest->in->leader_epoch >= 0 && rest->in->leader_epoch < rest->registry->log->epoch;
}

void registry_serve(struct registry *registry, const struct registry_authorizer *authorizer,
                    struct coord_asked *call)
{
    struct loop *loop = registry->log->loop;
    struct rest *rest = mem_alloc(sizeof *rest);
    *rest = (struct rest){
        .registry = registry,
        .catalog = &registry->catalog,
        .authorizer = authorizer,
        .call = call,
        .in = call->api == &coord_registry_rest ? call->question : NULL,
        .start_by_ns = loop_now_ns(loop) + LANE_WAIT_MS * NS_PER_MS,
        .next = rest_verify,
        .out = { .out = &rest->body },
    };
    arena_take(&rest->arena, &call->arena); /* a job may outlive the call */
    view_init(&rest->view, &registry->catalog);

    enum lane_kind kind = rest->in != NULL ? rest_route(rest) : rest_verify_lane(rest);
    if (kind == LANE_WRITE && rest->in != NULL && rest_is_late(rest)) {
        rest_abort(rest);
        return;
    }
    struct lane *lane = rest->lane = &registry->lanes[kind];
    uint64_t memory = budget_bytes(registry->log->accounts->memory_bytes, BUDGET_REGISTRY_QUEUES);
    if (lane->n >= (kind == LANE_READ ? LANE_READS_MAX : LANE_REQUESTS_MAX) ||
        lane->bytes >= memory / LANES) {
        rest_fail(rest, REST_BUSY, "%zu requests are waiting: try again later", lane->n);
    }
    if (rest->error != REST_OK) {
        rest_respond(rest);
        return;
    }
    list_push_back(&lane->requests, &rest->link);
    lane->bytes += rest_bytes(rest);
    if (lane->n++ == 0) {
        loop_defer(loop, LOOP_ADVANCE, &lane->task);
    }
}
