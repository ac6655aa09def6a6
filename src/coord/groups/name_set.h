/* Subscriptions by topic name. Most members of a group name the same topics, so equal sets are
 * stored once, and each name once for all sets. */
#ifndef CHRONIK_SRC_COORD_GROUPS_NAME_SET_H
#define CHRONIK_SRC_COORD_GROUPS_NAME_SET_H

#include "internal.h"

/* The sets of one group, which pays for them. */
struct name_sets {
    struct group *group;
    struct map sets;  /* struct name_set, by content */
    struct map names; /* of the topics in those sets: subscribed_name() */
    size_t bytes;
    bool may_lag;        /* set by the owner: `names` may follow large sets over some turns */
    struct list pending; /* struct name_set, with names yet to share or to give back */
    struct loop_task work;
};

/* Topic names, sorted and distinct. They never change, but their addresses may, between turns. */
struct name_set {
    struct map_node node;
    struct name_sets *owner;
    size_t refs, n;
    size_t n_shared; /* the first names are shared; the others point into `copies` */
    char *copies;
    size_t copied_bytes;
    struct list link;
    struct text names[];
};

void name_sets_init(struct name_sets *sets, struct group *group);
void name_sets_release(struct name_sets *sets); /* after the last reference has gone */

/* Returns true if some set has the name. */
bool name_sets_have(const struct name_sets *sets, struct text name);

/* The name of a node of `names`. */
struct text subscribed_name(const struct map_node *node);

/* The set of these names, which are sorted and distinct; NULL: there is none. */
struct name_set *name_set_find(const struct name_sets *sets, const struct text *names, size_t n);

/* A reference to the set of these names, which are in any order. */
struct name_set *name_set_get(struct name_sets *sets, const struct text *names, size_t n);
struct name_set *name_set_ref(struct name_set *set); /* may be NULL */
void name_set_unref(struct name_set *set);           /* may be NULL */

bool name_set_has(const struct name_set *set, struct text name); /* NULL is empty */

/* The most memory that one name adds to a set. */
size_t topic_name_cost(struct text name);

#endif
