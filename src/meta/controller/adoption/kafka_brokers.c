/* The brokers that the adoption of an Apache Kafka cluster waits for (kafka_brokers.h). */
#include "meta/controller/controller.h"

#include <chronik/base/map.h>
#include <chronik/base/node_plan.h>

static void node_set_add(struct node_set *set, int32_t id)
{
    if (node_set_has(set, id)) {
        return;
    }
    set->ids = mem_grow(set->ids, &set->cap, set->n + 1, sizeof *set->ids);
    size_t at = set->n++;
    for (; at > 0 && set->ids[at - 1] > id; at--) {
        set->ids[at] = set->ids[at - 1];
    }
    set->ids[at] = id;
}

void kafka_brokers_finish(struct kafka_brokers *kafka)
{
    image_free(kafka->image);
    free(kafka->holders.ids);
    free(kafka->missing.ids);
    free(kafka->without_metadata.ids);
    *kafka = (struct kafka_brokers){ .given_up = kafka->given_up, .accepted = kafka->accepted };
}

void kafka_brokers_release(struct kafka_brokers *kafka)
{
    kafka_brokers_finish(kafka);
    free(kafka->given_up.ids);
    free(kafka->accepted.ids);
    kafka->given_up = kafka->accepted = (struct node_set){ 0 };
}

/* ---- the reported logs ------------------------------------------------------------------------*/

/* The reported logs of one of Kafka's topics. */
struct kafka_logs {
    struct map_node node;
    struct uuid topic_id;
    uint64_t replicas[]; /* for each partition, a mask of positions in its list of replicas */
};

_Static_assert(IMAGE_REPLICAS_MAX <= 64, "a mask has a bit for each replica");

static bool kafka_logs_have_id(const struct map_node *node, const void *id)
{
    return uuid_equal(&container_of(node, struct kafka_logs, node)->topic_id, id);
}

/* Returns the topic's masks, which are zero at first. */
static uint64_t *kafka_logs_of(struct map *all, const struct image_topic *topic)
{
    uint64_t hash = hash_bytes(0, &topic->id, sizeof topic->id);
    struct map_node *node = map_find(all, hash, kafka_logs_have_id, &topic->id);
    if (node != NULL) {
        return container_of(node, struct kafka_logs, node)->replicas;
    }
    struct kafka_logs *logs =
        mem_zalloc(sizeof *logs + (size_t)topic->n_partitions * sizeof *logs->replicas);
    logs->topic_id = topic->id;
    map_insert(all, &logs->node, hash);
    return logs->replicas;
}

static void kafka_logs_add(struct map *all, const struct image *kafka, int32_t node,
                           const struct meta_report_directory_request_topic *reported)
{
    for (int32_t k = 0; k < reported->n_logs; k++) {
        int32_t index = reported->logs[k].partition;
        const struct image_partition *p = image_partition(kafka, &reported->id, index);
        for (unsigned r = 0; p != NULL && r < p->n_replicas; r++) {
            if (p->replicas[r] == node) {
                kafka_logs_of(all, image_topic_by_id(kafka, &reported->id))[index] |= 1ull << r;
            }
        }
    }
}

static void kafka_logs_init(struct map *all, const struct controller *c)
{
    map_init(all);
    for (size_t i = 0; c->adoption.kafka.image != NULL && i < c->adoption.n_reports; i++) {
        const struct controller_report *report = &c->adoption.reports[i];
        for (int32_t t = 0; t < report->request->n_topics; t++) {
            kafka_logs_add(all, c->adoption.kafka.image, report->node, &report->request->topics[t]);
        }
    }
}

static void kafka_logs_release(struct map *all)
{
    map_each (node, all) {
        map_remove(all, node);
        free(container_of(node, struct kafka_logs, node));
    }
    map_release(all);
}

/* ---- waiting ----------------------------------------------------------------------------------*/

/* The newest copy has everything that Kafka committed. Waiting reports are decided again after each
 * change, so the decoded copy is kept. */
static void kafka_brokers_decode_newest(struct controller *c)
{
    struct kafka_brokers *kafka = &c->adoption.kafka;
    const struct meta_report_directory_request_kafka *best = NULL;
    for (size_t i = 0; i < c->adoption.n_reports; i++) {
        const struct meta_report_directory_request_kafka *k = c->adoption.reports[i].request->kafka;
        if (k != NULL && (best == NULL || k->epoch > best->epoch ||
                          (k->epoch == best->epoch && k->end_offset > best->end_offset))) {
            best = k;
        }
    }
    if (best == NULL || best->epoch != kafka->epoch || best->end_offset != kafka->end_offset) {
        kafka_brokers_finish(kafka);
    }
    if (best != NULL && kafka->image == NULL && image_decode(best->image, &kafka->image) == 0) {
        kafka->epoch = best->epoch;
        kafka->end_offset = best->end_offset;
    }
}

static bool kafka_topic_is_pending(const struct image *image, const struct image_topic *topic)
{
    return image_topic_by_id(image, &topic->id) == NULL && !image_has_deleted(image, &topic->id) &&
           image_topic(image, text_of(topic->name)) == NULL;
}

/* Only Kafka's metadata tells which other brokers have partitions of a new topic. */
static bool kafka_report_needs_metadata(const struct controller *c,
                                        const struct controller_report *report)
{
    for (int32_t t = 0; report->request->used_kraft && t < report->request->n_topics; t++) {
        if (image_topic(c->image, report->request->topics[t].name) == NULL) {
            return !node_set_has(&c->adoption.kafka.accepted, report->node);
        }
    }
    return false;
}

static bool kafka_replica_was_complete(const struct image_partition *p, int32_t id)
{
    return image_has(p->isr, p->n_isr, id) || image_has(p->elr, p->n_elr, id);
}

/* Returns true if the adoption waits for a broker whose report lacks its log of the partition.
 * A replica outside the ISR may never have had a log, but a broker without any logs lacks its disk.
 * Kafka's metadata is no evidence of that disk, because metadata.log.dir may be another volume. */
static bool kafka_replica_is_awaited(const struct controller *c, const struct image_partition *p,
                                     int32_t id)
{
    for (size_t i = 0; i < c->adoption.n_reports; i++) {
        if (c->adoption.reports[i].node == id) {
            return c->adoption.reports[i].request->n_topics == 0 ||
                   kafka_replica_was_complete(p, id);
        }
    }
    return false;
}

static void kafka_brokers_add_holders(struct controller *c, const struct image_partition *p,
                                      uint64_t reported)
{
    for (unsigned r = 0; r < p->n_replicas; r++) {
        int32_t id = p->replicas[r];
        node_set_add(&c->adoption.kafka.holders, id);
        if ((reported >> r & 1) == 0 && !node_set_has(&c->adoption.kafka.given_up, id) &&
            kafka_replica_is_awaited(c, p, id)) {
            node_set_add(&c->adoption.kafka.missing, id);
        }
    }
}

void kafka_brokers_update(struct controller *c)
{
    struct kafka_brokers *kafka = &c->adoption.kafka;
    kafka_brokers_decode_newest(c);
    kafka->holders.n = kafka->missing.n = kafka->without_metadata.n = 0;
    if (kafka->image == NULL) {
        for (size_t i = 0; i < c->adoption.n_reports; i++) {
            if (kafka_report_needs_metadata(c, &c->adoption.reports[i])) {
                node_set_add(&kafka->without_metadata, c->adoption.reports[i].node);
            }
        }
        return;
    }
    struct map logs;
    kafka_logs_init(&logs, c);
    for (size_t t = 0; t < image_topic_count(kafka->image); t++) {
        const struct image_topic *topic = image_topic_at(kafka->image, t);
        int32_t n = kafka_topic_is_pending(c->image, topic) ? topic->n_partitions : 0;
        for (int32_t i = 0; i < n; i++) {
            kafka_brokers_add_holders(c, &topic->partitions[i], kafka_logs_of(&logs, topic)[i]);
        }
    }
    kafka_logs_release(&logs);
    for (size_t i = 0; i < kafka->holders.n; i++) {
        int32_t id = kafka->holders.ids[i];
        if (!node_set_has(&kafka->given_up, id) && !controller_has_report_of(c, id)) {
            node_set_add(&kafka->missing, id);
        }
    }
    /* A voter without replicas may have a newer copy of Kafka's metadata. */
    for (size_t i = 0; i < c->n_nodes && image_topic_count(c->image) == 0; i++) {
        int32_t id = c->nodes[i].id;
        if (c->nodes[i].votes && !node_set_has(&kafka->given_up, id) &&
            !controller_has_report_of(c, id)) {
            node_set_add(&kafka->missing, id);
        }
    }
}

/* ---- going on without the missing nodes -------------------------------------------------------*/

static void kafka_brokers_add_loss(const struct image_topic *topic, int32_t partition,
                                   uint64_t reported, struct node_plan *plan)
{
    const struct image_partition *p = &topic->partitions[partition];
    struct buf remaining = { 0 };
    bool loses_replica = false, has_complete_replica = false;
    for (unsigned i = 0; i < p->n_replicas; i++) {
        int32_t id = p->replicas[i];
        if ((reported >> i & 1) == 0) {
            loses_replica = true;
        } else if (kafka_replica_was_complete(p, id)) {
            has_complete_replica = true;
        } else {
            buf_printf(&remaining, "%s%d", remaining.len > 0 ? "," : "", (int)id);
        }
    }
    if (loses_replica && !has_complete_replica) {
        const struct node_loss loss = {
            .topic = text_of(topic->name),
            .partition = partition,
            .replicas = text_part((const char *)remaining.data, remaining.len),
        };
        node_plan_add_loss(plan, loss);
    }
    buf_release(&remaining);
}

void kafka_brokers_plan(const struct controller *c, struct text path, struct node_plan *plan)
{
    const struct kafka_brokers *kafka = &c->adoption.kafka;
    struct buf detail = { 0 };
    const struct node_set *named =
        kafka->image != NULL ? &kafka->missing : &kafka->without_metadata;
    check(named->n > 0);
    buf_printf(&detail, "%s",
               kafka->image != NULL
                   ? "These nodes have not started with all their logs from Apache Kafka:"
                   : "No started node has a readable __cluster_metadata-0, so Kafka's brokers, "
                     "settings and ACLs are unknown. Start a node that has this directory, or copy "
                     "the directory next to a broker's raft directory and restart that broker. "
                     "Consent adopts only the logs of these brokers:");
    for (size_t i = 0; i < named->n; i++) {
        buf_printf(&detail, " %d%s", (int)named->ids[i], i + 1 < named->n ? "," : ".");
    }
    node_plan_add(plan, PROBLEM_NODES_MISSING, path,
                  text_part((const char *)detail.data, detail.len),
                  arena_printf(&plan->arena, "%s %d %lld", image_cluster_id(c->image),
                               (int)kafka->epoch, (long long)kafka->end_offset));
    buf_release(&detail);
    struct map logs;
    kafka_logs_init(&logs, c);
    for (size_t t = 0; kafka->image != NULL && t < image_topic_count(kafka->image); t++) {
        const struct image_topic *topic = image_topic_at(kafka->image, t);
        int32_t n = kafka_topic_is_pending(c->image, topic) ? topic->n_partitions : 0;
        for (int32_t i = 0; i < n; i++) {
            kafka_brokers_add_loss(topic, i, kafka_logs_of(&logs, topic)[i], plan);
        }
    }
    kafka_logs_release(&logs);
}

void kafka_brokers_give_up(struct kafka_brokers *kafka)
{
    for (size_t i = 0; i < kafka->missing.n; i++) {
        node_set_add(&kafka->given_up, kafka->missing.ids[i]);
    }
    for (size_t i = 0; i < kafka->without_metadata.n; i++) {
        node_set_add(&kafka->accepted, kafka->without_metadata.ids[i]);
    }
    kafka->missing.n = kafka->without_metadata.n = 0;
}
