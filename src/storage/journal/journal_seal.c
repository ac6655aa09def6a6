/* Sealing a group: its header gets the hash of the records, and the CRC of all that follows it.
 *
 * A closed group does not change, and only its seal writes to its header. So the writing thread
 * can seal the group while the loop serves readers from the same slabs. */
#include "internal.h"

#include <chronik/base/crc32c.h>

static uint32_t hash_records(const struct group *group)
{
    uint64_t hash = 0, at = JOURNAL_GROUP_HEADER, end = JOURNAL_GROUP_HEADER + group->len;
    for (size_t i = 0; i < group->n_pieces && at < end; i++) {
        size_t skip = i == 0 ? JOURNAL_GROUP_HEADER : 0;
        size_t len = min_u64(group->pieces[i].len - skip, end - at);
        hash = journal_hash(hash, at, group->pieces[i].from + skip, len);
        at += len;
    }
    return journal_hash_end(hash);
}

void group_seal(struct group *group)
{
    struct journal_group_header header = {
        .salt = group->chunk->salt,
        .lsn = group->lsn,
        .len = (uint32_t)group->len,
        .pending = group->pending,
        .hash = hash_records(group),
    };
    uint64_t left = JOURNAL_GROUP_HEADER + group->len - JOURNAL_CRC_FROM;

    journal_group_encode(&header, group->header);
    for (size_t i = 0; i < group->n_pieces; i++) {
        size_t skip = i == 0 ? JOURNAL_CRC_FROM : 0;
        size_t len = min_u64(group->pieces[i].len - skip, left);
        header.crc = crc32c(header.crc, group->pieces[i].from + skip, len);
        left -= len;
    }
    journal_group_encode(&header, group->header);
}
