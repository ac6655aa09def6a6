/* Direct appends: choosing them, and their journal records.
 *
 * The happy path: a large append goes only into the tail. The writer writes it durably to the
 * segment as soon as it may, and later appends to that log queue behind it. Then one journal record
 * says where the bytes lie, with a checksum of their batch headers. The bytes after the last whole
 * block are stored in the record, so no block with durable bytes is written twice.
 *
 * Only a segment that a checkpoint covers takes direct appends: its name is durable then, and the
 * journal holds no truncation that replay would have to apply first.
 *
 * When any other record of the log is journalled, or a checkpoint begins, entries without a record
 * fall back to the journal at once. Small appends would wait behind them. So large appends yield
 * at the end of a segment, until a checkpoint covers the next segment. */
#include "storage/internal.h"
#include "storage/journal/depth.h"

enum {
    QUEUED_MAX = 1024 * 1024, /* bytes in the journal at which large appends yield to small ones */
    MUCH_IN_FLIGHT = 16,      /* times `direct_bytes`: a log with this much is written directly */
    LARGE_SEGMENT = 5000,     /* times `direct_bytes`: smaller segments fill too soon */
};

/* A series of slow journal writes, with much in flight, makes large appends direct for a while if
 * the journal has advanced at less than 125 MB/s. */
#define SLOW_WRITE_NS       (3 * NS_PER_MS)
#define SLOW_NS_PER_BYTE    8
#define OVERLOADED_MIN_NS   (250 * NS_PER_MS)
#define OVERLOADED_MAX_NS   (8 * NS_PER_S)
#define OVERLOADED_AGAIN_NS (3 * NS_PER_S) /* write-back needs that long to fall behind again */

#define COVER_NS     (200 * NS_PER_MS) /* large appends wait for a checkpoint of their segment */
#define DRAIN_NS     (2 * NS_PER_S)    /* a checkpoint waits for direct appends */
#define EXTENSION_NS (60 * NS_PER_S)   /* after the last slab of direct appends */
#define SHRINK_NS    (10 * NS_PER_MS)  /* for each slab, so that no turn frees a gigabyte */

/* ---- choosing ---------------------------------------------------------------------------------*/

static uint64_t direct_much(const struct store *store)
{
    return MUCH_IN_FLIGHT * store->config.direct_bytes;
}

/* Returns true if the log's segments are large enough to justify a checkpoint for each. */
static bool direct_segment_is_large(const struct log *log)
{
    return !log->config.is_replayed &&
           log->config.segment_bytes >= LARGE_SEGMENT * log->store->config.direct_bytes;
}

/* Returns true if the running checkpoint covers the segment. */
static bool direct_is_checkpointing(const struct store *store, const struct segment *segment)
{
    return store->checkpoints.running != NULL && segment->begun_lsn <= store->checkpoints.lsn;
}

static bool direct_is_checkpointed(const struct log *log, const struct segment *segment)
{
    return segment->has_file && segment->written > 0 && !segment->closed &&
           segment->begun_lsn <= log->store->checkpoints.saved_lsn;
}

/* Returns the log's bytes that are not durable yet, counting up to `most`. */
static uint64_t log_in_flight(const struct log *log, uint64_t most)
{
    const struct tail *tail = &log->tail;
    uint64_t bytes = 0;
    for (uint64_t i = tail->end; i > tail->first && bytes < most; i--) {
        const struct tail_entry *entry = tail_entry(tail, i - 1);
        if (entry->last < log->durable_end) {
            break;
        }
        bytes += entry->len;
    }
    return bytes;
}

/* The disk cannot take two copies of the load if the journal is slow while write-back falls behind.
 * A pause of the process delays only the writes in flight. A queue of reads delays all journal
 * writes, but write-back keeps up.
 * Direct appends remove the evidence. The verdict therefore expires soon, and lasts longer only if
 * the overload returns. */
void direct_journal_wrote(struct store *store, uint64_t ns)
{
    struct direct_writes *direct = &store->direct;
    uint64_t now_ns = loop_now_ns(store->loop), bytes = journal_in_flight(store->journal);
    direct->n_slow = ns >= SLOW_WRITE_NS ? direct->n_slow + 1 : 0;
    bool is_slow = direct->n_slow > DEPTH_MAX && ns >= bytes * SLOW_NS_PER_BYTE;
    if (!is_slow || bytes < direct_much(store) || !write_back_is_behind(store) ||
        now_ns < direct->overloaded_until_ns) {
        return;
    }
    bool is_again = now_ns < direct->overloaded_until_ns + OVERLOADED_AGAIN_NS;
    direct->overloaded_ns = is_again ? min_u64(4 * direct->overloaded_ns, OVERLOADED_MAX_NS) : 0;
    direct->overloaded_ns = max_u64(direct->overloaded_ns, OVERLOADED_MIN_NS);
    direct->overloaded_until_ns = now_ns + direct->overloaded_ns;
}

/* A direct write saves the disk a second copy, and costs a second wait and a write for each log.
 * That pays if the log has much in flight, which is written together, or if the disk is overloaded.
 * The log's peak rises at once and falls over several appends, because clients that wait for
 * responses send in bursts. */
static bool direct_pays(struct log *log, uint64_t len)
{
    uint64_t much = direct_much(log->store);
    uint64_t own = min_u64(len + log_in_flight(log, 2 * much), 2 * much);
    log->in_flight = max_u64(own, log->in_flight - log->in_flight / 16);
    return log->in_flight >= much ||
           loop_now_ns(log->store->loop) < log->store->direct.overloaded_until_ns;
}

/* Appends to this segment are journalled until a checkpoint covers it. Large appends wait for that,
 * but only for a limited time. */
static void direct_request_checkpoint(struct store *store, const struct segment *segment)
{
    if (!store->direct.has_waited) {
        store->direct.has_waited = true;
        timer_set_in(&store->direct.timeout, COVER_NS);
    }
    if (!store->checkpoints.requested_soon && !direct_is_checkpointing(store, segment)) {
        store->checkpoints.requested_soon = true;
        store_defer_work(store);
    }
}

bool direct_accepts(struct log *log, uint64_t len)
{
    struct store *store = log->store;
    const struct segment *segment = log_last_segment(log);
    bool wanted = (len >= store->config.direct_bytes && direct_pays(log, len)) ||
                  !tail_is_recorded(&log->tail);
    if (!wanted || len > DIRECT_MAX || !journal_takes_direct(store->journal) || store->space.full ||
        !list_empty(&store->writer.stuck)) {
        return false;
    }
    if (direct_is_checkpointed(log, segment)) {
        return true;
    }
    if (direct_segment_is_large(log)) {
        direct_request_checkpoint(store, segment);
    }
    return false;
}

/* Returns true if the append would roll a segment that has entries without a record. */
static bool direct_rolls(const struct log *log, const struct segment *segment, uint64_t len)
{
    return segment->bytes + len > log->config.segment_bytes && !tail_is_recorded(&log->tail) &&
           direct_segment_is_large(log);
}

/* The limit keeps large appends from bursting after a long wait. */
void direct_count_append(struct store *store, uint64_t len)
{
    struct direct_writes *direct = &store->direct;
    if (len >= store->config.direct_bytes) {
        direct->overtaken -= min_u64(len, direct->overtaken);
    } else if (direct->yielded) {
        direct->overtaken = min_u64(direct->overtaken + len, 2 * (uint64_t)QUEUED_MAX);
    }
}

/* Returns true if a large append has to yield to small appends. Small appends alone can congest the
 * store, so large appends get at least as many bytes as have overtaken them. */
static bool direct_is_congested(const struct store *store, bool journalled)
{
    /* Small appends would soon find no room; they would wait behind large ones in the journal. */
    bool is_full = store->slabs.unwritten_bytes > store->slabs.budget / 2;
    bool is_crowded = journalled && journal_in_flight(store->journal) > QUEUED_MAX;
    return (is_full || is_crowded) && store->direct.overtaken < QUEUED_MAX;
}

bool direct_must_yield(struct log *log, uint64_t len)
{
    struct store *store = log->store;
    struct direct_writes *direct = &store->direct;
    const struct segment *segment = log_last_segment(log);
    if (len < store->config.direct_bytes) {
        return false;
    }
    bool journalled = segment == NULL || !direct_is_checkpointed(log, segment);
    if (segment != NULL && journalled && timer_is_set(&direct->timeout) &&
        log->in_flight >= direct_much(store)) {
        direct->awaits_checkpoint = true;
        return true;
    }
    bool yields = direct_is_congested(store, journalled);
    if (segment != NULL) {
        yields |= direct->draining_since_ns != 0 || direct_rolls(log, segment, len);
    }
    direct->yielded |= yields;
    return yields;
}

/* Returns a position in the slab that is preceded by the `front` bytes of the file's current block:
 * either the log's last batches end there, or their end is copied. */
static uint32_t direct_align(const struct log *log, struct slab *slab, size_t front)
{
    const struct tail *tail = &log->tail;
    const struct tail_entry *last = tail_is_empty(tail) ? NULL : tail_entry(tail, tail->end - 1);
    if (last != NULL && last->slab == slab && last->at + last->len == slab->used &&
        slab->used % FILE_BLOCK == front) {
        return slab->used;
    }
    uint8_t *block = slab->blob->data + round_up(slab->used, FILE_BLOCK);
    if (last != NULL && last->len >= front) {
        memcpy(block, entry_data(last) + last->len - front, front);
    }
    return (uint32_t)(block + front - slab->blob->data);
}

static void direct_touch_growth(struct job *job)
{
    uint8_t *growth = container_of(job, struct store, direct.grow)->direct.growth;
    for (size_t at = 0; at < RECYCLER_HUGE; at += FILE_BLOCK) {
        growth[at] = 0;
    }
}

static void direct_add_growth(struct job *job)
{
    struct store *store = container_of(job, struct store, direct.grow);
    recycler_add_huge(store->recycler, store->direct.growth);
    store->direct.growth = NULL;
    store->slabs.extension += RECYCLER_HUGE;
    timer_set_in(&store->direct.shrink, EXTENSION_NS);
    store_job_end(store);
}

/* The first access to a page is slow, so the tails grow only by memory that a job has touched. */
static void direct_grow_tails(struct store *store, uint64_t len)
{
    struct direct_writes *direct = &store->direct;
    direct->owed = min_u64(direct->owed + len, 2 * (uint64_t)RECYCLER_HUGE);
    if (direct->owed < RECYCLER_HUGE || direct->growth != NULL) {
        return;
    }
    direct->owed -= RECYCLER_HUGE;
    timer_set_in(&direct->shrink, EXTENSION_NS);
    if (store->slabs.extension + RECYCLER_HUGE <= store->slabs.extension_max) {
        direct->growth = file_buffer_new(RECYCLER_HUGE);
        store_job_start(store, &direct->grow, direct_touch_growth, direct_add_growth);
    }
}

struct journal_position direct_put(struct log *log, struct bytes batches, bool as_leader)
{
    struct store *store = log->store;
    size_t front = (log_last_segment(log)->bytes - batches.len) % FILE_BLOCK;
    uint32_t at;
    journal_end_piece(store->journal);
    struct slab *slab = slabs_for_direct(&store->slabs, front + batches.len);
    if (as_leader && store->slabs.extension_max >= RECYCLER_HUGE) {
        direct_grow_tails(store, slab->used == 0 ? slab->blob->len : 0);
    }
    if (batches.len >= 4 * store->config.direct_bytes) { /* worth a block that saves a copy */
        at = direct_align(log, slab, front);
    } else {
        at = (uint32_t)round_up(slab->used, JOURNAL_ALIGN);
    }
    memcpy(slab->blob->data + at, batches.data, batches.len);
    slab->used = at + (uint32_t)batches.len;
    return (struct journal_position){ slab, at, LSN_NONE };
}

bool direct_resume(struct store *store)
{
    struct direct_writes *direct = &store->direct;
    bool is_free =
        direct->yielded && direct->draining_since_ns == 0 && !direct_is_congested(store, true);
    bool is_covered = direct->awaits_checkpoint && !timer_is_set(&direct->timeout);
    direct->yielded &= !is_free;
    direct->awaits_checkpoint &= !is_covered;
    return is_free || is_covered;
}

/* ---- records ----------------------------------------------------------------------------------*/

/* Journals the record for the entries up to `until`. */
static void direct_add_record(struct log *log, struct journal_record *record, uint64_t until)
{
    struct store *store = log->store;
    struct tail *tail = &log->tail;
    uint64_t before = tail->unrecorded_bytes;
    struct journal_position position;
    record->partition = log->partition;
    record->topic_id = log->topic_id;
    record->epoch = -1;
    record->offset = tail_entry(tail, tail->recorded)->base;
    journal_add(store->journal, record, &position);
    while (tail->recorded < until) {
        tail_record(tail, &store->slabs, position.lsn);
    }
    store->direct.pending_bytes -=
        min_u64(store->direct.pending_bytes, before - tail->unrecorded_bytes);
    log_segment_of(log, record->offset, NULL)->lsn = position.lsn; /* not always the last segment */
    journal_mark(store->journal, &log->owner, tail_entry(tail, until - 1)->last + 1);
    store_defer_work(store);
}

void direct_fall_back(struct log *log)
{
    struct tail *tail = &log->tail;
    while (!tail_is_recorded(tail)) {
        const struct tail_entry *entry = tail_entry(tail, tail->recorded);
        struct journal_record record = { .kind = JOURNAL_APPEND,
                                         .payload = bytes_of(entry_data(entry), entry->len) };
        direct_add_record(log, &record, tail->recorded + 1);
    }
}

void direct_reconsider(struct log *log)
{
    if (log->tail.unrecorded_bytes < max_u64(log->store->config.direct_bytes, FILE_BLOCK) ||
        !direct_pays(log, 0)) {
        direct_fall_back(log);
    }
}

void direct_record(struct log *log, uint64_t until, const struct journal_run *run,
                   struct bytes rest)
{
    const struct tail *tail = &log->tail;
    if (tail->recorded >= until || tail->end < until) {
        return;
    }
    struct journal_record record = { .kind = JOURNAL_DIRECT, .run = *run, .payload = rest };
    direct_add_record(log, &record, until);
    log->store->direct.bytes += run->len;
    log->store->stats.direct_bytes += run->len;
}

/* ---- checkpoints ------------------------------------------------------------------------------*/

bool direct_needs_checkpoint(const struct store *store)
{
    return store->direct.bytes >= journal_bytes_max(store->journal) / 2;
}

bool direct_drain(struct store *store)
{
    struct direct_writes *direct = &store->direct;
    uint64_t now = loop_now_ns(store->loop), all = store->slabs.unrecorded_bytes;
    if (direct->draining_since_ns == 0) {
        direct->draining_since_ns = now;
        direct->pending_bytes = all;
    }
    if (min_u64(direct->pending_bytes, all) > 0 && now < direct->draining_since_ns + DRAIN_NS) {
        return false;
    }
    list_each (link, &store->checkpoints.base.active) {
        direct_fall_back(container_of(link, struct log, base_link));
    }
    direct->bytes = direct->draining_since_ns = 0;
    store_defer_work(store);
    return true;
}

void direct_checkpoint_ended(struct store *store)
{
    timer_cancel(&store->direct.timeout);
    store->direct.has_waited = false;
}

static void direct_wait_expired(struct timer *timer)
{
    store_defer_work(container_of(timer, struct store, direct.timeout));
}

static void direct_shrink_tails(struct timer *timer)
{
    struct slabs *slabs = &container_of(timer, struct store, direct.shrink)->slabs;
    slabs->extension -= min_u64(slabs->extension, RECYCLER_HUGE);
    slabs_evict(slabs);
    if (slabs->extension > 0) {
        timer_set_in(timer, SHRINK_NS);
    }
}

void direct_init(struct store *store)
{
    timer_init(&store->direct.shrink, store->loop, direct_shrink_tails);
    timer_init(&store->direct.timeout, store->loop, direct_wait_expired);
}
