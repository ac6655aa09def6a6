/* The health check of mirrors, for the partitions that this node leads. */
#include "broker/admin/health_report.h"

#include <chronik/mirror/status.h>
#include <inttypes.h>

enum { MIRRORS_FINDINGS_MAX = 5, MIRRORS_BEHIND_MS = 5 * 60 * 1000 };

struct mirrors_finding {
    enum problem problem; /* PROBLEM_NONE: waiting may suffice */
    const char *text;     /* follows the topic's name; NULL: nothing was found */
};

static struct mirrors_finding mirrors_topic_fault(const struct mirror_status *s,
                                                  struct arena *arena)
{
    struct mirrors_finding f = { 0 };
    if (s->n_in[MIRROR_IS_FAILED] > 0) {
        f.problem =
            mirror_fault_problem(s->fault, mirror_stage_count(s->topic, MIRROR_STAGE_WAITING) > 0);
        f.text = arena_printf(arena, "has failed: %s", mirror_fault_text(s->fault)).data;
    } else if (s->is_blocked) {
        f.problem = PROBLEM_MIRROR_BLOCKED;
        f.text = MIRROR_BLOCKED_TEXT;
    } else if (s->is_partial) {
        f.problem = PROBLEM_MIRROR_PARTIAL;
        f.text = MIRROR_PARTIAL_TEXT;
    } else if (s->late > 0) {
        f.problem = PROBLEM_MIRROR_LATE_WRITES;
        f.text = arena_printf(arena, "has stopped, and the source has %" PRId64 " more offset%s",
                              s->late, s->late == 1 ? "" : "s")
                     .data;
    }
    return f;
}

/* Finds what does no harm before a promotion or a failover. */
static struct mirrors_finding mirrors_topic_note(const struct mirror_status *s, struct arena *arena)
{
    struct mirrors_finding f = { 0 };
    if (s->problem != NULL) {
        f.problem = PROBLEM_MIRROR_STALLED;
        f.text = arena_printf(arena, "is not being copied: %s", s->problem).data;
    } else if (s->is_waiting && s->n_in[MIRROR_IS_FAILED] == 0) {
        f.problem = PROBLEM_MIRROR_WAITING;
        f.text = MIRROR_WAITING_TEXT;
    } else if (s->n_in[MIRROR_IS_STALE] > 0) {
        f.problem = PROBLEM_MIRROR_STALE;
        f.text = "is stale: it " MIRROR_STALE_TEXT;
    } else if (s->is_refilling && s->n_in[MIRROR_IS_FAILED] == 0) {
        f.problem = PROBLEM_MIRROR_REFILLING;
        f.text = MIRROR_REFILLING_TEXT;
    } else if (s->behind_ms > MIRRORS_BEHIND_MS) {
        f.text =
            arena_printf(arena, "is %s behind", health_duration(arena, (double)s->behind_ms / 1000))
                .data;
    }
    return f;
}

/* Adds the fact, and returns its advice. `topic` is empty for the whole mirror. */
static struct remedy mirrors_about(struct health_report *report, enum problem problem,
                                   const char *mirror, const char *topic, bool with_last_resort)
{
    if (problem == PROBLEM_NONE) {
        const struct problem_subject subject = { .topic = text_of(topic),
                                                 .value = text_of(mirror) };
        return problem_advice(PROBLEM_MIRROR_REFILLING, &subject, 1, false, report->arena);
    }
    struct describe_health_response_fact *fact = health_about(report, problem);
    fact->value = arena_text(report->arena, text_of(mirror));
    fact->topic = arena_printf(report->arena, "%s", topic);
    return problem_advice(problem, &PROBLEM_SUBJECT(fact), 1, with_last_resort, report->arena);
}

static void
mirrors_check_topics(struct health_report *report, const struct mirror_status *statuses, size_t n,
                     struct mirrors_finding (*find)(const struct mirror_status *, struct arena *),
                     enum health_condition condition)
{
    for (size_t i = 0, n_found = 0; i < n && n_found < MIRRORS_FINDINGS_MAX; i++) {
        const struct image_topic *topic = statuses[i].topic;
        struct mirrors_finding f = find(&statuses[i], report->arena);
        if (f.text == NULL) {
            continue;
        }
        bool may_name = health_may_name(report, topic->name);
        struct remedy advice =
            mirrors_about(report, f.problem, topic->mirror, may_name ? topic->name : "",
                          f.problem != PROBLEM_MIRROR_STALLED);
        health_warn(report, condition,
                    arena_printf(report->arena, "%s of the mirror %s %s",
                                 may_name ? topic->name : "a topic", topic->mirror, f.text),
                    advice);
        n_found++;
    }
}

void mirrors_check_health(struct health_report *report)
{
    const struct mirrors *all = report->broker->api.mirrors;
    struct mirror_status *statuses;
    size_t n = mirrors_status(all, report->arena, &statuses);
    for (size_t i = 0; i < image_mirror_count(report->image); i++) {
        const struct image_mirror *mirror = image_mirror_at(report->image, i);
        const char *outage = mirrors_outage(all, mirror->name);
        bool is_copying = false;
        if (outage == NULL || mirror->is_paused) {
            continue;
        }
        for (size_t k = 0; k < n; k++) {
            if (mirror_has_topic(mirror->name, statuses[k].topic)) {
                is_copying |= statuses[k].n_in[MIRROR_IS_COPYING] > 0;
                statuses[k].problem = NULL; /* the outage explains it */
                statuses[k].is_waiting = false;
            }
        }
        struct text message = arena_printf(
            report->arena, "node %" PRId32 " cannot use the source of the mirror %s: %s",
            report->broker->node_id, mirror->name, outage);
        struct remedy advice =
            mirrors_about(report, PROBLEM_MIRROR_STALLED, mirror->name, "", is_copying);
        health_warn(report, is_copying ? HEALTH_MIRROR_FAILED : HEALTH_MIRROR_BEHIND, message,
                    advice);
    }
    mirrors_check_topics(report, statuses, n, mirrors_topic_fault, HEALTH_MIRROR_FAILED);
    mirrors_check_topics(report, statuses, n, mirrors_topic_note, HEALTH_MIRROR_BEHIND);
}
