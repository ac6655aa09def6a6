/* One life of a cluster: what it is like, what is done to it, and whether it kept its promises. */
#ifndef CHRONIK_TESTS_SIM_LIFE_H
#define CHRONIK_TESTS_SIM_LIFE_H

#include "faults/overlaps.h"
#include "workload/offset_client.h"
#include "workload/deleter.h"
#include "workload/drainer.h"
#include "world/fiber.h"
#include "workload/groups.h"
#include "workload/legacy.h"
#include "world/network.h"
#include "workload/mover.h"
#include "world/node.h"
#include "workload/operator.h"
#include "workload/topic_churn.h"
#include "workload/queue.h"
#include "workload/rules.h"
#include "workload/schemas.h"
#include "workload/tiering.h"
#include "workload/txns.h"
#include "workload/upgrader.h"
#include "checkers/watch.h"
#include "workload/workload.h"

enum { LIFE_TOPICS_MAX = 4, LIFE_PRODUCERS_MAX = 60, LIFE_GROUPS_MAX = 2, LIFE_CHURN_MAX = 2 };

enum { LIFE_RESERVE_BYTES = 1 << 20 }; /* chronik.disk.reserve.bytes, and so the ballast */

/* With the smallest tail cache, each append waits until the segment files have the append before
 * it, and a slow disk takes almost no writes. */
enum { LIFE_LARGE_TAIL_BYTES = 8 << 20 };

/* The optional parts of a life. A seed draws a set of them, unless the options name the set. */
enum {
    WITH_DRIVES = 1 << 0,   /* several drives in each node */
    WITH_RULES = 1 << 1,    /* ACLs (rules.h) */
    WITH_QUEUE = 1 << 2,    /* a share group (queue.h) */
    WITH_BUCKET = 1 << 3,   /* tiered storage (tiering.h), which implies WITH_DRIVES */
    WITH_REGISTRY = 1 << 4, /* a schema registry (schemas.h) */
    WITH_MIRROR = 1 << 5,   /* two clusters (mirror/pair.h), which have no other feature */
    WITH_RACKS = 1 << 6,    /* racks of nodes and consumers, and leader racks */
};

/* Mean times between faults of nodes with several drives; 0: none. */
struct drives_plan {
    bool several;
    bool fills_up; /* one drive of a node gets full, and its others have room */
    uint64_t death_ns, hang_ns, unmount_ns;
    uint64_t move_ns; /* between moves of replicas to another drive */
    uint64_t fill_ns; /* between changes of how full a drive is */
    uint64_t add_ns;  /* between restarts with one more drive */
};

/* A fault of one node that stays until the cluster has got over it. */
enum lasting {
    LASTING_NONE,
    LASTING_FULL,
    LASTING_OFF,
    LASTING_HANG,
    LASTING_DEAD_DISK,
    LASTING_CUT_OFF, /* from here on, the kinds of faults/sickness.h */
    LASTING_CANNOT_DIAL,
    LASTING_BLOCKED_PORT,
    LASTING_BROKEN_LINK,
    LASTING_FILLS,
    LASTING_SLOW_DISK,
    LASTING_SLOW_PROCESSOR,
    LASTING_SLOW_LINK,
    LASTING_NO_DESCRIPTORS, /* from here on, only in pairs of faults */
    LASTING_LIMITED_DISK,
    LASTING_LIMITED_LINK,
    LASTING_KILLED,
    LASTING_ROLLING_RESTART, /* of all nodes that have no other fault */
    LASTING_COUNT,
};

/* The faults of faults/sickness.h that are in effect. */
struct sicknesses {
    enum lasting of[NODES_MAX];
    enum firewall firewall[NODES_MAX];
    unsigned restarted; /* the index of the node that a rolling restart stopped last */
    bool is_restarting; /* that node does not serve again yet */
    uint64_t restart_due_ns;
};

/* What a seed draws. */
struct life_plan {
    unsigned n_nodes, n_voters;      /* the others join in mid-life */
    uint64_t join_ns;                /* between moments when one does; 0: all are voters */
    unsigned n_topics, n_partitions; /* partitions of each */
    int16_t replication;
    char topic_configs[460]; /* "name=value name=value" */
    bool compact;            /* what topics do with old records */
    unsigned min_isr;        /* min.insync.replicas of topics */
    unsigned n_names; /* of records in each partition, if topics are tables; 0: they are not */
    bool tombstones_expire; /* and go within a second */
    unsigned n_producers;
    struct producer_habits producers[LIFE_PRODUCERS_MAX];
    bool lossy;              /* the operator asks for unclean elections */
    uint64_t move_ns;        /* between moves of replicas; 0: none */
    uint64_t drain_ns;       /* between new duties of brokers; 0: all are active */
    int replace_ms;          /* chronik.replica.replace.ms; 0: missing brokers are not replaced */
    int revote_ms;           /* chronik.voter.replace.ms */
    unsigned throttle_bytes; /* a second for replicas that catch up; 0: as fast as can be */
    uint64_t delete_ns;      /* between deletions of records; 0: none */
    unsigned n_churn;
    struct churn_plan churn[LIFE_CHURN_MAX];
    struct txns_plan txns;
    unsigned n_groups;
    struct group_habits groups[LIFE_GROUPS_MAX];
    unsigned coordinators;   /* partitions of __consumer_offsets */
    int first_delay_ms;      /* group.initial.rebalance.delay.ms */
    int consumer_session_ms; /* group.consumer.session.timeout.ms: four heartbeats */
    uint64_t chaos_ns;       /* of the safety phase */
    uint64_t liveness_ns;    /* within which everything must work again */
    uint64_t drive_bytes;
    bool has_little_memory;       /* requests and responses have to wait for memory */
    bool uneven;                  /* drives and journals differ in their sizes */
    unsigned chunk_bytes, chunks; /* of the journal */
    unsigned tail_bytes, fetch_bytes, direct_bytes;
    int lag_ms;     /* replica.lag.time.max.ms */
    int roll_ms;    /* log.roll.ms; 0: as it comes */
    int keys_bytes; /* log.cleaner.dedupe.buffer.size; 0: as ever */

    /* Mean time between faults of each kind; 0: none. */
    uint64_t kill_ns, power_ns, stop_ns, pause_ns, partition_ns, break_ns, clog_ns, jump_ns;
    uint64_t full_ns, files_ns, slow_ns, firewall_ns, late_ns, silence_ns;
    uint64_t rest_ns;     /* between moments when days go by */
    int wrong_clock;      /* the node whose wall clock is weeks off at times; -1: none */
    int check_ms;         /* log.retention.check.interval.ms; 0: as ever */
    unsigned all_at_once; /* percent of kills and power cuts that hit several or all nodes */
    unsigned relapse;     /* percent of those that a power cut follows soon after the start */
    uint64_t tend_ns;     /* between looks at nodes that have ended by themselves */
    int bad_drive;        /* the node whose drive has errors; -1: none */
    uint64_t write_error, sync_error, read_error; /* of it: once in so many; 0: never */
    uint64_t rot_ns, loss_ns; /* between bits that turn over there; between total losses */
    uint64_t scatter_ns;      /* between bits that turn over on any drive; 0: none */
    uint64_t restore_ns;      /* until a node will get an older copy of its directory; 0: never */
    bool legacy;              /* the first node has logs from another cluster (legacy.h) */
    struct legacy_records inherited; /* all nodes have these, instead */
    uint64_t book_ns;         /* between requests to groups without members; 0: there are none */
    uint64_t tune_ns;         /* between an operator's requests; 0: there is none */
    bool tunes_replicas;      /* he says how many must be in sync, too; nodes' files differ in it */
    bool grows;               /* moves change how many replicas a partition has */
    uint64_t forget_ns;       /* until all metadata is lost; 0: never */
    uint64_t accept_ns;       /* until an only copy is lost; 0: never */
    uint64_t outlive_ns;      /* until most voters are lost for good; 0: never */
    bool outlives_living;     /* they are only taken for lost */
    bool empty_first;         /* they start with empty disks before one that is left goes on */
    uint64_t lapse_ns;        /* between moments when one node comes back without raft/; 0: never */
    uint64_t replace_disk_ns; /* between moments when the bad drive is replaced; 0: never */
    uint64_t unmount_ns;      /* between moments when a disk is not mounted; 0: never */
    int16_t old_level;   /* that the nodes know at first; LEVEL_MAX: this release from the start */
    uint64_t upgrade_ns; /* between steps of its upgrade; 0: there is none */
    bool lacks_hiding;   /* the nodes know only the level before LEVEL_OF_HIDING at first */
    uint64_t rules_ns;   /* between changes of access rules; 0: there is no authorizer */
    bool has_racks, has_queue, has_registry;
    enum lasting lasting;
    enum lasting second_lasting; /* of another node, while the first node is sick */
    bool repairs;                /* an only copy is damaged at the end */
    struct drives_plan drives;
    struct tiering_plan tiering;
    uint64_t raft_entries; /* between snapshots of the metadata; 0: as ever */
};

/* A scripted life. Its plan and its faults are fixed, and the seed draws only the timing. */
struct scenario {
    const char *name;
    unsigned n_nodes, n_drives, n_partitions; /* 0 stands for 1 */
    int16_t replication;                      /* 0: on all nodes */
    const char *topic_configs;                /* may be NULL */
    bool has_bucket, has_large_tail, has_short_lag;
    const char *settings[2];                /* NAME=VALUE for all nodes; each may be NULL */
    void (*adjust)(struct life_plan *plan); /* may be NULL */
    void (*run)(struct life *life); /* once the topic t0 exists; the usual final checks follow */
};

struct life {
    uint64_t seed;
    const struct scenario *scenario; /* NULL: the seed draws the plan */
    struct life_plan plan;
    struct world world;
    struct network network;
    struct history history;
    struct node *nodes;
    struct node *rival; /* a second cluster of one node; NULL: there is none */
    struct watch *watch;
    struct machine *clients;
    struct client client;
    struct client guest; /* on a machine of its own, if there are access rules */
    struct rules *rules;
    struct queue *queue;     /* NULL: there is none */
    struct schemas *schemas; /* NULL: there is no registry */
    struct producer *producers[LIFE_PRODUCERS_MAX];
    struct consumer *consumer, *final;
    struct consumer *copies[NODES_MAX]; /* of tables; NULL: there are none */
    uint64_t n_cuts[NODES_MAX];         /* watch_cuts() when each of them began */
    struct subscribers *groups[LIFE_GROUPS_MAX];
    struct mover *mover;
    struct drainer *drainer;
    struct upgrader *upgrader;
    struct deleter *deleter;
    struct operator* operator;
    struct offset_client *offset_client;
    struct churn *churn[LIFE_CHURN_MAX];
    struct txns *txns; /* NULL: there are none */
    struct topic_maker *topics[LIFE_TOPICS_MAX];
    struct fault *faults; /* of the nemesis */
    uint64_t n_faults;
    struct overlaps overlaps;
    struct node *victim; /* of the lasting fault, */
    uint64_t struck_ns;  /* and since when */
    struct sicknesses sicknesses;
    const struct node *silent; /* NULL: strike_silence() has cut off no node */

    bool rests;          /* days go by as soon as producers are ready */
    bool has_own_strays; /* a script has set committed records aside */
    bool forgets;        /* all metadata is lost, or will be soon */
    bool unmounts;       /* the disk of a node is not mounted */
    uint64_t lost_vote;  /* Raft id of the last replica that was lost; 0: none was */
    bool restores;       /* a node gets, or has got, an older copy of its directory */
    bool healed;         /* nothing goes wrong any more */
};

struct life_result {
    bool ok, skipped;
    bool excused[EXEMPT_COUNT];
    struct overlaps overlaps;
    char why[512];
    uint64_t hash, events, acknowledged, reads, faults;
    uint64_t virtual_ns;
};

struct life_options {
    bool verbose;     /* the trace goes to stderr */
    bool detail;      /* and more than that */
    bool hashes;      /* its hash says whether another run was the same */
    bool trace;       /* print the end of the trace when it fails */
    const char *with; /* the features, as for features_parse(); NULL: the seed draws them */
    const char *only; /* skip lives that are not of this kind; NULL: none */
    const struct scenario *scenario; /* replaces `with` and `only`; may be NULL */
};

void life_run(uint64_t seed, const struct life_options *options, struct life_result *ret_result);

/* Makes the plan's nodes and their watch; `cluster` is as for node_init(). */
void life_add_nodes(struct life *life, char cluster);

/* Returns 1 if the plan is of the kind with that name, 0 if not, and -1 for an unknown name. */
int plan_is_of_kind(const struct life_plan *plan, const char *name);

/* Runs until `done`, and starts nodes that have ended; fails the life if that takes too long. */
bool run_until(struct life *life, bool (*done)(struct life *life), uint64_t limit_ns,
               const char *what);

/* Parses names such as "drives,queue", or "none". Returns false for an unknown name. */
bool features_parse(const char *names, unsigned *ret_features);
unsigned features_draw(uint64_t seed);

/* Draws a plan that suits the features (swarm_features.c), from the parts below. */
void plan_draw(struct life_plan *plan, unsigned features);

/* Returns true if the cluster has the newest level throughout, and no fault may lose its state. */
bool plan_keeps_state(const struct life_plan *plan);

/* Returns true if no replica can commit a record alone. */
bool plan_has_second_copy(const struct life_plan *plan);

/* Returns true if the bad drive loses or corrupts what it has stored. */
static inline bool plan_harms_bad_drive(const struct life_plan *plan)
{
    return plan->rot_ns + plan->loss_ns + plan->replace_disk_ns > 0;
}

static inline bool plan_has_slow_disk(const struct life_plan *plan)
{
    return plan->lasting == LASTING_SLOW_DISK || plan->second_lasting == LASTING_SLOW_DISK;
}

/* The plan of a scripted life, and the settings that follow plan_apply() (scripted/plan.c). */
void scenario_plan(const struct scenario *scenario, struct life_plan *plan);
void scenario_apply(struct life *life);

void plan_draw_common(struct life_plan *plan);  /* swarm.c */
void plan_draw_network(struct life_plan *plan); /* nemesis_network.c */
void plan_draw_rare(struct life_plan *plan);    /* swarm_rare.c */
void plan_draw_drives(struct life_plan *plan);  /* drive_faults.c */
void plan_apply_drives(const struct life_plan *plan, struct node *node);
void plan_describe(const struct life_plan *plan, struct buf *to);
void plan_apply(const struct life_plan *plan, struct life *life);

/* Faults at random moments, until the end of the safety phase (nemesis.c). */
void nemesis_start(struct life *life);
void nemesis_stop(struct life *life);

#endif
