/* Tracing of the exemptions in exemptions.def. */
#ifndef CHRONIK_TESTS_SIM_EXEMPTIONS_H
#define CHRONIK_TESTS_SIM_EXEMPTIONS_H

#include <inttypes.h>

#include "world/world.h"

/* Like excused(). The detailed trace also gets a line that says what this use has excused. */
#define excused_for(exemption, applies, fmt, ...)                                                  \
    (excused(exemption, applies) &&                                                                \
     (detail("%s excuses " fmt, exemption_name(exemption), __VA_ARGS__), true))

/* Like excused_for(), for the offsets [first, end) of a partition. */
static inline bool excused_range(enum exemption exemption, bool applies, const char *partition,
                                 int64_t first, int64_t end)
{
    return excused_for(exemption, applies, "offsets [%" PRId64 ", %" PRId64 ") of %s", first, end,
                       partition);
}

#endif
