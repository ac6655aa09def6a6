/* Space in the tails, in the journal and on the disk.
 *
 * Appends are refused while there is none (store_writable()). The owner is notified when there is
 * room again, or when the disk turns out to be full and waiting is pointless. On the disk a reserve
 * is kept free, besides the space for unwritten tail entries and for the journal's growth. Free
 * space is measured about once a second during appends, and whenever the appended bytes reach the
 * space that was left; beside other directories also without appends, since the space decides where
 * replicas go.
 *
 * Inodes have a reserve too, because the journal acknowledges records before their files exist. */
#include "internal.h"

#include "ballast.h"

#include <errno.h>

#define CHECK_NS     NS_PER_S
#define RESERVE_MAX  GIB(5)
#define BALLAST_STEP MIB(8)

enum {
    RESERVE_INODES_MAX = 4096,
    SEGMENT_INODES = 9, /* with its indexes and producer state, and the directory of a new log */
};

struct space_check {
    struct job job;
    struct store *store;
    const char *path;
    uint64_t kept, ballast, ballast_wanted; /* bytes */
    uint64_t n_settled;
    struct space_basis basis;
    struct disk_space space;
    int error;
};

/* ---- the disk ---------------------------------------------------------------------------------*/

static uint64_t space_reserve(const struct store *store)
{
    uint64_t reserve = store->config.reserve_bytes;
    if (reserve == UINT64_MAX) {
        reserve = min_u64(RESERVE_MAX, store->space.total / 20);
    }
    return reserve;
}

/* Records that are in the journal only are in the tails as well. */
uint64_t room_ballast(const struct store *store)
{
    uint64_t bytes = store->slabs.bytes - slabs_extended(&store->slabs);
    return min_u64(space_reserve(store), (bytes / BALLAST_STEP + 1) * BALLAST_STEP);
}

uint64_t room_kept(const struct store *store)
{
    uint64_t kept =
        space_reserve(store) + store->slabs.unwritten_bytes + journal_growth(store->journal);
    return kept + store->space.taken;
}

static uint64_t space_inode_reserve(const struct store *store)
{
    return store->config.reserve_bytes > 0 ? min_u64(RESERVE_INODES_MAX, store->space.inodes / 20)
                                           : 0;
}

static bool space_lacks_inodes(const struct store *store)
{
    const struct space *space = &store->space;
    uint64_t reserve = space_inode_reserve(store);
    return reserve > 0 && space->free_inodes < reserve + space->claimed.n - space->n_settled;
}

/* Returns true if only the claims make the disk full. Most segments need fewer inodes than they
 * claim, so appends wait for the checkpoint that shows how many are left. */
static bool space_awaits_claims(const struct store *store)
{
    return space_lacks_inodes(store) && store->space.free_inodes >= space_inode_reserve(store) &&
           store->space.available > room_kept(store) && list_empty(&store->writer.stuck);
}

void room_claim_inodes(struct store *store, uint64_t lsn)
{
    store->space.claimed.n += SEGMENT_INODES;
    store->space.claimed.lsn = lsn;
    if (space_lacks_inodes(store)) {
        store->space.full_at = 0;
    }
}

/* Returns the claims that a checkpoint covers, so that their files exist. */
static uint64_t space_settle_claims(struct space *space, uint64_t saved_lsn)
{
    if (space->settling.lsn > saved_lsn) {
        return space->n_settled;
    }
    uint64_t n = space->claimed.lsn <= saved_lsn ? space->claimed.n : space->settling.n;
    space->settling = space->claimed;
    return n;
}

void room_set_measured(struct store *store, const struct disk_space *space)
{
    store->space.total = space->total;
    store->space.available = space->available;
    store->space.inodes = space->inodes;
    store->space.free_inodes = space->free_inodes;
}

/* Returns the bytes that may be appended before the reserve is reached, if nothing else writes. */
static uint64_t space_left(const struct store *store)
{
    uint64_t kept = room_kept(store);
    return store->space.available > kept && !space_lacks_inodes(store)
               ? store->space.available - kept
               : 0;
}

bool room_is_used_up(const struct store *store)
{
    return space_left(store) == 0 && !space_awaits_claims(store);
}

bool store_is_full(const struct store *store)
{
    return (store->space.full && !space_awaits_claims(store)) || !list_empty(&store->writer.stuck);
}

static bool space_is_below(const struct store *store, uint64_t margin_max)
{
    uint64_t margin = min_u64(margin_max, store->space.total / 10);
    return store->space.full || (store->space.total > 0 && space_left(store) < margin);
}

bool store_is_short_of_space(const struct store *store)
{
    return space_is_below(store, RESERVE_MAX);
}

bool store_is_nearly_full(struct store *store)
{
    room_appended(store);
    return space_is_below(store, MIB(64));
}

static void space_measure(struct job *job)
{
    struct space_check *check = container_of(job, struct space_check, job);
    check->error = dir_space(check->path, &check->space);
    if (check->error == 0 && check->ballast < check->ballast_wanted &&
        check->space.available > check->kept) {
        check->ballast =
            ballast_grow(check->path, check->ballast_wanted, check->space.available - check->kept);
        check->error = dir_space(check->path, &check->space);
    }
}

static void space_measured(struct job *job)
{
    struct space_check *check = container_of(job, struct space_check, job);
    struct store *store = check->store;
    store->space.check = NULL;
    store->space.ballast = check->ballast;
    store->space.measured = check->basis;
    store_job_end(store);
    if (check->error == 0) {
        room_set_measured(store, &check->space);
        store->space.n_settled = check->n_settled;
        grace_make_room(store, &check->space);
    }
    free(check);
    uint64_t left = space_left(store);
    bool low = left == 0;
    store->space.full_at = store->stats.append_bytes + left;
    if ((low || !list_empty(&store->writer.stuck)) && removals_make_room(store)) {
        grace_expect_room(store);
    }
    if (store->state == STORE_OPEN && space_awaits_claims(store)) {
        checkpoint_request(store);
    }
    if (store->space.available > room_kept(store)) { /* retry what failed for lack of space */
        writer_retry(store);
    }
    if (!low || journal_is_stuck(store->journal)) { /* its records may free space */
        journal_retry(store->journal);
    }
    if (store->state == STORE_OPEN) {
        store->space.full = low;
    }
}

static void start_measuring(struct store *store)
{
    if (store->space.check == NULL && store->state == STORE_OPEN) {
        struct space_check *check = mem_zalloc(sizeof *check);
        check->store = store;
        check->path = store->path;
        check->kept = room_kept(store);
        check->n_settled = space_settle_claims(&store->space, store->checkpoints.saved_lsn);
        check->basis =
            (struct space_basis){ store->space.n_returns, journal_growth(store->journal) };
        check->ballast = store->space.ballast;
        check->ballast_wanted = room_ballast(store);
        store->space.check = check;
        store->space.checked_ns = loop_now_ns(store->loop);
        store_job_start(store, &check->job, space_measure, space_measured);
    }
}

void room_appended(struct store *store)
{
    /* A closing store may use the reserve. */
    bool full = store->state == STORE_OPEN && store->stats.append_bytes >= store->space.full_at;
    store->space.full = store->space.full || full;
    if (full || loop_now_ns(store->loop) >= store->space.checked_ns + CHECK_NS) {
        start_measuring(store);
    }
}

bool room_is_outdated(const struct store *store)
{
    const struct space *space = &store->space;
    return store->state == STORE_OPEN &&
           (space->n_returns > space->measured.n_returns ||
            journal_growth(store->journal) > space->measured.journal_growth);
}

uint64_t room_left(struct store *store)
{
    room_appended(store);
    if (room_is_outdated(store)) {
        start_measuring(store);
    }
    uint64_t full_at = max_u64(store->space.full_at, store->stats.append_bytes);
    return min_u64(space_left(store), full_at - store->stats.append_bytes);
}

bool room_take(struct store *store, uint64_t bytes)
{
    if (space_left(store) <= bytes) {
        start_measuring(store);
        return false;
    }
    store->space.taken += bytes;
    store->space.full_at =
        min_u64(store->space.full_at, store->stats.append_bytes + space_left(store));
    return true;
}

void room_return(struct store *store, uint64_t bytes)
{
    store->space.n_returns++;
    store->space.taken -= bytes;
    store->space.available -= min_u64(bytes, store->space.available);
    start_measuring(store);
}

static void time_to_measure(struct timer *timer)
{
    start_measuring(container_of(timer, struct store, space.timer));
}

/* ---- admission --------------------------------------------------------------------------------*/

static bool tail_has_room(const struct store *store)
{
    const struct slabs *slabs = &store->slabs;
    const struct slab *oldest = slabs_oldest(slabs);
    return slabs->bytes < slabs->budget || slabs->unwritten_bytes == 0 ||
           (slabs->unwritten_bytes < slabs->budget && oldest->unwritten == 0 &&
            &oldest->link != list_last(&slabs->fifo));
}

static int room_outside_journal(const struct store *store)
{
    if (!store_takes_changes(store)) {
        return -EIO;
    }
    if (store->space.full || !list_empty(&store->writer.stuck)) {
        return grace_has_room_to_give(store) || space_awaits_claims(store) ? -EAGAIN : -ENOSPC;
    }
    return tail_has_room(store) ? 0 : -EAGAIN;
}

int room_for(const struct store *store, uint64_t len)
{
    int error = room_outside_journal(store);
    return error == 0 && !journal_room(store->journal, len) ? -EAGAIN : error;
}

int store_writable(const struct store *store)
{
    return room_for(store, 0);
}

bool room_for_urgent(const struct store *store, uint64_t len)
{
    const struct slabs *slabs = &store->slabs;
    /* The last ordinary append may have exceeded the limit by a whole slab. */
    uint64_t excess = slabs->extension_max >= RECYCLER_HUGE ? RECYCLER_HUGE : SLAB_BYTES;
    return slabs->bytes < slabs_limit(slabs) + excess + SLAB_BYTES &&
           journal_room_urgent(store->journal, len);
}

uint64_t store_append_max(const struct store *store)
{
    return journal_hold_max(store->journal);
}

uint64_t store_held(const struct store *store)
{
    uint64_t out = store_buffer_bytes(store);
    return out - min_u64(out, slabs_extended(&store->slabs));
}

void space_work(struct store *store)
{
    if (store->state != STORE_OPEN) {
        return;
    }
    /* The journal's room matters only to an append that waits. */
    int error = store->space.want_room ? store_writable(store) : room_outside_journal(store);
    if ((error != 0 || store->config.has_siblings) && !timer_is_set(&store->space.timer)) {
        /* Appends may be blocked by a full disk that has not been measured yet. */
        timer_set_in(&store->space.timer, CHECK_NS);
    }
    if (error == -EAGAIN && !tail_has_room(store)) {
        writer_free_memory(store);
    }
    bool may_retry = direct_resume(store);
    if (store->space.want_room &&
        (error == -ENOSPC ||
         (error == 0 && journal_room(store->journal, store->space.want_bytes)))) {
        store->space.want_room = false;
        store->space.want_bytes = 0;
        may_retry = true;
    }
    if (may_retry) {
        store->events->room(store->arg);
    }
}

void room_init(struct store *store)
{
    timer_init(&store->space.timer, store->loop, time_to_measure);
    store->space.full_at = UINT64_MAX; /* the first append triggers a measurement */
}

void room_start(struct store *store)
{
    store->space.measured.journal_growth = journal_growth(store->journal);
    store->space.full = space_left(store) == 0;
}
