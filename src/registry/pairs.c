/* A pair is assumed to fit while it is compared, which ends the recursion of cyclic types. A
 * mismatch holds whatever was assumed. It takes back all pairs that were accepted since its own
 * comparison began, because those may rest on the assumption. */
#include "pairs.h"

/* A level of a schema may take a pair each for a record, a union and a list. */
enum { PAIRS_DEPTH_MAX = 4 * FORMAT_DEPTH_MAX, PAIR_STEPS = 4 };

enum pair_state { PAIR_UNKNOWN, PAIR_FITS, PAIR_DIFFERS, PAIR_REPORTED };

struct pair {
    enum pair_state state;
    struct pair *older; /* in pairs.assumed */
};

bool pairs_fit(struct pairs *pairs, const void *reader, const void *writer)
{
    struct format_work *work = pairs->work;
    const void *key[] = { reader, writer };
    if (work->error.data != NULL || !format_spend(work, PAIR_STEPS)) {
        return false;
    }
    struct pair *pair = table_get(work, &pairs->known, TABLE_KEY(key));
    if (pair == NULL) {
        pair = arena_zalloc(work->arena, sizeof *pair);
        table_add(work, &pairs->known, TABLE_KEY(key), pair);
    }
    bool lacks_reason = pair->state == PAIR_DIFFERS && !pairs->is_trial;
    if (pair->state != PAIR_UNKNOWN && !lacks_reason) {
        return pair->state == PAIR_FITS;
    }
    if (pairs->depth == PAIRS_DEPTH_MAX) {
        return format_fail(work, "too large to compare: types refer to each other %d levels deep",
                           PAIRS_DEPTH_MAX);
    }

    *pair = (struct pair){ .state = PAIR_FITS, .older = pairs->assumed };
    pairs->assumed = pair;
    pairs->depth++;
    bool fits = pairs->compare(pairs, reader, writer) && !lacks_reason;
    pairs->depth--;
    if (fits) {
        return true;
    }
    for (; pairs->assumed != pair->older; pairs->assumed = pairs->assumed->older) {
        pairs->assumed->state = PAIR_UNKNOWN;
    }
    pair->state = pairs->is_trial ? PAIR_DIFFERS : PAIR_REPORTED;
    return false;
}

bool pairs_try(struct pairs *pairs, const void *reader, const void *writer)
{
    bool was_trial = pairs->is_trial;
    pairs->is_trial = true;
    bool fits = pairs_fit(pairs, reader, writer);
    pairs->is_trial = was_trial;
    return fits;
}

enum format_verdict pairs_verdict(struct pairs *pairs, const void *reader, const void *writer)
{
    bool fits = pairs_fit(pairs, reader, writer);
    if (pairs->work->error.data != NULL) {
        return FORMAT_UNDECIDED;
    }
    return fits ? FORMAT_COMPATIBLE : FORMAT_INCOMPATIBLE;
}
