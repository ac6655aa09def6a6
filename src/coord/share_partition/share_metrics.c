/* The metrics of share partitions. The oldest SHARE_SERIES_MAX have series of their own; all others
 * are added up in one series without labels, so that sums stay right. */
#include "manager.h"

#include <inttypes.h>

enum { SHARE_SERIES_MAX = 1000, SHARE_LABEL_MAX = 255 };

/* Returns the number of visible records from this offset on. */
static int64_t share_visible_from(const struct share_partition *sp, int64_t offset)
{
    const struct partition *p = sp->watch.partition;
    int64_t end = partition_visible_end(p, sp->settings.config.read_committed);
    return end - min_i64(max_i64(offset, log_visible_start(p->log)), end);
}

static const struct {
    const char *name, *type, *help;
} SHARE_FAMILIES[SHARE_COUNTS] = {
    { "chronikd_share_waiting_records", "gauge", "Records that wait for a share consumer." },
    { "chronikd_share_delayed_records", "gauge",
      "Records that wait for the end of the delivery delay." },
    { "chronikd_share_backoff_records", "gauge",
      "Records that wait for the end of a retry back-off." },
    { "chronikd_share_acquired_records", "gauge", "Records that share consumers hold." },
    { "chronikd_share_accepted_records_total", "counter",
      "Records that share consumers have accepted." },
    { "chronikd_share_released_records_total", "counter",
      "Records that came back: released, or their lock or session ended." },
    { "chronikd_share_archived_records_total", "counter",
      "Records that were rejected, or reached the delivery limit." },
    { "chronikd_share_dead_letter_records_total", "counter",
      "Records that were written to a dead-letter queue." },
};

/* Returns false unless this node serves the share partition. */
static bool share_count_partition(const struct share_partition *sp, int64_t counts[SHARE_COUNTS])
{
    const struct in_flight *records = &sp->records;
    if (sp->phase != SHARE_ACTIVE || share_partition_log(sp) == NULL) {
        return false;
    }
    int64_t n_delayed = share_visible_from(sp, in_flight_due_end(records));
    int64_t n_new = share_visible_from(sp, records->end) - n_delayed;
    counts[SHARE_COUNT_WAITING] = n_new + in_flight_ready(records);
    counts[SHARE_COUNT_DELAYED] = n_delayed;
    counts[SHARE_COUNT_BACKING_OFF] = (int64_t)records->n_backing_off;
    counts[SHARE_COUNT_ACQUIRED] = (int64_t)records->n_records[DELIVERY_ACQUIRED];
    counts[SHARE_COUNT_ACCEPTED] = (int64_t)records->totals.accepted;
    counts[SHARE_COUNT_RELEASED] = (int64_t)records->totals.released;
    counts[SHARE_COUNT_ARCHIVED] = (int64_t)records->totals.archived;
    counts[SHARE_COUNT_DEAD_LETTERS] = (int64_t)sp->dead_letters_total;
    return true;
}

bool share_count(const struct coord *coord, const struct share_key *key,
                 int64_t counts[SHARE_COUNTS])
{
    const struct share_partition *sp =
        coord->shares != NULL ? share_partition_find(coord->shares, key) : NULL;
    return sp != NULL && share_count_partition(sp, counts);
}

static void share_put_labels(struct buf *labels, const struct share_partition *sp)
{
    buf_clear(labels);
    metrics_put_label(labels, "group", sp->key.group_id);
    buf_put_u8(labels, ',');
    metrics_put_label(labels, "topic", text_of(sp->watch.partition->topic->name));
    buf_printf(labels, ",partition=\"%" PRId32 "\"", sp->key.partition);
    buf_put_u8(labels, 0);
}

static void share_collect(struct buf *out, void *arg)
{
    enum { N = countof(SHARE_FAMILIES) };
    const struct share_manager *manager = ((const struct coord *)arg)->shares;
    struct buf lines[N] = { 0 }, labels = { 0 };
    int64_t rest[N] = { 0 };
    size_t n_series = 0, n_active = 0;
    for (struct map_node *it = manager != NULL ? map_first(&manager->partitions) : NULL; it != NULL;
         it = map_next(&manager->partitions, it)) {
        const struct share_partition *sp = container_of(it, struct share_partition, node);
        int64_t values[N];
        if (!share_count_partition(sp, values)) {
            continue;
        }
        bool has_series = n_series < SHARE_SERIES_MAX && sp->key.group_id.len <= SHARE_LABEL_MAX;
        n_active++;
        if (has_series) {
            n_series++;
            share_put_labels(&labels, sp);
        }
        for (size_t i = 0; i < N; i++) {
            if (has_series) {
                metrics_write_value(&lines[i], SHARE_FAMILIES[i].name, (const char *)labels.data,
                                    (double)values[i]);
            } else {
                rest[i] += values[i];
            }
        }
    }
    for (size_t i = 0; i < N; i++) {
        metrics_write_head(out, SHARE_FAMILIES[i].name, SHARE_FAMILIES[i].type,
                           SHARE_FAMILIES[i].help);
        buf_put(out, lines[i].data, lines[i].len);
        if (n_series < n_active) {
            metrics_write_value(out, SHARE_FAMILIES[i].name, "", (double)rest[i]);
        }
        buf_release(&lines[i]);
    }
    buf_release(&labels);
    metrics_write_head(out, "chronikd_share_partitions", "gauge",
                       "Share partitions whose state this node has loaded as their leader.");
    metrics_write_value(out, "chronikd_share_partitions", "", (double)n_active);
}

static double share_read_sessions(const void *arg)
{
    const struct share_manager *manager = ((const struct coord *)arg)->shares;
    return manager != NULL ? (double)manager->sessions.n : 0;
}

static void share_collect_displaced(struct buf *out, void *arg)
{
    static const char NAME[] = "chronikd_share_sessions_displaced_total";
    const struct share_manager *manager = ((const struct coord *)arg)->shares;
    metrics_write_head(out, NAME, "counter",
                       "Idle share sessions closed to make room for other users.");
    metrics_write_value(out, NAME, "",
                        manager != NULL ? (double)manager->slots.displaced_total : 0);
}

void share_metrics(struct coord *coord, struct metrics *metrics)
{
    metrics_collector(metrics, share_collect, coord);
    metrics_collector(metrics, share_collect_displaced, coord);
    metrics_gauge(metrics, "chronikd_share_sessions", "Sessions of share consumers.", "",
                  share_read_sessions, coord);
}
