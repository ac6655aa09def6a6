/* Histories of simulated clients: operations go to the judge at once, so that a life ends where
 * something went wrong. */
#include "history.h"

#include <chronik/base/map.h>
#include <inttypes.h>
#include <stdio.h>

#include "../world/world.h"

enum { FIRST_READER = 100 }; /* names of processes: producers have smaller ones */

static void found(void *arg, enum fault_kind kind, uint64_t time_ns, const char *text)
{
    const struct history *history = arg;
    char names[200] = "";
    size_t len = 0;
    for (unsigned k = 0; k < history->n_keys && len < sizeof names; k++) {
        len += (size_t)snprintf(names + len, sizeof names - len, " %u=%s-%d", k,
                                history->keys[k].topic, history->keys[k].partition);
    }
    world_fail("%s: %s (time %.6f; keys%s)", fault_name(kind), text, (double)time_ns / 1e9, names);
}

void history_init(struct history *history)
{
    *history = (struct history){ .judge = judge_new(found, history) };
    judge_process(history->judge, FIRST_READER + READS_ALONG);
    judge_process(history->judge, FIRST_READER + READS_AT_THE_END);
}

unsigned history_add_key(struct history *history, const char *topic, int32_t partition)
{
    size_t cap = history->cap_keys;
    unsigned k = judge_key(history->judge, history->n_keys);
    check(k == history->n_keys);
    history->keys = mem_grow(history->keys, &cap, k + 1, sizeof *history->keys);
    history->cap_keys = (unsigned)cap;
    history->keys[k] = (struct history_key){ .partition = partition };
    snprintf(history->keys[k].topic, sizeof history->keys[k].topic, "%s", topic);
    return history->n_keys++;
}

struct excused_batch *history_find_excused(const struct history_key *key, int64_t base,
                                           int32_t epoch)
{
    for (size_t i = 0; i < key->n_excused; i++) {
        if (key->excused[i].base == base && key->excused[i].epoch == epoch) {
            return &key->excused[i];
        }
    }
    return NULL;
}

void history_excuse_batch(struct history *history, unsigned k, const struct excused_batch *b)
{
    struct history_key *key = &history->keys[k];
    struct excused_batch *entry = history_find_excused(key, b->base, b->epoch);
    if (entry != NULL && entry->is_gone) {
        return;
    }
    if (entry == NULL) {
        key->excused = mem_grow(key->excused, &key->cap_excused, key->n_excused + 1, sizeof *b);
        entry = &key->excused[key->n_excused++];
    }
    *entry = *b;
    if (excused_for(b->exemption, b->first_value >= 0,
                    "offsets %" PRId64 " to %" PRId64 " of %s-%d in epoch %d, of producer %" PRId64,
                    b->base, b->last, key->topic, key->partition, b->epoch, b->producer)) {
        for (int64_t i = 0; i <= b->last - b->base; i++) {
            judge_excuse(history->judge, k, b->first_value + i);
        }
    }
}

/* Returns true if the value was dropped from that offset (-1: from any offset). Clients may still
 * hear of it there, in a delayed response or from a deposed leader. */
static bool history_is_gone(const struct history_key *key, int32_t value, int64_t offset)
{
    for (size_t i = 0; i < key->n_excused; i++) {
        const struct excused_batch *b = &key->excused[i];
        int64_t at = b->base + value - b->first_value;
        if (b->is_gone && b->first_value >= 0 && at >= b->base && at <= b->last &&
            (offset < 0 || offset == at)) {
            return true;
        }
    }
    return false;
}

const struct loss *history_find_loss(const struct history_key *key, int32_t epoch, int64_t end)
{
    for (size_t i = 0; i < key->n_losses; i++) {
        if (epoch < key->losses[i].epoch && end > key->losses[i].first) {
            return &key->losses[i];
        }
    }
    return NULL;
}

bool history_is_undeleted(const struct history_key *key, int64_t offset)
{
    for (size_t i = 0; i < key->n_losses; i++) {
        const struct loss *loss = &key->losses[i];
        if (excused_for(EXEMPT_CLIENTS_LOSE, offset >= loss->start && offset < loss->deleted,
                        "deleted offset %" PRId64 " of %s-%d", offset, key->topic,
                        key->partition)) {
            return true;
        }
    }
    return false;
}

bool history_is_given_up(const struct history_key *key, int64_t first, int64_t end)
{
    return excused(EXEMPT_GIVEN_UP, first >= key->given_up && end <= key->given_up_end);
}

/* Some names come often, others once in a life. */
static unsigned name_of(const struct history_key *key, int32_t value)
{
    uint64_t hash = hash_u64(1, (uint64_t)value) | UINT64_C(1) << 40;
    return ((unsigned)__builtin_ctzll(hash) * 3 + (unsigned)(hash >> 48) % 3) % key->n_names;
}

static bool is_tombstone(const struct history_key *key, int32_t value)
{
    return key->n_names > 0 && hash_u64(2, (uint64_t)value) % 3 == 0;
}

static struct row *rows_new(unsigned n)
{
    struct row *rows = mem_alloc(n * sizeof *rows);
    for (unsigned i = 0; i < n; i++) {
        rows[i] = (struct row){ .offset = -1 };
    }
    return rows;
}

static int64_t name_for_judge(const void *arg, unsigned key, int64_t value, bool *ret_expires)
{
    const struct history *history = arg;
    const struct history_key *k = &history->keys[key];
    *ret_expires =
        is_tombstone(k, (int32_t)value) && (history->tombstones_expire || world->rested_ms > 0);
    return name_of(k, (int32_t)value);
}

void history_make_table(struct history *history, unsigned key, unsigned n_names)
{
    history->keys[key].n_names = n_names;
    history->keys[key].rows = rows_new(n_names);
    judge_make_table(history->judge, key, name_for_judge, history);
}

unsigned history_find(const struct history *history, struct text topic, const struct uuid *id,
                      int32_t partition)
{
    unsigned k = 0;
    for (; k < history->n_keys; k++) {
        const struct history_key *key = &history->keys[k];
        if (key->partition == partition &&
            (uuid_is_zero(&key->id) ? text_is(topic, key->topic) : uuid_equal(&key->id, id))) {
            break;
        }
    }
    return k;
}

void history_add_producer(struct history *history, unsigned producer, bool ordered, bool weak)
{
    check(producer < FIRST_READER);
    judge_producer(history->judge, judge_process(history->judge, producer),
                   PRODUCER_ONCE | (ordered ? PRODUCER_ORDERED : 0) | (weak ? PRODUCER_WEAK : 0));
}

static unsigned process_of(const struct history *history, enum history_reader reader)
{
    return judge_process(history->judge, FIRST_READER + (int64_t)reader);
}

/* ---- what happens -----------------------------------------------------------------------------*/

void history_note_committed(struct history *history, unsigned key, int64_t last)
{
    struct history_key *k = &history->keys[key];
    k->commits = mem_grow(k->commits, &k->cap_commits, k->n_commits + 1, sizeof *k->commits);
    k->commits[k->n_commits++] = (struct batch_commit){ last, world->now_ns };
}

uint64_t history_age_ns(const struct history *history, unsigned key, int64_t offset)
{
    const struct history_key *k = &history->keys[key];
    for (size_t i = 0; i < k->n_commits; i++) {
        if (offset <= k->commits[i].last) {
            return world->now_ns - k->commits[i].at_ns;
        }
    }
    return 0;
}

int32_t history_send(struct history *history, unsigned key, unsigned producer)
{
    int32_t value = history->keys[key].n_values++;
    judge_at(history->judge, world->now_ns);
    judge_send(history->judge, judge_process(history->judge, producer), key, value);
    return value;
}

void history_refuse(struct history *history, unsigned key, int32_t value)
{
    judge_at(history->judge, world->now_ns);
    judge_refuse(history->judge, key, value);
}

static void put_row(const struct history_key *key, struct row *rows, int64_t offset, int32_t value)
{
    struct row *row = &rows[name_of(key, value)];
    if (offset >= row->offset) {
        *row = (struct row){ offset, value };
    }
}

void history_has_table(struct history *history, unsigned node, unsigned key)
{
    check(node < HISTORY_TABLE_READERS);
    history->keys[key].found[node] = rows_new(history->keys[key].n_names);
}

void history_has_no_table(struct history *history, unsigned node, unsigned key)
{
    free(history->keys[key].found[node]);
    history->keys[key].found[node] = NULL;
}

void history_found(struct history *history, unsigned node, unsigned key, int64_t offset,
                   int32_t value)
{
    const struct history_key *k = &history->keys[key];
    put_row(k, k->found[node], offset, value);
}

void history_acknowledge(struct history *history, unsigned key, int32_t value, int64_t offset)
{
    if (offset < 0) {
        world_fail("an acknowledgement without an offset: key %u value %d", key, value);
        return;
    }
    note_number(hash_u64((uint64_t)offset, (uint64_t)value));
    history->n_acknowledged++;
    judge_at(history->judge, world->now_ns);
    if (!history_is_gone(&history->keys[key], value, offset)) {
        judge_acknowledge(history->judge, key, value, offset);
    }
    if (history->keys[key].n_names > 0) {
        put_row(&history->keys[key], history->keys[key].rows, offset, value);
    }
}

void history_acknowledge_implicitly(struct history *history, unsigned key, int32_t value)
{
    history->n_acknowledged++;
    judge_at(history->judge, world->now_ns);
    if (!history_is_gone(&history->keys[key], value, -1)) {
        judge_acknowledge(history->judge, key, value, -1);
    }
}

void history_read(struct history *history, enum history_reader reader, unsigned key, int64_t offset,
                  int32_t value)
{
    note_number(hash_u64((uint64_t)offset, (uint64_t)value));
    history->n_reads++;
    if (reader == READS_ALONG && history_is_gone(&history->keys[key], value, offset)) {
        history_seek(history, reader, key);
        return;
    }
    judge_at(history->judge, world->now_ns);
    judge_read(history->judge, process_of(history, reader), key, offset, value,
               reader == READS_AT_THE_END);
}

void history_watermark(struct history *history, enum history_reader reader, unsigned key,
                       int32_t epoch, int64_t high_watermark, int64_t last)
{
    judge_at(history->judge, world->now_ns);
    judge_watermark(history->judge, process_of(history, reader), key, epoch, high_watermark, last);
}

void history_seek(struct history *history, enum history_reader reader, unsigned key)
{
    judge_seek(history->judge, process_of(history, reader), key);
}

void history_delete(struct history *history, unsigned key, int64_t offset)
{
    struct history_key *k = &history->keys[key];
    k->delete_asked = max_i64(k->delete_asked, offset);
    k->delete_unsure = max_i64(k->delete_unsure, offset);
    k->visible_max = max_i64(k->visible_max, offset);
    k->asked_since_loss = max_i64(k->asked_since_loss, offset);
    judge_delete(history->judge, key, offset);
}

void history_deleted(struct history *history, unsigned key, int64_t offset)
{
    struct history_key *k = &history->keys[key];
    if (offset > k->undo_end) { /* otherwise an undo may have followed the trim */
        k->deleted = max_i64(k->deleted, offset);
    }
}

void history_undo(struct history *history, unsigned key, int64_t start, int64_t end)
{
    struct history_key *k = &history->keys[key];
    k->undo_start = k->undo_end > 0 ? min_i64(k->undo_start, start) : start;
    k->undo_end = max_i64(k->undo_end, end);
    k->deleted = min_i64(k->deleted, start);
}

int64_t history_known_end(const struct history *history, unsigned key)
{
    return judge_known_end(history->judge, key);
}

/* The last record of each name is there, and no other one is the last; a tombstone may be gone. */
static void check_table(const struct history_key *key, unsigned node)
{
    for (unsigned i = 0; i < key->n_names; i++) {
        const struct row *last = &key->rows[i], *found = &key->found[node][i];
        bool deleted = last->offset < 0 || is_tombstone(key, last->value);
        bool gone = deleted && found->offset < 0;
        if (found->offset != last->offset && !gone) {
            world_fail("table: n%u has offset %" PRId64 " of %s-%" PRId32 " as the last one of "
                       "name %u; it is %s at %" PRId64,
                       node + 1, found->offset, key->topic, key->partition, i,
                       is_tombstone(key, last->value) ? "deleted" : "written", last->offset);
        }
    }
}

void history_finish(struct history *history)
{
    for (unsigned k = 0; k < history->n_keys; k++) {
        for (unsigned n = 0; n < HISTORY_TABLE_READERS; n++) {
            if (history->keys[k].found[n] != NULL) {
                check_table(&history->keys[k], n);
            }
        }
    }
    judge_finish(history->judge);
}

/* ---- records ----------------------------------------------------------------------------------*/

enum { FILLER_AT = 16 };

/* The filler's next eight bytes. */
static uint64_t filler(uint64_t seed, size_t at)
{
    return (seed ^ at) * UINT64_C(0x9e3779b97f4a7c15);
}

/* key uint32, value int32, length uint32, zero uint32, then filler that follows from them. */
void value_encode(unsigned key, int32_t value, size_t len, struct buf *to)
{
    uint8_t *data = buf_reserve(to, len);
    uint64_t seed = hash_u64(key, (uint64_t)value);
    check(len >= VALUE_BYTES_MIN);
    store_be32(data, key);
    store_be32(data + 4, (uint32_t)value);
    store_be32(data + 8, (uint32_t)len);
    store_be32(data + 12, 0);
    for (size_t at = FILLER_AT; at < len; at += 8) {
        uint64_t word = filler(seed, at);
        memcpy(data + at, &word, min_u64(8, len - at));
    }
    to->len += len;
}

int32_t value_decode(unsigned key, struct bytes from)
{
    if (from.len < VALUE_BYTES_MIN || load_be32(from.data) != key ||
        load_be32(from.data + 8) != from.len || load_be32(from.data + 12) != 0) {
        return -1;
    }
    int32_t value = (int32_t)load_be32(from.data + 4);
    uint64_t seed = hash_u64(key, (uint64_t)value);
    for (size_t at = FILLER_AT; at < from.len; at += 8) {
        uint64_t word = filler(seed, at);
        if (memcmp(from.data + at, &word, min_u64(8, from.len - at)) != 0) {
            return -1;
        }
    }
    return value;
}

void record_encode(const struct history *history, unsigned key, int32_t value, size_t len,
                   int64_t now_ms, struct batch_builder *to)
{
    const struct history_key *k = &history->keys[key];
    uint8_t number[4], name[4];
    struct buf bytes = { 0 }, headers = { 0 };
    bool tombstone = is_tombstone(k, value);
    store_be32(number, (uint32_t)value);
    store_be32(name, k->n_names > 0 ? name_of(k, value) : (uint32_t)value);
    if (tombstone) {
        record_header_put(&headers, bytes_of("v", 1), bytes_of(number, sizeof number));
    } else {
        value_encode(key, value, len, &bytes);
    }
    batch_builder_add(to, now_ms, bytes_of(name, sizeof name),
                      tombstone ? bytes_of(NULL, 0) : buf_bytes(&bytes), buf_bytes(&headers),
                      tombstone);
    buf_release(&bytes);
    buf_release(&headers);
}

int32_t record_decode(const struct history *history, unsigned key, const struct record *from)
{
    const struct history_key *k = &history->keys[key];
    struct bytes headers = from->headers, name, number = { 0 };
    int32_t value = -1;
    if (from->value.data != NULL) {
        value = value_decode(key, from->value);
    } else if (record_header_next(&headers, &name, &number) && number.len == 4) {
        value = (int32_t)load_be32(number.data);
    }
    uint32_t expected = k->n_names > 0 ? name_of(k, value) : (uint32_t)value;
    bool right = value >= 0 && from->key.len == 4 && load_be32(from->key.data) == expected &&
                 is_tombstone(k, value) == (from->value.data == NULL);
    return right ? value : -1;
}
