/* Moves that a node plans between its own log directories: off those that are drained, and from the
 * fullest disk to the emptiest. */
#include "internal.h"

#include <inttypes.h>

enum { SETTLE_S = 300, RETRY_S = 60 };

/* The files of deleted logs still count as used until then. */
static uint64_t files_gone_ns(const struct replicas *r)
{
    struct config_layers config = log_dirs_config(r);
    return loop_now_ns(r->loop) +
           ms_to_ns(config_number(&config, SETTING_LOG_SEGMENT_DELETE_DELAY_MS));
}

void log_dirs_start_balance(struct replicas *r)
{
    r->log_dirs.balance_ns = files_gone_ns(r);
}

void log_dirs_moved(struct replicas *r, bool failed)
{
    r->log_dirs.balance_ns = files_gone_ns(r) + SETTLE_S * NS_PER_S;
    if (failed) {
        r->log_dirs.drain_ns = loop_now_ns(r->loop) + RETRY_S * NS_PER_S;
    }
}

static void drain_replica(struct partition *p, void *from)
{
    struct store *target = p->dir.store == from ? log_dirs_choose(p->replicas) : NULL;
    if (target != NULL) {
        log_move_to(p, target);
    }
}

/* ---- balance ----------------------------------------------------------------------------------*/

struct disk_usage {
    struct store *store;
    double total, used; /* bytes; the used fraction of them */
};

struct balance_plan {
    struct disk_usage from, to;
    uint64_t left, smallest; /* bytes that are yet to move; the least that is worth a move */
};

static void balance_replica(struct partition *p, void *arg)
{
    struct balance_plan *plan = arg;
    uint64_t bytes = p->dir.store == plan->from.store && p->log != NULL ? log_size(p->log) : 0;
    if (bytes > plan->smallest && bytes <= plan->left && p->dir.move == NULL &&
        log_move_to(p, plan->to.store) == KAFKA_NONE) {
        plan->left -= bytes;
    }
}

/* Moves at most what would make the two disks equally full, so that no move is undone. */
static void balance_disks(struct replicas *r, int64_t percent)
{
    struct balance_plan plan = { .to.used = 1 };
    for (size_t i = 0; i < r->stores->n; i++) {
        struct store *store = r->stores->items[i];
        struct store_space space;
        store_space(store, &space);
        if (space.total == 0 || log_dirs_is_offline(r, store)) {
            continue;
        }
        const struct disk_usage usage = { store, (double)space.total,
                                          1 - (double)space.available / (double)space.total };
        plan.from = usage.used > plan.from.used ? usage : plan.from;
        plan.to = usage.used < plan.to.used && !log_dirs_is_cordoned(r, store) ? usage : plan.to;
    }
    double difference = plan.from.used - plan.to.used;
    if (difference * 100 <= (double)percent || stores_share_disk(plan.from.store, plan.to.store)) {
        return;
    }
    plan.left = (uint64_t)(difference / (1 / plan.from.total + 1 / plan.to.total));
    uint64_t all = plan.left;
    for (plan.smallest = all / 2; plan.smallest > all / 10000; plan.smallest /= 8) {
        replicas_each(r, balance_replica, &plan); /* large replicas first */
    }
    if (plan.left < all) {
        diag_info(r->diag, DIAG_REPLICA,
                  "moving replicas to a disk with more room bytes=%" PRIu64 " data=%s to=%s",
                  all - plan.left, store_path(plan.from.store), store_path(plan.to.store));
    }
}

void log_dirs_balance(struct replicas *r)
{
    struct log_dirs *dirs = &r->log_dirs;
    struct config_layers config = log_dirs_config(r);
    int64_t percent = config_number(&config, SETTING_CHRONIK_LOG_DIRS_IMBALANCE_PERCENT);
    uint64_t now_ns = loop_now_ns(r->loop);
    for (size_t i = 0; i < r->stores->n && now_ns >= dirs->drain_ns; i++) {
        struct store *store = r->stores->items[i];
        if (list_empty(&dirs->moves) &&
            log_dirs_is_listed(r, SETTING_CHRONIK_DRAINED_LOG_DIRS, store)) {
            replicas_each(r, drain_replica, store);
        }
    }
    if (list_empty(&dirs->moves) && percent > 0 && now_ns >= dirs->balance_ns) {
        log_dirs_moved(r, false);
        balance_disks(r, percent);
    }
}
