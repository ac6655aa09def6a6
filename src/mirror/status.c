/* The status of mirrored topics, and their metrics. A lag that is unknown has no series: 0 would
 * say that a failover loses nothing. */
#include <chronik/mirror/status.h>

#include "internal.h"

#include <chronik/wire/api.h>

enum { STATUS_SILENT_MS = 30000 };

const char *mirrors_outage(const struct mirrors *all, const char *mirror)
{
    const struct mirror *m = mirrors_find(all, mirror);
    if (m == NULL || (m->heard_ns != 0 && describe_age_ms(all, m->heard_ns) < m->refresh_ms)) {
        return NULL;
    }
    return m->problem;
}

/* ---- sums -------------------------------------------------------------------------------------*/

static int64_t status_worst(int64_t a, int64_t b)
{
    return a < 0 || b < 0 ? -1 : max_i64(a, b);
}

/* The source chooses its offsets, so a sum of them may not fit. */
static int64_t status_total(int64_t a, int64_t b)
{
    return a < 0 || b < 0 ? -1 : a + min_i64(b, INT64_MAX - a);
}

static void status_add_running(struct mirror_status *s, bool is_copying, bool has_outage,
                               const struct describe_mirrors_response_partition *p)
{
    bool is_known =
        is_copying && !has_outage && p->source_end >= 0 && p->silent_ms < STATUS_SILENT_MS;
    s->n_in[MIRROR_IS_COPYING] += is_copying;
    s->n_in[MIRROR_IS_SILENT] += is_copying && !is_known;
    s->is_blocked |= p->is_blocked;
    s->is_partial |= p->is_partial;
    s->is_refilling |= p->is_refilling;
    s->is_waiting |= p->stage == MIRROR_STAGE_WAITING && p->fork < 0;
    s->n_in[MIRROR_IS_STALE] += p->is_stale;
    s->lag = status_total(s->lag, is_known ? max_i64(p->source_end - p->high_watermark, 0) : -1);
    s->behind_ms = status_worst(s->behind_ms, is_known ? p->behind_ms : -1);
    if (is_copying && !is_known && p->problem.data != NULL) {
        s->problem = p->problem.data;
    }
    if (p->fault != MIRROR_FAULT_NONE || s->topic->mirror_fault != MIRROR_FAULT_NONE) {
        s->n_in[MIRROR_IS_FAILED]++;
        s->fault = (int8_t)max_i64(p->fault, s->topic->mirror_fault);
    }
}

/* Returns false if this node leads none of the topic's partitions. */
static bool status_of_topic(const struct mirrors *all, const struct image_topic *topic,
                            struct mirror_status *s)
{
    bool has_outage = mirrors_outage(all, topic->mirror) != NULL, leads = false;
    *s = (struct mirror_status){ .topic = topic };
    for (int32_t i = 0; i < topic->n_partitions; i++) {
        struct describe_mirrors_response_partition p;
        describe_partition(all, topic, i, &p);
        if (p.high_watermark < 0) {
            continue;
        }
        leads = true;
        s->bytes += max_i64(p.bytes, 0);
        s->skipped = status_total(s->skipped, p.skipped);
        s->silent_ms = status_worst(s->silent_ms, p.silent_ms);
        if (topic->mirror_state < MIRROR_STOPPING) {
            status_add_running(s, mirror_is_copying(topic, &topic->partitions[i]), has_outage, &p);
            continue;
        }
        s->lag = s->behind_ms = -1;
        int64_t common_end = mirror_common_end(p.mirrored_end, p.fork);
        if (common_end >= 0 && p.source_end > common_end) {
            s->n_in[MIRROR_IS_LATE]++;
            s->late = status_total(s->late, p.source_end - common_end);
        }
    }
    return leads;
}

size_t mirrors_status(const struct mirrors *all, struct arena *arena,
                      struct mirror_status **ret_statuses)
{
    size_t n_mirrored = 0, n = 0;
    *ret_statuses = NULL;
    if (all == NULL || list_empty(&all->running)) {
        return 0;
    }
    const struct image *image = meta_image(all->meta);
    for (size_t i = 0; i < image_topic_count(image); i++) {
        n_mirrored += image_topic_at(image, i)->mirror != NULL;
    }
    *ret_statuses = arena_alloc_array(arena, n_mirrored, sizeof **ret_statuses);
    for (size_t i = 0; i < image_topic_count(image); i++) {
        const struct image_topic *topic = image_topic_at(image, i);
        n += topic->mirror != NULL && status_of_topic(all, topic, &(*ret_statuses)[n]);
    }
    return n;
}

/* ---- metrics ----------------------------------------------------------------------------------*/

static const struct status_family {
    const char *name, *type;
    size_t offset; /* in struct mirror_status */
    int64_t divisor;
    const char *help;
} STATUS_FAMILIES[] = {
    { "chronikd_mirror_lag_records", "gauge", offsetof(struct mirror_status, lag), 1,
      "Offsets of the source that are not committed here yet; absent while unknown." },
    { "chronikd_mirror_lag_seconds", "gauge", offsetof(struct mirror_status, behind_ms), 1000,
      "Time since a mirrored topic was last caught up; absent while unknown." },
    { "chronikd_mirror_silent_seconds", "gauge", offsetof(struct mirror_status, silent_ms), 1000,
      "Time since the source last reported a topic's end offsets." },
    { "chronikd_mirror_bytes_total", "counter", offsetof(struct mirror_status, bytes), 1,
      "Bytes copied from the source." },
    { "chronikd_mirror_skipped_records", "gauge", offsetof(struct mirror_status, skipped), 1,
      "Offsets that the source deleted before they were copied." },
    { "chronikd_mirror_late_records", "gauge", offsetof(struct mirror_status, late), 1,
      "Offsets on the source beyond the point at which mirroring stopped." },
};

/* These series exist without a mirror too, for alerts. */
static void status_write_node(struct buf *out, const struct mirror_status *statuses, size_t n)
{
    static const char PARTITIONS[] = "chronikd_mirror_partitions";
    static const char MAX_LAG[] = "chronikd_mirror_max_lag_seconds";
    static const char *const LABELS[MIRROR_CONDITIONS] = {
        "condition=\"copying\"", "condition=\"silent\"", "condition=\"failed\"",
        "condition=\"stale\"", "condition=\"late\""
    };
    int64_t n_in[MIRROR_CONDITIONS] = { 0 }, behind_ms = 0;
    for (size_t i = 0; i < n; i++) {
        behind_ms = max_i64(behind_ms, statuses[i].behind_ms);
        for (unsigned k = 0; k < MIRROR_CONDITIONS; k++) {
            n_in[k] += statuses[i].n_in[k];
        }
    }
    metrics_write_head(
        out, PARTITIONS, "gauge",
        "Mirrored partitions led here that are copying, silent, failed, stale or late.");
    for (unsigned k = 0; k < MIRROR_CONDITIONS; k++) {
        metrics_write_value(out, PARTITIONS, LABELS[k], (double)n_in[k]);
    }
    metrics_write_head(out, MAX_LAG, "gauge", "The largest known lag of a mirrored topic.");
    metrics_write_value(out, MAX_LAG, "", (double)behind_ms / 1000);
}

static void status_collect(struct buf *out, void *all)
{
    static const char STATE[] = "chronikd_mirror_state";
    struct arena arena = { 0 };
    struct mirror_status *statuses;
    size_t n = mirrors_status(*(struct mirrors **)all, &arena, &statuses);
    const char **labels = arena_alloc_array(&arena, n, sizeof *labels);
    status_write_node(out, statuses, n);
    metrics_write_head(
        out, STATE, "gauge",
        "A mirrored topic's state: 1 mirroring, 2 paused, 3 draining, 4 stopping, 5 stopped.");
    for (size_t i = 0; i < n; i++) {
        const struct image_topic *topic = statuses[i].topic;
        labels[i] =
            arena_printf(&arena, "mirror=\"%s\",topic=\"%s\"", topic->mirror, topic->name).data;
        metrics_write_value(out, STATE, labels[i], topic->mirror_state);
    }
    for (size_t k = 0; k < countof(STATUS_FAMILIES); k++) {
        const struct status_family *family = &STATUS_FAMILIES[k];
        metrics_write_head(out, family->name, family->type, family->help);
        for (size_t i = 0; i < n; i++) {
            int64_t value;
            memcpy(&value, (const char *)&statuses[i] + family->offset, sizeof value);
            if (value >= 0) {
                metrics_write_value(out, family->name, labels[i],
                                    (double)value / (double)family->divisor);
            }
        }
    }
    arena_release(&arena);
}

void mirrors_metrics(struct mirrors **all, struct metrics *metrics)
{
    metrics_collector(metrics, status_collect, all);
}
