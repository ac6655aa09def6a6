/* The queue of a store's repairs (repairs.c). */
#ifndef CHRONIK_SRC_STORAGE_REPAIR_REPAIRS_H
#define CHRONIK_SRC_STORAGE_REPAIR_REPAIRS_H

struct store;

/* Advances the first repair; fails it if the store takes no changes. */
void repairs_work(struct store *store);

#endif
