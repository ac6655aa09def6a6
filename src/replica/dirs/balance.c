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

static void drain_replica(struct replica_scan *scan, struct partition *p)
{
    struct replicas *r = scan->replicas;
    for (size_t i = 0; i < r->stores->n && p->dir.move == NULL; i++) {
        bool leaves = p->dir.store == r->stores->items[i] && (r->log_dirs.drained >> i & 1) != 0;
        struct store *target = leaves ? log_dirs_choose(r) : NULL;
        if (target != NULL) {
            log_move_to(p, target);
        }
    }
}

/* ---- balance ----------------------------------------------------------------------------------*/

struct disk_usage {
    struct store *store;
    double total, used; /* bytes; the used fraction of them */
};

static void balance_replica(struct replica_scan *scan, struct partition *p)
{
    struct disk_balance *plan = container_of(scan, struct disk_balance, scan);
    uint64_t bytes = p->dir.store == plan->from && p->log != NULL ? log_size(p->log) : 0;
    if (bytes > plan->smallest && bytes <= plan->left && p->dir.move == NULL &&
        log_move_to(p, plan->to) == KAFKA_NONE) {
        plan->left -= bytes;
    }
}

/* Large replicas go first: each pass takes smaller ones. */
static void balance_pass_done(struct replica_scan *scan)
{
    struct disk_balance *plan = container_of(scan, struct disk_balance, scan);
    plan->smallest /= 8;
    if (plan->smallest > plan->all / 10000) {
        replica_scan_start(scan);
    } else if (plan->left < plan->all) {
        diag_info(scan->replicas->diag, DIAG_REPLICA,
                  "moving replicas to a disk with more room bytes=%" PRIu64 " data=%s to=%s",
                  plan->all - plan->left, store_path(plan->from), store_path(plan->to));
    }
}

/* Moves at most what would make the two disks equally full, so that no move is undone. */
static void balance_disks(struct replicas *r, int64_t percent)
{
    struct disk_usage from = { .used = 0 }, to = { .used = 1 };
    for (size_t i = 0; i < r->stores->n; i++) {
        struct store *store = r->stores->items[i];
        struct store_space space;
        store_space(store, &space);
        if (space.total == 0 || log_dirs_is_offline(r, store)) {
            continue;
        }
        const struct disk_usage usage = { store, (double)space.total,
                                          1 - (double)space.available / (double)space.total };
        from = usage.used > from.used ? usage : from;
        to = usage.used < to.used && !log_dirs_is_cordoned(r, store) ? usage : to;
    }
    double difference = from.used - to.used;
    if (difference * 100 <= (double)percent || stores_share_disk(from.store, to.store)) {
        return;
    }
    struct disk_balance *plan = &r->log_dirs.balance;
    plan->from = from.store;
    plan->to = to.store;
    plan->all = plan->left = (uint64_t)(difference / (1 / from.total + 1 / to.total));
    plan->smallest = plan->all / 2;
    replica_scan_start(&plan->scan);
}

void log_dirs_init_balance(struct replicas *r)
{
    replica_scan_init(&r->log_dirs.drain, r, drain_replica, NULL);
    replica_scan_init(&r->log_dirs.balance.scan, r, balance_replica, balance_pass_done);
}

void log_dirs_balance(struct replicas *r)
{
    struct log_dirs *dirs = &r->log_dirs;
    struct config_layers config = log_dirs_config(r);
    int64_t percent = config_number(&config, SETTING_CHRONIK_LOG_DIRS_IMBALANCE_PERCENT);
    uint64_t now_ns = loop_now_ns(r->loop);
    dirs->drained = 0;
    for (size_t i = 0; i < r->stores->n; i++) {
        if (log_dirs_is_listed(r, SETTING_CHRONIK_DRAINED_LOG_DIRS, r->stores->items[i])) {
            dirs->drained |= UINT64_C(1) << i;
        }
    }
    if (list_empty(&dirs->moves) && dirs->drained != 0 && now_ns >= dirs->drain_ns) {
        replica_scan_start(&dirs->drain);
    }
    if (list_empty(&dirs->moves) && percent > 0 && now_ns >= dirs->balance_ns) {
        log_dirs_moved(r, false);
        balance_disks(r, percent);
    }
}
