/* Requests to a transaction coordinator: each is decided, written, and answered when the log is
 * committed up to it.
 *
 * A request that arrives while the markers of the previous transaction are under way waits briefly
 * for them, since the client would otherwise back off. A request that needs a new producer id is
 * decided again once there is one. */
#include "internal.h"

/* Markers take several flushes of a slow disk, and a refusal costs franz-go five seconds. */
enum { HOLD_MAX_MS = 1000 };

static void call_decide(struct txn_call *call);

/* ---- answers ----------------------------------------------------------------------------------*/

static void call_committed(struct coord_wait *wait, enum kafka_error error)
{
    struct txn_call *call = container_of(wait, struct txn_call, wait);
    call->done(call, error != KAFKA_NONE ? error : call->error);
}

/* Refusals wait, too: the state behind them might never be committed. */
static void call_answer(struct txn_call *call, enum kafka_error error)
{
    call->error = error;
    if (coord_wait(call->transactions->log, &call->wait)) {
        call->done(call, error);
    }
}

/* ---- waiting for an end -----------------------------------------------------------------------*/

static struct txn_call *held_call(struct list *it)
{
    return container_of(it, struct txn_call, link);
}

static void call_hold(struct txn_call *call)
{
    struct transactions *t = call->transactions;
    uint64_t now_ns = loop_now_ns(t->log->loop);
    if (call->deadline_ns == 0) {
        call->deadline_ns = now_ns + HOLD_MAX_MS * NS_PER_MS;
    }
    if (now_ns >= call->deadline_ns) {
        call_answer(call, KAFKA_CONCURRENT_TRANSACTIONS);
        return;
    }
    list_push_back(&t->held, &call->link);
    if (!timer_is_set(&t->hold_timeout)) {
        timer_set_at(&t->hold_timeout, call->deadline_ns);
    }
}

static void calls_time_out(struct timer *timer)
{
    struct transactions *t = container_of(timer, struct transactions, hold_timeout);
    struct list calls;
    struct list *it;
    list_init(&calls);
    list_splice_back(&calls, &t->held);
    while ((it = list_pop_front(&calls)) != NULL) {
        call_hold(held_call(it)); /* holds it again, or times it out */
    }
}

void txn_calls_wake(struct transactions *t, struct text id)
{
    struct list calls;
    struct list *first;
    list_init(&calls);
    list_each (it, &t->held) {
        if (text_equal(held_call(it)->id, id)) {
            list_remove(it);
            list_push_back(&calls, it);
        }
    }
    while ((first = list_pop_front(&calls)) != NULL) {
        call_decide(held_call(first));
    }
}

/* ---- memory -----------------------------------------------------------------------------------*/

/* Admits the memory for a new id, or for more partitions of a transaction. */
static enum kafka_error call_check_room(const struct txn_call *call, const struct txn_id *known)
{
    struct coord_log *log = call->transactions->log;
    const struct account_refusal refusal = { call->id, call->client_id, call->user };
    size_t cost = known != NULL ? txn_places_cost(known, call->places, call->n_places)
                                : txn_id_cost(call->id);
    if (known == NULL) {
        txn_scale_limit(call->transactions);
    }
    struct text principal = txn_principal(call->transactions, known, call->user);
    return account_admits_for(&log->accounts->of[ACCOUNT_TRANSACTIONS], principal, cost,
                              known != NULL)
               ? KAFKA_NONE
               : coord_refuse(log, ACCOUNT_TRANSACTIONS, &refusal);
}

/* ---- deciding ---------------------------------------------------------------------------------*/

static struct txn_verdict call_verdict(const struct txn_call *call, const struct txn_facts *now)
{
    const struct txn_caller caller = { call->producer_id, call->producer_epoch };
    bool is_new = now == NULL && call->kind == TXN_CALL_INIT;
    enum kafka_error error = !is_new                               ? KAFKA_NONE
                             : call->id.len > TRANSACTIONAL_ID_MAX ? KAFKA_INVALID_REQUEST
                                                                   : call_check_room(call, NULL);
    if (error != KAFKA_NONE) {
        return (struct txn_verdict){ .step = TXN_REFUSE, .error = error };
    }
    switch (call->kind) {
    case TXN_CALL_INIT:
        return txn_decide_init(now, caller, call->timeout_ms, call->new_id);
    case TXN_CALL_ADD:
        return txn_decide_add(now, caller, loop_wall_ms(call->transactions->log->loop));
    case TXN_CALL_VERIFY:
        return txn_decide_verify(now, caller);
    case TXN_CALL_END:
        break;
    }
    return txn_decide_end(now, caller, call->committed, call->renews, call->new_id);
}

/* An older client's EndTxn that was sent again on another connection, and then comes from the first
 * one after all, looks like the end of the next transaction: id and epoch are the same. But the
 * last one was ended, and that was begun, on later connections. (KAFKA-17754) A client that uses
 * several connections at a time does the same without having given up any. */
static bool may_be_late(const struct txn_call *call, const struct txn *txn)
{
    return call->kind == TXN_CALL_END && !call->renews && !call->is_awaited && txn != NULL &&
           txn->id->facts.state == TXN_ONGOING && call->since_ns < txn->id->ended_ns &&
           call->since_ns < txn->since_ns;
}

/* Records the caller's metadata index with each partition, for its marker. Returns true if all
 * partitions are part of the transaction; `errors`, if not NULL, says which are. */
static bool call_note_places(const struct txn_call *call, const struct txn *txn, int16_t *errors)
{
    bool all = true;
    for (size_t i = 0; i < call->n_places; i++) {
        const struct txn_place *place = &call->places[i];
        struct txn_partition *p = txn_partition_of(txn, place->topic, place->partition);
        if (p != NULL) {
            p->image_index = max_u64(p->image_index, call->image_index);
        }
        if (errors != NULL) {
            errors[i] = p != NULL ? KAFKA_NONE : KAFKA_TRANSACTION_ABORTABLE;
        }
        all = all && p != NULL;
    }
    return all;
}

static enum kafka_error call_write(struct txn_call *call, const struct txn_facts *next)
{
    struct transactions *t = call->transactions;
    const struct txn_id *before = txn_id_find(t, call->id);
    bool goes_on =
        before != NULL && before->facts.state == TXN_ONGOING && next->state == TXN_ONGOING;
    if (goes_on && call_note_places(call, before->txn, NULL)) {
        return KAFKA_NONE;
    }
    bool adds = call->kind == TXN_CALL_ADD;
    enum kafka_error error = adds ? call_check_room(call, before) : KAFKA_NONE;
    if (error == KAFKA_NONE) {
        error = txn_append(t, call->id, call->user, next, adds ? call->places : NULL,
                           adds ? call->n_places : 0);
    }
    if (error != KAFKA_NONE) {
        return error;
    }
    struct txn_id *id = txn_id_find(t, call->id);
    struct txn *txn = id->txn;
    if (adds) {
        call_note_places(call, txn, NULL);
        txn->since_ns = max_u64(goes_on ? txn->since_ns : 0, call->since_ns);
    } else {
        id->ended_ns = call->since_ns; /* 0: of a producer that begins, in another epoch */
    }
    if (txn == NULL) {
        txn_expiry_start(t);
    } else if (!goes_on) {
        txn_advance(txn);
    }
    return KAFKA_NONE;
}

static void call_got_id(struct producer_id_wait *wait, enum kafka_error error, int64_t id)
{
    struct txn_call *call = container_of(wait, struct txn_call, id_wait);
    list_remove(&call->link);
    if (error != KAFKA_NONE) {
        call->done(call, error);
        return;
    }
    call->new_id = id;
    call_decide(call);
}

static void call_decide(struct txn_call *call)
{
    struct transactions *t = call->transactions;
    const struct txn_id *id = txn_id_find(t, call->id);
    const struct txn *txn = id != NULL ? id->txn : NULL;
    struct txn_verdict v = may_be_late(call, txn)
                               ? (struct txn_verdict){ .step = TXN_MAY_BE_STALE }
                               : call_verdict(call, id != NULL ? &id->facts : NULL);
    enum kafka_error error = v.error;
    switch (v.step) {
    case TXN_MAY_BE_STALE:
        call->may_be_stale(call);
        return;
    case TXN_HOLD:
        call_hold(call);
        return;
    case TXN_TAKE_ID:
        list_push_back(&t->asking, &call->link);
        producer_ids_take(t->log->producer_ids, &call->id_wait);
        return;
    case TXN_ABORT:
        error = call_write(call, &v.next);
        if (error == KAFKA_NONE) {
            call_decide(call); /* and waits for the abort */
            return;
        }
        break;
    case TXN_WRITE:
        error = call_write(call, &v.next);
        break;
    case TXN_AGREE:
        if (call->kind == TXN_CALL_VERIFY) {
            call_note_places(call, txn, call->errors);
        }
        break;
    case TXN_REFUSE:
        break;
    }
    if (error == KAFKA_NONE) {
        call->producer_id = v.told.producer_id;
        call->producer_epoch = v.told.epoch;
    }
    call_answer(call, error);
}

void transactions_call(struct transactions *t, struct txn_call *call)
{
    call->transactions = t;
    call->deadline_ns = 0;
    call->new_id = -1;
    call->wait.done = call_committed;
    call->id_wait.done = call_got_id;
    list_init(&call->link);
    list_init(&call->wait.link);
    list_init(&call->id_wait.link);
    call_decide(call);
}

/* ---- life -------------------------------------------------------------------------------------*/

void txn_calls_init(struct transactions *t)
{
    list_init(&t->held);
    list_init(&t->asking);
    timer_init(&t->hold_timeout, t->log->loop, calls_time_out);
}

void txn_calls_end(struct transactions *t)
{
    struct list *it;
    timer_cancel(&t->hold_timeout);
    list_splice_back(&t->held, &t->asking);
    while ((it = list_pop_front(&t->held)) != NULL) {
        struct txn_call *call = held_call(it);
        list_remove(&call->id_wait.link);
        call->done(call, KAFKA_NOT_COORDINATOR);
    }
}
