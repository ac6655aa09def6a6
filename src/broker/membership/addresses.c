/* The addresses at which a starting node looks for its cluster, and what it has seen at each.
 *
 * They come from --join, the list of voters in the settings, the saved voters, members that have
 * called, and the responses of members. Their source makes no difference. A node that asks to join
 * dials them in turn. A node with metadata dials its voters by id; while it has no controller, it
 * also asks the other addresses which node is there, in case the voters have moved.
 *
 * What can go wrong: an address belongs to another cluster or to a copy. The handshake refuses it,
 * and the address is only named in the messages. */
#include "discovery.h"

#include <chronik/meta/features.h>

enum {
    ADDRESSES_MAX = 64,
    PROBE_MS = 1000,
    LISTEN_PROBE_MS = 200,
    LISTEN_MIN_MS = 500, /* other nodes dial an absent node every 100 ms */
    LISTEN_MAX_MS = 3000,
    ELECTION_MAX_S = 30, /* a sole voter that is not the controller by then has another problem */
};

enum address_state {
    ADDRESS_UNTRIED,
    ADDRESS_ABSENT,  /* no node answers */
    ADDRESS_REFUSES, /* a node answers, and will not take a link until something is changed */
    ADDRESS_ANSWERS,
};

struct address {
    char *host;
    uint16_t port;
    int32_t node;  /* that is expected there; -1: unknown */
    bool is_found; /* that node has answered a probe there */
    enum address_state state;
    enum peer_refusal refusal;
    enum cluster_standing standing;
    char *failure; /* of the last dial, or NULL */
};

struct addresses {
    struct broker *broker;
    struct address items[ADDRESSES_MAX];
    unsigned n, next;
    struct timer probe;
    uint64_t probed_ns;  /* when the probes began; 0: they have not */
    uint64_t applied_ns; /* since when a sole voter can judge the answers by its image */
};

/* ---- the list ---------------------------------------------------------------------------------*/

/* Returns NULL for this node's own address, and if the list is full. */
static struct address *addresses_add(struct addresses *all, int32_t node, struct text host,
                                     uint16_t port)
{
    struct options_address own = cluster_address(all->broker);
    for (unsigned i = 0; i < all->n; i++) {
        if (all->items[i].port == port && text_is(host, all->items[i].host)) {
            all->items[i].node = all->items[i].node >= 0 ? all->items[i].node : node;
            return &all->items[i];
        }
    }
    if (all->n == ADDRESSES_MAX ||
        (own.host != NULL && port == own.port && text_is(host, own.host))) {
        return NULL;
    }
    all->items[all->n] = (struct address){ .host = text_dup(host), .port = port, .node = node };
    return &all->items[all->n++];
}

static void addresses_add_voters(struct addresses *all, const struct options_voter *voters,
                                 unsigned n)
{
    for (unsigned i = 0; i < n; i++) {
        addresses_add(all, voters[i].id, text_of(voters[i].host), voters[i].port);
    }
}

static void addresses_probe_all(struct timer *timer);

void addresses_start(struct broker *broker)
{
    const struct options *options = broker->options;
    struct addresses *all = broker->membership.addresses;
    if (all == NULL) {
        all = broker->membership.addresses = mem_zalloc(sizeof *all);
        all->broker = broker;
        timer_init(&all->probe, broker->loop, addresses_probe_all);
    }
    addresses_add_voters(all, broker->membership.voters, broker->membership.n_voters);
    for (unsigned i = 0; i < options->n_seeds; i++) {
        addresses_add(all, -1, text_of(options->seeds[i].host), options->seeds[i].port);
    }
    addresses_add_voters(all, options->voters, options->n_voters);
    timer_cancel(&all->probe);
    all->probed_ns = 0;
    for (unsigned i = 0; i < all->n; i++) {
        all->items[i].state = ADDRESS_UNTRIED;
        all->next = all->items[i].standing >= CLUSTER_FORMED ? i : all->next;
    }
}

void addresses_stop(struct broker *broker)
{
    struct addresses *all = broker->membership.addresses;
    if (all == NULL) {
        return;
    }
    broker->membership.addresses = NULL;
    timer_cancel(&all->probe);
    for (unsigned i = 0; i < all->n; i++) {
        free(all->items[i].host);
        free(all->items[i].failure);
    }
    free(all);
}

static enum address_state address_state_after(const struct peer_contact *contact)
{
    if (contact->refusal == PEER_ACCEPTED) {
        return contact->failure == NULL ? ADDRESS_ANSWERS : ADDRESS_ABSENT;
    }
    return contact->refusal == PEER_STARTING ? ADDRESS_ANSWERS : ADDRESS_REFUSES;
}

static bool contact_is_of_other_site(const struct peer_contact *contact)
{
    return contact->refusal == PEER_OTHER_SITE || contact->refusal == PEER_FORKED;
}

void addresses_note(struct broker *broker, const struct peer_contact *contact)
{
    struct addresses *all = broker->membership.addresses;
    enum cluster_standing standing = contact->is_proven && !contact_is_of_other_site(contact)
                                         ? contact->identity.standing
                                         : CLUSTER_UNKNOWN;
    if (all == NULL || contact->host == NULL ||
        (!contact->is_dialled && standing < CLUSTER_FORMED)) {
        return;
    }
    struct address *address =
        addresses_add(all, contact->node_id, text_of(contact->host), contact->port);
    if (address == NULL) {
        return;
    }
    address->standing = standing;
    if (!contact->is_dialled) {
        return;
    }
    address->state = address_state_after(contact);
    address->refusal = contact->refusal;
    free(address->failure);
    address->failure = contact->failure != NULL ? mem_strdup(contact->failure) : NULL;
    if (contact->channel == PEER_JOIN) {
        address->is_found = address->state == ADDRESS_ANSWERS && contact->is_proven &&
                            contact->identity.node_id >= 0;
    }
    if (contact->channel == PEER_JOIN && address->is_found) {
        address->node = contact->identity.node_id;
        cluster_found_node(broker, address->node);
    }
}

void addresses_add_voter(struct broker *broker, int32_t node, struct text host, uint16_t port)
{
    if (broker->membership.addresses != NULL) {
        addresses_add(broker->membership.addresses, node, host, port);
    }
}

void addresses_learn(struct broker *broker, const struct peer_join_response *response)
{
    for (int32_t i = 0; i < response->n_voters; i++) {
        const struct peer_join_response_voter *voter = &response->voters[i];
        addresses_add_voter(broker, voter->id, voter->host, voter->port);
    }
}

/* ---- dialling ---------------------------------------------------------------------------------*/

/* A name lookup or a silent address must not hold up the other addresses. */
static bool address_dial(struct broker *broker, const struct address *address)
{
    if (peers_dialling(broker->peers, address->host, address->port) != PEER_NOT_DIALLING) {
        return false;
    }
    peers_dial_to_join(broker->peers, address->host, address->port);
    return true;
}

bool addresses_dial_next(struct broker *broker, bool again)
{
    struct addresses *all = broker->membership.addresses;
    all->next -= again && all->next > 0;
    for (unsigned i = 0; i < all->n; i++) {
        all->next %= all->n;
        if (address_dial(broker, &all->items[all->next++])) {
            break;
        }
    }
    return all->n > 0;
}

/* A node that has a link is asked for its voters. An address that is dialled by id needs no second
 * dial. */
static bool address_needs_probe(const struct broker *broker, const struct address *address)
{
    if (address->node == broker->node_id) {
        return false;
    }
    const struct peer_link *link = cluster_link(broker, address->node);
    const struct peer_address *dialled = peers_address(broker->peers, address->node);
    if (link != NULL) {
        return link_level(link) >= LEVEL_OF_DISCOVERY && address->state != ADDRESS_ABSENT;
    }
    return broker->step == STARTUP_LISTEN || dialled == NULL || dialled->port != address->port ||
           strcmp(dialled->host, address->host) != 0;
}

static void addresses_probe_all(struct timer *timer)
{
    struct addresses *all = container_of(timer, struct addresses, probe);
    struct broker *broker = all->broker;
    if (broker->step != STARTUP_LISTEN && broker->step != STARTUP_REGISTER) {
        return;
    }
    bool searches = broker->step == STARTUP_LISTEN || meta_controller(broker->meta) < 0 ||
                    !meta_group(broker->meta).has_cluster;
    for (unsigned i = 0; searches && i < all->n; i++) {
        if (address_needs_probe(broker, &all->items[i])) {
            address_dial(broker, &all->items[i]);
        }
    }
    uint64_t again_ms = broker->step == STARTUP_LISTEN ? LISTEN_PROBE_MS : PROBE_MS;
    timer_set_in(timer, again_ms * NS_PER_MS);
}

bool addresses_probe(struct broker *broker)
{
    struct addresses *all = broker->membership.addresses;
    uint64_t now_ns = loop_now_ns(broker->loop);
    check(broker->step == STARTUP_LISTEN);
    if (all->probed_ns == 0) {
        all->probed_ns = now_ns;
        timer_set_in(&all->probe, 0); /* by then, a node that does not wait is at its next step */
    }
    if (!meta_is_controller(broker->meta) || all->applied_ns < all->probed_ns) {
        all->applied_ns = now_ns;
    }
    bool waits = now_ns < all->applied_ns + LISTEN_MIN_MS * NS_PER_MS;
    for (unsigned i = 0; i < all->n; i++) {
        waits |= all->items[i].state == ADDRESS_UNTRIED && all->items[i].node != broker->node_id;
    }
    return waits && now_ns < all->applied_ns + LISTEN_MAX_MS * NS_PER_MS &&
           now_ns < all->probed_ns + ELECTION_MAX_S * NS_PER_S;
}

/* ---- what the addresses say -------------------------------------------------------------------*/

bool addresses_have_member(const struct broker *broker)
{
    const struct addresses *all = broker->membership.addresses;
    for (unsigned i = 0; all != NULL && i < all->n; i++) {
        if (all->items[i].standing >= CLUSTER_FORMED) {
            return true;
        }
    }
    return false;
}

const char *addresses_refusal(const struct broker *broker)
{
    const struct addresses *all = broker->membership.addresses;
    const char *reason = NULL;
    for (unsigned i = 0; i < all->n; i++) {
        const struct address *address = &all->items[i];
        if (address->state == ADDRESS_UNTRIED || address->state == ADDRESS_ANSWERS) {
            return NULL;
        }
        reason = address->state == ADDRESS_REFUSES ? address->failure : reason;
    }
    return reason;
}

struct options_address addresses_of_node(const struct broker *broker, int32_t node)
{
    const struct addresses *all = broker->membership.addresses;
    for (unsigned i = 0; all != NULL && i < all->n; i++) {
        if (all->items[i].is_found && all->items[i].node == node) {
            return (struct options_address){ all->items[i].host, all->items[i].port };
        }
    }
    return (struct options_address){ 0 };
}

enum peer_refusal addresses_refusal_by(const struct broker *broker, int32_t node)
{
    const struct addresses *all = broker->membership.addresses;
    for (unsigned i = 0; all != NULL && i < all->n; i++) {
        if (all->items[i].node == node && all->items[i].state == ADDRESS_REFUSES) {
            return all->items[i].refusal;
        }
    }
    return PEER_ACCEPTED;
}

/* Appends the first of the two settings that is made, with its origin; or else `otherwise`. */
static void addresses_put_origin(const struct options *options, const char *name, const char *alias,
                                 const char *otherwise, struct buf *to)
{
    name = config_set_get(&options->origins, text_of(name)) != NULL ? name : alias;
    if (name != NULL && config_set_get(&options->origins, text_of(name)) != NULL) {
        buf_printf(to, "%s (%s)", options_origin(options, name), name);
    } else {
        buf_printf(to, "%s/%s", options->data_dir, otherwise);
    }
}

void addresses_blame(const struct broker *broker, enum peer_refusal refusal, struct buf *to)
{
    const struct addresses *all = broker->membership.addresses;
    const struct options *options = broker->options;
    const struct store_identity identity = directories_identity(broker);
    for (unsigned i = 0; all != NULL && i < all->n && refusal == PEER_ACCEPTED; i++) {
        refusal = all->items[i].state == ADDRESS_REFUSES ? all->items[i].refusal : refusal;
    }
    if (refusal == PEER_WRONG_CLUSTER || refusal == PEER_FOREIGN) {
        bool is_stored = identity.cluster_id[0] != '\0';
        if (is_stored || options->cluster_id[0] != '\0') {
            buf_printf(to, "; this node's cluster id %s comes from ",
                       is_stored ? identity.cluster_id : options->cluster_id);
            addresses_put_origin(options, "cluster.id", NULL, "meta.properties", to);
        }
    } else if (refusal == PEER_TAKEN && (options->node_id >= 0 || identity.node_id >= 0)) {
        buf_printf(to, "; this node's id comes from ");
        addresses_put_origin(options, "node.id", "broker.id", "meta.properties", to);
    } else if (refusal == PEER_WRONG_SECRET && options->secret != NULL) {
        buf_printf(to, "; this node's secret comes from ");
        addresses_put_origin(options, "chronik.cluster.secret.file", "chronik.cluster.secret",
                             SECRET_FILE, to);
    } else if (refusal == PEER_WRONG_SECRET) {
        buf_printf(to, "; this node has no secret");
    } else if (refusal == PEER_WRONG_VOTERS || refusal == PEER_WRONG_NODE) {
        buf_printf(to, "; this node's voters come from ");
        addresses_put_origin(options, "controller.quorum.voters", NULL, VOTERS_FILE, to);
    }
}

/* The log has the remedies of refusals, except for a node that asks to join. */
void addresses_explain(const struct broker *broker, const char *prefix, struct buf *to)
{
    const struct addresses *all = broker->membership.addresses;
    for (unsigned i = 0; all != NULL && broker->peers != NULL && i < all->n; i++) {
        const struct address *address = &all->items[i];
        struct text failure = text_of(address->failure);
        enum peer_dialling dialling = peers_dialling(broker->peers, address->host, address->port);
        if (dialling == PEER_RESOLVING &&
            (address->failure == NULL || address->state != ADDRESS_ABSENT)) {
            failure = text_of("the name lookup has not finished");
        } else if (dialling == PEER_CONNECTING && address->state == ADDRESS_UNTRIED) {
            failure = text_of("it does not answer");
        } else if (address->state == ADDRESS_REFUSES && broker->meta != NULL) {
            failure = text_cut(&failure, ';');
        }
        if (failure.len > 0 &&
            (broker->meta == NULL || cluster_link(broker, address->node) == NULL)) {
            const char *form =
                strchr(address->host, ':') != NULL ? "%s[%s]:%u (%.*s)" : "%s%s:%u (%.*s)";
            buf_printf(to, form, prefix, address->host, address->port, TEXT_ARG(failure));
            prefix = ", ";
        }
    }
}
