/* Log messages about a full disk: one when appends are first refused, rare reminders, and one when
 * there is space again. */
#ifndef CHRONIK_REPLICA_FULL_DISK_H
#define CHRONIK_REPLICA_FULL_DISK_H

#include <chronik/io/timer.h>

struct replicas;
struct store;

struct full_disk {
    struct timer timer;
    struct store *store; /* the store that the messages are about */
    bool refused;        /* an append was refused since the last check */
    uint64_t logged_ns;
};

void full_disk_init(struct replicas *r);
void full_disk_stop(struct replicas *r);

/* The store has refused an append, or may take one again. */
void full_disk_changed(struct replicas *r);

/* Returns true while appends are refused for lack of space. */
bool disk_is_full(const struct replicas *r);

#endif
