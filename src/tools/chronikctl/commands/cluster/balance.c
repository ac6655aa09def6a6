/* chronikctl balance: reads the cluster, and shows and executes the plan of balance.c. */
#include "tools/admin/balance.h"

#include "tools/admin/moves.h"
#include "tools/admin/cluster_view.h"
#include "tools/admin/leader_ranks.h"
#include "tools/shell/units.h"
#include "tools/chronikctl/commands/storage/kept_space.h"
#include "tools/chronikctl/commands/topics/reassign.h"

enum { BALANCE_SHOWN = 10 }; /* moves, without --all */

static const struct column BALANCE_NODES[] = {
    { "node", "node id", COLUMN_KIND_NUMBER, false },
    { "leaders", "partitions that it leads first", COLUMN_KIND_NUMBER, false },
    { "leaders_then", "afterwards", COLUMN_KIND_NUMBER, false },
    { "replicas", "partitions that it stores", COLUMN_KIND_NUMBER, false },
    { "replicas_then", "afterwards", COLUMN_KIND_NUMBER, false },
    { "size", "of its replicas", COLUMN_KIND_BYTES, false },
    { "size_then", "afterwards", COLUMN_KIND_BYTES, false },
    { NULL, NULL, 0, false },
};

/* ---- the cluster as a plan wants it -----------------------------------------------------------*/

static void balance_take_nodes(struct ctl *ctl, const struct cluster_view *view, struct balance *b)
{
    b->nodes = ctl_items(ctl, view->n_nodes, balance_node);
    b->n_nodes = view->n_nodes;
    for (size_t i = 0; i < view->n_nodes; i++) {
        const struct node_view *from = &view->nodes[i];
        const char *state = cluster_view_state(from);
        bool is_known = from->total > 0 && from->free >= 0;
        int32_t rack = 0; /* the first node of the rack; nodes without a rack share one */
        while (!text_equal(view->nodes[rack].rack, from->rack)) {
            rack++;
        }
        b->nodes[i] = (struct balance_node){
            .is_open = cluster_view_takes_replicas(from),
            .rack = rack,
            .total = is_known ? from->total : 0,
            .room = cluster_view_room(from),
        };
        if (from->has_only_cordoned_dirs) {
            ctl_note(ctl, "all log directories of node %d are cordoned: its partitions do not move",
                     from->id);
        } else if (!b->nodes[i].is_open) {
            ctl_note(ctl, "node %d is %s: its replicas stay where they are", from->id, state);
        }
    }
}

static void balance_take_partitions(struct ctl *ctl, const struct cluster_view *view,
                                    struct balance *b)
{
    for (size_t i = 0; i < view->topics.n; i++) {
        b->n_partitions += (size_t)view->topics.items[i].metadata->n_partitions;
    }
    struct balance_partition *to = ctl_items(ctl, b->n_partitions, balance_partition);
    const uint8_t **ranks = leader_ranks_read(&ctl->admin, view);
    b->partitions = to;
    b->n_topics = (int32_t)view->topics.n;
    for (size_t i = 0; i < view->topics.n; i++) {
        const struct topic *topic = &view->topics.items[i];
        for (int32_t k = 0; k < topic->metadata->n_partitions; k++, to++) {
            const struct metadata_response_partition *p = &topic->metadata->partitions[k];
            to->topic = (int32_t)i;
            to->ranks = ranks[i];
            to->stays = p->leader_id < 0 || p->n_isr_nodes < p->n_replica_nodes ||
                        topic->stats[k].size < 0 ||
                        cluster_view_reassignment(view, topic, k) != NULL;
            to->bytes = max_i64(topic->stats[k].size, 0);
            to->n_nodes = p->n_replica_nodes;
            to->nodes =
                arena_zalloc_array(&ctl->admin.arena, (size_t)to->n_nodes, sizeof *to->nodes);
            for (int32_t r = 0; r < to->n_nodes; r++) {
                const struct node_view *node = cluster_view_node(view, p->replica_nodes[r]);
                to->nodes[r] = (int32_t)(node - view->nodes);
                /* The controller refuses every reassignment that names such a node. */
                to->stays |=
                    node->has_only_cordoned_dirs || text_starts_with(node->duty, "draining");
            }
        }
    }
}

/* ---- showing it -------------------------------------------------------------------------------*/

static void balance_put_nodes(struct ctl *ctl, const struct cluster_view *view,
                              const struct balance *b, const struct balance_node *before)
{
    output_change(&ctl->output, BALANCE_NODES);
    for (size_t i = 0; i < b->n_nodes; i++) {
        output_number(&ctl->output, view->nodes[i].id);
        output_number(&ctl->output, before[i].leaders);
        output_number(&ctl->output, b->nodes[i].leaders);
        output_number(&ctl->output, before[i].replicas);
        output_number(&ctl->output, b->nodes[i].replicas);
        output_number(&ctl->output, before[i].bytes);
        output_number(&ctl->output, b->nodes[i].bytes);
    }
    output_change(&ctl->output, ctl->args.command->columns);
}

struct balance_moves {
    struct move *items;
    size_t n, copies; /* partitions that change; replicas that are copied */
    int64_t bytes;
    int64_t n_missing; /* replicas that a further plan has to move */
};

/* The partition, if its replicas or their order change. */
static void balance_put_move(struct ctl *ctl, const struct cluster_view *view,
                             const struct balance_partition *planned,
                             const struct metadata_response_partition *now,
                             struct balance_moves *moves)
{
    struct move *move = &moves->items[moves->n];
    size_t copies = 0;
    bool is_same = true;
    move->nodes =
        arena_zalloc_array(&ctl->admin.arena, (size_t)planned->n_nodes, sizeof *move->nodes);
    for (int32_t i = 0; i < planned->n_nodes; i++) {
        move->nodes[i] = view->nodes[planned->nodes[i]].id;
        is_same = is_same && move->nodes[i] == now->replica_nodes[i];
        copies += !ids_have(now->replica_nodes, now->n_replica_nodes, move->nodes[i]);
    }
    if (is_same) {
        return;
    }
    /* The names outlive the responses. */
    move->topic = arena_text(&ctl->admin.arena, text_of(view->topics.items[planned->topic].name));
    move->partition = now->partition_index;
    move->n_nodes = planned->n_nodes;
    move->now = now;
    moves->n++;
    move->bytes = (int64_t)copies * planned->bytes;
    moves->copies += copies;
    moves->bytes += move->bytes;
    if (moves->n > BALANCE_SHOWN && !ctl->output.json && !args_has(&ctl->args, FLAG_ALL)) {
        return;
    }
    output_text(&ctl->output, move->topic);
    output_number(&ctl->output, move->partition);
    output_ids(&ctl->output, now->replica_nodes, now->n_replica_nodes);
    output_ids(&ctl->output, move->nodes, move->n_nodes);
    output_number(&ctl->output, (int64_t)copies * planned->bytes);
}

/* ---- the command ------------------------------------------------------------------------------*/

/* Makes the plan, and shows it. */
static void balance_show(struct ctl *ctl, const struct cluster_view *view, int64_t max_bytes,
                         struct balance_moves *moves)
{
    struct balance b = { .max_bytes = max_bytes };
    balance_take_nodes(ctl, view, &b);
    balance_take_partitions(ctl, view, &b);
    balance_count(&b);
    const struct balance_node *before =
        arena_dup(&ctl->admin.arena, b.nodes, b.n_nodes * sizeof *b.nodes);
    balance_plan(&b);
    moves->n_missing = b.n_missing;
    balance_put_nodes(ctl, view, &b, before);
    moves->items = ctl_items(ctl, b.n_partitions, move);
    const struct balance_partition *planned = b.partitions;
    for (size_t i = 0; i < view->topics.n; i++) {
        const struct metadata_response_topic *topic = view->topics.items[i].metadata;
        for (int32_t k = 0; k < topic->n_partitions; k++, planned++) {
            balance_put_move(ctl, view, planned, &topic->partitions[k], moves);
        }
    }
}

void run_balance(struct ctl *ctl)
{
    const char *given = args_value(&ctl->args, FLAG_MAX_BYTES);
    int64_t max_bytes = INT64_MAX;
    struct moves_pace pace = { .all_at_once = false };
    struct balance_moves moves = { .n = 0 };
    struct cluster_view view;
    struct buf size = { 0 };
    if (given != NULL && !units_parse_bytes(text_of(given), &max_bytes)) {
        ctl_fail(ctl, CTL_USAGE, "--max-bytes %s: not a size, as in 100G", given);
        return;
    }
    if (!moves_read_rate(ctl, &pace.rate) || !cluster_view_collect(&ctl->admin, &view)) {
        return;
    }
    topics_measure(&ctl->admin, &view.topics);
    balance_show(ctl, &view, max_bytes, &moves);
    if (moves.n == 0) {
        ctl_flush(ctl);
        ctl_note(ctl, "Nothing to move: each node that is online has its share.");
        return;
    }
    units_put_bytes(moves.bytes, &size);
    if (!ctl->output.json) {
        output_flush(&ctl->output);
        if (moves.n > BALANCE_SHOWN && !args_has(&ctl->args, FLAG_ALL)) {
            buf_printf(&ctl->shell.out, "… and %zu more; --all shows them\n",
                       moves.n - BALANCE_SHOWN);
        }
        buf_printf(&ctl->shell.out, "\n%zu partitions change; %zu replicas are copied (%.*s).\n",
                   moves.n, moves.copies, (int)size.len, (char *)size.data);
        if (moves.n_missing > 0 && moves.copies > 0) {
            buf_printf(&ctl->shell.out,
                       "This is part 1 of about %zu: run the command again afterwards.\n",
                       1 + ((size_t)moves.n_missing + moves.copies - 1) / moves.copies);
        }
    }
    kept_space_note_moves(ctl, &view.topics, moves.items, moves.n);
    if (ctl_confirm(ctl, "change these %zu partitions, and copy %zu replicas (%.*s)", moves.n,
                    moves.copies, (int)size.len, (char *)size.data)) {
        ctl_flush(ctl);
        moves_run(ctl, moves.items, moves.n, &pace);
        if (ctl->shell.code == CTL_OK) {
            moves_elect(&ctl->admin, moves.items, moves.n);
        }
    }
    buf_release(&size);
}
