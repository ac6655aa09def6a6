/* The flag --live of group seek and kept restore: a reset while the consumers are running. */
#ifndef CHRONIK_TOOLS_CHRONIKCTL_COMMANDS_GROUPS_LIVE_RESET_H
#define CHRONIK_TOOLS_CHRONIKCTL_COMMANDS_GROUPS_LIVE_RESET_H

#include "tools/admin/groups.h"
#include "tools/chronikctl/ctl.h"

/* Notes what the reset would do to the group. Returns false after reporting a refusal. */
bool live_reset_plan(struct ctl *ctl, const struct group *group,
                     struct reset_offsets_request request);

/* Resets the offsets, and notes the undo. Returns false after reporting a failure. */
bool live_reset_run(struct ctl *ctl, const struct group *group,
                    struct reset_offsets_request request);

#endif
