/* The offsets that groups had before an administrator changed or deleted them. A tool restores them
 * with an ordinary commit, or with AlterShareGroupOffsets. */
#ifndef CHRONIK_COORD_KEPT_RESETS_H
#define CHRONIK_COORD_KEPT_RESETS_H

#include <chronik/coord/groups.h>
#include <chronik/coord/record.h>

/* A view, valid until the groups change. */
struct kept_reset {
    struct text group;
    int8_t cause;             /* enum reset_cause */
    int64_t kept_ms, ends_ms; /* wall clock times */
    int32_t n_offsets;
    bool is_share;
    struct bytes value; /* for kept_reset_decode() */
};

/* Returns true if a reset would be kept now. */
bool kept_resets_are_enabled(const struct groups *groups);

/* Appends the offsets that a group has before a change, with the present time. A change that
 * loses no offset is kept only as a further part of the previous change. Returns the reset's
 * `kept_ms`, or 0 if nothing is kept. */
int64_t kept_resets_put_value(struct groups *groups, struct text group_id,
                              struct kept_reset_value value, bool loses_offset);

/* Like groups_scan(), for the resets whose grace period has not ended. */
bool kept_resets_scan(const struct groups *groups, uint64_t *place,
                      void (*visit)(void *arg, const struct kept_reset *reset), void *arg);

/* The metadata texts of the result are views of the reset. */
void kept_reset_decode(const struct kept_reset *reset, struct arena *arena,
                       struct kept_reset_value *ret_value);

/* Forgets a reset, if it exists; the caller then waits with coord_wait(). */
enum kafka_error kept_resets_drop(struct groups *groups, struct text group_id, int64_t kept_ms);

#endif
