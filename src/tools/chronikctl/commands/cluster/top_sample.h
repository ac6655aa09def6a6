/* The tables of chronikctl top, filled from samples of the cluster. */
#ifndef CHRONIK_TOOLS_CHRONIKCTL_COMMANDS_CLUSTER_TOP_SAMPLE_H
#define CHRONIK_TOOLS_CHRONIKCTL_COMMANDS_CLUSTER_TOP_SAMPLE_H

#include "tools/chronikctl/ctl.h"

enum top_table { TOP_NODES, TOP_TOPICS, TOP_CLIENTS, TOP_GROUPS, TOP_TABLES };

/* What a rate is computed from: a topic's sum of high watermarks, or a group's sum of commits. */
struct top_counter {
    struct text name;
    int64_t offsets;     /* -1: unknown */
    int64_t start, size; /* of a topic: the sum of its log start offsets, and its bytes */
};

/* Zeroed before the first sample. */
struct top_sample {
    struct arena arena; /* everything here */
    struct output tables[TOP_TABLES];
    struct text summary;                 /* one line */
    struct top_counter *topics, *groups; /* sorted by name */
    size_t n_topics, n_groups;
    bool lacks_clients; /* a broker lacks DescribeConnections */
    uint64_t at_ns;
};

/* Replaces the sample with a new one; rates are measured against the old one. Returns false, and
 * keeps the old one, if no broker responds. */
bool top_sample_take(struct ctl *ctl, struct top_sample *sample);
void top_sample_release(struct top_sample *sample);

const struct column *top_columns(enum top_table table);

#endif
