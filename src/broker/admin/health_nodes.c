/* The health checks of a cluster's members: nodes of another cluster, nodes that could not rejoin,
 * and nodes that are set aside or fall behind. The metadata has the cause of an impairment, so the
 * controller reports it even if the node itself cannot be asked. */
#include "broker/internal.h"
#include "health_report.h"

#include <chronik/meta/impairment.h>
#include <chronik/meta/site.h>
#include <inttypes.h>

void health_check_conflict(struct health_report *report)
{
    const struct broker *broker = report->broker;
    const struct membership_conflict *conflict = &broker->membership.conflict;
    if (loop_now_ns(broker->loop) >= conflict->until_ns) {
        return;
    }
    if (conflict->claim == PEER_EMPTY) {
        health_about(report, PROBLEM_NODE_EMPTY)->node = conflict->node;
        health_warn(report, HEALTH_OTHER_CLUSTER,
                    arena_printf(report->arena,
                                 "node %" PRId32 " runs at %s, but is empty, and lacks the secret "
                                 "of this cluster",
                                 conflict->node, conflict->address),
                    health_advice(report));
        return;
    }
    health_about(report, PROBLEM_TWO_CLUSTERS);
    health_warn(report, HEALTH_OTHER_CLUSTER,
                arena_printf(report->arena,
                             "there are two clusters: node %" PRId32
                             " has met a node of another cluster at %s%s",
                             broker->node_id, conflict->address,
                             conflict->claim == PEER_ALONE
                                 ? ", which has another secret and cannot be authenticated"
                                 : ""),
                health_advice(report));
}

/* Returns the addresses of the first brokers, which are the same on every node. */
static struct text health_list_members(const struct health_report *report)
{
    enum { MEMBERS_MAX = 5 };
    struct text list = text_of("");
    for (size_t i = 0, n = 0; i < image_broker_count(report->image) && n < MEMBERS_MAX; i++) {
        const struct image_broker *b =
            site_broker(report->broker, image_broker_at(report->image, i)->id);
        if (b != NULL) {
            const char *form = strchr(b->node_host, ':') != NULL ? "%s%s[%s]:%u" : "%s%s%s:%u";
            list = arena_printf(report->arena, form, list.data, n++ > 0 ? "," : "", b->node_host,
                                b->node_port);
        }
    }
    return list;
}

/* A node's own entry may determine its port for nodes, so the entry stays in the list. */
static struct text health_list_voters(const struct health_report *report)
{
    const struct broker *broker = report->broker;
    struct options_voter voters[3] = { broker->options->voters[0] };
    unsigned n = 1;
    for (size_t i = 0; i < image_broker_count(report->image) && n < countof(voters); i++) {
        const struct image_broker *b = site_broker(broker, image_broker_at(report->image, i)->id);
        if (b != NULL && b->id != broker->node_id) {
            voters[n++] = (struct options_voter){ b->id, (char *)b->node_host, b->node_port };
        }
    }
    if (n < countof(voters)) {
        return TEXT_NULL; /* a list cannot have two entries */
    }
    struct buf line = { 0 };
    voters_format(voters, n, &line);
    struct text list = arena_text(report->arena, text_trim(text_part((char *)line.data, line.len)));
    buf_release(&line);
    return list;
}

/* Returns the advice for a node whose settings name no other node; otherwise no advice. */
static struct remedy health_advise_addresses(const struct health_report *report)
{
    const struct options *options = report->broker->options;
    if (!options->may_found || options->n_voters > 1) {
        return REMEDY_EMPTY;
    }
    if (options->n_voters == 0) {
        return ADVISE(ADVICE_NAME_MEMBERS, report->arena, .value = health_list_members(report));
    }
    struct text list = health_list_voters(report);
    return list.data != NULL ? ADVISE(ADVICE_LIST_VOTERS, report->arena, .value = list)
                             : REMEDY_EMPTY;
}

void health_check_rejoin(struct health_report *report)
{
    const struct broker *broker = report->broker;
    const char *secret = broker->options->secret_in_log_dir;
    if (image_broker_count(report->image) < 2 || site_is_copy(broker->membership.site)) {
        return;
    }
    struct remedy advice = health_advise_addresses(report);
    struct text lack = text_of("its settings name no other node");
    if (secret != NULL) {
        bool lacks_both = advice.text.len > 0;
        lack = arena_printf(report->arena, "%s%sits secret is only in %s",
                            lacks_both ? lack.data : "", lacks_both ? ", and " : "", secret);
        advice =
            remedy_join(advice, "; ", advice_of(ADVICE_KEEP_SECRET, report->arena), report->arena);
    }
    if (advice.text.len > 0) {
        health_warn(report, HEALTH_CANNOT_REJOIN,
                    arena_printf(report->arena,
                                 "node %" PRId32 " could not rejoin with an empty disk: %s",
                                 broker->node_id, lack.data),
                    advice);
    }
}

/* A fenced node is reported as offline, and may have recovered or stopped since. */
static enum impairment health_impairment_of(const struct image_broker *b)
{
    return b->fenced ? IMPAIRMENT_NONE : (enum impairment)b->impairment;
}

void health_check_impairments(struct health_report *report)
{
    for (size_t i = 0; i < image_broker_count(report->image); i++) {
        const struct image_broker *b = image_broker_at(report->image, i);
        if (health_impairment_of(b) != IMPAIRMENT_NONE) {
            enum impairment impairment = health_impairment_of(b);
            health_about(report, PROBLEM_NODE_IMPAIRED)->node = b->id;
            health_warn(report, HEALTH_SET_ASIDE,
                        arena_printf(report->arena, "node %" PRId32 " is set aside, because %s",
                                     b->id, impairment_cause(impairment)),
                        impairment_advice(impairment, b->id, report->arena));
        } else if (meta_node_is_saturated(report->broker->meta, b->id)) {
            health_about(report, PROBLEM_NODE_IMPAIRED)->node = b->id;
            health_warn(report, HEALTH_SATURATED,
                        arena_printf(report->arena,
                                     "node %" PRId32 " is slow and lacks the capacity for the "
                                     "load, so it stays in the ISRs and holds producers back",
                                     b->id),
                        health_advice(report));
        }
    }
}

void health_check_catch_up(struct health_report *report)
{
    const struct catch_up *c = &report->broker->replicas.catch_up;
    if (c->is_falling_behind) {
        health_about(report, PROBLEM_FALLING_BEHIND);
        health_warn(report, HEALTH_FALLING_BEHIND,
                    arena_printf(report->arena,
                                 "node %" PRId32 " is falling further behind: it lacks %" PRIu64
                                 " committed records",
                                 report->broker->node_id, c->behind.lag),
                    health_advice(report));
    }
}

void health_collect_impairments(struct buf *out, void *arg)
{
    static const char NAME[] = "chronikd_node_set_aside";
    static const char *const CAUSES[IMPAIRMENT_COUNT] = {
        [IMPAIRMENT_NONE] = "none",
        [IMPAIRMENT_NO_DESCRIPTORS] = "no-descriptors",
        [IMPAIRMENT_FULL_DISK] = "full-disk",
        [IMPAIRMENT_BROKEN_LINK] = "broken-link",
        [IMPAIRMENT_SLOW_DISK] = "slow-disk",
        [IMPAIRMENT_SLOW_PROCESSOR] = "slow-processor",
        [IMPAIRMENT_SLOW_LINK] = "slow-network",
        [IMPAIRMENT_NO_KEYS] = "no-oauth-keys",
    };
    const struct broker *broker = arg;
    metrics_write_head(out, NAME, "gauge",
                       "1 while the node with this id is set aside, by cause; on the controller.");
    if (broker->state != BROKER_SERVING || !meta_is_controller(broker->meta)) {
        return;
    }
    const struct image *image = meta_image(broker->meta);
    for (size_t i = 0; i < image_broker_count(image); i++) {
        const struct image_broker *b = image_broker_at(image, i);
        enum impairment impairment = health_impairment_of(b);
        const char *cause = (size_t)impairment < countof(CAUSES) ? CAUSES[impairment] : NULL;
        char *labels =
            mem_sprintf("id=\"%" PRId32 "\",cause=\"%s\"", b->id, cause != NULL ? cause : "other");
        metrics_write_value(out, NAME, labels, impairment != IMPAIRMENT_NONE);
        free(labels);
    }
}
