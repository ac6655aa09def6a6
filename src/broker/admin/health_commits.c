/* The health check of partitions whose high watermark stands still although records wait. Their
 * producers time out, and their consumers get nothing, while the metadata may show a full ISR. */
#include "broker/internal.h"
#include "health_names.h"

#include <inttypes.h>

enum {
    COMMITS_STALL_S = 10,
    COMMITS_CAUSES_MAX = 4,
    COMMITS_EXAMINED_MAX = 1000, /* partitions, beginning with the longest stall */
};

struct commits_stall {
    struct text cause;
    struct remedy remedy;
    struct health_names names;
};

/* Returns "node 2" or "nodes 2, 3"; an empty text if no follower holds back the high watermark.
 * The ids are sorted, so that partitions with the same followers have the same cause. */
static struct text commits_name_followers(const struct partition *p, struct arena *arena)
{
    bool lacks_members = !isr_is_large_enough(p);
    int32_t *awaited = arena_alloc_array(arena, p->isr.n_followers, sizeof *awaited);
    unsigned n = 0;
    for (unsigned i = 0; i < p->isr.n_followers; i++) {
        const struct follower *f = &p->isr.followers[i];
        if (lacks_members ? !f->in_isr
                          : isr_counts(p, f->broker) && f->durable_end <= p->high_watermark) {
            unsigned at = n++;
            for (; at > 0 && awaited[at - 1] > f->broker; at--) {
                awaited[at] = awaited[at - 1];
            }
            awaited[at] = f->broker;
        }
    }
    const char *ids = "";
    for (unsigned i = 0; i < n; i++) {
        ids = arena_printf(arena, "%s%s%" PRId32, ids, i > 0 ? ", " : "", awaited[i]).data;
    }
    return n == 0 ? text_of("") : arena_printf(arena, "node%s %s", n > 1 ? "s" : "", ids);
}

static void commits_explain(const struct partition *p, struct arena *arena, struct text *ret_cause,
                            struct remedy *ret_remedy)
{
    struct text followers = commits_name_followers(p, arena);
    struct text awaited = followers;
    if (log_durable_end(p->log) <= p->high_watermark) {
        *ret_cause = text_of("its own disk");
        awaited = arena_printf(arena, "node %" PRId32, p->leader);
    } else if (followers.len == 0) {
        *ret_cause = text_of("the controller");
        awaited = text_of("the voters");
    } else {
        *ret_cause = arena_printf(arena, "%s%s", followers.data,
                                  isr_is_large_enough(p) ? "" : " to rejoin the ISR");
    }
    *ret_remedy = ADVISE(ADVICE_CHECK_AWAITED, arena, .value = awaited);
}

void health_check_commits(struct health_report *report)
{
    const struct broker *broker = report->broker;
    struct arena *arena = report->arena;
    struct commits_stall stalls[COMMITS_CAUSES_MAX];
    size_t n_stalls = 0, n_examined = 0;
    if (!replicas_hold_lease(&broker->replicas)) {
        return; /* the followers may have turned to another leader */
    }
    list_each (it, &broker->replicas.uncommitted) {
        const struct partition *p = container_of(it, struct partition, uncommitted);
        if (loop_now_ns(broker->loop) - p->waiting_since_ns < COMMITS_STALL_S * NS_PER_S ||
            n_examined++ == COMMITS_EXAMINED_MAX) {
            break;
        }
        if (p->role != PARTITION_LEADER || p->log == NULL) {
            continue;
        }
        struct text cause;
        struct remedy remedy;
        commits_explain(p, arena, &cause, &remedy);
        size_t i = 0;
        while (i < n_stalls && !text_equal(stalls[i].cause, cause)) {
            i++;
        }
        if (i == n_stalls && n_stalls < countof(stalls)) {
            stalls[n_stalls++] = (struct commits_stall){ .cause = cause, .remedy = remedy };
        }
        if (i < n_stalls) {
            health_names_add(report, &stalls[i].names, p->topic->name, p->index);
        }
    }
    for (size_t i = 0; i < n_stalls; i++) {
        health_about_names(report, PROBLEM_PARTITION_STALLED, &stalls[i].names, "");
        health_warn(report, HEALTH_COMMITS_STALLED,
                    arena_printf(arena,
                                 "the high watermark of %s has not advanced for %d s: node %" PRId32
                                 " waits for %s",
                                 health_names_text(arena, &stalls[i].names), COMMITS_STALL_S,
                                 broker->node_id, stalls[i].cause.data),
                    stalls[i].remedy);
    }
    health_pass(report, text_of("no high watermark is stalled"));
}
