/* Metrics of the cluster and of its metadata group, under Kafka's names. */
#ifndef CHRONIK_META_METRICS_H
#define CHRONIK_META_METRICS_H

#include <chronik/base/metric.h>

struct meta;

/* Earlier totals for rates. */
struct meta_metrics_cache {
    struct meta *meta;
    struct metric_window entries;
    struct metric_recent commits;
};

/* Registers the metrics. `cache` and `meta` must outlive the registry. */
void meta_metrics_init(struct meta_metrics_cache *cache, struct meta *meta,
                       struct metrics *metrics);

#endif
