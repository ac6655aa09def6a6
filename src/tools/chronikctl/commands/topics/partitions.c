/* chronikctl partition: unhealthy partitions, reassignments and leader elections. */
#include "tools/chronikctl/commands/storage/kept_space.h"
#include "tools/admin/moves.h"
#include "tools/admin/cluster_view.h"
#include "tools/admin/leader_ranks.h"
#include "reassign.h"
#include "tools/admin/requests.h"

/* ---- list -------------------------------------------------------------------------------------*/

static void partition_put_state(const struct cluster_view *view, const struct topic *topic,
                                const struct metadata_response_partition *p, struct buf *out)
{
    const struct list_partition_reassignments_response_partition *move =
        cluster_view_reassignment(view, topic, p->partition_index);
    if (p->leader_id < 0) {
        buf_printf(out, "no leader; ");
    }
    if (move != NULL) {
        buf_printf(out, "reassigned; ");
    }
    for (int32_t i = 0; i < p->n_replica_nodes; i++) {
        const struct node_view *node = cluster_view_node(view, p->replica_nodes[i]);
        if (ids_have(p->isr_nodes, p->n_isr_nodes, node->id)) {
            continue;
        }
        buf_printf(out, "node %d ", node->id);
        if (node->is_offline) {
            buf_printf(out, "is offline; ");
        } else {
            buf_printf(out, "is catching up; ");
        }
    }
    out->len -= out->len > 2 ? 2 : 0;
}

void run_partition_list(struct ctl *ctl)
{
    struct cluster_view view;
    struct topics wanted;
    struct output *output = &ctl->output;
    if (!topics_read(&ctl->admin, ctl_names(ctl), &wanted) ||
        !cluster_view_collect(&ctl->admin, &view)) {
        return;
    }
    for (size_t i = 0; i < view.topics.n; i++) {
        const struct topic *topic = &view.topics.items[i];
        if (topics_find(&wanted, text_of(topic->name)) == NULL) {
            continue;
        }
        for (int32_t k = 0; k < topic->metadata->n_partitions; k++) {
            const struct metadata_response_partition *p = &topic->metadata->partitions[k];
            struct buf state = { 0 };
            partition_put_state(&view, topic, p, &state);
            if (state.len > 0 || args_has(&ctl->args, FLAG_ALL)) {
                output_text(output, text_of(topic->name));
                output_number(output, p->partition_index);
                output_number(output, p->leader_id);
                output_ids(output, p->replica_nodes, p->n_replica_nodes);
                output_ids(output, p->isr_nodes, p->n_isr_nodes);
                output_text(output, state.len > 0 ? text_part((char *)state.data, state.len)
                                                  : text_of("ok"));
            }
            buf_release(&state);
        }
    }
    if (output_count(output) == 0 && !output->json && !args_has(&ctl->args, FLAG_ALL) &&
        ctl->shell.code == CTL_OK) {
        ctl_note(ctl, "(none is offline, under-replicated or moving; --all lists every partition)");
        ctl->shell.has_printed = true;
    }
}

/* ---- move -------------------------------------------------------------------------------------*/

/* "2,3,1" */
static bool partition_read_nodes(struct ctl *ctl, struct text list, struct move *move)
{
    move->nodes = arena_zalloc_array(&ctl->admin.arena, list.len + 1, sizeof *move->nodes);
    while (list.data != NULL) {
        int64_t id;
        if (!text_to_i64(text_cut(&list, ','), &id) || id < 0 || id > INT32_MAX) {
            return false;
        }
        move->nodes[move->n_nodes++] = (int32_t)id;
    }
    return true;
}

/* Parses the moves of the command line; NULL after reporting a wrong one. */
static struct move *partition_moves(struct ctl *ctl)
{
    const struct args *args = &ctl->args;
    bool cancels = args_has(args, FLAG_CANCEL);
    struct move *moves = ctl_items(ctl, args->n_names, move);
    for (size_t i = 0; i < args->n_names; i++) {
        struct text nodes;
        bool ok = partition_read(args->names[i], &moves[i].topic, &moves[i].partition, &nodes) &&
                  (nodes.data == NULL) == cancels;
        moves[i].n_nodes = cancels ? -1 : 0;
        if (!ok || (!cancels && !partition_read_nodes(ctl, nodes, &moves[i]))) {
            ctl_fail(ctl, CTL_USAGE, "'%s' has to be %s", args->names[i],
                     cancels ? "TOPIC-N" : "TOPIC-N=NODE,NODE,...");
            return NULL;
        }
    }
    moves_sort(moves, args->n_names);
    return moves;
}

/* Returns false, after reporting it, if a target node does not exist, so that --plan finds this
 * error, too. Older clusters do not list offline nodes: there the controller decides. */
static bool partition_check_nodes(struct ctl *ctl, const struct move *moves, size_t n)
{
    const struct describe_cluster_response *cluster =
        admin_try(&ctl->admin, admin_begin_describe_cluster(&ctl->admin, true));
    if (cluster == NULL || cluster->error != KAFKA_NONE) {
        return true;
    }
    int32_t *known =
        arena_zalloc_array(&ctl->admin.arena, (size_t)cluster->n_brokers, sizeof *known);
    for (int32_t i = 0; i < cluster->n_brokers; i++) {
        known[i] = cluster->brokers[i].broker_id;
    }
    bool ok = true;
    for (size_t i = 0; i < n; i++) {
        for (int32_t k = 0; k < moves[i].n_nodes; k++) {
            if (!ids_have(known, cluster->n_brokers, moves[i].nodes[k])) {
                ctl_refused(ctl, "partition",
                            arena_printf(&ctl->admin.arena, "%.*s-%d", TEXT_ARG(moves[i].topic),
                                         moves[i].partition),
                            KAFKA_INVALID_REPLICA_ASSIGNMENT,
                            arena_printf(&ctl->admin.arena,
                                         "there is no node %d; see chronikctl node list",
                                         moves[i].nodes[k]));
                ok = false;
            }
        }
    }
    return ok;
}

/* Makes the partitions that are being reassigned the names of the command line. */
static void partition_name_reassigning(struct ctl *ctl)
{
    const struct list_partition_reassignments_response *response =
        admin_finish(&ctl->admin, admin_begin_list_reassignments(&ctl->admin));
    struct buf names = { 0 };
    if (response != NULL && response->error != KAFKA_NONE) {
        ctl_refused(ctl, "cluster", text_of("reassignments"), response->error,
                    response->error_message);
    }
    for (int32_t i = 0; response != NULL && i < response->n_topics; i++) {
        for (int32_t k = 0; k < response->topics[i].n_partitions; k++) {
            const char *name =
                arena_printf(&ctl->shell.line, "%.*s-%d", TEXT_ARG(response->topics[i].name),
                             response->topics[i].partitions[k].partition_index)
                    .data;
            buf_put(&names, &name, sizeof name);
        }
    }
    ctl->args.names = names.len > 0 ? arena_dup(&ctl->shell.line, names.data, names.len) : NULL;
    ctl->args.n_names = names.len / sizeof *ctl->args.names;
    buf_release(&names);
}

void run_partition_move(struct ctl *ctl)
{
    if (ctl->args.n_names == 0 && args_has(&ctl->args, FLAG_CANCEL)) {
        partition_name_reassigning(ctl);
    } else if (ctl->args.n_names == 0) {
        ctl_fail(ctl, CTL_USAGE, "TOPIC-N=NODES is missing, as in orders-0=2,3,1");
    }
    if (ctl->args.n_names == 0) {
        return;
    }
    size_t n = ctl->args.n_names;
    struct move *moves = partition_moves(ctl);
    struct moves_pace pace = { .all_at_once = true };
    struct topics topics;
    if (moves == NULL || !moves_read_rate(ctl, &pace.rate) ||
        !topics_read_all(&ctl->admin, &topics) || !moves_find(&ctl->admin, &topics, moves, n) ||
        !partition_check_nodes(ctl, moves, n)) {
        return;
    }
    moves_put(ctl, moves, n);
    kept_space_note_moves(ctl, &topics, moves, n);
    if (!ctl_confirm(ctl, args_has(&ctl->args, FLAG_CANCEL) ? "cancel these reassignments"
                                                            : "reassign these partitions")) {
        return;
    }
    if (args_has(&ctl->args, FLAG_WAIT) || pace.rate > 0) {
        ctl_flush(ctl);
        moves_run(ctl, moves, n, &pace);
    } else {
        moves_begin(&ctl->admin, moves, n);
    }
}

/* ---- elect ------------------------------------------------------------------------------------*/

/* Parses the names, and keeps the partitions of a topic together. Returns false after reporting a
 * wrong name. */
static bool partition_read_elected(struct ctl *ctl, struct admin_partition *named)
{
    for (size_t i = 0; i < ctl->args.n_names; i++) {
        struct admin_partition p;
        struct text rest;
        if (!partition_read(ctl->args.names[i], &p.topic, &p.partition, &rest) ||
            rest.data != NULL) {
            ctl_fail(ctl, CTL_USAGE, "'%s' has to be TOPIC-N", ctl->args.names[i]);
            return false;
        }
        size_t at = i;
        for (size_t k = 0; k < i; k++) {
            at = text_equal(named[k].topic, p.topic) ? k + 1 : at;
        }
        memmove(named + at + 1, named + at, (i - at) * sizeof p);
        named[at] = p;
    }
    return true;
}

static void partition_put_elected(struct ctl *ctl, const struct topics *topics, struct text name,
                                  const struct elect_leaders_response_partition *p)
{
    const struct topic *topic = topics_find(topics, name);
    bool is_there =
        topic != NULL && p->partition_id >= 0 && p->partition_id < topic->metadata->n_partitions;
    if (p->error != KAFKA_NONE && p->error != KAFKA_ELECTION_NOT_NEEDED) {
        ctl_refused(ctl, "partition",
                    arena_printf(&ctl->admin.arena, "%.*s-%d", TEXT_ARG(name), p->partition_id),
                    p->error, p->error_message);
        return;
    }
    output_text(&ctl->output, name);
    output_number(&ctl->output, p->partition_id);
    output_number(&ctl->output,
                  is_there ? topic->metadata->partitions[p->partition_id].leader_id : -1);
}

/* ElectLeaders has no dry run. The plan lists the partitions that an election would concern: with
 * the preferred leader, or for an unclean election with no leader known. */
static void partition_plan_election(struct ctl *ctl, const struct admin_partition *named, int32_t n,
                                    bool is_unclean)
{
    struct cluster_view view;
    if (!cluster_view_collect(&ctl->admin, &view)) {
        return;
    }
    const uint8_t **ranks = leader_ranks_read(&ctl->admin, &view);
    for (size_t i = 0; i < view.topics.n; i++) {
        const struct topic *topic = &view.topics.items[i];
        for (int32_t k = 0; k < topic->metadata->n_partitions; k++) {
            const struct metadata_response_partition *p = &topic->metadata->partitions[k];
            int32_t preferred = leader_ranks_elect(&view, ranks[i], topic, p);
            bool is_named = n < 0;
            for (int32_t t = 0; t < n && !is_named; t++) {
                is_named = text_is(named[t].topic, topic->name) && named[t].partition == k;
            }
            if (is_named && (is_unclean ? p->leader_id < 0 : p->leader_id != preferred)) {
                output_text(&ctl->output, topic->metadata->name);
                output_number(&ctl->output, k);
                output_number(&ctl->output, is_unclean ? -1 : preferred);
            }
        }
    }
}

void run_partition_elect(struct ctl *ctl)
{
    struct topics topics;
    struct admin_partition *named = ctl_items(ctl, ctl->args.n_names, admin_partition);
    int32_t n = ctl->args.n_names > 0 ? (int32_t)ctl->args.n_names : -1; /* all */
    bool is_unclean = args_has(&ctl->args, FLAG_UNCLEAN);
    if (!partition_read_elected(ctl, named)) {
        return;
    }
    if (args_has(&ctl->args, FLAG_PLAN)) {
        partition_plan_election(ctl, named, n, is_unclean);
        return;
    }
    if (is_unclean && !ctl_confirm(ctl, "elect leaders that may lack acknowledged records")) {
        return;
    }
    const struct elect_leaders_response *response =
        admin_finish(&ctl->admin, admin_begin_elect_leaders(&ctl->admin, named, n, is_unclean));
    if (response == NULL || !topics_read_all(&ctl->admin, &topics)) {
        return;
    }
    if (response->error != KAFKA_NONE) {
        ctl_refused(ctl, "partition", text_of("all"), response->error, TEXT_NULL);
    }
    for (int32_t i = 0; i < response->n_replica_election_results; i++) {
        const struct elect_leaders_response_topic *topic = &response->replica_election_results[i];
        for (int32_t k = 0; k < topic->n_partition_results; k++) {
            partition_put_elected(ctl, &topics, topic->name, &topic->partition_results[k]);
        }
    }
}
