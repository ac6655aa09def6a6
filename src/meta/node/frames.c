/* Frames between nodes. The first byte is the kind; numbers are big-endian.
 *
 *   0 kind  uint8   0 Raft, 1 request, 2 response, 3 unsupported request, 4 heartbeat, 5 heartbeat
 *                   reply, 6 Raft between numbered replicas, 7 deposit
 *   1 a Raft message (src/raft/frame.c) between the first replicas of two nodes, or
 *
 *   replicas     1 from uint64, 9 to uint64: their ids; 17 a Raft message
 *   request      1 version uint8, 2 request kind uint8, 3 incarnation 16 bytes, 19 sequence,
 *                27 open int64, 35 timeout in ms uint32, 39 the request (schema/request.api)
 *   response     1 version, 2 request kind, 3 sequence int64, 11 items uint32, then a byte for each
 *                item (1: it has a command, whose result is pending), then the response
 *   unsupported  1 version, 2 request kind, 3 sequence: this release does not know the request
 *   heartbeat    1 term uint64, 9 index uint64 of the controller's image; 17 Raft index of the set
 *                of servers uint64, 25 their number uint8, for each its id uint64 and its role
 *                uint8; then the digest of the timelines: index uint64, CRC uint32; then uint8 1:
 *                no node reports OAuth keys. Older releases end before that byte, before the
 *                digest, or before the set
 *   reply        1 index uint64 of the image; 9 id uint64 of the Raft replica, 0 if none; 17 size
 *                uint64 of the log directory's file system, 25 its free bytes; 33 uint8 1: the
 *                replica is empty and waits to be added; 34 size uint64 of all logs; 42 vitals.
 *                Older releases omit the vitals, or only observers reply, with the first field
 *   vitals       0 room uint8, 1 disk_ms uint32, 5 loop_ms uint32, 9 written_kb uint32; 13 for each
 *                of two links its peer int32, delay_ms uint32, and uint8 1: it is broken; 31 a
 *                saturated peer int32, -1 if none; 35 uint8 1: it lacks OAuth keys, 2: it needs
 *                none. Older releases omit the last field, or the last two fields
 *   deposit      1 step uint8, 2 wait in ms uint64; 10 term, 18 vote, 26 term and 34 index of the
 *                last entry, all uint64
 *
 * A request is sent in the highest version that both releases know (meta/features.h).
 *
 * A frame that the receiver cannot use is dropped: every request is retried until it is
 * answered. */
#include "internal.h"

#include <chronik/wire/codec.h>

#include <errno.h>

enum frame_kind {
    FRAME_RAFT,
    FRAME_REQUEST,
    FRAME_ANSWER,
    FRAME_UNSUPPORTED,
    FRAME_HEARTBEAT,
    FRAME_HEARTBEAT_REPLY,
    FRAME_REPLICAS,
    FRAME_DEPOSIT,
};

/* Sizes of the fixed parts of frames. */
enum {
    REQUEST_HEAD = 39,
    ANSWER_HEAD = 15,
    UNSUPPORTED_HEAD = 11,
    HEARTBEAT_HEAD = 17,
    HEARTBEAT_MEMBERS_HEAD = 26,
    HEARTBEAT_MEMBER = 9,
    HEARTBEAT_DIGEST = 12,
    REPLY_BYTES = 42,
    REPLY_BYTES_MIN = 9,
    VITALS_HEAD = 13,
    VITALS_LINK = 9,
    VITALS_BYTES = VITALS_HEAD + 2 * VITALS_LINK,
    REPLICAS_HEAD = 17,
    DEPOSIT_BYTES = 42,
};

/* ---- out --------------------------------------------------------------------------------------*/

static void meta_frame_send(struct meta *meta, int32_t peer, struct chain *frame)
{
    if (meta->transport != NULL) {
        meta->transport->send(meta->transport_arg, peer, frame);
    }
    chain_release(frame);
}

static bool is_first_replica(uint64_t id)
{
    return replica_of_raft_id(id) == RAFT_FIRST_REPLICA;
}

void meta_send_raft(struct meta *meta, uint64_t to, struct chain *raft)
{
    struct chain frame = { 0 };
    uint64_t from = meta->replica.config.id;
    if (is_first_replica(from) && is_first_replica(to)) {
        *chain_reserve(&frame, 1) = FRAME_RAFT; /* older releases know only this kind */
    } else {
        uint8_t *head = chain_reserve(&frame, REPLICAS_HEAD);
        head[0] = FRAME_REPLICAS;
        store_be64(head + 1, from);
        store_be64(head + 9, to);
    }
    chain_append(&frame, raft);
    meta_frame_send(meta, node_of_raft_id(to), &frame);
}

/* The set of servers is included only when it is committed. */
void meta_send_heartbeat(struct meta *meta, int32_t peer)
{
    struct chain frame = { 0 };
    struct raft_member members[RAFT_MEMBERS_MAX];
    bool has_members = meta->role.ready && raft_node_members_committed(meta->replica.node);
    size_t n = has_members ? raft_node_members(meta->replica.node, members) : 0;
    size_t digest_at = HEARTBEAT_MEMBERS_HEAD + n * HEARTBEAT_MEMBER;
    struct history_digest digest = history_digest_of(meta->image);
    uint8_t *to = chain_reserve(&frame, digest_at + HEARTBEAT_DIGEST + 1);
    to[0] = FRAME_HEARTBEAT;
    store_be64(to + 1, meta->role.term);
    store_be64(to + 9, image_index(meta->image));
    store_be64(to + 17, n > 0 ? raft_node_members_index(meta->replica.node) : 0);
    to[25] = (uint8_t)n;
    for (size_t i = 0; i < n; i++) {
        store_be64(to + HEARTBEAT_MEMBERS_HEAD + i * HEARTBEAT_MEMBER, members[i].id);
        to[HEARTBEAT_MEMBERS_HEAD + i * HEARTBEAT_MEMBER + 8] = (uint8_t)members[i].role;
    }
    store_be64(to + digest_at, digest.index);
    store_be32(to + digest_at + 8, digest.crc);
    to[digest_at + HEARTBEAT_DIGEST] = meta->heartbeat.all_lack_keys;
    meta_frame_send(meta, peer, &frame);
}

static void put_vitals(uint8_t *to, const struct vitals *v)
{
    to[0] = (uint8_t)v->room;
    store_be32(to + 1, v->disk_ms);
    store_be32(to + 5, v->loop_ms);
    store_be32(to + 9, v->written_kb);
    for (size_t i = 0; i < countof(v->links); i++) {
        uint8_t *link = to + VITALS_HEAD + i * VITALS_LINK;
        store_be32(link, (uint32_t)v->links[i].peer);
        store_be32(link + 4, v->links[i].delay_ms);
        link[8] = v->links[i].is_broken;
    }
    store_be32(to + VITALS_BYTES, v->has_saturated_peer ? (uint32_t)v->saturated_peer : UINT32_MAX);
    to[VITALS_BYTES + 4] = v->omits_keys ? 2 : v->lacks_keys;
}

void meta_send_heartbeat_reply(struct meta *meta, int32_t peer)
{
    struct chain frame = { 0 };
    uint8_t *to = chain_reserve(&frame, REPLY_BYTES + VITALS_BYTES + 5);
    to[0] = FRAME_HEARTBEAT_REPLY;
    store_be64(to + 1, image_index(meta->image));
    store_be64(to + 9, meta->replica.node != NULL ? meta->replica.config.id : 0);
    store_be64(to + 17, meta->heartbeat.disk_space.total);
    store_be64(to + 25, meta->heartbeat.disk_space.available);
    to[33] = meta->replica.node != NULL && meta_replica_is_empty(meta);
    store_be64(to + 34, meta->heartbeat.log_bytes);
    put_vitals(to + REPLY_BYTES, &meta->heartbeat.vitals);
    meta_frame_send(meta, peer, &frame);
}

void meta_send_deposit(struct meta *meta, int32_t peer, const struct deposit_message *message)
{
    struct chain frame = { 0 };
    uint8_t *to = chain_reserve(&frame, DEPOSIT_BYTES);
    to[0] = FRAME_DEPOSIT;
    to[1] = (uint8_t)message->step;
    store_be64(to + 2, message->wait_ms);
    store_be64(to + 10, message->token.term);
    store_be64(to + 18, message->token.vote);
    store_be64(to + 26, message->token.last.term);
    store_be64(to + 34, message->token.last.index);
    meta_frame_send(meta, peer, &frame);
}

static void put_kind(uint8_t *head, uint8_t frame, int16_t version, enum meta_request_kind kind)
{
    head[0] = frame;
    head[1] = (uint8_t)version;
    head[2] = (uint8_t)kind;
}

bool meta_send_request(struct meta *meta, int32_t peer, const struct meta_request *request)
{
    const struct wire_api *api = meta_request_schema(request->kind);
    const struct meta_peer *to = meta_peer(meta, peer);
    int16_t version = wire_version_at(api, to && to->level > 0 ? to->level : 0);
    if (version < api->min_version) {
        return false;
    }
    struct chain frame = { 0 }, body = { 0 };
    struct command_id id = meta_request_id(request);
    uint8_t *head = chain_reserve(&frame, REQUEST_HEAD);
    uint64_t now_ns = loop_now_ns(meta->loop);
    uint64_t left_ns = request->deadline_ns > now_ns ? request->deadline_ns - now_ns : 0;
    put_kind(head, FRAME_REQUEST, version, request->kind);
    memcpy(head + 3, id.incarnation.bytes, 16);
    store_be64(head + 19, (uint64_t)id.sequence);
    store_be64(head + 27, (uint64_t)id.open);
    store_be32(head + 35, (uint32_t)min_u64(left_ns / NS_PER_MS, UINT32_MAX));
    wire_encode(api->request, version, true, request->message, &body);
    chain_append(&frame, &body);
    meta_frame_send(meta, peer, &frame);
    return true;
}

void meta_send_answer(struct meta *meta, const struct queued_request *asked, const void *response,
                      const struct decision *d)
{
    struct chain frame = { 0 };
    uint8_t *head = chain_reserve(&frame, ANSWER_HEAD + d->n_items);
    put_kind(head, FRAME_ANSWER, asked->version, asked->kind);
    store_be64(head + 3, (uint64_t)asked->id.sequence);
    store_be32(head + 11, (uint32_t)d->n_items);
    for (size_t i = 0; i < d->n_items; i++) {
        head[ANSWER_HEAD + i] = d->waits[i];
    }
    wire_encode(meta_request_schema(asked->kind)->response, asked->version, true, response, &frame);
    meta_frame_send(meta, asked->id.node, &frame);
}

static void send_unsupported(struct meta *meta, int32_t peer, struct bytes request)
{
    struct chain frame = { 0 };
    uint8_t *head = chain_reserve(&frame, UNSUPPORTED_HEAD);
    put_kind(head, FRAME_UNSUPPORTED, request.data[1], request.data[2]);
    memcpy(head + 3, request.data + 19, 8);
    meta_frame_send(meta, peer, &frame);
}

/* ---- in ---------------------------------------------------------------------------------------*/

static int receive_request(struct meta *meta, struct meta_peer *peer, struct bytes frame)
{
    if (frame.len < REQUEST_HEAD) {
        return -EBADMSG;
    }
    int16_t version = frame.data[1];
    enum meta_request_kind kind = (enum meta_request_kind)frame.data[2];
    const struct wire_api *api = meta_request_schema(kind);
    struct command_id id = { .node = peer->id,
                             .sequence = (int64_t)load_be64(frame.data + 19),
                             .open = (int64_t)load_be64(frame.data + 27) };
    memcpy(id.incarnation.bytes, frame.data + 3, 16);
    uint64_t left_ns = load_be32(frame.data + 35) * NS_PER_MS;
    if (id.sequence <= 0 || id.open > id.sequence) {
        return -EBADMSG;
    }
    if (api == NULL || version < api->min_version || version > api->max_version) {
        send_unsupported(meta, peer->id, frame);
        return 0;
    }
    if (!uuid_is_zero(&peer->incarnation) && !uuid_equal(&peer->incarnation, &id.incarnation)) {
        return 0; /* from an earlier incarnation, which no longer waits for it */
    }
    meta_liveness_heard(meta, peer, RAFT_SENDER_FOLLOWER);
    meta_controller_enqueue_remote(meta, kind, version, &id,
                                   bytes_part(frame, REQUEST_HEAD, frame.len - REQUEST_HEAD),
                                   loop_now_ns(meta->loop) + left_ns);
    return 0;
}

static int receive_answer(struct meta *meta, int32_t peer, struct bytes frame)
{
    if (frame.len < ANSWER_HEAD) {
        return -EBADMSG;
    }
    int16_t version = frame.data[1];
    enum meta_request_kind kind = (enum meta_request_kind)frame.data[2];
    int64_t sequence = (int64_t)load_be64(frame.data + 3);
    uint32_t n = load_be32(frame.data + 11);
    struct meta_request *request = meta_request_find(meta, sequence);
    if (n > frame.len - ANSWER_HEAD) {
        return -EBADMSG;
    }
    if (request == NULL || request->sequence != sequence || request->asked != peer) {
        return 0; /* completed, cancelled, or sent to another node meanwhile */
    }
    if (request->kind != kind || request->n_items != n ||
        version > meta_request_schema(kind)->max_version) {
        return -EBADMSG;
    }
    size_t at = ANSWER_HEAD + n;

    /* The response is a copy in the request's arena. */
    struct bytes body = bytes_part(frame, at, frame.len - at);
    const struct wire_struct *s = meta_request_schema(request->kind)->response;
    void *response = message_decode(s, version, body, &request->arena);
    bool *flags = arena_zalloc_array(&request->arena, request->n_items, sizeof *flags);
    if (response == NULL) {
        return -EBADMSG;
    }
    for (size_t i = 0; i < request->n_items; i++) {
        flags[i] = frame.data[ANSWER_HEAD + i] != 0;
    }
    meta_request_answer(request, response, flags);
    return 0;
}

static int receive_unsupported(struct meta *meta, int32_t peer, struct bytes frame)
{
    if (frame.len < UNSUPPORTED_HEAD) {
        return -EBADMSG;
    }
    int64_t sequence = (int64_t)load_be64(frame.data + 3);
    struct meta_request *request = meta_request_find(meta, sequence);
    if (request != NULL && request->sequence == sequence && request->asked == peer) {
        meta_request_refuse(request);
    }
    return 0;
}

static int receive_heartbeat(struct meta *meta, struct meta_peer *peer, struct bytes frame)
{
    struct meta_members members = { 0 };
    if (frame.len < HEARTBEAT_HEAD) {
        return -EBADMSG;
    }
    if (frame.len > HEARTBEAT_HEAD) {
        members.n = frame.len >= HEARTBEAT_MEMBERS_HEAD ? frame.data[25] : SIZE_MAX;
        if (members.n > RAFT_MEMBERS_MAX ||
            frame.len < HEARTBEAT_MEMBERS_HEAD + members.n * HEARTBEAT_MEMBER) {
            return -EBADMSG;
        }
        members.index = load_be64(frame.data + 17);
    }
    for (size_t i = 0; i < members.n; i++) {
        const uint8_t *from = frame.data + HEARTBEAT_MEMBERS_HEAD + i * HEARTBEAT_MEMBER;
        members.of[i] = (struct raft_member){ .id = load_be64(from),
                                              .address = "",
                                              .role = (enum raft_member_role)from[8] };
    }
    size_t digest_at = HEARTBEAT_MEMBERS_HEAD + members.n * HEARTBEAT_MEMBER;
    struct history_digest digest = { 0 };
    if (frame.len >= digest_at + HEARTBEAT_DIGEST) {
        digest.index = load_be64(frame.data + digest_at);
        digest.crc = load_be32(frame.data + digest_at + 8);
    }
    size_t keys_at = digest_at + HEARTBEAT_DIGEST;
    meta->heartbeat.all_lack_keys = frame.len <= keys_at || frame.data[keys_at] != 0;
    meta_heartbeat_received(meta, peer, load_be64(frame.data + 1), load_be64(frame.data + 9),
                            &members, digest);
    return 0;
}

static struct vitals take_vitals(const uint8_t *from, size_t len)
{
    struct vitals v = { .room = (enum vitals_room)min_u64(from[0], VITALS_ROOM_NO_DESCRIPTORS),
                        .disk_ms = load_be32(from + 1),
                        .loop_ms = load_be32(from + 5),
                        .written_kb = load_be32(from + 9) };
    for (size_t i = 0; i < countof(v.links); i++) {
        const uint8_t *link = from + VITALS_HEAD + i * VITALS_LINK;
        v.links[i] =
            (struct vitals_link){ (int32_t)load_be32(link), load_be32(link + 4), link[8] != 0 };
    }
    v.saturated_peer = len >= VITALS_BYTES + 4 ? (int32_t)load_be32(from + VITALS_BYTES) : -1;
    v.has_saturated_peer = v.saturated_peer >= 0;
    v.omits_keys = len <= VITALS_BYTES + 4 || from[VITALS_BYTES + 4] == 2;
    v.lacks_keys = !v.omits_keys && from[VITALS_BYTES + 4] != 0;
    return v;
}

static int receive_heartbeat_reply(struct meta *meta, struct meta_peer *peer, struct bytes frame)
{
    if (frame.len < REPLY_BYTES_MIN) {
        return -EBADMSG;
    }
    struct controller_node *node = controller_find_node(&meta->controller, peer->id);
    node->applied = load_be64(frame.data + 1);
    if (frame.len >= REPLY_BYTES) {
        peer->raft_id = load_be64(frame.data + 9);
        peer->waits = frame.data[33] != 0;
        peer->raft_id_known = true;
        node->disk_bytes = load_be64(frame.data + 17);
        node->disk_free = load_be64(frame.data + 25);
        node->disk_logs = load_be64(frame.data + 34);
    }
    if (frame.len >= REPLY_BYTES + VITALS_BYTES) {
        node->watch.vitals = take_vitals(frame.data + REPLY_BYTES, frame.len - REPLY_BYTES);
        node->watch.reported_ns = loop_now_ns(meta->loop);
    }
    if (node->applied >= image_index(meta->image)) {
        peer->caught_up_ms = loop_wall_ms(meta->loop);
    }
    if (!peer->votes) { /* a voter's replica has to respond, which it cannot while its disk hangs */
        meta_liveness_heard(meta, peer, RAFT_SENDER_FOLLOWER);
    }
    auto_reassign_progress(meta);
    return 0;
}

/* Drops frames for a replica that no longer exists here, frames of an older connection, and frames
 * of another lineage, where a response would raise the sender's term. */
static int receive_raft(struct meta *meta, struct meta_peer *peer, uint64_t from, uint64_t to,
                        uint64_t connection, struct bytes frame)
{
    if (node_of_raft_id(from) != peer->id) {
        return -EBADMSG;
    }
    if (meta->replica.node == NULL || to != meta->replica.config.id ||
        connection < peer->connection || meta->voters.superseded ||
        meta_compare_lineage(meta, raft_frame_term(frame)) != 0) {
        return 0;
    }
    if (raft_frame_sender(frame) == RAFT_SENDER_LEADER &&
        meta_is_second_leader(meta, peer->id, raft_frame_term(frame))) {
        return 0;
    }
    peer->connection = connection;
    int error = raft_node_receive(meta->replica.node, meta_now_ms(meta), from, connection, frame);
    meta_after_raft(meta, error);
    if (error == 0) {
        meta_liveness_heard(meta, peer, raft_frame_sender(frame));
        meta_quorum_heard(meta, peer);
    }
    if (error == 0 && raft_node_went_back(meta->replica.node, from) && !meta_resign(meta)) {
        meta_after_raft(meta, raft_node_step_down(meta->replica.node, meta_now_ms(meta)));
    }
    return error == -EBADMSG ? error : 0;
}

static int receive_replicas(struct meta *meta, struct meta_peer *peer, uint64_t connection,
                            struct bytes frame)
{
    return frame.len < REPLICAS_HEAD
               ? -EBADMSG
               : receive_raft(meta, peer, load_be64(frame.data + 1), load_be64(frame.data + 9),
                              connection,
                              bytes_part(frame, REPLICAS_HEAD, frame.len - REPLICAS_HEAD));
}

static int receive_deposit(struct meta *meta, const struct meta_peer *peer, struct bytes frame)
{
    if (frame.len < DEPOSIT_BYTES) {
        return -EBADMSG;
    }
    const struct deposit_message message = {
        .step = (enum deposit_step)frame.data[1],
        .wait_ms = load_be64(frame.data + 2),
        .token = { .term = load_be64(frame.data + 10),
                   .vote = load_be64(frame.data + 18),
                   .last = { load_be64(frame.data + 26), load_be64(frame.data + 34) } },
    };
    deposit_receive(meta, peer, &message);
    return 0;
}

int meta_receive(struct meta *meta, int32_t id, uint64_t connection, struct bytes frame)
{
    struct meta_peer *peer = meta_peer(meta, id);
    if (peer == NULL || id == meta->node_id || frame.len == 0) {
        return -EBADMSG;
    }
    if (!meta_runs(meta)) {
        return 0;
    }
    switch (frame.data[0]) {
    case FRAME_RAFT:
        return receive_raft(meta, peer, raft_id_of(id, RAFT_FIRST_REPLICA),
                            raft_id_of(meta->node_id, RAFT_FIRST_REPLICA), connection,
                            bytes_part(frame, 1, frame.len - 1));
    case FRAME_REQUEST:
        return receive_request(meta, peer, frame);
    case FRAME_ANSWER:
        return receive_answer(meta, id, frame);
    case FRAME_UNSUPPORTED:
        return receive_unsupported(meta, id, frame);
    case FRAME_HEARTBEAT:
        return receive_heartbeat(meta, peer, frame);
    case FRAME_HEARTBEAT_REPLY:
        return receive_heartbeat_reply(meta, peer, frame);
    case FRAME_REPLICAS:
        return receive_replicas(meta, peer, connection, frame);
    case FRAME_DEPOSIT:
        return receive_deposit(meta, peer, frame);
    default:
        return -EBADMSG;
    }
}
