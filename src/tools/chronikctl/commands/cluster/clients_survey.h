/* Asks every node for listings of DescribeConnections, and finds out how far back the answers see.
 *
 * A node keeps these facts only in memory, and any node may have served a client. The horizon of
 * the cluster is therefore that of the node that remembers least, and is 0 if a node is missing. */
#ifndef CHRONIK_TOOLS_CHRONIKCTL_COMMANDS_CLUSTER_CLIENTS_SURVEY_H
#define CHRONIK_TOOLS_CHRONIKCTL_COMMANDS_CLUSTER_CLIENTS_SURVEY_H

#include "tools/chronikctl/ctl.h"

#include <chronik/base/client_listing.h>

struct survey {
    struct ctl *ctl;
    const struct metadata_response *metadata;
    bool is_optional;    /* a failure is not reported, and a silent node is given up early */
    bool *is_lost;       /* for each broker: it has failed, and is not asked again */
    int32_t unsupported; /* a node without DescribeConnections, or -1 */
    int64_t horizon_ms;  /* of all listings so far */
    const char *limit;   /* the cause of that horizon: "node 2 started then" */
};

struct survey_page {
    const struct describe_connections_response *response;
    int32_t node;
};

struct survey survey_begin(struct ctl *ctl, const struct metadata_response *metadata,
                           bool is_optional);

/* Returns the pages of all nodes that respond. */
struct survey_page *survey_read(struct survey *survey, enum listing_kind listing, size_t *ret_n);

/* Prints the horizon and its cause as a note. */
void survey_note_horizon(const struct survey *survey);

/* The last uses of topics in the whole cluster, sorted by name. */
struct topic_uses {
    struct describe_connections_response_topic *items;
    size_t n;
};

struct topic_uses survey_read_topics(struct survey *survey);

/* `known_ms` of the result is the topic's horizon. */
struct describe_connections_response_topic
survey_find_topic(const struct survey *survey, const struct topic_uses *uses, struct text name);

/* Returns the more recent of two ages, of which -1 is the oldest. */
static inline int64_t survey_latest(int64_t a_ms, int64_t b_ms)
{
    return (int64_t)min_u64((uint64_t)a_ms, (uint64_t)b_ms);
}

#endif
