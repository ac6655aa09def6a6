/* Health checks: a node's faults, and problems that do no harm yet. `chronikctl status` shows them
 * (DescribeHealth), Prometheus as chronikd_health_warnings. */
#ifndef CHRONIK_BROKER_HEALTH_H
#define CHRONIK_BROKER_HEALTH_H

#include <chronik/base/bytes.h>
#include <chronik/base/list.h>
#include <chronik/io/timer.h>

enum { DISK_SAMPLES = 96 }; /* a day of them */
#define DISK_SAMPLE_NS (15 * 60 * NS_PER_S)

struct disk_sample {
    uint64_t at_ns, log_bytes;
};

/* The size of all logs, every DISK_SAMPLE_NS. Begins zeroed. */
struct disk_history {
    struct disk_sample samples[DISK_SAMPLES]; /* a ring */
    uint64_t n_samples;                       /* ever added */
};

/* Adds a sample; a full ring drops its oldest one. */
void disk_history_add(struct disk_history *history, struct disk_sample sample);

/* Returns the seconds until the logs have used up `free_bytes`, or INFINITY if they do not grow.
 *
 * The rate is the lower one of the last day and the last six hours, so a single large copy is soon
 * forgotten. A history of less than an hour counts only if the logs have grown by a seventh of the
 * free space in it. */
double disk_history_forecast_s(const struct disk_history *history, struct disk_sample now,
                               uint64_t free_bytes);

struct health {
    struct timer sample_timer;
    struct disk_history disk;
    struct list probes, probe_waits; /* see health_disks.c */
};

struct broker;

/* Registers the metrics, and the answer to DescribeHealth. */
void health_start(struct broker *broker);
void health_stop(struct broker *broker);

/* Appends ": start node 2 or 3" if this node has links to too few voters for a majority. */
void health_name_missing_voters(const struct broker *broker, struct buf *to);

#endif
