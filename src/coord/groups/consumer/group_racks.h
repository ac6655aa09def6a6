/* The racks that have both a broker and a member of a consumer group, numbered for the assignors.
 * The table is a copy, so it stays valid while the metadata changes. */
#ifndef CHRONIK_SRC_COORD_GROUPS_CONSUMER_GROUP_RACKS_H
#define CHRONIK_SRC_COORD_GROUPS_CONSUMER_GROUP_RACKS_H

#include "consumer.h"

struct group_racks {
    struct text *names; /* sorted; rack number k is at k - 1 */
    unsigned n;
    uint64_t all;                       /* the set of these racks */
    struct group_racks_broker *brokers; /* sorted by id */
    size_t n_brokers;
};

/* The table is empty below LEVEL_OF_TEAMS, so that the coordinators of all releases agree. */
void group_racks_init(struct group_racks *racks, struct consumer_group *group, struct arena *arena);

/* Returns NO_RACK if the table lacks the rack. */
unsigned group_racks_number(const struct group_racks *racks, struct text name);

/* Returns the set of racks with a replica. Offline replicas count, so that a broker's restart
 * changes nothing. A replica that a reassignment adds counts when the reassignment is complete. */
uint64_t group_racks_of(const struct group_racks *racks, const struct image_partition *p);

/* Called for each heartbeat. Schedules the assignor if replicas may have changed their racks. */
void group_racks_refresh(struct consumer_group *group);

#endif
