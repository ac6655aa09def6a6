/* Checks whether this node has caught up.
 *
 * What can go wrong: a replica that cannot get in sync, because the partition has no leader, its
 * leader cannot read, or the disk here is full. When nothing has moved for STUCK_S the node becomes
 * ready all the same, with a warning. */
#include <chronik/replica/catch_up.h>

#include <chronik/replica/replicas.h>
#include <inttypes.h>

enum { CHECK_MS = 20, STUCK_S = 10 };

static void catch_up_end(struct replicas *r)
{
    struct catch_up *c = &r->catch_up;
    c->done = true;
    if (c->behind.partitions > 0) {
        diag_warn(r->diag, DIAG_REPLICA,
                  "ready, though replicas are not catching up: they have no leader, or cannot "
                  "fetch from it; send SIGUSR1 to list them in the log partitions=%" PRIu64,
                  c->behind.partitions);
    } else {
        diag_info(r->diag, DIAG_REPLICA, "ready: all replicas are in sync after_ms=%" PRIu64,
                  (loop_now_ns(r->loop) - c->began_ns) / NS_PER_MS);
    }
}

static void catch_up_check(struct timer *timer)
{
    struct replicas *r = container_of(timer, struct replicas, catch_up.timer);
    struct catch_up *c = &r->catch_up;
    struct replicas_behind behind = replicas_behind(r);
    uint64_t now = loop_now_ns(r->loop);
    if (behind.partitions != c->behind.partitions || behind.offsets != c->behind.offsets) {
        c->moved_ns = now;
    }
    c->behind = behind;
    if (behind.partitions == 0 || now >= c->moved_ns + STUCK_S * NS_PER_S) {
        catch_up_end(r);
    } else {
        /* a check costs time */
        timer_set_in(timer, (CHECK_MS + behind.partitions / 10) * NS_PER_MS);
    }
}

void catch_up_init(struct replicas *r)
{
    timer_init(&r->catch_up.timer, r->loop, catch_up_check);
}

void catch_up_start(struct replicas *r)
{
    if (r->transport == NULL) { /* a single node has no other to catch up with */
        r->catch_up.done = true;
        return;
    }
    r->catch_up.began_ns = r->catch_up.moved_ns = loop_now_ns(r->loop);
    catch_up_check(&r->catch_up.timer);
}

void catch_up_stop(struct replicas *r)
{
    timer_cancel(&r->catch_up.timer);
}

/* ---- at a stop --------------------------------------------------------------------------------*/

struct under_min_isr {
    struct buf names;
    unsigned n, named;
};

static void add_under_min_isr(struct partition *p, void *arg)
{
    enum { NAMES_BYTES = 500 };
    struct under_min_isr *under_min_isr = arg;
    if (!replica_is_needed(p)) {
        return;
    }
    if (under_min_isr->names.len < NAMES_BYTES) {
        buf_printf(&under_min_isr->names, "%s%s-%" PRId32, under_min_isr->n > 0 ? "," : "",
                   p->topic->name, p->index);
        under_min_isr->named++;
    }
    under_min_isr->n++;
}

void catch_up_warn_under_min_isr(const struct replicas *r)
{
    struct under_min_isr under_min_isr = { 0 };
    replicas_each(r, add_under_min_isr, &under_min_isr);
    if (under_min_isr.n > 0) {
        diag_warn(r->diag, DIAG_REPLICA,
                  "without this node partitions are below min.insync.replicas, and refuse writes "
                  "with acks=all until replicas are back partitions=%u which=%.*s%s",
                  under_min_isr.n, (int)under_min_isr.names.len,
                  (const char *)under_min_isr.names.data,
                  under_min_isr.named < under_min_isr.n ? ",..." : "");
    }
    buf_release(&under_min_isr.names);
}
