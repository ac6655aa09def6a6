/* Decides what a leader does with a producer's batch (docs/develop/durability.md, "Sequence gaps").
 *
 * The leader collects the facts, and sequence_judge() is a pure function of those facts. */
#ifndef CHRONIK_REPLICA_SEQUENCE_RULE_H
#define CHRONIK_REPLICA_SEQUENCE_RULE_H

#include <chronik/storage/batch_standing.h>

/* How a client library treats an acknowledgement and a refusal. */
enum client_family {
    /* A needless refusal can make it duplicate or lose records. */
    FAMILY_FRAGILE,
    /* It repeats refused batches unchanged and in order. */
    FAMILY_ORDERLY,
    /* It may be librdkafka, which is orderly, but takes the acknowledgement of a batch for the
     * acknowledgement of all earlier batches. */
    FAMILY_CUMULATIVE,
};

struct sequence_facts {
    enum batch_standing standing;
    enum client_family family;
    bool is_outdated;       /* compaction may have removed the producer's last batches */
    bool follows_refusal;   /* this node has refused the batch before this batch */
    bool follows_wait;      /* that refusal may have been for lack of memory */
    bool follows_failover;  /* the batch before this batch may have gone to another leader */
    bool predates_failback; /* the connection is older than the seal of a failback (R6) */
    bool is_rewind;         /* no earlier batch awaits a retry (chronik/api/rewinds.h) */
    bool is_unanswered;     /* acks=0: the batch is neither acknowledged nor retried */
    bool from_zero;         /* sequences begin at 0 with each transaction */
    bool is_handing_over;   /* a successor may have batches that this log lacks */
    bool lacks_permit;      /* the coordinator has yet to confirm the batch's transaction */
    bool lacks_room;        /* the producer is new, and recent producers fill the memory */
};

enum sequence_verdict {
    SEQUENCE_APPEND,
    SEQUENCE_DUPLICATE, /* answer with the offsets of the original */
    SEQUENCE_VERIFY,    /* ask the transaction's coordinator, and judge the batch again */
    SEQUENCE_REWIND,    /* have the client retry from its oldest batch */
    SEQUENCE_WAIT,      /* have the client retry until there is memory */
    SEQUENCE_GAP,       /* answer OUT_OF_ORDER_SEQUENCE_NUMBER */
    SEQUENCE_REFUSE,    /* answer with standing_error() */
};

enum sequence_verdict sequence_judge(const struct sequence_facts *facts);

#endif
