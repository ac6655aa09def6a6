/* A cluster with nothing to lose is abandoned for another cluster.
 *
 * Nodes with empty directories cannot tell a first start from the loss of their disks. Two of three
 * found a cluster after a few seconds, although the third, which is down, may have all the data.
 * When the clusters meet, each node of the unused cluster clears the identity of its directories,
 * and restarts with its metadata set aside. It saves the address of the other cluster as its only
 * voter, so that it asks to join and founds nothing.
 *
 * What can go wrong: a client creates a topic meanwhile, and the node stays. Or the process ends
 * halfway. The node then returns to its cluster, or starts empty, and meets the other cluster
 * again. */
#include "discovery.h"

#include <chronik/io/file.h>
#include <chronik/meta/mirror.h>

/* Clients that look for their coordinator create internal topics, but without a user topic these
 * hold nothing worth keeping. */
static bool has_own_topics(const struct image *image)
{
    for (size_t i = 0; i < image_topic_count(image); i++) {
        if (!image_topic_at(image, i)->internal) {
            return true;
        }
    }
    return false;
}

bool abandon_loses_nothing(const struct broker *broker)
{
    const struct image *image = meta_image(broker->meta);
    return !has_own_topics(image) && directories_count_logs(broker) == 0 &&
           image_deleted_count(image) == 0 && image_mirror_count(image) == 0 &&
           acl_count(image_acl(image)) == 0 && quotas_count(image_quotas(image)) == 0 &&
           image_credential_count(image) <= 1; /* the cluster creates the first user itself */
}

static void abandon_identity_restored(void *arg, int error)
{
    struct broker *broker = arg;
    broker->membership.abandons = false;
    callers_forget(broker);
    if (error != 0 && broker->state != BROKER_STOPPING) {
        broker_fail_write(broker, error);
    }
}

static void abandon_identity_cleared(void *arg, int error)
{
    struct broker *broker = arg;
    if (broker->state == BROKER_STOPPING) {
        return;
    }
    if (error != 0) {
        broker_fail_write(broker, error);
    } else if (abandon_loses_nothing(broker)) {
        broker_restart(broker, RESTART_WITHOUT_METADATA);
    } else {
        directories_set_identity(broker, image_cluster_id(meta_image(broker->meta)),
                                 abandon_identity_restored);
    }
}

void abandon_cluster_for(struct broker *broker, int32_t node, const char *host, uint16_t port)
{
    struct membership *m = &broker->membership;
    check(broker->state == BROKER_REPORTING || broker->state == BROKER_SERVING);
    if (m->abandons) {
        return;
    }
    const char *cluster_id = image_cluster_id(meta_image(broker->meta));
    if (node < 0) {
        diag_warn(broker->diag, DIAG_BROKER,
                  "this cluster has no topics, and is abandoned for another cluster cluster=%s",
                  cluster_id);
    } else {
        diag_warn(broker->diag, DIAG_BROKER,
                  "this cluster has no topics, and is abandoned for the cluster of node %d, which "
                  "this node asks to join cluster=%s",
                  (int)node, cluster_id);
    }
    m->abandons = true;
    free(m->next_voters);
    m->next_voters = NULL;
    if (host != NULL && node >= 0) {
        struct buf list = { 0 };
        voters_format(&(struct options_voter){ node, (char *)host, port }, 1, &list);
        m->next_voters = text_dup(text_part((const char *)list.data, list.len));
        buf_release(&list);
    }
    directories_set_identity(broker, "", abandon_identity_cleared);
}

void abandon_finish(struct broker *broker)
{
    struct membership *m = &broker->membership;
    char *path = mem_sprintf("%s/" VOTERS_FILE, broker->options->data_dir);
    check(broker->state == BROKER_STOPPED);
    if (m->abandons && broker->restarts && broker->exit_code == EXIT_CLEAN &&
        m->next_voters != NULL) {
        file_replace(path, bytes_of(m->next_voters, strlen(m->next_voters)));
    }
    free(m->next_voters);
    m->next_voters = NULL;
    free(path);
}
