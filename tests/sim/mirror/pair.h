/* A life of two clusters, east and west, which mirror one topic and hand it to each other
 * (docs/develop/simulator.md).
 *
 * The topic is at *home* where producers write, and the other site is its *standby*. An *era* ends
 * with each handover: east is the home of the even ones. */
#ifndef CHRONIK_TESTS_SIM_MIRROR_PAIR_H
#define CHRONIK_TESTS_SIM_MIRROR_PAIR_H

#include <chronik/meta/mirror.h>

#include "../life.h"

#define PAIR_TOPIC  "t"
#define PAIR_GROUP  "g"
#define PAIR_MIRROR "other"

enum { PAIR_PARTITIONS_MAX = 3, PAIR_WRITERS_MAX = 3, PAIR_HANDOVERS_MAX = 3 };

enum pair_kind {
    PAIR_PLAIN,
    PAIR_COMPACTED,
    PAIR_EXPIRING, /* retention takes about a second */
    PAIR_UNCLEAN,  /* elections lose records on both sites; no transactions or groups */
    PAIR_GARBLED,  /* east's responses to west have wrong bytes, so west's logs are not checked */
};

enum handover {
    HANDOVER_PROMOTE,
    HANDOVER_SWITCH, /* a promotion after the start of the opposite mirror */
    HANDOVER_FAILOVER,
};

struct pair_plan {
    enum pair_kind kind;
    int32_t n_partitions;
    unsigned n_writers, n_handovers;
    enum handover handovers[PAIR_HANDOVERS_MAX];
    bool ends_mirrored; /* a failback follows the last handover too */
    bool has_group;
    bool has_fence;      /* in the last promotion; access rules are mirrored */
    bool limits_network; /* west may at first connect to one node of east only */
    bool is_throttled;   /* and records are large, so that responses are full */
    int delete_retention_ms;
    unsigned ambush; /* percent of the operator's orders during which a node goes down */
};

struct site {
    struct pair *pair;
    struct site *other;
    const char *name;
    struct life life; /* its nodes, their faults and their watch */
    struct ledger *ledgers[PAIR_PARTITIONS_MAX];
    uint64_t image_index; /* the highest that site_topic() has used */
};

struct pair {
    struct pair_plan plan;
    struct site sites[2];
    struct machine *clients;
    struct list scripts;

    /* The operator tells clients where to work, and they follow in their own time. */
    unsigned era, writers_era, group_era;
    bool writers_stop;
    struct pair_writer *writers[PAIR_WRITERS_MAX];
    struct pair_group *group;
    uint32_t n_values; /* that writers have used */

    /* Records of an era, and of those before it, are lost from these offsets on. */
    int64_t lost_from[PAIR_HANDOVERS_MAX][PAIR_PARTITIONS_MAX];
    uint64_t n_acknowledged, n_reads;
    bool is_over;
};

/* Runs the life in the world of `life`, and leaves its counts there. */
void pair_live(struct life *life);

static inline struct site *pair_home(struct pair *pair, unsigned era)
{
    return &pair->sites[era % 2];
}

/* Returns the topic in the newest metadata; NULL if it has none, or no node that serves has it. */
const struct image_topic *site_topic(struct site *site);

/* Returns the partition's leader as a random node knows it, or else that node; from 0 on. */
unsigned site_leader(const struct site *site, int32_t partition);

/* ---- pair_faults.c ----------------------------------------------------------------------------*/

struct script;

void pair_draw_faults(struct life_plan *plan);

/* The nemeses of both sites begin after a while, and end after their `chaos_ns`. */
void pair_schedule_faults(struct pair *pair);
void pair_heal(struct pair *pair);

/* A leader, or some other node, goes down within moments. */
void site_ambush(struct site *site);

/* All nodes lose their power, or the connection to the other site, for a while. */
void site_cut_power(struct site *site);
void site_cut_link(struct site *site, uint64_t ns);

/* Garbles that share of its responses to the other site, whose nodes are no longer watched. */
void site_garble(const struct site *site, unsigned percent);

/* Has a replica elected that lacks committed records, unless other faults interfere. */
void site_lose_records(struct script *s, struct site *site);

/* Sets chronik.mirror.networks as the plan's `limits_network` says, or restarts without it. */
void site_limit_network(struct site *site);
void site_open_network(struct site *site);

/* ---- the clients ------------------------------------------------------------------------------*/

void pair_operator_run(struct script *s);

/* Idempotent and transactional producers. */
void pair_writers_start(struct pair *pair);
bool pair_writers_have_moved(const struct pair *pair);   /* to `writers_era`, or have stopped */
bool pair_writers_have_written(const struct pair *pair); /* each of them, in that era */
void pair_writers_judge(struct pair *pair);

/* A group that commits offsets. */
void pair_group_start(struct pair *pair);
bool pair_group_has_moved(const struct pair *pair);

/* Reads each replica of a site that has come to rest, and compares it with the ledger. */
void pair_read_replicas(struct script *s, struct site *site);

#endif
