/* Starts reassignments, and polls the controller until they are complete.
 *
 * After an interrupt the cluster completes those that have begun. Their throttle is removed first,
 * since nothing would remove it later. */
#include "moves.h"

#include "tools/shell/units.h"

enum {
    MOVES_POLL_MS = 200,
    MOVES_NOTE_MS = 1000,
    MOVES_TIMEOUT_MS = 30000,
    MOVES_FOR_EACH_NODE = 2, /* partitions in flight, on average */
    MOVES_SMALL_BYTES = 16 << 20,
    MOVES_SMALL_FACTOR = 32, /* this many small partitions count as one */
};

static int moves_compare(const void *a, const void *b)
{
    const struct move *first = a, *second = b;
    int order = text_compare(first->topic, second->topic);
    return order != 0
               ? order
               : (first->partition > second->partition) - (first->partition < second->partition);
}

void moves_sort(struct move *moves, size_t n)
{
    if (n > 0) {
        qsort(moves, n, sizeof *moves, moves_compare);
    }
}

bool moves_find(struct ctl *ctl, const struct topics *topics, struct move *moves, size_t n)
{
    bool ok = true;
    for (size_t i = 0; i < n; i++) {
        const struct topic *topic = topics_find(topics, moves[i].topic);
        if (topic == NULL || moves[i].partition >= topic->metadata->n_partitions) {
            ctl_refused(ctl, "topic", moves[i].topic, KAFKA_UNKNOWN_TOPIC_OR_PARTITION,
                        text_of("there is no such partition"));
            ok = false;
        } else {
            moves[i].now = &topic->metadata->partitions[moves[i].partition];
        }
    }
    return ok;
}

void moves_put(struct ctl *ctl, const struct move *moves, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        output_text(&ctl->output, moves[i].topic);
        output_number(&ctl->output, moves[i].partition);
        output_ids(&ctl->output, moves[i].now->replica_nodes, moves[i].now->n_replica_nodes);
        output_ids(&ctl->output, moves[i].nodes, moves[i].n_nodes);
    }
}

/* ---- beginning --------------------------------------------------------------------------------*/

static void moves_report_refused(struct ctl *ctl,
                                 const struct alter_partition_reassignments_response *response)
{
    if (response->error != KAFKA_NONE) {
        ctl_refused(ctl, "topic", text_of("all"), response->error, response->error_message);
    }
    for (int32_t i = 0; i < response->n_topics; i++) {
        for (int32_t k = 0; k < response->topics[i].n_partitions; k++) {
            const struct alter_partition_reassignments_response_partition *p =
                &response->topics[i].partitions[k];
            if (p->error != KAFKA_NONE) {
                struct text name = arena_printf(
                    &ctl->arena, "%.*s-%d", TEXT_ARG(response->topics[i].name), p->partition_index);
                ctl_refused(ctl, "partition", name, p->error, p->error_message);
            }
        }
    }
}

void moves_begin(struct ctl *ctl, const struct move *moves, size_t n)
{
    struct alter_partition_reassignments_request request = {
        .timeout_ms = MOVES_TIMEOUT_MS,
        .allow_replication_factor_change = true,
        .topics = ctl_items(ctl, n, alter_partition_reassignments_request_topic),
    };
    struct alter_partition_reassignments_request_partition *to =
        ctl_items(ctl, n, alter_partition_reassignments_request_partition);
    for (size_t i = 0; i < n; i++, to++) {
        if (i == 0 || !text_equal(moves[i].topic, moves[i - 1].topic)) {
            request.topics[request.n_topics].name = moves[i].topic;
            request.topics[request.n_topics++].partitions = to;
        }
        request.topics[request.n_topics - 1].n_partitions++;
        to->partition_index = moves[i].partition;
        to->replicas = moves[i].nodes;
        to->n_replicas = moves[i].n_nodes;
    }
    const struct alter_partition_reassignments_response *response =
        ctl_request(ctl, &wire_alter_partition_reassignments, 0, CLIENT_CONTROLLER, &request);
    if (response != NULL) {
        moves_report_refused(ctl, response);
    }
}

/* ---- waiting ----------------------------------------------------------------------------------*/

/* How many of the moves are in flight; -1: no broker responds. */
static int64_t moves_count(struct ctl *ctl, const struct move *moves, size_t n)
{
    const struct list_partition_reassignments_response *response =
        ctl_request(ctl, &wire_list_partition_reassignments, 0, CLIENT_CONTROLLER,
                    &list_partition_reassignments_request_default);
    int64_t left = 0;
    if (response == NULL || response->error != KAFKA_NONE) {
        return -1;
    }
    for (int32_t t = 0; t < response->n_topics; t++) {
        const struct list_partition_reassignments_response_topic *topic = &response->topics[t];
        for (int32_t i = 0; i < topic->n_partitions; i++) {
            const struct move wanted = { .topic = topic->name,
                                         .partition = topic->partitions[i].partition_index };
            left += n > 0 && bsearch(&wanted, moves, n, sizeof *moves, moves_compare) != NULL;
        }
    }
    return left;
}

static void moves_interrupt(void *arg)
{
    *(bool *)arg = true;
}

/* Keeps up to `at_once` moves in progress (more if they are small), until all are complete or a
 * signal arrives. */
static void moves_wait(struct ctl *ctl, const struct move *moves, size_t n, size_t at_once)
{
    int64_t under_way = 0, said = -1;
    size_t begun = 0;
    uint64_t note_ns = 0;
    bool *is_interrupted =
        arena_zalloc(&ctl->arena, sizeof *is_interrupted); /* signals may be late */
    ctl_on_interrupt(
        ctl, moves_interrupt, is_interrupted,
        "reassignments go on, and the throttle of --rate may stay: repeat the command later");
    while (!*is_interrupted &&
           (under_way > 0 || (under_way == 0 && begun < n && ctl->code == CTL_OK))) {
        int64_t left = (int64_t)(n - begun) + under_way;
        if (left != said && loop_clock_ns(ctl->loop) >= note_ns) {
            note_ns = loop_clock_ns(ctl->loop) + MOVES_NOTE_MS * NS_PER_MS;
            ctl_note(ctl, "reassignments left: %lld", (long long)left);
            said = left;
        }
        size_t more = 0;
        while (begun + more < n &&
               (size_t)under_way + more <
                   at_once *
                       (moves[begun + more].bytes < MOVES_SMALL_BYTES ? MOVES_SMALL_FACTOR : 1)) {
            more++;
        }
        if (more > 0 && ctl->code == CTL_OK) {
            moves_begin(ctl, moves + begun, more);
            begun += more;
        } else {
            ctl_sleep(ctl, MOVES_POLL_MS);
        }
        arena_reset(&ctl->responses);
        under_way = moves_count(ctl, moves, begun);
    }
    if (*is_interrupted) {
        ctl_fail(ctl, CTL_FAILED,
                 "interrupted: %lld reassignments go on, and %zu have not begun; chronikctl "
                 "partition list shows them",
                 (long long)under_way, n - begun);
    }
}

static void moves_report_unthrottled(struct ctl *ctl, const struct throttle_refusal *refusal)
{
    if (refusal->error != KAFKA_NONE) {
        ctl_refused(ctl, "limit", refusal->name, refusal->error, refusal->message);
    }
}

void moves_run(struct ctl *ctl, const struct move *moves, size_t n, const struct moves_pace *pace)
{
    struct throttle_refusal refusal = { .error = KAFKA_NONE };
    const struct metadata_response *cluster = topics_read_brokers(ctl);
    if (cluster == NULL) {
        return;
    }
    if (pace->rate > 0 && !throttles_set(ctl, cluster, moves, n, pace->rate, &refusal)) {
        moves_report_unthrottled(ctl, &refusal);
        ctl_note(ctl, "Nothing is moved, as the limit cannot be set.");
        ctl->is_quiet = true; /* the reason was printed */
        throttles_clear(ctl, cluster, moves, n, &refusal);
        return;
    }
    size_t at_once = MOVES_FOR_EACH_NODE * (size_t)max_i64(cluster->n_brokers, 1);
    moves_wait(ctl, moves, n, pace->all_at_once ? n : at_once);
    if (pace->rate > 0 && ((cluster = topics_read_brokers(ctl)) == NULL ||
                           !throttles_clear(ctl, cluster, moves, n, &refusal))) {
        moves_report_unthrottled(ctl, &refusal);
        ctl_note(ctl,
                 "The limit stays. When the cluster is well, type the command again, or delete "
                 "leader. and follower.replication.throttled.rate of the brokers.");
    }
}

void moves_elect(struct ctl *ctl, const struct move *moves, size_t n)
{
    struct elect_leaders_request request = elect_leaders_request_default;
    request.topics = ctl_items(ctl, n, elect_leaders_request_topic);
    request.n_topics = 0;
    int32_t *to = arena_zalloc_array(&ctl->arena, n, sizeof *to);
    for (size_t i = 0; i < n; i++, to++) {
        if (i == 0 || !text_equal(moves[i].topic, moves[i - 1].topic)) {
            request.topics[request.n_topics++] =
                (struct elect_leaders_request_topic){ .name = moves[i].topic, .partitions = to };
        }
        request.topics[request.n_topics - 1].n_partitions++;
        *to = moves[i].partition;
    }
    ctl_request(ctl, &wire_elect_leaders, 0, CLIENT_CONTROLLER, &request);
}

bool moves_read_rate(struct ctl *ctl, int64_t *ret_rate)
{
    const char *rate = args_value(&ctl->args, FLAG_RATE);
    *ret_rate = 0;
    if (rate != NULL && (!units_parse_bytes(text_of(rate), ret_rate) || *ret_rate <= 0)) {
        ctl_fail(ctl, CTL_USAGE, "--rate %s: not bytes a second, as in 50M", rate);
        return false;
    }
    return true;
}
