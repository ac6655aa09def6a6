/* Says beforehand what a lower retention or a new compaction will delete. */
#ifndef CHRONIK_TOOLS_CHRONIKCTL_COMMANDS_RETENTION_PLAN_H
#define CHRONIK_TOOLS_CHRONIKCTL_COMMANDS_RETENTION_PLAN_H

#include "tools/admin/topics.h"
#include "tools/chronikctl/ctl.h"

/* Notes the records and bytes that the changes make expire at once, and the records that they
 * hand to compaction. `source` is the owner of the
 * changed settings, as an enum config_source. With a broker or the cluster, `topics` is NULL. If
 * the cluster does not tell, nothing is noted. */
void retention_plan(struct ctl *ctl, const struct topics *topics, int8_t source,
                    const struct incremental_alter_configs_request_config *changes, int32_t n);

#endif
