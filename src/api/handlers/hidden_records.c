/* The hidden records in DescribeStrays and AlterStray (hidden_records.h).
 *
 * A change is repeated until the metadata shows it. A request that times out may still take
 * effect. */
#include "hidden_records.h"

#include "handlers.h"

#include <chronik/coord/readers.h>
#include <chronik/meta/features.h>
#include <chronik/meta/stray_restore.h>
#include <chronik/replica/hidden.h>
#include <errno.h>

enum {
    HIDDEN_POLL_MS = 5,
    HIDDEN_DROP_TIMEOUT_MS = 20000,
    HIDDEN_PLAN_TIMEOUT_MS = 1000,
    HIDDEN_SHOW_TIMEOUT_MS = 2000,
    HIDDEN_READERS_PAGE = 2000,
};

struct partition *stray_path_partition(const struct request *request, struct text path,
                                       const char *prefix)
{
    struct uuid id;
    int64_t index;
    if (!text_starts_with(path, prefix)) {
        return NULL;
    }
    text_cut(&path, ':');
    if (!uuid_parse(text_cut(&path, '/'), &id) || !text_to_i64(path, &index) || index < 0 ||
        index > INT32_MAX) {
        return NULL;
    }
    return replicas_partition(request->api->replicas, &id, (int32_t)index);
}

struct partition *hidden_records_at(const struct request *request, struct text path)
{
    struct partition *p = stray_path_partition(request, path, STRAY_HIDDEN_PREFIX);
    struct hidden_records records;
    return p != NULL && hidden_find(p, &records) ? p : NULL;
}

/* A request that waits for the metadata. */
struct hidden_wait {
    struct request *request;
    struct timer poll;
    uint64_t deadline_ns;
    bool (*is_done)(struct hidden_wait *wait); /* sets the response, also for a timeout */
    int64_t end;     /* of a drop; for a plan, the index that the controller has committed */
    int64_t *starts; /* what rule H7 allows of each span of an undo; -1: not known yet */
};

static void hidden_poll(struct timer *timer)
{
    struct hidden_wait *wait = container_of(timer, struct hidden_wait, poll);
    if (wait->is_done(wait) || loop_now_ns(wait->request->api->loop) >= wait->deadline_ns) {
        request_reply(wait->request);
    } else {
        timer_set_in(timer, HIDDEN_POLL_MS * NS_PER_MS);
    }
}

static struct hidden_wait *hidden_wait_new(struct request *request, int32_t timeout_ms,
                                           bool (*is_done)(struct hidden_wait *wait))
{
    struct hidden_wait *wait = request_alloc(request, 1, sizeof *wait);
    *wait = (struct hidden_wait){ .request = request,
                                  .deadline_ns = api_deadline(request->api, timeout_ms),
                                  .is_done = is_done };
    timer_init(&wait->poll, request->api->loop, hidden_poll);
    return wait;
}

/* ---- dropping ---------------------------------------------------------------------------------*/

static bool hidden_is_dropped(struct hidden_wait *wait)
{
    struct request *request = wait->request;
    const struct alter_stray_request *in = request->body;
    struct alter_stray_response *out = request->reply;
    struct partition *p = stray_path_partition(request, in->path, STRAY_HIDDEN_PREFIX);
    out->error = p == NULL ? KAFKA_NOT_LEADER_OR_FOLLOWER : KAFKA_REQUEST_TIMED_OUT;
    if (p != NULL && hidden_drop(p, wait->end)) {
        out->error = KAFKA_NONE;
        diag_info(request->api->replicas->diag, DIAG_STORE,
                  "hidden records were dropped path=%.*s user=%.*s", TEXT_ARG(in->path),
                  TEXT_ARG(request->principal.name));
    }
    return out->error != KAFKA_REQUEST_TIMED_OUT;
}

void hidden_records_drop(struct request *request, struct partition *p)
{
    struct hidden_wait *wait = hidden_wait_new(request, HIDDEN_DROP_TIMEOUT_MS, hidden_is_dropped);
    wait->end = log_visible_start(p->log);
    hidden_poll(&wait->poll);
}

/* ---- the plan of an undo ----------------------------------------------------------------------*/

/* Returns the topic of the DescribeStrays request, or NULL after setting the error. */
static const struct image_topic *hidden_described_topic(struct request *request)
{
    const struct describe_strays_request *in = request->body;
    struct describe_strays_response *out = request->reply;
    const struct image_topic *topic =
        image_topic_by_id(meta_image(request->api->meta), &in->topic_id);
    out->directory = -1;
    if (topic == NULL || !permits(request, ACL_TOPIC, text_of(topic->name), ACL_DESCRIBE)) {
        out->error = KAFKA_UNKNOWN_TOPIC_ID;
        return NULL;
    }
    return topic;
}

/* Returns NULL unless this node leads the partition. */
static struct partition *hidden_leader(const struct request *request, const struct uuid *topic_id,
                                       int32_t index)
{
    struct replicas *replicas = request->api->replicas;
    struct partition *p = index >= 0 ? replicas_partition(replicas, topic_id, index) : NULL;
    return p != NULL && replicas_hold_lease(replicas) && partition_check_leader(p, -1) == KAFKA_NONE
               ? p
               : NULL;
}

/* A page begins at the partition `directory`. */
static bool hidden_is_planned(struct hidden_wait *wait)
{
    struct request *request = wait->request;
    const struct describe_strays_request *in = request->body;
    struct describe_strays_response *out = request->reply;
    struct meta_quorum here;
    meta_quorum(request->api->meta, &here);
    if (here.applied < wait->end) {
        return false;
    }
    const struct image_topic *topic = hidden_described_topic(request);
    if (topic == NULL || in->directory >= topic->n_partitions) {
        return true;
    }
    int32_t end = (int32_t)min_i64((int64_t)in->directory + STRAY_SPANS_MAX, topic->n_partitions);
    out->directory = end < topic->n_partitions ? end : -1;
    out->spans =
        request_items(request, (size_t)(end - in->directory), describe_strays_response_span);
    for (int32_t i = in->directory; i < end; i++) {
        struct partition *p = hidden_leader(request, &topic->id, i);
        struct hidden_records records;
        int64_t start;
        if (p != NULL && !hidden_is_moving(p) && hidden_plan(p, &start) == 0) {
            int64_t visible = log_visible_start(p->log);
            out->spans[out->n_spans++] = (struct describe_strays_response_span){
                .partition = i,
                .restorable = hidden_find(p, &records) ? records.start : visible,
                .start = start,
                .end = visible,
            };
        }
    }
    return true;
}

static void hidden_plan_from(void *arg, enum kafka_error error, const void *response)
{
    struct hidden_wait *wait = arg;
    const struct meta_describe_quorum_response *quorum = response;
    wait->end = error == KAFKA_NONE ? quorum->committed : INT64_MAX;
    hidden_poll(&wait->poll);
}

/* Rule H7. A leader that has yet to learn of the corrected retention may hide further records. */
void hidden_records_describe_plan(struct request *request)
{
    struct describe_strays_response *out = request->reply;
    struct hidden_wait *wait = hidden_wait_new(request, HIDDEN_PLAN_TIMEOUT_MS, hidden_is_planned);
    out->directory = -1;
    meta_describe_quorum(request->api->meta, &(struct meta_describe_quorum_request){ 0 },
                         wait->deadline_ns, hidden_plan_from, wait);
}

struct reader_page {
    struct request *request;
    struct buf readers; /* struct describe_strays_response_reader */
    size_t weight;      /* steps of the scan, and readers that were visited */
};

static void hidden_describe_reader(void *arg, const struct topic_reader *reader)
{
    struct reader_page *page = arg;
    page->weight++;
    if (permits(page->request, ACL_GROUP, reader->group, ACL_DESCRIBE)) {
        const struct describe_strays_response_reader to = {
            .group = arena_text(&page->request->arena, reader->group),
            .partition = reader->partition,
            .offset = reader->offset,
            .skipped_start = reader->skipped.start,
            .skipped_end = reader->skipped.end,
            .is_untracked = reader->is_untracked,
            .is_active = reader->is_active,
        };
        buf_put(&page->readers, &to, sizeof to);
    }
}

/* A page begins at `place` in the partition `directory` of __consumer_offsets. */
void hidden_records_describe_readers(struct request *request)
{
    const struct describe_strays_request *in = request->body;
    struct describe_strays_response *out = request->reply;
    const struct image_topic *topic = hidden_described_topic(request);
    const struct image_topic *shards = image_topic(
        meta_image(request->api->meta), text_of(coord_machines[COORD_GROUPS].topic->name));
    if (topic == NULL || shards == NULL) {
        return;
    }
    struct reader_page page = { .request = request };
    uint64_t place = (uint64_t)in->place;
    int32_t shard = in->directory;
    while (shard < shards->n_partitions && page.weight++ < HIDDEN_READERS_PAGE) {
        enum kafka_error error;
        const struct groups *groups =
            coord_is_sure(request->api->coord)
                ? coord_state_at(request->api->coord, COORD_GROUPS, shard, &error)
                : NULL;
        if (groups == NULL || !readers_scan(groups, &place, topic, hidden_describe_reader, &page)) {
            out->shards_done += groups != NULL;
            shard++;
            place = 0;
        }
    }
    out->shard_count = shards->n_partitions;
    out->directory = shard < shards->n_partitions ? shard : -1;
    out->place = (int64_t)place;
    out->n_readers = (int32_t)(page.readers.len / sizeof *out->readers);
    if (out->n_readers > 0) {
        out->readers = arena_dup(&request->arena, page.readers.data, page.readers.len);
    }
    buf_release(&page.readers);
}

/* ---- the undo ---------------------------------------------------------------------------------*/

static enum kafka_error hidden_show_span(struct hidden_wait *state, int32_t i)
{
    const struct alter_stray_request *in = state->request->body;
    struct alter_stray_response *out = state->request->reply;
    struct partition *p = hidden_leader(state->request, &in->topic_id, in->spans[i].partition);
    int error = p == NULL ? -EPERM : 0;
    int64_t allowed;
    if (error == 0 && state->starts[i] < 0 && (error = hidden_plan(p, &allowed)) == 0) {
        state->starts[i] = max_i64(in->spans[i].start, allowed);
    }
    if (error == 0 && (error = hidden_show(p, state->starts[i], in->spans[i].end)) == 0) {
        out->results[i].start = log_visible_start(p->log);
    }
    return error == 0         ? KAFKA_NONE
           : error == -EPERM  ? KAFKA_NOT_LEADER_OR_FOLLOWER
           : error == -ESTALE ? KAFKA_OFFSET_OUT_OF_RANGE
                              : KAFKA_REQUEST_TIMED_OUT;
}

/* A result has the error REQUEST_TIMED_OUT while its partition waits. */
static bool hidden_is_shown(struct hidden_wait *wait)
{
    struct alter_stray_response *out = wait->request->reply;
    bool waits = false;
    for (int32_t i = 0; i < out->n_results; i++) {
        if (out->results[i].error == KAFKA_REQUEST_TIMED_OUT) {
            out->results[i].error = (int16_t)hidden_show_span(wait, i);
            waits |= out->results[i].error == KAFKA_REQUEST_TIMED_OUT;
        }
    }
    return !waits;
}

static enum kafka_error hidden_check_show(struct request *request)
{
    const struct alter_stray_request *in = request->body;
    const struct image *image = meta_image(request->api->meta);
    const struct image_topic *topic = image_topic(image, in->topic);
    enum kafka_error error = KAFKA_NONE;
    if (!permits_cluster(request, ACL_ALTER) &&
        ((error = authorize(request, ACL_TOPIC, in->topic, ACL_READ)) != KAFKA_NONE ||
         (error = authorize(request, ACL_TOPIC, in->topic, ACL_DELETE)) != KAFKA_NONE)) {
        return error;
    }
    if (image_level(image) < LEVEL_OF_HIDING) {
        return KAFKA_UNSUPPORTED_VERSION;
    }
    if (topic == NULL || !uuid_equal(&topic->id, &in->topic_id)) {
        return KAFKA_UNKNOWN_TOPIC_ID;
    }
    for (int32_t i = 0; i < in->n_spans; i++) {
        if (i == STRAY_SPANS_MAX || in->spans[i].start < 0 ||
            in->spans[i].start >= in->spans[i].end ||
            (i > 0 && in->spans[i].partition <= in->spans[i - 1].partition)) {
            return KAFKA_INVALID_REQUEST;
        }
    }
    return KAFKA_NONE;
}

void hidden_records_show(struct request *request)
{
    const struct alter_stray_request *in = request->body;
    struct alter_stray_response *out = request->reply;
    out->error = (int16_t)hidden_check_show(request);
    if (out->error != KAFKA_NONE) {
        request_reply(request);
        return;
    }
    struct hidden_wait *state = hidden_wait_new(request, HIDDEN_SHOW_TIMEOUT_MS, hidden_is_shown);
    state->starts = request_alloc(request, (size_t)in->n_spans, sizeof *state->starts);
    out->results = request_items(request, (size_t)in->n_spans, alter_stray_response_result);
    for (; out->n_results < in->n_spans; out->n_results++) {
        state->starts[out->n_results] = -1;
        out->results[out->n_results].error = KAFKA_REQUEST_TIMED_OUT;
        out->results[out->n_results].start = in->spans[out->n_results].start;
    }
    hidden_poll(&state->poll);
}
