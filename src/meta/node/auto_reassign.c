/* Schedules the controller's scans for replicas to move; controller/moves/ chooses the replicas.
 *
 * A scan runs shortly after an entry was applied, such as the end of a move, a new broker or a
 * changed setting; and when a broker has been fenced for chronik.replica.replace.ms. That time is
 * measured in memory: a new controller starts again from zero, which only delays the copies. */
#include "internal.h"

#include "meta/controller/moves/moves.h"

#include <inttypes.h>

/* A scan may visit every partition, so its delay grows with their number. */
enum { DEBOUNCE_MS = 100, PARTITIONS_PER_MS = 200 };

static const char *const REASONS[] = {
    [MOVE_BACK] = "a broker came back",      [MOVE_REMOVED] = "a broker was removed",
    [MOVE_ABSENT] = "a broker is absent",    [MOVE_DRAIN] = "a broker is drained",
    [MOVE_GROWTH] = "the cluster has grown",
};

static void auto_reassign_request(struct meta *meta)
{
    meta->controller.moves.scan = SCAN_DUE;
    meta_controller_recheck(meta);
}

/* ---- absent brokers ---------------------------------------------------------------------------*/

static uint64_t absent_since(const struct auto_reassign *m, int32_t broker, uint64_t now)
{
    for (size_t i = 0; i < m->n_absences; i++) {
        if (m->absences[i].broker == broker) {
            return m->absences[i].since_ns;
        }
    }
    return now;
}

/* Records the fenced brokers, and since when they are fenced. */
static void note_absences(struct meta *meta, uint64_t now)
{
    struct auto_reassign *m = &meta->auto_reassign;
    size_t most = image_broker_count(meta->image), n = 0;
    struct meta_absence *absences = mem_zalloc_array(most, sizeof *absences);
    for (size_t i = 0; i < most; i++) {
        const struct image_broker *b = image_broker_at(meta->image, i);
        if (b->fenced) {
            absences[n++] = (struct meta_absence){ b->id, absent_since(m, b->id, now) };
        }
    }
    free(m->absences);
    m->absences = absences;
    m->n_absences = n;
}

/* Lists the brokers that have been absent for too long, and sets the timer for the next one. */
static void find_overdue(struct meta *meta, uint64_t now)
{
    struct auto_reassign *m = &meta->auto_reassign;
    struct controller *c = &meta->controller;
    struct config_layers layers = controller_layers(c);
    uint64_t limit_ns = ms_to_ns(config_number(&layers, SETTING_CHRONIK_REPLICA_REPLACE_MS));
    uint64_t next = UINT64_MAX;
    c->moves.overdue = mem_realloc_array(c->moves.overdue, m->n_absences, sizeof *c->moves.overdue);
    c->moves.n_overdue = 0;
    for (size_t i = 0; i < m->n_absences && limit_ns > 0; i++) {
        uint64_t due = m->absences[i].since_ns + limit_ns;
        if (due <= now) {
            c->moves.overdue[c->moves.n_overdue++] = m->absences[i].broker;
        } else {
            next = min_u64(next, due);
        }
    }
    if (next != UINT64_MAX) {
        timer_set_at(&m->overdue, next);
    } else {
        timer_cancel(&m->overdue);
    }
}

static void auto_reassign_scan(struct meta *meta)
{
    uint64_t now = loop_now_ns(meta->loop);
    note_absences(meta, now);
    find_overdue(meta, now);
    auto_reassign_request(meta);
}

static void auto_reassign_debounced(struct timer *timer)
{
    auto_reassign_scan(container_of(timer, struct meta, auto_reassign.soon));
}

static void auto_reassign_overdue(struct timer *timer)
{
    auto_reassign_scan(container_of(timer, struct meta, auto_reassign.overdue));
}

/* ---- while this node is the controller --------------------------------------------------------*/

void auto_reassign_init(struct meta *meta)
{
    timer_init(&meta->auto_reassign.soon, meta->loop, auto_reassign_debounced);
    timer_init(&meta->auto_reassign.overdue, meta->loop, auto_reassign_overdue);
}

void auto_reassign_stop(struct meta *meta)
{
    struct auto_reassign *m = &meta->auto_reassign;
    timer_cancel(&m->soon);
    timer_cancel(&m->overdue);
    free(m->absences);
    free(m->drained_logged);
    free(meta->controller.moves.overdue);
    meta->controller.moves.overdue = NULL;
    meta->controller.moves.n_overdue = 0;
    *m = (struct auto_reassign){ 0 };
    auto_reassign_init(meta);
}

void auto_reassign_progress(struct meta *meta)
{
    if (meta->controller.moves.scan == SCAN_WAITS) {
        auto_reassign_request(meta);
    }
}

void auto_reassign_work(struct meta *meta)
{
    struct auto_reassign *m = &meta->auto_reassign;
    if (m->seen != image_base(meta->image) && !timer_is_set(&m->soon) &&
        image_level(meta->image) >= LEVEL_OF_MOVES) {
        m->seen = image_base(meta->image);
        size_t more_ms = image_partition_count(meta->image) / PARTITIONS_PER_MS;
        timer_set_in(&m->soon, (DEBOUNCE_MS + more_ms) * NS_PER_MS);
    }
}

/* ---- logging ----------------------------------------------------------------------------------*/

static void log_next_move(struct meta *meta, const struct next_move *move)
{
    struct buf ids = { 0 };
    for (int32_t i = 0; i < move->n; i++) {
        buf_printf(&ids, "%s%" PRId32, i > 0 ? "," : "", move->replicas[i]);
    }
    diag_info(meta->diag, DIAG_ELECTOR, "replicas move: %s topic=%s partition=%" PRId32 " to=%.*s",
              REASONS[move->reason], move->topic->name, move->partition, (int)ids.len,
              (const char *)ids.data);
    buf_release(&ids);
}

/* Logs each broker once while it stays drained. */
static void log_drained(struct meta *meta, const struct moves *moves)
{
    struct auto_reassign *m = &meta->auto_reassign;
    for (size_t i = 0; i < moves->n_empty; i++) {
        if (!image_has(m->drained_logged, (unsigned)m->n_drained_logged, moves->empty[i])) {
            diag_info(meta->diag, DIAG_ELECTOR,
                      "a broker is drained: it has no replicas any more node=%" PRId32,
                      moves->empty[i]);
        }
    }
    m->drained_logged =
        mem_realloc_array(m->drained_logged, moves->n_empty, sizeof *m->drained_logged);
    m->n_drained_logged = moves->n_empty;
    if (moves->n_empty > 0) {
        memcpy(m->drained_logged, moves->empty, moves->n_empty * sizeof *moves->empty);
    }
}

void auto_reassign_log(struct meta *meta, const struct moves *moves)
{
    struct auto_reassign *m = &meta->auto_reassign;
    for (size_t i = 0; i < moves->n; i++) {
        log_next_move(meta, &moves->next[i]);
    }
    log_drained(meta, moves);
    if (moves->too_many_absent && !m->too_many_absent) {
        diag_warn(meta->diag, DIAG_ELECTOR,
                  "brokers are absent, and their replicas are not replaced: more than a third of "
                  "them or a whole rack is down, which may be a network failure. Start them, or "
                  "remove those that "
                  "will not come back");
    }
    if (moves->n_stuck > 0 && m->n_stuck == 0) {
        diag_warn(
            meta->diag, DIAG_ELECTOR,
            "replicas have to move but cannot: no other broker can take them, or the partition "
            "has no leader partitions=%zu",
            moves->n_stuck);
    }
    m->too_many_absent = moves->too_many_absent;
    m->n_waiting = moves->n_waiting;
    m->n_stuck = moves->n_stuck;
}
