/* The handshake between nodes, and what follows it, on both sides at once: two nodes that dial each
 * other, and strangers. Their real frames are delivered in pieces, repeated on other links,
 * changed, cut off and mixed with the fuzzer's own bytes, while time passes.
 *
 * Whatever comes: nothing crashes or hangs, a link opens only where both know the secret and the
 * cluster and speak its way, and only frames of open links are handed on. */
#include "fake_io.h"
#include "input.h"

#include "server/peers/peer_link.h"

#include <chronik/meta/features.h>
#include <errno.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { NODES = 2, PORT = 9000 };

/* What the first byte chooses, of the second node, or of the cluster. */
enum {
    OTHER_SECRET = 1,
    OTHER_CLUSTER = 2,
    OLD_RELEASE = 4,
    HIGH_LEVEL = 8, /* that such a release cannot read */
    SECRET_CHANGES = 16,
};

struct node {
    struct peers *peers;
    struct diag diag;
    int32_t id, other;
    struct fuzz *fuzz;
    unsigned n_open;
    bool closed;
};

struct fuzz {
    struct loop loop;
    struct bytes in;
    struct node nodes[NODES];
    bool strangers; /* the two must not get together */
    int16_t level;  /* of the cluster */
};

/* ---- handlers ---------------------------------------------------------------------------------*/

static void opened(void *arg, struct peer_link *link)
{
    struct node *node = arg;
    check(!node->fuzz->strangers);
    check(link_peer(link) == node->other);
    check(link_owner(link) == NULL);
    check(link->encrypted || node->fuzz->level < LEVEL_OF_KEYS);
    link_set_owner(link, node);
    node->n_open++;
}

static int received(void *arg, struct peer_link *link, struct bytes frame)
{
    check(link_owner(link) == arg);
    return frame.data[0] == 0xee ? -EBADMSG : 0;
}

static void drained(void *arg, struct peer_link *link)
{
    check(link_owner(link) == arg);
}

static void closed(void *arg, struct peer_link *link)
{
    struct node *node = arg;
    check(link_owner(link) == arg && node->n_open > 0);
    node->n_open--;
}

static void cannot_reach(void *arg, int32_t peer, bool starts)
{
    const struct node *node = arg;
    (void)starts;
    check(peer == node->other);
}

static enum peer_refusal knows(void *arg, int32_t peer, const struct uuid *raft_directory,
                               const struct peer_identity *of_peer)
{
    const struct node *node = arg;
    (void)of_peer;
    return peer != node->other                ? PEER_UNKNOWN_NODE /* it need not be proven yet */
           : raft_directory->bytes[0] == 0xff ? PEER_WIPED
                                              : PEER_ACCEPTED;
}

static int16_t level(void *arg)
{
    const struct node *node = arg;
    return node->fuzz->level;
}

static bool votes(void *arg)
{
    (void)arg;
    return true;
}

static struct peer_identity identity(void *arg)
{
    const struct node *node = arg;
    return (struct peer_identity){ .node_id = 3 - node->other, .standing = CLUSTER_USED };
}

static void failed(void *arg, const struct peer_contact *contact)
{
    if (contact->is_proven && contact->is_by_peer) {
        cannot_reach(arg, contact->node_id, false);
    }
}

static const struct peers_handler HANDLER = {
    .opened = opened,
    .received = received,
    .drained = drained,
    .closed = closed,
    .failed = failed,
    .cannot_reach = cannot_reach,
    .identity = identity,
    .judge = knows,
    .level = level,
    .votes = votes,
};

static void silence(struct diag *diag, enum diag_level level, enum diag_module module,
                    const char *message)
{
    (void)diag, (void)level, (void)module, (void)message;
}

/* ---- the two nodes ----------------------------------------------------------------------------*/

static void open_node(struct fuzz *f, unsigned i, uint8_t how)
{
    struct node *node = &f->nodes[i];
    const struct peer_address other = { .node_id = (int32_t)(2 - i),
                                        .host = "x",
                                        .port = (uint16_t)(PORT + 1 - i) };
    how = i == 1 ? how : 0;
    const struct peers_config config = {
        .node_id = (int32_t)i + 1,
        .incarnation = { .bytes = { (uint8_t)(i + 1) } },
        .secret = how & (OTHER_SECRET | SECRET_CHANGES) ? "another" : "secret",
        .previous_secret = how & SECRET_CHANGES ? "secret" : NULL,
        .host = "",
        .port = (uint16_t)(PORT + i),
        .level = how & OLD_RELEASE ? LEVEL_OF_KEYS - 1 : LEVEL_MAX,
    };
    *node = (struct node){ .id = config.node_id, .other = other.node_id, .fuzz = f };
    diag_init(&node->diag, DIAG_DEBUG, silence);
    check(peers_open(&f->loop, &node->diag, &config, &HANDLER, node, &node->peers) == 0);
    struct uuid directory = { .bytes = { (uint8_t)(10 + i) } };
    peers_put(node->peers, &other);
    peers_set_cluster(node->peers, how & OTHER_CLUSTER ? "cluster B" : "cluster A");
    peers_join(node->peers, config.node_id, &directory);
}

static void all_closed(void *arg)
{
    struct node *node = arg;
    node->closed = true;
}

static void close_nodes(struct fuzz *f)
{
    for (unsigned i = 0; i < NODES; i++) {
        peers_close(f->nodes[i].peers, all_closed, &f->nodes[i]);
    }
    list_each (link, &f->loop.streams) {
        struct stream *stream = container_of(link, struct stream, link);
        stream->closing |= stream->handler == NULL;
    }
    for (unsigned turn = 0; turn < 8; turn++) {
        net_run(&f->loop);
    }
    for (unsigned i = 0; i < NODES; i++) {
        check(f->nodes[i].closed && f->nodes[i].n_open == 0);
        peers_free(f->nodes[i].peers);
    }
}

/* ---- steps ------------------------------------------------------------------------------------*/

/* Everything that waits arrives, and what is said about it, too, for a few turns. */
static void let_it_flow(struct fuzz *f)
{
    for (unsigned turn = 0; turn < 8; turn++) {
        list_each (link, &f->loop.streams) {
            net_deliver(container_of(link, struct stream, link), SIZE_MAX);
        }
        net_run(&f->loop);
    }
}

static void inject(struct fuzz *f, struct stream *stream)
{
    uint8_t prefix[4], how = input_byte(&f->in);
    size_t len = min_u64(input_byte(&f->in), f->in.len);
    struct bytes bytes = bytes_part(f->in, 0, len);
    f->in = bytes_part(f->in, len, f->in.len - len);
    store_be32(prefix, (uint32_t)len);
    if (how & 1) {
        net_inject(stream, bytes_of(prefix, sizeof prefix));
    }
    net_inject(stream, bytes);
}

static void replay(struct fuzz *f, struct stream *stream)
{
    const struct buf *copy = &f->loop.sent[input_byte(&f->in) % countof(f->loop.sent)];
    if (copy->len > 0) {
        net_inject(stream, buf_bytes(copy));
    }
}

static void change(struct fuzz *f, struct stream *stream)
{
    size_t at = (size_t)input_byte(&f->in) << 8 | input_byte(&f->in);
    if (stream->in.len > 0) {
        stream->in.data[at % stream->in.len] ^= (uint8_t)(1 << (input_byte(&f->in) & 7));
    }
}

static void use(struct fuzz *f)
{
    struct node *node = &f->nodes[input_byte(&f->in) % NODES];
    uint8_t how = input_byte(&f->in);
    enum peer_channel channel = (enum peer_channel)(how % PEER_JOIN); /* that are kept dialled */
    struct peer_link *link = peers_link(node->peers, node->other, channel);
    if (how & 0x80) {
        peers_want(node->peers, node->other, channel, (how & 0x40) != 0);
    } else if (link != NULL) {
        struct chain frame = { 0 };
        chain_put(&frame, &how, 1);
        link_send(link, &frame);
    }
}

static void one_step(struct fuzz *f)
{
    uint8_t step = input_byte(&f->in);
    struct stream *stream = net_stream(&f->loop, step >> 4);
    switch (stream != NULL ? step & 15 : 8 + step % 4) {
    case 0:
        net_deliver(stream, input_byte(&f->in));
        break;
    case 1:
        net_deliver(stream, SIZE_MAX);
        break;
    case 2:
    case 3:
        inject(f, stream);
        break;
    case 4:
    case 5:
        replay(f, stream);
        break;
    case 6:
        change(f, stream);
        break;
    case 7:
        stream->closing = true;
        stream->error = step & 16 ? -ECONNRESET : 0;
        break;
    case 8:
        net_stranger(&f->loop, (uint16_t)(PORT + input_byte(&f->in) % NODES), (step & 16) != 0);
        break;
    case 9:
        use(f);
        break;
    case 10:
        f->loop.now_ns += input_byte(&f->in) * 25 * NS_PER_MS;
        break;
    default:
        let_it_flow(f);
    }
    net_run(&f->loop);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct fuzz f = { .in = bytes_of(data, size) };
    uint8_t how = input_byte(&f.in);
    net_init(&f.loop);
    f.level = how & HIGH_LEVEL ? LEVEL_OF_KEYS : 0;
    f.strangers = (how & OTHER_CLUSTER) ||
                  (how & (OTHER_SECRET | SECRET_CHANGES)) == OTHER_SECRET ||
                  (how & (OLD_RELEASE | HIGH_LEVEL)) == (OLD_RELEASE | HIGH_LEVEL);
    for (unsigned i = 0; i < NODES; i++) {
        open_node(&f, i, how);
    }
    net_run(&f.loop);
    for (unsigned i = 0; i < 400 && f.in.len > 0; i++) {
        one_step(&f);
    }
    close_nodes(&f);
    net_release(&f.loop);
    return 0;
}
