/* The journal records of log_restart().
 *
 * The producers may be longer than a group, so they go first, in pieces. These have no effect
 * without the log start that follows them, whose payload is their length. All are journalled in one
 * turn: a checkpoint covers all of them or none. */
#include "restart_records.h"

bool restart_has_room(struct store *store, size_t len)
{
    if (2 * len > store_append_max(store)) { /* other logs may keep half of the journal in use */
        journal_grow(store->journal, 2 * len);
    }
    return len == 0 || room_for(store, len) == 0 || room_for_urgent(store, len);
}

uint64_t restart_journal(struct log *log, int64_t offset, struct bytes producers)
{
    uint8_t len[4];
    for (size_t at = 0, n; at < producers.len; at += n) {
        n = min_u64(producers.len - at, journal_payload_max(log->store->journal));
        log_journal_payload(log, JOURNAL_PRODUCERS, (int64_t)at, bytes_part(producers, at, n));
    }
    store_be32(len, (uint32_t)producers.len);
    return log_journal_payload(log, JOURNAL_LOG_START, offset,
                               bytes_of(len, producers.len > 0 ? sizeof len : 0));
}

void restart_add_piece(struct buf *pieces, const struct journal_record *record)
{
    if (record->offset == 0) {
        buf_clear(pieces);
    }
    if (record->offset == (int64_t)pieces->len) {
        buf_put(pieces, record->payload.data, record->payload.len);
    }
}

bool restart_is_whole(const struct buf *pieces, const struct journal_record *record)
{
    return record->payload.len == 4 && load_be32(record->payload.data) == pieces->len;
}
