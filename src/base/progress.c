/* Judges a group's progress in a partition. The states rewound, stalled and falling-behind are
 * those of LinkedIn's Burrow, but times replace its counts of commits. */
#include <chronik/base/progress.h>

#include <chronik/base/bytes.h>

enum {
    REWOUND_LIMIT_DIVISOR = 10, /* a late commit in a rebalance is overtaken within seconds */
    RISEN_MIN_DIVISOR = 10,     /* a smaller growth may come from the times of the commits */
};

const char *const PROGRESS_NAMES[PROGRESS_STATES] = {
    [PROGRESS_CURRENT] = "current",         [PROGRESS_NEVER_COMMITTED] = "never-committed",
    [PROGRESS_BEHIND] = "behind",           [PROGRESS_FALLING_BEHIND] = "falling-behind",
    [PROGRESS_REWOUND] = "rewound",         [PROGRESS_STALLED] = "stalled",
    [PROGRESS_BELOW_START] = "below-start", [PROGRESS_BEYOND_END] = "beyond-end",
};

struct progress_verdict progress_judge(const struct progress_facts *f)
{
    struct progress_verdict v = { .state = PROGRESS_UNKNOWN, .lag = -1 };
    int64_t records_end = f->records_end >= 0 ? f->records_end : f->end;
    bool has_history = f->limit_ms > 0, is_overdue = has_history && f->waited_ms >= f->limit_ms;
    if (f->committed < 0) {
        v.state = PROGRESS_NEVER_COMMITTED;
        v.at_least = max_i64(f->waiting, 0);
        v.has_unread = f->waiting > 0;
        v.is_quiet = f->waiting >= 0 ? f->waiting == 0 : f->end >= 0 && f->start >= records_end;
        v.warns = v.has_unread && is_overdue;
        return v;
    }
    if (f->end < 0) {
        return v;
    }
    v.at_least = v.lag = max_i64(f->end - f->committed, 0);
    int64_t next = max_i64(f->committed, f->start);
    v.has_unread = next < records_end;
    v.is_expiring = v.has_unread && next < f->expiring_end;
    /* Consumers commit the offset of the marker that follows their last record. */
    int64_t passed = min_i64(max_i64(f->start, 0), records_end) - f->committed;
    v.warns = true;
    if (f->committed > f->end && !f->may_lead) {
        v.state = PROGRESS_BEYOND_END;
    } else if (passed > (f->may_have_markers ? 1 : 0)) {
        v.state = PROGRESS_BELOW_START;
        v.deleted = passed;
    } else if (v.has_unread && is_overdue) {
        v.state = PROGRESS_STALLED;
    } else if (v.has_unread && f->committed < f->highest && f->highest <= f->end) {
        v.state = PROGRESS_REWOUND;
        v.warns = has_history && f->rewound_ms >= f->limit_ms / REWOUND_LIMIT_DIVISOR;
    } else if (v.has_unread && has_history && f->rising_ms >= f->limit_ms &&
               f->risen >= f->arrived / RISEN_MIN_DIVISOR) {
        v.state = PROGRESS_FALLING_BEHIND;
    } else {
        v.state = v.has_unread ? PROGRESS_BEHIND : PROGRESS_CURRENT;
        v.warns = false;
    }
    return v;
}

void progress_add(struct progress_sum *sum, const struct progress_verdict *verdict)
{
    sum->at_least += min_i64(verdict->at_least, INT64_MAX - sum->at_least);
    sum->has_lag |= verdict->lag >= 0;
    sum->lacks_lag |= verdict->lag < 0 && !verdict->is_quiet;
}
