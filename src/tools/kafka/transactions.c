/* kafka-transactions.sh */
#include "tools/admin/nodes.h"
#include "tools/admin/topics.h"
#include "tool.h"
#include "tools/admin/requests.h"

static const struct kafka_option TRANSACTIONS_OPTIONS[] = {
    { "transactional-id", "ID", KAFKA_TEXT, '\0', "With describe: the transaction." },
    { "topic", "TOPIC", KAFKA_TEXT, '\0', "The topic." },
    { "partition", "N", KAFKA_NUMBER, '\0', "Its partition." },
    { "broker-id", "ID", KAFKA_NUMBER, '\0', "The replica of that broker, not the leader." },
    { "start-offset", "OFFSET", KAFKA_NUMBER, '\0', "With abort: where the transaction begins." },
    { "producer-id", "ID", KAFKA_NUMBER, '\0', "With abort, in the place of --start-offset." },
    { "producer-epoch", "N", KAFKA_NUMBER, '\0', "The same." },
    { "coordinator-epoch", "N", KAFKA_NUMBER, '\0', "The same." },
    { "max-transaction-timeout", "MINUTES", KAFKA_NUMBER, '\0',
      "With find-hanging: how long a transaction may take (15)." },
    { NULL, NULL, 0, '\0', NULL },
};

static struct text transactions_number(struct kafka *k, int64_t n)
{
    return arena_printf(&k->admin.arena, "%lld", (long long)n);
}

/* ---- list and describe ------------------------------------------------------------------------*/

static void transactions_list(struct kafka *k)
{
    static const char *const HEADINGS[] = { "TransactionalId", "Coordinator", "ProducerId",
                                            "TransactionState" };
    const struct metadata_response *cluster = nodes_read_running(&k->admin);
    if (cluster == NULL) {
        return;
    }
    int32_t n_brokers = cluster->n_brokers;
    struct client_call **calls = admin_list_transactions(&k->admin, cluster, -1);
    const struct list_transactions_response **response =
        arena_zalloc_array(&k->admin.arena, (size_t)n_brokers, sizeof(void *));
    size_t most = 0, n = 0;
    for (int32_t i = 0; i < n_brokers; i++) {
        response[i] = admin_response(&k->admin, calls[i]);
        if (response[i] == NULL || response[i]->error != KAFKA_NONE) {
            if (response[i] != NULL) {
                kafka_failed(k, "Failed to list transactions: %s",
                             kafka_error_text(response[i]->error));
            }
            return;
        }
        most += (size_t)response[i]->n_transaction_states * countof(HEADINGS);
    }
    struct text *cells = admin_items(&k->admin, most, text);
    for (int32_t i = 0; i < n_brokers; i++) {
        for (int32_t t = 0; t < response[i]->n_transaction_states; t++) {
            const struct list_transactions_response_transaction_state *s =
                &response[i]->transaction_states[t];
            cells[n++] = s->transactional_id;
            cells[n++] = transactions_number(k, cluster->brokers[i].node_id);
            cells[n++] = transactions_number(k, s->producer_id);
            cells[n++] = s->transaction_state;
        }
    }
    kafka_put_table(k, HEADINGS, countof(HEADINGS), cells, n);
}

/* Returns the coordinator, or -1 after reporting a failure. */
static int32_t transactions_coordinator(struct kafka *k, struct text id)
{
    struct admin_coordinator found;
    if (!admin_find_coordinator(&k->admin, client_transaction(id), &found)) {
        return -1;
    }
    if (found.error != KAFKA_NONE) {
        kafka_failed(k, "%s", kafka_error_text(found.error));
        return -1;
    }
    return found.node;
}

static void transactions_describe(struct kafka *k)
{
    static const char *const HEADINGS[] = {
        "CoordinatorId",
        "TransactionalId",
        "ProducerId",
        "ProducerEpoch",
        "TransactionState",
        "TransactionTimeoutMs",
        "CurrentTransactionStartTimeMs",
        "TransactionDurationMs",
        "TopicPartitions",
    };
    struct text id = text_of(kafka_value(k, "transactional-id"));
    int32_t node = transactions_coordinator(k, id);
    if (node < 0) {
        return;
    }
    struct client_call *call = admin_begin_describe_transaction(&k->admin, node, id);
    const struct describe_transactions_response *response = admin_finish(&k->admin, call);
    if (response == NULL || response->n_transaction_states != 1) {
        return;
    }
    const struct describe_transactions_response_transaction_state *s = response->transaction_states;
    if (s->error != KAFKA_NONE) {
        kafka_failed(k, "Failed to describe transaction state of transactional-id `%.*s`: %s",
                     TEXT_ARG(id),
                     s->error == KAFKA_TRANSACTIONAL_ID_NOT_FOUND ? "the ID could not be found"
                                                                  : kafka_error_text(s->error));
        return;
    }
    struct buf partitions = { 0 };
    for (int32_t t = 0; t < s->n_topics; t++) {
        for (int32_t p = 0; p < s->topics[t].n_partitions; p++) {
            buf_printf(&partitions, "%s%.*s-%d", partitions.len > 0 ? "," : "",
                       TEXT_ARG(s->topics[t].topic), s->topics[t].partitions[p]);
        }
    }
    bool is_open = s->transaction_start_time_ms >= 0;
    const struct text cells[] = {
        transactions_number(k, call->node),
        id,
        transactions_number(k, s->producer_id),
        transactions_number(k, s->producer_epoch),
        s->transaction_state,
        transactions_number(k, s->transaction_timeout_ms),
        is_open ? transactions_number(k, s->transaction_start_time_ms) : text_of("None"),
        is_open ? transactions_number(k, loop_wall_ms(k->admin.loop) - s->transaction_start_time_ms)
                : text_of("None"),
        text_part((char *)partitions.data, partitions.len),
    };
    kafka_put_table(k, HEADINGS, countof(HEADINGS), cells, countof(cells));
    buf_release(&partitions);
}

/* ---- producers --------------------------------------------------------------------------------*/

/* The producers of a partition, from its leader or from --broker-id; NULL after reporting a
 * failure. */
static const struct describe_producers_response_partition *
transactions_producers(struct kafka *k, const struct topic *topic, int32_t partition)
{
    struct describe_producers_request_topic asked = { .name = text_of(topic->name),
                                                      .partition_indexes = &partition,
                                                      .n_partition_indexes = 1 };
    const struct describe_producers_request request = { .topics = &asked, .n_topics = 1 };
    int32_t node =
        (int32_t)kafka_number(k, "broker-id", topic->metadata->partitions[partition].leader_id);
    const struct describe_producers_response *response =
        node >= 0 ? admin_request(&k->admin, &wire_describe_producers, 0, node, &request) : NULL;
    int16_t error = KAFKA_LEADER_NOT_AVAILABLE;
    if (response != NULL && response->n_topics == 1 && response->topics->n_partitions == 1) {
        error = response->topics->partitions->error;
    }
    if (error == KAFKA_NONE) {
        return response->topics->partitions;
    }
    if (response != NULL || node < 0) {
        kafka_failed(k, "Failed to describe producers for partition %s-%d on %s: %s", topic->name,
                     partition, kafka_has(k, "broker-id") ? "the broker" : "leader",
                     kafka_error_text(error));
    }
    return NULL;
}

/* Finds the partition of the command line. Returns NULL after reporting a missing one. */
static const struct topic *transactions_topic(struct kafka *k, struct topics *topics)
{
    int64_t partition = kafka_number(k, "partition", 0);
    if (!topics_read_all(&k->admin, topics)) {
        return NULL;
    }
    const struct topic *topic = topics_find(topics, text_of(kafka_value(k, "topic")));
    if (topic == NULL || partition < 0 || partition >= topic->metadata->n_partitions) {
        kafka_failed(k, "there is no partition %s-%lld", kafka_value(k, "topic"),
                     (long long)partition);
        return NULL;
    }
    return topic;
}

static void transactions_describe_producers(struct kafka *k)
{
    static const char *const HEADINGS[] = {
        "ProducerId",   "ProducerEpoch", "LatestCoordinatorEpoch",
        "LastSequence", "LastTimestamp", "CurrentTransactionStartOffset",
    };
    struct topics topics;
    const struct topic *topic = transactions_topic(k, &topics);
    const struct describe_producers_response_partition *p =
        topic != NULL ? transactions_producers(k, topic, (int32_t)kafka_number(k, "partition", 0))
                      : NULL;
    size_t n = 0;
    if (p == NULL) {
        return;
    }
    struct text *cells =
        admin_items(&k->admin, (size_t)p->n_active_producers * countof(HEADINGS), text);
    for (int32_t i = 0; i < p->n_active_producers; i++) {
        const struct describe_producers_response_active_producer *a = &p->active_producers[i];
        cells[n++] = transactions_number(k, a->producer_id);
        cells[n++] = transactions_number(k, a->producer_epoch);
        cells[n++] = transactions_number(k, a->coordinator_epoch);
        cells[n++] = transactions_number(k, a->last_sequence);
        cells[n++] = transactions_number(k, a->last_timestamp);
        cells[n++] = a->current_txn_start_offset >= 0
                         ? transactions_number(k, a->current_txn_start_offset)
                         : text_of("None");
    }
    kafka_put_table(k, HEADINGS, countof(HEADINGS), cells, n);
}

/* ---- abort ------------------------------------------------------------------------------------*/

/* Finds the producer whose transaction begins at that offset. Returns false, after reporting it, if
 * there is none. */
static bool transactions_find_producer(struct kafka *k, const struct topic *topic,
                                       struct write_txn_markers_request_marker *marker)
{
    int32_t partition = (int32_t)kafka_number(k, "partition", 0);
    int64_t start = kafka_number(k, "start-offset", -1);
    if (!kafka_has(k, "start-offset")) {
        marker->producer_id = kafka_number(k, "producer-id", -1);
        marker->producer_epoch = (int16_t)kafka_number(k, "producer-epoch", 0);
        marker->coordinator_epoch = (int32_t)max_i64(0, kafka_number(k, "coordinator-epoch", 0));
        return true;
    }
    const struct describe_producers_response_partition *p =
        transactions_producers(k, topic, partition);
    for (int32_t i = 0; p != NULL && i < p->n_active_producers; i++) {
        const struct describe_producers_response_active_producer *a = &p->active_producers[i];
        if (a->current_txn_start_offset == start && start >= 0) {
            marker->producer_id = a->producer_id;
            marker->producer_epoch = (int16_t)a->producer_epoch;
            marker->coordinator_epoch = (int32_t)max_i64(0, a->coordinator_epoch);
            return true;
        }
    }
    if (p != NULL) {
        kafka_failed(k,
                     "Could not find any open transactions starting at offset %lld on partition "
                     "%s-%d",
                     (long long)start, topic->name, partition);
    }
    return false;
}

static void transactions_abort(struct kafka *k)
{
    struct topics topics;
    int32_t partition = (int32_t)kafka_number(k, "partition", 0);
    struct write_txn_markers_request_marker marker = { .transaction_result = false };
    const struct write_txn_markers_request request = { .markers = &marker, .n_markers = 1 };
    const struct topic *topic = transactions_topic(k, &topics);
    if (topic == NULL || !transactions_find_producer(k, topic, &marker)) {
        return;
    }
    struct write_txn_markers_request_topic part = { .name = text_of(topic->name),
                                                    .partition_indexes = &partition,
                                                    .n_partition_indexes = 1 };
    marker.topics = &part;
    marker.n_topics = 1;
    const struct write_txn_markers_response *response =
        admin_request(&k->admin, &wire_write_txn_markers, 1,
                      topic->metadata->partitions[partition].leader_id, &request);
    if (response != NULL && response->n_markers == 1 && response->markers->n_topics == 1 &&
        response->markers->topics->n_partitions == 1 &&
        response->markers->topics->partitions->error != KAFKA_NONE) {
        kafka_failed(k, "Failed to abort transaction of producer %lld in %s-%d: %s",
                     (long long)marker.producer_id, topic->name, partition,
                     kafka_error_text(response->markers->topics->partitions->error));
    }
}

/* ---- find-hanging -----------------------------------------------------------------------------*/

/* Returns true if a coordinator has a transaction of that producer in the partition. */
static bool transactions_is_known(struct kafka *k, const struct metadata_response *cluster,
                                  int64_t producer, const struct topic *topic, int32_t partition)
{
    struct client_call **calls = admin_list_transactions(&k->admin, cluster, producer);
    for (int32_t i = 0; i < cluster->n_brokers; i++) {
        int32_t node = cluster->brokers[i].node_id;
        const struct list_transactions_response *ids = admin_response(&k->admin, calls[i]);
        for (int32_t t = 0; ids != NULL && t < ids->n_transaction_states; t++) {
            struct text id = ids->transaction_states[t].transactional_id;
            const struct describe_transactions_response *response =
                admin_finish(&k->admin, admin_begin_describe_transaction(&k->admin, node, id));
            const struct describe_transactions_response_transaction_state *s =
                response != NULL && response->n_transaction_states == 1
                    ? response->transaction_states
                    : NULL;
            for (int32_t p = 0; s != NULL && p < s->n_topics; p++) {
                if (text_is(s->topics[p].topic, topic->name) &&
                    ids_have(s->topics[p].partitions, s->topics[p].n_partitions, partition)) {
                    return true;
                }
            }
        }
    }
    return false;
}

struct transactions_row {
    struct text *cells;
    size_t n, cap;
};

/* Adds the hanging transactions of the partition. Returns false after reporting a failure. */
static bool transactions_search(struct kafka *k, const struct topics *topics,
                                const struct topic *topic, int32_t partition,
                                struct transactions_row *output)
{
    enum { COLUMNS = 8, MINUTE_MS = 60000 };
    int64_t limit = kafka_number(k, "max-transaction-timeout", 15) * MINUTE_MS;
    const struct describe_producers_response_partition *p =
        transactions_producers(k, topic, partition);
    for (int32_t i = 0; p != NULL && i < p->n_active_producers; i++) {
        const struct describe_producers_response_active_producer *a = &p->active_producers[i];
        int64_t open = loop_wall_ms(k->admin.loop) - a->last_timestamp;
        if (a->current_txn_start_offset < 0 || open <= limit ||
            transactions_is_known(k, topics->metadata, a->producer_id, topic, partition)) {
            continue;
        }
        output->cells =
            mem_grow(output->cells, &output->cap, output->n + COLUMNS, sizeof *output->cells);
        output->cells[output->n++] = text_of(topic->name);
        output->cells[output->n++] = transactions_number(k, partition);
        output->cells[output->n++] = transactions_number(k, a->producer_id);
        output->cells[output->n++] = transactions_number(k, a->producer_epoch);
        output->cells[output->n++] = transactions_number(k, a->coordinator_epoch);
        output->cells[output->n++] = transactions_number(k, a->current_txn_start_offset);
        output->cells[output->n++] = transactions_number(k, a->last_timestamp);
        output->cells[output->n++] = transactions_number(k, open / MINUTE_MS);
    }
    return p != NULL;
}

static void transactions_find_hanging(struct kafka *k)
{
    static const char *const HEADINGS[] = { "Topic",         "Partition",        "ProducerId",
                                            "ProducerEpoch", "CoordinatorEpoch", "StartOffset",
                                            "LastTimestamp", "Duration(min)" };
    struct topics topics;
    struct transactions_row output = { .n = 0 };
    int32_t broker = (int32_t)kafka_number(k, "broker-id", -1);
    bool ok = topics_read_all(&k->admin, &topics);
    for (size_t i = 0; ok && i < topics.n; i++) {
        const struct topic *topic = &topics.items[i];
        if (kafka_has(k, "topic") && strcmp(topic->name, kafka_value(k, "topic")) != 0) {
            continue;
        }
        for (int32_t p = 0; ok && p < topic->metadata->n_partitions; p++) {
            const struct metadata_response_partition *m = &topic->metadata->partitions[p];
            if ((broker < 0 || ids_have(m->replica_nodes, m->n_replica_nodes, broker)) &&
                kafka_number(k, "partition", p) == p) {
                ok = transactions_search(k, &topics, topic, p, &output);
            }
        }
    }
    if (ok) {
        kafka_put_table(k, HEADINGS, countof(HEADINGS), output.cells, output.n);
    }
    free(output.cells);
}

/* ---- the tool ---------------------------------------------------------------------------------*/

static const struct {
    const char *command, *needs; /* options, separated by blanks */
    void (*run)(struct kafka *k);
} TRANSACTIONS_COMMANDS[] = {
    { "list", NULL, transactions_list },
    { "describe", "transactional-id", transactions_describe },
    { "describe-producers", "topic partition", transactions_describe_producers },
    { "abort", "topic partition", transactions_abort },
    { "find-hanging", NULL, transactions_find_hanging },
};

static void transactions_run(struct kafka *k)
{
    const char *command = kafka_command(k, "list describe describe-producers abort find-hanging");
    for (size_t i = 0; command != NULL && i < countof(TRANSACTIONS_COMMANDS); i++) {
        struct text rest = text_of(TRANSACTIONS_COMMANDS[i].needs);
        if (strcmp(TRANSACTIONS_COMMANDS[i].command, command) != 0) {
            continue;
        }
        while (rest.data != NULL) {
            char *option = text_dup(text_cut(&rest, ' '));
            bool is_there = kafka_needs(k, option);
            free(option);
            if (!is_there) {
                return;
            }
        }
        if (strcmp(command, "abort") == 0 && !kafka_has(k, "start-offset") &&
            !kafka_has(k, "producer-id")) {
            kafka_wrong(k, "The transaction to abort must be identified either with --start-offset "
                           "(for brokers on 3.0 or above) or with --producer-id, --producer-epoch, "
                           "and --coordinator-epoch (for older brokers)");
        } else if (strcmp(command, "find-hanging") == 0 && !kafka_has(k, "topic") &&
                   !kafka_has(k, "broker-id")) {
            kafka_wrong(k, "The `find-hanging` command requires either --topic or --broker-id to "
                           "limit the scope of the search");
        } else if (kafka_needs(k, "bootstrap-server") && kafka_connect(k)) {
            TRANSACTIONS_COMMANDS[i].run(k);
        }
    }
}

const struct kafka_tool kafka_transactions = {
    .name = "transactions",
    .text = "Inspects and aborts transactions: "
            "list, describe, describe-producers, abort, find-hanging.",
    .options = TRANSACTIONS_OPTIONS,
    .run = transactions_run,
};
