/* Ends the grace periods of removed logs (chronik/storage/grace.h).
 *
 * One job at a time removes directories, and a scan follows it. A directory is renamed first, so
 * that a crash leaves no log with only some of its files. If removals fail, appends no longer wait
 * for them. */
#include "storage/internal.h"

#include <errno.h>

enum {
    GRACE_BATCH = 1000,      /* directories that one turn checks, and one job removes */
    GRACE_LOGS_MAX = 200000, /* in one store; beyond this number the oldest are removed */
    GRACE_INODES_MAX = 100000,
    GRACE_FREEING_S = 3,     /* for the journal, the removal of the files and a measurement */
    GRACE_LATE_SPACE_S = 35, /* Btrfs shows freed space only after its commit, every 30 seconds */
};

/* Why kept data gives way. Each need takes all that the previous need takes. */
enum grace_need { GRACE_FOR_LIMIT, GRACE_FOR_MARGIN, GRACE_FOR_FULL_DISK };

/* ---- the policy -------------------------------------------------------------------------------*/

void store_set_grace_policy(struct store *store, struct grace_policy *policy)
{
    store->strays.grace.policy = policy;
    if (store->strays.prefixes.by_log.n == 0) { /* only a store with a policy has prefixes */
        map_init(&store->strays.prefixes.by_log);
        list_init(&store->strays.prefixes.waiting);
    }
}

bool grace_begin(const struct log *log, enum stray_kind kind, struct stray_terms *ret_terms)
{
    struct grace_policy *policy = log->store->strays.grace.policy;
    struct stray_terms terms = { .kind = kind };
    if (policy == NULL || !policy->applies(policy, log, &terms) ||
        (terms.since_ms > 0 && store_writable(log->store) == -ENOSPC)) {
        return false;
    }
    *ret_terms = terms;
    return true;
}

bool grace_takes_expired(const struct log *log, int64_t offset, bool spares_hidden)
{
    struct grace_policy *policy = log->store->strays.grace.policy;
    return policy != NULL && policy->expires != NULL &&
           policy->expires(policy, log, offset, spares_hidden);
}

bool grace_is_held(const struct store *store, const struct stray_dir *dir)
{
    struct grace_policy *policy = store->strays.grace.policy;
    return dir->hold.renewed_ms > 0 && (policy == NULL || policy->is_held(policy, dir));
}

/* An order to drop the directory, which makes it due at the time 0, overrides its hold. */
int64_t stray_dir_ends_ms(const struct store *store, const struct stray_dir *dir)
{
    struct grace_policy *policy = store->strays.grace.policy;
    if (policy == NULL) {
        return dir->terms.since_ms > 0 ? GRACE_HELD : GRACE_PERMANENT;
    }
    int64_t ends_ms = policy->ends_ms(policy, dir);
    return ends_ms > 0 && ends_ms < GRACE_HELD && grace_is_held(store, dir) ? GRACE_HELD : ends_ms;
}

static bool grace_may_go(const struct store *store, const struct stray_dir *dir,
                         enum grace_need need)
{
    struct grace_policy *policy = store->strays.grace.policy;
    if (need == GRACE_FOR_FULL_DISK && policy->has_limit) {
        return policy->ends_ms(policy, dir) < GRACE_HELD;
    }
    return stray_dir_ends_ms(store, dir) < GRACE_HELD &&
           (need != GRACE_FOR_LIMIT ||
            (dir->terms.since_ms > 0 && dir->terms.since_ms < policy->fresh_from_ms &&
             !policy->is_spared(policy, dir)));
}

struct stray_total store_permanent_strays(const struct store *store)
{
    struct stray_total total = { 0 };
    for (size_t i = 0; i < store->strays.known.n; i++) {
        const struct stray_dir *dir = &store->strays.known.items[i];
        if (stray_dir_is_permanent(store, dir)) {
            total.n++;
            total.bytes += dir->bytes;
        }
    }
    return total;
}

/* ---- blocking ---------------------------------------------------------------------------------*/

static bool grace_disk_lacks(const struct disk_space *space, uint64_t wanted_bytes)
{
    return space->available < wanted_bytes ||
           space->free_inodes < min_u64(space->inodes / 5, GRACE_INODES_MAX);
}

static bool grace_lacks_room(const struct store *store, uint64_t wanted_bytes)
{
    struct disk_space space;
    return dir_space(store->path, &space) == 0 && grace_disk_lacks(&space, wanted_bytes);
}

/* Returns true if the directory is gone. A full disk may have no room for another name. With
 * `ret_renamed`, a renamed directory is not removed, and its path is returned. */
static bool grace_remove_dir(const struct store *store, const char *path, char **ret_renamed)
{
    const struct log_dir_name name = { .topic = text_of("kept"), .state = LOG_DIR_DELETE };
    char to_name[LOG_DIR_NAME_SIZE];
    struct uuid unique = UUID_ZERO;
    store_be64(unique.bytes, hash_bytes(0, path, strlen(path)));
    check(log_dir_format(&name, &unique, to_name));
    char *to_path = store_file_path(store, to_name);
    int error = file_rename(path, to_path);
    bool is_renamed = error == 0 && dir_sync(store->path) == 0;
    if (is_renamed && ret_renamed != NULL) {
        *ret_renamed = mem_strdup(to_path);
    } else if (is_renamed) {
        dir_remove_all(to_path);
    } else if (file_error_is_full(error)) {
        error = dir_remove_all(path);
    }
    free(to_path);
    return error == 0 || error == -ENOENT;
}

void grace_free_space(const struct store *store, uint64_t wanted_bytes)
{
    struct stray_list list = { 0 };
    if (!grace_lacks_room(store, wanted_bytes) || stray_list_scan(store, &list) != 0) {
        return;
    }
    for (size_t i = 0; i < list.n && grace_lacks_room(store, wanted_bytes); i++) {
        const struct stray_dir *dir = list.by_age[i];
        if (dir->terms.since_ms > 0 && (dir->hold.renewed_ms == 0 || wanted_bytes == UINT64_MAX)) {
            grace_remove_dir(store, dir->path, NULL);
        }
    }
    stray_list_release(&list);
}

/* ---- removing ---------------------------------------------------------------------------------*/

struct grace_job {
    struct job job;
    struct store *store;
    uint64_t wanted_bytes; /* the job ends once so much is free; 0: all its directories are due */
    size_t n, n_removed;
    struct grace_dir {
        char *path;
        bool is_large; /* unless its space is wanted, it is freed in steps (reclaim.h) */
        char *renamed; /* for that; or NULL */
    } dirs[GRACE_BATCH];
};

static void grace_job_run(struct job *job)
{
    struct grace_job *g = container_of(job, struct grace_job, job);
    for (size_t i = 0; i < g->n; i++) {
        if (g->wanted_bytes > 0 && !grace_lacks_room(g->store, g->wanted_bytes)) {
            break;
        }
        struct grace_dir *dir = &g->dirs[i];
        bool lingers = dir->is_large && g->wanted_bytes == 0;
        g->n_removed += grace_remove_dir(g->store, dir->path, lingers ? &dir->renamed : NULL);
    }
}

static void grace_job_done(struct job *job)
{
    struct grace_job *g = container_of(job, struct grace_job, job);
    struct store *store = g->store;
    store->strays.grace.job = NULL;
    store->strays.grace.n_evicted += g->wanted_bytes > 0 ? g->n_removed : 0;
    store->strays.grace.is_exhausted = g->n_removed == 0;
    if (g->n_removed > 0) {
        stray_dirs_scan(store);
        room_return(store, 0); /* measures the free space */
    }
    for (size_t i = 0; i < g->n; i++) {
        if (g->dirs[i].renamed != NULL) {
            remove_directory(store, g->dirs[i].renamed);
        }
        free(g->dirs[i].path);
    }
    free(g);
    store_job_end(store);
}

static void grace_job_add(struct store *store, const struct stray_dir *dir)
{
    struct grace *grace = &store->strays.grace;
    check(dir->terms.kind != STRAY_KIND_FOUND); /* rule 25 */
    if (grace->job == NULL) {
        grace->job = mem_zalloc(sizeof *grace->job);
        grace->job->store = store;
    }
    grace->job->dirs[grace->job->n++] = (struct grace_dir){
        .path = mem_strdup(dir->path),
        .is_large = dir->bytes > reclaim_threshold(store),
    };
}

static void grace_job_start(struct store *store, uint64_t wanted_bytes)
{
    struct grace_job *g = store->strays.grace.job;
    if (g != NULL) {
        g->wanted_bytes = wanted_bytes;
        store_job_start(store, &g->job, grace_job_run, grace_job_done);
    }
}

/* Takes up to `n` directories whose grace period began until `last_ms`. */
static void grace_evict_oldest(struct store *store, enum grace_need need, size_t n, int64_t last_ms,
                               uint64_t wanted_bytes)
{
    const struct stray_list *known = &store->strays.known;
    for (size_t i = 0; i < known->n && n > 0 && known->by_age[i]->terms.since_ms <= last_ms; i++) {
        if (grace_may_go(store, known->by_age[i], need)) {
            grace_job_add(store, known->by_age[i]);
            n--;
        }
    }
    grace_job_start(store, wanted_bytes);
}

void store_expire_grace(struct store *store, int64_t now_ms)
{
    const struct stray_list *known = &store->strays.known;
    struct grace *grace = &store->strays.grace;
    if (store->strays.prefixes.by_log.n > 0) {
        store_defer_work(store); /* a pass looks only at the first few */
    }
    if ((known->n == 0 && grace->hidden.all == 0) || grace->job != NULL ||
        !store_takes_changes(store)) {
        return;
    }
    room_appended(store); /* other programs may fill the disk of an idle store */
    if (known->n > GRACE_LOGS_MAX) {
        grace_evict_oldest(store, GRACE_FOR_MARGIN, GRACE_BATCH, INT64_MAX, UINT64_MAX);
        return;
    }
    for (size_t i = 0; i < min_u64(known->n, GRACE_BATCH); i++) {
        const struct stray_dir *dir = &known->items[grace->cursor++ % known->n];
        if (stray_dir_ends_ms(store, dir) <= now_ms) {
            grace_job_add(store, dir);
        }
    }
    grace_job_start(store, 0);
}

/* Half of the age is left for the checkpoint and the writes. */
void store_erase_journal(struct store *store, uint64_t max_age_ns)
{
    if (store_takes_changes(store) && journal_erase(store->journal, max_age_ns / 2) &&
        store->checkpoints.running == NULL) {
        checkpoint_request(store);
    }
}

/* ---- making room ------------------------------------------------------------------------------*/

/* Returns the free bytes above the reserve below which a disk is short of space. */
static uint64_t grace_margin(uint64_t total_bytes)
{
    return min_u64(GIB(5), total_bytes / 10);
}

void grace_count_holds(struct store *store)
{
    const struct stray_list *known = &store->strays.known;
    uint64_t bytes = 0;
    for (size_t i = 0; known->has_holds && i < known->n; i++) {
        const struct stray_dir *dir = &known->items[i];
        if (dir->hold.renewed_ms > 0 && dir->terms.since_ms > 0 &&
            stray_dir_ends_ms(store, dir) == GRACE_HELD) {
            bytes += dir->own_bytes;
        }
    }
    store->strays.grace.held_bytes = bytes;
}

static bool grace_dirs_have_room(const struct store *store)
{
    return store->strays.known.grace_bytes > 0 && !store->strays.grace.is_exhausted;
}

/* Returns the time at which the first grace period began among the directories that can give way,
 * or INT64_MAX. */
static int64_t grace_oldest_ms(const struct store *store, enum grace_need need)
{
    const struct stray_list *known = &store->strays.known;
    for (size_t i = 0; i < known->n && grace_dirs_have_room(store); i++) {
        int64_t since_ms = known->by_age[i]->terms.since_ms;
        if (need == GRACE_FOR_LIMIT && since_ms >= store->strays.grace.policy->fresh_from_ms) {
            break;
        }
        if (grace_may_go(store, known->by_age[i], need)) {
            return since_ms;
        }
    }
    return INT64_MAX;
}

static bool grace_hidden_have_room(const struct grace *grace)
{
    return (grace->policy->has_limit ? grace->hidden.all : grace->hidden.unheld) > 0;
}

/* Returns the bytes of the hidden records that are giving way before any younger directory. */
static uint64_t grace_release_hidden(struct store *store, struct shortage *shortage)
{
    struct grace *grace = &store->strays.grace;
    shortage->before_ms =
        grace_oldest_ms(store, shortage->spares_fresh ? GRACE_FOR_LIMIT : GRACE_FOR_MARGIN);
    shortage->next_ms = INT64_MAX;
    if (!grace_hidden_have_room(grace)) {
        return 0;
    }
    if (!journal_is_stuck(store->journal) && log_ops_free_segments(store)) {
        removals_make_room(store);
        return 1; /* the measurement does not show that space yet */
    }
    uint64_t bytes = grace->policy->makes_room(grace->policy, store, shortage);
    grace->hidden_is_stuck = bytes == 0 && grace->full_since_ns != 0;
    return bytes;
}

/* Returns the bytes by which the disk's usage exceeds that percentage. */
static uint64_t grace_bytes_above(const struct store *store, unsigned percent)
{
    uint64_t wanted_bytes = store->space.total / 100 * (100 - percent);
    return wanted_bytes - min_u64(wanted_bytes, store->space.available);
}

/* A hundredth of the disk stays, so that small mistakes can be undone on a shared disk. */
uint64_t store_grace_excess(const struct store *store)
{
    const struct grace_policy *policy = store->strays.grace.policy;
    uint64_t kept = grace_bytes(store), spared = min_u64(kept, store->space.total / 100);
    return policy != NULL ? min_u64(grace_bytes_above(store, policy->limit_percent), kept - spared)
                          : 0;
}

/* A disk on which kept data gives way is slightly below its limit for most of the time. */
bool store_grace_is_at_limit(const struct store *store, uint64_t added_bytes)
{
    const struct grace_policy *policy = store->strays.grace.policy;
    return policy != NULL && policy->has_limit && policy->limit_percent < 100 &&
           grace_bytes_above(store, (unsigned)max_i64(policy->limit_percent - 2LL, 0)) > 0 &&
           grace_bytes(store) + added_bytes > store->space.total / 100;
}

/* Returns the bytes of the directories that give way for the limit. A directory goes as a whole, so
 * it stays, with all younger kept data, until the disk needs a quarter of it. */
static uint64_t grace_evict_excess(struct store *store, uint64_t excess, int64_t last_ms)
{
    const struct stray_list *known = &store->strays.known;
    uint64_t bytes = 0;
    for (size_t i = 0, n = 0; i < known->n && n < GRACE_BATCH && bytes < excess; i++) {
        const struct stray_dir *dir = known->by_age[i];
        if (!grace_may_go(store, dir, GRACE_FOR_LIMIT)) {
            continue;
        }
        if (dir->terms.since_ms > last_ms || dir->own_bytes / 4 > excess - bytes) {
            break;
        }
        grace_job_add(store, dir);
        bytes += dir->own_bytes;
        store->strays.grace.n_evicted++;
        n++;
    }
    grace_job_start(store, 0);
    return bytes;
}

/* What has given way counts as free until the file system has returned half of its last part. */
void grace_keep_limit(struct store *store)
{
    struct grace *grace = &store->strays.grace;
    uint64_t now_ns = loop_now_ns(store->loop), excess = store_grace_excess(store);
    uint64_t level = store->space.available + store->stats.append_bytes;
    if (level >= grace->awaited.level || now_ns >= grace->awaited.until_ns) {
        grace->awaited.bytes = 0;
    }
    if (!grace->policy->has_limit || excess == 0 || removals_make_room(store) ||
        excess <= grace->awaited.bytes || !stray_dirs_are_settled(store)) {
        return;
    }
    struct shortage shortage = { .bytes = excess - grace->awaited.bytes, .spares_fresh = true };
    uint64_t bytes = grace_release_hidden(store, &shortage);
    if (bytes == 0 && shortage.before_ms < INT64_MAX) {
        bytes = grace_evict_excess(store, shortage.bytes, shortage.next_ms);
    }
    if (bytes > 1) {
        grace->awaited.bytes += bytes;
        grace->awaited.level = level + bytes / 2;
        grace->awaited.until_ns = now_ns + GRACE_LATE_SPACE_S * NS_PER_S;
    }
}

void grace_make_room(struct store *store, const struct disk_space *space)
{
    struct grace *grace = &store->strays.grace;
    uint64_t wanted_bytes = room_kept(store) + grace_margin(space->total);
    grace_count_holds(store);
    bool is_short = grace_disk_lacks(space, wanted_bytes);
    bool has_failed = !list_empty(&store->writer.stuck) || journal_is_stuck(store->journal) ||
                      grace->checkpoint_failed;
    if (!has_failed && !room_is_used_up(store)) {
        grace->full_since_ns = 0;
        grace->hidden_is_stuck = false;
    } else if (grace->full_since_ns == 0) {
        grace->full_since_ns = max_u64(loop_now_ns(store->loop), 1);
    }
    grace->is_exhausted &= is_short || has_failed;
    if (store->reclaim.n_files > 0 || store->removals.running != NULL) {
        return; /* the space that is being freed may be enough */
    }
    grace->checkpoint_failed = false;
    if (grace->policy == NULL || grace->job != NULL || !store_takes_changes(store)) {
        return;
    }
    if (grace->full_since_ns == 0) {
        grace_keep_limit(store);
    }
    /* Segments that wait for their removal may be links to kept files, and hold their space. */
    if (grace->job != NULL || (!has_failed && (!is_short || (grace_has_room_to_give(store) &&
                                                             removals_make_room(store))))) {
        return;
    }
    /* A quota or a lack of inodes does not say how many bytes are missing. */
    struct shortage shortage = { .bytes = space->available < wanted_bytes
                                              ? wanted_bytes - space->available
                                              : grace->hidden.all / 4 + 1,
                                 .full_since_ns = grace->full_since_ns };
    if (grace_release_hidden(store, &shortage) > 0) {
        return;
    }
    size_t n = is_short ? GRACE_BATCH : min_u64(1 + store->strays.known.n / 4, GRACE_BATCH);
    wanted_bytes = is_short ? wanted_bytes : UINT64_MAX; /* a quota does not show as used space */
    grace_evict_oldest(store, GRACE_FOR_MARGIN, n, shortage.next_ms, wanted_bytes);
    if (grace->job == NULL && grace->full_since_ns != 0) {
        grace_evict_oldest(store, GRACE_FOR_FULL_DISK, n, INT64_MAX, wanted_bytes);
    }
    backup_trim(store);
    if (grace->job != NULL) {
        removals_make_room(store);
        return;
    }
    grace->is_exhausted = grace_oldest_ms(store, GRACE_FOR_FULL_DISK) == INT64_MAX;
    if (has_failed || store_writable(store) == -ENOSPC) {
        discards_give_up_grace(store);
    }
}

void grace_expect_room(struct store *store)
{
    store->strays.grace.freeing_until_ns = loop_now_ns(store->loop) + GRACE_FREEING_S * NS_PER_S;
}

bool grace_has_room_to_give(const struct store *store)
{
    const struct grace *grace = &store->strays.grace;
    return grace->policy != NULL && (grace_dirs_have_room(store) ||
                                     (grace_hidden_have_room(grace) && !grace->hidden_is_stuck) ||
                                     loop_now_ns(store->loop) < grace->freeing_until_ns);
}

bool store_stays_full(const struct store *store)
{
    uint64_t since_ns = store->strays.grace.full_since_ns;
    return store_writable(store) == -ENOSPC ||
           (store_is_full(store) && since_ns > 0 &&
            loop_now_ns(store->loop) > since_ns + GRACE_FREEING_S * NS_PER_S);
}

static uint64_t grace_unheld_bytes(const struct store *store)
{
    return store->strays.known.grace_bytes - store->strays.grace.held_bytes;
}

uint64_t grace_bytes(const struct store *store)
{
    const struct grace *grace = &store->strays.grace;
    return (grace->policy != NULL && grace_dirs_have_room(store) ? grace_unheld_bytes(store) : 0) +
           (grace->hidden_is_stuck ? 0 : grace->hidden.unheld);
}

uint64_t store_room_without_grace(struct store *store)
{
    return room_left(store) + grace_unheld_bytes(store) + store->strays.grace.hidden.unheld;
}

bool store_room_is_settled(const struct store *store)
{
    const struct grace_job *job = store->strays.grace.job;
    return !store_takes_changes(store) ||
           ((job == NULL || job->wanted_bytes == 0) && !room_is_outdated(store));
}

uint64_t store_grace_margin(const struct store *store)
{
    return grace_margin(store->space.total);
}

uint64_t store_take_evictions(struct store *store)
{
    uint64_t n = store->strays.grace.n_evicted;
    store->strays.grace.n_evicted = 0;
    return n;
}
