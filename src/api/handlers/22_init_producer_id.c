/* InitProducerId (key 22): id and epoch of a producer.
 *
 * Without a transactional id each call gives a new id with epoch 0, whatever id the client had
 * before: an idempotent producer raises its epoch by itself (KIP-360). A transactional id has its
 * coordinator, which raises the epoch, so that earlier producers of this name are fenced, and
 * aborts what they have left open.
 *
 * Version notes: a producer names its present id and epoch from 3 on; below 4 PRODUCER_FENCED is
 * told as INVALID_PRODUCER_EPOCH. */
#include "handlers.h"

#include <chronik/api/send_away.h>

struct init_state {
    struct producer_id_wait wait;
    struct txn_call call;
    struct request *request;
};

static void producer_id_answer(struct request *request, enum kafka_error error, int64_t id,
                               int16_t epoch)
{
    struct init_producer_id_response *out = request->reply;
    bool ok = error == KAFKA_NONE;
    out->error = (int16_t)txn_error_for(request, error, 4);
    out->producer_id = ok ? id : -1;
    out->producer_epoch = ok ? epoch : -1;
    request_finish(request, ok ? REQUEST_REPLY : send_away_coordinator_outcome(request));
}

static void producer_id_refuse(struct request *request, enum kafka_error error)
{
    producer_id_answer(request, error, -1, -1);
}

static void got_id(struct producer_id_wait *wait, enum kafka_error error, int64_t id)
{
    producer_id_answer(container_of(wait, struct init_state, wait)->request, error, id, 0);
}

static void producer_begun(struct txn_call *call, enum kafka_error error)
{
    producer_id_answer(container_of(call, struct init_state, call)->request, error,
                       call->producer_id, call->producer_epoch);
}

static enum kafka_error check_producer(const struct request *request)
{
    const struct init_producer_id_request *in = request->body;
    const struct config_layers config = api_config(request->api);
    if (in->transactional_id.len == 0 || (in->producer_id == -1) != (in->producer_epoch == -1)) {
        return KAFKA_INVALID_REQUEST;
    }
    return in->transaction_timeout_ms > 0 &&
                   in->transaction_timeout_ms <=
                       config_number(&config, SETTING_TRANSACTION_MAX_TIMEOUT_MS)
               ? KAFKA_NONE
               : KAFKA_INVALID_TRANSACTION_TIMEOUT;
}

static void begin_transactional(struct init_state *state)
{
    struct request *request = state->request;
    const struct init_producer_id_request *in = request->body;
    enum kafka_error error;
    struct transactions *t = api_transactions(request, in->transactional_id, ACL_WRITE, &error);
    enum kafka_error wrong = check_producer(request);
    bool may = error != KAFKA_TRANSACTIONAL_ID_AUTHORIZATION_FAILED;
    if (t == NULL || wrong != KAFKA_NONE) {
        producer_id_refuse(request, may && wrong != KAFKA_NONE ? wrong : error);
        return;
    }
    state->call = (struct txn_call){
        .kind = TXN_CALL_INIT,
        .id = in->transactional_id,
        .client_id = request->header.client_id,
        .user = request->principal.name,
        .producer_id = in->producer_id,
        .producer_epoch = in->producer_epoch,
        .timeout_ms = in->transaction_timeout_ms,
        .done = producer_begun,
    };
    transactions_call(t, &state->call);
}

void handle_init_producer_id(struct request *request)
{
    const struct init_producer_id_request *in = request->body;
    struct init_state *state = request_alloc(request, 1, sizeof *state);
    state->request = request;
    if (in->transactional_id.data != NULL) {
        begin_transactional(state);
        return;
    }
    enum kafka_error refused = authorize_producer(request);
    if (refused != KAFKA_NONE) {
        producer_id_refuse(request, refused);
        return;
    }
    if (send_away_is_leaving(request)) { /* the next block of ids would not come */
        producer_id_refuse(request, KAFKA_COORDINATOR_LOAD_IN_PROGRESS);
        return;
    }
    state->wait.done = got_id;
    producer_ids_take(&request->api->coord->producer_ids, &state->wait);
}
