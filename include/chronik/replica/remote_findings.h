/* What an operator has to know about a node's bucket, with the remedies. */
#ifndef CHRONIK_REPLICA_REMOTE_FINDINGS_H
#define CHRONIK_REPLICA_REMOTE_FINDINGS_H

#include <chronik/base/arena.h>
#include <chronik/base/problem.h>

struct replicas;

enum remote_loss_state {
    REMOTE_LOSS_NONE,
    REMOTE_LOSS_HEALING,   /* `node` has some of the records, and is about to lead */
    REMOTE_LOSS_UNDECIDED, /* `node` may have some of the records, but cannot lead now */
    REMOTE_LOSS_ELECTABLE, /* `node` has a longer log, but needs an unclean election */
    REMOTE_LOSS_CERTAIN,   /* no replica has the records */
};

/* The records [from, end), which the leader can read neither in the bucket nor on its disk. */
struct remote_loss {
    enum remote_loss_state state;
    int32_t partition, node;
    int64_t log_start, from, end;
    bool can_trim; /* the loss is certain, and ends if [log_start, end) is deleted */
};

struct remote_finding {
    bool is_fault;     /* records cannot be read, or are not copied */
    const char *topic; /* that the texts name; or NULL */
    struct text message;
    struct remedy remedy;
    struct remote_loss loss;
    enum problem problem;    /* PROBLEM_NONE: the texts say it all */
    struct text key, target; /* of an object or a prefix, and where it belongs; may be null */
};

enum { REMOTE_FINDINGS_MAX = 32 };

struct remote_findings {
    struct remote_finding items[REMOTE_FINDINGS_MAX];
    size_t n;
};

/* Reads only memory. The result lies in the arena. Accepts a node without a bucket. */
const struct remote_findings *remote_findings_of(const struct replicas *r, struct arena *arena);

#endif
