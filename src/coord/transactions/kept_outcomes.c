/* Records and finds the outcomes of transactions in deleted topics (chronik/coord/kept_outcomes.h).
 *
 * A transaction knows its topics only by name, so a producer's later transactions in a new topic of
 * that name may look alike. Only the first outcome after the deletion is recorded. */
#include "internal.h"

#include <chronik/coord/coord.h>
#include <chronik/coord/kept_outcomes.h>
#include <chronik/coord/question.h>    /* generated from src/coord/schema/question.api */
#include <chronik/coord/transaction.h> /* generated from src/coord/schema/transaction.rec */
#include <chronik/meta/features.h>
#include <chronik/meta/kept.h>
#include <chronik/meta/meta.h>

/* Covers the difference between the clocks of the controller and the coordinator. */
enum { OUTCOME_MARGIN_MS = 60000 };

struct kept_outcome {
    struct uuid topic_id;
    int64_t producer_id;
    bool committed;
};

/* ---- the records ------------------------------------------------------------------------------*/

static struct kept_outcome *outcome_find(const struct transactions *t, const struct uuid *topic_id,
                                         int64_t producer_id)
{
    for (size_t i = 0; i < t->outcomes.n; i++) {
        struct kept_outcome *outcome = &t->outcomes.items[i];
        if (outcome->producer_id == producer_id && uuid_equal(&outcome->topic_id, topic_id)) {
            return outcome;
        }
    }
    return NULL;
}

void kept_outcomes_apply(struct transactions *t, const struct coord_record *record)
{
    struct kept_outcome_key key;
    struct kept_outcome_value value;
    if (!coord_decode(&coord_kept_outcome_key, 0, record->key, &t->scratch, &key)) {
        return;
    }
    struct kept_outcome *old = outcome_find(t, &key.topic_id, key.producer_id);
    if (old != NULL) {
        t->outcomes.n--;
        memmove(old, old + 1, (size_t)(t->outcomes.items + t->outcomes.n - old) * sizeof *old);
    }
    if (record->value.data != NULL &&
        coord_decode(&coord_kept_outcome_value, 0, record->value, &t->scratch, &value)) {
        t->outcomes.items =
            mem_grow(t->outcomes.items, &t->outcomes.cap, t->outcomes.n + 1, sizeof *old);
        t->outcomes.items[t->outcomes.n++] = (struct kept_outcome){ .topic_id = key.topic_id,
                                                                    .producer_id = key.producer_id,
                                                                    .committed = value.committed };
    }
}

uint64_t kept_outcomes_hash(const struct transactions *t)
{
    uint64_t sum = 0;
    for (size_t i = 0; i < t->outcomes.n; i++) {
        const struct kept_outcome *outcome = &t->outcomes.items[i];
        sum += hash_bytes(hash_u64(outcome->committed, (uint64_t)outcome->producer_id),
                          outcome->topic_id.bytes, sizeof outcome->topic_id.bytes);
    }
    return sum;
}

static int outcome_compare_topic(const void *name, const void *item)
{
    const struct txn_partition *partition = item;
    return text_compare(text_of(name), partition->topic);
}

/* Returns true if the transaction may have records in the deleted topic. */
static bool outcome_is_for(const struct txn *txn, const struct image_topic *deleted)
{
    return txn->may_span_deletion && txn->n_partitions > 0 &&
           txn->id->facts.start_ms - OUTCOME_MARGIN_MS <= deleted->deleted_ms &&
           bsearch(deleted->name, txn->partitions, txn->n_partitions, sizeof *txn->partitions,
                   outcome_compare_topic) != NULL;
}

bool kept_outcomes_record(struct txn *txn)
{
    struct transactions *t = txn->all;
    const struct image *image = coord_image(t->log);
    if (!txn->may_span_deletion || image_level(image) < LEVEL_OF_CHECKED_RESTORES) {
        return true;
    }
    const struct kept_outcome_value value = { .committed =
                                                  txn->id->facts.state == TXN_PREPARE_COMMIT };
    struct coord_batch batch = { 0 };
    size_t n_added = 0, n_removed = 0;
    for (size_t i = 0; i < image_kept_count(image) && n_added < KEPT_OUTCOMES_MAX; i++) {
        const struct image_topic *deleted = image_kept_at(image, i);
        struct kept_outcome_key key = { .topic_id = deleted->id,
                                        .producer_id = txn->id->facts.producer_id };
        if (!outcome_is_for(txn, deleted) ||
            outcome_find(t, &key.topic_id, key.producer_id) != NULL) {
            continue;
        }
        coord_batch_add(&batch, &coord_kept_outcome_key, &key, &coord_kept_outcome_value, 0,
                        &value);
        if (t->outcomes.n + ++n_added > KEPT_OUTCOMES_MAX) {
            const struct kept_outcome *oldest = &t->outcomes.items[n_removed++];
            key.topic_id = oldest->topic_id;
            key.producer_id = oldest->producer_id;
            coord_batch_add(&batch, &coord_kept_outcome_key, &key, NULL, 0, NULL);
        }
    }
    bool is_recorded = n_added == 0 || coord_append(t->log, &batch) == KAFKA_NONE;
    coord_batch_release(&batch);
    return is_recorded;
}

/* ---- a coordinator is asked -------------------------------------------------------------------*/

struct asked_outcome {
    struct coord_wait wait;
    struct coord_asked *asked; /* which has this in its arena */
    enum stray_outcome outcome;
};

/* Sets `*ret_open` if the result is STRAY_OUTCOME_OPEN. */
static enum stray_outcome outcome_look_up(struct transactions *t, const struct image_topic *deleted,
                                          int64_t producer_id, struct txn **ret_open)
{
    const struct kept_outcome *outcome = outcome_find(t, &deleted->id, producer_id);
    if (outcome != NULL) {
        return outcome->committed ? STRAY_OUTCOME_COMMITTED : STRAY_OUTCOME_ABORTED;
    }
    list_each (it, &t->open) {
        struct txn *txn = container_of(it, struct txn, link);
        const struct txn_facts *facts = &txn->id->facts;
        if (facts->producer_id != producer_id || !outcome_is_for(txn, deleted)) {
            continue;
        }
        if (txn_is_ending(facts)) {
            return facts->state == TXN_PREPARE_COMMIT ? STRAY_OUTCOME_COMMITTED
                                                      : STRAY_OUTCOME_ABORTED;
        }
        *ret_open = txn;
        return STRAY_OUTCOME_OPEN;
    }
    return STRAY_OUTCOME_UNKNOWN;
}

/* Aborts an ongoing transaction, unless KIP-939 leaves the decision to the producer. The result
 * holds once the coordinator's log is committed. */
static enum stray_outcome outcome_decide(struct transactions *t, const struct image_topic *deleted,
                                         int64_t producer_id)
{
    struct txn *open = NULL;
    enum stray_outcome outcome = outcome_look_up(t, deleted, producer_id, &open);
    if (open == NULL || open->id->facts.timeout_ms == FOR_EVER_MS) {
        return outcome;
    }
    txn_abort(open, "a transaction is aborted, because a deleted topic with its records is being "
                    "restored");
    return outcome_look_up(t, deleted, producer_id, &open);
}

static void outcome_answer(struct coord_wait *wait, enum kafka_error error)
{
    const struct asked_outcome *a = container_of(wait, struct asked_outcome, wait);
    const struct txn_outcome_response answer = {
        .outcome = (int8_t)(error == KAFKA_NONE ? a->outcome : STRAY_OUTCOME_UNAVAILABLE),
    };
    coord_answer(a->asked, &answer);
}

void kept_outcomes_answer(struct coord *coord, struct coord_asked *asked)
{
    const struct txn_outcome_request *in = asked->question;
    struct asked_outcome *a = arena_zalloc(&asked->arena, sizeof *a);
    *a = (struct asked_outcome){ .wait.done = outcome_answer, .asked = asked };
    list_init(&a->wait.link);
    enum kafka_error error;
    struct transactions *t = coord_state_at(coord, COORD_TRANSACTIONS, in->shard, &error);
    const struct image_topic *deleted = image_kept_topic(meta_image(coord->meta), &in->topic_id);
    if (t == NULL || deleted == NULL || !coord_is_sure(coord)) {
        outcome_answer(&a->wait, KAFKA_NOT_COORDINATOR);
        return;
    }
    a->outcome = outcome_decide(t, deleted, in->producer_id);
    if (a->outcome == STRAY_OUTCOME_UNKNOWN || coord_wait(t->log, &a->wait)) {
        outcome_answer(&a->wait, KAFKA_NONE);
    }
}

/* ---- asking -----------------------------------------------------------------------------------*/

/* Returns NULL if the search has passed the last partition of __transaction_state. */
static const struct image_partition *outcome_shard(const struct outcome_search *search)
{
    const struct image_topic *topic = image_topic(
        meta_image(search->coord->meta), text_of(coord_machines[COORD_TRANSACTIONS].topic->name));
    return topic != NULL && search->shard < topic->n_partitions ? &topic->partitions[search->shard]
                                                                : NULL;
}

static bool outcome_has_moved(const struct coord_call *call)
{
    const struct image_partition *shard =
        outcome_shard(container_of(call, struct outcome_search, call));
    return shard == NULL || shard->leader != call->node;
}

static void outcome_ask(struct outcome_search *search)
{
    const struct image_partition *shard;
    while ((shard = outcome_shard(search)) != NULL && shard->leader < 0) {
        search->has_failed = true;
        search->shard++;
    }
    if (shard == NULL) {
        search->done(search,
                     search->has_failed ? STRAY_OUTCOME_UNAVAILABLE : STRAY_OUTCOME_UNKNOWN);
        return;
    }
    const struct txn_outcome_request request = { .shard = search->shard,
                                                 .topic_id = search->topic_id,
                                                 .producer_id = search->producer_id };
    coord_call_leader(&search->coord->calls, &search->call, shard->leader, &coord_txn_outcome,
                      &request, outcome_has_moved);
}

static void outcome_answered(struct coord_call *call, const void *answer)
{
    struct outcome_search *search = container_of(call, struct outcome_search, call);
    const struct txn_outcome_response *out = answer;
    if (out != NULL && out->outcome > STRAY_OUTCOME_UNKNOWN && out->outcome <= STRAY_OUTCOME_OPEN) {
        search->done(search, (enum stray_outcome)out->outcome);
        return;
    }
    search->has_failed |= out == NULL || out->outcome != STRAY_OUTCOME_UNKNOWN;
    search->shard++;
    outcome_ask(search);
}

void kept_outcomes_search(struct outcome_search *search)
{
    search->call = (struct coord_call){ .done = outcome_answered };
    search->shard = 0;
    search->has_failed = false;
    outcome_ask(search);
}
