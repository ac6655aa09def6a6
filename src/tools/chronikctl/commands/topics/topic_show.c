/* chronikctl topic list and describe. */
#include "tools/admin/topics.h"
#include "tools/chronikctl/commands/settings.h"

static bool topic_is_healthy(const struct metadata_response_partition *p)
{
    return p->leader_id >= 0 && p->n_isr_nodes >= p->n_replica_nodes;
}

/* Drops the topics that the flags exclude. */
static void topic_filter(const struct ctl *ctl, struct topics *topics)
{
    bool internal = args_has(&ctl->args, FLAG_INTERNAL) || ctl->args.n_names > 0;
    bool unhealthy = args_has(&ctl->args, FLAG_UNHEALTHY);
    size_t n = 0;
    for (size_t i = 0; i < topics->n; i++) {
        const struct metadata_response_topic *response = topics->items[i].metadata;
        bool wanted = !unhealthy;
        for (int32_t k = 0; k < response->n_partitions && !wanted; k++) {
            wanted = !topic_is_healthy(&response->partitions[k]);
        }
        if (wanted && (internal || !response->is_internal)) {
            topics->items[n++] = topics->items[i];
        }
    }
    topics->n = n;
}

void run_topic_list(struct ctl *ctl)
{
    struct topics topics;
    struct output *output = &ctl->output;
    if (!topics_read(&ctl->admin, ctl_names(ctl), &topics)) {
        return;
    }
    topic_filter(ctl, &topics);
    topics_measure(&ctl->admin, &topics);
    topics_measure_remote(&ctl->admin, &topics);
    const struct text *cleanup = topics_setting(&ctl->admin, &topics, "cleanup.policy");
    for (size_t i = 0; i < topics.n; i++) {
        const struct topic *topic = &topics.items[i];
        int32_t replicas = 0;
        for (int32_t k = 0; k < topic->metadata->n_partitions; k++) {
            replicas = (int32_t)max_i64(replicas, topic->metadata->partitions[k].n_replica_nodes);
        }
        output_text(output, text_of(topic->name));
        output_number(output, topic->metadata->n_partitions);
        output_number(output, replicas);
        output_number(output, topic_size(topic));
        output_number(output, topic_records(topic));
        output_text(output, cleanup != NULL ? cleanup[i] : TEXT_NULL);
        output_number(output, topic->remote_size);
    }
}

void run_topic_describe(struct ctl *ctl)
{
    struct topics topics;
    struct output *output = &ctl->output;
    if (!topics_read(&ctl->admin, ctl_names(ctl), &topics)) {
        return;
    }
    topics_measure(&ctl->admin, &topics);
    struct partition_details **more =
        output->json || output->is_wide || args_has(&ctl->args, FLAG_COLUMNS)
            ? topics_read_details(&ctl->admin, &topics, TOPICS_PAGE)
            : NULL;
    for (size_t i = 0; i < topics.n; i++) {
        const struct topic *topic = &topics.items[i];
        for (int32_t k = 0; k < topic->metadata->n_partitions; k++) {
            const struct metadata_response_partition *p = &topic->metadata->partitions[k];
            if (args_has(&ctl->args, FLAG_UNHEALTHY) && topic_is_healthy(p)) {
                continue;
            }
            output_text(output, text_of(topic->name));
            output_number(output, p->partition_index);
            output_number(output, p->leader_id);
            output_ids(output, p->replica_nodes, p->n_replica_nodes);
            output_ids(output, p->isr_nodes, p->n_isr_nodes);
            output_number(output, topic->stats[k].start);
            output_number(output, topic->stats[k].end);
            output_number(output, topic->stats[k].size);
            output_number(output, p->leader_epoch);
            output_ids(output, p->offline_replicas, p->n_offline_replicas);
            const struct describe_topic_partitions_response_partition *e =
                more != NULL ? more[i][k].eligible : NULL;
            const struct list_partition_reassignments_response_partition *m =
                more != NULL ? more[i][k].move : NULL;
            output_ids(output, e ? e->eligible_leader_replicas : NULL,
                       e ? e->n_eligible_leader_replicas : -1);
            output_ids(output, m ? m->adding_replicas : NULL, m ? m->n_adding_replicas : -1);
            output_ids(output, m ? m->removing_replicas : NULL, m ? m->n_removing_replicas : -1);
        }
    }
    if (args_has(&ctl->args, FLAG_SETTINGS)) {
        struct text *names = ctl_items(ctl, topics.n, text);
        for (size_t i = 0; i < topics.n; i++) {
            names[i] = topics.items[i].metadata->name;
        }
        settings_put_of(ctl, false, names, topics.n);
    }
}
