/* What other commands use of access.c. */
#ifndef CHRONIK_TOOLS_CHRONIKCTL_COMMANDS_SECURITY_ACCESS_H
#define CHRONIK_TOOLS_CHRONIKCTL_COMMANDS_SECURITY_ACCESS_H

#include "tools/admin/requests.h"

#define ACCESS_NO_OPERATION                                                                        \
    "there is no operation '%s': read, write, create, delete, alter, describe, "                   \
    "describe-configs, alter-configs, all, …"

/* Accepts describe-configs, DescribeConfigs and DESCRIBE_CONFIGS. */
bool access_parse_operation(const char *given, int8_t *ret_operation);

/* Returns the ACL with the index `k`. */
struct acl_rule access_rule_of(const struct describe_acls_response_resource *r, int32_t k);

#endif
