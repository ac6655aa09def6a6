/* What a StreamsGroupHeartbeat must look like, whatever its group. The messages are Kafka's. */
#include "streams.h"
#include "task_report.h"

enum {
    ID_BYTES_MAX = 1000, /* of a member, an instance, a rack, a process or a host */
    TAGS_MAX = 100,
    TAG_BYTES_MAX = 16 << 10, /* of all */
};

static bool streams_is_blank(struct text t)
{
    return t.data != NULL && text_trim(t).len == 0;
}

static const char *streams_join_fault(const struct streams_group_heartbeat_request *in)
{
    if (in->rebalance_timeout_ms == -1) {
        return "RebalanceTimeoutMs must be provided in first request.";
    }
    if (in->n_active_tasks != 0) {
        return "ActiveTasks must be empty when (re-)joining.";
    }
    if (in->n_standby_tasks != 0) {
        return "StandbyTasks must be empty when (re-)joining.";
    }
    if (in->n_warmup_tasks != 0) {
        return "WarmupTasks must be empty when (re-)joining.";
    }
    return in->topology == NULL ? "Topology must be non-null when (re-)joining." : NULL;
}

static const char *streams_shape_fault(const struct streams_group_heartbeat_request *in)
{
    for (int32_t i = 0; in->topology != NULL && i < in->topology->n_subtopologies; i++) {
        if (in->topology->subtopologies[i].n_source_topic_regex > 0) {
            return "Regular expressions for source topics are not supported yet.";
        }
    }
    const struct {
        bool is_wrong;
        const char *message;
    } rules[] = {
        { streams_is_blank(in->member_id), "MemberId can't be empty." },
        { streams_is_blank(in->group_id), "GroupId can't be empty." },
        { streams_is_blank(in->instance_id), "InstanceId can't be empty." },
        { streams_is_blank(in->rack_id), "RackId can't be empty." },
        { in->member_epoch == 0 && streams_join_fault(in) != NULL, streams_join_fault(in) },
        { in->member_epoch == EPOCH_LEAVE_STATIC && in->instance_id.data == NULL,
          "InstanceId can't be null." },
        { (in->n_active_tasks < 0) != (in->n_standby_tasks < 0) ||
              (in->n_active_tasks < 0) != (in->n_warmup_tasks < 0),
          "If one task-type is non-null, all must be non-null." },
        { in->member_epoch != 0 && in->member_epoch >= EPOCH_LEAVE_STATIC && in->topology != NULL,
          "Topology can only be provided when (re-)joining." },
    };
    for (size_t i = 0; i < countof(rules); i++) {
        if (rules[i].is_wrong) {
            return rules[i].message;
        }
    }
    return NULL;
}

static struct text streams_size_fault(const struct streams_group_heartbeat_request *in,
                                      struct arena *arena)
{
    const struct text ids[] = { in->member_id, in->instance_id, in->rack_id, in->process_id,
                                in->user_endpoint != NULL ? in->user_endpoint->host : TEXT_NULL };
    const struct task_lists owned[] = TASK_LISTS_BY_ROLE(in, );
    size_t tag_bytes = 0;
    for (size_t i = 0; i < countof(ids); i++) {
        if (ids[i].len > ID_BYTES_MAX) {
            return arena_printf(arena, "An id or a host name has more than %d bytes.",
                                ID_BYTES_MAX);
        }
    }
    for (int32_t i = 0; i < in->n_client_tags && i < TAGS_MAX; i++) {
        tag_bytes += in->client_tags[i].key.len + in->client_tags[i].value.len;
    }
    if (in->n_client_tags > TAGS_MAX || tag_bytes > TAG_BYTES_MAX) {
        return arena_printf(arena, "A member may have %d client tags, of %d bytes in all.",
                            TAGS_MAX, TAG_BYTES_MAX);
    }
    if (max_i64(in->n_active_tasks, max_i64(in->n_standby_tasks, in->n_warmup_tasks)) >
            TOPOLOGY_SUBTOPOLOGIES_MAX ||
        task_lists_count(owned) > TOPOLOGY_PARTITIONS_MAX) {
        return arena_printf(arena, "A member may name %d tasks, of %d subtopologies.",
                            TOPOLOGY_PARTITIONS_MAX, TOPOLOGY_SUBTOPOLOGIES_MAX);
    }
    return TEXT_NULL;
}

enum kafka_error streams_check_request(struct streams_heartbeat *heartbeat, struct arena *arena)
{
    const struct streams_group_heartbeat_request *in = heartbeat->request;
    struct text *message = &heartbeat->base.message;
    *message = text_of(streams_shape_fault(in));
    if (message->data == NULL && in->member_epoch < EPOCH_LEAVE_STATIC) {
        *message = arena_printf(
            arena, "MemberEpoch is %d, but must be greater than or equal to -2.", in->member_epoch);
    }
    if (message->data == NULL) {
        *message = streams_size_fault(in, arena);
    }
    if (message->data == NULL && (heartbeat->report = task_report_parse(in, arena)) == NULL) {
        *message = arena_printf(arena, "A member may name tasks and offsets of %d subtopologies.",
                                TASK_REPORT_IDS_MAX);
    }
    if (message->data != NULL) {
        return KAFKA_INVALID_REQUEST;
    }
    if (in->topology == NULL) {
        return KAFKA_NONE;
    }
    struct arena *own = &heartbeat->topology_arena;
    struct topology *topology = topology_parse(topology_encode(in->topology, own), own, message);
    if (topology == NULL) {
        return KAFKA_STREAMS_INVALID_TOPOLOGY;
    }
    heartbeat->topology = topology;
    heartbeat->n_topics = topology->n_topics;
    heartbeat->topics = arena_alloc_array(arena, topology->n_topics, sizeof *heartbeat->topics);
    for (size_t i = 0; i < topology->n_topics; i++) {
        heartbeat->topics[i] = topology->topics[i].name;
    }
    return KAFKA_NONE;
}
