/* One transactional id (private to the coord layer).
 *
 * `facts` and the partitions are what the log says, changed by transactions_apply() only. The rest
 * is what is done about it: txn_advance() begins that whenever the state has changed. */
#ifndef CHRONIK_SRC_COORD_TRANSACTIONS_INTERNAL_H
#define CHRONIK_SRC_COORD_TRANSACTIONS_INTERNAL_H

#include "txn_decide.h"

#include <chronik/base/map.h>
#include <chronik/coord/transactions.h>
#include <chronik/meta/image.h>

struct transactions {
    struct coord_log *log;
    struct map map; /* struct txn, by id */
    uint64_t seed;
    struct arena scratch; /* of apply: reset with each record */
    struct list held;     /* struct txn_call: until a transaction has ended, oldest first */
    struct list asking;   /* struct txn_call: until there is a producer id */
    struct timer hold_timeout;
    int64_t expiration_ms;      /* transactional.id.expiration.ms */
    uint64_t abort_interval_ns; /* timeouts take effect at multiples of this time; 0: at once */
};

enum marker_state { MARKER_DUE, MARKER_SENT, MARKER_THERE };

struct txn_partition {
    struct text topic; /* owned */
    int32_t index;
    uint64_t image_index; /* of the newest metadata of a leader that asked about the partition */
    enum marker_state marker;
};

struct txn {
    struct map_node node;
    struct transactions *all;
    struct text id;
    struct account_owner owner;
    struct txn_facts facts;
    struct txn_partition *partitions; /* by topic and index */
    size_t n_partitions;
    int64_t last_update_ms;

    /* Of older clients, when the connections were made (or before) over which the transaction was
     * begun, and over which the last one of this epoch was ended; 0: none was. */
    uint64_t since_ns, ended_ns;

    /* Idle: it expires; ongoing: it takes too long; ending: what failed is tried again. */
    struct timer timer;
    struct producer_id_wait id_wait; /* to abort it in its last epoch */
    int64_t new_id;
    struct coord_wait prepared; /* the record that decides its end is on its way */
    struct list marking;        /* struct marker_call, under way */
    unsigned retry_ms;
};

/* ---- transactions.c ---------------------------------------------------------------------------*/

struct txn *txn_find(const struct transactions *transactions, struct text id);

/* The memory of an id, and of partitions in its transaction. */
size_t txn_cost(struct text id);
size_t txn_places_cost(const struct txn_place *places, size_t n);

/* Appends the id's next state, with its current partitions, if that state has any, and `more`.
 * After an error, which is fit for a client, nothing has changed. */
enum kafka_error txn_append(struct transactions *transactions, struct text id,
                            const struct txn_facts *next, const struct txn_place *more,
                            size_t n_more);

/* The partition among those of the transaction; NULL: it is none of them. */
struct txn_partition *txn_partition_of(const struct txn *txn, struct text topic, int32_t index);

/* Starts the next step after a change of state. */
void txn_advance(struct txn *txn);

/* ---- txn_calls.c ------------------------------------------------------------------------------*/

void txn_calls_init(struct transactions *transactions);

/* A transaction has ended: calls that have waited for it are decided again. */
void txn_calls_wake(struct transactions *transactions, struct text id);

/* Answers all that wait with NOT_COORDINATOR. */
void txn_calls_end(struct transactions *transactions);

/* ---- txn_markers.c ----------------------------------------------------------------------------*/

void markers_init(struct txn *txn);

/* The end is decided by the log's last record for the id, committed or not. */
void markers_begin(struct txn *txn);
void markers_send(struct txn *txn);
void markers_cancel(struct txn *txn);

#endif
