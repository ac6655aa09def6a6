/* Describes a group that an open transaction blocks. */
#include "blocked.h"

#include "tools/shell/units.h"

#include <chronik/base/problem.h>

struct text blocked_cause(struct ctl *ctl, const struct blocker *blocker)
{
    struct buf age = { 0 };
    units_put_time(blocker->open_ms, &age);
    struct text cause =
        arena_printf(&ctl->admin.arena,
                     "the transaction %.*s has been open for %.*s, and stops read_committed "
                     "consumers of %.*s at offset %lld of %.*s-%d",
                     TEXT_ARG(blocker->transactional_id), (int)age.len, (char *)age.data,
                     TEXT_ARG(blocker->group->id), (long long)blocker->stable_offset,
                     TEXT_ARG(blocker->commit->topic), blocker->commit->partition);
    buf_release(&age);
    return cause;
}

struct remedy blocked_advice(struct ctl *ctl, const struct blocker *blocker)
{
    return ADVISE(ADVICE_END_TRANSACTION, &ctl->admin.arena, .value = blocker->transactional_id);
}
