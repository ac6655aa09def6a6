/* Checks whether this node has caught up.
 *
 * The happy path: the count of replicas that are behind reaches zero. Until then, occasional scans
 * show whether the replicas make progress.
 *
 * What can go wrong: a replica that cannot get in sync, because the partition has no leader, its
 * leader cannot read, or the disk here is full. When nothing has moved for STALLED_S, the log and
 * /readyz say so. The node stays unready. Replicas may also make progress, but less than their
 * leaders. A health check reports that, because waiting would not help. */
#include <chronik/replica/catch_up.h>

#include <chronik/replica/replicas.h>
#include <inttypes.h>

enum {
    CHECK_MS = 500,
    STALLED_S = 10,
    TREND_S = 5,
    SCAN_PAUSE_NS = 10000, /* for each replica: scans take a few percent of the time */
};

static void catch_up_count(struct replica_scan *scan, struct partition *p)
{
    struct catch_up *c = container_of(scan, struct catch_up, scan);
    if (replica_is_awaited(p)) {
        c->found.partitions++;
        c->found.offsets += p->log != NULL ? (uint64_t)log_end(p->log) : 0;
        if (p->role == PARTITION_FOLLOWER && p->log != NULL) {
            c->found.lag +=
                (uint64_t)max_i64(p->following.leader_high_watermark - log_end(p->log), 0);
        }
    }
}

/* A lag that merely fluctuates does not count, because the replicas then pass the offsets that
 * their leaders had committed at the mark. Neither does a lag that was unknown at the mark. */
static void catch_up_judge_trend(struct catch_up *c, uint64_t now)
{
    if (now < c->mark_ns + TREND_S * NS_PER_S) {
        return;
    }
    c->is_falling_behind = c->found.partitions == c->mark.partitions &&
                           c->found.offsets >= c->mark.offsets && c->found.lag > c->mark.lag &&
                           c->found.offsets < c->mark.offsets + c->mark.lag;
    c->mark = c->found;
    c->mark_ns = now;
}

static void catch_up_counted(struct replica_scan *scan)
{
    struct replicas *r = scan->replicas;
    struct catch_up *c = &r->catch_up;
    uint64_t now = loop_now_ns(r->loop);
    if (c->found.partitions != c->behind.partitions || c->found.offsets != c->behind.offsets) {
        c->moved_ns = now;
    }
    catch_up_judge_trend(c, now);
    c->behind = c->found;
    c->scan_ns = now + r->n_partitions * SCAN_PAUSE_NS;
    bool was_stalled = c->is_stalled;
    c->is_stalled = now >= c->moved_ns + STALLED_S * NS_PER_S;
    if (c->is_stalled && !was_stalled) {
        diag_warn(r->diag, DIAG_REPLICA,
                  "not ready: replicas outside the ISR make no progress; stop no other node, and "
                  "run chronikctl status partitions=%" PRIu64,
                  c->behind.partitions);
    }
}

static void catch_up_begin(struct replicas *r)
{
    struct catch_up *c = &r->catch_up;
    c->is_stalled = false;
    c->mark = (struct replicas_behind){ 0 };
    c->began_ns = c->moved_ns = loop_now_ns(r->loop);
    c->scan_ns = c->began_ns + r->n_partitions * SCAN_PAUSE_NS;
}

static void catch_up_check(struct timer *timer)
{
    struct replicas *r = container_of(timer, struct replicas, catch_up.timer);
    struct catch_up *c = &r->catch_up;
    bool was_done = c->done;
    c->done = r->stats.n[REPLICA_BEHIND] == 0;
    if (c->done && !was_done) {
        diag_info(r->diag, DIAG_REPLICA, "ready: all replicas are in sync after_ms=%" PRIu64,
                  (loop_now_ns(r->loop) - c->began_ns) / NS_PER_MS);
    }
    if (c->done) {
        c->has_been_done = true;
        c->is_falling_behind = false;
        replica_scan_stop(&c->scan);
        return;
    }
    if (was_done) {
        catch_up_begin(r);
    }
    timer_set_in(timer, CHECK_MS * NS_PER_MS);
    if (!replica_scan_is_running(&c->scan) && loop_now_ns(r->loop) >= c->scan_ns) {
        c->found = (struct replicas_behind){ 0 };
        replica_scan_start(&c->scan);
    }
}

void catch_up_init(struct replicas *r)
{
    timer_init(&r->catch_up.timer, r->loop, catch_up_check);
    replica_scan_init(&r->catch_up.scan, r, catch_up_count, catch_up_counted);
}

void catch_up_start(struct replicas *r)
{
    if (r->transport == NULL) { /* a single node has no other to catch up with */
        r->catch_up.done = r->catch_up.has_been_done = true;
        return;
    }
    r->catch_up.is_started = true;
    catch_up_begin(r);
    catch_up_check(&r->catch_up.timer);
}

void catch_up_changed(struct replicas *r)
{
    struct catch_up *c = &r->catch_up;
    if (c->is_started && c->done != (r->stats.n[REPLICA_BEHIND] == 0)) {
        timer_set_in(&c->timer, 0);
    }
}

void catch_up_describe(const struct replicas *r, struct buf *to)
{
    uint64_t n = r->stats.n[REPLICA_BEHIND];
    bool are_offline = n > 0 && n <= r->stats.n[REPLICA_OFFLINE];
    buf_printf(to, "catching up: %" PRIu64 " partitions%s", n,
               r->catch_up.is_stalled || are_offline ? "; stalled: run chronikctl status" : "");
}

void catch_up_stop(struct replicas *r)
{
    r->catch_up.is_started = false;
    timer_cancel(&r->catch_up.timer);
    replica_scan_stop(&r->catch_up.scan);
}

/* ---- at a stop --------------------------------------------------------------------------------*/

void catch_up_warn_under_min_isr(const struct replicas *r)
{
    enum { NAMES_BYTES = 500, SEARCHED_MAX = 50000 };
    uint64_t n = r->stats.n[REPLICA_NEEDED], n_named = 0, n_searched = 0;
    struct buf names = { 0 };
    if (n == 0) {
        return;
    }
    list_each (it, &r->partitions) {
        const struct partition *p = container_of(it, struct partition, link);
        if (names.len >= NAMES_BYTES || n_searched++ == SEARCHED_MAX) {
            break;
        }
        if (replica_is_needed(p)) {
            buf_printf(&names, "%s%s-%" PRId32, n_named++ > 0 ? "," : "", p->topic->name, p->index);
        }
    }
    if (n_named < n) {
        buf_printf(&names, "%s...", n_named > 0 ? "," : "");
    }
    diag_warn(r->diag, DIAG_REPLICA,
              "without this node partitions are below min.insync.replicas, and refuse writes "
              "with acks=all until replicas are back partitions=%" PRIu64 " which=%.*s",
              n, (int)names.len, (const char *)names.data);
    buf_release(&names);
}
