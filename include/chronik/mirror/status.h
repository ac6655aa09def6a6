/* How far mirrors have come, summed over the partitions that this node leads: for metrics and
 * health checks. */
#ifndef CHRONIK_MIRROR_STATUS_H
#define CHRONIK_MIRROR_STATUS_H

#include <chronik/mirror/mirrors.h>

/* A partition may be in several of these. */
enum mirror_condition {
    MIRROR_IS_COPYING,
    MIRROR_IS_SILENT, /* it is to be copied, and the source's end is unknown */
    MIRROR_IS_FAILED,
    MIRROR_IS_STALE,
    MIRROR_IS_LATE, /* it has stopped, and the source has records beyond its mirrored end */
    MIRROR_CONDITIONS,
};

/* Figures are -1 if they are unknown for any of the partitions. */
struct mirror_status {
    const struct image_topic *topic;
    int64_t n_in[MIRROR_CONDITIONS];
    int64_t lag, behind_ms, silent_ms, bytes, skipped, late;
    bool is_blocked;     /* a transaction that the source has ended is still open here */
    bool is_partial;     /* records that were deleted here have returned at the source */
    bool is_waiting;     /* for the source to stop mirroring the topic */
    bool is_refilling;   /* after a cut or a recopy */
    int8_t fault;        /* of a failed partition */
    const char *problem; /* why the source gives a partition nothing; NULL: no reason is known */
};

/* Gets the status of each topic that has a mirror, and a partition led here; `all` may be NULL.
 * Returns their number. They are valid in this turn. */
size_t mirrors_status(const struct mirrors *all, struct arena *arena,
                      struct mirror_status **ret_statuses);

/* Returns why this node has not heard the mirror's source for a while, or NULL. */
const char *mirrors_outage(const struct mirrors *all, const char *mirror);

/* Registers the metrics. `*all` is read at each scrape, and may be NULL then. */
void mirrors_metrics(struct mirrors **all, struct metrics *metrics);

#endif
