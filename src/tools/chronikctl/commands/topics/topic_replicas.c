/* chronikctl topic alter --replicas: changes the replication factor, by reassigning each partition.
 *
 * The replicas that stay do not move, and the leader's is always one of them. Nothing begins unless
 * all partitions can be changed. The command can be repeated while its reassignments run. */
#include "tools/chronikctl/commands/storage/kept_space.h"
#include "tools/admin/cluster_view.h"
#include "tools/admin/leader_ranks.h"
#include "tools/admin/moves.h"
#include "tools/chronikctl/commands/settings.h"
#include "reassign.h"

static const struct column RESIZE_COLUMNS[] = {
    { "topic", "name", COLUMN_KIND_TEXT, false },
    { "partition", "number", COLUMN_KIND_NUMBER, false },
    { "now", "current replicas", COLUMN_KIND_IDS, false },
    { "then", "new replicas", COLUMN_KIND_IDS, false },
    { NULL, NULL, 0, false },
};

/* A node, with the moves that are planned so far. */
struct resize_node {
    const struct node_view *view;
    int32_t n_replicas, n_of_topic;
    int64_t room;  /* bytes */
    unsigned rank; /* among the topic's leader racks */
};

struct resize {
    struct ctl *ctl;
    struct cluster_view view;
    struct resize_node *nodes; /* in the order of the view's */
    const uint8_t **ranks;     /* for each of the view's topics */
    int32_t factor;
    struct move *moves;
    size_t n_moves;
};

static struct resize_node *resize_node(const struct resize *r, int32_t id)
{
    return &r->nodes[cluster_view_node(&r->view, id) - r->view.nodes];
}

/* The higher, the less the partition should have a replica on the node: first by its other replicas
 * in that rack, then by the rank of a rack without other replicas, then by the node's replicas of
 * the topic, then by all of them. */
static int64_t resize_cost(const struct resize *r, const struct move *move,
                           const struct resize_node *node)
{
    int64_t n_in_rack = 0;
    for (int32_t i = 0; i < move->n_nodes; i++) {
        const struct resize_node *other = resize_node(r, move->nodes[i]);
        if (other != node && text_equal(other->view->rack, node->view->rack)) {
            n_in_rack++;
        }
    }
    int64_t rank = n_in_rack == 0 ? node->rank : 0;
    return (n_in_rack << 52) + (rank << 48) + ((int64_t)node->n_of_topic << 24) + node->n_replicas;
}

/* Returns false if no node can take another replica. */
static bool resize_add(struct resize *r, struct move *move, int64_t bytes)
{
    struct resize_node *best = NULL;
    for (struct resize_node *node = r->nodes; node < r->nodes + r->view.n_nodes; node++) {
        if (cluster_view_takes_replicas(node->view) && bytes <= max_i64(node->room, 0) &&
            !ids_have(move->nodes, move->n_nodes, node->view->id) &&
            (best == NULL || resize_cost(r, move, node) < resize_cost(r, move, best))) {
            best = node;
        }
    }
    if (best == NULL) {
        return false;
    }
    best->n_replicas++;
    best->n_of_topic++;
    best->room -= bytes;
    move->nodes[move->n_nodes++] = best->view->id;
    move->bytes += bytes;
    return true;
}

/* Removes a follower; one that is out of sync goes first. */
static void resize_remove(struct resize *r, struct move *move)
{
    const struct metadata_response_partition *p = move->now;
    int32_t worst = 0;
    int64_t highest = -1;
    for (int32_t i = 0; i < move->n_nodes; i++) {
        bool is_in_sync = ids_have(p->isr_nodes, p->n_isr_nodes, move->nodes[i]);
        int64_t cost =
            is_in_sync ? resize_cost(r, move, resize_node(r, move->nodes[i])) : INT64_MAX;
        if (move->nodes[i] != p->leader_id && cost >= highest) {
            worst = i;
            highest = cost;
        }
    }
    struct resize_node *node = resize_node(r, move->nodes[worst]);
    node->n_replicas--;
    node->n_of_topic--;
    move->n_nodes--;
    memmove(&move->nodes[worst], &move->nodes[worst + 1],
            (size_t)(move->n_nodes - worst) * sizeof *move->nodes);
}

/* Plans the partition's move, if it needs one. Returns NULL, or the reason against it. */
static const char *resize_partition(struct resize *r, const struct topic *topic, int32_t index)
{
    struct arena *arena = &r->ctl->admin.arena;
    const struct metadata_response_partition *p = &topic->metadata->partitions[index];
    const struct list_partition_reassignments_response_partition *running =
        cluster_view_reassignment(&r->view, topic, index);
    if (running == NULL && p->n_replica_nodes == r->factor) {
        return NULL;
    }
    if (p->leader_id < 0) {
        return "it has no leader; see chronikctl status";
    }
    struct move *move = &r->moves[r->n_moves++];
    *move = (struct move){
        .topic = arena_text(arena, text_of(topic->name)),
        .partition = index,
        .nodes = arena_zalloc_array(arena, (size_t)p->n_replica_nodes + r->view.n_nodes,
                                    sizeof *move->nodes),
        .now = p,
    };
    for (int32_t i = 0; i < p->n_replica_nodes; i++) {
        if (running == NULL || !ids_have(running->removing_replicas, running->n_removing_replicas,
                                         p->replica_nodes[i])) {
            move->nodes[move->n_nodes++] = p->replica_nodes[i];
        }
    }
    if (running != NULL && move->n_nodes > r->factor) {
        return "it is being reassigned; wait for that, see chronikctl partition list";
    }
    while (move->n_nodes > r->factor) {
        resize_remove(r, move);
    }
    while (move->n_nodes < r->factor) {
        if (!resize_add(r, move, max_i64(topic->stats[index].size, 0))) {
            return "too few nodes are online, not cordoned, and have room for it below "
                   "chronik.disk.limit; see chronikctl node list";
        }
    }
    return NULL;
}

static void resize_topic(struct resize *r, const struct topic *topic)
{
    const struct metadata_response_topic *now = topic->metadata;
    const uint8_t *ranks = r->ranks[topics_find(&r->view.topics, now->name) - r->view.topics.items];
    for (size_t i = 0; i < r->view.n_nodes; i++) {
        struct resize_node *node = &r->nodes[i];
        node->rank = ranks != NULL ? ranks[i] : 0;
        node->n_of_topic = 0;
        for (int32_t k = 0; k < now->n_partitions; k++) {
            const struct metadata_response_partition *p = &now->partitions[k];
            node->n_of_topic += ids_have(p->replica_nodes, p->n_replica_nodes, node->view->id);
        }
    }
    for (int32_t k = 0; k < now->n_partitions; k++) {
        const char *why = resize_partition(r, topic, k);
        if (why != NULL) {
            ctl_refused(r->ctl, "topic", now->name, KAFKA_INVALID_REPLICATION_FACTOR,
                        arena_printf(&r->ctl->admin.arena,
                                     "partition %d cannot get the replication factor %d: %s", k,
                                     r->factor, why));
            return;
        }
    }
}

/* Plans the moves of the topics on the command line. Returns false after reporting a failure. */
static bool resize_plan(struct resize *r)
{
    struct ctl *ctl = r->ctl;
    struct topics topics;
    size_t n_partitions = 0;
    if (!topics_read(&ctl->admin, ctl_names(ctl), &topics) ||
        !cluster_view_collect(&ctl->admin, &r->view)) {
        return false;
    }
    r->ranks = leader_ranks_read(&ctl->admin, &r->view);
    r->nodes = ctl_items(ctl, r->view.n_nodes, resize_node);
    for (size_t i = 0; i < r->view.n_nodes; i++) {
        const struct node_view *node = &r->view.nodes[i];
        r->nodes[i] = (struct resize_node){ .view = node,
                                            .n_replicas = node->holds,
                                            .room = cluster_view_room(node) };
    }
    /* The view knows the nodes of its own metadata only. */
    for (size_t i = 0; i < topics.n; i++) {
        const struct topic *topic = topics_find(&r->view.topics, text_of(topics.items[i].name));
        if (topic == NULL) {
            ctl_fail(ctl, CTL_FAILED, "%s: the topic was just deleted", topics.items[i].name);
            return false;
        }
        topics.items[i] = *topic;
        n_partitions += (size_t)topic->metadata->n_partitions;
    }
    topics_measure(&ctl->admin, &topics);
    r->moves = ctl_items(ctl, n_partitions, move);
    for (size_t i = 0; i < topics.n; i++) {
        resize_topic(r, &topics.items[i]);
        int64_t min_isr = settings_min_isr(ctl, text_of(topics.items[i].name));
        if (ctl->shell.code == CTL_OK && r->factor <= min_isr) {
            ctl_note(ctl,
                     "%s will refuse writes with acks=all while any of its replicas is down; "
                     "--replicas %lld avoids that.",
                     topics.items[i].name, (long long)min_isr + 1);
        }
    }
    return ctl->shell.code == CTL_OK;
}

void topic_alter_replicas(struct ctl *ctl)
{
    struct resize r = { .ctl = ctl, .factor = args_number(&ctl->args, FLAG_REPLICAS, 0) };
    struct moves_pace pace = { .all_at_once = false };
    if (r.factor < 1) {
        ctl_fail(ctl, CTL_USAGE, "--replicas has to be at least 1");
        return;
    }
    output_change(&ctl->output, RESIZE_COLUMNS);
    if (!moves_read_rate(ctl, &pace.rate) || !resize_plan(&r)) {
        return;
    }
    if (r.n_moves == 0) {
        ctl_note(ctl, "Nothing to change: the replication factor is %d.", r.factor);
        ctl->shell.has_printed = true;
        return;
    }
    moves_put(ctl, r.moves, r.n_moves);
    kept_space_note_moves(ctl, &r.view.topics, r.moves, r.n_moves);
    if (ctl_confirm(ctl, "reassign these partitions")) {
        ctl_flush(ctl);
        moves_run(ctl, r.moves, r.n_moves, &pace);
    }
}
