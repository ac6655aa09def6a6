/* What part of each partition is to be read: the value of --offset.
 *
 *     start  end  123  +10  -10  @TIME       where to begin
 *     FROM:END  FROM:  :END                  and where to end; END itself is not read
 *
 * +10 is ten offsets after the start, -10 ten before the end; @TIME is the first record that is
 * not older. Positions are clamped to the current end of the log, so a range ends even while
 * producers write. */
#ifndef CHRONIK_TOOLS_SHELL_RECORDS_SPAN_H
#define CHRONIK_TOOLS_SHELL_RECORDS_SPAN_H

#include "tools/admin/topics.h"

enum span_kind {
    SPAN_FROM_START, /* `n` offsets after the log start */
    SPAN_FROM_END,   /* `n` offsets before it */
    SPAN_OFFSET,
    SPAN_TIME, /* ms since 1970 */
};

struct span_position {
    uint8_t kind; /* enum span_kind */
    int64_t n;
};

struct span {
    struct span_position from, end;
    bool has_end; /* otherwise it follows new records */
};

/* The offsets of one partition. */
struct span_range {
    int64_t from, end; /* INT64_MAX: no end; -1: unknown, as there is no leader */
};

/* Finds the offsets of all partitions: an array for each topic. Failures are reported. With
 * `is_committed` the end is the last stable offset. */
struct span_range **span_locate(struct admin *admin, const struct topics *topics,
                                const struct span *span, bool is_committed);

#endif
