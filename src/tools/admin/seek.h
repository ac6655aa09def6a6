/* Positions in partitions: the offsets that a group is reset to, or that a log is trimmed to. */
#ifndef CHRONIK_TOOLS_ADMIN_SEEK_H
#define CHRONIK_TOOLS_ADMIN_SEEK_H

#include "groups.h"

enum seek_kind {
    SEEK_FIRST,
    SEEK_LAST,
    SEEK_TIME,   /* the first record since that time */
    SEEK_OFFSET, /* clamped to the log */
    SEEK_SHIFT,  /* relative to the current offset */
    SEEK_STAY,   /* the current offset, or the end */
};

struct seek_target {
    enum seek_kind kind;
    int64_t n; /* ms since 1970, offset, or distance */
};

struct seek_item {
    const struct topic *topic;
    int32_t partition;
    struct seek_target to;
    int64_t now;  /* -1: none */
    int64_t then; /* -1: unknown, as the partition has no leader */
};

struct seek {
    struct seek_item *items;
    size_t n;
};

struct seek_line {
    const struct topic *topic; /* NULL: the line is empty, or another group's */
    int32_t partition;
    struct seek_target to;
};

/* Reads a line of a plan of offsets (seek_file.c). NULL, or what is wrong with it. */
const char *seek_read_line(struct text line, const struct topics *topics, struct text group,
                           struct arena *arena, struct seek_line *ret_line);

/* A list of offsets is a word such as "orders:0=12,1=7,payments:0=3". */
struct seek_list {
    struct text rest;
    struct text topic; /* of the current item; null: the list has named none so far */
    int32_t partition;
    int64_t offset;
};

/* Moves to the next item. Returns false at the end, and with a non-null `rest` at an error. */
bool seek_next_offset(struct seek_list *list);

/* Appends an item to a list. `topic` is NULL if it is that of the previous item. */
void seek_put_offset(struct buf *list, const char *topic, int32_t partition, int64_t offset);

/* Allocates an item for each partition of the topics. */
void seek_init(struct admin *admin, struct seek *seek, const struct topics *topics);
void seek_add(struct seek *seek, const struct topic *topic, int32_t partition,
              struct seek_target to, int64_t now);

/* Sets `then` of each item. Items of kind SEEK_TIME must have the same time. */
void seek_resolve(struct admin *admin, const struct topics *topics, struct seek *seek);

/* Commits the offsets for a group without members. Returns false after reporting a failure. */
bool seek_commit(struct admin *admin, const struct group *group, const struct seek *seek);

/* Deletes a group's offsets of these partitions. Returns NULL after reporting a failure. */
const struct offset_delete_response *
seek_delete_offsets(struct admin *admin, const struct group *group, const struct seek *seek);

#endif
