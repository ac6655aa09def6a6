/* What the watch remembers, and what its files share. */
#ifndef CHRONIK_TESTS_SIM_CHECKERS_WATCH_INTERNAL_H
#define CHRONIK_TESTS_SIM_CHECKERS_WATCH_INTERNAL_H

#include "schema_model.h"
#include "watch.h"

#include <chronik/meta/hidden.h>
#include <chronik/meta/image.h>

struct seen_batch {
    int64_t base, last; /* offsets */
    int32_t epoch;
    uint32_t crc;
    int64_t timestamp; /* the largest, ms */
    int64_t producer;  /* -1: none */
    int32_t sequence;
};

struct batch_list {
    struct seen_batch *items; /* by offset */
    size_t n, cap;
};

struct known_batch {
    struct map_node node;
    struct seen_batch batch;
    int32_t first_value; /* in the history; -1: none */
};

/* What rules deny the guest of a partition on one node (watch_rules.c). */
enum denied { DENIED_READ, DENIED_WRITE, DENIED_DESCRIBE, DENIED_COUNT };

struct denial {
    uint64_t since_ns[DENIED_COUNT]; /* 0: it is allowed */
    int64_t end;                     /* of the log there, when it was denied to read */
};

/* One replica of a partition, dead or alive. */
struct replica_seen {
    struct batch_list mirror;
    int64_t end, durable_end; /* as last seen */
    int64_t local_start;      /* likewise; the mirror keeps batches below it */
    int64_t skips_to;         /* the end of the remote range while it skips there; else 0 */
    int64_t cut_short; /* offsets below `end` that a truncation within a batch has yet to remove */
    int64_t gap_start, gap_end; /* offsets without a batch, below its last truncation */
    int64_t high_watermark;     /* while it leads */
    int64_t start;              /* durable log start, as last seen */
    int32_t leads_epoch;        /* -1: it does not */
    /* Its start when the bucket had nothing. A deletion that no later leader knows of may have
     * raised it, and is undone when the bucket gets those records. */
    int64_t own_start;
    int64_t own_deleted; /* the deletion that clients had been confirmed by then */
    const struct store *known_store;
    int64_t known_start, known_end; /* as comparable_from() saw them last */
    bool was_full;                  /* its disk was full, so its local start may lack a snapshot */
    int64_t displacing_end;         /* since then, the result of full_windows_end() */
    int64_t producers_end;          /* where its producers were last looked at, */
    uint64_t producers_cuts;        /* and how often the log had been cut by then */
    int64_t coordinator_end;        /* where the coordinator in it was last looked at, */
    int32_t coordinator_epoch;      /* in which epoch */
    bool alive;                     /* seen in this life of its process */
    bool had_log;                   /* in any life: its node knows the topic */
    int32_t sound_from;             /* in older partition epochs its membership means nothing */
    bool forgiven;                  /* its log is known to be damaged, or was lost */
    bool is_damaged;                /* its broker has found damage */
    int64_t forgiven_end;           /* the highest durable end before the damage or loss */
    int64_t highest_end, highest_watermark; /* durable end and high watermark, at any time */
    bool was_removed; /* by a reassignment, and has not been in the ISR since */
    /* The leader epochs of its unclean elections whose losses are not known yet; 0: none. */
    int32_t elected_first, elected_last;
    bool rotten;           /* a bit has flipped in its files */
    unsigned mounts;       /* of its log and of a copy that is being made: a bit for each */
    size_t lost_epochs;    /* what it had as the leader of one of the first epochs was damaged */
    struct uuid directory; /* of its log, as last seen */
    struct denial denial;
};

struct watched {
    struct uuid topic;
    int32_t index;
    char *name;
    unsigned key; /* in the history; UINT_MAX: none */
    struct {
        int32_t epoch, leader_epoch; /* of the newest state on any node */
        unsigned candidates;         /* its ISR and eligible replicas: a bit for each broker id */
        bool is_recovering;
    } election;
    int32_t unclean_epoch;     /* leaders of lower epochs were deposed by an unclean election */
    struct batch_list dropped; /* by unclean elections, in any order */
    int64_t compacted_end;     /* no replica has compacted records from here on */
    int64_t undone_end;        /* a replica had deleted the records below this offset (rule T9) */
    int64_t rested_ms, rested_end; /* the highest log end when days last went by */
    struct replica_seen replicas[NODES_MAX];
    struct map contents;                /* struct known_batch, by offset and epoch */
    struct map producers, coordinators; /* struct known_state, by the log's last batch */
    int64_t given_up, given_up_end;     /* offsets that a repair has taken out */
    struct batch_list committed;
    int64_t deleted;       /* by retention, anywhere: below */
    int64_t committed_end; /* of any leader; */
    int64_t *committed_in; /* as far as the leader of each epoch came, */
    int64_t *deleted_in;   /* and below which it said that everything is deleted */
    int32_t committed_by;  /* node */
    int32_t image_epoch;   /* partition epoch of the newest image on any node, */
    int32_t isr[NODES_MAX];
    unsigned n_isr;      /* and the in-sync set there */
    int32_t moves_epoch; /* the same for the replicas; -1: not known */
    bool has_replica[NODES_MAX];
    int32_t leaves;   /* a replica that a move is to take away; -1: there is none */
    int32_t *leaders; /* node that leads each epoch; -1: none was seen */
    size_t n_leaders, cap_leaders, cap_ends, cap_starts;

    struct image_hidden hidden; /* the newest on any node */
    int64_t visible_start;      /* of the newest leader, as last seen */

    char *prefix;              /* of its objects; NULL: it was never tiered */
    struct image_remote range; /* the newest on any node, */
    struct stored **named;     /* and the objects that it names */
    size_t n_named, cap_named;
    struct {
        int64_t offset, leader_end; /* the highest ones, when local starts have risen */
        size_t n_leaders;
        bool is_inexact;
    } seed;
    uint64_t purged_ns;
    bool is_compacted, was_off;
    bool is_purged;     /* its topic is deleted, and its objects may go */
    int64_t settle_end; /* the visible end when the bucket began to settle; 0: not yet */
};

/* One Raft replica in this life of its process. */
struct raft_seen {
    uint64_t applied, committed;
    uint32_t history; /* its metadata are of; 0: the first one, or not known */
    bool is_certain;  /* its image is of that history */
    bool is_used;     /* the node has voted or served with its image */
};

/* What was seen of the metadata in one history: each recovery of the voters begins another one
 * (chronik/meta/unsafe_recovery.h). */
struct raft_history {
    uint32_t number;         /* the upper half of its terms */
    int32_t *leader_of_term; /* by the lower half; 0: none was seen */
    size_t n_terms, cap_terms;
    uint64_t *term_of_index; /* 0: not known */
    uint64_t *hash_of_index; /* of the image; 0: not known */
    size_t n_indexes, cap_terms_of, cap_hashes;
};

struct fencings {
    struct fencing_seen {
        uint64_t start_ns, end_ns; /* UINT64_MAX: the node is still fenced */
    } * items;
    size_t n, cap;
};

struct watch {
    struct node *nodes;
    unsigned n_nodes;
    struct watched **partitions;
    size_t n_partitions, cap_partitions;
    struct history *history;
    bool allows_loss;
    uint64_t n_cuts[NODES_MAX];
    bool thins_tables, thins_aborted, thins_offsets; /* compaction takes records out of batches */
    bool only_retention;                             /* deletes records */
    struct guest *guest;                             /* NULL: nobody is denied anything */
    struct schema_model *schemas;                    /* NULL: there is no registry */

    void (*observe)(void *arg, const struct partition *p); /* NULL: there are no mirrors */
    void *observer;

    uint64_t delete_delay_ns; /* chronik.remote.delete.delay.ms; 0: there is no bucket */
    struct raft_seen raft[NODES_MAX];
    struct raft_history *histories;
    size_t n_histories, cap_histories;
    uint32_t newest;  /* history that any node was in */
    char cluster[64]; /* "": there is no other */

    struct fencings fencings[NODES_MAX];
    uint64_t fencings_index; /* of the newest image that any node has applied */
};

/* Others begin a cluster of their own, which is not watched. */
static inline bool watch_knows_cluster(const struct watch *watch, const struct node *node)
{
    const struct meta *meta = node->broker != NULL ? node->broker->meta : NULL;
    return watch->cluster[0] == '\0' ||
           (meta != NULL && strcmp(image_cluster_id(meta_image(meta)), watch->cluster) == 0);
}

/* Has the node heard of the newest history? What it says of partitions counts only then. */
static inline bool watch_is_of_newest(const struct watch *watch, const struct node *node)
{
    return watch->raft[node->id - 1].history == watch->newest;
}

/* NULL: the partition is not in the history. */
static inline struct history_key *watch_key(const struct watch *watch, const struct watched *w)
{
    return w->key < watch->history->n_keys ? &watch->history->keys[w->key] : NULL;
}

/* watch_logs.c */
size_t batch_list_find(const struct batch_list *list, int64_t offset);
void batch_list_add(struct batch_list *list, const struct seen_batch *b);
int64_t batch_list_end(const struct batch_list *list);
const struct known_batch *watch_find_content(const struct watched *w, int64_t base, int32_t epoch);
bool watch_is_thinned(const struct watch *watch, const struct log *log);
void watch_check_retention(const struct watch *watch, struct watched *w, const struct node *node,
                           const struct partition *p);
void watch_check_deletion(const struct watch *watch, const struct watched *w,
                          const struct node *node, const struct partition *p);
void watch_follow_failed_log(const struct node *node, const struct watched *w,
                             struct replica_seen *r, const struct partition *p);
void watch_follow_log(struct watch *watch, const struct node *node, struct watched *w,
                      struct replica_seen *r, const struct partition *p);

/* watch_leaders.c */
struct replica_seen *watch_replica_of(struct watch *watch, struct watched *w, int32_t broker);
void watch_follow_role(struct watch *watch, struct watched *w, const struct node *node,
                       struct replica_seen *r, const struct partition *p);

/* watch_hidden.c */
void watch_hidden(struct watch *watch, struct watched *w, const struct node *node,
                  const struct replica_seen *r, const struct partition *p);
void watch_forget_hidden(struct watch *watch, struct watched *w);

/* watch_image.c */
void watch_check_new_state(struct watch *watch, struct watched *w, const struct node *node);
int64_t watch_kept_end(const struct watch *watch, const struct watched *w, unsigned node);
void watch_follow_moves(const struct watch *watch, struct watched *w, const struct node *node);

/* late.c */
void watch_follow_fencings(struct watch *watch, const struct node *node);

/* watch_losses.c */
void watch_recovered_damage(struct watch *watch, const struct node *node);
void watch_unclean_election(struct watch *watch, struct watched *w, const struct node *node);
void watch_unclean_leader(struct watch *watch, struct watched *w, struct replica_seen *r,
                          const struct partition *p);
void watch_deposed_leader(struct watch *watch, struct watched *w, struct replica_seen *r,
                          const struct partition *p);
void watch_add_loss(struct watch *watch, struct watched *w, struct loss loss);
void watch_note_damage(struct replica_seen *r);
void watch_forgive_replica(struct replica_seen *r);
void watch_commit_batch(struct watch *watch, struct watched *w, const struct seen_batch *b);
void watch_dropped_are_kept(const struct watch *watch, const struct watched *w);

/* Returns true if the replica is excused for lacking the committed offsets [first, end). */
bool watch_may_lack(const struct watched *w, const struct replica_seen *r, int64_t first,
                    int64_t end);

/* Returns true if a repair has replaced the batch with an empty one. */
bool watch_is_given_up(const struct watched *w, const struct seen_batch *b);

/* Of all running nodes; NULL: none runs. */
const struct image *watch_newest_image(const struct watch *watch);

void watch_forget_states(struct watch *watch);
void watch_raft_turn(struct watch *watch, struct node *node);
void watch_rules_turn(struct watch *watch, const struct node *node);  /* its image has changed */
void watch_remote_turn(struct watch *watch, const struct node *node); /* likewise */
/* Returns true for a replica that may have been away while tiering was off (rule T6). */
bool watch_may_begin_at(const struct watch *watch, const struct watched *w, const struct node *node,
                        int64_t start);
/* Returns true if a segment of the newest range covers the offset. */
bool watch_range_lists(const struct watched *w, int64_t offset);
void watch_remote_replica(const struct watch *watch, struct watched *w, const struct node *node,
                          const struct partition *p);
void watch_producers(struct watched *w, const struct node *node, struct replica_seen *r,
                     const struct log *log, bool is_thinned);
void watch_coordinator(struct watched *w, const struct node *node, struct replica_seen *r,
                       const struct partition *p);

#endif
