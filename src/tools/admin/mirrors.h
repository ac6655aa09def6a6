/* A cluster's mirrors. Each node knows the progress of the partitions that it leads and of the
 * groups that it coordinates, so all are asked. */
#ifndef CHRONIK_TOOLS_ADMIN_MIRRORS_H
#define CHRONIK_TOOLS_ADMIN_MIRRORS_H

#include "admin.h"

#include <chronik/meta/mirror.h>

/* Returns the merged responses for one mirror, or with `name` NULL for all; NULL after reporting a
 * failure. The figures of a node that does not respond stay unknown. */
struct describe_mirrors_response *admin_describe_mirrors(struct admin *admin, const char *name);

/* Returns the states of all mirrored topics, as any one node knows them. Returns NULL, and reports
 * nothing, if the cluster does not tell. */
struct describe_mirrors_response *admin_try_mirrored_topics(struct admin *admin);

/* Returns NULL if the response has no such topic. */
struct describe_mirrors_response_topic *
admin_mirrored_topic(const struct describe_mirrors_response *response, struct text name);

/* Returns the value of a setting that is not secret, or its default. */
struct text admin_mirror_setting(const struct describe_mirrors_response_mirror *mirror,
                                 enum mirror_setting setting);

/* Returns NULL after reporting a failure or a refusal. More topics than fit into a request are sent
 * in several. */
const struct alter_mirrors_response *
admin_alter_mirror(struct admin *admin, const struct alter_mirrors_request *request);

/* The partitions of a mirrored topic, summed up. */
struct mirror_progress {
    int64_t last_lag;  /* offsets, when the source was last heard; -1: unknown */
    int64_t lag;       /* the same, but unknown if that was long ago */
    int64_t behind_ms; /* -1 with an unknown lag */
    int64_t silent_ms; /* the age of the oldest figure; -1 with an unknown `last_lag` */
    int64_t bytes_per_s;
    int64_t skipped, late; /* offsets */
    int32_t n_in[MIRROR_STAGES];
    int8_t fault; /* of the topic or of a partition, until it stops */
    bool is_stale, is_partial, is_blocked, is_refilling, has_open_transaction;
    bool is_rewound;     /* the source has lost records since the stop, which hides late writes */
    struct text problem; /* of a partition; null: none */
};

struct mirror_progress admin_mirror_progress(const struct describe_mirrors_response_topic *topic);

/* Returns the number of offsets that the source has and a stopped partition lacks. */
static inline int64_t admin_late_writes(const struct describe_mirrors_response_partition *p)
{
    int64_t common_end = mirror_common_end(p->mirrored_end, p->fork);
    return p->stage == MIRROR_STAGE_STOPPED ? max_i64(p->source_end - common_end, 0) : 0;
}

#endif
