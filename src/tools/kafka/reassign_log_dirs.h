/* The part of kafka-reassign-partitions.sh that moves replicas between the log directories of a
 * broker (KIP-113). Functions that return false have reported the reason. */
#ifndef CHRONIK_TOOLS_KAFKA_REASSIGN_LOG_DIRS_H
#define CHRONIK_TOOLS_KAFKA_REASSIGN_LOG_DIRS_H

#include "tool.h"

/* A replica for which the plan names a directory. */
struct dir_move {
    int32_t node;
    struct text topic;
    int32_t partition;
    struct text path;

    /* From dir_moves_describe(). */
    struct text current, future; /* the directories of its log and of its copy; null: none */
    int32_t n_dirs;              /* of the broker */
    bool has_path;               /* one of them is `path` */
};

struct dir_moves {
    struct dir_move *items;
    size_t n;
};

/* Sorts the moves, and asks their brokers where the replicas are. */
bool dir_moves_describe(struct kafka *k, struct dir_moves *moves);

/* After dir_moves_describe(): returns a replica's move, or NULL. */
struct dir_move *dir_moves_find(const struct dir_moves *moves, int32_t node, struct text topic,
                                int32_t partition);

/* Returns false if a broker lacks a directory that is named. */
bool dir_moves_check(struct kafka *k, const struct dir_moves *moves);

/* Sets the rate on the brokers that have moves; a negative one removes it. */
bool dir_moves_throttle(struct kafka *k, const struct dir_moves *moves, int64_t rate);

/* Waits up to --timeout for replicas that a reassignment has yet to bring to their broker. */
bool dir_moves_start(struct kafka *k, const struct dir_moves *moves);
bool dir_moves_cancel(struct kafka *k, const struct dir_moves *moves);

/* Prints the state of each move. Returns true if none is in progress. */
bool dir_moves_verify(struct kafka *k, const struct dir_moves *moves);

#endif
