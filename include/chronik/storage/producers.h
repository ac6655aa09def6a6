/* The producers of one log: recognizes batches that are sent again (KIP-98, KIP-360).
 *
 * A pure function of the log: producers_match() only reads, producers_apply() is called with every
 * batch that is appended, replayed or fetched, and for the same batches gives the same state. The
 * last five batches of each producer are remembered. A producer expires `expiration_ms` after its
 * last batch, by the time of that batch's append (Kafka uses the records' own timestamps, and so
 * expires a producer at once that writes old ones).
 *
 * (Kafka 4.4: ProducerStateManager, ProducerAppendInfo, ProducerStateEntry) */
#ifndef CHRONIK_STORAGE_PRODUCERS_H
#define CHRONIK_STORAGE_PRODUCERS_H

#include <chronik/base/map.h>
#include <chronik/storage/batch_standing.h>
#include <chronik/storage/producer_pool.h>

struct log_txns;
struct producers_encoder;

/* A table's membership in the node's pool. The times are those of the pool's clock. */
struct producers_pooled {
    struct producer_pool *pool; /* NULL: the table is in no pool */
    struct log *log;
    struct heap_node node;   /* in pool->tables, unless the table has no producer to evict */
    struct map_node *idlest; /* all producers before this node have an open transaction */
    uint64_t generation;     /* a new generation voids the fingerprints of retired producers */
    uint64_t clock_ms;       /* when the last batch was written to the partition */
    uint64_t copied_ms;      /* when history was last copied into the log */
    bool is_as_loaded;       /* it has taken no batch since it joined the pool */
};

struct producers {
    struct map map; /* by producer id; the one that has changed last at the end */
    uint64_t seed;
    struct producers_pooled pooled;
    struct account_owner owner;        /* if its account is NULL, memory is not accounted */
    uint64_t changes;                  /* sequence number of the last change to any producer */
    struct producers_encoder *encoder; /* NULL: none */
    struct log_txns *txns;             /* of the same log; NULL: no transaction so far */
    int64_t reset_end; /* the offset after the last reset applied to this table; 0: none */
    struct {
        uint64_t change;   /* the last change in the log's snapshot; 0: no snapshot */
        uint64_t repeated; /* bytes of later changes that checkpoints have written since */
    } saved;
};

void producers_init(struct producers *producers, uint64_t seed);
void producers_release(struct producers *producers);

struct producer_match {
    enum batch_standing standing;
    int64_t base_offset, last_offset; /* of a duplicate's original */
    int64_t timestamp;                /* the original's largest, ms */
};

/* Returns true if the producer has no open transaction, and its last batch precedes both the
 * timestamp and the offset. */
bool producers_is_idle_since(const struct producers *producers, int64_t id, int64_t timestamp_ms,
                             int64_t offset);

/* The part of a log whose producers count. */
struct producer_scope {
    /* The log is taken to begin here, so a promoted log ignores the producers of its source. Above
     * 0, a marker counts only with a coordinator epoch and a leader epoch from RESET_EPOCH_MIN. */
    int64_t start;
    /* The sequences of the batches below this offset are ignored, but their epochs still fence. */
    int64_t sequence_start;
};

#define WHOLE_LOG ((struct producer_scope){ 0 })

/* Compares a batch with its producer's state, before the batch is appended.
 *
 * A duplicate has the epoch and both sequences of a remembered batch. A transactional batch is no
 * duplicate of a batch whose transaction has ended, because some clients use the same sequences for
 * other records after an abort. A new epoch begins at sequence 0, and 0 follows INT32_MAX. A
 * coordinator's own batches have no sequence (-1), and are not checked for duplicates or order. */
struct producer_match producers_match(const struct producers *producers,
                                      struct producer_scope scope, const struct batch *b);

/* Returns the first sequence of the batch that follows `b`, which need not be valid. */
static inline int32_t batch_next_sequence(const struct batch *b)
{
    return (int32_t)(((uint32_t)b->base_sequence + (uint32_t)b->last_offset_delta + 1) & INT32_MAX);
}

/* Hashes a position in a producer's sequence. `place` is a seeded hash that identifies the log. */
uint64_t sequence_fingerprint(uint64_t place, int64_t id, int16_t epoch, int32_t sequence);

/* Applies a batch that is in the log at its final offsets, regardless of producers_match(). A
 * batch or marker (control batch) of a different epoch drops the producer's earlier batches; a
 * marker ends its transaction; a reset drops all producers. `now_ms` is used for expiry. */
void producers_apply(struct producers *producers, const struct batch *b, int64_t now_ms);

static inline bool batch_changes_producers(const struct batch *b)
{
    return b->producer_id >= 0 || batch_is_reset(b);
}

/* Drops all producers. A truncation then loads an earlier snapshot and applies the batches after
 * it. */
void producers_clear(struct producers *producers);

/* Drops producers without an open transaction whose last batch was applied at or before `now_ms -
 * expiration_ms`, unless its timestamp is within `expiration_ms` of now. Stops at the first one
 * applied later, so after the clock was set back others may stay as long as that one. */
void producers_expire(struct producers *producers, int64_t now_ms, int64_t expiration_ms);

/* Returns true if the producer has an open transaction in this log, in that epoch. */
bool producers_in_txn(const struct producers *producers, int64_t id, int16_t epoch);

/* Returns the number of the producer's markers since the log was opened. */
uint32_t producers_markers(const struct producers *producers, int64_t id);

/* What a log knows of a producer. */
struct producer_state {
    int64_t producer_id;
    int16_t epoch;
    int32_t last_sequence;     /* -1: none */
    int32_t coordinator_epoch; /* of the last marker; -1: none came */
    int64_t last_timestamp;    /* ms; -1: none */
    int64_t txn_first_offset;  /* of the open transaction; -1: none is open */
};

/* Visits every producer. */
void producers_each(const struct producers *producers,
                    void (*visit)(void *arg, const struct producer_state *state), void *arg);

/* Visits the producers of the scope that starts at `offset`. */
void producers_each_from(const struct producers *producers, int64_t offset,
                         void (*visit)(void *arg, const struct producer_state *state), void *arg);

size_t producers_count(const struct producers *producers);

/* Moves all producers of `newer` into `producers`, replacing those with the same id. Both tables
 * must have the same seed. */
void producers_take(struct producers *producers, struct producers *newer);

/* Takes the batches below `offset` from `seed`, which producers_copy_below() has made, and empties
 * that. Both tables must have the same seed of hashes. */
void producers_fill_below(struct producers *producers, struct producers *seed, int64_t offset);

/* A batch that producer state refers to, which compaction must keep. */
struct producer_pin {
    int64_t producer_id;
    int64_t last_offset; /* -1: no batch; the last marker of this epoch instead */
    int16_t epoch;
};

/* Returns all pins, sorted by producer; the caller frees the array. */
struct producer_pin *producers_pins(const struct producers *producers, size_t *ret_n);

/* An open transaction, and the offset of its first batch. */
struct producer_txn {
    int64_t producer_id, first;
};

/* Returns all open transactions, by first offset; the caller frees the array. */
struct producer_txn *producers_txns(const struct producers *producers, size_t *ret_n);

/* Kafka's producer snapshot (file NNN.snapshot: version int16 = 1, crc uint32 = CRC-32C of what
 * follows, entries). Decoding replaces the table; -EINVAL leaves it empty. Without a window file, a
 * producer's expiry time starts at the first producers_expire(). */
void producers_encode(const struct producers *producers, struct buf *out);
int producers_decode(struct producers *producers, struct bytes file);

/* A snapshot holds one batch per producer. All five, and the time of the last append, are in the
 * window file beside it (NNN.window; docs/develop/data-files.md), which Kafka ignores. Decode the
 * window after the snapshot of the same offset. -EINVAL: damaged, or not of this snapshot; the
 * table is unchanged. -ENOTSUP: of a newer version. */
void producers_encode_window(const struct producers *producers, struct buf *out);
int producers_decode_window(struct producers *producers, struct bytes file);

/* Both files as one string, for manifests and the journal: the snapshot's length as uint32, the
 * snapshot, the window; or nothing if there is no producer. producers_unpack() leaves the table
 * empty if the bytes are not valid. */
enum { PRODUCER_PACKED_MAX = 256 }; /* bytes for each producer, headers included */
void producers_pack(const struct producers *producers, struct buf *out);
void producers_unpack(struct producers *producers, struct bytes packed);
bool producers_split(struct bytes packed, struct bytes *ret_snapshot, struct bytes *ret_window);

/* Drops the least recently active producers until `max` are left. A transaction that was open
 * begins anew with its next batch. */
void producers_trim(struct producers *producers, size_t max);

/* Fills an empty table as log_pack_producers_at() describes. `spanning` are the ended transactions
 * that begin below `offset` and end at or above it. */
void producers_copy_below(const struct producers *producers, int64_t offset, size_t max,
                          const struct producer_txn *spanning, size_t n_spanning,
                          struct producers *to);

/* Returns a new table with the remembered batches below `offset`, and with the transactions that
 * began there and are still open. Returns NULL if there are none. */
struct producers *producers_before(const struct producers *producers, int64_t offset);

/* Returns how many producers have changed after `change`, at most `max`. */
size_t producers_changed(const struct producers *producers, uint64_t change, size_t max);

/* Encodes a snapshot and a window of only the producers that changed after `change`. */
void producers_encode_changed(const struct producers *producers, uint64_t change,
                              struct buf *ret_snapshot, struct buf *ret_window);

/* Estimates the size of snapshot and window together. */
uint64_t producers_bytes(const struct producers *producers);

/* A file that is being encoded. */
struct producers_file {
    struct buf content;
    size_t n_summed; /* bytes of `content` covered by `crc` */
    uint32_t crc;
};

/* Encodes snapshot and window in slices while producers keep changing. The result is the state at
 * producers_encoder_begin(). */
struct producers_encoder {
    /* NULL: the table was cleared or released, and the result is invalid */
    struct producers *producers;
    uint64_t change; /* the last change to be included */
    uint64_t done;   /* producers with their last change up to here are encoded */
    struct map_node *next;
    struct producers_file snapshot, window;
};

/* A table has one encoder at a time, which must not move until it is released. */
void producers_encoder_begin(struct producers_encoder *encoder, struct producers *producers);

/* Encodes up to `*n` producers and subtracts their number from `*n`. Returns true when both files
 * are complete. */
bool producers_encoder_step(struct producers_encoder *encoder, size_t *n);

/* May be called at any time. Frees the contents, unless the caller has taken them. */
void producers_encoder_release(struct producers_encoder *encoder);

#endif
