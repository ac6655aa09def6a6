/* A node that is a cluster by itself, and that the members of another cluster are calling.
 *
 * The node has probably lost its disk, and with the disk the addresses and the secret of its
 * cluster. Members dial an absent node every 100 ms, so a node without data waits that long before
 * it serves. After a call it founds no cluster, and a file keeps it from doing so at later starts:
 *
 *   chronik-called   a sentence that names the caller
 *
 * What can go wrong: the first call comes late. A cluster that is still unused is then abandoned.
 * The caller cannot prove its claim, so a cluster that is in use only reports the conflict. */
#include "discovery.h"

#include <chronik/io/file.h>
#include <stdio.h>

#define CALLED_FILE "chronik-called"

enum {
    CALL_WAIT_MS = 125, /* since the port for nodes was opened */
    CALL_WAIT_MAX_MS = 1000,
};

static char *callers_path(const struct broker *broker)
{
    return mem_sprintf("%s/" CALLED_FILE, broker->options->data_dir);
}

static void callers_set_text(struct membership_call *call, struct text text)
{
    snprintf(call->text, sizeof call->text, "%.*s", TEXT_ARG(text));
    text_hide_controls(call->text, strlen(call->text), "");
}

void callers_start(struct broker *broker)
{
    struct membership_call *call = &broker->membership.call;
    char *path = callers_path(broker);
    struct buf content = { 0 };
    call->listens_ns = peers_port(broker->peers) != 0 ? loop_clock_ns(broker->loop) : 0;
    call->is_saved = call->is_pending = file_exists(path);
    if (call->is_saved && file_load(path, sizeof call->text, &content) == 0 && content.len > 0) {
        callers_set_text(call, text_trim(text_part((const char *)content.data, content.len)));
    }
    buf_release(&content);
    free(path);
}

/* ---- calls ------------------------------------------------------------------------------------*/

bool callers_node_is_alone(const struct broker *broker)
{
    const struct options *options = broker->options;
    if (!broker->membership.founder || !options->may_found || options->n_voters > 1) {
        return false;
    }
    if (broker->step < STARTUP_LISTEN) {
        return true;
    }
    /* The image of a starting node may be incomplete, but its Raft log names the voters. */
    return meta_group(broker->meta).is_sole_voter && !cluster_has_others(broker);
}

/* With cluster.id, only the histories of two clusters differ. */
static bool callers_cluster_differs(const struct broker *broker, const struct peer_contact *contact,
                                    const struct peer_identity *own)
{
    const struct uuid *other = &contact->identity.history;
    return strcmp(contact->cluster_id, image_cluster_id(meta_image(broker->meta))) != 0 ||
           (!uuid_is_zero(&own->history) && !uuid_is_zero(other) &&
            !uuid_equal(other, &own->history));
}

/* New nodes that ask to join, or that list this node, have no cluster to defend. */
static bool callers_is_stranger(const struct broker *broker, const struct peer_contact *contact,
                                const struct peer_identity *own)
{
    const struct peer_identity *other = &contact->identity;
    if (contact->is_dialled || contact->channel == PEER_JOIN || contact->cluster_id[0] == '\0' ||
        other->standing == CLUSTER_FOUNDING || other->standing == CLUSTER_FORMED) {
        return false;
    }
    return uuid_is_zero(&own->history) || callers_cluster_differs(broker, contact, own);
}

enum peer_refusal callers_judge(struct broker *broker, const struct peer_contact *contact)
{
    const struct peer_identity own = discovery_identity(broker);
    if (broker->state >= BROKER_STOPPING) {
        return PEER_STARTING; /* a refusal would delay the first call to the next process */
    }

    /* If another process had the port at this node's start, the call is meant for that process. */
    if (broker->membership.call.listens_ns == 0 || !callers_node_is_alone(broker) ||
        !callers_is_stranger(broker, contact, &own)) {
        return PEER_WRONG_SECRET;
    }
    if (own.standing == CLUSTER_USED) {
        return PEER_ALONE;
    }
    bool is_empty = own.standing == CLUSTER_UNKNOWN ? broker->options->origin == ORIGIN_NONE
                                                    : own.standing != CLUSTER_STARTING;
    return is_empty ? PEER_EMPTY : PEER_STARTING;
}

/* Returns true if a caller with the secret cannot admit this node, as an observer without voters.
 * A node that this node has just admitted has the same standing, but belongs to this cluster. */
static bool callers_is_stranded(struct broker *broker, const struct peer_contact *contact)
{
    if (broker->step <= STARTUP_LISTEN) {
        return contact->identity.standing < CLUSTER_FORMED;
    }
    const struct peer_identity own = discovery_identity(broker);
    return contact->identity.standing == CLUSTER_NONE &&
           callers_cluster_differs(broker, contact, &own);
}

bool callers_note(struct broker *broker, const struct peer_contact *contact)
{
    struct membership_call *call = &broker->membership.call;
    enum peer_refusal answer = callers_judge(broker, contact);
    if ((answer != PEER_EMPTY && answer != PEER_ALONE) ||
        (contact->is_proven && !callers_is_stranded(broker, contact))) {
        return false;
    }
    if (answer == PEER_EMPTY && !call->is_pending) {
        char *text = mem_sprintf("Node %d of the cluster %s has called this node as a member",
                                 (int)contact->node_id, contact->cluster_id);
        callers_set_text(call, text_of(text));
        free(text);
        call->is_pending = true;
    }
    return true;
}

/* ---- the start --------------------------------------------------------------------------------*/

bool callers_may_come(const struct broker *broker)
{
    uint64_t listens_ns = broker->membership.call.listens_ns;
    if (listens_ns == 0 || !broker->options->awaits_calls || !callers_node_is_alone(broker) ||
        !abandon_loses_nothing(broker)) {
        return false;
    }
    uint64_t wait_ms = peers_have_caller(broker->peers) ? CALL_WAIT_MAX_MS : CALL_WAIT_MS;
    return loop_now_ns(broker->loop) < listens_ns + wait_ms * NS_PER_MS;
}

/* This write happens once, on a node without data, so it may block the loop. */
void callers_save(struct broker *broker)
{
    struct membership_call *call = &broker->membership.call;
    check(call->is_pending);
    if (call->is_saved) {
        return;
    }
    char *path = callers_path(broker), *line = mem_sprintf("%s\n", call->text);
    int error = file_replace(path, bytes_of(line, strlen(line)));
    if (error != 0) {
        diag_warn(broker->diag, DIAG_BROKER,
                  "cannot write %s: %s; do not restart this node without --join", path,
                  strerror(-error));
    }
    call->is_saved = true;
    free(line);
    free(path);
}

void callers_forget(struct broker *broker)
{
    struct membership_call *call = &broker->membership.call;
    if (call->is_saved) {
        char *path = callers_path(broker);
        file_remove(path); /* the file has no effect on a node with data */
        free(path);
    }
    call->is_pending = call->is_saved = false;
}

bool callers_hold_node(const struct broker *broker)
{
    return broker->step == STARTUP_LISTEN && broker->membership.call.is_holding;
}

struct node_plan *callers_plan(const struct broker *broker)
{
    struct node_plan *plan = node_plan_new(broker->node_id);
    char *path = callers_path(broker);
    char *detail = mem_sprintf("%s. To begin a new cluster here instead, stop the calling nodes, "
                               "delete %s, and restart this node.",
                               broker->membership.call.text, path);
    node_plan_add(plan, PROBLEM_NODE_EMPTY, text_of(broker->options->data_dir), text_of(detail),
                  TEXT_NULL);
    free(detail);
    free(path);
    return plan;
}
