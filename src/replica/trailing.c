/* The backlogs of trailing followers: trailing.h has the rules.
 *
 * Sizes come from the log's memory, where uncommitted records normally are. The high watermark
 * never passes a follower by records whose size is unknown. */
#include <chronik/replica/trailing.h>

#include <chronik/replica/replicas.h>

enum { TRAILING_SLOTS = 4, TRAILING_SLOT_MS = TRAILING_PERIOD_MS / TRAILING_SLOTS };

/* The search for the most that a node can write. */
struct capacity {
    uint64_t began_ns, noted_ns; /* of the current interval, and of the last event in it */
    uint64_t held_ns;            /* for which a commit has waited for the node in that interval */
    uint64_t written;            /* bytes, in that interval */
    double rate;                 /* bytes per ns, in the previous interval */
};

/* What the trailing followers on one node lack. */
struct node_backlog {
    struct list link; /* in replicas->backlogs */
    int32_t broker;
    unsigned n_followers;
    unsigned n_holding; /* followers that hold a commit back */
    uint64_t bytes;
    uint64_t written[TRAILING_SLOTS]; /* bytes, in a ring of slots of TRAILING_SLOT_MS */
    uint64_t slot;                    /* the number of the newest slot */
    struct capacity capacity;
    bool is_saturated;
};

static uint64_t trailing_slot(const struct partition *p)
{
    return loop_now_ns(p->replicas->loop) / (TRAILING_SLOT_MS * NS_PER_MS);
}

/* While a late node holds commits back, its limit and its rate multiply in each interval. The rate
 * of a saturated node does not. Call this before the node's counts change. */
static void backlog_judge_capacity(struct node_backlog *node, uint64_t now_ns)
{
    struct capacity *c = &node->capacity;
    c->held_ns += node->n_holding > 0 ? now_ns - c->noted_ns : 0;
    c->noted_ns = now_ns;
    uint64_t interval_ns = now_ns - c->began_ns;
    if (interval_ns < TRAILING_INTERVAL_MS * NS_PER_MS) {
        return;
    }
    double rate = (double)c->written / (double)interval_ns;
    node->is_saturated |= 4 * c->held_ns > 3 * interval_ns && rate < 1.5 * c->rate;
    *c = (struct capacity){ now_ns, now_ns, .rate = rate };
}

int32_t trailing_find_saturated(const struct replicas *r)
{
    list_each (it, &r->backlogs) {
        const struct node_backlog *node = container_of(it, struct node_backlog, link);
        if (node->is_saturated) {
            return node->broker;
        }
    }
    return -1;
}

static struct node_backlog *backlog_get(struct replicas *r, int32_t broker)
{
    list_each (it, &r->backlogs) {
        struct node_backlog *node = container_of(it, struct node_backlog, link);
        if (node->broker == broker) {
            return node;
        }
    }
    struct node_backlog *node = mem_zalloc(sizeof *node);
    node->broker = broker;
    node->capacity.began_ns = loop_now_ns(r->loop);
    list_push_back(&r->backlogs, &node->link);
    return node;
}

static void backlog_add_written(struct node_backlog *node, uint64_t slot, uint64_t bytes)
{
    for (uint64_t i = 0; i < min_u64(slot - node->slot, TRAILING_SLOTS); i++) {
        node->written[(slot - i) % TRAILING_SLOTS] = 0;
    }
    node->slot = slot;
    node->written[slot % TRAILING_SLOTS] += bytes;
    node->capacity.written += bytes;
}

/* Returns the bytes that the node has written in the last TRAILING_PERIOD_MS. */
static uint64_t backlog_written(const struct node_backlog *node, uint64_t slot)
{
    uint64_t bytes = 0;
    for (uint64_t age = slot - node->slot, i = 0; age + i < TRAILING_SLOTS; i++) {
        bytes += node->written[(node->slot - i) % TRAILING_SLOTS];
    }
    return bytes;
}

static void trailing_shrink(struct trailing *t, uint64_t bytes)
{
    check(bytes <= t->bytes && t->bytes <= t->node->bytes);
    t->bytes -= bytes;
    t->node->bytes -= bytes;
    t->credit = t->bytes > 0 ? t->credit + bytes / 2 : 0;
}

void trailing_begin(struct partition *p, struct follower *f)
{
    check(!f->in_isr && f->trailing.node == NULL);
    f->trailing.node = backlog_get(p->replicas, f->broker);
    f->trailing.node->n_followers++;
}

void trailing_end(struct follower *f)
{
    struct node_backlog *node = f->trailing.node;
    if (node == NULL) {
        return;
    }
    trailing_shrink(&f->trailing, f->trailing.bytes);
    node->n_holding -= f->trailing.is_holding;
    f->trailing = (struct trailing){ 0 };
    if (--node->n_followers == 0) {
        check(node->bytes == 0 && node->n_holding == 0);
        list_remove(&node->link);
        free(node);
    }
}

void trailing_progress(struct partition *p, struct follower *f, int64_t durable_end)
{
    struct trailing *t = &f->trailing;
    uint64_t written = 0;
    if (durable_end >= p->epoch_start) {
        t->assumed_until_ns = 0;
    }
    if (t->bytes > 0 && durable_end > t->from) {
        /* These records may have left the memory, so they count as equally large. */
        double part = (double)(durable_end - t->from) / (double)(p->high_watermark - t->from);
        written = durable_end < p->high_watermark ? (uint64_t)(part * (double)t->bytes) : t->bytes;
        trailing_shrink(t, written);
        t->from = durable_end;
    }
    int64_t uncommitted = max_i64(f->durable_end, p->high_watermark);
    written += log_measure(p->log, uncommitted, durable_end, UINT64_MAX).bytes;
    backlog_add_written(t->node, trailing_slot(p), written);
}

/* Returns the first offset below `end` that is neither committed nor on the follower's disk. */
static int64_t trailing_first_lacking(const struct partition *p, const struct follower *f,
                                      int64_t end)
{
    return max_i64(p->high_watermark, min_i64(f->durable_end, end));
}

int64_t trailing_limit(const struct partition *p, struct follower *f, bool is_spared, int64_t end)
{
    struct trailing *t = &f->trailing;
    struct node_backlog *node = t->node;
    backlog_judge_capacity(node, loop_now_ns(p->replicas->loop));
    uint64_t limit = is_spared && !node->is_saturated
                         ? max_u64(backlog_written(node, trailing_slot(p)), TRAILING_BYTES_MIN)
                         : 0;
    uint64_t room = max_u64(limit - min_u64(limit, node->bytes), t->credit);
    int64_t allowed = log_measure(p->log, trailing_first_lacking(p, f, end), end, room).end;
    node->n_holding -= t->is_holding;
    t->is_holding = allowed < end;
    node->n_holding += t->is_holding;
    return allowed;
}

void trailing_commit(struct partition *p, struct follower *f, int64_t end)
{
    struct trailing *t = &f->trailing;
    int64_t from = trailing_first_lacking(p, f, end);
    uint64_t bytes = log_measure(p->log, from, end, UINT64_MAX).bytes;
    t->from = t->bytes > 0 ? t->from : from;
    t->bytes += bytes;
    t->node->bytes += bytes;
    t->credit -= min_u64(t->credit, bytes);
}
