/* Compares two graphs of types, pair by pair, and remembers the verdicts. */
#ifndef CHRONIK_SRC_REGISTRY_PAIRS_H
#define CHRONIK_SRC_REGISTRY_PAIRS_H

#include "table.h"

/* The caller sets the first two members, and zeroes the rest. */
struct pairs {
    struct format_work *work;
    /* Returns true if the reader's type accepts all data of the writer's. */
    bool (*compare)(struct pairs *pairs, const void *reader, const void *writer);

    struct table known;
    struct pair *assumed; /* pairs that fit so far, the newest first */
    unsigned depth;
    bool is_trial; /* a mismatch is not reported */
};

/* Compares the roots. */
enum format_verdict pairs_verdict(struct pairs *pairs, const void *reader, const void *writer);

/* For `compare`: parts that have to fit, and one of several alternatives. */
bool pairs_fit(struct pairs *pairs, const void *reader, const void *writer);
bool pairs_try(struct pairs *pairs, const void *reader, const void *writer);

/* Returns true if a mismatch that is found now should be described. */
static inline bool pairs_want_reason(const struct pairs *pairs)
{
    return !pairs->is_trial && pairs->work->n_reasons < FORMAT_REASONS_MAX &&
           pairs->work->error.data == NULL;
}

#endif
