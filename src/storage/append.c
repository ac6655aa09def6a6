/* Appends.
 *
 * The happy path, for one batch of a leader: parse its header, roll the segment if needed, assign
 * its position in the segment and the indexes, apply its epoch and producer, copy it into the
 * journal's group, stamp offset and epoch into the copy, and add the copy to the tail. Nothing
 * waits; the durable end follows when the group is written.
 *
 * An append of several batches is split where a segment begins and where a group would
 * grow too long. Each such run becomes one journal record and one tail entry. */
#include "storage/transactions/log_txns.h"

#include <errno.h>

/* Consecutive batches that become one journal record and one tail entry. */
struct run {
    struct bytes bytes;
    int64_t base, last;
    int32_t epoch; /* of the last batch */
    bool begins_segment;
};

/* Validates all batches before any is appended. */
static int inspect(const struct log *log, const struct log_append *append)
{
    struct bytes rest = append->batches;
    int64_t next = log->end;
    int32_t epoch = epochs_last(&log->epochs);
    bool begins = log_is_blank(log);
    struct batch b;

    if (rest.len == 0) {
        return -EINVAL;
    }
    while (rest.len > 0) {
        if (batch_parse(rest, &b) != KAFKA_NONE || b.last_offset_delta < 0) {
            return -EINVAL;
        }
        if (append->mode != APPEND_ASSIGN) {
            int32_t own = append->mode == APPEND_COPY ? b.leader_epoch : append->leader_epoch;
            if (b.base_offset < 0 || (begins ? batch_last_offset(&b) : b.base_offset) < next ||
                (own >= 0 && own < epoch)) {
                return -EINVAL;
            }
            begins = false;
            next = b.base_offset;
            epoch = own >= 0 ? own : epoch;
        }
        if (next > INT64_MAX - 1 - b.last_offset_delta) {
            return -EINVAL;
        }
        next += b.last_offset_delta + INT64_C(1);
        rest = bytes_part(rest, b.raw.len, rest.len - b.raw.len);
    }
    return 0;
}

/* Stamps offsets, epoch and append time into the copy of a leader's batches. */
static void stamp(const struct log_append *append, const struct run *run, uint8_t *data)
{
    int64_t base = run->base;
    for (size_t at = 0; at < run->bytes.len;) {
        base = batch_stamp(data + at, base, append->leader_epoch);
        if (append->log_append_ms >= 0) {
            batch_stamp_time(data + at, append->log_append_ms);
        }
        at += (size_t)batch_peek_length(bytes_of(data + at, run->bytes.len - at));
    }
}

/* Stamps only the epoch into the copy of imported batches, whose offsets may have gaps. */
static void stamp_epoch(const struct run *run, uint8_t *data)
{
    struct batch b;
    for (size_t at = 0; at < run->bytes.len; at += b.raw.len) {
        check(batch_parse(bytes_of(data + at, run->bytes.len - at), &b) == KAFKA_NONE);
        batch_stamp(data + at, b.base_offset, run->epoch);
    }
}

/* Writes the run to the journal's group. */
static struct journal_position append_to_journal(struct log *log, const struct run *run)
{
    struct journal_position position;
    struct journal_record record = {
        .kind = JOURNAL_APPEND,
        .begins_segment = run->begins_segment,
        .partition = log->partition,
        .topic_id = log->topic_id,
        .epoch = run->epoch,
        .offset = run->base,
        .payload = run->bytes,
    };
    struct store *store = log->store;
    direct_fall_back(log);
    journal_add(store->journal, &record, &position);
    journal_mark(store->journal, &log->owner, run->last + 1);
    if (run->bytes.len < store->config.direct_bytes) {
        governor_small_append(&store->governor, position.lsn, loop_now_ns(store->loop));
    }
    return position;
}

/* Adds the run to the tail and, unless it is written directly, to the journal. */
static void append_flush(struct log *log, const struct log_append *append, struct run *run)
{
    struct store *store = log->store;
    struct segment *segment = log_last_segment(log);
    if (run->bytes.len == 0) {
        return;
    }
    struct journal_position position =
        direct_accepts(log, run->bytes.len)
            ? direct_put(log, run->bytes, append->mode != APPEND_COPY)
            : append_to_journal(log, run);
    if (append->mode == APPEND_ASSIGN) {
        stamp(append, run, position.slab->blob->data + position.at);
    } else if (append->mode == APPEND_IMPORT) {
        stamp_epoch(run, position.slab->blob->data + position.at);
    }
    struct tail_entry entry = {
        .base = run->base,
        .last = run->last,
        .lsn = position.lsn,
        .slab = position.slab,
        .at = position.at,
        .len = (uint32_t)run->bytes.len,
    };
    tail_push(&log->tail, &store->slabs, &entry);
    segment->lsn = position.lsn;
    if (run->begins_segment) {
        segment->begun_lsn = position.lsn;
        room_claim_inodes(store, position.lsn);
    }
    run->bytes.len = 0;
}

/* Begins a segment with this batch. */
static struct segment *append_begin_segment(struct log *log, const struct batch *b)
{
    struct segment *segment = log_add_segment(log, b->base_offset);
    segment->begun_lsn = LSN_NONE;
    if (log->n_segments > 1) {
        log->store->stats.rolls++;
    }
    snapshot_beside_segment(log, segment->base);
    return segment;
}

/* A replayed log rolls when its last segment outweighs all others, which makes compaction due. If
 * the log cannot be compacted, its segments double in size, so their number stays small. */
static bool append_rolls_early(const struct log *log, const struct segment *last)
{
    enum { SEGMENT_BYTES_MIN = 1 << 20 };
    if (!log->config.is_replayed || last->bytes < SEGMENT_BYTES_MIN) {
        return false;
    }
    uint64_t others = 0;
    for (uint32_t i = 0; i + 1 < log->n_segments && others < last->bytes; i++) {
        others += log->segments[i]->bytes;
    }
    return others < last->bytes;
}

/* Each segment costs several files and syncs, and all logs of the store wait for those when the
 * tails or the journal are full. So the rolls that segment.ms and segment.index.bytes demand of
 * small, young segments share one allowance. Without it, the segment takes further batches. */
bool append_may_roll(struct log *log, const struct segment *last, int64_t now_ms)
{
    enum { SMALL_BYTES = 1 << 20, YOUNG_MS = 60000, BURST_ROLLS = 1000, ROLLS_PER_S = 10 };
    const uint64_t roll_ns = NS_PER_S / ROLLS_PER_S;
    struct store *store = log->store;
    uint64_t now_ns = loop_now_ns(store->loop);
    if (last->bytes >= SMALL_BYTES || now_ms - last->created_ms >= YOUNG_MS) {
        return true;
    }
    if (store->rolls_due_ns + roll_ns > now_ns + BURST_ROLLS * roll_ns) {
        return false;
    }
    store->rolls_due_ns = max_u64(store->rolls_due_ns, now_ns) + roll_ns;
    return true;
}

void log_close_last_segment(struct log *log)
{
    direct_fall_back(log);
    segment_close(log_last_segment(log));
    log_touch(log);
}

static void add_batch(struct log *log, const struct log_append *append, struct run *run,
                      const struct batch *b, int64_t now_ms)
{
    int64_t last = batch_last_offset(b);
    struct segment *segment = log_last_segment(log);
    bool roll = segment == NULL || segment->closed || append_rolls_early(log, segment) ||
                (segment_must_roll(segment, &log->config, b, last, now_ms) &&
                 (segment_is_full(segment, &log->config, b, last) ||
                  append_may_roll(log, segment, now_ms))) ||
                (log->hidden.end == log->end && log_hidden_ends_segment(log, segment, now_ms) &&
                 append_may_roll(log, segment, now_ms));

    if (roll || run->bytes.len + b->raw.len > journal_payload_max(log->store->journal)) {
        append_flush(log, append, run);
    }
    if (roll) {
        segment = append_begin_segment(log, b);
    }
    if (run->bytes.len == 0) {
        *run = (struct run){ .bytes = bytes_of(b->raw.data, 0),
                             .base = b->base_offset,
                             .begins_segment = roll };
    }
    run->bytes.len += b->raw.len;
    run->last = last;
    run->epoch = b->leader_epoch;
    segment_add(segment, &log->config, b, last, now_ms);
    log_apply_txn(log, b);
    enum batch_age age = last < append->history_end ? BATCH_HISTORY : BATCH_FRESH;
    log_apply_batch(log, b, append->is_foreign ? BATCH_FOREIGN : age, now_ms);
    records_end_note(log, b);
    log->end = last + 1;
}

static int append_admit(struct log *log, struct log_append *append)
{
    struct store *store = log->store;
    int error = log_is_deleted(log) ? -ENOENT : inspect(log, append);
    if (error != 0) {
        return error;
    }
    /* A first segment may get the name of one that is being prepended. */
    bool waits = log->n_segments == 0 && prepend_is_busy(log);
    if ((log_is_frozen(log) || waits) && store_takes_changes(store)) {
        append->yields = true;
        return -EAGAIN;
    }
    if (append->batches.len > store_append_max(store) && store_takes_changes(store)) {
        if (append->mode != APPEND_COPY) {
            return -EFBIG; /* there will never be room for it */
        }
        journal_grow(store->journal, append->batches.len); /* the leader's journal took it */
    }
    error = room_for(store, append->batches.len);
    if (error == 0 && !append->urgent && !append->is_paced &&
        direct_must_yield(log, append->batches.len)) {
        append->yields = true;
        store->stats.refused++;
        return -EAGAIN;
    }
    if (error == -EAGAIN && append->urgent && room_for_urgent(store, append->batches.len)) {
        return 0;
    }
    if (error == -EAGAIN || error == -ENOSPC) {
        store->stats.refused++;
        if (!store->space
                 .want_room) { /* only once: `room` may repeat this append within the turn */
            store_defer_work(store);
        }
        store->space.want_room = true;
        store->space.want_bytes = max_u64(store->space.want_bytes, append->batches.len);
    }
    return error;
}

void log_freeze(struct log *log, bool frozen)
{
    if (log->frozen && !frozen && store_takes_changes(log->store)) {
        log->store->space.want_room = true;
        store_defer_work(log->store);
    }
    log->frozen = frozen;
}

int log_append(struct log *log, struct log_append *append)
{
    struct store *store = log->store;
    struct bytes rest = append->batches;
    struct run run = { .bytes = { 0 } };
    int64_t now_ms = loop_wall_ms(store->loop);

    check(log->truncation == NULL);
    append->yields = false;
    int error = append_admit(log, append);
    if (error != 0) {
        return error;
    }
    direct_count_append(store, rest.len);
    governor_append(&store->governor, loop_now_ns(store->loop));
    append->base_offset = -1;
    while (rest.len > 0) {
        struct batch b;
        check(batch_parse(rest, &b) == KAFKA_NONE);
        rest = bytes_part(rest, b.raw.len, rest.len - b.raw.len);
        if (append->mode == APPEND_ASSIGN) {
            b.base_offset = log->end;
            b.leader_epoch = append->leader_epoch;
            b.max_timestamp = append->log_append_ms >= 0 ? append->log_append_ms : b.max_timestamp;
        } else if (append->mode == APPEND_IMPORT) {
            b.leader_epoch = append->leader_epoch;
        }
        append->base_offset = append->base_offset < 0 ? b.base_offset : append->base_offset;
        add_batch(log, append, &run, &b, now_ms);
    }
    append_flush(log, append, &run);
    append->last_offset = log->end - 1;
    store->checkpoints.replayed_bytes += log->config.is_replayed ? append->batches.len : 0;
    store->stats.appends++;
    store->stats.append_bytes += append->batches.len;
    log_changed(log);
    room_appended(store);
    writer_notify(log);
    return 0;
}
