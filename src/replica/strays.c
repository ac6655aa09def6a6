/* When stray logs are discarded. */
#include <chronik/replica/replicas.h>

#include <chronik/meta/meta.h>
#include <chronik/replica/remote_removal.h>
#include <chronik/storage/backup.h>
#include <errno.h>
#include <inttypes.h>

/* A removed replica may be assigned back soon, and the leader may learn of both changes before this
 * node does: it then counts the replica as in sync with all that its log had. So the log stays for
 * a while, and for as long as no other replica is in sync. */
enum { STRAY_S = 30 };

enum { STRAYS_PER_TURN = 200 };

/* After so many checks of the bucket without a result, a moved log is kept for the operator. */
enum { STRAY_CHECKS_MAX = 10 };

struct stray {
    struct list link;
    struct map_node node;
    struct replicas *replicas;
    struct store *store;
    struct uuid topic_id;
    int32_t index;
    int32_t isr_epoch; /* see stray_add_moved() */
    uint64_t at_ns;    /* the next attempt to discard it */
    struct discard discard;
    struct remote_removal removal;
    unsigned n_checks;
    bool is_in_bucket; /* a check has just succeeded */
};

static void stray_try_discard(struct stray *stray);

static void stray_forget(struct stray *stray)
{
    remote_removal_cancel(&stray->removal);
    log_discard_cancel(&stray->discard);
    list_remove(&stray->link);
    map_remove(&stray->replicas->strays.by_partition, &stray->node);
    free(stray);
}

static void stray_discarded(struct discard *discard, int error)
{
    (void)error; /* the store is closing, or offline: the next start finds the log */
    stray_forget(container_of(discard, struct stray, discard));
}

static void stray_wait(struct stray *stray)
{
    struct strays *strays = &stray->replicas->strays;
    stray->is_in_bucket = false;
    stray->at_ns = loop_now_ns(stray->replicas->loop) + STRAY_S * NS_PER_S;
    list_remove(&stray->link);
    list_push_back(&strays->logs, &stray->link);
    if (!timer_is_set(&strays->timer)) {
        timer_set_at(&strays->timer, stray->at_ns);
    }
}

/* Returns true unless the log is empty, or has matched a leader's log since the last unclean
 * election. Otherwise it may have the last copy of records that the election dropped (rule 25). */
static bool stray_may_have_diverged(const struct stray *stray, const struct log *log,
                                    const struct image_partition *p)
{
    int32_t election = p->recovery == IMAGE_RECOVERED ? p->recovered_epoch : p->leader_epoch;
    if (election == 0 || stray->isr_epoch >= election) {
        return false;
    }
    return log_damage(log) != NULL || log_backup_dir(log) != NULL ||
           (log_end(log) > log_local_start(log) && log_last_epoch(log) < election);
}

/* Returns true if the first record that the bucket lacks precedes an unclean election, whose winner
 * may begin above that record (rule T18). */
static bool stray_may_fill_gap(const struct log *log, const struct image_partition *p)
{
    if (p->remote == NULL || p->remote->manifest == 0 || log_end(log) <= p->remote->end ||
        log_end(log) == log_local_start(log)) {
        return false;
    }
    int64_t first = max_i64(p->remote->end, log_local_start(log));
    return log_epoch_at(log, first) < only_copy_election_epoch(p);
}

/* Returns false if the reason does not hold yet. */
static bool stray_discard(struct stray *stray, struct log *log)
{
    static const char *const REASONS[] = {
        [DISCARD_DELETED] = "its topic was deleted",
        [DISCARD_MOVED] = "the partition has moved to other nodes",
        [DISCARD_DUPLICATE] = "the replica is in another log directory",
        [DISCARD_EMPTY] = "it holds no record",
        [DISCARD_REFETCH] = "it is fetched again",
        [DISCARD_DIVERGED] = "an operator has chosen another history",
        [DISCARD_UNASSIGNED] = "the metadata has no replica of it in this directory",
    };
    struct discard *discard = &stray->discard;
    struct text topic = log_topic(log);
    char *which = mem_sprintf("topic=%.*s partition=%" PRId32 " end=%" PRId64, TEXT_ARG(topic),
                              stray->index, log_end(log));

    const struct image_partition *p =
        image_partition(meta_image(stray->replicas->meta), &stray->topic_id, stray->index);
    bool known = p != NULL && p->leader >= 0 && p->recovery != IMAGE_UNDECIDED;
    discard->n_in_sync = known ? p->n_isr : 0;
    if (known && discard->reason == DISCARD_MOVED &&
        (stray_may_have_diverged(stray, log, p) || stray_may_fill_gap(log, p))) {
        discard->reason = DISCARD_UNASSIGNED;
    }

    check(replicas_partition_of(stray->replicas, log) == NULL); /* rule 25 */
    int error = log_discard(log, discard);
    if (error == 0 || error == -EINPROGRESS) {
        diag_info(stray->replicas->diag, DIAG_REPLICA, "removing a log from this node: %s%s%s %s",
                  REASONS[discard->reason], discard->dir != NULL ? "; its files are kept in " : "",
                  discard->dir != NULL ? discard->dir : "", which);
    }
    free(which);
    return error != -EPERM;
}

static void stray_checked(struct remote_removal *removal, int error)
{
    struct stray *stray = container_of(removal, struct stray, removal);
    const struct log *log = store_find(stray->store, &stray->topic_id, stray->index);
    if (error == -EAGAIN && ++stray->n_checks < STRAY_CHECKS_MAX) {
        return;
    }
    stray->is_in_bucket = error == 0;
    if (error != 0 && log != NULL) {
        stray->discard.reason = DISCARD_UNASSIGNED;
        diag_warn(stray->replicas->diag, DIAG_REPLICA,
                  "the records of a removed replica cannot be read in the bucket, so its log is "
                  "kept: see chronikctl kept list topic=%.*s partition=%" PRId32,
                  TEXT_ARG(log_topic(log)), stray->index);
    }
    stray_try_discard(stray);
}

static void stray_try_discard(struct stray *stray)
{
    struct log *log = store_find(stray->store, &stray->topic_id, stray->index);
    if (log != NULL && stray->discard.reason == DISCARD_MOVED && !stray->is_in_bucket &&
        remote_removal_is_due(stray->replicas, log)) {
        remote_removal_start(stray->replicas, &stray->removal, log, stray_checked);
        stray_wait(stray);
        return;
    }
    remote_removal_cancel(&stray->removal);
    if (log != NULL && !stray_discard(stray, log)) {
        stray_wait(stray);
    } else if (stray->discard.op == NULL) {
        stray_forget(stray);
    }
}

static void strays_expire(struct timer *timer)
{
    struct replicas *r = container_of(timer, struct replicas, strays.timer);
    unsigned n = 0;
    list_each (it, &r->strays.logs) {
        struct stray *stray = container_of(it, struct stray, link);
        if (stray->at_ns > loop_now_ns(r->loop)) {
            timer_set_at(timer, stray->at_ns);
            return;
        }
        if (n == STRAYS_PER_TURN) {
            timer_set_in(timer, NS_PER_MS);
            return;
        }
        if (stray->discard.op == NULL) {
            stray_try_discard(stray);
            n++;
        }
    }
}

/* ---- adding and removing ----------------------------------------------------------------------*/

struct stray_key {
    const struct store *store;
    const struct uuid *topic_id;
    int32_t index;
};

static bool stray_is(const struct map_node *node, const void *arg)
{
    const struct stray *stray = container_of(node, struct stray, node);
    const struct stray_key *key = arg;
    return stray->index == key->index && stray->store == key->store &&
           uuid_equal(&stray->topic_id, key->topic_id);
}

static uint64_t stray_hash(const struct uuid *topic_id, int32_t index)
{
    return hash_bytes((uint64_t)index, topic_id->bytes, sizeof topic_id->bytes);
}

static struct stray *stray_find(const struct replicas *r, const struct store *store,
                                const struct uuid *topic_id, int32_t index)
{
    const struct stray_key key = { store, topic_id, index };
    struct map_node *node =
        map_find(&r->strays.by_partition, stray_hash(topic_id, index), stray_is, &key);
    return node != NULL ? container_of(node, struct stray, node) : NULL;
}

bool stray_is_pending(const struct replicas *r, const struct store *store,
                      const struct uuid *topic_id, int32_t index)
{
    return stray_find(r, store, topic_id, index) != NULL;
}

enum discard_reason stray_reason(const struct image *image, const struct log *log)
{
    if (image_partition(image, log_topic_id(log), log_partition(log)) != NULL) {
        return DISCARD_MOVED;
    }
    return image_has_deleted(image, log_topic_id(log)) ? DISCARD_DELETED : DISCARD_UNASSIGNED;
}

void stray_add(struct replicas *r, const struct log *log, enum discard_reason reason, bool at_once)
{
    if (stray_is_pending(r, log_store(log), log_topic_id(log), log_partition(log))) {
        return;
    }
    struct stray *stray = mem_zalloc(sizeof *stray);
    stray->replicas = r;
    stray->store = log_store(log);
    stray->topic_id = *log_topic_id(log);
    stray->index = log_partition(log);
    stray->isr_epoch = -1;
    stray->discard = (struct discard){ .reason = reason, .done = stray_discarded };
    list_push_front(&r->strays.logs, &stray->link);
    map_insert(&r->strays.by_partition, &stray->node, stray_hash(&stray->topic_id, stray->index));
    if (at_once) {
        stray_try_discard(stray);
    } else {
        stray_wait(stray);
    }
}

void stray_add_moved(struct replicas *r, const struct log *log, int32_t isr_epoch)
{
    stray_add(r, log, DISCARD_MOVED, false);
    stray_find(r, log_store(log), log_topic_id(log), log_partition(log))->isr_epoch = isr_epoch;
}

void stray_claim(struct replicas *r, const struct store *store, const struct uuid *topic_id,
                 int32_t index)
{
    struct stray *stray = stray_find(r, store, topic_id, index);
    if (stray != NULL) {
        stray_forget(stray);
    }
}

void strays_delete(struct replicas *r, const struct uuid *topic_id)
{
    list_each (it, &r->strays.logs) {
        struct stray *stray = container_of(it, struct stray, link);
        if (uuid_equal(&stray->topic_id, topic_id)) {
            struct log *log = store_find(stray->store, topic_id, stray->index);
            stray_forget(stray);
            if (log != NULL) {
                log_delete(log);
            }
        }
    }
}

void strays_init(struct replicas *r)
{
    list_init(&r->strays.logs);
    map_init(&r->strays.by_partition);
    timer_init(&r->strays.timer, r->loop, strays_expire);
}

void strays_release(struct replicas *r)
{
    timer_cancel(&r->strays.timer);
    list_each (it, &r->strays.logs) {
        stray_forget(container_of(it, struct stray, link));
    }
    map_release(&r->strays.by_partition);
}
