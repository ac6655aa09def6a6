/* The health check of mirrors, for the partitions that this node leads. The remedies depend on
 * both clusters, so they are left to `chronikctl mirror status`. */
#include "broker/admin/health_report.h"

#include <chronik/mirror/status.h>
#include <inttypes.h>

enum { MIRRORS_FINDINGS_MAX = 5, MIRRORS_BEHIND_MS = 5 * 60 * 1000 };

static struct text mirrors_remedy(const struct health_report *report, const char *mirror)
{
    return arena_printf(report->arena, "see the next step: chronikctl mirror status %s", mirror);
}

/* Returns what is wrong with the topic, to follow its name; or NULL. */
static const char *mirrors_topic_fault(const struct mirror_status *s, struct arena *arena)
{
    if (s->n_in[MIRROR_IS_FAILED] > 0) {
        return arena_printf(arena, "has failed: %s", mirror_fault_text(s->fault)).data;
    }
    if (s->is_blocked) {
        return MIRROR_BLOCKED_TEXT;
    }
    if (s->late > 0) {
        return arena_printf(arena, "has stopped, and the source has %" PRId64 " more offset%s",
                            s->late, s->late == 1 ? "" : "s")
            .data;
    }
    return NULL;
}

/* Likewise, for what does no harm before a promotion or failover. */
static const char *mirrors_topic_note(const struct mirror_status *s, struct arena *arena)
{
    if (s->problem != NULL) {
        return arena_printf(arena, "is not being copied: %s", s->problem).data;
    }
    if (s->n_in[MIRROR_IS_STALE] > 0) {
        return "is stale: it " MIRROR_STALE_TEXT;
    }
    if (s->behind_ms > MIRRORS_BEHIND_MS) {
        return arena_printf(arena, "is %s behind",
                            health_duration(arena, (double)s->behind_ms / 1000))
            .data;
    }
    return NULL;
}

static void mirrors_check_topics(struct health_report *report, const struct mirror_status *statuses,
                                 size_t n,
                                 const char *(*find)(const struct mirror_status *, struct arena *),
                                 void (*add)(struct health_report *, struct text, struct text))
{
    for (size_t i = 0, n_found = 0; i < n && n_found < MIRRORS_FINDINGS_MAX; i++) {
        const struct image_topic *topic = statuses[i].topic;
        const char *finding = find(&statuses[i], report->arena);
        if (finding != NULL) {
            const char *name = health_may_name(report, topic->name) ? topic->name : "a topic";
            add(report,
                arena_printf(report->arena, "%s of the mirror %s %s", name, topic->mirror, finding),
                mirrors_remedy(report, topic->mirror));
            n_found++;
        }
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
            }
        }
        struct text message = arena_printf(
            report->arena, "node %" PRId32 " cannot use the source of the mirror %s: %s",
            report->broker->node_id, mirror->name, outage);
        if (is_copying) {
            health_fault(report, message, mirrors_remedy(report, mirror->name));
        } else {
            health_note(report, message, mirrors_remedy(report, mirror->name));
        }
    }
    mirrors_check_topics(report, statuses, n, mirrors_topic_fault, health_fault);
    mirrors_check_topics(report, statuses, n, mirrors_topic_note, health_note);
}
