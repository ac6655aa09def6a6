/* Starts reassignments, counts those in progress, and elects their leaders. */
#include "moves.h"
#include "requests.h"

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

bool moves_find(struct admin *admin, const struct topics *topics, struct move *moves, size_t n)
{
    bool ok = true;
    for (size_t i = 0; i < n; i++) {
        const struct topic *topic = topics_find(topics, moves[i].topic);
        if (topic == NULL || moves[i].partition < 0 ||
            moves[i].partition >= topic->metadata->n_partitions) {
            admin_refused(admin, "topic", moves[i].topic, KAFKA_UNKNOWN_TOPIC_OR_PARTITION,
                          text_of("there is no such partition"));
            ok = false;
        } else {
            moves[i].now = &topic->metadata->partitions[moves[i].partition];
        }
    }
    return ok;
}

/* ---- beginning --------------------------------------------------------------------------------*/

static void moves_report_refused(struct admin *admin,
                                 const struct alter_partition_reassignments_response *response)
{
    if (response->error != KAFKA_NONE) {
        admin_refused(admin, "topic", text_of("all"), response->error, response->error_message);
    }
    for (int32_t i = 0; i < response->n_topics; i++) {
        for (int32_t k = 0; k < response->topics[i].n_partitions; k++) {
            const struct alter_partition_reassignments_response_partition *p =
                &response->topics[i].partitions[k];
            if (p->error != KAFKA_NONE) {
                struct text name =
                    arena_printf(&admin->arena, "%.*s-%d", TEXT_ARG(response->topics[i].name),
                                 p->partition_index);
                admin_refused(admin, "partition", name, p->error, p->error_message);
            }
        }
    }
}

const struct alter_partition_reassignments_response *
moves_request(struct admin *admin, const struct move *moves, size_t n, bool may_change_factor)
{
    struct alter_partition_reassignments_request request = {
        .timeout_ms = admin->change_timeout_ms,
        .allow_replication_factor_change = may_change_factor,
        .topics = admin_items(admin, n, alter_partition_reassignments_request_topic),
    };
    struct alter_partition_reassignments_request_partition *to =
        admin_items(admin, n, alter_partition_reassignments_request_partition);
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
    return admin_request(admin, &wire_alter_partition_reassignments, 0, CLIENT_CONTROLLER,
                         &request);
}

void moves_begin(struct admin *admin, const struct move *moves, size_t n)
{
    const struct alter_partition_reassignments_response *response =
        moves_request(admin, moves, n, true);
    if (response != NULL) {
        moves_report_refused(admin, response);
    }
}

/* ---- waiting ----------------------------------------------------------------------------------*/

int64_t moves_count(struct admin *admin, const struct move *moves, size_t n)
{
    const struct list_partition_reassignments_response *response =
        admin_finish(admin, admin_begin_list_reassignments(admin));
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

void moves_elect(struct admin *admin, const struct move *moves, size_t n)
{
    struct admin_partition *partitions = admin_items(admin, n, admin_partition);
    for (size_t i = 0; i < n; i++) {
        partitions[i] = (struct admin_partition){ moves[i].topic, moves[i].partition };
    }
    admin_finish(admin, admin_begin_elect_leaders(admin, partitions, (int32_t)n, false));
}
