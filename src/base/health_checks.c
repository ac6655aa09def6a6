/* The table of health conditions (chronik/base/health_checks.h). */
#include <chronik/base/health_checks.h>

const struct health_condition_info health_conditions[HEALTH_CONDITION_COUNT] = {
#define CONDITION(key, program, name, severity, ...) [HEALTH_##key] = { name, SEVERITY_##severity },
#include <chronik/base/health_checks.def>
#undef CONDITION
};
