/* Moves a replica to another log directory of its node, one replica at a time.
 *
 * The happy path: committed batches are appended to a copy in the target, as a follower would. When
 * the copy has caught up the log is frozen, so that appends wait, and the rest is copied. Once that
 * is durable, the replica is assigned to the target. When the metadata says so, the partition
 * changes to the copy in a new leader epoch, and discards its old log as a duplicate.
 *
 * What can go wrong: before the assignment is requested, any error ends the move and discards the
 * copy. Afterwards the log stays frozen until the partition epoch has moved on, which proves that
 * the request was applied or never will be. A restart forgets the move. */
#include "internal.h"

#include <chronik/base/states.h>
#include <chronik/replica/throttle.h>
#include <chronik/storage/backup.h>
#include <errno.h>
#include <inttypes.h>

enum { PIECE_BYTES = 1024 * 1024, WAIT_MS = 10, FROZEN_WAIT_MS = 1, FROZEN_MAX_S = 5 };
enum { THROTTLED_WAIT_MS = 250 }; /* the longest sleep, since the rate may change */

enum move_state { MOVE_QUEUED, MOVE_COPYING, MOVE_FROZEN, MOVE_ASSIGNING };

static const struct state MOVE_STATES[] = {
    [MOVE_QUEUED] = { .name = "queued", .next = STATE(MOVE_COPYING), .initial = true },
    [MOVE_COPYING] = { .name = "copying", .next = STATE(MOVE_FROZEN) },
    [MOVE_FROZEN] = { .name = "frozen", .next = STATE(MOVE_ASSIGNING) },
    [MOVE_ASSIGNING] = { .name = "assigning", .next = STATE(MOVE_COPYING) },
};

struct log_move {
    struct list link;
    struct partition *partition;
    unsigned state; /* enum move_state */
    struct store *target;
    struct log *copy; /* NULL while queued */
    struct log_read read;
    struct timer step;
    uint64_t paced_until_ns; /* see throttle_pace_move() */
    int64_t seen_end;        /* see struct copy_piece */
    int64_t caught_up_end;   /* the copy's end when it first caught up; -1: it has not */
    bool is_paid;            /* the throttle has covered the records up to `caught_up_end` */
    uint64_t frozen_ns;      /* MOVE_FROZEN: since when */
    int32_t partition_epoch; /* MOVE_ASSIGNING: in which the assignment is requested */
};

/* ---- the end ----------------------------------------------------------------------------------*/

static void moves_continue(struct replicas *r, uint64_t in_ns)
{
    struct list *first = list_first(&r->log_dirs.moves);
    struct log_move *next = first != NULL ? container_of(first, struct log_move, link) : NULL;
    if (next != NULL && next->state == MOVE_QUEUED && r->log_dirs.running) {
        timer_set_in(&next->step, in_ns);
    }
}

static void move_free(struct log_move *move)
{
    struct partition *p = move->partition;
    p->dir.move = NULL;
    if (move->state != MOVE_QUEUED) { /* else a refetch may have taken the log */
        log_freeze(p->log, false);
        partition_configure_log(p);
    }
    log_read_cancel(&move->read);
    timer_cancel(&move->step);
    list_remove(&move->link);
    free(move);
    moves_continue(p->replicas, 0);
}

/* Returns true if the disk of an only replica has failed: the copy may be all that is left. */
static bool move_has_last_copy(const struct log_move *move)
{
    const struct partition *p = move->partition;
    if (!p->replicas->log_dirs.running || !log_dirs_is_offline(p->replicas, p->dir.store)) {
        return false;
    }
    const struct image_partition *state = partition_metadata(p);
    return state != NULL && state->n_replicas == 1;
}

bool log_move_cancel(struct partition *p)
{
    struct log_move *move = p->dir.move;
    if (move == NULL || move->state == MOVE_ASSIGNING) {
        return move == NULL;
    }
    if (move->copy != NULL && move_has_last_copy(move)) {
        stray_add(p->replicas, move->copy, DISCARD_UNASSIGNED, true);
    } else if (move->copy != NULL) {
        log_discard(move->copy, &(struct discard){ .reason = DISCARD_DUPLICATE });
    }
    move_free(move);
    return true;
}

void log_move_release(struct partition *p)
{
    if (!log_move_cancel(p)) {
        move_free(p->dir.move);
    }
}

void log_moves_stop(struct replicas *r)
{
    list_each (it, &r->log_dirs.moves) {
        log_move_cancel(container_of(it, struct log_move, link)->partition);
    }
}

static void move_fail(struct log_move *move, const char *why)
{
    struct partition *p = move->partition;
    diag_warn(p->replicas->diag, DIAG_REPLICA,
              "cannot move a replica to another log directory: %s topic=%s partition=%" PRId32
              " data=%s to=%s",
              why, p->topic->name, p->index, store_path(p->dir.store), store_path(move->target));
    log_dirs_moved(p->replicas, true);
    log_move_cancel(p);
}

void log_move_truncated(struct partition *p)
{
    struct log_move *move = p->dir.move;
    if (move != NULL && move->copy != NULL && log_end(p->log) < log_end(move->copy)) {
        move_fail(move, "its log was truncated");
    }
}

/* ---- the assignment ---------------------------------------------------------------------------*/

/* If the target has failed meanwhile, the replica's own directory is requested instead. */
struct store *log_move_destination(const struct partition *p)
{
    const struct log_move *move = p->dir.move;
    if (move == NULL || move->state != MOVE_ASSIGNING) {
        return NULL;
    }
    return log_dirs_is_offline(p->replicas, move->target) ? p->dir.store : move->target;
}

void log_move_follow(struct partition *p, const struct image_partition *state)
{
    struct log_move *move = p->dir.move;
    struct replicas *r = p->replicas;
    if (log_move_destination(p) == NULL || state->epoch == move->partition_epoch) {
        return;
    }
    /* The partition takes its role before the thaw resumes the appends that have waited. */
    loop_defer(r->loop, LOOP_ADVANCE, &p->advance);
    if (replica_assigned_store(p, state) == move->target) {
        diag_info(r->diag, DIAG_REPLICA,
                  "a replica has moved to another directory topic=%s partition=%" PRId32
                  " bytes=%" PRIu64 " data=%s",
                  p->topic->name, p->index, log_size(move->copy), store_path(move->target));
        log_set_high_watermark(move->copy, p->high_watermark);
        p->dir.moved_epoch = state->leader_epoch;
        log_dirs_moved(r, false);
        move_free(move);
        return;
    }
    state_move(MOVE_STATES, &move->state, MOVE_COPYING);
    log_freeze(p->log, false);
    timer_set_in(&move->step, WAIT_MS * NS_PER_MS);
    if (!r->log_dirs.running) {
        log_move_cancel(p);
    }
}

/* ---- copying ----------------------------------------------------------------------------------*/

/* The copy has all that may be read. The freeze waits until most of it is durable, and so is
 * short. */
static void move_caught_up(struct log_move *move)
{
    struct partition *p = move->partition;
    int64_t end = log_end(move->copy), durable_end = log_durable_end(move->copy);
    move->caught_up_end = move->caught_up_end < 0 ? end : move->caught_up_end;
    if (move->state == MOVE_COPYING) {
        bool freezes =
            move->is_paid && durable_end >= move->caught_up_end && replicas_hold_lease(p->replicas);
        if (freezes) {
            state_move(MOVE_STATES, &move->state, MOVE_FROZEN);
            move->frozen_ns = loop_now_ns(p->replicas->loop);
            log_freeze(p->log, true);
        }
        timer_set_in(&move->step, freezes ? 0 : WAIT_MS * NS_PER_MS);
    } else if (end != log_end(p->log)) {
        move_fail(move, "its log ends with a gap; try again after the next record");
    } else if (durable_end < end || !log_start_is_durable(move->copy)) {
        timer_set_in(&move->step, FROZEN_WAIT_MS * NS_PER_MS);
    } else {
        check(log_durable_end(move->copy) >= log_end(p->log)); /* rule 27 */
        state_move(MOVE_STATES, &move->state, MOVE_ASSIGNING);
        move->partition_epoch = p->partition_epoch;
        replica_request_assignment(p, true);
    }
}

static int move_append(struct log_move *move, const struct chain *batches)
{
    struct buf bytes = { 0 };
    int64_t from = log_end(move->copy);
    chain_copy(batches, buf_reserve(&bytes, batches->len));
    bytes.len = batches->len;
    struct log_append append = { .batches = buf_bytes(&bytes),
                                 .is_paced = true,
                                 .history_end = INT64_MAX,
                                 .log_append_ms = -1 };
    int error = log_append(move->copy, &append);
    if (error == 0) {
        const struct copy_piece piece = { bytes.len, log_end(move->copy) - from,
                                          log_end(move->partition->log), &move->seen_end };
        struct replicas *r = move->partition->replicas;
        throttle_pace_move(&move->paced_until_ns, move->partition, move->target, &piece);
        throttle_charge(&r->throttles.log_dirs, loop_now_ns(r->loop), bytes.len);
    }
    buf_release(&bytes);
    return error;
}

static void move_has_read(struct log_read *read, int error)
{
    struct log_move *move = container_of(read, struct log_move, read);
    bool is_empty = read->batches.len == 0;
    int refused = error == 0 && !is_empty ? move_append(move, &read->batches) : 0;
    chain_release(&read->batches);
    if (error == -ERANGE || refused == -EAGAIN) { /* -ERANGE: the log start has moved */
        timer_set_in(&move->step, WAIT_MS * NS_PER_MS);
    } else if (error != 0 || refused != 0) {
        move_fail(move, error != 0           ? "its log cannot be read"
                        : refused == -ENOSPC ? "the other disk is full"
                                             : "its copy cannot be written");
    } else if (is_empty || log_end(move->copy) >= read->below) {
        move_caught_up(move);
    } else {
        timer_set_at(&move->step, move->state == MOVE_FROZEN ? 0 : move->paced_until_ns);
    }
}

/* Returns false if the move has to wait: for the replica's assignment, for a refetch, or for the
 * discard of an earlier log in the target. Others go first meanwhile. */
static bool move_begin(struct log_move *move)
{
    struct partition *p = move->partition;
    struct replicas *r = p->replicas;
    if (!list_empty(&p->dir.link) || p->following.discard.op != NULL ||
        log_backup_dir(p->log) != NULL || replica_log_in(p, move->target) != NULL ||
        stray_is_pending(r, move->target, &p->topic->id, p->index)) {
        list_remove(&move->link);
        list_push_back(&r->log_dirs.moves, &move->link);
        moves_continue(r, 10 * WAIT_MS * NS_PER_MS);
        return false;
    }
    struct log_config config = p->topic->config.log;
    config.compact = config.delete_old = false;
    move->copy = store_create(move->target, &p->topic->id, log_topic(p->log), p->index, &config);
    state_move(MOVE_STATES, &move->state, MOVE_COPYING);
    partition_configure_log(p);
    return true;
}

static void move_step(struct timer *timer)
{
    struct log_move *move = container_of(timer, struct log_move, step);
    struct partition *p = move->partition;
    if (log_dirs_is_offline(p->replicas, p->dir.store) ||
        log_dirs_is_offline(p->replicas, move->target)) {
        move_fail(move, "one of the two directories is offline");
        return;
    }
    if (log_damage(p->log) != NULL) {
        move_fail(move, "its log is damaged");
        return;
    }
    if (move->state == MOVE_FROZEN &&
        loop_now_ns(p->replicas->loop) > move->frozen_ns + FROZEN_MAX_S * NS_PER_S) {
        move_fail(move, "its last records take too long to copy, while appends wait");
        return;
    }
    struct store_space space;
    store_space(move->target, &space);
    if (move->state == MOVE_QUEUED && log_size(p->log) >= space.available) {
        move_fail(move, "the other disk has no room for it");
        return;
    }
    if (move->state == MOVE_QUEUED &&
        store_find_twin(move->target, log_topic(p->log), p->index) != NULL) {
        move_fail(move, "the other file system ignores case, and has a topic whose name differs "
                        "only by case");
        return;
    }
    if (move->state == MOVE_QUEUED && !move_begin(move)) {
        return;
    }
    if (log_is_truncating(p->log) ||
        (p->remote != NULL && !remote_prepare_copy(p->remote, move->copy))) {
        timer_set_in(timer, WAIT_MS * NS_PER_MS);
        return;
    }
    if (log_local_start(p->log) > log_start_offset(move->copy)) {
        log_move_start(move->copy, log_local_start(p->log), NULL, NULL);
    }
    log_set_high_watermark(move->copy, p->high_watermark);
    uint64_t max_bytes = min_u64(PIECE_BYTES, store_append_max(move->target));
    if (move->state == MOVE_COPYING &&
        (log_end(move->copy) < p->high_watermark || !move->is_paid)) {
        const struct throttle *throttle = &p->replicas->throttles.log_dirs;
        uint64_t now_ns = loop_now_ns(p->replicas->loop);
        if (now_ns < throttle->until_ns) {
            timer_set_at(timer,
                         min_u64(throttle->until_ns, now_ns + THROTTLED_WAIT_MS * NS_PER_MS));
            return;
        }
        move->is_paid = move->caught_up_end >= 0 || throttle->rate == 0;
        max_bytes = throttle_chunk_bytes(throttle, max_bytes);
    }
    move->read = (struct log_read){
        .offset = log_end(move->copy),
        .below = move->state == MOVE_FROZEN ? log_end(p->log) : p->high_watermark,
        .max_bytes = max_bytes,
        .at_least_one = true,
        .is_local = true,
        .done = move_has_read,
    };
    int error = log_read(p->log, &move->read);
    if (error != -EINPROGRESS) {
        move_has_read(&move->read, error);
    }
}

/* ---- the start --------------------------------------------------------------------------------*/

enum kafka_error log_move_to(struct partition *p, struct store *target)
{
    struct replicas *r = p->replicas;
    if (p->log == NULL || log_dirs_is_offline(r, p->dir.store) || log_dirs_is_offline(r, target)) {
        return KAFKA_KAFKA_STORAGE_ERROR;
    }
    if (p->dir.move != NULL && p->dir.move->target == target) {
        return KAFKA_NONE;
    }
    if (target != p->dir.store && log_dirs_is_cordoned(r, target)) {
        return KAFKA_INVALID_REPLICA_ASSIGNMENT;
    }
    if (!log_move_cancel(p) || (target != p->dir.store && !r->log_dirs.running)) {
        return KAFKA_REPLICA_NOT_AVAILABLE;
    }
    if (target == p->dir.store) {
        return KAFKA_NONE;
    }
    struct log_move *move = p->dir.move = mem_zalloc(sizeof *move);
    move->partition = p;
    move->target = target;
    move->seen_end = move->caught_up_end = -1;
    state_start(MOVE_STATES, &move->state, MOVE_QUEUED);
    timer_init(&move->step, r->loop, move_step);
    list_push_back(&r->log_dirs.moves, &move->link);
    moves_continue(r, 0);
    return KAFKA_NONE;
}

struct store *log_move_target(const struct partition *p, const struct log **ret_copy)
{
    *ret_copy = p->dir.move != NULL ? p->dir.move->copy : NULL;
    return p->dir.move != NULL ? p->dir.move->target : NULL;
}
