/* The words for a group that an open transaction blocks, for status and group describe. */
#ifndef CHRONIK_TOOLS_CHRONIKCTL_COMMANDS_GROUPS_BLOCKED_H
#define CHRONIK_TOOLS_CHRONIKCTL_COMMANDS_GROUPS_BLOCKED_H

#include "tools/admin/blockers.h"
#include "tools/chronikctl/ctl.h"

/* Both return terminated texts in the admin arena. */
struct text blocked_cause(struct ctl *ctl, const struct blocker *blocker);
struct remedy blocked_advice(struct ctl *ctl, const struct blocker *blocker);

#endif
