/* AddPartitionsToTxn (key 24): partitions become part of a producer's transaction, before it writes
 * to them.
 *
 * All or none: where the client may not write to one of them, or one does not exist, the others get
 * OPERATION_NOT_ATTEMPTED.
 *
 * Version notes: below 2 PRODUCER_FENCED is told as INVALID_PRODUCER_EPOCH. From 4 on the request
 * is for brokers, has several transactions, and may only ask whether partitions are part of one.
 * (The nodes of this cluster ask each other otherwise: src/coord/schema/question.api.) */
#include "handlers.h"

#define ADDING struct add_partitions_to_txn_request_transaction
#define RESULT struct add_partitions_to_txn_response_transaction_result

struct add_state {
    struct request *request;
    size_t n_waiting;
};

struct adding {
    struct txn_call call;
    struct add_state *state;
    RESULT *result;
};

static void add_answer(struct add_state *state)
{
    struct request *request = state->request;
    struct add_partitions_to_txn_response *out = request->reply;
    if (request->header.api_version < 4) {
        out->results_by_topic_v3_and_below = out->results_by_transaction->topic_results;
        out->n_results_by_topic_v3_and_below = out->results_by_transaction->n_topic_results;
        out->n_results_by_transaction = 0;
    }
    request_reply(request);
}

static void adding_done(struct txn_call *call, enum kafka_error error)
{
    struct adding *adding = container_of(call, struct adding, call);
    struct add_state *state = adding->state;
    size_t n = 0;
    for (int32_t t = 0; t < adding->result->n_topic_results; t++) {
        struct add_partitions_to_txn_response_topic_result *topic =
            &adding->result->topic_results[t];
        for (int32_t i = 0; i < topic->n_results_by_partition; i++, n++) {
            enum kafka_error own = error == KAFKA_NONE && call->kind == TXN_CALL_VERIFY
                                       ? (enum kafka_error)call->errors[n]
                                       : error;
            topic->results_by_partition[i].partition_error =
                (int16_t)txn_error_for(state->request, own, 2);
        }
    }
    if (--state->n_waiting == 0) {
        add_answer(state);
    }
}

/* Mirrors the topics, and collects their partitions. False: some of them cannot be added, each has
 * its error. */
static bool add_collect(struct request *request, const ADDING *in, RESULT *out,
                        struct txn_place *places, size_t *ret_n)
{
    bool ok = true;
    out->transactional_id = in->transactional_id;
    out->n_topic_results = in->n_topics;
    out->topic_results =
        request_items(request, (size_t)in->n_topics, add_partitions_to_txn_response_topic_result);
    for (int32_t t = 0; t < in->n_topics; t++) {
        struct text name = in->topics[t].name;
        struct add_partitions_to_txn_response_topic_result *to = &out->topic_results[t];
        enum kafka_error error, refused = KAFKA_NONE;
        if (request->header.api_version < 4) {
            refused = authorize(request, ACL_TOPIC, name, ACL_WRITE);
        }
        const struct image_topic *topic = api_topic(request->api, NULL, name, &error);
        to->name = name;
        to->n_results_by_partition = in->topics[t].n_partitions;
        to->results_by_partition = request_items(request, (size_t)in->topics[t].n_partitions,
                                                 add_partitions_to_txn_response_partition_result);
        for (int32_t i = 0; i < in->topics[t].n_partitions; i++) {
            int32_t index = in->topics[t].partitions[i];
            if (refused != KAFKA_NONE) {
                error = refused;
            } else if (topic == NULL || index < 0 || index >= topic->n_partitions) {
                error = KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
            } else {
                error = topic_kind_check(topic_kind_of(topic), TOPIC_OP_ADD_TO_TXN);
            }
            to->results_by_partition[i].partition_index = index;
            to->results_by_partition[i].partition_error = (int16_t)error;
            ok = ok && error == KAFKA_NONE;
            places[(*ret_n)++] = (struct txn_place){ .topic = name, .partition = index };
        }
    }
    return ok;
}

static void mark_not_attempted(RESULT *result)
{
    for (int32_t t = 0; t < result->n_topic_results; t++) {
        struct add_partitions_to_txn_response_topic_result *topic = &result->topic_results[t];
        for (int32_t i = 0; i < topic->n_results_by_partition; i++) {
            if (topic->results_by_partition[i].partition_error == KAFKA_NONE) {
                topic->results_by_partition[i].partition_error = KAFKA_OPERATION_NOT_ATTEMPTED;
            }
        }
    }
}

static void add_one(struct add_state *state, const ADDING *in, RESULT *result)
{
    struct request *request = state->request;
    struct adding *adding = request_alloc(request, 1, sizeof *adding);

    size_t most = 0;
    for (int32_t t = 0; t < in->n_topics; t++) {
        most += (size_t)in->topics[t].n_partitions;
    }
    size_t n = 0;

    struct txn_place *places = request_alloc(request, most, sizeof *places);
    bool ok = add_collect(request, in, result, places, &n);
    enum kafka_error error = KAFKA_NONE;
    if (request->header.api_version < 4) {
        error = authorize(request, ACL_TRANSACTIONAL_ID, in->transactional_id, ACL_WRITE);
    }
    bool may = error == KAFKA_NONE;
    struct transactions *t = may ? coord_state_if_sure(request->api->coord, COORD_TRANSACTIONS,
                                                       in->transactional_id, &error)
                                 : NULL;
    adding->state = state;
    adding->result = result;
    adding->call = (struct txn_call){
        .kind = in->verify_only ? TXN_CALL_VERIFY : TXN_CALL_ADD,
        .id = in->transactional_id,
        .producer_id = in->producer_id,
        .producer_epoch = in->producer_epoch,
        .places = places,
        .n_places = n,
        .since_ns = request->since_ns,
        .image_index = image_index(meta_image(request->api->meta)),
        .errors = request_alloc(request, most, sizeof(int16_t)),
        .done = adding_done,
    };
    if (may && !ok) {
        mark_not_attempted(result);
        if (--state->n_waiting == 0) {
            add_answer(state);
        }
    } else if (t != NULL) {
        transactions_call(t, &adding->call);
    } else {
        adding_done(&adding->call, error);
    }
}

void handle_add_partitions_to_txn(struct request *request)
{
    const struct add_partitions_to_txn_request *in = request->body;
    struct add_partitions_to_txn_response *out = request->reply;
    struct add_state *state = request_alloc(request, 1, sizeof *state);
    bool old = request->header.api_version < 4;
    const ADDING of_old = {
        .transactional_id = in->v3_and_below_transactional_id,
        .producer_id = in->v3_and_below_producer_id,
        .producer_epoch = in->v3_and_below_producer_epoch,
        .topics = in->v3_and_below_topics,
        .n_topics = in->n_v3_and_below_topics,
    };
    int32_t n = old ? 1 : in->n_transactions;
    enum kafka_error refused = old ? KAFKA_NONE : authorize_cluster(request, ACL_CLUSTER_ACTION);
    state->request = request;
    state->n_waiting = (size_t)n + 1;
    if (refused != KAFKA_NONE) {
        out->error = (int16_t)refused;
        request_reply(request);
        return;
    }
    out->n_results_by_transaction = n;
    out->results_by_transaction =
        request_items(request, (size_t)n, add_partitions_to_txn_response_transaction_result);
    for (int32_t i = 0; i < n; i++) {
        add_one(state, old ? &of_old : &in->transactions[i], &out->results_by_transaction[i]);
    }
    if (--state->n_waiting == 0) {
        add_answer(state);
    }
}
