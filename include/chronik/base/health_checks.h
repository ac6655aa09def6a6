/* What nodes and chronikctl status share about health: the conditions that their checks report
 * (health_checks.def), and the codes of DescribeHealth. */
#ifndef CHRONIK_BASE_HEALTH_CHECKS_H
#define CHRONIK_BASE_HEALTH_CHECKS_H

enum health_severity { SEVERITY_OK, SEVERITY_NOTE, SEVERITY_FAULT };

enum health_condition {
#define CONDITION(key, ...) HEALTH_##key,
#include <chronik/base/health_checks.def>
#undef CONDITION
    HEALTH_CONDITION_COUNT,
};

extern const struct health_condition_info {
    const char *check;
    enum health_severity severity;
} health_conditions[HEALTH_CONDITION_COUNT];

/* Why a node does not serve. The values are sent to clients. */
enum node_wait {
    NODE_WAIT_NONE,
    NODE_WAIT_SHUTDOWN,
    NODE_WAIT_RECOVERY,
    NODE_WAIT_ADMISSION, /* it has asked to join a cluster */
    NODE_WAIT_EMPTY,     /* a cluster calls it, but it has neither data nor an invitation */
    NODE_WAIT_MAJORITY,
    NODE_WAIT_REPORTS,
};

/* How a warning's remedy relates to the problem of its facts. The values are sent to clients. */
enum remedy_kind {
    REMEDY_UNSTATED,    /* by an older node */
    REMEDY_SPECIFIC,    /* only the node can word the remedy */
    REMEDY_STANDARD,    /* the remedy of problems.def, without the last resort */
    REMEDY_LAST_RESORT, /* the same remedy with the last resort */
};

#endif
