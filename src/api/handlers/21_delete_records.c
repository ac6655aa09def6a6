/* DeleteRecords (key 21): raises the log start offset of partitions, deleting older records.
 *
 * An offset of -1 means the high watermark. Any other negative offset, or one above the high
 * watermark, gets OFFSET_OUT_OF_RANGE; one below the log start changes nothing. A topic that is
 * only compacted gets POLICY_VIOLATION, an internal topic INVALID_TOPIC_EXCEPTION, as in Apache
 * Kafka. The response is sent when no later leader brings the records back: the metadata hides them
 * (chronik/replica/hidden.h), or the new log start is durable on all in-sync replicas, and there
 * are at least min.insync.replicas of them. On timeout, unfinished partitions get
 * REQUEST_TIMED_OUT, but their deletion continues. The records get a grace period, except in the
 * repartition topics of Kafka Streams. */
#include "handlers.h"

#include "api/audit/internal.h"

#include <chronik/wire/api.h>

/* The minimum timeout: a client's timeout is meant for lagging replicas, not for the local disk. */
enum { DISK_MS = 1000 };

/* One partition of the request. */
struct trim {
    struct partition_watch watch;
    struct trims *all;
    int64_t offset;
    int32_t leader_epoch;
    bool waits;
    struct delete_records_response_partition *reply;
};

struct trims {
    struct request *request;
    struct timer timer;
    struct loop_task recheck;
    size_t n;
    struct trim *items;
};

static void delete_records_end(struct trim *trim, enum kafka_error error)
{
    trim->waits = false;
    trim->reply->error = (int16_t)error;
    if (error == KAFKA_NONE) {
        trim->reply->low_watermark = partition_deleted_end(trim->watch.partition);
    }
    partition_watch_stop(&trim->watch);
}

static void delete_records_check(struct loop_task *task)
{
    struct trims *all = container_of(task, struct trims, recheck);
    bool waits = false;
    for (size_t i = 0; i < all->n; i++) {
        struct trim *trim = &all->items[i];
        if (!trim->waits) {
            continue;
        }
        const struct partition *p = trim->watch.partition;
        enum kafka_error error =
            p != NULL ? partition_check_leader(p, -1) : KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
        if (error == KAFKA_NONE && p->leader_epoch != trim->leader_epoch &&
            log_visible_start(p->log) < trim->offset) {
            error = KAFKA_NOT_LEADER_OR_FOLLOWER; /* the trim may have ended with its epoch */
        }
        if (error != KAFKA_NONE || partition_deleted_end(p) >= trim->offset) {
            delete_records_end(trim, error);
        }
        waits = waits || trim->waits;
    }
    if (!waits) {
        timer_cancel(&all->timer);
        request_reply(all->request);
    }
}

static void delete_records_changed(struct partition_watch *watch)
{
    struct trims *all = container_of(watch, struct trim, watch)->all;
    loop_defer(all->request->api->loop, LOOP_ADVANCE, &all->recheck);
}

static void delete_records_timed_out(struct timer *timer)
{
    struct trims *all = container_of(timer, struct trims, timer);
    for (size_t i = 0; i < all->n; i++) {
        if (all->items[i].waits) {
            delete_records_end(&all->items[i], KAFKA_REQUEST_TIMED_OUT);
        }
    }
    loop_task_cancel(&all->recheck);
    request_reply(all->request);
}

/* Resolves the requested offset, and checks that it may become the log start. */
static enum kafka_error delete_records_check_offset(const struct topic_replicas *topic,
                                                    const struct partition *p, int64_t requested,
                                                    int64_t *ret_offset)
{
    const struct log_config *config = &topic->config.log;
    int64_t offset = requested == -1 ? p->high_watermark : requested;
    if (topic->has_machine || (config->compact && !config->delete_old)) {
        return KAFKA_POLICY_VIOLATION;
    }
    if (offset < 0 || offset > p->high_watermark) {
        return KAFKA_OFFSET_OUT_OF_RANGE;
    }
    *ret_offset = offset;
    return KAFKA_NONE;
}

static enum kafka_error start_trim(struct trim *trim, const struct topic_replicas *topic,
                                   int64_t requested)
{
    enum kafka_error error = topic->config.is_protected
                                 ? KAFKA_POLICY_VIOLATION
                                 : topic_kind_check(topic->kind, TOPIC_OP_TRIM);
    if (error != KAFKA_NONE) {
        return error;
    }
    struct partition *p = api_partition(topic, trim->reply->partition_index, &error);
    if (p == NULL) {
        return error;
    }
    error = replicas_hold_lease(p->replicas) ? partition_check_leader(p, -1)
                                             : KAFKA_NOT_LEADER_OR_FOLLOWER;
    if (error == KAFKA_NONE) {
        error = delete_records_check_offset(topic, p, requested, &trim->offset);
    }
    if (error != KAFKA_NONE) {
        return error;
    }
    bool is_routine = audit_is_trimmed_routinely(text_of(topic->name));
    if ((is_routine ? partition_delete_records : kept_trim_records)(p, trim->offset) != 0) {
        return KAFKA_KAFKA_STORAGE_ERROR;
    }
    trim->waits = true;
    trim->leader_epoch = p->leader_epoch;
    trim->watch.changed = delete_records_changed;
    partition_watch_start(p, &trim->watch);
    return KAFKA_NONE;
}

/* Mirrors the request in the reply, and starts each valid deletion. */
static void start_all(struct trims *all)
{
    struct request *request = all->request;
    const struct delete_records_request *in = request->body;
    struct delete_records_response *out = request->reply;
    struct trim *trim = all->items;

    out->topics = request_items(request, (size_t)in->n_topics, delete_records_response_topic);
    for (int32_t t = 0; t < in->n_topics; t++) {
        const struct delete_records_request_topic *from = &in->topics[t];
        if (from->n_partitions == 0) {
            continue;
        }
        struct delete_records_response_topic *to = &out->topics[out->n_topics++];
        const struct topic_replicas *topic = replicas_topic(request->api->replicas, from->name);
        enum kafka_error refused = authorize(request, ACL_TOPIC, from->name, ACL_DELETE);
        to->name = from->name;
        to->n_partitions = from->n_partitions;
        to->partitions =
            request_items(request, (size_t)from->n_partitions, delete_records_response_partition);
        for (int32_t i = 0; i < from->n_partitions; i++, trim++) {
            trim->all = all;
            trim->reply = &to->partitions[i];
            trim->reply->partition_index = from->partitions[i].partition_index;
            trim->reply->low_watermark = -1;
            trim->reply->error = refused != KAFKA_NONE ? (int16_t)refused
                                 : topic
                                     ? (int16_t)start_trim(trim, topic, from->partitions[i].offset)
                                     : KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
        }
    }
}

void handle_delete_records(struct request *request)
{
    const struct delete_records_request *in = request->body;
    int32_t timeout_ms = in->timeout_ms < DISK_MS ? DISK_MS : in->timeout_ms;
    struct trims *all = request_alloc(request, 1, sizeof *all);

    all->request = request;
    for (int32_t t = 0; t < in->n_topics; t++) {
        all->n += (size_t)in->topics[t].n_partitions;
    }
    all->items = request_alloc(request, all->n, sizeof *all->items);
    loop_task_init(&all->recheck, delete_records_check);
    timer_init(&all->timer, request->api->loop, delete_records_timed_out);
    timer_set_at(&all->timer, api_deadline(request->api, timeout_ms));
    start_all(all);
    delete_records_check(&all->recheck);
}
