/* ListTransactions (key 66): the transactional ids that this node coordinates.
 *
 * Tools ask every node. While a part of the ids is being loaded the answer is
 * COORDINATOR_LOAD_IN_PROGRESS: a list with gaps would be taken for complete. Ids that the client
 * may not describe are left out. Filters that name no state are told back.
 *
 * Version notes: from 1 on only what has run for so long, from 2 on ids of a pattern. */
#include "handlers.h"

#include <chronik/base/pattern.h>

struct txns_listing {
    struct request *request;
    int32_t shard;       /* of __transaction_state, being scanned */
    int32_t epoch;       /* of that shard */
    uint64_t place;      /* in that shard (map_scan()) */
    size_t room;         /* capacity of the reply; newer ids may be left out */
    uint64_t id_len;     /* bytes of all ids in the reply */
    const char **states; /* the state filter, without duplicates */
    int64_t *producers;  /* the producer id filter, sorted */
    size_t n_states, n_producers;
};

static bool wants_state(const struct txns_listing *listing, const char *state)
{
    size_t i = 0;
    while (i < listing->n_states && listing->states[i] != state) {
        i++;
    }
    return i < listing->n_states;
}

static int list_transactions_by_id(const void *a, const void *b)
{
    const int64_t *x = a, *y = b;
    return (*x > *y) - (*x < *y);
}

/* Filters that name no state leave nothing over. */
static bool wants_transaction(const struct txns_listing *listing, const struct txn_listing *txn)
{
    const struct list_transactions_request *in = listing->request->body;
    return (in->n_state_filters == 0 || wants_state(listing, txn->state)) &&
           (listing->n_producers == 0 ||
            bsearch(&txn->producer_id, listing->producers, listing->n_producers,
                    sizeof *listing->producers, list_transactions_by_id) != NULL) &&
           (in->duration_filter < 0 || txn->running_ms > in->duration_filter);
}

static void list_transaction(void *arg, const struct txn_listing *txn)
{
    struct txns_listing *listing = arg;
    struct request *request = listing->request;
    struct list_transactions_response *out = request->reply;
    if ((size_t)out->n_transaction_states < listing->room && wants_transaction(listing, txn) &&
        permits(request, ACL_TRANSACTIONAL_ID, txn->id, ACL_DESCRIBE)) {
        listing->id_len += txn->id.len;
        out->transaction_states[out->n_transaction_states++] =
            (struct list_transactions_response_transaction_state){
                .transactional_id = arena_text(&request->arena, txn->id),
                .producer_id = txn->producer_id,
                .transaction_state = text_of(txn->state),
            };
    }
}

static bool list_transactions_more(struct request *request)
{
    struct list_transactions_response *out = request->reply;
    struct txns_listing *listing = request->state;
    const struct coord *coord = request->api->coord;
    enum kafka_error error;
    if (listing->shard == coord->topics[COORD_TRANSACTIONS].n_shards) {
        return false;
    }
    struct transactions *t = coord_state_at(coord, COORD_TRANSACTIONS, listing->shard, &error);
    int32_t epoch = t != NULL ? transactions_log(t)->epoch : -1;
    bool has_moved = listing->place > 0 && epoch != listing->epoch;
    if (error == KAFKA_COORDINATOR_LOAD_IN_PROGRESS || has_moved ||
        (t != NULL && !coord_is_sure(coord))) {
        out->error = KAFKA_COORDINATOR_LOAD_IN_PROGRESS;
        return false;
    }
    listing->epoch = epoch;
    if (t == NULL || !transactions_scan(t, &listing->place, list_transaction, listing)) {
        listing->place = 0;
        listing->shard++;
    }
    return true;
}

/* Leaves out what the pattern does not match. */
static void list_transactions_match(struct request *request)
{
    const struct list_transactions_request *in = request->body;
    struct list_transactions_response *out = request->reply;
    struct pattern *pattern = pattern_new(in->transactional_id_pattern);
    int32_t n = pattern != NULL ? out->n_transaction_states : 0;
    out->error = pattern != NULL ? out->error : (int16_t)KAFKA_INVALID_REGULAR_EXPRESSION;
    out->n_transaction_states = 0;
    for (int32_t i = 0; i < n; i++) {
        if (pattern_matches(pattern, out->transaction_states[i].transactional_id)) {
            out->transaction_states[out->n_transaction_states++] = out->transaction_states[i];
        }
    }
    pattern_free(pattern);
}

static void list_transactions_end(struct request *request)
{
    const struct list_transactions_request *in = request->body;
    struct list_transactions_response *out = request->reply;
    const struct txns_listing *listing = request->state;
    if (out->error != KAFKA_NONE) {
        out->n_transaction_states = 0;
    }
    if (in->transactional_id_pattern.len > 0) {
        struct pattern *pattern = pattern_new(in->transactional_id_pattern);
        uint64_t units = pattern != NULL ? pattern_cost(pattern, listing->id_len) / 1000 : 0;
        pattern_free(pattern);
        api_offload(request, units, list_transactions_match, request_reply);
    } else {
        request_reply(request);
    }
}

static void list_transactions_take_filters(struct request *request)
{
    const struct list_transactions_request *in = request->body;
    struct list_transactions_response *out = request->reply;
    struct txns_listing *listing = request->state;
    size_t n_states = (size_t)in->n_state_filters;
    listing->states = request_alloc(request, n_states, sizeof *listing->states);
    out->unknown_state_filters =
        request_alloc(request, n_states, sizeof *out->unknown_state_filters);
    for (size_t i = 0; i < n_states; i++) {
        const char *state = transactions_state(in->state_filters[i]);
        if (state == NULL) {
            out->unknown_state_filters[out->n_unknown_state_filters++] = in->state_filters[i];
        } else if (!wants_state(listing, state)) {
            listing->states[listing->n_states++] = state;
        }
    }
    listing->n_producers = (size_t)in->n_producer_id_filters;
    listing->producers = arena_dup(&request->arena, in->producer_id_filters,
                                   listing->n_producers * sizeof *listing->producers);
    qsort(listing->producers, listing->n_producers, sizeof *listing->producers,
          list_transactions_by_id);
}

void handle_list_transactions(struct request *request)
{
    struct list_transactions_response *out = request->reply;
    const struct coord *coord = request->api->coord;
    struct txns_listing *listing = request->state = request_alloc(request, 1, sizeof *listing);
    listing->request = request;
    list_transactions_take_filters(request);
    for (int32_t i = 0; i < coord->topics[COORD_TRANSACTIONS].n_shards; i++) {
        enum kafka_error error;
        const struct transactions *t = coord_state_at(coord, COORD_TRANSACTIONS, i, &error);
        listing->room += t != NULL ? transactions_size(t) : 0;
    }
    out->transaction_states =
        arena_alloc_array(&request->arena, listing->room, sizeof *out->transaction_states);
    api_while(request, list_transactions_more, list_transactions_end);
}
