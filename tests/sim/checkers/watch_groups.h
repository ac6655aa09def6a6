/* The watch over consumer groups, whenever their coordinator's log has grown: no partition is with
 * two members, the map of holders says what the members say, and no epoch is ahead of the one that
 * it follows. */
#ifndef CHRONIK_TESTS_SIM_CHECKERS_WATCH_GROUPS_H
#define CHRONIK_TESTS_SIM_CHECKERS_WATCH_GROUPS_H

#include <chronik/coord/groups.h>

void watch_groups(const struct groups *groups);

#endif
