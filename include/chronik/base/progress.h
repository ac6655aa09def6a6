/* The verdict on a group's progress in one partition. Nodes and tools both use progress_judge(), so
 * the metrics and the commands agree. The group's coordinator supplies the history; without a
 * history, the offsets alone decide. */
#ifndef CHRONIK_BASE_PROGRESS_H
#define CHRONIK_BASE_PROGRESS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* In ascending order of concern. */
enum progress_state {
    PROGRESS_CURRENT,
    PROGRESS_NEVER_COMMITTED,
    PROGRESS_BEHIND,
    PROGRESS_UNKNOWN, /* the partition's end is unknown */
    PROGRESS_FALLING_BEHIND,
    PROGRESS_REWOUND,
    PROGRESS_STALLED,
    PROGRESS_BELOW_START,
    PROGRESS_BEYOND_END,
    PROGRESS_STATES,
};

extern const char *const PROGRESS_NAMES[PROGRESS_STATES]; /* NULL for PROGRESS_UNKNOWN */

/* Records are expiring if this share of their topic's retention would delete them. */
enum { PROGRESS_EXPIRING_PERCENT = 80 };

/* Offsets and counts are -1 if they are unknown. */
struct progress_facts {
    int64_t committed; /* -1: none */
    int64_t start, end;
    int64_t records_end;  /* only markers and aborted records follow */
    int64_t expiring_end; /* the records below this offset are expiring */
    bool may_have_markers;
    bool may_lead; /* the offset may have arrived before its records, as in a mirror */

    /* The history. */
    int64_t limit_ms;   /* chronik.group.stall.ms; 0: there is no history */
    int64_t waiting;    /* without a commit: records that arrived or were fetched since assigned */
    int64_t waited_ms;  /* for how long records have waited for a consumer at this offset */
    int64_t highest;    /* the highest committed offset */
    int64_t rewound_ms; /* for how long a member has been reading below that offset */
    int64_t rising_ms;  /* for how long the lag has risen from commit to commit */
    int64_t risen, arrived; /* the growth of the lag and of the log in that time */
};

#define PROGRESS_NO_FACTS                                                                          \
    ((struct progress_facts){ .committed = -1,                                                     \
                              .start = -1,                                                         \
                              .end = -1,                                                           \
                              .records_end = -1,                                                   \
                              .expiring_end = -1,                                                  \
                              .waiting = -1,                                                       \
                              .highest = -1 })

struct progress_verdict {
    enum progress_state state;
    bool warns;       /* the state needs attention */
    bool has_unread;  /* records are known to wait for the group */
    bool is_expiring; /* the retention will soon delete some of those records */
    bool is_quiet;    /* there is neither a commit nor anything to commit */
    int64_t lag;      /* -1: unknown */
    int64_t at_least; /* the lag, or else what is known of the lag */
    int64_t deleted;  /* unread records */
};

struct progress_verdict progress_judge(const struct progress_facts *facts);

/* The lag of several partitions. A zeroed struct is empty. */
struct progress_sum {
    int64_t at_least;
    bool has_lag, lacks_lag;
};

/* Adds one partition. */
void progress_add(struct progress_sum *sum, const struct progress_verdict *verdict);

/* Returns -1 if the lag of a partition is unknown. Quiet partitions are left out. */
static inline int64_t progress_lag(const struct progress_sum *sum)
{
    return sum->has_lag && !sum->lacks_lag ? sum->at_least : -1;
}

#endif
