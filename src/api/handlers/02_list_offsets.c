/* ListOffsets (key 2): the first and last offsets of a partition, and offsets by time.
 *
 * Negative timestamps select special offsets; a version may use only those that it knows (else
 * UNSUPPORTED_VERSION, as Kafka answers):
 *
 *     -1 latest                 the end of what may be read, at the isolation level asked for
 *     -2 earliest               the log start
 *     -3 max timestamp     v7+  the record with the largest time stamp
 *     -4 earliest local    v8+  the first offset on the leader's disk
 *     -5 latest tiered     v9+  the last offset in the bucket; -1: none
 *     -6 earliest pending  v11+ the first offset that the bucket lacks; -1: not tiered
 *
 * The leader epoch in the answer is that of the record found, and the leader's own for the latest.
 * A duplicate partition gets INVALID_REQUEST, once.
 *
 * Only the leader answers. A debugging consumer (replica -2) may ask any replica about its own log.
 *
 * A new leader may not know yet how far the records reach that a client may have seen (KIP-207):
 * the latest offset, and a time for which no record is found below the high watermark, get a
 * retriable error until it does.
 *
 * Version 0 does not search records. It returns a list of segment boundaries, newest first. */
#include "handlers.h"

#include <chronik/wire/api.h>
#include <errno.h>

enum { DEBUGGING_CONSUMER = -2 }; /* a special replica id */

enum special { LATEST = -1, EARLIEST = -2, MAX_TIME = -3, LOCAL = -4, TIERED = -5, PENDING = -6 };

struct list_state;

struct search {
    struct log_find find;
    struct list_state *state;
    struct list_offsets_response_partition *out;
    bool is_available; /* the high watermark covers all that a client may have seen */
};

struct list_state {
    struct request *request;
    struct search *searches;
    size_t n_searches, n_open;
};

static bool version_has_timestamp(int64_t timestamp, int16_t version)
{
    static const int16_t SINCE[] = { [-LATEST] = 0, [-EARLIEST] = 0, [-MAX_TIME] = 7,
                                     [-LOCAL] = 8,  [-TIERED] = 9,   [-PENDING] = 11 };
    return timestamp >= 0 || (timestamp >= PENDING && version >= SINCE[-timestamp]);
}

static bool list_offsets_wants_committed(const struct list_state *state)
{
    return ((const struct list_offsets_request *)state->request->body)->isolation_level == 1;
}

static enum kafka_error not_available(const struct list_state *state)
{
    return state->request->header.api_version >= 5 ? KAFKA_OFFSET_NOT_AVAILABLE
                                                   : KAFKA_LEADER_NOT_AVAILABLE;
}

static void search_set_result(struct log_find *find, int error)
{
    struct search *search = container_of(find, struct search, find);
    struct list_offsets_response_partition *out = search->out;
    if (error != 0) {
        out->error = error == -ENOENT      ? KAFKA_UNKNOWN_TOPIC_OR_PARTITION
                     : error == -ETIMEDOUT ? KAFKA_REQUEST_TIMED_OUT
                                           : KAFKA_KAFKA_STORAGE_ERROR;
    } else if (find->offset >= 0) {
        out->offset = find->offset;
        out->timestamp = find->found_timestamp;
        out->leader_epoch = find->leader_epoch;
    } else if (!search->is_available) {
        out->error = (int16_t)not_available(search->state);
    }
}

static void search_done(struct log_find *find, int error)
{
    struct list_state *state = container_of(find, struct search, find)->state;
    search_set_result(find, error);
    if (--state->n_open == 0) {
        request_reply(state->request);
    }
}

static void list_offsets_search(struct list_state *state, struct partition *p, int64_t timestamp,
                                struct list_offsets_response_partition *out)
{
    struct search *s = &state->searches[state->n_searches++];
    s->state = state;
    s->out = out;
    s->is_available = partition_offsets_available(p, list_offsets_wants_committed(state));
    s->find.timestamp = timestamp == MAX_TIME ? INT64_MAX : min_i64(timestamp, INT64_MAX - 1);
    s->find.below = partition_visible_end(p, list_offsets_wants_committed(state));
    s->find.done = search_done;
    int error = log_find(p->log, &s->find);
    if (error == -EINPROGRESS) {
        state->n_open++;
    } else {
        search_set_result(&s->find, error);
    }
}

static void list_offsets_answer(struct list_state *state, struct partition *p, int64_t timestamp,
                                struct list_offsets_response_partition *out)
{
    const struct image_remote *range = remote_range(p->remote);
    switch (timestamp) {
    case LATEST:
        if (!partition_offsets_available(p, list_offsets_wants_committed(state))) {
            out->error = (int16_t)not_available(state);
            return;
        }
        out->offset =
            list_offsets_wants_committed(state) ? partition_stable_offset(p) : p->high_watermark;
        out->leader_epoch = p->leader_epoch;
        return;
    case EARLIEST:
    case LOCAL:
        out->offset =
            max_i64(timestamp == LOCAL ? log_local_start(p->log) : 0, log_visible_start(p->log));
        out->leader_epoch = log_epoch_at(p->log, out->offset);
        return;
    case TIERED:
        if (range != NULL && range->end > log_visible_start(p->log)) {
            out->offset = range->end - 1;
            out->leader_epoch = range->last_epoch;
        }
        return;
    case PENDING:
        if (p->topic->config.tiering.enabled) {
            out->offset = max_i64(range != NULL ? range->end : 0, log_visible_start(p->log));
            out->leader_epoch = log_epoch_at(p->log, out->offset);
        }
        return;
    default:
        list_offsets_search(state, p, timestamp, out);
    }
}

/* Version 0. The end of the log counts as a boundary that was last modified now. */
static void list_offsets_answer_boundaries(struct list_state *state, struct partition *p,
                                           const struct list_offsets_request_partition *in,
                                           struct list_offsets_response_partition *out)
{
    struct request *request = state->request;
    bool has_end = in->timestamp == LATEST || in->timestamp >= loop_wall_ms(request->api->loop);
    if (in->max_num_offsets < 0 || api_reply_is_full(request)) {
        out->error = KAFKA_INVALID_REQUEST;
        return;
    }
    if (has_end && !partition_offsets_available(p, false)) {
        out->error = (int16_t)not_available(state);
        return;
    }
    /* A log has a start and an end even if it has no local segment. */
    uint32_t n_left = in->timestamp == EARLIEST ? 1
                      : has_end                 ? log_segments_until(p->log, INT64_MAX) + 2
                                                : log_segments_until(p->log, in->timestamp);
    int32_t n = 0, n_max = (int32_t)min_i64(in->max_num_offsets, n_left);
    int64_t *offsets = request_alloc(request, (size_t)n_max, sizeof *offsets);
    while (n_left > 0 && n < n_max) {
        int64_t offset = max_i64(log_boundary(p->log, --n_left), log_visible_start(p->log));
        offset = min_i64(offset, partition_visible_end(p, false));
        if (n == 0 || offset < offsets[n - 1]) {
            offsets[n++] = offset;
        }
    }
    out->old_style_offsets = offsets;
    out->n_old_style_offsets = n;
}

static void list_offsets_handle_partition(struct list_state *state, struct text topic_name,
                                          enum kafka_error refused,
                                          const struct list_offsets_request_partition *in,
                                          struct list_offsets_response_partition *out)
{
    const struct list_offsets_request *request = state->request->body;
    struct topic_replicas *topic = replicas_topic(state->request->api->replicas, topic_name);
    enum kafka_error error = KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    struct partition *p = topic ? api_partition(topic, in->partition_index, &error) : NULL;

    out->partition_index = in->partition_index;
    if (refused != KAFKA_NONE) {
        error = refused;
    } else if (!version_has_timestamp(in->timestamp, state->request->header.api_version)) {
        error = KAFKA_UNSUPPORTED_VERSION;
    } else if (p != NULL && !replicas_serve(p->replicas, SERVES_READS)) {
        error = KAFKA_NOT_LEADER_OR_FOLLOWER;
    } else if (p != NULL) {
        error = request->replica_id == DEBUGGING_CONSUMER
                    ? partition_check_replica(p, in->current_leader_epoch)
                    : partition_check_leader(p, in->current_leader_epoch);
    }
    if (error == KAFKA_NONE && in->timestamp != LATEST && hidden_may_be_outdated(p)) {
        error = KAFKA_NOT_LEADER_OR_FOLLOWER;
    }
    out->error = (int16_t)error;
    if (error == KAFKA_NONE && state->request->header.api_version == 0) {
        list_offsets_answer_boundaries(state, p, in, out);
    } else if (error == KAFKA_NONE) {
        list_offsets_answer(state, p, in->timestamp, out);
    }
}

/* Marks duplicate partitions, in the order of the request. */
static const uint8_t *list_offsets_find_repeats(struct request *request, size_t n)
{
    const struct list_offsets_request *in = request->body;
    struct api_topic_partition *keys = request_alloc(request, n, sizeof *keys);
    size_t i = 0;
    for (int32_t t = 0; t < in->n_topics; t++) {
        for (int32_t p = 0; p < in->topics[t].n_partitions; p++) {
            keys[i++] = (struct api_topic_partition){ in->topics[t].name,
                                                      in->topics[t].partitions[p].partition_index };
        }
    }
    return api_partition_repeats(request, keys, n);
}

static void answer_all(struct list_state *state, const uint8_t *repeats)
{
    struct request *request = state->request;
    const struct list_offsets_request *in = request->body;
    struct list_offsets_response *out = request->reply;

    out->topics = request_items(request, (size_t)in->n_topics, list_offsets_response_topic);
    out->n_topics = in->n_topics;
    for (int32_t t = 0; t < in->n_topics; t++) {
        const struct list_offsets_request_topic *from = &in->topics[t];
        struct list_offsets_response_topic *to = &out->topics[t];
        enum kafka_error refused = authorize(request, ACL_TOPIC, from->name, ACL_DESCRIBE);
        to->name = from->name;
        to->partitions =
            request_items(request, (size_t)from->n_partitions, list_offsets_response_partition);
        for (int32_t i = 0; i < from->n_partitions; i++, repeats++) {
            if (*repeats != API_AGAIN) {
                bool repeated = refused == KAFKA_NONE && *repeats == API_FIRST;
                list_offsets_handle_partition(
                    state, from->name, repeated ? KAFKA_INVALID_REQUEST : refused,
                    &from->partitions[i], &to->partitions[to->n_partitions++]);
            }
        }
    }
}

void handle_list_offsets(struct request *request)
{
    const struct list_offsets_request *in = request->body;
    struct list_state *state = request_alloc(request, 1, sizeof *state);
    size_t n = 0;

    for (int32_t t = 0; t < in->n_topics; t++) {
        n += (size_t)in->topics[t].n_partitions;
    }
    state->request = request;
    state->searches = request_alloc(request, n, sizeof *state->searches);
    state->n_open = 1; /* held by this function */
    request->state = state;
    answer_all(state, list_offsets_find_repeats(request, n));
    if (--state->n_open == 0) {
        request_reply(request);
    }
}
