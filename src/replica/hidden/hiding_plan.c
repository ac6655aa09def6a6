/* Describes a partition's hidden records, and finds those that an undo would show (rule H7). */
#include "hiding.h"

#include <chronik/meta/meta.h>
#include <chronik/replica/mirrored.h>
#include <chronik/replica/trusted_clock.h>
#include <chronik/storage/log_remote.h>
#include <errno.h>

/* Estimates the bytes of the stored records [start, end). The result is at least 1. */
static uint64_t hiding_estimate_bytes(const struct partition *p, int64_t start, int64_t end)
{
    const struct image_remote *range = remote_range(p->remote);
    int64_t local_start = log_local_start(p->log);
    uint64_t from_start = log_bytes_from(p->log, max_i64(start, local_start));
    uint64_t bytes =
        from_start - min_u64(from_start, log_bytes_from(p->log, max_i64(end, local_start)));
    if (range != NULL && start < local_start && range->start < range->end) {
        double share =
            (double)(min_i64(end, local_start) - start) / (double)(range->end - range->start);
        bytes += (uint64_t)((double)range->bytes * share);
    }
    return max_u64(bytes, 1);
}

bool hidden_find(struct partition *p, struct hidden_records *ret_records)
{
    if (p->hiding == NULL) {
        return false;
    }
    const struct image_hidden *hidden = hiding_metadata(p);
    int64_t start = hiding_restorable_start(p), end = log_visible_start(p->log);
    if (start >= end || hidden->n_steps == 0) {
        return false;
    }
    int64_t ends_ms = hiding_step_ends_ms(p, hidden, 0);
    if (ends_ms != GRACE_HELD) { /* the list does not promise the rest of a step's span */
        ends_ms = min_i64(ends_ms, kept_records_ends_ms(p, loop_wall_ms(p->replicas->loop)));
    }
    *ret_records = (struct hidden_records){
        .start = start,
        .end = end,
        .bytes = hiding_estimate_bytes(p, start, end),
        .since_ms = hidden->since_ms[hidden->n_steps - 1],
        .ends_ms = ends_ms,
        .holder = ends_ms == GRACE_HELD
                      ? image_topic_by_id(meta_image(p->replicas->meta), &hidden->holder)
                      : NULL,
    };
    return true;
}

/* A lowered retention hides whole segments of the leader. The segments of another leader, or of the
 * bucket, may have some of those records beside younger records, and so seem not to expire. */
static bool hiding_shares_segment(struct partition *p, int64_t start)
{
    bool is_trimmed = p->hiding != NULL && p->hiding->trimmed_to == log_visible_start(p->log);
    if (is_trimmed || kept_now_ms(p->replicas) >= kept_lowering_ends_ms(p)) {
        return false;
    }
    int64_t end = remote_segment_end(p->remote, start);
    if (end < 0) {
        end = log_start_freeing(p->log, log_size_below(p->log, start) + 1);
    }
    return end > log_visible_start(p->log);
}

int hidden_plan(struct partition *p, int64_t *ret_start)
{
    if (p->role != PARTITION_LEADER) {
        return -EPERM;
    }
    const struct replicas *r = p->replicas;
    const struct log_config *config = &p->topic->config.log;
    const struct log_limits limits = {
        .now_ms = r->trusted_clock != NULL ? trusted_clock_ms(r->trusted_clock) : kept_now_ms(r),
        .ms = config->retention_ms,
        .bytes = config->retention_bytes,
        .from = hiding_restorable_start(p),
        .below = INT64_MAX,
    };
    int64_t start = limits.from;
    if (remote_next_start(p->remote) > start) {
        return -EAGAIN; /* a deletion that was decided earlier would pass the records that return */
    }
    if (config->delete_old && !mirrored_is_read_only(p)) {
        if (remote_range(p->remote) == NULL) {
            start = log_expired_end(p->log, &limits);
        } else if (!remote_find_expired(p->remote, limits.now_ms, &start)) {
            return -EAGAIN;
        }
    }
    int64_t end = log_visible_start(p->log);
    bool is_remainder = start > limits.from && start < end && hiding_shares_segment(p, start);
    *ret_start = is_remainder ? end : min_i64(start, end);
    return 0;
}
