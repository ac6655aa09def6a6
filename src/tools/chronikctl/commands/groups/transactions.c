/* chronikctl transaction: what producers with transactions have open, and its end.
 *
 * Each transactional id is known to its coordinator. A new producer of that id aborts what an
 * earlier one has left open, and fences it: so does `abort`. */
#include "tools/chronikctl/ctl.h"
#include "tools/admin/hanging.h"
#include "tools/admin/nodes.h"
#include "tools/admin/polling.h"
#include "tools/admin/requests.h"

struct txn {
    struct text id;
    int32_t node;                                                         /* its coordinator */
    const struct describe_transactions_response_transaction_state *state; /* NULL: not described */
};

struct txns {
    struct txn *items;
    size_t n;
};

/* ---- which ------------------------------------------------------------------------------------*/

static int txns_compare(const void *a, const void *b)
{
    return text_compare(((const struct txn *)a)->id, ((const struct txn *)b)->id);
}

/* All ids, from all brokers. */
static void txns_list(struct ctl *ctl, const struct metadata_response *metadata,
                      struct txns *ret_txns)
{
    struct client_call **calls = admin_list_transactions(&ctl->admin, metadata, -1);
    size_t n = 0;
    for (int32_t i = 0; i < metadata->n_brokers; i++) {
        const struct list_transactions_response *response = admin_response(&ctl->admin, calls[i]);
        if (response != NULL && response->error != KAFKA_NONE) {
            ctl_refused(ctl, "node",
                        arena_printf(&ctl->admin.arena, "node %d", metadata->brokers[i].node_id),
                        response->error, TEXT_NULL);
        }
        n += response != NULL ? (size_t)response->n_transaction_states : 0;
    }
    struct txns txns = { .items = ctl_items(ctl, n, txn) };
    for (int32_t i = 0; i < metadata->n_brokers; i++) {
        const struct list_transactions_response *response =
            calls[i]->error == 0 ? calls[i]->response : NULL;
        for (int32_t k = 0; response != NULL && k < response->n_transaction_states; k++) {
            txns.items[txns.n++] =
                (struct txn){ .id = response->transaction_states[k].transactional_id,
                              .node = metadata->brokers[i].node_id };
        }
    }
    qsort(txns.items, txns.n, sizeof *txns.items, txns_compare);
    *ret_txns = txns;
}

/* Finds the transactions of the command line. */
static void txns_find(struct ctl *ctl, struct txns *ret_txns)
{
    const struct args *args = &ctl->args;
    struct txns txns = { .items = ctl_items(ctl, args->n_names, txn) };
    for (size_t i = 0; i < args->n_names; i++) {
        struct text id = text_of(args->names[i]);
        struct admin_coordinator found;
        if (!admin_find_coordinator(&ctl->admin, client_transaction(id), &found)) {
            return;
        }
        if (found.error != KAFKA_NONE) {
            ctl_refused(ctl, "transaction", id, found.error, TEXT_NULL);
        } else {
            txns.items[txns.n++] = (struct txn){ .id = id, .node = found.node };
        }
    }
    *ret_txns = txns;
}

/* ---- where they stand -------------------------------------------------------------------------*/

static void txns_describe(struct ctl *ctl, const struct txns *txns)
{
    struct client_call **calls = arena_zalloc_array(&ctl->admin.arena, txns->n + 1, sizeof *calls);
    for (size_t i = 0; i < txns->n; i++) {
        calls[i] =
            admin_begin_describe_transaction(&ctl->admin, txns->items[i].node, txns->items[i].id);
    }
    for (size_t i = 0; i < txns->n; i++) {
        const struct describe_transactions_response *response = admin_finish(&ctl->admin, calls[i]);
        if (response == NULL) {
            continue;
        }
        if (response->n_transaction_states != 1) {
            ctl_fail(ctl, CTL_FAILED, "node %d returned %d results for the transaction %.*s",
                     calls[i]->node, response->n_transaction_states, TEXT_ARG(txns->items[i].id));
        } else if (response->transaction_states->error != KAFKA_NONE) {
            ctl_refused(ctl, "transaction", txns->items[i].id, response->transaction_states->error,
                        TEXT_NULL);
        } else {
            txns->items[i].state = response->transaction_states;
            txns->items[i].node = calls[i]->node;
        }
    }
}

/* How long it has been open; -1: it is not. */
static int64_t txn_open_ms(const struct ctl *ctl, const struct txn *txn)
{
    bool is_open = txn->state->n_topics > 0 && txn->state->transaction_start_time_ms >= 0;
    return is_open
               ? max_i64(0, loop_wall_ms(ctl->admin.loop) - txn->state->transaction_start_time_ms)
               : -1;
}

void run_transaction_list(struct ctl *ctl)
{
    const struct metadata_response *metadata = nodes_read_running(&ctl->admin);
    struct txns txns;
    if (metadata == NULL) {
        return;
    }
    txns_list(ctl, metadata, &txns);
    txns_describe(ctl, &txns);
    for (size_t i = 0; i < txns.n; i++) {
        const struct txn *txn = &txns.items[i];
        if (txn->state != NULL) {
            output_text(&ctl->output, txn->id);
            output_text(&ctl->output, txn->state->transaction_state);
            output_number(&ctl->output, txn_open_ms(ctl, txn));
            output_number(&ctl->output, txn->state->producer_id);
            output_number(&ctl->output, txn->state->producer_epoch);
            output_number(&ctl->output, txn->node);
        }
    }
}

/* ---- one by one -------------------------------------------------------------------------------*/

static void txn_put_place(struct ctl *ctl, const struct txn *txn, struct text topic,
                          int32_t partition)
{
    output_text(&ctl->output, txn->id);
    output_text(&ctl->output, txn->state->transaction_state);
    output_number(&ctl->output, txn_open_ms(ctl, txn));
    output_text(&ctl->output, topic);
    output_number(&ctl->output, partition);
}

static void txns_show(struct ctl *ctl, struct txns *ret_txns)
{
    *ret_txns = (struct txns){ .n = 0 };
    txns_find(ctl, ret_txns);
    txns_describe(ctl, ret_txns);
    for (size_t i = 0; i < ret_txns->n; i++) {
        const struct txn *txn = &ret_txns->items[i];
        if (txn->state != NULL && txn->state->n_topics == 0) {
            txn_put_place(ctl, txn, TEXT_NULL, -1);
        }
        for (int32_t t = 0; txn->state != NULL && t < txn->state->n_topics; t++) {
            const struct describe_transactions_response_topic *topic = &txn->state->topics[t];
            for (int32_t p = 0; p < topic->n_partitions; p++) {
                txn_put_place(ctl, txn, topic->topic, topic->partitions[p]);
            }
        }
    }
}

void run_transaction_describe(struct ctl *ctl)
{
    struct txns txns;
    txns_show(ctl, &txns);
}

/* The coordinator responds when the markers are written, or with an error while they are in
 * progress. */
static void txn_fence(struct ctl *ctl, const struct txn *txn)
{
    enum { TIMEOUT_MS = 60000 };
    struct admin *admin = &ctl->admin;
    struct polling polling = polling_begin(
        admin, (struct polling_rule){ .pause_ms = 50, .n_pauses = 9, .limit_ms = 15000 });
    struct init_producer_id_request request = init_producer_id_request_default;
    const struct init_producer_id_response *response;
    request.transactional_id = txn->id;
    request.transaction_timeout_ms = TIMEOUT_MS;
    do {
        response =
            admin_finish(admin, admin_begin_about(admin, &wire_init_producer_id, 0, txn->node,
                                                  client_transaction(txn->id), &request));
    } while (response != NULL && response->error == KAFKA_CONCURRENT_TRANSACTIONS &&
             polling_pause(&polling));
    if (response != NULL && response->error != KAFKA_NONE) {
        ctl_refused(ctl, "transaction", txn->id, response->error, TEXT_NULL);
    }
}

/* Drops, with a note, the ids without an open transaction, so that their producers are not fenced
 * needlessly. */
static void txns_keep_open(struct ctl *ctl, struct txns *txns)
{
    size_t n_open = 0;
    for (size_t i = 0; i < txns->n; i++) {
        const struct txn *txn = &txns->items[i];
        if (text_is(txn->state->transaction_state, "Ongoing")) {
            txns->items[n_open++] = *txn;
        } else if (txn->state->n_topics > 0) {
            ctl_note(ctl,
                     "%.*s: its end is decided, and cannot change: it waits for these partitions. "
                     "chronikctl status says what they lack",
                     TEXT_ARG(txn->id));
        } else {
            ctl_note(ctl, "%.*s: no transaction is open, nothing to abort", TEXT_ARG(txn->id));
        }
    }
    txns->n = n_open;
}

void run_transaction_abort(struct ctl *ctl)
{
    struct txns txns;
    txns_show(ctl, &txns);
    if (ctl->shell.code == CTL_OK) {
        txns_keep_open(ctl, &txns);
    }
    struct rights needed = { .n = 0 };
    for (size_t i = 0; i < txns.n; i++) {
        rights_add(&ctl->admin, &needed, ACL_TRANSACTIONAL_ID, txns.items[i].id, ACL_WRITE);
    }
    if (ctl->shell.code == CTL_OK && txns.n > 0 &&
        ctl_require(ctl, &needed, &wire_init_producer_id) &&
        ctl_confirm(ctl, "abort these transactions, and fence their "
                         "producers")) {
        for (size_t i = 0; i < txns.n; i++) {
            txn_fence(ctl, &txns.items[i]);
        }
    }
}

/* ---- without a coordinator --------------------------------------------------------------------*/

static struct hanging_txns txns_find_hanging(struct ctl *ctl,
                                             const struct metadata_response *cluster)
{
    int32_t *nodes =
        arena_zalloc_array(&ctl->admin.arena, (size_t)cluster->n_brokers, sizeof *nodes);
    for (int32_t i = 0; i < cluster->n_brokers; i++) {
        nodes[i] = cluster->brokers[i].node_id;
    }
    return hanging_find(&ctl->admin, nodes, (size_t)cluster->n_brokers);
}

void run_transaction_repair(struct ctl *ctl)
{
    const struct metadata_response *cluster = nodes_read_running(&ctl->admin);
    if (cluster == NULL ||
        !ctl_require_one(ctl, ACL_CLUSTER, TEXT_NULL, ACL_DESCRIBE, &wire_describe_health)) {
        return;
    }
    struct hanging_txns found = txns_find_hanging(ctl, cluster);
    for (size_t i = 0; i < found.n; i++) {
        output_text(&ctl->output, found.items[i].open->topic);
        output_number(&ctl->output, found.items[i].open->partition);
        output_number(&ctl->output, found.items[i].open->first_offset);
        output_number(&ctl->output, found.items[i].open->producer_id);
    }
    if (found.n == 0 && found.gap == NULL) {
        ctl_note(ctl, "no transaction hangs, nothing to abort");
    } else if (found.n > 0 && ctl_confirm(ctl, "abort all hanging transactions")) {
        found = txns_find_hanging(ctl, cluster); /* the question may have taken long */
        for (size_t i = 0; i < found.n; i++) {
            hanging_abort(&ctl->admin, &found.items[i]);
        }
    }
    if (found.gap != NULL) {
        ctl_fail(ctl, CTL_FAILED, "not all transactions were checked (%s): see chronikctl status",
                 found.gap);
    }
}
