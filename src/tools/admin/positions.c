/* Judges each partition that a group has committed or is assigned (chronik/base/progress.h). The
 * history comes from the coordinator; Apache Kafka and older releases have none. */
#include "groups.h"

#include <chronik/meta/mirror.h>
#include <errno.h>

enum { HISTORY_GROUPS_MAX = 1000 }; /* in a request */

/* Asks the node about its groups. A response may cover only the first groups of its request. */
static void history_read_of_node(struct admin *admin, const struct groups *groups, int32_t node)
{
    struct text *ids = admin_items(admin, groups->n, text);
    struct group **asked = arena_zalloc_array(&admin->arena, groups->n, sizeof(struct group *));
    size_t n = 0;
    for (struct group *group = groups->items; group < groups->items + groups->n; group++) {
        if (group->node == node && group->state.data != NULL) { /* the node has responded before */
            ids[n] = group->id;
            asked[n++] = group;
        }
    }
    for (size_t done = 0; done < n;) {
        const struct describe_health_request request = {
            .groups = ids + done,
            .n_groups = (int32_t)min_u64(n - done, HISTORY_GROUPS_MAX),
            .surveys = true,
        };
        const struct describe_health_response *response =
            admin_try(admin, admin_begin(admin, &wire_describe_health, 1, node, &request));
        if (response == NULL || response->n_rebalances <= 0) {
            return;
        }
        for (int32_t i = 0; i < response->n_rebalances && i < request.n_groups; i++) {
            asked[done++]->history = &response->rebalances[i];
        }
    }
}

void groups_read_history(struct admin *admin, const struct topics *topics,
                         const struct groups *groups)
{
    for (int32_t i = 0; i < topics->metadata->n_brokers && groups->n > 0; i++) {
        history_read_of_node(admin, groups, topics->metadata->brokers[i].node_id);
    }
}

/* Returns true unless the topic is known to have no running mirror. */
static bool positions_may_be_mirrored(struct admin *admin, struct text topic)
{
    const struct describe_mirrors_request request = { .topics = &topic, .n_topics = 1 };
    const struct client_call *call =
        admin_begin(admin, &wire_describe_mirrors, 0, CLIENT_ANY, &request);
    const struct describe_mirrors_response *response = admin_try(admin, call);
    if (response == NULL) {
        return call->error != -EPROTONOSUPPORT;
    }
    if (response->error != KAFKA_NONE) {
        return response->error != KAFKA_UNSUPPORTED_VERSION;
    }
    return response->n_topics > 0 && response->topics->state != MIRROR_STOPPED;
}

static int positions_compare(const void *a, const void *b)
{
    const struct group_position *first = a, *second = b;
    int order = text_compare(first->topic, second->topic);
    return order != 0
               ? order
               : (first->partition > second->partition) - (first->partition < second->partition);
}

struct group_position *group_position(const struct group *group, struct text topic,
                                      int32_t partition)
{
    const struct group_position key = { .topic = topic, .partition = partition };
    return bsearch(&key, group->positions, group->n_positions, sizeof key, positions_compare);
}

static void positions_add(const struct topics *topics, struct group *group, struct text topic,
                          int32_t partition)
{
    if (partition >= 0 && topics_stats(topics, topic, partition) != NULL &&
        group_committed(group, topic, partition) == NULL) {
        group->positions[group->n_positions++] =
            (struct group_position){ .topic = topic, .partition = partition };
    }
}

/* A partition without a commit is known from a member's assignment, or else from the history. */
static void positions_list(struct admin *admin, const struct topics *topics, struct group *group)
{
    const struct describe_health_response_rebalance *history = group->history;
    size_t n = (size_t)group->n_commits + (history != NULL ? (size_t)history->n_positions : 0);
    int32_t n_members = group_is_share(group) ? 0 : group->n_members;
    for (int32_t i = 0; i < n_members; i++) {
        n += (size_t)group_assignment_size(&group->members[i].now);
    }
    group->positions = admin_items(admin, n + 1, group_position);
    group->n_positions = 0;
    for (int32_t i = 0; i < group->n_commits; i++) {
        struct group_commit *commit = &group->commits[i];
        group->positions[group->n_positions++] = (struct group_position){
            .topic = commit->topic, .partition = commit->partition, .commit = commit
        };
    }
    for (int32_t i = 0; i < n_members; i++) {
        const struct group_assignment *now = &group->members[i].now;
        for (int32_t t = 0; t < now->n_topics; t++) {
            for (int32_t k = 0; k < now->topics[t].n_partitions; k++) {
                positions_add(topics, group, now->topics[t].name, now->topics[t].partitions[k]);
            }
        }
    }
    for (int32_t i = 0; history != NULL && i < history->n_positions; i++) {
        positions_add(topics, group, history->positions[i].topic, history->positions[i].partition);
    }
    qsort(group->positions, group->n_positions, sizeof *group->positions, positions_compare);
    n = 0;
    for (struct group_position *p = group->positions; p < group->positions + group->n_positions;
         p++) {
        if (n == 0 || positions_compare(&group->positions[n - 1], p) != 0) {
            p->facts = PROGRESS_NO_FACTS;
            p->unchanged_ms = p->retention_left_ms = -1;
            group->positions[n++] = *p;
        }
    }
    group->n_positions = n;
}

/* The coordinator has read the offset later than the tool, and the end earlier. */
static void position_take_history(struct group_position *p, int64_t end, int64_t limit_ms,
                                  const struct describe_health_response_position *told)
{
    struct progress_facts *f = &p->facts;
    f->limit_ms = limit_ms;
    f->records_end = told->end == end && told->records_end <= end ? told->records_end : -1;
    f->expiring_end = told->expiring_end;
    f->rewound_ms = told->rewound_ms;
    f->rising_ms = told->rising_ms;
    f->risen = told->risen;
    f->arrived = told->arrived;
    if (told->committed == (p->commit != NULL ? p->commit->offset : -1)) {
        p->unchanged_ms = told->unchanged_ms;
        f->waiting = told->waiting;
        f->waited_ms = told->waited_ms;
        f->highest = told->highest;
    }
}

/* `mirrored` caches an answer for each topic: 0 not asked, 1 no, 2 perhaps. */
static void position_judge(struct admin *admin, const struct topics *topics, uint8_t *mirrored,
                           const struct group *group, struct group_position *p)
{
    const struct partition_stats *stats = topics_stats(topics, p->topic, p->partition);
    struct progress_facts *f = &p->facts;
    f->committed = p->commit != NULL ? p->commit->offset : -1;
    f->start = stats != NULL && !group_is_share(group) ? stats->start : -1;
    f->end = stats != NULL ? stats->end : -1;
    /* A client with few rights does not see this topic. */
    f->may_have_markers = topics_find(topics, text_of("__transaction_state")) != NULL ||
                          topics_find(topics, text_of("__consumer_offsets")) == NULL;
    if (f->end >= 0 && f->committed > f->end) {
        uint8_t *known = &mirrored[topics_find(topics, p->topic) - topics->items];
        *known = *known != 0 ? *known : 1 + positions_may_be_mirrored(admin, p->topic);
        f->may_lead = *known == 2;
    }
    bool has_own_lag = p->commit != NULL && p->commit->lag >= 0;
    if (has_own_lag && p->commit->lag == 0) {
        f->records_end = f->committed;
    }
    p->verdict = progress_judge(f);
    if (has_own_lag) {
        p->verdict.at_least = p->verdict.lag = p->commit->lag;
    }
}

void groups_judge_measured(struct admin *admin, const struct topics *topics,
                           const struct groups *groups)
{
    uint8_t *mirrored = arena_zalloc_array(&admin->arena, topics->n + 1, 1);
    for (struct group *group = groups->items; group < groups->items + groups->n; group++) {
        const struct describe_health_response_rebalance *history = group->history;
        positions_list(admin, topics, group);
        for (int32_t i = 0; history != NULL && i < history->n_positions; i++) {
            const struct describe_health_response_position *told = &history->positions[i];
            const struct group_commit at = { .topic = told->topic, .partition = told->partition };
            struct group_position *p = group_position(group, told->topic, told->partition);
            if (p != NULL) {
                position_take_history(p, groups_end(topics, &at), history->limit_ms, told);
            }
        }
        for (size_t i = 0; i < group->n_positions; i++) {
            position_judge(admin, topics, mirrored, group, &group->positions[i]);
        }
    }
}

void groups_judge(struct admin *admin, const struct topics *topics, const struct groups *groups)
{
    groups_read_history(admin, topics, groups);
    groups_measure(admin, topics, groups);
    groups_judge_measured(admin, topics, groups);
}

struct progress_sum positions_sum(const struct group_position *positions, size_t n)
{
    struct progress_sum sum = { 0 };
    for (size_t i = 0; i < n; i++) {
        progress_add(&sum, &positions[i].verdict);
    }
    return sum;
}

int64_t groups_sum_lag(const struct group_position *positions, size_t n)
{
    const struct progress_sum sum = positions_sum(positions, n);
    return progress_lag(&sum);
}

/* A warning outranks any state, and a quiet partition ranks lowest. */
static int position_rank(const struct group_position *p)
{
    const struct progress_verdict *v = &p->verdict;
    return v->is_quiet ? -1 : (int)v->state + PROGRESS_STATES * (2 * v->warns + v->is_expiring);
}

const struct group_position *group_worst(const struct group *group)
{
    const struct group_position *worst = NULL;
    for (size_t i = 0; i < group->n_positions; i++) {
        const struct group_position *p = &group->positions[i];
        int order = worst != NULL ? position_rank(p) - position_rank(worst) : 1;
        if (order > 0 || (order == 0 && p->verdict.at_least > worst->verdict.at_least)) {
            worst = p;
        }
    }
    return worst;
}

struct text group_verdict(const struct group *group)
{
    const struct group_position *worst = group_worst(group);
    return worst != NULL ? text_of(PROGRESS_NAMES[worst->verdict.state]) : TEXT_NULL;
}

struct text positions_warning(struct admin *admin, const struct group *group,
                              const struct group_position *positions, size_t n)
{
    bool warns[PROGRESS_STATES] = { false }, is_expiring = false;
    struct buf words = { 0 };
    for (size_t i = 0; i < n; i++) {
        warns[positions[i].verdict.state] |= positions[i].verdict.warns;
        is_expiring |= positions[i].verdict.is_expiring;
    }
    for (int state = PROGRESS_STATES - 1; state >= 0; state--) {
        if (warns[state]) {
            buf_printf(&words, ", %s", PROGRESS_NAMES[state]);
        }
    }
    buf_printf(&words, "%s%s", is_expiring ? ", expiring" : "",
               group_rebalances_often(group) ? ", rebalancing" : "");
    struct text warning =
        words.len > 0 ? arena_text(&admin->arena, text_part((char *)words.data + 2, words.len - 2))
                      : TEXT_NULL;
    buf_release(&words);
    return warning;
}
