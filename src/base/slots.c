/* The table of idle slots lags behind, so a slot is reviewed again before it is displaced. */
#include <chronik/base/slots.h>

#include <inttypes.h>

enum { SLOTS_REVIEW_MAX = 1024, SLOTS_REVIEW_NS = 20000000, SLOTS_SECOND_NS = 1000000000 };

void slots_init(struct slots *slots, const char *noun, slot_used_ns *used_ns)
{
    *slots = (struct slots){ .noun = noun, .used_ns = used_ns };
    list_init(&slots->entries);
}

static void slots_move(struct slot_entry *entry, struct holders *table)
{
    if (entry->table == table) {
        return;
    }
    if (entry->table != NULL) {
        holders_leave(entry->table, &entry->unused);
    }
    if (table != NULL) {
        holders_join(table, &entry->unused, entry->held.holder->principal);
    }
    entry->table = table;
}

void slots_take(struct slots *slots, struct slot_entry *entry, struct text principal,
                uint64_t now_ns)
{
    holders_join(&slots->all, &entry->held, principal);
    if (entry->held.holder != NULL) {
        entry->taken_ns = now_ns;
        list_push_back(&slots->entries, &entry->link);
        slots_move(entry, &slots->fresh);
    }
}

void slots_leave(struct slots *slots, struct slot_entry *entry)
{
    if (entry->held.holder != NULL) {
        slots_move(entry, NULL);
        list_remove(&entry->link);
        holders_leave(&slots->all, &entry->held);
    }
}

/* Returns true if the slot is idle. A leaked slot is used for a moment after it was taken, so the
 * slot stays fresh until it is idle, or has been used in the second half of the idle time. */
static bool slots_review_entry(struct slots *slots, struct slot_entry *entry, uint64_t now_ns)
{
    const uint64_t idle_ns = (uint64_t)SLOTS_IDLE_S * SLOTS_SECOND_NS;
    uint64_t used_ns = min_u64(max_u64(slots->used_ns(entry), entry->taken_ns), now_ns);
    bool is_idle = now_ns >= used_ns + idle_ns, is_fresh = used_ns < entry->taken_ns + idle_ns / 2;
    slots_move(entry, is_idle ? &slots->idle : is_fresh ? &slots->fresh : NULL);
    return is_idle;
}

void slots_review(struct slots *slots, uint64_t now_ns)
{
    if (now_ns < slots->review_ns) {
        return;
    }
    slots->review_ns = now_ns + SLOTS_REVIEW_NS;
    for (uint64_t n = min_u64(slots->all.total, SLOTS_REVIEW_MAX); n > 0; n--) {
        struct list *link = list_pop_front(&slots->entries);
        list_push_back(&slots->entries, link);
        slots_review_entry(slots, container_of(link, struct slot_entry, link), now_ns);
    }
}

/* `is_newcomer`: the slot belongs to the principal's victim instead of the principal. */
static struct slot_entry *slots_find(struct slots *slots, struct text principal, bool is_newcomer,
                                     uint64_t now_ns)
{
    slots_review(slots, now_ns);
    for (unsigned i = 0; i < SLOTS_REVIEW_MAX; i++) {
        struct holder *holder = holders_find(&slots->idle, principal);
        if (is_newcomer) {
            const struct holder *fresh = holders_find(&slots->fresh, principal);
            uint64_t n_own =
                (holder != NULL ? holder->amount : 0) + (fresh != NULL ? fresh->amount : 0);
            holder = holders_largest(&slots->idle);
            /* With a lead of one slot, two leaks would displace each other forever. */
            holder = holder != NULL && holder->amount >= n_own + 2 ? holder : NULL;
        }
        if (holder == NULL) {
            break;
        }
        struct slot_entry *entry =
            container_of(list_first(&holder->entries), struct slot_entry, unused.link);
        if (slots_review_entry(slots, entry, now_ns)) {
            return entry;
        }
    }
    return NULL;
}

struct slot_entry *slots_find_idle(struct slots *slots, struct text principal, uint64_t now_ns)
{
    return slots_find(slots, principal, false, now_ns);
}

struct slot_entry *slots_find_victim(struct slots *slots, struct text newcomer, uint64_t now_ns)
{
    bool is_attributed = holders_find(&slots->all, newcomer) != NULL ||
                         (newcomer.data != NULL && slots->all.n < HOLDERS_MAX);
    return is_attributed ? slots_find(slots, newcomer, true, now_ns) : NULL;
}

void slots_displace(struct slots *slots, struct slot_entry *victim, struct text newcomer,
                    uint64_t now_ns, struct diag *diag)
{
    uint32_t n_suppressed;
    check(victim->table == &slots->idle && slots->used_ns(victim) < now_ns);
    slots->displaced_total++;
    if (diag_allow(&slots->log_limit, now_ns, SLOTS_SECOND_NS, &n_suppressed)) {
        struct buf users = { 0 };
        diag_put_value(&users, victim->held.holder->principal);
        buf_printf(&users, " for=");
        diag_put_value(&users, newcomer);
        diag_warn(diag, DIAG_SERVER,
                  "an idle %s was displaced, because the limit is reached; look for a leak in the "
                  "user's programs, or raise the limit user=%.*s idle_count=%" PRIu64
                  " not_shown=%u",
                  slots->noun, (int)users.len, (char *)users.data, victim->unused.holder->amount,
                  n_suppressed);
        buf_release(&users);
    }
    slots_leave(slots, victim);
}
