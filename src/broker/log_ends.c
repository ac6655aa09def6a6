/* Reports this node's log end offsets to the controller, where a leader election depends on them.
 *
 * After a start, the logs that are in sync or eligible are reported. The controller keeps reports
 * only in memory, so a serving node reports its eligible replicas again when the controller or a
 * broker changes. It also reports all replicas of leaderless partitions, since an operator may
 * elect the most complete replica. A leader whose ISR is too small reports its high watermark, with
 * which the controller compares restarted replicas. Stamps that the start could not report go the
 * same way.
 *
 * What can go wrong: a log of an undecided partition is damaged. Its end proves nothing and is left
 * out, so that an operator decides about the partition. */
#include "internal.h"

#include <chronik/storage/log.h>

static bool is_wanted(const struct image_partition *p, int32_t id, bool starts)
{
    if (!starts && p->leader >= 0 && p->n_elr == 0) {
        return false; /* nearly all partitions: their lists are not read */
    }
    if (image_has(p->elr, p->n_elr, id)) {
        return starts || p->recovery == IMAGE_UNDECIDED || p->n_isr + p->n_elr > 1;
    }
    if (image_has(p->isr, p->n_isr, id)) {
        return starts;
    }
    return p->leader < 0 && image_has(p->replicas, p->n_replicas, id);
}

/* A leader can declare its own earlier epoch void before its new epoch is durable. So a void epoch
 * marks a log as an older copy only if that epoch has records (rule 31). */
int32_t log_ends_last_epoch(const struct log *log, const struct image_partition *p)
{
    int32_t last = log_last_epoch(log);
    bool is_void = p->recovery != IMAGE_UNDECIDED && last > p->void_after && last < p->void_before;
    return is_void ? log_epoch_at(log, log_end(log) - 1) : last;
}

/* Returns false if there is no end to report. A clean election waits for eligible replicas, so they
 * report a damaged or absent log too; the registration has removed those that lost records. */
static bool ends_read_log(const struct broker *broker, const struct image_partition *p,
                          struct meta_broker_state_request_end *end)
{
    const struct image_broker *self = broker_self(broker);
    bool is_awaited = p->recovery != IMAGE_UNDECIDED && self != NULL &&
                      image_has(p->elr, p->n_elr, self->id) && image_replica_is_online(self, p);
    for (size_t i = 0; i < broker->stores.n; i++) {
        struct store *store = broker->stores.items[i];
        const struct log *log = store_find(store, &end->topic_id, end->partition);
        if (log != NULL && broker_log_counts(broker, log) &&
            (is_awaited || (!store_recovery(store)->damaged && log_damage(log) == NULL))) {
            end->last_epoch = log_ends_last_epoch(log, p);
            end->end_offset = log_durable_end(log);
            end->record_epoch = log_epoch_at(log, end->end_offset - 1);
            end->start_offset = p->remote == NULL ? log_start_offset(log) : 0;
            return true;
        }
    }
    return is_awaited;
}

/* Returns false unless an eligible replica has restarted, and the high watermark is the end of the
 * committed records. A new leader may not know that end, and a proposed ISR may let it advance. */
static bool ends_read_watermark(const struct broker *broker, const struct image_partition *state,
                                struct meta_broker_state_request_end *end)
{
    bool has_restarted = false;
    for (unsigned i = 0; i < state->n_elr; i++) {
        const struct image_broker *b = image_broker(meta_image(broker->meta), state->elr[i]);
        has_restarted |= b != NULL && b->epoch >= state->elr_since;
    }
    const struct partition *p =
        has_restarted ? replicas_partition(&broker->replicas, &end->topic_id, end->partition)
                      : NULL;
    if (p == NULL || p->role != PARTITION_LEADER || p->isr.proposing || isr_is_large_enough(p) ||
        p->high_watermark < p->epoch_start) {
        return false;
    }
    end->last_epoch = p->leader_epoch;
    end->end_offset = p->high_watermark;
    end->committed_epoch = log_epoch_at(p->log, p->high_watermark - 1);
    return true;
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
            const struct image_partition *p = &topic->partitions[i];
            struct meta_broker_state_request_end end = {
                .topic_id = topic->id, .partition = i, .last_epoch = -1, .record_epoch = -1
            };
            if ((p->leader == broker->node_id && ends_read_watermark(broker, p, &end)) ||
                (is_wanted(p, broker->node_id, starts) && ends_read_log(broker, p, &end))) {
                to->ends = mem_grow(to->ends, &cap, (size_t)to->n_ends + 1, sizeof *to->ends);
                to->ends[to->n_ends++] = end;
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
    const struct image_broker *self = broker_self(broker);
    if (self == NULL || self->fenced || self->stopping) {
        return; /* the request would unfence the broker */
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

static void ends_report_again(struct timer *timer)
{
    log_ends_report_soon(container_of(timer, struct broker, log_ends.again));
}

void log_ends_partition_changed(struct broker *broker, const struct image_partition *p)
{
    if (p->leader < 0 && is_wanted(p, broker->node_id, false)) {
        log_ends_report_soon(broker);
    } else if (p->leader == broker->node_id && p->n_elr == 0 && broker->log_ends.request != NULL) {
        /* The high watermark may advance now, so a request that contains it must not be resent. */
        meta_cancel(broker->meta, broker->log_ends.request);
        broker->log_ends.request = NULL;
        timer_set_in(&broker->log_ends.again, NS_PER_S);
    }
}

void log_ends_init(struct broker *broker)
{
    loop_task_init(&broker->log_ends.task, ends_report);
    timer_init(&broker->log_ends.again, broker->loop, ends_report_again);
}

void log_ends_stop(struct broker *broker)
{
    loop_task_cancel(&broker->log_ends.task);
    timer_cancel(&broker->log_ends.again);
    if (broker->log_ends.request != NULL) {
        meta_cancel(broker->meta, broker->log_ends.request);
        broker->log_ends.request = NULL;
    }
}
