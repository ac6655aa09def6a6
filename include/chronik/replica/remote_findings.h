/* What an operator has to know about a node's bucket, with the remedies. */
#ifndef CHRONIK_REPLICA_REMOTE_FINDINGS_H
#define CHRONIK_REPLICA_REMOTE_FINDINGS_H

#include <chronik/base/arena.h>

struct replicas;

struct remote_finding {
    bool is_fault;     /* records cannot be read, or are not copied */
    const char *topic; /* that the texts name; or NULL */
    struct text message, remedy;
};

enum { REMOTE_FINDINGS_MAX = 32 };

struct remote_findings {
    struct remote_finding items[REMOTE_FINDINGS_MAX];
    size_t n;
};

/* Reads only memory. The result lies in the arena. Accepts a node without a bucket. */
const struct remote_findings *remote_findings_of(const struct replicas *r, struct arena *arena);

#endif
