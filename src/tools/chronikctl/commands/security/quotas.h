/* What other commands use of quotas.c. */
#ifndef CHRONIK_TOOLS_CHRONIKCTL_COMMANDS_SECURITY_QUOTAS_H
#define CHRONIK_TOOLS_CHRONIKCTL_COMMANDS_SECURITY_QUOTAS_H

#include "tools/admin/requests.h"

/* Parses "10M", "500000", "25%" or "0.5". */
bool quota_parse_value(enum quota_kind kind, struct text given, double *ret_value);

struct admin_entity quota_entity_parts(struct quota_entity entity);

#endif
