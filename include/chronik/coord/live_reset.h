/* The reset of a group whose consumers are running. docs/develop/groups.md has its limits. */
#ifndef CHRONIK_COORD_LIVE_RESET_H
#define CHRONIK_COORD_LIVE_RESET_H

#include <chronik/coord/groups.h>

enum { LIVE_RESET_MAX = 400 }; /* partitions, because a reset takes one turn */

struct live_reset {
    struct group_commit commit; /* needs its group, client, user, offsets and errors */
    const bool *may_rewind;     /* for each offset; false: the group must not have passed it */
    bool only_validates;

    /* Out. */
    const char *refusal; /* static; NULL: the error needs no explanation */
    int32_t n_members, guard_ms;
    int64_t kept_ms; /* as in struct kept_reset; 0: no offsets were kept */
};

/* Removes all members, which join again, and appends the offsets. The caller then waits with
 * coord_wait(). After an error no offset has changed, but members may have been removed. */
enum kafka_error groups_reset_live(struct groups *groups, struct live_reset *reset);

/* Returns true if an offset of the group may have the guard of a live reset. */
bool groups_is_guarded(const struct groups *groups, struct text group_id);

/* Records that a consumer is about to get this offset. The caller waits with coord_wait() before
 * its reply, and must not reply with the offset after an error. */
enum kafka_error groups_note_fetch(struct groups *groups, struct text group_id, struct text topic,
                                   int32_t partition);

/* Records that the library of a classic member has the trait `drops_positions`. */
void groups_note_library(struct groups *groups, struct text group_id, struct text member_id);

#endif
