/* Takes the samples of chronikctl top. Rates of topics and groups are differences of offsets, and
 * work with any broker; those of nodes and clients come from DescribeConnections. */
#include "top_sample.h"

#include "clients.h"
#include "tools/admin/cluster_view.h"
#include "tools/admin/groups.h"
#include "tools/shell/units.h"
#include "cluster.h"

static const struct column TOP_NODE_COLUMNS[] = {
    { "node", "", COLUMN_KIND_NUMBER, false },
    { "state", "", COLUMN_KIND_TEXT, false },
    { "in_s", "", COLUMN_KIND_BYTES, false },
    { "out_s", "", COLUMN_KIND_BYTES, false },
    { "requests_s", "", COLUMN_KIND_NUMBER, false },
    { "connections", "", COLUMN_KIND_NUMBER, false },
    { "leaders", "", COLUMN_KIND_NUMBER, false },
    { "free", "", COLUMN_KIND_BYTES, false },
    { "replicas", "", COLUMN_KIND_NUMBER, false },
    { "address", "", COLUMN_KIND_TEXT, false },
    { NULL, NULL, 0, false },
};

static const struct column TOP_TOPIC_COLUMNS[] = {
    { "topic", "", COLUMN_KIND_TEXT, false },
    { "written_s", "", COLUMN_KIND_BYTES, false },
    { "records_s", "", COLUMN_KIND_NUMBER, false },
    { "size", "", COLUMN_KIND_BYTES, false },
    { "records", "", COLUMN_KIND_NUMBER, false },
    { "partitions", "", COLUMN_KIND_NUMBER, false },
    { NULL, NULL, 0, false },
};

static const struct column TOP_GROUP_COLUMNS[] = {
    { "group", "", COLUMN_KIND_TEXT, false },
    { "lag", "", COLUMN_KIND_NUMBER, false },
    { "records_s", "", COLUMN_KIND_NUMBER, false },
    { "members", "", COLUMN_KIND_NUMBER, false },
    { "state", "", COLUMN_KIND_TEXT, false },
    { "type", "", COLUMN_KIND_TEXT, false },
    { NULL, NULL, 0, false },
};

const struct column *top_columns(enum top_table table)
{
    return table == TOP_NODES    ? TOP_NODE_COLUMNS
           : table == TOP_TOPICS ? TOP_TOPIC_COLUMNS
           : table == TOP_GROUPS ? TOP_GROUP_COLUMNS
                                 : command_find("client", "list")->columns;
}

/* ---- rates ------------------------------------------------------------------------------------*/

static int top_compare_counters(const void *a, const void *b)
{
    return text_compare(((const struct top_counter *)a)->name,
                        ((const struct top_counter *)b)->name);
}

/* The earlier counter of the same name; NULL unless both are known. */
static const struct top_counter *top_earlier(const struct top_counter *now,
                                             const struct top_counter *earlier, size_t n)
{
    const struct top_counter *found =
        n > 0 ? bsearch(now, earlier, n, sizeof *now, top_compare_counters) : NULL;
    return found != NULL && found->offsets >= 0 && now->offsets >= 0 ? found : NULL;
}

static int64_t top_rate(int64_t difference, const struct top_sample *now,
                        const struct top_sample *old)
{
    return units_round((double)max_i64(difference, 0) * 1e9 / (double)(now->at_ns - old->at_ns));
}

/* ---- the tables -------------------------------------------------------------------------------*/

static void top_put_nodes(struct ctl *ctl, const struct cluster_view *view,
                          const struct clients *clients, struct output *output)
{
    for (const struct node_view *node = view->nodes; node < view->nodes + view->n_nodes; node++) {
        double in = 0, out = 0, requests = 0;
        int64_t n = 0;
        for (size_t i = 0; i < clients->n; i++) {
            if (clients->items[i].node == node->id) {
                in += clients->items[i].connection->bytes_in_per_s;
                out += clients->items[i].connection->bytes_out_per_s;
                requests += clients->items[i].connection->requests_per_s;
                n++;
            }
        }
        output_number(output, node->id);
        output_text(output, cluster_view_word(output, cluster_view_state(node)));
        output_number(output, n > 0 ? units_round(in) : -1); /* top itself is connected */
        output_number(output, n > 0 ? units_round(out) : -1);
        output_number(output, n > 0 ? units_round(requests) : -1);
        output_number(output, n > 0 ? n : -1);
        output_number(output, node->leads);
        output_number(output, node->free);
        output_number(output, node->holds);
        output_text(output, node->host.data != NULL ? arena_printf(&ctl->admin.arena, "%.*s:%d",
                                                                   TEXT_ARG(node->host), node->port)
                                                    : TEXT_NULL);
    }
}

/* Also writes the summary. */
static void top_put_topics(const struct cluster_view *view, struct top_sample *now,
                           const struct top_sample *old)
{
    struct output *output = &now->tables[TOP_TOPICS];
    int64_t n_partitions = 0, n_unhealthy = 0, all_bytes = 0, all_records = 0;
    struct buf rate = { 0 };
    now->topics = arena_zalloc_array(&now->arena, view->topics.n, sizeof *now->topics);
    for (const struct topic *t = view->topics.items; t < view->topics.items + view->topics.n; t++) {
        n_partitions += t->metadata->n_partitions;
        for (int32_t p = 0; p < t->metadata->n_partitions; p++) {
            const struct metadata_response_partition *m = &t->metadata->partitions[p];
            n_unhealthy += m->leader_id < 0 || cluster_view_out_of_sync(view, t, m) > 0;
        }
        if (t->metadata->is_internal) {
            continue;
        }
        struct top_counter *c = &now->topics[now->n_topics++];
        int64_t records = topic_records(t);
        *c = (struct top_counter){ arena_text(&now->arena, t->metadata->name),
                                   .size = topic_size(t) };
        for (int32_t p = 0; p < t->metadata->n_partitions; p++) {
            c->start += t->stats[p].start;
        }
        c->offsets = records >= 0 && c->size >= 0 ? c->start + records : -1;
        const struct top_counter *then = top_earlier(c, old->topics, old->n_topics);
        int64_t records_s = then != NULL ? top_rate(c->offsets - then->offsets, now, old) : -1;
        int64_t bytes_s = then == NULL ? -1
                          : c->start == then->start && c->size >= then->size
                              ? top_rate(c->size - then->size, now, old)
                              : records_s * (c->size / max_i64(records, 1)); /* retention has run */
        output_text(output, c->name);
        output_number(output, bytes_s);
        output_number(output, records_s);
        output_number(output, c->size);
        output_number(output, records);
        output_number(output, t->metadata->n_partitions);
        all_bytes += max_i64(bytes_s, 0);
        all_records += max_i64(records_s, 0);
    }
    units_put_bytes(all_bytes, &rate);
    now->summary = arena_printf(&now->arena,
                                "%lld partitions, %lld unhealthy; writing %lld records/s, %.*sB/s",
                                (long long)n_partitions, (long long)n_unhealthy,
                                (long long)all_records, (int)rate.len, (char *)rate.data);
    buf_release(&rate);
}

static void top_put_groups(const struct groups *groups, struct top_sample *now,
                           const struct top_sample *old)
{
    struct output *output = &now->tables[TOP_GROUPS];
    now->groups = arena_zalloc_array(&now->arena, groups->n, sizeof *now->groups);
    for (const struct group *group = groups->items; now->n_groups < groups->n; group++) {
        struct top_counter *c = &now->groups[now->n_groups++];
        c->name = arena_text(&now->arena, group->id);
        for (int32_t i = 0; i < group->n_commits; i++) {
            c->offsets += group->commits[i].offset;
        }
        const struct top_counter *then = top_earlier(c, old->groups, old->n_groups);
        output_text(output, group->id);
        output_number(output, group_lag(group));
        output_number(output, then != NULL ? top_rate(c->offsets - then->offsets, now, old) : -1);
        output_number(output, group->n_members);
        output_text(output, group->state);
        output_text(output, group->type);
    }
}

/* Returns true if the connections are chronikctl's, and have neither written nor read records. */
static bool top_is_admin_tool(const struct connection_view *views, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        if (views[i].connection->n_topics_written > 0 || views[i].connection->n_topics_read > 0) {
            return false;
        }
    }
    return text_is(views->connection->client_id, "chronikctl");
}

/* ---- a sample ---------------------------------------------------------------------------------*/

bool top_sample_take(struct ctl *ctl, struct top_sample *sample)
{
    struct top_sample old = *sample;
    struct cluster_view view;
    struct clients clients;
    struct groups groups;
    if (!cluster_view_collect(&ctl->admin, &view)) {
        return false;
    }
    groups_list(&ctl->admin, view.topics.metadata, &groups);
    groups_read(&ctl->admin, &view.topics, &groups);
    groups_read_history(&ctl->admin, &view.topics, &groups);
    uint64_t at_ns = loop_clock_ns(ctl->admin.loop);
    topics_measure(&ctl->admin, &view.topics);
    groups_judge_measured(&ctl->admin, &view.topics, &groups);
    clients_read(ctl, view.topics.metadata, &clients);

    *sample = (struct top_sample){ .at_ns = at_ns, .lacks_clients = clients.unsupported >= 0 };
    arena_init(&sample->arena, 0);
    for (enum top_table i = 0; i < TOP_TABLES; i++) {
        output_init(&sample->tables[i], top_columns(i), ctl->output.json, &sample->arena,
                    &ctl->shell.out);
        sample->tables[i].query =
            (struct output_query){ .of = top_columns(i), .sort = top_columns(i) };
    }
    top_put_nodes(ctl, &view, &clients, &sample->tables[TOP_NODES]);
    top_put_topics(&view, sample, &old);
    top_put_groups(&groups, sample, &old);
    for (size_t at = 0, n; at < clients.n; at += n) {
        n = clients_span(&clients, at);
        if (!top_is_admin_tool(&clients.items[at], n)) {
            clients_put(ctl, &clients.items[at], n, &sample->tables[TOP_CLIENTS]);
        }
    }
    top_sample_release(&old);
    return true;
}

void top_sample_release(struct top_sample *sample)
{
    for (enum top_table i = 0; i < TOP_TABLES; i++) {
        output_release(&sample->tables[i]);
    }
    arena_release(&sample->arena);
}
