/* ShareAcknowledge (key 79): accepts, releases, rejects or renews acquired records (KIP-932).
 *
 * Each partition's acknowledgements count all or not at all, and are answered when the share
 * coordinator has committed them. Epoch -1 then closes the session, which releases all other
 * records of the member.
 *
 * Version notes: 2 adds renewals, and the lock duration in the response (KIP-1222). */
#include "share_ack.h"

static void share_acknowledge_fill(struct request *request, struct share_result *result,
                                   struct share_fetch_response_leader leader, void *partition)
{
    struct share_acknowledge_response_partition *out = partition;
    (void)request;
    *out = (struct share_acknowledge_response_partition){
        .partition_index = result->partition,
        .error = (int16_t)result->ack_error,
        .current_leader = { leader.leader_id, leader.leader_epoch },
    };
}

static const struct share_wire SHARE_ACKNOWLEDGE_WIRE = {
    sizeof(struct share_acknowledge_response_partition), share_acknowledge_fill
};

/* Applies the next partition of the request. */
static bool share_acknowledge_read(struct request *request)
{
    const struct share_acknowledge_request *in = request->body;
    struct share_call *call = request->state;
    if (call->topic < in->n_topics) {
        const struct share_acknowledge_request_topic *topic = &in->topics[call->topic];
        if (topic->n_partitions > 0) {
            const struct share_acknowledge_request_partition *from =
                &topic->partitions[call->partition];
            struct share_result *result =
                share_request_add(&call->share, &topic->topic_id, from->partition_index, false);
            if (result != NULL) {
                share_call_acknowledge(request, result, from->acknowledgement_batches,
                                       from->n_acknowledgement_batches, in->is_renew_ack);
            }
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
    struct share_call *call = share_call_new(request, &SHARE_ACKNOWLEDGE_WIRE, in->group_id,
                                             in->member_id, in->share_session_epoch);
    share_request_begin(request->api->coord, &call->share);
    api_while(request, share_acknowledge_read, share_call_run);
}
