/* The transactional ids of one partition: their records, and their timers.
 *
 * Each record holds the whole state of an id, including the partitions of its transaction. While
 * the log is read only transactions_apply() runs. From transactions_loaded() on each open
 * transaction has one timer, for the next step in its state: timeout or marker retry. */
#include "internal.h"

#include <chronik/coord/group_page.h>
#include <chronik/coord/transaction.h> /* generated from src/coord/schema/transaction.rec */
#include <chronik/meta/topic_kind.h>
#include <inttypes.h>

enum {
    VALUE_VERSION = 1,         /* written; 0 has no tags, which a takeover needs */
    VALUE_BYTES_MAX = 1 << 20, /* more partitions are refused, so that an end can be written */
};

/* ---- finding and making -----------------------------------------------------------------------*/

static uint64_t hash_txn_id(const struct transactions *t, struct text id)
{
    return hash_bytes(t->seed, id.data, id.len);
}

static bool txn_id_is(const struct map_node *node, const void *name)
{
    return text_equal(txn_id_name(container_of(node, struct txn_id, node)),
                      *(const struct text *)name);
}

struct txn_id *txn_id_find(const struct transactions *t, struct text name)
{
    struct map_node *node = map_find(&t->map, hash_txn_id(t, name), txn_id_is, &name);
    return node ? container_of(node, struct txn_id, node) : NULL;
}

struct text txn_principal(struct transactions *t, const struct txn_id *id, struct text user)
{
    return id != NULL && id->holder != 0 ? account_tag_principal(t->owner.account, id->holder)
                                         : coord_principal(t->log, user);
}

static struct text txn_own_text(struct text t)
{
    return text_part(mem_dup(t.data, t.len), t.len);
}

static size_t txn_id_size(struct text name)
{
    return max_u64(offsetof(struct txn_id, name) + name.len, sizeof(struct txn_id));
}

size_t txn_id_cost(struct text name)
{
    return mem_cost(txn_id_size(name)) + sizeof(struct map_node *); /* with its bucket */
}

static size_t txn_place_cost(struct text topic)
{
    return sizeof(struct txn_partition) + mem_cost(topic.len);
}

size_t txn_places_cost(const struct txn_id *id, const struct txn_place *places, size_t n)
{
    size_t sum = id->txn == NULL ? mem_cost(sizeof(struct txn)) : 0;
    for (size_t i = 0; i < n; i++) {
        sum += txn_place_cost(places[i].topic);
    }
    return sum;
}

void txn_scale_limit(struct transactions *t)
{
    const struct image_topic *topic =
        image_topic(coord_image(t->log), text_of(internal_topics[INTERNAL_TRANSACTIONS].name));
    unsigned n_led = 0, n_preferred = 0;
    if (topic == NULL) {
        return;
    }
    for (int32_t i = 0; i < topic->n_partitions; i++) {
        const struct image_partition *p = &topic->partitions[i];
        n_led += p->leader == t->log->calls->node_id;
        n_preferred += p->replicas[0] == t->log->calls->node_id;
    }
    uint64_t percent = UINT64_C(100) * n_led / max_u64(n_preferred, 1);
    accounts_scale(t->log->accounts, ACCOUNT_TRANSACTIONS,
                   (unsigned)min_u64(max_u64(percent, 100), 200));
}

static void txn_time_is_up(struct timer *timer);

static struct txn_id *txn_id_new(struct transactions *t, struct text name)
{
    struct txn_id *id = mem_zalloc(txn_id_size(name));
    check(name.len <= UINT16_MAX); /* as in the key of a record */
    id->name_len = (uint16_t)name.len;
    if (name.len > 0) {
        memcpy(id->name, name.data, name.len);
    }
    account_charge(&t->owner, txn_id_cost(name));
    map_insert(&t->map, &id->node, hash_txn_id(t, name));
    return id;
}

static void txn_open(struct transactions *t, struct txn_id *id)
{
    struct txn *txn = id->txn = mem_zalloc(sizeof *txn);
    txn->all = t;
    txn->id = id;
    txn->new_id = -1;
    list_init(&txn->id_wait.link);
    timer_init(&txn->timer, t->log->loop, txn_time_is_up);
    markers_init(txn);
    account_add_owner(t->owner.account, &txn->owner, txn_id_name(id));
    account_charge(&txn->owner, mem_cost(sizeof *txn));
    account_assign(&txn->owner, account_tag_principal(t->owner.account, id->holder));
    list_push_back(&t->open, &txn->link);
}

static void txn_drop_partitions(struct txn *txn)
{
    for (size_t i = 0; i < txn->n_partitions; i++) {
        account_refund(&txn->owner, txn_place_cost(txn->partitions[i].topic));
        free((char *)txn->partitions[i].topic.data);
    }
    free(txn->partitions);
    txn->partitions = NULL;
    txn->n_partitions = 0;
}

static void txn_close(struct txn_id *id)
{
    struct txn *txn = id->txn;
    if (txn == NULL) {
        return;
    }
    markers_cancel(txn);
    timer_cancel(&txn->timer);
    list_remove(&txn->id_wait.link);
    list_remove(&txn->link);
    txn_drop_partitions(txn);
    account_refund(&txn->owner, mem_cost(sizeof *txn));
    free(txn);
    id->txn = NULL;
}

static void txn_id_free(struct transactions *t, struct txn_id *id)
{
    txn_close(id);
    map_remove(&t->map, &id->node);
    account_unattribute(t->owner.account, id->holder, txn_id_cost(txn_id_name(id)));
    account_refund(&t->owner, txn_id_cost(txn_id_name(id)));
    free(id);
}

static bool txn_is_open(const struct txn_facts *facts)
{
    return facts->state == TXN_ONGOING || txn_is_ending(facts);
}

/* ---- partitions -------------------------------------------------------------------------------*/

static int by_topic_and_index(struct text a, int32_t a_index, struct text b, int32_t b_index)
{
    int order = text_compare(a, b);
    return order != 0 ? order : (a_index > b_index) - (a_index < b_index);
}

static int compare_places(const void *a, const void *b)
{
    const struct txn_place *x = a, *y = b;
    return by_topic_and_index(x->topic, x->partition, y->topic, y->partition);
}

static int compare_partitions(const void *a, const void *b)
{
    const struct txn_partition *x = a, *y = b;
    return by_topic_and_index(x->topic, x->index, y->topic, y->index);
}

struct txn_partition *txn_partition_of(const struct txn *txn, struct text topic, int32_t index)
{
    const struct txn_partition key = { .topic = topic, .index = index };
    return txn->n_partitions > 0 ? bsearch(&key, txn->partitions, txn->n_partitions,
                                           sizeof *txn->partitions, compare_partitions)
                                 : NULL;
}

/* ---- applying the log -------------------------------------------------------------------------*/

/* Skipping an unknown record could lose a commit. */
bool transactions_know(const struct coord_record *record)
{
    return record->control || record->value.data == NULL ||
           coord_record_kind(record->key) != coord_transaction_log_key.key ||
           coord_record_kind(record->value) <= coord_transaction_log_value.max_version;
}

/* Partitions that remain keep their in-memory state. */
static void txn_take_partitions(struct txn *txn, const struct transaction_log_value *value)
{
    struct txn_partition *all = NULL;
    size_t n = 0, cap = 0;
    for (int32_t t = 0; t < value->n_transaction_partitions; t++) {
        const struct transaction_log_value_topic *topic = &value->transaction_partitions[t];
        for (int32_t i = 0; i < topic->n_partition_ids; i++) {
            const struct txn_partition *known =
                txn_partition_of(txn, topic->topic, topic->partition_ids[i]);
            all = mem_grow(all, &cap, n + 1, sizeof *all);
            all[n] = known != NULL ? *known : (struct txn_partition){ .marker = MARKER_DUE };
            all[n].topic = txn_own_text(topic->topic);
            account_charge(&txn->owner, txn_place_cost(topic->topic));
            all[n++].index = topic->partition_ids[i];
        }
    }
    if (n > 1) {
        qsort(all, n, sizeof *all, compare_partitions);
    }
    txn_drop_partitions(txn);
    txn->partitions = all;
    txn->n_partitions = n;
}

void transactions_apply(void *state, const struct coord_record *record)
{
    struct transactions *t = state;
    struct transaction_log_key key;
    struct transaction_log_value value;
    arena_reset(&t->scratch);
    if (!record->control && coord_record_kind(record->key) == coord_kept_outcome_key.key) {
        kept_outcomes_apply(t, record);
        return;
    }
    if (record->control || coord_record_kind(record->key) != coord_transaction_log_key.key ||
        !coord_decode(&coord_transaction_log_key, 0, record->key, &t->scratch, &key)) {
        return;
    }
    struct txn_id *id = txn_id_find(t, key.transactional_id);
    if (record->value.data == NULL) {
        if (id != NULL) {
            txn_id_free(t, id);
        }
        return;
    }
    if (!coord_decode(&coord_transaction_log_value, (int16_t)coord_record_kind(record->value),
                      record->value, &t->scratch, &value) ||
        value.transaction_status < 0 || value.transaction_status >= TXN_STATES) {
        return;
    }
    id = id != NULL ? id : txn_id_new(t, key.transactional_id);
    if (id->holder == 0 && record->principal.data != NULL) {
        id->holder =
            account_attribute(t->owner.account, record->principal, txn_id_cost(txn_id_name(id)));
    }
    id->facts = (struct txn_facts){
        .state = (enum txn_state)value.transaction_status,
        .producer_id = value.producer_id,
        .previous_id = value.previous_producer_id,
        .next_id = value.next_producer_id,
        .epoch = value.producer_epoch,
        .last_epoch = value.last_producer_epoch,
        .raised = value.client_transaction_version >= 2,
        .timeout_ms = value.transaction_timeout_ms,
        .start_ms = value.transaction_start_timestamp_ms,
    };
    id->last_update_ms = value.transaction_last_update_timestamp_ms;
    if (!txn_is_open(&id->facts)) {
        txn_close(id);
        t->expiry.oldest_ms = min_i64(t->expiry.oldest_ms, id->last_update_ms);
        return;
    }
    if (id->txn == NULL) {
        txn_open(t, id);
    }
    txn_take_partitions(id->txn, &value);
}

/* A sum, since the order in which ids were met depends on what was compacted away. */
uint64_t transactions_hash(const void *state)
{
    const struct transactions *t = state;
    uint64_t sum = kept_outcomes_hash(t);
    map_each (node, &t->map) {
        const struct txn_id *id = container_of(node, struct txn_id, node);
        const struct txn *txn = id->txn;
        const struct txn_facts *f = &id->facts;
        const int64_t facts[] = { f->state,    f->producer_id,    f->previous_id, f->next_id,
                                  f->epoch,    f->last_epoch,     f->raised,      f->timeout_ms,
                                  f->start_ms, id->last_update_ms };
        uint64_t hash = hash_bytes(1, id->name, id->name_len);
        hash = hash_bytes(hash, facts, sizeof facts);
        for (size_t i = 0; txn != NULL && i < txn->n_partitions; i++) {
            const struct txn_partition *p = &txn->partitions[i];
            hash = hash_u64(hash_bytes(hash, p->topic.data, p->topic.len), (uint32_t)p->index);
        }
        sum += hash;
    }
    return sum;
}

/* ---- appending --------------------------------------------------------------------------------*/

/* The places of the transaction and others, sorted, each of them once. */
static struct txn_place *all_places(const struct txn *txn, const struct txn_place *more,
                                    size_t n_more, size_t *ret_n)
{
    size_t n = txn != NULL ? txn->n_partitions : 0, kept = 0;
    struct txn_place *places = mem_zalloc_array(n + n_more + 1, sizeof *places);
    for (size_t i = 0; i < n; i++) {
        places[i] = (struct txn_place){ .topic = txn->partitions[i].topic,
                                        .partition = txn->partitions[i].index };
    }
    for (size_t i = 0; i < n_more; i++) {
        places[n++] = more[i];
    }
    qsort(places, n, sizeof *places, compare_places);
    for (size_t i = 0; i < n; i++) {
        if (kept == 0 || compare_places(&places[kept - 1], &places[i]) != 0) {
            places[kept++] = places[i];
        }
    }
    *ret_n = kept;
    return places;
}

static void put_places(struct transaction_log_value *value, struct arena *arena,
                       const struct txn_place *places, size_t n)
{
    value->transaction_partitions =
        arena_zalloc_array(arena, n + 1, sizeof *value->transaction_partitions);
    value->n_transaction_partitions = 0;
    int32_t *partitions = arena_zalloc_array(arena, n + 1, sizeof *partitions);
    for (size_t i = 0; i < n; i++) {
        if (i == 0 || !text_equal(places[i].topic, places[i - 1].topic)) {
            value->transaction_partitions[value->n_transaction_partitions++] =
                (struct transaction_log_value_topic){ .topic = places[i].topic,
                                                      .partition_ids = &partitions[i] };
        }
        partitions[i] = places[i].partition;
        value->transaction_partitions[value->n_transaction_partitions - 1].n_partition_ids++;
    }
}

enum kafka_error txn_append(struct transactions *t, struct text id, struct text user,
                            const struct txn_facts *next, const struct txn_place *more,
                            size_t n_more)
{
    const struct txn_id *known = txn_id_find(t, id);
    const struct txn *txn = known != NULL && txn_is_open(next) ? known->txn : NULL;
    const struct transaction_log_key key = { .transactional_id = id };
    struct transaction_log_value value = transaction_log_value_default;
    struct coord_batch batch = { 0 };
    size_t n;
    value.producer_id = next->producer_id;
    value.producer_epoch = next->epoch;
    value.transaction_timeout_ms = next->timeout_ms;
    value.transaction_status = (int8_t)next->state;
    value.transaction_last_update_timestamp_ms = loop_wall_ms(t->log->loop);
    value.transaction_start_timestamp_ms = next->start_ms;
    value.previous_producer_id = next->previous_id;
    value.next_producer_id = next->next_id;
    value.client_transaction_version = next->raised ? 2 : 0;
    value.last_producer_epoch = next->last_epoch;
    value.n_transaction_partitions = -1;
    struct txn_place *places = all_places(txn, more, n_more, &n);
    if (next->state != TXN_EMPTY) {
        put_places(&value, &batch.arena, places, n);
    }
    coord_batch_add(&batch, &coord_transaction_log_key, &key, &coord_transaction_log_value,
                    VALUE_VERSION, &value);
    coord_batch_attribute(&batch, txn_principal(t, known, user));
    enum kafka_error error = n_more > 0 && batch.bytes > VALUE_BYTES_MAX
                                 ? KAFKA_MESSAGE_TOO_LARGE
                                 : coord_append(t->log, &batch);
    coord_batch_release(&batch);
    free(places);
    return error;
}

/* ---- what comes by itself ---------------------------------------------------------------------*/

static void txn_got_id(struct producer_id_wait *wait, enum kafka_error error, int64_t id);

void txn_abort(struct txn *txn, const char *message)
{
    struct txn_verdict v = txn_decide_abort(&txn->id->facts, txn->new_id);
    if (v.step == TXN_TAKE_ID) {
        if (list_empty(&txn->id_wait.link)) {
            txn->id_wait.done = txn_got_id;
            producer_ids_take(txn->all->log->producer_ids, &txn->id_wait);
        }
        return;
    }
    txn->new_id = -1;
    diag_info(txn->all->log->diag, DIAG_COORD,
              "%s transactional_id=%.*s timeout_ms=%" PRId32 " partitions=%zu", message,
              TEXT_ARG(txn_id_name(txn->id)), txn->id->facts.timeout_ms, txn->n_partitions);
    if (txn_append(txn->all, txn_id_name(txn->id), TEXT_NULL, &v.next, NULL, 0) == KAFKA_NONE) {
        txn_advance(txn);
    } else {
        timer_set_in(&txn->timer, NS_PER_S);
    }
}

static void txn_got_id(struct producer_id_wait *wait, enum kafka_error error, int64_t id)
{
    struct txn *txn = container_of(wait, struct txn, id_wait);
    txn->new_id = error == KAFKA_NONE ? id : -1;
    if (txn->id->facts.state == TXN_ONGOING && !timer_is_set(&txn->timer)) {
        timer_set_in(&txn->timer, error == KAFKA_NONE ? 0 : NS_PER_S);
    }
}

static void txn_time_is_up(struct timer *timer)
{
    struct txn *txn = container_of(timer, struct txn, timer);
    if (txn->id->facts.state == TXN_ONGOING) {
        txn_abort(txn, "a transaction took too long, and is aborted: its producer has ended, or "
                       "needs a longer transaction.timeout.ms");
    } else {
        markers_send(txn);
    }
}

/* Uses the wall clock only after a takeover, since that clock may jump. */
static void txn_await_end(struct txn *txn)
{
    const struct txn_facts *f = &txn->id->facts;
    int64_t rest_ms = f->start_ms + f->timeout_ms - loop_wall_ms(txn->all->log->loop);
    if (f->timeout_ms != FOR_EVER_MS) {
        rest_ms = max_i64(0, min_i64(rest_ms, f->timeout_ms));
        uint64_t rest_ns = (uint64_t)rest_ms * NS_PER_MS;
        uint64_t interval_ns = txn->all->abort_interval_ns;
        if (interval_ns > 0) { /* the same effect as Kafka's periodic scan */
            rest_ns += interval_ns - (loop_now_ns(txn->all->log->loop) + rest_ns) % interval_ns;
        }
        timer_set_in(&txn->timer, rest_ns);
    }
}

void txn_advance(struct txn *txn)
{
    timer_cancel(&txn->timer);
    if (txn->id->facts.state == TXN_ONGOING) {
        txn_await_end(txn);
    } else {
        check(txn_is_ending(&txn->id->facts));
        markers_begin(txn);
    }
}

void transactions_loaded(void *state)
{
    struct transactions *t = state;
    struct config_layers config = coord_config(t->log);
    int64_t interval_ms =
        config_number(&config, SETTING_TRANSACTION_ABORT_TIMED_OUT_TRANSACTION_CLEANUP_INTERVAL_MS);
    t->abort_interval_ns = (uint64_t)interval_ms * NS_PER_MS;
    txn_scale_limit(t);
    account_loaded(&t->log->accounts->of[ACCOUNT_TRANSACTIONS]);
    map_each (node, &t->map) {
        struct txn_id *id = container_of(node, struct txn_id, node);
        id->ended_ns = loop_now_ns(t->log->loop); /* unknown after a takeover */
        if (id->txn != NULL) {
            id->txn->since_ns = id->ended_ns;
            id->txn->may_span_deletion = true;
            txn_advance(id->txn);
        }
    }
    txn_expiry_start(t);
}

/* Its partitions need no markers: markers_send() finds out. */
void transactions_topic_deleted(void *state, const struct image_topic *topic)
{
    struct transactions *t = state;
    (void)topic;
    list_each (it, &t->open) {
        container_of(it, struct txn, link)->may_span_deletion = true;
    }
}

/* ---- what tools see ---------------------------------------------------------------------------*/

static const char *const TXN_STATE_NAMES[TXN_STATES] = {
    [TXN_EMPTY] = "Empty",
    [TXN_ONGOING] = "Ongoing",
    [TXN_PREPARE_COMMIT] = "PrepareCommit",
    [TXN_PREPARE_ABORT] = "PrepareAbort",
    [TXN_COMPLETE_COMMIT] = "CompleteCommit",
    [TXN_COMPLETE_ABORT] = "CompleteAbort",
};

const char *transactions_state(struct text name)
{
    static const char *const OTHERS[] = { "Dead",
                                          "PrepareEpochFence" }; /* Kafka's; no id has them */
    for (size_t i = 0; i < TXN_STATES; i++) {
        if (text_is(name, TXN_STATE_NAMES[i])) {
            return TXN_STATE_NAMES[i];
        }
    }
    return text_is(name, OTHERS[0]) ? OTHERS[0] : text_is(name, OTHERS[1]) ? OTHERS[1] : NULL;
}

static struct txn_listing listing_of(const struct transactions *t, const struct txn_id *id)
{
    const struct txn *txn = id->txn;
    const struct txn_facts *f = &id->facts;
    int64_t now_ms = loop_wall_ms(t->log->loop);
    struct txn_listing listing = {
        .id = txn_id_name(id),
        .state = TXN_STATE_NAMES[f->state],
        .producer_id = f->producer_id,
        .producer_epoch = f->epoch,
        .timeout_ms = f->timeout_ms,
        .start_ms = f->start_ms,
        .running_ms = f->start_ms >= 0 ? now_ms - f->start_ms : -1,
    };
    for (size_t i = 0; txn != NULL && i < txn->n_partitions; i++) {
        listing.n_places += txn->partitions[i].marker != MARKER_THERE;
    }
    return listing;
}

bool transactions_scan(const struct transactions *t, uint64_t *place,
                       void (*visit)(void *arg, const struct txn_listing *listing), void *arg)
{
    const struct map_node *first = map_scan(&t->map, place);
    for (const struct map_node *node = first; node != NULL; node = node->chain) {
        struct txn_listing listing = listing_of(t, container_of(node, struct txn_id, node));
        visit(arg, &listing);
    }
    return first != NULL;
}

size_t transactions_size(const struct transactions *t)
{
    return t->map.n;
}

const struct coord_log *transactions_log(const struct transactions *t)
{
    return t->log;
}

void transactions_count(const struct transactions *t, struct txn_counts *counts)
{
    list_each (it, &t->open) {
        const struct txn *txn = container_of(it, struct txn, link);
        enum txn_state state = txn->id->facts.state;
        bool ends = state == TXN_PREPARE_COMMIT || state == TXN_PREPARE_ABORT;
        size_t n_there = 0;
        for (size_t i = 0; ends && i < txn->n_partitions; i++) {
            counts->without_leader += txn->partitions[i].marker == MARKER_DUE;
            n_there += txn->partitions[i].marker == MARKER_THERE;
        }
        counts->without_end += ends && n_there == txn->n_partitions;
        if (state == TXN_ONGOING) {
            counts->open++;
            counts->oldest_ms = min_i64(counts->oldest_ms, txn->id->facts.start_ms);
            counts->deadline_ms =
                min_i64(counts->deadline_ms, txn->id->facts.start_ms + txn->id->facts.timeout_ms);
        }
    }
}

bool transactions_describe(const struct transactions *t, struct text id, struct arena *arena,
                           struct txn_listing *ret_listing, struct txn_place **ret_places)
{
    const struct txn_id *known = txn_id_find(t, id);
    size_t n = 0;
    if (known == NULL) {
        return false;
    }
    const struct txn *txn = known->txn;
    *ret_listing = listing_of(t, known);
    *ret_places = arena_zalloc_array(arena, ret_listing->n_places + 1, sizeof **ret_places);
    for (size_t i = 0; txn != NULL && i < txn->n_partitions; i++) {
        const struct txn_partition *p = &txn->partitions[i];
        if (p->marker != MARKER_THERE) {
            (*ret_places)[n++] =
                (struct txn_place){ .topic = arena_text(arena, p->topic), .partition = p->index };
        }
    }
    return true;
}

/* ---- life -------------------------------------------------------------------------------------*/

void *transactions_new(struct coord_log *log)
{
    struct transactions *t = mem_zalloc(sizeof *t);
    t->log = log;
    loop_random(log->loop, &t->seed, sizeof t->seed);
    map_init(&t->map);
    list_init(&t->open);
    account_add_owner(&log->accounts->of[ACCOUNT_TRANSACTIONS], &t->owner,
                      text_of(internal_topics[INTERNAL_TRANSACTIONS].name));
    arena_init(&t->scratch, 0);
    txn_calls_init(t);
    txn_expiry_init(t);
    return t;
}

void transactions_free(void *state)
{
    struct transactions *t = state;
    txn_calls_end(t);
    txn_expiry_stop(t);
    map_each (node, &t->map) {
        txn_id_free(t, container_of(node, struct txn_id, node));
    }
    map_release(&t->map);
    free(t->outcomes.items);
    arena_release(&t->scratch);
    free(t);
}
