/* The links to other nodes, and the layer that each one serves.
 *
 *   channel        dialled by this node                     accepted from the peer
 *   PEER_META      sends Raft messages and requests         receives the peer's
 *   PEER_FETCH     follows that leader                      the peer follows this node
 *   PEER_CATCH_UP  the same, for partitions far behind
 *   PEER_IMAGE     fetches the metadata as an observer      feeds the peer
 *   PEER_JOIN      asks to join the cluster                 the peer asks
 *   PEER_TXN       sends transaction calls; on first need   answers the peer's
 *
 * Voters dial all nodes, and observers dial the voters; the set of voters changes. An observer may
 * return with an address that the cluster does not know yet, so until it has registered it is
 * answered on the link that it dialled. So is any node that cannot be dialled. */
#include "discovery.h"
#include "site.h"

#include <chronik/base/backoff.h>
#include <chronik/base/budget.h>
#include <chronik/base/refusal.h>
#include <chronik/meta/features.h>
#include <chronik/replica/feed.h>
#include <chronik/replica/fetcher_check.h>
#include <chronik/server/link_check.h>
#include <chronik/wire/codec.h>
#include <errno.h>
#include <inttypes.h>

/* The first byte of a frame on PEER_IMAGE that lists the voters, as a peer_join response. The
 * metadata's own frames on that channel begin with lower values. */
enum { VOTERS_FRAME = 16 };

/* On PEER_META, from LEVEL_OF_ASKING_FOR_VOTERS on: alone, this byte asks the dialler for the list
 * of voters; the list follows the same byte. */
enum { META_VOTERS_FRAME = 255 };

static enum fetcher_kind kind_of(enum peer_channel channel)
{
    return channel == PEER_FETCH ? FETCHER_HOT : FETCHER_CATCH_UP;
}

static enum peer_channel channel_of(enum fetcher_kind kind)
{
    return kind == FETCHER_HOT ? PEER_FETCH : PEER_CATCH_UP;
}

/* ---- out -------------------------------------------------------------------------------------*/

/* A voter of an older release ignores frames from another voter on a link that it dialled
 * itself. */
static bool may_answer(const struct broker *broker, const struct peer_link *accepted)
{
    return link_level(accepted) >= LEVEL_OF_VOTERS ||
           !(meta_votes(broker->meta, broker->node_id) &&
             meta_votes(broker->meta, link_peer(accepted)));
}

struct peer_link *cluster_link(const struct broker *broker, int32_t peer)
{
    struct peer_link *link = peers_link(broker->peers, peer, PEER_META);
    struct peer_link *accepted = peers_accepted(broker->peers, peer, PEER_META);
    return link != NULL ? link : accepted != NULL && may_answer(broker, accepted) ? accepted : NULL;
}

/* Every protocol between nodes retransmits what gets lost. */
static void send_or_drop(struct peer_link *link, struct chain *frame)
{
    if (link != NULL) {
        link_send(link, frame);
    } else {
        chain_release(frame);
    }
}

static void send_meta(void *arg, int32_t peer, struct chain *frame)
{
    struct broker *broker = arg;
    struct peer_link *link = cluster_link(broker, peer);
    send_or_drop(link, frame);
}

static void follow_voter(void *arg, int32_t voter)
{
    struct broker *broker = arg;
    struct peer_link *link = peers_link(broker->peers, voter, PEER_IMAGE);
    if (broker->membership.feeding_voter != voter) { /* either may be -1 */
        peers_want(broker->peers, broker->membership.feeding_voter, PEER_IMAGE, false);
        peers_want(broker->peers, voter, PEER_IMAGE, true);
        broker->membership.feeding_voter = voter;
    } else if (link != NULL) {
        link_close(link); /* it is dialled again */
    }
}

const struct meta_transport CLUSTER_META = { .send = send_meta, .follow = follow_voter };

static void want_stream(void *arg, int32_t leader, enum fetcher_kind kind, bool wanted)
{
    struct broker *broker = arg;
    peers_want(broker->peers, leader, channel_of(kind), wanted);
}

static void send_fetch(void *arg, int32_t leader, enum fetcher_kind kind, struct chain *frame)
{
    struct broker *broker = arg;
    struct peer_link *link = peers_link(broker->peers, leader, channel_of(kind));
    send_or_drop(link, frame);
}

static const struct fetcher_transport CLUSTER_FETCH = { .want = want_stream, .send = send_fetch };

static void feed_link_send(void *link, struct chain *frame)
{
    link_send(link, frame);
}

static size_t feed_link_queued(void *link)
{
    return link_queued(link);
}

static const struct feed_transport FEED = { .send = feed_link_send, .queued = feed_link_queued };
static const struct meta_feed_transport IMAGE_FEED = { .send = feed_link_send,
                                                       .queued = feed_link_queued };

/* ---- transactions ----------------------------------------------------------------------------*/

/* Below LEVEL_OF_TRANSACTIONS a peer's release may not know the channel. */
static bool ask_txn(void *arg, int32_t node, struct chain *frame)
{
    struct broker *broker = arg;
    struct peer_link *link = peers_link(broker->peers, node, PEER_TXN);
    if (image_level(meta_image(broker->meta)) >= LEVEL_OF_TRANSACTIONS) {
        peers_want(broker->peers, node, PEER_TXN, true);
    }
    if (link != NULL) {
        link_send(link, frame);
    }
    return link != NULL;
}

static void answer_txn(void *arg, int32_t node, uint64_t connection, struct chain *frame)
{
    struct broker *broker = arg;
    struct peer_link *link = peers_accepted(broker->peers, node, PEER_TXN);
    send_or_drop(link != NULL && link_number(link) == connection ? link : NULL, frame);
}

static const struct coord_transport TXN_QUESTIONS = { .ask = ask_txn, .answer = answer_txn };

static int txn_received(struct broker *broker, struct peer_link *link, struct bytes frame)
{
    struct coord_calls *calls = &broker->coord.calls;
    return link_dialled(link) ? coord_calls_answered(calls, link_peer(link), frame)
                              : coord_calls_asked(calls, link_peer(link), link_number(link), frame);
}

/* ---- feeding observers -----------------------------------------------------------------------*/

static void send_voters(struct broker *broker, struct peer_link *link, uint8_t kind)
{
    struct peer_join_response voters = peer_join_response_default;
    struct chain frame = { 0 };
    struct arena arena;
    arena_init(&arena, 0);
    voters_encode(broker, &voters, &arena);
    *chain_reserve(&frame, 1) = kind;
    wire_encode(server_peer_join.response, 0, true, &voters, &frame);
    arena_release(&arena);
    link_send(link, &frame);
}

static void voters_saved(struct broker *broker, int error)
{
    if (error != 0) {
        diag_warn(broker->diag, DIAG_BROKER,
                  "cannot write %s/" VOTERS_FILE
                  ": %s; after a restart this node looks for the voters at their old addresses",
                  broker->options->data_dir, strerror(-error));
    }
}

/* A new node may learn the voters from another voter before it hears the controller, so both
 * sources count. */
static void want_link(struct broker *broker, int32_t node)
{
    bool wanted = broker->meta == NULL || meta_votes(broker->meta, broker->node_id) ||
                  meta_votes(broker->meta, node) || voters_find(broker, node) != NULL;
    peers_want(broker->peers, node, PEER_META, wanted);
}

/* `host` may be a node's old address, so the address at which the node was found, or else its
 * registered address, is tried too. */
static void put_peer(struct broker *broker, int32_t id, const char *host, uint16_t port)
{
    const struct image_broker *b = site_broker(broker, id);
    struct options_address found = addresses_of_node(broker, id);
    struct peer_address address = { .node_id = id, .host = host, .port = port };
    if (found.host != NULL && (found.port != port || strcmp(found.host, host) != 0)) {
        address = (struct peer_address){ id, found.host, found.port, host, port };
    } else if (b != NULL && !site_prefers_settings(broker, b) &&
               (b->node_port != port || strcmp(b->node_host, host) != 0)) {
        address.other_host = b->node_host;
        address.other_port = b->node_port;
    }
    peers_put(broker->peers, &address);
    want_link(broker, id);
}

void cluster_found_node(struct broker *broker, int32_t node)
{
    const struct options_voter *known = voters_find(broker, node);
    struct options_address found = addresses_of_node(broker, node);
    if (broker->step == STARTUP_REGISTER && node != broker->node_id &&
        (known != NULL || meta_votes(broker->meta, node))) {
        put_peer(broker, node, known != NULL ? known->host : found.host,
                 known != NULL ? known->port : found.port);
    }
}

static void put_voters(struct broker *broker)
{
    for (unsigned i = 0; i < broker->membership.n_voters; i++) {
        const struct options_voter *voter = &broker->membership.voters[i];
        if (voter->id != broker->node_id) {
            put_peer(broker, voter->id, voter->host, voter->port);
        }
    }
}

void cluster_voters_changed(struct broker *broker)
{
    const struct image *image = meta_image(broker->meta);
    if (broker->peers == NULL) {
        return;
    }
    lease_renew(broker);
    voters_refresh(broker);
    put_voters(broker);
    for (size_t i = 0; i < image_broker_count(image); i++) {
        want_link(broker, image_broker_at(image, i)->id);
    }
    if (!meta_votes(broker->meta, broker->node_id)) {
        voters_save(broker, voters_saved);
    }
}

static void take_voters(struct broker *broker, const struct peer_join_response *voters)
{
    if (voters_update(broker, voters)) {
        put_voters(broker);
        voters_save(broker, voters_saved);
    }
}

void cluster_learn_voters(struct broker *broker, const struct peer_join_response *response)
{
    if (broker->step == STARTUP_REGISTER && broker->state == BROKER_JOINING &&
        !broker->membership.founder && !meta_group(broker->meta).votes) {
        take_voters(broker, response);
    }
}

static int receive_voters(struct broker *broker, struct bytes frame)
{
    struct peer_join_response voters;
    struct arena arena;
    arena_init(&arena, 0);
    struct wire_error error =
        wire_decode(server_peer_join.response, 0, true, bytes_part(frame, 1, frame.len - 1), &arena,
                    &voters, NULL);
    if (error.result == WIRE_OK) {
        take_voters(broker, &voters);
    }
    arena_release(&arena);
    return error.result == WIRE_OK ? 0 : -EBADMSG;
}

static int image_received(struct broker *broker, struct peer_link *link, struct bytes frame)
{
    if (!link_dialled(link)) {
        return meta_feed_receive(link_owner(link), frame);
    }
    return frame.len > 0 && frame.data[0] == VOTERS_FRAME
               ? receive_voters(broker, frame)
               : meta_observer_receive(broker->meta, link_peer(link), frame);
}

static void image_opened(struct broker *broker, struct peer_link *link)
{
    struct chain first = { 0 };
    if (link_dialled(link)) {
        meta_observer_opened(broker->meta, &first);
        link_send(link, &first);
    } else {
        send_voters(broker, link, VOTERS_FRAME);
        link_set_owner(link, meta_feed_new(broker->meta, link_peer(link), &IMAGE_FEED, link));
    }
}

/* ---- in --------------------------------------------------------------------------------------*/

static void stream_opened(struct broker *broker, struct peer_link *link)
{
    int32_t peer = link_peer(link);
    if (link_dialled(link)) {
        link_check_frames(link, fetcher_frame_is_intact);
        fetcher_opened(&broker->replicas, peer, kind_of(link_channel(link)));
    } else {
        bool catches_up = link_channel(link) == PEER_CATCH_UP;
        link_set_owner(link, feed_new(&broker->replicas, peer, catches_up, &FEED, link));
    }
}

/* A node without metadata asks an unknown dialler for the list of voters. If all voters changed
 * while the node was away, the node has no other way to find the metadata. */
static void meta_link_opened(struct broker *broker, struct peer_link *link)
{
    int32_t peer = link_peer(link);
    const struct options_voter *named = voters_find_configured(broker, peer);
    if (named != NULL && !link_dialled(link) && peers_address(broker->peers, peer) != NULL) {
        put_peer(broker, peer, named->host, named->port); /* see site_prefers_settings() */
    }
    broker->membership.peer_had_bucket |= link_had_bucket(link);
    broker->replicas.had_bucket |= link_had_bucket(link);
    meta_peer_opened(broker->meta, peer, link_incarnation(link), link_level(link));
    reached_save(broker);
    if (!link_dialled(link) && peers_address(broker->peers, peer) == NULL &&
        image_index(meta_image(broker->meta)) == 0 &&
        link_level(link) >= LEVEL_OF_ASKING_FOR_VOTERS) {
        struct chain frame = { 0 };
        *chain_reserve(&frame, 1) = META_VOTERS_FRAME;
        link_send(link, &frame);
    }
}

static void link_opened(void *arg, struct peer_link *link)
{
    struct broker *broker = arg;
    discovery_end_conflict(broker, link_peer(link));
    switch (link_channel(link)) {
    case PEER_META:
        meta_link_opened(broker, link);
        break;
    case PEER_FETCH:
    case PEER_CATCH_UP:
        stream_opened(broker, link);
        break;
    case PEER_IMAGE:
        image_opened(broker, link);
        break;
    case PEER_JOIN:
        if (link_dialled(link)) {
            join_client_opened(broker, link);
        } else {
            link_set_owner(link, join_server_new(broker, link));
        }
        discovery_contact(broker, link_contact(link));
        break;
    case PEER_TXN:
        if (link_dialled(link)) {
            coord_calls_opened(&broker->coord.calls, link_peer(link));
        }
        break;
    case PEER_CHANNELS:
        break;
    }
}

static int meta_received(struct broker *broker, struct peer_link *link, struct bytes frame)
{
    int32_t peer = link_peer(link);
    if (frame.len > 0 && frame.data[0] == META_VOTERS_FRAME) {
        if (!link_dialled(link)) {
            return receive_voters(broker, frame);
        }
        send_voters(broker, link, META_VOTERS_FRAME);
        return 0;
    }
    return frame.len > 0 && frame.data[0] >= LEASE_FRAMES
               ? lease_receive(broker, link, frame)
               : meta_receive(broker->meta, peer, link_order_frame(link), frame);
}

static int link_received(void *arg, struct peer_link *link, struct bytes frame)
{
    struct broker *broker = arg;
    switch (link_channel(link)) {
    case PEER_META:
        return meta_received(broker, link, frame);
    case PEER_IMAGE:
        return image_received(broker, link, frame);
    case PEER_JOIN:
        return link_dialled(link) ? join_client_receive(broker, link, frame)
                                  : join_server_receive(link_owner(link), frame);
    case PEER_TXN:
        return txn_received(broker, link, frame);
    default:
        if (link_frame_has_passed(link)) {
            return fetcher_receive_intact(&broker->replicas, link_peer(link),
                                          kind_of(link_channel(link)), frame);
        }
        return link_dialled(link) ? fetcher_receive(&broker->replicas, link_peer(link),
                                                    kind_of(link_channel(link)), frame)
                                  : feed_receive(link_owner(link), frame);
    }
}

static void link_drained(void *arg, struct peer_link *link)
{
    (void)arg;
    if (link_dialled(link)) {
        return;
    }
    if (link_channel(link) == PEER_IMAGE) {
        meta_feed_drained(link_owner(link));
    } else if (link_channel(link) == PEER_FETCH || link_channel(link) == PEER_CATCH_UP) {
        feed_drained(link_owner(link));
    }
}

static void accepted_closed(struct peer_link *link)
{
    switch (link_channel(link)) {
    case PEER_META:
    case PEER_TXN:
    case PEER_CHANNELS:
        break;
    case PEER_FETCH:
    case PEER_CATCH_UP:
        feed_free(link_owner(link));
        break;
    case PEER_IMAGE:
        meta_feed_free(link_owner(link));
        break;
    case PEER_JOIN:
        join_server_free(link_owner(link));
        break;
    }
}

static void link_closed(void *arg, struct peer_link *link)
{
    struct broker *broker = arg;
    int32_t peer = link_peer(link);
    if (link_channel(link) == PEER_META) {
        meta_peer_closed(broker->meta, peer);
    } else if (!link_dialled(link)) {
        accepted_closed(link);
    } else if (link_channel(link) == PEER_IMAGE) {
        meta_observer_closed(broker->meta, peer);
    } else if (link_channel(link) == PEER_JOIN) {
        join_client_closed(broker, link);
    } else if (link_channel(link) == PEER_TXN) {
        coord_calls_closed(&broker->coord.calls, peer);
    } else {
        fetcher_closed(&broker->replicas, peer, kind_of(link_channel(link)));
    }
}

/* A refusal alone proves nothing, since a firewall refuses connections too. */
static void cannot_reach(void *arg, int32_t peer, bool starts)
{
    struct broker *broker = arg;
    if (starts || peers_has_hung_up(broker->peers, peer)) {
        meta_peer_exited(broker->meta, peer);
    }
}

/* Two Raft groups that began with different voters have different first entries under one index and
 * term, so no message may pass between them. Once the voters have changed, only a registration
 * shows that a peer belongs to this group. An observer has no group, and only keeps a founder from
 * taking it for one of its voters. */
static bool founders_differ(const struct broker *broker, int32_t peer, bool is_known,
                            const struct peer_identity *identity)
{
    struct meta_group own = meta_group(broker->meta);
    if (identity->founders == 0 || identity->founders == own.founders) {
        return false;
    }
    if (own.votes) {
        return own.founders != 0 || !is_known;
    }
    return !is_known && identity->standing == CLUSTER_FOUNDING && !meta_votes(broker->meta, peer);
}

/* With cluster.id, another cluster may have the same id. A node that has not registered yet may be
 * on its way to new metadata, unless it has just been admitted. */
static bool histories_differ(struct broker *broker, const struct peer_identity *identity)
{
    const struct peer_identity own = discovery_identity(broker);
    const struct uuid *history = broker->state > BROKER_JOINING && own.standing >= CLUSTER_FORMED
                                     ? &own.history
                                     : &broker->membership.admitted_history;
    return identity->standing >= CLUSTER_FORMED && !uuid_is_zero(history) &&
           !uuid_is_zero(&identity->history) && !uuid_equal(history, &identity->history);
}

static enum peer_refusal judge_peer(void *arg, int32_t peer, const struct uuid *raft_directory,
                                    const struct peer_identity *identity)
{
    static const enum peer_refusal REFUSALS[] = { [META_REPLACED] = PEER_WIPED,
                                                  [META_REMOVED] = PEER_REMOVED,
                                                  [META_UNKNOWN] = PEER_UNKNOWN_NODE };
    struct broker *broker = arg;
    enum meta_peer_status status = meta_check_peer(broker->meta, peer, raft_directory);
    broker->membership.has_refused_disk |= status == META_REPLACED;
    if (REFUSALS[status] != PEER_ACCEPTED) {
        return REFUSALS[status];
    }
    bool is_of_other_group = founders_differ(broker, peer, status == META_KNOWN, identity) ||
                             (status == META_UNPROVEN && histories_differ(broker, identity));
    return is_of_other_group ? PEER_WRONG_VOTERS : PEER_ACCEPTED;
}

static int16_t level(void *arg)
{
    const struct broker *broker = arg;
    return broker->meta != NULL ? image_level(meta_image(broker->meta)) : 0;
}

static bool votes(void *arg)
{
    const struct broker *broker = arg;
    return broker->meta != NULL && meta_votes(broker->meta, broker->node_id);
}

/* A voter that was down while this node's disk was replaced refuses this node, and can learn better
 * only from another controller, even if it has lost its vote since. It may know none of the others
 * either, hence the backoff. */
static void resign_for_stale_voter(struct broker *broker, int32_t peer)
{
    enum { INTERVAL_S = 10, INTERVAL_MAX_S = 2560 };
    uint64_t now_ns = loop_now_ns(broker->loop);
    if (broker->state == BROKER_SERVING && now_ns >= broker->membership.may_resign_ns &&
        meta_resign_to_next(broker->meta)) {
        uint64_t interval_s =
            backoff_delay(INTERVAL_S, broker->membership.n_resignations++, INTERVAL_MAX_S);
        broker->membership.may_resign_ns = now_ns + interval_s * NS_PER_S;
        diag_info(broker->diag, DIAG_BROKER,
                  "resigning as controller: a voter knows only this node's earlier disk "
                  "node=%" PRId32,
                  peer);
    }
}

static void link_failed(void *arg, const struct peer_contact *contact)
{
    if (contact->is_proven && contact->is_by_peer && contact->refusal == PEER_WIPED) {
        resign_for_stale_voter(arg, contact->node_id);
    }
    discovery_contact(arg, contact);
}

static const struct peers_handler LINKS_HANDLER = {
    .opened = link_opened,
    .received = link_received,
    .drained = link_drained,
    .closed = link_closed,
    .failed = link_failed,
    .unproven = discovery_unproven,
    .cannot_reach = cannot_reach,
    .identity = discovery_identity,
    .judge = judge_peer,
    .level = level,
    .votes = votes,
    .site = site_describe,
    .is_forked = site_is_forked,
};

/* ---- setup ------------------------------------------------------------------------------------*/

/* A lone node starts even if its port for nodes is taken, since several may run on one machine. An
 * observer with the default port takes any free one instead, and the cluster learns its address. */
static int listen_for_nodes(struct broker *broker, struct peers_config *config)
{
    int error =
        peers_open(broker->loop, broker->diag, config, &LINKS_HANDLER, broker, &broker->peers);
    if (error == -EADDRINUSE && !broker->membership.founder && broker->options->nodes_default) {
        config->port = 0;
        error =
            peers_open(broker->loop, broker->diag, config, &LINKS_HANDLER, broker, &broker->peers);
    }
    if (error != 0) {
        require_descriptor("socket", error);
        diag_error(broker->diag, DIAG_BROKER,
                   "cannot listen for the other nodes: %s; free the port or change the listener "
                   "at=%s:%u",
                   strerror(-error), config->host, config->port);
        return EXIT_UNAVAILABLE;
    }
    if (peers_port(broker->peers) == 0) {
        diag_info(broker->diag, DIAG_BROKER,
                  "port %u is in use: other nodes cannot join; a single node is not affected; for "
                  "a cluster add CONTROLLER://HOST:PORT to `listeners` host=%s",
                  config->port, config->host);
    } else {
        diag_info(broker->diag, DIAG_BROKER, "listening for nodes at=%s:%u",
                  config->host[0] ? config->host : "*", peers_port(broker->peers));
    }
    return 0;
}

int cluster_open(struct broker *broker)
{
    const struct options *options = broker->options;
    site_load(broker);
    voters_load(broker);
    broker->membership.feeding_voter = -1;
    bool alone = broker->membership.founder && options->n_voters < 2;
    bool makes_secret = alone && options->may_found && options->secret == NULL;
    char *made = makes_secret ? cluster_make_secret(broker) : NULL;
    if (makes_secret && made == NULL) {
        return 0;
    }
    struct peers_config config = {
        .node_id = options->node_id,
        .incarnation = broker->incarnation,
        .secret = made != NULL ? made : options->secret,
        .previous_secret = options->previous_secret,
        .host = options->nodes->host,
        .port = options->nodes->port,
        .socket_bytes = budget_bytes(broker_memory_bytes(broker), BUDGET_PEER_SOCKETS),
        .retry_listen = alone,
        .level = options->level,
    };
    int code = listen_for_nodes(broker, &config);
    cluster_ca_set_secret(broker, config.secret);
    free(made);
    if (code != 0) {
        return code;
    }
    broker->node_id = options->node_id;
    callers_start(broker);
    put_voters(broker);
    peers_metrics(broker->peers, &broker->cluster_metrics);

    broker->replicas.fetch_max_bytes =
        (int32_t)broker_setting(broker, SETTING_REPLICA_FETCH_MAX_BYTES);
    broker->replicas.fetch_response_max_bytes =
        (int32_t)broker_setting(broker, SETTING_REPLICA_FETCH_RESPONSE_MAX_BYTES);
    broker->replicas.fetch_wait_max_ms =
        (int32_t)broker_setting(broker, SETTING_REPLICA_FETCH_WAIT_MAX_MS);
    broker->replicas.transport = &CLUSTER_FETCH;
    broker->replicas.transport_arg = broker;
    broker->coord.calls.transport = &TXN_QUESTIONS;
    broker->coord.calls.transport_arg = broker;
    return 0;
}

struct options_address cluster_address(const struct broker *broker)
{
    const struct options_listener *nodes = broker->options->nodes;
    uint16_t port = broker->peers != NULL ? peers_port(broker->peers) : 0;
    bool mapped = nodes->advertised_port != 0 && port == nodes->port;
    return (struct options_address){ .host = port != 0 ? nodes->advertised_host : NULL,
                                     .port = mapped ? nodes->advertised_port : port };
}

void cluster_join(struct broker *broker)
{
    const char *known = store_identity(broker->store)->cluster_id;
    site_locate(broker);
    site_publish(broker);
    reached_load(broker);
    if (broker->peers != NULL) {
        peers_set_cluster(broker->peers, known[0] != '\0' ? known : broker->options->cluster_id);
    }
}

void cluster_connect(struct broker *broker)
{
    struct uuid directory = meta_directory_id(broker->meta);
    if (broker->peers != NULL) {
        put_voters(broker);
        peers_join(broker->peers, broker->node_id, &directory);
    }
}

void cluster_changed(struct broker *broker, const struct image_broker *changed)
{
    int32_t id = changed->id;
    const struct options_voter *named = voters_find_configured(broker, id);
    site_follow(broker);
    reached_save(broker);
    if (id == broker->node_id) {
        site_save_run(broker);
    }
    /* Other nodes ask for the list. An observer gets new addresses from the voter that feeds it. */
    if (meta_votes(broker->meta, id) &&
        (meta_votes(broker->meta, broker->node_id) || voters_find(broker, id) == NULL)) {
        voters_refresh(broker);
    }
    if (broker->peers == NULL || id == broker->node_id) {
        return;
    }
    if (image_broker(meta_image(broker->meta), id) == NULL) {
        peers_drop(broker->peers, id);
    } else if (named != NULL) {
        put_peer(broker, id, named->host, named->port);
    } else if (site_broker(broker, id) != NULL) {
        put_peer(broker, id, changed->node_host, changed->node_port);
    }
}

bool cluster_has_others(const struct broker *broker)
{
    return !broker->membership.founder || broker->options->n_voters > 1 ||
           image_broker_count(meta_image(broker->meta)) > 1;
}
