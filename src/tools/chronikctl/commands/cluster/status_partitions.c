/* The checks of chronikctl status for the partitions: their leaders, replicas and placement. */
#include "status.h"

#include "tools/admin/leader_ranks.h"
#include "tools/chronikctl/commands/storage/kept_space.h"

/* The partitions that a check names. It begins zeroed. */
struct status_names {
    const char *items[STATUS_NAMED_MAX];
    size_t n_users; /* the first items, which are of the topics of users */
    size_t n;       /* also those that are not named */
};

static void status_name(struct status *s, struct status_names *names, const struct topic *topic,
                        const struct metadata_response_partition *p)
{
    size_t at = topic->metadata->is_internal ? names->n : names->n_users++;
    names->n++;
    if (at < STATUS_NAMED_MAX) {
        memmove(&names->items[at + 1], &names->items[at],
                (STATUS_NAMED_MAX - 1 - at) * sizeof *names->items);
        names->items[at] =
            arena_printf(&s->ctl->admin.arena, "%s-%d", topic->name, p->partition_index).data;
    }
}

/* Appends the text and the partitions to `what`, unless there is no partition. */
static void status_put_names(struct status *s, const char *text, const struct status_names *names)
{
    for (size_t i = 0; i < min_u64(names->n, STATUS_NAMED_MAX); i++) {
        buf_printf(&s->what, "%s%s%s", i > 0 ? "" : text, i > 0 ? ", " : ": ", names->items[i]);
    }
    if (names->n > STATUS_NAMED_MAX) {
        buf_printf(&s->what, " and %zu more", names->n - STATUS_NAMED_MAX);
    }
}

void status_name_led(struct status *s, int32_t node)
{
    struct status_names led = { 0 };
    for (size_t i = 0; i < s->view.topics.n; i++) {
        const struct topic *topic = &s->view.topics.items[i];
        for (int32_t k = 0; k < topic->metadata->n_partitions; k++) {
            const struct metadata_response_partition *p = &topic->metadata->partitions[k];
            if (p->leader_id == node) {
                status_name(s, &led, topic, p);
            }
        }
    }
    status_put_names(s, "; it leads", &led);
}

/* Names the offline nodes that have an eligible replica of a partition without a leader. */
static void status_name_awaited(struct status *s, const struct topics *leaderless)
{
    struct partition_details **details =
        topics_read_details(&s->ctl->admin, leaderless, TOPICS_PAGE);
    const char *before = "; waiting for node ";
    for (size_t n = 0; n < s->view.n_nodes; n++) {
        const struct node_view *node = &s->view.nodes[n];
        bool is_awaited = false;
        for (size_t i = 0; node->is_offline && i < leaderless->n; i++) {
            for (int32_t k = 0; k < leaderless->items[i].metadata->n_partitions; k++) {
                const struct describe_topic_partitions_response_partition *p =
                    details[i][k].eligible;
                for (int32_t r = 0; p != NULL && r < p->n_eligible_leader_replicas; r++) {
                    is_awaited |= p->leader_id < 0 && p->eligible_leader_replicas[r] == node->id;
                }
            }
        }
        if (is_awaited) {
            buf_printf(&s->what, "%s%d", before, node->id);
            before = ", ";
        }
    }
}

void status_check_leaders(struct status *s)
{
    struct status_names names = { 0 };
    int64_t all = 0;
    struct topics leaderless = { .items = ctl_items(s->ctl, s->view.topics.n, topic) };
    bool may_return = false;
    bool is_past = s->view.controller < 0; /* without a controller, leaders may be stale */
    for (size_t i = 0; i < s->view.topics.n; i++) {
        const struct topic *topic = &s->view.topics.items[i];
        size_t n_before = names.n;
        for (int32_t k = 0; k < topic->metadata->n_partitions; k++) {
            const struct metadata_response_partition *p = &topic->metadata->partitions[k];
            all++;
            if (p->leader_id < 0) {
                status_name(s, &names, topic, p);
                struct finding *f = status_find(s, PROBLEM_PARTITION_OFFLINE, -1);
                f->fact.topic = topic->metadata->name;
                f->fact.partition = p->partition_index;
                f->lacks_last_resort = p->n_offline_replicas >= p->n_replica_nodes;
                for (int32_t r = 0; r < p->n_replica_nodes; r++) {
                    may_return =
                        may_return || cluster_view_node(&s->view, p->replica_nodes[r])->is_offline;
                }
            }
        }
        if (names.n > n_before) {
            leaderless.items[leaderless.n++] = *topic;
        }
    }
    status_put_names(s, "partitions without a leader", &names);
    if (names.n == 0) {
        buf_printf(&s->what, all > 0 ? "none of %lld partitions%s" : "there are no partitions",
                   (long long)all, is_past ? " when there was a controller" : "");
    } else if (!may_return) {
        buf_printf(&s->what, "; no replica is known to be complete");
    } else if (!is_past) {
        status_name_awaited(s, &leaderless);
    }
    bool is_bad = names.n > 0;
    status_put(s, is_bad ? HEALTH_NO_LEADER : HEALTH_LEADERS_UNKNOWN, is_bad || is_past,
               (int64_t)names.n);
}

/* Adds the finding for the plan lower-min-isr. A change of the setting clears the eligible
 * replicas, which a partition without a leader needs for a clean election. */
static void status_find_lower_min_isr(struct status *s, const struct topic *topic,
                                      struct text setting)
{
    int32_t smallest = INT32_MAX;
    for (int32_t k = 0; k < topic->metadata->n_partitions; k++) {
        const struct metadata_response_partition *p = &topic->metadata->partitions[k];
        if (p->leader_id < 0 || p->n_isr_nodes == 0) {
            return;
        }
        smallest = (int32_t)min_i64(smallest, p->n_isr_nodes);
    }
    struct finding *f = status_find(s, PROBLEM_UNDER_MIN_ISR, -1);
    f->fact.topic = topic->metadata->name;
    f->fact.value = arena_printf(&s->ctl->admin.arena, "min.insync.replicas=%d", smallest);
    f->fact.basis = setting;
    f->lacks_last_resort = s->view.controller < 0;
}

void status_check_min_isr(struct status *s)
{
    struct topics lacking = { .items = ctl_items(s->ctl, s->view.topics.n, topic) };
    struct status_names names = { 0 };
    for (size_t i = 0; i < s->view.topics.n; i++) {
        const struct topic *topic = &s->view.topics.items[i];
        bool lacks = false;
        for (int32_t k = 0; k < topic->metadata->n_partitions; k++) {
            lacks = lacks ||
                    cluster_view_out_of_sync(&s->view, topic, &topic->metadata->partitions[k]) > 0;
        }
        if (lacks) {
            lacking.items[lacking.n++] = *topic;
        }
    }
    const struct text *settings = topics_setting(&s->ctl->admin, &lacking, "min.insync.replicas");
    for (size_t i = 0; settings != NULL && i < lacking.n; i++) {
        const struct topic *topic = &lacking.items[i];
        size_t n_before = names.n;
        int64_t wanted = 1;
        text_to_i64(settings[i], &wanted);
        for (int32_t k = 0; k < topic->metadata->n_partitions; k++) {
            const struct metadata_response_partition *p = &topic->metadata->partitions[k];
            if (p->n_isr_nodes < min_i64(wanted, p->n_replica_nodes)) {
                status_name(s, &names, topic, p);
            }
        }
        if (n_before == 0 && names.n > 0) {
            status_find(s, PROBLEM_UNDER_REPLICATED, -1)->advice = REMEDY_EMPTY;
        }
        if (names.n > n_before) {
            status_find_lower_min_isr(s, topic, settings[i]);
        }
    }
    status_put_names(s, "writes with acks=all are refused", &names);
    if (names.n == 0) {
        buf_printf(&s->what, "no partition");
    }
    status_put(s, HEALTH_UNDER_MIN_ISR, names.n > 0, (int64_t)names.n);
}

/* Returns true if every node that is active, or may become active, has a replica already. */
static bool status_lacks_spare_node(const struct cluster_view *view,
                                    const struct metadata_response_partition *p)
{
    for (const struct node_view *node = view->nodes; node < view->nodes + view->n_nodes; node++) {
        if (!node->is_removed && !text_starts_with(node->duty, "draining") &&
            !ids_have(p->replica_nodes, p->n_replica_nodes, node->id)) {
            return false;
        }
    }
    return true;
}

/* Returns true if a replica of a removed node has no node to move to. */
static bool status_is_irreplaceable(const struct cluster_view *view, int32_t removed)
{
    for (size_t i = 0; i < view->topics.n; i++) {
        const struct topic *topic = &view->topics.items[i];
        for (int32_t k = 0; k < topic->metadata->n_partitions; k++) {
            const struct metadata_response_partition *p = &topic->metadata->partitions[k];
            if (ids_have(p->replica_nodes, p->n_replica_nodes, removed) &&
                cluster_view_reassignment(view, topic, k) == NULL &&
                status_lacks_spare_node(view, p)) {
                return true;
            }
        }
    }
    return false;
}

/* Returns true if a partition whose ISR lacks the node has a leader that responds. */
static bool status_can_catch_up(const struct cluster_view *view, int32_t node)
{
    for (size_t i = 0; i < view->topics.n; i++) {
        const struct metadata_response_topic *topic = view->topics.items[i].metadata;
        for (int32_t k = 0; k < topic->n_partitions; k++) {
            const struct metadata_response_partition *p = &topic->partitions[k];
            const struct node_view *leader = cluster_view_node(view, p->leader_id);
            if (leader != NULL && !leader->is_offline && leader->error == 0 &&
                ids_have(p->replica_nodes, p->n_replica_nodes, node) &&
                !ids_have(p->isr_nodes, p->n_isr_nodes, node)) {
                return true;
            }
        }
    }
    return false;
}

/* Hidden records prolong the `n` copies, although no size includes these records. */
static void status_name_hidden(struct status *s, int64_t n)
{
    const char *hidden = n > 0 ? kept_space_of_replicas(s->ctl, &s->view.topics, -1) : NULL;
    if (hidden != NULL) {
        buf_printf(&s->what, "; %s", hidden);
    }
}

void status_check_replicas(struct status *s)
{
    int64_t n = 0;
    bool needs_node = false;
    size_t n_remaining = 0;
    for (size_t i = 0; i < s->view.n_nodes; i++) {
        const struct node_view *node = &s->view.nodes[i];
        n_remaining += !node->is_removed;
        if (node->lacks > 0) {
            struct finding *f = status_find(s, PROBLEM_UNDER_REPLICATED, node->id);
            f->advice = REMEDY_EMPTY;
            buf_printf(&s->what, "%s%d replica%s on node %d, which ", n > 0 ? "; " : "",
                       node->lacks, node->lacks == 1 ? "" : "s", node->id);
            if (node->is_offline) {
                buf_printf(&s->what, node->is_removed ? "was removed" : "is offline");
            } else if (node->disk_error != KAFKA_NONE) {
                buf_printf(&s->what, "has a failed disk");
            } else if (status_report_has(&s->reports[i], PROBLEM_FALLING_BEHIND, -1)) {
                buf_printf(&s->what, "is falling further behind");
            } else if (node->is_set_aside) {
                buf_printf(&s->what, "is set aside");
            } else if (node->error != 0) {
                buf_printf(&s->what, "is unreachable");
            } else if (s->view.controller < 0) {
                buf_printf(&s->what, "waits for a controller");
            } else if (!status_can_catch_up(&s->view, node->id)) {
                buf_printf(&s->what, "waits for a leader");
            } else {
                buf_printf(&s->what, "is catching up");
                f->advice.text = TEXT_NULL;
            }
            if (!node->is_offline && node->behind > 0) {
                buf_printf(&s->what, ": lag %lld", (long long)node->behind);
            }
            needs_node |= node->is_removed && status_is_irreplaceable(&s->view, node->id);
            n += node->lacks;
        }
    }
    if (n == 0) {
        buf_printf(&s->what, "all replicas are in sync");
    }
    if (needs_node) {
        /* Other checks give a cluster of two nodes this advice too, which is then printed once. */
        struct finding *f = status_find(s, PROBLEM_TOO_FEW_NODES, -1);
        if (n_remaining == 2) {
            f->advice = ADVISE(ADVICE_ADD_NODES, &s->ctl->admin.arena, .end = 3);
        }
        buf_printf(&s->what, "; no other node can take them");
    }
    status_name_hidden(s, n);
    status_put(s, HEALTH_UNDER_REPLICATED, n > 0, n);
}

void status_check_moves(struct status *s)
{
    int64_t n = 0;
    if (s->view.moves == NULL) {
        return;
    }
    for (int32_t i = 0; i < s->view.moves->n_topics; i++) {
        n += s->view.moves->topics[i].n_partitions;
    }
    buf_printf(&s->what, n > 0 ? "%lld partition%s: chronikctl partition list" : "no partition",
               (long long)n, n == 1 ? "" : "s");
    status_name_hidden(s, n);
    status_put(s, HEALTH_REASSIGNING, n > 0, n);
}

/* Compares preferred leaders, since others return to their nodes by themselves. A node without any
 * replica has its note already. Leader racks excuse a difference between racks. */
void status_check_balance(struct status *s)
{
    enum { SLACK = 8 }; /* partitions */
    if (s->is_bad) {
        return;
    }
    const struct leader_counts counts = leader_ranks_count(&s->ctl->admin, &s->view);
    const struct node_view *nodes = s->view.nodes;
    const int32_t *n = counts.preferred;
    size_t most = 0, least = 0;
    for (size_t i = 0; i < s->view.n_nodes; i++) {
        for (size_t k = 0; k < s->view.n_nodes && text_is(nodes[i].duty, "active"); k++) {
            int32_t excused = text_equal(nodes[i].rack, nodes[k].rack) ? 0 : counts.by_rack[i];
            if (text_is(nodes[k].duty, "active") && nodes[k].holds > 0 &&
                n[i] - excused > 2 * n[k] + SLACK && n[i] - n[k] > n[most] - n[least]) {
                most = i;
                least = k;
            }
        }
    }
    if (counts.n_outside > 0) {
        buf_printf(&s->what, "%d partition%s no replica in a leader rack, for example in topic %s",
                   counts.n_outside, counts.n_outside == 1 ? " has" : "s have",
                   counts.outside->name);
        status_advise(s, advice_of(ADVICE_CORRECT_RACKS, &s->ctl->admin.arena));
        status_put(s, HEALTH_UNBALANCED, true, counts.n_outside);
    } else if (most != least) {
        buf_printf(&s->what, "node %d is the preferred leader of %d partitions, node %d of %d",
                   nodes[most].id, n[most], nodes[least].id, n[least]);
        status_advise(s, advice_of(ADVICE_BALANCE, &s->ctl->admin.arena));
        status_put(s, HEALTH_UNBALANCED, true, n[most] - n[least]);
    }
}
