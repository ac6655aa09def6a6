/* A search tree by key, and a heap by random priority. */
#include "treap.h"

#include <chronik/base/map.h>

void treap_init(struct treap *treap, uint64_t seed)
{
    *treap = (struct treap){ .seed = seed };
    list_init(&treap->order);
}

int treap_compare(const struct treap_key *a, const struct treap_key *b)
{
    int order = text_compare(a->name, b->name);
    if (order == 0) {
        order = (a->number > b->number) - (a->number < b->number);
    }
    return order != 0 ? order : (a->rank > b->rank) - (a->rank < b->rank);
}

/* Returns the side of `parent` on which the node belongs. */
static int treap_side(const struct treap_node *parent, const struct treap_node *node)
{
    int order = treap_compare(&node->key, &parent->key);
    return order != 0 ? order > 0 : node->serial > parent->serial;
}

/* Inserts the node as a leaf below `*link`, and rotates it up. `before` precedes that subtree. */
static void treap_insert_below(struct treap_node **link, struct treap_node *node,
                               struct list *before)
{
    struct treap_node *parent = *link;
    if (parent == NULL) {
        *link = node;
        list_insert_after(before, &node->order);
        return;
    }
    int side = treap_side(parent, node);
    treap_insert_below(&parent->child[side], node, side == 1 ? &parent->order : before);
    if (parent->child[side] == node && node->priority > parent->priority) {
        parent->child[side] = node->child[!side];
        node->child[!side] = parent;
        *link = node;
    }
}

void treap_insert(struct treap *treap, struct treap_node *node, struct treap_key key)
{
    *node = (struct treap_node){ .key = key, .serial = ++treap->last_serial };
    node->priority = hash_u64(treap->seed, node->serial);
    treap_insert_below(&treap->root, node, &treap->order);
    treap->n++;
}

void treap_remove(struct treap *treap, struct treap_node *node)
{
    struct treap_node **link = &treap->root;
    while (*link != node) {
        check(*link != NULL);
        link = &(*link)->child[treap_side(*link, node)];
    }
    while (node->child[0] != NULL && node->child[1] != NULL) {
        int side = node->child[1]->priority > node->child[0]->priority;
        *link = node->child[side];
        link = &(*link)->child[!side];
        node->child[side] = *link;
    }
    *link = node->child[node->child[0] == NULL];
    list_remove(&node->order);
    treap->n--;
}

struct treap_node *treap_seek(const struct treap *treap, struct treap_key key)
{
    struct treap_node *found = NULL, *node = treap->root;
    while (node != NULL) {
        bool is_below = treap_compare(&node->key, &key) < 0;
        if (!is_below) {
            found = node;
        }
        node = node->child[is_below];
    }
    return found;
}

static struct treap_node *treap_node_at(const struct treap *treap, struct list *link)
{
    return link != &treap->order ? container_of(link, struct treap_node, order) : NULL;
}

struct treap_node *treap_next(const struct treap *treap, const struct treap_node *node)
{
    return treap_node_at(treap, node != NULL ? node->order.next : treap->order.next);
}

struct treap_node *treap_previous(const struct treap *treap, const struct treap_node *node)
{
    return treap_node_at(treap, node != NULL ? node->order.prev : treap->order.prev);
}

static struct treap_node *treap_match(struct treap_node *node, struct text name, int64_t number)
{
    bool matches = node != NULL && node->key.number == number && text_equal(node->key.name, name);
    return matches ? node : NULL;
}

struct treap_node *treap_find(const struct treap *treap, struct text name, int64_t number)
{
    const struct treap_key first = { name, number, INT64_MIN };
    return treap_match(treap_seek(treap, first), name, number);
}

struct treap_node *treap_find_next(const struct treap *treap, const struct treap_node *node)
{
    return treap_match(treap_next(treap, node), node->key.name, node->key.number);
}
