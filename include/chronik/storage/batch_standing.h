/* How a batch relates to what a log knows of the batch's producer. */
#ifndef CHRONIK_STORAGE_BATCH_STANDING_H
#define CHRONIK_STORAGE_BATCH_STANDING_H

#include <chronik/wire/records.h>

enum batch_standing {
    STANDING_NEXT,      /* it continues the producer's sequence, or has no producer */
    STANDING_DUPLICATE, /* it is one of the producer's last five batches */

    /* The log does not know the producer. */
    STANDING_FIRST,   /* the sequence is 0, or the batch has no sequence */
    STANDING_RESUMED, /* the producer was forgotten when this batch was its next batch */
    STANDING_UNKNOWN, /* any other sequence */

    STANDING_AHEAD,           /* earlier batches are missing */
    STANDING_BEHIND,          /* its sequence has been used, but it is no known duplicate */
    STANDING_OLD_EPOCH,       /* the producer has a higher epoch */
    STANDING_OLD_COORDINATOR, /* a marker with a coordinator epoch below the last marker's */
    STANDING_OUTSIDE_TXN,     /* it is not transactional, but a transaction is open */
    STANDING_AWAITS_MARKER,   /* the producer's open transaction began in a deleted topic */
    STANDING_COUNT,
};

static inline bool standing_is_stranger(enum batch_standing standing)
{
    return standing >= STANDING_FIRST && standing <= STANDING_UNKNOWN;
}

/* Returns the error that the standing alone implies, or KAFKA_NONE. */
enum kafka_error standing_error(enum batch_standing standing);

#endif
