/* The listener for other nodes, and the choice between competing accepted links. Outgoing links are
 * in dialer.c.
 *
 * An accepted link replaces an older one of the same peer and channel, since the peer has given the
 * old one up. So does a link from a new incarnation of the peer, unless the previous one is still
 * sending: that would be two processes with one node id. */
#include "peer_link.h"

#include <chronik/base/map.h>
#include <chronik/io/dial.h>
#include <chronik/meta/features.h>
#include <errno.h>

enum {
    ALIVE_MS = 1000, /* a peer that has sent within this time is alive */
    LOG_AGAIN_S = 60,
    LISTEN_AGAIN_S = 2,
};

/* ---- events from links ------------------------------------------------------------------------*/

/* Returns true if `other` is an open accepted link of the same peer and channel. PEER_JOIN may have
 * many at once. */
static bool links_compete(const struct peer_link *other, const struct peer_link *link)
{
    return other != link && link->channel != PEER_JOIN && !other->dialled &&
           other->peer == link->peer && other->channel == link->channel &&
           other->state == LINK_OPEN && !other->closing;
}

enum peer_refusal peers_compare(const struct peers *peers, const struct peer_link *link)
{
    list_each (it, &peers->links) {
        const struct peer_link *other = container_of(it, struct peer_link, link);
        if (!links_compete(other, link)) {
            continue;
        }
        bool same_process = uuid_equal(&other->incarnation, &link->incarnation);
        if (same_process && other->connection > link->connection) {
            return PEER_STALE;
        }
        if (!same_process && loop_now_ns(peers->loop) < other->received_ns + ALIVE_MS * NS_PER_MS) {
            return PEER_TAKEN;
        }
    }
    return PEER_ACCEPTED;
}

void peers_replace(struct peers *peers, const struct peer_link *link)
{
    list_each (it, &peers->links) {
        struct peer_link *other = container_of(it, struct peer_link, link);
        if (links_compete(other, link)) {
            link_close(other);
        }
    }
    dialer_retry_now(peers, link->peer);
}

struct peer_link *peers_accepted(const struct peers *peers, int32_t peer, enum peer_channel channel)
{
    struct peer_link *found = NULL;
    list_each (it, &peers->links) {
        struct peer_link *link = container_of(it, struct peer_link, link);
        if (link->peer == peer && link->channel == channel && !link->dialled && !link->closing &&
            link->state == LINK_OPEN) {
            found = link;
        }
    }
    return found;
}

int32_t peers_find_one_way(const struct peers *peers)
{
    list_each (it, &peers->links) {
        const struct peer_link *link = container_of(it, struct peer_link, link);
        if (link->n_one_way >= PEER_ONE_WAY_PERIODS) {
            return link->peer;
        }
    }
    return -1;
}

static void finish_close(struct loop_task *task)
{
    struct peers *peers = container_of(task, struct peers, closed_task);
    peers->closed(peers->closed_arg);
}

/* Returns what the operator should know about a connection that has ended by itself. */
static const char *peers_dial_failure(const struct peer_link *link, int error)
{
    if (link->state != LINK_DIALLING || error == -EPROTO || error == -ECONNRESET) {
        return "it has closed the connection; check that this is the port for nodes (9093), not "
               "the port for clients, and that the node runs this release";
    }
    if (error == -EADDRNOTAVAIL || error == -EAGAIN) {
        return "the name does not resolve";
    }
    return error == -ECONNREFUSED ? "the connection is refused" : "it does not answer";
}

void peers_closed(struct peers *peers, struct peer_link *link, int error)
{
    bool was_open = link->state == LINK_OPEN;
    list_remove(&link->link);
    if (was_open && error == 0 && !link->closing && link->channel != PEER_JOIN) {
        dialer_note_hang_up(peers, link->peer);
    }
    if (was_open) {
        peers->handler->closed(peers->arg, link);
    }
    bool has_failed = !was_open && !peers->closing;
    if (has_failed && link->dialled && link->channel == PEER_JOIN &&
        dialer_retry_join_plain(peers, link, error)) {
        return;
    }
    if (link->dialled && link->channel != PEER_JOIN) {
        dialer_link_closed(peers, link, error, was_open);
    }
    if (has_failed && link->dialled && !link->closing) {
        link_note_failure(link, peers_dial_failure(link, error));
    }
    if (has_failed && (link->dialled ? link->contact.failure != NULL : link->contact.is_proven)) {
        peers->handler->failed(peers->arg, &link->contact);
    }
    if (peers->closing && list_empty(&peers->links)) {
        loop_defer(peers->loop, LOOP_ADVANCE, &peers->closed_task);
    }
}

void peers_log_refusal(struct peers *peers, struct peer_link *link, bool by_us, const char *why)
{
    char at[NET_ADDRESS_TEXT];
    uint32_t left_out;

    peers->refused_total++;
    link_note_failure(link, why);
    if (link->dialled && link->channel == PEER_JOIN) {
        return; /* the handler reports it */
    }
    struct peer *peer = peers_find(peers, link->peer);
    /* A node without this cluster's secret may start again, and must then be called in time. */
    bool needs_calls = link->contact.refusal == PEER_EMPTY || link->contact.refusal == PEER_ALONE;
    if (peer != NULL && link->dialled && !needs_calls) {
        peer->dials[link->channel].refused = true;
    }
    /* Log the same text about a peer once a minute. All unknown nodes count as one peer. */
    struct last_refusal *last = peer != NULL ? &peer->last_refusal : &peers->last_unknown_refusal;
    uint64_t now = loop_now_ns(peers->loop), hash = hash_bytes(0, why, strlen(why));
    bool is_new = last->hash != hash || now >= last->at_ns + LOG_AGAIN_S * NS_PER_S;
    if (is_new && diag_allow(&peers->refused_limit, now, NS_PER_S, &left_out)) {
        *last = (struct last_refusal){ hash, now };
        diag_warn(peers->diag, DIAG_SERVER,
                  "link between nodes refused %s: %s node=%d at=%s not_shown=%u",
                  by_us ? "here" : "by the other side", why, link->peer,
                  net_format(stream_peer(link->stream), at), left_out);
    }
}

/* ---- opening and closing ----------------------------------------------------------------------*/

static void peers_accepted_stream(void *arg, struct stream *stream)
{
    struct peers *peers = arg;
    enum { UNAUTHENTICATED_MAX = 256 }; /* more than a large cluster dials at startup */
    struct peer_link *oldest = NULL;
    size_t n = 0;
    if (peers->closing) {
        stream_close(stream);
        return;
    }
    list_each (it, &peers->links) {
        struct peer_link *link = container_of(it, struct peer_link, link);
        if (!link->dialled && link->state != LINK_OPEN && !link->closing && n++ == 0) {
            oldest = link;
        }
    }
    if (n >= UNAUTHENTICATED_MAX) {
        link_close(oldest); /* it may never send anything */
    }
    link_accept(peers, stream);
}

static int peers_listen(struct peers *peers)
{
    return listener_open(peers->loop, peers->config.host, peers->config.port, peers_accepted_stream,
                         peers, &peers->listener);
}

static void listen_again(struct timer *timer)
{
    struct peers *peers = container_of(timer, struct peers, listen_again);
    if (peers_listen(peers) != 0) {
        timer_set_in(timer, LISTEN_AGAIN_S * NS_PER_S);
    }
}

int peers_open(struct loop *loop, struct diag *diag, const struct peers_config *config,
               const struct peers_handler *handler, void *arg, struct peers **ret_peers)
{
    struct peers *peers = mem_zalloc(sizeof *peers);
    peers->loop = loop;
    peers->diag = diag;
    peers->handler = handler;
    peers->arg = arg;
    list_init(&peers->links);
    socket_share_init(&peers->sockets, loop,
                      config->socket_bytes != 0 ? config->socket_bytes : UINT64_MAX, KIB(256));
    loop_task_init(&peers->closed_task, finish_close);
    timer_init(&peers->listen_again, loop, listen_again);
    peers->config = *config;
    peers->cluster_id = mem_strdup("");
    peers->config.secret = peers->config.previous_secret = NULL; /* copied to `secrets` */
    peers->secrets[peers->n_secrets++] = mem_strdup(config->secret != NULL ? config->secret : "");
    if (config->previous_secret != NULL) {
        peers->secrets[peers->n_secrets++] = mem_strdup(config->previous_secret);
    }
    peers->tls = config->level >= LEVEL_OF_KEYS ? tls_node() : NULL;
    bool is_open = peers->secrets[0][0] == '\0' || peers->secrets[peers->n_secrets - 1][0] == '\0';
    peers->config.host = mem_strdup(is_open ? "localhost" : config->host);
    if (is_open) {
        diag_warn(diag, DIAG_SERVER,
                  "nodes are accepted on loopback only, since no cluster secret is set; set "
                  "chronik.cluster.secret on every node to listen on other addresses");
    }
    int error = peers_listen(peers);
    if (error == -EADDRINUSE && config->retry_listen) {
        timer_set_in(&peers->listen_again, LISTEN_AGAIN_S * NS_PER_S);
    } else if (error != 0) {
        peers_free(peers);
        return error;
    }
    *ret_peers = peers;
    return 0;
}

void peers_join(struct peers *peers, int32_t node_id, const struct uuid *raft_directory)
{
    peers->config.node_id = node_id;
    peers->raft_directory = *raft_directory;
    peers->joined = true;
    dialer_start(peers);
}

void peers_dial_to_join(struct peers *peers, const char *host, uint16_t port)
{
    dialer_dial_to_join(peers, host, port, peers->tls != NULL);
}

enum peer_dialling peers_dialling(const struct peers *peers, const char *host, uint16_t port)
{
    list_each (it, &peers->links) {
        const struct peer_link *link = container_of(it, struct peer_link, link);
        if (link->dialled && link->state != LINK_OPEN && !link->closing &&
            link->contact.port == port && strcmp(link->contact.host, host) == 0) {
            return stream_is_resolving(link->stream) ? PEER_RESOLVING : PEER_CONNECTING;
        }
    }
    return PEER_NOT_DIALLING;
}

bool peers_have_caller(const struct peers *peers)
{
    list_each (it, &peers->links) {
        const struct peer_link *link = container_of(it, struct peer_link, link);
        if (!link->dialled && link->state != LINK_OPEN) {
            return true;
        }
    }
    return false;
}

void peers_close(struct peers *peers, void (*closed)(void *arg), void *arg)
{
    peers->closing = true;
    peers->closed = closed;
    peers->closed_arg = arg;
    timer_cancel(&peers->listen_again);
    if (peers->listener != NULL) {
        listener_close(peers->listener);
        peers->listener = NULL;
    }
    dialer_stop(peers);
    list_each (it, &peers->links) {
        link_close(container_of(it, struct peer_link, link));
    }
    if (list_empty(&peers->links)) {
        loop_defer(peers->loop, LOOP_ADVANCE, &peers->closed_task);
    }
}

void peers_free(struct peers *peers)
{
    if (peers == NULL) {
        return;
    }
    check(list_empty(&peers->links));
    timer_cancel(&peers->listen_again);
    dialer_release(peers);
    free(peers->cluster_id);
    for (unsigned i = 0; i < peers->n_secrets; i++) {
        crypto_wipe(peers->secrets[i], strlen(peers->secrets[i]));
        free(peers->secrets[i]);
    }
    tls_unref(peers->tls);
    free((char *)peers->config.host);
    free(peers);
}

uint16_t peers_port(const struct peers *peers)
{
    return peers->listener != NULL ? listener_port(peers->listener) : 0;
}

void peers_set_cluster(struct peers *peers, const char *cluster_id)
{
    free(peers->cluster_id);
    peers->cluster_id = mem_strdup(cluster_id);
}

static double count_open(const void *arg)
{
    const struct peers *peers = arg;
    double n = 0;
    list_each (it, &peers->links) {
        n += container_of(it, struct peer_link, link)->state == LINK_OPEN;
    }
    return n;
}

static double count_plain(const void *arg)
{
    const struct peers *peers = arg;
    double n = 0;
    list_each (it, &peers->links) {
        const struct peer_link *link = container_of(it, struct peer_link, link);
        n += link->state == LINK_OPEN && !link->encrypted;
    }
    return n;
}

void peers_metrics(struct peers *peers, struct metrics *metrics)
{
    metrics_gauge(metrics, "chronikd_peer_links", "Open links to and from other nodes.", "",
                  count_open, peers);
    metrics_gauge(metrics, "chronikd_peer_links_plain",
                  "Open links that are not encrypted: to nodes of older releases.", "", count_plain,
                  peers);
    metrics_counter(metrics, "chronikd_peer_links_opened_total", "Links that were opened.", "",
                    &peers->opened_total);
    metrics_counter(metrics, "chronikd_peer_links_refused_total",
                    "Links that were refused, here or by the other side.", "",
                    &peers->refused_total);
    metrics_counter(metrics, "kafka_server_raftchannelmetrics_incoming_byte_total",
                    "Bytes from other nodes about the metadata.", "",
                    &peers->meta_traffic.bytes_in);
    metrics_counter(metrics, "kafka_server_raftchannelmetrics_outgoing_byte_total",
                    "Bytes to other nodes about the metadata.", "", &peers->meta_traffic.bytes_out);
    metrics_counter(metrics, "kafka_server_raftchannelmetrics_request_total",
                    "Messages to other nodes about the metadata.", "",
                    &peers->meta_traffic.frames_out);
    metrics_counter(metrics, "kafka_server_raftchannelmetrics_response_total",
                    "Messages from other nodes about the metadata.", "",
                    &peers->meta_traffic.frames_in);
}
