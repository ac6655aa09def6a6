/* The node's plan (chronik/base/node_plan.h), and the operator's consent to it.
 *
 * A plan comes from a step of the start, from the controller, or from the diagnosis of a node that
 * waits (lifecycle/diagnosis.c). It is logged, saved, and shown by /readyz. When consent arrives,
 * the broker restarts, and everything is judged again.
 *
 * A recovery can take several plans and restarts. The accepted plans are therefore kept in the file
 * chronik-accepted until the node serves. They cover no other incident, and no additional loss. */
#ifndef CHRONIK_BROKER_CONSENT_H
#define CHRONIK_BROKER_CONSENT_H

#include <chronik/base/node_plan.h>
#include <chronik/io/timer.h>

struct broker;

/* What happens between the stop and the next start. */
enum restart_action {
    RESTART_PLAIN,
    RESTART_WITH_CONSENT,
    RESTART_PROCESS,          /* the program is executed again, to find disks that have arrived */
    RESTART_WITHOUT_METADATA, /* the Raft directory is set aside */
    RESTART_AS_FOUNDER,       /* the list of voters is set aside too */
    RESTART_AS_ONLY_VOTER,    /* as by --recover-voters */
};

struct consent {
    struct node_plan *judged;    /* of a step or of the controller; or NULL */
    struct node_plan *diagnosed; /* takes precedence; or NULL */
    struct node_plan *accepted;  /* or NULL */
    struct node_plan *proposed;  /* the controller's last plan, with this node's offsets; or NULL */
    char proposed_id[NODE_PLAN_ID_LEN + 1]; /* as the controller knows it; "" without a plan */
    char shown_id[NODE_PLAN_ID_LEN + 1];    /* of the plan that was logged last; "" if none is */

    struct timer tick;
    bool is_dirty;   /* the files have to be written or removed */
    bool is_syncing; /* a job is using the files */
    int exit_code;   /* of a refusal; 0 if the node is not refused */
    uint64_t refused_ns;
    enum restart_action action;

    /* diagnosis.c */
    unsigned n_ticks_stalled;
    unsigned n_ticks_refusing;      /* in which this node has refused the disk of a peer */
    uint64_t outdated_until_ns;     /* when that count expires */
    uint64_t last_term, last_index; /* of the Raft log when it was last open; 0 without a vote */
};

void consent_init(struct broker *broker);
void consent_release(struct broker *broker);

/* Reads the files. Call it once the first log directory is locked. */
void consent_load(struct broker *broker);

/* Returns true if a refused node waits instead of exiting (chronik.recovery.wait). */
bool consent_is_awaited(const struct broker *broker);

/* Returns true if the operator has accepted the plan, by its id or with --accept-loss. */
bool consent_covers(const struct broker *broker, const struct node_plan *plan);

/* Logs what the node gives up by following an accepted plan. */
void consent_log_use(const struct broker *broker, const struct node_plan *plan);

/* Takes ownership of the plan, and publishes it. With an exit code other than 0, the node then
 * exits, unless it awaits consent. A NULL plan withdraws the refusal. */
void consent_refuse(struct broker *broker, struct node_plan *plan, int exit_code);

/* Like consent_refuse(), for a plan with a single problem that consent cannot solve. */
void consent_refuse_for(struct broker *broker, enum problem problem, const char *path,
                        struct text detail, int exit_code);

enum consent_reply {
    CONSENT_NO_PLAN,   /* the refusal has another cause, or comes from an older release */
    CONSENT_ASK_AGAIN, /* the plan is new: repeat the request at once */
    CONSENT_REFUSED,   /* the plan is published: repeat the request later */
};

/* Handles the plan in a refusal by the controller; `exit_code` is as for consent_refuse(). */
enum consent_reply consent_receive(struct broker *broker, struct bytes plan, int exit_code);

/* Returns true if the next request to the controller consents to `proposed_id`. */
bool consent_is_given(const struct broker *broker);

/* Reports that the controller has granted the request. The problems of directories that stay
 * offline remain as the node's plan. */
void consent_granted(struct broker *broker);

/* Forgets all consent, because the node serves. */
void consent_expire(struct broker *broker);

/* Resumes the diagnosis, which pauses while a serving node has a controller. */
void consent_watch(struct broker *broker);

/* Appends the lines of the plan, if there is a plan: the problems, and then the choices. */
void consent_describe(const struct broker *broker, struct buf *to);

/* Returns the plan that the node shows, or NULL. */
const struct node_plan *consent_plan(const struct broker *broker);

/* Appends the command that shows the plan. */
void consent_put_command(const struct broker *broker, struct buf *to);

#endif
