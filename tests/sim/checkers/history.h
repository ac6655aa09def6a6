/* What clients were told, given to the judge of histories (chaos/check/judge.h), which says what
 * cannot be; here that ends the life.
 *
 * A key is one partition of one topic. Each record carries a value that is unique within its key:
 * they are counted from 0 on.
 *
 * A key may be a *table*: its records have few names (what Kafka calls keys), so that later ones
 * replace earlier ones, and some are tombstones. Name and kind follow from the value. Of a table
 * only the last record of each name is expected in the end. */
#ifndef CHRONIK_TESTS_SIM_CHECKERS_HISTORY_H
#define CHRONIK_TESTS_SIM_CHECKERS_HISTORY_H

#include <chronik/base/bytes.h>
#include <chronik/base/uuid.h>
#include <chronik/wire/records.h>

#include "../exemptions.h"
#include "judge.h"

/* The last record of a name. */
struct row {
    int64_t offset; /* -1: none */
    int32_t value;
};

enum { HISTORY_TABLE_READERS = 7 }; /* one for each node */

/* An unclean election or --accept-loss. It concerns only what leaders before `epoch` did. */
struct loss {
    enum exemption exemption;
    int32_t epoch;
    int64_t first, end;     /* the committed offsets that it has dropped */
    int64_t start, deleted; /* the offsets whose deletion it has undone */
};

/* A batch that a leader may not know, although it was committed. */
struct excused_batch {
    enum exemption exemption;
    int64_t base, last; /* offsets */
    int32_t epoch;
    int32_t first_value; /* the other values follow it; -1: unknown */
    int64_t producer;
    bool is_gone; /* false if it is committed at these offsets in the current log */
};

struct batch_commit {
    int64_t last; /* offset */
    uint64_t at_ns;
};

struct history_key {
    char topic[32];
    int32_t partition;
    struct uuid id; /* of the topic; zero: clients name it */
    struct loss *losses;
    size_t n_losses, cap_losses;
    struct excused_batch *excused;
    size_t n_excused, cap_excused;
    int64_t elected_start; /* of an unclean leader that was away while tiering was off (rule T6) */
    int64_t given_up, given_up_end; /* offsets that a repair has taken out */
    struct batch_commit *commits;
    size_t n_commits, cap_commits;
    int32_t n_values;
    int64_t delete_asked, deleted;            /* records below may be gone; and are */
    int64_t delete_unsure;                    /* the highest trim that may still take effect */
    int64_t visible_max;                      /* like `delete_asked`, but an undo lowers it */
    int64_t undo_start, undo_end;             /* of all undos that were requested; end 0: none */
    int32_t loss_epoch;                       /* of the last loss */
    int64_t asked_since_loss;                 /* the highest trim that may have followed it */
    unsigned n_names;                         /* 0: it is no table */
    struct row *rows;                         /* of each name: what was acknowledged, */
    struct row *found[HISTORY_TABLE_READERS]; /* and what a node has in the end; NULL: not read */
};

struct history {
    struct judge *judge;
    const struct watch *watch; /* NULL: the life has none */
    struct history_key *keys;  /* numbered as the judge numbers them */
    unsigned n_keys, cap_keys;
    uint64_t n_acknowledged, n_reads;
    bool tombstones_expire; /* within this life, also if no days go by */
};

void history_init(struct history *history);

unsigned history_add_key(struct history *history, const char *topic, int32_t partition);

/* Notes that the offsets up to `last` are committed. */
void history_note_committed(struct history *history, unsigned key, int64_t last);

/* Returns how long ago the offset was committed, or 0 if it is not committed. */
uint64_t history_age_ns(const struct history *history, unsigned key, int64_t offset);

void history_excuse_batch(struct history *history, unsigned key, const struct excused_batch *b);

/* Returns NULL if no exemption names the batch. */
struct excused_batch *history_find_excused(const struct history_key *key, int64_t base,
                                           int32_t epoch);

/* Returns a loss that makes the log of `epoch` differ from a later log below `end`, or NULL. */
const struct loss *history_find_loss(const struct history_key *key, int32_t epoch, int64_t end);

/* Returns true if an unclean election has undone the deletion of the record. */
bool history_is_undeleted(const struct history_key *key, int64_t offset);

/* Returns true if a repair has named all offsets in [first, end). */
bool history_is_given_up(const struct history_key *key, int64_t first, int64_t end);

/* Makes a table of a key. Nothing was sent to it yet. */
void history_make_table(struct history *history, unsigned key, unsigned n_names);

/* The key of a partition that a node speaks of; `n_keys`: none. One that has an id has no name. */
unsigned history_find(const struct history *history, struct text topic, const struct uuid *id,
                      int32_t partition);

/* A new producer. No simulated one repeats what it was not idempotent for. */
void history_add_producer(struct history *history, unsigned producer, bool ordered, bool weak);

/* A new value, which `producer` is about to send. */
int32_t history_send(struct history *history, unsigned key, unsigned producer);
void history_refuse(struct history *history, unsigned key, int32_t value);
void history_acknowledge(struct history *history, unsigned key, int32_t value, int64_t offset);
void history_acknowledge_implicitly(struct history *history, unsigned key, int32_t value);

/* Consumers have numbers of their own. */
enum history_reader { READS_ALONG, READS_AT_THE_END };

/* A consumer has got a record, or an answer with a high watermark and `last` as its last record
 * (-1: none), from the leader in `epoch`. */
void history_read(struct history *history, enum history_reader reader, unsigned key, int64_t offset,
                  int32_t value);
void history_watermark(struct history *history, enum history_reader reader, unsigned key,
                       int32_t epoch, int64_t high_watermark, int64_t last);

/* A consumer goes elsewhere, since its place is gone. */
void history_seek(struct history *history, enum history_reader reader, unsigned key);

/* One node, numbered from 0 on, says in the end what it has of a table: first, that it has one;
 * then each record. */
void history_has_table(struct history *history, unsigned node, unsigned key);
void history_has_no_table(struct history *history, unsigned node, unsigned key);
void history_found(struct history *history, unsigned node, unsigned key, int64_t offset,
                   int32_t value);

/* A client asks for deletion of what is below `offset`; and is told that it is done. */
void history_delete(struct history *history, unsigned key, int64_t offset);
void history_deleted(struct history *history, unsigned key, int64_t offset);

/* An operator asks for the hidden records in [start, end), which may then return at any time. */
void history_undo(struct history *history, unsigned key, int64_t start, int64_t end);

/* The largest offset that was acknowledged by all, or read; -1: none. */
int64_t history_known_end(const struct history *history, unsigned key);

/* All keys were read to their ends. */
void history_finish(struct history *history);

/* ---- records ----------------------------------------------------------------------------------*/

/* The bytes of a value, `len` of them (at least VALUE_BYTES_MIN), and back; -1: damaged. */
enum { VALUE_BYTES_MIN = 24 };
void value_encode(unsigned key, int32_t value, size_t len, struct buf *to);
int32_t value_decode(unsigned key, struct bytes from);

/* The record that carries a value, and back. Its name is the value itself, but in tables; there a
 * tombstone has the value in a header. */
void record_encode(const struct history *history, unsigned key, int32_t value, size_t len,
                   int64_t now_ms, struct batch_builder *to);
int32_t record_decode(const struct history *history, unsigned key, const struct record *from);

#endif
