/* The metrics page of groups and transactions. */
#include <chronik/coord/group_page.h>

#include "coord/shard.h"
#include "internal.h"

#include <chronik/coord/transactions.h>
#include <stdio.h>

enum { EACH_MAX = 1000 };

/* ---- groups -----------------------------------------------------------------------------------*/

enum group_family {
    OFFSET,
    LAG,
    OFFSET_SUM,
    LAG_SUM,
    LAG_TIME,
    MEMBERS,
    VERDICTS,
    EXPIRING,
    REBALANCES,
    N_GROUP_FAMILIES
};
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
    [VERDICTS] = { "chronikd_consumergroup_partitions",
                   "Partitions of a group by verdict, and by whether they need attention." },
    [EXPIRING] = { "chronikd_consumergroup_expiring_partitions",
                   "Partitions whose unread records the retention will soon delete; absent if 0." },
    [REBALANCES] = { "chronikd_consumergroup_recent_rebalances",
                     "Rebalances in the last ten minutes, and whether they are too many; absent if "
                     "0." },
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

/* Adds a line with the further labels `verdict`, unless that is NULL, and `warning`. */
static void group_page_verdict_line(struct group_page *page, enum group_family family,
                                    const char *verdict, bool warns, uint64_t value)
{
    size_t len = page->labels.len;
    if (verdict != NULL) {
        buf_put_u8(&page->labels, ',');
        metrics_put_label(&page->labels, "verdict", text_of(verdict));
    }
    buf_put_u8(&page->labels, ',');
    metrics_put_label(&page->labels, "warning", text_of(warns ? "true" : "false"));
    group_page_line(page, family, -1, value);
    page->labels.len = len;
}

/* Takes the `n` positions of one topic. */
static void group_page_add_topic(struct group_page *page, const struct survey_position *p, size_t n)
{
    uint64_t offsets = 0, n_expiring = 0, n_verdicts[PROGRESS_STATES][2] = { { 0 } };
    struct progress_sum sum = { 0 };
    int64_t age_ms = 0;
    bool has_commit = false;
    for (; n > 0; n--, p++) {
        progress_add(&sum, &p->verdict);
        n_verdicts[p->verdict.state][p->verdict.warns]++;
        n_expiring += p->verdict.is_expiring;
        if (p->facts.committed < 0) {
            continue;
        }
        has_commit = true;
        offsets += (uint64_t)p->facts.committed;
        if (page->each) {
            group_page_line(page, OFFSET, p->partition, (uint64_t)p->facts.committed);
        }
        if (page->each && p->verdict.lag >= 0) {
            group_page_line(page, LAG, p->partition, (uint64_t)p->verdict.lag);
        }
        if (p->verdict.lag > 0) {
            int64_t next = max_i64(p->facts.committed, p->facts.start);
            age_ms = max_i64(age_ms, lag_times_age(&page->survey.coord->lag_times, &p->topic->id,
                                                   p->partition, next, page->survey.now_ms));
        }
    }
    int64_t lag = progress_lag(&sum);
    if (has_commit) {
        group_page_line(page, OFFSET_SUM, -1, offsets);
    }
    if (lag >= 0) {
        group_page_line(page, LAG_TIME, -1, (uint64_t)age_ms / 1000);
        group_page_line(page, LAG_SUM, -1, (uint64_t)lag);
    }
    if (has_commit && !page->each) {
        group_page_line(page, OFFSET, -1, offsets);
    }
    if (lag >= 0 && !page->each) {
        group_page_line(page, LAG, -1, (uint64_t)lag);
    }
    if (n_expiring > 0) {
        group_page_line(page, EXPIRING, -1, n_expiring);
    }
    for (unsigned i = 0; i < 2 * PROGRESS_STATES; i++) {
        if (n_verdicts[i / 2][i % 2] > 0 && i / 2 != PROGRESS_UNKNOWN) {
            group_page_verdict_line(page, VERDICTS, PROGRESS_NAMES[i / 2], i % 2,
                                    n_verdicts[i / 2][i % 2]);
        }
    }
}

static void group_page_add_group(struct group_survey *survey, struct group *group)
{
    struct group_page *page = container_of(survey, struct group_page, survey);
    struct describe_health_response_rebalance history = { 0 };
    buf_clear(&page->labels);
    metrics_put_label(&page->labels, "consumergroup", group->id);
    size_t len = page->labels.len;
    group_page_line(page, MEMBERS, -1, group->kind->n_members(group));
    page->n_groups[group->kind->type][group->kind->state(group)]++;
    page->n_offsets += group->n_offsets;
    group_describe_history(group, &history);
    if (history.recent > 0) {
        group_page_verdict_line(page, REBALANCES, NULL, history.is_frequent,
                                (uint64_t)history.recent);
    }
    group_survey_judge(survey, group);
    for (size_t first = 0, end = 0; first < survey->n_positions; first = end) {
        const struct image_topic *topic = survey->positions[first].topic;
        while (end < survey->n_positions && survey->positions[end].topic == topic) {
            end++;
        }
        page->labels.len = len;
        buf_put_u8(&page->labels, ',');
        metrics_put_label(&page->labels, "topic", text_of(topic->name));
        group_page_add_topic(page, &survey->positions[first], end - first);
    }
}

/* ---- the page ---------------------------------------------------------------------------------*/

bool group_page_write(struct group_page *page, uint64_t limit_ns)
{
    const struct coord *coord = page->survey.coord;
    uint64_t begun_ns = loop_clock_ns(coord->loop);
    do {
        if (!page->has_groups) {
            page->has_groups = !group_survey_scan(&page->survey, group_page_add_group);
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
    int64_t open_ms = loop_wall_ms(page->survey.coord->loop) - txns->oldest_ms;
    int64_t overdue_ms = loop_wall_ms(page->survey.coord->loop) - txns->deadline_ms;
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

static void group_page_surveyed(struct group_survey *survey)
{
    struct group_page *page = container_of(survey, struct group_page, survey);
    page->each = page->each || survey->n_offsets <= EACH_MAX;
    page->ready(page);
}

void group_page_init(struct group_page *page, struct coord *coord, bool each,
                     void (*ready)(struct group_page *page))
{
    *page = (struct group_page){
        .survey = { .coord = coord, .scope = SURVEY_ALL, .ready = group_page_surveyed },
        .ready = ready,
        .each = each,
        .txns = { .oldest_ms = INT64_MAX, .deadline_ms = INT64_MAX },
    };
    for (unsigned f = 0; f < N_GROUP_FAMILIES; f++) {
        metrics_write_head(&page->parts[f], GROUP_FAMILIES[f].name, "gauge",
                           GROUP_FAMILIES[f].help);
    }
    group_survey_start(&page->survey);
}

void group_page_release(struct group_page *page)
{
    group_survey_release(&page->survey);
    for (unsigned i = 0; i < GROUP_PAGE_PARTS; i++) {
        buf_release(&page->parts[i]);
    }
    buf_release(&page->labels);
}
