/* DescribeTransactions (key 65): where transactional ids stand; asked of their coordinator. Topics
 * that the client may not describe are left out. */
#include "handlers.h"

static void put_txn_topics(struct request *request,
                           struct describe_transactions_response_transaction_state *to,
                           const struct txn_place *places, size_t n)
{
    int32_t *partitions = request_alloc(request, n, sizeof *partitions);
    to->topics = request_items(request, n, describe_transactions_response_topic);
    for (size_t i = 0; i < n; i++) {
        struct describe_transactions_response_topic *last =
            to->n_topics > 0 ? &to->topics[to->n_topics - 1] : NULL;
        if (last == NULL || !text_equal(last->topic, places[i].topic)) {
            if (!permits(request, ACL_TOPIC, places[i].topic, ACL_DESCRIBE)) {
                continue;
            }
            last = &to->topics[to->n_topics++];
            last->topic = places[i].topic;
            last->partitions = &partitions[i];
        }
        last->partitions[last->n_partitions++] = places[i].partition;
    }
}

static void describe_transaction(struct request *request, struct text id,
                                 struct describe_transactions_response_transaction_state *to)
{
    enum kafka_error error;
    struct txn_listing listing;
    struct txn_place *places;
    const struct transactions *t = api_transactions(request, id, ACL_DESCRIBE, &error);
    to->transactional_id = id;
    if (t != NULL && !transactions_describe(t, id, &request->arena, &listing, &places)) {
        error = KAFKA_TRANSACTIONAL_ID_NOT_FOUND;
    }
    to->error = (int16_t)error;
    if (t != NULL && error == KAFKA_NONE) {
        to->transaction_state = text_of(listing.state);
        to->transaction_timeout_ms = listing.timeout_ms;
        to->transaction_start_time_ms = listing.start_ms;
        to->producer_id = listing.producer_id;
        to->producer_epoch = listing.producer_epoch;
        put_txn_topics(request, to, places, listing.n_places);
    }
}

void handle_describe_transactions(struct request *request)
{
    const struct describe_transactions_request *in = request->body;
    struct describe_transactions_response *out = request->reply;
    out->n_transaction_states = in->n_transactional_ids;
    out->transaction_states = request_items(request, (size_t)in->n_transactional_ids,
                                            describe_transactions_response_transaction_state);
    for (int32_t i = 0; i < in->n_transactional_ids; i++) {
        if (api_reply_is_full(request)) {
            out->transaction_states[i].transactional_id = in->transactional_ids[i];
            out->transaction_states[i].error = KAFKA_POLICY_VIOLATION;
        } else {
            describe_transaction(request, in->transactional_ids[i], &out->transaction_states[i]);
        }
    }
    request_reply(request);
}
