/* EndTxn (key 26): commits or aborts a transaction.
 *
 * The answer comes when the decision is committed; the markers follow, and until they are there the
 * next transaction waits.
 *
 * An end that may be a late one, repeated since on a later connection, would end the next
 * transaction. Clients close a connection that they give up, and that arrives right behind the
 * request; so it waits a moment, and counts if the client is still there.
 *
 * Version notes: below 2 PRODUCER_FENCED is told as INVALID_PRODUCER_EPOCH; from 5 on the producer
 * gets another epoch with each end (KIP-890). */
#include "handlers.h"

enum { STALE_WAIT_MS = 200 };

struct end_state {
    struct txn_call call;
    struct request *request;
    struct timer stale_wait;
};

static void end_ask(struct end_state *state, bool is_awaited);

static void end_cancelled(struct request *request)
{
    struct end_state *state = request->state;
    timer_cancel(&state->stale_wait);
    request_finish(request, REQUEST_CLOSE);
}

static void end_stale_wait_over(struct timer *timer)
{
    struct end_state *state = container_of(timer, struct end_state, stale_wait);
    struct request *request = state->request;
    if (request->half_closed) {
        end_cancelled(request);
    } else {
        request->cancel = NULL;
        end_ask(state, true);
    }
}

static void end_may_be_stale(struct txn_call *call)
{
    struct end_state *state = container_of(call, struct end_state, call);
    state->request->state = state;
    state->request->cancel = end_cancelled;
    timer_set_in(&state->stale_wait, STALE_WAIT_MS * NS_PER_MS);
}

static void txn_ended(struct txn_call *call, enum kafka_error error)
{
    struct request *request = container_of(call, struct end_state, call)->request;
    struct end_txn_response *out = request->reply;
    out->error = (int16_t)txn_error_for(request, error, 2);
    if (error == KAFKA_NONE) {
        out->producer_id = call->producer_id;
        out->producer_epoch = call->producer_epoch;
    }
    request_reply(request);
}

static void end_ask(struct end_state *state, bool is_awaited)
{
    struct request *request = state->request;
    const struct end_txn_request *in = request->body;
    enum kafka_error error;
    struct transactions *t = api_transactions(request, in->transactional_id, ACL_WRITE, &error);
    state->call = (struct txn_call){
        .kind = TXN_CALL_END,
        .id = in->transactional_id,
        .producer_id = in->producer_id,
        .producer_epoch = in->producer_epoch,
        .committed = in->committed,
        .since_ns = request->since_ns,
        .renews = request->header.api_version >= 5,
        .is_awaited = is_awaited,
        .done = txn_ended,
        .may_be_stale = end_may_be_stale,
    };
    if (t != NULL) {
        transactions_call(t, &state->call);
    } else {
        txn_ended(&state->call, error);
    }
}

void handle_end_txn(struct request *request)
{
    struct end_state *state = request_alloc(request, 1, sizeof *state);
    state->request = request;
    timer_init(&state->stale_wait, request->api->loop, end_stale_wait_over);
    end_ask(state, false);
}
