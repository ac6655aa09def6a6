/* The words for a group's verdicts, for group describe and status. */
#ifndef CHRONIK_TOOLS_CHRONIKCTL_COMMANDS_GROUPS_EXPLAIN_H
#define CHRONIK_TOOLS_CHRONIKCTL_COMMANDS_GROUPS_EXPLAIN_H

#include "tools/admin/groups.h"
#include "tools/chronikctl/ctl.h"

#include <chronik/base/remedy.h>

/* Appends a clause such as "billing is stalled at offset 60 of orders-0, …". */
void explain_verdict(const struct group *group, const struct group_position *p, struct buf *out);

/* Returns that clause with the member and the retention; null if nothing waits for the group. */
struct text explain_position(struct ctl *ctl, const struct group *group,
                             const struct group_position *p);

/* Returns what to do next; the text may be empty. */
struct remedy explain_next_step(struct ctl *ctl, const struct group *group,
                                const struct group_position *p);

/* Writes notes on the group's rebalances, and on the partitions that are furthest from healthy.
 * `is_blocked`: the caller names an open transaction as the cause. */
void explain_group(struct ctl *ctl, const struct group *group, bool is_blocked);

#endif
