/* Reports this node's log end offsets to the controller, where a leader election depends on them.
 *
 * After a start, the logs that are in sync or eligible are reported. While the node serves, a
 * partition may become undecided, or a new controller may take over without the earlier reports:
 * then the logs of undecided partitions are reported again. So are ineligible replicas of
 * leaderless partitions, since an operator may elect the most complete of them. Stamps that
 * the start could not report go the same way.
 *
 * What can go wrong: a log is damaged. Its end proves nothing and is left out, so that an operator
 * decides about the partition. */
#include "internal.h"

#include <chronik/storage/log.h>

/* The controller assumes that an eligible replica without a reported end has been up all the time,
 * so such a replica is not reported again without need. */
static bool is_wanted(const struct image_partition *p, int32_t id, bool starts)
{
    if (!starts && p->leader >= 0 && p->recovery != IMAGE_UNDECIDED) {
        return false; /* nearly all partitions: their lists are not read */
    }
    bool eligible = image_has(p->isr, p->n_isr, id) || image_has(p->elr, p->n_elr, id);
    return eligible ? starts || p->recovery == IMAGE_UNDECIDED
                    : p->leader < 0 && image_has(p->replicas, p->n_replicas, id);
}

static void ends_add(const struct broker *broker, const struct uuid *topic_id, int32_t index,
                     struct meta_broker_state_request *to, size_t *cap)
{
    for (size_t i = 0; i < broker->stores.n; i++) {
        struct store *store = broker->stores.items[i];
        const struct log *log = store_find(store, topic_id, index);
        if (log == NULL || store_recovery(store)->damaged || log_damage(log) != NULL ||
            !broker_log_counts(broker, log)) {
            continue;
        }
        to->ends = mem_grow(to->ends, cap, (size_t)to->n_ends + 1, sizeof *to->ends);
        to->ends[to->n_ends++] = (struct meta_broker_state_request_end){
            .topic_id = *topic_id,
            .partition = index,
            .last_epoch = log_last_epoch(log),
            .end_offset = log_durable_end(log),
        };
    }
}

/* All ends are of one moment. So this takes one turn, and searches the image, whose partitions lie
 * side by side in memory. */
static void ends_gather(const struct broker *broker, bool starts,
                        struct meta_broker_state_request *to)
{
    const struct image *image = meta_image(broker->meta);
    size_t cap = 0;
    for (size_t t = 0; t < image_topic_count(image); t++) {
        const struct image_topic *topic = image_topic_at(image, t);
        for (int32_t i = 0; i < topic->n_partitions; i++) {
            if (is_wanted(&topic->partitions[i], broker->node_id, starts)) {
                ends_add(broker, &topic->id, i, to, &cap);
            }
        }
    }
}

void log_ends_report_all(const struct broker *broker, struct meta_broker_state_request *to)
{
    ends_gather(broker, true, to);
}

static void ends_reported(void *arg, enum kafka_error error, const void *response)
{
    struct broker *broker = arg;
    (void)response;
    broker->log_ends.request = NULL;
    if (error != KAFKA_NONE) {
        log_ends_report_soon(broker);
    }
}

static void ends_report(struct loop_task *task)
{
    enum { REPORT_TIMEOUT_S = 5 };
    struct broker *broker = container_of(task, struct broker, log_ends.task);
    struct meta_broker_state_request request = { .epoch = meta_broker_epoch(broker->meta) };
    if (broker->state != BROKER_SERVING || broker->fencing.disk_hangs) {
        return;
    }
    ends_gather(broker, false, &request);
    request.stamped = stamps_are_unreported(broker) ? stamps_index(broker) : 0;
    if (request.n_ends > 0 || request.stamped > 0) {
        if (broker->log_ends.request != NULL) {
            meta_cancel(broker->meta, broker->log_ends.request);
        }
        broker->log_ends.request = meta_broker_state(
            broker->meta, &request, loop_now_ns(broker->loop) + REPORT_TIMEOUT_S * NS_PER_S,
            ends_reported, broker);
    }
    free(request.ends);
}

void log_ends_report_soon(struct broker *broker)
{
    loop_defer(broker->loop, LOOP_ADVANCE, &broker->log_ends.task);
}

void log_ends_partition_changed(struct broker *broker, const struct image_partition *p)
{
    if (is_wanted(p, broker->node_id, false)) {
        log_ends_report_soon(broker);
    }
}

void log_ends_init(struct broker *broker)
{
    loop_task_init(&broker->log_ends.task, ends_report);
}

void log_ends_stop(struct broker *broker)
{
    loop_task_cancel(&broker->log_ends.task);
    if (broker->log_ends.request != NULL) {
        meta_cancel(broker->meta, broker->log_ends.request);
        broker->log_ends.request = NULL;
    }
}
