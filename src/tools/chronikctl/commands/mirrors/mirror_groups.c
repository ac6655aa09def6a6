/* Shows which groups of the source can move to this cluster, and what holds back the others. */
#include "mirror.h"

#include "tools/admin/groups.h"

#include <chronik/base/pattern.h>

/* The causes that this command adds to enum mirror_group_cause. */
enum { GROUP_CAUSE_BELOW_START = -1, GROUP_CAUSE_UNCHECKED = -2 };

enum { GROUPS_GRACE_MS = 3000 }; /* beyond one round of discovery and one of offsets */

static const struct mirror_group_words {
    const char *state, *next;
} MIRROR_GROUP_WORDS[] = {
    [MIRROR_GROUP_READY] = { "ready", "start its consumers here" },
    [MIRROR_GROUP_ACTIVE] = { "active", "stop its consumers at the source" },
    [MIRROR_GROUP_AHEAD] = { "ahead", "wait until its offsets are copied" },
    [MIRROR_GROUP_MOVED] = { "moved", "none: it consumes here" },
    [MIRROR_GROUP_SPLIT] = { "split", "it has consumed in both clusters: stop it in one. A member "
                                      "that has crashed counts until its session times out, by "
                                      "default for 45 seconds" },
};

static bool mirror_group_may_move(const struct describe_mirrors_response_group *group)
{
    return group->state == MIRROR_GROUP_READY || group->state == MIRROR_GROUP_MOVED;
}

/* Also returns true if the group's offsets are not known yet. */
static bool mirror_group_reads(const struct describe_mirrors_response_group *group,
                               const struct describe_mirrors_response *selected)
{
    bool reads = group->n_topics == 0;
    for (int32_t i = 0; i < group->n_topics; i++) {
        reads |= admin_mirrored_topic(selected, group->topics[i]) != NULL;
    }
    return reads;
}

/* Explains an offset above the end of the copy. Returns true if waiting does not help. A slow or
 * throttled copy knows only an old end offset of the source. */
static bool advise_group_lag(const struct mirror_view *view,
                             const struct describe_mirrors_response_group *group, struct buf *out,
                             struct remedy *command)
{
    const struct describe_mirrors_response all = { .topics = view->topics,
                                                   .n_topics = (int32_t)view->n_topics };
    const struct describe_mirrors_response_topic *topic = admin_mirrored_topic(&all, group->topic);
    long long offset = group->offset;
    if (topic == NULL || group->partition < 0 || group->partition >= topic->n_partitions) {
        buf_printf(out, "the partition is missing here: see chronikctl mirror status");
        return true;
    }
    const struct describe_mirrors_response_partition *p = &topic->partitions[group->partition];
    int fault = (int)max_i64(topic->fault, p->fault);
    bool runs = topic->state < MIRROR_STOPPING;
    if (runs && fault != MIRROR_FAULT_NONE) {
        buf_printf(out, "%s: see chronikctl mirror status", mirror_fault_text(fault));
    } else if (topic->state == MIRROR_PAUSED) {
        buf_printf(out, "the topic is paused below offset %lld", offset);
        *command = ADVISE(ADVICE_RESUME_TOPIC, &view->ctl->admin.arena,
                          .value = text_of(view->name), .topic = topic->name);
    } else if (runs && p->source_end >= 0 && p->source_end < offset &&
               p->high_watermark >= p->source_end && p->silent_ms < GROUPS_GRACE_MS) {
        buf_printf(out,
                   "its offset %lld is beyond the source's end offset %lld: reset the offset at "
                   "the source",
                   offset, (long long)p->source_end);
    } else {
        buf_printf(out, "wait until the copy reaches offset %lld", offset);
        return false;
    }
    return true;
}

static bool mirror_setting_matches(const struct describe_mirrors_response_mirror *mirror,
                                   enum mirror_setting setting, struct text name)
{
    struct text list = admin_mirror_setting(mirror, setting);
    struct pattern *pattern = list.len > 0 ? mirror_pattern_new(list) : NULL;
    bool matches = pattern != NULL && pattern_matches(pattern, name);
    pattern_free(pattern);
    return matches;
}

/* Explains an offset that another mirror has to copy. Returns true if waiting does not help. */
static bool advise_other_mirror(const struct mirror_view *view,
                                const struct describe_mirrors_response_group *group,
                                struct buf *out, struct remedy *command)
{
    struct describe_mirrors_response_topic *topic = admin_mirrored_topic(view->all, group->topic);
    for (int32_t i = 0; topic != NULL && i < view->all->n_mirrors; i++) {
        const struct describe_mirrors_response_mirror *other = &view->all->mirrors[i];
        if (!text_equal(other->name, topic->mirror)) {
            continue;
        }
        const char *name =
            arena_printf(&view->ctl->admin.arena, "%.*s", TEXT_ARG(other->name)).data;
        if (other->is_paused) {
            buf_printf(out, "the topic's mirror is paused");
            *command = ADVISE(ADVICE_RESUME_MIRROR, &view->ctl->admin.arena, .value = other->name);
            return true;
        }
        if (!mirror_setting_matches(other, MIRROR_GROUPS_INCLUDE, group->name) ||
            mirror_setting_matches(other, MIRROR_GROUPS_EXCLUDE, group->name)) {
            buf_printf(
                out,
                "the mirror %s leaves the group out: change its groups.include or groups.exclude",
                name);
            return true;
        }
        if (group->partition >= 0 && group->partition < topic->n_partitions &&
            topic->partitions[group->partition].high_watermark < group->offset) {
            const struct mirror_view lagging = {
                .ctl = view->ctl, .name = name, .topics = topic, .n_topics = 1
            };
            return advise_group_lag(&lagging, group, out, command);
        }
    }
    buf_printf(out, "wait for the other mirror, which has this topic");
    return false;
}

/* Appends the cause, and may set a command. Returns true if waiting does not help. */
static bool advise_group_cause(const struct mirror_view *view,
                               const struct describe_mirrors_response_group *group, struct buf *out,
                               struct remedy *command)
{
    if (group->topic.len > 0 && group->partition >= 0) {
        buf_printf(out, "%.*s-%d: ", TEXT_ARG(group->topic), group->partition);
    }
    switch (group->cause) {
    case MIRROR_CAUSE_WATCHED:
        buf_printf(out, "wait until its offsets have not changed for a few seconds");
        return false;
    case MIRROR_CAUSE_OTHER_MIRROR:
        return advise_other_mirror(view, group, out, command);
    case GROUP_CAUSE_BELOW_START:
        buf_printf(out,
                   "its offset %lld is below the log start offset here: let the group catch up at "
                   "the source, or reset the offset",
                   (long long)group->offset);
        return true;
    case GROUP_CAUSE_UNCHECKED:
        buf_printf(out, "its offsets cannot be compared with the log start offsets here: a node is "
                        "unavailable, or you lack Describe on the group or its topics");
        return false;
    case MIRROR_CAUSE_LAG:
        return advise_group_lag(view, group, out, command);
    case MIRROR_CAUSE_SOURCE_ERROR:
    case MIRROR_CAUSE_COMMIT_ERROR:
        buf_printf(out, "its offsets cannot be %s: %s",
                   group->cause == MIRROR_CAUSE_SOURCE_ERROR ? "read at the source" : "stored here",
                   kafka_error_text(group->error));
        return !kafka_error_retriable(group->error);
    case MIRROR_CAUSE_NOT_MIRRORED:
        buf_printf(out,
                   "it also has offsets in topics that the mirror lacks: %.*s. Mirror these "
                   "topics, or delete these offsets at the source",
                   TEXT_ARG(group->topic));
        return true;
    case MIRROR_CAUSE_DELETED:
        buf_printf(out, "the source no longer has the copied offset %lld. To delete the copy",
                   (long long)group->offset);
        break;
    case MIRROR_CAUSE_OWN:
        buf_printf(out, "to go on at the source's offset %lld", (long long)group->offset);
        break;
    default:
        buf_printf(out, "a newer chronikctl shows the cause");
        return false;
    }
    *command = REMEDY("`chronikctl group forget {value} --topic {path}`", &view->ctl->admin.arena,
                      .value = group->name, .path = group->topic);
    return true;
}

struct group_advice {
    const char *state;
    struct remedy next;
    bool is_blocked;
};

static struct group_advice advise_group(const struct mirror_view *view,
                                        const struct describe_mirrors_response_group *group)
{
    uint8_t state = (uint8_t)group->state;
    state = state < countof(MIRROR_GROUP_WORDS) ? state : MIRROR_GROUP_AHEAD;
    struct group_advice advice = { .state = MIRROR_GROUP_WORDS[state].state,
                                   .next.text = text_of(MIRROR_GROUP_WORDS[state].next) };
    struct buf next = { 0 };
    if (state == MIRROR_GROUP_READY && view->mirror->is_paused) {
        advice.state = "blocked";
        advice.next = REMEDY("the mirror is paused: `chronikctl mirror resume {value}`",
                             &view->ctl->admin.arena, .value = text_of(view->name));
    }
    if (group->cause == MIRROR_CAUSE_NONE ||
        (state == MIRROR_GROUP_ACTIVE && group->cause == MIRROR_CAUSE_LAG)) {
        return advice;
    }
    if (state != MIRROR_GROUP_AHEAD) {
        buf_printf(&next, "%s; ", advice.next.text.data);
    }
    struct remedy command = REMEDY_EMPTY;
    if (advise_group_cause(view, group, &next, &command) && state == MIRROR_GROUP_AHEAD) {
        advice.state = "blocked";
        advice.is_blocked = true;
    }
    advice.next.text = arena_text(&view->ctl->admin.arena, text_part((char *)next.data, next.len));
    advice.next = remedy_join(advice.next, ": ", command, &view->ctl->admin.arena);
    buf_release(&next);
    return advice;
}

void mirror_warn_of_split_groups(struct ctl *ctl,
                                 const struct describe_mirrors_response_mirror *mirror,
                                 const struct describe_mirrors_response *selected,
                                 const char *where)
{
    struct buf names = { 0 };
    unsigned n = 0;
    for (int32_t i = 0; i < mirror->n_groups; i++) {
        const struct describe_mirrors_response_group *group = &mirror->groups[i];
        if (group->state == MIRROR_GROUP_SPLIT && mirror_group_reads(group, selected) &&
            n++ < MIRROR_NAMED_MAX) {
            buf_printf(&names, "%s%.*s", n > 1 ? ", " : "", TEXT_ARG(group->name));
        }
    }
    if (n > 0) {
        const char *check =
            ctl_offer(ctl, "`chronikctl mirror groups {value} --wait`", .value = mirror->name);
        ctl_note(ctl,
                 "warning: these groups are split, and may read records twice: %.*s%s. Before they "
                 "move, run %s: %s",
                 (int)names.len, (char *)names.data, n > MIRROR_NAMED_MAX ? " and more" : "", where,
                 check);
    }
    buf_release(&names);
}

void mirror_note_groups(const struct mirror_view *view)
{
    const struct describe_mirrors_response selected = { .topics = view->topics,
                                                        .n_topics = (int32_t)view->n_topics };
    struct buf names = { 0 };
    unsigned n = 0;
    for (int32_t i = 0; i < view->mirror->n_groups; i++) {
        const struct describe_mirrors_response_group *group = &view->mirror->groups[i];
        if (mirror_group_reads(group, &selected) && !mirror_group_may_move(group) &&
            n++ < MIRROR_NAMED_MAX) {
            buf_printf(&names, "%s%.*s", n > 1 ? ", " : "", TEXT_ARG(group->name));
        }
    }
    if (n > 0) {
        ctl_note(view->ctl,
                 "groups that are not ready to move: %.*s%s; see chronikctl mirror groups %s",
                 (int)names.len, (char *)names.data, n > MIRROR_NAMED_MAX ? " and more" : "",
                 view->name);
    }
    buf_release(&names);
}

static bool mirror_group_is_named(struct names names, struct text group)
{
    bool is_named = names.n == 0;
    for (size_t i = 0; i < names.n; i++) {
        is_named |= name_matches(names.items[i], false, group);
    }
    return is_named;
}

static bool mirror_has_blocked_group(const struct mirror_view *view, struct names names)
{
    for (int32_t i = 0; i < view->mirror->n_groups; i++) {
        const struct describe_mirrors_response_group *group = &view->mirror->groups[i];
        if (mirror_group_is_named(names, group->name) && advise_group(view, group).is_blocked) {
            return true;
        }
    }
    return false;
}

/* Returns what the named groups wait for, or NULL. Only offsets read since that time count, as a
 * consumer commits when it stops. A group may be blocked just because discovery or the source's end
 * offsets are behind, so that state counts only after `blocked_ms`. */
static const char *mirror_groups_awaited(const struct mirror_view *view, int64_t since_ms,
                                         int64_t blocked_ms)
{
    struct names names = mirror_operands(view->ctl);
    size_t n_named = 0;
    const char *awaited = NULL;
    for (int32_t i = 0; i < view->mirror->n_groups; i++) {
        const struct describe_mirrors_response_group *group = &view->mirror->groups[i];
        if (!mirror_group_is_named(names, group->name)) {
            continue;
        }
        struct group_advice advice = advise_group(view, group);
        bool is_fresh = mirror_is_since(view, group->synced_ms, since_ms);
        if (advice.is_blocked && view->asked_ms >= blocked_ms &&
            (is_fresh || group->error != KAFKA_NONE)) {
            return NULL;
        }
        bool is_settled = mirror_group_may_move(group) || group->state == MIRROR_GROUP_SPLIT;
        if (awaited == NULL && (!is_settled || !is_fresh)) {
            awaited =
                arena_printf(&view->ctl->admin.arena, "the group %.*s: %.*s", TEXT_ARG(group->name),
                             TEXT_ARG(is_settled ? text_of("its last offsets") : advice.next.text))
                    .data;
        }
        n_named++;
    }
    bool has_all = names.n > 0 && n_named == names.n && !names_have_pattern(names);
    has_all |= mirror_is_since(view, view->mirror->groups_ms, since_ms);
    return has_all || awaited != NULL ? awaited : "the source's groups";
}

/* Must follow each reading of the view. Returns false after reporting a failure. */
static bool mirror_read_others(struct mirror_view *view)
{
    view->all = NULL;
    for (int32_t i = 0; i < view->mirror->n_groups; i++) {
        if (view->mirror->groups[i].cause == MIRROR_CAUSE_OTHER_MIRROR) {
            view->all = admin_describe_mirrors(&view->ctl->admin, NULL);
            return view->all != NULL;
        }
    }
    return true;
}

/* `here` is NULL if the group's coordinator is unknown. */
static void mirror_check_start(const struct mirror_view *view, const struct topics *topics,
                               const struct group *here,
                               struct describe_mirrors_response_group *group)
{
    const struct describe_mirrors_response mirrored = { .topics = view->topics,
                                                        .n_topics = (int32_t)view->n_topics };
    int32_t n_commits = here != NULL ? here->n_commits : 0;
    for (int32_t i = 0; i < group->n_topics; i++) {
        const struct describe_mirrors_response_topic *topic =
            admin_mirrored_topic(&mirrored, group->topics[i]);
        if (topic != NULL && topic->fault == MIRROR_FAULT_NONE &&
            (n_commits == 0 || topics_find(topics, topic->name) == NULL)) {
            group->cause = GROUP_CAUSE_UNCHECKED;
        }
    }
    for (int32_t i = 0; i < n_commits; i++) {
        const struct group_commit *commit = &here->commits[i];
        const struct topic *topic = topics_find(topics, commit->topic);
        if (topic == NULL || commit->partition < 0 ||
            commit->partition >= topic->metadata->n_partitions) {
            continue;
        }
        int64_t start = topic->stats[commit->partition].start;
        if (start < 0) {
            group->cause = GROUP_CAUSE_UNCHECKED;
        } else if (commit->offset < start) {
            group->cause = GROUP_CAUSE_BELOW_START;
            group->topic = commit->topic;
            group->partition = commit->partition;
            group->offset = commit->offset;
            break;
        }
    }
    if (group->cause != MIRROR_CAUSE_NONE) {
        group->state = MIRROR_GROUP_AHEAD;
    }
}

/* A group is not ready if auto.offset.reset would replace an offset. Returns false if a group could
 * not be checked. A failed request affects only the groups that need its response. */
static bool mirror_check_starts(const struct mirror_view *view, struct names names)
{
    struct admin *admin = &view->ctl->admin;
    size_t n = 0, n_all = (size_t)view->mirror->n_groups;
    struct describe_mirrors_response_group **ready =
        arena_alloc_array(&admin->arena, n_all + 1, sizeof *ready);
    const char **ids = arena_alloc_array(&admin->arena, n_all + 1, sizeof *ids);
    for (size_t i = 0; i < n_all; i++) {
        struct describe_mirrors_response_group *group = &view->mirror->groups[i];
        if (group->state == MIRROR_GROUP_READY && mirror_group_is_named(names, group->name)) {
            ids[n] = arena_printf(&admin->arena, "%.*s", TEXT_ARG(group->name)).data;
            ready[n++] = group;
        }
    }
    struct topics topics = { .n = 0 };
    struct groups here = { .n = 0 };
    admin->is_quiet = true;
    if (n > 0 && topics_read_all(admin, &topics)) {
        groups_find(admin, ids, n, &here);
        groups_read(admin, &topics, &here);
        groups_measure(admin, &topics, &here);
    }
    admin->is_quiet = false;
    bool is_checked = true;
    for (size_t i = 0; i < n; i++) {
        mirror_check_start(view, &topics, groups_get(&here, ready[i]->name), ready[i]);
        is_checked &= ready[i]->cause != GROUP_CAUSE_UNCHECKED;
    }
    return is_checked;
}

/* Completes the states of the named groups; with --wait, once they are final. */
static bool mirror_settle_groups(struct mirror_view *view, struct names names)
{
    bool waits = args_has(&view->ctl->args, FLAG_WAIT);
    int64_t began_ms = view->asked_ms, refresh_ms = MIRROR_LOOK_MS;
    text_to_i64(admin_mirror_setting(view->mirror, MIRROR_REFRESH_MS), &refresh_ms);
    int64_t grace_ms = min_i64(refresh_ms, MIRROR_LOOK_MS) * 3 / 2 + GROUPS_GRACE_MS;
    int64_t blocked_ms = began_ms + grace_ms, awaited_ms = began_ms;
    while (mirror_read_others(view)) {
        const char *awaited = waits ? mirror_groups_awaited(view, began_ms, blocked_ms) : NULL;
        if (awaited != NULL) {
            awaited_ms = view->answered_ms;
        } else if (mirror_check_starts(view, names) || !waits ||
                   view->asked_ms - awaited_ms > MIRROR_LOOK_MS) {
            return true;
        }
        bool was_blocked = mirror_has_blocked_group(view, names);
        if (!mirror_check_running(view) ||
            !mirror_poll(view, awaited != NULL ? awaited : "the log start offsets")) {
            return false;
        }
        if (!was_blocked) {
            blocked_ms = view->asked_ms + grace_ms;
        }
    }
    return false;
}

static int mirror_compare_groups(const void *a, const void *b)
{
    const struct describe_mirrors_response_group *first = a, *second = b;
    return text_compare(first->name, second->name);
}

void run_mirror_groups(struct ctl *ctl)
{
    struct names names = mirror_operands(ctl);
    struct mirror_view view;
    if (!mirror_open(ctl, (struct names){ .n = 0 }, &view) || !mirror_settle_groups(&view, names)) {
        return;
    }
    if (names.n == 0) {
        mirror_note_omissions(&view);
    }
    if (view.mirror->problem.len > 0) {
        ctl_note(ctl, "warning: the states may be outdated; the source: %.*s",
                 TEXT_ARG(view.mirror->problem));
    }
    struct describe_mirrors_response_group *groups = view.mirror->groups;
    size_t n = (size_t)view.mirror->n_groups;
    if (n > 0) {
        qsort(groups, n, sizeof *groups, mirror_compare_groups);
    }
    for (size_t i = 0; i < n; i++) {
        if (mirror_group_is_named(names, groups[i].name)) {
            struct group_advice advice = advise_group(&view, &groups[i]);
            output_text(&ctl->output, groups[i].name);
            output_text(&ctl->output, text_of(advice.state));
            output_number(&ctl->output, groups[i].n_topics);
            output_number(&ctl->output, groups[i].synced_ms);
            output_text(&ctl->output, advice.next.text);
            output_text(&ctl->output, advice.next.commands);
            if (!mirror_group_may_move(&groups[i]) && args_has(&ctl->args, FLAG_WAIT)) {
                ctl_fail(ctl, CTL_CHECK_FAILED, "the group %.*s cannot move",
                         TEXT_ARG(groups[i].name));
            }
        }
    }
    for (size_t k = 0; k < names.n; k++) {
        size_t i = 0;
        while (i < n && !name_matches(names.items[k], false, groups[i].name)) {
            i++;
        }
        if (i == n) {
            ctl_fail(ctl, CTL_FAILED,
                     "%s: no offsets of such a group are copied: it has none in the mirror's "
                     "topics, is excluded, or the login lacks Describe on it. Offsets that were "
                     "copied earlier stay until chronikctl group delete",
                     names.items[k]);
        }
    }
}
