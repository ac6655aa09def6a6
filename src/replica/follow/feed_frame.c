/* The bytes of a frame of records: a Fetch response of FEED_VERSION.
 *
 * Each batch causes up to two entries for each follower, so the table-driven encoder would be a
 * large part of a small batch's cost. This encoder writes the same bytes for the one version.
 * Consecutive partitions of a topic share the topic's entry. */
#include "feed_frame.h"

#include <chronik/base/varint.h>
#include <chronik/replica/feed.h>

_Static_assert(FEED_VERSION == 18, "the layout below is that of version 18");

enum {
    FRAME_COUNT_MAX = 0x7f,  /* of a topic's partitions, plus one: a varint of one byte */
    FRAME_ENTRY_MAX = 128,   /* bytes of a topic and a partition, without the records */
    FRAME_COPY_BELOW = 2048, /* bytes of records; a slice of their own would cost more */
};

enum { TAG_DIVERGING_EPOCH, TAG_CURRENT_LEADER, TAG_SNAPSHOT_ID };

static uint8_t *frame_put_16(uint8_t *at, int16_t n)
{
    store_be16(at, (uint16_t)n);
    return at + sizeof n;
}

static uint8_t *frame_put_32(uint8_t *at, int32_t n)
{
    store_be32(at, (uint32_t)n);
    return at + sizeof n;
}

static uint8_t *frame_put_64(uint8_t *at, int64_t n)
{
    store_be64(at, (uint64_t)n);
    return at + sizeof n;
}

/* Begins a tagged struct with `len` bytes of fields. The struct ends with a count of no tags. */
static uint8_t *frame_put_tag(uint8_t *at, uint8_t *n_tags, uint8_t tag, uint8_t len)
{
    ++*n_tags;
    at[0] = tag;
    at[1] = len + 1;
    at[2 + len] = 0;
    return at + 2;
}

/* A struct whose fields are all -1 is left out. */
static uint8_t *frame_put_tags(uint8_t *at, const struct fetch_response_partition *from)
{
    uint8_t *n_tags = at++;
    *n_tags = 0;
    if (from->diverging_epoch.epoch != -1 || from->diverging_epoch.end_offset != -1) {
        at = frame_put_tag(at, n_tags, TAG_DIVERGING_EPOCH, 12);
        at = frame_put_32(at, from->diverging_epoch.epoch);
        at = frame_put_64(at, from->diverging_epoch.end_offset) + 1;
    }
    if (from->current_leader.leader_id != -1 || from->current_leader.leader_epoch != -1) {
        at = frame_put_tag(at, n_tags, TAG_CURRENT_LEADER, 8);
        at = frame_put_32(at, from->current_leader.leader_id);
        at = frame_put_32(at, from->current_leader.leader_epoch) + 1;
    }
    if (from->snapshot_id.end_offset != -1 || from->snapshot_id.epoch != -1) {
        at = frame_put_tag(at, n_tags, TAG_SNAPSHOT_ID, 12);
        at = frame_put_64(at, from->snapshot_id.end_offset);
        at = frame_put_32(at, from->snapshot_id.epoch) + 1;
    }
    return at;
}

/* Counts one more partition, in a new topic entry if necessary. */
static uint8_t *frame_put_topic(struct records_frame *frame, uint8_t *at, const struct uuid *id)
{
    if (frame->n_topics > 0) {
        if (*frame->count < FRAME_COUNT_MAX && uuid_equal(&frame->topic_id, id)) {
            ++*frame->count;
            return at;
        }
        *at++ = 0; /* the previous topic's tags */
    }
    frame->n_topics++;
    frame->topic_id = *id;
    memcpy(at, id->bytes, sizeof id->bytes);
    frame->count = at + sizeof id->bytes;
    *frame->count = 2;
    return frame->count + 1;
}

void records_frame_add(struct records_frame *frame, const struct uuid *topic_id,
                       const struct fetch_response_partition *partition)
{
    struct chain *records = partition->records.chain;
    bool copies = records->len < FRAME_COPY_BELOW;
    uint8_t *end;
    uint8_t *start =
        chain_room(&frame->topics, FRAME_ENTRY_MAX + (copies ? records->len : 0), &end);
    check(partition->n_aborted_transactions == -1 && records->len < INT32_MAX);

    uint8_t *at = frame_put_topic(frame, start, topic_id);
    at = frame_put_32(at, partition->partition_index);
    at = frame_put_16(at, partition->error);
    at = frame_put_64(at, partition->high_watermark);
    at = frame_put_64(at, partition->last_stable_offset);
    at = frame_put_64(at, partition->log_start_offset);
    *at++ = 0; /* aborted transactions: null */
    at = frame_put_32(at, partition->preferred_read_replica);
    at += varint_put_u64(at, records->len + 1);
    if (copies) {
        chain_copy(records, at);
        at += records->len;
        chain_release(records);
    } else {
        chain_commit(&frame->topics, (size_t)(at - start));
        chain_append(&frame->topics, records);
        at = start = chain_room(&frame->topics, FRAME_ENTRY_MAX, &end);
    }
    at = frame_put_tags(at, partition);
    check(at <= end);
    chain_commit(&frame->topics, (size_t)(at - start));
}

void records_frame_end(struct records_frame *frame, int32_t throttle_ms, int32_t session_id,
                       struct chain *out)
{
    uint8_t *end;
    uint8_t *start = chain_room(out, FRAME_ENTRY_MAX, &end), *at = start;
    check(frame->n_topics > 0);
    *at++ = FEED_RECORDS;
    at = frame_put_32(at, throttle_ms);
    at = frame_put_16(at, KAFKA_NONE);
    at = frame_put_32(at, session_id);
    at += varint_put_u64(at, (uint64_t)frame->n_topics + 1);
    chain_commit(out, (size_t)(at - start));
    memset(chain_reserve(&frame->topics, 2), 0, 2); /* the tags of the topic and the response */
    chain_append(out, &frame->topics);
    frame->n_topics = 0;
}
