/* Reads DescribeMirrors from every node, page by page, and merges the responses. */
#include "mirrors.h"

#include "topics.h"

#include <errno.h>

enum {
    MIRRORS_TOPICS_MAX = 1000, /* of one AlterMirrors */
    MIRRORS_SILENT_MS = 15000, /* an older figure of the source says nothing about the lag */
};

/* Returns a new array with the items of both, and adds to `*n`. */
static void *mirrors_concat(struct admin *admin, const void *items, int32_t *n, const void *more,
                            int32_t n_more, size_t size)
{
    char *all = arena_alloc_array(&admin->arena, (size_t)*n + (size_t)n_more + 1, size);
    if (*n > 0) {
        memcpy(all, items, (size_t)*n * size);
    }
    if (n_more > 0) {
        memcpy(all + (size_t)*n * size, more, (size_t)n_more * size);
    }
    *n += n_more;
    return all;
}

/* Returns the call's response with the topics of all pages, or NULL. `*call` is the last one. */
static struct describe_mirrors_response *mirrors_read_pages(struct admin *admin,
                                                            struct client_call **call)
{
    struct describe_mirrors_request request =
        *(const struct describe_mirrors_request *)(*call)->request;
    struct describe_mirrors_response *all = admin_try(admin, *call), *page = all;
    while (page != NULL && page->error == KAFKA_NONE) {
        if (text_compare(page->next_cursor, request.cursor) <= 0) {
            return all;
        }
        request.cursor = page->next_cursor;
        *call = admin_begin(admin, &wire_describe_mirrors, 0, (*call)->node, &request);
        page = admin_try(admin, *call);
        if (page != NULL) {
            all->topics = mirrors_concat(admin, all->topics, &all->n_topics, page->topics,
                                         page->n_topics, sizeof *all->topics);
        }
    }
    return NULL;
}

struct describe_mirrors_response *admin_try_mirrored_topics(struct admin *admin)
{
    const struct describe_mirrors_request all = { .mirror = TEXT_NULL };
    struct client_call *call = admin_begin(admin, &wire_describe_mirrors, 0, CLIENT_ANY, &all);
    return mirrors_read_pages(admin, &call);
}

static int mirrors_compare_topic(const void *name, const void *topic)
{
    return text_compare(*(const struct text *)name,
                        ((const struct describe_mirrors_response_topic *)topic)->name);
}

struct describe_mirrors_response_topic *
admin_mirrored_topic(const struct describe_mirrors_response *response, struct text name)
{
    if (response == NULL || response->n_topics == 0) {
        return NULL;
    }
    return bsearch(&name, response->topics, (size_t)response->n_topics, sizeof *response->topics,
                   mirrors_compare_topic);
}

static void mirrors_merge_mirror(struct admin *admin, struct describe_mirrors_response_mirror *to,
                                 const struct describe_mirrors_response_mirror *from)
{
    if (to->problem.data == NULL) {
        to->problem = from->problem;
    }
    if (to->discovered_ms < 0 && from->discovered_ms >= 0) {
        to->discovered_ms = from->discovered_ms;
        to->notes = from->notes;
        to->n_notes = from->n_notes;
    }
    to->omissions = mirrors_concat(admin, to->omissions, &to->n_omissions, from->omissions,
                                   from->n_omissions, sizeof *to->omissions);
    to->silent_ms = max_i64(to->silent_ms, from->silent_ms);
    to->groups_ms =
        min_i64(to->groups_ms, from->groups_ms) < 0 ? -1 : max_i64(to->groups_ms, from->groups_ms);
    to->groups = mirrors_concat(admin, to->groups, &to->n_groups, from->groups, from->n_groups,
                                sizeof *to->groups);
}

static void mirrors_merge(struct admin *admin, struct describe_mirrors_response *to,
                          const struct describe_mirrors_response *from, int32_t node)
{
    for (int32_t i = 0; i < to->n_mirrors; i++) {
        for (int32_t k = 0; k < from->n_mirrors; k++) {
            if (text_equal(to->mirrors[i].name, from->mirrors[k].name)) {
                mirrors_merge_mirror(admin, &to->mirrors[i], &from->mirrors[k]);
            }
        }
    }
    for (int32_t i = 0; i < from->n_topics; i++) {
        const struct describe_mirrors_response_topic *theirs = &from->topics[i];
        struct describe_mirrors_response_topic *topic = admin_mirrored_topic(to, theirs->name);
        if (topic == NULL || !uuid_equal(&topic->id, &theirs->id)) {
            continue;
        }
        if (topic->obstacle.len == 0) {
            topic->obstacle = theirs->obstacle;
        }
        for (int32_t k = 0; k < min_i64(topic->n_partitions, theirs->n_partitions); k++) {
            const struct describe_mirrors_response_partition *p = &theirs->partitions[k];
            if (p->leader == node && p->leader_epoch >= topic->partitions[k].leader_epoch) {
                topic->partitions[k] = *p;
            }
        }
    }
}

/* Like admin_response(), with better words for a cluster that lacks the request. */
static void *mirrors_response(struct admin *admin, const struct client_call *call)
{
    if (call->error != -EPROTONOSUPPORT) {
        return admin_response(admin, call);
    }
    admin_refused(admin, "cluster", text_of("the cluster"), KAFKA_UNSUPPORTED_VERSION,
                  text_of("it cannot have mirrors: it is no chronikd, or needs an upgrade"));
    return NULL;
}

static bool mirrors_check_name(struct admin *admin, struct text name)
{
    if (name.len > MIRROR_NAME_MAX) {
        admin_refused(admin, "mirror", text_head(name, MIRROR_NAME_MAX), KAFKA_INVALID_REQUEST,
                      arena_printf(&admin->arena, "the name of a mirror has at most %d characters",
                                   MIRROR_NAME_MAX));
    }
    return name.len <= MIRROR_NAME_MAX;
}

struct describe_mirrors_response *admin_describe_mirrors(struct admin *admin, const char *name)
{
    const struct describe_mirrors_request request = { .mirror = text_of(name) };
    const struct metadata_response *cluster = topics_read_brokers(admin);
    if (cluster == NULL || !mirrors_check_name(admin, request.mirror)) {
        return NULL;
    }
    /* The controller comes first, since it has the newest metadata. */
    struct client_call **calls =
        arena_alloc_array(&admin->arena, (size_t)cluster->n_brokers + 1, sizeof *calls);
    size_t n = 0;
    calls[n++] = admin_begin(admin, &wire_describe_mirrors, 0,
                             (int32_t)max_i64(cluster->controller_id, CLIENT_ANY), &request);
    for (int32_t i = 0; i < cluster->n_brokers; i++) {
        if (cluster->brokers[i].node_id != cluster->controller_id) {
            calls[n++] = admin_begin(admin, &wire_describe_mirrors, 0, cluster->brokers[i].node_id,
                                     &request);
        }
    }
    struct describe_mirrors_response *all = NULL;
    bool is_whole = true;
    for (size_t i = 0; i < n; i++) {
        struct describe_mirrors_response *one = mirrors_read_pages(admin, &calls[i]);
        if (one == NULL) {
            is_whole = false;
        } else if (all == NULL) {
            all = one;
        } else if (calls[i]->from != calls[0]->from) {
            mirrors_merge(admin, all, one, calls[i]->node);
        }
    }
    if (all == NULL || (name != NULL && all->n_mirrors != 1)) {
        const struct describe_mirrors_response *refusal = mirrors_response(admin, calls[0]);
        if (refusal != NULL) {
            admin_refused(admin, "mirror", text_of(name != NULL ? name : "mirrors"), refusal->error,
                          refusal->message);
        }
        return NULL;
    }
    for (int32_t i = 0; !is_whole && i < all->n_mirrors; i++) {
        all->mirrors[i].groups_ms = -1;
    }
    return all;
}

struct text admin_mirror_setting(const struct describe_mirrors_response_mirror *mirror,
                                 enum mirror_setting setting)
{
    for (int32_t i = 0; i < mirror->n_settings; i++) {
        if (text_is(mirror->settings[i].name, mirror_setting_name(setting))) {
            return mirror->settings[i].value;
        }
    }
    return text_of(mirror_setting_default(setting));
}

const struct alter_mirrors_response *admin_alter_mirror(struct admin *admin,
                                                        const struct alter_mirrors_request *request)
{
    struct alter_mirrors_request part = *request;
    if (!mirrors_check_name(admin, request->mirror)) {
        return NULL;
    }
    part.validate_only |= admin->is_dry_run;
    for (int32_t n_left = request->n_topics;; part.topics += part.n_topics) {
        part.n_topics = (int32_t)min_i64(n_left, MIRRORS_TOPICS_MAX);
        n_left -= part.n_topics;
        const struct client_call *call =
            admin_begin(admin, &wire_alter_mirrors, 0, CLIENT_CONTROLLER, &part);
        admin_wait(admin);
        const struct alter_mirrors_response *response = mirrors_response(admin, call);
        if (response != NULL && response->error != KAFKA_NONE) {
            admin_refused(admin, "mirror", request->mirror, response->error, response->message);
            return NULL;
        }
        if (response == NULL || n_left == 0) {
            return response;
        }
    }
}

struct mirror_progress admin_mirror_progress(const struct describe_mirrors_response_topic *topic)
{
    bool runs = topic->state < MIRROR_STOPPING, is_known = true;
    struct mirror_progress sum = { .fault = runs ? topic->fault : MIRROR_FAULT_NONE };
    for (int32_t i = 0; i < topic->n_partitions; i++) {
        const struct describe_mirrors_response_partition *p = &topic->partitions[i];
        if (p->stage >= 0 && p->stage < MIRROR_STAGES) {
            sum.n_in[p->stage]++;
        }
        sum.skipped += p->skipped;
        sum.late += admin_late_writes(p);
        sum.is_rewound |= p->stage == MIRROR_STAGE_STOPPED && p->source_end >= 0 &&
                          p->source_end < mirror_common_end(p->mirrored_end, p->fork);
        if (!runs) {
            continue;
        }
        if (sum.fault == MIRROR_FAULT_NONE) {
            sum.fault = p->fault;
        }
        if (sum.problem.data == NULL) {
            sum.problem = p->leader < 0 ? text_of("a partition has no leader") : p->problem;
        }
        is_known &= p->source_end >= 0 && p->high_watermark >= 0;
        sum.last_lag += max_i64(p->source_end - p->high_watermark, 0);
        sum.behind_ms = max_i64(sum.behind_ms, p->behind_ms);
        sum.silent_ms = max_i64(sum.silent_ms, p->silent_ms);
        sum.bytes_per_s += max_i64(p->bytes_per_s, 0);
        sum.is_stale |= p->is_stale;
        sum.is_partial |= p->is_partial;
        sum.is_refilling |= p->is_refilling;
        sum.is_blocked |= p->is_blocked;
        sum.has_open_transaction |=
            p->source_stable_end >= 0 && p->source_stable_end < p->source_end;
    }
    if (!runs || !is_known) {
        sum.last_lag = sum.silent_ms = -1;
    }
    sum.lag = sum.last_lag;
    if (sum.lag < 0 || sum.silent_ms > MIRRORS_SILENT_MS || topic->state == MIRROR_PAUSED ||
        sum.fault != MIRROR_FAULT_NONE) {
        sum.lag = sum.behind_ms = -1;
    }
    return sum;
}
