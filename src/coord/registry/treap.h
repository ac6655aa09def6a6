/* An ordered, intrusive index: a treap (Seidel and Aragon, 1996) whose nodes also form a list.
 * Insertion, removal and search take logarithmic time; equal keys stay in order of insertion. */
#ifndef CHRONIK_COORD_REGISTRY_TREAP_H
#define CHRONIK_COORD_REGISTRY_TREAP_H

#include <chronik/base/list.h>
#include <chronik/base/text.h>

/* Compared field by field. */
struct treap_key {
    struct text name; /* not null; lives as long as the node */
    int64_t number, rank;
};

struct treap_node {
    struct treap_key key;
    uint64_t serial, priority;
    struct treap_node *child[2];
    struct list order;
};

struct treap {
    struct treap_node *root;
    struct list order;
    size_t n;
    uint64_t seed, last_serial;
};

/* `seed` is random, since clients choose the keys. A treap owns no memory. */
void treap_init(struct treap *treap, uint64_t seed);

void treap_insert(struct treap *treap, struct treap_node *node, struct treap_key key);
void treap_remove(struct treap *treap, struct treap_node *node);

int treap_compare(const struct treap_key *a, const struct treap_key *b);

/* Returns the first node that is not below the key, or NULL. */
struct treap_node *treap_seek(const struct treap *treap, struct treap_key key);

/* Return a node's neighbour, or NULL. After NULL comes the first node, and before it the last. */
struct treap_node *treap_next(const struct treap *treap, const struct treap_node *node);
struct treap_node *treap_previous(const struct treap *treap, const struct treap_node *node);

/* Return the first node with that name and number, and the next such node; or NULL. */
struct treap_node *treap_find(const struct treap *treap, struct text name, int64_t number);
struct treap_node *treap_find_next(const struct treap *treap, const struct treap_node *node);

#define treap_each(it, treap, name, number)                                                        \
    for (struct treap_node *it = treap_find(treap, name, number); it != NULL;                      \
         it = treap_find_next(treap, it))

#endif
