/* A broker on a simulated machine: the product's own, from its command line to its end. */
#ifndef CHRONIK_TESTS_SIM_WORLD_NODE_H
#define CHRONIK_TESTS_SIM_WORLD_NODE_H

#include "machine.h"

#include <chronik/broker/broker.h>

enum { NODE_SETTINGS_MAX = 64, NODES_MAX = 7 };

struct watch;

struct node {
    struct machine machine;
    int32_t id;
    char *argv[2 * NODE_SETTINGS_MAX + 8];
    int argc;
    struct broker *broker; /* of the process; NULL: it does not run */
    struct options *options;
    struct process_log *log;
    int join_at;           /* where --join stands among the arguments; 0: it is a voter */
    bool unborn;           /* has yet to join: nobody starts it */
    bool away;             /* its operator has yet to start it again */
    bool accepts_loss;     /* --accept-loss, for one start */
    bool lost_metadata;    /* --accept-loss, until all its directories belong to the new metadata */
    bool joins_again;      /* the cluster may have forgotten that it joined: it needs the flag */
    bool had_old_disk;     /* a disk that the cluster had replaced has returned */
    unsigned lives;        /* starts */
    int exit_code;         /* of the last one that ended by itself */
    bool stopping;         /* asked to stop */
    bool ended;            /* by itself, and not started again */
    bool served;           /* the process has, at some time */
    uint64_t unwritten;    /* most bytes that only a journal had when the node last served */
    int16_t level;         /* highest that its release knows (meta/features.h) */
    uint64_t raft_entries; /* after so many a snapshot is taken, and so many are kept */
    uint64_t direct_bytes; /* appends from this size on are placed */
    unsigned n_drives, n_drives_max; /* in log.dirs; and with those that may be added */
    uint64_t tail_bytes;             /* chronik.tail.bytes */
    unsigned many;                   /* so many logs or files count as many; 0: as in the broker */
    unsigned journal_depth;          /* 0: tuned */
    uint64_t checkpoint_ns;          /* from a change to its checkpoint; 0: as in the broker */
    struct watch *watch;             /* NULL: none */
};

/* Its machine is named by the letter `cluster` and the id. `peers`: of --peers; NULL: alone. */
void node_init(struct node *node, char cluster, int32_t id, const char *peers,
               uint64_t drive_bytes);
void node_release(struct node *node);

/* Gives it that many log directories: /data, /disk1 and /disk2. */
void node_set_drives(struct node *node, unsigned n);

/* Draws one of them. */
const char *node_some_dir(const struct node *node);

/* It is none of the cluster yet: it joins these members when it is born. */
void node_joins(struct node *node, const char *members);

/* Adds --override KEY=VALUE. */
void node_set(struct node *node, const char *fmt, ...) __attribute__((format(printf, 2, 3)));

/* Starts the process; nothing happens when it runs. */
void node_start(struct node *node);

/* Runs a tool on a node that does not run, until it returns. */
void node_run_tool(struct node *node, void (*tool)(void *arg), void *arg);

/* SIGTERM. */
void node_stop(struct node *node);

/* SIGKILL, and a power cut. */
void node_kill(struct node *node);
void node_cut_power(struct node *node);

/* Says on the trace what it is doing (explain.c). */
void node_explain(const struct node *node);

static inline bool node_serves(const struct node *node)
{
    return node->broker != NULL && node->broker->state == BROKER_SERVING;
}

enum { NODE_CLIENT_PORT = 9092, NODE_PEER_PORT = 9093 };

#endif
