/* Releases hidden records when a disk needs their space (rule H4).
 *
 * Released segments count as freed, so that a slow deletion does not release further records. If
 * the log start does not move, because the partition has no leader or the cluster has no
 * controller, they no longer count, and appends fail instead of waiting.
 *
 * The release of tiered records also deletes the older records, which only the bucket has. Uploads
 * usually free the disk without that loss, so these records come last, and only on a full disk. */
#include "hiding.h"

#include <inttypes.h>

enum {
    SHORTAGE_STUCK_S = 3,
    SHORTAGE_TIERED_S = 2,       /* for which a disk is full before tiered records are released */
    SHORTAGE_CANDIDATES = 10000, /* replicas that one call examines */
    SHORTAGE_LOG_S = 10,
};

struct shortage_candidate {
    struct hiding *hiding;
    uint64_t released_bytes;
    int64_t since_ms;
    size_t rank;
    bool needs_bucket;
};

static int shortage_order(const void *left, const void *right)
{
    const struct shortage_candidate *a = left, *b = right;
    if (a->needs_bucket != b->needs_bucket) {
        return a->needs_bucket ? 1 : -1;
    }
    if (a->since_ms != b->since_ms) {
        return a->since_ms > b->since_ms ? 1 : -1;
    }
    return (a->rank > b->rank) - (a->rank < b->rank);
}

/* Returns the bytes that the release adds. */
static uint64_t shortage_release(const struct shortage_candidate *candidate, uint64_t bytes)
{
    struct hiding *h = candidate->hiding;
    struct partition *p = h->partition;
    struct replicas *r = p->replicas;
    uint32_t left_out;
    int64_t from = hiding_released(h);
    int64_t to = log_start_freeing(p->log, candidate->released_bytes + bytes);
    h->release_to = min_i64(to, log_hidden_end(p->log));
    hiding_wake(h);
    if (diag_allow(&r->hidden_logs.releases, loop_now_ns(r->loop), SHORTAGE_LOG_S * NS_PER_S,
                   &left_out)) {
        diag_warn(r->diag, DIAG_STORE,
                  "the disk is short of space or inodes, so the oldest hidden records are deleted "
                  "early: see chronikctl kept list topic=%s partition=%" PRId32 " from=%" PRId64
                  " to=%" PRId64 " directory=%s not_shown=%" PRIu32,
                  p->topic->name, p->index, from, h->release_to - 1, store_path(log_store(p->log)),
                  left_out);
    }
    return log_size_below(p->log, h->release_to) - candidate->released_bytes;
}

bool hidden_make_room(struct replicas *r, const struct store *store,
                      const struct shortage *shortage)
{
    size_t n = 0, n_max = min_u64(r->hidden_logs.n, SHORTAGE_CANDIDATES);
    struct shortage_candidate *candidates = mem_zalloc_array(n_max, sizeof *candidates);
    uint64_t now_ns = loop_now_ns(r->loop), coming = 0;
    list_each (it, &r->hidden_logs.all) {
        struct hiding *h = container_of(it, struct hiding, link);
        struct partition *p = h->partition;
        if (h->counted.unheld == 0 || h->store != store ||
            (h->stuck_ns != 0 && now_ns >= h->stuck_ns + SHORTAGE_STUCK_S * NS_PER_S)) {
            continue;
        }
        const struct image_hidden *hidden = hiding_metadata(p);
        uint64_t released = log_size_below(p->log, hiding_released(h));
        coming += released;
        if (hidden->n_steps > 0 && hidden->since_ms[0] < shortage->before_ms &&
            log_hidden_size(p->log) > released && !hidden_is_held(p)) {
            candidates[n] =
                (struct shortage_candidate){ .hiding = h,
                                             .released_bytes = released,
                                             .since_ms = hidden->since_ms[0],
                                             .rank = n,
                                             .needs_bucket = partition_needs_bucket(p) };
            if (++n == n_max) {
                break;
            }
        }
    }
    qsort(candidates, n, sizeof *candidates, shortage_order);
    bool is_last_resort = shortage->full_since_ns != 0 && shortage->before_ms == INT64_MAX;
    bool awaits_uploads = false;
    for (size_t i = 0; i < n && coming < shortage->bytes; i++) {
        const struct shortage_candidate *candidate = &candidates[i];
        if (candidate->needs_bucket && !is_last_resort) {
            break;
        }
        if (candidate->needs_bucket &&
            now_ns < shortage->full_since_ns + SHORTAGE_TIERED_S * NS_PER_S) {
            awaits_uploads = true;
        } else {
            coming += shortage_release(candidate, shortage->bytes - coming);
        }
    }
    free(candidates);
    return coming > 0 || awaits_uploads;
}
