/* This node's requests to the controller.
 *
 * A request is copied, numbered and sent: straight into the queue if this node is the controller,
 * otherwise in a frame. The response says which items were rejected and which have led to commands.
 * The request is complete when the response has arrived and all those commands are applied here.
 *
 * What can go wrong: the controller changes, or a frame is lost. The request is then sent again;
 * the controller finds in its image what was already applied, and does not repeat it. Responses of
 * an earlier controller are discarded. */
#include "internal.h"

#include <chronik/wire/codec.h>

#include <errno.h>

enum { RETRY_MS = 500, SUCCESSOR_RETRY_MS = 20 };

static void requests_retry(struct timer *timer);
static void deadline_passed(struct timer *timer);

void meta_requests_init(struct meta *meta)
{
    list_init(&meta->requests.list);
    timer_init(&meta->requests.retry, meta->loop, requests_retry);
    meta->requests.next_sequence = 1;
}

/* ---- creating and ending ----------------------------------------------------------------------*/

/* Makes a deep copy by encoding and decoding. */
static void copy_message(struct meta_request *request, const void *message)
{
    const struct wire_api *api = meta_request_schema(request->kind);
    const struct wire_struct *s = api->request;
    struct meta_register_broker_request registration;

    if (request->kind == META_REGISTER_BROKER) {
        registration = *(const struct meta_register_broker_request *)message;
        if (registration.cluster_id.len == 0) {
            registration.cluster_id = text_of(request->meta->cluster_id);
        }
        message = &registration;
    }
    struct bytes encoded = message_encode(s, api->max_version, message, &request->arena);
    request->message = arena_zalloc(&request->arena, s->size);
    struct wire_error error =
        wire_decode(s, api->max_version, true, encoded, &request->arena, request->message, NULL);
    check(error.result == WIRE_OK);
}

struct meta_request *meta_ask(struct meta *meta, enum meta_request_kind kind, const void *message,
                              uint64_t deadline_ns, meta_done *done, void *arg)
{
    struct meta_request *request = mem_zalloc(sizeof *request);
    request->meta = meta;
    request->kind = kind;
    request->done = done;
    request->arg = arg;
    request->asked = -1;
    request->deadline_ns = deadline_ns;
    arena_init(&request->arena, 0);
    copy_message(request, message);
    size_t n = request->n_items = meta_request_items(kind, message);
    request->waits = arena_zalloc_array(&request->arena, n, sizeof *request->waits);
    request->seen = arena_zalloc_array(&request->arena, n, sizeof *request->seen);
    request->results = arena_zalloc_array(&request->arena, n, sizeof *request->results);
    request->sequence = meta->requests.next_sequence;
    meta->requests.next_sequence += (int64_t)n;
    meta->requests.n_made++;
    list_push_back(&meta->requests.list, &request->link);
    timer_init(&request->deadline, meta->loop, deadline_passed);
    timer_set_at(&request->deadline, deadline_ns);
    loop_defer(meta->loop, LOOP_ADVANCE, &meta->work);
    return request;
}

static void meta_request_drop(struct meta_request *request)
{
    meta_controller_forget(request->meta, request);
    list_remove(&request->link);
    timer_cancel(&request->deadline);
    arena_release(&request->arena);
    free(request);
}

void meta_cancel(struct meta *meta, struct meta_request *request)
{
    check(request->meta == meta);
    meta_request_drop(request);
}

static void meta_request_time_out(struct meta_request *request)
{
    meta_done *done = request->done;
    void *arg = request->arg;
    request->meta->requests.n_timed_out++;
    meta_request_drop(request);
    done(arg, KAFKA_REQUEST_TIMED_OUT, NULL);
}

static void deadline_passed(struct timer *timer)
{
    meta_request_time_out(container_of(timer, struct meta_request, deadline));
}

void meta_requests_end(struct meta *meta)
{
    struct list *first;
    timer_cancel(&meta->requests.retry);
    while ((first = list_first(&meta->requests.list)) != NULL) {
        meta_request_time_out(container_of(first, struct meta_request, link));
    }
}

/* ---- finding ----------------------------------------------------------------------------------*/

struct meta_request *meta_request_find(struct meta *meta, int64_t sequence)
{
    list_each (it, &meta->requests.list) {
        struct meta_request *r = container_of(it, struct meta_request, link);
        if (sequence >= r->sequence && sequence < r->sequence + (int64_t)r->n_items) {
            return r;
        }
    }
    return NULL;
}

struct command_id meta_request_id(const struct meta_request *request)
{
    struct meta *meta = request->meta;
    const struct list *first = list_first(&meta->requests.list);
    return (struct command_id){ .node = meta->node_id,
                                .incarnation = meta->incarnation,
                                .sequence = request->sequence,
                                .open = container_of(first, struct meta_request, link)->sequence };
}

/* ---- sending ----------------------------------------------------------------------------------*/

/* A successor ignores requests until it is elected, which usually takes some milliseconds. So the
 * intervals are short after a resignation, and double. */
static void requests_set_retry(struct meta *meta)
{
    uint64_t in_ns = RETRY_MS * NS_PER_MS;
    if (meta_controller(meta) < 0 && meta->queue.successor >= 0) {
        uint64_t resigned_for_ns = loop_now_ns(meta->loop) - meta->queue.resigned_ns;
        in_ns = min_u64(in_ns, max_u64(resigned_for_ns, SUCCESSOR_RETRY_MS * NS_PER_MS));
    }
    timer_set_in(&meta->requests.retry, in_ns);
}

/* Frames may be lost, so requests that stay unanswered are sent again. */
static void requests_retry(struct timer *timer)
{
    struct meta *meta = container_of(timer, struct meta, requests.retry);
    uint64_t before_ns = loop_now_ns(meta->loop) - RETRY_MS * NS_PER_MS / 2;
    list_each (it, &meta->requests.list) {
        struct meta_request *r = container_of(it, struct meta_request, link);
        if (r->response == NULL && (r->asked_ns < before_ns || meta_controller(meta) < 0)) {
            r->asked = -1;
        }
        if (r->response == NULL && !timer_is_set(&meta->requests.retry)) {
            requests_set_retry(meta);
        }
    }
    loop_defer(meta->loop, LOOP_ADVANCE, &meta->work);
}

void meta_requests_resend(struct meta *meta, int32_t peer)
{
    list_each (it, &meta->requests.list) {
        struct meta_request *r = container_of(it, struct meta_request, link);
        if (r->response == NULL && r->asked == peer) {
            r->asked = -1;
        }
    }
    loop_defer(meta->loop, LOOP_ADVANCE, &meta->work);
}

void meta_requests_reset(struct meta *meta)
{
    list_each (it, &meta->requests.list) {
        struct meta_request *r = container_of(it, struct meta_request, link);
        r->response = NULL;
        r->unsupported = false;
        r->asked = -1;
    }
}

/* ---- responses and results --------------------------------------------------------------------*/

void meta_request_answer(struct meta_request *request, void *response, const bool *waits)
{
    request->response = response;
    memcpy(request->waits, waits, request->n_items * sizeof *waits);
    loop_defer(request->meta->loop, LOOP_ADVANCE, &request->meta->work);
}

void meta_request_refuse(struct meta_request *request)
{
    request->unsupported = true;
    loop_defer(request->meta->loop, LOOP_ADVANCE, &request->meta->work);
}

void meta_was_removed(struct meta *meta)
{
    list_each (it, &meta->requests.list) {
        struct meta_request *r = container_of(it, struct meta_request, link);
        const struct meta_remove_broker_request *removal = r->message;
        if (r->kind == META_REMOVE_BROKER && removal->id == meta->node_id) {
            struct meta_remove_broker_response *done = arena_zalloc(&r->arena, sizeof *done);
            meta_request_answer(r, done, (const bool[]){ false });
        }
    }
}

static void note_result(struct meta_request *request, int64_t sequence, struct apply_result result)
{
    size_t item = (size_t)(sequence - request->sequence);
    if (result.error == KAFKA_NOT_CONTROLLER) {
        request->response = NULL; /* decided on another image: retry */
        request->asked = -1;
    } else if (!request->seen[item]) {
        request->seen[item] = true;
        request->results[item] = result;
    }
}

void meta_requests_applied(struct meta *meta, const struct command_id *id,
                           struct apply_result result)
{
    struct meta_request *request = meta_request_find(meta, id->sequence);
    if (request != NULL) {
        note_result(request, id->sequence, result);
    }
}

void meta_requests_restored(struct meta *meta)
{
    list_each (it, &meta->requests.list) {
        struct meta_request *r = container_of(it, struct meta_request, link);
        for (size_t i = 0; i < r->n_items; i++) {
            struct command_id id = meta_request_id(r);
            struct apply_result result;
            id.sequence = r->sequence + (int64_t)i;
            if (image_find_result(meta->image, &id, &result)) {
                note_result(r, id.sequence, result);
            }
        }
    }
}

static bool is_complete(const struct meta_request *request)
{
    for (size_t i = 0; request->response != NULL && i < request->n_items; i++) {
        if (request->waits[i] && !request->seen[i]) {
            return false;
        }
    }
    return request->response != NULL || request->unsupported;
}

static bool is_accepted_registration(const struct meta_request *request)
{
    const struct meta_register_broker_response *r = request->response;
    return request->kind == META_REGISTER_BROKER && r != NULL && r->error == KAFKA_NONE;
}

bool meta_registration_is_accepted(struct meta *meta)
{
    list_each (it, &meta->requests.list) {
        if (is_accepted_registration(container_of(it, struct meta_request, link))) {
            return true;
        }
    }
    return false;
}

/* The controller may respond to a duplicate registration that is not applied here yet. In an image
 * that has diverged, a registration does not count. */
static bool is_applied_here(const struct meta *meta, const struct meta_request *request)
{
    const struct meta_register_broker_response *r = request->response;
    if (!is_accepted_registration(request)) {
        return true;
    }
    if (meta->observer.n_discarded > 0 &&
        (!meta->divergence.is_compared || meta_broker_epoch(meta) < 0)) {
        return false;
    }
    return !meta->divergence.is_found && (request->waits[0] || meta_broker_epoch(meta) == r->epoch);
}

static void complete(struct meta *meta, struct meta_request *request)
{
    enum kafka_error error = request->unsupported ? KAFKA_UNSUPPORTED_VERSION : KAFKA_NONE;
    for (size_t i = 0; i < request->n_items && error == KAFKA_NONE; i++) {
        if (request->waits[i]) {
            meta_response_set_result(request->kind, request->response, i, request->results[i]);
        }
    }
    if (request->kind == META_REGISTER_BROKER && error == KAFKA_NONE) {
        /* The registration completes when it is applied here. From then on this node's image is as
         * new as the cluster's was at that moment, and changes are reported. */
        struct meta_register_broker_response *r = request->response;
        if (r->error == KAFKA_NONE) {
            r->cluster_id = text_of(image_cluster_id(meta->image));
            meta->caught_up = true;
            image_listen(meta->image, &meta->events->changes, meta->arg);
        }
    }
    /* Unlinked first: the callback may make requests, cancel them, or close the metadata. */
    meta_controller_forget(meta, request);
    list_remove(&request->link);
    timer_cancel(&request->deadline);
    request->done(request->arg, error, error == KAFKA_NONE ? request->response : NULL);
    arena_release(&request->arena);
    free(request);
}

static struct meta_request *find_complete(struct meta *meta)
{
    list_each (it, &meta->requests.list) {
        struct meta_request *r = container_of(it, struct meta_request, link);
        if (is_complete(r) && is_applied_here(meta, r)) {
            return r;
        }
    }
    return NULL;
}

/* Returns the node to ask, or -1. A controller that has resigned because its disk hangs cannot
 * store the next term, so it never learns of its successor's election. It still has to ask to be
 * fenced, or the successor waits for a session. Later requests would only make the node count as
 * alive, and keep it a voter. A node that does not lead ignores the request. */
static int32_t meta_request_receiver(const struct meta_request *request)
{
    const struct meta_broker_state_request *state = request->message;
    const struct meta *meta = request->meta;
    if (meta_controller(meta) < 0 && request->kind == META_BROKER_STATE && state->fenced &&
        meta_peer(meta, meta->queue.successor) != NULL &&
        loop_now_ns(meta->loop) < meta->queue.resigned_ns + meta->liveness.session_ns) {
        return meta->queue.successor;
    }
    return meta_controller(meta);
}

void meta_requests_work(struct meta *meta)
{
    struct meta_request *done;
    while (meta_runs(meta) && (done = find_complete(meta)) != NULL) {
        complete(meta, done);
    }
    list_each (it, &meta->requests.list) {
        struct meta_request *r = container_of(it, struct meta_request, link);
        int32_t controller = meta_request_receiver(r);
        if (meta_runs(meta) && controller >= 0 && r->response == NULL && r->asked != controller) {
            r->asked = controller;
            r->asked_ns = loop_now_ns(meta->loop);
            if (controller == meta->node_id) {
                meta_controller_enqueue_local(meta, r);
            } else if (!meta_send_request(meta, controller, r)) {
                meta_request_refuse(r);
            } else if (!timer_is_set(&meta->requests.retry) || meta_controller(meta) < 0) {
                requests_set_retry(meta);
            }
        }
    }
}
