/* The history of a group in each partition that has unread records, or has no commit.
 *
 * A consumer that is stuck must be told from a job that runs only at night. So the time for which
 * records wait counts only while the partition is attended: see track_is_attended(). Tracks are not
 * in the log. Their memory has its own limit, so that they never cause a commit to be refused. */
#include "survey.h"

#include <chronik/coord/fetch_runs.h>
#include <chronik/io/cidr.h>

enum {
    RISES_MIN = 3,   /* fewer may be a single burst of records */
    TRACKS_PART = 4, /* all tracks may take this fraction of what committed offsets may take */
};

struct track_key {
    const struct uuid *topic_id;
    int32_t partition;
};

static size_t track_cost(void)
{
    return mem_cost(sizeof(struct track)) + sizeof(struct map_node *);
}

static bool track_is(const struct map_node *node, const void *arg)
{
    const struct track *track = container_of(node, struct track, node);
    const struct track_key *key = arg;
    return track->partition == key->partition && uuid_equal(&track->topic_id, key->topic_id);
}

/* Returns NULL if there is no such track, and none is wanted or fits. */
static struct track *track_get(struct group *group, const struct image_topic *topic,
                               int32_t partition, bool creates)
{
    if (group->tracks.n == 0 && !creates) {
        return NULL;
    }
    const struct track_key key = { &topic->id, partition };
    uint64_t hash =
        hash_bytes(group->groups->seed + (uint32_t)partition, &topic->id, sizeof topic->id);
    struct map_node *node = map_find(&group->tracks, hash, track_is, &key);
    struct coord_work *work = group->groups->log->work;
    if (node != NULL || !creates ||
        work->tracks >= group->kept.account->max / TRACKS_PART / track_cost()) {
        return node != NULL ? container_of(node, struct track, node) : NULL;
    }
    struct track *track = mem_alloc(sizeof *track);
    *track = (struct track){
        .topic_id = topic->id, .partition = partition, .committed = -1, .assigned_end = -1
    };
    map_insert(&group->tracks, &track->node, hash);
    work->tracks++;
    return track;
}

static void track_free(struct group *group, struct track *track)
{
    map_remove(&group->tracks, &track->node);
    check(group->groups->log->work->tracks > 0);
    group->groups->log->work->tracks--;
    free(track);
}

void tracks_free(struct group *group)
{
    map_each (node, &group->tracks) {
        track_free(group, container_of(node, struct track, node));
    }
    map_release(&group->tracks);
}

static void tracks_note_assigned(struct group *group, const struct assigned_partition *assigned)
{
    const struct committed *c = offsets_position(group, assigned->topic, assigned->partition);
    struct track *track = track_get(group, assigned->topic, assigned->partition, true);
    if (track == NULL) {
        return;
    }
    track->owned_ms = loop_wall_ms(group->groups->log->loop);
    track->assigned_ms = assigned->since_ms;
    if (c == NULL) {
        struct text host = assigned->client_host; /* "/" and an address */
        struct cidr address = { 0 };
        text_cut(&host, '/');
        cidr_parse(host, &address);
        track->reader = fetch_run_key(fetch_run_client(assigned->client_id, address.ip),
                                      &assigned->topic->id, assigned->partition);
    }
}

void tracks_note_uncommitted(struct group *group, const struct assigned_partition *assigned)
{
    if (offsets_position(group, assigned->topic, assigned->partition) == NULL) {
        tracks_note_assigned(group, assigned);
    }
}

/* A group's only member may fail at once, and leave before any survey has seen its partitions. */
void tracks_note_assignment(struct group *group)
{
    struct group_monitor *monitor = group->groups->log->work->monitor;
    if (monitor != NULL && group->kind->n_members(group) == 1) {
        assigned_each(group, tracks_note_assigned);
    }
    group_monitor_hurry(monitor);
}

/* Returns true if a consumer should be reading the partition: a member subscribes to the topic, a
 * consumer has recently had or committed the partition, or the last member was stuck or failed
 * while records waited. */
static bool track_is_attended(const struct group_survey *survey, const struct group *group,
                              const struct image_topic *topic, const struct committed *c,
                              const struct track *track)
{
    if (group->kind->n_members(group) > 0) {
        return (track != NULL && track->owned_ms >= survey->began_ms) ||
               group->kind->subscribes(group, text_of(topic->name));
    }
    int64_t waited_ms = track != NULL ? track->waited_ms : 0;
    return (c != NULL && survey_is_recent(survey, c->committed_ms)) ||
           (track != NULL && survey_is_recent(survey, track->owned_ms)) ||
           waited_ms >= survey->limit_ms / 2 || (waited_ms > 0 && group_member_has_failed(group));
}

/* Compares the lag after a commit with the lag after a commit one step earlier. */
static void track_compare_lag(struct track *track, const struct group_survey *survey,
                              const struct progress_facts *facts)
{
    int64_t lag = facts->end - facts->committed;
    if (track->step.ms != 0 &&
        survey->now_ms - track->step.ms < survey->limit_ms / STEPS_PER_LIMIT) {
        return;
    }
    track->n_rises = track->step.ms != 0 && lag > track->step.lag ? track->n_rises + 1 : 0;
    track->step = (struct track_step){ survey->now_ms, lag, facts->end };
    if (track->n_rises == 0) {
        track->rise = track->step;
    }
}

/* Adds the time since the track was last seen. A survey that another survey has overtaken changes
 * nothing. */
static void track_observe(struct track *track, const struct group_survey *survey,
                          const struct progress_facts *facts, bool waits, bool has_members)
{
    int64_t elapsed_ms =
        min_i64(survey->now_ms - track->seen_ms, survey->limit_ms / STEPS_PER_LIMIT);
    if (elapsed_ms < 0) {
        return;
    }
    elapsed_ms = track->waits ? elapsed_ms : 0;
    if (facts->committed == track->committed) {
        track->waited_ms += elapsed_ms;
    } else {
        track->waited_ms = 0;
        track_compare_lag(track, survey, facts);
    }
    if (facts->committed >= facts->highest) {
        track->rewound_ms = 0;
    } else if (has_members || facts->committed > track->committed) { /* not merely reset */
        track->rewound_ms += elapsed_ms;
    }
    track->committed = facts->committed;
    track->reader = facts->committed < 0 ? track->reader : 0;
    track->seen_ms = survey->now_ms;
    track->waits = waits;
}

/* Returns the records that have arrived or were fetched since a partition without a commit was
 * assigned. */
static int64_t track_count_waiting(struct track *track, const struct group_survey *survey,
                                   const struct progress_facts *facts)
{
    if (track->assigned_end < 0) {
        track->assigned_end = facts->end;
    }
    if (facts->records_end > facts->start) {
        int64_t fetched = survey_get_fetched(survey, track);
        track->waiting = max_i64(fetched >= 0 ? max_i64(track->waiting, fetched) : 0,
                                 facts->records_end - track->assigned_end);
    }
    return facts->end >= 0 || track->waiting > 0 ? track->waiting : -1;
}

static void track_get_history(const struct track *track, const struct group_survey *survey,
                              struct progress_facts *facts)
{
    facts->waited_ms = track->waited_ms;
    facts->rewound_ms = track->rewound_ms;
    if (track->n_rises >= RISES_MIN && survey->now_ms - track->step.ms <= survey->limit_ms) {
        facts->rising_ms = track->step.ms - track->rise.ms;
        facts->risen = track->step.lag - track->rise.lag;
        facts->arrived = track->step.end - track->rise.end;
    }
}

/* Returns true if the track has ended. An application that is restarted with a back-off keeps its
 * tracks in between. */
static bool track_has_ended(const struct track *track, const struct group_survey *survey,
                            const struct group *group)
{
    return track->waited_ms == 0 || group->kind->state(group) == GROUP_STABLE ||
           survey->now_ms - track->attended_ms > 2 * survey->limit_ms;
}

/* Appends the position. `c` is NULL if the partition has no commit, which needs a track then. */
static void tracks_judge(struct group_survey *survey, struct group *group,
                         const struct image_topic *topic, int32_t partition, struct committed *c)
{
    struct progress_facts facts = PROGRESS_NO_FACTS;
    struct track *track = track_get(group, topic, partition, false);
    int64_t blocked_at = survey_get_log(survey, topic, partition, &facts);
    facts.limit_ms = survey->limit_ms;
    if (c != NULL) {
        facts.committed = c->offset;
        facts.highest = c->highest;
        /* The end may have been read before the commit arrived. */
        facts.may_lead |= c->committed_ms >= survey->began_ms;
    } else {
        facts.waiting = track_count_waiting(track, survey, &facts);
    }
    bool has_unread = progress_judge(&facts).has_unread;
    bool is_attended =
        (has_unread || c == NULL) && track_is_attended(survey, group, topic, c, track);
    if (track == NULL && is_attended) {
        track = track_get(group, topic, partition, true);
    }
    if (track != NULL && facts.end >= 0) {
        track_observe(track, survey, &facts,
                      is_attended && has_unread && (blocked_at < 0 || facts.committed > blocked_at),
                      group->kind->n_members(group) > 0);
        track->attended_ms = is_attended ? survey->now_ms : track->attended_ms;
        if (!is_attended && (!has_unread || track_has_ended(track, survey, group))) {
            track_free(group, track);
            track = NULL;
        }
    }
    if (track != NULL) {
        track_get_history(track, survey, &facts);
    }
    if (c == NULL && (track == NULL || (!has_unread && track->owned_ms < survey->began_ms))) {
        return;
    }
    struct progress_verdict verdict = progress_judge(&facts);
    if (c != NULL && facts.end >= 0) {
        if (verdict.deleted > 0 && !c->is_overtaken) {
            group_note_deleted(group, topic->name, partition, c->offset, verdict.deleted);
        }
        c->is_overtaken = verdict.deleted > 0;
        c->highest = has_unread ? c->highest : c->offset;
    }
    survey->positions = mem_grow(survey->positions, &survey->positions_cap, survey->n_positions + 1,
                                 sizeof *survey->positions);
    survey->positions[survey->n_positions++] =
        (struct survey_position){ topic, partition, c != NULL ? c->moved_ms : -1, facts, verdict };
}

static int tracks_compare_positions(const void *a, const void *b)
{
    const struct survey_position *first = a, *second = b;
    return first->topic != second->topic ? strcmp(first->topic->name, second->topic->name)
                                         : first->partition - second->partition;
}

void group_survey_judge(struct group_survey *survey, struct group *group)
{
    const struct image *image = coord_image(group->groups->log);
    survey->n_positions = 0;
    map_each (topic_node, &group->topics) {
        const struct offset_topic *offsets = container_of(topic_node, struct offset_topic, node);
        const struct image_topic *topic = image_topic(image, offsets->name);
        map_each (node, &offsets->partitions) {
            struct committed *c = container_of(node, struct committed, node);
            if (topic != NULL && offset_is_position(topic, c)) {
                tracks_judge(survey, group, topic, c->partition, c);
            }
        }
    }
    size_t n_committed = survey->n_positions;
    map_each (node, &group->tracks) {
        struct track *track = container_of(node, struct track, node);
        const struct image_topic *topic = image_topic_by_id(image, &track->topic_id);
        if (topic != NULL && offsets_position(group, topic, track->partition) != NULL) {
            continue;
        }
        if (topic == NULL || track->reader == 0) { /* the topic or the offset was deleted */
            track_free(group, track);
        } else {
            tracks_judge(survey, group, topic, track->partition, NULL);
        }
    }
    if (survey->n_positions > n_committed) {
        qsort(survey->positions, survey->n_positions, sizeof *survey->positions,
              tracks_compare_positions);
    }
    loop_spend(survey->coord->loop, group->n_offsets + group->tracks.n);
}

void group_survey_judge_named(struct group_survey *survey, struct groups *groups, struct text id)
{
    struct group *group = groups_find(groups, id);
    survey->n_positions = 0;
    if (group != NULL) {
        group_survey_judge(survey, group);
    }
}
