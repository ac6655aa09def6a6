/* Asks the nodes which offsets their replicas of the affected partitions have. */
#include "recovery.h"

enum { COPIES_PER_REQUEST = 1000 }; /* a node describes no more */

const struct topic *recovery_topic(const struct recovery *r, struct text name)
{
    return name.len > 0 && r->view.topics.n > 0 ? topics_find(&r->view.topics, name) : NULL;
}

const struct metadata_response_partition *recovery_partition(const struct recovery *r,
                                                             struct text topic, int32_t partition)
{
    const struct topic *found = recovery_topic(r, topic);
    bool exists = found != NULL && partition >= 0 && partition < found->metadata->n_partitions;
    return exists ? &found->metadata->partitions[partition] : NULL;
}

const struct replica_copy *recovery_copies_of(const struct recovery *r, struct text topic,
                                              int32_t partition, size_t *ret_n)
{
    for (size_t i = 0; i < r->n_copies; i++) {
        if (r->copies[i].log.partition == partition && text_equal(r->copies[i].log.topic, topic)) {
            *ret_n = (size_t)recovery_partition(r, topic, partition)->n_replica_nodes;
            return &r->copies[i];
        }
    }
    *ret_n = 0;
    return NULL;
}

void recovery_want_copies(struct recovery *r, struct text topic, int32_t partition)
{
    const struct metadata_response_partition *p = recovery_partition(r, topic, partition);
    size_t n;
    if (p == NULL || recovery_copies_of(r, topic, partition, &n) != NULL) {
        return;
    }
    for (int32_t i = 0; i < p->n_replica_nodes; i++) {
        struct replica_copy copy = { .node = p->replica_nodes[i],
                                     .log = describe_health_response_copy_default };
        copy.log.topic = topic;
        copy.log.partition = partition;
        if (cluster_view_node(&r->view, copy.node)->is_offline ||
            ids_have(p->offline_replicas, p->n_offline_replicas, copy.node)) {
            copy.state = REPLICA_COPY_OFFLINE;
        }
        r->copies = findings_grow(r->ctl, r->copies, r->n_copies, sizeof copy);
        r->copies[r->n_copies++] = copy;
    }
}

/* Asks a node about its copies from `from` on. Returns where the next request begins. */
static size_t copies_read_page(struct recovery *r, int32_t node, size_t from)
{
    struct replica_copy *asked[COPIES_PER_REQUEST];
    struct describe_health_request request = {
        .replicas = ctl_items(r->ctl, COPIES_PER_REQUEST, describe_health_request_replica),
    };
    for (; from < r->n_copies && request.n_replicas < COPIES_PER_REQUEST; from++) {
        struct replica_copy *copy = &r->copies[from];
        if (copy->node == node && copy->state == REPLICA_COPY_UNKNOWN) {
            asked[request.n_replicas] = copy;
            request.replicas[request.n_replicas++] = (struct describe_health_request_replica){
                .topic = copy->log.topic, .partition = copy->log.partition, .trim_before = -1
            };
        }
    }
    int32_t n_asked = request.n_replicas;
    if (n_asked == 0) {
        return from;
    }
    struct admin *admin = &r->ctl->admin;
    const struct describe_health_response *response =
        admin_try(admin, admin_begin(admin, &wire_describe_health, 0, node, &request));
    for (int32_t i = 0; response != NULL && i < response->n_copies && i < n_asked; i++) {
        const struct describe_health_response_copy *log = &response->copies[i];
        if (log->partition != asked[i]->log.partition ||
            !text_equal(log->topic, asked[i]->log.topic)) {
            continue;
        }
        asked[i]->log = *log;
        asked[i]->state = log->is_damaged ? REPLICA_COPY_DAMAGED : REPLICA_COPY_ONLINE;
        if (log->end < 0) {
            asked[i]->state = REPLICA_COPY_MISSING;
        }
    }
    return from;
}

void recovery_read_copies(struct recovery *r)
{
    for (size_t i = 0; i < r->view.n_nodes; i++) {
        for (size_t at = 0; r->view.nodes[i].error == 0 && at < r->n_copies;) {
            at = copies_read_page(r, r->view.nodes[i].id, at);
        }
    }
}
