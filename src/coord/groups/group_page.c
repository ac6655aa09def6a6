/* The metrics page of groups: first the end offsets of partitions, then the committed offsets. */
#include <chronik/coord/group_page.h>

#include "coord/shard.h"
#include "internal.h"

#include <chronik/coord/question.h> /* generated from src/coord/schema/question.api */
#include <chronik/coord/transactions.h>
#include <chronik/meta/features.h>
#include <chronik/meta/mirror.h>
#include <stdio.h>

enum { EACH_MAX = 1000, LAG_TIMEOUT_MS = 1000 };

/* Arrays with an element for each partition of a topic; -1: not known. */
struct lag_offsets {
    int64_t *ends;         /* high watermarks */
    int64_t *starts;       /* log start offsets */
    int64_t *records_ends; /* see log_records_end() */
};

/* A topic that groups have committed offsets of. */
struct lag_topic {
    struct map_node node;
    struct uuid id;
    int32_t n;
    struct lag_offsets offsets;
};

/* A call to another node. */
struct lag_call {
    struct coord_call call;
    struct group_page *page;
};

/* Visits the next few groups. Returns false at the end, from where the next call starts over. The
 * rest of a shard that was loaded anew meanwhile is left out: no series may come twice. */
static bool group_page_scan(struct group_page *page,
                            void (*visit)(struct group_page *page, const struct group *group))
{
    const struct coord *coord = page->coord;
    for (; coord->meta != NULL && page->shard < coord->topics[COORD_GROUPS].n_shards;
         page->shard++, page->place = 0) {
        enum kafka_error error;
        const struct groups *groups = coord_state_at(coord, COORD_GROUPS, page->shard, &error);
        if (groups == NULL || (page->place > 0 && groups->seed != page->seed)) {
            continue;
        }
        page->seed = groups->seed;
        const struct map_node *first = map_scan(&groups->map, &page->place);
        for (const struct map_node *node = first; node != NULL; node = node->chain) {
            visit(page, container_of(node, struct group, node));
        }
        if (first != NULL) {
            return true;
        }
    }
    page->shard = 0;
    return false;
}

/* ---- where partitions end ---------------------------------------------------------------------*/

/* Returns the offsets of the partitions that this node leads. */
static struct lag_offsets lag_own_offsets(const struct coord *coord, const struct uuid *topic_id,
                                          int32_t n, bool is_for_mirror, struct arena *arena)
{
    const struct topic_replicas *topic = replicas_topic_by_id(coord->replicas, topic_id);
    int64_t *all = arena_alloc_array(arena, 3 * (size_t)n + 1, sizeof *all);
    const struct lag_offsets offsets = { all, all + n, all + 2 * (size_t)n };
    memset(all, -1, 3 * (size_t)n * sizeof *all);
    for (int32_t i = 0; topic != NULL && i < n; i++) {
        const struct partition *p = topic_partition(topic, i);
        if (p != NULL && p->role == PARTITION_LEADER) {
            offsets.ends[i] = p->high_watermark;
            offsets.starts[i] = log_visible_start(p->log);
            offsets.records_ends[i] =
                is_for_mirror ? -1 : min_i64(log_records_end(p->log), p->high_watermark);
        }
    }
    return offsets;
}

/* The caller's metadata may not show yet that a partition has stopped, and takes writes. */
static void group_page_cap_mirrored(const struct topic_replicas *topic, int64_t *ends)
{
    for (int32_t i = 0; i < topic->n_partitions; i++) {
        const struct image_partition *state =
            ends[i] >= 0 ? partition_metadata(topic_partition(topic, i)) : NULL;
        if (state == NULL || state->mirror == NULL ||
            !partition_offsets_available(topic_partition(topic, i), false)) {
            ends[i] = -1;
        } else if (mirror_current_end(state->mirror) >= 0) {
            ends[i] = min_i64(ends[i], state->mirror->mirrored_end);
        }
    }
}

void group_page_answer(struct coord *coord, struct coord_asked *asked)
{
    const struct partition_ends_request *in = asked->question;
    struct partition_ends_response answer = { .n_topics = in->n_topics };
    answer.topics =
        arena_zalloc_array(&asked->arena, (size_t)in->n_topics + 1, sizeof *answer.topics);
    for (int32_t t = 0; t < in->n_topics; t++) {
        const struct topic_replicas *topic = replicas_topic_by_id(coord->replicas, &in->topics[t]);
        int32_t n = topic != NULL ? topic->n_partitions : 0;
        struct lag_offsets offsets =
            lag_own_offsets(coord, &in->topics[t], n, in->mirrored, &asked->arena);
        struct partition_ends_response_topic *out = &answer.topics[t];
        out->ends = offsets.ends;
        out->starts = offsets.starts;
        out->records_ends = offsets.records_ends;
        out->n_ends = n;
        out->n_starts = out->n_records_ends = in->mirrored ? 0 : n;
        if (in->mirrored && topic != NULL) {
            group_page_cap_mirrored(topic, out->ends);
        }
    }
    coord_answer(asked, &answer);
}

static bool lag_topic_is(const struct map_node *node, const void *id)
{
    return uuid_equal(&container_of(node, struct lag_topic, node)->id, id);
}

static struct lag_topic *lag_topic_of(const struct group_page *page, const struct uuid *id)
{
    uint64_t hash = hash_bytes(0, id->bytes, sizeof id->bytes);
    struct map_node *node = map_find(&page->topics, hash, lag_topic_is, id);
    return node != NULL ? container_of(node, struct lag_topic, node) : NULL;
}

static void lag_want_topic(struct group_page *page, const struct image_topic *topic)
{
    if (lag_topic_of(page, &topic->id) != NULL) {
        return;
    }
    struct lag_topic *wanted = arena_zalloc(&page->arena, sizeof *wanted);
    wanted->id = topic->id;
    wanted->n = topic->n_partitions;
    wanted->offsets = lag_own_offsets(page->coord, &wanted->id, wanted->n, false, &page->arena);
    map_insert(&page->topics, &wanted->node,
               hash_bytes(0, wanted->id.bytes, sizeof wanted->id.bytes));
}

static void lag_want_topics(struct group_page *page, const struct group *group)
{
    page->n_listed += group->n_offsets;
    map_each (node, &group->topics) {
        struct text name = container_of(node, struct offset_topic, node)->name;
        const struct image_topic *topic = image_topic(meta_image(page->coord->meta), name);
        if (topic != NULL) {
            lag_want_topic(page, topic);
        }
    }
    loop_spend(page->coord->loop, 1 + group->topics.n / 2);
}

/* Each node knows the ends of what it leads. */
static void lag_answered(struct coord_call *call, const void *answer)
{
    struct group_page *page = container_of(call, struct lag_call, call)->page;
    const struct partition_ends_response *out = answer;
    int32_t t = 0;
    map_each (node, &page->topics) {
        struct lag_topic *topic = container_of(node, struct lag_topic, node);
        for (int32_t i = 0; out != NULL && t < out->n_topics && i < topic->n; i++) {
            const struct partition_ends_response_topic *told = &out->topics[t];
            if (i < told->n_ends && told->ends[i] > topic->offsets.ends[i]) {
                /* Older releases tell only the ends. */
                topic->offsets.ends[i] = told->ends[i];
                topic->offsets.starts[i] = i < told->n_starts ? told->starts[i] : 0;
                topic->offsets.records_ends[i] =
                    i < told->n_records_ends ? told->records_ends[i] : told->ends[i];
            }
        }
        t++;
    }
    if (--page->n_open == 0) {
        timer_set_in(&page->timeout, 0);
    }
}

static void lag_request_log_ends(struct group_page *page)
{
    struct coord *coord = page->coord;
    const struct image *image = meta_image(coord->meta);
    size_t n = image_broker_count(image);
    struct partition_ends_request request = partition_ends_request_default;
    if (page->topics.n == 0 || image_level(image) < LEVEL_OF_TRANSACTIONS) {
        return;
    }
    request.topics = mem_zalloc_array(page->topics.n, sizeof *request.topics);
    map_each (node, &page->topics) {
        request.topics[request.n_topics++] = container_of(node, struct lag_topic, node)->id;
    }
    page->calls = mem_zalloc_array(n, sizeof *page->calls);
    for (size_t i = 0; i < n; i++) {
        const struct image_broker *b = image_broker_at(image, i);
        struct lag_call *call = &page->calls[page->n_calls];
        if (b->fenced || b->id == coord->replicas->node_id) {
            continue;
        }
        call->page = page;
        call->call.done = lag_answered;
        page->n_calls++;
        page->n_open++;
        coord_call(&coord->calls, &call->call, b->id, &coord_partition_ends, &request);
    }
    free(request.topics);
}

static void lag_list_topics(struct loop_task *task)
{
    struct group_page *page = container_of(task, struct group_page, list_topics);
    while (group_page_scan(page, lag_want_topics)) {
        if (loop_is_spent(page->coord->loop)) {
            loop_defer(page->coord->loop, LOOP_NEXT, task);
            return;
        }
    }
    page->each = page->each || page->n_listed <= EACH_MAX;
    if (page->coord->meta != NULL) {
        lag_request_log_ends(page);
    }
    timer_set_in(&page->timeout, page->n_open > 0 ? LAG_TIMEOUT_MS * NS_PER_MS : 0);
}

static void lag_note_ends(struct group_page *page)
{
    struct coord *coord = page->coord;
    map_each (node, &page->topics) {
        const struct lag_topic *topic = container_of(node, struct lag_topic, node);
        lag_times_note(&coord->lag_times, &topic->id, topic->offsets.records_ends, topic->n,
                       page->now_ms);
    }
    lag_times_end_round(&coord->lag_times);
}

/* All nodes have responded, or the timeout has passed. */
static void lag_is_known(struct timer *timer)
{
    struct group_page *page = container_of(timer, struct group_page, timeout);
    page->now_ms = (int64_t)(loop_now_ns(page->coord->loop) / NS_PER_MS);
    for (unsigned i = 0; i < page->n_calls; i++) {
        coord_call_cancel(&page->calls[i].call);
    }
    if (page->coord->meta != NULL) {
        lag_note_ends(page);
    }
    page->ready(page);
}

/* ---- groups -----------------------------------------------------------------------------------*/

enum group_family { OFFSET, LAG, OFFSET_SUM, LAG_SUM, LAG_TIME, MEMBERS, N_GROUP_FAMILIES };
_Static_assert(N_GROUP_FAMILIES + 1 == GROUP_PAGE_PARTS, "the totals follow the families");

static const struct {
    const char *name, *help;
} GROUP_FAMILIES[] = {
    [OFFSET] = { "kafka_consumergroup_current_offset", "Committed offset." },
    [LAG] = { "kafka_consumergroup_lag", "Records that the group has yet to commit." },
    [OFFSET_SUM] = { "kafka_consumergroup_current_offset_sum",
                     "Committed offsets of a topic, added up." },
    [LAG_SUM] = { "kafka_consumergroup_lag_sum", "Lag of a topic's partitions, added up." },
    [LAG_TIME] = { "chronikd_consumergroup_lag_seconds",
                   "Age of the oldest record that the group has yet to commit." },
    [MEMBERS] = { "kafka_consumergroup_members", "Members of the group." },
};

/* `page->labels` are those of the line; a partition follows, unless it is -1. */
static void group_page_line(struct group_page *page, enum group_family family, int32_t partition,
                            uint64_t value)
{
    struct buf *to = &page->parts[family];
    buf_put(to, GROUP_FAMILIES[family].name, strlen(GROUP_FAMILIES[family].name));
    buf_put_u8(to, '{');
    buf_put(to, page->labels.data, page->labels.len);
    if (partition >= 0) {
        buf_put(to, ",partition=\"", 12);
        metrics_put_number(to, (uint64_t)partition);
        buf_put_u8(to, '"');
    }
    buf_put(to, "} ", 2);
    metrics_put_number(to, value);
    buf_put_u8(to, '\n');
}

static void group_page_add_topic(struct group_page *page, const struct offset_topic *topic,
                                 const struct image_topic *now)
{
    const struct lag_topic *known = lag_topic_of(page, &now->id);
    uint64_t offsets = 0, lags = 0;
    int64_t age_ms = 0;
    bool is_known = true, has_any = false;
    map_each (node, &topic->partitions) {
        const struct committed *c = container_of(node, struct committed, node);
        if (offset_is_stale(now, c) || c->partition >= now->n_partitions) {
            continue;
        }
        int64_t end =
            known != NULL && c->partition < known->n ? known->offsets.ends[c->partition] : -1;
        uint64_t offset = (uint64_t)max_i64(c->offset, 0);
        uint64_t lag = (uint64_t)max_i64(end - max_i64(c->offset, INT64_MIN / 2), 0);
        if (page->each) {
            group_page_line(page, OFFSET, c->partition, offset);
        }
        if (page->each && end >= 0) {
            group_page_line(page, LAG, c->partition, lag);
        }
        if (end >= 0 && lag > 0) {
            int64_t next = max_i64(c->offset, known->offsets.starts[c->partition]);
            age_ms = max_i64(age_ms, lag_times_age(&page->coord->lag_times, &now->id, c->partition,
                                                   next, page->now_ms));
        }
        offsets += offset;
        lags += lag;
        is_known = is_known && end >= 0;
        has_any = true;
    }
    if (has_any) {
        group_page_line(page, OFFSET_SUM, -1, offsets);
    }
    if (has_any && is_known) {
        group_page_line(page, LAG_TIME, -1, (uint64_t)age_ms / 1000);
        group_page_line(page, LAG_SUM, -1, lags);
    }
    if (has_any && !page->each) {
        group_page_line(page, OFFSET, -1, offsets);
    }
    if (has_any && is_known && !page->each) {
        group_page_line(page, LAG, -1, lags);
    }
}

static void group_page_add_group(struct group_page *page, const struct group *group)
{
    const struct image *image = meta_image(page->coord->meta);
    buf_clear(&page->labels);
    metrics_put_label(&page->labels, "consumergroup", group->id);
    size_t len = page->labels.len;
    group_page_line(page, MEMBERS, -1, group->kind->n_members(group));
    page->n_groups[group->kind->type][group->kind->state(group)]++;
    page->n_offsets += group->n_offsets;
    map_each (topic_node, &group->topics) {
        const struct offset_topic *topic = container_of(topic_node, struct offset_topic, node);
        const struct image_topic *now = image_topic(image, topic->name);
        if (now != NULL) {
            page->labels.len = len;
            buf_put_u8(&page->labels, ',');
            metrics_put_label(&page->labels, "topic", topic->name);
            group_page_add_topic(page, topic, now);
        }
    }
}

/* ---- the page ---------------------------------------------------------------------------------*/

bool group_page_write(struct group_page *page, uint64_t limit_ns)
{
    const struct coord *coord = page->coord;
    uint64_t begun_ns = loop_clock_ns(coord->loop);
    do {
        if (!page->has_groups) {
            page->has_groups = !group_page_scan(page, group_page_add_group);
            continue;
        }
        if (coord->meta == NULL || page->shard >= coord->topics[COORD_TRANSACTIONS].n_shards) {
            return true;
        }
        enum kafka_error error;
        const void *state = coord_state_at(coord, COORD_TRANSACTIONS, page->shard++, &error);
        if (state != NULL) {
            transactions_count(state, &page->txns);
        }
    } while (loop_clock_ns(coord->loop) - begun_ns < limit_ns);
    return false;
}

#define OF_COORDINATOR "kafka_server_group_coordinator_metrics_"
#define OF_GROUPS      "kafka_coordinator_group_groupmetadatamanager_"
#define OF_MARKERS     "kafka_coordinator_transaction_transactionmarkerchannelmanager_"

/* Kafka's gauges: groups by protocol, and those of the newer protocols by state. */
static void group_page_put_counts(const struct group_page *page, struct buf *out)
{
    static const char BY_TYPE[] = OF_COORDINATOR "group_count";
    static const char *const BY_STATE[GROUP_TYPE_COUNT] = {
        [GROUP_CONSUMER] = OF_COORDINATOR "consumer_group_count",
        [GROUP_STREAMS] = OF_COORDINATOR "streams_group_count",
        [GROUP_SHARE] = OF_COORDINATOR "share_group_count",
    };
    static const char *const STATES[GROUP_STATE_COUNT] = {
        [GROUP_EMPTY] = "state=\"Empty\"",         [GROUP_STABLE] = "state=\"Stable\"",
        [GROUP_ASSIGNING] = "state=\"Assigning\"", [GROUP_RECONCILING] = "state=\"Reconciling\"",
        [GROUP_NOT_READY] = "state=\"NotReady\"",
    };
    static const enum group_state LAST_STATE[GROUP_TYPE_COUNT] = {
        [GROUP_CONSUMER] = GROUP_RECONCILING,
        [GROUP_STREAMS] = GROUP_NOT_READY,
        [GROUP_SHARE] = GROUP_STABLE,
    };
    metrics_write_head(out, BY_TYPE, "gauge", "Groups that this node coordinates, by protocol.");
    for (unsigned type = 0; type < GROUP_TYPE_COUNT; type++) {
        char label[32];
        uint64_t n = 0;
        for (unsigned state = 0; state < GROUP_STATE_COUNT; state++) {
            n += page->n_groups[type][state];
        }
        snprintf(label, sizeof label, "protocol=\"%s\"", GROUP_TYPE_NAMES[type]);
        metrics_write_value(out, BY_TYPE, label, (double)n);
    }
    for (unsigned type = GROUP_CONSUMER; type < GROUP_TYPE_COUNT; type++) {
        metrics_write_head(out, BY_STATE[type], "gauge", "Groups of this protocol, by state.");
        for (unsigned state = 0; state < GROUP_STATE_COUNT; state++) {
            if (STATES[state] != NULL && state <= LAST_STATE[type]) {
                metrics_write_value(out, BY_STATE[type], STATES[state],
                                    (double)page->n_groups[type][state]);
            }
        }
    }
}

static void group_page_put_totals(const struct group_page *page, struct buf *out)
{
    uint64_t groups[GROUP_STATE_COUNT] = { 0 }, n_groups = 0;
    for (unsigned type = 0; type < GROUP_TYPE_COUNT; type++) {
        for (unsigned state = 0; state < GROUP_STATE_COUNT; state++) {
            groups[state] += page->n_groups[type][state];
            n_groups += page->n_groups[type][state];
        }
    }
    const struct txn_counts *txns = &page->txns;
    int64_t open_ms = loop_wall_ms(page->coord->loop) - txns->oldest_ms;
    int64_t overdue_ms = loop_wall_ms(page->coord->loop) - txns->deadline_ms;
    const struct {
        const char *name, *help;
        double value;
    } numbers[] = {
        { OF_GROUPS "numgroups", "Groups that this node coordinates.", (double)n_groups },
        { OF_GROUPS "numgroupsstable", "Groups whose members read: no rebalance is under way.",
          (double)groups[GROUP_STABLE] },
        { OF_GROUPS "numgroupspreparingrebalance",
          "Groups in a rebalance that wait for their members.", (double)groups[GROUP_PREPARING] },
        { OF_GROUPS "numgroupscompletingrebalance",
          "Groups in a rebalance that wait for their assignment.",
          (double)groups[GROUP_COMPLETING] },
        { OF_GROUPS "numgroupsempty", "Groups without members.", (double)groups[GROUP_EMPTY] },
        { OF_GROUPS "numgroupsdead", "Always 0, because dead groups are removed at once.", 0 },
        { OF_GROUPS "numoffsets", "Committed offsets that this node keeps.",
          (double)page->n_offsets },
        { OF_MARKERS "unknowndestinationqueuesize",
          "Markers of transactions that wait for the leader of their partition.",
          (double)txns->without_leader },
        { OF_MARKERS "logappendretryqueuesize",
          "Transactions whose end has yet to be written to the coordinator's log.",
          (double)txns->without_end },
        { "chronikd_transactions_open", "Open transactions that this node coordinates.",
          (double)txns->open },
        { "chronikd_transaction_open_seconds",
          "Age of the oldest transaction that is open here; 0: there is none.",
          txns->open > 0 ? (double)max_i64(open_ms, 0) / 1000 : 0 },
        { "chronikd_transaction_overdue_seconds",
          "The longest time by which a transaction that is open here has exceeded its timeout.",
          (double)max_i64(overdue_ms, 0) / 1000 },
    };
    for (size_t i = 0; i < countof(numbers); i++) {
        metrics_write_head(out, numbers[i].name, "gauge", numbers[i].help);
        metrics_write_value(out, numbers[i].name, "", numbers[i].value);
    }
    group_page_put_counts(page, out);
}

void group_page_take(struct group_page *page, struct buf ret_parts[GROUP_PAGE_PARTS])
{
    group_page_put_totals(page, &page->parts[N_GROUP_FAMILIES]);
    memcpy(ret_parts, page->parts, sizeof page->parts);
    memset(page->parts, 0, sizeof page->parts);
}

void group_page_init(struct group_page *page, struct coord *coord, bool each,
                     void (*ready)(struct group_page *page))
{
    *page = (struct group_page){
        .coord = coord,
        .ready = ready,
        .each = each,
        .txns = { .oldest_ms = INT64_MAX, .deadline_ms = INT64_MAX },
    };
    map_init(&page->topics);
    timer_init(&page->timeout, coord->loop, lag_is_known);
    for (unsigned f = 0; f < N_GROUP_FAMILIES; f++) {
        metrics_write_head(&page->parts[f], GROUP_FAMILIES[f].name, "gauge",
                           GROUP_FAMILIES[f].help);
    }
    loop_task_init(&page->list_topics, lag_list_topics);
    loop_defer(coord->loop, LOOP_NEXT, &page->list_topics);
}

void group_page_release(struct group_page *page)
{
    timer_cancel(&page->timeout);
    loop_task_cancel(&page->list_topics);
    for (unsigned i = 0; i < page->n_calls; i++) {
        coord_call_cancel(&page->calls[i].call);
    }
    map_release(&page->topics);
    arena_release(&page->arena);
    for (unsigned i = 0; i < GROUP_PAGE_PARTS; i++) {
        buf_release(&page->parts[i]);
    }
    free(page->calls);
    buf_release(&page->labels);
}
