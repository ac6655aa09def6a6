/* Rejoining the cluster. This is needed when the cluster knows the node with another directory (its
 * disk was replaced, or an older disk is back), when the node's vote went to another node before
 * its first start, or when the metadata was recovered from a copy that predates the node.
 *
 * The node's Raft state is then invalid, and above all its vote, which it could cast twice. So
 * before it has served it closes its links and its metadata, and starts again as a joining node
 * with the same id (join_client.c). The controller admits it if no data is lost by that; otherwise
 * the process exits with the controller's message. From then on the node is an observer whatever
 * its settings say, and may be promoted again. */
#include "broker/internal.h"

static void rejoin_disconnected(void *arg)
{
    struct broker *broker = arg;
    metrics_release(&broker->cluster_metrics);
    metrics_init(&broker->cluster_metrics);
    peers_free(broker->peers);
    meta_free(broker->meta);
    voters_clear(broker);
    broker->peers = NULL;
    broker->meta = broker->api.meta = NULL;
    broker->membership.disconnecting = false;
    fencing_contact_changed(broker, false); /* lost contact concerned the old identity */
    if (broker->state == BROKER_JOINING) {
        int code = cluster_open(broker);
        if (code != 0) {
            broker_fail(broker, code);
        } else {
            join_client_start(broker);
        }
    } else if (broker->directories.are_closed) {
        shutdown_cluster(broker); /* a shutdown was waiting for this */
    }
}

static void rejoin_meta_closed(void *arg)
{
    struct broker *broker = arg;
    peers_close(broker->peers, rejoin_disconnected, broker);
}

bool rejoin_start(struct broker *broker, const char *why)
{
    if (broker->membership.disconnecting) {
        return true; /* another peer has already triggered the rejoin */
    }
    if (broker->state != BROKER_JOINING || broker->membership.rejoins || broker->peers == NULL) {
        return false;
    }
    diag_warn(broker->diag, DIAG_BROKER, "%s. This node asks to rejoin node=%d data=%s", why,
              (int)broker->node_id, broker->options->data_dir);
    broker->membership.rejoins = broker->membership.disconnecting = true;
    if (broker->state_request != NULL) {
        meta_cancel(broker->meta, broker->state_request);
        broker->state_request = NULL;
    }
    if (broker->meta != NULL) {
        meta_close(broker->meta, rejoin_meta_closed, broker);
    } else {
        rejoin_meta_closed(broker);
    }
    return true;
}
