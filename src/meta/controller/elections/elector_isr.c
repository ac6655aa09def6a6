/* The only way out of an ISR, and the replicas that stay eligible afterwards.
 *
 * A former leader serves clients from its own state until it has applied the change of the leader,
 * or has lost its lease. Its successor commits nothing without the members of the ISR. So while the
 * former leader is a member, its answers cannot be outdated (rule 12). */
#include "elector_plan.h"

/* How the controller knows that a leaving replica does not serve as the leader. */
enum isr_exit_proof {
    PROOF_NOT_SERVING, /* the image or the event says so, which plan_remove() asserts */
    PROOF_REPORTED,    /* the replica or its leader has said so */
    PROOF_AWAITED,     /* the replica stays until its broker has applied the change of the leader */
    PROOF_WAIVED,      /* the topic allows unclean elections */
};

static const struct {
    enum isr_exit_proof proof;
    bool is_complete; /* the replica has all committed records, and so may stay eligible */
} ISR_EXITS[ISR_EXIT_COUNT] = {
    [ISR_EXIT_DOWN] = { PROOF_NOT_SERVING, true },
    [ISR_EXIT_STOPPING] = { PROOF_NOT_SERVING, true },
    [ISR_EXIT_OFFLINE] = { PROOF_NOT_SERVING, true },
    [ISR_EXIT_INCOMPLETE] = { PROOF_REPORTED, false },
    [ISR_EXIT_SILENT] = { PROOF_AWAITED, true },
    [ISR_EXIT_LAGGING] = { PROOF_REPORTED, true },
    [ISR_EXIT_IMPAIRED] = { PROOF_AWAITED, true },
    [ISR_EXIT_MOVED] = { PROOF_AWAITED, false },
    [ISR_EXIT_UNCLEAN] = { PROOF_WAIVED, false },
};

/* A broker that does not serve has lost its lease or has asked for successors. A broker that has
 * reported a directory as offline has stopped to answer for its replicas (partition_is_sure()). */
static bool plan_may_still_lead(const struct elector *e, const struct plan *plan, int32_t id)
{
    for (size_t i = 0; i < e->n_applied; i++) {
        if (e->applied[i].broker == id) {
            return plan_serves(e, plan, id) &&
                   (plan->now->leader == id || e->applied[i].index < plan->now->led_since);
        }
    }
    return false;
}

bool plan_must_keep(const struct elector *e, const struct plan *plan, int32_t id,
                    enum isr_exit reason)
{
    check(reason > ISR_EXIT_NONE && reason < ISR_EXIT_COUNT);
    enum isr_exit_proof proof = ISR_EXITS[reason].proof;
    return (proof == PROOF_NOT_SERVING || proof == PROOF_AWAITED) &&
           image_has(plan->now->isr, plan->now->n_isr, id) && plan_may_still_lead(e, plan, id);
}

bool plan_remove(struct elector *e, struct plan *plan, int32_t id, enum isr_exit reason)
{
    if (plan_must_keep(e, plan, id, reason)) {
        check(ISR_EXITS[reason].proof == PROOF_AWAITED);
        e->outcome.awaits_former_leader = true;
        return false;
    }
    for (unsigned i = 0; i < plan->now->n_isr; i++) {
        plan->exits[i] = plan->now->isr[i] == id ? (uint8_t)reason : plan->exits[i];
    }
    elector_drop(&plan->isr, id);
    if (!ISR_EXITS[reason].is_complete) {
        elector_drop(&plan->elr, id);
    }
    return true;
}

void plan_update_eligible(const struct elector *e, struct plan *plan)
{
    if (plan_has_enough(e, plan)) {
        plan->elr.n = 0;
        return;
    }
    for (unsigned i = 0; i < plan->now->n_isr; i++) {
        if (ISR_EXITS[plan->exits[i]].is_complete) {
            elector_add(&plan->elr, plan->now->isr[i]);
        }
    }
    for (unsigned i = 0; i < plan->isr.n; i++) {
        elector_drop(&plan->elr, plan->isr.ids[i]);
    }
}

void plan_check_exits(const struct elector *e, const struct plan *plan)
{
    for (unsigned i = 0; i < plan->now->n_isr; i++) {
        int32_t id = plan->now->isr[i];
        check(has(&plan->isr, id) || !plan_must_keep(e, plan, id, plan->exits[i]));
    }
}
