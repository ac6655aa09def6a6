/* StreamsGroupHeartbeat (key 88): joins, keeps and leaves a streams group (KIP-1071;
 * src/coord/groups/streams/).
 *
 * A member needs READ on the group, and to join DESCRIBE on all topics of its topology. While
 * internal topics are missing, each heartbeat creates some of them with its client's rights before
 * it is answered; what keeps them from being created is added to the status, and is no error.
 *
 * Version notes: from 1 on members are told the acceptable recovery lag, and report the offsets of
 * their tasks; only those get warm-up tasks. */
#include "changes.h"
#include "handlers.h"

#include <chronik/coord/streams.h>

enum {
    CREATE_AT_ONCE = 4, /* topics in one request to the controller */
    CREATE_PARTITIONS =
        200, /* after so many no topic is added to it: they are opened in one turn */
    CREATE_TIMEOUT_MS = 5000,
    BYTES_PER_UNIT = 4,   /* of a topology that is parsed, or of tasks that are sorted */
    ROUTINE_BYTES = 2048, /* of a heartbeat that never waits for a job */
};

struct streams_state {
    struct streams_heartbeat heartbeat; /* first: `state` of the request points to its base */
    enum kafka_error error;
    size_t n_authorized; /* topics */

    struct meta_create_topics_request create;
    int32_t n_created; /* or tried */
    uint64_t deadline_ns;
    struct changes changes;
};

static void streams_refuse(struct request *request, enum kafka_error error, struct text message)
{
    struct streams_group_heartbeat_response *out = request->reply;
    *out = streams_group_heartbeat_response_default;
    out->error = (int16_t)error;
    out->error_message = api_message(request, message);
    request_reply(request);
}

/* ---- internal topics --------------------------------------------------------------------------*/

static void streams_add_detail(struct request *request, struct text more)
{
    struct streams_group_heartbeat_response *out = request->reply;
    for (int32_t i = 0; i < out->n_status; i++) {
        struct text *detail = &out->status[i].status_detail;
        if (out->status[i].status_code == STREAMS_MISSING_INTERNAL_TOPICS) {
            *detail = arena_printf(&request->arena, "%.*s; %.*s", TEXT_ARG(*detail),
                                   TEXT_ARG(api_message(request, more)));
        }
    }
}

static void streams_create_next(struct request *request);

/* Another member may have been quicker. The first other failure ends the creation. */
static void streams_created(void *arg, enum kafka_error error, const void *response)
{
    struct request *request = arg;
    struct streams_state *state = request->state;
    const struct meta_create_topics_response *out = response;
    bool has_failed = false;

    api_throttle(request, error == KAFKA_NONE ? out->throttle_ms : 0);
    for (int32_t i = 0; i < state->create.n_topics; i++) {
        struct text name = state->create.topics[i].name;
        enum kafka_error result =
            error == KAFKA_NONE ? (enum kafka_error)out->topics[i].error : error;
        if (result == KAFKA_NONE) {
            changes_log_created(&state->changes, name, &out->topics[i]);
        } else if (result != KAFKA_TOPIC_ALREADY_EXISTS && !has_failed) {
            struct text why = error == KAFKA_NONE && out->topics[i].message.len > 0
                                  ? out->topics[i].message
                                  : text_of(kafka_error_text(result));
            streams_add_detail(request,
                               arena_printf(&request->arena, "Creation failed: %.*s (%.*s).",
                                            TEXT_ARG(name), TEXT_ARG(why)));
            has_failed = true;
        }
    }
    state->n_created =
        has_failed ? state->heartbeat.n_missing : state->n_created + state->create.n_topics;
    streams_create_next(request);
}

static void streams_create_next(struct request *request)
{
    struct streams_state *state = request->state;
    int32_t n_left = state->heartbeat.n_missing - state->n_created;
    if (n_left == 0 || request->conn == NULL) {
        changes_end(&state->changes);
        request_reply(request);
        return;
    }
    state->create.topics = state->heartbeat.missing + state->n_created;
    state->create.n_topics = 0;
    for (int64_t n_partitions = 0; n_partitions < CREATE_PARTITIONS &&
                                   state->create.n_topics < min_i64(n_left, CREATE_AT_ONCE);) {
        n_partitions += state->create.topics[state->create.n_topics++].partitions;
    }
    meta_create_topics(request->api->meta, &state->create, state->deadline_ns, streams_created,
                       request);
}

/* None is created unless the client may create all. */
static void streams_create(struct request *request)
{
    struct streams_state *state = request->state;
    bool may_all = permits_cluster(request, ACL_CREATE);
    struct buf refused = { 0 };
    for (int32_t i = 0; !may_all && i < state->heartbeat.n_missing; i++) {
        struct text name = state->heartbeat.missing[i].name;
        if (authorize(request, ACL_TOPIC, name, ACL_CREATE) != KAFKA_NONE) {
            buf_printf(&refused, "%s%.*s", refused.len > 0 ? ", " : "", TEXT_ARG(name));
        }
    }
    if (refused.len > 0) {
        streams_add_detail(request,
                           arena_printf(&request->arena, "Unauthorized to CREATE on topics %.*s.",
                                        (int)refused.len, (const char *)refused.data));
        state->n_created = state->heartbeat.n_missing;
    }
    buf_release(&refused);
    changes_init(&state->changes, request);
    API_ASK_AS(request, 0, &state->create);
    state->deadline_ns = api_deadline(request->api, CREATE_TIMEOUT_MS);
    streams_create_next(request);
}

/* ---- the heartbeat ----------------------------------------------------------------------------*/

static void streams_answered(struct group_heartbeat *base, enum kafka_error error)
{
    struct request *request = base->arg;
    struct streams_heartbeat *heartbeat = container_of(base, struct streams_heartbeat, base);
    arena_take(&request->arena, &heartbeat->topology_arena);
    error = api_heartbeat_result(base, heartbeat->request->group_id, error);
    if (error != KAFKA_NONE) {
        streams_refuse(request, error, base->message);
    } else if (heartbeat->n_missing > 0) {
        streams_create(request);
    } else {
        request_reply(request);
    }
}

static void streams_submit(struct request *request)
{
    struct streams_state *state = request->state;
    struct streams_heartbeat *heartbeat = &state->heartbeat;
    struct groups *groups = NULL;
    if (state->error == KAFKA_NONE && state->n_authorized < heartbeat->n_topics) {
        state->error = KAFKA_NOT_COORDINATOR; /* the client has gone */
    }
    if (state->error == KAFKA_NONE) {
        groups = coord_state(request->api->coord, COORD_GROUPS, heartbeat->request->group_id,
                             &state->error);
    }
    if (groups == NULL) {
        arena_take(&request->arena, &heartbeat->topology_arena);
        streams_refuse(request, state->error, heartbeat->base.message);
        return;
    }
    api_heartbeat_init(request, &heartbeat->base, streams_answered);
    streams_heartbeat(groups, heartbeat);
}

static bool streams_authorize_next(struct request *request)
{
    struct streams_state *state = request->state;
    if (state->error != KAFKA_NONE || state->n_authorized == state->heartbeat.n_topics) {
        return false;
    }
    state->error =
        authorize(request, ACL_TOPIC, state->heartbeat.topics[state->n_authorized++], ACL_DESCRIBE);
    return true;
}

static void streams_authorize(struct request *request)
{
    api_while(request, streams_authorize_next, streams_submit);
}

static void streams_check(struct request *request)
{
    struct streams_state *state = request->state;
    state->error = streams_check_request(&state->heartbeat, &request->arena);
}

void handle_streams_group_heartbeat(struct request *request)
{
    const struct streams_group_heartbeat_request *in = request->body;
    struct text message = TEXT_NULL;
    enum kafka_error error = api_check_group_type(request, GROUP_STREAMS, &message);
    if (error == KAFKA_NONE) {
        error = authorize(request, ACL_GROUP, in->group_id, ACL_READ);
    }
    if (error != KAFKA_NONE) {
        streams_refuse(request, error, message);
        return;
    }
    struct streams_state *state = request->state = request_alloc(request, 1, sizeof *state);
    state->heartbeat.request = in;
    state->heartbeat.reply = request->reply;
    uint64_t units = request->frame_bytes / BYTES_PER_UNIT;
    bool is_routine = in->topology == NULL && request->frame_bytes <= ROUTINE_BYTES;
    loop_spend(request->api->loop, is_routine ? units : 0);
    api_offload(request, is_routine ? 0 : units, streams_check, streams_authorize);
}
