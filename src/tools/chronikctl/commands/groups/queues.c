/* chronikctl queue list and describe: the records of share groups, by state.
 *
 * Start offsets and lag come from the group's coordinator. The other figures are known only to the
 * leader of each partition; they are unknown if no member has fetched from the partition lately.
 * Older releases have these figures only among their metrics. */
#include "tools/admin/cluster_view.h"
#include "tools/admin/groups.h"
#include "tools/admin/requests.h"
#include "tools/chronikctl/commands/cluster/page.h"

#include <errno.h>

#define QUEUE_COUNT(field) offsetof(struct describe_usage_response_counts, field)

/* In the order of the columns, which begin with the lag. */
static const struct {
    size_t at;          /* in a response to DescribeUsage */
    const char *sample; /* begins a line of the metrics */
} QUEUE_METRICS[] = {
    { QUEUE_COUNT(waiting), "chronikd_share_waiting_records{" },
    { QUEUE_COUNT(acquired), "chronikd_share_acquired_records{" },
    { QUEUE_COUNT(released), "chronikd_share_released_records_total{" },
    { QUEUE_COUNT(archived), "chronikd_share_archived_records_total{" },
    { QUEUE_COUNT(dead_letters), "chronikd_share_dead_letter_records_total{" },
    { QUEUE_COUNT(accepted), "chronikd_share_accepted_records_total{" },
    { QUEUE_COUNT(delayed), "chronikd_share_delayed_records{" },
    { QUEUE_COUNT(backing_off), "chronikd_share_backoff_records{" },
};

enum { QUEUE_START_AT = 6 }; /* `queue describe` has the start offset before this metric */

struct queue_partition {
    int64_t values[countof(QUEUE_METRICS)];
    bool has_metrics;
};

struct queues {
    struct cluster_view view;
    struct groups groups;
    struct queue_partition **partitions; /* of each group, one for each of its start offsets */
};

/* Cuts the next label off `name="value",…}`, and returns its value without escapes. */
static struct text queue_cut_label(struct ctl *ctl, struct text *labels)
{
    size_t at = 0, len = 0;
    text_cut(labels, '"');
    char *value = arena_alloc(&ctl->admin.arena, labels->len + 1);
    for (; at < labels->len && labels->data[at] != '"'; at++) {
        bool is_escaped = labels->data[at] == '\\' && at + 1 < labels->len;
        at += is_escaped;
        value[len++] = is_escaped && labels->data[at] == 'n' ? '\n' : labels->data[at];
    }
    *labels = at < labels->len ? text_part(labels->data + at + 1, labels->len - at - 1) : TEXT_NULL;
    return text_part(value, len);
}

/* Takes a sample with the labels group, topic and partition, in that order. */
static void queue_take_sample(struct ctl *ctl, struct queues *queues, size_t metric,
                              struct text line)
{
    const struct group *group = groups_get(&queues->groups, queue_cut_label(ctl, &line));
    struct text topic = queue_cut_label(ctl, &line), number = queue_cut_label(ctl, &line);
    int64_t partition, value;
    text_cut(&line, ' ');
    if (group == NULL || !text_to_i64(number, &partition) || !text_to_i64(line, &value)) {
        return;
    }
    const struct group_commit *start = group_committed(group, topic, (int32_t)partition);
    if (start != NULL) {
        struct queue_partition *p = queues->partitions[group - queues->groups.items];
        p[start - group->commits].values[metric] = value;
        p[start - group->commits].has_metrics = true;
    }
}

static void queue_read_metrics(struct ctl *ctl, struct queues *queues, const struct node_view *node)
{
    struct page pages[NODE_PAGE_COUNT];
    page_read_node(ctl, &queues->view, node, pages);
    const struct page page = pages[NODE_PAGE_METRICS];
    if (page.problem != NULL) {
        ctl_note(ctl, "node %d: only the lag is known without its metrics: %s", node->id,
                 page.problem);
    }
    for (struct text rest = page.body; rest.len > 0;) {
        struct text line = text_cut(&rest, '\n');
        for (size_t i = 0; i < countof(QUEUE_METRICS); i++) {
            if (text_starts_with(line, QUEUE_METRICS[i].sample)) {
                queue_take_sample(ctl, queues, i, line);
            }
        }
    }
}

/* Returns false if the node is too old for DescribeUsage. */
static bool queue_read_usage(struct ctl *ctl, struct queues *queues, int32_t node)
{
    struct buf led = { 0 }, places = { 0 };
    for (size_t i = 0; i < queues->groups.n; i++) {
        const struct group *group = &queues->groups.items[i];
        for (int32_t k = 0; k < group->n_commits; k++) {
            const struct describe_usage_request_partition asked = { group->commits[k].topic,
                                                                    group->commits[k].partition,
                                                                    group->id };
            const struct topic *topic = topics_find(&queues->view.topics, asked.topic);
            struct queue_partition *place = &queues->partitions[i][k];
            if (topic != NULL && asked.partition >= 0 &&
                asked.partition < topic->metadata->n_partitions &&
                topic->metadata->partitions[asked.partition].leader_id == node) {
                buf_put(&led, &asked, sizeof asked);
                buf_put(&places, &place, sizeof place);
            }
        }
    }
    const struct client_call *call = admin_begin_describe_usage(&ctl->admin, node, &led);
    const struct describe_usage_response *response = admin_try(&ctl->admin, call);
    struct queue_partition **to = (struct queue_partition **)places.data;
    size_t n = response != NULL ? min_u64((size_t)response->n_usages, places.len / sizeof *to) : 0;
    for (size_t i = 0; to != NULL && i < n; i++) {
        to[i]->has_metrics = response->usages[i].records != NULL;
        for (size_t k = 0; to[i]->has_metrics && k < countof(QUEUE_METRICS); k++) {
            memcpy(&to[i]->values[k],
                   (const char *)response->usages[i].records + QUEUE_METRICS[k].at,
                   sizeof(int64_t));
        }
    }
    buf_release(&places);
    if (response == NULL && call->error != -EPROTONOSUPPORT) {
        ctl_note(ctl, "node %d: only the lag is known: %s", node, client_call_error_text(call));
    }
    return call->error != -EPROTONOSUPPORT;
}

/* Reads the share groups that the command line names. Returns false if there is none. */
static bool queue_read(struct ctl *ctl, struct queues *queues)
{
    struct groups *groups = &queues->groups;
    size_t n = 0;
    if (!cluster_view_collect(&ctl->admin, &queues->view)) {
        return false;
    }
    groups_list(&ctl->admin, queues->view.topics.metadata,
                groups); /* of the brokers that respond */
    for (size_t i = 0; i < groups->n; i++) {
        groups->items[n] = groups->items[i];
        n += group_is_share(&groups->items[i]) && ctl_is_named(ctl, groups->items[i].id);
    }
    groups->n = n;
    groups_read(&ctl->admin, &queues->view.topics, groups);
    groups_measure(&ctl->admin, &queues->view.topics, groups);
    queues->partitions = arena_zalloc_array(&ctl->admin.arena, n, sizeof *queues->partitions);
    for (size_t i = 0; i < n; i++) {
        queues->partitions[i] = ctl_items(ctl, groups->items[i].n_commits, queue_partition);
    }
    for (size_t i = 0; n > 0 && queues->view.level >= 0 && i < queues->view.n_nodes; i++) {
        const struct node_view *node = &queues->view.nodes[i];
        if (node->leads > 0 && !node->is_offline && node->error == 0 &&
            !queue_read_usage(ctl, queues, node->id)) {
            queue_read_metrics(ctl, queues, node);
        }
    }
    return n > 0;
}

/* Adds the sums over `n` partitions of a group. Without members, whatever is left is waiting. */
static void queue_put_figures(struct ctl *ctl, const struct queues *queues, size_t group_at,
                              int32_t first, int32_t n, bool has_start)
{
    const struct group *group = &queues->groups.items[group_at];
    int64_t lag = 0, sums[countof(QUEUE_METRICS)] = { 0 };
    for (int32_t i = first; i < first + n; i++) {
        const struct queue_partition *p = &queues->partitions[group_at][i];
        int64_t own = group_partition_lag(&queues->view.topics, &group->commits[i]);
        lag = own < 0 || lag < 0 ? -1 : lag + own;
        for (size_t k = 0; k < countof(sums); k++) {
            int64_t idle = k == 0 ? own : k == 1 ? 0 : -1;
            int64_t value = p->has_metrics ? p->values[k] : group->n_members == 0 ? idle : -1;
            sums[k] = value < 0 || sums[k] < 0 ? -1 : sums[k] + value;
        }
    }
    output_number(&ctl->output, lag);
    for (size_t k = 0; k < countof(sums); k++) {
        if (has_start && k == QUEUE_START_AT) {
            output_number(&ctl->output, group->commits[first].offset);
        }
        output_number(&ctl->output, sums[k]);
    }
}

void run_queue_list(struct ctl *ctl)
{
    struct queues queues;
    bool has_groups = queue_read(ctl, &queues);
    for (size_t i = 0; has_groups && i < queues.groups.n; i++) {
        const struct group *group = &queues.groups.items[i];
        if (group->n_commits == 0) { /* no member has fetched yet */
            output_text(&ctl->output, group->id);
            output_text(&ctl->output, TEXT_NULL);
            for (size_t k = 0; k <= countof(QUEUE_METRICS); k++) {
                output_number(&ctl->output, -1);
            }
        }
        for (int32_t first = 0, end = 0; first < group->n_commits; first = end) {
            while (end < group->n_commits &&
                   text_equal(group->commits[end].topic, group->commits[first].topic)) {
                end++;
            }
            output_text(&ctl->output, group->id);
            output_text(&ctl->output, group->commits[first].topic);
            queue_put_figures(ctl, &queues, i, first, end - first, false);
        }
    }
}

void run_queue_describe(struct ctl *ctl)
{
    struct queues queues;
    if (!queue_read(ctl, &queues)) {
        if (ctl->shell.code == CTL_OK) {
            ctl_refused(ctl, "group", text_of(ctl->args.names[0]), KAFKA_GROUP_ID_NOT_FOUND,
                        text_of("there is no such share group"));
        }
        return;
    }
    for (size_t i = 0; i < queues.groups.n; i++) {
        const struct group *group = &queues.groups.items[i];
        if (group->n_commits == 0 && !ctl->output.json) {
            ctl_note(ctl, "%.*s has no start offsets: no member has fetched yet",
                     TEXT_ARG(group->id));
        }
        for (int32_t k = 0; k < group->n_commits; k++) {
            output_text(&ctl->output, group->commits[k].topic);
            output_number(&ctl->output, group->commits[k].partition);
            queue_put_figures(ctl, &queues, i, k, 1, true);
            output_text(&ctl->output, group->id);
        }
    }
}
