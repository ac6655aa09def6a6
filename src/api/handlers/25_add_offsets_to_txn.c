/* AddOffsetsToTxn (key 25): a transaction will have offsets of that group, which lie in a partition
 * of __consumer_offsets.
 *
 * Version notes: below 2 PRODUCER_FENCED is told as INVALID_PRODUCER_EPOCH. */
#include "handlers.h"

struct add_offsets_state {
    struct txn_call call;
    struct coord_want want;
    struct txn_place place;
    struct request *request;
};

static void add_offsets_answer(struct request *request, enum kafka_error error)
{
    struct add_offsets_to_txn_response *out = request->reply;
    out->error = (int16_t)txn_error_for(request, error, 2);
    request_reply(request);
}

static void offsets_added(struct txn_call *call, enum kafka_error error)
{
    add_offsets_answer(container_of(call, struct add_offsets_state, call)->request, error);
}

static void add_group_to_txn(struct add_offsets_state *state)
{
    struct request *request = state->request;
    const struct add_offsets_to_txn_request *in = request->body;
    const struct coord *coord = request->api->coord;
    enum kafka_error error, refused = authorize(request, ACL_GROUP, in->group_id, ACL_READ);
    struct transactions *t = api_transactions(request, in->transactional_id, ACL_WRITE, &error);
    if (error != KAFKA_TRANSACTIONAL_ID_AUTHORIZATION_FAILED && refused != KAFKA_NONE) {
        error = refused;
    }
    if (error == KAFKA_NONE && !coord_place_of(coord, COORD_GROUPS, in->group_id, &state->place)) {
        error = KAFKA_COORDINATOR_NOT_AVAILABLE;
    }
    if (error != KAFKA_NONE) {
        add_offsets_answer(request, error);
        return;
    }
    state->call = (struct txn_call){
        .kind = TXN_CALL_ADD,
        .id = in->transactional_id,
        .producer_id = in->producer_id,
        .producer_epoch = in->producer_epoch,
        .places = &state->place,
        .n_places = 1,
        .since_ns = request->since_ns,
        .image_index = image_index(meta_image(request->api->meta)),
        .done = offsets_added,
    };
    transactions_call(t, &state->call);
}

static void offsets_topic_ready(struct coord_want *want)
{
    add_group_to_txn(container_of(want, struct add_offsets_state, want));
}

void handle_add_offsets_to_txn(struct request *request)
{
    struct add_offsets_state *state = request_alloc(request, 1, sizeof *state);
    state->request = request;
    state->want.done = offsets_topic_ready;
    if (coord_topic_want(request->api->coord, COORD_GROUPS, &state->want)) {
        add_group_to_txn(state);
    }
}
