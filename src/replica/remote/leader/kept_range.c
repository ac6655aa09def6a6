/* The kept offsets of a remote range (chronik/replica/kept_range.h).
 *
 * They change in the proposal that moves the range's start, so a segment is never both unnamed and
 * unprotected. Continual deletions extend only the second of two parts, which becomes the first
 * part when that one expires. A record is therefore kept for one to two grace periods. */
#include "leader_internal.h"

#include <chronik/meta/features.h>
#include <chronik/meta/stray_restore.h>
#include <chronik/replica/kept_range.h>
#include <chronik/replica/trusted_clock.h>

int64_t kept_range_ends_ms(const struct replicas *r, int64_t since_ms)
{
    uint64_t period_ms = r->remote != NULL ? r->remote->config.undelete_ns / NS_PER_MS : 0;
    return min_i64(since_ms, INT64_MAX / 2) + (int64_t)period_ms;
}

void kept_range_extend(struct partition *p, int64_t offset)
{
    struct remote_leader *leader = p->remote != NULL ? p->remote->leader : NULL;
    if (leader != NULL && image_level(meta_image(p->replicas->meta)) >= LEVEL_OF_UNDOING &&
        kept_range_ends_ms(p->replicas, 0) > 0) {
        leader->kept_below = max_i64(leader->kept_below, offset);
    }
}

bool kept_range_hold(struct partition *p)
{
    struct remote_leader *leader = p->remote != NULL ? p->remote->leader : NULL;
    if (leader != NULL) {
        int64_t lacking_ms = max_i64(STRAY_HOLD_MS - kept_range_ends_ms(p->replicas, 0), 0);
        leader->held_ms = kept_now_ms(p->replicas) + lacking_ms;
        remote_wake(p->remote);
    }
    return leader != NULL;
}

bool kept_range_drop(struct partition *p)
{
    struct remote_leader *leader = p->remote != NULL ? p->remote->leader : NULL;
    if (leader != NULL) {
        leader->dropped_end = p->remote->range.kept_end;
        leader->held_ms = 0;
        remote_wake(p->remote);
    }
    return leader != NULL;
}

/* Returns the offset below which the records are no longer kept. */
static int64_t kept_range_start(const struct remote_leader *leader)
{
    const struct image_remote *range = &leader->rp->range;
    const struct replicas *r = leader->rp->storage->replicas;
    int64_t ends_ms = kept_range_ends_ms(r, max_i64(range->kept_first_ms, leader->held_ms));
    bool has_expired = r->trusted_clock != NULL && replicas_may_delete(r) &&
                       trusted_clock_ms(r->trusted_clock) >= ends_ms;
    return max_i64(has_expired ? range->kept_middle : range->kept_start, leader->dropped_end);
}

bool kept_range_is_due(const struct remote_leader *leader)
{
    const struct image_remote *range = &leader->rp->range;
    return kept_range_exists(range) &&
           (kept_range_start(leader) > range->kept_start || leader->held_ms > range->kept_first_ms);
}

/* Estimates the bytes of `n` records among `of` records. */
static int64_t kept_range_share(int64_t bytes, int64_t n, int64_t of)
{
    return (int64_t)((double)bytes * (double)n / (double)of);
}

void kept_range_follow(const struct remote_leader *leader, struct image_remote *range)
{
    const struct image_remote *old = &leader->rp->range;
    int64_t start = kept_range_exists(old) ? kept_range_start(leader) : INT64_MAX;
    range->kept_start = range->kept_middle = range->kept_end = 0;
    range->kept_first_ms = range->kept_last_ms = range->kept_bytes = 0;
    if (start < old->kept_end && image_remote_is_on(range)) {
        bool has_first = start < old->kept_middle;
        range->kept_start = start;
        range->kept_middle = has_first ? old->kept_middle : old->kept_end;
        range->kept_end = old->kept_end;
        range->kept_first_ms =
            max_i64(has_first ? old->kept_first_ms : old->kept_last_ms, leader->held_ms);
        range->kept_last_ms = old->kept_last_ms;
        range->kept_bytes = kept_range_share(old->kept_bytes, old->kept_end - start,
                                             old->kept_end - old->kept_start);
    }
    int64_t end = min_i64(min_i64(leader->kept_below, range->start), old->end);
    if (old->manifest == 0 || end <= old->start) {
        return;
    }
    range->kept_last_ms = kept_now_ms(leader->rp->storage->replicas);
    if (!kept_range_exists(range)) {
        range->kept_start = old->start;
        range->kept_middle = end;
        range->kept_first_ms = range->kept_last_ms;
    }
    range->kept_end = end;
    range->kept_bytes += kept_range_share(old->bytes, end - old->start, old->end - old->start);
}
