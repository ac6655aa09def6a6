/* Local retention: a replica drops segments that the bucket has just shown (rule T3). */
#include "replica/remote/internal.h"

/* On a disk that is short of space, one segment goes each time. Hidden segments go at once. */
void drop_step(struct remote_partition *rp)
{
    const struct tiering_config *config = &rp->partition->topic->config.tiering;
    if (!replicas_may_delete(rp->storage->replicas) || rp->range.on_hold ||
        !stamp_permits_drop(rp->storage) || owner_successor(rp->storage) != NULL) {
        return;
    }
    struct log_limits limits = {
        .now_ms = loop_wall_ms(rp->storage->loop),
        .ms = config->copy_disabled ? -1 : config->local_retention_ms,
        .bytes = config->copy_disabled ? -1 : config->local_retention_bytes,
        .below = rp->range.end,
        .is_local = true,
    };
    if (rp->leader != NULL && !leader_permits_drop(rp->leader, &limits.below)) {
        return;
    }
    int64_t before = log_local_start(rp->log);
    if (log_expired_end(rp->log, &limits) <= before &&
        (store_is_short_of_space(log_store(rp->log)) || log_hidden_size(rp->log) > 0)) {
        limits.bytes = 0;
        limits.below =
            min_i64(limits.below, max_i64(log_first_segment_end(rp->log), log_hidden_end(rp->log)));
    }
    int64_t expired = log_expired_end(rp->log, &limits);
    if (expired > before) {
        limits.below = verify_up_to(rp, expired);
        log_drop_local(rp->log, &limits);
        check(log_local_start(rp->log) <= max_i64(before, limits.below)); /* rule T18 */
    }
    check(log_local_start(rp->log) <= max_i64(before, rp->range.end)); /* rule T3 */
}
