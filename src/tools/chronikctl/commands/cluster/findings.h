/* The problems that chronikctl status finds, as facts for chronikctl recover. */
#ifndef CHRONIK_TOOLS_CHRONIKCTL_COMMANDS_CLUSTER_FINDINGS_H
#define CHRONIK_TOOLS_CHRONIKCTL_COMMANDS_CLUSTER_FINDINGS_H

#include "tools/chronikctl/ctl.h"

#include <chronik/base/health_checks.h>
#include <chronik/base/problem.h>

struct finding {
    enum problem problem; /* PROBLEM_OTHER_FAULT if this release does not know the fact's id */
    bool is_fault;
    struct describe_health_response_fact fact;
    struct text message;
    /* What status prints. A check sets it only for a remedy that the table of problems lacks. It is
     * empty if the remedy of another problem applies. */
    struct remedy advice;
    struct remedy remedy;          /* what recover prints; null: finding_remedy() knows it */
    bool lacks_last_resort;        /* its plan cannot work now */
    const struct hanging_txn *txn; /* of PROBLEM_TRANSACTION_HANGING */
};

struct findings {
    struct finding *items; /* in the arena of the admin library */
    size_t n;
};

/* Returns a finding without a subject. */
struct finding finding_of(enum problem problem);

/* Adds such a finding. The pointer is valid until the next one is added. */
struct finding *findings_append(struct ctl *ctl, struct findings *to, enum problem problem);

/* Returns an array of `n` items with room for one more. Only this function may allocate it. */
void *findings_grow(struct ctl *ctl, void *items, size_t n, size_t size);

/* Takes the remedy that a node has sent for the findings from `from` on, unless it is that of the
 * table of problems, which findings_advise() words for all nodes at once. */
void findings_take_remedy(struct findings *findings, size_t from,
                          const struct describe_health_response_warning *warning);

/* Completes the advice and the remedy of the findings from `from` on. The findings of one problem
 * share a text that names all their nodes and topics. */
void findings_advise(struct ctl *ctl, struct findings *findings, size_t from);

/* Returns the remedy as full sentences, without the last resort. */
struct remedy finding_remedy(struct ctl *ctl, const struct finding *f);

/* Returns the distinct ids of the findings from `from` on, separated by commas; null: none. */
struct text findings_ids(struct ctl *ctl, const struct findings *findings, size_t from);

#endif
