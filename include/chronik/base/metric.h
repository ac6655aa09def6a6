/* Metrics: numbers that live in the structs that own them, and a registry that knows their names.
 *
 * Counting is a plain addition; nothing is computed until the metrics are read. Rendering gives the
 * Prometheus text format 0.0.4. Every metric name carries its unit. */
#ifndef CHRONIK_BASE_METRIC_H
#define CHRONIK_BASE_METRIC_H

#include <chronik/base/bytes.h>
#include <chronik/base/list.h>
#include <chronik/base/text.h>

/* A histogram of durations: bucket i counts values below 2^i microseconds, the last one the rest.
 * Good to a factor of two, 200 bytes, one instruction to find the bucket. */
enum { METRIC_BUCKETS = 24 };

struct metric_histogram {
    uint64_t count[METRIC_BUCKETS];
    uint64_t sum_ns;
};

/* Records one duration. */
void metric_observe(struct metric_histogram *h, uint64_t ns);

/* The upper bound of the bucket that holds quantile `q` (0 to 1), in nanoseconds; 0 when empty. */
uint64_t metric_quantile(const struct metric_histogram *h, double q);

/* Returns the number of observations. */
uint64_t metric_count(const struct metric_histogram *h);

/* The recent rate of a counter: over the last one to two minutes, or since the previous read if
 * that is longer ago. It is computed on reads; there is no timer. */
struct metric_window {
    struct metric_sample {
        uint64_t at_ns;
        double total;
    } before, latest;
};

void metric_window_init(struct metric_window *window, uint64_t now_ns);

/* Returns the growth of `total` per second; 0 at first. */
double metric_rate(struct metric_window *window, uint64_t now_ns, double total);

/* A histogram's recent observations, in the window of metric_rate(). Starts zeroed. */
struct metric_recent {
    struct metric_histogram before, latest;
    uint64_t latest_ns;
};

/* Returns the observations within the window. */
struct metric_histogram metric_recently(struct metric_recent *recent, uint64_t now_ns,
                                        const struct metric_histogram *total);

struct metrics {
    struct list families; /* in order of registration */
};

void metrics_init(struct metrics *metrics);
void metrics_release(struct metrics *metrics);

/* Registers a metric. `value` must outlive the registry. `labels` is preformatted: "" or
 * `a="b",c="d"`. Several series may share a name; the first one's `help` is used. A gauge that has
 * no value now, because another node exports it or nothing was measured, returns NAN. */
void metrics_counter(struct metrics *m, const char *name, const char *help, const char *labels,
                     const uint64_t *value);
void metrics_gauge(struct metrics *m, const char *name, const char *help, const char *labels,
                   double (*read)(const void *arg), const void *arg);
void metrics_histogram(struct metrics *m, const char *name, const char *help, const char *labels,
                       const struct metric_histogram *h);

/* A collector writes whole families itself, with the two functions below: for series that come and
 * go, such as one per partition. */
void metrics_collector(struct metrics *m, void (*collect)(struct buf *out, void *arg), void *arg);
void metrics_write_head(struct buf *out, const char *name, const char *type, const char *help);
void metrics_write_value(struct buf *out, const char *name, const char *labels, double value);

/* Writes a histogram as jmx_exporter does for Kafka: one series per quantile, in ms. */
void metrics_write_quantiles(struct buf *out, const char *name, const char *labels,
                             const struct metric_histogram *h);

/* Write parts of a line, for families with thousands of series. A label value may be any bytes:
 * invalid UTF-8, which would make the whole page unreadable, becomes question marks. */
void metrics_put_label(struct buf *to, const char *name, struct text value);
void metrics_put_number(struct buf *to, uint64_t n);

/* Appends everything in the text format. */
void metrics_render(const struct metrics *m, struct buf *out);

#endif
