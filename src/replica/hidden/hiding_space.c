/* Releases hidden records when a disk needs their space (rule H4).
 *
 * Released segments count as freed, so that a slow deletion does not release further records. If
 * the log start does not move, because the partition has no leader or the cluster has no
 * controller, they no longer count, and appends fail instead of waiting.
 *
 * The release of tiered records also deletes the older records, which only the bucket has. Uploads
 * usually free the disk without that loss, so these records come last, and only on a full disk. So
 * do the records that a restore holds. */
#include "hiding.h"

#include <inttypes.h>

enum {
    SHORTAGE_STUCK_S = 3,
    SHORTAGE_LAST_S = 2,         /* for which a disk is full before the last records are released */
    SHORTAGE_CANDIDATES = 10000, /* replicas that one call examines */
    SHORTAGE_LOG_S = 10,
};

/* A step that is not released yet. */
struct shortage_candidate {
    struct hiding *hiding;
    int64_t end, since_ms;
    size_t rank;
    bool comes_last;
};

static int shortage_order(const void *left, const void *right)
{
    const struct shortage_candidate *a = left, *b = right;
    if (a->comes_last != b->comes_last) {
        return a->comes_last ? 1 : -1;
    }
    if (a->since_ms != b->since_ms) {
        return a->since_ms > b->since_ms ? 1 : -1;
    }
    return (a->rank > b->rank) - (a->rank < b->rank);
}

/* Returns the bytes that the release adds. A step that frees no segment stays. */
static uint64_t shortage_release(const struct shortage_candidate *candidate, uint64_t bytes)
{
    struct hiding *h = candidate->hiding;
    struct partition *p = h->partition;
    struct replicas *r = p->replicas;
    uint32_t left_out;
    int64_t from = hiding_released(h);
    uint64_t before = log_size_below(p->log, from);
    int64_t to = min_i64(log_start_freeing(p->log, before + bytes), candidate->end);
    bytes = log_size_below(p->log, max_i64(from, to)) - before;
    if (bytes == 0) {
        return 0;
    }
    h->release_to = to;
    hiding_wake(h);
    if (diag_allow(&r->hidden_logs.releases, loop_now_ns(r->loop), SHORTAGE_LOG_S * NS_PER_S,
                   &left_out)) {
        diag_warn(r->diag, DIAG_STORE,
                  KEPT_GIVES_WAY("hidden records are deleted") " topic=%s partition=%" PRId32
                                                               " from=%" PRId64 " to=%" PRId64
                                                               " directory=%s not_shown=%" PRIu32,
                  grace_bytes(h->store), p->topic->name, p->index, from, to - 1,
                  store_path(h->store), left_out);
    }
    return bytes;
}

/* Appends the replica's steps that may give way before any directory. */
static void shortage_add(struct buf *candidates, struct hiding *h, int64_t fresh_from_ms,
                         struct shortage *shortage)
{
    struct partition *p = h->partition;
    const struct image_hidden *hidden = hiding_metadata(p);
    int64_t released = hiding_released(h), hidden_end = log_hidden_end(p->log);
    bool comes_last = partition_needs_bucket(p) || hidden_is_held(p);
    for (int32_t i = 0; i < hidden->n_steps && hidden->since_ms[i] < fresh_from_ms; i++) {
        const struct shortage_candidate step = { h, min_i64(hidden->ends[i], hidden_end),
                                                 hidden->since_ms[i], candidates->len, comes_last };
        if (step.end > released && step.since_ms < shortage->before_ms) {
            buf_put(candidates, &step, sizeof step);
        } else if (step.end > released && !comes_last) {
            shortage->next_ms = min_i64(shortage->next_ms, step.since_ms);
        }
    }
}

uint64_t hidden_make_room(struct grace_policy *policy, const struct store *store,
                          struct shortage *shortage)
{
    struct replicas *r = container_of(policy, struct replicas, kept_logs.policy);
    struct buf list = { 0 };
    uint64_t now_ns = loop_now_ns(r->loop), coming = 0;
    int64_t fresh_ms = kept_fresh_ms(r), fresh_from_ms = INT64_MAX;
    if (shortage->spares_fresh) {
        fresh_from_ms = policy->fresh_from_ms + fresh_ms - hidden_fresh_age_ms(fresh_ms);
    }
    size_t n_seen = 0;
    list_each (it, &r->hidden_logs.all) {
        struct hiding *h = container_of(it, struct hiding, link);
        if (h->counted.all == 0 || h->store != store ||
            (h->stuck_ns != 0 && now_ns >= h->stuck_ns + SHORTAGE_STUCK_S * NS_PER_S)) {
            continue;
        }
        coming += log_size_below(h->partition->log, hiding_released(h));
        if (policy->has_limit || !hidden_is_held(h->partition)) {
            shortage_add(&list, h, fresh_from_ms, shortage);
        }
        if (++n_seen == SHORTAGE_CANDIDATES) {
            break;
        }
    }
    struct shortage_candidate *candidates = (void *)list.data;
    size_t n = list.len / sizeof *candidates;
    if (n > 0) {
        qsort(candidates, n, sizeof *candidates, shortage_order);
    }
    bool is_last_resort = shortage->full_since_ns != 0 && shortage->before_ms == INT64_MAX;
    for (size_t i = 0; i < n && coming < shortage->bytes; i++) {
        if (candidates[i].comes_last &&
            (!is_last_resort || now_ns < shortage->full_since_ns + SHORTAGE_LAST_S * NS_PER_S)) {
            coming += is_last_resort; /* the writes wait */
            break;
        }
        coming += shortage_release(&candidates[i], shortage->bytes - coming);
    }
    buf_release(&list);
    return coming;
}
