/* A member of a group: finds the coordinator, joins, gets its partitions, and stays.
 *
 *   find → join → (the leader: which partitions are there?) → sync → offsets → reading
 *     ↑      ↑                                                               │
 *     └──────┴──────────── the group is shared out anew: commit ─────────────┘
 *
 * What can go wrong: the coordinator moves or is away, and is looked for during MEMBER_TIMEOUT_MS
 * while nothing is read; the group has forgotten the member, which then joins as a new one; another
 * program has joined with the instance id of this static member, which ends this one. */
#include "member.h"

#include <chronik/wire/codec.h>
#include <errno.h>

enum {
    MEMBER_SESSION_MS = 30000,
    MEMBER_REBALANCE_MS = 60000,
    MEMBER_HEARTBEAT_MS = 3000,
    MEMBER_COMMIT_MS = 5000,
    MEMBER_METADATA_MS = 10000,
    MEMBER_PAUSE_MS = 200,
    MEMBER_TIMEOUT_MS = 30000,
    MEMBER_BYTES = 16 << 20, /* in memory, of a response */
    OFFSET_COMMIT_NAMES = 9, /* the newest versions that name topics, and one group */
    OFFSET_FETCH_NAMES = 7,
    JOIN_GROUP_STATIC = 5, /* the oldest version for static members */
};

static void member_find(struct member *member);
static void member_join(struct member *member);

/* ---- calls ------------------------------------------------------------------------------------*/

static struct member_identity member_self(const struct member *member)
{
    return (struct member_identity){ .group = text_of(member->group),
                                     .id = text_of(member->id),
                                     .instance = text_of(member->instance),
                                     .protocol_type = text_of("consumer"),
                                     .protocol = text_of("range"),
                                     .generation = member->generation };
}

static void member_on_call(struct client_call *call)
{
    struct member_call *c = container_of(call, struct member_call, call);
    void (*done)(struct client_call * call) = c->done;
    c->done = NULL;
    c->arena.budget = 0; /* the limit is for responses, not for the requests that follow them */
    if (call->error != -ECANCELED) {
        done(call);
    }
}

static void member_begin(struct member *member, struct member_call *c, struct client_call call,
                         void (*done)(struct client_call *call))
{
    c->call = call;
    c->arena.budget = c->arena.used + MEMBER_BYTES;
    c->call.arena = &c->arena;
    c->call.done = member_on_call;
    c->call.owner = member;
    c->done = done;
    client_begin(member->client, &c->call);
}

/* Begins a call to the coordinator. The call does not follow a coordinator that moves, because the
 * member must stop reading at the first refusal. */
static void member_send(struct member *member, struct member_call *c, const struct wire_api *api,
                        int16_t max_version, const void *request,
                        void (*done)(struct client_call *call))
{
    const struct client_call call = {
        .api = api,
        .request = request,
        .min_version = api == &wire_join_group && member->instance != NULL ? JOIN_GROUP_STATIC : 0,
        .max_version = max_version,
        .node = member->coordinator,
    };
    member_begin(member, c, call, done);
}

static void member_on_backoff(struct timer *timer)
{
    struct member *member = container_of(timer, struct member, pause);
    member->next(member);
}

static void member_fail(struct member *member, enum kafka_error error, int problem)
{
    timer_cancel(&member->heartbeat_timer);
    timer_cancel(&member->commit_timer);
    member->handler->failed(member->owner, error, problem);
}

/* Continues with `next` after a backoff. A member without an assignment gives up in the end. */
static void member_retry(struct member *member, void (*next)(struct member *member),
                         enum kafka_error error, int problem)
{
    uint64_t now_ns = loop_now_ns(member->client->loop);
    member->failing_since_ns = member->failing_since_ns != 0 ? member->failing_since_ns : now_ns;
    bool is_late = now_ns - member->failing_since_ns > MEMBER_TIMEOUT_MS * NS_PER_MS;
    if (is_late || client_error_is_final(problem)) {
        member_fail(member, error, problem);
    } else {
        member->next = next;
        timer_set_in(&member->pause, MEMBER_PAUSE_MS * NS_PER_MS);
    }
}

/* Reacts to an error of the coordinator other than KAFKA_NONE. */
static void member_refused(struct member *member, enum kafka_error error)
{
    switch (error) {
    case KAFKA_NOT_COORDINATOR:
    case KAFKA_COORDINATOR_NOT_AVAILABLE:
        member_retry(member, member_find, error, 0);
        break;
    case KAFKA_UNKNOWN_MEMBER_ID:
    case KAFKA_ILLEGAL_GENERATION:
        free(member->id);
        member->id = mem_strdup("");
        member_retry(member, member_join, error, 0);
        break;
    case KAFKA_REBALANCE_IN_PROGRESS:
    case KAFKA_COORDINATOR_LOAD_IN_PROGRESS:
        member_retry(member, member_join, error, 0);
        break;
    default:
        member_fail(member, error, 0);
    }
}

/* Checks the response to a step of joining. Returns false if the call failed and another was
 * started. */
static bool member_is_active(struct member *member, const struct client_call *call)
{
    if (member->is_leaving || call->error == 0) {
        return !member->is_leaving;
    }
    if (call->refusal == KAFKA_NONE) {
        member_retry(member, member_find, KAFKA_NONE, call->error);
    } else if (kafka_error_retriable(call->refusal)) {
        member_retry(member, member_find, call->refusal, 0);
    } else {
        member_fail(member, call->refusal, 0);
    }
    return false;
}

/* ---- commits ----------------------------------------------------------------------------------*/

static void member_commit(struct member *member, void (*then)(struct member *member));

/* A commit that fails because the group has moved on is no loss: others read it again. */
static void member_on_commit(struct client_call *call)
{
    struct member *member = call->owner;
    const struct offset_commit_response *response = call->response;
    void (*then)(struct member *) = member->committed;
    bool ok = call->error == 0 && response->n_topics > 0 && response->topics->n_partitions > 0 &&
              response->topics->partitions->error == KAFKA_NONE;
    member->committed = NULL;
    for (size_t i = 0; ok && i < member->n_partitions; i++) {
        member->told[i] = member->partitions[i].next;
    }
    if (then != NULL && ok) {
        member_commit(member, then); /* progress made meanwhile */
    } else if (then != NULL) {
        then(member);
    }
}

/* Commits the offsets that have advanced, and continues with `then`. */
static void member_commit(struct member *member, void (*then)(struct member *member))
{
    const struct member_identity self = member_self(member);
    struct arena *arena = &member->commit.arena;
    size_t n = member->n_partitions;
    bool has_changed = false;
    member->committed = then;
    if (member->commit.done != NULL) {
        return; /* the other call continues */
    }
    arena_reset(arena);
    member->handler->positions(member->owner, member->partitions, n);
    struct offset_commit_request *request = member_commit_request(&self, arena);
    request->topics = arena_zalloc_array(arena, n, sizeof *request->topics);
    struct offset_commit_request_partition *parts = arena_zalloc_array(arena, n, sizeof *parts);
    for (size_t i = 0; i < n; i++) {
        const struct member_partition *p = &member->partitions[i];
        if (p->next >= 0 && p->next != member->told[i]) {
            has_changed = true;
            parts[i] = (struct offset_commit_request_partition){
                .partition_index = p->partition,
                .committed_offset = p->next,
                .committed_leader_epoch = -1,
                .committed_metadata = text_of(""),
            };
            request->topics[request->n_topics++] = (struct offset_commit_request_topic){
                .name = text_of(member->names[p->topic]), .partitions = &parts[i], .n_partitions = 1
            };
        }
    }
    if (!has_changed) {
        member->committed = NULL;
        if (then != NULL) {
            then(member);
        }
        return;
    }
    member_send(member, &member->commit, &wire_offset_commit, OFFSET_COMMIT_NAMES, request,
                member_on_commit);
}

static void member_on_commit_timer(struct timer *timer)
{
    struct member *member = container_of(timer, struct member, commit_timer);
    timer_set_in(timer, MEMBER_COMMIT_MS * NS_PER_MS);
    if (member->commit.done == NULL) {
        member_commit(member, NULL);
    }
}

/* ---- staying ----------------------------------------------------------------------------------*/

static void member_stop_reading(struct member *member)
{
    timer_cancel(&member->metadata_timer);
    timer_cancel(&member->heartbeat_timer);
    timer_cancel(&member->commit_timer);
    if (member->is_reading) {
        member->is_reading = false;
        member->handler->revoked(member->owner);
    }
}

static void member_on_heartbeat(struct client_call *call)
{
    struct member *member = call->owner;
    const struct heartbeat_response *response = call->response;
    if (member->is_leaving || !member->is_reading) {
        return;
    }
    timer_set_in(&member->heartbeat_timer, MEMBER_HEARTBEAT_MS * NS_PER_MS);
    if (call->error == 0 && response->error == KAFKA_NONE) {
        return;
    }
    if (call->error == 0 && response->error == KAFKA_REBALANCE_IN_PROGRESS) {
        member_commit(member, member_join);
        member_stop_reading(member);
    } else {
        member_stop_reading(member);
        if (call->error != 0) {
            member_retry(member, member_find, KAFKA_NONE, call->error);
        } else {
            member_refused(member, response->error);
        }
    }
}

static void member_heartbeat(struct timer *timer)
{
    struct member *member = container_of(timer, struct member, heartbeat_timer);
    const struct member_identity self = member_self(member);
    if (member->beat.done == NULL) {
        arena_reset(&member->beat.arena);
        member_send(member, &member->beat, &wire_heartbeat, 0,
                    member_heartbeat_request(&self, &member->beat.arena), member_on_heartbeat);
    }
}

static void member_on_offsets(struct client_call *call)
{
    struct member *member = call->owner;
    const struct offset_fetch_response *response = call->response;
    if (!member_is_active(member, call)) {
        return;
    }
    enum kafka_error error = response->error;
    for (int32_t t = 0; t < response->n_topics; t++) {
        for (int32_t k = 0; k < response->topics[t].n_partitions; k++) {
            const struct offset_fetch_response_partition *from = &response->topics[t].partitions[k];
            error = from->error != KAFKA_NONE ? from->error : error;
            for (size_t i = 0; i < member->n_partitions; i++) {
                struct member_partition *p = &member->partitions[i];
                if (p->partition == from->partition_index &&
                    text_is(response->topics[t].name, member->names[p->topic])) {
                    p->next = member->told[i] = from->committed_offset;
                }
            }
        }
    }
    if (error == KAFKA_UNSTABLE_OFFSET_COMMIT) {
        member_retry(member, member_join, error, 0);
    } else if (error != KAFKA_NONE) {
        member_refused(member, error);
    } else {
        member->failing_since_ns = 0;
        member->is_reading = true;
        timer_set_in(&member->heartbeat_timer, MEMBER_HEARTBEAT_MS * NS_PER_MS);
        timer_set_in(&member->commit_timer, MEMBER_COMMIT_MS * NS_PER_MS);
        if (member->shared.n_names > 0) {
            timer_set_in(&member->metadata_timer, MEMBER_METADATA_MS * NS_PER_MS);
        }
        member->handler->assigned(member->owner, member->partitions, member->n_partitions);
    }
}

static void member_fetch_offsets(struct member *member)
{
    struct offset_fetch_request request = offset_fetch_request_default;
    struct arena *arena = &member->step.arena;
    size_t n = member->n_partitions;
    request.group_id = text_of(member->group);
    request.topics = arena_zalloc_array(arena, n, sizeof *request.topics);
    request.require_stable = true;
    for (size_t i = 0; i < n; i++) {
        request.topics[request.n_topics++] = (struct offset_fetch_request_topic){
            .name = text_of(member->names[member->partitions[i].topic]),
            .partition_indexes = &member->partitions[i].partition,
            .n_partition_indexes = 1,
        };
    }
    member_send(member, &member->step, &wire_offset_fetch, OFFSET_FETCH_NAMES,
                arena_dup(arena, &request, sizeof request), member_on_offsets);
}

/* ---- partitions that are added ----------------------------------------------------------------*/

static int64_t member_count(const struct metadata_response *metadata)
{
    int64_t n = 0;
    for (int32_t i = 0; i < metadata->n_topics; i++) {
        n += metadata->topics[i].n_partitions;
    }
    return n;
}

/* The group shares out anew when there are more than before. */
static void member_on_metadata_refresh(struct client_call *call)
{
    struct member *member = call->owner;
    if (member->is_leaving || !member->is_reading) {
        return;
    }
    if (call->error == 0 && member_count(call->response) > member->n_shared_partitions) {
        member_commit(member, member_join);
        member_stop_reading(member);
    } else {
        timer_set_in(&member->metadata_timer, MEMBER_METADATA_MS * NS_PER_MS);
    }
}

static void member_refresh_metadata(struct timer *timer)
{
    struct member *member = container_of(timer, struct member, metadata_timer);
    struct member_call *look = &member->look;
    if (look->done == NULL) {
        arena_reset(&look->arena);
        member_begin(member, look, client_metadata_call(&look->arena, member->shared),
                     member_on_metadata_refresh);
    }
}

/* ---- joining ----------------------------------------------------------------------------------*/

static int member_compare_partitions(const void *a, const void *b)
{
    const struct member_partition *x = a, *y = b;
    return x->topic != y->topic ? (x->topic > y->topic) - (x->topic < y->topic)
                                : (x->partition > y->partition) - (x->partition < y->partition);
}

/* Any client can lead the group, so the assignment may have repeated or negative partitions. */
static void member_take_partitions(struct member *member, const struct member_assignment *gets)
{
    size_t n = 0;
    for (int32_t t = 0; t < gets->n_topics; t++) {
        n += (size_t)gets->topics[t].n_partitions;
    }
    free(member->partitions);
    free(member->told);
    member->partitions = mem_zalloc_array(n, sizeof *member->partitions);
    member->told = mem_zalloc_array(n, sizeof *member->told);
    member->n_partitions = 0;
    for (int32_t t = 0; t < gets->n_topics; t++) {
        size_t topic = 0;
        while (topic < member->n_names && !text_is(gets->topics[t].name, member->names[topic])) {
            topic++;
        }
        for (int32_t p = 0; topic < member->n_names && p < gets->topics[t].n_partitions; p++) {
            member->told[member->n_partitions] = -1;
            member->partitions[member->n_partitions++] =
                (struct member_partition){ topic, gets->topics[t].partitions[p], -1 };
        }
    }
    struct member_partition *all = member->partitions;
    qsort(all, member->n_partitions, sizeof *all, member_compare_partitions);
    n = 0;
    for (size_t i = 0; i < member->n_partitions; i++) {
        if (all[i].partition >= 0 &&
            (n == 0 || member_compare_partitions(&all[n - 1], &all[i]) != 0)) {
            all[n++] = all[i];
        }
    }
    member->n_partitions = n;
}

static void member_synced(struct client_call *call)
{
    struct member *member = call->owner;
    const struct sync_group_response *response = call->response;
    struct member_assignment gets = member_assignment_default;
    if (!member_is_active(member, call)) {
        return;
    }
    if (response->error != KAFKA_NONE) {
        member_refused(member, response->error);
        return;
    }
    struct bytes text = response->assignment;
    if (text.len > 2 &&
        wire_decode(client_member_assignment.request, 0, false, bytes_part(text, 2, text.len - 2),
                    &member->step.arena, &gets, NULL)
                .result != WIRE_OK) {
        member_fail(member, KAFKA_INCONSISTENT_GROUP_PROTOCOL, 0);
        return;
    }
    member_take_partitions(member, &gets);
    member_fetch_offsets(member);
}

/* `metadata` is NULL unless this member assigns the partitions. */
static void member_sync(struct member *member, const struct metadata_response *metadata)
{
    const struct member_identity self = member_self(member);
    struct sync_group_request *request = member_sync_request(&self, &member->step.arena);
    if (metadata != NULL) {
        member_assign(member->joined, metadata, &member->step.arena, request);
    }
    member_send(member, &member->step, &wire_sync_group, 0, request, member_synced);
}

/* The group leader has the partitions of all subscribed topics. Its JoinGroup response is still in
 * the arena. */
static void member_on_topics(struct client_call *call)
{
    struct member *member = call->owner;
    if (member_is_active(member, call)) {
        member->n_shared_partitions = member_count(call->response);
        /* When a static member is back, all members keep their partitions. */
        member_sync(member, member->joined->skip_assignment ? NULL : call->response);
    }
}

static void member_joined(struct client_call *call)
{
    struct member *member = call->owner;
    const struct join_group_response *response = call->response;
    if (!member_is_active(member, call)) {
        return;
    }
    if (response->error == KAFKA_NONE || response->error == KAFKA_MEMBER_ID_REQUIRED) {
        free(member->id);
        member->id = text_dup(response->member_id);
        member->generation = response->generation;
    }
    if (response->error == KAFKA_MEMBER_ID_REQUIRED) {
        member_join(member);
    } else if (response->error != KAFKA_NONE) {
        member_refused(member, response->error);
    } else if (text_is(response->leader, member->id)) {
        arena_reset(&member->shared_arena);
        member->shared = member_topics(response, &member->shared_arena);
        member->joined = response;
        member_begin(member, &member->step,
                     client_metadata_call(&member->shared_arena, member->shared), member_on_topics);
    } else {
        member->shared.n_names = 0;
        member_sync(member, NULL);
    }
}

static void member_join(struct member *member)
{
    const struct member_identity self = member_self(member);
    struct arena *arena = &member->step.arena;
    arena_reset(arena);
    struct buf says = { 0 }; /* struct member_subscription, version 0 */
    buf_put_be16(&says, 0);
    buf_put_be32(&says, (uint32_t)member->n_names);
    for (size_t i = 0; i < member->n_names; i++) {
        size_t len = strlen(member->names[i]);
        buf_put_be16(&says, (uint16_t)len);
        buf_put(&says, member->names[i], len);
    }
    buf_put_be32(&says, UINT32_MAX); /* no user data */
    struct join_group_request *request = member_join_request(
        &self, bytes_of(arena_dup(arena, says.data, says.len), says.len), arena);
    buf_release(&says);
    request->session_timeout_ms = (int32_t)member->session_ms;
    request->rebalance_timeout_ms = MEMBER_REBALANCE_MS;
    member_send(member, &member->step, &wire_join_group, 0, request, member_joined);
}

static void member_found(struct client_call *call)
{
    struct member *member = call->owner;
    if (member_is_active(member, call)) {
        member->coordinator = call->node;
        member_commit(member, member_join); /* progress made before the coordinator was lost */
    }
}

static void member_find(struct member *member)
{
    const struct client_call lookup = { .node = -1,
                                        .subject = client_group(text_of(member->group)) };
    member_begin(member, &member->step, lookup, member_found);
}

/* ---- life cycle -------------------------------------------------------------------------------*/

static void member_on_leave(struct client_call *call)
{
    struct member *member = call->owner;
    member->handler->left(member->owner);
}

static void member_send_leave(struct member *member)
{
    const struct member_identity self = member_self(member);
    if (member->id[0] == '\0' || member->coordinator < 0 || member->instance != NULL) {
        member->handler->left(member->owner);
        return;
    }
    member_send(member, &member->leave_request, &wire_leave_group, 0,
                member_leave_request(&self, &member->leave_request.arena), member_on_leave);
}

void member_leave(struct member *member, bool commits)
{
    member->is_leaving = true;
    timer_cancel(&member->heartbeat_timer);
    timer_cancel(&member->commit_timer);
    timer_cancel(&member->metadata_timer);
    timer_cancel(&member->pause);
    if (member->is_reading && commits) {
        member_commit(member, member_send_leave);
    } else {
        member_send_leave(member);
    }
}

struct member *member_new(struct client *client, const struct member_options *options,
                          const char *const *names, size_t n_names,
                          const struct member_handler *handler, void *owner)
{
    struct member *member = mem_zalloc(sizeof *member);
    member->client = client;
    member->group = mem_strdup(options->group);
    member->instance = options->instance != NULL ? mem_strdup(options->instance) : NULL;
    member->session_ms = options->session_ms > 0 ? options->session_ms : MEMBER_SESSION_MS;
    member->id = mem_strdup("");
    member->names = mem_zalloc_array(n_names, sizeof(char *));
    member->n_names = n_names;
    for (size_t i = 0; i < n_names; i++) {
        member->names[i] = mem_strdup(names[i]);
    }
    member->handler = handler;
    member->owner = owner;
    member->coordinator = -1;
    arena_init(&member->step.arena, 0);
    arena_init(&member->beat.arena, 0);
    arena_init(&member->commit.arena, 0);
    arena_init(&member->leave_request.arena, 0);
    arena_init(&member->look.arena, 0);
    arena_init(&member->shared_arena, 0);
    timer_init(&member->pause, client->loop, member_on_backoff);
    timer_init(&member->heartbeat_timer, client->loop, member_heartbeat);
    timer_init(&member->commit_timer, client->loop, member_on_commit_timer);
    timer_init(&member->metadata_timer, client->loop, member_refresh_metadata);
    member_find(member);
    return member;
}

void member_free(struct member *member)
{
    if (member == NULL) {
        return;
    }
    timer_cancel(&member->pause);
    timer_cancel(&member->heartbeat_timer);
    timer_cancel(&member->commit_timer);
    timer_cancel(&member->metadata_timer);
    arena_release(&member->step.arena);
    arena_release(&member->beat.arena);
    arena_release(&member->commit.arena);
    arena_release(&member->leave_request.arena);
    arena_release(&member->look.arena);
    arena_release(&member->shared_arena);
    for (size_t i = 0; i < member->n_names; i++) {
        free(member->names[i]);
    }
    free(member->names);
    free(member->partitions);
    free(member->told);
    free(member->group);
    free(member->instance);
    free(member->id);
    free(member);
}
