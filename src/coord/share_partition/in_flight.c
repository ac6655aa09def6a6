/* In-flight records. Each operation decides on a list of changed runs, and in_flight_apply() lays
 * that list over the array in one pass. */
#include "in_flight.h"

#include <chronik/base/states.h>

enum { SCATTERED_MAX = 1000 }; /* see in_flight_write() */

static const struct state DELIVERY_STATES[] = {
    [DELIVERY_AVAILABLE] = {
        .name = "available",
        .next = STATE(DELIVERY_ACQUIRED) | STATE(DELIVERY_ARCHIVED),
        .initial = true,
    },
    [DELIVERY_ACQUIRED] = {
        .name = "acquired",
        .next = STATE(DELIVERY_ACQUIRED) | STATE(DELIVERY_AVAILABLE) |
                STATE(DELIVERY_ACKNOWLEDGED) | STATE(DELIVERY_ARCHIVING) | STATE(DELIVERY_ARCHIVED),
    },
    [DELIVERY_ACKNOWLEDGED] = { .name = "acknowledged" },
    [DELIVERY_ARCHIVING] = { .name = "archiving", .next = STATE(DELIVERY_ARCHIVED) },
    [DELIVERY_ARCHIVED] = { .name = "archived" },
};

/* ---- runs -------------------------------------------------------------------------------------*/

static bool run_is_finished(const struct run *run)
{
    return run->state == DELIVERY_ACKNOWLEDGED || run->state == DELIVERY_ARCHIVED;
}

static bool run_is_available(const struct run *run)
{
    return run->state == DELIVERY_AVAILABLE && run->write == RUN_CLEAN && run->deadline_ns == 0;
}

/* Returns the part of the run within these offsets. */
static struct run run_clip(struct run run, int64_t first, int64_t last)
{
    run.first = max_i64(run.first, first);
    run.last = min_i64(run.last, last);
    return run;
}

/* Returns the run's records in a new state that has to be written. */
static struct run run_moved(struct run run, enum delivery_state state)
{
    return (struct run){ .first = run.first,
                         .last = run.last,
                         .count = run.count,
                         .state = (uint8_t)state,
                         .write = RUN_DIRTY };
}

static bool run_continues(const struct run *a, const struct run *b)
{
    return a->last + 1 == b->first && a->state == b->state && a->count == b->count &&
           a->write == b->write && a->owner == b->owner && a->deadline_ns == b->deadline_ns &&
           a->rejected == b->rejected && a->singled_out == b->singled_out;
}

void runs_push(struct runs *runs, struct run run)
{
    if (runs->n > 0 && run_continues(&runs->items[runs->n - 1], &run)) {
        runs->items[runs->n - 1].last = run.last;
        return;
    }
    runs->items = mem_grow(runs->items, &runs->cap, runs->n + 1, sizeof run);
    runs->items[runs->n++] = run;
}

void runs_release(struct runs *runs)
{
    free(runs->items);
    *runs = (struct runs){ 0 };
}

/* Returns the index of the first run that ends at or after the offset. */
static size_t runs_find(const struct runs *runs, int64_t offset)
{
    size_t low = 0, high = runs->n;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (runs->items[middle].last < offset) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

static void run_check_change(const struct run *old, const struct run *change)
{
    unsigned state = old->state;
    state_move(DELIVERY_STATES, &state, change->state);
    check(old->write == RUN_CLEAN);
    check((change->write == RUN_DIRTY) == (change->state != DELIVERY_ACQUIRED));
    check(change->count >= old->count);
    check(!run_is_delayed(old) || change->state == DELIVERY_ARCHIVED);
    check(old->owner == 0 || change->owner == 0 || old->owner == change->owner);
}

/* Replaces the records that the changes cover, and releases the list. */
static void in_flight_apply(struct in_flight *f, struct runs *changes)
{
    struct runs *runs = &f->runs, merged = { 0 };
    if (changes->n == 0) {
        return;
    }
    int64_t at = 0; /* the records below are in `merged` */
    size_t from = runs_find(runs, changes->items[0].first), to = from;
    for (size_t i = 0; i < changes->n; i++) {
        const struct run *change = &changes->items[i];
        int64_t n_replaced = 0;
        check(at <= change->first && change->first <= change->last);
        check((change->owner != 0) == (change->state == DELIVERY_ACQUIRED));
        for (; to < runs->n && runs->items[to].first <= change->last; to++) {
            const struct run *old = &runs->items[to];
            struct run kept = run_clip(*old, at, change->first - 1);
            struct run replaced = run_clip(*old, change->first, change->last);
            if (kept.first <= kept.last) {
                runs_push(&merged, kept);
            }
            if (replaced.first <= replaced.last) {
                run_check_change(old, change);
                f->n_records[old->state] -= run_len(&replaced);
                f->n_backing_off -= run_is_delayed(old) ? run_len(&replaced) : 0;
                n_replaced += run_len(&replaced);
            }
            if (old->last > change->last) {
                break;
            }
        }
        /* The records between runs are finished for good. */
        check(n_replaced == max_i64(min_i64(change->last + 1, f->end) - change->first, 0));
        runs_push(&merged, *change);
        at = change->last + 1;
        f->n_records[change->state] += run_len(change);
        if (change->write == RUN_DIRTY) {
            in_flight_mark_dirty(f, change->first);
        }
        if (run_is_delayed(change)) {
            f->n_backing_off += run_len(change);
            in_flight_note_due(f, change->deadline_ns);
        }
        f->count_max = (int16_t)max_i64(f->count_max, change->count);
    }
    if (to < runs->n) {
        runs_push(&merged, run_clip(runs->items[to++], at, INT64_MAX));
    }
    size_t n_after = runs->n - to;
    runs->n = from + merged.n + n_after;
    runs->items = mem_grow(runs->items, &runs->cap, runs->n, sizeof *runs->items);
    memmove(runs->items + from + merged.n, runs->items + to, n_after * sizeof *runs->items);
    memcpy(runs->items + from, merged.items, merged.n * sizeof *runs->items);
    f->end = max_i64(f->end, at);
    runs_release(&merged);
    runs_release(changes);
}

/* ---- the whole state --------------------------------------------------------------------------*/

void in_flight_clear(struct in_flight *f)
{
    runs_release(&f->runs);
    runs_release(&f->arrivals);
    *f = (struct in_flight){ .rules = f->rules, .totals = f->totals, .now_ns = f->now_ns };
}

void in_flight_load(struct in_flight *f, int64_t start, const struct runs *stored)
{
    struct runs unfinished = { 0 };
    in_flight_clear(f);
    int64_t end = start;
    size_t n = stored->n; /* the arrivals begin here */
    while (n > 0 && stored->items[n - 1].state == DELIVERY_AVAILABLE &&
           stored->items[n - 1].count == 0) {
        n--;
    }
    for (size_t i = 0; i < n; i++) {
        struct run run = run_clip(stored->items[i], end, INT64_MAX - 1);
        if (run.first > run.last) {
            continue;
        }
        if (run.first > end) {
            runs_push(&unfinished, (struct run){ .first = end, .last = run.first - 1 });
        }
        if (run_is_finished(&run)) {
            f->count_max = (int16_t)max_i64(f->count_max, run.count);
            f->n_scattered++;
        } else {
            run.state = run.state == DELIVERY_ARCHIVING ? DELIVERY_ARCHIVING : DELIVERY_AVAILABLE;
            run.rejected = run.state == DELIVERY_ARCHIVING && run.count < f->rules.delivery_limit;
            runs_push(&unfinished, run);
        }
        end = run.last + 1;
    }
    in_flight_apply(f, &unfinished);
    f->end = end;
    for (size_t i = n; i < stored->n; i++) {
        struct run run = run_clip(stored->items[i], end, INT64_MAX - 1);
        if (run.first <= run.last) {
            run.first = end; /* the records in a gap have arrived earlier */
            runs_push(&f->arrivals, run);
            end = run.last + 1;
        }
    }
    f->arrivals_written = end;
    in_flight_limit_delays(f);
}

int64_t in_flight_start(const struct in_flight *f)
{
    for (size_t i = 0; i < f->runs.n; i++) {
        if (!run_is_finished(&f->runs.items[i])) {
            return f->runs.items[i].first;
        }
    }
    return f->end;
}

/* Returns the number of new records that the lock limit admits; negative above the limit. */
static int64_t in_flight_room(const struct in_flight *f)
{
    return f->rules.max_locks - in_flight_unfinished(f) - f->n_records[DELIVERY_ACKNOWLEDGED] -
           f->n_records[DELIVERY_ARCHIVED] + min_i64(f->n_backing_off, BACKOFF_RECORDS_MAX);
}

/* Like in_flight_room(), for redeliveries: very many records may leave back-off at once. */
static int64_t in_flight_retry_room(const struct in_flight *f)
{
    return f->rules.delays.backoff_ms > 0 ? f->rules.max_locks - f->n_records[DELIVERY_ACQUIRED]
                                          : INT64_MAX;
}

bool in_flight_is_full_of_retries(const struct in_flight *f)
{
    return f->n_backing_off >= BACKOFF_RECORDS_MAX + f->rules.max_locks;
}

bool in_flight_is_at_limit(const struct in_flight *f)
{
    return in_flight_room(f) <= 0 || in_flight_retry_room(f) <= 0;
}

int64_t in_flight_next(const struct in_flight *f)
{
    if (in_flight_retry_room(f) <= 0) {
        return -1;
    }
    for (size_t i = 0; in_flight_ready(f) > 0 && i < f->runs.n; i++) {
        if (run_is_available(&f->runs.items[i])) {
            return f->runs.items[i].first;
        }
    }
    return in_flight_room(f) > 0 && f->end < in_flight_due_end(f) ? f->end : -1;
}

/* ---- acquiring --------------------------------------------------------------------------------*/

struct acquiring {
    const struct in_flight *f;
    struct acquisition *a;
    struct runs changes;
    int64_t room, retry_room, due_end;
};

/* Returns how many records with this delivery count may be acquired together, or 0 for any number.
 * From half the limit on, the portion of a batch halves with each delivery, and the last delivery
 * is of one record: a record that crashes its consumer takes no others with it. */
static int64_t isolation_limit(const struct in_flight_rules *rules, int16_t count,
                               const struct batch_span *batch)
{
    int64_t threshold = max_i64(2, (rules->delivery_limit + 1) / 2);
    if (count < threshold) {
        return 0;
    }
    int64_t portion = (batch->last - batch->first + 1) >> min_i64(count - threshold + 1, 62);
    return count + 1 >= rules->delivery_limit ? 1 : max_i64(portion, 1);
}

/* Takes available records of one batch. Returns false if the acquisition ends here. */
static bool acquire_run(struct acquiring *s, struct run run, const struct batch_span *batch)
{
    struct acquisition *a = s->a;
    const struct in_flight_rules *rules = &s->f->rules;
    bool is_new = run.first >= s->f->end;
    if (is_new && s->room <= 0) {
        return false;
    }
    if (batch->skip) {
        runs_push(&s->changes, run_moved(run, DELIVERY_ARCHIVED));
        return true;
    }
    int64_t isolated = run.singled_out ? 0 : isolation_limit(rules, run.count, batch);
    int64_t most = a->exact ? a->max_records - a->n_records : INT64_MAX;
    if (is_new) {
        most = min_i64(most, a->exact ? s->room : s->room + rules->max_locks);
    } else {
        most = min_i64(most, s->retry_room);
    }
    if (most <= 0 || (isolated > 0 && a->n_records > 0)) {
        return false;
    }
    int64_t n = min_i64(run_len(&run), isolated > 0 ? min_i64(isolated, most) : most);
    runs_push(&s->changes, (struct run){ .first = run.first,
                                         .last = run.first + n - 1,
                                         .deadline_ns = a->deadline_ns,
                                         .owner = a->owner,
                                         .count = (int16_t)min_i64(run.count + 1, INT16_MAX),
                                         .singled_out = run.singled_out,
                                         .state = DELIVERY_ACQUIRED });
    a->n_records += n;
    s->room -= is_new ? n : 0;
    s->retry_room -= n;
    a->isolated = isolated > 0;
    return n == run_len(&run) && !a->isolated;
}

static bool acquire_batch(struct acquiring *s, const struct batch_span *batch)
{
    const struct runs *runs = &s->f->runs;
    for (size_t i = runs_find(runs, batch->first);
         i < runs->n && runs->items[i].first <= batch->last; i++) {
        if (run_is_available(&runs->items[i]) &&
            !acquire_run(s, run_clip(runs->items[i], batch->first, batch->last), batch)) {
            return false;
        }
    }
    const struct run fresh = { .first = max_i64(batch->first, s->f->end),
                               .last = min_i64(batch->last, s->due_end - 1) };
    return (fresh.first > fresh.last || acquire_run(s, fresh, batch)) && batch->last < s->due_end;
}

void in_flight_acquire(struct in_flight *f, struct acquisition *a, struct runs *acquired)
{
    struct acquiring s = { .f = f,
                           .a = a,
                           .room = in_flight_room(f),
                           .retry_room = in_flight_retry_room(f),
                           .due_end = in_flight_due_end(f) };
    int64_t at = a->from;
    check(at <= f->end);
    a->isolated = false;
    for (size_t i = 0; i < a->n_batches && a->n_records < a->max_records; i++) {
        const struct batch_span *batch = &a->batches[i];
        if (batch->last < batch->first || batch->last == INT64_MAX ||
            (i > 0 && batch->first < at)) {
            break; /* damage: no checksum covers a base offset */
        }
        const struct batch_span hole = { .first = at, .last = batch->first - 1, .skip = true };
        if ((hole.first <= hole.last && !acquire_batch(&s, &hole)) || !acquire_batch(&s, batch)) {
            break;
        }
        at = batch->last + 1;
    }
    for (size_t i = 0; i < s.changes.n; i++) {
        if (s.changes.items[i].state == DELIVERY_ACQUIRED) {
            runs_push(acquired, s.changes.items[i]);
        }
    }
    in_flight_apply(f, &s.changes);
}

/* ---- ending deliveries ------------------------------------------------------------------------*/

/* Returns acquired records as an acknowledgement other than a renewal leaves them. */
static struct run run_acknowledged(struct run run, enum share_ack_type type,
                                   const struct in_flight *f, struct in_flight_totals *totals)
{
    const struct in_flight_rules *rules = &f->rules;
    uint64_t n = (uint64_t)run_len(&run);
    if (type == SHARE_ACK_GAP) {
        return run_moved(run, DELIVERY_ARCHIVED);
    }
    if (type == SHARE_ACK_ACCEPT) {
        totals->accepted += n;
        return run_moved(run, DELIVERY_ACKNOWLEDGED);
    }
    if (type == SHARE_ACK_RELEASE && run.count < rules->delivery_limit) {
        totals->released += n;
        struct run released = run_moved(run, DELIVERY_AVAILABLE);
        released.deadline_ns = in_flight_due(f, run.count);
        released.singled_out = run.singled_out;
        return released;
    }
    totals->archived += n;
    run = run_moved(run, rules->dead_letters ? DELIVERY_ARCHIVING : DELIVERY_ARCHIVED);
    run.rejected = rules->dead_letters && type == SHARE_ACK_REJECT;
    return run;
}

struct acknowledging {
    const struct in_flight *f;
    uint32_t owner;
    uint64_t deadline_ns;
    bool may_renew;
    struct runs changes;
    struct in_flight_totals totals;
};

static enum kafka_error acknowledge_batch(struct acknowledging *s, const struct share_ack *ack)
{
    const struct runs *runs = &s->f->runs;
    size_t i = runs_find(runs, ack->first);
    for (int64_t at = ack->first; at <= ack->last;) {
        int8_t type = ack->types[ack->n_types > 1 ? at - ack->first : 0];
        if (type < SHARE_ACK_GAP || type > (s->may_renew ? SHARE_ACK_RENEW : SHARE_ACK_REJECT)) {
            return KAFKA_INVALID_REQUEST;
        }
        if (i == runs->n || runs->items[i].first > at || runs->items[i].owner != s->owner ||
            (type == SHARE_ACK_RENEW && !s->f->rules.renews)) {
            return KAFKA_INVALID_RECORD_STATE;
        }
        struct run run = run_clip(runs->items[i], at, ack->n_types > 1 ? at : ack->last);
        run.deadline_ns = s->deadline_ns;
        if (type != SHARE_ACK_RENEW) {
            run = run_acknowledged(run, (enum share_ack_type)type, s->f, &s->totals);
        }
        runs_push(&s->changes, run);
        at = run.last + 1;
        i += run.last == runs->items[i].last;
    }
    return KAFKA_NONE;
}

/* A consumer that releases a record and accepts a later record handles failures individually. The
 * released record needs no isolation, which would cost a request for each retry. */
static void acknowledge_single_out(struct runs *changes)
{
    bool accepts_later = false;
    for (size_t i = changes->n; i-- > 0;) {
        struct run *run = &changes->items[i];
        accepts_later |= run->state == DELIVERY_ACKNOWLEDGED;
        run->singled_out |= accepts_later && run_is_delayed(run);
    }
}

enum kafka_error in_flight_acknowledge(struct in_flight *f, uint32_t owner,
                                       const struct share_acks *acks, uint64_t deadline_ns)
{
    struct acknowledging s = { .f = f,
                               .owner = owner,
                               .deadline_ns = deadline_ns,
                               .may_renew = acks->may_renew,
                               .totals = f->totals };
    enum kafka_error error = KAFKA_NONE;
    int64_t previous = -1;
    for (size_t i = 0; i < acks->n && error == KAFKA_NONE; i++) {
        const struct share_ack *ack = &acks->items[i];
        if (ack->first <= previous || ack->first > ack->last || ack->n_types < 1 ||
            (ack->n_types > 1 && ack->n_types - 1 != ack->last - ack->first) ||
            (ack->last >= f->end && f->runs.n > 0)) {
            error = KAFKA_INVALID_REQUEST;
        } else {
            error = acknowledge_batch(&s, ack);
        }
        previous = ack->last;
    }
    if (error == KAFKA_NONE) {
        f->totals = s.totals;
        acknowledge_single_out(&s.changes);
        in_flight_apply(f, &s.changes);
    }
    runs_release(&s.changes);
    return error;
}

uint64_t in_flight_unlock(struct in_flight *f, uint32_t owner, uint64_t now_ns)
{
    struct runs changes = { 0 };
    uint64_t earliest = 0;
    for (size_t i = 0; i < f->runs.n; i++) {
        const struct run *run = &f->runs.items[i];
        if (run->state != DELIVERY_ACQUIRED) {
            continue;
        }
        if (run->owner == owner || run->deadline_ns <= now_ns) {
            struct run released = run_acknowledged(*run, SHARE_ACK_RELEASE, f, &f->totals);
            released.singled_out = false; /* the record may have crashed its consumer */
            runs_push(&changes, released);
        } else if (earliest == 0 || run->deadline_ns < earliest) {
            earliest = run->deadline_ns;
        }
    }
    in_flight_apply(f, &changes);
    return earliest;
}

void in_flight_trim(struct in_flight *f, int64_t log_start)
{
    struct runs changes = { 0 };
    for (size_t i = 0; i < f->runs.n && f->runs.items[i].first < log_start; i++) {
        if (f->runs.items[i].state == DELIVERY_AVAILABLE && f->runs.items[i].write == RUN_CLEAN) {
            struct run run = run_clip(f->runs.items[i], 0, log_start - 1);
            runs_push(&changes, run_moved(run, DELIVERY_ARCHIVED));
        }
    }
    if (f->end < log_start) {
        const struct run skipped = { .first = f->end, .last = log_start - 1 };
        runs_push(&changes, run_moved(skipped, DELIVERY_ARCHIVED));
    }
    in_flight_apply(f, &changes);
}

void in_flight_archiving(const struct in_flight *f, int64_t max_records, struct runs *out)
{
    int64_t left = min_i64(max_records, f->n_records[DELIVERY_ARCHIVING]);
    for (size_t i = 0; i < f->runs.n && left > 0; i++) {
        struct run run = f->runs.items[i];
        if (run.state == DELIVERY_ARCHIVING && run.write == RUN_CLEAN) {
            run.last = run.first + min_i64(run_len(&run), left) - 1;
            left -= run_len(&run);
            runs_push(out, run);
        }
    }
}

void in_flight_archive(struct in_flight *f, struct runs *runs)
{
    for (size_t i = 0; i < runs->n; i++) {
        runs->items[i] = run_moved(runs->items[i], DELIVERY_ARCHIVED);
    }
    in_flight_apply(f, runs);
}

/* ---- writing ----------------------------------------------------------------------------------*/

/* The coordinator keeps every finished run above the start offset, and joins only equal ones. So
 * that its state stays small behind a slow record, a write now and then covers all finished records
 * with runs that outrank the stored ones: ARCHIVED, with the highest delivery count. */
void in_flight_write(struct in_flight *f, struct runs *out)
{
    bool coalesces = f->n_scattered >= SCATTERED_MAX;
    int64_t start = in_flight_start(f);
    struct run finished = { .first = start, .count = f->count_max, .state = DELIVERY_ARCHIVED };
    /* Most writes need not visit the many runs that are in back-off. */
    f->writing_from = coalesces || f->n_backing_off == 0 ? 0 : f->dirty_from;
    for (size_t i = runs_find(&f->runs, f->writing_from); i < f->runs.n; i++) {
        struct run *run = &f->runs.items[i];
        bool is_finished = run_is_finished(run);
        check(run->write != RUN_WRITING);
        if (coalesces && !is_finished) {
            finished.last = run->first - 1;
            if (finished.first <= finished.last) {
                runs_push(out, finished);
            }
            finished.first = run->last + 1;
        }
        if (run->write == RUN_DIRTY) {
            run->write = RUN_WRITING;
            if (run->first >= start && !(coalesces && is_finished)) {
                runs_push(out, *run);
                f->n_scattered += is_finished;
            }
        }
    }
    finished.last = f->end - 1;
    if (coalesces && finished.first <= finished.last) {
        runs_push(out, finished);
    }
    int64_t unwritten = max_i64(f->arrivals_written, f->end);
    for (size_t i = runs_find(&f->arrivals, unwritten); i < f->arrivals.n; i++) {
        runs_push(out, run_clip(f->arrivals.items[i], unwritten, INT64_MAX));
        f->arrivals_written = f->arrivals.items[i].last + 1;
    }
    f->n_scattered = coalesces || start == f->end ? 0 : f->n_scattered;
    f->dirty = false;
}

void in_flight_written(struct in_flight *f, bool committed)
{
    struct runs *runs = &f->runs;
    size_t n = runs->n, from = runs_find(runs, f->writing_from);
    int64_t n_records[countof(f->n_records)] = { 0 };
    f->arrivals_written = committed ? f->arrivals_written : 0;
    runs->n = from; /* the array is rebuilt in place */
    for (size_t i = from; i < n; i++) {
        struct run run = runs->items[i];
        if (run.write == RUN_WRITING) {
            run.write = committed ? RUN_CLEAN : RUN_DIRTY;
            if (!committed) {
                in_flight_mark_dirty(f, run.first);
            }
        }
        if (run.write == RUN_CLEAN && run_is_finished(&run)) {
            f->n_records[run.state] -= run_len(&run);
        } else {
            n_records[run.state] += run_len(&run);
            runs_push(runs, run);
        }
    }
    check(f->n_backing_off >= 0 && in_flight_ready(f) >= 0);
    check(from > 0 || memcmp(n_records, f->n_records, sizeof n_records) == 0);
    if (runs->n == 0) {
        runs_release(runs);
    }
}
