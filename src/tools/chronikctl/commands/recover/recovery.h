/* What chronikctl recover has found: problems, the copies of the affected partitions, and plans.
 *
 * A plan is one action with a step for each subject. chronikctl can apply some actions; the others
 * are work for the operator. A plan's id is a digest of its steps and losses. To apply a plan, the
 * command examines everything again and looks for the same id, so consent never covers other
 * facts. */
#ifndef CHRONIK_TOOLS_CHRONIKCTL_COMMANDS_RECOVER_RECOVERY_H
#define CHRONIK_TOOLS_CHRONIKCTL_COMMANDS_RECOVER_RECOVERY_H

#include "tools/chronikctl/commands/cluster/status.h"

#include <chronik/base/json.h>

/* In the order of preference. */
enum action {
    ACTION_NONE,
#define ACTION(key, ...) ACTION_##key,
#include "actions.def"
#undef ACTION
    ACTION_COUNT
};

struct recovery_step {
    struct finding finding;
    struct text proof; /* further facts that the plan's id covers; may be null */
    const void *data;  /* for the action's `apply` */
};

struct action_def {
    const char *id;
    bool gives_up;
    void (*apply)(struct ctl *ctl, const struct recovery_step *step); /* NULL: the operator acts */
    const char *text;
};

extern const struct action_def action_defs[ACTION_COUNT];

/* The plans of each problem, from chronik/base/problems.def. */
extern const struct problem_actions {
    enum action safe, giving_up;
} problem_actions[PROBLEM_COUNT];

struct recovery_loss {
    struct text topic;  /* null: `what` says it all */
    int32_t partition;  /* -1: all */
    int64_t first, end; /* offsets; -1: from the start, or to the end */
    struct text what;
};

struct recovery_plan {
    enum action action;
    struct text id;       /* null: the operator acts */
    struct text text;     /* what to do, with a line for each remedy; set by recovery_seal() */
    struct text commands; /* as in struct remedy; null until the plan has been sealed */
    struct recovery_step *steps;
    struct recovery_loss *losses;
    size_t n_steps, n_losses;
};

enum replica_copy_state {
    REPLICA_COPY_UNKNOWN, /* its node is online, but has not described it */
    REPLICA_COPY_OFFLINE,
    REPLICA_COPY_MISSING,
    REPLICA_COPY_DAMAGED,
    REPLICA_COPY_ONLINE,
};

struct replica_copy {
    int32_t node;
    enum replica_copy_state state;
    struct describe_health_response_copy log; /* its offsets are -1 unless it was described */
};

/* Everything lies in the arena of the admin library. */
struct recovery {
    struct ctl *ctl;
    struct cluster_view view; /* empty unless a cluster serves */
    struct findings findings;
    struct replica_copy *copies; /* those of a partition are adjacent, in the replicas' order */
    struct recovery_plan *plans;
    size_t n_copies, n_plans;
};

/* recover_cluster.c and recover_node.c: they return false after reporting a failure. */
bool recover_examine_cluster(struct recovery *r);
bool recover_examine_node(struct recovery *r, const char *const *names, size_t n_names);

/* Returns the log directories of this container's node if that node has a plan; otherwise NULL. */
const char *recover_local_dirs(struct ctl *ctl);

/* Saves the consent to a node's plan, whose id is the step's proof. */
void recover_consent(struct ctl *ctl, const struct recovery_step *step);

/* ---- plans.c ----------------------------------------------------------------------------------*/

/* Each returns a pointer that is valid until the next plan is added. recovery_plan_of() adds a plan
 * only if the action has none. */
struct recovery_plan *recovery_add_plan(struct recovery *r, enum action action);
struct recovery_plan *recovery_plan_of(struct recovery *r, enum action action);

/* Moves a plan that loses nothing to the front. No plan may be added afterwards. */
void recovery_put_first(struct recovery *r, const struct recovery_plan *plan);

/* Returns false if the plan has the step already. */
bool recovery_add_step(struct recovery *r, struct recovery_plan *plan, struct recovery_step step);
void recovery_add_loss(struct recovery *r, struct recovery_plan *plan, struct recovery_loss loss);

/* Gives each plan its text and commands, and an id if chronikctl can apply the plan. */
void recovery_seal(struct recovery *r);

/* ---- copies.c ---------------------------------------------------------------------------------*/

/* Both return NULL if the view does not have it. */
const struct topic *recovery_topic(const struct recovery *r, struct text name);
const struct metadata_response_partition *recovery_partition(const struct recovery *r,
                                                             struct text topic, int32_t partition);

/* Adds the replicas of a partition, unless they are listed. */
void recovery_want_copies(struct recovery *r, struct text topic, int32_t partition);

/* Asks the nodes about all listed replicas. */
void recovery_read_copies(struct recovery *r);

/* Returns the listed replicas of a partition. */
const struct replica_copy *recovery_copies_of(const struct recovery *r, struct text topic,
                                              int32_t partition, size_t *ret_n);

/* ---- report.c ---------------------------------------------------------------------------------*/

void recovery_print(const struct recovery *r);
void recovery_put_plan(struct json_writer *w, const struct recovery_plan *plan);

#endif
