/* ShareFetch (key 78): acknowledges records of a share group, then acquires others (KIP-932).
 *
 * The partitions of the request join the member's session, and forgotten ones leave it. The
 * response has the partitions that the request named, and those with records or an error. Records
 * come as whole batches of the log, without a copy; `acquired_records` says which are the member's.
 * Request and response each take as many turns of the loop as their partitions need.
 *
 * Version notes: 2 adds exact record limits (KIP-1206) and renewals (KIP-1222). */
#include "share_ack.h"

enum {
    SHARE_MODE_RECORD_LIMIT = 1,
    SHARE_WAIT_MS_MAX = 3600000,
};

/* ---- the response -----------------------------------------------------------------------------*/

static void share_fetch_fill_records(struct request *request, struct share_result *result,
                                     struct share_fetch_response_partition *out)
{
    struct topic_replicas *topic = replicas_topic_by_id(request->api->replicas, &result->topic_id);
    if (topic != NULL) {
        topic->traffic.bytes_out += result->batches.len;
        topic->traffic.fetch_requests++;
        connection_note_read(request, topic, result->batches.len);
    }
    out->acquired_records =
        request_items(request, result->n_acquired, share_fetch_response_acquired_record);
    out->n_acquired_records = (int32_t)result->n_acquired;
    for (size_t i = 0; i < result->n_acquired; i++) {
        const struct share_acquired *range = &result->acquired[i];
        out->acquired_records[i] =
            (struct share_fetch_response_acquired_record){ range->first, range->last,
                                                           range->delivery_count };
    }
    out->records.chain = request_chain(request);
    chain_append(out->records.chain, &result->batches);
}

static void share_fetch_fill(struct request *request, struct share_result *result,
                             struct share_fetch_response_leader leader, void *partition)
{
    struct share_fetch_response_partition *out = partition;
    *out = share_fetch_response_partition_default;
    out->partition_index = result->partition;
    out->error = (int16_t)result->error;
    out->acknowledge_error = (int16_t)result->ack_error;
    out->current_leader = leader;
    out->records.view = bytes_of("", 0);
    if (result->n_acquired > 0) {
        share_fetch_fill_records(request, result, out);
    }
}

static const struct share_wire SHARE_FETCH_WIRE = { sizeof(struct share_fetch_response_partition),
                                                    share_fetch_fill };

/* ---- the request ------------------------------------------------------------------------------*/

/* Applies the next item of the request: those of `topics`, then the forgotten ones. */
static bool share_fetch_read(struct request *request)
{
    const struct share_fetch_request *in = request->body;
    struct share_call *call = request->state;
    if (call->topic < in->n_topics) {
        const struct share_fetch_request_topic *topic = &in->topics[call->topic];
        if (topic->n_partitions > 0) {
            const struct share_fetch_request_partition *from = &topic->partitions[call->partition];
            struct share_result *result =
                share_request_add(&call->share, &topic->topic_id, from->partition_index, true);
            if (result != NULL && from->n_acknowledgement_batches > 0) {
                share_call_acknowledge(request, result, from->acknowledgement_batches,
                                       from->n_acknowledgement_batches, in->is_renew_ack);
            }
        }
        share_call_step(call, topic->n_partitions);
    } else if (call->topic - in->n_topics < in->n_forgotten_topics) {
        const struct share_fetch_request_forgotten_topic *topic =
            &in->forgotten_topics[call->topic - in->n_topics];
        if (topic->n_partitions > 0) {
            share_request_forget(&call->share, &topic->topic_id,
                                 topic->partitions[call->partition]);
        }
        share_call_step(call, topic->n_partitions);
    }
    return call->topic - in->n_topics < in->n_forgotten_topics && call->share.error == KAFKA_NONE;
}

/* Returns what is wrong with the request as a whole, or NULL. */
static const char *share_fetch_fault(const struct share_fetch_request *in)
{
    int64_t n_items = (int64_t)in->n_topics + in->n_forgotten_topics;
    for (int32_t t = 0; t < in->n_forgotten_topics && n_items <= SHARE_ITEMS_MAX; t++) {
        n_items += in->forgotten_topics[t].n_partitions;
    }
    for (int32_t t = 0; t < in->n_topics && n_items <= SHARE_ITEMS_MAX; t++) {
        const struct share_fetch_request_topic *topic = &in->topics[t];
        n_items += topic->n_partitions;
        bool opens = in->share_session_epoch == SHARE_EPOCH_OPEN && n_items <= SHARE_ITEMS_MAX;
        for (int32_t p = 0; opens && p < topic->n_partitions; p++) {
            if (topic->partitions[p].n_acknowledgement_batches > 0) {
                return "A request that opens a session cannot acknowledge records.";
            }
        }
    }
    if (n_items > SHARE_ITEMS_MAX) {
        return SHARE_ITEMS_MESSAGE;
    }
    if (in->share_acquire_mode < 0 || in->share_acquire_mode > SHARE_MODE_RECORD_LIMIT) {
        return "The acquire mode must be 0 or 1.";
    }
    if (in->is_renew_ack && (in->max_wait_ms | in->min_bytes | in->max_bytes | in->max_records)) {
        return "A request that renews locks must have 0 for its wait, bytes and records.";
    }
    return NULL;
}

static void share_fetch_note_poll(void *arg, const struct uuid *topic_id)
{
    connection_note_poll(arg, topic_id);
}

static void share_fetch_run(struct request *request)
{
    struct share_call *call = request->state;
    uint64_t *place = connection_poll_cursor(request);
    if (place != NULL) {
        share_request_scan(&call->share, place, CONNECTION_POLLED_MAX, share_fetch_note_poll,
                           request);
    }
    share_call_run(request);
}

void handle_share_fetch(struct request *request)
{
    const struct share_fetch_request *in = request->body;
    struct share_fetch_response *reply = request->reply;
    struct api *api = request->api;
    enum kafka_error error =
        share_call_check(request, in->group_id, in->member_id, &reply->error_message);
    const char *fault = error == KAFKA_NONE ? share_fetch_fault(in) : NULL;
    if (fault != NULL) {
        error = KAFKA_INVALID_REQUEST;
        reply->error_message = text_of(fault);
    }
    if (error != KAFKA_NONE) {
        reply->error = (int16_t)error;
        request_reply(request);
        return;
    }
    struct share_call *call = share_call_new(request, &SHARE_FETCH_WIRE, in->group_id,
                                             in->member_id, in->share_session_epoch);
    struct share_request *share = &call->share;
    bool acquires = in->share_session_epoch != SHARE_EPOCH_CLOSE && in->max_bytes > 0;
    share->max_records = acquires ? in->max_records : 0;
    share->exact = in->share_acquire_mode == SHARE_MODE_RECORD_LIMIT;
    share->batch_size = in->batch_size > 0 ? in->batch_size : INT64_MAX;
    share->min_bytes = (uint64_t)max_i64(in->min_bytes, 0);
    share->max_bytes = min_u64((uint64_t)max_i64(in->max_bytes, 0), api->fetch_bytes_max);
    if (request->reply_bytes_max > 0) {
        share->max_bytes = min_u64(share->max_bytes, request->reply_bytes_max);
    }
    share->wait_ns = ms_to_ns(min_i64(in->max_wait_ms, SHARE_WAIT_MS_MAX));
    if (request->login != NULL && request->login->ends_ns != 0) { /* no wait beyond the login */
        uint64_t ends_ns = request->login->ends_ns;
        share->wait_ns =
            min_u64(share->wait_ns, ends_ns - min_u64(loop_now_ns(api->loop), ends_ns));
    }
    share_request_begin(api->coord, share);
    api_while(request, share_fetch_read, share_fetch_run);
}
