/* Reads topics as a member of a share group (KIP-932), and prints their records.
 *
 * The happy path: each heartbeat is followed by a lookup of the leaders. They are visited in turn:
 * records are acquired, printed, and then acknowledged. So no lock is held between two visits, and
 * no more records are acquired than are wanted, which would use up their deliveries.
 *
 * What can go wrong: after a transient error the next heartbeat is sent early, and new sessions
 * begin. Records that were not printed are released when the connection closes. Records whose
 * acknowledgement fails may be delivered again. */
#include "consume.h"

#include "tools/admin/fetch.h"

#include <chronik/wire/counter.h>
#include <errno.h>

enum {
    SHARE_WAIT_MS = 200, /* of one round of fetches without records, and after an error */
    SHARE_RECORDS_MAX = 500,
    SHARE_FETCH_BYTES = 1 << 20,
    SHARE_EPOCH_LEAVE = -1,
};

/* A node, and the assigned partitions that it leads. */
struct share_leader {
    int32_t node;
    struct share_fetch_request request; /* the next one of its session */
};

struct share_consumer {
    struct consume *c;
    int8_t ack_type;
    struct share_group_heartbeat_request heartbeat;
    int32_t coordinator; /* -1: unknown */
    struct client_metadata topics;
    uint64_t heartbeat_ns;
    const struct share_group_heartbeat_response_assignment *assignment; /* NULL: none yet */
    const struct metadata_response *metadata;
    struct share_leader *leaders;
    size_t n_leaders;
    struct arena assignment_arena, leaders_arena, arena; /* the last one is for one visit */
    struct codec_scratch scratch;
};

static bool share_is_over(const struct consume *c)
{
    return c->has_signal || c->is_unread || c->is_idle || c->shell->code != CTL_OK ||
           (c->most >= 0 && c->n >= (uint64_t)c->most);
}

/* Returns the response, or NULL. Only a failure that would recur is reported. */
static void *share_run(struct share_consumer *s, struct client_call *call)
{
    struct admin *admin = s->c->shell->admin;
    client_begin(admin->client, call);
    void *response = admin_try(admin, call);
    if (client_error_is_final(call->error) || call->error == -EMSGSIZE) {
        admin_response(admin, call);
    }
    s->heartbeat_ns = response != NULL ? s->heartbeat_ns : 0;
    return response;
}

static void *share_call(struct share_consumer *s, const struct wire_api *api, int32_t node,
                        const void *request)
{
    struct client_call call = { .api = api, .request = request, .node = node, .arena = &s->arena };
    return share_run(s, &call);
}

/* Returns true if there is no error. One that is not transient is reported. */
static bool share_check(struct share_consumer *s, int16_t error, struct text message)
{
    if (error == KAFKA_NONE) {
        return true;
    }
    if (error == KAFKA_UNKNOWN_MEMBER_ID || error == KAFKA_FENCED_MEMBER_EPOCH) {
        s->heartbeat.member_epoch = 0;
    } else if (!kafka_error_retriable(error)) {
        shell_refused(s->c->shell, "group", s->heartbeat.group_id, error, message);
    }
    s->heartbeat_ns = 0;
    return false;
}

/* ---- membership -------------------------------------------------------------------------------*/

/* Every heartbeat names the topics: the coordinator does not park such a one. */
static void share_send_heartbeat(struct share_consumer *s)
{
    struct client_call call = { .api = &wire_share_group_heartbeat,
                                .request = &s->heartbeat,
                                .node = s->coordinator,
                                .subject = client_group(s->heartbeat.group_id),
                                .arena = &s->arena };
    arena_reset(&s->arena);
    const struct share_group_heartbeat_response *response = share_run(s, &call);
    s->coordinator = -1;
    if (!share_check(s, call.refusal, TEXT_NULL) || response == NULL ||
        !share_check(s, response->error, response->error_message)) {
        return;
    }
    s->coordinator = call.node;
    s->heartbeat.member_epoch = response->member_epoch;
    s->heartbeat_ns = loop_clock_ns(s->c->shell->admin->loop) +
                      ms_to_ns(max_i64(response->heartbeat_interval_ms, 0));
    if (response->assignment != NULL) {
        s->assignment = response->assignment;
        arena_release(&s->assignment_arena);
        arena_take(&s->assignment_arena, &s->arena);
    }
}

/* Returns NULL if the metadata has no such topic. */
static const struct metadata_response_topic *share_find_topic(const struct share_consumer *s,
                                                              const struct uuid *id)
{
    for (int32_t i = 0; i < s->metadata->n_topics; i++) {
        if (uuid_equal(&s->metadata->topics[i].topic_id, id)) {
            return &s->metadata->topics[i];
        }
    }
    return NULL;
}

/* Returns the request that opens a session on the node. */
static struct share_fetch_request share_first_request(struct share_consumer *s, int32_t node)
{
    struct share_fetch_request request = {
        .group_id = s->heartbeat.group_id,
        .member_id = s->heartbeat.member_id,
        .min_bytes = 1,
        .max_bytes = SHARE_FETCH_BYTES,
        .share_acquire_mode = 1,
        .topics = arena_zalloc_array(&s->leaders_arena, (size_t)s->assignment->n_topic_partitions,
                                     sizeof *request.topics),
    };
    for (int32_t i = 0; i < s->assignment->n_topic_partitions; i++) {
        const struct share_group_heartbeat_response_topic *assigned =
            &s->assignment->topic_partitions[i];
        const struct metadata_response_topic *topic = share_find_topic(s, &assigned->topic_id);
        if (topic == NULL) {
            continue;
        }
        struct share_fetch_request_topic *to = &request.topics[request.n_topics];
        to->topic_id = topic->topic_id;
        to->partitions = arena_zalloc_array(&s->leaders_arena, (size_t)topic->n_partitions,
                                            sizeof *to->partitions);
        for (int32_t k = 0; k < topic->n_partitions; k++) {
            const struct metadata_response_partition *p = &topic->partitions[k];
            if (p->leader_id == node &&
                ids_have(assigned->partitions, assigned->n_partitions, p->partition_index)) {
                to->partitions[to->n_partitions++].partition_index = p->partition_index;
            }
        }
        request.n_topics += to->n_partitions > 0;
    }
    return request;
}

static void share_find_leaders(struct share_consumer *s)
{
    struct arena *arena = &s->leaders_arena;
    s->n_leaders = 0;
    arena_reset(arena);
    struct client_call call = client_metadata_call(arena, s->topics);
    s->metadata = share_run(s, &call);
    if (s->metadata == NULL || s->assignment == NULL) {
        return;
    }
    s->leaders = arena_zalloc_array(arena, (size_t)s->metadata->n_brokers, sizeof *s->leaders);
    for (int32_t i = 0; i < s->metadata->n_brokers; i++) {
        struct share_leader *leader = &s->leaders[s->n_leaders];
        leader->node = s->metadata->brokers[i].node_id;
        leader->request = share_first_request(s, leader->node);
        s->n_leaders += leader->request.n_topics > 0;
    }
}

/* ---- records ----------------------------------------------------------------------------------*/

/* A pass over the acquired records of one partition. */
struct share_delivery {
    struct fetch_cursor cursor;
    struct share_consumer *consumer;
    struct text topic;
    int32_t partition;
    int64_t next;    /* the first offset without an acknowledgement */
    struct buf acks; /* struct share_acknowledge_request_acknowledgement_batch */
};

static void share_acknowledge_below(struct share_delivery *d, int64_t end, int8_t type)
{
    if (d->next < end) {
        const struct share_acknowledge_request_acknowledgement_batch ack = {
            .first_offset = d->next,
            .last_offset = end - 1,
            .acknowledge_types = arena_dup(&d->consumer->arena, &type, sizeof type),
            .n_acknowledge_types = 1,
        };
        buf_put(&d->acks, &ack, sizeof ack);
        d->next = end;
    }
}

static bool share_visit_record(struct fetch_cursor *cursor, const struct record *record)
{
    struct share_delivery *d = container_of(cursor, struct share_delivery, cursor);
    struct consume *c = d->consumer->c;
    if (share_is_over(c)) {
        return false;
    }
    const struct record shown = c->decoder ? decoder_apply(c->decoder, d->topic, record) : *record;
    c->put(c->arg, d->topic, d->partition, cursor->batch, &shown, &c->shell->out);
    c->n++;
    share_acknowledge_below(d, record->offset, CONSUME_GAP);
    share_acknowledge_below(d, record->offset + 1, d->consumer->ack_type);
    return true;
}

/* Adds the acquired records to the output, and returns their acknowledgements. */
static struct share_acknowledge_request_partition
share_deliver(struct share_consumer *s, struct text topic,
              const struct share_fetch_response_partition *p)
{
    struct share_delivery d = { .consumer = s, .topic = topic, .partition = p->partition_index };
    struct share_acknowledge_request_partition acks = { .partition_index = p->partition_index };
    for (int32_t i = 0; i < p->n_acquired_records && !share_is_over(s->c); i++) {
        const struct share_fetch_response_acquired_record *range = &p->acquired_records[i];
        d.next = range->first_offset;
        d.cursor = (struct fetch_cursor){ .next = range->first_offset,
                                          .end = min_i64(range->last_offset, INT64_MAX - 1) + 1,
                                          .visit = share_visit_record };
        s->c->delivery_count = range->delivery_count;
        enum kafka_error error = fetch_visit(&d.cursor, p->records.view, &s->scratch);
        if (error != KAFKA_NONE) {
            shell_refused(s->c->shell, "topic", topic, error, TEXT_NULL);
        }
        share_acknowledge_below(&d, d.cursor.next, CONSUME_GAP);
    }
    if (d.acks.len > 0) {
        acks.acknowledgement_batches = arena_dup(&s->arena, d.acks.data, d.acks.len);
        acks.n_acknowledgement_batches =
            (int32_t)(d.acks.len / sizeof *acks.acknowledgement_batches);
    }
    buf_release(&d.acks);
    return acks;
}

static void share_print(struct consume *c)
{
    struct shell *shell = c->shell;
    if (shell->platform->offer != NULL) {
        c->is_unread = !shell->platform->offer(buf_bytes(&shell->out));
    } else {
        shell->platform->print(buf_bytes(&shell->out));
    }
    shell->has_printed = shell->has_printed || shell->out.len > 0;
    buf_clear(&shell->out);
}

static void share_send_acks(struct share_consumer *s, struct share_leader *leader,
                            struct share_acknowledge_request *request)
{
    request->share_session_epoch = leader->request.share_session_epoch;
    leader->request.share_session_epoch = wire_counter_next(request->share_session_epoch);
    const struct share_acknowledge_response *response =
        share_call(s, &wire_share_acknowledge, leader->node, request);
    int16_t error = response != NULL ? response->error : (int16_t)KAFKA_NETWORK_EXCEPTION;
    for (int32_t i = 0; error == KAFKA_NONE && i < response->n_topics; i++) {
        for (int32_t k = 0; error == KAFKA_NONE && k < response->topics[i].n_partitions; k++) {
            error = response->topics[i].partitions[k].error;
        }
    }
    if (error != KAFKA_NONE) {
        s->heartbeat_ns = 0;
        shell_note(s->c->shell,
                   "an acknowledgement failed, so its records may be delivered again: %s",
                   response == NULL ? client_last_failure(s->c->shell->admin->client)
                                    : kafka_error_text(error));
    }
}

static void share_visit_leader(struct share_consumer *s, struct share_leader *leader,
                               int32_t wait_ms)
{
    struct consume *c = s->c;
    struct share_fetch_request *request = &leader->request;
    int64_t n_wanted = c->most >= 0 ? c->most - (int64_t)c->n : INT64_MAX;
    request->max_records = request->batch_size = (int32_t)min_i64(n_wanted, SHARE_RECORDS_MAX);
    request->max_wait_ms = wait_ms;
    arena_reset(&s->arena);
    const struct share_fetch_response *response =
        share_call(s, &wire_share_fetch, leader->node, request);
    if (response == NULL || !share_check(s, response->error, response->error_message)) {
        return;
    }
    request->share_session_epoch = wire_counter_next(request->share_session_epoch);

    struct share_acknowledge_request acks = { .group_id = request->group_id,
                                              .member_id = request->member_id };
    acks.topics = arena_zalloc_array(&s->arena, (size_t)response->n_topics, sizeof *acks.topics);
    for (int32_t i = 0; i < response->n_topics; i++) {
        const struct share_fetch_response_topic *from = &response->topics[i];
        const struct metadata_response_topic *topic = share_find_topic(s, &from->topic_id);
        struct share_acknowledge_request_topic *to = &acks.topics[acks.n_topics];
        to->topic_id = from->topic_id;
        to->partitions =
            arena_zalloc_array(&s->arena, (size_t)from->n_partitions, sizeof *to->partitions);
        for (int32_t k = 0; topic != NULL && k < from->n_partitions && !share_is_over(c); k++) {
            const struct share_fetch_response_partition *p = &from->partitions[k];
            if (share_check(s, p->error, p->error_message)) {
                to->partitions[to->n_partitions] = share_deliver(s, topic->name, p);
                to->n_partitions += to->partitions[to->n_partitions].n_acknowledgement_batches > 0;
            }
        }
        acks.n_topics += to->n_partitions > 0;
    }
    share_print(c);
    if (acks.n_topics > 0 && !c->is_unread) {
        share_send_acks(s, leader, &acks);
    }
}

/* ---- running ----------------------------------------------------------------------------------*/

static void share_interrupted(void *arg)
{
    ((struct consume *)arg)->has_signal = true;
}

static void share_poll(struct share_consumer *s)
{
    struct consume *c = s->c;
    struct loop *loop = c->shell->admin->loop;
    uint64_t active_ns = loop_clock_ns(loop);
    bool is_busy = false;
    while (!share_is_over(c)) {
        uint64_t n_before = c->n;
        if (loop_clock_ns(loop) >= s->heartbeat_ns) {
            share_send_heartbeat(s);
            share_find_leaders(s);
        }
        for (size_t i = 0; i < s->n_leaders && !share_is_over(c); i++) {
            int32_t wait_ms = is_busy ? 0 : SHARE_WAIT_MS / (int32_t)s->n_leaders;
            share_visit_leader(s, &s->leaders[i], 1 + wait_ms);
        }
        is_busy = c->n > n_before;
        if (is_busy) {
            active_ns = loop_clock_ns(loop);
        } else if (s->n_leaders == 0 || s->heartbeat_ns == 0) {
            admin_sleep(c->shell->admin, SHARE_WAIT_MS);
        }
        c->is_idle = c->idle_ms > 0 && loop_clock_ns(loop) - active_ns >= ms_to_ns(c->idle_ms);
    }
}

void share_consume_run(struct consume *c, enum consume_ack ack_type)
{
    struct shell *shell = c->shell;
    uint8_t random[16];
    char member_id[UUID_TEXT_LEN + 1];
    if (c->topics.n == 0 || !admin_may_change(shell->admin)) {
        return;
    }
    loop_random(shell->admin->loop, random, sizeof random);
    const struct uuid id = uuid_from_random(random);
    const char **names = arena_alloc_array(&shell->admin->arena, c->topics.n, sizeof *names);
    struct share_consumer s = {
        .c = c,
        .ack_type = (int8_t)ack_type,
        .coordinator = -1,
        .topics = { .names = names, .n_names = c->topics.n },
        .heartbeat = { .group_id = text_of(c->group),
                       .member_id = text_of(uuid_format(&id, member_id)),
                       .subscribed_topic_names = admin_items(shell->admin, c->topics.n, text),
                       .n_subscribed_topic_names = (int32_t)c->topics.n },
    };
    for (size_t i = 0; i < c->topics.n; i++) {
        names[i] = c->topics.items[i].name;
        s.heartbeat.subscribed_topic_names[i] = text_of(names[i]);
    }
    shell_on_interrupt(shell, share_interrupted, c, "the last records may be delivered again");
    share_poll(&s);
    if (s.coordinator >= 0) {
        s.heartbeat.member_epoch = SHARE_EPOCH_LEAVE;
        share_call(&s, &wire_share_group_heartbeat, s.coordinator, &s.heartbeat);
    }
    shell_on_interrupt(shell, NULL, NULL, "connections were still being closed");
    arena_release(&s.assignment_arena);
    arena_release(&s.leaders_arena);
    arena_release(&s.arena);
    codec_scratch_release(&s.scratch);
}
