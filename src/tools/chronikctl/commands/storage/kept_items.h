/* One list of deleted topics, removed records, offsets, logs and stray objects, from which the
 * `kept` commands choose. */
#ifndef CHRONIK_TOOLS_CHRONIKCTL_COMMANDS_STORAGE_KEPT_ITEMS_H
#define CHRONIK_TOOLS_CHRONIKCTL_COMMANDS_STORAGE_KEPT_ITEMS_H

#include "kept.h"

#define KEPT_OBJECTS_ID "bucket:strays" /* is no topic's name */

/* A deleted topic with all its logs, all kept records of a topic, a group's offsets, or a single
 * log. */
struct kept_item {
    const struct describe_strays_response_topic *deleted; /* or NULL */
    const struct reset_row *offsets;                      /* or NULL */
    bool is_series; /* the rows are all kept records of a topic */
    bool is_part;   /* the log belongs to a deleted topic or to a series */
    const struct stray_row *rows;
    size_t n_rows;
    struct text topic, id;
    bool is_chosen;
};

struct kept_list {
    struct kept_item *items; /* first the deleted topics */
    size_t n, n_deleted;
    bool has_objects, objects_are_chosen;
    bool has_changes; /* the cluster keeps records and offsets */
    struct stray_rows rows;
};

/* A restore by name takes only the items of the first rank that has any. */
enum kept_rank { RANK_UNIQUE, RANK_RECORDS, RANK_COPY, RANK_OFFSETS, RANK_ANY };

/* Returns false after reporting a failure; the list then has what the other nodes have sent. `node`
 * lists the deleted topics. */
bool kept_read(struct ctl *ctl, int32_t node, struct kept_list *list);

/* Asks the controller. With a node that has yet to see a deletion, a restore would take the topic's
 * logs for single logs. */
bool kept_read_current(struct ctl *ctl, struct kept_list *list);

/* The metadata remembers a deleted topic for longer than anything of it is kept. */
bool kept_item_exists(const struct kept_item *item);

/* A name of the command line. The id of a group with kept offsets is never a glob pattern. */
struct kept_name {
    const char *text;
    bool is_literal;
};

struct kept_name kept_name_of(const struct ctl *ctl, const struct kept_list *list,
                              const char *text);

bool kept_item_has_name(const struct ctl *ctl, const struct kept_item *item, struct kept_name name);
bool kept_item_has_records(const struct kept_item *item);

/* RANK_UNIQUE has the topics and logs without another copy, as far as the cluster knows. */
enum kept_rank kept_item_rank(const struct kept_item *item);

/* Chooses the items of that name, and returns false if there is none. */
bool kept_choose(const struct ctl *ctl, struct kept_list *list, const char *name,
                 enum kept_rank rank);

/* Chooses by the names of the command line, from the rank `first` on. Returns false after reporting
 * a name without an item. */
bool kept_choose_named(struct ctl *ctl, struct kept_list *list, enum kept_rank first);

/* Returns an empty queue with room for all rows of the list. */
struct restore_queue kept_new_queue(struct ctl *ctl, const struct kept_list *list);
void kept_enqueue(struct restore_queue *queue, const struct kept_item *item);

/* Adds a row of output for each chosen item, and returns the number of rows (kept_list.c). */
size_t kept_put_chosen(struct ctl *ctl, const struct kept_list *list);

#endif
