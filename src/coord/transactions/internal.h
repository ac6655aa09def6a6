/* Transactional ids and their transactions (private to the coord layer).
 *
 * `facts` and the partitions are what the log says, changed by transactions_apply() only. The rest
 * is what is done about it: txn_advance() begins that whenever the state has changed. */
#ifndef CHRONIK_SRC_COORD_TRANSACTIONS_INTERNAL_H
#define CHRONIK_SRC_COORD_TRANSACTIONS_INTERNAL_H

#include "txn_decide.h"

#include <chronik/base/map.h>
#include <chronik/coord/transactions.h>
#include <chronik/meta/image.h>

enum { FOR_EVER_MS = INT32_MAX }; /* a time-out that never comes (KIP-939) */

struct transactions {
    struct coord_log *log;
    struct map map;             /* struct txn_id, by name */
    struct list open;           /* struct txn */
    struct account_owner owner; /* of all struct txn_id */
    uint64_t seed;
    struct arena scratch; /* of apply: reset with each record */
    struct list held;     /* struct txn_call: until a transaction has ended, oldest first */
    struct list asking;   /* struct txn_call: until there is a producer id */
    struct timer hold_timeout;
    uint64_t abort_interval_ns; /* timeouts take effect at multiples of this time; 0: at once */
    struct {
        int64_t oldest_ms; /* no id without a transaction was updated earlier */
        struct timer look;
        struct loop_task pass;
        uint64_t place; /* for map_scan() */
        bool is_passing;
    } expiry;
    struct {
        struct kept_outcome *items; /* oldest first */
        size_t n, cap;
    } outcomes;
};

enum marker_state { MARKER_DUE, MARKER_SENT, MARKER_THERE };

struct txn_partition {
    struct text topic; /* owned */
    int32_t index;
    uint64_t image_index; /* of the newest metadata of a leader that asked about the partition */
    enum marker_state marker;
    int64_t marked_ms; /* the topics that have the marker: see struct marker_target; 0: none */
};

/* Some programs use a new id for each transaction, so a node may have a million of these. */
struct txn_id {
    struct map_node node;
    struct txn_facts facts;
    int64_t last_update_ms;

    /* Of older clients, when the connection was made (or before) over which the last transaction of
     * this epoch was ended; 0: none was. */
    uint64_t ended_ns;

    struct txn *txn; /* NULL unless a transaction is ongoing or ending */
    uint16_t holder; /* see account_attribute() */
    uint16_t name_len;
    char name[];
};

static inline struct text txn_id_name(const struct txn_id *id)
{
    return text_part(id->name, id->name_len);
}

/* A transaction, from its first record until the record that completes it frees it. */
struct txn {
    struct list link; /* in all->open */
    struct transactions *all;
    struct txn_id *id;
    struct account_owner owner;
    struct txn_partition *partitions; /* by topic and index */
    size_t n_partitions;
    uint64_t since_ns; /* like `ended_ns` of the id, for the connection that began it */

    /* Ongoing: it takes too long; ending: what failed is tried again. */
    struct timer timer;
    struct producer_id_wait id_wait; /* to abort it in its last epoch */
    int64_t new_id;
    struct coord_wait prepared; /* the record that decides its end is on its way */
    struct list marking;        /* struct marker_call, under way */
    unsigned n_retries;
    bool may_span_deletion; /* it was open when a topic was deleted, or when the log was loaded */
};

/* ---- transactions.c ---------------------------------------------------------------------------*/

struct txn_id *txn_id_find(const struct transactions *transactions, struct text name);

/* Returns the principal that holds the id's memory, or else that of the user. `id` may be NULL. */
struct text txn_principal(struct transactions *transactions, const struct txn_id *id,
                          struct text user);

/* The memory of an id, and of further partitions in its transaction, which they may begin. */
size_t txn_id_cost(struct text name);
size_t txn_places_cost(const struct txn_id *id, const struct txn_place *places, size_t n);

/* A node that stands in for other coordinators has to take their new ids, too. This raises its
 * limit in proportion, to at most twice its share, or lowers the limit again. */
void txn_scale_limit(struct transactions *transactions);

/* Appends the id's next state, with its current partitions, if that state has any, and `more`.
 * `user` may be null. After an error, which is fit for a client, nothing has changed. */
enum kafka_error txn_append(struct transactions *transactions, struct text id, struct text user,
                            const struct txn_facts *next, const struct txn_place *more,
                            size_t n_more);

/* The partition among those of the transaction; NULL: it is none of them. */
struct txn_partition *txn_partition_of(const struct txn *txn, struct text topic, int32_t index);

/* Starts the next step after a change of state. That step may complete and free the transaction. */
void txn_advance(struct txn *txn);

/* Aborts an ongoing transaction, or tries to do so soon. Like txn_advance(), it may free `txn`. */
void txn_abort(struct txn *txn, const char *message);

/* ---- kept_outcomes.c --------------------------------------------------------------------------*/

void kept_outcomes_apply(struct transactions *transactions, const struct coord_record *record);
uint64_t kept_outcomes_hash(const struct transactions *transactions);

/* Call before a transaction is completed. Returns false if the call has to be repeated. */
bool kept_outcomes_record(struct txn *txn);

/* ---- txn_expiry.c -----------------------------------------------------------------------------*/

void txn_expiry_init(struct transactions *transactions);
void txn_expiry_stop(struct transactions *transactions);

/* Call after the log is loaded, and whenever an id was added since. */
void txn_expiry_start(struct transactions *transactions);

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
