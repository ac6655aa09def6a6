/* Fetch (key 1): reads record batches, waits for more where there are too few, remembers what a
 * client fetches (KIP-227).
 *
 * The request is turned into changes of a session (its own, or one from the cache); the session's
 * fetch runs (replica/fetch.h); the entries that it has something for become the reply. Record
 * bytes go from the log's memory, or from a chunk read from disk, to the socket without a copy.
 * Each of the three steps takes as many turns of the loop as its partitions need. A client that
 * disconnects loses its session.
 *
 * With isolation level 1 (read_committed) records are read up to the last stable offset, and the
 * answer names the transactions among them that were aborted.
 *
 * Version notes: topics by id from 13 on; diverging epochs from 12 on; the leader's address in
 * errors from 16 on (KIP-951). */
#include "handlers.h"

#include <chronik/api/send_away.h>
#include <chronik/coord/fetch_runs.h>
#include <chronik/wire/api.h>
#include <chronik/wire/counter.h>

enum {
    EPOCH_INITIAL = 0, /* a full fetch that asks for a new session */
    EPOCH_FINAL = -1,  /* a full fetch that wants none; closes the one it names */
    WAIT_MS_MAX = 3600000,
    ENTRY_UNITS = 2, /* for loop_spend(): an entry that is added, or written to the reply */
};

struct fetch_state {
    struct request *request;
    struct fetch fetch;

    /* The next item of the request for the session: forgotten ones first. */
    int32_t topic, partition;
    bool forgets;
    bool lacks_memory;
    bool reroutes; /* the fetch is refused, so that the client leaves a silent node */

    /* The reply. */
    const struct fetch_entry *previous;
    struct fetch_response_partition
        *partitions; /* the next one; those of all topics are adjacent */
};

static bool fetch_request_by_id(const struct request *request)
{
    return request->header.api_version >= 13;
}

/* ---- the session ------------------------------------------------------------------------------*/

/* Returns false if the entry is new, and there is no memory for it. */
static bool update_entry(struct fetch_session *session, const struct fetch_request_topic *topic,
                         const struct fetch_request_partition *from)
{
    int32_t index = from->partition_index;
    struct fetch_entry *entry = session_find(session, &topic->topic_id, topic->name, index);
    if (entry == NULL) {
        if (!session_admits(session, 1)) {
            return false;
        }
        entry = session_add(session, &topic->topic_id, topic->name, index);
        loop_spend(session->cache->replicas->loop, ENTRY_UNITS);
    }
    entry->offset = entry->next = from->fetch_offset;
    entry->leader_epoch = from->current_leader_epoch;
    entry->last_fetched_epoch = from->last_fetched_epoch;
    entry->max_bytes = (uint32_t)max_i64(from->partition_max_bytes, 0);
    session_mark_dirty(entry);
    return true;
}

/* Applies the next item of the request to the session. Returns false after the last one. */
static bool update_session(struct request *request)
{
    const struct fetch_request *in = request->body;
    struct fetch_state *state = request->state;
    struct fetch_session *session = state->fetch.session;
    int32_t n = 0;

    if (state->forgets) {
        const struct fetch_request_forgotten_topic *topic = &in->forgotten_topics[state->topic];
        n = topic->n_partitions;
        struct fetch_entry *entry = n == 0 ? NULL
                                           : session_find(session, &topic->topic_id, topic->name,
                                                          topic->partitions[state->partition]);
        if (entry != NULL) {
            session_remove(session, entry);
        }
    } else if (in->n_topics > 0) {
        const struct fetch_request_topic *topic = &in->topics[state->topic];
        n = topic->n_partitions;
        state->lacks_memory =
            n > 0 && !update_entry(session, topic, &topic->partitions[state->partition]);
    }
    if (++state->partition >= n) {
        state->partition = 0;
        state->topic++;
    }
    if (state->forgets && state->topic == in->n_forgotten_topics) {
        state->forgets = false;
        state->topic = 0;
    }
    return state->forgets || (state->topic < in->n_topics && !state->lacks_memory);
}

static struct fetch_session *full_session(struct request *request)
{
    const struct fetch_request *in = request->body;
    struct api *api = request->api;
    struct fetch_session *old =
        in->session_id != 0 ? session_cache_find(&api->sessions, in->session_id) : NULL;
    if (old != NULL) {
        session_close(&api->sessions, old);
    }
    struct fetch_session *session =
        session_new(&api->sessions, fetch_request_by_id(request), request->header.client_id);
    if (request->login != NULL && request->login->user != NULL) {
        account_assign(&session->owner, account_principal(request->principal.name));
    }
    return session;
}

static struct fetch_session *continued_session(struct request *request, enum kafka_error *ret_error)
{
    const struct fetch_request *in = request->body;
    struct fetch_session *session = session_cache_find(&request->api->sessions, in->session_id);
    if (session == NULL || send_away_is_on(request->api)) { /* see send_away.h */
        *ret_error = KAFKA_FETCH_SESSION_ID_NOT_FOUND;
        return NULL;
    }
    if (session->epoch != in->session_epoch || session->running != NULL) {
        *ret_error = KAFKA_INVALID_FETCH_SESSION_EPOCH;
        return NULL;
    }
    if (session->by_id != fetch_request_by_id(request)) {
        *ret_error = KAFKA_FETCH_SESSION_TOPIC_ID_ERROR;
        return NULL;
    }
    session->epoch = wire_counter_next(session->epoch);
    list_remove(&session->lru);
    list_push_back(&request->api->sessions.lru, &session->lru);
    return session;
}

/* ---- the reply --------------------------------------------------------------------------------*/

static void fetch_request_add_node(struct request *request, int32_t node_id)
{
    enum { NODES_MAX = 64 };
    struct fetch_response *reply = request->reply;
    struct api_node at;
    for (int32_t i = 0; i < reply->n_node_endpoints; i++) {
        if (reply->node_endpoints[i].node_id == node_id) {
            return;
        }
    }
    if (reply->n_node_endpoints == NODES_MAX || !api_find_node(request, node_id, &at)) {
        return;
    }
    if (reply->node_endpoints == NULL) {
        reply->node_endpoints = request_items(request, NODES_MAX, fetch_response_node_endpoint);
    }
    reply->node_endpoints[reply->n_node_endpoints++] = (struct fetch_response_node_endpoint){
        .node_id = node_id, .host = at.host, .port = at.port, .rack = at.rack
    };
}

static void fetch_request_fill_leader(struct request *request, const struct fetch_entry *entry,
                                      struct fetch_response_partition *out)
{
    enum kafka_error error;
    const struct image_topic *topic =
        api_topic(request->api, &entry->topic_id, text_of(entry->topic), &error);
    if (topic == NULL || entry->index >= topic->n_partitions || entry->index < 0) {
        return;
    }
    const struct image_partition *now = &topic->partitions[entry->index];
    if (now->leader == request->api->node_id && entry->error == KAFKA_NOT_LEADER_OR_FOLLOWER) {
        return; /* librdkafka would come back to this node, and never ask for metadata */
    }
    out->current_leader.leader_id = now->leader;
    out->current_leader.leader_epoch = now->leader_epoch;
    if (now->leader >= 0) {
        fetch_request_add_node(request, now->leader);
    }
}

static bool fetch_request_wants_committed(const struct request *request)
{
    return ((const struct fetch_request *)request->body)->isolation_level == 1;
}

/* Lists the aborted transactions among the entry's batches, in the order of their offsets, as not
 * every client sorts them. */
static void fill_aborted(struct request *request, const struct fetch_entry *entry,
                         struct fetch_response_partition *out)
{
    size_t n;
    struct aborted_txn *txns =
        log_aborted(entry->watch.partition->log, entry->offset, entry->next, &n);
    out->aborted_transactions = request_items(request, n, fetch_response_aborted_transaction);
    out->n_aborted_transactions = (int32_t)n;
    for (size_t i = 0; i < n; i++) {
        out->aborted_transactions[i].producer_id = txns[i].producer_id;
        out->aborted_transactions[i].first_offset = txns[i].first;
    }
    free(txns);
}

static enum kafka_error fetch_request_admits(struct fetch *fetch, const struct fetch_entry *entry)
{
    struct request *request = container_of(fetch, struct fetch_state, fetch)->request;
    struct text name = text_of(entry->topic);
    if (name.data == NULL) {
        const struct image_topic *topic =
            image_topic_by_id(meta_image(request->api->meta), &entry->topic_id);
        name = text_of(topic != NULL ? topic->name : NULL);
    }
    return name.data != NULL ? authorize(request, ACL_TOPIC, name, ACL_READ) : KAFKA_NONE;
}

/* Rules may have changed while the fetch waited. */
static enum kafka_error fetch_request_admits_still(const struct request *request,
                                                   const struct fetch_entry *entry)
{
    struct fetch_state *state = request->state;
    return state->fetch.admits != NULL && entry->error == KAFKA_NONE
               ? state->fetch.admits(&state->fetch, entry)
               : KAFKA_NONE;
}

static void fetch_request_note_refusal(const struct request *request,
                                       const struct fetch_entry *entry, enum kafka_error error)
{
    enum kafka_error unknown;
    const struct image_topic *topic =
        api_topic(request->api, &entry->topic_id, text_of(entry->topic), &unknown);
    connection_note_refusal(request, topic != NULL ? &topic->id : &UUID_ZERO, error);
}

/* `entry` has the records that are sent. NULL: the client waits for records. */
static inline void fetch_request_note_run(const struct request *request,
                                          const struct fetch_entry *entry,
                                          const struct partition *p)
{
    struct api_connection *connection = request_connection(request);
    struct fetch_run *runs = request->api->coord->fetch_runs;
    if (connection == NULL || runs == NULL) {
        return;
    }
    if (connection->reader == 0) {
        connection->reader = fetch_run_client(request->header.client_id, request->peer->ip);
    }
    uint64_t key = fetch_run_key(connection->reader, &p->topic->id, p->index);
    if (entry != NULL) {
        fetch_runs_note(runs, key, connection->id, entry->offset, entry->next,
                        request->received_ns);
    } else {
        fetch_runs_note_poll(runs, key, connection->id);
    }
}

static void fetch_request_fill_partition(struct request *request, struct fetch_entry *entry,
                                         struct fetch_response_partition *out)
{
    const struct fetch_state *state = request->state;
    const struct partition *p = entry->watch.partition;

    out->partition_index = entry->index;
    if (entry->error == KAFKA_NONE && p != NULL && entry->leader_epoch >= 0 &&
        entry->leader_epoch < p->leader_epoch) {
        entry->error = KAFKA_FENCED_LEADER_EPOCH; /* since it was read */
    }
    out->error = (int16_t)entry->error;
    out->high_watermark = out->last_stable_offset = out->log_start_offset = -1;
    out->n_aborted_transactions = fetch_request_wants_committed(request) ? 0 : -1;
    out->records.view = bytes_of("", 0);
    enum kafka_error refused = fetch_request_admits_still(request, entry);
    if (refused != KAFKA_NONE) {
        out->error = (int16_t)refused;
        fetch_request_note_refusal(request, entry, refused);
        return;
    }
    if (entry->error != KAFKA_NONE) {
        fetch_request_note_refusal(request, entry, entry->error);
        /* A client that is told the leader of this partition asks for no other leader. */
        if ((entry->error == KAFKA_NOT_LEADER_OR_FOLLOWER && !state->reroutes) ||
            entry->error == KAFKA_FENCED_LEADER_EPOCH) {
            fetch_request_fill_leader(request, entry, out);
        }
        if (p != NULL) {
            p->topic->traffic.failed_fetch++;
        }
        return;
    }
    if (p == NULL || p->log == NULL) { /* deleted while the fetch waited */
        out->error = entry->topic ? KAFKA_UNKNOWN_TOPIC_OR_PARTITION : KAFKA_UNKNOWN_TOPIC_ID;
        return;
    }
    out->high_watermark = entry->told_high_watermark = p->high_watermark;
    out->last_stable_offset = entry->told_stable_end = partition_stable_offset(p);
    out->log_start_offset = entry->told_log_start = log_visible_start(p->log);
    out->preferred_read_replica = entry->preferred;
    if (entry->diverging_epoch >= 0) {
        out->diverging_epoch.epoch = entry->diverging_epoch;
        out->diverging_epoch.end_offset = entry->diverging_end;
        return;
    }
    connection_note_read(request, p->topic, entry->batches.len);
    if (entry->batches.len == 0) {
        return;
    }
    if (fetch_request_wants_committed(request)) {
        fill_aborted(request, entry, out);
    }
    fetch_request_note_run(request, entry, p);
    p->topic->traffic.bytes_out += entry->batches.len;
    p->topic->traffic.fetch_requests++;
    out->records.chain = request_chain(request);
    chain_append(out->records.chain, &entry->batches);
}

static bool same_topic(const struct fetch_entry *a, const struct fetch_entry *b)
{
    return a->topic != NULL ? b->topic != NULL && strcmp(a->topic, b->topic) == 0
                            : uuid_equal(&a->topic_id, &b->topic_id);
}

/* Adds the next result to the reply; adjacent entries of a topic share its element. Returns false
 * after the last one. */
static bool write_result(struct request *request)
{
    struct fetch_state *state = request->state;
    struct fetch_response *reply = request->reply;
    struct fetch_entry *entry = fetch_next_result(&state->fetch);
    if (entry == NULL) {
        return false;
    }
    if (state->previous == NULL || !same_topic(state->previous, entry)) {
        reply->topics[reply->n_topics++] = (struct fetch_response_topic){
            .name = entry->topic ? request_text(request, entry->topic) : text_of(""),
            .topic_id = entry->topic_id,
            .partitions = state->partitions,
        };
    }
    *state->partitions = fetch_response_partition_default;
    fetch_request_fill_partition(request, entry, state->partitions++);
    reply->topics[reply->n_topics - 1].n_partitions++;
    state->previous = entry;
    loop_spend(request->api->loop, ENTRY_UNITS);
    return true;
}

/* ---- the request ------------------------------------------------------------------------------*/

static void fetch_request_end(struct request *request)
{
    struct fetch_state *state = request->state;
    struct fetch_response *reply = request->reply;
    struct fetch_session *session = state->fetch.session;
    if (request->conn == NULL || state->lacks_memory) {
        session_close(session->cache, session);
    }
    reply->session_id = session->id;
    send_away_note_fetch(request, &state->fetch);
    fetch_finish(&state->fetch);
    request_reply(request);
}

static void fetch_request_note_polls(struct request *request, const struct fetch_session *session,
                                     uint64_t *place)
{
    for (unsigned n = 0; n < CONNECTION_POLLED_MAX;) {
        struct map_node *node = map_scan(&session->entries, place);
        if (node == NULL) {
            *place = 0;
            return;
        }
        for (; node != NULL; node = node->chain, n++) {
            const struct partition *p =
                container_of(node, struct fetch_entry, node)->watch.partition;
            if (p != NULL) {
                connection_note_poll(request, &p->topic->id);
                fetch_request_note_run(request, NULL, p);
            }
        }
    }
}

static void fetch_done(struct fetch *fetch)
{
    struct fetch_state *state = container_of(fetch, struct fetch_state, fetch);
    struct request *request = state->request;
    struct fetch_response *reply = request->reply;
    size_t n = fetch_n_results(fetch);

    if (request->conn == NULL) {
        fetch_request_end(request);
        return;
    }
    uint64_t *place = connection_poll_cursor(request);
    if (place != NULL) {
        fetch_request_note_polls(request, fetch->session, place);
    }
    reply->topics = arena_alloc_array(&request->arena, n, sizeof *reply->topics);
    state->partitions = arena_alloc_array(&request->arena, n, sizeof *state->partitions);
    check(reply->topics != NULL && state->partitions != NULL);
    api_while(request, write_result, fetch_request_end);
}

static void fetch_request_cancel(struct request *request)
{
    struct fetch_state *state = request->state;
    if (request->conn == NULL) {
        fetch_abandon(&state->fetch);
    } else {
        fetch_answer_now(&state->fetch);
    }
}

/* A fetch without partitions does not wait: consumers close their session with one. No fetch waits
 * beyond the end of the client's login. */
static uint64_t fetch_request_wait_ns(const struct request *request,
                                      const struct fetch_session *session)
{
    const struct fetch_request *in = request->body;
    int64_t wait_ms = session->entries.n > 0 ? min_i64(in->max_wait_ms, WAIT_MS_MAX) : 0;
    uint64_t wait_ns = (uint64_t)max_i64(0, wait_ms) * NS_PER_MS;
    uint64_t now = loop_now_ns(request->api->loop), ends = request->login->ends_ns;
    return ends == 0 ? wait_ns : min_u64(wait_ns, ends - min_u64(now, ends));
}

/* Follows update_session(). */
static void fetch_request_read(struct request *request)
{
    const struct fetch_request *in = request->body;
    struct fetch_response *reply = request->reply;
    struct fetch_state *state = request->state;
    struct fetch_session *session = state->fetch.session;

    if (request->conn == NULL || state->lacks_memory) {
        reply->error = KAFKA_THROTTLING_QUOTA_EXCEEDED;
        fetch_request_end(request);
        return;
    }
    if (in->session_epoch == EPOCH_INITIAL && session->entries.n > 0 &&
        !send_away_is_on(request->api)) {
        session_cache_add(session->cache, session);
    }
    state->fetch.wait_ns = fetch_request_wait_ns(request, session);
    state->fetch.claim = connection_claim(request);
    if (send_away_is_on(request->api)) {
        send_away_limit_fetch(request, &state->fetch);
    } else if (request->api->reroute.n_nodes > 0 && session->entries.n > 0 &&
               reroute_request(request, REROUTE_FETCH_ARRIVES) == REROUTE_REFUSE) {
        state->reroutes = state->fetch.is_refused = true;
        map_each (node, &session->entries) {
            session_mark_dirty(container_of(node, struct fetch_entry, node));
        }
    }
    request->cancel = fetch_request_cancel;
    fetch_start(&state->fetch);
}

void handle_fetch(struct request *request)
{
    const struct fetch_request *in = request->body;
    struct fetch_response *reply = request->reply;
    struct api *api = request->api;
    enum kafka_error error = KAFKA_NONE;
    bool full = in->session_epoch == EPOCH_INITIAL || in->session_epoch == EPOCH_FINAL;

    if (in->replica_id >= 0 || in->replica_state.replica_id >= 0) {
        /* Followers use the links between nodes, so the client is served as a consumer. */
        error = authorize_cluster(request, ACL_CLUSTER_ACTION);
    }
    struct fetch_session *session = error != KAFKA_NONE ? NULL
                                    : full              ? full_session(request)
                                                        : continued_session(request, &error);
    if (session == NULL) {
        reply->error = (int16_t)error;
        request_reply(request);
        return;
    }
    struct fetch_state *state = request->state = request_alloc(request, 1, sizeof *state);
    struct fetch *fetch = &state->fetch;
    state->request = request;
    state->forgets = in->n_forgotten_topics > 0;
    fetch->replicas = api->replicas;
    fetch->session = session;
    fetch->max_bytes = min_u64((uint64_t)max_i64(in->max_bytes, 0), api->fetch_bytes_max);
    if (request->reply_bytes_max > 0) {
        fetch->max_bytes = min_u64(fetch->max_bytes, request->reply_bytes_max);
    }
    fetch->min_bytes = min_u64((uint64_t)max_i64(in->min_bytes, 0), fetch->max_bytes);
    fetch->committed = fetch_request_wants_committed(request);
    fetch->any_replica = request->header.api_version >= 11;
    fetch->all_entries = full;
    fetch->rack = in->rack_id;
    fetch->admits = api->authorizer.is_on ? fetch_request_admits : NULL;
    fetch->done = fetch_done;
    fetch_prepare(fetch);
    api_while(request, update_session, fetch_request_read);
}
