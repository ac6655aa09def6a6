/* ShareAcknowledge (key 79): accepts, releases, rejects or renews acquired records (KIP-932).
 *
 * Each partition's acknowledgements count all or not at all, and are answered when the share
 * coordinator has committed them. Epoch -1 then closes the session, which releases all other
 * records of the member.
 *
 * Version notes: 2 adds renewals, and the lock duration in the response (KIP-1222). */
#include "share_ack.h"

/* ---- the response -----------------------------------------------------------------------------*/

/* Adds the next result; adjacent ones of a topic share its element. */
static bool share_acknowledge_write(struct request *request)
{
    struct share_call *call = request->state;
    struct share_acknowledge_response *reply = request->reply;
    struct share_acknowledge_response_partition *out = call->partitions;
    const struct share_result *result = call->result;
    if (result == NULL) {
        return false;
    }
    if (reply->n_topics == 0 ||
        !uuid_equal(&reply->topics[reply->n_topics - 1].topic_id, &result->topic_id)) {
        reply->topics[reply->n_topics++] =
            (struct share_acknowledge_response_topic){ .topic_id = result->topic_id,
                                                       .partitions = out };
    }
    reply->topics[reply->n_topics - 1].n_partitions++;
    const struct image_partition *now = share_call_leader(call, result, result->ack_error);
    *out = (struct share_acknowledge_response_partition){
        .partition_index = result->partition,
        .error = (int16_t)result->ack_error,
        .current_leader = { now != NULL ? now->leader : -1, now != NULL ? now->leader_epoch : -1 },
    };
    call->partitions = out + 1;
    call->result = result->next;
    return call->result != NULL;
}

static void share_acknowledge_end(struct request *request)
{
    struct share_call *call = request->state;
    struct share_acknowledge_response *reply = request->reply;
    reply->node_endpoints =
        request_items(request, (size_t)call->n_leaders, share_acknowledge_response_node_endpoint);
    reply->n_node_endpoints = call->n_leaders;
    for (int32_t i = 0; i < call->n_leaders; i++) {
        const struct api_node *at = &call->nodes[i];
        reply->node_endpoints[i] = (struct share_acknowledge_response_node_endpoint){
            .node_id = call->leaders[i], .host = at->host, .port = at->port, .rack = at->rack
        };
    }
    share_request_end(&call->share);
    request_reply(request);
}

static void share_acknowledge_done(struct share_request *share)
{
    struct share_call *call = container_of(share, struct share_call, share);
    struct request *request = call->request;
    struct share_acknowledge_response *reply = request->reply;
    reply->error = (int16_t)share->error;
    reply->acquisition_lock_timeout_ms = share->lock_duration_ms;
    if (share->error == KAFKA_NONE && request->conn != NULL && share->n_results > 0) {
        call->result = share->results;
        reply->topics = arena_alloc_array(&request->arena, share->n_results, sizeof *reply->topics);
        call->partitions = arena_alloc_array(&request->arena, share->n_results,
                                             sizeof(struct share_acknowledge_response_partition));
    }
    api_while(request, share_acknowledge_write, share_acknowledge_end);
}

/* ---- the request ------------------------------------------------------------------------------*/

static void share_acknowledge_partition(struct request *request, const struct uuid *topic_id,
                                        const struct share_acknowledge_request_partition *from)
{
    const struct share_acknowledge_request *in = request->body;
    struct share_call *call = request->state;
    size_t n = (size_t)from->n_acknowledgement_batches;
    struct share_result *result =
        share_request_add(&call->share, topic_id, from->partition_index, false);
    if (result == NULL) {
        return;
    }
    if (n > SHARE_ACKS_MAX) {
        result->ack_error = KAFKA_INVALID_REQUEST;
        return;
    }
    struct share_ack *acks = request_alloc(request, n, sizeof *acks);
    for (size_t i = 0; i < n; i++) {
        const struct share_acknowledge_request_acknowledgement_batch *b =
            &from->acknowledgement_batches[i];
        acks[i] = (struct share_ack){ b->first_offset, b->last_offset, b->acknowledge_types,
                                      b->n_acknowledge_types };
    }
    share_request_acknowledge(result, &(const struct share_acks){ acks, n, in->is_renew_ack });
}

/* Applies the next partition of the request. */
static bool share_acknowledge_read(struct request *request)
{
    const struct share_acknowledge_request *in = request->body;
    struct share_call *call = request->state;
    if (call->topic < in->n_topics) {
        const struct share_acknowledge_request_topic *topic = &in->topics[call->topic];
        if (topic->n_partitions > 0) {
            share_acknowledge_partition(request, &topic->topic_id,
                                        &topic->partitions[call->partition]);
        }
        share_call_step(call, topic->n_partitions);
    }
    return call->topic < in->n_topics && call->share.error == KAFKA_NONE;
}

void handle_share_acknowledge(struct request *request)
{
    const struct share_acknowledge_request *in = request->body;
    struct share_acknowledge_response *reply = request->reply;
    enum kafka_error error =
        share_call_check(request, in->group_id, in->member_id, &reply->error_message);
    int64_t n_items = in->n_topics;
    for (int32_t t = 0; t < in->n_topics && n_items <= SHARE_ITEMS_MAX; t++) {
        n_items += in->topics[t].n_partitions;
    }
    if (error == KAFKA_NONE && in->share_session_epoch == SHARE_EPOCH_OPEN) {
        error = KAFKA_INVALID_SHARE_SESSION_EPOCH;
    } else if (error == KAFKA_NONE && n_items > SHARE_ITEMS_MAX) {
        error = KAFKA_INVALID_REQUEST;
        reply->error_message = text_of(SHARE_ITEMS_MESSAGE);
    }
    if (error != KAFKA_NONE) {
        reply->error = (int16_t)error;
        request_reply(request);
        return;
    }
    struct share_call *call =
        share_call_new(request, in->group_id, in->member_id, in->share_session_epoch);
    call->share.done = share_acknowledge_done;
    share_request_begin(request->api->coord, &call->share);
    api_while(request, share_acknowledge_read, share_call_run);
}
