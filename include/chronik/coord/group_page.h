/* Metrics of the groups and transactions that this node coordinates, written over many turns.
 *
 * The page begins with a survey (group_survey.h), and an unknown lag has no series. Names and
 * labels are those of kafka_exporter. Only its coordinator shows a group, so sums over all nodes
 * are right. With thousands of offsets, those of a topic are added up. */
#ifndef CHRONIK_COORD_GROUP_PAGE_H
#define CHRONIK_COORD_GROUP_PAGE_H

#include <chronik/coord/group_survey.h>

/* Of transactions that one node coordinates. */
struct txn_counts {
    uint64_t open;
    int64_t oldest_ms;       /* when the oldest one that is open began; INT64_MAX: none is */
    int64_t deadline_ms;     /* when the first open transaction times out; INT64_MAX likewise */
    uint64_t without_leader; /* markers that wait for the leader of their partition */
    uint64_t without_end;    /* transactions whose last record has yet to be written */
};

enum { GROUP_PAGE_PARTS = 10 }; /* one for each family of series by group, then the totals */

struct group_page {
    struct group_survey survey;
    void (*ready)(struct group_page *page);
    bool each;       /* every offset has series of its own */
    bool has_groups; /* all groups are written */
    int32_t shard;   /* of the transactions that are counted next */
    struct buf parts[GROUP_PAGE_PARTS];
    struct buf labels; /* of the line that is written */
    uint64_t n_groups[GROUP_TYPE_COUNT][GROUP_STATE_COUNT];
    uint64_t n_offsets;
    struct txn_counts txns;
};

/* Asks the other nodes; calls `ready` when there is nothing more to wait for, never from inside. */
void group_page_init(struct group_page *page, struct coord *coord, bool each,
                     void (*ready)(struct group_page *page));
void group_page_release(struct group_page *page);

/* Writes for about `limit_ns`. Returns true if the page is complete. */
bool group_page_write(struct group_page *page, uint64_t limit_ns);

/* Hands over the text of a complete page, in parts that the caller joins and releases. */
void group_page_take(struct group_page *page, struct buf ret_parts[GROUP_PAGE_PARTS]);

#endif
