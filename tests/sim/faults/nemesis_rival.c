/* A second cluster on the same bucket: one node that starts with an empty disk, and mostly with the
 * first cluster's id, as from a copy of its settings. Neither cluster may delete an object of the
 * other (bucket.c), and the first one keeps all its promises. */
#include "nemesis.h"

#include <chronik/meta/features.h>

/* Returns the cluster's id once lists show that the bucket is its own; else NULL. */
static const char *established_cluster(const struct life *life)
{
    size_t n;
    struct stored **objects = store_service_objects(&n);
    const struct node *node = &life->nodes[0];
    uint64_t lag_ns = life->plan.tiering.faults.list_lag_ns;
    bool has_records = false, has_backup = lag_ns == 0; /* stamps may all be too recent */
    for (size_t i = 0; i < n; i++) {
        const struct stored *object = objects[i];
        if (object->exists && object->written_ns + lag_ns < world->now_ns) {
            has_records |= object->is_named;
            has_backup |=
                strstr(object->key, "metadata/") != NULL && strstr(object->key, ".stamps/") == NULL;
        }
    }
    return has_records && has_backup && node_serves(node)
               ? image_cluster_id(meta_image(node->broker->meta))
               : NULL;
}

static struct node *rival_new(const struct life *life, const char *cluster_id)
{
    struct node *node = mem_zalloc(sizeof *node);
    node_init(node, 'n', NODES_MAX + 1, NULL, life->plan.drive_bytes);
    node->machine.is_rival = true;
    node->level = LEVEL_MAX;
    node_set(node, "chronik.admin.listener=");
    node_set(node, "chronik.journal.bytes=%d", 1 << 19);
    node_set(node, "chronik.disk.reserve.bytes=0");
    if (chance(80)) {
        node_set(node, "cluster.id=%s", cluster_id);
    }
    plan_apply_tiering(&life->plan.tiering, node);
    return node;
}

/* Each start changes its metadata, and so calls for a backup. */
void strike_rival(struct life *life)
{
    if (life->rival == NULL) {
        const char *cluster_id = established_cluster(life);
        if (cluster_id == NULL) {
            return;
        }
        life->rival = rival_new(life, cluster_id);
    }
    node_kill(life->rival);
    if (chance(20)) {
        drive_clear_all(&life->rival->machine.drive);
    }
    node_start(life->rival);
}
