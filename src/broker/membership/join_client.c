/* Joining a cluster: this node asks one address after another, until a member admits it.
 *
 * The response has the node id, the cluster id and the voters, which are made durable before they
 * are used. From then on the node is an observer, and starts from its files. A node that is killed
 * in between asks again, and gets the same id.
 *
 * What can go wrong: no member is up yet, or the cluster has no controller: the node keeps asking,
 * and logs what it waits for. A member rejects it: the node publishes the plan, or exits. */
#include "discovery.h"

#include <chronik/base/problem.h>
#include <chronik/io/file.h>
#include <chronik/io/timer.h>
#include <chronik/meta/features.h>
#include <chronik/wire/codec.h>
#include <errno.h>

enum { RETRY_MS = 300, ANSWER_S = 10, TAKEN_S = 5, REFUSED_RETRY_S = 2 };

struct join_client {
    struct broker *broker;
    struct peer_link *link; /* on which a response is awaited, or NULL */
    struct timer again;
    bool repeats;        /* the next request goes to the same address */
    char *message;       /* the last retriable error message */
    uint64_t taken_ns;   /* since when another process has held this node's id; 0 if none does */
    bool has_controller; /* the last response came from a controller */
    struct dir_location place; /* of the data directory */
};

/* ---- asking -----------------------------------------------------------------------------------*/

static void join_client_dial(struct timer *timer)
{
    struct join_client *a = container_of(timer, struct join_client, again);
    if (a->link != NULL) {
        link_close(a->link); /* timed out */
        return;
    }
    if (addresses_dial_next(a->broker, a->repeats) || options_expect_calls(a->broker->options)) {
        a->repeats = false;
        timer_set_in(timer, RETRY_MS * NS_PER_MS);
        return;
    }
    diag_error(a->broker->diag, DIAG_BROKER,
               "this node has no address of another node, so it cannot find its cluster: start it "
               "with --join HOST:PORT");
    broker_fail(a->broker, EXIT_CONFIG);
}

void join_client_start(struct broker *broker)
{
    check(broker->step == STARTUP_JOIN && !broker->membership.founder && broker->peers != NULL);
    struct join_client *a = broker->membership.join_client = mem_zalloc(sizeof *a);
    const struct store_identity identity = directories_identity(broker);
    const char *known = identity.cluster_id;
    a->broker = broker;
    peers_set_cluster(broker->peers, known[0] != '\0' ? known : broker->options->cluster_id);
    dir_locate(broker->options->data_dir, &a->place);
    timer_init(&a->again, broker->loop, join_client_dial);
    join_client_dial(&a->again);
}

void join_client_stop(struct broker *broker)
{
    struct join_client *a = broker->membership.join_client;
    if (a != NULL) {
        broker->membership.join_client = NULL;
        timer_cancel(&a->again);
        dir_location_release(&a->place);
        free(a->message);
        free(a);
    }
}

void join_client_opened(struct broker *broker, struct peer_link *link)
{
    struct join_client *a = broker->membership.join_client;
    struct chain frame = { 0 };
    if (a == NULL && link_level(link) >= LEVEL_OF_DISCOVERY) {
        struct peer_join_request request = peer_join_request_default;
        request.lists_voters = true;
        wire_encode(server_peer_join.request, 0, true, &request, &frame);
        link_send(link, &frame);
        return;
    }
    if (a == NULL || a->link != NULL || !timer_is_set(&a->again)) {
        link_close(link); /* a request is under way, or its response is being saved */
        return;
    }
    const struct store_identity identity = directories_identity(broker);
    struct options_address own = cluster_address(broker);
    const struct options_listener *first = &broker->options->listeners[0];
    const struct peer_join_request request = {
        .directory = identity.directory_id,
        .node_id = broker->options->node_id >= 0 ? broker->options->node_id : identity.node_id,
        .path = text_of(a->place.path),
        .mount = text_of(a->place.mount),
        .bytes = (int64_t)a->place.bytes,
        .accept_loss = broker->options->accept_loss,
        .plan = text_of(broker->consent.proposed_id),
        .consents = consent_is_given(broker),
        .host = text_of(own.host),
        .port = own.port,
        .client_host = text_of(broker->options->nodes_default ? first->advertised_host : NULL),
        .client_port = first->advertised_port ? first->advertised_port : broker->ports[0],
        .mark = stamps_mark(broker, broker->store),
    };
    a->link = link;
    wire_encode(server_peer_join.request, 0, true, &request, &frame);
    link_send(link, &frame);
    timer_set_in(&a->again, ANSWER_S * NS_PER_S);
}

/* ---- the response -----------------------------------------------------------------------------*/

static void join_client_refused(struct broker *broker, int16_t error, struct text why)
{
    bool for_its_disk = error == KAFKA_KAFKA_STORAGE_ERROR || broker->membership.rejoins;
    bool is_about_id =
        error == KAFKA_DUPLICATE_BROKER_REGISTRATION || error == KAFKA_INVALID_REGISTRATION;
    struct buf text = { 0 };
    buf_printf(&text, "%.*s", TEXT_ARG(why));
    if (error == KAFKA_NONE || is_about_id) {
        addresses_blame(broker, is_about_id ? PEER_TAKEN : PEER_ACCEPTED, &text);
    }
    diag_error(broker->diag, DIAG_BROKER, "cannot join the cluster: %.*s", (int)text.len,
               (char *)text.data);
    buf_release(&text);
    broker_fail(broker, for_its_disk ? EXIT_STORAGE : EXIT_CONFIG);
}

/* Called when identity and voters are on disk, which makes the node a member. */
static void join_client_saved(void *arg, int error)
{
    struct broker *broker = arg;
    struct join_client *a = broker->membership.join_client;
    if (broker->state != BROKER_JOINING) {
        return;
    }
    if (a != NULL && file_error_is_full(error)) {
        free(a->message);
        a->message = mem_sprintf("the disk of %s is full; free space", broker->options->data_dir);
        timer_set_in(&a->again, NS_PER_S);
        return;
    }
    join_client_stop(broker);
    if (error != 0) {
        broker_fail_write(broker, error);
        return;
    }
    diag_info(broker->diag, DIAG_BROKER, "joined the cluster cluster=%s node=%d",
              store_identity(broker->store)->cluster_id, (int)broker->node_id);
    check(broker->step == STARTUP_JOIN && broker->membership.n_voters > 0);
    startup_next(broker);
}

static void join_client_voters_saved(struct broker *broker, int error)
{
    struct join_client *a = broker->membership.join_client;
    if (a == NULL || error != 0) {
        join_client_saved(broker, error);
        return;
    }
    char *cluster_id = a->message;
    a->message = NULL;
    store_set_identity(broker->store, cluster_id, broker->node_id, join_client_saved, broker);
    free(cluster_id);
}

/* Returns true if a retry may succeed. A process with this id that has just ended still counts as
 * alive for a session. */
static bool join_client_may_retry(struct join_client *a, int16_t error)
{
    uint64_t now = loop_now_ns(a->broker->loop);
    uint64_t session_ns = ms_to_ns(broker_setting(a->broker, SETTING_BROKER_SESSION_TIMEOUT_MS));
    if (error != KAFKA_DUPLICATE_BROKER_REGISTRATION) {
        a->taken_ns = 0;
        return error == KAFKA_REQUEST_TIMED_OUT || error == KAFKA_BROKER_NOT_AVAILABLE;
    }
    a->taken_ns = a->taken_ns != 0 ? a->taken_ns : now;
    return now < a->taken_ns + max_u64(TAKEN_S * NS_PER_S, 3 * session_ns);
}

static void join_client_admitted(struct join_client *a, const struct peer_join_response *answer)
{
    struct broker *broker = a->broker;
    consent_granted(broker);
    broker->node_id = answer->node_id;
    voters_update(broker, answer);
    free(a->message);
    a->message = text_dup(answer->cluster_id); /* held here until it is stored */
    voters_save(broker, join_client_voters_saved);
}

static void join_client_rejected(struct join_client *a, const struct peer_join_response *answer)
{
    bool may_retry = join_client_may_retry(a, answer->error);
    enum consent_reply reply =
        consent_receive(a->broker, answer->plan, may_retry ? 0 : EXIT_STORAGE);
    if (reply != CONSENT_NO_PLAN) {
        a->repeats = true; /* this member passes plans on, unlike one of an older release */
        timer_set_in(&a->again, reply == CONSENT_REFUSED ? REFUSED_RETRY_S * NS_PER_S : 0);
    } else if (may_retry) {
        free(a->message);
        a->message = text_dup(answer->message);
        timer_set_in(&a->again, RETRY_MS * NS_PER_MS);
    } else {
        join_client_refused(a->broker, answer->error, answer->message);
    }
}

int join_client_receive(struct broker *broker, struct peer_link *link, struct bytes frame)
{
    struct join_client *a = broker->membership.join_client;
    struct peer_join_response answer;
    struct arena arena;
    arena_init(&arena, 0);
    struct wire_error error =
        wire_decode(server_peer_join.response, 0, true, frame, &arena, &answer, NULL);
    bool valid = error.result == WIRE_OK && (answer.error != KAFKA_NONE || answer.n_voters > 0);
    bool is_awaited = valid && a != NULL && a->link == link;
    if (valid) {
        link_close(link);
        addresses_learn(broker, &answer);
    }
    if (is_awaited) {
        /* A cluster that still waits for its founders cannot give this node the metadata. */
        bool awaits_founders = broker->stamps.lacks_metadata &&
                               answer.error == KAFKA_BROKER_NOT_AVAILABLE && answer.plan.len == 0;
        a->has_controller = answer.error != KAFKA_REQUEST_TIMED_OUT && !awaits_founders;
        timer_cancel(&a->again);
        a->link = NULL;
    }
    if (is_awaited && answer.error == KAFKA_NONE) {
        const struct peer_identity *member = &link_contact(link)->identity;
        broker->membership.admitted_history =
            member->standing >= CLUSTER_FORMED ? member->history : UUID_ZERO;
        join_client_admitted(a, &answer);
    } else if (is_awaited) {
        join_client_rejected(a, &answer);
    } else if (valid && link_contact(link)->identity.standing >= CLUSTER_FORMED) {
        cluster_learn_voters(broker, &answer);
    }
    arena_release(&arena);
    return valid ? 0 : -EBADMSG;
}

void join_client_closed(struct broker *broker, const struct peer_link *link)
{
    struct join_client *a = broker->membership.join_client;
    if (a != NULL && a->link == link) {
        a->link = NULL;
        timer_set_in(&a->again, RETRY_MS * NS_PER_MS);
    }
}

void join_client_contact(struct broker *broker, const struct peer_contact *contact)
{
    struct join_client *a = broker->membership.join_client;
    const char *refusal = addresses_refusal(broker);
    if (refusal != NULL) {
        join_client_refused(broker, KAFKA_NONE, text_of(refusal));
    } else if (contact->is_dialled && contact->failure != NULL) {
        a->has_controller = false;
    }
}

bool join_client_has_controller(const struct broker *broker)
{
    return broker->membership.join_client != NULL && broker->membership.join_client->has_controller;
}

void join_client_explain(const struct broker *broker, struct buf *to)
{
    const struct join_client *a = broker->membership.join_client;
    if (a == NULL) {
        return; /* a rejoin is still closing the metadata */
    }
    if (a->message != NULL) {
        buf_printf(to, ": the cluster cannot admit this node yet: %s", a->message);
        addresses_explain(broker, "; not reached: ", to);
        return;
    }
    size_t len = to->len;
    addresses_explain(broker, ": no member of the cluster answers at ", to);
    if (to->len > len) {
        const char *seeds = "controller.quorum.bootstrap.servers";
        const char *origin = config_set_get(&broker->options->origins, text_of(seeds));
        if (origin != NULL && strcmp(origin, "--join") != 0) {
            buf_printf(to, "; start one of them, or correct %s (%s)", seeds, origin);
        } else {
            buf_printf(to, "; start one of them, or name others with --join");
        }
    } else if (broker->options->n_seeds == 0 && broker->membership.n_voters == 0) {
        buf_printf(to, ": waiting for a member to call; start the other nodes; if this node was "
                       "the only voter, follow " PROBLEM_MANUAL "#all-copies-of-the-metadata");
    }
}
