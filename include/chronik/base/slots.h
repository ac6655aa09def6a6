/* The slots of a shared limit, such as connections, and which slot a newcomer may take.
 *
 * A slot that is in use is never displaced, and does not count against its principal. The principal
 * with the most idle slots gives way. So a busy principal also prevails over a leak that is spread
 * over many small principals. A newcomer's own idle slots count against it, and so do its *fresh*
 * slots, which are too young to tell a leak from work.
 *
 * Using a slot costs nothing here: the slots are reviewed only at the limit, a part at a time. */
#ifndef CHRONIK_BASE_SLOTS_H
#define CHRONIK_BASE_SLOTS_H

#include <chronik/base/diag.h>
#include <chronik/base/holders.h>

enum { SLOTS_IDLE_S = 10 }; /* longer than the intervals of heartbeats and automatic commits */

/* Embedded in the object that takes the slot. A zeroed entry has no slot. */
struct slot_entry {
    struct holder_entry held; /* in `all`; the members below are private */
    struct holder_entry unused;
    struct holders *table; /* of `unused`: `fresh`, `idle`, or NULL */
    struct list link;
    uint64_t taken_ns;
};

/* Returns when the slot was last used; UINT64_MAX while it is being used. */
typedef uint64_t slot_used_ns(const struct slot_entry *entry);

/* It owns no memory while no slot is taken. */
struct slots {
    struct holders all;
    struct holders fresh, idle; /* as of each slot's last review */
    uint64_t displaced_total;
    const char *noun; /* "connection" */
    slot_used_ns *used_ns;
    struct list entries; /* the next to be reviewed comes first */
    uint64_t review_ns;  /* no review begins before */
    struct diag_limit log_limit;
};

void slots_init(struct slots *slots, const char *noun, slot_used_ns *used_ns);

/* An unattributed slot (holders.h) is never displaced. slots_leave() is harmless without a slot. */
void slots_take(struct slots *slots, struct slot_entry *entry, struct text principal,
                uint64_t now_ns);
void slots_leave(struct slots *slots, struct slot_entry *entry);

/* Updates `fresh` and `idle` for a bounded number of slots. */
void slots_review(struct slots *slots, uint64_t now_ns);

/* Returns an idle slot of that principal, or NULL. */
struct slot_entry *slots_find_idle(struct slots *slots, struct text principal, uint64_t now_ns);

/* Returns the slot that the newcomer may take at the limit, or NULL. */
struct slot_entry *slots_find_victim(struct slots *slots, struct text newcomer, uint64_t now_ns);

/* Frees an idle slot, and counts and logs that. The caller then closes the slot's object. */
void slots_displace(struct slots *slots, struct slot_entry *victim, struct text newcomer,
                    uint64_t now_ns, struct diag *diag);

#endif
