/* The transactions that this node coordinates, in one partition of __transaction_state.
 *
 * A transactional id has a producer id, an epoch, and at most one open transaction: the partitions
 * that records or offsets went to. Its end is decided by one record; then each partition gets a
 * marker, and the next transaction begins when all of them are committed. What takes too long is
 * aborted. docs/operate/transactions.md has the states as people see them,
 * src/coord/transactions/txn_decide.h the rules. (KIP-98, KIP-890) */
#ifndef CHRONIK_COORD_TRANSACTIONS_H
#define CHRONIK_COORD_TRANSACTIONS_H

#include <chronik/coord/calls.h>
#include <chronik/coord/log.h>
#include <chronik/coord/producer_ids.h>
#include <chronik/replica/partition.h>

struct coord;
struct image_topic;
struct transactions;

/* The rows of coord_machines; `state` is a struct transactions. */
void *transactions_new(struct coord_log *log);
void transactions_free(void *state);
bool transactions_know(const struct coord_record *record);
void transactions_apply(void *state, const struct coord_record *record);
void transactions_loaded(void *state);
void transactions_topic_deleted(void *state, const struct image_topic *topic);
uint64_t transactions_hash(const void *state);

/* ---- requests ---------------------------------------------------------------------------------*/

enum {
    TRANSACTIONAL_ID_MAX = 1000
}; /* bytes of a new one; older releases have taken longer ones */

struct txn_place {
    struct text topic;
    struct uuid topic_id; /* of a struct txn_ask */
    int32_t partition;
};

enum txn_call_kind {
    TXN_CALL_INIT,   /* a producer begins */
    TXN_CALL_ADD,    /* partitions become part of its transaction */
    TXN_CALL_VERIFY, /* checks that partitions are part of it */
    TXN_CALL_END,
};

/* A request to a coordinator. Embedded by the caller; what it points to stays until `done`. */
struct txn_call {
    enum txn_call_kind kind;
    struct text id;              /* the transactional id */
    struct text client_id, user; /* INIT: of the sender */
    int64_t producer_id;         /* -1: a new producer */
    int16_t producer_epoch;      /* and out: of INIT and END, what the producer is from now on */
    int32_t timeout_ms;          /* INIT */
    bool committed;              /* END */
    bool renews;                 /* END: the answer is the producer's next epoch (KIP-890) */
    bool is_awaited;             /* END: the client is known to wait for the answer */
    uint64_t
        since_ns; /* ADD, END, of a client that keeps its epoch: when its connection was made */
    const struct txn_place *places; /* ADD, VERIFY; each of them once */
    size_t n_places;
    uint64_t image_index; /* ADD, VERIFY: of the metadata that name the places */
    int16_t *errors;      /* VERIFY, out: of each place */
    /* Called once, perhaps from inside transactions_call(), when the records behind the result are
     * committed. */
    void (*done)(struct txn_call *call, enum kafka_error error);
    /* END: called instead of `done`, with nothing written, if the producer may have given up this
     * request and repeated it on a later connection: it would end the next transaction. The caller
     * repeats the call with `is_awaited` if the client is still there. */
    void (*may_be_stale)(struct txn_call *call);

    /* Private. */
    struct transactions *transactions;
    struct list link;     /* waiting for an id, or for a transaction to end */
    uint64_t deadline_ns; /* of the wait for that end; 0: not begun */
    struct coord_wait wait;
    enum kafka_error error; /* the answer, once what it rests on is committed */
    struct producer_id_wait id_wait;
    int64_t new_id;
};

/* CONCURRENT_TRANSACTIONS makes older clients sleep, so a call waits up to a second for the markers
 * of the previous transaction. */
void transactions_call(struct transactions *transactions, struct txn_call *call);

/* ---- what tools see ---------------------------------------------------------------------------*/

struct txn_listing {
    struct text id;
    const char *state; /* "Ongoing" */
    int64_t producer_id;
    int16_t producer_epoch;
    int32_t timeout_ms;
    int64_t start_ms; /* -1: none */
    int64_t running_ms;
    size_t n_places; /* partitions that are in it, or have no marker yet */
};

/* The name of a state as txn_listing has it, which may be compared by its address; NULL: there is
 * no such state. */
const char *transactions_state(struct text name);

/* Visits the next few ids from `place` on (map_scan()). Returns false if there are no more. */
bool transactions_scan(const struct transactions *transactions, uint64_t *place,
                       void (*visit)(void *arg, const struct txn_listing *listing), void *arg);
size_t transactions_size(const struct transactions *transactions);
const struct coord_log *transactions_log(const struct transactions *transactions);

/* Adds what is under way (coord/group_page.h). */
struct txn_counts;
void transactions_count(const struct transactions *transactions, struct txn_counts *counts);

/* Fills in the listing and its partitions, sorted, in the arena. False: it is not known. */
bool transactions_describe(const struct transactions *transactions, struct text id,
                           struct arena *arena, struct txn_listing *ret_listing,
                           struct txn_place **ret_places);

/* ---- questions to the coordinator, wherever it is ---------------------------------------------*/

/* Verifies that partitions are part of a transaction, or adds them. Embedded by the writer; what it
 * points to stays valid until `done`. */
struct txn_ask {
    struct text id;
    int64_t producer_id;
    int16_t producer_epoch;
    bool only_verifies;
    const struct txn_place *places;
    size_t n_places;
    int16_t *errors; /* out: of each place, when `done` has KAFKA_NONE */
    /* Called once, never from inside. NOT_COORDINATOR, COORDINATOR_NOT_AVAILABLE: no response. */
    void (*done)(struct txn_ask *ask, enum kafka_error error);

    struct coord_call call; /* private */
    struct timer backoff;   /* private: if there is no coordinator */
};

/* Calls the coordinator. If there is none, `done` follows after a short backoff. */
void coord_ask_txn(struct coord *coord, struct txn_ask *ask);

/* As partition_end_txn(), also where a coordinator lives in the partition. */
enum produce_outcome coord_end_txn(struct coord *coord, struct partition *p,
                                   const struct txn_marker *marker, struct produce *produce);

/* Answer the two calls about transactions (chronik/coord/calls.h): at the coordinator, and at the
 * leader of partitions. */
void txn_answer_verify(struct coord *coord, struct coord_asked *asked);
void txn_answer_end(struct coord *coord, struct coord_asked *asked);

#endif
