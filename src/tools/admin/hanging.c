/* Finds hanging transactions in three rounds: leaders, coordinators, and the leaders again.
 *
 * A coordinator knows a transaction from before its first record until after its last marker. So
 * one that is open in the first and third round, and unknown in the second, hangs.
 *
 * A transaction is overdue if the coordinator knows its producer, but has not ended it in time.
 * Either its markers cannot be written, or it hangs behind a later transaction of that producer. */
#include "hanging.h"
#include "topics.h"

enum { HANGING_GRACE_MS = 12000 }; /* Kafka's settings look for timeouts only every ten seconds */

struct hanging_live {
    int64_t producer_id; /* first, for hanging_compare_i64() */
    int64_t timeout_ms;  /* INT32_MAX: none (KIP-939), or an older release */
};

struct hanging_search {
    struct admin *admin;
    const int32_t *nodes;
    size_t n_nodes;
    const char *gap;
};

/* Returns a response for each node; an empty one after a failure. */
static struct describe_health_response *hanging_request(struct hanging_search *s,
                                                        struct describe_health_request request)
{
    struct describe_health_response *lists =
        admin_items(s->admin, s->n_nodes, describe_health_response);
    struct client_call **calls = arena_zalloc_array(&s->admin->arena, s->n_nodes, sizeof *calls);
    for (size_t i = 0; i < s->n_nodes; i++) {
        calls[i] = admin_begin(s->admin, &wire_describe_health, 0, s->nodes[i], &request);
    }
    for (size_t i = 0; i < s->n_nodes; i++) {
        const struct describe_health_response *list = admin_try(s->admin, calls[i]);
        const char *failure = "it is starting, or needs an upgrade";
        lists[i] = list != NULL ? *list : describe_health_response_default;
        if (list == NULL) {
            failure = client_call_error_text(calls[i]);
        } else if (list->error != KAFKA_NONE) {
            failure = kafka_error_name(list->error);
        }
        if (lists[i].shard_count < 0) {
            s->gap = arena_printf(&s->admin->arena, "node %d: %s", s->nodes[i], failure).data;
        }
    }
    return lists;
}

static int hanging_compare_i64(const void *a, const void *b)
{
    const int64_t *x = a, *y = b;
    return (*x > *y) - (*x < *y);
}

static int hanging_compare(const void *a, const void *b)
{
    const struct describe_health_response_open_txn *x = ((const struct hanging_txn *)a)->open;
    const struct describe_health_response_open_txn *y = ((const struct hanging_txn *)b)->open;
    if (!text_equal(x->topic, y->topic)) {
        return text_compare(x->topic, y->topic);
    }
    if (x->partition != y->partition) {
        return x->partition < y->partition ? -1 : 1;
    }
    int order = hanging_compare_i64(&x->first_offset, &y->first_offset);
    return order != 0 ? order : hanging_compare_i64(&x->producer_id, &y->producer_id);
}

static struct hanging_txns hanging_list_open(struct hanging_search *s)
{
    const struct describe_health_response *lists =
        hanging_request(s, (struct describe_health_request){ .lists_open = true });
    size_t n = 0;
    for (size_t i = 0; i < s->n_nodes; i++) {
        n += (size_t)lists[i].n_open_txns;
    }
    struct hanging_txns txns = { .items = admin_items(s->admin, n + 1, hanging_txn) };
    for (size_t i = 0; i < s->n_nodes; i++) {
        for (int32_t k = 0; k < lists[i].n_open_txns; k++) {
            txns.items[txns.n++] = (struct hanging_txn){ &lists[i].open_txns[k], s->nodes[i] };
        }
    }
    qsort(txns.items, txns.n, sizeof *txns.items, hanging_compare);
    return txns;
}

/* Returns true if the lists cover every partition of __transaction_state. */
static bool hanging_has_all_shards(const struct hanging_search *s,
                                   const struct describe_health_response *lists)
{
    int64_t n_shards = -1;
    for (size_t i = 0; i < s->n_nodes; i++) {
        n_shards = max_i64(n_shards, lists[i].shard_count);
    }
    for (int32_t shard = 0; shard < n_shards; shard++) {
        size_t i = 0;
        while (i < s->n_nodes &&
               !ids_have(lists[i].listed_shards, lists[i].n_listed_shards, shard)) {
            i++;
        }
        if (i == s->n_nodes) {
            return false;
        }
    }
    return n_shards > 0 || s->gap == NULL; /* a silent node may know of a new topic */
}

/* Drops the transactions that a coordinator knows, or may know, and lists the overdue ones. */
static void hanging_drop_live(struct hanging_search *s, struct hanging_txns *txns)
{
    const struct describe_health_response *lists =
        hanging_request(s, (struct describe_health_request){ .lists_live = true });
    txns->overdue = admin_items(s->admin, txns->n, hanging_txn);
    for (size_t i = 0; i < s->n_nodes; i++) {
        size_t n_live = (size_t)lists[i].n_live_producers, n_kept = 0;
        if (n_live == 0) {
            continue;
        }
        struct hanging_live *live = admin_items(s->admin, n_live, hanging_live);
        for (int32_t k = 0; k < lists[i].n_live_producers; k++) {
            live[k].producer_id = lists[i].live_producers[k];
            live[k].timeout_ms =
                k < lists[i].n_live_timeouts_ms ? lists[i].live_timeouts_ms[k] : INT32_MAX;
        }
        qsort(live, n_live, sizeof *live, hanging_compare_i64);
        for (size_t k = 0; k < txns->n; k++) {
            const struct describe_health_response_open_txn *open = txns->items[k].open;
            const struct hanging_live *known =
                bsearch(&open->producer_id, live, n_live, sizeof *live, hanging_compare_i64);
            if (known == NULL) {
                txns->items[n_kept++] = txns->items[k];
            } else if (known->timeout_ms != INT32_MAX &&
                       open->blocked_ms > known->timeout_ms + HANGING_GRACE_MS) {
                txns->overdue[txns->n_overdue++] = txns->items[k];
            }
        }
        txns->n = n_kept;
    }
    if (!hanging_has_all_shards(s, lists)) {
        s->gap = s->gap != NULL ? s->gap : "a transaction coordinator is unavailable";
        txns->n = 0;
    }
}

struct hanging_txns hanging_find(struct admin *admin, const int32_t *nodes, size_t n_nodes)
{
    struct hanging_search s = { .admin = admin, .nodes = nodes, .n_nodes = n_nodes };
    struct hanging_txns unknown = hanging_list_open(&s);
    if (unknown.n > 0) {
        hanging_drop_live(&s, &unknown);
    }
    struct hanging_txns open = unknown.n > 0 ? hanging_list_open(&s) : unknown;
    struct hanging_txns found = { .items = open.items,
                                  .overdue = unknown.overdue,
                                  .n_overdue = unknown.n_overdue,
                                  .gap = s.gap };
    for (size_t i = 0; i < open.n; i++) {
        if (bsearch(&open.items[i], unknown.items, unknown.n, sizeof *unknown.items,
                    hanging_compare) != NULL) {
            found.items[found.n++] = open.items[i];
        }
    }
    return found;
}

void hanging_abort(struct admin *admin, const struct hanging_txn *txn)
{
    int32_t partition = txn->open->partition;
    struct write_txn_markers_request_topic topic = { .name = txn->open->topic,
                                                     .partition_indexes = &partition,
                                                     .n_partition_indexes = 1 };
    struct write_txn_markers_request_marker marker = {
        .producer_id = txn->open->producer_id,
        .producer_epoch = txn->open->producer_epoch,
        .coordinator_epoch = (int32_t)max_i64(0, txn->open->coordinator_epoch),
        .topics = &topic,
        .n_topics = 1,
    };
    const struct write_txn_markers_request request = { .markers = &marker, .n_markers = 1 };
    if (topic.name.len == 0) {
        admin_refused(admin, "topic", text_of("a hidden topic"), KAFKA_TOPIC_AUTHORIZATION_FAILED,
                      TEXT_NULL);
        return;
    }
    const struct write_txn_markers_response *response =
        admin_request(admin, &wire_write_txn_markers, 1, txn->leader, &request);
    if (response != NULL && response->n_markers == 1 && response->markers->n_topics == 1 &&
        response->markers->topics->n_partitions == 1 &&
        response->markers->topics->partitions->error != KAFKA_NONE) {
        admin_refused(admin, "partition",
                      arena_printf(&admin->arena, "%.*s-%d", TEXT_ARG(topic.name), partition),
                      response->markers->topics->partitions->error, TEXT_NULL);
    }
}
